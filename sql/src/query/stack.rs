//! Provides enough stack space for deeply nested expressions, because the parser, the binder and
//! the planner recurse once per level.
//!
//! A new stack costs system calls and page faults. A short text cannot nest deeply, so it runs on
//! its thread's own (Q12).

use crate::plants;
use proto::plant::has_fault;
use tables::catalog::{Catalog, Object};

/// The stack size that any statement may need. In an unoptimised build, 3,000 conditions need 33 MB.
const TO_PLAN: usize = 64 << 20;
/// What a statement needs without nesting, and for each byte of its text. Two bytes make a level.
const BASE: usize = 1 << 20;
const PER_BYTE: usize = 16 << 10;

/// Parses, binds or plans with enough stack space for any statement.
pub(crate) fn parsing<T>(work: impl FnOnce() -> T) -> T {
    for_text(usize::MAX, work)
}

/// Like [`parsing`], for work that reads at most this many bytes of SQL.
pub(crate) fn for_text<T>(bytes: usize, work: impl FnOnce() -> T) -> T {
    let needed = bytes.saturating_mul(PER_BYTE).saturating_add(BASE).min(TO_PLAN);
    stacker::maybe_grow(needed, needed, work)
}

/// Like [`parsing`], for a statement that may use all texts of a schema.
pub(crate) fn for_statement<T>(text: &str, catalog: &Catalog, work: impl FnOnce() -> T) -> T {
    let stored = if has_fault(plants::STACK_IGNORES_VIEWS) { 0 } else { stored_bytes(catalog) };
    for_text(text.len().saturating_add(stored), work)
}

/// The stored SQL that the binder may read within itself. No view contains itself, but each call
/// of a function may add its body again. A search reads the expression of a TOKENLIST.
fn stored_bytes(catalog: &Catalog) -> usize {
    if catalog.objects.iter().any(|object| object.function().is_some()) {
        return usize::MAX;
    }
    let views = catalog.objects.iter().filter_map(|object| Some(object.view()?.query.len()));
    let lists = catalog.tables().flat_map(|table| table.columns()).filter(|of| of.is_tokenlist());
    let tables = catalog.objects.iter().filter_map(Object::graph).flat_map(|graph| &graph.elements);
    let properties = tables.flat_map(|table| &table.labels).flat_map(|label| &label.properties);
    let longest = properties.map(|property| property.value.len()).max();
    views
        .chain(longest)
        .chain(lists.filter_map(|list| Some(list.generated.as_ref()?.text.len())))
        .sum()
}

//! The parts of a schema that `pg_catalog` cannot show, and that `pg_dump` would therefore omit (G42).

use tables::catalog::{Catalog, Column, Definition, ObjectKind};
use tables::{Error, Result};

/// Refuses `pg_dump` if a database has such parts.
pub(super) fn check(catalog: &Catalog, has_placements: bool) -> Result<()> {
    let table = |has: fn(&Definition) -> bool| catalog.tables().any(|of| has(of.definition()));
    let column = |has: fn(&Column) -> bool| catalog.tables().flat_map(|of| of.columns()).any(has);
    let object = |is: fn(&ObjectKind) -> bool| catalog.objects.iter().any(|of| is(&of.kind));
    let parts = [
        ("placements", has_placements),
        ("interleaving", table(|of| of.parent.is_some())),
        ("TTL", table(|of| of.deletion.is_some())),
        ("synonyms", table(|of| !of.synonyms.is_empty())),
        ("search indexes", table(|of| of.indexes.iter().any(|index| index.search.is_some()))),
        ("vector indexes", catalog.vector_indexes().next().is_some()),
        ("change streams", object(|kind| matches!(kind, ObjectKind::ChangeStream(_)))),
        (
            "SQL SECURITY INVOKER",
            object(|kind| matches!(kind, ObjectKind::View(view) if !view.is_definer)),
        ),
        ("HIDDEN", column(|of| of.hidden && !of.is_internal())),
        ("ON UPDATE", column(|of| of.on_update.is_some())),
    ];
    let omitted = Vec::from_iter(parts.into_iter().filter(|(_, has)| *has).map(|(what, _)| what));
    if omitted.is_empty() {
        return Ok(());
    }
    let message = format!("pg_dump would omit {}; use meridian dump", omitted.join(", "));
    Err(Error::unsupported(message).with_hint("With PGAPPNAME=partial, pg_dump writes the rest."))
}

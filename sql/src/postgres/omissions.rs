//! The parts of a schema that `pg_catalog` cannot show, and that `pg_dump` therefore omits (G42).

use tables::catalog::{Catalog, Column, Definition, ObjectKind};

/// The warning for `pg_dump`, if a database has such parts.
pub(super) fn warning(catalog: &Catalog) -> Option<String> {
    let table = |has: fn(&Definition) -> bool| catalog.tables().any(|of| has(of.definition()));
    let column = |has: fn(&Column) -> bool| catalog.tables().flat_map(|of| of.columns()).any(has);
    let object = |is: fn(&ObjectKind) -> bool| catalog.objects.iter().any(|of| is(&of.kind));
    let parts = [
        ("grants to roles", object(|kind| matches!(kind, ObjectKind::Role(_)))),
        ("interleaving", table(|of| of.parent.is_some())),
        ("TTL", table(|of| of.deletion.is_some())),
        ("synonyms", table(|of| !of.synonyms.is_empty())),
        ("search indexes", table(|of| of.indexes.iter().any(|index| index.search.is_some()))),
        ("vector indexes", catalog.vector_indexes().next().is_some()),
        ("change streams", object(|kind| matches!(kind, ObjectKind::ChangeStream(_)))),
        ("HIDDEN", column(|of| of.hidden && !of.is_internal())),
        ("ON UPDATE", column(|of| of.on_update.is_some())),
    ];
    let omitted = Vec::from_iter(parts.into_iter().filter(|(_, has)| *has).map(|(what, _)| what));
    (!omitted.is_empty()).then(|| {
        format!(
            "pg_dump omits these parts of the schema: {}; use meridian dump",
            omitted.join(", ")
        )
    })
}

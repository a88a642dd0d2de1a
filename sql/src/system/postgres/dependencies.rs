//! The dependencies from which `pg_dump` takes its order, and tools the owners of sequences (G42).

use super::constraints::{CONSTRAINT_OIDS, indexes};
use super::{Declaration, Rows, Source, class_oid, column_number, oid, row};
use crate::query::stack;
use language::postgres::parse::parse;
use tables::catalog::{Numbering, Object};

#[rustfmt::skip]
pub(super) const TABLES: &[Declaration] = &[
    ("pg_depend", "classid oid, objid oid, objsubid int4=0, refclassid oid, refobjid oid, refobjsubid int4, deptype char", dependencies),
    ("pg_rewrite", "oid oid, rulename name=_RETURN, ev_class oid, ev_type char=1, ev_enabled char=O, is_instead bool=t, ev_qual text=, ev_action text=", |source| {
        queries(source).map(|(relation, _)| row![RULE_OIDS + relation, relation]).collect()
    }),
];

/// The number that is added to the OID of a view to give that of its rule.
const RULE_OIDS: i64 = 1 << 27;

/// The OID of each view and materialized view, and the object with its query.
fn queries<'s>(source: &'s Source<'_>) -> impl Iterator<Item = (i64, &'s Object)> {
    let materialized =
        source.tables().filter_map(|table| Some((oid(table.id()), source.view_of(table)?)));
    source.views().map(|view| (oid(view.id), view)).chain(materialized)
}

fn dependencies(source: &Source<'_>) -> Rows {
    let [class, default, rule, schema, constraint] =
        ["pg_class", "pg_attrdef", "pg_rewrite", "pg_namespace", "pg_constraint"].map(class_oid);
    let mut rows = Rows::new();
    for sequence in source.sequences() {
        let Some((table, column)) = sequence.owner else { continue };
        let is_identity = column.sequence == Some(sequence.object.id)
            && matches!(column.numbering, Some(Numbering::Always | Numbering::ByDefault));
        let number =
            table.column(&column.name).map_or(0, |position| column_number(table, position));
        rows.push(row![
            class,
            oid(sequence.object.id),
            class,
            oid(table.id()),
            number,
            if is_identity { "i" } else { "a" }
        ]);
    }
    for (own, (table, position)) in source.defaults() {
        if let Some(sequence) = table.columns()[position].sequence {
            rows.push(row![
                default,
                own,
                class,
                oid(table.id()),
                column_number(table, position),
                "a"
            ]);
            rows.push(row![default, own, class, oid(sequence), 0, "n"]);
        }
    }
    for (relation, view) in queries(source) {
        rows.push(row![class, relation, schema, source.namespace(&view.name), 0, "n"]);
        let used = view.view().into_iter().flat_map(|view| &view.uses);
        // A query that groups by a primary key can name the other columns.
        let groups = view.view().is_some_and(|view| {
            stack::parsing(|| parse(&view.query).is_ok_and(|(_, facts)| facts.groups))
        });
        let grouped = used.clone().filter(|_| groups).filter_map(|id| source.catalog.by_id(*id));
        for key in grouped.flat_map(|table| indexes(table)).filter(|index| index.is_primary) {
            rows.push(row![
                rule,
                RULE_OIDS + relation,
                constraint,
                CONSTRAINT_OIDS + key.oid,
                0,
                "n"
            ]);
        }
        rows.push(row![rule, RULE_OIDS + relation, class, relation, 0, "i"]);
        rows.extend(used.map(|id| row![rule, RULE_OIDS + relation, class, oid(*id), 0, "n"]));
    }
    rows
}

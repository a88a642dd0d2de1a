//! The texts of `COMMENT ON`.

use super::constraints::{CONSTRAINT_OIDS, KEY_OIDS};
use super::{Declaration, Rows, Source, class_oid, column_number, oid, row, server};
use language::postgres::ddl::PUBLIC_COMMENT;
use tables::catalog::Table;
use tables::catalog::clauses::Commented;

pub(super) const TABLES: &[Declaration] =
    &[("pg_description", "objoid oid, classoid oid, objsubid int4, description text", comments)];

/// The OID of a comment's subject, its system table, and the number of its column.
fn subject(
    source: &Source<'_>,
    table: &Table,
    commented: Commented,
) -> Option<(i64, &'static str, i64)> {
    let index = |id: u32| oid(id) + if id == table.id() { KEY_OIDS } else { 0 };
    let is_index =
        |id: u32| id == table.id() || table.definition().indexes.iter().any(|index| index.id == id);
    Some(match commented {
        Commented::Table => (oid(table.id()), "pg_class", 0),
        Commented::Column(id) => {
            let (position, _) = source.columns(table).find(|(_, column)| column.id == id)?;
            (oid(table.id()), "pg_class", column_number(table, position))
        }
        Commented::Index(id) => (index(id), "pg_class", 0),
        Commented::Constraint(id) if is_index(id) => {
            (CONSTRAINT_OIDS + index(id), "pg_constraint", 0)
        }
        Commented::Constraint(id) => (oid(id), "pg_constraint", 0),
    })
}

fn comments(source: &Source<'_>) -> Rows {
    let objects = &source.catalog.objects;
    let public = objects
        .settings()
        .find(|(name, _)| *name == PUBLIC_COMMENT)
        .map_or("standard public schema", |(_, text)| text);
    let mut rows = vec![row![server::PUBLIC_OID, class_oid("pg_namespace"), 0, public]];
    for table in source.tables() {
        for (commented, text) in &table.definition().comments {
            rows.extend(
                subject(source, table, *commented)
                    .map(|(own, class, column)| row![own, class_oid(class), column, &text[..]]),
            );
        }
    }
    for (object, text) in
        objects.iter().filter_map(|object| Some((object, object.comment.as_deref()?)))
    {
        let class = match object.declared() {
            Some(_) => "pg_type",
            None if object.is_schema() => "pg_namespace",
            None if source.knows(object.id, None) => "pg_class",
            None => continue,
        };
        rows.push(row![oid(object.id), class_oid(class), 0, text]);
    }
    rows
}

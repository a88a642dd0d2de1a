//! Checks the tables of PostgreSQL's dialect: their keys, and the types of their columns (G36).

use crate::googlesql::strict::{refusal, refuse_if};
use crate::postgres::parse::{Alteration, Ddl};
use tables::Result;
use tables::change::{ColumnDefinition, TableChange};
use tables::postgres::BaseType;

/// Examines a schema change.
///
/// # Errors
/// `NotInCloudSpanner`.
pub fn check_postgres(ddl: &Ddl) -> Result<()> {
    match ddl {
        Ddl::CreateTable(table) => {
            refuse_if(table.primary_key.is_none(), "a table without a primary key", "add one")?;
            let is_key =
                |name: &String| table.primary_key.iter().flatten().any(|(key, _)| key == name);
            table.columns.iter().try_for_each(|column| check_column(column, is_key(&column.name)))
        }
        Ddl::CreateTableAs { .. } => {
            Err(refusal("CREATE TABLE … AS", "write CREATE TABLE, then INSERT … SELECT"))
        }
        Ddl::AlterTable { alterations, .. } => {
            let clauses = alterations.iter().map(|clause| match clause {
                Alteration::UnlessColumn(_, clauses) => &clauses[0],
                other => other,
            });
            clauses.into_iter().try_for_each(|clause| match clause {
                Alteration::Change(TableChange::AddColumn { column, .. })
                | Alteration::Retype(column, _) => check_column(column, false),
                _ => Ok(()),
            })
        }
        _ => Ok(()),
    }
}

fn check_column(column: &ColumnDefinition, is_key: bool) -> Result<()> {
    use BaseType as B;
    let Some(declared) = column.declared else { return Ok(()) };
    refuse_if(
        is_key && declared.base == B::Numeric,
        "numeric in a primary key",
        "use bigint or text",
    )?;
    match (declared.base, declared.modifier) {
        (B::Varchar, _)
        | (
            B::Bool
            | B::Bytea
            | B::Date
            | B::Float4
            | B::Float8
            | B::Int8
            | B::Jsonb
            | B::Numeric
            | B::Text
            | B::Timestamptz
            | B::Uuid,
            None,
        ) => Ok(()),
        _ => Err(refusal(
            format!("a column of type {declared}"),
            "use bigint, boolean, bytea, date, double precision, jsonb, numeric, real, text, timestamptz, uuid or varchar",
        )),
    }
}

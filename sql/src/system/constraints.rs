//! Constraints: primary keys, foreign keys, checks, and `NOT NULL` as a check.

use super::{Declaration, in_schema, named, yes};
use std::collections::BTreeSet;
use tables::catalog::clauses::Action;
use tables::catalog::{Catalog, ForeignKey, INFO_READER, Index, Phase, Table, action};
use tables::{Row, Value};

pub(super) const TABLES: &[Declaration] = &[
    Declaration {
        name: "TABLE_CONSTRAINTS",
        columns: "CONSTRAINT_CATALOG, CONSTRAINT_SCHEMA, CONSTRAINT_NAME, TABLE_CATALOG,
            TABLE_SCHEMA, TABLE_NAME, CONSTRAINT_TYPE, IS_DEFERRABLE, INITIALLY_DEFERRED, ENFORCED",
        rows: table_constraints,
    },
    Declaration {
        name: "CONSTRAINT_TABLE_USAGE",
        columns: "TABLE_CATALOG, TABLE_SCHEMA, TABLE_NAME, CONSTRAINT_CATALOG, CONSTRAINT_SCHEMA,
            CONSTRAINT_NAME",
        rows: table_usage,
    },
    Declaration {
        name: "CONSTRAINT_COLUMN_USAGE",
        columns: "TABLE_CATALOG, TABLE_SCHEMA, TABLE_NAME, COLUMN_NAME, CONSTRAINT_CATALOG,
            CONSTRAINT_SCHEMA, CONSTRAINT_NAME",
        rows: column_usage,
    },
    Declaration {
        name: "KEY_COLUMN_USAGE",
        columns: "CONSTRAINT_CATALOG, CONSTRAINT_SCHEMA, CONSTRAINT_NAME, TABLE_CATALOG,
            TABLE_SCHEMA, TABLE_NAME, COLUMN_NAME, ORDINAL_POSITION INT64,
            POSITION_IN_UNIQUE_CONSTRAINT INT64 NULL",
        rows: key_columns,
    },
    Declaration {
        name: "CHECK_CONSTRAINTS",
        columns: "CONSTRAINT_CATALOG, CONSTRAINT_SCHEMA, CONSTRAINT_NAME, CHECK_CLAUSE,
            SPANNER_STATE",
        rows: checks,
    },
    Declaration {
        name: "REFERENTIAL_CONSTRAINTS",
        columns: "CONSTRAINT_CATALOG, CONSTRAINT_SCHEMA, CONSTRAINT_NAME,
            UNIQUE_CONSTRAINT_CATALOG NULL, UNIQUE_CONSTRAINT_SCHEMA NULL,
            UNIQUE_CONSTRAINT_NAME NULL, MATCH_OPTION, UPDATE_RULE, DELETE_RULE, SPANNER_STATE",
        rows: references,
    },
];

/// A table constraint.
struct Constraint<'c> {
    name: String,
    table: &'c Table,
    /// The constraint's columns. For a key, they are in key order.
    columns: Vec<&'c str>,
    rule: Rule<'c>,
}

enum Rule<'c> {
    PrimaryKey,
    /// `UNIQUE`, or other columns to which a foreign key refers. If that key is not enforced, they
    /// may lack an index.
    Unique {
        is_enforced: bool,
    },
    ForeignKey(&'c ForeignKey),
    /// A condition that no row may violate. `is_checked` says whether all stored rows are known to
    /// satisfy it.
    Check {
        clause: String,
        is_checked: bool,
    },
}

/// Returns all constraints that the session may see. Every system table in this file is derived
/// from this list.
fn constraints(catalog: &Catalog) -> Vec<Constraint<'_>> {
    let keys = catalog.tables().flat_map(|table| &table.definition().foreign_keys);
    let mut seen = BTreeSet::new();
    let declared = catalog.tables().flat_map(|table| {
        table.definition().unique_constraints().map(move |index| unique_key(table, index))
    });
    let unique =
        declared.chain(keys.filter_map(|key| referenced_key(catalog, key))).filter(|key| {
            matches!(key.rule, Rule::Unique { .. })
                && seen.insert((key.table.id(), key.name.clone()))
        });
    let all = catalog.tables().flat_map(|table| constraints_of(table)).chain(unique);
    all.filter(|constraint| is_known(constraint, catalog)).collect()
}

/// Whether the session's role has privileges on the constraint's table and on all its columns.
fn is_known(constraint: &Constraint<'_>, catalog: &Catalog) -> bool {
    let limits = catalog.rights.as_ref().filter(|rights| !rights.includes(INFO_READER));
    let Some(rights) = limits else { return true };
    let table = constraint.table;
    let knows_column = |name: &&str| {
        let index = table.column(name);
        index.is_ok_and(|index| rights.knows(table.id(), Some(table.columns()[index].id)))
    };
    rights.knows(table.id(), None) && constraint.columns.iter().all(knows_column)
}

fn constraints_of(table: &Table) -> Vec<Constraint<'_>> {
    let definition = table.definition();
    let columns = table.columns();
    let own = in_schema(table.name())[1];
    let mut all = vec![primary_key(table)];
    all.extend(definition.foreign_keys.iter().map(|key| Constraint {
        name: key.name.clone(),
        table,
        columns: column_names(table, key.columns.iter().copied()),
        rule: Rule::ForeignKey(key),
    }));
    all.extend(definition.checks.iter().map(|check| Constraint {
        name: check.name.clone(),
        table,
        columns: column_names(table, check.formula.uses.iter().copied()),
        rule: Rule::Check {
            clause: definition.written(&check.formula).to_owned(),
            is_checked: check.phase == Phase::Public,
        },
    }));
    all.extend(columns.iter().filter(|column| column.not_null).map(|column| Constraint {
        name: format!("CK_IS_NOT_NULL_{own}_{}", column.name),
        table,
        columns: vec![&column.name[..]],
        rule: Rule::Check {
            clause: format!("{} IS NOT NULL", column.name),
            is_checked: column.has_no_null(),
        },
    }));
    all
}

fn table_constraints(catalog: &Catalog) -> Vec<Row> {
    let row = |constraint: Constraint<'_>| {
        let (rule, is_enforced) = match constraint.rule {
            Rule::PrimaryKey => ("PRIMARY KEY", true),
            Rule::Unique { is_enforced } => ("UNIQUE", is_enforced),
            Rule::ForeignKey(key) => ("FOREIGN KEY", key.is_enforced()),
            Rule::Check { .. } => ("CHECK", true),
        };
        let mut row = [name(&constraint), named(constraint.table.name())].concat();
        row.extend([Value::from(rule), "NO".into(), "NO".into(), yes(is_enforced).into()]);
        row
    };
    constraints(catalog).into_iter().map(row).collect()
}

/// The table that each constraint uses. For a foreign key, this is the referenced table.
fn table_usage(catalog: &Catalog) -> Vec<Row> {
    let row = |constraint: &Constraint<'_>| {
        let used = match constraint.rule {
            Rule::ForeignKey(key) => catalog.by_id(key.table)?.name(),
            _ => constraint.table.name(),
        };
        Some([named(used), name(constraint)].concat())
    };
    constraints(catalog).iter().filter_map(row).collect()
}

/// The columns that each constraint uses. For a foreign key, these are the referenced columns.
fn column_usage(catalog: &Catalog) -> Vec<Row> {
    let mut rows = Vec::new();
    for constraint in constraints(catalog) {
        let mut table = constraint.table;
        let mut columns = constraint.columns.clone();
        if let Rule::ForeignKey(key) = constraint.rule
            && let Some(referenced) = catalog.by_id(key.table)
        {
            table = referenced;
            let found = key.referenced.iter().filter_map(|id| table.definition().column(*id));
            columns = found.map(|column| &column.name[..]).collect();
        }
        let row =
            |column: &str| [named(table.name()), vec![column.into()], name(&constraint)].concat();
        rows.extend(columns.into_iter().map(row));
    }
    rows
}

fn key_columns(catalog: &Catalog) -> Vec<Row> {
    let rows = |constraint: &Constraint<'_>| -> Vec<Row> {
        let positions = match constraint.rule {
            Rule::ForeignKey(key) => referenced_positions(catalog, key),
            _ => Vec::new(),
        };
        let mut positions = positions.into_iter();
        let row = |(column, index): (&&str, i64)| {
            let mut row = [name(constraint), named(constraint.table.name())].concat();
            let unique = positions.next();
            row.extend([Value::from(*column), index.into(), unique.into()]);
            row
        };
        constraint.columns.iter().zip(1..).map(row).collect()
    };
    let keys = constraints(catalog).into_iter().filter(|c| !matches!(c.rule, Rule::Check { .. }));
    keys.flat_map(|key| rows(&key)).collect()
}

fn checks(catalog: &Catalog) -> Vec<Row> {
    let row = |constraint: Constraint<'_>| {
        let mut row = name(&constraint);
        let Rule::Check { clause, is_checked } = constraint.rule else { return None };
        row.extend([Value::from(clause), state(is_checked).into()]);
        Some(row)
    };
    constraints(catalog).into_iter().filter_map(row).collect()
}

fn references(catalog: &Catalog) -> Vec<Row> {
    let row = |constraint: Constraint<'_>| {
        let Rule::ForeignKey(key) = constraint.rule else { return None };
        let mut row = [name(&constraint), name(&referenced_key(catalog, key)?)].concat();
        let rule = match constraint.table.definition().conduct(key).action(key, true) {
            Action::SetNull => Action::SetNull.words(),
            _ => action(key.on_delete),
        };
        let state = state(key.phase == Phase::Public);
        row.extend([Value::from("SIMPLE"), "NO ACTION".into(), rule.into(), state.into()]);
        Some(row)
    };
    constraints(catalog).into_iter().filter_map(row).collect()
}

fn column_names(table: &Table, ids: impl IntoIterator<Item = u32>) -> Vec<&str> {
    ids.into_iter().filter_map(|id| Some(&table.definition().column(id)?.name[..])).collect()
}

fn primary_key(table: &Table) -> Constraint<'_> {
    Constraint {
        name: format!("PK_{}", in_schema(table.name())[1]),
        table,
        columns: column_names(table, table.definition().key.iter().map(|part| part.column)),
        rule: Rule::PrimaryKey,
    }
}

fn unique_key<'c>(table: &'c Table, index: &Index) -> Constraint<'c> {
    Constraint {
        name: index.name.clone(),
        table,
        columns: column_names(table, index.key.iter().map(|part| part.column)),
        rule: Rule::Unique { is_enforced: true },
    }
}

/// The primary key or the unique columns to which a foreign key refers.
fn referenced_key<'c>(catalog: &'c Catalog, key: &ForeignKey) -> Option<Constraint<'c>> {
    let table: &Table = catalog.by_id(key.table)?;
    let columns = column_names(table, key.referenced.iter().copied());
    let indexes = table.declared_indexes().map(|index| index.definition());
    let mut indexes: Vec<_> = indexes.filter(|index| index.unique).collect();
    indexes.sort_by_key(|index| !index.is_managed);
    let indexes = indexes.into_iter().map(|index| unique_key(table, index));
    let found = std::iter::once(primary_key(table))
        .chain(indexes)
        .find(|unique| BTreeSet::from_iter(&unique.columns) == BTreeSet::from_iter(&columns));
    Some(found.unwrap_or_else(|| Constraint {
        name: format!("UQ_{}_{}", in_schema(table.name())[1], columns.join("_")),
        table,
        columns,
        rule: Rule::Unique { is_enforced: false },
    }))
}

/// For each column of a foreign key, the position of its counterpart in the referenced key, from 1.
fn referenced_positions(catalog: &Catalog, key: &ForeignKey) -> Vec<i64> {
    let Some(unique) = referenced_key(catalog, key) else { return Vec::new() };
    let position = |name| Some(unique.columns.iter().zip(1..).find(|pair| *pair.0 == name)?.1);
    let names = column_names(unique.table, key.referenced.iter().copied());
    names.into_iter().filter_map(position).collect()
}

fn state(is_checked: bool) -> &'static str {
    if is_checked { "COMMITTED" } else { "VALIDATING" }
}

/// A constraint's catalog, schema and name.
fn name(constraint: &Constraint<'_>) -> Row {
    let schema = in_schema(constraint.table.name())[0];
    vec!["".into(), schema.into(), in_schema(&constraint.name)[1].into()]
}

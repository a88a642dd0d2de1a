//! Runs `INSERT … ON CONFLICT`.
//!
//! `DO UPDATE` expressions are evaluated over a *pair*: a combined row that has the stored row's
//! columns, followed by the columns of the row that was not inserted.

use super::columns::{check_settable, is_fixed, key_is_fixed, position_of, twice};
use super::search::Statement;
use super::{Change, short_name, store};
use crate::parser::Name;
use crate::parser::conflict::OnConflict;
use crate::parser::dml::is_default;
use crate::parser::messages;
use crate::plants;
use crate::query::cache::Part;
use crate::query::program::Program;
use language::bind::{self, Given};
use language::postgres::texts::infers;
use proto::plant::has_fault;
use sqlparser::ast::Expr;
use std::collections::BTreeSet;
use std::sync::Arc;
use tables::Result;
use tables::catalog::{Dialect, Table};
use tables::postgres::SqlState;
use tables::write::Writer;
use tables::{Error, Row, Type, Value};

/// The name of the row that was not inserted.
const EXCLUDED: &str = "excluded";

/// A compiled `ON CONFLICT` clause.
pub(super) enum Resolution {
    /// `DO NOTHING` for conflicts on these keys. Each key is the position of a UNIQUE index, or
    /// `None` for the primary key.
    Skip(Vec<Option<usize>>),
    /// `DO UPDATE` for conflicts on such a key.
    Update { key: Option<usize>, set: Vec<(usize, Source)>, filter: Option<Arc<Program>> },
}

/// The source of a column's new value.
pub(super) enum Source {
    /// The column's default.
    Default,
    /// A copy of this column from the row that was not inserted. The value is copied directly
    /// because it may be the pending commit timestamp, which expressions cannot read.
    Excluded(usize),
    /// An expression over the stored row and the row that was not inserted.
    Computed(Arc<Program>),
}

impl Resolution {
    /// Compiles the clause, and checks that the session may read the columns it refers to.
    pub(super) fn new(
        change: Statement<'_>,
        table: &Arc<Table>,
        clause: &OnConflict,
    ) -> Result<Self> {
        let keys = match &clause.index {
            Some(name) if table.definition().key_name.as_ref() == Some(&name.text) => vec![None],
            Some(name) => vec![Some(unique_index(table, name)?)],
            // A literal time in an index has the offset of its declaration, or none.
            None => unique_keys(table, clause, None)
                .or_else(|_| unique_keys(table, clause, change.parsed.zone()))?,
        };
        if clause.set.is_empty() {
            return Ok(Resolution::Skip(keys));
        }
        let key = keys[0];
        let mut set = Vec::new();
        let mut seen = BTreeSet::new();
        let alias = change.parsed.alias().unwrap_or(short_name(table));
        let grouped = messages::grouped(&clause.set, change.parsed.clauses(), table, alias)?;
        for (name, value) in grouped.as_ref().unwrap_or(&clause.set) {
            let position = position_of(table, name)?;
            if !seen.insert(position) {
                return Err(twice(name));
            }
            let has_same_type = |from: &usize| {
                table.columns()[*from].declared == table.columns()[position].declared
            };
            let source = match excluded_column(table, value).filter(has_same_type) {
                Some(from) => Source::Excluded(from),
                None if is_default(value) => Source::Default,
                None => {
                    let of = &(&table.columns()[position]).into();
                    Source::Computed(compile(
                        change,
                        table,
                        Part::ConflictValue(position),
                        value,
                        of,
                    )?)
                }
            };
            let column = &table.columns()[position];
            // Equal values of these types can differ, as 1 month and 30 days do.
            let has_twins = !is_fixed(table, position)
                && matches!(
                    column.data_type,
                    Type::Interval | Type::Decimal | Type::Float32 | Type::Float64
                );
            let is_key = key.is_none() && table.key_places()[position].is_some() && !has_twins;
            if !matches!(source, Source::Default) {
                check_settable(column)?;
            }
            match source {
                Source::Excluded(from) if is_key && from == position => {}
                _ if is_fixed(table, position) => return Err(key_is_fixed(name)),
                source => set.push((position, source)),
            }
        }
        let filter = clause
            .filter
            .as_ref()
            .filter(|_| !has_fault(plants::UPSERT_UNFILTERED))
            .map(|of| {
                compile(change, table, Part::ConflictFilter, of, &bind::Receiver::of(&Type::Bool))
            })
            .transpose()?;
        if filter.as_ref().is_some_and(|of| of.columns[0].field.data_type != Type::Bool) {
            return Err(Error::type_error("the condition of DO UPDATE must have type BOOL"));
        }
        Ok(Resolution::Update { key, set, filter })
    }

    /// Whether it updates by the primary key, and reads no further rows.
    pub(super) fn needs_only_its_rows(&self) -> bool {
        let Resolution::Update { key: None, set, filter } = self else { return false };
        let computed = set.iter().filter_map(|(_, source)| match source {
            Source::Computed(program) => Some(program),
            Source::Default | Source::Excluded(_) => None,
        });
        computed.chain(filter).all(|program| program.plan.tables().is_empty())
    }

    /// The programs of the condition and of the computed values.
    pub(super) fn into_programs(self) -> Vec<Arc<Program>> {
        let Resolution::Update { set, filter, .. } = self else { return Vec::new() };
        let computed = set.into_iter().filter_map(|(_, source)| match source {
            Source::Computed(program) => Some(program),
            Source::Default | Source::Excluded(_) => None,
        });
        computed.chain(filter).collect()
    }

    /// Writes the statement's rows, inserts before updates. Returns for each written row its
    /// position among the given ones. The statement's earlier rows begin at the write `first_write`.
    pub(super) async fn write(
        &self,
        change: &Change<'_>,
        writer: &mut Writer<'_>,
        table: &Arc<Table>,
        columns: &[usize],
        rows: Vec<Row>,
        first_write: usize,
    ) -> Result<Vec<usize>> {
        let is_continued = change.txn.visible_writes() > first_write;
        // These rows must find the index entries of the earlier ones.
        match self {
            Resolution::Skip(keys) if is_continued && keys.iter().any(Option::is_some) => {
                Box::pin(writer.cascade()).await?
            }
            Resolution::Update { key: Some(index), .. } => {
                Box::pin(writer.write_index(table, *index)).await?
            }
            _ => {}
        }
        let (key, set, filter) = match self {
            Resolution::Skip(keys) => {
                return Ok((0..writer.insert_or_skip(table, columns, rows, keys).await? as usize)
                    .collect());
            }
            Resolution::Update { key, set, filter } => (*key, set, filter.as_deref()),
        };
        let count = rows.len();
        let (_, conflicts) = match key {
            None => writer.insert_or_find(table, columns, rows).await?,
            Some(index) => writer.insert_or_find_by(table, columns, rows, index).await?,
        };
        for (stored, _) in conflicts.iter().filter(|_| is_continued) {
            if change.txn.has_written_since(&table.encode_key(stored)?, first_write)? {
                let error = Error::new(
                    tables::ErrorKind::AlreadyExists,
                    format!("the statement changes a row of `{}` twice", table.name()),
                );
                return Err(error.with_state(SqlState::CardinalityViolation));
            }
        }
        let mut pairs: Vec<Row> =
            conflicts.into_iter().map(|(stored, excluded)| [stored, excluded].concat()).collect();
        let mut updated = writer.take_conflicts();
        let inserted =
            Vec::from_iter((0..count).filter(|place| updated.binary_search(place).is_err()));
        if let Some(filter) = filter {
            let conditions = change.over_rows(filter, &pairs).await?.concat();
            let all = updated.into_iter().zip(pairs).zip(conditions);
            (updated, pairs) =
                all.filter(|(_, holds)| *holds == Value::Bool(true)).map(|(row, _)| row).unzip();
        }
        let width = table.columns().len();
        let old: Vec<Row> = pairs.iter().map(|pair| pair[..width].to_vec()).collect();
        let mut new = old.clone();
        for (index, source) in set {
            let mut values: Vec<Row> = match source {
                Source::Default => {
                    writer.reset(table, &[*index], &mut new).await?;
                    continue;
                }
                Source::Excluded(from) => {
                    pairs.iter().map(|pair| vec![pair[width + from].clone()]).collect()
                }
                Source::Computed(program) => change.over_rows(program, &pairs).await?,
            };
            change.fit(table, &[*index], &mut values)?;
            for (row, value) in new.iter_mut().zip(values.into_iter().flatten()) {
                row[*index] = value;
            }
        }
        let places: Vec<usize> = set.iter().map(|(index, _)| *index).collect();
        store(writer, table, &places, old.into_iter().zip(new).collect()).await?;
        Ok([inserted, updated].concat())
    }
}

/// Returns the unique keys that consist of the clause's columns and expressions, in any order. If it
/// has none, returns all unique keys.
fn unique_keys(
    table: &Table,
    clause: &OnConflict,
    zone: Option<&scalar::Zone>,
) -> Result<Vec<Option<usize>>> {
    let OnConflict { target, expressions, predicate, .. } = clause;
    let takes_all = target.is_empty() && expressions.is_empty();
    let named = target.iter().map(|name| position_of(table, name));
    let named = named.collect::<Result<BTreeSet<usize>>>()?;
    let is_meant = |columns: &[usize]| {
        takes_all
            || named
                == BTreeSet::from_iter(
                    columns.iter().copied().filter(|at| !table.columns()[*at].serves_index),
                )
    };
    let mut keys = Vec::new();
    if is_meant(table.path().parts()) && expressions.is_empty() {
        keys.push(None);
    }
    for (place, index) in table.indexes().iter().enumerate() {
        if index.is_public()
            && index.definition().unique
            && is_meant(index.indexed())
            && (takes_all
                || match table.definition().dialect() {
                    Dialect::GoogleSql => index.indexed().iter().all(|at| named.contains(at)),
                    _ => infers(table, index.definition(), expressions, predicate.as_ref(), zone)?,
                })
        {
            keys.push(Some(place));
        }
    }
    if keys.is_empty() {
        let message =
            format!("the columns of ON CONFLICT do not match a unique key of `{}`", table.name());
        return Err(Error::schema(message)
            .with_state(SqlState::InvalidColumnReference)
            .at(target.first().and_then(|name| name.position))
            .with_hint("name all columns of the primary key or of a UNIQUE index"));
    }
    Ok(keys)
}

/// The position of the UNIQUE index with this name.
fn unique_index(table: &Table, name: &Name) -> Result<usize> {
    let named = table
        .index(&name.text)
        .or_else(|| table.index(&format!("{}.{}", table.name().split_once('.')?.0, name.text)))
        .filter(|index| index.is_public() && index.definition().unique)
        .filter(|index| {
            table.definition().dialect() == Dialect::GoogleSql || index.name().ends_with(&name.text)
        });
    let position =
        named.and_then(|named| table.indexes().iter().position(|index| std::ptr::eq(index, named)));
    let message = || format!("table `{}` has no UNIQUE index `{}`", table.name(), name.text);
    position.ok_or_else(|| {
        Error::schema(message()).with_state(SqlState::UndefinedObject).at(name.position)
    })
}

/// Returns the column's position if `expr` is just `EXCLUDED.column`.
fn excluded_column(table: &Table, expr: &Expr) -> Option<usize> {
    let Expr::CompoundIdentifier(names) = expr else { return None };
    let [row, column] = &names[..] else { return None };
    let position = position_of(table, &Name { text: column.value.clone(), position: None }).ok();
    position.filter(|_| table.definition().dialect().same_name(&row.value, EXCLUDED))
}

/// Compiles an expression over a pair: the stored row and the row that was not inserted.
fn compile(
    change: Statement<'_>,
    table: &Arc<Table>,
    part: Part,
    expr: &Expr,
    of: &bind::Receiver<'_>,
) -> Result<Arc<Program>> {
    let columns = table.columns();
    let stored = Given {
        name: change.parsed.alias().or(Some(short_name(table))),
        columns,
        table: Some(table),
        needs_name: false,
    };
    let excluded = Given {
        name: Some(EXCLUDED),
        columns,
        table: None,
        needs_name: !change.parsed.is_postgres(),
    };
    let given = [stored, excluded];
    change.parsed.program(part, change.catalog, change.params, |environment| {
        bind::over_rows(environment, &given, &[], &[(expr, of.clone())])
    })
}

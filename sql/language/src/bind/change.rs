//! Binds the parts of `INSERT`, `UPDATE` and `DELETE`, and the expressions of a schema (B10). Each
//! becomes a relation, so the engine runs them as it runs queries.

use super::from::Source;
use super::from::{positions, schema_of_table};
use super::join::refuse_same_alias;
use super::precision::has_micros;
use super::scope::{Level, Locals, Named};
use super::with::uses_in;
use super::{Binder, Bound, Environment, Output, Relation};
use crate::googlesql::parse::dml::{is_default, short_names};
use crate::syntax::Clauses;
use engine::tree::{Col, Expr, Rel, ScanColumn};
use proto::KeyRange;
use proto::claim::Columns;
use proto::request::LockMode;
use scalar::{Datum, Type};
use sqlparser::ast::{self, SelectItem};
use std::sync::Arc;
use tables::Result;
use tables::catalog::{Column, Table};

/// The rows that an `UPDATE` or a `DELETE` changes.
pub struct Target<'t> {
    /// The table.
    pub table: &'t Arc<Table>,
    /// Its name in the statement.
    pub alias: &'t str,
    /// The condition.
    pub filter: &'t ast::Expr,
    /// The further tables that the condition and the new values can name.
    pub clauses: Option<&'t Clauses>,
    /// The only primary keys that may change.
    pub within: Option<&'t KeyRange>,
    /// The columns that change. A deletion changes all.
    pub changes: Columns,
    /// Whether the rows end with the columns of the other tables, each named `table.column`.
    pub returns_others: bool,
}

/// Columns of the rows that the caller of a plan supplies.
pub struct Given<'g> {
    /// The name that may precede a column, or `None` for any name.
    pub name: Option<&'g str>,
    /// The columns.
    pub columns: &'g [Column],
    /// The table against which column privileges are checked. With `None`, columns that are still
    /// being backfilled are visible too.
    pub table: Option<&'g Arc<Table>>,
    /// Whether a column must be qualified with `name`, as those of `EXCLUDED` must.
    pub needs_name: bool,
}

/// The column that receives a new value.
#[derive(Clone)]
pub struct Receiver<'c> {
    pub(crate) data_type: Type,
    pub(crate) column: Option<&'c Column>,
    pub(crate) has_micros: bool,
    /// The name of its protocol buffer type.
    pub(crate) proto: Option<&'c str>,
    /// The descriptors that it keeps for the expressions of its table.
    pub(crate) pinned: Option<&'c str>,
}

impl<'c> From<&'c Column> for Receiver<'c> {
    fn from(column: &'c Column) -> Receiver<'c> {
        Receiver {
            data_type: Type::of_column(column),
            column: Some(column),
            has_micros: has_micros(column),
            proto: column.proto.as_deref(),
            pinned: None,
        }
    }
}

impl<'c> Receiver<'c> {
    /// A column without a protocol buffer type.
    pub fn of(data_type: impl Into<Type>) -> Self {
        Receiver {
            data_type: data_type.into(),
            column: None,
            has_micros: false,
            proto: None,
            pinned: None,
        }
    }

    /// Adds the protocol buffer type and the descriptors of the column that gets the value.
    #[must_use]
    pub fn stored_in(self, column: Option<&'c Column>) -> Self {
        let Some(target @ Column { proto, fields, .. }) = column else { return self };
        let data_type =
            if target.declared.is_some() { Type::of_column(target) } else { self.data_type };
        Receiver { data_type, column, proto: proto.as_deref(), pinned: fields.as_deref(), ..self }
    }
}

/// Binds the rows of `INSERT … VALUES`. `DEFAULT` gives NULL. The values keep their own types,
/// because the row writer converts them, and names the column if it cannot.
///
/// # Errors
/// A value is invalid.
pub fn values(
    environment: Environment<'_>,
    rows: &[Vec<ast::Expr>],
    types: &[Receiver<'_>],
) -> Result<Bound> {
    let mut binder = Binder::new(environment);
    let outputs: Vec<Output> = types
        .iter()
        .map(|to| Output::unnamed(binder.value_column(to), to.data_type.clone()))
        .collect();
    let mut value = |(expr, to): (&ast::Expr, &Receiver<'_>)| {
        if is_default(expr) {
            Ok(Expr::literal(Datum::Null, to.data_type.clone()))
        } else {
            binder.dialect.new_value(&mut binder, expr, to)
        }
    };
    let rows = rows.iter().map(|row| row.iter().zip(types).map(&mut value).collect());
    let rows = rows.collect::<Result<_>>()?;
    let rel = Rel::Values { columns: outputs.iter().map(|output| output.column).collect(), rows };
    Ok(binder.finish(Relation { rel, outputs, is_value: false }))
}

/// Binds the query of `INSERT … SELECT`.
///
/// # Errors
/// The query is invalid.
pub fn inserted(
    environment: Environment<'_>,
    query: &ast::Query,
    types: &[Receiver<'_>],
) -> Result<Bound> {
    let mut binder = Binder::new(environment);
    let relation = binder.query(query)?;
    binder.dialect.inserted(binder, relation, types)
}

/// Binds the search for the rows of a change, under exclusive locks (O22). Each result row has the
/// stored values at the positions `carried`, and then the new `values` for columns of their types.
///
/// # Errors
/// The condition or a value is invalid.
pub fn changed_rows(
    environment: Environment<'_>,
    target: &Target<'_>,
    carried: &[usize],
    values: &[(&ast::Expr, Receiver<'_>)],
) -> Result<Bound> {
    let mut binder = Binder::new(environment);
    let others = binder.other_tables(target, values)?;
    let (mut scan, mut names) = binder.scan(target.table, target.alias);
    binder.privileges.add_table(target.table, positions(&scan), false);
    scan.lock = LockMode::Exclusive;
    scan.changes = Some(target.changes);
    scan.within = target.within.cloned();
    let mut outputs = Vec::with_capacity(carried.len() + values.len());
    for position in carried.iter().copied() {
        let declared = &target.table.columns()[position];
        let column = binder.new_column(&declared.name);
        scan.columns.push(ScanColumn { column, position, is_carried: true });
        outputs.push(Output::unnamed(column, Type::of_column(declared)));
    }
    let mut computed = Vec::new();
    if let Some(others) = others.as_ref().filter(|_| environment.postgres.is_some()) {
        refuse_same_alias(&names, &others.names, &binder)?;
    }
    names.extend(others.iter().flat_map(|others| others.names.clone()));
    let (filter, _) = binder.within(Level::of(names), |binder| {
        outputs.extend(binder.new_values(values, &mut computed)?);
        let joined = others.iter().flat_map(|others| &others.names);
        for named in joined
            .filter(|named| target.returns_others && !named.is_hidden && !named.table.is_empty())
        {
            let path = [&named.table, &named.name];
            let value = binder
                .expr(&ast::Expr::CompoundIdentifier(
                    path.map(|part| ast::Ident::with_quote('"', part)).into(),
                ))?
                .expr;
            let item = Named::new("", &format!("{}.{}", path[0], path[1]), value);
            outputs.push(binder.output(item, &Locals::all(), &mut computed));
        }
        binder.condition(target.filter, "WHERE")
    })?;
    let rel = match others {
        None => Rel::Scan(scan).filter(filter.conjuncts()),
        Some(others) => {
            // A row with several partners changes once. A table with an empty key has one row.
            let in_key = carried
                .iter()
                .zip(&outputs)
                .filter(|(at, _)| target.table.key_places()[**at].is_some());
            let mut key = Vec::from_iter(in_key.map(|(_, output)| output.expr()));
            key.extend(key.is_empty().then(|| Expr::literal(true, Type::Bool)));
            let pairs = Rel::Scan(scan).cross_join(others.rel).filter(filter.conjuncts());
            binder.first_of_each(pairs, key, &[], &Locals::all())
        }
    };
    Ok(binder.finish(Relation { rel: rel.map(computed), outputs, is_value: false }))
}

/// Binds expressions over rows that consist of the `given` columns. The result has the `items`, and
/// then the new `values` for columns of their types. Also returns the positions that are used, which
/// are all that a run must be given.
///
/// # Errors
/// An expression is invalid.
pub fn over_rows(
    environment: Environment<'_>,
    given: &[Given<'_>],
    items: &[SelectItem],
    values: &[(&ast::Expr, Receiver<'_>)],
) -> Result<(Bound, Vec<usize>)> {
    over_given(Binder::new(environment), given, items, values)
}

/// Like [`over_rows`], for expressions that a table stores.
///
/// # Errors
/// An expression is invalid.
pub fn formulas(
    environment: Environment<'_>,
    given: &[Given<'_>],
    items: &[SelectItem],
    values: &[(&ast::Expr, Receiver<'_>)],
) -> Result<(Bound, Vec<usize>)> {
    over_given(Binder { is_in_formula: true, ..Binder::new(environment) }, given, items, values)
}

fn over_given(
    mut binder: Binder<'_>,
    given: &[Given<'_>],
    items: &[SelectItem],
    values: &[(&ast::Expr, Receiver<'_>)],
) -> Result<(Bound, Vec<usize>)> {
    let environment = binder.environment;
    let names = given.iter().flat_map(|given| binder.given(given)).collect();
    let end = binder.next_column();
    let level = Level {
        takes_any_table: given.len() == 1
            && (environment.postgres.is_none() || given[0].name.is_none()),
        table_names: given
            .iter()
            .filter_map(|given| given.table)
            .flat_map(|table| short_names(table).map(str::to_owned))
            .collect(),
        ..Level::of(names)
    };
    let mut computed = Vec::new();
    let (outputs, _) = binder.within(level, |binder| {
        let mut outputs = Vec::new();
        for mut item in binder.items(items)? {
            item.value = binder.dialect.returned(binder, item.value)?;
            outputs.push(binder.output(item, &Locals::since(end), &mut computed));
        }
        outputs.extend(binder.new_values(values, &mut computed)?);
        Ok(outputs)
    })?;
    // The given columns are the first of the statement, so their numbers are their positions.
    let columns = Rel::unit().map(computed.clone()).outer_columns();
    let used = columns.iter().map(|column| column.0 as usize).collect();
    let rel = Rel::Given { columns }.map(computed);
    Ok((binder.finish(Relation { rel, outputs, is_value: false }), used))
}

/// The protocol buffer fields that an expression reads, and the types that it converts from or to
/// text, by their full names.
///
/// For an invalid expression, the list ends at the error, which [`over_rows`] reports.
pub fn proto_names(
    environment: Environment<'_>,
    given: &Given<'_>,
    expr: &ast::Expr,
    to: &Receiver<'_>,
) -> Vec<String> {
    let mut binder = Binder::new(environment);
    let level = Level { takes_any_table: true, ..Level::of(binder.given(given)) };
    let _ = binder.within(level, |binder| binder.dialect.new_value(binder, expr, to));
    binder.proto_names.take()
}

impl Binder<'_> {
    /// Defines the `WITH` queries of a change, and binds its `FROM`.
    fn other_tables(
        &mut self,
        target: &Target<'_>,
        values: &[(&ast::Expr, Receiver<'_>)],
    ) -> Result<Option<Source>> {
        let Some(Clauses { with, from, .. }) = target.clauses else { return Ok(None) };
        if let Some(with) = with {
            let mut uses = uses_in(with);
            let exprs = values.iter().map(|(value, _)| *value).chain([target.filter]);
            for (name, count) in exprs.flat_map(|expr| uses_in(expr)).chain(uses_in(from)) {
                *uses.entry(name).or_default() += count;
            }
            self.define(with, &uses, None)?;
        }
        (!from.is_empty()).then(|| self.from(from)).transpose()
    }

    fn given(&mut self, given: &Given<'_>) -> Vec<Named> {
        let columns: Vec<Col> =
            given.columns.iter().map(|column| self.new_column(&column.name)).collect();
        if let Some(table) = given.table {
            self.privileges.add_table(table, columns.iter().copied().zip(0..).collect(), false);
        }
        let mut names = Vec::new();
        for (column, declared) in columns.into_iter().zip(given.columns) {
            self.note_proto(column, declared.proto.as_deref());
            self.note_collation(column, declared.has_collation_c);
            self.pinned.extend(declared.fields.clone());
            let value = Expr::column(column, Type::of_column(declared));
            self.micros.extend(has_micros(declared).then_some(column));
            if !declared.filling || given.table.is_none() && !given.needs_name {
                names.push(Named {
                    schema: given.table.and_then(|table| schema_of_table(table)),
                    is_hidden: declared.hidden,
                    synonym: declared.synonym.clone(),
                    needs_table: given.needs_name,
                    proto: declared.proto.clone(),
                    has_tokens: declared.is_tokenlist(),
                    ..Named::new(given.name.unwrap_or_default(), &declared.name, value)
                });
            }
        }
        names
    }

    /// Creates the column for a new value.
    pub(crate) fn value_column(&mut self, receiver: &Receiver<'_>) -> Col {
        let column = self.new_column("value");
        self.micros.extend(receiver.has_micros.then_some(column));
        column
    }

    fn new_values(
        &mut self,
        values: &[(&ast::Expr, Receiver<'_>)],
        computed: &mut Vec<(Col, Expr)>,
    ) -> Result<Vec<Output>> {
        let mut outputs = Vec::with_capacity(values.len());
        for (expr, to) in values {
            self.expect_string(expr);
            let value = self.dialect.new_value(self, expr, to)?;
            let column = self.value_column(to);
            outputs.push(Output::unnamed(column, value.data_type.clone()));
            computed.push((column, value));
        }
        Ok(outputs)
    }
}

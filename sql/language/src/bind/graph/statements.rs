//! Binds the statements of a graph query. Each works on the rows of the one before it.

use super::Graph;
use super::element::Element;
use super::variables::check_new;
use super::walk::Place;
use crate::bind::from::{Source, element_type};
use crate::bind::scope::{Level, Named};
use crate::bind::select::{GroupBy, Shape};
use crate::bind::{Binder, Operand, Relation};
use crate::googlesql::parse::graph::ast::{Columns, Projection, Query, Stage, Statement};
use crate::syntax::aggregates::has_aggregate;
use crate::syntax::walk;
use engine::tree::{Expr, JoinKind, Rel, SubqueryKind};
use scalar::Type;
use sqlparser::ast::{self, Distinct, Ident, SetQuantifier};
use std::collections::BTreeSet;
use std::ops::ControlFlow;
use tables::{Error, Result};

impl<'b> Binder<'b> {
    pub(super) fn graph_query(&mut self, graph: &Graph<'b>, query: &Query) -> Result<Source> {
        let mut source = Source { rel: Rel::unit(), names: Vec::new() };
        for Stage { branches, operator } in &query.stages {
            let run = |binder: &mut Self, input, all| binder.statements(graph, query, input, all);
            let Some((operator, is_all, columns)) = *operator else {
                source = run(self, source, &branches[0])?;
                continue;
            };
            let (once, input) = self.shared_input(source);
            let mut inputs = Vec::new();
            for branch in branches {
                let own = input(self);
                let rows = run(self, own, branch)?;
                inputs.push(self.all_of(rows));
            }
            choose_columns(&mut inputs, columns)?;
            let quantifier =
                if is_all { SetQuantifier::AllByName } else { SetQuantifier::DistinctByName };
            let mut combined = self.combined(inputs, operator, quantifier)?;
            if let Some(once) = once {
                combined.rel = once.cross_join(combined.rel);
            }
            source = self.with_tables(combined);
        }
        Ok(source)
    }

    /// Computes rows once for all branches of a set operation. Returns the one row that has them as
    /// an array, and what reads that.
    fn shared_input(
        &mut self,
        source: Source,
    ) -> (Option<Rel>, impl Fn(&mut Self) -> Source + use<'b>) {
        let rows = self.all_of(source);
        let outputs = rows.outputs.clone();
        let Relation { rel, outputs: row, .. } = self.as_struct(rows);
        let array = Expr::subquery(
            SubqueryKind::Array(row[0].column),
            rel,
            row[0].data_type.clone().array(),
        );
        let column = self.new_column("rows");
        let (value, array) = (array.clone(), Expr::column(column, array.data_type));
        // Only the first stage has no columns.
        let once = (!outputs.is_empty()).then(|| Rel::unit().map(vec![(column, value)]));
        let read = move |binder: &mut Self| {
            if outputs.is_empty() {
                return Source { rel: Rel::unit(), names: Vec::new() };
            }
            let rows = binder.elements_of(&array, &outputs, false);
            binder.with_tables(rows)
        };
        (once, read)
    }

    fn statements(
        &mut self,
        graph: &Graph<'b>,
        query: &Query,
        mut source: Source,
        all: &[Statement],
    ) -> Result<Source> {
        let mut rest = all.iter().peekable();
        while let Some(statement) = rest.next() {
            self.count_layer()?;
            source = match statement {
                Statement::Match { is_optional, paths, filter } => {
                    // A filter that follows can have the key at which a path should begin.
                    let mut filters = Vec::from_iter(filter.iter().map(|own| (own, Place::Where)));
                    let joins = |next: &&Statement| {
                        !is_optional && matches!(next, Statement::Filter(next) if !has_window(next))
                    };
                    while let Some(Statement::Filter(next)) = rest.next_if(joins) {
                        filters.push((next, Place::Filter));
                    }
                    let variables = self.variables(graph, paths, &mut source, query.is_subquery)?;
                    self.matched_paths(graph, source, &variables, paths, &filters, *is_optional)?
                }
                Statement::Call { is_optional, variables, query } => {
                    self.called(source, variables, query, *is_optional)?
                }
                Statement::Filter(condition) => {
                    let bind = |binder: &mut Self| binder.graph_condition(condition);
                    let (Source { rel, names }, conditions) = self.over_each_row(source, bind)?;
                    Source { rel: rel.filter(conditions), names }
                }
                Statement::Let(definitions) => self.defined(source, definitions)?,
                Statement::For { name, array, offset } => {
                    self.for_each(source, name, array, offset)?
                }
                Statement::Order(keys) => self.sorted(source, keys)?,
                Statement::Page(page) => {
                    self.paged(source, page.offset.as_ref(), page.limit.as_ref())?
                }
                Statement::Return(projection) => self.returned(source, projection)?,
            };
        }
        Ok(source)
    }

    /// Binds expressions in which an aggregate function folds an array.
    fn over_each_row<T>(
        &mut self,
        Source { rel, names }: Source,
        bind: impl FnOnce(&mut Self) -> Result<T>,
    ) -> Result<(Source, T)> {
        let (windows, locals) = (Some(Default::default()), self.locals(&rel));
        let level = Level { folds_arrays: true, windows, locals, ..Level::of(names) };
        let (bound, level) = self.within(level, bind)?;
        let mut windows = level.windows.unwrap_or_default();
        let rel = rel.map(std::mem::take(&mut windows.computed));
        Ok((Source { rel: windows.over(rel), names: level.columns }, bound))
    }

    /// Binds `CALL`.
    fn called(
        &mut self,
        Source { rel, mut names }: Source,
        variables: &[Ident],
        query: &Query,
        is_optional: bool,
    ) -> Result<Source> {
        let mut visible = Vec::new();
        for name in variables {
            check_new(&visible, name)?;
            let bind = |binder: &mut Self| binder.expr(&ast::Expr::Identifier(name.clone()));
            let (value, _) = self.within(Level::of(names.clone()), bind)?;
            visible.push(Named::new("", &name.value, value));
        }
        let enclosing = std::mem::take(&mut self.levels);
        let bound = self.within(Level::of(visible), |binder| binder.in_its_graph(query));
        self.levels = enclosing;
        let (rel, found) = self.drawn_for_each(rel, bound?.0);
        for named in found.names {
            if !named.is_named {
                return Err(Error::syntax("each column of CALL needs a name").with_hint("add AS"));
            }
            check_new(&names, &Ident::new(&named.name)).map_err(|error| {
                error.with_hint("CALL adds columns to the row; return only new names")
            })?;
            names.push(Named { table: String::new(), ..named });
        }
        let kind = if is_optional { JoinKind::Left } else { JoinKind::Inner };
        Ok(Source { rel: rel.join(kind, found.rel, Vec::new()), names })
    }

    /// If a query draws random values, lets each row on the left collect its own result.
    fn drawn_for_each(&mut self, left: Rel, query: Source) -> (Rel, Source) {
        let mut is_volatile = false;
        query.rel.each_expr(&mut |expr| is_volatile |= expr.is_volatile());
        if !is_volatile {
            return (left, query);
        }
        let rows = self.all_of(query);
        let outputs = rows.outputs.clone();
        let Relation { rel, outputs: row, .. } = self.as_struct(rows);
        let (column, of) = (self.new_column("rows"), row[0].data_type.clone().array());
        let array = Expr::loop_over(SubqueryKind::Array(row[0].column), rel, of.clone());
        let rows = self.elements_of(&Expr::column(column, of), &outputs, false);
        (left.map(vec![(column, array)]), self.with_tables(rows))
    }

    /// Binds `LET`.
    fn defined(&mut self, source: Source, definitions: &[(Ident, ast::Expr)]) -> Result<Source> {
        let bind = |binder: &mut Self| {
            definitions.iter().map(|(name, value)| binder.item(value, Some(name))).collect()
        };
        let (Source { rel, mut names }, items): (_, Vec<Named>) =
            self.over_each_row(source, bind)?;
        let (locals, mut computed) = (self.locals(&rel), Vec::new());
        for ((name, _), item) in definitions.iter().zip(items) {
            check_new(&names, name)?;
            let is_local =
                item.value.expr.as_column().is_some_and(|column| locals.contains(column));
            names.push(if is_local {
                Named { table: String::new(), ..item }
            } else {
                self.output(item, &locals, &mut computed).into_named("")
            });
        }
        Ok(Source { rel: rel.map(computed), names })
    }

    /// Binds `FOR`.
    fn for_each(
        &mut self,
        source: Source,
        name: &Ident,
        array: &ast::Expr,
        offset_name: &Option<Ident>,
    ) -> Result<Source> {
        let (Source { rel, mut names }, array) =
            self.over_each_row(source, |binder| binder.expr(array))?;
        let (element, offset) = (self.new_column(&name.value), self.new_column("offset"));
        self.pass_proto(&array.expr, element);
        let values =
            [Expr::column(element, element_type(&array)?), Expr::column(offset, Type::Int64)];
        for (name, value) in [name].into_iter().chain(offset_name).zip(values) {
            check_new(&names, name)?;
            names.push(Named::new("", &name.value, value));
        }
        Ok(Source {
            rel: rel.cross_join(Rel::Unnest { array: array.expr, element, offset }),
            names,
        })
    }

    /// Binds `RETURN`, `WITH` or `COLUMNS`. Beside an aggregate, the other items are the keys.
    fn returned(&mut self, source: Source, projection: &Projection) -> Result<Source> {
        let Projection { is_distinct, items, group_by, order, page } = projection;
        let group_by = match group_by.as_deref() {
            Some([]) => GroupBy::All,
            None if has_aggregate(items) => GroupBy::All,
            keys => GroupBy::Keys(keys.unwrap_or_default()),
        };
        let distinct = is_distinct.then_some(&Distinct::Distinct);
        let shape = Shape { group_by, distinct, ..Shape::of_items(items) };
        let (locals, before) = (self.locals(&source.rel), source.names.clone());
        let (mut relation, keys) = self.select_from(source, &locals, &shape, order)?;
        relation.rel =
            self.first_rows(relation.rel, keys, page.offset.as_ref(), page.limit.as_ref())?;
        let mut source = self.with_tables(relation);
        let columns = source.rel.columns();
        for Named { value, .. } in &mut source.names {
            let is_kept = |known: &&Operand| {
                let beside = Element::beside(known).filter(|_| known.expr == value.expr);
                beside.is_some_and(|of| of.columns().iter().all(|(part, _)| columns.contains(part)))
            };
            if let Some(known) = before.iter().map(|named| &named.value).find(is_kept) {
                *value = known.clone();
            }
        }
        Ok(source)
    }
}

fn has_window(condition: &ast::Expr) -> bool {
    let visit = |part: &ast::Expr| match part {
        ast::Expr::Function(call) if call.over.is_some() => ControlFlow::Break(()),
        _ => ControlFlow::Continue(()),
    };
    walk::expressions(condition, visit).is_break()
}

/// Drops the columns that a set operation does not return. It pairs the others by their names.
fn choose_columns(branches: &mut [Relation], columns: Columns) -> Result<()> {
    let names =
        |rows: &Relation| BTreeSet::from_iter(rows.outputs.iter().map(|of| of.name.to_lowercase()));
    let (first, others) = (names(&branches[0]), Vec::from_iter(branches[1..].iter().map(names)));
    let kept = match columns {
        Columns::Full => return Ok(()),
        Columns::Left => first,
        Columns::Inner => others.iter().fold(first, |common, other| &common & other),
        Columns::Same => match others.iter().find_map(|other| (&first ^ other).pop_first()) {
            None => return Ok(()),
            Some(name) => {
                let message = format!("not all queries of a set operation return `{name}`");
                return Err(Error::type_error(message));
            }
        },
    };
    for branch in branches {
        branch.outputs.retain(|output| kept.contains(&output.name.to_lowercase()));
        if branch.outputs.is_empty() {
            return Err(Error::type_error(
                "the queries of a set operation have no column in common",
            ));
        }
    }
    Ok(())
}

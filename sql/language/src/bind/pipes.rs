//! Binds pipe operators, such as `|> WHERE x > 0`. Each works on the rows of the one before it.

mod columns;

use super::from::Source;
use super::scope::{Level, Locals, Named};
use super::select::{GroupBy, Shape};
use super::{Binder, Relation, refusal};
use crate::googlesql::parse::pipes::Call;
use engine::tree::Rel;
use sqlparser::ast::{self, PipeOperator, SelectItem, SetOperator, SetQuantifier, ValueTableMode};
use tables::Result;

impl Binder<'_> {
    pub(super) fn piped(&mut self, input: Relation, all: &[PipeOperator]) -> Result<Relation> {
        if all.is_empty() {
            return Ok(input);
        }
        let source = self.with_tables(input);
        self.pipes(source, all)
    }

    pub(super) fn pipes(&mut self, mut source: Source, all: &[PipeOperator]) -> Result<Relation> {
        let mut rest = all.iter().peekable();
        while let Some(operator) = rest.next() {
            self.count_layer()?;
            let modifier = match operator {
                PipeOperator::Aggregate { .. } => Some(Call::Order),
                PipeOperator::Except { .. } | PipeOperator::Intersect { .. } => Some(Call::All),
                _ => None,
            };
            let is_modified =
                modifier.is_some() && rest.next_if(|next| Call::of(next) == modifier).is_some();
            source = self.pipe(source, operator, is_modified)?;
        }
        Ok(self.result_of(source, all))
    }

    /// The rows of `SELECT AS STRUCT` stay single values while operators only choose and order them.
    fn result_of(&mut self, mut source: Source, all: &[PipeOperator]) -> Relation {
        use PipeOperator as P;
        let keeps_columns = |operator: &P| {
            matches!(
                operator,
                P::Where { .. } | P::OrderBy { .. } | P::Limit { .. } | P::TableSample { .. }
            )
        };
        let last = all.iter().rfind(|operator| !keeps_columns(operator));
        let is_value = matches!(last.and_then(Call::of), Some(Call::Struct | Call::Value));
        if is_value {
            source.names.iter_mut().for_each(|named| named.is_hidden = !named.is_row);
        }
        Relation { is_value, ..self.all_of(source) }
    }

    /// `is_modified` says that the operator has `ALL`, or `GROUP AND ORDER BY`.
    fn pipe(
        &mut self,
        mut source: Source,
        operator: &PipeOperator,
        is_modified: bool,
    ) -> Result<Source> {
        use PipeOperator as P;
        let quantifier = |written: &SetQuantifier| match (is_modified, written) {
            (true, SetQuantifier::DistinctByName) => SetQuantifier::AllByName,
            (true, _) => SetQuantifier::All,
            (false, written) => *written,
        };
        match operator {
            P::Where { expr } => {
                let bind = |binder: &mut Self| binder.condition(expr, "WHERE");
                let (condition, level) = self.within(Level::of(source.names), bind)?;
                Ok(Source { rel: source.rel.filter(condition.conjuncts()), names: level.columns })
            }
            P::Select { exprs } => self.selected(source, &Shape::of_items(exprs)),
            P::Extend { exprs } => self.extend(source, exprs),
            P::Set { assignments } => self.set_columns(source, assignments),
            P::Rename { mappings } => self.rename_columns(source, mappings),
            P::TableSample { sample } => {
                Ok(Source { rel: self.sample(source.rel, sample)?, ..source })
            }
            P::Aggregate { full_table_exprs, group_by_expr } => {
                self.aggregated(source, group_by_expr, full_table_exprs, is_modified)
            }
            P::Call { function, alias } if alias.as_ref().is_none_or(|name| name.value == "_") => {
                self.pipe_call(source, Call::of(operator), function)
            }
            P::OrderBy { exprs } => self.sorted(source, exprs),
            P::Limit { expr, offset } => self.paged(source, offset.as_ref(), Some(expr)),
            P::As { alias } => {
                source.rename_table(&alias.value);
                for row in source.names.iter_mut().filter(|named| named.is_row && !named.is_named) {
                    (row.name, row.is_named) = (alias.value.clone(), true);
                }
                Ok(source)
            }
            P::Join(ast::Join { relation, global: false, join_operator }) => {
                self.join(source, relation, join_operator, &[])
            }
            P::Union { set_quantifier, queries } => {
                self.set_pipe(source, SetOperator::Union, *set_quantifier, queries)
            }
            P::Intersect { set_quantifier, queries } => {
                self.set_pipe(source, SetOperator::Intersect, quantifier(set_quantifier), queries)
            }
            P::Except { set_quantifier, queries } => {
                self.set_pipe(source, SetOperator::Except, quantifier(set_quantifier), queries)
            }
            _ => {
                let text = operator.to_string();
                Err(refusal(&format!("|> {}", text.split(' ').next().unwrap_or_default())))
            }
        }
    }

    fn pipe_call(
        &mut self,
        source: Source,
        call: Option<Call>,
        function: &ast::Function,
    ) -> Result<Source> {
        let mode = match call {
            Some(Call::Drop) => return self.drop_columns(source, function),
            Some(Call::Struct) => ValueTableMode::AsStruct,
            Some(Call::Value) => ValueTableMode::AsValue,
            Some(Call::Distinct) => {
                let mut rows = self.all_of(source);
                rows.rel = self.distinct(rows.rel, &rows.outputs)?;
                return Ok(self.with_tables(rows));
            }
            _ => return Err(refusal("|> CALL")),
        };
        let rows = self.all_of(source);
        let values = self.in_mode(rows, Some(mode))?;
        Ok(self.with_tables(values))
    }

    fn aggregated(
        &mut self,
        source: Source,
        keys: &[ast::ExprWithAliasAndOrderBy],
        calls: &[ast::ExprWithAliasAndOrderBy],
        sorts_keys: bool,
    ) -> Result<Source> {
        let mut written = keys.to_vec();
        written
            .retain(|key| !matches!(&key.expr.expr, ast::Expr::Tuple(parts) if parts.is_empty()));
        let listed = Vec::from_iter(source.names.iter().filter(|named| named.is_listed()));
        for key in &mut written {
            key.order_by.sort =
                key.order_by.sort.take().or(sorts_keys.then_some(ast::OrderBySort::Asc));
            if let Some(position) = super::query::ordinal("GROUP BY", &key.expr.expr, listed.len())?
            {
                key.expr.expr =
                    ast::Expr::Identifier(ast::Ident::with_quote('`', &listed[position].name));
            }
        }
        let group_by = GroupBy::First(written.len());
        written.extend_from_slice(calls);
        if written.is_empty() {
            return Err(tables::Error::syntax("AGGREGATE needs a function or a key"));
        }
        let items = Vec::from_iter(written.iter().map(item));
        let groups = self.selected(source, &Shape { group_by, ..Shape::of_items(&items) })?;
        self.sorted(groups, &Vec::from_iter((1..).zip(&written).filter_map(sort_key)))
    }

    fn selected(&mut self, source: Source, shape: &Shape<'_>) -> Result<Source> {
        let locals = self.locals(&source.rel);
        let (relation, _) = self.select_from(source, &locals, shape, &[])?;
        Ok(self.with_tables(relation))
    }

    /// Takes some of the rows. A sort before it becomes one node with it.
    pub(super) fn paged(
        &mut self,
        source: Source,
        offset: Option<&ast::Expr>,
        limit: Option<&ast::Expr>,
    ) -> Result<Source> {
        let (rows, keys) = match source.rel {
            Rel::Order { input, keys, offset: None, limit: None } => (*input, keys),
            unsorted => (unsorted, Vec::new()),
        };
        Ok(Source { rel: self.first_rows(rows, keys, offset, limit)?, names: source.names })
    }

    pub(super) fn sorted(&mut self, source: Source, order: &[ast::OrderByExpr]) -> Result<Source> {
        let listed = source.names.iter().filter(|named| named.is_listed());
        let positions = Vec::from_iter(listed.cloned());
        let bind = |binder: &mut Self| binder.order_by(order, Some(&positions));
        let (keys, level) = self.within(Level::of(source.names), bind)?;
        let mut computed = Vec::new();
        let keys = self.sort_keys(keys, &self.locals(&source.rel), &mut computed);
        let rel = self.first_rows(source.rel.map(computed), keys, None, None)?;
        Ok(Source { rel, names: level.columns })
    }

    fn set_pipe(
        &mut self,
        source: Source,
        operator: SetOperator,
        quantifier: SetQuantifier,
        queries: &[ast::Query],
    ) -> Result<Source> {
        let mut inputs = vec![self.all_of(source)];
        for query in queries {
            inputs.push(self.query(query)?);
        }
        let combined = self.combined(inputs, operator, quantifier)?;
        Ok(self.source_of(combined, None))
    }

    /// A column that a query returns unchanged keeps the name of its table.
    pub(super) fn with_tables(&mut self, relation: Relation) -> Source {
        if relation.is_value {
            return self.source_of(relation, None);
        }
        let named = |output: super::Output| output.clone().into_named(&output.table);
        Source { rel: relation.rel, names: relation.outputs.into_iter().map(named).collect() }
    }

    /// `SELECT *`.
    pub(super) fn all_of(&mut self, Source { rel, names }: Source) -> Relation {
        let mut computed = Vec::new();
        let listed: Vec<Named> = names.into_iter().filter(Named::is_listed).collect();
        let outputs = listed
            .into_iter()
            .map(|named| self.output(named, &Locals::all(), &mut computed))
            .collect();
        Relation { rel: rel.map(computed), outputs, is_value: false }
    }
}

fn item(written: &ast::ExprWithAliasAndOrderBy) -> SelectItem {
    match written.expr.clone() {
        ast::ExprWithAlias { expr, alias: Some(alias) } => {
            SelectItem::ExprWithAlias { expr, alias }
        }
        ast::ExprWithAlias { expr, alias: None } => SelectItem::UnnamedExpr(expr),
    }
}

/// An item of `AGGREGATE` with `ASC`, `DESC` or `NULLS` sorts the result by its position.
fn sort_key((position, item): (usize, &ast::ExprWithAliasAndOrderBy)) -> Option<ast::OrderByExpr> {
    let options = item.order_by.clone();
    let expr = ast::Expr::value(ast::Value::Number(position.to_string(), false));
    (options != ast::OrderByOptions::default()).then_some(ast::OrderByExpr {
        expr,
        options,
        with_fill: None,
    })
}

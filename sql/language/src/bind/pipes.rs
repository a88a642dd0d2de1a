//! Binds pipe operators, such as `|> WHERE x > 0`. Each works on the rows of the one before it.

use super::from::Source;
use super::scope::{Level, Locals, Named};
use super::select::{GroupBy, Shape};
use super::{Binder, Relation, refusal};
use engine::tree::{Expr, Rel};
use sqlparser::ast::{self, PipeOperator, SelectItem, SetOperator, SetQuantifier};
use tables::Result;

impl Binder<'_> {
    pub(super) fn piped(&mut self, input: Relation, all: &[PipeOperator]) -> Result<Relation> {
        if all.is_empty() {
            return Ok(input);
        }
        let mut source = self.with_tables(input);
        for operator in all {
            self.count_layer()?;
            source = self.pipe(source, operator)?;
        }
        Ok(self.all_of(source))
    }

    fn pipe(&mut self, mut source: Source, operator: &PipeOperator) -> Result<Source> {
        use PipeOperator as P;
        match operator {
            P::Where { expr } => {
                let bind = |binder: &mut Self| binder.condition(expr, "WHERE");
                let (condition, level) = self.within(Level::of(source.names), bind)?;
                Ok(Source { rel: source.rel.filter(condition.conjuncts()), names: level.columns })
            }
            P::Select { exprs } => self.selected(source, &Shape::of_items(exprs)),
            P::Extend { exprs } => {
                let items = [&[SelectItem::Wildcard(Default::default())], &exprs[..]].concat();
                self.selected(source, &Shape::of_items(&items))
            }
            P::Aggregate { full_table_exprs, group_by_expr } => {
                let written = || group_by_expr.iter().chain(full_table_exprs);
                let items: Vec<_> = written().map(item).collect();
                let group_by = GroupBy::First(group_by_expr.len());
                let groups =
                    self.selected(source, &Shape { group_by, ..Shape::of_items(&items) })?;
                let order: Vec<_> = (1..).zip(written()).filter_map(sort_key).collect();
                self.sorted(groups, &order)
            }
            P::OrderBy { exprs } => self.sorted(source, exprs),
            P::Limit { expr, offset } => {
                let (rows, keys) = match source.rel {
                    Rel::Order { input, keys, offset: None, limit: None } => (*input, keys),
                    unsorted => (unsorted, Vec::new()),
                };
                let rel = self.first_rows(rows, keys, offset.as_ref(), Some(expr))?;
                Ok(Source { rel, names: source.names })
            }
            P::As { alias } => {
                source.rename_table(&alias.value);
                Ok(source)
            }
            P::Join(ast::Join { relation, global: false, join_operator }) => {
                self.join(source, relation, join_operator, &[])
            }
            P::Union { set_quantifier, queries } => {
                self.set_pipe(source, SetOperator::Union, *set_quantifier, queries)
            }
            P::Intersect { set_quantifier, queries } => {
                self.set_pipe(source, SetOperator::Intersect, *set_quantifier, queries)
            }
            P::Except { set_quantifier, queries } => {
                self.set_pipe(source, SetOperator::Except, *set_quantifier, queries)
            }
            _ => {
                let text = operator.to_string();
                Err(refusal(&format!("|> {}", text.split(' ').next().unwrap_or_default())))
            }
        }
    }

    fn selected(&mut self, source: Source, shape: &Shape<'_>) -> Result<Source> {
        let locals = self.locals(&source.rel);
        let (relation, _) = self.select_from(source, &locals, shape, &[])?;
        Ok(self.with_tables(relation))
    }

    fn sorted(&mut self, source: Source, order: &[ast::OrderByExpr]) -> Result<Source> {
        let listed = source.names.iter().filter(|named| named.is_listed());
        let positions: Vec<Expr> = listed.map(|named| named.value.expr.clone()).collect();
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
    fn with_tables(&mut self, relation: Relation) -> Source {
        if relation.is_value {
            return self.source_of(relation, None);
        }
        let named = |output: super::Output| output.clone().into_named(&output.table);
        Source { rel: relation.rel, names: relation.outputs.into_iter().map(named).collect() }
    }

    /// `SELECT *`.
    fn all_of(&mut self, Source { rel, names }: Source) -> Relation {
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
    let options = item.order_by;
    let expr = ast::Expr::value(ast::Value::Number(position.to_string(), false));
    (options != ast::OrderByOptions::default()).then_some(ast::OrderByExpr {
        expr,
        options,
        with_fill: None,
    })
}

//! Checks the clauses of queries and changes.

use super::limits::{self, Size};
use super::text::{Text, check_ident};
use super::{expressions, refusal, refuse_if};
use crate::googlesql::parse::dml::is_default;
use crate::googlesql::parse::expression::name_of;
use crate::googlesql::parse::messages::constructor;
use crate::googlesql::parse::nested::{Action, Nested};
use crate::googlesql::parse::{graph, position};
use crate::syntax::aggregates::has_aggregate;
use crate::syntax::dml::Returning;
use crate::syntax::dml::{InsertSource, Name};
use crate::syntax::walk::{self, Node};
use crate::syntax::{Ast, Clauses, Dml};
use sqlparser::ast::{
    AccessExpr, BinaryOperator, Distinct, Expr, Function, GroupByExpr, Join, JoinConstraint,
    JoinOperator, LimitClause, OffsetRows, OrderBy, OrderByExpr, OrderByKind, PipeOperator, Query,
    Select, SelectFlavor, SelectItem, SetExpr, SetQuantifier, Spanned, TableAlias, TableFactor,
    TableSampleKind, TableSampleMethod, ValueTableMode, Visitor,
};
use sqlparser::tokenizer::Token;
use std::collections::BTreeSet;
use std::ops::ControlFlow;
use tables::Error;
use tables::Result;
use tables::catalog::Catalog;
use tables::catalog::stream_of_function;

pub(super) fn statement(ast: &Ast, text: &Text<'_>, catalog: &Catalog) -> Result<()> {
    refuse_if(text.has("| > CALL"), "|> CALL", "write the operator without CALL")?;
    match ast {
        Ast::Query(query) | Ast::Explain { query, .. } => {
            let mode = query.body.as_select().and_then(|select| select.value_table_mode);
            let is_value =
                matches!(mode, Some(ValueTableMode::AsValue | ValueTableMode::DistinctAsValue));
            refuse_if(is_value, "AS VALUE in the outermost query", "leave it out")?;
            Examiner::of(catalog).outermost(query)
        }
        Ast::ExplainChange { change, .. } | Ast::Partitioned(change) => {
            statement(change, text, catalog)
        }
        Ast::Dml(Dml::Delete(delete), _) if delete.is_truncate => {
            Err(refusal("TRUNCATE", "write DELETE FROM … WHERE true"))
        }
        Ast::Dml(change, clauses) => Examiner::of(catalog).change(change, clauses, text),
        _ => Ok(()),
    }
}

/// Visits the parts of one statement.
#[derive(Default)]
pub(super) struct Examiner<'s> {
    size: Size,
    /// Has the declared functions, if the text may call them.
    catalog: Option<&'s Catalog>,
    /// The only query that may have `WITH`.
    outermost: Option<&'s Query>,
    /// Nodes that are valid only where they are: `AT TIME ZONE` in `EXTRACT`, the names of fields, and
    /// the call after `NEW`.
    exempt: BTreeSet<*const Expr>,
}

impl<'s> Examiner<'s> {
    pub fn of(catalog: &'s Catalog) -> Examiner<'s> {
        Examiner { catalog: Some(catalog), ..Examiner::default() }
    }

    fn is_declared(&self, call: &Function) -> bool {
        let object = self.catalog.and_then(|catalog| catalog.objects.find(&name_of(&call.name)));
        object.is_some_and(|object| object.function().is_some())
    }

    pub fn part(&mut self, part: &dyn Node) -> Result<()> {
        walk::visit(part, self).break_value().map_or(Ok(()), Err)
    }

    pub fn outermost(&mut self, mut query: &'s Query) -> Result<()> {
        let whole = query;
        while let (None, SetExpr::Query(inner)) = (&query.with, &*query.body) {
            query = inner;
        }
        self.outermost = Some(query);
        self.part(whole)
    }

    fn change(&mut self, change: &'s Dml, clauses: &Clauses, text: &Text<'_>) -> Result<()> {
        clauses.foreign.map_or(Ok(()), |(feature, hint)| Err(refusal(feature, hint)))?;
        let hint = "compare the count of changed rows in the program";
        refuse_if(clauses.asserted.is_some(), "ASSERT_ROWS_MODIFIED", hint)?;
        let (table, alias, returning) = match change {
            Dml::Insert(insert) => {
                let hint = "name the columns: INSERT INTO t (a, b) …";
                refuse_if(insert.columns.is_none(), "INSERT without a list of columns", hint)?;
                insert.columns.iter().flatten().try_for_each(|of| text.check_name(&of.text))?;
                match &insert.source {
                    InsertSource::Values(rows) => {
                        rows.iter().flatten().try_for_each(|value| self.value(value))?;
                    }
                    InsertSource::Query(query) => self.outermost(query)?,
                }
                (&insert.table, &insert.alias, &insert.returning)
            }
            Dml::Update(update) => {
                self.assignments(&update.set, text)?;
                self.part(&update.filter)?;
                (&update.table, &update.alias, &update.returning)
            }
            Dml::Delete(delete) => {
                self.part(&delete.filter)?;
                (&delete.table, &delete.alias, &delete.returning)
            }
        };
        alias.iter().chain([&table.text]).try_for_each(|name| text.check_name(name))?;
        if let Some(conflict) = change.conflict() {
            self.assignments(&conflict.set, text)?;
            self.part(&conflict.filter)?;
        }
        let Some(Returning { items, .. }) = returning else { return Ok(()) };
        items.iter().try_for_each(check_item)?;
        self.part(items)
    }

    fn assignments(&mut self, set: &[(Name, Expr)], text: &Text<'_>) -> Result<()> {
        for (name, value) in set {
            text.check_name(&name.text)?;
            match Nested::of(value) {
                Some(nested) => nested.statements.iter().try_for_each(|(of, _)| self.action(of))?,
                None => self.value(value)?,
            }
        }
        Ok(())
    }

    fn action(&mut self, action: &Action<'_>) -> Result<()> {
        let elements = match action {
            Action::Insert(values) => return values.iter().try_for_each(|value| self.value(value)),
            Action::InsertQuery(query) => return self.part(*query),
            Action::Delete(elements) => elements,
            Action::Update(elements, value) => self.value(value).map(|()| elements)?,
        };
        let hint = "assign a whole array: SET a = ARRAY(SELECT … FROM UNNEST(a) WITH OFFSET …)";
        refuse_if(elements.offset.is_some(), "WITH OFFSET in a nested statement", hint)?;
        self.part(elements.filter)
    }

    fn value(&mut self, value: &Expr) -> Result<()> {
        if is_default(value) { Ok(()) } else { self.part(value) }
    }

    fn query(&self, query: &Query) -> Result<()> {
        if let Some(with) = &query.with {
            let is_outermost = self.outermost.is_some_and(|own| std::ptr::eq(own, query));
            refuse_if(!is_outermost, "WITH in a subquery", "move it to the outermost query")?;
            refuse_if(with.recursive, "WITH RECURSIVE", "run one query for each level")?;
            for table in &with.cte_tables {
                refuse_if(table.materialized.is_some(), "MATERIALIZED", "leave it out")?;
                check_alias(Some(&table.alias))?;
            }
        }
        refuse_if(query.fetch.is_some(), "FETCH", "write LIMIT")?;
        query.pipe_operators.iter().try_for_each(check_pipe)?;
        let is_bare = matches!(&*query.body, SetExpr::Select(select) if select.flavor == SelectFlavor::FromFirstNoSelect);
        let has_clauses = query.order_by.is_some() || query.limit_clause.is_some();
        refuse_if(
            is_bare && has_clauses,
            "ORDER BY or LIMIT without SELECT",
            "write |> before it",
        )?;
        limits::check_set_inputs(query)?;
        check_body(&query.body)?;
        if let Some(OrderBy { kind, .. }) = &query.order_by {
            let has_no_from = matches!(&*query.body, SetExpr::Select(of) if of.from.is_empty());
            refuse_if(has_no_from, "ORDER BY without FROM", "leave it out")?;
            let OrderByKind::Expressions(keys) = kind else {
                return Err(refusal("ORDER BY ALL", "list the columns"));
            };
            check_order(keys)?;
        }
        query.limit_clause.as_ref().map_or(Ok(()), check_limit)
    }
}

impl Visitor for Examiner<'_> {
    type Break = Error;

    fn pre_visit_query(&mut self, query: &Query) -> ControlFlow<Error> {
        flow(self.query(query))
    }

    fn pre_visit_select(&mut self, select: &Select) -> ControlFlow<Error> {
        let checked = check_select(select).and_then(|()| self.size.add_select(select));
        flow(checked.map_err(|error| error.at(position(select.select_token.0.span))))
    }

    fn pre_visit_table_factor(&mut self, factor: &TableFactor) -> ControlFlow<Error> {
        // In a graph query, `x = NULL` is the long form of the pattern `{x: NULL}`.
        if graph::call_of(factor).is_some() {
            let _: ControlFlow<()> = walk::expressions(factor, |part| {
                if let Expr::BinaryOp { op: BinaryOperator::Eq, right, .. } = part
                    && expressions::is_null(right)
                {
                    self.exempt.insert(std::ptr::from_ref(part));
                }
                ControlFlow::Continue(())
            });
        }
        flow(check_factor(factor))
    }

    fn pre_visit_expr(&mut self, expr: &Expr) -> ControlFlow<Error> {
        flow(self.size.enter(expr))?;
        match expr {
            Expr::Extract { expr, .. } if matches!(**expr, Expr::AtTimeZone { .. }) => {
                self.exempt.insert(&raw const **expr);
            }
            Expr::CompoundFieldAccess { access_chain, .. } => {
                self.exempt.extend(access_chain.iter().filter_map(|step| match step {
                    AccessExpr::Dot(field @ Expr::Identifier(_)) => Some(std::ptr::from_ref(field)),
                    _ => None,
                }));
            }
            Expr::Prefixed { value, .. } if constructor(expr).is_some() => {
                self.exempt.insert(&raw const **value);
            }
            Expr::Function(call) if self.is_declared(call) => return ControlFlow::Continue(()),
            _ if self.exempt.remove(&std::ptr::from_ref(expr)) => return ControlFlow::Continue(()),
            _ => {}
        }
        flow(expressions::check(expr).map_err(|error| error.at(position(expr.span()))))
    }

    fn post_visit_expr(&mut self, _: &Expr) -> ControlFlow<Error> {
        self.size.leave();
        ControlFlow::Continue(())
    }
}

pub(crate) fn flow(result: Result<()>) -> ControlFlow<Error> {
    result.map_or_else(ControlFlow::Break, ControlFlow::Continue)
}

fn check_pipe(operator: &PipeOperator) -> Result<()> {
    use PipeOperator as P;
    match operator {
        P::Select { exprs } | P::Extend { exprs } => exprs.iter().try_for_each(check_item),
        P::OrderBy { exprs } => check_order(exprs),
        P::As { alias } => check_ident(alias),
        P::Join(join) => check_joins(std::slice::from_ref(join)),
        P::Limit { expr, offset } => {
            let is_constant = offset.iter().chain([expr]).all(expressions::is_constant);
            refuse_if(!is_constant, "a computed LIMIT or OFFSET", "write numbers or parameters")
        }
        P::Union { set_quantifier, .. }
        | P::Intersect { set_quantifier, .. }
        | P::Except { set_quantifier, .. } => {
            let is_known = matches!(set_quantifier, SetQuantifier::All | SetQuantifier::Distinct);
            refuse_if(!is_known, "this set operation", "write DISTINCT or ALL, without BY NAME")
        }
        _ => Ok(()),
    }
}

fn check_body(body: &SetExpr) -> Result<()> {
    let mut open = vec![(body, None)];
    while let Some((body, outer)) = open.pop() {
        match body {
            SetExpr::Select(_) | SetExpr::Query(_) => {}
            SetExpr::SetOperation { left, op, set_quantifier, right } => {
                if !matches!(set_quantifier, SetQuantifier::All | SetQuantifier::Distinct) {
                    let written = format!("{op} {set_quantifier}");
                    let hint = format!("write {op} DISTINCT or {op} ALL");
                    return Err(refusal(format!("`{}`", written.trim_end()), hint));
                }
                let own = Some((op, set_quantifier));
                let is_mixed = outer.is_some() && outer != own;
                refuse_if(is_mixed, "different set operations in a row", "add parentheses")?;
                open.extend([(&**left, own), (&**right, own)]);
            }
            _ => {
                let hint = "write SELECT … UNION ALL SELECT …, or UNNEST([STRUCT(…), …])";
                return Err(refusal("VALUES as a query", hint));
            }
        }
    }
    Ok(())
}

pub(super) fn check_order(keys: &[OrderByExpr]) -> Result<()> {
    let has_place = keys.iter().any(|key| key.options.nulls_first.is_some());
    refuse_if(has_place, "NULLS FIRST or NULLS LAST", "sort by `x IS NULL` first")
}

fn check_limit(clause: &LimitClause) -> Result<()> {
    let hint = "write LIMIT count OFFSET skipped, with numbers or parameters";
    let LimitClause::LimitOffset { limit: Some(limit), offset, .. } = clause else {
        return Err(refusal("OFFSET without LIMIT", hint));
    };
    let has_unit = offset.as_ref().is_some_and(|offset| offset.rows != OffsetRows::None);
    refuse_if(has_unit, "ROWS after OFFSET", hint)?;
    let mut counts = offset.iter().map(|offset| &offset.value).chain([limit]);
    refuse_if(!counts.all(expressions::is_constant), "a computed LIMIT or OFFSET", hint)
}

fn check_select(select: &Select) -> Result<()> {
    refuse_if(
        select.flavor == SelectFlavor::FromFirst,
        "FROM before SELECT",
        "write SELECT first",
    )?;
    let is_table =
        matches!(&select.select_token.0.token, Token::Word(word) if word.value == "TABLE");
    refuse_if(is_table, "TABLE as a query", "write SELECT * FROM …")?;
    let hint = "write GROUP BY and ANY_VALUE(x HAVING MAX y)";
    refuse_if(matches!(select.distinct, Some(Distinct::On(_))), "DISTINCT ON", hint)?;
    let has_windows = select.qualify.is_some() || !select.named_window.is_empty();
    refuse_if(has_windows, "QUALIFY or WINDOW", "use GROUP BY, or a correlated subquery")?;
    let GroupByExpr::Expressions(keys, _) = &select.group_by else {
        return Err(refusal("GROUP BY ALL", "list the keys"));
    };
    let is_empty = |key: &Expr| matches!(key, Expr::Tuple(parts) if parts.is_empty());
    refuse_if(keys.iter().any(is_empty), "GROUP BY ()", "leave it out")?;
    let is_set = |key: &Expr| {
        matches!(key, Expr::Rollup(_) | Expr::Cube(_) | Expr::GroupingSets(_) | Expr::Tuple(_))
    };
    refuse_if(
        keys.iter().any(is_set),
        "grouping sets",
        "write one query for each, with UNION ALL",
    )?;
    if select.from.is_empty() {
        let needs_rows = select.selection.is_some()
            || !keys.is_empty()
            || select.distinct == Some(Distinct::Distinct)
            || has_aggregate(&select.projection);
        let feature = "WHERE, GROUP BY, DISTINCT or an aggregate without FROM";
        refuse_if(needs_rows, feature, "add FROM UNNEST([1])")?;
    }
    let mut after_comma = select.from.iter().skip(1).flat_map(|item| &item.joins);
    let pads_left = after_comma.any(|join| {
        use JoinOperator::{FullOuter, Right, RightOuter};
        matches!(join.join_operator, Right(_) | RightOuter(_) | FullOuter(_))
    });
    refuse_if(pads_left, "RIGHT or FULL JOIN after a comma", "write CROSS JOIN for the comma")?;
    select.projection.iter().try_for_each(check_item)?;
    select.from.iter().try_for_each(|item| check_joins(&item.joins))
}

fn check_item(item: &SelectItem) -> Result<()> {
    match item {
        SelectItem::ExprWithAlias { alias, .. } => check_ident(alias),
        SelectItem::Wildcard(options) | SelectItem::QualifiedWildcard(_, options) => {
            refuse_if(options.opt_exclude.is_some(), "EXCLUDE", "write * EXCEPT (column, …)")
        }
        _ => Ok(()),
    }
}

fn check_joins(joins: &[Join]) -> Result<()> {
    use JoinOperator as J;
    for join in joins {
        let constraint = match &join.join_operator {
            J::CrossJoin(_) => continue,
            J::Join(of) | J::Inner(of) | J::Left(of) | J::LeftOuter(of) => of,
            J::Right(of) | J::RightOuter(of) | J::FullOuter(of) => of,
            _ => return Err(refusal("a semi join or an anti join", "write EXISTS or NOT EXISTS")),
        };
        refuse_if(*constraint == JoinConstraint::Natural, "NATURAL", "write USING (column, …)")?;
        let is_array = matches!(join.relation, TableFactor::UNNEST { .. });
        let is_open = *constraint == JoinConstraint::None && !is_array;
        refuse_if(is_open, "JOIN without a condition", "write CROSS JOIN, ON or USING")?;
    }
    Ok(())
}

fn check_factor(factor: &TableFactor) -> Result<()> {
    match factor {
        TableFactor::Table { name, alias, args: None, sample, .. } => {
            name.0.first().and_then(|part| part.as_ident()).map_or(Ok(()), check_ident)?;
            check_sample(sample.as_ref())?;
            check_alias(alias.as_ref())
        }
        TableFactor::Table { name, alias, .. } if stream_of_function(&name_of(name)).is_some() => {
            check_alias(alias.as_ref())
        }
        TableFactor::Table { alias, sample, .. } if graph::call_of(factor).is_some() => {
            check_sample(sample.as_ref())?;
            check_alias(alias.as_ref())
        }
        TableFactor::Derived { lateral, alias, sample, .. } => {
            refuse_if(*lateral, "LATERAL", "write UNNEST(ARRAY(SELECT AS STRUCT …))")?;
            check_sample(sample.as_ref())?;
            check_alias(alias.as_ref())
        }
        TableFactor::UNNEST { alias, array_exprs, with_offset_alias, with_ordinality, .. } => {
            refuse_if(*with_ordinality, "WITH ORDINALITY", "write WITH OFFSET; it counts from 0")?;
            let hint = "join one UNNEST … WITH OFFSET for each array";
            refuse_if(array_exprs.len() > 1, "UNNEST of several arrays", hint)?;
            with_offset_alias.iter().try_for_each(check_ident)?;
            check_alias(alias.as_ref())
        }
        TableFactor::NestedJoin { table_with_joins, alias } => {
            refuse_if(alias.is_some(), "an alias for a join", "write (SELECT … FROM …) AS name")?;
            check_joins(&table_with_joins.joins)
        }
        TableFactor::Pivot { .. } => Err(refusal("PIVOT", "write SUM(IF(…)) for each column")),
        TableFactor::Unpivot { .. } => Err(refusal("UNPIVOT", "write UNNEST([STRUCT(…), …])")),
        _ => Err(refusal("this kind of table", "write a table, a subquery or UNNEST(…)")),
    }
}

fn check_alias(alias: Option<&TableAlias>) -> Result<()> {
    let Some(TableAlias { name, columns, .. }) = alias else { return Ok(()) };
    refuse_if(!columns.is_empty(), "a list of columns after an alias", "name them in SELECT")?;
    check_ident(name)
}

fn check_sample(sample: Option<&TableSampleKind>) -> Result<()> {
    use TableSampleKind::{AfterTableAlias, BeforeTableAlias};
    let Some(AfterTableAlias(sample) | BeforeTableAlias(sample)) = sample else { return Ok(()) };
    let is_known = matches!(sample.name, None | Some(TableSampleMethod::Bernoulli))
        && sample.quantity.as_ref().is_some_and(|quantity| quantity.unit.is_some())
        && sample.seed.is_none();
    let hint = "write TABLESAMPLE BERNOULLI (n PERCENT) or TABLESAMPLE RESERVOIR (n ROWS)";
    refuse_if(!is_known, "this form of TABLESAMPLE", hint)
}

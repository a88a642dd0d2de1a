//! Binds what surrounds a `SELECT`: `WITH`, `UNION`, `ORDER BY`, `LIMIT` and `FOR UPDATE`.

use super::from::name_in;
use super::scope::Level;
use super::select::{aliases, distinct};
use super::{Binder, Form, Output, Relation, is_same, refusal, refuse_if};
use crate::googlesql::conversions::{common_type, convert};
use engine::tree::{Col, Expr, ExprKind, Rel, SortKey};
use proto::request::LockMode;
use scalar::{Datum, Type};
use sqlparser::ast::{self, SetExpr, SetOperator, SetQuantifier};
use std::rc::Rc;
use tables::Error;
use tables::internal::Result;

impl Binder<'_> {
    pub(super) fn query(&mut self, query: &ast::Query) -> Result<Relation> {
        let ast::Query {
            with,
            body,
            order_by,
            limit_clause,
            fetch,
            locks,
            for_clause,
            settings,
            format_clause,
            pipe_operators,
        } = query;
        let is_foreign = fetch.is_some()
            || for_clause.is_some()
            || settings.is_some()
            || format_clause.is_some();
        refuse_if(is_foreign || !pipe_operators.is_empty(), "this clause")?;
        let order = match order_by {
            None => &[][..],
            Some(ast::OrderBy { kind: ast::OrderByKind::Expressions(keys), interpolate: None }) => {
                keys
            }
            Some(_) => return Err(refusal("this form of ORDER BY")),
        };
        let lock = self.lock_of(locks)?;
        let visible = self.with.len();
        with.iter().try_for_each(|with| self.define(with))?;
        let (mut relation, keys) = self.with_lock(lock, |binder| binder.ordered(body, order))?;
        self.with.truncate(visible);
        let (offset, limit) = match limit_clause {
            None => (None, None),
            Some(ast::LimitClause::LimitOffset { limit, offset, limit_by })
                if limit_by.is_empty() =>
            {
                (self.count(offset.as_ref().map(|of| &of.value))?, self.count(limit.as_ref())?)
            }
            Some(_) => return Err(refusal("this form of LIMIT")),
        };
        if !keys.is_empty() || offset.is_some() || limit.is_some() {
            relation.rel = Rel::Order { input: Box::new(relation.rel), keys, offset, limit };
        }
        Ok(relation)
    }

    /// `FOR UPDATE` reaches the tables of its `FROM` clause, also in views and subqueries (O23).
    fn lock_of(&mut self, clauses: &[ast::LockClause]) -> Result<LockMode> {
        for ast::LockClause { lock_type, of, nonblock } in clauses {
            let refused = match (lock_type, of, nonblock) {
                (ast::LockType::Update, None, None) => continue,
                (ast::LockType::Share, ..) => "FOR SHARE".to_owned(),
                (_, Some(_), _) => "FOR UPDATE OF".to_owned(),
                (_, _, Some(option)) => format!("FOR UPDATE {option}"),
            };
            return Err(Error::unsupported(format!("{refused} is not supported")));
        }
        self.is_for_update |= !clauses.is_empty();
        Ok(if clauses.is_empty() { self.lock } else { LockMode::Exclusive })
    }

    /// Each use of a `WITH` query binds it anew, so that conditions can enter it (O6).
    fn define(
        &mut self,
        ast::With { with_token: _, recursive, cte_tables }: &ast::With,
    ) -> Result<()> {
        refuse_if(*recursive, "WITH RECURSIVE")?;
        let first = self.with.len();
        for ast::Cte { alias, query, from, materialized, closing_paren_token: _ } in cte_tables {
            let name = name_in(alias)?;
            let is_repeated = self.with[first..].iter().any(|(own, _)| is_same(own, name));
            refuse_if(
                is_repeated || from.is_some() || materialized.is_some(),
                "this form of WITH",
            )?;
            self.with.push((name.to_owned(), Rc::new(ast::Query::clone(query))));
            let mut is_volatile = false;
            self.with_query(self.with.len() - 1)?
                .rel
                .each_expr(&mut |expr| is_volatile |= expr.is_volatile());
            refuse_if(is_volatile, "a random value in WITH")?;
        }
        Ok(())
    }

    pub(super) fn with_query(&mut self, index: usize) -> Result<Relation> {
        let query = self.with[index].1.clone();
        self.with_lock(self.least_lock(), |binder| {
            binder.apart(index, |binder| binder.query(&query))
        })
    }

    /// Runs `bind` without the names of columns, and with only the first `WITH` queries.
    pub(super) fn apart<T>(&mut self, with: usize, bind: impl FnOnce(&mut Self) -> T) -> T {
        let levels = std::mem::take(&mut self.levels);
        let hidden = self.with.split_off(with);
        let was_copy = std::mem::replace(&mut self.is_copy, true);
        let result = bind(self);
        self.is_copy = was_copy;
        self.levels = levels;
        self.with.truncate(with);
        self.with.extend(hidden);
        result
    }

    fn count(&mut self, count: Option<&ast::Expr>) -> Result<Option<Expr>> {
        let Some(count) = count else { return Ok(None) };
        let count = self.apart(0, |binder| binder.expr(count))?;
        let is_count = match count.expr.kind {
            ExprKind::Literal(Datum::Int64(rows)) => rows >= 0,
            ExprKind::Parameter(_) => {
                count.expr.of == Type::Int64 || matches!(count.form, Form::Null)
            }
            _ => false,
        };
        refuse_if(!is_count, "a count of rows that is no number or parameter")?;
        Ok(Some(Expr { of: Type::Int64, ..count.expr }))
    }

    /// Binds the body of a query, and the keys of its `ORDER BY`.
    fn ordered(
        &mut self,
        body: &SetExpr,
        order: &[ast::OrderByExpr],
    ) -> Result<(Relation, Vec<SortKey>)> {
        let first = self.next_column();
        let mut relation = match body {
            SetExpr::Select(select) => return self.select(select, order),
            SetExpr::Query(query) => self.query(query)?,
            SetExpr::SetOperation { op: SetOperator::Union, set_quantifier, .. } => {
                self.union(body, *set_quantifier)?
            }
            _ => return Err(refusal("this set operation")),
        };
        let level = Level { aliases: aliases(&relation.outputs), ..Level::default() };
        let (keys, _) = self.within(level, |binder| binder.order_by(order, &relation.outputs))?;
        let mut computed = Vec::new();
        let keys = self.sort_keys(keys, first, &mut computed);
        relation.rel = relation.rel.map(computed);
        Ok((relation, keys))
    }

    /// Binds the expressions of `ORDER BY`. A number is a position in `outputs`.
    pub(super) fn order_by<'o>(
        &mut self,
        order: &'o [ast::OrderByExpr],
        outputs: &[Output],
    ) -> Result<Vec<(Expr, &'o ast::OrderByOptions)>> {
        let mut keys = Vec::with_capacity(order.len());
        for ast::OrderByExpr { expr, options, with_fill } in order {
            let expr = match ordinal(expr, outputs.len())? {
                Some(index) => outputs[index].expr(),
                None => self.expr(expr)?.expr,
            };
            refuse_if(with_fill.is_some() || !expr.of.has_order(), "this key of ORDER BY")?;
            keys.push((expr, options));
        }
        Ok(keys)
    }

    /// Gives each key a column. See [`column_for`](Self::column_for).
    pub(super) fn sort_keys(
        &mut self,
        keys: Vec<(Expr, &ast::OrderByOptions)>,
        first: Col,
        computed: &mut Vec<(Col, Expr)>,
    ) -> Vec<SortKey> {
        let key =
            |(expr, ast::OrderByOptions { asc, nulls_first }): (Expr, &ast::OrderByOptions)| {
                let key = SortKey::new(
                    self.column_for(expr, "key", first, computed),
                    *asc == Some(false),
                );
                SortKey { has_nulls_first: nulls_first.unwrap_or(key.has_nulls_first), ..key }
            };
        keys.into_iter().map(key).collect()
    }

    /// Binds a chain of `UNION`s with one quantifier.
    fn union(&mut self, mut body: &SetExpr, quantifier: SetQuantifier) -> Result<Relation> {
        use SetQuantifier::{All, Distinct};
        refuse_if(!matches!(quantifier, All | Distinct | SetQuantifier::None), "UNION BY NAME")?;
        let mut bodies = Vec::new();
        while let SetExpr::SetOperation { left, op: SetOperator::Union, set_quantifier, right } =
            body
            && *set_quantifier == quantifier
        {
            bodies.push(&**right);
            body = left;
        }
        let mut inputs = Vec::with_capacity(bodies.len() + 1);
        for body in std::iter::once(body).chain(bodies.into_iter().rev()) {
            inputs.push(self.ordered(body, &[])?.0);
        }
        let outputs = self.common_outputs(&inputs)?;
        let inputs = inputs.into_iter().map(|input| self.converted(input, &outputs));
        let inputs = inputs.collect::<Result<_>>()?;
        let rel = Rel::Union { columns: outputs.iter().map(|of| of.column).collect(), inputs };
        let rel = if quantifier == All { rel } else { distinct(rel, &outputs)? };
        Ok(Relation { rel, outputs, is_struct: false })
    }

    /// The columns of a union have the names of its first input, and the common types of all.
    fn common_outputs(&mut self, inputs: &[Relation]) -> Result<Vec<Output>> {
        let first = &inputs[0].outputs;
        refuse_if(inputs.iter().any(|input| input.is_struct), "SELECT AS STRUCT in a UNION")?;
        if inputs.iter().any(|input| input.outputs.len() != first.len()) {
            return Err(Error::type_error(
                "the queries of a UNION differ in their number of columns",
            ));
        }
        let mut outputs = Vec::with_capacity(first.len());
        for (index, own) in first.iter().enumerate() {
            let all = || inputs.iter().map(|input| &input.outputs[index]);
            let operands: Vec<_> = all().map(Output::operand).collect();
            outputs.push(Output {
                column: self.new_column(&own.name),
                of: common_type(&operands)?,
                proto: own.proto.clone().filter(|_| all().all(|other| other.proto == own.proto)),
                flexible: None,
                ..own.clone()
            });
        }
        Ok(outputs)
    }

    /// Converts the columns of a relation to the types of `to`.
    pub(super) fn converted(&mut self, input: Relation, to: &[Output]) -> Result<(Rel, Vec<Col>)> {
        let mut computed = Vec::new();
        let mut columns = Vec::with_capacity(to.len());
        for (own, to) in input.outputs.iter().zip(to) {
            let value = if own.of == to.of {
                own.expr()
            } else {
                convert(own.operand(), &to.of, self.zone())?
            };
            columns.push(self.column_for(value, &own.name, Col(0), &mut computed));
        }
        Ok((input.rel.map(computed), columns))
    }
}

/// The position, from 0, that a number in `ORDER BY` or `GROUP BY` stands for.
pub(super) fn ordinal(expr: &ast::Expr, count: usize) -> Result<Option<usize>> {
    let mut inner = expr;
    while let ast::Expr::Nested(nested) | ast::Expr::UnaryOp { expr: nested, .. } = inner {
        inner = nested;
    }
    let ast::Expr::Value(ast::ValueWithSpan { value, .. }) = inner else { return Ok(None) };
    let number = match value {
        ast::Value::Number(digits, _) if std::ptr::eq(inner, expr) => digits.parse::<usize>().ok(),
        _ => None,
    };
    let index = number.filter(|number| (1..=count).contains(number)).map(|number| number - 1);
    index.map(Some).ok_or_else(|| refusal("a constant that is no position in the select list"))
}

//! Binds the clauses around a `SELECT`: `ORDER BY`, `LIMIT` and `FOR UPDATE`.

use super::items::aliases;
use super::scope::{Level, Locals, Named};
use super::with::uses_in;
use super::{Binder, Lock, Operand, Output, Relation, refusal, refuse_if};
use crate::googlesql::parse::position;
use crate::syntax::lock_clause::parts_of;
use engine::tree::{Col, Expr, Rel, SortKey};
use sqlparser::ast::{self, SetExpr};
use tables::Result;
use tables::catalog::claims::RowLock;
use tables::postgres::SqlState;
use tables::{Code, Error};

/// A key of `ORDER BY`, before it has a column.
pub(super) type Key<'o> = (Expr, &'o ast::OrderByOptions);

/// Removes the last computed columns that draw numbers, unless they are `needed`. PostgreSQL
/// computes them after the sort.
fn take_volatile(mut rel: &mut Rel, mut needed: Vec<Col>) -> Vec<(Col, Expr)> {
    let mut taken = Vec::new();
    while let Rel::Map { input, columns } = rel {
        columns.iter().for_each(|(_, value)| value.each_column(&mut |column| needed.push(column)));
        taken.extend(
            columns
                .extract_if(.., |(column, value)| value.is_volatile() && !needed.contains(column)),
        );
        rel = input;
    }
    taken
}

/// Keeps [`take_volatile`] from the effects of an inner query, which precede an outer sort.
pub(super) fn before_sort(rel: Rel, order: &[ast::OrderByExpr]) -> Rel {
    let mut has_effect = false;
    if !order.is_empty() && matches!(rel, Rel::Map { .. }) {
        rel.each_expr(&mut |expr| has_effect |= expr.has_effect());
    }
    if has_effect { Rel::Filter { input: Box::new(rel), conditions: Vec::new() } } else { rel }
}

impl Binder<'_> {
    pub(super) fn query(&mut self, query: &ast::Query) -> Result<Relation> {
        let (relation, _) = self.query_with(query, &[])?;
        Ok(relation)
    }

    /// Binds a query. For `(query) ORDER BY …`, `outer` has the sort keys, unless the query has its
    /// own. They can refer to the query's tables, and are returned in bound form.
    fn query_with(
        &mut self,
        query: &ast::Query,
        outer: &[ast::OrderByExpr],
    ) -> Result<(Relation, Vec<SortKey>)> {
        let ast::Query {
            with: with_clause,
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
        if let Some(clause) = for_clause {
            return Err(refusal(&clause.to_string()));
        }
        let fetched =
            fetch.as_ref().map(|fetch| as_limit(fetch, limit_clause.as_ref())).transpose()?;
        let limit_clause = fetched.as_ref().or(limit_clause.as_ref());

        refuse_if(settings.is_some() || format_clause.is_some(), "SETTINGS or FORMAT")?;
        let order = match order_by {
            None => outer,
            Some(ast::OrderBy { kind: ast::OrderByKind::Expressions(keys), interpolate: None }) => {
                keys
            }
            Some(_) => return Err(refusal("this form of ORDER BY")),
        };
        let lock = self.lock_of(locks)?;
        let visible = self.with_queries.len();
        let outer_locks = std::mem::take(&mut self.row_locks);
        let arrays = with_clause.as_ref().map_or(Ok(None), |with_clause| {
            self.define(with_clause, &uses_in(query), super::with::first_table(body))
        })?;
        if self.locks_rows() {
            self.row_locks = locks.iter().map(super::row_locks::Wanted::of).collect();
        }
        let bound: Result<_> = self.with_lock(lock, |binder| {
            if let SetExpr::Select(select) = &**body
                && select.flavor == ast::SelectFlavor::FromFirstNoSelect
                && order.is_empty()
                && limit_clause.is_none()
            {
                let source = binder.from(&select.from)?;
                return Ok((binder.pipes(source, pipe_operators)?, Vec::new()));
            }
            let (mut relation, keys) = binder.ordered(body, order)?;
            if !outer.is_empty() {
                return Ok((relation, keys));
            }
            relation.rel = if binder.locks_rows() && !locks.is_empty() {
                binder.locked(relation.rel, keys, limit_clause, locks)?
            } else {
                binder.limited(relation.rel, keys, limit_clause)?
            };
            Ok((binder.piped(relation, pipe_operators)?, Vec::new()))
        });
        self.row_locks = outer_locks;
        self.with_queries.truncate(visible);
        let (mut relation, keys) = bound?;
        if let Some(arrays) = arrays {
            relation.rel = arrays.cross_join(relation.rel);
        }
        Ok((relation, keys))
    }

    pub(super) fn limited(
        &mut self,
        rel: Rel,
        keys: Vec<SortKey>,
        clause: Option<&ast::LimitClause>,
    ) -> Result<Rel> {
        match clause {
            None => self.first_rows(rel, keys, None, None),
            Some(ast::LimitClause::LimitOffset { limit, offset, limit_by })
                if limit_by.is_empty() =>
            {
                self.first_rows(
                    rel,
                    keys,
                    offset.as_ref().map(|ast::Offset { value, rows: _ }| value),
                    limit.as_ref(),
                )
            }
            Some(_) => Err(refusal("this form of LIMIT").with_hint("write LIMIT 10 OFFSET 20")),
        }
    }

    /// Sorts rows, and takes some of them.
    pub(super) fn first_rows(
        &mut self,
        mut rel: Rel,
        keys: Vec<SortKey>,
        offset: Option<&ast::Expr>,
        limit: Option<&ast::Expr>,
    ) -> Result<Rel> {
        let offset = offset.map(|offset| self.count("OFFSET", offset)).transpose()?;
        let limit = limit.map(|limit| self.count("LIMIT", limit)).transpose()?;
        if keys.is_empty() && offset.is_none() && limit.is_none() {
            return Ok(rel);
        }
        let mut late = Vec::new();
        if self.environment.postgres.is_some() && !keys.is_empty() {
            late = take_volatile(&mut rel, keys.iter().map(|key| key.column).collect());
        }
        if offset.is_some() && late.iter().any(|(_, value)| value.has_effect()) {
            // The rows that `OFFSET` skips have their effects too.
            let sorted = Rel::Order { input: Box::new(rel), keys, offset: None, limit: None };
            let input = Box::new(sorted.map(late));
            return Ok(Rel::Order { input, keys: Vec::new(), offset, limit });
        }
        Ok(Rel::Order { input: Box::new(rel), keys, offset, limit }.map(late))
    }

    /// `FOR UPDATE` reaches the tables of its `FROM` clause, also in views and subqueries (O23).
    fn lock_of(&mut self, clauses: &[ast::LockClause]) -> Result<Lock> {
        for ast::LockClause { lock_type, of: table, nonblock } in clauses {
            let refused = match (lock_type, table, nonblock) {
                (ast::LockType::Update, None, None) => continue,
                _ if self.locks_rows() => continue,
                (_, _, None) if self.environment.postgres.is_some() => continue,
                (_, _, Some(option)) if self.environment.postgres.is_some() => {
                    format!("{option} at a level other than READ COMMITTED")
                }
                (ast::LockType::Share, ..) => "FOR SHARE".to_owned(),
                (_, Some(_), _) => "FOR UPDATE OF".to_owned(),
                (_, _, Some(option)) => format!("FOR UPDATE {option}"),
            };
            return Err(Error::unsupported(format!("{refused} is not supported")));
        }
        let updates = clauses.iter().any(|clause| clause.lock_type == ast::LockType::Update);
        self.is_for_update |= updates;
        Ok(match clauses {
            [] => self.lock,
            _ if clauses.iter().any(|clause| parts_of(clause).0 == RowLock::Update) => Lock::Update,
            _ if updates => self.lock.max(Lock::NoKeyUpdate),
            _ => self.lock.max(Lock::Share),
        })
    }

    /// Binds a value that is the same for all rows.
    pub(crate) fn constant(&mut self, clause: &str, value: &ast::Expr) -> Result<Operand> {
        let value = self.apart(0, 0, |binder| binder.expr(value))?;
        if value.expr.is_volatile() || value.expr.has_subquery() {
            return Err(Error::syntax(format!("{clause} needs a constant or a parameter")));
        }
        Ok(value)
    }

    /// Binds a number of rows.
    pub(super) fn count(&mut self, clause: &str, count: &ast::Expr) -> Result<Expr> {
        self.dialect.row_count(self, clause, count)
    }

    /// Binds the body of a query, and the keys of its `ORDER BY`.
    pub(super) fn ordered(
        &mut self,
        body: &SetExpr,
        order: &[ast::OrderByExpr],
    ) -> Result<(Relation, Vec<SortKey>)> {
        let mut relation = match body {
            SetExpr::Select(select) => return self.select(select, order),
            SetExpr::Query(query) if is_unordered(query) => return self.query_with(query, order),
            SetExpr::Query(query) => self.query(query)?,
            SetExpr::SetOperation { left, op, set_quantifier, right } => {
                self.set_operation([left, right], *op, *set_quantifier)?
            }
            SetExpr::Values(values) => self.listed(values)?,
            _ => return Err(refusal("a statement inside a query")),
        };
        let positions = positions(&relation.outputs);
        let mut level = Level { aliases: self.aliases(&relation.outputs), ..Level::default() };
        if !order.is_empty() {
            let source = self.source_of(relation.clone(), None);
            (relation.rel, level.columns) = (source.rel, source.names);
        }
        let (keys, _) = self.within(level, |binder| binder.order_by(order, Some(&positions)))?;
        let mut computed = Vec::new();
        let keys = self.sort_keys(keys, &self.locals(&relation.rel), &mut computed);
        relation.rel = before_sort(relation.rel, order).map(computed);
        Ok((relation, keys))
    }

    /// Binds the expressions of `ORDER BY`. A number is one of the `positions`, if there are any.
    pub(super) fn order_by<'o>(
        &mut self,
        order: &'o [ast::OrderByExpr],
        positions: Option<&[Named]>,
    ) -> Result<Vec<Key<'o>>> {
        if let (
            [ast::OrderByExpr { expr: ast::Expr::Identifier(word), options, with_fill: None }],
            Some(all),
        ) = (order, positions)
            && word.quote_style.is_none()
            && word.value.eq_ignore_ascii_case("ALL")
            && self.environment.postgres.is_none()
            && self.find(std::slice::from_ref(word))?.is_none()
        {
            self.refuse_if_strict("ORDER BY ALL", "list the columns")?;
            let key = |item: &Named| {
                self.check_sortable("ORDER BY", &item.value.expr.data_type)?;
                Ok((item.value.expr.clone(), options))
            };
            return all.iter().map(key).collect();
        }
        let mut keys = Vec::with_capacity(order.len());
        for ast::OrderByExpr { expr, options, with_fill } in order {
            refuse_if(with_fill.is_some(), "WITH FILL")?;
            refuse_if(
                matches!(options.sort, Some(ast::OrderBySort::Using(_))),
                "ORDER BY … USING",
            )?;
            let (expr, collation) = match expr {
                ast::Expr::Collate { expr, collation } => (&**expr, Some(collation)),
                plain => (plain, None),
            };
            let listed = match positions {
                Some(all) => self.listed_key("ORDER BY", expr, all)?,
                None => None,
            };
            let key = listed.map_or_else(|| self.expr(expr).map(|operand| operand.expr), Ok)?;
            if key.data_type.holds_graph() {
                return Err(Error::type_error(format!(
                    "ORDER BY does not accept {}",
                    key.data_type
                )));
            }
            self.check_sortable("ORDER BY", &key.data_type)?;
            let key = match collation {
                Some(collation) => self.dialect.collated(self, key, collation)?,
                None => key,
            };
            keys.push((key, options));
        }
        Ok(keys)
    }

    /// The aliases that expressions after the select list see.
    pub(super) fn aliases(&self, outputs: &[Output]) -> Vec<Named> {
        if self.dialect.rules().has_visible_aliases { aliases(outputs) } else { Vec::new() }
    }

    /// The item that a key stands for: by its number or, if aliases are not visible, by its name.
    pub(super) fn listed_key(
        &self,
        clause: &str,
        key: &ast::Expr,
        items: &[Named],
    ) -> Result<Option<Expr>> {
        let (ast::Expr::Identifier(name), false) = (key, self.dialect.rules().has_visible_aliases)
        else {
            return Ok(
                ordinal(clause, key, items.len())?.map(|index| items[index].value.expr.clone())
            );
        };
        let mut found = items
            .iter()
            .filter(|item| item.is_called(&name.value, self.case()))
            .map(|item| &item.value.expr);
        let first = found.next();
        if found.any(|other| Some(other) != first) {
            let error = Error::new(
                Code::AmbiguousColumn,
                format!("{clause} `{}` is ambiguous", name.value),
            );
            return Err(error.at(position(name.span)));
        }
        Ok(first.cloned())
    }

    /// Gives each key a column. See [`column_for`](Self::column_for).
    pub(super) fn sort_keys(
        &mut self,
        keys: Vec<Key<'_>>,
        locals: &Locals,
        computed: &mut Vec<(Col, Expr)>,
    ) -> Vec<SortKey> {
        let key = |(expr, ast::OrderByOptions { sort, nulls_first }): Key<'_>| {
            let column = self.column_for(self.dialect.sortable(expr), "key", locals, computed);
            let key = SortKey::new(column, *sort == Some(ast::OrderBySort::Desc));
            SortKey { has_nulls_first: nulls_first.unwrap_or(key.has_nulls_first), ..key }
        };
        keys.into_iter().map(key).collect()
    }
}

/// Reads `OFFSET … FETCH FIRST n ROWS ONLY` as `LIMIT n OFFSET …`.
fn as_limit(fetch: &ast::Fetch, before: Option<&ast::LimitClause>) -> Result<ast::LimitClause> {
    let ast::Fetch { with_ties, percent, quantity } = fetch;
    refuse_if(*with_ties || *percent, "FETCH with PERCENT or TIES")?;
    let (offset, limit_by) = match before {
        None => (None, Vec::new()),
        Some(ast::LimitClause::LimitOffset { limit: None, offset, limit_by }) => {
            (offset.clone(), limit_by.clone())
        }
        Some(_) => return Err(Error::syntax("a query cannot have both LIMIT and FETCH")),
    };
    let one = || ast::Expr::value(ast::Value::Number("1".into(), false));
    let limit = Some(quantity.clone().unwrap_or_else(one));
    Ok(ast::LimitClause::LimitOffset { limit, offset, limit_by })
}

fn is_unordered(query: &ast::Query) -> bool {
    query.locks.iter().all(|clause| clause.nonblock.is_none())
        && query.fetch.is_none()
        && query.order_by.is_none()
        && query.limit_clause.is_none()
        && query.pipe_operators.is_empty()
}

/// The position, from 0, that a whole number in `ORDER BY` or `GROUP BY` stands for.
pub(super) fn ordinal(clause: &str, expr: &ast::Expr, count: usize) -> Result<Option<usize>> {
    let ast::Expr::Value(ast::ValueWithSpan { value: ast::Value::Number(digits, _), span: _ }) =
        expr
    else {
        return Ok(None);
    };
    if !digits.bytes().all(|digit| digit.is_ascii_digit()) {
        return Ok(None);
    }
    let number = digits.parse::<usize>().ok().filter(|number| (1..=count).contains(number));
    let message = || format!("{clause} {digits} is no position in a list of {count} columns");
    number
        .map(|number| Some(number - 1))
        .ok_or_else(|| Error::syntax(message()).with_state(SqlState::InvalidColumnReference))
}

/// What the numbers in `ORDER BY` stand for.
pub(super) fn positions(outputs: &[Output]) -> Vec<Named> {
    outputs.iter().map(|output| Named::new("", &output.name, output.expr())).collect()
}

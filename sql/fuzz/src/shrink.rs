//! Simplifies statements step by step. A step may produce an invalid statement, which the evaluator
//! detects.

use super::statement::{Expr, Query, Source};
use super::tables::Tables;
use tables::Value;

/// Returns all queries that are one step simpler.
pub fn simpler(query: &Query) -> Vec<Query> {
    let mut all = Vec::new();
    let mut put = |change: &dyn Fn(&mut Query)| {
        let mut simpler = query.clone();
        change(&mut simpler);
        // After this change, the leading columns may no longer form a key.
        if let Some(page) = &mut simpler.page
            && (simpler.columns != query.columns || simpler.from != query.from)
        {
            page.key = None;
        }
        if simpler != *query {
            all.push(simpler);
        }
    };
    put(&|query| query.set = None);
    put(&|query| query.page = None);
    put(&|query| query.having = None);
    put(&|query| query.filter = None);
    put(&|query| query.distinct = false);
    put(&|query| {
        query.groups.pop();
    });
    if query.columns.len() > 1 {
        for index in 0..query.columns.len() {
            put(&|query| {
                query.columns.remove(index);
            });
        }
    }
    for from in simpler_sources(&query.from) {
        put(&|query| query.from = from.clone());
    }
    for filter in query.filter.iter().flat_map(simpler_exprs) {
        put(&|query| query.filter = Some(filter.clone()));
    }
    for having in query.having.iter().flat_map(simpler_exprs) {
        put(&|query| query.having = Some(having.clone()));
    }
    for (index, column) in query.columns.iter().enumerate() {
        for column in simpler_exprs(column) {
            put(&|query| query.columns[index] = column.clone());
        }
    }
    if let Some((operation, other)) = &query.set {
        for other in simpler(other) {
            put(&|query| query.set = Some((*operation, Box::new(other.clone()))));
        }
    }
    all
}

fn simpler_sources(source: &Source) -> Vec<Source> {
    match source {
        Source::Table(..) => Vec::new(),
        Source::Derived(query, name) => {
            let derived = |query| Source::Derived(Box::new(query), name.clone());
            simpler(query).into_iter().map(derived).collect()
        }
        Source::Join(kind, left, right, on) => {
            let mut all = vec![(**left).clone(), (**right).clone()];
            let join = |left: &Source, right: &Source, on: &Option<Expr>| {
                Source::Join(*kind, Box::new(left.clone()), Box::new(right.clone()), on.clone())
            };
            all.extend(simpler_sources(left).iter().map(|left| join(left, right, on)));
            all.extend(simpler_sources(right).iter().map(|right| join(left, right, on)));
            let conditions = on.iter().flat_map(simpler_exprs);
            all.extend(conditions.map(|on| join(left, right, &Some(on))));
            all
        }
    }
}

fn simpler_exprs(expr: &Expr) -> Vec<Expr> {
    let (parts, rebuild): (&[Expr], &dyn Fn(Vec<Expr>) -> Expr) = match expr {
        Expr::Literal(_) | Expr::Null(_) | Expr::Sql(_) => return Vec::new(),
        Expr::Column(..) | Expr::Aggregate(..) => return vec![Expr::Literal(Value::Int64(0))],
        Expr::Call(function, parts) => (parts, &|parts| Expr::Call(*function, parts)),
        Expr::Subquery(quantifier, parts, query) => {
            (parts, &|parts| Expr::Subquery(*quantifier, parts, query.clone()))
        }
    };
    let mut all = vec![Expr::Literal(Value::Bool(true)), Expr::Literal(Value::Bool(false))];
    all.extend_from_slice(parts);
    for (index, part) in parts.iter().enumerate() {
        for simpler in simpler_exprs(part) {
            let mut parts = parts.to_vec();
            parts[index] = simpler;
            all.push(rebuild(parts));
        }
    }
    if let Expr::Subquery(quantifier, parts, query) = expr {
        let with = |query| Expr::Subquery(*quantifier, parts.clone(), Box::new(query));
        all.extend(simpler(query).into_iter().map(with));
    }
    all
}

/// Returns every copy of the tables that has one row removed.
pub fn fewer_rows(tables: &Tables) -> Vec<Tables> {
    let mut all = Vec::new();
    for (index, table) in tables.all.iter().enumerate() {
        for row in 0..table.rows.len() {
            let mut fewer = tables.clone();
            fewer.all[index].rows.remove(row);
            all.push(fewer);
        }
    }
    all
}

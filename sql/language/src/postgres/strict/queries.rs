//! Checks queries, changes of rows and expressions.

use crate::googlesql::parse::expression::name_of;
use crate::googlesql::strict::syntax::flow;
use crate::googlesql::strict::{approximate, is_listed, refusal, refuse_if};
use crate::postgres::parse::{Facts, TypeName};
use crate::syntax::dml::InsertSource;
use crate::syntax::walk::{self, Node};
use crate::syntax::{Ast, Clauses, Dml};
use sqlparser::ast::{
    BinaryOperator, DataType, Distinct, Expr, Function, GroupByExpr, LockType, Query, Select,
    SelectItem, TableFactor, Visitor,
};
use std::ops::ControlFlow;
use tables::catalog::Catalog;
use tables::postgres::BaseType;
use tables::{Error, Result};

/// The functions without the prefix `spanner.`, and the calls that the parser makes of syntax.
const FUNCTIONS: &str = "abs acos array array_agg array_cat array_length array_to_string \
    array_upper asin atan atan2 avg bit_and bit_or bool_and bool_or btrim ceil coalesce concat cos \
    count current_date current_timestamp date_trunc dexp div dlog1 dlog10 dpow dsqrt every exp \
    extract floor gen_random_uuid generate_series greatest jsonb_array_elements jsonb_build_array \
    jsonb_build_object jsonb_insert jsonb_object_keys jsonb_set jsonb_set_lax jsonb_strip_nulls \
    jsonb_typeof justify_days justify_hours justify_interval least length like like_escape ln log \
    lower lpad ltrim make_date make_interval max min mod nextval now nullif pow power quote_ident \
    regexp_match regexp_replace regexp_split_to_array repeat replace reverse round row rpad rtrim \
    sha256 sha512 sign sin sqrt starts_with string_agg strpos substr substring sum tan textcat \
    to_char to_date to_jsonb to_number to_timestamp trunc unnest upper";
/// The functions about a connection. Google's adapter for PostgreSQL's drivers answers them itself.
const OF_CONNECTIONS: &str = "current_catalog current_database current_schema current_schemas \
    current_setting current_user session_user set_config version";
const SETS: &str = "generate_series jsonb_array_elements jsonb_object_keys unnest";

/// Examines a query or a change of rows. One that reads `pg_catalog` is a driver's, and passes.
///
/// # Errors
/// `NotInCloudSpanner`.
pub fn check(ast: &Ast, facts: &Facts, catalog: &Catalog) -> Result<()> {
    if facts.is_of_driver {
        return Ok(());
    }
    super::check_spelling(facts)?;
    refuse_if(!facts.step_marks.is_empty(), "a change of rows in WITH", "write two statements")?;
    match ast {
        Ast::Query(query) | Ast::Explain { query, .. } => {
            check_part(query, facts).and_then(|()| approximate::check(ast, catalog))
        }
        Ast::ExplainChange { change, .. } | Ast::Partitioned(change) => {
            check(change, facts, catalog)
        }
        // Google's adapter makes a `DELETE` of it.
        Ast::Dml(Dml::Delete(delete), _) if delete.is_truncate => Ok(()),
        Ast::Dml(change, clauses) => check_change(change, clauses, facts),
        _ => Ok(()),
    }
}

pub(super) fn check_part(part: &dyn Node, facts: &Facts) -> Result<()> {
    let mut examiner = Examiner { is_of_api: facts.is_of_api, depth: 0 };
    walk::visit(part, &mut examiner).break_value().map_or(Ok(()), Err)
}

fn check_change(change: &Dml, clauses: &Clauses, facts: &Facts) -> Result<()> {
    refuse_if(clauses.with.is_some(), "WITH before a change", "write a subquery")?;
    refuse_if(!clauses.from.is_empty(), "UPDATE … FROM or DELETE … USING", "write a subquery")?;
    let (mut parts, mut set): (Vec<&dyn Node>, _) = (Vec::new(), Vec::new());
    let returning = match change {
        Dml::Insert(insert) => {
            let overrides = insert.overrides_identity || insert.ignores_identity;
            refuse_if(overrides, "OVERRIDING", "leave it out")?;
            parts.push(match &insert.source {
                InsertSource::Values(rows) => rows,
                InsertSource::Query(query) => query,
            });
            &insert.returning
        }
        Dml::Update(update) => {
            parts.push(&update.filter);
            set.extend(&update.set);
            &update.returning
        }
        Dml::Delete(delete) => {
            parts.push(&delete.filter);
            &delete.returning
        }
    };
    set.extend(change.conflict().into_iter().flat_map(|clause| &clause.set));
    parts.extend(set.into_iter().map(|(_, value)| value as &dyn Node));
    parts.extend(change.conflict().into_iter().map(|clause| &clause.filter as &dyn Node));
    parts.extend(returning.iter().map(|clause| &clause.items as &dyn Node));
    parts.into_iter().try_for_each(|part| check_part(part, facts))
}

struct Examiner {
    is_of_api: bool,
    /// The number of enclosing queries.
    depth: usize,
}

impl Examiner {
    fn query(&self, query: &Query) -> Result<()> {
        if let Some(with) = &query.with {
            refuse_if(with.recursive, "WITH RECURSIVE", "run one query for each level")?;
            refuse_if(self.depth > 0, "WITH in a subquery", "move it to the outermost query")?;
        }
        let is_plain = |lock: &sqlparser::ast::LockClause| {
            lock.lock_type == LockType::Update && lock.nonblock.is_none()
        };
        refuse_if(!query.locks.iter().all(is_plain), "this locking clause", "write FOR UPDATE")
    }

    fn expr(&self, expr: &Expr) -> Result<()> {
        match expr {
            Expr::Function(call) => check_call(call),
            Expr::Cast { data_type, .. } => self.cast(data_type),
            Expr::Collate { .. } => Err(refusal("COLLATE", "leave it out")),
            Expr::BinaryOp { left, op, .. } if matches!(**left, Expr::Tuple(_)) => {
                let is_order = ["<", "<=", ">", ">="].contains(&&op.to_string()[..]);
                refuse_if(is_order, "an order of rows", "write a > x OR (a = x AND b > y)")
            }
            Expr::BinaryOp { op: BinaryOperator::Custom(sign), .. } if sign.starts_with("#>") => {
                Err(refusal(format!("the operator `{sign}`"), "write -> or ->> for each step"))
            }
            Expr::AnyOp { compare_op, right, .. } if !matches!(**right, Expr::Subquery(_)) => {
                let hint = "write EXISTS (SELECT 1 FROM unnest(…) …)";
                refuse_if(compare_op.to_string() != "=", "ANY of an array except after =", hint)
            }
            _ => Ok(()),
        }
    }

    fn cast(&self, to: &DataType) -> Result<()> {
        let declared = TypeName::of(to)?.declared;
        let is_known = match declared.base {
            // At the port, `int` has this type, and Cloud Spanner accepts that name.
            BaseType::Int4 => !self.is_of_api,
            base => {
                super::schema::is_stored(base) || matches!(base, BaseType::Interval | BaseType::Oid)
            }
        };
        if is_known {
            return Ok(());
        }
        Err(refusal(format!("the type {declared}"), super::schema::TYPES))
    }
}

fn check_call(call: &Function) -> Result<()> {
    let hint = "use GROUP BY and a join, or a correlated subquery";
    refuse_if(call.over.is_some(), "window functions", hint)?;
    refuse_if(call.filter.is_some(), "FILTER", "write CASE WHEN condition THEN x END")?;
    let written = name_of(&call.name);
    let is_known = match written.split_once('.') {
        Some(("spanner" | "pg", _)) => true,
        _ => is_listed(FUNCTIONS, &written) || is_listed(OF_CONNECTIONS, &written),
    };
    if is_known {
        return Ok(());
    }
    let feature = match &written[..] {
        "similar_to_escape" => "SIMILAR TO".to_owned(),
        "timezone" => "AT TIME ZONE".to_owned(),
        name => format!("the function {name}"),
    };
    Err(refusal(feature, "compute the value with other functions, or in the program"))
}

fn check_select(select: &Select) -> Result<()> {
    refuse_if(matches!(select.distinct, Some(Distinct::On(_))), "DISTINCT ON", "use GROUP BY")?;
    refuse_if(!select.named_window.is_empty(), "WINDOW", "use GROUP BY")?;
    let is_set =
        |key: &Expr| matches!(key, Expr::Rollup(_) | Expr::Cube(_) | Expr::GroupingSets(_));
    let has_sets =
        matches!(&select.group_by, GroupByExpr::Expressions(keys, _) if keys.iter().any(is_set));
    refuse_if(has_sets, "grouping sets", "write one query for each, with UNION ALL")?;
    let returns_rows = |item: &SelectItem| match item {
        SelectItem::UnnamedExpr(Expr::Function(call))
        | SelectItem::ExprWithAlias { expr: Expr::Function(call), .. } => {
            is_listed(SETS, &name_of(&call.name))
        }
        _ => false,
    };
    let feature = "a function that returns rows in the select list";
    refuse_if(select.projection.iter().any(returns_rows), feature, "call it after FROM")
}

impl Visitor for Examiner {
    type Break = Error;

    fn pre_visit_query(&mut self, query: &Query) -> ControlFlow<Error> {
        flow(self.query(query))?;
        self.depth += 1;
        ControlFlow::Continue(())
    }

    fn post_visit_query(&mut self, _: &Query) -> ControlFlow<Error> {
        self.depth -= 1;
        ControlFlow::Continue(())
    }

    fn pre_visit_select(&mut self, select: &Select) -> ControlFlow<Error> {
        flow(check_select(select))
    }

    fn pre_visit_table_factor(&mut self, factor: &TableFactor) -> ControlFlow<Error> {
        flow(match factor {
            TableFactor::Derived { lateral, .. } => {
                refuse_if(*lateral, "LATERAL before a subquery", "write a correlated subquery")
            }
            TableFactor::Function { name, .. } if name.0.len() == 1 => {
                let name = name_of(name);
                refuse_if(
                    !is_listed(FUNCTIONS, &name),
                    &format!("the function {name}"),
                    "use unnest",
                )
            }
            _ => Ok(()),
        })
    }

    fn pre_visit_expr(&mut self, expr: &Expr) -> ControlFlow<Error> {
        flow(self.expr(expr))
    }
}

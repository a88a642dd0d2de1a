//! Merges `USING` keys as GoogleSQL does.
//!
//! In GoogleSQL, `*` returns the keys first, whereas DataFusion leaves each key among the columns
//! of one table.
//!
//! ```text
//!   SELECT * FROM t JOIN u USING (k)  ─▶  SELECT t.k, t.* EXCEPT (k), u.* EXCEPT (k) FROM …
//! ```
//!
//! In a `RIGHT JOIN` the key comes from the right column, and in a `FULL JOIN` from the first
//! non-NULL column. DataFusion always takes the left column, so these joins are rewritten to use
//! `ON`.
//!
//! ```text
//!   SELECT k FROM t FULL JOIN u USING (k)
//!     ─▶  SELECT COALESCE(t.k, u.k) AS k FROM t FULL JOIN u ON t.k = u.k
//! ```

use super::{Source, exclude, star};
use crate::query::dialect::arrays::quoted;
use crate::query::dialect::columns::{excepted, is_standard};
use crate::query::dialect::joins::{constraint_of, joins_of, keeps_right, names_of, tables_of};
use crate::query::dialect::substitution::{Meanings, replace, replace_in_select};
use crate::query::dialect::syntax::{arguments, binary, call};
use sqlparser::ast::{
    BinaryOperator, Expr, Ident, Join, JoinConstraint, JoinOperator, OrderBy, ReplaceSelectItem,
    Select, SelectItem, TableFactor, TableWithJoins, WildcardAdditionalOptions,
};
use std::iter::once;
use tables::internal::Result;
use tables::{Code, Error};

/// Whether a `SELECT` has a join with `USING`, and needs [`rewrite`].
pub(super) fn is_needed(select: &Select) -> bool {
    joins_of(&select.from).into_iter().any(has_keys) && (has_star(select) || needs_on(select))
}

/// Rewrites the stars and the keys of a `SELECT`. `sources` are its tables. If a key is missing or
/// ambiguous, the `SELECT` is left unchanged, and the planner reports the key.
///
/// # Errors
/// `Unsupported` if expanding `*` requires a column's table, which is not known until planning.
/// `UnknownColumn` if an option of `*` names a column that does not exist.
pub(super) fn rewrite(
    select: &mut Select,
    order: &mut Option<OrderBy>,
    sources: &mut [Source],
) -> Result<()> {
    let mut from = select.from.clone();
    let mut merger = Merger { sources: &mut *sources, next: 0 };
    let Some(parts) = from.iter_mut().try_fold(Vec::new(), |left, from| merger.joins(left, from))
    else {
        let unknown = sources.iter().filter(|source| source.shown.is_none()).count();
        return if has_star(select) && unknown > 1 { Err(unknown_source()) } else { Ok(()) };
    };
    for item in std::mem::take(&mut select.projection) {
        match item {
            SelectItem::Wildcard(options) if is_standard(&options) => {
                select.projection.extend(expand(&parts, sources, &options)?);
            }
            other => select.projection.push(other),
        }
    }
    if needs_on(select) {
        select.from = from;
        replace_in_select(select, order, &keys_of(&parts));
    }
    Ok(())
}

fn has_keys(join: &Join) -> bool {
    matches!(constraint_of(&join.join_operator), Some(JoinConstraint::Using(_)))
}

fn has_star(select: &Select) -> bool {
    select.projection.iter().any(|item| matches!(item, SelectItem::Wildcard(_)))
}

/// Whether DataFusion could take a key from the wrong side.
fn needs_on(select: &Select) -> bool {
    let is_array = |table: &TableFactor| matches!(table, TableFactor::UNNEST { .. });
    joins_of(&select.from).into_iter().any(|join| has_keys(join) && keeps_right(join))
        || tables_of(&select.from).into_iter().any(is_array)
}

fn unknown_source() -> Error {
    Error::unsupported("`*` with USING is not supported here: the table of a column is not known")
        .with_hint("list the columns instead of *")
}

/// Some of a join's output columns.
enum Part {
    /// A `USING` key, with its name and value.
    Key(String, Box<Expr>),
    /// The remaining columns of the source at this position.
    Source(usize),
}

/// Returns the values of the keys. A name shared by two keys is ambiguous, and is left out.
fn keys_of(parts: &[Part]) -> Meanings {
    let keys = parts.iter().filter_map(|part| match part {
        Part::Key(name, value) => Some((name.to_lowercase(), (**value).clone())),
        Part::Source(_) => None,
    });
    let keys: Vec<(String, Expr)> = keys.collect();
    let is_unique = |name: &str| keys.iter().filter(|(other, _)| other == name).count() == 1;
    keys.iter().filter(|(name, _)| is_unique(name)).cloned().collect()
}

/// Returns the positions of the parts that have the column `name`, which is in lower case. If no
/// part is known to have it, the column may be an array element, or may belong to the only source
/// whose columns are unknown.
fn holders(parts: &[Part], sources: &[Source], name: &str) -> Vec<usize> {
    let find = |has: &dyn Fn(&Source) -> bool| -> Vec<usize> {
        let holds = |index: &usize| match &parts[*index] {
            Part::Key(key, _) => key.eq_ignore_ascii_case(name),
            Part::Source(at) => has(&sources[*at]) && !sources[*at].merged.contains(name),
        };
        (0..parts.len()).filter(holds).collect()
    };
    let mut found =
        find(&|source: &Source| source.spelling(name).is_some() || source.hidden.contains(name));
    if found.is_empty() {
        found = find(&|source: &Source| source.element.as_deref() == Some(name));
    }
    if found.is_empty() {
        found = find(&|source: &Source| source.shown.is_none());
        if found.len() > 1 {
            found.clear();
        }
    }
    found
}

/// Rewrites the joins in a FROM clause to use `ON`, and determines their column order.
struct Merger<'s> {
    sources: &'s mut [Source],
    /// The position of the next source.
    next: usize,
}

impl Merger<'_> {
    /// Adds joined tables to the parts on their left. Returns `None` if a key's source is unknown.
    fn joins(&mut self, mut left: Vec<Part>, from: &mut TableWithJoins) -> Option<Vec<Part>> {
        let first = self.table(&mut from.relation, &left)?;
        left.extend(first);
        for join in &mut from.joins {
            let right = self.table(&mut join.relation, &left)?;
            left = self.join(left, right, join)?;
        }
        Some(left)
    }

    fn table(&mut self, table: &mut TableFactor, left: &[Part]) -> Option<Vec<Part>> {
        match table {
            TableFactor::NestedJoin { table_with_joins, alias: None } => {
                return self.joins(Vec::new(), table_with_joins);
            }
            TableFactor::UNNEST { array_exprs, .. } => replace(array_exprs, &keys_of(left)),
            TableFactor::Table { .. } | TableFactor::Derived { .. } => {}
            _ => return None,
        }
        self.next += 1;
        Some(vec![Part::Source(self.next - 1)])
    }

    fn join(
        &mut self,
        mut left: Vec<Part>,
        mut right: Vec<Part>,
        join: &mut Join,
    ) -> Option<Vec<Part>> {
        use JoinOperator::{CrossJoin, FullOuter, Inner, Left, LeftOuter, Right, RightOuter};
        let is_full = matches!(join.join_operator, FullOuter(_));
        let is_right = keeps_right(join);
        let (JoinOperator::Join(by)
        | Inner(by)
        | Left(by)
        | LeftOuter(by)
        | Right(by)
        | RightOuter(by)
        | FullOuter(by)
        | CrossJoin(by)) = &mut join.join_operator
        else {
            return None;
        };
        let keys: Vec<String> = match &*by {
            JoinConstraint::Using(keys) => {
                names_of(keys).map(|key| key.value.to_lowercase()).collect()
            }
            JoinConstraint::Natural => return None,
            _ => Vec::new(),
        };
        let mut parts = Vec::new();
        let mut conditions = Vec::new();
        for key in &keys {
            let (name, one) = self.take(&mut left, key)?;
            let (_, other) = self.take(&mut right, key)?;
            conditions.push(binary(one.clone(), BinaryOperator::Eq, other.clone()));
            let value = if is_full {
                call("COALESCE", [candidates(one), candidates(other)].concat())
            } else if is_right {
                other
            } else {
                one
            };
            parts.push(Part::Key(name, Box::new(value)));
        }
        parts.extend(left.into_iter().chain(right));
        match conditions.into_iter().reduce(|all, one| binary(all, BinaryOperator::And, one)) {
            Some(condition) => *by = JoinConstraint::On(condition),
            None => replace(by, &keys_of(&parts)),
        }
        Some(parts)
    }

    /// Takes a key out of one side of a join, and returns its name and its value.
    fn take(&mut self, side: &mut Vec<Part>, key: &str) -> Option<(String, Expr)> {
        let [index] = holders(side, self.sources, key)[..] else { return None };
        match &side[index] {
            Part::Key(name, value) => {
                let found = (name.clone(), (**value).clone());
                side.remove(index);
                Some(found)
            }
            Part::Source(at) => {
                let source = &mut self.sources[*at];
                source.merged.insert(key.to_owned());
                let table = source.name.0.iter().filter_map(|part| part.as_ident().cloned());
                let value = Expr::CompoundIdentifier(table.chain(once(quoted(key))).collect());
                Some((source.spelling(key).unwrap_or(key).to_owned(), value))
            }
        }
    }
}

/// Returns the keys and the stars that replace a `*` with these options.
fn expand(
    parts: &[Part],
    sources: &[Source],
    options: &WildcardAdditionalOptions,
) -> Result<Vec<SelectItem>> {
    let item = |part: &Part| match part {
        Part::Key(name, value) => key_item(name, (**value).clone()),
        Part::Source(at) => star(&sources[*at]),
    };
    let mut items: Vec<Option<SelectItem>> = parts.iter().map(item).map(Some).collect();
    let places = |name: &Ident| {
        let found = holders(parts, sources, &name.value.to_lowercase());
        if !found.is_empty() {
            Ok(found)
        } else if sources.iter().any(|source| source.shown.is_none()) {
            Err(unknown_source())
        } else {
            let error = format!("`*` has no column `{}`", name.value);
            Err(Error::new(Code::AmbiguousColumn, error).with_column(&name.value))
        }
    };
    for new in options.opt_replace.iter().flat_map(|list| &list.items) {
        for index in places(&new.column_name)? {
            if let Some(SelectItem::QualifiedWildcard(_, own)) = &mut items[index] {
                let own = own.opt_replace.get_or_insert(ReplaceSelectItem { items: Vec::new() });
                own.items.push(new.clone());
            } else {
                let expr = new.expr.clone();
                let alias = new.column_name.clone();
                items[index] = Some(SelectItem::ExprWithAlias { expr, alias });
            }
        }
    }
    for name in excepted(options) {
        for index in places(name)? {
            if let Some(SelectItem::QualifiedWildcard(_, own)) = &mut items[index] {
                exclude(own, &name.value.to_lowercase());
            } else {
                items[index] = None;
            }
        }
    }
    Ok(items.into_iter().flatten().collect())
}

fn key_item(name: &str, expr: Expr) -> SelectItem {
    match expr {
        Expr::CompoundIdentifier(_) => SelectItem::UnnamedExpr(expr),
        // Without quotes, the planner converts the alias to lower case, as it does with all names.
        _ => SelectItem::ExprWithAlias { expr, alias: Ident::new(name) },
    }
}

/// Returns the columns that can supply a key's value. They become the arguments of a single
/// `COALESCE`, because each nested `COALESCE` would double the size of the plan.
fn candidates(key: Expr) -> Vec<Expr> {
    if let Expr::Function(function) = &key
        && function.name.to_string() == "COALESCE"
        && let Some(columns) = arguments(function)
    {
        return columns;
    }
    vec![key]
}

//! Binds `ROLLUP`, `CUBE`, `GROUPING SETS` and `GROUPING`. The engine knows only plain groups (B6).
//!
//! Each row is joined to a row for each set. There, the keys outside the set become NULL, and the
//! set's number is one more key. The join is a full one, because the empty set has a group even
//! without rows.

use super::aggregate::Written;
use super::from::Source;
use super::scope::Level;
use super::{Binder, Operand};
use crate::syntax::calls::refuse_clauses;
use engine::tree::{AggregateCall, Col, Expr, ExprKind, JoinKind, Rel};
use scalar::{Datum, Type};
use sqlparser::ast;
use std::collections::{BTreeMap, BTreeSet};
use tables::{Code, Error, Result};

/// The most sets of one query, as in PostgreSQL.
const SETS_MAX: usize = 4_096;
/// `GROUPING` has one bit for each argument.
const ARGUMENTS_MAX: usize = 31;

/// The keys of `GROUP BY` as they are written, and its sets as positions among them.
pub(super) struct Sets<'s> {
    pub keys: Vec<&'s ast::Expr>,
    pub sets: Vec<Vec<usize>>,
    /// Whether the clause has `ROLLUP`, `CUBE` or `GROUPING SETS`. A column then hides an alias.
    pub has_keyword: bool,
}

/// For each key, the column that is NULL outside the key's sets.
#[derive(Default)]
pub(super) struct Masks(BTreeMap<Col, Expr>);

impl<'s> Sets<'s> {
    pub fn of(written: &'s [ast::Expr]) -> Result<Sets<'s>> {
        let mut all = Sets { keys: Vec::new(), sets: Vec::new(), has_keyword: false };
        all.sets = all.product(written)?;
        Ok(all)
    }

    /// Each combination of one set of each item.
    fn product(&mut self, items: &'s [ast::Expr]) -> Result<Vec<Vec<usize>>> {
        items.iter().try_fold(vec![Vec::new()], |sets, item| combine(&sets, &self.expand(item)?))
    }

    fn expand(&mut self, item: &'s ast::Expr) -> Result<Vec<Vec<usize>>> {
        if let ast::Expr::GroupingSets(lists) = item {
            self.has_keyword = true;
            let mut sets = Vec::new();
            for list in lists {
                sets.extend(self.product(list)?);
                check_count(sets.len())?;
            }
            return Ok(sets);
        }
        let Some((is_cube, lists)) = shorthand(item)? else {
            return Ok(vec![self.add(parts(item))]);
        };
        self.has_keyword = true;
        let mut lists = lists.into_iter().map(|list| self.add(list));
        if is_cube {
            return lists
                .try_fold(vec![Vec::new()], |sets, list| combine(&sets, &[list, Vec::new()]));
        }
        let lists = Vec::from_iter(lists);
        check_count(lists.len())?;
        Ok((0..=lists.len()).rev().map(|count| lists[..count].concat()).collect())
    }

    fn add(&mut self, keys: &'s [ast::Expr]) -> Vec<usize> {
        self.keys.extend(keys);
        (self.keys.len() - keys.len()..self.keys.len()).collect()
    }
}

type Lists<'s> = Vec<&'s [ast::Expr]>;

/// Whether an item is `CUBE` or `ROLLUP`, and its lists. Inside another item, it is parsed as a call.
fn shorthand(item: &ast::Expr) -> Result<Option<(bool, Lists<'_>)>> {
    let is = |call: &ast::Function, name| call.name.to_string().eq_ignore_ascii_case(name);
    Ok(match item {
        ast::Expr::Cube(lists) | ast::Expr::Rollup(lists) => {
            Some((matches!(item, ast::Expr::Cube(_)), lists.iter().map(Vec::as_slice).collect()))
        }
        ast::Expr::Function(call) if is(call, "CUBE") || is(call, "ROLLUP") => {
            refuse_clauses(call)?;
            Some((is(call, "CUBE"), Written::of(call)?.arguments.into_iter().map(parts).collect()))
        }
        _ => None,
    })
}

fn parts(key: &ast::Expr) -> &[ast::Expr] {
    if let ast::Expr::Tuple(parts) = key { parts } else { std::slice::from_ref(key) }
}

fn combine(left: &[Vec<usize>], right: &[Vec<usize>]) -> Result<Vec<Vec<usize>>> {
    check_count(left.len() * right.len())?;
    Ok(left.iter().flat_map(|left| right.iter().map(|right| [&left[..], right].concat())).collect())
}

fn check_count(sets: usize) -> Result<()> {
    let error =
        || Error::new(Code::Limit, format!("GROUP BY has more than {SETS_MAX} grouping sets"));
    (sets <= SETS_MAX).then_some(()).ok_or_else(error)
}

impl Binder<'_> {
    /// Binds a call of `GROUPING`.
    pub(crate) fn grouping(&mut self, call: &ast::Function) -> Result<Operand> {
        let written = Written::of(call)?;
        if self.level().aggregates.is_none() || written.over.is_some() {
            return Err(written.misplaced());
        }
        refuse_clauses(call)?;
        if !(1..=ARGUMENTS_MAX).contains(&written.arguments.len()) {
            return Err(Error::type_error(format!("GROUPING takes 1 to {ARGUMENTS_MAX} keys")));
        }
        // In `ORDER BY`, an alias would stand for a column of the result, and not for the key.
        let level = self.level();
        let mut items = level.items.clone();
        items.retain(|item| !level.columns.iter().any(|column| column.has_name(&item.name)));
        let aliases = std::mem::replace(&mut level.aliases, items);
        let keys = written.arguments.iter().map(|key| Ok(self.expr(key)?.expr));
        let keys = keys.collect::<Result<_>>()?;
        let column = self.new_column("grouping");
        self.level().aliases = aliases;
        self.level().groupings.push((column, keys));
        Ok(Expr::column(column, Type::Int64).into())
    }

    /// Separates two names for one column, because a set may have only one of them.
    pub(super) fn with_own_columns(&mut self, Source { rel, mut names }: Source) -> Source {
        let (mut first_names, mut copies) = (BTreeMap::new(), Vec::new());
        for named in &mut names {
            let (value, name) = (&mut named.value.expr, named.name.to_lowercase());
            let Some(column) = value.as_column() else { continue };
            if *first_names.entry(column).or_insert_with(|| name.clone()) != name {
                let copy = self.new_column(&name);
                self.pass_proto(value, copy);
                copies.push((copy, value.clone()));
                value.kind = ExprKind::Column(copy);
            }
        }
        Source { rel: rel.map(copies), names }
    }

    /// Groups rows by each set of keys.
    pub(super) fn by_sets(
        &mut self,
        rows: Rel,
        keys: &[(Col, Type)],
        sets: &[BTreeSet<Col>],
        level: &mut Level,
    ) -> Result<(Rel, Masks)> {
        let [is_row, number, is_total] =
            ["is_row", "set", "is_total"].map(|name| self.new_column(name));
        let mut group_keys = vec![number];
        group_keys.extend(level.groupings.iter().map(|(result, _)| *result));
        let mut columns = [&group_keys[..], &[is_total]].concat();
        let (mut masks, mut masked) = (Masks::default(), Vec::new());
        for (key, data_type) in keys {
            let name = self.names[key.0 as usize].clone();
            let [is_key, column] = ["is_key", &name].map(|name| self.new_column(name));
            masked.push((column, only_if(is_key, Expr::column(*key, data_type.clone()))));
            masks.0.insert(*key, Expr::column(column, data_type.clone()));
            columns.push(is_key);
            group_keys.push(column);
        }
        let values = (0..).zip(sets).map(|(number, set)| row_of_set(number, set, keys, level));
        let values = Rel::Values { columns, rows: values.collect::<Result<_>>()? };
        let rows = rows.map(vec![(is_row, Expr::literal(true, Type::Bool))]);
        let counts = Expr::or([is_row, is_total].map(|flag| Expr::column(flag, Type::Bool)));
        let input = rows.join(JoinKind::Full, values, Vec::new()).filter(vec![counts]).map(masked);
        let mut calls = level.aggregates.take().unwrap_or_default();
        calls.iter_mut().for_each(|(_, call)| skip_padding(call, is_row));
        Ok((Rel::Aggregate { input: Box::new(input), keys: group_keys, calls }, masks))
    }
}

/// A set's number, the results of `GROUPING`, whether it is empty, and whether it has each key.
fn row_of_set(
    number: i64,
    set: &BTreeSet<Col>,
    keys: &[(Col, Type)],
    level: &Level,
) -> Result<Vec<Expr>> {
    let add_bit = |bits: i64, argument: &Expr| {
        let key = keys.iter().find(|(key, _)| argument.as_column() == Some(*key));
        let misfit = || Error::type_error("the arguments of GROUPING must be keys of GROUP BY");
        key.map(|(key, _)| bits << 1 | i64::from(!set.contains(key))).ok_or_else(misfit)
    };
    let mut row = vec![Expr::literal(number, Type::Int64)];
    for (_, arguments) in &level.groupings {
        row.push(Expr::literal(arguments.iter().try_fold(0, add_bit)?, Type::Int64));
    }
    let flags = [set.is_empty()].into_iter().chain(keys.iter().map(|(key, _)| set.contains(key)));
    row.extend(flags.map(|flag| Expr::literal(flag, Type::Bool)));
    Ok(row)
}

/// A call's own `FILTER` is NULL in the padding too.
fn skip_padding(call: &mut AggregateCall, is_row: Col) {
    call.filter.get_or_insert(is_row);
    for argument in call.arguments.iter_mut().filter(|argument| argument.can_fail()) {
        *argument = only_if(is_row, argument.clone());
    }
}

fn only_if(flag: Col, value: Expr) -> Expr {
    let data_type = value.data_type.clone();
    let null = Expr::literal(Datum::Null, data_type.clone());
    Expr { kind: ExprKind::Case(vec![Expr::column(flag, Type::Bool), value, null]), data_type }
}

impl Masks {
    pub fn rename(&self, column: &mut Col) {
        *column = self.0.get(column).and_then(Expr::as_column).unwrap_or(*column);
    }

    /// Makes an expression use the masked keys. A subquery cannot change, so it gets variables.
    pub fn apply(&self, expr: &mut Expr) {
        match &mut expr.kind {
            ExprKind::Column(column) => self.rename(column),
            ExprKind::Subquery(subquery) => {
                for key in subquery.outer.clone() {
                    if let Some(masked) = self.0.get(&key) {
                        expr.kind = ExprKind::Let(key, Box::new([masked.clone(), expr.clone()]));
                    }
                }
            }
            _ => expr.operands_mut().iter_mut().for_each(|operand| self.apply(operand)),
        }
    }
}

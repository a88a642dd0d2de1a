//! Comparisons: of values and rows, with lists, with arrays and with subqueries.

use super::calls::unresolved;
use super::{Postgres, all_given, given};
use crate::bind::dialect::Dialect;
use crate::bind::{Binder, Form, Operand, Output, Relation, construct};
use crate::postgres::resolve::{Binding, choose, common_type, element_of, is_implicit};
use engine::tree::{Expr, ExprKind, Rel, SubqueryKind};
use scalar::functions::operators::IS_NOT_DISTINCT;
use scalar::order::Comparison;
use scalar::postgres::arrays::QUANTIFIERS;
use scalar::postgres::order::is_ranked;
use scalar::postgres::order::needs_key;
use scalar::postgres::signature::Slot;
use scalar::{Datum, Field, Type};
use sqlparser::ast;
use std::sync::LazyLock;
use tables::postgres::{BaseType, SqlState};
use tables::{Error, Result};

/// The pairs of types that can be compared.
static SIGNATURES: LazyLock<Vec<[Slot; 2]>> = LazyLock::new(|| {
    use BaseType::*;
    let own = [
        Bool,
        Bytea,
        Char,
        Name,
        Int2,
        Int4,
        Int8,
        RegProc,
        Text,
        Oid,
        Float4,
        Float8,
        Bpchar,
        Date,
        Time,
        Timestamp,
        Timestamptz,
        Interval,
        Numeric,
        Uuid,
        Jsonb,
        Vector,
    ];
    let pairs = own.map(|base| [base; 2]).into_iter().chain([[Float4, Float8], [Float8, Float4]]);
    let exact = pairs.map(|pair| pair.map(|base| Slot::Exactly(base.into())));
    exact.chain([[Slot::Array, Slot::Array], [Slot::Record, Slot::Record]]).collect()
});

pub(super) fn named(symbol: &str) -> Option<Comparison> {
    use Comparison::*;
    [
        ("=", Equal),
        ("<>", NotEqual),
        ("<", Less),
        ("<=", LessOrEqual),
        (">", Greater),
        (">=", GreaterOrEqual),
    ]
    .into_iter()
    .find(|(known, _)| *known == symbol)
    .map(|(_, comparison)| comparison)
}

fn row(fields: Vec<Expr>) -> Expr {
    let types = fields
        .iter()
        .map(|field| Field { name: String::new(), of: field.data_type.clone() })
        .collect();
    construct(fields, Type::Struct(types))
}

/// The fields of `(a, b)`, or else the value itself.
fn fields(value: Operand) -> Vec<Operand> {
    if let Form::Parts(parts) = value.form { parts } else { vec![value] }
}

impl Binder<'_> {
    /// Converts two values to the type in which they are compared.
    fn same_typed(&mut self, symbol: &str, operands: [Operand; 2]) -> Result<[Expr; 2]> {
        let types = all_given(&operands);
        if let Some(own) = types
            .iter()
            .flatten()
            .find(|of| is_ranked(of) || of.base() == Some(BaseType::RegProcedure))
            && types.iter().flatten().all(|of| crate::postgres::resolve::is_implicit(of, own))
        {
            let (own, [left, right]) = ((*own).clone(), operands);
            return Ok([self.convert(left, &own)?, self.convert(right, &own)?]);
        }
        let candidates = Vec::from_iter(SIGNATURES.iter().map(|slots| Some(Vec::from_iter(slots))));
        let slots = &SIGNATURES[choose(&candidates, &types, true)
            .map_err(|failure| unresolved(&failure, symbol, &operands))?];
        let binding = Binding::of(&[&slots[0], &slots[1]], &types)
            .ok_or_else(|| Error::internal("a chosen signature fits"))?;
        let data_type = match slots {
            [Slot::Record, _] => common_type(&types, "ROW")?,
            [left, right] if left != right => Type::Float64,
            [slot, _] => binding.type_of(slot, types[0])?,
        };
        self.dialect.check_order(symbol, &data_type)?;
        let [left, right] = operands;
        Ok([self.convert(left, &data_type)?, self.convert(right, &data_type)?])
    }

    /// Returns two values that the engine compares as PostgreSQL compares the operands.
    pub(super) fn comparable(
        &mut self,
        comparison: Comparison,
        left: Operand,
        right: Operand,
    ) -> Result<[Expr; 2]> {
        if matches!((&left.form, &right.form), (Form::Parts(_), Form::Parts(_))) {
            return self.comparable_rows(comparison, fields(left), fields(right));
        }
        // A `regproc` is stored as its name. That of the OID 0 is a dash.
        let is_zero = matches!(right.expr.kind, ExprKind::Literal(scalar::Datum::Int64(0)));
        if is_zero && left.expr.data_type.base() == Some(BaseType::RegProc) {
            let none = Expr::literal("-", left.expr.data_type.clone());
            return Ok([left.expr, none]);
        }
        let pair = self.same_typed(comparison.symbol(), [left, right])?;
        // These tests of a float give the same result for NaN without its key, and so can use an index.
        let is_number = |side: &Expr| {
            side.data_type.is_float()
                && matches!(&side.kind, ExprKind::Literal(value) if !value.is_nan())
        };
        let is_below =
            |comparison| !matches!(comparison, Comparison::Greater | Comparison::GreaterOrEqual);
        let is_plain = is_ranked(&pair[0].data_type)
            && matches!(comparison, Comparison::Equal | Comparison::NotEqual)
            || is_number(&pair[1]) && is_below(comparison)
            || is_number(&pair[0]) && is_below(comparison.swapped());
        Ok(if is_plain { pair } else { pair.map(|side| Postgres.sortable(side)) })
    }

    fn comparable_rows(
        &mut self,
        comparison: Comparison,
        left: Vec<Operand>,
        right: Vec<Operand>,
    ) -> Result<[Expr; 2]> {
        if left.len() != right.len() || left.is_empty() {
            return Err(Error::syntax("unequal number of entries in row expressions"));
        }
        let mut sides = [Vec::new(), Vec::new()];
        for (left, right) in left.into_iter().zip(right) {
            let pair = self.same_typed(comparison.symbol(), [left, right])?;
            sides
                .iter_mut()
                .zip(pair)
                .for_each(|(side, value)| side.push(Postgres.sortable(value)));
        }
        Ok(sides.map(|mut side| if side.len() == 1 { side.remove(0) } else { row(side) }))
    }

    /// Returns a value, and a subquery with one column that the engine can compare with it.
    fn against_rows(
        &mut self,
        comparison: Comparison,
        value: Operand,
        query: &ast::Query,
    ) -> Result<(Expr, Rel, Output)> {
        let Relation { rel, outputs, .. } = self.subquery(query)?;
        let columns = Vec::from_iter(outputs.iter().map(|output| Operand::from(output.expr())));
        let own = if matches!(&outputs[..], [Output { data_type: Type::Struct(_), .. }]) {
            vec![value.expr.into()]
        } else {
            fields(value)
        };
        let [value, other] = self.comparable_rows(comparison, own, columns)?;
        let (data_type, mut computed) = (other.data_type.clone(), Vec::new());
        let column =
            self.column_for(other, "value", &crate::bind::scope::Locals::all(), &mut computed);
        Ok((value, rel.map(computed), Output::unnamed(column, data_type)))
    }

    /// `(a, b) < (SELECT x, y)`.
    pub(super) fn compare_with_row(
        &mut self,
        comparison: Comparison,
        value: Operand,
        query: &ast::Query,
    ) -> Result<Expr> {
        let (value, rel, output) = self.against_rows(comparison, value, query)?;
        Ok(Expr::compare(
            comparison,
            value,
            Expr::subquery(SubqueryKind::Scalar(output.column), rel, output.data_type),
        ))
    }

    pub(super) fn is_not_distinct(&mut self, left: Operand, right: Operand) -> Result<Expr> {
        let pair = self.same_typed("=", [left, right])?.map(|side| Postgres.sortable(side));
        Ok(Expr::call(&IS_NOT_DISTINCT, pair.into(), Type::Bool))
    }

    pub(super) fn null_if(&mut self, value: Operand, other: Operand) -> Result<Expr> {
        self.shared(value, |binder, value| {
            let kept = if given(&value).zip(given(&other)).is_some_and(keeps_left_type) {
                value.expr.clone()
            } else {
                binder.same_typed("=", [value.clone(), other.clone()])?[0].clone()
            };
            let (data_type, is_equal) =
                (kept.data_type.clone(), binder.operator("=", vec![value, other])?);
            Ok(Expr {
                kind: ExprKind::Case(vec![
                    is_equal,
                    Expr::literal(Datum::Null, data_type.clone()),
                    kept,
                ]),
                data_type,
            })
        })
    }

    /// Binds `(a, b) IN ((1, 2), (3, 4))` as a search in a set, if all rows are compared alike.
    fn among_rows(&mut self, value: &Operand, list: &[Operand]) -> Result<Option<Expr>> {
        let is_row = |operand: &Operand| {
            matches!((&operand.form, &operand.expr.data_type), (Form::Parts(_), Type::Struct(_)))
        };
        // A volatile field would be computed for each row of the list.
        if list.len() < 2 || !is_row(value) || !list.iter().all(is_row) || value.expr.is_volatile()
        {
            return Ok(None);
        }
        // An earlier match hides the error of a later row.
        if list.iter().any(|item| item.expr.uses(|_| true) || item.expr.has_subquery()) {
            return Ok(None);
        }
        let (mut sought, mut rows) = (None, Vec::with_capacity(list.len()));
        for item in list {
            let [own, row] = self.comparable(Comparison::Equal, value.clone(), item.clone())?;
            if *sought.get_or_insert_with(|| own.clone()) != own {
                return Ok(None);
            }
            rows.push(row);
        }
        Ok(sought.map(|own| {
            let rows = construct(rows, own.data_type.clone().array());
            own.is_in(rows)
        }))
    }

    pub(super) fn in_list(&mut self, value: Operand, mut list: Vec<Operand>) -> Result<Expr> {
        if let Some(membership) = self.among_rows(&value, &list)? {
            return Ok(membership);
        }
        let types = [vec![given(&value)], all_given(&list)].concat();
        let common = common_type(&types, "IN").ok().filter(|common| {
            common.base().is_some() && types.iter().flatten().all(|own| is_implicit(own, common))
        });
        if let Some(common) =
            common.filter(|common| list.len() > 1 && Postgres.check_order("IN", common).is_ok())
        {
            let items: Vec<Expr> =
                list.into_iter().map(|item| self.convert(item, &common)).collect::<Result<_>>()?;
            if !needs_key(&common) {
                return Ok(self.convert(value, &common)?.is_in(construct(items, common.array())));
            }
            list = items.into_iter().map(Operand::from).collect();
        }
        let test = |binder: &mut Self, value: Operand| {
            let mut tests = list
                .into_iter()
                .map(|item| binder.operator("=", vec![value.clone(), item]))
                .collect::<Result<Vec<_>>>()?;
            Ok(if tests.len() == 1 { tests.remove(0) } else { Expr::or(tests) })
        };
        if matches!(value.form, Form::Parts(_)) {
            test(self, value)
        } else {
            self.shared(value, test)
        }
    }

    /// `value symbol ANY (…)`, or `ALL`.
    pub(super) fn quantified(
        &mut self,
        value: Operand,
        symbol: &str,
        among: &ast::Expr,
        is_all: bool,
    ) -> Result<Expr> {
        let comparison = named(symbol);
        let is_membership =
            comparison == Some(if is_all { Comparison::NotEqual } else { Comparison::Equal });
        let membership = |value: Expr, array: Expr| {
            if is_all { value.is_in(array).negated() } else { value.is_in(array) }
        };
        let array = match (among, comparison) {
            (ast::Expr::Subquery(query), Some(comparison)) => {
                let (value, rel, output) = self.against_rows(comparison, value, query)?;
                let array = Expr::subquery(
                    SubqueryKind::Array(output.column),
                    rel,
                    output.data_type.array(),
                );
                if is_membership {
                    return Ok(membership(value, array));
                }
                return self.each_of(value.into(), array, is_all, |_, value, element| {
                    Ok(Expr::compare(comparison, value.expr, element.expr))
                });
            }
            (ast::Expr::Subquery(query), None) => self.array_of_rows(query)?.into(),
            _ => self.expr(among)?,
        };
        let not_array =
            || SqlState::WrongObjectType.error("op ANY/ALL (array) requires array on right side");
        let element = given(&array)
            .map(|data_type| element_of(data_type).ok_or_else(not_array))
            .transpose()?;
        let example = element
            .map_or_else(Operand::null, |element| Expr::literal(Datum::Null, element).into());
        let (converted, element) = match comparison {
            Some(_) => self
                .same_typed(symbol, [value.clone(), example])
                .map(|[value, element]| (value, element.data_type))?,
            None => self
                .resolved(symbol, vec![value.clone(), example], None)
                .map(|mut call| (call.arguments.remove(0), call.arguments.remove(0).data_type))?,
        };
        let array = self.convert(array, &element.clone().array())?;
        // A NULL array gives NULL, as one with a NULL does.
        let data_type = array.data_type.clone();
        let array = match array.kind {
            ExprKind::Literal(Datum::Array(_)) => array,
            _ => Expr {
                kind: ExprKind::Coalesce(vec![
                    array,
                    Expr::literal(vec![Datum::Null], data_type.clone()),
                ]),
                data_type,
            },
        };
        if is_membership && !needs_key(&element) {
            return Ok(membership(converted, array));
        }
        self.each_of(converted.into(), array, is_all, |binder, value, element| {
            binder
                .operator(symbol, vec![value, element])
                .and_then(|test| Postgres.condition(binder, test.into(), "ANY/ALL"))
        })
    }

    fn each_of(
        &mut self,
        value: Operand,
        array: Expr,
        is_all: bool,
        test: impl FnOnce(&mut Self, Operand, Operand) -> Result<Expr>,
    ) -> Result<Expr> {
        self.shared(value, |binder, value| {
            binder.shared(array.into(), |binder, array| {
                let [element, offset, result] =
                    ["element", "offset", "test"].map(|name| binder.new_column(name));
                let test = test(
                    binder,
                    value,
                    Expr::column(element, crate::bind::from::element_type(&array)?).into(),
                )?;
                let rel =
                    Rel::Unnest { array: array.expr, element, offset }.map(vec![(result, test)]);
                let tests = Expr::loop_over(SubqueryKind::Array(result), rel, Type::Bool.array());
                Ok(Expr::call(&QUANTIFIERS[usize::from(is_all)], vec![tests], Type::Bool))
            })
        })
    }
}

/// Whether PostgreSQL has an operator `=` that takes the left one of these types as it is.
fn keeps_left_type((left, right): (&Type, &Type)) -> bool {
    use BaseType::{Date, Float4, Timestamp, Timestamptz};
    let is_moment = |of: &Type| matches!(of.base(), Some(Date | Timestamp | Timestamptz));
    [left, right].iter().all(|of| of.represented() == Type::Int64)
        || left.base() == Some(Float4)
        || is_moment(left) && is_moment(right)
}

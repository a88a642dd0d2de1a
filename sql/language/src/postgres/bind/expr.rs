//! The forms of expressions, and the names that they give to columns.

use super::{Postgres, comparisons, given};
use crate::bind::dialect::Dialect;
use crate::bind::{Binder, Form, Operand, construct, field, refusal};
use crate::postgres::parse::TypeName;
use crate::postgres::resolve::element_of;
use engine::tree::{Expr, ExprKind, SubqueryKind};
use scalar::functions::operators::IS_NOT_DISTINCT;
use scalar::postgres::arrays::{ELEMENT, SLICE};
use scalar::postgres::casts::Place;
use scalar::postgres::name_of;
use scalar::{Datum, Field, Type};
use sqlparser::ast::{
    self, AccessExpr, BinaryOperator, CastKind, FunctionArguments, Ident, InTarget, SelectItem,
    SelectItemQualifiedWildcardKind, SetExpr, Subscript, UnaryOperator, Value,
};
use sqlparser::tokenizer::Span;
use tables::postgres::{BaseType, Decimal, SqlState};
use tables::{Error, Result};

impl Binder<'_> {
    pub(super) fn postgres_expr(&mut self, expr: &ast::Expr) -> Result<Operand> {
        use ast::Expr as E;
        match expr {
            E::Nested(inner) => self.expr(inner),
            E::Value(literal) => self.literal(&literal.value),
            E::Identifier(name) => self.column_or_row(std::slice::from_ref(name)),
            E::CompoundIdentifier(path) => self.column_or_row(path),
            E::QualifiedWildcard(name, _) => {
                let columns =
                    self.parts_of(&SelectItemQualifiedWildcardKind::ObjectName(name.clone()))?;
                self.note_row(&columns);
                Ok(crate::bind::scope::row_of(columns).into())
            }
            E::Tuple(fields) => self.row_constructor(fields),
            E::Collate { expr: inner, collation } => {
                let value = check_collation(collation).and_then(|()| self.expr(inner))?;
                let resets = !has_collation_c(expr) && self.is_collated(&value.expr);
                Ok(if resets { self.without_collation(value.expr).into() } else { value })
            }
            E::CompoundFieldAccess { root, access_chain } => self.expr(root).and_then(|root| {
                access_chain
                    .iter()
                    .try_fold(root, |value, step| self.step(value, step).map(Operand::from))
            }),
            _ if matches!(
                expr,
                E::Subquery(_) | E::Exists { .. } | E::In { target: InTarget::Subquery(_), .. }
            ) =>
            {
                self.once(expr, |binder| binder.computed(expr).map(Operand::from))
            }
            _ => self.computed(expr).map(Operand::from),
        }
    }

    /// The forms whose values have a known type.
    fn computed(&mut self, expr: &ast::Expr) -> Result<Expr> {
        use ast::Expr as E;
        let negated_if =
            |is_negated: bool| move |test: Expr| if is_negated { test.negated() } else { test };
        match expr {
            E::BinaryOp { left, op: BinaryOperator::And, right } => {
                Ok(Expr::and([self.condition(left, "AND")?, self.condition(right, "AND")?]))
            }
            E::BinaryOp { left, op: BinaryOperator::Or, right } => {
                Ok(Expr::or([self.condition(left, "OR")?, self.condition(right, "OR")?]))
            }
            E::BinaryOp { left, op, right } => self.binary(left, &op.to_string(), right),
            E::UnaryOp { op: UnaryOperator::Not, expr } => {
                Ok(self.condition(expr, "NOT")?.negated())
            }
            E::UnaryOp { op, expr } => {
                self.expr(expr).and_then(|operand| self.operator(&op.to_string(), vec![operand]))
            }
            E::Cast {
                expr,
                data_type,
                kind: CastKind::Cast | CastKind::DoubleColon,
                format: None,
            } => self.explicit_cast(expr, TypeName::of(data_type)?),
            E::Function(call) if let FunctionArguments::Subquery(query) = &call.args => {
                crate::syntax::calls::refuse_clauses(call)?;
                self.array_of_rows(query)
            }
            E::Function(call) => self.call(expr, call),
            E::IsNull(value) | E::IsNotNull(value) => {
                self.null_test(value, matches!(expr, E::IsNull(_)))
            }
            E::IsTrue(value) | E::IsNotTrue(value) => {
                self.truth_test(value, true.into()).map(negated_if(matches!(expr, E::IsNotTrue(_))))
            }
            E::IsFalse(value) | E::IsNotFalse(value) => self
                .truth_test(value, false.into())
                .map(negated_if(matches!(expr, E::IsNotFalse(_)))),
            E::IsUnknown(value) | E::IsNotUnknown(value) => self
                .truth_test(value, Datum::Null)
                .map(negated_if(matches!(expr, E::IsNotUnknown(_)))),
            E::IsDistinctFrom(left, right) | E::IsNotDistinctFrom(left, right) => {
                let (left, right) = (self.expr(left)?, self.expr(right)?);
                self.is_not_distinct(left, right)
                    .map(negated_if(matches!(expr, E::IsDistinctFrom(..))))
            }
            E::Between { expr, negated, low, high } => {
                let (value, low, high) = (self.expr(expr)?, self.expr(low)?, self.expr(high)?);
                let both = |binder: &mut Self, value: Operand| {
                    Ok(Expr::and([
                        binder.operator(">=", vec![value.clone(), low])?,
                        binder.operator("<=", vec![value, high])?,
                    ]))
                };
                self.shared(value, both).map(negated_if(*negated))
            }
            E::In { expr, target: InTarget::List(list), negated, global: false } => {
                let (value, list) = (self.expr(expr)?, self.all(list)?);
                self.in_list(value, list).map(negated_if(*negated))
            }
            E::In { expr, target: InTarget::Subquery(subquery), negated, global: false } => self
                .expr(expr)
                .and_then(|value| {
                    self.quantified(value, "=", &E::Subquery(subquery.clone()), false)
                })
                .map(negated_if(*negated)),
            E::AnyOp { left, compare_op, right, is_some: _ }
            | E::AllOp { left, compare_op, right } => self.expr(left).and_then(|value| {
                self.quantified(
                    value,
                    &compare_op.to_string(),
                    right,
                    matches!(expr, E::AllOp { .. }),
                )
            }),
            E::Exists { subquery, negated } => {
                let rel = self.subquery(subquery)?.rel;
                Ok(negated_if(*negated)(Expr::subquery(SubqueryKind::Exists, rel, Type::Bool)))
            }
            E::Subquery(query) => self.single_column(query).map(|(rel, output)| {
                Expr::subquery(SubqueryKind::Scalar(output.column), rel, output.data_type)
            }),
            E::Case { operand, conditions, else_result, case_token: _, end_token: _ } => {
                self.choice(operand.as_deref(), conditions, else_result.as_deref())
            }
            E::Array(array) if array.elem.is_empty() => {
                Err(SqlState::IndeterminateDatatype.error("cannot determine type of empty array"))
            }
            E::Array(array) => {
                let elements = self.all(&array.elem)?;
                self.unified(elements, "ARRAY")
                    .and_then(|(elements, element)| Ok(construct(elements, array_of(element)?)))
            }
            _ => Err(refusal("this form of expression")),
        }
    }

    fn all(&mut self, exprs: &[ast::Expr]) -> Result<Vec<Operand>> {
        exprs.iter().map(|expr| self.expr(expr)).collect()
    }

    fn literal(&mut self, literal: &Value) -> Result<Operand> {
        Ok(match literal {
            Value::Null => {
                Operand { expr: Expr::literal(Datum::Null, Type::String), form: Form::Null }
            }
            Value::SingleQuotedString(text) => {
                Operand { expr: Expr::literal(&text[..], Type::String), form: Form::Text }
            }
            Value::Boolean(truth) => Expr::literal(*truth, Type::Bool).into(),
            Value::Number(digits, _) => match digits.parse::<i64>() {
                Ok(int) => Expr::literal(
                    int,
                    if i32::try_from(int).is_ok() { BaseType::Int4.into() } else { Type::Int64 },
                )
                .into(),
                Err(_) => Expr::literal(Decimal::parse(digits)?, BaseType::Numeric.into()).into(),
            },
            Value::Placeholder(name) => {
                let unknown =
                    |error: Error| error.with_message(format!("there is no parameter {name}"));
                let parameter = self.environment.parameters.bind(name, '$').map_err(unknown)?;
                let is_array = parameter.expr.data_type.element().is_some();
                if given(&parameter).is_some() || is_array && matches!(parameter.form, Form::Text) {
                    Postgres.imported(parameter.expr).into()
                } else {
                    parameter
                }
            }
            _ => return Err(refusal("this literal")),
        })
    }

    fn column_or_row(&mut self, path: &[Ident]) -> Result<Operand> {
        let found = self.find(path)?.filter(|(_, count)| *count == path.len());
        let (value, _) = found.ok_or_else(|| self.unknown_column(path))?;
        self.note_value(path, &value);
        Ok(value)
    }

    fn binary(&mut self, left: &ast::Expr, symbol: &str, right: &ast::Expr) -> Result<Expr> {
        if matches!(symbol, "~~*" | "!~~*") && (has_collation_c(left) || has_collation_c(right)) {
            let operands =
                vec![self.in_ascii("lower", left)?.into(), self.in_ascii("lower", right)?.into()];
            return self.operator(symbol.trim_end_matches('*'), operands);
        }
        let left = self.expr(left)?;
        if let (Form::Parts(_), Some(comparison), ast::Expr::Subquery(query)) =
            (&left.form, comparisons::named(symbol), right)
        {
            return self.compare_with_row(comparison, left, query);
        }
        let right = self.expr(right)?;
        self.operator(symbol, vec![left, right])
    }

    /// `ROW(a, t.*)`.
    fn row_constructor(&mut self, written: &[ast::Expr]) -> Result<Operand> {
        let mut parts = Vec::new();
        for expr in written {
            let ast::Expr::QualifiedWildcard(name, _) = expr else {
                parts.push(self.expr(expr)?);
                continue;
            };
            let mut columns =
                self.parts_of(&SelectItemQualifiedWildcardKind::ObjectName(name.clone()))?;
            columns.retain(|named| !named.is_hidden);
            self.note_star(crate::postgres::restate::start_of(name), &columns);
            parts.extend(columns.into_iter().map(|named| named.value));
        }
        let field = |(part, number): (&Operand, usize)| Field {
            name: format!("f{number}"),
            of: part.expr.data_type.clone(),
        };
        let data_type = Type::Struct(parts.iter().zip(1..).map(field).collect());
        if data_type.has_more_parts_than(crate::bind::TYPE_PARTS_MAX) {
            return Err(SqlState::ProgramLimitExceeded.error("a row has too many fields"));
        }
        let expr = construct(parts.iter().map(|part| part.expr.clone()).collect(), data_type);
        // A row inside a row is compared as one value.
        let whole = |part: Operand| {
            if matches!(part.form, Form::Parts(_)) { part.expr.into() } else { part }
        };
        Ok(Operand { expr, form: Form::Parts(parts.into_iter().map(whole).collect()) })
    }

    /// A row is NULL if all its fields are, and not NULL if none is.
    fn null_test(&mut self, value: &ast::Expr, is_null: bool) -> Result<Expr> {
        let test = |value: Expr| if is_null { value.is_null() } else { value.is_null().negated() };
        let value = self.expr(value)?.expr;
        let Type::Struct(fields) = value.data_type.clone() else { return Ok(test(value)) };
        self.shared(value.into(), |_, row| {
            Ok(Expr::and(
                fields
                    .iter()
                    .enumerate()
                    .map(|(index, part)| test(field(&row.expr, index, &part.of))),
            ))
        })
    }

    fn truth_test(&mut self, value: &ast::Expr, wanted: Datum) -> Result<Expr> {
        Ok(Expr::call(
            &IS_NOT_DISTINCT,
            vec![self.condition(value, "IS")?, Expr::literal(wanted, Type::Bool)],
            Type::Bool,
        ))
    }

    fn single_column(
        &mut self,
        query: &ast::Query,
    ) -> Result<(engine::tree::Rel, crate::bind::Output)> {
        let mut relation = self.subquery(query)?;
        let output = relation.outputs.pop().filter(|_| relation.outputs.is_empty());
        Ok((
            relation.rel,
            output.ok_or_else(|| Error::syntax("subquery must return only one column"))?,
        ))
    }

    pub(super) fn array_of_rows(&mut self, query: &ast::Query) -> Result<Expr> {
        let (rel, output) = self.single_column(query)?;
        Ok(Expr::subquery(SubqueryKind::Array(output.column), rel, array_of(output.data_type)?))
    }

    fn choice(
        &mut self,
        operand: Option<&ast::Expr>,
        cases: &[ast::CaseWhen],
        otherwise: Option<&ast::Expr>,
    ) -> Result<Expr> {
        let build = |binder: &mut Self, value: Option<Operand>| {
            let mut results =
                vec![otherwise.map_or(Ok(Operand::null()), |result| binder.expr(result))?];
            let mut conditions = Vec::new();
            for ast::CaseWhen { condition, result } in cases {
                conditions.push(match &value {
                    Some(value) => binder
                        .expr(condition)
                        .and_then(|other| binder.operator("=", vec![value.clone(), other]))?,
                    None => binder.condition(condition, "CASE/WHEN")?,
                });
                results.push(binder.expr(result)?);
            }
            let (mut results, data_type) = binder.unified(results, "CASE")?;
            let last = results.remove(0);
            let parts =
                conditions.into_iter().zip(results).flat_map(<[Expr; 2]>::from).chain([last]);
            Ok(Expr { kind: ExprKind::Case(parts.collect()), data_type })
        };
        self.without_sets(|binder| match operand {
            Some(operand) => binder.expr(operand).and_then(|value| {
                binder.shared(value.expr.into(), |binder, value| build(binder, Some(value)))
            }),
            None => build(binder, None),
        })
    }

    fn index(&mut self, index: &ast::Expr) -> Result<Expr> {
        let index = self.expr(index)?;
        let converted = self.converted_at(index, &BaseType::Int4.into(), Place::Assignment)?;
        converted.ok_or_else(|| {
            SqlState::DatatypeMismatch.error("array subscript must have type integer")
        })
    }

    fn step(&mut self, value: Operand, step: &AccessExpr) -> Result<Expr> {
        let (value, number) = (value.expr, |int: i64| Expr::literal(int, Type::Int64));
        let data_type = value.data_type.clone();
        match (step, &data_type, element_of(&data_type)) {
            (AccessExpr::Dot(ast::Expr::Identifier(name)), Type::Struct(fields), _) => {
                let index =
                    fields.iter().position(|field| self.case().same_name(&field.name, &name.value));
                let unknown = || {
                    SqlState::UndefinedColumn.error(format!(
                        "could not identify column \"{}\" in record data type",
                        name.value
                    ))
                };
                index.map(|index| field(&value, index, &fields[index].of)).ok_or_else(unknown)
            }
            (AccessExpr::Dot(_), ..) => Err(SqlState::WrongObjectType
                .error(format!("type {} has no fields", name_of(&data_type)))),
            _ if super::is_matrix(&data_type) => {
                Err(crate::bind::refusal("an array with several dimensions"))
            }
            (AccessExpr::Subscript(Subscript::Index { index }), _, Some(element)) => {
                Ok(Expr::call(
                    &ELEMENT,
                    vec![value, self.index(index)?, number(data_type.element().is_some().into())],
                    element,
                ))
            }
            (
                AccessExpr::Subscript(Subscript::Slice { lower_bound, upper_bound, stride: None }),
                Type::Array(_),
                _,
            ) => {
                let mut bound = |bound: &Option<ast::Expr>, open: i64| {
                    bound.as_ref().map_or(Ok(number(open)), |index| self.index(index))
                };
                Ok(Expr::call(
                    &SLICE,
                    vec![value, bound(lower_bound, 1)?, bound(upper_bound, i64::MAX)?],
                    data_type,
                ))
            }
            (AccessExpr::Subscript(Subscript::Index { index }), ..)
                if data_type.base() == Some(BaseType::Jsonb) =>
            {
                let step = self.expr(index)?;
                if given(&step).is_some_and(|found| {
                    !matches!(
                        found.base(),
                        Some(BaseType::Int2 | BaseType::Int4 | BaseType::Text | BaseType::Varchar)
                    )
                }) {
                    return Err(SqlState::DatatypeMismatch
                        .error("a subscript of jsonb must be an integer or a text"));
                }
                let step = self.cast_to(step, &Type::String)?;
                self.plain_function("jsonb_extract_path", vec![value.into(), step.into()])
            }
            (AccessExpr::Subscript(Subscript::Index { index }), ..)
                if data_type.base() == Some(BaseType::Name) =>
            {
                let arguments = vec![value, self.index(index)?];
                Ok(self.expanded_text("substr(a1, a2::int + 1, 1)::\"char\"", arguments)?.expr)
            }
            _ => Err(SqlState::DatatypeMismatch
                .error(format!("cannot subscript type {} in this way", name_of(&data_type)))),
        }
    }
}

fn array_of(element: Type) -> Result<Type> {
    if element.element().is_some() {
        Err(refusal("an array with several dimensions"))
    } else {
        Ok(element.array())
    }
}

pub(super) fn has_collation_c(expr: &ast::Expr) -> bool {
    match expr {
        ast::Expr::Nested(inner) => has_collation_c(inner),
        ast::Expr::Collate { collation, .. } => collation
            .0
            .last()
            .and_then(|part| part.as_ident())
            .is_some_and(|name| name.value != "default"),
        _ => false,
    }
}

pub(super) fn check_collation(collation: &ast::ObjectName) -> Result<()> {
    let name = collation.0.last().and_then(|part| part.as_ident());
    crate::bind::refuse_if(
        !name
            .is_some_and(|name| matches!(&name.value[..], "C" | "POSIX" | "default" | "ucs_basic")),
        "a collation other than C",
    )
}

pub(super) fn name_span(call: &ast::Function) -> Span {
    call.name.0.first().and_then(|part| part.as_ident()).map_or(Span::empty(), |name| name.span)
}

/// Where an error in an expression is shown.
pub(super) fn start_of(mut expr: &ast::Expr) -> Option<Span> {
    use ast::Expr as E;
    loop {
        expr = match expr {
            E::Identifier(name) => return Some(name.span),
            E::CompoundIdentifier(path) => return Some(path[0].span),
            E::Value(literal) => return Some(literal.span),
            E::Function(call) => return Some(name_span(call)),
            E::Nested(inner)
            | E::Cast { expr: inner, .. }
            | E::UnaryOp { expr: inner, .. }
            | E::BinaryOp { left: inner, .. }
            | E::In { expr: inner, target: InTarget::List(_), .. } => inner,
            _ => return None,
        };
    }
}

/// The name of a column without an alias, and whether it wins over the name of a type around it.
pub(super) fn column_name(expr: &ast::Expr) -> Option<(&str, bool)> {
    use ast::Expr as E;
    let strong = |name| Some((name, true));
    match expr {
        E::Identifier(name) => strong(&name.value[..]),
        E::CompoundIdentifier(path) => strong(&path.last()?.value),
        E::QualifiedWildcard(name, _) => strong(&name.0.last()?.as_ident()?.value),
        E::Function(call) => strong(&call.name.0.last()?.as_ident()?.value)
            .filter(|(name, _)| !matches!(*name, "between_symmetric" | "bittoint4" | "bittoint8")),
        E::Nested(inner) | E::Collate { expr: inner, .. } => column_name(inner),
        E::CompoundFieldAccess { root, access_chain } => {
            let last = access_chain
                .iter()
                .rev()
                .find_map(|step| if let AccessExpr::Dot(name) = step { Some(name) } else { None });
            column_name(last.unwrap_or(root))
        }
        E::Cast { expr, data_type, .. } => column_name(expr)
            .filter(|(_, is_strong)| *is_strong)
            .or_else(|| Some((TypeName::label(data_type)?, false))),
        E::Case { else_result, .. } => else_result
            .as_deref()
            .and_then(column_name)
            .filter(|(_, is_strong)| *is_strong)
            .or(Some(("case", false))),
        E::Tuple(_) => strong("row"),
        E::Array(_) => strong("array"),
        E::Exists { .. } => strong("exists"),
        E::Subquery(query) => strong(first_name(&query.body).unwrap_or("?column?")),
        _ => None,
    }
}

fn first_name(body: &SetExpr) -> Option<&str> {
    match body {
        SetExpr::Select(select) => match select.projection.first()? {
            SelectItem::UnnamedExpr(expr) => column_name(expr).map(|(name, _)| name),
            SelectItem::ExprWithAlias { alias, .. } => Some(&alias.value),
            _ => None,
        },
        SetExpr::Query(query) => first_name(&query.body),
        SetExpr::SetOperation { left, .. } => first_name(left),
        _ => Some("column1"),
    }
}

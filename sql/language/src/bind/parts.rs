//! Builds arrays and STRUCTs, and takes STRUCTs apart.

use super::{Form, Operand};
use engine::tree::{Expr, ExprKind};
use scalar::functions::operators::{self, FIELD};
use scalar::{Datum, Type};

/// Builds an array or a STRUCT of the type `of`. It is a literal if all its parts are.
pub(crate) fn construct(parts: Vec<Expr>, of: Type) -> Expr {
    let literal = |part: &Expr| match &part.kind {
        ExprKind::Literal(value) => Some(value.clone()),
        _ => None,
    };
    match (parts.iter().map(literal).collect(), &of) {
        (Some(values), Type::Array(_)) => Expr::literal(Datum::Array(values), of),
        (Some(values), _) => Expr::literal(Datum::Struct(values), of),
        (None, Type::Array(_)) => Expr::call(&operators::ARRAY, parts, of),
        (None, _) => Expr::call(&operators::STRUCT, parts, of),
    }
}

/// The field of a STRUCT at a position. It has the type `of`.
pub(crate) fn field(row: &Expr, index: usize, of: &Type) -> Expr {
    Expr::call(&FIELD, vec![row.clone(), Expr::literal(index as i64, Type::Int64)], of.clone())
}

/// Describes `row`, which has the value of a STRUCT that was written in this form. Its literals can
/// then still take other types.
pub(crate) fn by_fields(form: Form, row: Expr) -> Option<Operand> {
    let (Form::Parts(parts), Type::Struct(_)) = (form, &row.data_type) else { return None };
    let part = |(index, part): (usize, Operand)| {
        if matches!(part.expr.kind, ExprKind::Literal(_)) {
            return part;
        }
        let value = field(&row, index, &part.expr.data_type);
        by_fields(part.form, value.clone()).unwrap_or_else(|| value.into())
    };
    let form = Form::Parts(parts.into_iter().enumerate().map(part).collect());
    Some(Operand { expr: row, form })
}

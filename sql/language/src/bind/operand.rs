//! Operands: bound expressions that their context may still convert to another type (B4).

use super::Element;
use engine::tree::Expr;
use scalar::{Datum, Type};
use std::sync::Arc;

/// A bound expression, before its context converts it.
#[derive(Clone, Debug)]
pub struct Operand {
    /// The expression, with the type that it has if the context demands none.
    pub expr: Expr,
    /// Which other types it can take.
    pub form: Form,
}

/// How an operand was written. Some forms allow more implicit conversions than their type does.
#[derive(Clone, Debug)]
pub enum Form {
    /// It converts only as its type does.
    Fixed,
    /// A number literal with this text.
    Number(String),
    /// A literal or a parameter that is a string, or a parameter that is an array of strings.
    Text,
    /// An array or a STRUCT that the statement builds from these operands.
    Parts(Vec<Operand>),
    /// A parameter that is a STRUCT or an array of them, with the form of each field.
    Fields(Vec<Form>),
    /// A variable of a graph pattern, with the columns of its parts. It converts as its type does.
    Element(Arc<Element>),
    /// An array that is empty or holds only NULL. It converts to any array type.
    EmptyArray,
    /// NULL, or an expression that never returns. It takes any type.
    Null,
}

impl Form {
    /// The more flexible of two operands adapts to the other.
    pub(crate) fn flexibility(&self) -> u8 {
        match self {
            Form::Fixed | Form::Fields(_) | Form::Element(_) => 0,
            Form::Parts(parts) => {
                parts.iter().map(|part| part.form.flexibility().min(2)).min().unwrap_or(2)
            }
            Form::Number(_) => 1,
            Form::Text => 2,
            Form::EmptyArray => 3,
            Form::Null => 4,
        }
    }
}

impl Operand {
    /// The literal NULL.
    pub fn null() -> Operand {
        Operand { expr: Expr::literal(Datum::Null, Type::Int64), form: Form::Null }
    }

    /// Returns a placeholder with the same conversions as the array's elements, or `None` if the
    /// operand is not an array.
    pub(crate) fn element(&self) -> Option<Operand> {
        let form = match &self.form {
            Form::Null | Form::EmptyArray => return Some(Operand::null()),
            Form::Text | Form::Fields(_) => self.form.clone(),
            Form::Parts(parts)
                if self.expr.data_type.element().is_some_and(|element| !element.is_number()) =>
            {
                let is_widest =
                    |part: &&Operand| Some(&part.expr.data_type) == self.expr.data_type.element();
                let parts = parts.iter().filter(is_widest);
                parts
                    .min_by_key(|part| part.form.flexibility())
                    .map_or(Form::Fixed, |part| part.form.clone())
            }
            _ => Form::Fixed,
        };
        Some(Operand {
            expr: Expr::literal(Datum::Null, self.expr.data_type.element()?.clone()),
            form,
        })
    }

    /// The type, for messages.
    pub(crate) fn type_name(&self) -> String {
        if matches!(self.form, Form::Null) {
            "NULL".to_owned()
        } else if self.expr.data_type.is_time_of_day() {
            "TIME".to_owned()
        } else {
            self.expr.data_type.to_string()
        }
    }
}

impl From<Expr> for Operand {
    fn from(expr: Expr) -> Operand {
        Operand { expr, form: Form::Fixed }
    }
}

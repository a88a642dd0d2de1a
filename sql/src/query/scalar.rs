//! Evaluates the simple expressions of the fast path: literals, parameters, columns, `+ - * /`.
//!
//! DataFusion evaluates all other expressions. For simple expressions, DataFusion and this module
//! return the same results.

use super::Params;
use super::dialect::syntax::typed_value;
use super::functions::finite::{self, positive_nan, positive_nan_32};
use sqlparser::ast::{BinaryOperator, CastKind, DataType, Expr, UnaryOperator, Value as Literal};
use tables::catalog::Table;
use tables::internal::Result;
use tables::numeric::{self, Digits};
use tables::{Error, ErrorKind};
use tables::{Value, kind_name};

/// An expression over one row.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Scalar {
    Literal(Value),
    /// The text of a number literal that is not an integer. The literal is a NUMERIC if the other
    /// operand is a NUMERIC, and otherwise a FLOAT64.
    Number(String),
    Array(Vec<Scalar>),
    /// A parameter name, in lower case and without the `@`.
    Param(String),
    /// A column, identified by its position in the table.
    Column(usize),
    Negate(Box<Scalar>),
    Binary(Operation, Box<Scalar>, Box<Scalar>),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Operation {
    Add,
    Subtract,
    Multiply,
    Divide,
}

impl Scalar {
    /// Compiles an expression over a row of the table, which the query calls `alias`. Returns
    /// `None` if the expression is not supported here.
    pub(crate) fn over(expr: &Expr, table: &Table, alias: Option<&str>) -> Option<Scalar> {
        compile(expr, Some((table, alias)))
    }

    /// Compiles an expression without columns. Returns `None` if the expression is not supported
    /// here.
    pub(crate) fn constant(expr: &Expr) -> Option<Scalar> {
        compile(expr, None)
    }

    /// Evaluates the expression for a row.
    pub(crate) fn value(&self, row: &[Value], params: &Params) -> Result<Value> {
        match self {
            Scalar::Literal(value) => Ok(value.clone()),
            Scalar::Number(text) => text
                .parse()
                .map(Value::Float64)
                .map_err(|_| Error::internal(format!("the literal {text} is a number"))),
            Scalar::Array(elements) => {
                let elements = elements.iter().map(|element| element.value(row, params));
                elements.collect::<Result<Vec<Value>>>().map(Value::Array)
            }
            Scalar::Param(name) => param(name, params).cloned(),
            Scalar::Column(index) => Ok(row[*index].clone()),
            Scalar::Negate(operand) => match operand.value(row, params)? {
                Value::Null => Ok(Value::Null),
                Value::Int64(int) => int.checked_neg().map(Value::Int64).ok_or_else(overflow),
                Value::Float64(float) => Ok(Value::Float64(positive_nan(-float))),
                Value::Float32(float) => Ok(Value::Float32(positive_nan_32(-float))),
                Value::Numeric(units) => Ok(Value::Numeric(-units)),
                other => Err(mismatch("negate", &other, &other)),
            },
            Scalar::Binary(operation, left, right) => {
                let a = left.value(row, params)?;
                let b = right.value(row, params)?;
                let left = left.beside(&b);
                let right = right.beside(&a);
                operation.apply(left.unwrap_or(a), right.unwrap_or(b))
            }
        }
    }
}

impl Scalar {
    /// Converts a number literal to NUMERIC if the other operand is a NUMERIC.
    fn beside(&self, other: &Value) -> Option<Value> {
        match (self, other) {
            (Scalar::Number(text), Value::Numeric(_)) => {
                numeric::parse(text, Digits::Rounded).ok().map(Value::Numeric)
            }
            _ => None,
        }
    }
}

/// Returns a parameter's value.
pub(crate) fn param<'p>(name: &str, params: &'p Params) -> Result<&'p Value> {
    params
        .get(name)
        .ok_or_else(|| Error::new(ErrorKind::Parameter, format!("parameter @{name} has no value")))
}

fn overflow() -> Error {
    Error::new(ErrorKind::OutOfRange, "INT64 overflow")
}

fn division_by_zero() -> Error {
    Error::new(ErrorKind::OutOfRange, "division by zero")
}

fn mismatch(verb: &str, left: &Value, right: &Value) -> Error {
    let name = |value: &Value| value.type_of().map_or("NULL".into(), |t| kind_name(&t));
    Error::type_error(format!("cannot {verb} {} and {}", name(left), name(right)))
}

impl Operation {
    fn of(operator: &BinaryOperator) -> Option<Operation> {
        Some(match operator {
            BinaryOperator::Plus => Operation::Add,
            BinaryOperator::Minus => Operation::Subtract,
            BinaryOperator::Multiply => Operation::Multiply,
            BinaryOperator::Divide => Operation::Divide,
            _ => return None,
        })
    }

    fn apply(self, left: Value, right: Value) -> Result<Value> {
        if left.is_null() || right.is_null() {
            return Ok(Value::Null);
        }
        if let (Value::Int64(a), Value::Int64(b)) = (&left, &right)
            && self != Operation::Divide
        {
            let result = match self {
                Operation::Add => a.checked_add(*b),
                Operation::Subtract => a.checked_sub(*b),
                Operation::Multiply | Operation::Divide => a.checked_mul(*b),
            };
            return result.map(Value::Int64).ok_or_else(overflow);
        }
        let units = |value: &Value| match value {
            Value::Int64(int) => Some(numeric::from_int(*int)),
            Value::Numeric(units) => Some(*units),
            _ => None,
        };
        if [&left, &right].into_iter().any(|value| matches!(value, Value::Numeric(_)))
            && let (Some(a), Some(b)) = (units(&left), units(&right))
        {
            let result = match self {
                Operation::Add => numeric::add(a, b),
                Operation::Subtract => numeric::subtract(a, b),
                Operation::Multiply => numeric::multiply(a, b),
                Operation::Divide if b == 0 => return Err(division_by_zero()),
                Operation::Divide => numeric::divide(a, b),
            };
            return result.map(Value::Numeric).ok_or_else(numeric::overflow).map_err(Error::from);
        }
        let float = |value: &Value| match value {
            Value::Int64(int) => Some(*int as f64),
            Value::Float64(float) => Some(*float),
            Value::Float32(float) => Some(f64::from(*float)),
            Value::Numeric(units) => Some(numeric::to_float(*units)),
            _ => None,
        };
        let (Some(a), Some(b)) = (float(&left), float(&right)) else {
            let verb = match self {
                Operation::Add => "add",
                Operation::Subtract => "subtract",
                Operation::Multiply => "multiply",
                Operation::Divide => "divide",
            };
            return Err(mismatch(verb, &left, &right));
        };
        let (operator, result) = match self {
            Operation::Add => ("+", a + b),
            Operation::Subtract => ("-", a - b),
            Operation::Multiply => ("*", a * b),
            Operation::Divide if b == 0.0 => return Err(division_by_zero()),
            Operation::Divide => ("/", a / b),
        };
        if result.is_infinite() && a.is_finite() && b.is_finite() {
            return Err(finite::overflow(a, operator, b));
        }
        Ok(Value::Float64(positive_nan(result)))
    }
}

fn compile(expr: &Expr, over: Option<(&Table, Option<&str>)>) -> Option<Scalar> {
    match expr {
        Expr::Nested(inner) => compile(inner, over),
        Expr::Value(literal) => match &literal.value {
            Literal::Placeholder(name) => Some(Scalar::Param(param_name(name)?)),
            Literal::Number(digits, _) if !is_integer(digits) => {
                digits.parse::<f64>().ok().map(|_| Scalar::Number(digits.clone()))
            }
            literal => literal_value(literal).map(Scalar::Literal),
        },
        Expr::TypedString(typed) => typed_value(typed).ok()?.map(Scalar::Literal),
        Expr::Array(array) => {
            let elements = array.elem.iter().map(|element| compile(element, over));
            elements.collect::<Option<Vec<Scalar>>>().map(Scalar::Array)
        }
        Expr::Function(_) if over.is_none() && crate::parser::pending::is_call(expr) => {
            Some(Scalar::Literal(Value::PENDING_COMMIT_TIMESTAMP))
        }
        // NaN and infinity have no literals. They are written as `CAST('NaN' AS FLOAT64)`.
        Expr::Cast { kind: CastKind::Cast, expr, data_type: DataType::Float64, .. } => {
            let Expr::Value(literal) = &**expr else { return None };
            let Literal::SingleQuotedString(text) = &literal.value else { return None };
            Value::try_parse(text, &tables::Type::Float64).ok().map(Scalar::Literal)
        }
        Expr::Identifier(_) | Expr::CompoundIdentifier(_) => {
            let (table, alias) = over?;
            column(expr, table, alias).map(Scalar::Column)
        }
        Expr::UnaryOp { op: UnaryOperator::Plus, expr } => compile(expr, over),
        Expr::UnaryOp { op: UnaryOperator::Minus, expr } => {
            // The smallest INT64 has no positive counterpart to negate.
            if let Expr::Value(literal) = &**expr
                && let Literal::Number(digits, _) = &literal.value
                && let Ok(int) = format!("-{digits}").parse()
            {
                return Some(Scalar::Literal(Value::Int64(int)));
            }
            Some(match compile(expr, over)? {
                Scalar::Number(digits) if !digits.starts_with('-') => {
                    Scalar::Number(format!("-{digits}"))
                }
                operand => Scalar::Negate(Box::new(operand)),
            })
        }
        Expr::BinaryOp { left, op, right } => Some(Scalar::Binary(
            Operation::of(op)?,
            Box::new(compile(left, over)?),
            Box::new(compile(right, over)?),
        )),
        _ => None,
    }
}

/// Returns the position of the column that an expression refers to, or `None` if the expression is
/// not a column of this table.
pub(crate) fn column(expr: &Expr, table: &Table, alias: Option<&str>) -> Option<usize> {
    let name = match expr {
        Expr::Identifier(name) => name,
        Expr::CompoundIdentifier(names) => {
            let [qualifier, name] = &names[..] else { return None };
            if !qualifier.value.eq_ignore_ascii_case(alias.unwrap_or(table.name())) {
                return None;
            }
            name
        }
        Expr::Nested(inner) => return column(inner, table, alias),
        _ => return None,
    };
    table.try_column(&name.value).ok()
}

/// Converts a placeholder to the name that [`Params`] uses.
pub(crate) fn param_name(placeholder: &str) -> Option<String> {
    placeholder.strip_prefix('@').map(str::to_lowercase)
}

fn literal_value(literal: &Literal) -> Option<Value> {
    Some(match literal {
        Literal::Number(digits, _) => Value::Int64(digits.parse().ok()?),
        Literal::SingleQuotedString(text) => Value::String(text.clone()),
        Literal::HexStringLiteral(digits) => Value::Bytes(hex::decode(digits).ok()?),
        Literal::Boolean(value) => Value::Bool(*value),
        Literal::Null => Value::Null,
        _ => return None,
    })
}

fn is_integer(digits: &str) -> bool {
    digits.bytes().all(|byte| byte.is_ascii_digit())
}

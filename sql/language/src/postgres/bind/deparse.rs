//! Prints a default or a check as PostgreSQL does, with the types that its literals got. Clients
//! parse these texts.

use super::calls::is_symbol;
use crate::bind::scope::{Level, Named};
use crate::bind::{Binder, Environment, Receiver};
use crate::postgres::parse::expression;
use engine::tree::{Expr, ExprKind};
use scalar::postgres::casts::{CAST, RELABEL};
use scalar::postgres::strings::quote_ident;
use scalar::postgres::{name_of, text};
use scalar::{Datum, Type};
use tables::catalog::Column;
use tables::postgres::BaseType;

/// The text with all parentheses, and the one with fewer. `target` gets the value, and is `None` for
/// a check. An expression with a form that the printer lacks keeps its author's text.
pub fn deparsed(
    environment: Environment<'_>,
    columns: &[Column],
    written: &str,
    target: Option<&Column>,
) -> [String; 2] {
    let mut binder = Binder::new(environment);
    let level = level_of(&mut binder, columns);
    let to = target.map_or(Receiver::of(Type::Bool), Receiver::from);
    let bound = expression(written).and_then(|expr| {
        binder.within(level, |binder| {
            let value = binder.expr(&expr)?;
            // The conversion for the column is not shown, except that it gives a literal its type.
            if super::given(&value).is_some() {
                Ok(value.expr)
            } else {
                binder.assigned(
                    value,
                    &Receiver {
                        column: to.column.filter(|column| column.generated.is_none()),
                        ..to
                    },
                )
            }
        })
    });
    let is_keyword = written.bytes().all(|byte| byte.is_ascii_alphabetic() || byte == b'_')
        && written.to_ascii_lowercase().starts_with("current_");
    [false, true].map(|is_pretty| {
        let printed = bound
            .as_ref()
            .ok()
            .and_then(|(expr, _)| Printer { columns, is_pretty }.print(expr, Precedence::None));
        if is_keyword {
            written.to_ascii_uppercase()
        } else {
            printed.unwrap_or_else(|| written.to_owned())
        }
    })
}

pub(super) fn level_of(binder: &mut Binder<'_>, columns: &[Column]) -> Level {
    let named = |column: &Column| {
        Named::new(
            "",
            &column.name,
            Expr::column(binder.new_column(&column.name), Type::of_column(column)),
        )
    };
    Level { takes_any_table: true, ..Level::of(columns.iter().map(named).collect()) }
}

/// Binds a stored expression of a table. Equal results mean equal expressions.
pub(crate) fn over_columns(columns: &[Column], written: &str) -> tables::Result<Expr> {
    over_columns_in(None, columns, written)
}

/// Like [`over_columns`], with the time zone of the literals.
pub(crate) fn over_columns_in(
    zone: Option<&scalar::Zone>,
    columns: &[Column],
    written: &str,
) -> tables::Result<Expr> {
    let catalog =
        &tables::catalog::Catalog::around(tables::catalog::Dialect::Postgres, columns.iter());
    let (options, parameters) = (
        &crate::postgres::Options::of_stored(catalog),
        &crate::bind::Parameters::of(&Default::default()),
    );
    let hints = &Default::default();
    let mut binder = Binder::new(Environment {
        catalog,
        postgres: Some(options),
        zone,
        parameters,
        hints,
        system: crate::bind::no_system_tables,
        steps: &[],
        files: None,
        quotes: None,
    });
    let (level, expr) = (level_of(&mut binder, columns), expression(written)?);
    Ok(binder
        .within(level, |binder| binder.expr(&expr))
        .map_err(tables::Error::without_position)?
        .0
        .expr)
}

#[derive(Clone, Copy, PartialEq, PartialOrd)]
enum Precedence {
    None,
    Or,
    And,
    Not,
    Comparison,
    Sum,
    Product,
    Operand,
}

struct Printer<'p> {
    columns: &'p [Column],
    is_pretty: bool,
}

impl Printer<'_> {
    fn print(&self, expr: &Expr, around: Precedence) -> Option<String> {
        use Precedence as P;
        let all = |parts: &[Expr], own, between: &str| {
            Some(
                parts
                    .iter()
                    .map(|part| self.print(part, own))
                    .collect::<Option<Vec<_>>>()?
                    .join(between),
            )
        };
        let (text, own) = match &expr.kind {
            ExprKind::Column(column) => {
                let column = self.columns.get(column.0 as usize)?;
                let name = quote_ident(&column.name);
                let is_same = name_of(&Type::of_column(column)) == name_of(&expr.data_type)
                    || expr.data_type.represented() == Type::Int64;
                return Some(if is_same { name } else { self.cast(&name, &expr.data_type) });
            }
            ExprKind::Literal(value) => return self.literal(value, &expr.data_type),
            ExprKind::Call(function, parts) if *function == &scalar::postgres::order::KEY => {
                return self.print(&parts[0], around);
            }
            ExprKind::Call(function, parts) if [&CAST, &RELABEL].contains(function) => {
                return Some(self.cast(&self.print(&parts[0], P::Operand)?, &expr.data_type));
            }
            ExprKind::Call(function, parts) => {
                let name = function.name.split([' ', '.']).next()?;
                match (name, parts.len()) {
                    ("+" | "-", 2) => (all(parts, P::Sum, &format!(" {name} "))?, P::Sum),
                    ("*" | "/" | "%", 2) => {
                        (all(parts, P::Product, &format!(" {name} "))?, P::Product)
                    }
                    ("LIKE", _) => (all(parts, P::Comparison, " ~~ ")?, P::Comparison),
                    (_, 2) if is_symbol(name) => {
                        (all(parts, P::Operand, &format!(" {name} "))?, P::Comparison)
                    }
                    _ if is_symbol(name) || name.contains(char::is_uppercase) => return None,
                    _ => return Some(format!("{name}({})", all(parts, P::None, ", ")?)),
                }
            }
            ExprKind::Compare(comparison, pair) => (
                all(
                    &pair[..],
                    P::Comparison,
                    &format!(" {} ", comparison.symbol().replace("!=", "<>")),
                )?,
                P::Comparison,
            ),
            ExprKind::In(pair) if let ExprKind::Literal(Datum::Array(list)) = &pair[1].kind => {
                let list = list
                    .iter()
                    .map(|value| self.literal(value, &pair[0].data_type))
                    .collect::<Option<Vec<_>>>()?;
                (
                    format!(
                        "{} = ANY (ARRAY[{}])",
                        self.print(&pair[0], P::Comparison)?,
                        list.join(", ")
                    ),
                    P::Comparison,
                )
            }
            ExprKind::IsNull(value) => {
                (format!("{} IS NULL", self.print(value, P::Comparison)?), P::Comparison)
            }
            ExprKind::Not(inner) if let ExprKind::IsNull(value) = &inner.kind => {
                (format!("{} IS NOT NULL", self.print(value, P::Comparison)?), P::Comparison)
            }
            ExprKind::Not(value) => (format!("NOT {}", self.print(value, P::Not)?), P::Not),
            ExprKind::And(parts) => (all(parts, P::And, " AND ")?, P::And),
            ExprKind::Or(parts) => (all(parts, P::Or, " OR ")?, P::Or),
            ExprKind::Coalesce(parts) => {
                return Some(format!("COALESCE({})", all(parts, P::None, ", ")?));
            }
            _ => return None,
        };
        let is_arithmetic = around == P::Comparison && own > around;
        Some(if self.is_pretty && own > around && !is_arithmetic {
            text
        } else {
            format!("({text})")
        })
    }

    fn cast(&self, value: &str, to: &Type) -> String {
        let name = name_of(to).replace("character[", "bpchar[");
        let name = if name == "character" { "bpchar" } else { &name };
        if self.is_pretty { format!("{value}::{name}") } else { format!("({value})::{name}") }
    }

    fn literal(&self, value: &Datum, data_type: &Type) -> Option<String> {
        let typed = |text: &str| Printer { is_pretty: true, ..*self }.cast(text, data_type);
        if value.is_null() {
            return Some(typed("NULL"));
        }
        let plain = data_type.base().map_or(data_type.clone(), Type::from);
        let text = text::show(value, &plain, None).ok()?;
        let is_digits = text.bytes().all(|byte| byte.is_ascii_digit() || byte == b'.');
        Some(match (value, data_type.base()) {
            (Datum::Bool(truth), _) => truth.to_string(),
            (Datum::Int64(0..=0x7fff_ffff), _) => text,
            (_, Some(BaseType::Numeric)) if is_digits && text.contains('.') => text,
            (_, Some(BaseType::Numeric | BaseType::Float8)) if is_digits => {
                self.cast(&text, data_type)
            }
            _ => typed(&format!("'{}'", text.replace('\'', "''"))),
        })
    }
}

//! Binds the functions that advance a sequence or read its counter.

use super::Binder;
use crate::googlesql::parse::sequence::{NEXT_VALUE, SEQUENCE_STATE, argument_of};
use crate::syntax::walk::{self, Node};
use engine::tree::Expr;
use scalar::Type;
use scalar::functions::sequences;
use sqlparser::ast::{self, FunctionArg, FunctionArgExpr, FunctionArguments};
use std::ops::ControlFlow;
use tables::Error;
use tables::Result;
use tables::catalog::Catalog;

/// The function that reads the counter of an identity column.
const IDENTITY_STATE: &str = "GET_TABLE_COLUMN_IDENTITY_STATE";

/// Returns the name of the function, if the expression calls one of these.
pub(crate) fn function_of(expr: &ast::Expr) -> Option<&'static str> {
    let ast::Expr::Function(call) = expr else { return None };
    let [part] = &call.name.0[..] else { return None };
    let name = &part.as_ident()?.value;
    [NEXT_VALUE, SEQUENCE_STATE, IDENTITY_STATE]
        .into_iter()
        .find(|known| known.eq_ignore_ascii_case(name))
}

/// Refuses these functions in a text that a schema stores.
///
/// # Errors
/// `Unsupported`.
pub fn refuse_sequences(part: &dyn Node) -> Result<()> {
    let find = |expr: &_| function_of(expr).map_or(ControlFlow::Continue(()), ControlFlow::Break);
    walk::expressions(part, find).break_value().map_or(Ok(()), |name| Err(misplaced(name)))
}

fn misplaced(name: &str) -> Error {
    let hint = match name {
        NEXT_VALUE => "call it in a statement, or in the DEFAULT of a column",
        _ => "call it in a read-only query, with a name that is not computed",
    };
    Error::unsupported(format!("{name} is not supported here")).with_hint(hint)
}

impl Binder<'_> {
    /// Binds a call of the function `name`, from [`function_of`].
    pub(crate) fn sequence_call(&mut self, name: &str, call: &ast::Expr) -> Result<Expr> {
        let catalog = self.environment.catalog;
        let id = match (argument_of(call, name), column_of(call)) {
            _ if self.view.is_some() => return Err(misplaced(name)),
            (Some(sequence), _) => catalog.objects.sequence(&sequence)?.0,
            (_, Some(column)) if name == IDENTITY_STATE => identity(column, catalog)?,
            _ => return Err(misplaced(name)),
        };
        let table = catalog.objects.by_id(id).and_then(|object| object.sequence()?.identity_of);
        table.into_iter().chain([id]).for_each(|id| self.note_id(id));
        let function =
            if name == NEXT_VALUE { &sequences::NEXT_VALUE } else { &sequences::COUNTER };
        Ok(Expr::call(function, vec![Expr::literal(i64::from(id), Type::Int64)], Type::Int64))
    }
}

/// The only argument of a call, if it is a string literal.
fn column_of(call: &ast::Expr) -> Option<&str> {
    if let ast::Expr::Function(call) = call
        && let FunctionArguments::List(list) = &call.args
        && let [FunctionArg::Unnamed(FunctionArgExpr::Expr(ast::Expr::Value(literal)))] =
            &list.args[..]
        && let ast::Value::SingleQuotedString(column) = &literal.value
    {
        return Some(column);
    }
    None
}

/// Returns the id of the sequence behind the identity column `table.column`.
pub(crate) fn identity(name: &str, catalog: &Catalog) -> Result<u32> {
    let found = name.rsplit_once('.').and_then(|(table, column)| {
        let id = catalog
            .find(&crate::names::meant(catalog, table))?
            .definition()
            .column_named(column)?
            .sequence?;
        catalog.objects.by_id(id)?.sequence()?.identity_of.is_some().then_some(id)
    });
    found.ok_or_else(|| {
        Error::schema(format!("`{name}` is not an identity column"))
            .with_hint("write its name as 'table.column'")
    })
}

//! Element and member access: `array[OFFSET(n)]`, `json.member`, `json[n]`, `struct.field`.

use super::arrays;
use super::syntax::{call, text};
use crate::query::functions::documents::SUBSCRIPT;
use crate::query::functions::structs::{MEMBER, function, position as field_position};
use datafusion::arrow::datatypes::{DataType, Field};
use datafusion::common::{Column, ScalarValue, TableReference};
use datafusion::error::{DataFusionError, Result as EngineResult};
use datafusion::logical_expr::planner::{ExprPlanner, PlannerResult};
use datafusion::logical_expr::{Expr as Planned, lit};
use sqlparser::ast::{
    AccessExpr, Expr, FunctionArg, FunctionArgExpr, FunctionArguments, Ident, Subscript, Visit,
    visit_expressions,
};
use std::collections::BTreeMap;
use std::ops::ControlFlow;
use std::sync::Arc;
use tables::Error;
use tables::internal::Result;

/// Rewrites `value.member` and `value[n]` as function calls.
///
/// # Errors
/// `Unsupported` for slices and other unknown forms.
pub(crate) fn rewrite(root: &Expr, chain: &[AccessExpr]) -> Result<Expr> {
    let (mut value, mut chain) = (root.clone(), chain);
    if let Expr::Identifier(first) = root {
        // `table.column` and `column.member` look the same until the tables are known.
        let names = chain.iter().map_while(|access| match access {
            AccessExpr::Dot(Expr::Identifier(name)) => Some(name.clone()),
            _ => None,
        });
        let names: Vec<Ident> = std::iter::once(first.clone()).chain(names).collect();
        chain = &chain[names.len() - 1..];
        if names.len() > 1 {
            value = Expr::CompoundIdentifier(names);
        }
    }
    for access in chain {
        value = match access {
            AccessExpr::Dot(Expr::Identifier(name)) => call(MEMBER, vec![value, text(&name.value)]),
            AccessExpr::Subscript(Subscript::Index { index }) => match position(index) {
                Some((function, position)) => call(function, vec![value, position]),
                None => call(SUBSCRIPT, vec![value, index.clone()]),
            },
            other => {
                return Err(Error::unsupported(format!("`{root}{other}` is not supported")));
            }
        };
    }
    Ok(value)
}

/// Returns the function behind `OFFSET(n)` or a similar form, and the position `n`.
fn position(index: &Expr) -> Option<(&'static str, Expr)> {
    let Expr::Function(function) = index else { return None };
    let FunctionArguments::List(list) = &function.args else { return None };
    let [FunctionArg::Unnamed(FunctionArgExpr::Expr(position))] = &list.args[..] else {
        return None;
    };
    let name = match &function.name.to_string().to_uppercase()[..] {
        "OFFSET" => arrays::OFFSET,
        "ORDINAL" => arrays::ORDINAL,
        "SAFE_OFFSET" => arrays::SAFE_OFFSET,
        "SAFE_ORDINAL" => arrays::SAFE_ORDINAL,
        _ => return None,
    };
    Some((name, position.clone()))
}

/// Plans `column.member` for columns of type JSON or STRUCT.
///
/// Names in JSON documents are case-sensitive, but DataFusion lowercases every name in a query.
/// This planner therefore remembers the original spelling.
#[derive(Debug, Default)]
pub(crate) struct Members {
    /// Maps the two names around each dot, in lower case, to the spelling of the second in the query,
    /// or to `None` if the query spells it in several ways.
    written: BTreeMap<[String; 2], Option<String>>,
}

impl Members {
    /// Returns a planner that knows how each name after a dot is spelled in a query or an
    /// expression list.
    pub(crate) fn of(query: &impl Visit) -> Arc<dyn ExprPlanner> {
        let mut written: BTreeMap<[String; 2], Option<String>> = BTreeMap::new();
        let _: ControlFlow<()> = visit_expressions(query, |expr| {
            if let Expr::CompoundIdentifier(names) = expr {
                for (before, name) in names.iter().zip(&names[1..]) {
                    let known = written.entry([before, name].map(|of| of.value.to_lowercase()));
                    let known = known.or_insert_with(|| Some(name.value.clone()));
                    if known.as_ref().is_some_and(|known| *known != name.value) {
                        *known = None;
                    }
                }
            }
            ControlFlow::Continue(())
        });
        Arc::new(Members { written })
    }

    /// Returns the name after `before.` as the query spells it.
    fn spelling(&self, before: &str, name: &str) -> EngineResult<String> {
        let written = self
            .written
            .get(&[before, name].map(str::to_lowercase))
            .cloned()
            .unwrap_or_else(|| Some(name.to_owned()));
        written.ok_or_else(|| DataFusionError::Plan(format!("`{name}` is written in several ways")))
    }
}

impl ExprPlanner for Members {
    fn plan_compound_identifier(
        &self,
        field: &Field,
        qualifier: Option<&TableReference>,
        names: &[String],
    ) -> EngineResult<PlannerResult<Vec<Planned>>> {
        // BYTES is included so that `MEMBER` can report that the fields of a protocol buffer
        // message cannot be read.
        let has_members = matches!(
            field.data_type(),
            DataType::LargeUtf8 | DataType::Struct(_) | DataType::Binary
        );
        let Some(function) = function(MEMBER).filter(|_| has_members) else {
            return Ok(PlannerResult::Original(Vec::new()));
        };
        let mut data_type = field.data_type().clone();
        let mut value = Planned::Column(Column::new(qualifier.cloned(), field.name()));
        for (before, name) in std::iter::once(field.name()).chain(names).zip(names) {
            let name = match &data_type {
                DataType::Struct(fields) => {
                    let expected = ScalarValue::from(&name[..]);
                    // Ignore a missing field here. The function call reports it later.
                    if let Ok(index) = field_position(fields, Some(&expected)) {
                        data_type = fields[index].data_type().clone();
                    }
                    name.clone()
                }
                _ => self.spelling(before, name)?,
            };
            value = function.call(vec![value, lit(name)]);
        }
        Ok(PlannerResult::Planned(value))
    }
}

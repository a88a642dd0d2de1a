//! Binds calls of the functions that a schema declares. A call becomes the function's body, with a
//! `Let` for each parameter (B6).

use super::scope::{Level, Named};
use super::{Binder, Operand};
use crate::googlesql::bind::conversions::{convert, cost};
use crate::googlesql::parse::expression::name_of;
use crate::googlesql::parse::stored;
use engine::tree::{Expr, ExprKind};
use scalar::Type;
use sqlparser::ast::{self, FunctionArg, FunctionArgExpr, FunctionArguments};
use tables::Error;
use tables::Result;
use tables::catalog::{Function, Parameter};

impl Binder<'_> {
    /// Returns `None` if the schema has no function of this name.
    pub(crate) fn declared_call(&mut self, call: &ast::Function) -> Result<Option<Operand>> {
        let name = name_of(&call.name);
        let Some(object) = self.environment.catalog.objects.find(&name) else {
            self.uses.insert(tables::lease::BUILT_IN_FUNCTIONS);
            return Ok(None);
        };
        let Some(Function { parameters, returns, body, .. }) = object.function() else {
            return Ok(None);
        };
        self.count_layer()?;
        if !self.has_all_rights() {
            self.privileges.add_view(&name);
        }
        let (mut values, mut names) = (Vec::new(), Vec::new());
        for (parameter, given) in parameters.iter().zip(arguments(&name, parameters, call)?) {
            let what = format!("parameter `{}` of function `{name}`", parameter.name);
            let operand = match (given, &parameter.default) {
                (Some(value), _) => self.expr(value)?,
                (None, Some(default)) => {
                    self.expanding(object, |binder| binder.closed(default, Vec::new()))?
                }
                (None, None) => return Err(Error::type_error(format!("{what} has no value"))),
            };
            let value = self.typed(operand, &parameter.of, &what)?;
            let column = self.new_column(&parameter.name);
            names.push(Named::new(
                "",
                &parameter.name,
                Expr::column(column, value.data_type.clone()),
            ));
            values.push((column, value));
        }
        let result = self.expanding(object, |binder| binder.closed(body, names))?;
        let result = match returns {
            Some(type_name) => {
                self.typed(result, type_name, &format!("the result of function `{name}`"))?
            }
            None => result.expr,
        };
        let wrap = |body: Expr, (column, value)| Expr {
            data_type: body.data_type.clone(),
            kind: ExprKind::Let(column, Box::new([value, body])),
        };
        Ok(Some(values.into_iter().rfold(result, wrap).into()))
    }

    /// Binds a stored expression that sees only these names.
    fn closed(&mut self, text: &str, names: Vec<Named>) -> Result<Operand> {
        Ok(self.closed_all([text].into_iter(), names)?.remove(0))
    }

    pub(super) fn closed_all<'t>(
        &mut self,
        texts: impl Iterator<Item = &'t str>,
        names: Vec<Named>,
    ) -> Result<Vec<Operand>> {
        let bind = |binder: &mut Self| texts.map(|text| binder.expr(&stored(text)?)).collect();
        let bound = self.apart(0, 0, |binder| binder.within(Level::of(names), bind));
        Ok(bound.map_err(Error::without_position)?.0)
    }

    fn typed(&mut self, operand: Operand, type_name: &str, what: &str) -> Result<Expr> {
        let data_type: Type =
            self.closed(&format!("CAST(NULL AS {type_name})"), Vec::new())?.expr.data_type;
        if cost(&operand, &data_type).is_none() {
            return Err(Error::type_error(format!(
                "{what} has the type {data_type}, not {}",
                operand.type_name()
            )));
        }
        convert(operand, &data_type, self.zone())
    }
}

/// The argument for each parameter, if the call gives one.
fn arguments<'c>(
    function: &str,
    parameters: &[Parameter],
    call: &'c ast::Function,
) -> Result<Vec<Option<&'c ast::Expr>>> {
    let wrong = || {
        let names: Vec<&str> = parameters.iter().map(|parameter| &parameter.name[..]).collect();
        Error::type_error(format!("function `{function}` takes ({})", names.join(", ")))
    };
    let FunctionArguments::List(list) = &call.args else { return Err(wrong()) };
    crate::syntax::calls::refuse_clauses(call)?;
    let mut given = vec![None; parameters.len()];
    for (index, argument) in list.args.iter().enumerate() {
        let (position, value) = match argument {
            FunctionArg::Unnamed(FunctionArgExpr::Expr(value)) => (Some(index), value),
            FunctionArg::Named { name, arg: FunctionArgExpr::Expr(value), operator: _ } => (
                parameters
                    .iter()
                    .position(|parameter| super::is_same(&parameter.name, &name.value)),
                value,
            ),
            _ => return Err(wrong()),
        };
        let place = position.and_then(|position| given.get_mut(position));
        *place.filter(|place| place.is_none()).ok_or_else(wrong)? = Some(value);
    }
    Ok(given)
}

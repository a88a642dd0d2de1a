//! Binds nested statements on an array to an ordinary new value of its column. Each statement
//! becomes a subquery over the old elements, and [`CHANGE_ARRAY`] combines their results.

use super::construct;
use super::scope::{Level, Named};
use super::{Binder, Operand};
use crate::googlesql::bind::conversions::{convert, cost};
use crate::googlesql::parse::dml::is_default;
use crate::googlesql::parse::nested::{Action, Elements, Nested};
use crate::googlesql::parse::position;
use crate::googlesql::strict::refusal;
use engine::tree::{Col, Expr, ExprKind, Rel, SortKey, SubqueryKind};
use scalar::functions::arrays::CHANGE_ARRAY;
use scalar::{Datum, Field, Type};
use sqlparser::ast::{self, Spanned};
use tables::Error;
use tables::Result;

impl Binder<'_> {
    pub(crate) fn nested(&mut self, Nested { array, statements }: &Nested<'_>) -> Result<Expr> {
        let old = self.expr(array)?.expr;
        let Some(element_type) = old.data_type.element() else {
            let message =
                format!("a nested statement needs an array, but `{array}` is {}", old.data_type);
            return Err(Error::type_error(message).at(position(array.span())));
        };
        let mut arguments = vec![old.clone()];
        for (action, asserted) in statements {
            let (verb, entries) = self.action(action, &old, element_type)?;
            if verb == "INSERT" {
                self.check_alone(&entries, self.next_column())?;
            }
            let count = asserted.map(|count| self.typed_value(count, &Type::Int64)).transpose()?;
            let count = construct(count.into_iter().collect(), Type::Int64.array());
            arguments.extend([Expr::literal(verb, Type::String), entries, count]);
        }
        Ok(Expr::call(&CHANGE_ARRAY, arguments, old.data_type.clone()))
    }

    /// Returns the verb of a statement, and its entries.
    fn action(
        &mut self,
        action: &Action<'_>,
        old: &Expr,
        element_type: &Type,
    ) -> Result<(&'static str, Expr)> {
        Ok(match action {
            Action::Delete(elements) => {
                ("DELETE", self.entries(elements, None, old, element_type)?)
            }
            Action::Update(elements, new) => {
                ("UPDATE", self.entries(elements, Some(new), old, element_type)?)
            }
            Action::Insert(values) => {
                let values = values.iter().map(|value| self.typed_value(value, element_type));
                ("INSERT", construct(values.collect::<Result<_>>()?, old.data_type.clone()))
            }
            Action::InsertQuery(query) => ("INSERT", self.inserted(query, element_type)?),
        })
    }

    /// Binds `ARRAY(SELECT IF(filter, STRUCT(new), NULL) FROM UNNEST(old))`.
    fn entries(
        &mut self,
        Elements { name, offset: offset_name, filter }: &Elements<'_>,
        new: Option<&ast::Expr>,
        old: &Expr,
        element_type: &Type,
    ) -> Result<Expr> {
        let element = self.new_column(&name.value);
        let offset = self.new_column("offset");
        let mut names =
            vec![Named::new("", &name.value, Expr::column(element, element_type.clone()))];
        let named =
            |name: &ast::Ident| Named::new("", &name.value, Expr::column(offset, Type::Int64));
        names.extend(offset_name.map(named));
        let ((filter, new), _) = self.within(Level::of(names), |binder| {
            let new = new.map(|new| binder.typed_value(new, element_type)).transpose()?;
            Ok((binder.condition(filter, "WHERE")?, new))
        })?;
        new.iter().chain([&filter]).try_for_each(|part| self.check_alone(part, element))?;
        let field = |new: &Expr| Field { name: String::new(), of: new.data_type.clone() };
        let entry = Type::Struct(new.iter().map(field).collect());
        let changed = construct(new.into_iter().collect(), entry.clone());
        let choice =
            ExprKind::Case(vec![filter, changed, Expr::literal(Datum::Null, entry.clone())]);
        let column = self.new_column("entry");
        let rows = Rel::Unnest { array: old.clone(), element, offset }
            .map(vec![(column, Expr { kind: choice, data_type: entry.clone() })]);
        let keys = vec![SortKey::new(offset, false)];
        let rel = Rel::Order { input: Box::new(rows), keys, offset: None, limit: None };
        Ok(Expr::loop_over(SubqueryKind::Array(column), rel, entry.array()))
    }

    /// In strict mode, refuses a part of a statement that uses a column before `first`.
    fn check_alone(&self, part: &Expr, first: Col) -> Result<()> {
        if self.is_strict() && part.uses(|column| column < first) {
            let hint = "assign a whole array: SET a = ARRAY(SELECT … FROM UNNEST(a))";
            return Err(refusal("a column of the row in a nested statement", hint));
        }
        Ok(())
    }

    /// Binds the query of an `INSERT` to an array.
    fn inserted(&mut self, query: &ast::Query, element_type: &Type) -> Result<Expr> {
        let relation = self.one_column(query, false)?;
        let value = self.fitted(relation.outputs[0].operand(), element_type)?;
        let column = self.new_column("element");
        let rel = relation.rel.map(vec![(column, value)]);
        Ok(Expr::loop_over(SubqueryKind::Array(column), rel, element_type.clone().array()))
    }

    /// Binds a value that must have the type of the elements. The default of an element is NULL.
    fn typed_value(&mut self, value: &ast::Expr, element_type: &Type) -> Result<Expr> {
        self.expect_string(value);
        let operand = if is_default(value) { Operand::null() } else { self.expr(value)? };
        self.fitted(operand, element_type).map_err(|error| error.at(position(value.span())))
    }

    fn fitted(&self, operand: Operand, element_type: &Type) -> Result<Expr> {
        if cost(&operand, element_type).is_none() {
            let message = format!(
                "the nested statement needs {element_type}, not {}",
                operand.expr.data_type
            );
            return Err(Error::type_error(message));
        }
        convert(operand, element_type, self.zone())
    }
}

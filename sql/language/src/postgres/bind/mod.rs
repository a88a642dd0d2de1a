//! PostgreSQL's answers to the binder's questions.
//!
//! An operand of unknown type has the type STRING, and the form `Text` or `Null`.

mod calls;
mod casts;
mod comparisons;
mod deparse;
mod expr;
mod findings;
mod groups;
mod tables;

pub use deparse::deparsed;
pub(crate) use deparse::{over_columns, over_columns_in};
pub(crate) use findings::Findings;

use super::parse::TypeName;
use crate::bind::aggregate::Written;
use crate::bind::dialect::{Dialect, RangeBound, Rules};
use crate::bind::from::Source;
use crate::bind::scope::{Locals, Named};
use crate::bind::{Binder, Bound, Form, Operand, Output, Receiver, Relation};
use crate::googlesql::parse::{is_system_schema, position};
use crate::postgres::resolve::{Given, common_type, is_implicit};
use crate::postgres::{self, CATALOG};
use ::tables::postgres::{BaseType, SqlState};
use ::tables::{Error, Result};
use engine::tree::{Expr, ExprKind, WindowFunction};
use scalar::aggregates::Aggregate;
use scalar::postgres::casts::{CAST, Place};
use scalar::postgres::{name_of, order, session};
use scalar::{Datum, Type};
use sqlparser::ast;

pub(crate) struct Postgres;

fn given(operand: &Operand) -> Given<'_> {
    (!matches!(operand.form, Form::Text | Form::Null | Form::EmptyArray))
        .then_some(&operand.expr.data_type)
}

fn check_order(data_type: &Type) -> Result<()> {
    match data_type.element().unwrap_or(data_type) {
        Type::Struct(fields) => fields.iter().try_for_each(|field| check_order(&field.of)),
        plain if matches!(plain.base(), Some(BaseType::Json | BaseType::Void)) => {
            Err(SqlState::UndefinedFunction.error(format!(
                "could not identify an equality operator for type {}",
                name_of(data_type)
            )))
        }
        _ => Ok(()),
    }
}

/// Only `array_agg` makes an array of arrays, and only a result can show it.
fn is_matrix(data_type: &Type) -> bool {
    data_type.element().and_then(Type::element).is_some()
}

/// Refuses a system column by its name.
fn of_system_column(error: Error) -> Error {
    match error.column().filter(|_| error.kind() == ::tables::ErrorKind::UnknownColumn) {
        Some(name @ ("ctid" | "xmin" | "xmax" | "cmin" | "cmax" | "tableoid")) => {
            Error::unsupported(format!("the system column {name} is not supported"))
        }
        _ => error,
    }
}

fn all_given(operands: &[Operand]) -> Vec<Given<'_>> {
    operands.iter().map(given).collect()
}

impl<'b> Binder<'b> {
    fn search_path(&self) -> &[String] {
        let own = self.environment.postgres.map_or(&[][..], |options| &options.search_path);
        self.view.as_ref().map_or(own, |view| &view.path)
    }

    fn has_enums(&self) -> bool {
        self.environment
            .catalog
            .objects
            .iter()
            .any(|object| matches!(object.kind, ::tables::catalog::ObjectKind::Enum(_)))
    }

    /// Looks up the name of an enum.
    fn known_type(&mut self, name: TypeName) -> Result<TypeName> {
        let name = name.resolved(self.environment.catalog, self.search_path())?;
        name.declared.as_enum().into_iter().for_each(|labels| self.note_id(labels.id));
        Ok(name)
    }

    fn unified(&mut self, operands: Vec<Operand>, construct: &str) -> Result<(Vec<Expr>, Type)> {
        let common = common_type(&all_given(&operands), construct)?;
        let converted = operands.into_iter().map(|operand| self.convert(operand, &common));
        Ok((converted.collect::<Result<_>>()?, common))
    }

    /// Applies `change` to each column of a relation.
    fn with_columns(
        &mut self,
        mut relation: Relation,
        mut change: impl FnMut(&mut Self, usize, Operand) -> Result<Expr>,
    ) -> Result<Relation> {
        let mut computed = Vec::new();
        for (index, output) in relation.outputs.iter_mut().enumerate() {
            let value = change(self, index, output.operand())?;
            let data_type = value.data_type.clone();
            *output = Output::named(
                &output.name,
                self.column_for(value, &output.name, &Locals::all(), &mut computed),
                data_type,
            );
        }
        Ok(Relation { rel: relation.rel.map(computed), ..relation })
    }

    fn assigned(&mut self, value: Operand, to: &Receiver<'_>) -> Result<Expr> {
        let Some(column) = to.column else { return self.dialect.condition(self, value, "CHECK") };
        let found = value.expr.data_type.clone();
        let converted =
            self.converted_at(value, &to.data_type, Place::Assignment)?.ok_or_else(|| {
                let message = format!(
                    "column \"{}\" is of type {} but expression is of type {}",
                    column.name,
                    name_of(&to.data_type),
                    name_of(&found)
                );
                SqlState::DatatypeMismatch
                    .error(message)
                    .with_hint("You will need to rewrite or cast the expression.")
            })?;
        // The writer applies the modifier, but later expressions must see a generated value with it.
        Ok(match column.declared {
            Some(declared) if column.generated.is_some() => {
                casts::fitted(converted, declared, false)
            }
            _ => converted,
        })
    }
}

impl Dialect for Postgres {
    fn rules(&self) -> Rules {
        Rules { has_visible_aliases: false, has_standard_groups: true, has_standard_tables: true }
    }

    fn table_name(&self, binder: &Binder<'_>, written: &str) -> Result<String> {
        let (schema, name) = written.split_once('.').unwrap_or((CATALOG, written));
        let system = format!("{schema}.{name}");
        let is_known = || {
            postgres::catalog_view(&system).is_some()
                || (binder.environment.system)(schema, name).is_ok()
        };
        if schema == CATALOG && name.starts_with("pg_") && is_known() || is_system_schema(schema) {
            return Ok(system);
        }
        // A view of an earlier release names no schema. A newer table must not hide its own.
        let catalog = binder.environment.catalog;
        let own = binder.view.iter().find_map(|view| {
            let mut names = crate::names::meanings(catalog, written, &view.path).into_iter();
            names.find(|name| catalog.id_of(name).is_some_and(|id| view.uses.contains(&id)))
        });
        let path = binder.search_path();
        own.map_or_else(|| postgres::relation(catalog, written, path), Ok).or_else(|error| {
            postgres::sequence(catalog, written, path)
                .map(|sequence| sequence.object.name.clone())
                .or(Err(error))
        })
    }

    fn imported(&self, value: Expr) -> Expr {
        let counterpart = |data_type: &Type| {
            matches!(data_type, Type::Numeric | Type::Json)
                .then(|| data_type.base().map(Type::from))?
        };
        let to = value.data_type.element().map_or_else(
            || counterpart(&value.data_type),
            |element| counterpart(element).map(Type::array),
        );
        to.into_iter().fold(value, |value, to| Expr::call(&CAST, vec![value], to))
    }

    fn sortable(&self, key: Expr) -> Expr {
        if order::needs_key(&key.data_type) || order::is_ranked(&key.data_type) {
            Expr::call(&order::KEY, vec![key], Type::Bytes)
        } else {
            key
        }
    }

    fn expr(&self, binder: &mut Binder<'_>, expr: &ast::Expr) -> Result<Operand> {
        binder
            .postgres_expr(expr)
            .map_err(of_system_column)
            .map_err(|error| error.at(expr::start_of(expr).and_then(position)))
    }

    fn condition(&self, binder: &mut Binder<'_>, operand: Operand, place: &str) -> Result<Expr> {
        match given(&operand) {
            None | Some(Type::Bool) => binder.convert(operand, &Type::Bool),
            Some(found) => Err(SqlState::DatatypeMismatch.error(format!(
                "argument of {place} must be type boolean, not type {}",
                name_of(found)
            ))),
        }
    }

    fn converts(&self, operand: &Operand, to: &Type) -> bool {
        given(operand).is_none_or(|from| is_implicit(from, to))
    }

    fn convert(&self, binder: &mut Binder<'_>, operand: Operand, to: &Type) -> Result<Expr> {
        let from = operand.expr.data_type.clone();
        let converted = binder.converted_at(operand, to, Place::Implicit)?;
        converted.ok_or_else(|| {
            SqlState::CannotCoerce.error(format!(
                "could not convert type {} to {}",
                name_of(&from),
                name_of(to)
            ))
        })
    }

    fn unify(&self, binder: &mut Binder<'_>, operands: Vec<Operand>) -> Result<Vec<Expr>> {
        binder.unified(operands, "JOIN/USING").map(|(all, _)| all)
    }

    fn column_type(&self, operands: &[Operand], _: usize, place: &str) -> Result<Type> {
        common_type(&all_given(operands), if place == "VALUES" { place } else { "UNION" })
    }

    fn equality(&self, binder: &mut Binder<'_>, left: Operand, right: Operand) -> Result<Expr> {
        binder.operator("=", vec![left, right])
    }

    fn check_order(&self, _: &str, data_type: &Type) -> Result<()> {
        check_order(data_type)
    }

    fn collated(&self, _: &mut Binder<'_>, key: Expr, collation: &ast::ObjectName) -> Result<Expr> {
        expr::check_collation(collation).map(|()| key)
    }

    fn row_count(&self, binder: &mut Binder<'_>, clause: &str, count: &ast::Expr) -> Result<Expr> {
        let count = binder.row_independent(clause, count)?;
        let wrong = || {
            SqlState::DatatypeMismatch.error(format!("argument of {clause} must be type bigint"))
        };
        let count =
            binder.converted_at(count, &Type::Int64, Place::Assignment)?.ok_or_else(wrong)?;
        Ok(match count.kind {
            ExprKind::Literal(Datum::Int64(0..)) => count,
            _ if !matches!(clause, "LIMIT" | "OFFSET") => count,
            _ => Expr::call(
                &session::ROW_COUNT,
                vec![count, Expr::literal(clause == "OFFSET", Type::Bool)],
                Type::Int64,
            ),
        })
    }

    fn aggregate(
        &self,
        binder: &mut Binder<'_>,
        written: &Written<'_>,
    ) -> Result<(&'static Aggregate, Vec<Expr>, Type)> {
        binder.postgres_aggregate(written)
    }

    fn window_arguments(
        &self,
        binder: &mut Binder<'_>,
        function: WindowFunction,
        written: &Written<'_>,
    ) -> Result<(Vec<Expr>, Type)> {
        binder.postgres_window_arguments(function, written)
    }

    fn range_bound(
        &self,
        binder: &mut Binder<'_>,
        key: &Expr,
        distance: &ast::Expr,
        is_lower: bool,
    ) -> Result<RangeBound> {
        binder.postgres_range_bound(key, distance, is_lower)
    }

    fn unnamed(&self, binder: &mut Binder<'_>, expr: &ast::Expr) -> Result<Vec<Named>> {
        let item = binder.item(
            expr,
            Some(&ast::Ident::new(expr::column_name(expr).map_or("?column?", |(name, _)| name))),
        )?;
        Ok(vec![item])
    }

    fn table_function(
        &self,
        binder: &mut Binder<'_>,
        call: &ast::TableFactor,
        left: [&[Named]; 2],
    ) -> Result<Source> {
        binder.function_table(call, left)
    }

    fn result(&self, binder: &mut Binder<'_>, relation: Relation) -> Result<Relation> {
        binder.with_columns(relation, |binder, _, value| {
            self.returned(binder, value).map(|value| value.expr)
        })
    }

    /// A value that names something in the catalog leaves as that name.
    fn returned(&self, binder: &mut Binder<'_>, value: Operand) -> Result<Operand> {
        use BaseType as B;
        let data_type = given(&value).cloned().unwrap_or(Type::String);
        let value = Operand::from(binder.convert(value, &data_type)?);
        let is_of_port = binder.environment.postgres.is_some_and(|options| options.is_of_port);
        let element = data_type.element().unwrap_or(&data_type).base();
        let is_name = matches!(data_type.base(), Some(B::RegClass | B::RegNamespace))
            || data_type.base() == Some(B::RegType) && binder.has_enums()
            || is_matrix(&data_type);
        let data_type =
            data_type.element().filter(|_| is_matrix(&data_type)).unwrap_or(&data_type).clone();
        let is_special = matches!(
            element,
            None | Some(B::RegClass | B::RegNamespace | B::RegType | B::Int2Vector | B::OidVector)
        );
        let has_vectors = data_type.element().and_then(Type::base) == Some(B::Vector);
        if !is_name && (is_of_port || !is_special && !has_vectors) {
            return Ok(value);
        }
        let text = binder
            .converted_at(value, &Type::String, Place::Assignment)?
            .ok_or_else(|| Error::internal("a value has no text"))?;
        Ok(if is_of_port {
            Expr::call(&scalar::postgres::casts::RELABEL, vec![text], data_type)
        } else {
            text
        }
        .into())
    }

    fn new_value(
        &self,
        binder: &mut Binder<'_>,
        expr: &ast::Expr,
        to: &Receiver<'_>,
    ) -> Result<Expr> {
        let value = binder.expr(expr)?;
        binder
            .assigned(value, to)
            .map_err(|error| error.at(expr::start_of(expr).and_then(position)))
    }

    fn inserted(
        &self,
        mut binder: Binder<'_>,
        relation: Relation,
        types: &[Receiver<'_>],
    ) -> Result<Bound> {
        let relation =
            binder.with_columns(relation, |binder, index, value| match types.get(index) {
                Some(to) => binder.assigned(value, to),
                None => Ok(value.expr),
            })?;
        Ok(binder.finish(relation))
    }
}

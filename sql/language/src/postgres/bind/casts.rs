//! Conversions. A literal is converted while it is bound.

use super::given;
use crate::bind::{Binder, Form, Operand, construct};
use crate::postgres::parse::{TypeName, type_name};
use engine::tree::{Expr, ExprKind};
use scalar::postgres::casts::{CAST, FIT, Place, RELABEL, cast, fit, keeps_values, place};
use scalar::postgres::time::input::is_relative;
use scalar::postgres::{name_of, oid_of, session, text};
use scalar::{Context, Datum, Type};
use sqlparser::ast;
use tables::Result;
use tables::postgres::{BaseType, Declared, SqlState};

const CLASS_NAME: &str = "coalesce((SELECT CASE WHEN pg_table_is_visible(oid) THEN quote_ident(relname) ELSE qualified END \
    FROM pg_catalog.pg_class WHERE oid = a1), nullif(a1::oid, 0)::text, CASE WHEN a1 = 0 THEN '-' END)";
const SCHEMA_NAME: &str = "coalesce((SELECT quote_ident(nspname) FROM pg_catalog.pg_namespace WHERE oid = a1), a1::oid::text)";

/// Applies the modifier of a type.
pub(super) fn fitted(value: Expr, declared: Declared, may_cut: bool) -> Expr {
    let data_type =
        TypeName { own: None, declared, is_array: value.data_type.element().is_some() }.data_type();
    match &value.kind {
        _ if declared.typmod() < 0 => value,
        ExprKind::Literal(literal) if let Ok(fitted) = fit(literal, declared, may_cut) => {
            Expr::literal(fitted, data_type)
        }
        _ => {
            let modifier = Expr::literal(i64::from(declared.typmod()), Type::Int64);
            Expr::call(&FIT, vec![value, modifier, Expr::literal(may_cut, Type::Bool)], data_type)
        }
    }
}

impl Binder<'_> {
    /// Binds `value::to`.
    pub(super) fn explicit_cast(&mut self, value: &ast::Expr, to: TypeName) -> Result<Expr> {
        let to = self.known_type(to)?;
        let data_type = to.data_type();
        if data_type.base() == Some(BaseType::RegClass)
            && let ast::Expr::Value(literal) = value
            && let ast::Value::SingleQuotedString(text) = &literal.value
        {
            let written = session::name_parts(text).join(".");
            let catalog = self.environment.catalog;
            if let Some(name) = crate::postgres::find(catalog, &written, self.search_path()) {
                self.note_class(literal.span.start, &name);
            }
        }
        let value = match (value, data_type.element()) {
            (ast::Expr::Array(array), Some(element)) => {
                let elements = array
                    .elem
                    .iter()
                    .map(|part| self.expr(part).and_then(|part| self.cast_to(part, element)));
                construct(elements.collect::<Result<_>>()?, data_type)
            }
            _ => self.expr(value).and_then(|value| self.cast_to(value, &data_type))?,
        };
        Ok(fitted(value, to.declared, true))
    }

    pub(super) fn cast_to(&mut self, value: Operand, to: &Type) -> Result<Expr> {
        let from = value.expr.data_type.clone();
        let converted = self.converted_at(value, to, Place::Explicit)?;
        converted.ok_or_else(|| {
            SqlState::CannotCoerce.error(format!(
                "cannot cast type {} to {}",
                name_of(&from),
                name_of(to)
            ))
        })
    }

    /// Returns `None` if the conversion does not exist, or does not happen in this place.
    pub(super) fn converted_at(
        &mut self,
        value: Operand,
        to: &Type,
        at: Place,
    ) -> Result<Option<Expr>> {
        match (given(&value), &value.form, &value.expr.kind) {
            // The Cloud Spanner API sends times, enums and addresses as strings.
            (Some(from), _, ExprKind::Parameter(_))
                if from.element() == Some(&Type::String)
                    && matches!(
                        to.element().and_then(Type::base),
                        Some(BaseType::Time | BaseType::Enum | BaseType::Inet)
                    ) =>
            {
                self.with_type(value.expr, to).map(Some)
            }
            // Only empty tables of the catalog have such OIDs, so no name is looked up.
            (Some(from), ..)
                if (from.base(), to.base(), at)
                    == (Some(BaseType::Oid), Some(BaseType::RegProc), Place::Explicit) =>
            {
                Ok(Some(
                    self.expanded_text(
                        "CASE WHEN a1 = 0 THEN '-' ELSE a1::text END::regproc",
                        vec![value.expr],
                    )?
                    .expr,
                ))
            }
            (Some(from), ..) if place(from, to).is_none_or(|needed| needed > at) => Ok(None),
            // A client names a relation or a type by its text, which the statement must look up.
            (None, Form::Null, ExprKind::Parameter(_))
                if matches!(
                    to.base(),
                    Some(BaseType::RegClass | BaseType::RegType | BaseType::RegNamespace)
                ) =>
            {
                self.with_type(Expr { data_type: Type::String, ..value.expr }, to).map(Some)
            }
            (None, Form::Null | Form::EmptyArray, ExprKind::Parameter(_)) => {
                Ok(Some(Expr { data_type: to.clone(), ..value.expr }))
            }
            (None, Form::Null, _) => Ok(Some(Expr::literal(Datum::Null, to.clone()))),
            (None, _, ExprKind::Literal(Datum::String(content)))
                if !is_relative(content) || !has_times(to) =>
            {
                self.literal_as(content, to).map(Some)
            }
            _ => self.with_type(value.expr, to).map(Some),
        }
    }

    fn type_oid(&mut self, name: &str) -> Result<i64> {
        Ok(oid_of(&self.known_type(type_name(name)?)?.data_type()).into())
    }

    fn literal_as(&mut self, content: &str, to: &Type) -> Result<Expr> {
        let is_number = content.parse::<u32>().is_ok();
        let base = to.element().unwrap_or(to).base();
        if let (Some(findings), Some(BaseType::Timestamptz)) = (&mut self.findings, base) {
            findings.times.push(content.to_owned());
        }
        match to.base() {
            Some(BaseType::RegType) if !is_number => {
                Ok(Expr::literal(self.type_oid(content)?, to.clone()))
            }
            None if to.element().and_then(Type::base) == Some(BaseType::RegType)
                && let Datum::Array(names) =
                    text::read(content, &Type::String.array(), &Context::new(None, 0, 0))? =>
            {
                let oids = names.iter().map(|name| match name {
                    Datum::String(name) => {
                        Ok(name.parse().or_else(|_| self.type_oid(name))?.into())
                    }
                    _ => Ok(Datum::Null),
                });
                Ok(Expr::literal(Datum::Array(oids.collect::<Result<_>>()?), to.clone()))
            }
            Some(BaseType::RegClass | BaseType::RegNamespace) if !is_number => {
                self.with_type(Expr::literal(content, Type::String), to)
            }
            _ => text::read(content, to, &Context::new(self.zone(), 0, 0))
                .map(|value| Expr::literal(value, to.clone())),
        }
    }

    /// A column keeps its values in a wider type without a call, so that it still finds its keys (G8).
    fn with_type(&mut self, value: Expr, to: &Type) -> Result<Expr> {
        use BaseType as B;
        let is_text =
            |data_type: &Type| data_type.base().is_some_and(|base| base.facts().category == 'S');
        let lookup = match (value.data_type.base(), to.base()) {
            _ if value.data_type == *to => return Ok(value),
            (Some(B::RegClass), _) if is_text(to) => Some(CLASS_NAME),
            (Some(B::RegType), _) if is_text(to) && self.has_enums() => {
                Some("format_type(a1, NULL)")
            }
            (Some(B::RegNamespace), _) if is_text(to) => Some(SCHEMA_NAME),
            (_, Some(B::RegClass)) if is_text(&value.data_type) => {
                Some("CASE WHEN a1 ~ '^[0-9]+$' THEN a1::oid::regclass ELSE to_regclass(a1) END")
            }
            (_, Some(B::RegNamespace)) if is_text(&value.data_type) => Some("to_regnamespace(a1)"),
            (_, Some(B::RegType)) if is_text(&value.data_type) => Some("to_regtype(a1)"),
            _ => None,
        };
        if let Some(lookup) = lookup {
            return self.shared(value.into(), |binder, value| {
                let found = binder.expanded_text(lookup, vec![value.expr.clone()])?;
                let found = binder.with_type(found.expr, to)?;
                Ok(Expr::call(&session::FOUND, vec![found, value.expr], to.clone()))
            });
        }
        let is_plain = matches!(
            value.kind,
            ExprKind::Column(_) | ExprKind::Parameter(_) | ExprKind::Literal(_)
        );
        Ok(match &value.kind {
            _ if keeps_values(&value.data_type, to) && is_plain => {
                Expr { data_type: to.clone(), ..value }
            }
            _ if keeps_values(&value.data_type, to) => {
                Expr::call(&RELABEL, vec![value], to.clone())
            }
            // A converted literal would hide that it depends on the time zone.
            _ if self.findings.is_some() && has_times(&value.data_type) => {
                Expr::call(&CAST, vec![value], to.clone())
            }
            ExprKind::Literal(literal)
                if !(is_text(&value.data_type) && has_times(to))
                    && let Ok(converted) =
                        cast(literal, &value.data_type, to, &Context::new(self.zone(), 0, 0)) =>
            {
                Expr::literal(converted, to.clone())
            }
            _ => Expr::call(&CAST, vec![value], to.clone()),
        })
    }
}

pub(super) fn has_times(data_type: &Type) -> bool {
    data_type.element().unwrap_or(data_type).base().is_some_and(|base| base.facts().category == 'D')
}

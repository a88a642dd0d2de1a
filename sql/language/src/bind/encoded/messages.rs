//! Builds protocol buffer messages: `NEW`, `REPLACE_FIELDS`, and assignments to fields.

use super::{Descriptors, with_proto};
use crate::bind::{Binder, implicit_name};
use crate::googlesql::bind::conversions::{convert, cost};
use crate::googlesql::bind::syntax;
use crate::googlesql::parse::expression::name_of;
use engine::tree::Expr;
use prost_types::FieldDescriptorProto;
use prost_types::field_descriptor_proto::{Label, Type as Kind};
use scalar::functions::protos::PROTO_SET;
use scalar::{Datum, Type};
use sqlparser::ast::{self, DataType};
use std::collections::BTreeSet;
use tables::{Error, Result};

impl Binder<'_> {
    /// Binds `NEW name(value AS field, …)`.
    pub(crate) fn new_message(
        &mut self,
        name: &ast::ObjectName,
        fields: &[&ast::Expr],
    ) -> Result<Expr> {
        let named = self.proto_named(&DataType::Custom(name.clone(), Vec::new()));
        let Some((name, Type::Bytes)) = named else {
            let message = format!("`{}` is not a message of the proto bundle", name_of(name));
            return Err(Error::type_error(message));
        };
        self.with_fields(Expr::literal(&b""[..], Type::Bytes), &name, fields, false)
    }

    /// Sets fields of `message`, unless it is not a message. An assignment fails for NULL.
    pub(crate) fn changed_message(
        &mut self,
        message: &Expr,
        fields: &[&ast::Expr],
        is_assignment: bool,
    ) -> Result<Option<Expr>> {
        let name = self.proto_of(message).filter(|_| message.data_type == Type::Bytes);
        let Some(name) = name.map(str::to_owned) else { return Ok(None) };
        self.with_fields(message.clone(), &name, fields, is_assignment).map(Some)
    }

    fn with_fields(
        &mut self,
        message: Expr,
        name: &str,
        fields: &[&ast::Expr],
        is_assignment: bool,
    ) -> Result<Expr> {
        let descriptors = self.whole_types(name)?;
        let mut operands = vec![message, Expr::literal(is_assignment, Type::Bool)];
        let mut seen: Vec<Vec<i32>> = Vec::new();
        for written in fields {
            let (value, path) = match written {
                ast::Expr::Named { expr, name } => (&**expr, Some(name.value.clone())),
                value => (*value, implicit_name(value).map(|name| name.value.clone())),
            };
            let path = path.ok_or_else(|| Error::syntax("a field needs `value AS field`"))?;
            let (numbers, field, rivals) = descriptors.path(name, &path)?;
            if seen.iter().any(|other| other.starts_with(&numbers) || numbers.starts_with(other)) {
                return Err(Error::type_error(format!("the field `{path}` is set twice")));
            }
            operands.extend([
                integers(&numbers),
                Expr::literal(field.r#type() as i64, Type::Int64),
                integers(&rivals),
                self.field_value(value, field, &descriptors)?,
            ]);
            seen.push(numbers);
        }
        Ok(with_proto(Expr::call(&PROTO_SET, operands, Type::Bytes), Some(name)))
    }

    /// Binds the new value of a field. The parser writes a message between braces as a STRUCT.
    fn field_value(
        &mut self,
        value: &ast::Expr,
        field: &FieldDescriptorProto,
        descriptors: &Descriptors,
    ) -> Result<Expr> {
        let inner = field.type_name().trim_start_matches('.');
        let is_repeated = field.label() == Label::Repeated;
        if let (ast::Expr::Struct { values, fields }, Kind::Message, false) =
            (value, field.r#type(), is_repeated)
            && fields.is_empty()
        {
            let empty = Expr::literal(&b""[..], Type::Bytes);
            return self.with_fields(empty, inner, &Vec::from_iter(values), false);
        }
        let (element, _) = descriptors.type_and_default(field)?;
        let of = if is_repeated { element.array() } else { element };
        let mut operand = syntax::adapted(self, value, &of)?;
        if field.r#type() == Kind::Enum {
            self.read_enum(&mut operand, inner)?;
        }
        let other = self.proto_of(&operand.expr).filter(|own| *own != inner);
        if other.is_some() || cost(&operand, &of).is_none() {
            let found = other.map_or_else(|| operand.expr.data_type.to_string(), str::to_owned);
            let message =
                format!("the field `{}` cannot have a value of type {found}", field.name());
            return Err(Error::type_error(message));
        }
        convert(operand, &of, self.zone())
    }
}

impl Descriptors {
    /// Follows a path such as `a.b` from a message. Returns the numbers of its fields, the last
    /// field, and the numbers of the other fields in the `oneof` of that.
    fn path<'d>(
        &'d self,
        mut message: &'d str,
        path: &str,
    ) -> Result<(Vec<i32>, &'d FieldDescriptorProto, Vec<i32>)> {
        let mut numbers = Vec::new();
        let mut names = path.split('.').map(|name| name.trim_matches('`')).peekable();
        loop {
            let name = names.next().unwrap_or_default();
            let fields = self.messages.get(message).map_or(&[][..], Vec::as_slice);
            let Some(field) = fields.iter().find(|field| field.name().eq_ignore_ascii_case(name))
            else {
                let message = format!("protocol buffer `{message}` has no field `{name}`");
                return Err(Error::type_error(message));
            };
            numbers.push(field.number());
            if names.peek().is_none() {
                let is_rival = |other: &&FieldDescriptorProto| {
                    other.oneof_index.is_some() && other.oneof_index == field.oneof_index
                };
                let rivals =
                    BTreeSet::from_iter(fields.iter().filter(is_rival).map(|own| own.number()));
                return Ok((numbers, field, Vec::from_iter(rivals)));
            }
            if field.r#type() != Kind::Message || field.label() == Label::Repeated {
                return Err(Error::type_error(format!(
                    "the field `{name}` is not a single message"
                )));
            }
            message = field.type_name().trim_start_matches('.');
        }
    }
}

fn integers(numbers: &[i32]) -> Expr {
    let numbers = Vec::from_iter(numbers.iter().map(|number| Datum::Int64((*number).into())));
    Expr::literal(numbers, Type::Int64.array())
}

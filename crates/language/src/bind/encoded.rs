//! Values that are BYTES to the engine, and have more structure: protocol buffer messages and lists
//! of tokens. The binder follows them from their columns.

use super::{Binder, Operand};
use crate::googlesql::search::tokenizer_of;
use crate::googlesql::syntax;
use base64::prelude::{BASE64_STANDARD, Engine};
use engine::tree::{Col, Expr, ExprKind};
use prost::Message;
use prost_types::field_descriptor_proto::{Label, Type as Kind};
use prost_types::{DescriptorProto, EnumDescriptorProto, FieldDescriptorProto, FileDescriptorSet};
use scalar::functions::arrays::{
    ARRAY_FIRST, ARRAY_LAST, OFFSET, ORDINAL, SAFE_OFFSET, SAFE_ORDINAL,
};
use scalar::functions::protos::{PROTO_FIELD, PROTO_HAS};
use scalar::{Datum, Type};
use sqlparser::ast::Ident;
use std::collections::BTreeMap;
use std::sync::Arc;
use tables::catalog::{Column, Object, Table};
use tables::internal::{Result, Tokenizer};
use tables::{Error, Value};

/// How many `TOKENLIST` columns may lie between one and its text.
const LISTS_DEPTH_MAX: usize = 4;

/// What the bytes of a column, or of its elements, mean.
pub(super) enum Encoded {
    /// Messages of the type with this name.
    Proto(String),
    /// The `TOKENLIST` at this position of a table.
    Tokens(Arc<Table>, usize),
}

/// The messages and enums of a bundle, by their full names.
#[derive(Default)]
struct Descriptors {
    messages: BTreeMap<String, Vec<FieldDescriptorProto>>,
    enums: BTreeMap<String, EnumDescriptorProto>,
}

impl Binder<'_> {
    /// Remembers that a column has messages of a protocol buffer type.
    pub(super) fn note_proto(&mut self, column: Col, name: Option<&str>) {
        self.encoded.extend(name.map(|name| (column, Encoded::Proto(name.to_owned()))));
    }

    /// The id and the tokenizer of a table's `TOKENLIST` column.
    pub(crate) fn tokens_of(&self, column: Col) -> Option<(u32, Tokenizer)> {
        let Encoded::Tokens(table, position) = self.encoded.get(&column)? else { return None };
        let declared = &table.columns()[*position];
        Some((declared.id, tokenizer(table, declared, LISTS_DEPTH_MAX)?))
    }

    /// The name of the protocol buffer type of a value, or of its elements.
    pub(super) fn proto_of<'e>(&'e self, expr: &'e Expr) -> Option<&'e str> {
        let elements = [&OFFSET, &ORDINAL, &SAFE_OFFSET, &SAFE_ORDINAL, &ARRAY_FIRST, &ARRAY_LAST];
        match &expr.kind {
            ExprKind::Column(column) => match self.encoded.get(column)? {
                Encoded::Proto(name) => Some(name),
                Encoded::Tokens(..) => None,
            },
            ExprKind::Call(function, of) if elements.contains(function) => self.proto_of(&of[0]),
            ExprKind::Call(function, of) if **function == PROTO_FIELD => match &of[4].kind {
                ExprKind::Literal(name) => name.text().ok(),
                _ => None,
            },
            _ => None,
        }
    }

    /// Binds `value.name`.
    pub(crate) fn member(&self, of: Operand, name: &Ident) -> Result<Operand> {
        let bundle = self.environment.catalog.objects.iter().find_map(Object::bundle);
        let message = self.proto_of(&of.expr).filter(|_| of.expr.of == Type::Bytes);
        let Some(message) = message.map(str::to_owned) else { return syntax::member(of, name) };
        let mut descriptors = Descriptors::default();
        let sets =
            bundle.map_or(&self.pinned[..], |bundle| std::slice::from_ref(&bundle.descriptors));
        sets.iter().try_for_each(|set| descriptors.read(set))?;
        let find = |name: &str| {
            descriptors
                .messages
                .get(&message)?
                .iter()
                .find(|field| field.name().eq_ignore_ascii_case(name))
        };
        let number =
            |field: &FieldDescriptorProto| Expr::literal(i64::from(field.number()), Type::Int64);
        if let Some(field) = find(&name.value) {
            let (element, default) = descriptors.type_and_default(field)?;
            let inner = matches!(field.r#type(), Kind::Message | Kind::Enum)
                .then(|| field.type_name().trim_start_matches('.'));
            let kind = Expr::literal(field.r#type() as i64, Type::Int64);
            let operands = vec![
                of.expr,
                number(field),
                kind,
                Expr::literal(default, element.clone()),
                Expr::literal(inner, Type::String),
            ];
            let result = if field.label() == Label::Repeated { element.array() } else { element };
            return Ok(Expr::call(&PROTO_FIELD, operands, result).into());
        }
        match name.value.to_lowercase().strip_prefix("has_").and_then(find) {
            Some(field) => {
                Ok(Expr::call(&PROTO_HAS, vec![of.expr, number(field)], Type::Bool).into())
            }
            None => Err(Error::type_error(format!(
                "protocol buffer `{message}` has no field `{}`",
                name.value
            ))),
        }
    }
}

fn tokenizer(table: &Table, column: &Column, depth: usize) -> Option<Tokenizer> {
    let expr = crate::parse::stored(&column.generated.as_ref()?.text).ok()?;
    tokenizer_of(&expr, &|name| {
        tokenizer(table, table.definition().column_named(name)?, depth.checked_sub(1)?)
    })
}

impl Descriptors {
    fn read(&mut self, text: &str) -> Result<()> {
        let set = BASE64_STANDARD
            .decode(text)
            .ok()
            .and_then(|bytes| FileDescriptorSet::decode(&bytes[..]).ok());
        for file in set.ok_or_else(|| Error::schema("the proto descriptors cannot be read"))?.file {
            let scope = file.package.map_or(String::new(), |package| package + ".");
            self.add(scope.trim_start_matches('.'), file.message_type, file.enum_type);
        }
        Ok(())
    }

    fn add(
        &mut self,
        scope: &str,
        messages: Vec<DescriptorProto>,
        enums: Vec<EnumDescriptorProto>,
    ) {
        self.enums.extend(enums.into_iter().map(|own| (format!("{scope}{}", own.name()), own)));
        for message in messages {
            let name = format!("{scope}{}", message.name());
            self.add(&format!("{name}."), message.nested_type, message.enum_type);
            self.messages.entry(name).or_default().extend(message.field);
        }
    }

    /// The type of one value of a field, and its value if it is not set.
    fn type_and_default(&self, field: &FieldDescriptorProto) -> Result<(Type, Datum)> {
        let declared = field.default_value.as_deref();
        let (of, empty) = match field.r#type() {
            Kind::Group => return Err(super::refusal("a group in a protocol buffer")),
            Kind::Message => return Ok((Type::Bytes, Datum::Null)),
            Kind::Bytes => {
                return Ok((Type::Bytes, declared.unwrap_or_default().as_bytes().into()));
            }
            Kind::Enum => {
                let values = self
                    .enums
                    .get(field.type_name().trim_start_matches('.'))
                    .into_iter()
                    .flat_map(|own| &own.value);
                let default =
                    { values }.find(|value| declared.is_none_or(|name| value.name() == name));
                return Ok((
                    Type::Int64,
                    default.map_or(0, |value| i64::from(value.number())).into(),
                ));
            }
            Kind::String => (Type::String, ""),
            Kind::Bool => (Type::Bool, "false"),
            Kind::Double => (Type::Float64, "0"),
            Kind::Float => (Type::Float32, "0"),
            _ => (Type::Int64, "0"),
        };
        let default = Value::try_parse(declared.unwrap_or(empty), &of.stored())?;
        Ok((of, (&default).into()))
    }
}

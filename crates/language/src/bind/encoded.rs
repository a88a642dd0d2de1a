//! Values that are BYTES to the engine, and have more structure: protocol buffer messages and lists
//! of tokens. The binder follows them from their columns.

use super::{Binder, Form, Operand};
use crate::googlesql::search::tokenizer_of;
use crate::googlesql::syntax;
use base64::prelude::{BASE64_STANDARD, Engine};
use engine::tree::{Col, Expr, ExprKind, SubqueryKind};
use prost::Message;
use prost_types::field_descriptor_proto::{Label, Type as Kind};
use prost_types::{DescriptorProto, EnumDescriptorProto, FieldDescriptorProto, FileDescriptorSet};
use scalar::functions::arrays::{
    ARRAY_FIRST, ARRAY_LAST, OFFSET, ORDINAL, SAFE_OFFSET, SAFE_ORDINAL,
};
use scalar::functions::protos::{ENUM_CAST, PROTO_AS, PROTO_FIELD, PROTO_HAS};
use scalar::{Datum, Type};
use sqlparser::ast::{ArrayElemTypeDef, DataType, Ident};
use std::collections::BTreeMap;
use std::sync::Arc;
use tables::catalog::{Bundle, Column, Object, ProtoKind, Table};
use tables::internal::{Result, TOKENLIST, Tokenizer};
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
        let name = name.filter(|name| *name != TOKENLIST);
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
            ExprKind::Column(column) => self.proto_in(*column),
            ExprKind::Call(function, of) if elements.contains(function) => self.proto_of(&of[0]),
            ExprKind::Call(function, of) if **function == PROTO_FIELD => literal_text(&of[4]),
            ExprKind::Call(function, of) if **function == PROTO_AS => literal_text(&of[1]),
            ExprKind::Let(_, parts) => self.proto_of(&parts[1]),
            ExprKind::Coalesce(values) => self.shared_proto(values.iter()),
            ExprKind::Case(arms) => {
                self.shared_proto(arms.iter().skip(1).step_by(2).chain(arms.last()))
            }
            ExprKind::Subquery(query) => match query.kind {
                SubqueryKind::Scalar(of) | SubqueryKind::Array(of) => self.proto_in(of),
                SubqueryKind::Exists => None,
            },
            _ => None,
        }
    }

    fn proto_in(&self, column: Col) -> Option<&str> {
        let Encoded::Proto(name) = self.encoded.get(&column)? else { return None };
        Some(name)
    }

    /// The protocol buffer type that all values have, apart from literals.
    fn shared_proto<'e>(&'e self, values: impl Iterator<Item = &'e Expr>) -> Option<&'e str> {
        let computed = values.filter(|value| !matches!(value.kind, ExprKind::Literal(_)));
        let mut names = computed.map(|value| self.proto_of(value));
        names.next()?.filter(|first| names.all(|name| name == Some(first)))
    }

    /// Gives a column the protocol buffer type of the value that it holds.
    pub(crate) fn pass_proto(&mut self, value: &Expr, column: Col) {
        let name = self.proto_of(value).map(str::to_owned);
        self.note_proto(column, name.as_deref());
    }

    /// Whether any message has known fields.
    pub(super) fn has_descriptors(&self) -> bool {
        !self.pinned.is_empty() || self.bundle().is_some()
    }

    /// The expressions that a table stores have no bundle.
    fn bundle(&self) -> Option<&Bundle> {
        self.environment.catalog.objects.iter().find_map(Object::bundle)
    }

    /// The name in the bundle, and the type of the values, if a cast names a protocol buffer type.
    pub(crate) fn proto_named(&self, written: &DataType) -> Option<(String, Type)> {
        match written {
            DataType::Array(ArrayElemTypeDef::AngleBracket(element)) => {
                let (name, of) = self.proto_named(element)?;
                of.element().is_none().then(|| (name, of.array()))
            }
            DataType::Custom(path, sizes) if sizes.is_empty() => {
                let parts = path.0.iter().map(|part| Some(&part.as_ident()?.value[..]));
                let name = parts.collect::<Option<Vec<&str>>>()?.join(".");
                let is_enum = *self.bundle()?.types.get(&name)? == ProtoKind::Enum;
                Some((name, if is_enum { Type::Int64 } else { Type::Bytes }))
            }
            _ => None,
        }
    }

    /// Casts a value to the type `name` of the bundle, whose values have the type `to`.
    pub(crate) fn to_proto(
        &self,
        of: Operand,
        name: &str,
        to: &Type,
        is_safe: bool,
    ) -> Result<Expr> {
        let is_null = matches!(of.form, Form::Null | Form::EmptyArray);
        let value = match self.enum_values(name)? {
            _ if is_null || of.expr.of == *to => syntax::cast(of, to, is_safe)?.expr,
            Some(values) if of.expr.of == Type::String && *to == Type::Int64 => {
                enum_cast(of.expr, name, &values, is_safe)
            }
            _ => return Err(Error::type_error(format!("{} cannot be cast to {name}", of.expr.of))),
        };
        Ok(with_proto(value, Some(name)))
    }

    /// Prepares a cast to a type outside the bundle. An enum becomes its name for `STRING`.
    pub(crate) fn without_proto(&self, of: Operand, to: &Type) -> Result<Operand> {
        let Some(name) = self.proto_of(&of.expr).map(str::to_owned) else { return Ok(of) };
        let has_name = of.expr.of == Type::Int64 && *to == Type::String;
        Ok(match self.enum_values(&name)?.filter(|_| has_name) {
            Some(values) => enum_cast(of.expr, &name, &values, false).into(),
            None => with_proto(of.expr, None).into(),
        })
    }

    /// Converts the strings among `others` to numbers, if `value` is an enum or an array of them.
    pub(crate) fn read_enums(&self, value: &Expr, others: &mut [Operand]) -> Result<()> {
        let Some(name) = self.proto_of(value) else { return Ok(()) };
        others.iter_mut().try_for_each(|other| self.read_enum(other, name))
    }

    /// Converts the strings among the operands to numbers, if another one is an enum.
    pub(crate) fn read_enums_among(&self, all: &mut [Operand]) -> Result<()> {
        let name = all.iter().find_map(|own| self.proto_of(&own.expr)).map(str::to_owned);
        name.map_or(Ok(()), |name| all.iter_mut().try_for_each(|own| self.read_enum(own, &name)))
    }

    /// Converts a literal or a parameter that is a string to a number, if `name` is an enum.
    pub(crate) fn read_enum(&self, text: &mut Operand, name: &str) -> Result<()> {
        if !matches!(text.form, Form::Text) || text.expr.of != Type::String {
            return Ok(());
        }
        let Some(values) = self.enum_values(name)? else { return Ok(()) };
        let Some(wanted) = literal_text(&text.expr) else {
            *text = enum_cast(text.expr.clone(), name, &values, false).into();
            return Ok(());
        };
        let unknown = || Error::type_error(format!("enum `{name}` has no value `{wanted}`"));
        let known = values.value.iter().find(|own| own.name() == wanted).ok_or_else(unknown)?;
        *text = Expr::literal(i64::from(known.number()), Type::Int64).into();
        Ok(())
    }

    fn enum_values(&self, name: &str) -> Result<Option<EnumDescriptorProto>> {
        let mut descriptors = Descriptors::default();
        self.bundle().map_or(Ok(()), |bundle| descriptors.read(&bundle.descriptors))?;
        Ok(descriptors.enums.remove(name))
    }

    /// Binds `value.name`.
    pub(crate) fn member(&self, of: Operand, name: &Ident) -> Result<Operand> {
        let message = self.proto_of(&of.expr).filter(|_| of.expr.of == Type::Bytes);
        let Some(message) = message.map(str::to_owned) else { return syntax::member(of, name) };
        let mut descriptors = Descriptors::default();
        let sets = self
            .bundle()
            .map_or(&self.pinned[..], |bundle| std::slice::from_ref(&bundle.descriptors));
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

fn with_proto(value: Expr, name: Option<&str>) -> Expr {
    let of = value.of.clone();
    Expr::call(&PROTO_AS, vec![value, Expr::literal(name, Type::String)], of)
}

/// Removes casts that change only the protocol buffer type, so that the planner sees the column.
pub(crate) fn plain(mut value: Expr) -> Expr {
    while matches!(&value.kind, ExprKind::Call(function, _) if **function == PROTO_AS) {
        value = value.operands()[0].clone();
    }
    value
}

fn literal_text(expr: &Expr) -> Option<&str> {
    let ExprKind::Literal(value) = &expr.kind else { return None };
    value.text().ok()
}

/// Converts a name of an enum to its number, or a number to its name.
fn enum_cast(of: Expr, name: &str, values: &EnumDescriptorProto, is_safe: bool) -> Expr {
    let pairs = values.value.iter().map(|own| (own.name().into(), i64::from(own.number()).into()));
    let (names, numbers): (Vec<Datum>, Vec<Datum>) = pairs.unzip();
    let to = if of.of == Type::String { Type::Int64 } else { Type::String };
    let operands = vec![
        of,
        Expr::literal(name, Type::String),
        Expr::literal(names, Type::String.array()),
        Expr::literal(numbers, Type::Int64.array()),
    ];
    let call = if is_safe { ExprKind::SafeCall } else { ExprKind::Call };
    Expr { kind: call(&ENUM_CAST, operands), of: to }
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

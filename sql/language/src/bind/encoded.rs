//! Values that are BYTES to the engine, and have more structure: protocol buffer messages and lists
//! of tokens. The binder follows them from their columns.

mod messages;

use super::{Binder, Form, Operand};
use crate::googlesql::bind::search::tokenizer_of;
use crate::googlesql::bind::syntax;
use base64::prelude::{BASE64_STANDARD, Engine};
use engine::tree::{Col, Expr, ExprKind, SubqueryKind};
use prost::Message;
use prost_types::field_descriptor_proto::{Label, Type as Kind};
use prost_types::{
    DescriptorProto, EnumDescriptorProto, FieldDescriptorProto, FileDescriptorProto,
    FileDescriptorSet,
};
use scalar::functions::arrays::{
    ARRAY_CONCAT, ARRAY_FIRST, ARRAY_LAST, ARRAY_MAX, ARRAY_MIN, ARRAY_REVERSE, ARRAY_SLICE,
    OFFSET, ORDINAL, SAFE_OFFSET, SAFE_ORDINAL,
};
use scalar::functions::operators::{ARRAY, GREATEST, LEAST, NULLIF, STRUCT};
use scalar::functions::protos::{ENUM_CAST, PROTO_AS, PROTO_FIELD, PROTO_HAS, PROTO_TEXT};
use scalar::{Datum, Field, Function, Type};
use sqlparser::ast::{ArrayElemTypeDef, DataType, Ident};
use std::collections::BTreeMap;
use std::sync::Arc;
use tables::Result;
use tables::catalog::{Bundle, Column, Object, ProtoKind, Table};
use tables::search::Tokenizer;
use tables::{Error, Value};

/// How many `TOKENLIST` columns may lie between one and its text.
const LISTS_DEPTH_MAX: usize = 4;
/// The functions that return values of their first argument.
#[rustfmt::skip]
static FROM_FIRST: [&Function; 11] = [
    &OFFSET, &ORDINAL, &SAFE_OFFSET, &SAFE_ORDINAL, &ARRAY_FIRST, &ARRAY_LAST, &ARRAY_MAX,
    &ARRAY_MIN, &ARRAY_REVERSE, &ARRAY_SLICE, &NULLIF,
];
/// The functions that return values of any argument.
static FROM_ALL: [&Function; 4] = [&ARRAY, &ARRAY_CONCAT, &GREATEST, &LEAST];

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

    /// Whether a value is a `TOKENLIST` column that a search index has.
    pub(crate) fn has_search_index(&self, value: &Expr) -> bool {
        let encoded = value.as_column().and_then(|column| self.encoded.get(&column));
        let Some(Encoded::Tokens(table, position)) = encoded else { return false };
        let mut searches = table.declared_indexes().flat_map(|index| &index.definition().search);
        searches.any(|search| search.lists.contains(&table.columns()[*position].id))
    }

    /// The name of the protocol buffer type of a value, or of its elements.
    pub(super) fn proto_of<'e>(&'e self, expr: &'e Expr) -> Option<&'e str> {
        match &expr.kind {
            ExprKind::Column(column) => self.proto_in(*column),
            ExprKind::Call(function, arguments) if FROM_FIRST.contains(function) => {
                self.proto_of(&arguments[0])
            }
            ExprKind::Call(function, arguments) if FROM_ALL.contains(function) => {
                self.shared_proto(arguments.iter())
            }
            ExprKind::Call(function, arguments) if **function == PROTO_FIELD => {
                literal_text(&arguments[4])
            }
            ExprKind::Call(function, arguments) if **function == PROTO_AS => {
                literal_text(&arguments[1])
            }
            ExprKind::Let(_, parts) => self.proto_of(&parts[1]),
            ExprKind::Coalesce(values) => self.shared_proto(values.iter()),
            ExprKind::Case(arms) => {
                self.shared_proto(arms.iter().skip(1).step_by(2).chain(arms.last()))
            }
            ExprKind::Subquery(query) => match query.kind {
                SubqueryKind::Scalar(column) | SubqueryKind::Array(column) => self.proto_in(column),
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
                let (name, data_type) = self.proto_named(element)?;
                data_type.element().is_none().then(|| (name, data_type.array()))
            }
            DataType::Custom(path, sizes) if sizes.is_empty() => {
                let parts = path.0.iter().map(|part| Some(&part.as_ident()?.value[..]));
                let name = parts.collect::<Option<Vec<&str>>>()?.join(".");
                let is_enum = match self.bundle() {
                    Some(bundle) => *bundle.types.get(&name)? == ProtoKind::Enum,
                    None => {
                        let kept = self.whole_types(&name).ok()?;
                        let is_enum = kept.enums.contains_key(&name);
                        (is_enum || kept.messages.contains_key(&name)).then_some(is_enum)?
                    }
                };
                Some((name, if is_enum { Type::Int64 } else { Type::Bytes }))
            }
            _ => None,
        }
    }

    /// Casts a value to the type `name` of the bundle, whose values have the type `to`.
    pub(crate) fn to_proto(
        &self,
        operand: Operand,
        name: &str,
        to: &Type,
        is_safe: bool,
    ) -> Result<Expr> {
        let is_null = matches!(operand.form, Form::Null | Form::EmptyArray);
        let value = match self.enum_values(name)? {
            _ if is_null || operand.expr.data_type == *to => {
                syntax::cast(operand, to, is_safe)?.expr
            }
            Some(values) if operand.expr.data_type == Type::String && *to == Type::Int64 => {
                enum_cast(operand.expr, name, &values, is_safe)
            }
            _ => {
                return Err(Error::type_error(format!(
                    "{} cannot be cast to {name}",
                    operand.expr.data_type
                )));
            }
        };
        Ok(with_proto(value, Some(name)))
    }

    /// Prepares a cast to a type outside the bundle. For `STRING`, an enum becomes its name, and a
    /// message its text form.
    pub(crate) fn without_proto(
        &self,
        operand: Operand,
        to: &Type,
        is_safe: bool,
    ) -> Result<Operand> {
        if self.proto_of(&operand.expr).is_none() {
            return Ok(operand);
        }
        if *to == shaped(&operand.expr.data_type, Type::String)
            && let Some(text) = self.spelled(&operand.expr, &Type::String, is_safe)?
        {
            return Ok(text.into());
        }
        Ok(with_proto(operand.expr, None).into())
    }

    /// Converts the enums in an operand to their names, for a function that writes any value as `to`:
    /// STRING or JSON. For STRING, messages become their text form.
    pub(crate) fn spell(&self, operand: &mut Operand, to: &Type) -> Result<()> {
        if let Some(spelled) = self.spelled(&operand.expr, to, false)? {
            *operand = spelled.into();
        }
        Ok(())
    }

    /// Returns `None` if the value has nothing to convert.
    fn spelled(&self, value: &Expr, to: &Type, is_safe: bool) -> Result<Option<Expr>> {
        let Some(name) = self.proto_of(value) else { return self.spelled_parts(value, to) };
        let result = shaped(&value.data_type, to.clone());
        if value.data_type == shaped(&value.data_type, Type::Int64) {
            let cast = |values| Expr {
                data_type: result,
                ..enum_cast(value.clone(), name, &values, false)
            };
            return Ok(self.enum_values(name)?.map(cast));
        }
        if *to != Type::String {
            return Ok(None);
        }
        let Some(members) = self.whole_types(name)?.members(name) else { return Ok(None) };
        let operands = vec![value.clone(), Expr::literal(name, Type::String), members];
        let call = if is_safe { ExprKind::SafeCall } else { ExprKind::Call };
        Ok(Some(Expr { kind: call(&PROTO_TEXT, operands), data_type: result }))
    }

    /// Like [`spelled`](Self::spelled), for the fields of a STRUCT that is built in place.
    fn spelled_parts(&self, value: &Expr, to: &Type) -> Result<Option<Expr>> {
        let (mut parts, mut fields) = match (&value.kind, &value.data_type) {
            (ExprKind::Call(function, parts), Type::Struct(fields)) if **function == STRUCT => {
                (parts.clone(), fields.to_vec())
            }
            _ => return Ok(None),
        };
        for (part, field) in parts.iter_mut().zip(&mut fields) {
            if let Some(spelled) = self.spelled(part, to, false)? {
                field.of = spelled.data_type.clone();
                *part = spelled;
            }
        }
        let result = Type::Struct(fields.into());
        Ok((result != value.data_type).then(|| Expr::call(&STRUCT, parts, result)))
    }

    /// Converts the strings among `others` to numbers, if `value` is an enum or an array of them.
    pub(crate) fn read_enums(&self, value: &Expr, others: &mut [Operand]) -> Result<()> {
        let Some(name) = self.proto_of(value) else { return Ok(()) };
        others.iter_mut().try_for_each(|operand| self.read_enum(operand, name))
    }

    /// Converts the strings among the operands to numbers, if another one is an enum.
    pub(crate) fn read_enums_among(&self, all: &mut [Operand]) -> Result<()> {
        let name = all.iter().find_map(|operand| self.proto_of(&operand.expr)).map(str::to_owned);
        name.map_or(Ok(()), |name| {
            all.iter_mut().try_for_each(|operand| self.read_enum(operand, &name))
        })
    }

    /// Converts a literal or a parameter that is a string to a number, if `name` is an enum.
    pub(crate) fn read_enum(&self, text: &mut Operand, name: &str) -> Result<()> {
        if !matches!(text.form, Form::Text) || text.expr.data_type != Type::String {
            return Ok(());
        }
        let Some(values) = self.enum_values(name)? else { return Ok(()) };
        let Some(wanted) = literal_text(&text.expr) else {
            *text = enum_cast(text.expr.clone(), name, &values, false).into();
            return Ok(());
        };
        let unknown = || Error::type_error(format!("enum `{name}` has no value `{wanted}`"));
        let known =
            values.value.iter().find(|variant| variant.name() == wanted).ok_or_else(unknown)?;
        *text = Expr::literal(i64::from(known.number()), Type::Int64).into();
        Ok(())
    }

    fn enum_values(&self, name: &str) -> Result<Option<EnumDescriptorProto>> {
        Ok(self.whole_types(name)?.enums.remove(name))
    }

    /// The descriptors that have all names of their types. Notes that those of `name` are needed.
    fn whole_types(&self, name: &str) -> Result<Descriptors> {
        self.proto_names.borrow_mut().push(name.to_owned());
        // In the descriptors that a column keeps, a file without a name is only an extract.
        self.descriptors(|file| self.bundle().is_some() || file.name.is_some())
    }

    fn descriptors(&self, is_wanted: impl Fn(&FileDescriptorProto) -> bool) -> Result<Descriptors> {
        let mut descriptors = Descriptors::default();
        let sets = self
            .bundle()
            .map_or(&self.pinned[..], |bundle| std::slice::from_ref(&bundle.descriptors));
        sets.iter().try_for_each(|set| descriptors.read(set, &is_wanted))?;
        Ok(descriptors)
    }

    /// Binds `value.name`.
    pub(crate) fn member(&self, operand: Operand, name: &Ident) -> Result<Operand> {
        let message =
            self.proto_of(&operand.expr).filter(|_| operand.expr.data_type == Type::Bytes);
        let Some(message) = message.map(str::to_owned) else {
            return syntax::member(operand, name);
        };
        let descriptors = self.descriptors(|_| true)?;
        let find = |name: &str| {
            let mut fields = descriptors.messages.get(&message)?.iter();
            let field = fields.find(|field| field.name().eq_ignore_ascii_case(name))?;
            self.proto_names.borrow_mut().push(format!("{message}.{}", field.name()));
            Some(field)
        };
        let number =
            |field: &FieldDescriptorProto| Expr::literal(i64::from(field.number()), Type::Int64);
        if let Some(field) = find(&name.value) {
            let (element, default) = descriptors.type_and_default(field)?;
            let inner = matches!(field.r#type(), Kind::Message | Kind::Enum)
                .then(|| field.type_name().trim_start_matches('.'));
            let kind = Expr::literal(field.r#type() as i64, Type::Int64);
            let operands = vec![
                operand.expr,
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
                Ok(Expr::call(&PROTO_HAS, vec![operand.expr, number(field)], Type::Bool).into())
            }
            None => Err(Error::type_error(format!(
                "protocol buffer `{message}` has no field `{}`",
                name.value
            ))),
        }
    }
}

/// The type `element`, or an array of it if `model` is an array.
fn shaped(model: &Type, element: Type) -> Type {
    if model.element().is_some() { element.array() } else { element }
}

fn with_proto(value: Expr, name: Option<&str>) -> Expr {
    let data_type = value.data_type.clone();
    Expr::call(&PROTO_AS, vec![value, Expr::literal(name, Type::String)], data_type)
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
fn enum_cast(value: Expr, name: &str, values: &EnumDescriptorProto, is_safe: bool) -> Expr {
    let pairs = values
        .value
        .iter()
        .map(|variant| (variant.name().into(), i64::from(variant.number()).into()));
    let (names, numbers): (Vec<Datum>, Vec<Datum>) = pairs.unzip();
    let to = if value.data_type == Type::String { Type::Int64 } else { Type::String };
    let operands = vec![
        value,
        Expr::literal(name, Type::String),
        Expr::literal(names, Type::String.array()),
        Expr::literal(numbers, Type::Int64.array()),
    ];
    let call = if is_safe { ExprKind::SafeCall } else { ExprKind::Call };
    Expr { kind: call(&ENUM_CAST, operands), data_type: to }
}

fn tokenizer(table: &Table, column: &Column, depth: usize) -> Option<Tokenizer> {
    let expr = super::indexes::formula(column)?;
    tokenizer_of(&expr, &|name| {
        tokenizer(table, table.definition().column_named(name)?, depth.checked_sub(1)?)
    })
}

impl Descriptors {
    fn read(&mut self, text: &str, is_wanted: impl Fn(&FileDescriptorProto) -> bool) -> Result<()> {
        let set = BASE64_STANDARD
            .decode(text)
            .ok()
            .and_then(|bytes| FileDescriptorSet::decode(&bytes[..]).ok());
        let set = set.ok_or_else(|| Error::schema("the proto descriptors cannot be read"))?;
        for file in set.file.into_iter().filter(is_wanted) {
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
        self.enums.extend(
            enums
                .into_iter()
                .map(|descriptor| (format!("{scope}{}", descriptor.name()), descriptor)),
        );
        for message in messages {
            let name = format!("{scope}{}", message.name());
            self.add(&format!("{name}."), message.nested_type, message.enum_type);
            self.messages.entry(name).or_default().extend(message.field);
        }
    }

    /// The last argument of [`PROTO_TEXT`], or `None` if the message is not described.
    fn members(mut self, message: &str) -> Option<Expr> {
        self.messages.get(message)?;
        let mut members: BTreeMap<(String, i32), [Datum; 4]> = BTreeMap::new();
        let mut open = vec![message.to_owned()];
        while let Some(owner) = open.pop() {
            let mut add = |number, name: &str, kind: Kind, inner: &str, is_repeated: bool| {
                let member = [name.into(), (kind as i64).into(), inner.into(), is_repeated.into()];
                members.entry((owner.clone(), number)).or_insert(member);
            };
            for field in self.messages.remove(&owner).unwrap_or_default() {
                let inner = field.type_name().trim_start_matches('.');
                let is_repeated = field.label() == Label::Repeated;
                add(field.number(), field.name(), field.r#type(), inner, is_repeated);
                open.push(inner.to_owned());
            }
            for value in self.enums.remove(&owner).unwrap_or_default().value {
                add(value.number(), value.name(), Kind::Enum, "", false);
            }
        }
        let rows = members.into_iter().map(|((owner, number), rest)| {
            Datum::Struct(
                [owner.into(), i64::from(number).into()].into_iter().chain(rest).collect(),
            )
        });
        let types =
            [Type::String, Type::Int64, Type::String, Type::Int64, Type::String, Type::Bool];
        let fields = types.map(|data_type| Field { name: String::new(), of: data_type });
        Some(Expr::literal(rows.collect::<Vec<Datum>>(), Type::Struct(fields.into()).array()))
    }

    /// The type of one value of a field, and its value if it is not set.
    fn type_and_default(&self, field: &FieldDescriptorProto) -> Result<(Type, Datum)> {
        let declared = field.default_value.as_deref();
        let (data_type, empty) = match field.r#type() {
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
                    .flat_map(|descriptor| &descriptor.value);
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
        let default = Value::parse(declared.unwrap_or(empty), &data_type.stored())?;
        Ok((data_type, (&default).into()))
    }
}

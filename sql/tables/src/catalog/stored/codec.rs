//! Where the JSON of a catalog row differs from its type.

use crate::catalog::{Column, Formula, ZoneSource};
use crate::value::{Element, Type};
use serde::ser::Error as _;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

/// A `TOKENLIST` is stored as `BYTES(MAX)`, with this name of a protocol buffer type.
const TOKENLIST: &str = "$TOKENLIST";

/// Whether a field is left out.
pub(crate) fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

/// Writes the members of all objects in a value in the order of their names, as level 5 does.
pub(crate) fn sorted<S: Serializer>(value: &impl Serialize, to: S) -> Result<S::Ok, S::Error> {
    let mut json = serde_json::to_value(value).map_err(S::Error::custom)?;
    json.sort_all_objects();
    json.serialize(to)
}

/// The stored name of a column's protocol buffer type.
pub(crate) fn stored_proto(data_type: Type, proto: &Option<String>) -> Option<String> {
    if data_type.has_tokens() { Some(TOKENLIST.to_owned()) } else { proto.clone() }
}

/// The inverse of [`stored_proto`] and [`Type::stored`].
pub(crate) fn restore_tokens(data_type: &mut Type, proto: &mut Option<String>) {
    if proto.take_if(|name| name == TOKENLIST).is_some() {
        let is_array = matches!(data_type, Type::Array(_));
        *data_type = if is_array { Type::Array(Element::TokenList) } else { Type::TokenList };
    }
}

impl Serialize for Column {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        let proto = stored_proto(self.data_type, &self.proto);
        Column::serialize(&Column { proto, ..self.clone() }, to)
    }
}

impl<'d> Deserialize<'d> for Column {
    fn deserialize<D: Deserializer<'d>>(from: D) -> Result<Column, D::Error> {
        let mut column = Column::deserialize(from)?;
        restore_tokens(&mut column.data_type, &mut column.proto);
        if let Some(former) = column.unchecked.as_mut().filter(|_| column.data_type.has_tokens()) {
            former.data_type = column.data_type;
        }
        Ok(column)
    }
}

/// A [`Formula`] whose zone is a mark in its text.
#[derive(Serialize, Deserialize)]
pub(crate) struct StoredFormula {
    text: String,
    #[serde(default, skip_serializing_if = "is_default")]
    uses: Vec<u32>,
}

impl From<Formula> for StoredFormula {
    fn from(Formula { text, zone, uses }: Formula) -> StoredFormula {
        StoredFormula { text: zone.mark(text), uses }
    }
}

impl From<StoredFormula> for Formula {
    fn from(StoredFormula { text, uses }: StoredFormula) -> Formula {
        let (text, zone) = ZoneSource::split(&text);
        Formula { text, zone, uses }
    }
}

//! The properties of level 5 for which the released structs have no field.
//!
//! Each is an entry of the struct's [`Unknown`] map, so it is stored like a field. Only this module
//! knows the names.

use super::stream::Watch;
use super::{Column, Definition, Index, Phase, Unknown};
use crate::value::{Element, Type, Value};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

/// Options without an effect, as names and values in their declared order.
pub type Options = Vec<(String, String)>;

/// The name of the type `TOKENLIST` in [`Column::proto`]. No declared name has a dollar sign.
pub const TOKENLIST: &str = "$TOKENLIST";

const NANOS: &str = "nanos";
const FIELDS: &str = "fields";
const OPTIONS: &str = "options";
const LOOSE: &str = "without_parent";
const PARENT_RULE: &str = "parent_rule";
const STREAMS: &str = "streams";
const FILTER: &str = "where";
const SEARCH: &str = "search";

/// The rule that each row has a parent row, if it was added to an existing table.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ParentRule {
    /// The id of the job that checks the stored rows.
    pub id: u32,
    pub phase: Phase,
}

/// The clauses of `CREATE SEARCH INDEX`, with the ids of their columns.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[doc(hidden)]
pub struct Search {
    /// The `TOKENLIST` columns.
    pub lists: Vec<u32>,
    /// `STORING`. Like the next three, it does not change the entries.
    pub storing: Vec<u32>,
    /// `PARTITION BY`.
    pub partition: Vec<u32>,
    /// `ORDER BY`, and whether each column is `DESC`.
    pub order: Vec<(u32, bool)>,
    /// The table of `INTERLEAVE IN`.
    pub interleaved_in: Option<u32>,
}

pub(crate) fn get<T: DeserializeOwned>(map: &Unknown, name: &str) -> Option<T> {
    T::deserialize(map.get(name)?).ok()
}

pub(crate) fn set<T: Serialize>(map: &mut Unknown, name: &str, value: Option<T>) {
    match value {
        Some(value) => {
            map.insert(name.into(), serde_json::to_value(value).expect("keys are text"));
        }
        None => drop(map.remove(name)),
    }
}

/// The options of a table, column or index.
pub fn options_of(map: &Unknown) -> Options {
    get(map, OPTIONS).unwrap_or_default()
}

/// Sets options. One without a value is removed.
pub(crate) fn change_options(options: &mut Options, changes: &[(String, Option<String>)]) {
    for (name, value) in changes {
        options.retain(|(own, _)| own != name);
        options.extend(value.clone().map(|value| (name.clone(), value)));
    }
}

/// Like [`change_options`], for a table, column or index.
pub(crate) fn set_options(map: &mut Unknown, changes: &[(String, Option<String>)]) {
    let mut options = options_of(map);
    change_options(&mut options, changes);
    set(map, OPTIONS, Some(options).filter(|options| !options.is_empty()));
}

#[doc(hidden)]
impl Column {
    /// Whether the column's timestamps keep nanoseconds.
    pub fn has_nanos(&self) -> bool {
        !self.unknown.is_empty() && self.unknown.contains_key(NANOS)
    }

    /// Sets the precision of a column that has no values yet. Other types are left as they are.
    pub(crate) fn set_nanos(&mut self, has_nanos: bool) {
        let has_times = matches!(self.data_type, Type::Timestamp | Type::Array(Element::Timestamp));
        set(&mut self.unknown, NANOS, (has_times && has_nanos).then_some(true));
    }

    /// The descriptors of the protocol buffer fields that the table's expressions read, in base64.
    pub fn fields(&self) -> Option<&str> {
        self.unknown.get(FIELDS)?.as_str()
    }

    pub(crate) fn set_fields(&mut self, descriptors: Option<String>) {
        set(&mut self.unknown, FIELDS, descriptors);
    }

    /// Whether the column has the type `TOKENLIST`. Its values are stored as BYTES.
    pub fn is_tokenlist(&self) -> bool {
        self.proto.as_deref() == Some(TOKENLIST)
    }

    /// Converts a value to the column's type and precision, and checks its length.
    ///
    /// # Errors
    /// The value does not fit the type.
    pub fn coerce(&self, mut value: Value) -> crate::error::Result<Value> {
        if self.has_nanos() {
            value = value.read_times()?;
        } else if matches!(self.data_type, Type::Timestamp | Type::Array(Element::Timestamp)) {
            value.drop_nanos();
        }
        value.coerce(&self.data_type)
    }
}

#[doc(hidden)]
impl Index {
    /// The ids of the columns in `WHERE … IS NOT NULL`.
    pub fn filter(&self) -> Vec<u32> {
        get(&self.unknown, FILTER).unwrap_or_default()
    }

    pub(crate) fn set_filter(&mut self, columns: Vec<u32>) {
        set(&mut self.unknown, FILTER, Some(columns).filter(|columns| !columns.is_empty()));
    }

    /// Whether `WHERE` omits other rows than `NULL_FILTERED` does.
    fn has_own_filter(&self) -> bool {
        let is_implied =
            |id: &u32| self.null_filtered && self.key.iter().any(|part| part.column == *id);
        !self.filter().iter().all(is_implied)
    }

    /// Whether some rows may have no entry.
    pub fn is_sparse(&self) -> bool {
        self.null_filtered || self.unknown.contains_key(FILTER)
    }

    /// The clauses of a search index. `None` for an ordinary one.
    pub fn search(&self) -> Option<Search> {
        get(&self.unknown, SEARCH)
    }

    pub(crate) fn set_search(&mut self, search: Search) {
        set(&mut self.unknown, SEARCH, Some(search));
    }
}

#[doc(hidden)]
impl Definition {
    /// Whether the table is interleaved without `PARENT`, so that its rows need no parent row.
    pub fn is_loose(&self) -> bool {
        self.unknown.contains_key(LOOSE)
    }

    pub(crate) fn set_loose(&mut self, is_loose: bool) {
        set(&mut self.unknown, LOOSE, is_loose.then_some(true));
        self.set_parent_rule(None);
    }

    pub(crate) fn parent_rule(&self) -> Option<ParentRule> {
        get(&self.unknown, PARENT_RULE)
    }

    pub(crate) fn set_parent_rule(&mut self, rule: Option<ParentRule>) {
        set(&mut self.unknown, PARENT_RULE, rule);
    }

    /// What the change streams record of this table (F1).
    pub(crate) fn watches(&self) -> Vec<Watch> {
        get(&self.unknown, STREAMS).unwrap_or_default()
    }

    pub(crate) fn set_watches(&mut self, watches: Vec<Watch>) {
        set(&mut self.unknown, STREAMS, Some(watches).filter(|watches| !watches.is_empty()));
    }

    /// Whether an older program would read or write the table wrongly.
    pub(super) fn needs_level_5(&self) -> bool {
        let is_new = |column: &Column| {
            column.has_nanos()
                || column.is_tokenlist()
                || column.fields().is_some()
                || (column.sequence.is_some() && column.default.is_some())
        };
        [LOOSE, PARENT_RULE, STREAMS].iter().any(|name| self.unknown.contains_key(*name))
            || self.columns.iter().any(is_new)
            || self.indexes.iter().any(Index::has_own_filter)
    }
}

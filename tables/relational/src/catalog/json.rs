//! Helpers for the JSON of catalog rows.

use serde::ser::Error as _;
use serde::{Serialize, Serializer};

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

//! The types of `CREATE TYPE … AS ENUM` (G41). A value is stored as its label.

use super::{BaseType, Declared, Modifier};
use crate::error::{Result, SqlState};
use parking_lot::Mutex;
use serde::{Deserialize, Deserializer, Serialize};
use std::collections::BTreeSet;

/// One version of a type.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Enum {
    /// The id of its object.
    pub id: u32,
    /// The name, with its schema.
    pub name: String,
    /// The values, in their order.
    pub labels: Vec<String>,
}

/// The process's one copy of an [`Enum`], which lets types be `Copy`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct Interned(&'static Enum);

impl From<Enum> for Interned {
    fn from(new: Enum) -> Interned {
        static ALL: Mutex<BTreeSet<&'static Enum>> = Mutex::new(BTreeSet::new());
        let mut all = ALL.lock();
        let kept = all.get(&new).copied().unwrap_or_else(|| Box::leak(Box::new(new)));
        all.insert(kept);
        Interned(kept)
    }
}

impl<'de> Deserialize<'de> for Interned {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Interned, D::Error> {
        Enum::deserialize(from).map(Interned::from)
    }
}

impl From<Enum> for Declared {
    fn from(of: Enum) -> Declared {
        Declared { base: BaseType::Enum, modifier: Some(Modifier::Enum(of.into())) }
    }
}

impl Declared {
    /// The labels and the name, if this is an enum.
    pub fn as_enum(self) -> Option<&'static Enum> {
        if let Some(Modifier::Enum(Interned(of))) = self.modifier { Some(of) } else { None }
    }
}

impl Enum {
    /// The position of a label.
    ///
    /// # Errors
    /// If the type lacks it.
    pub fn rank(&self, label: &str) -> Result<usize> {
        self.labels.iter().position(|own| own == label).ok_or_else(|| {
            SqlState::InvalidTextRepresentation
                .error(format!("invalid input value for enum {}: \"{label}\"", self.name))
        })
    }
}

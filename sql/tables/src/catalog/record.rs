//! A catalog row, which holds one table's definitions and says when each is in force.
//!
//! ```text
//!   commit s                        from
//!   ───┬─────────────────────────────┬──────────────▶ timestamps
//!      │ before                      │ after
//! ```
//! The definition `before` applies at timestamps earlier than `from`, and `after` applies at `from`
//! and later. A missing definition means that the table does not exist at that time. A record
//! without `after` is kept until the dropped table's rows are deleted.
//!
//! A record is stored as JSON. A reader preserves fields that it does not know (E7). A row that does
//! not begin with `{` has the encoding of [level 1](super::stored::v1).

use super::Dialect;
use super::definition::{Definition, Unknown};
use super::stored::meaning::Conversion;
use super::stored::v1;
use crate::{Error, Result};
use proto::{codec, level};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use truetime::Timestamp;

/// The levels that a program must support.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Needs {
    /// The level required to read the record and the table's rows.
    pub read: u32,
    /// The level required to write the table's rows.
    pub write: u32,
}

impl Needs {
    /// What every program supports.
    pub(crate) const LEAST: Needs = Needs { read: level::OLDEST, write: level::OLDEST };

    /// Combines two requirements by taking the higher read level and the higher write level.
    pub(super) fn and(self, other: Needs) -> Needs {
        Needs { read: self.read.max(other.read), write: self.write.max(other.write) }
    }
}

/// The definitions of a table before and after a timestamp.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Record {
    /// The levels that a program must support to use the table.
    pub needs: Needs,
    /// The definition before `from`.
    pub before: Option<Definition>,
    /// The timestamp at which `after` takes effect. [`Timestamp::MIN`] means as soon as this record
    /// commits.
    pub from: Timestamp,
    /// The definition at and after `from`.
    pub after: Option<Definition>,
    /// Fields written by newer programs; see [`Unknown`].
    #[serde(flatten)]
    pub unknown: Unknown,
}

/// The part of a record that is read first, to find out whether this program can read the rest.
#[derive(Deserialize)]
struct Header {
    needs: Needs,
}

impl Record {
    /// Creates a record.
    pub fn new(before: Option<Definition>, from: Timestamp, after: Option<Definition>) -> Record {
        Record { needs: Needs::LEAST, before, from, after, unknown: Unknown::new() }
    }

    /// Marks this record as a copy of `original`. If only a newer program may write the original
    /// table, the copy keeps this restriction and the unknown fields (E7).
    pub(super) fn copy_of(self, original: &Record) -> Record {
        if original.needs.write <= level::NEWEST {
            return self;
        }
        Record { needs: self.needs.and(original.needs), unknown: original.unknown.clone(), ..self }
    }

    /// Returns the definition at a timestamp, which must not be earlier than the record's commit.
    pub fn at(&self, at: Timestamp) -> Option<&Definition> {
        if at >= self.from { self.after.as_ref() } else { self.before.as_ref() }
    }

    /// Returns the newest definition, even if it is not yet or no longer in force.
    pub fn newest(&self) -> Option<&Definition> {
        self.after.as_ref().or(self.before.as_ref())
    }

    /// Encodes the record.
    pub fn encode(&self) -> Vec<u8> {
        let stored = self.clone().converted(Conversion::Encode);
        serde_json::to_vec(&stored).expect("a record has text keys only")
    }

    fn converted(mut self, conversion: fn(Dialect) -> Conversion<'static>) -> Record {
        for table in self.before.iter_mut().chain(&mut self.after) {
            conversion(table.dialect()).table(table);
        }
        self
    }

    /// Decodes a record.
    ///
    /// # Errors
    /// `Internal` if the record is damaged, or was written by a newer program.
    pub fn decode(bytes: &[u8]) -> Result<Record> {
        if bytes.first() != Some(&b'{') {
            let word = codec::decode::<v1::Descriptor>(bytes);
            return word.map(Record::from).map_err(unreadable);
        }
        Ok(from_json::<Record>(bytes)?.converted(Conversion::Decode))
    }
}

/// Reads a row that begins with its [`Needs`].
pub(super) fn from_json<T: DeserializeOwned>(bytes: &[u8]) -> Result<T> {
    let Header { needs } = serde_json::from_slice(bytes).map_err(damaged)?;
    if needs.read > level::NEWEST {
        let text = "written by a newer program: it needs level";
        return Err(unreadable(format!("{text} {}", needs.read)));
    }
    serde_json::from_slice(bytes).map_err(damaged)
}

fn damaged(error: serde_json::Error) -> Error {
    unreadable(format!("damaged: {error}"))
}

pub(super) fn unreadable(why: impl std::fmt::Display) -> Error {
    Error::internal(format!("a row of the catalog was {why}"))
}

//! The backup manifest, which records the universe, the timestamp and the parts.
//!
//! Invariants, checked by [`Manifest::check`] after reading:
//! 1. Each part begins where the previous one ended. The first begins at the smallest key, and the
//!    last is unbounded. This makes a missing part detectable.
//! 2. A base is older than the backup.

use crate::catalog::tables;
use crate::{seal, time};
use proto::Key;
use proto::keys::Row;
use serde::{Deserialize, Deserializer, Serialize, Serializer, de};
use std::path::PathBuf;
use tables::databases::StoredSettings;
use truetime::Timestamp;

/// The identity of a backup. Two backups of the same universe and timestamp restore the same rows,
/// whether they are full or incremental.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct About {
    /// The universe id. In a single-database backup, the database [name](Self::database) is
    /// appended.
    pub universe: String,
    /// The timestamp at which all rows were read.
    #[serde(with = "time")]
    pub timestamp: Timestamp,
    /// A random number that identifies this backup. When the backup is complete, the number is
    /// stored in a row in the universe. If that row is later found missing, the universe has been
    /// rolled back to an earlier state.
    pub mark: u64,
    /// The earlier backup that this one is based on, or `None` for a full backup.
    pub base: Option<Base>,
    /// The [level](proto::level) that a universe must have to store the rows.
    #[serde(default = "first_level", skip_serializing_if = "is_first_level")]
    pub level: u32,
}

fn first_level() -> u32 {
    1
}

fn is_first_level(level: &u32) -> bool {
    *level == first_level()
}

/// How the parts of a backup were written, and its users. Formats 1 and 2 have none of this.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Extras {
    /// Whether the parts are compressed with Zstandard.
    pub is_compressed: bool,
    /// Whether the parts have every version since the base (Y10).
    pub has_history: bool,
    /// Whether the groups may end at different times (Y8).
    pub is_salvaged: bool,
    /// Whether the universe had users.
    pub is_protected: bool,
    /// The rows of the users and their grants, if they were saved: each key in hexadecimal, and its JSON.
    pub users: Vec<(String, String)>,
    /// The retention and the placements. Only format 4 has them.
    #[serde(skip_serializing_if = "StoredSettings::is_empty")]
    pub settings: StoredSettings,
}

impl Extras {
    fn is_plain(&self) -> bool {
        *self == Extras::default()
    }

    /// The saved rows of users.
    pub fn user_rows(&self) -> Vec<Row> {
        let row = |(key, value): &(String, String)| {
            let (key, value) = (hex::decode(key).ok()?.into(), value.clone().into());
            Some(Row { key, value, written: Timestamp::MIN })
        };
        self.users.iter().filter_map(row).collect()
    }

    /// How the name of a part's file ends. It shows how the part was written.
    pub(crate) fn extension(&self) -> String {
        let history = if self.has_history { ".history" } else { "" };
        format!("{history}{}", if self.is_compressed { ".zst" } else { "" })
    }
}

/// The earlier backup that an incremental backup is based on.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Base {
    /// The base's timestamp. Together with the universe, it identifies the base.
    #[serde(with = "time")]
    pub timestamp: Timestamp,
    /// The base's original folder. The base can also be found if it is next to the incremental
    /// backup.
    pub folder: PathBuf,
}

/// A file that holds the rows in one key range.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Part {
    /// The file name.
    pub file: String,
    /// The first key of the range.
    #[serde(serialize_with = "write_key", deserialize_with = "read_key")]
    pub from: Key,
    /// The exclusive end of the range. Empty if the range is unbounded.
    #[serde(serialize_with = "write_key", deserialize_with = "read_key")]
    pub to: Key,
    /// Number of rows, including deletions.
    pub rows: u64,
    /// The file size.
    pub bytes: u64,
    /// SHA-256 of the file, as `sha256sum` prints it.
    pub sha256: String,
}

impl Part {
    /// Returns whether all keys in the part are below `key`.
    pub(crate) fn is_before(&self, key: &Key) -> bool {
        !self.to.is_empty() && self.to <= *key
    }
}

/// The manifest of a complete backup.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Manifest {
    /// The identity of the backup.
    pub about: About,
    /// The backup's files, sorted by key.
    pub parts: Vec<Part>,
    /// How the parts were written, and the users of the universe.
    #[serde(default, skip_serializing_if = "Extras::is_plain")]
    pub extras: Extras,
}

impl Manifest {
    /// Returns the number of table rows and index entries. The count includes the catalog rows of
    /// all databases except `main`. If an earlier release took the backup, the count also includes
    /// the catalog rows of `main`, because they share a part with table rows.
    pub fn table_rows(&self) -> u64 {
        let tables = tables().start;
        self.parts.iter().filter(|part| !part.is_before(&tables)).map(|part| part.rows).sum()
    }

    /// Returns the number of rows in all parts.
    pub fn rows(&self) -> u64 {
        self.parts.iter().map(|part| part.rows).sum()
    }

    /// Returns the size of all parts, in bytes.
    pub fn bytes(&self) -> u64 {
        self.parts.iter().map(|part| part.bytes).sum()
    }

    /// The text of the manifest's file. It has the oldest format that holds its content.
    pub(crate) fn sealed(&self) -> String {
        seal::text(self, if self.extras.settings.is_empty() { seal::USUAL } else { seal::NEWEST })
    }

    /// Checks the invariants in the [module documentation](self).
    pub(crate) fn check(&self) -> Result<(), String> {
        let mut end = Some(Key::new());
        for part in &self.parts {
            if end.as_ref() != Some(&part.from) {
                return Err(format!("a part is missing before {}", part.file));
            }
            end = (!part.to.is_empty()).then(|| part.to.clone());
        }
        if end.is_some() {
            return Err("its last parts are missing".into());
        }
        match &self.about.base {
            Some(base) if base.timestamp >= self.about.timestamp => {
                Err("it is based on a later backup".into())
            }
            _ => Ok(()),
        }
    }
}

fn write_key<S: Serializer>(key: &Key, to: S) -> Result<S::Ok, S::Error> {
    to.serialize_str(&hex::encode(key))
}

fn read_key<'de, D: Deserializer<'de>>(from: D) -> Result<Key, D::Error> {
    let written = String::deserialize(from)?;
    let bytes = hex::decode(&written).map_err(|_| de::Error::custom("a key is not hexadecimal"))?;
    Ok(Key::from(bytes))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn part(file: &str, from: &'static str, to: &'static str) -> Part {
        let (from, to) = (Key::from(from), Key::from(to));
        Part { file: file.into(), from, to, rows: 2, bytes: 100, sha256: "ab".into() }
    }

    #[test]
    fn parts_cover_all_keys() {
        let at = Timestamp::from_micros(1_700_000_000_000_001);
        let about = About { universe: "u".into(), timestamp: at, mark: 7, base: None, level: 1 };
        let parts = vec![part("1", "", "b"), part("2", "b", "x"), part("3", "x", "")];
        let whole = Manifest { about: about.clone(), parts, extras: Extras::default() };
        assert_eq!(whole.check(), Ok(()));
        assert_eq!((whole.rows(), whole.bytes()), (6, 300));
        assert_eq!(seal::open(whole.sealed().as_bytes()), Ok(whole.clone()));
        for left_out in 0..3 {
            let mut damaged = whole.clone();
            damaged.parts.remove(left_out);
            assert!(damaged.check().is_err(), "without part {left_out}");
        }
        assert!(Manifest { about, parts: vec![], extras: Extras::default() }.check().is_err());
        let mut earlier = whole;
        earlier.about.base = Some(Base { timestamp: at, folder: "x".into() });
        assert!(earlier.check().unwrap_err().contains("later"));
    }
}

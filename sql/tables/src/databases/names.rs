//! Database names, which are stored as rows in the root group.

use super::MAIN;
use crate::catalog::Unknown;
use crate::catalog::store::{self, Head, head_key};
use crate::change::Changes;
use crate::encoding::Prefix;
use crate::plants;
use crate::{Error, ErrorKind, Result};
use proto::plant::has_fault;
use proto::request::LockMode;
use proto::{Key, KeyRange, root_rows};
use serde::{Deserialize, Serialize};
use truetime::Timestamp;
use txn::client::{Client, ReadWrite, TimestampBound};

/// The maximum name length, in characters.
const NAME_MAX: usize = 63;
/// The maximum number of random prefixes to try when creating or copying a database.
pub(super) const DRAWS_MAX: u32 = 100;

/// A database's name and key prefix.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Named {
    /// The name, as declared.
    pub name: String,
    /// The database's key prefix.
    pub prefix: Prefix,
    /// Fields written by newer programs.
    #[serde(flatten)]
    unknown: Unknown,
}

impl Named {
    pub(super) fn new(name: &str, prefix: Prefix) -> Named {
        Named { name: name.to_owned(), prefix, unknown: Unknown::new() }
    }

    pub(super) fn main() -> Named {
        Named::new(MAIN, Prefix::MAIN)
    }

    pub(super) fn decode(row: &[u8]) -> Result<Named> {
        let damaged = |error| Error::internal(format!("the row of a database is damaged: {error}"));
        serde_json::from_slice(row).map_err(damaged)
    }

    pub(super) fn encode(&self) -> proto::Value {
        serde_json::to_vec(self).expect("a record has text keys only").into()
    }
}

/// Returns the key for a name. Names that differ only in case have the same key.
pub(super) fn name_key(name: &str) -> Key {
    root_rows::key(root_rows::DATABASE, name.to_lowercase().as_bytes())
}

/// Returns the key of the row that marks a dropped database for deletion. The key sorts immediately
/// before the database's job records.
pub(super) fn leaving_key(prefix: Prefix) -> Key {
    root_rows::key(root_rows::JOB, prefix.as_bytes())
}

/// Rejects an invalid name.
///
/// # Errors
/// The name is empty or too long, or contains characters other than letters, digits, `_` and `-`.
pub fn check_name(name: &str) -> Result<()> {
    let length = name.chars().count();
    if !(1..=NAME_MAX).contains(&length) {
        let message =
            format!("the name of a database has 1 to {NAME_MAX} characters, not {length}");
        return Err(Error::schema(message));
    }
    let fits = |c: char| c.is_alphanumeric() || matches!(c, '_' | '-');
    match name.chars().find(|c| !fits(*c)) {
        None => Ok(()),
        Some(other) => {
            Err(Error::schema(format!("`{other}` is not allowed in the name of a database"))
                .with_hint("use letters, digits, `_` and `-`"))
        }
    }
}

pub(super) async fn list(client: &Client) -> Result<Vec<Named>> {
    let range = KeyRange::prefix(&root_rows::key(root_rows::DATABASE, b""));
    let rows = client.snapshot(TimestampBound::Strong)?.scan_all(&range).await?;
    rows.iter().map(|row| Named::decode(&row.value)).collect()
}

pub(super) async fn find(client: &Client, name: &str) -> Result<Option<Named>> {
    let row = client.snapshot(TimestampBound::Strong)?.get(&name_key(name)).await?;
    row.map(|row| Named::decode(&row)).transpose()
}

/// Whether a database has been dropped and the drop has taken effect. Its name may still be stored.
pub(super) async fn is_dropped(client: &Client, named: &Named) -> Result<bool> {
    let snapshot = client.snapshot(TimestampBound::Strong)?;
    let head = snapshot.get(&head_key(named.prefix)).await?;
    let dropped = head.map(|head| Head::decode(&head)).transpose()?.and_then(|head| head.dropped);
    Ok(dropped.is_some_and(|from| from <= snapshot.timestamp()))
}

/// Creates a database under an unused prefix. Returns the database and the timestamp of its rows,
/// or `None` if the name is taken.
pub(super) async fn create(
    client: &Client,
    name: &str,
    changes: &Changes,
    prefixes: u32,
) -> Result<Option<(Named, Timestamp)>> {
    for _ in 0..DRAWS_MAX {
        let prefix = draw(client, prefixes);
        let write = |txn: ReadWrite| async move {
            let keys = [name_key(name), head_key(prefix)];
            let is_unread = has_fault(plants::PREFIX_UNREAD);
            let found = if is_unread {
                txn.get_many(&keys[..1], LockMode::Exclusive).await?
            } else {
                txn.get_many(&keys, LockMode::Exclusive).await?
            };
            if found[0].is_some() {
                return Ok(Some(false));
            }
            if found.get(1).is_some_and(Option::is_some) {
                return Ok(None); // the prefix is in use
            }
            txn.put(name_key(name), Named::new(name, prefix).encode());
            store::create(&txn, prefix, name, changes);
            Ok::<_, Error>(Some(true))
        };
        if let (Some(is_created), receipt) = client.run(write).await? {
            return Ok(is_created.then(|| (Named::new(name, prefix), receipt.timestamp)));
        }
    }
    Err(none_free())
}

/// Returns the error to report when all [`DRAWS_MAX`] random prefixes were in use.
pub(super) fn none_free() -> Error {
    Error::new(ErrorKind::Limit, "no prefix for another database is free")
}

/// A random prefix.
pub(super) fn draw(client: &Client, prefixes: u32) -> Prefix {
    // Multiplying by an odd number close to 2⁶⁴ / φ spreads out ids that differ in only a few bits.
    let mixed = client.unique().wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 33;
    Prefix::from_bits(u32::try_from(mixed).unwrap_or(0) % prefixes)
}

/// Fails unless the client may free the name. The owner of a database can end its schema, and a drop
/// that is refused after that step would still destroy the database (U11).
pub(super) async fn check_right(client: &Client, named: &Named) -> Result<()> {
    let lock = |txn: ReadWrite| async move {
        txn.get_many(&[name_key(&named.name)], LockMode::Exclusive).await?;
        Ok::<(), Error>(())
    };
    client.run(lock).await.map(drop)
}

/// Frees a dropped database's name, removes its users' grants, and marks its rows for deletion.
pub(super) async fn forget(client: &Client, named: &Named) -> Result<()> {
    let forget = |txn: ReadWrite| async move {
        let there = txn.get_many(&[name_key(&named.name)], LockMode::Exclusive).await?.remove(0);
        // Another database may have taken the name in the meantime.
        let there = there.map(|row| Named::decode(&row)).transpose()?;
        if there.is_some_and(|there| there.prefix == named.prefix) {
            txn.delete(name_key(&named.name));
            txn.put(leaving_key(named.prefix), named.encode());
            // U1: a later database may get the same prefix.
            let grants = root_rows::key(root_rows::GRANT, named.prefix.as_bytes());
            let grants = txn.scan_all(&KeyRange::prefix(&grants), LockMode::Exclusive).await?;
            grants.into_iter().for_each(|row| txn.delete(row.key));
        }
        Ok::<(), Error>(())
    };
    client.run(forget).await.map(drop)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_have_letters_digits_and_dashes() {
        for name in ["a", "shop_1", "test-db", "Zürich"] {
            assert_eq!(check_name(name), Ok(()), "{name}");
        }
        for name in ["", "a b", "a`", "a/b", &"x".repeat(64)] {
            assert!(check_name(name).is_err(), "{name}");
        }
    }

    #[test]
    fn a_row_keeps_fields_of_newer_programs() {
        let row = br#"{"name":"shop","prefix":"80000007","owner":"ann"}"#;
        let named = Named::decode(row).expect("it is whole");
        assert_eq!(named.prefix, Prefix::from_bits(7));
        assert_eq!(&named.encode()[..], &row[..]);
        assert!(Named::decode(b"{}").is_err());
    }
}

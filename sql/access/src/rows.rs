//! Users as JSON rows of the root group (U1). [`proto::root_rows`] lists their keys.
//!
//! A grant's key begins with its database, so that dropping the database deletes one range.

use crate::Error;
use crate::account::{Account, DatabaseId, User};
use proto::keys::{Row, prefix_end};
use proto::{Key, KeyRange, Value, root_rows};
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::collections::BTreeMap;
use truetime::Timestamp;

/// The accounts by name.
pub(crate) type Accounts = BTreeMap<String, Account>;

/// The keys of all grants and users.
pub(crate) fn range() -> KeyRange {
    let end = prefix_end(&root_rows::key(root_rows::USER, b""));
    KeyRange { start: root_rows::key(root_rows::GRANT, b""), end }
}

/// The keys of all past changes.
pub(crate) fn history() -> KeyRange {
    KeyRange::prefix(&root_rows::key(root_rows::USER_CHANGE, b""))
}

/// The key of a past change. Keys sort by time.
pub(crate) fn change_key(at: Timestamp, id: u64) -> Key {
    root_rows::key(root_rows::USER_CHANGE, &[at.micros().to_be_bytes(), id.to_be_bytes()].concat())
}

/// The records of schema changes.
pub(crate) fn schema_history() -> KeyRange {
    KeyRange::prefix(&root_rows::key(root_rows::SCHEMA_CHANGE, b""))
}

pub(crate) fn schema_change_key(at: Timestamp, id: u64) -> Key {
    let rest = [at.micros().to_be_bytes(), id.to_be_bytes()].concat();
    root_rows::key(root_rows::SCHEMA_CHANGE, &rest)
}

pub(crate) fn encode(record: &impl Serialize) -> Value {
    serde_json::to_vec(record).expect("a record has text keys only").into()
}

pub(crate) fn decode<T: DeserializeOwned>(row: &Row) -> Result<T, Error> {
    // The parser's message could quote a verifier.
    let damaged = |_| Error::Invalid(format!("the row {} is damaged", row.key.escape_ascii()));
    serde_json::from_slice(&row.value).map_err(damaged)
}

/// Builds the accounts from the rows in [`range`].
pub(crate) fn accounts(rows: &[Row]) -> Result<Accounts, Error> {
    let mut accounts = Accounts::new();
    let users = root_rows::key(root_rows::USER, b"");
    for row in rows.iter().filter(|row| row.key.starts_with(&users)) {
        let user: User = decode(row)?;
        accounts.insert(user.name.clone(), Account { user, grants: BTreeMap::new() });
    }
    let grants = root_rows::key(root_rows::GRANT, b"");
    for row in rows {
        if let Some((database, name)) =
            row.key.strip_prefix(&grants[..]).and_then(|rest| rest.split_at_checked(4))
            && let Some(account) = accounts.get_mut(&*String::from_utf8_lossy(name))
        {
            account.grants.insert(DatabaseId::of(database), decode(row)?);
        }
    }
    Ok(accounts)
}

/// The rows that store these accounts.
pub(crate) fn of(accounts: &Accounts) -> BTreeMap<Key, Value> {
    let mut rows = BTreeMap::new();
    for (name, account) in accounts {
        rows.insert(root_rows::key(root_rows::USER, name.as_bytes()), encode(&account.user));
        for (database, grant) in &account.grants {
            let rest = [&database.0.to_be_bytes(), name.as_bytes()].concat();
            rows.insert(root_rows::key(root_rows::GRANT, &rest), encode(grant));
        }
    }
    rows
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::account::{Level, Rank, Role};

    /// Stored rows: on each line a key in hexadecimal, a space, and the value.
    const FIXTURE: &str = include_str!("../../../tests/levels/5/users.txt");

    #[test]
    fn stored_users_are_read_and_written_unchanged() {
        let row = |line: &str| {
            let (key, value) = line.split_once(' ').unwrap();
            let key = hex::decode(key).unwrap().into();
            Row { key, value: value.to_owned().into(), written: Timestamp::MIN }
        };
        let rows: Vec<Row> = FIXTURE.lines().map(row).collect();
        let (current, past) = rows.split_at(rows.partition_point(|row| range().contains(&row.key)));
        let read = accounts(current).unwrap();
        assert_eq!(read["root"].user.rank, Rank::Admin);
        assert!(read["root"].user.password.as_ref().unwrap().accepts("pencil"));
        let ada = &read["ada"];
        assert!(ada.has(Level::Owner, DatabaseId::MAIN));
        let roles = [Role::Declared(7), Role::System("spanner_sys_reader".into())];
        assert_eq!(ada.grants[&DatabaseId(0x8000_0001)].roles, roles.into());
        assert_eq!(
            ada.user.tokens["ci"].until,
            Some(Timestamp::from_micros(1_800_000_000_000_000))
        );
        let stored = current.iter().map(|row| (row.key.clone(), row.value.clone()));
        assert_eq!(of(&read), stored.collect());
        let change: crate::PastChange = decode(&past[0]).unwrap();
        assert_eq!(change_key(change.at, 1), past[0].key);
        assert_eq!(encode(&change), past[0].value);
        let stored = row(include_str!("../../../tests/levels/6/schema_change.txt").trim());
        let change: crate::PastChange = decode(&stored).unwrap();
        assert_eq!((schema_change_key(change.at, 1), encode(&change)), (stored.key, stored.value));
    }
}

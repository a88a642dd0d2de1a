//! The zone in which a database wants its leaders: the option `default_leader`.
//!
//! The row's key ends with the database's prefix, so the rights on a database cover only its row. Its
//! value is the name of the zone.

use super::{Client, ReadWrite, TimestampBound};
use proto::keys::{Row, prefix_end};
use proto::layout::ROOT_PREFIX;
use proto::{Error, Key, KeyRange, root_rows};

/// The keys of `main` end here, and those of the other databases begin (D1).
const OTHER_DATABASES: &[u8] = &[0x80];

/// The row of a database. The prefix of `main` is empty, so zeros stand in its key.
fn key(database: &[u8]) -> Key {
    root_rows::key(root_rows::LEADER_ZONE, database.first_chunk().unwrap_or(&[0; 4]))
}

/// Returns `None` for a damaged row, which must not stop the placement of other databases.
fn decode(row: &Row) -> Option<(KeyRange, String)> {
    let keys = match row.key.last_chunk::<4>()? {
        [0, 0, 0, 0] => {
            KeyRange { start: prefix_end(&ROOT_PREFIX), end: Key::from_static(OTHER_DATABASES) }
        }
        prefix if prefix[..] >= *OTHER_DATABASES => KeyRange::prefix(prefix),
        _ => return None,
    };
    Some((keys, String::from_utf8(row.value.to_vec()).ok()?))
}

impl ReadWrite {
    /// Sets the zone for the leaders of the database with this prefix. `None` removes it.
    pub fn set_leader_zone(&self, database: &[u8], zone: Option<&str>) {
        match zone {
            Some(zone) => self.put(key(database), zone.to_owned().into()),
            None => self.delete(key(database)),
        }
    }
}

impl Client {
    /// Removes the zone of a dropped database, if it has one.
    ///
    /// # Errors
    /// Returns transient errors once retries are exhausted.
    pub async fn clear_leader_zone(&self, database: &[u8]) -> Result<(), Error> {
        if self.snapshot(TimestampBound::Strong)?.get(&key(database)).await?.is_none() {
            return Ok(());
        }
        let clear = |txn: ReadWrite| async move {
            txn.set_leader_zone(database, None);
            Ok::<(), Error>(())
        };
        self.run(clear).await.map(drop)
    }

    /// The keys of each database that has such a zone, with that zone. The newest choice is first.
    ///
    /// # Errors
    /// Returns transient errors once retries are exhausted.
    pub async fn leader_zones(&self) -> Result<Vec<(KeyRange, String)>, Error> {
        let all = KeyRange::prefix(&root_rows::key(root_rows::LEADER_ZONE, b""));
        let mut rows = self.snapshot(TimestampBound::Strong)?.scan_all(&all).await?;
        rows.sort_by_key(|row| std::cmp::Reverse(row.written));
        Ok(rows.iter().filter_map(decode).collect())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn stored_rows_keep_their_meaning() {
        let value = proto::Value::from_static(b"eu");
        let (main, other) = (&b"\0\0\0\x07row"[..], &b"\x80\0\0\x09row"[..]);
        for (database, stored, own, foreign) in [
            (&b""[..], &b"\0\0\0\0w\0\0\0\0"[..], main, other),
            (b"\x80\0\0\x09", b"\0\0\0\0w\x80\0\0\x09", other, main),
        ] {
            assert_eq!(key(database), stored);
            let row =
                Row { key: key(database), value: value.clone(), written: truetime::Timestamp::MIN };
            let (keys, zone) = decode(&row).expect("it is whole");
            assert_eq!(
                (&zone[..], keys.contains(own), keys.contains(foreign)),
                ("eu", true, false)
            );
        }
    }
}

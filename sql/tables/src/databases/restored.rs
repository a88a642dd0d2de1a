//! Assigns names to restored databases.
//!
//! A backup contains the rows of all databases, but not the root group rows that hold their names.
//! Each catalog head also contains the name, so the names are restored from there.

use super::names::{self, Named, leaving_key, name_key};
use super::{Databases, POSTGRES};
use crate::catalog::store::{self, head_key};
use crate::catalog::transfer;
use crate::encoding::Prefix;
use crate::read::pages;
use crate::{Error, Result};
use futures::future::BoxFuture;
use proto::request::LockMode;
use proto::{Key, KeyRange};
use truetime::Timestamp;
use txn::client::{Client, ReadWrite, Snapshot, TimestampBound};

/// The smallest first byte of a key in a database other than `main`.
const OTHERS: u8 = 0x80;

impl Databases {
    /// Like [`adopt`](Self::adopt). Without `keeps_policies`, the databases lose their row deletion
    /// policies before any server sees them.
    ///
    /// # Errors
    /// A read or write failed, or another database has taken a name.
    pub fn adopt_with(&self, at: Timestamp, keeps_policies: bool) -> BoxFuture<'_, Result<()>> {
        Box::pin(async move {
            let snapshot = self.client.snapshot(TimestampBound::Strong)?;
            let (mut next, mut missing) = (Key::from_static(&[OTHERS]), None);
            while !next.is_empty()
                && let Some(prefix) = first_from(&snapshot, &next).await?
            {
                let mut taken = settle(&self.client, prefix, at, keeps_policies).await?;
                if let Some(name) = &taken
                    && self.make_room_for(name).await?
                {
                    taken = settle(&self.client, prefix, at, keeps_policies).await?;
                }
                (next, missing) = (prefix.range().end, missing.or(taken));
            }
            let Some(name) = missing else { return Ok(()) };
            Err(Error::schema(format!(
                "database `{name}` is not restored: another one has taken its name"
            ))
            .with_hint("drop that database, and run the restore again"))
        })
    }

    /// The prefix of the database that the PostgreSQL port creates, while that has no table or object.
    ///
    /// # Errors
    /// A read failed.
    pub async fn unused_default(&self) -> Result<Option<Prefix>> {
        let Some(named) = names::find(&self.client, POSTGRES).await? else { return Ok(None) };
        let snapshot = self.client.snapshot(TimestampBound::Strong)?;
        let rows = snapshot.scan_all(&store::rows_range(named.prefix)).await?;
        let stored = store::Stored::decode(named.prefix, &rows)?;
        let objects = &stored.objects;
        let has_only_locale = objects.iter().all(|object| object.gives_all_letters())
            && objects.settings().count() <= 1
            && objects.database_options().is_empty();
        Ok((stored.records.is_empty() && has_only_locale).then_some(named.prefix))
    }

    /// Frees a name that only an interrupted drop or the [unused default](Self::unused_default) has.
    /// Returns whether the name is free.
    pub(super) async fn make_room_for(&self, name: &str) -> Result<bool> {
        match names::find(&self.client, name).await? {
            None => {}
            Some(named) if names::is_dropped(&self.client, &named).await? => {
                names::forget(&self.client, &named).await?
            }
            Some(named) if self.unused_default().await? == Some(named.prefix) => {
                self.drop_database(name).await?
            }
            Some(_) => return Ok(false),
        }
        Ok(true)
    }
}

/// Finds the first row at or after the key `from`, and returns the prefix of its database.
async fn first_from(snapshot: &Snapshot, from: &Key) -> Result<Option<Prefix>> {
    let rest = KeyRange { start: from.clone(), end: Key::new() };
    let mut next = Some(rest);
    while let Some(range) = next.take() {
        let page = pages::first(snapshot, &range, 1).await?;
        if let Some(row) = page.rows.first() {
            return Ok(Some(Prefix::of(&row.key)));
        }
        next = page.next.map(|start| KeyRange { start, end: range.end });
    }
    Ok(None)
}

/// Assigns one database its name, and brings its catalog to its state as of `at`. If the database
/// was dropped, it gets no name, and its rows are marked for deletion. Returns its name if
/// another database has that.
fn settle(
    client: &Client,
    prefix: Prefix,
    at: Timestamp,
    keeps_policies: bool,
) -> BoxFuture<'_, Result<Option<String>>> {
    Box::pin(async move {
        let settle = |txn: ReadWrite| async move {
            let rows = txn.scan_all(&store::rows_range(prefix), LockMode::Exclusive).await?;
            if !rows.iter().any(|row| row.key == head_key(prefix)) {
                return Ok(None);
            }
            let rows =
                if keeps_policies { rows } else { transfer::without_policies(prefix, &rows)? };
            let (name, writes) = transfer::settle(prefix, &rows, at)?;
            let leaving = Named::new("", prefix);
            let (key, named) = match &name {
                Some(name) => (name_key(name), Named::new(name, prefix)),
                None => (leaving_key(prefix), leaving),
            };
            if txn.get(&leaving_key(prefix)).await?.is_some() {
                return Ok(None);
            }
            if let Some(row) = txn.get(&key).await? {
                let is_earlier_attempt = Named::decode(&row)?.prefix == prefix;
                return Ok(name.filter(|_| !is_earlier_attempt));
            }
            writes.into_iter().for_each(|write| match write.value {
                Some(value) => txn.put(write.key, value),
                None => txn.delete(write.key),
            });
            txn.put(key, named.encode());
            Ok::<_, Error>(None)
        };
        Ok(client.run(settle).await?.0)
    })
}

//! What cluster time needs from the groups: the row that lists the keepers, and a first ceiling (T12).

use crate::meta;
use crate::storage::{Engine, StorageError};
use paxos::Payload;
use proto::command::Command;
use proto::{Error, GroupId, Key, codec};
use truetime::Timestamp;
use truetime::cluster::Keepers;
use txn::client::{Client, ReadWrite, TimestampBound};

/// The row of a list. Without sides, it has the form of level 7.
pub fn encode(keepers: &Keepers) -> Vec<u8> {
    let Keepers { number, members, before, sides, sides_before } = keepers;
    if sides.is_empty() && sides_before.is_empty() {
        return codec::encode(&(number, members, before));
    }
    codec::encode(&(number, members, before, sides, sides_before))
}

/// The list in a row, or the default if there is none.
///
/// # Errors
/// The row is damaged.
pub fn decode(row: Option<proto::Value>) -> Result<Keepers, Error> {
    let Some(row) = row else { return Ok(Keepers::default()) };
    let without_sides = |_| {
        let (number, members, before) = codec::decode(&row)?;
        Ok((number, members, before, Vec::new(), Vec::new()))
    };
    let (number, members, before, sides, sides_before) =
        codec::decode(&row).or_else(without_sides).map_err(|error: codec::CodecError| {
            Error::FailedPrecondition(format!("the list of keepers is unreadable: {error}"))
        })?;
    Ok(Keepers { number, members, before, sides, sides_before })
}

/// Commits `next`, unless the row already has a list after the `known` one. Returns that later
/// list, with a timestamp that has passed and is not below its commit.
///
/// # Errors
/// Those of a commit. The next call finds a list that was committed all the same.
pub async fn advance(
    client: &Client,
    key: &Key,
    known: u64,
    next: Option<&Keepers>,
) -> Result<Option<(Keepers, Timestamp)>, Error> {
    if let Some(next) = next {
        let write = |txn: ReadWrite| async move {
            if decode(txn.get(key).await?)?.number <= known {
                txn.put(key.clone(), encode(next).into());
            }
            Ok::<(), Error>(())
        };
        client.run(write).await?;
    }
    let snapshot = client.snapshot(TimestampBound::Strong)?;
    let stored = decode(snapshot.get(key).await?)?;
    if stored.number <= known {
        return Ok(None);
    }
    client.passed(snapshot.timestamp()).await?;
    Ok(Some((stored, snapshot.timestamp())))
}

/// The highest timestamp or end of a vote on a disk.
///
/// # Errors
/// The disk cannot be read.
pub fn newest_timestamp(engine: &dyn Engine) -> Result<Timestamp, StorageError> {
    meta::hosted(engine)?.into_iter().try_fold(Timestamp::MIN, |newest, group: GroupId| {
        let recovered = meta::recover(engine, group)?;
        let stored = recovered.stored.unwrap_or_default();
        let logged = stored.entries.iter().filter_map(|entry| match &entry.payload {
            Payload::Command(bytes) => codec::decode::<Command>(bytes).ok()?.timestamp(),
            _ => None,
        });
        Ok(logged
            .chain([stored.hard.vote_until, recovered.replicated.applied_at])
            .fold(newest, Timestamp::max))
    })
}

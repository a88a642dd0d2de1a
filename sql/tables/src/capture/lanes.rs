//! The keys of a stream, its state, and the choice of a lane.

use crate::encoding::Prefix;
use crate::encoding::key::{decode_part, encode_part};
use crate::error::{Error, Result};
use crate::value::Value;
use parking_lot::Mutex;
use proto::directory::STREAMS_TABLE;
use proto::{GroupId, Key, KeyRange};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::time::Duration;
use truetime::Timestamp;
use txn::client::{Client, TimestampBound};

/// The lane of large commits over several groups. The numbers of their chunks name their coordinators (Z25).
pub(crate) const OF_LARGE_COMMITS: u32 = 0;
/// The lane of a group without its own.
pub(crate) const FIRST_ORDINARY: u32 = 1;
/// The bytes of a key part for an INT64 or a TIMESTAMP.
const PART_BYTES: usize = 9;
/// How often a writer whose coordinator has no lane looks for new ones.
const COUNT_EVERY: Duration = Duration::from_secs(1);

/// The keys of all streams of a database.
pub(crate) fn range(prefix: Prefix) -> KeyRange {
    KeyRange::prefix(&prefix.key(&STREAMS_TABLE.to_be_bytes()))
}

/// The keys of one stream.
#[derive(Clone, Copy)]
pub(crate) struct Keys {
    pub prefix: Prefix,
    pub stream: u32,
}

impl Keys {
    fn with(self, parts: &[Value]) -> Key {
        let mut key = [self.prefix.as_bytes(), &STREAMS_TABLE.to_be_bytes(), &[2]].concat();
        encode_part(&mut key, &Value::Int64(self.stream.into()), false);
        parts.iter().for_each(|part| encode_part(&mut key, part, false));
        key.into()
    }

    pub fn all(self) -> KeyRange {
        KeyRange::prefix(&self.with(&[]))
    }

    pub fn state(self) -> Key {
        self.with(&[Value::Null])
    }

    pub fn lane(self, lane: u32) -> KeyRange {
        KeyRange::prefix(&self.with(&[Value::Int64(lane.into())]))
    }

    /// The first key of a lane for a commit at or after `at`.
    pub fn from(self, lane: u32, at: Timestamp) -> Key {
        self.with(&[Value::Int64(lane.into()), at.into()])
    }

    /// The key of a new chunk, and the place of its commit timestamp.
    pub fn chunk(self, lane: u32, number: u64) -> (Key, u32) {
        let pending = Value::PENDING_COMMIT_TIMESTAMP;
        let key = self.with(&[Value::Int64(lane.into()), pending, Value::Int64(number as i64)]);
        let place = proto::stamp::IN_KEY + (key.len() - 2 * PART_BYTES + 1) as u32;
        (key, place)
    }
}

/// The commit timestamp in the key of a chunk.
pub(crate) fn stamp_of(key: &[u8]) -> Result<Timestamp> {
    let part = key.len().checked_sub(2 * PART_BYTES).map(|at| &key[at..at + PART_BYTES]);
    match part.and_then(decode_part) {
        Some(Value::Timestamp(at)) => Ok(Timestamp::from_micros(at.micros.cast_unsigned())),
        _ => Err(Error::internal("the key of a change record is damaged")),
    }
}

/// What the worker has done to a stream. A new stream has no such row.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct State {
    /// The number of lanes. It never falls.
    pub lanes: u32,
    /// The records up to this timestamp may be deleted.
    pub trimmed: Timestamp,
}

impl State {
    const NEW: State = State { lanes: FIRST_ORDINARY + 1, trimmed: Timestamp::MIN };

    pub fn decode(row: Option<&proto::Value>) -> Result<State> {
        let damaged = |_| Error::internal("the state of a change stream is damaged");
        row.map_or(Ok(State::NEW), |row| serde_json::from_slice(row).map_err(damaged))
    }

    pub fn encode(self) -> proto::Value {
        serde_json::to_vec(&self).expect("keys are text").into()
    }
}

/// Chooses the lanes of a database's streams.
pub(crate) struct Lanes {
    pub client: Client,
    /// For each stream, the number of lanes that this process knows, and when it has read it (F8).
    counts: Mutex<BTreeMap<u32, (u32, Timestamp)>>,
}

impl Lanes {
    pub(crate) fn new(client: Client) -> Lanes {
        Lanes { client, counts: Mutex::default() }
    }

    pub(crate) fn known(&self, stream: u32) -> u32 {
        self.counts.lock().get(&stream).map_or(State::NEW.lanes, |(count, _)| *count)
    }

    pub(crate) fn learn(&self, stream: u32, count: u32, now: Timestamp) {
        self.counts.lock().insert(stream, (count, now));
    }

    /// The first of `count` lanes whose end is in a group.
    pub(crate) fn lane_in(
        &self,
        keys: Keys,
        count: u32,
        group: GroupId,
        now: Timestamp,
    ) -> Option<u32> {
        let placement = self.client.placement();
        (FIRST_ORDINARY..count).find(|lane| placement.group_of(&keys.from(*lane, now)) == group)
    }

    /// Chooses the lane for a commit that `group` coordinates. The choice affects only its cost (F7).
    pub(crate) async fn lane_for(&self, keys: Keys, group: GroupId, now: Timestamp) -> Result<u32> {
        let (mut count, must_read) = {
            let mut all = self.counts.lock();
            let (count, read_at) =
                all.entry(keys.stream).or_insert((State::NEW.lanes, Timestamp::MIN));
            if let Some(lane) = self.lane_in(keys, *count, group, now) {
                return Ok(lane);
            }
            let must_read = now.since(*read_at) >= COUNT_EVERY;
            *read_at = if must_read { now } else { *read_at };
            (*count, must_read)
        };
        if must_read {
            count = self.state_of(keys).await?.lanes;
            self.learn(keys.stream, count, now);
            self.client.look_up_layout().await?;
        }
        Ok(self.lane_in(keys, count, group, now).unwrap_or(FIRST_ORDINARY))
    }

    pub(crate) async fn state_of(&self, keys: Keys) -> Result<State> {
        let snapshot = self.client.snapshot(TimestampBound::Strong)?;
        State::decode(snapshot.get_many(&[keys.state()]).await?[0].as_ref())
    }
}

//! Sends results either as a single message or as a stream that the client can resume.
//!
//! A resume token holds the database, the read timestamp, the number of rows sent so far, and a
//! digest of those rows. After a broken connection, any server can rerun the query at that
//! timestamp and skip the rows already sent. If the digest differs because the query has no fixed
//! order, the request fails, so a client never sees a duplicate row or misses one.
//!
//! The order can depend on the plan, and that on samples. So the token also holds the planner's
//! estimates, from which each server makes the same plan.
//!
//! A read-write transaction has no read timestamp. Its tokens have an [origin](Resume::origin)
//! instead, and the transaction's id if the request has begun it.
//!
//! Some clients buffer only ten messages without a token, and lose the columns of an unfinished row
//! unless its last value is chunked. So a message ends after a row, with a token. Only a row that is
//! larger than a message is split, and then inside a value.

use crate::Gateway;
use crate::convert;
use crate::convert::failure::{self, Request};
use crate::data::chunks::{cut, size};
use crate::data::plan::Profile;
use crate::session::transactions::{ID_BYTES, is_read_write};
use crate::work::{self, Work};
use bytes::{Buf, BufMut, Bytes};
use futures::FutureExt;
use googleapis_tonic_google_spanner_v1::google::spanner::v1::result_set_stats::RowCount;
use googleapis_tonic_google_spanner_v1::google::spanner::v1::{
    PartialResultSet, ResultSet, ResultSetMetadata, ResultSetStats, StructType,
};
use prost_types::value::Kind;
use prost_types::{ListValue, Value};
use siphasher::sip::SipHasher13;
use sql::Share;
use sql::{Field, Row};
use std::collections::VecDeque;
use std::future::Future;
use std::hash::Hasher;
use std::panic::AssertUnwindSafe;
use std::time::Duration;
use tables::encoding::Prefix;
use tokio::sync::mpsc;
use tonic::{Code, Status};
use truetime::Timestamp;

/// The approximate size of a message in bytes.
pub(super) const MESSAGE_BYTES: usize = 1 << 20;
/// The approximate size of the first message. It is small, so that the first rows arrive early.
const FIRST_BYTES: usize = 16 << 10;
/// A value up to this size is never split. That covers numbers, dates and timestamps.
const CHUNK_BYTES_MIN: usize = 128;
/// Maximum size, in bytes, of a result that is sent as a single message.
const WHOLE_BYTES_MAX: usize = 10 << 20;
/// The greatest length of the position in a token.
const POSITION_BYTES_MAX: usize = 28 + ID_BYTES;
/// How long a stream waits before it reports `UNAVAILABLE` to the client.
const PAUSE: Duration = Duration::from_secs(1);
/// How many messages are computed ahead of the client.
const AHEAD: usize = 2;
/// How many messages a stream holds while its client does not read: those that are ahead, the one
/// that waits for room, and the one in the connection's buffer.
const HELD: usize = AHEAD + 2;

/// Sends the messages of a result to its stream.
pub(crate) type Sender = mpsc::Sender<Result<PartialResultSet, Status>>;
/// A result stream.
pub(crate) type Receiver = tokio_stream::wrappers::ReceiverStream<Result<PartialResultSet, Status>>;

/// A source of rows, read page by page.
pub(crate) trait Pages: Send {
    /// Returns the next page of rows, or `None` at the end.
    ///
    /// # Errors
    /// Fails if the query fails.
    fn next(&mut self) -> impl Future<Output = Result<Option<Vec<Row>>, Status>> + Send;

    /// What the plan of the rows depends on.
    fn estimates(&self) -> &[u8] {
        &[]
    }
}

/// Divides a token into its position and its estimates. With estimates, zeros pad the position
/// to its greatest length, and the last byte gives its own.
pub(crate) fn split_token(token: &[u8]) -> (&[u8], &[u8]) {
    let parts = || {
        let (rest, [position]) =
            token.split_last_chunk().filter(|_| token.len() > POSITION_BYTES_MAX)?;
        Some((rest.get(..usize::from(*position))?, rest.get(POSITION_BYTES_MAX..)?))
    };
    parts().unwrap_or((token, &[]))
}

/// A client's position in a result.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Resume {
    /// The read timestamp, or the [origin](Self::origin) in a read-write transaction.
    pub at: Timestamp,
    rows: u64,
    digest: u64,
    database: Prefix,
    /// The id of the read-write transaction that the stream's first request has begun.
    pub begun: Option<[u8; ID_BYTES]>,
}

impl Resume {
    /// The position before the first row.
    pub fn start(database: Prefix, at: Timestamp) -> Resume {
        Resume { at, database, ..Resume::default() }
    }

    /// The position before the first row, in a read-write transaction.
    pub fn start_from(database: Prefix, origin: u64) -> Resume {
        Resume::start(database, Timestamp::from_micros(origin))
    }

    /// What identifies a result within its read-write transaction. For DML, it is the sequence
    /// number. For a query or a read, it is the number of the transaction's writes that it sees.
    pub fn origin(&self) -> u64 {
        self.at.micros()
    }

    /// Checks that the position belongs to a result from `database`.
    ///
    /// # Errors
    /// `INVALID_ARGUMENT`.
    pub fn check(&self, database: Prefix) -> Result<(), Status> {
        if self.database != database {
            return Err(failure::invalid("The resume token belongs to another database"));
        }
        Ok(())
    }

    /// Parses a resume token. Returns `None` if the request has none.
    ///
    /// # Errors
    /// `INVALID_ARGUMENT`.
    pub fn read(token: &Bytes) -> Result<Option<Resume>, Status> {
        if token.is_empty() {
            return Ok(None);
        }
        let resume = Resume::decode(split_token(token).0);
        resume.map(Some).ok_or_else(|| failure::invalid("The resume token is invalid"))
    }

    fn decode(mut token: &[u8]) -> Option<Resume> {
        let at = Timestamp::from_micros(token.try_get_u64().ok()?);
        let rows = token.try_get_u64().ok()?;
        let digest = token.try_get_u64().ok()?;
        let (begun, prefix) =
            token.split_first_chunk().map_or((None, token), |(id, rest)| (Some(*id), rest));
        // The prefix of the `main` database is empty.
        let database = matches!(prefix.len(), 0 | 4).then(|| Prefix::of(prefix))?;
        Some(Resume { at, rows, digest, database, begun })
    }

    fn write(&self, estimates: &[u8]) -> Bytes {
        let mut token = Vec::with_capacity(28);
        token.put_u64(self.at.micros());
        token.put_u64(self.rows);
        token.put_u64(self.digest);
        token.extend(self.begun.iter().flatten());
        token.put_slice(self.database.as_bytes());
        if !estimates.is_empty() {
            let length = token.len() as u8;
            token.resize(POSITION_BYTES_MAX, 0);
            token.put_slice(estimates);
            token.put_u8(length);
        }
        token.into()
    }
}

/// Starts to send a result, and returns the stream of its messages. A short call has its first
/// message by then, so that all of its answer leaves in one write.
///
/// An error is always sent inside the stream, even before the first message, because some clients
/// retry automatically if a request fails before its stream starts.
pub(crate) async fn start<F, Fut>(gateway: &Gateway, work: F) -> Receiver
where
    F: FnOnce(Sender) -> Fut,
    Fut: Future<Output = Result<(), Status>> + Send + 'static,
{
    let (sender, receiver) = mpsc::channel(AHEAD);
    let (work, ambient) = (Box::pin(work(sender.clone())), gateway.ambient.clone());
    let whole = async move {
        // Send an error after a panic too. If the stream simply ended, the client would mistake the
        // rows so far for the whole result.
        let ended = AssertUnwindSafe(work).catch_unwind().await;
        if let Err(status) = ended.unwrap_or_else(|_| Err(work::failed())) {
            if status.code() == Code::Unavailable {
                ambient.sleep(PAUSE).await; // some clients retry immediately and would spin
            }
            let _ = sender.send(Err(status)).await; // fails if the client has disconnected
        }
        Ok(())
    };
    Work::new(gateway.statements.as_ref(), whole).begin(|| !receiver.is_empty()).await;
    Receiver::new(receiver)
}

/// The description of a result.
#[derive(Clone)]
pub(crate) struct Head {
    pub metadata: ResultSetMetadata,
    pub stats: Option<ResultSetStats>,
}

/// Sends rows to a client. `start` is the position before the first row of the result.
/// `memory` counts the rows and messages that wait for the client (Q9).
///
/// # Errors
/// Fails if the query fails, if it returns different rows than before, or if the memory of queries
/// is used up.
pub(crate) async fn stream(
    sender: &Sender,
    memory: Share,
    head: Head,
    rows: &mut impl Pages,
    resume: Option<Resume>,
    start: Resume,
    profile: Option<Profile>,
) -> Result<(), Status> {
    let mut packer =
        Packer { estimates: rows.estimates().to_vec(), ..Packer::new(head, resume, start) };
    loop {
        let page = tokio::select! {
            biased;
            () = sender.closed() => return Ok(()), // the client has disconnected
            page = rows.next() => page?,
        };
        let Some(page) = page else { break };
        let page_weight: usize = page.iter().map(weight).sum();
        for row in page {
            packer.add(row)?;
            while let Some(message) = packer.ready.pop_front() {
                let counted = memory.set(page_weight + HELD * weight_of_values(&message.values));
                counted.map_err(|error| failure::status(&error, Request::Sql))?;
                if sender.send(Ok(message)).await.is_err() {
                    return Ok(()); // the client has disconnected
                }
            }
        }
    }
    if let Some(profile) = profile {
        packer.stats = Some(profile.stats(packer.position.rows));
    }
    for message in packer.finish()? {
        if sender.send(Ok(message)).await.is_err() {
            return Ok(());
        }
    }
    Ok(())
}

/// Collects all result rows into one message.
///
/// # Errors
/// Fails if the query fails or its result is too large.
pub(crate) async fn whole(head: Head, rows: &mut impl Pages) -> Result<ResultSet, Status> {
    let mut all = Vec::new();
    let mut bytes = 0;
    while let Some(page) = rows.next().await? {
        for row in page {
            let values: Vec<Value> = row.iter().map(convert::write).collect();
            bytes += values.iter().map(size).sum::<usize>();
            if bytes > WHOLE_BYTES_MAX {
                let message = "Result set too large. Result sets larger than 10.00M can only be \
                            yielded through the streaming API.";
                return Err(Status::failed_precondition(message));
            }
            all.push(ListValue { values });
        }
    }
    let metadata = Some(head.metadata);
    let stats = head.stats;
    Ok(ResultSet { metadata, rows: all, stats, ..ResultSet::default() })
}

/// Returns a handle for a query or a read, and the position before its first row. The handle sees
/// the writes that the transaction had when the stream first began.
pub(crate) fn origin_of(
    transaction: &sql::Transaction,
    database: Prefix,
    resume: Option<Resume>,
) -> (sql::Transaction, Resume) {
    let count = resume.and_then(|resume| usize::try_from(resume.origin()).ok());
    let view = transaction.as_of(count.unwrap_or(usize::MAX));
    let origin = view.inner().visible_writes() as u64;
    (view, Resume::start_from(database, origin))
}

/// The approximate in-memory size of a row.
pub(crate) fn weight(row: &Row) -> usize {
    let of = |value: &sql::Value| match value {
        sql::Value::String(text) | sql::Value::Json(text) => text.len(),
        sql::Value::Bytes(bytes) => bytes.len(),
        sql::Value::Array(elements) => weight(elements),
        sql::Value::Struct(of) => weight(&of.values),
        _ => 0,
    };
    row.iter().map(|value| size_of::<sql::Value>() + of(value)).sum()
}

/// The approximate in-memory size of the values of a message.
fn weight_of_values(values: &[Value]) -> usize {
    let of = |value: &Value| match &value.kind {
        Some(Kind::StringValue(text)) => text.len(),
        Some(Kind::ListValue(list)) => weight_of_values(&list.values),
        _ => 0,
    };
    size_of_val(values) + values.iter().map(of).sum::<usize>()
}

/// Returns the statistics of a DML statement, with the number of changed rows.
pub(crate) fn changed(count: RowCount) -> ResultSetStats {
    ResultSetStats { row_count: Some(count), ..ResultSetStats::default() }
}

/// The columns of a result.
pub(crate) fn row_type(result: &sql::ResultSet) -> StructType {
    let name = |index: usize| {
        if result.is_named(index) { result.columns[index].name.clone() } else { String::new() }
    };
    let column = |(index, column): (usize, &sql::ResultColumn)| {
        let fields = result.fields(index).into();
        let proto = result.proto(index).map(str::to_owned);
        Field {
            name: name(index),
            data_type: column.data_type,
            fields,
            proto,
            declared: result.declared(index),
        }
    };
    let columns: Vec<Field> = result.columns.iter().enumerate().map(column).collect();
    convert::struct_message(&columns)
}

/// Packs rows into messages.
struct Packer {
    metadata: Option<ResultSetMetadata>,
    stats: Option<ResultSetStats>,
    /// Completed messages.
    ready: VecDeque<PartialResultSet>,
    values: Vec<Value>,
    bytes: usize,
    bytes_max: usize,
    /// The position after the last row.
    position: Resume,
    /// For a resumed stream: the position up to which the client already has the rows.
    skip: Option<Resume>,
    digest: SipHasher13,
    estimates: Vec<u8>,
}

impl Packer {
    fn new(head: Head, resume: Option<Resume>, start: Resume) -> Packer {
        let id = head.metadata.transaction.as_ref().map(|transaction| &transaction.id);
        let begun = id.filter(|id| is_read_write(id)).and_then(|id| id[..].try_into().ok());
        let begun = resume.map_or(begun, |resume| resume.begun);
        Packer {
            metadata: resume.is_none().then_some(head.metadata),
            stats: head.stats,
            ready: VecDeque::new(),
            values: Vec::new(),
            bytes: 0,
            bytes_max: FIRST_BYTES,
            position: Resume { begun, ..start },
            skip: resume,
            digest: SipHasher13::new(),
            estimates: Vec::new(),
        }
    }

    fn add(&mut self, row: Row) -> Result<(), Status> {
        let values: Vec<Value> = row.iter().map(convert::write).collect();
        values.iter().for_each(|value| digest(value, &mut self.digest));
        let before = self.position;
        self.position.rows += 1;
        self.position.digest = self.digest.finish();
        if let Some(skip) = self.skip.filter(|skip| self.position.rows <= skip.rows) {
            let is_there = self.position.rows == skip.rows;
            return if is_there && self.position.digest != skip.digest {
                Err(moved())
            } else {
                Ok(())
            };
        }
        let needed: usize = values.iter().map(size).sum();
        let has_unsent = !self.values.is_empty() || self.metadata.is_some();
        if self.bytes + needed > MESSAGE_BYTES && has_unsent {
            self.send(Some(before));
        }
        values.into_iter().for_each(|value| self.push(value));
        if self.bytes >= self.bytes_max || needed > MESSAGE_BYTES {
            self.send(Some(self.position));
        }
        Ok(())
    }

    /// Adds a value. The part that exceeds the message continues in the next ones.
    fn push(&mut self, value: Value) {
        let mut rest = Some(value);
        while let Some(value) = rest {
            let room = MESSAGE_BYTES.saturating_sub(self.bytes).max(CHUNK_BYTES_MIN);
            let part;
            (part, rest) = if size(&value) <= room { (value, None) } else { cut(value, room) };
            self.bytes += size(&part);
            self.values.push(part);
            if rest.is_some() {
                self.send(None);
            }
        }
    }

    /// Completes a message, which ends at a position between rows, or else inside a value.
    fn send(&mut self, end: Option<Resume>) {
        self.ready.push_back(PartialResultSet {
            metadata: self.metadata.take(),
            values: std::mem::take(&mut self.values),
            chunked_value: end.is_none(),
            resume_token: end.map(|end| end.write(&self.estimates)).unwrap_or_default(),
            ..PartialResultSet::default()
        });
        (self.bytes, self.bytes_max) = (0, MESSAGE_BYTES);
    }

    /// Completes the last message.
    fn finish(mut self) -> Result<VecDeque<PartialResultSet>, Status> {
        if self.skip.is_some_and(|skip| self.position.rows < skip.rows) {
            return Err(moved());
        }
        self.send(Some(self.position));
        if let Some(last) = self.ready.back_mut() {
            last.stats = self.stats;
            last.last = true;
        }
        Ok(self.ready)
    }
}

/// Returns the error for a resumed query whose rows differ from the rows that were already sent.
fn moved() -> Status {
    failure::aborted("The query has no fixed order, so its stream cannot be resumed")
}

/// Any server of any release may check the resume token that holds this, so the function is fixed.
fn digest(value: &Value, into: &mut SipHasher13) {
    match &value.kind {
        None | Some(Kind::NullValue(_)) => into.write_u8(0),
        Some(Kind::BoolValue(value)) => into.write_u8(1 + u8::from(*value)),
        Some(Kind::NumberValue(number)) => into.write(&number.to_le_bytes()),
        Some(Kind::StringValue(text)) => {
            into.write(&(text.len() as u64).to_le_bytes());
            into.write(text.as_bytes());
        }
        Some(Kind::ListValue(list)) => {
            into.write(&(list.values.len() as u64).to_le_bytes());
            list.values.iter().for_each(|value| digest(value, into));
        }
        Some(Kind::StructValue(_)) => into.write_u8(3),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::data::chunks::join;

    #[test]
    fn the_digest_is_that_of_earlier_releases() {
        let list = [tables::Value::Null, 1.5.into(), "tea".into()];
        let mut hasher = SipHasher13::new();
        digest(&convert::write(&tables::Value::Array(list.into())), &mut hasher);
        assert_eq!(hasher.finish(), 14_716_058_149_410_467_533);
    }

    fn head() -> Head {
        let stats = Some(changed(RowCount::RowCountExact(0)));
        Head { metadata: ResultSetMetadata::default(), stats }
    }

    fn pack(rows: &[Row], resume: Option<Resume>) -> Result<Vec<PartialResultSet>, Status> {
        let start = Resume::start(Prefix::from_bits(1), Timestamp::from_micros(7));
        let mut packer = Packer::new(head(), resume, start);
        rows.iter().try_for_each(|row| packer.add(row.clone()))?;
        Ok(packer.finish()?.into())
    }

    fn rows(count: i64) -> Vec<Row> {
        let long = |n: i64| "x".repeat(usize::try_from(n * 7_919 % 3_000_000).unwrap_or(0));
        (0..count).map(|n| vec![sql::Value::Int64(n), sql::Value::String(long(n))]).collect()
    }

    #[test]
    fn messages_join_to_the_rows() {
        let rows = rows(12);
        let messages = pack(&rows, None).expect("packed");
        let expected: Vec<Value> = rows.iter().flatten().map(convert::write).collect();
        assert!(join(&messages) == expected, "the values differ");
        let (last, others) = messages.split_last().expect("messages");
        assert!(last.last && last.stats.is_some() && !last.chunked_value);
        assert!(others.iter().all(|message| !message.last && message.stats.is_none()));
        assert_eq!(messages.iter().filter(|message| message.metadata.is_some()).count(), 1);
        assert!(messages[0].metadata.is_some());
    }

    #[test]
    fn a_message_ends_after_a_row_or_inside_a_value_of_a_large_row() {
        for (count, width, bytes) in [(90, 40, 700), (5, 3, 300_000), (2, 9, 400_000)] {
            let rows = vec![vec![sql::Value::String("y".repeat(bytes)); width]; count];
            let messages = pack(&rows, None).expect("packed");
            assert!(!messages[0].resume_token.is_empty());
            let mut sent = 0;
            for message in &messages {
                sent += message.values.len() - usize::from(message.chunked_value);
                assert!(message.values.iter().map(size).sum::<usize>() <= MESSAGE_BYTES);
                match Resume::read(&message.resume_token).expect("valid") {
                    Some(end) => assert_eq!(end.rows * width as u64, sent as u64),
                    None => assert!(message.chunked_value && width * bytes > MESSAGE_BYTES),
                }
            }
            let expected: Vec<Value> = rows.iter().flatten().map(convert::write).collect();
            assert!(join(&messages) == expected, "the values differ");
        }
    }

    #[test]
    fn a_stream_resumes_after_each_token() {
        let rows = rows(12);
        let messages = pack(&rows, None).expect("packed");
        let expected: Vec<Value> = rows.iter().flatten().map(convert::write).collect();
        for (index, message) in messages.iter().enumerate() {
            let Some(resume) = Resume::read(&message.resume_token).expect("valid") else {
                continue;
            };
            assert_eq!(resume.at, Timestamp::from_micros(7));
            assert!(resume.check(Prefix::from_bits(1)).is_ok());
            assert!(resume.check(Prefix::MAIN).is_err());
            let mut all = messages[..=index].to_vec();
            let rest = pack(&rows, Some(resume)).expect("packed");
            assert!(rest.iter().all(|message| message.metadata.is_none()));
            all.extend(rest);
            assert!(join(&all) == expected, "after message {index}");
        }
    }

    #[test]
    fn a_token_keeps_its_position_beside_estimates() {
        for database in [Prefix::MAIN, Prefix::from_bits(1)] {
            for begun in [None, Some([7; ID_BYTES])] {
                let resume = Resume { begun, ..Resume::start(database, Timestamp::from_micros(9)) };
                for estimates in [&[][..], &[1, 2, 3, 4]] {
                    let token = resume.write(estimates);
                    assert_eq!(Resume::read(&token).expect("valid"), Some(resume));
                    assert_eq!(split_token(&token).1, estimates);
                }
            }
        }
    }

    #[test]
    fn a_stream_with_other_rows_is_not_resumed() {
        let mut rows = rows(12);
        let messages = pack(&rows, None).expect("packed");
        let tokens = messages.iter().rev().skip(1).map(|message| &message.resume_token);
        let resume = tokens.into_iter().find_map(|token| Resume::read(token).expect("valid"));
        assert!(resume.is_some());
        rows.swap(0, 1);
        assert!(pack(&rows, resume).is_err());
        assert!(pack(&rows[..1], resume).is_err());
    }
}

//! Records a program's client requests and their answers, and derives a history from them.

use crate::history::{self, Cell, Ending, Kind};
use bytes::Bytes;
use proto::claim::Claim;
use proto::keys::{Write, key_after};
use proto::operation::{Commit, Operation, Prepare, Read, Selection};
use proto::page::RowRef;
use proto::request::{Found, Outcome, ReadSet, ReplyBody};
use proto::{Key, KeyRange, TxnId, Value};
use std::collections::BTreeMap;
use truetime::Timestamp;

/// The timestamp and writes of each committed transaction.
type Commits = BTreeMap<TxnId, (Timestamp, Vec<Write>)>;

/// Maps a key to its row name, or to `None` if the row is not part of the history.
type Name<'n> = &'n dyn Fn(&[u8]) -> Option<String>;

/// Whether two versions of a key are equal in all that a claim reads. `None` means no row.
type Alike<'a> = &'a dyn Fn(&Claim, &[u8], [Option<&Value>; 2]) -> bool;

/// The recorded requests, answers and clock readings of all clients. Each record is called a note.
///
/// Each note gets a strictly later time than the previous one, in nanoseconds. Simulated time alone
/// cannot order the notes, because it stands still while the program is running. One transaction
/// may therefore end and the next begin at the same simulated instant.
#[derive(Default)]
pub(super) struct Notes {
    last_ns: u64,
    /// Maps a client and a timestamp to the time when the client's clock first returned that
    /// timestamp as `latest`.
    readings: BTreeMap<(u32, Timestamp), u64>,
    attempts: BTreeMap<TxnId, Attempt>,
    snapshots: Vec<SnapshotRead>,
}

/// One attempt at a locking transaction.
struct Attempt {
    client: u32,
    /// The time of the attempt's first message.
    began_ns: u64,
    reads: Vec<Seen>,
    /// The commit timestamp, and the time at which the client learned it.
    committed: Option<(Timestamp, u64)>,
}

/// A read that takes no locks.
struct SnapshotRead {
    client: u32,
    /// Whether the read was required to see all earlier commits.
    kind: Kind,
    began_ns: u64,
    ended_ns: u64,
    at: Timestamp,
    seen: Vec<Seen>,
}

/// Part of a read result: the rows in one range, with the commit timestamps of their versions. No
/// other key in the range had a row.
struct Seen {
    range: KeyRange,
    rows: BTreeMap<Key, Timestamp>,
    /// What the reader may use of the rows (X18), or `None` for all.
    claim: Option<Claim>,
}

impl Notes {
    /// Returns the time for a new note. `absolute_ns` is the world's current time.
    fn tick(&mut self, absolute_ns: u64) -> u64 {
        self.last_ns = absolute_ns.max(self.last_ns + 1);
        self.last_ns
    }

    /// Records a reading of a client's clock.
    pub fn clock_read(&mut self, client: u32, latest: Timestamp, absolute_ns: u64) {
        let now_ns = self.tick(absolute_ns);
        self.readings.entry((client, latest)).or_insert(now_ns);
    }

    /// Records the start of a transaction.
    pub fn asked(&mut self, client: u32, operation: &Operation, absolute_ns: u64) {
        let now_ns = self.tick(absolute_ns);
        if let Operation::Read(Read { txn, .. })
        | Operation::Prepare(Prepare { txn, .. })
        | Operation::Commit(Commit { txn, .. }) = operation
        {
            let new = || Attempt { client, began_ns: now_ns, reads: Vec::new(), committed: None };
            self.attempts.entry(*txn).or_insert_with(new);
        }
    }

    /// Records the answer to a request.
    pub fn answered(
        &mut self,
        client: u32,
        operation: &Operation,
        reply: &ReplyBody,
        absolute_ns: u64,
    ) {
        let now_ns = self.tick(absolute_ns);
        match (operation, reply) {
            (Operation::Read(Read { txn, what, claim, .. }), ReplyBody::Read { found, .. }) => {
                if let Some(attempt) = self.attempts.get_mut(txn) {
                    let partial = Some(*claim).filter(|claim| *claim != claim.mode().into());
                    attempt.reads.extend(seen(what, partial, found));
                }
            }
            (Operation::Snapshot { what, .. }, ReplyBody::Snapshot { at, found }) => {
                // A strong read takes its timestamp from a clock reading's `latest`. Every read at
                // such a timestamp counts as strong, because it must see all commits that finished
                // before the clock was read.
                let (kind, began_ns) = match self.readings.get(&(client, *at)) {
                    Some(read_ns) => (Kind::Strong, *read_ns),
                    None => (Kind::Stale, now_ns),
                };
                let at = *at;
                let ended_ns = now_ns;
                let seen = seen(what, None, found);
                self.snapshots.push(SnapshotRead { client, kind, began_ns, ended_ns, at, seen });
            }
            (Operation::Commit(Commit { txn, .. }), ReplyBody::Committed(receipt)) => {
                self.committed(txn, receipt.timestamp, now_ns)
            }
            (Operation::Resolve { txn, .. }, ReplyBody::Outcome(Outcome::Committed(at))) => {
                self.committed(txn, *at, now_ns);
            }
            _ => {}
        }
    }

    fn committed(&mut self, txn: &TxnId, at: Timestamp, now_ns: u64) {
        if let Some(attempt) = self.attempts.get_mut(txn) {
            attempt.committed.get_or_insert((at, now_ns));
        }
    }

    /// Builds the history of all transactions that read or wrote a named row, meaning one for which
    /// `name` returns `Some`.
    pub fn history(
        &self,
        commits: &Commits,
        name: Name<'_>,
        alike: Alike<'_>,
    ) -> Vec<history::Operation> {
        let versions = Versions::new(commits, name);
        let transactions = self.attempts.iter().filter_map(|(txn, attempt)| {
            let written = commits.get(txn);
            let at = written.map(|(at, _)| *at).or(attempt.committed.map(|(at, _)| at))?;
            let writes = written.map(|(_, writes)| &writes[..]).unwrap_or_default();
            let writes = writes.iter().filter_map(|write| versions.written(&write.key, at));
            let writes: BTreeMap<Bytes, Cell> = writes.collect();
            // A transaction that writes sees only versions before its timestamp. A read-only
            // transaction also sees versions at exactly its timestamp.
            let upto = if writes.is_empty() { at } else { at.prev() };
            let reads = attempt.reads.iter().flat_map(|seen| versions.read(seen, upto, alike));
            Some(history::Operation {
                client: attempt.client,
                txn: *txn,
                kind: Kind::ReadWrite,
                began_ns: attempt.began_ns,
                ended_ns: attempt.committed.map_or(u64::MAX, |(_, ended_ns)| ended_ns),
                ending: Ending::At(at),
                writes,
                reads: reads.collect(),
            })
        });
        let snapshots = self.snapshots.iter().map(|read| history::Operation {
            client: read.client,
            txn: TxnId::default(),
            kind: read.kind,
            began_ns: read.began_ns,
            ended_ns: read.ended_ns,
            ending: Ending::At(read.at),
            writes: BTreeMap::new(),
            reads: read.seen.iter().flat_map(|seen| versions.read(seen, read.at, alike)).collect(),
        });
        let all = transactions.chain(snapshots);
        all.filter(|one| !one.reads.is_empty() || !one.writes.is_empty()).collect()
    }
}

/// The results of a read.
fn seen(selection: &Selection, claim: Option<Claim>, found: &Found) -> Vec<Seen> {
    match (selection, found) {
        (Selection::Plain(ReadSet::Keys(keys)), Found::Values(values)) => {
            let one = |(key, value): (&Key, &Option<(Timestamp, Bytes)>)| Seen {
                range: KeyRange { start: key.clone(), end: key_after(key) },
                rows: value.iter().map(|(at, _)| (key.clone(), *at)).collect(),
                claim,
            };
            keys.iter().zip(values).map(one).collect()
        }
        (_, Found::Page(page)) => {
            let covered = match selection {
                // A filtered or folded page says nothing about the keys that it lacks (R9, R13).
                Selection::Ranges(read)
                    if !read.filter.is_empty()
                        || read.reduction.as_ref().is_some_and(|of| of.fold.is_some()) =>
                {
                    let keys = page.rows.iter().map(|row| Key::copy_from_slice(row.key));
                    let keys = keys.map(|start| KeyRange { end: key_after(&start), start });
                    let mut keys: Vec<KeyRange> = keys.collect();
                    keys.sort_by(|one, other| one.start.cmp(&other.start));
                    keys
                }
                Selection::Ranges(read) => read.covered(page.resume.as_ref()),
                Selection::Plain(ReadSet::Range { range, max_rows: 1.. }) => {
                    let end = page.resume.as_ref().unwrap_or(&range.end).clone();
                    vec![KeyRange { start: range.start.clone(), end }]
                }
                Selection::Plain(_) => Vec::new(),
            };
            let row = |row: RowRef<'_>| (Key::copy_from_slice(row.key), row.written);
            let mut rows: BTreeMap<Key, Timestamp> = page.rows.iter().map(row).collect();
            let one = |range: KeyRange| Seen { rows: rows.split_off(&range.start), range, claim };
            covered.into_iter().rev().map(one).collect()
        }
        _ => Vec::new(),
    }
}

/// A row version.
struct Version {
    at: Timestamp,
    writer: TxnId,
    /// `None` for a deletion.
    value: Option<Value>,
}

/// All versions of the named rows, indexed by key. Each row's versions are in timestamp order.
struct Versions(BTreeMap<Key, (Bytes, Vec<Version>)>);

impl Versions {
    fn new(commits: &Commits, name: Name<'_>) -> Versions {
        let mut all: BTreeMap<Key, Option<(Bytes, Vec<Version>)>> = BTreeMap::new();
        for (txn, (at, writes)) in commits {
            for Write { key, value } in writes {
                let new = || Some((Bytes::from(name(key)?), Vec::new()));
                if let Some((_, versions)) = all.entry(key.clone()).or_insert_with(new) {
                    versions.push(Version { at: *at, writer: *txn, value: value.clone() });
                }
            }
        }
        let named = all.into_iter().filter_map(|(key, row)| Some((key, row?)));
        let sorted = named.map(|(key, (name, mut versions))| {
            versions.sort_by_key(|version| version.at);
            (key, (name, versions))
        });
        Versions(sorted.collect())
    }

    /// The row that a transaction wrote at `at`, and the version that it created.
    fn written(&self, key: &Key, at: Timestamp) -> Option<(Bytes, Cell)> {
        let (name, versions) = self.0.get(key)?;
        Some((name.clone(), cell_at(versions, at)?))
    }

    /// The rows in a read's range, with the versions that the read returned. The read was required
    /// to see all versions up to the timestamp `upto`. A reader of some columns has also seen the
    /// newest of them if only other columns differ.
    fn read(
        &self,
        seen: &Seen,
        upto: Timestamp,
        alike: Alike<'_>,
    ) -> impl Iterator<Item = (Bytes, Option<Cell>)> {
        let rows = self.0.range(seen.range.start.clone()..);
        let rows = rows.take_while(move |(key, _)| seen.range.contains(key));
        rows.map(move |(key, (name, versions))| {
            let newest = versions.iter().rfind(|version| version.at <= upto);
            let returned = match seen.rows.get(key) {
                Some(at) => versions.iter().find(|it| it.at == *at).map(|it| it.value.as_ref()),
                None => Some(None),
            };
            let is_current = seen.claim.zip(returned).is_some_and(|(claim, returned)| {
                alike(&claim, key, [returned, newest.and_then(|newest| newest.value.as_ref())])
            });
            let cell = match seen.rows.get(key) {
                _ if is_current => newest.and_then(|newest| cell_at(versions, newest.at)),
                // If no committed transaction wrote the version, use the default id as its writer.
                Some(at) => {
                    Some(cell_at(versions, *at).unwrap_or(Cell::number(TxnId::default(), 0)))
                }
                // The read found no row. If the newest version up to `upto` is a deletion, that is
                // the version the read saw.
                None => newest
                    .filter(|version| version.value.is_none())
                    .and_then(|v| cell_at(versions, v.at)),
            };
            (name.clone(), cell)
        })
    }
}

/// The version with timestamp `at`, as a cell holding its writer and version number.
fn cell_at(versions: &[Version], at: Timestamp) -> Option<Cell> {
    let index = versions.binary_search_by_key(&at, |version| version.at).ok()?;
    Some(Cell::number(versions[index].writer, index as i64 + 1))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::history::{Anomaly, Checker};
    use proto::GroupId;
    use proto::request::{Age, ReadAt, Receipt};

    const WRITER: TxnId = TxnId { client: 1, seq: 1 };
    const DELETER: TxnId = TxnId { client: 1, seq: 2 };
    const KEY: Key = Key::from_static(b"k");

    fn at(micros: u64) -> Timestamp {
        Timestamp::from_micros(micros)
    }

    /// Records a commit that was requested at `began_us` and acknowledged a microsecond after `s`.
    fn commit(notes: &mut Notes, txn: TxnId, began_us: u64, s: u64) {
        let age = Age::default();
        let writes = Vec::new();
        let participants = Vec::new();
        let body = Operation::Commit(Commit {
            txn,
            age,
            holds_locks: false,
            writes: proto::operation::Writes { rows: writes, ..Default::default() },
            participants,
            before: None,
            is_stamped: false,
            yields: false,
        });
        notes.asked(1, &body, began_us * 1_000);
        let committed = ReplyBody::Committed(Receipt::plain(at(s), GroupId(1)));
        notes.answered(1, &body, &committed, (s + 1) * 1_000);
    }

    /// Records a strong read of all rows that started at `began_us`.
    fn scan(notes: &mut Notes, began_us: u64, s: u64, written: Option<u64>) {
        notes.clock_read(2, at(s), began_us * 1_000);
        let what = ReadSet::Range { range: KeyRange::all(), max_rows: 10 };
        let body = Operation::Snapshot { at: ReadAt::Exactly(at(s)), what: what.into() };
        let row = |us| proto::keys::Row { key: KEY, value: Bytes::new(), written: at(us) };
        let rows = written.map(row).into_iter().collect();
        let found = Found::Page(proto::Page { rows, resume: None });
        let reply = ReplyBody::Snapshot { at: at(s), found };
        notes.answered(2, &body, &reply, (began_us + 1) * 1_000);
    }

    /// The anomalies in a history where a row is written at 10 µs and deleted at 20 µs.
    fn anomalies(play: impl Fn(&mut Notes)) -> Vec<Anomaly> {
        let mut notes = Notes::default();
        play(&mut notes);
        let write = |value| vec![Write { key: KEY, value }];
        let written = (at(10), write(Some(Bytes::new())));
        let commits = [(WRITER, written), (DELETER, (at(20), write(None)))];
        let history =
            notes.history(&commits.into(), &|_| Some("seats(1)".into()), &|_, _, _| false);
        let mut checker = Checker::default();
        history.iter().for_each(|operation| checker.add(operation).unwrap());
        checker.judge().stories().map(|story| story.anomaly).collect()
    }

    #[test]
    fn correct_reads_are_no_anomalies() {
        let play = |notes: &mut Notes| {
            scan(notes, 1, 2, None);
            commit(notes, WRITER, 5, 10);
            scan(notes, 11, 12, Some(10));
            commit(notes, DELETER, 15, 20);
            scan(notes, 21, 22, None);
        };
        assert_eq!(anomalies(play), []);
    }

    /// Reads by a client whose clock is behind are reported as stale. The first two reads begin at
    /// the same simulated instant at which a commit is acknowledged.
    #[test]
    fn reads_with_a_late_clock_are_stale() {
        let play = |notes: &mut Notes| {
            commit(notes, WRITER, 5, 10);
            scan(notes, 11, 8, None);
            commit(notes, DELETER, 15, 20);
            scan(notes, 21, 14, Some(10));
            scan(notes, 30, 31, None);
        };
        assert_eq!(anomalies(play), [Anomaly::StaleRead; 2]);
    }

    #[test]
    fn a_row_that_nothing_committed_is_a_dirty_read() {
        let play = |notes: &mut Notes| {
            commit(notes, WRITER, 5, 10);
            scan(notes, 11, 12, Some(11));
        };
        assert_eq!(anomalies(play), [Anomaly::DirtyRead]);
    }
}

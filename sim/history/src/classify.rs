//! Classifies the anomaly of each faulty transaction.
//!
//! Every faulty transaction is labelled with the most specific anomaly that applies. The candidates
//! are tested in this order: reads of values that never existed; lost updates and write skew among
//! two or three transactions; inconsistent snapshots; real-time violations; write skew in a longer
//! cycle; and other wrong timestamps.

use crate::cycle::Edge;
use crate::dependencies::Dependencies;
use crate::real_time::{Late, Stale};
use crate::table::{NONE, Read, Table, TransactionState};
use crate::unknown::Bounds;
use crate::versions::{Misfits, Version, Versions};
use crate::{Anomaly, Kind};
use std::cell::OnceCell;
use std::collections::BTreeMap;

/// The maximum number of keys per transaction to follow when searching for a cycle.
const KEYS_MAX: usize = 32;
/// The same for the reads of its writes.
const READERS_MAX: usize = 256;

/// The transactions that show an anomaly, and their roles. `culprit` is a row in the table.
#[derive(Clone, Debug)]
pub(crate) struct Classified {
    pub anomaly: Anomaly,
    /// The transaction that is at fault according to the timestamps. Each transaction is the
    /// culprit of at most one anomaly.
    pub culprit: u32,
    pub evidence: Evidence,
}

/// The roles of transactions in an anomaly. Each number identifies a row, a key or an attempt in
/// the table.
#[derive(Clone, Debug)]
pub(crate) enum Evidence {
    /// `reader` read an uncommitted value, written by the attempt `writer`.
    Dirty { reader: u32, writer: u32, key: u32 },
    /// `reader` read from `writer`, but had already ended when `writer` began.
    ReadBeforeBegin { reader: u32, writer: u32, key: u32 },
    /// `second` wrote `key` without having seen the version that `first` wrote. `second` had read
    /// the version that `from` wrote, or found no row if `from` is [`NONE`].
    Overwrote { first: u32, second: u32, from: u32, key: u32 },
    /// `two` missed `one`'s write to `key`, and `one` missed `two`'s write to `other_key`. If
    /// `three` is set, the cycle is longer: `one` missed a write by `three`, and `three` missed the
    /// write by `two`.
    Skew { one: u32, two: u32, three: Option<u32>, key: u32, other_key: u32 },
    /// `two` missed `one`'s write to `key`. `reader` saw `one`, but missed `two`'s write to `other_key`.
    ObservedSkew { one: u32, two: u32, reader: u32, key: u32, other_key: u32 },
    /// Any other cycle in which two transactions missed a write: each row, and why it precedes the
    /// next.
    Ring(Vec<(u32, Edge)>),
    /// `reader` saw `newer` on `newer_key` but missed `older` on `older_key`. `witness` saw `older`
    /// but missed `newer`.
    Fork {
        reader: u32,
        older: u32,
        older_key: u32,
        newer: u32,
        newer_key: u32,
        witness: Option<u32>,
    },
    /// `reader` did not see the version of `key` that the transaction `missed` wrote. `witness`,
    /// which may be `missed` itself, proves that the version was visible.
    Missed { reader: u32, missed: u32, key: u32, witness: u32, why: Reason },
    /// `later`'s timestamp is too low. It is below the timestamp of `earlier`, or of a version that
    /// `earlier` saw. If `later` wrote, an equal timestamp is also too low. `witness` saw a write
    /// by `later` but missed a write by `earlier`.
    Late { earlier: u32, earlier_time: u64, later: u32, witness: Option<u32> },
    /// `reader` saw the version of `key` that `writer` wrote, although `writer`'s timestamp is not
    /// lower than `reader`'s.
    Future { reader: u32, writer: u32, key: u32 },
    /// `one` and `two` wrote `key` at the same timestamp.
    Tie { one: u32, two: u32, key: u32 },
    /// The list that `writer` wrote to `key` is not `before`'s list with `writer` appended.
    List { writer: u32, before: Option<u32>, key: u32 },
}

/// The reason why a reader must see a version.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Reason {
    /// The version was acknowledged or seen before the reader began.
    RealTime,
    /// The reader's client had written or seen the version.
    Session,
    /// The version's timestamp is at or below the reader's timestamp. `witness` is the writer of
    /// the version, or a transaction that read the version.
    Timestamp,
}

/// Classifies a faulty transaction's anomaly. A transaction is faulty if its reads contradict
/// timestamp order, or if its timestamp contradicts real time.
pub(crate) struct Classifier<'t> {
    pub table: &'t Table,
    pub versions: &'t Versions,
    pub fit: &'t Misfits,
    /// The timestamp bounds for transactions with an unknown outcome, keyed by row.
    pub guessed: &'t BTreeMap<u32, Bounds>,
    /// The read-only rows that have read from each row. Only a faulty history needs them.
    pub readers: OnceCell<BTreeMap<u32, Vec<u32>>>,
    pub dependencies: OnceCell<Dependencies>,
}

/// The reads of one transaction, compared with all versions.
#[derive(Default)]
struct View {
    /// The newest version that the transaction saw.
    newest: Option<Version>,
    /// The oldest of the versions in `follows`. The transaction missed all versions in `follows`.
    oldest_missed: Option<Version>,
    /// One entry per key read, holding the key, the row that wrote the version read (or [`NONE`]),
    /// and the key's next version.
    follows: Vec<(u32, u32, Version)>,
}

impl Classifier<'_> {
    /// Returns a transaction's most specific anomaly, if any. `row` is the transaction's row in the
    /// table.
    pub fn classify(
        &self,
        row: u32,
        late: Option<Late>,
        stale: Option<Stale>,
    ) -> Option<Classified> {
        if let Some(evidence) = self.impossible(row) {
            let anomaly = match evidence {
                Evidence::Dirty { .. } => Anomaly::DirtyRead,
                _ => Anomaly::WrongOrder,
            };
            return Some(Classified { anomaly, culprit: row, evidence });
        }
        let view = self.view(row);
        let classified = |(anomaly, evidence)| Classified { anomaly, culprit: row, evidence };
        if self.table.rows[row as usize].ending == TransactionState::ReadFrom {
            return self.overwrote(row, &view).map(classified);
        }
        let must_see_all = !self.may_miss(row, &view);
        let found = self.overwrote(row, &view);
        let found = found.or_else(|| self.skew(row, &view, stale).filter(|_| must_see_all));
        let found = found.or_else(|| self.fork(row, &view));
        let found = found.or_else(|| stale.map(|stale| self.stale(stale)));
        let found = found.or_else(|| must_see_all.then(|| self.ring(row, &view))?);
        let found = found.or_else(|| self.missed(row, &view).filter(|_| must_see_all));
        let found = found.or_else(|| late.map(|late| self.late(late)));
        found.or_else(|| self.future(row, &view)).map(classified)
    }

    fn time(&self, row: u32) -> u64 {
        self.table.rows[row as usize].time
    }

    /// Finds reads of values that were never committed, or that did not exist yet.
    fn impossible(&self, row: u32) -> Option<Evidence> {
        let reads = self.table.reads(row);
        let dirty = reads.iter().find(|read| self.table.seen(read).is_none());
        if let Some(Read { key, writer, .. }) = dirty {
            return Some(Evidence::Dirty { reader: row, writer: *writer, key: *key });
        }
        reads.iter().find(|read| reads_before_begin(self.table, row, read)).map(|read| {
            Evidence::ReadBeforeBegin {
                reader: row,
                writer: self.table.author(read.writer),
                key: read.key,
            }
        })
    }

    fn view(&self, row: u32) -> View {
        let mut view = View::default();
        for read in self.table.reads(row) {
            let Some(time) = self.table.seen(read) else { continue };
            let author = self.table.author(read.writer);
            if author != NONE && view.newest.is_none_or(|newest| newest.time < time) {
                view.newest = Some(Version { key: read.key, time, row: author });
            }
            if let Some(next) = self.next(read.key, time, author, row) {
                view.follows.push((read.key, author, next));
                if view.oldest_missed.is_none_or(|missed| next.time < missed.time) {
                    view.oldest_missed = Some(next);
                }
            }
        }
        view
    }

    /// Returns the bounds on a transaction's time, which is greater than `above` and at most
    /// `upto`. The bounds allow several values only if the transaction's outcome is unknown.
    fn bounds(&self, row: u32) -> Bounds {
        let known = Bounds { above: self.time(row).saturating_sub(1), upto: self.time(row) };
        self.guessed.get(&row).copied().unwrap_or(known)
    }

    /// Returns the oldest version of `key` that is certainly newer than the version that `author`
    /// wrote at time `seen`. Ignores versions written by `except`.
    fn next(&self, key: u32, seen: u64, author: u32, except: u32) -> Option<Version> {
        let upto = if author == NONE { 0 } else { self.bounds(author).upto };
        let mut after = self.versions.following(key, seen);
        after.find(|next| next.row != except && self.bounds(next.row).above >= upto)
    }

    /// Returns whether the timestamps say that the transaction in `row` should have seen `version`.
    fn precedes(&self, version: Version, row: u32) -> bool {
        let version = self.bounds(version.row).upto;
        let own = self.bounds(row);
        if self.table.read_only(row) { version <= own.above + 1 } else { version <= own.above }
    }

    /// Whether snapshot isolation excuses the versions that a transaction missed. It does if every
    /// version that the transaction replaced is older than these, and so can be in its snapshot.
    fn may_miss(&self, row: u32, view: &View) -> bool {
        let is_in_snapshot = |replaced: Version| {
            view.oldest_missed.is_none_or(|missed| {
                replaced.row != missed.row
                    && self.bounds(replaced.row).above + 1 < self.bounds(missed.row).upto
            })
        };
        let writes = self.table.writes(row).iter();
        let replaced =
            writes.filter_map(|write| self.versions.upto(write.key, self.time(row), row));
        self.table.permits_skew
            && self.table.rows[row as usize].kind == Kind::ReadWrite
            && replaced.filter(|version| self.precedes(*version, row)).all(is_in_snapshot)
    }

    fn overwrote(&self, row: u32, view: &View) -> Option<(Anomaly, Evidence)> {
        view.follows
            .iter()
            .filter(|(key, ..)| self.table.written(row, *key).is_some())
            .find(|(.., next)| self.precedes(*next, row))
            .map(|(key, from, next)| {
                let evidence =
                    Evidence::Overwrote { first: next.row, second: row, from: *from, key: *key };
                (Anomaly::LostUpdate, evidence)
            })
    }

    /// Finds write skew: a cycle of transactions in which each read a key before the next one wrote
    /// that key. If the read also contradicts real time (`stale`), the anomaly is a stale read
    /// instead.
    fn skew(&self, row: u32, view: &View, stale: Option<Stale>) -> Option<(Anomaly, Evidence)> {
        if self.table.read_only(row) || stale.is_some() {
            return None;
        }
        let missed = view.follows.iter().filter(|(.., next)| self.precedes(*next, row));
        missed.take(KEYS_MAX).find_map(|(key, _, next)| {
            let back = |from: u32| {
                let reads = self.table.reads(from).iter().take(KEYS_MAX);
                reads.filter_map(move |read| {
                    let seen = self.table.seen(read)?;
                    Some((read.key, seen))
                })
            };
            let of_row = |(other_key, seen): (u32, u64)| {
                let wrote = self.table.written(row, other_key).is_some();
                (wrote && seen < self.time(row)).then_some(other_key)
            };
            let two = back(next.row).find_map(of_row).map(|other_key| (None, other_key));
            let three = || {
                back(next.row).find_map(|(between_key, seen)| {
                    let between = self.versions.after(between_key, seen, next.row)?;
                    let other_key =
                        (between.row != row).then(|| back(between.row).find_map(of_row))??;
                    Some((Some(between.row), other_key))
                })
            };
            let (one, key) = (next.row, *key);
            let observed = || {
                self.readers_of(one)
                    .iter()
                    .filter(|reader| **reader != row)
                    .take(READERS_MAX)
                    .find_map(|&reader| {
                        Some(Evidence::ObservedSkew {
                            one,
                            two: row,
                            reader,
                            key,
                            other_key: back(reader).find_map(of_row)?,
                        })
                    })
            };
            let evidence = two.or_else(three).map(|(three, other_key)| Evidence::Skew {
                one,
                two: row,
                three,
                key,
                other_key,
            });
            Some((Anomaly::WriteSkew, evidence.or_else(observed)?))
        })
    }

    /// Finds write skew in a cycle of any length.
    fn ring(&self, row: u32, view: &View) -> Option<(Anomaly, Evidence)> {
        if self.table.read_only(row) {
            return None;
        }
        let missed = view.follows.iter().filter(|(.., next)| self.precedes(*next, row));
        missed.take(KEYS_MAX).find_map(|(key, _, next)| {
            let graph =
                self.dependencies.get_or_init(|| Dependencies::new(self.table, self.versions));
            let mut steps = graph.path(next.row, row)?;
            let is_skew = steps.iter().any(|(_, edge)| matches!(edge, Edge::Missed(_)));
            steps.push((row, Edge::Missed(Some(*key))));
            is_skew.then_some((Anomaly::WriteSkew, Evidence::Ring(steps)))
        })
    }

    /// The earliest come first.
    fn readers_of(&self, author: u32) -> &[u32] {
        let all = self.readers.get_or_init(|| {
            let mut all: BTreeMap<u32, Vec<u32>> = BTreeMap::new();
            for row in (0..self.table.rows.len() as u32).filter(|row| self.table.read_only(*row)) {
                self.table.reads(row).iter().for_each(|read| {
                    all.entry(self.table.author(read.writer)).or_default().push(row)
                });
            }
            all.values_mut().for_each(|rows| rows.sort_by_key(|row| self.time(*row)));
            all
        });
        all.get(&author).map_or(&[], Vec::as_slice)
    }

    /// Finds reads that match no single point in time, because the transaction saw one version but
    /// missed an older version of another key.
    fn fork(&self, row: u32, view: &View) -> Option<(Anomaly, Evidence)> {
        let newer = view.newest?;
        let older = view.oldest_missed?;
        if self.bounds(older.row).upto > self.bounds(newer.row).above + 1 {
            return None;
        }
        let table = self.table;
        let reader = row;
        // Prefer an example in which the reader saw only some of one transaction's writes.
        let half = view.follows.iter().find_map(|(key, seen, _)| {
            let missed = *seen == NONE || self.time(*seen) < newer.time;
            (missed && *key != newer.key && table.written(newer.row, *key).is_some())
                .then_some(*key)
        });
        let (older_row, older_key) = half.map_or((older.row, older.key), |key| (newer.row, key));
        let first = &table.rows[older_row as usize];
        let second = &table.rows[newer.row as usize];
        let read_from = table.reads(newer.row).iter().any(|r| table.author(r.writer) == older_row);
        let in_order = first.ended_ns < second.began_ns || read_from;
        let anomaly = match half {
            None if in_order => Anomaly::CausalReverse,
            _ => Anomaly::NonRepeatableSnapshot,
        };
        let evidence = Evidence::Fork {
            reader,
            older: older_row,
            older_key,
            newer: newer.row,
            newer_key: newer.key,
            witness: None,
        };
        Some((anomaly, evidence))
    }

    fn stale(&self, stale: Stale) -> (Anomaly, Evidence) {
        let Stale { reader, key, witness, time, session } = stale;
        let author = self.versions.upto(key, time, NONE).map_or(witness, |version| version.row);
        let why = if session { Reason::Session } else { Reason::RealTime };
        let anomaly = if self.lost(author, key) { Anomaly::LostWrite } else { Anomaly::StaleRead };
        (anomaly, Evidence::Missed { reader, missed: author, key, witness, why })
    }

    /// Returns `true` if no other transaction ever saw the write.
    fn lost(&self, row: u32, key: u32) -> bool {
        self.table.written(row, key).is_some_and(|(index, _)| !self.fit.seen[index])
    }

    /// Finds a version at or below the reader's timestamp that the reader did not see.
    fn missed(&self, row: u32, view: &View) -> Option<(Anomaly, Evidence)> {
        let (key, _, next) = view.follows.iter().find(|(.., next)| self.precedes(*next, row))?;
        let acknowledged =
            self.table.rows[next.row as usize].ended_ns < self.table.rows[row as usize].began_ns;
        let anomaly = if acknowledged && self.lost(next.row, *key) {
            Anomaly::LostWrite
        } else if self.table.read_only(row) {
            Anomaly::NonRepeatableSnapshot
        } else {
            Anomaly::WrongOrder
        };
        let missed = next.row;
        let witness = next.row;
        Some((
            anomaly,
            Evidence::Missed { reader: row, missed, key: *key, witness, why: Reason::Timestamp },
        ))
    }

    fn late(&self, late: Late) -> (Anomaly, Evidence) {
        let Late { earlier, earlier_time, later } = late;
        (Anomaly::WrongOrder, Evidence::Late { earlier, earlier_time, later, witness: None })
    }

    fn future(&self, row: u32, view: &View) -> Option<(Anomaly, Evidence)> {
        let newest = view.newest?;
        let above = if self.table.read_only(row) {
            newest.time > self.time(row)
        } else {
            newest.time >= self.time(row)
        };
        let evidence = Evidence::Future { reader: row, writer: newest.row, key: newest.key };
        above.then_some((Anomaly::WrongOrder, evidence))
    }
}

/// Returns whether a read is impossible in real time, because the reader in `row` ended before the
/// value's writer began.
pub(crate) fn reads_before_begin(table: &Table, row: u32, read: &Read) -> bool {
    let author = table.author(read.writer);
    author != NONE && table.rows[row as usize].ended_ns < table.rows[author as usize].began_ns
}

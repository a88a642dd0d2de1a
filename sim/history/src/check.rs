//! Checks strict serializability using timestamps.
//!
//! ```text
//!   operations ─► table ─► times of transactions with an unknown outcome that others read from
//!                   │
//!                   ├─► fit: all transactions by timestamp, on a store with one version per key
//!                   ├─► real time: each transaction against those that ended before it began
//!                   └─► ties, lists ─► names ─► witnesses ─► stories
//! ```
//!
//! Each faulty transaction is classified as one [`Anomaly`]. A witness is another transaction that
//! shows the anomaly more clearly. A [`Story`] explains the anomaly.
//!
//! Every step is a sort or a single pass, plus a few searches for each transaction that contradicts
//! the order.

use crate::classify::{Classified, Classifier, Evidence};
use crate::explanation::{Story, StoryWriter};
use crate::real_time::{self, Late, RealTime, Stale};
use crate::table::{EMPTY, Table, TransactionState, Twice, Value, longer};
use crate::versions::{self, Versions};
use crate::{Anomaly, Cycle, Operation, Violation, unknown, witness};
use std::collections::{BTreeMap, BTreeSet};

/// The checker's name in a [`Violation`].
const CHECKER: &str = "history";

/// Checks a whole history. When replayed in timestamp order, the committed transactions must read
/// the values that the clients saw. That order must also agree with real time.
///
/// # Errors
/// Returns the first violation, with a multi-line explanation.
pub fn check(history: &[Operation]) -> Result<(), Violation> {
    let mut checker = Checker::default();
    for op in history {
        let twice = |twice: Twice| Violation::new(CHECKER, "X9", twice.to_string());
        checker.add(op).map_err(twice)?;
    }
    let judgement = checker.judge();
    let Some(first) = judgement.stories().next() else { return Ok(()) };
    Err(Violation::new(CHECKER, first.anomaly.rule(), first.to_string()))
}

/// Collects transactions in any order and checks them together. Each transaction takes about 100
/// bytes, plus 24 for each key that it read or wrote.
#[derive(Default)]
pub struct Checker {
    table: Table,
    zero_us: u64,
}

impl Checker {
    /// Creates a checker. `zero_us` is the time at which the clients' clock showed 0 ns, in
    /// microseconds since the Unix epoch. It is used only in explanations.
    pub fn new(zero_us: u64) -> Checker {
        Checker { zero_us, ..Checker::default() }
    }

    /// Checks snapshot isolation instead of serializability. A read-write transaction may then miss
    /// writes that commit while it runs, unless it writes one of their keys.
    #[must_use]
    pub fn for_snapshot_isolation(mut self) -> Checker {
        self.table.permits_skew = true;
        self
    }

    /// Adds a transaction.
    ///
    /// # Errors
    /// Returns [`Twice`] if another writing transaction has the same id.
    pub fn add(&mut self, op: &Operation) -> Result<(), Twice> {
        self.table.add(op)
    }

    /// Checks all transactions.
    pub fn judge(self) -> Judgement {
        let Checker { mut table, zero_us } = self;
        let guessed = unknown::set_times(&mut table);
        let versions = Versions::new(&table);
        let fit = versions::find_misfits(&table);
        let RealTime { late, stale } = real_time::check(&table);
        let counts = Counts::of(&table);
        let suspects = Suspects::new(&fit.unfit, &late, &stale);
        let classifier = Classifier {
            table: &table,
            versions: &versions,
            fit: &fit,
            guessed: &guessed,
            readers: Default::default(),
            dependencies: Default::default(),
        };
        let mut classified: Vec<Classified> = suspects
            .all
            .iter()
            .filter_map(|row| {
                let late = suspects.late.get(row).copied();
                classifier.classify(*row, late, suspects.stale.get(row).copied())
            })
            .collect();
        classified.extend(ties(&table, &versions));
        classified.extend(lists(&table, &versions));
        let mut blamed = BTreeSet::new();
        classified.retain(|one| blamed.insert(one.culprit));
        witness::find(&table, &mut classified);
        classified.sort_by_key(|one| (table.rows[one.culprit as usize].began_ns, one.culprit));
        Judgement { table, zero_us, classified, late, counts }
    }
}

/// Counts of the transactions that were checked.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Counts {
    /// All transactions.
    pub all: usize,
    /// Transactions that wrote and are known to have committed.
    pub committed: usize,
    /// Read-only transactions, with or without locks.
    pub reads: usize,
    /// Transactions with an outcome unknown to the client.
    pub unknown: usize,
    /// Transactions with an unknown outcome that must have committed, because another transaction
    /// read from them.
    pub unknown_seen: usize,
    /// Transactions that were rolled back.
    pub aborted: usize,
}

impl Counts {
    fn of(table: &Table) -> Counts {
        let mut counts = Counts { all: table.rows.len(), ..Counts::default() };
        for row in table.all() {
            match table.rows[row as usize].ending {
                TransactionState::Committed if table.read_only(row) => counts.reads += 1,
                TransactionState::Committed => counts.committed += 1,
                TransactionState::Unknown => counts.unknown += 1,
                TransactionState::ReadFrom => {
                    counts.unknown += 1;
                    counts.unknown_seen += 1;
                }
                TransactionState::Aborted => counts.aborted += 1,
            }
        }
        counts
    }
}

/// The result of the check.
pub struct Judgement {
    table: Table,
    zero_us: u64,
    /// The anomalies, in the order in which the faulty transactions began.
    classified: Vec<Classified>,
    late: Vec<Late>,
    counts: Counts,
}

impl Judgement {
    /// Returns the transaction counts.
    pub fn counts(&self) -> Counts {
        self.counts
    }

    /// Returns the number of transactions whose timestamp is too low (X7, X8). Such a transaction
    /// began after another was acknowledged, but got a lower timestamp. For a transaction that
    /// wrote, an equal timestamp is too low as well. Most of these transactions also appear in the
    /// [`stories`](Judgement::stories), perhaps as a more specific anomaly.
    pub fn out_of_order(&self) -> usize {
        self.late.len()
    }

    /// Explains the first transaction that is [out of order](Judgement::out_of_order).
    pub fn first_out_of_order(&self) -> Option<Story> {
        let late = self.late.first()?;
        let Late { earlier, earlier_time, later } = *late;
        let evidence = Evidence::Late { earlier, earlier_time, later, witness: None };
        let classified = Classified { anomaly: Anomaly::WrongOrder, culprit: later, evidence };
        Some(self.writer().write(&classified))
    }

    /// Returns the number of faulty transactions for each anomaly.
    pub fn anomalies(&self) -> BTreeMap<Anomaly, usize> {
        let mut anomalies = BTreeMap::new();
        self.classified.iter().for_each(|one| *anomalies.entry(one.anomaly).or_insert(0) += 1);
        anomalies
    }

    /// Returns the index and anomaly of every faulty transaction. Transactions are indexed in the
    /// order in which they were passed to [`Checker::add`].
    pub fn culprits(&self) -> impl Iterator<Item = (usize, Anomaly)> {
        self.classified.iter().map(|one| (one.culprit as usize, one.anomaly))
    }

    /// Returns all anomalies as stories, in the order in which the faulty transactions began.
    pub fn stories(&self) -> impl Iterator<Item = Story> {
        let writer = self.writer();
        self.classified.iter().map(move |one| writer.write(one))
    }

    /// Returns up to `most` stories for each kind of anomaly, each with its cycle.
    pub fn cycles_of_each(&self, most: usize) -> impl Iterator<Item = (Story, Cycle)> {
        let writer = self.writer();
        let mut counts: BTreeMap<Anomaly, usize> = BTreeMap::new();
        let few = self.classified.iter().filter(move |one| {
            let counts = counts.entry(one.anomaly).or_insert(0);
            *counts += 1;
            *counts <= most
        });
        few.map(move |one| writer.write_with_cycle(one))
    }

    fn writer(&self) -> StoryWriter<'_> {
        StoryWriter { table: &self.table, zero_us: self.zero_us }
    }
}

/// The transactions that may be faulty, with the reasons. Each transaction is given by its row in
/// the table.
struct Suspects {
    all: BTreeSet<u32>,
    late: BTreeMap<u32, Late>,
    stale: BTreeMap<u32, Stale>,
}

impl Suspects {
    fn new(unfit: &[u32], late: &[Late], stale: &[Stale]) -> Suspects {
        let late: BTreeMap<u32, Late> = late.iter().map(|late| (late.later, *late)).collect();
        let stale: BTreeMap<u32, Stale> =
            stale.iter().map(|stale| (stale.reader, *stale)).collect();
        let all = unfit.iter().chain(late.keys()).chain(stale.keys()).copied().collect();
        Suspects { all, late, stale }
    }
}

/// Finds two writes to the same key at the same timestamp (L4).
fn ties(table: &Table, versions: &Versions) -> impl Iterator<Item = Classified> {
    let known = |row: u32| table.rows[row as usize].ending == TransactionState::Committed;
    let ties = versions.ties().filter(move |(one, two)| known(one.row) && known(two.row));
    ties.map(|(one, two)| Classified {
        anomaly: Anomaly::TimestampTie,
        culprit: two.row,
        evidence: Evidence::Tie { one: one.row, two: two.row, key: two.key },
    })
}

/// Finds incorrect list writes. A correct write is the previous list with the writer's id appended.
fn lists(table: &Table, versions: &Versions) -> Vec<Classified> {
    let known = |row: u32| table.rows[row as usize].ending == TransactionState::Committed;
    let mut found = Vec::new();
    for key in 0..table.keys.len() as u32 {
        let mut before = None;
        for version in versions.of(key) {
            let Some((_, write)) = table.written(version.row, key) else { continue };
            let attempt = table.rows[version.row as usize].attempt;
            let mut length = 0;
            let mut print = EMPTY;
            if let Some(Value::List { length: l, print: p }) = before.map(|(_, value)| value) {
                (length, print) = (l, p);
            }
            let longer = Value::List { length: length + 1, print: longer(print, attempt) };
            let certain = known(version.row) && before.is_none_or(|(row, _)| known(row));
            if matches!(write.value, Value::List { .. }) && write.value != longer && certain {
                let before = before.map(|(row, _)| row);
                let evidence = Evidence::List { writer: version.row, before, key };
                let anomaly = Anomaly::ListOutOfOrder;
                found.push(Classified { anomaly, culprit: version.row, evidence });
            }
            before = Some((version.row, write.value));
        }
    }
    found
}

//! Compares timestamp order with real time.
//!
//! A single pass visits all transactions in order of start time. Before each one, it processes the
//! transactions that had ended by then. Once a transaction has ended, the versions that it wrote or
//! saw must be visible. A read's timestamp proves nothing, because it may be up to ε ahead of
//! absolute time.

use crate::table::{NONE, Table, TransactionState};
use crate::{Kind, Operation};
use std::collections::HashMap;
use truetime::Timestamp;

/// Two transactions with timestamps in the wrong order, given that `earlier` was acknowledged
/// before `later` began (X7, X8).
#[derive(Clone, Copy, Debug)]
pub struct Disorder<'h> {
    /// Of all the transactions that had ended when `later` began, the one that wrote or saw the
    /// newest version.
    pub earlier: &'h Operation,
    /// The timestamp of `earlier` or, if it wrote nothing, of the newest write that it saw.
    pub earlier_at: Timestamp,
    /// The transaction that began after `earlier` had ended.
    pub later: &'h Operation,
    /// The timestamp of `later`, which is too low.
    pub later_at: Timestamp,
}

/// Finds the transactions whose timestamp is too low, in the order in which they began. Each is
/// paired only with the earlier transaction that has the highest timestamp. Stale and session reads
/// may return old data, so they are never the later transaction in a pair. They can be the earlier
/// one, because the versions that they saw were visible.
pub fn disorders(history: &[Operation]) -> Vec<Disorder<'_>> {
    let mut table = Table::default();
    // Skip a transaction if its id was already added; another check reports this fault.
    let kept: Vec<&Operation> = history.iter().filter(|op| table.add(op).is_ok()).collect();
    let disorder = |late: Late| Disorder {
        earlier: kept[late.earlier as usize],
        earlier_at: timestamp(late.earlier_time),
        later: kept[late.later as usize],
        later_at: timestamp(table.rows[late.later as usize].time),
    };
    check(&table).late.into_iter().map(disorder).collect()
}

/// Converts one of the table's times to a timestamp. The table stores each timestamp plus one.
pub(crate) fn timestamp(time: u64) -> Timestamp {
    Timestamp::from_micros(time.saturating_sub(1))
}

/// A transaction (`later`) whose timestamp is too low, because it is below that of a write that was
/// visible before `later` began. If `later` writes, an equal timestamp is also too low.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Late {
    pub later: u32,
    pub earlier: u32,
    pub earlier_time: u64,
}

/// A read that missed a version that was already visible.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Stale {
    pub reader: u32,
    pub key: u32,
    /// The transaction that had written or seen the version.
    pub witness: u32,
    pub time: u64,
    /// Whether the reader was required to see the version only because its own client had written
    /// or seen it (R4).
    pub session: bool,
}

/// The transactions and reads that contradict real time.
#[derive(Default)]
pub(crate) struct RealTime {
    /// Transactions with a timestamp that is too low, ordered by start time.
    pub late: Vec<Late>,
    /// Reads that missed a visible version, at most one for each reader.
    pub stale: Vec<Stale>,
}

/// Checks all locking transactions and strong reads, then each client's sessions.
pub(crate) fn check(table: &Table) -> RealTime {
    let mut found = RealTime::default();
    let all: Vec<u32> = table.all().filter(|row| committed(table, *row)).collect();
    let mut by_end: Vec<u32> = all.clone();
    by_end.sort_unstable_by_key(|row| (table.rows[*row as usize].ended_ns, *row));
    let mut by_begin = all;
    by_begin.retain(|row| matches!(table.rows[*row as usize].kind, Kind::ReadWrite | Kind::Strong));
    by_begin.sort_unstable_by_key(|row| (table.rows[*row as usize].began_ns, *row));
    let mut newest: Vec<(u64, u32)> = vec![(0, NONE); table.keys.len()];
    let mut highest = (0, NONE);
    let mut ended = by_end.into_iter().peekable();
    for later in by_begin {
        let row = &table.rows[later as usize];
        while let Some(earlier) =
            ended.next_if(|earlier| table.rows[*earlier as usize].ended_ns < row.began_ns)
        {
            visible(table, earlier, |key, time| {
                raise(&mut newest[key as usize], time, earlier);
                raise(&mut highest, time, earlier);
            });
        }
        let in_order =
            if table.read_only(later) { highest.0 <= row.time } else { highest.0 < row.time };
        if highest.1 != NONE && !in_order {
            found.late.push(Late { later, earlier: highest.1, earlier_time: highest.0 });
        }
        let stale = table.reads(later).iter().find_map(|read| {
            let (time, witness) = newest[read.key as usize];
            let missed = table.seen(read).is_some_and(|seen| seen < time);
            let key = read.key;
            missed.then_some(Stale { reader: later, key, witness, time, session: false })
        });
        found.stale.extend(stale);
    }
    sessions(table, &mut found);
    found
}

/// Checks reads with a session token, which must include everything that the same client wrote and
/// saw before (R4).
fn sessions(table: &Table, found: &mut RealTime) {
    let of_session = |row: &u32| table.rows[*row as usize].kind == Kind::Session;
    let mut clients: HashMap<u32, Vec<u32>> = HashMap::new(); // never iterated
    for row in table.all().filter(of_session) {
        clients.entry(table.rows[row as usize].client).or_default();
    }
    if clients.is_empty() {
        return;
    }
    let mut order = Vec::new();
    for row in table.all().filter(|row| committed(table, *row)) {
        let client = table.rows[row as usize].client;
        if let Some(rows) = clients.get_mut(&client) {
            if rows.is_empty() {
                order.push(client);
            }
            rows.push(row);
        }
    }
    for client in order {
        session(table, clients.remove(&client).unwrap_or_default(), found);
    }
}

fn session(table: &Table, mut by_begin: Vec<u32>, found: &mut RealTime) {
    let mut by_end = by_begin.clone();
    by_begin.sort_unstable_by_key(|row| (table.rows[*row as usize].began_ns, *row));
    by_end.sort_unstable_by_key(|row| (table.rows[*row as usize].ended_ns, *row));
    let mut newest: HashMap<u32, (u64, u32)> = HashMap::new(); // never iterated
    let mut ended = by_end.into_iter().peekable();
    for later in by_begin {
        let row = &table.rows[later as usize];
        while let Some(earlier) =
            ended.next_if(|earlier| table.rows[*earlier as usize].ended_ns < row.began_ns)
        {
            visible(table, earlier, |key, time| {
                raise(newest.entry(key).or_insert((0, NONE)), time, earlier);
            });
        }
        if row.kind != Kind::Session {
            continue;
        }
        let stale = table.reads(later).iter().find_map(|read| {
            let (time, witness) = *newest.get(&read.key)?;
            let missed = table.seen(read).is_some_and(|seen| seen < time);
            let key = read.key;
            missed.then_some(Stale { reader: later, key, witness, time, session: true })
        });
        found.stale.extend(stale);
    }
}

/// Returns whether the transaction is known to have committed, so that its timestamp is certain.
fn committed(table: &Table, row: u32) -> bool {
    table.rows[row as usize].ending == TransactionState::Committed
}

/// Calls `show` with each version that must be visible once the transaction in `row` has ended.
fn visible(table: &Table, row: u32, mut show: impl FnMut(u32, u64)) {
    let time = table.rows[row as usize].time;
    table.writes(row).iter().for_each(|write| show(write.key, time));
    for read in table.reads(row) {
        let author = table.author(read.writer);
        // If the writer's outcome is unknown, its time is only a guess and proves nothing.
        if author != NONE
            && committed(table, author)
            && let Some(time) = table.seen(read)
        {
            show(read.key, time);
        }
    }
}

fn raise(highest: &mut (u64, u32), time: u64, row: u32) {
    if time > highest.0 {
        *highest = (time, row);
    }
}

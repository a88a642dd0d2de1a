//! Generates correct histories. A store runs the transactions one at a time in timestamp order. In
//! real time, each writing transaction begins before its timestamp and ends after it, so
//! transactions from different clients overlap.

#![allow(dead_code)] // each user needs only part of this module

use bytes::Bytes;
use history::{Cell, Ending, Kind, Operation};
use proto::TxnId;
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use std::collections::{BTreeMap, BTreeSet};
use truetime::SeededRng;
use truetime::Timestamp;

/// The size and kind of a history.
#[derive(Clone, Copy, Debug)]
pub struct Shape {
    /// Number of transactions.
    pub transactions: usize,
    /// Number of clients. A client's transactions do not overlap, except those with an unknown
    /// outcome.
    pub clients: u32,
    /// Number of keys. A key holds a list if its number ends with 0, 3, 6 or 9.
    pub keys: usize,
    /// Maximum number of appends to one list.
    pub list_length_max: usize,
    /// Fraction of read-write transactions that are rolled back.
    pub aborted: f64,
    /// Fraction of read-write transactions whose outcome the client does not know. Half of them
    /// have committed.
    pub unknown: f64,
}

/// A few clients and keys.
pub const SMALL: Shape = Shape {
    transactions: 40,
    clients: 4,
    keys: 5,
    list_length_max: 20,
    aborted: 0.1,
    unknown: 0.0,
};

/// Many transactions on a thousand keys.
pub fn large(transactions: usize) -> Shape {
    Shape { transactions, clients: 32, keys: 1_000, aborted: 0.05, unknown: 0.001, ..SMALL }
}

/// Generates a correct history, with the transactions in the order in which they began.
pub fn good(seed: u64, shape: Shape) -> Vec<Operation> {
    let mut rng = SeededRng::seed_from_u64(seed);
    let mut ops = skeletons(&mut rng, shape);
    fill(&mut rng, shape, &mut ops);
    let mut ops: Vec<Operation> = ops.into_iter().map(|(_, op)| op).collect();
    run_ahead(&mut rng, &mut ops);
    ops.sort_by_key(|op| op.began_ns);
    ops
}

/// Randomly picks each transaction's client and times, and the instant in microseconds at which it
/// takes effect.
fn skeletons(rng: &mut SeededRng, shape: Shape) -> Vec<(u64, Operation)> {
    let mut free_ns = vec![1_000_000_u64; shape.clients as usize];
    let mut floor_us = vec![0_u64; shape.clients as usize];
    let mut taken = BTreeSet::new();
    let mut ops = Vec::with_capacity(shape.transactions);
    for number in 0..shape.transactions {
        let client = rng.random_range(0..shape.clients as usize);
        let began_ns = free_ns[client] + rng.random_range(0..5_000_000);
        let mut ended_ns = began_ns + rng.random_range(100_000..20_000_000);
        free_ns[client] = ended_ns + 1;
        let kind = match rng.random_range(0..10) {
            0..6 => Kind::ReadWrite,
            6..8 => Kind::Strong,
            8 => Kind::Stale,
            _ => Kind::Session,
        };
        let mut ending = Ending::Nothing;
        let mut late_us = 0;
        let aborted = kind == Kind::ReadWrite && rng.random_bool(shape.aborted);
        if kind == Kind::ReadWrite && !aborted && rng.random_bool(shape.unknown) {
            (ending, ended_ns) = (Ending::Unknown, u64::MAX);
            late_us = rng.random_range(0..20_000);
        }
        let now_us = began_ns / 1_000 + 1..=free_ns[client].saturating_sub(1_001) / 1_000 + late_us;
        let mut at_us = loop {
            let at_us = rng.random_range(now_us.clone());
            if kind != Kind::ReadWrite || taken.insert(at_us) {
                break at_us;
            }
        };
        match kind {
            Kind::Stale => at_us = at_us.saturating_sub(rng.random_range(0..50_000)),
            Kind::Session => at_us = rng.random_range(floor_us[client].min(at_us)..=at_us),
            Kind::ReadWrite | Kind::Strong => {}
        }
        if !aborted && ending == Ending::Nothing {
            ending = Ending::At(Timestamp::from_micros(at_us));
            floor_us[client] = floor_us[client].max(at_us);
        }
        let txn = TxnId { client: client as u64 + 1, seq: number as u64 + 1 };
        let op = Operation {
            client: client as u32,
            txn,
            kind,
            began_ns,
            ended_ns,
            ending,
            writes: BTreeMap::new(),
            reads: BTreeMap::new(),
        };
        ops.push((at_us, op));
    }
    ops
}

/// Fills in reads and writes, as if the transactions ran serially in timestamp order.
fn fill(rng: &mut SeededRng, shape: Shape, ops: &mut [(u64, Operation)]) {
    let keys: Vec<Bytes> = (0..shape.keys).map(|n| format!("k{n}").into()).collect();
    ops.sort_by_key(|(at_us, op)| (*at_us, op.kind != Kind::ReadWrite));
    let mut store: BTreeMap<Bytes, Cell> = BTreeMap::new();
    for (_, op) in ops {
        let touched = rng.random_range(1..=4.min(keys.len()));
        let locked_read = op.kind == Kind::ReadWrite && rng.random_bool(0.1);
        for place in keys.sample(rng, touched).cloned().collect::<Vec<_>>() {
            let before = store.get(&place);
            let writes = op.kind == Kind::ReadWrite && !locked_read && rng.random_bool(0.6);
            let is_list = place.len() > 1 && (place[place.len() - 1] - b'0').is_multiple_of(3);
            let blind = writes && !is_list && rng.random_bool(0.2);
            if !blind {
                op.reads.insert(place.clone(), before.cloned());
            }
            let full =
                before.and_then(Cell::as_list).map_or(0, <[_]>::len) >= shape.list_length_max;
            if writes && is_list && !full {
                op.writes.insert(place, Cell::append(op.txn, before));
            } else if writes && !is_list {
                op.writes.insert(place, Cell::number(op.txn, rng.random_range(-100..100)));
            }
        }
        let happens = match op.ending {
            Ending::At(_) => true,
            Ending::Unknown => rng.random_bool(0.5),
            Ending::Nothing => false,
        };
        if happens {
            store.extend(op.writes.clone());
        }
    }
}

/// Gives some reads a later timestamp, which may be ahead of absolute time. No write to the same
/// keys falls between the old and new timestamps.
fn run_ahead(rng: &mut SeededRng, ops: &mut [Operation]) {
    let mut versions: BTreeMap<&Bytes, Vec<u64>> = BTreeMap::new();
    let owned: Vec<(u64, Operation)> = ops
        .iter()
        .filter(|op| !op.writes.is_empty() && op.ending != Ending::Nothing)
        .map(|op| (op.at().map_or(0, Timestamp::micros), op.clone()))
        .collect();
    for (at_us, op) in &owned {
        op.writes.keys().for_each(|key| versions.entry(key).or_default().push(*at_us));
    }
    versions.values_mut().for_each(|of_key| of_key.sort_unstable());
    for op in ops.iter_mut().filter(|op| op.writes.is_empty() && op.kind != Kind::Stale) {
        let Ending::At(at) = op.ending else { continue };
        let next = op.reads.keys().filter_map(|key| {
            let of_key = versions.get(key)?;
            // A write to this key has no recorded timestamp, because its outcome is unknown. It
            // could directly follow the read, so the read keeps its timestamp.
            if of_key[0] == 0 {
                return Some(at.micros() + 1);
            }
            of_key.get(of_key.partition_point(|time| *time <= at.micros())).copied()
        });
        let below = next.min().unwrap_or(u64::MAX).min(at.micros() + 5_000);
        if below > at.micros() + 1 && rng.random_bool(0.5) {
            let at_us = rng.random_range(at.micros()..below);
            op.ending = Ending::At(Timestamp::from_micros(at_us));
        }
    }
}

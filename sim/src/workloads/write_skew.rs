//! Pairs of keys whose sum must not fall below zero, with each pair spanning two groups. Each
//! transaction reads both keys and withdraws from one if the sum allows it.

use super::{Plan, Worker, Workload, keys, number};
use crate::history::{CellValue, Operation, Violation};
use crate::options::Options;
use futures::FutureExt;
use futures::future::BoxFuture;
use proto::Key;
use proto::request::LockMode;
use rand::RngExt;
use txn::client::TimestampBound;

/// The initial value of every key.
const OPENING: i64 = 50;

/// The pairs of keys.
pub struct WriteSkew {
    /// The keys. Each key at an even index forms a pair with the next key.
    keys: Vec<Key>,
}

impl WriteSkew {
    /// Creates the pairs for a run, each spanning two groups.
    pub fn new(options: &Options) -> WriteSkew {
        WriteSkew { keys: keys(options, options.keys.div_ceil(2) * 2, "pair") }
    }

    /// Plans a withdrawal from one key in a pair if the sum allows it, or a deposit otherwise.
    fn withdraw(&self, worker: &mut Worker) -> Plan {
        let pair = 2 * worker.rng.random_range(0..self.keys.len() / 2);
        let mut pair = self.keys[pair..pair + 2].to_vec();
        if worker.rng.random_bool(0.5) {
            pair.swap(0, 1);
        }
        let amount = worker.rng.random_range(30..=100);
        let mode = if worker.rng.random_bool(0.8) { LockMode::Shared } else { LockMode::Exclusive };
        let one_by_one = worker.rng.random_bool(0.5);
        let this = pair[0].clone();
        let that = pair[1].clone();
        let plan = Plan::new(pair, mode, move |_, read| {
            let mine = number(read[&this].as_ref());
            let other = number(read[&that].as_ref());
            let after = if mine + other >= amount { mine - amount } else { mine + amount };
            vec![(this.clone(), CellValue::Number(after))]
        });
        Plan { one_by_one, ..plan }
    }
}

impl Workload for WriteSkew {
    fn opening(&self) -> Vec<(Key, CellValue)> {
        self.keys.iter().map(|key| (key.clone(), CellValue::Number(OPENING))).collect()
    }

    fn turn<'a>(&'a self, worker: &'a mut Worker) -> BoxFuture<'a, ()> {
        async move {
            match worker.rng.random_range(0..10) {
                0 => worker.look_back(&self.keys).await,
                1 => drop(worker.snapshot(TimestampBound::Strong, &self.keys).await),
                2 => {
                    let pair = 2 * worker.rng.random_range(0..self.keys.len() / 2);
                    let pair = self.keys[pair..pair + 2].to_vec();
                    worker.transact(&Plan::look(pair)).await;
                }
                _ => {
                    let plan = self.withdraw(worker);
                    worker.transact(&plan).await;
                }
            }
        }
        .boxed()
    }

    fn judge(&self, history: &[Operation]) -> Result<(), Violation> {
        never_below_zero(history, &self.keys)
    }
}

/// Checks that no client saw a pair with a negative sum.
fn never_below_zero(history: &[Operation], keys: &[Key]) -> Result<(), Violation> {
    for op in history.iter().filter(|op| op.at().is_some()) {
        for pair in keys.chunks(2) {
            let read = |key: &Key| op.reads.get(key).map(|cell| number(cell.as_ref()));
            let sum: Option<i64> = pair.iter().map(read).sum();
            if let Some(sum) = sum.filter(|sum| *sum < 0) {
                let message = format!("client {} saw {pair:?} add up to {sum}: {op:?}", op.client);
                return Err(Violation::new("write_skew", "X1/X3", message));
            }
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::checkers::external_consistency::tests::op;
    use crate::history::Cell;

    #[test]
    fn catches_a_pair_below_zero() {
        let keys = [Key::from_static(b"x"), Key::from_static(b"y")];
        let read = |x, y| {
            let mut read = op(1, 0, 1, 5, None);
            let cells = [x, y].map(|n| Some(Cell::number(read.txn, n)));
            read.reads = keys.iter().cloned().zip(cells).collect();
            read
        };
        assert!(never_below_zero(&[read(-40, 40), read(5, 0)], &keys).is_ok());
        let seen = never_below_zero(&[read(-40, 39)], &keys);
        assert_eq!(seen.unwrap_err().checker, "write_skew");
    }
}

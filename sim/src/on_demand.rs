//! Single faults on demand. A scenario that lists its faults in advance can leave some of them out,
//! and so find those that a violation needs.

use crate::checkers::progress::lease_us;
use crate::driver::Driver;
use crate::operator::{Desk, Done, Operator};
use crate::options::Options;
use crate::tally::Fault;
use crate::world::{World, stream};
use futures::FutureExt;
use futures::future::BoxFuture;
use parking_lot::Mutex;
use proto::TxnId;
use rand::RngExt;
use std::sync::Arc;
use std::time::Duration;

/// How long the planner works, besides some round trips.
const PLACEMENT_US: u64 = 2_000_000;

impl World {
    /// The options of a running world. Changes of its delays and faults take effect.
    pub fn options_mut(&mut self) -> &mut Options {
        &mut self.options
    }

    /// Stops all servers.
    pub fn black_out(&mut self) {
        self.faults.count(Fault::Outage);
        self.nodes().into_iter().for_each(|node| self.kill(node));
    }

    /// Whether a server still grants longer votes than the distances need, because of late answers.
    pub fn has_long_leases(&self) -> bool {
        self.servers()
            .any(|(_, server)| 1_000 * server.lease_ms() > lease_us(&self.options_in_effect()))
    }

    /// The attempts that wait for a lock, each with one that it waits for.
    pub fn lock_waits(&self) -> Vec<(TxnId, TxnId)> {
        let groups = self.servers().flat_map(|(_, server)| server.groups());
        let managers =
            groups.map(|(_, of)| of.manager()).filter(|of| of.blocked().next().is_some());
        let spans = managers.flat_map(|manager| manager.lock_report(usize::MAX).spans);
        let waiters = spans.flat_map(|span| span.waiters);
        waiters
            .flat_map(|of| of.blocked_by.into_iter().map(move |holder| (of.txn, holder)))
            .collect()
    }

    /// Injects a fault, if faults have begun. The seed chooses its place and its length. Returns
    /// the work of the operator, if the fault needs one.
    ///
    /// # Panics
    /// If the fault is only a consequence of others, as a torn write is.
    pub fn suffer(
        &mut self,
        fault: Fault,
        seed: u64,
        done: &Arc<Mutex<Done>>,
    ) -> Option<BoxFuture<'static, ()>> {
        if !self.faults.injecting {
            return None;
        }
        self.faults.reseed(seed);
        let rng = &mut stream(seed, 1);
        let group = self.groups[rng.random_range(0..self.groups.len())];
        let node = self.node_ids()[rng.random_range(0..self.nodes.len())];
        match fault {
            Fault::Crash
            | Fault::Cut
            | Fault::Pause
            | Fault::SlowDisk
            | Fault::ClockStep
            | Fault::ClockLoss
            | Fault::Closing => self.inject(fault),
            Fault::Lease => {
                self.faults.count(Fault::Lease);
                self.set_lease(node, self.options.lease_ms * rng.random_range(1..=3));
            }
            Fault::FullDisks => self.shrink_disks(rng),
            Fault::BusyDisk => self.make_disk_busy(rng, node),
            Fault::BetweenPortions => {
                self.disturbances.portions_left = Some(rng.random_range(1..8))
            }
            Fault::Placement => {
                let time = Duration::from_micros(PLACEMENT_US + 20 * self.options.latency_us.1);
                return Some(
                    Driver::new(self, seed, Desk::default(), done.clone()).work_for(time).boxed(),
                );
            }
            Fault::Transfer | Fault::Members | Fault::LostDisk => {
                self.faults.count_many(Fault::Transfer, u64::from(fault == Fault::Transfer));
                self.faults.count_many(Fault::Members, u64::from(fault == Fault::Members));
                let mut operator =
                    Operator::new(self, seed, Vec::new(), Desk::default(), done.clone());
                let groups = self.groups.clone();
                let work = async move {
                    match fault {
                        Fault::Transfer => operator.transfer(group).await,
                        Fault::Members => operator.take_turn(group).await,
                        _ => operator.replace_disk(node, &groups).await,
                    }
                };
                return Some(work.boxed());
            }
            _ => panic!("only other faults or the options can cause {fault:?}"),
        }
        None
    }
}

//! Single faults on demand. A scenario that lists its faults in advance can leave some of them out,
//! and so find those that a violation needs.

use crate::checkers::progress::lease_us;
use crate::driver::Driver;
use crate::faults::Kind;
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

/// A kind of fault. [`faults`](crate::faults) has the details of the first seven.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mishap {
    /// A process crashes.
    Crash,
    /// Links are cut.
    Cut,
    /// A process stands still.
    Pause,
    /// A disk is slow.
    SlowDisk,
    /// A clock jumps within its bound.
    ClockStep,
    /// A clock loses its bound.
    ClockLoss,
    /// A process shuts down gracefully.
    Closing,
    /// One server learns another length of leases (L8).
    Lease,
    /// A group gets another leader.
    Transfer,
    /// A group gets other members.
    Members,
    /// A node loses its disk, and joins all groups again.
    LostDisk,
    /// The disks have little more than their reserve free, and writes fill them (Y19).
    FullDisks,
    /// A disk delays writes, so that portions wait (Z2).
    BusyDisk,
    /// A leader crashes, pauses or is cut off after one of the next portions.
    BetweenPortions,
    /// The production planner moves keys, replicas and leaders for a time. A world has it once.
    Placement,
}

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
    pub fn suffer(
        &mut self,
        mishap: Mishap,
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
        match mishap {
            Mishap::Crash => self.inject(Kind::Crash),
            Mishap::Cut => self.inject(Kind::Cut),
            Mishap::Pause => self.inject(Kind::Pause),
            Mishap::SlowDisk => self.inject(Kind::SlowDisk),
            Mishap::ClockStep => self.inject(Kind::ClockStep),
            Mishap::ClockLoss => self.inject(Kind::ClockLoss),
            Mishap::Closing => self.inject(Kind::Closing),
            Mishap::Lease => {
                self.faults.count(Fault::Lease);
                self.set_lease(node, self.options.lease_ms * rng.random_range(1..=3));
            }
            Mishap::FullDisks => self.shrink_disks(rng),
            Mishap::BusyDisk => self.make_disk_busy(rng, node),
            Mishap::BetweenPortions => {
                self.disturbances.portions_left = Some(rng.random_range(1..8))
            }
            Mishap::Placement => {
                let time = Duration::from_micros(PLACEMENT_US + 20 * self.options.latency_us.1);
                return Some(
                    Driver::new(self, seed, Desk::default(), done.clone()).work_for(time).boxed(),
                );
            }
            Mishap::Transfer | Mishap::Members | Mishap::LostDisk => {
                self.faults.count_many(Fault::Transfer, u64::from(mishap == Mishap::Transfer));
                self.faults.count_many(Fault::Members, u64::from(mishap == Mishap::Members));
                let mut operator =
                    Operator::new(self, seed, Vec::new(), Desk::default(), done.clone());
                let groups = self.groups.clone();
                let work = async move {
                    match mishap {
                        Mishap::Transfer => operator.transfer(group).await,
                        Mishap::Members => operator.take_turn(group).await,
                        _ => operator.replace_disk(node, &groups).await,
                    }
                };
                return Some(work.boxed());
            }
        }
        None
    }
}

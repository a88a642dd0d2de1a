//! Single faults on demand. A scenario that lists its faults in advance can leave some of them out,
//! and so find those that a violation needs.

use crate::checkers::progress::lease_us;
use crate::faults::Kind;
use crate::operator::{Desk, Done, Operator};
use crate::options::Options;
use crate::world::{World, stream};
use futures::FutureExt;
use futures::future::BoxFuture;
use parking_lot::Mutex;
use rand::Rng;
use std::sync::Arc;

/// A kind of fault. [`faults`](crate::faults) describes the first seven.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[doc(hidden)]
pub enum Mishap {
    Crash,
    Cut,
    Pause,
    SlowDisk,
    ClockStep,
    ClockLoss,
    Closing,
    /// One server learns another length of leases (L8).
    Lease,
    /// A group gets another leader.
    Transfer,
    /// A group gets other members.
    Members,
    /// A node loses its disk, and joins all groups again.
    LostDisk,
}

#[doc(hidden)]
impl World {
    /// The options of a running world. Changes of its delays and faults take effect.
    pub fn options_mut(&mut self) -> &mut Options {
        &mut self.options
    }

    /// Whether a server still grants longer votes than the distances need, because of late answers.
    pub fn has_long_leases(&self) -> bool {
        self.servers()
            .any(|(_, server)| 1_000 * server.lease_ms() > lease_us(&self.options_in_effect()))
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
            Mishap::Lease => self.set_lease(node, self.options.lease_ms * rng.random_range(1..=3)),
            Mishap::Transfer | Mishap::Members | Mishap::LostDisk => {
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

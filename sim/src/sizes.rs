//! Worlds with small portions, in which work takes time (Z16 to Z18), and the relays of calls (Z20).

use crate::effects::Effect;
use crate::history::Violation;
use crate::node::Action;
use crate::surroundings::Party;
use crate::world::{World, stream};
use proto::NodeId;
use proto::operation::Call;
use rand::RngExt;
use spanserver::Message;
use std::collections::VecDeque;
use txn::server::RequestId;
use txn::sizes::Sizes;

/// One of this many seeds has small portions.
const SHRUNK_EVERY: u64 = 3;
/// The time of one key, and of one byte on a disk or a link. A key stands for many real ones.
const KEY_NS: u64 = 600_000;
const BYTE_NS: u64 = 100;
/// Shorter steps take no time.
const SHORT_KEYS: usize = 8;
/// The most portions in one step (Z17), and in one entry on a link (Z3).
const STEP_PORTIONS_MAX: usize = 10;
const ENTRY_PORTIONS_MAX: usize = 128;

/// The sizes of the scenario `Size`.
pub(crate) const SCALED: Sizes = Sizes {
    portion_keys: 12,
    portion_bytes: 4 << 10,
    large_portions: 2,
    lock_bytes: 0,
    escalation_spans: 130,
    spill_bytes: 2 << 10,
    lifts_limits: true,
};

impl World {
    /// For some seeds, lets ordinary transactions escalate, spill and stage. Call it first.
    pub(crate) fn shrink_by_seed(&mut self, seed: u64) {
        if seed % SHRUNK_EVERY == SHRUNK_EVERY - 1 {
            let mut rng = stream(seed, 10);
            let (portion_keys, escalation_spans) =
                (rng.random_range(1..=2), rng.random_range(2..=6));
            let spill_bytes = rng.random_range(0..1_000);
            self.set_sizes(Sizes {
                portion_keys,
                large_portions: 1,
                lock_bytes: if rng.random() { 0 } else { Sizes::REAL.lock_bytes },
                escalation_spans,
                spill_bytes,
                ..SCALED
            });
        }
    }

    pub(crate) fn set_sizes(&mut self, sizes: Sizes) {
        self.sizes = sizes;
        self.calls.lock().sizes = sizes;
    }

    fn is_shrunk(&self) -> bool {
        self.sizes != Sizes::REAL
    }

    /// Carries out the effects of a step, once the time for its work has passed.
    pub(crate) fn after_work(
        &mut self,
        node: NodeId,
        work: usize,
        effects: VecDeque<Effect>,
    ) -> Result<(), Violation> {
        if self.sizes == SCALED && work > STEP_PORTIONS_MAX * SCALED.portion_keys {
            let message = format!("one step of {node} has handled {work} keys and records");
            self.judge(Err(Violation::new("steps", "Z17", message)))?;
        }
        if !self.is_shrunk() || work <= SHORT_KEYS || self.node(node).stalled.is_some() {
            return self.carry_out(node, effects);
        }
        self.stall(node, work as u64 * KEY_NS, effects);
        Ok(())
    }

    /// The time in which a disk writes so many bytes.
    pub(crate) fn bytes_ns(&self, bytes: u64) -> u64 {
        if self.is_shrunk() { bytes * BYTE_NS } else { 0 }
    }

    /// The time in which a link carries a message, or `None` if an entry is too large for it.
    pub(crate) fn sending_ns(&self, message: &Message) -> Option<u64> {
        let Message::Paxos { message: paxos::Message::Accept(accept), .. } = message else {
            return Some(0);
        };
        let sizes = || accept.entries.iter().map(|entry| entry.payload.len());
        // Other workloads have single rows above the limit.
        let fits = self.sizes != SCALED
            || sizes().all(|bytes| bytes <= ENTRY_PORTIONS_MAX * self.sizes.portion_bytes);
        fits.then(|| self.bytes_ns(sizes().sum::<usize>() as u64))
    }

    /// Whether a message of a client is lost. During faults, it shares the links of one node.
    pub(crate) fn is_cut_for_client(&self, from: Party, to: Party) -> bool {
        let home = |client: u32| NodeId(client % self.options.nodes + 1);
        let (from, to, server) = match (from, to) {
            (Party::Client(client), Party::Server(node)) => (home(client), node, node),
            (Party::Server(node), Party::Client(client)) => (node, home(client), node),
            _ => return false,
        };
        self.hidden == Some(server)
            || self.is_shrunk() && self.faults.injecting && self.network.is_cut(from, to)
    }

    /// Passes a call on to another node. Its answer returns the same way.
    pub(crate) fn relay(&mut self, relay: NodeId, to: NodeId, id: RequestId, call: Call) {
        self.note(|| format!("{relay} passes r{} on to {to}", id.0));
        self.relays.insert(id, relay);
        for delay in self.delays(Party::Server(relay), Party::Server(to)) {
            self.schedule(
                delay,
                Action::Request { to, id, call: Call { onward: None, ..call.clone() } },
            );
        }
    }
}

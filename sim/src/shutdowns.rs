//! Graceful shutdowns under load. Either one process exits, as when a server is stopped, or all of
//! them do, as when a data folder is closed.
//!
//! ```text
//!   Input::Retire ── 5 ms, or half a lease ──▶ the process ends ── 2 ms ──▶ it starts again
//! ```
//! The delays are random, up to the values shown. Some processes exit after all their lease votes
//! have been released and the releases are on disk, while others exit earlier. Some restart before
//! the previous leaders' last timestamps have passed on every clock.

use crate::node::Action;
use crate::tally::Fault;
use crate::world::World;
use proto::NodeId;
use rand::RngExt;
use spanserver::Input;

impl World {
    /// Tells one process or all processes to give up leadership (`Input::Retire`), and terminates
    /// them some time later.
    pub(crate) fn close(&mut self) {
        self.faults.count(Fault::Closing);
        let nodes = self.node_ids();
        let rng = &mut self.faults.closings;
        let one = nodes[rng.random_range(0..nodes.len())];
        let all = rng.random_bool(0.5);
        let longest_ns =
            if rng.random_bool(0.5) { 5_000_000 } else { self.options.lease_ms * 500_000 };
        let after_ns = rng.random_range(0..longest_ns);
        for node in nodes.into_iter().filter(|node| all || *node == one) {
            let life = self.node(node).life;
            self.note(|| format!("{node} retires, and ends in {} µs", after_ns / 1_000));
            self.schedule(0, Action::Come { node, life, input: Input::Retire });
            self.schedule(after_ns, Action::End { node, life });
        }
    }

    /// Terminates a process as a crash would. If the process was releasing a lease vote, the vote
    /// stays in force unless the release is already on disk.
    pub(crate) fn end(&mut self, node: NodeId) {
        self.crash(node);
        let down_ns = self.faults.closings.random_range(10_000..2_000_000);
        self.schedule(down_ns, Action::Restart { node });
    }
}

//! Lets an experiment control a node's clock, links and process in a running world, and find out
//! which node is a group's leader.

use crate::executor::ClientPort;
use crate::history::Violation;
use crate::lines::Lines;
use crate::recording::Recording;
use crate::verdicts::Verdicts;
use crate::world::{Handled, World};
use proto::{GroupId, NodeId, TxnId};
use truetime::providers::{Absolute, Simulated, Skew};
use truetime::{Timestamp, TrueTime};

/// The maximum time that one [`turn`](World::turn) lets pass without an event.
const TURN_NS_MAX: u64 = 1_000_000_000;

impl World {
    /// Tells a running node the length of leases that the universe asks for (L9).
    pub fn set_lease(&mut self, node: NodeId, lease_ms: u64) {
        self.node(node).server.iter_mut().for_each(|server| server.set_lease(lease_ms));
    }

    /// Handles the clients' requests and then the next event. Use this method if the clients are
    /// polled by an external executor.
    pub fn turn(&mut self) -> Result<(), Violation> {
        self.turn_within(TURN_NS_MAX)
    }

    /// Like [`turn`](Self::turn), but lets at most this time pass.
    pub(crate) fn turn_within(&mut self, limit_ns: u64) -> Result<(), Violation> {
        self.poll_tasks();
        self.next(self.now_ns() + limit_ns).map(drop)
    }

    /// Starts to record messages and clock readings.
    pub fn start_recording(&mut self) {
        let mut recording = Recording::default();
        // Reading a clock could change the run. Each server's next step corrects its leases.
        let now = truetime::Interval::around_ns(self.true_ns(), 0);
        for (node, server) in self.servers() {
            recording.phases.observe(self.now_ns(), now, node, server);
        }
        self.calls.lock().recording = Some(recording);
        self.record_true_time();
    }

    /// The transactions that wait for a lock.
    pub fn blocked(&self) -> impl Iterator<Item = proto::TxnId> {
        let groups = self.servers().flat_map(|(_, server)| server.groups());
        groups.flat_map(|(_, group)| group.manager().blocked())
    }

    /// Ends the recording, and returns it.
    pub fn take_recording(&mut self) -> Recording {
        self.calls.lock().recording.take().unwrap_or_default()
    }

    /// Stops hashing the trace and comparing tablets. A measurement needs neither.
    pub fn measure_only(&mut self) {
        self.hashes_trace = false;
        self.contents_every = u64::MAX;
    }

    /// Replaces a node's clock. Call it before the world runs.
    pub(crate) fn replace_clock(&mut self, node: NodeId, clock: Simulated) {
        let this = self.node(node);
        if this.open_clock.is_none() {
            this.clock = TrueTime::new(clock.clone());
        }
        this.skew = clock;
    }

    /// Makes the world collect violations instead of ending the run, and removes the event limit.
    /// Use this method for worlds with faulty clocks.
    pub fn collect_violations(&mut self) {
        self.watch.verdicts.collect();
        self.allow_events(u64::MAX);
    }

    /// Changes the server settings. Running servers keep the old settings until they restart.
    pub fn change_settings(&mut self, change: impl FnOnce(&mut spanserver::Settings)) {
        change(&mut self.settings);
    }

    /// Makes the world record violations only from the checker named by `only`. See
    /// [`Verdicts::listen_to`].
    pub fn listen_to(&mut self, only: Option<&'static str>) {
        self.watch.verdicts.listen_to(only);
    }

    /// Sets the number of events after which the run is considered an infinite loop.
    pub fn allow_events(&mut self, events_max: u64) {
        self.events_max = events_max;
    }

    /// Compares tablets only once every `slots` slots, because large tablets are slow to compare.
    pub fn compare_tablets_every(&mut self, slots: u64) {
        self.contents_every = slots;
    }

    /// The violations collected so far.
    pub fn verdicts(&self) -> &Verdicts {
        &self.watch.verdicts
    }

    /// Absolute time in nanoseconds.
    pub fn absolute_ns(&self) -> u64 {
        self.now_ns()
    }

    /// All nodes, sorted by node number.
    pub fn nodes(&self) -> Vec<NodeId> {
        self.node_ids()
    }

    /// Returns a node's simulated clock, so that the caller can change its error.
    pub fn skew(&self, node: NodeId) -> Simulated {
        self.nodes[&node].skew.clone()
    }

    /// Connects a client to the world. Its clock has the given `skew`. Until the client knows a
    /// leader, it tries `nodes` in order.
    pub fn port(&mut self, nodes: Vec<NodeId>, skew: Skew) -> ClientPort {
        let clock = Simulated::with(Absolute::World(self.absolute()), skew, None);
        self.open_port(nodes, TrueTime::new(clock))
    }

    /// The node that most recently received a request for this commit, and the times of the request
    /// and its answer.
    pub fn handled(&self, txn: TxnId) -> Option<Handled> {
        self.handled.get(&txn).copied()
    }

    /// Cuts a node off from all other nodes. Clients can still reach it.
    pub fn cut_off(&mut self, node: NodeId) {
        self.note(|| format!("{node} is cut off"));
        for other in self.others(node) {
            self.network.cut(node, other);
            self.network.cut(other, node);
        }
    }

    /// Undoes [`cut_off`](World::cut_off).
    pub fn rejoin(&mut self, node: NodeId) {
        self.note(|| format!("{node} is cut off no more"));
        for other in self.others(node) {
            self.network.mend(node, other);
            self.network.mend(other, node);
        }
    }

    /// Starts limiting the bandwidth of all nodes.
    pub fn narrow_lines(&mut self, lines: Lines) {
        self.network.lines = Some(lines);
    }

    /// Kills a node's process. The node stays down until it is [revived](World::revive).
    pub fn kill(&mut self, node: NodeId) {
        self.faults.buried.insert(node);
        self.crash(node);
    }

    /// Restarts a node's process from its disk.
    ///
    /// # Errors
    /// The violation that a checker found, if there is one.
    pub fn revive(&mut self, node: NodeId) -> Result<(), Violation> {
        self.faults.buried.remove(&node);
        self.restart(node)
    }

    /// The node that believes it is the group's leader. If several nodes do, returns the most
    /// recently elected one.
    pub fn leader(&self, group: GroupId) -> Option<NodeId> {
        let serving = self.servers().filter_map(|(node, server)| {
            let (_, group) = server.groups().find(|(id, _)| *id == group)?;
            Some((group.manager().serving()?, node))
        });
        serving.max().map(|(_, node)| node)
    }

    /// Whether a node would serve requests for a group right now. It must be the leader, and its
    /// lease must be valid by its own clock (L2), or have lapsed in a rest (L10).
    pub fn serves(&self, node: NodeId, group: GroupId) -> bool {
        let Ok(now) = self.nodes[&node].clock.now() else { return false };
        let mut servers = self.servers();
        let Some((_, server)) = servers.find(|(id, _)| *id == node) else { return false };
        let group = server.groups().find(|(id, _)| *id == group);
        group.is_some_and(|(_, group)| {
            let end = group.replica().lease_end();
            let has_lease = group.replica().rests() || end.is_some_and(|end| now.before(end));
            group.manager().serving().is_some() && has_lease
        })
    }

    /// When a node's lease for a group expires, by the node's own clock (L2). `None` if the node is
    /// not the leader.
    pub fn lease_end(&self, node: NodeId, group: GroupId) -> Option<Timestamp> {
        self.replica(node, group)?.lease_end()
    }

    fn others(&self, node: NodeId) -> Vec<NodeId> {
        self.node_ids().into_iter().filter(|other| *other != node).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::options::Options;
    use crate::stage::{Stage, steady};
    use futures::FutureExt;
    use parking_lot::Mutex;
    use proto::Error;
    use proto::operation::Operation;
    use std::sync::Arc;

    const GROUP: GroupId = GroupId(1);
    const OLD: NodeId = NodeId(1);

    /// Sends a status request to a node. Returns the error if the node does not answer with its
    /// status.
    fn status(stage: &mut Stage, node: NodeId) -> Result<(), Error> {
        let client = stage.client();
        let said = Arc::new(Mutex::new(None));
        let heard = said.clone();
        let ask = async move {
            let reply = client.router().call_node(node, GROUP, Operation::Status).await;
            *heard.lock() = Some(reply.map(|_| ()));
        };
        stage.world.spawn(ask.boxed());
        stage.world.run(1_000_000).unwrap();
        said.lock().take().unwrap()
    }

    #[test]
    fn a_leader_without_a_clock_bound_is_replaced() {
        let clocks = [steady(0, 1_000_000); 3];
        let options = Options { epsilon_us: 1_000, ..Options::quiet() };
        let mut stage = Stage::open(1, options, &clocks, &[OLD]).unwrap();
        stage.world.skew(OLD).set(|skew| skew.lost = true);
        let refused = status(&mut stage, OLD);
        assert!(matches!(refused, Err(Error::ClockUnavailable { .. })), "{refused:?}");
        stage.world.run_for(3_000_000).unwrap();
        assert!(!stage.world.serves(OLD, GROUP));
        assert_ne!(stage.world.leader(GROUP), Some(OLD));
        stage.world.skew(OLD).set(|skew| skew.lost = false);
        stage.world.run_for(1_000_000).unwrap();
        assert_eq!(status(&mut stage, OLD), Ok(()));
        stage.place(&[OLD]).unwrap();
        assert!(stage.world.serves(OLD, GROUP));
    }

    #[test]
    fn a_killed_node_stays_down_until_it_is_revived() {
        let clocks = [steady(0, 0); 3];
        let mut stage = Stage::open(2, Options::quiet(), &clocks, &[OLD]).unwrap();
        stage.world.kill(OLD);
        stage.world.run_for(10_000_000).unwrap();
        assert!(!stage.world.up(OLD));
        stage.world.revive(OLD).unwrap();
        assert!(stage.world.up(OLD));
    }
}

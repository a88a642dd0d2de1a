//! The world's view of entire groups: their members, and whether all replicas are idle and have the
//! same contents.

use crate::checkers::{atomicity, cover};
use crate::history::Violation;
use crate::world::World;
use paxos::{Configuration, Payload, Position, Replica};
use proto::keys::Write;
use proto::staging::{self, Action, Logged, Portion, Step};
use proto::{Command, GroupId, NodeId, Seat, Slot, TxnId, codec};
use spanserver::meta;
use spanserver::storage::{Engine, Pinned};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use truetime::Timestamp;

fn missing(rule: &str, message: String) -> Violation {
    Violation::new("progress", rule, message)
}

impl World {
    fn replicas(&self, group: GroupId) -> impl Iterator<Item = (NodeId, &Replica)> {
        self.node_ids().into_iter().filter_map(move |node| Some((node, self.replica(node, group)?)))
    }

    /// Returns the configurations that may be in force: the newest one that a running replica knows
    /// to be chosen, plus all newer ones in any log.
    pub(crate) fn configurations(&self, group: GroupId) -> Vec<(Position, &Configuration)> {
        let known = |replica: &Replica| replica.configuration().0.slot <= replica.slots().chosen;
        let chosen = self.replicas(group).filter(|(_, replica)| known(replica));
        let newest = chosen.map(|(_, replica)| replica.configuration().0).max();
        let newest = newest.unwrap_or_default();
        let all = self.replicas(group).map(|(_, replica)| replica.configuration());
        all.filter(|(at, configuration)| *at >= newest && !configuration.members.is_empty())
            .collect()
    }

    /// A group's members, according to the newest configuration that a running replica knows to be
    /// chosen.
    pub(crate) fn members(&self, group: GroupId) -> Vec<NodeId> {
        let all = self.configurations(group);
        let oldest = all.into_iter().min_by_key(|(at, _)| *at);
        oldest.map(|(_, of)| of.members.keys().copied().collect()).unwrap_or_default()
    }

    /// Whether every group would keep a quorum after excluding the nodes in `without` and the nodes
    /// that have lost data. This must hold in every configuration that may be in force. At least
    /// one remaining voter must be a full replica rather than a witness.
    pub(crate) fn bearable(&self, without: &BTreeSet<NodeId>) -> bool {
        let has_time = self.keepers.as_ref().is_none_or(|hosted| {
            hosted.has_majority(|node| self.up(node) && !without.contains(&node))
        });
        has_time
            && self.groups.iter().all(|group| {
                let good = |configuration: &Configuration, node: NodeId| {
                    let replica = self.replica(node, *group).filter(|_| !without.contains(&node));
                    replica.is_some_and(|r| configuration.has(node, r.seat()) && !r.is_in_repair())
                };
                let all = self.configurations(*group);
                all.iter().all(|(_, c)| {
                    let full = c.voters.iter().any(|node| !c.is_witness(*node) && good(c, *node));
                    full && c.is_quorum(|node| good(c, node))
                })
            })
    }

    /// Whether all members of each group have the same chosen configuration, with no change in
    /// progress. Also requires every process to be running, except on nodes that are permanently
    /// down.
    pub fn all_agree_on_members(&self) -> bool {
        let running = self.servers().count() + self.faults.buried.len() == self.node_ids().len();
        running
            && self.groups.iter().all(|group| {
                let newest = self.configurations(*group).into_iter().max_by_key(|(at, _)| *at);
                let Some((at, configuration)) = newest.filter(|(_, c)| !c.is_joint()) else {
                    return false;
                };
                configuration.members.keys().all(|node| {
                    self.replica(*node, *group).is_some_and(|replica| {
                        replica.configuration().0 == at
                            && replica.slots().chosen >= at.slot
                            && !replica.changing()
                    })
                })
            })
    }

    /// Whether a group still lists a replica (a seat) that this node lost along with its disk. Also
    /// true while the node is down or lacks a replica of some group.
    pub(crate) fn has_lost_seat(&self, node: NodeId) -> bool {
        self.groups.iter().any(|group| {
            let Some(replica) = self.replica(node, *group) else { return true };
            let all = self.configurations(*group);
            all.iter().any(|(_, c)| c.members.contains_key(&node) && !c.has(node, replica.seat()))
        })
    }

    /// Whether the node's replica is a witness, according to the newest configuration that contains
    /// its seat. The replica itself may not know about that configuration yet.
    fn is_witness(&self, node: NodeId, seat: Seat, group: GroupId) -> bool {
        let all = self.replicas(group).map(|(_, replica)| replica.configuration());
        let newest = all.filter(|(_, c)| c.has(node, seat)).max_by_key(|(at, _)| *at);
        // If no configuration contains the seat, the replica may still become a witness, so do not
        // compare its contents.
        newest.is_none_or(|(_, c)| c.is_witness(node))
    }

    /// Compares a node's tablets with other nodes' tablets at the same slot. If `step` is greater
    /// than 1, checks only every `step`th slot, and each such slot only once.
    pub(crate) fn compare_contents(&mut self, node: NodeId, step: u64) -> Result<(), Violation> {
        for group in self.groups.clone() {
            // A witness has no tablet, and a removed replica drops its tablet.
            let Some(replica) = self.replica(node, group).filter(|r| !r.is_removed()) else {
                continue;
            };
            if self.is_witness(node, replica.seat(), group) {
                continue;
            }
            let engine: Arc<dyn Engine> = self.node(node).engine.clone();
            let applied = meta::applied(engine.as_ref(), group).expect("memory reads");
            let slot = applied.position.slot;
            let is_known = step > 1 && self.watch.agreement.has_compared(node, group, slot);
            if slot.0 == 0 || slot.0 % step != 0 || is_known {
                continue;
            }
            let view = engine.pin().expect("memory reads");
            // `retention_ms` is 0 if all history is kept until the end of the run. Otherwise,
            // replicas may keep different amounts of history, so only the newest versions are
            // compared.
            let past = self.options.retention_ms == 0;
            let digest = digest(view.as_ref(), group, past);
            let alike = self.watch.agreement.contents(node, group, slot, digest);
            self.judge(alike)?;
        }
        Ok(())
    }

    /// Checks that every group has a leader, that no locks or prepared transactions are left, and
    /// that every member connected to the leader has applied the same entries.
    ///
    /// # Errors
    /// The first condition that does not hold.
    pub fn check_level(&mut self) -> Result<(), Violation> {
        for group in self.groups.clone() {
            let (leader, applied) = self.check_led(group)?;
            let leading = self.replica(leader, group).ok_or(missing("P8", "gone".into()))?;
            let configuration = leading.configuration().1.clone();
            for node in configuration.members.keys().copied() {
                let cut = self.faults.lasting.contains(&(leader, node))
                    || self.faults.lasting.contains(&(node, leader))
                    || self.faults.buried.contains(&node);
                let replica = self.replica(node, group).filter(|_| !cut);
                let Some(replica) = replica else { continue };
                let has = replica.slots().applied;
                if has != applied || replica.is_in_repair() {
                    let message =
                        format!("{group}: {node} has applied {has}, the leader {applied}");
                    return Err(missing("P6", message));
                }
            }
        }
        for node in self.node_ids() {
            self.compare_contents(node, 1)?;
        }
        Ok(())
    }

    /// All applied commands, ordered by group and slot.
    fn commands(&self) -> Vec<(GroupId, Slot, Command)> {
        let commands = self.logged().filter_map(|(group, slot, logged)| match logged {
            Logged::Command(command) => Some((group, slot, command)),
            Logged::Step(_) => None,
        });
        commands.collect()
    }

    fn logged(&self) -> impl Iterator<Item = (GroupId, Slot, Logged)> {
        self.watch.agreement.all().filter_map(|(group, slot, entry)| {
            let Payload::Command(bytes) = &entry.payload else { return None };
            Some((group, slot, Logged::decode(bytes).expect("an applied entry can be read")))
        })
    }

    /// The timestamp and writes of each committed transaction.
    pub fn commits(&self) -> BTreeMap<TxnId, (Timestamp, Vec<Write>)> {
        let mut commits = BTreeMap::new();
        let mut prepared = Vec::new();
        for (_, _, command) in self.commands() {
            match command {
                Command::Commit(record) => {
                    commits.insert(record.txn, (record.timestamp, record.writes));
                }
                Command::Prepare(record) | Command::PrepareStamped(record, _) => {
                    prepared.push(record);
                }
                _ => {}
            }
        }
        for (.., logged) in self.logged() {
            if let Logged::Step(Step { txn, action: Action::Stage { portion, .. }, .. }) = logged
                && let Some((at, writes)) = commits.get_mut(&txn)
            {
                let Portion { mut rows, stamps, .. } = codec::decode(&portion).expect("a portion");
                proto::stamp::fill(&mut rows, &stamps, *at);
                writes.extend(rows);
            }
        }
        for record in prepared {
            if let Some((_, writes)) = commits.get_mut(&record.txn) {
                writes.extend(record.writes);
            }
        }
        commits
    }

    /// S2, S3: checks that each key belonged to exactly one group at every timestamp. Returns the
    /// number of moves.
    ///
    /// # Errors
    /// The violation, if there is one.
    pub fn check_cover(&self) -> Result<usize, Violation> {
        if !self.options.moves() {
            return Ok(0); // without moves, clients assign keys to groups, and groups accept any key
        }
        // For each group, use the leader with the highest ballot, which has applied everything. An
        // isolated node may still believe it is the leader, but under an older ballot.
        let mut leading = BTreeMap::new();
        for (id, group) in self.servers().flat_map(|(_, server)| server.groups()) {
            let manager = group.manager();
            let best = leading.entry(id).or_insert(manager);
            if manager.serving() > best.serving() {
                *best = manager;
            }
        }
        let led = leading.into_iter().filter(|(_, manager)| manager.serving().is_some());
        let held = led.map(|(id, manager)| (id, manager.holdings().ranges().collect())).collect();
        cover::check(&self.commands(), &held)
    }

    /// X6, X9: checks the outcomes of all groups, using their logs and their outcome tables.
    ///
    /// # Errors
    /// The violation, if there is one.
    pub fn check_atomicity(&self) -> Result<(), Violation> {
        atomicity::check(&self.commands())?;
        atomicity::check_portions(self.logged())?;
        let tables = self.servers().flat_map(|(_, server)| server.groups());
        atomicity::check_tables(tables.flat_map(|(id, group)| {
            let outcomes = group.manager().replicated().outcomes.iter();
            outcomes.map(move |(txn, record)| (id, *txn, record.outcome))
        }))
    }

    /// Checks that an idle group has a leader, that the leader remembers the acknowledged commits,
    /// and that no locks or prepared transactions are left. Returns the leader and its last applied
    /// slot.
    fn check_led(&self, group: GroupId) -> Result<(NodeId, proto::Slot), Violation> {
        let groups = self.servers().filter_map(|(node, server)| {
            Some((node, server.groups().find(|(id, _)| *id == group)?.1))
        });
        // Use the leader with the highest ballot. An isolated node may still believe it is the
        // leader, but under an older ballot.
        let led = groups.filter(|(_, g)| g.manager().serving().is_some());
        let Some((node, led)) = led.max_by_key(|(_, g)| g.manager().serving()) else {
            return Err(missing("P8", format!("{group} has no leader")));
        };
        let replicated = led.manager().replicated();
        let stored = self.nodes[&node]
            .engine
            .scan(group, &staging::all_keys(), Timestamp::MAX, 1, 1)
            .expect("memory reads");
        let left = replicated.prepared.len()
            + led.manager().staged().len()
            + stored.rows.len()
            + led.manager().lock_holders();
        if left > 0 {
            let message =
                format!("{group}: {left} transactions are left prepared, staged or holding locks");
            return Err(Violation::new("locks", "X4/X10", message));
        }
        let keep_us = self.settings.txn.outcome_keep_ms * 1_000;
        let kept_from = Timestamp::from_micros(self.true_ns() / 1_000).minus_micros(keep_us);
        self.watch.durability.kept_from(group, kept_from, |txn| {
            replicated.outcomes.get(&txn).map(|record| record.outcome)
        })?;
        Ok((node, led.replica().slots().applied))
    }
}

/// A digest of a tablet and its group's replicated state, such as prepared transactions and
/// outcomes. If `past` is false, the digest covers only the newest version of each key.
fn digest(view: &dyn Pinned, group: GroupId, past: bool) -> u64 {
    let mut hash = Fnv(0xcbf2_9ce4_8422_2325);
    let versions = view.read_versions(group, None, usize::MAX).expect("memory reads").versions;
    for (index, (key, at, value)) in versions.iter().enumerate() {
        let newest = versions.get(index + 1).is_none_or(|(next, ..)| next != key);
        if past || (newest && value.is_some()) {
            hash.add(&codec::encode(&(key, at, value)));
        }
    }
    let tables = meta::replicated(view, group).expect("memory reads");
    hash.add(&codec::encode(&tables.applied_at));
    if let Some(holdings) = &tables.holdings {
        hash.add(&codec::encode(holdings));
    }
    for record in tables.prepared.values() {
        hash.add(&codec::encode(record));
    }
    for (txn, stamps) in &tables.stamps {
        hash.add(&codec::encode(&(txn, stamps)));
    }
    for (txn, record) in &tables.outcomes {
        hash.add(&codec::encode(&(txn, record)));
    }
    hash.0
}

struct Fnv(u64);

impl Fnv {
    fn add(&mut self, bytes: &[u8]) {
        for byte in bytes.iter().chain(&[0xff]) {
            self.0 = (self.0 ^ u64::from(*byte)).wrapping_mul(0x0000_0100_0000_01b3);
        }
    }
}

//! The list of keepers changes through a joint list: old, then old and new, then new (T12, T15).
//!
//! ```text
//!   a quorum names list n for 4.1 s ──▶ the root group commits n+1 ──▶ commit wait ──▶ probes spread it
//! ```
//!
//! Quorums of neighbouring lists meet. The first wait ends all readings of list n−1, so the
//! commit's timestamp exceeds them. The commit wait carries a quorum of list n past that
//! timestamp, and this quorum meets every quorum of list n+1.

use super::bounds::saturated;
use super::quorum::Quorums;
use super::{NUMBER_MAX, Peer, SILENCE_NS, ServerTime};
use crate::Timestamp;
use crate::plants;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// A list of keepers. A server that knows none has the default.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Keepers {
    /// One more than that of the list before.
    pub number: u64,
    /// The numbers and the addresses of the servers, of both sides.
    pub members: BTreeMap<u32, String>,
    /// The members of the list before.
    pub before: BTreeSet<u32>,
    /// The old and the new side of a joint list. Other lists have none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub sides: Vec<BTreeSet<u32>>,
    /// The sides of the list before.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub sides_before: Vec<BTreeSet<u32>>,
}

impl Keepers {
    fn nodes(&self) -> BTreeSet<u32> {
        self.members.keys().copied().collect()
    }

    pub(super) fn quorums(&self) -> Quorums {
        Quorums::of(if self.sides.is_empty() { vec![self.nodes()] } else { self.sides.clone() })
    }

    pub(super) fn quorums_before(&self) -> Quorums {
        let sides = &self.sides_before;
        Quorums::of(if sides.is_empty() { vec![self.before.clone()] } else { sides.clone() })
    }

    /// Whether the keepers with a property are a majority of each side.
    pub fn is_quorum(&self, has: impl Fn(u32) -> bool) -> bool {
        self.quorums().holds(has)
    }
}

impl ServerTime {
    /// The newest list that this server knows.
    pub fn keepers(&self) -> &Keepers {
        &self.wanted.keepers
    }

    pub(super) fn learn(&mut self, keepers: &Keepers) {
        let is_newer =
            (self.keepers().number.saturating_add(1)..=NUMBER_MAX).contains(&keepers.number);
        if is_newer && !keepers.members.is_empty() {
            self.wanted.keepers.clone_from(keepers);
        }
    }

    /// Makes the lowest-numbered server the only keeper, once it has heard that no server has a list.
    /// Then none runs with another clock, and the ceiling lies above all that they have stored.
    pub(super) fn found_list(&mut self, local_ns: u64) {
        if self.keepers().number > 0 || local_ns < self.silent_until_ns {
            return;
        }
        let ceiling_ns = self.servers.keys().try_fold(0, |highest, node| {
            Some(self.heard(*node, local_ns)?.report.ceiling_ns.max(highest))
        });
        if let (Some(ceiling_ns), Some((first, address))) =
            (ceiling_ns, self.servers.first_key_value())
            && *first == self.node
        {
            // The root group may still have a list from an earlier use of this clock.
            let wall = self.heard(self.node, local_ns).map_or(0, |own| own.wall_ns(local_ns));
            let number = 1 + ceiling_ns.max(saturated(wall)) / 1_000;
            let members = [(self.node, address.clone())].into();
            self.wanted.keepers = Keepers { number, members, ..Keepers::default() };
            self.wanted.ceiling_ns = ceiling_ns;
        }
    }

    /// Whether all readings of earlier lists have ended. A server that the list lacks may then go.
    pub fn is_settled(&self, local_ns: u64) -> bool {
        let Keepers { number, before, .. } = self.keepers();
        let names_it = |node| {
            self.heard(node, local_ns).is_some_and(|Peer { report, .. }| {
                report.keepers.number == *number
                    && (report.named_ns >= SILENCE_NS || before.is_empty())
            })
        };
        self.keepers().is_quorum(names_it) || self.trial.has(plants::LISTS_WITHOUT_WAIT)
    }

    /// The list that is one step nearer to the root group's voters and their addresses, if such a
    /// step can begin now.
    pub fn next_list(&self, voters: &BTreeSet<u32>, local_ns: u64) -> Option<Keepers> {
        let present = self.keepers();
        let runs = |node: u32| self.clock_of(node, local_ns).is_some();
        let mut sides = match &present.sides[..] {
            [old, new] => vec![leave_joint(old, new, voters, runs).clone()],
            _ if self.trial.has(plants::NO_JOINT_LIST) => {
                vec![change_one(present.nodes(), voters, runs)]
            }
            _ => enter_joint(present.nodes(), voters, runs),
        };
        let member = |node: &u32| {
            Some((*node, self.servers.get(node).or(present.members.get(node))?.clone()))
        };
        let members = sides.iter().flatten().map(member).collect::<Option<_>>()?;
        if sides.len() == 1 {
            sides.clear();
        }
        let (before, sides_before) = (present.nodes(), present.sides.clone());
        let next = Keepers { number: present.number + 1, members, before, sides, sides_before };
        let differs = next.members != present.members || next.sides != present.sides;
        (differs && self.is_settled(local_ns) && next.is_quorum(runs)).then_some(next)
    }

    /// Takes a list that the root group has committed by `at`, if that time has passed.
    pub fn committed(&mut self, keepers: &Keepers, at: Timestamp, local_ns: u64) {
        if self.bounds(local_ns).lasting(local_ns, 0).is_ok_and(|now| now.after(at)) {
            self.learn(keepers);
        }
    }
}

/// The sides of the next list. A new keeper runs before it is added.
fn enter_joint(
    old: BTreeSet<u32>,
    voters: &BTreeSet<u32>,
    runs: impl Fn(u32) -> bool,
) -> Vec<BTreeSet<u32>> {
    let may_join = old != *voters && voters.difference(&old).all(|node| runs(*node));
    if may_join { vec![old, voters.clone()] } else { vec![old] }
}

/// The side that remains. It is the old one only if the voters have returned to it, or if it has
/// more of them running.
fn leave_joint<'s>(
    old: &'s BTreeSet<u32>,
    new: &'s BTreeSet<u32>,
    voters: &BTreeSet<u32>,
    runs: impl Fn(u32) -> bool,
) -> &'s BTreeSet<u32> {
    let running = |side: &BTreeSet<u32>| side.intersection(voters).filter(|of| runs(**of)).count();
    if old == voters || new != voters && running(old) > running(new) { old } else { new }
}

/// The members with one fewer or one more. A dead keeper goes before its successor comes.
fn change_one(
    old: BTreeSet<u32>,
    voters: &BTreeSet<u32>,
    runs: impl Fn(u32) -> bool,
) -> BTreeSet<u32> {
    let dead = old.difference(voters).find(|node| !runs(**node));
    let spare = old.difference(voters).next().filter(|_| old.len() > voters.len());
    let new = voters.difference(&old).find(|node| runs(**node));
    &old ^ &BTreeSet::from_iter(dead.or(spare).or(new).copied())
}

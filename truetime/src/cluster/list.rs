//! The list of keepers changes by one keeper at a time (T12).
//!
//! ```text
//!   a majority names list n for 4.1 s ──▶ the root group commits n+1 ──▶ commit wait ──▶ probes spread it
//! ```
//!
//! Majorities of neighbouring lists meet. The first wait ends all readings of list n−1, so the
//! commit's timestamp exceeds them. The commit wait carries a majority of list n past that
//! timestamp, and this majority meets every majority of list n+1.

use super::bounds::saturated;
use super::{Flaw, SILENCE_NS, ServerTime};
use crate::Timestamp;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// A list of keepers. A server that knows none has the default.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Keepers {
    /// One more than that of the list before.
    pub number: u64,
    /// The numbers and the addresses of the servers.
    pub members: BTreeMap<u32, String>,
    /// The members of the list before.
    pub before: BTreeSet<u32>,
}

pub(super) fn majority(keepers: usize) -> usize {
    keepers / 2 + 1
}

impl ServerTime {
    /// The newest list that this server knows.
    pub fn keepers(&self) -> &Keepers {
        &self.wanted.keepers
    }

    pub(super) fn majority(&self) -> usize {
        majority(self.keepers().members.len())
    }

    pub(super) fn learn(&mut self, keepers: &Keepers) {
        if keepers.number > self.keepers().number && !keepers.members.is_empty() {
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
            let number = 1 + ceiling_ns.max(saturated(self.wall_ns(local_ns))) / 1_000;
            self.wanted.keepers = Keepers {
                number,
                members: [(self.node, address.clone())].into(),
                before: BTreeSet::new(),
            };
            self.wanted.ceiling_ns = ceiling_ns;
        }
    }

    /// Whether all readings of earlier lists have ended. A server that the list lacks may then go.
    pub fn is_settled(&self, local_ns: u64) -> bool {
        let Keepers { number, before, .. } = self.keepers();
        let reports = self.heard_keepers(local_ns).map(|(_, peer)| &peer.report);
        let naming = reports.filter(|report| {
            report.keepers.number == *number && (report.named_ns >= SILENCE_NS || before.is_empty())
        });
        naming.count() >= self.majority() || self.trial.has(Flaw::NoWait)
    }

    /// The list that is one step nearer to the root group's voters, if such a step can begin now.
    pub fn next_list(&self, voters: &BTreeSet<u32>, local_ns: u64) -> Option<Keepers> {
        let before = BTreeSet::from_iter(self.keepers().members.keys().copied());
        let runs = |node: &&u32| self.clock_of(**node, local_ns).is_some();
        let dead = before.difference(voters).find(|node| !runs(node));
        let new = voters.difference(&before).find(runs);
        let spare = before.difference(voters).next().filter(|_| before.len() > voters.len());
        let after = &before ^ &BTreeSet::from([*dead.or(spare).or(new)?]);
        let member = |node: &u32| {
            Some((*node, self.servers.get(node).or(self.keepers().members.get(node))?.clone()))
        };
        let members = after.iter().map(member).collect::<Option<_>>()?;
        let may_begin =
            self.is_settled(local_ns) && after.iter().filter(runs).count() >= majority(after.len());
        may_begin.then_some(Keepers {
            number: self.keepers().number.checked_add(1)?,
            members,
            before,
        })
    }

    /// Takes a list that the root group has committed by `at`, if that time has passed.
    pub fn committed(&mut self, keepers: &Keepers, at: Timestamp, local_ns: u64) {
        if self.bounds(local_ns).lasting(local_ns, 0).is_ok_and(|now| now.after(at)) {
            self.learn(keepers);
        }
    }
}

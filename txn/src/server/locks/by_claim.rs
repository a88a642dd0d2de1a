//! [`ByClaim`]: the holders or the waiters of one span, grouped by their claims.
//!
//! A span may have thousands of them, but few different claims. A request therefore compares its
//! claim once with each group, and looks only at the members of the groups that conflict.

use proto::claim::Claim;
use std::collections::BTreeMap;
use std::sync::Arc;

/// Groups of members with equal claims. No group is empty. Clones share their memory until one
/// changes, so the keys of one request need only a pointer each (Z23).
#[derive(Clone, Debug)]
pub(super) struct ByClaim<K, V>(Arc<Vec<(Claim, BTreeMap<K, V>)>>);

impl<K, V> Default for ByClaim<K, V> {
    fn default() -> Self {
        ByClaim(Arc::default())
    }
}

impl<K: Ord + Clone, V: Clone> ByClaim<K, V> {
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub fn insert(&mut self, claim: Claim, member: K, value: V) {
        let groups = Arc::make_mut(&mut self.0);
        if let Some((_, group)) = groups.iter_mut().find(|(own, _)| *own == claim) {
            group.insert(member, value);
        } else {
            groups.reserve_exact(1); // most spans never have a second claim
            groups.push((claim, BTreeMap::from([(member, value)])));
        }
    }

    pub fn remove(&mut self, claim: &Claim, member: &K) {
        if let Some(index) = self.0.iter().position(|(own, _)| own == claim) {
            let groups = Arc::make_mut(&mut self.0);
            groups[index].1.remove(member);
            if groups[index].1.is_empty() {
                groups.remove(index);
            }
        }
    }

    /// Removes a member from all groups.
    pub fn remove_all(&mut self, member: &K) {
        Arc::make_mut(&mut self.0)
            .retain_mut(|(_, group)| group.remove(member).is_none() || !group.is_empty());
    }

    pub fn groups(&self) -> impl Iterator<Item = (&Claim, &BTreeMap<K, V>)> {
        self.0.iter().map(|(claim, group)| (claim, group))
    }

    /// The groups that conflict with a claim.
    pub fn conflicting(&self, claim: Claim) -> impl Iterator<Item = &BTreeMap<K, V>> {
        self.groups().filter(move |(own, _)| own.conflicts(&claim)).map(|(_, group)| group)
    }

    /// The claims of one member.
    pub fn claims_of(&self, member: K) -> impl Iterator<Item = (Claim, &V)> {
        self.groups().filter_map(move |(claim, group)| Some((*claim, group.get(&member)?)))
    }

    /// All members with their claims, group by group.
    pub fn iter(&self) -> impl Iterator<Item = (&K, Claim, &V)> {
        self.groups()
            .flat_map(|(claim, group)| group.iter().map(|(member, value)| (member, *claim, value)))
    }
}

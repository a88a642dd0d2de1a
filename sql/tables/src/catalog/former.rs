//! The objects and options that stay in force until an announced change takes effect (J13).
//!
//! ```text
//!   commit s                      until                    next commit
//!   ───┬────────────────────────────┬─────────────────────────┬────────▶ timestamps
//!      │ the objects in the head    │ the objects in the rows │ the head has none
//! ```
//! A table's [record](super::Record) has its own former definition. An object's row has no room for
//! one, so the head keeps it. An older program ignores that field, and uses the rows from s on, as
//! it does for its own changes. So the field needs no level.

use super::changes::Changes;
use super::record::Needs;
use super::store::{Head, Stored};
use super::{Object, Objects, Switch};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use truetime::Timestamp;

/// What an announced change replaces, apart from tables.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Former {
    /// The timestamp at which the change takes effect.
    pub until: Timestamp,
    /// The objects that the change replaces or drops.
    pub(super) objects: Vec<Object>,
    /// The ids of the objects that it creates.
    created: BTreeSet<u32>,
    /// The ids of the sequences that it restarts or drops. Writers use their counters until then,
    /// so only the next commit resets them.
    pub counters: BTreeSet<u32>,
    pub time_zone: Option<String>,
    /// The names of the switches that are on.
    switches: Vec<String>,
}

impl Former {
    /// Returns `None` if the changes affect only tables. `head` has the new switches.
    pub fn new(
        stored: &Stored,
        head: &Head,
        changes: &Changes,
        until: Timestamp,
    ) -> Option<Former> {
        let time_zone = stored.head.time_zone.clone();
        let switches = stored.head.switches();
        let keeps_options = switches == head.switches()
            && changes.time_zone.as_ref().is_none_or(|zone| *zone == time_zone);
        let mut former = Former { until, time_zone, switches, ..Former::default() };
        for (id, new) in &changes.objects {
            let Some(old) = stored.objects.by_id(*id) else {
                former.created.extend(new.as_ref().map(|_| *id));
                continue;
            };
            if old.sequence().is_some() && changes.resets_counter(*id) {
                former.counters.insert(*id);
            }
            former.objects.push(old.clone());
        }
        (!keeps_options || !former.objects.is_empty() || !former.created.is_empty())
            .then_some(former)
    }

    pub fn has(&self, switch: Switch) -> bool {
        self.switches.iter().any(|name| name == switch.name())
    }

    /// Returns all objects as they are before the change.
    pub fn objects(&self, stored: &Objects) -> Objects {
        let older = stored.iter().filter(|object| !self.created.contains(&object.id));
        // Of two objects with one id, the later one counts.
        older.chain(&self.objects).cloned().collect()
    }
}

impl Head {
    fn switches(&self) -> Vec<String> {
        let on = Switch::ALL.into_iter().filter(|switch| self.has(*switch));
        on.map(|switch| switch.name().to_owned()).collect()
    }

    /// The head also gets the levels of the former parts, because a backup may restore them.
    pub(super) fn set_former(&mut self, former: Former) {
        let objects = former.objects.iter().map(|object| object.needs);
        self.needs = objects.chain(self.needs).reduce(Needs::and);
        self.former = Some(former);
    }
}

impl Stored {
    /// Gives the catalog the objects and options of a timestamp, for use in a copy.
    pub(crate) fn with_objects_at(mut self, at: Timestamp) -> Stored {
        let Some(former) = self.head.former.take() else { return self };
        if at < former.until {
            self.objects = former.objects(&self.objects);
            for switch in Switch::ALL {
                self.head = self.head.switched(switch, former.has(switch));
            }
            self.head = self.head.in_zone(former.time_zone);
        } else if !former.counters.is_empty() {
            self.head.set_former(Former { until: Timestamp::MIN, ..former });
        }
        self
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_stored_head_gives_the_objects_before_its_timestamp() {
        let row = include_str!("../../../../tests/levels/announced/head.txt").trim_end();
        let head = Head::decode(row.as_bytes()).expect("it is whole");
        let mut rewritten = head.clone();
        let former = rewritten.former.take().expect("a change is announced");
        assert_eq!(rewritten, Head { next_id: 4, needs: head.needs, ..Head::default() });
        rewritten.set_former(former);
        assert_eq!(Head::decode(&rewritten.encode()), Ok(head.clone()));

        let created = Object::new(3, "sales", crate::catalog::ObjectKind::Schema);
        let stored = Stored { head, objects: [created].into_iter().collect(), ..Stored::default() };
        for (micros, name, zone) in [(899, "tickets", Some("Asia/Tokyo")), (900, "sales", None)] {
            let copy = stored.clone().with_objects_at(Timestamp::from_micros(micros));
            assert_eq!(Vec::from_iter(copy.objects.iter().map(|object| &object.name)), [name]);
            assert_eq!(copy.head.time_zone.as_deref(), zone);
            assert_eq!(copy.head.has(Switch::Strict), micros < 900);
        }
    }
}

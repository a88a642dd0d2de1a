//! The writes of one request.

use super::buffer::{Buffered, size};
use proto::Ballot;
use proto::claim::{Change, Columns};
use proto::command::Handover;
use proto::keys::{Key, Write};
use proto::operation::Writes;
use proto::stamp::{self, Stamps};
use std::collections::BTreeMap;
use std::sync::atomic::AtomicBool;

/// The part of a transaction that belongs to one group.
#[derive(Default)]
pub(super) struct Part {
    /// The ballot under which the transaction holds locks in the group.
    pub locked: Option<Ballot>,
    pub writes: Vec<Write>,
    /// The offsets at which the commit timestamp is filled into `writes`, in the same order as
    /// `writes`. A write without stamps has no entry.
    pub stamps: Vec<Stamps>,
    /// The indexes of the writes whose keys must have no rows.
    absent: Vec<u32>,
    /// The indexes of the writes, by their path and changed columns.
    changes: BTreeMap<(u32, Columns), Vec<u32>>,
    pub handover: Option<Handover>,
    /// The number of staged portions.
    pub portions: u32,
    /// Whether the group has accepted or refused the prepare. It then frees its locks without the
    /// client.
    pub has_answered: AtomicBool,
}

impl Part {
    pub fn write(&mut self, key: Key, write: Buffered) {
        let Buffered { value, places, is_new, changed, .. } = write;
        let write = u32::try_from(self.writes.len()).expect("the bytes of a commit are limited");
        if !places.is_empty() {
            self.stamps.push(Stamps { write, places });
        }
        if is_new {
            self.absent.push(write);
        }
        if let Some(changed) = changed {
            self.changes.entry(changed).or_default().push(write);
        }
        self.writes.push(Write { key, value });
    }

    pub fn to_writes(&self) -> Writes {
        let changes = self.changes.iter();
        let changes = changes.map(|(&(path, columns), writes)| Change {
            path,
            columns,
            writes: writes.clone(),
        });
        Writes {
            rows: self.writes.clone(),
            stamps: self.stamps.clone(),
            absent: self.absent.clone(),
            changes: changes.collect(),
            portions: self.portions,
        }
    }

    /// Whether any written key will contain the commit timestamp.
    pub fn has_stamped_keys(&self) -> bool {
        self.stamps.iter().any(|stamps| stamp::is_in_key(&stamps.places))
    }

    pub fn bytes(&self) -> usize {
        self.writes.iter().map(|write| size(&write.key, &write.value)).sum()
    }
}

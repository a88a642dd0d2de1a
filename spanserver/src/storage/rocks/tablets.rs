//! The live and the incoming tablet of each group.
//!
//! A tablet is identified by a key prefix. To install a tablet, the record that names the live
//! prefix is changed, in the same batch as the rest of the install. The old tablet's keys are then
//! garbage, and are removed later in small steps ([`super::garbage`]). Ranges of the live tablet
//! can have their own prefixes ([`super::parts`]).
//!
//! ```text
//!     tablets:   g5 → live 0, incoming 1        g5 → live 1
//!     versions:  g5/0/…  ◀─ reads             g5/0/…  garbage
//!                g5/1/…            install    g5/1/…  ◀─ reads
//! ```

use super::keys::{TabletId, seal, unseal};
use super::parts::{Generations, Part};
use super::{Db, TABLETS, beyond_repair, family, finish};
use crate::storage::StorageError;
use proto::{GroupId, KeyRange};
use rocksdb::{ReadOptions, WriteBatch};
use std::collections::BTreeMap;

/// The tablets of all groups.
#[derive(Clone, Default)]
pub struct Tablets {
    groups: BTreeMap<GroupId, Generations>,
    /// The state of a group that has no record yet: one live tablet, and none incoming.
    first: Generations,
    /// The parts that became unused since the last [`Tablets::take_dropped`].
    dropped: Vec<Part>,
}

impl Tablets {
    /// Reads the tablets of all groups from the database, or from the snapshot in `options`.
    pub fn read(db: &Db, options: ReadOptions) -> Result<Tablets, StorageError> {
        let mut tablets = Tablets::default();
        let mut cursor = db.raw_iterator_cf_opt(family(db, TABLETS), options);
        cursor.seek_to_first();
        while let Some((key, sealed)) = cursor.item() {
            let group = <[u8; 4]>::try_from(key).ok().map(|key| GroupId(u32::from_be_bytes(key)));
            let record = unseal(key, sealed).and_then(Generations::decode);
            let (Some(group), Some(record)) = (group, record) else {
                let escaped_key = key.escape_ascii();
                return Err(beyond_repair(format!(
                    "the record of a group's tablets is damaged: {escaped_key}"
                )));
            };
            tablets.groups.insert(group, record);
            cursor.next();
        }
        finish(&cursor, || "tablets".into())?;
        Ok(tablets)
    }

    fn of(&self, group: GroupId) -> &Generations {
        self.groups.get(&group).unwrap_or(&self.first)
    }

    /// The tablet that holds a key's versions, or `None` if the key has none.
    pub fn live(&self, group: GroupId, key: &[u8]) -> Option<TabletId> {
        self.of(group).at(key).map(|generation| TabletId { group, generation })
    }

    /// Converts keys to their stored form. A key without versions maps to `None`.
    pub fn stored_keys(&self, group: GroupId, keys: &[impl AsRef<[u8]>]) -> Vec<Option<Vec<u8>>> {
        let stored = |key: &[u8]| self.live(group, key).map(|tablet| tablet.key(key));
        keys.iter().map(|key| stored(key.as_ref())).collect()
    }

    /// The parts that hold a range's versions, in key order.
    pub fn parts(&self, group: GroupId, range: &KeyRange) -> Vec<Part> {
        parts_of(group, self.of(group).parts(range)).collect()
    }

    pub fn incoming(&self, group: GroupId) -> Option<TabletId> {
        self.of(group).incoming.map(|generation| TabletId { group, generation })
    }

    /// Returns the tablet to which a new version of a key must be written. Later reads of the key
    /// use this tablet too.
    pub fn begin_at(&mut self, group: GroupId, key: &[u8]) -> TabletId {
        TabletId { group, generation: self.groups.entry(group).or_default().begin_at(key) }
    }

    /// Creates the incoming tablet. The group must have none.
    pub fn receive(&mut self, group: GroupId) -> TabletId {
        let of = self.groups.entry(group).or_default();
        assert!(of.incoming.is_none(), "{group} has one incoming tablet at a time");
        let generation = of.fresh();
        of.incoming = Some(generation);
        TabletId { group, generation }
    }

    pub fn drop_incoming(&mut self, group: GroupId) {
        let incoming = self.groups.get_mut(&group).and_then(|of| of.incoming.take());
        let incoming = incoming.map(|generation| Part::whole(TabletId { group, generation }));
        self.dropped.extend(incoming);
    }

    /// Makes the incoming tablet live, or an empty tablet if none is incoming.
    pub fn install(&mut self, group: GroupId) {
        let old = self.groups.entry(group).or_default().install();
        self.dropped.extend(parts_of(group, old));
    }

    /// Removes all keys in a range from the live tablet.
    pub fn drop_range(&mut self, group: GroupId, range: &KeyRange) {
        let old = self.groups.entry(group).or_default().drop_range(range);
        self.dropped.extend(parts_of(group, old));
    }

    /// Discards all incoming tablets, which do not survive a restart. Returns their groups.
    pub fn drop_all_incoming(&mut self) -> Vec<GroupId> {
        let incoming = self.groups.iter().filter(|(_, of)| of.incoming.is_some());
        let incoming: Vec<GroupId> = incoming.map(|(group, _)| *group).collect();
        incoming.iter().for_each(|group| self.drop_incoming(*group));
        incoming
    }

    /// Adds a group's tablet record to a RocksDB batch.
    pub fn record(&self, db: &Db, group: GroupId, batch: &mut WriteBatch) {
        let key = group.0.to_be_bytes();
        let mut sealed = Vec::new();
        seal(&mut sealed, &key, &self.of(group).encode());
        batch.put_cf(family(db, TABLETS), key, sealed);
    }

    /// Returns the parts that have become unused since the last call.
    pub fn take_dropped(&mut self) -> Vec<Part> {
        std::mem::take(&mut self.dropped)
    }
}

fn parts_of(group: GroupId, parts: Vec<(u32, KeyRange)>) -> impl Iterator<Item = Part> {
    let part = move |(generation, range)| Part { tablet: TabletId { group, generation }, range };
    parts.into_iter().map(part)
}

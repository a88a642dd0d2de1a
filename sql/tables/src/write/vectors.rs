//! The entries that a batch of changes removes from vector indexes, and adds to them (N2, N3).
//!
//! A job moves entries between leaves, so a writer finds an old entry through its locator. It locks
//! the existence of a new entry's leaf, as it would a row that a foreign key refers to.

use super::stamped;
use crate::catalog::Table;
use crate::catalog::vectors::{Leaf, Leaves};
use crate::error::{Error, ErrorKind, Result};
use crate::farm::fingerprint;
use crate::plants;
use crate::value::Value;
use crate::vectors::training::TURN_PRODUCTS;
use crate::vectors::{Clustered, Indexed, Section, flag_value, has_flag, number_value};
use futures::future::try_join;
use proto::Key;
use proto::claim::{Claim, Columns, Need};
use proto::plant::has_fault;
use proto::request::LockMode;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use txn::client::{ReadWrite, yield_now};

/// A portion of new entries leaves about so many notes: one entry in 32 does (N5).
const NOTES_PER_PORTION: usize = 32;
/// A writer is aborted after the leaves that it has chosen were gone this often.
const TRIES_MAX: usize = 8;

/// The changes of each index, by its key id.
#[derive(Default)]
pub(super) struct Placements(BTreeMap<u32, Pending>);

struct Pending {
    table: Arc<Table>,
    /// The position of the index in the table.
    index: usize,
    rows: BTreeMap<Key, Change>,
}

struct Change {
    /// Whether the row may have an entry before the batch.
    was_there: bool,
    /// The vector before the batch, for a planted fault.
    old: Option<Vec<f32>>,
    new: Option<Indexed>,
}

impl Placements {
    pub fn len(&self) -> usize {
        self.0.values().map(|pending| pending.rows.len()).sum()
    }

    /// Records a change of a row, as [`Entries::change`](super::entries::Entries::change) does.
    pub fn change(
        &mut self,
        (table, position): (&Arc<Table>, usize),
        row: &Key,
        old: Option<&[Value]>,
        new: Option<&[Value]>,
    ) -> Result<()> {
        let Some(index) = Clustered::of(table, &table.indexes()[position]) else { return Ok(()) };
        let indexed = |row: Option<&[Value]>| {
            row.map(|row| index.indexed(&table.as_stored(row))).transpose().map(Option::flatten)
        };
        let after = indexed(new)?;
        let is_update = old.is_some() && new.is_some();
        if is_update && indexed(old)? == after || old.is_none() && after.is_none() {
            return Ok(());
        }
        let change = self.of_row((table, position), row, old.is_some());
        if has_fault(plants::LEAF_RECOMPUTED) && change.old.is_none() {
            change.old = old.and_then(|old| index.position(old));
        }
        change.new = after;
        Ok(())
    }

    /// Writes a row's entry, whether or not it has one.
    pub fn fill(
        &mut self,
        (table, position): (&Arc<Table>, usize),
        row: &Key,
        values: &[Value],
    ) -> Result<()> {
        let Some(index) = Clustered::of(table, &table.indexes()[position]) else { return Ok(()) };
        self.of_row((table, position), row, true).new = index.indexed(values)?;
        Ok(())
    }

    fn of_row(
        &mut self,
        (table, index): (&Arc<Table>, usize),
        row: &Key,
        was_there: bool,
    ) -> &mut Change {
        let begun = || Pending { table: table.clone(), index, rows: BTreeMap::new() };
        let pending = self.0.entry(table.indexes()[index].path().id()).or_insert_with(begun);
        let change = pending.rows.entry(row.clone());
        let change = change.or_insert(Change { was_there, old: None, new: None });
        change.was_there |= was_there;
        change
    }

    /// Buffers all changes so far.
    pub async fn write(&mut self, txn: &ReadWrite) -> Result<()> {
        let txn = &txn.deriving();
        for Pending { table, index, rows } in std::mem::take(&mut self.0).into_values() {
            let Some(index) = Clustered::of(&table, &table.indexes()[index]) else { continue };
            let new = Vec::from_iter(
                rows.values().filter_map(|change| Some(&change.new.as_ref()?.position[..])),
            );
            let (old, chosen) =
                try_join(old_leaves(txn, index, &rows), choose(txn, index, &new)).await?;
            let mut chosen = chosen.into_iter();
            for ((row, change), old) in rows.into_iter().zip(old) {
                let new = change.new.and_then(|new| Some((chosen.next()?, new.entry)));
                note(txn, index, &row, old, new.as_ref().map(|(leaf, _)| *leaf))?;
                place(txn, index, &row, old, new)?;
            }
        }
        Ok(())
    }
}

/// The leaf of each row's stored entry. This locks the locators.
async fn old_leaves(
    txn: &ReadWrite,
    index: Clustered<'_>,
    rows: &BTreeMap<Key, Change>,
) -> Result<Vec<Option<u64>>> {
    let (mut leaves, mut places, mut keys) = (vec![None; rows.len()], Vec::new(), Vec::new());
    for (place, (row, change)) in rows.iter().enumerate().filter(|(_, (_, of))| of.was_there) {
        let key = index.locator(row)?;
        if let Some(old) = &change.old {
            leaves[place] = newest_leaves(txn, index).await?.nearest(old);
        } else if stamped::is_pending(index.table, index.path(), &key) {
            leaves[place] = txn.written(&key).map(|locator| index.number(&locator)).transpose()?;
        } else {
            places.push(place);
            keys.push(key);
        }
    }
    let writer = txn.claiming(Need::change(index.path().id(), Columns::ALL));
    for (place, locator) in
        places.into_iter().zip(writer.get_many(&keys, LockMode::Exclusive).await?)
    {
        leaves[place] = locator.map(|locator| index.number(&locator)).transpose()?;
    }
    Ok(leaves)
}

async fn newest_leaves(txn: &ReadWrite, index: Clustered<'_>) -> Result<Arc<Leaves>> {
    match index.own_leaves(txn).await? {
        Some(own) => Ok(own),
        None => index.leaves(&txn.newest_snapshot().await?).await,
    }
}

/// Chooses a leaf for each vector, and locks its existence.
async fn choose(txn: &ReadWrite, index: Clustered<'_>, vectors: &[&[f32]]) -> Result<Vec<u64>> {
    let mut chosen = vec![Leaf::FIRST; vectors.len()];
    if vectors.is_empty() || index.is_temporary() {
        return Ok(chosen);
    }
    // The first leaf has no row that would show its split.
    let mut known = index.known().get().filter(|known| known.token.is_some());
    let mut open = Vec::from_iter(0..vectors.len());
    for attempt in 0..TRIES_MAX {
        let leaves = match known.take() {
            Some(known) => known,
            None => newest_leaves(txn, index).await?,
        };
        let unplaced = Vec::from_iter(open.iter().map(|place| vectors[*place]));
        for (place, leaf) in open.iter().zip(nearest(index, &leaves, &unplaced).await?) {
            chosen[*place] = leaf;
        }
        let ids = open.iter().map(|place| chosen[*place]).collect();
        let draining = lock_leaves(txn, index, &leaves, ids).await?;
        // A draining leaf may take entries. It only shows that there are newer leaves.
        open.retain(|place| {
            draining.get(&chosen[*place]).is_none_or(|drains| *drains && attempt == 0)
        });
        if open.is_empty() {
            return Ok(chosen);
        }
    }
    Err(Error::new(ErrorKind::Aborted, "the leaves of a vector index keep changing"))
}

/// The nearest open leaf for each vector.
pub(crate) async fn nearest(
    index: Clustered<'_>,
    leaves: &Leaves,
    vectors: &[&[f32]],
) -> Result<Vec<u64>> {
    let (mut chosen, mut products) = (Vec::with_capacity(vectors.len()), 0);
    for vector in vectors {
        chosen.push(leaves.nearest(vector).ok_or_else(|| index.damaged())?);
        products += vector.len() * leaves.all.len();
        if products > TURN_PRODUCTS {
            products = 0;
            yield_now().await;
        }
    }
    Ok(chosen)
}

/// Locks the existence of leaves. Returns whether each one drains, unless it is gone.
pub(crate) async fn lock_leaves(
    txn: &ReadWrite,
    index: Clustered<'_>,
    leaves: &Leaves,
    ids: BTreeSet<u64>,
) -> Result<BTreeMap<u64, bool>> {
    if has_fault(plants::LEAF_UNLOCKED) {
        return Ok(ids.into_iter().map(|id| (id, false)).collect());
    }
    let reader = txn.claiming(Claim::reader(index.path().id(), Columns::NONE));
    if leaves.token.is_none() {
        let closed = reader.get(&index.single(Section::Closed, 0)).await?;
        return Ok(BTreeMap::from_iter(closed.is_none().then_some((Leaf::FIRST, false))));
    }
    let keys = Vec::from_iter(ids.iter().map(|id| index.single(Section::Leaf, *id)));
    let rows = ids.into_iter().zip(reader.get_many(&keys, LockMode::Shared).await?);
    rows.filter_map(|(id, row)| Some(has_flag(&row?).map(|drains| (id, drains)))).collect()
}

/// Asks the job to count the leaves that a row leaves and enters (N5).
fn note(
    txn: &ReadWrite,
    index: Clustered<'_>,
    row: &Key,
    old: Option<u64>,
    new: Option<u64>,
) -> Result<()> {
    if old == new || index.is_temporary() {
        return Ok(());
    }
    // Keys that get the commit timestamp look alike.
    let draw = fingerprint(&[row, &txn.id().seq.to_le_bytes()[..]].concat());
    let new = new.filter(|_| {
        draw.is_multiple_of(txn.sizes().portion_keys.div_ceil(NOTES_PER_PORTION) as u64)
    });
    for (leaf, is_removal) in
        old.map(|leaf| (leaf, true)).into_iter().chain(new.map(|leaf| (leaf, false)))
    {
        put(txn, index, index.key(Section::Note, leaf, row)?, flag_value(is_removal)?);
    }
    Ok(())
}

/// Buffers the move of a row's entry from the `old` leaf to a `new` one.
pub(crate) fn place(
    txn: &ReadWrite,
    index: Clustered<'_>,
    row: &Key,
    old: Option<u64>,
    new: Option<(u64, proto::Value)>,
) -> Result<()> {
    let leaf = new.as_ref().map(|(leaf, _)| *leaf);
    if let Some(old) = old.filter(|old| Some(*old) != leaf) {
        stamped::delete(txn, index.path(), index.key(Section::Entry, old, row)?);
    }
    match leaf {
        _ if leaf == old => {}
        Some(leaf) => put(txn, index, index.locator(row)?, number_value(leaf)?),
        None => stamped::delete(txn, index.path(), index.locator(row)?),
    }
    if let Some((leaf, entry)) = new {
        put(txn, index, index.key(Section::Entry, leaf, row)?, entry);
    }
    Ok(())
}

fn put(txn: &ReadWrite, index: Clustered<'_>, key: Key, value: proto::Value) {
    stamped::put(txn, index.table, index.path(), key, value, Columns::ALL);
}

//! Gives a new index the placement of its table, and new keys that of the old ones.

use super::{Job, Kind};
use crate::catalog::Catalog;
use crate::error::Result;
use crate::lease::Schema;
use proto::{GroupId, Key, KeyRange};
use txn::client::Assignment;

/// Assigns the placement of its root table to each index that these jobs fill.
pub(crate) async fn place_new_indexes(schema: &Schema, jobs: &[Job]) -> Result<()> {
    let catalog = schema.last();
    for Assignment { range, placement } in inherited_placements(schema, &catalog, jobs).await? {
        schema.client().assign_placement(&range, Some(&placement)).await?;
    }
    Ok(())
}

/// The placements that the indexes of these jobs get from their root tables. An interleaved index
/// has no range of its own.
pub(crate) async fn inherited_placements(
    schema: &Schema,
    catalog: &Catalog,
    jobs: &[Job],
) -> Result<Vec<Assignment>> {
    let filled: Vec<&Job> = jobs.iter().filter(|job| job.kind == Kind::Fill).collect();
    let mut inherited = Vec::new();
    if filled.is_empty() {
        return Ok(inherited);
    }
    let placements = schema.client().placements().await?;
    for job in filled {
        let mut root = &job.table;
        while let Some(parent) = catalog.parent(root) {
            root = parent;
        }
        let range = root.range();
        let assigned = placements.assigned.iter().find(|assigned| assigned.range == range);
        let index = job.table.indexes().iter().find(|index| {
            let index = index.definition();
            Some(index.id) == job.element && index.is_written() && index.interleaved_in.is_none()
        });
        if let (Some(assigned), Some(index)) = (assigned, index) {
            inherited.push(Assignment { range: index.path().range(), ..assigned.clone() });
        }
    }
    Ok(inherited)
}

/// Gives the successor of a key id the same placements and groups (Z14).
pub(super) async fn follow_keys(schema: &Schema, old: u32, new: u32) -> Result<()> {
    let client = schema.client();
    let [old, new] = [old, new].map(|id| KeyRange::prefix(&schema.prefix().key(&id.to_be_bytes())));
    let key = |of: &Key| {
        of.strip_prefix(&old.start[..])
            .map_or(new.end.clone(), |rest| [&new.start, rest].concat().into())
    };
    let successor = |of: &KeyRange| KeyRange { start: key(&of.start), end: key(&of.end) };
    let all = client.placements().await?.assigned;
    for assigned in all.iter().filter(|assigned| old.covers(&assigned.range)) {
        let range = successor(&assigned.range);
        if all.iter().all(|newer| newer.range != range) {
            client.assign_placement(&range, Some(&assigned.placement)).await?;
        }
    }
    client.look_up_layout().await?;
    let pieces = client.placement().pieces_of(&old);
    let is_hashed = pieces.windows(2).any(|two| two[0].1.start == two[1].1.start);
    // The root group takes no keys.
    for (group, piece) in pieces.iter().filter(|piece| !is_hashed && piece.0 != GroupId::ROOT) {
        match client.move_range(&successor(piece), *group, &|_| {}).await {
            // Transactions or other movers keep the range busy. The placement driver then moves it
            // if it must.
            Err(
                proto::Error::Aborted { .. }
                | proto::Error::FailedPrecondition(_)
                | proto::Error::DiskFull(_),
            ) => break,
            Err(error) => return Err(error.into()),
            Ok(_) => {}
        }
    }
    Ok(())
}

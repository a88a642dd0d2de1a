//! Gives a new index the placement of its table, and new keys that of the old ones.

use super::{Job, Kind};
use crate::error::Result;
use crate::lease::Schema;
use proto::{Key, KeyRange};

/// Assigns the placement of its root table to each index that these jobs fill. An interleaved index
/// has no range of its own.
pub(crate) async fn place_new_indexes(schema: &Schema, jobs: &[Job]) -> Result<()> {
    let filled: Vec<&Job> = jobs.iter().filter(|job| job.kind == Kind::Fill).collect();
    if filled.is_empty() {
        return Ok(());
    }
    let catalog = schema.last();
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
            let range = index.path().range();
            schema.client().assign_placement(&range, Some(&assigned.placement)).await?;
        }
    }
    Ok(())
}

/// Repeats the assignments within one key id for its successor (Z14).
pub(super) async fn follow_keys(schema: &Schema, old: u32, new: u32) -> Result<()> {
    let [old, new] = [old, new].map(|id| KeyRange::prefix(&schema.prefix().key(&id.to_be_bytes())));
    let moved = |key: &Key| {
        key.strip_prefix(&old.start[..])
            .map_or(new.end.clone(), |rest| [&new.start, rest].concat().into())
    };
    let all = schema.client().placements().await?.assigned;
    for assigned in &all {
        if old.covers(&assigned.range) {
            let range =
                KeyRange { start: moved(&assigned.range.start), end: moved(&assigned.range.end) };
            if all.iter().all(|newer| newer.range != range) {
                schema.client().assign_placement(&range, Some(&assigned.placement)).await?;
            }
        }
    }
    Ok(())
}

//! Large tables that are truncated, and ranges that are cleared (Z12 to Z14). Only seeds with small
//! portions have large tables.

use super::process::Process;
use futures::StreamExt;
use futures::channel::mpsc;
use futures::future::select;
use proto::{GroupId, Key, KeyRange, retired};
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;
use tables::Result;
use tables::lease::Schema;
use txn::client::{MoveStep, MovedRange, TimestampBound};

/// The retention period at the end of a run. It outlasts the copy of a range.
const KEPT: Duration = Duration::from_secs(10);

/// Empties a table, if it is large.
pub(super) async fn truncate(schema: &Arc<Schema>, table: &str) -> Result<()> {
    let ids = [schema.newest().await.table(table)?.id()];
    if schema.should_truncate(&ids).await? {
        schema.truncate(&ids).await?;
    }
    Ok(())
}

impl Process {
    pub(super) fn has_large_tables(&self) -> bool {
        self.client.sizes().is_large(3, 0)
    }

    /// Clears all retired ranges, between the copy of one and its handover. Old snapshots are gone
    /// afterwards.
    pub(super) async fn clear_during_move(&self) -> Result<()> {
        let client = &self.client;
        let rows =
            client.snapshot(TimestampBound::Strong)?.scan_all(&retired::root_range()).await?;
        let Some(table) = rows.first().and_then(|row| retired::table_of(&row.value)) else {
            return Ok(());
        };
        let range = KeyRange::prefix(table);
        client.set_retention(KEPT).await?;
        client.pause(2 * KEPT).await;
        client.look_up_layout().await?;
        let to = self.other_group(&range.start);
        let (locks, mut locked) = mpsc::unbounded();
        let watch = |moved: MovedRange| {
            if moved.step == MoveStep::Locked {
                let _ = locks.unbounded_send(());
            }
        };
        select(pin!(client.move_range(&range, to, &watch)), locked.next()).await;
        self.databases.clear_retired().await?;
        client.move_range(&range, to, &|_| {}).await?;
        Ok(())
    }

    /// A group that does not hold a key, if there are several.
    fn other_group(&self, key: &Key) -> GroupId {
        let holder = self.client.placement().group_of(key);
        (1..self.options.groups).map(GroupId).find(|group| *group != holder).unwrap_or(holder)
    }
}

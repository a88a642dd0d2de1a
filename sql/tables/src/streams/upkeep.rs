//! The background work for change streams: new lanes, and the deletion of records (F8, F12).

use crate::capture::lanes::{Keys, State};
use crate::catalog::ObjectKind;
use crate::catalog::{Catalog, Object};
use crate::error::{Error, Result};
use crate::lease::Schema;
use crate::plants;
use crate::read::pages;
use proto::plant::has_fault;
use proto::request::LockMode;
use proto::{GroupId, KeyRange};
use std::collections::BTreeSet;
use std::sync::Arc;
use truetime::Timestamp;
use txn::client::{ReadWrite, TimestampBound};

/// The chunks that one transaction deletes.
const PAGE_ROWS: u32 = 1_000;
/// Readers ask each lane in each step. Further groups share the first lane.
const LANES_MAX: u32 = 256;

/// Whether an object is a stream, or was one and may still have records.
pub(crate) fn needs_care(object: &Object) -> bool {
    matches!(object.kind, ObjectKind::ChangeStream(_) | ObjectKind::DroppedStream)
}

impl Schema {
    /// Gives each group a lane of each stream, and deletes the records of dropped streams.
    ///
    /// # Errors
    /// A request fails.
    pub async fn tend_streams(self: &Arc<Self>) -> Result<()> {
        self.newest().await;
        let catalog = self.last();
        for object in catalog.objects.iter().filter(|object| needs_care(object)) {
            let keys = Keys { prefix: self.prefix(), stream: object.id };
            if object.stream().is_some() {
                Box::pin(self.add_lanes(&catalog, keys)).await?;
            } else {
                // Until then, writers may still follow the stream.
                self.client().passed(catalog.since).await?;
                self.delete_chunks(keys.all()).await?;
                self.change(&|draft| {
                    draft.forget_stream(object.id);
                    Ok(())
                })
                .await?;
            }
        }
        Ok(())
    }

    /// Deletes the records that are older than their stream's retention period at `now`.
    ///
    /// # Errors
    /// A request fails.
    pub async fn trim_streams(self: &Arc<Self>, now: Timestamp) -> Result<()> {
        let catalog = self.newest().await;
        for (object, stream) in Vec::from_iter(catalog.objects.streams()) {
            let keys = Keys { prefix: self.prefix(), stream: object.id };
            let oldest = now.minus(stream.retention());
            if stream.since.is_none_or(|since| oldest <= since) {
                continue;
            }
            let trimmed = if has_fault(plants::TRIM_UNANNOUNCED) { Timestamp::MIN } else { oldest };
            let state = self.raise_state(keys, State { lanes: 0, trimmed }).await?;
            for lane in 0..state.lanes {
                self.delete_chunks(KeyRange {
                    end: keys.from(lane, oldest.next()),
                    ..keys.lane(lane)
                })
                .await?;
            }
        }
        Ok(())
    }

    /// A lane is moved while it is empty, and counted before its first use (F11).
    async fn add_lanes(&self, catalog: &Catalog, keys: Keys) -> Result<()> {
        let client = self.client();
        let watched = catalog
            .tables()
            .filter(|table| table.definition().watches.iter().any(|of| of.stream == keys.stream));
        let pieces = watched.flat_map(|table| client.placement().pieces_of(&table.range()));
        let groups: BTreeSet<GroupId> = pieces.map(|(group, _)| group).collect();
        let now = client.now()?.latest();
        let known = self.lanes.known(keys.stream);
        if groups.iter().all(|group| self.lanes.lane_in(keys, known, *group, now).is_some()) {
            return Ok(());
        }
        client.look_up_layout().await?;
        for group in groups {
            let count = self.lanes.state_of(keys).await?.lanes;
            self.lanes.learn(keys.stream, count, now);
            if count < LANES_MAX && self.lanes.lane_in(keys, count, group, now).is_none() {
                client.move_range(&keys.lane(count), group, &|_| {}).await?;
                self.raise_state(keys, State { lanes: count + 1, trimmed: Timestamp::MIN }).await?;
                self.lanes.learn(keys.stream, count + 1, now);
            }
        }
        Ok(())
    }

    /// Raises the fields of the state to at least these values, and returns the result.
    async fn raise_state(&self, keys: Keys, least: State) -> Result<State> {
        let raise = |txn: ReadWrite| async move {
            let old = State::decode(
                txn.get_many(&[keys.state()], LockMode::Exclusive).await?[0].as_ref(),
            )?;
            let new = State {
                lanes: old.lanes.max(least.lanes),
                trimmed: old.trimmed.max(least.trimmed),
            };
            txn.put(keys.state(), new.encode());
            Ok::<_, Error>(new)
        };
        Ok(self.client().run(raise).await?.0)
    }

    async fn delete_chunks(&self, range: KeyRange) -> Result<()> {
        let mut next = Some(range.start);
        while let Some(start) = next {
            let snapshot = self.client().snapshot(TimestampBound::Strong)?;
            let page =
                pages::first(&snapshot, &KeyRange { start, end: range.end.clone() }, PAGE_ROWS)
                    .await?;
            let rows = &page.rows;
            let delete = |txn: ReadWrite| async move {
                rows.iter().for_each(|row| txn.delete(row.key.clone()));
                Ok::<(), Error>(())
            };
            if !rows.is_empty() {
                self.client().run(delete).await?;
            }
            next = page.next.filter(|next| *next < range.end);
        }
        Ok(())
    }
}

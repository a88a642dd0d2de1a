//! Reads a change stream. The reader holds a position *p*, and repeats:
//!
//! ```text
//!   T = now().earliest; read the definition and the state at T
//!   scan each lane at T for stamps in (p, T]; merge them; p = T
//! ```
//! A replica answers at T only when no commit at or below T can follow (R1). So the reader never
//! passes a record that appears later (F10).

use crate::capture::batch::ChangeBatch;
use crate::capture::chunk::Chunk;
use crate::capture::lanes::{Keys, State, stamp_of};
use crate::catalog::stream::Stream;
use crate::error::{Error, ErrorKind, Result};
use crate::lease::Schema;
use crate::plants;
use crate::read::pages;
use crate::value::timestamp_text;
use futures::future::try_join_all;
use proto::KeyRange;
use proto::keys::Row;
use proto::plant::has_fault;
use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;
use truetime::Timestamp;
use txn::client::{Snapshot, TimestampBound};
use txn::sizes::PORTIONS;

/// The pause between two steps of a reader that has caught up.
const POLL_EVERY: Duration = Duration::from_millis(100);

const PAGE_ROWS_MAX: u32 = 2_048;

/// A position in a change stream. It holds at most one page of each lane, and no lock.
pub struct Reader {
    schema: Arc<Schema>,
    /// The session's role. Its privileges are checked in each step.
    role: Option<Arc<str>>,
    name: String,
    keys: Keys,
    /// All batches up to here were returned, or are in `ready`.
    position: Timestamp,
    until: Timestamp,
    ready: VecDeque<ChangeBatch>,
    /// Whether the last step has left nothing to read.
    has_caught_up: bool,
    first_lanes: u32,
    /// The chunks that the next step asks of each lane. It grows while the reader is behind.
    page_rows: u32,
    /// Whether a large timestamp comes in several batches.
    is_paged: bool,
    /// The unread chunks of the timestamp after `position`, lane by lane, and that timestamp.
    rest: VecDeque<(KeyRange, Timestamp)>,
}

impl Reader {
    /// Begins to read the changes after `after`, up to and including `until`.
    ///
    /// # Errors
    /// The stream is unknown, the role may not read it, or it lacks changes after that position.
    pub async fn open(
        schema: &Arc<Schema>,
        role: Option<&Arc<str>>,
        name: &str,
        after: Timestamp,
        until: Timestamp,
    ) -> Result<Reader> {
        let catalog = schema.newest().await;
        let object = catalog.objects.find(name).filter(|object| object.stream().is_some());
        let object = object.ok_or_else(|| Error::unknown_object("change stream", name))?;
        let mut reader = Reader {
            schema: schema.clone(),
            role: role.cloned(),
            name: object.name.clone(),
            keys: Keys { prefix: schema.prefix(), stream: object.id },
            position: after,
            until,
            ready: VecDeque::new(),
            has_caught_up: false,
            first_lanes: 0,
            page_rows: 2,
            is_paged: false,
            rest: VecDeque::new(),
        };
        let snapshot = schema.client().snapshot(TimestampBound::Strong)?;
        let (stream, state) = reader.look_up(&snapshot).await?;
        reader.check_start(&stream, schema.client().now()?.earliest())?;
        reader.first_lanes = state.lanes;
        Ok(reader)
    }

    /// Lets the changes of one timestamp come in several batches, if they are large (Z7).
    pub fn in_pages(&mut self) {
        self.is_paged = true;
    }

    /// The id of the stream.
    pub fn stream(&self) -> u32 {
        self.keys.stream
    }

    /// Returns the next batch, or `None` after the last one. If no change arrives within
    /// `heartbeat`, the batch is empty. So is a last batch at `until`.
    ///
    /// # Errors
    /// The stream was dropped or has deleted unread changes, the role has lost a privilege, or a
    /// lane is unavailable. After a temporary error, the next call continues.
    pub async fn next(&mut self, heartbeat: Duration) -> Result<Option<ChangeBatch>> {
        let client = self.schema.client().clone();
        let began = client.now()?.earliest();
        let start = self.position;
        while self.ready.is_empty() && self.position < self.until {
            if self.has_caught_up {
                client.pause(POLL_EVERY.min(heartbeat)).await;
            }
            self.step().await?;
            let is_due =
                client.now()?.earliest().since(began) >= heartbeat || self.position == self.until;
            if self.ready.is_empty() && is_due && self.position > start {
                return Ok(Some(ChangeBatch::empty(self.position)));
            }
        }
        Ok(self.ready.pop_front())
    }

    async fn step(&mut self) -> Result<()> {
        let client = self.schema.client();
        let now = client.now()?.earliest();
        let snapshot = client.snapshot(TimestampBound::ReadTimestamp(now))?;
        let (_, state) = self.look_up(&snapshot).await?;
        if let Some((range, at)) = self.rest.front().cloned() {
            return self.continue_timestamp(&snapshot, range, at).await;
        }
        let limit = now.min(self.until);
        if limit <= self.position {
            self.has_caught_up = true;
            return Ok(());
        }
        let lanes = if has_fault(plants::LANES_CACHED) { self.first_lanes } else { state.lanes };
        let pages = try_join_all((0..lanes).map(|lane| self.page(&snapshot, lane, limit))).await?;
        let mut complete = pages.iter().map(|(_, complete)| *complete).min().unwrap_or(limit);
        if has_fault(plants::PAGE_OVERTAKEN) {
            complete = limit;
        }
        let (at, keys) = (complete.next(), self.keys);
        if pages.iter().any(|(rows, upto)| {
            *upto == complete && rows.first().is_some_and(|first| first.0 == at)
        }) {
            let of_lane = |lane| {
                (KeyRange { start: keys.from(lane, at), end: keys.from(lane, at.next()) }, at)
            };
            self.rest = (0..lanes).map(of_lane).collect();
        }
        let mut chunks: Vec<(Timestamp, Row)> =
            pages.into_iter().flat_map(|(rows, _)| rows).collect();
        chunks.retain(|(stamp, _)| *stamp <= complete);
        chunks.sort_by_key(|(stamp, _)| *stamp); // stable, so each transaction stays in order
        let mut batches = Vec::new();
        for same in
            chunks.chunk_by(|one, other| one.0 == other.0 && !has_fault(plants::TIMESTAMP_SPLIT))
        {
            let mut batch = ChangeBatch::empty(same[0].0);
            for (stamp, row) in same {
                batch.records.extend(Chunk::read(&row.value, *stamp)?);
            }
            batches.push(batch);
        }
        self.ready.extend(batches);
        if complete < limit {
            self.page_rows = PAGE_ROWS_MAX.min(self.page_rows * 4);
        }
        (self.position, self.has_caught_up) = (complete, complete == limit);
        Ok(())
    }

    /// Reads the next page of a large timestamp.
    async fn continue_timestamp(
        &mut self,
        snapshot: &Snapshot,
        range: KeyRange,
        at: Timestamp,
    ) -> Result<()> {
        let page = pages::first(snapshot, &range, PAGE_ROWS_MAX).await?;
        let mut batch = ChangeBatch::empty(at);
        for row in page.rows {
            batch.records.extend(Chunk::read(&row.value, at)?);
        }
        match page.next.filter(|next| *next < range.end) {
            Some(next) => self.rest[0].0.start = next,
            None => drop(self.rest.pop_front()),
        }
        batch.continues = !self.rest.is_empty();
        if !batch.continues {
            self.position = at;
        }
        if !batch.continues || !batch.records.is_empty() {
            self.ready.push_back(batch);
        }
        Ok(())
    }

    /// Reads the next chunks of a lane. Also returns the timestamp up to which none is missing,
    /// which is beyond the position unless the next timestamp is large.
    async fn page(
        &self,
        snapshot: &Snapshot,
        lane: u32,
        limit: Timestamp,
    ) -> Result<(Vec<(Timestamp, Row)>, Timestamp)> {
        let end = self.keys.from(lane, limit.next());
        let mut next = Some(self.keys.from(lane, self.position.next()));
        let mut chunks: Vec<(Timestamp, Row)> = Vec::new();
        while let Some(start) = next {
            if let (Some((first, _)), Some((last, _))) = (chunks.first(), chunks.last())
                && (first < last || self.is_paged && chunks.len() >= PORTIONS)
            {
                let complete = last.minus(Duration::from_micros(1));
                return Ok((chunks, complete));
            }
            let range = KeyRange { start, end: end.clone() };
            let page = pages::first(snapshot, &range, self.page_rows).await?;
            for row in page.rows {
                chunks.push((stamp_of(&row.key)?, row));
            }
            next = page.next.filter(|next| *next < end);
        }
        Ok((chunks, limit))
    }

    /// Reads the definition and the state at a snapshot, never from a cache (F11). Checks that the
    /// reader may go on.
    async fn look_up(&self, snapshot: &Snapshot) -> Result<(Stream, State)> {
        let state = snapshot.get(&self.keys.state()).await?;
        let pin = self.schema.enter().await?.for_role(self.role.as_ref())?;
        let object = pin.catalog().objects.by_id(self.keys.stream);
        let dropped = || {
            let error = Error::unknown_object("change stream", &self.name);
            error.with_message(format!("change stream `{}` was dropped", self.name))
        };
        let object = object.ok_or_else(dropped)?;
        let stream = object.stream().ok_or_else(dropped)?;
        pin.catalog().rights.iter().try_for_each(|rights| rights.check_call(object))?;
        let state = State::decode(state.as_ref())?;
        self.check_not_before(state.trimmed)?;
        Ok((stream.clone(), state))
    }

    fn check_start(&self, stream: &Stream, now: Timestamp) -> Result<()> {
        let since = stream.since.unwrap_or(Timestamp::MIN);
        self.check_not_before(since.max(now.minus(stream.retention())))?;
        let mut gaps = stream.gaps.iter().filter(|_| !has_fault(plants::GAP_IGNORED));
        let Some((saved, restored)) =
            gaps.find(|(saved, restored)| *saved < self.position && self.position < *restored)
        else {
            return Ok(());
        };
        let [saved, restored] = [*saved, *restored].map(timestamp_text);
        let message = format!(
            "a restore has undone the changes of `{}` between {saved} and {restored}",
            self.name
        );
        Err(Error::new(ErrorKind::OutOfRange, message)
            .with_hint("read the tables again, and continue after that read"))
    }

    fn check_not_before(&self, first: Timestamp) -> Result<()> {
        if self.position >= first {
            return Ok(());
        }
        let (name, first) = (&self.name, timestamp_text(first));
        let message = format!(
            "the start is too far in the past: change stream `{name}` has the changes after {first}"
        );
        Err(Error::new(ErrorKind::OutOfRange, message))
    }
}

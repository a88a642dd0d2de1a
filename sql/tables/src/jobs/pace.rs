//! Throttles a job while clients are writing, so that they keep most of their throughput.
//!
//! Periodically, the worker finishes the pages in progress and pauses. It watches the log of the
//! group that holds the rows. If the log grows during the pause, clients are writing, so the worker
//! processes one page at a time and pauses after each.

use proto::keys::key_after;
use proto::operation::Operation;
use proto::request::ReplyBody;
use proto::{GroupId, Key, KeyRange, Slot};
use std::time::Duration;
use truetime::Timestamp;
use txn::client::{Client, TimestampBound};

/// The number of pages that are processed concurrently while no client is writing.
const PAGES_AT_ONCE: usize = 4;
/// The number of pages between two pauses while no client is writing, and the length of such a
/// pause.
const PAGES_PER_PAUSE: u32 = 16;
const PAUSE: Duration = Duration::from_millis(5);
/// While clients are writing, each pause lasts `REST` times as long as the previous page took, up
/// to `REST_MAX`.
const REST: u32 = 3;
const REST_MAX: Duration = Duration::from_millis(200);

/// The throttling state for one job.
pub(crate) struct Pace {
    others_write: bool,
    /// The number of pages since the last pause.
    pages: u32,
    /// When the most recent page was started.
    began: Option<Timestamp>,
}

impl Pace {
    pub(crate) fn new() -> Pace {
        Pace { others_write: true, pages: 0, began: None }
    }

    /// Whether another page may begin now. `under_way` is the number of pages in progress.
    pub(crate) fn allows(&self, under_way: usize) -> bool {
        if self.others_write {
            under_way == 0
        } else {
            under_way < PAGES_AT_ONCE && self.pages < PAGES_PER_PAUSE
        }
    }

    /// Whether clients were writing during the last pause.
    pub(crate) fn others_write(&self) -> bool {
        self.others_write
    }

    /// Records that a page has been started.
    pub(crate) fn begin(&mut self, client: &Client) {
        self.pages += 1;
        self.began = client.now().ok().map(|now| now.earliest());
    }

    /// Pauses if a pause is due, and detects whether clients are writing. `next` is the key at
    /// which the next page begins.
    pub(crate) async fn pause(&mut self, client: &Client, next: &Key) {
        if !self.others_write && self.pages < PAGES_PER_PAUSE {
            return;
        }
        let rest = match (self.others_write, self.began, client.now()) {
            (true, Some(began), Ok(now)) => (now.earliest().since(began) * REST).min(REST_MAX),
            _ => PAUSE,
        };
        let before = end_of_log(client, next).await;
        client.pause(rest).await;
        let after = end_of_log(client, next).await;
        // A group may add a log entry of its own, so it takes at least two new entries to show that
        // clients are writing.
        self.others_write = matches!((before, after), (Some((group, before)), Some((same, after)))
            if group == same && after.0 > before.0 + 1);
        self.pages = 0;
    }
}

/// Returns the group that holds a key, and the last slot in its log. Returns `None` if the group
/// does not respond, in which case the job's next transaction reports the error.
async fn end_of_log(client: &Client, key: &Key) -> Option<(GroupId, Slot)> {
    let range = KeyRange { start: key.clone(), end: key_after(key) };
    let (group, _) = client.snapshot(TimestampBound::Strong).ok()?.pieces_of(&range).pop()?;
    match client.router().call(group, Operation::Status).await.ok()?.body {
        ReplyBody::Status(status) => Some((group, status.last)),
        _ => None,
    }
}

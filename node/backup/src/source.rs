//! Reads the universe's rows in key order, across all groups.

use crate::catalog::mark_key;
use crate::error::{BackupError, Result};
use crate::manifest::About;
use proto::keys::{Row, Value, Version, prefix_end};
use proto::{Error, GroupId, Key, KeyRange, Page, root_rows};
use std::time::Duration;
use tables::databases::StoredSettings;
use truetime::Timestamp;
use txn::client::{Client, Pinned, ReadWrite, Snapshot, TimestampBound};

/// Maximum number of attempts for an operation that fails with temporary errors. Within each
/// attempt, the client itself retries for ten seconds.
const ATTEMPTS_MAX: u32 = 6;
/// Pause before the next attempt.
const PAUSE: Duration = Duration::from_millis(500);
/// How long the universe is asked to keep a backup's timestamp readable. A running backup renews
/// this pin.
const PINNED_FOR: Duration = Duration::from_secs(4 * 3_600);

/// Returns a snapshot that includes every commit acknowledged so far (R3).
pub(crate) fn now(client: &Client) -> Result<Snapshot> {
    Ok(client.snapshot(TimestampBound::Strong)?)
}

/// The snapshot used for all of a backup's reads (R6). The universe keeps it readable for the whole
/// backup, even if the retention period is shorter. After an interruption, the snapshot is kept for
/// a few hours so that the backup can resume.
pub(crate) struct PinnedSnapshot<'a> {
    client: &'a Client,
    pub snapshot: Snapshot,
    pinned: Pinned,
    mark: u64,
}

impl<'a> PinnedSnapshot<'a> {
    /// Pins the versions from `at` on, replacing any pin left by an earlier process. `begun` says
    /// whether an earlier process started the backup, which determines the hint in a `TooOld`
    /// error.
    ///
    /// # Errors
    /// If the timestamp is too old or in the future (R5).
    pub async fn pin(
        client: &'a Client,
        about: &About,
        at: Timestamp,
        begun: bool,
    ) -> Result<PinnedSnapshot<'a>> {
        let mark = about.mark;
        let explain = |error| explain(error, begun);
        let snapshot = client.snapshot(TimestampBound::ReadTimestamp(about.timestamp));
        let snapshot = snapshot.map_err(explain)?;
        let pin = || async move { client.pin_as(mark, at, PINNED_FOR).await.map_err(explain) };
        Ok(PinnedSnapshot { client, snapshot, pinned: retry(client, pin).await?, mark })
    }

    /// Extends the pin once half of its lifetime has passed.
    pub async fn renew(&mut self) -> Result<()> {
        let left =
            self.client.now().map_or(Duration::ZERO, |now| self.pinned.until.since(now.latest()));
        if left < PINNED_FOR / 2 {
            let client = self.client;
            let mark = self.mark;
            let at = self.pinned.at;
            let pin = || async move {
                client.pin_as(mark, at, PINNED_FOR).await.map_err(|error| explain(error, true))
            };
            self.pinned = retry(client, pin).await?;
        }
        Ok(())
    }

    /// Unpins the snapshot.
    pub async fn release(self) {
        // If this fails, the pin expires on its own.
        let _ = self.client.unpin(self.pinned).await;
    }
}

/// Removes the pin of an abandoned backup.
pub(crate) async fn release_pin(client: &Client, about: &About) {
    let id = about.mark;
    let at = about.timestamp;
    // If this fails, the pin expires on its own.
    let _ = client.unpin(Pinned { id, at, until: at }).await;
}

/// Writes a row that marks a backup as complete. A universe that has this row contains every change
/// up to the backup's timestamp.
pub(crate) async fn write_mark(client: &Client, about: &About) -> Result<()> {
    let note = |txn: ReadWrite| async move {
        txn.put(mark_key(about.mark), Value::new());
        Ok::<(), BackupError>(())
    };
    retry(client, || async move { client.run(note).await.map(|_| ()) }).await
}

/// Returns whether the universe has the row that [`write_mark`] writes, and so contains every
/// change that the backup contains.
pub(crate) async fn has_mark(client: &Client, about: &About) -> Result<bool> {
    let key = &mark_key(about.mark);
    let read = || async move { Ok(now(client)?.get(key).await?.is_some()) };
    retry(client, read).await
}

/// Returns the rows of the users and their grants.
pub(crate) async fn users(client: &Client, snapshot: &Snapshot) -> Result<Vec<Row>> {
    let end = prefix_end(&root_rows::key(root_rows::USER, b""));
    let range = &KeyRange { start: root_rows::key(root_rows::GRANT, b""), end };
    retry(client, || async { snapshot.scan_all(range).await.map_err(|error| explain(error, true)) })
        .await
}

/// Returns the retention and the placements of all databases.
pub(crate) async fn settings(client: &Client, snapshot: &Snapshot) -> Result<StoredSettings> {
    let read =
        || async { StoredSettings::read(client, snapshot).await.map_err(|of| explain(of, true)) };
    retry(client, read).await
}

/// Returns the first rows in `range`, sorted by key, and the key to resume from.
pub(crate) async fn page(client: &Client, snapshot: &Snapshot, range: &KeyRange) -> Result<Page> {
    page_of(client, snapshot, range, u32::MAX).await
}

/// Returns the first row in `range`.
pub(crate) async fn first(
    client: &Client,
    snapshot: &Snapshot,
    mut range: KeyRange,
) -> Result<Option<Row>> {
    loop {
        let page = page_of(client, snapshot, &range, 1).await?;
        match (page.rows.into_iter().next(), page.resume) {
            (None, Some(start)) => range.start = start,
            (row, _) => return Ok(row),
        }
    }
}

async fn page_of(
    client: &Client,
    snapshot: &Snapshot,
    range: &KeyRange,
    max_rows: u32,
) -> Result<Page> {
    // Ask only the group that holds the start of the range. That group returns only its own rows,
    // so a page never spans groups.
    let read = || async {
        let group = group_of(client, &range.start);
        let page = snapshot.scan_page(group, range, max_rows).await;
        page.map_err(|error| explain(error, true))
    };
    retry(client, read).await
}

/// Scans the first keys in `range`, and returns the newest version of each key that changed after
/// `since`, or with `keeps_all` every such version, and the key to resume from. Returns `None` if the universe no longer has all
/// versions after `since`.
pub(crate) async fn changes(
    client: &Client,
    snapshot: &Snapshot,
    range: &KeyRange,
    since: Timestamp,
    keeps_all: bool,
) -> Result<Option<(Vec<Version>, Option<Key>)>> {
    let mut newest: Vec<Version> = Vec::new();
    let mut behind = None;
    loop {
        let from = behind.as_ref();
        let read = || async move {
            snapshot.changes_page(range, since, from).await.map_err(BackupError::Universe)
        };
        let page = match retry(client, read).await {
            Err(BackupError::Universe(Error::SnapshotTooOld { .. })) => return Ok(None),
            page => page?,
        };
        for version in page.versions {
            newest.pop_if(|last| last.key == version.key && !keeps_all);
            newest.push(version);
        }
        match page.resume {
            None => return Ok(Some((newest, None))),
            Some((key, Timestamp::MIN)) => return Ok(Some((newest, Some(key)))),
            // The page ends partway through the versions of its last key. Leave that key for the
            // next call. If it is the only key so far, read the next page instead.
            Some((last, _)) if newest.first().is_some_and(|first| first.key != last) => {
                newest.retain(|version| version.key != last);
                return Ok(Some((newest, Some(last))));
            }
            more => behind = more,
        }
    }
}

/// Omits the deletions of rows that did not exist at `since`. Their keys hold values that no backup
/// needs. Returns `None` if the universe no longer has the rows of that time.
pub(crate) async fn without_fleeting(
    client: &Client,
    mut changed: Vec<Version>,
    since: Timestamp,
) -> Result<Option<Vec<Version>>> {
    let deleted = changed.iter().filter(|version| version.value.is_none());
    let keys = Vec::from_iter(deleted.map(|version| version.key.clone()));
    if keys.is_empty() {
        return Ok(Some(changed));
    }
    let read = || async {
        let before = client.snapshot(TimestampBound::ReadTimestamp(since));
        before.map_err(BackupError::Universe)?.get_many(&keys).await.map_err(BackupError::Universe)
    };
    let mut before = match retry(client, read).await {
        Err(BackupError::Universe(Error::SnapshotTooOld { .. })) => return Ok(None),
        values => values?.into_iter(),
    };
    changed.retain(|version| version.value.is_some() || before.next().flatten().is_some());
    Ok(Some(changed))
}

/// Returns the group that holds `key`.
pub(crate) fn group_of(client: &Client, key: &Key) -> GroupId {
    client.placement().group_of(key)
}

/// Retries an operation until it succeeds or fails permanently, at most `ATTEMPTS_MAX` times.
pub(crate) async fn retry<T, F>(client: &Client, work: impl Fn() -> F) -> Result<T>
where
    F: Future<Output = Result<T>>,
{
    let mut attempt = 1;
    loop {
        match work().await {
            Err(error) if is_temporary(&error) && attempt < ATTEMPTS_MAX => {}
            ended => return ended,
        }
        attempt += 1;
        client.pause(PAUSE).await;
    }
}

/// Returns whether the error may be temporary.
pub(crate) fn is_temporary(error: &BackupError) -> bool {
    let BackupError::Universe(error) = error else { return false };
    !matches!(
        error,
        Error::SnapshotTooOld { .. }
            | Error::FailedPrecondition(_)
            | Error::DiskFull(_)
            | Error::InvalidArgument(_)
    )
}

pub(crate) fn explain(error: Error, begun: bool) -> BackupError {
    match error {
        Error::SnapshotTooOld { at, horizon } => BackupError::TooOld { at, horizon, begun },
        Error::TimestampInFuture { at, now } => BackupError::InFuture { at, now },
        other => BackupError::Universe(other),
    }
}

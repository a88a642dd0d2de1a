//! Takes the backups of a schedule (Y11).
//!
//! ```text
//!   claim the row ─▶ read since the last backup ─▶ store the manifest ─▶ note it ─▶ advance the pin
//! ```
//! The pin keeps every version since the last stored backup, however short the retention is. It
//! lapses after a day, so that a broken store cannot fill the disks. Two servers that take the same
//! backup only duplicate the work.
//!
//! A copy of all folders has the schedule too. So the universe stores the mark of each backup before
//! its manifest. A newer backup without its mark is the other copy's, and ends this one's schedule.

use crate::catalog::{Catalog, mark_key};
use crate::difference;
use crate::error::{BackupError, Result};
use crate::folder::{self, Folder};
use crate::manifest::{About, Base, Manifest};
use crate::plants;
use crate::series::{
    check_fork, check_owner, expire, folder_of, is_broken, last_shared, newer_than, note_fork,
    remove_chain,
};
use crate::store::Store;
use crate::take::{Output, history_is_gone};
use crate::writer::Writer;
use crate::{level, source};
use proto::plant::has_fault;
use proto::schedule::{self, Schedule, Taken};
use proto::{KeyRange, NodeId};
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use truetime::Timestamp;
use txn::client::{Client, ReadWrite, Snapshot};

const PINNED_FOR: Duration = Duration::from_secs(86_400);
/// A claim lasts this long beyond the next backup's start.
const CLAIMED_FOR: Duration = Duration::from_secs(20);
/// How often all files of a chain are looked for, before the next chain begins.
const INSPECTIONS: u64 = 24;
/// A chain with more backups takes several requests to list, and is listed once a minute.
const LISTED_AT_ONCE: u64 = 1_000;

/// Reads all schedules.
///
/// # Errors
/// The root group cannot be read, or a row is damaged.
pub async fn schedules(client: &Client) -> Result<Vec<Schedule>> {
    let rows = source::now(client)?.scan_all(&schedule::range()).await?;
    rows.iter().map(|row| decode(&row.value)).collect()
}

fn decode(row: &[u8]) -> Result<Schedule> {
    let damaged =
        |error| BackupError::Catalog(format!("the row of a schedule is damaged: {error}"));
    serde_json::from_slice(row).map_err(damaged)
}

fn mark_of(at: Timestamp) -> u64 {
    at.micros()
}

fn put(txn: &ReadWrite, row: &Schedule) {
    txn.put(schedule::key(&row.name), serde_json::to_vec(row).expect("keys are text").into());
}

/// Checks a backup's manifest, and the sizes of its parts. Returns its base.
fn inspect(store: &dyn Store, target: &Path, backup: Taken) -> Result<Option<Taken>> {
    let path = folder_of(target, backup);
    let manifest = folder::manifest(store, &path)?;
    folder::check_sizes(store, &path, &manifest.parts)?;
    let base = manifest.about.base.map(|base| Taken { at: base.timestamp, ..backup });
    Ok(base.filter(|base| base.at < backup.at))
}

/// A server that takes scheduled backups.
pub struct Scheduler {
    /// The server's client.
    pub client: Client,
    /// See [`Catalog`].
    pub catalog: Catalog,
    /// The universe id.
    pub universe: String,
    /// The server.
    pub node: NodeId,
}

impl Scheduler {
    /// Whether this server should take a backup now.
    pub fn is_due(&self, schedule: &Schedule, now: Timestamp) -> bool {
        let every = Duration::from_secs(schedule.every_s);
        self.may_claim(schedule, now) && schedule.last.is_none_or(|last| last.at.plus(every) <= now)
    }

    fn may_claim(&self, schedule: &Schedule, now: Timestamp) -> bool {
        schedule.claim.is_none_or(|(node, until)| node == self.node || until < now)
    }

    /// Takes the next backup, in the store that `open` returns. A failure is also noted in the row.
    /// Returns whether a part of the history is lost.
    ///
    /// # Errors
    /// See [`BackupError`]. `TakenOver` if the schedule is dropped, or another server has it.
    pub async fn take(
        &self,
        schedule: &Schedule,
        open: impl FnOnce() -> Result<Arc<dyn Store>>,
    ) -> Result<bool> {
        let mut schedule = self.update(schedule, &|_| ()).await?;
        let store = match open() {
            Ok(store) => store,
            Err(error) => return self.fail(&schedule, error).await,
        };
        if let Err(error) = self.check_target(&schedule, &*store).await {
            return self.fail(&schedule, error).await;
        }
        let target = Path::new(&schedule.target).to_owned();
        let taken = self.take_due(&mut schedule, &store).await;
        match taken.and_then(|has_gap| check_fork(&*store, &target, None).map(|()| has_gap)) {
            Err(error) if !matches!(error, BackupError::TakenOver) => {
                let failed = self.fail(&schedule, error).await;
                let _ = self.expire(&schedule, &*store); // this helps only if the store is full
                failed
            }
            taken => taken,
        }
    }

    /// Refuses a target to which another universe, or a copy of this one, has written.
    async fn check_target(&self, schedule: &Schedule, store: &dyn Store) -> Result<()> {
        let target = Path::new(&schedule.target);
        let minute = |at: Timestamp| at.micros() / 60_000_000;
        let is_long =
            |last: Taken| last.at.since(last.chain).as_secs() > LISTED_AT_ONCE * schedule.every_s;
        match schedule.last {
            None => check_owner(store, target, &self.universe)?,
            Some(last)
                if is_long(last) && minute(last.at) == minute(self.client.now()?.latest()) =>
            {
                return Ok(());
            }
            Some(_) => {}
        }
        let Some((foreign, newer)) = newer_than(store, target, schedule.last)? else {
            return Ok(());
        };
        // Earlier releases give their backups another mark, and do not store it.
        let is_known = newer.mark != mark_of(newer.timestamp)
            || source::has_mark(&self.client, &newer).await?;
        if is_known && newer.universe == self.universe {
            return Ok(());
        }
        // After a stall, other servers of this universe may have stored and removed that mark.
        if self.update(schedule, &|_| ()).await?.last != schedule.last {
            return Err(BackupError::TakenOver);
        }
        if let Some(last) = schedule.last {
            note_fork(store, target, last_shared(store, target, [last, foreign])?)?;
        }
        Err(BackupError::Catalog(format!(
            "{} has a backup of {} from another universe, or from a copy of this one; drop the \
             schedule, and choose another target",
            target.display(),
            crate::text(newer.timestamp)
        )))
    }

    /// Notes an error, also if the claim has ended meanwhile: a store may stall for longer.
    /// It also ends this server's claim, because another server may reach the store.
    async fn fail(&self, known: &Schedule, error: BackupError) -> Result<bool> {
        let (key, text) = (&schedule::key(&known.name), &error.to_string());
        let note = |txn: ReadWrite| async move {
            let manifest = txn.get(key).await?.as_deref().map(decode).transpose()?;
            if let Some(row) = manifest.filter(|row| (row.id, row.last) == (known.id, known.last)) {
                let end =
                    |(node, until)| (node, if node == self.node { Timestamp::MIN } else { until });
                put(
                    &txn,
                    &Schedule { error: Some(text.clone()), claim: row.claim.map(end), ..row },
                );
            }
            Ok::<_, BackupError>(())
        };
        self.client.run(note).await?;
        Err(error)
    }

    async fn take_due(&self, schedule: &mut Schedule, store: &Arc<dyn Store>) -> Result<bool> {
        let snapshot = source::now(&self.client)?;
        let at = snapshot.timestamp();
        let target = Path::new(&schedule.target).to_owned();

        if schedule.last.is_none() || has_fault(plants::PIN_BEFORE_MANIFEST) {
            self.pin(schedule, at).await?;
        }
        let mut has_gap = false;
        if let Some(last) = schedule.last {
            let next = Taken { at, ..last };
            match self.write(schedule, store, &snapshot, next, Some(last)).await {
                Ok(()) => self.note(schedule, next).await?,
                // The base is missing. It may return, so the pin stays until a full backup is stored.
                Err(error) if is_broken(&error) && at < last.at.plus(PINNED_FOR) => {}
                // The pin has lapsed. Only a full backup helps.
                Err(error)
                    if is_broken(&error) || matches!(error, BackupError::WrongBase { .. }) =>
                {
                    self.pin(schedule, at).await?;
                }
                Err(error) => {
                    let _ = folder::remove(&**store, &folder_of(&target, next)); // the store may be down
                    return Err(error);
                }
            }
            let full_every = Duration::from_secs(schedule.full_every_s);
            let round = |at: Timestamp| {
                at.since(last.chain).as_secs() * INSPECTIONS / full_every.as_secs().max(1)
            };
            has_gap = schedule.last != Some(next)
                || round(at) > round(last.at) && !self.is_whole(schedule, &**store).await?;
            if !has_gap && at < last.chain.plus(full_every) {
                return Ok(false);
            }
        }
        // The new chain begins where the last one ends, so that no time lies between them.
        let full = Taken { chain: at, at };
        if let Err(error) = self.write(schedule, store, &snapshot, full, None).await {
            let _ = remove_chain(&**store, &target, at); // the store may be down
            return Err(error);
        }
        self.note(schedule, full).await?;
        self.expire(schedule, &**store).map(|()| has_gap)
    }

    /// Whether each backup of the newest chain still has its files.
    async fn is_whole(&self, schedule: &mut Schedule, store: &dyn Store) -> Result<bool> {
        let mut next = schedule.last;
        while let Some(backup) = next {
            next = match inspect(store, Path::new(&schedule.target), backup) {
                Err(error) if is_broken(&error) => return Ok(false),
                base => base?,
            };
            self.keep_claim(schedule).await?;
        }
        Ok(true)
    }

    fn expire(&self, schedule: &Schedule, store: &dyn Store) -> Result<()> {
        let now = self.client.expiry_time(self.client.now()?.earliest());
        let keep_from = now.minus(Duration::from_secs(schedule.keep_s));
        expire(store, Path::new(&schedule.target), &self.universe, keep_from)
    }

    /// Writes one backup: every version since `base`, or else all rows.
    async fn write(
        &self,
        schedule: &mut Schedule,
        store: &Arc<dyn Store>,
        snapshot: &Snapshot,
        taken: Taken,
        base: Option<Taken>,
    ) -> Result<()> {
        let Scheduler { client, catalog, universe, .. } = self;
        let target = Path::new(&schedule.target).to_owned();
        for needed in base.into_iter().flat_map(|base| [base, Taken { at: base.chain, ..base }]) {
            inspect(&**store, &target, needed)?;
        }
        let base = base.map(|base| Base { timestamp: base.at, folder: folder_of(&target, base) });
        let (keeps_history, saves_users) = (base.is_some(), schedule.with_users);
        let output =
            Output { compresses: true, keeps_history, saves_users, ..Output::plain(store.clone()) };
        let level = level::needed(client, catalog, &KeyRange::all(), taken.at).await?;
        let (universe, mark) = (universe.clone(), mark_of(taken.at));
        let about = About { universe, timestamp: taken.at, mark, base: base.clone(), level };
        let manifest = Manifest {
            about,
            parts: Vec::new(),
            extras: output.extras(client, snapshot, None).await?,
        };
        let folder = Folder::lock(&folder_of(&target, taken), &**store)?;
        let mut writer =
            Writer::new(&folder, catalog, KeyRange::all(), manifest, output.part_bytes);
        while let Some(range) = writer.next_range() {
            let found = match &base {
                Some(base) => difference::history(client, snapshot, &range, base.timestamp)
                    .await?
                    .ok_or_else(|| history_is_gone(&base.folder))?,
                None => source::page(client, snapshot, &range).await?.into(),
            };
            writer.add(range, found)?;
            self.keep_claim(schedule).await?;
        }
        source::write_mark(client, &writer.manifest.about).await?;
        folder.seal(&writer.manifest)
    }

    async fn keep_claim(&self, schedule: &mut Schedule) -> Result<()> {
        let soon = self.client.now()?.latest().plus(CLAIMED_FOR / 2);
        if schedule.claim.is_some_and(|(_, until)| until < soon) {
            *schedule = self.update(schedule, &|_| ()).await?;
        }
        Ok(())
    }

    /// Records a stored backup, and only then lets the versions before it go.
    async fn note(&self, schedule: &mut Schedule, taken: Taken) -> Result<()> {
        *schedule =
            self.update(schedule, &|row| (row.last, row.error) = (Some(taken), None)).await?;
        self.pin(schedule, taken.at).await
    }

    async fn pin(&self, schedule: &Schedule, at: Timestamp) -> Result<()> {
        Ok(self.client.pin_as(schedule.id, at, PINNED_FOR).await.map(drop)?)
    }

    /// Changes a schedule's row, and renews this server's claim.
    async fn update(
        &self,
        known: &Schedule,
        change: &(dyn Fn(&mut Schedule) + Sync),
    ) -> Result<Schedule> {
        let key = &schedule::key(&known.name);
        let update = |txn: ReadWrite| async move {
            let now = self.client.now()?.latest();
            let manifest = txn.get(key).await?.as_deref().map(decode).transpose()?;
            let ours = manifest.filter(|row| row.id == known.id && self.may_claim(row, now));
            let mut row = ours.ok_or(BackupError::TakenOver)?;
            let before = row.last;
            change(&mut row);
            if let Some((before, _)) = before.zip(row.last).filter(|(old, new)| old.at < new.at) {
                txn.delete(mark_key(mark_of(before.at)));
            }
            row.claim = Some((self.node, now.plus(Duration::from_secs(row.every_s) + CLAIMED_FOR)));
            put(&txn, &row);
            Ok::<_, BackupError>(row)
        };
        Ok(self.client.run(update).await?.0)
    }
}

//! Takes scheduled backups, and reports on them and on restores (Y11, Y12).

use crate::LOG;
use backup::{BackupError, text};
use backup::{Scheduler, schedules, unfinished_restore};
use cluster::Condition;
use parking_lot::Mutex;
use proto::schedule::Schedule;
use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use tokio::runtime::Handle;
use tokio::sync::oneshot;
use tokio::task::spawn_blocking;
use tokio::time::{Instant, sleep};

const LOOK_EVERY: Duration = Duration::from_secs(1);
/// The longest pause after a failure.
const RETRY_AFTER: Duration = Duration::from_secs(10);
/// A schedule is late if its newest backup is this much older than two intervals.
const LATE_AFTER: Duration = Duration::from_secs(300);

/// What a server has last read about backups and restores.
pub(crate) struct Backups {
    scheduler: Scheduler,
    schedules: Mutex<Vec<Schedule>>,
    restore: Mutex<Option<String>>,
}

impl Backups {
    pub fn new(scheduler: Scheduler) -> Arc<Backups> {
        Arc::new(Backups { scheduler, schedules: Mutex::default(), restore: Mutex::default() })
    }

    /// Follows the schedules, and starts the backups that are due. Dropping the future ends them.
    pub async fn work(self: Arc<Self>) {
        let mut running: BTreeMap<u64, oneshot::Receiver<()>> = BTreeMap::new();
        let client = &self.scheduler.client;
        loop {
            // A backup that ends during the read may be missing from its result.
            running.retain(|_, ended| ended.try_recv() == Err(oneshot::error::TryRecvError::Empty));
            if let (Ok(all), Ok(now)) = (schedules(client).await, client.now()) {
                for schedule in all.iter().filter(|one| self.scheduler.is_due(one, now.latest())) {
                    running
                        .entry(schedule.id)
                        .or_insert_with(|| self.clone().start(schedule.clone()));
                }
                *self.schedules.lock() = all;
            }
            if let Ok(restore) = unfinished_restore(client).await {
                *self.restore.lock() = restore;
            }
            sleep(LOOK_EVERY).await;
        }
    }

    /// Takes one backup on a thread of its own, because a store blocks. The result closes when the
    /// next one may begin. Dropping it ends the backup.
    fn start(self: Arc<Self>, schedule: Schedule) -> oneshot::Receiver<()> {
        let (mut wanted, ended) = oneshot::channel();
        let work = async move {
            let retry_at = Instant::now() + RETRY_AFTER.min(Duration::from_secs(schedule.every_s));
            let open = || backup::stores::open(schedule.key_file.as_deref().map(Path::new));
            match self.scheduler.take(&schedule, open).await {
                Ok(false) | Err(BackupError::TakenOver) => {}
                Ok(true) => tracing::warn!(
                    target: LOG,
                    "backup schedule {} has begun a new chain, after a gap in its history",
                    schedule.name
                ),
                Err(error) => {
                    tracing::warn!(target: LOG, "backup schedule {}: {error}", schedule.name);
                    // The other servers look first.
                    tokio::time::sleep_until(retry_at.max(Instant::now() + 2 * LOOK_EVERY)).await;
                }
            }
        };
        let runtime = Handle::current();
        spawn_blocking(move || {
            runtime.block_on(async {
                tokio::select! {
                    () = wanted.closed() => {}
                    () = work => {}
                }
            });
        });
        ended
    }

    /// The highest age among the schedules' newest backups. One without a backup counts from its creation.
    pub fn oldest(&self) -> Option<Duration> {
        self.schedules.lock().iter().map(|schedule| self.age(schedule)).max()
    }

    fn age(&self, schedule: &Schedule) -> Duration {
        let newest = schedule.last.map_or(schedule.created, |last| last.at);
        self.scheduler.client.now().map(|now| now.latest().since(newest)).unwrap_or_default()
    }

    pub fn conditions(&self) -> Vec<Condition> {
        let mut all = Vec::new();
        for schedule in self.schedules.lock().iter() {
            let is_late =
                self.age(schedule) > 2 * Duration::from_secs(schedule.every_s) + LATE_AFTER;
            let Some(problem) = schedule.error.as_deref().or(is_late.then_some("it is late"))
            else {
                continue;
            };
            let newest = schedule.last.map_or("no backup".into(), |last| text(last.at));
            let message =
                format!("backup schedule {} has reached {newest}: {problem}", schedule.name);
            let hint = "repair its target; the history is kept for a day after the newest backup, and \
                        SHOW BACKUP SCHEDULES has the state";
            all.push(Condition::warning("backup", message, hint));
        }
        all.extend(self.restore.lock().as_ref().map(|backup| {
            let message = format!("the restore of {backup} has not finished");
            let hint = "if it is not running, run `meridian restore` again, with that time as --at";
            Condition::warning("restore", message, hint).note_if(true)
        }));
        all
    }
}

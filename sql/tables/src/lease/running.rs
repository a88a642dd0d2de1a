//! The jobs that are currently running in this process, with their progress.
//!
//! A job gets its [record](Progress) only after a second. Until then, only the process that runs it
//! knows its progress.

use crate::catalog::work::Progress;
use parking_lot::Mutex;
use proto::Key;
use std::collections::BTreeMap;

/// The progress of the jobs that are currently running in this process, keyed by record key.
#[derive(Default)]
pub(crate) struct Running(Mutex<BTreeMap<Key, Progress>>);

impl Running {
    /// Adds a job. Returns `false` if another task in this process is already running it.
    pub fn begin(&self, job: &Key, progress: &Progress) -> bool {
        let mut running = self.0.lock();
        let is_free = !running.contains_key(job);
        if is_free {
            running.insert(job.clone(), progress.clone());
        }
        is_free
    }

    /// Updates a job's progress.
    pub fn note(&self, job: &Key, progress: &Progress) {
        self.0.lock().insert(job.clone(), progress.clone());
    }

    /// Returns a job's progress, or `None` if this process is not running it.
    pub fn get(&self, job: &Key) -> Option<Progress> {
        self.0.lock().get(job).cloned()
    }

    /// Removes a job.
    pub fn end(&self, job: &Key) {
        self.0.lock().remove(job);
    }
}

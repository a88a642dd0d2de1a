//! The reserve of disk space, and the *ballast*: a file that a node deletes to make room (Y19).

use crate::server::Inner;
use rustix::fs::{FallocateFlags, fallocate, statvfs};
use std::fs::{self, File};
use std::io;
use std::os::unix::fs::{MetadataExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

const BALLAST: &str = "ballast";
/// The default reserve is a quarter of the disk, up to this size.
const RESERVE_BYTES_MAX: u64 = 1 << 30;
/// The ballast has half the size of the reserve, up to what a recovery of the log writes.
const BALLAST_BYTES_MAX: u64 = 64 << 20;
const LOOK_EVERY: Duration = Duration::from_millis(100);

/// The space that a node keeps free for deletions and compactions.
#[derive(Clone, Debug)]
pub(crate) struct Reserve {
    folder: PathBuf,
    /// The id of the folder's file system.
    pub device: u64,
    pub bytes: u64,
}

impl Reserve {
    /// The reserve on a folder's disk. `bytes` replaces the default.
    pub fn of(folder: &Path, bytes: Option<u64>) -> Reserve {
        let size = statvfs(folder).map_or(0, |stat| stat.f_blocks.saturating_mul(stat.f_frsize));
        Reserve {
            folder: folder.to_owned(),
            device: fs::metadata(folder).map_or(0, |folder| folder.dev()),
            bytes: bytes.unwrap_or(RESERVE_BYTES_MAX.min(size / 4)),
        }
    }

    fn free(&self) -> u64 {
        statvfs(&self.folder).map_or(u64::MAX, |stat| stat.f_bavail.saturating_mul(stat.f_frsize))
    }

    /// The free space. Deletes the ballast if half of the reserve is used.
    pub fn look(&self) -> u64 {
        let free = self.free();
        if free < self.bytes / 2 && fs::remove_file(self.folder.join(BALLAST)).is_ok() {
            tracing::warn!("the disk is nearly full, so the file {BALLAST} was deleted");
            return self.free();
        }
        free
    }

    /// Creates the ballast, if it is missing and the disk has room.
    fn fill(&self) -> io::Result<()> {
        let (path, bytes) = (self.folder.join(BALLAST), BALLAST_BYTES_MAX.min(self.bytes / 2));
        if bytes > 0 && !path.exists() && self.free() > self.bytes.saturating_add(2 * bytes) {
            let file = File::options().write(true).create_new(true).mode(0o600).open(path)?;
            fallocate(file, FallocateFlags::empty(), 0, bytes)?;
        }
        Ok(())
    }
}

/// Watches the free space.
pub(crate) async fn watch_disk(inner: Arc<Inner>) {
    loop {
        let (reserve, server) = (inner.reserve.clone(), inner.clone());
        let look = move || {
            if let Err(error) = reserve.fill() {
                tracing::warn!(%error, "cannot create the file {BALLAST}");
            }
            let before = server.node.space();
            (before, server.node.note_space(reserve.look(), reserve.bytes))
        };
        let Ok((before, now)) = tokio::task::spawn_blocking(look).await else { return };
        let was_full = inner.probes.is_full.swap(now.is_full, Ordering::Relaxed);
        if now.is_exhausted != before.is_exhausted {
            let state = if now.is_exhausted { "has no room for" } else { "has room again for" };
            tracing::warn!("the disk {state} the entries of other servers");
        }
        if (was_full, before.is_starved, before.is_exhausted)
            != (now.is_full, now.is_starved, now.is_exhausted)
        {
            inner.probes.probe_all_now(); // a load fills some megabytes between two probes
            inner.conclude().await;
        }
        tokio::time::sleep(LOOK_EVERY).await;
    }
}

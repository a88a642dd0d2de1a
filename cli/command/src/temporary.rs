//! Folders for universes that exist only while a command runs.
//!
//! They hold users' rows, so a signal that ends the process removes them too. Only SIGKILL and a
//! crash leave one behind.

use crate::interrupt;
use signal_hook::consts::{
    SIGABRT, SIGALRM, SIGHUP, SIGINT, SIGPROF, SIGQUIT, SIGSYS, SIGTERM, SIGTRAP, SIGUSR1, SIGUSR2,
    SIGVTALRM, SIGXCPU, SIGXFSZ,
};
use signal_hook::iterator::Signals;
use signal_hook::low_level::emulate_default_handler;
use std::fs::{self, Permissions};
use std::io;
use std::ops::RangeInclusive;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, MutexGuard, Once, PoisonError};

/// The signals that end a process by default, except those of a crash.
const FATAL: [i32; 14] = [
    SIGHUP, SIGINT, SIGQUIT, SIGTERM, SIGUSR1, SIGUSR2, SIGALRM, SIGVTALRM, SIGPROF, SIGXCPU,
    SIGXFSZ, SIGABRT, SIGTRAP, SIGSYS,
];
/// Those that only Linux adds: SIGSTKFLT, SIGIO, SIGPWR and the real-time signals but the last,
/// which valgrind keeps for itself.
const FATAL_ON_LINUX: [RangeInclusive<i32>; 3] = [16..=16, 29..=30, 34..=63];

/// The folders that exist.
static FOLDERS: Mutex<Vec<PathBuf>> = Mutex::new(Vec::new());

/// A folder that is removed with its contents when the value is dropped.
pub struct TemporaryFolder {
    path: PathBuf,
}

impl TemporaryFolder {
    /// Creates a folder inside `parent` that only this user can open. A killed process leaves its
    /// folder behind, so the name includes the command to show where the folder came from. Random
    /// characters make the name unique.
    ///
    /// # Errors
    /// The folder cannot be created.
    pub fn inside(parent: &Path, command: &str) -> io::Result<TemporaryFolder> {
        static WATCH: Once = Once::new();
        let mut watched = Ok(());
        WATCH.call_once(|| watched = watch_signals());
        watched?;
        let mut folders = folders();
        let prefix = format!("meridian-{command}-");
        let folder = tempfile::Builder::new()
            .prefix(&prefix)
            .permissions(Permissions::from_mode(0o700))
            .tempdir_in(parent)?;
        // Take ownership of the folder from `TempDir`, which would hide a failed removal. This
        // type's `Drop` removes the folder instead.
        let path = folder.keep();
        folders.push(path.clone());
        Ok(TemporaryFolder { path })
    }

    /// The path of the folder.
    pub fn path(&self) -> &Path {
        &self.path
    }
}

impl Drop for TemporaryFolder {
    fn drop(&mut self) {
        folders().extract_if(.., |path| *path == self.path).for_each(|path| remove(&path));
    }
}

/// Ends the process at once, without its temporary folders.
pub fn exit(code: i32) -> ! {
    let _no_new_ones = remove_all();
    std::process::exit(code)
}

fn folders() -> MutexGuard<'static, Vec<PathBuf>> {
    FOLDERS.lock().unwrap_or_else(PoisonError::into_inner)
}

fn remove_all() -> MutexGuard<'static, Vec<PathBuf>> {
    let mut folders = folders();
    folders.drain(..).for_each(|path| remove(&path));
    folders
}

fn remove(path: &Path) {
    // A universe that still runs can add a file meanwhile.
    let remove = || fs::remove_dir_all(path);
    if let Err(error) = remove().or_else(|_| remove()).or_else(|_| remove()) {
        eprintln!("meridian: cannot remove {}: {error}", path.display());
    }
}

fn watch_signals() -> io::Result<()> {
    let ignored = ignored_signals();
    let more = FATAL_ON_LINUX.into_iter().flatten().filter(|_| cfg!(target_os = "linux"));
    let all = FATAL.into_iter().chain(more);
    let mut signals = Signals::new(all.filter(|signal| ignored >> (signal - 1) & 1 == 0))?;
    std::thread::spawn(move || {
        if let Some(signal) = signals.forever().find(|signal| !interrupt::takes(*signal)) {
            let _no_new_ones = remove_all();
            // The library knows only the signals that all systems have.
            let _ = emulate_default_handler(signal);
            std::process::exit(128 + signal);
        }
    });
    Ok(())
}

/// A bit for each signal that must stay ignored, as `nohup` asks. Only Linux lists them.
fn ignored_signals() -> u64 {
    let status = fs::read_to_string("/proc/self/status").unwrap_or_default();
    let mask = status.lines().find_map(|line| line.strip_prefix("SigIgn:"));
    mask.and_then(|mask| u64::from_str_radix(mask.trim(), 16).ok()).unwrap_or(0)
}

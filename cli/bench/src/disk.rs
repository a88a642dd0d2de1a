//! Measures raw disk performance, as a baseline for benchmark results.

use super::{millis, percentile};
use std::fs::{self, File, OpenOptions};
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

const APPENDED_BYTES: usize = 4_096;
const MEASURED_FOR: Duration = Duration::from_secs(1);

/// The sorted durations of synced writes. Each write appends 4 KiB and calls `fdatasync`.
pub struct Syncs(Vec<Duration>);

impl Syncs {
    /// Appends to `files` files concurrently for one second. Blocks the thread.
    ///
    /// # Errors
    /// A file cannot be written.
    pub fn measure(folder: &Path, files: u32) -> io::Result<Syncs> {
        let paths: Vec<PathBuf> = (0..files).map(|n| folder.join(format!("sync-{n}"))).collect();
        let measured: io::Result<Vec<Vec<Duration>>> = std::thread::scope(|scope| {
            let threads: Vec<_> =
                paths.iter().map(|path| scope.spawn(|| append_to(path))).collect();
            let join = |thread: std::thread::ScopedJoinHandle<'_, _>| {
                thread.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))
            };
            threads.into_iter().map(join).collect()
        });
        for path in &paths {
            fs::remove_file(path)?;
        }
        let mut all = measured?.concat();
        all.sort_unstable();
        Ok(Syncs(all))
    }

    /// Describes the durations: `p50 0.52 ms, p99 1.10 ms, 1830 per second`.
    pub fn describe(&self) -> String {
        format!(
            "p50 {:.2} ms, p99 {:.2} ms, {:.0} per second",
            millis(percentile(&self.0, 0.50)),
            millis(percentile(&self.0, 0.99)),
            self.0.len() as f64 / MEASURED_FOR.as_secs_f64()
        )
    }
}

fn append_to(path: &Path) -> io::Result<Vec<Duration>> {
    let mut file: File = OpenOptions::new().append(true).create_new(true).open(path)?;
    let content = [0xa5; APPENDED_BYTES];
    let until = Instant::now() + MEASURED_FOR;
    let mut took = Vec::new();
    while Instant::now() < until {
        let began = Instant::now();
        file.write_all(&content)?;
        file.sync_data()?;
        took.push(began.elapsed());
    }
    Ok(took)
}

//! The external sort, and the files for it (Q9).

pub use engine::sorter::{Sorted, Sorter};

use engine::sorter::{Disk, DiskError, Result, Scratch};
use std::fs::File;
use std::io::{self, Write};
use std::os::unix::fs::{FileExt, MetadataExt};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

/// Files in the system's temporary folder. They have no names, so none outlives a killed process.
#[derive(Debug)]
pub struct TemporaryFiles {
    /// The most bytes in all files that share `used`.
    pub(crate) limit: usize,
    pub(crate) used: Arc<AtomicUsize>,
    pub(crate) reserve: Option<Reserve>,
    /// A simulation keeps its files in memory.
    pub(crate) is_simulated: bool,
}

/// The space that a server keeps free on the disk of its folder (Y19).
#[derive(Clone, Copy, Debug)]
pub struct Reserve {
    /// The id of that file system.
    pub device: u64,
    /// The free bytes.
    pub bytes: u64,
}

impl TemporaryFiles {
    /// Files that only the disk limits.
    pub fn unlimited() -> TemporaryFiles {
        TemporaryFiles {
            limit: usize::MAX,
            used: Arc::default(),
            reserve: None,
            is_simulated: false,
        }
    }
}

impl Disk for TemporaryFiles {
    fn create(&self) -> Result<Box<dyn Scratch>> {
        let file: Box<dyn Scratch> = if self.is_simulated {
            Box::new(Vec::<u8>::new())
        } else {
            let file = tempfile::tempfile().map_err(failed)?;
            let device = file.metadata().map_err(failed)?.dev();
            let reserve = self.reserve.filter(|reserve| reserve.device == device);
            Box::new(Unnamed { file, kept_free: reserve.map(|reserve| reserve.bytes) })
        };
        Ok(Box::new(Counted { file, bytes: 0, limit: self.limit, used: self.used.clone() }))
    }
}

struct Unnamed {
    file: File,
    kept_free: Option<u64>,
}

impl Scratch for Unnamed {
    fn append(&mut self, bytes: &[u8]) -> Result<()> {
        if let Some(kept_free) = self.kept_free {
            let disk = rustix::fs::fstatvfs(&self.file).map_err(|error| failed(error.into()))?;
            let free = disk.f_bavail.saturating_mul(disk.f_frsize);
            if free < kept_free.saturating_add(bytes.len() as u64) {
                let reason = "the server keeps the rest of that disk as its reserve";
                return Err(failed(io::Error::new(io::ErrorKind::StorageFull, reason)));
            }
        }
        self.file.write_all(bytes).map_err(failed)
    }

    fn read(&self, offset: u64, buffer: &mut [u8]) -> Result<()> {
        self.file.read_exact_at(buffer, offset).map_err(failed)
    }
}

fn failed(error: io::Error) -> DiskError {
    let folder = std::env::temp_dir();
    DiskError {
        message: format!("cannot use a temporary file in {}: {error}", folder.display()),
        hint: "free some space there, or set TMPDIR to another folder",
        is_full: matches!(error.kind(), io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded),
    }
}

/// A file that counts towards the limit.
struct Counted {
    file: Box<dyn Scratch>,
    bytes: usize,
    limit: usize,
    used: Arc<AtomicUsize>,
}

impl Scratch for Counted {
    fn append(&mut self, bytes: &[u8]) -> Result<()> {
        self.bytes += bytes.len();
        if self.used.fetch_add(bytes.len(), Relaxed) + bytes.len() <= self.limit {
            return self.file.append(bytes);
        }
        let mib = self.limit >> 20;
        let message =
            format!("the query exceeds the disk limit of {mib} MiB for all running queries");
        Err(DiskError {
            message,
            hint: "sort, join, group or change fewer rows, or raise --query-disk-mib",
            is_full: false,
        })
    }

    fn read(&self, offset: u64, buffer: &mut [u8]) -> Result<()> {
        self.file.read(offset, buffer)
    }
}

impl Drop for Counted {
    fn drop(&mut self) {
        self.used.fetch_sub(self.bytes, Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::collection::vec;
    use proptest::prelude::*;

    proptest! {
        #![proptest_config(ProptestConfig { cases: 64, failure_persistence: None, ..ProptestConfig::default() })]

        #[test]
        fn runs_of_any_size_give_a_stable_order(
            mut records in vec((vec(0..3_u8, 0..3), any::<u8>(), 0..40_usize), 0..60),
            run_bytes in 0..9_000_usize,
        ) {
            let files = Arc::new(TemporaryFiles::unlimited());
            let mut sorter = Sorter::new(files.clone(), run_bytes);
            for (key, byte, side) in &records {
                sorter.push(key, &[*byte].repeat(side * side))?;
            }
            let mut sorted = sorter.finish()?;
            records.sort_by_key(|(key, ..)| key.clone());
            for (key, byte, side) in &records {
                let value = [*byte].repeat(side * side);
                prop_assert_eq!(sorted.peek(), Some((&key[..], &value[..])));
                sorted.advance()?;
            }
            prop_assert_eq!(sorted.peek(), None);
            drop(sorted);
            prop_assert_eq!(files.used.load(Relaxed), 0);
        }
    }
}

//! `--cache-mib N` and `--row-cache-percent N`: the caches of a universe in this process.

use crate::exit::Exit;
use clap::{Args, value_parser};
use client::Builder;
use spanserver::storage::CacheLimits;

/// The flags that size the caches.
#[derive(Debug, Args)]
pub struct Caches {
    /// Keep this many MiB of a folder's rows and blocks in memory [default: 256].
    #[arg(long, value_name = "N", value_parser = value_parser!(u64).range(16..=1 << 20))]
    cache_mib: Option<u64>,
    /// Give this share of --cache-mib to rows; 0 switches their cache off [default: 50].
    #[arg(long, value_name = "N", value_parser = value_parser!(u64).range(..=90))]
    row_cache_percent: Option<u64>,
}

impl Caches {
    /// Passes the flags to a builder.
    pub fn apply(&self, builder: Builder) -> Builder {
        let bytes = usize::try_from(self.cache_mib.unwrap_or(256) << 20).unwrap_or(usize::MAX);
        let limits = divide(bytes, self.row_cache_percent.unwrap_or(50));
        builder.caches(limits.rows, limits.blocks)
    }

    /// Rejects the flags. Call this if other processes serve the universe.
    ///
    /// # Errors
    /// One of the flags is present.
    pub fn refuse(&self) -> Result<(), Exit> {
        if self.cache_mib.or(self.row_cache_percent).is_some() {
            let message = "--cache-mib and --row-cache-percent are for a folder that this command opens; a server sets its own";
            return Err(Exit::Usage(message.into()));
        }
        Ok(())
    }
}

/// Divides the memory of the caches.
pub fn divide(bytes: usize, percent_of_rows: u64) -> CacheLimits {
    let rows = bytes / 100 * percent_of_rows as usize;
    CacheLimits { rows, blocks: bytes - rows }
}

//! Database sizing and format options. They are tuned for embedded use: a small folder stays small,
//! and memory usage is bounded.
//!
//! Memory: 32 MiB of memory tables, the [caches](CacheLimits), and the filters and indexes of
//! at most 256 open files. Disk overhead: 64 MiB of write-ahead log and two small info logs.

use super::garbage::Condemned;
use super::{META, TABLETS, VERSIONS};
use crate::plants;
use crate::storage::CacheLimits;
use proto::plant::has_fault;
use rocksdb::statistics::StatsLevel;
use rocksdb::{
    BlockBasedOptions, Cache, ColumnFamilyDescriptor, DBCompressionType, DBRecoveryMode,
    DEFAULT_COLUMN_FAMILY_NAME, Error, Options, SliceTransform,
};

const MIB: usize = 1024 * 1024;
const WRITE_BUFFERS_TOTAL_BYTES: usize = 32 * MIB;
const WRITE_BUFFER_BYTES: usize = 16 * MIB;
const META_BUFFER_BYTES: usize = 4 * MIB;
const WAL_TOTAL_BYTES: u64 = 64 * MIB as u64;
const OPEN_FILES_MAX: i32 = 256;
const INFO_LOG_BYTES: usize = MIB;
const INFO_LOG_FILES: usize = 2;
const BLOCK_BYTES: usize = 8 * 1024;
const SKIPPED_MAX: u64 = 256;
const BLOOM_BITS_PER_KEY: f64 = 10.0;

/// How RocksDB treats damage that it finds while it opens a database.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Checks {
    /// It fails.
    Strict,
    /// It skips damaged records of the write-ahead log, and table files fail only when they are read.
    Lenient,
}

/// The database options.
pub fn database(recovery: DBRecoveryMode, checks: Checks) -> Options {
    let mut options = Options::default();
    options.set_paranoid_checks(checks == Checks::Strict);
    options.create_if_missing(true);
    options.create_missing_column_families(true);
    options.set_wal_recovery_mode(recovery);
    // With this option, RocksDB verifies on the next open that the synced and closed parts of the
    // write-ahead log are complete.
    options.set_track_and_verify_wals_in_manifest(true);
    options.set_manual_wal_flush(true);
    options.set_max_total_wal_size(WAL_TOTAL_BYTES);
    options.set_db_write_buffer_size(WRITE_BUFFERS_TOTAL_BYTES);
    options.set_max_open_files(OPEN_FILES_MAX);
    options.set_max_background_jobs(2);
    // Only a few table files are opened at startup, so spawning more threads per family would cost
    // more time than it saves.
    options.set_max_file_opening_threads(1);
    options.set_max_log_file_size(INFO_LOG_BYTES);
    options.set_keep_log_file_num(INFO_LOG_FILES);
    options.set_stats_dump_period_sec(0);
    // Count events for `EngineStats`, but disable timers, because timing would take longer than
    // some operations.
    options.enable_statistics();
    options.set_statistics_level(StatsLevel::ExceptHistogramOrTimers);
    options
}

/// The block cache for all families.
pub fn cache() -> Cache {
    Cache::new_lru_cache(CacheLimits::default().blocks)
}

/// Descriptors for all families, sharing one cache. `versions` and the families in `logs` are
/// opened without compaction, because they may be damaged (`super::damage`, `super::heal`).
///
/// # Errors
/// Fails if this RocksDB build lacks the timestamp comparator.
pub fn families(
    cache: &Cache,
    logs: &[&str],
    condemned: Condemned,
) -> Result<Vec<ColumnFamilyDescriptor>, Error> {
    let small = || family(Options::default(), cache, META_BUFFER_BYTES);
    let log = |name: &&str| {
        let mut options = log(cache);
        options.set_disable_auto_compactions(true);
        ColumnFamilyDescriptor::new(*name, options)
    };
    let mut families: Vec<_> = logs.iter().map(log).collect();
    families.extend(
        [DEFAULT_COLUMN_FAMILY_NAME, TABLETS]
            .map(|name| ColumnFamilyDescriptor::new(name, small())),
    );
    // A commit writes an outcome and the applied slot. With a hint for each kind of record in each
    // group, neither searches the memory table from its top.
    let hinted = Options::default()
        .get_options_from_string("memtable_insert_with_hint_prefix_extractor=capped:5")?;
    families.insert(
        families.len() - 1,
        ColumnFamilyDescriptor::new(META, family(hinted, cache, META_BUFFER_BYTES)),
    );
    let mut versions = versions(cache)?;
    versions.set_disable_auto_compactions(true);
    versions.set_compaction_filter_factory(condemned);
    // With a filter, RocksDB would rewrite each unchanged file after 30 days.
    versions.set_periodic_compaction_seconds(0);
    families.push(ColumnFamilyDescriptor::new(VERSIONS, versions));
    Ok(families)
}

/// The options for a log family.
pub fn log(cache: &Cache) -> Options {
    family(Options::default(), cache, WRITE_BUFFER_BYTES)
}

/// The options for the `versions` family. It is sorted by key, then by timestamp with the newest
/// first.
///
/// The comparator is RocksDB's own. It is selected in an options string because the crate has no
/// function for it; a comparator in Rust would need a callback for each comparison. A key's prefix
/// is the whole key without its timestamp, so that bloom filters speed up cursors that look for one
/// key. Range cursors do not use these filters.
pub fn versions(cache: &Cache) -> Result<Options, Error> {
    let with_timestamps = Options::default()
        .get_options_from_string("comparator=leveldb.BytewiseComparator.u64ts")?;
    let mut options = family(with_timestamps, cache, WRITE_BUFFER_BYTES);
    options.set_prefix_extractor(SliceTransform::create_noop());
    // This option limits how many consecutive versions of a key a cursor skips, for example
    // versions written after its snapshot. At the limit it seeks past that key, and may miss
    // versions that it should return. So the limit is set higher than RocksDB's default, and
    // scans seek by themselves (`super::walk`).
    let skipped_max = if has_fault(plants::HISTORY_RESEEKS) { 8 } else { SKIPPED_MAX };
    options.set_max_sequential_skip_in_iterations(skipped_max);
    Ok(options)
}

fn family(mut options: Options, cache: &Cache, write_buffer_bytes: usize) -> Options {
    let mut table = BlockBasedOptions::default();
    table.set_block_cache(cache);
    table.set_block_size(BLOCK_BYTES);
    table.set_bloom_filter(BLOOM_BITS_PER_KEY, false);
    options.set_block_based_table_factory(&table);
    options.set_write_buffer_size(write_buffer_bytes);
    // Use LZ4 at every LSM level. Each block records its compression method, so older files with
    // Zstandard at the bottom level remain readable.
    options.set_compression_type(DBCompressionType::Lz4);
    options
}

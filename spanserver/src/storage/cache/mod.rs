//! Keeps the newest versions of rows above an engine (R12, R14).
//!
//! ```text
//!   read ── miss ──▶ watch the range ──▶ open a cursor ──▶ keep what no write has touched
//!   write ──▶ the engine has it ──▶ cut the watches, patch the cache ──▶ return
//! ```
//!
//! So a cursor sees a write, or that write ends its watch, or it patches what the cursor has left.
//!
//! | file | job |
//! |---|---|
//! | `points`, `spans` | hold the rows that were read by key, and those of scans |
//! | `contents` | patches both, and keeps them within the limit |
//! | `scan`, `fill` | read a page from spans and an engine, and make new spans |

mod contents;
mod fill;
mod points;
mod scan;
mod spans;

pub(super) use scan::{Found, Scanning, Stored};

use super::order::Order;
use super::{AT_ONCE_ROWS_MAX, WriteOp};
use contents::{Contents, Finds};
use parking_lot::RwLock;
use proto::keys::key_after;
use proto::request::Versioned;
use proto::{GroupId, Key, KeyRange, staging};
use std::sync::atomic::{AtomicU8, AtomicU64, Ordering};
use truetime::Timestamp;

/// A write lets readers pass after so many operations.
const OPS_AT_ONCE: usize = 256;

/// The memory for the caches of an engine, in bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CacheLimits {
    /// For rows. With 0, only gaps are kept (R12).
    pub rows: usize,
    /// For the blocks of files.
    pub blocks: usize,
}

impl Default for CacheLimits {
    fn default() -> CacheLimits {
        CacheLimits { rows: 128 << 20, blocks: 128 << 20 }
    }
}

/// The figures of the cache of rows.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct CacheStats {
    /// Its memory.
    pub bytes: usize,
    /// The reads that needed no cursor.
    pub hits: u64,
    /// The other reads.
    pub misses: u64,
}

/// The sizes of a cache. A simulation shrinks them.
#[derive(Clone, Copy, Debug)]
pub(super) struct Sizes {
    /// See [`CacheLimits::rows`].
    pub limit: usize,
    /// A new span ends with the row that reaches this size.
    span_bytes: usize,
    /// So many versions of deleted keys make a gap.
    gap_versions: u64,
    /// Whether every second fill ends only after the next write, as if on another thread.
    delays_fills: bool,
}

impl Sizes {
    pub fn real(limit: usize) -> Sizes {
        Sizes { limit, span_bytes: 8 << 10, gap_versions: 64, delays_fills: false }
    }

    pub fn tiny(limit: usize) -> Sizes {
        Sizes { limit, span_bytes: 128, gap_versions: 3, delays_fills: true }
    }

    #[inline]
    fn admits(&self, key: &[u8], value: &[u8]) -> bool {
        self.limit > 0
            && key.len() + value.len() <= 2 * self.span_bytes
            && !staging::is_portion(key)
    }
}

/// How much a read has protected an entry against eviction.
#[derive(Debug, Default)]
struct Heat(AtomicU8);

impl Heat {
    /// No heat protects against this cooling.
    const FORCE: u8 = u8::MAX;

    fn raise(&self) {
        self.0.store(2, Ordering::Relaxed);
    }

    /// Lowers the heat, and returns whether it has protected the entry.
    fn lower(&self, by: u8) -> bool {
        let heat = self.0.load(Ordering::Relaxed);
        self.0.store(heat.saturating_sub(by), Ordering::Relaxed);
        heat > 0 && by < Heat::FORCE
    }
}

/// The version that a read finds for a key, and whether the key has no newer one.
pub(super) type Looked = (Option<Versioned>, bool);

/// See the [module documentation](self).
pub(super) struct Cache {
    contents: RwLock<Contents>,
    epoch: AtomicU64,
    hits: AtomicU64,
    misses: AtomicU64,
}

impl Cache {
    pub fn new(sizes: Sizes) -> Cache {
        let (epoch, hits, misses) = Default::default();
        Cache { contents: RwLock::new(Contents::new(sizes)), epoch, hits, misses }
    }

    pub fn sizes(&self) -> Sizes {
        self.contents.read().sizes
    }

    /// Forgets everything.
    pub fn reset(&self, sizes: Sizes) {
        self.contents.write().reset(sizes);
    }

    pub fn stats(&self) -> CacheStats {
        let [hits, misses] = [&self.hits, &self.misses].map(|count| count.load(Ordering::Relaxed));
        CacheStats { bytes: self.contents.read().bytes(), hits, misses }
    }

    /// Whether new rows are kept without evicting others.
    #[cfg(not(target_family = "wasm"))]
    pub fn has_room(&self) -> bool {
        let contents = self.contents.read();
        contents.bytes() < contents.sizes.limit / 8 * 7
    }

    /// Lets long scans evict what two calls have found unused.
    #[cfg(not(target_family = "wasm"))]
    pub fn cool(&self) {
        self.contents.read().cool();
    }

    /// A number that rises with each change of the tablets.
    pub fn epoch(&self) -> u64 {
        self.epoch.load(Ordering::SeqCst)
    }

    /// Announces a batch that changes tablets. No cursor may open until it is [written](Self::written).
    pub fn change_tablets(&self, ops: &[WriteOp]) {
        let mut contents = self.contents.write();
        self.epoch.fetch_add(1, Ordering::SeqCst);
        for op in ops {
            match op {
                // The cache has no portions (Z24).
                WriteOp::DropRange { range, .. } if staging::all_keys().covers(range) => {}
                WriteOp::InstallStage { group }
                | WriteOp::DropTablet { group }
                | WriteOp::DropRange { group, .. } => contents.forget(*group),
                _ => {}
            }
        }
    }

    /// Takes operations that the engine has. Their write must not return before.
    pub fn written(&self, ops: &[WriteOp]) {
        for some in ops.chunks(OPS_AT_ONCE) {
            if some.iter().any(|op| matches!(op, WriteOp::PutVersion { .. })) {
                self.contents.write().written(some);
            }
        }
    }

    /// Reads keys. `stored` must open its cursor within the call.
    pub fn get<E>(
        &self,
        (group, at): (GroupId, Timestamp),
        keys: &[impl AsRef<[u8]>],
        stored: impl Fn(&[&[u8]]) -> Result<Vec<Looked>, E>,
    ) -> Result<Vec<Option<Versioned>>, E> {
        let (contents, mut missing) = (self.contents.read(), Vec::new());
        let (epoch, sizes, mut near) = (self.epoch(), contents.sizes, None);
        let mut values = Vec::from_iter(keys.iter().enumerate().map(|(index, key)| {
            contents.get((group, at), key.as_ref(), &mut near).unwrap_or_else(|| {
                missing.push(index);
                None
            })
        }));
        drop(contents);
        self.count(missing.is_empty());
        let asked = Vec::from_iter(missing.iter().map(|index| keys[*index].as_ref()));
        let Some((first, last)) = asked.iter().min().zip(asked.iter().max()) else {
            return Ok(values);
        };
        let hull = KeyRange { start: Key::copy_from_slice(first), end: key_after(last) };
        let mut finds = Finds::new(self.contents.write().watch(group, Order::Ascending, hull));
        finds.is_long = keys.len() > AT_ONCE_ROWS_MAX;
        let read = stored(&asked).map(|looked| {
            for ((index, key), (found, is_newest)) in missing.into_iter().zip(asked).zip(looked) {
                let kept =
                    found.as_ref().filter(|(_, value)| is_newest && sizes.admits(key, value));
                finds.points.extend(kept.map(|row| (key.into(), row.clone())));
                values[index] = found;
            }
        });
        self.contents.write().end_watch(finds);
        if self.epoch() == epoch {
            return read.map(|()| values);
        }
        // The rows may come from two tablets (P6).
        let all = stored(&Vec::from_iter(keys.iter().map(AsRef::as_ref)))?;
        Ok(all.into_iter().map(|(found, _)| found).collect())
    }

    fn count(&self, is_hit: bool) {
        if is_hit { &self.hits } else { &self.misses }.fetch_add(1, Ordering::Relaxed);
    }
}

//! Runs the reads and scans that a server asks of its engine.

use super::{AT_ONCE_ROWS_MAX, Engine, StorageError};
use proto::keys::{Version, Versions};
use proto::ranges::RangeRead;
use proto::request::{Found, ReadSet, Versioned};
use proto::{GroupId, Key, KeyRange, Page};
use std::collections::BTreeMap;
use txn::direct::{DirectRead, Sought};
use txn::server::{Purpose, ReadJob, Scan, Unapplied};

/// Maximum total size of the rows in a page, in bytes. The last row may exceed it. This bounds the
/// memory that a read needs on both the server and the client.
pub const PAGE_BYTES_MAX: usize = 1 << 20;

/// Maximum number of keys read at a time when checking that a commit's new keys do not exist yet.
/// Without this limit, a large commit could load the rows for all its keys into memory.
const CHECKED_KEYS_MAX: usize = 256;
/// Such a check omits the remaining keys once it has found rows of this size.
const CHECKED_BYTES_MAX: usize = 16 << 20;

/// Runs a read. The simulator uses the same function.
///
/// # Errors
/// I/O errors and corruption.
pub fn execute(engine: &dyn Engine, group: GroupId, job: &ReadJob) -> Result<Found, StorageError> {
    or_collected(look(engine, group, job))
}

/// Runs a scan (R7 to R9, R13). The simulator uses the same function.
///
/// # Errors
/// I/O errors and corruption.
pub fn execute_scan(
    engine: &dyn Engine,
    group: GroupId,
    scan: &Scan,
) -> Result<Found, StorageError> {
    let page = engine.scan_ranges(group, &scan.read, scan.tag.at, PAGE_BYTES_MAX);
    or_collected(page.map(|page| finish_scan(scan, page)))
}

/// Runs a read if it is short, and its rows are in memory (P16).
///
/// # Errors
/// Corruption.
pub fn execute_at_once(
    engine: &dyn Engine,
    group: GroupId,
    job: &ReadJob,
) -> Result<Option<Found>, StorageError> {
    let found = match &job.what {
        ReadSet::Keys(keys) if keys.len() <= AT_ONCE_ROWS_MAX => {
            let stored = engine.get_at_once(group, keys, job.tag.at).transpose();
            stored.map(|stored| Ok(Found::Values(with_unapplied(job, keys, stored?))))
        }
        ReadSet::Range { range, max_rows } => {
            let read = RangeRead::new(vec![range.clone()], *max_rows);
            let page = engine.scan_at_once(group, &read, job.tag.at, PAGE_BYTES_MAX).transpose();
            page.map(|page| Ok(finish_range(job, range, page?)))
        }
        _ => None,
    };
    found.map(or_collected).transpose()
}

/// Like [`execute_at_once`], for a scan.
///
/// # Errors
/// Corruption.
pub fn execute_scan_at_once(
    engine: &dyn Engine,
    group: GroupId,
    scan: &Scan,
) -> Result<Option<Found>, StorageError> {
    if scan.read.ranges.len() > AT_ONCE_ROWS_MAX {
        return Ok(None);
    }
    let page = engine.scan_at_once(group, &scan.read, scan.tag.at, PAGE_BYTES_MAX).transpose();
    page.map(|page| or_collected(page.map(|page| finish_scan(scan, page)))).transpose()
}

/// Runs a direct read, if it is short and its rows are in memory. A call reports any error (R15).
pub fn execute_directly(
    engine: &dyn Engine,
    DirectRead { group, at, what }: DirectRead<'_>,
) -> Option<Found> {
    Some(match what {
        Sought::Keys(keys) => Found::Values(engine.get_at_once(group, keys, at).ok()??),
        Sought::Page(read) => {
            Found::Page(read.finish(engine.scan_at_once(group, read, at, PAGE_BYTES_MAX).ok()??))
        }
    })
}

/// Overlays a page with writes that are chosen but not stored yet. Only a locking read has any.
fn finish_scan(scan: &Scan, page: Page) -> Found {
    let read = &scan.read;
    let resume = page.resume.clone();
    let newer = scan.unapplied.iter().filter(|new| read.reaches(resume.as_ref(), &new.write.key));
    let writes = newer.map(|newer| (&newer.write.key, &newer.write.value, newer.at));
    let page = read.finish(read.overlaid(page, writes));
    Found::Page(Page { resume: page.resume.or_else(|| scan.until.clone()), ..page })
}

/// Like [`finish_scan`], for a read of one range.
fn finish_range(job: &ReadJob, range: &KeyRange, page: Page) -> Found {
    let end = page.resume.clone().unwrap_or_else(|| range.end.clone());
    let covered = KeyRange { start: range.start.clone(), end };
    let newer = job.unapplied.iter().filter(|newer| covered.contains(&newer.write.key));
    Found::Page(page.overlaid(newer.map(|newer| (&newer.write.key, &newer.write.value, newer.at))))
}

fn or_collected(found: Result<Found, StorageError>) -> Result<Found, StorageError> {
    match found {
        Err(StorageError::Collected { horizon, .. }) => Ok(Found::Collected(horizon)),
        found => found,
    }
}

fn look_up(
    engine: &dyn Engine,
    group: GroupId,
    job: &ReadJob,
    keys: &[Key],
) -> Result<Found, StorageError> {
    let get = |keys| engine.get_many(group, keys, job.tag.at);
    if let Purpose::Answer(_) = job.tag.purpose {
        return Ok(Found::Values(with_unapplied(job, keys, get(keys)?)));
    }
    let (mut all, mut bytes) = (Vec::new(), 0);
    for some in keys.chunks(CHECKED_KEYS_MAX) {
        let found = with_unapplied(job, some, get(some)?);
        bytes += found.iter().flatten().map(|(_, value)| value.len()).sum::<usize>();
        all.extend(found);
        if bytes > CHECKED_BYTES_MAX {
            break;
        }
    }
    Ok(Found::Values(all))
}

/// Overlays the stored versions with writes that are chosen but not stored yet.
fn with_unapplied(
    job: &ReadJob,
    keys: &[Key],
    stored: Vec<Option<Versioned>>,
) -> Vec<Option<Versioned>> {
    if job.unapplied.is_empty() {
        return stored;
    }
    let newer: BTreeMap<&Key, &Unapplied> =
        job.unapplied.iter().map(|newer| (&newer.write.key, newer)).collect();
    let value = |(key, stored): (&Key, _)| match newer.get(key) {
        Some(newer) => newer.write.value.clone().map(|value| (newer.at, value)),
        None => stored,
    };
    keys.iter().zip(stored).map(value).collect()
}

fn look(engine: &dyn Engine, group: GroupId, job: &ReadJob) -> Result<Found, StorageError> {
    match &job.what {
        ReadSet::Keys(keys) => look_up(engine, group, job, keys),
        ReadSet::Range { range, max_rows } => {
            let page = engine.scan(group, range, job.tag.at, *max_rows as usize, PAGE_BYTES_MAX)?;
            Ok(finish_range(job, range, page))
        }
        ReadSet::Size(range) => Ok(Found::Size(engine.range_bytes(group, range))),
        ReadSet::History { range, after, resume } => {
            let window = (*after, job.tag.at);
            let page = engine.history(group, range, window, resume.as_ref(), PAGE_BYTES_MAX)?;
            let version = |(key, at, value)| Version { key, at, value };
            let versions: Vec<Version> = page.versions.into_iter().map(version).collect();
            let last = versions.last().map(|last| (last.key.clone(), last.at));
            let resume = last.filter(|_| !page.done);
            Ok(Found::History(Versions { versions, resume, horizon: engine.horizon() }))
        }
        ReadSet::Cuts { range, parts } => {
            Ok(Found::Cuts(engine.cuts(group, range, *parts as usize)))
        }
    }
}

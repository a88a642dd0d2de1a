//! Examines damage to the write-ahead log: whether it is only the unfinished last write, and
//! whether RocksDB detects it.
//!
//! After a power failure, the newest write may be incomplete: it is cut off by the end of the file,
//! or has sectors of zeros that were allocated but never written. That write was never
//! acknowledged, so it may be dropped. RocksDB has a recovery mode for this (`PointInTime`), but in
//! that mode it drops *everything* after the first damaged record, even if the damage is a flipped
//! bit in old, synced data. This module therefore checks the files before using that mode. The
//! damage must look like an unfinished write, and no finished sync may have covered it.
//!
//! Unsynced pages reach the disk in any order, so intact records may follow a lost page. Each batch
//! therefore begins with a *note*: the last sequence number that a finished sync had covered (P12).
//! The damage was never synced if no note is above the last sequence number before the damage.
//! Files of older programs have no notes. There, no record may begin after the damage.
//!
//! RocksDB ignores one kind of damage even in its strictest mode. It treats an all-zero header as
//! the end of the data in a block, and continues with the next block. If a page after the end of a
//! record is lost, all later records in that block are therefore skipped:
//!
//! ```text
//!   block 1                      block 2
//!   │ record │ record │ 0 0 0 0 0 │ record │ …
//!                       └ skipped  └ RocksDB continues here
//! ```
//!
//! If the lost records were synced, they may contain promises and votes that no other replica knows
//! about, so the folder is not opened. Otherwise [`expose_gap`] makes RocksDB stop there.
//!
//! Any file may end in zeros ([`super::zeros`]). They hide no record if the next batch has the next
//! sequence number.
//!
//! The format (RocksDB's `db/log_format.h`) consists of 32 KiB blocks that hold record fragments. A
//! fragment is a checksum (u32), a length (u16) and a type (u8), all little-endian, followed by the
//! payload. A record is either one *full* fragment, or a *first* fragment, any number of *middle*
//! fragments and a *last* fragment. If fewer than 7 bytes remain in a block, they are unused.
//! A record's payload is a batch: its first sequence number (u64), its number of operations (u32),
//! and the operations. A note is the tag 3, the length 8, and a sequence number (u64).

use std::fs::File;
use std::io::{self, Seek, SeekFrom, Write};
use std::path::{Path, PathBuf};

pub const BLOCK_BYTES: usize = 32 * 1024;
const HEADER_BYTES: usize = 7;
const SECTOR_BYTES: usize = 512;
const FULL: u8 = 1;
const FIRST: u8 = 2;
const MIDDLE: u8 = 3;
const LAST: u8 = 4;
/// The highest type of a fragment that RocksDB writes with our options.
const KIND_MAX: u8 = 10;
/// The bytes of a batch up to the end of its note.
const BATCH_HEAD_BYTES: usize = 22;
/// RocksDB's tag for data that is only in the log, and the length of a note.
const NOTE: [u8; 2] = [3, 8];

/// Whether the first damage in the folder's write-ahead log lies in writes that were not synced.
///
/// Returns `false` when in doubt, because refusing to open a folder cannot lose data.
///
/// # Errors
/// Fails if the files cannot be read.
pub fn is_only_damage(folder: &Path) -> io::Result<bool> {
    let mut files = log_files(folder)?.into_iter();
    let mut recovered = 0;
    let mut has_zeros = false;
    while let Some(path) = files.next() {
        let bytes = std::fs::read(path)?;
        let (last, damage) = intact_start(&bytes);
        recovered = last.map_or(recovered, |batch| batch.last_sequence);
        let Some(damage) = damage else { continue };
        if is_mere_tail(&bytes[damage..], recovered, files.as_slice())? {
            has_zeros = true;
            continue;
        }
        let later = batches_after(&bytes, damage, files.as_slice())?;
        let synced = later.iter().chain(&last).filter_map(|batch| batch.synced).max();
        let is_unsynced = later.is_empty() || synced.is_some_and(|synced| synced <= recovered);
        return Ok(is_unsynced && looks_unwritten(&bytes, damage));
    }
    // If the whole write-ahead log is intact, the damage must be in another file.
    Ok(has_zeros)
}

/// Whether the rest of a file is zeros, and the next file continues after sequence number `last`.
fn is_mere_tail(rest: &[u8], last: u64, later: &[PathBuf]) -> io::Result<bool> {
    if rest.iter().any(|byte| *byte != 0) {
        return Ok(false);
    }
    for path in later {
        if let Some(next) = batches_from(&std::fs::read(path)?, 0).next() {
            return Ok(next.first_sequence == last.saturating_add(1));
        }
    }
    Ok(true)
}

/// Finds a gap that RocksDB would silently skip. Returns the write-ahead log file and the gap's
/// offset.
///
/// # Errors
/// Fails if the files cannot be read.
pub fn find_silent_gap(folder: &Path) -> io::Result<Option<(PathBuf, usize)>> {
    let mut files = log_files(folder)?.into_iter();
    let mut recovered = 0;
    while let Some(path) = files.next() {
        let bytes = std::fs::read(&path)?;
        let (last, gap) = first_zeros(&bytes);
        recovered = last.map_or(recovered, |batch| batch.last_sequence);
        let Some(gap) = gap else { continue };
        if !is_mere_tail(&bytes[gap..], recovered, files.as_slice())? {
            let is_last = batches_after(&bytes, gap, files.as_slice())?.is_empty();
            return Ok((!is_last).then_some((path, gap)));
        }
    }
    Ok(None)
}

/// Gives the all-zero header of a gap a type. Its checksum is then wrong, so RocksDB stops there.
///
/// # Errors
/// Fails if the file cannot be written.
pub fn expose_gap(path: &Path, gap: usize) -> io::Result<()> {
    let mut file = File::options().write(true).open(path)?;
    file.seek(SeekFrom::Start((gap + HEADER_BYTES - 1) as u64))?;
    file.write_all(&[FULL])?;
    file.sync_all()
}

/// Whether the write-ahead log has no damage at all, apart from zeros at the end of its last file.
pub fn is_intact(folder: &Path) -> io::Result<bool> {
    let mut files = log_files(folder)?.into_iter();
    let mut recovered = 0;
    while let Some(path) = files.next() {
        let bytes = std::fs::read(path)?;
        let (last, end) = intact_start(&bytes);
        recovered = last.map_or(recovered, |batch| batch.last_sequence);
        if let Some(end) = end
            && !is_mere_tail(&bytes[end..], recovered, files.as_slice())?
        {
            return Ok(false);
        }
    }
    Ok(true)
}

/// Removes the first damage in the write-ahead log, and all that follows it. Use this only on a copy.
pub fn cut_at_damage(folder: &Path) -> io::Result<()> {
    let mut files = log_files(folder)?.into_iter();
    let mut recovered = 0;
    while let Some(path) = files.next() {
        let bytes = std::fs::read(&path)?;
        let (last, end) = intact_start(&bytes);
        recovered = last.map_or(recovered, |batch| batch.last_sequence);
        let Some(end) = end else { continue };
        File::options().write(true).open(path)?.set_len(end as u64)?;
        if !is_mere_tail(&bytes[end..], recovered, files.as_slice())? {
            return files.try_for_each(std::fs::remove_file);
        }
    }
    Ok(())
}

/// Appends a short record to a file of this format, and syncs it.
pub fn append(path: &Path, record: &[u8]) -> io::Result<()> {
    let fragment = |kind: u8, payload: &[u8]| {
        let checksum = masked(crc32c(&[&[kind], payload].concat())).to_le_bytes();
        [&checksum[..], &(payload.len() as u16).to_le_bytes(), &[kind], payload].concat()
    };
    let mut file = File::options().append(true).open(path)?;
    let left = BLOCK_BYTES - file.metadata()?.len() as usize % BLOCK_BYTES;
    let bytes = match left.checked_sub(HEADER_BYTES) {
        None => [vec![0; left], fragment(FULL, record)].concat(),
        Some(room) if room >= record.len() => fragment(FULL, record),
        Some(room) => [fragment(FIRST, &record[..room]), fragment(LAST, &record[room..])].concat(),
    };
    file.write_all(&bytes)?;
    file.sync_all()
}

/// The write-ahead log files in order: `000012.log`, …
pub fn log_files(folder: &Path) -> io::Result<Vec<PathBuf>> {
    let mut files = Vec::new();
    for file in std::fs::read_dir(folder)? {
        let path = file?.path();
        if path.extension().is_some_and(|extension| extension == "log")
            && let Some(number) = path.file_stem().and_then(|stem| stem.to_str()?.parse().ok())
        {
            files.push((number, path));
        }
    }
    files.sort_by_key(|(number, _): &(u64, PathBuf)| *number);
    Ok(files.into_iter().map(|(_, path)| path).collect())
}

/// The beginning of a batch in the log.
#[derive(Clone, Copy)]
struct Batch {
    first_sequence: u64,
    last_sequence: u64,
    /// The note, if the batch has one.
    synced: Option<u64>,
}

impl Batch {
    /// Reads the record that begins with the intact fragment at `at`.
    fn at(bytes: &[u8], at: usize) -> Batch {
        let length = usize::from(u16::from_le_bytes([bytes[at + 4], bytes[at + 5]]));
        let end = at + HEADER_BYTES + length;
        let mut head = bytes[at + HEADER_BYTES..end].to_vec();
        if bytes[at + 6] == FIRST
            && length < BATCH_HEAD_BYTES
            && let Some((_, next)) = fragment(bytes, end)
        {
            head.extend(&bytes[end + HEADER_BYTES..end + next]);
        }
        let number = |from: usize, width: usize| {
            let digits = head.get(from..from + width)?;
            Some(digits.iter().rfold(0, |number: u64, byte| number << 8 | u64::from(*byte)))
        };
        let next = number(0, 8).zip(number(8, 4)).map(|(first, count)| first.saturating_add(count));
        Batch {
            first_sequence: number(0, 8).unwrap_or(0),
            last_sequence: next.unwrap_or(0).saturating_sub(1),
            synced: number(14, 8).filter(|_| head[12..14] == NOTE),
        }
    }
}

/// Returns the last whole batch before the first damage, and the offset of that damage. A missing
/// final fragment is damage too.
fn intact_start(bytes: &[u8]) -> (Option<Batch>, Option<usize>) {
    let mut at = 0;
    let mut begun = 0;
    let mut last = None;
    let mut is_unfinished = false;
    while let Some((kind, length)) = fragment(bytes, at) {
        if matches!(kind, FULL | FIRST) {
            begun = at;
        }
        if matches!(kind, FULL | LAST) {
            last = Some(begun);
        }
        is_unfinished = matches!(kind, FIRST | MIDDLE);
        at = next_header(at + length);
    }
    (last.map(|at| Batch::at(bytes, at)), (is_unfinished || at < bytes.len()).then_some(at))
}

/// The batches that begin after the damage, in this file and in later ones.
fn batches_after(bytes: &[u8], damage: usize, later: &[PathBuf]) -> io::Result<Vec<Batch>> {
    let mut batches: Vec<Batch> = batches_from(bytes, damage + 1).collect();
    for path in later {
        batches.extend(batches_from(&std::fs::read(path)?, 0));
    }
    Ok(batches)
}

/// The batches that begin at or after `at`. After damage, a fragment may begin at any byte.
fn batches_from(bytes: &[u8], mut at: usize) -> impl Iterator<Item = Batch> {
    std::iter::from_fn(move || {
        while at < bytes.len() {
            let (start, intact) = (at, fragment(bytes, at));
            at += intact.map_or(1, |(_, length)| length);
            if let Some((FULL | FIRST, _)) = intact {
                return Some(Batch::at(bytes, start));
            }
        }
        None
    })
}

/// Skips the unused end of a block.
fn next_header(at: usize) -> usize {
    let block_left = BLOCK_BYTES - at % BLOCK_BYTES;
    if block_left < HEADER_BYTES { at + block_left } else { at }
}

/// Returns the last batch before the first all-zero header, and the offset of that header. Reads
/// only the fragment lengths, because RocksDB verifies the checksums.
fn first_zeros(bytes: &[u8]) -> (Option<Batch>, Option<usize>) {
    let mut at = 0;
    let mut begun = None;
    let mut gap = None;
    while let Some(header) = bytes.get(at..at + HEADER_BYTES) {
        if header.iter().all(|byte| *byte == 0) {
            gap = Some(at);
            break;
        }
        let end = at + HEADER_BYTES + usize::from(u16::from_le_bytes([header[4], header[5]]));
        if matches!(header[6], FULL | FIRST) && end <= bytes.len() {
            begun = Some(at);
        }
        at = next_header(end);
    }
    (begun.map(|at| Batch::at(bytes, at)), gap)
}

/// Whether the damage looks like an unfinished write. It does in these cases:
///
/// - The file ends in the middle of the fragment, or the fragment's checksum and length are zero.
/// - The fragment ends in zeros that continue for a sector.
/// - One of its sectors is zero from the start of the sector, of the fragment or of its payload.
///   The last sector of the file may be incomplete.
fn looks_unwritten(bytes: &[u8], damage: usize) -> bool {
    let Some(header) = bytes.get(damage..damage + HEADER_BYTES) else { return true };
    let payload = damage + HEADER_BYTES;
    let end = payload + usize::from(u16::from_le_bytes([header[4], header[5]]));
    let is_zero = |bytes: &[u8]| bytes.iter().all(|byte| *byte == 0);
    let runs_into_zeros = bytes.get(end - 1..end + SECTOR_BYTES).is_some_and(is_zero);
    if end > bytes.len() || is_zero(&header[..HEADER_BYTES - 1]) || runs_into_zeros {
        return true;
    }
    let sectors = (damage.next_multiple_of(SECTOR_BYTES)..end).step_by(SECTOR_BYTES);
    let mut starts = [damage, payload].into_iter().filter(|start| *start < end).chain(sectors);
    starts.any(|at| is_zero(&bytes[at..(at + 1).next_multiple_of(SECTOR_BYTES).min(bytes.len())]))
}

/// Returns the type of the fragment at offset `at`, and its length including the header. Returns
/// `None` if the fragment is damaged.
fn fragment(bytes: &[u8], at: usize) -> Option<(u8, usize)> {
    let header = bytes.get(at..at + HEADER_BYTES)?;
    let stored = u32::from_le_bytes([header[0], header[1], header[2], header[3]]);
    let length = HEADER_BYTES + usize::from(u16::from_le_bytes([header[4], header[5]]));
    let kind = header[6];
    if kind == 0 || kind > KIND_MAX || at % BLOCK_BYTES + length > BLOCK_BYTES {
        return None;
    }
    // The checksum covers the type and the payload.
    let covered = bytes.get(at + 6..at + length)?;
    (masked(crc32c(covered)) == stored).then_some((kind, length))
}

/// Converts a checksum to the form in which RocksDB stores it: rotated, plus a constant. RocksDB
/// does this because a checksum over data that contains plain checksums is weak.
fn masked(crc: u32) -> u32 {
    crc.rotate_right(15).wrapping_add(0xa282_ead8)
}

/// CRC-32C (Castagnoli), bit by bit. Speed does not matter, because this covers more than one
/// record only if the write-ahead log seems damaged.
fn crc32c(bytes: &[u8]) -> u32 {
    let crc = bytes.iter().fold(!0u32, |crc, byte| {
        (0..8).fold(crc ^ u32::from(*byte), |crc, _| {
            if crc & 1 == 1 { crc >> 1 ^ 0x82f6_3b78 } else { crc >> 1 }
        })
    });
    !crc
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The next program may find these bytes after a power cut.
    #[test]
    fn the_stored_form_of_a_note_does_not_change() {
        let batch = [9, 0, 0, 0, 0, 0, 0, 0, 2, 0, 0, 0, 3, 8, 7, 0, 0, 0, 0, 0, 0, 0];
        let record = [&[0, 0, 0, 0, 22, 0, FULL][..], &batch].concat();
        let Batch { last_sequence, synced, .. } = Batch::at(&record, 0);
        assert_eq!((last_sequence, synced), (10, Some(7)));
    }

    #[test]
    fn checksum_is_castagnolis() {
        assert_eq!(crc32c(b"123456789"), 0xe306_9283);
    }
}

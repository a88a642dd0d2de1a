//! Finds out whether hashes are distinct, with bounded memory.

use std::collections::HashSet;
use std::fs::File;
use std::io::{self, BufReader, BufWriter, ErrorKind, Read, Seek, Write};

/// Most columns repeat a value among this many, and so never need a file.
const FIRST_HASHES: usize = 1 << 12;
/// The most hashes that are compared in memory.
const HASHES_MAX: usize = 1 << 17;
/// A longer file is divided by this many bits of its hashes.
const PART_BITS: u32 = 5;

#[derive(Default)]
pub struct Distinct {
    first: HashSet<u64>,
    /// All hashes, if there are more than `first` holds.
    file: Option<BufWriter<File>>,
    has_failed: bool,
}

impl Distinct {
    pub fn add(&mut self, hash: u64) -> io::Result<()> {
        if let Some(file) = &mut self.file {
            return file.write_all(&hash.to_le_bytes());
        }
        self.has_failed |= !self.first.insert(hash);
        if self.first.len() == FIRST_HASHES {
            let file = self.file.insert(BufWriter::new(tempfile::tempfile()?));
            let mut first = std::mem::take(&mut self.first).into_iter();
            first.try_for_each(|hash| file.write_all(&hash.to_le_bytes()))?;
        }
        Ok(())
    }

    /// Whether the answer is already known to be negative.
    pub fn has_failed(&self) -> bool {
        self.has_failed
    }

    /// Returns whether all hashes are distinct.
    pub fn finish(self) -> io::Result<bool> {
        Ok(!self.has_failed && self.file.map_or(Ok(true), |file| are_distinct(file, 0))?)
    }
}

/// The hashes of the file agree in their lowest `shift` bits.
fn are_distinct(file: BufWriter<File>, shift: u32) -> io::Result<bool> {
    let mut file = BufReader::new(file.into_inner()?);
    file.rewind()?;
    let mut seen = HashSet::new();
    while seen.len() < HASHES_MAX {
        match next(&mut file)? {
            Some(hash) if seen.insert(hash) => {}
            repeated => return Ok(repeated.is_none()),
        }
    }
    drop(seen);
    file.rewind()?;
    let parts = (0..1 << PART_BITS).map(|_| tempfile::tempfile().map(BufWriter::new));
    let mut parts = parts.collect::<io::Result<Vec<BufWriter<File>>>>()?;
    while let Some(hash) = next(&mut file)? {
        parts[(hash >> shift) as usize % (1 << PART_BITS)].write_all(&hash.to_le_bytes())?;
    }
    for part in parts {
        if !are_distinct(part, shift + PART_BITS)? {
            return Ok(false);
        }
    }
    Ok(true)
}

fn next(file: &mut impl Read) -> io::Result<Option<u64>> {
    let mut bytes = [0; 8];
    match file.read_exact(&mut bytes) {
        Ok(()) => Ok(Some(u64::from_le_bytes(bytes))),
        Err(error) if error.kind() == ErrorKind::UnexpectedEof => Ok(None),
        Err(error) => Err(error),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_repeat_is_found_at_any_distance() -> io::Result<()> {
        for count in [3, 2 * FIRST_HASHES as u64, HASHES_MAX as u64 + 9] {
            for last in [1, count] {
                let mut distinct = Distinct::default();
                (0..count).chain([last]).try_for_each(|hash| distinct.add(hash))?;
                assert_eq!(distinct.finish()?, last == count, "{last} after {count}");
            }
        }
        Ok(())
    }
}

//! Sorts records by a key of bytes, with bounded memory. Equal keys keep their order.
//!
//! Records are sorted in runs. All runs but the last go to one temporary file, and are merged.

use std::cmp::Reverse;
use std::collections::BinaryHeap;
use std::collections::binary_heap::PeekMut;
use std::fs::File;
use std::io::{self, BufRead, BufReader, BufWriter, Cursor, Read, Seek, Write};
use std::ops::Range;
use std::os::unix::fs::FileExt;
use std::rc::Rc;

/// The buffer of each run that is read from the file.
const BUFFER_BYTES: usize = 64 << 10;

/// Collects records.
pub struct Sorter {
    run_bytes: usize,
    /// The keys and values of the current run, and where each key begins and each of the two ends.
    bytes: Vec<u8>,
    records: Vec<[usize; 3]>,
    file: Option<File>,
    spilled: Vec<Range<u64>>,
}

impl Sorter {
    /// A run takes about `run_bytes` of memory.
    pub fn new(run_bytes: usize) -> Sorter {
        Sorter {
            run_bytes,
            bytes: Vec::with_capacity(run_bytes),
            records: Vec::new(),
            file: None,
            spilled: Vec::new(),
        }
    }

    pub fn push(&mut self, key: &[u8], value: &[u8]) -> io::Result<()> {
        if self.bytes.len() + size_of_val(&self.records[..]) >= self.run_bytes {
            self.spill()?;
        }
        let start = self.bytes.len();
        self.bytes.extend_from_slice(key);
        self.bytes.extend_from_slice(value);
        self.records.push([start, start + key.len(), self.bytes.len()]);
        Ok(())
    }

    pub fn finish(mut self) -> io::Result<Sorted> {
        let mut last = Vec::with_capacity(self.bytes.len() + 8 * self.records.len());
        self.write_run(&mut last)?;
        let mut runs: Vec<Box<dyn BufRead>> = Vec::new();
        if let Some(file) = self.file.map(Rc::new) {
            for rest in self.spilled {
                let part = Part { file: file.clone(), rest };
                runs.push(Box::new(BufReader::with_capacity(BUFFER_BYTES, part)));
            }
        }
        runs.push(Box::new(Cursor::new(last)));
        let mut heads = BinaryHeap::new();
        for (number, run) in runs.iter_mut().enumerate() {
            let mut key = Vec::new();
            if read_field(run, &mut key)? {
                heads.push(Reverse((key, number)));
            }
        }
        Ok(Sorted { runs, heads, value: Vec::new() })
    }

    fn spill(&mut self) -> io::Result<()> {
        let mut file = self.file.take().map_or_else(tempfile::tempfile, Ok)?;
        let start = file.stream_position()?;
        self.write_run(&mut BufWriter::with_capacity(BUFFER_BYTES, &file))?;
        self.spilled.push(start..file.stream_position()?);
        self.file = Some(file);
        Ok(())
    }

    /// Writes the current run in order, and empties it.
    fn write_run(&mut self, out: &mut impl Write) -> io::Result<()> {
        let Sorter { bytes, records, .. } = self;
        records.sort_by_key(|[start, middle, _]| &bytes[*start..*middle]);
        for [start, middle, end] in records.drain(..) {
            for field in [&bytes[start..middle], &bytes[middle..end]] {
                let length = u32::try_from(field.len()).map_err(io::Error::other)?;
                out.write_all(&length.to_le_bytes())?;
                out.write_all(field)?;
            }
        }
        bytes.clear();
        out.flush()
    }
}

/// The records in order.
pub struct Sorted {
    runs: Vec<Box<dyn BufRead>>,
    /// The next key of each run that has one, with the run's number.
    heads: BinaryHeap<Reverse<(Vec<u8>, usize)>>,
    value: Vec<u8>,
}

impl Sorted {
    /// Returns the length of the next record's key, and its value.
    pub fn next(&mut self) -> io::Result<Option<(usize, &[u8])>> {
        let Some(mut head) = self.heads.peek_mut() else { return Ok(None) };
        let Reverse((key, number)) = &mut *head;
        let (key_bytes, run) = (key.len(), &mut self.runs[*number]);
        if !read_field(run, &mut self.value)? {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
        if !read_field(run, key)? {
            PeekMut::pop(head);
        }
        Ok(Some((key_bytes, &self.value)))
    }
}

/// Reads a length and that many bytes. Returns `false` at the end of the run.
fn read_field(run: &mut impl BufRead, field: &mut Vec<u8>) -> io::Result<bool> {
    if run.fill_buf()?.is_empty() {
        return Ok(false);
    }
    let mut length = [0; 4];
    run.read_exact(&mut length)?;
    field.resize(u32::from_le_bytes(length) as usize, 0);
    run.read_exact(field).map(|()| true)
}

/// A run in the file.
struct Part {
    file: Rc<File>,
    rest: Range<u64>,
}

impl Read for Part {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let wanted = (self.rest.end - self.rest.start).min(buffer.len() as u64) as usize;
        let read = self.file.read_at(&mut buffer[..wanted], self.rest.start)?;
        self.rest.start += read as u64;
        Ok(read)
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
            mut records in vec((vec(0..3_u8, 0..3), vec(any::<u8>(), 0..9)), 0..60),
            run_bytes in 0..900_usize,
        ) {
            let mut sorter = Sorter::new(run_bytes);
            records.iter().try_for_each(|(key, value)| sorter.push(key, value))?;
            let mut sorted = sorter.finish()?;
            records.sort_by_key(|(key, _)| key.clone());
            for (key, value) in &records {
                prop_assert_eq!(sorted.next()?, Some((key.len(), &value[..])));
            }
            prop_assert_eq!(sorted.next()?, None);
        }
    }
}

//! Sorts records by a key of bytes, with bounded memory. Equal keys keep their order.
//!
//! Records are sorted in *runs*. If there are several, they go to one file, and are merged.

use std::cmp::Reverse;
use std::collections::BinaryHeap;
use std::collections::binary_heap::PeekMut;
use std::ops::Range;
use std::sync::Arc;

/// The bounds of the buffer through which a run is read or written.
const BUFFER_BYTES_MIN: usize = 1 << 10;
const BUFFER_BYTES_MAX: usize = 64 << 10;
/// A record in a file begins with the lengths of its key and its value.
const HEAD_BYTES: usize = 8;

/// Why a temporary file cannot be used.
#[derive(Clone, Debug)]
pub struct DiskError {
    /// The cause.
    pub message: String,
    /// What the user can do.
    pub hint: &'static str,
    /// Whether the disk lacks room.
    pub is_full: bool,
}

impl std::fmt::Display for DiskError {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}; {}", self.message, self.hint)
    }
}

impl std::error::Error for DiskError {}

impl From<DiskError> for proto::Error {
    fn from(error: DiskError) -> proto::Error {
        let kind =
            if error.is_full { proto::Error::DiskFull } else { proto::Error::InvalidArgument };
        kind(error.to_string())
    }
}

/// The result of using a temporary file.
pub type Result<T> = std::result::Result<T, DiskError>;

/// Keeps its files in memory.
pub struct NoDisk;

impl Disk for NoDisk {
    fn create(&self) -> Result<Box<dyn Scratch>> {
        Ok(Box::new(Vec::<u8>::new()))
    }
}

/// Creates temporary files.
pub trait Disk: Send + Sync {
    /// Returns an empty file, which ends when it is dropped.
    ///
    /// # Errors
    /// The file cannot be created.
    fn create(&self) -> Result<Box<dyn Scratch>>;
}

/// A temporary file.
pub trait Scratch: Send + Sync {
    /// Adds bytes at the end.
    ///
    /// # Errors
    /// There is no room.
    fn append(&mut self, bytes: &[u8]) -> Result<()>;

    /// Fills a buffer with the bytes at an offset.
    ///
    /// # Errors
    /// The bytes cannot be read.
    fn read(&self, offset: u64, buffer: &mut [u8]) -> Result<()>;
}

impl Scratch for Vec<u8> {
    fn append(&mut self, bytes: &[u8]) -> Result<()> {
        self.extend_from_slice(bytes);
        Ok(())
    }

    fn read(&self, offset: u64, buffer: &mut [u8]) -> Result<()> {
        buffer.copy_from_slice(&self[offset as usize..][..buffer.len()]);
        Ok(())
    }
}

/// Collects records.
pub struct Sorter {
    disk: Arc<dyn Disk>,
    run_bytes: usize,
    /// The keys and values of the current run, and where each key begins and each of the two ends.
    bytes: Vec<u8>,
    records: Vec<[usize; 3]>,
    file: Option<Box<dyn Scratch>>,
    runs: Vec<Range<u64>>,
}

impl Sorter {
    /// A run takes about `run_bytes` of memory, and so do the buffers of the merge.
    pub fn new(disk: Arc<dyn Disk>, run_bytes: usize) -> Sorter {
        Sorter {
            disk,
            run_bytes,
            bytes: Vec::new(),
            records: Vec::new(),
            file: None,
            runs: Vec::new(),
        }
    }

    /// Adds a record.
    ///
    /// # Errors
    /// The file cannot be written.
    pub fn push(&mut self, key: &[u8], value: &[u8]) -> Result<()> {
        if self.bytes.len() + size_of_val(&self.records[..]) > self.run_bytes {
            let mut file = self.file.take().map_or_else(|| self.disk.create(), Ok)?;
            self.write_run(&mut *file)?;
            self.file = Some(file);
        }
        let start = self.bytes.len();
        self.bytes.extend_from_slice(key);
        self.bytes.extend_from_slice(value);
        self.records.push([start, start + key.len(), self.bytes.len()]);
        Ok(())
    }

    /// Returns the records in order.
    ///
    /// # Errors
    /// The file cannot be written or read.
    pub fn finish(mut self) -> Result<Sorted> {
        let mut file = self.file.take().unwrap_or_else(|| Box::new(Vec::<u8>::new()));
        self.write_run(&mut *file)?;
        let buffer_bytes =
            (self.run_bytes / self.runs.len()).clamp(BUFFER_BYTES_MIN, BUFFER_BYTES_MAX);
        let reader = |rest| Reader { rest, buffer_bytes, buffer: Vec::new(), value: 0..0 };
        let mut runs = Vec::from_iter(self.runs.into_iter().map(reader));
        let mut heads = BinaryHeap::new();
        for (number, run) in runs.iter_mut().enumerate() {
            let mut key = Vec::new();
            if run.advance(&*file, &mut key)? {
                heads.push(Reverse((key, number)));
            }
        }
        Ok(Sorted { file, runs, heads })
    }

    /// Writes the current run in order, and empties it.
    fn write_run(&mut self, file: &mut dyn Scratch) -> Result<()> {
        let Sorter { bytes, records, runs, .. } = self;
        records.sort_by_key(|[start, middle, _]| &bytes[*start..*middle]);
        let offset = runs.last().map_or(0, |last| last.end);
        runs.push(offset..offset + (bytes.len() + HEAD_BYTES * records.len()) as u64);
        let mut buffer = Vec::new();
        for [start, middle, end] in records.drain(..) {
            for length in [middle - start, end - middle] {
                let too_large = |_| DiskError {
                    is_full: false,
                    message: "a row to sort exceeds 4 GiB".into(),
                    hint: "sort fewer columns",
                };
                buffer.extend(u32::try_from(length).map_err(too_large)?.to_le_bytes());
            }
            buffer.extend_from_slice(&bytes[start..end]);
            if buffer.len() >= BUFFER_BYTES_MAX {
                file.append(&buffer)?;
                buffer.clear();
            }
        }
        bytes.clear();
        file.append(&buffer)
    }
}

/// The records in order.
pub struct Sorted {
    file: Box<dyn Scratch>,
    runs: Vec<Reader>,
    /// The next key of each run that has one, with the run's number.
    heads: BinaryHeap<Reverse<(Vec<u8>, usize)>>,
}

impl Sorted {
    /// The key and the value of the next record.
    pub fn peek(&self) -> Option<(&[u8], &[u8])> {
        let Reverse((key, number)) = self.heads.peek()?;
        let run = &self.runs[*number];
        Some((key, &run.buffer[run.value.clone()]))
    }

    /// Passes the next record.
    ///
    /// # Errors
    /// The file cannot be read.
    pub fn advance(&mut self) -> Result<()> {
        let Some(mut head) = self.heads.peek_mut() else { return Ok(()) };
        let Reverse((key, number)) = &mut *head;
        if !self.runs[*number].advance(&*self.file, key)? {
            PeekMut::pop(head);
        }
        Ok(())
    }

    /// The memory of the buffers. Each holds at least one record.
    pub fn buffered_bytes(&self) -> usize {
        self.runs.iter().map(|run| run.buffer.len()).sum()
    }
}

/// A position in one run.
struct Reader {
    /// The part of the file that follows the buffer.
    rest: Range<u64>,
    buffer_bytes: usize,
    buffer: Vec<u8>,
    /// The value of the current record, in the buffer.
    value: Range<usize>,
}

impl Reader {
    /// Reads the next record. Returns `false` at the end of the run.
    fn advance(&mut self, file: &dyn Scratch, key: &mut Vec<u8>) -> Result<bool> {
        if self.value.end == self.buffer.len() && self.rest.is_empty() {
            return Ok(false);
        }
        let (lengths, _) = self.take(file, HEAD_BYTES)?.as_chunks();
        let [key_bytes, value_bytes] = [lengths[0], lengths[1]].map(u32::from_le_bytes);
        self.take(file, key_bytes as usize)?.clone_into(key);
        self.take(file, value_bytes as usize).map(|_| true)
    }

    /// Makes the next bytes the current value.
    fn take(&mut self, file: &dyn Scratch, bytes: usize) -> Result<&[u8]> {
        let mut start = self.value.end;
        if start + bytes > self.buffer.len() {
            self.buffer.drain(..std::mem::take(&mut start));
            let kept = self.buffer.len();
            let wanted = (bytes.max(self.buffer_bytes) - kept) as u64;
            let added = wanted.min(self.rest.end - self.rest.start);
            self.buffer.resize(kept + added as usize, 0);
            file.read(self.rest.start, &mut self.buffer[kept..])?;
            self.rest.start += added;
        }
        self.value = start..start + bytes;
        self.buffer.get(self.value.clone()).ok_or_else(damaged)
    }
}

/// The error for bytes that differ from the written ones.
pub fn damaged() -> DiskError {
    DiskError {
        message: "a temporary file is damaged".into(),
        hint: "check the disk of TMPDIR",
        is_full: false,
    }
}

//! The bytes of a file or a pipe, which any number of readers can read from the beginning.

use flate2::bufread::MultiGzDecoder;
use std::fs::File;
use std::io::{self, BufRead, BufReader, Read, Write};
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};

const BUFFER_BYTES: usize = 1 << 16;

/// How much of a file has been read.
#[derive(Clone, Debug)]
pub struct Progress {
    read: Arc<AtomicU64>,
    /// The file size, or 0 for a pipe.
    pub total: u64,
}

impl Progress {
    pub fn new(total: u64) -> Progress {
        Progress { read: Arc::default(), total }
    }

    /// Bytes read so far.
    pub fn read(&self) -> u64 {
        self.read.load(Ordering::Relaxed)
    }

    pub fn set(&self, bytes: u64) {
        self.read.store(bytes, Ordering::Relaxed);
    }
}

/// A file, or a pipe with a temporary copy of what has arrived.
#[derive(Clone)]
pub struct Source {
    file: Arc<File>,
    pipe: Option<Arc<Mutex<File>>>,
}

impl Source {
    pub fn open(path: &Path) -> io::Result<Source> {
        let file = File::open(path)?;
        let metadata = file.metadata()?;
        if metadata.is_dir() {
            return Err(io::Error::other("is a folder, not a file"));
        }
        if metadata.is_file() {
            return Ok(Source::of(file));
        }
        Ok(Source { pipe: Some(Arc::new(Mutex::new(file))), ..Source::of(tempfile::tempfile()?) })
    }

    pub fn of(file: File) -> Source {
        Source { file: Arc::new(file), pipe: None }
    }

    /// Reads from the beginning, and decompresses gzip.
    pub fn read(&self) -> io::Result<(Box<dyn BufRead + Send>, Progress)> {
        let total = if self.pipe.is_some() { 0 } else { self.file.metadata()?.len() };
        let progress = Progress::new(total);
        let reader = Reader { source: self.clone(), progress: progress.clone() };
        let mut bytes = BufReader::with_capacity(BUFFER_BYTES, reader);
        if bytes.fill_buf()?.starts_with(&[0x1f, 0x8b]) {
            let plain = BufReader::with_capacity(BUFFER_BYTES, MultiGzDecoder::new(bytes));
            return Ok((Box::new(plain), progress));
        }
        Ok((Box::new(bytes), progress))
    }

    /// Returns the whole file, for formats that are read from their end. All files from this method
    /// share one position.
    pub fn whole(&self) -> io::Result<File> {
        if let Some(pipe) = &self.pipe {
            let mut pipe = pipe.lock().unwrap_or_else(PoisonError::into_inner);
            io::copy(&mut *pipe, &mut &*self.file)?;
        }
        self.file.try_clone()
    }
}

struct Reader {
    source: Source,
    /// Its count of bytes is the reader's position.
    progress: Progress,
}

impl Read for Reader {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let Source { file, pipe } = &self.source;
        let mut pipe =
            pipe.as_ref().map(|pipe| pipe.lock().unwrap_or_else(PoisonError::into_inner));
        let position = self.progress.read();
        let mut bytes = file.read_at(buffer, position)?;
        if let (0, Some(pipe)) = (bytes, &mut pipe) {
            bytes = pipe.read(buffer)?;
            (&**file).write_all(&buffer[..bytes])?;
        }
        self.progress.set(position + bytes as u64);
        Ok(bytes)
    }
}

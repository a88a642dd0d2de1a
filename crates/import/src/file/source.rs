//! Opens a file, counts the bytes read, and decompresses gzip. Rejects workbooks and other binary
//! files.

use flate2::bufread::MultiGzDecoder;
use std::fs::File;
use std::io::{self, BufRead, BufReader, Read};
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

/// The number of bytes read, and the size of the file.
#[derive(Clone, Debug)]
pub struct Progress {
    read: Arc<AtomicU64>,
    /// The file size.
    pub total: u64,
}

impl Progress {
    /// Bytes read so far.
    pub fn read(&self) -> u64 {
        self.read.load(Ordering::Relaxed)
    }
}

/// The magic bytes of binary formats, each with a name and a hint.
const BINARY: &[(&[u8], &str, &str)] = &[
    (b"PK\x03\x04", "an Excel workbook or another zip archive", SAVE_AS_CSV),
    (b"\xd0\xcf\x11\xe0", "an old Excel workbook", SAVE_AS_CSV),
    (
        b"PAR1",
        "a Parquet file",
        "export it as CSV, for example with DuckDB: COPY 'FILE' TO 'FILE.csv'",
    ),
    (b"ARROW1", "an Arrow file", "export it as CSV"),
    (b"ORC", "an ORC file", "export it as CSV"),
    (b"Obj\x01", "an Avro file", "export it as JSON lines: avro-tools tojson FILE"),
    (
        b"SQLite format 3\0",
        "an SQLite database",
        "sqlite3 -header -csv FILE 'SELECT * FROM t' > t.csv",
    ),
    (b"%PDF", "a PDF document", "save the table as CSV"),
    (b"\x28\xb5\x2f\xfd", "compressed with Zstandard", "decompress it: zstd -d FILE"),
    (b"\xfd7zXZ", "compressed with xz", "decompress it: xz -d FILE"),
    (b"BZh", "compressed with bzip2", "decompress it: bzip2 -d FILE"),
];

const SAVE_AS_CSV: &str =
    "open it, and save each sheet as \"CSV UTF-8\"; extract CSV files from other archives";

/// Opens a file, which may be compressed with gzip.
///
/// # Errors
/// The file cannot be read, or has a binary format.
pub fn open(path: &Path) -> Result<(Box<dyn BufRead + Send>, Progress), String> {
    let unreadable = |error: io::Error| error.to_string();
    let file = File::open(path).map_err(unreadable)?;
    let metadata = file.metadata().map_err(unreadable)?;
    if metadata.is_dir() {
        return Err("is a folder, not a file".into());
    }
    let progress = Progress { read: Arc::default(), total: metadata.len() };
    let counted = Counted { file, read: progress.read.clone() };
    let mut source: Box<dyn BufRead + Send> = Box::new(BufReader::with_capacity(1 << 16, counted));
    if source.fill_buf().map_err(unreadable)?.starts_with(&[0x1f, 0x8b]) {
        source = Box::new(BufReader::with_capacity(1 << 16, MultiGzDecoder::new(source)));
    }
    let head = source.fill_buf().map_err(unreadable)?;
    match BINARY.iter().find(|(magic, ..)| head.starts_with(magic)) {
        Some((_, description, instead)) => {
            Err(format!("is {description}, not CSV or JSON lines\nHint: {instead}"))
        }
        None => Ok((source, progress)),
    }
}

/// Counts the bytes read, before decompression.
struct Counted {
    file: File,
    read: Arc<AtomicU64>,
}

impl Read for Counted {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let bytes = self.file.read(buffer)?;
        self.read.fetch_add(bytes as u64, Ordering::Relaxed);
        Ok(bytes)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn binary_files_are_refused_with_a_hint() {
        let folder = tempfile::tempdir().expect("a temporary folder");
        let path = folder.path().join("table");
        for (bytes, words) in [
            (&b"PK\x03\x04rest"[..], "Excel workbook"),
            (b"PAR1rest", "Parquet"),
            (b"\x28\xb5\x2f\xfdrest", "zstd -d"),
        ] {
            std::fs::write(&path, bytes).expect("a file");
            let message = open(&path).err().expect(words);
            assert!(message.contains(words) && message.contains("Hint: "), "{message}");
        }
        std::fs::write(&path, "id\n1\n").expect("a file");
        assert!(open(&path).is_ok());
    }
}

//! Writes rejected rows to a file, which the user can correct and import.

use crate::file::rows::RejectedRow;
use std::fs::{self, File};
use std::io::{self, BufWriter, Write};
use std::os::unix::fs::MetadataExt;
use std::path::Path;

/// Maximum number of rejected rows for which a reason is printed. All rejected rows are written to
/// the file.
const REASONS_MAX: u64 = 20;

/// A file of rejected rows.
pub struct Rejects {
    out: BufWriter<File>,
    /// The imported file's name, as shown in messages.
    shown: String,
    /// The number of rejected rows so far.
    pub count: u64,
}

impl Rejects {
    /// Creates or truncates the file, and copies the imported file's header into it as UTF-8.
    ///
    /// # Errors
    /// The file cannot be written, or is the imported file.
    pub fn create(path: &Path, source: &Path, header: Option<&str>) -> io::Result<Rejects> {
        let id = |path| fs::metadata(path).map(|metadata| (metadata.dev(), metadata.ino()));
        if id(path).is_ok_and(|file| id(source).is_ok_and(|source| file == source)) {
            return Err(io::Error::other("this is the imported file"));
        }
        let mut out = BufWriter::new(command::private_files::create_file(path)?);
        if let Some(header) = header {
            // The byte-order mark makes the next import read the file as UTF-8, even if --encoding
            // specifies a different encoding.
            write!(out, "\u{feff}{header}")?;
        }
        Ok(Rejects { out, shown: source.display().to_string(), count: 0 })
    }

    /// Writes a row to the file, unchanged, and prints the reason.
    ///
    /// # Errors
    /// The file cannot be written.
    pub fn write(&mut self, rejected: &RejectedRow) -> io::Result<()> {
        self.count += 1;
        match self.count {
            ..=REASONS_MAX => eprintln!("{}", rejected.describe(&self.shown)),
            count if count == REASONS_MAX + 1 => {
                eprintln!("further rejected rows are counted only")
            }
            _ => {}
        }
        self.out.write_all(rejected.raw.as_bytes())?;
        if !rejected.raw.ends_with(['\n', '\r']) {
            self.out.write_all(b"\n")?;
        }
        Ok(())
    }

    /// Flushes the file.
    ///
    /// # Errors
    /// The file cannot be written.
    pub fn flush(&mut self) -> io::Result<()> {
        self.out.flush()
    }
}

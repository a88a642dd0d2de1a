//! Writes rejected rows to a file, which the user can correct and import.

use crate::file::rows::RejectedRow;
use std::fs::{self, File, OpenOptions};
use std::io::{self, BufWriter, Write};
use std::os::fd::AsFd;
use std::os::unix::fs::{MetadataExt, OpenOptionsExt};
use std::path::{Path, PathBuf};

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
    /// Creates the file, and copies the imported file's header into it as UTF-8. What the file held
    /// before is kept under another name.
    ///
    /// # Errors
    /// The file cannot be written, or is the imported file.
    pub fn create(path: &Path, source: &Path, header: Option<&str>) -> io::Result<Rejects> {
        let id = |path| fs::metadata(path).map(|file| id(&file));
        if id(path).is_ok_and(|file| id(source).is_ok_and(|source| file == source)) {
            return Err(io::Error::other("this is the imported file"));
        }
        // The byte-order mark makes the next import read the file as UTF-8, even if --encoding
        // specifies a different encoding.
        let header = header.map_or(String::new(), |header| format!("\u{feff}{header}"));
        let mut out = BufWriter::new(open(path, &header)?);
        out.write_all(header.as_bytes())?;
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

/// Opens the file for new content. If it is the standard output or error, rows are added to that.
fn open(path: &Path, header: &str) -> io::Result<File> {
    for stream in [io::stdout().as_fd(), io::stderr().as_fd()] {
        let stream = File::from(stream.try_clone_to_owned()?);
        if fs::metadata(path).is_ok_and(|of| stream.metadata().is_ok_and(|to| id(&of) == id(&to))) {
            return Ok(stream);
        }
    }
    if holds_more_than(path, header)? {
        let kept = keep_copy(path)?;
        eprintln!("{}: its earlier content is now in {}", path.display(), kept.display());
    }
    command::private_files::create_file(path)
}

fn id(file: &fs::Metadata) -> (u64, u64) {
    (file.dev(), file.ino())
}

/// Whether a path names a regular file with any content other than `header`.
fn holds_more_than(path: &Path, header: &str) -> io::Result<bool> {
    match fs::metadata(path) {
        Ok(file) if file.is_file() && file.len() > 0 => {
            Ok(file.len() != header.len() as u64 || fs::read(path)? != header.as_bytes())
        }
        _ => Ok(false),
    }
}

/// Copies a file to the first free name of `FILE.1`, `FILE.2` and so on.
fn keep_copy(path: &Path) -> io::Result<PathBuf> {
    let mut number = 1_u64;
    loop {
        let name = path.canonicalize()?.with_added_extension(number.to_string());
        match OpenOptions::new().write(true).create_new(true).mode(0o600).open(&name) {
            Ok(mut copy) => {
                io::copy(&mut File::open(path)?, &mut copy)?;
                return copy.sync_all().map(|()| name);
            }
            Err(error) if error.kind() == io::ErrorKind::AlreadyExists => number += 1,
            Err(error) => return Err(error),
        }
    }
}

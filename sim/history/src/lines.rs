//! Reads JSON Lines files that have a header, one line at a time. Line length is limited.

use std::io::{BufRead, Read};
use thiserror::Error;

/// The maximum line length in bytes, including the newline.
pub const LINE_BYTES_MAX: usize = 1 << 20;

/// A file format.
pub trait Format {
    /// The content of the first line.
    type Header;
    /// The content of each line after the header.
    type Entry;

    /// Parses the first line.
    ///
    /// # Errors
    /// Returns a description of the problem, such as an unexpected format or version.
    fn header(text: &[u8]) -> Result<Self::Header, String>;

    /// Parses a line after the header.
    ///
    /// # Errors
    /// Returns a description of the problem.
    fn entry(text: &[u8]) -> Result<Self::Entry, String>;
}

/// An invalid line.
#[derive(Debug, Error)]
#[error("{line}: {what}")]
pub struct Malformed {
    /// The line number, starting at 1.
    pub line: usize,
    /// A description of the error.
    pub what: String,
}

/// Reads a file line by line.
pub struct Lines<R, F: Format> {
    header: F::Header,
    numbered: Numbered<R>,
}

struct Numbered<R> {
    reader: R,
    line: usize,
    bytes: u64,
    text: Vec<u8>,
}

impl<R: BufRead, F: Format> Lines<R, F> {
    /// Opens a file and reads its header.
    ///
    /// # Errors
    /// Fails if the header is missing or invalid, or has an unexpected format or version.
    pub fn open(reader: R) -> Result<Lines<R, F>, Malformed> {
        let mut numbered = Numbered { reader, line: 0, bytes: 0, text: Vec::new() };
        let header = match numbered.read() {
            Ok(true) => F::header(&numbered.text),
            Ok(false) => Err("the file is empty".into()),
            Err(what) => Err(what),
        };
        let line = numbered.line;
        let header = header.map_err(|what| Malformed { line, what })?;
        Ok(Lines { header, numbered })
    }

    /// Returns the header.
    pub fn header(&self) -> &F::Header {
        &self.header
    }

    /// Returns the line number of the most recently read line.
    pub fn line(&self) -> usize {
        self.numbered.line
    }

    /// Returns the number of bytes read.
    pub fn bytes(&self) -> u64 {
        self.numbered.bytes
    }

    /// Creates an error for the last line read.
    pub fn malformed(&self, message: impl ToString) -> Malformed {
        Malformed { line: self.line(), what: message.to_string() }
    }
}

impl<R: BufRead> Numbered<R> {
    /// Reads the next line into `text`. Returns `false` at the end of the file.
    fn read(&mut self) -> Result<bool, String> {
        self.line += 1;
        self.text.clear();
        let mut limited = Read::take(&mut self.reader, LINE_BYTES_MAX as u64 + 1);
        let read = limited.read_until(b'\n', &mut self.text).map_err(|error| error.to_string())?;
        self.bytes += read as u64;
        if read > LINE_BYTES_MAX {
            return Err(format!("the line is too long; the limit is {LINE_BYTES_MAX} bytes"));
        }
        Ok(read > 0)
    }
}

impl<R: BufRead, F: Format> Iterator for Lines<R, F> {
    type Item = Result<F::Entry, Malformed>;

    fn next(&mut self) -> Option<Self::Item> {
        let entry = match self.numbered.read() {
            Ok(true) => F::entry(&self.numbered.text),
            Ok(false) => return None,
            Err(message) => Err(message),
        };
        Some(entry.map_err(|message| self.malformed(message)))
    }
}

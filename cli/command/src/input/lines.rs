//! Splits text into numbered lines.

use std::io::{self, BufRead, Cursor};

/// A line of text.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Line {
    /// The text, including the line ending if there is one.
    pub text: String,
    /// The line number, starting at 1.
    pub number: u64,
    /// Whether the line contains bytes that could not be decoded.
    pub is_damaged: bool,
}

impl Line {
    /// Creates a line from UTF-8. If that `is_transcoded`, U+FFFD stands for bytes that the other
    /// encoding lacks.
    pub fn new(bytes: Vec<u8>, number: u64, is_transcoded: bool) -> Line {
        let (is_damaged, text) = match String::from_utf8(bytes) {
            Ok(text) => (is_transcoded && text.contains(char::REPLACEMENT_CHARACTER), text),
            Err(error) => (true, String::from_utf8_lossy(error.as_bytes()).into_owned()),
        };
        Line { text, number, is_damaged }
    }

    /// Returns the text without the line ending.
    pub fn content(&self) -> &str {
        self.text.trim_end_matches(['\r', '\n'])
    }
}

/// Reads lines that end with LF or CRLF, or with CR if the text has no LF.
pub struct Lines {
    source: Box<dyn BufRead + Send>,
    /// See [`Line::new`].
    pub is_transcoded: bool,
    /// Whether a CR also ends a line.
    splits_at_cr: bool,
    /// The number of lines that have been read from the source.
    read: u64,
    /// Lines that were put back. The last element is returned first.
    again: Vec<Line>,
}

impl Lines {
    /// Creates a line reader for UTF-8 text.
    pub fn new(source: Box<dyn BufRead + Send>) -> Lines {
        Lines { source, is_transcoded: false, splits_at_cr: false, read: 0, again: Vec::new() }
    }

    pub(super) fn transcoded(source: Box<dyn BufRead + Send>) -> Lines {
        Lines { is_transcoded: true, ..Lines::new(source) }
    }

    /// Returns the next line, or `None` at the end of the input.
    ///
    /// # Errors
    /// The source cannot be read.
    pub fn read_line(&mut self) -> io::Result<Option<Line>> {
        if let Some(line) = self.again.pop() {
            return Ok(Some(line));
        }
        let mut bytes = self.read_bytes()?;
        if self.read == 0 && !self.splits_at_cr && !bytes.ends_with(b"\n") && bytes.contains(&b'\r')
        {
            // The text has no LF, so its lines end with CR.
            self.split_at_cr();
            self.source = Box::new(Cursor::new(bytes));
            bytes = self.read_bytes()?;
        }
        if bytes.is_empty() {
            return Ok(None);
        }
        self.read += 1;
        Ok(Some(Line::new(bytes, self.read, self.is_transcoded)))
    }

    /// Lets a CR end a line, even if the text also has LF.
    pub fn split_at_cr(&mut self) {
        self.splits_at_cr = true;
    }

    fn read_bytes(&mut self) -> io::Result<Vec<u8>> {
        let mut bytes = Vec::new();
        if !self.splits_at_cr {
            return self.source.read_until(b'\n', &mut bytes).map(|_| bytes);
        }
        while bytes.last() != Some(&b'\n') {
            let rest = self.source.fill_buf()?;
            if rest.is_empty() || bytes.last() == Some(&b'\r') && rest[0] != b'\n' {
                break;
            }
            let end = rest.iter().position(|byte| matches!(byte, b'\r' | b'\n'));
            let length = end.map_or(rest.len(), |end| end + 1);
            bytes.extend_from_slice(&rest[..length]);
            self.source.consume(length);
        }
        Ok(bytes)
    }

    /// Returns some of the text after the lines that have been read, without consuming it. It is
    /// empty at the end of the input.
    ///
    /// # Errors
    /// The source cannot be read.
    pub fn peek(&mut self) -> io::Result<&[u8]> {
        self.source.fill_buf()
    }

    /// Returns the text after the lines that have been read, and the number of those lines.
    pub fn into_rest(self) -> (Box<dyn BufRead + Send>, u64) {
        (self.source, self.read)
    }

    /// Puts lines back, so that [`read_line`](Self::read_line) returns them again in the same order.
    pub fn put_back(&mut self, lines: impl DoubleEndedIterator<Item = Line>) {
        self.again.extend(lines.rev());
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn lines(bytes: &[u8]) -> Lines {
        Lines::new(Box::new(Cursor::new(bytes.to_vec())))
    }

    fn all(bytes: &[u8]) -> Vec<(u64, String)> {
        let mut lines = lines(bytes);
        let next = || lines.read_line().expect("memory can be read");
        std::iter::from_fn(next).map(|line| (line.number, line.content().to_owned())).collect()
    }

    #[test]
    fn every_line_end_is_one() {
        let expected = [(1, "a".to_owned()), (2, String::new()), (3, "b".to_owned())];
        for text in ["a\n\nb", "a\r\n\r\nb\r\n", "a\r\rb\r", "a\n\r\nb\n"] {
            assert_eq!(all(text.as_bytes()), expected, "{text:?}");
        }
        assert_eq!(all(b""), []);
        // In text that uses LF, a CR inside a line is an ordinary character.
        assert_eq!(all(b"a\rb\n"), [(1, "a\rb".to_owned())]);
    }

    #[test]
    fn lines_can_be_given_back() {
        let mut lines = lines(b"a\nb\n\xff\n");
        let first = lines.read_line().expect("it reads").expect("a");
        let second = lines.read_line().expect("it reads").expect("b");
        lines.put_back([first.clone(), second.clone()].into_iter());
        assert_eq!(lines.read_line().expect("it reads"), Some(first));
        assert_eq!(lines.read_line().expect("it reads"), Some(second));
        assert!(lines.read_line().expect("it reads").expect("the last").is_damaged);
    }
}

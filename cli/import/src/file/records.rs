//! Splits the lines of a CSV file into records of cells.
//!
//! `csv-core` parses the text. This module adds two things. It records whether a cell was quoted,
//! to distinguish an empty string from NULL. It also checks that a closing quote ends its cell, so
//! that a stray quote affects only one line, not the rest of the file.

use super::cells::{Cells, Kind};
use command::input::{Line, Lines};
use csv_core::{ReadFieldResult, Reader, ReaderBuilder};
use std::io;

/// Maximum record size, in bytes. A longer record probably has an unclosed quote.
pub const RECORD_BYTES_MAX: usize = 64 << 20;
/// The most cells for which a record has room before it is cut.
const CELLS_RESERVED_MAX: usize = 64;

/// The special characters that a file uses.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Dialect {
    /// The byte that separates cells.
    pub delimiter: u8,
    /// The byte that encloses a quoted cell, or `None` if quotes are ordinary characters.
    pub quote: Option<u8>,
    /// The byte that escapes a quote inside a quoted cell.
    pub escape: Option<u8>,
    /// Whether spaces after a separator are skipped.
    pub skips_blanks: bool,
}

/// The cells of a record.
#[derive(Clone, Debug, Default)]
pub struct Record {
    /// The line number on which the record starts.
    pub line: u64,
    /// The record's original lines.
    pub raw: String,
    pub cells: Cells,
    breaks: u64,
}

impl Record {
    /// The number of line breaks inside the record's cells.
    pub fn breaks(&self) -> u64 {
        self.breaks
    }
}

/// Why a record cannot be read.
#[derive(Debug)]
pub enum NoRecord {
    /// The file cannot be read.
    File(io::Error),
    /// A line is invalid. The next record starts after it.
    Line(BadLine),
}

/// A line that cannot be split into cells.
#[derive(Debug)]
pub struct BadLine {
    /// The line.
    pub line: Line,
    /// The index of the invalid cell, starting at 0.
    pub cell: Option<usize>,
    /// The reason, with a hint.
    pub reason: String,
}

/// Splits lines into records.
pub struct Records {
    lines: Lines,
    dialect: Dialect,
    reader: Reader,
    /// The unescaped cells of the current record.
    output: Vec<u8>,
}

/// The state of a record after another line has been added.
enum Cut {
    /// The record is complete.
    Whole,
    /// A quote is still open.
    Open,
    Wrong(String),
}

impl Records {
    /// Creates a splitter.
    pub fn new(lines: Lines, dialect: Dialect) -> Records {
        let reader = ReaderBuilder::new()
            .delimiter(dialect.delimiter)
            .quoting(dialect.quote.is_some())
            .quote(dialect.quote.unwrap_or(b'"'))
            .escape(dialect.escape)
            .build();
        let mut records = Records { lines, dialect, reader, output: vec![0; 1 << 12] };
        records.restart();
        records
    }

    /// Prepares the reader for a new record.
    fn restart(&mut self) {
        self.reader.reset();
        // `csv-core` skips a byte-order mark at the start of its input. The file's own mark was
        // already removed, so any further mark is data. Feed the reader an empty line, so that it
        // is past the start and keeps such a mark.
        self.reader.read_field(b"\n", &mut []);
    }

    /// Returns the next record, or `None` at the end of the file. An empty or blank line is a
    /// record with one unquoted cell.
    pub fn next(&mut self) -> Result<Option<Record>, NoRecord> {
        let Some(first) = self.lines.read_line().map_err(NoRecord::File)? else { return Ok(None) };
        if first.content().trim_matches(' ').is_empty() {
            let mut cells = Cells::default();
            cells.push(Kind::Bare, first.content());
            return Ok(Some(Record { line: first.number, raw: first.text, cells, breaks: 0 }));
        }
        if let Some(cells) = self.cut_plain(&first) {
            return Ok(Some(Record { line: first.number, raw: first.text, cells, breaks: 0 }));
        }
        let mut record = Record { line: first.number, ..Record::default() };
        // Most cells have at least three characters and a separator.
        record.cells.spans.reserve((first.text.len() / 4).min(CELLS_RESERVED_MAX));
        let mut cutting = CellState::default();
        let mut lines = vec![first];
        loop {
            let line = &lines[lines.len() - 1];
            let cut = if line.is_damaged {
                Cut::Wrong(NOT_UTF8.into())
            } else {
                self.cut(line, &mut record, &mut cutting)
            };
            let open = cutting.opened_on.unwrap_or(record.line);
            let reason = match cut {
                Cut::Whole => break,
                Cut::Wrong(reason) => reason,
                Cut::Open if record.raw.len() > RECORD_BYTES_MAX => never_closed(open),
                Cut::Open => match self.lines.read_line().map_err(NoRecord::File)? {
                    Some(line) => {
                        lines.push(line);
                        continue;
                    }
                    None => never_closed(open),
                },
            };
            return Err(NoRecord::Line(self.refuse(lines, record.cells.spans.len(), reason)));
        }
        record.breaks = lines.len() as u64 - 1;
        record.cells.text = String::from_utf8_lossy(&self.output[..cutting.written]).into_owned();
        Ok(Some(record))
    }

    /// Cuts a whole line without quotes, which needs no parser.
    fn cut_plain(&self, line: &Line) -> Option<Cells> {
        let Dialect { delimiter, quote, skips_blanks, .. } = self.dialect;
        let text = line.text.strip_suffix('\n').filter(|_| !line.is_damaged && !skips_blanks)?;
        let text = text.strip_suffix('\r').unwrap_or(text);
        let bytes = text.as_bytes();
        if memchr::memchr2(b'\r', quote.unwrap_or(b'\r'), bytes).is_some() {
            return None;
        }
        let mut spans = Vec::with_capacity(memchr::memchr_iter(delimiter, bytes).count() + 1);
        let mut start = 0;
        for (at, byte) in bytes.iter().enumerate() {
            if *byte == delimiter {
                spans.push((start..at, Kind::Bare));
                start = at + 1;
            }
        }
        spans.push((start..bytes.len(), Kind::Bare));
        Some(Cells { text: text.to_owned(), spans })
    }

    /// Rejects the first line of a record, and puts the remaining lines back.
    fn refuse(&mut self, lines: Vec<Line>, cell: usize, reason: String) -> BadLine {
        let mut lines = lines.into_iter();
        let line = lines.next().expect("a record has a line");
        self.lines.put_back(lines);
        self.restart();
        BadLine { cell: (!line.is_damaged).then_some(cell), line, reason }
    }

    fn cut(&mut self, line: &Line, record: &mut Record, cutting: &mut CellState) -> Cut {
        let mut at = record.raw.len();
        record.raw.push_str(&line.text);
        if !line.text.ends_with(['\n', '\r']) {
            record.raw.push('\n');
        }
        loop {
            if !cutting.in_cell {
                if self.dialect.skips_blanks {
                    at += record.raw[at..].len() - record.raw[at..].trim_start_matches(' ').len();
                }
                let is_quoted = self.dialect.quote == Some(record.raw.as_bytes()[at]);
                let opened_on = is_quoted.then_some(line.number);
                *cutting = CellState { in_cell: true, start: at, opened_on, ..*cutting };
                cutting.cell_start = cutting.written;
            }
            let input = &record.raw.as_bytes()[at..];
            let (result, read, written) =
                self.reader.read_field(input, &mut self.output[cutting.written..]);
            at += read;
            cutting.written += written;
            match result {
                ReadFieldResult::OutputFull => self.output.resize(2 * self.output.len(), 0),
                ReadFieldResult::InputEmpty | ReadFieldResult::End => return Cut::Open,
                ReadFieldResult::Field { record_end } => {
                    let raw = &record.raw[cutting.start..at];
                    if cutting.opened_on.is_some()
                        && let Err(reason) = self.check_end(raw, cutting)
                    {
                        return Cut::Wrong(reason);
                    }
                    let range = cutting.cell_start..cutting.written;
                    let kind = cutting.opened_on.map_or(Kind::Bare, |_| Kind::Quoted);
                    record.cells.spans.push((range, kind));
                    cutting.in_cell = false;
                    if record_end {
                        return match &record.raw[at..] {
                            "" | "\n" => Cut::Whole,
                            _ => Cut::Wrong("a carriage return outside of quotes".into()),
                        };
                    }
                }
            }
        }
    }

    /// Rejects any text between a cell's closing quote and the next separator. Whitespace there is
    /// allowed and is removed.
    fn check_end(&self, raw: &str, cutting: &mut CellState) -> Result<(), String> {
        let bytes = raw.as_bytes();
        let mut at = 1;
        while at < bytes.len() {
            if Some(bytes[at]) == self.dialect.escape {
                at += 2;
            } else if Some(bytes[at]) != self.dialect.quote {
                at += 1;
            } else if bytes.get(at + 1).copied() == self.dialect.quote {
                at += 2;
            } else {
                break;
            }
        }
        let behind = raw.get(at + 1..).unwrap_or_default();
        let behind = behind.trim_end_matches(['\r', '\n', char::from(self.dialect.delimiter)]);
        if behind.trim_matches(' ').is_empty() {
            cutting.written -= behind.len();
            return Ok(());
        }
        let shown: String = behind.chars().take(20).collect();
        let hint = match bytes[at - 1] {
            b'\\' => "use --escape '\\' if \\\" stands for a quote",
            _ => "write a quote within quotes twice, or use --quote none for ordinary quotes",
        };
        Err(format!("text after the closing quote: {shown}\nHint: {hint}"))
    }
}

/// The state of the current cell.
#[derive(Clone, Copy, Debug, Default)]
struct CellState {
    in_cell: bool,
    /// The cell's byte offset in the record's raw text.
    start: usize,
    /// The line that contains the cell's opening quote.
    opened_on: Option<u64>,
    /// Position of the cell in the output.
    cell_start: usize,
    /// Length of the output so far.
    written: usize,
}

/// The error for a line that cannot be decoded.
pub const NOT_UTF8: &str = "the text is not UTF-8\nHint: choose another one with --encoding, for \
    example windows-1252, which Excel uses in western Europe and America";

fn never_closed(line: u64) -> String {
    format!(
        "the quote opened on line {line} is never closed\n\
         Hint: close it, or read quotes as ordinary characters with --quote none"
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::io::Cursor;

    const COMMAS: Dialect =
        Dialect { delimiter: b',', quote: Some(b'"'), escape: None, skips_blanks: false };

    /// Splits `text` into records. Each result shows the line number, followed by either the cells
    /// (quoted ones in `«»`) or the error.
    fn read(text: &str, dialect: Dialect) -> Vec<String> {
        let lines = Lines::new(Box::new(Cursor::new(text.as_bytes().to_vec())));
        let mut records = Records::new(lines, dialect);
        let mut found = Vec::new();
        loop {
            match records.next() {
                Ok(Some(record)) => {
                    let cells = record.cells.iter().map(|cell| match cell.kind {
                        Kind::Quoted => format!("«{}»", cell.text),
                        _ => cell.text.to_owned(),
                    });
                    found.push(format!("{} {}", record.line, cells.collect::<Vec<_>>().join("|")));
                }
                Ok(None) => return found,
                Err(NoRecord::Line(BadLine { line, cell, reason })) => {
                    let reason = reason.lines().next().unwrap_or_default();
                    found.push(format!("{} cell {cell:?}: {reason}", line.number));
                }
                Err(NoRecord::File(error)) => panic!("memory can be read: {error}"),
            }
        }
    }

    #[test]
    fn records_are_cut() {
        let slash = Some(b'\\');
        let blanks = true;
        let table: &[(&str, Dialect, &[&str])] = &[
            ("a,b\n1,\n", COMMAS, &["1 a|b", "2 1|"]),
            ("1,\"\"\r\n2,\"a \"\"b\"\"\"", COMMAS, &["1 1|«»", "2 2|«a \"b\"»"]),
            ("1,\"x\r\ny\",2\r\n3\r\n", COMMAS, &["1 1|«x\r\ny»|2", "3 3"]),
            ("1,\"x\ry\"\r2,b\r", COMMAS, &["1 1|«x\ry»", "3 2|b"]),
            ("1,5\" pipe\n", COMMAS, &["1 1|5\" pipe"]),
            ("\n  \n,,\n1\n", COMMAS, &["1 ", "2   ", "3 ||", "4 1"]),
            ("1, \"a, b\" , c\n", Dialect { skips_blanks: blanks, ..COMMAS }, &["1 1|«a, b»|c"]),
            ("1,\"a \\\"b\\\"\"\n", Dialect { escape: slash, ..COMMAS }, &["1 1|«a \"b\"»"]),
            (
                "1;'a;''b'\n",
                Dialect { delimiter: b';', quote: Some(b'\''), ..COMMAS },
                &["1 1|«a;'b»"],
            ),
            ("1,\"a\n", Dialect { quote: None, ..COMMAS }, &["1 1|\"a"]),
            ("\u{feff}1,a\n", COMMAS, &["1 \u{feff}1|a"]),
        ];
        for (text, dialect, expected) in table {
            assert_eq!(read(text, *dialect), *expected, "{text:?}");
        }
    }

    #[test]
    fn a_wrong_quote_costs_one_line() {
        let table: &[(&str, &[&str])] = &[
            (
                "1,\"open\n2,b\n3,c\n",
                &["1 cell Some(1): the quote opened on line 1 is never closed", "2 2|b", "3 3|c"],
            ),
            (
                "1,\"open\n2,\"b\"\n",
                &["1 cell Some(1): text after the closing quote: b\"", "2 2|«b»"],
            ),
            (
                "1,\"The \\\"Old\\\" Reel\"\n2,b\n",
                &["1 cell Some(1): text after the closing quote: Old\\\" Reel\"", "2 2|b"],
            ),
            ("1,a\rb\n2,b\n", &["1 cell Some(2): a carriage return outside of quotes", "2 2|b"]),
        ];
        for (text, expected) in table {
            assert_eq!(read(text, COMMAS), *expected, "{text:?}");
        }
    }

    #[test]
    fn long_cells_are_whole() {
        let long = "long, text\n".repeat(10_000);
        let found = read(&format!("1,\"{long}\",2\n3,4,5\n"), COMMAS);
        assert_eq!(found, [format!("1 1|«{long}»|2"), "10002 3|4|5".into()]);
    }
}

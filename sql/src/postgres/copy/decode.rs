//! Splits the input of `COPY` into rows and fields. It may arrive cut at any byte.

use super::{SIGNATURE, is_named, malformed};
use language::postgres::parse::{CopyFormat, CopyOptions, escaped_byte};
use memchr::{memchr2, memchr3};
use std::ops::Range;
use tables::Result;
use tables::postgres::SqlState;

/// The most bytes of one row.
const ROW_BYTES_MAX: usize = 100 << 20;

/// The fields of a row, without their quotes and escapes.
#[derive(Default)]
pub(super) struct Fields {
    bytes: Vec<u8>,
    ranges: Vec<Option<Range<usize>>>,
}

impl Fields {
    pub fn len(&self) -> usize {
        self.ranges.len()
    }

    pub fn iter(&self) -> impl Iterator<Item = Option<&[u8]>> {
        self.ranges.iter().map(|range| Some(&self.bytes[range.clone()?]))
    }

    /// Ends the field that began at `start`, and returns the start of the next.
    fn end(&mut self, start: usize, is_null: bool) -> usize {
        self.ranges.push((!is_null).then_some(start..self.bytes.len()));
        self.bytes.len()
    }
}

pub(super) struct Decoder<'d> {
    options: &'d CopyOptions,
    names: &'d [String],
    input: Vec<u8>,
    /// Where the next row begins, and how far its end has been looked for.
    start: usize,
    scanned: usize,
    is_quoted: bool,
    /// The byte that has ended the first line.
    line_break: Option<u8>,
    expects_header: bool,
    /// Whether all input has arrived, and whether a marker has ended the rows.
    is_complete: bool,
    is_ended: bool,
    fields: Fields,
}

impl<'d> Decoder<'d> {
    pub fn new(options: &'d CopyOptions, names: &'d [String]) -> Decoder<'d> {
        let expects_header = options.has_header || options.format == CopyFormat::Binary;
        let (input, fields) = Default::default();
        Decoder {
            options,
            names,
            input,
            start: 0,
            scanned: 0,
            is_quoted: false,
            line_break: None,
            expects_header,
            is_complete: false,
            is_ended: false,
            fields,
        }
    }

    /// Adds input. `None` says that no more follows.
    pub fn push(&mut self, bytes: Option<&[u8]>) {
        self.input.drain(..self.start);
        (self.scanned, self.start) = (self.scanned.saturating_sub(self.start), 0);
        self.input.extend(
            bytes
                .filter(|_| !self.is_ended || self.options.format == CopyFormat::Binary)
                .unwrap_or_default(),
        );
        self.is_complete = bytes.is_none();
    }

    /// The next row, unless more input is needed or all rows have been returned.
    pub fn next(&mut self) -> Result<Option<&Fields>> {
        while !self.is_ended {
            self.fields.bytes.clear();
            self.fields.ranges.clear();
            let has_row = if self.options.format == CopyFormat::Binary {
                self.binary_row()?
            } else {
                self.text_row()?
            };
            if !has_row {
                break;
            }
            if !std::mem::take(&mut self.expects_header) {
                return Ok(Some(&self.fields));
            }
            if self.options.checks_header
                && !self.fields.iter().eq(self.names.iter().map(|name| Some(name.as_bytes())))
            {
                return Err(malformed("the names in the header line are not those of the columns"));
            }
        }
        if self.is_ended
            && self.options.format == CopyFormat::Binary
            && self.start < self.input.len()
        {
            return Err(malformed("received copy data after EOF marker"));
        }
        if self.input.len() - self.start > ROW_BYTES_MAX && !self.is_ended {
            return Err(SqlState::ProgramLimitExceeded
                .error(format!("a row has more than {ROW_BYTES_MAX} bytes")));
        }
        Ok(None)
    }

    /// The byte without which each field of a line is its own text.
    fn marker(&self) -> u8 {
        if self.options.format == CopyFormat::Csv { self.options.quote } else { b'\\' }
    }

    /// Finds the line break that ends the next row.
    fn line_end(&mut self) -> Option<usize> {
        let CopyOptions { format, quote, escape, .. } = *self.options;
        let is_csv = format == CopyFormat::Csv;
        if !self.is_quoted {
            let rest = &self.input[self.scanned..];
            self.scanned += memchr3(b'\n', b'\r', self.marker(), rest).unwrap_or(rest.len());
        }
        while let Some(&byte) = self.input.get(self.scanned) {
            let escapes = if is_csv {
                self.is_quoted && byte == escape && escape != quote
            } else {
                byte == b'\\'
            };
            match self.input.get(self.scanned + 1) {
                None if (escapes || byte == b'\r') && !self.is_complete => return None,
                Some(next) if escapes && (!is_csv || [quote, escape].contains(next)) => {
                    self.scanned += 1
                }
                next if !self.is_quoted
                    && (byte == b'\n'
                        || byte == b'\r'
                            && next != Some(&b'\n')
                            && self.line_break != Some(b'\n')) =>
                {
                    self.line_break.get_or_insert(byte);
                    return Some(self.scanned);
                }
                _ => self.is_quoted ^= is_csv && byte == quote,
            }
            self.scanned += 1;
        }
        (self.is_complete && self.start < self.input.len()).then_some(self.input.len())
    }

    fn text_row(&mut self) -> Result<bool> {
        let Some(end) = self.line_end() else { return Ok(false) };
        if self.is_quoted {
            return Err(malformed("unterminated CSV quoted field"));
        }
        let line = &self.input[self.start..end];
        let line = line.strip_suffix(b"\r").unwrap_or(line);
        self.start = self.input.len().min(end + 1);
        self.scanned = self.start;
        self.is_ended = line == b"\\.";
        match self.options.format {
            _ if self.is_ended => return Ok(false),
            _ if self.options.force_not_null.is_empty()
                && memchr2(b'\r', self.marker(), line).is_none() =>
            {
                plain_fields(line, self.options, &mut self.fields)
            }
            CopyFormat::Csv => csv_fields(line, self.options, self.names, &mut self.fields)?,
            _ => text_fields(line, self.options, &mut self.fields)?,
        }
        Ok(true)
    }

    fn binary_row(&mut self) -> Result<bool> {
        let mut rest = &self.input[self.start..];
        let read = if self.expects_header {
            binary_header(&mut rest)
        } else {
            binary_fields(&mut rest, &mut self.fields)
        };
        match read {
            Some(is_row) => {
                self.is_ended = !is_row?;
                self.start = self.input.len() - rest.len();
                Ok(!self.is_ended)
            }
            None if self.is_complete && (self.expects_header || self.start < self.input.len()) => {
                Err(malformed("unexpected EOF in COPY data"))
            }
            None => Ok(false),
        }
    }
}

fn plain_fields(line: &[u8], options: &CopyOptions, fields: &mut Fields) {
    fields.bytes.extend_from_slice(line);
    let mut start = 0;
    for field in line.split(|byte| *byte == options.delimiter) {
        fields
            .ranges
            .push((field != options.null.as_bytes()).then_some(start..start + field.len()));
        start += field.len() + 1;
    }
}

fn text_fields(line: &[u8], options: &CopyOptions, fields: &mut Fields) -> Result<()> {
    let (mut at, mut raw_start, mut start) = (0, 0, 0);
    while at <= line.len() {
        match line.get(at) {
            Some(b'\\') if line.get(at + 1) == Some(&b'.') => {
                return Err(malformed("end-of-copy marker corrupt"));
            }
            Some(b'\\') if at + 1 < line.len() => {
                let (byte, length) =
                    if line[at + 1] == b'v' { (11, 1) } else { escaped_byte(&line[at + 1..]) };
                fields.bytes.push(byte);
                at += length;
            }
            Some(b'\r') => return Err(malformed("literal carriage return found in data")),
            Some(&byte) if byte != options.delimiter => fields.bytes.push(byte),
            _ => {
                (start, raw_start) =
                    (fields.end(start, line[raw_start..at] == *options.null.as_bytes()), at + 1)
            }
        }
        at += 1;
    }
    Ok(())
}

fn csv_fields(
    line: &[u8],
    options: &CopyOptions,
    names: &[String],
    fields: &mut Fields,
) -> Result<()> {
    let CopyOptions { delimiter, quote, escape, .. } = *options;
    let (mut bytes, mut start, mut is_quoted, mut had_quotes) =
        (line.iter().copied().peekable(), 0, false, false);
    loop {
        match bytes.next() {
            Some(byte)
                if is_quoted
                    && byte == escape
                    && let Some(next) = bytes.next_if(|next| [quote, escape].contains(next)) =>
            {
                fields.bytes.push(next)
            }
            Some(byte) if byte == quote => (is_quoted, had_quotes) = (!is_quoted, true),
            Some(b'\r') if !is_quoted => {
                return Err(malformed("unquoted carriage return found in data"));
            }
            Some(byte) if is_quoted || byte != delimiter => fields.bytes.push(byte),
            end => {
                let is_in = |list: &[String]| {
                    names.get(fields.len()).is_some_and(|name| is_named(list, name))
                };
                let can_be_null = if had_quotes {
                    is_in(&options.force_null)
                } else {
                    !is_in(&options.force_not_null)
                };
                (start, had_quotes) = (
                    fields.end(
                        start,
                        can_be_null && fields.bytes[start..] == *options.null.as_bytes(),
                    ),
                    false,
                );
                if end.is_none() {
                    return Ok(());
                }
            }
        }
    }
}

fn int<const N: usize>(rest: &mut &[u8]) -> Option<[u8; N]> {
    rest.split_off(..N)?.try_into().ok()
}

/// `None` means that more input is needed.
fn binary_header(rest: &mut &[u8]) -> Option<Result<bool>> {
    if rest.split_off(..SIGNATURE.len())? != SIGNATURE || int::<4>(rest)?[..2] != [0, 0] {
        return Some(Err(malformed("COPY file signature not recognized")));
    }
    let extension = u32::from_be_bytes(int(rest)?);
    rest.split_off(..extension as usize).map(|_| Ok(true))
}

/// Returns whether this is a row, and not the end. `None` means that more input is needed.
fn binary_fields(rest: &mut &[u8], fields: &mut Fields) -> Option<Result<bool>> {
    let (count, mut values) = (i16::from_be_bytes(int(rest)?), Vec::new());
    for _ in 0..count {
        values.push(match i32::from_be_bytes(int(rest)?) {
            -1 => None,
            ..-1 => return Some(Err(malformed("invalid field size"))),
            length => Some(rest.split_off(..length as usize)?),
        });
    }
    for value in values {
        let start = fields.bytes.len();
        fields.bytes.extend(value.unwrap_or_default());
        fields.end(start, value.is_none());
    }
    Some(Ok(count != -1))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::parser::Ast;
    use language::postgres::parse::{Command, Copy, parse};
    use rand::rngs::StdRng;
    use rand::{RngExt, SeedableRng};

    fn options(text: &str) -> CopyOptions {
        let Ok((Ast::Postgres(command), _)) = parse(&format!("COPY t FROM STDIN {text}")) else {
            panic!("{text}")
        };
        let Command::Copy(Copy::From { options, .. }) = *command else { panic!("{text}") };
        options
    }

    fn decoded(
        input: &[u8],
        options: &CopyOptions,
        piece: usize,
    ) -> Result<Vec<Vec<Option<String>>>> {
        let (mut decoder, mut rows) = (Decoder::new(options, &[]), Vec::new());
        for bytes in input.chunks(piece).map(Some).chain([None]) {
            decoder.push(bytes);
            while let Some(fields) = decoder.next()? {
                rows.push(
                    fields
                        .iter()
                        .map(|field| Some(String::from_utf8_lossy(field?).into()))
                        .collect(),
                );
            }
        }
        Ok(rows)
    }

    #[test]
    fn written_rows_return_wherever_the_input_is_cut() {
        const SEED: u64 = 7;
        let mut random = StdRng::seed_from_u64(SEED);
        let mut field = || {
            let chars = Vec::from_iter("a,\"\\\n\r\t.N'é".chars());
            let length = random.random_range(0..6);
            (length < 5).then(|| {
                String::from_iter((0..length).map(|_| chars[random.random_range(0..chars.len())]))
            })
        };
        for text in ["", "csv", "(FORMAT csv, ESCAPE '\\', NULL 'N')", "(DELIMITER ',', NULL '')"] {
            let (options, mut input) = (options(text), Vec::new());
            let mut rows = Vec::from_iter((0..300).map(|_| vec![field(), field()]));
            // Without quotes, an empty text cannot differ from an empty NULL.
            rows.retain(|row| !text.ends_with("'')") || !row.contains(&Some(String::new())));
            for row in &rows {
                super::super::encode::line(
                    &mut input,
                    row.iter().map(|field| (field.clone(), false)),
                    &options,
                );
            }
            for piece in [1, 2, 7, input.len()] {
                assert_eq!(
                    decoded(&input, &options, piece).expect("valid"),
                    rows,
                    "{text}, seed {SEED}"
                );
            }
        }
    }

    #[test]
    fn a_marker_ends_the_rows_and_half_a_row_is_an_error() {
        assert_eq!(
            decoded(b"1\r\n\\.\nrest", &options("csv"), 1).expect("valid"),
            [[Some("1".to_owned())]]
        );
        let binary = [SIGNATURE, &[0; 8], &[0, 1, 0, 0, 0, 2, b'h', b'i', 0xff, 0xff]].concat();
        assert_eq!(
            decoded(&binary, &options("binary"), 1).expect("valid"),
            [[Some("hi".to_owned())]]
        );
        for (input, text) in
            [(&binary[..binary.len() - 3], "binary"), (b"\"open", "csv"), (b"PGCOPY", "binary")]
        {
            assert_eq!(
                decoded(input, &options(text), 3).expect_err("cut").state(),
                SqlState::BadCopyFileFormat
            );
        }
    }
}

//! Converts text in any encoding to UTF-8.

use super::Lines;
use encoding_rs::{Encoding, UTF_8};
use encoding_rs_io::DecodeReaderBytesBuilder;
use std::io::{self, BufRead, BufReader};

/// Returns the lines of a text without its byte-order mark, and its encoding.
///
/// A byte-order mark decides, then `requested`, and then UTF-8.
///
/// # Errors
/// The reader fails, or nothing names the encoding of a text that cannot be UTF-8.
pub fn decode(
    mut source: Box<dyn BufRead + Send>,
    requested: Option<&'static Encoding>,
) -> io::Result<(Lines, &'static Encoding)> {
    let head = source.fill_buf()?;
    let named = Encoding::for_bom(head).or(requested.map(|encoding| (encoding, 0)));
    if named.is_none() && head.iter().take_while(|byte| **byte != b'\n').any(|byte| *byte == 0) {
        return Err(io::Error::other(
            "the first line has zero bytes, as in UTF-16 without a byte-order mark\nHint: save \
             the file as UTF-8, or import it with --encoding utf-16be or --encoding utf-16le",
        ));
    }
    let (encoding, mark_bytes) = named.unwrap_or((UTF_8, 0));
    source.consume(mark_bytes);
    if encoding == UTF_8 {
        return Ok((Lines::new(source), encoding));
    }
    let text = DecodeReaderBytesBuilder::new().encoding(Some(encoding)).build(source);
    Ok((Lines::transcoded(Box::new(BufReader::new(text))), encoding))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::input::Line;
    use encoding_rs::{UTF_16LE, WINDOWS_1252};
    use std::io::Cursor;

    fn first(
        bytes: &[u8],
        requested: Option<&'static Encoding>,
    ) -> io::Result<(Line, &'static str)> {
        let (mut lines, encoding) = decode(Box::new(Cursor::new(bytes.to_vec())), requested)?;
        Ok((lines.read_line()?.expect("a line"), encoding.name()))
    }

    fn utf16(text: &str, order: fn(u16) -> [u8; 2]) -> Vec<u8> {
        text.encode_utf16().flat_map(order).collect()
    }

    #[test]
    fn a_mark_decides_before_the_request() {
        let table: [(Vec<u8>, _, &str); 6] = [
            ("id,Zoë".into(), None, "UTF-8"),
            ("\u{feff}id,Zoë".into(), Some(WINDOWS_1252), "UTF-8"),
            (utf16("\u{feff}id,Zoë", u16::to_le_bytes), None, "UTF-16LE"),
            (utf16("\u{feff}id,Zoë", u16::to_be_bytes), Some(UTF_16LE), "UTF-16BE"),
            (utf16("id,Zoë", u16::to_le_bytes), Some(UTF_16LE), "UTF-16LE"),
            (b"id,Zo\xeb".into(), Some(WINDOWS_1252), "windows-1252"),
        ];
        for (bytes, requested, encoding) in table {
            let (line, found) = first(&bytes, requested).expect("it is named");
            assert_eq!((&line.text[..], line.is_damaged, found), ("id,Zoë", false, encoding));
        }
    }

    #[test]
    fn utf16_without_a_mark_is_not_guessed() {
        let refused = first(&utf16("id,Zoë", u16::to_le_bytes), None).expect_err("zero bytes");
        assert!(refused.to_string().ends_with("--encoding utf-16le"), "{refused}");
    }

    #[test]
    fn bytes_that_cannot_be_decoded_damage_their_line() {
        let is_damaged = |bytes, requested| first(bytes, requested).expect("a text").0.is_damaged;
        assert!(is_damaged(&[b'a', 0, 0x3d, 0xd8, b'b', 0], Some(UTF_16LE)));
        assert!(!is_damaged("a\u{fffd}b".as_bytes(), None));
    }
}

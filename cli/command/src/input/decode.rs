//! Converts text in any encoding to UTF-8.

use encoding_rs::{Decoder, DecoderResult, Encoding, UTF_8, UTF_16BE, UTF_16LE};
use std::io::{self, BufRead, Read};

/// Number of bytes that are decoded at a time.
const TEXT_BYTES: usize = 1 << 16;

/// Converts text to UTF-8, removes its byte-order mark, and returns the detected encoding.
///
/// A byte-order mark takes priority over `requested`. If there is neither, the first few characters
/// are used to detect UTF-16. Anything else is assumed to be UTF-8 and is not validated here.
///
/// # Errors
/// The reader fails.
pub fn decode(
    mut source: Box<dyn BufRead + Send>,
    requested: Option<&'static Encoding>,
) -> io::Result<(Box<dyn BufRead + Send>, &'static Encoding)> {
    let head = source.fill_buf()?;
    let (encoding, mark_bytes) = match Encoding::for_bom(head) {
        Some(marked) => marked,
        None => (requested.unwrap_or_else(|| guess(head)), 0),
    };
    source.consume(mark_bytes);
    if encoding == UTF_8 {
        return Ok((source, encoding));
    }
    let decoder = encoding.new_decoder_without_bom_handling();
    let text = Vec::with_capacity(TEXT_BYTES + 1);
    Ok((Box::new(Decoded { source, decoder, text, taken: 0, ended: false }), encoding))
}

/// Detects UTF-16 without a byte-order mark, using the fact that each Latin letter contains a zero
/// byte.
fn guess(head: &[u8]) -> &'static Encoding {
    match head {
        [1..=127, 0, 1..=127, 0, ..] => UTF_16LE,
        [0, 1..=127, 0, 1..=127, ..] => UTF_16BE,
        _ => UTF_8,
    }
}

/// A reader that decodes its source incrementally.
struct Decoded {
    source: Box<dyn BufRead + Send>,
    decoder: Decoder,
    /// Decoded text. The first `taken` bytes have already been read.
    text: Vec<u8>,
    taken: usize,
    ended: bool,
}

/// This byte replaces bytes that cannot be decoded. It is never part of valid UTF-8, so the line is
/// marked as damaged when it is read.
const INVALID: u8 = 0xff;

impl BufRead for Decoded {
    fn fill_buf(&mut self) -> io::Result<&[u8]> {
        while self.taken == self.text.len() && !self.ended {
            self.taken = 0;
            self.text.resize(TEXT_BYTES, 0);
            let bytes = self.source.fill_buf()?;
            let is_last = bytes.is_empty();
            let (result, read, written) =
                self.decoder.decode_to_utf8_without_replacement(bytes, &mut self.text, is_last);
            self.source.consume(read);
            self.text.truncate(written);
            match result {
                DecoderResult::InputEmpty => self.ended = is_last,
                DecoderResult::OutputFull => {}
                DecoderResult::Malformed(..) => self.text.push(INVALID),
            }
        }
        Ok(&self.text[self.taken..])
    }

    fn consume(&mut self, bytes: usize) {
        self.taken += bytes;
    }
}

impl Read for Decoded {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let read = self.fill_buf()?.read(buffer)?;
        self.consume(read);
        Ok(read)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use encoding_rs::WINDOWS_1252;
    use std::io::Cursor;

    fn text(bytes: &[u8], requested: Option<&'static Encoding>) -> (String, &'static str) {
        let source = Box::new(Cursor::new(bytes.to_vec()));
        let (mut decoded, encoding) = decode(source, requested).expect("memory can be read");
        let mut text = String::new();
        decoded.read_to_string(&mut text).expect("it is UTF-8");
        (text, encoding.name())
    }

    fn utf16(text: &str, order: fn(u16) -> [u8; 2]) -> Vec<u8> {
        text.encode_utf16().flat_map(order).collect()
    }

    #[test]
    fn the_encoding_is_recognised() {
        let little = utf16("id,Zoë", u16::to_le_bytes);
        let big = utf16("id,Zoë", u16::to_be_bytes);
        let table: [(Vec<u8>, _, &str); 6] = [
            ("id,Zoë".into(), None, "UTF-8"),
            ("\u{feff}id,Zoë".into(), Some(WINDOWS_1252), "UTF-8"),
            ([&[0xff, 0xfe], &little[..]].concat(), None, "UTF-16LE"),
            ([&[0xfe, 0xff], &big[..]].concat(), None, "UTF-16BE"),
            (little, None, "UTF-16LE"),
            (b"id,Zo\xeb".into(), Some(WINDOWS_1252), "windows-1252"),
        ];
        for (bytes, requested, encoding) in table {
            assert_eq!(text(&bytes, requested), ("id,Zoë".into(), encoding), "{bytes:?}");
        }
    }

    #[test]
    fn bytes_that_cannot_be_decoded_stay_visible() {
        let half_a_pair = [b'a', 0, 0x3d, 0xd8, b'b', 0];
        let (mut decoded, _) =
            decode(Box::new(Cursor::new(half_a_pair)), Some(UTF_16LE)).expect("memory can be read");
        let mut bytes = Vec::new();
        decoded.read_to_end(&mut bytes).expect("memory can be read");
        assert_eq!(bytes, [b'a', INVALID, b'b']);
    }

    #[test]
    fn long_texts_are_decoded_in_parts() {
        let long = "Zoë 😀\n".repeat(50_000);
        assert_eq!(text(&utf16(&long, u16::to_le_bytes), Some(UTF_16LE)).0, long);
    }
}

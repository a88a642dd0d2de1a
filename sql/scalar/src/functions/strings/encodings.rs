//! BYTES as text: hexadecimal digits, Base32 and Base64 as in RFC 4648, and UTF-8.

use crate::declarations::Declaration;
use crate::functions::{check_size, out_of_range};
use crate::{Datum, Function};
use base64::engine::DecodePaddingMode;
use base64::engine::general_purpose::{GeneralPurpose, PAD, STANDARD};
use base64::{Engine, alphabet};
use data_encoding::{BASE32, BASE32_NOPAD, Encoding};
use std::iter::repeat_n;
use std::sync::LazyLock;

pub(crate) static DECLARATIONS: &[Declaration] = {
    use crate::declarations::prelude::*;
    &[
        spanner("FROM_BASE32")
            .help(Group::Bytes, "text", "the bytes of a text in Base32")
            .example("FROM_BASE32('MFRGG===')", "b'abc'")
            .scalar(&[signature(&[String], Bytes, &FROM_BASE32)]),
        spanner("FROM_BASE64")
            .help(Group::Bytes, "text", "the bytes of a text in Base64")
            .example("FROM_BASE64('YWJj')", "b'abc'")
            .scalar(&[signature(&[String], Bytes, &FROM_BASE64)]),
        spanner("FROM_HEX")
            .help(Group::Bytes, "text", "the bytes of a hexadecimal text")
            .example("FROM_HEX('616263')", "b'abc'")
            .scalar(&[signature(&[String], Bytes, &FROM_HEX)]),
        spanner("SAFE_CONVERT_BYTES_TO_STRING")
            .help(Group::Bytes, "bytes", "the bytes as text, with � for invalid UTF-8")
            .example("SAFE_CONVERT_BYTES_TO_STRING(b'abc')", "abc")
            .scalar(&[signature(&[Bytes], String, &SAFE_CONVERT_BYTES_TO_STRING)]),
        spanner("TO_BASE32")
            .help(Group::Bytes, "bytes", "the bytes in Base32")
            .example("TO_BASE32(b'abc')", "MFRGG===")
            .scalar(&[signature(&[Bytes], String, &TO_BASE32)]),
        spanner("TO_BASE64")
            .help(Group::Bytes, "bytes", "the bytes in Base64")
            .example("TO_BASE64(b'abc')", "YWJj")
            .scalar(&[signature(&[Bytes], String, &TO_BASE64)]),
        spanner("TO_HEX")
            .help(Group::Bytes, "bytes", "the bytes in hexadecimal")
            .example("TO_HEX(b'abc')", "616263")
            .scalar(&[signature(&[Bytes], String, &TO_HEX)]),
    ]
};

/// `TO_HEX`.
pub static TO_HEX: Function = Function::new("TO_HEX", |_, of| {
    let bytes = of[0].bytes()?;
    check_size("TO_HEX", bytes.len() * 2)?;
    Ok(hex::encode(bytes).into())
});

/// `TO_HEX` for an INT64. A negative number appears as its two's complement.
pub static INTEGER_TO_HEX: Function =
    Function::new("TO_HEX", |_, of| Ok(format!("{:x}", of[0].int()?).into())).infallible();

/// `FROM_HEX`. If the number of digits is odd, the first digit is a byte of its own.
pub static FROM_HEX: Function = Function::new("FROM_HEX", |_, of| {
    let digits = of[0].bytes()?;
    let padding = &b"0"[..digits.len() % 2];
    let decoded = hex::decode([padding, digits].concat()).map(Datum::from);
    decoded.map_err(|_| out_of_range("FROM_HEX: the text has other characters than 0-9, a-f"))
});

/// `TO_BASE32`.
pub static TO_BASE32: Function = Function::new("TO_BASE32", |_, of| {
    let bytes = of[0].bytes()?;
    check_size("TO_BASE32", BASE32.encode_len(bytes.len()))?;
    Ok(BASE32.encode(bytes).into())
});

/// `FROM_BASE32`.
pub static FROM_BASE32: Function = Function::new("FROM_BASE32", |_, of| {
    let decoded = decode_base32(of[0].text()?).map(Datum::from);
    decoded.ok_or_else(|| out_of_range("FROM_BASE32: the text is not base32"))
});

/// `TO_BASE64`.
pub static TO_BASE64: Function = Function::new("TO_BASE64", |_, of| {
    let bytes = of[0].bytes()?;
    check_size("TO_BASE64", bytes.len().div_ceil(3) * 4)?;
    Ok(STANDARD.encode(bytes).into())
});

/// `FROM_BASE64`. It ignores white space and spare bits, and the padding is optional.
pub static FROM_BASE64: Function = Function::new("FROM_BASE64", |_, of| {
    static OPTIONAL_PADDING: GeneralPurpose = GeneralPurpose::new(
        &alphabet::STANDARD,
        PAD.with_decode_padding_mode(DecodePaddingMode::Indifferent)
            .with_decode_allow_trailing_bits(true),
    );
    let mut digits = of[0].bytes()?.to_vec();
    digits.retain(|byte| !byte.is_ascii_whitespace());
    let decoded = OPTIONAL_PADDING.decode(digits).map(Datum::from);
    decoded.map_err(|_| out_of_range("FROM_BASE64: the text is not base64"))
});

/// `SAFE_CONVERT_BYTES_TO_STRING`. It replaces each invalid byte, including each byte of an
/// incomplete character.
pub static SAFE_CONVERT_BYTES_TO_STRING: Function =
    Function::new("SAFE_CONVERT_BYTES_TO_STRING", |_, of| {
        let mut text = String::new();
        for part in of[0].bytes()?.utf8_chunks() {
            text.push_str(part.valid());
            text.extend(repeat_n(char::REPLACEMENT_CHARACTER, part.invalid().len()));
            check_size("SAFE_CONVERT_BYTES_TO_STRING", text.len())?;
        }
        Ok(text.into())
    });

/// Decodes a text that is padded at its end only. [`BASE32`] would also accept padding inside it.
fn decode_base32(text: &str) -> Option<Vec<u8>> {
    /// Decodes digits without padding, and ignores the unused bits of the last digit.
    static DIGITS: LazyLock<Encoding> = LazyLock::new(|| {
        let mut specification = BASE32_NOPAD.specification();
        specification.check_trailing_bits = false;
        specification.encoding().expect("Base32 is a valid encoding")
    });
    let digits = text.trim_end_matches('=');
    if text.len() != digits.len().next_multiple_of(8) {
        return None;
    }
    DIGITS.decode(digits.as_bytes()).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn texts_of_all_lengths_are_read_back() {
        let all: [(&[u8], &str); 7] = [
            (b"", ""),
            (b"f", "MY======"),
            (b"fo", "MZXQ===="),
            (b"foo", "MZXW6==="),
            (b"foob", "MZXW6YQ="),
            (b"fooba", "MZXW6YTB"),
            (b"abcde\xff", "MFRGGZDF74======"),
        ];
        for (bytes, text) in all {
            assert_eq!(BASE32.encode(bytes), text);
            assert_eq!(decode_base32(text).as_deref(), Some(bytes), "{text}");
        }
        for text in ["M", "MY", "MY=====", "my======", "M1======", "MZX=====", "========"] {
            assert_eq!(decode_base32(text), None, "{text}");
        }
    }

    #[test]
    fn unused_bits_are_ignored_and_inner_padding_is_refused() {
        assert_eq!(decode_base32("MZ======"), Some(b"f".to_vec()));
        assert_eq!(decode_base32("MY======MY======"), None);
    }
}

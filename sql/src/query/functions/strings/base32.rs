//! `TO_BASE32` and `FROM_BASE32`, as specified in RFC 4648.

use crate::query::functions::by_value::{Function, misuse, udf};
use crate::query::functions::forms::{out_of_range, unchecked};
use data_encoding::{BASE32, BASE32_NOPAD, Encoding};
use datafusion::logical_expr::ScalarUDF;
use std::sync::{Arc, LazyLock};
use tables::internal::Result;
use tables::{Type, Value};

/// Decodes digits without padding, and ignores the unused bits of the last digit.
static DIGITS: LazyLock<Encoding> = LazyLock::new(|| {
    let mut specification = BASE32_NOPAD.specification();
    specification.check_trailing_bits = false;
    specification.encoding().expect("Base32 is a valid encoding")
});

/// Looks up one of this module's functions by name.
pub(super) fn function(name: &str) -> Option<Arc<ScalarUDF>> {
    match name {
        "to_base32" => Some(udf(name, Base32::Encode)),
        "from_base32" => Some(udf(name, Base32::Decode)),
        _ => None,
    }
}

enum Base32 {
    Encode,
    Decode,
}

impl Function for Base32 {
    fn result(&self, of: &[Option<Type>]) -> Result<Type> {
        match (self, of) {
            (Base32::Encode, [None | Some(Type::Bytes(_))]) => Ok(Type::String(None)),
            (Base32::Decode, [None | Some(Type::String(_))]) => Ok(Type::Bytes(None)),
            (Base32::Encode, _) => Err(misuse("TO_BASE32", of)),
            (Base32::Decode, _) => Err(misuse("FROM_BASE32", of)),
        }
    }

    fn value(&self, of: Vec<Value>) -> Result<Value> {
        match (self, &of[0]) {
            (Base32::Encode, Value::Bytes(bytes)) => Ok(BASE32.encode(bytes).into()),
            (Base32::Decode, Value::String(text)) => match decode(text) {
                Some(bytes) => Ok(Value::Bytes(bytes)),
                None => Err(out_of_range("FROM_BASE32: the text is not base32")),
            },
            _ => Err(unchecked()),
        }
    }
}

/// Decodes a text that is padded at its end only. [`BASE32`] would also accept padding inside it.
fn decode(text: &str) -> Option<Vec<u8>> {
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
            assert_eq!(decode(text).as_deref(), Some(bytes), "{text}");
        }
        for text in ["M", "MY", "MY=====", "my======", "M1======", "MZX=====", "========"] {
            assert_eq!(decode(text), None, "{text}");
        }
    }

    #[test]
    fn unused_bits_are_ignored_and_inner_padding_is_refused() {
        assert_eq!(decode("MZ======"), Some(b"f".to_vec()));
        assert_eq!(decode("MY======MY======"), None);
    }
}

//! The notations of BYTES values. A short string can be both hexadecimal and base64.

use super::error::CellError;
use crate::file::cells::shortened;
use crate::options::BytesForm;
use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;
use sql::Value;

/// Spells bytes as a SQL literal.
pub fn literal(text: &str, form: BytesForm) -> Result<String, CellError> {
    let (bytes, name) = match form {
        BytesForm::Literal => return Ok(text.to_owned()),
        BytesForm::Base64 => (BASE64.decode(text).ok(), "base64"),
        BytesForm::Hex => (from_hex(text), "hexadecimal"),
    };
    let hint = "choose another notation with --bytes";
    let bytes = bytes.ok_or_else(|| CellError::new(format!("it is not {name}")).with_hint(hint))?;
    Ok(Value::Bytes(bytes).to_string())
}

/// The digits after `\x` or `0x`, if the text has such a prefix.
fn marked_hex(text: &str) -> Option<&str> {
    text.strip_prefix("\\x").or_else(|| text.strip_prefix("0x")).or_else(|| text.strip_prefix("0X"))
}

/// Decodes hexadecimal digits.
fn from_hex(text: &str) -> Option<Vec<u8>> {
    hex::decode(marked_hex(text).unwrap_or(text)).ok()
}

/// Whether `text` is valid padded base64.
fn is_base64(text: &str) -> bool {
    BASE64.decode(text).is_ok()
}

/// What a column's cells reveal about its notation.
#[derive(Clone, Debug, Default)]
pub struct BytesEvidence {
    /// The first cell, for error messages.
    example: Option<String>,
    /// Each of these flags is set when a cell rules out the corresponding notation. The notations
    /// are SQL literal, hexadecimal with a prefix such as `0x`, hexadecimal with or without a
    /// prefix, and base64.
    not_literal: bool,
    not_marked: bool,
    not_hex: bool,
    not_base64: bool,
    /// The first cell that ruled out all the notations that were still possible.
    odd: Option<String>,
}

impl BytesEvidence {
    pub fn add(&mut self, text: &str) {
        if text.is_empty() || self.odd.is_some() {
            return;
        }
        let is_hex = !self.not_hex && from_hex(text).is_some();
        self.not_literal |= !text.starts_with(['b', 'B']) || !text.ends_with(['\'', '"']);
        self.not_marked |= marked_hex(text).is_none();
        self.not_hex |= !is_hex;
        self.not_base64 |= !is_base64(text);
        if self.not_literal && self.not_hex && self.not_base64 {
            self.odd = Some(shortened(text));
        }
        self.example.get_or_insert_with(|| shortened(text));
    }

    pub fn form(&self) -> Result<BytesForm, String> {
        let Some(example) = &self.example else { return Ok(BytesForm::Literal) };
        if let Some(odd) = &self.odd {
            let cells = if example == odd {
                format!("'{odd}'")
            } else {
                format!("both '{example}' and '{odd}'")
            };
            return Err(format!(
                "no notation fits {cells}\n\
                 Hint: choose one with --bytes literal, --bytes base64 or --bytes hex"
            ));
        }
        match (self.not_literal, self.not_hex, self.not_base64) {
            (false, ..) => Ok(BytesForm::Literal),
            (_, true, _) => Ok(BytesForm::Base64),
            (_, _, is_clear) if is_clear || !self.not_marked => Ok(BytesForm::Hex),
            _ => Err(format!(
                "cells like '{example}' can be hexadecimal or base64\n\
                 Hint: choose one with --bytes hex or --bytes base64"
            )),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn form(cells: &[&str]) -> Result<BytesForm, String> {
        let mut evidence = BytesEvidence::default();
        cells.iter().for_each(|cell| evidence.add(cell));
        evidence.form()
    }

    #[test]
    fn the_form_fits_the_whole_column() {
        assert_eq!(form(&["", "b'a'", "B\"c\""]), Ok(BytesForm::Literal));
        assert_eq!(form(&["beef", "aGk="]), Ok(BytesForm::Base64));
        assert_eq!(form(&["\\x6869", "\\x"]), Ok(BytesForm::Hex));
        assert_eq!(form(&["0xbeefbeef"]), Ok(BytesForm::Hex));
        assert_eq!(form(&["beef", "be"]), Ok(BytesForm::Hex));
        assert_eq!(form(&[]), Ok(BytesForm::Literal));
        assert!(
            form(&["beef", "beefbeef"]).expect_err("two forms").contains("hexadecimal or base64")
        );
        assert!(form(&["aGk=", "b'a'"]).expect_err("no form").contains("and 'b'a''"));
    }
}

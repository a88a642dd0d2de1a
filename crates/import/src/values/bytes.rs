//! Detects the notation of BYTES columns in a file.
//!
//! A short string can be valid as both hexadecimal and base64. Only the whole column can settle the
//! notation, so the file is read once before the import begins.

use super::cell_parser::{Cell, CellParser, from_hex, is_base64, marked_hex, shortened};
use crate::columns::Columns;
use crate::file::rows::{ReadError, Rows, Step};
use crate::options::{BytesForm, Format};
use sql::Type;
use std::path::Path;
use std::sync::Arc;

/// Returns each column's notation. The result is meaningful only for BYTES columns.
///
/// # Errors
/// No single notation fits all of a column's cells, or two notations do.
pub fn forms(
    path: &Path,
    format: &Format,
    columns: &Arc<Columns>,
) -> Result<Vec<BytesForm>, String> {
    let all = columns.targets.len();
    if let Some(given) = format.value_format.bytes {
        return Ok(vec![given; all]);
    }
    let is_bytes = |column: usize| matches!(columns.targets[column].data_type, Type::Bytes(_));
    // A pipe can be read only once, so its columns cannot be examined first.
    let can_be_read_twice = path.metadata().is_ok_and(|metadata| metadata.is_file());
    if !can_be_read_twice || !(0..all).any(is_bytes) {
        return Ok(vec![BytesForm::Literal; all]);
    }
    let (mut rows, _) = Rows::open(path, format, columns)?;
    let parser = CellParser::new(&format.value_format);
    let mut evidence = vec![NotationEvidence::default(); all];
    loop {
        let mut visit = |column: usize, cell: Cell<'_>| {
            if is_bytes(column)
                && !parser.is_null(cell, columns.targets[column].data_type)
                && let Cell::Bare(text) | Cell::Word(text) | Cell::Quoted(text) = cell
            {
                evidence[column].add(text.trim());
            }
            Ok(())
        };
        match rows.step(&mut visit) {
            Ok(Step::End) => break,
            // Ignore rejected rows here. The import reports them later.
            Ok(Step::Row(_) | Step::Blank) | Err(ReadError::Row(_)) => {}
            Err(ReadError::File(error)) => return Err(error),
        }
    }
    let form = |(evidence, target): (&NotationEvidence, &crate::columns::Target)| {
        evidence.form().map_err(|reason| format!("column {}: {reason}", target.name))
    };
    evidence.iter().zip(&columns.targets).map(form).collect()
}

/// What a column's cells reveal about its notation.
#[derive(Clone, Debug, Default)]
struct NotationEvidence {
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

impl NotationEvidence {
    fn add(&mut self, text: &str) {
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

    fn form(&self) -> Result<BytesForm, String> {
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
        let mut evidence = NotationEvidence::default();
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

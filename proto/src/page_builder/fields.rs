//! Finds the fields of one row after the other, and says what their bytes mean.

use crate::directory::{self, part_length};
use crate::filter::{ROW_VERSION, Stored, split_cell, take_value, take_varint};
use crate::keys::{Key, Row, Value};
use crate::page::RowRef;
use crate::plant::has_fault;
use crate::plants;
use crate::reduction::{Field, Reduction};
use std::ops::Range;

/// The fields of the latest row.
pub(super) struct Fields<'r> {
    reduction: &'r Reduction,
    /// The stored value, without the other columns.
    value: Vec<u8>,
    /// Where each part lies in the key.
    parts: Vec<Range<usize>>,
    /// Where the cell of each column lies in `value`. The range of a missing one is empty.
    cells: Vec<Range<usize>>,
}

/// The bytes of a field.
#[derive(Clone, Copy)]
pub(super) enum Bytes<'f> {
    /// A tag and a value.
    Part(&'f [u8]),
    /// An id, a tag and a value, or nothing if the row lacks the column.
    Cell(&'f [u8]),
}

impl<'r> Fields<'r> {
    pub fn new(reduction: &'r Reduction) -> Fields<'r> {
        Fields { reduction, value: Vec::new(), parts: Vec::new(), cells: Vec::new() }
    }

    /// Takes the columns from a stored value. Returns `false` if it is not understood.
    #[inline]
    pub fn cut(&mut self, stored: &[u8]) -> bool {
        self.try_to_cut(stored).is_some()
    }

    fn try_to_cut(&mut self, stored: &[u8]) -> Option<()> {
        let columns = &self.reduction.columns;
        let mut rest = stored.strip_prefix(&[ROW_VERSION])?;
        self.value.clear();
        self.value.push(ROW_VERSION);
        self.cells.clear();
        for column in columns.iter().map(|column| u64::from(*column)) {
            let start = self.value.len();
            while !rest.is_empty() {
                let (id, cell, later) = split_cell(rest)?;
                if id > column {
                    break;
                }
                rest = later;
                if id == column {
                    self.value.extend_from_slice(cell);
                    break;
                }
            }
            self.cells.push(start..self.value.len());
        }
        Some(())
    }

    /// Finds the parts of a key. Returns `false` if the key belongs to another table.
    #[inline]
    pub fn split(&mut self, key: &[u8]) -> bool {
        self.parts.clear();
        let mut at = 0;
        for (head, parts) in &self.reduction.shape {
            if !key[at..].starts_with(head) {
                return false;
            }
            at += head.len();
            for _ in 0..*parts {
                let Some(length) = part_length(&key[at..]) else { return false };
                self.parts.push(at..at + length);
                at += length;
            }
        }
        at == key.len() || has_fault(plants::CHILD_COUNTED)
    }

    /// The value with only the reduction's columns.
    pub fn value(&self) -> &[u8] {
        &self.value
    }

    /// Copies the row, with only those columns.
    pub fn to_row(&self, row: RowRef<'_>) -> Row {
        let value = Value::copy_from_slice(&self.value);
        Row { key: Key::copy_from_slice(row.key), value, written: row.written }
    }

    /// A field of the row whose key was [split](Self::split).
    #[inline]
    pub fn get<'f>(&'f self, key: &'f [u8], field: Field) -> Bytes<'f> {
        let field = usize::from(field);
        match field.checked_sub(self.parts.len()) {
            None => Bytes::Part(&key[self.parts[field].clone()]),
            Some(cell) => Bytes::Cell(&self.value[self.cells[cell].clone()]),
        }
    }
}

impl<'f> Bytes<'f> {
    /// Appends bytes that are equal only for equal fields, and of which none begins with another.
    pub fn write_identity(self, to: &mut Vec<u8>) {
        let (Bytes::Part(bytes) | Bytes::Cell(bytes)) = self;
        to.push(u8::from(!bytes.is_empty()));
        to.extend_from_slice(bytes);
    }

    /// Whether the field certainly is not NULL.
    pub fn has_value(self) -> bool {
        match self {
            Bytes::Part(part) => ascending(part).0 != directory::TAG_NULL,
            Bytes::Cell(cell) => value_of(cell).is_some_and(|(tag, _)| tag != 0),
        }
    }

    /// The integer that a sum adds.
    pub fn term(self) -> Option<i128> {
        match self {
            Bytes::Part(part) => {
                let (directory::TAG_INT64, inversion) = ascending(part) else { return None };
                let bytes: [u8; 8] = part[1..].try_into().ok()?;
                Some((i64::from_be_bytes(bytes.map(|byte| byte ^ inversion)) ^ i64::MIN).into())
            }
            Bytes::Cell(cell) => match stored(cell)? {
                Stored::Integer(term) => Some(term),
                Stored::Text(_) | Stored::Other => None,
            },
        }
    }

    /// Appends bytes that sort as the value does, or inversely, and of which none begins with
    /// another. Returns `false` for NULL, a float, or a value that is not understood.
    pub fn write_order(self, is_descending: bool, to: &mut Vec<u8>) -> bool {
        use directory::{TAG_FLOAT32, TAG_FLOAT64, TAG_NULL};
        let start = to.len();
        match self {
            Bytes::Part(part) => match ascending(part) {
                (TAG_NULL | TAG_FLOAT32 | TAG_FLOAT64, _) => return false,
                (_, inversion) => to.extend(part.iter().map(|byte| byte ^ inversion)),
            },
            Bytes::Cell(cell) => match stored(cell) {
                Some(Stored::Integer(value)) => to.extend((value ^ i128::MIN).to_be_bytes()),
                Some(Stored::Text(text)) => {
                    for piece in text.split(|byte| *byte == 0) {
                        to.extend_from_slice(piece);
                        to.extend([0, 0xff]);
                    }
                    to.pop();
                    to.push(1);
                }
                Some(Stored::Other) | None => return false,
            },
        }
        if is_descending {
            to[start..].iter_mut().for_each(|byte| *byte = !*byte);
        }
        true
    }

    /// A stored value that has no other column.
    pub fn write_value(self, to: &mut Vec<u8>) {
        to.push(ROW_VERSION);
        if let Bytes::Cell(cell) = self {
            to.extend_from_slice(cell);
        }
    }
}

/// The tag of a part, and the bits by which its bytes differ from those of an ascending part.
fn ascending(part: &[u8]) -> (u8, u8) {
    let inversion = if part[0] < 0x80 { 0 } else { 0xff };
    (part[0] ^ inversion, inversion)
}

fn value_of(mut cell: &[u8]) -> Option<(u8, &[u8])> {
    take_varint(&mut cell)?;
    take_value(&mut cell)
}

fn stored(cell: &[u8]) -> Option<Stored<'_>> {
    value_of(cell).and_then(|(tag, bytes)| Stored::new(tag, bytes))
}

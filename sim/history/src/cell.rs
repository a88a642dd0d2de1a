//! Values tagged with their writer's id.

use bytes::Bytes;
use proto::TxnId;
use proto::codec::{self, CodecError};
use serde::{Deserialize, Serialize};

/// A key's value and its writer. Writer ids are unique, so each read identifies the transaction
/// that it read from.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Cell {
    /// The transaction that wrote the value.
    pub writer: TxnId,
    /// The value.
    pub value: CellValue,
}

/// The part of a value that a workload uses.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum CellValue {
    /// A balance, a counter, or any number.
    Number(i64),
    /// The ids of all transactions that appended to the key, in order. The last one wrote this
    /// cell.
    List(Vec<TxnId>),
}

impl Cell {
    /// Creates a cell with a number.
    pub fn number(writer: TxnId, number: i64) -> Cell {
        Cell { writer, value: CellValue::Number(number) }
    }

    /// Creates the cell that `writer` writes when it appends its id to a list. `before` is the cell
    /// that holds the list. `None` means a missing row, which counts as an empty list.
    pub fn append(writer: TxnId, before: Option<&Cell>) -> Cell {
        let mut list = before.and_then(|cell| cell.as_list()).unwrap_or_default().to_vec();
        list.push(writer);
        Cell { writer, value: CellValue::List(list) }
    }

    /// Returns the number, or `None` for a list.
    pub fn as_number(&self) -> Option<i64> {
        match self.value {
            CellValue::Number(number) => Some(number),
            CellValue::List(_) => None,
        }
    }

    /// Returns the list, or `None` for a number.
    pub fn as_list(&self) -> Option<&[TxnId]> {
        match &self.value {
            CellValue::Number(_) => None,
            CellValue::List(list) => Some(list),
        }
    }

    /// Encodes the cell as a row value.
    pub fn encode(&self) -> Bytes {
        Bytes::from(codec::encode(self))
    }

    /// Decodes a cell.
    ///
    /// # Errors
    /// Fails if the bytes are not a valid cell, which means that the store returned a value that no
    /// workload wrote.
    pub fn decode(bytes: &[u8]) -> Result<Cell, CodecError> {
        codec::decode(bytes)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bytes_keep_everything() {
        let first = TxnId { client: 7, seq: 1 };
        let second = TxnId { client: 9, seq: 2 };
        let appended = Cell::append(second, Some(&Cell::append(first, None)));
        assert_eq!(appended.as_list(), Some(&[first, second][..]));
        for cell in [Cell::number(first, -3), appended] {
            assert_eq!(Cell::decode(&cell.encode()), Ok(cell));
        }
        assert!(Cell::decode(b"").is_err() && Cell::decode(b"nobody wrote this").is_err());
    }
}

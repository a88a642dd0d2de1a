//! Reductions, with which a server sends less of a snapshot's rows: only some columns, totals,
//! the first rows in an order (R13), or the nearest ones (N9).
//!
//! Like a [filter](crate::filter), a reduction needs no schema. A server folds a row only if it
//! understands all that the fold uses. It sends any other row, and the client treats that as ever.
//!
//! A fold names *fields*. These are the parts of the key, and then the reduction's columns:
//!
//! ```text
//!   key    head part part head part        value    01 cell cell cell cell
//!   field       0    1         2                       3         4            columns: two of four
//! ```

use crate::codec::{self, CodecError};
use crate::keys::{Key, Value};
use crate::vectors::Query;
use serde::{Deserialize, Serialize};

/// A reduced page ends when the server has examined this many bytes.
pub const EXAMINED_BYTES_MAX: usize = 4 << 20;
/// The most totals, and the most fields of an order.
pub const FOLDED_MAX: usize = 64;
/// The most rows that a fold of the nearest ones keeps for certain.
pub const NEAREST_MAX: usize = 8_192;
/// The most fields, and the most tables in a key.
const FIELDS_MAX: usize = 4_096;
/// The first byte of a [`Folded`] value. No stored row begins with it.
const FOLDED: u8 = 0xf0;

/// The position of a field; see the [module documentation](self).
pub type Field = u16;

/// What a client needs of the rows of one table or index.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Reduction {
    /// The form of its keys: for each table on its path, some fixed bytes and a number of parts.
    /// Keys of another form belong to interleaved tables.
    pub shape: Vec<(Key, u8)>,
    /// The ids of the columns to send, in ascending order.
    pub columns: Vec<u32>,
    /// What becomes of the rows that certainly pass the read's filter.
    pub fold: Option<Fold>,
}

/// A way to send fewer rows. It applies to each page by itself.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Fold {
    /// Rows with equal bytes in the fields `same` become one [`Folded`] row.
    Totals {
        /// The fields that tell groups apart.
        same: Vec<Field>,
        /// What the client computes for each group.
        totals: Vec<(Total, Field)>,
    },
    /// A row is left out if `rows` others precede it. Of equal rows, the earlier one precedes.
    First {
        /// The fields, each with whether its order descends.
        order: Vec<(Field, bool)>,
        /// The number of rows that the client keeps.
        rows: u32,
    },
    /// A row is left out if `rows` others are certainly nearer.
    Nearest {
        /// The field with the vector, or with its code.
        field: Field,
        /// What they are near to.
        query: Query,
        /// The number of rows that the client keeps.
        rows: u32,
    },
}

/// What a server computes from one field of a group.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Total {
    /// Nothing, but the field is NULL in all rows of a group or in none.
    Count,
    /// The sum of an INT64, or of a NUMERIC outside the key.
    Sum,
    /// The least value.
    Min,
    /// The greatest value.
    Max,
}

/// Several rows of a page. They take the place, and the key, of the first.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Folded {
    /// The value of the first row.
    pub first: Value,
    /// The number of rows, with the first.
    pub rows: u32,
    /// The result of each total.
    pub totals: Vec<Subtotal>,
}

/// One total of the rows in a [`Folded`] row.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Subtotal {
    /// For this total, every row counts as the first does.
    Same,
    /// The sum of the stored integers.
    Sum(i128),
    /// A key and a value that have the least or the greatest field.
    Extreme(Key, Value),
}

impl Reduction {
    /// The number of parts in a key.
    pub fn parts(&self) -> usize {
        self.shape.iter().map(|(_, parts)| usize::from(*parts)).sum()
    }

    /// Whether a client may send this.
    pub fn is_valid(&self) -> bool {
        let fields = self.parts() + self.columns.len();
        let exists = |field: &Field| usize::from(*field) < fields;
        let fits = |fold: &Fold| match fold {
            Fold::Totals { same, totals } => {
                let mut named = same.iter().chain(totals.iter().map(|(_, field)| field));
                same.is_sorted_by(|a, b| a < b) && totals.len() <= FOLDED_MAX && named.all(exists)
            }
            Fold::First { order, rows } => {
                *rows > 0 && order.len() <= FOLDED_MAX && order.iter().all(|key| exists(&key.0))
            }
            Fold::Nearest { field, rows, .. } => {
                (1..=NEAREST_MAX).contains(&(*rows as usize)) && exists(field)
            }
        };
        fields.max(self.shape.len()) <= FIELDS_MAX
            && self.columns.is_sorted_by(|a, b| a < b)
            && self.fold.as_ref().is_none_or(fits)
    }
}

impl Folded {
    /// The value that stands for these rows in a page.
    pub fn encode(&self) -> Vec<u8> {
        codec::encode_as(FOLDED, self)
    }

    /// Reads a value of a page. Returns `None` if it is one row.
    ///
    /// # Errors
    /// The value is damaged.
    pub fn decode(value: &[u8]) -> Result<Option<Folded>, CodecError> {
        if value.first() != Some(&FOLDED) {
            return Ok(None);
        }
        let folded: Folded = codec::decode_as(FOLDED, value)?;
        if !(1..=EXAMINED_BYTES_MAX).contains(&(folded.rows as usize)) {
            return Err(CodecError::Malformed(format!("{} folded rows", folded.rows)));
        }
        Ok(Some(folded))
    }
}

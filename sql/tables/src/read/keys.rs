//! Derives key ranges from equality conditions on the leading key columns, followed by a range on
//! the next column.
//!
//! ```text
//! PRIMARY KEY (a, b, c)
//! a = 1 AND b IN (2, 3) AND c = 4      points (1,2,4), (1,3,4)
//! a = 1 AND b > 2                      one range inside prefix (1)
//! b = 2                                the whole table
//! ```

use super::constraint::{Constraint, Constraints};
use crate::catalog::Path;
use crate::encoding::key::KeyLayout;
use crate::value::Value;
use proto::keys::prefix_end;
use proto::{Key, KeyRange};
use std::collections::BTreeSet;

/// The maximum number of keys that a scan reads individually. Larger key sets are read as ranges.
const POINTS_MAX: usize = 4_096;

/// The keys that a scan reads.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum KeySet {
    /// These keys, in ascending order.
    Points(Vec<Key>),
    /// These ranges, in ascending order and disjoint.
    Ranges(Vec<KeyRange>),
}

/// Returns the keys in a path that a scan must read to find all rows that satisfy the constraints.
pub fn keys(path: &Path, known: &Constraints) -> KeySet {
    let mut prefixes: Vec<Vec<Value>> = vec![Vec::new()];
    for (part, column) in path.parts().iter().enumerate() {
        let Some(known) = known.get(column) else { return ranges(path, &prefixes, None) };
        match &known.among {
            Some(values) if prefixes.len().saturating_mul(values.len()) <= POINTS_MAX => {
                let longer = |prefix: &Vec<Value>, value: &Value| {
                    prefix.iter().chain([value]).cloned().collect::<Vec<Value>>()
                };
                prefixes = prefixes
                    .iter()
                    .flat_map(|prefix| values.iter().map(move |value| longer(prefix, value)))
                    .collect();
            }
            Some(_) => return ranges(path, &prefixes, None),
            None => return ranges(path, &prefixes, Some((part, known))),
        }
    }
    let points: BTreeSet<Key> =
        prefixes.iter().filter_map(|prefix| path.layout().encode(prefix).ok()).collect();
    KeySet::Points(points.into_iter().collect())
}

fn ranges(path: &Path, prefixes: &[Vec<Value>], next: Option<(usize, &Constraint)>) -> KeySet {
    let mut ranges = BTreeSet::new();
    for prefix in prefixes {
        let bytes = path.layout().encode_prefix(prefix);
        let range = match next {
            Some((part, known)) => narrowed(&bytes, path.layout(), part, known),
            None => KeyRange::prefix(&bytes),
        };
        if !range.is_empty() {
            ranges.insert(range);
        }
    }
    KeySet::Ranges(ranges.into_iter().collect())
}

/// Returns the range of keys that begin with `prefix`, and whose next column satisfies the bounds.
fn narrowed(prefix: &[u8], layout: &KeyLayout, part: usize, known: &Constraint) -> KeyRange {
    let desc = layout.is_desc(part);
    let mut range = KeyRange::prefix(prefix);
    // A `DESC` column sorts its largest values first.
    let (first, last) =
        if desc { (&known.upper, &known.lower) } else { (&known.lower, &known.upper) };
    let key_of = |value: &Value| {
        let mut key = prefix.to_vec();
        layout.append(&mut key, part, value, desc);
        key
    };
    if let Some((value, inclusive)) = first {
        let key = key_of(value);
        range.start = if *inclusive { Key::from(key) } else { prefix_end(&key) };
    }
    if let Some((value, inclusive)) = last {
        let key = key_of(value);
        range.end = if *inclusive { prefix_end(&key) } else { Key::from(key) };
    }
    range
}

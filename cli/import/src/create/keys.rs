//! Finds the column that becomes the key of a new table.

use super::distinct::Distinct;
use crate::batches::hash_of;
use crate::columns::{Columns, Matched};
use sql::{Type, Value};
use std::io;

/// The columns that can still be the key, best first.
pub struct KeySearch(Vec<Candidate>);

struct Candidate {
    column: usize,
    /// The last value, while the values ascend. NULL before the first.
    highest: Option<Value>,
    /// `None` if the values must ascend.
    distinct: Option<Distinct>,
}

/// A column whose values are unique and never NULL.
#[derive(Clone, Copy)]
pub struct FoundKey {
    pub column: usize,
    pub ascends: bool,
}

impl KeySearch {
    /// With `keeps_order`, a key must be named like one, and ascend.
    pub fn new(table: &Columns, keeps_order: bool) -> KeySearch {
        let targets = &table.targets;
        let may_be_key = |column: &usize| {
            use Type::{Date, Int64, String, Timestamp, Uuid};
            matches!(targets[*column].data_type, Int64 | String(_) | Uuid | Date | Timestamp)
                && (!keeps_order || is_named_key(&targets[*column].name, &table.table))
        };
        let candidate = |column| Candidate {
            column,
            highest: Some(Value::Null),
            distinct: (!keeps_order).then(Distinct::default),
        };
        let mut all: Vec<Candidate> =
            (0..targets.len()).filter(may_be_key).map(candidate).collect();
        all.sort_by_key(|of| targets[of.column].name != "id");
        KeySearch(all)
    }

    pub fn add(&mut self, matched: &Matched, values: &[Value]) -> io::Result<()> {
        for index in (0..self.0.len()).rev() {
            let candidate = &mut self.0[index];
            let given = matched.written.iter().position(|column| *column == candidate.column);
            if !candidate.accepts(given.map_or(&Value::Null, |given| &values[given]))? {
                self.0.remove(index);
            }
        }
        Ok(())
    }

    pub fn finish(self) -> io::Result<Option<FoundKey>> {
        for Candidate { column, highest, distinct } in self.0 {
            if highest.is_some() || distinct.map_or(Ok(false), Distinct::finish)? {
                return Ok(Some(FoundKey { column, ascends: highest.is_some() }));
            }
        }
        Ok(None)
    }
}

impl Candidate {
    /// Whether the column can still be the key. A text must be short enough to be a name.
    fn accepts(&mut self, value: &Value) -> io::Result<bool> {
        if value.is_null() || matches!(value, Value::String(text) if text.len() > 255) {
            return Ok(false);
        }
        self.highest =
            self.highest.take().filter(|last| precedes(last, value)).map(|_| value.clone());
        let Some(distinct) = &mut self.distinct else { return Ok(self.highest.is_some()) };
        distinct.add(hash_of(std::slice::from_ref(value)))?;
        Ok(!distinct.has_failed())
    }
}

fn precedes(one: &Value, other: &Value) -> bool {
    match (one, other) {
        (Value::Int64(one), Value::Int64(other)) => one < other,
        (Value::String(one), Value::String(other)) => one < other,
        (Value::Uuid(one), Value::Uuid(other)) => one < other,
        (Value::Date(one), Value::Date(other)) => one < other,
        (Value::Timestamp(one), Value::Timestamp(other)) => one < other,
        _ => one.is_null(),
    }
}

/// Accepts `id` and `order_id`, and `orderid` in the table `orders`.
fn is_named_key(name: &str, table: &str) -> bool {
    let mut stems =
        ["id", "key", "pk", "uuid"].into_iter().filter_map(|end| name.strip_suffix(end));
    stems.any(|stem| stem.is_empty() || stem.ends_with('_') || stem == table.trim_end_matches('s'))
}

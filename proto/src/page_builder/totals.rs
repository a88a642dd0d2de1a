//! Folds the rows of a page into groups, with their counts, sums, minima and maxima.
//!
//! A total is computed only from values that the server understands. Any other value, and the lack
//! of one, becomes part of the group's identity. So the first row speaks for all rows in it.

use super::fields::{Bytes, Fields};
use crate::keys::Row;
use crate::page::RowRef;
use crate::plant::has_fault;
use crate::plants;
use crate::reduction::{Field, Folded, Subtotal, Total};
use foldhash::fast::FixedState;
use indexmap::IndexSet;

/// In an identity, this stands for any value that its total understands.
const UNDERSTOOD: u8 = 2;

pub(super) struct Totals<'r> {
    same: &'r [Field],
    totals: &'r [(Total, Field)],
    /// The identities of the groups. The page's size bounds the cost of collisions.
    index: IndexSet<Vec<u8>, FixedState>,
    groups: Vec<Group>,
    bytes: usize,
    /// The group key of the latest row, and its term for each total.
    identity: Vec<u8>,
    terms: Vec<Term>,
}

struct Group {
    first: Row,
    rows: u32,
    states: Vec<State>,
}

#[derive(Default)]
struct Term {
    is_understood: bool,
    integer: i128,
    /// Bytes that are least for the minimum or the maximum.
    order: Vec<u8>,
}

/// One total of a group.
#[derive(Default)]
struct State {
    is_understood: bool,
    sum: i128,
    /// The extreme so far: as in [`Term`], and as a key and a stored value.
    order: Vec<u8>,
    key: Vec<u8>,
    value: Vec<u8>,
}

impl<'r> Totals<'r> {
    pub fn new(same: &'r [Field], totals: &'r [(Total, Field)]) -> Totals<'r> {
        Totals {
            same,
            totals,
            index: IndexSet::default(),
            groups: Vec::new(),
            bytes: 0,
            identity: Vec::new(),
            terms: totals.iter().map(|_| Term::default()).collect(),
        }
    }

    /// The number of groups, and their size in bytes.
    pub fn size(&self) -> (usize, usize) {
        (self.groups.len(), self.bytes)
    }

    /// Adds a row to its group. Returns `false` if a sum would overflow.
    pub fn take(&mut self, row: RowRef<'_>, fields: &Fields<'_>) -> bool {
        self.examine(row.key, fields);
        let number = self.index.get_index_of(&self.identity).unwrap_or(self.groups.len());
        if number == self.groups.len() {
            let first = fields.to_row(row);
            self.bytes +=
                first.key.len() + first.value.len() + size_of::<i128>() * self.terms.len();
            let states = self.terms.iter().map(|_| State::default()).collect();
            self.groups.push(Group { first, rows: 0, states });
            self.index.insert(self.identity.clone());
        }
        let group = &mut self.groups[number];
        let overflows =
            |(state, term): (&State, &Term)| state.sum.checked_add(term.integer).is_none();
        if group.states.iter().zip(&self.terms).any(overflows) {
            return false;
        }
        for ((state, term), (_, field)) in group.states.iter_mut().zip(&self.terms).zip(self.totals)
        {
            state.is_understood |= term.is_understood;
            state.sum += term.integer;
            if !term.order.is_empty() && (state.order.is_empty() || term.order < state.order) {
                self.bytes -= state.key.len() + state.value.len();
                state.improve(term, row.key, fields.get(row.key, *field));
                self.bytes += state.key.len() + state.value.len();
            }
        }
        group.rows += 1;
        true
    }

    /// Computes the identity and the terms of a row.
    fn examine(&mut self, key: &[u8], fields: &Fields<'_>) {
        self.identity.clear();
        for field in self.same {
            fields.get(key, *field).write_identity(&mut self.identity);
        }
        for (term, (total, field)) in self.terms.iter_mut().zip(self.totals) {
            let bytes = fields.get(key, *field);
            term.read(*total, bytes);
            if term.is_understood || has_fault(plants::MISSING_CELL_FOLDED) {
                self.identity.push(UNDERSTOOD);
            } else {
                bytes.write_identity(&mut self.identity);
            }
        }
    }

    /// One row for each group.
    pub fn into_rows(self) -> Vec<Row> {
        let row = |Group { first, rows, states }: Group| {
            if rows == 1 {
                return first;
            }
            let totals = states.into_iter().zip(self.totals);
            let totals = totals.map(|(state, (total, _))| state.finish(*total)).collect();
            Row { value: Folded { first: first.value, rows, totals }.encode().into(), ..first }
        };
        self.groups.into_iter().map(row).collect()
    }
}

impl Term {
    fn read(&mut self, total: Total, bytes: Bytes<'_>) {
        self.order.clear();
        self.is_understood = match total {
            Total::Count => bytes.has_value(),
            Total::Sum => {
                let integer = bytes.term();
                self.integer = integer.unwrap_or(0);
                integer.is_some()
            }
            Total::Min | Total::Max => bytes.write_order(total == Total::Max, &mut self.order),
        };
    }
}

impl State {
    fn improve(&mut self, term: &Term, key: &[u8], bytes: Bytes<'_>) {
        self.order.clone_from(&term.order);
        key.clone_into(&mut self.key);
        self.value.clear();
        bytes.write_value(&mut self.value);
    }

    fn finish(self, total: Total) -> Subtotal {
        match total {
            _ if !self.is_understood => Subtotal::Same,
            Total::Count => Subtotal::Same,
            Total::Sum => Subtotal::Sum(self.sum),
            Total::Min | Total::Max => Subtotal::Extreme(self.key.into(), self.value.into()),
        }
    }
}

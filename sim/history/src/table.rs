//! A compact table representation of a history, which scales to millions of transactions.
//!
//! Each transaction is a row. Keys and attempts are numbered in order of first use. Reads and
//! writes are small entries in two long lists. The [`Operation`]s take several times as much
//! memory, and the table does not refer to them, so the caller can drop each one after adding it.

use crate::{Cell, CellValue, Ending, Kind, Operation};
use bytes::Bytes;
use proto::TxnId;
use std::collections::HashMap;
use std::ops::Range;
use thiserror::Error;

/// Means "no transaction". Either the read found no value, or the writer is not in the history.
pub(crate) const NONE: u32 = u32::MAX;
/// The value of [`Row::time`] for a transaction that is not known to have committed.
pub(crate) const NEVER: u64 = u64::MAX;

/// The error returned if two writing transactions in a history have the same id (X9).
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[error("transaction {0} occurs twice")]
pub struct Twice(pub TxnId);

/// All transactions, in the order in which they were added.
#[derive(Default)]
pub(crate) struct Table {
    pub rows: Vec<Row>,
    /// Whether read-write transactions have only snapshot isolation.
    pub permits_skew: bool,
    reads: Vec<Read>,
    writes: Vec<Write>,
    /// Elements of all written lists, as attempt numbers.
    elements: Vec<u32>,
    pub keys: Vec<Bytes>,
    pub attempts: Vec<TxnId>,
    /// Maps each attempt to its transaction's row, or to [`NONE`] if it wrote nothing.
    authors: Vec<u32>,
    // These maps are never iterated, so their order has no effect.
    numbers_of_keys: HashMap<Bytes, u32>,
    numbers_of_attempts: HashMap<TxnId, u32>,
}

/// A transaction.
#[derive(Clone, Debug)]
pub(crate) struct Row {
    pub client: u32,
    pub attempt: u32,
    pub began_ns: u64,
    pub ended_ns: u64,
    /// The transaction's timestamp plus one, or [`NEVER`]. Adding one leaves time 0 free to mean
    /// "before all versions".
    pub time: u64,
    pub kind: Kind,
    pub ending: TransactionState,
    reads: u32,
    writes: u32,
}

/// The outcome of a transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum TransactionState {
    /// The client knows that the transaction committed, or that its read succeeded.
    Committed,
    /// The client does not know the outcome, but the transaction must have committed because
    /// another transaction read one of its writes. [`Row::time`] is a guess.
    ReadFrom,
    /// The client does not know the outcome, and no other transaction read any of this
    /// transaction's writes.
    Unknown,
    /// The transaction was rolled back.
    Aborted,
}

/// A read of one key.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Read {
    pub key: u32,
    /// The attempt that wrote the value, or [`NONE`] for a missing row.
    pub writer: u32,
    pub value: Value,
}

/// A write to one key.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Write {
    pub key: u32,
    pub value: Value,
    /// For a list, the index of its first element in `Table::elements`.
    elements: u32,
}

/// A value. Lists are reduced to a length and a hash.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Value {
    /// The row does not exist.
    Absent,
    Number(i64),
    List {
        length: u32,
        print: u64,
    },
}

impl Row {
    /// Returns whether the transaction committed, as far as is known.
    pub fn committed(&self) -> bool {
        matches!(self.ending, TransactionState::Committed | TransactionState::ReadFrom)
    }
}

impl Table {
    /// Adds a transaction.
    pub fn add(&mut self, op: &Operation) -> Result<(), Twice> {
        let attempt = self.number_of_attempt(op.txn);
        let number = count(self.rows.len());
        if !op.writes.is_empty() {
            let author = &mut self.authors[attempt as usize];
            if *author != NONE {
                return Err(Twice(op.txn));
            }
            *author = number;
        }
        let (time, ending) = match op.ending {
            Ending::At(at) => {
                (at.micros().saturating_add(1).min(NEVER - 1), TransactionState::Committed)
            }
            Ending::Unknown => (NEVER, TransactionState::Unknown),
            Ending::Nothing => (NEVER, TransactionState::Aborted),
        };
        self.rows.push(Row {
            client: op.client,
            attempt,
            began_ns: op.began_ns,
            ended_ns: op.ended_ns,
            time,
            kind: op.kind,
            ending,
            reads: count(self.reads.len()),
            writes: count(self.writes.len()),
        });
        for (key, cell) in &op.reads {
            let key = self.number_of_key(key);
            let writer = cell.as_ref().map_or(NONE, |cell| self.number_of_attempt(cell.writer));
            let value = cell.as_ref().map_or(Value::Absent, |cell| self.value(cell));
            // A transaction's reads of its own writes say nothing about other transactions.
            if writer != attempt || op.writes.is_empty() {
                self.reads.push(Read { key, writer, value });
            }
        }
        for (key, cell) in &op.writes {
            let key = self.number_of_key(key);
            let value = self.value(cell);
            let elements = count(self.elements.len());
            for element in cell.as_list().unwrap_or_default() {
                let element = self.number_of_attempt(*element);
                self.elements.push(element);
            }
            self.writes.push(Write { key, value, elements });
        }
        let own = self.writes_of(number as usize);
        self.writes[own].sort_unstable_by_key(|write| write.key);
        Ok(())
    }

    /// Whether no other write of a key may lie between a transaction's read of it and its timestamp.
    pub fn reads_newest(&self, row: u32, key: u32) -> bool {
        !self.permits_skew
            || self.rows[row as usize].kind != Kind::ReadWrite
            || self.written(row, key).is_some()
    }

    fn number_of_key(&mut self, key: &Bytes) -> u32 {
        if let Some(number) = self.numbers_of_keys.get(key) {
            return *number;
        }
        // Copy the key. It may be a slice of a long message, which would otherwise stay in memory.
        let own = Bytes::copy_from_slice(key);
        let number = count(self.keys.len());
        self.keys.push(own.clone());
        self.numbers_of_keys.insert(own, number);
        number
    }

    fn number_of_attempt(&mut self, txn: TxnId) -> u32 {
        let number =
            *self.numbers_of_attempts.entry(txn).or_insert_with(|| count(self.attempts.len()));
        if number as usize == self.attempts.len() {
            self.attempts.push(txn);
            self.authors.push(NONE);
        }
        number
    }

    fn value(&mut self, cell: &Cell) -> Value {
        match &cell.value {
            CellValue::Number(number) => Value::Number(*number),
            CellValue::List(list) => {
                let attempts = list.iter().map(|txn| self.number_of_attempt(*txn));
                Value::List { length: count(list.len()), print: attempts.fold(EMPTY, longer) }
            }
        }
    }

    fn reads_of(&self, row: usize) -> Range<usize> {
        let end = self.rows.get(row + 1).map_or(self.reads.len(), |next| next.reads as usize);
        self.rows[row].reads as usize..end
    }

    fn writes_of(&self, row: usize) -> Range<usize> {
        let end = self.rows.get(row + 1).map_or(self.writes.len(), |next| next.writes as usize);
        self.rows[row].writes as usize..end
    }

    /// Returns the transaction's reads, except reads of values that it wrote itself.
    pub fn reads(&self, row: u32) -> &[Read] {
        &self.reads[self.reads_of(row as usize)]
    }

    /// Returns a transaction's writes, sorted by key number.
    pub fn writes(&self, row: u32) -> &[Write] {
        &self.writes[self.writes_of(row as usize)]
    }

    /// Returns the transaction's write to `key`, with its index among all writes in the table.
    pub fn written(&self, row: u32, key: u32) -> Option<(usize, &Write)> {
        let own = self.writes_of(row as usize);
        let index = self.writes[own.clone()].binary_search_by_key(&key, |write| write.key).ok()?;
        Some((own.start + index, &self.writes[own.start + index]))
    }

    /// Returns the total number of writes.
    pub fn write_count(&self) -> usize {
        self.writes.len()
    }

    /// Returns the elements of a written list, as attempt numbers.
    pub fn list(&self, write: &Write) -> &[u32] {
        match write.value {
            Value::List { length, .. } => {
                &self.elements[write.elements as usize..][..length as usize]
            }
            Value::Absent | Value::Number(_) => &[],
        }
    }

    /// Returns an attempt's row, or [`NONE`] if the attempt wrote nothing.
    pub fn author(&self, attempt: u32) -> u32 {
        if attempt == NONE { NONE } else { self.authors[attempt as usize] }
    }

    /// Returns whether the transaction wrote nothing.
    pub fn read_only(&self, row: u32) -> bool {
        self.writes_of(row as usize).is_empty()
    }

    /// Returns the time of the version that a read saw, or zero for a missing row. Returns `None`
    /// if no committed transaction wrote that value to the key.
    pub fn seen(&self, read: &Read) -> Option<u64> {
        if read.writer == NONE {
            return Some(0);
        }
        let author = self.author(read.writer);
        let row = self.rows.get(author as usize).filter(|row| row.committed())?;
        let (_, write) = self.written(author, read.key)?;
        (write.value == read.value).then_some(row.time)
    }

    /// Returns the range of all row indexes.
    pub fn all(&self) -> Range<u32> {
        0..count(self.rows.len())
    }
}

/// The hash of an empty list.
pub(crate) const EMPTY: u64 = 0x243f_6a88_85a3_08d3;

/// Returns the hash of a list after `element` is appended, given its current hash `print`.
pub(crate) fn longer(print: u64, element: u32) -> u64 {
    let mixed = (print ^ u64::from(element)).wrapping_mul(0x9e37_79b9_7f4a_7c15);
    mixed ^ mixed >> 29
}

fn count(length: usize) -> u32 {
    u32::try_from(length).ok().filter(|n| *n != NONE).expect("the history has too many entries")
}

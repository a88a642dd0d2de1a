//! The tables as plain maps, and the comparison of the recorded answers with theirs.

use super::columns::Forum;
use super::statements::{Arguments, REFUSED, Rows, Statement, TOTAL};
use super::streams::Shelf;
use super::upserts::Club;
use super::vectors::Field;
use sim::history::Violation;
use std::collections::BTreeMap;
use truetime::Timestamp;

/// The owners are numbered from 0, and so are the accounts that may exist.
pub const OWNERS: i64 = 4;
pub const ACCOUNTS: i64 = 10;
/// The number of accounts at the start, and the units in each.
const OPENED: i64 = 6;
const UNITS: i64 = 2;

/// The rows of the tables of all drills.
#[derive(Clone)]
pub struct Model {
    /// The city of each owner.
    pub cities: BTreeMap<i64, i64>,
    pub accounts: BTreeMap<i64, Account>,
    pub forum: Forum,
    pub club: Club,
    pub shelf: Shelf,
    pub field: Field,
}

#[derive(Clone, Copy)]
pub struct Account {
    pub owner: i64,
    pub units: i64,
}

/// A committed transaction or a snapshot.
pub struct Entry {
    pub at: Timestamp,
    pub is_snapshot: bool,
    pub steps: Vec<Step>,
}

/// A statement with the answer of the database. A change answers with its count of rows.
pub struct Step {
    pub statement: &'static Statement,
    pub arguments: Arguments,
    pub answer: Rows,
    /// Whether the transaction then returned to a savepoint before the statement.
    pub is_undone: bool,
}

impl Model {
    /// The rows before the first transaction.
    pub fn opening() -> Model {
        let account = |id| (id, Account { owner: id % OWNERS, units: UNITS });
        Model {
            cities: (0..OWNERS).map(|owner| (owner, owner % 2)).collect(),
            accounts: (0..OPENED).map(account).collect(),
            forum: Forum::opening(),
            club: Club::default(),
            shelf: Shelf::opening(),
            field: Field::default(),
        }
    }

    /// The ids and units of an owner's accounts.
    pub fn owned_by(&self, owner: i64) -> impl Iterator<Item = (i64, i64)> {
        let own = self.accounts.iter().filter(move |(_, account)| account.owner == owner);
        own.map(|(id, account)| (*id, account.units))
    }

    /// Changes the accounts for which `change` returns true, and counts them.
    pub fn update(&mut self, mut change: impl FnMut(i64, &mut Account) -> bool) -> usize {
        self.accounts.iter_mut().map(|(id, account)| usize::from(change(*id, account))).sum()
    }
}

impl Entry {
    fn has_written(&self) -> bool {
        let mut kept = self.steps.iter().filter(|step| !step.is_undone);
        kept.any(|step| {
            step.statement.is_change() && ![vec![vec![0]], REFUSED].contains(&step.answer)
        })
    }
}

/// Runs all entries on the model in the order of their timestamps, and compares the answers.
///
/// # Errors
/// The first answer that differs.
pub fn check(entries: &mut [Entry]) -> Result<(), Violation> {
    conservation(entries)?;
    // A reader sees the writes at its timestamp. Writers with one timestamp do not conflict.
    entries.sort_by_key(|entry| (entry.at, !entry.has_written()));
    let mut model = Model::opening();
    for entry in entries {
        for Step { statement, arguments, answer, is_undone } in &entry.steps {
            let before = is_undone.then(|| model.clone());
            let expected = (statement.model)(&mut model, *arguments);
            model = before.unwrap_or(model);
            if *answer == expected {
                continue;
            }
            let reader = if entry.is_snapshot { "snapshot" } else { "transaction" };
            let seen = format!(
                "the {reader} at {} µs ran\n{}\nwith {arguments:?}\nand got {answer:?}\nbut the \
                 model has {expected:?}",
                entry.at.micros(),
                statement.sql,
            );
            return Err(Violation::new("model", "X1", seen));
        }
    }
    Ok(())
}

/// Checks every total. This needs no timestamps.
fn conservation(entries: &[Entry]) -> Result<(), Violation> {
    let steps = entries.iter().flat_map(|entry| &entry.steps);
    let mut totals = steps.filter(|step| step.statement.sql == TOTAL).map(|step| &step.answer);
    totals.find(|total| **total != [[OPENED * UNITS]]).map_or(Ok(()), |total| {
        let seen = format!("the accounts hold {total:?} units, not {}", OPENED * UNITS);
        Err(Violation::new("conservation", "X6", seen))
    })
}

#[cfg(test)]
mod tests {
    use super::super::statements::{CHANGES, QUERIES};
    use super::*;

    /// An entry with the answer that `model` gives.
    fn entry(micros: u64, statement: &'static Statement, model: &mut Model) -> Entry {
        let arguments = Arguments { owner: 0, source: 0, target: 1 };
        let answer = (statement.model)(model, arguments);
        let steps = vec![Step { statement, arguments, answer, is_undone: false }];
        Entry { at: Timestamp::from_micros(micros), is_snapshot: !statement.is_change(), steps }
    }

    fn checker_of(entries: &mut [Entry]) -> Option<&'static str> {
        check(entries).err().map(|violation| violation.checker)
    }

    #[test]
    fn a_read_must_see_the_writes_up_to_its_timestamp() {
        let read_at = |micros| {
            let model = &mut Model::opening();
            let transfer = entry(10, &CHANGES[0], model);
            checker_of(&mut [entry(micros, &QUERIES[0], model), transfer])
        };
        assert_eq!([9, 10, 11].map(read_at), [Some("model"), None, None]);
    }

    #[test]
    fn lost_units_are_noticed() {
        let total = QUERIES.iter().find(|query| query.sql == TOTAL).unwrap();
        let model = &mut Model::opening();
        model.accounts.remove(&0);
        assert_eq!(checker_of(&mut [entry(1, total, model)]), Some("conservation"));
    }
}

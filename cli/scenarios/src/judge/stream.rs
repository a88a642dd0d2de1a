//! Compares the records of a change stream with the states of the model.

use super::Judge;
use super::model::{Row, Verb};
use super::records::{RowChange, StreamBatch};
use sim::history::Violation;
use std::collections::BTreeSet;

impl Judge<'_> {
    pub(super) fn check_batch(&self, batch: &StreamBatch) -> Result<(), Violation> {
        let wrong = |text: &str| Err(Violation::new("stream", "F10", format!("{text}: {batch:?}")));
        let (before, after) = (self.tables_at(batch.after), self.tables_at(batch.at));
        if batch.at <= batch.after
            || self.states.range(batch.after..batch.at).any(|(_, state)| state != before)
        {
            return wrong("a commit is missing or repeated before this batch");
        }
        let mut reported = BTreeSet::new();
        for change @ RowChange { key, .. } in &batch.changes {
            let rows = [before.get(key), after.get(key)];
            let verb = match rows {
                [None, None] => None,
                _ if !self.written.contains(&(batch.at, *key)) => None,
                [Some(_), None] => Some(Verb::Delete),
                [Some(_), Some(_)] if !self.deleted.contains(&(batch.at, *key)) => {
                    Some(Verb::Update)
                }
                [_, Some(_)] => Some(Verb::Insert),
            };
            if !reported.insert(key)
                || verb != Some(change.verb)
                || !has_values(change, rows, batch.has_new_rows)
            {
                return wrong(&format!("{key:?} needs one record {verb:?} for {rows:?}"));
            }
        }
        let mut changed =
            before.keys().chain(after.keys()).filter(|key| before.get(key) != after.get(key));
        changed
            .find(|key| !reported.contains(key))
            .map_or(Ok(()), |key| wrong(&format!("{key:?} has no record")))
    }
}

/// Whether a record has the values that its stream captures, and no others.
fn has_values(change: &RowChange, rows: [Option<&Row>; 2], has_new_rows: bool) -> bool {
    (0..2).all(|column| {
        let [old, new] = rows.map(|row| row.map(|row| [row.a, row.n][column]));
        let seen = (change.old[column], change.new[column]);
        if has_new_rows || change.verb == Verb::Insert {
            return seen == (None, new);
        }
        seen == (old, new) || old == new && seen == (None, None)
    })
}

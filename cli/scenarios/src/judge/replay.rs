//! Runs the statements of one attempt on the model, and compares their answers.

use super::model::{Effect, Key, Schema, Statement, Tables};
use super::records::Answer;
use std::collections::BTreeSet;

/// A transaction on the model. Both states include its own writes.
#[derive(Clone)]
pub struct Replay {
    /// What its queries see.
    view: Tables,
    /// What its commit would store.
    pub newest: Tables,
    /// A row that it has written or locked, although the row has changed since its snapshot (X29).
    pub lost_update: Option<Key>,
    /// The rows that it has deleted, even if it has written them again.
    pub deleted: BTreeSet<Key>,
    /// The rows that it has written or deleted.
    pub written: BTreeSet<Key>,
}

impl Replay {
    /// Returns the transaction after its statements, or the first difference. A statement without
    /// an answer must succeed.
    pub fn run(
        statements: &[Statement],
        answers: &[Answer],
        [view, newest]: [&Tables; 2],
        schema: &Schema,
    ) -> Result<Replay, String> {
        let mut replay = Replay {
            view: view.clone(),
            newest: newest.clone(),
            lost_update: None,
            deleted: BTreeSet::new(),
            written: BTreeSet::new(),
        };
        let mut savepoint = None;
        for (index, statement) in statements.iter().enumerate() {
            let effect = statement.effect(&replay.view, &replay.newest, schema);
            let answer = answers.get(index);
            compare(answer, &effect).map_err(|text| format!("statement {} {text}", index + 1))?;
            match statement {
                Statement::Savepoint => savepoint = Some(replay.clone()),
                Statement::RollBackToSavepoint => {
                    replay = savepoint.clone().ok_or("no savepoint")?
                }
                Statement::GetForUpdate(key) if replay.view.get(key) != replay.newest.get(key) => {
                    replay.lost_update = Some(*key)
                }
                _ if answer.is_none_or(Result::is_ok) => replay.take(effect),
                _ => {}
            }
        }
        Ok(replay)
    }

    fn take(&mut self, Effect { writes, tables, deleted, .. }: Effect) {
        let written = Vec::from_iter(writes.iter().map(|write| &write.1).chain(&deleted));
        if let Some(key) = written.iter().find(|key| self.view.get(key) != self.newest.get(key)) {
            self.lost_update = Some(**key);
        }
        for key in written {
            self.written.insert(*key);
            match tables.get(key) {
                Some(row) => self.view.insert(*key, *row),
                None => self.view.remove(key),
            };
        }
        self.newest = tables;
        self.deleted.extend(deleted);
    }
}

/// Compares an answer with the model's.
pub fn compare(answer: Option<&Answer>, effect: &Effect) -> Result<(), String> {
    let seen = match answer {
        Some(Err(seen)) if seen.iter().any(|seen| effect.refusals.contains(seen)) => return Ok(()),
        Some(Ok(rows)) if !effect.must_fail && *rows == effect.rows => return Ok(()),
        None if !effect.must_fail => return Ok(()),
        Some(Err(refusals)) => format!("fails with {refusals:?}"),
        Some(Ok(rows)) => format!("gives {}", shown(rows)),
        None => "succeeds".into(),
    };
    Err(if effect.must_fail {
        format!("{seen}, but the model fails with {:?}", effect.refusals)
    } else {
        format!("{seen}, but the model gives {}", shown(&effect.rows))
    })
}

/// Formats rows as a list of `VALUES`.
pub fn shown(rows: &[Vec<Option<i64>>]) -> String {
    let value = |value: &Option<i64>| value.map_or("NULL".into(), |number| number.to_string());
    let rows =
        rows.iter().map(|row| format!("({})", Vec::from_iter(row.iter().map(value)).join(", ")));
    rows.reduce(|list, row| format!("{list}, {row}")).unwrap_or("no rows".into())
}

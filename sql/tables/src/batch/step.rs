//! Computes the next change of a batch from its record and the locked catalog.

use super::record::{AwaitedJob, ColumnRule, Failure, Record};
use crate::catalog::Catalog;
use crate::catalog::formula::Formulas;
use crate::change::{Change, Draft, Plan, named, written};
use crate::error::{Error, Result};
use crate::jobs::Kind;
use crate::plants;
use proto::plant::has_fault;
use std::sync::Arc;
use truetime::Timestamp;

/// A statement needs a second preparation if another one drops an index during the first.
const PREPARATIONS_MAX: u32 = 3;

/// The inputs of one change.
pub(super) struct Step<'a> {
    pub catalog: &'a Arc<Catalog>,
    pub formulas: &'a dyn Formulas,
    /// The error that this process got from the record's jobs.
    pub violation: Option<&'a Error>,
    /// The error of this process's last attempt to apply the next statement. It ends the batch.
    pub refusal: Option<&'a Error>,
    /// When the record's jobs have succeeded, if they have.
    pub proven_at: Timestamp,
    /// How often this process has filled indexes for the next statement.
    pub preparations: u32,
    /// Whether this process has seen the last of these fills succeed. If one of the indexes is gone
    /// now, another statement has dropped it, and it is made again.
    pub is_prepared: bool,
}

impl Step<'_> {
    /// Fills an empty draft with the next change, and updates the record to match. Changes neither
    /// while a job is undecided.
    ///
    /// # Errors
    /// The next statement is invalid or, before the first change, any statement is.
    pub fn take(&self, record: &mut Record, draft: &mut Draft<'_>) -> Result<()> {
        if record.jobs.iter().any(|job| job.is_undecided(self.catalog)) {
            return Ok(());
        }
        let has_failed =
            !self.is_prepared && !record.jobs.iter().all(|job| job.has_succeeded(self.catalog));
        if !has_failed {
            record.prove(self.proven_at);
        }
        if has_failed && !has_fault(plants::FAILURE_IGNORED) {
            self.stop_after_jobs(record, draft);
        } else if let Some(refusal) = self.refusal.filter(|_| !record.is_exhausted()) {
            stop(record, record.applied, refusal.clone());
        } else if !record.is_exhausted() {
            self.apply_next(record, draft)?;
        }
        if record.failure.is_some() {
            draft.release_abandoned_columns(&record.statements);
        }
        record.jobs = awaited_jobs(draft);
        Ok(())
    }

    /// Records that stored rows break the rule of a statement. Its job has already undone it (J9).
    fn stop_after_jobs(&self, record: &mut Record, draft: &mut Draft<'_>) {
        if record.is_preparing {
            draft.release_abandoned_indexes();
        }
        let undone = || Error::schema("the statement was undone before its job had succeeded");
        let error = self.violation.cloned().unwrap_or_else(undone);
        let failed = record.waiting();
        stop(record, failed, named(error, &record.statements, failed));
    }

    fn apply_next(&self, record: &mut Record, draft: &mut Draft<'_>) -> Result<()> {
        let statements = &record.statements;
        let next = record.applied;
        let count = draft.apply_neighbours(&statements[next..], self.formulas);
        let count = count.map_err(|error| named(error, statements, next))?;
        let is_first = next == 0 && record.jobs.is_empty();
        if is_first && count < statements.len() && !has_fault(plants::REST_UNCHECKED) {
            self.check_all(statements)?;
        }
        record.is_preparing = draft.only_prerequisites();
        if record.is_preparing && self.preparations >= PREPARATIONS_MAX {
            let message = "the statement still lacks an index after its indexes were filled";
            let error = Error::schema(message).with_hint("run the statement again");
            return Err(named(error, statements, next));
        }
        if !record.is_preparing {
            record.applied += count;
        }
        Ok(())
    }

    /// Checks each statement against the schema that the earlier ones would leave (J8).
    fn check_all(&self, statements: &[Change]) -> Result<()> {
        let mut plan = Plan::new(self.catalog.clone());
        statements.iter().enumerate().try_for_each(|(index, statement)| {
            plan.add(statement, self.formulas).map_err(|error| named(error, statements, index))
        })
    }
}

/// Ends a batch at the statement with the index `failed`.
fn stop(record: &mut Record, failed: usize, error: Error) {
    let error = counted(error, &record.statements, failed);
    let hint = error.hint().map(str::to_owned);
    record.failure = Some(Failure { message: error.message().to_owned(), hint });
    record.applied = failed;
    record.commits.truncate(failed);
}

/// Adds a hint that says how many statements are in effect: those before the index `failed`.
pub(super) fn counted(mut error: Error, statements: &[Change], failed: usize) -> Error {
    let (in_effect, total) = (written(&statements[..failed]), written(statements));
    if total > 1 {
        let count = match in_effect {
            0 => format!("none of the {total} statements is in effect"),
            1 => format!("only the first of the {total} statements is in effect"),
            _ => format!("only the first {in_effect} of the {total} statements are in effect"),
        };
        let hint = error.hint().map_or(count.clone(), |hint| format!("{hint}; {count}"));
        error = error.with_hint(hint);
    }
    error
}

fn awaited_jobs(draft: &Draft<'_>) -> Vec<AwaitedJob> {
    let awaited = |(kind, table, element): (Kind, u32, Option<u32>)| {
        let column = element.filter(|_| kind == Kind::Check);
        let column = column.and_then(|column| draft.by_id(table)?.column(column));
        AwaitedJob { kind, table, element, rule: column.map(ColumnRule::of) }
    };
    draft.jobs().into_iter().map(awaited).collect()
}

//! The judge. It replays all commits in timestamp order on a plain [`model`], and compares the
//! [`records`] of the clients with the states that result.
//!
//! It uses nothing of Meridian but the type of its verdict. Of the servers' logs it knows only the
//! commit timestamps, and not what was written.
//!
//! An error has no timestamp, and a client does not learn the snapshot of `REPEATABLE READ`. In both
//! cases some state between the start and the end of the attempt must explain all its answers.

pub mod model;
pub mod records;
pub mod replay;
mod stream;
#[cfg(test)]
mod tests;

use model::{Key, Part, Parts, Schema, Statement, Tables};
use records::{Answer, Attempt, Audit, Ending, Mode, Records, SchemaChange, Window};
use replay::{Replay, compare};
use sim::history::Violation;
use std::collections::{BTreeMap, BTreeSet};

/// The database over time.
pub struct Judge<'r> {
    records: &'r Records,
    first_parts: Parts,
    /// The tables from each timestamp on.
    states: BTreeMap<u64, Tables>,
    /// The rows that the commits of each timestamp have deleted.
    deleted: BTreeSet<(u64, Key)>,
    /// The rows that they have written or deleted.
    written: BTreeSet<(u64, Key)>,
    /// How far a timestamp that a call sees may be ahead of the call's end.
    ahead_us: u64,
}

impl<'r> Judge<'r> {
    pub fn new(records: &'r Records, rows: Tables, first_parts: Parts, epsilon_us: u64) -> Self {
        Judge {
            records,
            first_parts,
            states: [(0, rows)].into(),
            deleted: BTreeSet::new(),
            written: BTreeSet::new(),
            ahead_us: 2 * epsilon_us + 2,
        }
    }

    /// Returns the first violation.
    pub fn check(mut self) -> Result<(), Violation> {
        let Records { attempts, changes, batches, audits } = self.records;
        let mut commits = Vec::new();
        for attempt in attempts {
            commits.extend(commits_of(attempt)?.into_iter().map(|at| (at, attempt)));
        }
        // Commits at one timestamp do not conflict, but one without writes sees the others.
        commits.sort_by_key(|(at, attempt)| (*at, attempt.logged.is_empty()));
        commits.into_iter().try_for_each(|(at, attempt)| self.commit(at, attempt))?;
        attempts.iter().try_for_each(|attempt| self.check_uncommitted(attempt))?;
        changes.iter().try_for_each(|change| self.check_change(change))?;
        audits.iter().try_for_each(|audit| self.check_audit(audit))?;
        batches.iter().try_for_each(|batch| self.check_batch(batch))
    }

    fn tables_at(&self, at: u64) -> &Tables {
        self.states.range(..=at).next_back().expect("the first state is at 0").1
    }

    /// The schema at a timestamp, for a call that ran in `window`.
    fn schema_at(&self, at: u64, window: &Window) -> Schema {
        let mut schema = Schema { in_force: self.first_parts.clone(), ..Schema::default() };
        // The changes of one part are recorded in their order.
        for change in &self.records.changes {
            if change.at.is_some_and(|from| from <= at) {
                schema.in_force.remove(&change.part);
                schema.in_force.extend(change.adds.then_some(change.part));
            }
            if change.window.start() <= window.end() && window.start() <= change.window.end() {
                schema.changing.insert(change.part);
            }
        }
        schema
    }

    /// A timestamp for each state that a call may have seen, newest first.
    fn moments(&self, window: &Window) -> Vec<u64> {
        let window = *window.start()..=window.end().saturating_add(self.ahead_us);
        let changes = self.records.changes.iter().filter_map(|change| change.at);
        let all = self.states.keys().copied().chain(changes).chain([*window.start()]);
        let mut moments = Vec::from_iter(all.filter(|at| window.contains(at)));
        moments.sort_by_key(|at| std::cmp::Reverse(*at));
        moments
    }

    /// The timestamps that an attempt's queries may have read, if its locks show the state `at`.
    fn views(&self, attempt: &Attempt, at: u64) -> Vec<u64> {
        let mut views = vec![at];
        if attempt.mode == Mode::RepeatableRead {
            views.extend(self.moments(&attempt.window).into_iter().filter(|view| *view < at));
        }
        views
    }

    fn commit(&mut self, at: u64, attempt: &Attempt) -> Result<(), Violation> {
        let answers = if attempt.mode == Mode::Import { &[] } else { &attempt.answers[..] };
        let run = |statements: &[Statement], answers: &[Answer]| {
            any(self.views(attempt, at), |view| {
                let states = [self.tables_at(view), self.tables_at(at)];
                let replay = any([at, view], |defined| {
                    // Like its rows, the names that a query sees may be those of the snapshot.
                    let mut schema = self.schema_at(at, &attempt.window);
                    let then = self.schema_at(defined, &attempt.window).in_force;
                    schema.former = then.clone();
                    schema.in_force.remove(&Part::View);
                    schema.in_force.extend(then.get(&Part::View));
                    Replay::run(statements, answers, states, &schema)
                })?;
                let lost = |key| Err(format!("{key:?} has changed since the snapshot"));
                replay.lost_update.map_or(Ok(replay), lost)
            })
        };
        let replay = run(&attempt.statements, answers).or_else(|failure| {
            // A failed statement frees its locks, and so does a rollback to a savepoint (G48). An
            // earlier state may explain each of their answers.
            let count = attempt.statements.len();
            let mut undone = (0..count).filter(|at| attempt.is_undone(*at, count)).peekable();
            if attempt.mode != Mode::RepeatableRead
                || undone.peek().is_none()
                || undone.any(|at| self.explain_step(attempt, at).is_err())
            {
                return Err(failure);
            }
            let kept = attempt.leading_to(count);
            run(&kept.statements, &kept.answers)
        });
        let Replay { newest, deleted, written, .. } =
            replay.map_err(|text| blame("model", "X1", attempt, &text))?;
        self.states.insert(at, newest);
        self.deleted.extend(deleted.into_iter().map(|key| (at, key)));
        self.written.extend(written.into_iter().map(|key| (at, key)));
        Ok(())
    }

    fn check_uncommitted(&self, attempt: &Attempt) -> Result<(), Violation> {
        match (attempt.mode, attempt.ending) {
            (Mode::PastSnapshot, _) | (Mode::StrongSnapshot, Ending::At(_) | Ending::Done) => {
                self.check_snapshot(attempt)
            }
            (_, Ending::Done) if attempt.logged.is_empty() => {
                let changes_nothing = |at| match self.replay_at(attempt, at)? {
                    done if done.newest == *self.tables_at(at) => Ok(()),
                    _ => Err("it has succeeded, but its rows are not stored".to_owned()),
                };
                any(self.moments(&attempt.window), changes_nothing)
                    .map_err(|text| blame("model", "X9", attempt, &text))
            }
            (_, Ending::At(_)) => Ok(()),
            _ => self.check_errors(attempt).map_err(|text| blame("errors", "X30", attempt, &text)),
        }
    }

    /// Runs an attempt on one state. A snapshot ends with its last answer, and has one exact schema.
    fn replay_at(&self, attempt: &Attempt, at: u64) -> Result<Replay, String> {
        let Attempt { mode, statements, answers, window, .. } = attempt;
        let (mut schema, mut count) = (self.schema_at(at, window), statements.len());
        if mode.is_snapshot() {
            (schema.changing, count) = (Parts::new(), answers.len());
        }
        Replay::run(&statements[..count], answers, [self.tables_at(at); 2], &schema)
    }

    fn check_snapshot(&self, attempt: &Attempt) -> Result<(), Violation> {
        let wrong = |rule| move |text: String| blame("model", rule, attempt, &text);
        if let Ending::At(at) = attempt.ending {
            if let Some(asked) = attempt.asked.filter(|asked| *asked != at) {
                return Err(wrong("R6")(format!("it has asked for {asked}")));
            }
            self.replay_at(attempt, at).map_err(wrong("R6"))?;
        }
        let moments = attempt.asked.map_or_else(|| self.moments(&attempt.window), |at| vec![at]);
        any(moments, |at| self.replay_at(attempt, at)).map(drop).map_err(wrong("R3"))
    }

    /// Checks the answers up to the last error, and those that a snapshot has given. Later ones may
    /// come from locks that were lost.
    fn check_errors(&self, attempt: &Attempt) -> Result<(), String> {
        let has_snapshot = matches!(attempt.mode, Mode::RepeatableRead | Mode::StrongSnapshot);
        let answered = attempt.statements.iter().take(attempt.answers.len());
        let queries = answered.take_while(|statement| has_snapshot && statement.only_reads());
        let last_error = attempt.answers.iter().rposition(Result::is_err);
        let Some(last) = last_error.max(queries.count().checked_sub(1)) else { return Ok(()) };
        self.explain(attempt, last).or_else(|failure| {
            let frees_locks = attempt.mode == Mode::RepeatableRead
                && (0..last).any(|at| attempt.is_undone(at, last));
            let each = frees_locks && (0..=last).all(|at| self.explain_step(attempt, at).is_ok());
            if each { Ok(()) } else { Err(failure) }
        })
    }

    /// Some state must give the answer of one statement, and of those that were in force then.
    fn explain_step(&self, attempt: &Attempt, position: usize) -> Result<(), String> {
        let part = attempt.leading_to(position);
        self.explain(&part, part.statements.len() - 1)
    }

    /// Some state during an attempt must give its answers up to the statement `last`.
    fn explain(&self, attempt: &Attempt, last: usize) -> Result<(), String> {
        let moments = self.moments(&attempt.window);
        let mut schemas =
            Vec::from_iter(moments.iter().map(|at| self.schema_at(*at, &attempt.window)));
        schemas.dedup_by(|one, other| one.in_force == other.in_force);
        let explain = |view, at, schema| {
            let states = [self.tables_at(view), self.tables_at(at)];
            Replay::run(&attempt.statements[..=last], &attempt.answers, states, schema).map(drop)
        };
        any(moments, |at| {
            any(self.views(attempt, at), |view| any(&schemas, |schema| explain(view, at, schema)))
        })
    }

    fn check_change(&self, change: &SchemaChange) -> Result<(), Violation> {
        let offenders = |at| change.part.offenders(self.tables_at(at));
        let wrong =
            |rule, text: String| Err(Violation::new("schema", rule, format!("{change:?}\n{text}")));
        match (change.at, change.refusal) {
            (Some(at), _) if !change.window.contains(&at) => {
                wrong("J13", "its timestamp is outside the call".into())
            }
            (Some(at), _) if change.adds && !offenders(at).is_empty() => {
                wrong("J12", format!("it has succeeded despite {:?}", offenders(at)))
            }
            (_, Some(seen)) => {
                let mut offenders = self.moments(&change.window).into_iter().flat_map(offenders);
                if change.adds && offenders.any(|(_, refusal)| seen.contains(&refusal)) {
                    return Ok(());
                }
                wrong("J9", "no row explains its failure".into())
            }
            _ => Ok(()),
        }
    }

    /// A copy may have a part that was changing or lack it, but its rows must fit what it has.
    fn check_audit(&self, audit: &Audit) -> Result<(), Violation> {
        let Audit { checker, at, parts, answers, bad_entry } = audit;
        let wrong = |text: String| Violation::new(checker, "R6", format!("as of {at} µs, {text}"));
        let (tables, expected) = (self.tables_at(*at), self.schema_at(*at, &(*at..=*at)));
        if !(parts ^ &expected.in_force).is_subset(&expected.changing) {
            return Err(wrong(format!("it has {parts:?} instead of {:?}", expected.in_force)));
        }
        if let Some(part) = parts.iter().find(|part| !part.offenders(tables).is_empty()) {
            return Err(wrong(format!("its rows break {part:?}")));
        }
        let schema = Schema { in_force: parts.clone(), ..Schema::default() };
        answers.iter().try_for_each(|(statement, answer): &(Statement, _)| {
            compare(Some(answer), &statement.effect(tables, tables, &schema))
                .map_err(|text| wrong(format!("{statement:?} {text}")))
        })?;
        bad_entry.clone().map(wrong).map_or(Ok(()), Err)
    }
}

/// Compares what a client was told with the logs, and returns the attempt's commit timestamps.
fn commits_of(attempt: &Attempt) -> Result<Vec<u64>, Violation> {
    let wrong = |rule, text: &str| Err(blame("outcomes", rule, attempt, text));
    match (attempt.ending, &attempt.logged[..]) {
        _ if attempt.mode.is_snapshot() => Ok(Vec::new()),
        (Ending::At(at), _) if !attempt.window.contains(&at) => {
            wrong("X8", "its timestamp is outside the call")
        }
        (Ending::At(at), logged) if logged.is_empty() || logged == [at] => Ok(vec![at]),
        (Ending::Undone | Ending::Done, []) | (Ending::Unknown, [] | [_]) => {
            Ok(attempt.logged.clone())
        }
        _ if attempt.mode == Mode::Import => Ok(attempt.logged.clone()),
        (_, logged) => wrong("X9", &format!("the logs have its commits at {logged:?}")),
    }
}

/// Returns the first success, or else the first failure.
fn any<C, T>(
    candidates: impl IntoIterator<Item = C>,
    explain: impl Fn(C) -> Result<T, String>,
) -> Result<T, String> {
    let mut results = candidates.into_iter().map(explain);
    let first = results.next().expect("a window has a state");
    first.or_else(|failure| results.find_map(Result::ok).ok_or(failure))
}

fn blame(checker: &'static str, rule: &str, attempt: &Attempt, text: &str) -> Violation {
    let Attempt { description, ending, .. } = attempt;
    Violation::new(checker, rule, format!("{description}\nending: {ending:?}\n{text}"))
}

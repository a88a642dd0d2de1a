//! A process of the scenario: it runs statements, records their answers, or moves ranges.

use super::model::{ACCOUNTS, Entry, OWNERS, Step};
use super::statements::{Arguments, REFUSED, Rows, Statement, changed};
use super::{GROUPS, Scenario, Setup};
use client::TimestampBound;
use proto::request::Outcome;
use proto::{GroupId, Key, KeyRange};
use rand::Rng;
use rand::rngs::SmallRng;
use sim::history::Violation;
use sql::{Database, Error, ErrorKind, Params, ResultSet, Transaction, Value};
use std::cell::{Cell, RefCell};
use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;
use truetime::Timestamp;

/// The pause before a process repeats an attempt.
const RETRY_AFTER: Duration = Duration::from_millis(10);

/// What all processes have recorded.
#[derive(Default)]
pub struct Journal {
    pub entries: RefCell<Vec<Entry>>,
    /// The number of commits whose outcome was learned later.
    pub unknown: Cell<usize>,
    /// The number of ranges that have moved.
    pub moves: Cell<u64>,
    /// In `streams`, the number of commits, and of batches that were compared with the tables.
    pub committed: Cell<usize>,
    pub replayed: Cell<usize>,
}

pub struct Process<'j> {
    scenario: Scenario,
    pub database: Arc<Database>,
    pub rng: SmallRng,
    pub journal: &'j Journal,
}

/// Statements with their arguments, and whether a savepoint undoes each.
type Script = Vec<(&'static Statement, Arguments, bool)>;

/// The violation for an error that no fault explains.
pub fn failed(subject: &str, error: &Error) -> Violation {
    Violation::new("statements", "O1", format!("{subject}\nfailed: {error}"))
}

/// Why an attempt has no result.
pub enum Failure {
    /// A conflict or a fault has ended the attempt, without effect.
    Passing,
    Wrong(Violation),
}

impl Failure {
    pub fn of(subject: &str) -> impl Fn(Error) -> Failure {
        move |error| match error.kind() {
            ErrorKind::Aborted | ErrorKind::Unavailable | ErrorKind::DeadlineExceeded => {
                Failure::Passing
            }
            _ => Failure::Wrong(failed(subject, &error)),
        }
    }
}

impl<'j> Process<'j> {
    pub fn new(
        scenario: Scenario,
        database: Arc<Database>,
        rng: SmallRng,
        journal: &'j Journal,
    ) -> Process<'j> {
        Process { scenario, database, rng, journal }
    }

    /// Creates the tables with the model's first rows.
    pub async fn create_tables(&self) -> Result<(), Violation> {
        let mut session = self.database.session();
        for sql in self.scenario.schema() {
            session.execute(sql).await.map_err(|error| failed(sql, &error))?;
        }
        Ok(())
    }

    /// Runs random transactions and snapshots.
    pub async fn work(&mut self, setup: &Setup) -> Result<(), Violation> {
        for _ in 0..setup.turns {
            self.pause(setup.pause).await;
            if self.rng.random_bool(setup.transactions) {
                let script = self.draw_script(0.6);
                self.transaction(&script).await?;
            } else {
                let script = self.draw_script(0.0);
                let bound = self.draw_bound();
                self.snapshot(bound, &script).await?;
            }
        }
        Ok(())
    }

    /// Runs every query on the newest rows.
    pub async fn audit(&mut self) -> Result<(), Violation> {
        let queries = self.scenario.queries().iter();
        let script = queries.map(|query| (query, self.draw_arguments(), false)).collect();
        self.snapshot(TimestampBound::Strong, &script).await
    }

    /// Moves random ranges of the tables and of the index to random groups.
    pub async fn move_ranges(&mut self, every: Duration) -> Result<Infallible, Violation> {
        let cuts = self.cuts().await.map_err(|error| failed("the encoding of a key", &error))?;
        loop {
            self.pause(2 * every).await;
            let start = self.rng.random_range(0..cuts.len() - 1);
            let end = self.rng.random_range(start + 1..cuts.len().min(start + 6));
            let range = KeyRange { start: cuts[start].clone(), end: cuts[end].clone() };
            let group = GroupId(self.rng.random_range(1..=GROUPS));
            // A fault may end a move. The keys then stay where they are.
            let moved = self.database.client().move_range(&range, group, &|_| {}).await;
            if moved.is_ok_and(|moved| moved.at > Timestamp::MIN) {
                self.journal.moves.update(|moves| moves + 1);
            }
        }
    }

    /// The keys at which ranges may begin and end, in order.
    async fn cuts(&self) -> Result<Vec<Key>, Error> {
        let catalog = self.database.catalog().await;
        let mut cuts = Vec::new();
        for table in catalog.tables() {
            let indexes = table.indexes().iter().map(|index| index.path());
            for path in indexes.chain([table.path()]) {
                for number in (0..ACCOUNTS).step_by(2) {
                    let row = [number, number / 2, 0].map(Value::Int64);
                    cuts.push(path.encode_key(&row)?);
                }
            }
        }
        cuts.sort();
        Ok(cuts)
    }

    pub async fn pause(&mut self, longest: Duration) {
        let pause = self.rng.random_range(Duration::ZERO..=longest);
        self.database.client().pause(pause).await;
    }

    /// Draws a few statements. Each is a change with the given probability. Except in `sql`, most are
    /// about the same row, and some changes are undone.
    fn draw_script(&mut self, changes: f64) -> Script {
        let scenario = self.scenario;
        let is_focused = scenario != Scenario::Sql;
        let count = self.rng.random_range(1..=3 + usize::from(is_focused));
        let mut script = Script::new();
        for _ in 0..count {
            let is_change = self.rng.random_bool(changes);
            let of = if is_change { scenario.changes() } else { scenario.queries() };
            let statement = &of[self.rng.random_range(0..of.len())];
            let mut arguments = self.draw_arguments();
            if let Some((_, first, _)) = script.first()
                && is_focused
                && self.rng.random_bool(0.7)
            {
                arguments.owner = first.owner;
            }
            let is_undone = is_focused && is_change && self.rng.random_bool(0.25);
            script.push((statement, arguments, is_undone));
        }
        script
    }

    fn draw_arguments(&mut self) -> Arguments {
        let source = self.rng.random_range(0..ACCOUNTS);
        let target = (source + self.rng.random_range(1..ACCOUNTS)) % ACCOUNTS;
        Arguments { owner: self.rng.random_range(0..OWNERS), source, target }
    }

    /// Draws a strong bound, or one at an earlier transaction. Keys may have moved since then.
    fn draw_bound(&mut self) -> TimestampBound {
        let entries = self.journal.entries.borrow();
        let earlier = entries.get(self.rng.random_range(0..=entries.len()));
        match (earlier, self.rng.random_range(0..4)) {
            (Some(entry), 0) => TimestampBound::ReadTimestamp(entry.at),
            (Some(entry), 1) => TimestampBound::MinReadTimestamp(entry.at),
            _ => TimestampBound::Strong,
        }
    }

    /// Repeats an attempt until it has a result, and records that.
    async fn record(
        &self,
        attempt: impl AsyncFnMut() -> Result<Entry, Failure>,
    ) -> Result<(), Violation> {
        let entry = persist(&self.database, attempt).await?;
        self.journal.entries.borrow_mut().push(entry);
        Ok(())
    }

    async fn snapshot(&self, bound: TimestampBound, script: &Script) -> Result<(), Violation> {
        let attempt = async || {
            let failure = Failure::of("a snapshot");
            let snapshot = self.database.begin_read_only(bound).await.map_err(&failure)?;
            let steps =
                steps(script, async |sql, params, _| snapshot.query(sql, params).await).await?;
            Ok(Entry { at: snapshot.settle().await.map_err(&failure)?, is_snapshot: true, steps })
        };
        self.record(attempt).await
    }

    async fn transaction(&self, script: &Script) -> Result<(), Violation> {
        let mut age = None;
        let attempt = async || {
            let begun = self.database.begin_transaction(age).await;
            let txn = begun.map_err(Failure::of("a transaction"))?;
            age = Some(txn.age());
            let run = async |sql: &str, params: &Params, is_undone| {
                let before = txn.inner().savepoint();
                let result = txn.run_statement(sql, params).await;
                if is_undone {
                    txn.inner().rollback_to(before);
                }
                result
            };
            match steps(script, run).await {
                Ok(steps) => Ok(Entry { at: self.commit(&txn).await?, is_snapshot: false, steps }),
                Err(failure) => {
                    txn.rollback().await;
                    Err(failure)
                }
            }
        };
        self.record(attempt).await
    }

    /// Commits, and asks for the outcome until it is known.
    pub async fn commit(&self, txn: &Transaction) -> Result<Timestamp, Failure> {
        match txn.commit().await {
            Ok(receipt) => return Ok(receipt.timestamp),
            Err(error) if error.kind() == ErrorKind::OutcomeUnknown => {}
            Err(error) => {
                txn.rollback().await;
                return Err(Failure::of("a commit")(error));
            }
        }
        self.journal.unknown.update(|unknown| unknown + 1);
        loop {
            match txn.inner().outcome().await {
                Ok(Outcome::Committed(at)) => return Ok(at),
                Ok(Outcome::Aborted) => return Err(Failure::Passing),
                Err(_) => self.database.client().pause(RETRY_AFTER).await,
            }
        }
    }
}

/// Repeats an attempt until it has a result.
pub async fn persist<T>(
    database: &Database,
    mut attempt: impl AsyncFnMut() -> Result<T, Failure>,
) -> Result<T, Violation> {
    loop {
        match attempt().await {
            Ok(result) => return Ok(result),
            Err(Failure::Passing) => database.client().pause(RETRY_AFTER).await,
            Err(Failure::Wrong(violation)) => return Err(violation),
        }
    }
}

/// Runs each statement with `run`, and collects the answers.
async fn steps(
    script: &Script,
    run: impl AsyncFn(&str, &Params, bool) -> Result<ResultSet, Error>,
) -> Result<Vec<Step>, Failure> {
    let mut steps = Vec::new();
    for &(statement, arguments, is_undone) in script {
        let Arguments { owner, source, target } = arguments;
        let params = sql::params(&[
            ("owner", owner.into()),
            ("source", source.into()),
            ("target", target.into()),
        ]);
        let answer = async { answer_of(run(statement.sql, &params, is_undone).await?).await };
        let answer = match answer.await {
            Err(error)
                if matches!(
                    error.kind(),
                    ErrorKind::ParentMissing | ErrorKind::ForeignKey | ErrorKind::AlreadyExists
                ) =>
            {
                REFUSED
            }
            answer => answer.map_err(Failure::of(statement.sql))?,
        };
        steps.push(Step { statement, arguments, answer, is_undone });
    }
    Ok(steps)
}

async fn answer_of(result: ResultSet) -> Result<Rows, Error> {
    if let Some(count) = result.affected {
        return Ok(changed(count));
    }
    let rows = result.collect().await?;
    let number = |value| match value {
        Value::Int64(number) => Ok(number),
        other => Err(Error::new(ErrorKind::Type, format!("the result holds {other}"))),
    };
    rows.into_iter().map(|row| row.into_iter().map(number).collect()).collect()
}

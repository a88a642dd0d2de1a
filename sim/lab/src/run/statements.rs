//! A workload in SQL, and schema changes. Each client runs the production SQL layer.

use super::journal::SchemaChange;
use super::script::{self, Performer};
use super::session::ATTEMPTS_MAX;
use super::{Failed, Halt, MS, Run, invariants};
use crate::scenario::{
    Action, Constant, Draw, Event, Happening, Isolation, Mix, Origin, Script, Step, Transaction,
};
use futures::future::{join_all, try_join, try_join_all};
use proto::request::Age;
use rand::RngExt;
use rand::seq::IndexedRandom;
use sql::{Database, Databases, Error, ErrorKind, MAIN, Params, Value};
use std::cell::Cell;
use std::sync::Arc;
use truetime::SeededRng;
use txn::client::{Client, SharedLayout, TimestampBound};

/// The number of rows that the result of a step shows.
const ROWS_TOLD: usize = 5;

/// An error, with the line of its statement.
type Located<'s> = (&'s Origin, Error);

pub async fn work(run: &Run<'_>) -> Result<(), Halt> {
    let setup = run.scenario.workload.setup.as_ref().expect("a workload in SQL has a set-up");
    let operator = connect(run, 0).await?;
    let databases = operator.databases().clone();
    tokio::spawn(async move { databases.work().await });
    execute(&operator, setup).await.map_err(|(origin, error)| {
        if is_passing(&error) {
            Halt::Broken(format!("the set-up failed at {origin}: {error}"))
        } else {
            invalid((origin, error))
        }
    })?;
    note_catalog(run, &operator).await;

    let clients =
        try_join_all((1..run.ports.len() as u32).map(|number| connect(run, number))).await?;
    if let Some(sql) = run.scenario.workload.warm_up {
        let query =
            async |txn: sql::Transaction| txn.query(sql, &Params::new()).await?.collect().await;
        let warmed = try_join_all(clients.iter().map(|database| database.run(query))).await;
        warmed.map_err(|error| Halt::Broken(format!("the warm-up failed: {error}")))?;
    }
    run.start().await;
    let work = async {
        match &run.scenario.workload.mix {
            Mix::Sql(transactions) => repeat(run, transactions, &clients).await,
            Mix::Steps(steps) => {
                let session = |(number, database)| Session::new(run, number, database);
                script::play(run, steps, (1..).zip(&clients).map(session).collect()).await
            }
            Mix::Named(_) | Mix::Idle => unreachable!("a named workload has no set-up"),
        }
    };
    let changes = run.scenario.events.iter().map(|event| change_schema(run, event, &clients));
    try_join(work, try_join_all(changes)).await?;
    run.stop();
    run.follow_events(run.schedule.elapsed_ns())?;
    invariants::check(run).await?;
    let indexes = operator.verify_indexes(&|_, _| ()).await.map_err(|error| error.to_string());
    if !indexes.as_ref().is_ok_and(Vec::is_empty) {
        let differences = indexes.map(|all| all.iter().map(|(_, found)| found.differences).sum());
        run.journal.borrow_mut().index_differences = Some(differences);
    }
    Ok(())
}

async fn repeat(
    run: &Run<'_>,
    transactions: &[Transaction],
    clients: &[Arc<Database>],
) -> Result<(), Halt> {
    let mix =
        transactions.iter().map(|it| Ok((it, only_reads(&clients[0], &it.script)? && !it.locks)));
    let mix: &Vec<(&Transaction, bool)> = &mix.collect::<Result<_, Halt>>()?;
    let rounds = &Cell::new(0);
    let work = (1..).zip(clients).map(|(number, database)| {
        run.repeat(number, async move |rng| {
            let (transaction, only_reads) =
                *mix.choose_weighted(rng, |it| it.0.weight).expect("weights are positive");
            let params = draw(transaction, rounds.replace(rounds.get() + 1), rng);
            match Session::new(run, number, database)
                .transact(transaction, only_reads, &params)
                .await
            {
                Err(Failed::Mistake(invalid)) => return Err(Halt::Invalid(invalid)),
                result => run.count(&transaction.name, number, result),
            }
            Ok(())
        })
    });
    try_join_all(work).await.map(drop)
}

async fn connect(run: &Run<'_>, number: u32) -> Result<Arc<Database>, Halt> {
    let port =
        Arc::new(run.notebook.watch(&run.world.lock(), number, run.ports[number as usize].clone()));
    let client =
        Client::new(port.clone(), port, Arc::new(SharedLayout::default()), run.config(number));
    let opened = Databases::simulated(client).open(MAIN).await;
    opened.map_err(|error| Halt::Broken(format!("c{number} cannot read the schema: {error}")))
}

/// Keeps the schema, which gives the rows of the history their names.
async fn note_catalog(run: &Run<'_>, database: &Database) {
    let catalog = database.catalog().await;
    run.journal.borrow_mut().catalogs.push((MAIN.into(), catalog));
}

fn invalid((origin, error): Located<'_>) -> Halt {
    Halt::Invalid(origin.invalid(error.to_string()))
}

/// Whether a conflict, a fault or a wrong clock explains an error.
pub fn is_passing(error: &Error) -> bool {
    use ErrorKind::{
        Aborted, DeadlineExceeded, FutureTimestamp, OutcomeUnknown, SnapshotTooOld, Unavailable,
    };
    matches!(
        error.kind(),
        Aborted
            | DeadlineExceeded
            | FutureTimestamp
            | OutcomeUnknown
            | SnapshotTooOld
            | Unavailable
    )
}

/// Whether the statement is wrong, whatever the rows are. A schema change may add or drop a name.
pub fn is_mistake(run: &Run<'_>, error: &Error) -> bool {
    use ErrorKind::{
        Parameter, Syntax, Type, UnknownColumn, UnknownFunction, UnknownTable, Unsupported,
    };
    let is_change = |event: &Event| matches!(event.what, Happening::SchemaChange { .. });
    matches!(error.kind(), Parameter | Syntax | Type | UnknownFunction | Unsupported)
        || matches!(error.kind(), UnknownColumn | UnknownTable)
            && !run.scenario.events.iter().any(is_change)
}

fn only_reads(database: &Database, script: &Script) -> Result<bool, Halt> {
    script.iter().try_fold(true, |so_far, (origin, sql)| {
        let parsed = database.parse(sql).map_err(|error| invalid((origin, error)))?;
        if parsed.only_reads() || parsed.is_dml() {
            return Ok(so_far && parsed.only_reads());
        }
        let message = "a transaction holds only queries, INSERT, UPDATE and DELETE; it needs no \
                       BEGIN or COMMIT";
        Err(Halt::Invalid(origin.invalid(message)))
    })
}

fn draw(transaction: &Transaction, round: i64, rng: &mut SeededRng) -> Params {
    let mut value = |draw: &Draw| match draw {
        Draw::Between(range) => Value::Int64(rng.random_range(range.clone())),
        Draw::OneOf(values) => constant(&values[rng.random_range(0..values.len())]),
        Draw::Unique(first) => Value::Int64(first + round),
    };
    transaction.parameters.iter().map(|(name, draw)| (name.clone(), value(draw))).collect()
}

fn constant(Constant { text, is_quoted }: &Constant) -> Value {
    let typed = text.parse().map(Value::Int64).ok();
    let typed = typed.or(text.parse().map(Value::Float64).ok());
    let typed = typed.or(text.parse().map(Value::Bool).ok());
    typed.filter(|_| !is_quoted).unwrap_or_else(|| text.as_str().into())
}

/// Runs statements one by one, in a session.
async fn execute<'s>(database: &Arc<Database>, script: &'s Script) -> Result<(), Located<'s>> {
    let mut session = database.session();
    for (origin, sql) in script {
        let rows = async { session.execute(sql).await?.collect().await };
        rows.await.map_err(|error| (origin, error))?;
    }
    Ok(())
}

/// A client with its current transaction.
struct Session<'r> {
    run: &'r Run<'r>,
    number: u32,
    database: &'r Arc<Database>,
    open: Option<Open>,
}

enum Open {
    Reading(Box<sql::ReadOnlyTransaction>),
    Writing(Box<sql::Transaction>),
}

impl<'r> Session<'r> {
    fn new(run: &'r Run<'r>, number: u32, database: &'r Arc<Database>) -> Session<'r> {
        Session { run, number, database, open: None }
    }

    /// Runs a transaction, with retries. Returns its latency.
    async fn transact(
        &mut self,
        transaction: &Transaction,
        only_reads: bool,
        params: &Params,
    ) -> Result<u64, Failed> {
        let run = self.run;
        let began_ns = run.schedule.now_ns();
        let mut age = None;
        let mut attempts = 1;
        loop {
            run.before_transaction(self.number, only_reads).await?;
            let mut origin = &transaction.script[0].0;
            let attempt = async {
                self.start(
                    only_reads.then_some(TimestampBound::Strong),
                    transaction.isolation,
                    &mut age,
                )
                .await?;
                for (line, sql) in &transaction.script {
                    origin = line;
                    self.statement(sql, params).await?.collect().await?;
                }
                self.commit().await
            };
            let Err(error) = attempt.await else { return Ok(run.schedule.now_ns() - began_ns) };
            self.open = None;
            if error.kind() != ErrorKind::Aborted || attempts == ATTEMPTS_MAX {
                return Err(self.failure(Some(origin), &error));
            }
            run.journal.borrow_mut().retries += 1;
            run.sleep(attempts * MS).await;
            attempts += 1;
        }
    }

    async fn start(
        &mut self,
        read_at: Option<TimestampBound>,
        isolation: Isolation,
        age: &mut Option<Age>,
    ) -> Result<(), Error> {
        self.open = Some(if let Some(bound) = read_at {
            Open::Reading(Box::new(self.database.begin_read_only(bound).await?))
        } else {
            let txn = self
                .database
                .begin_as(txn::client::Begin { age: *age, ..isolation.into() })
                .await?;
            *age = Some(txn.age());
            Open::Writing(Box::new(txn))
        });
        Ok(())
    }

    async fn statement(&self, sql: &str, params: &Params) -> Result<sql::ResultSet, Error> {
        match self.open.as_ref().expect("a statement follows the beginning of its transaction") {
            Open::Reading(snapshot) => snapshot.query(sql, params).await,
            Open::Writing(txn) => txn.run_statement(sql, params).await,
        }
    }

    async fn commit(&mut self) -> Result<(), Error> {
        let Some(Open::Writing(txn)) = self.open.take() else { return Ok(()) };
        if let Some(at) = txn.inner().snapshot_timestamp() {
            self.run.journal.borrow_mut().isolated.insert((self.number, at), txn.inner().id());
        }
        txn.commit().await.map(drop)
    }

    fn failure(&self, origin: Option<&Origin>, error: &Error) -> Failed {
        let reason = origin.map_or(error.to_string(), |origin| format!("{origin}: {error}"));
        match origin {
            Some(origin) if is_mistake(self.run, error) => {
                Failed::Mistake(origin.invalid(error.to_string()))
            }
            _ if is_passing(error) && error.kind() != ErrorKind::Aborted => {
                Failed::Unanswered(reason)
            }
            _ => Failed::Refused(reason),
        }
    }

    /// Whether a step only reads.
    fn examine(&self, Step { origin, action, .. }: &Step) -> Result<bool, Failed> {
        let Action::Sql(sql) = action else {
            return Ok(matches!(action, Action::Begin { only_reads: true }));
        };
        let parsed =
            self.database.parse(sql).map_err(|error| self.failure(Some(origin), &error))?;
        if parsed.only_reads() || parsed.is_dml() {
            return Ok(parsed.only_reads());
        }
        Err(Failed::Mistake(origin.invalid(
            "`sql` is a query, INSERT, UPDATE or DELETE; write do = \"begin\" and do = \"commit\"",
        )))
    }
}

impl Performer for Session<'_> {
    async fn begin(&mut self, first: &Step) -> Result<(), Failed> {
        let only_reads = self.examine(first)?;
        if first.past.is_some() && !only_reads {
            return Err(Failed::Mistake(first.origin.invalid("only a query can read the past")));
        }
        self.run.before_transaction(self.number, only_reads).await?;
        self.start(only_reads.then(|| self.run.bound(first.past)), first.isolation, &mut None)
            .await
            .map_err(|error| self.failure(None, &error))
    }

    async fn perform(&mut self, step: &Step) -> Result<String, Failed> {
        self.examine(step)?;
        let failure = |error| self.failure(Some(&step.origin), &error);
        let result =
            self.statement(&step.action.to_string(), &Params::new()).await.map_err(failure)?;
        let changed = result.affected.map(|count| format!("rows changed: {count}"));
        let rows = result.collect().await.map_err(failure)?;
        let told = rows.iter().take(ROWS_TOLD).map(|row| {
            format!("({})", Vec::from_iter(row.iter().map(Value::to_string)).join(", "))
        });
        let more = (rows.len() > ROWS_TOLD).then(|| format!("… ({} rows)", rows.len()));
        let parts = Vec::from_iter(changed.into_iter().chain(told).chain(more));
        Ok(if parts.is_empty() { "no rows".into() } else { parts.join(" ") })
    }

    async fn end(&mut self, commits: bool) -> Result<(), Failed> {
        if commits {
            return self.commit().await.map_err(|error| self.failure(None, &error));
        }
        if let Some(Open::Writing(txn)) = self.open.take() {
            txn.rollback().await;
        }
        Ok(())
    }
}

async fn change_schema(
    run: &Run<'_>,
    event: &Event,
    clients: &[Arc<Database>],
) -> Result<(), Halt> {
    let Happening::SchemaChange { by, change, probe } = &event.what else { return Ok(()) };
    let database = &clients[run.scenario.machines[*by].number as usize - 1];
    only_reads(database, probe)?;
    if only_reads(database, change).is_ok() {
        return Err(Halt::Invalid(
            change[0].0.invalid("`schema_change` needs a statement such as CREATE, ALTER or DROP"),
        ));
    }
    run.sleep_until(event.during.start).await;
    let mut error = match execute(database, change).await {
        Err(failed) if is_mistake(run, &failed.1) => return Err(invalid(failed)),
        result => result.err().map(|(origin, error)| format!("{origin}: {error}")),
    };
    let took_ms = (run.schedule.elapsed_ns() - event.during.start) as f64 / MS as f64;
    let is_done = error.is_none();
    let probes = clients.iter().filter(|_| is_done).map(|client| execute(client, probe));
    let failures: Vec<Located<'_>> =
        join_all(probes).await.into_iter().filter_map(Result::err).collect();
    error = error.or(failures.first().map(|(origin, error)| format!("{origin}: {error}")));
    note_catalog(run, database).await;
    let change = SchemaChange {
        at_ns: event.during.start,
        took_ms,
        is_done,
        failed_probes: failures.len(),
        error,
    };
    run.journal.borrow_mut().schema_changes.push(change);
    Ok(())
}

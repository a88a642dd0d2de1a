//! Compares random batches of schema statements with the same statements sent one by one (J8 to
//! J10).
//!
//! Each seed makes several databases with the same tables:
//!
//! | database | runs | shows |
//! |---|---|---|
//! | without rows | random statements, one by one | which of them are valid |
//! | with rows | the chosen statements, one by one, until one fails | the right result |
//! | with rows | the batch | the result of the batch |
//! | with rows | the batch, until a kill after some commit; a new process opens it | the same |
//! | empty | a dump from after the batch, or from the moment of a kill | that each dump loads |
//!
//! If one of the chosen statements is invalid, the right result is an unchanged database.

mod generate;
mod process;
mod reload;
mod state;

pub use process::{Connect, Wrap};

use super::Summary;
use generate::Generator;
use process::Process;
use reload::reload;
use sql::Ddl;
use sql::execute::{Database, Databases};
use sql::run_batch_once;
use state::{declared, describe};
use std::fmt;
use std::sync::Arc;
use tables::catalog::store;
use tables::{Error, ErrorKind, Result};
use txn::client::TimestampBound;

/// A batch has at most this many statements.
const STATEMENTS_MAX: usize = 8;
/// Every seed kills one process. One seed in so many kills a process after each commit.
const ALL_KILLS_EVERY: u64 = 16;

/// A batch whose result is wrong.
#[derive(Debug)]
pub struct Failure {
    seed: u64,
    /// The statements that create and fill the tables.
    setup: Vec<String>,
    batch: Vec<String>,
    /// How the batch was run.
    way: String,
    expected: Vec<String>,
    found: Vec<String>,
    error: Option<Error>,
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "seed {}: the batch differs from its statements {}", self.seed, self.way)?;
        self.setup.iter().try_for_each(|statement| writeln!(f, "  {statement};"))?;
        writeln!(f, "  START BATCH DDL;")?;
        self.batch.iter().try_for_each(|statement| writeln!(f, "  {statement};"))?;
        writeln!(f, "  RUN BATCH;")?;
        for (label, own, other) in
            [("expected", &self.expected, &self.found), ("found", &self.found, &self.expected)]
        {
            let mut only = own.iter().filter(|line| !other.contains(line));
            only.try_for_each(|line| writeln!(f, "  {label}: {line}"))?;
        }
        self.error.iter().try_for_each(|error| writeln!(f, "  error: {error}"))
    }
}

/// The inputs of one seed.
struct Case<'c> {
    seed: u64,
    model: &'c Databases,
    connect: Connect<'c>,
    schema: Vec<&'static str>,
    rows: Vec<String>,
    batch: Vec<String>,
    /// The error of the batch's invalid statement, if it has one.
    invalid: Option<ErrorKind>,
}

/// What the statements do one by one.
struct Expected {
    before: Vec<String>,
    after: Vec<String>,
    in_effect: usize,
    error: Option<ErrorKind>,
}

/// Checks the batch of one seed. `model` lends its query engine. Nothing else may work on the
/// universe meanwhile, and it must have the newest level.
///
/// # Errors
/// A database cannot be created, read or dropped.
pub async fn run(
    model: &Databases,
    connect: Connect<'_>,
    seed: u64,
) -> Result<Result<Summary, Box<Failure>>> {
    let mut generator = Generator::new(seed);
    let schema = generator.schema();
    let rows = generator.rows();
    let mut case = Case { seed, model, connect, schema, rows, batch: Vec::new(), invalid: None };
    Box::pin(case.choose_statements(&mut generator)).await?;
    let expected = Box::pin(case.one_by_one()).await?;
    let commits = match Box::pin(case.whole(&expected)).await? {
        Ok(commits) => commits,
        Err(failure) => return Ok(Err(failure)),
    };
    let mut kills: Vec<u32> = (1..=commits).collect();
    if !seed.is_multiple_of(ALL_KILLS_EVERY) && commits > 0 {
        kills = vec![*generator.random.pick(&kills)];
    }
    for commit in &kills {
        if let Some(failure) = Box::pin(case.killed(*commit, &expected)).await? {
            return Ok(Err(Box::new(failure)));
        }
    }
    let refused = expected.error.map(|kind| {
        let cause = if case.invalid.is_some() { "an invalid statement" } else { "stored rows" };
        (format!("{cause}: {kind:?}"), 1)
    });
    Ok(Ok(Summary {
        seeds: 1,
        agreed: 1 + kills.len() as u64,
        refused: refused.into_iter().collect(),
    }))
}

impl Case<'_> {
    /// Creates a database in a new process.
    async fn create(&self, name: &str, rows: &[String]) -> Result<(Process, Arc<Database>)> {
        let process = Process::start(self.model, self.connect);
        let name = format!("{name}-{}", self.seed);
        let database = process.databases.create(&name, &self.schema).await?;
        for insert in rows {
            database.session().execute(insert).await?;
        }
        Ok((process, database))
    }

    /// Draws statements, and keeps those that are valid on empty tables. Some batches also get one
    /// invalid statement.
    async fn choose_statements(&mut self, generator: &mut Generator) -> Result<()> {
        let (_, database) = self.create("empty", &[]).await?;
        let mut session = database.session();
        let count = 2 + generator.random.below(STATEMENTS_MAX - 1);
        let invalid_from = generator.random.percent(20).then(|| generator.random.below(count));
        while self.batch.len() < count {
            let statement = generator.statement();
            let error = session.execute(&statement).await.err();
            if let Some(error) = error.as_ref().filter(|error| error.kind() == ErrorKind::Internal)
            {
                let message = format!("seed {}: {statement}: {error}", self.seed);
                return Err(Error::internal(message));
            }
            let is_due = invalid_from.is_some_and(|from| self.batch.len() >= from);
            if error.is_none() || (is_due && self.invalid.is_none()) {
                self.invalid = self.invalid.or(error.map(|error| error.kind()));
                self.batch.push(statement);
            }
        }
        remove(&database).await
    }

    async fn one_by_one(&self) -> Result<Expected> {
        let (_, database) = self.create("single", &self.rows).await?;
        let before = describe(&database).await?;
        let mut in_effect = 0;
        let mut error = self.invalid;
        while let (Some(statement), None) = (self.batch.get(in_effect), error) {
            error = database.session().execute(statement).await.err().map(|error| error.kind());
            in_effect += usize::from(error.is_none());
        }
        let after = describe(&database).await?;
        remove(&database).await?;
        Ok(Expected { before, after, in_effect, error })
    }

    /// Runs the batch to its end, and returns the number of its commits.
    async fn whole(&self, expected: &Expected) -> Result<Result<u32, Box<Failure>>> {
        let (process, database) = self.create("batch", &self.rows).await?;
        let ran = process.until(u32::MAX, self.submit(&database)).await;
        let ((in_effect, error), commits) = ran.expect("the process is not killed");
        let outcome = |in_effect, error| format!("{in_effect} statements, then {error:?}");
        let mut wanted = expected.after.clone();
        wanted.push(outcome(expected.in_effect, expected.error));
        let mut found = describe(&database).await?;
        let kind = error.as_ref().map(|error| error.kind());
        found.push(outcome(in_effect.unwrap_or(expected.in_effect), kind));
        match self.reloaded(&database, TimestampBound::Strong).await? {
            Ok(copy) => {
                let in_dump = |line: String| format!("in the dump: {line}");
                wanted.extend(declared(&database).await?.into_iter().map(in_dump));
                found.extend(copy.into_iter().map(in_dump));
            }
            Err(problem) => found.push(problem),
        }
        remove(&database).await?;
        let failure = self.compare("sent one by one", wanted, found);
        Ok(failure.map_or(Ok(commits), |failure| Err(Box::new(Failure { error, ..failure }))))
    }

    /// Kills the process after a commit of the batch, and opens the database in another process.
    async fn killed(&self, commit: u32, expected: &Expected) -> Result<Option<Failure>> {
        let (process, database) = self.create("killed", &self.rows).await?;
        let successor = Process::start(self.model, self.connect);
        let client = successor.databases.client();
        let written = async || {
            store::written(&client.snapshot(TimestampBound::Strong)?, database.prefix()).await
        };
        let created = written().await?;
        process.until(commit, self.submit(&database)).await;
        let has_begun = written().await? != created;
        let killed_at = client.snapshot(TimestampBound::Strong)?.timestamp();
        let database = successor.databases.open(database.name()).await?;
        let mut found = describe(&database).await?;
        found.extend(
            self.reloaded(&database, TimestampBound::ReadTimestamp(killed_at)).await?.err(),
        );
        remove(&database).await?;
        let wanted = if has_begun { &expected.after } else { &expected.before };
        Ok(self.compare(&format!("after a kill at commit {commit}"), wanted.clone(), found))
    }

    /// Loads a dump into a new database. Returns what that declares, or why the dump does not load.
    async fn reloaded(
        &self,
        source: &Arc<Database>,
        at: TimestampBound,
    ) -> Result<Result<Vec<String>, String>> {
        let copy = source.databases().create(&format!("copy-{}", self.seed), &[]).await?;
        let found = match Box::pin(reload(source, at, &copy)).await {
            Ok(()) => Ok(declared(&copy).await?),
            Err(error) => Err(format!("the dump does not load: {}", error.render(""))),
        };
        remove(&copy).await?;
        Ok(found)
    }

    /// Sends the batch as a session does or, for odd seeds, as the API of Cloud Spanner does. Only
    /// the API counts the statements in effect.
    async fn submit(&self, database: &Arc<Database>) -> (Option<usize>, Option<Error>) {
        if self.seed % 2 == 1 {
            let batch = match self
                .batch
                .iter()
                .map(|sql| Ddl::parse(sql, Default::default()))
                .collect::<Result<Vec<Ddl>, _>>()
            {
                Ok(batch) => batch,
                Err(error) => return (Some(0), Some(error)),
            };
            let (commits, result) = run_batch_once(database, "checked", &batch).await;
            return (Some(commits.len()), result.err());
        }
        let mut session = database.session();
        let statements = self.batch.iter().map(String::as_str);
        for statement in ["START BATCH DDL"].into_iter().chain(statements).chain(["RUN BATCH"]) {
            if let Err(error) = session.execute(statement).await {
                return (None, Some(error));
            }
        }
        (None, None)
    }

    fn compare(&self, way: &str, expected: Vec<String>, found: Vec<String>) -> Option<Failure> {
        let schema = self.schema.iter().map(|statement| (*statement).to_owned());
        (found != expected).then(|| Failure {
            seed: self.seed,
            setup: schema.chain(self.rows.iter().cloned()).collect(),
            batch: self.batch.clone(),
            way: way.to_owned(),
            expected,
            found,
            error: None,
        })
    }
}

async fn remove(database: &Database) -> Result<()> {
    database.databases().drop_database(database.name()).await
}

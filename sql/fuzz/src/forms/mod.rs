//! Writes one query in several forms, which must give the same answer from about as many rows.
//!
//! | relation | forms |
//! |---|---|
//! | tables | a table, a `WITH` query, a view |
//! | values | a constant, a computed value, a subquery, a joined row |
//! | clauses | unions and joins; recursion, grouping sets and pipes, also with spilling. Only the answers count |
//! | changes | subqueries; further tables and `ON CONFLICT`, also with spilling. The returned and the stored rows count |
//!
//! The tables are large enough to tell a range from a whole scan. They are too small for
//! statistics, so a seed always gets the same plans.

mod changes;
mod clauses;
mod query;

use super::random::Random;
use super::statement::lines_in_order;
use super::variants::Variant;
use super::{Summary, patiently};
use query::{Form, Query};
use sql::execute::Session;
use std::fmt;
use tables::Result;
use txn::client::TimestampBound;

/// The number of values in each column.
const SIDE: usize = 13;
/// The number of queries per seed.
const QUERIES: usize = 4;
/// A form may read this many times the rows of the plain query, and some more for its own lookups.
const READ_FACTOR: usize = 2;
const READ_EXTRA: usize = 3 * SIDE;

const SCHEMA: [&str; 5] = [
    "CREATE TABLE grid (a INT64, b INT64, c INT64, d INT64) PRIMARY KEY (a, b)",
    "CREATE INDEX grid_c ON grid (c, b DESC) STORING (d)",
    "CREATE TABLE numbers (id INT64, n INT64) PRIMARY KEY (id)",
    "CREATE VIEW grid_invoker SQL SECURITY INVOKER AS SELECT * FROM grid",
    "CREATE VIEW grid_definer SQL SECURITY DEFINER AS SELECT * FROM grid_invoker",
];

/// How a form differs from the plain query.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Symptom {
    /// One of the two fails.
    Error,
    /// It returns other rows.
    Answer,
    /// It reads far more rows.
    RowsRead,
}

/// Two forms of a query that disagree.
#[derive(Debug)]
pub struct Failure {
    /// The seed that reproduces the failure.
    pub seed: u64,
    /// How they disagree.
    pub symptom: Symptom,
    form: Form,
    plain: Outcome,
    other: Outcome,
}

#[derive(Clone, Debug)]
struct Outcome {
    statement: String,
    /// The lines of the answer, and the number of rows that were read.
    result: Result<(Vec<String>, usize)>,
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let effect = match self.symptom {
            Symptom::Error => "or the plain query fails",
            Symptom::Answer => "changes the answer",
            Symptom::RowsRead => "reads far more rows",
        };
        writeln!(f, "seed {}: {} {effect}", self.seed, self.form.change())?;
        for Outcome { statement, result } in [&self.plain, &self.other] {
            writeln!(f, "  query     {statement}")?;
            match result {
                Ok((_, read)) if self.symptom == Symptom::RowsRead => {
                    writeln!(f, "  read      {read} rows")?;
                }
                Ok((lines, _)) => writeln!(f, "  answered  [{}]", lines.join("; "))?,
                Err(error) => writeln!(f, "  failed    {:?}: {error}", error.kind())?,
            }
        }
        let inserts = inserts(&mut Random::new(self.seed));
        writeln!(f, "  tables    {}", inserts.join("\n            "))
    }
}

/// Creates the tables and views, which must not exist yet.
///
/// # Errors
/// A statement failed.
pub async fn create(session: &mut Session) -> Result<()> {
    for statement in SCHEMA {
        session.execute(statement).await?;
    }
    Ok(())
}

/// Runs the queries of one seed, up to the first failure.
///
/// # Errors
/// The tables cannot be filled.
pub async fn run(session: &mut Session, seed: u64) -> Result<Result<Summary, Failure>> {
    let mut random = Random::new(seed);
    for statement in inserts(&mut random) {
        let write = async |session: &mut Session| session.execute(&statement).await.map(drop);
        patiently(session, write).await?;
    }
    let mut summary = Summary { seeds: 1, ..Summary::default() };
    for _ in 0..QUERIES {
        let query = Query::random(&mut random);
        let plain = outcome(session, query.text(Form::Plain)).await;
        for form in Form::OTHERS {
            let other = outcome(session, query.text(form)).await;
            if let Some(symptom) = symptom(&plain, &other) {
                let failure = Failure { seed, symptom, form, plain, other };
                return Ok(Err(smallest(session, query, failure).await));
            }
            summary.agreed += 1;
        }
    }
    let pairs = [(clauses::random(&mut random), false), (changes::random(&mut random), true)];
    for ([plain, other], is_change) in pairs {
        let plain = answer(session, Variant::Ordinary, &plain, is_change).await;
        for variant in [Variant::Ordinary, Variant::Spilling] {
            let other = answer(session, variant, &other, is_change).await;
            if let Some(symptom) = symptom(&plain, &other) {
                return Ok(Err(Failure { seed, symptom, form: Form::Clauses, plain, other }));
            }
            summary.agreed += 1;
        }
    }
    Ok(Ok(summary))
}

/// All seeds have the same keys, so these statements replace the rows of any other seed.
fn inserts(random: &mut Random) -> [String; 2] {
    let mut value =
        || if random.percent(8) { "NULL".to_owned() } else { random.below(SIDE).to_string() };
    let cell = |index| format!("({}, {}, {}, {})", index / SIDE, index % SIDE, value(), value());
    let cells: Vec<String> = (0..SIDE * SIDE).map(cell).collect();
    let numbers: Vec<String> = (0..SIDE).map(|number| format!("({number}, {number})")).collect();
    [("grid (a, b, c, d)", cells), ("numbers (id, n)", numbers)]
        .map(|(table, rows)| format!("INSERT OR UPDATE INTO {table} VALUES {}", rows.join(", ")))
}

async fn outcome(session: &mut Session, statement: String) -> Outcome {
    let measure = async |session: &mut Session| {
        let snapshot = session.database().read_only(TimestampBound::Strong).await?;
        let result = snapshot.profile(&statement, &sql::Params::new()).await?;
        let missing = || tables::Error::internal("a query has no profile");
        let profile = result.profile().ok_or_else(missing)?;
        let rows = result.collect().await?;
        Ok((lines_in_order(&rows), profile.rows_read()))
    };
    let result = patiently(session, measure).await;
    Outcome { statement, result }
}

/// Like [`outcome`], on a variant of the engine, and without a count of rows.
async fn answer(session: &mut Session, variant: Variant, text: &str, is_change: bool) -> Outcome {
    let statement = format!("{}{text}", variant.label());
    let before = std::mem::replace(&mut session.settings, variant.settings());
    let run = async |session: &mut Session| {
        if is_change { effect(session, &statement).await } else { lines(session, &statement).await }
    };
    let result = patiently(session, run).await.map(|lines| (lines, 0));
    session.settings = before;
    Outcome { statement, result }
}

async fn lines(session: &mut Session, statement: &str) -> Result<Vec<String>> {
    Ok(lines_in_order(&session.execute(statement).await?.collect().await?))
}

/// The rows that a change returns, and those that it leaves. The change is rolled back.
async fn effect(session: &mut Session, change: &str) -> Result<Vec<String>> {
    session.execute("BEGIN").await?;
    let returned = lines(session, change).await;
    let stored = lines(session, changes::CONTENTS).await;
    let ended = session.execute("ROLLBACK").await;
    let mut all = returned?;
    all.sort();
    all.extend(stored?);
    ended.map(|_| all)
}

fn symptom(plain: &Outcome, other: &Outcome) -> Option<Symptom> {
    let (Ok((wanted, needed)), Ok((found, read))) = (&plain.result, &other.result) else {
        return Some(Symptom::Error);
    };
    if wanted != found {
        return Some(Symptom::Answer);
    }
    (*read > READ_FACTOR * needed + READ_EXTRA).then_some(Symptom::RowsRead)
}

/// Removes steps for as long as the symptom stays.
async fn smallest(session: &mut Session, query: Query, mut failure: Failure) -> Failure {
    let mut candidates: Vec<Query> = query.simpler().collect();
    while let Some(query) = candidates.pop() {
        let plain = outcome(session, query.text(Form::Plain)).await;
        let other = outcome(session, query.text(failure.form)).await;
        if symptom(&plain, &other) == Some(failure.symptom) {
            failure = Failure { plain, other, ..failure };
            candidates = query.simpler().collect();
        }
    }
    failure
}

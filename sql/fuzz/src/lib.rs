//! Runs random queries and checks the results against a naive evaluator.
//!
//! A wrong rule of a planner produces wrong results without an error. `UPDATE` and `DELETE` select
//! their rows with the same plans, so a wrong plan can destroy data.
//! The checker generates small tables and queries from a seed, and tests relations between the
//! results ([`relations`]):
//!
//! ```text
//! seed ─ random ─┬─ tables ─────────────┬─> database ──┐
//!                └─ generate ─ statement┴─> evaluate ──┴─> relations ─ differ? ─> shrink
//! ```
//!
//! Each case runs with the planner's optional rules, without them, and in small batches
//! (`variants`). Some queries run over copies of the tables that have other types ([`codings`]).
//!
//! The evaluator does not cover most SQL functions. Instead, [`functions`] calls each function with
//! literals, parameters and columns, and compares the results. Nor does it cover window frames, so
//! [`orders`] checks only that such queries are sorted. `forms` writes one query in several ways,
//! and compares the answers and the rows read.
//!
//! The evaluator uses nothing from the crate `sql`, so it shares no bugs with the
//! planner under test.
//!
//! Two more checks look for statements and values that break the database, meaning that they cause
//! a panic, take too long, or leak internal names in an error message ([`trial`]). [`texts`] runs
//! mutated statements, and [`routes`] sends random values through the database.
//!
//! [`schemas`] compares batches of schema statements with the same statements sent one by one.
//! `postgres` compares the other dialect with a real PostgreSQL. `plans` compares the chosen plan
//! of a statement with its other plans.

mod calls;
pub mod codings;
pub mod edges;
pub mod evaluate;
pub mod examples;
pub mod forms;
pub mod functions;
pub mod generate;
mod leaked_internals;
pub mod mutate;
pub mod orders;
pub mod plans;
pub mod postgres;
pub mod random;
pub mod relations;
pub mod routes;
pub mod schemas;
pub mod shrink;
pub mod statement;
pub mod tables;
pub mod templates;
pub mod texts;
pub mod trial;
pub mod values;
mod variants;

use self::tables::{SCHEMAS, Tables};
use ::tables::{ErrorKind, Result};
use codings::{CODINGS, Coding};
use functions::Calls;
use generate::Generator;
use orders::Sorted;
use random::Random;
use relations::{Case, Difference, Relation, Verdict};
use sql::execute::Session;
use std::collections::BTreeMap;
use std::fmt;
use variants::Variant;

/// The number of cases per seed for each relation except [`Relation::Order`].
const CASES: [(Relation, usize); 6] = [
    (Relation::Answer, 12),
    (Relation::Partition, 3),
    (Relation::Changes, 3),
    (Relation::Paths, 3),
    (Relation::Children, 3),
    (Relation::Functions, 3),
];
/// The number of cases per seed for [`Relation::Order`].
const ORDERS: usize = 4;
/// The number of cases per seed that run over coded tables.
const CODED_CASES: [(Relation, usize); 5] = [
    (Relation::Answer, 6),
    (Relation::Partition, 1),
    (Relation::Changes, 1),
    (Relation::Paths, 2),
    (Relation::Children, 1),
];
/// The maximum number of attempts for a statement that keeps failing because the machine is busy.
const ATTEMPTS_MAX: usize = 10;
/// The maximum number of statements to try when simplifying a failure. This module counts only the
/// statements that do not reproduce the failure; [`texts`] counts all of them.
const SHRINKS_MAX: usize = 2_000;

/// The combined results for a set of seeds.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Summary {
    /// Number of seeds.
    pub seeds: u64,
    /// Number of cases in which the relation holds. A case counts once for each variant of
    /// the engine.
    pub agreed: u64,
    /// Number of cases in which a statement was rejected, keyed by error message. [`trial`] uses
    /// the error kind as the key instead.
    pub refused: BTreeMap<String, u64>,
}

/// A violated relation.
#[derive(Clone, Debug)]
pub struct Failure {
    /// The seed that reproduces the failure.
    pub seed: u64,
    /// The relation that does not hold.
    pub relation: Relation,
    /// The wrong result, before the statement was simplified.
    pub found: Difference,
    /// The simplest statement found that violates the relation, with its wrong result.
    pub smallest: Difference,
    /// The tables for the simplest statement.
    pub tables: Tables,
}

impl Summary {
    /// Merges in the results from other seeds.
    pub fn add(&mut self, other: Summary) {
        self.seeds += other.seeds;
        self.agreed += other.agreed;
        for (message, count) in other.refused {
            *self.refused.entry(message).or_default() += count;
        }
    }
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let rows = |rows: &[String]| match rows {
            [] => "no rows".to_owned(),
            rows => rows.join("\n            "),
        };
        writeln!(f, "seed {}: {}", self.seed, self.relation)?;
        writeln!(f, "  found     {}", self.found.statement)?;
        writeln!(f, "  smallest  {}", self.smallest.statement)?;
        writeln!(f, "  right     {}", rows(&self.smallest.wanted))?;
        writeln!(f, "  answered  {}", rows(&self.smallest.got))?;
        write!(f, "  tables")?;
        let coding = self.tables.coding;
        for table in &self.tables.all {
            let empty = || format!("{} is empty", coding.name(table.schema.name));
            let text = table.insert(coding).unwrap_or_else(empty);
            write!(f, "    {text}\n        ")?;
        }
        Ok(())
    }
}

/// Creates the tables, which must not already exist.
///
/// # Errors
/// A `CREATE TABLE` statement failed.
pub async fn create(session: &mut Session) -> Result<()> {
    for coding in Coding::with_own_tables() {
        for schema in &SCHEMAS {
            session.execute(&schema.create(coding)).await?;
        }
    }
    session.execute(&functions::create()).await?;
    Ok(())
}

/// Creates the indexes. Without them, [`Relation::Paths`] only tests primary keys.
///
/// # Errors
/// A `CREATE INDEX` statement failed.
pub async fn create_indexes(session: &mut Session) -> Result<()> {
    for coding in Coding::with_own_tables() {
        for statement in SCHEMAS.iter().flat_map(|schema| schema.create_indexes(coding)) {
            session.execute(&statement).await?;
        }
    }
    Ok(())
}

/// Replaces the contents of the tables.
///
/// # Errors
/// A statement failed.
pub async fn fill(session: &mut Session, tables: &Tables) -> Result<()> {
    patiently(session, async |session: &mut Session| {
        let filled = fill_once(session, tables).await;
        if filled.is_err() {
            // Ignore errors, because the transaction may already have ended.
            let _ = session.execute("ROLLBACK").await;
        }
        filled
    })
    .await
}

/// Whether an error is transient and unrelated to the statement, such as a deadline or lease
/// expiring on a busy machine.
fn is_passing(kind: ErrorKind) -> bool {
    matches!(kind, ErrorKind::DeadlineExceeded | ErrorKind::Unavailable | ErrorKind::Aborted)
}

/// Retries an operation that fails because the machine is busy.
async fn patiently<T>(
    session: &mut Session,
    run: impl AsyncFn(&mut Session) -> Result<T>,
) -> Result<T> {
    let mut attempts = 1;
    loop {
        match run(session).await {
            Err(error) if is_passing(error.kind()) && attempts < ATTEMPTS_MAX => attempts += 1,
            done => return done,
        }
    }
}

async fn fill_once(session: &mut Session, tables: &Tables) -> Result<()> {
    session.execute("BEGIN").await?;
    for table in &tables.all {
        let name = tables.coding.name(table.schema.name);
        session.execute(&format!("DELETE FROM {name} WHERE true")).await?;
        if let Some(insert) = table.insert(tables.coding) {
            session.execute(&insert).await?;
        }
    }
    session.execute("COMMIT").await?;
    Ok(())
}

/// Runs the cases for one seed, stopping at the first violated relation.
///
/// # Errors
/// Fails if the tables cannot be populated.
pub async fn run(
    session: &mut Session,
    seed: u64,
) -> Result<std::result::Result<Summary, Failure>> {
    Ok(match examine(session, seed).await? {
        Ok(summary) => Ok(summary),
        Err(violation) => Err(smallest(session, seed, violation).await?),
    })
}

/// Returns the first violation for a seed, without simplifying it.
///
/// # Errors
/// Fails if the tables cannot be populated.
pub async fn first_difference(session: &mut Session, seed: u64) -> Result<Option<Difference>> {
    Ok(examine(session, seed).await?.err().map(|violation| violation.found))
}

/// A case that fails on a variant of the engine.
struct Violation {
    variant: Variant,
    case: Case,
    tables: Tables,
    found: Difference,
}

async fn examine(
    session: &mut Session,
    seed: u64,
) -> Result<std::result::Result<Summary, Violation>> {
    let mut random = Random::new(seed);
    let tables = Tables::random(&mut random);
    let cases = random_cases(&mut random);
    let coded = tables.coded(random.pick(&CODINGS));
    let coded_cases = cases_of(&CODED_CASES, &mut random);
    let mut summary = Summary { seeds: 1, ..Summary::default() };
    for (tables, cases) in [(tables, cases), (coded, coded_cases)] {
        fill(session, &tables).await?;
        for case in cases {
            for variant in Variant::all_for(&case) {
                match variant.judge(&case, session, &tables).await {
                    Verdict::Agrees => summary.agreed += 1,
                    Verdict::Refused(message) => *summary.refused.entry(message).or_default() += 1,
                    Verdict::Invalid => {}
                    Verdict::Differs(found) => {
                        return Ok(Err(Violation { variant, case, tables, found }));
                    }
                }
            }
        }
    }
    Ok(Ok(summary))
}

/// Generates the cases for the plain tables. Add new kinds of cases at the end, so that each seed
/// keeps its existing cases.
fn random_cases(random: &mut Random) -> Vec<Case> {
    let mut cases = cases_of(&CASES, random);
    cases.push(Case::Query(Relation::Answer, Box::new(Generator::new(random).not_in())));
    if random.percent(25) {
        let template = random.pick(&templates::SUBSTITUTE_TEMPLATES);
        cases.push(Case::Calls(Calls::of(template, random)));
    }
    cases.extend((0..ORDERS).map(|_| random_case(Relation::Order, random)));
    cases
}

fn cases_of(counts: &[(Relation, usize)], random: &mut Random) -> Vec<Case> {
    let relations = counts.iter().flat_map(|(of, count)| std::iter::repeat_n(*of, *count));
    relations.map(|relation| random_case(relation, random)).collect()
}

fn random_case(relation: Relation, random: &mut Random) -> Case {
    let query = match relation {
        Relation::Answer => Generator::new(random).query(),
        Relation::Partition => Generator::new(random).filtered(),
        Relation::Changes | Relation::Paths => Generator::new(random).touched(),
        Relation::Children => Generator::new(random).with_children(),
        Relation::Functions => return Case::Calls(Calls::random(random)),
        Relation::Order => return Case::Sorted(Sorted::random(random)),
    };
    Case::Query(relation, Box::new(query))
}

/// Simplifies the statement and removes rows from the tables for as long as the failure still
/// reproduces.
async fn smallest(session: &mut Session, seed: u64, violation: Violation) -> Result<Failure> {
    let Violation { variant, mut case, mut tables, found } = violation;
    let relation = case.relation();
    let mut smallest = found.clone();
    let mut left = SHRINKS_MAX;
    'smaller: loop {
        for simpler in case.simpler() {
            if let Verdict::Differs(difference) = variant.judge(&simpler, session, &tables).await
                && difference.is_like(&found)
            {
                (case, smallest) = (simpler, difference);
                continue 'smaller;
            }
            left -= 1;
            if left == 0 {
                break 'smaller;
            }
        }
        for fewer in shrink::fewer_rows(&tables) {
            fill(session, &fewer).await?;
            if let Verdict::Differs(difference) = variant.judge(&case, session, &fewer).await
                && difference.is_like(&found)
            {
                (tables, smallest) = (fewer, difference);
                continue 'smaller;
            }
        }
        break;
    }
    Ok(Failure { seed, relation, found, smallest, tables })
}

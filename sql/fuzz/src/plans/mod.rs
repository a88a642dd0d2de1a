//! Compares the chosen plan of a statement with the plans that seeds force on the planner.
//!
//! | check | tables | demand |
//! |---|---|---|
//! | [`answers`] | 200 rows; fresh, false or no samples | each plan gives the rows of the planner without rules, at each isolation level |
//! | [`costs`] | large; fresh samples | all plans agree, and the chosen one reads about as few rows as the best |
//! | `trips` | 200 rows | ten times the rows take at most twice the round trips |

mod schema;
mod statement;
mod trips;

pub use engine::{Rule, Settings};
pub use trips::trips;

use super::random::Random;

use sql::execute::{Database, Databases};
use sql::postgres::{Connection, Start, Transcript};
use statement::Statement;
use std::collections::BTreeSet;
use std::fmt;
use std::ops::Range;
use std::sync::Arc;

/// The rows of each table in the check of answers. Smaller tables get no samples.
const SMALL_ROWS: usize = 200;
/// The statements per seed in the check of answers.
const ANSWERED: usize = 12;
/// The numbers of a seed's queries in the check of costs.
pub const COSTED: Range<usize> = 0..24;
/// A plan is slow if it reads more than this many times the rows of the best one, plus some.
const FACTOR: u64 = 20;
const EXTRA_ROWS: u64 = 1_000;
/// The percentages of runs that may be slow: on one table, and with joins or subqueries.
const SLOW_PERCENT: [u64; 2] = [1, 5];
/// The search for other plans ends at this seed, or after so many seeds without a new plan.
const PLANS_MAX: u32 = 200;
const REPEATS_MAX: u32 = 16;
/// No level means a statement alone.
const LEVELS: [&str; 4] = ["", "READ COMMITTED", "REPEATABLE READ", "SERIALIZABLE"];
/// The SQLSTATE of a plan that has read too many rows.
const ABANDONED: &str = "54000";

type Rows = Vec<Vec<Option<String>>>;
/// A failure describes its statement.
type Checked<T> = Result<T, String>;

/// The results of some seeds. The arrays count runs on one table, and then the others.
#[derive(Debug, Default)]
pub struct Tally {
    /// The plans that have given the right answer.
    pub agreed: u64,
    runs: [u64; 2],
    slow: [u64; 2],
    /// The slow runs, each with its plan.
    pub examples: Vec<String>,
}

impl Tally {
    /// Whether few enough runs were slow.
    pub fn is_good(&self) -> bool {
        (0..2).all(|kind| 100 * self.slow[kind] <= SLOW_PERCENT[kind] * self.runs[kind])
    }
}

impl fmt::Display for Tally {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Tally { runs, slow, .. } = self;
        write!(f, "slow      {} of {} runs on one table, ", slow[0], runs[0])?;
        write!(f, "{} of {} with joins", slow[1], runs[1])
    }
}

/// Checks the answers of one seed.
///
/// # Errors
/// A statement fails, or has another answer than without rules.
pub async fn answers(databases: &Arc<Databases>, seed: u64, tally: &mut Tally) -> Checked<()> {
    let random = &mut Random::new(seed);
    let sizes = schema::sizes(SMALL_ROWS, true);
    let mut site = Site::create(databases, seed, random).await?;
    // Values within this predicate are as common as those outside it.
    site.prepare("CREATE INDEX ON t2 (zone) WHERE zone = 1;\n".into()).await?;
    site.prepare(schema::fill(random, [SMALL_ROWS + 20; 3]).replace("'done'", "'open'")).await?;
    site.prepare("ANALYZE; DELETE FROM t0; DELETE FROM t1; DELETE FROM t2;\n".into()).await?;
    site.prepare(schema::fill(random, sizes)).await?;
    for number in 0..ANSWERED {
        if number == ANSWERED / 2 {
            site.prepare("ANALYZE;\n".into()).await?;
        }
        let statement = Statement::random(random, sizes);
        for values in &statement.values {
            let right = site.effect(&statement, values, Settings::without_rules(), "").await?;
            let unsampled = Settings::default().without(Rule::Statistics);
            let drawn = [(); 3].map(|()| forced(1 + random.below(PLANS_MAX as usize) as u32));
            // The second use of a text keeps its plans for the next values.
            for settings in
                [Settings::default(), Settings::default(), unsampled].into_iter().chain(drawn)
            {
                let level = random.pick(&LEVELS);
                let found = site.effect(&statement, values, settings, level).await?;
                site.compare(&statement, values, settings, [&right, &found]).await?;
                tally.agreed += 1;
            }
        }
    }
    site.remove().await
}

/// Counts the slow plans among some queries of one seed. The largest table has `rows` rows.
///
/// # Errors
/// A statement fails, or two plans disagree.
pub async fn costs(
    databases: &Arc<Databases>,
    (seed, rows): (u64, usize),
    numbers: Range<usize>,
    tally: &mut Tally,
) -> Checked<()> {
    let random = &mut Random::new(seed);
    let sizes = schema::sizes(rows, false);
    let mut site = Site::create(databases, seed, random).await?;
    site.prepare(schema::fill(random, sizes)).await?;
    site.prepare("ANALYZE;\n".into()).await?;
    let queries = std::iter::repeat_with(|| Statement::random(random, sizes));
    let queries = queries.filter(|statement| statement.target.is_none()).enumerate();
    for (number, statement) in queries.take(numbers.end).skip(numbers.start) {
        for values in &statement.values {
            let slow = site.weigh(&statement, values, tally).await?;
            tally.examples.extend(slow.map(|slow| format!("query {number} of {slow}")));
        }
    }
    site.remove().await
}

fn forced(seed: u32) -> Settings {
    let mut settings = Settings::default();
    settings.forced = seed;
    settings
}

/// A database of one seed, and the statements that have made it.
struct Site {
    database: Arc<Database>,
    connection: Connection,
    seed: u64,
    script: String,
}

impl Site {
    async fn create(databases: &Arc<Databases>, seed: u64, random: &mut Random) -> Checked<Site> {
        // A failure leaves its database.
        _ = databases.drop_database("plans").await;
        let database =
            databases.create_postgres("plans").await.map_err(|error| error.to_string())?;
        database.fix_samples();
        let start = Start { process_id: 1, user: "postgres", is_admin: true, settings: &[] };
        let connect =
            || Connection::new(database.clone(), &start).map_err(|error| error.to_string());
        // Without a default, the port grants no READ COMMITTED (G21).
        let default = "ALTER DATABASE plans SET default_transaction_isolation = serializable";
        connect()?.ask(default, "").await;
        let connection = connect()?;
        let mut site = Site { database, connection, seed, script: String::new() };
        site.prepare(schema::create(random)).await.map(|()| site)
    }

    async fn remove(self) -> Checked<()> {
        self.connection.close().await;
        self.database.databases().drop_database("plans").await.map_err(|error| error.to_string())
    }

    async fn prepare(&mut self, script: String) -> Checked<()> {
        self.script += &script;
        for line in script.lines() {
            self.require(line).await?;
        }
        Ok(())
    }

    async fn begin(&mut self, level: &str) -> Checked<()> {
        let begin = format!("BEGIN ISOLATION LEVEL {level}; SHOW transaction_isolation");
        let is_granted = self.require(&begin).await? == [[Some(level.to_lowercase())]];
        if is_granted { Ok(()) } else { Err(format!("the port does not grant {level}")) }
    }

    async fn require(&mut self, text: &str) -> Checked<Rows> {
        self.connection.vary(None);
        let answer = self.connection.ask(text, "").await;
        self.rows(answer, text, &[])
    }

    fn rows(&self, answer: Transcript, text: &str, values: &[String]) -> Checked<Rows> {
        let failure =
            |why: String| format!("{}\n{}", self.describe(text, values, &why), self.script);
        answer.error.map_or(Ok(answer.rows), |error| Err(failure(error.message)))
    }

    fn describe(&self, text: &str, values: &[String], what: &str) -> String {
        format!("seed {}: {what}\n  {text}\n  values {values:?}", self.seed)
    }

    async fn ask(&mut self, text: &str, values: &[String], settings: Settings) -> Transcript {
        self.connection.vary(Some(settings));
        self.connection.ask_with(text, values).await
    }

    async fn plan(&mut self, text: &str, values: &[String], settings: Settings) -> Checked<String> {
        let answer = self.ask(text, values, settings).await;
        let lines = self.rows(answer, text, values)?.into_iter().flatten().flatten();
        Ok(lines.map(|line| format!("\n    {line}")).collect())
    }

    /// The answer of a statement, and then the rows that a change leaves. It is rolled back.
    async fn effect(
        &mut self,
        statement: &Statement,
        values: &[String],
        settings: Settings,
        level: &str,
    ) -> Checked<Rows> {
        let level = if level.is_empty() && statement.target.is_some() { LEVELS[1] } else { level };
        if !level.is_empty() {
            self.begin(level).await?;
        }
        let answer = self.ask(&statement.text, values, settings).await;
        let mut rows = self.rows(answer, &statement.text, values)?;
        if let Some(table) = statement.target {
            rows.sort();
            // The second query sees whether a partial index has got its entries.
            for filter in ["true", "state = 'open'"] {
                let stored = format!("SELECT * FROM t{table} WHERE {filter} ORDER BY made");
                let answer = self.ask(&stored, &[], settings).await;
                rows.extend(self.rows(answer, &stored, &[])?);
            }
        }
        if !level.is_empty() {
            self.require("ROLLBACK").await?;
        }
        Ok(rows)
    }

    async fn compare(
        &mut self,
        statement: &Statement,
        values: &[String],
        settings: Settings,
        [right, found]: [&Rows; 2],
    ) -> Checked<()> {
        let Some(first) =
            (0..right.len().max(found.len())).find(|at| right.get(*at) != found.get(*at))
        else {
            return Ok(());
        };
        let what = format!("row {first} is {:?}, not {:?}", found.get(first), right.get(first));
        let plan = self.plan(&format!("EXPLAIN {}", statement.text), values, settings).await?;
        Err(format!("{}{plan}\n{}", self.describe(&statement.text, values, &what), self.script))
    }

    /// The answer of a query at a snapshot, and the rows that it has read.
    async fn measure(
        &mut self,
        text: &str,
        values: &[String],
        settings: Settings,
    ) -> (Transcript, u64) {
        let before = self.database.rows_read();
        let answer = self.ask(text, values, settings).await;
        (answer, self.database.rows_read() - before)
    }

    /// Runs the chosen plan of a query, and then the others until they have read as many rows.
    /// Describes a slow plan.
    async fn weigh(
        &mut self,
        statement: &Statement,
        values: &[String],
        tally: &mut Tally,
    ) -> Checked<Option<String>> {
        let (text, explain) = (&statement.text, format!("EXPLAIN {}", statement.text));
        self.ask(text, values, Settings::default()).await; // keeps the text
        let (answer, read) = self.measure(text, values, Settings::default()).await;
        let right = self.rows(answer, text, values)?;
        let chosen = self.plan(&explain, values, Settings::default()).await?;
        let (mut best, mut plans, mut last_new) =
            ((read, chosen.clone()), BTreeSet::from([chosen.clone()]), 0);
        for seed in 1..=PLANS_MAX {
            if seed > last_new + REPEATS_MAX || read <= EXTRA_ROWS && plans.len() > 2 {
                break;
            }
            let mut settings = forced(seed);
            let plan = self.plan(&explain, values, settings).await?;
            if !plans.insert(plan.clone()) {
                continue;
            }
            (last_new, settings.rows_max) = (seed, Some((best.0 + EXTRA_ROWS) as usize));
            let (answer, read) = self.measure(text, values, settings).await;
            if answer.error.as_ref().is_none_or(|error| error.state.to_string() != ABANDONED) {
                let found = self.rows(answer, text, values)?;
                self.compare(statement, values, settings, [&right, &found]).await?;
                (best, tally.agreed) = (best.min((read, plan)), tally.agreed + 1);
            }
        }
        let kind = usize::from(statement.is_join);
        tally.runs[kind] += 1;
        if read <= FACTOR * best.0 + EXTRA_ROWS {
            return Ok(None);
        }
        tally.slow[kind] += 1;
        let what = self.describe(text, values, &format!("{read} rows are read"));
        Ok(Some(format!("{what}{chosen}\n  {} rows suffice{}", best.0, best.1)))
    }
}

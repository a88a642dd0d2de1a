//! Compares the answers of random queries with those of the reference, which has no rules (O1), and
//! checks that their locks protect them (O21).

use crate::database::{CATALOG, Database};
use crate::host::{Statement, statistics};
use crate::queries::Query;
use crate::values::Random;
use engine::{Rule, Settings};
use language::googlesql::parse::Literal;
use std::fmt::Write;
use tables::Result;
use tables::{Row, Value};

/// The number of writes that try to get past the locks of a query.
const WRITES: usize = 24;

/// A seed's tables and query.
pub struct Case {
    seed: u64,
    random: Random,
    database: Database,
    query: Query,
    statement: Statement,
    /// The rows of the reference.
    pub expected: Vec<String>,
}

/// The default settings with each size of batch, and then without each rule.
pub fn all_settings() -> Vec<(String, Settings)> {
    let sized = [1_024, 1, 2].map(|rows| (format!("batches of {rows}"), with_batches(rows)));
    let without = |rule| (format!("without {rule:?}"), Settings::default().without(rule));
    sized.into_iter().chain(Rule::ALL.map(without)).collect()
}

pub fn with_batches(rows: usize) -> Settings {
    let mut settings = Settings::default();
    settings.batch_rows = rows;
    settings
}

impl Case {
    pub fn new(seed: u64) -> Case {
        let mut random = Random::new(seed);
        let database = Database::random(&mut random);
        let query = Query::random(&mut random);
        let failed = |error| format!("seed {seed}: {error}\n{}\n{:?}", query.sql, query.params);
        let statement = Statement::new(&query.sql, &query.params).map_err(failed);
        let statement = statement.unwrap_or_else(|failure| panic!("{failure}"));
        let rows = statement.run(&database, Settings::without_rules(), false).map_err(failed);
        let (rows, _) = rows.unwrap_or_else(|failure| panic!("{failure}"));
        let expected = lines(&rows, query.is_sorted);
        Case { seed, random, database, query, statement, expected }
    }

    /// Gives the planner samples, with true or invented sizes of the tables (O20).
    pub fn inform(&mut self) {
        let rows = |rows| self.random.pick(&[rows, 1e3, 1e3, 1e6]);
        self.statement.statistics = statistics(&self.database, rows);
    }

    /// Checks the answer at a snapshot.
    pub fn check_answer(&self, name: &str, settings: Settings) -> Result<(), String> {
        let found = self.statement.run(&self.database, settings, false);
        self.compare(name, settings, &self.database, found.map(|(rows, _)| rows))
    }

    /// Runs the query under locks, and then makes every random write that touches no locked key.
    /// The reference must still give the same answer. It reads whole tables, so it also sees a row
    /// in a span that the query has wrongly left out.
    pub fn check_locks(&mut self) -> Result<(), String> {
        let settings = with_batches(self.random.pick(&[1, 2, 1_024]));
        let (rows, usage) = match self.statement.run(&self.database, settings, true) {
            Ok(done) => done,
            Err(error) => return self.compare("locking", settings, &self.database, Err(error)),
        };
        self.compare("locking", settings, &self.database, Ok(rows))?;
        let mut changed = self.database.clone();
        for _ in 0..WRITES {
            let changes = changed.changes(&changed.random_write(&mut self.random));
            if !changes.keys().any(|key| usage.locks.iter().any(|(span, _)| span.contains(key))) {
                changed.apply(changes);
            }
        }
        let found = self.statement.run(&changed, Settings::without_rules(), false);
        self.compare(UNLOCKED, settings, &changed, found.map(|(rows, _)| rows))
    }

    fn compare(
        &self,
        name: &str,
        settings: Settings,
        database: &Database,
        found: Result<Vec<Row>>,
    ) -> Result<(), String> {
        let Case { seed, query, expected, .. } = self;
        let found = match found {
            Ok(rows) => lines(&rows, query.is_sorted),
            Err(error) => vec![format!("{:?}: {error}", error.kind())],
        };
        if found == *expected {
            return Ok(());
        }
        let mut report = format!("seed {seed}, {name}\n{}\n{:?}\n", query.sql, query.params);
        _ = writeln!(report, "expected {expected:?}\nfound    {found:?}");
        report += &self.statement.explain(settings);
        for table in CATALOG.tables().filter(|table| query.sql.contains(table.name())) {
            _ = writeln!(report, "{}: {:#?}", table.name(), lines(&database.rows(table), true));
        }
        Err(report)
    }
}

/// The name of a failure of the locks.
pub const UNLOCKED: &str = "after writes outside the locks";

/// Which of two zeros stands for a group depends on the plan, so both get the same text.
pub fn lines(rows: &[Row], keeps_order: bool) -> Vec<String> {
    let text = |value: &Value| match value {
        Value::Float64(float) => (float + 0.0).to_string(),
        Value::Float32(float) => (float + 0.0).to_string(),
        other => Literal(other).to_string(),
    };
    let line = |row: &Row| row.iter().map(text).collect::<Vec<_>>().join("|");
    let mut lines: Vec<String> = rows.iter().map(line).collect();
    if !keeps_order {
        lines.sort();
    }
    lines
}

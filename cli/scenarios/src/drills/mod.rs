//! The drills: `meridian sim sql`, `columns`, `streams`, `upserts`, `migrations` and `vectors`.
//!
//! A drill has its own small tables and a fixed list of statements, so that its transactions meet in
//! one feature. Its plans have the servers and actors of `everything`, and some of its faults.
//!
//! - [`statements`], [`columns`], [`streams`], [`upserts`] and [`vectors`] have the tables and statements.
//! - [`draw`] makes a plan, and [`exercise`] runs its transactions and snapshots.
//! - [`model`] runs the same statements in the order of the timestamps, and must give the same answers.
//! - [`replica`] rebuilds the tables of `streams` from their change stream.
//! - [`migrations`] has its own transactions and checkers.

mod columns;
mod draw;
mod exercise;
mod migrations;
mod model;
mod replica;
mod schedules;
mod serials;
mod statements;
mod streams;
mod upserts;
mod vectors;

pub use exercise::Exercise;
pub use migrations::{Request, SCHEMA as MIGRATIONS};

use crate::cast::Cast;
use crate::chores::{PLOTS, PLOTS_TABLE, first_rows};
use crate::fronts::Stop;
use model::Entry;
use replica::Replica;
use serde::{Deserialize, Serialize};
use sim::history::Violation;
use sql::Database;
use statements::Statement;
use std::sync::Arc;

/// The tables and statements of a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Drill {
    /// Joins, subqueries and changes of two tables with an index.
    Sql,
    /// Reads and changes of single columns of interleaved tables (X17 to X20, X27, X28).
    Columns,
    /// Readers that rebuild tables from a change stream (F1 to F13, F18).
    Streams,
    /// Upserts on a unique index, changes that join tables, and a table without a key.
    Upserts,
    /// READ COMMITTED, advisory locks and DDL in transactions, through the port (G22 to G31).
    Migrations,
    /// Searches and changes of a vector index, while jobs split its leaves (N1 to N9).
    Vectors,
}

/// What the actors of a drill have recorded.
#[derive(Default)]
pub struct Journal {
    entries: Vec<Entry>,
    /// The id of each transaction of `migrations`, and whether it has committed.
    outcomes: Vec<(usize, bool)>,
    grants: schedules::Grants,
    serials: serials::Serials,
    /// The committed transactions whose rows a later statement has not found.
    missed: Vec<usize>,
    has_two_holders: bool,
    /// The number of its queries that have checked an invariant.
    checks: usize,
    /// The number of commits whose outcome was learned later.
    pub unknown: usize,
    replica: Option<Replica>,
}

impl Drill {
    /// All drills.
    pub const ALL: [Drill; 6] = [
        Drill::Sql,
        Drill::Columns,
        Drill::Streams,
        Drill::Upserts,
        Drill::Migrations,
        Drill::Vectors,
    ];

    /// The name of its scenario on the command line.
    pub fn name(self) -> &'static str {
        match self {
            Drill::Sql => "sql",
            Drill::Columns => "columns",
            Drill::Streams => "streams",
            Drill::Upserts => "upserts",
            Drill::Migrations => "migrations",
            Drill::Vectors => "vectors",
        }
    }

    /// Creates the tables with the model's first rows.
    pub(crate) async fn create(self, database: &Arc<Database>) -> Result<Arc<Database>, Stop> {
        let schema = match self {
            Drill::Sql => statements::SCHEMA,
            Drill::Columns => columns::SCHEMA,
            Drill::Streams => streams::SCHEMA,
            Drill::Upserts => upserts::SCHEMA,
            Drill::Vectors => vectors::SCHEMA,
            Drill::Migrations => migrations::SCHEMA,
        };
        let database = &match self {
            Drill::Migrations => database.databases().create_postgres("postgres").await?,
            _ => database.clone(),
        };
        let mut session = database.session();
        for sql in schema {
            session.execute(sql).await?;
        }
        if self == Drill::Migrations {
            session.execute(PLOTS_TABLE).await?;
            session.execute(&first_rows("plots", PLOTS)).await?;
        }
        Ok(database.clone())
    }

    fn queries(self) -> &'static [Statement] {
        match self {
            Drill::Sql => statements::QUERIES,
            Drill::Columns => columns::QUERIES,
            Drill::Streams => streams::QUERIES,
            Drill::Upserts => upserts::QUERIES,
            Drill::Vectors => vectors::QUERIES,
            Drill::Migrations => &[],
        }
    }

    /// The statements that need a read-write transaction.
    fn changes(self) -> &'static [Statement] {
        match self {
            Drill::Sql => statements::CHANGES,
            Drill::Columns => columns::CHANGES,
            Drill::Streams => streams::CHANGES,
            Drill::Upserts => upserts::CHANGES,
            Drill::Vectors => vectors::CHANGES,
            Drill::Migrations => &[],
        }
    }

    /// A plan numbers the queries first, and then the changes.
    fn statement(self, number: usize) -> &'static Statement {
        self.queries().iter().chain(self.changes()).nth(number).expect("a statement of the drill")
    }
}

impl Cast<'_> {
    /// Runs every query on the newest rows, and reads the change stream to its end.
    pub async fn audit_drill(&self, drill: Drill) -> Result<(), Violation> {
        if drill == Drill::Migrations {
            return self.audit_migrations().await;
        }
        self.exercise(&self.database, &Exercise::of_all_queries(drill, self.plan.seed)).await?;
        if drill == Drill::Vectors {
            return self.audit_vectors(&self.database).await;
        }
        self.audit_replica().await
    }
}

impl Journal {
    /// Compares all answers with the model. Returns the numbers of commits and of snapshots.
    pub fn check(&mut self) -> Result<(usize, usize), Violation> {
        model::check(&mut self.entries)?;
        let snapshots = self.entries.iter().filter(|entry| entry.is_snapshot).count();
        let replayed = self.replica.as_ref().map_or(0, Replica::batches);
        Ok((
            self.entries.len() - snapshots
                + self.outcomes.iter().filter(|(_, has_committed)| *has_committed).count(),
            snapshots + replayed + self.checks,
        ))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Plan, run};
    use sim::Trace;
    use sim::run::Summary;

    #[test]
    fn a_seed_repeats_its_trace() {
        let trace = |seed| {
            run(&Plan::of_drill(Drill::Sql, seed), Trace::Off).map(|report| report.trace_hash)
        };
        let first = trace(7).unwrap();
        assert_eq!(trace(7), Ok(first));
        assert_ne!(trace(8).unwrap(), first);
    }

    #[test]
    fn answers_equal_the_model_under_faults() {
        equal_the_model(3);
    }

    #[test]
    fn answers_equal_the_model_under_faults_with_many_seeds() {
        equal_the_model(6);
    }

    fn equal_the_model(seeds: u64) {
        for drill in Drill::ALL {
            let mut all = Summary::default();
            for seed in 0..seeds {
                let report = run(&Plan::of_drill(drill, seed), Trace::Off);
                all.add(&report.unwrap_or_else(|found| panic!("{drill:?}, seed {seed}: {found}")));
            }
            let crashes = all.faults().of(sim::tally::Fault::Crash);
            let counts = [all.committed, all.snapshots, all.operator.moves, crashes];
            assert!(counts.iter().all(|count| *count > 0), "{drill:?}: {counts:?}");
        }
    }
}

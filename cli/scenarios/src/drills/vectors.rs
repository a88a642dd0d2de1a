//! The table and statements of the drill `vectors`, each beside its meaning in the model.
//!
//! Leaves hold four entries, so they split and drain all the time. The first number of each vector is
//! large, which makes its code coarse. A search of all leaves must give the exact answer. A search of
//! one leaf must still fill its limit.

use super::model::Model;
use super::statements::{Arguments, Rows, Statement, changed};
use crate::cast::Cast;
use crate::fronts::Stop;
use sim::history::Violation;
use sql::Database;
use std::collections::BTreeMap;
use std::sync::Arc;

pub const SCHEMA: &[&str] = &[
    "CREATE TABLE points (id INT64 NOT NULL, tag INT64 NOT NULL, place ARRAY<FLOAT64>(vector_length=>3))
     PRIMARY KEY (id)",
    "CREATE VECTOR INDEX by_place ON points (place) STORING (tag) WHERE place IS NOT NULL
     OPTIONS (distance_type = 'EUCLIDEAN')",
];

/// A change writes the rows from `4 * @source` on.
const GROUP_ROWS: i64 = 4;

/// The tag and the place of each point.
#[derive(Clone, Default)]
pub struct Field(BTreeMap<i64, (i64, Option<[i64; 2]>)>);

fn place(id: i64, target: i64) -> [i64; 2] {
    [(id * 7 + target * 5) % 23, (id * 3 + target) % 11]
}

impl Field {
    /// The ids of the points with a place, the nearest first.
    fn nearest(&self, Arguments { source, target, .. }: Arguments) -> Vec<i64> {
        let measured = self.0.iter().filter_map(|(id, (_, place))| {
            place.map(|[x, y]| ((x - 2 * source).pow(2) + (y - target).pow(2), *id))
        });
        let mut measured = Vec::from_iter(measured);
        measured.sort_unstable();
        measured.into_iter().map(|(_, id)| id).collect()
    }

    fn group(&mut self, source: i64) -> impl Iterator<Item = (&i64, &mut (i64, Option<[i64; 2]>))> {
        self.0.range_mut(GROUP_ROWS * source..GROUP_ROWS * (source + 1))
    }
}

fn ids(ids: impl Iterator<Item = i64>) -> Rows {
    ids.map(|id| vec![id]).collect()
}

pub static QUERIES: &[Statement] = &[
    Statement {
        sql: "SELECT id FROM points ORDER BY APPROX_EUCLIDEAN_DISTANCE(place, [1e3, 2 * @source, @target],
              options => JSON '{\"num_leaves_to_search\": 1000}'), id LIMIT 3",
        model: |Model { field, .. }, of| ids(field.nearest(of).into_iter().take(3)),
    },
    Statement {
        sql: "SELECT id FROM points ORDER BY APPROX_EUCLIDEAN_DISTANCE(place, [1e3, 2 * @source, @target],
              options => JSON '{\"num_leaves_to_search\": 1000}'), id LIMIT 6 OFFSET 2",
        model: |Model { field, .. }, of| ids(field.nearest(of).into_iter().skip(2).take(6)),
    },
    Statement {
        sql: "SELECT COUNT(DISTINCT id) FROM (SELECT id FROM points WHERE tag = @owner
              ORDER BY APPROX_EUCLIDEAN_DISTANCE(place, [1e3, 2 * @source, @target],
              options => JSON '{\"num_leaves_to_search\": 1}') LIMIT 3)",
        model: |Model { field, .. }, Arguments { owner, .. }| {
            changed(field.0.values().filter(|(tag, place)| *tag == owner && place.is_some()).take(3).count())
        },
    },
];

pub static CHANGES: &[Statement] = &[
    Statement {
        sql: "INSERT OR UPDATE INTO points (id, tag, place)
              SELECT id, @owner, [1e3, MOD(id * 7 + @target * 5, 23), MOD(id * 3 + @target, 11)]
              FROM UNNEST(GENERATE_ARRAY(4 * @source, 4 * @source + 3)) AS id",
        model: |Model { field, .. }, Arguments { owner, source, target }| {
            let group = GROUP_ROWS * source..GROUP_ROWS * (source + 1);
            field.0.extend(group.map(|id| (id, (owner, Some(place(id, target))))));
            changed(GROUP_ROWS)
        },
    },
    Statement {
        sql: "INSERT OR UPDATE INTO points (id, tag, place)
              VALUES (4 * @source + @owner, @owner, [1e3, 2 * @source, @target])",
        model: |Model { field, .. }, Arguments { owner, source, target }| {
            field.0.insert(GROUP_ROWS * source + owner, (owner, Some([2 * source, target])));
            changed(1)
        },
    },
    Statement {
        sql: "UPDATE points SET tag = @owner WHERE id BETWEEN 4 * @source AND 4 * @source + 3",
        model: |Model { field, .. }, Arguments { owner, source, .. }| {
            changed(field.group(source).map(|(_, point)| point.0 = owner).count())
        },
    },
    Statement {
        sql: "UPDATE points SET place = NULL WHERE id = 4 * @source + @owner",
        model: |Model { field, .. }, Arguments { owner, source, .. }| {
            changed(
                field
                    .0
                    .get_mut(&(GROUP_ROWS * source + owner))
                    .map(|point| point.1 = None)
                    .is_some(),
            )
        },
    },
    Statement {
        sql: "DELETE FROM points WHERE id BETWEEN 4 * @source AND 4 * @source + 2",
        model: |Model { field, .. }, Arguments { source, .. }| {
            let first = GROUP_ROWS * source;
            changed((first..first + 3).filter_map(|id| field.0.remove(&id)).count())
        },
    },
];

impl Cast<'_> {
    /// Runs a pass of the job, or builds the index anew. Then checks it.
    pub async fn tend_vectors(
        &self,
        database: &Arc<Database>,
        rebuilds: bool,
    ) -> Result<(), Violation> {
        // A fault may end either. The next pass, or the worker, goes on.
        if rebuilds {
            let _ =
                Box::pin(database.session().execute("ALTER VECTOR INDEX by_place REBUILD")).await;
        } else {
            let _ = database.leased_schema().balance().await;
        }
        self.audit_vectors(database).await
    }

    /// Compares the index with its table (N1).
    pub(super) async fn audit_vectors(&self, database: &Arc<Database>) -> Result<(), Violation> {
        let verify = async || database.verify_indexes(&|_, _| {}).await.map_err(Stop::from);
        let verified = self.persist("the check of the index", verify).await?;
        self.journal.borrow_mut().checks += 1;
        let first = verified.iter().find_map(|(_, found)| found.told.first());
        first.map_or(Ok(()), |told| Err(Violation::new("index_equals_table", "N1", told.clone())))
    }
}

//! Checks that the round trips of a statement do not grow with its rows (K11, K12).

use super::{Checked, LEVELS, SMALL_ROWS, Site, schema};
use crate::random::Random;
use engine::Settings;
use sql::execute::Databases;
use std::sync::Arc;

/// Each statement works on the first `#` rows of `t0`. Each of them has one row in `t1`, and that
/// has one in `t2`.
const STATEMENTS: [&str; 12] = [
    "SELECT a.id, b.name FROM t0 b JOIN t1 a ON a.parent = b.id WHERE b.id <= #",
    "SELECT b.id FROM t0 b WHERE b.id <= # \
    AND EXISTS (SELECT 1 FROM t1 a WHERE a.parent = b.id AND a.amount >= 0)",
    "SELECT b.id, (SELECT max(a.made) FROM t1 a WHERE a.parent = b.id) FROM t0 b WHERE b.id <= #",
    "SELECT b.id, (SELECT a.name FROM t1 a WHERE a.parent = b.id ORDER BY a.amount LIMIT 1) \
    FROM t0 b WHERE b.id <= #",
    "SELECT b.id, x.name FROM t0 b, LATERAL \
    (SELECT name FROM t1 a WHERE a.parent = b.id ORDER BY id DESC LIMIT 1) x WHERE b.id <= #",
    "SELECT id FROM t0 WHERE id <= # FOR UPDATE",
    "SELECT id FROM t0 ORDER BY id LIMIT # FOR UPDATE SKIP LOCKED",
    "UPDATE t0 SET amount = amount + 1, state = 'open' WHERE id <= #",
    "UPDATE t1 a SET name = b.name FROM t0 b WHERE b.id = a.parent AND b.id <= #",
    "UPDATE t1 SET parent = parent + 1 WHERE parent <= #",
    "INSERT INTO t1 SELECT id + 999, id, kind, state, zone, amount, made, gone, name \
    FROM t0 WHERE id <= #",
    "DELETE FROM t0 WHERE id <= #",
];
/// With the second number of rows, a statement may take twice as many round trips as with the first.
const ROWS: [usize; 2] = [10, 100];

/// Checks the statements with the indexes of one seed. All requests must take the same time, as they
/// do in a simulated universe.
///
/// # Errors
/// A statement fails, or its round trips grow too much.
pub async fn trips(databases: &Arc<Databases>, seed: u64, settings: Settings) -> Checked<()> {
    let random = &mut Random::new(seed);
    let mut site = Site::create(databases, seed, random).await?;
    site.prepare(schema::fill(random, [SMALL_ROWS; 3])).await?;
    for (table, above) in [("t1", "t0"), ("t2", "t1")] {
        site.prepare(format!(
            "UPDATE {table} SET parent = 1 + id * 7 % {SMALL_ROWS};\n\
            ALTER TABLE {table} ADD FOREIGN KEY (parent) REFERENCES {above} ON DELETE CASCADE;\n"
        ))
        .await?;
    }
    site.prepare(if random.percent(50) { "ANALYZE;\n" } else { "" }.into()).await?;
    for text in STATEMENTS {
        for level in LEVELS[1..].iter().take(if text.ends_with("LOCKED") { 1 } else { 3 }) {
            let [few, many] = ROWS.map(|rows| text.replace('#', &rows.to_string()));
            let (before, _) = site.count_trips(&few, level, settings).await?;
            let (after, plan) = site.count_trips(&many, level, settings).await?;
            if after > 2 * before {
                let what = format!("at {level}, the round trips grow from {before} to {after}");
                return Err(format!("{}{plan}\n{}", site.describe(&many, &[], &what), site.script));
            }
        }
    }
    site.remove().await
}

impl Site {
    /// The round trips of a statement, which is rolled back, and its plan.
    async fn count_trips(
        &mut self,
        text: &str,
        level: &str,
        settings: Settings,
    ) -> Checked<(u32, String)> {
        self.begin(level).await?;
        let plan = self.plan(&format!("EXPLAIN ANALYZE {text}"), &[], settings).await?;
        self.require("ROLLBACK").await?;
        let figure = plan.rsplit_once("round_trips=").and_then(|(_, rest)| rest.split(',').next());
        let count = figure.and_then(|digits| digits.parse().ok());
        Ok((count.ok_or_else(|| format!("the plan has no round trips:{plan}"))?, plan))
    }
}

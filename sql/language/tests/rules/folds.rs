//! Compares groupings and first rows that servers fold with those of the reference (O26, R13).

use crate::answers::{lines, with_batches};
use crate::database::{CATALOG, Database, random_row};
use crate::host::Statement;
use crate::values::Random;
use engine::{Rule, Settings};
use language::bind::Params;

const CONDITIONS: [&str; 14] = [
    "TRUE",
    "TRUE",
    "y >= 1",
    "y IN (0, 2)",
    "y = 1 AND d < '1970-01-03'",
    "n IS NOT NULL",
    "s IS NOT NULL AND x != 2",
    "s IN ('a', 'ab')",
    "s LIKE '%b%'",
    "s LIKE 'a_%'",
    r"s LIKE '%\\%%'",
    "f > 0",
    "y + x > 2",
    "y != 0 AND 6 / y > 2",
];
const CALLS: [&str; 14] = [
    "COUNT(*)",
    "COUNT(y)",
    "COUNT(f)",
    "SUM(y)",
    "SUM(id)",
    "SUM(n)",
    "AVG(x)",
    "MIN(s)",
    "MAX(s)",
    "MAX(x)",
    "MIN(d)",
    "MAX(f)",
    "COUNTIF(b)",
    "SUM(y + 1)",
];
const KEYS: [&str; 9] = ["id", "x", "y", "s", "n", "b", "d", "f", "LENGTH(s)"];

fn query(random: &mut Random) -> String {
    let table = random.pick(&["a", "a", "child", "pairs", "triples"]);
    let rows = format!("FROM {table} WHERE {}", random.pick(&CONDITIONS));
    let mut several = |all: &[&str]| {
        let count = 1 + random.below(2);
        (0..count).map(|_| random.pick(all)).collect::<Vec<_>>().join(", ")
    };
    let (calls, keys) = (several(&CALLS), several(&KEYS));
    match random.below(3) {
        0 => format!("SELECT {calls} {rows}"),
        1 => format!("SELECT {keys}, {calls} {rows} GROUP BY {keys}"),
        _ => {
            let mut direction = || random.pick(&["", " DESC", " NULLS LAST"]);
            let order: Vec<String> =
                keys.split(", ").map(|key| format!("{key}{}", direction())).collect();
            let limit = 1 + random.below(3);
            format!(
                "SELECT {keys} {rows} ORDER BY {} LIMIT {limit} OFFSET {}",
                order.join(", "),
                limit / 3
            )
        }
    }
}

/// Returns whether servers have sent fewer rows than without the rule.
pub fn check(seed: u64) -> Result<bool, String> {
    let random = &mut Random::new(seed);
    let sql = query(random);
    let mut database = Database::default();
    for table in CATALOG
        .tables()
        .filter(|table| ["a", "child"].contains(&table.name()) || sql.contains(table.name()))
    {
        for _ in 0..30 {
            let mut row = random_row(table, random);
            row[0] = (random.below(40) as i64).into();
            database.put(table, row);
        }
    }
    let statement = Statement::new(&sql, &Params::new()).expect(&sql);
    let run = |settings| match statement.run(&database, settings, false) {
        Ok((rows, usage)) => Ok((lines(&rows, sql.contains("ORDER BY")), usage.rows)),
        Err(error) => Err(format!("seed {seed}: {sql}: {error}")),
    };
    let (expected, _) = run(Settings::without_rules())?;
    let settings = with_batches(random.pick(&[2, 3, 8]));
    let (found, sent) =
        run(if random.percent(50) { settings } else { settings.without(Rule::Parts) })?;
    if found != expected {
        return Err(format!("seed {seed}: {sql}\nexpected {expected:?}\nfound    {found:?}"));
    }
    Ok(sent < run(settings.without(Rule::Fold))?.1)
}

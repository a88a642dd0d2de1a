//! Compares window functions with subqueries that find each frame by its definition.

use crate::answers::with_batches;
use crate::database::Database;
use crate::host::Statement;
use crate::values::Random;
use language::bind::Params;

/// The rows, with a number for their place in the order of each unit. NULL is the least `y`.
const ROWS: &str = "WITH plain AS (SELECT *, IFNULL(y, -99) AS k FROM a WHERE id IS NOT NULL), \
    r AS (SELECT *, \
        (SELECT COUNT(*) FROM plain u WHERE u.b IS NOT DISTINCT FROM t.b AND u.id < t.id) AS place, \
        (SELECT COUNT(DISTINCT k) FROM plain u WHERE u.b IS NOT DISTINCT FROM t.b AND u.k < t.k) \
            AS peers \
        FROM plain t)";

/// A window function, and the same as a subquery over the rows `…` in the order `#`.
const CALLS: [(&str, &str); 7] = [
    ("SUM(x)", "SELECT SUM(x) …"),
    ("MAX(f)", "SELECT MAX(f) …"),
    ("COUNT(DISTINCT s)", "SELECT COUNT(DISTINCT s) …"),
    ("COUNT(*) FILTER (WHERE x > 1)", "SELECT COUNTIF(x > 1) …"),
    // These need an order without ties.
    ("STRING_AGG(s)", "SELECT STRING_AGG(s ORDER BY #) …"),
    ("FIRST_VALUE(x IGNORE NULLS)", "SELECT x … AND x IS NOT NULL ORDER BY # LIMIT 1"),
    ("NTH_VALUE(x, 2)", "SELECT x … ORDER BY # LIMIT 1 OFFSET 1"),
];

pub fn check(seed: u64) -> Result<(), String> {
    let mut random = Random::new(seed);
    let database = Database::random(&mut random);
    let units = [("ROWS", "id", "place"), ("GROUPS", "y", "peers"), ("RANGE", "y", "k")];
    let (unit, key, place) = random.pick(&units);
    let (call, subquery) = random.pick(&CALLS[..if unit == "ROWS" { 7 } else { 4 }]);
    let (direction, sign) = random.pick(&[("ASC", 1), ("DESC", -1)]);
    let mut steps = [(); 2].map(|()| random.pick(&[-3, -2, -1, 0, 0, 1, 2, 3]));
    steps.sort_unstable();
    let [start, end] = steps.map(|step| random.percent(80).then_some(step));
    let frame = format!("{} AND {}", bound(start, "PRECEDING"), bound(end, "FOLLOWING"));
    let window = format!("PARTITION BY b ORDER BY {key} {direction} {unit} BETWEEN {frame}");
    let within = |step: Option<i64>, comparison: &str| {
        let is_fixed = if unit == "RANGE" { "t.y IS NULL" } else { "FALSE" };
        let distance = format!("{sign} * (u.{place} - t.{place})");
        step.map(|step| format!(" AND {distance} {comparison} IF({is_fixed}, 0, {step})"))
    };
    let bounds: String = within(start, ">=").into_iter().chain(within(end, "<=")).collect();
    let rows = format!("FROM r u WHERE u.b IS NOT DISTINCT FROM t.b{bounds}");
    let subquery = subquery.replace('…', &rows).replace('#', &format!("id {direction}"));
    let sql = format!("{ROWS} SELECT id, {call} OVER ({window}), ({subquery}) FROM r t");
    let failed = |why: String| format!("seed {seed}: {why}\n{sql}");
    let statement = Statement::new(&sql, &Params::new());
    let found = statement.and_then(|of| of.run(&database, with_batches(2), false));
    let (found, _) = found.map_err(|error| failed(error.to_string()))?;
    // Compare as text: `MAX` may return either zero, and NaN does not equal itself.
    let text = |value: &tables::Value| format!("{value:?}").replace("-0.0", "0.0");
    match found.iter().find(|row| text(&row[1]) != text(&row[2])) {
        Some(row) => Err(failed(format!("{row:?}"))),
        None => Ok(()),
    }
}

fn bound(step: Option<i64>, unbounded: &str) -> String {
    match step {
        None => format!("UNBOUNDED {unbounded}"),
        Some(0) => "CURRENT ROW".to_owned(),
        Some(step @ ..0) => format!("{} PRECEDING", -step),
        Some(step) => format!("{step} FOLLOWING"),
    }
}

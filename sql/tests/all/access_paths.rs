//! A1: every access path returns the same rows for the same query. The rows and queries are
//! generated from a seed. Each query runs using the primary key, the path that the planner chooses,
//! and each index.

use crate::universe::{database, result_text, run_script, text};
use fuzz::random::Random;
use sql::{Error, Session};
use std::collections::BTreeSet;

/// The number of seeds.
pub const SEEDS: u64 = 3;
/// The sets of columns that the queries filter on. They are the leading columns of the indexes.
/// Each seed generates two queries per set.
const FILTERED: [&str; 8] = ["u", "u n", "a", "a b", "b", "s a", "k a", "k s"];
/// The number of rows. It also bounds the values of the columns `n` and `u`.
const ROWS: usize = 40;
/// The number of distinct values in the other columns.
const VALUES: usize = 4;

const TABLES: &str = "
    CREATE TABLE p (k INT64 NOT NULL) PRIMARY KEY (k);
    CREATE TABLE t (k INT64 NOT NULL, n INT64 NOT NULL, a INT64, b INT64, s STRING(MAX), u INT64)
      PRIMARY KEY (k, n), INTERLEAVE IN PARENT p;
    INSERT INTO p VALUES (0), (1), (2), (3)";
/// The nullable columns of `t`.
const NULLABLE: [&str; 4] = ["a", "b", "s", "u"];

/// Each index's kind, name and the rest of its statement. No name is a prefix of another, because
/// the test searches plans for these names.
const INDEXES: [(&str, &str, &str); 7] = [
    ("UNIQUE NULL_FILTERED", "unique_filtered", "(u)"),
    ("UNIQUE", "unique_nulls", "(u DESC, n) STORING (a)"),
    ("NULL_FILTERED", "two_filtered", "(a, b DESC) STORING (s)"),
    ("", "descending", "(b DESC) STORING (a)"),
    ("", "texts", "(s, a DESC)"),
    ("", "inside_nulls", "(k, a DESC), INTERLEAVE IN p"),
    ("NULL_FILTERED", "inside_filtered", "(k, s) STORING (b), INTERLEAVE IN p"),
];

/// The indexes that were tested with at least one query that returned rows.
#[derive(Debug, Default)]
pub struct Compared {
    /// The indexes that the planner chose.
    chosen: BTreeSet<&'static str>,
    /// The indexes that were forced by a hint.
    forced: BTreeSet<&'static str>,
}

#[tokio::test]
async fn every_access_path_gives_the_same_rows() {
    let mut compared = Compared::default();
    for seed in 0..SEEDS {
        if let Some(difference) = first_difference(seed, &mut compared).await {
            panic!("seed {seed}: {difference}");
        }
    }
    let names = BTreeSet::from(INDEXES.map(|(_, name, _)| name));
    assert_eq!(compared.forced, names, "the seeds must reach every index by a hint");
    assert_eq!(compared.chosen, names, "the seeds must let the planner choose every index");
}

#[tokio::test]
async fn is_not_null_chooses_an_index_without_the_nulls() {
    let mut session = database().await.1.session();
    run_script(&mut session, &format!("{TABLES}; CREATE NULL_FILTERED INDEX rare ON t (u)")).await;
    let plan = result_text(&mut session, "EXPLAIN DELETE FROM t WHERE u IS NOT NULL").await;
    assert!(plan.contains("index=rare"), "{plan}");
}

/// Runs the queries for one seed, and describes the first result that differs from the base
/// table's.
pub async fn first_difference(seed: u64, compared: &mut Compared) -> Option<String> {
    let mut random = Random::new(seed);
    let (_, database) = database().await;
    let mut session = database.session();
    let create = |(kind, name, rest)| format!("CREATE {kind} INDEX {name} ON t {rest}");
    let (indexes, rows) = (INDEXES.map(create).join(";"), insert(&mut random));
    // Depending on the seed, the index entries are written by the INSERT or by the jobs that fill
    // the indexes.
    let (first, second) = if seed.is_multiple_of(2) { (indexes, rows) } else { (rows, indexes) };
    run_script(&mut session, &format!("{TABLES}; {first}; {second}")).await;
    for filtered in FILTERED.repeat(2) {
        let query = Query::draw(&mut random, filtered);
        if let Err(difference) = compare(&mut session, &query, compared).await {
            return Some(difference);
        }
    }
    None
}

/// Runs a query using every access path. Returns an error that describes any difference.
async fn compare(
    session: &mut Session,
    query: &Query,
    compared: &mut Compared,
) -> Result<(), String> {
    let expected = query.rows(session, Some("_BASE_TABLE")).await;
    let expected = expected.unwrap_or_else(|error| panic!("{}: {error}", query.sql(None)));
    let check = |index: Option<&str>, found: Result<Vec<String>, Error>| match found {
        Ok(found) if found == expected => Ok(()),
        found => {
            Err(format!("{}\n  expected {expected:?}\n  actual   {found:?}", query.sql(index)))
        }
    };
    check(None, query.rows(session, None).await)?;
    let plan = result_text(session, &format!("EXPLAIN {}", query.sql(None))).await;
    for (kind, name, _) in INDEXES {
        let found = query.rows(session, Some(name)).await;
        // A2: the hint is refused unless the filter excludes NULL.
        let is_refused = |error: &Error| error.message().contains("is NULL_FILTERED");
        if kind.contains("NULL_FILTERED") && found.as_ref().is_err_and(is_refused) {
            continue;
        }
        check(Some(name), found)?;
        if !expected.is_empty() {
            compared.forced.insert(name);
            compared.chosen.extend(plan.contains(&format!("index={name}")).then_some(name));
        }
    }
    Ok(())
}

/// Generates the statement that inserts all rows.
fn insert(random: &mut Random) -> String {
    let mut rows = Vec::new();
    for n in 0..ROWS {
        let k = literal(random, "k");
        let [a, b, s] = ["a", "b", "s"].map(|column| literal(random, column));
        let u = (n * 7 % ROWS).to_string(); // unique per row
        let values =
            [a, b, s, u].map(|value| if random.percent(25) { "NULL".into() } else { value });
        rows.push(format!("({k}, {n}, {})", values.join(", ")));
    }
    format!("INSERT INTO t VALUES {}", rows.join(", "))
}

/// Generates a value for a column.
fn literal(random: &mut Random, column: &str) -> String {
    match column {
        "s" => format!("'v{}'", random.below(VALUES)),
        "n" | "u" => random.below(ROWS).to_string(),
        _ => random.below(VALUES).to_string(),
    }
}

/// Generates a condition on a column.
fn condition(random: &mut Random, column: &str) -> String {
    let (one, other) = (literal(random, column), literal(random, column));
    match random.below(14) {
        2 => format!("{column} IS NULL"),
        3 => format!("{column} IS NOT NULL"),
        4 => format!("{column} < {one}"),
        5 => format!("{column} >= {one}"),
        6 => format!("{column} BETWEEN {one} AND {other}"),
        7 => format!("{column} IN ({one}, {other})"),
        8 => format!("({column} = {one} OR {column} IS NULL)"),
        9 => format!("{column} != {one}"),
        _ => format!("{column} = {one}"),
    }
}

/// A query on table `t`.
struct Query {
    columns: &'static str,
    filter: String,
    /// `ORDER BY` with a total order, and `LIMIT`.
    order: Option<String>,
}

impl Query {
    fn draw(random: &mut Random, filtered: &str) -> Query {
        let columns = *random.pick(&["*", "k, n", "k, n, a, b", "a, s"]);
        let conditions: Vec<String> =
            filtered.split(' ').map(|column| condition(random, column)).collect();
        let order = random.percent(30).then(|| {
            let (column, direction) = (random.pick(&NULLABLE), *random.pick(&["ASC", "DESC"]));
            format!("ORDER BY {column} {direction}, k, n LIMIT 5")
        });
        Query { columns, filter: conditions.join(" AND "), order }
    }

    /// The SQL text of the query, with a `FORCE_INDEX` hint if `index` is given.
    fn sql(&self, index: Option<&str>) -> String {
        let Query { columns, filter, order } = self;
        let hint = index.map(|name| format!("@{{FORCE_INDEX={name}}}")).unwrap_or_default();
        format!("SELECT {columns} FROM t{hint} WHERE {filter} {}", order.as_deref().unwrap_or(""))
    }

    /// Runs the query, and sorts the rows if it has no `ORDER BY`.
    async fn rows(&self, session: &mut Session, index: Option<&str>) -> Result<Vec<String>, Error> {
        let answer = text(session.execute(&self.sql(index)).await?).await?;
        let mut rows: Vec<String> = answer.lines().map(str::to_owned).collect();
        if self.order.is_none() {
            rows.sort();
        }
        Ok(rows)
    }
}

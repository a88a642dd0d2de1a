//! Three tables with skewed, correlated and time-clustered values, and random indexes.
//!
//! The column `parent` of `t1` refers to `t0`, and that of `t2` to `t1`.

use crate::random::Random;

/// The columns of each index, and its predicate.
const INDEXES: [&str; 19] = [
    "(kind)",
    "(state)",
    "(zone)",
    "(amount)",
    "(made)",
    "(gone)",
    "(name)",
    "(lower(name))",
    "(parent, state)",
    "(parent, made)",
    "(kind, made)",
    "(zone, kind)",
    "(state, amount DESC)",
    "(made) WHERE state = 'open'",
    "(id) WHERE kind = 3",
    "(amount) WHERE gone IS NULL",
    "(parent) WHERE state IN ('open', 'failed')",
    "(zone) WHERE amount < 50",
    "(lower(name)) WHERE gone IS NOT NULL",
];
/// How many rows of `t2` there are for each row of the three tables.
const SHARES: [usize; 3] = [40, 4, 1];

/// The rows of each table, if the largest has this many.
pub(super) fn sizes(rows: usize, are_equal: bool) -> [usize; 3] {
    SHARES.map(|share| if are_equal { rows } else { rows / share })
}

/// The statements that create the empty tables, with their indexes.
pub(super) fn create(random: &mut Random) -> String {
    let mut script = String::new();
    for table in 0..SHARES.len() {
        script += &format!(
            "CREATE TABLE t{table} (id bigint PRIMARY KEY, parent bigint NOT NULL, kind int NOT NULL, \
            state text NOT NULL, zone int, amount int NOT NULL, made timestamp NOT NULL, \
            gone timestamp, name text NOT NULL);\n"
        );
        let drawn = Vec::from_iter(INDEXES.into_iter().filter(|_| random.percent(30)));
        for index in drawn.into_iter().chain(random.percent(85).then_some("(parent)")) {
            script += &format!("CREATE INDEX ON t{table} {index};\n");
        }
    }
    script
}

/// The statements that fill the tables.
pub(super) fn fill(random: &mut Random, sizes: [usize; 3]) -> String {
    let insert = |(table, rows): (usize, usize)| {
        let parents = sizes[table.saturating_sub(1)];
        let last = rows - rows.div_ceil(100);
        let parent = random
            .pick(&[
                format!("1 + n * 7 % {parents}"),
                format!("1 + n % 2 * (n * 7 % {parents})"),
                format!("1 + (n - 1) * {parents} / {rows}"),
            ])
            .clone();
        let zone = random.pick(&["parent % 20", "nullif(n * 13 % 50, 7)", "kind * 2 - 1"]);
        let gone = random.pick(&["n % 100 = 41".to_owned(), format!("n <= {last}")]).clone();
        format!(
            "INSERT INTO t{table} SELECT n, parent, kind, \
            CASE WHEN n > {last} THEN 'open' WHEN n % 499 = 77 THEN 'failed' ELSE 'done' END, \
            {zone}, n * 31 % 1000, timestamp '2025-01-01' + n * interval '1 minute', \
            CASE WHEN {gone} THEN timestamp '2025-06-01' END, 'Name' || n % {} \
            FROM (SELECT n, {parent} AS parent, \
            CASE WHEN n % 199 = 9 THEN 3 WHEN n % 10 < 8 THEN 1 ELSE 2 END AS kind \
            FROM generate_series(1, {rows}) AS n) AS drawn;\n",
            rows / 2
        )
    };
    sizes.into_iter().enumerate().map(insert).collect()
}

//! Checks that a run counts its memory (Q9), and works in short turns (Q10).

use crate::host::Statement;
use futures::{StreamExt, TryStreamExt, executor};
use language::bind::Params;
use std::task::{Context, Poll, Waker};
use tables::{Row, Value};

/// A hundred rows, and a text of 100 kB that is computed for each of them.
const ROWS: &str = "UNNEST(GENERATE_ARRAY(1, 100)) AS n";
const LONG: &str = "REPEAT('x', 100000 + n)";
/// A text of 100 kB that all rows share.
const SHARED: &str = "REPEAT('x', 100000)";

/// What a run has done.
struct Outcome {
    rows: Vec<Row>,
    turns: usize,
    peak_bytes: usize,
}

fn run(sql: &str) -> Outcome {
    let begun = Statement::new(sql, &Params::new()).and_then(|statement| statement.begin());
    let (run, usage) = begun.unwrap_or_else(|error| panic!("{sql}: {error}"));
    let mut pages = run.rows();
    let mut rows = Vec::new();
    let mut turns = 1;
    loop {
        match pages.poll_next_unpin(&mut Context::from_waker(Waker::noop())) {
            Poll::Pending => turns += 1,
            Poll::Ready(Some(page)) => rows.extend(page.unwrap()),
            Poll::Ready(None) => break,
        }
    }
    Outcome { rows, turns, peak_bytes: usage.lock().unwrap().peak }
}

#[test]
fn values_count_wherever_they_are_held() {
    let sum = |query: String| format!("SELECT SUM(LENGTH(s)) FROM ({query})");
    let elements = vec![LONG; 100].join(", ");
    let statements = [
        // The arguments of a call, in one row.
        format!("SELECT ARRAY_LENGTH([{elements}]) FROM UNNEST([1]) AS n"),
        format!("SELECT MAX({LONG}) FROM {ROWS}"),
        format!("SELECT SUM(LENGTH((SELECT {LONG}))) FROM {ROWS}"),
        // The keys of a subquery's questions, of a set, of a sort and of groups.
        format!("SELECT (SELECT LENGTH(s) + n) FROM {ROWS}, UNNEST([{SHARED}]) AS s"),
        format!("SELECT COUNT(DISTINCT {SHARED}) FROM {ROWS} GROUP BY n"),
        format!("SELECT n FROM {ROWS}, UNNEST([{SHARED}]) AS s ORDER BY s, n"),
        sum(format!("SELECT STRING_AGG({SHARED}) AS s FROM {ROWS} GROUP BY n")),
        sum(format!("SELECT MAX(s) OVER () AS s FROM {ROWS}, UNNEST([{SHARED}]) AS s")),
    ];
    for sql in statements {
        let bytes = run(&sql).peak_bytes;
        assert!(bytes > 9_900_000, "{bytes} bytes for {sql:.200}");
    }
}

#[test]
fn a_value_that_rows_share_counts_once() {
    let array = "(SELECT GENERATE_ARRAY(1, 2000) AS list), UNNEST(list) AS n";
    let text = format!("(SELECT {SHARED} AS s), UNNEST(GENERATE_ARRAY(98001, LENGTH(s))) AS n");
    for rows in [array, &text] {
        for sql in [
            format!("SELECT n FROM {rows} ORDER BY -n"),
            format!("SELECT SUM(n) OVER () FROM {rows}"),
            format!("SELECT n FROM (SELECT 1 AS m) FULL JOIN (SELECT n FROM {rows}) ON m <= n"),
        ] {
            let Outcome { rows, peak_bytes, .. } = run(&sql);
            assert_eq!(rows.len(), 2_000, "{sql}");
            assert!((64_000..2_000_000).contains(&peak_bytes), "{peak_bytes} bytes for {sql}");
        }
    }
}

#[test]
fn values_stop_counting_when_they_are_dropped() {
    let bytes = run(&format!("SELECT SUM(LENGTH({LONG})) FROM {ROWS}")).peak_bytes;
    assert!((90_000..300_000).contains(&bytes), "{bytes} bytes");
}

#[test]
fn a_run_that_waits_for_its_reader_counts_its_batch() {
    let statement = Statement::new(&format!("SELECT {LONG} FROM {ROWS}"), &Params::new());
    let (run, usage) = statement.unwrap().begin().unwrap();
    let mut pages = run.rows();
    let first = executor::block_on(pages.try_next()).unwrap().unwrap();
    assert!(first.len() < 20, "a page has about 1 MiB");
    assert!(usage.lock().unwrap().reserved > 10_000_000);
    drop(pages);
    assert_eq!(usage.lock().unwrap().reserved, 0);
}

#[test]
fn long_work_without_output_takes_many_turns() {
    let many = "UNNEST(GENERATE_ARRAY(1, 300))";
    let statements = [
        format!("SELECT n FROM {ROWS} WHERE STRPOS({LONG}, 'y') > 0"),
        format!("SELECT x FROM {many} AS x, {many} AS y WHERE x * y < 0"),
        format!("SELECT x FROM {many} AS x WHERE EXISTS (SELECT 1 FROM {many} AS y WHERE x < -y)"),
    ];
    for sql in statements {
        let Outcome { rows, turns, .. } = run(&sql);
        assert!(rows.is_empty() && turns >= 10, "{turns} turns for {sql}");
    }
    assert_eq!(run(&format!("SELECT SUM(n * n) FROM {ROWS}")).turns, 1);
}

#[test]
fn a_large_sort_takes_turns_and_keeps_the_order_of_equal_rows() {
    let numbers = "SELECT n FROM UNNEST(GENERATE_ARRAY(0, 39999)) AS n";
    let sorted = run(&format!("{numbers} ORDER BY MOD(n * 7919, 1000)"));
    let mut expected: Vec<i64> = (0..40_000).collect();
    expected.sort_by_key(|n| n * 7_919 % 1_000);
    assert!(sorted.rows.into_iter().flatten().eq(expected.into_iter().map(Value::Int64)));
    // Five pieces are sorted, and then merged in three passes.
    let unsorted = run(&format!("SELECT MOD(n * 7919, 1000) FROM ({numbers})"));
    assert!(sorted.turns >= unsorted.turns + 15, "{} and {}", sorted.turns, unsorted.turns);
}

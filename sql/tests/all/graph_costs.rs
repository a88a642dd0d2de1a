//! What graph queries read and lock, and how those end that would never finish.

use crate::universe::{ALARM, Groups, assert_answers, database, result_text, run_script};
use futures::FutureExt;
use proto::operation::Selection;
use proto::request::{Found, ReadSet};
use sql::{Database, ErrorKind, Session, params};
use std::sync::Arc;
use tokio::task::yield_now;

const SCHEMA: &str = "
    CREATE TABLE towns (id INT64, name STRING(9)) PRIMARY KEY (id);
    CREATE TABLE roads (a INT64, b INT64) PRIMARY KEY (a, b);
    CREATE INDEX roads_back ON roads (b);
    CREATE PROPERTY GRAPH map NODE TABLES (towns)
      EDGE TABLES (roads SOURCE KEY (a) REFERENCES towns DESTINATION KEY (b) REFERENCES towns)";

/// A graph whose towns are numbered from 1. A condition on `a` and `b` says which have a road.
async fn towns(count: u32, roads: &str) -> (Arc<Groups>, Arc<Database>, Session) {
    let (groups, database) = database().await;
    database.fix_samples();
    let mut session = database.session();
    let script = format!(
        "{SCHEMA}; INSERT towns (id) SELECT * FROM UNNEST(GENERATE_ARRAY(1, {count}));
         INSERT roads (a, b) SELECT a, b FROM UNNEST(GENERATE_ARRAY(1, {count})) AS a, {roads}"
    );
    run_script(&mut session, &script).await;
    (groups, database, session)
}

async fn complete(count: u32) -> (Arc<Groups>, Arc<Database>, Session) {
    towns(count, &format!("UNNEST(GENERATE_ARRAY(1, {count})) AS b WHERE a != b")).await
}

/// The number of rows that reads of ranges have found. Towns are read by their keys.
fn rows_in_ranges(reads: &[(Selection, Found)]) -> usize {
    reads
        .iter()
        .map(|(_, found)| if let Found::Page(page) = found { page.rows.len() } else { 0 })
        .sum()
}

/// A locking read locks what it asks for.
#[tokio::test]
async fn two_hops_from_a_key_read_and_lock_the_same_in_a_larger_graph() {
    let queries = [
        "MATCH (x {id: 40})->(y)->(z)",
        "MATCH (x)->(y)->(z) WHERE x.id = 40",
        "MATCH (z)->(y)->(x) FILTER x.id = 40",
        "MATCH (x {id: 40})-(y)-(z)",
        "MATCH (x {id: 40}) RETURN x NEXT MATCH (x)->(y)->(z)",
        "MATCH (x {id: 40}) RETURN DISTINCT x NEXT OPTIONAL MATCH (z)->(y)->(x)",
        "MATCH (x {id: 40})->{1,2}(z)",
        "MATCH (x)->{1,2}(z) WHERE x.id = 40",
        "MATCH (z)->{1,2}(x) WHERE x.id IN (40, 50)",
        "MATCH (x {id: 40}) RETURN x NEXT MATCH (x)-{1,2}(z)",
        "RETURN 40 AS k NEXT MATCH ANY SHORTEST (z)->{1,2}(x {id: k})",
    ];
    let mut sizes = Vec::new();
    for count in [100, 1_000] {
        let (groups, _, mut session) = towns(count, "UNNEST([a + 1, a + 7]) AS b").await;
        let mut all = Vec::new();
        for (start, query) in ["BEGIN", "BEGIN READ ONLY"]
            .iter()
            .flat_map(|start| queries.map(|query| (start, query)))
        {
            run_script(&mut session, start).await;
            let query = format!("GRAPH map {query} RETURN z.id ORDER BY id");
            let (answer, reads) = groups.reads_of(result_text(&mut session, &query)).await;
            run_script(&mut session, "ROLLBACK").await;
            assert!(
                answer.lines().count() >= 4 && rows_in_ranges(&reads) <= 30,
                "{query}: {answer}"
            );
            let mut asked = Vec::from_iter(reads.iter().map(|(what, _)| format!("{what:?}")));
            asked.sort();
            all.push((query, answer, asked));
        }
        sizes.push(all);
    }
    sizes[0].iter().zip(&sizes[1]).for_each(|(small, large)| assert_eq!(small, large));
}

#[tokio::test]
async fn any_path_reads_each_edge_at_most_twice_for_each_start() {
    let (groups, _, mut session) = complete(50).await;
    for (starts, filter) in [(1, "x.id = 7"), (3, "x.id IN (1, 2, 50)")] {
        let query = format!("GRAPH map MATCH ANY (x)->{{1,10}}(y) WHERE {filter} RETURN COUNT(*)");
        let (answer, reads) = groups.reads_of(result_text(&mut session, &query)).await;
        assert_eq!(answer, (50 * starts).to_string());
        let (edges, rows) = (50 * 49, rows_in_ranges(&reads));
        assert!((edges * starts..=2 * edges * starts).contains(&rows), "{rows} rows for {filter}");
    }
}

/// The last town is further away than a search may go.
#[tokio::test]
async fn a_search_ends_at_its_goals() {
    let (groups, _, mut session) = towns(150, "UNNEST([a + 1]) AS b").await;
    for (statements, hops) in [
        ("MATCH p = ANY SHORTEST (x {id: 1})->+(y {id: 4})", "3"),
        ("MATCH p = ALL SHORTEST (x {id: 140})<-+(y) FILTER y.id IN (137, 138)", "2\n3"),
        ("MATCH (y {id: 4}), (x {id: 1}) MATCH p = ANY (x)->{2,}(y)", "3"),
        ("MATCH p = ANY (x {id: 1})->+(y {id: 999})", ""),
    ] {
        let query = format!("GRAPH map {statements} RETURN PATH_LENGTH(p) AS n ORDER BY n");
        let (answer, reads) = groups.reads_of(result_text(&mut session, &query)).await;
        assert_eq!(answer, hops, "{query}");
        assert!(rows_in_ranges(&reads) <= 3, "{query}");
    }
    let script = "CREATE TABLE stops (line INT64, id INT64) PRIMARY KEY (line, id);
        INSERT stops (line, id) SELECT 1, id FROM towns;
        ALTER TABLE roads ADD COLUMN line INT64 DEFAULT (1);
        CREATE PROPERTY GRAPH lines NODE TABLES (stops) EDGE TABLES (
          roads SOURCE KEY (line, a) REFERENCES stops DESTINATION KEY (line, b) REFERENCES stops)";
    run_script(&mut session, script).await;
    let query = "GRAPH lines MATCH ANY ({line: 1, id: 1})->+({line: 1, id: 3}) RETURN COUNT(*)";
    assert_eq!(result_text(&mut session, query).await, "1");
}

#[tokio::test]
async fn a_round_reads_the_keys_of_each_table_together() {
    let (groups, _, mut session) = towns(100, "UNNEST([a + 1, a + 7]) AS b").await;
    let script = "CREATE TABLE ferries (a INT64, b INT64) PRIMARY KEY (a);
        INSERT ferries (a, b) SELECT id, id + 20 FROM towns;
        CREATE PROPERTY GRAPH ports NODE TABLES (towns) EDGE TABLES (
          roads SOURCE KEY (a) REFERENCES towns DESTINATION KEY (b) REFERENCES towns,
          ferries SOURCE KEY (a) REFERENCES towns DESTINATION KEY (b) REFERENCES towns)";
    run_script(&mut session, script).await;
    let query = "GRAPH ports MATCH ({id: 1})->{4}() RETURN COUNT(*)";
    let (answer, reads) = groups.reads_of(result_text(&mut session, query)).await;
    assert_eq!(answer, "81");
    // The start, and the ferries and the towns of each round, in each of the groups.
    let of_keys =
        reads.iter().filter(|(what, _)| matches!(what, Selection::Plain(ReadSet::Keys(_)))).count();
    assert!(of_keys <= 1 + 4 * 2 * crate::universe::GROUPS as usize, "{of_keys} reads");
}

const ALL_PATHS: &str = "GRAPH map MATCH p = ({id: 1})->{1,30}() RETURN MAX(PATH_LENGTH(p))";

#[tokio::test]
async fn a_pattern_that_explodes_fails_alone_at_the_memory_limit() {
    let (_, database, mut session) = complete(12).await;
    database.set_query_memory_limit(2 << 20);
    let mut other = database.session();
    let small = result_text(&mut other, "GRAPH map MATCH ({id: 1})->{2}() RETURN COUNT(*)");
    let (refused, small) = tokio::join!(result_text(&mut session, ALL_PATHS), small);
    assert!(refused.starts_with("Limit: the query exceeds the memory limit of 2 MiB"), "{refused}");
    assert_eq!(small, "121");
}

#[tokio::test]
async fn a_pattern_that_explodes_ends_at_the_timeout() {
    let (groups, _, mut session) = complete(12).await;
    run_script(&mut session, &format!("SET STATEMENT_TIMEOUT = '{}s'", ALARM.as_secs())).await;
    let mut running = async { session.execute(ALL_PATHS).await?.collect().await }.boxed();
    for _ in 0..20 {
        assert!((&mut running).now_or_never().is_none());
        yield_now().await;
    }
    groups.time.fire_alarm();
    assert_eq!(running.await.map_err(|error| error.kind()), Err(ErrorKind::DeadlineExceeded));
}

#[tokio::test]
async fn depth_nesting_and_patterns_have_limits() {
    let (_, _, mut session) = towns(110, "UNNEST([a + 1]) AS b").await;
    let count = |pattern: &str| format!("GRAPH map MATCH {pattern} RETURN COUNT(*)");
    let nested = |depth| count(&format!("{}x{{id: 1}}{}", "(".repeat(depth), ")".repeat(depth)));
    let chain = |nodes| count(&format!("({{id: 1}})->{}", "()".repeat(nodes)));
    let queries = |depth| {
        format!("{}TRUE{}", "VALUE { GRAPH map RETURN ".repeat(depth), " AS x }".repeat(depth))
    };
    let deep = "Limit: a quantified pattern can repeat at most 100 times";
    let expected = [
        (&count("({id: 1})->{100}()")[..], "1"),
        (&count("({id: 1})->{1,101}()"), deep),
        (&count("ANY ({id: 10})->+()"), "100"),
        (&count("ANY ({id: 9})->+()"), deep),
        (&nested(51), "1"),
        (&nested(52), "Limit: a graph pattern is nested more than 50 deep"),
        (&chain(198), "1"),
        (&chain(199), "Limit: the statement has more than 200 node and edge patterns"),
        (&format!("SELECT {}", queries(20)), "true"),
        (&format!("SELECT {}", queries(26)), "Limit: graph queries are nested more than 25 deep"),
    ];
    assert_answers(&mut session, &expected).await;
}

#[tokio::test]
async fn parameters_give_keys_bounds_and_numbers_of_paths() {
    let (_, _, mut session) = complete(3).await;
    let query = "GRAPH map MATCH ANY @k ({id: @id})->{@lower, @upper}() RETURN COUNT(*)";
    for (k, lower, upper, expected) in [
        (2, 1, 3, Ok("6")),
        (9, 2, 2, Ok("4")),
        (-1, 1, 2, Err(ErrorKind::OutOfRange)),
        (1, 3, 2, Err(ErrorKind::OutOfRange)),
        (1, 1, 101, Err(ErrorKind::Limit)),
    ] {
        let values = [("id", 1_i64), ("k", k), ("lower", lower), ("upper", upper)];
        let values = params(&values.map(|(name, value)| (name, value.into())));
        let answer =
            async { crate::universe::text(session.execute_with(query, &values).await?).await };
        assert_eq!(
            answer.await.as_deref().map_err(sql::Error::kind),
            expected,
            "{k} {lower} {upper}"
        );
    }
}

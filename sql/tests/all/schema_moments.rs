//! A schema change that fails leaves no trace (J12), and one that succeeds has one timestamp (J13).
//! One process changes the schema, while another one with its own lease reads and writes.

use crate::universe::Groups;
use crate::universe::{result_text, run_script, text};
use sql::{Database, Error, ErrorKind, Options, Params};
use std::cell::Cell;
use std::sync::Arc;
use std::time::Duration;
use truetime::Timestamp;
use txn::client::TimestampBound;

const LEASE: Duration = Duration::from_millis(200);
const DELAY_US: u64 = 4_000;
const SEEDS: u64 = 3;

struct Processes {
    groups: Arc<Groups>,
    operator: Arc<Database>,
    user: Arc<Database>,
}

/// Runs a test in simulated time, once for each seed.
async fn with_processes(setup: &str, test: impl AsyncFn(&Processes)) {
    for seed in 0..SEEDS {
        println!("seed {seed}");
        let groups = Groups::delayed(seed, DELAY_US, true);
        let open = async |id| {
            let options = Options { schema_lease: Some(LEASE), ..Options::default() };
            Database::open_with(groups.client(id), options).await.expect("it opens")
        };
        let work = async {
            let operator = open(1).await;
            run_script(&mut operator.session(), setup).await;
            test(&Processes { groups: groups.clone(), operator, user: open(2).await }).await;
        };
        groups.time.drive(Box::pin(work)).await;
    }
}

impl Processes {
    /// Calls `work` with rising numbers while the operator runs a script, and once afterwards.
    /// Returns the timestamp that the last statement reports.
    async fn during(
        &self,
        script: &str,
        mut work: impl AsyncFnMut(u32),
    ) -> Result<Timestamp, Error> {
        let is_done = Cell::new(false);
        let change = async {
            let mut session = self.operator.session();
            let mut last = Ok(None);
            for statement in script.split(';') {
                assert!(last.is_ok(), "{last:?}");
                last = session.execute(statement).await.map(|result| result.receipt);
            }
            is_done.set(true);
            Ok(last?.expect("a change has a receipt").timestamp)
        };
        let repeat = async {
            for turn in 1.. {
                let is_last = is_done.get();
                work(turn).await;
                if is_last {
                    break;
                }
                self.groups.time.sleep(DELAY_US).await;
            }
        };
        futures::join!(Box::pin(change), Box::pin(repeat)).0
    }

    async fn write(&self, sql: &str) -> Result<(), ErrorKind> {
        self.user.session().execute(sql).await.map(drop).map_err(|error| error.kind())
    }

    /// Returns the timestamp of a query, and its rows or `refused`.
    async fn read_at(&self, bound: TimestampBound, sql: &str) -> (Timestamp, String) {
        let snapshot = self.user.read_only(bound).await.expect("it begins");
        let rows = async { text(snapshot.query(sql, &Params::new()).await?).await };
        (snapshot.timestamp(), rows.await.unwrap_or_else(|_| "refused".into()))
    }

    async fn read(&self, sql: &str) -> String {
        result_text(&mut self.user.session(), sql).await
    }
}

const HIVES: &str = "
    CREATE TABLE hives (id INT64) PRIMARY KEY (id);
    CREATE TABLE bees (id INT64, hive INT64) PRIMARY KEY (hive, id);
    INSERT INTO hives (id) SELECT n FROM UNNEST(GENERATE_ARRAY(1, 99)) n;
    INSERT INTO bees (id, hive) SELECT n, n FROM UNNEST(GENERATE_ARRAY(0, 99)) n";
const CASCADE: &str =
    "ALTER TABLE bees ADD FOREIGN KEY (hive) REFERENCES hives (id) ON DELETE CASCADE";

#[tokio::test]
async fn a_foreign_key_that_fails_deletes_no_row() {
    with_processes(HIVES, async |both| {
        let mut answers = Vec::new();
        let delete =
            async |id| answers.push(both.write(&format!("DELETE hives WHERE id = {id}")).await);
        let error = both.during(CASCADE, delete).await.expect_err("bee 0 has no hive");
        assert_eq!(error.kind(), ErrorKind::ForeignKey);
        assert!(answers.contains(&Err(ErrorKind::ForeignKey)), "a deletion met the new key");
        assert_eq!(answers.last(), Some(&Ok(())));
        assert_eq!(both.read("SELECT COUNT(*) FROM bees").await, "100");
    })
    .await;
}

#[tokio::test]
async fn a_foreign_key_cascades_as_soon_as_its_statement_returns() {
    with_processes(&format!("{HIVES}; DELETE bees WHERE id = 0"), async |both| {
        let keep_lease = async |_| assert_eq!(both.read("SELECT MIN(id) FROM hives").await, "1");
        both.during(CASCADE, keep_lease).await.expect("each bee has a hive");
        assert_eq!(both.write("DELETE hives WHERE id = 7").await, Ok(()));
        assert_eq!(both.read("SELECT COUNT(*) FROM bees").await, "98");
    })
    .await;
}

#[tokio::test]
async fn a_column_keeps_its_rule_and_its_default_until_the_new_ones_are_proven() {
    // The stored row fits no new declaration, and no write may leave a row other than 'bee'.
    for (old, new, value) in [
        ("STRING(9) NOT NULL", "STRING(4)", "NULL"),
        ("STRING(9)", "BYTES(4)", r"b'\xc3'"),
        ("STRING(9) DEFAULT ('bee')", "STRING(4) DEFAULT ('wasp')", "DEFAULT"),
    ] {
        let setup = format!(
            "CREATE TABLE t (id INT64, kind {old}) PRIMARY KEY (id);
             INSERT INTO t (id, kind) VALUES (0, 'bumblebee')"
        );
        with_processes(&setup, async |both| {
            let write = async |id| {
                let _ = both.write(&format!("INSERT t (id, kind) VALUES ({id}, {value})")).await;
                let valid = format!("INSERT t (id, kind) VALUES (-{id}, 'bee')");
                assert_eq!(both.write(&valid).await, Ok(()), "{new}");
                assert_eq!(both.read("SELECT kind || '' FROM t WHERE id = 0").await, "bumblebee");
            };
            both.during(&format!("ALTER TABLE t ALTER COLUMN kind {new}"), write)
                .await
                .expect_err(new);
            assert_eq!(
                both.read("SELECT DISTINCT kind FROM t WHERE id != 0").await,
                "bee",
                "{new}"
            );
        })
        .await;
    }
}

#[tokio::test]
async fn writes_continue_while_a_required_column_is_filled() {
    let setup = "CREATE TABLE t (id INT64, n INT64) PRIMARY KEY (id);
        INSERT INTO t (id, n) SELECT n, 0 FROM UNNEST(GENERATE_ARRAY(1, 1100)) n";
    with_processes(setup, async |both| {
        let write = async |turn| {
            assert_eq!(both.write("UPDATE t SET n = n + 1 WHERE id = 1100").await, Ok(()));
            let upsert = format!("INSERT OR UPDATE t (id, n) VALUES (1099, 1), (-{turn}, 1)");
            assert_eq!(both.write(&upsert).await, Ok(()));
        };
        let add = "ALTER TABLE t ADD COLUMN tag STRING(36) NOT NULL DEFAULT (GENERATE_UUID())";
        both.during(add, write).await.expect("each row gets a value");
        assert_eq!(both.read("SELECT COUNT(*) - COUNT(DISTINCT tag) FROM t").await, "0");
    })
    .await;
}

const OBJECTS: &str = "
    CREATE TABLE red (id INT64, s STRING(9), SYNONYM (lamp)) PRIMARY KEY (id);
    CREATE TABLE green (id INT64) PRIMARY KEY (id);
    INSERT INTO red (id, s) VALUES (1, 'ä');
    INSERT INTO green (id) VALUES (2);
    CREATE VIEW shown AS SELECT 1 AS n;
    CREATE FUNCTION speed() AS (1);
    CREATE SEQUENCE old BIT_REVERSED_POSITIVE";
const STREAMS: &str = "SELECT COUNT(*) FROM INFORMATION_SCHEMA.CHANGE_STREAMS";
/// Each change with a query, and its answers before and after.
const CHANGES: [[&str; 4]; 13] = [
    ["CREATE OR REPLACE VIEW shown AS SELECT 2 AS n", "SELECT n FROM shown", "1", "2"],
    ["DROP VIEW shown", "SELECT n FROM shown", "2", "refused"],
    ["CREATE VIEW shown AS SELECT 3 AS n", "SELECT n FROM shown", "refused", "3"],
    ["CREATE OR REPLACE FUNCTION speed() AS (2)", "SELECT speed()", "1", "2"],
    ["CREATE FUNCTION pace() AS (3)", "SELECT pace()", "refused", "3"],
    [
        "START BATCH DDL; ALTER TABLE red DROP SYNONYM lamp; ALTER TABLE green ADD SYNONYM lamp;
         CREATE OR REPLACE VIEW shown AS SELECT 4 AS n; RUN BATCH",
        "SELECT id, n FROM lamp, shown",
        "1|3",
        "2|4",
    ],
    ["ALTER TABLE green ADD COLUMN g INT64 AS (id * 3) STORED", "SELECT * FROM green", "2", "2|6"],
    ["ALTER TABLE red ALTER COLUMN s BYTES(9)", "SELECT LENGTH(s) FROM red", "1", "2"],
    ["CREATE INDEX by_s ON red (s)", "SELECT id FROM red@{FORCE_INDEX=by_s}", "refused", "1"],
    ["DROP SEQUENCE old", "SELECT GET_INTERNAL_SEQUENCE_STATE(SEQUENCE old)", "NULL", "refused"],
    [
        "CREATE SEQUENCE old BIT_REVERSED_POSITIVE",
        "SELECT GET_INTERNAL_SEQUENCE_STATE(SEQUENCE old)",
        "refused",
        "NULL",
    ],
    ["CREATE CHANGE STREAM lights FOR red", STREAMS, "0", "1"],
    ["ALTER DATABASE SET OPTIONS (strict = true)", "SELECT ROW_NUMBER() OVER ()", "1", "refused"],
];

#[tokio::test]
async fn every_read_agrees_with_the_timestamp_that_a_change_reports() {
    with_processes(OBJECTS, async |both| {
        for [change, query, before, after] in CHANGES {
            let mut reads = Vec::new();
            let read = async |_| reads.push(both.read_at(TimestampBound::Strong, query).await);
            let reported = both.during(change, read).await.expect(change);
            assert_eq!(reads.last().expect("one read follows").1, after, "{change}");
            for at in [reported.minus(Duration::from_micros(1)), reported] {
                reads.push(both.read_at(TimestampBound::ReadTimestamp(at), query).await);
            }
            for (at, found) in reads {
                assert_eq!(found, if at < reported { before } else { after }, "{change}, at {at}");
            }
        }
    })
    .await;
}

#[tokio::test]
async fn an_identity_serves_writers_until_it_is_restarted_or_dropped() {
    let setup = "CREATE TABLE t (id INT64, n INT64 AUTO_INCREMENT) PRIMARY KEY (id)";
    with_processes(setup, async |both| {
        let mut inserts = Vec::new();
        let insert = async |id| {
            let sql =
                format!("INSERT t (id) VALUES ({id}) THEN RETURN BIT_REVERSE(n, TRUE) >= 900000");
            let mut session = both.user.session();
            let is_restarted = result_text(&mut session, &sql).await;
            inserts.push((session.last_commit().expect(&is_restarted).timestamp, is_restarted));
        };
        let restart = "ALTER TABLE t ALTER COLUMN n ALTER IDENTITY RESTART COUNTER WITH 900000";
        let reported = both.during(restart, insert).await.expect("it restarts");
        for (at, is_restarted) in inserts {
            assert_eq!(is_restarted, (at >= reported).to_string(), "at {at}");
        }
        let insert = async |id| {
            assert_eq!(both.write(&format!("INSERT t (id) VALUES (-{id})")).await, Ok(()))
        };
        both.during("ALTER TABLE t DROP COLUMN n", insert).await.expect("it is dropped");
    })
    .await;
}

#[tokio::test]
async fn a_copy_has_the_objects_of_its_timestamp() {
    let setup = "CREATE TABLE t (id INT64, n INT64 AUTO_INCREMENT) PRIMARY KEY (id)";
    let batch = "START BATCH DDL; ALTER TABLE t DROP COLUMN n; CREATE CHANGE STREAM s; RUN BATCH";
    with_processes(setup, async |both| {
        let reported = both.during(batch, async |_| {}).await.expect("it runs");
        let databases = both.user.databases();
        let announced = reported.minus(LEASE / 2);
        for (name, at, streams, columns) in
            [("before", announced, "0", 2), ("after", reported, "1", 1)]
        {
            databases.copy("main", at, &[name.to_owned()], &|_| {}).await.expect("it is copied");
            let mut session = databases.open(name).await.expect("it opens").session();
            assert_eq!(result_text(&mut session, STREAMS).await, streams);
            let inserted = session.execute("INSERT t (id) VALUES (1) THEN RETURN *").await;
            assert_eq!(inserted.expect(name).columns.len(), columns);
        }
    })
    .await;
}

#[tokio::test]
async fn a_dump_has_the_restart_of_a_sequence_from_its_timestamp_on() {
    with_processes("CREATE SEQUENCE s BIT_REVERSED_POSITIVE", async |both| {
        let restart = "ALTER SEQUENCE s RESTART COUNTER WITH 500000";
        let reported = both.during(restart, async |_| {}).await.expect("it restarts");
        for (at, next) in [(reported.minus(Duration::from_micros(1)), 1), (reported, 500_000)] {
            let bound = TimestampBound::ReadTimestamp(at);
            let snapshot = both.user.read_only(bound).await.expect("it begins");
            let dump = both.user.dump(&snapshot).await.expect("it is read");
            assert_eq!(Vec::from_iter(dump.counters.into_values()), [next]);
        }
    })
    .await;
}

#[tokio::test]
async fn a_foreign_key_keeps_its_new_index_while_other_constraints_are_dropped() {
    let checks: String = (1..=9).map(|n| format!(", CONSTRAINT c{n} CHECK (id != {n})")).collect();
    let setup = format!(
        "{HIVES}; CREATE TABLE queens (id INT64, hive INT64) PRIMARY KEY (id);
         CREATE TABLE flowers (id INT64{checks}) PRIMARY KEY (id)"
    );
    with_processes(&setup, async |both| {
        let drop_check = async |n| {
            assert_eq!(
                both.write(&format!("ALTER TABLE flowers DROP CONSTRAINT IF EXISTS c{n}")).await,
                Ok(())
            );
        };
        let add = "ALTER TABLE queens ADD FOREIGN KEY (hive) REFERENCES hives (id)";
        both.during(add, drop_check).await.expect("there is no queen");
    })
    .await;
}

#[tokio::test]
async fn a_foreign_key_gets_its_indexes_although_a_similar_key_is_dropped() {
    let setup = "CREATE TABLE hives (id INT64, code INT64) PRIMARY KEY (id);
        CREATE TABLE combs (code INT64, side INT64) PRIMARY KEY (code, side);
        CREATE TABLE bees (id INT64, code INT64, side INT64) PRIMARY KEY (id);
        CREATE TABLE queens (id INT64, code INT64) PRIMARY KEY (id);
        ALTER TABLE bees ADD CONSTRAINT old FOREIGN KEY (code) REFERENCES hives (code)";
    for add in [
        "ALTER TABLE queens ADD FOREIGN KEY (code) REFERENCES hives (code)",
        "ALTER TABLE bees ADD FOREIGN KEY (code, side) REFERENCES combs (code, side)",
    ] {
        with_processes(setup, async |both| {
            let drop_old = async |_| {
                let filling = "SELECT COUNT(*) FROM information_schema.indexes
                    WHERE spanner_is_managed AND index_state != 'READ_WRITE'";
                if both.read(filling).await != "0" {
                    let dropped = both.write("ALTER TABLE bees DROP CONSTRAINT IF EXISTS old");
                    assert_eq!(dropped.await, Ok(()));
                }
            };
            both.during(add, drop_old).await.expect("there are no rows");
            let keys = "SELECT COUNT(*) FROM information_schema.referential_constraints";
            assert_eq!(both.read(keys).await, "1", "the old key is gone");
        })
        .await;
    }
}

#[tokio::test]
async fn an_index_reports_its_own_timestamp_among_other_changes() {
    with_processes(HIVES, async |both| {
        let create = async |n| {
            assert_eq!(
                both.write(&format!("CREATE TABLE t{n} (id INT64) PRIMARY KEY (id)")).await,
                Ok(())
            );
        };
        let at =
            both.during("CREATE INDEX by_id ON bees (id)", create).await.expect("it is filled");
        let count = "SELECT COUNT(*) FROM bees@{FORCE_INDEX=by_id}";
        for (at, expected) in [(at.minus_micros(1), "refused"), (at, "100")] {
            assert_eq!(both.read_at(TimestampBound::ReadTimestamp(at), count).await.1, expected);
        }
    })
    .await;
}

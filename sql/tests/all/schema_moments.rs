//! A schema change that fails leaves no trace (J12), and one that succeeds has one timestamp (J13).
//! One process changes the schema, while another one with its own lease reads and writes.

use crate::delayed_groups::Groups;
use crate::fake_groups::{result_text, run_script};
use sql::{Database, ErrorKind, Options, SqlError};
use std::cell::Cell;
use std::sync::Arc;
use std::time::Duration;
use truetime::Timestamp;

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
        let groups = Groups::new(seed, DELAY_US, true);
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
    ) -> Result<Timestamp, SqlError> {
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
        self.user.session().execute(sql).await.map(drop).map_err(|error| error.kind)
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
        assert_eq!(error.kind, ErrorKind::ForeignKey);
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

//! Kills a process after each of the commits that an `ALTER TABLE` makes, one per run, and lets
//! another process finish the jobs. The schema, rows and constraints must then match the state
//! either before or after the statement (J5).

use crate::universe::{Clock, Groups, groups, result_text, run_script};
use futures::future::{BoxFuture, pending};
use proto::operation::{Call, Operation};
use proto::request::{Reply, ReplyBody};
use proto::{Error, GroupId, NodeId};
use sql::catalog::{Catalog, Statements};
use sql::{Database, Session};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::time::Duration;
use tables::jobs;
use tables::verify::verify;
use tokio::sync::Notify;
use truetime::Interval;
use txn::client::network::{Network, Sent};
use txn::client::{Client, ClientClock, ClientConfig, TimestampBound};

/// Enough rows to make a job process more than one page.
const ROWS: u32 = 30;
const TABLES: &str = "
    CREATE TABLE codes (id INT64 NOT NULL, code INT64) PRIMARY KEY (id);
    CREATE TABLE t (id INT64 NOT NULL, code INT64, v INT64) PRIMARY KEY (id);
    INSERT INTO codes VALUES (0, 0), (1, 1), (2, 2)";
/// The interval at which the background worker looks for abandoned work.
const WORKER_PAUSE: Duration = Duration::from_secs(5);
const PATIENCE: Duration = Duration::from_secs(60);

/// The state of a simulated process, which is killed after a given number of commits.
struct Process {
    id: u64,
    commits_left: AtomicU32,
    ended: Notify,
    /// Whether the process has begun to scan a table.
    has_scanned: AtomicBool,
}

/// A simulated process's connection. The last commit before the process is killed takes effect, but
/// its reply never arrives.
struct Mortal(Arc<Groups>, Arc<Process>);

impl Network for Mortal {
    fn send(&self, _: NodeId, call: Call) -> Sent {
        let (groups, process) = (self.0.clone(), self.1.clone());
        Box::pin(async move {
            if process.commits_left.load(Ordering::SeqCst) == 0 {
                return pending().await;
            }
            let is_scan = matches!(&call.operation, Operation::Snapshot { what, .. } if crate::universe::is_scan(what));
            process.has_scanned.fetch_or(is_scan && call.group != GroupId::ROOT, Ordering::SeqCst);
            let reply = groups.answer(call).await;
            let is_commit = matches!(reply, Ok(Reply { body: ReplyBody::Committed(_), .. }));
            if is_commit && process.commits_left.fetch_sub(1, Ordering::SeqCst) == 1 {
                groups.disconnect(process.id);
                process.ended.notify_one();
                return pending().await;
            }
            Some(reply)
        })
    }

    fn post(&self, node: NodeId, call: Call) {
        if self.1.commits_left.load(Ordering::SeqCst) > 0 {
            self.0.network().post(node, call);
        }
    }

    fn nodes(&self) -> Vec<NodeId> {
        vec![NodeId(1)]
    }
}

/// The groups' clock, with the background worker's pauses shortened.
struct ShortPauses(Arc<Clock>);

impl ClientClock for ShortPauses {
    fn now(&self) -> Result<Interval, Error> {
        self.0.now()
    }

    fn sleep(&self, duration: Duration) -> BoxFuture<'static, ()> {
        self.0.sleep(if duration == WORKER_PAUSE { Duration::from_millis(10) } else { duration })
    }
}

/// Starts a simulated process. To kill it after some commits, set `commits_left` in the returned
/// [`Process`].
async fn start(groups: &Arc<Groups>, id: u64) -> (Arc<Database>, Arc<Process>) {
    let process = Arc::new(Process {
        id,
        commits_left: AtomicU32::new(u32::MAX),
        ended: Notify::new(),
        has_scanned: AtomicBool::new(false),
    });
    let (clock, placement) = groups.clock_and_placement();
    let client = Client::new(
        Arc::new(Mortal(groups.clone(), process.clone())),
        Arc::new(ShortPauses(clock)),
        Arc::new(placement),
        ClientConfig { client: id, ..ClientConfig::default() },
    );
    (Database::open(client).await.expect("opens"), process)
}

/// Starts a process on new groups, and creates the tables with their rows.
async fn prepare() -> (Arc<Groups>, Session, Arc<Process>) {
    let groups = groups().0;
    let (database, process) = start(&groups, 2).await;
    let mut session = database.session();
    let rows: Vec<String> = (0..ROWS).map(|id| format!("({id}, {}, {})", id % 3, id + 1)).collect();
    run_script(&mut session, &format!("{TABLES}; INSERT INTO t VALUES {}", rows.join(", "))).await;
    (groups, session, process)
}

/// The user-visible state of a database.
#[derive(Debug, PartialEq)]
struct State {
    schema: Vec<String>,
    indexes: String,
    rows: String,
    /// The results of the probes, which are statements that show which constraints are enforced.
    /// Errors are reduced to their kind.
    answers: Vec<String>,
}

/// Whether no work is left. In these tests, only foreign keys have indexes.
fn is_settled(catalog: &Catalog) -> bool {
    let has_keys = catalog.tables().any(|table| !table.definition().foreign_keys.is_empty());
    let has_indexes = catalog.tables().any(|table| !table.indexes().is_empty());
    jobs::needed(catalog).is_empty() && has_keys == has_indexes
}

/// Lets a new process complete the remaining work, and returns the resulting state.
async fn recover(groups: &Arc<Groups>, probes: &[&str]) -> State {
    let (database, _) = start(groups, 3).await;
    let settled = async {
        while !is_settled(&*database.catalog().await) {
            tokio::time::sleep(Duration::from_millis(2)).await;
        }
    };
    tokio::select! {
        () = database.databases().work() => unreachable!("the worker does not end"),
        done = tokio::time::timeout(PATIENCE, settled) => done.expect("the work ends"),
    }
    let (catalog, mut session) = (database.catalog().await, database.session());
    let snapshot = database.client().snapshot(TimestampBound::Strong).expect("a clock bound");
    for table in catalog.tables() {
        for index in table.indexes() {
            let verified = verify(&snapshot, table, index, &|_| {}).await.expect("it reads");
            assert_eq!(verified.differences, 0, "index {}", index.name());
        }
    }
    let indexes = result_text(&mut session, "SHOW INDEXES").await;
    let rows = result_text(&mut session, "SELECT * FROM t ORDER BY id").await;
    let mut answers = Vec::new();
    for probe in probes {
        let answer = result_text(&mut session, probe).await;
        answers.push(answer.split(": ").next().unwrap_or_default().to_owned());
    }
    State { schema: Statements::new(&catalog).all(), indexes, rows, answers }
}

/// The result of a statement that ran without interruption, and the database state before and after
/// it.
struct Outcome {
    answer: String,
    before: State,
    after: State,
}

/// Runs a statement once for each commit that it makes, killing the process after that commit.
/// Checks that recovery leads to the state before the statement, or to the state after the whole
/// statement.
async fn kill_at_each_step(statement: &str, probes: &[&str]) -> Outcome {
    let before = recover(&prepare().await.0, probes).await;
    let mut killed = Vec::new();
    loop {
        let (groups, mut session, process) = prepare().await;
        process.commits_left.store(killed.len() as u32 + 1, Ordering::SeqCst);
        let answer = tokio::select! {
            answer = result_text(&mut session, statement) => Some(answer),
            () = process.ended.notified() => None,
        };
        let after = recover(&groups, probes).await;
        let Some(answer) = answer else {
            killed.push(after);
            continue;
        };
        for (state, commit) in killed.iter().zip(1..) {
            assert!(*state == before || *state == after, "after commit {commit}: {state:#?}");
        }
        assert_eq!(killed.last(), Some(&after), "after the last commit");
        return Outcome { answer, before, after };
    }
}

/// The expected rows of `t` as text. Given the value of `v`, `rest` formats the columns that follow
/// `id` and `code`.
fn rows(rest: impl Fn(u32) -> String) -> String {
    let row = |id: u32| format!("{id}|{}{}", id % 3, rest(id + 1));
    (0..ROWS).map(row).collect::<Vec<String>>().join("\n")
}

impl Outcome {
    /// Checks that the statement succeeded, with the given rows and probe results.
    #[track_caller]
    fn has_changed(&self, rest: impl Fn(u32) -> String, answers: &[&str]) {
        assert_eq!(self.answer, "OK");
        assert_ne!(self.after.schema, self.before.schema);
        assert_eq!(self.after.rows, rows(rest));
        assert_eq!(self.after.answers, answers);
    }

    /// Checks that the statement failed with `message` and changed nothing. The probe statement
    /// must still be able to write its row.
    #[track_caller]
    fn was_refused(&self, message: &str) {
        assert!(self.answer.contains(message), "{}", self.answer);
        assert_eq!(self.after, self.before);
        assert_eq!(self.after.answers, ["(1 rows)"]);
    }
}

#[tokio::test]
async fn a_check_is_added() {
    let alter = "ALTER TABLE t ADD CONSTRAINT positive CHECK (v > 0)";
    let outcome = kill_at_each_step(alter, &["INSERT INTO t VALUES (99, 0, 0)"]).await;
    outcome.has_changed(|v| format!("|{v}"), &["CheckFailed"]);
}

#[tokio::test]
async fn a_foreign_key_is_added() {
    let alter = "ALTER TABLE t ADD CONSTRAINT coded FOREIGN KEY (code) REFERENCES codes (code)";
    let probes = [
        "INSERT INTO t VALUES (99, 9, 1)",
        "INSERT INTO codes VALUES (9, 2)",
        "DELETE FROM codes WHERE id = 1",
    ];
    let outcome = kill_at_each_step(alter, &probes).await;
    outcome.has_changed(|v| format!("|{v}"), &["ForeignKey", "AlreadyExists", "ForeignKey"]);
}

#[tokio::test]
async fn a_column_with_a_constant_default_is_added() {
    let alter = "ALTER TABLE t ADD COLUMN w INT64 NOT NULL DEFAULT (7)";
    let outcome = kill_at_each_step(alter, &["INSERT INTO t (id) VALUES (99) THEN RETURN w"]).await;
    outcome.has_changed(|v| format!("|{v}|7"), &["7"]);
}

/// The column is hidden, because its values differ from run to run.
#[tokio::test]
async fn a_column_with_a_random_default_is_added() {
    let alter = "ALTER TABLE t ADD COLUMN tag STRING(36) NOT NULL DEFAULT (GENERATE_UUID()) HIDDEN";
    let probes = ["INSERT INTO t (id) VALUES (99)", "SELECT COUNT(DISTINCT tag) FROM t"];
    let outcome = kill_at_each_step(alter, &probes).await;
    outcome.has_changed(|v| format!("|{v}"), &["(1 rows)", &(ROWS + 1).to_string()]);
}

#[tokio::test]
async fn a_generated_column_is_added() {
    let alter = "ALTER TABLE t ADD COLUMN twice INT64 AS (v * 2) STORED";
    let probe = "UPDATE t SET v = 50 WHERE id = 1 THEN RETURN twice";
    let outcome = kill_at_each_step(alter, &[probe]).await;
    outcome.has_changed(|v| format!("|{v}|{}", v * 2), &["100"]);
}

#[tokio::test]
async fn a_column_becomes_not_null() {
    let alter = "ALTER TABLE t ALTER COLUMN v INT64 NOT NULL";
    let outcome = kill_at_each_step(alter, &["INSERT INTO t (id) VALUES (99)"]).await;
    outcome.has_changed(|v| format!("|{v}"), &["NotNull"]);
}

#[tokio::test]
async fn a_column_is_dropped() {
    let probes = ["ALTER TABLE t ADD COLUMN v INT64", "SELECT COUNT(v) FROM t"];
    let outcome = kill_at_each_step("ALTER TABLE t DROP COLUMN v", &probes).await;
    outcome.has_changed(|_| String::new(), &["OK", "0"]);
}

#[tokio::test]
async fn a_check_that_the_last_row_breaks_is_not_added() {
    let alter = format!("ALTER TABLE t ADD CONSTRAINT small CHECK (v < {ROWS})");
    let outcome = kill_at_each_step(&alter, &["INSERT INTO t VALUES (99, 0, 99)"]).await;
    outcome.was_refused(&format!("row ({}) of table `t` breaks constraint `small`", ROWS - 1));
}

#[tokio::test]
async fn a_foreign_key_that_rows_break_is_not_added() {
    let alter = "ALTER TABLE t ADD CONSTRAINT coded FOREIGN KEY (v) REFERENCES codes (id)";
    let outcome = kill_at_each_step(alter, &["INSERT INTO t VALUES (99, 0, 99)"]).await;
    outcome.was_refused("foreign key `coded` refers does not exist");
}

#[tokio::test]
async fn a_stalled_statement_whose_index_was_released_can_be_repeated() {
    let alter = "ALTER TABLE t ADD CONSTRAINT coded FOREIGN KEY (code) REFERENCES codes (id)";
    let (groups, mut session, process) = prepare().await;
    process.has_scanned.store(false, Ordering::SeqCst);
    groups.hold_scans(true);
    let mut stalled = Box::pin(result_text(&mut session, alter));
    let is_filling = async {
        while !process.has_scanned.load(Ordering::SeqCst) {
            tokio::task::yield_now().await;
        }
    };
    tokio::select! {
        answer = &mut stalled => unreachable!("{answer}"),
        () = is_filling => {}
    }
    groups.hold_scans(false);
    recover(&groups, &[]).await;
    let answer = stalled.await;
    assert!(answer.contains("was not added; run the statement again"), "{answer}");
    assert_eq!(result_text(&mut session, alter).await, "OK");
}

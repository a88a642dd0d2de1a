//! Several clients of the same database, each with its own cached schema and lease (S1). They must
//! never write a row of a table that is not in use, or leave a child row without its parent.

use crate::universe::{Groups, History, Rng, written};
use proto::KeyRange;
use sql::catalog::timeline::Timeline;
use sql::catalog::{Catalog, Record, Table};
use sql::{Database, Error, ErrorKind, Mutation, MutationKind, Options, Prefix, Value};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use tokio::sync::OnceCell;
use truetime::Timestamp;

const LEASE: Duration = Duration::from_millis(200);
const DELAY_US: u64 = 30_000;
const PARENTS: u64 = 3;
/// Sending a value of `LONG_BYTES` takes longer than a lease, because each KiB is delayed by
/// `KIB_US` microseconds.
const LONG_BYTES: usize = 1_200_000;
const KIB_US: u64 = 250;
/// How many times each child table is created and dropped.
const ROUNDS: usize = 4;
const CHILDREN: [&str; 2] = ["c", "d"];

/// A planted fault.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Fault {
    None,
    /// Commits ignore the upper bound on their timestamp.
    BoundsIgnored,
    /// Some clients use a schema lease that is longer than the time that schema changes wait.
    LeaseTooLong,
    /// No fault. All clients are in one process and use no lease.
    OneProcess,
}

struct Run {
    seed: u64,
    fault: Fault,
    groups: Arc<Groups>,
    /// The number of rows that were written to child tables, and the number of schema changes.
    rows: AtomicU64,
    changes: AtomicU64,
    /// For `Fault::OneProcess`: the database that all clients share.
    one: OnceCell<Arc<Database>>,
}

impl Run {
    fn new(seed: u64, fault: Fault) -> Run {
        let groups = Groups::delayed(seed, DELAY_US, fault != Fault::BoundsIgnored);
        let (rows, changes, one) = (AtomicU64::new(0), AtomicU64::new(0), OnceCell::new());
        Run { seed, fault, groups, rows, changes, one }
    }

    async fn open(&self, id: u64, lease: Duration) -> Arc<Database> {
        if self.fault == Fault::OneProcess {
            let open = || async { Database::open(self.groups.client(1)).await.expect("it opens") };
            return self.one.get_or_init(open).await.clone();
        }
        let options = Options { schema_lease: Some(lease), ..Options::default() };
        Database::open_with(self.groups.client(id), options).await.expect("it opens")
    }

    async fn pause(&self, rng: &mut Rng, longest: Duration) {
        self.groups.time.sleep(rng.below(longest.as_micros() as u64)).await;
    }

    /// Creates and drops a child table repeatedly.
    async fn change(&self, id: u64, child: &str) {
        let database = self.open(id, LEASE).await;
        let (mut session, mut rng) = (database.session(), Rng::new(self.seed ^ (id << 32)));
        let create = format!(
            "CREATE TABLE {child} (k INT64, n INT64, v BYTES(MAX)) PRIMARY KEY (k, n),
             INTERLEAVE IN PARENT p ON DELETE NO ACTION"
        );
        for sql in [&create[..], &format!("DROP TABLE {child}")].repeat(ROUNDS) {
            self.pause(&mut rng, LEASE * 2).await;
            session
                .execute(sql)
                .await
                .unwrap_or_else(|error| panic!("seed {}: {error}", self.seed));
            self.changes.fetch_add(1, Ordering::Relaxed);
        }
    }

    /// Writes parent and child rows, and deletes parent rows, until the schema changes are done.
    async fn write(&self, id: u64) {
        let lease = if self.fault == Fault::LeaseTooLong { LEASE * 20 } else { LEASE };
        let database = self.open(id, lease).await;
        let mut rng = Rng::new(self.seed ^ (id << 32));
        while self.changes.load(Ordering::Relaxed) < 4 * ROUNDS as u64 {
            let key = Value::from(rng.below(PARENTS) as i64);
            let child = CHILDREN[rng.below(2) as usize];
            let mutation = match rng.below(8) {
                0..2 => Mutation::new(MutationKind::InsertOrUpdate, "p", &["k"], vec![key]),
                2 => Mutation::new(MutationKind::Delete, "p", &["k"], vec![key]),
                _ => {
                    let bytes = if rng.below(8) == 0 { LONG_BYTES } else { 1 };
                    let values =
                        vec![key, Value::from(rng.below(4) as i64), vec![7_u8; bytes].into()];
                    Mutation::new(MutationKind::InsertOrUpdate, child, &["k", "n", "v"], values)
                }
            };
            let think = rng.below(6) == 0;
            let pause_us = if think { rng.below(LEASE.as_micros() as u64 * 2) } else { 0 };
            let (mutation, time) = (&mutation, &self.groups.time);
            let done = database.run(|txn| async move {
                txn.buffer(mutation.clone()).await?;
                time.sleep(pause_us).await;
                Ok::<(), Error>(())
            });
            match done.await {
                Ok(_) if mutation.table != "p" => {
                    self.rows.fetch_add(1, Ordering::Relaxed);
                }
                Ok(_) => {}
                Err(error) => assert!(
                    matches!(
                        error.kind(),
                        ErrorKind::UnknownTable
                            | ErrorKind::ParentMissing
                            | ErrorKind::ChildrenExist
                            | ErrorKind::Aborted
                    ),
                    "seed {}: {error}",
                    self.seed
                ),
            }
            self.pause(&mut rng, LEASE / 8).await;
        }
    }

    /// Runs the clients and checks the history.
    async fn check_history(&self) -> Result<(), String> {
        self.groups.delays.as_ref().expect("it has delays").set_per_kib(KIB_US);
        let work = async {
            let database = self.open(1, LEASE).await;
            let mut session = database.session();
            session.execute("CREATE TABLE p (k INT64) PRIMARY KEY (k)").await.expect("it is new");
            futures::join!(
                self.change(2, "c"),
                self.change(3, "d"),
                self.write(4),
                self.write(5),
                self.write(6),
                self.write(7),
                self.write(8)
            );
        };
        self.groups.time.drive(work).await;
        check_history(&self.groups.history())
    }
}

/// The catalog at a timestamp, according to the history.
fn catalog_at(history: &History, at: Timestamp) -> Arc<Catalog> {
    let prefix = [&sql::CATALOG_PREFIX[..], b"t"].concat();
    let (mut since, mut records) = (Timestamp::MIN, Vec::<Record>::new());
    for (_, versions) in history.iter().filter(|(key, _)| key.starts_with(&prefix)) {
        let Some((written, row)) = versions.range(..=at).next_back() else { continue };
        since = since.max(*written);
        records.extend(row.as_ref().map(|row| Record::decode(row).expect("a record")));
    }
    Timeline::new(Prefix::MAIN, since, &records).expect("whole").at(at).clone()
}

/// Checks that each row was written while its table was in use, and that child rows always have
/// their parents.
fn check_history(history: &History) -> Result<(), String> {
    let catalogs: BTreeMap<Timestamp, Arc<Catalog>> = written(history, &KeyRange::all())
        .into_iter()
        .map(|at| (at, catalog_at(history, at)))
        .collect();
    // All tables that were in use at any of these timestamps.
    let tables: BTreeMap<u32, Arc<Table>> = catalogs
        .values()
        .flat_map(|catalog| catalog.tables())
        .map(|table| (table.id(), table.clone()))
        .collect();
    for table in tables.values().filter(|table| table.interleave().is_some()) {
        for (key, versions) in history {
            let Some(values) = table.layout().decode(key) else { continue };
            for (at, catalog) in &catalogs {
                let row = versions.range(..=at).next_back();
                let Some((written, Some(_))) = row else { continue };
                let counts = catalog.by_id(table.id()).is_some();
                if written == at && !counts {
                    return Err(format!(
                        "{} {values:?} was written at {at}, while its table was not in use",
                        table.name()
                    ));
                }
                let parent = catalog.parent(table).filter(|_| counts);
                let Some(parent) = parent else { continue };
                let parent = parent.layout().encode(&values[..1]).expect("short");
                let parent = history.get(&parent).and_then(|row| row.range(..=at).next_back());
                if parent.is_none_or(|(_, row)| row.is_none()) {
                    return Err(format!("{} {values:?} has no parent at {at}", table.name()));
                }
            }
        }
    }
    Ok(())
}

#[tokio::test]
async fn no_row_is_written_with_an_expired_schema() {
    let (mut rows, mut late) = (0, 0);
    for seed in 0..20 {
        let run = Run::new(seed, Fault::None);
        if let Err(wrong) = run.check_history().await {
            panic!("seed {seed}: {wrong}");
        }
        rows += run.rows.load(Ordering::Relaxed);
        late += run.groups.late();
    }
    assert!(rows > 100, "the tables were in use: {rows}");
    assert!(late > 5, "and some commits came too late: {late}");
}

/// A schema change waits for the commits in flight. No transaction commits under an older schema.
#[tokio::test]
async fn one_process_needs_no_lease() {
    let mut rows = 0;
    for seed in 0..20 {
        let run = Run::new(seed, Fault::OneProcess);
        if let Err(wrong) = run.check_history().await {
            panic!("seed {seed}: {wrong}");
        }
        rows += run.rows.load(Ordering::Relaxed);
    }
    assert!(rows > 100, "the tables were in use: {rows}");
}

#[tokio::test]
async fn a_commit_may_be_on_its_way_for_longer_than_the_lease() {
    let run = Run::new(1, Fault::None);
    run.groups.delays.as_ref().expect("it has delays").set_per_kib(KIB_US);
    let work = async {
        let database = run.open(1, LEASE).await;
        let create = "CREATE TABLE b (k INT64, v BYTES(MAX)) PRIMARY KEY (k)";
        database.session().execute(create).await.expect("it is new");
        let values = vec![Value::from(1), vec![7_u8; 4 * LONG_BYTES].into()];
        let mutation = &Mutation::new(MutationKind::Insert, "b", &["k", "v"], values);
        let write = database.run(|txn| async move { txn.buffer(mutation.clone()).await });
        tokio::select! {
            written = write => assert!(written.is_ok(), "{written:?}"),
            () = run.groups.time.sleep(60_000_000) => panic!("it never commits"),
        }
    };
    run.groups.time.drive(work).await;
}

#[tokio::test]
async fn the_checker_detects_commits_beyond_their_bound() {
    assert!(is_detected(Fault::BoundsIgnored).await);
}

#[tokio::test]
async fn the_checker_detects_leases_that_changes_do_not_wait_for() {
    assert!(is_detected(Fault::LeaseTooLong).await);
}

async fn is_detected(fault: Fault) -> bool {
    for seed in 0..20 {
        if Run::new(seed, fault).check_history().await.is_err() {
            return true;
        }
    }
    false
}

#[tokio::test]
async fn the_same_seed_is_the_same_run() {
    let run = async || {
        let run = Run::new(7, Fault::None);
        run.check_history().await.expect("right");
        run.groups.history()
    };
    assert_eq!(run().await, run().await);
}

//! Changes read all keys that follow from their values in one round trip, with the same results (W10).

use crate::universe::{self, result_text, run_script};
use proto::NodeId;
use proto::operation::Call;
use rand::{RngExt, SeedableRng};
use sql::{Database, Mutation, MutationKind, Params, Transaction, Value};
use std::sync::Arc;
use std::sync::atomic::AtomicU32;
use std::sync::atomic::Ordering::SeqCst;
use truetime::SeededRng;
use txn::client::network::{Network, Sent};
use txn::client::{Client, ClientConfig};

const SCHEMA: &str = "
    CREATE TABLE teams (id INT64, n INT64) PRIMARY KEY (id);
    CREATE TABLE users (id INT64, n INT64, mail INT64, FOREIGN KEY (n) REFERENCES teams (id)) PRIMARY KEY (id);
    CREATE UNIQUE INDEX by_mail ON users (mail);
    CREATE TABLE notes (id INT64, n INT64) PRIMARY KEY (id, n), INTERLEAVE IN PARENT teams ON DELETE CASCADE;
    INSERT teams (id, n) VALUES (0, 0), (1, 0), (2, 0), (3, 0);
    INSERT users (id, n, mail) VALUES (0, 0, 0);";

/// Counts the longest chain of requests in which each has waited for the one before.
struct Chained {
    groups: Arc<dyn Network>,
    length: Arc<AtomicU32>,
}

impl Network for Chained {
    fn send(&self, node: NodeId, call: Call) -> Sent {
        let (answer, length) = (self.groups.send(node, call), self.length.clone());
        let before = length.load(SeqCst);
        Box::pin(async move {
            for _ in 0..20 {
                tokio::task::yield_now().await;
            }
            length.fetch_max(before + 1, SeqCst);
            answer.await
        })
    }

    fn post(&self, node: NodeId, call: Call) {
        self.groups.post(node, call);
    }

    fn nodes(&self) -> Vec<NodeId> {
        self.groups.nodes()
    }
}

async fn database() -> (Arc<Database>, Arc<AtomicU32>) {
    let (groups, _) = universe::groups();
    let (clock, placement) = groups.clock_and_placement();
    let length = Arc::<AtomicU32>::default();
    let network = Arc::new(Chained { groups: groups.network(), length: length.clone() });
    let client = Client::new(network, clock, Arc::new(placement), ClientConfig::default());
    let database = Database::open(client).await.expect("opens");
    run_script(&mut database.session(), SCHEMA).await;
    (database, length)
}

/// Returns the count or the error of each statement.
async fn batch(
    txn: &Transaction,
    texts: &[impl AsRef<str>],
    reads_ahead: bool,
) -> Vec<Result<Option<u64>, String>> {
    let params = Params::new();
    let parsed = Vec::from_iter(texts.iter().map(|sql| txn.parse(sql.as_ref()).expect("parses")));
    if reads_ahead {
        txn.read_ahead(&Vec::from_iter(parsed.iter().map(|one| (&**one, &params)))).await;
    }
    let mut results = Vec::new();
    for one in &parsed {
        let result = txn.run_parsed(one, &params).await;
        results.push(result.map(|result| result.affected).map_err(|error| error.to_string()));
    }
    results
}

#[tokio::test]
async fn statements_and_mutations_wait_for_one_round_trip() {
    let (database, length) = database().await;
    let several = [
        "INSERT users (id, n, mail) VALUES (1, 1, 1)",
        "UPDATE teams SET n = n + 1 WHERE id = 2",
        "INSERT notes (id, n) VALUES (3, 1 + 1)",
        "DELETE users WHERE id = 0",
        "INSERT OR IGNORE teams (id) VALUES (9)",
    ];
    for (texts, reads_ahead, expected) in
        [(&several[..1], false, 1), (&several, false, 5), (&several, true, 1)]
    {
        let txn = database.begin_transaction(None).await.expect("begins");
        length.store(0, SeqCst);
        assert_eq!(batch(&txn, texts, reads_ahead).await, vec![Ok(Some(1)); texts.len()]);
        assert_eq!(length.load(SeqCst), expected, "{texts:?}");
    }
    let of_team = |id| {
        [(MutationKind::Update, "teams"), (MutationKind::Insert, "notes")].map(|(kind, table)| {
            Mutation::new(kind, table, &["id", "n"], vec![Value::Int64(id); 2])
        })
    };
    let txn = database.begin_transaction(None).await.expect("begins");
    length.store(0, SeqCst);
    txn.buffer_all(&Vec::from_iter((0..4).flat_map(of_team))).await.expect("buffers");
    assert_eq!(length.load(SeqCst), 1);
}

fn statement(rng: &mut SeededRng) -> String {
    let [a, b, c] = [(); 3].map(|()| rng.random_range(0..4));
    match rng.random_range(0..8) {
        0 => format!("INSERT teams (id, n) VALUES ({a}, {b})"),
        1 => format!("INSERT users (id, n, mail) VALUES ({a}, {b}, {c})"),
        2 => format!("INSERT OR UPDATE users (id, mail) VALUES ({a}, {b})"),
        3 => format!("INSERT notes (id, n) VALUES ({a}, {b})"),
        4 => format!("UPDATE teams SET n = n + DIV(6, {b}) WHERE id = {a}"),
        5 => format!("UPDATE users SET n = {b}, mail = {c} WHERE id = {a}"),
        6 => format!("DELETE users WHERE id = {a}"),
        _ => format!("DELETE teams WHERE id = {a}"),
    }
}

#[tokio::test]
async fn a_batch_has_the_results_of_its_single_statements() {
    let (batched, single) = (database().await.0, database().await.0);
    for seed in 0..30 {
        let rng = &mut SeededRng::seed_from_u64(seed);
        let texts = [(); 8].map(|()| statement(rng));
        let txn = batched.begin_transaction(None).await.expect("begins");
        let results = batch(&txn, &texts, true).await;
        txn.commit().await.expect("commits");
        for (text, result) in texts.iter().zip(results) {
            let txn = single.begin_transaction(None).await.expect("begins");
            assert_eq!(batch(&txn, &[text], false).await, [result], "seed {seed}: {text}");
            txn.commit().await.expect("commits");
        }
        for table in ["teams", "users", "notes"] {
            let sql = format!("SELECT * FROM {table} ORDER BY id, n");
            let rows = result_text(&mut batched.session(), &sql).await;
            assert_eq!(rows, result_text(&mut single.session(), &sql).await, "seed {seed}");
        }
    }
}

#[tokio::test]
async fn snapshot_isolation_verifies_all_tables_together() {
    let (database, length) = database().await;
    run_script(&mut database.session(), "CREATE INDEX a ON teams (n); CREATE INDEX b ON teams (n DESC); CREATE INDEX c ON teams (n, id)").await;
    let txn = database.begin_as(txn::client::Isolation::SNAPSHOT.into()).await.expect("begins");
    assert_eq!(batch(&txn, &["DELETE users WHERE id = 9"], false).await, [Ok(Some(0))]);
    let update =
        Mutation::new(MutationKind::Update, "teams", &["id", "n"], vec![Value::Int64(1); 2]);
    txn.buffer(update).await.expect("buffers");
    length.store(0, SeqCst);
    txn.inner().verify_writes().await.expect("nothing has changed");
    assert_eq!(length.load(SeqCst), 2, "one for the locks, and one for the snapshot");
}

//! Counts the bytes that a server sends for queries over a whole table (O26, R13).

use futures::FutureExt;
use proto::operation::Call;
use proto::{GroupId, Key, NodeId, codec};
use spanserver::Settings;
use spanserver::runtime::{InProcess, Node, NodeConfig, TokioClock};
use spanserver::storage::Memory;
use sql::{CATALOG_PREFIX, Database, directory_of};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use truetime::TrueTime;
use truetime::providers::Local;
use txn::client::network::{Network, Sent};
use txn::client::{Client, ClientConfig, HashPlacement};

const ROWS: usize = 40_000;
const BODY_BYTES: usize = 200;

struct Counting {
    inner: InProcess,
    received: Arc<AtomicUsize>,
}

impl Network for Counting {
    fn send(&self, node: NodeId, call: Call) -> Sent {
        let received = self.received.clone();
        let answer = self.inner.send(node, call);
        answer
            .inspect(move |answer| {
                _ = received.fetch_add(codec::encode(answer).len(), Ordering::Relaxed)
            })
            .boxed()
    }

    fn post(&self, node: NodeId, call: Call) {
        self.inner.post(node, call);
    }

    fn nodes(&self) -> Vec<NodeId> {
        self.inner.nodes()
    }
}

async fn database(received: Arc<AtomicUsize>) -> Arc<Database> {
    let (node, groups) = (NodeId(1), vec![GroupId(0), GroupId(1)]);
    let (engine, clock) = (Arc::new(Memory::new()), TrueTime::new(Local::default()));
    spanserver::found(&*engine, groups.clone(), &[node]).expect("it is founded");
    let (settings, own) = (Settings::default(), clock.clone());
    let config = NodeConfig { node, groups, settings, engine, clock: own, shards: 1, readers: 1 };
    let inner = InProcess::new(&[Arc::new(Node::start(config).expect("it starts"))]);
    let root_prefix = Key::from_static(&CATALOG_PREFIX);
    let placement = Arc::new(HashPlacement { groups: 1, root_prefix, directory: directory_of });
    let config = ClientConfig { attempt_ms: 15_000, operation_ms: 120_000, ..Default::default() };
    let (network, clock) = (Counting { inner, received }, TokioClock::new(clock));
    let client = Client::new(Arc::new(network), Arc::new(clock), placement, config);
    let database = Database::open(client).await.expect("it opens");
    database.fix_samples(); // a sampler would receive rows too
    database
}

#[tokio::test(flavor = "multi_thread")]
async fn a_server_sends_totals_first_rows_and_only_the_needed_columns() {
    let received = Arc::<AtomicUsize>::default();
    let mut session = database(received.clone()).await.session();
    let mut run = async |sql: &str| {
        let rows = session.execute(sql).await.expect(sql).collect().await.expect(sql);
        Vec::from_iter(rows.iter().flatten().map(ToString::to_string)).join(" ")
    };
    run("CREATE TABLE t (id INT64, kind INT64, score INT64, body STRING(MAX)) PRIMARY KEY (id)")
        .await;
    for first in (0..ROWS).step_by(4_000) {
        run(&format!(
            "INSERT t (id, kind, score, body) SELECT n, MOD(n, 2), n, RPAD(CAST(n AS STRING), {BODY_BYTES}, '.')
             FROM UNNEST(GENERATE_ARRAY({first}, {first} + 3999)) AS n"
        ))
        .await;
    }
    run("ANALYZE").await;
    // The first page of a scan arrives whole.
    for (sql, expected, percent) in [
        ("SELECT COUNT(body), MAX(score) FROM t", "40000 39999", 5),
        ("SELECT kind, SUM(score) FROM t GROUP BY 1 ORDER BY 1", "0 399980000 1 400000000", 5),
        ("SELECT id FROM t ORDER BY body DESC LIMIT 2", "9999 9998", 5),
        ("SELECT COUNT(*) FROM t WHERE body LIKE '%39999.%'", "1", 5),
        ("SELECT COUNT(DISTINCT score) FROM t", "40000", 25),
    ] {
        received.store(0, Ordering::Relaxed);
        assert_eq!(run(sql).await, expected);
        let bytes = received.load(Ordering::Relaxed);
        assert!(bytes < ROWS * BODY_BYTES * percent / 100, "{bytes} bytes for {sql}");
    }
}

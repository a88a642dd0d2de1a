//! Tests for a client that reaches a universe's servers over the network. The client and all
//! servers run in this process, and each server has its own socket.

use super::*;
use crate::Universe;
use bytes::Bytes;
use proto::GroupId;
use proto::operation::{Call, Operation};
use proto::request::{Members, Reply};
use proto::universe::{Descriptor, Founding, NodeInfo, NodeState};
use rpc::{Backend, Caller, Faults, Hello, Links, LinksConfig, Versions, async_trait};
use spanserver::runtime::InProcess;
use std::sync::Mutex;
use std::sync::atomic::{AtomicU64, Ordering};
use truetime::Timestamp;
use txn::client::network::Network;

/// A server's network endpoint.
struct Endpoint {
    node: NodeId,
    behind: Option<Arc<InProcess>>,
    map: Mutex<UniverseMap>,
    maps_asked: AtomicU64,
    times_asked: AtomicU64,
    has_time: AtomicBool,
    leads_root: AtomicU64,
}

#[async_trait]
impl Backend for Endpoint {
    async fn serve(&self, request: Call, _: Option<Duration>) -> Result<Reply, Error> {
        match &self.behind {
            Some(behind) => {
                behind.send(self.node, request).await.expect("nothing is lost in a process")
            }
            None => Err(Error::NotLeader { hint: None }),
        }
    }

    async fn control(&self, _: Caller, request: ControlRequest) -> Result<ControlReply, Error> {
        match request {
            ControlRequest::Map => {
                self.maps_asked.fetch_add(1, Ordering::Relaxed);
                Ok(ControlReply::Map(Box::new(self.map.lock().unwrap().clone())))
            }
            ControlRequest::Now if self.has_time.load(Ordering::Relaxed) => {
                self.times_asked.fetch_add(1, Ordering::Relaxed);
                let now_ns = truetime::providers::real_ns();
                Ok(ControlReply::Now(truetime::Interval::around_ns(now_ns, 1_000_000)))
            }
            ControlRequest::Now => {
                Err(Error::ClockUnavailable { reason: "its masters are silent".into() })
            }
            ControlRequest::MoveLeader { .. } => {
                let leader = NodeId(self.leads_root.load(Ordering::Relaxed) as u32);
                if leader == self.node {
                    return Ok(ControlReply::Done);
                }
                Err(Error::NotLeader { hint: Some(leader) })
            }
            other => Err(Error::InvalidArgument(format!("{other:?}"))),
        }
    }

    async fn deliver(&self, _: NodeId, _: Vec<Bytes>) {}
}

/// Several endpoints that belong to one cluster.
struct TestCluster {
    endpoints: Vec<Arc<Endpoint>>,
    servers: Vec<Option<rpc::Server>>,
    addresses: Vec<String>,
}

impl TestCluster {
    /// Starts `nodes` endpoints. If `universe` is given, each endpoint forwards requests to one of
    /// its servers.
    async fn build(cluster: &str, nodes: u32, universe: Option<&Universe>) -> TestCluster {
        let behind = universe.map(|universe| Arc::new(universe.transport()));
        let mut endpoints = Vec::new();
        let mut servers = Vec::new();
        let mut addresses = Vec::new();
        for node in (1..=nodes).map(NodeId) {
            let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
            let address = listener.local_addr().unwrap().to_string();
            let endpoint = Arc::new(Endpoint {
                node,
                behind: behind.clone(),
                map: Mutex::default(),
                maps_asked: AtomicU64::new(0),
                times_asked: AtomicU64::new(0),
                has_time: AtomicBool::new(true),
                leads_root: AtomicU64::new(1),
            });
            let hello = Hello {
                cluster: cluster.into(),
                node,
                instance: format!("i{node}"),
                versions: Versions::OURS,
                address: address.clone(),
                host: "h".into(),
                clock: "local".into(),
            };
            let faults = Arc::new(Faults::new(0));
            let config = LinksConfig::default();
            let links = Links::new(hello, Security::Plaintext, endpoint.clone(), faults, config);
            let server = rpc::Server::listen(
                listener,
                Security::Plaintext,
                endpoint.clone(),
                links,
                rpc::ConnectionLimit::new(usize::MAX),
            );
            servers.push(Some(server.unwrap()));
            endpoints.push(endpoint);
            addresses.push(address);
        }
        let cluster_of_endpoints = TestCluster { endpoints, servers, addresses };
        cluster_of_endpoints.set_map(&cluster_of_endpoints.map(cluster, 1));
        cluster_of_endpoints
    }

    /// Returns a map in which every node has a replica of every group.
    fn map(&self, cluster: &str, version: u64) -> UniverseMap {
        let nodes = self.endpoints.iter().zip(&self.addresses).map(|(endpoint, address)| {
            let info = NodeInfo {
                node: endpoint.node,
                instance: format!("i{}", endpoint.node),
                address: address.clone(),
                zone: "a".into(),
                host: "h".into(),
                clock: "local".into(),
                replaced_by: None,
                state: NodeState::Active,
            };
            (endpoint.node, info)
        });
        let voters = self.endpoints.iter().map(|endpoint| endpoint.node).collect();
        let members = Members { voters, ..Members::default() };
        let place = |group| Descriptor { group, generation: 0, members: members.clone() };
        UniverseMap {
            version: Timestamp::from_micros(version),
            founding: Founding {
                cluster: cluster.into(),
                data_groups: 4,
                replicas: self.endpoints.len() as u32,
                retention_s: 3_600,
            },
            nodes: nodes.collect(),
            groups: (0..=4).map(GroupId).map(|group| (group, place(group))).collect(),
            ..UniverseMap::default()
        }
    }

    fn set_map(&self, map: &UniverseMap) {
        self.endpoints.iter().for_each(|endpoint| endpoint.map.lock().unwrap().clone_from(map));
    }

    async fn close(&mut self, index: usize) {
        if let Some(server) = self.servers[index].take() {
            server.shutdown(Duration::ZERO).await;
        }
    }
}

async fn universe(folder: &tempfile::TempDir, replicas: u32) -> Universe {
    let builder = Universe::builder().replicas(replicas);
    builder.open(folder.path().join("u")).await.expect("a universe")
}

async fn until(description: &str, mut is_so: impl FnMut() -> bool) {
    let began = Instant::now();
    while !is_so() {
        assert!(began.elapsed() < Duration::from_secs(60), "never: {description}");
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
}

async fn refused(addresses: &[&str]) -> ConnectError {
    match Cluster::connect(addresses, ConnectOptions::default()).await {
        Ok(_) => panic!("connected"),
        Err(error) => error,
    }
}

/// Returns an address that no server is listening on.
async fn unused_address() -> String {
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    listener.local_addr().unwrap().to_string()
}

#[tokio::test(flavor = "multi_thread")]
async fn one_node_is_enough_to_connect_and_sql_runs_over_sockets() {
    let folder = tempfile::tempdir().unwrap();
    let universe = universe(&folder, 3).await;
    let cluster_of_endpoints = TestCluster::build("00ff", 3, Some(&universe)).await;
    let unused = unused_address().await;
    let one = [unused.as_str(), &cluster_of_endpoints.addresses[1]];
    let cluster = Cluster::connect(&one, ConnectOptions::default()).await.expect("one answers");
    assert_eq!(cluster.nodes(), [NodeId(1), NodeId(2), NodeId(3)]);
    assert_eq!(cluster.id(), "00ff");
    let mut session = cluster.database().session();
    session.execute("CREATE TABLE t (k INT64 NOT NULL, v INT64) PRIMARY KEY (k)").await.unwrap();
    for k in 0..20 {
        session.execute(&format!("INSERT INTO t (k, v) VALUES ({k}, {k})")).await.unwrap();
    }
    session.execute("UPDATE t SET v = v + 1 WHERE true").await.unwrap();
    let sum = session.execute("SELECT SUM(v) AS sum FROM t").await.unwrap();
    assert_eq!(sum.collect().await.unwrap(), [[sql::Value::Int64(210)]]);
    drop(session);
    cluster.close();
    universe.close();
}

#[tokio::test(flavor = "multi_thread")]
async fn connection_errors_have_a_reason_and_a_hint() {
    let unused = unused_address().await;
    let error = refused(&[&unused]).await;
    let ConnectError::Unreachable { tried } = &error else { panic!("{error}") };
    assert_eq!((tried.len(), &tried[0].0), (1, &unused));
    assert!(!tried[0].1.is_empty() && error.to_string().contains(&unused), "{error}");
    assert!(error.hint().unwrap().contains("start the servers"));

    for wrong in ["", "host", ":7100", "host:port", "host:70000"] {
        let error = refused(&[wrong]).await;
        assert!(matches!(error, ConnectError::Address(_)), "{wrong}: {error}");
    }
    assert!(matches!(refused(&[]).await, ConnectError::Address(_)));

    let one = TestCluster::build("00aa", 1, None).await;
    let other = TestCluster::build("00bb", 1, None).await;
    let error = refused(&[&one.addresses[0], &other.addresses[0]]).await;
    assert!(matches!(error, ConnectError::Mixed { .. }), "{error}");
    assert!(error.to_string().contains("00aa") && error.to_string().contains("00bb"), "{error}");

    one.set_map(&UniverseMap::default());
    let error = refused(&[&one.addresses[0]]).await;
    assert!(matches!(error, ConnectError::NoUniverse { .. }), "{error}");
    assert!(error.hint().unwrap().contains("--init"));

    other.endpoints[0].has_time.store(false, Ordering::Relaxed);
    let error = refused(&[&other.addresses[0]]).await;
    assert!(matches!(error, ConnectError::NoTime(_)), "{error}");
    assert!(error.to_string().contains("its masters are silent"), "T5: {error}");
}

#[tokio::test(flavor = "multi_thread")]
async fn an_advertised_address_that_cannot_be_reached_is_named() {
    let forwarded = TestCluster::build("00aa", 1, None).await;
    let unused = unused_address().await;
    let mut map = forwarded.map("00aa", 2);
    map.nodes.values_mut().for_each(|info| info.address.clone_from(&unused));
    forwarded.set_map(&map);
    let error = refused(&[&forwarded.addresses[0]]).await;
    assert!(
        matches!(&error, ConnectError::Unreachable { tried } if tried[0].0 == unused),
        "{error}"
    );
    assert!(error.to_string().contains("--advertise"), "{error}");
}

#[test]
fn the_hint_for_unreachable_servers_covers_certificates() {
    let tried = vec![("h:1".to_owned(), "its certificate has expired".to_owned())];
    assert!(ConnectError::Unreachable { tried }.hint().unwrap().contains("--tls-ca"));
}

#[tokio::test(flavor = "multi_thread")]
async fn the_map_is_refreshed_after_a_failure_once_at_a_time() {
    let mut cluster_of_endpoints = TestCluster::build("00ff", 3, None).await;
    let wire: Arc<dyn Wire> = Arc::new(wire::Grpc::new(Security::Plaintext));
    let map = Arc::new(MapCache::new(cluster_of_endpoints.map("00ff", 1)));
    let wanted = Arc::new(Notify::new());
    let remote = Remote::new(wire.clone(), map.clone(), wanted.clone());
    let refresher = Refresher::new(wire, map.clone(), wanted, Vec::new());
    let _tasks = Tasks(vec![tokio::spawn(refresher.run())]);
    let endpoints = cluster_of_endpoints.endpoints.clone();
    let asked = || {
        endpoints.iter().map(|endpoint| endpoint.maps_asked.load(Ordering::Relaxed)).sum::<u64>()
    };
    let began = Instant::now();
    for _ in 0..1_000 {
        remote.lost();
        tokio::task::yield_now().await;
    }
    until("a node is asked for the map", || asked() > 0).await;
    let rounds = began.elapsed().as_millis() as u64 / REFRESH_PAUSE_MS + 2;
    assert!(asked() <= rounds, "{} questions in {:?}", asked(), began.elapsed());

    // Only n2 has the newer map, and n3 is closed, so the client has to ask the nodes in turn.
    let mut newer = cluster_of_endpoints.map("00ff", 9);
    newer.groups.get_mut(&GroupId(2)).unwrap().generation = 7;
    cluster_of_endpoints.endpoints[1].map.lock().unwrap().clone_from(&newer);
    cluster_of_endpoints.close(2).await;
    until("the newest map is known", || {
        remote.lost();
        map.get().version.micros() == 9
    })
    .await;
    assert_eq!(remote.locate(GroupId(2)).unwrap().generation, 7, "X12");
    let gone = Call {
        group: GroupId(1),
        generation: 0,
        ballot: None,
        deadline: Timestamp::from_micros(u64::MAX),
        onward: None,
        operation: Operation::Status,
    };
    let answer = remote.send(NodeId(9), gone.clone()).await.expect("an answer");
    assert_eq!(answer, Err(Error::NotLeader { hint: None }), "no map has n9");
    assert_eq!(
        remote.send(NodeId(3), gone).await.expect("an answer"),
        Err(Error::NotLeader { hint: None })
    );
}

/// The value of `transport::REFRESH_PAUSE`, in milliseconds.
const REFRESH_PAUSE_MS: u64 = 50;

#[tokio::test(flavor = "multi_thread")]
async fn the_time_comes_from_another_node_when_one_has_none() {
    let mut cluster_of_endpoints = TestCluster::build("00ff", 3, None).await;
    let wire: Arc<dyn Wire> = Arc::new(wire::Grpc::new(Security::Plaintext));
    let map = Arc::new(MapCache::new(cluster_of_endpoints.map("00ff", 1)));
    let clock = Nodes::new(NodesConfig::default());
    let used = Arc::new(AtomicBool::new(true));
    cluster_of_endpoints.endpoints[0].has_time.store(false, Ordering::Relaxed);
    cluster_of_endpoints.close(1).await;
    let mut updater = ClockUpdater::new(wire, map, clock.clone(), used.clone());
    updater.get_first_bound().await.expect("n3 has it");
    let client = ClusterClock::new(TrueTime::new(clock.clone()), used.clone());
    let now = txn::client::ClientClock::now(&client).expect("a bound");
    let host = truetime::providers::real_ns() / 1_000;
    assert!(now.earliest().micros() <= host + 1_000, "T1");
    assert!(now.latest().micros() + 60_000_000 > host, "T1");
    let asked = cluster_of_endpoints.endpoints[2].times_asked.load(Ordering::Relaxed);
    assert!(asked >= 1);
    let _tasks = Tasks(vec![tokio::spawn(updater.run())]);
    until("it is asked again while the clock is used", || {
        let _ = txn::client::ClientClock::now(&client);
        cluster_of_endpoints.endpoints[2].times_asked.load(Ordering::Relaxed) > asked
    })
    .await;
    assert_eq!(truetime::Clock::sources(&clock).masters[0].name, "n3");
}

#[tokio::test(flavor = "multi_thread")]
async fn orders_find_the_leader_and_unknown_nodes_are_refused() {
    let folder = tempfile::tempdir().unwrap();
    let universe = universe(&folder, 1).await;
    let cluster_of_endpoints = TestCluster::build("00ff", 1, Some(&universe)).await;
    let options = ConnectOptions { clock: Some(ClockSpec::default()), ..Default::default() };
    let cluster =
        Cluster::connect(&cluster_of_endpoints.addresses, options).await.expect("connected");
    assert_eq!(cluster.clock().unwrap().provider, "local");
    assert_eq!(
        cluster_of_endpoints.endpoints[0].times_asked.load(Ordering::Relaxed),
        0,
        "it has its own"
    );
    let order = ControlRequest::MoveLeader { group: GroupId(1), to: NodeId(1) };
    assert_eq!(cluster.control(None, order.clone()).await, Ok(ControlReply::Done));
    cluster_of_endpoints.endpoints[0].leads_root.store(2, Ordering::Relaxed);
    let later = tokio::spawn({
        let endpoint = cluster_of_endpoints.endpoints[0].clone();
        async move {
            tokio::time::sleep(Duration::from_millis(200)).await;
            endpoint.leads_root.store(1, Ordering::Relaxed);
        }
    });
    assert_eq!(cluster.control(None, order).await, Ok(ControlReply::Done), "a leader comes");
    later.await.unwrap();
    let unknown = cluster.control(NodeId(7), ControlRequest::Node).await;
    let known = vec![NodeId(1)];
    assert_eq!(unknown, Err(ControlError::Unknown { node: NodeId(7), known }));
    let silly = cluster.control(None, ControlRequest::Node).await;
    let invalid = |error: &ControlError| {
        matches!(error, ControlError::Call(CallError::Refused(Error::InvalidArgument(_))))
    };
    assert!(silly.as_ref().is_err_and(invalid), "{silly:?}");
    universe.close();
}

//! Three servers that form one universe. They run in this process, each with its own folder and
//! port.

use cluster::{Config, Init, Server};
use proto::NodeId;
use std::collections::BTreeSet;
use std::time::{Duration, Instant};
use tempfile::TempDir;

const TIMEOUT: Duration = Duration::from_secs(60);

pub struct Servers {
    running: Vec<Server>,
    addresses: Vec<String>,
    folder: TempDir,
}

impl Servers {
    /// Starts the servers, and waits until every group has a replica on each.
    pub async fn three() -> Servers {
        let folder = tempfile::tempdir().expect("a temporary folder");
        let mut servers = Servers { running: Vec::new(), addresses: Vec::new(), folder };
        for node in 1..=3 {
            let server = Server::start(servers.config(node)).await.expect("it starts");
            servers.addresses.push(server.address().to_string());
            servers.running.push(server);
        }
        let began = Instant::now();
        while !servers.are_complete().await {
            assert!(began.elapsed() < TIMEOUT, "some groups have fewer than three replicas");
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
        servers
    }

    pub fn addresses(&self) -> &[String] {
        &self.addresses
    }

    pub async fn stop(self) {
        for server in self.running {
            server.stop().await;
        }
    }

    fn config(&self, node: u32) -> Config {
        Config {
            node,
            listen: "127.0.0.1:0".into(),
            data: self.folder.path().join(format!("n{node}")),
            join: self.addresses.clone(),
            zone: format!("z{node}"),
            init: (node == 1).then(|| Init { groups: 2, ..Init::default() }),
            ..Config::default()
        }
    }

    /// Whether all three servers are voters in every group.
    async fn are_complete(&self) -> bool {
        let all: BTreeSet<NodeId> = (1..=3).map(NodeId).collect();
        let groups = self.running[0].groups().await;
        groups.iter().all(|group| group.members.voters == all)
    }
}

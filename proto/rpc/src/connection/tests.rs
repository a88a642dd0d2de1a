//! No request needs a level above the oldest one yet, so this test makes one up.

use super::*;
use crate::{Backend, Caller, ConnectionLimit, Hello, Links, LinksConfig, Server, async_trait};
use proto::level::{NEWEST, OLDEST};
use proto::operation::Operation;
use proto::{GroupId, NodeId};
use tokio::net::TcpListener;

#[derive(serde::Serialize)]
struct Newer;

impl Encoded for Newer {
    fn level(&self) -> u32 {
        NEWEST + 1
    }

    fn encoded(&self) -> Vec<u8> {
        let (group, deadline, operation) = (GroupId(1), Timestamp::MIN, Operation::Status);
        Call { group, generation: 0, ballot: None, deadline, onward: None, operation }
            .into_message()
            .encoded()
    }
}

struct Follower;

#[async_trait]
impl Backend for Follower {
    async fn serve(&self, _: Call, _: Option<Duration>) -> Result<Reply, Error> {
        Err(Error::NotLeader { hint: None })
    }

    async fn control(&self, _: Caller, _: ControlRequest) -> Result<ControlReply, Error> {
        Ok(ControlReply::Done)
    }

    async fn deliver(&self, _: NodeId, _: Vec<bytes::Bytes>) {}
}

#[tokio::test]
async fn a_newer_request_reaches_only_a_server_of_its_level() {
    let (security, faults) = (Security::Plaintext, Arc::new(Faults::new(1)));
    let reading = |max| Versions { min: OLDEST, max };
    let connections =
        Connections::speaking(reading(NEWEST + 1), security.clone(), faults.clone(), 1);
    for level in [NEWEST, NEWEST + 1] {
        let hello = Hello { versions: reading(level), ..Hello::from_wire(Default::default()) };
        let (backend, config) = (Arc::new(Follower), LinksConfig::default());
        let links = Links::new(hello, security.clone(), backend.clone(), faults.clone(), config);
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port");
        let server =
            Server::listen(listener, security.clone(), backend, links, ConnectionLimit::new(9));
        let server = server.expect("it has an address");
        let to = Target::address(server.address().to_string());
        let refusal =
            connections.ask_group(&to, &Newer, Duration::from_secs(60)).await.unwrap_err();
        let has_arrived = refusal == Error::NotLeader { hint: None }.into();
        assert_eq!(has_arrived, level > NEWEST, "{refusal}");
        assert_eq!(connections.speaks(&to), level);
    }
}

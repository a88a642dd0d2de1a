//! Sends statements about users to a server, which knows who the caller is.

use super::map_cache::{MapCache, present};
use access::{Error, Question, Reply, Request};
use futures::FutureExt;
use proto::universe::NodeInfo;
use rpc::security::Security;
use rpc::{CallError, Target};
use sql::{ServerService, UserService};
use std::sync::Arc;
use std::time::Duration;

/// How long a server may take. The first user needs an answer from every node.
const ANSWER_WITHIN: Duration = Duration::from_secs(60);
/// How long each server may take to answer a question to all.
const EACH_WITHIN: Duration = Duration::from_secs(5);

pub(super) fn service(map: Arc<MapCache>, security: Security) -> UserService {
    Arc::new(move |_, request| ask(map.clone(), security.clone(), request).boxed())
}

/// Returns the service that puts a question to all nodes.
pub(super) fn servers(map: Arc<MapCache>, security: Security) -> ServerService {
    Arc::new(move |question| {
        let (map, security) = (map.get(), security.clone());
        let question = serde_json::to_string(&question).expect("keys are text");
        let ask = move |info: &NodeInfo, cluster: String| {
            let (node, to) = (info.node, Target::node(info.node, &info.address));
            let (security, question) = (security.clone(), question.clone());
            async move {
                let asked =
                    rpc::question::ask(&to, &security, &cluster, question, EACH_WITHIN).await;
                let text = asked.map_err(|error| Error::Invalid(error.to_string()));
                let unread =
                    |error| Error::Invalid(format!("the answer of {to} cannot be read: {error}"));
                let answer = text.and_then(|text| serde_json::from_str(&text).map_err(unread)?);
                (node, answer)
            }
        };
        let asked = present(&map).map(|info| ask(info, map.founding.cluster.clone()));
        futures::future::join_all(Vec::from_iter(asked)).boxed()
    })
}

/// Asks the nodes in turn, until one is reached.
async fn ask(map: Arc<MapCache>, security: Security, request: Request) -> Result<Reply, Error> {
    let map = map.get();
    let question = serde_json::to_string(&Question::Users(request)).expect("keys are text");
    let mut last = Error::Invalid("all nodes of the cluster were removed".into());
    for info in present(&map) {
        let to = Target::node(info.node, &info.address);
        let cluster = &map.founding.cluster;
        let asked = rpc::question::ask(&to, &security, cluster, question.clone(), ANSWER_WITHIN);
        let answer = match asked.await {
            Ok(text) => serde_json::from_str(&text).unwrap_or_else(|error| {
                Err(Error::Invalid(format!("the answer of {to} cannot be read: {error}")))
            }),
            Err(error @ CallError::Unreachable { .. }) => {
                last = proto::Error::DeadlineExceeded(error.to_string()).into();
                continue;
            }
            Err(CallError::Lost { reason, .. }) => {
                Err(proto::Error::OutcomeUnknown { reason }.into())
            }
            Err(CallError::Refused(error)) => Err(error.into()),
        };
        match answer {
            Err(Error::Unread) => last = Error::Unread,
            answer => return answer,
        }
    }
    Err(last)
}

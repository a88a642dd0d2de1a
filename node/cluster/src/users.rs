//! This node's part of access control: the checks at its own port, and the steps before the
//! universe's first user (U4, U11).

use crate::error::StartError;
use crate::rows;
use crate::server::Inner;
use access::{
    Account, Actor, BeforeFirstUser, Check, Error, Listener, Question, Reply, Request, Visit,
    native,
};
use futures::FutureExt;
use futures::future::{BoxFuture, try_join_all};
use proto::NodeId;
use proto::control::ControlRequest;
use proto::identity::{Identity, Peer};
use proto::universe::{NodeInfo, NodeState, UniverseMap};
use rpc::server::Asked;
use rpc::{Security, Target};
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

/// How long another node may take to answer a question.
const ANSWER_WITHIN: Duration = Duration::from_secs(3);
const INSECURE: &str =
    "--insecure and users exclude each other, because any caller could pose as a node; use TLS";

/// The error for a start with `--insecure` in a universe with users (U6).
pub(crate) fn insecure() -> StartError {
    StartError::Invalid(INSECURE.into())
}

/// Asks another node a question.
async fn ask<T: DeserializeOwned>(
    to: &Target,
    security: &Security,
    cluster: &str,
    question: &Question,
) -> Result<T, Error> {
    let question = serde_json::to_string(question).expect("keys are text");
    let answer = rpc::question::ask(to, security, cluster, question, ANSWER_WITHIN).await;
    let answer = answer.map_err(|error| Error::Invalid(error.to_string()))?;
    let unreadable = |error| Error::Invalid(format!("the answer of {to} cannot be read: {error}"));
    serde_json::from_str::<Result<T, Error>>(&answer).map_err(unreadable)?
}

/// Asks the other nodes whether the universe has users, for a node that has just been admitted.
///
/// One answer is enough. If the first user has committed, every node that serves has recorded it.
/// Otherwise its transaction will find this node's row, and this node will be told too.
///
/// Returns `None` if no node answers at its address in the map.
pub(crate) async fn are_expected(
    map: &UniverseMap,
    me: NodeId,
    security: &Security,
) -> Option<bool> {
    let others =
        map.nodes.values().filter(|info| info.node != me && info.state != NodeState::Removed);
    for info in others {
        let to = Target::node(info.node, &info.address);
        match ask(&to, security, &map.founding.cluster, &Question::ExpectsUsers).await {
            Ok(answer) => return Some(answer),
            Err(error) => tracing::warn!(%error, "cannot ask whether the universe has users"),
        }
    }
    None
}

impl Inner {
    /// Decides whether a caller at this node's own port may make a request, and logs the decision.
    pub async fn permit(&self, peer: &Peer, asked: Asked<'_>) -> Result<(), Error> {
        use ControlRequest as R;
        // The answers to these tell a node that it was removed.
        if matches!(
            (asked, &peer.identity),
            (Asked::Control(R::Join(_) | R::Heartbeat(_)), Identity::Nodes(_))
        ) {
            return Ok(());
        }
        let decided = self.guard.decide(|guard| {
            let account = guard.native(peer)?;
            match asked {
                Asked::Call(call) => native::check_call(&account, call),
                Asked::Control(request) => account.check_rank(native::rank_for(request)),
                Asked::Readiness => account.check_rank(access::Rank::Monitor),
                Asked::Compact => account.check_rank(access::Rank::Admin),
            }
        });
        let visit = Visit { listener: Listener::Native, peer, user: None };
        let log = self.guard.log();
        decided.await.map_err(|error| log.refused(visit, &describe(asked), error))?;
        if let Some(action) = administration(peer, asked)
            && self.guard.is_enforcing()
        {
            log.allowed(visit, &action);
        }
        Ok(())
    }

    /// Answers a question from a caller at this node's own port.
    pub async fn answer(&self, peer: &Peer, mut question: Question) -> Result<Value, Error> {
        let visit = Visit { listener: Listener::Native, peer, user: None };
        let action = match &question {
            Question::Users(request) => request.to_string(),
            other => format!("{other:?}"),
        };
        let refused = |error| self.guard.log().refused(visit, &action, error);
        let decided = self.guard.decide(|guard| {
            let account = guard.native(peer)?;
            account.check_rank(question.rank()).map(|()| account)
        });
        let account = decided.await.map_err(refused)?;
        if !account.is_admin() {
            question.restrict_to(account.user.id);
        }
        if let Question::SetLease(_)
        | Question::CancelQuery(_)
        | Question::EndSession(_)
        | Question::Verify(true) = question
        {
            self.guard.log().allowed(visit, &action);
        }
        let Question::Users(request) = &question else { return self.answer_here(&question).await };
        let name = peer.identity.to_string();
        match self.manage_users(&account, &name, request).await {
            Err(error @ Error::Denied(_)) => Err(refused(error)),
            Err(error) => Err(error),
            Ok(reply) => {
                if !request.changes_no_user() {
                    self.guard.log().allowed(visit, &action);
                }
                Ok(json!(reply))
            }
        }
    }

    /// Answers a question about this node.
    async fn answer_here(&self, question: &Question) -> Result<Value, Error> {
        let starting = || Error::Invalid(format!("{} is starting", self.node.id()));
        Ok(match question {
            Question::ExpectUsers if self.is_insecure => {
                return Err(Error::Invalid(format!("{}: {INSECURE}", self.node.id())));
            }
            Question::ExpectUsers => {
                self.level.expect_users()?;
                rpc::account::require();
                self.guard.expect_users();
                Value::Null
            }
            Question::ExpectsUsers => json!(self.guard.expects_users()),
            Question::Listeners => {
                json!(self.program.get().map(|of| of.listener_warnings()).unwrap_or_default())
            }
            Question::Measurements(topic) => {
                self.program.get().ok_or_else(starting)?.measure(topic).await
            }
            Question::Pace(nodes) => json!(self.pace(nodes).await),
            Question::SetLease(lease_ms) => self.set_lease(*lease_ms).await?.into(),
            Question::Report => json!(self.report_files().await),
            Question::Conditions => json!(self.conditions()),
            Question::Verify(begins) => {
                if *begins {
                    self.node.verify();
                }
                json!(self.node.verification().0)
            }
            Question::Queries => self.program.get().ok_or_else(starting)?.queries().await,
            Question::CancelQuery(id) => {
                json!(self.program.get().is_some_and(|of| of.cancel_query(*id)))
            }
            Question::Sessions { .. } | Question::EndSession(_) => {
                self.program.get().ok_or_else(starting)?.sessions(question)
            }
            Question::Users(_) | Question::Probe(..) => {
                return Err(Error::Invalid("this question needs a caller".into()));
            }
        })
    }

    /// Asks this node or another one about itself.
    pub async fn ask<T: DeserializeOwned>(
        &self,
        node: NodeId,
        question: &Question,
    ) -> Result<T, Error> {
        if node == self.node.id() {
            let answer = serde_json::from_value(self.answer_here(question).await?);
            return answer.map_err(|error| Error::Invalid(error.to_string()));
        }
        let address = self.map_cache.address(node);
        let address = address.ok_or_else(|| Error::Invalid(format!("unknown node {node}")))?;
        let cluster = &self.map_cache.get().founding.cluster;
        ask(&Target::node(node, address), &self.security, cluster, question).await
    }

    /// Executes a request about users. The change counts at this node when the call returns.
    pub async fn manage_users(
        &self,
        account: &Arc<Account>,
        name: &str,
        request: &Request,
    ) -> Result<Reply, Error> {
        let reply =
            access::apply(&self.root.client, self, Actor { account, name }, request).await?;
        if !request.changes_no_user() {
            self.guard.refresh().await;
        }
        Ok(reply)
    }
}

impl BeforeFirstUser for Inner {
    fn prepare(&self) -> BoxFuture<'_, Result<Check<'_>, Error>> {
        Box::pin(async move {
            if self.is_insecure {
                return Err(Error::Invalid(INSECURE.into()));
            }
            let map = self.root.reload().await?;
            let present = map.nodes.values().filter(|info| info.state != NodeState::Removed);
            for info in present.clone().filter(|_| !self.security.is_tls()) {
                check_account(info).await?;
            }
            let told: Arc<BTreeSet<NodeId>> = Arc::new(present.map(|info| info.node).collect());
            let tell = |node: NodeId| async move {
                let told = self.ask::<()>(node, &Question::ExpectUsers).await;
                told.map_err(|error| {
                    Error::Invalid(format!("the first user needs every node: {error}"))
                })
            };
            try_join_all(told.iter().copied().map(tell).collect::<Vec<_>>()).await?;
            let check = move |txn| {
                let told = told.clone();
                async move {
                    let is_complete = rows::present_nodes(&txn).await?.is_subset(&told);
                    let joined = || Error::Invalid("a node has joined meanwhile: try again".into());
                    is_complete.then_some(()).ok_or_else(joined)
                }
                .boxed()
            };
            Ok(Box::new(check) as Check<'_>)
        })
    }
}

/// Without TLS, users would make servers of different accounts refuse each other (U6).
async fn check_account(info: &NodeInfo) -> Result<(), Error> {
    let addresses = tokio::net::lookup_host(&info.address).await.into_iter().flatten();
    if addresses.filter_map(rpc::account::of_listener).any(|uid| uid == rpc::account::own()) {
        return Ok(());
    }
    Err(Error::Invalid(format!(
        "the first user needs every node, and without TLS, all under one account of a Linux host; \
         this account has no server at {}, the address of {}",
        info.address, info.node
    )))
}

/// Names a request if it is an operator's order. Nodes send the other changes to each other.
fn administration(peer: &Peer, asked: Asked<'_>) -> Option<String> {
    use ControlRequest as R;
    let is_order = match asked {
        Asked::Call(call) => {
            let is_node = matches!(peer.identity, Identity::Nodes(_));
            return native::administration(&call.operation, is_node).map(str::to_owned);
        }
        Asked::Readiness => false,
        Asked::Compact => true,
        Asked::Control(request) => matches!(
            request,
            R::Faults(_)
                | R::Clock(_)
                | R::Drain { .. }
                | R::Replace { .. }
                | R::Decommission { .. }
                | R::Pause(_)
                | R::MoveLeader { .. }
        ),
    };
    is_order.then(|| describe(asked))
}

fn describe(asked: Asked<'_>) -> String {
    match asked {
        Asked::Call(call) => native::describe(&call.operation).to_owned(),
        Asked::Control(ControlRequest::Join(_)) => "Join".to_owned(),
        Asked::Control(ControlRequest::Heartbeat(_)) => "Heartbeat".to_owned(),
        Asked::Control(request) => format!("{request:?}"),
        Asked::Readiness => "Readiness".to_owned(),
        Asked::Compact => "Compact".to_owned(),
    }
}

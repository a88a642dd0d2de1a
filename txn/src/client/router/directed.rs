//! Directed reads: the caller chooses the replicas, by zone and by kind (R16).

use super::{Limits, Router, Served};
use proto::operation::Operation;
use proto::{Error, GroupId, NodeId};
use std::time::Duration;
use truetime::Timestamp;

/// The pause before the chosen replicas are asked again.
const PAUSE: Duration = Duration::from_millis(50);

/// The replicas that may serve a read.
#[derive(Clone, Debug)]
pub enum Direction {
    /// Those of the first choice that answers.
    Include {
        /// The choices, the preferred one first.
        choices: Vec<Replicas>,
        /// Whether other replicas serve the read if these do not answer.
        fails_over: bool,
    },
    /// All but these.
    Exclude(Vec<Replicas>),
}

/// The replicas that meet all of some conditions.
#[derive(Clone, Debug, Default)]
pub struct Replicas {
    /// The name of their zone.
    pub zone: Option<String>,
    /// Whether they vote. Those that do not are read-only.
    pub votes: Option<bool>,
    /// Whether they lead their group, as far as the client knows.
    pub leads: Option<bool>,
}

impl Router {
    /// Like [`call_replicas`](Router::call_replicas). A direction that leaves the group no replica
    /// has no effect.
    pub(crate) async fn call_directed(
        &self,
        group: GroupId,
        operation: Operation,
        strong_at: Option<Timestamp>,
        direction: &Direction,
        limits: Limits,
    ) -> Served {
        let give_up = limits.give_up_at(self.clock.now()?)?;
        let fails_over = matches!(direction, Direction::Include { fails_over: true, .. });
        let mut knows_leader = self.known_leader(group).is_some();
        loop {
            if direction.names_leader() && !knows_leader {
                self.call_within(group, Operation::Status, None, limits).await?;
            }
            let (choices, mut refusal) = (self.chosen(group, direction), None);
            for nodes in &choices {
                match self.ask_among(group, &operation, nodes, give_up).await? {
                    Ok(reply) => return Ok(reply),
                    Err(unserved) => refusal = unserved.refusal.or(refusal),
                }
            }
            if choices.is_empty() || fails_over {
                return self.call_replicas(group, operation, strong_at, limits).await;
            }
            match refusal.map(|refusal| *refusal) {
                Some(error @ Error::FailedPrecondition(_)) => return Err(error),
                // The caller retries without a pause, so give a lagging replica time here.
                Some(moved @ Error::Moved { .. }) => {
                    self.clock.sleep(PAUSE).await;
                    return Err(moved);
                }
                _ => knows_leader = false,
            }
            if self.clock.now()?.latest() >= give_up {
                let message = format!("no chosen replica of {group} has served the read");
                return Err(Error::DeadlineExceeded(message));
            }
            self.transport.lost();
            self.clock.sleep(PAUSE).await;
        }
    }

    pub(crate) fn known_leader(&self, group: GroupId) -> Option<NodeId> {
        self.leaders.lock().get(&group).and_then(|known| Some(known.ballot?.node))
    }

    /// The nodes of each choice that has some.
    fn chosen(&self, group: GroupId, direction: &Direction) -> Vec<Vec<NodeId>> {
        let (nodes, leader) = (self.replicas(group), self.known_leader(group));
        let descriptor = self.routes.lock().newest(group, self.transport.as_ref());
        let learners = descriptor.map(|known| known.members.learners).unwrap_or_default();
        let fits = |Replicas { zone, votes, leads }: &Replicas, node: NodeId| {
            (zone.is_none() || *zone == self.transport.zone(node))
                && votes.is_none_or(|votes| votes != learners.contains(&node))
                && leads.is_none_or(|leads| leads == (leader == Some(node)))
        };
        let those = |is_chosen: &dyn Fn(NodeId) -> bool| {
            Vec::from_iter(nodes.iter().copied().filter(|node| is_chosen(*node)))
        };
        let mut choices: Vec<Vec<NodeId>> = match direction {
            Direction::Include { choices, .. } => {
                choices.iter().map(|choice| those(&|node| fits(choice, node))).collect()
            }
            Direction::Exclude(all) => {
                let rest = those(&|node| !all.iter().any(|excluded| fits(excluded, node)));
                Vec::from_iter((rest.len() < nodes.len()).then_some(rest))
            }
        };
        choices.retain(|nodes| !nodes.is_empty());
        choices
    }
}

impl Direction {
    fn names_leader(&self) -> bool {
        let (Direction::Include { choices, .. } | Direction::Exclude(choices)) = self;
        choices.iter().any(|choice| choice.leads.is_some())
    }
}

//! P15: a client without conflicts measures the progress of the servers.
//!
//! The probe deletes keys that have no rows, so it leaves nothing for other checkers to find.

use crate::checkers::progress;
use crate::history::Violation;
use crate::workloads::{client, key_in};
use crate::world::World;
use futures::FutureExt;
use futures::channel::oneshot;
use futures::future::{Either, select, try_join_all};
use proto::operation::Operation;
use proto::request::LockMode;
use proto::{Error, GroupId, Key, root_rows};
use std::collections::BTreeMap;
use std::pin::pin;
use std::time::Duration;
use txn::client::{Client, ClientConfig};

/// The number of the first probe's client. Those of workloads and operators are lower.
const FIRST_CLIENT: u64 = 1 << 20;
/// A key behind all tables.
const LAST_KEY: &[u8] = &[0xff; 12];

/// What has happened just before a probe begins.
#[derive(Clone, Copy, Debug)]
pub enum After {
    /// A minority of a quiet cluster has failed.
    OneFault,
    /// Any faults have ended. Pauses and syncs may still last, and replicas may be behind.
    ManyFaults,
}

/// The client that checks progress.
pub struct Probe {
    client: Client,
    /// A key for each group. A group whose keys move has none.
    keys: BTreeMap<GroupId, Option<Key>>,
    election: Duration,
}

/// The verdict of a probe that runs as a task of the world.
pub(crate) type Verdict = oneshot::Receiver<Result<(), Violation>>;

impl World {
    /// Connects a probe. A straggler is a fault, so the network has none from now on.
    pub fn probe(&mut self) -> Probe {
        self.options.straggler = 0.0;
        let port = self.client_port();
        let key = |group: GroupId| match (self.options.moves(), group) {
            (false, _) => Some(key_in(self.options.groups, group, "~probe")),
            (true, GroupId::ROOT) => Some(root_rows::key(b"~", b"probe")),
            (true, _) => None,
        };
        let number = FIRST_CLIENT + u64::from(port.number);

        Probe {
            client: client(&port, &self.options, number, ClientConfig::of_cluster()),
            keys: self.groups.iter().map(|group| (*group, key(*group))).collect(),
            election: progress::election_time(&self.options_in_effect()),
        }
    }

    /// Starts a probe at the end of the faults.
    pub(crate) fn start_probe(&mut self) -> Verdict {
        let (probe, (sender, verdict)) = (self.probe(), oneshot::channel());
        self.spawn(
            async move { drop(sender.send(probe.commits(After::ManyFaults).await)) }.boxed(),
        );
        verdict
    }

    /// Ends a run: judges the earlier probe, and checks that nothing aborts any more.
    pub(crate) fn check_progress(&mut self, mut earlier: Verdict) -> Result<(), Violation> {
        // An upgrade restarts servers after the faults too, and does not wait for their silence (T10).
        if self.has_cluster_time() && self.options.upgrade_every_us > 0 {
            self.await_cluster_time()?;
            earlier = self.start_probe();
            while !self.run(1_000_000)? {}
        }
        let (probe, (sender, verdict)) = (self.probe(), oneshot::channel());
        self.spawn(async move { drop(sender.send(probe.nothing_aborts().await)) }.boxed());
        while !self.run(1_000_000)? {}
        [earlier, verdict].into_iter().try_for_each(|verdict| {
            self.judge(verdict.now_or_never().and_then(Result::ok).expect("all tasks have ended"))
        })
    }
}

impl Probe {
    /// Checks that each group commits within the bound. A majority must be connected.
    ///
    /// # Errors
    /// The violation, if there is one.
    pub async fn commits(&self, after: After) -> Result<(), Violation> {
        let bound = match after {
            After::OneFault => 2 * self.election + Duration::from_millis(500),
            After::ManyFaults => 6 * self.election + Duration::from_secs(1),
        };
        let in_time = |group: GroupId| async move {
            let commit = async {
                while self.commit_in(group).await.is_err() {
                    crate::keepers::await_bound(&self.client).await;
                }
            };
            match select(pin!(commit), pin!(self.client.pause(bound))).await {
                Either::Left(_) => Ok(()),
                Either::Right(_) => Err(late(format!(
                    "{group} has committed nothing for {bound:.2?} after {after:?}"
                ))),
            }
        };
        try_join_all(self.keys.keys().copied().map(in_time)).await.map(drop)
    }

    /// Writes the group's key. Without one, makes the group log the outcome of a transaction.
    async fn commit_in(&self, group: GroupId) -> Result<(), Error> {
        let txn = self.client.begin()?;
        match &self.keys[&group] {
            Some(key) => {
                txn.delete(key.clone());
                txn.commit().await.map(drop)
            }
            None => self
                .client
                .router()
                .call(group, Operation::Resolve { txn: txn.id(), cancels: false })
                .await
                .map(drop),
        }
    }

    /// Checks that a transaction over several groups commits at its first attempt. The cluster
    /// must be quiet. An earlier transaction finds the leaders and their distances.
    ///
    /// # Errors
    /// The violation, if there is one.
    pub async fn nothing_aborts(&self) -> Result<(), Violation> {
        let keys = self.keys.values().flatten().cloned().chain([Key::from_static(LAST_KEY)]);
        let keys = &Vec::from_iter(keys);
        let attempt = || async move {
            let txn = self.client.begin()?;
            txn.get_many(keys, LockMode::Shared).await?;
            keys.iter().for_each(|key| txn.delete(key.clone()));
            txn.commit().await.map(drop)
        };
        // A keeper may still be silent when another one is left out.
        let bound = pin!(crate::keepers::await_bound(&self.client));
        select(bound, pin!(self.client.pause(Duration::from_secs(10)))).await;
        let _ = attempt().await;
        attempt().await.map_err(|error| late(format!("without a fault or a conflict: {error}")))
    }
}

fn late(message: String) -> Violation {
    Violation::new("progress", "P15", message)
}

#[cfg(test)]
mod tests {
    use crate::options::Options;
    use crate::stage::Stage;
    use proto::NodeId;

    #[test]
    fn only_a_majority_passes() {
        for (has_layout, down) in [(false, 1), (false, 2), (true, 1), (true, 2)] {
            let options = Options { has_layout, ..Options::quiet() };
            let mut world = Stage::open(1, options, &[], &[NodeId(3)]).unwrap().world;
            (1..=down).for_each(|node| world.kill(NodeId(node)));
            let verdict = world.start_probe();
            let verdict = world.check_progress(verdict).map_err(|found| found.rule);
            assert_eq!(verdict, if down == 1 { Ok(()) } else { Err("P15".into()) });
        }
    }
}

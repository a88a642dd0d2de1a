//! A server's part in [cluster time](truetime::cluster): its file, its ticks, and the changes of the
//! list. `probes` carries the questions and the answers.

use crate::conditions::Condition;
use crate::error::StartError;
use crate::folder::{self, Folder};
use crate::root::Root;
use crate::server::Inner;
use proto::universe::{NodeState, UniverseMap};
use proto::{Error, GroupId, NodeId, root_rows};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering::Relaxed};
use tokio::sync::Notify;
use truetime::cluster::{LEVEL, Overview, Report, ServerTime, TICK_EVERY, Trial};
use truetime::providers::cluster::{ClusterClock, raw_ns};
use truetime::providers::real_ns;
use truetime::spec::{Adjustment, ClockChange, ClusterSpec};

/// The status reports a greater distance from the wall clocks (T14).
const NEAR_UTC_US: u64 = 1_000_000;
/// Another clock must be this near. Groups elect no leaders until it has passed their votes.
const LEAVE_WITHIN_S: u64 = 60;
const EMFILE: i32 = 24;

/// The clock of a server with `--clock cluster`.
pub(crate) struct Time {
    pub clock: Arc<ClusterClock<ServerTime>>,
    /// A fault: the error of the wall clock.
    offset_us: AtomicI64,
    /// There may be a new state to write.
    changed: Notify,
}

fn voters(map: &UniverseMap) -> BTreeSet<u32> {
    map.groups
        .get(&GroupId::ROOT)
        .iter()
        .flat_map(|root| &root.members.voters)
        .map(|node| node.0)
        .collect()
}

/// Refuses another clock while the stored cluster time is far ahead of it.
pub(crate) fn check_leaving(folder: &Folder, clock: &truetime::TrueTime) -> Result<(), StartError> {
    let ceiling = truetime::Timestamp::from_micros(folder.time()?.ceiling_ns / 1_000);
    match clock.now().map(|now| ceiling.since(now.latest()).as_secs()) {
        Ok(ahead_s @ LEAVE_WITHIN_S..) => {
            Err(StartError::io("changing the clock")(std::io::Error::other(format!(
                "the stored cluster time is {ahead_s} s ahead; keep --clock cluster, or wait that long"
            ))))
        }
        _ => Ok(()),
    }
}

impl Time {
    pub fn open(spec: ClusterSpec, folder: &Folder) -> Result<Time, StartError> {
        let mut state = ServerTime::new(
            folder.identity.node,
            rand::random(),
            folder.time()?,
            Trial::default(),
            raw_ns(),
        );
        state.start_above(spec.after, raw_ns());
        Ok(Time {
            clock: ClusterClock::new(state),
            offset_us: spec.offset_us.unwrap_or(0).into(),
            changed: Notify::new(),
        })
    }

    /// Sets the error of the wall clock.
    pub fn adjust(&self, adjustment: &Adjustment) -> Result<(), Error> {
        let ClockChange { honest, offset_us, .. } = adjustment.change;
        if *adjustment != (ClockChange { honest, offset_us, ..ClockChange::default() }).into() {
            return Err(Error::InvalidArgument(
                "with cluster time, only `offset` and `honest` apply; they set the wall clock"
                    .into(),
            ));
        }
        self.offset_us.store(offset_us.unwrap_or(0), Relaxed);
        Ok(())
    }

    /// This server's report. `call` is that of the probe that it answers.
    pub fn report(&self, call: Option<&Report>) -> Report {
        self.clock.with(|state, local_ns| {
            call.into_iter().for_each(|report| state.called(report));
            state.report(local_ns)
        })
    }

    pub fn answered(&self, from: NodeId, asked_ns: u64, report: Report) {
        self.clock.with(|state, local_ns| state.answered(from.0, asked_ns, report, local_ns));
        self.changed.notify_one();
    }

    pub fn overview(&self) -> Overview {
        self.clock.with(|state, local_ns| state.overview(local_ns))
    }

    pub fn tick(&self, inner: &Inner) {
        let (map, me) = (inner.map_cache.get(), inner.node.id().0);
        let present = map.nodes.values().filter(|info| info.state != NodeState::Removed);
        let (view, keepers) = self.clock.with(|state, local_ns| {
            state.set_servers(present.map(|info| (info.node.0, info.address.clone())).collect());
            state.tick(
                real_ns().saturating_add_signed(self.offset_us.load(Relaxed) * 1_000),
                local_ns,
            );
            (state.overview(local_ns), state.keepers().members.clone())
        });
        self.changed.notify_one();
        // After a long absence, the map may lack the keepers.
        for (node, address) in
            keepers.iter().filter(|(node, _)| inner.map_cache.address(NodeId(**node)).is_none())
        {
            inner.map_cache.set_address(NodeId(*node), address);
        }
        let is_needed = view.keepers.contains(&me) || voters(&map).contains(&me);
        inner.health.set_silent_keeper(is_needed && !view.answering.contains(&me));
    }

    /// Ticks, and writes the state. Ends the server if a write fails.
    pub async fn run(self: Arc<Self>, inner: Arc<Inner>) {
        let tick = async {
            let mut logged = BTreeSet::new();
            loop {
                self.tick(&inner);
                let Overview { keepers, answering, .. } = self.overview();
                if answering != logged {
                    tracing::info!(?answering, ?keepers, "other keepers of time answer now");
                    logged = answering;
                }
                tokio::time::sleep(TICK_EVERY).await;
            }
        };
        tokio::select! {
            () = tick => {}
            Err(error) = self.keep_writing(&inner) => drop(inner.expelled.send_replace(Some(format!("it cannot store its time: {error}")))),
        }
    }

    async fn keep_writing(&self, inner: &Inner) -> std::io::Result<()> {
        loop {
            self.changed.notified().await;
            let Some(stored) = self.clock.with(|state, _| state.begin_write()) else { continue };
            let path = inner.folder.clone();
            let write = move || folder::save_time(&path, &stored).map(|()| stored);
            match tokio::task::spawn_blocking(write).await? {
                Ok(stored) => self.clock.with(|state, local_ns| state.written(stored, local_ns)),
                // Connections have taken all descriptors. The clock is silent until a write succeeds.
                Err(error) if error.raw_os_error() == Some(EMFILE) => {
                    tracing::warn!(%error, "cannot store the time")
                }
                Err(error) => return Err(error),
            }
        }
    }

    /// As the root group's leader, takes the list one step nearer to that group's voters. Returns
    /// the keepers if no step is due or under way (T12).
    pub async fn follow_voters(&self, root: &Root) -> Result<Option<BTreeSet<u32>>, Error> {
        let voters = voters(&root.map_cache.get());
        let (known, next, is_settled) = self.clock.with(|state, local_ns| {
            (
                state.keepers().clone(),
                state.next_list(&voters, local_ns),
                state.is_settled(local_ns),
            )
        });
        if next.is_some() {
            root.raise(LEVEL).await?;
        }
        let key = root_rows::key(root_rows::KEEPERS, b"");
        let Some((keepers, at)) =
            spanserver::keepers::advance(&root.client, &key, known.number, next.as_ref()).await?
        else {
            return Ok(is_settled.then(|| known.members.into_keys().collect()));
        };
        tracing::info!(keepers = ?keepers.members.keys(), "changed the keepers of time");
        self.clock.with(|state, local_ns| state.committed(&keepers, at, local_ns));
        self.changed.notify_one();
        Ok(None)
    }

    /// Warns if the keepers differ from the voters. One more failure may then stop cluster time.
    pub fn list_condition(&self, map: &UniverseMap) -> Option<Condition> {
        let message = "the keepers of time differ from the root group's voters";
        let hint = "they follow within seconds while all voters run; stop no server before";
        (self.overview().keepers != voters(map))
            .then(|| Condition::warning("keepers", message.into(), hint))
    }

    /// All servers must use the same words, so the message has no figure.
    pub fn condition(&self) -> Option<Condition> {
        let ahead_us = self.overview().ahead_us.filter(|us| us.unsigned_abs() > NEAR_UTC_US)?;
        let side = if ahead_us > 0 { "ahead of" } else { "behind" };
        let message =
            format!("the universe's time is over a second {side} the wall clocks of its keepers");
        let hint = "transactions stay right; correct the hosts' clocks, which it approaches by 8 s a day; \
                    no rows expire while it is a minute ahead";
        Some(Condition::warning("utc", message, hint).note_if(true))
    }

    /// The name, the help and the value of each gauge.
    pub fn gauges(&self) -> [(&'static str, &'static str, Option<f64>); 4] {
        let Overview { keepers, answering, ahead_us, round_trip_us } = self.overview();
        [
            ("clock_keepers", "The keepers of cluster time.", Some(keepers.len() as f64)),
            (
                "clock_keepers_answering",
                "The keepers that answer this node.",
                Some(answering.len() as f64),
            ),
            (
                "clock_keepers_round_trip_seconds",
                "To the nearest majority of keepers.",
                round_trip_us.map(|us| us as f64 / 1e6),
            ),
            (
                "clock_ahead_of_utc_seconds",
                "Cluster time minus the keepers' wall clocks.",
                ahead_us.map(|us| us as f64 / 1e6),
            ),
        ]
    }
}

#[cfg(test)]
mod tests {
    use truetime::cluster::Stored;

    #[test]
    fn the_file_and_the_row_keep_their_bytes() {
        let (file, row) =
            include_str!("../../tests/levels/7/time.txt").trim().split_once('\n').unwrap();
        let stored: Stored = serde_json::from_str(file).unwrap();
        assert_eq!(serde_json::to_string(&stored).unwrap(), file);
        assert_eq!(
            String::from_iter(
                proto::codec::encode(&stored.keepers).iter().map(|byte| format!("{byte:02x}"))
            ),
            row
        );
    }
}

//! A server's part in [cluster time](truetime::cluster): its file, its ticks, and the changes of the
//! list. `probes` carries the questions and the answers.

use crate::conditions::Condition;
use crate::error::StartError;
use crate::folder::{self, Folder};
use crate::root::Root;
use crate::server::Inner;
use proto::universe::{NodeState, UniverseMap};
use proto::{Error, GroupId, NodeId, root_rows};
use spanserver::runtime::fatal;
use spanserver::storage::StorageError;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;
use tokio::runtime::{Handle, RuntimeFlavor};
use tokio::sync::Notify;
use truetime::cluster::{Overview, Report, SILENCE, ServerTime, TICK_EVERY, Trial};
use truetime::providers::cluster::{ClusterClock, raw_ns};
use truetime::spec::{ClockChange, ClusterSpec};
use truetime::{Clock, ClockError, Interval, Reading, Sources, Timestamp};

/// The status notes a greater distance from the wall range (T14), and warns of a far one (T19).
const NEAR_UTC_US: u64 = 1_000_000;
const FAR_FROM_UTC_US: u64 = 60_000_000;
/// The log reports a greater step of the time.
const JUMP_US_MIN: i128 = 2_000_000;
/// Another clock must be this near. Groups elect no leaders until it has passed their votes.
const LEAVE_WITHIN_S: u64 = 60;
/// After a possible pause, readings wait this long for new answers (T22).
const ANSWERS_WITHIN: Duration = Duration::from_secs(2);
const LOOK_EVERY: Duration = Duration::from_millis(1);
/// `ENFILE` and `EMFILE`.
const NO_DESCRIPTOR: [i32; 2] = [23, 24];

/// The clock of a server with `--clock cluster`.
pub(crate) struct Time {
    pub clock: Arc<ClusterClock<ServerTime>>,
    after: Timestamp,
    /// The clock has dropped its answers.
    paused: Notify,
    /// There may be a new state to write.
    changed: Notify,
}

/// The provider of a server. Its readings wait for the answers that follow a possible pause, so that
/// a mere step of the wall clock fails no request (T22).
pub(crate) struct Provider(pub Arc<Time>);

impl Clock for Provider {
    fn read(&self) -> Result<Reading, ClockError> {
        let Provider(time) = self;
        time.clock.read().or_else(|_| {
            let wait = || {
                time.paused.notify_one();
                while time.awaits_answers() {
                    std::thread::sleep(LOOK_EVERY);
                }
            };
            match Handle::try_current().map(|runtime| runtime.runtime_flavor()) {
                _ if !time.awaits_answers() => {}
                // The probes may need this thread's place in the runtime.
                Ok(RuntimeFlavor::MultiThread) => tokio::task::block_in_place(wait),
                _ => wait(),
            }
            time.clock.read()
        })
    }

    fn sources(&self) -> Sources {
        self.0.clock.sources()
    }

    fn expiry_limit(&self) -> Option<Timestamp> {
        self.0.clock.expiry_limit()
    }
}

/// Logs the jumps of the time, and those that a keeper gives up (T18).
#[derive(Default)]
struct JumpLog {
    /// The time minus the oscillator, at the last reading.
    offset_us: Option<i128>,
    was_jumping: bool,
}

impl JumpLog {
    fn look(&mut self, time: &Time) {
        let is_jumping = time.clock.with(|state, _| state.is_jumping());
        self.was_jumping |= is_jumping;
        let Some(now) = time.clock.read().ok().map(|reading| reading.interval) else { return };
        let offset_us = i128::from(now.latest().micros()) - i128::from(raw_ns() / 1_000);
        let by_us = self.offset_us.replace(offset_us).map_or(0, |before| offset_us - before);
        if by_us > JUMP_US_MIN + 2 * i128::from(now.epsilon_us()) {
            tracing::warn!(seconds = (by_us / 1_000_000) as u64, "the time has jumped forward");
            self.was_jumping = false;
        } else if !is_jumping && std::mem::take(&mut self.was_jumping) {
            tracing::info!("this keeper has ended its silence for a jump");
        }
    }
}

fn voters(map: &UniverseMap) -> BTreeSet<u32> {
    map.groups
        .get(&GroupId::ROOT)
        .iter()
        .flat_map(|root| &root.members.voters)
        .map(|node| node.0)
        .collect()
}

/// Refuses another clock while the stored cluster time is far ahead of it. Otherwise waits until no
/// client uses an answer of that time.
pub(crate) async fn leave(folder: &Folder, clock: &truetime::TrueTime) -> Result<(), StartError> {
    let ceiling = Timestamp::from_micros(folder.time()?.ceiling_ns / 1_000);
    if let Ok(ahead_s @ LEAVE_WITHIN_S..) =
        clock.now().map(|now| ceiling.since(now.latest()).as_secs())
    {
        return Err(StartError::io("changing the clock")(std::io::Error::other(format!(
            "the stored cluster time is {ahead_s} s ahead; keep --clock cluster, or wait that long"
        ))));
    }
    if ceiling > Timestamp::MIN {
        tokio::time::sleep(SILENCE).await;
    }
    Ok(())
}

impl Time {
    pub fn open(spec: ClusterSpec, folder: &Folder) -> Result<Time, StartError> {
        let node = folder.identity.node;
        let state =
            ServerTime::new(node, rand::random(), folder.time()?, Trial::default(), raw_ns());
        let clock = ClusterClock::new(state);
        clock.set_wall_error(spec.offset_us.unwrap_or(0));
        Ok(Time { clock, after: spec.after, paused: Notify::new(), changed: Notify::new() })
    }

    /// Prepares the first tick.
    pub fn begin(&self) {
        self.clock.with(|state, _| state.start_after(self.after));
    }

    fn awaits_answers(&self) -> bool {
        self.clock.since_pause().is_some_and(|time| time < ANSWERS_WITHIN)
    }

    /// The interval for a probe, which must not wait. While readings wait, it excludes nothing.
    pub fn interval(&self) -> Option<Interval> {
        let any = || self.awaits_answers().then(|| Interval::new(Timestamp::MIN, Timestamp::MAX));
        let read = || self.clock.read().ok().map(|reading| reading.interval);
        read().or_else(any).or_else(read)
    }

    /// Sets the error of the wall clock.
    pub fn adjust(&self, change: &ClockChange) -> Result<(), Error> {
        let ClockChange { honest, offset_us, .. } = *change;
        if *change != (ClockChange { honest, offset_us, ..ClockChange::default() }) {
            return Err(Error::InvalidArgument(
                "with cluster time, only `offset` and `honest` apply; they set the wall clock"
                    .into(),
            ));
        }
        self.clock.set_wall_error(offset_us.unwrap_or(0));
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
            state.tick(self.clock.wall_ns(), local_ns);
            (state.overview(local_ns), state.keepers().members.clone())
        });
        self.changed.notify_one();
        if self.awaits_answers() {
            inner.probes.probe_all_now();
        }
        // After a long absence, the map may lack the keepers.
        for (node, address) in
            keepers.iter().filter(|(node, _)| inner.map_cache.address(NodeId(**node)).is_none())
        {
            inner.map_cache.set_address(NodeId(*node), address);
        }
        let is_needed = view.keepers.contains(&me) || voters(&map).contains(&me);
        inner.health.set_silent_keeper(is_needed && !view.answering.contains(&me));
    }

    /// Ticks, and writes the state.
    pub async fn run(self: Arc<Self>, inner: Arc<Inner>) {
        let tick = async {
            let (mut logged, mut warned) = (BTreeSet::new(), Vec::new());
            let mut jumps = JumpLog::default();
            loop {
                self.tick(&inner);
                jumps.look(&self);
                let Overview { keepers, answering, .. } = self.overview();
                if answering != logged {
                    tracing::info!(?answering, ?keepers, "other keepers of time answer now");
                    logged = answering;
                }
                let warnings = [self.distance_condition(), self.after_condition(inner.node.id())];
                let warnings = warnings.into_iter().flatten().filter(|of| !of.is_note);
                let warnings = Vec::from_iter(warnings.chain(self.leap_condition()));
                for Condition { message, hint, .. } in
                    warnings.iter().filter(|of| !warned.contains(*of))
                {
                    tracing::warn!("{message}; {hint}");
                }
                warned = warnings;
                let _ = tokio::time::timeout(TICK_EVERY, self.paused.notified()).await;
            }
        };
        tokio::join!(tick, self.keep_writing(&inner));
    }

    /// Ends the process if a write fails (T21).
    async fn keep_writing(&self, inner: &Inner) {
        loop {
            self.changed.notified().await;
            let Some(stored) = self.clock.with(|state, _| state.begin_write()) else { continue };
            let path = inner.folder.clone();
            let write = move || folder::save_time(&path, &stored).map(|()| stored);
            // The runtime cancels the write only when it stops.
            let Ok(written) = tokio::task::spawn_blocking(write).await else { return };
            match written {
                Ok(stored) => self.clock.with(|state, local_ns| state.written(stored, local_ns)),
                // Connections have taken all descriptors. The clock is silent until a write succeeds.
                Err(error)
                    if error.raw_os_error().is_some_and(|code| NO_DESCRIPTOR.contains(&code)) =>
                {
                    tracing::warn!(%error, "cannot store the time")
                }
                Err(error) => fatal("cannot write time.json", &StorageError::Io(error.to_string())),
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
        let key = root_rows::key(root_rows::KEEPERS, b"");
        let Some((keepers, at)) =
            spanserver::keepers::advance(&root.client, &key, known.number, next.as_ref()).await?
        else {
            let is_settled = is_settled && known.sides.is_empty();
            return Ok(is_settled.then(|| known.members.into_keys().collect()));
        };
        tracing::info!(keepers = ?keepers.members.keys(), "changed the keepers of time");
        self.clock.with(|state, local_ns| state.committed(&keepers, at, local_ns));
        self.changed.notify_one();
        Ok(None)
    }

    /// What is wrong with the time at this node.
    pub fn conditions(&self, node: NodeId, map: &UniverseMap) -> impl Iterator<Item = Condition> {
        let list = Condition::of_keepers(&self.overview(), &voters(map));
        [self.distance_condition(), self.after_condition(node), list]
            .into_iter()
            .flatten()
            .chain(self.leap_condition())
    }

    /// Notes the hour after a leap (T19). It also follows a long stop, so it fails no check.
    fn leap_condition(&self) -> Option<Condition> {
        let message = "the universe's time has leapt over a day, so nothing expires for an hour";
        let hint =
            "that is right after a long stop; if the date is wrong, correct the hosts' clocks now";
        self.clock
            .with(|state, _| state.delays_expiry())
            .then(|| Condition::warning("utc", message.into(), hint).note_if(true))
    }

    /// All servers must use the same words, so the message has no figure.
    fn distance_condition(&self) -> Option<Condition> {
        let ahead_us = self.overview().ahead_us.filter(|us| us.unsigned_abs() > NEAR_UTC_US)?;
        let is_far = ahead_us.unsigned_abs() > FAR_FROM_UTC_US;
        let (side, cure) = match (ahead_us > 0, is_far) {
            (true, false) => ("ahead of", "it approaches them by about 25 s a day"),
            (false, false) => ("behind", "it approaches them, and jumps if it lags by 5 s"),
            (true, true) => (
                "ahead of",
                "if they are right, stop all servers for as long as the time is ahead, or load a \
                 dump into a new universe",
            ),
            (false, true) => (
                "behind",
                "if they are right, it jumps to them within a minute; after a lag of over a day, \
                 restart all servers together",
            ),
        };
        let unit = if is_far { "minute" } else { "second" };
        let message =
            format!("the universe's time is over a {unit} {side} the wall clocks of its keepers");
        let hint = format!("transactions stay right; check the hosts' clocks; {cure}");
        Some(Condition::warning("utc", message, hint).note_if(!is_far))
    }

    /// Warns of an `after` that has not counted, and may do so at a later start (T17).
    fn after_condition(&self, node: NodeId) -> Option<Condition> {
        let message = format!(
            "{node} has --clock cluster:after={}, which is ahead of the universe's time",
            self.after.micros()
        );
        let hint = "it counts only when all servers start, and most keepers have it; remove it if it is a mistake";
        let is_unused = self.clock.read().ok()?.interval.latest() < self.after;
        is_unused.then(|| Condition::warning("utc", message, hint))
    }

    /// The name, the help and the value of each gauge.
    pub fn gauges(&self) -> [(&'static str, &'static str, Option<f64>); 4] {
        let Overview { keepers, answering, ahead_us, round_trip_us, .. } = self.overview();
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
                "How far cluster time is ahead of the keepers' wall clocks.",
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
        let levels = [
            include_str!("../../../tests/levels/7/time.txt"),
            include_str!("../../../tests/levels/8/time.txt"),
        ];
        let lines = Vec::from_iter(levels.into_iter().flat_map(str::lines));
        for (file, row) in lines.chunks(2).map(|pair| (pair[0], pair[1])) {
            let stored: Stored = serde_json::from_str(file).unwrap();
            assert_eq!(serde_json::to_string(&stored).unwrap(), file);
            let bytes = spanserver::keepers::encode(&stored.keepers);
            assert_eq!(String::from_iter(bytes.iter().map(|byte| format!("{byte:02x}"))), row);
            assert_eq!(spanserver::keepers::decode(Some(bytes.into())).unwrap(), stored.keepers);
        }
    }
}

//! Chooses the length of a server's votes from the universe's setting and the distances (L9).
//!
//! Replies to a leader echo when it sent the request, so leaders measure round trips without extra
//! messages. They pass the longest one on to their followers, which need it for the next election.
//!
//! A renewal takes a round trip to count, and a commit over several groups needs most of another
//! one within the lease. So votes last at least two round trips and a heartbeat.
//! With cluster time, ε grows with the distance too, so they last 4ε more: 2ε of a vote are
//! uncertain, and a heartbeat is 2ε late.

use crate::envelope::{Envelope, Pace};
use crate::server::{BeatTaken, Message};
use crate::settings::Settings;
use proto::NodeId;
use proto::round_trip::{ROUND_TRIP_MAX, RoundTrip};
use std::collections::BTreeMap;
use std::time::Duration;
use truetime::{Interval, Timestamp};

/// How long a figure counts beyond a lease. It must outlast the election after its source is lost.
const KEPT: Duration = Duration::from_secs(20);

/// What a server knows about another one.
#[derive(Debug, Default)]
struct Peer {
    measured: RoundTrip,
    measured_at: Timestamp,
    /// When its first answer arrived.
    first_answer: Option<Timestamp>,
    /// The pace of its last message.
    pace: Option<Pace>,
    heard_at: Timestamp,
}

impl Peer {
    fn measure(&mut self, sent: Timestamp, now: Timestamp) {
        self.measured.record(now.since(sent), now);
        // One pause delays all answers that are on their way. So only a second round trip
        // tells a distance from a pause.
        if sent >= *self.first_answer.get_or_insert(now) {
            self.measured_at = now;
        }
    }
}

/// See the [module documentation](self). The figures change only in [`update`](Self::update).
#[derive(Debug)]
pub(crate) struct Pacer {
    /// The length of the shortest vote.
    base_ms: u64,
    heartbeat_ms: u64,
    peers: BTreeMap<NodeId, Peer>,
    /// The longest round trip that this server has measured.
    measured_ms: u64,
    /// The universe's setting.
    pub wanted_ms: u64,
    pub has_cluster_time: bool,
    /// The length of the votes that this server grants.
    pub lease_ms: u64,
    /// The highest value that `lease_ms` has had.
    pub longest_ms: u64,
    /// The longest round trip that this server or a peer has measured.
    pub round_trip_ms: u64,
}

impl Pacer {
    pub fn new(settings: &Settings) -> Pacer {
        Pacer {
            base_ms: settings.lease_ms,
            heartbeat_ms: settings.heartbeat_ms,
            peers: BTreeMap::new(),
            measured_ms: 0,
            wanted_ms: 0,
            has_cluster_time: false,
            lease_ms: settings.lease_ms,
            longest_ms: settings.lease_ms,
            round_trip_ms: 0,
        }
    }

    /// Learns from a message of another server.
    pub fn hear(&mut self, now: Interval, from: NodeId, envelope: &Envelope) {
        let now = now.earliest();
        let peer = self.peers.entry(from).or_default();
        (peer.pace, peer.heard_at) = (envelope.pace, now);
        if let Some(sent) = echo(&envelope.message).filter(|sent| *sent > Timestamp::MIN) {
            peer.measure(sent, now);
        }
    }

    /// The length of a vote that has arrived with this pace.
    pub fn vote_ms(&self, pace: Option<Pace>) -> u64 {
        pace.map_or(self.base_ms, |pace| pace.vote_ms.into())
    }

    /// Computes the figures for the next step.
    pub fn update(&mut self, now: Interval) {
        let kept = KEPT + Duration::from_millis(self.lease_ms);
        let is_recent = |at: Timestamp| now.earliest().since(at) < kept;
        self.peers.retain(|_, peer| is_recent(peer.heard_at));
        let measured = self.peers.values().filter(|peer| is_recent(peer.measured_at));
        self.measured_ms = measured.map(|peer| millis(peer.measured.get())).max().unwrap_or(0);
        let told = self.peers.values().filter_map(|peer| Some(peer.pace?.round_trip_ms.into()));
        self.round_trip_ms = told.fold(self.measured_ms, u64::max).min(millis(ROUND_TRIP_MAX));
        let width_ms = if self.has_cluster_time { now.epsilon_us() / 250 } else { 0 };
        let needed_ms = 2 * self.round_trip_ms + width_ms + self.heartbeat_ms;
        self.lease_ms = self.base_ms.max(self.wanted_ms).max(needed_ms);
        self.longest_ms = self.longest_ms.max(self.lease_ms);
    }

    /// The pace for messages whose shortest vote lasts `vote_ms`.
    pub fn pace(&self, vote_ms: u64) -> Pace {
        let short = |ms: u64| u32::try_from(ms).unwrap_or(u32::MAX);
        Pace { vote_ms: short(vote_ms), round_trip_ms: short(self.measured_ms) }
    }
}

fn millis(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}

/// When the request was sent that a message answers.
fn echo(message: &Message) -> Option<Timestamp> {
    match message {
        Message::Paxos { message: paxos::Message::Accepted(accepted), .. } => Some(accepted.sent),
        Message::Paxos { message: paxos::Message::Promise { sent, .. }, .. }
        | Message::BeatTaken(BeatTaken { sent, .. }) => Some(*sent),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proto::GroupId;

    /// Returns the lease after a message with this round trip.
    fn lease_ms(pacer: &mut Pacer, at_s: u64, from: u32, round_trip_ms: u32) -> u64 {
        let at = Timestamp::from_micros(at_s * 1_000_000);
        let message = Message::AskMinNext { group: GroupId(1), at };
        let pace = Some(Pace { vote_ms: 500, round_trip_ms });
        pacer.hear(Interval::new(at, at), NodeId(from), &Envelope { message, pace, run: None });
        pacer.update(Interval::new(at, at));
        pacer.lease_ms
    }

    #[test]
    fn answers_that_one_pause_has_delayed_are_no_distance() {
        let mut pacer = Pacer::new(&Settings::default());
        let mut lease_after = |times_ms: [u64; 2]| {
            let [sent, at] = times_ms.map(|ms| Timestamp::from_micros(1_000 * (100_000 + ms)));
            pacer.peers.entry(NodeId(2)).or_default().measure(sent, at);
            lease_ms(&mut pacer, 101, 2, 0)
        };
        assert_eq!([[0, 900], [100, 900], [900, 1_300]].map(&mut lease_after), [500, 500, 900]);
    }

    #[test]
    fn votes_grow_with_the_distance() {
        let pacer = &mut Pacer::new(&Settings::default());
        assert_eq!(lease_ms(pacer, 100, 2, 150), 500);
        assert_eq!(lease_ms(pacer, 101, 2, 400), 900);
        assert_eq!(pacer.pace(900).round_trip_ms, 0, "a figure of a peer is not passed on");
        assert_eq!(lease_ms(pacer, 103, 3, u32::MAX), 2_100);
        assert_eq!(lease_ms(pacer, 200, 2, 1), 500);
        pacer.wanted_ms = 3_000;
        assert_eq!(lease_ms(pacer, 201, 2, 400), 3_000);
    }
}

//! What is wrong with a node that still runs. The status, the console and the metrics show this
//! one list.

use crate::metrics::{self, Page};
use crate::server::Inner;
use rpc::Security;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::sync::atomic::Ordering;
use std::time::{Duration, SystemTime};
use truetime::cluster::Overview;

/// The values of [`Condition::kind`].
const KINDS: [&str; 16] = [
    "backup",
    "certificate",
    "clock",
    "closed_port",
    "damage",
    "disk_reserve",
    "job",
    "log",
    "old_disk",
    "overload",
    "restore",
    "root",
    "threads",
    "keepers",
    "utc",
    "witness",
];
/// A certificate causes a note this long before it expires.
const RENEW_WITHIN: Duration = Duration::from_secs(30 * 86_400);
/// A repair can be over before the next look at the metrics.
const REPAIR_NOTED_FOR: Duration = Duration::from_secs(86_400);

/// Something that an operator should know.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Condition {
    /// The label in the metric `meridian_condition`.
    pub kind: String,
    /// Whether the cluster still counts as healthy.
    pub is_note: bool,
    /// What is wrong.
    pub message: String,
    /// What helps.
    pub hint: String,
}

impl Condition {
    /// A condition that makes the cluster unhealthy.
    pub fn warning(kind: &str, message: String, hint: impl Into<String>) -> Condition {
        debug_assert!(KINDS.contains(&kind), "{kind} has no metric");
        Condition { kind: kind.to_owned(), is_note: false, message, hint: hint.into() }
    }

    /// Warns if the keepers differ from the root group's voters. One more failure may then stop
    /// cluster time.
    pub fn of_keepers(time: &Overview, voters: &BTreeSet<u32>) -> Option<Condition> {
        let message = "the keepers of time differ from the root group's voters";
        let hint = "they follow within seconds while all voters run; stop no server before";
        (time.is_joint || time.keepers != *voters)
            .then(|| Condition::warning("keepers", message.into(), hint))
    }

    /// Turns the condition into a note, if `is_note` is set.
    #[must_use]
    pub fn note_if(self, is_note: bool) -> Condition {
        Condition { is_note, ..self }
    }
}

impl Inner {
    /// All conditions of this node and its program.
    pub fn conditions(&self) -> Vec<Condition> {
        let mut all = self.peer_conditions();
        all.extend(self.disk_conditions());
        all.extend(self.certificate_condition());
        all.extend(self.masters_condition());
        all.extend(crate::driver::root_condition(&self.root));
        if let Some(time) = &self.root.time {
            all.extend(time.conditions(self.node.id(), &self.map_cache.get()));
        }
        all.extend(self.program.get().into_iter().flat_map(|program| program.conditions()));
        all
    }

    /// The conditions that make the node unready.
    pub fn ailments(&self) -> Vec<String> {
        let mut reasons = self.program.get().map(|program| program.stalls()).unwrap_or_default();
        if self.probes.peers.lock().is_closed() {
            reasons.push("the other nodes cannot call this one".into());
        }
        if self.has_expired() {
            reasons.push("the certificate has expired, or is revoked".into());
        }
        reasons
    }

    /// Whether new connections to this node fail. It must then lead no group (Y14).
    pub fn is_uncallable(&self) -> bool {
        self.has_expired() || self.probes.peers.lock().is_closed()
    }

    fn has_expired(&self) -> bool {
        self.certificate().0.is_some_and(|end| end < SystemTime::now())
    }

    fn masters_condition(&self) -> Option<Condition> {
        self.clock.clock.spans_masters().then(|| {
            let me = self.node.id();
            let message = format!("the time masters of {me} disagree, so its bound spans them");
            Condition::warning("clock", message, "repair the masters before ε reaches its limit")
        })
    }

    fn peer_conditions(&self) -> Vec<Condition> {
        let links = self.links.get().map(rpc::links::Links::report).unwrap_or_default();
        let (me, peers) = (self.node.id(), self.probes.peers.lock());
        let mut all = Vec::new();
        for (peer, ahead_us, binds) in peers.contradictions() {
            let (early, late) = if ahead_us > 0 { (peer, me) } else { (me, peer) };
            // Both nodes report this. They must use the same words, so the distance is rounded down.
            let least = Duration::from_micros(10_u64.pow(ahead_us.unsigned_abs().ilog10()));
            let message =
                format!("the clock of {early} is at least {least:?} ahead of that of {late}");
            let hint = "repair the time source of the node that differs from the others, and \
                        restart that node; `meridian admin clock` shows all clocks";
            all.push(Condition::warning("clock", message, hint).note_if(!binds));
        }
        for node in peers.rolled_back() {
            let message =
                format!("{node} has started from an old copy of its folder, and is refused");
            let hint = format!(
                "put its newest folder back, or start a new node and run `meridian admin \
                 replace-node {node}`"
            );
            all.push(Condition::warning("old_disk", message, hint));
        }
        // A client may be unable to ask such a node, so its peers report it too.
        let mut closed = peers.uncallable();
        closed.retain(|node| links.get(node).is_some_and(|link| link.connected));
        for node in closed.into_iter().chain(peers.is_closed().then_some(me)) {
            let address = self.map_cache.address(node).unwrap_or_default();
            let message = format!("{node} runs, but other nodes cannot call it at {address}");
            let hint = "open that port, or correct --advertise; a node that most others cannot call \
                        leads no groups";
            all.push(Condition::warning("closed_port", message, hint));
        }
        all
    }

    fn disk_conditions(&self) -> Vec<Condition> {
        let me = self.node.id();
        let mut all = Vec::new();
        let damage = self.node.engine().map(|engine| engine.damage()).unwrap_or_default();
        if !damage.files.is_empty() {
            let groups = Vec::from_iter(damage.groups.iter().map(ToString::to_string)).join(", ");
            let waiting =
                if groups.is_empty() { groups } else { format!(", with rows of {groups}") };
            let message = format!("{me} has a damaged file: {}{waiting}", damage.files.join(", "));
            let hint = "wait: intact replicas replace the rows; if there are none, stop the servers \
                        and run `meridian salvage`";
            all.push(Condition::warning("damage", message, hint));
        } else if self.node.since_repair().is_some_and(|time| time < REPAIR_NOTED_FOR) {
            let message = format!("{me} has repaired a damaged file in the last day");
            let hint = "check its disk, and run `meridian admin verify`";
            all.push(Condition::warning("damage", message, hint).note_if(true));
        }
        for group in self.node.full_logs() {
            let message = format!(
                "writes to {group} wait: only one tablet has its rows, and the log of its witness is full"
            );
            all.push(Condition::warning(
                "witness",
                message,
                "start the node of the lagging replica, or run `meridian admin replace-node`",
            ));
        }
        if self.probes.is_full.load(Ordering::Relaxed) {
            let mib = self.reserve.bytes >> 20;
            let message = format!("the free space of {me} is below its reserve of {mib} MiB");
            let hint = "rows that wait in memory count as used. This node takes no snapshots, and most \
                        replicas of a group need room for new data: enlarge the disk, or drop data and run `meridian admin compact`";
            all.push(Condition::warning("disk_reserve", message, hint));
        }
        if self.node.space().is_exhausted {
            let message = format!("the disk of {me} is nearly full, so its replicas fall behind");
            let hint = "they still vote, and catch up when half of the reserve is free: enlarge the \
                        disk, or run `meridian admin replace-node`";
            all.push(Condition::warning("disk_reserve", message, hint));
        }
        if self.node.space().is_starved && self.node.space().owed > 0 {
            let mib = self.node.space().owed.div_ceil(1 << 20);
            let message =
                format!("{me} has no room for {mib} MiB of a large transaction, whose rows wait");
            let hint = "enlarge the disk, or drop another table and run `meridian admin compact`";
            all.push(Condition::warning("disk_reserve", message, hint));
        }
        all
    }

    fn certificate(&self) -> (Option<SystemTime>, Option<String>) {
        match &self.security {
            Security::Tls(tls) => tls.state(),
            Security::Plaintext => (None, None),
        }
    }

    fn certificate_condition(&self) -> Option<Condition> {
        let (me, (expires, refusal)) = (self.node.id(), self.certificate());
        let left = expires?.duration_since(SystemTime::now()).ok();
        let message = match (left.map(|left| left.as_secs() / 3_600), refusal) {
            (_, Some(refusal)) => format!("{me} keeps its former certificate: {refusal}"),
            (None, _) => format!("the certificate of {me} has expired"),
            _ if left > Some(RENEW_WITHIN) => return None,
            (Some(hours @ ..48), _) => {
                format!("the certificate of {me} expires within {} h", hours + 1)
            }
            (Some(hours), _) => format!("the certificate of {me} expires in {} days", hours / 24),
        };
        let hint = "replace the file of --tls-cert; the server reads it within seconds";
        Some(Condition::warning("certificate", message, hint).note_if(left.is_some()))
    }

    /// The conditions and their figures, in the format of Prometheus.
    pub fn condition_metrics(&self) -> String {
        let (all, mut page) = (self.conditions(), Page(metrics::row_cache(&self.node)));
        let help = "1 while `meridian admin status` reports this condition.";
        page.family("condition", "gauge", help);
        for kind in KINDS {
            let is_present = u8::from(all.iter().any(|condition| condition.kind == kind));
            page.series("condition", &[("kind", &kind)], is_present);
        }
        let left = |end: SystemTime| end.duration_since(SystemTime::now()).unwrap_or_default();
        if let Some(left) = self.certificate().0.map(left) {
            page.gauge(
                "certificate_left_seconds",
                "Until the certificate expires.",
                left.as_secs(),
            );
        }
        if let Some(age) = self.node.verification().1 {
            page.gauge(
                "verified_age_seconds",
                "Since all files were last verified.",
                age.as_secs(),
            );
        }
        for (name, help, value) in self.root.time.iter().flat_map(|time| time.gauges()) {
            value.into_iter().for_each(|value| page.gauge(name, help, value));
        }
        page.0
    }
}

//! A node's Prometheus metrics.
//!
//! All values are collected when the page is requested, from the same report that `meridian admin`
//! shows, so client requests cost nothing extra. Each name consists of `meridian_`, the quantity,
//! and the unit (`seconds` or `bytes`). Counters end in `_total`. An unknown value is left out
//! instead of being reported as 0.
//!
//! Groups have no series of their own, because a node can have thousands of them. For each
//! quantity, the page reports the sum or the worst value across all groups. `meridian admin groups`
//! lists every group.

mod page;

pub use page::Page;

use crate::http::Health;
use proto::control::{NodeReport, PeerReport};
use proto::request::GroupStatus;
use spanserver::runtime::Node;
use truetime::{Interval, Timestamp};

/// Returns the page with all of the node's metrics, in the Prometheus text format.
///
/// `now` is the node's clock reading at about the time of the report, or `None` if the clock has no
/// bound (T5).
pub fn render(
    report: &NodeReport,
    groups: &[GroupStatus],
    health: &Health,
    now: Option<Interval>,
) -> String {
    let mut page = Page::default();
    process(&mut page, report, health);
    clock(&mut page, report);
    replicas(&mut page, report, groups);
    if let Some(now) = now {
        ages(&mut page, groups, now);
    }
    links(&mut page, report);
    page.0
}

/// Returns the metrics of a node's cache of rows.
pub(crate) fn row_cache(node: &Node) -> String {
    let cache = node.engine().map(|engine| engine.cache_stats()).unwrap_or_default();
    let mut page = Page::default();
    page.gauge("row_cache_bytes", "The memory of the cache of rows.", cache.bytes);
    let help = "Reads that the cache of rows has answered alone.";
    page.counter("row_cache_hits_total", help, cache.hits);
    page.counter("row_cache_misses_total", "Reads that have needed RocksDB.", cache.misses);
    page.0
}

/// Returns the metric that counts replicas whose rows differ from those of the majority.
pub(crate) fn differing(found: u64) -> String {
    let mut page = Page::default();
    let help = "Replicas that this node found to hold other rows than the majority.";
    page.counter("replicas_differing_total", help, found);
    page.0
}

/// Returns the metrics for the number of open connections and the connection limit.
pub fn connections(open: usize, max: usize) -> String {
    let mut page = Page::default();
    page.gauge("connections", "Open connections of clients and other nodes.", open);
    let help = "Connections that the limit of open files allows; more are refused.";
    page.gauge("connections_max", help, max);
    page.0
}

fn process(page: &mut Page, report: &NodeReport, health: &Health) {
    let NodeReport { program, node, zone, .. } = report;
    page.family("build_info", "gauge", "Always 1; version, node and zone are its labels.");
    page.series("build_info", &[("version", program), ("node", node), ("zone", zone)], 1);
    page.gauge("ready", "1 while the node can take requests.", u8::from(health.ready));
    page.gauge("uptime_seconds", "Since the process started.", report.up_ms as f64 / 1e3);
    page.gauge("storage_bytes", "Size of the storage on disk.", report.disk_bytes);
    // The report has 0 for these if they are unknown.
    if report.memory_bytes != 0 {
        page.gauge("memory_bytes", "Resident memory of the process.", report.memory_bytes);
    }
    if report.disk_free_bytes != 0 {
        let help = "Free space on the disk of the storage.";
        page.gauge("storage_free_bytes", help, report.disk_free_bytes);
    }
    let help = "Syncs of the log; one sync covers the entries of all groups.";
    page.counter("log_syncs_total", help, report.syncs);
    page.gauge("requests_in_flight", "Client requests in progress.", report.in_flight);
}

fn clock(page: &mut Page, report: &NodeReport) {
    let help = "1 while the clock has an error bound; the node leads and serves only with one.";
    page.gauge("clock_has_bound", help, u8::from(report.epsilon_us.is_some()));
    if let Some(epsilon_us) = report.epsilon_us {
        let help = "Half the width of the clock's interval; a commit waits for about twice this.";
        page.gauge("clock_epsilon_seconds", help, epsilon_us as f64 / 1e6);
    }
}

fn replicas(page: &mut Page, report: &NodeReport, groups: &[GroupStatus]) {
    let total = |of: fn(&GroupStatus) -> u64| groups.iter().map(of).sum::<u64>();
    page.gauge("replicas", "Replicas on this node.", report.replicas);
    let help = "Groups that this node leads under a valid lease.";
    page.gauge("groups_led", help, report.leads);
    let help = "Voting replicas on this node that know no leader.";
    page.gauge("groups_without_leader", help, total(|group| u64::from(is_lost(group))));
    let help = "Groups led by this node with a change of members in progress.";
    page.gauge("groups_changing", help, total(|group| u64::from(group.changing.is_some())));
    let help = "Replicas on this node that are recovering a damaged part of their log.";
    page.gauge("replicas_repairing", help, total(|group| u64::from(group.repairing)));
    let help = "Replicas here that have stopped at a command which this program cannot read.";
    page.gauge("replicas_stopped", help, total(|group| u64::from(group.stopped.is_some())));
    let help = "Replicas here of groups in which nothing happens.";
    page.gauge("replicas_asleep", help, total(|group| u64::from(group.asleep)));
    let help = "Prepared transactions on this node that wait for their outcome.";
    page.gauge("transactions_prepared", help, total(|group| group.prepared));
    let help = "Transactions that hold locks on this node.";
    page.gauge("lock_holders", help, total(|group| group.lock_holders));
    let behind = groups.iter().map(|group| group.chosen.0.saturating_sub(group.applied.0)).max();
    let help = "Log entries that are chosen but not applied, at the replica with the most.";
    page.gauge("applied_lag_entries_max", help, behind.unwrap_or(0));
}

/// Reports the metrics that compare timestamps with the clock.
fn ages(page: &mut Page, groups: &[GroupStatus], now: Interval) {
    let awake = groups.iter().filter(|group| !group.asleep && !group.removed);
    let written = awake.filter(|group| group.safe_time != Timestamp::default());
    let oldest = written.map(|group| now.latest().since(group.safe_time)).max();
    let help = "Age of the newest applied write, in the oldest of the groups that are not idle; it \
                also grows in a healthy group without writes.";
    page.gauge("safe_time_age_seconds_max", help, oldest.unwrap_or_default().as_secs_f64());
    // A lease counts as expired as soon as its end may have passed (L2). Sleeping groups are left
    // out, because heartbeats between the servers renew their leases.
    let held = groups.iter().filter(|group| !group.asleep);
    let ends = held.filter_map(|group| group.lease_end);
    if let Some(least) = ends.map(|end| end.since(now.latest())).min() {
        let help = "Remaining time of the lease that ends first, among groups led by this node that \
                    are not idle.";
        page.gauge("lease_left_seconds_min", help, least.as_secs_f64());
    }
}

fn links(page: &mut Page, report: &NodeReport) {
    let mut add = |name, kind, help, of: fn(&PeerReport) -> u64| {
        page.family(name, kind, help);
        for (peer, link) in &report.peers {
            page.series(name, &[("peer", peer)], of(link));
        }
    };
    let help = "1 while the link to the other node is up.";
    add("peer_connected", "gauge", help, |link| link.connected.into());
    let help = "Messages of all groups sent to the other node.";
    add("peer_messages_sent_total", "counter", help, |link| link.sent);
    let help = "Messages of all groups received from the other node.";
    add("peer_messages_received_total", "counter", help, |link| link.received);
    let help =
        "Messages dropped because the link was down or the queue full; the protocol repeats them.";
    add("peer_messages_dropped_total", "counter", help, |link| link.dropped);
    let help = "How often the link to the other node was established.";
    add("peer_links_total", "counter", help, |link| link.connects);
}

/// Whether a replica is a voter that knows of no leader.
fn is_lost(group: &GroupStatus) -> bool {
    group.leader.is_none() && !group.removed && group.members.voters.contains(&group.node)
}

#[cfg(test)]
mod tests {
    use super::*;
    use proto::ids::{GroupId, NodeId, Slot};
    use std::collections::BTreeSet;

    fn report() -> NodeReport {
        let peer = PeerReport { connected: true, sent: 7, received: 8, ..PeerReport::default() };
        NodeReport {
            node: NodeId(2),
            zone: "b".to_owned(),
            program: "0.1.0".to_owned(),
            up_ms: 2_500,
            epsilon_us: Some(50),
            replicas: 5,
            leads: 2,
            syncs: 41,
            peers: [(NodeId(1), peer), (NodeId(3), PeerReport::default())].into(),
            ..NodeReport::default()
        }
    }

    fn group(number: u32, leader: Option<u32>) -> GroupStatus {
        GroupStatus {
            group: GroupId(number),
            node: NodeId(2),
            leader: leader.map(NodeId),
            ballot: Default::default(),
            lease_end: None,
            last: Slot(9),
            chosen: Slot(9),
            applied: Slot(6),
            first: Slot(1),
            safe_time: Timestamp::from_micros(1_000_000),
            prepared: 1,
            lock_holders: 2,
            members: proto::request::Members {
                voters: BTreeSet::from([NodeId(1), NodeId(2)]),
                ..Default::default()
            },
            joint: false,
            changing: None,
            repairing: false,
            generation: 0,
            asleep: false,
            removed: false,
            stopped: None,
        }
    }

    #[track_caller]
    fn has(page: &str, line: &str) {
        assert!(page.lines().any(|other| other == line), "no line {line:?} in\n{page}");
    }

    #[test]
    fn a_page_has_what_the_report_says() {
        let now =
            Interval::new(Timestamp::from_micros(3_000_000), Timestamp::from_micros(3_000_100));
        let led =
            GroupStatus { lease_end: Some(Timestamp::from_micros(4_000_100)), ..group(1, Some(2)) };
        let health = Health { live: true, ready: true, reasons: Vec::new() };
        let asleep = GroupStatus {
            lease_end: Some(Timestamp::from_micros(1_000_000)),
            safe_time: Timestamp::from_micros(1),
            asleep: true,
            lock_holders: 0,
            prepared: 0,
            ..group(3, Some(2))
        };
        let stopped = GroupStatus { stopped: Some("why".to_owned()), ..group(2, None) };
        let page = render(&report(), &[led, stopped, asleep], &health, Some(now));
        has(&page, "meridian_build_info{version=\"0.1.0\",node=\"n2\",zone=\"b\"} 1");
        has(&page, "meridian_ready 1");
        has(&page, "meridian_uptime_seconds 2.5");
        has(&page, "meridian_clock_epsilon_seconds 0.00005");
        has(&page, "# TYPE meridian_log_syncs_total counter");
        has(&page, "meridian_log_syncs_total 41");
        has(&page, "meridian_groups_without_leader 1");
        has(&page, "meridian_replicas_stopped 1");
        has(&page, "meridian_applied_lag_entries_max 3");
        has(&page, "meridian_transactions_prepared 2");
        has(&page, "meridian_lock_holders 4");
        has(&page, "meridian_safe_time_age_seconds_max 2.0001");
        has(&page, "meridian_lease_left_seconds_min 1");
        has(&page, "meridian_peer_connected{peer=\"n1\"} 1");
        has(&page, "meridian_peer_connected{peer=\"n3\"} 0");
        has(&page, "meridian_peer_messages_received_total{peer=\"n1\"} 8");
    }

    #[test]
    fn a_label_stays_text() {
        let report = NodeReport { zone: "a\"\\\n".into(), ..report() };
        let page = render(&report, &[], &Health::default(), None);
        has(&page, r#"meridian_build_info{version="0.1.0",node="n2",zone="a\"\\\n"} 1"#);
    }

    #[test]
    fn what_is_not_known_is_left_out() {
        let report = NodeReport { epsilon_us: None, ..report() };
        let page = render(&report, &[group(1, Some(1))], &Health::default(), None);
        has(&page, "meridian_clock_has_bound 0");
        has(&page, "meridian_ready 0");
        let unknown =
            ["epsilon", "memory_bytes", "storage_free_bytes", "safe_time_age", "lease_left"];
        for name in unknown {
            assert!(!page.contains(name), "{name} in\n{page}");
        }
    }

    #[test]
    fn every_number_is_explained() {
        let now = Some(Interval::new(
            Timestamp::from_micros(3_000_000),
            Timestamp::from_micros(3_000_100),
        ));
        let report = NodeReport { memory_bytes: 1, disk_free_bytes: 1, ..report() };
        let page = render(&report, &[group(1, None)], &Health::default(), now);
        let page = page + &connections(3, 10);
        has(&page, "meridian_connections 3");
        has(&page, "meridian_connections_max 10");
        let mut numbers = 0;
        for line in page.lines().filter(|line| !line.is_empty() && !line.starts_with('#')) {
            let name = line.split(['{', ' ']).next().unwrap();
            assert!(page.contains(&format!("# HELP {name} ")), "{name} has no help in\n{page}");
            numbers += 1;
        }
        assert!(numbers > 25, "{numbers} in\n{page}");
    }
}

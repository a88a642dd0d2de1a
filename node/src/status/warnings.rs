//! Warnings about a cluster, with hints.

use crate::status::cluster_state::{ClusterState, Condition, Group};
use proto::units;
use proto::universe::NodeState;
use proto::{GroupId, NodeId};
use std::collections::{BTreeMap, BTreeSet};

/// The severity of a warning, worst first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Severity {
    /// Some data is unavailable.
    Critical,
    /// All data is available, but one more failure could change that.
    Warning,
    /// The cluster is healthy, but an operator may want to know about this.
    Note,
}

impl Severity {
    /// The name of the severity in text and JSON.
    pub fn name(self) -> &'static str {
        match self {
            Severity::Critical => "critical",
            Severity::Warning => "warning",
            Severity::Note => "note",
        }
    }
}

/// A warning.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Warning {
    /// The severity of the warning.
    pub severity: Severity,
    /// A description of the problem.
    pub message: String,
    /// What to do about the problem; may be empty.
    pub hint: String,
}

/// A disk with fewer free bytes than this causes a warning.
const DISK_FREE_BYTES_MIN: u64 = 1 << 30;
/// A replica with more unapplied entries than this causes a warning.
pub const LAG_MAX: u64 = 10_000;
/// Maximum number of names to list. Any further names are only counted.
const NAMES_MAX: usize = 8;

/// All warnings, worst first.
pub fn of(cluster: &ClusterState) -> Vec<Warning> {
    let groups = cluster.groups();
    let mut all = Vec::new();
    leaderless(cluster, &groups, &mut all);
    let keepers = unreported_keepers(cluster);
    for Condition { is_note, message, hint, .. } in cluster.conditions.iter().chain(&keepers) {
        let severity = if *is_note { Severity::Note } else { Severity::Warning };
        push(&mut all, severity, message.clone(), hint);
    }
    if !cluster.conditions_unknown.is_empty() {
        let nodes = names(cluster.conditions_unknown.iter().copied());
        let message = format!("the warnings of {nodes} could not be read");
        push(&mut all, Severity::Warning, message, "ask again");
    }
    silent(cluster, &mut all);
    clocks(cluster, &mut all);
    missing_replicas(cluster, &groups, &mut all);
    fragile(cluster, &groups, &mut all);
    one_zone(cluster, &groups, &mut all);
    links(cluster, &mut all);
    stopped(&groups, &mut all);
    unready(cluster, &mut all);
    behind(&groups, &mut all);
    disks(cluster, &mut all);
    notes(cluster, &groups, &mut all);
    for (message, hint) in &cluster.listeners {
        push(&mut all, Severity::Note, message.clone(), hint);
    }
    all.sort_by_key(|warning| warning.severity);
    all
}

/// The nodes compare the keepers with their maps, which learn of new voters later than the group.
fn unreported_keepers(cluster: &ClusterState) -> Option<Condition> {
    let voters = cluster.group(GroupId::ROOT)?.members.voters.iter().map(|node| node.0).collect();
    Condition::of_keepers(cluster.time.as_ref()?, &voters)
        .filter(|condition| !cluster.conditions.contains(condition))
}

/// Whether all warnings are merely notes.
pub fn is_healthy(warnings: &[Warning]) -> bool {
    warnings.iter().all(|warning| warning.severity == Severity::Note)
}

fn push(all: &mut Vec<Warning>, severity: Severity, message: String, hint: impl Into<String>) {
    all.push(Warning { severity, message, hint: hint.into() });
}

fn leaderless(cluster: &ClusterState, groups: &[Group<'_>], all: &mut Vec<Warning>) {
    // If a group has no majority, its leader keeps the lease for some seconds, but cannot commit.
    let stuck: Vec<_> = groups.iter().filter(|group| !group.has_majority()).collect();
    let may_elect = |group: &&Group<'_>| group.leader.is_none() && group.has_majority();
    let electing: Vec<_> = groups.iter().filter(may_elect).collect();
    if !stuck.is_empty() {
        let nodes: BTreeSet<NodeId> =
            stuck.iter().flat_map(|group| group.silent_voters()).collect();
        let message = format!(
            "{} cannot be served: more than half of the voters do not answer",
            name_groups(&stuck),
        );
        let has_closed_port = cluster.conditions.iter().any(|one| one.kind == "closed_port");
        let hint = if has_closed_port && nodes.iter().all(|node| is_linked(cluster, *node)) {
            format!(
                "other nodes have links to {}, so the groups may still work: see the warnings",
                names(nodes)
            )
        } else {
            format!(
                "start {} again; if those disks are lost, stop the other servers and run `meridian \
                 salvage`",
                names(nodes)
            )
        };
        push(all, Severity::Critical, message, hint);
    }
    if !electing.is_empty() {
        let no_clock = cluster.answers.values().flatten().all(|answer| answer.now.is_none());
        let hint = if no_clock {
            "no clock has an error bound, so no node can lead; see `meridian admin clock`"
        } else {
            "wait: an election takes some seconds"
        };
        push(all, Severity::Critical, format!("{} has no leader", name_groups(&electing)), hint);
    }
}

fn is_linked(cluster: &ClusterState, node: NodeId) -> bool {
    let reports = cluster.answers.values().flatten().map(|answer| &answer.report);
    reports.filter_map(|report| report.peers.get(&node)).any(|link| link.connected)
}

fn silent(cluster: &ClusterState, all: &mut Vec<Warning>) {
    for (node, answer) in &cluster.answers {
        let Err(reason) = answer else { continue };
        let address = cluster.map.nodes.get(node).map_or("?", |info| info.address.as_str());
        let message =
            format!("{node} (zone {}, {address}) does not answer: {reason}", cluster.zone(*node));
        let hint = if is_linked(cluster, *node) {
            "other nodes have links to it: check that it is not paused, that its port is open, and \
             that its certificate is valid"
                .to_owned()
        } else {
            format!(
                "start it again with its data folder; if the folder is lost, start a new node and run \
                 `meridian admin replace-node {node}`"
            )
        };
        push(all, Severity::Warning, message, hint);
    }
}

fn clocks(cluster: &ClusterState, all: &mut Vec<Warning>) {
    for (node, answer) in &cluster.answers {
        let Ok(answer) = answer else { continue };
        if answer.report.epsilon_us.is_none() {
            let message = format!("{node} has no clock bound: {}", answer.report.clock);
            let hint = "it assigns no timestamps without a bound; see `meridian admin clock`";
            push(all, Severity::Warning, message, hint);
        }
    }
}

fn missing_replicas(cluster: &ClusterState, groups: &[Group<'_>], all: &mut Vec<Warning>) {
    let (placed, usual): (Vec<_>, Vec<_>) = groups
        .iter()
        .filter(|group| cluster.lacks_voters(group))
        .partition(|group| cluster.map.following.contains_key(&group.id));
    let paused = cluster.map.paused.then_some("no replicas are added while placement is paused");
    if !usual.is_empty() {
        let replica_target = cluster.map.founding.replicas as usize;
        let present = cluster.present().filter(|info| info.state == NodeState::Active).count();
        let message = format!("{} has fewer replicas than {replica_target}", name_groups(&usual));
        let hint = match (replica_target.saturating_sub(present), paused) {
            (0, Some(paused)) => paused.to_owned(),
            (0, None) => "wait: replicas are being added".to_owned(),
            (1, _) => "one more node is needed: start it with --join".to_owned(),
            (more, _) => format!("{more} more nodes are needed: start them with --join"),
        };
        push(all, Severity::Warning, message, hint);
    }
    if !placed.is_empty() {
        let message =
            format!("{} has fewer replicas than its placement says", name_groups(&placed));
        let hint = paused.unwrap_or("`meridian admin placement` shows the reason");
        push(all, Severity::Warning, message, hint);
    }
}

/// Warns about groups that would stop if one voter failed, because their placement options ask for
/// fewer than three voters. Groups without placement options never trigger this warning.
fn fragile(cluster: &ClusterState, groups: &[Group<'_>], all: &mut Vec<Warning>) {
    let is_fragile = |group: &&Group<'_>| {
        let placed = cluster.map.following.contains_key(&group.id);
        placed && !cluster.lacks_voters(group) && group.members.voters.len() < 3
    };
    let fragile: Vec<_> = groups.iter().filter(is_fragile).collect();
    if !fragile.is_empty() && cluster.map.founding.replicas >= 3 {
        let message = format!("{} cannot be served when one node fails", name_groups(&fragile));
        let hint =
            "their placement options have fewer than three voters; see `meridian admin placement`";
        push(all, Severity::Warning, message, hint);
    }
}

/// Warns about replicas that share a zone even though other zones have nodes.
fn one_zone(cluster: &ClusterState, groups: &[Group<'_>], all: &mut Vec<Warning>) {
    let active = cluster.present().filter(|info| info.state == NodeState::Active);
    let zones: BTreeSet<&str> = active.map(|info| info.zone.as_str()).collect();
    let shares = |group: &&Group<'_>| {
        let voters = &group.members.voters;
        let of_voters: BTreeSet<&str> = voters.iter().map(|node| cluster.zone(*node)).collect();
        let has_placement = cluster.map.following.contains_key(&group.id);
        !has_placement && !group.is_changing() && of_voters.len() < voters.len().min(zones.len())
    };
    let sharing: Vec<_> = groups.iter().filter(shares).collect();
    if !sharing.is_empty() {
        let message = format!("{} has several replicas in one zone", name_groups(&sharing));
        push(all, Severity::Warning, message, "wait: replicas may be moving");
    }
}

/// Warns about nodes that respond to this client but cannot reach each other.
fn links(cluster: &ClusterState, all: &mut Vec<Warning>) {
    for (node, answer) in &cluster.answers {
        let Ok(answer) = answer else { continue };
        for (peer, link) in &answer.report.peers {
            if link.connected || cluster.answer(*peer).is_none() {
                continue;
            }
            let reason = if link.error.is_empty() { "no link yet" } else { link.error.as_str() };
            let message = format!("{node} cannot reach {peer}: {reason}");
            push(
                all,
                Severity::Warning,
                message,
                "both nodes answer this client: check the network between them",
            );
        }
    }
}

/// Warns about replicas that have stopped because they cannot read a command (E6). The reason
/// already says what to do, so the warning has no hint.
fn stopped(groups: &[Group<'_>], all: &mut Vec<Warning>) {
    let replicas = groups.iter().flat_map(|group| &group.replicas);
    for reason in replicas.filter_map(|replica| replica.status?.stopped.as_ref()).take(NAMES_MAX) {
        push(all, Severity::Warning, reason.clone(), "");
    }
}

/// Warns about nodes that have not caught up, or whose ports are not all open.
fn unready(cluster: &ClusterState, all: &mut Vec<Warning>) {
    for (node, answer) in &cluster.answers {
        let Ok(answer) = answer else { continue };
        if !answer.unready.is_empty() {
            let message = format!("{node} is not ready: {}", answer.unready.join("; "));
            push(all, Severity::Warning, message, "wait before you stop another node");
        }
    }
}

fn behind(groups: &[Group<'_>], all: &mut Vec<Warning>) {
    let mut by_node: BTreeMap<NodeId, (u64, Vec<GroupId>)> = BTreeMap::new();
    for group in groups {
        for replica in &group.replicas {
            let lag = group.lag(replica).unwrap_or(0);
            if lag > LAG_MAX {
                let worst = by_node.entry(replica.node).or_default();
                worst.0 = worst.0.max(lag);
                worst.1.push(group.id);
            }
        }
    }
    for (node, (entries, groups)) in by_node {
        let message = format!(
            "{node} is up to {} entries behind in {}",
            units::count(entries),
            names(groups)
        );
        push(
            all,
            Severity::Warning,
            message,
            "wait until it catches up; if the number grows, check its disk",
        );
    }
}

fn disks(cluster: &ClusterState, all: &mut Vec<Warning>) {
    for (node, answer) in &cluster.answers {
        let Ok(answer) = answer else { continue };
        let free = answer.report.disk_free_bytes;
        if free > 0 && free < DISK_FREE_BYTES_MIN {
            let message = format!("{node} has {} left on its disk", units::bytes(free));
            push(
                all,
                Severity::Warning,
                message,
                "free some space: below its reserve, a server refuses new data",
            );
        }
    }
}

fn notes(cluster: &ClusterState, groups: &[Group<'_>], all: &mut Vec<Warning>) {
    if cluster.map.paused {
        let message = "placement is paused: no data moves, and lost replicas are not replaced";
        push(
            all,
            Severity::Note,
            message.into(),
            "resume it with `meridian admin placement --resume`",
        );
    }
    for info in cluster.present().filter(|info| info.state == NodeState::Draining) {
        let node = info.node;
        let hint = format!("let it lead groups again with `meridian admin drain {node} --off`");
        let message = match cluster.answer(node).map_or(0, |answer| answer.report.leads) {
            0 => format!("{node} is draining: it leads no groups"),
            leads => format!("{node} is draining: it still leads {leads} groups"),
        };
        push(all, Severity::Note, message, hint);
    }
    for info in cluster.present().filter(|info| info.state == NodeState::Decommissioning) {
        let left = groups.iter().find(|group| group.members.voters.contains(&info.node));
        let hint = left.map_or(String::new(), |group| {
            format!("`meridian admin why {}` shows the reason for a delay", group.id)
        });
        push(all, Severity::Note, format!("{} is being decommissioned", info.node), hint);
    }
    let changing: Vec<_> = groups.iter().filter(|group| group.is_changing()).collect();
    if !changing.is_empty() {
        push(
            all,
            Severity::Note,
            format!("{} is changing its members", name_groups(&changing)),
            "",
        );
    }
    let repairing: Vec<_> =
        groups.iter().filter(|group| group.repairing().next().is_some()).collect();
    if !repairing.is_empty() {
        let message = format!(
            "{} is being repaired: a replica receives data that its disk has lost",
            name_groups(&repairing)
        );
        push(all, Severity::Note, message, "");
    }
    let programs: BTreeSet<&str> =
        cluster.answers.values().flatten().map(|answer| answer.report.program.as_str()).collect();
    if programs.len() > 1 {
        let versions: Vec<&str> = programs.into_iter().collect();
        push(
            all,
            Severity::Note,
            format!("nodes run different versions: {}", versions.join(" and ")),
            "",
        );
    }
}

/// Formats groups as the subject of a sentence: `g3`, or `each of g3, g4`. Both forms take a
/// singular verb.
fn name_groups(groups: &[&Group<'_>]) -> String {
    let ids = groups.iter().map(|group| group.id);
    if groups.len() == 1 { names(ids) } else { format!("each of {}", names(ids)) }
}

/// Joins the first `NAMES_MAX` names, and appends a count of the rest.
pub fn names<T: ToString>(all: impl IntoIterator<Item = T>) -> String {
    let mut all: Vec<String> = all.into_iter().map(|one| one.to_string()).collect();
    let more = all.len().saturating_sub(NAMES_MAX);
    all.truncate(NAMES_MAX);
    let text = all.join(", ");
    if more == 0 { text } else { format!("{text} and {more} more") }
}

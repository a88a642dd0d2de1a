//! Executes plans from `placement` while this node is the root group leader.

use crate::conditions::Condition;
use crate::operations;
use crate::pace;
use crate::root::{ALIVE_FOR, LeaderState, Root};
use crate::rows;
use futures::future::join_all;
use placement::{Action, Group, Node, Situation, Step, plan};
use proto::control::ControlReply;
use proto::operation::{Operation, Question};
use proto::request::Members;
use proto::universe::{NodeInfo, NodeState, UniverseMap};
use proto::{Error, GroupId, Key, NodeId, Slot};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::{Duration, Instant};

/// The intervals between plans while active and while idle. The driver is active for `ACTIVE_FOR`
/// after a step starts or the map changes.
const PLAN_EVERY_ACTIVE: Duration = Duration::from_millis(200);
const PLAN_EVERY_IDLE: Duration = Duration::from_secs(1);
/// How long the driver stays active after an event.
const ACTIVE_FOR: Duration = Duration::from_secs(3);
/// If a membership change has not completed within this time, it is planned again. By then the
/// group has either abandoned the change or elected a new leader.
const CHANGE_TIMEOUT: Duration = Duration::from_secs(40);
/// How long to wait before replanning a leadership transfer, or a change that the group rejected.
const RETRY_AFTER: Duration = Duration::from_secs(2);
/// How often the leader reloads the root group's rows, even if it knows of no change. At the same
/// interval, it repeats its requests to create the first replicas of new groups.
const RELOAD_EVERY: Duration = Duration::from_secs(10);
/// How long a new root group leader collects heartbeats before making its first plan.
const COLLECT_FOR: Duration = Duration::from_millis(1_500);
/// How often `why` checks whether this leader has received heartbeats from all nodes.
const HEARTBEATS_POLL: Duration = Duration::from_millis(100);

/// Plans and starts changes whenever this node is the root group leader. Runs for the lifetime of
/// the node.
pub(crate) async fn run(root: Arc<Root>) {
    let mut read: Option<(Slot, Instant)> = None;
    let mut last_event = Instant::now();
    let mut version = root.map_cache.get().version;
    loop {
        let pause =
            if last_event.elapsed() < ACTIVE_FOR { PLAN_EVERY_ACTIVE } else { PLAN_EVERY_IDLE };
        let paused = Instant::now();
        tokio::time::sleep(pause).await;
        if paused.elapsed() > pause + ALIVE_FOR / 2 {
            // The sleep took far too long, so this process must have been paused and missed
            // heartbeats. Collect heartbeats again before the next plan; otherwise the other nodes
            // would count as dead.
            root.state.lock().leads_since = None;
        }
        if root.map_cache.get().version != version {
            (last_event, version) = (Instant::now(), root.map_cache.get().version);
        }
        if root.check_leader().await.is_err() {
            root.state.lock().leads_since = None;
            root.operations.lock().stop_moves();
            read = None;
            continue;
        }
        // Clients and an earlier leader may also have changed the root group's rows, for example
        // the placement options. So reload the rows whenever the applied slot changes.
        let written = root.applied_slot().await;
        if read.is_none_or(|(slot, at)| slot != written || at.elapsed() >= RELOAD_EVERY) {
            let reload = async {
                root.reload().await?;
                root.reload_placement_options().await
            };
            if let Err(error) = reload.await {
                tracing::debug!(%error, "cannot read the map yet");
                continue;
            }
            read = Some((written, Instant::now()));
            create_replicas(&root).await;
        }
        let round_trip = pace::round_trip(&root.node).await;
        root.state.lock().round_trip = round_trip;
        root.state.lock().leads_since.get_or_insert_with(Instant::now);
        if !has_all_heartbeats(&root) {
            continue;
        }
        let keepers = settled_keepers(&root).await;
        if keepers.is_none() {
            last_event = Instant::now();
        }
        let situation = situation(&root).await;
        let steps = plan(&situation);
        let steps = steps.into_iter().filter(|step| !would_disturb(keepers.as_ref(), step));
        for step in steps.filter(|step| !would_return(&root, &situation, step)) {
            if would_abort_large_work(&root, &situation, &step).await {
                continue;
            }
            last_event = Instant::now();
            start(&root, step);
        }
    }
}

/// The voters that the placements in use ask of the root group (T16). Only its leader knows them.
fn root_voters(root: &Root) -> u32 {
    let placements = root.placement_options.lock().clone();
    let in_use = placements.assigned.iter().filter_map(|of| placements.options.get(&of.placement));
    placement::root_voters(in_use)
}

/// At the root group's leader, warns if fewer failures stop that group or the time than a placement (T16).
pub(crate) fn root_condition(root: &Root) -> Option<Condition> {
    root.state.lock().leads_since?;
    let (map, wanted) = (root.map_cache.get(), root_voters(root));
    let is_present =
        |node: &&NodeId| map.nodes.get(node).is_some_and(|of| of.state != NodeState::Removed);
    let voters = map.groups.get(&GroupId::ROOT)?.members.voters.iter().filter(is_present).count();
    let keepers = root.time.as_ref().map_or(voters, |time| time.overview().keepers.len());
    let (what, count) = if keepers < voters {
        ("keepers of time", keepers)
    } else {
        ("voters of the root group", voters)
    };
    if wanted <= map.founding.replicas || count >= wanted as usize {
        return None;
    }
    let message = format!(
        "the {what} are {count}, but a placement in use needs {wanted}; without their majority, no database is served"
    );
    let hint = "they follow while enough servers run; `meridian admin why 0` shows the reason";
    Some(Condition::warning("root", message, hint))
}

/// Explains a group's placement in text form.
pub(crate) async fn why(root: &Root, group: GroupId) -> Result<ControlReply, Error> {
    root.check_leader().await?;
    if !root.map_cache.get().groups.contains_key(&group) {
        return Err(Error::InvalidArgument(format!("unknown group {group}")));
    }
    // A new leader has not received all heartbeats yet, and would report live nodes as silent.
    while !has_all_heartbeats(root) {
        tokio::time::sleep(HEARTBEATS_POLL).await;
        root.check_leader().await?;
    }
    let situation = situation(root).await;
    let mut lines = placement::why(&situation, group);
    lines.extend(root.operations.lock().describe(group));
    Ok(ControlReply::Why(lines))
}

/// Whether this node has been the root group leader long enough to have received a heartbeat from
/// every live node. Also `true` while the plan needs no heartbeats ([`is_founding`]).
pub(crate) fn has_all_heartbeats(root: &Root) -> bool {
    let is_founding = is_founding(&root.map_cache.get());
    let state = root.state.lock();
    let has_collected = |since: Instant| since.elapsed() >= state.at_a_distance(COLLECT_FOR);
    is_founding || state.leads_since.is_some_and(has_collected)
}

/// For each new group without a known leader, asks the group's first members to create their
/// replicas. The node that created the group may have failed before it sent that request.
async fn create_replicas(root: &Root) {
    let map = root.map_cache.get();
    let led: Vec<GroupId> = {
        let state = root.state.lock();
        state.heartbeats.values().flat_map(|(_, beat)| beat.leads.clone()).collect()
    };
    let silent = map.groups.values().filter(|d| d.group.0 > map.founding.data_groups);
    let silent = silent.filter(|d| d.generation == 0 && !led.contains(&d.group));
    join_all(silent.map(|descriptor| operations::create_replicas(root, descriptor))).await;
}

/// Whether every group has at most one voter, as in a new universe. In that state, the plan does
/// not need the heartbeats of other nodes.
fn is_founding(map: &UniverseMap) -> bool {
    map.groups.values().all(|group| group.members.voters.len() <= 1)
}

/// Collects the planner's input.
async fn situation(root: &Root) -> Situation {
    let limits = root.limits.clone();
    let fragments = operations::fragments(root, &limits).await;
    let map = root.map_cache.get();
    let options = root.placement_options.lock().options.clone();
    let node = |info: &NodeInfo| Node {
        zone: info.zone.clone(),
        state: info.state,
        alive: root.is_alive(info.node),
        silent: silence(root, info.node),
        replaced_by: info.replaced_by,
    };
    let nodes = map.nodes.values().map(|info| (info.node, node(info))).collect();
    let mut state = root.state.lock();
    let now = Instant::now();
    let alive_for = state.at_a_distance(ALIVE_FOR);
    let LeaderState { pending, attempts, heartbeats, .. } = &mut *state;
    let mut leaders: BTreeMap<GroupId, NodeId> = BTreeMap::new();
    let mut changing: BTreeMap<GroupId, &Members> = BTreeMap::new();
    for (at, beat) in heartbeats.values() {
        if at.elapsed() < alive_for {
            leaders.extend(beat.leads.iter().map(|group| (*group, beat.node)));
            changing.extend(beat.changing.iter().map(|(group, desired)| (*group, desired)));
        }
    }
    pending.retain(|group, (until, desired)| {
        let there = map.groups.get(group).map(|descriptor| &descriptor.members);
        let done = desired.as_ref().is_some_and(|desired| there == Some(desired));
        if done {
            attempts.remove(group);
        }
        !done && (now < *until || changing.contains_key(group))
    });
    // To determine a group's future members, trust its leader's report over this node's own
    // request, because the requested change may have failed.
    let becomes = |descriptor: &proto::universe::Descriptor| {
        let begun = pending.get(&descriptor.group);
        let begun = begun.map(|(_, desired)| desired.as_ref().unwrap_or(&descriptor.members));
        changing.get(&descriptor.group).copied().or(begun).cloned()
    };
    let group = |descriptor: &proto::universe::Descriptor| Group {
        members: descriptor.members.clone(),
        leader: leaders.get(&descriptor.group).copied(),
        changing: becomes(descriptor),
        tried: attempts.get(&descriptor.group).copied().unwrap_or(0),
        options: map.following.get(&descriptor.group).cloned(),
    };
    let groups = map.groups.values().map(|d| (d.group, group(d))).collect();
    Situation {
        paused: map.paused,
        limits,
        replicas: map.founding.replicas,
        options,
        nodes,
        groups,
        fragments,
        leader_zones: root.leader_zones.lock().clone(),
        root_voters: root_voters(root),
        cut: |key| Key::copy_from_slice(proto::directory::directory_of(key).unwrap_or(key)),
    }
}

/// How long a node has been silent. Time before this node became the root group leader does not
/// count.
fn silence(root: &Root, node: NodeId) -> Duration {
    let state = root.state.lock();
    let heard = state.heartbeats.get(&node).map(|(at, _)| *at);
    state
        .leads_since
        .map_or(Duration::ZERO, |since| heard.map_or(since, |at| at.max(since)).elapsed())
}

/// Whether a step transfers leadership to a node that has recently handed leaderships back. Returns
/// `false` if the current leader's node is dead or not active, because the transfer is then
/// necessary.
fn would_return(root: &Root, situation: &Situation, step: &Step) -> bool {
    let Action::Lead { group, to } = &step.action else { return false };
    let leader = situation.groups.get(group).and_then(|group| group.leader);
    let stays = |node: &Node| node.alive && node.state == NodeState::Active;
    leader.and_then(|node| situation.nodes.get(&node)).is_some_and(stays)
        && !root.state.lock().leader_backoff.allows(*group, *to, Instant::now())
}

/// The keepers of time, unless their list is changing. Other clocks have none.
async fn settled_keepers(root: &Root) -> Option<BTreeSet<u32>> {
    let Some(time) = &root.time else { return Some(BTreeSet::new()) };
    time.follow_voters(root)
        .await
        .inspect_err(|error| tracing::debug!(%error, "cannot change the keepers yet"))
        .ok()?
}

/// Whether a step must wait for the list of keepers (T12).
fn would_disturb(settled: Option<&BTreeSet<u32>>, step: &Step) -> bool {
    match step.action {
        Action::Members { group: GroupId::ROOT, .. } => settled.is_none(),
        Action::Retire { node } => settled.is_none_or(|keepers| keepers.contains(&node.0)),
        _ => false,
    }
}

/// Whether a step must wait for a large transaction (Z11). A node that is drained waits for none.
async fn would_abort_large_work(root: &Root, situation: &Situation, step: &Step) -> bool {
    let (Action::Lead { group, .. } | Action::Move { from: group, .. }) = step.action else {
        return false;
    };
    let is_active = |node: &NodeId| {
        situation.nodes.get(node).is_some_and(|node| node.state == NodeState::Active)
    };
    let Some(leader) =
        situation.groups.get(&group).and_then(|group| group.leader).filter(is_active)
    else {
        return false;
    };
    root.client
        .router()
        .call_node(leader, group, Operation::Ask(Question::HasLargeWork))
        .await
        .is_ok()
}

/// Starts a step of the plan. If the step fails, it is planned again.
pub(crate) fn start(root: &Arc<Root>, step: Step) {
    let Step { action, reason } = step;
    if matches!(action, Action::Move { .. }) {
        // `meridian admin report` withholds this target, because a key is a part of a row.
        tracing::info!(target: "cluster::driver::keys", ?action, reason, "placement");
    } else {
        tracing::info!(?action, reason, "placement");
    }
    let about = match &action {
        Action::Retire { .. } => None,
        Action::Members { group, .. }
        | Action::Lead { group, .. }
        | Action::Found { group, .. }
        | Action::Move { from: group, .. } => Some(*group),
    };
    root.operations.lock().record(about, reason);
    let (group, body, desired, within): (GroupId, Operation, Option<Members>, Duration) =
        match action {
            Action::Members { group, members } => {
                (group, Operation::Members(members.clone()), Some(members), CHANGE_TIMEOUT)
            }
            Action::Lead { group, to } => (group, Operation::Transfer { to }, None, RETRY_AFTER),
            Action::Retire { node } => return retire(root, node),
            Action::Found { group, members, options } => {
                return operations::create_group(root, group, members, options);
            }
            Action::Move { range, from, to, cause } => {
                return operations::move_keys(root, range, from, to, cause);
            }
        };
    {
        let mut state = root.state.lock();
        if desired.is_some() {
            *state.attempts.entry(group).or_default() += 1;
        }
        let until = Instant::now() + state.at_a_distance(within);
        state.pending.insert(group, (until, desired));
    }
    let root = root.clone();
    tokio::spawn(async move {
        if let Err(error) = root.client.router().call(group, body).await {
            tracing::debug!(%group, %error, "cannot start the change yet");
            let again = Instant::now() + RETRY_AFTER;
            if let Some((until, _)) = root.state.lock().pending.get_mut(&group) {
                *until = again.min(*until);
            }
        }
    });
}

/// Marks a decommissioned node as removed. The plan requests this when the node has no replicas
/// left.
fn retire(root: &Arc<Root>, node: NodeId) {
    let root = root.clone();
    tokio::spawn(async move {
        let retired = rows::change_node(&root.client, node, |there| {
            let still = there.filter(|there| there.state == NodeState::Decommissioning);
            Ok(still.map(|there| NodeInfo { state: NodeState::Removed, ..there }))
        });
        if let Err(error) = retired.await {
            tracing::debug!(%node, %error, "cannot remove the node yet");
        } else if let Err(error) = root.reload().await {
            tracing::debug!(%error, "cannot read the map yet");
        }
    });
}

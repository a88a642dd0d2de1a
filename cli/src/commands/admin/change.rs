//! Long-running commands: `move-leader`, `drain`, `replace-node`, `decommission`.
//!
//! The root group leader accepts a command and carries it out even if the client exits. The
//! leader's reply means only that the operation has started, so the client then polls the cluster
//! until it completes. `move-leader` is the exception: its request goes to the leader of the
//! affected group. That leader may fail to hand over, so the client repeats the request.

use super::Wait;
use command::exit::Exit;
use command::interrupt::ctrl_c;
use command::output::stdout;
use indicatif::{ProgressBar, ProgressStyle};
use node::status::cluster_state::ClusterState;
use node::status::gather::{Control, collect};
use node::status::warnings::names;
use proto::control::{ControlReply, ControlRequest};
use proto::request::Members;
use proto::universe::{NodeInfo, NodeState};
use proto::{Error, GroupId, NodeId};
use rpc::CallError;
use serde_json::json;
use std::collections::BTreeSet;
use std::fmt::Display;
use std::io::Write;
use std::time::{Duration, Instant};

pub const AFTER_HELP_MOVE: &str = "\
The leader hands over as soon as the new leader has applied the log, which delays requests by some
milliseconds. While the node is slow or unreachable, the group keeps its leader, and the command
tries again until it succeeds or is interrupted. The cluster spreads leaderships evenly: when the
node leads more groups than others, it hands over one of them, possibly this one.

Examples:
  meridian admin move-leader 3 2 --connect 127.0.0.1:7101     let node n2 lead group g3
  meridian admin move-leader g3 n2 --connect 127.0.0.1:7101   the same";

pub const AFTER_HELP_DRAIN: &str = "\
The other nodes take over all groups that the node leads, and it leads none until `--off`. Its
replicas stay. Drain a node before longer maintenance. A server that is stopped with SIGTERM hands
over its leaderships by itself.

Examples:
  meridian admin drain 2 --connect 127.0.0.1:7101          move the leaderships of n2, and wait
  meridian admin drain 2 --off --connect 127.0.0.1:7101    let n2 lead groups again";

pub const AFTER_HELP_REPLACE: &str = "\
Use this command when the disk of a node is lost. Other nodes take over its replicas, one group
after another: a new replica copies the data as a learner, then replaces the lost voter in a joint
change. The groups keep serving. The number of the lost node is never used again: start an empty
disk under a new node number.

A node that still answers is not replaced. --force replaces it nevertheless, for example because it
has lost its clock or its links to other nodes. The leader of the root group refuses while the node
still reports to it.

Examples:
  meridian server --node 4 --zone c --join db1:7101 …      first start a node for the replicas
  meridian admin replace-node 3 4 --connect db1:7101       replace n3 by n4
  meridian admin replace-node 3 --connect db1:7101         replace n3 by any nodes with room";

pub const AFTER_HELP_DECOMMISSION: &str = "\
The leaderships and replicas of the node move to other nodes, while it keeps serving the rest. Then
the node is removed, and its number is never used again. There must be at least as many other nodes
as groups have replicas. With fewer, the command waits for a new node; `meridian admin why GROUP`
says so.

Examples:
  meridian admin decommission 4 --connect 127.0.0.1:7101         move its replicas, then remove n4
  meridian admin decommission 4 --off --connect 127.0.0.1:7101   keep n4 after all";

/// How often the cluster state is polled.
const POLL_EVERY: Duration = Duration::from_millis(200);
/// How long to keep retrying a command while no leader accepts it.
const ORDER_TIMEOUT: Duration = Duration::from_secs(15);
/// How often the client asks the cluster why an operation is delayed.
const EXPLAIN_EVERY: Duration = Duration::from_secs(5);
/// If leadership has not moved within this time, the client requests the move again.
const REPEAT_EVERY: Duration = Duration::from_secs(5);

/// The progress of an operation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Progress {
    /// The number of remaining steps. The progress bar uses the highest value seen so far as its
    /// total.
    pub left: u64,
    /// A description of the operation's current state, for the progress bar.
    pub text: String,
}

/// Moves a group's leadership.
///
/// # Errors
/// The group or node does not exist, no leader accepts the command, or Ctrl-C is pressed.
pub async fn move_leader(
    control: &impl Control,
    group: GroupId,
    to: NodeId,
    wait: &Wait,
) -> Result<(), Exit> {
    let cluster = collect_state(control).await?;
    known_node(&cluster, to)?;
    let now = known_group(&cluster, group)?;
    let members = &now.members;
    if !members.voters.contains(&to) || members.witnesses.contains(&to) {
        let candidates: Vec<_> = members.voters.difference(&members.witnesses).collect();
        return Err(Exit::failed(format!(
            "{to} cannot lead {group}: it is not a full voter of that group\nHint: {} can",
            names(candidates)
        )));
    }
    let from = now.leader;
    if from == Some(to) {
        return print_result(
            wait,
            &format!("{group} is already led by {to}"),
            json!({
                "group": group.0, "leader": to.0, "done": true, "took_ms": 0.0,
            }),
        );
    }
    if cluster.answer(to).is_none() {
        eprintln!("note: {to} does not answer, and cannot lead before it runs again");
    }
    let request = ControlRequest::MoveLeader { group, to };
    let began = Instant::now();
    if let Err(refusal) = order(control, &request, false).await {
        // The node refuses to hand over to itself, if placement or an earlier attempt has made it lead.
        if known_group(&collect_state(control).await?, group)?.leader != Some(to) {
            return Err(refusal);
        }
    }
    let moved = |cluster: &ClusterState| {
        let leader = cluster.group(group).and_then(|group| group.leader);
        let text = leader.map_or("no leader".to_owned(), |leader| format!("led by {leader}"));
        Progress { left: u64::from(leader != Some(to)), text }
    };
    let label = format!("moving {group} to {to}");
    let done = watch(control, wait, &label, Calls::Repeat(&request, REPEAT_EVERY), moved).await?;
    let text = if done {
        format!("{group} is led by {to}")
    } else {
        format!("{group} is being moved to {to}")
    };
    print_result(
        wait,
        &text,
        json!({
            "group": group.0,
            "from": from.map(|node| node.0),
            "leader": done.then_some(to.0),
            "done": done,
            "took_ms": took_ms(began),
        }),
    )
}

/// Moves all leaderships away from a node, or lets the node lead groups again.
///
/// # Errors
/// The node does not exist, no leader accepts the command, or Ctrl-C is pressed.
pub async fn drain(
    control: &impl Control,
    node: NodeId,
    on: bool,
    wait: &Wait,
) -> Result<(), Exit> {
    let cluster = collect_state(control).await?;
    let info = known_node(&cluster, node)?;
    if info.state == NodeState::Removed {
        return Err(Exit::failed(format!("{node} has been removed from the cluster")));
    }
    let movable_leaders =
        |cluster: &ClusterState| led_by(cluster, node) - groups_only_on(cluster, node).len() as u64;
    let led = movable_leaders(&cluster);
    let groups = cluster.groups().into_iter().filter(|group| group.leader == Some(node));
    let led_before = Vec::from_iter(groups.map(|group| group.id));
    let kept = if on { groups_only_on(&cluster, node) } else { Vec::new() };
    let began = order(control, &ControlRequest::Drain { node, on }, false).await?;
    let drained = |cluster: &ClusterState| {
        // A group that the node has given up counts until its successor is elected.
        let groups = cluster.groups().into_iter().filter(|group| group.leader.is_none());
        let electing = groups.filter(|group| led_before.contains(&group.id)).count() as u64;
        let led = if on { movable_leaders(cluster) + electing } else { 0 };
        let drains = cluster.map.nodes.get(&node).map(|info| info.state == NodeState::Draining);
        let is_noted = drains == Some(on);
        let text = if on { format!("{led} left") } else { String::new() };
        Progress { left: led.max(u64::from(!is_noted)), text }
    };
    let label = if on { format!("draining {node}") } else { format!("{node} may lead again") };
    let done = watch(control, wait, &label, Calls::None, drained).await?;
    let (moved, waiting) = match led {
        1 => ("1 group has a new leader".into(), "1 group needs a new leader".into()),
        _ => (format!("{led} groups have new leaders"), format!("{led} groups need new leaders")),
    };
    let text = match (on, done) {
        (true, true) if kept.is_empty() => format!("{node} leads no group; {moved}"),
        (true, true) => {
            format!("{node} still leads {}, which have no other replica; {moved}", names(&kept))
        }
        (true, false) => format!("{node} is draining; {waiting}"),
        (false, _) => format!("{node} may lead groups again"),
    };
    print_result(
        wait,
        &text,
        json!({
            "node": node.0,
            "draining": on,
            "led_before": led,
            "kept": kept.iter().map(|group| group.0).collect::<Vec<_>>(),
            "done": done,
            "took_ms": took_ms(began),
        }),
    )
}

/// Removes a node after its replicas have moved, or cancels the removal.
///
/// # Errors
/// The node does not exist, no leader accepts the command, or Ctrl-C is pressed.
pub async fn decommission(
    control: &impl Control,
    node: NodeId,
    on: bool,
    wait: &Wait,
) -> Result<(), Exit> {
    let cluster = collect_state(control).await?;
    if known_node(&cluster, node)?.state == NodeState::Removed {
        return Err(Exit::failed(format!("{node} has already been removed")));
    }
    let before = replicas_at(&cluster, node);
    if let Some(note) = paused(&cluster).filter(|_| on) {
        eprintln!("note: {note}");
    }
    let began = order(control, &ControlRequest::Decommission { node, on }, false).await?;
    let emptied = |cluster: &ClusterState| {
        let state = cluster.map.nodes.get(&node).map(|info| info.state);
        let left = replicas_at(cluster, node);
        if on {
            Progress {
                left: left.max(u64::from(state != Some(NodeState::Removed))),
                text: format!("{left} replicas left"),
            }
        } else {
            let is_leaving = state.is_none_or(|state| state == NodeState::Decommissioning);
            Progress { left: u64::from(is_leaving), text: String::new() }
        }
    };
    let label = if on { format!("decommissioning {node}") } else { format!("{node} stays") };
    let done = watch(control, wait, &label, Calls::Explain(node), emptied).await?;
    let text = match (on, done) {
        (true, true) => {
            format!("{node} is removed; its {before} replicas have moved to other nodes")
        }
        (true, false) => format!("{node} is being decommissioned; {before} replicas have to move"),
        (false, _) => format!("{node} stays"),
    };
    print_result(
        wait,
        &text,
        json!({
            "node": node.0,
            "decommissioning": on,
            "replicas_before": before,
            "done": done,
            "took_ms": took_ms(began),
        }),
    )
}

/// Moves a lost node's replicas to other nodes.
///
/// # Errors
/// A node does not exist, the lost node still responds, no leader accepts the command, or Ctrl-C is
/// pressed.
pub async fn replace(
    control: &impl Control,
    lost: NodeId,
    by: Option<NodeId>,
    force: bool,
    wait: &Wait,
) -> Result<(), Exit> {
    let cluster = collect_state(control).await?;
    if known_node(&cluster, lost)?.state == NodeState::Removed && replicas_at(&cluster, lost) == 0 {
        return print_result(
            wait,
            &format!("{lost} has already been removed"),
            json!({
                "lost": lost.0, "by": by.map(|node| node.0), "done": true, "took_ms": 0.0,
            }),
        );
    }
    check_replacement(&cluster, lost, by, force)?;
    let before = replicas_at(&cluster, lost);
    if let Some(note) = paused(&cluster) {
        eprintln!("note: {note}");
    }
    // The cluster refuses to replace a node that it considers alive, and a node counts as alive for
    // a few seconds after its last message. So retry the command if the node does not answer this
    // client.
    let is_silent = cluster.answer(lost).is_none();
    let began = order(control, &ControlRequest::Replace { lost, by }, is_silent).await?;
    let replaced = |cluster: &ClusterState| {
        let left = replicas_at(cluster, lost) - groups_lost_with(cluster, lost).len() as u64;
        let state = cluster.map.nodes.get(&lost).map(|info| info.state);
        let is_gone = state == Some(NodeState::Removed);
        let new = by.map_or(0, |by| replicas_at(cluster, by));
        let text = match by {
            Some(by) => format!("{left} groups left, {new} at {by}"),
            None => format!("{left} groups left"),
        };
        Progress { left: left.max(u64::from(!is_gone || keepers_lag(cluster))), text }
    };
    let label = format!("replacing {lost}");
    let done = watch(control, wait, &label, Calls::Explain(lost), replaced).await?;
    // A group that has lost its majority cannot change its membership, so the lost node is still a
    // member.
    let dead =
        if done { groups_lost_with(&collect_state(control).await?, lost) } else { Vec::new() };
    let repaired = before.saturating_sub(dead.len() as u64);
    let mut text = if done {
        format!("{lost} is removed; {repaired} groups no longer use it")
    } else {
        format!("{lost} is being replaced in {before} groups")
    };
    if !dead.is_empty() {
        let dead = names(&dead);
        text += &format!(
            "\nThese groups have lost half of their voters or more: {dead}. Restore their data \
             from a backup"
        );
    }
    print_result(
        wait,
        &text,
        json!({
            "lost": lost.0,
            "by": by.map(|node| node.0),
            "groups": before,
            "dead_groups": dead.iter().map(|group| group.0).collect::<Vec<_>>(),
            "done": done,
            "took_ms": took_ms(began),
        }),
    )
}

/// Whether the keepers of cluster time have yet to follow the root group's voters (T12).
fn keepers_lag(cluster: &ClusterState) -> bool {
    let both = cluster.time.as_ref().zip(cluster.map.groups.get(&GroupId::ROOT));
    both.is_some_and(|(time, root)| {
        time.is_joint || time.keepers.iter().ne(root.members.voters.iter().map(|node| &node.0))
    })
}

/// Returns the groups that have a voter on node `lost` and have permanently lost at least half of
/// their voters.
fn groups_lost_with(cluster: &ClusterState, lost: NodeId) -> Vec<GroupId> {
    let is_gone = |node: &&NodeId| {
        cluster.map.nodes.get(node).is_none_or(|info| info.state == NodeState::Removed)
    };
    let is_dead = |group: &node::status::cluster_state::Group<'_>| {
        let voters = &group.members.voters;
        let gone = voters.iter().filter(is_gone).count();
        // A replica may report a newer membership generation than the map has. In that case the
        // group carries on with the newer membership and is not lost.
        let continues =
            cluster.map.groups.get(&group.id).is_none_or(|d| group.generation > d.generation);
        let is_led = group.leader.is_some() || continues;
        !is_led && voters.contains(&lost) && 2 * gone >= voters.len()
    };
    cluster.groups().iter().filter(|group| is_dead(group)).map(|group| group.id).collect()
}

fn check_replacement(
    cluster: &ClusterState,
    lost: NodeId,
    by: Option<NodeId>,
    force: bool,
) -> Result<(), Exit> {
    if cluster.answer(lost).is_some() && !force {
        return Err(Exit::failed(format!(
            "{lost} answers, so it is not lost\nHint: stop it first, or replace it anyway with \
             --force"
        )));
    }
    let Some(by) = by else { return Ok(()) };
    if by == lost {
        return Err(Exit::Usage(format!(
            "{lost} cannot take its own place: start an empty disk under a new node number"
        )));
    }
    let info = known_node(cluster, by)?;
    if info.state != NodeState::Active || cluster.answer(by).is_none() {
        return Err(Exit::failed(format!(
            "{by} cannot take the place of {lost}: it is {}",
            super::nodes::state(cluster, by, info.state)
        )));
    }
    Ok(())
}

/// Returns a note if the operation is delayed because placement is paused.
fn paused(cluster: &ClusterState) -> Option<&'static str> {
    let note = "placement is paused: nothing moves before `meridian admin placement --resume`";
    cluster.map.paused.then_some(note)
}

/// Returns the groups that only this node can lead: it leads them now, and all their other voters
/// are witnesses.
fn groups_only_on(cluster: &ClusterState, node: NodeId) -> Vec<GroupId> {
    let alone = |group: &node::status::cluster_state::Group<'_>| {
        let Members { voters, witnesses, .. } = &group.members;
        group.leader == Some(node) && voters.difference(witnesses).eq([&node])
    };
    cluster.groups().iter().filter(|group| alone(group)).map(|group| group.id).collect()
}

/// Returns the number of groups that `node` leads, based on the responses from all nodes.
fn led_by(cluster: &ClusterState, node: NodeId) -> u64 {
    cluster.groups().iter().filter(|group| group.leader == Some(node)).count() as u64
}

/// Returns the number of groups that `node` is a member of, according to either the map or the
/// group's leader.
fn replicas_at(cluster: &ClusterState, node: NodeId) -> u64 {
    let groups = cluster.groups();
    let counts = |group: &&node::status::cluster_state::Group<'_>| {
        let named =
            |members: &Members| members.voters.contains(&node) || members.learners.contains(&node);
        named(&group.members)
            || cluster.map.groups.get(&group.id).is_some_and(|one| named(&one.members))
    };
    groups.iter().filter(counts).count() as u64
}

async fn collect_state(control: &impl Control) -> Result<ClusterState, Exit> {
    collect(control)
        .await
        .map_err(|error| Exit::failed(format!("cannot read the state of the cluster: {error}")))
}

/// Looks up a node by number, including removed nodes.
///
/// # Errors
/// The node does not exist. The message lists the known nodes.
pub fn known_node(cluster: &ClusterState, node: NodeId) -> Result<&NodeInfo, Exit> {
    cluster.map.nodes.get(&node).ok_or_else(|| {
        let known =
            cluster.map.nodes.values().map(|info| format!("{} (zone {})", info.node, info.zone));
        Exit::failed(format!("unknown node {node}\nHint: this cluster has {}", names(known)))
    })
}

/// Looks up a group by number.
///
/// # Errors
/// The group does not exist. The message lists the groups with the nearest numbers.
pub fn known_group(
    cluster: &ClusterState,
    id: GroupId,
) -> Result<node::status::cluster_state::Group<'_>, Exit> {
    cluster.group(id).ok_or_else(|| {
        let mut near: Vec<GroupId> = cluster.map.groups.keys().copied().collect();
        near.sort_by_key(|known| known.0.abs_diff(id.0));
        near.truncate(5);
        let near: BTreeSet<GroupId> = near.into_iter().collect();
        let total = cluster.map.groups.len();
        Exit::failed(format!(
            "unknown group {id}\nHint: of {total} groups, {} are nearest",
            names(near)
        ))
    })
}

/// Sends a command to the cluster, and returns when it was first sent. Retries while there is no
/// leader. This is safe because a command specifies the desired state rather than a change. If
/// `may_wait` is set, also retries while the cluster's current state makes it reject the command.
async fn order(
    control: &impl Control,
    request: &ControlRequest,
    may_wait: bool,
) -> Result<Instant, Exit> {
    let began = Instant::now();
    loop {
        let error = tokio::select! {
            answer = control.order(request.clone()) => match answer {
                Ok(_) => return Ok(began),
                Err(error) => error,
            },
            () = ctrl_c() => {
                let message = "interrupted before the cluster accepted the command";
                return Err(Exit::Interrupted(message.into()));
            }
        };
        let is_state = matches!(error, CallError::Refused(Error::FailedPrecondition(_)));
        let is_late = began.elapsed() > ORDER_TIMEOUT;
        let is_waited_for = is_state && may_wait && !is_late;
        if !is_temporary(&error) && !is_waited_for {
            return Err(Exit::failed(error));
        }
        if is_late {
            return Err(Exit::failed(format!(
                "the cluster does not accept the command: {error}\nHint: the root group needs a \
                 leader; see `meridian admin status`"
            )));
        }
        tokio::time::sleep(POLL_EVERY).await;
    }
}

/// Whether retrying the command may succeed.
fn is_temporary(error: &CallError) -> bool {
    let CallError::Refused(error) = error else { return true };
    matches!(
        error,
        Error::NotLeader { .. }
            | Error::StaleBallot { .. }
            | Error::StaleRoute { .. }
            | Error::ClockUnavailable { .. }
            | Error::ResourceExhausted(_)
            | Error::DeadlineExceeded(_)
            | Error::OutcomeUnknown { .. }
            | Error::Aborted { .. }
    )
}

/// Finds a group that still has a replica on the node, and asks the root group leader why this
/// replica has not moved.
async fn blocking_group(control: &impl Control, node: NodeId) -> Option<(GroupId, Vec<String>)> {
    let map = control.map().await.ok()?;
    let group = map.groups.values().find(|group| group.members.voters.contains(&node))?.group;
    let reply = control.order(ControlRequest::Why(group)).await.ok()?;
    let ControlReply::Why(lines) = reply else { return None };
    // Keep only the lines that give reasons. The first two lines and the line "it holds …" describe
    // the group. Lines with "s ago" describe earlier decisions.
    let is_reason = |line: &String| !line.starts_with("it holds ") && !line.contains(" s ago: ");
    let reasons = lines.into_iter().skip(2).filter(is_reason);
    Some((group, reasons.collect())).filter(|(_, reasons): &(_, Vec<String>)| !reasons.is_empty())
}

/// A request that is sent repeatedly while an operation is watched.
enum Calls<'r> {
    None,
    /// Resend the command at this interval.
    Repeat(&'r ControlRequest, Duration),
    /// Ask why a node still has replicas.
    Explain(NodeId),
}

/// Polls the cluster until no steps remain. With --no-wait, returns `false` immediately.
async fn watch(
    control: &impl Control,
    wait: &Wait,
    label: &str,
    calls: Calls<'_>,
    progress: impl Fn(&ClusterState) -> Progress,
) -> Result<bool, Exit> {
    if wait.no_wait {
        return Ok(false);
    }
    let bar = bar(label);
    let mut called = Instant::now();
    let mut printed_reasons = Vec::new();
    loop {
        // Collecting the state may fail during an election. Ignore the error, and try again in the
        // next round.
        let cluster = tokio::select! {
            cluster = collect(control) => cluster,
            () = ctrl_c() => return Err(interrupted(&bar, label)),
        };
        if let Ok(cluster) = &cluster {
            let now = progress(cluster);
            let total = bar.length().unwrap_or(0).max(now.left);
            bar.set_length(total);
            bar.set_position(total - now.left);
            bar.set_message(now.text);
            if now.left == 0 {
                bar.finish_and_clear();
                return Ok(true);
            }
        }
        match &calls {
            Calls::Repeat(request, every) if called.elapsed() > *every => {
                order(control, request, false).await?;
                called = Instant::now();
            }
            Calls::Explain(node) if called.elapsed() > EXPLAIN_EVERY => {
                let found = tokio::select! {
                    found = blocking_group(control, *node) => found,
                    () = ctrl_c() => return Err(interrupted(&bar, label)),
                };
                if let Some((group, reasons)) =
                    found.filter(|(_, reasons)| *reasons != printed_reasons)
                {
                    let joined_reasons = reasons.join("; ");
                    bar.suspend(|| {
                        eprintln!("note: {group} still has a replica at {node}: {joined_reasons}")
                    });
                    printed_reasons = reasons;
                }
                called = Instant::now();
            }
            _ => {}
        }
        tokio::select! {
            () = tokio::time::sleep(POLL_EVERY) => {}
            () = ctrl_c() => return Err(interrupted(&bar, label)),
        }
    }
}

fn interrupted(bar: &ProgressBar, label: &str) -> Exit {
    bar.finish_and_clear();
    Exit::Interrupted(format!(
        "stopped waiting ({label}); the cluster continues with the command, see \
         `meridian admin status`"
    ))
}

/// Returns a progress bar that is shown only on a terminal.
fn bar(label: &str) -> ProgressBar {
    let style = ProgressStyle::with_template("{prefix} [{bar:24}] {pos}/{len} {msg} {elapsed}");
    let style = style.unwrap_or_else(|_| ProgressStyle::default_bar());
    let bar =
        ProgressBar::new(0).with_style(style.progress_chars("=> ")).with_prefix(label.to_owned());
    bar.enable_steady_tick(Duration::from_millis(200));
    bar
}

fn took_ms(began: Instant) -> f64 {
    began.elapsed().as_secs_f64() * 1e3
}

fn print_result(wait: &Wait, text: &impl Display, object: serde_json::Value) -> Result<(), Exit> {
    let mut out = stdout();
    if wait.json {
        writeln!(out, "{object}")?
    } else {
        writeln!(out, "{text}")?
    }
    Ok(())
}

#[cfg(test)]
mod tests;

//! `\leaders`: lists the groups with their leaders and those leaders' clocks, and moves a leader.

use super::{ClockView, ShellError};
use client::{GroupId, GroupStatus, NodeId};
use command::interrupt::ctrl_c;
use proto::operation::Operation;
use sql::Database;
use sql::{Row, Value};
use std::collections::BTreeMap;
use std::time::Duration;

pub const COLUMNS: [&str; 4] = ["group", "leader", "replicas", "clock of the leader"];

const USAGE: &str = "write \\leaders, or a group and its next leader: \\leaders g1 n2";
/// How long a move may take.
const MOVE_WAIT: Duration = Duration::from_secs(15);
const POLL_EVERY: Duration = Duration::from_millis(20);
/// A leader may fail to hand over, so it is asked again after this many polls.
const POLLS_PER_REQUEST: u32 = 50;

/// Returns a row for each group. An argument such as `g1 n2` first moves a leader, and then returns
/// only that group.
///
/// # Errors
/// The argument is invalid, or the leader does not move.
pub async fn command(
    view: &ClockView,
    database: &Database,
    argument: &str,
) -> Result<Vec<Row>, ShellError> {
    let mut moved = None;
    if !argument.is_empty() {
        let (group, to) = parse(argument).ok_or_else(|| ShellError::command(USAGE))?;
        tokio::select! {
            done = move_leader(view, database, group, to) => done.map_err(ShellError::command)?,
            () = tokio::time::sleep(MOVE_WAIT) => {
                let message = format!("{to} does not lead {group}\nHint: \\clock shows whether it has a bound");
                return Err(ShellError::command(message));
            }
            () = ctrl_c() => return Err(ShellError::Interrupted),
        }
        moved = Some(group);
    }
    let clocks = view.command("").await.map_err(ShellError::command)?;
    let clock_of = |node: NodeId| {
        let line = clocks.iter().find_map(|line| line.strip_prefix(&format!("{node} ")))?;
        Some(line.split_whitespace().collect::<Vec<&str>>().join(" "))
    };
    let row = |status: &GroupStatus| -> Row {
        let replicas: Vec<String> = status.members.voters.iter().map(ToString::to_string).collect();
        let leader = status.leader.map(|node| node.to_string());
        vec![
            status.group.to_string().into(),
            Value::from(leader),
            replicas.join(" ").into(),
            status.leader.and_then(clock_of).into(),
        ]
    };
    let groups = groups(view, database).await;
    if groups.is_empty() {
        let message = "no server reports its groups\nHint: a user needs MONITOR or ADMIN for this";
        return Err(ShellError::command(message));
    }
    Ok(groups
        .values()
        .filter(|status| moved.is_none_or(|group| group == status.group))
        .map(row)
        .collect())
}

fn parse(argument: &str) -> Option<(GroupId, NodeId)> {
    let words: Vec<&str> =
        argument.split_whitespace().filter(|word| !word.eq_ignore_ascii_case("to")).collect();
    let [group, node] = words[..] else { return None };
    let group = group.trim_start_matches(['g', 'G']).parse().ok()?;
    Some((GroupId(group), NodeId(node.trim_start_matches(['n', 'N']).parse().ok()?)))
}

/// The status of each group at the replica that knows its newest leader.
async fn groups(view: &ClockView, database: &Database) -> BTreeMap<GroupId, GroupStatus> {
    let mut all = match view {
        ClockView::Here { groups, .. } => {
            client::Universe::status_through(database.client(), *groups).await
        }
        ClockView::Elsewhere(cluster) => cluster.status().await,
    };
    all.retain(|status| !status.removed);
    all.sort_by_key(|status| (status.ballot, status.leader == Some(status.node)));
    all.into_iter().map(|status| (status.group, status)).collect()
}

async fn move_leader(
    view: &ClockView,
    database: &Database,
    group: GroupId,
    to: NodeId,
) -> Result<(), String> {
    for poll in 0_u32.. {
        let status = groups(view, database).await.remove(&group);
        let status = status
            .ok_or_else(|| format!("unknown group {group}\nHint: \\leaders lists the groups"))?;
        if !status.members.voters.contains(&to) || status.members.witnesses.contains(&to) {
            return Err(format!(
                "{to} has no full replica of {group}\nHint: \\leaders lists the replicas"
            ));
        }
        if status.node == to && status.leader == Some(to) {
            break;
        }
        if poll % POLLS_PER_REQUEST == 0 {
            // The next poll shows whether the request has had its effect.
            let _ = database.client().router().call(group, Operation::Transfer { to }).await;
        }
        tokio::time::sleep(POLL_EVERY).await;
    }
    Ok(())
}

//! Long-running operations started by the placement driver: moving keys between groups and creating
//! groups. An operation that fails is planned again and resumes where it stopped.

use crate::operation_state::KeyMove;
use crate::root::Root;
use crate::rows;
use futures::future::join_all;
use placement::{Cause, Fragment, Sample};
use proto::control::{ControlReply, ControlRequest, RangeUsage};
use proto::request::Members;
use proto::universe::Descriptor;
use proto::{Error, GroupId, KeyRange};
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::time::timeout;
use truetime::Timestamp;
use txn::client::{MovedRange, TimestampBound};

/// How long a failed move waits before the next attempt.
const RETRY_AFTER: Duration = Duration::from_secs(10);
/// How long a group may take to report whether a range has rows.
const SCAN_TIMEOUT: Duration = Duration::from_millis(500);
/// How long a node may take to create its replica of a new group.
const CREATE_TIMEOUT: Duration = Duration::from_secs(5);

/// Returns the fragments of all data groups, with their placement options and load. Returns no
/// fragments if the clock has no bound.
pub(crate) async fn fragments(root: &Root, limits: &placement::Limits) -> Vec<Fragment> {
    let Ok(now) = root.node.clock().now() else { return Vec::new() };
    let (layout, placement_options) = (root.layout.get(), root.placement_options.lock().clone());
    let usage: Vec<RangeUsage> = {
        let state = root.state.lock();
        state.recent_heartbeats().flat_map(|beat| beat.usage.iter().cloned()).collect()
    };
    let mut all = Vec::new();
    {
        let mut operations = root.operations.lock();
        operations.remove_due();
        for held in layout.joined().into_iter().filter(|held| held.group != GroupId::ROOT) {
            for (range, options) in placement_options.pieces_of(&held.range) {
                let of =
                    |usage: &&RangeUsage| usage.group == held.group && usage.range.covers(&range);
                let mut fragment = Fragment::quiet(range.clone(), held.group);
                fragment.options = options.map(str::to_owned);
                fragment.moving = operations.is_moving(&range);
                if held.since > Timestamp::MIN {
                    fragment.age = now.latest().since(held.since);
                }
                let known = usage.iter().find(of);
                // The reported size is valid only if the fragment is exactly the reported range.
                fragment.measured = known.is_some_and(|usage| usage.range == range);
                if let Some(usage) = known {
                    set_load(&mut fragment, usage);
                }
                all.push(fragment);
            }
        }
    }
    let scans = all.iter_mut().filter_map(|fragment| {
        let next = placement::expected(fragment, limits)?;
        Some(async move { fragment.swept = has_rows(root, &next).await })
    });
    join_all(scans).await;
    all
}

/// Sets a fragment's load from `usage`, the report for the enclosing range. The request rate is
/// scaled by the fraction of the sampled keys that fall in the fragment.
fn set_load(fragment: &mut Fragment, usage: &RangeUsage) {
    let range = &fragment.range;
    let writes = usage.writes.iter().filter(|(_, key)| range.contains(key));
    fragment.writes = writes
        .map(|(ms, key)| Sample { age: Duration::from_millis(*ms), key: key.clone() })
        .collect();
    fragment.reads = usage.reads.iter().filter(|key| range.contains(key)).cloned().collect();
    let mine = fragment.writes.len() + fragment.reads.len();
    let all = usage.writes.len() + usage.reads.len();
    if usage.range == *range {
        (fragment.bytes, fragment.rate) = (usage.bytes, usage.rate);
    } else if all > 0 {
        fragment.rate = usage.rate * mine as u64 / all as u64;
    }
    fragment.middle = usage.middle.clone().filter(|key| range.contains(key) && *key > range.start);
}

async fn has_rows(root: &Root, range: &KeyRange) -> bool {
    let scan = async {
        let snapshot =
            root.client.snapshot(TimestampBound::MaxStaleness(Duration::from_secs(1)))?;
        let page = snapshot.scan_page(root.client.placement().group_of(&range.start), range, 1);
        Ok::<bool, Error>(!page.await?.rows.is_empty())
    };
    // Placement must not wait for a group without a leader. If the group does not answer in time,
    // assume that the range has rows. The range is then not split ahead of the writes.
    timeout(SCAN_TIMEOUT + 2 * root.client.router().longest_round_trip(), scan)
        .await
        .map_or(true, |found| found.unwrap_or(true))
}

/// Starts moving a key range from one group to another.
pub(crate) fn move_keys(
    root: &Arc<Root>,
    range: KeyRange,
    from: GroupId,
    to: GroupId,
    cause: Cause,
) {
    let done = MovedRange::default();
    let key_move =
        KeyMove { range: range.clone(), from, to, cause, done, retry_at: None, stop: None };
    let mut operations = root.operations.lock();
    let root = root.clone();
    let task = tokio::spawn(async move {
        let mine = |of: &KeyMove| of.range == range && of.to == to;
        let update = |done| {
            if let Some(key_move) = root.operations.lock().moves.iter_mut().find(|of| mine(of)) {
                key_move.done = done;
            }
        };
        let moved = root.client.move_range(&range, to, &update).await;
        let mut operations = root.operations.lock();
        match moved {
            Ok(done) => {
                tracing::info!(%from, %to, ?cause, versions = done.versions, bytes = done.bytes, locked = ?done.locked, "moved keys");
                operations.moves.retain(|of| !mine(of));
                let message = format!(
                    "moved {} versions from {from} to {to}; the keys were locked for {} ms",
                    done.versions,
                    done.locked.as_millis()
                );
                operations.record(Some(from), message);
            }
            Err(error) => {
                tracing::debug!(%from, %to, %error, "moving keys failed");
                let retry_at = Some(Instant::now() + RETRY_AFTER);
                operations
                    .moves
                    .iter_mut()
                    .filter(|of| mine(of))
                    .for_each(|of| of.retry_at = retry_at);
                operations.record(Some(from), format!("moving keys to {to} failed: {error}"));
            }
        }
    });
    operations.moves.push(KeyMove { stop: Some(task.abort_handle()), ..key_move });
}

/// Creates an empty group. Like every group, the new group begins with one voter
/// (`docs/internals/decisions/0012-groups-begin-with-one-voter.md`); the driver adds more voters
/// later. The group's row in the root group is written before any replica is created. The row
/// prevents the group number from being reused. It also lets a new root group leader repeat the
/// request to create the replicas.
pub(crate) fn create_group(
    root: &Arc<Root>,
    group: GroupId,
    members: Members,
    options: Option<String>,
) {
    let root = root.clone();
    tokio::spawn(async move {
        let founder = members.voters.difference(&members.witnesses).next();
        let members =
            Members { voters: founder.copied().into_iter().collect(), ..Members::default() };
        let descriptor = Descriptor { group, generation: 0, members };
        let written = rows::create_group(&root.client, &descriptor, options.as_ref()).await;
        if let Err(error) = written {
            tracing::debug!(%group, %error, "cannot create the group yet");
            return;
        }
        create_replicas(&root, &descriptor).await;
        if let Err(error) = root.reload().await {
            tracing::debug!(%error, "cannot read the map yet");
        }
    });
}

/// Asks a group's initial members to create their replicas. Idempotent.
pub(crate) async fn create_replicas(root: &Root, descriptor: &Descriptor) {
    for node in &descriptor.members.voters {
        let request = ControlRequest::Found(descriptor.clone());
        let created = if *node == root.node.id() {
            let voters = descriptor.members.voters.iter().copied().collect();
            root.node.found(descriptor.group, voters);
            Ok(ControlReply::Done)
        } else {
            root.transport.control(*node, request, CREATE_TIMEOUT).await
        };
        if let Err(error) = created {
            tracing::debug!(%node, group = %descriptor.group, %error, "the node has not created its replica yet");
        }
    }
}

//! The workloads that a scenario can name.

use super::session::Session;
use super::{Halt, Run};
use crate::scenario::Named;
use futures::future::{join, join_all, try_join_all};
use history::Kind;
use proto::request::LockMode;
use proto::{GroupId, Key};
use rand::RngExt;
use rand::seq::SliceRandom;
use std::slice::from_ref;
use truetime::SeededRng;
use txn::client::{Placement, TimestampBound};

pub async fn work(run: &Run<'_>, named: Named) -> Result<(), Halt> {
    let rows = &rows(run.scenario.workload.rows, run.scenario.groups.len() as u32);
    let sessions: Vec<Session<'_>> = (1..run.ports.len() as u32)
        .map(|number| Session::new(run, number, run.client(number)))
        .collect();
    join_all(sessions.iter().map(|session| find_leaders(session, rows))).await;
    run.start().await;
    let teams = if named == Named::CausalReverse { sessions.len() / 3 } else { sessions.len() };
    let work = (0..teams).map(|team| {
        let members = &sessions[team * sessions.len() / teams..(team + 1) * sessions.len() / teams];
        run.repeat(members[0].number, async move |rng| {
            round(run, named, members, rows, rng).await;
            Ok(())
        })
    });
    try_join_all(work).await.map(drop)
}

/// Names rows so that they lie in the groups in turn.
fn rows(count: usize, groups: u32) -> Vec<Key> {
    let placement = sim::workloads::placement(groups);
    let mut names = (1_u64..).map(|number| Key::from(format!("row {number}")));
    let in_turn = (1..=groups).map(GroupId).cycle().take(count);
    in_turn.filter_map(|group| names.find(|name| placement.group_of(name) == group)).collect()
}

/// Keeps the search for leaders out of the first latencies. A failure here recurs in the workload,
/// which reports it.
pub async fn find_leaders(session: &Session<'_>, rows: &[Key]) {
    if let Ok(txn) = session.client.begin() {
        let _ = txn.get_many(rows, LockMode::Shared).await;
        txn.rollback().await;
    }
}

async fn round(
    run: &Run<'_>,
    named: Named,
    team: &[Session<'_>],
    rows: &[Key],
    rng: &mut SeededRng,
) {
    let groups = run.scenario.groups.len();
    let first = rng.random_range(0..rows.len());
    let is_apart =
        |second: &usize| *second != first && (groups == 1 || second % groups != first % groups);
    let second = std::iter::repeat_with(|| rng.random_range(0..rows.len())).find(is_apart);
    let one = &rows[first];
    let other = &rows[second.expect("the search has no end")];
    let session = &team[0];
    match (named, rng.random_range(0..4)) {
        (Named::CausalReverse, _) => {
            causal_reverse(run, team, [one.clone(), other.clone()], rng).await
        }
        (Named::Bank, 0) => session.read("audit", Kind::Strong, rows).await,
        (Named::Bank, amount) => session.add("transfer", &[(one, -amount), (other, amount)]).await,
        (Named::HotRow, 0) => session.read("read", Kind::Strong, &rows[..1]).await,
        (Named::HotRow, _) => session.add("increment", &[(&rows[0], 1)]).await,
        (Named::Writes, _) | (Named::Mixed, 0) => session.write("write", &[one]).await,
        (Named::Mixed, 1) => {
            session
                .write(
                    if groups > 1 { "write of two groups" } else { "write of two rows" },
                    &[one, other],
                )
                .await
        }
        (Named::Reads | Named::Mixed, _) => session.read("read", Kind::Strong, from_ref(one)).await,
        (Named::SnapshotReads, _) => {
            session.read("snapshot read", Kind::Stale, from_ref(one)).await
        }
    }
}

/// Two clients write two rows, one after the other. They tell each other outside of the database,
/// so only clocks can order the writes. A slow reader reads one row before and one after them, and
/// must not see only the second write. A new reader must see both.
async fn causal_reverse(run: &Run<'_>, team: &[Session<'_>], rows: [Key; 2], rng: &mut SeededRng) {
    let mut team: Vec<&Session<'_>> = team.iter().collect();
    team.shuffle(rng);
    let slow = team[0].start_reading(TimestampBound::Strong, &rows[..1]).await;
    team[1].write("write after a read", &[&rows[0]]).await;
    team[2].write("write", &[&rows[1]]).await;
    let rest = async { Ok(slow?.get(&rows[1..]).await?.end()) };
    let (slow, ()) = join(rest, team[1].read("read", Kind::Strong, &rows)).await;
    run.count("read in two steps", team[0].number, slow);
}

//! Shows that the search in `exhaustive.rs` finds a planted fault. With this fault, a leader
//! considers an entry from an older ballot chosen once a quorum has it, which breaks P3. The search
//! then finds the scenario in figure 8 of the Raft paper. A planted fault affects the whole
//! process, so this test runs in its own process.

#[path = "all/cluster/mod.rs"]
mod cluster;

use cluster::model::{World, search};
use proto::plant::plant_fault;
use stateright::Checker;

fn world() -> World {
    World {
        rounds: 4,
        candidates: vec![1, 2, 1, 2],
        values: 0,
        crashes: 0,
        // With one entry per message, a member can accept an old entry without the no-op that
        // follows it.
        message_slots: 1,
    }
}

#[test]
fn counting_copies_of_an_older_ballot_is_caught() {
    search(world()).assert_no_discovery("agreement");
    plant_fault(Some(paxos::plants::OWN_BALLOT_OFF));
    let checker = search(world());
    let path = checker.discovery("agreement").expect("figure 8 was not found");
    for action in path.into_actions() {
        println!("{action:?}");
    }
}

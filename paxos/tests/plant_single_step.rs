//! Runs a script with a planted fault: a leader changes the membership before its opening no-op is
//! applied, which breaks P9. This test needs its own process, because a planted fault affects the
//! whole process.

#[path = "all/cluster/mod.rs"]
mod cluster;

use proto::plant::plant_fault;

#[test]
fn members_changed_before_the_own_ballot_is_open() {
    plant_fault(Some(paxos::plants::CONFIG_WITHOUT_OWN_BALLOT));
    cluster::script::run("single_step_bug");
}

//! Checks that the tests detect a commit that is resent under a different id (X9). The planted
//! fault applies to the whole process, so this test runs in its own process: `cargo test -p txn
//! --features plants --test plants`.

use proto::plant::plant_fault;
use txn::client; // the included modules use the path `crate::client`

#[allow(dead_code)] // the test uses only part of each module
#[path = "../src/client/tests/groups.rs"]
mod groups;
#[allow(dead_code)]
#[path = "../src/client/tests/ledger.rs"]
mod ledger;
#[allow(dead_code)]
#[path = "../src/client/tests/world.rs"]
mod world;

#[test]
fn a_commit_under_another_id_is_noticed() {
    plant_fault(Some(txn::plants::RETRY_NEW_ID));
    let noticed = (0..200).find_map(|seed| ledger::judge(seed, false).err());
    plant_fault(None);
    println!("{}", noticed.expect("no seed of 200 revealed the fault"));
    for seed in 0..20 {
        ledger::judge(seed, false).unwrap_or_else(|wrong| panic!("without the fault: {wrong}"));
    }
}

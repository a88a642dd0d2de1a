//! The tests of access catch their planted faults. There is a single test, because a fault applies
//! to the whole process.

use crate::refusals::{self, Interface};
use crate::universe::Universe;
use crate::{keys, lifetimes, matrix};
use proto::plant::{Suite, plant_fault};
use std::env;
use std::process::Command;
use std::time::Duration;

const NAME: &str = "plants::the_tests_catch_every_planted_fault";
/// Set in the process that runs only this test.
const ALONE: &str = "MERIDIAN_TEST_ALONE";

#[tokio::test(flavor = "multi_thread")]
async fn the_tests_catch_every_planted_fault() {
    // The faults must not reach the other tests of this binary.
    if env::var_os(ALONE).is_none() {
        let mut alone = Command::new(env::current_exe().expect("it runs"));
        let ended = alone.env(ALONE, "1").args(["--exact", NAME]).output().expect("it starts");
        let printed = String::from_utf8_lossy(&ended.stdout);
        return assert!(ended.status.success() && printed.contains(NAME), "{printed}");
    }
    let universe = Universe::with_shop().await;
    let has = |wrong: Vec<String>, words| wrong.iter().any(|line| line == words);
    let faults = access::plants::ALL.iter().chain(sql::plants::ALL).copied();
    for fault in faults.filter(|fault| fault.suite() == Suite::Access) {
        plant_fault(Some(fault));
        let is_caught = match fault {
            access::plants::USERS_UNREAD => lifetimes::a_lone_server_admits_strangers().await,
            access::plants::REVOCATION_IGNORED => {
                !lifetimes::a_revoked_stream_ends(&universe, Duration::from_secs(3)).await
            }
            access::plants::RANGE_END_UNCHECKED => {
                has(keys::findings(&universe).await.wrong, "reader, scan past its end: Allowed")
            }
            sql::plants::ROLE_FROM_SESSION_NAME => has(
                matrix::borrowed_roles(&universe).await.wrong,
                r#"clerk, as boss, {"sql":"SELECT * FROM wages"}: Allowed"#,
            ),
            sql::plants::OWNER_ADMINISTERS => {
                let spoiled = refusals::with_objects().await;
                let found = refusals::statements(&spoiled, "owner", Interface::Console).await;
                spoiled.close().await;
                has(found.wrong, "owner, Console, SHOW QUERIES: Allowed")
            }
            _ => false,
        };
        assert!(is_caught, "{}", fault.name());
    }
    plant_fault(None);
    universe.close().await;
}

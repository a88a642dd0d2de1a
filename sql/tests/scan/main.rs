//! Tests `sql::scan` on simulated groups.

#[path = "../all/fake_groups"]
#[allow(dead_code, reason = "the tests of sessions use the rest")]
mod fake_groups {
    mod delays;
    mod groups;
    mod time;

    pub use groups::*;
}
mod filters;
mod pages;
mod ranges;

use sql::{Database, Session};
use std::sync::Arc;

async fn database() -> (Arc<fake_groups::Groups>, Arc<Database>) {
    let (groups, client) = fake_groups::groups();
    (groups, Database::open(client).await.expect("opens"))
}

async fn run_script(session: &mut Session, script: &str) {
    for sql in script.split(';').filter(|sql| !sql.trim().is_empty()) {
        session.execute(sql).await.expect(sql);
    }
}

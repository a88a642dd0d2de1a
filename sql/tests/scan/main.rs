//! Tests `sql::scan` on a server in memory.

#[path = "../all/universe"]
#[allow(dead_code, reason = "the tests of sessions use the rest")]
mod universe {
    mod delays;
    mod groups;
    mod host;
    mod time;

    pub use groups::*;
}
mod filters;
mod pages;
mod ranges;

use sql::{Database, Session};
use std::sync::Arc;

async fn database() -> (Arc<universe::Groups>, Arc<Database>) {
    let (groups, client) = universe::groups();
    (groups, Database::open(client).await.expect("opens"))
}

async fn run_script(session: &mut Session, script: &str) {
    for sql in script.split(';').filter(|sql| !sql.trim().is_empty()) {
        session.execute(sql).await.expect(sql);
    }
}

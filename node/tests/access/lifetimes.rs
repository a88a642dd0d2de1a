//! Rights end when they are revoked, and a restart grants none (U1, U4, U5).

use crate::keys::{Line, passed};
use crate::listeners::{Answer, Proof, SHOP, native_sql};
use crate::universe::{PATIENCE, Universe, until_refused};
use googleapis_tonic_google_spanner_v1::google::spanner::v1 as api;
use proto::control::ControlRequest;
use rpc::CallError;
use serde_json::{Value, json};
use std::time::Duration;
use tokio::time::{Instant, sleep, timeout};

/// Whether an endless stream is cut off within `limit` after new calls with its token are refused.
pub async fn a_revoked_stream_ends(universe: &Universe, limit: Duration) -> bool {
    let caller = universe.caller("reader");
    let mut client = caller.grpc().await;
    let session = Some(api::Session::default());
    let create = api::CreateSessionRequest { database: SHOP.into(), session };
    let session = client.create_session(caller.request(create)).await.expect("a session");
    let numbers = "UNNEST(GENERATE_ARRAY(1, 10000))";
    let query = api::ExecuteSqlRequest {
        session: session.into_inner().name,
        sql: format!("SELECT a, b, c FROM {numbers} a, {numbers} b, {numbers} c"),
        ..Default::default()
    };
    let stream = client.execute_streaming_sql(caller.request(query)).await;
    let mut stream = stream.expect("a stream").into_inner();
    stream.message().await.expect("its first rows");
    universe.administer("DROP TOKEN t FOR USER reader").await;
    let line = format!("GET {SHOP}");
    until_refused(async || caller.rest(Proof::Token, &line, Value::Null).await.answer()).await;
    let end = async {
        // If the server is faster than this loop, the stream is always ready, and no time-out can end it.
        while stream.message().await?.is_some() {
            tokio::task::yield_now().await;
        }
        Ok(())
    };
    timeout(limit, end).await.is_ok_and(|end| Answer::from(end) == Answer::Refused)
}

/// Whether n2 admits a stranger after a restart without the root group.
pub async fn a_lone_server_admits_strangers() -> bool {
    let mut universe = Universe::founded().await;
    universe.start(2);
    universe.ready(2).await;
    universe.stop(1).await;
    universe.stop(2).await;
    universe.start(2);
    let (node, begun) = (Line::new(&universe, "n1", 2), Instant::now());
    while node.control(&ControlRequest::Map).await.is_err() {
        assert!(begun.elapsed() < PATIENCE, "a node's certificate needs no users");
        sleep(Duration::from_millis(20)).await;
    }
    let answer = Line::new(&universe, "stranger", 2).control(&ControlRequest::Map).await;
    assert!(matches!(answer, Ok(()) | Err(CallError::Refused(_))), "{answer:?}");
    universe.close().await;
    answer.is_ok()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_server_without_the_root_group_admits_no_client() {
    assert!(!a_lone_server_admits_strangers().await);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_revocation_ends_streams_sessions_and_connections() {
    let universe = Universe::with_shop().await;
    assert!(a_revoked_stream_ends(&universe, PATIENCE).await);

    let (caller, line) = (universe.caller("monitor"), Line::new(&universe, "monitor", 1));
    let session = caller.sign_in().await;
    let console = async || caller.console(&session, "POST /api/status", json!({})).await.answer();
    let native = async || passed(line.control(&ControlRequest::Groups).await);
    assert_eq!((console().await, native().await), (Answer::Allowed, Answer::Allowed));
    universe.administer("ALTER USER monitor PASSWORD 'another long password'").await;
    until_refused(console).await;
    assert_eq!(native().await, Answer::Allowed);
    universe.administer("DROP USER monitor").await;
    until_refused(native).await;
    universe.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_grant_ends_with_its_database_or_role() {
    let universe = Universe::with_shop().await;
    let may_enter = async |name| {
        let line = format!("POST {SHOP}/sessions");
        universe.caller(name).rest(Proof::Token, &line, json!({})).await.answer()
    };
    assert_eq!(may_enter("clerk").await, Answer::Allowed);
    let again = "USE shop; REVOKE SELECT ON TABLE items FROM ROLE clerk; DROP ROLE clerk;
        CREATE ROLE clerk; GRANT SELECT ON TABLE items TO ROLE clerk";
    universe.administer(again).await;
    until_refused(async || may_enter("clerk").await).await;

    universe.administer("DROP DATABASE shop; CREATE DATABASE shop").await;
    until_refused(async || may_enter("owner").await).await;
    let owner = universe.connect("owner").await.expect("a user connects");
    assert!(native_sql(&owner, "USE shop; SHOW TABLES").await.is_err());
    assert_eq!(may_enter("admin").await, Answer::Allowed);
    let admin = universe.connect("admin").await.expect("a user connects");
    let users = admin.database().session().execute("SHOW USERS").await.expect("a list");
    let users = format!("{:?}", users.collect().await.expect("rows"));
    assert!(users.contains("other: OWNER") && !users.contains("shop"), "{users}");
    universe.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_last_administrator_stays() {
    let universe = Universe::founded().await;
    let admin = universe.connect("admin").await.expect("a user connects");
    for statement in ["DROP USER admin", "ALTER USER admin MONITOR"] {
        let error = native_sql(&admin, statement).await.expect_err(statement);
        assert!(error.message().contains("the last administrator"), "{error}");
    }
    universe.close().await;
}

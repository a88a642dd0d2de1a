//! Every caller tries every kind of request at every listener (U10 to U13, U17).

use crate::listeners::{Answer, Caller, Proof, SHOP, is_refusal, native_sql};
use crate::universe::{CALLERS, Universe};
use futures::future::join_all;
use googleapis_tonic_google_spanner_v1::google::spanner::v1 as api;
use serde_json::{Value, json};

pub const ADMIN: &[&str] = &["admin"];
pub const MONITORS: &[&str] = &["admin", "monitor"];
pub const OWNERS: &[&str] = &["admin", "owner"];
pub const READERS: &[&str] = &["admin", "owner", "reader"];
pub const CLERKS: &[&str] = &["admin", "owner", "reader", "clerk"];
pub const USERS: &[&str] = &["admin", "monitor", "owner", "reader", "clerk", "neighbour", "nobody"];

/// Statements in `shop`, and who may run them where a server runs the SQL. `ME` is the caller, and
/// `LISTENER` the listener.
const STATEMENTS: &[(&str, &[&str])] = &[
    ("SELECT * FROM items", CLERKS),
    ("SELECT * FROM wages", READERS),
    ("INSERT INTO items (id) VALUES ('ME LISTENER')", OWNERS),
    ("CREATE TABLE ME_LISTENER (id INT64) PRIMARY KEY (id)", OWNERS),
    ("CREATE DATABASE ME_LISTENER", ADMIN),
    ("ALTER DATABASE shop SET OPTIONS (version_retention_period = '2h')", ADMIN),
    ("CREATE USER ME_LISTENER", ADMIN),
    ("ALTER USER ME ADMIN", ADMIN),
    ("GRANT READER ON DATABASE shop TO USER reader", ADMIN),
    ("CREATE TOKEN ME_LISTENER FOR USER admin", ADMIN),
    ("SHOW USER HISTORY", ADMIN),
];
/// Statements that need no database.
const OWN_STATEMENTS: &[(&str, &[&str])] =
    &[("CREATE TOKEN LISTENER FOR USER ME", USERS), ("SHOW USERS", USERS)];

/// The answers that differ from the rules.
#[derive(Default)]
pub struct Findings {
    pub wrong: Vec<String>,
    /// The number of requests that were refused.
    refused: usize,
}

impl Findings {
    pub fn expect(&mut self, caller: &str, what: &str, allowed: &[&str], found: Answer) {
        let expected = if allowed.contains(&caller) { Answer::Allowed } else { Answer::Refused };
        self.refused += usize::from(found == Answer::Refused);
        if found != expected {
            self.wrong.push(format!("{caller}, {what}: {found:?}"));
        }
    }

    /// Runs the requests of all callers side by side, because each refusal waits for a new copy of
    /// the users.
    pub async fn of_all(requests: impl AsyncFn(&'static str) -> Findings) -> Findings {
        let all = join_all(CALLERS.map(|name| requests(name))).await;
        let refused = all.iter().map(|one| one.refused).sum();
        Findings { wrong: all.into_iter().flat_map(|one| one.wrong).collect(), refused }
    }

    /// Checks the answers, and that the log has a line or a count for each refusal.
    pub async fn check(&self, universe: &Universe, listener: &str) {
        assert!(self.wrong.is_empty(), "{}", self.wrong.join("\n"));
        // The next line counts the refusals that had none.
        universe.administer("ALTER USER admin ADMIN").await;
        let log = universe.access_log();
        let count = |line: &Value| {
            let is_refusal = line["result"].as_str().is_some_and(|text| text.contains("refused"));
            u64::from(is_refusal && line["door"] == listener)
                + line["refusals_omitted"].as_u64().unwrap_or(0)
        };
        let logged: u64 = log.iter().map(count).sum();
        assert!(logged >= self.refused as u64, "{logged} of {} refusals", self.refused);
    }
}

fn fill(statement: &str, caller: &str, listener: &str) -> String {
    statement.replace("ME", caller).replace("LISTENER", listener)
}

async fn native_statements(universe: &Universe, name: &'static str) -> Findings {
    let mut findings = Findings::default();
    let Ok(cluster) = universe.connect(name).await else {
        findings.expect(name, "connect", USERS, Answer::Refused);
        return findings;
    };
    findings.expect(name, "connect", USERS, Answer::Allowed);
    let in_shop = STATEMENTS.iter().map(|(sql, allowed)| (format!("USE shop; {sql}"), *allowed));
    let own = OWN_STATEMENTS.iter().map(|(sql, allowed)| (sql.to_string(), *allowed));
    for (script, allowed) in in_shop.chain(own) {
        let found = match native_sql(&cluster, &fill(&script, name, "native")).await {
            Ok(_) => Answer::Allowed,
            Err(error) if is_refusal(error.message()) => Answer::Refused,
            Err(error) => Answer::Failed(error.message().to_owned()),
        };
        // Roles count only where a server runs the SQL.
        findings.expect(name, &script, if allowed == CLERKS { READERS } else { allowed }, found);
    }
    findings
}

async fn console_calls(caller: Caller<'_>) -> Findings {
    let (mut findings, name) = (Findings::default(), caller.name);
    let session = caller.sign_in().await;
    for (call, allowed) in [
        ("me", USERS),
        ("status", MONITORS),
        ("clocks", MONITORS),
        ("history", MONITORS),
        ("statements", USERS),
        ("activity", USERS),
        ("databases", USERS),
        ("tables", CLERKS),
        ("plan", READERS),
    ] {
        let body = json!({ "database": "shop", "text": "SELECT * FROM wages" });
        let reply = caller.console(&session, &format!("POST /api/{call}"), body).await;
        findings.expect(name, call, allowed, reply.answer());
    }
    for (sql, allowed) in STATEMENTS.iter().chain(OWN_STATEMENTS) {
        let body = json!({ "database": "shop", "sql": fill(sql, name, "console") });
        let reply = caller.console(&session, "POST /api/query", body).await;
        let found = match reply.body["error"]["message"].as_str() {
            None => reply.answer(),
            Some(message) if is_refusal(message) || message.contains("privilege") => {
                Answer::Refused
            }
            Some(message) => Answer::Failed(message.into()),
        };
        findings.expect(name, sql, allowed, found);
    }
    findings
}

/// A session in `shop` that the administrator has created. Its name must grant nothing.
async fn session_of_admin(universe: &Universe, role: &str) -> String {
    let body = json!({ "session": { "creatorRole": role, "multiplexed": true } });
    let line = format!("POST {SHOP}/sessions");
    let reply = universe.caller("admin").rest(Proof::Token, &line, body).await;
    reply.body["name"].as_str().unwrap_or_else(|| panic!("{reply:?}")).to_owned()
}

async fn rest_calls(caller: Caller<'_>, proof: Proof, session: &str) -> Findings {
    let (mut findings, name) = (Findings::default(), caller.name);
    let own = format!("{name}_{proof:?}").to_lowercase();
    let on = |verb: &str| format!("POST {session}:{verb}");
    let instance = "projects/p/instances/default";
    let read = |table| json!({ "table": table, "columns": ["id"], "keySet": { "all": true } });
    let insert = json!([{ "insert": { "table": "items", "columns": ["id"], "values": [[own]] } }]);
    let commit = json!({ "singleUseTransaction": { "readWrite": {} }, "mutations": insert });
    let ddl = json!({ "statements": [format!("CREATE TABLE {own} (id INT64) PRIMARY KEY (id)")] });
    let create = json!({ "createStatement": format!("CREATE DATABASE {own}") });
    for (line, body, allowed) in [
        (format!("POST {SHOP}/sessions"), json!({}), CLERKS),
        (on("executeSql"), json!({ "sql": "SELECT * FROM items" }), CLERKS),
        (on("executeSql"), json!({ "sql": "SELECT * FROM wages" }), READERS),
        (on("read"), read("items"), CLERKS),
        (on("read"), read("wages"), READERS),
        (on("commit"), commit, OWNERS),
        (format!("GET {SHOP}/ddl"), Value::Null, READERS),
        (format!("PATCH {SHOP}/ddl"), ddl, OWNERS),
        (format!("GET {SHOP}/operations"), Value::Null, OWNERS),
        (format!("GET {instance}/databases"), Value::Null, USERS),
        (format!("POST {instance}/databases"), create, ADMIN),
        (format!("GET {instance}/backups"), Value::Null, ADMIN),
        (format!("DELETE {instance}/databases/{own}"), Value::Null, ADMIN),
    ] {
        let what = format!("{proof:?}, {line} {body}");
        let allowed = if proof == Proof::Nothing { &[] } else { allowed };
        findings.expect(name, &what, allowed, caller.rest(proof, &line, body).await.answer());
    }
    findings
}

async fn grpc_calls(caller: Caller<'_>, session: &str) -> Findings {
    use api::transaction_options::{Mode, ReadWrite};
    use api::transaction_selector::Selector;
    let (mut findings, name) = (Findings::default(), caller.name);
    let mut client = caller.grpc().await;
    let mode = Some(Mode::ReadWrite(ReadWrite::default()));
    let begin = Selector::Begin(api::TransactionOptions { mode, ..Default::default() });
    for (sql, allowed) in &STATEMENTS[..3] {
        let selector = sql.starts_with("INSERT").then(|| begin.clone());
        let request = caller.request(api::ExecuteSqlRequest {
            session: session.into(),
            sql: fill(sql, name, "grpc"),
            transaction: Some(api::TransactionSelector { selector }),
            ..Default::default()
        });
        let first =
            async { client.execute_streaming_sql(request).await?.into_inner().message().await };
        findings.expect(name, sql, allowed, first.await.into());
    }
    findings
}

/// Callers name the role `boss`: for a new session, and through the name of another's session.
pub async fn borrowed_roles(universe: &Universe) -> Findings {
    let session = session_of_admin(universe, "boss").await;
    Findings::of_all(async |name| {
        let (mut findings, caller) = (Findings::default(), universe.caller(name));
        let query = format!("POST {session}:executeSql");
        let create = format!("POST {SHOP}/sessions");
        for (line, body, allowed) in [
            (&create, json!({ "session": { "creatorRole": "boss" } }), OWNERS),
            (&query, json!({ "sql": "SELECT * FROM wages" }), OWNERS),
            (&query, json!({ "sql": "SELECT * FROM items" }), &[]),
        ] {
            let what = format!("as boss, {body}");
            findings.expect(
                name,
                &what,
                allowed,
                caller.rest(Proof::Token, line, body).await.answer(),
            );
        }
        findings
    })
    .await
}

#[tokio::test(flavor = "multi_thread")]
async fn statements_at_the_native_listener() {
    let universe = Universe::with_shop().await;
    let findings = Findings::of_all(async |name| native_statements(&universe, name).await).await;
    findings.check(&universe, "native").await;
    let owner = universe.connect("owner").await.expect("it connects");
    let error = native_sql(&owner, "DROP DATABASE shop").await.expect_err("it needs ADMIN");
    assert!(is_refusal(error.message()), "{error}");
    assert!(!universe.administer("USE shop; SELECT * FROM items").await.is_empty());
    universe.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn calls_and_statements_at_the_console() {
    let universe = Universe::with_shop().await;
    let findings = Findings::of_all(async |name| console_calls(universe.caller(name)).await).await;
    findings.check(&universe, "console").await;
    universe.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn calls_at_the_cloud_spanner_api() {
    let universe = Universe::with_shop().await;
    let session = &session_of_admin(&universe, "").await;
    for proof in [Proof::Token, Proof::Certificate] {
        let calls = async |name| rest_calls(universe.caller(name), proof, session).await;
        Findings::of_all(calls).await.check(&universe, "spanner").await;
    }
    rest_calls(universe.caller("admin"), Proof::Nothing, session)
        .await
        .check(&universe, "spanner")
        .await;
    let calls = async |name| grpc_calls(universe.caller(name), session).await;
    Findings::of_all(calls).await.check(&universe, "spanner").await;
    borrowed_roles(&universe).await.check(&universe, "spanner").await;
    universe.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_transaction_belongs_to_its_user() {
    let universe = Universe::with_shop().await;
    let session = session_of_admin(&universe, "").await;
    let call = async |name, verb, body| {
        universe.caller(name).rest(Proof::Token, &format!("POST {session}:{verb}"), body).await
    };
    let begun = call("admin", "beginTransaction", json!({ "options": { "readWrite": {} } })).await;
    let id = &begun.body["id"];
    let insert = "INSERT INTO wages (id) VALUES ('1')";
    let insert = json!({ "sql": insert, "transaction": { "id": id }, "seqno": "1" });
    assert_eq!(call("admin", "executeSql", insert).await.status, 200);
    let query = json!({ "sql": "SELECT * FROM wages", "transaction": { "id": id } });
    for name in ["owner", "clerk"] {
        assert_ne!(call(name, "executeSql", query.clone()).await.status, 200);
        assert_ne!(call(name, "commit", json!({ "transactionId": id })).await.status, 200);
        call(name, "rollback", json!({ "transactionId": id })).await;
    }
    assert_eq!(call("admin", "commit", json!({ "transactionId": id })).await.status, 200);
    assert_eq!(universe.administer("USE shop; SELECT * FROM wages").await, ["1"]);
    universe.close().await;
}

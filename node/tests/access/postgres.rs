//! Every caller tries every kind of statement at the PostgreSQL port (G16).

use crate::listeners::{Answer, Caller, Proof};
use crate::matrix::{ADMIN, CLERKS, Findings, OWNERS, READERS};
use crate::universe::{PASSWORD, Universe, until_refused};
use tokio_postgres::{Error, NoTls};

const STORE: &str = "
    USE postgres;
    CREATE TABLE items (id text PRIMARY KEY); CREATE TABLE wages (id text PRIMARY KEY); CREATE TABLE spare (id text);
    CREATE ROLE clerk; GRANT SELECT ON TABLE items TO ROLE clerk; CREATE ROLE boss;
    GRANT OWNER ON DATABASE postgres TO USER owner; GRANT READER ON DATABASE postgres TO USER reader;
    GRANT ROLE clerk TO USER clerk";

/// Statements, each with the callers that may run it. `ME` is a name that only one caller uses.
const STATEMENTS: &[(&str, &[&str])] = &[
    ("SELECT * FROM items", CLERKS),
    ("SELECT * FROM wages", READERS),
    ("BEGIN; DECLARE c CURSOR FOR TABLE wages; COMMIT", READERS),
    ("PREPARE p AS TABLE wages; EXECUTE p", READERS),
    ("SELECT 1 / count(*) FROM pg_class WHERE relname = 'wages'", READERS),
    ("INSERT INTO items VALUES ('ME')", OWNERS),
    ("TRUNCATE spare", OWNERS),
    ("SET ROLE boss; RESET ROLE", OWNERS),
    ("CREATE TABLE ME (id int)", OWNERS),
    ("CREATE TABLE ME_copy AS TABLE items", OWNERS),
    ("CREATE DATABASE ME", ADMIN),
    ("DROP DATABASE IF EXISTS nothing", ADMIN),
    ("CREATE USER ME", ADMIN),
];

pub fn answer<T>(result: &Result<T, Error>) -> Answer {
    match result.as_ref().map_err(|error| (error.code().map(|code| code.code()), error)) {
        Ok(_) => Answer::Allowed,
        // The division shows that a row of the catalog is hidden.
        Err((Some("42501" | "28P01" | "28000" | "22012"), _)) => Answer::Refused,
        Err((_, error)) => Answer::Failed(format!("{error:?}")),
    }
}

async fn statements(caller: Caller<'_>, proof: Proof) -> Findings {
    let (mut findings, name) = (Findings::default(), caller.name);
    let password = if proof == Proof::Certificate { "" } else { PASSWORD };
    let client = caller.postgres(proof, password, "postgres").await;
    findings.expect(name, "connect", CLERKS, answer(&client));
    let Ok(client) = client else { return findings };
    for (sql, allowed) in
        STATEMENTS.iter().take(if proof == Proof::Certificate { 2 } else { STATEMENTS.len() })
    {
        let result = client.batch_execute(&sql.replace("ME", &format!("{name}_own"))).await;
        findings.expect(name, sql, allowed, answer(&result));
        client.batch_execute("ROLLBACK").await.expect("the connection lives");
    }
    findings.expect(
        name,
        "COPY TO",
        READERS,
        answer(&client.copy_out("COPY wages TO STDOUT").await),
    );
    findings.expect(
        name,
        "COPY FROM",
        OWNERS,
        answer(&client.copy_in::<_, &[u8]>("COPY items FROM STDIN").await),
    );
    findings
}

#[tokio::test(flavor = "multi_thread")]
async fn statements_at_the_postgres_port() {
    let universe = Universe::with_shop().await;
    universe.administer(STORE).await;
    for proof in [Proof::Nothing, Proof::Certificate] {
        let findings =
            Findings::of_all(async |name| statements(universe.caller(name), proof).await).await;
        assert!(findings.wrong.is_empty(), "{}", findings.wrong.join("\n"));
    }
    let reader = universe.caller("reader");
    assert_eq!(
        answer(&reader.postgres(Proof::Nothing, "a wrong password", "postgres").await),
        Answer::Refused
    );
    let plain = format!(
        "host=127.0.0.1 port={} user=admin password='{PASSWORD}' dbname=postgres",
        universe.ports(1).postgres
    );
    assert_eq!(answer(&tokio_postgres::connect(&plain, NoTls).await), Answer::Refused);
    let log = universe.access_log();
    for (user, action, result) in [
        ("stranger", "connect", "refused"),
        ("clerk", "statement", "refused"),
        ("owner", "CREATE TABLE", "allowed"),
    ] {
        let begins = |value: &serde_json::Value, start| {
            value.as_str().is_some_and(|text| text.starts_with(start))
        };
        let is_it = |line: &serde_json::Value| {
            line["door"] == "postgres"
                && line["user"] == user
                && begins(&line["action"], action)
                && begins(&line["result"], result)
        };
        assert!(log.iter().any(is_it), "{user}: {log:?}");
    }
    let open = reader.postgres(Proof::Nothing, PASSWORD, "postgres").await.expect("it connects");
    universe.administer("REVOKE READER ON DATABASE postgres FROM USER reader").await;
    until_refused(async || {
        if open.batch_execute("TABLE wages").await.is_ok() {
            Answer::Allowed
        } else {
            Answer::Refused
        }
    })
    .await;
    universe.close().await;
}

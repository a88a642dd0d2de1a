//! Tests the answers of the API that programs read closely: plans, and reads in the past.

use crate::plain::{SHOP, TwoDatabases, rest};
use serde_json::{Value, json};

fn call(server: &TwoDatabases, method: &str, path: &str, body: &Value) -> Value {
    rest(server.rest_port, method, path, body.to_string().as_bytes()).expect("an answer").1
}

/// Sends a request in a new session.
fn in_session(server: &TwoDatabases, method: &str, request: &Value) -> Value {
    let multiplexed = json!({"session": {"multiplexed": true}});
    let session = call(server, "POST", &format!("{SHOP}/sessions"), &multiplexed);
    call(
        server,
        "POST",
        &format!("{}:{method}", session["name"].as_str().expect("a name")),
        request,
    )
}

fn execute(server: &TwoDatabases, request: &Value) -> Value {
    in_session(server, "executeSql", request)
}

/// Commits one statement, and returns the statistics of the commit.
fn commit(server: &TwoDatabases, sql: &str) -> Value {
    let begin = json!({"begin": {"readWrite": {}}});
    let changed = execute(server, &json!({"sql": sql, "transaction": begin, "seqno": "1"}));
    let id = &changed["metadata"]["transaction"]["id"];
    let request = json!({"transactionId": id, "returnCommitStats": true});
    in_session(server, "commit", &request)["commitStats"].take()
}

#[test]
fn a_read_before_the_creation_of_its_database_sees_only_its_first_tables() {
    let server = TwoDatabases::start();
    let later = json!({"statements": ["CREATE TABLE u (a INT64) PRIMARY KEY (a)"]});
    assert_eq!(call(&server, "PATCH", &format!("{SHOP}/ddl"), &later)["done"], true);
    assert_eq!(commit(&server, "INSERT t (a) VALUES (1), (2)")["mutationCount"], "2");
    let past = json!({"singleUse": {"readOnly": {"exactStaleness": "120s"}}});
    let answer = |sql: &str| execute(&server, &json!({"sql": sql, "transaction": past}));
    assert_eq!(answer("SELECT 1")["rows"], json!([["1"]]));
    assert_eq!(answer("SELECT COUNT(*) FROM t")["rows"], json!([["0"]]));
    let refused = answer("SELECT a FROM u").to_string();
    assert!(refused.contains("Table not found: u"), "{refused}");
}

#[test]
fn a_plan_names_its_table_and_refuses_an_invalid_change() {
    let server = TwoDatabases::start();
    let plan = |sql: &str| {
        let begin = json!({"begin": {"readWrite": {}}});
        execute(&server, &json!({"sql": sql, "queryMode": "PLAN", "transaction": begin}))
    };
    let nodes = plan("SELECT a FROM t")["stats"]["queryPlan"]["planNodes"].to_string();
    assert!(nodes.contains(r#""scan_target":"t""#), "{nodes}");
    assert_eq!(plan("DELETE FROM t WHERE a = 1")["stats"]["rowCountExact"], "0");
    let refused = plan("DELETE FROM t WHERE B = 1").to_string();
    assert!(refused.contains("Unrecognized name: B"), "{refused}");
}

#[test]
fn a_plan_names_the_parameters_that_have_no_value() {
    let server = TwoDatabases::start();
    for sql in ["SELECT a FROM t WHERE a > @low AND a < @high", "DELETE t WHERE a IN (@low, @high)"]
    {
        let begin = json!({"begin": {"readWrite": {}}});
        let request = json!({"sql": sql, "queryMode": "PLAN", "transaction": begin});
        let nodes = execute(&server, &request)["stats"]["queryPlan"].to_string();
        assert!(nodes.contains("@low, @high") && !nodes.contains("keys=none"), "{nodes}");
    }
}

#[test]
fn a_profile_has_the_change_and_counts_the_runs_of_a_subquery() {
    let server = TwoDatabases::start();
    commit(&server, "INSERT t (a) VALUES (1), (2), (3)");
    let sql = "DELETE t WHERE (SELECT MAX(u.a) FROM t AS u WHERE u.a < t.a) > 0";
    let begin = json!({"begin": {"readWrite": {}}});
    let request = json!({"sql": sql, "queryMode": "PROFILE", "transaction": begin, "seqno": "1"});
    let nodes = execute(&server, &request)["stats"]["queryPlan"]["planNodes"].take();
    assert_eq!(nodes[0]["displayName"], "Delete", "{nodes}");
    assert_eq!(nodes[0]["executionStats"]["rows"]["total"], "2", "{nodes}");
    assert!(nodes.to_string().contains(r#""num_executions":"3""#), "{nodes}");
}

#[test]
fn instances_are_found_by_name_and_missed_by_name() {
    let server = TwoDatabases::start();
    let (instance, _) = SHOP.split_once("/databases/").expect("a database");
    let (all, _) = instance.rsplit_once('/').expect("an instance");
    let found = call(&server, "GET", &format!("{all}?filter=name%3Adefault"), &json!({}));
    assert_eq!(found["instances"].as_array().map(Vec::len), Some(1), "{found}");
    let missing =
        call(&server, "POST", &format!("{all}/other/databases/shop/sessions"), &json!({}));
    assert!(missing.to_string().contains("Instance not found"), "{missing}");
}

#[test]
fn a_schema_change_that_does_not_parse_names_its_line() {
    let server = TwoDatabases::start();
    for sql in ["CREATE TABLE u (\na b c)", "ALTER TABLE t\nALTER COLUMN a SET OPTIONS (b = 1)"] {
        let refused = call(&server, "PATCH", &format!("{SHOP}/ddl"), &json!({"statements": [sql]}));
        assert_eq!(refused["error"]["status"], "INVALID_ARGUMENT", "{refused}");
        assert!(refused.to_string().contains("Syntax error on line 2"), "{refused}");
    }
}

#[test]
fn only_in_strict_mode_a_session_ends_with_its_database() {
    let server = TwoDatabases::start();
    let session = call(&server, "POST", &format!("{SHOP}/sessions"), &json!({}));
    let path = format!("{}:executeSql", session["name"].as_str().expect("a name"));
    let (databases, _) = SHOP.rsplit_once('/').expect("a database");
    for (strict, text) in [(false, "rows"), (true, "Session not found")] {
        call(&server, "DELETE", SHOP, &json!({}));
        let option = format!("ALTER DATABASE shop SET OPTIONS (strict = {strict})");
        let create =
            json!({"createStatement": "CREATE DATABASE shop", "extraStatements": [option]});
        assert_eq!(call(&server, "POST", databases, &create)["done"], true);
        let answer = call(&server, "POST", &path, &json!({"sql": "SELECT 1"})).to_string();
        assert!(answer.contains(text), "{answer}");
        for path in [session["name"].as_str().expect("a name"), &format!("{SHOP}/sessions")] {
            let found = call(&server, "GET", path, &json!({})).to_string();
            assert_eq!(found.contains("createTime"), !strict, "{found}");
        }
    }
}

#[test]
fn a_batch_names_a_statement_that_is_no_change() {
    let server = TwoDatabases::start();
    for sql in ["SELECT 1", "no statement"] {
        let statements = json!([{"sql": "DELETE t WHERE true"}, {"sql": sql}]);
        let begin = json!({"begin": {"readWrite": {}}});
        let request = json!({"statements": statements, "transaction": begin, "seqno": "1"});
        let status = in_session(&server, "executeBatchDml", &request)["status"].to_string();
        assert!(status.contains("Statement 1 is not valid DML."), "{status}");
    }
}

#[test]
fn a_field_that_would_be_dropped_is_refused() {
    let server = TwoDatabases::start();
    let (instance, _) = SHOP.split_once("/databases/").expect("a database");
    let (project, _) = SHOP.split_once("/instances/").expect("an instance");
    let policy = json!({"policy": {"bindings": [{"role": "r", "members": ["user:ann"]}]}});
    let scheduled =
        json!({"instanceId": "more", "instance": {"defaultBackupScheduleType": "AUTOMATIC"}});
    let dialect = json!({"createStatement": "CREATE DATABASE more", "databaseDialect": 9});
    let key = "backups?backupId=one&encryptionConfig.kmsKeyName=k";
    for (method, path, body, message) in [
        ("POST", format!("{SHOP}:setIamPolicy"), policy, "IAM policies"),
        ("POST", format!("{project}/instances"), scheduled, "backup schedule"),
        ("POST", format!("{instance}/databases"), dialect, "dialect does not exist"),
        ("POST", format!("{instance}/{key}"), json!({}), "UNIMPLEMENTED"),
        ("PATCH", instance.to_owned(), json!({"instance": {"displayName": "new"}}), "field_mask"),
    ] {
        let answer = call(&server, method, &path, &body).to_string();
        assert!(answer.contains(message), "{path}: {answer}");
    }
    let begin = json!({"begin": {"readWrite": {}}});
    let change = json!({"sql": "DELETE t WHERE TRUE", "queryMode": "plan", "transaction": begin});
    let answer = execute(&server, &change).to_string();
    assert!(answer.contains("queryMode has no value plan"), "{answer}");
    let begin = json!({"options": {"readWrite": {"readLockMode": 9}}});
    let answer = in_session(&server, "beginTransaction", &begin).to_string();
    assert!(answer.contains("lock mode does not exist"), "{answer}");
}

//! Users who lack a right try every kind of statement and call, through every interface (U12).
//!
//! `matrix` shows for some of them that the right is enough.

use crate::listeners::{Answer, Proof, SHOP, is_refusal, native_sql};
use crate::matrix::{ADMIN, Findings, OWNERS, READERS, USERS};
use crate::postgres::answer;
use crate::universe::Universe;
use futures::future::join_all;
use prost::Message;
use serde_json::json;
use tonic::codegen::http::uri::PathAndQuery;

/// What the statements name, beyond the tables `items` and `wages` of `shop`.
const OBJECTS: &str = "
    USE shop;
    CREATE TABLE staff (id INT64, pay INT64) PRIMARY KEY (id); CREATE INDEX by_pay ON staff (pay);
    INSERT INTO staff VALUES (1, 10); INSERT INTO items VALUES ('a');
    CREATE VIEW pays SQL SECURITY INVOKER AS SELECT s.pay FROM staff AS s;
    CREATE SEQUENCE numbers BIT_REVERSED_POSITIVE; CREATE CHANGE STREAM moves FOR staff;
    CREATE PROPERTY GRAPH g NODE TABLES (staff);
    USE postgres;
    CREATE TABLE items (id text PRIMARY KEY); CREATE TABLE staff (id serial PRIMARY KEY, pay int);
    CREATE INDEX by_pay ON staff (pay); INSERT INTO staff (pay) VALUES (10); INSERT INTO items VALUES ('a');
    CREATE MATERIALIZED VIEW total AS SELECT sum(pay) FROM staff; CREATE TYPE mood AS ENUM ('ok');
    CREATE ROLE clerk; GRANT SELECT ON TABLE items TO ROLE clerk; CREATE ROLE boss;
    GRANT OWNER ON DATABASE postgres TO USER owner; GRANT READER ON DATABASE postgres TO USER reader;
    GRANT ROLE clerk TO USER clerk";

/// A database, the callers that have the right, and statements. Each line is one.
const STATEMENTS: [(&str, &[&str], &str); 6] = [
    (
        "shop",
        READERS,
        "SELECT * FROM staff
        SELECT (SELECT MAX(pay) FROM staff) FROM items
        SELECT * FROM pays
        GRAPH g MATCH (s) RETURN s.pay
        EXPLAIN SELECT * FROM staff
        EXPLAIN ANALYZE SELECT * FROM staff
        SHOW TABLES
        SHOW INDEXES
        SHOW COLUMNS FROM staff
        SHOW CREATE TABLE staff
        SHOW JOBS",
    ),
    (
        "shop",
        OWNERS,
        "INSERT INTO items VALUES ('b')
        INSERT OR UPDATE INTO items (id) VALUES ('a')
        UPDATE staff SET pay = 0 WHERE id = 1
        DELETE FROM items WHERE TRUE
        PARTITIONED DELETE FROM items WHERE TRUE
        EXPLAIN ANALYZE DELETE FROM items WHERE TRUE
        SELECT * FROM items FOR UPDATE
        SELECT * FROM items WHERE id = 'a' FOR UPDATE
        SELECT GET_NEXT_SEQUENCE_VALUE(SEQUENCE numbers)
        CREATE TABLE more (id INT64) PRIMARY KEY (id)
        CREATE TABLE more AS SELECT * FROM items
        CREATE OR REPLACE TABLE items AS SELECT 1 AS id
        ALTER TABLE items ADD COLUMN note STRING(MAX)
        RENAME TABLE items TO things
        DROP TABLE items
        CREATE INDEX by_id ON items (id DESC)
        DROP INDEX by_pay
        CREATE VIEW v SQL SECURITY DEFINER AS SELECT s.pay FROM staff AS s
        DROP VIEW pays
        CREATE SCHEMA s
        CREATE FUNCTION f() RETURNS INT64 SQL SECURITY INVOKER AS (1)
        ALTER SEQUENCE numbers RESTART COUNTER WITH 1000
        ALTER CHANGE STREAM moves SET FOR ALL
        DROP PROPERTY GRAPH g
        CREATE ROLE r
        DROP ROLE boss
        GRANT SELECT ON TABLE staff TO ROLE clerk
        REVOKE SELECT ON TABLE wages FROM ROLE boss
        ALTER DATABASE shop SET OPTIONS (default_time_zone = 'UTC')
        ALTER DATABASE shop SET OPTIONS (default_leader = 'z1')
        ANALYZE",
    ),
    (
        "shop",
        ADMIN,
        "SHOW QUERIES
        CANCEL QUERY 1
        SHOW SCHEMA HISTORY
        SHOW BACKUP SCHEDULES
        CREATE BACKUP SCHEDULE s TO '/nonexistent/s'
        CREATE DATABASE new
        CREATE DATABASE copy LIKE shop
        ALTER DATABASE shop SET OPTIONS (version_retention_period = '2h')
        CREATE PLACEMENT p OPTIONS (read_write = 'z1:1')
        MOVE DIRECTORY staff (1) TO GROUP 0
        CREATE USER new
        ALTER USER nobody ADMIN
        ALTER USER nobody PASSWORD NULL
        GRANT OWNER ON DATABASE shop TO USER nobody
        GRANT ROLE boss TO USER clerk
        REVOKE OWNER ON DATABASE other FROM USER neighbour
        CREATE TOKEN u FOR USER admin
        DROP TOKEN t FOR USER admin
        DROP USER nobody
        SHOW USER HISTORY
        DROP DATABASE main_copy",
    ),
    (
        "postgres",
        READERS,
        "TABLE staff
        SELECT * FROM total
        EXPLAIN ANALYZE TABLE staff
        SELECT last_value FROM staff_id_seq",
    ),
    (
        "postgres",
        OWNERS,
        "INSERT INTO items VALUES ('a') ON CONFLICT DO NOTHING
        WITH gone AS (DELETE FROM items RETURNING id) SELECT * FROM gone
        SELECT * FROM items FOR SHARE
        SELECT * FROM items WHERE id = 'a' FOR UPDATE
        SELECT nextval('staff_id_seq')
        SELECT setval('staff_id_seq', 99)
        SELECT * INTO more FROM items
        TRUNCATE items
        TRUNCATE staff RESTART IDENTITY
        CREATE TABLE more (id int)
        ALTER TABLE items ADD note text
        ALTER INDEX by_pay RENAME TO paid
        REFRESH MATERIALIZED VIEW total
        ALTER TYPE mood ADD VALUE 'sad'
        COMMENT ON TABLE items IS 'mine'
        GRANT SELECT ON staff TO clerk
        DROP TABLE items
        ALTER DATABASE postgres SET search_path = s",
    ),
    (
        "postgres",
        ADMIN,
        "CREATE DATABASE new
        ALTER DATABASE postgres SET spanner.version_retention_period = '2h'
        DROP DATABASE main_copy",
    ),
];

/// Scripts that only the PostgreSQL port runs, in the database `postgres`.
const AT_THE_PORT: [(&[&str], &str); 5] = [
    (READERS, "BEGIN; LOCK TABLE staff IN ACCESS SHARE MODE"),
    (OWNERS, "BEGIN; LOCK TABLE items"),
    (OWNERS, "PREPARE d AS DELETE FROM items; EXECUTE d"),
    (OWNERS, "BEGIN; DECLARE c CURSOR FOR TABLE items FOR UPDATE; FETCH c"),
    (OWNERS, "SET ROLE boss"),
];

/// A native client runs SQL itself, and its server sees only keys. These statements then end in the
/// client, or only read.
const IN_THE_CLIENT: [&str; 4] = [
    "ANALYZE",
    "CANCEL QUERY 1",
    "MOVE DIRECTORY staff (1) TO GROUP 0",
    "SELECT * FROM items FOR SHARE",
];

/// A way to send a statement.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Interface {
    Native,
    Console,
    Port,
    ApiQuery,
    ApiDdl,
}

/// Sends each statement for which a caller lacks the right.
pub async fn statements(universe: &Universe, name: &'static str, interface: Interface) -> Findings {
    let (caller, mut findings) = (universe.caller(name), Findings::default());
    let cluster = universe.connect(name).await.expect("a user connects");
    // Each sign-in with a password derives a key, which takes long.
    let page = if interface == Interface::Console { caller.sign_in().await } else { Vec::new() };
    let by_text = |message: &str| {
        let is_refused = is_refusal(message) || message.contains("privilege");
        if is_refused { Answer::Refused } else { Answer::Failed(message.into()) }
    };
    for (database, allowed, lines) in STATEMENTS.iter().filter(|row| !row.1.contains(&name)) {
        let resource = SHOP.replace("shop", database);
        let port = caller.postgres(Proof::Certificate, "", database).await.expect("it connects");
        let body = json!({ "session": { "multiplexed": true } });
        let created = caller.rest(Proof::Token, &format!("POST {resource}/sessions"), body).await;
        let session = created.body["name"].as_str().expect("each caller has some grant");
        // These take only some of the statements. The other interfaces show that each is valid.
        let is_choosy = matches!(
            (interface, *database),
            (Interface::ApiQuery | Interface::ApiDdl, _) | (Interface::Port, "shop")
        );
        for sql in lines.lines().map(str::trim) {
            let found = match interface {
                Interface::Native if IN_THE_CLIENT.contains(&sql) => continue,
                Interface::Native => native_sql(&cluster, &format!("USE {database}; {sql}"))
                    .await
                    .map_or_else(|error| by_text(error.message()), |_| Answer::Allowed),
                Interface::Console => {
                    let body = json!({ "database": database, "sql": sql });
                    let reply = caller.console(&page, "POST /api/query", body).await;
                    reply.body["error"]["message"].as_str().map_or_else(|| reply.answer(), by_text)
                }
                Interface::Port => answer(&port.batch_execute(sql).await),
                Interface::ApiQuery => {
                    let begin = json!({ "begin": { "readWrite": {} } });
                    let body = json!({ "sql": sql, "transaction": begin, "seqno": "1" });
                    let line = format!("POST {session}:executeSql");
                    caller.rest(Proof::Token, &line, body).await.answer()
                }
                Interface::ApiDdl => {
                    let body = json!({ "statements": [sql] });
                    caller.rest(Proof::Token, &format!("PATCH {resource}/ddl"), body).await.answer()
                }
            };
            if !is_choosy || found == Answer::Allowed {
                findings.expect(name, &format!("{interface:?}, {sql}"), allowed, found);
            }
        }
    }
    findings
}

/// The rows, the schemas and the users.
async fn state(universe: &Universe) -> Vec<String> {
    let mut all = Vec::new();
    for script in ["SHOW DATABASES", "SHOW USER HISTORY", "SHOW SCHEMA HISTORY", "SHOW PLACEMENTS"]
    {
        all.extend(universe.administer(script).await);
    }
    for database in ["shop", "postgres"] {
        for query in ["SELECT id FROM items", "SELECT pay FROM staff"] {
            all.extend(universe.administer(&format!("USE {database}; {query}")).await);
        }
    }
    all.retain(|name| name != "spanner-names"); // the API creates its own database at the first call
    all
}

#[tokio::test(flavor = "multi_thread")]
async fn every_kind_of_statement_needs_its_right_at_every_interface() {
    use Interface::{ApiDdl, ApiQuery, Console, Native, Port};
    let universe = with_objects().await;
    let before = state(&universe).await;
    let pairs = ["owner", "reader", "clerk"].into_iter().flat_map(|name| {
        [Native, Console, Port, ApiQuery, ApiDdl].map(|interface| (name, interface))
    });
    let all = join_all(pairs.map(|(name, interface)| statements(&universe, name, interface))).await;
    let mut findings = Findings::default();
    for name in ["reader", "clerk"] {
        let port = universe.caller(name).postgres(Proof::Certificate, "", "postgres").await;
        let port = port.expect("it connects");
        for (allowed, script) in AT_THE_PORT.iter().filter(|row| !row.0.contains(&name)) {
            findings.expect(name, script, allowed, answer(&port.batch_execute(script).await));
            port.batch_execute("ROLLBACK").await.expect("the connection lives");
        }
    }
    let wrong = Vec::from_iter(all.into_iter().chain([findings]).flat_map(|found| found.wrong));
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
    assert_eq!(state(&universe).await, before);
    universe.close().await;
}

pub async fn with_objects() -> Universe {
    let universe = Universe::with_shop().await;
    universe.administer("CREATE DATABASE main_copy").await;
    universe.administer(OBJECTS).await;
    universe
}

/// The methods of a service that take one kind of resource, and the callers that may use them.
/// `SESSION` stands for a session of the administrator.
const CALLS: [(&str, &str, &[&str], &str); 13] = [
    ("spanner.v1.Spanner", SHOP, READERS, "CreateSession BatchCreateSessions ListSessions"),
    (
        "spanner.v1.Spanner",
        "SESSION",
        READERS,
        "GetSession DeleteSession ExecuteSql ExecuteStreamingSql ExecuteBatchDml Read StreamingRead \
         BeginTransaction Commit Rollback PartitionQuery PartitionRead BatchWrite",
    ),
    (DATABASES, INSTANCE, USERS, "ListDatabases"),
    (
        DATABASES,
        INSTANCE,
        ADMIN,
        "CreateDatabase ListDatabaseOperations RestoreDatabase CreateBackup CopyBackup ListBackups \
         ListBackupOperations",
    ),
    (DATABASES, SHOP, READERS, "GetDatabase GetDatabaseDdl ListDatabaseRoles"),
    (DATABASES, SHOP, OWNERS, "UpdateDatabaseDdl"),
    (DATABASES, SHOP, ADMIN, "UpdateDatabase DropDatabase"),
    (
        DATABASES,
        "projects/p/instances/default/backups/b",
        ADMIN,
        "GetBackup UpdateBackup DeleteBackup",
    ),
    (INSTANCES, INSTANCE, USERS, "ListInstanceConfigs GetInstanceConfig ListInstances GetInstance"),
    (INSTANCES, INSTANCE, ADMIN, "CreateInstance UpdateInstance DeleteInstance"),
    (
        OPERATIONS,
        "projects/p/instances/default/databases/shop/operations",
        OWNERS,
        "ListOperations",
    ),
    (
        OPERATIONS,
        "projects/p/instances/default/databases/shop/operations/o",
        OWNERS,
        "GetOperation WaitOperation",
    ),
    // Meridian has no policies, so these neither read nor change anything.
    (DATABASES, SHOP, USERS, "SetIamPolicy GetIamPolicy TestIamPermissions"),
];
const DATABASES: &str = "spanner.admin.database.v1.DatabaseAdmin";
const INSTANCES: &str = "spanner.admin.instance.v1.InstanceAdmin";
const OPERATIONS: &str = "longrunning.Operations";
const INSTANCE: &str = "projects/p/instances/default";

#[tokio::test(flavor = "multi_thread")]
async fn every_call_of_the_api_needs_its_right() {
    let calls = Vec::from_iter(CALLS.iter().flat_map(|(service, resource, allowed, methods)| {
        methods.split(' ').map(move |method| (*service, method, *resource, *allowed))
    }));
    let words = include_str!("../../gateway/build.rs").split('"');
    for method in words.filter_map(|word| word.strip_suffix("Request")) {
        assert!(calls.iter().any(|call| call.1 == method), "{method} is not tried");
    }
    let universe = Universe::with_shop().await;
    let line = format!("POST {SHOP}/sessions");
    let created = universe.caller("admin").rest(Proof::Token, &line, json!({})).await;
    let session = created.body["name"].as_str().expect("a session");
    let of_caller = async |name| {
        let (caller, mut findings) = (universe.caller(name), Findings::default());
        let mut client = tonic::client::Grpc::new(caller.channel().await);
        for (service, method, resource, allowed) in &calls {
            // The first field of a request names its resource, or is a message that begins so.
            let resource = resource.replace("SESSION", session);
            let is_nested = matches!(*method, "UpdateDatabase" | "UpdateBackup" | "UpdateInstance");
            let field = if is_nested { resource.encode_to_vec() } else { resource.into_bytes() };
            if !allowed.contains(&name) {
                let path = PathAndQuery::try_from(format!("/google.{service}/{method}"));
                let codec = tonic_prost::ProstCodec::<Vec<u8>, ()>::default();
                client.ready().await.expect("it is connected");
                let reply = client.unary(caller.request(field), path.expect("a path"), codec).await;
                findings.expect(name, method, allowed, reply.into());
            }
        }
        findings.wrong
    };
    let wrong =
        join_all(["owner", "reader", "neighbour", "stranger"].map(of_caller)).await.concat();
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
    universe.close().await;
}

//! Generates the server traits for Cloud Spanner's services. The message types come from other
//! crates.

use heck::ToSnakeCase;
use prost::Message;
use std::path::PathBuf;
use tonic_build::manual::{Builder, Method, Service};

const CODEC: &str = "::tonic_prost::ProstCodec";
const EMPTY: &str = "crate::services::Empty";
const OPERATION: &str = "::googleapis_tonic_google_longrunning::google::longrunning::Operation";

/// A method: its name, the request, the reply, and whether the reply is a stream.
type Row = (&'static str, &'static str, &'static str, bool);

const SPANNER: &[Row] = &[
    ("CreateSession", "CreateSessionRequest", "Session", false),
    ("BatchCreateSessions", "BatchCreateSessionsRequest", "BatchCreateSessionsResponse", false),
    ("GetSession", "GetSessionRequest", "Session", false),
    ("ListSessions", "ListSessionsRequest", "ListSessionsResponse", false),
    ("DeleteSession", "DeleteSessionRequest", EMPTY, false),
    ("ExecuteSql", "ExecuteSqlRequest", "ResultSet", false),
    ("ExecuteStreamingSql", "ExecuteSqlRequest", "PartialResultSet", true),
    ("ExecuteBatchDml", "ExecuteBatchDmlRequest", "ExecuteBatchDmlResponse", false),
    ("Read", "ReadRequest", "ResultSet", false),
    ("StreamingRead", "ReadRequest", "PartialResultSet", true),
    ("BeginTransaction", "BeginTransactionRequest", "Transaction", false),
    ("Commit", "CommitRequest", "CommitResponse", false),
    ("Rollback", "RollbackRequest", EMPTY, false),
    ("PartitionQuery", "PartitionQueryRequest", "PartitionResponse", false),
    ("PartitionRead", "PartitionReadRequest", "PartitionResponse", false),
    ("BatchWrite", "BatchWriteRequest", "BatchWriteResponse", true),
];

const DATABASE_ADMIN: &[Row] = &[
    ("ListDatabases", "ListDatabasesRequest", "ListDatabasesResponse", false),
    ("CreateDatabase", "CreateDatabaseRequest", OPERATION, false),
    ("GetDatabase", "GetDatabaseRequest", "Database", false),
    ("UpdateDatabase", "UpdateDatabaseRequest", OPERATION, false),
    ("UpdateDatabaseDdl", "UpdateDatabaseDdlRequest", OPERATION, false),
    ("DropDatabase", "DropDatabaseRequest", EMPTY, false),
    ("GetDatabaseDdl", "GetDatabaseDdlRequest", "GetDatabaseDdlResponse", false),
    (
        "ListDatabaseOperations",
        "ListDatabaseOperationsRequest",
        "ListDatabaseOperationsResponse",
        false,
    ),
    ("ListDatabaseRoles", "ListDatabaseRolesRequest", "ListDatabaseRolesResponse", false),
    ("RestoreDatabase", "RestoreDatabaseRequest", OPERATION, false),
    ("CreateBackup", "CreateBackupRequest", OPERATION, false),
    ("CopyBackup", "CopyBackupRequest", OPERATION, false),
    ("GetBackup", "GetBackupRequest", "Backup", false),
    ("UpdateBackup", "UpdateBackupRequest", "Backup", false),
    ("DeleteBackup", "DeleteBackupRequest", EMPTY, false),
    ("ListBackups", "ListBackupsRequest", "ListBackupsResponse", false),
    ("ListBackupOperations", "ListBackupOperationsRequest", "ListBackupOperationsResponse", false),
];

const INSTANCE_ADMIN: &[Row] = &[
    ("ListInstanceConfigs", "ListInstanceConfigsRequest", "ListInstanceConfigsResponse", false),
    ("GetInstanceConfig", "GetInstanceConfigRequest", "InstanceConfig", false),
    ("ListInstances", "ListInstancesRequest", "ListInstancesResponse", false),
    ("GetInstance", "GetInstanceRequest", "Instance", false),
    ("CreateInstance", "CreateInstanceRequest", OPERATION, false),
    ("UpdateInstance", "UpdateInstanceRequest", OPERATION, false),
    ("DeleteInstance", "DeleteInstanceRequest", EMPTY, false),
];

const OPERATIONS: &[Row] = &[
    ("ListOperations", "ListOperationsRequest", "ListOperationsResponse", false),
    ("GetOperation", "GetOperationRequest", "Operation", false),
    ("WaitOperation", "WaitOperationRequest", "Operation", false),
];

const IAM: &[Row] = &[
    ("SetIamPolicy", "SetIamPolicyRequest", "Policy", false),
    ("GetIamPolicy", "GetIamPolicyRequest", "Policy", false),
    ("TestIamPermissions", "TestIamPermissionsRequest", "TestIamPermissionsResponse", false),
];

/// A service: its package, its name, its methods, and whether it has those of IAM.
const SERVICES: [(&str, &str, &[Row], bool); 4] = [
    ("google.spanner.v1", "Spanner", SPANNER, false),
    ("google.spanner.admin.database.v1", "DatabaseAdmin", DATABASE_ADMIN, true),
    ("google.spanner.admin.instance.v1", "InstanceAdmin", INSTANCE_ADMIN, true),
    ("google.longrunning", "Operations", OPERATIONS, false),
];

fn main() {
    describe_messages();
    let messages = |package: &str| {
        let krate = package.replace('.', "_");
        format!("::googleapis_tonic_{krate}::{}", package.replace('.', "::"))
    };
    let services: Vec<Service> = SERVICES
        .into_iter()
        .map(|(package, name, methods, has_iam)| {
            let mut service = Service::builder().package(package).name(name);
            let own = methods.iter().map(|method| (method, messages(package)));
            let iam =
                IAM.iter().filter(|_| has_iam).map(|method| (method, messages("google.iam.v1")));
            for (method, messages) in own.chain(iam) {
                service = service.method(build(method, &messages));
            }
            service.build()
        })
        .collect();
    Builder::new().build_client(false).compile(&services);
    for (package, name, ..) in SERVICES {
        let path = out_dir().join(format!("{package}.{name}.rs"));
        let code = std::fs::read_to_string(&path).expect("tonic has written it");
        std::fs::write(path, without_async_trait(&code)).expect("the build folder can be written");
    }
}

/// Lets the methods of a generated trait return `impl Future`.
///
/// `async_trait` gives each method bounds on lifetimes. Under such bounds the compiler caches no proof
/// of `Send`, and proves it again for every future of the SQL layer, several times for each method.
fn without_async_trait(code: &str) -> String {
    let (before, rest) = code.split_once("#[async_trait]").expect("a trait");
    let mut methods = rest.split("async fn ");
    let mut plain = [before, methods.next().expect("its head")].concat();
    for method in methods {
        let (head, rest) = method.split_once(" -> ").expect("a result");
        let (result, rest) = rest.split_once(';').expect("no body");
        plain += &format!("fn {head} -> impl Future<Output = {result}> + Send;{rest}");
    }
    plain
}

fn out_dir() -> PathBuf {
    std::env::var_os("OUT_DIR").expect("cargo sets it").into()
}

/// Compiles the files in `proto/` to `messages.bin`, which holds descriptors for the messages that
/// have a JSON form.
fn describe_messages() {
    let files = ["spanner", "database", "instance", "operations", "status", "iam"];
    let files = files.map(|file| format!("{file}.proto"));
    let described = protox::compile(files, ["proto"]).expect("the files in proto/ are valid");
    let written = std::fs::write(out_dir().join("messages.bin"), described.encode_to_vec());
    written.expect("the build folder can be written");
    println!("cargo:rerun-if-changed=proto");
    println!("cargo:rerun-if-changed=build.rs");
}

fn build((name, request, reply, is_stream): &Row, messages: &str) -> Method {
    let path = |message: &str| match message {
        EMPTY | OPERATION => message.to_owned(),
        message => format!("{messages}::{message}"),
    };
    let method = Method::builder()
        .name(name.to_snake_case())
        .route_name(name)
        .input_type(path(request))
        .output_type(path(reply))
        .codec_path(CODEC);
    if *is_stream { method.server_streaming().build() } else { method.build() }
}

//! Serves the gateway's services over HTTP/1.1 with JSON, for `gcloud`, shell scripts and clients
//! without gRPC.
//!
//! A path names a resource, and optionally a verb: `POST /v1/…/sessions/S:executeSql`. Request
//! fields come from the path, the query string and the body. The table in [`Call::answer_whole`]
//! maps each path to its method. Paths with a streamed reply are handled in [`Call::answer`].

pub(crate) mod body;
pub(crate) mod json;

use crate::Gateway;
use crate::convert::failure;
use crate::data::results::Receiver;
use crate::services::database_admin_server::DatabaseAdmin;
use crate::services::instance_admin_server::InstanceAdmin;
use crate::services::operations_server::Operations;
use crate::services::spanner_server::Spanner;
use crate::users::Visitor;
use axum::Router;
use axum::body::{Body, Bytes};
use axum::extract::State;
use axum::http::request::Parts;
use axum::http::{Method, StatusCode, Uri, header};
use axum::response::{IntoResponse, Response};
use futures::future::pending;
use futures::stream::BoxStream;
use futures::{FutureExt, Stream, StreamExt, stream};
use heck::{ToShoutySnakeCase, ToUpperCamelCase};
use percent_encoding::percent_decode_str;
use prost::Message;
use serde_json::{Map, Value, json};
use std::convert::Infallible;
use std::sync::Arc;
use tonic::{Code, Request, Status};

/// The routes for all services.
pub(crate) fn routes(gateway: Gateway) -> Router {
    Router::new().fallback(answer).with_state(gateway)
}

async fn answer(State(gateway): State<Gateway>, request: axum::extract::Request) -> Response {
    let (Parts { method, uri, extensions, .. }, body) = request.into_parts();
    let answered = async {
        let body = body::read(body, body::PAUSE_MAX).await?;
        let (form, resource) = target(&method, &decoded(uri.path()))?;
        Call {
            gateway,
            visitor: extensions.get().cloned(),
            form,
            resource,
            query: query(&uri),
            body,
        }
        .answer()
        .await
    };
    answered.await.unwrap_or_else(|status| error(&status))
}

/// Returns the form of a request; see [`target`].
pub(crate) fn form(request: &axum::extract::Request) -> Option<String> {
    Some(target(request.method(), &decoded(request.uri().path())).ok()?.0)
}

/// Returns the verb of a request about sessions, such as `commit`, or an empty text if it has no
/// verb. Returns `None` for any other request.
pub(crate) fn session_verb(request: &axum::extract::Request) -> Option<String> {
    let form = form(request)?;
    let rest = form.split_once(' ')?.1.strip_prefix("sessions")?;
    Some(rest.split_once(':').map_or("", |(_, verb)| verb).to_owned())
}

/// Splits a path. Returns the request's form, such as `GET databases`, `PATCH databases/*` or
/// `POST sessions/*:commit`, and the resource name. For a list request, this is the parent
/// resource.
fn target(method: &Method, path: &str) -> Result<(String, String), Status> {
    let unknown = || Status::not_found(format!("{method} {path} does not exist"));
    let name = path.strip_prefix("/v1/").ok_or_else(unknown)?;
    let (name, verb) = match name.rsplit_once(':') {
        Some((name, verb)) if !verb.contains('/') => (name, format!(":{verb}")),
        _ => (name, String::new()),
    };
    let name = name.trim_end_matches('/');
    let (parent, last) = name.rsplit_once('/').ok_or_else(unknown)?;
    if verb.ends_with("IamPolicy") || verb == ":testIamPermissions" {
        return Ok((format!("{method} *{verb}"), name.to_owned()));
    }
    // Path segments alternate between a collection and an id, so a path with an odd number of
    // segments names a collection.
    if name.split('/').count() % 2 == 1 {
        // For a list of operations, the resource name includes the last segment, `/operations`.
        let resource = if last == "operations" { name } else { parent };
        return Ok((format!("{method} {last}{verb}"), resource.to_owned()));
    }
    let kind = parent.rsplit('/').next().unwrap_or_default();
    Ok((format!("{method} {kind}/*{verb}"), name.to_owned()))
}

/// Converts a status to an HTTP error response in the Google API format.
pub(crate) fn error(status: &Status) -> Response {
    let code = match status.code() {
        Code::Ok => StatusCode::OK,
        Code::InvalidArgument | Code::FailedPrecondition | Code::OutOfRange => {
            StatusCode::BAD_REQUEST
        }
        Code::Cancelled => StatusCode::from_u16(499).expect("a valid code"),
        Code::Unauthenticated => StatusCode::UNAUTHORIZED,
        Code::PermissionDenied => StatusCode::FORBIDDEN,
        Code::NotFound => StatusCode::NOT_FOUND,
        Code::AlreadyExists | Code::Aborted => StatusCode::CONFLICT,
        Code::ResourceExhausted => StatusCode::TOO_MANY_REQUESTS,
        Code::Unimplemented => StatusCode::NOT_IMPLEMENTED,
        Code::Unavailable => StatusCode::SERVICE_UNAVAILABLE,
        Code::DeadlineExceeded => StatusCode::GATEWAY_TIMEOUT,
        _ => StatusCode::INTERNAL_SERVER_ERROR,
    };
    let message = json::write("google.rpc.Status", &failure::message(status));
    let details = message.ok().and_then(|message| message.get("details").cloned());
    let body = json!({"error": {
        "code": code.as_u16(),
        "message": status.message(),
        "status": name(status.code()),
        "details": details.unwrap_or_else(|| json!([])),
    }});
    let mut response =
        (code, [(header::CONTENT_TYPE, "application/json")], body.to_string()).into_response();
    response.extensions_mut().insert(status.clone()); // as gRPC does, for the layers above
    response
}

/// Returns a code's name, such as `INVALID_ARGUMENT`.
fn name(code: Code) -> String {
    format!("{code:?}").to_shouty_snake_case()
}

/// Decodes percent escapes such as `%2F` in a path.
fn decoded(text: &str) -> String {
    percent_decode_str(text).decode_utf8_lossy().into_owned()
}

fn query(uri: &Uri) -> Vec<(String, String)> {
    let pairs = uri.query().unwrap_or_default().split('&');
    let pair = |pair: &str| {
        let (name, value) = pair.split_once('=')?;
        Some((decoded(name), decoded(&value.replace('+', " "))))
    };
    pairs.filter_map(pair).collect()
}

/// One request.
struct Call {
    gateway: Gateway,
    visitor: Option<Arc<Visitor>>,
    /// The method, the resource kind, and the verb; see [`target`].
    form: String,
    /// The resource name.
    resource: String,
    query: Vec<(String, String)>,
    body: Bytes,
}

/// Dispatches a request using a routing table. Each line of the table has four parts: the request's
/// form, the service method, the request field for the resource name, and the reply type.
///
/// By default, the reply type is named after the method, for example `CommitResponse`. `body` names
/// the field that the HTTP body contains. Without `body`, the HTTP body contains the whole request.
macro_rules! answer {
    ($call:ident; $($service:ident in $package:literal {
        $($form:literal $method:ident($field:literal $(, body $body:literal)?)
            $(-> $reply:ident)?;)*
    })*) => {
        match &$call.form[..] {
            $($($form => {
                let name = stringify!($method).to_upper_camel_case();
                let message = format!("{}.{name}", $package);
                let body: Option<&str> = None$(.or(Some($body)))?;
                let request = $call.read(&format!("{message}Request"), $field, body)?;
                let reply = Box::pin($service::$method(&$call.gateway, $call.request(request))).await?;
                let kind: Option<&str> = None$(.or(Some(stringify!($reply))))?;
                let kind = match kind {
                    None => format!("{message}Response"),
                    Some("Operation") => "google.longrunning.Operation".to_owned(),
                    Some("Empty") => "google.protobuf.Empty".to_owned(),
                    Some(kind) => format!("{}.{kind}", $package),
                };
                write(&kind, &reply.into_inner())
            })*)*
            _ => Err(Status::unimplemented(format!("{} is not supported", $call.form))),
        }
    };
}

impl Call {
    /// Wraps a message with its caller.
    fn request<M>(&self, message: M) -> Request<M> {
        let mut request = Request::new(message);
        if let Some(visitor) = &self.visitor {
            request.extensions_mut().insert(visitor.clone());
        }
        request
    }

    /// Ends a stream of rows when the server stops, or the caller loses a right.
    fn cut(&self, rows: Receiver) -> BoxStream<'static, <Receiver as Stream>::Item> {
        let revoked = self.visitor.clone().map_or_else(|| pending().boxed(), Visitor::revoked);
        self.gateway.stop.cut(rows, revoked).boxed()
    }

    /// Parses a request message. `field` is the field that receives the resource name.
    fn read<M: Message + Default>(
        &self,
        kind: &str,
        field: &str,
        body: Option<&str>,
    ) -> Result<M, Status> {
        let mut params = Map::new();
        for (name, value) in &self.query {
            // Some clients use snake case in field masks, so convert the names to camel case.
            let is_mask = name.ends_with("Mask");
            set(&mut params, name, if is_mask { json_mask(value) } else { value.clone() });
        }
        set(&mut params, field, self.resource.clone());
        json::request(kind, body, &self.body, Value::Object(params))
    }

    async fn answer(&self) -> Result<Response, Status> {
        const ROWS: &str = "google.spanner.v1.PartialResultSet";
        const WRITTEN: &str = "google.spanner.v1.BatchWriteResponse";
        match &self.form[..] {
            "POST sessions/*:executeStreamingSql" => {
                let request = self.read("google.spanner.v1.ExecuteSqlRequest", "session", None)?;
                let rows = self.gateway.execute_streaming_sql(self.request(request)).await?;
                self.stream(self.cut(rows.into_inner()), ROWS).await
            }
            "POST sessions/*:streamingRead" => {
                let request = self.read("google.spanner.v1.ReadRequest", "session", None)?;
                let rows = self.gateway.streaming_read(self.request(request)).await?;
                self.stream(self.cut(rows.into_inner()), ROWS).await
            }
            "POST sessions/*:batchWrite" => {
                let request = self.read("google.spanner.v1.BatchWriteRequest", "session", None)?;
                let results = self.gateway.batch_write(self.request(request)).await?;
                self.stream(results.into_inner().boxed(), WRITTEN).await
            }
            _ => self.answer_whole().await,
        }
    }

    /// Handles a request with a streamed reply. If the first item is an error, the whole request
    /// fails.
    async fn stream<M: Message + 'static>(
        &self,
        mut messages: BoxStream<'static, Result<M, Status>>,
        kind: &'static str,
    ) -> Result<Response, Status> {
        let first = messages.next().await.transpose()?;
        let messages = stream::iter(first.map(Ok)).chain(messages);
        // Google's generated clients send the `$alt` parameter. They expect the stream as one JSON
        // array, as Cloud Spanner sends it.
        let is_array = self.query.iter().any(|(name, _)| name == "$alt");
        Ok(written(messages, kind, is_array))
    }

    /// Handles a request whose reply is a single message.
    async fn answer_whole(&self) -> Result<Response, Status> {
        answer! { self;
            InstanceAdmin in "google.spanner.admin.instance.v1" {
                "GET instanceConfigs" list_instance_configs("parent");
                "GET instanceConfigs/*" get_instance_config("name") -> InstanceConfig;
                "GET instances" list_instances("parent");
                "POST instances" create_instance("parent") -> Operation;
                "GET instances/*" get_instance("name") -> Instance;
                "PATCH instances/*" update_instance("instance.name") -> Operation;
                "DELETE instances/*" delete_instance("name") -> Empty;
            }
            DatabaseAdmin in "google.spanner.admin.database.v1" {
                "GET databases" list_databases("parent");
                "POST databases" create_database("parent") -> Operation;
                "POST databases:restore" restore_database("parent") -> Operation;
                "GET databases/*" get_database("name") -> Database;
                "PATCH databases/*" update_database("database.name", body "database") -> Operation;
                "DELETE databases/*" drop_database("database") -> Empty;
                "GET ddl" get_database_ddl("database");
                "PATCH ddl" update_database_ddl("database") -> Operation;
                "GET databaseRoles" list_database_roles("parent");
                "GET databaseOperations" list_database_operations("parent");
                "GET backups" list_backups("parent");
                "POST backups" create_backup("parent", body "backup") -> Operation;
                "POST backups:copy" copy_backup("parent") -> Operation;
                "GET backups/*" get_backup("name") -> Backup;
                "PATCH backups/*" update_backup("backup.name", body "backup") -> Backup;
                "DELETE backups/*" delete_backup("name") -> Empty;
                "GET backupOperations" list_backup_operations("parent");
            }
            DatabaseAdmin in "google.iam.v1" {
                "POST *:setIamPolicy" set_iam_policy("resource") -> Policy;
                "POST *:getIamPolicy" get_iam_policy("resource") -> Policy;
                "POST *:testIamPermissions" test_iam_permissions("resource");
            }
            Operations in "google.longrunning" {
                "GET operations" list_operations("name");
                "GET operations/*" get_operation("name") -> Operation;
            }
            Spanner in "google.spanner.v1" {
                "GET sessions" list_sessions("database");
                "POST sessions" create_session("database") -> Session;
                "POST sessions:batchCreate" batch_create_sessions("database");
                "GET sessions/*" get_session("name") -> Session;
                "DELETE sessions/*" delete_session("name") -> Empty;
                "POST sessions/*:executeSql" execute_sql("session") -> ResultSet;
                "POST sessions/*:read" read("session") -> ResultSet;
                "POST sessions/*:executeBatchDml" execute_batch_dml("session");
                "POST sessions/*:beginTransaction" begin_transaction("session") -> Transaction;
                "POST sessions/*:commit" commit("session");
                "POST sessions/*:rollback" rollback("session") -> Empty;
                "POST sessions/*:partitionQuery" partition_query("session") -> PartitionResponse;
                "POST sessions/*:partitionRead" partition_read("session") -> PartitionResponse;
            }
        }
    }
}

fn write(kind: &str, message: &impl Message) -> Result<Response, Status> {
    let body = json::write(kind, message)?;
    Ok(([(header::CONTENT_TYPE, "application/json")], body.to_string()).into_response())
}

/// Sets a request field. `name` is either `field`, or `field.field` for a nested field.
fn set(params: &mut Map<String, Value>, name: &str, value: String) {
    let Some((outer, inner)) = name.split_once('.') else {
        params.insert(name.to_owned(), value.into());
        return;
    };
    let outer = params.entry(outer).or_insert_with(|| json!({}));
    if let Some(fields) = outer.as_object_mut() {
        fields.insert(inner.to_owned(), value.into());
    }
}

/// Returns the JSON form of a field mask: `expire_time,a.b_c` becomes `expireTime,a.bC`.
///
/// Only the letter after an underscore changes. `heck` would also remove the commas and dots, and
/// change the case of other letters.
fn json_mask(mask: &str) -> String {
    let mut parts = mask.split('_').map(str::chars);
    let mut json: String = parts.next().into_iter().flatten().collect();
    for mut letters in parts {
        json.extend(letters.next().into_iter().flat_map(char::to_uppercase));
        json.extend(letters);
    }
    json
}

/// Writes the messages of a stream as one JSON array if `is_array` is true. Otherwise writes one
/// object per line, as the emulator does.
fn written<M: Message>(
    messages: impl Stream<Item = Result<M, Status>> + Send + 'static,
    kind: &'static str,
    is_array: bool,
) -> Response {
    let texts = messages.enumerate().map(move |(index, message)| {
        let object = match message.and_then(|message| json::write(kind, &message)) {
            Ok(message) if is_array => message,
            Ok(result) => json!({ "result": result }),
            Err(status) => {
                let error = json::write("google.rpc.Status", &failure::message(&status));
                json!({ "error": error.unwrap_or(Value::Null) })
            }
        };
        match (is_array, index) {
            (true, 0) => object.to_string(),
            (true, _) => format!(",\n{object}"),
            (false, _) => format!("{object}\n"),
        }
    });
    let bracket = |text: &str| stream::iter(is_array.then(|| text.to_owned()));
    let texts = bracket("[").chain(texts).chain(bracket("]"));
    let body = Body::from_stream(texts.map(Ok::<String, Infallible>));
    ([(header::CONTENT_TYPE, "application/json")], body).into_response()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_path_has_a_form_and_a_resource() {
        let instance = "projects/p/instances/i";
        let get = Method::GET;
        let database = format!("{instance}/databases/d");
        let database = &database[..];
        for (method, path, form, resource) in [
            (&get, format!("{instance}/databases"), "GET databases", instance),
            (&get, format!("{database}/"), "GET databases/*", database),
            (&get, format!("{database}/ddl"), "GET ddl", database),
            (
                &Method::POST,
                format!("{instance}/databases:restore"),
                "POST databases:restore",
                instance,
            ),
            (&Method::POST, format!("{database}:getIamPolicy"), "POST *:getIamPolicy", database),
        ] {
            let expected = (form.to_owned(), resource.to_owned());
            assert_eq!(target(method, &format!("/v1/{path}")).expect("valid"), expected);
        }
        let operations = format!("{database}/operations");
        assert_eq!(target(&get, &format!("/v1/{operations}")).expect("valid").1, operations);
        assert!(target(&get, "/v2/projects/p").is_err() && target(&get, "/v1/projects").is_err());
        assert_eq!([json_mask("expire_time"), json_mask("_a_b")], ["expireTime", "AB"]);
        assert_eq!(json_mask("expire_time,a.b_c,nodeCount"), "expireTime,a.bC,nodeCount");
    }

    #[test]
    fn names_of_codes_and_paths_are_those_of_the_api() {
        assert_eq!(name(Code::InvalidArgument), "INVALID_ARGUMENT");
        assert_eq!(name(Code::NotFound), "NOT_FOUND");
        assert_eq!(decoded("a%2Fb%3A%zz%"), "a/b:%zz%");
        let uri: Uri = "/v1/x?pageSize=5&filter=a%20b".parse().expect("valid");
        let expected = [("pageSize", "5"), ("filter", "a b")].map(|(a, b)| (a.into(), b.into()));
        assert_eq!(query(&uri), expected);
    }
}

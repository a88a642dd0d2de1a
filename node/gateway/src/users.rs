//! Authenticates every call, and decides what its user may do (U13).
//!
//! ```text
//!   token or certificate ─▶ guard ─▶ an administrator, or a call in OPEN_CALLS ─▶ handler
//!                                                       Gateway::of_call, then open_as ◀┘
//! ```
//! A handler that other users can reach checks the database itself. Names of sessions, ids of
//! transactions and resume tokens grant nothing.

use crate::Gateway;
use crate::convert::failure::{self, Request as Kind};
use crate::kinds::CallKind;
use crate::names::DatabaseName;
use crate::rest;
use crate::server::{is_grpc, refuse};
use crate::stop::cut_off;
use access::{Account, DatabaseId, Digest, Error, Guard, Level, Listener, Rank, Visit};
use axum::extract::{Request, State};
use axum::http::{Extensions, HeaderMap, Method, Uri, header};
use axum::middleware::Next;
use axum::response::Response;
use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;
use futures::FutureExt;
use futures::future::BoxFuture;
use proto::identity::Peer;
use sql::Database;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use tonic::{Code, Status};

/// The calls outside `google.spanner.v1` that do not need an administrator: each with its name in
/// gRPC, and its form in JSON.
const OPEN_CALLS: &[(&str, &str)] = &[
    ("GetInstance", "GET instances/*"),
    ("GetInstanceConfig", "GET instanceConfigs/*"),
    ("ListInstances", "GET instances"),
    ("ListInstanceConfigs", "GET instanceConfigs"),
    ("ListDatabases", "GET databases"),
    ("GetDatabase", "GET databases/*"),
    ("GetDatabaseDdl", "GET ddl"),
    ("UpdateDatabaseDdl", "PATCH ddl"),
    ("ListDatabaseRoles", "GET databaseRoles"),
    ("GetOperation", "GET operations/*"),
    ("ListOperations", "GET operations"),
    ("WaitOperation", ""),
];
/// The end of the path of the sign-in by OPAQUE, which needs a verifier that Meridian lacks.
const LOGIN: &str = "LoginService/Login";

/// A gateway's connection to the users of its universe.
#[derive(Clone)]
pub(crate) struct Entrance {
    guard: Arc<Guard>,
    /// Finds the other end of a request's connection.
    peer: fn(&Extensions) -> Option<&Peer>,
    /// Tells the connection that one of its requests was admitted (Y18).
    admitted: fn(&Extensions),
}

/// The authenticated caller of one call.
pub(crate) struct Visitor {
    guard: Arc<Guard>,
    peer: Peer,
    token: Option<Digest>,
    account: Arc<Account>,
    method: Method,
    uri: Uri,
    /// Whether the access log has a refusal of this call.
    is_logged: AtomicBool,
}

impl Gateway {
    /// Lets `guard` decide who may call. `peer` finds the other end of a request's connection.
    #[must_use]
    pub fn with_guard(
        self,
        guard: Arc<Guard>,
        peer: fn(&Extensions) -> Option<&Peer>,
        admitted: fn(&Extensions),
    ) -> Gateway {
        Gateway { entrance: Some(Entrance { guard, peer, admitted }), ..self }
    }

    /// Whether callers need to be users.
    pub fn has_users(&self) -> bool {
        self.entrance.as_ref().is_some_and(|entrance| entrance.guard.is_enforcing())
    }

    /// Returns the gateway as the caller of `request` may use it.
    pub(crate) fn of_call<T>(&self, request: &tonic::Request<T>) -> Gateway {
        Gateway { visitor: request.extensions().get().cloned(), ..self.clone() }
    }

    /// Opens a database with the caller's rights. The caller needs `level`, or else any grant.
    ///
    /// # Errors
    /// `NOT_FOUND`, `PERMISSION_DENIED`.
    pub(crate) async fn open_as(
        &self,
        name: &DatabaseName,
        level: Option<Level>,
    ) -> Result<Arc<Database>, Status> {
        let database = self.registry.open(name).await?;
        let id = DatabaseId::of(database.prefix().as_bytes());
        let check = |account: &Account| match level {
            Some(level) if account.has(level, id) => Ok(()),
            Some(Level::Owner) => Err(account.lacks("OWNER on the database")),
            Some(Level::Reader) => Err(account.lacks("READER or OWNER on the database")),
            None if account.is_admin() || account.grants.contains_key(&id) => Ok(()),
            None => Err(account.lacks("READER, OWNER or a role in the database")),
        };
        let Some(account) = self.authorize(check).await? else { return Ok(database) };
        let limited = async {
            let limited = database.as_user(&account).await?;
            limited.check_entry().map(|()| limited)
        };
        limited.await.map_err(|error| failure::status(&error, Kind::Sql))
    }

    /// Checks that the caller may see the operations on a resource: an owner those of a database,
    /// and an administrator all.
    pub(crate) async fn check_operations(&self, resource: &str) -> Result<(), Status> {
        let is_admin = self
            .visitor
            .as_ref()
            .map_or(self.entrance.is_none(), |visitor| visitor.account.is_admin());
        match DatabaseName::split(resource) {
            _ if is_admin => Ok(()),
            // A shorter name would also list the databases whose names begin with it.
            Ok((database, rest)) if rest.starts_with("operations") => {
                self.open_as(&database, Some(Level::Owner)).await.map(drop)
            }
            _ => self.authorize(|account| account.check_rank(Rank::Admin)).await.map(drop),
        }
    }

    /// Checks the caller. Returns the account, or `None` if nothing limits the caller.
    async fn authorize(
        &self,
        check: impl Fn(&Account) -> Result<(), Error>,
    ) -> Result<Option<Arc<Account>>, Status> {
        let visitor = match (&self.entrance, &self.visitor) {
            (None, _) => return Ok(None),
            (Some(_), None) => return Err(Status::internal("The call has no caller")),
            (Some(_), Some(visitor)) => visitor,
        };
        let account = if check(&visitor.account).is_ok() {
            visitor.account.clone()
        } else {
            let again = visitor.guard.decide(|guard| {
                let account = guard.by_token(&visitor.peer, visitor.token.as_ref())?;
                check(&account).map(|()| account)
            });
            again.await.map_err(|error| visitor.refused(error))?
        };
        Ok(account.name().is_some().then_some(account))
    }

    /// Logs an error inside a stream or a batch, if it is a refusal.
    pub(crate) fn log_if_refused(&self, code: Code, message: &str) {
        self.visitor.iter().for_each(|visitor| visitor.log_if_refused(code, message));
    }

    /// Writes a user's schema statements to the access log.
    pub(crate) fn log_changes(&self, statements: &[sql::Ddl]) {
        let Some(visitor) = self.visitor.as_ref().filter(|of| of.guard.is_enforcing()) else {
            return;
        };
        for statement in statements {
            visitor.guard.log().allowed(visitor.visit(), statement.parsed().text());
        }
    }
}

impl Entrance {
    /// Logs a request that is refused before its caller is known.
    pub fn log_refusal(&self, request: &Request, status: &Status) {
        if let Some(peer) = (self.peer)(request.extensions()) {
            let visit = Visit { listener: Listener::Spanner, peer, user: None };
            let reason = Error::Invalid(status.message().to_owned());
            self.guard.log().refused(visit, &action(request.method(), request.uri()), reason);
        }
    }

    async fn admit(
        &self,
        peer: Option<Peer>,
        headers: &HeaderMap,
        method: Method,
        uri: Uri,
    ) -> Result<Visitor, Status> {
        let peer = peer.ok_or_else(|| Status::internal("The connection has no caller"))?;
        let guard = self.guard.clone();
        let token = guard.expects_users().then(|| token(headers)).flatten();
        match guard.decide(|guard| guard.by_token(&peer, token.as_ref())).await {
            Ok(account) => {
                Ok(Visitor { guard, peer, token, account, method, uri, is_logged: false.into() })
            }
            Err(error) => {
                let visit = Visit { listener: Listener::Spanner, peer: &peer, user: None };
                Err(status(&guard.log().refused(visit, &action(&method, &uri), error)))
            }
        }
    }
}

impl Visitor {
    fn visit(&self) -> Visit<'_> {
        Visit { listener: Listener::Spanner, peer: &self.peer, user: self.account.name() }
    }

    fn action(&self) -> String {
        action(&self.method, &self.uri)
    }

    fn refused(&self, error: Error) -> Status {
        self.is_logged.store(true, Ordering::Relaxed);
        status(&self.guard.log().refused(self.visit(), &self.action(), error))
    }

    /// Logs a refusal that a handler has found, such as a missing privilege of a role.
    fn log_if_refused(&self, code: Code, message: &str) {
        if code == Code::PermissionDenied && !self.is_logged.load(Ordering::Relaxed) {
            self.refused(Error::Invalid(message.to_owned()));
        }
    }

    fn log_response(&self, response: &Response) {
        if let Some(status) = response.extensions().get::<Status>() {
            self.log_if_refused(status.code(), status.message());
        }
    }

    /// Completes when the call must end, because its credentials or rights are gone (U5).
    pub fn revoked(self: Arc<Self>) -> BoxFuture<'static, Status> {
        async move {
            let check = |guard: &Guard| guard.by_token(&self.peer, self.token.as_ref());
            self.refused(self.guard.revoked(&self.account, check).await)
        }
        .boxed()
    }
}

/// Authenticates a call, and ends it if its caller loses a right meanwhile.
pub(crate) async fn guard(
    State(gateway): State<Arc<Gateway>>,
    mut request: Request,
    next: Next,
) -> Response {
    let is_grpc = is_grpc(request.headers());
    if request.uri().path().ends_with(LOGIN) {
        return refuse(
            is_grpc,
            Status::unimplemented("Login is not supported; send a token or a certificate"),
        );
    }
    let Some(entrance) = &gateway.entrance else { return next.run(request).await };
    let peer = (entrance.peer)(request.extensions()).cloned();
    let (method, uri) = (request.method().clone(), request.uri().clone());
    let headers = std::mem::take(request.headers_mut());
    let admitted = entrance.admit(peer, &headers, method, uri).await;
    *request.headers_mut() = headers;
    let visitor = match admitted {
        Ok(visitor) => Arc::new(visitor),
        Err(status) => return refuse(is_grpc, status),
    };
    (entrance.admitted)(request.extensions());
    request.extensions_mut().insert(visitor.clone());
    if !visitor.guard.expects_users() {
        return next.run(request).await;
    }
    let kind = CallKind::of(&request);
    if kind == CallKind::Admin {
        let gateway = Gateway { visitor: Some(visitor.clone()), ..Gateway::clone(&gateway) };
        let call = call_of(&request);
        return match Box::pin(admit_administration(&gateway, &visitor, &call)).await {
            Ok(()) => next.run(request).inspect(|answer| visitor.log_response(answer)).await,
            Err(status) => refuse(is_grpc, status),
        };
    }
    let mut revoked = visitor.clone().revoked();
    // A commit is never cut off, because its client must learn the outcome.
    let commits = matches!(kind, CallKind::End | CallKind::BatchWrite);
    let response = tokio::select! {
        biased;
        response = next.run(request) => response,
        status = &mut revoked, if !commits => return refuse(is_grpc, status),
    };
    visitor.log_response(&response);
    // A JSON stream has its error in the text, so `rest` cuts it off.
    if is_grpc && !commits { cut_off(response, revoked) } else { response }
}

/// A call's name in gRPC, or its form in JSON. The path decides, as it does for the routes.
fn call_of(request: &Request) -> String {
    let grpc = request.uri().path().strip_prefix("/google.").and_then(|path| path.split_once('/'));
    grpc.map(|(_, call)| call.to_owned()).or_else(|| rest::form(request)).unwrap_or_default()
}

async fn admit_administration(
    gateway: &Gateway,
    visitor: &Visitor,
    call: &str,
) -> Result<(), Status> {
    if !call.is_empty() && OPEN_CALLS.iter().any(|(name, form)| call == *name || call == *form) {
        return Ok(());
    }
    gateway.authorize(|account| account.check_rank(Rank::Admin)).await?;
    if visitor.guard.is_enforcing() {
        visitor.guard.log().allowed(visitor.visit(), &visitor.action());
    }
    Ok(())
}

/// The digest of the token in `authorization: Bearer`. Some clients send a token file's bytes in
/// Base64; they are longer than a token, which has 64 hexadecimal digits.
fn token(headers: &HeaderMap) -> Option<Digest> {
    let value = headers.get(header::AUTHORIZATION)?.as_bytes();
    let token = match value.split_at_checked("bearer ".len()) {
        Some((scheme, token)) if scheme.eq_ignore_ascii_case(b"bearer ") => token.trim_ascii(),
        _ => value,
    };
    let decoded =
        Some(token).filter(|token| token.len() > 64).and_then(|token| BASE64.decode(token).ok());
    Some(Digest::of(decoded.as_deref().map_or(token, <[u8]>::trim_ascii)))
}

/// Names a call for the log. The query is left out, because clients may put a token there.
fn action(method: &Method, uri: &Uri) -> String {
    format!("{method} {}", uri.path())
}

fn status(error: &Error) -> Status {
    let message = error.to_string();
    match error {
        Error::Unauthenticated(_) => Status::unauthenticated(message),
        Error::Denied(_) | Error::Invalid(_) => Status::permission_denied(message),
        Error::Throttled(_) | Error::Unread | Error::Universe(_) => Status::unavailable(message),
    }
}

//! The console's port: who may ask, and the headers that confine its pages (U15, U16).

use crate::console::api::{self, Failure, Page};
use crate::console::files;
use crate::console::recorder::Recorder;
use crate::console::sessions::{LIFETIME, Sessions};
use crate::console::universe::Universe;
use access::{Account, Digest, Error, Guard, Listener, Secret, Visit};
use axum::Router;
use axum::body::{Body, to_bytes};
use axum::extract::{Request, State};
use axum::http::request::Parts;
use axum::http::uri::Authority;
use axum::http::{HeaderName, HeaderValue, Method, StatusCode, header};
use axum::response::{IntoResponse, Response};
use futures::Stream;
use parking_lot::Mutex;
use proto::identity::Peer;
use rpc::{Accepted, Caller};
use serde::Deserialize;
use serde_json::{Value, json};
use sql::Databases;
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::time::timeout;
use tonic::service::Routes;
use zeroize::Zeroizing;

/// The header with a session's second secret.
const SECRET: &str = "x-meridian-session";
/// The size of a request before and after the sign-in, in bytes.
const SIGN_IN_BYTES_MAX: usize = 16 << 10;
const BODY_BYTES_MAX: usize = 4 << 20;
/// How long a request's body may take to arrive.
const BODY_WITHIN: Duration = Duration::from_secs(10);
/// The headers of every answer.
const HEADERS: [(HeaderName, &str); 5] = [
    (
        header::CONTENT_SECURITY_POLICY,
        "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; \
         connect-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'; \
         require-trusted-types-for 'script'",
    ),
    (header::X_FRAME_OPTIONS, "DENY"),
    (header::X_CONTENT_TYPE_OPTIONS, "nosniff"),
    // With `no-referrer`, browsers would send `Origin: null`.
    (header::REFERRER_POLICY, "same-origin"),
    (header::CACHE_CONTROL, "no-store"),
];

/// Where a console listens.
pub struct Settings {
    /// The address of its port.
    pub address: SocketAddr,
    /// Whether the port has TLS.
    pub is_tls: bool,
    /// The names and addresses in its URLs, beside those of loopback. The first is in the link.
    pub hosts: Vec<String>,
}

/// The console of one server.
pub struct Console {
    pub(super) universe: Arc<dyn Universe>,
    pub(super) databases: Arc<Databases>,
    pub(super) recorder: Arc<Recorder>,
    pub(super) guard: Arc<Guard>,
    settings: Settings,
    /// Opens the console while the universe has no users.
    key: Secret,
    sessions: Mutex<Sessions>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct SignIn {
    user: String,
    password: String,
    key: String,
}

impl Console {
    /// Creates a console.
    pub fn new(
        universe: Arc<dyn Universe>,
        recorder: Arc<Recorder>,
        guard: Arc<Guard>,
        settings: Settings,
    ) -> Arc<Console> {
        let databases = recorder.databases().clone();
        let (key, sessions) = (Secret::random(), Mutex::default());
        Arc::new(Console { universe, databases, recorder, guard, settings, key, sessions })
    }

    /// The address to open in a browser. Without users it contains a secret, so it must not be
    /// logged. A browser never sends the part after `#`.
    pub fn link(&self) -> String {
        let Settings { address, is_tls, hosts } = &self.settings;
        let scheme = if *is_tls { "https" } else { "http" };
        let port = address.port();
        let place = match hosts.first() {
            _ if address.ip().is_loopback() => address.to_string(),
            Some(host) if self.guard.is_enforcing() => format!("{host}:{port}"),
            _ => format!("localhost:{port}"),
        };
        let key = if self.guard.is_enforcing() {
            String::new()
        } else {
            format!("#key={}", self.key.reveal())
        };
        format!("{scheme}://{place}/{key}")
    }

    /// Serves connections until the future is dropped.
    ///
    /// # Errors
    /// No more connections can be accepted.
    pub async fn serve(
        self: Arc<Self>,
        connections: impl Stream<Item = io::Result<Accepted>>,
    ) -> Result<(), tonic::transport::Error> {
        let routes = Routes::from(Router::new().fallback(answer).with_state(self));
        let mut server = tonic::transport::Server::builder().accept_http1(true);
        server.add_routes(routes).serve_with_incoming(connections).await
    }

    async fn respond(&self, parts: &Parts, body: Body) -> Result<Response, Failure> {
        let caller =
            parts.extensions.get::<Caller>().ok_or_else(|| Failure::unavailable("no caller"))?;
        if let Some(reason) = caller.refusal_reason() {
            return Err(Failure::unavailable(reason));
        }
        let (peer, path) = (caller.peer(), parts.uri.path());
        let visit = Visit { listener: Listener::Console, peer, user: None };
        let refused = |error| self.guard.log().refused(visit, path, error);
        self.check_place(parts, peer).map_err(refused)?;
        let Some(call) = path.strip_prefix("/api/").filter(|_| parts.method == Method::POST) else {
            let file =
                files::find(path).filter(|_| matches!(parts.method, Method::GET | Method::HEAD));
            let (kind, text) = file.ok_or_else(Failure::not_found)?;
            return Ok(([(header::CONTENT_TYPE, kind)], text).into_response());
        };
        match call {
            "hello" => return Ok(as_json(&json!({ "users": self.guard.is_enforcing() }))),
            "sign-in" => return self.sign_in(peer, read(body, SIGN_IN_BYTES_MAX).await?).await,
            _ => {}
        }
        let (cookie, signed_in) = self.session(parts).map_err(refused)?;
        let current = |guard: &Guard| guard.by_session(&signed_in);
        let account = current(&self.guard).map_err(refused)?;
        let visit = Visit { user: account.name(), ..visit };
        if call == "sign-out" {
            self.sessions.lock().end(&cookie);
            return Ok(self.with_cookie(as_json(&json!({})), "", Duration::ZERO));
        }
        let page = Page { console: self, account: &account, visit };
        let answer = tokio::select! {
            answer = api::answer(page, call, read(body, BODY_BYTES_MAX).await?) => answer,
            error = self.guard.revoked(&account, current) => Err(page.refused(call, error)),
        };
        answer.map(|answer| as_json(&answer))
    }

    /// Refuses requests that a foreign page has caused, directly or through DNS rebinding.
    fn check_place(&self, parts: &Parts, peer: &Peer) -> Result<(), Error> {
        if !self.guard.is_enforcing() && !peer.address.ip().to_canonical().is_loopback() {
            let reason = "without users, only this host may use the console; run `meridian admin users init`";
            return Err(Error::Denied(reason.into()));
        }
        let text =
            |name| parts.headers.get(name).and_then(|value: &HeaderValue| value.to_str().ok());
        let place = parts.uri.authority().map(Authority::as_str).or(text(header::HOST));
        let place = place.and_then(|place| place.parse::<Authority>().ok());
        let Some(place) = place.filter(|place| self.is_own(place.host())) else {
            return Err(Error::Denied(
                "`Host` is not a name of this console; see --console-host".into(),
            ));
        };
        // A proxy may add TLS before a port without it.
        let is_own = |origin: &str| {
            let plain = origin.strip_prefix("http://").filter(|_| !self.settings.is_tls);
            origin.strip_prefix("https://").or(plain).is_some_and(|origin| place == origin)
        };
        let needs_origin =
            parts.method == Method::POST || parts.headers.contains_key(header::ORIGIN);
        if needs_origin && !text(header::ORIGIN).is_some_and(is_own) {
            return Err(Error::Denied("`Origin` is not this console".into()));
        }
        Ok(())
    }

    fn is_own(&self, host: &str) -> bool {
        let address = host.trim_matches(['[', ']']).parse::<IpAddr>();
        let mut names = self.settings.hosts.iter().map(String::as_str).chain(["localhost"]);
        address.is_ok_and(|address| address.is_loopback())
            || names.any(|name| name.eq_ignore_ascii_case(host))
    }

    async fn sign_in(&self, peer: &Peer, request: Value) -> Result<Response, Failure> {
        let SignIn { user, password, key } =
            serde_json::from_value(request).map_err(|_| Failure::malformed())?;
        let user: String = user.trim().to_lowercase().chars().take(100).collect();
        let found = if self.guard.is_enforcing() {
            self.guard.by_password(peer, &user, Zeroizing::new(password)).await
        } else if Digest::of(key.as_bytes()) == self.key.digest() {
            Ok(Account::unlimited())
        } else {
            Err(Error::Unauthenticated(
                "the link is not the one that this server printed at its start".into(),
            ))
        };
        // People type passwords into the field for the name, so only a user's name is logged (U8).
        let name = if self.guard.knows(&user) { &user } else { "(unknown)" };
        let visit = Visit { listener: Listener::Console, peer, user: Some(name) };
        let account = found.map_err(|error| self.guard.log().refused(visit, "sign-in", error))?;
        self.guard
            .log()
            .allowed(Visit { user: account.name().or(Some("(link)")), ..visit }, "sign-in");
        let (cookie, secret) = self.sessions.lock().begin(account, Instant::now());
        Ok(self.with_cookie(
            as_json(&json!({ "secret": secret.reveal() })),
            cookie.reveal(),
            LIFETIME,
        ))
    }

    /// Finds a request's session: the digest of its cookie, and the account that has signed in.
    fn session(&self, parts: &Parts) -> Result<(Digest, Arc<Account>), Error> {
        let name = format!("{}=", self.cookie_name());
        let headers = parts.headers.get_all(header::COOKIE).iter();
        let cookies =
            headers.filter_map(|value| value.to_str().ok()).flat_map(|all| all.split(';'));
        let mut cookies = cookies.filter_map(|cookie| cookie.trim().strip_prefix(&name));
        let found = parts.headers.get(SECRET).and_then(|secret| {
            let secret = Digest::of(secret.as_bytes());
            cookies.find_map(|cookie| {
                let cookie = Digest::of(cookie.as_bytes());
                let account = self.sessions.lock().find(&cookie, &secret, Instant::now())?;
                Some((cookie, account))
            })
        });
        found.ok_or_else(|| Error::Unauthenticated("sign in first".into()))
    }

    /// The name has the port, so that the consoles of one host keep their cookies apart.
    fn cookie_name(&self) -> String {
        let prefix = if self.settings.is_tls { "__Host-" } else { "" };
        format!("{prefix}meridian-{}", self.settings.address.port())
    }

    fn with_cookie(&self, response: Response, value: &str, lifetime: Duration) -> Response {
        let secure = if self.settings.is_tls { "; Secure" } else { "" };
        let (name, seconds) = (self.cookie_name(), lifetime.as_secs());
        let cookie =
            format!("{name}={value}; Path=/; Max-Age={seconds}; HttpOnly; SameSite=Strict{secure}");
        ([(header::SET_COOKIE, cookie)], response).into_response()
    }
}

async fn answer(State(console): State<Arc<Console>>, request: Request) -> Response {
    let (parts, body) = request.into_parts();
    let response = console.respond(&parts, body).await.unwrap_or_else(|Failure(status, error)| {
        (status, as_json(&json!({ "error": error }))).into_response()
    });
    (HEADERS, response).into_response()
}

async fn read(body: Body, bytes_max: usize) -> Result<Value, Failure> {
    let too_much =
        format!("a request may have {} KiB, and take {} s", bytes_max >> 10, BODY_WITHIN.as_secs());
    let bytes = timeout(BODY_WITHIN, to_bytes(body, bytes_max)).await.ok().and_then(Result::ok);
    let bytes = bytes.ok_or(Failure(StatusCode::PAYLOAD_TOO_LARGE, too_much))?;
    serde_json::from_slice(&bytes).map_err(|_| Failure::malformed())
}

fn as_json(value: &Value) -> Response {
    ([(header::CONTENT_TYPE, "application/json")], value.to_string()).into_response()
}

//! Refuses the requests that a browser sends for a foreign web page.
//!
//! A port without TLS has no credentials, and a browser on the same host can reach it. Any page can
//! make the browser send a `POST` there. A page can also read the answers, if its own host name
//! resolves to the server (DNS rebinding). The headers reveal such requests:
//!
//! | request of a page | header |
//! |---|---|
//! | any method but `GET` and `HEAD`, or a script that reads from another origin | `Origin` |
//! | an image, a frame or a link | `Sec-Fetch-Site` |
//! | a `GET` after DNS rebinding | `Host`, with a name that can be registered |

use crate::Gateway;
use crate::server::{is_grpc, refuse};
use axum::extract::{Request, State};
use axum::http::uri::Authority;
use axum::http::{HeaderValue, Method, StatusCode, Version, header};
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use std::net::Ipv4Addr;
use std::str::FromStr;
use std::sync::Arc;
use tonic::Status;

/// The top-level domains in which no name can be registered.
const PRIVATE_DOMAINS: &[&str] = &["localhost", "localdomain", "local", "internal", "test"];

/// The scheme, host and port of a web page, such as `http://localhost:3000`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Origin {
    /// The origin as a browser sends it.
    text: String,
    host: String,
}

impl FromStr for Origin {
    type Err = String;

    fn from_str(given: &str) -> Result<Origin, String> {
        let invalid = || {
            format!(
                "invalid origin {given}; write SCHEME://HOST or SCHEME://HOST:PORT, for example \
                 http://localhost:3000"
            )
        };
        let lower = given.to_ascii_lowercase();
        let (scheme, index) = lower.trim_end_matches('/').split_once("://").ok_or_else(invalid)?;
        let authority: Authority = index.parse().map_err(|_| invalid())?;
        let host = authority.host().to_owned();
        let has_bad_port = index != host && authority.port_u16().is_none();
        if scheme.is_empty() || host.is_empty() || has_bad_port || index.contains(['*', '@']) {
            return Err(invalid());
        }
        // Browsers omit the default port.
        let text = match (scheme, authority.port_u16()) {
            (_, None) | ("http", Some(80)) | ("https", Some(443)) => format!("{scheme}://{host}"),
            (_, Some(port)) => format!("{scheme}://{host}:{port}"),
        };
        Ok(Origin { text, host })
    }
}

/// Which web pages may send requests.
#[derive(Clone, Debug, Default)]
pub(crate) struct WebPages {
    pub allowed: Vec<Origin>,
    /// Whether only this host can reach the port, so that a public name in `Host` is foreign.
    pub is_local: bool,
}

impl WebPages {
    /// Checks a request's headers.
    ///
    /// # Errors
    /// `PERMISSION_DENIED`.
    fn check(&self, request: &Request) -> Result<(), Status> {
        let text = |name: &str| {
            let value = request.headers().get(name)?;
            Some(String::from_utf8_lossy(value.as_bytes()).to_ascii_lowercase())
        };
        let refused = |message: String| {
            let hint = "To allow a page, start the server with --allow-origin SCHEME://HOST:PORT";
            Err(Status::permission_denied(format!("{message}. {hint}")))
        };
        if let Some(origin) = text("origin") {
            if self.allowed.iter().any(|allowed| allowed.text == origin) {
                return Ok(());
            }
            return refused(format!("Requests of the web page {origin:.200} are refused"));
        }
        if text("sec-fetch-site").is_some_and(|site| site == "cross-site" || site == "same-site") {
            return refused("Requests of other web pages are refused".into());
        }
        // Browsers use HTTP/2 only with TLS, so gRPC clients may use any name.
        let host = text("host").filter(|_| self.is_local && request.version() < Version::HTTP_2);
        match host.filter(|host| !self.is_own(host)) {
            Some(host) => refused(format!("The host {host:.200} is not a name of this server")),
            None => Ok(()),
        }
    }

    /// Whether the value of a `Host` header cannot belong to a foreign page.
    fn is_own(&self, host: &str) -> bool {
        let Ok(authority) = host.parse::<Authority>() else { return host.is_empty() };
        let host = authority.host().trim_end_matches('.');
        let is_address = host.starts_with('[') || host.parse::<Ipv4Addr>().is_ok();
        let is_private =
            host.rsplit_once('.').is_none_or(|(_, top)| PRIVATE_DOMAINS.contains(&top));
        is_address || is_private || self.allowed.iter().any(|allowed| allowed.host == host)
    }
}

/// Refuses a request of a foreign page. Lets the browser show the answer to an allowed page (CORS).
pub(crate) async fn guard(
    State(gateway): State<Arc<Gateway>>,
    request: Request,
    next: Next,
) -> Response {
    if let Err(status) = gateway.web_pages.check(&request) {
        gateway.entrance.iter().for_each(|entrance| entrance.log_refusal(&request, &status));
        return refuse(is_grpc(request.headers()), status);
    }
    let Some(origin) = request.headers().get(header::ORIGIN).cloned() else {
        return next.run(request).await;
    };
    let mut response = match *request.method() {
        Method::OPTIONS => preflight(&request),
        _ => next.run(request).await,
    };
    response.headers_mut().insert(header::ACCESS_CONTROL_ALLOW_ORIGIN, origin);
    response.headers_mut().append(header::VARY, HeaderValue::from_static("origin"));
    response
}

/// Tells a browser that the page may send the request that it has announced.
fn preflight(request: &Request) -> Response {
    let methods = [(header::ACCESS_CONTROL_ALLOW_METHODS, "GET, POST, PATCH, DELETE")];
    let mut response = (StatusCode::NO_CONTENT, methods).into_response();
    if let Some(names) = request.headers().get(header::ACCESS_CONTROL_REQUEST_HEADERS) {
        response.headers_mut().insert(header::ACCESS_CONTROL_ALLOW_HEADERS, names.clone());
    }
    response
}

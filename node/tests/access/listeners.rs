//! A client for each listener.

use crate::certificates::Authority;
use crate::universe::{PASSWORD, Ports};
use client::Cluster;
use googleapis_tonic_google_spanner_v1::google::spanner::v1::spanner_client::SpannerClient;
use hyper_util::rt::TokioIo;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName};
use serde_json::{Value, json};
use std::sync::Arc;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tonic::transport::{Channel, Endpoint};

/// The name of the database `shop` in the Cloud Spanner API.
pub const SHOP: &str = "projects/p/instances/default/databases/shop";

/// How a listener has answered.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Answer {
    Allowed,
    /// The caller is unknown, or lacks a right.
    Refused,
    /// Any other error. No test expects one.
    Failed(String),
}

/// How a caller proves its name at the Cloud Spanner API.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Proof {
    Certificate,
    Token,
    Nothing,
}

pub struct Caller<'a> {
    pub authority: &'a Authority,
    pub ports: Ports,
    pub name: &'static str,
    pub token: String,
}

/// An answer in HTTP.
#[derive(Debug)]
pub struct Reply {
    pub status: u16,
    /// The headers, in lower case.
    pub head: String,
    pub body: Value,
}

impl Reply {
    pub fn answer(&self) -> Answer {
        match self.status {
            200 => Answer::Allowed,
            401 | 403 => Answer::Refused,
            _ => Answer::Failed(format!("{} {}", self.status, self.body)),
        }
    }
}

impl<T> From<Result<T, tonic::Status>> for Answer {
    fn from(result: Result<T, tonic::Status>) -> Answer {
        use tonic::Code::{PermissionDenied, Unauthenticated};
        match result {
            Ok(_) => Answer::Allowed,
            Err(status) if matches!(status.code(), PermissionDenied | Unauthenticated) => {
                Answer::Refused
            }
            Err(status) => Answer::Failed(status.to_string()),
        }
    }
}

/// The headers of a request to the console.
pub type Headers = Vec<(&'static str, String)>;

impl Caller<'_> {
    fn connector(&self, proof: Proof, protocol: &[u8]) -> TlsConnector {
        let certificate =
            |file: &str| CertificateDer::from_pem_file(self.authority.path(file)).expect("PEM");
        let mut roots = rustls::RootCertStore::empty();
        roots.add(certificate("ca.crt")).expect("an authority");
        let builder = rustls::ClientConfig::builder_with_provider(
            rustls::crypto::aws_lc_rs::default_provider().into(),
        )
        .with_safe_default_protocol_versions()
        .expect("the usual versions")
        .with_root_certificates(roots);
        let mut config = if proof == Proof::Certificate {
            let name = self.name;
            let key = PrivateKeyDer::from_pem_file(self.authority.path(&format!("{name}.key")));
            let chain = vec![certificate(&format!("{name}.crt"))];
            builder.with_client_auth_cert(chain, key.expect("PEM")).expect("a pair")
        } else {
            builder.with_no_client_auth()
        };
        config.alpn_protocols = vec![protocol.to_vec()];
        TlsConnector::from(Arc::new(config))
    }

    /// A call of the Cloud Spanner API in JSON. `line` is a method and a resource.
    pub async fn rest(&self, proof: Proof, line: &str, body: Value) -> Reply {
        let stream = secure(self.connector(proof, b"http/1.1"), self.ports.api).await;
        let mut headers = vec![("host", format!("127.0.0.1:{}", self.ports.api))];
        if proof == Proof::Token {
            headers.push(("authorization", format!("Bearer {}", self.token)));
        }
        http(stream.expect("TLS"), &line.replacen(' ', " /v1/", 1), &headers, &body).await
    }

    /// A client of the Cloud Spanner API in gRPC. Its requests come from [`Self::request`].
    pub async fn grpc(&self) -> SpannerClient<Channel> {
        SpannerClient::new(self.channel().await)
    }

    pub async fn channel(&self) -> Channel {
        let (connector, port) = (self.connector(Proof::Token, b"h2"), self.ports.api);
        let connect = tower::service_fn(move |_| {
            let connector = connector.clone();
            async move { secure(connector, port).await.map(TokioIo::new) }
        });
        let endpoint = Endpoint::from_static("http://127.0.0.1");
        endpoint.connect_with_connector(connect).await.expect("a channel")
    }

    /// A connection to the PostgreSQL port. Without a certificate, the password counts.
    pub async fn postgres(
        &self,
        proof: Proof,
        password: &str,
        database: &str,
    ) -> Result<tokio_postgres::Client, tokio_postgres::Error> {
        let stream = secure(self.connector(proof, b"postgresql"), self.ports.postgres).await;
        let mut config = tokio_postgres::Config::new();
        config
            .user(self.name)
            .password(password)
            .dbname(database)
            .ssl_mode(tokio_postgres::config::SslMode::Disable);
        let (client, connection) =
            config.connect_raw(stream.expect("TLS"), tokio_postgres::NoTls).await?;
        tokio::spawn(connection);
        Ok(client)
    }

    /// Adds the caller's token to a message.
    pub fn request<T>(&self, message: T) -> tonic::Request<T> {
        let mut request = tonic::Request::new(message);
        let bearer = format!("Bearer {}", self.token).parse().expect("ASCII");
        request.metadata_mut().insert("authorization", bearer);
        request
    }

    /// The headers that a browser sends from the console's page.
    pub fn page_headers(&self) -> Headers {
        let place = format!("127.0.0.1:{}", self.ports.console);
        vec![("origin", format!("http://{place}")), ("host", place)]
    }

    pub async fn console(&self, headers: &Headers, line: &str, body: Value) -> Reply {
        let stream = TcpStream::connect(("127.0.0.1", self.ports.console)).await;
        http(stream.expect("the console listens"), line, headers, &body).await
    }

    pub async fn try_password(&self, password: &str) -> Reply {
        let body = json!({ "user": self.name, "password": password });
        self.console(&self.page_headers(), "POST /api/sign-in", body).await
    }

    /// The headers of a session at the console. They lack its secrets if the sign-in has failed.
    pub async fn sign_in(&self) -> Headers {
        let reply = self.try_password(PASSWORD).await;
        let cookie = reply.head.split("set-cookie: ").nth(1).and_then(|all| all.split(';').next());
        let mut headers = self.page_headers();
        headers.extend(cookie.map(|cookie| ("cookie", cookie.into())));
        headers
            .extend(reply.body["secret"].as_str().map(|text| ("x-meridian-session", text.into())));
        headers
    }
}

async fn secure(
    connector: TlsConnector,
    port: u16,
) -> std::io::Result<tokio_rustls::client::TlsStream<TcpStream>> {
    let stream = TcpStream::connect(("127.0.0.1", port)).await?;
    stream.set_nodelay(true)?;
    connector.connect(ServerName::try_from("127.0.0.1").expect("an address"), stream).await
}

/// One exchange in HTTP/1.0, whose answers have no chunks.
async fn http(
    mut stream: impl AsyncRead + AsyncWrite + Unpin,
    line: &str,
    headers: &Headers,
    body: &Value,
) -> Reply {
    let body = if body.is_null() { String::new() } else { body.to_string() };
    let headers: String =
        headers.iter().map(|(name, value)| format!("{name}: {value}\r\n")).collect();
    let request =
        format!("{line} HTTP/1.0\r\n{headers}content-length: {}\r\n\r\n{body}", body.len());
    stream.write_all(request.as_bytes()).await.expect("the request is sent");
    let mut answer = Vec::new();
    let _ = stream.read_to_end(&mut answer).await; // TLS may end without its last message
    let answer = String::from_utf8_lossy(&answer);
    let (head, body) = answer.split_once("\r\n\r\n").expect("an answer");
    Reply {
        status: head["HTTP/1.0 ".len()..][..3].parse().expect("a status"),
        head: head.to_lowercase(),
        body: serde_json::from_str(body).unwrap_or_default(),
    }
}

/// Runs a script at the native listener, and returns the first column of its last result.
pub async fn native_sql(cluster: &Cluster, script: &str) -> Result<Vec<String>, sql::Error> {
    let mut session = cluster.database().session();
    let mut rows = Vec::new();
    for statement in sql::split(script) {
        rows = session.execute(statement.sql).await?.collect().await?;
    }
    Ok(rows.iter().map(|row| row[0].to_string()).collect())
}

/// The native protocol has no error of its own for a refusal (U11), so its text decides.
pub fn is_refusal(message: &str) -> bool {
    ["needs", "is not a user", "was removed"].iter().any(|words| message.contains(words))
}

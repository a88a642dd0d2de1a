//! The start of a connection, until its user is known.

use crate::postgres::decode::Body;
use crate::postgres::input::{lost, violation};
use crate::postgres::{PostgresPort, encode};
use access::{Account, Guard};
use bytes::{BufMut, BytesMut};
use proto::identity::{Identity, Peer};
use rpc::security::Clients;
use rpc::{Security, Socket};
use std::sync::Arc;
use tables::postgres::SqlState;
use tables::{Error, Result};
use tokio::io::{AsyncReadExt, AsyncWriteExt};

/// The most bytes of a message before the sign-in has succeeded.
const PACKET_BYTES_MAX: usize = 10_000;
const VERSION: i32 = 3 << 16;
/// The codes that take the place of a version.
const CANCEL: i32 = 80_877_102;
const TLS: i32 = 80_877_103;
const GSS: i32 = 80_877_104;
const MECHANISM: &str = "SCRAM-SHA-256";

/// What the start-up packet says.
#[derive(Default)]
pub(super) struct Greeting {
    pub user: String,
    pub database: String,
    pub settings: Vec<(String, String)>,
}

/// How a user has signed in. The same check must go on succeeding (U5).
pub(super) struct Visitor {
    pub peer: Peer,
    pub account: Arc<Account>,
    has_password: bool,
}

impl Visitor {
    pub fn check(&self, guard: &Guard) -> Result<Arc<Account>, access::Error> {
        if self.has_password {
            guard.by_session(&self.account)
        } else {
            guard.by_certificate(&self.peer)
        }
    }
}

pub(super) async fn send(socket: &mut Socket, bytes: &[u8]) -> Result<()> {
    socket.stream().write_all(bytes).await.map_err(|_| lost())?;
    socket.stream().flush().await.map_err(|_| lost())
}

/// Reads a length and its bytes, and none beyond them: those may belong to TLS.
async fn packet(socket: &mut Socket) -> Result<Vec<u8>> {
    let length = socket.stream().read_u32().await.map_err(|_| lost())? as usize;
    let length = length.checked_sub(4).filter(|length| *length <= PACKET_BYTES_MAX);
    let mut bytes = vec![0; length.ok_or_else(|| violation("invalid length of startup packet"))?];
    socket.stream().read_exact(&mut bytes).await.map(|_| bytes).map_err(|_| lost())
}

/// Negotiates TLS. Returns the socket with the first other packet, or `None` if it is lost.
pub(super) async fn negotiate(
    port: &PostgresPort,
    mut socket: Socket,
) -> Option<(Socket, Result<Vec<u8>>)> {
    let tls = if let Security::Tls(tls) = &port.security { Some(tls) } else { None };
    let clients =
        if port.guard.is_enforcing() { Clients::MaybeCertified } else { Clients::Certified };
    let mut secures = socket.begins_tls().await;
    // A client can ask for each kind of encryption once.
    for _ in 0..3 {
        if secures {
            let (address, secured) =
                (socket.caller().address(), socket.secured(tls?, clients, b"postgresql").await);
            socket = secured
                .inspect_err(|error| tracing::warn!(peer = %address, "connection refused: {error}"))
                .ok()?;
        }
        let packet = packet(&mut socket).await;
        let Ok(Some(code @ (TLS | GSS))) = packet.as_deref().map(|packet| Body(packet).int())
        else {
            return Some((socket, packet));
        };
        secures = code == TLS && tls.is_some();
        send(&mut socket, if secures { b"S" } else { b"N" }).await.ok()?;
    }
    None
}

/// Reads the start-up packet. Returns `None` after a request to cancel a statement.
pub(super) async fn greeting(
    port: &PostgresPort,
    socket: &mut Socket,
    packet: &[u8],
) -> Result<Option<Greeting>> {
    let (mut body, malformed) = (Body(packet), || violation("invalid startup packet layout"));
    let version = body.int().ok_or_else(malformed)?;
    if version == CANCEL {
        if let (Some(id), secret @ Some(_)) = (body.int(), body.int().map(access::CancelKey)) {
            let ending = access::Ending { id, disconnects: false, owner: None, secret };
            // The protocol has no answer.
            let _ = port.databases.end_session(ending).await;
        }
        return Ok(None);
    }
    if version >> 16 != VERSION >> 16 {
        return Err(Error::unsupported("unsupported frontend protocol: the server supports 3.0"));
    }
    let (mut greeting, mut extensions) = (Greeting::default(), Vec::new());
    while let Some(name) = Some(body.text().ok_or_else(malformed)?).filter(|name| !name.is_empty())
    {
        match (name, body.text().ok_or_else(malformed)?) {
            ("user", user) => greeting.user = user.to_owned(),
            ("database", database) => greeting.database = database.to_owned(),
            ("options", options) => drop(greeting.settings.splice(..0, settings_in(options)?)),
            ("replication", "0" | "false" | "off" | "no") => {}
            ("replication", _) => return Err(Error::unsupported("replication is not supported")),
            _ if name.starts_with("_pq_.") => extensions.push(name),
            (name, value) => greeting.settings.push((name.to_owned(), value.to_owned())),
        }
    }
    if version != VERSION || !extensions.is_empty() {
        let mut answer = BytesMut::new();
        encode::message(&mut answer, b'v', |to| {
            to.put_i32(VERSION);
            to.put_u32(extensions.len() as u32);
            extensions.iter().for_each(|name| encode::text(to, name));
        });
        send(socket, &answer).await?;
    }
    if greeting.user.is_empty() {
        return Err(
            SqlState::InvalidAuthorization.error("no user name specified in startup packet")
        );
    }
    if greeting.database.is_empty() {
        greeting.database.clone_from(&greeting.user);
    }
    Ok(Some(greeting))
}

/// Reads `-c name=value` and `--name=value`. A backslash escapes a blank.
fn settings_in(options: &str) -> Result<Vec<(String, String)>> {
    let (mut words, mut chars) = (vec![String::new()], options.chars());
    while let Some(char) = chars.next() {
        match (char, words.last_mut()) {
            ('\\', Some(word)) => word.extend(chars.next()),
            (_, Some(word)) if !char.is_whitespace() => word.push(char),
            _ => words.push(String::new()),
        }
    }
    let setting = |word: &String| {
        let bare = word.strip_prefix("--").or(word.strip_prefix("-c")).unwrap_or(word);
        let (name, value) = bare
            .split_once('=')
            .ok_or_else(|| Error::syntax(format!("invalid option of a connection: {word}")))?;
        Ok((name.replace('-', "_"), value.to_owned()))
    };
    words.iter().filter(|word| !word.is_empty() && *word != "-c").map(setting).collect()
}

/// An `Authentication` message.
pub(super) fn authentication(code: i32, data: &[u8]) -> BytesMut {
    let mut message = BytesMut::new();
    encode::message(&mut message, b'R', |to| to.put_slice(&[&code.to_be_bytes(), data].concat()));
    message
}

async fn ask(socket: &mut Socket, code: i32, data: &[u8]) -> Result<Vec<u8>> {
    send(socket, &authentication(code, data)).await?;
    match socket.stream().read_u8().await {
        Ok(b'p') => packet(socket).await,
        Ok(_) => Err(violation("expected SASL response")),
        Err(_) => Err(lost()),
    }
}

/// Admits the user by a certificate or a password, or any caller if the universe has no users. The outer
/// error is one of the protocol.
pub(super) async fn sign_in(
    port: &PostgresPort,
    socket: &mut Socket,
    user: &str,
) -> Result<Result<Visitor, access::Error>> {
    let (guard, peer) = (&port.guard, socket.caller().peer().clone());
    if port.security.is_tls() && peer.identity == Identity::Plaintext {
        return Err(
            SqlState::InvalidAuthorization.error("this server accepts only connections with TLS")
        );
    }
    match guard.decide(|guard| guard.by_certificate(&peer)).await {
        Ok(account) if account.name().is_none_or(|name| name == user) => {
            return Ok(Ok(Visitor { peer, account, has_password: false }));
        }
        Err(error) if !guard.is_enforcing() || matches!(error, access::Error::Unread) => {
            return Ok(Err(error));
        }
        _ => {}
    }
    let first = ask(socket, 10, format!("{MECHANISM}\0\0").as_bytes()).await?;
    let mut body = Body(&first);
    let first = body
        .text()
        .filter(|chosen| *chosen == MECHANISM)
        .and_then(|_| str::from_utf8(body.value()??).ok());
    let exchange = match guard.challenge(
        &peer,
        user,
        first.ok_or_else(|| violation("malformed SCRAM message"))?,
    ) {
        Ok(exchange) => exchange,
        Err(error) => return Ok(Err(error)),
    };
    let proof = ask(socket, 11, exchange.challenge().as_bytes()).await?;
    match guard.by_proof(&peer, &exchange, &String::from_utf8_lossy(&proof)) {
        Ok((account, last)) => send(socket, &authentication(12, last.as_bytes()))
            .await
            .map(|()| Ok(Visitor { peer, account, has_password: true })),
        Err(error) => Ok(Err(error)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn options_are_settings() {
        let found =
            settings_in(r"-c search_path=a,\ b  -cjit=off --statement-timeout=5s").expect("valid");
        let expected = [("search_path", "a, b"), ("jit", "off"), ("statement_timeout", "5s")];
        assert_eq!(found, expected.map(|(name, value)| (name.to_owned(), value.to_owned())));
        assert!(settings_in("-B 10").is_err());
    }
}

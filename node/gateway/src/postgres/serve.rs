//! The life of a connection. One task reads messages while a statement runs, so it notices a client
//! that has left. It never drops a running statement, because that may be committing.

use crate::postgres::inbox::Inbox;
use crate::postgres::input::{self, Message, lost, violation};
use crate::postgres::start::{self, Greeting, Visitor};
use crate::postgres::{Phase, PostgresPort, decode, encode};
use access::{CancelKey, Listener, Visit};
use bytes::{BufMut, BytesMut};
use futures::future::BoxFuture;
use rpc::Socket;
use sql::postgres::{CHANGES_AT_ONCE, Client, Connection, Reply, Report, Request, Start, Status};
use std::collections::VecDeque;
use std::future::poll_fn;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::task::Poll;
use std::time::Duration;
use tables::postgres::SqlState;
use tables::{Error, ErrorKind, Result};
use tokio::io::{AsyncWrite, AsyncWriteExt};
use tokio::sync::watch;
use tokio::time::{sleep, timeout};

/// The time for TLS and the first packet.
const START_WITHIN: Duration = Duration::from_secs(10);
/// The time for the sign-in, as in PostgreSQL. A pool may derive the keys of all its connections on one thread.
const SIGN_IN_WITHIN: Duration = Duration::from_secs(60);
/// The time for the last error to leave.
const FAREWELL_WITHIN: Duration = Duration::from_secs(1);
/// How often the statements of a connection that must end are interrupted.
const INTERRUPT_EVERY: Duration = Duration::from_millis(50);
/// Replies are delivered when so many bytes wait.
const OUTPUT_BYTES: usize = 32 << 10;

/// The most messages that are looked through for a `Sync`.
const LOOK_AHEAD: usize = 16;
/// The messages of a pipeline that are looked through for changes. Each has at most four.
const PIPELINE_MESSAGES: usize = 4 * CHANGES_AT_ONCE;

pub(super) async fn connection(port: Arc<PostgresPort>, socket: Socket) {
    let phase = port.phase.subscribe();
    let Ok(Some((mut socket, packet))) =
        timeout(START_WITHIN, Box::pin(start::negotiate(&port, socket))).await
    else {
        return;
    };
    let (mut output, id) = (BytesMut::new(), port.databases.new_session_id());
    let opened = timeout(SIGN_IN_WITHIN, Box::pin(open(&port, &mut socket, packet, id))).await;
    let error = match opened.unwrap_or_else(|_| Err(violation("the sign-in has taken too long"))) {
        Ok(None) => None, // libpq expects the end of TLS after a request to cancel, too
        Ok(Some((mut connection, visitor))) => {
            output = announce(&connection, id, &visitor);
            let ended =
                converse(&port, &mut socket, &mut connection, &visitor, &mut output, phase.clone())
                    .await;
            connection.close().await;
            ended.err()
        }
        Err(error) => Some(error),
    };
    error
        .iter()
        .for_each(|error| encode::reply(&mut output, &Reply::Error(&Report::new("FATAL", error))));
    let farewell = async {
        start::send(&mut socket, &output).await.is_ok() && socket.stream().shutdown().await.is_ok()
    };
    // The client may have left.
    let _ = timeout(FAREWELL_WITHIN, farewell).await;
}

/// Returns the messages that admit the client, and tell it how to cancel a statement.
fn announce(connection: &Connection, process_id: i32, visitor: &Visitor) -> BytesMut {
    let (secret, mut output) = (rand::random(), start::authentication(0, &[]));
    connection.presence().admit(visitor.peer.address, Some(CancelKey(secret)));
    encode::message(&mut output, b'K', |to| {
        [process_id, secret].into_iter().for_each(|int| to.put_i32(int))
    });
    output
}

fn refusal(error: &access::Error) -> Error {
    let state = match error {
        access::Error::Unauthenticated(_) => SqlState::InvalidPassword,
        access::Error::Denied(_) | access::Error::Invalid(_) => SqlState::InvalidAuthorization,
        _ => SqlState::InsufficientResources,
    };
    state.error(error.to_string())
}

fn stopping() -> Error {
    SqlState::AdminShutdown.error("terminating connection due to administrator command")
}

async fn open(
    port: &PostgresPort,
    socket: &mut Socket,
    packet: Result<Vec<u8>>,
    process_id: i32,
) -> Result<Option<(Connection, Visitor)>> {
    let Some(Greeting { user, database, settings }) =
        start::greeting(port, socket, &packet?).await?
    else {
        return Ok(None);
    };
    if let Some(reason) = socket.caller().refusal_reason() {
        return Err(SqlState::TooManyConnections.error(reason));
    }
    let (peer, log, action) =
        (socket.caller().peer().clone(), port.guard.log(), format!("connect to {database}"));
    let visit = Visit { listener: Listener::Postgres, peer: &peer, user: Some(&user) };
    let visitor = start::sign_in(port, socket, &user)
        .await?
        .map_err(|error| refusal(&log.refused(visit, &action, error)))?;
    let mut opened = port.databases.open(&database).await.map_err(|error| match error.kind() {
        ErrorKind::NotFound | ErrorKind::Schema => {
            SqlState::InvalidCatalogName.error(format!("database \"{database}\" does not exist"))
        }
        _ => error,
    })?;
    if visitor.account.name().is_some() {
        opened = opened.as_user(&visitor.account).await?;
        opened.check_entry().inspect_err(|error| {
            drop(log.refused(visit, &action, access::Error::Invalid(error.message().to_owned())))
        })?;
        log.allowed(visit, &action);
    }
    opened.catalog().await; // another server may have changed the settings of the database
    let start = Start {
        process_id,
        user: &user,
        is_admin: visitor.account.is_admin(),
        settings: &settings,
    };
    Ok(Some((Connection::new(opened, &start)?, visitor)))
}

/// Answers requests until the client says goodbye, or the connection must end for some reason.
async fn converse(
    port: &PostgresPort,
    socket: &mut Socket,
    connection: &mut Connection,
    visitor: &Visitor,
    output: &mut BytesMut,
    mut phase: watch::Receiver<Phase>,
) -> Result<()> {
    let (reader, mut writer) = tokio::io::split(socket.watched(connection.holds_locks()));
    let (inbox, interrupt) = (&Inbox::default(), connection.interrupt());
    let (held_up, presence) = (connection.held_up(), connection.presence());
    // X32: a change that waits for a lock after its client has left could replace a later one.
    let left = async {
        let limit = input::read_all(reader, inbox, &port.budget).await?;
        inbox.close();
        timeout(limit, held_up).await.map_err(|_| lost())
    };
    let stopped = async {
        _ = phase.wait_for(|phase| *phase > Phase::Serving).await;
        inbox.is_stopping.store(true, Relaxed);
        _ = phase.wait_for(|phase| *phase == Phase::Stopped).await;
    };
    let watching = async {
        let reason = tokio::select! {
            biased;
            () = stopped => stopping(),
            error = presence.ended() => error,
            error = port.guard.revoked(&visitor.account, |guard| visitor.check(guard)), if port.guard.expects_users() => refusal(&error),
            left = left => left.err().unwrap_or_else(lost),
        };
        let reason = inbox.reason.get_or_init(|| reason);
        loop {
            interrupt.raise(reason.clone());
            sleep(INTERRUPT_EVERY).await;
        }
    };
    let mut wire =
        Wire { port, visitor, writer: &mut writer, output, inbox, taken: VecDeque::new() };
    tokio::select! {
        biased;
        never = watching => never,
        answered = wire.answer_all(connection) => answered,
    }
}

struct Wire<'w> {
    port: &'w PostgresPort,
    visitor: &'w Visitor,
    writer: &'w mut (dyn AsyncWrite + Send + Unpin),
    output: &'w mut BytesMut,
    inbox: &'w Inbox,
    /// The messages that have left the inbox.
    taken: VecDeque<Message>,
}

impl Wire<'_> {
    async fn answer_all(&mut self, connection: &mut Connection) -> Result<()> {
        connection.handle(Request::Sync, self).await;
        let (presence, mut is_ready) = (connection.presence(), true);
        loop {
            if self.taken.is_empty() {
                self.flush().await?;
                self.wait(is_ready && connection.status() == Status::Idle, connection.idle_limit())
                    .await?;
            }
            if is_ready {
                self.check_user()?;
            }
            connection.check_locks()?;
            let Some(message) = self.taken.pop_front() else { continue };
            let Message { kind, ref body, .. } = message;
            let is_last = kind == b'E' && self.is_before_sync().await?;
            if kind == b'E' && !is_last {
                self.take_arrived().await;
            }
            let request = match kind {
                b'X' => return Ok(()),
                _ if self.inbox.reason.get().is_some_and(|reason| *reason == lost()) => {
                    return Err(lost());
                }
                _ if let Err(ended) = presence.check() => return Err(ended),
                b'H' => {
                    self.flush().await?;
                    continue;
                }
                b'd' | b'c' | b'f' => continue,
                b'S' => Request::Sync,
                b'F' => Request::Invalid(Error::unsupported(
                    "function calls of the protocol are not supported",
                )),
                b'Q' | b'P' | b'B' | b'D' | b'E' | b'C' => decode::request(kind, body, is_last),
                _ => return Err(violation(format!("invalid frontend message type {kind}"))),
            };
            is_ready = matches!(kind, b'Q' | b'S' | b'F');
            let lacks_sync =
                is_ready && matches!(request, Request::Invalid(_)) && !connection.is_skipping();
            connection.handle(request, self).await;
            if lacks_sync {
                connection.handle(Request::Sync, self).await;
            }
            if is_ready || self.output.len() >= OUTPUT_BYTES {
                self.flush().await?;
            }
        }
    }

    /// Refuses a user who has lost a right since the sign-in (U5).
    fn check_user(&self) -> Result<()> {
        match self.visitor.check(&self.port.guard) {
            Ok(now) if now.is_admin() || now.covers(&self.visitor.account) => Ok(()),
            Ok(_) => {
                Err(SqlState::InvalidAuthorization
                    .error("the user has lost a right; connect again"))
            }
            Err(error) => Err(refusal(&error)),
        }
    }

    /// Waits for messages. A connection without a transaction ends as soon as the server stops.
    async fn wait(&mut self, is_idle: bool, limit: Option<Duration>) -> Result<()> {
        let inbox = self.inbox;
        let arrived = poll_fn(|context| {
            if is_idle && inbox.is_stopping.load(Relaxed) {
                return Poll::Ready(Err(stopping()));
            }
            inbox.poll_take(context)
        });
        let late = |_| {
            SqlState::IdleInTransactionTimeout
                .error("terminating connection due to idle-in-transaction timeout")
        };
        self.taken.extend(match limit {
            Some(limit) => timeout(limit, arrived).await.map_err(late)??,
            None => arrived.await?,
        });
        Ok(())
    }

    /// Whether only `Close` comes before the next `Sync`. A client that waits for an answer has sent
    /// `Sync` or `Flush`, so it is safe to wait for the next message.
    async fn is_before_sync(&mut self) -> Result<bool> {
        let closes = |Message { kind, body, .. }: &Message| {
            *kind == b'C' && matches!(decode::request(*kind, body, false), Request::Close(_))
        };
        loop {
            match self.taken.iter().find(|message| !closes(message)) {
                Some(next) => return Ok(next.kind == b'S'),
                None if self.taken.len() >= LOOK_AHEAD => return Ok(false),
                None => self.wait(false, None).await?,
            }
        }
    }

    /// Takes further messages of a pipeline, without waiting for any.
    async fn take_arrived(&mut self) {
        while self.taken.len() < PIPELINE_MESSAGES
            && let Poll::Ready(Ok(messages)) =
                poll_fn(|context| Poll::Ready(self.inbox.poll_take(context))).await
        {
            self.taken.extend(messages);
        }
    }

    async fn flush(&mut self) -> Result<()> {
        if self.output.is_empty() {
            return Ok(());
        }
        let ended =
            poll_fn(|_| self.inbox.reason.get().cloned().map_or(Poll::Pending, Poll::Ready));
        let written = async {
            while !self.output.is_empty() && (&mut self.writer).write_buf(self.output).await? > 0 {}
            self.writer.flush().await
        };
        tokio::select! {
            biased;
            written = written => written.map_err(|_| lost())?,
            error = ended => return Err(error),
        }
        if self.output.try_reclaim(4 * OUTPUT_BYTES) {
            // An idle connection must not keep the memory of a large result.
            *self.output = BytesMut::new();
        }
        Ok(())
    }
}

impl Client for Wire<'_> {
    fn send(&mut self, reply: Reply<'_>) {
        let (guard, Visitor { peer, account, .. }) = (&self.port.guard, self.visitor);
        let visit = || Visit { listener: Listener::Postgres, peer, user: account.name() };
        match reply {
            Reply::Administered(text) if guard.is_enforcing() => guard.log().allowed(visit(), text),
            Reply::Error(report) if report.state == SqlState::InsufficientPrivilege => {
                guard.log().refused(
                    visit(),
                    "statement",
                    access::Error::Invalid(report.message.clone()),
                );
            }
            _ => {}
        }
        encode::reply(self.output, &reply);
    }

    fn pace(&mut self) -> Option<BoxFuture<'_, Result<()>>> {
        (self.output.len() >= OUTPUT_BYTES).then(|| Box::pin(self.flush()) as _)
    }

    fn arrived(&self) -> Vec<Request<'_>> {
        // A client that has asked for a flush may still want to see a result first.
        let messages = self.taken.iter().take_while(|message| b"PBDEC".contains(&message.kind));
        messages
            .take(PIPELINE_MESSAGES)
            .map(|of| decode::request(of.kind, &of.body, false))
            .collect()
    }

    fn copied(&mut self) -> BoxFuture<'_, Result<Option<Vec<u8>>>> {
        Box::pin(async move {
            self.flush().await?;
            loop {
                match self.taken.pop_front() {
                    None => self.wait(false, None).await?,
                    Some(Message { kind: b'H' | b'S', .. }) => {}
                    Some(Message { kind: b'd', body, .. }) => return Ok(Some(body.to_vec())),
                    Some(Message { kind: b'c', .. }) => return Ok(None),
                    Some(Message { kind: b'f', body, .. }) => {
                        return Err(SqlState::QueryCanceled.error(format!(
                            "COPY from stdin failed: {}",
                            String::from_utf8_lossy(&body)
                        )));
                    }
                    Some(other) => {
                        let error = violation(format!(
                            "unexpected message type {} during COPY from stdin",
                            other.kind
                        ));
                        self.taken.extend((other.kind == b'X').then_some(other));
                        return Err(error);
                    }
                }
            }
        })
    }
}

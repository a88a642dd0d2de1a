//! Reads whole messages. Memory grows with the bytes that arrive, never with a length that a client
//! announces.

use crate::postgres::inbox::Inbox;
use bytes::{Buf, Bytes, BytesMut};
use std::sync::Arc;
use std::time::Duration;
use tables::postgres::SqlState;
use tables::{Error, Result};
use tokio::io::{AsyncRead, AsyncReadExt};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::{Instant, timeout};

/// The most bytes of a message, as in the Cloud Spanner API.
const MESSAGE_BYTES_MAX: usize = 101 << 20;
/// A larger message takes its bytes from a budget that all connections share.
const SMALL_BYTES: usize = 128 << 10;
pub(super) const BUDGET_BYTES: usize = 256 << 20;
/// The time in which a large message must get its budget and arrive.
const LARGE_WITHIN: Duration = Duration::from_secs(60);
const RIGHT_AFTER: Duration = Duration::from_millis(100);
/// A closed socket looks like one whose client still reads, so the last requests get a limit.
const LAST_REQUESTS_WITHIN: Duration = Duration::from_secs(10);
const READ_BYTES: usize = 8 << 10;
/// The bytes of the type and the length of a message.
const HEAD: usize = 5;

pub(super) struct Message {
    pub kind: u8,
    pub body: Bytes,
    _reserved: Option<OwnedSemaphorePermit>,
}

pub(super) fn violation(message: impl Into<String>) -> Error {
    SqlState::ProtocolViolation.error(message)
}

pub(super) fn lost() -> Error {
    violation("the connection was lost")
}

/// The bytes of the first message, once its head has arrived.
fn size(buffer: &[u8]) -> Result<Option<usize>> {
    let Some([_, length @ ..]) = buffer.first_chunk::<HEAD>() else { return Ok(None) };
    match u32::from_be_bytes(*length) as usize {
        ..4 => Err(violation("invalid message length")),
        MESSAGE_BYTES_MAX.. => Err(SqlState::ProgramLimitExceeded
            .error(format!("a message can have {MESSAGE_BYTES_MAX} bytes"))),
        length => Ok(Some(length + 1)),
    }
}

async fn fill(
    from: &mut (impl AsyncRead + Unpin),
    buffer: &mut BytesMut,
    least: usize,
) -> Result<()> {
    while buffer.len() < least {
        buffer.reserve(READ_BYTES.max((least - buffer.len()).min(SMALL_BYTES)) / 2);
        if !matches!(from.read_buf(buffer).await, Ok(1..)) {
            return Err(lost());
        }
    }
    Ok(())
}

/// Hands over the messages that arrive together, until the client has left.
///
/// A client that stops sending right after its requests still wants them to run. One that does so
/// later has given up, which is an error. The result is the time that the last requests get.
pub(super) async fn read_all(
    mut from: impl AsyncRead + Unpin,
    to: &Inbox,
    budget: &Arc<Semaphore>,
) -> Result<Duration> {
    let mut buffer = BytesMut::new();
    loop {
        let asked = Instant::now();
        if let Err(error) = fill(&mut from, &mut buffer, HEAD).await {
            return if asked.elapsed() < RIGHT_AFTER {
                Ok(LAST_REQUESTS_WITHIN)
            } else {
                Err(error)
            };
        }
        let first = size(&buffer)?.unwrap_or(HEAD);
        let mut reserved = None;
        if first > SMALL_BYTES {
            let arrival = async {
                reserved = budget.clone().acquire_many_owned(first as u32).await.ok();
                fill(&mut from, &mut buffer, first).await
            };
            let late = |_| {
                SqlState::InsufficientResources.error("a large message has not arrived in time")
            };
            timeout(LARGE_WITHIN, arrival).await.map_err(late)??;
        }
        fill(&mut from, &mut buffer, first).await?;
        let mut messages = Vec::new();
        while let Ok(Some(size)) = size(&buffer)
            && size <= buffer.len()
        {
            let mut bytes = buffer.split_to(size).freeze();
            let kind = bytes[0];
            bytes.advance(HEAD);
            messages.push(Message { kind, body: bytes, _reserved: reserved.take() });
        }
        if first > SMALL_BYTES {
            // The rest would keep the large allocation.
            buffer = BytesMut::from(&buffer[..]);
        }
        let ends = messages.iter().any(|message| message.kind == b'X');
        let gives_up = ends && messages.len() == 1 && asked.elapsed() >= RIGHT_AFTER;
        to.add(messages).await;
        if ends {
            return if gives_up { Err(lost()) } else { Ok(Duration::MAX) };
        }
    }
}

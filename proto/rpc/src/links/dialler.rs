//! Keeps a link to one node open.

use super::framed::{Reader, write};
use super::outbound::Outbound;
use super::peer::Peer;
use super::{FIRST, HELLO_TIMEOUT, Inner, LinksConfig, SECOND, StreamId, parse_hello};
use crate::dial::{Target, dial};
use crate::frames::Protocol;
use crate::hello::Hello;
use rand::{RngExt, SeedableRng};
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::time::{sleep, timeout};
use truetime::SeededRng;

/// How long a link must last to count as stable, including the time to open it. After a stable
/// link, the reconnect backoff is reset to its minimum.
const STABLE_AFTER: Duration = Duration::from_secs(1);

/// Keeps reopening the link to a node until the task is aborted.
pub(super) async fn keep_connected(inner: Arc<Inner>, peer: Arc<Peer>) {
    let mut address = peer.address.subscribe();
    let mut pauses = Pauses::new(&inner.config, peer.node.0);
    loop {
        let Some(at) = address.borrow_and_update().clone() else {
            if address.changed().await.is_err() {
                return;
            }
            continue;
        };
        let began = Instant::now();
        let to = Target::node(peer.node, at);
        match inner.open(&peer, &to, pauses.rng.random()).await {
            Ok((link, incoming)) => {
                tracing::info!(peer = %to, "link made");
                let reason = inner.read(&peer, &link.0, &link.0, incoming).await;
                tracing::info!(peer = %to, "link ended: {reason}");
                if began.elapsed() >= STABLE_AFTER {
                    pauses.reset();
                }
            }
            Err(reason) => {
                // Log each reason once, not on every attempt.
                if peer.record_failure(&reason) {
                    tracing::warn!(peer = %to, "no link: {reason}");
                }
            }
        }
        tokio::select! {
            () = sleep(pauses.next()) => {}
            changed = address.changed() => {
                if changed.is_err() {
                    return;
                }
                pauses.reset();
            }
        }
    }
}

/// A guard that closes the link on drop. Dropping the link alone would not end it, because its
/// connections stay open while one side can still send.
struct OpenLink(Arc<Outbound>);

impl Drop for OpenLink {
    fn drop(&mut self) {
        self.0.close("the link was abandoned");
    }
}

impl Inner {
    /// Opens both streams of a link. `number` distinguishes the link from earlier ones.
    async fn open(
        self: &Arc<Self>,
        peer: &Arc<Peer>,
        to: &Target,
        number: u64,
    ) -> Result<(OpenLink, Reader), String> {
        let queue = |stream| self.outbound(peer, StreamId { stream, link: number });
        let (link, second) = (OpenLink(queue(FIRST)), queue(SECOND));
        let (hello, incoming) = self.open_stream(peer, to, link.0.clone()).await?;
        link.0.set_second(second.clone())?;
        let (_, overtaking) = self.open_stream(peer, to, second.clone()).await?;
        let (reader, other, first) = (self.clone(), peer.clone(), link.0.clone());
        self.runtime.spawn(async move { reader.read(&other, &first, &second, overtaking).await });
        self.register(peer, &hello, &link.0, None)?;
        Ok((link, incoming))
    }

    /// Opens one stream, which sends the messages in `outbound`. Returns the other node's Hello.
    async fn open_stream(
        &self,
        peer: &Peer,
        to: &Target,
        outbound: Arc<Outbound>,
    ) -> Result<(Hello, Reader), String> {
        let connection = dial(to, &self.security, Protocol::Link, self.config.dial_within).await?;
        let (reading, writing) = tokio::io::split(connection);
        tokio::spawn(async move { write(&outbound, writing).await });
        let mut incoming = Reader::new(reading);
        let first = timeout(HELLO_TIMEOUT, incoming.next()).await;
        let (hello, _) = parse_hello(first.map_err(|_| "no Hello in time")?)?;
        if hello.node != peer.node {
            return Err(format!("{} is there instead of {}", hello.node, peer.node));
        }
        self.check_hello(&hello)?;
        Ok((hello, incoming))
    }
}

/// Backoff between connection attempts. The delay grows and is jittered, so that nodes that lost
/// their links together do not all reconnect at the same time.
struct Pauses {
    min: Duration,
    max: Duration,
    next: Duration,
    rng: SeededRng,
}

impl Pauses {
    fn new(config: &LinksConfig, peer: u32) -> Pauses {
        let min = config.pause_min;
        let max = config.pause_max.max(config.pause_min);
        let rng = SeededRng::seed_from_u64(config.seed ^ u64::from(peer));
        Pauses { min, max, next: min, rng }
    }

    fn reset(&mut self) {
        self.next = self.min;
    }

    /// Returns the next delay, which is between half the current ceiling and the ceiling.
    fn next(&mut self) -> Duration {
        let ceiling = self.next;
        self.next = (ceiling * 2).min(self.max);
        ceiling.mul_f64(self.rng.random_range(0.5..=1.0))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pauses_grow_to_their_bound_and_start_over() {
        let config = LinksConfig { seed: 3, ..LinksConfig::default() };
        let mut pauses = Pauses::new(&config, 1);
        let mut ceiling = config.pause_min;
        for _ in 0..12 {
            let pause = pauses.next();
            assert!(pause >= ceiling / 2 && pause <= ceiling, "{pause:?} of {ceiling:?}");
            ceiling = (ceiling * 2).min(config.pause_max);
        }
        assert_eq!(ceiling, config.pause_max);
        pauses.reset();
        assert!(pauses.next() <= config.pause_min);
    }
}

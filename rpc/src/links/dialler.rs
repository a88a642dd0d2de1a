//! Keeps a link to one node open.

use super::outbound::Outbound;
use super::peer::Peer;
use super::transport::{Incoming, Transport};
use super::{FIRST, HELLO_TIMEOUT, Inner, LinksConfig, SECOND, StreamId, parse_hello};
use crate::dial::Target;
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
            Ok((transport, link, incoming)) => {
                tracing::info!(peer = %to, "link made");
                let reason = inner.read(&peer, &link.0, &link.0, incoming).await;
                let reason = transport.broken().unwrap_or(reason);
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
    /// Opens one link, including the exchange of Hellos. The link gets a second stream if the other
    /// node supports that. `number` distinguishes the link from earlier ones.
    async fn open(
        self: &Arc<Self>,
        peer: &Arc<Peer>,
        to: &Target,
        number: u64,
    ) -> Result<(Transport, OpenLink, Incoming), String> {
        let within = self.config.dial_within;
        let mut transport = Transport::connect(to, &self.security, within).await?;
        let mut id = StreamId { stream: FIRST, link: number };
        let link = OpenLink(self.outbound(peer, id));
        let opened_streams = timeout(HELLO_TIMEOUT, async {
            let (hello, answer, incoming) = self.open_stream(&mut transport, peer, &link.0).await?;
            if answer.stream == FIRST {
                id.stream = SECOND;
                let second = self.outbound(peer, id);
                link.0.set_second(second.clone())?;
                let (_, _, incoming) = self.open_stream(&mut transport, peer, &second).await?;
                let reader = self.clone();
                let peer = peer.clone();
                let link = link.0.clone();
                self.runtime.spawn(async move {
                    reader.read(&peer, &link, &second, incoming).await;
                });
            }
            self.register(peer, &hello, &link.0, None)?;
            Ok::<_, String>(incoming)
        });
        let incoming = opened_streams.await.unwrap_or_else(|_| Err("no Hello in time".into()))?;
        Ok((transport, link, incoming))
    }

    /// Opens one stream. Returns the other node's Hello and the stream id in it. `StreamId::stream`
    /// is 0 if the other node supports only one stream.
    async fn open_stream(
        &self,
        transport: &mut Transport,
        peer: &Peer,
        outbound: &Arc<Outbound>,
    ) -> Result<(Hello, StreamId, Incoming), String> {
        let mut incoming = transport.open_stream(outbound.clone()).await?;
        let first = incoming.next().await;
        let first = first.map_err(|reason| transport.broken().unwrap_or(reason))?;
        let (hello, answer) = parse_hello(first)?;
        if hello.node != peer.node {
            return Err(format!("{} is there instead of {}", hello.node, peer.node));
        }
        self.check_hello(&hello)?;
        Ok((hello, answer, incoming))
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

//! The events that stop a server: Ctrl-C, SIGTERM, and the end of its parent process.

use command::exit::Exit;
use command::interrupt;
use node::{LOG, Stop};
use std::future::pending;
use std::io::{self, Read};
use std::process;
use std::time::Duration;
use tokio::signal::unix::{Signal, SignalKind, signal};
use tracing::warn;

/// Installs the signal handlers, and returns a future that completes at the first signal. The node
/// then has the time `drain` to stop; a second signal ends the process.
///
/// With `until_stdin_closes`, the node also stops, at once, when its standard input is closed,
/// which happens when its parent process exits.
///
/// # Errors
/// A handler cannot be installed.
pub fn stop_request(
    drain: Duration,
    until_stdin_closes: bool,
) -> Result<impl Future<Output = Stop>, Exit> {
    interrupt::install_handler();
    let mut events = StopEvents::listen(until_stdin_closes)?;
    Ok(async move {
        let reason = events.next().await;
        if reason == StopReason::Orphaned {
            return Stop { reason: reason.name(), drain: None };
        }
        tokio::spawn(end_at_once(events));
        Stop { reason: reason.name(), drain: Some(drain) }
    })
}

/// Why a server stops.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum StopReason {
    Interrupted,
    Terminated,
    Orphaned,
}

impl StopReason {
    fn name(self) -> &'static str {
        match self {
            StopReason::Interrupted => "Ctrl-C",
            StopReason::Terminated => "SIGTERM",
            StopReason::Orphaned => "standard input was closed",
        }
    }
}

/// The events that stop a server.
struct StopEvents {
    terminations: Signal,
    orphaned: Option<tokio::sync::oneshot::Receiver<()>>,
}

impl StopEvents {
    fn listen(until_stdin_closes: bool) -> Result<StopEvents, Exit> {
        let terminations = signal(SignalKind::terminate())
            .map_err(|error| Exit::failed(format!("cannot handle signals: {error}")))?;
        Ok(StopEvents { terminations, orphaned: until_stdin_closes.then(stdin_closed) })
    }

    async fn next(&mut self) -> StopReason {
        let orphaned = async {
            match &mut self.orphaned {
                Some(orphaned) => {
                    let _ = orphaned.await;
                }
                None => pending().await,
            }
        };
        tokio::select! {
            () = interrupt::ctrl_c() => StopReason::Interrupted,
            _ = self.terminations.recv() => StopReason::Terminated,
            () = orphaned => StopReason::Orphaned,
        }
    }
}

/// Completes when standard input is closed. The wait runs on a separate thread, because a read
/// cannot be cancelled.
fn stdin_closed() -> tokio::sync::oneshot::Receiver<()> {
    let (end, ended) = tokio::sync::oneshot::channel();
    std::thread::spawn(move || {
        let mut ignored = [0; 64];
        while io::stdin().lock().read(&mut ignored).is_ok_and(|read| read > 0) {}
        let _ = end.send(());
    });
    ended
}

/// Exits the process on the next signal. Acknowledged commits are safe, because they are on disk at
/// a majority of replicas (P1).
async fn end_at_once(mut events: StopEvents) {
    let reason = events.next().await.name();
    warn!(target: LOG, "{reason} again: ending at once");
    process::exit(130);
}

//! Handles Ctrl-C even while every runtime thread is busy.
//!
//! A query can occupy all workers, and a busy runtime does not poll for signals. Therefore a
//! separate thread receives the signals and notifies the waiting tasks. If no task waits, the signal
//! is kept for the next one.

use crate::exit::Exit;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{OnceLock, mpsc};
use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::watch;

/// The number of times that Ctrl-C was pressed.
static PRESSED: OnceLock<watch::Sender<u64>> = OnceLock::new();
/// How many of these a task has taken.
static TAKEN: AtomicU64 = AtomicU64::new(0);

/// Installs the handler, after which Ctrl-C no longer terminates the process by itself. Some code,
/// such as a line editor, replaces the handler temporarily and then restores the one it found. Call
/// this function before any such code runs.
pub fn install_handler() {
    PRESSED.get_or_init(listen);
}

/// Returns a future that completes at the first Ctrl-C that no task had taken at this call. So one
/// signal completes all futures that exist together.
pub fn ctrl_c() -> impl Future<Output = ()> + Send + use<> {
    let mut pressed = PRESSED.get_or_init(listen).subscribe();
    let next = TAKEN.load(Ordering::Relaxed) + 1;
    async move {
        pressed.wait_for(|times| *times >= next).await.expect("`PRESSED` keeps the sender");
        TAKEN.fetch_max(next, Ordering::Relaxed);
    }
}

/// Discards the signals that no task has taken. A prompt calls this for each new line, which an
/// earlier Ctrl-C must not stop.
pub fn discard_pending() {
    TAKEN.fetch_max(*PRESSED.get_or_init(listen).borrow(), Ordering::Relaxed);
}

/// Runs `work` until it completes. If Ctrl-C is pressed first, drops `work`.
///
/// # Errors
/// Returns the error from `work`, or [`Exit::Interrupted`].
pub async fn or_stopped<T>(work: impl Future<Output = Result<T, Exit>>) -> Result<T, Exit> {
    tokio::select! {
        ended = work => ended,
        () = ctrl_c() => Err(Exit::Interrupted("stopped".into())),
    }
}

fn listen() -> watch::Sender<u64> {
    let (sender, _) = watch::channel(0);
    let count = sender.clone();
    let (ready, is_ready) = mpsc::channel::<()>();
    std::thread::spawn(move || {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
        // If the runtime cannot be created, no handler is installed, and Ctrl-C terminates the
        // process.
        let Ok(runtime) = runtime else { return };
        runtime.block_on(async {
            let Ok(mut interrupts) = signal(SignalKind::interrupt()) else { return };
            drop(ready);
            while interrupts.recv().await.is_some() {
                count.send_modify(|times| *times += 1);
            }
        });
    });
    // Wait until the handler is installed or its installation has failed. Either way the channel
    // closes without a message being sent.
    let _ = is_ready.recv();
    sender
}

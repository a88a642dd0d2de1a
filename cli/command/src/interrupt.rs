//! Handles Ctrl-C even while every runtime thread is busy.
//!
//! A query can occupy all workers, and a busy runtime does not poll for signals. Therefore a
//! separate thread receives the signals and notifies the waiting tasks. If no task waits, the signal
//! is kept for the next one.

use crate::exit::Exit;
use signal_hook::consts::{SIGINT, SIGTERM};
use signal_hook::iterator::Signals;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use tokio::sync::watch;

/// The number of times that Ctrl-C was pressed.
static PRESSED: OnceLock<watch::Sender<u64>> = OnceLock::new();
/// How many of these a task has taken.
static TAKEN: AtomicU64 = AtomicU64::new(0);
static TAKES_TERMINATION: AtomicBool = AtomicBool::new(false);

/// Installs the handler, after which Ctrl-C no longer terminates the process by itself. Some code,
/// such as a line editor, replaces the handler temporarily and then restores the one it found. Call
/// this function before any such code runs.
pub fn install_handler() {
    PRESSED.get_or_init(listen);
}

/// Like [`install_handler`], and lets SIGTERM count as Ctrl-C. Call it first.
pub fn install_handler_with_termination() {
    TAKES_TERMINATION.store(true, Ordering::Relaxed);
    install_handler();
}

/// Whether a signal is left to the tasks, so that it must not end the process.
pub(crate) fn takes(signal: i32) -> bool {
    PRESSED.get().is_some()
        && (signal == SIGINT || signal == SIGTERM && TAKES_TERMINATION.load(Ordering::Relaxed))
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
    let termination = TAKES_TERMINATION.load(Ordering::Relaxed).then_some(SIGTERM);
    // Without a handler, the signals terminate the process.
    if let Ok(mut signals) = Signals::new([SIGINT].into_iter().chain(termination)) {
        let note = move |_| count.send_modify(|times| *times += 1);
        std::thread::spawn(move || signals.forever().for_each(note));
    }
    sender
}

//! Runs [`Server`](crate::Server) on threads, in production.
//!
//! ```text
//!   requests, messages ──► shard thread ──► step ──► apply (no sync), send, reply
//!                             ▲   │ persist                │ read
//!                   Persisted │   ▼                        ▼
//!                          log writer: one batch, one   readers: a small pool; short reads
//!                          sync for all shards (P5)     from memory run within the step
//! ```
//!
//! A caller with a short request, or the log writer, steps a free shard itself (`station`).
//!
//! If a step applies 1 MiB or more, another thread writes that data (`version_writer`). Meanwhile
//! the shard continues with heartbeats and votes, but delays subsequent reads. Yet another thread
//! encodes long messages to other processes (`long_messages`).
//!
//! A group always belongs to the same shard (group number modulo shards). The queues between the
//! threads are unbounded. In practice their length is limited by the number of client
//! requests, which is at most [`REQUESTS_MAX`], and by Paxos flow control.
//!
//! A failed write terminates the process (P1). Damage to rows or logs is repaired (`threads`).
mod housekeeper;
mod in_process;
mod log_writer;
mod long_messages;
mod mailbox;
mod meters;
mod node;
mod reader;
mod shard;
#[cfg(test)]
mod space_tests;
mod station;
mod threads;
mod verification;
mod version_writer;

pub use crate::storage::reads::execute_scan;
pub use crate::storage::reads::{PAGE_BYTES_MAX, execute};
pub use in_process::{InProcess, TokioClock};
pub use meters::Meters;
pub use node::{Node, NodeConfig, NodeStats};

use crate::envelope::Envelope;
use crate::storage::StorageError;
use proto::request::Reply;
use proto::{Error, NodeId};
use std::io::{self, Write};
use std::thread::{self, JoinHandle};
use tokio::sync::oneshot;

/// Maximum number of concurrent client requests per node. Further requests are rejected.
pub const REQUESTS_MAX: usize = 10_000;
/// Maximum length of a shard's event queue. Once it is full, messages from other nodes are dropped.
pub const INBOX_MAX: usize = 65_536;
/// Maximum number of groups per shard. A full shard ignores invitations to new groups.
pub const GROUPS_MAX: usize = 100_000;
/// The exit code after a disk error (`EX_IOERR`).
pub const EXIT_DISK: i32 = 74;

/// The number of reader threads with which the parts of a scan use all cores (Q8).
pub fn readers_for_all_cores() -> usize {
    thread::available_parallelism().map_or(1, usize::from).max(2)
}

/// Sends messages to other nodes.
pub trait Outbound: Send + Sync {
    /// Sends a message without blocking. The message is lost if it cannot be sent now, or if the
    /// node is not running.
    fn send(&self, to: NodeId, envelope: Envelope);
}

/// The channel through which the server returns the reply to a request.
pub(crate) type Responder = oneshot::Sender<Result<Reply, Error>>;

/// Spawns a server thread.
fn spawn(name: String, body: impl FnOnce() + Send + 'static) -> JoinHandle<()> {
    let thread = thread::Builder::new().name(name).spawn(move || ending_on_panic(body));
    thread.expect("the system can start a thread")
}

/// Does the work of a server. The thread may already be unwinding, from a panic of its program.
fn ending_on_panic(work: impl FnOnce()) {
    let end = EndOnPanic;
    work();
    std::mem::forget(end);
}

/// Terminates the process if a server thread panics. A panic means that a protocol assertion
/// failed, and the server must not continue without the thread.
struct EndOnPanic;

impl Drop for EndOnPanic {
    fn drop(&mut self) {
        let hint = "keep the data folder, and report this fault; if it repeats at each start, \
                    replace the node, or run `meridian salvage`";
        let words = "fatal: an invariant of the protocol failed; see above";
        say_last(format!("{words}\nhint: {hint}"));
        std::process::abort();
    }
}

/// Terminates the process after a disk error, because a process that cannot write must not reply
/// (P1). Does not retry or clean up; the next start recovers from disk.
pub fn fatal(description: &str, error: &StorageError) -> ! {
    let hint = match error {
        StorageError::Corruption(_) => {
            "check the disk, and delete none of the folder's files; replace the node, or run \
             `meridian salvage` if no other has its data"
        }
        StorageError::Full(_) => "free some space outside the folder; then start the server again",
        _ => "if the disk is full, free some space; then start the server again",
    };
    say_last(format!("fatal: {description}: {error}\nhint: {hint}"));
    std::process::exit(EXIT_DISK);
}

/// Writes to standard error, but waits at most two seconds for its reader (Y15).
pub fn say_last(words: String) {
    let (done, written) = crossbeam::channel::bounded(1);
    // The log may be on a failed disk, where `eprintln!` would panic.
    let _ = thread::Builder::new().spawn(move || done.send(writeln!(io::stderr(), "{words}")));
    let _ = written.recv_timeout(std::time::Duration::from_secs(2));
}

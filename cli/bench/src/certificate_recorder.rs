//! Records commit certificates as clients receive them, in the format defined by
//! [`history::certificates::file`].

use ::history::certificates::{Entry, Header, file};
use client::CommitReceipt;
use proto::TxnId;
use std::fs::File;
use std::io::{self, BufWriter, Write};
use std::path::Path;
use std::sync::Mutex;
use truetime::providers::HostTime;

/// Writes certificates to a file while clients run.
pub struct Recorder {
    host: HostTime,
    zero_ns: u64,
    out: Mutex<BufWriter<File>>,
}

/// An acknowledged commit.
pub struct AcknowledgedCommit {
    /// The client number.
    pub client: u32,
    /// The committed transaction.
    pub txn: TxnId,
    /// When the client began the transaction, as returned by [`Recorder::now_ns`].
    pub began_ns: u64,
    /// When the client received the response, as returned by [`Recorder::now_ns`].
    pub acknowledged_ns: u64,
    /// The commit response.
    pub receipt: CommitReceipt,
}

impl Recorder {
    /// Creates the file, and writes `header` with the current time as the start time.
    ///
    /// # Errors
    /// The file cannot be written.
    pub fn create(path: &Path, header: Header) -> io::Result<Recorder> {
        let host = HostTime::new();
        let zero_ns = host.now_ns();
        let header = Header { zero_us: zero_ns / 1_000, ..header };
        let mut out = BufWriter::new(File::create(path)?);
        file::write_header(&mut out, &header)?;
        Ok(Recorder { host, zero_ns, out: Mutex::new(out) })
    }

    /// Nanoseconds since the recording began.
    pub fn now_ns(&self) -> u64 {
        self.host.now_ns() - self.zero_ns
    }

    /// Adds a commit to the file.
    ///
    /// # Errors
    /// The file cannot be written.
    pub fn record(&self, commit: AcknowledgedCommit) -> io::Result<()> {
        let AcknowledgedCommit { client, txn, began_ns, acknowledged_ns, receipt } = commit;
        let certificate = receipt.certificate.map(|certificate| *certificate);
        let timestamp = receipt.timestamp;
        let entry = Entry { client, txn, timestamp, began_ns, acknowledged_ns, certificate };
        let mut line = Vec::new(); // format before taking the lock
        file::write_entry(&mut line, &entry)?;
        self.out.lock().unwrap_or_else(|poisoned| poisoned.into_inner()).write_all(&line)
    }

    /// Flushes the file.
    ///
    /// # Errors
    /// The file cannot be written.
    pub fn finish(&self) -> io::Result<()> {
        self.out.lock().unwrap_or_else(|poisoned| poisoned.into_inner()).flush()
    }
}

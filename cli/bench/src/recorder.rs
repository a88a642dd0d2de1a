//! Writes a file of histories or of certificates while clients run.

use command::exit::Exit;
use std::fs::File;
use std::io::{self, BufWriter, Write};
use std::path::Path;
use std::sync::Mutex;
use truetime::providers::HostTime;

/// A file to which all clients add lines, and the clock for their times.
pub struct Recorder {
    host: HostTime,
    zero_ns: u64,
    out: Mutex<BufWriter<File>>,
}

impl Recorder {
    /// Creates the file. `header` gets the current time in microseconds, which is the start time.
    ///
    /// # Errors
    /// The file cannot be written.
    pub fn create(
        path: &Path,
        header: impl FnOnce(&mut BufWriter<File>, u64) -> io::Result<()>,
    ) -> Result<Recorder, Exit> {
        let failed = |error| Exit::failed(format!("{}: {error}", path.display()));
        let host = HostTime::new();
        let zero_ns = host.now_ns();
        let mut out = BufWriter::new(File::create(path).map_err(failed)?);
        header(&mut out, zero_ns / 1_000).map_err(failed)?;
        Ok(Recorder { host, zero_ns, out: Mutex::new(out) })
    }

    /// Nanoseconds since the recording began.
    pub fn now_ns(&self) -> u64 {
        self.host.now_ns() - self.zero_ns
    }

    /// Adds the line that `format` writes.
    ///
    /// # Errors
    /// The file cannot be written.
    pub fn record(&self, format: impl FnOnce(&mut Vec<u8>) -> io::Result<()>) -> io::Result<()> {
        let mut line = Vec::new(); // format before taking the lock
        format(&mut line)?;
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

#[cfg(test)]
mod tests {
    use super::*;
    use ::history::file::{self, Header, Lines};
    use ::history::{Cell, Ending, Kind, Operation};
    use proto::TxnId;
    use std::collections::BTreeMap;
    use std::io::BufReader;
    use truetime::Timestamp;

    #[test]
    fn recorded_histories_can_be_read() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("history");
        let header = |zero_us| Header { total: 10, zero_us, ..Header::default() };
        let recorder =
            Recorder::create(&path, |out, now| file::write_header(out, &header(now))).unwrap();
        let txn = TxnId { client: 0x1f, seq: 1 };
        let op = Operation {
            client: 3,
            txn,
            kind: Kind::ReadWrite,
            began_ns: 5,
            ended_ns: 10,
            ending: Ending::At(Timestamp::from_micros(7)),
            writes: [("k".into(), Cell::number(txn, -3))].into(),
            reads: BTreeMap::new(),
        };
        recorder.record(|line| file::write_operation(line, &op)).unwrap();
        recorder.finish().unwrap();
        assert!(recorder.now_ns() < 60_000_000_000);
        let mut lines = Lines::open(BufReader::new(File::open(&path).unwrap())).unwrap();
        assert_eq!(lines.header().total, 10);
        assert!(lines.header().zero_us > 1_600_000_000_000_000);
        assert_eq!(lines.next().unwrap().unwrap(), op);
        assert!(lines.next().is_none());
    }
}

//! The access log: one JSON line for each sign-in, refusal, administration and schema change (U17).

use crate::Error;
use chrono::{SecondsFormat, Utc};
use parking_lot::Mutex;
use proto::identity::Peer;
use serde_json::json;
use std::fs::{self, File, OpenOptions};
use std::io::{self, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::PathBuf;
use std::time::{Duration, Instant};

/// At this size, the file replaces the one with `.1` after its name, and a new one begins.
const FILE_BYTES_MAX: u64 = 64 << 20;
/// The refusals per second that get a line. The next line counts the others.
const REFUSALS_PER_SECOND: u64 = 100;
/// The characters of a field that are written. A caller chooses some of the texts.
const FIELD_MAX: usize = 1_000;

/// A port with its protocol.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Listener {
    /// Meridian's own protocol.
    Native,
    /// The Cloud Spanner API.
    Spanner,
    /// The web console.
    Console,
    /// PostgreSQL's protocol.
    Postgres,
}

/// A caller at a listener.
#[derive(Clone, Copy, Debug)]
pub struct Visit<'a> {
    /// The listener.
    pub listener: Listener,
    /// The connection.
    pub peer: &'a Peer,
    /// The user that a token or a password names. Without it, the certificate names the caller.
    pub user: Option<&'a str>,
}

/// The access log of one server. Its file is created with the first line.
pub struct AccessLog {
    path: PathBuf,
    state: Mutex<State>,
}

struct State {
    refusals: u64,
    /// The start of the current second, and the refusals since.
    second: (Instant, u64),
    /// The refusals without a line since the last line.
    omitted: u64,
    /// Whether the last write has failed, and was reported.
    is_failing: bool,
}

impl AccessLog {
    /// A log that appends to this file.
    pub fn new(path: PathBuf) -> AccessLog {
        let state =
            State { refusals: 0, second: (Instant::now(), 0), omitted: 0, is_failing: false };
        AccessLog { path, state: Mutex::new(state) }
    }

    /// The number of refusals since the start.
    pub fn refusals(&self) -> u64 {
        self.state.lock().refusals
    }

    /// Records that an action was allowed.
    pub fn allowed(&self, visit: Visit<'_>, action: &str) {
        self.write(&mut self.state.lock(), visit, action, "allowed");
    }

    /// Records a refusal, and returns it.
    pub fn refused(&self, visit: Visit<'_>, action: &str, error: Error) -> Error {
        let mut state = self.state.lock();
        state.refusals += 1;
        if state.second.0.elapsed() >= Duration::from_secs(1) {
            state.second = (Instant::now(), 0);
        }
        state.second.1 += 1;
        if state.second.1 > REFUSALS_PER_SECOND {
            state.omitted += 1;
        } else {
            self.write(&mut state, visit, action, &format!("refused: {error}"));
        }
        error
    }

    fn write(&self, state: &mut State, visit: Visit<'_>, action: &str, result: &str) {
        let short = |text: &str| -> String { text.chars().take(FIELD_MAX).collect() };
        let mut line = json!({
            "time": Utc::now().to_rfc3339_opts(SecondsFormat::Micros, true),
            "user": visit.user.map_or_else(|| visit.peer.identity.to_string(), short),
            "address": visit.peer.address.to_string(),
            "door": format!("{:?}", visit.listener).to_lowercase(),
            "action": short(action),
            "result": short(result),
        });
        if state.omitted > 0 {
            line["refusals_omitted"] = std::mem::take(&mut state.omitted).into();
        }
        let text = format!("{}\n", in_ascii(&line.to_string()));
        let written = self.open().and_then(|mut file| file.write_all(text.as_bytes()));
        if let (Err(error), false) = (&written, state.is_failing) {
            tracing::error!(%error, "cannot write the access log {}", self.path.display());
        }
        state.is_failing = written.is_err();
    }

    /// Opens the file for each line, so that another program may move it at any time.
    fn open(&self) -> io::Result<File> {
        if fs::metadata(&self.path).is_ok_and(|file| file.len() >= FILE_BYTES_MAX) {
            fs::rename(&self.path, self.path.with_added_extension("1"))?;
        }
        OpenOptions::new().append(true).create(true).mode(0o600).open(&self.path)
    }
}

/// Escapes all other characters of a JSON text, so that none controls a terminal.
fn in_ascii(json: &str) -> String {
    let escaped = |unit: u16| match u8::try_from(unit) {
        Ok(byte @ b' '..=b'~') => char::from(byte).to_string(),
        _ => format!("\\u{unit:04x}"),
    };
    json.encode_utf16().map(escaped).collect()
}

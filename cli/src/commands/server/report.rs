//! What a server keeps for `meridian admin report`: its settings, and the last lines of its log.
//!
//! A line about a statement or a job can quote rows. So only the lines of known targets keep their text.

use cluster::ReportFiles;
use parking_lot::Mutex;
use std::collections::VecDeque;
use std::fmt;
use std::sync::Arc;
use tracing::{Event, Level, Subscriber};
use tracing_subscriber::fmt::format::Writer;
use tracing_subscriber::fmt::time::{FormatTime, SystemTime};
use tracing_subscriber::layer::{Context, Layer};

const LINES_MAX: usize = 1_000;
const LINE_CHARS_MAX: usize = 1_000;
/// These crates see no statement, and log no key.
const OPEN_CRATES: [&str; 3] = ["rpc", "spanserver", "truetime"];
#[rustfmt::skip]
const OPEN_TARGETS: [&str; 16] = [
    node::LOG, "cluster::adopt", "cluster::background", "cluster::driver", "cluster::folder_level",
    "cluster::handler", "cluster::heartbeat", "cluster::host", "cluster::join", "cluster::level",
    "cluster::map_cache", "cluster::pace", "cluster::reserve", "cluster::root", "cluster::server::start",
    "cluster::time",
];

/// A layer of the log. Its clones share the lines.
#[derive(Clone, Debug)]
pub struct Report {
    /// No setting is a secret: passwords and keys lie in files.
    settings: Arc<str>,
    lines: Arc<Mutex<VecDeque<String>>>,
}

impl Report {
    pub fn new(settings: String) -> Report {
        Report { settings: settings.into(), lines: Arc::default() }
    }
}

fn write_line(line: &mut String, event: &Event<'_>) -> fmt::Result {
    let (about, mut writer) = (event.metadata(), Writer::new(line));
    let target = about.target();
    SystemTime.format_time(&mut writer)?;
    write!(writer, " {:>5} {target}:", about.level())?;
    let is_open = target.split("::").next().is_some_and(|name| OPEN_CRATES.contains(&name));
    if is_open || OPEN_TARGETS.contains(&target) {
        return super::logs::write_fields(writer, event);
    }
    let (file, number) = (about.file().unwrap_or_default(), about.line().unwrap_or_default());
    write!(writer, " (withheld; written at {file}:{number})")
}

impl<S: Subscriber> Layer<S> for Report {
    fn on_event(&self, event: &Event<'_>, _: Context<'_, S>) {
        let mut line = String::new();
        if *event.metadata().level() <= Level::INFO && write_line(&mut line, event).is_ok() {
            let mut lines = self.lines.lock();
            if lines.len() == LINES_MAX {
                lines.pop_front();
            }
            lines.push_back(line.chars().take(LINE_CHARS_MAX).chain(['\n']).collect());
        }
    }
}

impl ReportFiles for Report {
    fn files(&self) -> Vec<(&'static str, String)> {
        let log = String::from_iter(self.lines.lock().iter().map(String::as_str));
        vec![("settings.toml", self.settings.to_string()), ("log.txt", log)]
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tracing_subscriber::layer::SubscriberExt;

    #[test]
    fn only_known_targets_keep_their_text_and_old_lines_go() {
        let report = Report::new(String::new());
        tracing::subscriber::with_default(
            tracing_subscriber::registry().with(report.clone()),
            || {
                (0..LINES_MAX)
                    .for_each(|number| tracing::info!(target: "rpc::links", number, "link made"));
                tracing::warn!(target: "jobs", key = "row", "duplicate row");
                tracing::info!(target: "cluster::driver::keys", key = "row", "placement");
                tracing::debug!(target: "rpc", "a row");
            },
        );
        let log = &report.files()[1].1;
        assert!(log.lines().next().unwrap().ends_with("link made number=2"));
        assert!(
            log.lines().count() == LINES_MAX
                && log.contains("WARN jobs: (withheld")
                && !log.contains("row")
        );
    }
}

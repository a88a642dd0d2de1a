//! The server log, written to standard error with one line per event.
//!
//! ```text
//! 2026-11-21T23:41:07.123456Z  INFO n1 server: listening on 127.0.0.1:7101
//! {"time":"2026-11-21T23:41:07.123456Z","level":"INFO","node":1,"target":"rpc::links","message":"…"}
//! ```
//!
//! An event's extra fields follow the message, or go in the `fields` JSON object. This keeps them
//! apart from the fields that every line has. For example, an event about another node may have its
//! own `node` field.
//!
//! Log times come from the host's clock, not from the clock that the protocol uses (T1).

use super::report::Report;
use super::settings::{LogForm, Settings};
use command::exit::Exit;
use command::output::{escape, escape_json};
use node::DroppedLines;
use serde_json::{Map, Value, json};
use spanserver::runtime::say_last;
use std::backtrace::Backtrace;
use std::fmt;
use std::io::{self, IsTerminal};
use std::sync::Arc;
use tracing::field::{Field, Visit};
use tracing::{Event, Level, Subscriber};
use tracing_appender::non_blocking::{NonBlockingBuilder, WorkerGuard};
use tracing_subscriber::EnvFilter;
use tracing_subscriber::fmt::format::Writer;
use tracing_subscriber::fmt::time::{FormatTime, SystemTime};
use tracing_subscriber::fmt::{FmtContext, FormatEvent, FormatFields};
use tracing_subscriber::layer::SubscriberExt;
use tracing_subscriber::registry::LookupSpan;
use tracing_subscriber::util::SubscriberInitExt;

/// The most lines that wait for the reader of standard error. Further ones are dropped (Y15).
const QUEUED_LINES_MAX: usize = 8_192;

/// Starts the log. Dropping the guard writes the lines that still wait.
///
/// # Errors
/// The filter is invalid, or the log has already been started.
pub fn start(settings: &Settings, report: Report) -> Result<(WorkerGuard, DroppedLines), Exit> {
    let queue = NonBlockingBuilder::default().buffered_lines_limit(QUEUED_LINES_MAX);
    let (writer, guard) = queue.thread_name("log").finish(io::stderr());
    let dropped = writer.error_counter();
    let filter = EnvFilter::builder().parse(&settings.log_level).map_err(Exit::failed)?;
    let lines = Lines { node: settings.node, form: settings.log };
    tracing_subscriber::fmt()
        .with_env_filter(filter)
        .with_writer(writer)
        .log_internal_errors(false) // reporting a failed write to standard error would panic
        .with_ansi(settings.log == LogForm::Text && io::stderr().is_terminal() && !is_colourless())
        .event_format(lines)
        .finish()
        .with(report)
        .try_init()
        .map_err(Exit::failed)?;
    std::panic::set_hook(Box::new(|panic| {
        let thread = std::thread::current();
        let name = thread.name().unwrap_or_default();
        say_last(format!("thread '{name}' {panic}\n{}", Backtrace::capture()));
    }));
    Ok((guard, Arc::new(move || dropped.dropped_lines() as u64)))
}

/// Whether the environment disables colours: <https://no-color.org>.
fn is_colourless() -> bool {
    std::env::var_os("NO_COLOR").is_some_and(|value| !value.is_empty())
}

/// The format of log lines.
pub struct Lines {
    /// This node's number.
    pub node: u32,
    pub form: LogForm,
}

impl<S, N> FormatEvent<S, N> for Lines
where
    S: Subscriber + for<'s> LookupSpan<'s>,
    N: for<'w> FormatFields<'w> + 'static,
{
    fn format_event(
        &self,
        _: &FmtContext<'_, S, N>,
        mut writer: Writer<'_>,
        event: &Event<'_>,
    ) -> fmt::Result {
        match self.form {
            LogForm::Text => self.text(&mut writer, event),
            LogForm::Json => self.json(&mut writer, event),
        }
    }
}

impl Lines {
    fn text(&self, writer: &mut Writer<'_>, event: &Event<'_>) -> fmt::Result {
        SystemTime.format_time(writer)?;
        let level = event.metadata().level();
        let colour = match *level {
            Level::ERROR => 31,
            Level::WARN => 33,
            Level::INFO => 32,
            _ => 2,
        };
        if writer.has_ansi_escapes() {
            write!(writer, " \x1b[{colour}m{level:>5}\x1b[0m")?;
        } else {
            write!(writer, " {level:>5}")?;
        }
        write!(writer, " n{} {}:", self.node, event.metadata().target())?;
        write_fields(writer.by_ref(), event)?;
        writeln!(writer)
    }

    fn json(&self, writer: &mut Writer<'_>, event: &Event<'_>) -> fmt::Result {
        let mut time = String::new();
        SystemTime.format_time(&mut Writer::new(&mut time))?;
        let mut line = Map::new();
        line.insert("time".to_owned(), json!(time));
        line.insert("level".to_owned(), json!(event.metadata().level().as_str()));
        line.insert("node".to_owned(), json!(self.node));
        line.insert("target".to_owned(), json!(event.metadata().target()));
        let mut fields = Map::new();
        event.record(&mut JsonFields(&mut fields));
        line.extend(fields.remove_entry("message"));
        if !fields.is_empty() {
            line.insert("fields".to_owned(), Value::Object(fields));
        }
        writeln!(writer, "{}", escape_json(&Value::Object(line).to_string()))
    }
}

/// Writes the message, then the other fields with their names.
pub fn write_fields(writer: Writer<'_>, event: &Event<'_>) -> fmt::Result {
    let mut fields = TextFields { writer, result: Ok(()) };
    event.record(&mut fields);
    fields.result
}

struct TextFields<'w> {
    writer: Writer<'w>,
    result: fmt::Result,
}

impl TextFields<'_> {
    /// Writes a field without line breaks or control characters, so that each event stays on one
    /// line.
    fn write(&mut self, field: &Field, text: &str) {
        let text = text.replace('\n', "; ");
        let text = escape(&text);
        self.result = self.result.and_then(|()| match field.name() {
            "message" => write!(self.writer, " {text}"),
            name => write!(self.writer, " {name}={text}"),
        });
    }
}

impl Visit for TextFields<'_> {
    fn record_str(&mut self, field: &Field, value: &str) {
        self.write(field, value);
    }

    fn record_debug(&mut self, field: &Field, value: &dyn fmt::Debug) {
        self.write(field, &format!("{value:?}"));
    }
}

struct JsonFields<'m>(&'m mut Map<String, Value>);

impl Visit for JsonFields<'_> {
    fn record_str(&mut self, field: &Field, value: &str) {
        self.0.insert(field.name().to_owned(), json!(value));
    }

    fn record_u64(&mut self, field: &Field, value: u64) {
        self.0.insert(field.name().to_owned(), json!(value));
    }

    fn record_i64(&mut self, field: &Field, value: i64) {
        self.0.insert(field.name().to_owned(), json!(value));
    }

    fn record_f64(&mut self, field: &Field, value: f64) {
        self.0.insert(field.name().to_owned(), json!(value));
    }

    fn record_bool(&mut self, field: &Field, value: bool) {
        self.0.insert(field.name().to_owned(), json!(value));
    }

    fn record_debug(&mut self, field: &Field, value: &dyn fmt::Debug) {
        self.0.insert(field.name().to_owned(), json!(format!("{value:?}")));
    }
}

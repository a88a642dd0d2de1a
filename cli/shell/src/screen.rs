//! Where a statement's output goes: the terminal, a pager for long results, or a file.

use super::progress::QueryProgress;
use super::settings::Settings;
use command::output::Inert;
use std::env;
use std::fs::File;
use std::io::{self, BufWriter, Stdout, Write};
use std::process::{Child, ChildStdin, Command, Stdio};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::{self, JoinHandle};
use tokio::task::block_in_place;

/// Number of terminal lines that are kept free below a result, for its summary line and the next
/// prompt.
const LINES_FREE: usize = 3;

/// Writes the result of one statement.
pub struct Screen {
    target: Target,
    /// The query's progress display, which is removed before the first line is printed.
    progress: Option<QueryProgress>,
    /// Whether a pager is running. If so, the shell ignores Ctrl-C, because the pager handles it.
    is_paging: Arc<AtomicBool>,
    /// Whether the target leads to a terminal.
    is_shown: bool,
}

enum Target {
    Terminal(BufWriter<Stdout>),
    File(BufWriter<Arc<File>>),
    /// The lines buffered so far. They are printed when the result ends, or sent to a pager when
    /// they no longer fit the terminal.
    Held {
        text: Vec<u8>,
        lines_left: usize,
    },
    Pager {
        lines: ChildStdin,
        /// The thread that waits for the pager to exit.
        ended: JoinHandle<()>,
    },
    /// The user has quit the pager.
    Closed,
}

impl Screen {
    /// Creates the output for a statement.
    pub fn new(
        settings: &Settings,
        progress: Option<QueryProgress>,
        is_paging: Arc<AtomicBool>,
    ) -> Screen {
        let target = match (&settings.output, settings.page_lines()) {
            (Some(file), _) => Target::File(BufWriter::new(file.clone())),
            (None, Some(lines)) => {
                Target::Held { text: Vec::new(), lines_left: lines.saturating_sub(LINES_FREE) }
            }
            (None, None) => Target::Terminal(BufWriter::new(io::stdout())),
        };
        Screen { target, progress, is_paging, is_shown: settings.is_shown() }
    }

    /// Whether the user has quit the pager, in which case no more rows are needed.
    pub fn is_closed(&self) -> bool {
        matches!(self.target, Target::Closed)
    }

    /// Prints the buffered lines, and waits for the user to quit the pager.
    ///
    /// # Errors
    /// The output cannot be written.
    pub fn finish(&mut self) -> io::Result<()> {
        self.progress = None;
        match std::mem::replace(&mut self.target, Target::Closed) {
            Target::Held { text, .. } => {
                io::stdout().write_all(&text)?;
                io::stdout().flush()
            }
            Target::Pager { lines, ended } => {
                drop(lines);
                block_in_place(|| ended.join())
                    .map_err(|_| io::Error::other("cannot wait for the pager"))
            }
            Target::Terminal(mut out) => out.flush(),
            Target::File(mut out) => out.flush(),
            Target::Closed => Ok(()),
        }
    }

    /// Starts the pager and sends it the buffered lines. If there is no pager, prints them instead.
    fn page(&mut self, text: &[u8]) -> io::Result<()> {
        match start_pager() {
            Some((mut child, lines)) => {
                self.is_paging.store(true, Ordering::Relaxed);
                let is_paging = self.is_paging.clone();
                // The user can quit the pager while the query is still computing. Ctrl-C must then
                // stop the query.
                let ended = thread::spawn(move || {
                    let _ = child.wait();
                    is_paging.store(false, Ordering::Relaxed);
                });
                self.target = Target::Pager { lines, ended };
            }
            None => self.target = Target::Terminal(BufWriter::new(io::stdout())),
        }
        Unescaped(self).write_all(text)
    }
}

impl Drop for Screen {
    fn drop(&mut self) {
        // Wait for the pager even if the statement was cancelled. Otherwise the pager would share
        // the terminal with the next prompt.
        let _ = self.finish();
    }
}

impl Write for Screen {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let is_shown = self.is_shown;
        Inert::new(Unescaped(self), is_shown).write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        Unescaped(self).flush()
    }
}

struct Unescaped<'s>(&'s mut Screen);

impl Write for Unescaped<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        match &mut self.0.target {
            Target::Terminal(out) => {
                self.0.progress = None;
                out.write(bytes)
            }
            Target::File(out) => out.write(bytes),
            Target::Held { text, lines_left } => {
                text.extend_from_slice(bytes);
                let lines = bytes.iter().filter(|byte| **byte == b'\n').count();
                match lines_left.checked_sub(lines) {
                    Some(left) => *lines_left = left,
                    None => {
                        self.0.progress = None;
                        let text = std::mem::take(text);
                        self.0.page(&text)?;
                    }
                }
                Ok(bytes.len())
            }
            Target::Pager { lines, .. } => {
                let written = block_in_place(|| lines.write(bytes));
                if written.as_ref().is_err_and(|error| error.kind() == io::ErrorKind::BrokenPipe) {
                    self.0.finish()?;
                }
                written
            }
            Target::Closed => Err(io::ErrorKind::BrokenPipe.into()),
        }
    }

    fn flush(&mut self) -> io::Result<()> {
        match &mut self.0.target {
            Target::Terminal(out) => out.flush(),
            Target::File(out) => out.flush(),
            Target::Held { .. } | Target::Pager { .. } | Target::Closed => Ok(()),
        }
    }
}

/// Starts the program named by `PAGER`, or `less` by default. Returns `None` if it is not
/// installed.
fn start_pager() -> Option<(Child, ChildStdin)> {
    let mut command = match env::var_os("PAGER").filter(|name| !name.is_empty()) {
        Some(chosen) => {
            if !is_installed(&chosen.to_string_lossy()) {
                return None;
            }
            let mut command = Command::new("sh");
            command.arg("-c").arg(chosen);
            command
        }
        None => Command::new("less"),
    };
    if env::var_os("LESS").is_none() {
        // These options tell `less` to quit if the text fits the screen, keep colours, truncate
        // long lines, and leave the text on the terminal.
        command.env("LESS", "FRSX");
    }
    let mut child = command.stdin(Stdio::piped()).spawn().ok()?;
    let lines = child.stdin.take()?;
    Some((child, lines))
}

/// Whether `sh` can find the program in a command line such as `LESS=R less -S`. A program with
/// shell syntax, for example `~/bin/pager` or `cat|less`, is assumed to be installed.
fn is_installed(line: &str) -> bool {
    let program = line.split_whitespace().find(|word| !word.contains('=')).unwrap_or_default();
    if !program.chars().all(|c| c.is_alphanumeric() || "/._+-".contains(c)) {
        return true;
    }
    let mut search = Command::new("sh");
    search.args(["-c", "command -v \"$0\" >/dev/null", program]);
    search.status().is_ok_and(|status| status.success())
}

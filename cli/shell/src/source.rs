//! Scripts: statements and shell commands from a file, standard input or the command line.

use super::script::{Piece, Splitter};
use super::{Next, Shell, ShellError};
use command::exit::Exit;
use command::input::decode;
use command::interrupt::ctrl_c;
use futures::FutureExt;
use futures::future::BoxFuture;
use std::fs::File;
use std::io::{self, BufRead, BufReader, Cursor};
use std::path::{Path, PathBuf};
use tokio::sync::mpsc;

/// The source of a script.
#[derive(Clone, Debug)]
pub enum Source {
    /// A string from the command line.
    Text(String),
    /// A file. `-` stands for standard input.
    File(PathBuf),
}

/// A script. A separate thread reads its lines.
pub struct Script {
    /// The name to use in messages, or `None` for statements given on the command line.
    name: Option<String>,
    lines: mpsc::Receiver<io::Result<String>>,
}

impl Script {
    /// Opens a script.
    ///
    /// # Errors
    /// The file cannot be opened.
    pub fn open(source: Source) -> Result<Script, Exit> {
        let (name, reader): (_, Box<dyn BufRead + Send>) = match source {
            Source::Text(text) => (None, Box::new(Cursor::new(text))),
            Source::File(path) if path.as_os_str() == "-" => {
                (Some("standard input".to_owned()), Box::new(BufReader::new(io::stdin())))
            }
            Source::File(path) => {
                let shown = path.display().to_string();
                let file =
                    File::open(&path).map_err(|error| Exit::failed(format!("{shown}: {error}")))?;
                (Some(shown), Box::new(BufReader::new(file)))
            }
        };
        // Use a separate thread, because a read from standard input cannot be interrupted.
        let (sender, lines) = mpsc::channel(64);
        std::thread::spawn(move || send_lines(reader, &sender));
        Ok(Script { name, lines })
    }

    /// Creates the error for a failed statement. It gives the file and line in the style of a
    /// compiler.
    fn failure(&self, line: u64, message: &str) -> Exit {
        match &self.name {
            Some(name) => Exit::failed(format!("{name}:{line}: {message}")),
            None => Exit::failed(message),
        }
    }
}

/// Sends the lines of a script, which may be in UTF-8 or UTF-16, with any line endings. If the
/// first line ends without a CR, any later one is data.
fn send_lines(reader: Box<dyn BufRead + Send>, sender: &mpsc::Sender<io::Result<String>>) {
    let mut lines = match decode(reader, None) {
        Ok((lines, _)) => lines,
        Err(error) => return drop(sender.blocking_send(Err(error))),
    };
    let mut keeps_cr = None;
    while let Some(line) = lines.read_line().transpose() {
        let line = line.and_then(|line| {
            if line.is_damaged {
                Err(io::Error::other("the text is neither UTF-8 nor UTF-16"))
            } else if *keeps_cr.get_or_insert(!line.text.contains('\r')) {
                Ok(line.text.trim_end_matches('\n').to_owned())
            } else {
                Ok(line.content().to_owned())
            }
        });
        if sender.blocking_send(line).is_err() {
            return;
        }
    }
}

/// Runs a script's pieces until the end of the script, `\q`, or the first error.
///
/// # Errors
/// The script cannot be read, or a piece fails.
pub fn run_script(shell: &mut Shell, mut script: Script) -> BoxFuture<'_, Result<Next, Exit>> {
    Box::pin(async move {
        let mut splitter = Splitter::default();
        let mut line_number = 0;
        loop {
            let line = tokio::select! {
                line = script.lines.recv() => line,
                _ = ctrl_c() => return Err(Exit::Interrupted(String::new())),
            };
            let (pieces, is_end) = match line {
                Some(Ok(line)) => {
                    line_number += 1;
                    splitter.dialect = shell.database.dialect();
                    (splitter.line(&line), false)
                }
                Some(Err(error)) => return Err(script.failure(line_number + 1, &error.to_string())),
                None => (splitter.end().into_iter().collect(), true),
            };
            for piece in pieces {
                if run_piece(shell, &script, &piece).await? == Next::Quit {
                    return Ok(Next::Quit);
                }
            }
            if is_end {
                return Ok(Next::Continue);
            }
        }
    })
}

/// Runs the script in a file, for `\i`. The future is boxed because the script can run further
/// files.
pub(crate) fn run_file<'s>(shell: &'s mut Shell, path: &Path) -> BoxFuture<'s, Result<Next, Exit>> {
    let script = Script::open(Source::File(path.to_owned()));
    async move { run_script(shell, script?).await }.boxed()
}

async fn run_piece(shell: &mut Shell, script: &Script, piece: &Piece) -> Result<Next, Exit> {
    shell.run(piece).await.map_err(|error| match error {
        ShellError::Statement(message, line) => script.failure(piece.line + line - 1, &message),
        ShellError::Output(error) => error.into(),
        ShellError::Interrupted => Exit::Interrupted("stopped".into()),
    })
}

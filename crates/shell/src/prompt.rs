//! The prompt: reads statements from a terminal, with command history.

use super::editor::{self, EditorHelper};
use super::script::Splitter;
use super::{Next, Shell, ShellError, commands};
use meridian_command::exit::Exit;
use meridian_command::interrupt;
use meridian_command::private_files;
use rustyline::Editor;
use rustyline::error::ReadlineError;
use rustyline::history::FileHistory;
use std::env;
use std::io::ErrorKind;
use std::path::PathBuf;
use std::time::Duration;
use tokio::time::timeout;

const WELCOME: &str =
    "Meridian. Statements end with a semicolon; \\? for help, \\q or Ctrl-D to quit.";

/// How long the prompt waits for the servers to return the names for completion.
const NAMES_WAIT: Duration = Duration::from_millis(200);

/// Reads and runs statements until the user quits.
///
/// # Errors
/// The terminal cannot be read or written.
pub async fn run(shell: &mut Shell) -> Result<(), Exit> {
    interrupt::install_handler();
    shell.is_prompt = true;
    shell.settings.at_prompt();
    let mut editor = editor::open().map_err(Exit::failed)?;
    // Ignore history file errors. At worst, the history is not saved for the next session.
    let history = history_file();
    if let Some(path) = &history {
        let _ = editor.load_history(path);
    }
    println!("{WELCOME}");
    let ended = read_and_run(shell, &mut editor).await;
    if let Some(path) = &history {
        let _ = editor.save_history(path);
    }
    ended
}

async fn read_and_run(
    shell: &mut Shell,
    editor: &mut Editor<EditorHelper, FileHistory>,
) -> Result<(), Exit> {
    // The text that the user is still editing.
    let mut initial = String::new();
    loop {
        if let Some(assistant) = editor.helper_mut() {
            learn_names(shell, assistant).await;
        }
        let prompt = prompt_of(shell);
        let text = std::mem::take(&mut initial);
        let read = || editor.readline_with_initial(&prompt, (&text, ""));
        let entry = match tokio::task::block_in_place(read) {
            Ok(entry) => entry,
            Err(ReadlineError::Interrupted | ReadlineError::Signal(_)) => continue,
            Err(ReadlineError::Eof) => return Ok(()),
            Err(error) => return Err(Exit::failed(error)),
        };
        let _ = editor.add_history_entry(entry.trim());
        match entry.trim().trim_end_matches(';').to_lowercase().as_str() {
            "help" | "?" => {
                println!("{}\n", commands::COMMANDS);
                continue;
            }
            "exit" | "quit" => return Ok(()),
            _ => {}
        }
        match run_entry(shell, &entry).await {
            Next::Continue => {}
            Next::Edit(text) => initial = text,
            Next::Quit => return Ok(()),
        }
    }
}

/// Runs the statements that the user has entered. Stops at the first failure, and prints its error.
async fn run_entry(shell: &mut Shell, entry: &str) -> Next {
    let mut splitter = Splitter::default();
    for piece in entry.lines().flat_map(|line| splitter.line(line)).collect::<Vec<_>>() {
        match shell.run(&piece).await {
            Ok(Next::Continue) => {}
            Ok(next) => return next,
            Err(ShellError::Statement(message, _)) => {
                eprintln!("error: {message}");
                if let Some(note) = shell.transaction_note() {
                    eprintln!("{note}");
                }
                eprintln!();
                break;
            }
            Err(ShellError::Interrupted) => {
                eprintln!("stopped\n");
                break;
            }
            Err(ShellError::Output(error)) => {
                // Do not report `BrokenPipe`, which only means that the program reading the output
                // has exited.
                if error.kind() != ErrorKind::BrokenPipe {
                    eprintln!("error: {error}\n");
                }
                break;
            }
        }
    }
    Next::Continue
}

/// Returns the prompt text, such as `meridian> `. It names the database unless that is `main`. It
/// includes an asterisk while a transaction or a batch is open.
fn prompt_of(shell: &Shell) -> String {
    let database = match shell.database.name() {
        sql::MAIN => String::new(),
        other => format!(":{other}"),
    };
    let star = if shell.is_open() { "*" } else { "" };
    format!("meridian{database}{star}> ")
}

/// Fetches the names for completion. Keeps the previous names if the servers do not answer.
async fn learn_names(shell: &Shell, assistant: &mut EditorHelper) {
    if let Ok(catalog) = timeout(NAMES_WAIT, shell.database.catalog()).await {
        assistant.names.set_tables(&catalog);
    }
    let databases = shell.database.databases().clone();
    if let Ok(Ok(names)) = timeout(NAMES_WAIT, databases.list()).await {
        assistant.names.databases = names;
    }
}

/// Returns the path of the prompt's history file, if the user has a home folder. The editor gives
/// the file the mode 0600.
fn history_file() -> Option<PathBuf> {
    let folder = match env::var_os("XDG_STATE_HOME").filter(|folder| !folder.is_empty()) {
        Some(folder) => PathBuf::from(folder),
        None => PathBuf::from(env::var_os("HOME")?).join(".local/state"),
    };
    let folder = folder.join("meridian");
    private_files::create_folder(&folder).ok()?;
    Some(folder.join("history"))
}

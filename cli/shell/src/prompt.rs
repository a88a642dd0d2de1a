//! The prompt: reads statements from a terminal, with command history.

use super::editor::{self, EditorHelper};
use super::script::Splitter;
use super::{Next, Piece, Shell, ShellError, commands, plural};
use command::exit::Exit;
use command::interrupt;
use command::private_files;
use futures::future::LocalBoxFuture;
use rustyline::error::ReadlineError;
use rustyline::history::FileHistory;
use rustyline::{DefaultEditor, Editor};
use std::env;
use std::io::ErrorKind;
use std::path::PathBuf;
use std::time::Duration;
use tokio::time::timeout;

const WELCOME: &str =
    "Meridian. Statements end with a semicolon; \\? for help, \\q or Ctrl-D to quit.";

/// How long the prompt waits for the servers to return the names for completion.
const NAMES_WAIT: Duration = Duration::from_millis(200);

/// The longest statement whose earlier lines help with completion.
const ABOVE_BYTES_MAX: usize = 20_000;

/// Reads and runs statements until the user quits.
///
/// # Errors
/// The terminal cannot be read or written.
pub fn run(shell: &mut Shell) -> LocalBoxFuture<'_, Result<(), Exit>> {
    Box::pin(async move {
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
    })
}

async fn read_and_run(
    shell: &mut Shell,
    editor: &mut Editor<EditorHelper, FileHistory>,
) -> Result<(), Exit> {
    // The text that the user is still editing.
    let mut initial = String::new();
    let mut splitter = Splitter::default();
    // The lines since the last complete statement, which become one entry of the history.
    let mut entry = String::new();
    loop {
        if let Some(assistant) = editor.helper_mut() {
            prepare(shell, assistant, &splitter).await;
        }
        splitter.dialect = shell.database.dialect();
        let prompt = prompt_of(shell, &splitter);
        let text = std::mem::take(&mut initial);
        let read = || editor.readline_with_initial(&prompt, (&text, ""));
        let lines = match tokio::task::block_in_place(read) {
            Ok(lines) => lines,
            Err(ReadlineError::Interrupted | ReadlineError::Signal(_)) => {
                splitter.clear();
                remember(editor, &std::mem::take(&mut entry));
                continue;
            }
            Err(ReadlineError::Eof) => {
                if splitter.is_pending() {
                    eprintln!("meridian: the statement without a semicolon has not run");
                }
                return Ok(());
            }
            Err(error) => return Err(Exit::failed(error)),
        };
        interrupt::discard_pending();
        match lines.trim().trim_end_matches(';').to_lowercase().as_str() {
            "help" | "?" if !splitter.is_pending() => {
                println!("{}\n", commands::COMMANDS);
                continue;
            }
            "exit" | "quit" if !splitter.is_pending() => return Ok(()),
            "\\q" if splitter.open_quote().is_none() => return Ok(()),
            _ => {}
        }
        entry += &format!("{lines}\n");
        let pieces: Vec<Piece> =
            lines.split('\n').flat_map(|line| splitter.line(line.trim_end_matches('\r'))).collect();
        let next = run_pieces(shell, &pieces, &mut splitter).await;
        if !splitter.is_pending() {
            remember(editor, &std::mem::take(&mut entry));
        }
        match next {
            Next::Continue => {}
            Next::Edit(text) => initial = text,
            Next::Quit => return Ok(()),
        }
    }
}

/// Runs the statements that the user has entered at once. After a failure, drops the rest.
async fn run_pieces(shell: &mut Shell, pieces: &[Piece], splitter: &mut Splitter) -> Next {
    for (index, piece) in pieces.iter().enumerate() {
        let error = match shell.run(piece).await {
            Ok(Next::Continue) => continue,
            Ok(next) => return next,
            Err(error) => error,
        };
        report(shell, error);
        let unfinished = splitter.end();
        let mut dropped = pieces[index + 1..].iter().chain(&unfinished);
        if let Some(first) = dropped.next() {
            let count = plural(1 + dropped.count() as u64, "statement");
            let start: String =
                first.text.chars().take_while(|sign| *sign != '\n').take(40).collect();
            eprintln!("Dropped the rest of the input: {count}, from `{start}` on.");
        }
        eprintln!();
        break;
    }
    Next::Continue
}

fn report(shell: &Shell, error: ShellError) {
    match error {
        ShellError::Statement(message, _) => {
            eprintln!("error: {message}");
            if let Some(note) = shell.transaction_note() {
                eprintln!("{note}");
            }
        }
        ShellError::Interrupted => eprintln!("stopped"),
        // The program that reads the output has exited.
        ShellError::Output(error) if error.kind() == ErrorKind::BrokenPipe => {}
        ShellError::Output(error) => eprintln!("error: {error}"),
    }
}

/// Returns the prompt text, such as `meridian> `. It names the database unless that is `main`, and
/// the staleness unless it is `STRONG`. It has an asterisk while a transaction or a batch is open.
/// Within a statement, it is `->`, or shows the open quote.
fn prompt_of(shell: &Shell, splitter: &Splitter) -> String {
    if splitter.is_pending() {
        let open = match splitter.open_quote() {
            Some('*') => "/*".to_owned(),
            quote => quote.unwrap_or('-').to_string(),
        };
        return format!("{open:>8}> ");
    }
    let database = match shell.database.name() {
        sql::MAIN => String::new(),
        other => format!(":{other}"),
    };
    let staleness = shell.session.staleness().map_or(String::new(), |text| format!("[{text}]"));
    let star = if shell.is_open() { "*" } else { "" };
    format!("meridian{database}{staleness}{star}> ")
}

/// Asks a question whose usual answer is no.
pub(crate) fn asks(question: &str) -> bool {
    let ask = || DefaultEditor::new()?.readline(&format!("{question} [y/N] "));
    let answer = tokio::task::block_in_place(ask).unwrap_or_default();
    matches!(&answer.trim().to_lowercase()[..], "y" | "yes")
}

/// Tells the editor what it needs for the next line.
async fn prepare(shell: &Shell, assistant: &mut EditorHelper, splitter: &Splitter) {
    // A long statement is pasted, not completed, and copying it for each line would be slow.
    let above = Some(splitter.pending()).filter(|above| above.len() <= ABOVE_BYTES_MAX);
    assistant.above = above.unwrap_or_default().to_owned();
    assistant.names.dialect = shell.database.dialect();
    assistant.is_quoted = splitter.open_quote().is_some();
    if !splitter.is_pending() {
        learn_names(shell, assistant).await;
    }
}

/// Fetches the names for completion. Keeps the previous names if the servers do not answer.
async fn learn_names(shell: &Shell, assistant: &mut EditorHelper) {
    if let Ok(catalog) = timeout(NAMES_WAIT, shell.database.catalog()).await {
        if assistant.names.system.is_empty() || assistant.names.system_dialect != catalog.dialect {
            learn_system(shell, &mut assistant.names).await;
        }
        assistant.names.set_tables(&catalog);
    }
    let databases = shell.database.databases().clone();
    if let Ok(Ok(names)) = timeout(NAMES_WAIT, databases.list()).await {
        assistant.names.databases = names;
    }
}

async fn learn_system(shell: &Shell, names: &mut crate::editor::Names) {
    let mut session = shell.database.session();
    let columns = async { session.execute(crate::describe::SYSTEM_COLUMNS).await?.collect().await };
    let Ok(Ok(rows)) = timeout(NAMES_WAIT, columns).await else { return };
    (names.system, names.system_dialect) = (Default::default(), shell.database.dialect());
    for row in rows {
        let [schema, table, column] = [0, 1, 2].map(|at| row[at].to_string().to_lowercase());
        names.system.entry(schema).or_default().entry(table).or_default().push(column);
    }
}

/// Adds an entry to the history, unless it may contain a password (U8).
fn remember(editor: &mut Editor<EditorHelper, FileHistory>, entry: &str) {
    if !sql::holds_secret(entry) {
        let _ = editor.add_history_entry(entry.trim());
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

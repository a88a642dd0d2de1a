//! # The shell
//!
//! Executes the statements and shell commands of `meridian sql`, and prints their results.
//!
//! ```text
//! prompt ─ editor ─┐                 ┌─ commands ─ describe, copy …
//!                  ├─ script: pieces ┤
//! source (files) ──┘                 └─ statement ─ output::Printer ─ screen: terminal, pager, file
//! ```
//!
//! A [`Shell`] is one session. It reads lines from a [script](source) or a [`prompt`].
//! `script::Splitter` splits these lines into [`Piece`]s. A script stops at the first error,
//! whereas the prompt prints the error and continues.
//!
//! This crate is a part of the `meridian` command, and offers no API to programs.

#[macro_use]
extern crate command;

mod certificate;
mod clocks;
mod commands;
mod copy;
mod describe;
mod dot;
mod editor;
mod files;
mod help;
mod jobs;
mod leaders;
mod progress;
pub mod prompt;
mod quotes;
mod screen;
mod script;
mod settings;
pub mod source;
mod summary;
mod variables;

pub use clocks::ClockView;
use command::interrupt::ctrl_c;
use command::output::progress::{ProgressDisplay, of_move};
use command::output::{Heading, Printer, RowFormat, Style, Vertical, escape, plural};
use import::Headings;
use jobs::{Decision, JobView};
use progress::QueryProgress;
use quotes::{Judge, Policy};
use screen::Screen;
pub use script::Piece;
use settings::Settings;
use sql::Database;
use sql::catalog::Catalog;
use sql::{Command, Error, MoveWatcher, Position, ResultSet, Session, timestamp_text};
use std::io::{self, IsTerminal, Write};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};
use tokio::task::{JoinError, JoinHandle};
use variables::Variables;

/// A session and its output settings.
pub struct Shell {
    database: Arc<Database>,
    session: Session,
    clocks: ClockView,
    settings: Settings,
    variables: Variables,
    /// The headers of the files that have become tables.
    pub headings: Headings,
    /// The first cell of the previous result, for `\set`.
    first_cell: Option<String>,
    /// The number of rows in the previous result.
    rows: u64,
    /// The last statement, for `\g`, `\watch` and `\e`.
    last: Option<String>,
    /// Whether a user is typing the statements and can answer questions.
    is_prompt: bool,
    /// Whether a pager is showing a result.
    is_paging: Arc<AtomicBool>,
    /// The nesting depth of scripts started with `\i`.
    depth: u32,
    /// The tables that a script must not change. See [`keep_files_unchanged`](Self::keep_files_unchanged).
    of_files: Option<(Arc<Database>, Arc<Catalog>)>,
}

/// What the caller does after a [`Piece`] (a statement or shell command) has run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Next {
    /// Run the next piece.
    Continue,
    /// Let the user edit this text at the prompt.
    Edit(String),
    /// Exit the shell.
    Quit,
}

/// Why a statement or shell command failed.
#[derive(Debug)]
pub enum ShellError {
    /// The statement or command failed. Holds the message and the line number within the piece.
    Statement(String, u64),
    /// The output cannot be written.
    Output(io::Error),
    /// Ctrl-C was pressed.
    Interrupted,
}

impl From<io::Error> for ShellError {
    fn from(error: io::Error) -> ShellError {
        ShellError::Output(error)
    }
}

impl ShellError {
    fn command(message: impl Into<String>) -> ShellError {
        ShellError::Statement(message.into(), 1)
    }

    fn statement(error: &Error, sql: &str) -> ShellError {
        let line = error.position().map_or(1, |Position { line, .. }| u64::from(line));
        // A line break in a stored value must not look like the start of another message.
        let shown = Error::new(error.code(), escape(error.message())).at(error.position());
        let shown = error.hint().into_iter().fold(shown, Error::with_hint);
        ShellError::Statement(shown.render(sql), line)
    }
}

impl Shell {
    /// Creates a shell with a new session.
    pub fn new(database: Arc<Database>, clocks: ClockView, format: impl Into<RowFormat>) -> Shell {
        let session = database.session();
        Shell {
            database,
            session,
            clocks,
            settings: Settings::new(format.into()),
            variables: Variables::default(),
            headings: Headings::default(),
            first_cell: None,
            rows: 0,
            last: None,
            is_prompt: false,
            is_paging: Arc::default(),
            depth: 0,
            of_files: None,
        }
    }

    /// Chooses the dialect of the format `insert`. `None` stands for that of the database.
    pub fn set_insert_dialect(&mut self, dialect: Option<sql::catalog::Dialect>) {
        self.settings.set_dialect(dialect);
    }

    /// Refuses changes of the tables that exist now. They hold copies of files, and a user could
    /// believe that a change reaches the file.
    pub async fn keep_files_unchanged(&mut self) {
        self.of_files = Some((self.database.clone(), self.database.catalog().await));
    }

    /// Checks that a table may be changed.
    fn check_loaded(&self, table: &str) -> Result<(), ShellError> {
        let Some((database, loaded)) = &self.of_files else { return Ok(()) };
        if database.name() != self.database.name() || loaded.find(table).is_none() {
            return Ok(());
        }
        Err(ShellError::command(format!(
            "a change of {table} would not reach its file; keep the tables with --data DIR, or \
             allow a change that ends with this command with --temporary"
        )))
    }

    /// Executes a statement or shell command, and prints its result.
    ///
    /// # Errors
    /// The piece fails. The session remains usable.
    pub async fn run(&mut self, piece: &Piece) -> Result<Next, ShellError> {
        // Variables can hold stored text, which must not reach the system's shell.
        if let Some(line) = piece.text.strip_prefix("\\!") {
            return commands::system(line).map(|()| Next::Continue);
        }
        self.variables.dialect = self.database.dialect();
        let text = self.variables.substitute(&piece.text).map_err(ShellError::command)?;
        if piece.is_command() {
            if let Some(statement) = &piece.statement {
                let statement = self.variables.substitute(statement);
                self.last = Some(statement.map_err(ShellError::command)?);
            }
            return match dot::translate(text).map_err(ShellError::command)? {
                Some(text) => self.command(&text).await,
                None => Ok(Next::Continue),
            };
        }
        match copy::statement(&text, self.database.dialect()) {
            Some((rest, form)) => copy::run(self, &rest, form).await?,
            None => self.statement(&text).await?,
        }
        Ok(Next::Continue)
    }

    /// Describes what happened to the open transaction after a statement failed. Returns `None` if
    /// no transaction is open.
    fn transaction_note(&self) -> Option<&'static str> {
        if self.session.is_failed() {
            Some(
                "The transaction was aborted and has no effect. ROLLBACK ends it; then run it again.",
            )
        } else if self.session.in_transaction() {
            Some(
                "The transaction is still open, without this statement. COMMIT or ROLLBACK ends it.",
            )
        } else {
            None
        }
    }

    /// Whether a transaction or a batch is open.
    fn is_open(&self) -> bool {
        self.session.in_transaction() || self.session.in_batch()
    }

    /// Ends an open transaction or batch with a warning, and returns whether there was one.
    pub async fn close(&mut self) -> bool {
        if self.session.in_batch() {
            eprintln!("meridian: warning: the batch that was still open has not run");
        } else if self.session.in_transaction() {
            eprintln!("meridian: warning: the transaction that was still open is rolled back");
            self.roll_back().await;
        } else {
            return false;
        }
        true
    }

    async fn roll_back(&mut self) {
        if let Err(error) = self.session.execute("ROLLBACK").await {
            // A warning is enough, because the servers end the transaction after a timeout.
            eprintln!("meridian: warning: cannot roll back: {error}");
        }
    }

    /// Runs a statement in its own task, so that Ctrl-C works while a query is computing and a
    /// panic ends only the session. Dropping a session rolls back its transaction.
    async fn statement(&mut self, sql: &str) -> Result<(), ShellError> {
        let settings = self.settings.clone();
        self.last = Some(sql.to_owned());
        self.statement_with(sql, settings).await
    }

    /// Like [`statement`](Self::statement), but uses `settings` instead of the shell's own.
    async fn statement_with(&mut self, sql: &str, settings: Settings) -> Result<(), ShellError> {
        if self.of_files.is_some()
            && let Ok(parsed) = self.database.parse(sql)
            && let Some(table) = parsed.altered_table()
        {
            self.check_loaded(table)?;
        }
        let judge = self.judge(sql);
        let result = self.run_judged(sql, settings.clone(), judge.clone()).await;
        if result.is_ok() || !judge.take_question() {
            return result;
        }
        if !prompt::asks("Run the statement with the string?") {
            return Err(ShellError::command("the statement has not run"));
        }
        self.run_judged(sql, settings, judge).await
    }

    /// Whether the current statement was typed at the prompt, and not read from a script.
    fn is_typed(&self) -> bool {
        self.is_prompt && self.depth == 0
    }

    /// Returns the judge of a statement's strings in double quotes.
    fn judge(&self, sql: &str) -> Arc<Judge> {
        let is_typed = self.is_typed();
        // A statement that cannot be parsed reports its own error.
        let policy = match sql.contains('"').then(|| self.database.parse(sql)) {
            Some(Ok(parsed)) if is_typed && !parsed.only_reads() => Policy::Ask,
            // A dump has the expressions of a schema as they were written, and must load.
            Some(Ok(parsed)) if !is_typed && (parsed.only_reads() || parsed.changes_rows()) => {
                Policy::Refuse
            }
            _ => Policy::Warn,
        };
        Arc::new(Judge::new(policy))
    }

    async fn run_judged(
        &mut self,
        sql: &str,
        settings: Settings,
        judge: Arc<Judge>,
    ) -> Result<(), ShellError> {
        let successor = self.session.successor();
        let session = std::mem::replace(&mut self.session, successor);
        let was_in_transaction = session.in_transaction();
        let jobs = JobView::new();
        let (is_paging, headings) = (self.is_paging.clone(), self.headings.clone());
        let view = View { settings, judge, jobs: jobs.clone(), is_paging, headings };
        let work = tokio::spawn(execute(session, sql.to_owned(), view));
        let Some(ended) = self.end_of(work, &jobs).await else {
            let may_commit = self.database.parse(sql).is_ok_and(|parsed| {
                if was_in_transaction { parsed.is_commit() } else { parsed.changes_rows() }
            });
            if may_commit {
                eprintln!("meridian: if its commit had begun, the statement may have taken effect");
            } else if was_in_transaction {
                eprintln!("meridian: the transaction of the stopped statement is rolled back");
            }
            return Err(ShellError::Interrupted);
        };
        // If the statement panicked, the panic has already printed its message.
        let Ok((session, result)) = ended else {
            return Err(ShellError::command(
                "an internal error ended the statement (see above)\nHint: a new session has begun, \
                 and an open transaction was rolled back",
            ));
        };
        // A USE statement may have switched to another database.
        self.database = session.database().clone();
        self.session = session;
        if let Some(Printed { rows, first_cell }) = result? {
            (self.rows, self.first_cell) = (rows, first_cell);
        }
        match jobs.left(self.continues()) {
            Some(left) => {
                eprintln!("meridian: {left}");
                if self.is_prompt { Ok(()) } else { Err(ShellError::Interrupted) }
            }
            None => Ok(()),
        }
    }

    /// Waits for a statement to finish. Returns `None` if Ctrl-C stopped the statement. If the
    /// statement is waiting for a job, such as filling an index, Ctrl-C either cancels the job or
    /// lets it continue in the background.
    async fn end_of<T>(
        &self,
        mut work: JoinHandle<T>,
        jobs: &JobView,
    ) -> Option<Result<T, JoinError>> {
        loop {
            tokio::select! {
                ended = &mut work => return Some(ended),
                // Ignore Ctrl-C while a pager is running, because the pager handles it.
                () = ctrl_c() => if !self.is_paging.load(Ordering::Relaxed) { match jobs.interrupt(self.is_prompt) {
                    Decision::Leave => {}
                    Decision::Cancel(job) => self.cancel(&job).await,
                    Decision::Stop => {
                        work.abort();
                        stopped(work).await;
                        return None;
                    }
                } },
            }
        }
    }

    /// Returns a phrase that says when or where a job continues after its statement has stopped
    /// waiting for it.
    fn continues(&self) -> &'static str {
        match (&self.clocks, self.is_prompt) {
            (_, true) => "in the background",
            (ClockView::Here { .. }, false) => "when the universe is opened again",
            (ClockView::Elsewhere(_), false) => "at a server",
        }
    }

    /// Cancels one of the running statement's jobs, which makes the statement fail.
    async fn cancel(&self, job: &str) {
        if let Err(error) = self.database.session().execute(&format!("CANCEL JOB {job}")).await {
            // `CANCEL JOB` fails if the job has just finished.
            eprintln!("meridian: {error}");
        }
    }
}

/// Waits until a statement has stopped. That may take a while if the statement is computing. A
/// second Ctrl-C terminates the process, which is safe for acknowledged commits.
async fn stopped(work: JoinHandle<impl Sized>) {
    eprintln!("stopping; Ctrl-C again ends the program at once");
    tokio::select! {
        _ = work => {}
        () = ctrl_c() => command::temporary::exit(130),
    }
}

/// The state that a statement's task needs in order to show its result.
struct View {
    headings: Headings,
    settings: Settings,
    judge: Arc<Judge>,
    jobs: Arc<JobView>,
    is_paging: Arc<AtomicBool>,
}

/// The table that a statement has printed.
struct Printed {
    /// The number of rows, or 0 if the user quit the pager early.
    rows: u64,
    /// `None` if the table has no rows.
    first_cell: Option<String>,
}

/// Runs a statement and prints its result.
async fn execute(
    mut session: Session,
    sql: String,
    view: View,
) -> (Session, Result<Option<Printed>, ShellError>) {
    let before = session.database().failed_casts();
    let result = print_result(&mut session, &sql, &view).await;
    if let count @ 1.. = session.database().failed_casts().saturating_sub(before)
        && result.is_ok()
    {
        let values = if count == 1 { "value" } else { "values" };
        eprintln!(
            "meridian: {count} {values} became NULL in a cast with `::`; CAST(… AS …) names the cause"
        );
    }
    (session, result)
}

/// Returns a function that shows the progress of key range moves. The display appears with the
/// first report.
fn watcher() -> MoveWatcher {
    let progress = OnceLock::new();
    Arc::new(move |done| {
        let progress = progress.get_or_init(|| ProgressDisplay::new(None));
        progress.update(done.versions, || of_move(&done));
    })
}

async fn print_result(
    session: &mut Session,
    sql: &str,
    view: &View,
) -> Result<Option<Printed>, ShellError> {
    let began = Instant::now();
    let settings = &view.settings;
    let is_query =
        ["SELECT", "WITH", "GRAPH", "INSERT", "UPDATE", "DELETE", "TRUNCATE", "PARTITIONED", "("]
            .iter()
            .any(|word| {
                sql.get(..word.len()).is_some_and(|start| start.eq_ignore_ascii_case(word))
            });
    let progress = (is_query && io::stderr().is_terminal() && io::stdout().is_terminal())
        .then(|| QueryProgress::start(session.database().clone()));
    let parsed =
        session.database().parse(sql).map_err(|error| ShellError::statement(&error, sql))?;
    let files = Arc::new(files::StatementFiles::new(view.headings.clone()));
    let parsed = parsed.with_files(files.clone()).with_judge(view.judge.clone());
    let judged = session.database().judge_definition(&parsed).await;
    judged.map_err(|error| ShellError::statement(&error, sql))?;
    if let Some(key) = session.database().forgotten_key(&parsed).await {
        return Err(ShellError::command(format!(
            "the insert leaves out the key `{key}`, which has no default\nHint: give it a value, or declare it as SERIAL to number the rows"
        )));
    }
    session.watch_moves(Some(watcher()));
    session.watch_jobs(Some(view.jobs.watcher()));
    let executed = session.run_parsed(&parsed, &sql::NO_PARAMS).await;
    session.watch_moves(None);
    session.watch_jobs(None);
    view.jobs.end();
    let mut result = executed.map_err(|error| ShellError::statement(&files.explain(error), sql))?;
    if !result.columns.is_empty() {
        settings.claim_output().map_err(ShellError::command)?;
    }
    let mut screen = Screen::new(settings, progress, view.is_paging.clone());
    let mut rows = None;
    let mut first_cell = None;
    if let Some(file) = &settings.copy {
        rows = Some(copy::write_rows(&mut result, sql, &mut screen, file).await?);
    } else if !result.columns.is_empty() {
        let mut style = settings.style();
        style.dialect.get_or_insert(session.database().dialect());
        // A description of the schema is useful only with all its columns.
        style.hides_columns = result.command != Command::Show;
        if result.command == Command::Explain {
            style.vertical = Vertical::Off;
        }
        match print_rows(&mut result, sql, &mut screen, style, &mut first_cell).await {
            Ok(count) => rows = Some(count),
            // The user quit the pager early.
            Err(ShellError::Output(_)) if screen.is_closed() => {
                return Ok(Some(Printed { rows: 0, first_cell }));
            }
            Err(error) => return Err(error),
        }
    }
    let remarked = remark(&mut screen, rows, began.elapsed(), &result, sql, settings);
    // Ignore write errors if the user has quit the pager, because they are expected in that case.
    if !screen.is_closed() {
        remarked?;
        screen.finish()?;
    }
    Ok(rows.map(|rows| Printed { rows, first_cell }))
}

/// Prints the rows of a result, and returns the row count. Sets `first_cell` from the first row.
async fn print_rows(
    result: &mut ResultSet,
    sql: &str,
    out: &mut Screen,
    style: Style,
    first_cell: &mut Option<String>,
) -> Result<u64, ShellError> {
    let columns = result.columns.iter().enumerate();
    let headings = columns.map(|(at, column)| Heading {
        declared: result.declared(at),
        ..Heading::new(&column.name, column.data_type)
    });
    let mut printer = Printer::new(out, style, headings.collect())?;
    while let Some(batch) =
        result.next_batch().await.map_err(|error| ShellError::statement(&error, sql))?
    {
        for row in batch {
            if first_cell.is_none() {
                *first_cell = row.first().map(ToString::to_string);
            }
            printer.row(row)?;
        }
    }
    Ok(printer.end()?)
}

/// Prints a summary line after a result. On a terminal, the line shows the number of affected or
/// returned rows, and the commit timestamp. Elsewhere, the line is printed only in the `table`
/// format, and shows only the number of affected rows. If `timing` is on, the duration is added,
/// except when writing to a `\o` file.
fn remark(
    out: &mut dyn Write,
    rows: Option<u64>,
    took: Duration,
    result: &ResultSet,
    sql: &str,
    settings: &Settings,
) -> io::Result<()> {
    let affected = result.affected.map(|count| format!("{} affected", plural(count, "row")));
    let returned = rows.map(|count| plural(count, "row"));
    let is_timed = settings.timing && settings.output.is_none();
    let time = if is_timed { format!(", {}", milliseconds(took)) } else { String::new() };
    if settings.is_watched() {
        let words = sql::parts(sql).into_iter().filter(|part| part.kind == sql::PartKind::Word);
        let mut words = words.map(|word| sql[word.range].to_uppercase());
        let summary = affected.or(returned).unwrap_or_else(|| match result.command {
            // `RESET`, `SAVEPOINT` and `RELEASE` have this tag too.
            Command::Set => words.next().unwrap_or_default(),
            Command::Rollback if words.any(|word| word == "TO") => "ROLLBACK TO".into(),
            tag => tag.to_string(),
        });
        let at = result.receipt.as_ref().map(|receipt| timestamp_text(receipt.timestamp));
        let at = at.map_or(String::new(), |at| format!(", committed at {at}"));
        writeln!(out, "({summary}{time}{at})\n")?;
    } else if settings.format() == RowFormat::Table {
        if rows.is_some() {
            writeln!(out)?;
        }
        if let Some(affected) = affected {
            writeln!(out, "{affected}{time}")?;
        } else if is_timed {
            writeln!(out, "{}", milliseconds(took))?;
        }
    }
    out.flush()
}

fn milliseconds(took: Duration) -> String {
    match took.as_secs_f64() * 1e3 {
        ms if ms < 1_000.0 => format!("{ms:.1} ms"),
        ms => format!("{:.2} s", ms / 1e3),
    }
}

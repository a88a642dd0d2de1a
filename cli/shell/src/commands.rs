//! Shell commands, which begin with a backslash.

use super::quotes::{Judge, Policy};
use super::screen::Screen;
use super::source::run_file;
use super::{
    ClockView, Next, Shell, ShellError, certificate, copy, describe, help, leaders, summary,
};
use crate::settings;
use command::exit::Exit;
use command::interrupt::ctrl_c;
use command::output::{Heading, Printer, RowFormat, Style, escape};
use command::private_files::{self, Replacement};
use command::temporary::TemporaryFolder;
use futures::FutureExt;
use futures::future::BoxFuture;
use sql::{Row, Type};
use std::fs;
use std::io::{self, Write};
use std::path::Path;
use std::process::Command;
use std::sync::Arc;
use std::time::Duration;
use tokio::task::block_in_place;

/// The help text for shell commands. It fits an 80×24 terminal.
pub const COMMANDS: &str = r"\h [STATEMENT]      list the statements of SQL, or explain one
\dt \dv \di [fl*]   list tables, views, indexes; \df [TEXT] lists functions
\d TABLE  \d+ TABLE describe a table, its indexes and constraints; + its size
\summarize T        profile each column; \schema [T] prints CREATE statements
\l  \c NAME         list the databases; use another one; \conninfo shows it
\format F           table, csv, tsv, spreadsheet, json, markdown, insert [TABLE]
\x [on|off|auto]    print a line for each value; \null TEXT prints it for NULL
\pager  \timing     show long results in $PAGER; print durations [on|off]
\g [FILE]  \G \gx   run the statement before it, or the last one, with its
                    result in a file, or a line for each value
\watch [N]  \e      run it every N seconds until Ctrl-C; edit it in $EDITOR
\i FILE  \o [FILE]  run a script; write results to a file, or print them again
\copy T from FILE   load a file, with psql's options, or import's: --create
\copy T to FILE     write T or (QUERY) as csv, tsv, xlsx, json, parquet, md, sql
\set [NAME [VALUE]] list variables, or store a value or the first cell of the
                    last result; :{NAME} inserts it; \unset NAME removes it
\echo TEXT  \! CMD  print a text; run a command of the system's shell
\leaders [g1 n2]    list the groups with leaders and clocks, or move a leader
\clock [n2 drift=9] show all clocks, or set a simulated one's offset, drift,
                    epsilon, lie, hasty, evict, applied, check; or `honest`
\certificate        show the proof of the last commit, and its duration
\changes S  \?  \q  follow a change stream; show this help; quit, like Ctrl-D";

/// Names of all commands, for completion.
#[rustfmt::skip]
pub const NAMES: [&str; 36] = [
    "\\!", "\\?", "\\G", "\\c", "\\certificate", "\\changes", "\\clock", "\\conninfo", "\\copy", "\\d", "\\d+",
    "\\df", "\\di", "\\dt", "\\dv", "\\e", "\\echo", "\\format", "\\g", "\\gx", "\\h", "\\i", "\\l",
    "\\leaders", "\\null", "\\o", "\\pager", "\\pset", "\\q", "\\set", "\\timing", "\\unset",
    "\\schema", "\\summarize", "\\watch", "\\x",
];

/// Maximum nesting depth of scripts that run other scripts with `\i`.
const DEPTH_MAX: u32 = 16;

impl Shell {
    /// Runs a shell command. The future is boxed because a command can run a script.
    pub(super) fn command<'s>(
        &'s mut self,
        text: &'s str,
    ) -> BoxFuture<'s, Result<Next, ShellError>> {
        async move {
            let (command, argument) = text.split_once(char::is_whitespace).unwrap_or((text, ""));
            // A semicolon after a command is ignored.
            let command = command.trim_end_matches(';');
            let argument = argument.trim().trim_end_matches(';').trim_end();
            match command {
                "\\q" => return Ok(Next::Quit),
                "\\e" => return self.edit().await,
                "\\i" => return self.include(argument).await,
                "\\?" => println!("{COMMANDS}\n"),
                "\\h" | "\\help" => {
                    let text = help::about(argument, self.database.dialect());
                    println!("{}\n", text.map_err(ShellError::command)?)
                }
                "\\echo" => println!("{}", self.variables.words(argument).join(" ")),
                "\\conninfo" => println!("{}", self.connection()),
                "\\leaders" => {
                    let rows = leaders::command(&self.clocks, &self.database, argument).await?;
                    self.show(&leaders::COLUMNS, rows)?;
                }
                "\\schema" => self.schema(unquoted(argument)).await?,
                "\\summarize" => {
                    let judge =
                        Judge::new(if self.is_typed() { Policy::Warn } else { Policy::Refuse });
                    let rows = summary::of(&mut self.session, argument, judge).await?;
                    self.show_typed(summary::headings(), rows)?;
                }
                "\\unset" => self.variables.unset(argument),
                "\\dt+" => self.describe("\\d+", argument).await?,
                "\\d" | "\\d+" | "\\dt" | "\\dv" | "\\di" | "\\df" | "\\l" => {
                    self.describe(command, argument).await?;
                }
                "\\c" if argument.is_empty() => println!("{}", self.database.name()),
                "\\c" => self.internal(&format!("USE {argument}")).await?,
                "\\G" if !argument.is_empty() => {
                    return Err(ShellError::command("\\G must be the end of its line"));
                }
                "\\g" | "\\gx" | "\\G" | "\\watch" => self.again(command, argument).await?,
                "\\changes" => self.changes(argument).await?,
                "\\copy" => copy::run(self, argument, copy::Form::Command).await?,
                "\\set" => self.set(argument)?,
                "\\clock" => {
                    let lines = self.clocks.command(argument).await.map_err(ShellError::command)?;
                    lines.iter().for_each(|line| println!("{line}"));
                }
                "\\certificate" => {
                    let none = "this session has not committed a transaction";
                    let receipt =
                        self.session.last_commit().ok_or_else(|| ShellError::command(none))?;
                    certificate::lines(receipt).iter().for_each(|line| println!("{line}"));
                }
                other => self.set_option(other, argument)?,
            }
            Ok(Next::Continue)
        }
        .boxed()
    }

    /// Runs the SQL statement behind a shell command, for example `USE` for `\c`. The statement is
    /// not remembered, so `\g` still repeats the user's last statement.
    pub(super) async fn internal(&mut self, sql: &str) -> Result<(), ShellError> {
        let settings = self.settings.clone();
        self.statement_with(sql, settings).await
    }

    async fn describe(&mut self, command: &str, argument: &str) -> Result<(), ShellError> {
        let tables = describe::tables(self.database.dialect());
        let list = match command {
            "\\df" => {
                let (headings, rows) = describe::functions(argument, self.database.dialect());
                return self.show(headings, rows);
            }
            "\\l" => "SHOW DATABASES",
            "\\di" => "SHOW INDEXES",
            "\\dv" => describe::VIEWS,
            "\\d+" => &tables,
            _ => "SHOW TABLES",
        };
        let graphs = if command == "\\d" {
            describe::graphs(&*self.database.catalog().await)
        } else {
            Vec::new()
        };
        match command {
            "\\d" if argument.is_empty() && !graphs.is_empty() => {
                self.list_matching(list, "*", graphs).await
            }
            _ if argument.is_empty() => self.internal(list).await,
            _ if argument.contains(['*', '?']) => self.list_matching(list, argument, graphs).await,
            "\\l" | "\\dv" => self.list_matching(list, argument, graphs).await,
            "\\di" => self.internal(&format!("SHOW INDEXES FROM {argument}")).await,
            _ => self.describe_table(argument, command == "\\d+").await,
        }
    }

    /// Prints the rows of a statement, and `more`, whose first cells match a pattern.
    async fn list_matching(
        &self,
        sql: &str,
        pattern: &str,
        more: Vec<Row>,
    ) -> Result<(), ShellError> {
        let failed = |error| ShellError::statement(&error, sql);
        let result = self.session.successor().execute(sql).await.map_err(failed)?;
        let columns = result.columns.clone();
        let mut rows = result.collect().await.map_err(failed)?;
        rows.extend(more);
        rows.retain(|row| describe::matches(unquoted(pattern), &row[0].to_string()));
        self.show(&columns.iter().map(|column| &column.name[..]).collect::<Vec<&str>>(), rows)
    }

    async fn describe_table(&mut self, table: &str, with_size: bool) -> Result<(), ShellError> {
        self.internal(&format!("DESCRIBE {table}")).await?;
        // Programs read the other formats, and expect only rows.
        if !with_size && self.settings.format() != RowFormat::Table {
            return Ok(());
        }
        let lines = tokio::select! {
            lines = describe::table(&self.database, table, with_size) => lines,
            () = ctrl_c() => return Err(ShellError::Interrupted),
        };
        let lines = lines.map_err(|error| ShellError::command(error.message()))?;
        if !lines.is_empty() {
            println!("{}\n", lines.join("\n"));
        }
        Ok(())
    }

    /// Prints the statements that create all objects, or the tables that match a pattern.
    async fn schema(&self, pattern: &str) -> Result<(), ShellError> {
        let statements = tokio::select! {
            statements = describe::schema(&self.database, pattern) => statements,
            () = ctrl_c() => return Err(ShellError::Interrupted),
        };
        let statements = statements.map_err(|error| ShellError::command(error.message()))?;
        statements.iter().for_each(|statement| println!("{statement};"));
        Ok(())
    }

    /// Describes the database and the universe, for `\conninfo`.
    fn connection(&self) -> String {
        let universe = match &self.clocks {
            ClockView::Here { folder, .. } => format!("the universe in {}", folder.display()),
            ClockView::Elsewhere(cluster) => {
                let map = cluster.map();
                let nodes = map.nodes.iter().map(|(id, node)| format!("{id} at {}", node.address));
                format!(
                    "the universe {} of {}",
                    cluster.id(),
                    nodes.collect::<Vec<String>>().join(", ")
                )
            }
        };
        format!("database {} of {universe}", self.database.name())
    }

    /// Prints rows that a shell command produced.
    fn show(&self, names: &[&str], rows: Vec<Row>) -> Result<(), ShellError> {
        self.show_typed(
            names.iter().map(|name| Heading::new(*name, Type::String(None))).collect(),
            rows,
        )
    }

    fn show_typed(&self, headings: Vec<Heading>, rows: Vec<Row>) -> Result<(), ShellError> {
        let mut screen = Screen::new(&self.settings, None, self.is_paging.clone());
        let style = Style { hides_columns: false, ..self.settings.style() };
        let printed = print_table(&mut screen, style, headings, rows);
        // Ignore write errors if the user has quit the pager, because they are expected in that
        // case.
        if !screen.is_closed() {
            printed?;
            screen.finish()?;
        }
        Ok(())
    }

    fn set(&mut self, argument: &str) -> Result<(), ShellError> {
        if let Some((name, value)) = argument.split_once(char::is_whitespace) {
            return self
                .variables
                .set(name, self.variables.words(value).join(" "))
                .map_err(ShellError::command);
        }
        if argument.is_empty() {
            for (name, value) in self.variables.iter() {
                println!("{name} = {}", escape(value));
            }
            return Ok(());
        }
        let message = "\\set needs a result with at least one row before it";
        let value = self.first_cell.clone().ok_or_else(|| ShellError::command(message))?;
        self.variables.set(argument, value).map_err(ShellError::command)
    }

    /// Runs a command that changes a setting.
    fn set_option(&mut self, command: &str, argument: &str) -> Result<(), ShellError> {
        let settings = &mut self.settings;
        let changed =
            match (command, argument.split_once(char::is_whitespace)) {
                // Accept psql syntax too: `\pset null X` means `\null X`.
                ("\\pset", Some((option @ ("null" | "format" | "pager"), value))) => {
                    return self.set_option(&format!("\\{option}"), unquoted(value));
                }
                ("\\format", _) => settings.set_format(argument, self.database.dialect()),
                (".mode", _) => settings
                    .set_format(argument, self.database.dialect())
                    .and_then(|()| settings.set_vertical("off").map(drop)),
                ("\\x", _) => settings.set_vertical(argument).map(|state| println!("{state}")),
                ("\\null", _) => {
                    settings.set_null(unquoted(argument));
                    Ok(())
                }
                ("\\pager", _) => settings::on_or_off(argument, settings.pager)
                    .map(|state| settings.pager = state),
                ("\\timing", _) => settings::on_or_off(argument, settings.timing)
                    .map(|state| settings.timing = state),
                ("\\o", _) => match argument {
                    "" => {
                        settings.set_output(None);
                        Ok(())
                    }
                    path => open(note_format(path, settings.format()), private_files::create_file)
                        .map(|file| settings.set_output(Some(Arc::new(file)))),
                },
                _ => Err(format!("unknown command {command}; \\? lists all commands")),
            };
        changed.map_err(ShellError::command)
    }

    /// Runs the last statement again: `\g`, `\gx` and `\watch`.
    async fn again(&mut self, command: &str, argument: &str) -> Result<(), ShellError> {
        let none = format!("{command} needs a statement before it");
        let statement = self.last.clone().ok_or_else(|| ShellError::command(none))?;
        let mut settings = self.settings.clone();
        if command == "\\watch" {
            let invalid = || ShellError::command(format!("invalid number of seconds {argument}"));
            let seconds = if argument.is_empty() { "2" } else { argument };
            let pause = match seconds.parse() {
                Ok(seconds) => Duration::try_from_secs_f64(seconds).ok(),
                Err(_) => truetime::spec::parse_duration(seconds),
            };
            let pause = pause.ok_or_else(invalid)?;
            settings.pager = false;
            return self.watch(&statement, pause, settings).await;
        }
        if matches!(command, "\\gx" | "\\G") {
            settings.set_vertical("on").map_err(ShellError::command)?;
        }
        if argument.is_empty() {
            return self.statement_with(&statement, settings).await;
        }
        self.write_to(note_format(argument, settings.format()), &statement, settings).await
    }

    /// Replaces the content of a file by the result of a statement, unless that fails.
    pub(super) async fn write_to(
        &mut self,
        path: &str,
        statement: &str,
        mut settings: settings::Settings,
    ) -> Result<(), ShellError> {
        let file = open(path, Replacement::of).map_err(ShellError::command)?;
        settings.set_output(Some(file.draft.clone()));
        // A file that cannot be written is an error of the statement, and the prompt goes on.
        let unwritten = |error| ShellError::command(format!("{}: {error}", unquoted(path)));
        match self.statement_with(statement, settings).await {
            Err(ShellError::Output(error)) => Err(unwritten(error)),
            written => written.and_then(|()| block_in_place(|| file.complete()).map_err(unwritten)),
        }
    }

    async fn watch(
        &mut self,
        statement: &str,
        pause: Duration,
        settings: settings::Settings,
    ) -> Result<(), ShellError> {
        loop {
            let stopped = ctrl_c();
            match self.statement_with(statement, settings.clone()).await {
                Err(ShellError::Interrupted) if self.is_prompt => return Ok(()),
                ended => ended?,
            }
            tokio::select! {
                () = tokio::time::sleep(pause) => {}
                () = stopped => {
                    return if self.is_prompt { Ok(()) } else { Err(ShellError::Interrupted) };
                }
            }
        }
    }

    /// Prints the changes of a stream until Ctrl-C.
    async fn changes(&self, stream: &str) -> Result<(), ShellError> {
        if stream.is_empty() {
            return Err(ShellError::command("\\changes needs the name of a change stream"));
        }
        let failed = |error: sql::Error| ShellError::command(error.message());
        let print = async {
            let mut watch =
                self.session.database().watch(unquoted(stream)).start().await.map_err(failed)?;
            eprintln!("waiting for changes; Ctrl-C stops");
            while let Some(batch) = watch.next().await.map_err(failed)? {
                command::output::changes::write(
                    &mut io::BufWriter::new(command::output::stdout()),
                    &batch,
                )?;
            }
            Ok(())
        };
        tokio::select! {
            ended = print => ended,
            () = ctrl_c() => if self.is_prompt { Ok(()) } else { Err(ShellError::Interrupted) },
        }
    }

    /// Runs the script in a file.
    async fn include(&mut self, path: &str) -> Result<Next, ShellError> {
        if path.is_empty() {
            return Err(ShellError::command("\\i needs the path of a script"));
        }
        if self.is_prompt && unquoted(path) == "-" {
            // Reject `-` (standard input), because the prompt reads from it too. The script would
            // read ahead, and consume statements that were typed for the prompt.
            return Err(ShellError::command("\\i needs a file"));
        }
        if self.depth == DEPTH_MAX {
            let message = format!("more than {DEPTH_MAX} scripts run each other");
            return Err(ShellError::command(message));
        }
        self.depth += 1;
        let ended = run_file(self, Path::new(unquoted(path))).await;
        self.depth -= 1;
        match ended {
            // `\q` ends only the included script, not the shell.
            Ok(_) => Ok(Next::Continue),
            Err(Exit::Interrupted(_)) => Err(ShellError::Interrupted),
            Err(Exit::Failed(message) | Exit::Usage(message) | Exit::Disk(message)) => {
                Err(ShellError::command(message))
            }
        }
    }

    /// Opens the last statement in the user's editor, and returns the edited text.
    async fn edit(&mut self) -> Result<Next, ShellError> {
        if !self.is_prompt {
            return Err(ShellError::command("\\e works at a prompt only"));
        }
        let mut editors = ["VISUAL", "EDITOR"].iter().filter_map(|name| std::env::var(name).ok());
        let editor = editors.find(|name| !name.is_empty()).unwrap_or_else(|| "vi".into());
        let folder = TemporaryFolder::inside(&std::env::temp_dir(), "edit")?;
        let file = folder.path().join("statement.sql");
        private_files::create_file(&file)?
            .write_all(self.last.as_deref().unwrap_or_default().as_bytes())?;
        // Start the editor through `sh`, because its command may have arguments, for example
        // `code --wait`.
        let mut command = Command::new("sh");
        command.args(["-c", &format!("{editor} \"$0\"")]).arg(&file);
        let status = block_in_place(|| command.status())?;
        if !status.success() {
            return Err(ShellError::command(format!("{editor} failed: {status}")));
        }
        Ok(Next::Edit(fs::read_to_string(&file)?.trim_end().to_owned()))
    }
}

/// Runs a command of the system's shell, or that shell itself if the line is empty.
pub(super) fn system(line: &str) -> Result<(), ShellError> {
    let line = if line.trim().is_empty() { "\"${SHELL:-sh}\"" } else { line };
    let status = block_in_place(|| Command::new("sh").args(["-c", line]).status())?;
    if status.success() {
        Ok(())
    } else {
        Err(ShellError::command(format!("the command failed: {status}")))
    }
}

/// Prints a table, followed by an empty line.
fn print_table(
    out: &mut Screen,
    style: Style,
    headings: Vec<Heading>,
    rows: Vec<Row>,
) -> io::Result<()> {
    let mut printer = Printer::new(out, style, headings)?;
    rows.into_iter().try_for_each(|row| printer.row(row))?;
    printer.end()?;
    writeln!(out)
}

/// Warns if the file's extension does not match the output format. Returns the path.
fn note_format(path: &str, format: RowFormat) -> &str {
    if format_of(unquoted(path))
        .is_some_and(|named| named != format && (named.is_binary() || named == RowFormat::Tsv))
    {
        eprintln!(
            "meridian: note: {path} gets the current \\format; only \\copy follows the name of a file"
        );
    }
    path
}

pub(super) fn format_of(path: &str) -> Option<RowFormat> {
    Some(match &Path::new(path).extension()?.to_str()?.to_lowercase()[..] {
        "csv" => RowFormat::Csv,
        "tsv" => RowFormat::Tsv,
        "xlsx" => RowFormat::Xlsx,
        "json" | "jsonl" | "ndjson" => RowFormat::Json,
        "parquet" => RowFormat::Parquet,
        "md" => RowFormat::Markdown,
        "sql" => RowFormat::Insert,
        _ => return None,
    })
}

fn open<T>(path: &str, how: fn(&Path) -> io::Result<T>) -> Result<T, String> {
    let path = unquoted(path);
    how(Path::new(path)).map_err(|error| format!("{path}: {error}"))
}

/// Removes the quotes around an argument.
pub(super) fn unquoted(text: &str) -> &str {
    let text = text.trim();
    let inner = |quote: char| text.strip_prefix(quote)?.strip_suffix(quote);
    inner('\'').or_else(|| inner('"')).unwrap_or(text)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_help_fits_one_screen() {
        assert!(COMMANDS.lines().count() <= 22);
        assert!(COMMANDS.lines().all(|line| line.chars().count() <= 80));
        for name in NAMES.iter().filter(|name| **name != "\\pset") {
            assert!(COMMANDS.contains(name), "{name}");
        }
    }
}

//! `\copy` and `COPY`: loads a file into a table, or writes rows to a file. No server opens it.

mod options;
mod rows;

pub use rows::{Delimited, write_rows};

use super::commands::{format_of, unquoted};
use super::{Shell, ShellError};
use clap::Parser;
use clap::error::ContextKind;
use command::exit::Exit;
use command::interrupt::ctrl_c;
use command::output::{RowFormat, plural, print_line, print_message};
use import::{Options, import};
use options::{Layout, import_flags, layout};
use sql::catalog::{Column, Dialect};
use sql::{PartKind, Session, parts_in, read_name};
use std::fmt;

const USAGE: &str = "write \\copy TABLE from FILE [OPTIONS], \\copy TABLE to FILE [OPTIONS] or \
    \\copy (QUERY) to FILE [OPTIONS]";

/// How the user has asked for the copy.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Form {
    /// `\copy`, whose options are those of psql or of `meridian import`.
    Command,
    /// `COPY` in GoogleSQL.
    DuckDb,
    /// `COPY` in PostgreSQL's dialect.
    Postgres,
}

/// The options of `meridian import`, parsed without a program name or the flags that select a
/// universe.
#[derive(Debug, Parser)]
#[command(no_binary_name = true, disable_help_flag = true)]
struct Copy {
    #[command(flatten)]
    options: Options,
}

/// What a copy reads or writes.
struct Request<'r> {
    form: Form,
    /// A table or a query in parentheses, as it is written.
    subject: &'r str,
    /// The list of columns, without its parentheses.
    columns: Option<&'r str>,
    /// What follows `FROM` or `TO`.
    rest: &'r str,
}

/// If the first word of a statement is `COPY`, returns what follows it, without comments.
pub fn statement(sql: &str, dialect: Dialect) -> Option<(String, Form)> {
    let first = sql.get(..4).filter(|start| start.eq_ignore_ascii_case("COPY"))?;
    let parts = parts_in(sql, dialect);
    parts.first().filter(|word| word.range.end == first.len())?;
    let mut text = sql.to_owned();
    for part in parts.iter().rev() {
        if part.kind == PartKind::Comment || &sql[part.range.clone()] == ";" {
            text.replace_range(part.range.clone(), " ");
        }
    }
    let form = if dialect == Dialect::Postgres { Form::Postgres } else { Form::DuckDb };
    Some((text[first.len()..].trim().to_owned(), form))
}

/// Runs a copy with the given argument.
///
/// # Errors
/// The argument is incomplete, or the import or the query fails.
pub async fn run(shell: &mut Shell, argument: &str, form: Form) -> Result<(), ShellError> {
    let usage_error = || ShellError::command(USAGE);
    let dialect = shell.database.dialect();
    if form == Form::DuckDb && shell.database.is_strict_googlesql() {
        let message = "strict mode: Cloud Spanner does not accept COPY\nHint: write \\copy";
        return Err(ShellError::command(message));
    }
    let (subject, mut rest) = subject(argument, dialect).ok_or_else(usage_error)?;
    let mut columns = None;
    if rest.starts_with('(') && !subject.starts_with('(') {
        let (list, after) = self::subject(rest, dialect).ok_or_else(usage_error)?;
        (columns, rest) = (inside(list), after);
    }
    let (direction, rest) = rest.split_once(char::is_whitespace).ok_or_else(usage_error)?;
    let request = Request { form, subject, columns, rest: rest.trim() };
    match &direction.to_ascii_lowercase()[..] {
        "to" => export(shell, &request).await,
        "from" if !subject.starts_with('(') => load(shell, &request).await,
        _ => Err(usage_error()),
    }
}

fn inside(parentheses: &str) -> Option<&str> {
    parentheses.strip_prefix('(')?.strip_suffix(')')
}

async fn export(shell: &mut Shell, request: &Request<'_>) -> Result<(), ShellError> {
    let dialect = shell.database.dialect();
    // Without options, the name of a file may have spaces and quotes.
    let whole = unquoted(request.rest);
    let is_whole = request.form == Form::Command && format_of(whole).is_some();
    let (path, written) = if is_whole { (whole.to_owned(), "") } else { file(request.rest)? };
    let (query, table) = match inside(request.subject) {
        Some(query) => (query.to_owned(), None),
        None => {
            let table = sql::read_table_name(&*shell.session.catalog().await, request.subject);
            let own = columns(shell, &table, is_whole).await;
            let own = Vec::from_iter(own.iter().map(|name| dialect.quoted(name))).join(", ");
            let list = request.columns.unwrap_or(if own.is_empty() { "*" } else { &own });
            (format!("SELECT {list} FROM {}", request.subject), Some(table))
        }
    };
    let mut settings = match layout(request.form, &path, written)? {
        Layout::Own { format, is_named } => {
            let mut settings = shell.settings.for_export(format, table);
            if !is_named {
                settings.imply_format();
            }
            settings
        }
        Layout::Delimited(file) => {
            let mut settings = shell.settings.for_export(RowFormat::Csv, None);
            settings.copy = Some(file);
            settings
        }
    };
    if !is_whole && ["stdout", "pstdout"].iter().any(|word| is_word(request.rest, word)) {
        settings.set_output(shell.settings.output.clone());
        return shell.statement_with(&query, settings).await;
    }
    shell.write_to(&path, &query, settings).await?;
    summary(shell)(format_args!("{} written to {path}", plural(shell.rows, "row")));
    Ok(())
}

/// Where the summary of a copy goes. Only tables share the standard output with it.
fn summary(shell: &Shell) -> fn(fmt::Arguments<'_>) {
    if shell.settings.format() == RowFormat::Table { print_line } else { print_message }
}

async fn load(shell: &mut Shell, request: &Request<'_>) -> Result<(), ShellError> {
    let dialect = shell.database.dialect();
    let table = sql::read_table_name(&*shell.session.catalog().await, request.subject);
    shell.check_loaded(&table)?;
    let listed = request.columns.map_or(Vec::new(), |list| names(list, dialect));
    let places =
        if listed.is_empty() { columns(shell, &table, false).await } else { listed.clone() };
    let (path, written) = file(request.rest)?;
    let import_words = match (request.form, words(request.rest)) {
        (Form::Postgres, _) => None,
        (Form::DuckDb, _) => import_flags(written)?
            .map(|flags| flags.into_iter().chain(["--".into(), path.clone()]).collect()),
        (Form::Command, None) => return Err(ShellError::command(USAGE)),
        (Form::Command, Some(words)) => match &words[..] {
            [only] if format_of(only).is_some() => Some(words),
            [only] => {
                let catalog = shell.session.catalog().await;
                let type_of = |name: &str| {
                    let table = catalog.find(&table)?;
                    Some(table.columns()[table.column(name).ok()?].data_type)
                };
                let described = |name: &String| (name.clone(), type_of(name));
                let columns = Vec::from_iter(places.iter().map(described));
                (!rows::is_text(only, &columns)?).then_some(words)
            }
            _ => (path.starts_with('-') || written.starts_with('-')).then_some(words),
        },
    };
    let done = if let Some(words) = import_words {
        let mut options = import_options(&table, words)?;
        options.headings = shell.headings.clone();
        if !listed.is_empty() {
            options.set_columns(listed);
        }
        if request.form == Form::DuckDb {
            options.set_places(places);
            if options::names_csv(written) {
                options.name_format();
            }
        }
        if options.needs_batches() {
            return import_with(shell, &options).await;
        }
        let copy = async |session: &mut Session| {
            import::copy(session, &options).await.map_err(|exit| failure(exit, request.form))
        };
        atomically(&mut shell.session, copy).await?
    } else {
        let file = options::parsed(written)?;
        let copy =
            async |session: &mut Session| rows::load(session, &file, &path, &table, &listed).await;
        format!(
            "{} copied into {table}",
            plural(atomically(&mut shell.session, copy).await?, "row")
        )
    };
    summary(shell)(format_args!("{done}"));
    Ok(())
}

/// Runs a load as one statement: in its own transaction, or under a savepoint of the open one.
async fn atomically<T>(
    session: &mut Session,
    load: impl AsyncFnOnce(&mut Session) -> Result<T, ShellError>,
) -> Result<T, ShellError> {
    let failed = |error| ShellError::statement(&error, "");
    let (begin, keep, undo): (_, _, &[&str]) = if session.in_transaction() {
        ("SAVEPOINT copy", "RELEASE copy", &["ROLLBACK TO copy", "RELEASE copy"])
    } else {
        ("BEGIN", "COMMIT", &["ROLLBACK"])
    };
    session.execute(begin).await.map_err(failed)?;
    let loaded = tokio::select! {
        loaded = load(session) => loaded,
        () = ctrl_c() => Err(ShellError::Interrupted),
    };
    if loaded.is_ok() {
        session.execute(keep).await.map_err(failed)?;
    } else {
        for statement in undo {
            // These fail only after an abort, which has undone the rows, and has the first error.
            drop(session.execute(statement).await);
        }
    }
    loaded
}

fn import_options(table: &str, words: Vec<String>) -> Result<Options, ShellError> {
    let table = [format!("--table={table}")];
    let parsed = Copy::try_parse_from(table.into_iter().chain(words));
    parsed.map(|copy| copy.options).map_err(|mut error| {
        // The usage would describe `meridian import`, and the shell prints its own prefix.
        error.remove(ContextKind::Usage);
        ShellError::command(error.to_string().trim_start_matches("error: ").trim())
    })
}

async fn import_with(shell: &Shell, options: &Options) -> Result<(), ShellError> {
    if shell.is_open() {
        return Err(ShellError::command(
            "with these options, \\copy commits its own transactions; end the open one first",
        ));
    }
    let imported = import(&shell.database, options, summary(shell)).await;
    imported.map_err(|exit| failure(exit, Form::Command))
}

fn failure(exit: Exit, form: Form) -> ShellError {
    match exit {
        Exit::Interrupted(message) => {
            eprintln!("{message}");
            ShellError::Interrupted
        }
        Exit::Failed(mut message) | Exit::Usage(mut message) | Exit::Disk(mut message) => {
            if form != Form::Command {
                message += "\nHint: options with two dashes need \\copy TABLE from FILE";
            }
            ShellError::command(message)
        }
    }
}

/// Splits a list of columns.
fn names(list: &str, dialect: Dialect) -> Vec<String> {
    let parts = parts_in(list, dialect);
    // A name with a doubled quote has several parts.
    let names = parts.split(|part| &list[part.range.clone()] == ",");
    let written = names.filter_map(|of| Some(&list[of.first()?.range.start..of.last()?.range.end]));
    written.map(|name| read_name(dialect, name)).collect()
}

/// Whether a text begins with a keyword.
fn is_word(text: &str, word: &str) -> bool {
    text.split([' ', '\t', '\n', '(']).next().is_some_and(|first| first.eq_ignore_ascii_case(word))
}

/// Splits a text into the name of a file, and the options.
fn file(text: &str) -> Result<(String, &str), ShellError> {
    if let Some(word) = ["stdin", "pstdin", "program"].iter().find(|word| is_word(text, word)) {
        return Err(ShellError::command(format!(
            "a copy with {word} needs psql\nHint: name a file"
        )));
    }
    let quote = text.chars().next().filter(|first| matches!(first, '\'' | '"'));
    let mut is_open = false;
    let end = text.find(|letter: char| {
        is_open ^= Some(letter) == quote;
        !is_open && (letter.is_whitespace() || quote.is_some() && letter == '(')
    });
    let (path, options) = text.split_at(end.unwrap_or(text.len()));
    let path = unquoted(path);
    Ok((if quote == Some('\'') { path.replace("''", "'") } else { path.into() }, options.trim()))
}

/// Returns the table columns that `\copy TABLE from` loads back in. The table computes generated
/// columns, and queries do not see columns that a job is still filling. A view has none.
async fn columns(shell: &Shell, table: &str, with_hidden: bool) -> Vec<String> {
    let catalog = shell.session.catalog().await;
    let Some(table) = catalog.find(table) else { return Vec::new() };
    let is_written =
        |column: &&Column| column.is_loaded() && !column.filling && (with_hidden || !column.hidden);
    let written = table.columns().iter().filter(is_written);
    written.map(|column| column.name.clone()).collect()
}

/// Splits the argument into the table name or parenthesised query at its start, and the rest.
fn subject(argument: &str, dialect: Dialect) -> Option<(&str, &str)> {
    let parts = parts_in(argument, dialect);
    let mut depth = 0_u32;
    let mut end = 0;
    for part in parts {
        // Stop at the first space outside parentheses. A name such as `sales.orders` has several
        // tokens without spaces between them.
        let opens_list = &argument[part.range.clone()] == "(";
        if depth == 0 && end > 0 && (part.range.start > end || opens_list) {
            break;
        }
        match &argument[part.range.clone()] {
            "(" => depth += 1,
            ")" => depth = depth.checked_sub(1)?,
            _ => {}
        }
        end = part.range.end;
        if depth == 0 && argument.starts_with('(') {
            break;
        }
    }
    let (target, rest) = argument.split_at(end);
    (depth == 0 && !target.is_empty()).then_some((target, rest.trim_start()))
}

/// Splits the options into words on unquoted whitespace. Returns `None` if a quote is left open.
fn words(text: &str) -> Option<Vec<String>> {
    let mut words = Vec::new();
    let mut word = None::<String>;
    let mut quote = None;
    for c in text.chars() {
        match (quote, c) {
            (Some(open), c) if c == open => quote = None,
            (None, '\'' | '"') => {
                quote = Some(c);
                word.get_or_insert_default();
            }
            (None, c) if c.is_whitespace() => words.extend(word.take()),
            (_, c) => word.get_or_insert_default().push(c),
        }
    }
    words.extend(word);
    quote.is_none().then_some(words)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_table_or_query_comes_first() {
        assert_eq!(
            subject("t from 'go to it.csv'", Dialect::GoogleSql),
            Some(("t", "from 'go to it.csv'"))
        );
        assert_eq!(subject("s.`my t` to a", Dialect::GoogleSql), Some(("s.`my t`", "to a")));
        let query = "(SELECT f(a), ' to ' FROM t)";
        assert_eq!(
            subject(&format!("{query} to b.csv"), Dialect::GoogleSql),
            Some((query, "to b.csv"))
        );
        assert_eq!(subject("(SELECT 1 to b.csv", Dialect::GoogleSql), None);
    }

    #[test]
    fn quotes_keep_words_together() {
        let found = words("'my file.csv'  --null '' --map \"Flight Date\"=day").expect("closed");
        assert_eq!(found, ["my file.csv", "--null", "", "--map", "Flight Date=day"]);
        assert_eq!(words("'open"), None);
    }
}

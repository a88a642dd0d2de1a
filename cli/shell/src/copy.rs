//! `\copy`: loads a file into a table, or writes rows to a file.

use super::commands::unquoted;
use super::{Shell, ShellError};
use clap::Parser;
use clap::error::ContextKind;
use meridian_command::exit::Exit;
use meridian_command::output::{print_line, print_message};
use meridian_import::{Options, import};
use sql::catalog::{Column, Dialect};
use sql::{parts_in, read_name};

const USAGE: &str =
    "write \\copy TABLE from FILE [OPTIONS], \\copy TABLE to FILE or \\copy (QUERY) to FILE";

/// The options of `meridian import`, parsed without a program name or the flags that select a
/// universe.
#[derive(Debug, Parser)]
#[command(no_binary_name = true, disable_help_flag = true)]
struct Copy {
    #[command(flatten)]
    options: Options,
}

/// Runs the command with the given argument.
///
/// # Errors
/// The argument is incomplete, or the import or the query fails.
pub async fn run(shell: &mut Shell, argument: &str) -> Result<(), ShellError> {
    let usage_error = || ShellError::command(USAGE);
    let (target, rest) = subject(argument, shell.database.dialect()).ok_or_else(usage_error)?;
    let table = read_name(shell.database.dialect(), target);
    let (direction, rest) = rest.split_once(char::is_whitespace).ok_or_else(usage_error)?;
    if direction.eq_ignore_ascii_case("to") {
        let path = unquoted(rest);
        return match target.strip_prefix('(').and_then(|target| target.strip_suffix(')')) {
            Some(query) => shell.export(query, None, path).await,
            None => {
                let columns = columns(shell, &table).await;
                shell.export(&format!("SELECT {columns} FROM {target}"), Some(table), path).await
            }
        };
    }
    if !direction.eq_ignore_ascii_case("from") {
        return Err(usage_error());
    }
    if shell.is_open() {
        let message = "\\copy FROM commits its own transactions; end the open one first";
        return Err(ShellError::command(message));
    }
    let words = words(rest).ok_or_else(usage_error)?;
    let table = ["--table".to_owned(), table];
    let Copy { options } =
        Copy::try_parse_from(table.into_iter().chain(words)).map_err(|mut error| {
            // The usage would describe `meridian import`, and the shell prints its own prefix.
            error.remove(ContextKind::Usage);
            ShellError::command(error.to_string().trim_start_matches("error: ").trim())
        })?;
    let is_binary = shell.settings.format().is_binary();
    import(&shell.database, &options, if is_binary { print_message } else { print_line })
        .await
        .map_err(|exit| match exit {
            Exit::Interrupted(message) => {
                eprintln!("{message}");
                ShellError::Interrupted
            }
            Exit::Failed(message) | Exit::Usage(message) | Exit::Disk(message) => {
                ShellError::command(message)
            }
        })
}

/// Returns the table columns that `\copy TABLE from` loads back in. The table computes generated
/// columns, and queries do not see columns that a job is still filling. Returns `*` for a view.
async fn columns(shell: &Shell, table: &str) -> String {
    let catalog = shell.database.catalog().await;
    let Some(table) = catalog.find(table) else { return "*".into() };
    let is_written = |column: &&Column| column.is_loaded() && !column.filling;
    let written = table.columns().iter().filter(is_written);
    written.map(|column| catalog.dialect.quoted(&column.name)).collect::<Vec<_>>().join(", ")
}

/// Splits the argument into the table name or parenthesised query at its start, and the rest.
fn subject(argument: &str, dialect: Dialect) -> Option<(&str, &str)> {
    let parts = parts_in(argument, dialect);
    let mut depth = 0_u32;
    let mut end = 0;
    for part in parts {
        // Stop at the first space outside parentheses. A name such as `sales.orders` has several
        // tokens without spaces between them.
        if depth == 0 && end > 0 && part.range.start > end {
            break;
        }
        match &argument[part.range.clone()] {
            "(" => depth += 1,
            ")" => depth = depth.checked_sub(1)?,
            _ => {}
        }
        end = part.range.end;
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

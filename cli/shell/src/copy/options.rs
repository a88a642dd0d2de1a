//! Decides the format of a copy from the name of its file and from its options.

use super::{Delimited, Form};
use crate::ShellError;
use crate::commands::{format_of, unquoted};
use command::output::RowFormat;
use sql::CopyFile;
use sql::catalog::Dialect;
use sql::parts_in;
use std::path::Path;

/// The extensions of formats that no copy writes.
const UNWRITTEN: [&str; 8] = ["gz", "zst", "bz2", "xz", "zip", "xls", "ods", "db"];

/// The format of a file that is written.
pub enum Layout {
    Own {
        format: RowFormat,
        /// Whether the user has named the format, and not only the file.
        is_named: bool,
    },
    Delimited(Delimited),
}

pub fn layout(form: Form, path: &str, written: &str) -> Result<Layout, ShellError> {
    let extension = Path::new(path).extension().unwrap_or_default();
    if UNWRITTEN.iter().any(|other| extension.eq_ignore_ascii_case(other)) {
        let names = ".csv, .tsv, .txt, .xlsx, .json, .parquet, .md or .sql";
        return Err(ShellError::command(format!("{path}: name the file {names}")));
    }
    if written.starts_with('-') {
        return Err(ShellError::command(format!("only a load takes options such as {written}")));
    }
    let named = format_of(path);
    let delimited = |options: &str, has_own_texts, is_implied| {
        Ok(Layout::Delimited(Delimited { file: parsed(options)?, has_own_texts, is_implied }))
    };
    let mut list = match (form, named, listed(written)) {
        (Form::Command, Some(format), _) if written.is_empty() => {
            return Ok(Layout::Own { format, is_named: false });
        }
        (Form::DuckDb, _, Some(list)) => list,
        (.., list) => {
            let is_named = !parsed(written)?.is_text()
                || list.iter().flatten().any(|(name, _)| name == "format");
            return delimited(written, false, !is_named && named.is_some());
        }
    };
    let format = list.iter().find(|(name, _)| name == "format");
    let format = format.map(|(_, name)| unquoted(name).to_lowercase());
    list.retain(|(name, _)| name != "format");
    match format.as_ref().map_or(named, |name| format_of(&format!("file.{name}"))) {
        None | Some(RowFormat::Csv | RowFormat::Tsv) => {}
        Some(own) if list.is_empty() => {
            return Ok(Layout::Own { format: own, is_named: format.is_some() });
        }
        Some(_) => return Err(unknown(&list[0].0)),
    }
    let has_own_texts = format.as_deref() != Some("text");
    let mut defaults = vec![("header", "true"), ("format", format.as_deref().unwrap_or("csv"))];
    defaults.extend((named == Some(RowFormat::Tsv)).then_some(("delimiter", TAB)));
    defaults.retain(|(name, _)| list.iter().all(|(given, _)| given != name));
    let all = list.iter().map(|(name, value)| (&name[..], *value)).chain(defaults);
    let all = Vec::from_iter(all.map(|(name, value)| format!("{name} {value}")));
    delimited(&format!("({})", all.join(", ")), has_own_texts, format.is_none() && named.is_some())
}

/// Whether a list of options has `FORMAT csv`.
pub fn names_csv(written: &str) -> bool {
    let mut list = listed(written).into_iter().flatten();
    list.any(|(name, value)| name == "format" && unquoted(value).eq_ignore_ascii_case("csv"))
}

/// Translates DuckDB's options into those of an import. Returns `None` for PostgreSQL's formats.
pub fn import_flags(written: &str) -> Result<Option<Vec<String>>, ShellError> {
    let Some(list) = listed(written) else { return Ok(None) };
    let mut flags = Vec::new();
    for (name, value) in list {
        let text = if value == TAB { "\t".into() } else { unquoted(value).replace("''", "'") };
        let word = text.to_lowercase();
        match (&name[..], &word[..]) {
            ("format", "text") => return Ok(None),
            // The content decides.
            ("format", "csv" | "json" | "parquet" | "xlsx") | ("auto_detect", "" | "true") => {}
            ("header", "" | "true" | "on" | "1") => flags.push("--header".into()),
            ("header", "false" | "off" | "0") => flags.push("--no-header".into()),
            ("escape", "\"") => {}
            ("encoding", "latin-1") => flags.push("--encoding=latin1".into()),
            ("skip", _) => flags.push(format!("--skip-lines={text}")),
            ("delimiter" | "quote" | "escape" | "null" | "encoding", _) => {
                flags.push(format!("--{name}={text}"));
            }
            _ => return Err(unknown(format!("{name} {value}").trim())),
        }
    }
    Ok(Some(flags))
}

fn unknown(option: &str) -> ShellError {
    ShellError::command(format!(
        "this COPY does not take the option {option}\nHint: \\h COPY lists its options, and \
         \\copy TABLE from FILE takes those of meridian import"
    ))
}

pub fn parsed(written: &str) -> Result<CopyFile, ShellError> {
    CopyFile::parse(written).map_err(|error| ShellError::command(error.message()))
}

const TAB: &str = "E'\\t'";

/// The names and values of DuckDB's options, in PostgreSQL's spelling. Returns `None` for the form
/// without parentheses.
fn listed(written: &str) -> Option<Vec<(String, &str)>> {
    let parts = parts_in(written, Dialect::Postgres);
    let text = |part: &sql::Part| &written[part.range.clone()];
    let has_with = parts.first().is_some_and(|first| text(first).eq_ignore_ascii_case("WITH"));
    let inner = match &parts[usize::from(has_with)..] {
        [] => return Some(Vec::new()),
        [open, inner @ .., close] if (text(open), text(close)) == ("(", ")") => inner,
        _ => return None,
    };
    let mut depth = 0;
    let options = inner.split(|part| {
        depth += i32::from(text(part) == "(") - i32::from(text(part) == ")");
        depth == 0 && text(part) == ","
    });
    let option = |option: &[sql::Part]| {
        let (name, last) = (option.first()?, option.last()?);
        let value = written[name.range.end..last.range.end].trim();
        let name = match &text(name).to_lowercase()[..] {
            "delim" | "sep" => "delimiter".into(),
            "nullstr" => "null".into(),
            other => other.to_owned(),
        };
        Some((name, if value == "'\\t'" { TAB } else { value }))
    };
    options.map(option).collect()
}

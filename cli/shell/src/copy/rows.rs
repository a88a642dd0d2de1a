//! Writes and reads the rows of a file in a format of PostgreSQL's `COPY`.

use crate::ShellError;
use command::output::{check_lines_are_no_rows, check_no_formula, check_not_empty};
use sql::CopyFile;
use sql::{Code, Error, Field, ResultSet, Session, Type, Value};
use std::fs::File;
use std::io::{self, BufRead, BufReader, Read, Write};
use std::path::Path;
use tokio::task::block_in_place;

const PIECE_BYTES: u64 = 1 << 20;

#[derive(Clone, Debug)]
pub struct Delimited {
    pub file: CopyFile,
    /// Whether values are written as the shell shows them, and not as PostgreSQL does.
    pub has_own_texts: bool,
    /// Whether only the file's name has chosen the format. Then a formula is an error, and so is a
    /// row that an import would skip.
    pub is_implied: bool,
}

/// Writes the rows of a result, and returns their number.
pub async fn write_rows(
    result: &mut ResultSet,
    sql: &str,
    out: &mut (impl Write + Send),
    Delimited { file, has_own_texts, is_implied }: &Delimited,
) -> Result<u64, ShellError> {
    let failed = |error| ShellError::statement(&error, sql);
    let field = |(at, column): (usize, &sql::ResultColumn)| Field {
        declared: result.declared(at),
        ..Field::new(&column.name, column.data_type)
    };
    let columns = Vec::from_iter(result.columns.iter().enumerate().map(field));
    let text = |(value, column): (&Value, &Field)| match value {
        Value::Null => Ok(None),
        _ if *has_own_texts => Ok(Some(value.to_string())),
        _ => CopyFile::text(value, column).map(Some),
    };
    let (mut bytes, mut count) = (Vec::new(), 0);
    let check = |row: &[Value], number: u64| {
        let mut cells = row.iter().zip(&columns).filter(|_| *is_implied);
        cells.try_for_each(|(value, column)| check_no_formula(value, &column.name, number))
    };
    let is_guarded = *has_own_texts || *is_implied;
    file.write_header(&mut bytes, &columns, is_guarded);
    if !bytes.is_empty() {
        check(&Vec::from_iter(columns.iter().map(|column| column.name[..].into())), 0)?;
    }
    while let Some(batch) = result.next_batch().await.map_err(failed)? {
        for row in batch {
            let texts = row.iter().zip(&columns).map(text).collect::<Result<_, Error>>();
            count += 1;
            check(&row, count)?;
            if *is_implied && file.has_empty_nulls() {
                check_not_empty(&row, count)?;
            }
            if *is_implied && file.has_quotes_and_tabs() {
                check_lines_are_no_rows(&row, count)?;
            }
            file.write_row(&mut bytes, &columns, texts.map_err(failed)?, is_guarded);
        }
        out.write_all(&std::mem::take(&mut bytes))?;
    }
    out.write_all(&bytes)?;
    Ok(count)
}

/// Inserts the rows of a file in the open transaction, and returns their number.
pub async fn load(
    session: &mut Session,
    file: &CopyFile,
    path: &str,
    table: &str,
    columns: &[String],
) -> Result<u64, ShellError> {
    let unreadable = |error: io::Error| Error::new(Code::InvalidValue, error.to_string());
    let failed = |error: Error| {
        ShellError::statement(&Error::new(error.code(), format!("{path}: {}", error.message())), "")
    };
    let mut source = File::open(path).map_err(unreadable).map_err(failed)?;
    let mut is_first = true;
    let next = || {
        let mut piece = Vec::new();
        let read = block_in_place(|| (&mut source).take(PIECE_BYTES).read_to_end(&mut piece));
        if std::mem::take(&mut is_first) && piece.starts_with("\u{feff}".as_bytes()) {
            piece.drain(..3);
        }
        read.map(|count| (count > 0).then_some(piece)).map_err(unreadable)
    };
    file.load(session, table, columns, next).await.map_err(failed)
}

/// Whether a file is empty, or begins with a row in the format `text`. Each column has a name and,
/// if the table has that column, a type.
///
/// # Errors
/// The first line can be such a row, or a header; or the file has a backslash with two meanings.
pub fn is_text(path: &str, columns: &[(String, Option<Type>)]) -> Result<bool, ShellError> {
    // The bytes of a pipe can be read only once.
    let Some(Ok(file)) = Path::new(path).is_file().then(|| File::open(path)) else {
        return Ok(false);
    };
    let mut lines = BufReader::new(file.take(PIECE_BYTES)).lines();
    let Some(first) = lines.next() else { return Ok(true) };
    let Some(line) = first.ok().filter(|line| line.split('\t').count() == columns.len()) else {
        return Ok(false);
    };
    let plain = import::column_for;
    let is_name = |cell: &str| {
        plain(cell)
            .is_some_and(|cell| columns.iter().any(|(name, _)| plain(name).as_ref() == Some(&cell)))
    };
    let takes_text = |(_, data_type): &(String, Option<Type>)| {
        matches!(data_type, Some(Type::String(_) | Type::Bytes(_)))
    };
    let (may_be_row, may_be_other) = if let [only] = columns {
        // Any line is a row of one text, also a title, a header with other columns, or JSON.
        let mut head = std::iter::once(line.clone()).chain(lines.map_while(Result::ok).take(20));
        let is_other = line.starts_with(['{', '['])
            || head.any(|line| line.split([',', ';', '|', '\t']).any(is_name));
        (takes_text(only) || !is_other, is_other)
    } else {
        let names = Vec::from_iter(line.split('\t').zip(columns).filter(|(cell, _)| is_name(cell)));
        (names.iter().all(|(_, column)| takes_text(column)), names.len() == columns.len())
    };
    if may_be_row && may_be_other {
        return Err(ShellError::command(format!(
            "{path}: line 1 can be a row in the format text, or begin a file with a header or JSON\n\
             Hint: add --no-header or --header, or name the file .csv, .tsv or .json; \
             (FORMAT text) reads backslashes as escapes"
        )));
    }
    if may_be_row && let Some(problem) = unclear_backslash(path, columns)? {
        return Err(ShellError::command(format!("{path}: {problem}")));
    }
    Ok(may_be_row)
}

/// Describes the first backslash that may be meant literally, as in `C:\temp`. That is each one except
/// in `\N`, in a last line `\.`, and in the prefix of bytes.
fn unclear_backslash(path: &str, columns: &[(String, Option<Type>)]) -> io::Result<Option<String>> {
    let is_unclear = |(at, cell): (usize, &[u8])| {
        let has_bytes = matches!(columns.get(at), Some((_, Some(Type::Bytes(_)))));
        let rest = cell.strip_prefix(br"\\x").filter(|_| has_bytes).unwrap_or(cell);
        rest.contains(&b'\\') && cell != br"\N"
    };
    let mut end_mark = None;
    for (line, number) in BufReader::new(File::open(path)?).split(b'\n').zip(1..) {
        let line = line?;
        let line = line.strip_suffix(b"\r").unwrap_or(&line);
        if let Some(mark) = end_mark.filter(|_| !line.is_empty()) {
            return Ok(Some(format!(
                "line {mark} is \\., which ends the format text, but other lines follow\n\
                 Hint: remove that line; (FORMAT text) would leave out all lines after it"
            )));
        } else if line == br"\." {
            end_mark = Some(number);
        } else if line.split(|byte| *byte == b'\t').enumerate().any(is_unclear) {
            return Ok(Some(format!(
                "line {number} has a backslash, which can be an escape or part of a value\n\
                 Hint: --no-header keeps backslashes, and (FORMAT text) reads them as escapes"
            )));
        }
    }
    Ok(None)
}

//! Writes and reads the rows of a file in a format of PostgreSQL's `COPY`.

use crate::{Shell, ShellError};
use command::interrupt::ctrl_c;
use sql::CopyFile;
use sql::{Code, Error, Field, ResultSet, Value};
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
}

/// Writes the rows of a result, and returns their number.
pub async fn write_rows(
    result: &mut ResultSet,
    sql: &str,
    out: &mut (impl Write + Send),
    Delimited { file, has_own_texts }: &Delimited,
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
    file.write_header(&mut bytes, &columns);
    while let Some(batch) = result.next_batch().await.map_err(failed)? {
        for row in batch {
            let texts = row.iter().zip(&columns).map(text).collect::<Result<_, Error>>();
            file.write_row(&mut bytes, &columns, texts.map_err(failed)?);
            count += 1;
        }
        out.write_all(&std::mem::take(&mut bytes))?;
    }
    out.write_all(&bytes)?;
    Ok(count)
}

/// Inserts all rows of a file or none, and returns their number.
pub async fn load(
    shell: &mut Shell,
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
    let session = &mut shell.session;
    let [begin, keep, undo]: [&[&str]; 3] = if session.in_transaction() {
        [&["SAVEPOINT copy"], &["RELEASE copy"], &["ROLLBACK TO copy", "RELEASE copy"]]
    } else {
        [&["BEGIN"], &["COMMIT"], &["ROLLBACK"]]
    };
    session.execute(begin[0]).await.map_err(failed)?;
    let loaded = tokio::select! {
        loaded = file.load(session, table, columns, next) => loaded.map_err(failed),
        () = ctrl_c() => Err(ShellError::Interrupted),
    };
    for statement in if loaded.is_ok() { keep } else { undo } {
        // After an abort, the first error has the cause.
        if let (Err(error), Ok(_)) = (session.execute(statement).await, &loaded) {
            return Err(failed(error));
        }
    }
    loaded
}

/// Whether a file is empty, or begins with a row in the format `text` that names no column.
pub fn is_text(path: &str, names: &[String]) -> bool {
    // The bytes of a pipe can be read only once.
    let Some(Ok(file)) = Path::new(path).is_file().then(|| File::open(path)) else { return false };
    let mut line = String::new();
    let read = BufReader::new(file.take(PIECE_BYTES)).read_line(&mut line);
    let plain = import::column_for;
    let is_name = |cell: String| names.iter().any(|name| plain(name).as_ref() == Some(&cell));
    let has_width = names.len() > 1 && line.split('\t').count() == names.len();
    read.is_ok_and(|count| {
        count == 0 || has_width && !line.split('\t').filter_map(plain).any(is_name)
    })
}

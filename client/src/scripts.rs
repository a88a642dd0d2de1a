//! Scripts of many statements.

use crate::migrations;
use crate::queries::Pending;
use crate::target::affected;
use sql::split_in;
use sql::{Code, Database, Error, Position, Session, StatementText};
use std::path::Path;

/// Runs many statements on a [`Database`].
pub trait Scripts: Sealed {
    /// Runs the statements of a script in one session, and discards their rows. It stops at the
    /// first error, whose position refers to the script. Earlier statements stay committed, and an
    /// aborted `BEGIN … COMMIT` is not run again.
    fn run_script<'a>(&'a self, script: &'a str) -> Pending<'a, ()>;

    /// Applies those of a folder's numbered files, such as `001_books.sql`, that the table
    /// `meridian_migrations` does not list. Returns their names.
    ///
    /// Several processes can call this at once; one applies a file, and the others wait. After an
    /// error, the next call continues with the statement that has failed.
    fn migrate(&self, folder: impl AsRef<Path>) -> Pending<'_, Vec<String>>;
}

/// Programs cannot name this trait.
pub trait Sealed {}

impl Sealed for Database {}

impl Scripts for Database {
    fn run_script<'a>(&'a self, script: &'a str) -> Pending<'a, ()> {
        Box::pin(async move {
            let script = script.trim_start_matches('\u{feff}');
            let mut session = self.new_session();
            for statement in split_in(script, self.dialect()) {
                let done = run(&mut session, statement.sql).await;
                done.map_err(|error| in_script(error, &statement, script))?;
            }
            if session.in_transaction() || session.in_batch() { Err(unended()) } else { Ok(()) }
        })
    }

    fn migrate(&self, folder: impl AsRef<Path>) -> Pending<'_, Vec<String>> {
        let folder = folder.as_ref().to_owned();
        Box::pin(async move { migrations::apply(self, migrations::read(&folder)?).await })
    }
}

pub(crate) async fn run(session: &mut Session, sql: &str) -> Result<(), Error> {
    affected(session.execute(sql).await?).await.map(drop)
}

pub(crate) fn unended() -> Error {
    let message = "the script ends inside a transaction or a batch, which has no effect";
    Error::new(Code::TransactionState, message).with_hint("add COMMIT or RUN BATCH")
}

/// Gives the error of a statement its position in the script, and names that line.
pub(crate) fn in_script(error: Error, statement: &StatementText<'_>, script: &str) -> Error {
    let first_word = || {
        let word =
            sql::parts(statement.sql).into_iter().find(|of| of.kind != sql::PartKind::Comment);
        position_of(statement.sql, word.map_or(0, |word| word.range.start))
    };
    let inner = error.position().unwrap_or_else(first_word);
    let start = position_of(script, statement.offset);
    let column = if inner.line == 1 { start.column + inner.column - 1 } else { inner.column };
    let line = start.line + inner.line - 1;
    error.without_position().at(Some(Position { line, column })).within(format!("line {line}"))
}

fn position_of(text: &str, offset: usize) -> Position {
    let before = &text[..offset];
    let last_line = before.rsplit('\n').next().unwrap_or_default();
    let counted = |count: usize| u32::try_from(count + 1).unwrap_or(u32::MAX);
    Position {
        line: counted(before.matches('\n').count()),
        column: counted(last_line.chars().count()),
    }
}

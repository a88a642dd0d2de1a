//! Runs one statement in isolation and checks its outcome.
//!
//! The database must answer or reject every statement in time, and its error messages must not
//! contain internal names. The session must still work afterwards. Anything else is a [`Fault`].

use super::{ATTEMPTS_MAX, Summary, is_passing, leaked_internals};
use parking_lot::Mutex;
use sql::execute::{Command, Database, Session};
use sql::query::Params;
use sql::{PANIC, text_of_panic};
use std::fmt;
use std::mem::discriminant;
use std::panic;
use std::sync::Arc;
use std::thread;
use std::time::Duration;
use tables::{Error, ErrorKind, Result, Row, Value};
use tokio::task::{JoinError, JoinHandle};

/// The usual time limit for a statement over small tables.
pub const PATIENCE: Duration = Duration::from_secs(10);

/// Unreported panic messages from all threads. [`watch_panics`] starts recording them.
static PANICS: Mutex<Vec<String>> = Mutex::new(Vec::new());

/// A statement's result: its kind and rows, or the error it was rejected with.
pub type Answer = Result<(Command, Vec<Row>)>;

/// A way in which a statement or value breaks the database.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Fault {
    /// A task panicked with this message.
    Panic(String),
    /// The statement did not finish in time.
    Slow,
    /// An error message contains an internal name. The fields are that name and the message.
    Innards(String, String),
    /// The session can no longer run `SELECT 1` after the statement. Holds the reason.
    Stuck(String),
    /// The database returned a different value than it was given. The fields are the statement and
    /// its result.
    Changed(String, String),
}

impl Fault {
    /// Whether two faults are of the same kind.
    pub fn is_like(&self, other: &Fault) -> bool {
        discriminant(self) == discriminant(other)
    }
}

impl fmt::Display for Fault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Fault::Panic(message) => write!(f, "a task panicked: {message}"),
            Fault::Slow => f.write_str("no end within the time limit"),
            Fault::Innards(part, message) => write!(f, "the error names `{part}`: {message}"),
            Fault::Stuck(reason) => write!(f, "SELECT 1 fails afterwards: {reason}"),
            Fault::Changed(sql, found) => write!(f, "{sql}: {found}"),
        }
    }
}

impl Summary {
    /// Counts an answer. Rejections are counted by error kind.
    pub(super) fn count(&mut self, answer: &Answer) {
        match answer {
            Ok(_) => self.agreed += 1,
            Err(error) => *self.refused.entry(format!("{:?}", error.kind())).or_default() += 1,
        }
    }
}

/// Starts recording panics across the whole process, including those in background tasks. Task
/// panics are no longer printed, because simplifying a statement triggers the same panic many
/// times.
pub fn watch_panics() {
    let print = panic::take_hook();
    panic::set_hook(Box::new(move |panic| {
        let text = panic.to_string();
        PANICS.lock().push(text.trim_start_matches("panicked at ").to_owned());
        // Outside tokio's threads, print the panic immediately, because it terminates the process
        // before the checker can report it.
        if !thread::current().name().is_some_and(|name| name.starts_with("tokio")) {
            print(panic);
        }
    }));
}

/// Runs a statement in a new session.
///
/// # Errors
/// Returns the fault if the statement breaks the database.
pub async fn run(
    database: &Arc<Database>,
    sql: &str,
    params: &Params,
    patience: Duration,
) -> Result<Answer, Fault> {
    // Use a separate task, so that the timeout also works for a statement that never yields.
    let work = tokio::spawn(attempt(database.session(), sql.to_owned(), params.clone()));
    end(work, sql, patience).await
}

/// Waits for a statement to finish.
async fn end(
    work: JoinHandle<(Answer, Result<()>)>,
    sql: &str,
    patience: Duration,
) -> Result<Answer, Fault> {
    let task = work.abort_handle();
    let ended = tokio::time::timeout(patience, work).await;
    if let Some(panic) = std::mem::take(&mut *PANICS.lock()).into_iter().next() {
        return Err(Fault::Panic(panic));
    }
    let Ok(ended) = ended else {
        task.abort();
        return Err(Fault::Slow);
    };
    let panicked = |failed: JoinError| Fault::Panic(text_of_panic(&*failed.into_panic()));
    let (answer, revived) = ended.map_err(panicked)?;
    judge(sql, &answer)?;
    revived.map_err(|error| Fault::Stuck(error.message().to_owned()))?;
    Ok(answer)
}

/// Checks that an answer reports no panic, no internal error and no internal name.
///
/// # Errors
/// Returns the fault that was found.
fn judge(sql: &str, answer: &Answer) -> Result<(), Fault> {
    let Err(error) = answer else { return Ok(()) };
    let message = error.message();
    if let Some(panic) = message.strip_prefix(PANIC) {
        return Err(Fault::Panic(panic.to_owned()));
    }
    let text = format!("{message}\n{}", error.hint().unwrap_or_default());
    let text = text.trim_end();
    let part = match error.kind() {
        ErrorKind::Internal => Some("an internal error"),
        _ => leaked_internals::find(text, sql),
    };
    part.map_or(Ok(()), |part| Err(Fault::Innards(part.to_owned(), text.to_owned())))
}

async fn attempt(mut session: Session, sql: String, params: Params) -> (Answer, Result<()>) {
    let answer = answer(&mut session, &sql, &params).await;
    (answer, revive(&mut session).await)
}

/// Ends any batch or transaction that the statement has left open, and runs `SELECT 1`.
async fn revive(session: &mut Session) -> Result<()> {
    if session.in_batch() {
        answer(session, "ABORT BATCH", &sql::Params::new()).await?;
    }
    if session.in_transaction() {
        answer(session, "ROLLBACK", &sql::Params::new()).await?;
    }
    answer(session, "SET READ_ONLY_STALENESS = 'STRONG'", &sql::Params::new()).await?;
    match &answer(session, "SELECT 1", &sql::Params::new()).await?.1[..] {
        [row] if row[..] == [Value::Int64(1)] => Ok(()),
        other => Err(Error::internal(format!("the answer is {other:?}"))),
    }
}

/// Runs a statement, retrying if the machine is busy.
async fn answer(session: &mut Session, sql: &str, params: &Params) -> Answer {
    let mut attempts = 1;
    loop {
        match once(session, sql, params).await {
            Err(error) if is_passing(error.kind()) && attempts < ATTEMPTS_MAX => attempts += 1,
            done => return done,
        }
    }
}

async fn once(session: &mut Session, sql: &str, params: &Params) -> Answer {
    let result = session.execute_with(sql, params).await?;
    Ok((result.command, result.collect().await?))
}

#[cfg(test)]
mod tests {
    use super::*;
    use sql::from_panic;
    use std::future::pending;

    async fn fault(answer: Answer, revived: Result<()>) -> Option<Fault> {
        let work = tokio::spawn(async move { (answer, revived) });
        end(work, "SELECT 1", PATIENCE).await.err()
    }

    async fn panics() -> (Answer, Result<()>) {
        panic!("out of bounds")
    }

    #[tokio::test]
    async fn each_fault_is_noticed() {
        let refused = |kind, message: &str| Err(Error::new(kind, message));
        let is_innards = |fault| matches!(fault, Some(Fault::Innards(..)));
        let internal = refused(ErrorKind::Internal, "the schema is not there");
        assert!(is_innards(fault(internal, Ok(())).await));
        let named = refused(ErrorKind::Type, "cannot cast Int64 to DATE");
        assert!(is_innards(fault(named, Ok(())).await));

        let panic = Some(Fault::Panic("out of bounds".to_owned()));
        assert_eq!(fault(Err(from_panic(&"out of bounds")), Ok(())).await, panic);
        assert_eq!(end(tokio::spawn(panics()), "SELECT 1", PATIENCE).await.err(), panic);

        let work = tokio::spawn(pending());
        assert_eq!(end(work, "SELECT 1", Duration::ZERO).await.err(), Some(Fault::Slow));
        let stuck = fault(Ok((Command::Begin, Vec::new())), Err(Error::internal("no"))).await;
        assert_eq!(stuck, Some(Fault::Stuck("no".to_owned())));
    }

    #[tokio::test]
    async fn answers_and_good_errors_are_no_faults() {
        let refused = Error::type_error("STRING cannot be cast to DATE");
        assert_eq!(fault(Err(refused), Ok(())).await, None);
        assert_eq!(fault(Ok((Command::Select, Vec::new())), Ok(())).await, None);
    }
}

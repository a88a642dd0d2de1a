//! Runs mutated statements, and looks for those that break the database.
//!
//! ```text
//! seed ─ random ─ mutate ─ text ─> sandbox ─ trial ─ fault? ─> simplify
//! ```

use super::examples::{ROWS, SCHEMA};
use super::mutate::{Text, shorter, text};
use super::random::Random;
use super::trial::{self, Answer, Fault};
use super::{ATTEMPTS_MAX, SHRINKS_MAX, Summary, is_passing};
use sql::execute::{Command, Database, Databases};
use sql::query::params;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;
use tables::Result;
use tables::databases::MAIN;

/// The number of statements per seed.
pub const TEXTS: usize = 25;
/// Used instead of [`SHRINKS_MAX`] for statements that time out.
const SLOW_SHRINKS_MAX: usize = 60;
/// The maximum number of characters that a failure prints from the original, unsimplified
/// statement.
const FOUND_MAX: usize = 400;

/// A callback that receives each statement before it runs. If the process crashes, the last
/// statement it received is the cause.
pub type Watcher = Box<dyn Fn(&str) + Send + Sync>;

/// A database that is in the same state for every statement. It is recreated whenever a statement
/// changes it.
pub struct Sandbox {
    databases: Arc<Databases>,
    current: Option<Arc<Database>>,
    replaced: u64,
    pub(super) watcher: Watcher,
    pub(super) patience: Duration,
}

/// A statement or value that breaks the database.
#[derive(Clone, Debug)]
pub struct Failure {
    /// The seed that reproduces the failure.
    pub seed: u64,
    /// The statement or value that failed, before simplification.
    pub found: String,
    /// The shortest statement or value found that fails in the same way.
    pub smallest: String,
    /// The fault that `smallest` causes.
    pub fault: Fault,
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut found: String = self.found.chars().take(FOUND_MAX).collect();
        if found.len() < self.found.len() {
            found.push('…');
        }
        writeln!(f, "seed {}", self.seed)?;
        writeln!(f, "  found     {}", visible(&found))?;
        writeln!(f, "  smallest  {}", visible(&self.smallest))?;
        write!(f, "  fault     {}", visible(&self.fault.to_string()))
    }
}

/// Escapes control characters as `\u{…}`, so that they are visible in a terminal.
fn visible(text: &str) -> String {
    let mut shown = String::with_capacity(text.len());
    for char in text.chars() {
        match char {
            '\n' => shown.push_str("\n            "),
            char if char.is_control() => shown.extend(char.escape_unicode()),
            char => shown.push(char),
        }
    }
    shown
}

impl Sandbox {
    /// Creates a sandbox in a universe. Whenever the sandbox creates its database, it first drops
    /// all databases except `main`. A statement that takes longer than `patience` is a fault.
    pub fn new(databases: Arc<Databases>, watcher: Watcher, patience: Duration) -> Sandbox {
        Sandbox { databases, current: None, replaced: 0, watcher, patience }
    }

    /// Runs a statement against the tables in [`SCHEMA`].
    ///
    /// # Errors
    /// The tables cannot be created.
    async fn run(&mut self, sql: &str) -> Result<Result<Answer, Fault>> {
        let database = match &self.current {
            Some(database) => database.clone(),
            None => self.replace().await?,
        };
        (self.watcher)(sql);
        let ended = trial::run(&database, sql, &params(&[("p", 1.into())]), self.patience).await;
        let is_unchanged = match &ended {
            Ok(Ok((tag, _))) => is_reading(*tag),
            Ok(Err(_)) => true,
            Err(_) => false,
        };
        self.current = is_unchanged.then_some(database);
        Ok(ended)
    }

    /// Runs a statement, and simplifies it if it breaks the database.
    ///
    /// # Errors
    /// The tables cannot be created.
    pub async fn examine(&mut self, seed: u64, text: Text) -> Result<Result<Answer, Failure>> {
        Ok(match self.run(&text.concat()).await? {
            Ok(answer) => Ok(answer),
            Err(fault) => Err(self.smallest(seed, text, fault).await?),
        })
    }

    /// Recreates the database, retrying errors caused by a busy machine.
    async fn replace(&mut self) -> Result<Arc<Database>> {
        let mut attempts = 1;
        loop {
            match self.replace_once().await {
                Err(error) if is_passing(error.kind()) && attempts < ATTEMPTS_MAX => attempts += 1,
                done => return done,
            }
        }
    }

    async fn replace_once(&mut self) -> Result<Arc<Database>> {
        for name in self.databases.list().await? {
            if name != MAIN {
                self.databases.drop_database(&name).await?;
            }
        }
        self.replaced += 1;
        let name = format!("sandbox-{}", self.replaced);
        let database = self.databases.create(&name, &SCHEMA).await?;
        let mut session = database.session();
        for insert in ROWS {
            session.execute(insert).await?;
        }
        Ok(database)
    }

    /// Shortens a statement for as long as it still causes the same kind of fault.
    async fn smallest(&mut self, seed: u64, found: Text, mut fault: Fault) -> Result<Failure> {
        let mut left = if fault == Fault::Slow { SLOW_SHRINKS_MAX } else { SHRINKS_MAX };
        let mut smallest = found.clone();
        'smaller: loop {
            for text in shorter(&smallest) {
                if left == 0 {
                    break 'smaller;
                }
                left -= 1;
                if let Err(other) = self.run(&text.concat()).await?
                    && other.is_like(&fault)
                {
                    (smallest, fault) = (text, other);
                    continue 'smaller;
                }
            }
            break;
        }
        Ok(Failure { seed, found: found.concat(), smallest: smallest.concat(), fault })
    }
}

/// Whether this kind of statement leaves all databases unchanged.
fn is_reading(tag: Command) -> bool {
    matches!(
        tag,
        Command::Select
            | Command::Explain
            | Command::Show
            | Command::Set
            | Command::Begin
            | Command::Analyze
            | Command::Use
            | Command::StartBatch
    )
}

/// Runs the statements for one seed, stopping at the first fault.
///
/// # Errors
/// The tables cannot be created.
pub async fn run(sandbox: &mut Sandbox, seed: u64) -> Result<Result<Summary, Failure>> {
    let mut random = Random::new(seed);
    let mut summary = Summary { seeds: 1, ..Summary::default() };
    for _ in 0..TEXTS {
        let text = text(&mut random);
        match sandbox.examine(seed, text).await? {
            Ok(answer) => summary.count(&answer),
            Err(failure) => return Ok(Err(failure)),
        }
    }
    Ok(Ok(summary))
}

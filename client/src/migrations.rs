//! Applies numbered files of statements once.
//!
//! A file is atomic only if it stands between `BEGIN` and `COMMIT`. Its row in
//! `meridian_migrations` counts the statements that are done. A transaction, or changes of rows that
//! follow each other, commit together with that count. The row also names the process that is applying the file, with
//! a lease.

use crate::params;
use crate::queries::{Queries, Writes};
use crate::scripts::{in_script, run, unended};
use futures::future::{Either, select};
use sha2::{Digest, Sha256};
use sql::Parsed;
use sql::{Code, Database, Error, Params, Session, StatementText, Transaction, split};
use std::collections::BTreeMap;
use std::fs;
use std::path::Path;
use std::pin::pin;
use std::time::Duration;

const TABLE: &str = "meridian_migrations";
const CREATE: &str = "CREATE TABLE IF NOT EXISTS meridian_migrations (
  version INT64 NOT NULL,
  name STRING(MAX) NOT NULL,
  statements INT64 NOT NULL,
  checksum BYTES(32) NOT NULL,
  applied_at TIMESTAMP,
  owner INT64,
  owned_until TIMESTAMP,
) PRIMARY KEY (version)";

/// Another process takes a file over if its owner has been silent this long.
const LEASE_SECONDS: i64 = 15;
const RENEW_EVERY: Duration = Duration::from_secs(3);
/// How often a transaction of a file is run again after an abort.
const RETRIES_MAX: u32 = 100;
const POLL_EVERY: Duration = Duration::from_millis(100);

pub struct Migration {
    version: i64,
    name: String,
    script: String,
}

/// Reads the files of a folder, ordered by their numbers.
pub fn read(folder: &Path) -> Result<Vec<Migration>, Error> {
    let mut all = BTreeMap::new();
    for entry in fs::read_dir(folder).map_err(|error| invalid(folder, error))? {
        let path = entry.map_err(|error| invalid(folder, error))?.path();
        let name = file_name(&path);
        if path.is_dir() && name.starts_with(|first: char| first.is_ascii_digit()) {
            return Err(invalid(&path, "a migration is a file, not a folder"));
        }
        if is_script(&name) && !is_ignored(&name) {
            let text = fs::read_to_string(&path).map_err(|error| invalid(&path, error))?;
            add(&mut all, &path, &text)?;
        }
    }
    Ok(all.into_values().collect())
}

/// Orders files by their numbers. Each is a name and a text.
pub fn embedded(files: &[(&str, &str)]) -> Result<Vec<Migration>, Error> {
    let mut all = BTreeMap::new();
    for (name, text) in files {
        let path = Path::new(name);
        if !is_script(name) {
            return Err(invalid(path, "the name does not end with .sql"));
        }
        if !is_ignored(&file_name(path)) {
            add(&mut all, path, text)?;
        }
    }
    Ok(all.into_values().collect())
}

fn add(all: &mut BTreeMap<i64, Migration>, path: &Path, text: &str) -> Result<(), Error> {
    let name = file_name(path);
    let digits = name.split(|letter: char| !letter.is_ascii_digit()).next().unwrap_or_default();
    let version = digits.parse().map_err(|_| {
        invalid(path, "the name does not begin with a number").with_hint("write 001_name.sql")
    })?;
    let script = text.trim_start_matches('\u{feff}').replace("\r\n", "\n");
    match all.insert(version, Migration { version, name, script }) {
        Some(other) => Err(invalid(path, format!("{} has the same number", other.name))),
        None => Ok(()),
    }
}

fn file_name(path: &Path) -> String {
    path.file_name().unwrap_or_default().to_string_lossy().into_owned()
}

fn is_script(name: &str) -> bool {
    name.to_lowercase().ends_with(".sql")
}

fn is_ignored(name: &str) -> bool {
    name.to_lowercase().ends_with(".down.sql") || name.starts_with('.')
}

fn invalid(path: &Path, reason: impl std::fmt::Display) -> Error {
    Error::new(Code::InvalidArgument, format!("{}: {reason}", path.display()))
}

/// Applies the migrations that are not complete, and returns their names.
pub async fn apply(database: &Database, migrations: Vec<Migration>) -> Result<Vec<String>, Error> {
    if database.catalog().await.find(TABLE).is_none() {
        database.exec(CREATE).await?;
    }
    let mut applied = Vec::new();
    for migration in &migrations {
        let statements = split(&migration.script);
        let work = Work { database, migration, statements, owner: rand::random() };
        if work.apply().await.map_err(|error| error.within(&migration.name))? {
            applied.push(migration.name.clone());
        }
    }
    Ok(applied)
}

/// One process's attempt at one file.
struct Work<'w> {
    database: &'w Database,
    migration: &'w Migration,
    statements: Vec<StatementText<'w>>,
    owner: i64,
}

enum Claim {
    Complete,
    Busy,
    /// This process owns the file, of which so many statements are done.
    Owned(usize),
}

impl Work<'_> {
    /// Returns whether this process has completed the file.
    async fn apply(&self) -> Result<bool, Error> {
        let done = loop {
            match self.database.run(|txn| self.claim(txn)).await?.0 {
                Claim::Complete => return Ok(false),
                Claim::Busy => self.database.client().pause(POLL_EVERY).await,
                Claim::Owned(done) => break done,
            }
        };
        let renewing = async {
            loop {
                self.database.client().pause(RENEW_EVERY).await;
                // If this fails for long, the lease ends, and the next record of progress fails.
                let _ = self.set(&mut self.database.new_session(), LEASE, 0).await;
            }
        };
        let result = match select(pin!(self.run_from(done)), pin!(renewing)).await {
            Either::Left((result, _)) => result,
            Either::Right((never, _)) => never,
        };
        let end = if result.is_ok() { COMPLETE } else { RELEASED };
        let ended = self.set(&mut self.database.new_session(), end, 0).await;
        result.and(ended).map(|_| true)
    }

    async fn claim(&self, txn: Transaction) -> Result<Claim, Error> {
        let version = self.migration.version;
        let select = "SELECT statements, checksum, applied_at IS NOT NULL, \
                      IFNULL(owned_until > CURRENT_TIMESTAMP(), false) \
                      FROM meridian_migrations WHERE version = @version";
        let found = txn.query_optional((select, params! { "version" => version })).await?;
        let (done, checksum, is_complete, is_owned) =
            found.unwrap_or((0, self.checksum(0), false, false));
        let count = self.statements.len();
        if done > count || checksum != self.checksum(done) || is_complete && done < count {
            return Err(Error::new(Code::Schema, "the file has changed since it was applied")
                .with_hint("restore it, and put the change into a new file"));
        }
        if is_complete || is_owned {
            return Ok(if is_complete { Claim::Complete } else { Claim::Busy });
        }
        let write = "INSERT OR UPDATE INTO meridian_migrations \
                     (version, name, statements, checksum, owner) \
                     VALUES (@version, @name, @done, @checksum, @owner)";
        let values = self.values(done);
        txn.exec((write, &values)).await?;
        txn.exec((format!("UPDATE {TABLE} SET {LEASE} WHERE version = @version"), values)).await?;
        Ok(Claim::Owned(done))
    }

    async fn run_from(&self, mut done: usize) -> Result<(), Error> {
        let mut session = self.database.new_session();
        let mut aborts = 0;
        while done < self.statements.len() {
            match self.step(&mut session, done).await {
                Ok(next) => (done, aborts) = (next, 0),
                Err(error) if error.code() == Code::Aborted && aborts < RETRIES_MAX => {
                    aborts += 1;
                    if session.in_transaction() {
                        run(&mut session, "ROLLBACK").await?;
                    }
                }
                Err(error) => return Err(error),
            }
        }
        Ok(())
    }

    /// Runs the statements from `first` on that belong together: changes of rows, a transaction, a
    /// batch, or one other statement. Records and returns how many statements are then done.
    async fn step(&self, session: &mut Session, first: usize) -> Result<usize, Error> {
        let is = |statement: &StatementText<'_>, kind: fn(&Parsed) -> bool| {
            self.database.parse(statement.sql).is_ok_and(|parsed| kind(&parsed))
        };
        let changes = self.statements[first..]
            .iter()
            .take_while(|of| is(of, |parsed| parsed.is_dml()))
            .count();
        if changes > 0 {
            run(session, "BEGIN").await?;
        }
        let mut has_changes = false;
        for (statement, done) in self.statements[first..].iter().zip(first + 1..) {
            if has_changes && is(statement, |parsed| parsed.is_commit()) {
                return self.commit(session, done).await;
            }
            let result = run(session, statement.sql).await;
            result.map_err(|error| in_script(error, statement, &self.migration.script))?;
            has_changes |= is(statement, |parsed| parsed.is_dml())
                || is(statement, |parsed| parsed.changes_schema());
            if done == first + changes {
                return self.commit(session, done).await;
            }
            if !session.in_transaction() && !session.in_batch() {
                self.set(&mut self.database.new_session(), PROGRESS, done).await?;
                return Ok(done);
            }
        }
        Err(unended())
    }

    /// Commits the session's changes, together with the fact that `done` statements are done.
    async fn commit(&self, session: &mut Session, done: usize) -> Result<usize, Error> {
        self.set(session, PROGRESS, done).await?;
        run(session, "COMMIT").await.map(|()| done)
    }

    /// Changes the file's row, if this process still owns it.
    async fn set(
        &self,
        session: &mut Session,
        assignments: &str,
        done: usize,
    ) -> Result<(), Error> {
        let update =
            format!("UPDATE {TABLE} SET {assignments} WHERE version = @version AND owner = @owner");
        if session.execute_with(&update, &self.values(done)).await?.affected == Some(0) {
            return Err(Error::new(Code::Unavailable, "another process has taken the file over"));
        }
        Ok(())
    }

    /// The parameters of the statements about the file's row.
    fn values(&self, done: usize) -> Params {
        let Migration { version, name, .. } = self.migration;
        params! {
            "version" => version, "name" => name, "owner" => self.owner, "lease" => LEASE_SECONDS,
            "done" => done as i64, "checksum" => self.checksum(done),
        }
    }

    /// The checksum of the first statements. Comments and white space between words do not count.
    fn checksum(&self, count: usize) -> Vec<u8> {
        let mut hash = Sha256::new();
        for statement in &self.statements[..count] {
            for part in
                sql::parts(statement.sql).into_iter().filter(|of| of.kind != sql::PartKind::Comment)
            {
                hash.update(&statement.sql[part.range]);
                hash.update(" ");
            }
            hash.update(";");
        }
        hash.finalize().to_vec()
    }
}

const LEASE: &str = "owned_until = TIMESTAMP_ADD(CURRENT_TIMESTAMP(), INTERVAL @lease SECOND)";
const PROGRESS: &str = "statements = @done, checksum = @checksum";
const RELEASED: &str = "owner = NULL, owned_until = NULL";
const COMPLETE: &str = "owner = NULL, owned_until = NULL, applied_at = CURRENT_TIMESTAMP()";

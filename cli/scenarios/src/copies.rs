//! Backups and dumps, and the audit that reads a whole database for the judge.

use super::cast::{Cast, unexplained};
use super::fronts::{Stop, answer_of, library};
use super::judge::model::{Part, Statement, Table};
use super::judge::records::Audit;
use super::scripts::IDS;
use super::store::Memory;
use backup::stores::catalog;
use backup::{BackupError, Chain, Wanted};
use backup::{Output, back_up_to};
use client::TimestampBound;
use sim::history::Violation;
use sql::SavedDatabase;
use sql::catalog::{Dialect, store};
use sql::{Database, Mutation, MutationKind};
use std::cell::{Cell, RefCell};
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::Ordering;

const PART_BYTES: usize = 300;

/// The copies that a run has made.
#[derive(Default)]
pub struct Archive {
    store: Arc<Memory>,
    last_backup: Cell<Option<PathBuf>>,
    /// The restored databases, each with the timestamp of its backup.
    restored: RefCell<Vec<(String, u64)>>,
    dumps: RefCell<Vec<Dump>>,
    names: Cell<u32>,
}

struct Dump {
    at: u64,
    before_rows: Vec<String>,
    rows: Vec<Mutation>,
    after_rows: Vec<String>,
}

impl Archive {
    fn new_name(&self) -> String {
        format!("copy{}", self.names.replace(self.names.get() + 1))
    }
}

impl From<BackupError> for Stop {
    fn from(error: BackupError) -> Stop {
        match error {
            BackupError::Universe(error) => error.into(),
            BackupError::File { .. } => Stop::Unavailable(error.to_string()),
            _ => Stop::Wrong(error.to_string()),
        }
    }
}

impl Cast<'_> {
    /// Takes a backup, which resumes after each failure, and restores it as a new database.
    pub async fn back_up(
        &self,
        database: &Arc<Database>,
        failing_write: u32,
    ) -> Result<(), Violation> {
        let Archive { store, last_backup, restored, .. } = &self.archive;
        store.failing_write.store(failing_write, Ordering::Relaxed);
        let (folder, catalog) = (PathBuf::from(self.archive.new_name()), catalog());
        let wanted =
            Wanted { since: last_backup.replace(Some(folder.clone())), ..Wanted::default() };
        let output = Output { part_bytes: PART_BYTES, ..Output::plain(store.clone()) };
        let take = async || {
            Ok(back_up_to(
                &output,
                database.client(),
                &catalog,
                &wanted,
                Some(database.name()),
                &folder,
                &|_| {},
            )
            .await?)
        };
        let at = self.persist("a backup", take).await?.about.timestamp;
        let restore = async || {
            let chain = Chain::open(store.clone(), &folder)?;
            let catalog =
                chain.rows_in(&store::rows_range(database.prefix())).collect::<Result<_, _>>()?;
            let saved = SavedDatabase {
                prefix: database.prefix(),
                catalog,
                at,
                settings: Default::default(),
            };
            let rows: Vec<_> = chain.rows_in(&saved.range()).collect::<Result<_, _>>()?;
            let name = self.archive.new_name();
            database.databases().restore(&saved, rows.into_iter().map(Ok), &name, &|_| {}).await?;
            Ok(name)
        };
        let name = self.persist("a restore", restore).await?;
        restored.borrow_mut().push((name, at.micros()));
        Ok(())
    }

    /// Reads the statements and the rows of a dump.
    pub async fn dump(&self, database: &Arc<Database>) -> Result<(), Violation> {
        let read = async || {
            let snapshot = database.read_only(TimestampBound::Strong).await?;
            let dump = database.dump(&snapshot).await?;
            let mut rows = Vec::new();
            for table in dump.tables() {
                let written =
                    table.columns().iter().take_while(|column| column.generated.is_none());
                let names = Vec::from_iter(written.map(|column| &column.name[..]));
                let insert = |row: sql::Row| {
                    Mutation::new(
                        MutationKind::Insert,
                        table.name(),
                        &names,
                        row[..names.len()].to_vec(),
                    )
                };
                let mut pages = snapshot.rows(&table)?;
                while let Some(page) = pages.next_page().await? {
                    rows.extend(page.into_iter().map(insert));
                }
            }
            let [before_rows, after_rows] = dump.of_database();
            Ok(Dump { at: snapshot.timestamp().micros(), before_rows, rows, after_rows })
        };
        let dump = self.persist("a dump", read).await?;
        self.archive.dumps.borrow_mut().push(dump);
        Ok(())
    }

    /// Audits the database and all its copies. The faults must have ended.
    pub async fn audit_all(&self) -> Result<(), Violation> {
        let databases = self.database.databases();
        let mut all = vec![("model", self.database.name().to_owned(), None)];
        all.extend(
            self.archive.restored.take().into_iter().map(|(name, at)| ("backup", name, Some(at))),
        );
        for dump in self.archive.dumps.take() {
            let name = self.archive.new_name();
            let load = async {
                let copy = match self.plan.dialect {
                    Dialect::GoogleSql => databases.create(&name, &[]).await?,
                    Dialect::Postgres => databases.create_postgres(&name).await?,
                };
                let mut session = copy.session();
                for statement in &dump.before_rows {
                    session.execute(statement).await?;
                }
                copy.apply(dump.rows).await?;
                for statement in &dump.after_rows {
                    session.execute(statement).await?;
                }
                Ok(())
            };
            load.await.map_err(|stop| Violation {
                checker: "dump",
                ..unexplained("loading a dump", &stop)
            })?;
            all.push(("dump", name, Some(dump.at)));
        }
        for (checker, name, at) in all {
            let audit = self
                .persist(&name, async || audit(&*databases.open(&name).await?, checker, at).await)
                .await?;
            self.records.borrow_mut().audits.push(audit);
            if let Some(at) = at.filter(|_| self.plan.has_chores()) {
                let copy = self.persist(&name, async || Ok(databases.open(&name).await?)).await?;
                self.audit_loads_of(&copy, at).await?;
            }
        }
        Ok(())
    }
}

/// Reads every table, and reads it again through each index. `at` is the timestamp of a copy.
async fn audit(database: &Database, checker: &'static str, at: Option<u64>) -> Result<Audit, Stop> {
    let snapshot = database.read_only(TimestampBound::Strong).await?;
    let catalog = snapshot.current_catalog().await?.proven()?;
    let mut statements = Vec::from(Table::ALL.map(Statement::Scan));
    statements.extend(Part::NAMED.map(Statement::Through));
    statements
        .extend((0..IDS).flat_map(|a| [Statement::Search(a), Statement::Find(Table::Notes, a)]));
    statements.retain(|statement| statement.is_known_to(catalog.dialect));
    let mut answers = Vec::new();
    for statement in statements {
        let answer = answer_of(library::query(&snapshot, &statement, catalog.dialect).await)?;
        answers.push((statement, answer));
    }
    let verified = database.verify_indexes(&|_, _| {}).await?;
    let bad_entry = verified
        .iter()
        .find_map(|(index, found)| Some(format!("{index}: {}", found.told.first()?)));
    let parts = Part::ALL.into_iter().filter(|part| part.is_in(&catalog)).collect();
    Ok(Audit {
        checker,
        at: at.unwrap_or(snapshot.timestamp().micros()),
        parts,
        answers,
        bad_entry,
    })
}

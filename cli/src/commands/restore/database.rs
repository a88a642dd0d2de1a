//! `meridian restore --database`: restores a single database from a backup into a universe.

use super::{place_leaders, reporter};
use crate::commands::backup::{per_second, refused};
use backup::stores::catalog;
use backup::{Chain, text};
use command::exit::Exit;
use command::interrupt;
use command::output::progress::ProgressDisplay;
use command::target::Opened;
use indicatif::HumanCount;
use sql::catalog::Statements;
use sql::catalog::transfer::without_policies;
use sql::{Error, Prefix, SavedDatabase};
use std::time::Instant;

/// Number of rows between progress updates while files are being verified.
const REPORT_ROWS: u64 = 10_000;
/// Maximum number of databases listed in an error message.
const LISTED_MAX: usize = 20;

/// One database in a backup. The files that hold its rows have been verified.
pub struct Chosen<'a> {
    pub backup: &'a Chain,
    pub saved: SavedDatabase,
    /// The name in the backup.
    pub name: String,
    rows: u64,
}

impl<'a> Chosen<'a> {
    /// Finds a database by name, ignoring case, and verifies the files that hold its rows.
    ///
    /// # Errors
    /// The backup has no such database, or a file is missing or damaged.
    pub fn find(backup: &'a Chain, requested: &str) -> Result<Chosen<'a>, Exit> {
        let at = backup.about().timestamp;
        let mut others = Vec::new();
        let (catalogs, damage) = backup.catalogs(&catalog());
        // Report an unreadable catalog only if the wanted database is not found in the readable
        // catalogs.
        let mut unreadable = damage.map(refused);
        for (prefix, rows) in catalogs {
            let saved = SavedDatabase {
                prefix: Prefix::of(&prefix),
                catalog: rows,
                at,
                settings: backup.extras().settings.clone(),
            };
            let name = saved.name().unwrap_or_else(|error| {
                unreadable.get_or_insert(failed(error));
                None
            });
            let Some(name) = name else { continue };
            if name.to_lowercase() == requested.to_lowercase() {
                let rows = count_rows(backup, &saved)?;
                return Ok(Chosen { backup, saved, name, rows });
            }
            others.push(name);
        }
        if let Some(exit) = unreadable {
            return Err(exit);
        }
        others.sort();
        if others.len() > LISTED_MAX {
            others.truncate(LISTED_MAX);
            others.push("…".into());
        }
        let others = others.join(", ");
        Err(Exit::failed(format!("the backup has no database `{requested}`; it has: {others}")))
    }

    /// Creates the database in a universe under the new name `name`. If `name` is `None`, the
    /// database keeps its name from the backup.
    ///
    /// # Errors
    /// The name is invalid or taken, a file cannot be read, or a write fails.
    pub async fn write(
        &self,
        opened: &Opened,
        name: Option<&str>,
        keeps_policies: bool,
    ) -> Result<(), Exit> {
        let began = Instant::now();
        let name = name.unwrap_or(&self.name);
        let databases = opened.database().databases().clone();
        let mut saved = self.saved.clone();
        if !keeps_policies {
            saved.catalog = without_policies(saved.prefix, &saved.catalog).map_err(failed)?;
        }
        let range = self.saved.range();
        let rows = self.backup.rows_in(&range);
        let rows = rows.map(|row| row.map_err(|error| Error::internal(error.to_string())));
        let progress = ProgressDisplay::new(Some(self.rows));
        let report = reporter(&progress, self.rows);
        report(0);
        let restored = tokio::select! {
            ended = databases.restore(&saved, rows, name, &report) => ended.map_err(failed),
            () = interrupt::ctrl_c() => {
                let message = "restore interrupted; run the same command again to start anew";
                Err(Exit::Interrupted(message.into()))
            }
        };
        progress.end();
        restored?;
        let new = databases.open(name).await.map_err(failed)?;
        place_leaders(new.client(), &saved, new.prefix()).await.map_err(failed)?;
        let rows = HumanCount(self.rows);
        let seconds = began.elapsed().as_secs_f64();
        let at = text(self.saved.at);
        println!(
            "restored database {name} with {rows} rows and index entries, as of {at}, in {seconds:.1} s"
        );
        if !keeps_policies {
            note_policies(&self.saved, name);
        }
        Ok(())
    }
}

/// Prints the row deletion policies that a restored database has lost.
pub fn note_policies(saved: &SavedDatabase, name: &str) {
    // A salvaged catalog can be invalid. Each statement in its database then says so.
    let Ok(catalog) = saved.tables() else { return };
    for statement in
        catalog.tables().filter_map(|table| Statements::new(&catalog).add_deletion(table))
    {
        eprintln!(
            "meridian: note: a row deletion policy of database {name} is off; to switch it on: {statement}"
        );
    }
}

/// Counts a database's rows. This also verifies the checksums of the files that contain them.
fn count_rows(backup: &Chain, saved: &SavedDatabase) -> Result<u64, Exit> {
    let progress = ProgressDisplay::new(None);
    let began = Instant::now();
    let range = saved.range();
    let mut rows = 0_u64;
    for row in backup.rows_in(&range) {
        row.map_err(refused)?;
        rows += 1;
        if rows.is_multiple_of(REPORT_ROWS) {
            let rate = HumanCount(per_second(rows, began.elapsed()));
            progress.update(rows, || format!("{} rows checked, {rate} rows/s", HumanCount(rows)));
        }
    }
    Ok(rows)
}

/// Converts an error, and adds its hint.
pub fn failed(error: Error) -> Exit {
    let hint = error.hint().map_or(String::new(), |hint| format!("\nHint: {hint}"));
    Exit::failed(format!("{}{hint}", error.message()))
}

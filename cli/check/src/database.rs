//! `meridian check database`: compares the rows, views and functions of a database with its schema.

use command::exit::Exit;
use command::output::progress::ProgressDisplay;
use command::target::{DatabaseChoice, Target};
use sql::Database;

/// Checks the chosen database.
///
/// # Errors
/// The universe cannot be opened, or a row or an object is wrong.
pub fn run(target: &Target, choice: &DatabaseChoice) -> Result<(), Exit> {
    in_database(target, choice, async |database| {
        let progress = ProgressDisplay::new(None);
        let audit =
            database.audit(&|read| progress.update(read, || format!("{read} rows read"))).await;
        progress.end();
        let audit = audit.map_err(Exit::failed)?;
        let name = database.name();
        if audit.problems.is_empty() {
            println!("database `{name}` agrees with its schema; rows read: {}", audit.rows);
            return Ok(());
        }
        audit.problems.iter().for_each(|problem| println!("{problem}"));
        let hint = "update or delete these rows, and declare these objects again or drop them";
        Err(Exit::failed(format!("database `{name}` disagrees with its schema\nHint: {hint}")))
    })
}

/// Opens a database of an existing universe for a check.
pub(crate) fn in_database(
    target: &Target,
    choice: &DatabaseChoice,
    check: impl AsyncFnOnce(&Database) -> Result<(), Exit>,
) -> Result<(), Exit> {
    let runtime = tokio::runtime::Runtime::new()
        .map_err(|error| Exit::failed(format!("cannot start the runtime: {error}")))?;
    runtime.block_on(async {
        let opened = target.open_existing().await?;
        let checked = async { check(&*choice.open(&opened).await?).await }.await;
        opened.close();
        checked
    })
}

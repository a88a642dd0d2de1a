//! `meridian check indexes`: compares indexes with their tables.

use crate::database::in_database;
use command::exit::Exit;
use command::output::progress::ProgressDisplay;
use command::output::stdout;
use command::output::{Format, Heading, Printer};
use command::target::{DatabaseChoice, Target};
use sql::{Database, Type, Value};

/// Checks every index of the chosen database.
///
/// # Errors
/// The universe cannot be opened, or an index differs from its table.
pub fn run(target: &Target, choice: &DatabaseChoice) -> Result<(), Exit> {
    in_database(target, choice, check)
}

async fn check(database: &Database) -> Result<(), Exit> {
    let progress = ProgressDisplay::new(None);
    let on_progress =
        |index: &str, read| progress.update(read, || format!("{index}: {read} rows read"));
    let verified = database.verify_indexes(&on_progress).await;
    progress.end();
    let verified = verified.map_err(Exit::failed)?;
    let int = |n: u64| Value::Int64(i64::try_from(n).unwrap_or(i64::MAX));
    let counts = ["rows", "entries", "differences"].map(|name| Heading::new(name, Type::Int64));
    let headings = [Heading::new("index", Type::String(None))].into_iter().chain(counts);
    let mut out = stdout();
    let mut printer = Printer::new(&mut out, Format::Table, headings.collect())?;
    for (name, found) in &verified {
        let counts = [found.rows, found.entries, found.differences].map(int);
        printer.row([Value::from(&name[..])].into_iter().chain(counts).collect())?;
    }
    printer.end()?;
    let differences = verified.iter().flat_map(|(name, found)| {
        found.told.iter().map(move |difference| format!("{name}: {difference}"))
    });
    let differences: Vec<String> = differences.collect();
    if differences.is_empty() { Ok(()) } else { Err(Exit::failed(differences.join("\n"))) }
}

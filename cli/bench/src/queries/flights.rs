//! The flights from New York City, loaded by `meridian import`.

use super::{Set, Source};
use clap::Parser;
use client::Database;
use command::exit::Exit;
use import::{Options, import};
use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::sync::Arc;

const SCHEMA: &str = include_str!("../../../../examples/flights/schema.sql");
pub const QUERIES: &str = include_str!("flights.sql");
/// The tables, parents first.
const TABLES: [&str; 5] = ["airlines", "airports", "planes", "weather", "flights"];

/// The arguments for `meridian import`, except for the flags that select a universe.
#[derive(Debug, Parser)]
#[command(no_binary_name = true)]
struct Import {
    #[command(flatten)]
    options: Options,
}

/// Describes the database built from the flights in `folder`.
///
/// # Errors
/// A file is missing.
pub fn set(folder: &Path) -> Result<Set, Exit> {
    let mut bytes = 0;
    for table in TABLES {
        let file = file(folder, table)?;
        let found = file.metadata();
        bytes += found.map_err(|error| Exit::failed(format!("{}: {error}", file.display())))?.len();
    }
    let origin = format!("{bytes} bytes of files");
    let source = Source::Flights(folder.to_owned());
    Ok(Set { name: "bench-flights", source, origin, schema: SCHEMA, queries: QUERIES })
}

/// Loads the flights in `folder`.
///
/// # Errors
/// A file cannot be read or does not fit its table, or the universe fails.
pub async fn load(database: &Arc<Database>, folder: &Path) -> Result<(), Exit> {
    for table in TABLES {
        let words = ["--table", table, "--null", "NA"].map(OsString::from);
        let words = words.into_iter().chain([file(folder, table)?.into()]);
        let Import { options } = Import::try_parse_from(words).map_err(Exit::failed)?;
        import(database, &options, command::output::print_line).await?;
    }
    Ok(())
}

fn file(folder: &Path, table: &str) -> Result<PathBuf, Exit> {
    let names = [format!("{table}.csv"), format!("{table}.csv.gz")];
    let found = names.iter().map(|name| folder.join(name)).find(|path| path.is_file());
    found.ok_or_else(|| {
        Exit::failed(format!("{} has neither {} nor {}", folder.display(), names[0], names[1]))
    })
}

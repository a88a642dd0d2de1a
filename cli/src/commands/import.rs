//! `meridian import`: loads a CSV or JSON lines file into a table.

use clap::Args;
use meridian_command::exit::Exit;
use meridian_command::target;
use meridian_import::{Options, import};

const AFTER_HELP: &str = "\
The file is CSV with a header, or JSON lines, and may be compressed with gzip. Separator, quotes,
encoding and line ends are detected and printed. Names in the header match columns regardless of
case, blanks, hyphens and underscores. Columns that allow NULL may be missing.

A cell may have any notation that is unambiguous for the type of its column: 3.0 is an INT64, `yes`
a BOOL, 20240131 a DATE. An empty cell is NULL, and \"\" is an empty string. An invalid or ambiguous
cell stops the import; the message names the line, the column and the option to use. With --rejects,
such rows are written to a file, and the import continues.

Each batch is one transaction that inserts rows, or replaces rows with the same key. After an error,
an interrupt or a power cut, run the same command again: it continues, and does not write rows again
that are already stored. Of several lines with the same key, the last one is valid.

Examples:
  meridian import --data ./universe --table airlines airlines.csv
  meridian import --data ./universe --table flights --null NA flights.csv.gz
  meridian import --connect db1:7100,db2:7100 --table flights --null NA --null '' flights.csv.gz
  meridian import --data ./universe --table flights --map 'Flight Date=day' --date-format dmy f.csv
  meridian import --data ./universe --table flights --rejects refused.csv flights.csv";

/// Arguments for `meridian import`.
#[derive(Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub struct Arguments {
    #[command(flatten)]
    target: target::Target,
    #[command(flatten)]
    choice: target::DatabaseChoice,
    #[command(flatten)]
    options: Options,
}

/// Runs the command.
///
/// # Errors
/// The file does not fit the table, or a batch is rejected. Earlier rows stay committed.
pub async fn run(arguments: Arguments) -> Result<(), Exit> {
    let opened = arguments.target.open_existing().await?;
    let result = match arguments.choice.open(&opened).await {
        Ok(database) => import(&database, &arguments.options).await,
        Err(exit) => Err(exit),
    };
    opened.close();
    result
}

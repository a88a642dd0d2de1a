//! `meridian import`: loads a file into a table.

use clap::Args;
use command::exit::Exit;
use command::output::print_line;
use command::target;
use import::{Options, import};

const AFTER_HELP: &str = "\
The file is CSV with a header, JSON lines or a JSON array, plain or compressed with gzip; or an
Excel workbook (.xlsx); or Parquet. Separator, quotes, encoding and line ends are detected and
printed. Names match columns regardless of case, blanks and punctuation. Columns that allow NULL or
have a default may be missing. With --create, the names, the types and a key come from the file.
It also imports a SQLite file, with its tables, keys, indexes and foreign keys.

A column may have any notation that its cells make clear: 3.0 is an INT64, `yes` a BOOL, and
2/1/2024 below 1/31/2024 the first of February. An empty cell is NULL, and \"\" is an empty string.
An invalid or ambiguous cell stops the import; the message names the line, the column and the option
to use. With --rejects, such rows are written to a file, and the import continues.

Each batch is one transaction. After an error, an interrupt or a power cut, run the same command
again: it skips the rows that are already stored, if the file has their keys. A key that is stored
with other values stops the import. With --replace, the row is overwritten instead, and of several
lines with the same key, the last one is valid.

Examples:
  meridian import --data ./universe --create airlines.csv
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
    let Arguments { target, options, .. } = &arguments;
    options.check_file()?;
    let opened =
        if options.creates() { target.open().await? } else { target.open_existing().await? };
    let result = match arguments.choice.open(&opened).await {
        Ok(database) => import(&database, options, print_line).await,
        Err(exit) => Err(exit),
    };
    opened.close();
    result
}

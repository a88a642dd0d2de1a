//! `meridian lab run --export`: writes the records of a run.

use command::output::{Heading, Printer, RowFormat};
use lab::report::files::write_file;
use lab::{Failure, Field, Records, Sheet};
use sql::{Type, Value};
use std::path::Path;
use std::{fs, io};

/// The subfolder of a report. A sweep has one in it for each run.
pub const FOLDER: &str = "records";
const HISTORY: &str = "history.jsonl";

#[derive(Clone, Copy, Debug, clap::ValueEnum)]
pub enum Format {
    Csv,
    Parquet,
}

pub fn write(folder: &Path, format: Format, records: Records) -> Result<(), Failure> {
    let (extension, format) = match format {
        Format::Csv => ("csv", RowFormat::Spreadsheet),
        Format::Parquet => ("parquet", RowFormat::Parquet),
    };
    let all = || {
        for sheet in records.sheets {
            write_file(folder, &format!("{}.{extension}", sheet.name), encoded(sheet, format)?)?;
        }
        write_file(folder, HISTORY, records.history)
    };
    all().map(drop).map_err(|error| Failure::Unwritten(error.to_string()))
}

fn encoded(Sheet { columns, rows, .. }: Sheet, format: RowFormat) -> io::Result<Vec<u8>> {
    let heading = |(name, field)| match field {
        Field::Number(_) => Heading::new(name, Type::Int64),
        Field::Text(_) => Heading::new(name, Type::String(None)),
    };
    let value = |field| match field {
        Field::Number(number) => number.map_or(Value::Null, Value::Int64),
        Field::Text(text) => text.map_or(Value::Null, |text| text.as_str().into()),
    };
    let mut bytes = Vec::new();
    let mut printer = Printer::new(&mut bytes, format, columns.into_iter().map(heading).collect())?;
    rows.into_iter().try_for_each(|row| printer.row(row.into_iter().map(value).collect()))?;
    printer.end()?;
    Ok(bytes)
}

/// Removes the records of an earlier run, which would contradict the new report. Other files stay.
pub fn clear(folder: &Path) -> Result<(), Failure> {
    let runs = fs::read_dir(folder).into_iter().flatten().flatten().map(|entry| entry.path());
    for run in runs.chain([folder.to_owned()]).filter(|run| run.join(HISTORY).is_file()) {
        let sheets = ["transactions", "messages", "clocks"].map(|name| run.join(name));
        let files =
            sheets.iter().flat_map(|it| ["csv", "parquet"].map(|end| it.with_extension(end)));
        for file in files.chain([run.join(HISTORY)]).filter(|file| file.exists()) {
            fs::remove_file(&file).map_err(|error| {
                Failure::Unwritten(format!("cannot remove {}: {error}", file.display()))
            })?;
        }
        let _ = fs::remove_dir(&run); // fails if it has other files
    }
    Ok(())
}

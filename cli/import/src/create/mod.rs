//! Designs a table for a file: the names, the types and a key.
//!
//! The first reading guesses the types. The second converts every row, so that no table is created
//! for a file that cannot be imported, and finds the columns whose values are unique.

mod distinct;
mod names;

use crate::batches::{RowReader, hash_of};
use crate::columns::{Columns, Omitted, Target};
use crate::file::document::{Document, unreadable};
use crate::file::rows::{Input, ReadError};
use crate::options::Format;
use crate::values::guess::TypeGuess;
use distinct::Distinct;
use names::{Named, unused_name};
use sql::Type;
use sql::catalog::quoted_name;
use std::sync::Arc;

/// A table for a file.
pub struct Design {
    /// How to import the file into the table.
    pub input: Input,
    pub statement: String,
    /// Which texts are read as NULL, and where.
    pub remarks: Vec<String>,
}

/// What the user has said about the table.
pub struct Request {
    pub table: String,
    pub format: Format,
    pub types: Vec<(String, Type)>,
    pub may_reject: bool,
}

/// # Errors
/// The file cannot be read, or has a row that fits no notation of its columns.
pub fn design(document: Document, request: &Request) -> Result<Design, ReadError> {
    let (mut input, guesses) = guess_columns(document, request).map_err(ReadError::File)?;
    let table = Arc::make_mut(&mut input.columns);
    for (name, data_type) in &request.types {
        let found = table.find_all([&name[..]].into_iter()).map_err(ReadError::File)?;
        let unknown = || ReadError::File(format!("--type: the file has no column {name}"));
        table.targets[*found.written.first().ok_or_else(unknown)?].data_type = *data_type;
    }
    let remarks = null_remarks(table, &guesses);
    let key = find_key(&input, request.may_reject)?;
    set_key(Arc::make_mut(&mut input.columns), key);
    Ok(Design { statement: statement(&input.columns), input, remarks })
}

/// Returns the columns with their names and types, and the guess for each.
fn guess_columns(document: Document, request: &Request) -> Result<(Input, Vec<TypeGuess>), String> {
    let Named { mut format, columns } = names::of(&document, &request.format)?;
    format.value_format.knows_nulls = true;
    let targets = columns.iter().map(|of| Target::new(&of.name, Type::String(None))).collect();
    let table =
        Columns { table: request.table.clone(), targets, key: Vec::new(), map: format.map.clone() };
    let mut input = Input { document, format, columns: Arc::new(table) };
    let mut guesses = vec![TypeGuess::default(); columns.len()];
    if columns.iter().any(|column| column.declared.is_none()) {
        let mut rows = input.rows()?;
        let options = &input.format.value_format;
        let prefers_comma = options.decimal.as_ref().map_or(rows.has_semicolons(), |of| of == ",");
        while let Some(row) = rows.next_valid()? {
            for (column, cell) in row.cells() {
                guesses[column].add(cell, options, prefers_comma);
            }
        }
    }
    let mut kept = (Vec::new(), Vec::new());
    for (column, guess) in columns.into_iter().zip(guesses) {
        // A sheet often has a margin.
        if column.is_unnamed && guess.is_empty() {
            input
                .format
                .columns
                .iter_mut()
                .filter(|name| **name == column.name)
                .for_each(String::clear);
        } else {
            kept.0.push(Target::new(&column.name, column.declared.unwrap_or(guess.data_type())));
            kept.1.push(guess);
        }
    }
    Arc::make_mut(&mut input.columns).targets = kept.0;
    Ok((input, kept.1))
}

fn null_remarks(table: &Columns, guesses: &[TypeGuess]) -> Vec<String> {
    let columns = || {
        table.targets.iter().zip(guesses).filter(|(of, _)| !matches!(of.data_type, Type::String(_)))
    };
    let mut texts: Vec<&str> = columns().filter_map(|(_, guess)| guess.null_text).collect();
    texts.sort_unstable();
    texts.dedup();
    let remark = |text: &str| {
        let with_text = columns().filter(|(_, guess)| guess.null_text == Some(text));
        let names: Vec<&str> = with_text.map(|(target, _)| &target.name[..]).collect();
        format!(
            "'{text}' is NULL in {}; it stays text in STRING columns, unless --null names it",
            names.join(", ")
        )
    };
    texts.into_iter().map(remark).collect()
}

/// Returns the first column whose values are unique and never NULL. A column `id` comes first.
fn find_key(input: &Input, may_reject: bool) -> Result<Option<usize>, ReadError> {
    let targets = &input.columns.targets;
    let may_be_key = |column: &usize| {
        use Type::{Date, Int64, String, Timestamp, Uuid};
        matches!(targets[*column].data_type, Int64 | String(_) | Uuid | Date | Timestamp)
    };
    let mut candidates: Vec<(usize, Distinct)> =
        (0..targets.len()).filter(may_be_key).map(|column| (column, Distinct::default())).collect();
    candidates.sort_by_key(|(column, _)| targets[*column].name != "id");
    let failed = |error| ReadError::File(unreadable(error));
    let mut reader = RowReader::new(input).map_err(ReadError::File)?;
    reader.skips_separators = true;
    loop {
        let row = match reader.next() {
            Ok(Some(row)) => row,
            Ok(None) => break,
            Err(ReadError::Row(_)) if may_reject => continue,
            Err(error) => return Err(error),
        };
        for (column, distinct) in &mut candidates {
            match row.value(*column).filter(|value| is_key(value)) {
                Some(value) => {
                    distinct.add(hash_of(std::slice::from_ref(value))).map_err(failed)?
                }
                None => distinct.fail(),
            }
        }
        candidates.retain(|(_, distinct)| !distinct.has_failed());
    }
    for (column, distinct) in candidates {
        if distinct.finish().map_err(failed)? {
            return Ok(Some(column));
        }
    }
    Ok(None)
}

/// Whether a value is present and, if it is a text, short enough to be a name.
fn is_key(value: &sql::Value) -> bool {
    match value {
        sql::Value::String(text) => text.len() <= 255,
        other => !other.is_null(),
    }
}

/// Makes a column the key, or adds one that numbers the rows.
fn set_key(table: &mut Columns, unique: Option<usize>) {
    let key = unique.unwrap_or_else(|| {
        let name = unused_name("rowid", |name| table.targets.iter().any(|of| of.name == name));
        table
            .targets
            .push(Target { omitted: Omitted::RowNumber, ..Target::new(&name, Type::Int64) });
        table.targets.len() - 1
    });
    table.targets[key].in_key = true;
    table.targets[key].not_null = true;
    table.key = vec![key];
}

fn statement(table: &Columns) -> String {
    let mut text = format!("CREATE TABLE {} (\n", quoted_name(&table.table));
    for Target { name, data_type, not_null, omitted, .. } in &table.targets {
        let clauses = match (omitted, not_null) {
            (Omitted::RowNumber, _) => {
                " NOT NULL GENERATED BY DEFAULT AS IDENTITY (BIT_REVERSED_POSITIVE) HIDDEN"
            }
            (_, true) => " NOT NULL",
            (_, false) => "",
        };
        text += &format!("  {} {data_type}{clauses},\n", quoted_name(name));
    }
    format!("{text}) PRIMARY KEY ({})", quoted_name(&table.targets[table.key[0]].name))
}

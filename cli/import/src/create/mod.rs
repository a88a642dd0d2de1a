//! Designs a table for a file: the names, the types and a key.
//!
//! The first rows give a guess of the types. One [pass](pass::Pass) then converts all rows, checks
//! the guess, and finds the key. It is repeated only if a type changes. So no table is created for
//! a file that cannot be imported, and the import takes the converted rows.

pub mod distinct;
mod keys;
pub mod names;
mod notes;
mod pass;

use crate::columns::{Columns, Omitted, Target};
use crate::file::document::{Document, unreadable};
use crate::file::rows::{Input, ReadError, Rows};
use crate::options::Format;
use crate::spool::Spool;
use crate::values::guess::TypeGuess;
use names::{Named, NewColumn, quoted, unused_name};
use pass::{Origin, Pass};
use sql::Type;
use sql::catalog::Dialect;
use sql::postgres::{quote_ident, quote_path, type_text};
use std::sync::Arc;

/// A table for a file.
pub struct Design {
    /// How to read the file for the table.
    pub input: Input,
    pub statement: String,
    /// What the user should know about the guesses.
    pub remarks: Vec<String>,
    /// `None` if the import must read the file.
    pub converted: Option<Converted>,
    pub sources: Vec<Source>,
}

/// What a file says about one of its columns.
#[derive(Clone)]
pub struct Source {
    pub name: String,
    /// The text in the header.
    pub heading: String,
    /// `None` unless the cells have decided the type.
    pub guess: Option<TypeGuess>,
}

/// All rows of a file, in its order.
pub struct Converted {
    /// The reading that has made them.
    pub rows: Rows,
    pub spool: Spool,
    /// Whether that is also the order of the keys.
    pub is_sorted: bool,
}

/// What the user has said about the table.
#[derive(Default)]
pub struct Request {
    pub table: String,
    /// A second name of the table.
    pub synonym: Option<String>,
    pub format: Format,
    pub types: Vec<(String, Type)>,
    pub may_reject: bool,
    /// Whether the key must have the order of the file.
    pub keeps_order: bool,
    /// Whether names may have letters outside of ASCII.
    pub keeps_script: bool,
    /// Whether rows that are inserted later get the next numbers.
    pub counts_on: bool,
    /// Whether the import can use converted rows.
    pub keeps_rows: bool,
    /// The dialect of the database.
    pub dialect: Dialect,
}

/// # Errors
/// The file cannot be read, or has a row that fits no notation of its columns.
pub fn design(document: Document, request: &Request) -> Result<Design, ReadError> {
    let Named { mut format, columns, mut remarks } =
        names::read(&document, &request.format, request.keeps_script).map_err(ReadError::File)?;
    format.value_format.is_for_new_table = true;
    format.completes_rows = !request.may_reject;
    let target =
        |new: &NewColumn| Target::new(&new.name, new.declared.unwrap_or(Type::String(None)));
    let targets = columns.iter().map(target).collect();
    let mut table =
        Columns { table: request.table.clone(), targets, key: Vec::new(), map: format.map.clone() };
    let mut origins = choose_types(&mut table, &columns, request).map_err(ReadError::File)?;
    let mut input = Input { document, format, columns: Arc::new(table) };
    let Pass { rows, guesses, keys, notes, mut spool, count, .. } =
        settle_types(&mut input, &mut origins, request)?;
    remarks.extend(notes.remarks(&input.columns.targets, &origins, &guesses));
    let key = keys.finish().map_err(|error| ReadError::File(unreadable(error)))?;
    let table = Arc::make_mut(&mut input.columns);
    // A sheet often has a margin.
    for (margin, _) in columns
        .iter()
        .zip(&guesses)
        .filter(|(new, guess)| new.heading.is_empty() && guess.is_empty())
    {
        input
            .format
            .columns
            .iter_mut()
            .filter(|name| **name == margin.name)
            .for_each(String::clear);
        table.targets.retain(|target| target.name != margin.name);
        spool = None;
    }
    let position = |name: &str| table.targets.iter().position(|target| target.name == name);
    let unique = key.and_then(|key| position(&columns[key.column].name));
    set_key(table, unique.into_iter().collect());
    let synonym = |column: usize| {
        let new = columns.iter().find(|new| new.name == table.targets[column].name)?;
        Some(format!("SYNONYM ({})", quoted(new.synonym.as_ref()?)))
    };
    let last = request.counts_on.then_some(count);
    let statement = match request.dialect {
        Dialect::GoogleSql => statement(table, request.synonym.as_deref(), last, synonym),
        Dialect::Postgres => postgres_statement(table, count),
    };
    let is_sorted = key.is_none_or(|key| key.ascends);
    let converted = spool.map(|spool| Converted { rows, spool, is_sorted });
    let source = |((new, guess), origin): ((NewColumn, TypeGuess), &Origin)| Source {
        name: new.name,
        heading: new.heading,
        guess: matches!(origin, Origin::Cells).then_some(guess),
    };
    let sources = columns.into_iter().zip(guesses).zip(&origins).map(source).collect();
    Ok(Design { input, statement, remarks, converted, sources })
}

/// Applies `--type`.
fn choose_types(
    table: &mut Columns,
    columns: &[NewColumn],
    request: &Request,
) -> Result<Vec<Origin>, String> {
    let mut origins: Vec<Origin> =
        columns.iter().map(|new| new.declared.map_or(Origin::Cells, |_| Origin::File)).collect();
    for (name, data_type) in &request.types {
        let found = table.find_all([&name[..]].into_iter())?.written.first().copied();
        let found =
            found.or_else(|| columns.iter().position(|new| new.synonym.as_ref() == Some(name)));
        let column = found.ok_or_else(|| format!("--type: the file has no column {name}"))?;
        table.targets[column].data_type = *data_type;
        origins[column] = Origin::User;
    }
    Ok(origins)
}

/// Reads the file until no type changes. Every pass has the same guesses, and a failure is final.
fn settle_types(
    input: &mut Input,
    origins: &mut [Origin],
    request: &Request,
) -> Result<Pass, ReadError> {
    let sample = pass::sample(input).map_err(ReadError::File)?;
    follow(&sample, input, origins);
    loop {
        let pass = Pass::run(input, origins, request)?;
        if follow(&pass.guesses, input, origins) {
            continue;
        }
        if pass.failures.iter().all(Option::is_none) {
            return Ok(pass);
        }
        for (column, failure) in pass.failures.into_iter().enumerate() {
            if let Some(failure) = failure {
                Arc::make_mut(&mut input.columns).targets[column].data_type = Type::String(None);
                origins[column] = Origin::Failure(failure);
            }
        }
    }
}

/// Gives the columns their guessed types, and returns whether one has changed.
fn follow(guesses: &[TypeGuess], input: &mut Input, origins: &[Origin]) -> bool {
    let mut has_changed = false;
    let targets = &mut Arc::make_mut(&mut input.columns).targets;
    for ((target, guess), origin) in targets.iter_mut().zip(guesses).zip(origins) {
        if matches!(origin, Origin::Cells) {
            has_changed |= target.data_type != guess.data_type();
            target.data_type = guess.data_type();
        }
    }
    has_changed
}

/// Makes these columns the key. Without any, adds one that numbers the rows.
pub fn set_key(table: &mut Columns, mut key: Vec<usize>) {
    if key.is_empty() {
        let name = unused_name("rowid", |name| {
            table.targets.iter().any(|target| target.name.eq_ignore_ascii_case(name))
        });
        key.push(table.targets.len());
        table
            .targets
            .push(Target { omitted: Omitted::RowNumber, ..Target::new(&name, Type::Int64) });
    }
    for column in &key {
        table.targets[*column].in_key = true;
        table.targets[*column].not_null = true;
    }
    table.key = key;
}

/// The clause that numbers new rows: upwards after `last`, or else scattered.
pub fn identity(last: Option<i64>) -> String {
    match last.filter(|last| *last < i64::MAX / 2) {
        Some(last) => format!("GENERATED BY DEFAULT AS IDENTITY (START WITH {})", last + 1),
        None => "GENERATED BY DEFAULT AS IDENTITY (BIT_REVERSED_POSITIVE)".into(),
    }
}

/// Writes `CREATE TABLE` in PostgreSQL's dialect. New rows get the numbers after `last_row`.
fn postgres_statement(table: &Columns, last_row: i64) -> String {
    let mut text = format!("CREATE TABLE {} (\n", quote_path(&table.table));
    for Target { name, data_type, not_null, omitted, .. } in &table.targets {
        let clause = match omitted {
            Omitted::RowNumber => format!(" {}", identity(Some(last_row))),
            _ if *not_null => " NOT NULL".to_owned(),
            _ => String::new(),
        };
        text += &format!("  {} {}{clause},\n", quote_ident(name), type_text(*data_type, None));
    }
    let key =
        Vec::from_iter(table.key.iter().map(|column| quote_ident(&table.targets[*column].name)));
    format!("{text}  PRIMARY KEY ({})\n)", key.join(", "))
}

/// Writes `CREATE TABLE`. `clause` gives a further clause for the column at a position.
pub fn statement(
    table: &Columns,
    synonym: Option<&str>,
    last_row: Option<i64>,
    clause: impl Fn(usize) -> Option<String>,
) -> String {
    let mut text = format!("CREATE TABLE {} (\n", quoted(&table.table));
    for (column, Target { name, data_type, not_null, omitted, .. }) in
        table.targets.iter().enumerate()
    {
        let not_null = if *not_null { " NOT NULL" } else { "" };
        let clause = match omitted {
            Omitted::RowNumber => format!(" {} HIDDEN", identity(last_row)),
            _ => clause(column).map_or(String::new(), |clause| format!(" {clause}")),
        };
        text += &format!("  {} {data_type}{not_null}{clause},\n", quoted(name));
    }
    text.extend(synonym.map(|name| format!("  SYNONYM ({}),\n", quoted(name))));
    let key: Vec<String> =
        table.key.iter().map(|column| quoted(&table.targets[*column].name)).collect();
    format!("{text}) PRIMARY KEY ({})", key.join(", "))
}

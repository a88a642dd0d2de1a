//! Makes the column names of a new table from the names in a file.

use crate::column_for;
use crate::columns::{identifier, native_identifier};
use crate::file::cells::{Cell, shortened};
use crate::file::document::{Content, Document};
use crate::file::layout::{self, COMMENT, Guess};
use crate::file::objects::Objects;
use crate::file::rows::Remarks;
use crate::options::{Format, NO_DELIMITER, Quote};
use crate::values::guess::is_data;
use command::input::Lines;
use sql::Type;
use sql::catalog::quoted_name;
use std::collections::HashSet;

/// The most columns that a table can have, less one for its key.
const COLUMNS_MAX: usize = 1_023;

/// The columns of a file, and the format that assigns its cells to them.
pub struct Named {
    pub format: Format,
    pub columns: Vec<NewColumn>,
    /// Remarks on the lines above the header.
    pub remarks: Vec<String>,
}

pub struct NewColumn {
    pub name: String,
    /// The name in ASCII, if `name` has other letters.
    pub synonym: Option<String>,
    /// The type, if the file declares one.
    pub declared: Option<Type>,
    /// The text in the header, without the spaces around it.
    pub heading: String,
}

pub fn read(document: &Document, format: &Format, keeps_script: bool) -> Result<Named, String> {
    let named = match document.read(format)?.content {
        Content::Text(lines) => of_header(lines, document.adapted(format), 0, keeps_script)?,
        Content::Sheet(lines) => {
            of_header(lines, format.of_sheet(), document.width(), keeps_script)?
        }
        Content::Objects(objects) => of_objects(objects, format.clone(), keeps_script)?,
    };
    match named.columns.len() {
        0 => Err("has no columns\nHint: in JSON, each row must be an object: {\"id\":1}".into()),
        1..=COLUMNS_MAX => Ok(named),
        _ => Err(too_many()),
    }
}

fn too_many() -> String {
    format!("has more than {COLUMNS_MAX} columns")
}

/// The rows of a sheet have up to `width` cells, whatever its header has.
fn of_header(
    mut lines: Lines,
    mut format: Format,
    width: usize,
    keeps_script: bool,
) -> Result<Named, String> {
    let is_header_unknown = !format.header && !format.no_header;
    format.no_header |= !format.columns.is_empty() && !format.header;
    let Guess { dialect, first, has_years, title, comments } =
        layout::guess(&mut lines, &format, width > 0)?;
    let listed = Vec::from_iter(format.columns.iter().filter_map(|name| column_for(name)));
    let is_doubtful = |cell: &Cell<'_>| {
        if format.columns.is_empty() {
            format.delimiter == Some(NO_DELIMITER) || !has_years && is_data(*cell)
        } else {
            column_for(cell.text).is_some_and(|name| listed.contains(&name))
        }
    };
    if is_header_unknown && let Some(cell) = first.cells.iter().find(is_doubtful) {
        return Err(format!(
            "line {} can be a header or a row, because it has '{}'\n\
             Hint: use --header (with --skip-lines {}) or --no-header",
            first.line,
            shortened(cell.text),
            first.line - 1
        ));
    }
    let mut written = first.cells.texts();
    if !format.columns.is_empty() {
        written.clone_from(&format.columns);
    } else if format.no_header {
        written = (1..=written.len()).map(|number| format!("column_{number}")).collect();
    }
    let is_listed = !format.columns.is_empty();
    if !is_listed && written.len() < width && width <= COLUMNS_MAX {
        written.resize(width, String::new());
    }
    format.columns = assign(&written, &format.map)?;
    let synonyms = restore_script(&mut format.columns, &written, &format.map, keeps_script);
    let mut columns = Vec::new();
    for ((name, written), synonym) in format.columns.iter_mut().zip(written).zip(synonyms) {
        let heading = written.trim().to_owned();
        if heading.is_empty() && is_listed {
            name.clear();
        } else if !name.is_empty() {
            columns.push(NewColumn { name: name.clone(), synonym, declared: None, heading });
        }
    }
    let skipped = Remarks::default();
    if !format.header && !format.no_header && first.raw.starts_with("# ") {
        let option = format!("--skip-lines {} skips it as a comment", first.line);
        skipped.add(
            &format!("read as the header, because it has the cells of a row; {option}"),
            first.line,
        );
    }
    if has_years && !format.header && !format.no_header {
        skipped.add("read as a header with years; --no-header makes it a row", first.line);
    }
    format.map.clear();
    format.header = !format.no_header;
    format.skip_lines = first.line - 1;
    format.delimiter = Some(dialect.delimiter);
    let is_default = dialect.quote == Some(b'"') && dialect.delimiter != NO_DELIMITER;
    format.quote = format.quote.or((!is_default).then_some(Quote(dialect.quote)));
    let doubt = title.map(|title| {
        format!(
            "the lines above line {} are skipped as a title; --header --skip-lines {} makes '{}' \
             the header",
            first.line,
            title.line - 1,
            shortened(title.raw.trim_end())
        )
    });
    comments
        .into_iter()
        .filter(|line| *line < first.line)
        .for_each(|line| skipped.add(COMMENT, line));
    Ok(Named { format, columns, remarks: skipped.lines().into_iter().chain(doubt).collect() })
}

fn of_objects(
    mut objects: Box<dyn Objects>,
    mut format: Format,
    keeps_script: bool,
) -> Result<Named, String> {
    let declared = objects.declared();
    let mut written: Vec<String> = declared.iter().map(|(name, _)| name.clone()).collect();
    let mut seen = HashSet::new();
    while declared.is_empty()
        && let Some(object) = objects.next_valid()?
    {
        written.extend(object.names.into_iter().filter(|name| seen.insert(name.trim().to_owned())));
        if written.len() > COLUMNS_MAX {
            return Err(too_many());
        }
    }
    // A Parquet file does not declare a column that it cannot read.
    let is_unread = |(from, to): &(String, String)| to.is_empty() && !written.contains(from);
    let (unread, map): (Vec<_>, Vec<_>) = format.map.into_iter().partition(is_unread);
    let mut names = assign(&written, &map)?;
    let synonyms = restore_script(&mut names, &written, &map, keeps_script);
    let column = |(index, name): (usize, &String)| NewColumn {
        name: name.clone(),
        synonym: synonyms[index].clone(),
        declared: declared.get(index).map(|(_, data_type)| *data_type),
        heading: Some(written[index].trim()).filter(|of| !of.is_empty()).unwrap_or(name).to_owned(),
    };
    let columns =
        names.iter().enumerate().filter(|(_, name)| !name.is_empty()).map(column).collect();
    format.map =
        written.iter().map(|name| name.trim().to_owned()).zip(names).chain(unread).collect();
    Ok(Named { format, columns, remarks: Vec::new() })
}

/// Returns a distinct column name for each name in a file. It is empty if --map skips the column.
fn assign(written: &[String], map: &[(String, String)]) -> Result<Vec<String>, String> {
    if let Some((name, _)) =
        map.iter().find(|(from, _)| !written.iter().any(|name| name.trim() == from))
    {
        return Err(format!("--map: the file has no column {name}"));
    }
    let wish = |(index, name): (usize, &String)| {
        let mapped = map.iter().find(|(from, _)| from == name.trim()).map(|(_, to)| &to[..]);
        match identifier(mapped.unwrap_or(name)) {
            _ if mapped == Some("") => None,
            made if made.is_empty() => {
                Some((Claim::Position, index, format!("column_{}", index + 1)))
            }
            made if mapped.is_some() || made == *name => Some((Claim::Exact, index, made)),
            made if made.eq_ignore_ascii_case(name.trim()) => Some((Claim::Letters, index, made)),
            made => Some((Claim::Words, index, made)),
        }
    };
    let mut wishes: Vec<_> = written.iter().enumerate().filter_map(wish).collect();
    wishes.sort();
    let mut taken = HashSet::new();
    let mut names = vec![String::new(); written.len()];
    // Numbered names come last, so that `a_2` stays with a column that the file calls so.
    let (granted, numbered): (Vec<_>, Vec<_>) =
        wishes.into_iter().partition(|(.., name)| taken.insert(name.clone()));
    for (_, index, name) in granted {
        names[index] = name;
    }
    for (_, index, name) in numbered {
        names[index] = unused_name(&name, |name| taken.contains(name));
        taken.insert(names[index].clone());
    }
    Ok(names)
}

/// Gives the columns the letters that [`assign`] has dropped. Returns the names that this replaces.
fn restore_script(
    names: &mut [String],
    written: &[String],
    map: &[(String, String)],
    keeps_script: bool,
) -> Vec<Option<String>> {
    let mut taken: HashSet<String> = HashSet::new();
    let restore = |(name, written): (&mut String, &String)| {
        let mapped = map.iter().find(|(from, _)| from == written.trim());
        let native =
            native_identifier(mapped.map_or(written, |(_, to)| to)).filter(|_| keeps_script)?;
        let native = unused_name(&native, |name| taken.contains(name));
        taken.insert(native.clone());
        Some(std::mem::replace(name, native))
    };
    names.iter_mut().zip(written).map(restore).collect()
}

/// Spells a name for a statement.
pub fn quoted(name: &str) -> String {
    quoted_name(name).into_owned()
}

/// Why a column would get a name. If several would, the first kind wins.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Claim {
    Exact,
    /// The name differs only in case, or in spaces around it.
    Letters,
    Words,
    Position,
}

/// Returns `name`, or else `name_2`, `name_3` and so on.
pub fn unused_name(name: &str, is_taken: impl Fn(&str) -> bool) -> String {
    let mut unused = name.to_owned();
    let mut number = 1;
    while is_taken(&unused) {
        number += 1;
        unused = format!("{name}_{number}");
    }
    unused
}

//! Detects the layout of a CSV file: separator, quotes, and the header line.
//!
//! The header is the line that names the most table columns. Each line is split on each possible
//! separator, and the separator that yields the most column names is chosen. Lines above the header
//! are skipped as a title.

use super::json;
use super::records::{Dialect, Records};
use crate::columns::Columns;
use crate::options::{Format, Quote};
use meridian_command::input::{Line, Lines};
use std::io::{self, Cursor};

/// Number of lines at the start of the file that are searched for the header.
const HEAD_LINES: usize = 20;
const DELIMITERS: [u8; 4] = [b',', b';', b'\t', b'|'];
const QUOTES: [Quote; 2] = [Quote(Some(b'"')), Quote(Some(b'\''))];

/// The layout of a file.
#[derive(Debug)]
pub struct Layout {
    /// Separator, quote and escape characters.
    pub dialect: Dialect,
    /// The header, or `None` if the file has none.
    pub header: Option<Line>,
    /// The cell names, taken from the command line, the header or the table's columns.
    pub names: Vec<String>,
}

/// Detects the layout, and reads up to the first row.
///
/// # Errors
/// The file cannot be read, or a required header is missing.
pub fn recognise(lines: &mut Lines, format: &Format, columns: &Columns) -> Result<Layout, String> {
    let mut head = read_head(lines).map_err(|error| error.to_string())?;
    let marked = head.first().and_then(|line| separator_line(line.content()));
    if marked.is_some() {
        head.remove(0);
    }
    head.drain(..head.iter().take_while(|line| line.content().trim().is_empty()).count());
    if head.is_empty() {
        return Err("is empty; its first line must name the columns".into());
    }
    let delimiters = match format.delimiter.or(marked) {
        Some(given) => vec![given],
        None => DELIMITERS.to_vec(),
    };
    let mut dialects = Vec::new();
    for quote in format.quote.map_or(QUOTES.to_vec(), |given| vec![given]) {
        dialects.extend(delimiters.iter().map(|delimiter| Dialect {
            delimiter: *delimiter,
            quote: quote.0,
            escape: format.escape,
            skips_blanks: false,
        }));
    }
    let found =
        if format.no_header { None } else { find_header(&head, &dialects, format, columns) };
    let layout = match found {
        Some((index, dialect)) => {
            let header = head.drain(..=index).next_back();
            let cells = header.as_ref().map_or(Vec::new(), |line| cells(line, dialect));
            let names = if format.columns.is_empty() { cells } else { format.columns.clone() };
            Layout { dialect, header, names }
        }
        None if format.no_header || !format.columns.is_empty() => {
            let declared = || columns.targets.iter().map(|target| target.name.clone()).collect();
            let given = format.columns.clone();
            let names: Vec<String> = if given.is_empty() { declared() } else { given };
            let fits = |dialect: &&Dialect| cells(&head[0], **dialect).len() == names.len();
            let dialect = dialects.iter().find(fits).copied().unwrap_or(dialects[0]);
            let skips_blanks = head.iter().all(|line| has_blanks(line, dialect));
            Layout { dialect: Dialect { skips_blanks, ..dialect }, header: None, names }
        }
        None => return Err(late_json(&head).unwrap_or_else(|| no_header(&head[0], columns))),
    };
    lines.put_back(head.into_iter());
    Ok(layout)
}

fn read_head(lines: &mut Lines) -> io::Result<Vec<Line>> {
    let mut head = Vec::new();
    while head.len() < HEAD_LINES
        && let Some(line) = lines.read_line()?
    {
        head.push(line);
    }
    Ok(head)
}

/// Finds the line that names the most columns, and its separator and quotes.
fn find_header(
    head: &[Line],
    dialects: &[Dialect],
    format: &Format,
    columns: &Columns,
) -> Option<(usize, Dialect)> {
    let head = if format.header { &head[..1] } else { head };
    let mut best = None;
    let mut most = 0;
    for (index, line) in head.iter().enumerate() {
        for dialect in dialects {
            let dialect = Dialect { skips_blanks: has_blanks(line, *dialect), ..*dialect };
            let names = cells(line, dialect);
            let names = names.iter().map(String::as_str);
            // Every name on this line matches a column, so the line is the header. Do not examine
            // later lines.
            if columns.match_names(names.clone()).is_ok_and(|matched| matched.unknown.is_empty()) {
                return Some((index, dialect));
            }
            let known = columns.count_known(names);
            if known > most {
                (best, most) = (Some((index, dialect)), known);
            }
        }
    }
    best.or_else(|| format.header.then_some((0, dialects[0])))
}

/// Whether every separator in the line is followed by a space.
fn has_blanks(line: &Line, dialect: Dialect) -> bool {
    let cells = cells(line, dialect);
    cells.len() > 1 && cells[1..].iter().all(|cell| cell.starts_with(' '))
}

fn cells(line: &Line, dialect: Dialect) -> Vec<String> {
    let text = Lines::new(Box::new(Cursor::new(line.text.clone())));
    match Records::new(text, dialect).next() {
        Ok(Some(record)) => record.cells().map(|(cell, _)| cell.to_owned()).collect(),
        // A line that is not a complete record cannot be the header.
        _ => Vec::new(),
    }
}

/// Returns the separator from a line such as `sep=;`, which Excel writes.
fn separator_line(text: &str) -> Option<u8> {
    let text = text.trim_matches('"').to_lowercase();
    match text.strip_prefix("sep=")?.as_bytes() {
        [delimiter] => Some(*delimiter),
        _ => None,
    }
}

/// Returns the error for JSON lines that start below the first line, for example after a comment.
fn late_json(head: &[Line]) -> Option<String> {
    let first = head.iter().find(|line| json::members(line.content()).is_ok())?.number;
    Some(format!(
        "has JSON lines, but they start on line {first}\nHint: skip the lines above with \
         --skip-lines {}",
        first - 1
    ))
}

fn no_header(first: &Line, columns: &Columns) -> String {
    let names: Vec<&str> = columns.targets.iter().map(|target| &target.name[..]).collect();
    let shown = crate::values::cell_parser::shortened(first.content());
    format!(
        "no line names columns of table {}, which has {}; line {} is: {shown}\nHint: use \
         --no-header for a file without names, --columns to name its cells, or --map 'NAME=COLUMN' \
         for one of them",
        columns.table,
        names.join(", "),
        first.number
    )
}

impl Layout {
    /// Describes the layout, so that the user can notice if it was detected wrongly.
    pub fn describe(&self) -> String {
        let shown = |byte: u8| match byte {
            b'\t' => "tab".to_owned(),
            byte => format!("`{}`", char::from(byte)),
        };
        let quote = self
            .dialect
            .quote
            .map_or("no quotes".into(), |quote| format!("quote {}", shown(quote)));
        let escape = self
            .dialect
            .escape
            .map_or(String::new(), |escape| format!(", escape {}", shown(escape)));
        let header = self.header.as_ref();
        let header =
            header.map_or("no header".into(), |line| format!("header on line {}", line.number));
        format!("separator {}, {quote}{escape}, {header}", shown(self.dialect.delimiter))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::columns::tests::columns;

    fn layout(text: &str, format: &Format) -> Result<(Layout, Lines), String> {
        let columns = columns("id INT64 NOT NULL KEY, name STRING, born DATE");
        let mut lines = Lines::new(Box::new(Cursor::new(text.to_owned())));
        recognise(&mut lines, format, &columns).map(|layout| (layout, lines))
    }

    #[test]
    fn layouts_are_recognised() {
        let standard = "separator `,`, quote `\"`, header on line 1";
        let table: &[(&str, &str, &[&str])] = &[
            ("id,name\n1,Ada\n", standard, &["id", "name"]),
            ("id;name\n1;Ada\n", "separator `;`, quote `\"`, header on line 1", &["id", "name"]),
            ("id\tname\n1\tAda\n", "separator tab, quote `\"`, header on line 1", &["id", "name"]),
            (
                "'id'|'name'\n1|'A|B'\n",
                "separator `|`, quote `'`, header on line 1",
                &["id", "name"],
            ),
            ("id, name\n1, Ada\n", standard, &["id", "name"]),
            ("\"id\", \"name\"\n1, Ada\n", standard, &["id", "name"]),
            (
                "sep=;\nid;name\n1;A\n",
                "separator `;`, quote `\"`, header on line 2",
                &["id", "name"],
            ),
            (
                "People,\n,\nid,name\n1,Ada\n",
                "separator `,`, quote `\"`, header on line 3",
                &["id", "name"],
            ),
            ("id\n1\n", standard, &["id"]),
        ];
        for (text, description, names) in table {
            let (layout, mut lines) = layout(text, &Format::default()).expect(text);
            assert_eq!(layout.describe(), *description, "{text}");
            assert_eq!(layout.names, *names, "{text}");
            let first = lines.read_line().expect("it reads").expect("a row");
            assert!(first.text.starts_with('1'), "{text}: {first:?}");
        }
    }

    #[test]
    fn files_without_names_need_an_option() {
        let message = layout("1;Ada\n", &Format::default()).err().expect("no header");
        assert!(message.contains("--no-header"), "{message}");
        let format = Format { no_header: true, ..Format::default() };
        let (found, _) = layout("1;Ada;2000-01-01\n", &format).expect("it has three cells");
        assert_eq!((found.dialect.delimiter, &found.names[2][..]), (b';', "born"));
        let format = Format { columns: vec!["name".into(), "id".into()], ..Format::default() };
        let (found, _) = layout("Ada|1\n", &format).expect("it has two cells");
        assert_eq!(
            (found.dialect.delimiter, found.names),
            (b'|', vec!["name".into(), "id".into()])
        );
        let format = Format { header: true, columns: vec!["id".into()], ..Format::default() };
        let (found, _) = layout("Nr\n1\n", &format).expect("it has a header");
        assert_eq!(
            (found.header.map(|line| line.number), found.names),
            (Some(1), vec!["id".into()])
        );
    }
}

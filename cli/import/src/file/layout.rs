//! Detects the layout of a CSV file: separator, quotes, and the header line.
//!
//! For an existing table, the header is the line that names the most columns, with the separator
//! that yields them. For a new table, the separator is the one that gives most lines the same number
//! of cells, and the header is the first line that fills them. Lines above the header are a title.
//!
//! A line that begins with `#` is a comment only if it lacks the table's number of cells. Unless a
//! header follows, it must also lack the separator.

use super::cells::{Cell, Cells, shortened};
use super::document::unreadable;
use super::records::{Dialect, NoRecord, Record, Records};
use super::separator::{self, Reading};
use super::{header, json};
use crate::columns::{Columns, Target};
use crate::options::{Format, NO_DELIMITER, Quote};
use crate::values::guess::{is_data, may_be};
use command::input::{Line, Lines};
use sql::Type;
use std::cmp::Reverse;
use std::io::Cursor;

/// Number of lines at the start of the file that are searched for the header.
const HEAD_LINES: usize = 20;
/// The most lines with `#` that can precede those.
const COMMENTS_MAX: usize = 10_000;
pub const COMMENT: &str =
    "skipped as a comment, because it begins with # and has other cells than the header";
const DELIMITERS: [u8; 4] = *b",;\t|";
const QUOTES: [Quote; 2] = [Quote(Some(b'"')), Quote(Some(b'\''))];

/// The layout of a file.
#[derive(Debug)]
pub struct Layout {
    /// Separator, quote and escape characters.
    pub dialect: Dialect,
    /// The header, or `None` if the file has none.
    pub header: Option<Record>,
    /// The lines above the header.
    pub above: Vec<Record>,
    /// The cell names, taken from the command line, the header or the table's columns.
    pub names: Vec<String>,
    /// The numbers of the comment lines at the start of the file.
    pub comments: Vec<u64>,
}

/// The layout of a file for a new table.
pub struct Guess {
    /// Whether the numbers of `first` are years that name columns.
    pub has_years: bool,
    pub dialect: Dialect,
    /// The header, or else the first row.
    pub first: Record,
    /// The first skipped line with several cells.
    pub title: Option<Record>,
    pub comments: Vec<u64>,
}

/// The first lines of a file, and the dialects that it can have.
struct Head {
    lines: Vec<Line>,
    dialects: Vec<Dialect>,
    /// The comments, which `lines` lacks.
    comments: Vec<Line>,
}

impl Head {
    /// `has_one_column` is true if the rows are known to have a single cell, which may be empty.
    fn read(source: &mut Lines, format: &Format, has_one_column: bool) -> Result<Head, String> {
        let has_whole_lines = format.delimiter == Some(NO_DELIMITER);
        let mut lines = Vec::new();
        let mut marked = None;
        let mut with_hash = 0;
        // The user has said what the first line is.
        let is_exact = has_whole_lines || format.is_named && (format.header || format.no_header);
        while lines.len() < with_hash + HEAD_LINES
            && let Some(line) = source.read_line().map_err(unreadable)?
        {
            // Without a header, quotes make the line a row.
            let may_mark =
                lines.is_empty() && !is_exact && !(format.no_header && line.text.starts_with('"'));
            let separator = separator_line(line.content()).filter(|_| may_mark);
            marked = marked.or(separator);
            let lacks_header = format.no_header || !format.columns.is_empty() && !format.header;
            let is_row = has_one_column && lacks_header
                || format.is_named && (format.no_header || !line.content().is_empty());
            let is_gap = line.content().trim().is_empty() && !is_row;
            if separator.is_none() && !(lines.is_empty() && is_gap) {
                let is_leading = with_hash == lines.len() && with_hash < COMMENTS_MAX;
                let may_be_comment = line.text.starts_with('#') || is_gap;
                with_hash += usize::from(is_leading && may_be_comment && !format.header);
                lines.push(line);
            }
        }
        if lines.is_empty() {
            return Err("is empty; its first line must name the columns".into());
        }
        let delimiters = format.delimiter.or(marked).map_or(DELIMITERS.to_vec(), |one| vec![one]);
        let mut dialects = Vec::new();
        let quote = format.quote.or(has_whole_lines.then_some(Quote(None)));
        for Quote(quote) in quote.map_or(QUOTES.to_vec(), |given| vec![given]) {
            dialects.extend(delimiters.iter().map(|delimiter| Dialect {
                delimiter: *delimiter,
                quote,
                escape: format.escape,
                skips_blanks: false,
            }));
        }
        let mut head = Head { lines: lines.split_off(with_hash), dialects, comments: Vec::new() };
        head.prepend_all_but_comments(lines);
        source.put_back(head.lines.split_off(head.lines.len().min(HEAD_LINES)).into_iter());
        Ok(head)
    }

    /// Adds the lines with `#` at the start of the file, unless the rows show that they are comments.
    fn prepend_all_but_comments(&mut self, mut leading: Vec<Line>) {
        if !leading.is_empty() && !self.lines.is_empty() {
            let dialect = self.regular_dialect();
            let rows = Vec::from_iter(self.records(dialect).into_iter().map(|(_, row)| row.cells));
            let count = |width: &usize| rows.iter().filter(|row| row.spans.len() == *width).count();
            let filled = rows.iter().filter(|row| row.filled() > 0);
            let usual =
                filled.map(|row| row.spans.len()).max_by_key(|width| (count(width), *width));
            // Rows may end with a separator that the header lacks.
            let fits = |width: usize| {
                Some(width) == usual
                    || width > 1
                        && Some(width) < usual
                        && rows.iter().all(|row| row.iter().skip(width).all(Cell::is_blank))
            };
            let width = |line: &Line| {
                first_record(std::slice::from_ref(line), dialect)
                    .unwrap_or_default()
                    .cells
                    .spans
                    .len()
            };
            // If the rows themselves begin with `#`, the other lines are only a footer.
            let are_rows = |pair: &[Line]| {
                pair.iter().all(|line| has_hash_in_cell(&line.text))
                    && width(&pair[0]) > 1
                    && width(&pair[0]) == width(&pair[1])
            };
            let has_rows = leading.last_chunk::<2>().is_some_and(|pair| are_rows(pair))
                || usual.is_none_or(|usual| count(&usual) < 2);
            leading.retain(|line| {
                let is_comment = line.text.starts_with('#') && !has_rows && !fits(width(line));
                self.comments.extend(is_comment.then(|| line.clone()));
                !is_comment
            });
        }
        let blank = leading.iter().take_while(|line| line.content().trim().is_empty()).count();
        self.lines.splice(..0, leading.drain(blank..));
    }

    /// The numbers of the comments.
    ///
    /// # Errors
    /// The file has no header, so a comment with a separator may be a row.
    fn comments(&self, dialect: Dialect, has_header: bool) -> Result<Vec<u64>, String> {
        match self.comments.iter().find(|line| !has_header && has_separator(&line.text, dialect)) {
            Some(Line { number, .. }) => Err(format!(
                "line {number} can be a comment, or a row with other cells than the rest\n\
                 Hint: --skip-lines {number} leaves it out"
            )),
            None => Ok(self.comments.iter().map(|line| line.number).collect()),
        }
    }

    /// The record that starts at the line with this index. It is empty if the line is invalid.
    fn record(&self, index: usize, dialect: Dialect) -> Record {
        first_record(&self.lines[index..], dialect).unwrap_or_default()
    }

    /// Lets a dialect skip spaces if one follows every separator in a line.
    fn with_blanks(&self, index: usize, dialect: Dialect) -> Dialect {
        let cells = self.record(index, dialect).cells;
        let has_blanks = cells.iter().skip(1).all(|cell| cell.text.starts_with(' '));
        Dialect { skips_blanks: cells.spans.len() > 1 && has_blanks, ..dialect }
    }

    /// Finds the line that names the most columns, and its separator and quotes.
    fn find_header(&self, format: &Format, columns: &Columns) -> Option<(usize, Dialect)> {
        let mut best = None;
        let mut most = 0;
        for index in 0..if format.header { 1 } else { self.lines.len() } {
            let readings = self.dialects.iter().map(|dialect| {
                let dialect = self.with_blanks(index, *dialect);
                let names = self.record(index, dialect).cells.texts();
                (columns.count_known(names.iter().map(String::as_str)), dialect, names)
            });
            // Names match despite punctuation, so the right dialect leaves the least of it.
            let (known, dialect, names) =
                readings.min_by_key(|(known, _, names)| (Reverse(*known), names.concat().len()))?;
            let matched = columns.match_names(names.iter().map(String::as_str));
            let named = names.iter().filter(|name| !columns.skips(name)).count();
            // Every name on this line matches a column, so later lines are not examined.
            if known > 0 && matched.is_ok() && known >= named {
                return Some((index, dialect));
            }
            if known > most {
                (best, most) = (Some((index, dialect)), known);
            }
        }
        best.or_else(|| format.header.then(|| (0, self.with_blanks(0, self.regular_dialect()))))
    }

    /// Decides whether [`Format::places`] applies, and then whether the first line is a row.
    fn with_places(&self, format: &Format, columns: &Columns) -> Result<Format, String> {
        let names_only_columns = |(index, dialect)| {
            let names = self.record(index, dialect).cells.texts();
            let names = || names.iter().map(|name| name.trim()).filter(|name| !name.is_empty());
            columns.count_known(names()) == names().count()
        };
        let mut format = format.clone();
        if format.places.is_empty()
            || !format.no_header
                && self.find_header(&format, columns).is_some_and(names_only_columns)
        {
            return Ok(format);
        }
        if !format.header && !format.no_header {
            if !self.record(0, self.regular_dialect()).cells.iter().any(is_data) {
                let line = self.lines[0].number;
                return Err(format!(
                    "line {line} can be a header or a row\nHint: add (HEADER) or (HEADER false)"
                ));
            }
            format.no_header = true;
        }
        if format.columns.is_empty() {
            format.columns = std::mem::take(&mut format.places);
        }
        Ok(format)
    }

    /// For a file without a header, the dialect in which the first row has the cells of one of the lists
    /// of columns, and that list.
    ///
    /// # Errors
    /// Two separators fit the rows, or one divides the rows of a single column.
    fn fitting<'l>(
        &self,
        lists: &'l [Vec<String>],
        format: &Format,
        columns: &Columns,
    ) -> Result<(Dialect, &'l Vec<String>), String> {
        let first = self.lines.iter().find(|line| !line.content().is_empty());
        // Another quote must not divide a cell that has the usual one.
        let has_quotes =
            first.is_some_and(|line| line.text.contains('"') && !line.text.starts_with('\''));
        let has_types = |names: &[String], row: &Cells| {
            row.iter().zip(names).all(|(cell, name)| {
                let target = columns.targets.iter().find(|target| target.name == *name);
                cell.is_blank() || target.is_none_or(|target| may_be(cell, target))
            })
        };
        let fits = |row: &Cells| {
            let names = lists.iter().find(|names| names.len() == row.spans.len());
            has_types(names.unwrap_or(&lists[0]), row)
        };
        let is_nested = |target: &Target| {
            matches!(target.data_type, Type::Json | Type::Array(_))
                && lists[0].contains(&target.name)
        };
        let separator = if lists.iter().any(|names| names.len() > 1) {
            self.separator(format, &Vec::from_iter(lists.iter().map(Vec::len)), fits)?
        } else if self.readings().len() == 1 {
            None
        } else if columns.targets.iter().any(is_nested) {
            Some(NO_DELIMITER) // a line with several cells is no valid value
        } else {
            let has_decimal_comma = has_decimal_comma(format);
            Some(separator::of_one_column(&self.lines, &self.readings(), has_decimal_comma)?)
        };
        let usual = self.dialects[0];
        let usual = Dialect { delimiter: separator.unwrap_or(usual.delimiter), ..usual };
        let dialects = self.dialects.iter().filter(|other| {
            (!has_quotes || other.quote == usual.quote)
                && separator.is_none_or(|separator| other.delimiter == separator)
        });
        let found = dialects.filter_map(|dialect| {
            let rows = self.rows(*dialect);
            let width = rows.first()?.spans.len();
            let list = lists.iter().position(|names| names.len() == width)?;
            let is_regular = width > 1
                && rows.iter().all(|row| row.spans.len() == width)
                && rows.iter().any(fits);
            Some((is_regular, list, *dialect))
        });
        let best = found.min_by_key(|(is_regular, list, _)| (!is_regular, *list));
        Ok(best.map_or((usual, &lists[0]), |(_, list, dialect)| (dialect, &lists[list])))
    }

    /// The separator of a file without a header; see [`separator::choose`].
    fn separator(
        &self,
        format: &Format,
        widths: &[usize],
        fits: impl Fn(&Cells) -> bool,
    ) -> Result<Option<u8>, String> {
        separator::choose(&self.lines, self.readings(), has_decimal_comma(format), widths, fits)
    }

    /// Refuses a file for a new table if the options allow it to be a single column whose commas are
    /// text, and `dialect` divides it.
    fn check_is_no_list(&self, format: &Format, dialect: Dialect) -> Result<(), String> {
        let is_given = self.dialects.iter().all(|other| other.delimiter == dialect.delimiter);
        if is_given || dialect.delimiter == NO_DELIMITER {
            return Ok(());
        }
        let has_decimal_comma = has_decimal_comma(format);
        let is_list = |lines| {
            separator::of_one_column(lines, &self.readings(), has_decimal_comma) == Ok(NO_DELIMITER)
        };
        let is_whole = |dialect: &Dialect| self.record(0, *dialect).cells.spans.len() == 1;
        let other_reading = if self.dialects.iter().all(is_whole) {
            let may_be_header = format.header || has_decimal_comma;
            let second = self.lines.get(1).filter(|_| may_be_header && is_list(&self.lines[1..]));
            second.map(|line| format!("--skip-lines {} if it is a title", line.number - 1))
        } else {
            let is_unclear = has_decimal_comma && dialect.delimiter == b',' && is_list(&self.lines);
            is_unclear.then(|| "--delimiter ',' if its commas are separators".to_owned())
        };
        let Some(other) = other_reading else { return Ok(()) };
        Err(format!(
            "line {} can be the header of a single column whose values have commas\n\
             Hint: add --delimiter ';' for a single column, or {other}",
            self.lines[0].number
        ))
    }

    /// The rows with each separator that the file can have.
    fn readings(&self) -> Vec<Reading> {
        let quote = self.regular_dialect().quote;
        let dialects = self.dialects.iter().filter(|dialect| dialect.quote == quote);
        dialects.map(|of| Reading { separator: of.delimiter, rows: self.rows(*of) }).collect()
    }

    /// The cells of the records, without empty lines. Misplaced quotes count as text, so that they
    /// do not favour another separator.
    fn rows(&self, dialect: Dialect) -> Vec<Cells> {
        let records = self.records(dialect).into_iter();
        let filled = records.filter(|(index, _)| !self.lines[*index].content().is_empty());
        let cells = |(index, Record { cells, .. }): (usize, Record)| {
            let unquoted = Dialect { quote: None, ..dialect };
            if cells.spans.is_empty() { self.record(index, unquoted).cells } else { cells }
        };
        filled.map(cells).collect()
    }

    /// The records of the lines, each with the index of its first line.
    fn records(&self, dialect: Dialect) -> Vec<(usize, Record)> {
        let mut records = Vec::new();
        let mut index = 0;
        while index < self.lines.len() {
            let record = self.record(index, self.with_blanks(index, dialect));
            let length = record.breaks() as usize + 1;
            records.push((index, record));
            index += length;
        }
        records
    }

    /// The dialect in which most lines have the same number of cells.
    fn regular_dialect(&self) -> Dialect {
        let regularity = |dialect: &Dialect| {
            let records = self.records(*dialect);
            let widths: Vec<usize> =
                records.iter().map(|(_, record)| record.cells.spans.len()).collect();
            let lines = |width: usize| widths.iter().filter(|other| **other == width).count();
            let best = widths
                .iter()
                .filter(|width| **width > 1)
                .map(|width| (lines(*width), *width))
                .max();
            best.filter(|(count, _)| *count > 1 || widths[0] > 1)
        };
        let has_single_quotes = |line: &Line| {
            let text = line.content();
            text.starts_with('\'') && text.ends_with('\'') && text.matches('\'').count() > 2
        };
        let quote = match self.dialects.last() {
            Some(last) if has_single_quotes(&self.lines[0]) => last.quote,
            _ => self.dialects[0].quote,
        };
        let candidates = self.dialects.iter().filter(|dialect| dialect.quote == quote);
        let is_given = candidates.clone().count() == 1;
        let best = candidates
            .filter_map(|candidate| Some((regularity(candidate)?, *candidate)))
            .max_by_key(|candidate| candidate.0);
        // A single column has no separator, so its commas are text.
        let delimiter = if is_given { self.dialects[0].delimiter } else { NO_DELIMITER };
        best.map_or(Dialect { delimiter, quote, ..self.dialects[0] }, |(_, dialect)| dialect)
    }
}

fn has_decimal_comma(format: &Format) -> bool {
    format.value_format.decimal.as_deref() == Some(",")
}

/// Whether a line begins as an order number or a colour does: `#1001`.
pub fn has_hash_in_cell(line: &str) -> bool {
    line.strip_prefix('#').is_some_and(|rest| rest.starts_with(char::is_alphanumeric))
}

/// Whether a line has a separator that is followed by more. Spreadsheets add some to each line.
pub fn has_separator(line: &str, dialect: Dialect) -> bool {
    let separator = char::from(dialect.delimiter);
    line.trim_end_matches([separator, '\r', '\n']).contains(separator)
}

fn first_record(lines: &[Line], dialect: Dialect) -> Result<Record, String> {
    let mut text = Lines::new(Box::new(Cursor::new([])));
    // A header that cannot be decoded is still recognised by its other names.
    text.put_back(lines.iter().map(|line| Line { is_damaged: false, ..line.clone() }));
    match Records::new(text, dialect).next() {
        Ok(record) => Ok(record.unwrap_or_default()),
        Err(NoRecord::Line(bad)) => Err(format!("line {}: {}", bad.line.number, bad.reason)),
        Err(NoRecord::File(error)) => Err(unreadable(error)),
    }
}

/// Detects the layout for an existing table, and reads up to the first row.
///
/// # Errors
/// The file cannot be read, or a required header is missing.
pub fn recognise(lines: &mut Lines, format: &Format, columns: &Columns) -> Result<Layout, String> {
    let has_one_column = match format.columns.len() {
        0 => columns.orders().iter().all(|names| names.len() == 1),
        count => count == 1,
    };
    let head = Head::read(lines, format, has_one_column)?;
    let format = &head.with_places(format, columns)?;
    let given = Some(format.columns.clone()).filter(|names| !names.is_empty());
    let found = if format.no_header { None } else { head.find_header(format, columns) };
    let (layout, skipped) = match found {
        Some((index, dialect)) => {
            let header = head.record(index, dialect);
            let dialect =
                Dialect { skips_blanks: dialect.skips_blanks && !format.is_named, ..dialect };
            let names = given.unwrap_or_else(|| header.cells.texts());
            let is_list = names.len() == 1 && header.cells.spans.len() == 1;
            let has_text_commas = is_list
                && format.delimiter.is_none()
                && separator::are_commas_text(&head.lines[index + 1..], has_decimal_comma(format));
            let delimiter = if has_text_commas { NO_DELIMITER } else { dialect.delimiter };
            let dialect = Dialect { delimiter, ..dialect };
            let above = (0..index).map(|above| head.record(above, dialect)).collect();
            let comments = head.comments(dialect, true)?;
            let skipped = index + header.breaks() as usize + 1;
            (Layout { dialect, header: Some(header), above, names, comments }, skipped)
        }
        None if format.no_header || given.is_some() => {
            let lists = given.map_or_else(|| columns.orders(), |names| vec![names]);
            let (dialect, names) = head.fitting(&lists, format, columns)?;
            let skips_blanks = !format.is_named
                && dialect.delimiter != b'\t'
                && (0..head.lines.len()).all(|index| head.with_blanks(index, dialect).skips_blanks);
            let dialect = Dialect { skips_blanks, ..dialect };
            let comments = head.comments(dialect, false)?;
            (Layout { dialect, header: None, above: Vec::new(), names: names.clone(), comments }, 0)
        }
        None => {
            let lines = &head.lines;
            let json = late_json(lines).filter(|_| format.delimiter.is_none());
            return Err(json.unwrap_or_else(|| no_header(&lines[0], columns)));
        }
    };
    lines.put_back(head.lines.into_iter().skip(skipped));
    Ok(layout)
}

/// Detects the layout for a new table.
///
/// # Errors
/// The file cannot be read, or has two readings.
pub fn guess(lines: &mut Lines, format: &Format, is_sheet: bool) -> Result<Guess, String> {
    let head = Head::read(lines, format, false)?;
    if let Some(reason) =
        late_json(&head.lines).filter(|_| format.delimiter.is_none() && !format.no_header)
    {
        return Err(reason);
    }
    let mut dialect = head.regular_dialect();
    if format.no_header {
        let widths = Vec::from_iter(Some(format.columns.len()).filter(|count| *count > 0));
        dialect.delimiter = head.separator(format, &widths, |_| true)?.unwrap_or(dialect.delimiter);
    } else {
        head.check_is_no_list(format, dialect)?;
    }
    let (indexes, records): (Vec<usize>, Vec<Record>) = head.records(dialect).into_iter().unzip();
    let index = indexes
        [if format.header || format.no_header { 0 } else { header::find(&records, is_sheet)? }];
    let record = first_record(&head.lines[index..], head.with_blanks(index, dialect))?;
    if head.lines[index].is_damaged {
        return Err(format!("line {}: {}", record.line, super::records::NOT_UTF8));
    }
    let below = records.partition_point(|other| other.line <= record.line);
    let has_years = header::names_years(&record, &records[below..]);
    let title =
        records.into_iter().find(|above| above.line < record.line && above.cells.filled() > 1);
    let comments = head.comments(dialect, !format.no_header)?;
    Ok(Guess { dialect, first: record, has_years, title, comments })
}

/// Returns the separator from a line such as `sep=;`, which Excel writes.
fn separator_line(text: &str) -> Option<u8> {
    let text = text.trim_matches('"').to_lowercase();
    match text.strip_prefix("sep=")?.as_bytes() {
        [delimiter] => Some(*delimiter),
        _ => None,
    }
}

/// Returns the error for JSON that starts below the first line, for example after a comment.
fn late_json(head: &[Line]) -> Option<String> {
    let is_json =
        |text: &str| text == "[" || text.starts_with("[{\"") || json::members(text).is_ok();
    let mut is_quoted = false;
    let mut outside_cells = head.iter().filter(|line| {
        let has_odd_quotes = line.text.matches('"').count() % 2 == 1;
        is_quoted ^= has_odd_quotes;
        is_quoted == has_odd_quotes
    });
    let first = outside_cells.find(|line| is_json(line.content().trim()))?.number;
    Some(format!(
        "has JSON, but its rows start on line {first}\nHint: skip the lines above with \
         --skip-lines {}",
        first - 1
    ))
}

fn no_header(first: &Line, columns: &Columns) -> String {
    let names: Vec<&str> = columns.targets.iter().map(|target| &target.name[..]).collect();
    let shown = shortened(first.content());
    let text = if first.text.contains(['\t', '\\']) {
        "; \\copy … (FORMAT text) reads the escapes that PostgreSQL writes"
    } else {
        ""
    };
    format!(
        "no line names columns of table {}, which has {}; line {} is: {shown}\nHint: use \
         --no-header for a file without names, --columns to name its cells, or --map 'NAME=COLUMN' \
         for one of them{text}",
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
            NO_DELIMITER => "none".to_owned(),
            byte => format!("`{}`", char::from(byte)),
        };
        let Dialect { delimiter, quote, escape, .. } = self.dialect;
        let quote = quote.map_or("no quotes".into(), |quote| format!("quote {}", shown(quote)));
        let escape = escape.map_or(String::new(), |escape| format!(", escape {}", shown(escape)));
        format!("separator {}, {quote}{escape}, {}", shown(delimiter), self.describe_header())
    }

    pub fn describe_header(&self) -> String {
        self.header
            .as_ref()
            .map_or("no header".into(), |header| format!("header on line {}", header.line))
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
        assert_eq!((found.header.map(|line| line.line), found.names), (Some(1), vec!["id".into()]));
    }
}

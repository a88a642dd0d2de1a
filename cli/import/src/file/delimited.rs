//! The rows of CSV and of sheets. Tells rows from the other lines that such files have.

use super::cells::{Cell, Kind, shortened};
use super::layout::{COMMENT, Layout, has_hash_in_cell, has_separator, recognise};
use super::records::{BadLine, NoRecord, Record, Records};
use super::rows::{Input, RawRow, ReadError, RejectedRow, Remarks};
use super::workbook::NULL_ROW;
use crate::column_for;
use crate::columns::{Columns, Matched};
use crate::values::guess::{is_data, is_number_or_truth, may_be};
use command::input::Lines;
use command::output::plural;
use std::sync::Arc;

pub struct DelimitedRows {
    records: Records,
    pub layout: Layout,
    columns: Arc<Columns>,
    matched: Arc<Matched>,
    /// The positions that have no name in the header.
    unnamed: Vec<usize>,
    /// The last number in an unnamed first column, since the header.
    counted: Option<u64>,
    /// The cells of the header, without the spaces around them.
    header_names: Vec<String>,
    is_sheet: bool,
    is_for_new_table: bool,
    completes_rows: bool,
    /// See [`Format::is_named`](crate::options::Format::is_named).
    is_format_named: bool,
    /// Whether a quote may be an ordinary character, as in most files with tabs.
    doubts_quotes: bool,
    /// The line breaks inside the cells of a sheet so far. They do not start a row.
    breaks: u64,
    /// Whether a row has begun with `#`.
    has_hashes: bool,
}

impl DelimitedRows {
    pub fn new(mut lines: Lines, is_sheet: bool, input: &Input) -> Result<DelimitedRows, String> {
        let Input { format, columns, .. } = input;
        let sheet_format = is_sheet.then(|| format.of_sheet());
        let mut layout = recognise(&mut lines, sheet_format.as_ref().unwrap_or(format), columns)?;
        if layout.names.len() == 1
            && !is_sheet
            && let Some(delimiter) = input.document.adapted(format).delimiter
        {
            layout.dialect.delimiter = delimiter;
        }
        let matched =
            columns.match_names(layout.names.iter().map(String::as_str)).map_err(|reason| {
                let may_be_row =
                    layout.header.as_ref().is_some_and(|header| header.cells.iter().any(is_data));
                if may_be_row {
                    format!("{reason}; a file without a header needs --no-header")
                } else {
                    reason
                }
            })?;
        let is_skipped = !format.columns.is_empty() || columns.skips_unknown();
        let is_unnamed = |index: &usize| !is_skipped && layout.names[*index].trim().is_empty();
        let header = layout.header.iter().flat_map(|header| header.cells.iter());
        let rows = DelimitedRows {
            header_names: header.map(|cell| cell.text.trim().to_owned()).collect(),
            records: Records::new(lines, layout.dialect),
            columns: columns.clone(),
            matched: Arc::new(matched),
            unnamed: (0..layout.names.len()).filter(is_unnamed).collect(),
            counted: None,
            is_sheet,
            is_for_new_table: format.value_format.is_for_new_table,
            completes_rows: format.completes_rows,
            is_format_named: format.is_named,
            doubts_quotes: layout.dialect.delimiter == b'\t' && format.quote.is_none(),
            breaks: layout.header.as_ref().map_or(0, Record::breaks),
            has_hashes: false,
            layout,
        };
        if !format.header {
            rows.check_header()?;
        }
        Ok(rows)
    }

    /// Refuses a header that can be a row which happens to have the name of a column.
    fn check_header(&self) -> Result<(), String> {
        let Some(header) = &self.layout.header else { return Ok(()) };
        let is_row = |line: &Record| {
            let filled = line.cells.filled();
            (2 * filled > line.cells.spans.len()
                || filled >= header.cells.filled()
                || self.is_format_named && !line.raw.trim_end_matches(['\r', '\n']).is_empty())
                && self.may_be_row(line)
        };
        let has_data = |line: &&Record| line.cells.iter().next().is_some_and(is_data);
        let above = &self.layout.above;
        let rows: Vec<&Record> = above.iter().filter(|line| is_row(line)).collect();
        if let Some(row) = rows.last().filter(|_| {
            rows.len() > 1 || above.last().is_some_and(is_row) || rows.iter().any(has_data)
        }) {
            return Err(format!(
                "line {} names columns, but line {} above it can be a row: {}\nHint: use \
                 --no-header if the file has no header, or skip a title with --skip-lines {}",
                header.line,
                row.line,
                shortened(row.raw.trim_end()),
                header.line - 1
            ));
        }
        let is_replaced = header.cells.texts() != self.layout.names;
        if is_replaced && let Some(name) = self.misplaced(header) {
            return Err(format!(
                "the header has `{name}` where the list of columns has another name\n\
                 Hint: without the list, the header decides; with --header, the list does"
            ));
        }
        let known = self.columns.count_known(header.cells.iter().map(|cell| cell.text));
        if is_replaced && known < self.matched.written.len() && is_row(header) {
            return Err(format!(
                "line {} can be a header or a row: {}\nHint: use --header or --no-header",
                header.line,
                shortened(header.raw.trim_end())
            ));
        }
        Ok(())
    }

    /// Returns a name in the header whose cells the list of columns gives to another column.
    fn misplaced<'h>(&self, header: &'h Record) -> Option<&'h str> {
        let mut pairs = header.cells.iter().map(|cell| cell.text).zip(&self.layout.names);
        let differs = |(written, listed): &(&str, &String)| {
            !listed.is_empty()
                && self.columns.count_known(std::iter::once(*written)) == 1
                && column_for(written) != column_for(listed)
        };
        pairs.find(differs).map(|(written, _)| written)
    }

    /// Whether all cells of a line fit their columns.
    fn may_be_row(&self, record: &Record) -> bool {
        let columns = &self.matched.column_indexes;
        let fits = |(column, cell): (&Option<usize>, Cell<'_>)| {
            column.is_none_or(|column| may_be(cell, &self.columns.targets[column]))
        };
        record.cells.spans.len() == columns.len()
            && columns.iter().zip(record.cells.iter()).all(fits)
    }

    /// Describes the layout around the description of the `document`.
    pub fn describe(&self, document: &str) -> String {
        let layout = if self.is_sheet {
            format!("{document}, {}", self.layout.describe_header())
        } else {
            format!("{}, {document}", self.layout.describe())
        };
        match self.matched.remark() {
            Some(remark) => format!("{layout}; {remark}"),
            None => layout,
        }
    }

    pub fn next(&mut self, remarks: &Remarks) -> Result<Option<RawRow>, ReadError> {
        self.layout.comments.drain(..).for_each(|line| remarks.add(COMMENT, line));
        for title in std::mem::take(&mut self.layout.above) {
            if title.cells.filled() > 0
                && title.cells.spans.len() > 1
                && !self.is_for_new_table
                && self.may_be_row(&title)
            {
                remarks.add("skipped as a title, because it lies above the header", title.line);
            }
        }
        loop {
            let mut record = match self.records.next() {
                Ok(Some(record)) => record,
                Ok(None) => return Ok(None),
                Err(NoRecord::File(error)) => return Err(ReadError::File(error.to_string())),
                Err(NoRecord::Line(bad)) if self.is_comment(&bad.line.text) => {
                    remarks.add(COMMENT, bad.line.number);
                    continue;
                }
                Err(NoRecord::Line(bad)) => return Err(self.refuse_line(bad)),
            };
            let width = self.matched.column_indexes.len();
            let is_empty = record.raw.trim_matches([',', ' ', '\r', '\n']).is_empty();
            if self.is_sheet {
                self.complete_sheet_row(&mut record);
            }
            let found = record.cells.spans.len();
            let may_be_gap =
                !self.is_format_named || record.raw.trim_matches(['\r', '\n']).is_empty();
            if self.is_sheet && is_empty
                || found != width && record.cells.filled() == 0 && may_be_gap
            {
                continue;
            }
            if found == 1 && width > 1 && record.raw.trim_end() == "```" {
                remarks.add("skipped, because it closes a block of Markdown", record.line);
                continue;
            }
            let has_more =
                found > width && record.cells.iter().skip(width).any(|cell| !cell.is_blank());
            let mut has_other_cells =
                found < width || has_more || found > width && record.cells.filled() == 0;
            if has_other_cells && record.breaks() == 0 && self.is_comment(&record.raw) {
                remarks.add(COMMENT, record.line);
                continue;
            }
            if self.lacks_last_cells(&record) {
                (found..width).for_each(|_| record.cells.push(Kind::Bare, ""));
                remarks.add("the last cells are missing, and count as empty", record.line);
                has_other_cells = false;
            }
            self.has_hashes |= !has_other_cells && has_hash_in_cell(&record.raw);
            if self.repeats_header(&record, remarks)? {
                self.counted = None;
                continue;
            }
            self.remark_on_quotes(&record, remarks);
            let reason = if self.doubts_quotes && self.swallows_rows(&record) {
                Some(swallowed(&record))
            } else if has_other_cells {
                Some(count(&record, width))
            } else if self.unnamed.is_empty() {
                None
            } else {
                self.unnamed_value(&record)
            };
            let Record { line, raw, cells, .. } = record;
            return match reason {
                Some(reason) => {
                    Err(ReadError::Row(RejectedRow { line, raw, column: None, reason }))
                }
                None => Ok(Some(RawRow { line, raw, cells, matched: self.matched.clone() })),
            };
        }
    }

    /// Whether a short line is a row. A footer, or a piece of a row that a line break has divided,
    /// is mostly shorter.
    fn lacks_last_cells(&self, record: &Record) -> bool {
        let width = self.matched.column_indexes.len();
        self.completes_rows
            && (width.div_ceil(2).max(2)..width).contains(&record.cells.spans.len())
            && record.breaks() == 0
            && !record.raw.starts_with('#')
    }

    /// Whether a line that does not fit the header is a comment. With a separator, or among rows
    /// that begin like it, it may be a damaged row.
    fn is_comment(&self, line: &str) -> bool {
        line.starts_with('#')
            && !has_separator(line, self.layout.dialect)
            && self.matched.column_indexes.len() > 1
            && !(self.has_hashes && has_hash_in_cell(line))
    }

    /// Gives a sheet's row its number, the kinds of its cells, and the empty cells at its end.
    fn complete_sheet_row(&mut self, record: &mut Record) {
        record.line -= self.breaks;
        self.breaks += record.breaks();
        if let Some(rest) = record.raw.strip_prefix(NULL_ROW) {
            record.raw = rest.to_owned();
            record.cells.spans[0] = (0..0, Kind::Null);
        }
        for (range, kind) in &mut record.cells.spans {
            *kind = match (*kind, &record.cells.text[range.clone()]) {
                (kind @ (Kind::Bare | Kind::Null), "") => kind,
                (Kind::Bare, _) => Kind::Word,
                (_, text) if text.is_empty() || loses_look_as_number(text) => Kind::Text,
                (_, text) if self.is_for_new_table && is_number_or_truth(text) => Kind::Text,
                _ => Kind::Bare,
            };
        }
        for _ in record.cells.spans.len()..self.matched.column_indexes.len() {
            record.cells.push(Kind::Bare, "");
            record.raw.insert(record.raw.trim_end_matches('\n').len(), ',');
        }
    }

    /// Refuses a value in a column without a name, unless it is the first and only counts the rows, as
    /// in the files of pandas and R.
    fn unnamed_value(&mut self, record: &Record) -> Option<String> {
        let first = record.cells.iter().next().map_or("", |cell| cell.text);
        let number = first.parse::<u64>().ok().filter(|number| number.to_string() == first);
        let is_counted = match (self.counted, number) {
            (None, Some(0 | 1)) => true,
            (Some(last), Some(number)) => last.checked_add(1) == Some(number),
            _ => false,
        };
        self.counted = number.or(self.counted);
        let has_value = |index: &&usize| {
            record
                .cells
                .iter()
                .nth(**index)
                .is_some_and(|cell| !cell.is_blank() && cell.kind != Kind::Null)
                && (**index > 0 || !is_counted)
        };
        let number = self.unnamed.iter().find(has_value)? + 1;
        Some(format!(
            "column {number} has a value, but no name\n\
             Hint: name all cells with --header --columns, or skip it with --map '*='"
        ))
    }

    /// Reports a quote that may have joined rows.
    fn remark_on_quotes(&self, record: &Record, remarks: &Remarks) {
        if !self.doubts_quotes && self.layout.names.len() > 1 && self.swallows_rows(record) {
            remarks.add(
                "a quoted cell spans lines that look like rows; --quote none reads them so",
                record.line,
            );
        }
    }

    /// Whether a record is the header again, as in files that were joined.
    fn repeats_header(&self, record: &Record, remarks: &Remarks) -> Result<bool, ReadError> {
        let Some(header) = &self.layout.header else { return Ok(false) };
        let is_same =
            |(a, b): (Cell<'_>, Cell<'_>)| bare(a.text).eq_ignore_ascii_case(b.text.trim());
        let is_name = |cell: Cell<'_>| {
            let text = bare(cell.text);
            self.header_names.iter().any(|name| text.eq_ignore_ascii_case(name))
        };
        if !record.cells.iter().all(is_name) || record.cells.filled() != header.cells.filled() {
            return Ok(false);
        }
        // An export marks such a row by quotes around one more cell. Quotes around all cells can
        // come from `FORCE_QUOTE *`, or from another file that was appended.
        let quotes =
            |of: &Record| Vec::from_iter(of.cells.iter().map(|cell| cell.kind == Kind::Quoted));
        let both = [quotes(record), quotes(header)];
        let is_exact = record
            .cells
            .iter()
            .zip(header.cells.iter())
            .all(|(a, b)| bare(a.text) == b.text.trim());
        let is_marked =
            both[0] != both[1] && both.iter().any(|of| of.contains(&true) && of.contains(&false));
        if (header.cells.filled() == 1 || is_marked || self.is_format_named)
            && self.may_be_row(record)
        {
            remarks.add("read as a row, although it equals the header", record.line);
            return Ok(false);
        }
        if record.cells.iter().zip(header.cells.iter()).all(is_same) {
            // An export cannot mark the row if all its cells need quotes.
            let separator = char::from(self.layout.dialect.delimiter);
            let lacks_mark =
                record.cells.iter().all(|cell| cell.text.contains([separator, '"', '\n', '\r']));
            if (!is_exact || both[0] != both[1] || lacks_mark) && self.may_be_row(record) {
                return Err(ReadError::File(format!(
                    "line {0} can be a row, or the header again\n\
                     Hint: COPY … (FORMAT csv, HEADER) reads it as a row; --omit-lines {0} leaves it out",
                    record.line
                )));
            }
            remarks.add("skipped, because it repeats the header", record.line);
            return Ok(true);
        }
        if header.cells.iter().all(|name| record.cells.iter().any(|cell| is_same((cell, name)))) {
            return Err(ReadError::File(format!(
                "line {} repeats the header with its columns in another order\n\
                 Hint: import each part as a file of its own",
                record.line
            )));
        }
        Ok(false)
    }

    /// Whether a quoted cell spans lines of which the first and the last look like whole rows.
    fn swallows_rows(&self, record: &Record) -> bool {
        if self.is_sheet || !record.cells.text.contains('\n') {
            return false;
        }
        let is_row = |line: &str| {
            line.split(char::from(self.layout.dialect.delimiter)).count()
                == self.matched.column_indexes.len()
        };
        let mut lines = record.raw.lines();
        lines.next().is_some_and(is_row) && lines.next_back().is_some_and(is_row)
    }

    fn refuse_line(&self, bad: BadLine) -> ReadError {
        let column = bad.cell.and_then(|cell| *self.matched.column_indexes.get(cell)?);
        let column = column.map(|index| self.columns.targets[index].name.clone());
        let BadLine { line, reason, .. } = bad;
        ReadError::Row(RejectedRow { line: line.number, raw: line.text, column, reason })
    }
}

/// Whether a text such as `1.10` or `2E5` would equal another text as a number.
fn loses_look_as_number(text: &str) -> bool {
    (text.ends_with('0') && text.contains('.') || text.contains(['e', 'E']))
        && text.parse::<f64>().is_ok()
}

/// Removes what a name has around it at the start of a second file.
fn bare(text: &str) -> &str {
    text.trim_start_matches('\u{feff}').trim().trim_matches('"')
}

fn swallowed(record: &Record) -> String {
    format!(
        "a quote that opens here closes on line {}, but each of these lines can be a row\n\
         Hint: use --quote none if quotes are ordinary characters, or --quote '\"' if they \
         enclose cells",
        record.line + record.breaks()
    )
}

fn count(record: &Record, expected: usize) -> String {
    let hint = if record.raw.starts_with('#') {
        format!("if the line is a comment, --omit-lines {} leaves it out", record.line)
    } else if expected == 1 {
        "--delimiter none reads whole lines, and --skip-lines leaves out a title".into()
    } else {
        "a text with a separator needs quotes; without a header, --columns names the cells".into()
    };
    let found = plural(record.cells.spans.len(), "cell");
    format!("{found} where {expected} are expected\nHint: {hint}")
}

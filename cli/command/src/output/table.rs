//! Prints results as aligned tables.

use super::{Heading, escape};
use comfy_table::{
    CellAlignment, ColumnConstraint, ContentArrangement, ContentLineStyle, LineStyle, Table,
    TableStyle, Width,
};
use sql::{Type, Value};
use std::io::{self, Write};
use std::ops::Range;
use unicode_width::{UnicodeWidthChar, UnicodeWidthStr};

/// The table style: no borders, a line below the header, and a bar between columns.
const STYLE: TableStyle = TableStyle::new()
    .header_lines(ContentLineStyle::none().junction('|'))
    .header_separator(LineStyle::none().fill('-').junction('+'))
    .content_lines(ContentLineStyle::none().junction('|'));

/// Stands for the columns that are left out, and for the end of a shortened value.
pub const GAP: &str = "…";
/// No value is shortened to fewer characters.
const SHORTEST: usize = 12;
/// A column takes this many characters for its bar and two spaces.
const MARGIN: usize = 3;

/// How a table fits the terminal.
#[derive(Clone)]
pub struct Fit {
    /// The columns in the middle that are left out.
    pub hidden: Range<usize>,
    /// The most characters of a text, if one of a visible column is longer.
    pub text_width: Option<usize>,
}

impl Fit {
    pub const WHOLE: Fit = Fit { hidden: 0..0, text_width: None };

    pub fn is_whole(&self) -> bool {
        self.hidden.is_empty() && self.text_width.is_none()
    }
}

/// Prints a page of rows, preceded by the header on the first page. `widths` holds the column
/// widths from earlier pages, and grows if this page needs more room. `null` is the string shown
/// for NULL.
pub fn write_page(
    out: &mut dyn Write,
    headings: &[Heading],
    rows: &[Vec<Value>],
    widths: &mut Vec<u16>,
    null: &str,
    text_width: Option<usize>,
) -> io::Result<()> {
    if headings.is_empty() {
        return Ok(());
    }
    let is_first = widths.is_empty();
    let mut table = Table::new();
    table.load_style(STYLE).set_content_arrangement(ContentArrangement::Disabled);
    if is_first {
        table.set_header(headings.iter().map(|heading| escape(&heading.name).into_owned()));
        widths.resize(headings.len(), 0);
    }
    for row in rows {
        let cells = row.iter().zip(headings);
        table.add_row(cells.map(|(value, heading)| {
            shortened(text(value, null), limit(heading, text_width.unwrap_or(usize::MAX)))
        }));
    }
    let contents = table.column_max_content_widths();
    for (index, heading) in headings.iter().enumerate() {
        widths[index] = widths[index].max(contents.get(index).copied().unwrap_or(0));
        let Some(column) = table.column_mut(index) else { continue };
        if heading.is_number() {
            column.set_cell_alignment(CellAlignment::Right);
        }
        // In comfy-table, a cell's width includes the space on either side.
        let width = Width::Fixed(widths[index].saturating_add(2));
        column.set_constraint(ColumnConstraint::LowerBoundary(width));
    }
    for line in table.lines() {
        writeln!(out, "{}", line.trim_end())?;
    }
    Ok(())
}

/// Shortens long texts, and leaves out columns only if that is not enough. Returns `None` if a line
/// for each value suits the result better.
pub fn fit(headings: &[Heading], rows: &[Vec<Value>], null: &str, available: usize) -> Option<Fit> {
    let whole = widths(headings, rows, null);
    if whole.iter().sum::<usize>() <= available {
        return Some(Fit::WHOLE);
    }
    if headings.len() == 1 {
        return None;
    }
    let within = |text_width: usize| -> Vec<usize> {
        let limits = headings.iter().map(|heading| limit(heading, text_width));
        limits.zip(&whole).map(|(limit, width)| limit.min(width - MARGIN) + MARGIN).collect()
    };
    let hidden = hidden(&within(SHORTEST), available)?;
    let gap = if hidden.is_empty() { 0 } else { GAP.width() + MARGIN };
    let visible = |widths: &[usize]| -> usize {
        widths[..hidden.start].iter().chain(&widths[hidden.end..]).sum::<usize>() + gap
    };
    let fitting = (SHORTEST..=available).take_while(|width| visible(&within(*width)) <= available);
    let text_width = fitting.last().filter(|_| visible(&whole) > available);
    Some(Fit { hidden, text_width })
}

/// The most characters of a column's values. Numbers and times stay whole.
fn limit(heading: &Heading, text_width: usize) -> usize {
    match heading.data_type {
        Type::String(_) | Type::Bytes(_) | Type::Json | Type::Array(_) | Type::Struct => {
            text_width.max(escape(&heading.name).width())
        }
        _ => usize::MAX,
    }
}

fn shortened(text: String, limit: usize) -> String {
    if text.len() <= limit || text.width() <= limit {
        return text;
    }
    let mut width = GAP.width();
    let fits = |letter: &char| {
        width += letter.width().unwrap_or(0);
        width <= limit
    };
    text.chars().take_while(fits).chain(GAP.chars()).collect()
}

/// Returns the characters that each column takes, with its margin.
fn widths(headings: &[Heading], rows: &[Vec<Value>], null: &str) -> Vec<usize> {
    let widths = headings.iter().enumerate().map(|(column, heading)| {
        let cells = rows.iter().filter_map(|row| Some(text(row.get(column)?, null).width()));
        cells.max().unwrap_or(0).max(escape(&heading.name).width())
    });
    widths.map(|width| width + MARGIN).collect()
}

/// Returns the columns in the middle that do not fit the `available` width. Returns `None` if not
/// even the first and the last column fit.
fn hidden(widths: &[usize], available: usize) -> Option<Range<usize>> {
    if widths.iter().sum::<usize>() <= available {
        return Some(0..0);
    }
    let mut hidden = 1..widths.len() - 1;
    let mut left = available.checked_sub(widths[0] + widths[hidden.end] + GAP.width() + MARGIN)?;
    loop {
        let before = hidden.len();
        if hidden.len() > 1 && widths[hidden.start] <= left {
            left -= widths[hidden.start];
            hidden.start += 1;
        }
        if hidden.len() > 1 && widths[hidden.end - 1] <= left {
            hidden.end -= 1;
            left -= widths[hidden.end];
        }
        if hidden.len() == before {
            return Some(hidden);
        }
    }
}

fn text(value: &Value, null: &str) -> String {
    if value.is_null() { null.to_owned() } else { escape(&value.to_string()).into_owned() }
}

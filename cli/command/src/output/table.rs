//! Prints results as aligned tables.

use super::{Heading, escape};
use comfy_table::{
    CellAlignment, ColumnConstraint, ContentArrangement, ContentLineStyle, LineStyle, Table,
    TableStyle, Width,
};
use sql::Value;
use std::io::{self, Write};
use std::ops::Range;
use unicode_width::UnicodeWidthStr;

/// The table style: no borders, a line below the header, and a bar between columns.
const STYLE: TableStyle = TableStyle::new()
    .header_lines(ContentLineStyle::none().junction('|'))
    .header_separator(LineStyle::none().fill('-').junction('+'))
    .content_lines(ContentLineStyle::none().junction('|'));

/// Stands for the columns that are left out.
pub const GAP: &str = "…";

/// Prints a page of rows, preceded by the header on the first page. `widths` holds the column
/// widths from earlier pages, and grows if this page needs more room. `null` is the string shown
/// for NULL.
pub fn write_page(
    out: &mut dyn Write,
    headings: &[Heading],
    rows: &[Vec<Value>],
    widths: &mut Vec<u16>,
    null: &str,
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
        table.add_row(row.iter().map(|value| text(value, null)));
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

/// Returns the characters that each column takes, with its bar and two spaces.
pub fn widths(headings: &[Heading], rows: &[Vec<Value>], null: &str) -> Vec<usize> {
    let widths = headings.iter().enumerate().map(|(column, heading)| {
        let cells = rows.iter().filter_map(|row| Some(text(row.get(column)?, null).width()));
        cells.max().unwrap_or(0).max(escape(&heading.name).width())
    });
    widths.map(|width| width + 3).collect()
}

/// Returns the columns in the middle that do not fit the `available` width. Returns `None` if not
/// even the first and the last column fit.
pub fn hidden(widths: &[usize], available: usize) -> Option<Range<usize>> {
    if widths.iter().sum::<usize>() <= available {
        return Some(0..0);
    }
    let mut hidden = 1..widths.len() - 1;
    let mut left = available.checked_sub(widths[0] + widths[hidden.end] + GAP.width() + 3)?;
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

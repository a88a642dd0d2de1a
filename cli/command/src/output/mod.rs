//! Prints results as aligned tables, CSV, TSV, JSON, Markdown, INSERT statements, Parquet or xlsx.
//!
//! | format | a row | NULL | other values |
//! |---|---|---|---|
//! | `table` | a line with aligned columns | `NULL` | [`sql::Value`], control characters escaped |
//! | `csv` | a line below a header | an empty cell | an empty string is `""` |
//! | `tsv` | the same, with tabs | an empty cell | the same |
//! | `spreadsheet` | as in CSV | an empty cell | an apostrophe before text that looks like a formula |
//! | `json` | an object on one line | `null` | JSON values; NUMERIC, BYTES, dates … as strings |
//! | `markdown` | a line with a bar between cells | `NULL` | as in a table, Markdown's characters escaped |
//! | `insert` | a line in an INSERT statement | `NULL` | literals |
//! | `parquet` | part of a row group | null | the nearest Parquet type |
//! | `xlsx` | a row of one sheet | an empty cell | numbers, booleans and dates, or else text |
//!
//! CSV, JSON and Markdown rows are printed as they arrive. An INSERT statement is printed once it
//! is complete. A table is printed in pages of [`PAGE_ROWS`] rows, because the column widths depend
//! on the values in the page. A column never gets narrower from one page to the next. A table that
//! is too wide shortens long texts, and then leaves out columns in its middle.
//! In the [vertical layout](Vertical), each value has
//! its own line.
//!
//! Messages can quote stored text, so [`print_line`] and [`print_message`] escape all that they print.
//! [`stdout`] does so for any format, if it leads to a terminal.

pub mod changes;
mod csv;
mod escape;
mod inserts;
mod json;
mod markdown;
mod parquet;
pub mod progress;
mod style;
mod table;
mod vertical;
mod workbook;

pub use workbook::{EMPTY_TEXT_FORMULA, NULL_ROW_FORMULA};

use self::parquet::Parquet;
use crate::exit::Exit;
use csv::Reader;
pub use csv::{check_lines_are_no_rows, check_no_formula, check_not_empty};
use escape::escape_message;
pub use escape::{Inert, escape, escape_json, stdout};
use inserts::Inserts;
use sql::{Row, Type, Value};
use std::fmt;
use std::io::{self, Write};
pub use style::{Format, RowFormat, Style, Vertical, dialect_named};
use table::Fit;
use workbook::Workbook;

/// A result column.
#[derive(Clone, Debug)]
pub struct Heading {
    /// The column name.
    pub name: String,
    /// The type of its values.
    pub data_type: Type,
    /// That type in PostgreSQL's dialect, if `data_type` does not imply it.
    pub declared: Option<sql::postgres::Declared>,
}

impl Heading {
    /// Creates a column heading with the given name and type.
    pub fn new(name: impl Into<String>, data_type: Type) -> Heading {
        Heading { name: name.into(), data_type, declared: None }
    }

    /// Whether values are right-aligned.
    fn is_number(&self) -> bool {
        matches!(self.data_type, Type::Int64 | Type::Float64 | Type::Float32 | Type::Numeric)
    }
}

/// Number of table rows that are aligned together.
pub const PAGE_ROWS: usize = 1_000;

/// Prints a line to standard output. Exits the process if the output is closed.
pub fn print_line(text: fmt::Arguments<'_>) {
    if let Err(error) = writeln!(io::stdout(), "{}", escape_message(&text.to_string())) {
        crate::temporary::exit(Exit::from(error).print().into());
    }
}

/// Prints a line to standard error. A failure is ignored, because there is no place to report it.
pub fn print_message(text: fmt::Arguments<'_>) {
    let _ = writeln!(io::stderr(), "{}", escape_message(&text.to_string()));
}

/// How a table is arranged.
#[derive(Clone)]
enum Layout {
    /// A line for each row.
    Rows(Fit),
    /// A line for each value.
    Vertical,
}

/// Prints one result.
pub struct Printer<'w> {
    out: &'w mut (dyn Write + Send),
    style: Style,
    headings: Vec<Heading>,
    /// `None` until the width of the first page is known.
    layout: Option<Layout>,
    /// Table rows that have not been printed yet.
    page: Vec<Row>,
    /// The table's column widths so far.
    widths: Vec<u16>,
    inserts: Inserts,
    parquet: Option<Parquet>,
    workbook: Option<Workbook>,
    rows: u64,
}

impl<'w> Printer<'w> {
    /// Creates a printer. For CSV and Markdown, also prints the header.
    ///
    /// # Errors
    /// The output cannot be written.
    pub fn new(
        out: &'w mut (dyn Write + Send),
        style: impl Into<Style>,
        headings: Vec<Heading>,
    ) -> io::Result<Self> {
        let style = style.into();
        let needs_names = matches!(style.format, RowFormat::Json | RowFormat::Parquet);
        let headings = if needs_names { json::distinct(headings) } else { headings };
        let (mut parquet, mut workbook) = (None, None);
        if style.is_implied && style.format != RowFormat::Xlsx {
            headings
                .iter()
                .try_for_each(|of| check_no_formula(&of.name[..].into(), &of.name, 0))?;
        }
        match style.format {
            RowFormat::Csv => csv::write_header(out, &headings, Reader::Exact)?,
            RowFormat::Spreadsheet => csv::write_header(out, &headings, Reader::Spreadsheet)?,
            RowFormat::Tsv => csv::write_header(out, &headings, Reader::Tabs)?,
            RowFormat::Xlsx => workbook = Some(Workbook::new(&headings)?),
            RowFormat::Markdown => markdown::write_header(out, &headings)?,
            RowFormat::Parquet => parquet = Some(Parquet::new(&headings)),
            RowFormat::Table | RowFormat::Json | RowFormat::Insert => {}
        }
        let layout = match style.vertical {
            Vertical::Off => Some(Layout::Rows(Fit::WHOLE)),
            Vertical::On => Some(Layout::Vertical),
            Vertical::Auto => None,
        };
        let inserts = Inserts::new(&style, &headings);
        let page = Vec::new();
        let widths = Vec::new();
        Ok(Printer {
            out,
            style,
            headings,
            layout,
            page,
            widths,
            inserts,
            parquet,
            workbook,
            rows: 0,
        })
    }

    /// Prints a row or, for a table, adds it to the current page.
    ///
    /// # Errors
    /// The output cannot be written.
    pub fn row(&mut self, row: Row) -> io::Result<()> {
        self.rows += 1;
        if self.style.format == RowFormat::Xlsx {
            workbook::check_is_no_header(&row, &self.headings, self.rows)?;
        }
        if self.style.is_implied {
            if self.style.format == RowFormat::Xlsx {
                workbook::check_no_formula(&row, self.rows)?;
            } else {
                check_not_empty(&row, self.rows)?;
                if self.style.format == RowFormat::Tsv {
                    check_lines_are_no_rows(&row, self.rows)?;
                }
                let mut cells = row.iter().zip(&self.headings);
                cells.try_for_each(|(value, of)| check_no_formula(value, &of.name, self.rows))?;
            }
        }
        match self.style.format {
            RowFormat::Csv => csv::write_row(self.out, &row, &self.headings, Reader::Exact),
            RowFormat::Spreadsheet => {
                csv::write_row(self.out, &row, &self.headings, Reader::Spreadsheet)
            }
            RowFormat::Tsv => csv::write_row(self.out, &row, &self.headings, Reader::Tabs),
            RowFormat::Xlsx => self.workbook.as_mut().map_or(Ok(()), |file| file.row(&row)),
            RowFormat::Json => json::write_row(self.out, &self.headings, &row),
            RowFormat::Markdown => markdown::write_row(self.out, &row, &self.style.null),
            RowFormat::Insert => self.inserts.row(self.out, &row),
            RowFormat::Parquet => {
                self.parquet.as_mut().map_or(Ok(()), |file| file.row(self.out, row))
            }
            RowFormat::Table => {
                self.page.push(row);
                if self.page.len() == PAGE_ROWS { self.write_page() } else { Ok(()) }
            }
        }
    }

    /// Prints the remaining rows, and returns the total row count.
    ///
    /// # Errors
    /// The output cannot be written.
    pub fn end(mut self) -> io::Result<u64> {
        let nothing_printed = self.widths.is_empty();
        if self.style.format == RowFormat::Table && (nothing_printed || !self.page.is_empty()) {
            self.write_page()?;
        }
        if let Some(Layout::Rows(fit)) = &self.layout
            && !fit.is_whole()
        {
            let all = self.headings.len();
            let shown = match fit.hidden.len() {
                0 => "long values are shortened".to_owned(),
                hidden => format!("{} of {all} columns", all - hidden),
            };
            writeln!(self.out, "({shown}; \\G shows all)")?;
        }
        if let Some(workbook) = self.workbook {
            workbook.end(self.out)?;
        }
        if let Some(parquet) = self.parquet {
            parquet.end(self.out)?;
        }
        self.inserts.end(self.out)?;
        self.out.flush()?;
        Ok(self.rows)
    }

    fn write_page(&mut self) -> io::Result<()> {
        let null = &self.style.null;
        let layout = self.layout.get_or_insert_with(|| {
            table::fit(&self.headings, &self.page, null, self.style.width.unwrap_or(usize::MAX))
                .filter(|fit| fit.is_whole() || self.style.hides_columns)
                .map_or(Layout::Vertical, Layout::Rows)
        });
        match layout {
            // An empty result is printed as a table with only its header.
            Layout::Vertical if self.rows > 0 => {
                let first = self.rows - self.page.len() as u64 + 1;
                for (row, number) in self.page.iter().zip(first..) {
                    vertical::write_row(self.out, &self.headings, row, number, null)?;
                }
            }
            Layout::Vertical => {
                table::write_page(self.out, &self.headings, &[], &mut self.widths, null, None)?;
            }
            Layout::Rows(Fit { hidden, text_width }) => {
                let mut headings = self.headings.clone();
                if hidden.start < hidden.end {
                    headings.splice(hidden.clone(), [Heading::new(table::GAP, Type::String(None))]);
                    for row in &mut self.page {
                        row.splice(hidden.clone(), [Value::from(table::GAP)]);
                    }
                }
                let widths = &mut self.widths;
                table::write_page(self.out, &headings, &self.page, widths, null, *text_width)?;
            }
        }
        self.page.clear();
        Ok(())
    }
}

/// A count with its noun: `1 row`, `2 rows`.
pub fn plural(count: impl fmt::Display, noun: &str) -> String {
    let count = count.to_string();
    format!("{count} {noun}{}", if count == "1" { "" } else { "s" })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn print(style: impl Into<Style>, rows: Vec<Row>) -> String {
        let mut out = Vec::new();
        let headings =
            vec![Heading::new("name", Type::String(None)), Heading::new("n", Type::Int64)];
        let mut printer = Printer::new(&mut out, style, headings).unwrap();
        for row in rows {
            printer.row(row).unwrap();
        }
        printer.end().unwrap();
        String::from_utf8(out).unwrap()
    }

    fn rows() -> Vec<Row> {
        vec![
            vec!["a, \"b\"\n".into(), 7.into()],
            vec!["".into(), Value::Null],
            vec![Value::Null, 1_000.into()],
        ]
    }

    #[test]
    fn tables_are_aligned() {
        let expected = [
            " name     |    n",
            "----------+------",
            " a, \"b\"\\n |    7",
            "          | NULL",
            " NULL     | 1000",
            "",
        ];
        assert_eq!(print(Format::Table, rows()), expected.join("\n"));
        assert_eq!(print(Format::Table, vec![]), " name | n\n------+---\n");
    }

    #[test]
    fn long_tables_have_one_header() {
        let many: Vec<Row> = (0..2_500).map(|n| vec!["x".into(), i64::from(n).into()]).collect();
        let text = print(Format::Table, many);
        assert_eq!(text.lines().count(), 2_502);
        assert_eq!(text.matches("name").count(), 1);
    }

    #[test]
    fn csv_tells_null_from_an_empty_text() {
        assert_eq!(print(Format::Csv, rows()), "name,n\n\"a, \"\"b\"\"\n\",7\n\"\",\n,1000\n");
    }

    #[test]
    fn markdown_escapes_what_would_end_a_cell() {
        let mut all = rows();
        all.push(vec!["a|b<i>\\".into(), Value::Null]);
        let expected = [
            "| name | n |",
            "| --- | --: |",
            "| a, \"b\" | 7 |",
            "|  | NULL |",
            "| NULL | 1000 |",
            "| a\\|b&lt;i>\\\\ | NULL |",
            "",
        ];
        assert_eq!(print(RowFormat::Markdown, all), expected.join("\n"));
    }

    /// The line that a format prints for a row with this value and the number -1.
    fn line(format: RowFormat, value: impl Into<Value>) -> String {
        let header = print(format, vec![]);
        print(format, vec![vec![value.into(), (-1).into()]])[header.len()..].trim_end().to_owned()
    }

    #[test]
    fn markdown_keeps_links_images_and_html_as_text() {
        for (text, cell) in [
            ("[a](b) ![c](d) [e][f]", r"\[a\](b) !\[c\](d) \[e\]\[f\]"),
            (r"\[a](b)", r"\\\[a\](b)"),
            ("<img src=x> &lt;", "&lt;img src=x> &amp;lt;"),
            ("https://a.test WWW.a.test me@a.test", r"https\://a.test WWW\.a.test me\@a.test"),
            ("`a` *b* ~c~ _d_", r"\`a\` \*b\* \~c\~ \_d\_"),
            ("first_name, 12:30, é1.5", "first_name, 12:30, é1.5"),
        ] {
            assert_eq!(line(RowFormat::Markdown, text), format!("| {cell} | -1 |"));
        }
    }

    #[test]
    fn only_the_format_for_spreadsheets_disarms_formulas() {
        for formula in ["=1+1", "+1", "-1", "@SUM(A1)", " =1", "\u{0}=1", "＝1"] {
            assert_eq!(line(RowFormat::Csv, formula), format!("{formula},-1"));
            assert_eq!(line(RowFormat::Spreadsheet, formula), format!("'{formula},-1"));
        }
        for (value, cell) in [
            (Value::from("a=1"), "a=1"),
            ("a;=1".into(), "\"a;=1\""),
            ("\t=1".into(), "\"'\t=1\""),
            (Value::Float64(-1.5), "-1.5"),
            (Value::Numeric(-2_500_000_000), "-2.5"),
            (Value::Float64(f64::NEG_INFINITY), "'-inf"),
        ] {
            assert_eq!(line(RowFormat::Spreadsheet, value), format!("{cell},-1"));
        }
        let mut out = Vec::new();
        Printer::new(&mut out, RowFormat::Spreadsheet, vec![Heading::new("=a", Type::Int64)])
            .unwrap();
        assert_eq!(out, b"'=a\n");
    }

    #[test]
    fn rows_become_one_insert_statement() {
        let style = Style { table: "my table".into(), ..RowFormat::Insert.into() };
        let expected = "INSERT INTO `my table` (name, n) VALUES\n  ('a, \"b\"\\n', 7),\n  ('', NULL),\n  \
                      (NULL, 1000);\n";
        assert_eq!(print(style.clone(), rows()), expected);
        assert_eq!(print(style, vec![]), "");
    }

    #[test]
    fn a_table_that_is_too_wide_is_turned() {
        let style = Style {
            vertical: Vertical::Auto,
            width: Some(16),
            null: "-".into(),
            ..Format::Table.into()
        };
        let short = vec![vec!["ab".into(), Value::Null]];
        assert_eq!(print(style.clone(), short), " name | n\n------+---\n ab   | -\n");
        let long =
            vec![vec!["two lines,\nwith a \t tab".into(), Value::Null], vec!["b".into(), 2.into()]];
        let expected = [
            "-[ 1 ]--------------",
            "name | two lines,",
            "     | with a \\t tab",
            "n    | -",
            "-[ 2 ]--------------",
            "name | b",
            "n    | 2",
            "",
        ];
        assert_eq!(print(style.clone(), long), expected.join("\n"));
        assert_eq!(
            print(Style { vertical: Vertical::On, ..style }, vec![]),
            " name | n\n------+---\n"
        );
    }

    #[test]
    fn a_long_text_is_shortened_before_a_column_is_left_out() {
        let style = Style { vertical: Vertical::Auto, width: Some(24), ..Format::Table.into() };
        let rows =
            vec![vec!["x".repeat(40).into(), 1.into()], vec!["界".repeat(9).into(), 22.into()]];
        let expected = [
            " name             |  n",
            "------------------+----",
            " xxxxxxxxxxxxxxx… |  1",
            " 界界界界界界界…  | 22",
            "(long values are shortened; \\G shows all)",
            "",
        ];
        assert_eq!(print(style, rows), expected.join("\n"));
    }

    #[test]
    fn tsv_keeps_every_text() {
        let text = print(RowFormat::Tsv, rows());
        assert_eq!(text, "name\tn\n\"a, \"\"b\"\"\n\"\t7\n\"\"\t\n\t1000\n");
        for (text, cell) in [("=1+1", "=1+1"), ("a\t=1", "\"a\t=1\""), ("a, b", "a, b")] {
            assert_eq!(line(RowFormat::Tsv, text), format!("{cell}\t-1"));
        }
    }

    #[test]
    fn a_wide_table_leaves_out_its_middle() {
        let style = Style { vertical: Vertical::Auto, width: Some(26), ..Format::Table.into() };
        let headings =
            ["aaa", "bbb", "ccc", "ddd", "eee"].map(|name| Heading::new(name, Type::Int64));
        let mut out = Vec::new();
        let mut printer = Printer::new(&mut out, style, headings.into()).unwrap();
        printer.row((1..=5).map(Value::Int64).collect()).unwrap();
        printer.end().unwrap();
        let expected = " aaa | bbb | … | eee\n-----+-----+---+-----\n   1 |   2 | … |   5\n\
                        (3 of 5 columns; \\G shows all)\n";
        assert_eq!(String::from_utf8(out).unwrap(), expected);
    }

    #[test]
    fn json_is_one_object_a_line() {
        let expected = "{\"name\":\"a, \\\"b\\\"\\n\",\"n\":7}\n\
                      {\"name\":\"\",\"n\":null}\n\
                      {\"name\":null,\"n\":1000}\n";
        assert_eq!(print(Format::Json, rows()), expected);
    }

    #[test]
    fn json_has_arrays_and_documents_as_such() {
        let line = |value: Value| {
            let mut out = Vec::new();
            json::write_row(&mut out, &[Heading::new("v", Type::Json)], &[value]).unwrap();
            String::from_utf8(out).unwrap()
        };
        let tags = Value::Array(vec!["a".into(), Value::Null]);
        assert_eq!(line(tags), "{\"v\":[\"a\",null]}\n");
        assert_eq!(line(Value::Json("{\"a\":1}".into())), "{\"v\":{\"a\":1}}\n");
        assert_eq!(line(Value::Json("\"x\"".into())), "{\"v\":\"\\\"x\\\"\"}\n");
        assert_eq!(line(Value::Numeric(12_500_000_000)), "{\"v\":\"12.5\"}\n");
        assert_eq!(line(Value::Float32(0.1)), "{\"v\":0.1}\n");
    }

    #[test]
    fn no_two_columns_of_an_object_share_a_name() {
        let headings = ["a", "b", "a", "a_2", "a"].map(|name| Heading::new(name, Type::Int64));
        let names = json::distinct(headings.into()).into_iter().map(|heading| heading.name);
        assert_eq!(names.collect::<Vec<_>>(), ["a", "b", "a_2", "a_2_2", "a_3"]);
    }
}

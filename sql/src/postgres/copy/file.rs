//! The formats of `COPY`, for a client that reads and writes the file itself.

use super::decode::Decoder;
use super::{CopyLoad, Destination, PART_ROWS, check_named, encode, is_named};
use crate::Session;
use crate::parser::Name;
use language::postgres::parse::{Command, Copy, CopyFormat, CopyOptions, parse};
use language::syntax::Ast;
use scalar::postgres::text;
use scalar::{Context, Datum};
use tables::{Error, Field, Result, Value};

/// The options of a file in the format `text` or `csv`.
#[derive(Clone, Debug)]
pub struct CopyFile(CopyOptions);

/// Whether each cell of a row has the name of a column.
fn is_like_header(names: &[&str], cells: &[Option<String>]) -> bool {
    let is_name = |text: &String| names.iter().any(|name| name.eq_ignore_ascii_case(text.trim()));
    cells.iter().all(|cell| cell.as_ref().is_some_and(is_name))
}

/// Whether a text begins as a byte-order mark does, or as the line in which Excel names a separator.
fn is_mark_of_file(text: &str) -> bool {
    text.starts_with('\u{feff}')
        || text.get(..4).is_some_and(|start| start.eq_ignore_ascii_case("sep="))
}

impl CopyFile {
    /// Reads what follows the file in PostgreSQL's `COPY`, such as `csv header`.
    ///
    /// # Errors
    /// The options are invalid, or ask for the format `binary`.
    pub fn parse(options: &str) -> Result<CopyFile> {
        let (ast, _) =
            parse(&format!("COPY t TO stdout {options}")).map_err(Error::without_position)?;
        match &ast {
            Ast::Postgres(command)
                if let Command::Copy(Copy::To { options, .. }) = &**command
                    && options.format != CopyFormat::Binary =>
            {
                Ok(CopyFile(options.clone()))
            }
            _ => Err(Error::unsupported("the format binary needs psql")),
        }
    }

    /// Whether the format is `text`, which is the default.
    pub fn is_text(&self) -> bool {
        self.0.format == CopyFormat::Text
    }

    /// Whether the format is CSV with tabs.
    pub fn has_quotes_and_tabs(&self) -> bool {
        !self.is_text() && self.0.delimiter == b'\t'
    }

    /// Whether NULL is written as an empty cell.
    pub fn has_empty_nulls(&self) -> bool {
        self.0.null.is_empty()
    }

    /// Whether a cell needs quotes in a header, in a single column, or in a blank row. An import
    /// detects the layout, so it could divide such a cell, or skip its row as empty.
    pub fn is_misread_bare(text: &str) -> bool {
        text.trim().is_empty() || text.contains([',', ';', '|', '\t']) || is_mark_of_file(text)
    }

    /// Appends the header, if the file has one. See [`write_row`](Self::write_row) for `is_guarded`.
    pub fn write_header(&self, to: &mut Vec<u8>, columns: &[Field], is_guarded: bool) {
        if self.0.has_header {
            let names = columns.iter().map(|column| &column.name);
            let cells =
                names.map(|name| (Some(name.clone()), is_guarded && Self::is_misread_bare(name)));
            encode::line(to, cells, &self.0);
        }
    }

    /// Which cells of a row get quotes that CSV does not require, so that an import reads the row as it
    /// is. `names` are those in the header, if the file has one.
    pub fn extra_quotes(names: &[&str], cells: &[Option<String>], separator: char) -> Vec<bool> {
        let texts = || cells.iter().map(|cell| cell.as_deref().unwrap_or_default());
        // Without a header, every row shows the separator, and whether spaces follow it.
        if names.is_empty() {
            return texts()
                .map(|text| Self::is_misread_bare(text) || text.starts_with(' '))
                .collect();
        }
        let begins_oddly = texts().next().is_some_and(is_mark_of_file);
        if begins_oddly || cells.len() == 1 || texts().all(|text| text.trim().is_empty()) {
            return texts().map(Self::is_misread_bare).collect();
        }
        if !is_like_header(names, cells) {
            return Vec::new();
        }
        // The row has the quotes of the header, except in one cell.
        let needs_quotes = |text: &str| text.contains([separator, '"', '\n', '\r']);
        let quotes = names.iter().map(|name| needs_quotes(name) || Self::is_misread_bare(name));
        let mut quotes = Vec::from_iter(quotes);
        if let Some(free) = texts().position(|text| !needs_quotes(text)) {
            quotes[free] ^= true;
        }
        quotes
    }

    /// Appends a row whose values are texts already. If the file `is_guarded`, cells get
    /// [extra quotes](Self::extra_quotes). Otherwise it has the bytes that PostgreSQL writes, except that
    /// a row which looks like the header has quotes around its first cell.
    pub fn write_row(
        &self,
        to: &mut Vec<u8>,
        columns: &[Field],
        texts: Vec<Option<String>>,
        is_guarded: bool,
    ) {
        let names = columns.iter().filter(|_| self.0.has_header).map(|column| &column.name[..]);
        let names = Vec::from_iter(names);
        let extra = if is_guarded {
            Self::extra_quotes(&names, &texts, self.0.delimiter.into())
        } else {
            vec![texts.len() > 1 && is_like_header(&names, &texts)]
        };
        let cells = texts.into_iter().zip(columns).enumerate().map(|(index, (text, column))| {
            (text, extra.get(index) == Some(&true) || is_named(&self.0.force_quote, &column.name))
        });
        encode::line(to, cells, &self.0);
    }

    /// A value as PostgreSQL writes it, with times in UTC.
    ///
    /// # Errors
    /// The value has no text, or has nanoseconds.
    pub fn text(value: &Value, column: &Field) -> Result<String> {
        super::check_micros(value, &column.name)?;
        text::show(&Datum::from(value), &scalar::Type::of_field(column), None)
    }

    /// Inserts the rows of a file in the open transaction of a session, and returns their number.
    /// `next` gives the bytes, and `None` after the last ones.
    ///
    /// # Errors
    /// The file is malformed, or a row is refused. Earlier rows stay in the transaction.
    pub async fn load(
        &self,
        session: &mut Session,
        table: &str,
        columns: &[String],
        mut next: impl FnMut() -> Result<Option<Vec<u8>>> + Send,
    ) -> Result<u64> {
        let catalog = session.catalog().await;
        let name = |text: &String| Name { text: text.clone(), position: None };
        let columns = Vec::from_iter(columns.iter().map(name));
        let listed = Some(&columns[..]).filter(|names| !names.is_empty());
        let table = catalog.table(table)?;
        let (to, load) = (
            Destination::new(catalog.dialect, table, listed)?,
            CopyLoad::new(session, &catalog, table),
        );
        check_named(&self.0, &to.names)?;
        let now = session.database().engine.ambient.now();
        let (mut decoder, mut count, mut is_at_end) = (Decoder::new(&self.0, &to.names), 0, false);
        while !is_at_end {
            let data = next()?;
            is_at_end = data.is_none();
            decoder.push(data.as_deref());
            let mut rows = Vec::new();
            let mut read = || {
                let context = Context::new(None, now, 0);
                while let Some(fields) = decoder.next()? {
                    rows.push(to.row(fields, false, &context)?);
                }
                Ok(())
            };
            read().map_err(|error: Error| {
                let row = count + rows.len() as u64 + 1;
                Error::new(error.code(), format!("row {row}: {}", error.message()))
            })?;
            for part in rows.chunks(PART_ROWS) {
                load.write(session, &to.part(part)).await?;
            }
            count += rows.len() as u64;
        }
        load.finish(session).await?;
        Ok(count)
    }
}

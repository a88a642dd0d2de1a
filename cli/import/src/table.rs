//! Files as a table of a query. The converted rows wait in a temporary file, in pages.

use crate::Headings;
use crate::batches::{Batches, FileRow, RowReader};
use crate::columns::Omitted;
use crate::create::{self, Converted, Design, Request, Source};
use crate::file::document::Document;
use crate::file::rows::ReadError;
use crate::pattern;
use crate::spool::Cut;
use command::output::plural;
use sql::FileTable;
use sql::{Error, Field, Row, Type, Value};
use std::fs::File;
use std::io::Write;
use std::ops::Range;
use std::os::unix::fs::FileExt;
use std::path::Path;

const PAGE_ROWS: usize = 1_000;
const PAGE_BYTES: usize = 1 << 20;

#[derive(Debug)]
pub struct Table {
    name: String,
    columns: Vec<Field>,
    file: File,
    /// The bytes of each page in `file`.
    pages: Vec<Range<u64>>,
    rows: usize,
}

impl Table {
    /// Reads a file as `meridian sql FILE` does, or all files that match a pattern. Also returns the
    /// lines that describe them, each with its file.
    pub fn read(name: &str, headings: &Headings) -> Result<(Table, Vec<String>), String> {
        let file = tempfile::tempfile().map_err(|error| format!("{name}: {error}"))?;
        let mut table =
            Table { name: name.to_owned(), columns: Vec::new(), file, pages: Vec::new(), rows: 0 };
        let Some(paths) = pattern::paths(name)? else {
            let lines =
                table.add(name, Vec::new(), headings).map_err(|error| describe(error, name))?;
            return Ok((table, lines));
        };
        let examine = |path: &String| {
            let design = design(path, Request::default()).map_err(|error| describe(error, path))?;
            let with_source = |field: Field| {
                let source = design.sources.iter().find(|source| source.name == field.name)?;
                Some((source.clone(), field.data_type))
            };
            Ok(fields(&design).filter_map(with_source).collect())
        };
        let own: Vec<Vec<(Source, Type)>> =
            paths.iter().map(examine).collect::<Result<_, String>>()?;
        table.columns = pattern::united(&own).map_err(|reason| format!("{name}: {reason}"))?;
        let mut lines = vec![format!("{name}: {}", plural(paths.len(), "file"))];
        for (path, own) in paths.iter().zip(&own) {
            let find = |name: &str| own.iter().find(|(source, _)| source.name == name);
            let differs =
                |all: &&Field| find(&all.name).is_some_and(|(_, own)| *own != all.data_type);
            let types = table.columns.iter().filter(differs);
            let types = types.map(|field| (field.name.clone(), field.data_type)).collect();
            let added = table.add(path, types, headings).map_err(|error| describe(error, path))?;
            lines.extend(added.into_iter().skip(1));
            let names = table.columns.iter().map(|field| &field.name[..]);
            let lacking = Vec::from_iter(names.filter(|name| find(name).is_none())).join(", ");
            lines.extend((!lacking.is_empty()).then(|| format!("{path}: lacks {lacking}")));
        }
        Ok((table, lines))
    }

    /// Appends the rows of a file. It decides the columns if the table has none yet.
    fn add(
        &mut self,
        path: &str,
        types: Vec<(String, Type)>,
        headings: &Headings,
    ) -> Result<Vec<String>, ReadError> {
        let mut request = Request { keeps_rows: true, ..Request::default() };
        request.format.value_format.keeps_digits = !types.is_empty();
        let design = design(path, Request { types, ..request })?;
        design.sources.iter().for_each(|source| headings.add(&source.heading, &source.name));
        if self.columns.is_empty() {
            self.columns = fields(&design).collect();
        }
        let place = |own: Field| self.columns.iter().position(|field| field.name == own.name);
        let places: Vec<Option<usize>> = fields(&design).map(place).collect();
        let Design { input, remarks: guesses, converted, .. } = design;
        let (description, remarks, batches) = match converted {
            Some(Converted { rows, spool, .. }) => {
                let cut = Cut::Sorted { rows: PAGE_ROWS, bytes: PAGE_BYTES };
                (rows.description, rows.remarks, spool.start(input.columns.clone(), cut))
            }
            None => {
                let reader = RowReader::new(&input).map_err(ReadError::File)?;
                let rows = &reader.rows;
                (
                    rows.description.clone(),
                    rows.remarks.clone(),
                    reader.read_ahead(PAGE_ROWS, false),
                )
            }
        };
        self.fill(batches, &places)?;
        let lines = [vec![description], guesses, remarks.lines()].concat();
        Ok(lines.iter().map(|line| format!("{path}: {line}")).collect())
    }

    /// `places` has the position in the table for each column of the file.
    fn fill(&mut self, mut batches: Batches, places: &[Option<usize>]) -> Result<(), ReadError> {
        let width = self.columns.len();
        let complete = |FileRow { matched, values, .. }: FileRow| {
            let mut row = vec![Value::Null; width];
            for (column, value) in matched.written.iter().zip(values) {
                if let Some(Some(place)) = places.get(*column) {
                    row[*place] = value;
                }
            }
            row
        };
        while let Some(batch) = batches.blocking_recv() {
            let rows: Vec<Row> = batch?.rows.into_iter().map(complete).collect();
            let bytes = postcard::to_vec(&rows).map_err(std::io::Error::other);
            let length = bytes.and_then(|bytes| self.file.write_all(&bytes).map(|()| bytes.len()));
            let length = length.map_err(|error| {
                ReadError::File(format!("cannot keep its rows in TMPDIR: {error}"))
            })?;
            let start = self.pages.last().map_or(0, |page| page.end);
            self.pages.push(start..start + length as u64);
            self.rows += rows.len();
        }
        Ok(())
    }
}

fn design(path: &str, request: Request) -> Result<Design, ReadError> {
    let request = Request { keeps_order: true, keeps_script: true, ..request };
    let document = Document::open(Path::new(path), &request.format, Ok).map_err(ReadError::File)?;
    let design = create::design(document, &request)?;
    design.input.check_no_other_sheet(&request.format).map_err(ReadError::File)?;
    Ok(design)
}

/// The columns of a file. The number of a row is the last column, if there is one.
fn fields(design: &Design) -> impl Iterator<Item = Field> {
    let targets = design.input.columns.targets.iter();
    let targets = targets.take_while(|target| target.omitted != Omitted::RowNumber);
    targets.map(|target| Field::new(&target.name, target.data_type))
}

fn describe(error: ReadError, path: &str) -> String {
    match error {
        ReadError::File(reason) => format!("{path}: {reason}"),
        ReadError::Row(row) => row.describe(path),
    }
}

impl FileTable for Table {
    fn name(&self) -> &str {
        &self.name
    }

    fn columns(&self) -> &[Field] {
        &self.columns
    }

    fn rows(&self) -> usize {
        self.rows
    }

    fn page(&self, index: usize) -> Result<Option<Vec<Row>>, Error> {
        let Some(page) = self.pages.get(index) else { return Ok(None) };
        let lost = |reason: String| Error::internal(format!("{}: {reason}", self.name));
        let mut bytes = vec![0; (page.end - page.start) as usize];
        self.file.read_exact_at(&mut bytes, page.start).map_err(|error| lost(error.to_string()))?;
        postcard::from_bytes(&bytes).map(Some).map_err(|error| lost(error.to_string()))
    }
}

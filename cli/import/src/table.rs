//! A file as a table of a query. Its converted rows wait in a temporary file, in pages.

use crate::batches::{Batches, FileRow, RowReader};
use crate::columns::Omitted;
use crate::create::{self, Converted, Design, Request};
use crate::file::document::{Document, unreadable};
use crate::file::rows::ReadError;
use crate::spool::Cut;
use sql::internal::FileTable;
use sql::{Error, Field, Row, Value};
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
    /// Reads a file as `meridian sql FILE` does. Also returns the lines that describe it.
    pub fn read(name: &str) -> Result<(Table, Vec<String>), ReadError> {
        let request = Request {
            keeps_order: true,
            keeps_script: true,
            keeps_rows: true,
            ..Request::default()
        };
        let document =
            Document::open(Path::new(name), &request.format, Ok).map_err(ReadError::File)?;
        let Design { input, remarks: guesses, converted, .. } = create::design(document, &request)?;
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
        // The number of a row is the last column, if there is one.
        let targets = input.columns.targets.iter();
        let targets = targets.take_while(|target| target.omitted != Omitted::RowNumber);
        let mut table = Table {
            name: name.to_owned(),
            columns: targets.map(|target| Field::new(&target.name, target.data_type)).collect(),
            file: tempfile::tempfile().map_err(|error| ReadError::File(unreadable(error)))?,
            pages: Vec::new(),
            rows: 0,
        };
        table.fill(batches)?;
        Ok((table, [vec![description], guesses, remarks.lines()].concat()))
    }

    fn fill(&mut self, mut batches: Batches) -> Result<(), ReadError> {
        let width = self.columns.len();
        let complete = |FileRow { matched, values, .. }: FileRow| {
            let mut row = vec![Value::Null; width];
            let cells = matched.written.iter().zip(values).filter(|(column, _)| **column < width);
            cells.for_each(|(column, value)| row[*column] = value);
            row
        };
        while let Some(batch) = batches.blocking_recv() {
            let rows: Vec<Row> = batch?.rows.into_iter().map(complete).collect();
            let bytes = postcard::to_io(&rows, Vec::new()).map_err(std::io::Error::other);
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

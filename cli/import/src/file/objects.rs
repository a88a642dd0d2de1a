//! Rows that name their cells: JSON objects, and the rows of Parquet files.

use super::cells::Cells;
use super::rows::{Input, RawRow, ReadError, RejectedRow, Remarks};
use crate::columns::{Columns, Matched};
use sql::Type;
use std::sync::Arc;

/// A row with the name of each cell.
#[derive(Debug, Default)]
pub struct Object {
    /// The line on which the object starts, or the number of a Parquet row.
    pub line: u64,
    /// The row as a line of JSON.
    pub raw: String,
    pub names: Vec<String>,
    pub cells: Cells,
}

/// A reader of objects.
pub trait Objects: Send {
    /// Returns the next object, or `None` at the end of the file.
    fn next(&mut self) -> Result<Option<Object>, ReadError>;

    /// The columns, if the file declares them.
    fn declared(&self) -> Vec<(String, Type)> {
        Vec::new()
    }

    /// Like [`next`](Self::next), but skips invalid objects.
    fn next_valid(&mut self) -> Result<Option<Object>, String> {
        loop {
            match self.next() {
                Ok(object) => return Ok(object),
                Err(ReadError::Row(_)) => {}
                Err(ReadError::File(reason)) => return Err(reason),
            }
        }
    }
}

/// Matches the names in each object to the table's columns.
pub struct ObjectRows {
    objects: Box<dyn Objects>,
    columns: Arc<Columns>,
    /// The names in the previous object, and their columns.
    previous: Option<(Vec<String>, Arc<Matched>)>,
}

impl ObjectRows {
    /// # Errors
    /// The file declares columns that do not fit the table.
    pub fn new(objects: Box<dyn Objects>, input: &Input) -> Result<ObjectRows, String> {
        let declared = objects.declared();
        if !declared.is_empty() {
            input.columns.match_names(declared.iter().map(|(name, _)| &name[..]))?;
        }
        Ok(ObjectRows { objects, columns: input.columns.clone(), previous: None })
    }

    pub fn next(&mut self, remarks: &Remarks) -> Result<Option<RawRow>, ReadError> {
        let Some(Object { line, raw, names, cells }) = self.objects.next()? else {
            return Ok(None);
        };
        if let Some((_, matched)) = self.previous.as_ref().filter(|(known, _)| *known == names) {
            return Ok(Some(RawRow { line, raw, cells, matched: matched.clone() }));
        }
        let matched = match self.match_names(&names) {
            Ok(matched) => Arc::new(matched),
            Err(reason) => {
                return Err(ReadError::Row(RejectedRow { line, raw, column: None, reason }));
            }
        };
        if let Some(remark) = matched.remark() {
            remarks.add_once(format!("a member is {remark}"), line);
        }
        self.previous = Some((names, matched.clone()));
        Ok(Some(RawRow { line, raw, cells, matched }))
    }

    fn match_names(&self, names: &[String]) -> Result<Matched, String> {
        if names.iter().any(|name| name.trim().is_empty() && !self.columns.has(name))
            && !self.columns.skips_unknown()
        {
            return Err("a member has no name\nHint: skip it with --map '*='".into());
        }
        self.columns.match_names(names.iter().map(String::as_str))
    }
}

//! Rows that name their cells: JSON objects, and the rows of Parquet files.

use super::cells::Cells;
use super::document::Content;
use super::rows::{Input, RawRow, ReadError, RejectedRow, Remarks};
use crate::columns::Matched;
use sql::Type;
use std::collections::{HashMap, HashSet};
use std::sync::Arc;

/// The number of unknown names that can be skipped in one file.
const UNKNOWN_MAX: usize = 1_000;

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
    input: Input,
    /// The names in the previous object, and their columns.
    previous: Option<(Vec<String>, Arc<Matched>)>,
    /// For each unknown name in the file, the columns that occur in an object with it.
    companions: Option<HashMap<String, HashSet<usize>>>,
}

impl ObjectRows {
    /// # Errors
    /// The file declares columns that do not fit the table.
    pub fn new(objects: Box<dyn Objects>, input: &Input) -> Result<ObjectRows, String> {
        let declared = objects.declared();
        if !declared.is_empty() {
            input.columns.match_names(declared.iter().map(|(name, _)| &name[..]))?;
        }
        Ok(ObjectRows { objects, input: input.clone(), previous: None, companions: None })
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
        matched
            .remarks()
            .for_each(|remark| remarks.add_once(format!("a member is {remark}"), line));
        self.previous = Some((names, matched.clone()));
        Ok(Some(RawRow { line, raw, cells, matched }))
    }

    /// An object may omit members. An unknown name is no misspelling of an omitted column if
    /// another object has both.
    fn match_names(&mut self, names: &[String]) -> Result<Matched, String> {
        let columns = &self.input.columns;
        let matched = columns.find_all(names.iter().map(String::as_str))?;
        if !matched.unknown.is_empty()
            && self.companions.is_none()
            && columns.check(&matched).is_err()
        {
            self.companions = Some(companions(&self.input)?);
        }
        let is_apart = |name: &str, column: usize| {
            self.companions
                .as_ref()
                .and_then(|all| all.get(name))
                .is_some_and(|of| of.contains(&column))
        };
        columns.check_with(&matched, is_apart).map(|()| matched)
    }
}

fn companions(input: &Input) -> Result<HashMap<String, HashSet<usize>>, String> {
    let mut all: HashMap<String, HashSet<usize>> = HashMap::new();
    let Content::Objects(mut objects) = input.document.read(&input.format)?.content else {
        return Ok(all);
    };
    let mut previous = Vec::new();
    // The import itself reports the place where the file cannot be read.
    while let Ok(Some(Object { names, .. })) = objects.next_valid() {
        if names != previous
            && let Ok(matched) = input.columns.find_all(names.iter().map(String::as_str))
        {
            for name in matched.unknown {
                if all.len() < UNKNOWN_MAX || all.contains_key(&name) {
                    all.entry(name).or_default().extend(&matched.written);
                }
            }
        }
        previous = names;
    }
    Ok(all)
}

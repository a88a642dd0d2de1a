//! The files that one statement reads with `FROM 'sales.csv'`.

use import::Headings;
use sql::{Code, Error, ErrorKind};
use sql::{FileTable, Files};
use std::collections::HashMap;
use std::sync::{Arc, Mutex, PoisonError};
use tokio::runtime::Handle;
use tokio::task::block_in_place;

/// Reads each file once, so that all parts and attempts of a statement get the same rows.
pub struct StatementFiles {
    runtime: Handle,
    /// The headers of these files, and those of the tables that the shell has made from files.
    headings: [Headings; 2],
    read: Mutex<HashMap<String, sql::Result<Arc<dyn FileTable>>>>,
}

impl StatementFiles {
    pub fn new(imported: Headings) -> StatementFiles {
        let headings = [Headings::default(), imported];
        StatementFiles { runtime: Handle::current(), headings, read: Mutex::default() }
    }

    /// Adds the hints that only the owner of the files can give.
    pub fn explain(&self, error: Error) -> Error {
        let names_file = error.table().is_some_and(|name| std::path::Path::new(name).is_file());
        if error.code() == Code::UnknownTableInView && names_file {
            error.with_hint("a view cannot read a file; store its rows with CREATE TABLE … AS")
        } else if error.kind() == ErrorKind::Type && error.hint().is_none() && self.is_used() {
            error.with_hint("the types of a file are guesses; write a CAST, or load a table with \\copy TABLE from FILE")
        } else {
            error
        }
    }
}

impl Files for StatementFiles {
    fn open(&self, path: &str) -> Result<Arc<dyn FileTable>, Error> {
        let table = import::read_table(path, self.headings[0].clone());
        let load = || block_in_place(|| self.runtime.block_on(table));
        let mut read = self.read.lock().unwrap_or_else(PoisonError::into_inner);
        read.entry(path.to_owned()).or_insert_with(load).clone()
    }

    fn has(&self, path: &str) -> bool {
        import::names_files(path)
    }

    fn column_for(&self, heading: &str) -> Option<String> {
        let mut names =
            self.headings.iter().map(|of| of.names(heading)).find(|of| !of.is_empty())?;
        names.pop_first().filter(|_| names.is_empty())
    }

    fn is_used(&self) -> bool {
        !self.read.lock().unwrap_or_else(PoisonError::into_inner).is_empty()
    }
}

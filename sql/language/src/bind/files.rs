//! Binds `FROM 'sales.csv'`. Only a statement that is given [`Files`] can read one.

use super::Binder;
use super::from::{Source, marked_name};
use super::scope::Named;
use crate::googlesql::parse::is_system_schema;
use crate::googlesql::parse::suggestions::FROM_FILE;
use crate::googlesql::strict;
use engine::FileTable;
use engine::tree::{Expr, Rel};
use scalar::Type;
use sqlparser::ast;
use std::sync::Arc;
use tables::{Code, Error, Result};

/// The files of the person who runs a statement.
pub trait Files: Send + Sync {
    /// Returns the table in a file. All calls for one path must return the same rows.
    ///
    /// # Errors
    /// The file cannot be read as a table.
    fn open(&self, path: &str) -> Result<Arc<dyn FileTable>>;

    /// Whether a file has been asked for. A plan of the statement then serves no later run.
    fn is_used(&self) -> bool;
}

impl Binder<'_> {
    /// Whether a name in `FROM` is a string. In GoogleSQL, a string can also name a table.
    pub(super) fn names_file(&self, name: &ast::ObjectName) -> bool {
        let quote = name.0.first().and_then(|part| part.as_ident()?.quote_style);
        if self.environment.postgres.is_some() {
            return quote == Some('\'');
        }
        let is_stored = || {
            let (catalog, name) = (self.environment.catalog, marked_name(name));
            let name = crate::googlesql::parse::hints::split(&name).0;
            catalog.find(name).is_some()
                || catalog.objects.find(name).is_some()
                || name.split_once('.').is_some_and(|(schema, _)| is_system_schema(schema))
        };
        matches!(quote, Some('\'' | '"')) && !is_stored()
    }

    /// Without an alias, the table has the file's name up to the first dot.
    pub(super) fn file(&mut self, path: &str, alias: Option<&str>) -> Result<Source> {
        let table = self.open_file(path)?;
        let name = path.rsplit('/').next().and_then(|name| name.split('.').next());
        let alias = alias.or(name).unwrap_or(path);
        let (mut columns, mut names) = (Vec::new(), Vec::new());
        for field in table.columns() {
            let column = self.new_column(&field.name);
            let value = self.dialect.imported(Expr::column(column, Type::of_field(field)));
            columns.push(column);
            names.push(Named::new(alias, &field.name, value));
        }
        Ok(Source { rel: Rel::File { table, columns }, names })
    }

    fn open_file(&self, path: &str) -> Result<Arc<dyn FileTable>> {
        let missing = || {
            Error::new(Code::UnknownTable, format!("table `{path}` does not exist"))
                .with_table(path)
        };
        if self.recorder.is_some() || !self.expanded.is_empty() {
            return Err(missing().with_hint(
                "a view or a function cannot read a file; store its rows with CREATE TABLE … AS",
            ));
        }
        match self.environment.files {
            None => Err(missing().with_hint(FROM_FILE)),
            Some(_) if self.environment.catalog.is_strict() => Err(strict::refusal(
                "a file in FROM",
                "load it with \\copy NAME from FILE --create",
            )),
            Some(files) => files.open(path),
        }
    }
}

//! Binds `FROM 'sales.csv'`. Only a statement that is given [`Files`] can read one.

use super::Binder;
use super::from::{NamedTable, Source, marked_name};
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

/// DuckDB's functions that read a file.
pub(crate) const READERS: [&str; 6] =
    ["read_csv", "read_csv_auto", "read_json", "read_json_auto", "read_parquet", "read_xlsx"];

/// The files of the person who runs a statement.
pub trait Files: Send + Sync {
    /// Returns the table in a file. All calls for one path must return the same rows.
    ///
    /// # Errors
    /// The file cannot be read as a table.
    fn open(&self, path: &str) -> Result<Arc<dyn FileTable>>;

    /// Whether a path names a file, or is a pattern that matches one.
    fn has(&self, _path: &str) -> bool {
        false
    }

    /// The name of the column that has this text in the header of a file that was read.
    fn column_for(&self, _heading: &str) -> Option<String> {
        None
    }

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
            let name = &*self.meant(name);
            catalog.find(name).is_some()
                || catalog.objects.find(name).is_some()
                || name.split_once('.').is_some_and(|(schema, _)| is_system_schema(schema))
        };
        matches!(quote, Some('\'' | '"')) && !is_stored()
    }

    /// Returns the path in `read_csv('sales.csv')`, which is DuckDB's other spelling of the string.
    pub(super) fn read_call<'f>(&self, call: &NamedTable<'f>) -> Option<&'f str> {
        let [ast::FunctionArg::Unnamed(ast::FunctionArgExpr::Expr(ast::Expr::Value(path)))] =
            call.arguments?
        else {
            return None;
        };
        let is_reader = READERS.iter().any(|own| marked_name(call.name).eq_ignore_ascii_case(own));
        let reads = is_reader && self.environment.files.is_some();
        match &path.value {
            ast::Value::SingleQuotedString(path) if reads => Some(path),
            _ => None,
        }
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

    /// If a name in quotes is the heading of a file, returns the name of its column.
    pub(super) fn by_heading(&self, name: &ast::Ident) -> Option<ast::Ident> {
        let is_stored = self.recorder.is_some() || !self.expanded.is_empty();
        let quote = if self.environment.postgres.is_some() { '"' } else { '`' };
        if is_stored || name.quote_style != Some(quote) || self.environment.catalog.is_strict() {
            return None;
        }
        let value = self.environment.files?.column_for(&name.value)?;
        Some(ast::Ident { value, ..name.clone() })
    }

    /// Replaces a heading among the first two names of a path.
    pub(super) fn path_by_heading(&self, path: &[ast::Ident]) -> Option<Vec<ast::Ident>> {
        let column = |place: usize| Some((place, self.by_heading(path.get(place)?)?));
        let (place, column) = column(1).or_else(|| column(0))?;
        let mut path = path.to_vec();
        path[place] = column;
        Some(path)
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

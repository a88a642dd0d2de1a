//! `CREATE FUNCTION`, and what the objects of level 5 have in common.

use super::Draft;
use crate::catalog::extension::{Extension, Function};
use crate::catalog::{Column, Definition, Object};
use crate::error::{Error, Result};

impl Draft<'_> {
    pub(super) fn add_extension(&mut self, name: &str, content: Extension) {
        let id = self.object(name).map(|object| object.id).unwrap_or_else(|| self.take_id());
        self.objects.insert(id, Some(Object::extended(id, name, content)));
    }

    pub(super) fn create_function(
        &mut self,
        name: &str,
        [or_replace, if_not_exists]: [bool; 2],
        function: &Function,
    ) -> Result<()> {
        match self.object(name).and_then(Object::function) {
            Some(_) if if_not_exists => return Ok(()),
            Some(old) if or_replace => {
                let is_same = signature(&old) == signature(function);
                let caller = self.object(name).and_then(|object| self.caller_of(object.id));
                if let Some(caller) = caller.filter(|_| !is_same) {
                    let message = format!(
                        "cannot change the signature of function `{name}`: {caller} uses it"
                    );
                    return Err(Error::schema(message));
                }
            }
            _ => {
                self.check_qualified("function", name)?;
                self.check_free(name)?;
            }
        }
        let new = Object::extended(0, name, Extension::Function(function.clone()));
        if self.reaches(&Object { id: u32::MAX, ..new.clone() }, &new) {
            return Err(Error::schema(format!("function `{name}` would call itself")));
        }
        self.add_extension(name, Extension::Function(function.clone()));
        Ok(())
    }

    /// Whether a function calls another, directly or not.
    fn reaches(&self, caller: &Object, called: &Object) -> bool {
        let mut rest: Vec<&Object> = self.all_objects().collect();
        let mut open = vec![caller];
        while let Some(next) = open.pop() {
            if next.calls(called) {
                return true;
            }
            open.extend(rest.extract_if(.., |other| next.calls(other)));
        }
        false
    }

    /// Describes a view or function that calls the function with this id.
    pub(super) fn caller_of(&self, id: u32) -> Option<String> {
        let called = self.all_objects().find(|object| object.id == id)?;
        self.all_objects().find(|object| object.calls(called)).map(described)
    }

    /// Describes a function that names the table or view `id`, and perhaps one of its columns.
    pub(super) fn function_using(&self, id: u32, column: Option<&str>) -> Option<String> {
        let uses = |function: Function| {
            function.tables.iter().any(|name| self.id_of_source(name).is_ok_and(|own| own == id))
                && column.is_none_or(|name| function.names.contains(&name.to_lowercase()))
        };
        self.all_objects().find(|object| object.function().is_some_and(uses)).map(described)
    }

    /// Describes an expression of the schema that reads fields of a protocol buffer column.
    pub(super) fn reader_of_fields(&self, table: &Definition, column: &Column) -> Option<String> {
        let path = format!("{}.", column.name.to_lowercase());
        let reads = |object: &&Object| {
            let view = object.view().filter(|view| view.uses.contains(&table.id));
            let text =
                view.map(|view| view.query.clone()).or_else(|| Some(object.function()?.body));
            text.is_some_and(|text| text.to_lowercase().replace('`', "").contains(&path))
        };
        let own = column.fields().map(|_| "an expression of the table".to_owned());
        own.or_else(|| self.all_objects().find(reads).map(described))
    }

    /// Describes a change stream or vector index that names a table, or one of its columns.
    pub(super) fn extension_using(
        &self,
        table: &Definition,
        column: Option<u32>,
    ) -> Option<String> {
        let has = |ids: &[u32]| column.is_none_or(|column| ids.contains(&column));
        let uses = |object: &&Object| match object.extension() {
            Some(Extension::Stream(stream)) => stream.tables.iter().any(|(id, columns)| {
                *id == table.id && has(columns.as_deref().unwrap_or_default())
            }),
            Some(Extension::VectorIndex(index)) => {
                index.table == table.id
                    && has(&[index.columns, index.storing, index.filter].concat())
            }
            _ => false,
        };
        self.all_objects().find(uses).map(described)
    }
}

/// What the callers of a function rely on. The text of a default is not part of it.
fn signature(function: &Function) -> (Vec<(&str, &str, bool)>, Option<&str>) {
    let parameters = function.parameters.iter();
    let parameters = parameters.map(|each| (&each.name[..], &each.of[..], each.default.is_some()));
    (parameters.collect(), function.returns.as_deref())
}

fn described(object: &Object) -> String {
    format!("{} `{}`", object.what(), object.name)
}

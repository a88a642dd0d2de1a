//! `CREATE FUNCTION`, and what the objects of level 5 have in common.

use super::Draft;
use crate::catalog::extension::{Extension, Function};
use crate::catalog::{Definition, Object};
use crate::error::Result;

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
            Some(_) if or_replace => {}
            _ => {
                self.check_qualified("function", name)?;
                self.check_free(name)?;
            }
        }
        self.add_extension(name, Extension::Function(function.clone()));
        Ok(())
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
        self.all_objects().find(uses).map(Object::described)
    }
}

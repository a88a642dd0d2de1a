//! `CREATE FUNCTION`.

use super::Draft;
use crate::catalog::{Function, Object, ObjectKind};
use crate::error::Result;

impl Draft<'_> {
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
        self.put_named(name, ObjectKind::Function(function.clone()));
        Ok(())
    }
}

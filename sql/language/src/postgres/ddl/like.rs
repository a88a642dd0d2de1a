//! `CREATE TABLE … (LIKE source)`, which copies from the statement that would create the source.

use super::Planner;
use crate::postgres::parse::{self, Command, Ddl};
use crate::syntax::Ast;
use tables::catalog::{Numbering, Statements};
use tables::change::{CreateTable, Like};
use tables::{Error, Result};

impl Planner<'_> {
    pub(super) fn copy(&self, like: &Like, to: &mut CreateTable) -> Result<()> {
        let source = self.catalog.find(&self.existing(&like.source)?);
        let refusal = || Error::unsupported("LIKE is supported only for a table");
        let source = source.ok_or_else(refusal)?;
        let (ast, _) = parse::parse(&Statements::new(self.catalog).table_alone(source))?;
        let Ast::Postgres(command) = ast else { return Err(refusal()) };
        let Command::Ddl(Ddl::CreateTable(from)) = *command else { return Err(refusal()) };
        let (mut columns, [defaults, constraints, generated]) =
            (from.columns.clone(), like.includes);
        for column in &mut columns {
            if column.numbering == Some(Numbering::Serial) {
                let id = source.columns()[source.column(&column.name)?].sequence;
                let sequence = id.and_then(|id| self.catalog.objects.by_id(id));
                column.sequence = sequence.and_then(|of| of.known_name(Some(source.definition())));
            }
            (column.identity, column.numbering, column.ascends) = (None, None, false);
            column.counting.clear();
            if !defaults {
                (column.default, column.on_update, column.sequence) = (None, None, None);
            }
            if !generated {
                (column.generated, column.is_stored, column.hidden) = (None, false, false);
            }
        }
        to.columns.splice(like.position..like.position, columns);
        to.checks.extend(from.checks.iter().filter(|_| constraints).cloned());
        Ok(())
    }
}

//! The statements and clauses that only Cloud Spanner has (G36).

use super::{Planner, check_exact};
use tables::Result;
use tables::catalog::clauses::in_schema_of;
use tables::catalog::{Numbering, Table};
use tables::change::edit::SequenceOption;
use tables::change::{Change, ColumnDefinition, CreateIndex, Element};
use tables::postgres::BaseType;

impl Planner<'_> {
    /// Gives the names in a change their schemas.
    pub(super) fn spanner(&mut self, mut change: Change) -> Result<()> {
        match &mut change {
            Change::CreateSearchIndex(new) => self.resolve_index(&mut new.index)?,
            Change::CreateVectorIndex(index, _) => self.resolve_index(index)?,
            Change::SetOptions(Element::Index(name), _) | Change::RebuildIndex(name) => {
                *name = self.existing(name)?
            }
            Change::DropIndex { name, if_exists, .. } => match self.existing(name) {
                Err(_) if *if_exists => {
                    self.plan.notices.push(format!("index \"{name}\" does not exist, skipping"));
                    return Ok(());
                }
                found => *name = found?,
            },
            Change::RenameTables(pairs) => {
                for (name, to) in pairs {
                    // A later pair can name a table that an earlier one has made.
                    *name = self.existing(name).unwrap_or_else(|_| name.clone());
                    *to = in_schema_of(name, to);
                }
            }
            _ => {}
        }
        self.push(change);
        Ok(())
    }

    fn resolve_index(&self, index: &mut CreateIndex) -> Result<()> {
        index.table = self.existing(&index.table)?;
        index.name = in_schema_of(&index.table, &index.name);
        index.interleave_in =
            index.interleave_in.take().map(|of| self.existing(&of)).transpose()?;
        let columns = index.columns.iter().map(|(name, _)| name);
        check_exact(self.catalog.table(&index.table)?, columns.chain(&index.storing))
    }

    /// Whether a new sequence ascends. One without options follows `default_sequence_kind`.
    pub(super) fn ascends(&self, may_ascend: bool, options: &mut Vec<SequenceOption>) -> bool {
        let follows_default = options.is_empty();
        options.retain(|option| !matches!(option, SequenceOption::Start(_)));
        may_ascend && !(follows_default && self.catalog.objects.reverses_bits())
    }

    /// Decides the kind of a column's own sequence. Bit-reversed numbers need a `bigint`.
    pub(super) fn choose_sequence_kind(&self, column: &mut ColumnDefinition) {
        let is_serial = column.numbering == Some(Numbering::Serial);
        let is_wide = is_serial || column.declared.is_some_and(|of| of.base == BaseType::Int8);
        let ascends = self.ascends(column.ascends, &mut column.counting);
        if column.ascends && !ascends && is_wide {
            (column.ascends, column.declared) = (false, Some(BaseType::Int8.into()));
            column.numbering =
                if is_serial { Some(Numbering::ByDefault) } else { column.numbering };
        }
    }

    pub(super) fn is_bit_reversed(&self, table: &Table, column: &str) -> bool {
        let sequence = table.definition().column_named(column).and_then(|column| column.sequence);
        sequence.and_then(|id| self.catalog.objects.by_id(id)).is_some_and(|of| !of.ascends)
    }
}

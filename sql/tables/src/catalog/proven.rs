//! The parts of a table that its stored rows are known to satisfy (J12).
//!
//! A [`Definition`] also has the parts that a job is still filling or checking. That job may fail,
//! so such a part can refuse a write, but has no other effect.

use super::{Catalog, Column, Defaults, Definition, Phase, Record, Rule};
use crate::error::Result;
use crate::plants;
use crate::value::{Element, Type, Value, unbounded};
use proto::plant::has_fault;
use truetime::Timestamp;

impl Catalog {
    /// Returns the catalog without the statements whose jobs have not succeeded yet.
    ///
    /// # Errors
    /// `Internal` if the catalog is damaged.
    pub fn proven(&self) -> Result<Catalog> {
        let mut tables: Vec<Definition> =
            self.tables().map(|table| table.definition().clone().proven()).collect();
        // An older program may have added indexes or constraints that use an unfilled column.
        super::stored::repair::repair_tables(tables.iter_mut().collect());
        if has_fault(plants::UNPROVEN_DUMPED) {
            return Ok(self.clone());
        }
        self.with_tables(tables)
    }

    /// Returns the same catalog with other tables.
    pub(crate) fn with_tables(
        &self,
        tables: impl IntoIterator<Item = Definition>,
    ) -> Result<Catalog> {
        let record = |table| Record::new(None, Timestamp::MIN, Some(table));
        let records: Vec<Record> = tables.into_iter().map(record).collect();
        let built = Catalog::in_zone(self.prefix, self.since, &records, self.time_zone.clone())?;
        Ok(Catalog { tables: built.tables, ..self.clone() })
    }
}

impl Definition {
    /// Returns the definition as it will be if all its jobs fail.
    pub(crate) fn proven(mut self) -> Definition {
        self.indexes.retain(|index| index.phase == Phase::Public);
        self.checks.retain(|check| check.phase == Phase::Public);
        self.foreign_keys.retain(|key| key.phase == Phase::Public);
        self.columns.retain(|column| !column.filling);
        self.columns.iter_mut().for_each(Column::revert);
        if self.parent_rule.is_some_and(|rule| rule.phase == Phase::Building) {
            self.set_loose(true);
        }
        self
    }

    /// If a job is checking columns, returns the definition in which they have their former types
    /// and defaults. They stay marked as unchecked.
    pub(super) fn with_former_columns(&self) -> Option<Definition> {
        self.columns.iter().any(|column| column.unchecked.is_some()).then(|| {
            let mut table = self.clone();
            table.columns.iter_mut().for_each(Column::take_former_declaration);
            table
        })
    }
}

impl Column {
    /// Gives up the rule that a job is checking, if there is one.
    pub(crate) fn revert(&mut self) {
        self.take_former_declaration();
        self.commit_timestamp &= !self.has_future();
        self.unchecked = None;
    }

    fn take_former_declaration(&mut self) {
        let Some(Rule { data_type, not_null, defaults, .. }) = self.unchecked.clone() else {
            return;
        };
        if data_type != self.data_type {
            self.declared = self.declared.map(|_| crate::postgres::Declared::of_stored(data_type));
        }
        self.set_type(data_type);
        self.not_null = not_null;
        if let Some(former) = defaults {
            let Defaults { default, on_update, sequence } = *former;
            (self.default, self.on_update, self.sequence) = (default, on_update, sequence);
        }
    }

    /// Whether a job is checking the column's change between STRING and BYTES.
    pub(crate) fn is_being_recoded(&self) -> bool {
        self.unchecked.as_ref().is_some_and(|former| !former.data_type.same_kind(&self.data_type))
    }

    /// Whether the rule that a job is checking only forbids values. Writers then do the same
    /// before and after the job succeeds.
    pub(super) fn is_only_tightened(&self) -> bool {
        self.unchecked.as_ref().is_some_and(|former| {
            former.data_type.same_kind(&self.data_type)
                && length(&self.data_type) <= length(&former.data_type)
                && (self.not_null || !former.not_null)
                && !former.has_future
                && former.defaults.is_none()
        })
    }

    /// Changes the type, and converts the value of the rows that are older than the column.
    pub(crate) fn set_type(&mut self, data_type: Type) {
        if let Some(value) = self.missing_value() {
            self.missing = Some(value.recoded(&data_type).to_string());
        }
        self.data_type = data_type;
    }

    /// Returns the value for rows that were written before the column was added.
    pub(crate) fn missing_value(&self) -> Option<Value> {
        // Parsing cannot fail, because the string was formatted from a value of this type.
        Value::parse_exact(self.missing.as_ref()?, &unbounded(&self.data_type)).ok()
    }
}

/// The maximum length of a type.
pub(crate) fn length(data_type: &Type) -> u32 {
    match data_type {
        Type::String(length)
        | Type::Bytes(length)
        | Type::Array(Element::String(length) | Element::Bytes(length)) => {
            length.unwrap_or(u32::MAX)
        }
        _ => 0,
    }
}

//! Checks schema changes.

use super::queries::check_part;
use crate::googlesql::strict::KIND_HINT;
use crate::googlesql::strict::{refusal, refuse_if};
use crate::postgres::parse::{self, Alteration, Ddl, Facts, ObjectClass};
use crate::syntax::Ast;
use tables::Result;
use tables::catalog::clauses::{Action, Conduct};
use tables::catalog::{Catalog, Numbering};
use tables::change::edit::{SequenceOption, TableEdit};
use tables::change::{
    Clauses, ColumnDefinition, CreateIndex, CreateTable, Expression, NewForeignKey, TableChange,
};
use tables::postgres::BaseType;

pub(super) const TYPES: &str = "use bigint, boolean, bytea, date, double precision, jsonb, \
    numeric, real, text, timestamptz, uuid or varchar";

/// Whether a column of Cloud Spanner can have this type.
pub(super) fn is_stored(base: BaseType) -> bool {
    use BaseType as B;
    matches!(base, B::Bool | B::Bytea | B::Date | B::Float4 | B::Float8 | B::Int8 | B::Jsonb)
        || matches!(base, B::Numeric | B::Text | B::Timestamptz | B::Uuid | B::Varchar)
}

/// Examines a schema change of a database with this catalog.
///
/// # Errors
/// `NotInCloudSpanner`.
pub fn check_ddl(ddl: &Ddl, facts: &Facts, catalog: &Catalog) -> Result<()> {
    super::check_spelling(facts)?;
    refuse_if(facts.is_concurrent, "CONCURRENTLY", "leave it out")?;
    let examiner = Examiner { facts, catalog };
    let (feature, hint) = match ddl {
        Ddl::CreateTable(table) => return examiner.table(table),
        Ddl::CreateIndex(index) => return examiner.index(index),
        Ddl::CreateView { query, .. } => {
            let (Ast::Query(query), _) = parse::parse(query)? else { return Ok(()) };
            return check_part(&query, facts);
        }
        Ddl::CreateSequence { ascends, options, .. } => {
            return examiner.sequence(*ascends, options);
        }
        Ddl::AlterSequence { options, .. } => return check_restart(options),
        Ddl::AlterTable { name, alterations, .. } => {
            return examiner.alter(&name.text, alterations);
        }
        Ddl::Drop { cascades: true, .. } => ("DROP … CASCADE", "drop the dependent objects first"),
        Ddl::Drop { names, .. } if names.len() > 1 => {
            ("DROP of several objects", "drop each alone")
        }
        Ddl::Drop { class: ObjectClass::Table, names, .. }
            if examiner.has_indexes(&names[0].text) =>
        {
            ("DROP of a table with indexes", "drop the indexes first")
        }
        Ddl::Drop { class: ObjectClass::Table, names, .. } => {
            return examiner.check_own_name(&names[0].text);
        }
        Ddl::CreateTableAs { materialized: Some(_), .. } | Ddl::Refresh { .. } => {
            ("a materialized view", "use a view or a table")
        }
        Ddl::CreateTableAs { .. } => {
            ("CREATE TABLE … AS", "write CREATE TABLE, then INSERT … SELECT")
        }
        Ddl::Temporary(..) => ("a temporary table", "use an ordinary table"),
        Ddl::CreateType { .. } | Ddl::AlterType(..) => ("an enum", "use text with a CHECK"),
        Ddl::Comment { .. } => ("COMMENT", "leave it out"),
        _ => return Ok(()),
    };
    Err(refusal(feature, hint))
}

struct Examiner<'e> {
    facts: &'e Facts,
    catalog: &'e Catalog,
}

impl Examiner<'_> {
    fn has_indexes(&self, table: &str) -> bool {
        let mut indexes = self.catalog.find(table).into_iter().flat_map(|of| of.declared_indexes());
        indexes.any(|index| !index.definition().is_managed && !index.definition().is_constraint)
    }

    fn table(&self, table: &CreateTable) -> Result<()> {
        refuse_if(!table.uniques.is_empty(), "a UNIQUE constraint", "write CREATE UNIQUE INDEX")?;
        refuse_if(table.key_name.is_some(), "a name for a primary key", "leave it out")?;
        for column in &table.columns {
            self.column(column)?;
            if table.primary_key.iter().flatten().any(|(key, _)| *key == column.name) {
                check_key(column.declared.map(|of| of.base))?;
            }
        }
        table.checks.iter().try_for_each(|check| self.expression(&check.condition))?;
        table.foreign_keys.iter().try_for_each(|key| check_foreign_key(key, &table.clauses))
    }

    fn column(&self, column: &ColumnDefinition) -> Result<()> {
        let Some(declared) = column.declared else { return Ok(()) };
        // Cloud Spanner takes each kind of `serial` for a `bigint`.
        let is_serial = column.numbering == Some(Numbering::Serial);
        let has_modifier = declared.modifier.is_some() && declared.base != BaseType::Varchar;
        if !is_serial && (has_modifier || !is_stored(declared.base)) {
            return Err(refusal(format!("a column of type {declared}"), TYPES));
        }
        let is_always = column.numbering == Some(Numbering::Always);
        refuse_if(is_always, "GENERATED ALWAYS AS IDENTITY", "write BY DEFAULT")?;
        if column.identity.is_some() {
            self.sequence(column.ascends, &column.counting)?;
        }
        let differs = column.on_update.is_some() && column.on_update != column.default;
        refuse_if(differs, "ON UPDATE without an equal DEFAULT", "write the same text in both")?;
        column.default.iter().chain(&column.generated).try_for_each(|text| self.expression(text))
    }

    fn expression(&self, expression: &Expression) -> Result<()> {
        check_part(&parse::expression(&expression.text)?, self.facts)
    }

    fn sequence(&self, may_ascend: bool, options: &[SequenceOption]) -> Result<()> {
        let hint = "write BIT_REVERSED_POSITIVE, SKIP RANGE or START COUNTER WITH";
        refuse_if(!options.is_empty(), "this option of a sequence", hint)?;
        let has_no_kind = may_ascend && !self.catalog.objects.reverses_bits();
        refuse_if(has_no_kind, "a sequence or a serial column without a kind", KIND_HINT)
    }

    fn index(&self, index: &CreateIndex) -> Result<()> {
        refuse_if(index.name.is_empty(), "an index without a name", "write a name before ON")?;
        refuse_if(index.unique && !index.null_filtered, "NULLS NOT DISTINCT", "leave it out")?;
        let shape = index.clauses.shape.clone().unwrap_or_default();
        let is_computed = shape.predicate.is_some() && index.not_null.is_empty();
        refuse_if(is_computed, "this condition of an index", "write IS NOT NULL for its columns")?;
        for text in shape.parts.into_iter().filter_map(|part| part.expression) {
            self.expression(&Expression::new(text))?;
        }
        let table = self.catalog.find(&index.table);
        let column = |(name, _): &(String, bool)| table?.definition().column_named(name)?.declared;
        index.columns.iter().try_for_each(|part| check_key(column(part).map(|of| of.base)))
    }

    fn check_own_name(&self, table: &str) -> Result<()> {
        let is_synonym = self
            .catalog
            .find(table)
            .is_some_and(|of| of.definition().synonyms.iter().any(|own| own == table));
        refuse_if(is_synonym, "a synonym in a schema change", "write the name of the table")
    }

    fn alter(&self, table: &str, clauses: &[Alteration]) -> Result<()> {
        self.check_own_name(table)?;
        let is_rider = |clause: &&Alteration| {
            matches!(clause, Alteration::Change(TableChange::SetNotNull { .. }))
                || matches!(clause, Alteration::AddConstraint(..) | Alteration::SetOptions(..))
        };
        let has_several = clauses.iter().skip(1).any(|clause| !is_rider(&clause));
        refuse_if(has_several, "several actions in ALTER TABLE", "write a statement for each")?;
        clauses.iter().try_for_each(|clause| self.alteration(clause))
    }

    fn alteration(&self, clause: &Alteration) -> Result<()> {
        use {Alteration as A, TableChange as C};
        let (feature, hint) = match clause {
            A::UnlessColumn(_, all) => return all.iter().try_for_each(|of| self.alteration(of)),
            A::Change(C::AddColumn { column, .. })
            | A::Retype(column, None)
            | A::Recode(column) => {
                return self.column(column);
            }
            A::Change(C::SetDefault { default: Some(text), .. }) => return self.expression(text),
            A::AddConstraint(_, Clauses { is_unproven: true, .. }) => ("NOT VALID", "leave it out"),
            A::AddConstraint(C::AddCheck(check), _) => return self.expression(&check.condition),
            A::AddConstraint(C::AddForeignKey(key), of) => return check_foreign_key(key, of),
            A::Change(C::Edit(TableEdit::AlterIdentity { numbering: None, options, .. })) => {
                return check_restart(options);
            }
            A::Retype(_, Some(_)) => {
                ("USING in a change of type", "add a column, and copy the values")
            }
            A::Change(C::AddUnique(_)) => ("a UNIQUE constraint", "write CREATE UNIQUE INDEX"),
            A::AddPrimaryKey(_) => ("a later primary key", "declare it in CREATE TABLE"),
            A::Change(C::RenameColumn { .. }) => {
                ("RENAME COLUMN", "add a column, copy the values, and drop the old one")
            }
            A::DropColumn { cascades: true, .. } => ("CASCADE", "drop the dependent objects first"),
            A::Change(C::Edit(_)) | A::IfExists(_) => ("this form of ALTER", "drop and create"),
            _ => return Ok(()),
        };
        Err(refusal(feature, hint))
    }
}

fn check_key(base: Option<BaseType>) -> Result<()> {
    let is_refused = matches!(base, Some(BaseType::Numeric | BaseType::Float4));
    refuse_if(is_refused, "numeric or real in a key", "use bigint, double precision or text")
}

fn check_foreign_key(key: &NewForeignKey, clauses: &Clauses) -> Result<()> {
    let hint = "write REFERENCES table (column, …)";
    refuse_if(key.referenced.is_empty(), "REFERENCES without columns", hint)?;
    let known = [Conduct::default(), Conduct::new(Action::NoAction, Action::SetNull)];
    let is_plain = clauses.restricts.iter().all(|conduct| known.contains(conduct));
    let hint = "write only ON DELETE with CASCADE, SET NULL or NO ACTION";
    refuse_if(!is_plain, "this clause of a foreign key", hint)
}

fn check_restart(options: &[SequenceOption]) -> Result<()> {
    use SequenceOption as O;
    let is_known = |option: &O| matches!(option, O::Restart(Some(_)) | O::Min(None) | O::Max(None));
    let hint = "write SKIP RANGE or RESTART COUNTER WITH";
    refuse_if(!options.iter().all(is_known), "this option of a sequence", hint)
}

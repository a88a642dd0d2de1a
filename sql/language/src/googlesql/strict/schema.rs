//! Checks a schema change: its form, its names, its expressions, and the schema that it leaves.

use super::syntax::Examiner;
use super::text::Text;
use super::{KIND_HINT, alterations, limits, names, refusal, refuse_if, rules, views};
use crate::bind::{self, Environment, Given, Parameters};
use crate::googlesql::parse::hints::StatementHints;
use crate::googlesql::{indexes, parse};
use crate::syntax::Ast;
use scalar::{Type, Zone};
use sqlparser::ast::SelectItem;
use tables::Result;
use tables::catalog::{Catalog, Column, ElementKind, Table};
use tables::change::Plan;
use tables::change::{
    Change, ColumnDefinition, CreateIndex, CreateObject, CreateTable, Expression, NewCheck,
    NewForeignKey, NewObject, TableChange,
};
use tables::formula::Formulas;
use tables::{Code, Error};

/// See [`Environment::system`].
type SystemColumns = fn(&str, &str) -> Result<&'static [Column]>;

/// Examines a schema change with the text `sql`, which follows the statements of `plan`. It accepts
/// a change that is invalid in both modes, because running it reports the fault.
///
/// # Errors
/// `NotInCloudSpanner`, `Limit` or `DuplicateName`.
pub fn check_change(
    sql: &str,
    change: &tables::change::Change,
    plan: &Plan,
    formulas: &dyn Formulas,
    system: SystemColumns,
) -> Result<()> {
    let mut next = plan.clone();
    if indexes::add_to(&mut next, change.clone(), formulas).is_err() {
        return Ok(());
    }
    let text = Text::new(sql);
    text.check()?;
    let before = plan.catalog()?;
    let after = next.catalog()?.with_strict(true);
    // A position would refer to the stored text of an expression or a view.
    let transition = Transition { text, before: &before, after: &after, system };
    transition.check(change).map_err(Error::without_position)?;
    names::check(&before, &after)?;
    rules::check(&before, &after)
}

struct Transition<'c> {
    text: Text<'c>,
    before: &'c Catalog,
    after: &'c Catalog,
    system: SystemColumns,
}

impl Transition<'_> {
    fn check(&self, change: &Change) -> Result<()> {
        if let Some((spelling, hint)) =
            change.clauses().and_then(|clauses| clauses.extension.as_deref())
        {
            return Err(refusal(spelling, hint));
        }
        if matches!(change, Change::DropIndex { .. }) {
            self.keys_of_graphs()?;
        }
        match change {
            Change::CreateTable(table) => self.create_table(table),
            Change::AlterTable { name, change, clauses } => {
                self.text.check_clauses(0)?;
                if let Some(table) = self.table(name)? {
                    alterations::check_table(table, change, clauses, self.before)?;
                }
                self.after.find(name).map_or(Ok(()), |table| self.alter_table(table, change))
            }
            Change::CreateIndex(index) => self.create_index(index),
            Change::CreateObject(object) => self.create_object(object),
            Change::CreateGraph { name, .. } => self.create_graph(name),
            Change::DropTable { name, .. } => self.table(name).and(self.text.check_drop(name)),
            Change::DropIndex { name, if_exists: false, .. }
            | Change::DropObject { what: ElementKind::View, name, if_exists: false } => {
                let index = self.before.table_of_index(name).and_then(|table| table.index(name));
                let object = self.before.objects.find(name).map(|object| &object.name[..]);
                check_case(name, index.map(|index| index.name()).or(object).unwrap_or(name))?;
                self.text.check_drop(name)
            }
            Change::DropIndex { name, .. } | Change::DropObject { name, .. } => {
                self.text.check_drop(name)
            }
            Change::CreateSearchIndex(new) => {
                let has_order = new.index.columns.iter().any(|(_, is_descending)| *is_descending);
                refuse_if(has_order, "DESC for a TOKENLIST", "leave it out")?;
                self.create_index(&new.index)
            }
            Change::CreateStream { name, watched, .. }
            | Change::AlterStream { name, watched: Some(watched), .. } => {
                alterations::check_stream(name, watched, self.before)
            }
            Change::DropTableAndIndexes { .. } => {
                Err(refusal("DROP TABLE … CASCADE", "drop the indexes first"))
            }
            Change::DropRoleIfExists(_) => Err(refusal("DROP ROLE IF EXISTS", "write DROP ROLE")),
            _ => Ok(()),
        }
    }

    fn create_table(&self, declared: &CreateTable) -> Result<()> {
        self.text.check_name(&declared.name)?;
        self.text.check_clauses(1)?;
        let is_new = self.before.find(&declared.name).is_none();
        let Some(table) = self.after.find(&declared.name).filter(|_| is_new) else { return Ok(()) };
        check_columns(table, declared.primary_key.iter().flatten().map(|(name, _)| name))?;
        if let Some((parent, _)) = &declared.interleave
            && let Some(parent) = self.table(parent)?
        {
            let inherited = parent.key().iter().map(|part| &parent.columns()[part.column].name);
            check_columns(table, inherited)?;
        }
        declared.columns.iter().try_for_each(|column| self.column(table, column))?;
        declared.checks.iter().try_for_each(|check| self.constraint(table, check))?;
        declared.foreign_keys.iter().try_for_each(|key| self.foreign_key(table, key))
    }

    fn alter_table(&self, table: &Table, change: &TableChange) -> Result<()> {
        match change {
            TableChange::AddColumn { column, .. } => self.column(table, column),
            TableChange::AlterColumn(column) => {
                self.column(table, column).and_then(|()| self.views_of(table))
            }
            TableChange::SetDefault { name, default: Some(default) }
            | TableChange::SetOnUpdate { name, on_update: Some(default) } => {
                self.expression(table, default, (&table.columns()[table.column(name)?]).into())
            }
            TableChange::SetCommitTimestamp { name, .. } => {
                let is_other =
                    table.columns()[table.column(name)?].data_type != tables::Type::Timestamp;
                let is_set = !self.text.has("allow_commit_timestamp = NULL");
                refuse_if(
                    is_other && is_set,
                    "allow_commit_timestamp for this type",
                    "leave it out",
                )
            }
            TableChange::AddCheck(check) => self.constraint(table, check),
            TableChange::AddForeignKey(key) => self.foreign_key(table, key),
            TableChange::RenameColumn { .. } => {
                Err(refusal("RENAME COLUMN", "add a column, copy the values, and drop the old one"))
            }
            TableChange::IfExists(_) => {
                Err(refusal("IF EXISTS in ALTER TABLE", "look in INFORMATION_SCHEMA first"))
            }
            _ => Ok(()),
        }
    }

    fn create_index(&self, index: &CreateIndex) -> Result<()> {
        self.text.check_name(&index.name)?;
        let Some(table) = self.table(&index.table)? else { return Ok(()) };
        let parts = index.clauses.shape.iter().flat_map(|shape| &shape.parts);
        for (part, (_, descends)) in parts.zip(&index.columns) {
            let Some(text) = &part.expression else { continue };
            refuse_if(*descends, "DESC after the expression of an index", "leave it out")?;
            let column = indexes::column_for(self.before, table, text)?;
            let to = bind::Receiver::of(&column.data_type);
            column.generated.iter().try_for_each(|of| self.expression(table, of, to.clone()))?;
        }
        let names = || index.columns.iter().map(|(name, _)| name).chain(&index.storing);
        names().try_for_each(|name| self.text.check_name(name))?;
        check_columns(table, names())
    }

    fn create_object(&self, object: &CreateObject) -> Result<()> {
        self.text.check_name(&object.name)?;
        let NewObject::View { query, .. } = &object.kind else { return Ok(()) };
        let hint = "write CREATE OR REPLACE VIEW";
        refuse_if(object.if_not_exists, "CREATE VIEW IF NOT EXISTS", hint)?;
        let hint = "write SQL SECURITY INVOKER before AS";
        refuse_if(!self.text.has("SQL SECURITY"), "a view without SQL SECURITY", hint)?;
        let Ast::Query(query) = parse::parse(query)? else { return Ok(()) };
        match self.bound(|environment| bind::query(environment, &query))? {
            Some(bound) => views::check(&query, &bound.columns, self.after),
            None => Ok(()),
        }
    }

    fn create_graph(&self, name: &str) -> Result<()> {
        self.text.check_name(name)?;
        let graph = self.after.objects.find(name).and_then(|object| object.graph());
        for element in graph.iter().flat_map(|graph| &graph.elements) {
            refuse_if(
                !has_unique_key(self.after, element)?,
                &format!("a KEY of `{}` that is not unique", element.alias),
                "use the primary key, or the columns of a unique index",
            )?;
            self.text.check_name(&element.alias)?;
            element.labels.iter().try_for_each(|label| self.text.check_name(&label.name))?;
            for property in element.properties() {
                Examiner::default().part(&parse::stored(&property.value)?)?;
            }
        }
        Ok(())
    }

    /// Refuses the loss of the index that makes the key of an element table unique.
    fn keys_of_graphs(&self) -> Result<()> {
        let graphs = self.after.objects.iter().filter_map(|object| object.graph());
        for element in graphs.flat_map(|graph| &graph.elements) {
            refuse_if(
                has_unique_key(self.before, element)? && !has_unique_key(self.after, element)?,
                &format!("dropping the index that the KEY of `{}` needs", element.alias),
                "drop or replace the property graph first",
            )?;
        }
        Ok(())
    }

    /// Refuses a new type for a column if a view could use only the old one.
    fn views_of(&self, table: &Table) -> Result<()> {
        let earlier = self.before.clone().with_strict(true);
        let earlier = Transition { text: Text::new(""), after: &earlier, ..*self };
        for object in self.after.objects.iter() {
            let Some(view) = object.view().filter(|view| view.uses.contains(&table.id())) else {
                continue;
            };
            let Ast::Query(query) = parse::parse(&view.query)? else { continue };
            let bind = |environment: Environment<'_>| bind::query(environment, &query);
            if let (Ok(_), Err(error)) = (earlier.bound(bind), self.bound(bind)) {
                return Err(error.within(format!("view `{}`", object.name)));
            }
        }
        Ok(())
    }

    fn column(&self, table: &Table, column: &ColumnDefinition) -> Result<()> {
        self.text.check_name(&column.name)?;
        let lacks_kind = column.identity.is_some()
            && self.text.has("AUTO_INCREMENT")
            && !self.after.objects.reverses_bits();
        refuse_if(lacks_kind, "AUTO_INCREMENT without a kind of sequence", KIND_HINT)?;
        let mut expressions =
            column.default.iter().chain(&column.on_update).chain(&column.generated);
        // Only the table knows whether a name from the proto bundle is an enum.
        let stored =
            table.definition().column_named(&column.name).filter(|own| own.proto.is_some());
        let data_type = stored.map_or(&column.data_type, |own| &own.data_type);
        let to = bind::Receiver::of(data_type).stored_in(stored);
        expressions.try_for_each(|text| self.expression(table, text, to.clone()))
    }

    fn constraint(&self, table: &Table, check: &NewCheck) -> Result<()> {
        check.name.iter().try_for_each(|name| self.text.check_name(name))?;
        self.expression(table, &check.condition, bind::Receiver::of(Type::Bool))
    }

    fn foreign_key(&self, table: &Table, key: &NewForeignKey) -> Result<()> {
        key.name.iter().try_for_each(|name| self.text.check_name(name))?;
        let hint = "write REFERENCES table (column, …)";
        refuse_if(key.referenced.is_empty(), "REFERENCES without columns", hint)?;
        check_columns(table, &key.columns)?;
        self.table(&key.table)?.map_or(Ok(()), |other| check_columns(other, &key.referenced))
    }

    fn expression(
        &self,
        table: &Table,
        expression: &Expression,
        to: bind::Receiver<'_>,
    ) -> Result<()> {
        let is_qualified = |name: &String| {
            name.split_once('.').is_some_and(|(first, _)| table.column(first).is_err())
        };
        let has_table = expression.columns.iter().any(is_qualified);
        refuse_if(
            has_table,
            "the name of a table in its own expressions",
            "write only the column",
        )?;
        let Ast::Query(query) = parse::parse(&format!("SELECT {}", expression.text))? else {
            return Ok(());
        };
        let items = query.body.as_select().map(|select| &select.projection[..]);
        let Some([SelectItem::UnnamedExpr(expr)]) = items else { return Ok(()) };
        Examiner::default().part(expr)?;
        limits::check_stored(expr)?;
        let row = Given { name: None, columns: table.columns(), table: None, needs_name: false };
        let values = [(expr, to)];
        self.bound(|environment| bind::over_rows(environment, &[row], &[], &values)).map(drop)
    }

    /// Runs the binder for its checks of types. Returns `None` if it finds another fault.
    fn bound<T>(&self, bind: impl FnOnce(Environment<'_>) -> Result<T>) -> Result<Option<T>> {
        let zone = Zone::of(self.after)?;
        match bind(Environment {
            postgres: None,
            catalog: self.after,
            zone: zone.as_ref(),
            parameters: &Parameters::default(),
            hints: &StatementHints::default(),
            system: self.system,
            steps: &[],
            files: None,
            quotes: None,
        }) {
            Err(error) if error.code() == Code::NotInCloudSpanner => Err(error),
            bound => Ok(bound.ok()),
        }
    }

    /// Finds a table that the statement names.
    fn table(&self, name: &str) -> Result<Option<&Table>> {
        self.text.check_name(name)?;
        let table = self.before.find(name).or_else(|| self.after.find(name));
        if let Some(table) = table.filter(|table| !table.name().eq_ignore_ascii_case(name))
            && self.before.find(name).is_some()
        {
            let feature = format!("the synonym `{name}` in a schema change");
            return Err(refusal(feature, format!("write {}", table.name())));
        }
        table.map(|table| check_case(name, table.name()).map(|()| &**table)).transpose()
    }
}

fn check_columns<'n>(table: &Table, names: impl IntoIterator<Item = &'n String>) -> Result<()> {
    let check = |name: &String| {
        table.columns().iter().try_for_each(|column| check_case(name, &column.name))
    };
    names.into_iter().try_for_each(check)
}

/// A schema change must spell a name as its declaration does.
fn check_case(written: &str, declared: &str) -> Result<()> {
    if written != declared && written.eq_ignore_ascii_case(declared) {
        let feature = format!("`{written}` for `{declared}` in a schema change");
        return Err(refusal(feature, "spell the name with the same letter case everywhere"));
    }
    Ok(())
}

fn has_unique_key(catalog: &Catalog, element: &tables::catalog::ElementTable) -> Result<bool> {
    if element.is_view {
        return Ok(true);
    }
    let table = catalog.table(&element.table)?;
    let key = element.key.iter().map(|name| table.column(name));
    let key = key.collect::<Result<Vec<usize>>>()?;
    let is_covered = |columns: &[usize]| columns.iter().all(|column| key.contains(column));
    let mut unique = table.declared_indexes().filter(|index| index.definition().unique);
    Ok(is_covered(table.path().parts()) || unique.any(|index| is_covered(index.indexed())))
}

//! A table's compiled expressions, in the order in which a writer applies them (C1):
//!
//! ```text
//!   DEFAULT or ON UPDATE ─▶ generated columns, each after those it depends on ─▶ CHECK
//! ```

use super::definition::{Column, Definition, Formula, Phase};
use super::table::place_of;
use crate::catalog::formula::{Compiled, Formulas, Moment, Text};
use crate::error::{Error, ErrorKind, Result};
use crate::value::{Element, Precision, Row, Type, Value, kind_name};
use std::collections::BTreeSet;
use std::sync::Arc;

/// A table's compiled expressions, in the order in which a writer applies them.
#[derive(Clone)]
pub struct Rules {
    defaults: Group,
    on_update: Group,
    /// The generated columns, in groups that are evaluated one after the other. An expression uses
    /// only generated columns from earlier groups.
    generated: Vec<Group>,
    /// Like `generated`, but only the columns that the primary key needs.
    key: Vec<Group>,
    /// Each generated key column, with all columns that it depends on, directly or not.
    key_inputs: Vec<(usize, BTreeSet<usize>)>,
    /// The `CHECK` constraints, identified by position in [`Definition::checks`].
    checks: Group,
    /// The columns that get their values from a sequence, each paired with the sequence id.
    sequences: Vec<(usize, u32)>,
    /// For each default that contains a call of its sequence, the expression over the number.
    over_numbers: Vec<Group>,
}

/// The name of the only column of such an expression. It stands for the call.
pub const NEXT_NUMBER: &str = "$next";

/// Expressions that are evaluated together.
#[derive(Default, Clone)]
struct Group {
    /// For each expression, the position of its target column or of its `CHECK` constraint.
    places: Vec<usize>,
    /// The target columns with declared digits. Later expressions must see the rounded values.
    rounded: Vec<(usize, Precision)>,
    compiled: Option<Arc<dyn Compiled>>,
}

impl Group {
    /// Compiles expressions that can use `columns`. `found` pairs each expression with a position.
    /// For a `CHECK`, this is the position of the constraint. Otherwise it is an index into `of`,
    /// and identifies the column that gets the value.
    fn new<'f>(
        formulas: &dyn Formulas,
        columns: &[Column],
        of: &'f [Column],
        found: impl Iterator<Item = (usize, &'f Formula)>,
    ) -> Result<Group> {
        let text =
            |(index, formula): (usize, &'f Formula)| (index, Text::of(formula, of.get(index)));
        let (places, texts): (Vec<usize>, Vec<Text<'_>>) = found.map(text).unzip();
        let compiled =
            if texts.is_empty() { None } else { Some(formulas.compile(None, columns, &texts)?) };
        let rounded = places.iter().filter_map(|at| Some((*at, of.get(*at)?.precision?))).collect();
        Ok(Group { places, rounded, compiled })
    }

    fn evaluate(&self, rows: &[Row], moment: Moment<'_>) -> Result<Vec<Row>> {
        match &self.compiled {
            Some(compiled) if !rows.is_empty() => compiled.evaluate_in(rows, moment),
            _ => Ok(vec![Row::new(); rows.len()]),
        }
    }

    /// Evaluates the expressions for each row, and stores the results in the columns for which
    /// `is_wanted` is true.
    fn set(&self, rows: &mut [Row], is_wanted: &dyn Fn(usize) -> bool) -> Result<()> {
        self.set_in(rows, is_wanted, None)
    }

    fn set_in(
        &self,
        rows: &mut [Row],
        is_wanted: &dyn Fn(usize) -> bool,
        moment: Moment<'_>,
    ) -> Result<()> {
        if !self.places.iter().any(|index| is_wanted(*index)) {
            return Ok(());
        }
        let values = self.evaluate(rows, moment)?;
        for (row, values) in rows.iter_mut().zip(values) {
            for (index, value) in self.places.iter().zip(values) {
                if is_wanted(*index) {
                    row[*index] = value;
                }
            }
            for (index, precision) in self.rounded.iter().filter(|(index, _)| is_wanted(*index)) {
                precision.round(&mut row[*index]);
            }
        }
        Ok(())
    }
}

impl Rules {
    /// Compiles the expressions of a table.
    ///
    /// # Errors
    /// An expression is invalid, or generated columns depend on each other in a cycle.
    pub fn new(formulas: &dyn Formulas, table: &Definition) -> Result<Rules> {
        let columns = &table.columns[..];
        let all = || columns.iter().enumerate();
        let defaults = |is_numbered: bool| {
            let all = all().filter(move |(_, column)| column.sequence.is_some() == is_numbered);
            all.filter_map(|(index, column)| Some((index, column.default.as_ref()?)))
        };
        let number = [Column::new(0, NEXT_NUMBER, Type::Int64, true)];
        let over_number = |default| Group::new(formulas, &number, columns, [default].into_iter());
        let on_update = all().filter_map(|(index, c)| Some((index, c.on_update.as_ref()?)));
        let key_inputs = key_inputs(table)?;
        let is_for_key = |(index, _): &(usize, &Formula)| {
            key_inputs.iter().any(|(column, inputs)| column == index || inputs.contains(index))
        };
        let mut generated = Vec::new();
        let mut key = Vec::new();
        for level in levels(table)? {
            let found = level
                .iter()
                .filter_map(|index| Some((*index, columns[*index].generated.as_ref()?)));
            generated.push(Group::new(formulas, columns, columns, found.clone())?);
            key.push(Group::new(formulas, columns, columns, found.filter(is_for_key))?);
        }
        let checks = table.checks.iter().map(|check| &check.formula).enumerate();
        Ok(Rules {
            // `DEFAULT` and `ON UPDATE` are compiled without columns, because the other columns may
            // have no values yet.
            defaults: Group::new(formulas, &[], columns, defaults(false))?,
            over_numbers: defaults(true).map(over_number).collect::<Result<_>>()?,
            on_update: Group::new(formulas, &[], columns, on_update)?,
            generated,
            key,
            key_inputs,
            checks: Group::new(formulas, columns, &[], checks)?,
            sequences: all().filter_map(|(index, c)| Some((index, c.sequence?))).collect(),
        })
    }

    /// Checks that the type of each expression fits its column.
    ///
    /// # Errors
    /// `Type` on a mismatch. The message names the column or constraint.
    pub fn check_types(&self, table: &Definition) -> Result<()> {
        let groups = [&self.defaults, &self.on_update].into_iter().chain(&self.generated);
        for group in groups.chain(&self.over_numbers) {
            let types = group.compiled.iter().flat_map(|compiled| compiled.types());
            for (index, found) in group.places.iter().zip(types) {
                let column = &table.columns[*index];
                if let Some(found) = found
                    && !fits(found, &column.data_type)
                {
                    let found = kind_name(found);
                    let expected = kind_name(&column.data_type);
                    let message = format!(
                        "column `{}` is {expected}, but its expression is {found}",
                        column.name
                    );
                    return Err(Error::type_error(message)
                        .with_table(&table.name)
                        .with_column(&column.name));
                }
            }
        }
        let types = self.checks.compiled.iter().flat_map(|compiled| compiled.types());
        for (index, found) in self.checks.places.iter().zip(types) {
            if let Some(found) = found.filter(|found| *found != Type::Bool) {
                let name = &table.checks[*index].name;
                let found = kind_name(&found);
                let message = format!("the condition of constraint `{name}` is {found}, not BOOL");
                return Err(Error::type_error(message)
                    .with_table(&table.name)
                    .with_constraint(name));
            }
        }
        Ok(())
    }

    /// Returns the position of each column that takes its default from a sequence, paired with the
    /// sequence id.
    pub fn sequences(&self) -> &[(usize, u32)] {
        &self.sequences
    }

    /// Turns numbers of a column's sequence into values of the column.
    pub(crate) fn numbered(
        &self,
        column: usize,
        numbers: Vec<i64>,
        moment: Moment<'_>,
    ) -> Result<Vec<Value>> {
        let mut rows: Vec<Row> = numbers.into_iter().map(|number| vec![number.into()]).collect();
        if let Some(group) = self.over_numbers.iter().find(|group| group.places == [column]) {
            rows = group.evaluate(&rows, moment)?;
        }
        Ok(rows.into_iter().flatten().collect())
    }

    /// Fills in the default for each column that has no value.
    ///
    /// # Errors
    /// An expression fails.
    pub fn set_defaults(&self, rows: &mut [Row], is_missing: &dyn Fn(usize) -> bool) -> Result<()> {
        self.defaults.set(rows, is_missing)
    }

    /// Like [`set_defaults`](Self::set_defaults), for a statement. All its defaults see one time.
    pub(crate) fn set_defaults_in(
        &self,
        rows: &mut [Row],
        is_missing: &dyn Fn(usize) -> bool,
        moment: Moment<'_>,
    ) -> Result<()> {
        self.defaults.set_in(rows, is_missing, moment)
    }

    /// Applies `ON UPDATE` to the columns that an update does not set.
    ///
    /// # Errors
    /// An expression fails.
    pub fn set_on_update(
        &self,
        rows: &mut [Row],
        is_missing: &dyn Fn(usize) -> bool,
    ) -> Result<()> {
        self.on_update.set(rows, is_missing)
    }

    /// Computes the generated columns.
    ///
    /// # Errors
    /// An expression fails.
    pub fn generate(&self, rows: &mut [Row]) -> Result<()> {
        self.generated.iter().try_for_each(|group| group.set(rows, &|_| true))
    }

    /// Computes only the generated columns that the primary key needs. The other expressions could
    /// fail for a row that is not complete.
    pub(crate) fn generate_key(&self, rows: &mut [Row]) -> Result<()> {
        self.key.iter().try_for_each(|group| group.set(rows, &|_| true))
    }

    /// Returns each generated key column, with all columns that it depends on, directly or not.
    pub(crate) fn key_inputs(&self) -> &[(usize, BTreeSet<usize>)] {
        &self.key_inputs
    }

    /// Whether a column's `DEFAULT` or `AS` expression can return different values for identical
    /// rows, for example because it calls a random function. Also true if any other expression that
    /// is evaluated together with it can do so.
    pub fn is_volatile(&self, column: usize) -> bool {
        let groups = [&self.defaults].into_iter().chain(&self.generated);
        let mut with_column = groups.filter(|group| group.places.contains(&column));
        with_column.any(|group| group.compiled.as_ref().is_some_and(|all| all.is_volatile()))
    }

    /// Checks that rows satisfy the `CHECK` constraints.
    ///
    /// # Errors
    /// `CheckFailed` if a condition is false. NULL counts as true.
    pub fn check(&self, table: &super::Table, rows: &[Row]) -> Result<()> {
        self.check_except(table, rows, &[], None)
    }

    /// Like [`check`](Self::check), for stored rows. They may break a constraint that is `NOT VALID`,
    /// or one that has judged them in the time zone of their writer.
    pub(crate) fn check_stored(&self, table: &super::Table, rows: &[Row]) -> Result<()> {
        let Definition { checks, unproven, .. } = table.definition();
        let judged = checks
            .iter()
            .filter(|check| check.phase == Phase::Public && check.formula.zone.follows_writer());
        let ids = Vec::from_iter(judged.map(|check| check.id).chain(unproven.iter().copied()));
        self.check_except(table, rows, &ids, None)
    }

    /// Like [`check`](Self::check), for a statement, and without the constraints with these ids.
    pub(crate) fn check_except(
        &self,
        table: &super::Table,
        rows: &[Row],
        ids: &[u32],
        moment: Moment<'_>,
    ) -> Result<()> {
        if self.checks.places.is_empty() {
            return Ok(());
        }
        for (row, values) in rows.iter().zip(self.checks.evaluate(rows, moment)?) {
            let failed =
                values.iter().zip(&table.definition().checks).position(|(value, check)| {
                    *value == Value::Bool(false) && !ids.contains(&check.id)
                });
            if let Some(index) = failed {
                let check = &table.definition().checks[self.checks.places[index]];
                let key = table.key_text(&table.key_values(row));
                let name = &check.name;
                let message =
                    format!("row {key} of table `{}` breaks constraint `{name}`", table.name());
                let hint =
                    format!("the condition is {}", table.definition().written(&check.formula));
                return Err(Error::new(ErrorKind::CheckFailed, message)
                    .with_table(table.name())
                    .with_constraint(name)
                    .with_hint(hint));
            }
        }
        Ok(())
    }
}

/// Whether values of type `found` can be stored in a column of type `expected`.
fn fits(found: &Type, expected: &Type) -> bool {
    found.same_kind(expected)
        || matches!(
            (found, expected),
            (Type::Interval, Type::String(_))
                | (Type::Array(Element::Interval), Type::Array(Element::String(_)))
        )
        || matches!((found, expected), (Type::Int64, Type::Float64 | Type::Float32 | Type::Numeric))
        || matches!(
            (found, expected),
            (Type::String(_), Type::Date | Type::Timestamp | Type::Uuid | Type::Time)
        )
}

/// See [`Rules::key_inputs`].
fn key_inputs(table: &Definition) -> Result<Vec<(usize, BTreeSet<usize>)>> {
    let mut all = Vec::new();
    for part in &table.key {
        let column = place_of(&table.columns, part.column, &table.name)?;
        let mut inputs = BTreeSet::new();
        let mut open = vec![column];
        while let Some(index) = open.pop() {
            for id in table.columns[index].generated.iter().flat_map(|formula| &formula.uses) {
                let used = place_of(&table.columns, *id, &table.name)?;
                if inputs.insert(used) {
                    open.push(used);
                }
            }
        }
        if table.columns[column].generated.is_some() {
            all.push((column, inputs));
        }
    }
    Ok(all)
}

/// Sorts the generated columns into levels, so that each expression uses only generated columns
/// from earlier levels.
fn levels(table: &Definition) -> Result<Vec<Vec<usize>>> {
    let mut open = Vec::new();
    for (index, column) in table.columns.iter().enumerate() {
        if let Some(formula) = &column.generated {
            let uses = formula.uses.iter().map(|id| place_of(&table.columns, *id, &table.name));
            open.push((index, uses.collect::<Result<Vec<usize>>>()?));
        }
    }
    let mut levels = Vec::new();
    while !open.is_empty() {
        let waits = |uses: &[usize]| open.iter().any(|(index, _)| uses.contains(index));
        let (later, level): (Vec<_>, Vec<_>) =
            open.iter().cloned().partition(|(_, uses)| waits(uses));
        if level.is_empty() {
            return Err(circle(table, later));
        }
        levels.push(level.into_iter().map(|(index, _)| index).collect());
        open = later;
    }
    Ok(levels)
}

/// Returns the error for generated columns that depend on each other in a cycle. `open` lists each
/// column that could not be ordered, with the columns that it uses. The message omits columns that
/// only depend on the cycle.
fn circle(table: &Definition, mut open: Vec<(usize, Vec<usize>)>) -> Error {
    while let Some(unused) =
        open.iter().position(|(place, _)| !open.iter().any(|(_, uses)| uses.contains(place)))
    {
        open.remove(unused);
    }
    let names = open.iter().map(|(place, _)| format!("`{}`", table.columns[*place].name));
    let names = names.collect::<Vec<String>>().join(", ");
    let error =
        Error::schema(format!("generated columns depend on each other in a circle: {names}"));
    let first = open.first().map(|(index, _)| &table.columns[*index].name[..]);
    first.into_iter().fold(error.with_table(&table.name), Error::with_column)
}

//! Binds a view or a function of the schema by itself, and reports what its names mean (J14).

use super::scope::Named;
use super::{Binder, Bound, Environment, Operand, Output, Relation};
use crate::googlesql::parse::stored;
use crate::postgres::restate::{Places, start_of};
use engine::tree::{Col, Rel, Scan};
use sqlparser::ast::{Ident, ObjectName, TableAlias};
use sqlparser::tokenizer::Location;
use std::collections::{BTreeMap, BTreeSet};
use tables::Error;
use tables::Result;
use tables::catalog::Dialect::Postgres;
use tables::catalog::Uses;
use tables::catalog::{Object, quoted_name};

/// What the binder has found so far.
#[derive(Default)]
pub(super) struct Recorder {
    uses: Uses,
    places: Places,
    /// For each column of a scan, the ids of its table and of itself.
    origins: BTreeMap<Col, (u32, u32)>,
}

/// Binds the query of a view, a call of a function, or the properties of a graph.
///
/// # Errors
/// The text is invalid in the environment's catalog.
pub fn declared(environment: Environment<'_>, object: &Object) -> Result<(Bound, Uses, Places)> {
    let mut binder = Binder::new(environment);
    binder.recorder = Some(Box::default());
    let relation = match object.view() {
        Some(view) => binder.expanding(object, |binder| binder.view(&object.name, view))?,
        None if object.graph().is_some() => binder.whole_graph(object)?,
        None => binder.example_call(object)?,
    };
    let mut outputs = relation.outputs.iter();
    outputs.try_for_each(|output| super::graph::check_returned(&output.name, &output.data_type))?;
    let Recorder { uses, places, .. } = *binder.recorder.take().unwrap_or_default();
    let bound = binder.finish(relation);
    let results = bound.columns.iter().map(|column| column.field.clone()).collect();
    let behaviours = environment.catalog.behaviours(&uses.columns);
    Ok((bound, Uses { behaviours, results, ..uses }, places))
}

impl Binder<'_> {
    /// Binds a call with NULL for each parameter that has no default.
    fn example_call(&mut self, object: &Object) -> Result<Relation> {
        let parameters = object.function().into_iter().flat_map(|function| &function.parameters);
        let required = parameters.filter(|parameter| parameter.default.is_none());
        let arguments: Vec<String> =
            required.map(|parameter| format!("{} => NULL", quoted_name(&parameter.name))).collect();
        let call = stored(&format!("{}({})", quoted_name(&object.name), arguments.join(", ")))?;
        let value = self.expr(&call)?.expr;
        let output = Output::named(&object.name, self.new_column("value"), value.data_type.clone());
        let rel = Rel::unit().map(vec![(output.column, value)]);
        Ok(Relation { rel, outputs: vec![output], is_value: false })
    }

    /// Runs `bind` for a text of a view or a function.
    pub(super) fn expanding<T>(
        &mut self,
        object: &Object,
        bind: impl FnOnce(&mut Self) -> Result<T>,
    ) -> Result<T> {
        if self.expanded.contains(&object.id) {
            let verb = if object.function().is_some() { "call" } else { "read" };
            return Err(Error::schema(format!(
                "{} `{}` would {verb} itself",
                object.what(),
                object.name
            )));
        }
        self.note_id(object.id);
        self.expanded.push(object.id);
        let result = bind(self);
        self.expanded.pop();
        result
    }

    /// Refuses a temporary view whose text has got another meaning (G51).
    pub(super) fn check_temporary(&self, view: &Object) -> Result<()> {
        self.environment.catalog.check_meanings(view)?;
        if view.meanings.is_none() || self.recorder.is_some() {
            return Ok(());
        }
        // If the text cannot be bound, its expansion reports why.
        declared(self.environment, view).map_or(Ok(()), |(_, uses, _)| view.check_found(&uses))
    }

    /// The recorder, while the binder is in the outermost text.
    fn recording(&mut self) -> Option<&mut Recorder> {
        self.recorder.as_deref_mut().filter(|_| self.expanded.len() == 1)
    }

    /// Notes an object that the statement finds only when it runs. A view does not depend on it.
    pub(crate) fn note_late(&mut self, id: u32) {
        self.uses.insert(id);
    }

    /// Notes that the statement relies on a table or an object.
    pub(crate) fn note_id(&mut self, id: u32) {
        self.uses.insert(id);
        if let Some(recorder) = self.recording() {
            recorder.uses.ids.insert(id);
        }
    }

    pub(super) fn note_scan(&mut self, scan @ Scan { table, columns, .. }: &Scan) {
        self.note_id(table.id());
        let Some(recorder) = &mut self.recorder else { return };
        let origin = |position: usize| (table.id(), table.columns()[position].id);
        recorder.origins.extend(columns.iter().map(|read| (read.column, origin(read.position))));
        self.note_index(scan);
    }

    pub(super) fn note_index(&mut self, Scan { table, forced, .. }: &Scan) {
        let Some(recorder) = &mut self.recorder else { return };
        let index = forced.as_ref().and_then(|name| table.index(name));
        recorder.uses.indexes.extend(index.map(|index| index.definition().id));
    }

    /// Notes where the text names a table or a view.
    pub(super) fn note_place(&mut self, id: u32, name: &ObjectName, alias: &Option<TableAlias>) {
        if let Some(recorder) = self.recording() {
            recorder.places.tables.insert(start_of(name), (id, alias.clone()));
        }
    }

    /// Notes where a `regclass` literal names a table. Views do not count, because they could then
    /// depend on themselves.
    pub(crate) fn note_class(&mut self, at: Location, name: &str) {
        let table = self.environment.catalog.find(name);
        let id = table.filter(|of| of.definition().materialized.is_none()).map(|of| of.id());
        if let Some((id, recorder)) = id.zip(self.recording()) {
            recorder.uses.ids.insert(id);
            recorder.places.classes.insert(at, id);
        }
    }

    /// Notes columns that the text uses without a name. Only PostgreSQL's dialect keeps them (G38).
    pub(super) fn note_implied(&mut self, columns: &[Named]) {
        if self.case() == Postgres
            && let Some(Recorder { uses, origins, .. }) = self.recording()
        {
            uses.columns.extend(
                columns.iter().map(|named| origins.get(&named.value.expr.as_column()?).copied()),
            );
        }
    }

    /// Notes the columns of the star at a location, and a list that can replace it. A star for
    /// which no list exists follows its tables, unless that changes the columns of the view.
    pub(crate) fn note_star(&mut self, at: Location, columns: &[Named]) {
        let Some(recorder) = self.recording().filter(|_| at != Location::empty()) else { return };
        let name = |named: &Named| match &named.table[..] {
            "" => Postgres.name(&named.name),
            table => format!("{}.{}", Postgres.name(table), Postgres.name(&named.name)),
        };
        let names = Vec::from_iter(columns.iter().map(name));
        if BTreeSet::from_iter(&names).len() == names.len()
            && columns.iter().all(|named| named.is_named)
        {
            recorder.places.stars.insert(at, names.join(", "));
            self.note_implied(columns);
        }
    }

    /// Notes that the text reads a whole row, which shows the names of its columns.
    pub(crate) fn note_row(&mut self, columns: &[Named]) {
        let is_postgres = self.case() == Postgres;
        if let Some(recorder) = self.recording() {
            recorder.places.has_rows = true;
            let derived = columns.iter().filter(|named| is_postgres && named.schema.is_none());
            recorder.uses.row_fields.extend(derived.map(|named| named.name.clone()));
        }
    }

    /// Notes the value that a name stands for.
    pub(crate) fn note_value(&mut self, path: &[Ident], value: &Operand) {
        if self.recorder.is_some() && matches!(value.expr.data_type, scalar::Type::Struct(_)) {
            self.note_row(&self.row_at(path).unwrap_or_default());
        }
        let depth = self.recorder.as_ref().and_then(|_| self.depth_of(path));
        if let Some(Recorder { uses, origins, .. }) = self.recording() {
            let at = path[0].span.start;
            uses.scopes.extend(depth.map(|depth| (at.line, at.column, depth)));
            uses.columns
                .push(value.expr.as_column().and_then(|column| origins.get(&column).copied()));
        }
    }
}

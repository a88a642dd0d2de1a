//! Binds a `FROM` clause: tables, views, subqueries and arrays.

use super::dialect::{GoogleSql, Rules};
use super::encoded::Encoded;
use super::items::fields_of;
use super::join::drops_left;
use super::scope::{Level, Named};
use super::{Binder, Form, Lock, Operand, Relation, refuse_if, repeats};
use crate::googlesql::parse::hints::{self, StatementHints};
use crate::googlesql::parse::suggestions::FROM_FILE;
use crate::googlesql::parse::{is_system_schema, parse_with_hints, position};
use crate::postgres;
use crate::syntax::Ast;
use crate::syntax::stored::{is_no_lock, remove_dropped};
use engine::tree::{Col, Expr, Rel, Scan, ScanColumn};
use proto::request::LockMode;
use scalar::Type;
use sqlparser::ast::{self, JoinConstraint, JoinOperator, Spanned, TableFactor};
use std::collections::BTreeSet;
use std::sync::Arc;
use tables::Result;
use tables::catalog::{Dialect, Table, View};
use tables::postgres::SqlState;
use tables::{Code, Error};

/// The columns of system tables that name an element of the schema.
const SYSTEM_KEYS: [&str; 10] = [
    "TABLE_NAME",
    "oid",
    "relname",
    "attrelid",
    "adrelid",
    "conrelid",
    "indrelid",
    "indexrelid",
    "objoid",
    "seqrelid",
];

/// The deepest nesting of views.
const VIEW_DEPTH_MAX: usize = 20;

/// The schema in a name of the catalog. The default schema is empty.
fn schema_of(name: &str) -> String {
    name.split_once('.').map_or("", |(schema, _)| schema).to_owned()
}

/// Returns `None` for a table with a synonym, which can be in another schema.
pub(super) fn schema_of_table(table: &Table) -> Option<String> {
    table.definition().synonyms.is_empty().then(|| schema_of(table.name()))
}

/// Rows, and the names of their columns.
pub(crate) struct Source {
    pub rel: Rel,
    pub names: Vec<Named>,
}

/// A name in `FROM`, or a call of a table function.
#[derive(Clone, Copy)]
pub(crate) struct NamedTable<'f> {
    pub name: &'f ast::ObjectName,
    pub arguments: Option<&'f [ast::FunctionArg]>,
    pub alias: &'f Option<ast::TableAlias>,
    pub sample: &'f Option<ast::TableSampleKind>,
}

impl<'f> NamedTable<'f> {
    /// Returns `None` for other kinds of tables, and refuses the clauses that no such table takes.
    pub fn of(factor: &'f TableFactor) -> Result<Option<NamedTable<'f>>> {
        let TableFactor::Table {
            name,
            alias,
            args,
            with_hints,
            version,
            with_ordinality,
            partitions,
            json_path,
            sample,
            index_directives,
            inheritance,
        } = factor
        else {
            return Ok(None);
        };
        refuse_if(version.is_some(), "FOR SYSTEM_TIME").map_err(|error| {
            error
                .with_hint("to read old versions, use SET READ_ONLY_STALENESS = 'READ_TIMESTAMP …'")
        })?;
        refuse_if(*with_ordinality, "WITH ORDINALITY after a table function")
            .map_err(|error| error.with_hint("write UNNEST(GENERATE_ARRAY(1, 3)) WITH OFFSET"))?;
        refuse_if(!with_hints.iter().all(is_no_lock), "WITH (…) after a table")?;
        refuse_if(!partitions.is_empty(), "PARTITION after a table")?;
        refuse_if(json_path.is_some(), "a JSON path after a table")?;
        refuse_if(!index_directives.is_empty(), "USE INDEX")?;
        refuse_if(inheritance.is_some(), "ONLY, or * after a table,")?;
        let arguments = match args {
            None => None,
            Some(ast::TableFunctionArgs { args, settings }) => {
                refuse_if(settings.is_some(), "SETTINGS")?;
                Some(&args[..])
            }
        };
        Ok(Some(NamedTable { name, arguments, alias, sample }))
    }
}

/// The binder's state while it binds the query of a view.
pub(crate) struct ViewContext {
    depth: usize,
    /// Whether this view or an enclosing one has `SQL SECURITY DEFINER`.
    has_all_rights: bool,
    pub hints: StatementHints,
    /// The schemas in which its text finds names, in PostgreSQL's dialect.
    pub path: Vec<String>,
    /// The ids of the tables and views that it was created with.
    pub uses: Vec<u32>,
}

impl Source {
    pub fn outer_columns(&self) -> BTreeSet<Col> {
        self.rel.outer_columns().into_iter().collect()
    }

    /// Sets the table alias of all columns.
    pub fn rename_table(&mut self, alias: &str) {
        self.names.retain(|named| !named.needs_table);
        self.names.iter_mut().for_each(|named| alias.clone_into(&mut named.table));
    }

    /// Applies the list in `AS alias (a, b)`, if there is one.
    pub fn rename_columns(&mut self, alias: &ast::TableAlias, rules: Rules) -> Result<()> {
        let mut listed: Vec<_> = self.names.iter_mut().filter(|named| named.is_listed()).collect();
        let names = column_names(alias, listed.len(), rules)?;
        for (named, name) in listed.iter_mut().zip(names) {
            (named.name, named.is_named, named.is_repeat) = (name, true, false);
        }
        Ok(())
    }
}

impl Relation {
    /// Applies the list in `WITH name (a, b)`, if there is one.
    pub(super) fn with_names(mut self, alias: &ast::TableAlias, rules: Rules) -> Result<Relation> {
        let names = column_names(alias, self.outputs.len(), rules)?;
        self.is_value &= names.is_empty();
        for (output, name) in self.outputs.iter_mut().zip(names) {
            (output.name, output.is_named) = (name, true);
        }
        Ok(self)
    }
}

impl Binder<'_> {
    /// Commas are joins too, and joins bind from left to right. But a `RIGHT JOIN` or a `FULL JOIN`
    /// reaches back only to the comma before it.
    pub(super) fn from(&mut self, items: &[ast::TableWithJoins]) -> Result<Source> {
        let cross = JoinOperator::CrossJoin(JoinConstraint::None);
        let Some((first, rest)) = items.split_first() else {
            return Ok(Source { rel: Rel::unit(), names: Vec::new() });
        };
        let mut source = self.joins(first, &[])?;
        let is_standard = self.dialect.rules().has_standard_tables;
        for item in rest {
            if item.joins.iter().any(|join| is_standard || drops_left(&join.join_operator)) {
                let table_with_joins = Box::new(item.clone());
                let nested = TableFactor::NestedJoin { table_with_joins, alias: None };
                source = self.join(source, &nested, &cross, &[])?;
            } else {
                source = self.join(source, &item.relation, &cross, &[])?;
                source = self.join_all(source, &item.joins, &[])?;
            }
        }
        Ok(source)
    }

    fn joins(&mut self, item: &ast::TableWithJoins, before: &[Named]) -> Result<Source> {
        let first = self.factor(&item.relation, [before, &[]])?;
        self.join_all(first, &item.joins, before)
    }

    fn join_all(&mut self, first: Source, all: &[ast::Join], before: &[Named]) -> Result<Source> {
        all.iter().try_fold(first, |left, ast::Join { relation, global, join_operator }| {
            refuse_if(*global, "GLOBAL JOIN")?;
            self.join(left, relation, join_operator, before)
        })
    }

    /// `left` has the names that an array or a `LATERAL` subquery may use.
    pub(super) fn factor(&mut self, factor: &TableFactor, left: [&[Named]; 2]) -> Result<Source> {
        if self.row_locks.is_empty() || matches!(factor, TableFactor::NestedJoin { .. }) {
            return self.table_factor(factor, left);
        }
        self.locked_item(factor, |binder| binder.table_factor(factor, left))
    }

    fn table_factor(&mut self, factor: &TableFactor, left: [&[Named]; 2]) -> Result<Source> {
        self.count_table()?;
        let named = NamedTable::of(factor)?;
        let (mut source, alias, sample) = match factor {
            _ if let Some(NamedTable { name, arguments: None, alias, sample }) = named => {
                let source = self.named(name, alias);
                (source.map_err(|error| error.at(position(name.span())))?, alias, sample)
            }
            _ if let Some(call) = named
                && let Some(path) = self.read_call(&call) =>
            {
                (self.file(path, name_of(call.alias))?, call.alias, call.sample)
            }
            TableFactor::Derived { lateral, subquery, alias, sample } => {
                let visible = Level::of(if *lateral { left.concat() } else { Vec::new() });
                let (mut relation, _) = self.within(visible, |binder| binder.query(subquery))?;
                if self.environment.postgres.is_some() && !subquery.locks.is_empty() {
                    relation.rel = relation.rel.fenced(false);
                }
                if let Some(row) = alias
                    .as_ref()
                    .filter(|alias| !alias.explicit && self.dialect.rules().has_standard_tables)
                {
                    check_assigned_row(&relation, row.columns.len())?;
                }
                (self.source_of(relation, name_of(alias)), alias, sample)
            }
            TableFactor::NestedJoin { table_with_joins, alias } => {
                let mut source = self.joins(table_with_joins, &left.concat())?;
                name_of(alias).into_iter().for_each(|alias| source.rename_table(alias));
                (source, alias, &None)
            }
            call => return self.dialect.table_function(self, call, left),
        };
        if matches!(factor, TableFactor::NestedJoin { alias: Some(_), .. }) {
            // The alias hides the tables of the join, and so their schemas.
            source.names.iter_mut().for_each(|named| named.schema = None);
        }
        alias.iter().try_for_each(|alias| source.rename_columns(alias, self.dialect.rules()))?;
        Ok(Source { rel: self.sampled(source.rel, sample.as_ref())?, names: source.names })
    }

    fn named(&mut self, path: &ast::ObjectName, given: &Option<ast::TableAlias>) -> Result<Source> {
        let (written, alias) = (&marked_name(path)[..], name_of(given));
        let catalog = self.environment.catalog;
        let short = hints::split(written).0;
        let alias = alias.unwrap_or(short.rsplit('.').next().unwrap_or(short));
        let index = hints::split(written).1;
        if let Some(relation) = self.with_query(short)? {
            refuse_if(index.is_some(), "FORCE_INDEX for a WITH query")?;
            return Ok(self.source_of(relation, Some(alias)));
        }
        if self.names_file(path) {
            refuse_if(index.is_some(), "FORCE_INDEX for a file")?;
            return self.file(short, name_of(given));
        }
        let name = &self.dialect.table_name(self, short)?[..];
        let built_in = || {
            let of_sequence = || {
                Some(postgres::sequence_query(postgres::sequence_named(catalog, name).ok()?.object))
            };
            postgres::catalog_view(name).map(str::to_owned).or_else(of_sequence)
        };
        if let Some(text) = self
            .environment
            .postgres
            .filter(|_| catalog.find(name).is_none())
            .and_then(|_| built_in())
        {
            let Ast::Query(query) = crate::postgres::parse::parse(&text)?.0 else {
                return Err(Error::internal("a view of the catalog is not a query"));
            };
            // The places in this text are not those of the view that is recorded.
            let recorder = self.recorder.take();
            let relation = self.apart(0, 0, |binder| binder.query(&query));
            self.recorder = recorder;
            let relation = relation.map_err(Error::without_position)?;
            return Ok(self.source_of(relation, Some(alias)));
        }
        self.check_same_source(name)?;
        if let Some(object) = catalog.objects.find(name)
            && let Some(view) = object.view()
            && (index.is_none() || self.environment.postgres.is_some())
        {
            refuse_if(index.is_some(), "FORCE_INDEX for a view")?;
            self.check_temporary(object)?;
            self.note_place(object.id, path, given);
            let relation = self.expanding(object, |binder| binder.view(name, view))?;
            let mut source = self.source_of(relation, Some(alias));
            source.names.iter_mut().for_each(|named| named.schema = Some(schema_of(name)));
            return Ok(source);
        }
        if let Some((schema, name)) = name.split_once('.').filter(|(prefix, _)| {
            is_system_schema(prefix)
                || self.environment.postgres.is_some() && *prefix == postgres::CATALOG
        }) {
            return self.system_table(schema, name, alias);
        }
        let is_file = [".csv", ".tsv", ".json", ".jsonl", ".parquet", ".xlsx", ".gz"]
            .iter()
            .any(|end| name.ends_with(end));
        let table = catalog
            .table(name)
            .map_err(|error| if is_file { error.with_hint(FROM_FILE) } else { error })?;
        catalog.check_enums(table)?;
        let (mut scan, names) = self.scan(table, alias);
        if !self.has_all_rights() {
            self.privileges.add_table(table, positions(&scan), true);
        }
        let forced = index.map(hints::forced);
        if let Some(id) = forced.as_ref().and_then(|(name, _)| self.vector_index(table, name)) {
            self.note_id(id);
        } else if let Some((index, is_loose)) = forced {
            let managed = table.index(index).filter(|found| found.definition().is_managed);
            let index = &managed.map_or(index, |found| found.name()).to_lowercase();
            if !self.has_all_rights() {
                self.privileges.add_index(table, index);
            }
            scan.forced = Some(index.to_owned());
            scan.is_forced_loosely = is_loose;
        }
        self.note_scan(&scan);
        self.note_place(table.id(), path, given);
        Ok(Source { rel: Rel::Scan(scan), names })
    }

    /// Refuses a name in a temporary view if another session has given it to another table or view.
    fn check_same_source(&self, name: &str) -> Result<()> {
        let catalog = self.environment.catalog;
        let text = self.expanded.last().filter(|id| tables::catalog::TEMPORARY_IDS.contains(id));
        if let Some(object) = text.and_then(|id| catalog.objects.by_id(*id))
            && let Some(view) = object.view()
            && catalog.id_of(name).is_some_and(|id| !view.uses.contains(&id))
        {
            let message = format!("`{name}` was replaced after view `{}` was created", object.name);
            return Err(Error::schema(message).with_hint("create the view again"));
        }
        Ok(())
    }

    /// The full name that a name means in GoogleSQL. In a text of the schema, it means a temporary
    /// table only if it did when that text was declared (G51).
    pub(crate) fn meant<'n>(&self, written: &'n str) -> std::borrow::Cow<'n, str> {
        let catalog = self.environment.catalog;
        let name = crate::names::meant(catalog, written);
        let Some(text) = self.expanded.last() else { return name };
        let view = catalog.objects.by_id(*text).and_then(|object| object.view());
        let is_used =
            view.zip(catalog.id_of(&name)).is_some_and(|(view, id)| view.uses.contains(&id));
        if is_used { name } else { written.into() }
    }

    /// The id of a table's vector index from before level 8. A scan that forces it reads the table.
    pub(super) fn vector_index(&self, table: &tables::catalog::Table, name: &str) -> Option<u32> {
        let schema =
            table.name().rsplit_once('.').map_or(String::new(), |(schema, _)| format!("{schema}."));
        let object = self.environment.catalog.objects.find(&(schema + name))?;
        (object.vector_index()?.table == table.id()).then_some(object.id)
    }

    /// Registers a system table with the statement, and returns its position in that list.
    pub(super) fn system_index(&mut self, key: [String; 2]) -> usize {
        self.system.iter().position(|known| *known == key).unwrap_or_else(|| {
            self.system.push(key);
            self.system.len() - 1
        })
    }

    fn system_table(&mut self, schema: &str, name: &str, alias: &str) -> Result<Source> {
        let declared = (self.environment.system)(schema, name)?;
        let key = [schema, name].map(str::to_uppercase);
        let name = key.join(".");
        let index = self.system_index(key);
        let columns: Vec<_> = declared.iter().map(|column| self.new_column(&column.name)).collect();
        let names = declared.iter().zip(&columns).map(|(definition, column)| {
            let value = self.dialect.imported(Expr::column(*column, system_type(definition)?));
            let name = if self.environment.postgres.is_some() {
                definition.name.to_lowercase()
            } else {
                definition.name.clone()
            };
            Ok(Named { is_hidden: definition.hidden, ..Named::new(alias, &name, value) })
        });
        let keys = declared.iter().zip(&columns).filter(|(of, _)| SYSTEM_KEYS.contains(&&*of.name));
        let keys = keys.map(|(_, column)| *column).collect();
        Ok(Source {
            names: names.collect::<Result<_>>()?,
            rel: Rel::System { name, index, columns, keys },
        })
    }

    /// Gives each column of a table a new number (B1).
    pub(super) fn scan(&mut self, table: &Arc<Table>, alias: &str) -> (Scan, Vec<Named>) {
        let mut columns = Vec::new();
        let mut names = Vec::new();
        for (position, declared) in
            table.columns().iter().enumerate().filter(|(_, definition)| !definition.filling)
        {
            let column = self.new_column(&declared.name);
            columns.push(ScanColumn { column, position, is_carried: false });
            self.note_collation(column, declared.has_collation_c);
            if declared.is_tokenlist() {
                self.encoded.insert(column, Encoded::Tokens(table.clone(), position));
            } else {
                self.note_proto(column, declared.proto.as_deref());
            }
            names.push(Named {
                schema: schema_of_table(table),
                is_hidden: declared.hidden,
                // Cloud Spanner shows the hidden key by its name, and PostgreSQL has none (G13).
                is_named: !declared.is_internal() || self.is_strict() && !declared.serves_index,
                synonym: declared.synonym.clone(),
                proto: declared.proto.clone(),
                has_tokens: declared.is_tokenlist(),
                ..Named::new(
                    alias,
                    &declared.name,
                    self.dialect.imported(Expr::column(column, Type::of_column(declared))),
                )
            });
        }
        if self.dialect.rules().has_standard_groups {
            let added = table
                .indexes()
                .iter()
                .find(|index| index.is_public() && index.definition().is_primary);
            let key = added.map_or(table.path().parts(), |index| index.indexed());
            let key =
                columns.iter().filter(|read| key.contains(&read.position)).map(|read| read.column);
            let all = columns
                .iter()
                .map(|read| (read.column, Type::of_column(&table.columns()[read.position])));
            self.dependencies.push((key.collect(), all.collect()));
        }
        if self.lock > self.least_lock() {
            self.privileges.add_locked(table);
        }
        let mut scan = Scan {
            table: table.clone(),
            columns,
            lock: if self.lock > Lock::Share { LockMode::Exclusive } else { LockMode::Shared },
            is_for_share: self.lock == Lock::Share,
            strength: self.strength(),
            changes: None,
            forced: None,
            is_forced_loosely: false,
            within: None,
            predicates: Vec::new(),
        };
        // What a view uses must not depend on indexes.
        if self.recorder.is_none() {
            self.note_indexed_values(&mut scan, &names);
        }
        (scan, names)
    }

    pub(super) fn has_all_rights(&self) -> bool {
        self.view.as_ref().is_some_and(|view| view.has_all_rights)
    }

    /// Binds the query of a view, which sees no name of the statement.
    pub(super) fn view(&mut self, name: &str, view: &View) -> Result<Relation> {
        let depth = self.view.as_ref().map_or(0, |outer| outer.depth) + 1;
        if depth > VIEW_DEPTH_MAX {
            let message = format!("views are nested more than {VIEW_DEPTH_MAX} deep");
            return Err(Error::new(Code::Limit, message));
        }
        if !self.has_all_rights() {
            self.privileges.add_view(name);
        }
        let catalog = self.environment.catalog;
        let is_foreign =
            self.environment.postgres.is_some() && catalog.dialect == Dialect::GoogleSql;
        let zone = self.zone().map_or("UTC", |zone| zone.name());
        if is_foreign && zone != catalog.time_zone.as_deref().unwrap_or("UTC") {
            return Err(Error::unsupported(
                "a view in GoogleSQL needs the time zone of its database",
            ));
        }
        let (Ast::Query(mut query), hints) = (match catalog.dialect {
            Dialect::GoogleSql => parse_with_hints(&view.query, false)?,
            Dialect::Postgres => {
                crate::postgres::parse::parse(&view.query).map(|(ast, facts)| (ast, facts.hints))?
            }
        }) else {
            return Err(Error::internal("the query of a view cannot be read"));
        };
        remove_dropped(&mut query, catalog.dialect);
        let has_all_rights = self.has_all_rights() || view.is_definer;
        let outer = self.view.replace(ViewContext {
            depth,
            has_all_rights,
            hints,
            path: postgres::path_of_view(name),
            uses: view.uses.clone(),
        });
        let dialect = self.dialect;
        self.dialect = if is_foreign { &GoogleSql } else { dialect };
        let relation = self.apart(0, 0, |binder| binder.query(&query));
        (self.view, self.dialect) = (outer, dialect);
        let mut relation = relation.map_err(Error::without_position)?;
        if view.is_definer {
            // The empty filter is a barrier: the planner reorders no join across it. So an
            // expression of the statement never sees a row that a join of the view removes.
            relation.rel = Rel::Filter { input: Box::new(relation.rel), conditions: Vec::new() };
        }
        Ok(relation)
    }

    /// Names the rows of a subquery. If each row is one value, the alias stands for that value, and
    /// the fields of a STRUCT are columns.
    pub(crate) fn source_of(&mut self, relation: Relation, alias: Option<&str>) -> Source {
        let Relation { rel, outputs, is_value } = relation;
        let table = alias.unwrap_or_default();
        let mut names: Vec<Named> =
            outputs.into_iter().map(|output| output.into_named(table)).collect();
        let ([row], true) = (&mut names[..], is_value) else {
            if self.dialect.rules().has_standard_tables {
                names.iter_mut().for_each(|named| {
                    named.value = self.dialect.imported(named.value.expr.clone()).into()
                });
            } else {
                repeats::mark(&mut names, &rel);
            }
            return Source { rel, names };
        };
        (row.is_row, row.is_named) = (true, alias.is_some());
        alias.into_iter().for_each(|alias| alias.clone_into(&mut row.name));
        if matches!(row.value.expr.data_type, Type::Json | Type::Struct(_)) {
            row.table.clear();
        }
        let mut computed = Vec::new();
        if let Ok(fields) = fields_of(&row.value) {
            row.is_hidden = true;
            let locals = self.locals(&rel);
            let column = |field| self.output(field, &locals, &mut computed).into_named(table);
            names.extend(fields.into_iter().map(column));
        }
        Source { rel: rel.map(computed), names }
    }
}

/// Checks the query of `SET (a, b) = (SELECT …)`. It runs once for each column, so no two of them
/// may depend on one random value.
fn check_assigned_row(relation: &Relation, count: usize) -> Result<()> {
    if relation.outputs.len() != count {
        return Err(Error::syntax("number of columns does not match number of values"));
    }
    let (mut rows, mut is_random) = (&relation.rel, false);
    let is_own = |column: &Col| {
        relation.outputs.iter().filter(|output| output.column == *column).count() == 1
    };
    if let Rel::Map { input, columns } = rows
        && columns.iter().all(|(column, _)| is_own(column))
    {
        rows = input;
    }
    rows.each_expr(&mut |expr| is_random |= expr.is_volatile());
    let mut varying = count;
    relation.rel.each(&mut |rel| {
        if let Rel::Map { columns, .. } = rel {
            varying -= columns
                .iter()
                .filter(|(column, value)| {
                    is_own(column) && matches!(value.kind, engine::tree::ExprKind::Literal(_))
                })
                .count()
                .min(varying);
        }
    });
    refuse_if(is_random && varying > 1, "an assignment of several columns from a random row")
}

/// The columns of a scan, each with its position in the table.
pub(super) fn positions(scan: &Scan) -> Vec<(Col, usize)> {
    scan.columns.iter().map(|scanned| (scanned.column, scanned.position)).collect()
}

/// The type of the elements that `UNNEST` gives.
pub(crate) fn element_type(array: &Operand) -> Result<Type> {
    match (array.expr.data_type.element(), &array.form) {
        (Some(element), _) => Ok(element.clone()),
        (None, Form::Null) => Ok(Type::Int64),
        _ => Err(Error::type_error(format!("UNNEST needs an array, not {}", array.expr.data_type))),
    }
}

/// A dotted name, with the mark of `FORCE_INDEX` if it has one.
pub(crate) fn marked_name(name: &ast::ObjectName) -> String {
    let parts = name.0.iter().filter_map(|part| Some(&part.as_ident()?.value[..]));
    parts.collect::<Vec<&str>>().join(".")
}

pub(crate) fn name_of(alias: &Option<ast::TableAlias>) -> Option<&str> {
    alias.as_ref().map(|alias| &alias.name.value[..])
}

/// The names that an alias lists for `count` columns. It may list none.
fn column_names(alias: &ast::TableAlias, count: usize, rules: Rules) -> Result<Vec<String>> {
    let ast::TableAlias { explicit: _, name, columns, at } = alias;
    refuse_if(at.is_some(), "AT after an alias")?;
    if columns.len() > count || (1..count).contains(&columns.len()) && !rules.has_standard_tables {
        let listed = columns.len();
        let error = Error::syntax(format!("`{name}` has {count} columns, but names {listed}"));
        return Err(error.with_state(SqlState::InvalidColumnReference));
    }
    let name = |ast::TableAliasColumnDef { name, data_type }: &_| {
        refuse_if(data_type.is_some(), "a type in the columns of an alias")?;
        Ok(name.value.clone())
    };
    columns.iter().map(name).collect()
}

/// The type of a system table's column. The options of an array of STRUCTs are its fields.
fn system_type(column: &tables::catalog::Column) -> Result<Type> {
    if column.options.is_empty() {
        return Ok(Type::of_column(column));
    }
    let field = |(name, data_type): &(String, String)| {
        let data_type = data_type
            .parse::<tables::Type>()
            .map_err(|_| Error::internal(format!("unknown type {data_type}")))?;
        Ok(scalar::Field { name: name.clone(), of: (&data_type).into() })
    };
    Ok(Type::Struct(column.options.iter().map(field).collect::<Result<_>>()?).array())
}

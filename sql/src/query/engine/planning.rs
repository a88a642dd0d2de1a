//! Turns a query's syntax tree into an executable plan.
//!
//! ```text
//!   query ─ rewritten ─▶ dialect of DataFusion ─ logical ─▶ Template ─ optimised ─▶ Planned
//! ```

use super::{Demand, Engine, Planned, Tables, name_of, optimising, parser_options};
use crate::parser::is_system_schema;
use crate::parser::{Ast, parse};
use crate::query::dialect::{self, access, columns, folding, hidden, sorted, views, zones};
use crate::query::failures::{from_datafusion, from_panic, repeats_name};
use crate::query::parsed::Parsed;
use crate::query::rules::repairs::{Repair, is_on};
use crate::query::rules::{captures, conversions, repeats, unnest};
use crate::query::scan::Reader;
use crate::query::template::{self, Template};
use crate::query::{NO_PARAMS, Params, protos, stack, structs};
use crate::system::{self, Loaded, SystemTable};
use datafusion::common::tree_node::{TreeNode, TreeNodeRecursion};
use datafusion::common::{DFSchema, TableReference};
use datafusion::logical_expr::LogicalPlan;
use datafusion::sql::planner::{PlannerContext, SqlToRel};
use futures::FutureExt;
use parking_lot::Mutex;
use proto::KeyRange;
use scalar::Zone;
use sqlparser::ast;
use std::future::Future;
use std::panic::AssertUnwindSafe;
use std::sync::Arc;
use tables::catalog::{Catalog, Column, Table, View};
use tables::internal::Result;
use tables::{Error, Field, Type};

/// A query in DataFusion's dialect.
struct Rewritten {
    query: ast::Query,
    /// See [`Template::names`].
    names: Option<Vec<String>>,
    /// See [`Template::spellings`].
    spellings: Vec<String>,
}

impl Engine {
    /// Plans a query over a catalog's tables, as seen by a reader.
    pub(crate) async fn plan(
        &self,
        catalog: &Catalog,
        reader: &Reader,
        query: &ast::Query,
        params: &Params,
    ) -> Result<Planned> {
        self.plan_within(catalog, reader, query, params, None).await
    }

    /// Like [`plan`](Self::plan) for a single-table query. If `within` is given, the query sees
    /// only rows in that primary key range.
    pub(crate) async fn plan_within(
        &self,
        catalog: &Catalog,
        reader: &Reader,
        query: &ast::Query,
        params: &Params,
        within: Option<&KeyRange>,
    ) -> Result<Planned> {
        guarded(Box::pin(self.plan_anew(catalog, reader, query, params, within))).await
    }

    /// Like [`plan`](Self::plan) for a statement's query, but uses the statement's template if
    /// there is one.
    pub(crate) async fn plan_kept(
        &self,
        catalog: &Catalog,
        reader: &Reader,
        parsed: &Parsed,
        query: &ast::Query,
        params: &Params,
    ) -> Result<Planned> {
        guarded(Box::pin(async move {
            // `Repair::Values` is applied when a template is built. So a test that switches this
            // repair off must not use a cached template.
            let is_kept = template::accepts(params) && is_on(Repair::Values);
            let kept = is_kept.then(|| parsed.template(self, catalog));
            let Some(template) = kept.flatten() else {
                return self.plan_anew(catalog, reader, query, params, None).await;
            };
            let logical = self.bound(&template, catalog, reader, params)?;
            self.optimised(logical, &template, catalog, reader).await
        }))
        .await
    }

    /// Plans a query as a template that many runs can reuse. Returns `None` if the query cannot
    /// have a template, or is invalid. In that case each run plans the query with its own values,
    /// and reports any error.
    pub(crate) fn template(&self, catalog: &Catalog, query: &ast::Query) -> Option<Template> {
        let placeholders = template::placeholders(query)?;
        let rewritten = rewritten(query, catalog, None).ok()?;
        if system::is_read_by(&rewritten.query) {
            return None;
        }
        let template = self.logical(rewritten, catalog, None, &[]).ok()?;
        template.has_placeholders(placeholders).then_some(template)
    }

    async fn plan_anew(
        &self,
        catalog: &Catalog,
        reader: &Reader,
        query: &ast::Query,
        params: &Params,
        within: Option<&KeyRange>,
    ) -> Result<Planned> {
        let rewritten = rewritten(query, catalog, Some(params))?;
        let describe = |view: &View| self.columns_of(view, catalog);
        let system = system::load(&rewritten.query, catalog, &self.activity, &describe).await?;
        let template = self.logical(rewritten, catalog, Some(reader), &system)?;
        let logical = match within {
            Some(range) => template.within(range).map_err(|error| from_datafusion(error, &[]))?,
            None => LogicalPlan::clone(&template.plan),
        };
        self.optimised(logical, &template, catalog, reader).await
    }

    /// Returns the columns of a view. They do not depend on the session's rights.
    fn columns_of(&self, view: &View, catalog: &Catalog) -> Result<Vec<Field>> {
        let Ast::Query(query) = parse(&view.query)? else {
            return Err(Error::internal("the query of a view cannot be read"));
        };
        let mut catalog = catalog.clone();
        catalog.rights = None;
        let rewritten = rewritten(&query, &catalog, Some(&NO_PARAMS))?;
        let system = system::named_by(&rewritten.query).into_iter();
        let system: Vec<Loaded> = system.map(|table| (table, Vec::new())).collect();
        let template = self.logical(rewritten, &catalog, None, &system)?;
        let zone = Zone::of(&catalog)?;
        let logical = unnest::rewrite(LogicalPlan::clone(&template.plan));
        let logical = logical.and_then(|plan| conversions::of_plan(plan, zone.as_ref()));
        let logical = logical.map_err(|error| from_datafusion(error, &[]))?;
        Ok(result_columns(&logical, &template, &catalog))
    }

    fn logical(
        &self,
        rewritten: Rewritten,
        catalog: &Catalog,
        reader: Option<&Reader>,
        system: &[Loaded],
    ) -> Result<Template> {
        let Rewritten { mut query, names, spellings } = rewritten;
        let named = Mutex::default();
        let planners = self.planners_for(access::Members::of(&query), Zone::of(catalog)?.as_ref());
        let tables = Tables { engine: self, catalog, reader, system, named: &named, planners };
        let sql = SqlToRel::new_with_options(&tables, parser_options());
        let plan = |query: &ast::Query| {
            let mut query = Box::new(query.clone());
            folding::fold(&mut query);
            sql.sql_statement_to_plan(ast::Statement::Query(query))
        };
        let mut aliases = Vec::new();
        let numbered = repeats::Written::of(&query);
        let plan = match plan(&query) {
            Err(error) if repeats_name(&error) => {
                // In GoogleSQL, columns may share a name. In DataFusion they may not.
                aliases = dialect::aliases::alias_all(&mut query);
                match plan(&query) {
                    Err(error) if repeats_name(&error) => {
                        if sorted::rename(&mut query)? {
                            plan(&query)
                        } else {
                            Err(error)
                        }
                    }
                    planned => planned,
                }
            }
            planned => planned,
        };
        let plan = plan.and_then(|plan| repeats::check(&plan, &numbered).map(|()| plan));
        let plan = plan.and_then(|plan| captures::check(&plan, &query).map(|()| plan));
        let plan = plan.map_err(|error| from_datafusion(error, &catalog_columns(catalog)))?;
        let tables = named.lock().values().cloned().collect();
        Ok(Template { plan: Box::new(Box::new(plan)), names, spellings, aliases, numbered, tables })
    }

    /// Binds the parameter values and the reader for one run to a template.
    fn bound(
        &self,
        template: &Template,
        catalog: &Catalog,
        reader: &Reader,
        params: &Params,
    ) -> Result<LogicalPlan> {
        let named = &Mutex::default();
        let planners = self.planners.clone();
        let tables = Tables { engine: self, catalog, reader: None, system: &[], named, planners };
        let sql = SqlToRel::new_with_options(&tables, parser_options());
        let literal = |value: ast::Expr| {
            sql.sql_to_expr(value, &DFSchema::empty(), &mut PlannerContext::new())
        };
        template.bind(reader, params, &literal).map_err(|error| from_datafusion(error, &[]))
    }

    /// Converts operands, and optimises the plan. `logical` is the plan of `template` for this run.
    async fn optimised(
        &self,
        logical: LogicalPlan,
        template: &Template,
        catalog: &Catalog,
        reader: &Reader,
    ) -> Result<Planned> {
        let zone = Zone::of(catalog)?;
        let planner = self.start();
        let error = |error| from_datafusion(error, &catalog_columns(catalog));
        let logical = unnest::rewrite(logical);
        let logical = logical.and_then(|plan| conversions::of_plan(plan, zone.as_ref()));
        let logical = logical.map_err(error)?;
        let columns = result_columns(&logical, template, catalog);
        if columns.iter().any(|column| column.data_type == Type::Struct) {
            return Err(dialect::structs::no_column());
        }
        if template.tables.len() > 1 {
            self.estimates.prepare(template.tables.iter(), reader).await;
        }
        let plan = optimising::physical(&Arc::new(planner), logical).await?;
        let demand = Demand::default();
        let plan = demand.control(plan).map_err(error)?;
        Ok(Planned { columns, plan, context: self.context(), memory: self.memory.clone(), demand })
    }
}

/// Plans with enough stack space, and turns a panic into an error. Callers box the future, because
/// it is large and would otherwise enlarge every future that awaits it.
async fn guarded(planning: impl Future<Output = Result<Planned>>) -> Result<Planned> {
    let planned = AssertUnwindSafe(stack::planning(planning)).catch_unwind().await;
    planned.unwrap_or_else(|panic| Err(from_panic(&*panic)))
}

/// Translates a query. Without `params`, its parameters remain placeholders.
fn rewritten(query: &ast::Query, catalog: &Catalog, params: Option<&Params>) -> Result<Rewritten> {
    let names = dialect::names::output_names(query);
    let mut query = query.clone();
    views::expand(&mut query, catalog)?;
    let spelled = |query: &ast::Query| {
        if names.is_none() { columns::spellings(query, catalog) } else { Vec::new() }
    };
    let mut spellings = spelled(&query);
    hidden::leave_out(&mut query, catalog)?;
    zones::write(&mut query, Zone::of(catalog)?.as_ref())?;
    dialect::rewrite(&mut query, params)?;
    // The fields of `value.*` are known only now. Other names may have lost their spelling.
    spellings.extend(spelled(&query).into_iter().filter(|name| *name != name.to_lowercase()));
    Ok(Rewritten { query, names, spellings })
}

/// The names of all columns that the session is allowed to see.
fn catalog_columns(catalog: &Catalog) -> Vec<&str> {
    let is_known = |table: &Table, column: &Column| {
        catalog.rights.as_ref().is_none_or(|rights| rights.knows(table.id(), Some(column.id)))
    };
    let mut names = Vec::new();
    for table in catalog.tables() {
        let known = table.columns().iter().filter(|column| is_known(table, column));
        names.extend(known.map(|column| &column.name[..]));
    }
    names
}

/// Returns the names and types of a plan's output columns. If the template lacks the names as they
/// appear in the query, each name is an alias, a declared column name, or a name that DataFusion
/// chose.
fn result_columns(plan: &LogicalPlan, template: &Template, catalog: &Catalog) -> Vec<Field> {
    let Template { names, aliases, numbered, .. } = template;
    let fields = plan.schema().fields();
    let written = names.as_deref().filter(|names| names.len() == fields.len());
    let tables = tables_of(plan, catalog);
    let mut spellings = template.spellings.clone();
    if written.is_none() {
        spellings.extend(unnest::field_names(plan));
    }
    let mut declared = |index: usize, name: &str| {
        let number = name.strip_prefix('$').and_then(|number| number.parse::<usize>().ok());
        let name = number.and_then(|number| aliases.get(number)).map_or(name, String::as_str);
        let lowercase = name.to_lowercase();
        if let Some(found) = spellings.iter().position(|own| own.to_lowercase() == lowercase) {
            return spellings.remove(found);
        }
        // Several tables may spell a name differently. The column's own table takes precedence.
        let (qualifier, _) = plan.schema().qualified_field(index);
        let is_own = |known: &str| qualifier.is_some_and(|own| own.table() == known);
        let (own, others): (Vec<_>, Vec<_>) = tables.iter().partition(|(known, _)| is_own(known));
        let mut tables = own.into_iter().chain(others);
        let found = tables.find_map(|(_, table)| table.column(name));
        found.map_or_else(|| name.to_owned(), |column| column.name.clone())
    };
    let has_protos = tables.iter().any(|(_, table)| table.has_protos());
    let proto = |table: &TableReference, column: &str| {
        Source::find(table, catalog).and_then(|table| table.column(column)?.proto.clone())
    };
    fields
        .iter()
        .enumerate()
        .map(|(index, field)| Field {
            name: match written {
                Some(names) => names[index].clone(),
                None => declared(index, repeats::original(field.name(), plan.schema(), numbered)),
            },
            proto: if has_protos { protos::of_column(plan, index, &proto) } else { None },
            ..structs::field_of(field)
        })
        .collect()
}

/// A table that a plan reads.
enum Source {
    Own(Arc<Table>),
    System(&'static SystemTable),
}

impl Source {
    fn find(name: &TableReference, catalog: &Catalog) -> Option<Source> {
        match name.schema().filter(|schema| is_system_schema(schema)) {
            Some(schema) => system::find(schema, name.table()).ok().map(Source::System),
            None => catalog.find(&name_of(name)).cloned().map(Source::Own),
        }
    }

    fn has_protos(&self) -> bool {
        matches!(self, Source::Own(table) if table.columns().iter().any(|c| c.proto.is_some()))
    }

    fn column(&self, name: &str) -> Option<&Column> {
        match self {
            Source::Own(table) => table.try_column(name).ok().map(|index| &table.columns()[index]),
            Source::System(table) => table.column(name),
        }
    }
}

/// Returns the tables that a plan reads, with their aliases.
fn tables_of(plan: &LogicalPlan, catalog: &Catalog) -> Vec<(String, Source)> {
    let mut found = Vec::new();
    let mut alias = None;
    // Parents are visited first, so a table's alias is seen just before the table.
    let visited = plan.apply(|node| {
        if let LogicalPlan::TableScan(scan) = node
            && let Some(table) = Source::find(&scan.table_name, catalog)
        {
            let name = alias.take().unwrap_or_else(|| scan.table_name.table().to_owned());
            found.push((name, table));
        }
        alias = match node {
            LogicalPlan::SubqueryAlias(named) => Some(named.alias.table().to_owned()),
            _ => None,
        };
        Ok(TreeNodeRecursion::Continue)
    });
    debug_assert!(visited.is_ok(), "the visitor has no errors of its own");
    found
}

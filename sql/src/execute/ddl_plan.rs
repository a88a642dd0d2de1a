//! Plans a statement of DDL, in either dialect, without running it: its changes, and the tables that
//! it must lock. The plan decides the statement's route, and both executors use it.

use crate::parser::{Ast, SchemaCommand};
use crate::query::parsed::Parsed;
use crate::query::stack;
use language::postgres::ddl;
use language::postgres::parse::Ddl;
use parking_lot::Mutex;
use proto::locking::TableMode;
use std::sync::Arc;
use tables::catalog::Catalog;
use tables::change::{Change, CreateIndex, Plan};
use tables::formula::Formulas;
use tables::lease::Schema;
use tables::migration::Survey;
use tables::{Error, Result};

/// What a statement of DDL consists of.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Form {
    /// Changes that can take effect one after the other, while transactions run.
    Changes,
    /// Changes that must take effect together, or that rewrite rows.
    AtomicChanges,
    /// `CREATE TABLE … AS`.
    Copy,
    /// Several steps, each of which is planned after the one before: a list of clauses, a replaced
    /// table, a materialized view, or `TRUNCATE … RESTART IDENTITY`. Only a transaction sees temporary
    /// tables (G51), so a statement about them has this form too.
    Steps,
}

/// What a statement needs from other transactions.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Needs {
    /// Nothing, because it changes nothing.
    Nothing,
    /// Nothing, because it changes only temporary tables.
    Temporary,
    /// The locks of its survey, and then the schema lock. An invalid statement needs them too, because the
    /// holder of the schema lock may cure it.
    SchemaLock,
}

/// A statement of DDL, planned against one catalog.
pub(crate) struct DdlPlan {
    pub form: Form,
    pub needs: Needs,
    /// The tables that it changes, and those that it must lock.
    pub survey: Survey,
    /// The changes and the notices of all its steps, or why it cannot be planned.
    pub planned: Result<ddl::Plan>,
    /// Why the catalog would refuse the changes. A later one may fail only because a plan runs no jobs.
    refusal: Option<Error>,
    /// Why Meridian could not run the view or function that it declares.
    unsupported: Option<Error>,
}

impl DdlPlan {
    pub fn new(parsed: &Parsed, catalog: &Arc<Catalog>, formulas: &dyn Formulas) -> DdlPlan {
        let mut plan = DdlPlan {
            form: Form::Steps,
            needs: Needs::SchemaLock,
            survey: Survey::default(),
            planned: Ok(ddl::Plan::default()),
            refusal: None,
            unsupported: None,
        };
        match parsed.postgres_ddl() {
            Some(statement) => plan.add_postgres(statement, parsed, catalog, formulas),
            None => plan.add_googlesql(parsed, catalog, formulas),
        }
        if parsed.creates_temporary() || plan.survey.has_only_temporary() {
            plan.needs = Needs::Temporary;
        }
        if plan.needs == Needs::Temporary || plan.survey.has_temporary {
            plan.form = Form::Steps;
        }
        if let Some(last) = plan.changes().last().filter(|_| plan.form == Form::Changes) {
            plan.unsupported = check_supported(last, catalog, formulas).err();
        }
        plan
    }

    fn add_googlesql(&mut self, parsed: &Parsed, catalog: &Arc<Catalog>, formulas: &dyn Formulas) {
        self.form = match parsed.statement() {
            Ast::Schema(SchemaCommand::CreateTableAs(_)) => Form::Copy,
            Ast::Schema(SchemaCommand::Creation(_)) | Ast::Postgres(_) => Form::Steps,
            _ => Form::Changes,
        };
        if let Ast::Schema(SchemaCommand::CreateTableAs(copy)) = parsed.statement() {
            self.survey.note_change(catalog.is_temporary_name(&copy.table.name));
        }
        let changes = parsed.schema_changes(catalog);
        let step = changes.map(|changes| ddl::Plan { changes, ..ddl::Plan::default() });
        self.add_step(step, catalog, formulas);
    }

    fn add_postgres(
        &mut self,
        statement: &Ddl,
        parsed: &Parsed,
        catalog: &Arc<Catalog>,
        formulas: &dyn Formulas,
    ) {
        let steps = match statement {
            Ddl::Temporary(..) | Ddl::Refresh { .. } => return,
            Ddl::CreateTableAs { name, materialized: None, .. } => {
                let name = ddl::new_name(catalog, &name.text, parsed.search_path());
                self.survey.note_change(name.is_ok_and(|name| catalog.is_temporary_name(&name)));
                return self.form = Form::Copy;
            }
            Ddl::CreateTableAs { .. } => return,
            other => other.steps(),
        };
        for step in &steps {
            self.add_step(plan_step(step, parsed, catalog, formulas), catalog, formulas);
        }
        if let Ddl::AlterTable { name, .. } = statement
            && !self.is_valid()
            && let Ok(name) = parsed.table_name(catalog, name)
            && let Some(table) = catalog.find(&name)
        {
            self.survey.note_change(table.is_temporary());
            self.survey.lock(table, TableMode::AccessExclusive);
        }
        if steps.len() <= 1 {
            let is_atomic = is_atomic(statement, self.changes());
            self.form = if is_atomic { Form::AtomicChanges } else { Form::Changes };
        }
        if self.is_valid() && !self.survey.has_effect {
            self.needs = Needs::Nothing;
        }
    }

    fn add_step(
        &mut self,
        step: Result<ddl::Plan>,
        catalog: &Arc<Catalog>,
        formulas: &dyn Formulas,
    ) {
        let step = match step {
            Ok(step) => step,
            Err(error) => return self.planned = Err(error),
        };
        if step.objection.is_none() {
            let added = stack::parsing(|| self.survey.add(catalog, &step.changes, formulas));
            self.refusal = self.refusal.take().or(added.err());
        }
        if let Ok(all) = &mut self.planned {
            all.changes.extend(step.changes);
            all.notices.extend(step.notices);
            all.objection = all.objection.take().or(step.objection);
        }
    }

    pub fn is_valid(&self) -> bool {
        self.refusal.is_none() && self.planned.as_ref().is_ok_and(|all| all.objection.is_none())
    }

    /// The changes, or none if the statement cannot be planned.
    pub fn changes(&self) -> &[Change] {
        self.planned.as_ref().map_or(&[], |planned| &planned.changes)
    }

    /// Refuses a new view or function that Meridian cannot run. Only a batch accepts one.
    pub fn check_supported(&self) -> Result<()> {
        self.unsupported.clone().map_or(Ok(()), Err)
    }
}

/// Plans one step of a statement in PostgreSQL's dialect.
pub(crate) fn plan_step(
    step: &Ddl,
    parsed: &Parsed,
    catalog: &Catalog,
    formulas: &dyn Formulas,
) -> Result<ddl::Plan> {
    stack::parsing(|| ddl::plan_in(parsed.zone(), step, catalog, parsed.search_path(), formulas))
}

/// Whether the changes of one step need a transaction (G27).
fn is_atomic(statement: &Ddl, changes: &[Change]) -> bool {
    // No stored row can refuse a removal, a grant, or the helpers of a partial index.
    let cannot_stop_halfway = match statement {
        Ddl::Drop { .. } | Ddl::Grant(_) => true,
        Ddl::CreateIndex(index) => is_ordinary(index),
        _ => false,
    };
    changes.len() > 1 && !cannot_stop_halfway || changes.iter().any(Change::needs_transaction)
}

/// Whether an index is neither unique nor on an expression.
fn is_ordinary(index: &CreateIndex) -> bool {
    let mut parts = index.clauses.shape.iter().flat_map(|shape| &shape.parts);
    !index.unique && parts.all(|part| part.expression.is_none())
}

fn check_supported(change: &Change, before: &Arc<Catalog>, formulas: &dyn Formulas) -> Result<()> {
    let Some(name) = change.declared_text() else { return Ok(()) };
    let mut plan = Plan::new(before.clone());
    plan.add(change, formulas)?;
    let catalog = plan.catalog()?;
    let former = before.objects.find(name);
    let declared = catalog.objects.find(name).filter(|new| Some(*new) != former);
    declared.map_or(Ok(()), |object| formulas.resolve(&catalog, object).map(drop))
}

/// Plans one statement, and plans it again only if the catalog has changed during a wait for locks.
pub(crate) struct Planner<'p> {
    pub parsed: &'p Parsed,
    schema: Arc<Schema>,
    last: Mutex<Option<(Arc<Catalog>, Arc<DdlPlan>)>>,
}

impl<'p> Planner<'p> {
    pub fn new(parsed: &'p Parsed, schema: Arc<Schema>) -> Planner<'p> {
        Planner { parsed, schema, last: Mutex::default() }
    }

    pub fn plan(&self, catalog: &Arc<Catalog>) -> Arc<DdlPlan> {
        let mut last = self.last.lock();
        if let Some((_, plan)) = last.as_ref().filter(|(known, _)| Arc::ptr_eq(known, catalog)) {
            return plan.clone();
        }
        let plan = Arc::new(DdlPlan::new(self.parsed, catalog, self.schema.formulas()));
        last.insert((catalog.clone(), plan)).1.clone()
    }
}

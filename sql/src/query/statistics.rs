//! Keeps the plans of one statement: for its samples, and for each class of its parameters (K8).

use super::place::leave_connection;
use super::program::StatementContext;
use super::samples::{LONG_WAIT, SMALL_ROWS};
use super::stack;
use crate::system::activity::Activity;
use engine::tree::{Rel, Tree};
use engine::{Inputs, Insight, Plan, Sample, Settings, Statistics};
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::{Arc, Weak};
use std::time::Duration;
use tables::{ErrorKind, Result};

/// The most plans of a statement.
const PLANS_MAX: usize = 16;
/// How long a long query waits for new samples while its transaction may hold locks.
const LOCKED_WAIT: Duration = Duration::from_secs(1);
/// A tree with at most this many columns needs little stack.
const SHALLOW_COLUMNS: usize = 256;

/// The inputs for planning a statement again, and the plans that were made from them.
#[derive(Debug)]
pub(super) struct Plans {
    tree: Tree,
    settings: Settings,
    kept: Mutex<Arc<Kept>>,
}

/// The plans for one set of samples, the newest first.
#[derive(Clone, Debug, Default)]
struct Kept {
    samples: Vec<Weak<Sample>>,
    plans: Vec<((Insight, bool), Arc<Plan>)>,
}

/// What decides a run's plan, besides samples and parameters.
#[derive(Clone, Copy)]
pub(crate) enum Knowing<'k> {
    /// The session may know the values in the samples.
    Values,
    /// A view hides rows from it (K4).
    Sizes,
    /// The same, and the session sees the estimates.
    Nothing,
    /// The run repeats one whose plan had these [answers](Plan::answers).
    Answers(&'k Arc<[u8]>),
}

impl Plans {
    pub(super) fn new(tree: Tree, settings: Settings) -> Plans {
        Plans { tree, settings, kept: Mutex::default() }
    }

    /// Returns the plan for a run. `plain` is the plan without samples and locks.
    pub(super) async fn choose(
        &self,
        plain: &Arc<Plan>,
        context: &StatementContext<'_>,
        (knowing, inputs): (Knowing<'_>, &Inputs),
    ) -> Result<Arc<Plan>> {
        let mut statistics =
            Statistics { has_locks: context.locks_all_reads(), ..Statistics::default() };
        match knowing {
            Knowing::Answers(answers) => {
                statistics.answers = Some(answers.clone()).filter(|all| !all.is_empty())
            }
            Knowing::Nothing => {}
            _ => statistics.samples = samples_of(&context.engine.activity, plain, context).await,
        }
        let is_guessed = statistics.samples.is_empty() && statistics.answers.is_none();
        // Locks change a plan without samples only if it has an open scan.
        if is_guessed && !(statistics.has_locks && plain.has_open_scan()) {
            return Ok(plain.clone());
        }
        statistics.insight = match knowing {
            Knowing::Sizes => Insight::Sizes,
            _ if plain.needs_statistics() => Insight::Conditions,
            _ => Insight::Comparisons,
        };
        let (kind, kept) = ((statistics.insight, statistics.has_locks), self.kept.lock().clone());
        let samples = &statistics.samples;
        let is_current =
            kept.samples.iter().map(Weak::as_ptr).eq(samples.values().map(Arc::as_ptr));
        let is_reusable = matches!(knowing, Knowing::Values | Knowing::Sizes);
        let fits = |(own, plan): &&(_, Arc<Plan>)| *own == kind && plan.fits(samples, inputs);
        if is_current
            && is_reusable
            && let Some((_, plan)) = kept.plans.iter().find(fits)
        {
            return Ok(plan.clone());
        }
        if !plain.is_short() {
            leave_connection().await;
        }
        let used = samples.values().map(Arc::downgrade).collect();
        statistics.inputs = (!is_guessed).then(|| inputs.clone());
        let plan = match stack::parsing(|| Plan::informed(&self.tree, self.settings, statistics)) {
            // Statistics add planning work. If that exceeds a limit, use the plain plan.
            Err(error) if error.kind() == ErrorKind::Limit => plain.clone(),
            plan => Arc::new(plan?),
        };
        if is_reusable {
            let others =
                kept.plans.iter().take(if is_current { PLANS_MAX - 1 } else { 0 }).cloned();
            let plans = [(kind, plan.clone())].into_iter().chain(others).collect();
            *self.kept.lock() = Arc::new(Kept { samples: used, plans });
        }
        Ok(plan)
    }
}

/// The samples of all tables of a plan, or none if one is missing or all tables are small.
async fn samples_of(
    activity: &Activity,
    plain: &Plan,
    context: &StatementContext<'_>,
) -> BTreeMap<u32, Arc<Sample>> {
    let Some(schema) = activity.schema(context.catalog.prefix) else { return BTreeMap::new() };
    let patience = if context.locks_all_reads() { LOCKED_WAIT } else { LONG_WAIT };
    let patience = plain.needs_statistics().then_some(patience);
    let mut samples =
        activity.samples.of(&schema, (context.catalog, plain.tables()), patience).await;
    if samples.len() < plain.tables().len() || samples.values().all(|of| of.rows() < SMALL_ROWS) {
        samples.clear();
    }
    samples
}

/// Dropping a tree recurses as planning it does. Only a tree with many columns can be deep.
impl Drop for Plans {
    fn drop(&mut self) {
        if self.tree.names.len() > SHALLOW_COLUMNS {
            stack::parsing(|| self.tree.rel = Rel::unit());
        }
    }
}

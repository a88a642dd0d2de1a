//! Keeps the plans that were made with samples (O20).

use super::program::StatementContext;
use super::samples::{LONG_WAIT, SMALL_ROWS};
use super::stack;
use engine::tree::{Rel, Tree};
use engine::{Plan, Sample, Settings, Statistics};
use parking_lot::Mutex;
use std::sync::{Arc, Weak};
use tables::{ErrorKind, Result};

/// A tree with at most this many columns needs little stack.
const SHALLOW_COLUMNS: usize = 256;

/// The inputs for planning a statement again, and the plans that were made with statistics.
#[derive(Debug)]
pub(super) struct Plans {
    tree: Tree,
    settings: Settings,
    trusting: Mutex<Option<Informed>>,
    cautious: Mutex<Option<Informed>>,
}

#[derive(Debug)]
struct Informed {
    plan: Arc<Plan>,
    samples: Vec<Weak<Sample>>,
}

impl Plans {
    pub(super) fn new(tree: Tree, settings: Settings) -> Plans {
        Plans { tree, settings, trusting: Mutex::default(), cautious: Mutex::default() }
    }

    /// Returns the plan for a run. `plain` is the plan without statistics.
    pub(super) async fn choose(
        &self,
        plain: &Arc<Plan>,
        context: &StatementContext<'_>,
    ) -> Result<Arc<Plan>> {
        let activity = &context.engine.activity;
        let Some(schema) = activity.schema(context.catalog.prefix) else {
            return Ok(plain.clone());
        };
        let are_trusted = plain.needs_statistics() && !context.is_locking();
        let tables = (&**context.catalog, plain.tables());
        let samples = activity.samples.of(&schema, tables, are_trusted.then_some(LONG_WAIT)).await;
        if samples.len() < plain.tables().len() || samples.values().all(|of| of.rows() < SMALL_ROWS)
        {
            return Ok(plain.clone());
        }
        let kept = if are_trusted { &self.trusting } else { &self.cautious };
        if let Some(kept) = &*kept.lock()
            && kept.samples.iter().map(Weak::as_ptr).eq(samples.values().map(Arc::as_ptr))
        {
            return Ok(kept.plan.clone());
        }
        let used = samples.values().map(Arc::downgrade).collect();
        let statistics = Statistics { samples, are_trusted };
        let plan = match stack::parsing(|| Plan::informed(&self.tree, self.settings, statistics)) {
            // Statistics add planning work. If that exceeds a limit, use the plain plan.
            Err(error) if error.kind() == ErrorKind::Limit => plain.clone(),
            plan => Arc::new(plan?),
        };
        *kept.lock() = Some(Informed { plan: plan.clone(), samples: used });
        Ok(plan)
    }
}

/// Dropping a tree recurses as planning it does. Only a tree with many columns can be deep.
impl Drop for Plans {
    fn drop(&mut self) {
        if self.tree.names.len() > SHALLOW_COLUMNS {
            stack::parsing(|| self.tree.rel = Rel::unit());
        }
    }
}

//! The optimizer rules for queries: DataFusion's rules, plus this crate's own.
//!
//! DataFusion rules that can change a result are corrected (`filters`, `projections`, `sorts`) or
//! left out. `dependencies`, `distinct`, `keys`, `merges`, `padding`, `pauses`, `ranges`,
//! `subqueries`, `windows` and `zeros` add rules. `attempts` runs the rules for physical plans again
//! if they fail. [`repairs`] lets tests switch off individual corrections. `constants` and `orders`
//! rewrite the optimised plan. The other modules rewrite or check a plan before the optimizer runs.

mod attempts;
pub(crate) mod captures;
pub(crate) mod conditions;
pub(crate) mod constants;
pub(crate) mod conversions;
pub(crate) mod correlation;
pub(crate) mod counts;
mod dependencies;
pub(crate) mod distant;
mod distinct;
pub(crate) mod each_row;
mod fence;
pub(crate) mod filters;
mod frames;
mod identity;
mod intervals;
mod keys;
pub(crate) mod lateral;
pub(crate) mod membership;
mod merges;
pub(crate) mod multisets;
mod nans;
mod nulls;
pub(crate) mod operands;
pub(crate) mod orders;
mod padding;
mod pauses;
pub(crate) mod projections;
mod ranges;
pub mod repairs;
pub(crate) mod repeats;
pub(crate) mod sorts;
pub(crate) mod structs;
pub(crate) mod subqueries;
pub(crate) mod unnest;
mod windows;
pub(crate) mod zeros;
pub(crate) mod zones;

use attempts::Attempts;
use datafusion::common::config::ConfigOptions;
use datafusion::error::Result;
use datafusion::optimizer::decorrelate_lateral_join::DecorrelateLateralJoin;
use datafusion::optimizer::eliminate_cross_join::EliminateCrossJoin;
use datafusion::optimizer::extract_equijoin_predicate::ExtractEquijoinPredicate;
use datafusion::optimizer::push_down_filter::PushDownFilter;
use datafusion::optimizer::{Optimizer, OptimizerRule};
use datafusion::physical_optimizer::PhysicalOptimizerRule;
use datafusion::physical_optimizer::aggregate_statistics::AggregateStatistics;
use datafusion::physical_optimizer::ensure_requirements::EnsureRequirements;
use datafusion::physical_optimizer::filter_pushdown::FilterPushdown;
use datafusion::physical_optimizer::optimizer::PhysicalOptimizer;
use datafusion::physical_optimizer::projection_pushdown::ProjectionPushdown;
use datafusion::physical_plan::ExecutionPlan;
use filters::{JoinKeys, JoinOrder, PushDown};
use projections::Projections;
use repairs::{Repair, is_on};
use sorts::Sorts;
use std::sync::Arc;
use subqueries::Joined;
use zeros::Zeros;

/// Rules for logical plans.
pub(crate) fn logical() -> Vec<Arc<dyn OptimizerRule + Send + Sync>> {
    let mut rules = Optimizer::new().rules;
    for rule in &mut rules {
        if rule.name() == PushDownFilter::new().name() {
            *rule = Arc::new(PushDown::default());
        } else if rule.name() == EliminateCrossJoin::new().name() {
            *rule = Arc::new(JoinOrder::default());
        } else if rule.name() == ExtractEquijoinPredicate::new().name() {
            *rule = Arc::new(JoinKeys::default());
        }
    }
    let joins = rules.iter().position(|rule| rule.name() == DecorrelateLateralJoin::new().name());
    rules.insert(joins.map_or(0, |index| index + 1), Arc::new(Joined));
    rules.push(Arc::new(Zeros));
    let mut guarded: Vec<Arc<dyn OptimizerRule + Send + Sync>> = Vec::new();
    for rule in rules {
        if dependencies::are_read_by(&*rule) {
            guarded.push(Arc::new(dependencies::Forget));
        }
        guarded.push(rule);
    }
    guarded
}

/// Rules for physical plans.
pub(crate) fn physical() -> Vec<Arc<dyn PhysicalOptimizerRule + Send + Sync>> {
    let mut rules = PhysicalOptimizer::new().rules;
    for rule in &mut rules {
        if rule.name() == EnsureRequirements::new().name() {
            *rule = Arc::new(Sorts::default());
        } else if rule.name() == ProjectionPushdown::new().name() {
            *rule = Arc::new(Projections::default());
        } else if rule.name().starts_with(FilterPushdown::new().name()) {
            *rule = Arc::new(LeftOut(rule.clone()));
        }
    }
    // For a column of NULL literals, `AggregateStatistics` counts one distinct value, so
    // `COUNT(DISTINCT x)` would be 1 instead of 0.
    rules.retain(|rule| rule.name() != AggregateStatistics::new().name());
    let first = [
        Own { name: "ranges", rewrite: ranges::rewrite },
        Own { name: "padding", rewrite: padding::rewrite },
        Own { name: "keys", rewrite: keys::rewrite },
        Own { name: "windows", rewrite: windows::rewrite },
    ];
    rules.splice(0..0, first.map(|own| Arc::new(own) as _));
    rules.push(Arc::new(Own { name: "pauses", rewrite: pauses::rewrite }));
    rules.push(Arc::new(Own { name: "distinct", rewrite: distinct::rewrite }));
    rules.push(Arc::new(Own { name: "merges", rewrite: merges::rewrite }));
    vec![Arc::new(Attempts(rules))]
}

/// One of this crate's rules for physical plans.
#[derive(Debug)]
struct Own {
    name: &'static str,
    rewrite: Rewrite,
}

type Rewrite = fn(Arc<dyn ExecutionPlan>) -> Result<Arc<dyn ExecutionPlan>>;

impl PhysicalOptimizerRule for Own {
    fn name(&self) -> &str {
        self.name
    }

    fn schema_check(&self) -> bool {
        true
    }

    fn optimize(
        &self,
        plan: Arc<dyn ExecutionPlan>,
        _: &ConfigOptions,
    ) -> Result<Arc<dyn ExecutionPlan>> {
        (self.rewrite)(plan)
    }
}

/// Turns off [`FilterPushdown`]. That DataFusion rule resolves a condition's columns by name only,
/// so in a join of two tables `b.y > t.y` would become `b.y > b.y`. The rule is not needed, because
/// the rule for logical plans has already moved the conditions. Also, scans do not support
/// conditions that are added while a query runs.
#[derive(Debug)]
struct LeftOut(Arc<dyn PhysicalOptimizerRule + Send + Sync>);

impl PhysicalOptimizerRule for LeftOut {
    fn name(&self) -> &str {
        self.0.name()
    }

    fn schema_check(&self) -> bool {
        self.0.schema_check()
    }

    fn optimize(
        &self,
        plan: Arc<dyn ExecutionPlan>,
        config: &ConfigOptions,
    ) -> Result<Arc<dyn ExecutionPlan>> {
        if is_on(Repair::Names) { Ok(plan) } else { self.0.optimize(plan, config) }
    }
}

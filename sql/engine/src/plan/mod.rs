//! The planner, which turns a typed tree into a plan. It reads no tables, and sees parameters
//! only by their classes.
//!
//! It walks down the tree once. It carries two things: the *conditions* that the rows must meet,
//! and a *goal*, which is the order and the number of rows that the consumer wants. Each node passes
//! on what is safe to pass. A scan turns what arrives into keys and a direction.
//!
//! | file | job | rules |
//! |---|---|---|
//! | `prune` | finds the columns that are needed | O2 |
//! | `condition` | says which conditions may move | O3 |
//! | `derive` | adds conditions that follow from the others | O5, O12 |
//! | `restriction` | finds what conditions say about a key | O7, O8 |
//! | `access` | chooses a table's primary key or its indexes | O9 |
//! | `spool` | hashes once what a subquery would read for each row | O14 |
//! | `membership` | answers `IN` by lookups, and `EXISTS` by a set | O12, O13 |
//! | `join`, `method` | choose the order and the method of joins | O4, O10, O11 |
//! | `order` | plans sorts, limits and groups | O15 to O17 |
//! | `window`, `ranks` | plan window functions | O3, O16 |
//! | `fallback` | gives a plan that a limit should end a second one | K7 |
//! | `nearest` | serves `ORDER BY distance LIMIT k` from a vector index | N8 |
//! | `estimate` | gives each plan a cost | O19, K6 |
//! | `choice` | takes the cheapest plan, or the one that the checker forces | O1 |
//! | `selectivity` | estimates the rows that conditions keep | K5 |
//! | `statistics` | asks the samples and the parameters | O20, K8 |
//! | `compile` | turns expressions into code, and plans subqueries | O2, O13 |
//! | `cheap` | lists the functions of short statements | Q11 |

mod access;
mod cheap;
mod choice;
mod compile;
mod condition;
mod derive;
pub(crate) mod estimate;
mod fallback;
mod join;
mod membership;
mod method;
mod nearest;
pub(crate) mod node;
mod order;
mod prune;
mod ranks;
pub(crate) mod restriction;
mod selectivity;
mod settings;
mod spool;
mod statistics;
mod system;
mod window;

pub use prune::needed;
pub use settings::{Rule, Settings};
pub use statistics::{Insight, Statistics};

use crate::tree::{Col, Expr, ExprKind, Recursion, Rel, Subquery, Tree};
use crate::{Inputs, Sample};
use condition::{Condition, split, split_at_projection};
use estimate::{Estimate, Goal};
use node::{Code, Node, Operator, Sorted, Subplan};
use proto::claim::Need;
use scalar::{Type, Zone};
use statistics::{Class, Knowledge};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use tables::Result;
use tables::catalog::Table;
use tables::{Error, ErrorKind};

/// After this many steps the planner stops comparing alternatives (Q10).
const STEPS_TO_COMPARE: usize = 5_000;
/// After this many steps it gives up.
const STEPS_MAX: usize = 500_000;
/// A short statement is planned in at most this many steps.
const STEPS_OF_SHORT: usize = 1_000;

/// How a statement runs. A plan is immutable, and serves any number of runs at once (Q5).
#[derive(Debug)]
pub struct Plan {
    pub(crate) root: Arc<Node>,
    /// The position in the root's rows, and the type, of each result column.
    pub(crate) outputs: Vec<(usize, Type)>,
    /// Reads the parameters that are text for another type, so that bad text fails without a row.
    pub(crate) readings: Vec<Code>,
    pub(crate) names: Vec<String>,
    pub(crate) zone: Option<Zone>,
    /// The number of values that a run computes only once.
    pub(crate) cells: usize,
    pub(crate) settings: Settings,
    /// Whether an expression calls a volatile function.
    pub(crate) is_volatile: bool,
    /// The ids of the nodes that compute a column with an effect.
    pub(crate) effects: BTreeSet<usize>,
    tables: Vec<Arc<Table>>,
    needs_statistics: bool,
    /// The timestamp of each sample from which the estimates come, by the id of its table.
    pub(crate) sampled_at: BTreeMap<u32, u64>,
    classes: Vec<Class>,
    answers: Arc<[u8]>,
    has_open_scan: bool,
    asks_for_locks: bool,
    has_subqueries: bool,
    is_short: bool,
    reads_single_key: bool,
    has_one_row: bool,
    lock_of_only_row: Option<Need>,
}

impl Plan {
    /// Plans a statement.
    ///
    /// # Errors
    /// A forced index cannot be used, or the statement is too complex (`Limit`).
    pub fn new(tree: Tree, settings: Settings) -> Result<Plan> {
        Plan::informed(&tree, settings, Statistics::default())
    }

    /// Plans a statement with statistics of its tables (O20).
    ///
    /// # Errors
    /// The same as for [`new`](Self::new).
    pub fn informed(tree: &Tree, settings: Settings, statistics: Statistics) -> Result<Plan> {
        let mut planner = Planner::new(tree, settings, statistics);
        let root = planner.plan(&tree.rel, Vec::new(), Goal::ALL)?;
        let readings = std::mem::take(&mut planner.readings);
        let readings = planner.compile_all(readings.values(), &[])?;
        let output = |(column, data_type): (Col, Type)| Ok((root.slot(column)?, data_type));
        let has_choice = planner.has_choice || !planner.subplans.is_empty();
        let is_long = root.is_long();
        let only_row = root.source_of_only_row();
        let reads_single_key = matches!(only_row, Some(Operator::Scan(_)));
        Ok(Plan {
            outputs: tree.outputs.iter().cloned().map(output).collect::<Result<_>>()?,
            sampled_at: planner
                .known
                .statistics
                .samples
                .iter()
                .map(|(id, of)| (*id, of.at()))
                .collect(),
            answers: planner.known.answers(),
            classes: planner.known.classes,
            has_open_scan: planner.has_open_scan,
            asks_for_locks: planner.has_exclusive_scan
                || planner.is_volatile
                || planner.has_request,
            tables: planner.tables.into_values().collect(),
            needs_statistics: has_choice && !planner.has_exclusive_scan && is_long,
            is_short: !is_long && !planner.has_costly_call && planner.steps <= STEPS_OF_SHORT,
            has_subqueries: !planner.subplans.is_empty(),
            reads_single_key,
            lock_of_only_row: root.lock_of_only_row(None),
            has_one_row: reads_single_key
                || only_row.is_some() && !planner.is_volatile && !planner.has_costly_call,
            root,
            readings,
            names: tree.names.clone(),
            zone: tree.zone.clone(),
            cells: planner.cells,
            is_volatile: planner.is_volatile,
            effects: planner.effects,
            settings,
        })
    }

    /// The tables that the plan reads.
    pub fn tables(&self) -> &[Arc<Table>] {
        &self.tables
    }

    /// Whether the planner would make this plan for a run with these inputs too (K8). The samples
    /// must be those from which it was made.
    pub fn fits(&self, samples: &BTreeMap<u32, Arc<Sample>>, inputs: &Inputs) -> bool {
        self.classes.iter().all(|class| class.fits(samples, inputs))
    }

    /// All that the planner has learned from samples. With [`Statistics::answers`], it makes the
    /// same plan again.
    pub fn answers(&self) -> &Arc<[u8]> {
        &self.answers
    }

    /// Whether a scan is open at one end, so that its locks would block inserts.
    pub fn has_open_scan(&self) -> bool {
        self.has_open_scan
    }

    /// Whether a run may lock rows or have another effect, even if its transaction reads a snapshot.
    pub fn asks_for_locks(&self) -> bool {
        self.asks_for_locks
    }

    /// Whether the plan is a query that may read much of a table, and another plan may be better.
    pub fn needs_statistics(&self) -> bool {
        self.needs_statistics
    }

    /// Whether an expression has a subquery. Only then can a run have several reads at once.
    pub fn has_subqueries(&self) -> bool {
        self.has_subqueries
    }

    /// Whether a run is expected to end in its first turn, and no single call can take long (Q11).
    pub fn is_short(&self) -> bool {
        self.is_short
    }

    /// Whether the plan reads one key of a table, or one key of a `UNIQUE` index and its row. Such
    /// a read may choose the timestamp of a snapshot (R4).
    pub fn reads_single_key(&self) -> bool {
        self.reads_single_key
    }

    /// Whether the plan reads a single key, or computes one row cheaply and without a table.
    pub fn has_one_row(&self) -> bool {
        self.has_one_row
    }

    /// The lock of a change or a locking query whose only condition is one primary key (K14).
    pub fn lock_of_only_row(&self) -> Option<Need> {
        self.lock_of_only_row
    }

    /// Whether the plan reads at most one key, which no row decides, and a run has no other effect.
    pub fn can_run_ahead(&self) -> bool {
        !self.is_volatile && (self.tables.is_empty() || self.reads_single_key())
    }
}

/// The state of planning one statement. Each file of this module adds its steps.
struct Planner {
    needed: prune::Needs,
    known: Knowledge,
    /// The tables that have been planned, by their ids.
    tables: BTreeMap<u32, Arc<Table>>,
    /// Whether the statement has a join, or reads rows through an index.
    has_choice: bool,
    /// Whether the statement is meant to run under locks.
    has_exclusive_scan: bool,
    /// The form of each `EXISTS` as a set, by the address of its subquery.
    sets: BTreeMap<usize, Option<Expr>>,
    settings: Settings,
    /// The plan of each subquery, by its address. The entry keeps that address taken.
    subplans: BTreeMap<usize, (Arc<Subquery>, Arc<Subplan>)>,
    /// The hint that each `EXISTS` gives, by the address of its subquery.
    key_hints: BTreeMap<usize, Option<Condition>>,
    /// The form of each `IN` as a lookup: by the address of its subquery, its column, and whether
    /// it has `NOT`. Several conditions can share one subquery.
    lookups: BTreeMap<(usize, Col, bool), Option<Condition>>,
    /// See [`Plan::readings`]. The key is the position of the parameter.
    readings: BTreeMap<usize, Expr>,
    nodes: usize,
    cells: usize,
    steps: usize,
    /// Whether the relation runs for each row of another one, whatever that costs.
    is_repeated: bool,
    /// A column of the scan whose keys a vector search will supply, while that is planned.
    fetched: Option<Col>,
    /// The rows of the last round, while the step of a recursion is planned.
    previous_round: Option<Col>,
    is_volatile: bool,
    has_costly_call: bool,
    /// Whether a function asks the host.
    has_request: bool,
    has_open_scan: bool,
    /// See [`Plan::effects`].
    effects: BTreeSet<usize>,
}

impl Planner {
    fn new(tree: &Tree, settings: Settings, mut statistics: Statistics) -> Planner {
        if !settings.has(Rule::Statistics) {
            statistics = Statistics { has_locks: statistics.has_locks, ..Statistics::default() };
        }
        Planner {
            needed: prune::Needs::of(tree),
            known: Knowledge::new(statistics, tree.zone.clone()),
            tables: BTreeMap::new(),
            has_choice: false,
            has_exclusive_scan: false,
            sets: BTreeMap::new(),
            settings,
            subplans: BTreeMap::new(),
            key_hints: BTreeMap::new(),
            lookups: BTreeMap::new(),
            readings: BTreeMap::new(),
            nodes: 0,
            cells: 0,
            steps: 0,
            is_repeated: false,
            fetched: None,
            previous_round: None,
            is_volatile: false,
            has_costly_call: false,
            has_request: false,
            has_open_scan: false,
            effects: BTreeSet::new(),
        }
    }

    /// Plans the rows of `rel` that meet the conditions. The result may lack the goal's order.
    fn plan(&mut self, rel: &Rel, conditions: Vec<Condition>, goal: Goal<'_>) -> Result<Arc<Node>> {
        self.count_steps(
            1 + conditions.iter().map(|condition| condition.size).sum::<usize>() / 64,
        )?;
        if !conditions.is_empty() && !self.has(Rule::Pushdown) {
            let input = self.plan(rel, Vec::new(), goal)?;
            return self.filter(input, &conditions);
        }
        if self.needs_spool(rel, &conditions) {
            return self.spool(rel, &conditions);
        }
        match rel {
            Rel::Scan(scan) => self.scan(scan, &conditions, goal),
            Rel::Filter { input, conditions: written } if written.is_empty() => {
                self.fenced(input, &conditions, goal)
            }
            // Only the rows that pass all conditions are locked, in their order (G25).
            Rel::Filter { input, conditions: written } if written[0].locks_row() => {
                let (rows, locks) = (self.plan(input, conditions, goal)?, self.derived(written)?);
                let locked = self.filter(rows, &locks)?;
                self.effects.insert(locked.id);
                Ok(locked)
            }
            Rel::Filter { input, conditions: written } => {
                let mut all = self.derived(written)?;
                all.extend(conditions);
                self.plan(input, all, goal)
            }
            Rel::Fence { input, is_closed } => self.fence(input, *is_closed, &conditions),
            Rel::Map { input, columns } => self.map(input, columns, &conditions, goal),
            Rel::Join(join) => self.join(join, conditions, goal),
            Rel::Aggregate { input, keys, calls } => {
                self.aggregate(input, keys, calls, &conditions, goal)
            }
            Rel::Order { input, keys, offset, limit } => {
                self.order(input, keys, [offset.as_ref(), limit.as_ref()], conditions)
            }
            Rel::Window { input, window } => self.window(input, window, &conditions, goal),
            Rel::Union { columns, inputs } => self.union(columns, inputs, &conditions),
            Rel::Values { columns, rows } => {
                let values = self.values(columns, rows)?;
                self.filter(values, &conditions)
            }
            Rel::Recursion(recursion) => {
                let rows = self.recursion(recursion)?;
                self.filter(rows, &conditions)
            }
            Rel::Given { columns } => {
                let given = self.source(Operator::Given, columns.clone(), 1);
                self.filter(given, &conditions)
            }
            Rel::File { table, columns } => {
                let (positions, columns) = self.needed_among(columns);
                let operator = Operator::File { table: table.clone(), positions };
                let file = self.source(operator, columns, table.rows());
                self.filter(file, &conditions)
            }
            Rel::System { name, index, columns, keys } => {
                self.system((name, *index), (columns, keys), &conditions)
            }
            Rel::Unnest { array, element, offset } => {
                let operator = Operator::Unnest(self.compile(array, &[])?);
                let rows = self.elements(array)?.rows as usize;
                let elements = self.source(operator, vec![*element, *offset], rows);
                self.filter(elements, &conditions)
            }
        }
    }

    fn has(&self, rule: Rule) -> bool {
        self.settings.has(rule)
    }

    fn count_steps(&mut self, steps: usize) -> Result<()> {
        self.steps += steps;
        if self.steps <= STEPS_MAX {
            return Ok(());
        }
        let message = format!("planning the statement takes more than {STEPS_MAX} steps");
        Err(Error::new(ErrorKind::Limit, message).with_hint("nest fewer joins and subqueries"))
    }

    /// Whether steps are left for comparing alternatives (Q10).
    fn may_compare(&self) -> bool {
        self.steps < STEPS_TO_COMPARE
    }

    /// Builds a node, and gives it the next id.
    fn node(
        &mut self,
        operator: Operator,
        columns: Vec<Col>,
        sorted: Sorted,
        estimate: Estimate,
    ) -> Arc<Node> {
        self.nodes += 1;
        let id = self.nodes;
        Arc::new_cyclic(|this| {
            let this = this.clone();
            let mut node = Node { id, this, height: 0, operator, columns, sorted, estimate };
            let below = node
                .inputs()
                .into_iter()
                .chain(node.subplans().into_iter().map(|subplan| &*subplan.node));
            node.height = 1 + below.map(|child| child.height).max().unwrap_or(0);
            node
        })
    }

    /// A node that reads no table.
    fn source(&mut self, operator: Operator, columns: Vec<Col>, rows: usize) -> Arc<Node> {
        let is_single = rows <= 1 && matches!(operator, Operator::Values(_));
        let sorted = Sorted { is_unique: is_single, ..Sorted::default() };
        self.node(operator, columns, sorted, Estimate::in_memory(rows as f64))
    }

    fn values(&mut self, columns: &[Col], rows: &[Vec<Expr>]) -> Result<Arc<Node>> {
        let rows = rows.iter().map(|row| self.compile_all(row, &[])).collect::<Result<Vec<_>>>()?;
        let count = rows.len();
        Ok(self.source(Operator::Values(rows), columns.to_vec(), count))
    }

    /// The columns that the statement uses, and their positions.
    fn needed_among(&self, columns: &[Col]) -> (Vec<usize>, Vec<Col>) {
        columns.iter().enumerate().filter(|(_, column)| self.needed.contains(column)).unzip()
    }

    /// Plans a definer's view. A condition that can fail only supplies keys to it (O3).
    fn fenced(
        &mut self,
        view: &Rel,
        conditions: &[Condition],
        goal: Goal<'_>,
    ) -> Result<Arc<Node>> {
        let (mut below, above) = split(conditions, |condition| !condition.can_fail);
        below.extend(above.iter().filter(|condition| !condition.is_volatile).map(Condition::hint));
        let rows = self.plan(view, below, goal)?;
        self.filter(rows, &above)
    }

    /// Plans a query with effects (G50). As in PostgreSQL, a stable condition enters a subquery.
    fn fence(
        &mut self,
        input: &Rel,
        is_closed: bool,
        conditions: &[Condition],
    ) -> Result<Arc<Node>> {
        let local = input.columns();
        let (below, above) = split(conditions, |condition| {
            let is_local = condition.columns.iter().all(|column| local.contains(column));
            !is_closed && !condition.is_volatile && is_local
        });
        let rows = self.plan(input, below, Goal::ALL)?;
        self.filter(rows, &above)
    }

    /// Checks conditions on the rows of a node.
    fn filter(&mut self, input: Arc<Node>, conditions: &[Condition]) -> Result<Arc<Node>> {
        let is_local = |column: Col| input.columns.contains(&column);
        let mut conditions =
            Vec::from_iter(conditions.iter().filter(|condition| !condition.is_hint()).cloned());
        if conditions.iter().any(|condition| condition.expr.has_subquery()) {
            let share =
                self.selectivity(&membership::without_subqueries(&conditions), &is_local)?;
            conditions = self.cheapest_forms(&conditions, input.estimate.rows * share)?;
        }
        // A condition that cannot move has counted already, as a copy.
        let is_new = |condition: &&Condition| {
            !condition.can_fail
                || condition.expr.has_subquery()
                || condition.columns.iter().any(|column| self.known.scan_of(*column).is_none())
        };
        let counted = Vec::from_iter(conditions.iter().filter(is_new).cloned());
        let estimate = self.estimate_filter(input.estimate, &counted, &is_local)?;
        self.filter_estimated(input, &conditions, estimate)
    }

    /// Like [`filter`](Self::filter), with an estimate that the caller has made.
    fn filter_estimated(
        &mut self,
        input: Arc<Node>,
        conditions: &[Condition],
        estimate: Estimate,
    ) -> Result<Arc<Node>> {
        let sorted = input.sorted.clone();
        self.filter_node(input, conditions, sorted, estimate)
    }

    /// Builds a filter, if any condition needs a check. `sorted` describes the rows that pass it.
    fn filter_node(
        &mut self,
        input: Arc<Node>,
        conditions: &[Condition],
        sorted: Sorted,
        estimate: Estimate,
    ) -> Result<Arc<Node>> {
        let Some(condition) = self.compile_conditions(conditions, &input.columns)? else {
            return Ok(input);
        };
        let columns = input.columns.clone();
        Ok(self.node(Operator::Filter { input, condition }, columns, sorted, estimate))
    }

    /// Plans computed columns. A condition that uses none of them is checked first.
    fn map(
        &mut self,
        input: &Rel,
        added: &[(Col, Expr)],
        conditions: &[Condition],
        goal: Goal<'_>,
    ) -> Result<Arc<Node>> {
        let added: Vec<_> =
            added.iter().filter(|(column, _)| self.needed.contains(column)).collect();
        let computed: BTreeSet<Col> = added.iter().map(|(column, _)| *column).collect();
        let (below, above) =
            split_at_projection(conditions, |condition| !condition.uses_any(&computed));
        let input = self.plan(input, below, goal)?;
        if added.is_empty() {
            return self.filter(input, &above);
        }
        let values = self.compile_all(added.iter().map(|(_, expr)| expr), &input.columns)?;
        let columns =
            input.columns.iter().chain(added.iter().map(|(column, _)| column)).copied().collect();
        let sorted = input.sorted.clone();
        let has_effect = added.iter().any(|(_, expr)| expr.has_effect());
        let mut estimate = input.estimate;
        for (column, value) in added {
            self.known.add_computed(*column, value);
            estimate = estimate.with(self.cost_of(value, estimate.rows)?);
        }
        let mapped = self.node(Operator::Map { input, values }, columns, sorted, estimate);
        self.effects.extend(has_effect.then_some(mapped.id));
        self.filter(mapped, &above)
    }

    /// Plans `UNION ALL`. Each input gets the conditions in terms of its columns.
    fn union(
        &mut self,
        columns: &[Col],
        inputs: &[(Rel, Vec<Col>)],
        conditions: &[Condition],
    ) -> Result<Arc<Node>> {
        // The plan of a subquery cannot be renamed.
        let is_bound = |part: &Expr| {
            matches!(part.kind, ExprKind::Subquery(_)) && part.uses(|used| columns.contains(&used))
        };
        let (below, above) =
            split_at_projection(conditions, |condition| !condition.expr.any(&is_bound));
        let mut planned = Vec::with_capacity(inputs.len());
        for (input, counterparts) in inputs {
            let renamed =
                below.iter().map(|condition| condition.renamed(columns, counterparts)).collect();
            planned.push((self.plan(input, renamed, Goal::ALL)?, &counterparts[..]));
        }
        let union = self.concatenate(columns, planned)?;
        self.filter(union, &above)
    }

    /// Plans a recursion. No condition enters it, because a dropped row can lead to a wanted one.
    fn recursion(&mut self, recursion: &Recursion<Rel>) -> Result<Arc<Node>> {
        let Recursion { row, previous, keep, inputs: [(ref start, first), (ref step, next)] } =
            *recursion;
        let start = self.plan(start, Vec::new(), Goal::ALL)?;
        let was_repeated = std::mem::replace(&mut self.is_repeated, true);
        let enclosing = self.previous_round.replace(previous);
        let step = self.plan(step, Vec::new(), Goal::ALL);
        (self.is_repeated, self.previous_round) = (was_repeated, enclosing);
        let inputs = [(start, first), (step?, next)];
        let estimate = Estimate::of_union(inputs.iter().map(|(input, _)| input.estimate));
        let operator = Operator::Recursion(Recursion { row, previous, inputs, keep });
        Ok(self.node(operator, vec![row], Sorted::default(), estimate))
    }

    /// Returns the rows of all inputs. Each input names its counterparts of the columns.
    fn concatenate(
        &mut self,
        columns: &[Col],
        inputs: Vec<(Arc<Node>, &[Col])>,
    ) -> Result<Arc<Node>> {
        let kept: Vec<usize> =
            (0..columns.len()).filter(|index| self.needed.contains(&columns[*index])).collect();
        let estimate = Estimate::of_union(inputs.iter().map(|(input, _)| input.estimate));
        let with_slots = |(input, counterparts): (Arc<Node>, &[Col])| {
            let slots =
                kept.iter().map(|index| input.slot(counterparts[*index])).collect::<Result<_>>()?;
            Ok((input, slots))
        };
        let operator = Operator::Union(inputs.into_iter().map(with_slots).collect::<Result<_>>()?);
        let columns = kept.iter().map(|index| columns[*index]).collect();
        Ok(self.node(operator, columns, Sorted::default(), estimate))
    }
}

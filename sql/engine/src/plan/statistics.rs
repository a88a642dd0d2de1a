//! All that the planner learns about tables and parameters, it learns as the answer to a question.
//!
//! An answer is one number. A plan follows from its tree and its answers, which gives two things:
//!
//! - An answer that depends on parameters or the time is rounded to a *class*. A plan serves each run
//!   that has the same classes (K8).
//! - The list of answers makes the same plan again, in a process that has other samples.

use super::{Plan, Settings};
use crate::plants;
use crate::sample::Test;
use crate::tree::{Col, Expr, ExprKind, Rel, Scan, Tree};
use crate::{Inputs, Sample};
use proto::plant::has_fault;
use scalar::{Datum, Type, Volatility, Zone};
use std::collections::BTreeMap;
use std::sync::Arc;
use tables::Value;

/// The most questions about one statement, and the most that evaluate a condition on a sample.
const QUESTIONS_MAX: usize = 256;
const EVALUATIONS_MAX: usize = 64;
/// No limit of a statement counts the values that a condition computes for so many sampled rows.
const EVALUATED_AT_ONCE: usize = 32;
/// Fewer sampled rows say little about how several conditions depend on each other.
const JOINT_ROWS_MIN: usize = 3;

type Samples = BTreeMap<u32, Arc<Sample>>;
/// The id and the type of a stored column.
type Stored = (u32, tables::Type);

/// What the planner may know about a run. The default is nothing (O19).
#[derive(Clone, Debug, Default)]
pub struct Statistics {
    /// The samples by the ids of their tables.
    pub samples: BTreeMap<u32, Arc<Sample>>,
    /// How much of them it may use.
    pub insight: Insight,
    /// The parameters and the time, from which the classes follow.
    pub inputs: Option<Inputs>,
    /// Whether all scans take locks, and not only those of changes and of `FOR UPDATE` (K6).
    pub has_locks: bool,
    /// The [answers](Plan::answers) of an earlier plan. They replace the samples.
    pub answers: Option<Arc<[u8]>>,
}

/// How much the planner may learn from samples.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Insight {
    /// Only the numbers of rows and of distinct values (K4).
    Sizes,
    /// Also the rows that pass comparisons.
    #[default]
    Comparisons,
    /// Also those that pass any other condition with literals. That takes longer.
    Conditions,
}

/// A question about some expressions.
#[derive(Clone, Debug, PartialEq)]
enum Question {
    /// The rows of a table.
    Rows(u32),
    /// The different values that some of its columns have together.
    Distinct(u32, Vec<Stored>),
    /// The share of its rows in which a column passes a test with each expression.
    Share(u32, Stored, Vec<Test>),
    /// The share of its rows that meet all expressions.
    Evaluated(u32),
    /// The value of an integer, or the length of an array.
    Count,
    /// Whether a condition on constants is true. Unlike the others, this answer decides a result.
    Holds,
}

/// An answer that another run may not have.
#[derive(Debug)]
pub(super) struct Class {
    question: Question,
    constants: Vec<Constant>,
    answer: Option<f32>,
}

/// An expression that has one value in a run.
#[derive(Debug)]
enum Constant {
    Literal(Datum),
    Parameter(usize),
    Computed(Arc<Plan>),
}

/// The stored column from which a column of the statement comes.
#[derive(Clone, Copy)]
struct Origin {
    /// The first column of the scan, which identifies it.
    scan: Col,
    table: u32,
    column: Stored,
}

/// The statistics, and the answers so far.
pub(super) struct Knowledge {
    pub statistics: Statistics,
    zone: Option<Zone>,
    origins: BTreeMap<Col, Origin>,
    asked: Vec<(Question, Vec<Expr>, Option<f32>)>,
    /// The results of [`holds`](Self::holds). No list of answers can replace them.
    decided: Vec<(Expr, bool)>,
    pub classes: Vec<Class>,
}

impl Knowledge {
    pub fn new(statistics: Statistics, zone: Option<Zone>) -> Knowledge {
        Knowledge {
            statistics,
            zone,
            origins: BTreeMap::new(),
            asked: Vec::new(),
            decided: Vec::new(),
            classes: Vec::new(),
        }
    }

    /// Whether there are samples, or the answers of some.
    pub fn has_samples(&self) -> bool {
        let Statistics { samples, answers, .. } = &self.statistics;
        answers.as_ref().map_or(!samples.is_empty(), |answers| !answers.is_empty())
    }

    /// See [`Plan::answers`].
    pub fn answers(&self) -> Arc<[u8]> {
        self.asked.iter().flat_map(|(.., answer)| answer.unwrap_or(-1.0).to_le_bytes()).collect()
    }

    /// Records where the columns of a scan come from.
    pub fn add_scan(&mut self, scan: &Scan) {
        for scanned in &scan.columns {
            let stored = &scan.table.columns()[scanned.position];
            let (first, column) = (scan.columns[0].column, (stored.id, stored.data_type));
            self.origins
                .insert(scanned.column, Origin { scan: first, table: scan.table.id(), column });
        }
    }

    /// Records that a column is computed. A copy keeps its origin.
    pub fn add_computed(&mut self, column: Col, value: &Expr) {
        if let Some(origin) = value.as_column().and_then(|source| self.origins.get(&source)) {
            self.origins.insert(column, *origin);
        }
    }

    /// The scan from which a column comes.
    pub fn scan_of(&self, column: Col) -> Option<Col> {
        self.origins.get(&column).map(|origin| origin.scan)
    }

    /// The number of rows in a scan's table.
    pub fn rows(&mut self, scan: &Scan) -> Option<f64> {
        self.ask(Question::Rows(scan.table.id()), &[]).map(|rows| rows.max(1.0))
    }

    /// The number of different values that stored columns have together, in their whole tables.
    pub fn distinct(&mut self, columns: impl IntoIterator<Item = Col>) -> Option<f64> {
        let mut scans: BTreeMap<(Col, u32), BTreeMap<u32, tables::Type>> = BTreeMap::new();
        for column in columns {
            let Origin { scan, table, column } = *self.origins.get(&column)?;
            scans.entry((scan, table)).or_default().extend([column]);
        }
        let each = scans
            .into_iter()
            .map(|((_, table), all)| Question::Distinct(table, Vec::from_iter(all)));
        each.map(|question| self.ask(question, &[]).map(|values| values.max(1.0))).product()
    }

    /// Like [`distinct`](Self::distinct), for expressions that may be anything.
    pub fn distinct_of(&mut self, exprs: &[&Expr]) -> Option<f64> {
        self.distinct(exprs.iter().map(|expr| expr.as_column()).collect::<Option<Vec<Col>>>()?)
    }

    /// The share of rows in which a column passes tests with constants.
    pub fn share(&mut self, column: Col, tests: &[(Test, &Expr)]) -> Option<f64> {
        let Origin { table, column, .. } = *self.origins.get(&column)?;
        let (tests, values): (Vec<Test>, Vec<&Expr>) = tests.iter().copied().unzip();
        self.ask(Question::Share(table, column, tests), &values).map(|share| share.min(1.0))
    }

    /// The share of rows that meet conditions with literals, on the columns of one scan.
    pub fn evaluated(&mut self, scan: Col, conditions: &[&Expr]) -> Option<f64> {
        let table = self.origins.get(&scan)?.table;
        self.ask(Question::Evaluated(table), conditions).map(|share| share.min(1.0))
    }

    /// The value of a limit, or the length of an array.
    pub fn count(&mut self, expr: &Expr) -> Option<f64> {
        match &expr.kind {
            ExprKind::Literal(value) => count(value),
            _ if is_constant(expr) => self.ask(Question::Count, &[expr]),
            _ => None,
        }
    }

    /// Whether a condition on constants is true, in this run and in all that the plan [fits](Plan::fits).
    pub fn holds(&mut self, condition: &Expr) -> bool {
        let is_known = is_literal(condition) || self.statistics.inputs.is_some();
        if let Some((_, holds)) = self.decided.iter().find(|(own, _)| own == condition) {
            return *holds;
        }
        let holds = is_known && self.find(&Question::Holds, &[condition]) == Some(1.0);
        self.decided.push((condition.clone(), holds));
        holds
    }

    fn ask(&mut self, question: Question, exprs: &[&Expr]) -> Option<f64> {
        self.has_samples().then_some(())?;
        let is_same = |(own, of, _): &&(Question, Vec<Expr>, _)| {
            *own == question && of.iter().eq(exprs.iter().copied())
        };
        if let Some((.., answer)) = self.asked.iter().find(is_same) {
            return answer.map(f64::from);
        }
        (self.asked.len() < QUESTIONS_MAX).then_some(())?;
        let answer = match &self.statistics.answers {
            Some(all) => {
                all.as_chunks().0.get(self.asked.len()).map(|bytes| f32::from_le_bytes(*bytes))
            }
            None => self.find(&question, exprs),
        };
        let answer = answer.filter(|answer| answer.is_finite() && *answer >= 0.0);
        self.asked.push((question, exprs.iter().copied().cloned().collect(), answer));
        answer.map(f64::from)
    }

    fn find(&mut self, question: &Question, exprs: &[&Expr]) -> Option<f32> {
        let Statistics { samples, insight, inputs, .. } = &self.statistics;
        match question {
            Question::Share(..) if *insight < Insight::Comparisons => return None,
            Question::Evaluated(table) => return self.evaluate(samples.get(table)?, exprs),
            _ => {}
        }
        let constants = exprs.iter().map(|expr| Constant::of(expr, self.zone.as_ref()));
        let constants = constants.collect::<Option<Vec<_>>>()?;
        let mut class = Class { question: question.clone(), constants, answer: None };
        if exprs.iter().all(|expr| is_literal(expr)) {
            return class.exact(samples, &Inputs::default()).map(|answer| answer as f32);
        }
        let answer = class.of(samples, inputs.as_ref()?);
        class.answer = answer;
        self.classes.push(class);
        answer
    }

    fn evaluate(&self, sample: &Sample, conditions: &[&Expr]) -> Option<f32> {
        let done =
            self.asked.iter().filter(|(of, ..)| matches!(of, Question::Evaluated(_))).count();
        (self.statistics.insight == Insight::Conditions && done < EVALUATIONS_MAX).then_some(())?;
        let condition = Expr::and(conditions.iter().copied().cloned());
        let mut columns = BTreeMap::new();
        condition.each_column(&mut |column| {
            columns
                .insert(column, self.origins.get(&column).and_then(|of| sample.values(of.column)));
        });
        let values = columns.values().copied().collect::<Option<Vec<&[Datum]>>>()?;
        let rows = values.first()?.len();
        let plan =
            plan_of(Rel::Given { columns: columns.into_keys().collect() }, &condition, None)?;
        let mut count = 0;
        for first in (0..rows).step_by(EVALUATED_AT_ONCE) {
            let some = first..rows.min(first + EVALUATED_AT_ONCE);
            let given =
                some.map(|row| values.iter().map(|all| all[row].clone()).collect()).collect();
            let results = plan.evaluate(Inputs { given, ..Inputs::default() }).ok()?;
            count += results.iter().filter(|row| row[..] == [Value::Bool(true)]).count();
        }
        (conditions.len() == 1 || count >= JOINT_ROWS_MIN)
            .then(|| (count as f32).max(0.5) / rows as f32)
    }
}

impl Class {
    /// Whether a run has this answer too.
    pub fn fits(&self, samples: &Samples, inputs: &Inputs) -> bool {
        let fault = if self.question == Question::Holds {
            plants::CLASS_IGNORES_CONSTANT
        } else {
            plants::ONE_CLASS
        };
        has_fault(fault) || self.of(samples, inputs) == self.answer
    }

    /// The answer for a run, rounded to a power of four.
    fn of(&self, samples: &Samples, inputs: &Inputs) -> Option<f32> {
        // A simulation must not depend on how a machine computes logarithms.
        let bits = (self.exact(samples, inputs)? as f32).to_bits();
        let exponent = (bits >> 23 | 1).min(253);
        Some(if bits == 0 { 0.0 } else { f32::from_bits(exponent << 23) })
    }

    fn exact(&self, samples: &Samples, inputs: &Inputs) -> Option<f64> {
        let values = self.constants.iter().map(|constant| constant.value(inputs));
        let values = values.collect::<Option<Vec<Datum>>>()?;
        match &self.question {
            Question::Rows(table) => Some(samples.get(table)?.rows()),
            Question::Distinct(table, columns) => samples.get(table)?.distinct(columns),
            Question::Share(table, column, tests) => {
                samples.get(table)?.share(*column, tests, &values)
            }
            Question::Evaluated(_) => None,
            Question::Holds => Some(u8::from(values.first()?.is_true()).into()),
            Question::Count => count(values.first()?),
        }
    }
}

impl Constant {
    fn of(expr: &Expr, zone: Option<&Zone>) -> Option<Constant> {
        Some(match &expr.kind {
            ExprKind::Literal(value) => Constant::Literal(value.clone()),
            ExprKind::Parameter(index) => Constant::Parameter(*index),
            _ => Constant::Computed(plan_of(Rel::unit(), expr, zone)?),
        })
    }

    /// Returns `None` if it fails. The run then reports that, if it needs the value.
    fn value(&self, inputs: &Inputs) -> Option<Datum> {
        match self {
            Constant::Literal(value) => Some(value.clone()),
            Constant::Parameter(index) => inputs.parameters.get(*index).cloned(),
            Constant::Computed(plan) => {
                let Inputs { parameters, now, connection, .. } = inputs;
                let (parameters, connection) = (parameters.clone(), connection.clone());
                let rows = plan.evaluate(Inputs {
                    parameters,
                    now: *now,
                    connection,
                    ..Inputs::default()
                });
                rows.ok()?.first()?.first().map(Datum::from)
            }
        }
    }
}

/// Plans an expression for each row of a relation without tables.
fn plan_of(rel: Rel, expr: &Expr, zone: Option<&Zone>) -> Option<Arc<Plan>> {
    let result: (Col, Type) = (Col(u32::MAX), expr.data_type.clone());
    let rel = rel.map(vec![(result.0, expr.clone())]);
    let tree = Tree { rel, outputs: vec![result], names: Vec::new(), zone: zone.cloned() };
    Plan::new(tree, Settings::default()).ok().map(Arc::new)
}

fn count(value: &Datum) -> Option<f64> {
    match value {
        Datum::Int64(count @ 0..) => Some(*count as f64),
        Datum::Array(elements) => Some(elements.len() as f64),
        _ => None,
    }
}

/// Whether an expression has one value in a run, which takes no table to compute.
pub(super) fn is_constant(expr: &Expr) -> bool {
    !expr.uses(|_| true) && !expr.has_subquery() && !expr.is_volatile()
}

/// Whether an expression is the same in all runs.
pub(super) fn is_literal(expr: &Expr) -> bool {
    !expr.any(&|part| matches!(part.kind, ExprKind::Parameter(_) | ExprKind::Subquery(_)))
        && expr.volatility() == Volatility::Immutable
}

//! Turns expressions into code for the rows of one node, and plans each subquery once (O13).

use super::condition::Condition;
use super::estimate::{Estimate, Goal};
use super::nearest::unwidened;
use super::node::{Call, Check, Code, ColumnTest, Subplan, SubplanResult};
use super::order::one;
use super::{Planner, Rule};
use crate::tree::{Col, Expr, ExprKind, Scan, ScanColumn, Subquery, SubqueryKind};
use proto::filter::{TESTS_MAX, Test};
use scalar::functions::arrays::vectors::{Distance, IS_INDEXABLE};
use scalar::functions::casts::READ;
use scalar::functions::operators::ARRAY;
use scalar::{Type, Volatility};
use std::sync::Arc;
use tables::Result;
use tables::catalog::Path;

/// The number of elements that an array is taken for if nothing shows its length.
const ELEMENTS: f64 = 10.0;

/// A column that is not among the `slots` is an outer one.
pub(super) fn column(column: Col, slots: &[Col]) -> Code {
    let slot = slots.iter().position(|slot_column| *slot_column == column);
    slot.map_or(Code::Outer(column), |slot| Code::Slot(slot, column))
}

impl Planner {
    pub(super) fn new_cell(&mut self) -> usize {
        self.cells += 1;
        self.cells - 1
    }

    /// Compiles an expression over rows that have the columns `slots`.
    pub(super) fn compile(&mut self, expr: &Expr, slots: &[Col]) -> Result<Code> {
        let (code, is_constant) = self.translate(expr, slots)?;
        Ok(if is_constant { self.once(code) } else { code })
    }

    pub(super) fn compile_all<'e>(
        &mut self,
        exprs: impl IntoIterator<Item = &'e Expr>,
        slots: &[Col],
    ) -> Result<Vec<Code>> {
        exprs.into_iter().map(|expr| self.compile(expr, slots)).collect()
    }

    /// Compiles the values by which a scan or a hash table finds its rows.
    pub(super) fn compile_keys(&mut self, keys: Vec<&Expr>, slots: &[Col]) -> Result<Vec<Code>> {
        let compile = |key: &Expr| {
            let code = self.compile(key, slots)?;
            Ok(if key.can_fail() { Code::Try(Box::new(code)) } else { code })
        };
        keys.into_iter().map(compile).collect()
    }

    /// Compiles the conditions that are no hints. Those that are cheap and safe come first (O3).
    pub(super) fn compile_conditions(
        &mut self,
        conditions: &[Condition],
        slots: &[Col],
    ) -> Result<Option<Code>> {
        let mut checked: Vec<&Condition> =
            conditions.iter().filter(|condition| !condition.is_hint()).collect();
        checked.sort_by_cached_key(|condition| {
            condition.can_fail || condition.is_volatile || condition.expr.has_subquery()
        });
        let mut all = Vec::with_capacity(checked.len());
        for condition in checked {
            let code = self.compile(&condition.expr, slots)?;
            let is_early = condition.is_copy() && condition.can_fail;
            all.push(if is_early { Code::Early(Box::new(code)) } else { code });
        }
        Ok((!all.is_empty()).then_some(Code::All(all)))
    }

    /// Compiles the conditions on stored values that servers can check (O25). Also returns the
    /// slots that the other conditions read.
    pub(super) fn compile_tests(
        &mut self,
        scan: &Scan,
        (path, columns): (&Path, &[ScanColumn]),
        conditions: &[Condition],
    ) -> Result<(Vec<ColumnTest>, Vec<usize>)> {
        let slot_of = |column: &Col| columns.iter().position(|scanned| scanned.column == *column);
        let (mut tests, mut untested) = (Vec::new(), Vec::new());
        for condition in conditions {
            if let [column] = &condition.columns[..]
                && let Some(slot) = slot_of(column)
                && self.has(Rule::Filter)
                && tests.len() < TESTS_MAX
                && path.places()[columns[slot].position].is_none()
                && let Some(check) = self.compile_check(condition)?
            {
                let id = scan.table.columns()[columns[slot].position].id;
                tests.push(ColumnTest { id, slot, check });
            } else if !condition.is_hint() {
                untested.extend(condition.columns.iter().filter_map(slot_of));
            }
        }
        Ok((tests, untested))
    }

    fn compile_check(&mut self, condition: &Condition) -> Result<Option<Check>> {
        let mut constant = |value| self.compile_keys(vec![value], &[]).map(|mut all| all.remove(0));
        if let Some((_, comparison, value)) = condition.comparison() {
            return Ok(Some(Check::Compare(comparison, constant(value)?)));
        }
        if let Some((comparison, value)) = condition.date_bound() {
            return Ok(Some(Check::Day(comparison, constant(value)?)));
        }
        if let Some(pattern) = condition.pattern() {
            return Ok(Some(Check::Like(constant(pattern)?)));
        }
        Ok(match condition.not_null().map(Type::represented) {
            Some(Type::Int64 | Type::Numeric | Type::Date | Type::Timestamp) => {
                Some(Check::Any(Test::Between(i128::MIN, i128::MAX)))
            }
            Some(Type::String | Type::Bytes) => {
                Some(Check::Any(Test::Contains(proto::Value::new())))
            }
            Some(Type::Array(_)) => Some(Check::Vector),
            _ if matches!(condition.expr.kind, ExprKind::Call(function, _) if *function == IS_INDEXABLE) => {
                Some(Check::Vector)
            }
            _ => None,
        })
    }

    fn once(&mut self, code: Code) -> Code {
        match code {
            Code::Literal(_) | Code::Parameter(_) | Code::Once(..) => code,
            _ => Code::Once(self.new_cell(), Box::new(code)),
        }
    }

    /// Returns the code, and whether it has one value for all rows. Only the largest parts of that
    /// kind get a cell.
    fn translate(&mut self, expr: &Expr, slots: &[Col]) -> Result<(Code, bool)> {
        let mut is_constant = match &expr.kind {
            ExprKind::Column(id) => return Ok((column(*id, slots), false)),
            ExprKind::Parameter(index) => return Ok((Code::Parameter(*index), true)),
            ExprKind::Literal(value) => return Ok((Code::Literal(value.clone()), true)),
            ExprKind::Subquery(subquery) => {
                let arguments = subquery.outer.iter().map(|id| column(*id, slots)).collect();
                let subplan = self.subplan(subquery)?;
                let cell = subplan.cell;
                let code = Code::Subquery(subplan, arguments);
                return Ok(match cell {
                    Some(cell) => (Code::Once(cell, Box::new(code)), true),
                    None => (code, false),
                });
            }
            ExprKind::Call(function, arguments) | ExprKind::SafeCall(function, arguments) => {
                if let [Expr { kind: ExprKind::Parameter(index), .. }] = arguments[..]
                    && **function == READ
                    && matches!(expr.kind, ExprKind::Call(..))
                {
                    self.readings.insert(index, expr.clone());
                }
                self.is_volatile |= function.volatility == Volatility::Volatile;
                self.has_request |= function.request.is_some();
                self.has_costly_call |= !super::cheap::is_cheap(function);
                function.volatility != Volatility::Volatile
            }
            _ => true,
        };
        let is_distance =
            matches!(expr.kind, ExprKind::Call(function, _) if Distance::of(function).is_some());
        let operands =
            expr.operands().iter().map(|of| if is_distance { unwidened(of) } else { of });
        let operands = operands.map(|operand| self.translate(operand, slots));
        let operands = operands.collect::<Result<Vec<_>>>()?;
        is_constant &= operands.iter().all(|(_, is_constant_operand)| *is_constant_operand);
        let is_last_constant =
            operands.last().is_some_and(|(_, is_constant_operand)| *is_constant_operand);
        let kept = |(code, is_constant_operand): (Code, bool)| {
            if is_constant_operand && !is_constant { self.once(code) } else { code }
        };
        let operands: Vec<Code> = operands.into_iter().map(kept).collect();
        Ok((self.assemble(expr, operands, is_last_constant)?, is_constant))
    }

    fn assemble(
        &mut self,
        expr: &Expr,
        mut operands: Vec<Code>,
        is_last_constant: bool,
    ) -> Result<Code> {
        let malformed = || tables::Error::internal("an operator has the wrong number of operands");
        let pair = |operands: Vec<Code>| operands.try_into().map_err(|_| malformed());
        Ok(match &expr.kind {
            ExprKind::Call(function, arguments) | ExprKind::SafeCall(function, arguments) => {
                Code::Call(Box::new(Call {
                    function,
                    arguments: operands,
                    types: arguments.iter().map(|argument| argument.data_type.clone()).collect(),
                    result: expr.data_type.clone(),
                    is_safe: matches!(expr.kind, ExprKind::SafeCall(..)),
                }))
            }
            ExprKind::Compare(comparison, _) => Code::Compare(*comparison, pair(operands)?),
            ExprKind::In(_) => Code::In(is_last_constant.then(|| self.new_cell()), pair(operands)?),
            ExprKind::Let(variable, _) => Code::Let(*variable, pair(operands)?),
            ExprKind::IsNull(_) => Code::IsNull(Box::new(operands.remove(0))),
            ExprKind::Not(_) => Code::Not(Box::new(operands.remove(0))),
            ExprKind::And(_) => Code::And(operands),
            ExprKind::Or(_) => Code::Or(operands),
            ExprKind::Case(_) => Code::Case(operands),
            ExprKind::Coalesce(_) => Code::Coalesce(operands),
            ExprKind::Column(_)
            | ExprKind::Parameter(_)
            | ExprKind::Literal(_)
            | ExprKind::Subquery(_) => {
                return Err(malformed());
            }
        })
    }

    fn subplan(&mut self, subquery: &Arc<Subquery>) -> Result<Arc<Subplan>> {
        let address = Arc::as_ptr(subquery).addr();
        if let Some((_, known)) = self.subplans.get(&address) {
            return Ok(known.clone());
        }
        let was_repeated = std::mem::replace(&mut self.is_repeated, !subquery.runs_once());
        let node = match subquery.kind {
            SubqueryKind::Exists => {
                self.first_rows(&subquery.rel, Vec::new(), &[], None, Some(&one()))
            }
            _ => self.plan(&subquery.rel, Vec::new(), Goal::ALL),
        };
        self.is_repeated = was_repeated;
        let node = node?;
        let result = match subquery.kind {
            SubqueryKind::Exists => SubplanResult::Exists,
            SubqueryKind::Scalar(column) => SubplanResult::Scalar(node.slot(column)?),
            SubqueryKind::Array(column) => SubplanResult::Array(node.slot(column)?),
        };
        let is_volatile = subquery.is_volatile() && !subquery.runs_once();
        let cell = subquery.runs_once().then(|| self.new_cell());
        let outer = subquery.outer.clone();
        let subplan = Arc::new(Subplan { node, result, outer, cell, is_volatile });
        self.subplans.insert(address, (subquery.clone(), subplan.clone()));
        Ok(subplan)
    }

    /// Estimates the elements of an array, and the work to find them.
    pub(super) fn elements(&mut self, array: &Expr) -> Result<Estimate> {
        Ok(Estimate::in_memory(match &array.kind {
            ExprKind::Subquery(subquery) => return Ok(self.subplan(subquery)?.node.estimate),
            ExprKind::Call(function, elements) if **function == ARRAY => elements.len() as f64,
            _ if array.data_type.element().is_some() => self.known.count(array).unwrap_or(ELEMENTS),
            _ => ELEMENTS,
        }))
    }
}

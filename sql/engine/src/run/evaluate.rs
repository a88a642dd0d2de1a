//! Computes expressions, one row at a time (Q6).
//!
//! The evaluator is synchronous, but a subquery has to wait for rows. So a row that reaches a
//! subquery without an answer is *suspended*. After the whole batch, the missing subqueries run
//! together, and those rows are evaluated again. A branch that is not taken thus cannot fail or
//! lock, and the subqueries of many rows share their requests (O13).

use super::batch::{Batch, size};
use super::members::{self, Members, SHORT};
use super::memory::{Meter, Reservation};
use super::requests::Requests;
use super::{Cell, Outer, Run, Share, Start};
use crate::plan::node::{Call, Code, Subplan, SubplanResult};
use crate::tree::Col;
use futures::future::{BoxFuture, try_join_all};
use futures::{FutureExt, TryStreamExt};
use parking_lot::Mutex;
use scalar::functions::casts::standard::is_short_cast;
use scalar::order::{Comparison, write_key};
use scalar::{Context, Datum};
use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, LazyLock};
use tables::Result;
use tables::postgres::SqlState;
use tables::{Error, ErrorKind};

/// The number of runs of a subquery that proceed together at a snapshot. Under locks they take
/// turns, because a group takes a read that equals a waiting one for its retry, and fails the first.
const RUNS_TOGETHER: usize = 64;

/// The value of a [`Code::Try`] that has failed. Its address tells it from every value of SQL.
static FAILED_KEY: LazyLock<Arc<[Datum]>> = LazyLock::new(|| Arc::new([Datum::Null]));

/// Whether one of the values is a [`Code::Try`] that has failed.
pub(super) fn has_failed(keys: &[Datum]) -> bool {
    keys.iter().any(|key| matches!(key, Datum::Struct(parts) if Arc::ptr_eq(parts, &FAILED_KEY)))
}

/// Why an expression has no value.
enum Stop {
    Failed(Error),
    Suspended,
}

impl From<Error> for Stop {
    fn from(error: Error) -> Stop {
        Stop::Failed(error)
    }
}

type Evaluated = Result<Datum, Stop>;

/// What the rows of a batch have asked of one subquery.
struct Questions<'c> {
    subplan: &'c Subplan,
    /// The answers by the key of the arguments. An error fails only the expressions that ask for
    /// it, so that a [`Code::Try`] can catch it.
    answers: BTreeMap<Vec<u8>, Result<Datum>>,
    /// The arguments without an answer, by their key.
    open: BTreeMap<Vec<u8>, Vec<(Col, Datum)>>,
}

/// What the suspended rows of a batch wait for.
#[derive(Default)]
struct Awaited<'c> {
    /// The questions for each subquery, by the id of its plan.
    subqueries: BTreeMap<usize, Questions<'c>>,
    requests: Requests,
}

struct Evaluator<'e, 'c, 'r> {
    run: &'e Run,
    row: &'e [Datum],
    outer: &'e Outer,
    /// The seed of this row. A row that is evaluated again gets the same random numbers.
    seed: u64,
    context: Context<'e>,
    /// The columns of the enclosing `Let`s.
    locals: Vec<(Col, Datum)>,
    /// The arguments of the enclosing calls.
    stack: &'e mut Vec<Datum>,
    awaited: &'e mut Awaited<'c>,
    meter: &'e mut Meter<'r>,
}

impl Run {
    /// Computes each expression for each row.
    pub(super) async fn evaluate(
        &self,
        codes: &[Code],
        rows: &Batch,
        outer: &Outer,
    ) -> Result<Batch> {
        Ok(self.evaluate_held(codes, rows, outer).await?.0)
    }

    /// Like [`evaluate`](Self::evaluate), and also returns the memory of the results.
    pub(super) async fn evaluate_held(
        &self,
        codes: &[Code],
        rows: &Batch,
        outer: &Outer,
    ) -> Result<(Batch, Reservation<'_>)> {
        let first_seed = self.seeds.fetch_add(rows.len() as u64, Relaxed);
        if let Some(copies) = self.copies(codes, rows, outer) {
            self.pause(rows.len()).await?;
            return Ok((copies, self.reservation()));
        }
        let mut values = Vec::new();
        values.resize_with(rows.len() * codes.len(), Datum::default);
        let mut meter = self.meter();
        let mut awaited = Awaited::default();
        let mut stack = Vec::new();
        let mut suspended: Option<Vec<usize>> = None;
        loop {
            let mut again = Vec::new();
            for turn in 0..suspended.as_ref().map_or(rows.len(), Vec::len) {
                let index = suspended.as_ref().map_or(turn, |rows| rows[turn]);
                if !again.is_empty() && awaited.requests.is_in_order {
                    again.push(index);
                    continue;
                }
                let seed = first_seed + index as u64;
                let results = &mut values[index * codes.len()..][..codes.len()];
                let row = rows.row(index);
                let bytes =
                    Evaluator::new(self, row, outer, seed, &mut stack, &mut awaited, &mut meter)
                        .fill(codes, results)?;
                if bytes.is_none() {
                    results.fill(Datum::Null);
                    again.push(index);
                }
                if let Some(work) = meter.end_row(bytes.unwrap_or(0))? {
                    self.pause(work).await?;
                }
            }
            if again.is_empty() {
                return Ok((Batch::from_values(codes.len(), rows.len(), values), meter.kept));
            }
            awaited.requests.answer(&*self.host).await?;
            for questions in awaited.subqueries.values_mut() {
                self.answer(questions, &mut meter.kept).await?;
            }
            suspended = Some(again);
        }
    }

    /// Returns the values of expressions if none needs computation, as is true of most keys.
    fn copies(&self, codes: &[Code], rows: &Batch, outer: &Outer) -> Option<Batch> {
        let mut copies = Batch::new(codes.len());
        if let Some(first) = rows.rows().next() {
            codes.iter().try_for_each(|code| self.known(code, first, outer).map(drop))?;
        }
        if let [Code::Slot(slot, _)] = codes {
            return Some(Batch::from_values(
                1,
                rows.len(),
                rows.rows().map(|row| row[*slot].clone()).collect(),
            ));
        }
        copies.reserve(rows.len());
        for row in rows.rows() {
            copies.push(codes.iter().filter_map(|code| self.known(code, row, outer).cloned()));
        }
        Some(copies)
    }

    /// The value of code that needs no computation.
    #[inline]
    fn known<'k>(
        &'k self,
        code: &'k Code,
        row: &'k [Datum],
        outer: &'k Outer,
    ) -> Option<&'k Datum> {
        match code {
            Code::Slot(slot, _) => Some(&row[*slot]),
            Code::Outer(column) => {
                outer.iter().find(|(known, _)| known == column).map(|(_, value)| value)
            }
            Code::Parameter(index) => Some(&self.inputs.parameters[*index]),
            Code::Literal(value) => Some(value),
            Code::Once(cell, _) => self.cells[*cell].value.get(),
            _ => None,
        }
    }

    /// Computes expressions without a row.
    pub(crate) async fn constants(&self, codes: &[Code], outer: &Outer) -> Result<Vec<Datum>> {
        let unit = Batch::from_values(0, 1, Vec::new());
        Ok(self.evaluate(codes, &unit, outer).await?.into_values())
    }

    pub(super) async fn constant(&self, code: &Code, outer: &Outer) -> Result<Datum> {
        Ok(self.constants(std::slice::from_ref(code), outer).await?.pop().unwrap_or_default())
    }

    /// The seed of hash tables.
    pub(super) fn hash_seed(&self) -> u64 {
        self.inputs.seed as u64
    }

    /// Runs a subquery for the open questions. `memory` counts the answers.
    fn answer<'a>(
        &'a self,
        questions: &'a mut Questions<'_>,
        memory: &'a mut Reservation<'_>,
    ) -> BoxFuture<'a, Result<()>> {
        let Questions { subplan, answers, open } = questions;
        let subplan = &**subplan;
        let (keys, outers): (Vec<_>, Vec<_>) = std::mem::take(open).into_iter().unzip();
        Box::pin(async move {
            if let Some(cell) = subplan.cell {
                let answer = as_answer(self.share(subplan, &self.cells[cell]).await)?;
                answers.insert(Vec::new(), answer);
                return Ok(());
            }
            let mut starts = self.prefetch(&subplan.node, &outers, None).await?.into_iter();
            let mut keys = keys.into_iter();
            let memory = Mutex::new(memory);
            let count = |answer: Result<Datum>| {
                memory.lock().grow(answer.as_ref().map_or(0, Datum::size))?;
                as_answer(answer)
            };
            let together = if self.host.is_locking() { 1 } else { RUNS_TOGETHER };
            for outers in outers.chunks(together) {
                let run = |outer| self.subquery(subplan, outer, starts.next()).map(count);
                let runs: Vec<_> = outers.iter().map(Vec::as_slice).map(run).collect();
                let found = try_join_all(runs).await?;
                self.pause(found.len()).await?;
                answers.extend(found.into_iter().zip(&mut keys).map(|(answer, key)| (key, answer)));
            }
            Ok(())
        })
    }

    /// Fills the cell of a subquery without outer columns, unless another run has done so.
    async fn share(&self, subplan: &Subplan, cell: &Cell) -> Result<Datum> {
        let _turn = cell.turn.lock().await;
        match cell.value.get() {
            Some(value) => Ok(value.clone()),
            None => self.keep(self.subquery(subplan, &[], None).await?, cell),
        }
    }

    fn keep(&self, value: Datum, cell: &Cell) -> Result<Datum> {
        let mut memory = self.reservation();
        memory.grow(value.size())?;
        memory.keep_in(cell);
        Ok(cell.value.get_or_init(|| value).clone())
    }

    async fn subquery(
        &self,
        subplan: &Subplan,
        outer: &Outer,
        prefetched: Option<Share>,
    ) -> Result<Datum> {
        let mut batches = self.open(&subplan.node, outer, Start { prefetched, ..Start::default() });
        let mut memory = self.reservation();
        let mut values = Vec::new();
        while let Some(batch) = batches.try_next().await? {
            let slot = match subplan.result {
                SubplanResult::Exists if batch.len() > 0 => return Ok(true.into()),
                SubplanResult::Exists => continue,
                SubplanResult::Scalar(_) if values.len() + batch.len() > 1 => {
                    let message = "Scalar subquery returned more than one row";
                    let error = SqlState::CardinalityViolation.error(message);
                    return Err(error.with_hint("add LIMIT 1, or use ARRAY(SELECT …)"));
                }
                SubplanResult::Scalar(slot) | SubplanResult::Array(slot) => slot,
            };
            let known = values.len();
            values.extend(batch.rows().map(|row| row[slot].clone()));
            memory.grow(size(&values[known..]))?;
        }
        Ok(match subplan.result {
            SubplanResult::Exists => false.into(),
            SubplanResult::Scalar(_) => values.pop().unwrap_or_default(),
            SubplanResult::Array(_) => values.into(),
        })
    }
}

impl<'e, 'c, 'r> Evaluator<'e, 'c, 'r> {
    fn new(
        run: &'e Run,
        row: &'e [Datum],
        outer: &'e Outer,
        seed: u64,
        stack: &'e mut Vec<Datum>,
        awaited: &'e mut Awaited<'c>,
        meter: &'e mut Meter<'r>,
    ) -> Self {
        let mut context =
            Context::new(run.plan.zone.as_ref(), run.inputs.now, seed).with_secret(run.inputs.seed);
        context.connection = run.inputs.connection.as_deref();
        Evaluator { run, row, outer, seed, context, locals: Vec::new(), stack, awaited, meter }
    }

    /// Computes the values of the row. Returns the memory that calls have added, or `None` if the
    /// row is suspended.
    fn fill(mut self, codes: &'c [Code], results: &mut [Datum]) -> Result<Option<usize>> {
        let mut bytes = Some(0);
        for (code, result) in codes.iter().zip(results) {
            match self.value(code) {
                Ok(value) => *result = value,
                Err(Stop::Suspended) => bytes = None,
                Err(Stop::Failed(error)) => return Err(error),
            }
            if matches!(
                code,
                Code::Call(_) | Code::Try(_) | Code::Case(_) | Code::Coalesce(_) | Code::Let(..)
            ) {
                bytes = bytes.map(|bytes| bytes + result.size() - size_of::<Datum>());
            }
        }
        Ok(bytes)
    }

    fn value(&mut self, code: &'c Code) -> Evaluated {
        Ok(match code {
            Code::Slot(slot, _) => self.row[*slot].clone(),
            Code::Outer(column) => self.outer(*column)?,
            Code::Parameter(index) => self.run.inputs.parameters[*index].clone(),
            Code::Literal(value) => value.clone(),
            Code::Once(cell, code) => self.once(*cell, code)?,
            Code::Try(code) => self.or_else(code, || Datum::Struct(FAILED_KEY.clone()))?,
            Code::Early(code) => self.or_else(code, || true.into())?,
            Code::Call(call) if call.function.request.is_some() => self.request(call)?,
            Code::Call(call) => return super::stack::with_room(|| self.call(call)),
            Code::Compare(..) | Code::All(_) => self.truth(code)?.into(),
            Code::In(cell, pair) => self.is_in(*cell, pair)?,
            Code::IsNull(code) => match self.known(code) {
                Some(value) => value.is_null().into(),
                None => self.value(code)?.is_null().into(),
            },
            Code::Not(code) => self.truth(code)?.map(|value| !value).into(),
            Code::And(all) => self.until(false, all)?,
            Code::Or(all) => self.until(true, all)?,
            Code::Case(parts) => self.case(parts)?,
            Code::Coalesce(all) => self.coalesce(all)?,
            Code::Let(column, pair) => self.bind(*column, pair)?,
            Code::Subquery(subplan, arguments) => self.subquery(subplan, arguments)?,
        })
    }

    fn truth(&mut self, code: &'c Code) -> Result<Option<bool>, Stop> {
        Ok(match code {
            Code::Compare(comparison, pair) => self.compare(*comparison, pair)?,
            Code::All(all) => Some(self.all(all)?),
            _ => {
                if let Datum::Bool(value) = self.value(code)? {
                    Some(value)
                } else {
                    None
                }
            }
        })
    }

    /// The value of code that needs no computation, without a copy. A `Let` may hide an outer
    /// column.
    #[inline(always)]
    fn known<'k>(&self, code: &'k Code) -> Option<&'k Datum>
    where
        'e: 'k,
    {
        self.run.known(code, self.row, if self.locals.is_empty() { self.outer } else { &[] })
    }

    #[inline]
    fn compare(
        &mut self,
        comparison: Comparison,
        pair: &'c [Code; 2],
    ) -> Result<Option<bool>, Stop> {
        if let (Some(left), Some(right)) = (self.known(&pair[0]), self.known(&pair[1])) {
            return Ok(comparison.holds(left, right));
        }
        let [left, right] = self.both(pair)?;
        Ok(comparison.holds(&left, &right))
    }

    fn both(&mut self, [left, right]: &'c [Code; 2]) -> Result<[Datum; 2], Stop> {
        Ok([self.value(left)?, self.value(right)?])
    }

    fn outer(&self, column: Col) -> Result<Datum> {
        let found = self.locals.iter().rev().chain(self.outer).find(|(known, _)| *known == column);
        let missing = || Error::internal("an outer column has no value");
        found.map(|(_, value)| value.clone()).ok_or_else(missing)
    }

    fn once(&mut self, cell: usize, code: &'c Code) -> Evaluated {
        let cell = &self.run.cells[cell];
        if let Some(value) = cell.value.get() {
            return Ok(value.clone());
        }
        Ok(self.run.keep(self.value(code)?, cell)?)
    }

    /// Computes code ahead of its guards. If it fails, `substitute` gives the value.
    fn or_else(&mut self, code: &'c Code, substitute: fn() -> Datum) -> Evaluated {
        let base = self.stack.len();
        match self.value(code) {
            Err(Stop::Failed(error)) if error.kind() != ErrorKind::Internal => {
                self.stack.truncate(base);
                self.run.has_deferred_error.store(true, Relaxed);
                Ok(substitute())
            }
            result => result,
        }
    }

    /// All arguments are evaluated even if one is suspended, so that their subqueries run together.
    fn call(&mut self, call: &'c Call) -> Evaluated {
        let base = self.stack.len();
        let mark = self.meter.mark();
        for argument in &call.arguments {
            if let Some(value) = self.known(argument) {
                self.stack.push(value.clone());
                continue;
            }
            match self.value(argument) {
                Ok(value) => self.stack.push(value),
                Err(Stop::Suspended) => {}
                failed => return failed,
            }
        }
        let arguments = &self.stack[base..];
        self.meter.read(arguments);
        let result = (arguments.len() == call.arguments.len()).then(|| {
            let context = &self.context;
            call.function.call(
                &scalar::Call { context, arguments: &call.types, result: &call.result },
                arguments,
            )
        });
        self.stack.truncate(base);
        match result.ok_or(Stop::Suspended)? {
            Err(error)
                if call.is_safe
                    && !matches!(error.kind(), ErrorKind::Limit | ErrorKind::Internal) =>
            {
                if let Some(count) = &self.run.inputs.failed_casts
                    && is_short_cast(call.function, &call.result)
                {
                    count.fetch_add(1, std::sync::atomic::Ordering::Relaxed);
                }
                Ok(Datum::Null)
            }
            Ok(value) => Ok(self.meter.returned(mark, &value).map(|()| value)?),
            Err(error) => Err(error.into()),
        }
    }

    fn request(&mut self, call: &'c Call) -> Evaluated {
        let arguments =
            call.arguments.iter().map(|code| self.value(code)).collect::<Result<_, _>>()?;
        self.awaited.requests.ask(call, self.seed, arguments).ok_or(Stop::Suspended)
    }

    fn is_in(&mut self, cell: Option<usize>, pair: &'c [Code; 2]) -> Evaluated {
        let [value, array] = self.both(pair)?;
        let elements = array.parts().unwrap_or_default();
        let Some(cell) = cell.filter(|_| elements.len() > SHORT) else {
            self.meter.read(std::slice::from_ref(&array));
            return Ok(members::search(&value, elements).into());
        };
        let cell = &self.run.cells[cell];
        if cell.members.get().is_none() {
            let mut memory = self.run.reservation();
            memory.grow(2 * array.size())?; // each key, and its entry
            memory.keep_in(cell);
        }
        let members = cell.members.get_or_init(|| Members::new(elements, self.run.hash_seed()));
        Ok(members.contain(&value, elements).into())
    }

    /// `OR` if `decisive` is true, and `AND` otherwise.
    fn until(&mut self, decisive: bool, all: &'c [Code]) -> Evaluated {
        let mut result = Some(!decisive);
        for code in all {
            match self.truth(code)? {
                Some(value) if value == decisive => return Ok(decisive.into()),
                Some(_) => {}
                None => result = None,
            }
        }
        Ok(result.into())
    }

    fn all(&mut self, all: &'c [Code]) -> Result<bool, Stop> {
        for code in all {
            let truth = match code {
                Code::Compare(comparison, pair) => self.compare(*comparison, pair)?,
                _ => self.truth(code)?,
            };
            if truth != Some(true) {
                return Ok(false);
            }
        }
        Ok(true)
    }

    fn case(&mut self, parts: &'c [Code]) -> Evaluated {
        for arm in parts.chunks(2) {
            match arm {
                [condition, _] if self.truth(condition)? != Some(true) => {}
                [.., result] => return self.value(result),
                [] => {}
            }
        }
        Ok(Datum::Null)
    }

    fn coalesce(&mut self, all: &'c [Code]) -> Evaluated {
        let mut values = all.iter().map(|code| self.value(code));
        values.find(|value| !matches!(value, Ok(Datum::Null))).unwrap_or(Ok(Datum::Null))
    }

    fn bind(&mut self, column: Col, [value, body]: &'c [Code; 2]) -> Evaluated {
        let value = self.value(value)?;
        self.locals.push((column, value));
        let result = self.value(body);
        self.locals.pop();
        result
    }

    fn subquery(&mut self, subplan: &'c Subplan, arguments: &'c [Code]) -> Evaluated {
        let values =
            arguments.iter().map(|code| self.value(code)).collect::<Result<Vec<_>, _>>()?;
        let mut key = Vec::new();
        values.iter().for_each(|value| write_identity(&mut key, value));
        if subplan.is_volatile {
            key.extend(self.seed.to_be_bytes());
        }
        let new = || Questions { subplan, answers: BTreeMap::new(), open: BTreeMap::new() };
        let questions = self.awaited.subqueries.entry(subplan.node.id).or_insert_with(new);
        if let Some(answer) = questions.answers.get(&key) {
            return Ok(answer.clone()?);
        }
        if let Entry::Vacant(question) = questions.open.entry(key) {
            self.meter.kept.grow(question.key().len())?;
            question.insert(subplan.outer.iter().copied().zip(values).collect());
        }
        Err(Stop::Suspended)
    }
}

/// Tells an error that depends on values, which is an answer, from one that ends the run.
fn as_answer(result: Result<Datum>) -> Result<Result<Datum>> {
    use ErrorKind::{Limit, OutOfRange, Syntax, Type, Unsupported};
    match result {
        Err(error) if !matches!(error.kind(), Limit | OutOfRange | Syntax | Type | Unsupported) => {
            Err(error)
        }
        answer => Ok(answer),
    }
}

/// Like [`write_key`], but values that only compare as equal get different keys.
fn write_identity(key: &mut Vec<u8>, value: &Datum) {
    write_key(key, value);
    let mut open = vec![value];
    while let Some(value) = open.pop() {
        match value {
            Datum::Float32(float) => key.push(float.is_sign_negative().into()),
            Datum::Float64(float) => key.push(float.is_sign_negative().into()),
            Datum::Interval(interval) => {
                key.extend([interval.months, interval.days].map(i32::to_be_bytes).concat())
            }
            Datum::Fixed { scale, .. } => key.extend(u32::from(*scale).to_be_bytes()),
            Datum::Decimal(number) => key.extend(number.scale().to_be_bytes()),
            Datum::Json(text) => key.extend(text.bytes().chain([0])),
            Datum::Array(parts) | Datum::Struct(parts) => open.extend(parts.iter()),
            _ => {}
        }
    }
}

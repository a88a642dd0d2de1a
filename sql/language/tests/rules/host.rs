//! Binds, plans and runs statements over a [`Database`], and records what they read and lock.

use crate::database::{CATALOG, Database};
use engine::tree::Tree;
use engine::{Host, Inputs, Insight, Pages, Plan, Run, Sample, Settings, Statistics};
use futures::channel::mpsc;
use futures::future::{self, BoxFuture};
use futures::{StreamExt, TryStreamExt, executor};
use language::bind::{self, Environment, Parameters, Params, Target};
use language::googlesql::parse::parse_with_hints;
use language::syntax::{Ast, Dml};
use proto::claim::{Claim, Columns, Need};
use proto::keys::key_after;
use proto::page::RowRef;
use proto::page_builder::PageBuilder;
use proto::request::LockMode;
use proto::{GroupId, Key, KeyRange, Page, Value};
use std::sync::{Arc, Mutex};
use std::task::Poll;
use std::time::Duration;
use tables::RangeRead;
use tables::Result;
use tables::Row;
use truetime::Timestamp;

/// A bound query, or the search of a `DELETE` for its rows.
pub struct Statement {
    tree: Tree,
    inputs: Inputs,
    /// What the planner knows.
    pub statistics: Statistics,
}

/// What a run has asked of its host.
#[derive(Default)]
pub struct Usage {
    /// The rows and index entries that it has received.
    pub rows: usize,
    pub requests: usize,
    pub locks: Vec<(KeyRange, LockMode)>,
    pub tasks: usize,
    /// The memory that it has not given back, in bytes.
    pub reserved: usize,
    /// The most memory that it has had.
    pub peak: usize,
}

#[derive(Default)]
struct Recorder {
    database: Database,
    is_locking: bool,
    /// What the requests that are under way lock.
    waiting: Mutex<Vec<Vec<(KeyRange, LockMode)>>>,
    usage: Arc<Mutex<Usage>>,
    /// Takes the tasks of the run. They work on its thread, which has the planted fault.
    tasks: Option<mpsc::UnboundedSender<BoxFuture<'static, ()>>>,
}

impl Statement {
    pub fn new(sql: &str, params: &Params) -> Result<Statement> {
        let (ast, hints) = parse_with_hints(sql, false)?;
        let parameters = &Parameters::of(params);
        let environment = Environment {
            postgres: None,
            catalog: &CATALOG,
            zone: None,
            parameters,
            hints: &hints,
            system: bind::no_system_tables,
            steps: &[],
            files: None,
            quotes: None,
        };
        let bound = match &ast {
            Ast::Query(query) => bind::query(environment, query)?,
            Ast::Dml(Dml::Delete(delete), _) => {
                let alias = &delete.table.text;
                let table = CATALOG.table(alias)?;
                let filter = &delete.filter;
                let target = Target {
                    returns_others: false,
                    table,
                    alias,
                    filter,
                    clauses: None,
                    within: None,
                    changes: Columns::ALL,
                };
                bind::changed_rows(environment, &target, table.path().parts(), &[])?
            }
            _ => panic!("neither a query nor a DELETE: {sql}"),
        };
        let parameters = params.values().map(Into::into).collect();
        Ok(Statement {
            tree: bound.tree,
            inputs: Inputs { parameters, ..Inputs::default() },
            statistics: Statistics::default(),
        })
    }

    /// Returns the rows, and what it took to find them.
    pub fn run(
        &self,
        database: &Database,
        settings: Settings,
        is_locking: bool,
    ) -> Result<(Vec<Row>, Usage)> {
        let (sender, tasks) = mpsc::unbounded();
        let host = Recorder {
            database: database.clone(),
            is_locking,
            tasks: Some(sender),
            ..Recorder::default()
        };
        let usage = host.usage.clone();
        let rows = self.start(settings, host)?.rows().try_concat();
        // The tasks end when the run and all its tasks have been dropped.
        let (rows, ()) =
            executor::block_on(future::join(rows, tasks.for_each_concurrent(None, |task| task)));
        let usage: Usage = std::mem::take(&mut usage.lock().unwrap());
        assert_eq!(usage.reserved, 0, "a run gives all its memory back");
        Ok((rows?, usage))
    }

    /// Prepares a run without tables, for a caller that polls it.
    pub fn begin(&self) -> Result<(Arc<Run>, Arc<Mutex<Usage>>)> {
        let host = Recorder::default();
        let usage = host.usage.clone();
        Ok((self.start(Settings::default(), host)?, usage))
    }

    /// Returns the plan, as `EXPLAIN` prints it.
    pub fn explain(&self, settings: Settings) -> String {
        match self.start(settings, Recorder::default()) {
            Ok(run) => run.steps(true).iter().map(|step| format!("{step}\n")).collect(),
            Err(error) => format!("{error}\n"),
        }
    }

    fn start(&self, settings: Settings, host: Recorder) -> Result<Arc<Run>> {
        let inputs = Some(self.inputs.clone());
        let statistics =
            Statistics { has_locks: host.is_locking, inputs, ..self.statistics.clone() };
        let plan = Plan::informed(&self.tree, settings, statistics)?;
        Ok(Run::new(Arc::new(plan), Box::new(host), self.inputs.clone()))
    }
}

/// Samples all tables. `rows` may replace the estimated size of each.
pub fn statistics(database: &Database, mut rows: impl FnMut(f64) -> f64) -> Statistics {
    let host = Recorder { database: database.clone(), ..Recorder::default() };
    let samples = CATALOG.tables().map(|table| {
        let sample = executor::block_on(Sample::read(&host, table, 0, 0)).unwrap();
        let rows = rows(sample.rows());
        (table.id(), Arc::new(sample.with_rows(rows)))
    });
    Statistics { samples: samples.collect(), insight: Insight::Conditions, ..Statistics::default() }
}

impl Recorder {
    fn answer<T: Send + 'static>(
        &self,
        answer: T,
        rows: usize,
        locked: impl IntoIterator<Item = KeyRange>,
        need: Need,
    ) -> BoxFuture<'_, Result<T>> {
        let locked: Vec<_> = locked.into_iter().map(|range| (range, need.claim.mode())).collect();
        Box::pin(async move {
            let is_repeated = self.waiting.lock().unwrap().contains(&locked);
            assert!(!(is_repeated && self.is_locking), "two reads at once lock the same keys");
            self.waiting.lock().unwrap().push(locked.clone());
            pause().await;
            self.waiting.lock().unwrap().retain(|other| *other != locked);
            let mut usage = self.usage.lock().unwrap();
            usage.rows += rows;
            usage.requests += 1;
            usage.locks.extend(locked);
            Ok(answer)
        })
    }
}

impl Pages for Recorder {
    fn page<'a>(&'a self, read: &'a RangeRead) -> BoxFuture<'a, Result<Page>> {
        self.read(read, Claim::SHARED.into())
    }

    fn cuts<'a>(&'a self, range: &'a KeyRange, parts: usize) -> BoxFuture<'a, Result<Vec<Key>>> {
        self.split_points(range, parts)
    }
}

impl Host for Recorder {
    fn get<'a>(&'a self, keys: &'a [Key], need: Need) -> BoxFuture<'a, Result<Vec<Option<Value>>>> {
        let values: Vec<_> = keys.iter().map(|key| self.database.0.get(key).cloned()).collect();
        let rows = values.iter().flatten().count();
        let locked = keys.iter().map(|key| KeyRange { start: key.clone(), end: key_after(key) });
        self.answer(values, rows, locked, need)
    }

    fn read<'a>(&'a self, read: &'a RangeRead, need: Need) -> BoxFuture<'a, Result<Page>> {
        read.check().expect("the engine sends only valid reads");
        let stored = read.in_order().flat_map(|range| {
            let mut rows = self.database.0.range(range.start.clone()..range.end.clone());
            std::iter::from_fn(
                move || if read.is_backward { rows.next_back() } else { rows.next() },
            )
        });
        let (mut builder, mut resume) = (PageBuilder::new(read, usize::MAX), None);
        for (key, value) in stored {
            builder.push(RowRef { key, value, written: Timestamp::MIN });
            if builder.is_full() {
                resume = Some(read.past(key));
                break;
            }
        }
        let page = builder.finish(resume);
        let locked = read.covered(page.resume.as_ref().filter(|_| read.locks_page));
        assert!(
            !read.is_sifted() || !self.is_locking,
            "only a snapshot has filters and reductions"
        );
        let rows = page.rows.len();
        self.answer(read.finish(page), rows, locked, need)
    }

    fn lock<'a>(&'a self, range: &'a KeyRange, need: Need) -> BoxFuture<'a, Result<()>> {
        self.answer((), 0, [range.clone()], need)
    }

    fn is_locking(&self) -> bool {
        self.is_locking
    }

    fn groups(&self, _: &KeyRange) -> Vec<GroupId> {
        Vec::new()
    }

    fn workers(&self) -> usize {
        2
    }

    fn spawn(&self, task: BoxFuture<'static, ()>) {
        self.usage.lock().unwrap().tasks += 1;
        self.tasks.as_ref().unwrap().unbounded_send(task).unwrap();
    }

    /// A range of a few rows is cut too, unlike in a server.
    fn split_points<'a>(
        &'a self,
        range: &'a KeyRange,
        parts: usize,
    ) -> BoxFuture<'a, Result<Vec<Key>>> {
        let stored = self.database.0.range(range.start.clone()..range.end.clone());
        let keys: Vec<&Key> = stored.map(|(key, _)| key).collect();
        let split_points = keys.chunks(keys.len().div_ceil(parts).max(3)).skip(1);
        self.answer(split_points.map(|part| part[0].clone()).collect(), 0, [], Claim::SHARED.into())
    }

    fn reserve(&self, bytes: usize) -> Result<()> {
        let mut usage = self.usage.lock().unwrap();
        usage.reserved += bytes;
        usage.peak = usage.peak.max(usage.reserved);
        Ok(())
    }

    fn release(&self, bytes: usize) {
        self.usage.lock().unwrap().reserved -= bytes;
    }

    fn elapsed(&self) -> Duration {
        Duration::ZERO
    }

    fn count_rows(&self, _: usize) {}
}

/// Lets the other parts of a run proceed, as a real request does.
async fn pause() {
    let mut has_paused = false;
    future::poll_fn(|context| {
        context.waker().wake_by_ref();
        if std::mem::replace(&mut has_paused, true) { Poll::Ready(()) } else { Poll::Pending }
    })
    .await;
}

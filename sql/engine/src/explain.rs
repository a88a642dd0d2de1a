//! Describes a plan for `EXPLAIN` and for profiles: one step for each node, with its keys, groups
//! and locks.

use crate::plan::node::{Access, AccessPath, Code, Hashed, Nearest, Node, Operator, Scan};
use crate::run::spans::range_of;
use crate::run::stack::with_room;
use crate::run::{Figures, Run};
use crate::tree::{Col, JoinKind, Keep, SortKey, Window};
use futures::FutureExt;
use proto::keys::Span;
use proto::request::LockMode;
use scalar::Datum;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::{self, Display};
use tables::catalog::{Path, Table};

/// The most items of a list that are shown.
const ITEMS_MAX: usize = 8;

/// A step of a plan. Its inputs follow it, one level deeper.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Step {
    /// The number of steps above it.
    pub depth: usize,
    /// The operator.
    pub name: &'static str,
    /// What it works on, such as `table=users`.
    pub fields: Vec<String>,
    /// What it has done so far. Its `busy` time does not include that of its inputs.
    pub figures: Figures,
}

impl Display for Step {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:1$}{2}", "", self.depth * 2, self.name)?;
        if self.fields.is_empty() { Ok(()) } else { write!(f, ": {}", self.fields.join(", ")) }
    }
}

impl Run {
    /// Describes the plan, with the values of this run. This reads nothing. `shows_locks` is true
    /// if the plan is meant for a read-write transaction.
    pub fn steps(&self, shows_locks: bool) -> Vec<Step> {
        self.steps_with_names(shows_locks, &BTreeMap::new())
    }

    /// Like [`steps`](Self::steps), but shows the parameters at some positions by their `names`.
    pub fn steps_with_names(&self, shows_locks: bool, names: &BTreeMap<usize, &str>) -> Vec<Step> {
        let mut printer = Printer {
            run: self,
            shows_locks,
            names,
            steps: Vec::new(),
            seen: BTreeSet::new(),
            fetches: BTreeSet::new(),
        };
        printer.node(&self.plan.root, 0);
        printer.steps
    }
}

struct Printer<'r> {
    run: &'r Run,
    shows_locks: bool,
    /// The plan shows these parameters by name. The keys are their positions.
    names: &'r BTreeMap<usize, &'r str>,
    steps: Vec<Step>,
    /// The subqueries that are shown already.
    seen: BTreeSet<usize>,
    /// The scans whose keys a vector search supplies.
    fetches: BTreeSet<usize>,
}

impl Printer<'_> {
    fn node(&mut self, node: &Node, depth: usize) {
        let figures_of =
            |node: &Node| self.run.figures.lock().get(&node.id).copied().unwrap_or_default();
        let mut figures = figures_of(node);
        let inputs = node.inputs();
        let subplans = node.subplans();
        for below in inputs.iter().copied().chain(subplans.iter().map(|subplan| &*subplan.node)) {
            figures.busy = figures
                .busy
                .saturating_sub(figures_of(below).busy.saturating_sub(figures_of(below).apart));
        }
        let (name, mut fields) = self.operator(node);
        fields.extend(self.estimates(node));
        self.steps.push(Step { depth, name, fields, figures });
        if let Operator::Nearest(nearest) = &node.operator {
            self.leaves(nearest, figures, depth + 1);
        }
        inputs.into_iter().for_each(|input| with_room(|| self.node(input, depth + 1)));
        for subplan in subplans {
            if self.seen.insert(subplan.node.id) {
                let runs = match &subplan.outer[..] {
                    [] => "once".to_owned(),
                    outer => format!(
                        "for each ({})",
                        list(outer.iter().map(|column| self.name(*column)))
                    ),
                };
                let figures = Figures::default();
                self.steps.push(Step {
                    depth: depth + 1,
                    name: "Subquery",
                    fields: vec![runs],
                    figures,
                });
                with_room(|| self.node(&subplan.node, depth + 2));
            }
        }
    }

    /// Shows the entries that a search reads as a scan of its index.
    fn leaves(&mut self, nearest: &Nearest, search: Figures, depth: usize) {
        let Operator::Scan(Scan { table, .. }) = &nearest.fetch.operator else { return };
        self.fetches.insert(nearest.fetch.id);
        let index = table.indexes()[nearest.index].name();
        let fields = vec![
            format!("table={}", table.name()),
            format!("index={index}"),
            "keys=nearest leaves".into(),
        ];
        let mut figures = Figures::default();
        (figures.rows, figures.runs) = (search.entries, search.requests);
        self.steps.push(Step { depth, name: "TabletScan", fields, figures });
    }

    /// What a plan with samples expects of a node, and the age of a scan's sample.
    fn estimates(&self, node: &Node) -> Vec<String> {
        let samples = &self.run.plan.sampled_at;
        let mut fields = Vec::from_iter(
            (!samples.is_empty()).then(|| format!("estimate={:.0}", node.estimate.rows.ceil())),
        );
        if let Operator::Scan(scan) = &node.operator
            && let Some(at) = samples.get(&scan.table.id())
        {
            let age_us = self.run.inputs.now.cast_unsigned().saturating_sub(*at);
            fields.push(format!("sample_age={}s", age_us / 1_000_000));
        }
        fields
    }

    fn operator(&self, node: &Node) -> (&'static str, Vec<String>) {
        let named = |slots: &[usize], input: &Node| {
            list(slots.iter().map(|slot| self.name(input.columns[*slot])))
        };
        match &node.operator {
            Operator::Scan(scan) if self.fetches.contains(&node.id) => (
                "PointRead",
                vec![format!("table={}", scan.table.name()), "key=candidates".to_owned()],
            ),
            Operator::Scan(scan) => {
                (if scan.is_point() { "PointRead" } else { "TabletScan" }, self.scan(scan))
            }
            Operator::Values(rows) => ("Values", vec![format!("count={}", rows.len())]),
            Operator::Given => ("Given", vec![]),
            Operator::File { table, .. } => ("FileScan", vec![format!("file={}", table.name())]),
            Operator::System { name, key, .. } => {
                let key = key.iter().map(|(_, value)| format!("key={}", self.code(value)));
                ("SystemScan", [format!("table={name}")].into_iter().chain(key).collect())
            }
            Operator::Window { window, .. } => ("Window", self.window(window)),
            Operator::Unnest(array) => ("Unnest", vec![self.code(array)]),
            Operator::Filter { condition, .. } => ("Filter", vec![self.code(condition)]),
            Operator::Map { values, .. } => {
                ("Compute", values.iter().map(|value| self.code(value)).collect())
            }
            Operator::LookupJoin { kind, .. } => ("LookupJoin", vec![kind_name(*kind)]),
            Operator::HashJoin { kind, right, condition, .. } => {
                let rest = condition.iter().map(|code| format!("filter={}", self.code(code)));
                let fields = [kind_name(*kind)].into_iter().chain(self.keys(right)).chain(rest);
                (if right.keys.is_empty() { "LoopJoin" } else { "HashJoin" }, fields.collect())
            }
            Operator::Spool { table, .. } => ("Spool", self.keys(table).collect()),
            Operator::Aggregate(grouping) => {
                let calls = grouping
                    .calls
                    .iter()
                    .map(|call| format!("{}({})", call.function.name, self.codes(&call.arguments)));
                let keys = (!grouping.keys.is_empty())
                    .then(|| format!("by=[{}]", named(&grouping.keys, &grouping.input)));
                let streams = (!grouping.presorted.is_empty()).then(|| "streaming".to_owned());
                ("Aggregate", calls.chain(keys).chain(streams).collect())
            }
            Operator::Sort(sort) => {
                let presorted =
                    (sort.presorted > 0).then(|| format!("presorted={}", sort.presorted));
                (
                    "Sort",
                    sort.keys.iter().map(|(_, key)| self.sort_key(key)).chain(presorted).collect(),
                )
            }
            Operator::Limit { offset, limit, .. } => {
                let offset = offset.iter().map(|code| format!("offset={}", self.code(code)));
                ("Limit", limit.iter().map(|code| self.code(code)).chain(offset).collect())
            }
            Operator::Recursion(recursion) => {
                let rule = match recursion.keep {
                    Keep::All => None,
                    Keep::Distinct => Some("distinct"),
                    Keep::Nearest { .. } => Some("nearest"),
                    Keep::Cheapest { .. } => Some("cheapest"),
                };
                ("Recursion", Vec::from_iter(rule.map(str::to_owned)))
            }
            Operator::Fallback { rows, .. } => ("Fallback", vec![format!("after={rows}")]),
            Operator::Nearest(_) => ("VectorSearch", vec![]),
            Operator::Union(_) => ("Union", vec![]),
        }
    }

    fn window(&self, window: &Window) -> Vec<String> {
        let names = |columns: &[Col]| list(columns.iter().map(|column| self.name(*column)));
        let calls = window.calls.iter();
        let calls =
            calls.map(|(_, call)| format!("{}({})", call.function.name(), names(&call.arguments)));
        let partition = Some(&window.partition).filter(|keys| !keys.is_empty());
        calls.chain(partition.map(|keys| format!("by=[{}]", names(keys)))).collect()
    }

    fn scan(&self, scan: &Scan) -> Vec<String> {
        let table = &scan.table;
        let mut fields = vec![format!("table={}", table.name())];
        let mut groups = BTreeSet::new();
        for (number, access) in scan.accesses.iter().enumerate() {
            if let Some(index) = access.access_path.index(table) {
                let rows = if scan.is_point() { " and the row" } else { " then rows" };
                let rows =
                    if matches!(access.access_path, AccessPath::Rows(_)) { rows } else { "" };
                fields.push(format!("index={}{rows}", index.name()));
            }
            if number == 0 && !scan.is_point() {
                let positions: BTreeSet<usize> =
                    scan.columns.iter().map(|column| column.position).collect();
                fields.push(format!(
                    "columns=[{}]",
                    list(positions.iter().map(|position| &table.columns()[*position].name))
                ));
            }
            let spans = self.spans(scan, access);
            groups.extend(
                spans.iter().flatten().flat_map(|span| self.run.host.groups(&range_of(span))),
            );
            let name = if scan.is_point() { "key" } else { "keys" };
            fields.push(format!("{name}={}", self.keys_of(table, access, spans.as_deref())));
        }
        fields.extend(scan.is_backward.then(|| "backward".to_owned()));
        fields.extend((!groups.is_empty()).then(|| format!("groups=[{}]", list(groups))));
        let lock = if scan.lock == LockMode::Exclusive { "exclusive" } else { "shared" };
        fields.extend(self.shows_locks.then(|| format!("lock={lock}")));
        fields
    }

    /// The spans, unless they depend on rows, or on a parameter that is shown by its name.
    fn spans(&self, scan: &Scan, access: &Access) -> Option<Vec<Span>> {
        let mut open: Vec<&Code> = access.values.iter().chain(&scan.gate).collect();
        while let Some(code) = open.pop() {
            let is_named = matches!(code, Code::Parameter(index) if self.names.contains_key(index));
            if is_named || matches!(code, Code::Outer(_) | Code::Subquery(..)) {
                return None;
            }
            open.extend(code.operands());
        }
        self.run.spans(scan, access, &[]).now_or_never()?.ok()
    }

    fn keys_of(&self, table: &Table, access: &Access, spans: Option<&[Span]>) -> String {
        let path = access.access_path.path(table);
        let text = |span: &Span| match span {
            Span::Key(key) => key_text(table, path, key),
            Span::Range(range) if *range != path.range() => {
                format!(
                    "[{}, {})",
                    key_text(table, path, &range.start),
                    key_text(table, path, &range.end)
                )
            }
            Span::Range(_) => {
                if access.access_path == AccessPath::Table { "whole table" } else { "whole index" }
                    .to_owned()
            }
        };
        match spans {
            None => format!("({})", self.codes(&access.values)),
            Some([]) => "none".to_owned(),
            Some(spans) => shortened(spans.iter().map(text), " "),
        }
    }

    fn keys<'h>(&'h self, hashed: &'h Hashed) -> impl Iterator<Item = String> + 'h {
        let pairs = hashed.probes.iter().zip(&hashed.keys);
        pairs.map(|(probe, key)| format!("{} = {}", self.code(probe), self.code(key)))
    }

    fn sort_key(&self, key: &SortKey) -> String {
        let nulls = match (key.is_descending, key.has_nulls_first) {
            (true, true) => " NULLS FIRST",
            (false, false) => " NULLS LAST",
            _ => "",
        };
        format!("{}{}{nulls}", self.name(key.column), if key.is_descending { " DESC" } else { "" })
    }

    fn name(&self, column: Col) -> &str {
        self.run.plan.names.get(column.0 as usize).map_or("key", |name| name)
    }

    fn codes(&self, codes: &[Code]) -> String {
        list(codes.iter().map(|code| self.code(code)))
    }

    fn code(&self, code: &Code) -> String {
        let joined =
            |all: &[Code], word: &str| shortened(all.iter().map(|code| self.operand(code)), word);
        match code {
            Code::Slot(_, column) | Code::Outer(column) => self.name(*column).to_owned(),
            Code::Parameter(index) if let Some(name) = self.names.get(index) => format!("@{name}"),
            Code::Parameter(index) => value_text(&self.run.inputs.parameters[*index]),
            Code::Literal(value) => value_text(value),
            Code::Once(_, code) | Code::Try(code) => self.code(code),
            Code::Early(code) => format!("IFERROR({}, true)", self.code(code)),
            Code::Call(call) => match &call.arguments[..] {
                [_, _]
                    if !call.function.name.starts_with(char::is_alphabetic)
                        || call.function.name == "LIKE" =>
                {
                    joined(&call.arguments, &format!(" {} ", call.function.name))
                }
                all => format!("{}({})", call.function.name, self.codes(all)),
            },
            Code::Compare(comparison, pair) => {
                joined(&pair[..], &format!(" {} ", comparison.symbol()))
            }
            Code::In(_, pair) => joined(&pair[..], " IN "),
            Code::IsNull(code) => format!("{} IS NULL", self.operand(code)),
            Code::Not(code) => format!("NOT {}", self.operand(code)),
            Code::All(all) if all.len() == 1 => self.code(&all[0]),
            Code::And(all) | Code::All(all) => joined(all, " AND "),
            Code::Or(all) => joined(all, " OR "),
            Code::Case(all) => format!("CASE({})", self.codes(all)),
            Code::Coalesce(all) => format!("COALESCE({})", self.codes(all)),
            Code::Let(column, pair) => {
                format!("WITH({} AS {})", self.name(*column), self.codes(&pair[..]))
            }
            Code::Subquery(..) => "subquery".to_owned(),
        }
    }

    fn operand(&self, code: &Code) -> String {
        match code {
            Code::Try(code) => self.operand(code),
            Code::And(_) | Code::Or(_) => format!("({})", self.code(code)),
            Code::Call(call) if !call.function.name.starts_with(char::is_alphabetic) => {
                format!("({})", self.code(code))
            }
            _ => self.code(code),
        }
    }
}

fn kind_name(kind: JoinKind) -> String {
    format!("{kind:?}").to_lowercase()
}

fn value_text(value: &Datum) -> String {
    match value {
        Datum::String(text) => format!("'{}'", text.escape_debug()),
        Datum::Array(parts) | Datum::Struct(parts) => {
            format!("({})", list(parts.iter().map(value_text)))
        }
        value => value.to_string(),
    }
}

fn list(items: impl IntoIterator<Item = impl Display>) -> String {
    shortened(items.into_iter().map(|item| item.to_string()), ", ")
}

fn shortened(mut items: impl Iterator<Item = String>, separator: &str) -> String {
    let shown = items.by_ref().take(ITEMS_MAX).collect::<Vec<String>>().join(separator);
    match items.size_hint().0 {
        0 => shown,
        more => format!("{shown} and {more} more"),
    }
}

/// Formats a key, or a boundary between keys. Only columns that are complete in `bytes` are shown.
pub fn key_text(table: &Table, path: &Path, bytes: &[u8]) -> String {
    let Some((last, before)) = bytes.split_last() else { return "∞".into() };
    // The boundary after all keys with a prefix is that prefix with its last byte incremented.
    let parts = path.layout().whole_parts(bytes);
    if !parts.is_empty() {
        return table.key_text(&parts);
    }
    let prefix = last.checked_sub(1).map(|last| [before, &[last]].concat());
    let parts = prefix.map(|prefix| path.layout().whole_parts(&prefix)).unwrap_or_default();
    if parts.is_empty() { "…".into() } else { format!("after {}", table.key_text(&parts)) }
}

//! The cost of a plan, which is one number (K6).
//!
//! Without samples, the sizes here only rank keys: a whole key beats a long prefix, which beats a
//! short one, which beats a range (O19).

use super::node::Node;
use super::restriction::Narrowing;
use crate::tree::SortKey;

const TABLE_ROWS: f64 = 1e6;
/// The rows that share one, two, three or more leading parts of a key.
const PREFIX_ROWS: [f64; 4] = [1_000.0, 100.0, 10.0, 5.0];
/// The share of rows that a condition keeps, unless it is a key.
const SELECTIVITY: f64 = 0.25;
/// The share of rows within no, one or two bounds that no sample can tell.
pub(super) const WITHIN_BOUNDS: [f64; 3] = [1.0, 0.05, 0.005];
/// The costs of reading a key, of starting a range, of passing a row on, and of hashing or sorting
/// one. Scanning a row costs 1.
pub(super) const KEY: f64 = 8.0;
const RANGE: f64 = 14.0;
const PASSING: f64 = 0.2;
const HOLDING: f64 = 0.5;
/// The cost of starting a subquery or a lookup for one row.
const RUN: f64 = 4.0;
/// The cost of a request that the plan waits for.
const REQUEST: f64 = 100.0;
/// The least cost of a whole scan, because small tables grow.
const WHOLE_MIN: f64 = 1_000.0;
/// The cost of locking a row.
const LOCKED_ROW: f64 = 4.0;
/// The cost of locking an open range, which blocks inserts. Without a sample, it may hold anything.
pub(super) const OPEN_LOCK: f64 = 1e4;
pub(super) const UNKNOWN_OPEN_LOCK: f64 = 1e11;
/// The rows that a filter keeps may all come late, so a limit saves up to this many times less (K7).
const CAUTION: f64 = 10.0;
/// At a snapshot, reading a range of this many rows costs less than a request of its own.
pub(crate) const SHORT_RANGE_ROWS: f64 = 64.0;
/// A plan is long if it has an open scan, and costs more than this.
const LONG: f64 = 40_000.0;

/// What a consumer wants of its input.
#[derive(Clone, Copy, Debug)]
pub(super) struct Goal<'g> {
    pub order: &'g [SortKey],
    /// About the number of rows after which it stops.
    pub limit: Option<f64>,
    /// Whether another plan takes over if the wanted rows come late (K7).
    pub has_fallback: bool,
}

impl Goal<'_> {
    /// All rows, in any order.
    pub const ALL: Goal<'static> = Goal { order: &[], limit: None, has_fallback: false };

    /// The cost of a plan whose rows are sorted by `sorted` keys of the goal.
    pub fn cost(self, estimate: Estimate, sorted: usize) -> f64 {
        let all = if sorted < self.order.len() { estimate.held(sorted == 0) } else { estimate };
        let done = all.limited(self);
        done.total + done.shared
    }

    pub fn cost_of(self, node: &Node) -> f64 {
        self.cost(node.estimate, node.sorted.prefix_of(self.order))
    }
}

/// What the planner expects of one run of a node.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Estimate {
    pub rows: f64,
    /// The rows that the leading scan reads. That is the scan whose rows stream to the result.
    pub read: f64,
    /// The cost before the first row, and that of all rows.
    pub startup: f64,
    pub total: f64,
    /// The cost that all runs share, such as that of a spool. It is not part of `total`.
    pub shared: f64,
    /// The part of `total` that the runs of one batch pay only once: the requests that they share.
    pub batched: f64,
    /// The scans with neither a key nor a limit.
    pub whole_scans: u32,
    /// The scans whose keys are open at one end, or at both.
    pub open_scans: u32,
    /// Whether the leading scan is a whole scan, which a limit would stop.
    pub leads_whole: bool,
    /// Whether a scan takes keys from outer columns.
    pub is_keyed: bool,
}

/// How a scan narrows its key.
#[derive(Clone, Copy, Debug)]
pub(super) struct Narrowed {
    /// The number of keys or ranges.
    pub spans: f64,
    /// The number of leading parts that have one value in each span.
    pub fixed: usize,
    /// The number of bounds of the next part, or `None` if the spans are whole keys.
    pub bounds: Option<usize>,
}

impl Narrowed {
    pub fn new(parts: impl Iterator<Item = Narrowing>) -> Narrowed {
        let mut spans: f64 = 1.0;
        let mut fixed = 0;
        for part in parts {
            match part {
                Narrowing::Values(count) => (spans, fixed) = (spans.max(count), fixed + 1),
                Narrowing::Bounds(lower, upper) => {
                    let bounds = Some(usize::from(lower) + usize::from(upper));
                    return Narrowed { spans, fixed, bounds };
                }
            }
        }
        Narrowed { spans, fixed, bounds: None }
    }

    /// The number of parts that narrow the scan.
    pub fn parts(self) -> usize {
        self.fixed + self.bounds.map_or(0, |bounds| bounds.min(1))
    }

    /// The rows in the spans, if nothing is known of the table.
    pub fn guessed_rows(self) -> f64 {
        self.spans
            * match (self.fixed, self.bounds) {
                (_, None) => 1.0,
                (0, Some(bounds)) => [TABLE_ROWS, 50_000.0, 1_500.0][bounds],
                (fixed, Some(bounds)) => PREFIX_ROWS[fixed.min(4) - 1] * [1.0, 0.5, 0.3][bounds],
            }
    }

    /// The rows in the spans, if `each` rows share the values of the fixed parts.
    pub fn rows(self, each: f64) -> f64 {
        self.spans * self.bounds.map_or(1.0, |bounds| each * WITHIN_BOUNDS[bounds])
    }
}

impl Estimate {
    pub(super) fn in_memory(rows: f64) -> Estimate {
        Estimate { rows, read: rows, total: rows * HOLDING, ..Estimate::default() }
    }

    /// A scan that reads `rows`. With `has_lookups` they are index entries, each with a lookup. A
    /// locking scan has the cost of an `open_lock`.
    pub(super) fn of_scan(
        key: Narrowed,
        rows: f64,
        has_lookups: bool,
        open_lock: Option<f64>,
    ) -> Estimate {
        let span = if key.bounds.is_some() { RANGE } else { KEY };
        let (requests, lookup) = if has_lookups { (2.0 * REQUEST, KEY) } else { (REQUEST, 0.0) };
        let is_whole = (key.fixed, key.bounds) == (0, Some(0));
        let is_open = key.fixed == 0 && matches!(key.bounds, Some(0 | 1));
        let reading = rows * (1.0 + lookup + open_lock.map_or(0.0, |_| LOCKED_ROW));
        Estimate {
            startup: requests + span,
            total: requests
                + key.spans.max(1.0) * span
                + if is_whole { reading.max(WHOLE_MIN) } else { reading },
            shared: open_lock.filter(|_| is_open).unwrap_or(0.0),
            batched: requests,
            whole_scans: is_whole.into(),
            open_scans: is_open.into(),
            leads_whole: is_whole,
            ..Estimate::in_memory(rows)
        }
    }

    /// Adds work that ends before the first row.
    pub(super) fn after(self, first: Estimate) -> Estimate {
        Estimate {
            startup: self.startup + first.total,
            total: self.total + first.total,
            shared: self.shared + first.shared,
            whole_scans: self.whole_scans + first.whole_scans,
            open_scans: self.open_scans + first.open_scans,
            is_keyed: self.is_keyed || first.is_keyed,
            ..self
        }
    }

    pub(super) fn filtered(self, conditions: usize) -> Estimate {
        Estimate { rows: self.rows * SELECTIVITY.powi(conditions.min(3) as i32), ..self }
    }

    /// Adds the cost of sorting or hashing. `is_blocking` means that all rows are read first.
    pub(super) fn held(self, is_blocking: bool) -> Estimate {
        let total = self.total + self.rows * HOLDING;
        if is_blocking {
            Estimate { startup: total, total, leads_whole: false, ..self }
        } else {
            Estimate { total, ..self }
        }
    }

    /// The rows up to the goal's limit.
    pub(super) fn limited(self, goal: Goal<'_>) -> Estimate {
        let Some(limit) = goal.limit else { return self };
        let caution =
            if goal.has_fallback { 1.0 } else { (self.read / self.rows).clamp(1.0, CAUTION) };
        let share = (limit / self.rows * caution).min(1.0);
        let stops = self.leads_whole && limit < self.rows;
        Estimate {
            rows: self.rows.min(limit),
            read: self.read * share,
            total: self.startup + (self.total - self.startup) * share,
            whole_scans: self.whole_scans - u32::from(stops),
            leads_whole: false,
            ..self
        }
    }

    /// The cost of running the node once for each of so many rows.
    pub(super) fn repeated(self, rows: f64) -> f64 {
        self.batched + rows * (RUN + self.total - self.batched)
    }

    /// A join that runs `right` for each row.
    pub(super) fn looking_up(self, right: Estimate) -> Estimate {
        Estimate {
            rows: capped(self.rows * right.rows),
            startup: self.startup + right.batched,
            total: capped(self.total + right.repeated(self.rows.max(1.0))),
            shared: self.shared + right.shared,
            whole_scans: self.whole_scans + right.whole_scans,
            open_scans: self.open_scans + right.open_scans,
            ..self
        }
    }

    /// A join that hashes `right`. `pairs` is the number of rows with equal keys.
    pub(super) fn joining(self, right: Estimate, pairs: f64) -> Estimate {
        let total = capped(self.total + (self.rows + pairs) * PASSING);
        Estimate { rows: capped(pairs), total, ..self }.after(right.held(true))
    }

    /// Adds the costs of other work.
    pub(super) fn with(self, work: Estimate) -> Estimate {
        Estimate {
            total: capped(self.total + work.total),
            shared: self.shared + work.shared,
            ..self
        }
    }

    /// Adds what later joins will at least cost, so that a greedy search prefers few rows.
    pub(super) fn with_later_joins(self) -> Estimate {
        Estimate { total: self.total + self.rows * RUN * HOLDING, ..self }
    }

    pub(super) fn is_long(self) -> bool {
        self.open_scans > 0 && self.total >= LONG
    }

    pub(super) fn of_union(inputs: impl Iterator<Item = Estimate>) -> Estimate {
        let add = |sum: Estimate, input: Estimate| Estimate {
            rows: sum.rows + input.rows,
            read: sum.read + input.read,
            startup: sum.startup,
            batched: sum.batched + input.batched,
            ..sum.after(input)
        };
        inputs.fold(Estimate::default(), add)
    }
}

/// Keeps the products of many joins finite.
fn capped(figure: f64) -> f64 {
    figure.min(1e100)
}

//! Planted faults, which the tests of the rules must detect. Without the `plants` feature they are
//! compiled out.

/// A fault that a test can plant. There is one for each [`Rule`](crate::Rule), with its name.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fault {
    /// Conditions pass a limit (breaks O3).
    Pushdown,
    /// Any condition on the padded side makes a left join inner (breaks O4).
    InnerJoin,
    /// An equality in the first branch of an `OR` counts for all branches (breaks O5).
    Equivalence,
    /// A lower bound of another type excludes the value to which it is rounded (breaks O8).
    Spans,
    /// A row that two indexes find is returned twice (breaks O9).
    IndexUnion,
    /// A lookup pads a left row if only its last batch of partners is empty (breaks O10).
    Lookup,
    /// A hash join forgets the conditions that follow its first key (breaks O10).
    Hash,
    /// A run gets only the prefetched rows of its first span (breaks O13).
    Prefetch,
    /// Outer joins are reordered as if they were inner joins (breaks O11).
    JoinOrder,
    /// `NOT EXISTS` supplies keys too (breaks O12).
    ExistsAsKeys,
    /// `NOT IN` becomes `NOT EXISTS`, even if a value can be NULL (breaks O13).
    InAsLookup,
    /// A spool checks only its equalities (breaks O14).
    Spool,
    /// The order of a key replaces a sort that puts NULL elsewhere (breaks O16).
    Order,
    /// A condition that no step checks marks a column as fixed (breaks O15).
    HintFixes,
    /// The same, and runs verify no order, as in a build without assertions.
    HintFixesUnverified,
    /// A scan claims the reversed order of its key, but reads forwards (breaks O15).
    ScanRunsForward,
    /// The binder takes the columns of a `WITH` query for those of an enclosing query (breaks B2).
    WithIsOuter,
    /// `MAX` of a float reads one row, and misses NaN (breaks O16).
    Extremes,
    /// One limit covers the rows of several partitions (breaks O16).
    Ranks,
    /// A frame that moves keeps a row that has left it.
    FrameKeepsRow,
    /// With statistics, `NOT EXISTS` becomes `NOT IN`, even if a value can be NULL (breaks O12).
    Statistics,
    /// A filter for `>=` rejects the bound itself (breaks O25).
    Filter,
    /// A cut loses the rest of the range in which it lies (breaks Q8).
    Parts,
    /// A locking scan neither reads nor locks the last of several spans (breaks O21).
    SpanUnlocked,
    /// Reads by key take only shared locks (breaks O22 and O23).
    KeysShared,
}

#[cfg(feature = "plants")]
thread_local! {
    static PLANTED: std::cell::Cell<Option<Fault>> = const { std::cell::Cell::new(None) };
}

/// Plants a fault for this thread, or removes it.
#[cfg(feature = "plants")]
pub fn plant(fault: Option<Fault>) {
    PLANTED.set(fault);
}

/// Whether this thread has the fault.
#[cfg(feature = "plants")]
pub fn planted(fault: Fault) -> bool {
    PLANTED.get() == Some(fault)
}

/// Always false: this build has no faults.
#[cfg(not(feature = "plants"))]
pub const fn planted(_: Fault) -> bool {
    false
}

//! Switches for the checker. A rule changes cost and locks, never rows (O1), so every setting must
//! give the same answer.

/// An optional rule of the planner or the executor.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Rule {
    /// Conditions move towards the scans (O3).
    Pushdown,
    /// A left join becomes an inner join (O4).
    InnerJoin,
    /// Conditions follow from others (O5).
    Equivalence,
    /// Conditions become keys, of the table or of an index (O7 to O9).
    Spans,
    /// An `OR` reads several indexes (O9).
    IndexUnion,
    /// A join looks rows up (O10).
    Lookup,
    /// A join hashes its right side (O10).
    Hash,
    /// The lookups of many rows share requests (O10, O13).
    Prefetch,
    /// Inner joins change their order (O11).
    JoinOrder,
    /// `EXISTS` supplies keys (O12).
    ExistsAsKeys,
    /// A few rows look their value up in the subquery of `IN` (O13).
    InAsLookup,
    /// A repeated scan is read once (O14).
    Spool,
    /// The order of keys replaces a sort (O15, O16).
    Order,
    /// `MIN` and `MAX` read one row (O16).
    Extremes,
    /// A bound on `ROW_NUMBER` limits the rows that a join looks up (O16).
    Ranks,
    /// Samples of the tables decide between plans (O20).
    Statistics,
    /// Servers filter the rows of a long scan (O25).
    Filter,
    /// Servers cut the rows of a long scan to its columns, and fold them (O26).
    Fold,
    /// A long scan runs in parts (Q8).
    Parts,
}

impl Rule {
    /// All rules.
    pub const ALL: [Rule; 19] = [
        Rule::Pushdown,
        Rule::InnerJoin,
        Rule::Equivalence,
        Rule::Spans,
        Rule::IndexUnion,
        Rule::Lookup,
        Rule::Hash,
        Rule::Prefetch,
        Rule::JoinOrder,
        Rule::ExistsAsKeys,
        Rule::InAsLookup,
        Rule::Spool,
        Rule::Order,
        Rule::Extremes,
        Rule::Ranks,
        Rule::Statistics,
        Rule::Filter,
        Rule::Fold,
        Rule::Parts,
    ];
}

/// How statements are planned and run. The default has every rule.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Settings {
    /// A bit for each rule that is off.
    off: u32,
    /// The number of rows at which a batch is full (Q5).
    pub batch_rows: usize,
    /// Makes each operator spill when it holds this many bytes, although memory is left (Q9).
    pub spill_bytes: Option<usize>,
    /// Unless it is 0, the planner draws its choices from this seed.
    pub forced: u32,
    /// A run fails when its scans have read more rows.
    pub rows_max: Option<usize>,
}

impl Default for Settings {
    fn default() -> Settings {
        Settings { off: 0, batch_rows: 1_024, spill_bytes: None, forced: 0, rows_max: None }
    }
}

impl Settings {
    /// The settings of the reference: whole scans, loops and sorts.
    pub fn without_rules() -> Settings {
        Rule::ALL.into_iter().fold(Settings::default(), Settings::without)
    }

    /// Switches a rule off.
    #[must_use]
    pub fn without(self, rule: Rule) -> Settings {
        Settings { off: self.off | 1 << rule as u32, ..self }
    }

    pub(crate) fn has(self, rule: Rule) -> bool {
        self.off & 1 << rule as u32 == 0
    }
}

//! Names that earlier releases exported. They have no effect.

/// The switches that tests used for the corrections of another query engine.
#[allow(deprecated, reason = "the list names its own items")]
pub mod repairs {
    /// A switch without effect.
    #[deprecated(note = "the query engine has no repairs")]
    #[allow(missing_docs, reason = "none has a meaning")]
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    pub enum Repair {
        Membership,
        NullNotIn,
        CorrelatedNotIn,
        Correlation,
        Values,
        Names,
        Aggregates,
        Comparisons,
        JoinOrder,
        JoinKeys,
        Attempts,
        Projections,
        Fences,
        Padding,
        Dependencies,
        Keys,
        Orders,
        Windows,
        Ranges,
        Refusals,
        Distinct,
        Merges,
        Zeros,
    }

    impl Repair {
        /// All switches.
        pub const ALL: [Repair; 23] = [
            Repair::Membership,
            Repair::NullNotIn,
            Repair::CorrelatedNotIn,
            Repair::Correlation,
            Repair::Values,
            Repair::Names,
            Repair::Aggregates,
            Repair::Comparisons,
            Repair::JoinOrder,
            Repair::JoinKeys,
            Repair::Attempts,
            Repair::Projections,
            Repair::Fences,
            Repair::Padding,
            Repair::Dependencies,
            Repair::Keys,
            Repair::Orders,
            Repair::Windows,
            Repair::Ranges,
            Repair::Refusals,
            Repair::Distinct,
            Repair::Merges,
            Repair::Zeros,
        ];
    }
}

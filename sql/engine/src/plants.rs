//! The faults that tests can plant in this crate.

proto::faults! {
    Queries {
        /// Conditions pass a limit.
        WRONG_PUSHDOWN "wrong-pushdown" "O3",
        /// Any condition on the padded side makes a left join inner.
        WRONG_INNER_JOIN "wrong-inner-join" "O4",
        /// An equality in the first branch of an `OR` counts for all branches.
        WRONG_EQUIVALENCE "wrong-equivalence" "O5",
        /// A lower bound of another type excludes the value to which it is rounded.
        WRONG_SPANS "wrong-spans" "O8",
        /// A row that two indexes find is returned twice.
        WRONG_INDEX_UNION "wrong-index-union" "O9",
        /// A lookup pads a left row if only its last batch of partners is empty.
        WRONG_LOOKUP "wrong-lookup" "O10",
        /// A hash join forgets the conditions that follow its first key.
        WRONG_HASH "wrong-hash" "O10",
        /// A run gets only the prefetched rows of its first span.
        WRONG_PREFETCH "wrong-prefetch" "O13",
        /// Outer joins are reordered as if they were inner joins.
        WRONG_JOIN_ORDER "wrong-join-order" "O11",
        /// `NOT EXISTS` supplies keys too.
        WRONG_EXISTS_AS_KEYS "wrong-exists-as-keys" "O12",
        /// `NOT IN` becomes `NOT EXISTS`, even if a value can be NULL.
        WRONG_IN_AS_LOOKUP "wrong-in-as-lookup" "O13",
        /// A spool checks only its equalities.
        WRONG_SPOOL "wrong-spool" "O14",
        /// The order of a key replaces a sort that puts NULL elsewhere.
        WRONG_ORDER "wrong-order" "O16",
        /// A condition that no step checks marks a column as fixed.
        HINT_FIXES "hint-fixes" "O15",
        /// The same, and runs verify no order, as in a build without assertions.
        HINT_FIXES_UNVERIFIED "hint-fixes-unverified" "O15",
        /// A scan claims the reversed order of its key, but reads forwards.
        SCAN_RUNS_FORWARD "scan-runs-forward" "O15",
        /// `MAX` of a float reads one row, and misses NaN.
        WRONG_EXTREMES "wrong-extremes" "O16",
        /// One limit covers the rows of several partitions.
        WRONG_RANKS "wrong-ranks" "O16",
        /// A frame that moves keeps a row that has left it.
        FRAME_KEEPS_ROW "frame-keeps-row" "",
        /// `NOT EXISTS` becomes `NOT IN`, even if a value can be NULL.
        WRONG_STATISTICS "wrong-statistics" "O12",
        /// Any bounded scan beats an open one, whatever they cost.
        RULE_BEATS_COST "rule-beats-cost" "K6",
        /// A plan that a limit should end has no second plan.
        NO_FALLBACK "no-fallback" "K7",
        /// The rows of the first plan precede those of the second.
        FALLBACK_KEEPS_ROWS "fallback-keeps-rows" "K7",
        /// The plan for the first parameters serves all others.
        ONE_CLASS "one-class" "K8",
        /// Each partial index counts as having all wanted rows.
        PREDICATE_IGNORED "predicate-ignored" "K10",
        /// A plan with a partial index also serves parameters that fail its predicate.
        CLASS_IGNORES_CONSTANT "class-ignores-constant" "K10",
        /// A filter for `>=` rejects the bound itself.
        WRONG_FILTER "wrong-filter" "O25",
        /// A split point loses the rest of the range in which it lies.
        WRONG_PARTS "wrong-parts" "Q8",
        /// A locking scan neither reads nor locks the last of several spans.
        SPAN_UNLOCKED "span-unlocked" "O21",
        /// Reads by key take only shared locks (breaks O22 and O23).
        KEYS_SHARED "keys-shared" "O22",
        /// A search for the nearest rows ignores the first field of their key.
        WRONG_KEEP "wrong-keep" "",
        /// A join on disk misses the equal keys behind the end of a chunk.
        SPILL_DROPS_TIES "spill-drops-ties" "Q9",
    }
}

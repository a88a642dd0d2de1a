//! The faults that tests can plant in this crate.

crate::faults! {
    Columns {
        /// Two writers may hold one row.
        WRITERS_SHARE_ROW "writers-share-row" "X17",
    }
    Queries {
        /// A server adds a row to a total, and sends it too.
        ROW_FOLDED_AND_SENT "row-folded-and-sent" "R13",
        /// A row that lacks a cell is folded with rows that have it.
        MISSING_CELL_FOLDED "missing-cell-folded" "R13",
        /// A row of an interleaved table is folded with its parents.
        CHILD_COUNTED "child-counted" "R13",
    }
    Vectors {
        /// A search trusts the code of a vector, although the code is rounded.
        ERROR_IGNORED "error-ignored" "N9",
    }
}

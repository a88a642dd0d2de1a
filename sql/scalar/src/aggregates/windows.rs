//! The window functions that are not aggregates. The engine computes them, because they need the
//! position of a row in its partition.

use crate::declarations::Declaration;

pub(crate) static DECLARATIONS: &[Declaration] = {
    use crate::declarations::prelude::*;
    &[
        extension("CUME_DIST")
            .help(Group::Windows, "", "the fraction of rows up to this one, with its peers")
            .example("CUME_DIST() OVER (ORDER BY x)", "0.3333333333333333")
            .shown_as(&["() -> FLOAT64"])
            .bound_by(Binding::Special),
        extension("DENSE_RANK")
            .help(Group::Windows, "", "the rank; equal for peers, without gaps")
            .example("DENSE_RANK() OVER (ORDER BY x)", "1")
            .shown_as(&["() -> INT64"])
            .bound_by(Binding::Special),
        extension("LAG")
            .help(
                Group::Windows,
                "value[, rows[, default]]",
                "the value in the previous row, or some rows before",
            )
            .example("LAG(x, 1, 0) OVER (ORDER BY x)", "0")
            .shown_as(&["(T[, INT64][, T]) -> T"])
            .bound_by(Binding::Special),
        extension("LEAD")
            .help(
                Group::Windows,
                "value[, rows[, default]]",
                "the value in the next row, or some rows after",
            )
            .example("LEAD(x) OVER (ORDER BY x)", "2")
            .shown_as(&["(T[, INT64][, T]) -> T"])
            .bound_by(Binding::Special),
        extension("NTILE")
            .help(
                Group::Windows,
                "count",
                "the number of the row's bucket; sizes differ by at most one",
            )
            .example("NTILE(2) OVER (ORDER BY x)", "1")
            .shown_as(&["(INT64) -> INT64"])
            .bound_by(Binding::Special),
        extension("PERCENT_RANK")
            .help(Group::Windows, "", "the rank as a fraction from 0 to 1")
            .example("PERCENT_RANK() OVER (ORDER BY x)", "0")
            .shown_as(&["() -> FLOAT64"])
            .bound_by(Binding::Special),
        extension("RANK")
            .help(Group::Windows, "", "the rank; equal for peers, with gaps after them")
            .example("RANK() OVER (ORDER BY x)", "1")
            .shown_as(&["() -> INT64"])
            .bound_by(Binding::Special),
        extension("ROW_NUMBER")
            .help(Group::Windows, "", "the number of the row, counted from 1")
            .example("ROW_NUMBER() OVER (ORDER BY x)", "1")
            .shown_as(&["() -> INT64"])
            .bound_by(Binding::Special),
    ]
};

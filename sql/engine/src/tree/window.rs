//! Calls of window functions. Their operands are columns, which the binder computes beforehand.

use super::{Col, SortKey};
use scalar::Type;
use scalar::aggregates::Aggregate;

/// Calls that share their partitions and their order.
#[derive(Clone, Debug)]
pub struct Window {
    /// `PARTITION BY`.
    pub partition: Vec<Col>,
    /// `ORDER BY`. Rows that agree in it are *peers*.
    pub order: Vec<SortKey>,
    /// The calls, with the columns of their results.
    pub calls: Vec<(Col, WindowCall)>,
}

/// A call of a window function.
#[derive(Clone, Debug, PartialEq)]
pub struct WindowCall {
    /// The function.
    pub function: WindowFunction,
    /// The arguments.
    pub arguments: Vec<Col>,
    /// Their types.
    pub types: Vec<Type>,
    /// `DISTINCT`.
    pub is_distinct: bool,
    /// Whether the function skips rows in which its first argument is NULL.
    pub skips_null: bool,
    /// `FILTER`: the function skips rows in which this column is not true.
    pub filter: Option<Col>,
    /// The rows that the function sees for each row.
    pub frame: Frame,
}

/// What a window function computes.
#[derive(Clone, Copy, Debug, PartialEq)]
#[allow(missing_docs, reason = "SQL names them")]
pub enum WindowFunction {
    RowNumber,
    Rank,
    DenseRank,
    PercentRank,
    CumeDist,
    Ntile,
    Lag,
    Lead,
    FirstValue,
    LastValue,
    NthValue,
    Aggregate(&'static Aggregate),
}

/// The rows of a partition from one bound to another.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Frame {
    /// The bound before the first row.
    pub start: FrameBound,
    /// The bound after the last row.
    pub end: FrameBound,
}

/// One end of a [`Frame`].
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum FrameBound {
    /// The end of the partition.
    Unbounded,
    /// A number of rows away. `None` is the row itself.
    Rows(Option<Distance>),
    /// A number of groups of peers away. `None` is the row's own group.
    Groups(Option<Distance>),
    /// At the peers of a value of the only sort key.
    Value {
        /// The sort key, in the type of `value`.
        key: Col,
        /// The row's key, moved by the distance. It is NULL beyond the range of its type.
        value: Col,
        /// The distance as it was written.
        distance: Distance,
    },
}

/// `n PRECEDING` or `n FOLLOWING`.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Distance {
    /// The column with `n`.
    pub column: Col,
    /// Whether it is `PRECEDING`.
    pub is_preceding: bool,
}

impl Window {
    /// Visits the columns that the window reads.
    pub fn each_operand_mut(&mut self, mut visit: impl FnMut(&mut Col)) {
        let keys = self.order.iter_mut().map(|key| &mut key.column);
        self.partition.iter_mut().chain(keys).for_each(&mut visit);
        for (_, call) in &mut self.calls {
            call.arguments.iter_mut().chain(&mut call.filter).for_each(&mut visit);
            for bound in [&mut call.frame.start, &mut call.frame.end] {
                if let FrameBound::Value { key, value, .. } = bound {
                    [key, value].into_iter().for_each(&mut visit);
                }
            }
        }
    }

    /// The order in which the rows must arrive.
    pub(crate) fn sort_keys(&self) -> Vec<SortKey> {
        let partition = self.partition.iter().map(|column| SortKey::new(*column, false));
        let order = self.order.iter().filter(|key| !self.partition.contains(&key.column));
        partition.chain(order.copied()).collect()
    }
}

impl WindowCall {
    /// A call that has no arguments and ignores its frame, such as `ROW_NUMBER()`.
    pub fn plain(function: WindowFunction) -> WindowCall {
        WindowCall {
            function,
            arguments: Vec::new(),
            types: Vec::new(),
            is_distinct: false,
            skips_null: false,
            filter: None,
            frame: Frame::WHOLE,
        }
    }

    /// The columns that the call reads.
    pub fn columns(&self) -> Vec<Col> {
        let mut columns: Vec<Col> = self.arguments.iter().copied().chain(self.filter).collect();
        for bound in [self.frame.start, self.frame.end] {
            match bound {
                FrameBound::Unbounded => {}
                FrameBound::Rows(distance) | FrameBound::Groups(distance) => {
                    columns.extend(distance.map(|distance| distance.column));
                }
                FrameBound::Value { key, value, distance } => {
                    columns.extend([key, value, distance.column]);
                }
            }
        }
        columns
    }
}

impl WindowFunction {
    /// The window functions that are not aggregates, with their names.
    pub const NAMED: [(&'static str, WindowFunction); 11] = [
        ("ROW_NUMBER", WindowFunction::RowNumber),
        ("RANK", WindowFunction::Rank),
        ("DENSE_RANK", WindowFunction::DenseRank),
        ("PERCENT_RANK", WindowFunction::PercentRank),
        ("CUME_DIST", WindowFunction::CumeDist),
        ("NTILE", WindowFunction::Ntile),
        ("LAG", WindowFunction::Lag),
        ("LEAD", WindowFunction::Lead),
        ("FIRST_VALUE", WindowFunction::FirstValue),
        ("LAST_VALUE", WindowFunction::LastValue),
        ("NTH_VALUE", WindowFunction::NthValue),
    ];

    /// The name in plans and messages.
    pub fn name(self) -> &'static str {
        match self {
            WindowFunction::Aggregate(function) => function.name,
            _ => Self::NAMED
                .iter()
                .find(|(_, function)| *function == self)
                .map_or("", |(name, _)| name),
        }
    }
}

impl Frame {
    /// The whole partition.
    pub const WHOLE: Frame = Frame { start: FrameBound::Unbounded, end: FrameBound::Unbounded };
}

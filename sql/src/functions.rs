//! The SQL function reference. It is used for `\df`, completion and hints in the shell, and for
//! `docs/reference/functions.md`. Tests run each example and check each signature.
//!
//! This module presents [`scalar::declarations`] in the shape that earlier releases published.

use scalar::declarations::{self, Declaration, TABLE};
use std::collections::BTreeMap;
use std::sync::LazyLock;

/// An SQL dialect.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Dialect {
    /// GoogleSQL.
    GoogleSql,
}

/// An SQL function.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Function {
    /// The name, in upper case.
    pub name: &'static str,
    /// The dialect in which the function has this name.
    pub dialect: Dialect,
    /// The function's category, for example `texts`.
    pub group: &'static str,
    /// The arguments, with optional ones in brackets, for example `text, position[, length]`.
    pub arguments: &'static str,
    /// What the function returns, in one line.
    pub help: &'static str,
    /// An expression that calls the function. It works in `SELECT <example>`, and for `aggregates`
    /// and `windows` in `SELECT <example> FROM UNNEST([1, 2, 3]) AS x`.
    pub example: &'static str,
    /// The example's result in the first row, as the shell prints it in CSV. Empty if the result
    /// varies.
    pub result: &'static str,
}

impl Function {
    /// Returns the argument and result types, for example `(STRING, INT64[, INT64]) -> STRING`.
    ///
    /// `T` stands for any type that supports the operations the function needs, and `NUMBER` for
    /// any numeric type. Within a signature, each placeholder always stands for the same type.
    /// Implicit conversions, such as INT64 to FLOAT64, do not get separate signatures. Named
    /// arguments (`name => value`) are omitted.
    pub fn signatures(&self) -> Vec<&'static str> {
        static TYPES: LazyLock<BTreeMap<&str, Vec<String>>> = LazyLock::new(|| {
            let listed = declarations::all().filter(|declaration| declaration.help.is_some());
            listed.map(|declaration| (declaration.name, declaration.types())).collect()
        });
        TYPES.get(self.name).into_iter().flatten().map(String::as_str).collect()
    }

    /// Whether two calls with the same arguments can return different results.
    pub fn varies(&self) -> bool {
        self.result.is_empty()
    }

    /// Whether the function computes its value from several rows.
    pub fn is_aggregate(&self) -> bool {
        matches!(self.group, "aggregates" | "windows")
    }
}

/// All functions, ordered by group and then by name. `docs/reference/functions.md` uses the same
/// order.
pub static FUNCTIONS: &[Function] = &listed::<{ listed_count() }>();

// `FUNCTIONS` is released as a slice, so the compiler must compute it. Constant functions can use
// neither iterators nor `sort`.

/// Returns the declaration at a position, counted through all lists of the table.
const fn declaration_at(mut position: usize) -> Option<&'static Declaration> {
    let mut lists = TABLE;
    while let [list, later @ ..] = lists {
        if position < list.len() {
            return Some(&list[position]);
        }
        position -= list.len();
        lists = later;
    }
    None
}

/// The number of declarations that have help.
const fn listed_count() -> usize {
    let (mut position, mut count) = (0, 0);
    while let Some(declaration) = declaration_at(position) {
        count += declaration.help.is_some() as usize;
        position += 1;
    }
    count
}

/// Sorts the `COUNT` declarations that have help, by insertion.
const fn listed<const COUNT: usize>() -> [Function; COUNT] {
    let dialect = Dialect::GoogleSql;
    let blank =
        Function { name: "", dialect, group: "", arguments: "", help: "", example: "", result: "" };
    let mut functions = [blank; COUNT];
    let mut keys = [(0, ""); COUNT];
    let (mut position, mut count) = (0, 0);
    while let Some(declaration) = declaration_at(position) {
        position += 1;
        let Some(help) = declaration.help else { continue };
        let key = (help.group as u8, declaration.name);
        let mut place = count;
        while place > 0 && precedes(key, keys[place - 1]) {
            (keys[place], functions[place]) = (keys[place - 1], functions[place - 1]);
            place -= 1;
        }
        keys[place] = key;
        functions[place] = Function {
            name: declaration.name,
            dialect,
            group: help.group.name(),
            arguments: help.arguments,
            help: help.summary,
            example: help.example,
            result: help.result,
        };
        count += 1;
    }
    functions
}

/// Computes `left < right` for pairs of a group and a name.
const fn precedes(left: (u8, &str), right: (u8, &str)) -> bool {
    if left.0 != right.0 {
        return left.0 < right.0;
    }
    let (mut left, mut right) = (left.1.as_bytes(), right.1.as_bytes());
    while let ([left_byte, left_rest @ ..], [right_byte, right_rest @ ..]) = (left, right) {
        if *left_byte != *right_byte {
            return *left_byte < *right_byte;
        }
        (left, right) = (left_rest, right_rest);
    }
    left.len() < right.len()
}

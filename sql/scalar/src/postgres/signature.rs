//! The functions, operators and aggregates of the dialect, with the types that each takes (G6).
//!
//! A row writes its types as `text int4 text? > text`:
//!
//! | notation | meaning |
//! |---|---|
//! | `int4`, `text[]` | that type |
//! | `text?`; `text*` | the argument may be left out; it may be repeated |
//! | `any` | any type |
//! | `element`, `array`, `nonarray` | one type in all these places, or an array of it |
//! | `common`, `commons` | the common type of the arguments in these places, or an array of it |
//! | `> set text`, `> set key:text value:json` | rows with these columns |
//! | `T T > T for int2 int4` | one signature for each type after `for` |

use super::{aggregates, arrays, json, numbers, patterns, session, strings, time};
use crate::aggregates::Aggregate;
use crate::{Body, Function, Type, Volatility};
use std::collections::BTreeMap;
use std::sync::LazyLock;
use tables::postgres::BaseType;

/// A row of the table.
pub struct Row {
    name: &'static str,
    types: &'static str,
    implementation: Implementation,
}

/// What computes a call.
pub enum Implementation {
    /// A function of one row.
    Own(Function),
    /// A function that GoogleSQL has too, and that the planner may know.
    Shared(&'static Function),
    /// An aggregate function.
    Aggregate(&'static Aggregate),
    /// An expression in SQL, whose arguments are `a1`, `a2` and so on.
    Sql(&'static str),
}

/// Declares a function that returns NULL for a NULL argument.
pub(super) const fn strict(name: &'static str, types: &'static str, body: Body) -> Row {
    Row { name, types, implementation: Implementation::Own(Function::new(name, body)) }
}

/// Declares a function whose body sees NULL.
pub(super) const fn lax(name: &'static str, types: &'static str, body: Body) -> Row {
    Row {
        name,
        types,
        implementation: Implementation::Own(Function::new(name, body).taking_null()),
    }
}

/// Declares a function whose result depends on more than its arguments. Its body sees NULL.
pub(super) const fn varying(
    name: &'static str,
    types: &'static str,
    volatility: Volatility,
    body: Body,
) -> Row {
    let function = Function::new(name, body).taking_null().with_volatility(volatility);
    Row { name, types, implementation: Implementation::Own(function) }
}

/// Declares a function that the engine's host computes.
pub(super) const fn asked(name: &'static str, types: &'static str, request: crate::Request) -> Row {
    Row { name, types, implementation: Implementation::Own(Function::asked(name, request)) }
}

pub(super) const fn shared(
    name: &'static str,
    types: &'static str,
    function: &'static Function,
) -> Row {
    Row { name, types, implementation: Implementation::Shared(function) }
}

pub(super) const fn aggregate(
    name: &'static str,
    types: &'static str,
    function: &'static Aggregate,
) -> Row {
    Row { name, types, implementation: Implementation::Aggregate(function) }
}

pub(super) const fn sql(name: &'static str, types: &'static str, text: &'static str) -> Row {
    Row { name, types, implementation: Implementation::Sql(text) }
}

/// The type of an argument or a result. The module's table explains the variants.
#[derive(Clone, Debug, PartialEq)]
#[allow(missing_docs, reason = "see the module")]
pub enum Slot {
    Exactly(Type),
    Any,
    Record,
    Element,
    NonArray,
    Array,
    Common,
    Commons,
}

/// One way to call a name.
pub struct Signature {
    /// The types of all arguments.
    pub arguments: Vec<Slot>,
    /// The number of arguments that a call must have.
    pub required: usize,
    /// Whether the last argument may be repeated.
    pub is_variadic: bool,
    /// The type of the result, or of each column of a set, with its name if it has one.
    pub results: Vec<(&'static str, Slot)>,
    /// Whether the function returns rows.
    pub is_set: bool,
    /// What computes it.
    pub implementation: &'static Implementation,
}

impl Signature {
    /// The types for a call with this number of arguments, if it has a valid number.
    pub fn slots(&self, count: usize) -> Option<Vec<&Slot>> {
        let fits = count >= self.required && (self.is_variadic || count <= self.arguments.len());
        let slot = |index: usize| self.arguments.get(index).or(self.arguments.last());
        fits.then(|| (0..count).map(slot).collect())?
    }
}

impl Slot {
    fn parse(word: &str) -> Slot {
        match word {
            "any" => Slot::Any,
            "record" => Slot::Record,
            "element" => Slot::Element,
            "nonarray" => Slot::NonArray,
            "array" => Slot::Array,
            "common" => Slot::Common,
            "commons" => Slot::Commons,
            name => {
                let base = BaseType::named(name.trim_end_matches("[]"));
                let base = Type::from(base.expect("a test reads the whole table"));
                Slot::Exactly(if name.ends_with("[]") { base.array() } else { base })
            }
        }
    }
}

impl Row {
    fn signatures(&'static self) -> impl Iterator<Item = Signature> {
        let (types, choices) = self.types.split_once(" for ").unwrap_or((self.types, "T"));
        let (arguments, results) = types.split_once('>').expect("a test reads the whole table");
        let arguments = Vec::from_iter(arguments.split_whitespace());
        let set = results.trim().strip_prefix("set ");
        choices.split(' ').map(move |choice| {
            let slot =
                |word: &str| Slot::parse(&word.trim_end_matches(['?', '*']).replace('T', choice));
            let result = |word: &'static str| {
                let (name, word) = word.split_once(':').unwrap_or(("", word));
                (name, slot(word))
            };
            Signature {
                arguments: arguments.iter().map(|word| slot(word)).collect(),
                required: arguments.iter().filter(|word| !word.contains('?')).count(),
                is_variadic: arguments.last().is_some_and(|word| word.contains('*')),
                results: set.unwrap_or(results).split_whitespace().map(result).collect(),
                is_set: set.is_some(),
                implementation: &self.implementation,
            }
        })
    }
}

static TABLE: LazyLock<BTreeMap<&'static str, Vec<Signature>>> = LazyLock::new(|| {
    let parts = [
        aggregates::ROWS,
        arrays::ROWS,
        json::ROWS,
        super::locks::ROWS,
        super::catalog::ROWS,
        super::labels::ROWS,
        super::digits::ROWS,
        json::changes::ROWS,
        numbers::ROWS,
        patterns::ROWS,
        session::ROWS,
        super::spanner::ROWS,
        strings::ROWS,
        strings::bytes::ROWS,
        time::ROWS,
        super::vectors::ROWS,
    ];
    let mut table: BTreeMap<_, Vec<Signature>> = BTreeMap::new();
    for row in parts.into_iter().flatten() {
        // A row can have several names.
        for name in row.name.split(' ') {
            table.entry(name).or_default().extend(row.signatures());
        }
    }
    table
});

/// The signatures of a function or an operator.
pub fn signatures(name: &str) -> &'static [Signature] {
    TABLE.get(name).map_or(&[], Vec::as_slice)
}

/// The names of all functions and operators.
pub fn names() -> impl Iterator<Item = &'static str> {
    TABLE.keys().copied()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_name_has_two_signatures_with_the_same_types() {
        for name in names() {
            let all = signatures(name);
            for (index, signature) in all.iter().enumerate() {
                let is_same = |other: &Signature| other.arguments == signature.arguments;
                assert!(!all[..index].iter().any(is_same), "{name}: {:?}", signature.arguments);
                assert!(!signature.results.is_empty(), "{name}");
            }
        }
    }
}

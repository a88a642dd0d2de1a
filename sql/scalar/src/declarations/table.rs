//! The table of all declarations, and the search for a name.

use super::Declaration;
use crate::aggregates;
use crate::functions::{
    arrays, casts, graphs, json, legacy, numbers, operators, requests, search, sequences, strings,
    time,
};
use std::collections::BTreeMap;
use std::sync::LazyLock;

/// The declarations of each module. The order has no meaning.
pub static TABLE: &[&[Declaration]] = &[
    arrays::DECLARATIONS,
    arrays::vectors::DECLARATIONS,
    casts::DECLARATIONS,
    graphs::DECLARATIONS,
    json::changes::DECLARATIONS,
    json::contents::DECLARATIONS,
    json::conversions::DECLARATIONS,
    json::documents::DECLARATIONS,
    json::queries::DECLARATIONS,
    numbers::DECLARATIONS,
    numbers::finite::DECLARATIONS,
    numbers::rounding::DECLARATIONS,
    operators::DECLARATIONS,
    operators::arithmetic::DECLARATIONS,
    operators::bits::DECLARATIONS,
    operators::like::DECLARATIONS,
    requests::DECLARATIONS,
    search::DECLARATIONS,
    sequences::DECLARATIONS,
    strings::characters::DECLARATIONS,
    strings::compression::DECLARATIONS,
    strings::encodings::DECLARATIONS,
    strings::formats::DECLARATIONS,
    strings::hashes::DECLARATIONS,
    strings::network::DECLARATIONS,
    strings::normalize::DECLARATIONS,
    strings::parts::DECLARATIONS,
    strings::patterns::DECLARATIONS,
    strings::search::DECLARATIONS,
    time::calendar::DECLARATIONS,
    time::civil::DECLARATIONS,
    time::conversions::DECLARATIONS,
    time::formats::DECLARATIONS,
    time::intervals::DECLARATIONS,
    time::parsing::DECLARATIONS,
    time::parts::DECLARATIONS,
    aggregates::collections::DECLARATIONS,
    aggregates::counts::DECLARATIONS,
    aggregates::discrete::DECLARATIONS,
    aggregates::folds::DECLARATIONS,
    aggregates::percentiles::DECLARATIONS,
    aggregates::positions::DECLARATIONS,
    aggregates::statistics::DECLARATIONS,
    aggregates::sums::DECLARATIONS,
    aggregates::windows::DECLARATIONS,
    legacy::DECLARATIONS,
    legacy::arrays::DECLARATIONS,
    legacy::arrow::DECLARATIONS,
    legacy::numbers::DECLARATIONS,
    legacy::sets::DECLARATIONS,
    legacy::strings::DECLARATIONS,
    legacy::time::DECLARATIONS,
    legacy::vectors::DECLARATIONS,
];

/// Returns all declarations.
pub fn all() -> impl Iterator<Item = &'static Declaration> {
    TABLE.iter().copied().flatten()
}

/// Returns the function that has this name, which is in upper case. A legacy alias is not a name.
pub fn find(name: &str) -> Option<&'static Declaration> {
    static BY_NAME: LazyLock<BTreeMap<&str, &Declaration>> =
        LazyLock::new(|| all().map(|declaration| (declaration.name, declaration)).collect());
    BY_NAME.get(name).copied()
}

/// Like [`find`], but also accepts a legacy alias.
pub fn find_with_aliases(name: &str) -> Option<&'static Declaration> {
    static BY_ALIAS: LazyLock<BTreeMap<&str, &Declaration>> = LazyLock::new(|| {
        let entries = |declaration: &'static Declaration| {
            declaration.legacy_aliases.iter().map(move |alias| (*alias, declaration))
        };
        all().flat_map(entries).collect()
    });
    find(name).or_else(|| BY_ALIAS.get(name).copied())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::declarations::{Availability, Binding};
    use std::collections::BTreeSet;

    #[test]
    fn names_and_aliases_are_distinct_and_in_upper_case() {
        let mut names = BTreeSet::new();
        for declaration in all() {
            for name in declaration.legacy_aliases.iter().chain([&declaration.name]) {
                assert_eq!(*name, name.to_uppercase());
                assert!(names.insert(name), "{name} is declared twice");
            }
        }
    }

    #[test]
    fn every_function_has_signatures_or_binding_code() {
        for Declaration { name, scalar, aggregate, binding, .. } in all() {
            let has_signatures = !scalar.is_empty() || !aggregate.is_empty();
            assert!(has_signatures || *binding != Binding::Signatures, "{name}");
        }
    }

    #[test]
    fn only_legacy_scalar_functions_have_the_legacy_conversions() {
        for Declaration { name, availability, aggregate, binding, .. } in all() {
            let is_legacy_scalar = *availability == Availability::Legacy && aggregate.is_empty();
            assert_eq!(*binding == Binding::Legacy, is_legacy_scalar, "{name}");
        }
    }
}

//! Lists the functions of the dialect, for help and completion.

use scalar::postgres::name_of;
use scalar::postgres::signature::{Implementation, Signature, Slot, names, signatures};
use std::collections::BTreeMap;

/// The functions that the parser or the binder computes without a signature, with their types.
const UNDECLARED: &[(&str, &str)] = &[
    ("coalesce", "(anycompatible, …) -> anycompatible"),
    ("greatest", "(anycompatible, …) -> anycompatible"),
    ("least", "(anycompatible, …) -> anycompatible"),
    ("nullif", "(anycompatible, anycompatible) -> anycompatible"),
    ("nextval", "(regclass) -> bigint"),
    ("pg_typeof", "(any) -> regtype"),
    ("grouping", "(any, …) -> integer"),
    ("trim", "([LEADING | TRAILING | BOTH] [text] FROM text) -> text"),
    ("spanner.pending_commit_timestamp", "() -> timestamp with time zone"),
    ("row_number", "window () -> bigint"),
    ("rank", "window () -> bigint"),
    ("dense_rank", "window () -> bigint"),
    ("percent_rank", "window () -> double precision"),
    ("cume_dist", "window () -> double precision"),
    ("ntile", "window (integer) -> integer"),
    ("lag", "window (anycompatible[, integer][, anycompatible]) -> anycompatible"),
    ("lead", "window (anycompatible[, integer][, anycompatible]) -> anycompatible"),
    ("first_value", "window (anyelement) -> anyelement"),
    ("last_value", "window (anyelement) -> anyelement"),
    ("nth_value", "window (anyelement, integer) -> anyelement"),
];

/// Returns each function that a statement can call, with the types of its calls.
pub fn functions() -> BTreeMap<&'static str, Vec<String>> {
    // The other names are operators, and forms that only the binder chooses.
    let is_written = |name: &&str| {
        name.starts_with(char::is_alphabetic)
            && !name.ends_with(".utf8")
            && !name.ends_with("_by_key")
    };
    let declared = |name| (name, signatures(name).iter().map(types).collect());
    let undeclared = UNDECLARED.iter().map(|(name, types)| (*name, vec![(*types).to_owned()]));
    undeclared.chain(names().filter(is_written).map(declared)).collect()
}

/// Whether a function can stand for a table.
pub fn returns_rows(name: &str) -> bool {
    signatures(name).iter().any(|signature| signature.is_set)
}

fn types(signature: &Signature) -> String {
    let is_aggregate = matches!(signature.implementation, Implementation::Aggregate(_));
    let mut text = String::from(if is_aggregate { "aggregate (" } else { "(" });
    for (index, slot) in signature.arguments.iter().enumerate() {
        let argument = format!("{}{}", if index == 0 { "" } else { ", " }, type_of(slot));
        text += &if index < signature.required { argument } else { format!("[{argument}]") };
    }
    let results = Vec::from_iter(
        signature
            .results
            .iter()
            .map(|(name, slot)| format!("{name} {}", type_of(slot)).trim_start().to_owned()),
    );
    let more = if signature.is_variadic { ", …" } else { "" };
    let set = if signature.is_set { "setof " } else { "" };
    format!("{text}{more}) -> {set}{}", results.join(", "))
}

fn type_of(slot: &Slot) -> String {
    match slot {
        Slot::Exactly(data_type) => return name_of(data_type),
        Slot::Any => "any",
        Slot::Record => "record",
        Slot::Element => "anyelement",
        Slot::NonArray => "anynonarray",
        Slot::Array => "anyarray",
        Slot::Common => "anycompatible",
        Slot::Commons => "anycompatiblearray",
    }
    .to_owned()
}

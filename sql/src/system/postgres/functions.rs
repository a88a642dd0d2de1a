//! The built-in functions and casts. Programs ask them whether a function takes a type.

use super::{Declaration, Rows, Source, list, row};
use scalar::postgres::casts::{Place, keeps_values, place};
use scalar::postgres::signature::{Implementation, Signature, Slot, names, signatures};
use scalar::postgres::{RECORD_OIDS, oid_of};
use scalar::{Datum, Type};
use tables::postgres::BaseType;

#[rustfmt::skip]
pub(super) const TABLES: &[Declaration] = &[
    ("pg_proc", "oid oid, proname name, pronamespace oid=11, proowner oid=10, prolang oid=12, procost float4=1, prorows float4=0,
        provariadic oid=0, prosupport regproc=-, prokind char, prosecdef bool=f, proleakproof bool=f, proisstrict bool=, proretset bool,
        provolatile char=, proparallel char=, pronargs int2, pronargdefaults int2, prorettype oid, proargtypes oidvector,
        proallargtypes oid[]=, proargmodes \"char\"[]=, proargnames text[]=, proargdefaults text=, protrftypes oid[]=, prosrc text=,
        probin text=, prosqlbody text=, proconfig text[]=, proacl text[]=", functions),
    ("pg_cast", "oid oid, castsource oid, casttarget oid, castfunc oid=0, castcontext char, castmethod char", casts),
];

/// The rows of both tables have the OIDs from here.
const BUILT_IN_OIDS: i64 = 6_000;

/// The OID of a type, or of PostgreSQL's `anyelement` and its relatives.
fn slot_oid(slot: &Slot) -> i64 {
    match slot {
        Slot::Exactly(data_type) => oid_of(data_type).into(),
        Slot::Record => RECORD_OIDS[0].into(),
        Slot::Any => 2_276,
        Slot::Array => 2_277,
        Slot::Element => 2_283,
        Slot::NonArray => 2_776,
        Slot::Common => 5_077,
        Slot::Commons => 5_078,
    }
}

fn function(oid: i64, name: &str, signature: &Signature) -> Vec<Datum> {
    let Signature { arguments, required, results, is_set, implementation, .. } = signature;
    let kind = if matches!(implementation, Implementation::Aggregate(_)) { "a" } else { "f" };
    let result = slot_oid(if let [(_, only)] = &results[..] { only } else { &Slot::Record });
    let (count, types) = (arguments.len() as i64, list(arguments.iter().map(slot_oid)));
    row![oid, name, kind, *is_set, count, count - *required as i64, result, types]
}

fn functions(_: &Source<'_>) -> Rows {
    let named = names().filter(|name| name.starts_with(char::is_lowercase) && !name.contains('.'));
    let all =
        named.flat_map(|name| signatures(name).iter().map(move |signature| (name, signature)));
    all.zip(BUILT_IN_OIDS..)
        .map(|((name, signature), oid)| function(oid, name, signature))
        .collect()
}

/// As in PostgreSQL, the conversions through a text are not listed.
fn casts(_: &Source<'_>) -> Rows {
    let is_text = |base: &BaseType| base.facts().category == 'S';
    let mut rows = Rows::new();
    for from in BaseType::ALL {
        for to in BaseType::ALL.iter().filter(|to| *to != from && is_text(to) == is_text(from)) {
            let [from, to] = [*from, *to].map(Type::from);
            let context = match place(&from, &to) {
                Some(Place::Implicit) => "i",
                Some(Place::Assignment) => "a",
                Some(Place::Explicit) => "e",
                None => continue,
            };
            let (oid, method) = (
                BUILT_IN_OIDS + rows.len() as i64,
                if keeps_values(&from, &to) { "b" } else { "f" },
            );
            rows.push(row![oid, i64::from(oid_of(&from)), i64::from(oid_of(&to)), context, method]);
        }
    }
    rows
}

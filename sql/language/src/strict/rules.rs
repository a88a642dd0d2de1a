//! Cloud Spanner's rules for a whole schema. A change may keep a violation, but not add one.

use super::refusal;
use std::collections::BTreeSet;
use std::iter::successors;
use tables::Result;
use tables::Type;
use tables::catalog::{Catalog, Column, Formula, OnDelete, Table};

/// What Cloud Spanner does not accept, and what to do instead.
type Rule = (&'static str, &'static str);

const CASCADE: &str = "add ON DELETE CASCADE, or remove the policy";
const OTHER_COLUMN: &str = "use a column without allow_commit_timestamp";

const KEPT_CHILD: Rule = ("a child table that keeps a row deletion policy from deleting", CASCADE);
const KEPT_REFERENCE: Rule =
    ("a foreign key that keeps a row deletion policy from deleting", CASCADE);
const STAMP_IN_KEY: Rule = ("a commit timestamp in a foreign key", OTHER_COLUMN);
const STAMP_IN_CHECK: Rule = ("a commit timestamp in a CHECK constraint", OTHER_COLUMN);
const STAMP_IN_GENERATED: Rule = ("a commit timestamp in a generated column", OTHER_COLUMN);
const STAMP_WITH_DEFAULT: Rule =
    ("this DEFAULT with allow_commit_timestamp", "write DEFAULT (PENDING_COMMIT_TIMESTAMP())");
const FLOAT32_KEY: Rule = ("FLOAT32 in a primary key", "use FLOAT64");
const CONSTANT_CHECK: Rule = ("a CHECK constraint without a column", "remove it");

/// Refuses a violation that is in `after` but not in `before`.
pub(super) fn check(before: &Catalog, after: &Catalog) -> Result<()> {
    for table in after.tables() {
        let former = before.by_id(table.id()).map(|old| old.definition());
        let is_new = |name: &&String| former.is_none_or(|old| old.names().all(|own| own != *name));
        let names = table.definition().names().filter(|name| !name.is_ascii());
        names.filter(is_new).try_for_each(|name| check_script(name))?;
        let old = before.by_id(table.id()).map(|old| faults(old, before)).unwrap_or_default();
        if let Some(((feature, hint), _)) = faults(table, after).difference(&old).next() {
            let name = table.name();
            return Err(refusal(format!("{feature}, as in table `{name}`"), *hint).with_table(name));
        }
    }
    Ok(())
}

/// Refuses a new name with characters outside ASCII.
pub(super) fn check_script(name: &str) -> Result<()> {
    if name.is_ascii() {
        return Ok(());
    }
    Err(refusal(format!("the name `{name}`"), "use only ASCII letters, digits and underscores"))
}

/// The rules that a table breaks, each with the id of the column or constraint that breaks it.
fn faults(table: &Table, catalog: &Catalog) -> BTreeSet<(Rule, u32)> {
    let definition = table.definition();
    let mut faults = BTreeSet::new();
    let mut add =
        |is_broken: bool, rule: Rule, id: u32| faults.extend(is_broken.then_some((rule, id)));
    if let Some(link) = definition.parent.filter(|link| link.on_delete == OnDelete::NoAction) {
        add(expires(link.parent, catalog), KEPT_CHILD, link.parent);
    }
    for key in &definition.foreign_keys {
        let keeps = key.is_enforced() && key.on_delete == OnDelete::NoAction;
        add(keeps && expires(key.table, catalog), KEPT_REFERENCE, key.id);
        let refers = catalog.by_id(key.table).is_some_and(|to| has_stamp(to, &key.referenced));
        add(refers || has_stamp(table, &key.columns), STAMP_IN_KEY, key.id);
    }
    for column in table.key().iter().map(|part| &table.columns()[part.column]) {
        add(column.data_type == Type::Float32, FLOAT32_KEY, column.id);
    }
    for check in &definition.checks {
        add(has_stamp(table, &check.formula.uses), STAMP_IN_CHECK, check.id);
        add(check.formula.uses.is_empty(), CONSTANT_CHECK, check.id);
    }
    for Column { id, generated, default, commit_timestamp, .. } in table.columns() {
        let uses_stamp = |formula: &Formula| has_stamp(table, &formula.uses);
        add(generated.as_ref().is_some_and(uses_stamp), STAMP_IN_GENERATED, *id);
        let is_other = |of: &Formula| !of.text.eq_ignore_ascii_case("PENDING_COMMIT_TIMESTAMP()");
        add(*commit_timestamp && default.as_ref().is_some_and(is_other), STAMP_WITH_DEFAULT, *id);
    }
    faults
}

/// Whether a row deletion policy deletes rows of a table, directly or through a parent.
fn expires(table: u32, catalog: &Catalog) -> bool {
    successors(catalog.by_id(table), |table| catalog.parent(table))
        .any(|table| table.definition().deletion.is_some())
}

fn has_stamp(table: &Table, ids: &[u32]) -> bool {
    table.columns().iter().any(|column| column.commit_timestamp && ids.contains(&column.id))
}

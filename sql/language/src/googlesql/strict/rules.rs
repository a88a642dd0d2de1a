//! Cloud Spanner's rules for a whole schema. A change may keep a violation, but not add one.

use super::refusal;
use std::collections::BTreeSet;
use std::iter::successors;
use tables::Result;
use tables::Type;
use tables::catalog::Search;
use tables::catalog::{Catalog, Column, Formula, Index, OnDelete, Table};
use tables::change::KEY_PARTS_MAX;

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
const STAMP_WITHOUT_OPTION: Rule =
    ("a commit timestamp as this DEFAULT", "add OPTIONS (allow_commit_timestamp = true)");
const OTHER_ON_UPDATE: Rule = ("ON UPDATE without an equal DEFAULT", "write the same text in both");
const ON_UPDATE_IN_KEY: Rule = ("ON UPDATE in a primary key", "remove it");
const REQUIRED_VIRTUAL: Rule = ("NOT NULL for a generated column without STORED", "add STORED");
const EMPTY_CHILD: Rule = ("an interleaved table without columns", "add a column");
const SYNONYMS: Rule = ("several synonyms", "drop the other one first");
const REPEATED_IN_KEY: Rule = ("a column twice in a foreign key", "name each column once");
const IDLE_CASCADE: Rule = ("ON DELETE CASCADE with NOT ENFORCED", "remove one of them");
const WIDE_INDEX: Rule =
    ("an index with over 16 key columns, counting the table's", "move some to STORING");
const INDEX_ELSEWHERE: Rule = ("an index outside its table's schema", "write schema.index");
const NULL_IN_ORDER: Rule =
    ("ORDER BY a column that can be NULL in a search index", "add WHERE column IS NOT NULL");
const REPEATED_IN_SEARCH: Rule = ("a column twice in a search index", "name each column once");
const KEY_STORED: Rule = ("a key column in STORING", "leave it out");
const SEARCH_APART: Rule =
    ("an interleaved search index without its parent's key", "begin PARTITION BY with that key");

const PENDING: &str = "PENDING_COMMIT_TIMESTAMP()";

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
fn check_script(name: &str) -> Result<()> {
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
        add(repeats(&key.columns) || repeats(&key.referenced), REPEATED_IN_KEY, key.id);
        add(!key.is_enforced() && key.on_delete == OnDelete::Cascade, IDLE_CASCADE, key.id);
    }
    add(definition.parent.is_some() && table.columns().is_empty(), EMPTY_CHILD, 0);
    add(definition.synonyms.len() > 1, SYNONYMS, 0);
    for column in table.key().iter().map(|part| &table.columns()[part.column]) {
        add(column.data_type == Type::Float32, FLOAT32_KEY, column.id);
        add(column.on_update.is_some(), ON_UPDATE_IN_KEY, column.id);
    }
    for check in &definition.checks {
        add(has_stamp(table, &check.formula.uses), STAMP_IN_CHECK, check.id);
        add(!reads_written(table, &check.formula), CONSTANT_CHECK, check.id);
    }
    for column in table.columns() {
        column_rules(table, column).into_iter().for_each(|(is, rule)| add(is, rule, column.id));
    }
    for index in table.declared_indexes().map(|index| index.definition()) {
        let rules = index_rules(table, index, catalog);
        rules.into_iter().for_each(|(is_broken, rule)| add(is_broken, rule, index.id));
    }
    faults
}

/// The rules for a column, each with whether it is broken.
fn column_rules(table: &Table, column: &Column) -> [(bool, Rule); 5] {
    let Column { generated, default, on_update, commit_timestamp, .. } = column;
    let is_stamp = default.as_ref().map(|default| default.text.eq_ignore_ascii_case(PENDING));
    let differs = |own: &Formula| default.as_ref().is_none_or(|default| default.text != own.text);
    [
        (generated.as_ref().is_some_and(|of| has_stamp(table, &of.uses)), STAMP_IN_GENERATED),
        (generated.is_some() && !column.is_stored && column.not_null, REQUIRED_VIRTUAL),
        (*commit_timestamp && is_stamp == Some(false), STAMP_WITH_DEFAULT),
        (!commit_timestamp && is_stamp == Some(true), STAMP_WITHOUT_OPTION),
        (on_update.as_ref().is_some_and(differs), OTHER_ON_UPDATE),
    ]
}

/// The rules for an index, each with whether it is broken.
fn index_rules(table: &Table, index: &Index, catalog: &Catalog) -> Vec<(bool, Rule)> {
    let definition = table.definition();
    let is_elsewhere = !index.is_managed && table.name().contains('.') && !index.name.contains('.');
    if index.vectors.is_some() {
        return Vec::new();
    }
    let Some(Search { lists, storing, partition, order, interleaved_in }) = &index.search else {
        let parts: BTreeSet<u32> =
            index.key.iter().chain(&definition.key).map(|part| part.column).collect();
        return vec![(is_elsewhere, INDEX_ELSEWHERE), (parts.len() > KEY_PARTS_MAX, WIDE_INDEX)];
    };
    let key = Vec::from_iter(definition.key.iter().map(|part| part.column));
    let is_nullable = |(id, _): &(u32, bool)| {
        !index.filter.contains(id) && definition.column(*id).is_some_and(|own| !own.not_null)
    };
    let shared = interleaved_in.and_then(|id| key.get(..catalog.by_id(id)?.key().len()));
    vec![
        (is_elsewhere, INDEX_ELSEWHERE),
        (order.iter().any(is_nullable), NULL_IN_ORDER),
        (
            [partition, storing].iter().any(|ids| repeats(&[&lists[..], ids].concat())),
            REPEATED_IN_SEARCH,
        ),
        (storing.iter().any(|id| key.contains(id)), KEY_STORED),
        (shared.is_some_and(|shared| !partition.starts_with(shared)), SEARCH_APART),
    ]
}

/// Whether an expression depends on a column that is not generated.
fn reads_written(table: &Table, formula: &Formula) -> bool {
    let mut seen = BTreeSet::new();
    let mut open = formula.uses.clone();
    while let Some(id) = open.pop() {
        match table.definition().column(id).and_then(|column| column.generated.as_ref()) {
            Some(generated) if seen.insert(id) => open.extend(&generated.uses),
            Some(_) => {}
            None => return true,
        }
    }
    false
}

fn repeats(ids: &[u32]) -> bool {
    BTreeSet::from_iter(ids).len() < ids.len()
}

/// Whether a row deletion policy deletes rows of a table, directly or through a parent.
fn expires(table: u32, catalog: &Catalog) -> bool {
    successors(catalog.by_id(table), |table| catalog.parent(table))
        .any(|table| table.definition().deletion.is_some())
}

fn has_stamp(table: &Table, ids: &[u32]) -> bool {
    table.columns().iter().any(|column| column.commit_timestamp && ids.contains(&column.id))
}

//! The statements that create indexes of all kinds.

use super::VectorIndex;
use super::{Dialect, Options, Search};
use super::{Index, Table, quoted_name};

/// Formats `name = value, …`. Only numbers and truth values have no quotes.
pub fn options_text(options: &Options) -> String {
    let option = |(name, value): &(String, String)| {
        let is_number = value.parse::<i64>().is_ok() && !value.starts_with(['-', '+']);
        let is_bare = is_number || value.parse::<bool>().is_ok();
        format!(
            "{name} = {}",
            if is_bare { value.clone() } else { Dialect::GoogleSql.string(value) }
        )
    };
    options.iter().map(option).collect::<Vec<String>>().join(", ")
}

/// Formats ` OPTIONS (…)`, or nothing.
pub(super) fn options_clause(options: &Options) -> String {
    clause(" OPTIONS (", &options_text(options), ")")
}

pub(super) fn clause(before: &str, content: &str, after: &str) -> String {
    if content.is_empty() { String::new() } else { format!("{before}{content}{after}") }
}

impl Table {
    /// The quoted names of columns, each followed by `suffix`.
    pub fn listed(&self, ids: &[u32], suffix: &str, separator: &str) -> String {
        let columns = ids.iter().filter_map(|id| self.definition().column(*id));
        let names = columns.map(|column| format!("{}{suffix}", quoted_name(&column.name)));
        names.collect::<Vec<String>>().join(separator)
    }

    /// The condition after an index's `WHERE`. It is empty if there is none.
    pub fn filter_text(&self, ids: &[u32]) -> String {
        self.listed(ids, " IS NOT NULL", " AND ")
    }

    /// Whether `WHERE` alone omits all rows with NULL in an indexed column. Only the columns of the
    /// primary key are certain to stay `NOT NULL`.
    pub(crate) fn filter_implies_null_filtered(table: &super::Definition, index: &Index) -> bool {
        let filter = &index.filter;
        let has_no_null = |id: u32| {
            table.key.iter().any(|part| part.column == id)
                && table.column(id).is_some_and(|column| column.not_null)
        };
        !filter.is_empty()
            && index
                .key
                .iter()
                .all(|part| filter.contains(&part.column) || has_no_null(part.column))
    }

    /// The expression of an index that a column stands for.
    pub fn expression_of(&self, id: u32) -> Option<String> {
        let column = self.definition().column(id).filter(|column| column.serves_index)?;
        Some(self.definition().written(column.generated.as_ref()?).to_owned())
    }

    fn ordered(&self, parts: impl Iterator<Item = (u32, bool)>) -> String {
        let part = |(id, desc)| {
            let order = if desc { " DESC" } else { "" };
            let computed = self.expression_of(id).map(|text| format!("({text}){order}"));
            computed.unwrap_or_else(|| self.listed(&[id], order, ""))
        };
        parts.map(part).collect::<Vec<String>>().join(", ")
    }

    /// The clauses `STORING` and `WHERE`, with `between` in the middle.
    fn stored_and_filtered(&self, storing: &[u32], between: &str, filter: &[u32]) -> String {
        let storing = clause(" STORING (", &self.listed(storing, "", ", "), ")");
        format!("{storing}{between}{}", clause(" WHERE ", &self.filter_text(filter), ""))
    }
}

/// `parent` names the table that the index is interleaved in. `gap` stands before the columns.
pub(super) fn written(table: &Table, index: &Index, parent: Option<&str>, gap: &str) -> String {
    if let Some(declared) = index.as_scann(table.id()) {
        return vector(&index.name, table, &declared, gap);
    }
    if index.is_constraint {
        let (owner, name) = (quoted_name(table.name()), quoted_name(&index.name));
        let columns = table.ordered(index.key.iter().map(|part| (part.column, part.desc)));
        return format!("ALTER TABLE {owner} ADD CONSTRAINT {name} UNIQUE{gap}({columns})");
    }
    let (kind, key, clauses) = match index.search.clone() {
        Some(Search { lists, storing, partition, order, .. }) => {
            let partition = clause(" PARTITION BY ", &table.listed(&partition, "", ", "), "");
            let order = clause(" ORDER BY ", &table.ordered(order.into_iter()), "");
            let rest = table.stored_and_filtered(&storing, &(partition + &order), &index.filter);
            ("SEARCH ".to_owned(), table.listed(&lists, "", ", "), rest)
        }
        None => {
            let is_declared = index.null_filtered
                && !Table::filter_implies_null_filtered(table.definition(), index);
            let words = [(index.unique, "UNIQUE "), (is_declared, "NULL_FILTERED ")];
            let kind = words.into_iter().filter_map(|(is_set, word)| is_set.then_some(word));
            let key = table.ordered(index.key.iter().map(|part| (part.column, part.desc)));
            (kind.collect(), key, table.stored_and_filtered(&index.storing, "", &index.filter))
        }
    };
    let (name, on) = (quoted_name(&index.name), quoted_name(table.name()));
    let parent =
        parent.map_or(String::new(), |name| format!(", INTERLEAVE IN {}", quoted_name(name)));
    let options = options_clause(&index.options);
    format!("CREATE {kind}INDEX {name} ON {on}{gap}({key}){clauses}{parent}{options}")
}

pub(super) fn vector(name: &str, table: &Table, index: &VectorIndex, gap: &str) -> String {
    let (name, on) = (quoted_name(name), quoted_name(table.name()));
    let columns = table.listed(&index.columns, "", ", ");
    let clauses = table.stored_and_filtered(&index.storing, "", &index.filter);
    let options = options_clause(&index.options);
    format!("CREATE VECTOR INDEX {name} ON {on}{gap}({columns}){clauses}{options}")
}

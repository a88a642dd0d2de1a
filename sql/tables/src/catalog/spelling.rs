//! How the author of a schema has spelled its parts. Dumps, `GetDatabaseDdl` and system tables show
//! that. A spelling has no other effect, so it needs no level.

use super::{Definition, Formula, Object};
use std::collections::BTreeMap;

/// For a part as Meridian writes it, the text that was declared. If an older program changes the
/// part, its entry no longer applies.
pub type Spellings = BTreeMap<String, String>;

/// The entry for a sequence that has clauses instead of `OPTIONS`.
pub const SEQUENCE_CLAUSES: &str = "clauses";
/// The entry for a sequence whose start was declared.
pub const SEQUENCE_START: &str = "start";

/// The key for a part that has only keywords and names.
pub fn loose(text: &str) -> String {
    text.to_lowercase().replace(|char: char| char.is_whitespace() || char == '`', "")
}

/// Removes the entries that repeat the stored text.
pub(crate) fn differing(mut spellings: Spellings) -> Spellings {
    spellings.retain(|stored, written| stored != written);
    spellings
}

/// Restores the hints in a text whose spelling an older release has not kept. A printed tree has a
/// forced index in the quoted name of its table: after U+0002, and with `?` if it is unchecked.
fn with_hints(stored: &str) -> String {
    const UNCHECKED: &str = ", spanner_emulator.disable_query_null_filtered_index_check=TRUE";
    let mut text = String::with_capacity(stored.len());
    let mut rest = stored.chars();
    let mut quote = None;
    while let Some(char) = rest.next() {
        if (quote, char) == (Some('`'), '\u{2}') {
            let index: String = rest.by_ref().take_while(|char| *char != '`').collect();
            let (index, more) =
                index.strip_suffix('?').map_or((&*index, ""), |name| (name, UNCHECKED));
            text.push_str(&format!("`@{{FORCE_INDEX=`{index}`{more}}}"));
            quote = None;
            continue;
        }
        text.push(char);
        match (quote, char) {
            (None, '\'' | '"' | '`') => quote = Some(char),
            (Some('\'' | '"'), '\\') => text.extend(rest.next()),
            _ => quote = quote.filter(|open| *open != char),
        }
    }
    text
}

impl Object {
    /// The query of this view or the body of this function, as it was declared in GoogleSQL.
    pub fn written(&self, stored: &str) -> String {
        self.spellings.get(stored).cloned().unwrap_or_else(|| with_hints(stored))
    }
}

impl Definition {
    /// An expression of the table, as it was declared.
    pub fn written<'d>(&'d self, formula: &'d Formula) -> &'d str {
        self.spellings.get(&formula.text).unwrap_or(&formula.text)
    }

    /// The expressions of the columns and of the checks.
    pub(crate) fn all_formulas(&self) -> impl Iterator<Item = &Formula> {
        let of_columns =
            self.columns.iter().flat_map(|of| [&of.default, &of.on_update, &of.generated]);
        of_columns.flatten().chain(self.checks.iter().map(|check| &check.formula))
    }

    /// Adds spellings, and forgets those of expressions that the table no longer has.
    pub(crate) fn spell(&mut self, more: &Spellings) {
        let texts: Vec<&str> = self.all_formulas().map(|formula| &formula.text[..]).collect();
        let is_of_names = |key: &str| key.starts_with("foreignkey(") || key.contains("(sequence");
        let mut all = self.spellings.clone();
        all.extend(more.clone());
        all.retain(|key, _| texts.contains(&&key[..]) || is_of_names(key));
        self.spellings = differing(all);
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn an_old_text_shows_its_hint_and_keeps_its_strings() {
        let stored = "SELECT '\\'`a\u{2}b`' FROM `jars\u{2}by_lid` AS `jars`";
        let shown = "SELECT '\\'`a\u{2}b`' FROM `jars`@{FORCE_INDEX=`by_lid`} AS `jars`";
        assert_eq!(super::with_hints(stored), shown);
    }
}

//! How the author of a schema has spelled its parts. `GetDatabaseDdl` repeats that, like Google's
//! emulator. A spelling has no other effect, so it needs no level.

use super::{Definition, Unknown, extra};
use std::collections::BTreeMap;

/// For a part as Meridian writes it, the text that was declared. If an older program changes the
/// part, its entry no longer applies.
pub type Spellings = BTreeMap<String, String>;

/// The entry for a sequence that has clauses instead of `OPTIONS`.
pub const SEQUENCE_CLAUSES: &str = "clauses";
/// The entry for a sequence whose start was declared.
pub const SEQUENCE_START: &str = "start";
pub(crate) const FIELD: &str = "spellings";

/// The key for a part that has only keywords and names.
pub fn loose(text: &str) -> String {
    text.to_lowercase().replace(|char: char| char.is_whitespace() || char == '`', "")
}

pub(super) fn of(map: &Unknown) -> Spellings {
    extra::get(map, FIELD).unwrap_or_default()
}

pub(crate) fn set(map: &mut Unknown, spellings: Spellings) {
    extra::set(map, FIELD, Some(spellings).filter(|all| !all.is_empty()));
}

impl Definition {
    /// Adds spellings, and forgets those of expressions that the table no longer has.
    pub(crate) fn spell(&mut self, more: &Spellings) {
        let of_columns =
            self.columns.iter().flat_map(|of| [&of.default, &of.on_update, &of.generated]);
        let formulas = of_columns.flatten().chain(self.checks.iter().map(|check| &check.formula));
        let texts: Vec<&str> = formulas.map(|formula| &formula.text[..]).collect();
        let is_of_names = |key: &str| key.starts_with("foreignkey(") || key.contains("(sequence");
        let mut all = of(&self.unknown);
        all.extend(more.clone());
        all.retain(|key, _| texts.contains(&&key[..]) || is_of_names(key));
        set(&mut self.unknown, all);
    }
}

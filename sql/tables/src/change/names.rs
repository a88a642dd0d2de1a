//! The names that Cloud Spanner gives to managed indexes and to unnamed constraints.
//!
//! Tools tell such names from declared ones by the 16 hexadecimal digits.

use super::draft::Draft;
use super::table::NAME_CHARS_MAX;
use crate::catalog::{Definition, SameName};
use crate::farm::fingerprint;

/// What Google's emulator puts before the text of a fingerprint.
const SALT: &str = "2695C62E33338E4B";
/// The characters that a stem keeps free for a fingerprint, a kind and a number.
const SUFFIX_CHARS: usize = 24;

impl Draft<'_> {
    /// Returns a name such as `IDX_reels_kite_N_54D83D63C374A6ED`.
    pub(super) fn index_name(
        &self,
        table: &Definition,
        columns: &[u32],
        is_unique: bool,
    ) -> String {
        let columns = Vec::from_iter(columns.iter().filter_map(|id| table.column(*id)));
        let kind = match (is_unique, columns.iter().all(|column| column.not_null)) {
            (true, _) => "_U",
            (false, false) => "_N",
            (false, true) => "",
        };
        let names = Vec::from_iter(columns.iter().map(|column| &column.name[..]));
        let stem = format!("IDX_{}_{}", short(&table.name), names.join("_"));
        let is_taken = |name: &str| {
            let planned = self.first.iter().map(|(_, index)| index);
            let mut indexes = table.indexes.iter().chain(planned);
            self.check_free(name).is_err() || indexes.any(|index| index.name.is_same_name(name))
        };
        let mut signature = format!("{stem}{kind}");
        loop {
            let mut name = format!("{}{kind}_{}", cut(&stem), digits(&signature));
            if self.catalog.is_temporary_name(&table.name) {
                name = super::postgres::in_schema_of(&table.name, &name);
            }
            if !is_taken(&name) {
                return name;
            }
            signature.push('_');
        }
    }

    /// Returns a name for a check, or for a foreign key to the table `to`. Only strict mode uses
    /// Cloud Spanner's form, as in `FK_u_t_6A1EAD05688DA82D_1`.
    pub(super) fn constraint_name(&self, table: &Definition, to: Option<&str>, id: u32) -> String {
        let stem = |name: fn(&str) -> &str| match to {
            Some(to) => format!("FK_{}_{}", name(&table.name), name(to)),
            None => format!("CK_{}", name(&table.name)),
        };
        if !self.is_strict {
            return format!("{}_{id}", stem(|whole| whole)).replace('.', "_");
        }
        let stem = stem(short);
        let mut number = 1;
        loop {
            let name = format!("{}_{}_{number}", cut(&stem), digits(&stem));
            if !self.tables().chain([table]).any(|table| table.has_constraint(&name)) {
                return name;
            }
            number += 1;
        }
    }
}

/// Returns the stored name of the constraint that `name` means. A constraint with a name of Cloud
/// Spanner's form also has the name that it would have got outside strict mode.
pub(super) fn constraint_meant<'n>(table: &'n Definition, name: &'n str) -> &'n str {
    let checks = table.checks.iter().map(|check| (check.id, &check.name[..]));
    let mut all = checks.chain(table.foreign_keys.iter().map(|key| (key.id, &key.name[..])));
    let is_meant = |(id, own): &(u32, &str)| {
        let is_digits = |part: &str| part.len() == 16 && u64::from_str_radix(part, 16).is_ok();
        let kinds = own.split('_').next().zip(name.split('_').next());
        own.rsplit('_').nth(1).is_some_and(is_digits)
            && kinds.is_some_and(|(own, written)| own.eq_ignore_ascii_case(written))
            && name.rsplit('_').nth(1).is_some_and(|part| !is_digits(part))
            && name.ends_with(&format!("_{id}"))
    };
    all.find(is_meant).filter(|_| !table.has_constraint(name)).map_or(name, |(_, own)| own)
}

/// A table's name without its schema.
fn short(name: &str) -> &str {
    name.rsplit('.').next().unwrap_or(name)
}

fn cut(stem: &str) -> String {
    stem.chars().take(NAME_CHARS_MAX - SUFFIX_CHARS).collect()
}

fn digits(signature: &str) -> String {
    format!("{:016X}", fingerprint(format!("{SALT}_{signature}").as_bytes()))
}

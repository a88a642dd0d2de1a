//! The sort keys of `ORDER BY … COLLATE`.
//!
//! | collation | order |
//! |---|---|
//! | `binary`, `unicode`, `unicode:cs` | by code points |
//! | a language such as `de`, `en_US` or `und`, also with `:cs` | by the rules of that language |
//! | a language or `unicode`, with `:ci` | the same, but letters that differ only in case are equal |

use crate::functions::out_of_range;
use crate::{Datum, Function};
use icu_collator::options::{CollatorOptions, Strength};
use icu_collator::{Collator, CollatorBorrowed};
use icu_locale_core::Locale;
use tables::Result;

/// `COLLATE(text, collation)`: BYTES that sort as the texts do in the collation.
pub static COLLATE: Function = Function::new("COLLATE", |_, of| {
    let Datum::String(name) = &of[1] else {
        return Err(out_of_range("the collation must not be NULL"));
    };
    let collator = collator(name)?;
    let Datum::String(text) = &of[0] else { return Ok(Datum::Null) };
    let Some(collator) = collator else { return Ok(text.as_bytes().into()) };
    let mut key: Vec<u8> = Vec::new();
    let Ok(()) = collator.write_sort_key_to(text, &mut key);
    Ok(key.into())
})
.taking_null();

/// Looks up a collation. Returns `None` for the order of code points.
fn collator(name: &str) -> Result<Option<CollatorBorrowed<'static>>> {
    let invalid = || {
        out_of_range(format!("`{name}` is not a collation"))
            .with_hint("write a language such as 'de' or 'und', and add ':ci' to ignore case")
    };
    let (language, strength) = match name.split_once(':') {
        None if matches!(name, "binary" | "unicode") => return Ok(None),
        Some(("unicode", "cs")) => return Ok(None),
        Some(("binary", _)) => return Err(invalid()),
        Some(("unicode", "ci")) => ("und", Strength::Secondary),
        Some((language, "ci")) => (language, Strength::Secondary),
        Some((language, "cs")) => (language, Strength::Tertiary),
        Some(_) => return Err(invalid()),
        None => (name, Strength::Tertiary),
    };
    let locale: Locale = language.replace('_', "-").parse().map_err(|_| invalid())?;
    let mut options = CollatorOptions::default();
    options.strength = Some(strength);
    Collator::try_new(locale.into(), options).map(Some).map_err(|_| invalid())
}

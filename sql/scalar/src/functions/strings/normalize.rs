//! `NORMALIZE` and `NORMALIZE_AND_CASEFOLD`: Unicode normalisation, which maps equivalent strings
//! to the same code points.

use crate::declarations::Declaration;
use crate::functions::out_of_range;
use crate::{Datum, Function};
use icu_normalizer::{ComposingNormalizerBorrowed, DecomposingNormalizerBorrowed};
use std::borrow::Cow;
use tables::Result;

pub(crate) static DECLARATIONS: &[Declaration] = {
    use crate::declarations::prelude::*;
    &[
        spanner("NORMALIZE")
            .help(
                Group::Texts,
                "text[, form]",
                "the text in a normal form of Unicode: NFC, NFD, NFKC, NFKD",
            )
            .example("NORMALIZE('ﬁve', NFKC)", "five")
            .scalar(&[signature(&[String, String], String, &NORMALIZE).optional(1)])
            .shown_as(&["(STRING[, form]) -> STRING"])
            .bound_by(Binding::Text),
        spanner("NORMALIZE_AND_CASEFOLD")
            .help(Group::Texts, "text[, form]", "as NORMALIZE, for comparisons without case")
            .example("NORMALIZE_AND_CASEFOLD('Straße')", "strasse")
            .scalar(&[signature(&[String, String], String, &NORMALIZE_AND_CASEFOLD).optional(1)])
            .shown_as(&["(STRING[, form]) -> STRING"])
            .bound_by(Binding::Text),
    ]
};

/// `NORMALIZE(text [, form])`. The form is a STRING, and NFC by default.
pub static NORMALIZE: Function =
    Function::new("NORMALIZE", |_, of| Ok(Datum::from(&*normal(of[0].text()?, &mode(of)?)?)));

/// `NORMALIZE_AND_CASEFOLD(text [, form])`.
pub static NORMALIZE_AND_CASEFOLD: Function = Function::new("NORMALIZE_AND_CASEFOLD", |_, of| {
    let mode = mode(of)?;
    let folded: String = normal(of[0].text()?, &mode)?.chars().flat_map(folded).collect();
    Ok(Datum::from(&*normal(&folded, &mode)?))
});

fn mode(of: &[Datum]) -> Result<String> {
    Ok(of.get(1).map_or(Ok("NFC"), Datum::text)?.to_uppercase())
}

/// Converts a string to the normalisation form `mode`.
fn normal<'t>(of: &'t str, mode: &str) -> Result<Cow<'t, str>> {
    Ok(match mode {
        "NFC" => ComposingNormalizerBorrowed::new_nfc().normalize(of),
        "NFKC" => ComposingNormalizerBorrowed::new_nfkc().normalize(of),
        "NFD" => DecomposingNormalizerBorrowed::new_nfd().normalize(of),
        "NFKD" => DecomposingNormalizerBorrowed::new_nfkd().normalize(of),
        _ => {
            let error = out_of_range(format!("NORMALIZE does not accept the form {mode}"));
            return Err(error.with_hint("use NFC, NFKC, NFD or NFKD"));
        }
    })
}

/// Returns the case folding of a character, as Unicode's `CaseFolding.txt` defines it with the
/// statuses C and F.
fn folded(char: char) -> Vec<char> {
    match char {
        'ı' => vec![char],
        // Unicode folds Cherokee letters to upper case, because the lower case ones were added
        // later.
        '\u{13a0}'..='\u{13fd}' | '\u{ab70}'..='\u{abbf}' => char.to_uppercase().collect(),
        // Convert to upper case and back, so that `ς` becomes `σ`, and `ß` becomes `ss`.
        _ => {
            let upper = char.to_lowercase().flat_map(char::to_uppercase);
            upper.flat_map(char::to_lowercase).collect()
        }
    }
}

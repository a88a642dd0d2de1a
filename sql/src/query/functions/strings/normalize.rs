//! `NORMALIZE` and `NORMALIZE_AND_CASEFOLD`: Unicode normalisation, which maps equivalent strings
//! to the same code points.

use crate::query::functions::by_value::{Function, misuse, udf};
use crate::query::functions::forms::{out_of_range, text};
use datafusion::logical_expr::ScalarUDF;
use icu_normalizer::{ComposingNormalizerBorrowed, DecomposingNormalizerBorrowed};
use std::borrow::Cow;
use std::sync::Arc;
use tables::internal::Result;
use tables::{Type, Value};

/// Looks up one of this module's functions by name.
pub(super) fn function(name: &str) -> Option<Arc<ScalarUDF>> {
    match name {
        "normalize" => Some(udf(name, Normalization { folds_case: false })),
        "normalize_and_casefold" => Some(udf(name, Normalization { folds_case: true })),
        _ => None,
    }
}

struct Normalization {
    folds_case: bool,
}

impl Function for Normalization {
    fn result(&self, of: &[Option<Type>]) -> Result<Type> {
        let is_text = |of: &Option<Type>| matches!(of, None | Some(Type::String(_)));
        let name = if self.folds_case { "NORMALIZE_AND_CASEFOLD" } else { "NORMALIZE" };
        if matches!(of.len(), 1 | 2) && of.iter().all(is_text) {
            Ok(Type::String(None))
        } else {
            Err(misuse(name, of))
        }
    }

    fn value(&self, of: Vec<Value>) -> Result<Value> {
        let mode = of.get(1).map_or(Ok("NFC"), text)?.to_uppercase();
        let text = normal(text(&of[0])?, &mode)?;
        if !self.folds_case {
            return Ok(text.into_owned().into());
        }
        let folded: String = text.chars().flat_map(folded).collect();
        Ok(normal(&folded, &mode)?.into_owned().into())
    }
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

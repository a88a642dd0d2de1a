//! Cuts a text into words, and folds them. Stored tokens depend on this, so it must not change.

use icu_normalizer::{ComposingNormalizerBorrowed, DecomposingNormalizerBorrowed};
use std::ops::{Range, RangeInclusive};
use unicode_segmentation::UnicodeSegmentation;

/// The block of the combining marks that Latin, Greek and Cyrillic letters use.
const DIACRITICS: RangeInclusive<char> = '\u{300}'..='\u{36f}';

/// The bytes of each word. Words end where Unicode says, and also at punctuation, as in `don't`.
pub(super) fn places(text: &str) -> impl Iterator<Item = Range<usize>> {
    text.unicode_word_indices().flat_map(|(start, word)| {
        let parts = word.split(|char: char| char.is_ascii_punctuation() || char == '’');
        parts.filter(|part| !part.is_empty()).map(move |part| {
            let at = start + (part.as_ptr().addr() - word.as_ptr().addr());
            at..at + part.len()
        })
    })
}

/// The form in which words are compared. With `is_plain`, letters lose their diacritics.
pub(super) fn folded(word: &str, is_plain: bool) -> String {
    if word.is_ascii() {
        return word.to_ascii_lowercase();
    }
    let parts = DecomposingNormalizerBorrowed::new_nfkd().normalize_iter(word.chars());
    let kept = parts.filter(|char| !(is_plain && DIACRITICS.contains(char)));
    // The way through upper case unites `ß` with `ss`, and both forms of sigma.
    let lower = kept.flat_map(char::to_uppercase).flat_map(char::to_lowercase);
    ComposingNormalizerBorrowed::new_nfc().normalize_iter(lower).collect()
}

/// The folded words of a text.
pub(super) fn words(text: &str, is_plain: bool) -> Vec<String> {
    places(text).map(|place| folded(&text[place], is_plain)).collect()
}

/// Replaces each tag of an HTML text by a space, and resolves the usual entities.
pub(super) fn without_markup(html: &str) -> String {
    let mut parts = html.split('<');
    let mut text = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        text.push(' ');
        text.push_str(part.split_once('>').map_or(part, |(_, rest)| rest));
    }
    let entities =
        [("&lt;", "<"), ("&gt;", ">"), ("&quot;", "\""), ("&nbsp;", " "), ("&amp;", "&")];
    entities.iter().fold(text, |text, (entity, meant)| text.replace(entity, meant))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_tokens_of_stored_rows_stay_the_same() {
        let text = "Don't e-mail foo_bar 3.14, Straße ÉCOLE ﬁn ΟΔΟΣ 東京タワー";
        assert_eq!(
            words(text, false).join(" "),
            "don t e mail foo bar 3 14 strasse école fin οδοσ 東 京 タワー"
        );
        assert_eq!(words("École", true), ["ecole"]);
        assert_eq!(words(&without_markup("<p class='x'>tea&amp;cake</p>"), false), ["tea", "cake"]);
    }
}

//! The stored form of a `TOKENLIST`, and the terms under which a search index lists it.
//!
//! `scalar` makes tokens from text, and matches queries against them. The index only narrows a
//! search down: each row that it names is matched again.

use crate::error::{Error, Result};
use proto::codec;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// A longer term is cut. This keeps the key of an entry short.
const TERM_BYTES_MAX: usize = 200;
/// The term of every list. A query that requires no word is answered from it.
pub const ANY: &str = "";

/// The function that has made a list.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Tokenizer {
    /// `TOKEN`, `TOKENIZE_BOOL`, `TOKENIZE_NUMBER` or `TOKENIZE_JSON`. Comparisons read the source
    /// column, so the list has no words.
    Exact,
    /// `TOKENIZE_FULLTEXT`, and whether letters have lost their diacritics.
    Words(bool),
    /// `TOKENIZE_SUBSTRING`.
    Substrings(Grams),
    /// `TOKENIZE_NGRAMS`, for which a whole text is one word.
    Grams(Grams),
}

/// How words are cut into n-grams.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Grams {
    /// The fewest characters of an n-gram.
    pub least: u8,
    /// The most characters.
    pub most: u8,
    /// Whether letters have lost their diacritics.
    pub is_plain: bool,
}

/// A value of the type `TOKENLIST`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TokenList {
    /// The function that has made it.
    pub tokenizer: Tokenizer,
    /// The words of each source text, in their order. A phrase does not span two texts.
    pub texts: Vec<Vec<String>>,
}

impl TokenList {
    /// The stored bytes.
    pub fn encode(&self) -> Vec<u8> {
        codec::encode(self)
    }

    /// The inverse of [`encode`](Self::encode).
    ///
    /// # Errors
    /// The bytes are no list.
    pub fn decode(bytes: &[u8]) -> Result<TokenList> {
        codec::decode(bytes).map_err(|_| Error::type_error("the value is not a TOKENLIST"))
    }

    /// All words.
    pub fn words(&self) -> impl Iterator<Item = &str> {
        self.texts.iter().flatten().map(String::as_str)
    }

    /// The terms under which an index lists the row.
    pub fn terms(&self) -> BTreeSet<&str> {
        let terms: BTreeSet<&str> = match self.tokenizer {
            Tokenizer::Exact => return BTreeSet::new(),
            Tokenizer::Words(_) => self.words().collect(),
            Tokenizer::Substrings(sizes) | Tokenizer::Grams(sizes) => {
                self.words().flat_map(|word| sizes.of(word)).collect()
            }
        };
        terms.into_iter().map(cut).chain([ANY]).collect()
    }
}

impl Grams {
    /// The n-grams of a word, of all sizes.
    pub fn of(self, word: &str) -> impl Iterator<Item = &str> {
        (self.least..=self.most).flat_map(move |size| grams(word, size.into()))
    }
}

/// The runs of `size` characters in a word.
pub fn grams(word: &str, size: usize) -> impl Iterator<Item = &str> {
    let starts = || word.char_indices().map(|(at, _)| at).chain([word.len()]);
    starts().zip(starts().skip(size)).map(|(start, end)| &word[start..end])
}

fn cut(term: &str) -> &str {
    &term[..term.floor_char_boundary(TERM_BYTES_MAX)]
}

/// The first key part of the entries for a term in the column with this id.
pub fn key_of(column: u32, term: &str) -> Vec<u8> {
    [format!("{column}:").as_bytes(), cut(term).as_bytes()].concat()
}

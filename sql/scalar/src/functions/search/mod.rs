//! Full-text search. A `TOKENLIST` is BYTES that hold a [`TokenList`].
//!
//! The binder passes every optional argument. The last argument of a function in [`SEARCHES`] is a
//! call of [`TERMS`], or NULL. The planner reads a search index by it, and the function ignores it.

mod query;
mod snippet;
mod words;

use super::out_of_range;
use crate::declarations::Declaration;
use crate::{Datum, Function};
use query::Query;
use std::collections::BTreeSet;
use tables::Error;
use tables::Result;
use tables::search::{ANY as ANY_TERM, Grams, TokenList, Tokenizer, grams, key_of as term_key};
use words::{folded, without_markup, words};

pub(crate) static DECLARATIONS: &[Declaration] = {
    use crate::declarations::prelude::*;
    &[
        spanner("SCORE")
            .unlisted("tokens, query", "how well the words match the query")
            .bound_by(Binding::Search),
        spanner("SCORE_NGRAMS")
            .unlisted("tokens, query", "the share of common trigrams")
            .bound_by(Binding::Search),
        spanner("SEARCH")
            .unlisted("tokens, query", "whether the words match the query")
            .bound_by(Binding::Search),
        spanner("SEARCH_NGRAMS")
            .unlisted("tokens, query", "whether the n-grams resemble the query")
            .bound_by(Binding::Search),
        spanner("SEARCH_SUBSTRING")
            .unlisted("tokens, query", "whether each word is part of a word")
            .bound_by(Binding::Search),
        spanner("SNIPPET")
            .unlisted("text, query", "the parts that match, as JSON")
            .bound_by(Binding::Search),
        spanner("TOKEN").unlisted("value", "the value as one token").bound_by(Binding::Search),
        spanner("TOKENIZE_BOOL").unlisted("value", "the token of a BOOL").bound_by(Binding::Search),
        spanner("TOKENIZE_FULLTEXT")
            .unlisted("text", "the words, for SEARCH")
            .bound_by(Binding::Search),
        spanner("TOKENIZE_JSON")
            .unlisted("json", "the tokens of a JSON value")
            .bound_by(Binding::Search),
        spanner("TOKENIZE_NGRAMS")
            .unlisted("text", "the n-grams, for SEARCH_NGRAMS")
            .bound_by(Binding::Search),
        spanner("TOKENIZE_NUMBER")
            .unlisted("number", "the tokens of a number")
            .bound_by(Binding::Search),
        spanner("TOKENIZE_SUBSTRING")
            .unlisted("text", "the n-grams, for SEARCH_SUBSTRING")
            .bound_by(Binding::Search),
        spanner("TOKENLIST_CONCAT")
            .unlisted("array", "the tokens of all lists")
            .bound_by(Binding::Search),
    ]
};

/// The longest query. Each row is compared with all its words.
const QUERY_BYTES_MAX: usize = 64 << 10;
/// The size of the n-grams that `SCORE_NGRAMS` compares.
const TRIGRAM: usize = 3;

/// The conditions that a search index can answer.
pub static SEARCHES: [&Function; 3] = [&SEARCH, &SEARCH_SUBSTRING, &SEARCH_NGRAMS];

/// `(text or array, empty list with the tokenizer, content type)`.
pub static TOKENIZE: Function = Function::new("TOKENIZE", |_, of| {
    let mut list = list(&of[1])?;
    if list.tokenizer != Tokenizer::Exact {
        let texts = of[0].parts().unwrap_or(&of[..1]).iter().filter(|text| !text.is_null());
        for text in texts {
            let (text, is_plain) = (content(text, &of[2])?, is_plain(list.tokenizer));
            let is_whole = matches!(list.tokenizer, Tokenizer::Grams(_));
            list.texts.push(if is_whole {
                vec![folded(&text, is_plain)]
            } else {
                words(&text, is_plain)
            });
        }
    }
    Ok(list.encode().into())
});

/// `TOKENLIST_CONCAT(array)`.
pub static TOKENLIST_CONCAT: Function = Function::new("TOKENLIST_CONCAT", |_, of| {
    let mut lists = of[0].parts()?.iter().filter(|list| !list.is_null()).map(list);
    let Some(mut all) = lists.next().transpose()? else { return Ok(Datum::Null) };
    for more in lists {
        let more = more?;
        if more.tokenizer != all.tokenizer {
            return Err(out_of_range(
                "TOKENLIST_CONCAT needs lists of one tokenizer, with the same options",
            ));
        }
        all.texts.extend(more.texts);
    }
    Ok(all.encode().into())
});

/// `(list, query, dialect, terms)`.
pub static SEARCH: Function = Function::new("SEARCH", |_, of| {
    matching(of, |list, text| Ok(query("SEARCH", list, text, &of[2])?.matches(list)))
})
.taking_null();

/// `(list, query, relative search type, terms)`.
pub static SEARCH_SUBSTRING: Function = Function::new("SEARCH_SUBSTRING", |_, of| {
    matching(of, |list, text| has_substrings(list, text, of[2].text().unwrap_or_default()))
})
.taking_null();

/// `(list, query, fewest n-grams, their least share in percent, terms)`.
pub static SEARCH_NGRAMS: Function = Function::new("SEARCH_NGRAMS", |_, of| {
    matching(of, |list, text| {
        let sizes = sizes("SEARCH_NGRAMS", list)?;
        let asked = words(text, sizes.is_plain);
        let asked: BTreeSet<&str> = asked.iter().flat_map(|word| sizes.of(word)).collect();
        let shared = asked.intersection(&list.terms()).count();
        let share = 100.0 * shared as f64 / asked.len().max(1) as f64;
        Ok(shared as i64 >= of[2].int().unwrap_or(2).max(1)
            && share >= of[3].float().unwrap_or(0.0))
    })
})
.taking_null();

/// `(id of the column, name of the search, empty list with the column's tokenizer, query, dialect)`.
/// Returns choices of first key parts, separated by NULL. A search index lists each matching row under
/// one part of each choice. Those that are likely to be rare come first.
pub static TERMS: Function = Function::new("TERMS", |_, of| {
    let column = u32::try_from(of[0].int()?).map_err(|_| super::unchecked())?;
    let (name, list, text) = (of[1].text()?, list(&of[2])?, checked(&of[3])?);
    let keys = |choices: Vec<Vec<&str>>| {
        let keys =
            |terms: Vec<&str>| terms.iter().map(|term| term_key(column, term).into()).collect();
        let choices: Vec<Vec<Datum>> = choices.into_iter().map(keys).collect();
        Datum::from(choices.join(&Datum::Null))
    };
    if name == SEARCH.name {
        return Ok(keys(query(name, &list, text, &of[4])?.choices()));
    }
    let sizes = sizes(name, &list)?;
    let asked = words(text, sizes.is_plain);
    let mut all: Vec<&str> = asked.iter().flat_map(|word| sizes.of(word)).collect();
    if name == SEARCH_NGRAMS.name {
        return Ok(keys(vec![all]));
    }
    if all.is_empty() && !asked.is_empty() {
        // An index has no terms for words below the least size, so each row must be matched.
        all.push(ANY_TERM);
    }
    let longest = all.iter().map(|gram| gram.chars().count()).max();
    all.retain(|gram| Some(gram.chars().count()) == longest);
    Ok(keys(all.into_iter().map(|gram| vec![gram]).collect()))
});

/// `(list, query, dialect)`. Counts the words of the list that the query asks for.
pub static SCORE: Function = Function::new("SCORE", |_, of| {
    if of[..2].iter().any(Datum::is_null) {
        return Ok(0.0.into());
    }
    let list = list(&of[0])?;
    let query = query("SCORE", &list, checked(&of[1])?, &of[2])?;
    let asked: BTreeSet<&str> = query.words().collect();
    Ok((list.words().filter(|word| asked.contains(word)).count() as f64).into())
})
.taking_null();

/// `(list, query)`. The trigrams that both have, divided by those that either has.
pub static SCORE_NGRAMS: Function = Function::new("SCORE_NGRAMS", |_, of| {
    if of.iter().any(Datum::is_null) {
        return Ok(0.0.into());
    }
    let list = list(&of[0])?;
    let asked = words(checked(&of[1])?, sizes("SCORE_NGRAMS", &list)?.is_plain);
    let asked: BTreeSet<&str> = asked.iter().flat_map(|word| grams(word, TRIGRAM)).collect();
    let own: BTreeSet<&str> = list.words().flat_map(|word| grams(word, TRIGRAM)).collect();
    Ok((asked.intersection(&own).count() as f64 / asked.union(&own).count().max(1) as f64).into())
})
.taking_null();

/// `(text, query, width, count, content type)`.
pub static SNIPPET: Function = Function::new("SNIPPET", |_, of| {
    let positive = |number: &Datum| {
        let number = usize::try_from(number.int()?).ok().filter(|number| *number > 0);
        number.ok_or_else(|| out_of_range("max_snippet_width and max_snippets must be positive"))
    };
    let query = Query::parse(checked(&of[1])?, "rquery", false)?;
    let text = content(&of[0], &of[4])?;
    let found =
        snippet::snippets(&text, &query.words().collect(), positive(&of[2])?, positive(&of[3])?);
    Ok(Datum::Json(found.into()))
});

fn list(value: &Datum) -> Result<TokenList> {
    TokenList::decode(value.bytes()?)
}

fn checked(query: &Datum) -> Result<&str> {
    let text = query.text()?;
    if text.len() > QUERY_BYTES_MAX {
        return Err(out_of_range(format!(
            "a search query can have at most {QUERY_BYTES_MAX} bytes"
        )));
    }
    Ok(text)
}

/// Decides a search. It is NULL if the list or the query is.
fn matching(of: &[Datum], decide: impl Fn(&TokenList, &str) -> Result<bool>) -> Result<Datum> {
    if of[..2].iter().any(Datum::is_null) {
        return Ok(Datum::Null);
    }
    decide(&list(&of[0])?, checked(&of[1])?).map(Datum::from)
}

fn content(text: &Datum, content_type: &Datum) -> Result<String> {
    match content_type.text()? {
        "text/plain" => Ok(text.text()?.to_owned()),
        "text/html" => Ok(without_markup(text.text()?)),
        other => Err(out_of_range(format!("unknown content_type `{other}`"))
            .with_hint("write text/plain or text/html")),
    }
}

fn is_plain(tokenizer: Tokenizer) -> bool {
    match tokenizer {
        Tokenizer::Exact => false,
        Tokenizer::Words(is_plain) => is_plain,
        Tokenizer::Substrings(sizes) | Tokenizer::Grams(sizes) => sizes.is_plain,
    }
}

fn query(function: &str, list: &TokenList, text: &str, dialect: &Datum) -> Result<Query> {
    let Tokenizer::Words(is_plain) = list.tokenizer else {
        return Err(other_list(function, "TOKENIZE_FULLTEXT"));
    };
    Query::parse(text, dialect.text().unwrap_or("rquery"), is_plain)
}

fn sizes(function: &str, list: &TokenList) -> Result<Grams> {
    match list.tokenizer {
        Tokenizer::Substrings(sizes) => Ok(sizes),
        Tokenizer::Grams(sizes) if function != SEARCH_SUBSTRING.name => Ok(sizes),
        _ => Err(other_list(function, "TOKENIZE_SUBSTRING")),
    }
}

fn other_list(function: &str, tokenizer: &str) -> Error {
    Error::type_error(format!("{function} needs a TOKENLIST from {tokenizer}"))
}

/// Whether each word of the query is part of a word in the list. `place` may say where. A word that
/// is shorter than all n-grams must be a whole word of the list.
fn has_substrings(list: &TokenList, query: &str, place: &str) -> Result<bool> {
    let sizes = sizes("SEARCH_SUBSTRING", list)?;
    let asked = words(query, sizes.is_plain);
    let in_words = |has: fn(&str, &str) -> bool| {
        asked.iter().all(|part| list.words().any(|word| has(word, part)))
    };
    let phrase = asked.join(" ");
    let in_texts =
        |has: fn(&str, &str) -> bool| list.texts.iter().any(|text| has(&text.join(" "), &phrase));
    let is_found = match &place.to_lowercase()[..] {
        "" => in_words(|word, part| word.contains(part)),
        "word_prefix" => in_words(|word, part| word.starts_with(part)),
        "word_suffix" => in_words(|word, part| word.ends_with(part)),
        "phrase" => in_texts(|text, part| text.contains(part)),
        "value_prefix" => in_texts(|text, part| text.starts_with(part)),
        "value_suffix" => in_texts(|text, part| text.ends_with(part)),
        _ => {
            let hint = "write phrase, word_prefix, word_suffix, value_prefix or value_suffix";
            return Err(
                out_of_range(format!("unknown relative_search_type `{place}`")).with_hint(hint)
            );
        }
    };
    let has_token =
        |part: &String| sizes.of(part).next().is_some() || list.words().any(|word| word == part);
    Ok(is_found && !asked.is_empty() && asked.iter().all(has_token))
}

//! Typed array literals, such as `ARRAY<INT64>[1, 2]`.
//!
//! `sqlparser` parses them as comparisons, so this module rewrites their tokens to
//! `CAST([1, 2] AS ARRAY<INT64>)`.

use sqlparser::keywords::Keyword;
use sqlparser::tokenizer::{Token, TokenWithSpan, Word};

/// Rewrites every typed array literal as a `CAST`.
pub(super) fn typed(tokens: Vec<TokenWithSpan>) -> Vec<TokenWithSpan> {
    let mut tokens = tokens;
    // Rewrite the last literal first, because the elements of an array can contain typed arrays.
    for start in (0..tokens.len()).rev() {
        let Some((first, last)) = literal(&tokens, start) else { continue };
        let span = tokens[start].span;
        let with_span = |token| TokenWithSpan { token, span };
        let word = |text: &str, keyword| {
            with_span(Token::Word(Word { value: text.into(), quote_style: None, keyword }))
        };
        let data_type: Vec<TokenWithSpan> = tokens[start..first].to_vec();
        let mut cast = vec![word("CAST", Keyword::CAST), with_span(Token::LParen)];
        cast.extend_from_slice(&tokens[first..=last]);
        cast.push(word("AS", Keyword::AS));
        cast.extend(data_type);
        cast.push(with_span(Token::RParen));
        tokens.splice(start..=last, cast);
    }
    tokens
}

/// Returns the token positions of the brackets around the elements, if a typed array begins at
/// `start`.
fn literal(tokens: &[TokenWithSpan], start: usize) -> Option<(usize, usize)> {
    let is_array =
        matches!(&tokens[start].token, Token::Word(word) if word.keyword == Keyword::ARRAY);
    if !is_array {
        return None;
    }
    let rest = tokens.iter().enumerate().skip(start + 1);
    let mut rest = rest.filter(|(_, token)| !matches!(token.token, Token::Whitespace(_)));
    if rest.next()?.1.token != Token::Lt {
        return None;
    }
    let mut depth = 1;
    while depth > 0 {
        depth += match rest.next()?.1.token {
            Token::Lt => 1,
            Token::Gt => -1,
            Token::ShiftRight => -2,
            Token::Word(_) | Token::Number(..) | Token::LParen | Token::RParen | Token::Comma => 0,
            _ => return None, // a comparison
        };
    }
    let (first, bracket) = rest.next()?;
    let mut last = first;
    let mut depth = i32::from(bracket.token == Token::LBracket);
    if depth == 0 {
        return None;
    }
    while depth > 0 {
        let (index, token) = rest.next()?;
        last = index;
        depth += match token.token {
            Token::LBracket => 1,
            Token::RBracket => -1,
            _ => 0,
        };
    }
    Some((first, last))
}

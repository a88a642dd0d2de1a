//! GoogleSQL syntax that `sqlparser` cannot parse. This module replaces it with equivalent tokens.
//!
//! | written | read |
//! |---|---|
//! | `SAFE.SUBSTR(s, 1)` | `SUBSTR` as a name, and not as the start of a special expression |
//! | `FROM t, t.tags AS tag WITH OFFSET` | `FROM t, UNNEST(t.tags) AS tag WITH OFFSET` |
//! | `TABLESAMPLE RESERVOIR (9 ROWS)` | `TABLESAMPLE (9 ROWS)` |
//! | `ARRAY_AGG(x HAVING MAX y LIMIT 1)` | `ARRAY_AGG(x LIMIT 1 HAVING MAX y)` |
//! | `ARRAY_AGG(f(x) IGNORE NULLS)` | `ARRAY_AGG((f(x)) IGNORE NULLS)` |
//! | `a JOIN b JOIN c ON x ON y` | `a JOIN (b JOIN c ON x) ON y` |
//! | `WITH(a AS 1, a)` | `WITH` as a name, and not as the start of a query |
//! | `SELECT top FROM t sample` | `top` and `sample` as names, because GoogleSQL does not reserve them |

use super::variables;
use sqlparser::keywords::Keyword;
use sqlparser::tokenizer::{Token, TokenWithSpan, Word};

/// Rewrites the tokens wherever a statement uses GoogleSQL syntax that `sqlparser` cannot parse.
pub(super) fn respelled(mut tokens: Vec<TokenWithSpan>) -> Vec<TokenWithSpan> {
    remove_join_methods(&mut tokens);
    mark_names(&mut tokens);
    move_having(&mut tokens);
    enclose_arguments(&mut tokens);
    nest_joins(&mut tokens);
    let mut tokens = super::pipes::respelled(tokens);
    let is_candidate = |token: &TokenWithSpan| {
        ["SAFE", "OFFSET", "RESERVOIR"].into_iter().any(|word| is(&token.token, word))
    };
    if !tokens.iter().any(is_candidate) {
        return tokens;
    }
    // Work backwards from the last token, so that a change does not shift the positions that are
    // still to be visited.
    let places: Vec<usize> = (0..tokens.len()).filter(|index| !is_blank(&tokens[*index])).collect();
    let mut at = places.len();
    while at > 2 {
        at -= 1;
        let [second, first, this] = [2, 1, 0].map(|back| places[at - back]);
        if is(&tokens[second].token, "SAFE") && tokens[first].token == Token::Period {
            if let Token::Word(word) = &mut tokens[this].token {
                word.keyword = Keyword::NoKeyword;
            }
        } else if is(&tokens[first].token, "TABLESAMPLE") && is(&tokens[this].token, "RESERVOIR") {
            tokens.remove(this);
        } else if is(&tokens[first].token, "WITH") && is(&tokens[this].token, "OFFSET") {
            name_offset(&mut tokens, this);
            if let Some(path) = Path::before(&tokens, &places[..at - 1]) {
                at = path.start;
                path.unnest(&mut tokens, &places);
            }
        }
    }
    tokens
}

/// Inserts the default alias after the `OFFSET` at `index` if a join keyword follows. Otherwise
/// `sqlparser` would mistake that keyword for the alias.
fn name_offset(tokens: &mut Vec<TokenWithSpan>, index: usize) {
    use Keyword as K;
    let next = tokens[index + 1..].iter().find(|token| !is_blank(token));
    let next = next.map_or(K::NoKeyword, |next| keyword_of(&next.token));
    if [K::ON, K::USING, K::JOIN, K::INNER, K::CROSS, K::LEFT, K::RIGHT, K::FULL].contains(&next) {
        let span = tokens[index].span;
        let word = |text: &str, keyword| {
            let token = Token::Word(Word { value: text.to_owned(), quote_style: None, keyword });
            TokenWithSpan { token, span }
        };
        tokens.splice(index + 1..index + 1, [word("AS", K::AS), word("offset", K::NoKeyword)]);
    }
}

/// What [`move_having`] has found between a pair of parentheses.
#[derive(Default)]
struct Clauses {
    is_query: bool,
    having: Option<usize>,
    /// The first `ORDER` or `LIMIT` after `HAVING`.
    later: Option<usize>,
}

/// Moves the `HAVING` clause of an aggregate behind its `ORDER BY` and `LIMIT`.
fn move_having(tokens: &mut [TokenWithSpan]) {
    let mut open: Vec<Clauses> = Vec::new();
    for index in 0..tokens.len() {
        let token = &tokens[index].token;
        match (token, keyword_of(token), open.last_mut()) {
            (Token::LParen, ..) => open.push(Clauses::default()),
            (Token::RParen, ..) => {
                // The parser refuses deeper calls, and each level would move the tokens again.
                if let Some(Clauses { is_query: false, having: Some(start), later: Some(end) }) =
                    open.pop()
                    && open.len() < super::NESTING_MAX
                {
                    tokens[start..index].rotate_left(end - start);
                }
            }
            (_, Keyword::SELECT, Some(own)) => own.is_query = true,
            (_, Keyword::HAVING, Some(own)) => own.having = own.having.or(Some(index)),
            (_, Keyword::ORDER | Keyword::LIMIT, Some(own)) if own.having.is_some() => {
                own.later = own.later.or(Some(index));
            }
            _ => {}
        }
    }
}

/// The functions that can have `IGNORE NULLS` or `RESPECT NULLS`, with one argument and with two.
const TREAT_NULLS: [[&str; 3]; 2] = [
    ["ARRAY_AGG", "FIRST_VALUE", "LAST_VALUE"],
    ["NTH_VALUE", "PERCENTILE_CONT", "PERCENTILE_DISC"],
];

/// Encloses an argument that ends in a call, if `IGNORE NULLS` or `RESPECT NULLS` follows it.
/// `sqlparser` would give the clause to that inner call.
fn enclose_arguments(tokens: &mut Vec<TokenWithSpan>) {
    use Keyword as K;
    if !tokens.iter().any(|token| keyword_of(&token.token) == K::NULLS) {
        return;
    }
    let places: Vec<usize> = (0..tokens.len()).filter(|place| !is_blank(&tokens[*place])).collect();
    let token = |at: usize| places.get(at).map_or(&Token::EOF, |place| &tokens[*place].token);
    let keyword = |at: usize| keyword_of(token(at));
    let follows = |at: usize, names: &[&str]| names.iter().any(|name| is(token(at - 1), name));
    // Each open bracket, and the start of the present argument if the call can have the clause.
    let (mut open, mut added) = (Vec::<(usize, Option<usize>)>::new(), Vec::new());
    for at in 1..places.len() {
        match token(at) {
            Token::LParen | Token::LBracket | Token::LBrace => {
                let has_clause = follows(at, TREAT_NULLS.as_flattened());
                let start = at + 1 + usize::from(keyword(at + 1) == K::DISTINCT);
                open.push((at, has_clause.then_some(start)));
            }
            // In the only argument, a comma is part of a type such as `STRUCT<a INT64, b INT64>`.
            Token::Comma
                if let Some((bracket, Some(start))) = open.last_mut()
                    && follows(*bracket, &TREAT_NULLS[1]) =>
            {
                *start = at + 1
            }
            Token::RParen | Token::RBracket | Token::RBrace => {
                if let Some((bracket, _)) = open.pop()
                    && let Some(&(_, Some(start))) = open.last()
                    && bracket != start
                    && matches!(keyword(at + 1), K::IGNORE | K::RESPECT)
                    && keyword(at + 2) == K::NULLS
                    && keyword(at + 3) != K::OVER
                {
                    added.extend([(places[start], Token::LParen), (places[at + 1], Token::RParen)]);
                }
            }
            _ => {}
        }
    }
    insert(tokens, added);
}

/// What [`nest_joins`] has found between a pair of parentheses.
#[derive(Default)]
struct Joins {
    /// The place of each `JOIN` that has no condition yet.
    open: Vec<usize>,
    /// The place of the last `JOIN`.
    last: usize,
    /// Whether the next `JOIN` takes no condition.
    is_bare: bool,
}

/// Adds the parentheses in `a JOIN (b JOIN c ON x) ON y`. GoogleSQL lets a query omit them.
fn nest_joins(tokens: &mut Vec<TokenWithSpan>) {
    use Keyword as K;
    let (mut own, mut outer, mut added) = (Joins::default(), Vec::new(), Vec::new());
    for (index, token) in tokens.iter().enumerate() {
        let next = || tokens[index + 1..].iter().find(|next| !is_blank(next));
        match (&token.token, keyword_of(&token.token)) {
            (Token::LParen, _) => outer.push(std::mem::take(&mut own)),
            (Token::RParen, _) => own = outer.pop().unwrap_or_default(),
            (_, K::SELECT | K::WHERE) | (Token::VerticalBarRightAngleBracket, _) => {
                own = Joins::default()
            }
            (_, K::CROSS | K::NATURAL) => own.is_bare = true,
            (_, K::JOIN) => {
                own.open.extend((!std::mem::take(&mut own.is_bare)).then_some(index));
                own.last = index;
            }
            (_, K::ON) if next().is_some_and(|next| is(&next.token, "CONFLICT")) => {
                own.open.clear()
            }
            (_, K::ON | K::USING) => {
                if let Some(join) = own.open.pop().filter(|join| *join != own.last) {
                    added.extend([(join + 1, Token::LParen), (index, Token::RParen)]);
                }
            }
            _ => {}
        }
    }
    insert(tokens, added);
}

/// Inserts each token before the one that is at its place now.
fn insert(tokens: &mut Vec<TokenWithSpan>, mut added: Vec<(usize, Token)>) {
    if added.is_empty() {
        return;
    }
    added.sort_by_key(|(index, _)| *index);
    let mut added = added.into_iter().peekable();
    for (index, next) in std::mem::take(tokens).into_iter().enumerate() {
        let before = added.next_if(|(place, _)| *place == index);
        tokens.extend(before.map(|(_, token)| TokenWithSpan { token, span: next.span }));
        tokens.push(next);
    }
}

/// Removes `HASH` before `JOIN`, unless it is a table or column name.
fn remove_join_methods(tokens: &mut Vec<TokenWithSpan>) {
    use Keyword as K;
    if !tokens.iter().any(|token| is(&token.token, "HASH")) {
        return;
    }
    let places: Vec<usize> = (0..tokens.len()).filter(|place| !is_blank(&tokens[*place])).collect();
    let mut methods = Vec::new();
    for three in places.windows(3) {
        let [before, this, next] = [0, 1, 2].map(|at| &tokens[three[at]].token);
        if !is(this, "HASH") {
            continue;
        }
        let needs_name = match before {
            Token::Word(word) => {
                matches!(
                    word.keyword,
                    K::AS | K::FROM | K::JOIN | K::ON | K::AND | K::OR | K::NOT | K::LIKE
                )
            }
            Token::RParen | Token::RBracket | Token::RBrace => false,
            Token::Number(..) | Token::SingleQuotedString(_) | Token::Placeholder(_) => false,
            _ => true,
        };
        if *next == Token::Period {
            return; // `hash` is a table name
        }
        if is(next, "JOIN") && !needs_name {
            methods.push(three[1]);
        }
    }
    for place in methods.into_iter().rev() {
        tokens.remove(place);
    }
}

/// Turns `sqlparser` keywords into plain words where GoogleSQL treats them as names.
fn mark_names(tokens: &mut [TokenWithSpan]) {
    let (mut before, qualifiers): (Option<usize>, _) = (None, join_words_as_tables(tokens));
    for index in 0..tokens.len() {
        if is_blank(&tokens[index]) {
            continue;
        }
        let keyword = keyword_of(&tokens[index].token);
        if keyword != Keyword::NoKeyword
            && !before
                .is_some_and(|at| is_kind_of_join(&tokens[at].token, &tokens[index..], &qualifiers))
            && (before.is_some_and(|at| {
                stands_for_name(keyword, &tokens[at].token, &tokens[index + 1..])
            }) || keyword == Keyword::WITH && variables::follow(&tokens[index + 1..]))
            && let Token::Word(word) = &mut tokens[index].token
        {
            word.keyword = Keyword::NoKeyword;
        }
        before = Some(index);
    }
}

/// The words of other databases that stand before `JOIN`, and that GoogleSQL takes for an alias.
const JOIN_WORDS: [Keyword; 3] = [Keyword::ANTI, Keyword::SEMI, Keyword::ASOF];

/// Those of [`JOIN_WORDS`] that must be aliases before `JOIN`. Such a word qualifies a name, as in
/// `anti.id`, and the statement declares it nowhere else.
fn join_words_as_tables(tokens: &[TokenWithSpan]) -> Vec<Keyword> {
    let (mut qualifiers, mut declared) = (Vec::new(), Vec::new());
    for (index, word) in tokens.iter().map(|own| keyword_of(&own.token)).enumerate() {
        if !JOIN_WORDS.contains(&word) {
            continue;
        }
        let found = match tokens[index + 1..].iter().find(|next| !is_blank(next)) {
            Some(next) if is(&next.token, "JOIN") => continue,
            Some(next) if next.token == Token::Period => &mut qualifiers,
            _ => &mut declared,
        };
        if !found.contains(&word) {
            found.push(word);
        }
    }
    qualifiers.retain(|word| !declared.contains(word));
    qualifiers
}

/// Whether the first of `rest` says how a table is joined. An alias that nothing uses would turn
/// `a ANTI JOIN b` into an inner join.
fn is_kind_of_join(before: &Token, rest: &[TokenWithSpan], names: &[Keyword]) -> bool {
    use Keyword as K;
    let word = keyword_of(&rest[0].token);
    JOIN_WORDS.contains(&word)
        && !names.contains(&word)
        && rest[1..].iter().find(|next| !is_blank(next)).is_some_and(|next| is(&next.token, "JOIN"))
        && !matches!(
            keyword_of(before),
            K::AS | K::FROM | K::JOIN | K::ON | K::AND | K::OR | K::NOT | K::LIKE
        )
        && matches!(
            before,
            Token::Word(_)
                | Token::Number(..)
                | Token::Placeholder(_)
                | Token::RParen
                | Token::RBrace
                | Token::RBracket
                | Token::SingleQuotedString(_)
                | Token::DoubleQuotedString(_)
        )
}

/// Whether `keyword` is used as a name, given the token `before` it and the tokens after it
/// (`rest`). Only words that `sqlparser` would misread when they name a column, a table or an alias
/// need a rule.
fn stands_for_name(keyword: Keyword, before: &Token, rest: &[TokenWithSpan]) -> bool {
    use Keyword as K;
    let mut rest = rest.iter().filter(|token| !is_blank(token)).map(|token| &token.token);
    let next = rest.next().unwrap_or(&Token::EOF);
    let is_call = *next == Token::LParen;
    match keyword {
        _ if *before == Token::Period && !is_call => true,
        // These keywords only introduce syntax from other dialects, so in GoogleSQL they are always
        // names.
        K::ASOF | K::BEFORE | K::CHANGES | K::CLUSTER | K::CONNECT | K::DISTRIBUTE => true,
        K::GLOBAL | K::LOCALTIME | K::LOCALTIMESTAMP | K::MATCH_CONDITION => true,
        K::MATCH_RECOGNIZE | K::MINUS | K::OPEN | K::OUTPUT | K::PREWHERE => true,
        K::RETURNING => {
            *before == Token::Comma
                || matches!(keyword_of(next), K::SET | K::WITH | K::FOR)
                || ends_alias(next, rest.next())
        }
        K::SAMPLE | K::SETTINGS | K::SORT | K::TOP => true,
        K::GLOB | K::LAMBDA => true,
        // The dialect parses it, with another precedence.
        K::COLLATE => matches!(next, Token::SingleQuotedString(_) | Token::Placeholder(_)),
        K::TRIM => !is_call,
        K::TABLE => {
            !is_call && (*before == Token::Comma || matches!(keyword_of(before), K::FROM | K::JOIN))
        }
        // Keep the keywords in phrases such as `WITH OFFSET` and `LEFT SEMI JOIN`.
        _ if matches!(keyword_of(before), K::WITH | K::LEFT | K::RIGHT) => false,
        // These keywords begin clauses. They are aliases if the rest of the clause does not follow.
        K::ANALYZE | K::ANTI | K::EXPLAIN | K::FORMAT | K::OFFSET | K::PIVOT | K::QUALIFY => {
            ends_alias(next, rest.next())
        }
        K::SEMI | K::START | K::UNPIVOT | K::VIEW => ends_alias(next, rest.next()),
        // These keywords are operators. They are aliases if no second operand follows.
        K::DIV | K::ILIKE | K::MATCH | K::MEMBER | K::OPERATOR | K::OVERLAPS | K::REGEXP => {
            ends_alias(next, rest.next())
        }
        K::RLIKE | K::SIMILAR | K::XOR => ends_alias(next, rest.next()),
        _ => false,
    }
}

/// Whether `next` can follow an alias and cannot begin an expression. `second` is the token after
/// `next`.
fn ends_alias(next: &Token, second: Option<&Token>) -> bool {
    use Keyword as K;
    match keyword_of(next) {
        K::LEFT | K::RIGHT => second != Some(&Token::LParen),
        K::CROSS | K::FULL | K::INNER | K::JOIN | K::ON | K::TABLESAMPLE | K::USING => true,
        K::FROM | K::GROUP | K::HAVING | K::LIMIT | K::ORDER | K::WHERE | K::WINDOW => true,
        K::EXCEPT | K::INTERSECT | K::THEN | K::UNION => true,
        _ => matches!(
            next,
            Token::EOF
                | Token::SemiColon
                | Token::Comma
                | Token::RParen
                | Token::VerticalBarRightAngleBracket
        ),
    }
}

pub(super) fn keyword_of(token: &Token) -> Keyword {
    match token {
        Token::Word(word) => word.keyword,
        _ => Keyword::NoKeyword,
    }
}

pub(super) fn is_blank(token: &TokenWithSpan) -> bool {
    matches!(token.token, Token::Whitespace(_))
}

/// Whether a token is the unquoted word `word`, ignoring case.
pub(super) fn is(token: &Token, word: &str) -> bool {
    matches!(token, Token::Word(found)
        if found.quote_style.is_none() && found.value.eq_ignore_ascii_case(word))
}

/// An array path, such as `t.tags`. `start` and `end` locate its first and last components. They
/// are indices into `places`, which lists the positions of the non-whitespace tokens.
struct Path {
    start: usize,
    end: usize,
    has_alias: bool,
}

impl Path {
    /// Finds the path at the end of `places`. An alias may follow the path. Returns `None` if the
    /// FROM item has another form, such as `UNNEST(…)`.
    fn before(tokens: &[TokenWithSpan], places: &[usize]) -> Option<Path> {
        let token = |at: usize| places.get(at).map(|index| &tokens[*index].token);
        let is_name = |at: usize| matches!(token(at), Some(Token::Word(_)));
        let follows_period = |at: usize| at > 1 && token(at - 1) == Some(&Token::Period);
        let mut end = places.len().checked_sub(1).filter(|last| is_name(*last))?;
        let has_alias = !follows_period(end);
        if has_alias {
            end = end.checked_sub(1)?;
            if token(end).is_some_and(|token| is(token, "AS")) {
                end = end.checked_sub(1)?;
            }
        }
        let mut start = end;
        while is_name(start) && follows_period(start) {
            start -= 2;
        }
        // In a graph query, `FOR x IN a.b WITH OFFSET` has an expression.
        let before = start.checked_sub(1).and_then(token);
        let is_value = before.is_some_and(|sign| is(sign, "IN") || *sign == Token::StringConcat);
        (start < end && is_name(start) && !is_value).then_some(Path { start, end, has_alias })
    }

    /// Rewrites the path as `UNNEST(path)`. The alias defaults to the path's last component.
    fn unnest(&self, tokens: &mut Vec<TokenWithSpan>, places: &[usize]) {
        let start = places[self.start];
        let end = places[self.end];
        let name = tokens[end].clone();
        let span = tokens[start].span;
        let new = |token| TokenWithSpan { token, span };
        let word = |text: &str, keyword| {
            new(Token::Word(Word { value: text.to_owned(), quote_style: None, keyword }))
        };
        let mut after = vec![new(Token::RParen)];
        if !self.has_alias {
            after.extend([word("AS", Keyword::AS), name]);
        }
        tokens.splice(end + 1..end + 1, after);
        tokens.splice(start..start, [word("UNNEST", Keyword::UNNEST), new(Token::LParen)]);
    }
}

//! The pipe operators that `sqlparser` cannot parse. A dialect cannot extend them, so they become
//! calls with reserved names, which print as valid SQL.
//!
//! | written | read |
//! |---|---|
//! | `\|> DROP a, b` | `\|> CALL DROP(a, b)` |
//! | `\|> DISTINCT` | `\|> CALL DISTINCT()` |
//! | `\|> SELECT DISTINCT AS STRUCT a` | `\|> SELECT a \|> CALL DISTINCT() \|> CALL STRUCT()` |
//! | `\|> AGGREGATE x GROUP AND ORDER BY y` | `\|> AGGREGATE x GROUP BY y \|> CALL ORDER()` |
//! | `\|> EXCEPT ALL (q)` | `\|> EXCEPT DISTINCT (q) \|> CALL ALL()` |

use super::assertion::ASSERT_ROWS;
use super::spelling::{is, is_blank, keyword_of};
use crate::syntax::calls::clause_of;
use sqlparser::ast::{FunctionArguments, PipeOperator};
use sqlparser::keywords::Keyword;
use sqlparser::tokenizer::{Token, TokenWithSpan};
use std::collections::VecDeque;

const PIPE: Token = Token::VerticalBarRightAngleBracket;

/// One of these calls.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Call {
    Drop,
    Distinct,
    Struct,
    Value,
    Order,
    All,
}

impl Call {
    pub fn of(operator: &PipeOperator) -> Option<Call> {
        let PipeOperator::Call { function, alias } = operator else { return None };
        let FunctionArguments::List(list) = &function.args else { return None };
        if clause_of(function).is_some() || alias.as_ref().is_some_and(|name| name.value != "_") {
            return None;
        }
        let all = [Call::Drop, Call::Distinct, Call::Struct, Call::Value, Call::Order, Call::All];
        let name = function.name.to_string();
        let found = all.into_iter().find(|call| call.name().eq_ignore_ascii_case(&name));
        found.filter(|call| *call == Call::Drop || list.args.is_empty())
    }

    fn name(self) -> String {
        format!("{self:?}").to_uppercase()
    }

    /// Without an alias, a call would take the next word for one, such as `THEN`.
    fn end() -> [Token; 2] {
        [Token::RParen, Token::make_keyword("_")]
    }

    /// The operator without its arguments and its closing parenthesis.
    fn start(self) -> [Token; 4] {
        [PIPE, Token::make_keyword("CALL"), Token::make_keyword(&self.name()), Token::LParen]
    }
}

struct Rewriter {
    rest: VecDeque<TokenWithSpan>,
    done: Vec<TokenWithSpan>,
    /// What follows the current operator, if there is one inside the innermost parentheses.
    suffix: Option<Vec<Token>>,
}

pub(super) fn respelled(tokens: Vec<TokenWithSpan>) -> Vec<TokenWithSpan> {
    if !tokens.iter().any(|token| token.token == PIPE) {
        return tokens;
    }
    let rest = tokens.into_iter().filter(|token| !is_blank(token)).collect();
    let (mut text, mut outer) = (Rewriter { rest, done: Vec::new(), suffix: None }, Vec::new());
    loop {
        if text.is_at_end() {
            text.end_operator();
        }
        let Some(next) = text.rest.pop_front() else { return text.done };
        text.done.push(next.clone());
        match next.token {
            Token::LParen => outer.push(text.suffix.take()),
            Token::RParen => text.suffix = outer.pop().flatten(),
            Token::VerticalBarRightAngleBracket => text.begin_operator(),
            Token::Comma if text.suffix.is_some() && (text.is_at_end() || text.has(&["GROUP"])) => {
                _ = text.done.pop()
            }
            word if text.suffix.is_some() && is(&word, "GROUP") && text.eat(&["AND", "ORDER"]) => {
                text.follow_with(Call::Order)
            }
            _ => {}
        }
    }
}

impl Rewriter {
    fn has(&self, words: &[&str]) -> bool {
        words.len() <= self.rest.len()
            && words.iter().zip(&self.rest).all(|(word, next)| is(&next.token, word))
    }

    fn eat(&mut self, words: &[&str]) -> bool {
        self.has(words) && self.rest.drain(..words.len()).count() > 0
    }

    fn is_at_end(&self) -> bool {
        let Some(next) = self.rest.front() else { return true };
        [PIPE, Token::RParen, Token::SemiColon].contains(&next.token)
            || keyword_of(&next.token) == Keyword::RETURNING
            || self.has(&["THEN", "RETURN"])
            || self.has(&["ON", "CONFLICT"])
            || self.has(&[ASSERT_ROWS])
    }

    fn write(&mut self, tokens: impl IntoIterator<Item = Token>) {
        let Some(span) = self.done.last().map(|last| last.span) else { return };
        self.done.extend(tokens.into_iter().map(|token| TokenWithSpan { token, span }));
    }

    fn follow_with(&mut self, call: Call) {
        self.suffix.get_or_insert_default().extend(call.start().into_iter().chain(Call::end()));
    }

    fn begin_operator(&mut self) {
        self.suffix = Some(Vec::new());
        if let Some(call) =
            [Call::Drop, Call::Distinct].into_iter().find(|call| self.eat(&[&call.name()]))
        {
            self.write(call.start().into_iter().skip(1));
            self.suffix = Some(Call::end().into());
        } else if let Some(name) =
            ["EXCEPT", "INTERSECT"].into_iter().find(|name| self.eat(&[name, "ALL"]))
        {
            self.write([name, "DISTINCT"].map(Token::make_keyword));
            self.follow_with(Call::All);
        } else if self.has(&["SELECT"]) {
            self.done.extend(self.rest.pop_front());
            if !self.eat(&["ALL"]) && self.eat(&["DISTINCT"]) {
                self.follow_with(Call::Distinct);
            }
            let mode = [Call::Struct, Call::Value]
                .into_iter()
                .find(|mode| self.eat(&["AS", &mode.name()]));
            mode.into_iter().for_each(|mode| self.follow_with(mode));
        }
    }

    fn end_operator(&mut self) {
        let suffix = self.suffix.take();
        self.write(suffix.into_iter().flatten());
    }
}

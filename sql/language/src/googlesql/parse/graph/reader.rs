//! Reads the words of a graph query. Its names and expressions come from the same tokens, or from
//! the arguments of its call.

use crate::googlesql::parse::ddl::eat_all;
use crate::googlesql::parse::forms::Parsed;
use crate::googlesql::parse::spelling::{is, is_blank};
use crate::googlesql::parse::{expected, from_parser, lexer, parser_for, position};
use sqlparser::ast::{Expr, FunctionArg, FunctionArgExpr, Ident};
use sqlparser::keywords::Keyword;
use sqlparser::parser::Parser;
use sqlparser::tokenizer::{Span, Token, TokenWithSpan};
use std::ops::Range;
use tables::{Code, Error, Result};

/// The placeholders for a name and for an expression in a call's first argument.
const NAME: &str = "_";
const EXPRESSION: &str = "?";
/// The deepest nesting of subpaths and of labels.
const NESTING_MAX: usize = 50;

pub(super) struct Reader<'a> {
    pub parser: Parser<'static>,
    /// The arguments that are left, if the tokens are those of a call's first argument.
    given: Option<std::slice::Iter<'a, FunctionArg>>,
    /// Otherwise, the tokens of each name and expression so far, and whether it is a name.
    taken: Vec<(Range<usize>, bool)>,
    depth: usize,
    /// The number of elements that have got a name of their own.
    pub anonymous: usize,
}

impl<'a> Reader<'a> {
    pub fn of_statement(mut tokens: Vec<TokenWithSpan>) -> Reader<'a> {
        // `sqlparser` would take `MATCH` for an operator, and `FILTER` for a clause of a call.
        for at in 0..tokens.len() {
            let mut rest = tokens[at + 1..].iter().filter(|next| !is_blank(next));
            let is_statement = is(&tokens[at].token, "MATCH")
                || is(&tokens[at].token, "FILTER")
                    && !(rest.next().is_some_and(|next| next.token == Token::LParen)
                        && rest.next().is_some_and(|next| is(&next.token, "WHERE")));
            if is_statement && let Token::Word(word) = &mut tokens[at].token {
                word.keyword = Keyword::NoKeyword;
            }
        }
        Reader {
            parser: parser_for(tokens),
            given: None,
            taken: Vec::new(),
            depth: 0,
            anonymous: 0,
        }
    }

    pub fn of_call(outline: &str, arguments: &'a [FunctionArg]) -> Result<Reader<'a>> {
        Ok(Reader { given: Some(arguments.iter()), ..Reader::of_text(outline)? })
    }

    /// Reads a generated text. Its tokens have no positions in the statement.
    pub fn of_text(text: &str) -> Result<Reader<'a>> {
        let mut tokens = Vec::new();
        lexer::scan(text, |next, _| tokens.push(TokenWithSpan::wrap(next.token)))?;
        Ok(Reader::of_statement(tokens))
    }

    /// Checks that no token and no argument is left.
    pub fn finish(&mut self) -> Result<()> {
        let is_done = self.given.iter().all(|rest| rest.len() == 0) && *self.peek(0) == Token::EOF;
        if is_done { Ok(()) } else { Err(malformed()) }
    }

    /// The arguments of the call that stands for the tokens before `end`.
    pub fn arguments(&self, end: usize, span: Span) -> Vec<TokenWithSpan> {
        let tokens = |range: Range<usize>| {
            range.map(|at| self.parser.token_at(at)).filter(|next| next.token != Token::EOF)
        };
        let words = |range| tokens(range).filter(|next| !is_blank(next)).map(ToString::to_string);
        let (mut outline, mut arguments, mut done) = (Vec::new(), Vec::new(), 0);
        for (range, is_name) in &self.taken {
            outline.extend(words(done..range.start));
            outline.push(if *is_name { NAME } else { EXPRESSION }.to_owned());
            arguments.push(TokenWithSpan { token: Token::Comma, span });
            arguments.extend(tokens(range.clone()).cloned().map(|next| match next.token {
                Token::Word(name) if *is_name => {
                    TokenWithSpan { token: Token::make_word(&name.value, Some('`')), ..next }
                }
                _ => next,
            }));
            done = range.end;
        }
        outline.extend(words(done..end));
        let outline = TokenWithSpan { token: Token::SingleQuotedString(outline.join(" ")), span };
        [vec![outline], arguments].concat()
    }

    pub fn name(&mut self) -> Result<Ident> {
        let start = self.parser.index();
        let TokenWithSpan { token: Token::Word(word), span } = self.parser.peek_token() else {
            return Err(expected(&self.parser, "a name"));
        };
        self.parser.advance_token();
        if self.given.is_some() {
            let Expr::Identifier(name) = self.argument()? else { return Err(malformed()) };
            return Ok(name);
        }
        self.taken.push((start..self.parser.index(), true));
        Ok(Ident { value: word.value, quote_style: word.quote_style, span })
    }

    pub fn expr(&mut self) -> Result<Expr> {
        self.parsed(Parser::parse_expr)
    }

    /// Reads an expression without operators, because an edge may follow it.
    pub fn operand(&mut self) -> Result<Expr> {
        self.parsed(Parser::parse_prefix)
    }

    fn parsed(&mut self, parse: fn(&mut Parser<'static>) -> Parsed) -> Result<Expr> {
        if self.given.is_some() {
            self.expect_sign(&Token::Placeholder(EXPRESSION.to_owned()))?;
            return self.argument();
        }
        let start = self.parser.index();
        let expr = parse(&mut self.parser).map_err(from_parser)?;
        self.taken.push((start..self.parser.index(), false));
        Ok(expr)
    }

    fn argument(&mut self) -> Result<Expr> {
        match self.given.as_mut().and_then(Iterator::next) {
            Some(FunctionArg::Unnamed(FunctionArgExpr::Expr(expr))) => Ok(expr.clone()),
            _ => Err(malformed()),
        }
    }

    pub fn peek(&self, skipped: usize) -> &Token {
        &self.parser.peek_nth_token_ref(skipped).token
    }

    /// Whether the next token is one of these words.
    pub fn is_at(&self, words: &[&str]) -> bool {
        words.iter().any(|word| is(self.peek(0), word))
    }

    /// Consumes these words, if they are next.
    pub fn eat(&mut self, words: &str) -> bool {
        eat_all(&mut self.parser, words)
    }

    pub fn eat_sign(&mut self, sign: &Token) -> bool {
        self.parser.consume_token(sign)
    }

    pub fn expect(&mut self, words: &str) -> Result<()> {
        if self.eat(words) { Ok(()) } else { Err(expected(&self.parser, words)) }
    }

    pub fn expect_sign(&mut self, sign: &Token) -> Result<()> {
        if self.eat_sign(sign) { Ok(()) } else { Err(expected(&self.parser, &format!("`{sign}`"))) }
    }

    /// Reads items with a sign between them.
    pub fn separated<T>(
        &mut self,
        sign: &Token,
        item: impl Fn(&mut Self) -> Result<T>,
    ) -> Result<Vec<T>> {
        let mut all = vec![item(self)?];
        while self.eat_sign(sign) {
            all.push(item(self)?);
        }
        Ok(all)
    }

    /// Runs `read` one level deeper.
    pub fn nested<T>(&mut self, read: impl FnOnce(&mut Self) -> Result<T>) -> Result<T> {
        if self.depth == NESTING_MAX {
            let message = format!("a graph pattern is nested more than {NESTING_MAX} deep");
            return Err(
                Error::new(Code::Limit, message).at(position(self.parser.peek_token().span))
            );
        }
        self.depth += 1;
        let result = read(self);
        self.depth -= 1;
        result
    }
}

/// The arguments of a call that are names, and not expressions.
pub(crate) fn names<'a>(
    outline: &'a str,
    arguments: &'a [FunctionArg],
) -> impl Iterator<Item = &'a Expr> {
    let places = outline.split(' ').filter(|word| [NAME, EXPRESSION].contains(word));
    places.zip(arguments).filter_map(|both| match both {
        (NAME, FunctionArg::Unnamed(FunctionArgExpr::Expr(name))) => Some(name),
        _ => None,
    })
}

fn malformed() -> Error {
    Error::syntax("GRAPH_TABLE needs the name of a graph, and then MATCH")
}

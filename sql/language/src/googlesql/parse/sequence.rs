//! Calls with the argument `SEQUENCE name`, such as `GET_NEXT_SEQUENCE_VALUE(SEQUENCE name)`.
//!
//! The syntax tree stores the sequence name as a string literal, so that visitors do not mistake it
//! for a column.

use super::expression::name_of;
use super::forms;
use sqlparser::ast::{
    Expr, Function, FunctionArg, FunctionArgExpr, FunctionArguments, Ident, Value as Literal,
};
use sqlparser::keywords::Keyword;
use sqlparser::parser::{Parser, ParserError};
use sqlparser::tokenizer::Token;

/// The function that takes a number from a sequence.
pub const NEXT_VALUE: &str = "GET_NEXT_SEQUENCE_VALUE";
/// The function that reads the counter of a sequence.
pub const SEQUENCE_STATE: &str = "GET_INTERNAL_SEQUENCE_STATE";

/// Whether a call of one of these functions begins at the next token.
pub(super) fn is_next(parser: &Parser<'_>) -> bool {
    matches!(&parser.peek_token_ref().token,
        Token::Word(word) if word.value.eq_ignore_ascii_case(NEXT_VALUE)
            || word.value.eq_ignore_ascii_case(SEQUENCE_STATE))
        && parser.peek_nth_token(1).token == Token::LParen
}

/// Parses a call for which [`is_next`] is true.
pub(super) fn call(parser: &mut Parser<'_>) -> Result<Expr, ParserError> {
    let is_state = matches!(parser.next_token().token,
        Token::Word(word) if word.value.eq_ignore_ascii_case(SEQUENCE_STATE));
    let function = if is_state { SEQUENCE_STATE } else { NEXT_VALUE };
    parser.expect_token(&Token::LParen)?;
    parser.expect_keyword(Keyword::SEQUENCE)?;
    let name = Literal::SingleQuotedString(name_of(&parser.parse_object_name(false)?));
    parser.expect_token(&Token::RParen)?;
    Ok(forms::call(
        function,
        vec![forms::prefixed(Ident::new("SEQUENCE"), Expr::Value(name.into()))],
    ))
}

/// Returns the sequence name if `expr` is a `GET_NEXT_SEQUENCE_VALUE` call.
pub fn sequence_of(expr: &Expr) -> Option<String> {
    argument_of(expr, NEXT_VALUE)
}

/// Returns the name of the sequence, if an expression is a call of `function`.
pub fn argument_of(expr: &Expr, function: &str) -> Option<String> {
    if let Expr::Function(Function { name, args: FunctionArguments::List(list), .. }) = expr
        && let [FunctionArg::Unnamed(FunctionArgExpr::Expr(argument))] = &list.args[..]
        && let Expr::Prefixed { value, .. } = argument
        && let Expr::Value(literal) = &**value
        && name.to_string() == function
    {
        return literal.clone().into_string();
    }
    None
}

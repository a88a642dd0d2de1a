//! The dialect that `sqlparser` uses to parse statements. It is the BigQuery dialect plus the `<<`
//! and `>>` operators, lambdas, `SEQUENCE name` arguments and the expressions of [`forms`].

use super::{forms, graph, grouping, sequence};
use crate::syntax::chains;
use sqlparser::ast::Expr;
use sqlparser::dialect::{BigQueryDialect, Dialect, Precedence};
use sqlparser::keywords::Keyword;
use sqlparser::parser::{Parser, ParserError};
use sqlparser::tokenizer::Token;
use std::any::TypeId;
use std::cell::Cell;

/// The base budget for a statement: how many times the parser may start parsing an operand. Each
/// token adds to the budget.
const OPERANDS_FREE: usize = 20_000;
const OPERANDS_PER_TOKEN: usize = 8;

thread_local! {
    /// The remaining operand budget for the current statement.
    static OPERANDS_LEFT: Cell<usize> = const { Cell::new(0) };
}

/// Sets the work limit for the next statement parsed on this thread.
///
/// If the parser fails to parse `FLOOR(…)` using its special syntax, it backtracks and parses the
/// arguments again as an ordinary function call. Each level of nesting around a syntax error
/// therefore doubles the parse time.
pub(super) fn limit_work(tokens: usize) {
    OPERANDS_LEFT.set(OPERANDS_FREE + OPERANDS_PER_TOKEN * tokens);
}

/// The GoogleSQL dialect.
#[derive(Debug)]
pub(super) struct GoogleSql;

/// Delegates these properties to BigQuery's dialect. The list must contain every property that
/// BigQuery's dialect defines.
macro_rules! as_in_bigquery {
    ($($property:ident)*) => {$(
        fn $property(&self) -> bool {
            BigQueryDialect.$property()
        }
    )*};
}

impl Dialect for GoogleSql {
    /// Identifies this dialect as BigQuery, because for some syntax the parser checks the dialect's
    /// type instead of a property.
    fn dialect(&self) -> TypeId {
        TypeId::of::<BigQueryDialect>()
    }

    /// The shift operators have a lower precedence than `+` and `-`, and a higher precedence than
    /// `&`. The arrows of JSON have the precedence of `||`, as in PostgreSQL.
    fn get_next_precedence(&self, parser: &Parser<'_>) -> Option<Result<u8, ParserError>> {
        match &parser.peek_token_ref().token {
            Token::CustomBinaryOperator(sign) if sign == "&&" => {
                Some(Ok(self.prec_value(Precedence::Pipe)))
            }
            Token::Arrow | Token::LongArrow | Token::CustomBinaryOperator(_) => {
                Some(Ok(self.prec_value(Precedence::MulDivModOp)))
            }
            Token::ShiftLeft | Token::ShiftRight => {
                Some(Ok(self.prec_value(Precedence::PlusMinus) - 1))
            }
            _ => forms::is_next(parser, "COLLATE").then_some(Ok(1)),
        }
    }

    fn parse_prefix(&self, parser: &mut Parser<'_>) -> Option<Result<Expr, ParserError>> {
        let Some(left) = OPERANDS_LEFT.get().checked_sub(1) else {
            return Some(Err(ParserError::RecursionLimitExceeded));
        };
        OPERANDS_LEFT.set(left);
        grouping::operand(parser)
            .or_else(|| forms::operand(parser))
            .or_else(|| sequence::is_next(parser).then(|| sequence::call(parser)))
    }

    /// The parser would take all that follows `IS DISTINCT FROM` for its right side, even `AND`.
    fn parse_infix(
        &self,
        parser: &mut Parser<'_>,
        left: &Expr,
        precedence: u8,
    ) -> Option<Result<Expr, ParserError>> {
        use Keyword::{DISTINCT, FROM, IS, NOT};
        if chains::has_too_many_suffixes(left) {
            return Some(Err(ParserError::RecursionLimitExceeded));
        }
        let operator = if parser.parse_keywords(&[IS, DISTINCT, FROM]) {
            Expr::IsDistinctFrom
        } else if parser.parse_keywords(&[IS, NOT, DISTINCT, FROM]) {
            Expr::IsNotDistinctFrom
        } else {
            return grouping::in_list(parser, left)
                .or_else(|| forms::operator(parser, left))
                .or_else(|| graph::predicates::operator(parser, left, precedence));
        };
        let right = parser.parse_subexpr(precedence);
        Some(right.map(|right| operator(Box::new(left.clone()), Box::new(right))))
    }

    /// After a syntax error inside `CASE`, `CAST` or `NOT`, the parser must not fall back to
    /// treating these keywords as identifiers.
    fn is_reserved_for_identifier(&self, keyword: Keyword) -> bool {
        matches!(keyword, Keyword::CASE | Keyword::CAST | Keyword::NOT)
            || BigQueryDialect.is_reserved_for_identifier(keyword)
    }

    fn supports_lambda_functions(&self) -> bool {
        true
    }

    fn supports_select_wildcard_exclude(&self) -> bool {
        true
    }

    fn supports_from_first_select(&self) -> bool {
        true
    }

    fn allow_extract_single_quotes(&self) -> bool {
        true
    }

    fn supports_bitwise_shift_operators(&self) -> bool {
        true
    }

    fn supports_filter_during_aggregation(&self) -> bool {
        true
    }

    fn is_delimited_identifier_start(&self, char: char) -> bool {
        BigQueryDialect.is_delimited_identifier_start(char)
    }

    fn is_identifier_start(&self, char: char) -> bool {
        BigQueryDialect.is_identifier_start(char)
    }

    fn is_identifier_part(&self, char: char) -> bool {
        BigQueryDialect.is_identifier_part(char)
    }

    /// `ON CONFLICT`, `THEN RETURN` and `RETURNING` can follow the query of an `INSERT`, so their
    /// first words are not aliases.
    fn is_column_alias(&self, keyword: &Keyword, parser: &mut Parser<'_>) -> bool {
        !matches!(keyword, Keyword::ON | Keyword::THEN | Keyword::RETURNING)
            && BigQueryDialect.is_column_alias(keyword, parser)
    }

    fn is_table_alias(&self, keyword: &Keyword, parser: &mut Parser<'_>) -> bool {
        *keyword != Keyword::THEN && BigQueryDialect.is_table_alias(keyword, parser)
    }

    as_in_bigquery! {
        require_interval_qualifier
        supports_column_definition_trailing_commas
        supports_comma_separated_trim
        supports_create_table_multi_schema_info_sources
        supports_execute_immediate
        supports_group_by_expr
        supports_parenthesized_set_variables
        supports_pipe_operator
        supports_projection_trailing_commas
        supports_select_expr_star
        supports_select_wildcard_except
        supports_select_wildcard_replace
        supports_string_literal_backslash_escape
        supports_struct_literal
        supports_table_versioning
        supports_triple_quoted_string
        supports_window_clause_named_window_reference
        supports_window_function_null_treatment_arg
    }
}

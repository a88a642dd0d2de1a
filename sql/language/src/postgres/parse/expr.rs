//! Operators, with the precedence of PostgreSQL.

use super::operand::{call, cast};
use super::{Kind, Parser};
use sqlparser::ast::{BinaryOperator, Expr, InTarget, ObjectName, UnaryOperator, Value};
use tables::Result;
use tables::postgres::BaseType;

/// How tightly an operator binds.
#[derive(Clone, Copy, PartialEq, PartialOrd)]
pub(super) enum Power {
    None,
    Not,
    Is,
    Comparison,
    Like,
    Other,
    Sum,
    Product,
    Exponent,
    Zone,
    Collate,
    Sign,
    Cast,
}

pub(super) fn binary(left: Expr, symbol: &str, right: Expr) -> Expr {
    Expr::BinaryOp {
        left: left.into(),
        op: BinaryOperator::Custom(symbol.to_owned()),
        right: right.into(),
    }
}

/// Programs write thousands of conditions in a row, so their tree must not be as deep.
fn balanced(mut operands: Vec<Expr>, op: &BinaryOperator) -> Expr {
    if operands.len() == 1 {
        return operands.remove(0);
    }
    let right = balanced(operands.split_off(operands.len().div_ceil(2)), op).into();
    Expr::BinaryOp { left: balanced(operands, op).into(), op: op.clone(), right }
}

fn unary(op: UnaryOperator, operand: Expr) -> Expr {
    Expr::UnaryOp { op, expr: operand.into() }
}

/// The sign belongs to a number, so that `-2147483648` is an `integer`.
fn negated(operand: Expr) -> Expr {
    let mut inner = &operand;
    while let Expr::Nested(nested) = inner {
        inner = nested;
    }
    match inner {
        Expr::Value(literal) if let Value::Number(digits, _) = &literal.value => {
            let digits =
                digits.strip_prefix('-').map_or_else(|| format!("-{digits}"), str::to_owned);
            Expr::Value(Value::Number(digits, false).with_span(literal.span))
        }
        _ => unary(UnaryOperator::Minus, operand),
    }
}

impl Parser<'_> {
    pub(super) fn expr(&mut self) -> Result<Expr> {
        let conjunction = |parser: &mut Self| {
            parser.chain("and", &BinaryOperator::And, |parser| parser.above(Power::None))
        };
        self.chain("or", &BinaryOperator::Or, conjunction)
    }

    pub(super) fn exprs(&mut self) -> Result<Vec<Expr>> {
        self.list(Self::expr)
    }

    fn chain(
        &mut self,
        word: &str,
        op: &BinaryOperator,
        operand: impl Fn(&mut Self) -> Result<Expr>,
    ) -> Result<Expr> {
        let mut operands = vec![operand(self)?];
        while self.eat(word) {
            operands.push(operand(self)?);
        }
        Ok(balanced(operands, op))
    }

    /// Parses an operand with all operators that bind more tightly than `least`.
    pub(super) fn above(&mut self, least: Power) -> Result<Expr> {
        self.nested(|parser| {
            let (mut left, mut last) = (parser.prefixed()?, Power::None);
            while let Some(power) = parser.next_power().filter(|power| *power > least) {
                if power == Power::Comparison && last == power {
                    return Err(parser.unexpected());
                }
                parser.deepen(1)?;
                (left, last) = (parser.suffixed(left, power)?, power);
            }
            Ok(left)
        })
    }

    fn prefixed(&mut self) -> Result<Expr> {
        let (op, power) = match self.next_word() {
            "not" => (UnaryOperator::Not, Power::Not),
            "-" => (UnaryOperator::Minus, Power::Sign),
            "+" => (UnaryOperator::Plus, Power::Sign),
            "~" => (UnaryOperator::BitwiseNot, Power::Other),
            "@" => (UnaryOperator::PGAbs, Power::Other),
            "|/" => (UnaryOperator::PGSquareRoot, Power::Other),
            "||/" => (UnaryOperator::PGCubeRoot, Power::Other),
            _ => return self.operand(),
        };
        self.at += 1;
        let operand = self.above(power)?;
        Ok(if op == UnaryOperator::Minus { negated(operand) } else { unary(op, operand) })
    }

    fn next_power(&self) -> Option<Power> {
        Some(match self.next_word() {
            "is" | "isnull" | "notnull" => Power::Is,
            "=" | "<>" | "<" | "<=" | ">" | ">=" => Power::Comparison,
            "between" | "in" | "like" | "ilike" => Power::Like,
            "similar" if self.word_at(1) == "to" => Power::Like,
            "not" if super::is_among("between in like ilike similar", self.word_at(1)) => {
                Power::Like
            }
            "+" | "-" => Power::Sum,
            "*" | "/" | "%" => Power::Product,
            "^" => Power::Exponent,
            "at" if self.is("at time zone") => Power::Zone,
            "collate" => Power::Collate,
            "::" => Power::Cast,
            "operator" if self.word_at(1) == "(" => Power::Other,
            _ if self.token().kind == Kind::Operator => Power::Other,
            _ => return None,
        })
    }

    /// `::bit(n)::bigint`, by which programs make the number of a lock from a hash. No value has that type.
    fn bits_as_number(&mut self, text: Expr) -> Result<Expr> {
        let (span, refusal) = (self.token().span, self.refusal("type bit"));
        let length = self.expect(":: bit").and_then(|()| self.enclosed(Self::expr))?;
        let to = self.expect("::").and_then(|()| self.type_name())?;
        let function = match to.declared.base {
            BaseType::Int4 if !to.is_array => "bittoint4",
            BaseType::Int8 if !to.is_array => "bittoint8",
            _ => return Err(refusal),
        };
        Ok(cast(call(function, vec![text, length], span), to))
    }

    fn suffixed(&mut self, left: Expr, power: Power) -> Result<Expr> {
        let span = self.token().span;
        match power {
            Power::Is => self.test(left.into()),
            Power::Like => self.membership(left),
            Power::Cast if self.is(":: bit (") && self.word_at(5) == "::" => {
                self.bits_as_number(left)
            }
            Power::Cast => self.expect("::").and_then(|()| Ok(cast(left, self.type_name()?))),
            Power::Zone => self
                .expect("at time zone")
                .and_then(|()| Ok(call("timezone", vec![self.above(power)?, left], span))),
            Power::Collate => {
                self.expect("collate")?;
                Ok(Expr::Collate { expr: left.into(), collation: ObjectName::from(self.path()?) })
            }
            _ if self.eat("operator (") => {
                _ = self.eat("pg_catalog .") || self.eat("public .");
                let schema = if self.eat("spanner .") { "spanner." } else { "" };
                let symbol = format!("{schema}{}", self.take().text);
                self.expect(")").and_then(|()| self.right_side(left, &symbol, power))
            }
            _ => {
                let symbol = self.take().text;
                self.right_side(left, &symbol, power)
            }
        }
    }

    /// The operand of `ANY` and `ALL` is a `Subquery` only if it is a query without more parentheses.
    fn right_side(&mut self, left: Expr, symbol: &str, power: Power) -> Result<Expr> {
        let is_all = self.is("all");
        if !(self.word_at(1) == "(" && self.eat_any("any some all")) {
            return Ok(binary(left, symbol, self.above(power)?));
        }
        let right = match self.parenthesized()? {
            Expr::Nested(array) => array,
            query @ Expr::Subquery(_) => query.into(),
            _ => return Err(self.unexpected()),
        };
        let (left, compare_op) = (left.into(), BinaryOperator::Custom(symbol.to_owned()));
        Ok(if is_all {
            Expr::AllOp { left, compare_op, right }
        } else {
            Expr::AnyOp { left, compare_op, right, is_some: false }
        })
    }

    fn test(&mut self, value: Box<Expr>) -> Result<Expr> {
        let word = self.take().text;
        let is_negated = word == "notnull" || word == "is" && self.eat("not");
        let [plain, negated]: [fn(Box<Expr>) -> Expr; 2] = match () {
            _ if word != "is" || self.eat("null") => [Expr::IsNull, Expr::IsNotNull],
            _ if self.eat("true") => [Expr::IsTrue, Expr::IsNotTrue],
            _ if self.eat("false") => [Expr::IsFalse, Expr::IsNotFalse],
            _ if self.eat("unknown") => [Expr::IsUnknown, Expr::IsNotUnknown],
            _ => {
                self.expect("distinct from")?;
                let test = if is_negated { Expr::IsNotDistinctFrom } else { Expr::IsDistinctFrom };
                return Ok(test(value, self.above(Power::Is)?.into()));
            }
        };
        Ok(if is_negated { negated(value) } else { plain(value) })
    }

    fn membership(&mut self, left: Expr) -> Result<Expr> {
        let negated = self.eat("not");
        let word = self.take();
        match &word.text[..] {
            "between" => self.between(left, negated),
            "in" => Ok(match self.parenthesized()? {
                Expr::Subquery(subquery) => Expr::In {
                    expr: left.into(),
                    target: InTarget::Subquery(subquery),
                    negated,
                    global: false,
                },
                Expr::Tuple(list) => Expr::In {
                    expr: left.into(),
                    target: InTarget::List(list),
                    negated,
                    global: false,
                },
                single => Expr::In {
                    expr: left.into(),
                    target: InTarget::List(vec![single]),
                    negated,
                    global: false,
                },
            }),
            like => {
                let is_similar = like == "similar" && self.expect("to").map(|()| true)?;
                let symbol = if is_similar {
                    "~"
                } else if like == "like" {
                    "~~"
                } else {
                    "~~*"
                };
                let mut test = self.right_side(
                    left,
                    &format!("{}{symbol}", if negated { "!" } else { "" }),
                    Power::Like,
                )?;
                if let Expr::BinaryOp { right: pattern, .. } = &mut test {
                    let escape = self.clause("escape", |parser| parser.above(Power::Like))?;
                    if is_similar || escape.is_some() {
                        let arguments =
                            [std::mem::replace(&mut **pattern, Expr::Tuple(Vec::new()))]
                                .into_iter()
                                .chain(escape);
                        **pattern = call(
                            if is_similar { "similar_to_escape" } else { "like_escape" },
                            arguments.collect(),
                            word.span,
                        );
                    }
                }
                Ok(test)
            }
        }
    }

    fn between(&mut self, value: Expr, negated: bool) -> Result<Expr> {
        let span = self.token().span;
        let is_symmetric = !self.eat("asymmetric") && self.eat("symmetric");
        let low = self.above(Power::Is)?;
        let high = self.expect("and").and_then(|()| self.above(Power::Like))?;
        if !is_symmetric {
            return Ok(Expr::Between {
                expr: value.into(),
                negated,
                low: low.into(),
                high: high.into(),
            });
        }
        let test = call("between_symmetric", vec![value, low, high], span);
        Ok(if negated { unary(UnaryOperator::Not, test) } else { test })
    }
}

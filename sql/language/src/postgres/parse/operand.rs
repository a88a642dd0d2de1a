//! Operands: literals, names, calls, and the forms that begin with a keyword.

use super::expr::Power;
use super::{Kind, Parser, RESERVED, TypeName};
use crate::syntax::chains::NAME_PARTS_MAX;
use sqlparser::ast::helpers::attached_token::AttachedToken;
use sqlparser::ast::{
    self, AccessExpr, CaseWhen, CastKind, DuplicateTreatment, Expr, FunctionArg, FunctionArgExpr,
    FunctionArgOperator, FunctionArgumentClause, FunctionArgumentList, FunctionArguments, Ident,
    ObjectName, Subscript, Value, WindowType,
};
use sqlparser::tokenizer::Span;
use tables::Result;
use tables::postgres::{BaseType, Declared, Modifier, SqlState};

/// The most parameters of a statement, as in the protocol.
const PARAMETERS_MAX: usize = 65_535;
/// The functions that are called without parentheses.
const BARE_FUNCTIONS: &str = "current_catalog current_date current_role current_schema current_timestamp current_user \
    localtime localtimestamp session_user user";

pub(super) fn cast(value: Expr, to: TypeName) -> Expr {
    Expr::Cast { kind: CastKind::Cast, expr: value.into(), data_type: to.node(), format: None }
}

fn function(name: Vec<Ident>, args: FunctionArguments) -> ast::Function {
    ast::Function {
        name: ObjectName::from(name),
        uses_odbc_syntax: false,
        parameters: FunctionArguments::None,
        args,
        filter: None,
        null_treatment: None,
        over: None,
        within_group: Vec::new(),
    }
}

pub(super) fn call(name: &str, arguments: Vec<Expr>, span: Span) -> Expr {
    let args = arguments
        .into_iter()
        .map(|argument| FunctionArg::Unnamed(FunctionArgExpr::Expr(argument)))
        .collect();
    let list = FunctionArgumentList { duplicate_treatment: None, args, clauses: Vec::new() };
    Expr::Function(function(vec![Ident::with_span(span, name)], FunctionArguments::List(list)))
}

fn text(content: String, span: Span) -> Expr {
    Expr::Value(Value::SingleQuotedString(content).with_span(span))
}

impl Parser<'_> {
    pub(super) fn operand(&mut self) -> Result<Expr> {
        let span = self.token().span;
        let value = match (&self.token().kind, self.next_word()) {
            (Kind::Number, _) => Value::Number(self.token().text.clone(), false),
            (Kind::String, _) if self.text[self.token().bytes.clone()].starts_with(['n', 'N']) => {
                let literal = self.take();
                return Ok(cast(
                    text(literal.text, literal.span),
                    TypeName { declared: BaseType::Bpchar.into(), is_array: false, own: None },
                ));
            }
            (Kind::String, _) => Value::SingleQuotedString(self.token().text.clone()),
            (Kind::Parameter, _) => {
                return self.parameter().and_then(|parameter| self.steps(parameter));
            }
            (_, "null") => Value::Null,
            (_, truth @ ("true" | "false")) => Value::Boolean(truth == "true"),
            (_, "(") => return self.parenthesized().and_then(|inner| self.steps(inner)),
            (Kind::Word | Kind::Quoted, _) => return self.worded(),
            _ => return Err(self.unexpected()),
        };
        self.at += 1;
        Ok(Expr::Value(value.with_span(span)))
    }

    fn parameter(&mut self) -> Result<Expr> {
        let number =
            self.token().text.parse().ok().filter(|number| (1..=PARAMETERS_MAX).contains(number));
        let unknown = || {
            self.here(
                SqlState::UndefinedParameter
                    .error(format!("there is no parameter ${}", self.token().text)),
            )
        };
        let number = number.ok_or_else(unknown)?;
        self.facts.parameters = self.facts.parameters.max(number);
        Ok(Expr::Value(Value::Placeholder(format!("${number}")).with_span(self.take().span)))
    }

    /// Parses a subquery, a row, or an expression in parentheses.
    pub(super) fn parenthesized(&mut self) -> Result<Expr> {
        match self.in_parentheses()? {
            Expr::Tuple(period) if period.len() == 2 && self.is("overlaps") => {
                let span = self.take().span;
                Ok(call("overlaps", [period, self.enclosed(Self::exprs)?].concat(), span))
            }
            other => Ok(other),
        }
    }

    fn in_parentheses(&mut self) -> Result<Expr> {
        self.enclosed(|parser| {
            if parser.starts_query() {
                return parser.query().map(Expr::Subquery);
            }
            let mut all = parser.exprs()?;
            Ok(match (all.pop(), all.is_empty()) {
                (Some(Expr::Subquery(first)), true)
                    if parser.is(")") || parser.continues_query() =>
                {
                    Expr::Subquery(parser.query_after(first)?)
                }
                (Some(only), true) => Expr::Nested(only.into()),
                (last, _) => Expr::Tuple(all.into_iter().chain(last).collect()),
            })
        })
    }

    /// Parses fields and subscripts. `.*` is a last step with a `Wildcard`.
    fn steps(&mut self, root: Expr) -> Result<Expr> {
        let mut access_chain = Vec::new();
        while self.is_any(". [") {
            self.deepen(1)?;
            access_chain.push(match &self.take().text[..] {
                "." if self.eat("*") => AccessExpr::Dot(Expr::Wildcard(AttachedToken::empty())),
                "." => AccessExpr::Dot(Expr::Identifier(self.label()?)),
                _ => AccessExpr::Subscript(self.subscript()?),
            });
        }
        Ok(if access_chain.is_empty() {
            root
        } else {
            Expr::CompoundFieldAccess { root: root.into(), access_chain }
        })
    }

    fn subscript(&mut self) -> Result<Subscript> {
        let bound = |parser: &mut Self| (!parser.is_any(": ]")).then(|| parser.expr()).transpose();
        let subscript = match (bound(self)?, self.clause(":", bound)?) {
            (lower_bound, Some(upper_bound)) => {
                Subscript::Slice { lower_bound, upper_bound, stride: None }
            }
            (Some(index), None) => Subscript::Index { index },
            (None, None) => return Err(self.unexpected()),
        };
        self.expect("]").map(|()| subscript)
    }

    fn worded(&mut self) -> Result<Expr> {
        let (word, span, has_parenthesis) =
            (self.next_word().to_owned(), self.token().span, self.word_at(1) == "(");
        match &word[..] {
            "case" => self.case(),
            "cast" => self.expect("cast").and_then(|()| {
                self.enclosed(|parser| {
                    Ok(cast(parser.expr()?, parser.expect("as").and_then(|()| parser.type_name())?))
                })
            }),
            "array" if self.eat("array") && self.is("[") => self.array(),
            "array" => Ok(Expr::Function(function(
                vec![Ident::with_span(span, "array")],
                FunctionArguments::Subquery(self.enclosed(Self::query)?),
            ))),
            "exists" if has_parenthesis && self.eat("exists") => {
                Ok(Expr::Exists { subquery: self.enclosed(Self::query)?, negated: false })
            }
            "row" if has_parenthesis && self.eat("row") => self
                .enclosed(|parser| if parser.is(")") { Ok(Vec::new()) } else { parser.exprs() })
                .map(Expr::Tuple),
            "current_time" => Err(self.refusal("CURRENT_TIME")),

            "extract" | "position" | "substring" | "trim" | "overlay" if has_parenthesis => {
                self.at += 1;
                self.enclosed(|parser| parser.special_arguments(&word))
                    .map(|(name, arguments)| call(name, arguments, span))
            }
            _ if self.is_any(BARE_FUNCTIONS) && self.word_at(2) != ")"
                || self.is_any(BARE_FUNCTIONS) && !has_parenthesis =>
            {
                self.bare_call()
            }
            _ if self.is_any(RESERVED) => Err(self.unexpected()),
            _ => self.typed_literal()?.map_or_else(|| self.named(), Ok),
        }
    }

    fn bare_call(&mut self) -> Result<Expr> {
        let name = self.label()?;
        let value = call(&name.value, Vec::new(), name.span);
        let base = match &name.value[..] {
            _ if !self.is("(") => return Ok(value),
            "localtime" => BaseType::Time,
            "localtimestamp" => BaseType::Timestamp,
            _ => BaseType::Timestamptz,
        };
        let modifier = Some(Modifier::Fraction(self.enclosed(Self::integer)?.clamp(0, 6) as u8));
        Ok(cast(
            value,
            TypeName { own: None, declared: Declared { base, modifier }, is_array: false },
        ))
    }

    /// Parses a literal such as `date '2020-01-01'`, if one comes next.
    fn typed_literal(&mut self) -> Result<Option<Expr>> {
        let start = self.at;
        let is_certain = self.ahead(1).kind == Kind::String;
        if !is_certain
            && !super::is_among("( . with without precision varying character", self.word_at(1))
        {
            return Ok(None);
        }
        let declared = match self.base_type(true) {
            Ok(declared) if self.token().kind == Kind::String => declared,
            Err(error) if is_certain || self.token().kind == Kind::String => return Err(error),
            _ => return Ok((self.at = start, None).1),
        };
        let mut literal = self.take();
        if declared.base == BaseType::Interval && self.is_any("year month day hour minute second") {
            if literal.text.trim().parse::<i64>().is_err() || self.word_at(1) == "to" {
                return Err(self.refusal("an interval with these fields"));
            }
            literal.text = format!("{} {}", literal.text, self.take().text);
        }
        Ok(Some(cast(
            text(literal.text, literal.span),
            TypeName { own: None, declared, is_array: false },
        )))
    }

    /// Parses a column or a call.
    fn named(&mut self) -> Result<Expr> {
        let mut path = vec![if self.word_at(1) == "(" { self.label()? } else { self.ident()? }];
        while self.is(".") && self.word_at(1) != "*" {
            self.at += 1;
            if path.len() == NAME_PARTS_MAX {
                return Err(self.here(tables::Error::syntax(
                    "improper qualified name (too many dotted names)",
                )));
            }
            path.push(self.label()?);
        }
        if self.is("(") {
            return self.call(path).map(Expr::Function);
        }
        if self.eat(". *") {
            return Ok(Expr::QualifiedWildcard(ObjectName::from(path), AttachedToken::empty()));
        }
        self.steps(if path.len() == 1 {
            Expr::Identifier(path.remove(0))
        } else {
            Expr::CompoundIdentifier(path)
        })
    }

    pub(super) fn call(&mut self, name: Vec<Ident>) -> Result<ast::Function> {
        self.facts.needs_locks |=
            name.last().is_some_and(|name| matches!(&name.value[..], "nextval" | "setval"));
        let mut call = function(name, FunctionArguments::List(self.enclosed(Self::arguments)?));
        call.within_group = self
            .clause("within group", |parser| parser.enclosed(Self::order_by))?
            .unwrap_or_default();
        if self.eat("filter ( where") {
            call.filter = Some(self.expr()?.into());
            self.expect(")")?;
        }
        call.over = self.clause("over", |parser| {
            if parser.is("(") {
                parser.window().map(WindowType::WindowSpec)
            } else {
                parser.ident().map(WindowType::NamedWindow)
            }
        })?;
        Ok(call)
    }

    fn arguments(&mut self) -> Result<FunctionArgumentList> {
        let duplicate_treatment =
            (!self.eat("all") && self.eat("distinct")).then_some(DuplicateTreatment::Distinct);
        let argument = |parser: &mut Self| {
            parser.refuse("variadic")?;
            if !matches!(parser.word_at(1), "=>" | ":=") {
                return Ok(FunctionArg::Unnamed(FunctionArgExpr::Expr(parser.expr()?)));
            }
            let (name, _) = (parser.ident()?, parser.take());
            Ok(FunctionArg::Named {
                name,
                arg: FunctionArgExpr::Expr(parser.expr()?),
                operator: FunctionArgOperator::RightArrow,
            })
        };
        let args = match () {
            _ if self.is(")") => Vec::new(),
            _ if self.eat("*") => vec![FunctionArg::Unnamed(FunctionArgExpr::Wildcard)],
            _ => self.list(argument)?,
        };
        let order = Some(self.order_by()?).filter(|keys| !keys.is_empty());
        Ok(FunctionArgumentList {
            duplicate_treatment,
            args,
            clauses: Vec::from_iter(order.map(FunctionArgumentClause::OrderBy)),
        })
    }

    /// Parses arguments with keywords between them. Returns the function that they are for.
    fn special_arguments(&mut self, name: &str) -> Result<(&'static str, Vec<Expr>)> {
        let span = self.token().span;
        Ok(match name {
            "extract" => {
                let field = if self.token().kind == Kind::String {
                    self.string()?
                } else {
                    self.label()?.value
                };
                (
                    "extract",
                    vec![text(field, span), self.expect("from").and_then(|()| self.expr())?],
                )
            }
            "position" => {
                let part = self.above(Power::Like)?;
                ("position", vec![self.expect("in").and_then(|()| self.expr())?, part])
            }
            "trim" => {
                let name = if self.is("leading") {
                    "ltrim"
                } else if self.is("trailing") {
                    "rtrim"
                } else {
                    "btrim"
                };
                self.eat_any("leading trailing both");
                let before = if self.is("from") { Vec::new() } else { self.exprs()? };
                (
                    name,
                    self.clause("from", Self::exprs)?.into_iter().flatten().chain(before).collect(),
                )
            }
            _ => {
                let mut arguments = self.exprs()?;
                let mut length = self.clause("for", Self::expr)?;
                while self.eat_any("placing from similar escape") {
                    arguments.push(self.expr()?);
                }
                length = length.or(self.clause("for", Self::expr)?);
                if let Some(count) = length.take_if(|_| arguments.len() == 1) {
                    arguments.extend([
                        Expr::value(Value::Number("1".into(), false)),
                        cast(
                            count,
                            TypeName {
                                own: None,
                                declared: BaseType::Int4.into(),
                                is_array: false,
                            },
                        ),
                    ]);
                }
                (
                    if name == "overlay" { "overlay" } else { "substring" },
                    arguments.into_iter().chain(length).collect(),
                )
            }
        })
    }

    fn array(&mut self) -> Result<Expr> {
        self.expect("[")?;
        if self.is("[") {
            return Err(self.refusal("an array with several dimensions"));
        }
        let elem = if self.is("]") { Vec::new() } else { self.exprs()? };
        self.expect("]").map(|()| Expr::Array(ast::Array { elem, named: true }))
    }

    fn case(&mut self) -> Result<Expr> {
        self.expect("case")?;
        let operand = (!self.is("when")).then(|| self.expr()).transpose()?.map(Box::new);
        let mut conditions = Vec::new();
        while conditions.is_empty() || self.is("when") {
            let condition = self.expect("when").and_then(|()| self.expr())?;
            conditions.push(CaseWhen {
                condition,
                result: self.expect("then").and_then(|()| self.expr())?,
            });
        }
        let else_result = self.clause("else", Self::expr)?.map(Box::new);
        self.expect("end")?;
        Ok(Expr::Case {
            case_token: AttachedToken::empty(),
            end_token: AttachedToken::empty(),
            operand,
            conditions,
            else_result,
        })
    }
}

//! Full-text search, and the approximate distances of vectors. These functions have named arguments.

use super::signature::misuse;
use crate::bind::{Binder, Operand};
use engine::tree::{Expr, ExprKind};
use scalar::functions::arrays::vectors::{
    APPROX_COSINE_DISTANCE, APPROX_DOT_PRODUCT, APPROX_EUCLIDEAN_DISTANCE,
};
use scalar::functions::search::{
    SCORE, SCORE_NGRAMS, SEARCH, SEARCH_NGRAMS, SEARCH_SUBSTRING, SNIPPET, TERMS, TOKENIZE,
    TOKENLIST_CONCAT,
};
use scalar::{Datum, Function, Type};
use sqlparser::ast::{self, FunctionArg, FunctionArgExpr, FunctionArguments};
use tables::Error;
use tables::Result;
use tables::search::{Grams, TokenList, Tokenizer};

/// The arguments that tune Google's service. They have no effect.
const IGNORED: &str = "algorithm array_aggregator comparison_type enhance_query enhance_query_options granularity \
    ieee_precision language_tag max min options precision relative_search_types short_tokens_only_for_anchors \
    support_relative_search token_category tree_base";
static APPROXIMATE: [&Function; 3] =
    [&APPROX_COSINE_DISTANCE, &APPROX_DOT_PRODUCT, &APPROX_EUCLIDEAN_DISTANCE];
/// The largest n-gram.
const GRAM_MAX: u8 = 12;

/// The arguments of a call. Reading a named one removes it.
struct Arguments<'c> {
    function: &'c str,
    plain: Vec<&'c ast::Expr>,
    named: Vec<(String, &'c ast::Expr)>,
}

/// Binds a call of one of these functions. `name` is in upper case.
pub(crate) fn special(
    binder: &mut Binder<'_>,
    name: &str,
    call: &ast::Function,
) -> Result<Option<Operand>> {
    let mut given = Arguments::of(name, call)?;
    let bound = match name {
        "SEARCH" | "SEARCH_SUBSTRING" | "SEARCH_NGRAMS" => {
            binder.searches = true;
            search(binder, &mut given)?
        }
        "SCORE" => {
            let mut all = given.operands(binder, &[Type::Bytes, Type::String])?;
            all.push(given.optional(binder, "dialect", "rquery", Type::String)?);
            Expr::call(&SCORE, all, Type::Float64)
        }
        "SCORE_NGRAMS" => Expr::call(
            &SCORE_NGRAMS,
            given.operands(binder, &[Type::Bytes, Type::String])?,
            Type::Float64,
        ),
        "SNIPPET" => {
            let mut all = given.operands(binder, &[Type::String, Type::String])?;
            all.push(given.optional(binder, "max_snippet_width", 160, Type::Int64)?);
            all.push(given.optional(binder, "max_snippets", 3, Type::Int64)?);
            all.push(given.optional(binder, "content_type", "text/plain", Type::String)?);
            Expr::call(&SNIPPET, all, Type::Json)
        }
        "TOKENLIST_CONCAT" => Expr::call(
            &TOKENLIST_CONCAT,
            given.operands(binder, &[Type::Bytes.array()])?,
            Type::Bytes,
        ),
        _ if name.starts_with("TOKEN") => tokenize(binder, &mut given)?,
        _ => approximate(binder, &mut given, call)?,
    };
    match given.named.iter().find(|(name, _)| !IGNORED.split(' ').any(|own| own == name)) {
        Some((other, _)) => {
            Err(Error::type_error(format!("{name} has no optional argument `{other}`")))
        }
        None => Ok(Some(bound.into())),
    }
}

/// `APPROX_X(a, b, options => …)` takes the vectors that `X(a, b)` takes.
fn approximate(
    binder: &mut Binder<'_>,
    given: &mut Arguments<'_>,
    call: &ast::Function,
) -> Result<Expr> {
    let mut call = call.clone();
    call.name = vec![ast::Ident::new(given.function.trim_start_matches("APPROX_"))].into();
    if let FunctionArguments::List(list) = &mut call.args {
        list.args.retain(|argument| matches!(argument, FunctionArg::Unnamed(_)));
    }
    let mut bound = binder.expr(&ast::Expr::Function(call))?.expr;
    if let ExprKind::Call(function, arguments) | ExprKind::SafeCall(function, arguments) =
        &mut bound.kind
        && let Some(own) = APPROXIMATE.iter().find(|own| own.name == given.function)
    {
        *function = own;
        arguments.extend(
            given
                .take("options")
                .map(|options| binder.expr(options))
                .transpose()?
                .map(|of| of.expr),
        );
    }
    Ok(bound)
}

fn tokenize(binder: &mut Binder<'_>, given: &mut Arguments<'_>) -> Result<Expr> {
    let tokenizer = given.tokenizer()?;
    let operands =
        given.plain.iter().map(|value| binder.expr(value)).collect::<Result<Vec<Operand>>>()?;
    let [value] = &operands[..] else { return Err(misuse(given.function, &operands)) };
    let fitting = [Type::String, Type::String.array()]
        .into_iter()
        .find(|of| binder.dialect.converts(value, of));
    let value = match fitting {
        _ if tokenizer == Tokenizer::Exact => value.expr.clone(),
        Some(of) => binder.convert(value.clone(), &of)?,
        None => return Err(misuse(given.function, &operands)),
    };
    let content_type = given.optional(binder, "content_type", "text/plain", Type::String)?;
    Ok(Expr::call(&TOKENIZE, vec![value, empty_list(tokenizer), content_type], Type::Bytes))
}

fn empty_list(tokenizer: Tokenizer) -> Expr {
    Expr::literal(TokenList { tokenizer, texts: Vec::new() }.encode(), Type::Bytes)
}

fn search(binder: &mut Binder<'_>, given: &mut Arguments<'_>) -> Result<Expr> {
    let mut all = given.operands(binder, &[Type::Bytes, Type::String])?;
    let function: &'static Function = match given.function {
        "SEARCH" => {
            all.push(given.optional(binder, "dialect", "rquery", Type::String)?);
            &SEARCH
        }
        "SEARCH_SUBSTRING" => {
            all.push(given.optional(binder, "relative_search_type", "", Type::String)?);
            &SEARCH_SUBSTRING
        }
        _ => {
            all.push(given.optional(binder, "min_ngrams", 2, Type::Int64)?);
            all.push(given.optional(binder, "min_ngrams_percent", 0.0, Type::Float64)?);
            &SEARCH_NGRAMS
        }
    };
    let is_merged = binder.is_property_with_tokens(&all[0]);
    if given.function != "SEARCH_NGRAMS" && !is_merged && !binder.has_search_index(&all[0]) {
        let feature = format!("{} without a search index", given.function);
        binder.refuse_if_strict(&feature, "run CREATE SEARCH INDEX for the TOKENLIST column")?;
    }
    let of = Type::Bytes.array();
    let terms = match all[0].as_column().and_then(|column| binder.tokens_of(column)) {
        Some((id, tokenizer)) if !all[1].has_subquery() && !all[2].has_subquery() => {
            let known = [
                Expr::literal(i64::from(id), Type::Int64),
                Expr::literal(function.name, Type::String),
                empty_list(tokenizer),
            ];
            Expr::call(&TERMS, known.into_iter().chain(all[1..3].iter().cloned()).collect(), of)
        }
        _ => Expr::literal(Datum::Null, of),
    };
    all.push(terms);
    Ok(Expr::call(function, all, Type::Bool))
}

/// The tokenizer of an expression that makes a `TOKENLIST`, if its text shows it. `of_column` knows
/// that of another column.
pub(crate) fn tokenizer_of(
    expr: &ast::Expr,
    of_column: &dyn Fn(&str) -> Option<Tokenizer>,
) -> Option<Tokenizer> {
    match expr {
        ast::Expr::Nested(inner) => tokenizer_of(inner, of_column),
        ast::Expr::Identifier(name) => of_column(&name.value),
        ast::Expr::Function(call) => {
            let name = call.name.0.last()?.to_string().to_uppercase();
            let mut given = Arguments::of(&name, call).ok()?;
            match &given.plain[..] {
                [ast::Expr::Array(lists)] if name == "TOKENLIST_CONCAT" => {
                    let all: Option<Vec<Tokenizer>> =
                        lists.elem.iter().map(|list| tokenizer_of(list, of_column)).collect();
                    all.filter(|all| all.iter().all(|own| *own == all[0]))?.pop()
                }
                _ => given.tokenizer().ok().filter(|found| *found != Tokenizer::Exact),
            }
        }
        _ => None,
    }
}

impl<'c> Arguments<'c> {
    fn of(function: &'c str, call: &'c ast::Function) -> Result<Arguments<'c>> {
        let mut given = Arguments { function, plain: Vec::new(), named: Vec::new() };
        let FunctionArguments::List(list) = &call.args else { return Ok(given) };
        for argument in &list.args {
            match argument {
                FunctionArg::Unnamed(FunctionArgExpr::Expr(value)) => given.plain.push(value),
                FunctionArg::Named { name, arg: FunctionArgExpr::Expr(value), operator: _ } => {
                    given.named.push((name.value.to_lowercase(), value));
                }
                other => {
                    return Err(Error::unsupported(format!(
                        "`{other}` is not supported in {function}"
                    )));
                }
            }
        }
        Ok(given)
    }

    fn take(&mut self, name: &str) -> Option<&'c ast::Expr> {
        let position = self.named.iter().position(|(own, _)| own == name)?;
        Some(self.named.remove(position).1)
    }

    /// Binds the arguments without names.
    fn operands(&self, binder: &mut Binder<'_>, types: &[Type]) -> Result<Vec<Expr>> {
        let operands =
            self.plain.iter().map(|value| binder.expr(value)).collect::<Result<Vec<Operand>>>()?;
        let fits = |(operand, of): (&Operand, &Type)| binder.dialect.converts(operand, of);
        if operands.len() != types.len() || !operands.iter().zip(types).all(fits) {
            return Err(misuse(self.function, &operands));
        }
        operands.into_iter().zip(types).map(|(operand, of)| binder.convert(operand, of)).collect()
    }

    fn optional(
        &mut self,
        binder: &mut Binder<'_>,
        name: &str,
        default: impl Into<Datum>,
        of: Type,
    ) -> Result<Expr> {
        let Some(value) = self.take(name) else { return Ok(Expr::literal(default, of)) };
        let operand = binder.expr(value)?;
        if !binder.dialect.converts(&operand, &of) {
            return Err(Error::type_error(format!(
                "`{name}` of {} must have the type {of}",
                self.function
            )));
        }
        binder.convert(operand, &of)
    }

    /// Reads an argument that decides the stored tokens. It must be a literal.
    fn literal<T: std::str::FromStr>(&mut self, name: &str) -> Result<Option<T>> {
        let invalid =
            |value| Error::type_error(format!("`{value}` is not a valid literal for `{name}`"));
        self.take(name)
            .map(|value| value.to_string().to_lowercase().parse().map_err(|_| invalid(value)))
            .transpose()
    }

    fn tokenizer(&mut self) -> Result<Tokenizer> {
        let kind = match self.function {
            "TOKENIZE_FULLTEXT" => {
                return Ok(Tokenizer::Words(self.literal("remove_diacritics")?.unwrap_or(false)));
            }
            "TOKENIZE_SUBSTRING" => Tokenizer::Substrings,
            "TOKENIZE_NGRAMS" => Tokenizer::Grams,
            _ => return Ok(Tokenizer::Exact),
        };
        let is_plain = self.literal("remove_diacritics")?.unwrap_or(false);
        let least = self.literal("ngram_size_min")?.unwrap_or(1);
        let most = self.literal("ngram_size_max")?.unwrap_or(least.max(4));
        if least == 0 || least > most || most > GRAM_MAX {
            return Err(Error::type_error(format!(
                "ngram_size_min and ngram_size_max must ascend, from 1 to {GRAM_MAX}"
            )));
        }
        Ok(kind(Grams { least, most, is_plain }))
    }
}

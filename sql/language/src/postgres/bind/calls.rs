//! Calls of functions and operators.

use super::{all_given, given};
use crate::bind::aggregate::Written;
use crate::bind::scope::{Level, Named};
use crate::bind::window::needs_over;
use crate::bind::{Binder, Operand};
use crate::postgres::parse::{expression, sequence_of};
use crate::postgres::resolve::{Binding, Failure, choose};
use crate::postgres::{self, CATALOG};
use engine::tree::{Expr, ExprKind};
use scalar::functions::sequences::{COUNTER, NEXTVAL};
use scalar::postgres::order::EXTREMES;
use scalar::postgres::signature::names;
use scalar::postgres::signature::{Implementation, Signature, Slot, signatures};
use scalar::postgres::{name_of, oid_of};
use scalar::{Datum, Field, Type};
use sqlparser::ast::{self, FunctionArg, FunctionArgExpr, FunctionArguments};
use tables::postgres::quote_path;
use tables::postgres::{BaseType, STREAM_FUNCTION, SqlState};
use tables::{Error, Result};

/// The names of the parameters of the functions that take named arguments, with their defaults.
const NAMED: [(&str, &[(&str, &str)]); 6] = [
    (
        "make_interval",
        &[
            ("years", "0"),
            ("months", "0"),
            ("weeks", "0"),
            ("days", "0"),
            ("hours", "0"),
            ("mins", "0"),
            ("secs", "0"),
        ],
    ),
    (
        "jsonb_set",
        &[("jsonb_in", ""), ("path", ""), ("replacement", ""), ("create_if_missing", "true")],
    ),
    ("spanner.approx_cosine_distance", APPROXIMATE),
    ("spanner.approx_dot_product", APPROXIMATE),
    ("spanner.approx_euclidean_distance", APPROXIMATE),
    (
        "jsonb_insert",
        &[("jsonb_in", ""), ("path", ""), ("replacement", ""), ("insert_after", "false")],
    ),
];
const APPROXIMATE: &[(&str, &str)] = &[("vector1", ""), ("vector2", ""), ("options", "")];
/// Functions of PostgreSQL that Meridian lacks, or has only for some types.
const ABSENT: &str = "pg_notify pg_advisory_lock_shared pg_try_advisory_lock_shared \
    pg_advisory_unlock_shared pg_advisory_xact_lock_shared pg_try_advisory_xact_lock_shared to_char to_number gcd lcm txid_current pg_current_xact_id \
    has_table_privilege has_schema_privilege has_database_privilege has_column_privilege pg_has_role \
    pg_terminate_backend jsonb_path_query jsonb_path_query_first jsonb_path_query_array jsonb_path_exists to_tsvector \
    to_tsquery plainto_tsquery regr_slope regr_intercept regr_r2 regr_count";
/// The functions of Cloud Spanner that GoogleSQL's rules bind.
const SEARCH: &str = "spanner.score spanner.score_ngrams spanner.search spanner.search_ngrams \
    spanner.search_substring spanner.snippet spanner.token spanner.tokenize_bool \
    spanner.tokenize_fulltext spanner.tokenize_jsonb spanner.tokenize_ngrams spanner.tokenize_number \
    spanner.tokenize_substring spanner.tokenlist_concat";
/// Those that read a counter.
const COUNTERS: [&str; 2] =
    ["spanner.get_internal_sequence_state", "spanner.get_table_column_identity_state"];
/// The OID of the type `unknown`.
const UNKNOWN_OID: u32 = 705;

/// A call whose signature is chosen, and whose arguments are converted.
pub(super) struct Resolved {
    pub signature: &'static Signature,
    pub arguments: Vec<Expr>,
    /// The type of the result, or of each row of a set.
    pub result: Type,
}

/// The error for a call that no signature fits, or several.
pub(super) fn unresolved(failure: &Failure, name: &str, operands: &[Operand]) -> Error {
    if ABSENT.split_ascii_whitespace().any(|absent| absent == name) {
        return Error::unsupported(format!("{name} is not supported with these arguments"));
    }
    let types = Vec::from_iter(
        operands.iter().map(|operand| given(operand).map_or("unknown".to_owned(), name_of)),
    );
    let (state, verb) = match failure {
        Failure::NoneFits => (SqlState::UndefinedFunction, "does not exist"),
        Failure::Ambiguous => (SqlState::AmbiguousFunction, "is not unique"),
    };
    let message = match &types[..] {
        [left, right] if is_symbol(name) => format!("operator {verb}: {left} {name} {right}"),
        [only] if is_symbol(name) => format!("operator {verb}: {name} {only}"),
        _ => format!("function {name}({}) {verb}", types.join(", ")),
    };
    state.error(message).with_hint("You might need to add explicit type casts.")
}

pub(super) fn is_symbol(name: &str) -> bool {
    !name.starts_with(|char: char| char.is_alphabetic() || char == '_')
}

/// The name of a function without its schema.
pub(super) fn function_name(name: &ast::ObjectName) -> Result<&str> {
    let parts = Vec::from_iter(name.0.iter().filter_map(|part| Some(&part.as_ident()?.value[..])));
    match parts[..] {
        [name] | [CATALOG | "information_schema" | postgres::PUBLIC, name] => Ok(name),
        ["spanner", name @ ("pending_commit_timestamp" | "timestamp_with_nanos")] => Ok(name),
        ["spanner", name]
            if let Some(full) = names()
                .chain(SEARCH.split(' '))
                .chain(COUNTERS)
                .find(|full| full.strip_prefix("spanner.") == Some(name)) =>
        {
            Ok(full)
        }
        ["spanner", "concat"] => Ok("spanner.concat"),
        ["spanner", "array_cat"] => Ok("spanner.array_cat"),
        ["pg", "ilike"] => Ok("pg.ilike"),
        ["pg", "not_ilike"] => Ok("pg.not_ilike"),
        ["spanner", "debug_tokenlist" | "ml_predict_row"] | ["hll_count", _] => {
            Err(crate::bind::refusal(&parts.join(".")))
        }
        ["spanner", name] if name.starts_with(STREAM_FUNCTION) => {
            let error = Error::unsupported("a change stream cannot be read by this statement");
            Err(error
                .with_hint("Use meridian watch, or ExecuteStreamingSql of the Cloud Spanner API."))
        }
        _ => Err(SqlState::UndefinedFunction
            .error(format!("function {} does not exist", parts.join(".")))),
    }
}

/// Ends the name of a function that must ignore the locale.
const ASCII: &str = ".ascii";

impl Binder<'_> {
    pub(super) fn operator(&mut self, symbol: &str, mut operands: Vec<Operand>) -> Result<Expr> {
        if let (Some(comparison), 2) = (super::comparisons::named(symbol), operands.len()) {
            let right = operands.remove(1);
            let [left, right] = self.comparable(comparison, operands.remove(0), right)?;
            return Ok(Expr::compare(comparison, left, right));
        }
        let is_integer = |operand: &Operand| {
            given(operand)
                .is_some_and(|given| matches!(given.base(), Some(BaseType::Int2 | BaseType::Int4)))
        };
        if self.environment.postgres.is_some_and(|options| options.has_wide_integers)
            && operands.iter().all(is_integer)
        {
            let wide =
                operands.into_iter().map(|operand| Ok(self.convert(operand, &Type::Int64)?.into()));
            operands = wide.collect::<Result<_>>()?;
        }
        let is_of_spanner = symbol == "spanner.||";
        let symbol = if is_of_spanner { "||" } else { symbol };
        let resolved = self.resolved(symbol, operands, None)?;
        let is_array = |argument: &Expr| argument.data_type.element().is_some();
        if symbol == "||" && resolved.arguments.iter().all(is_array) {
            if let (Some(findings), None) = (&mut self.findings, &self.view) {
                findings.joins_arrays = true;
            }
            if is_of_spanner || self.has_null_rule() {
                return self.unless_null(resolved);
            }
        }
        self.applied(resolved)
    }

    /// Cloud Spanner gives NULL where PostgreSQL skips a NULL argument.
    fn unless_null(&mut self, mut call: Resolved) -> Result<Expr> {
        let mut variables = Vec::new();
        for argument in &mut call.arguments {
            *argument = self.variable(argument.clone(), &mut variables);
        }
        let has_null = Expr::or(call.arguments.iter().cloned().map(Expr::is_null));
        let value = self.applied(call)?;
        let data_type = value.data_type.clone();
        let arms = vec![has_null, Expr::literal(Datum::Null, data_type.clone()), value];
        Ok(with_variables(variables, Expr { kind: ExprKind::Case(arms), data_type }))
    }

    /// Outside the port all integers arrive as `bigint`, but many functions take only `integer`.
    /// Returns the operands, of which as few as possible at the end are narrowed (G35).
    fn narrowed(
        &mut self,
        name: &str,
        candidates: &[Option<Vec<&Slot>>],
        mut operands: Vec<Operand>,
    ) -> Result<Vec<Operand>> {
        let (narrow, mut types) = (Type::from(BaseType::Int4), all_given(&operands));
        let first = (0..operands.len()).rev().find(|position| {
            if types[*position] == Some(&Type::Int64) {
                types[*position] = Some(&narrow);
            }
            choose(candidates, &types, is_symbol(name)).is_ok()
        });
        for operand in operands.iter_mut().skip(first.unwrap_or(usize::MAX)) {
            if given(operand) == Some(&Type::Int64) {
                *operand = self.cast_to(operand.clone(), &narrow)?.into();
            }
        }
        Ok(operands)
    }

    /// `row` is the type that a list of columns gives to a function that returns rows of any type.
    pub(super) fn resolved(
        &mut self,
        name: &str,
        mut operands: Vec<Operand>,
        row: Option<Type>,
    ) -> Result<Resolved> {
        if !name.contains("json")
            && operands.iter().any(|operand| super::is_matrix(&operand.expr.data_type))
        {
            return Err(crate::bind::refusal("an array with several dimensions"));
        }
        let has_cases = matches!(name, "lower" | "upper" | "initcap" | "~~*")
            && self.environment.catalog.has_all_letters()
            && !operands.iter().any(|operand| self.is_collated(&operand.expr));
        let name = name.trim_end_matches(ASCII);
        let all = if has_cases { signatures(&format!("{name}.utf8")) } else { signatures(name) };
        let candidates =
            Vec::from_iter(all.iter().map(|signature| signature.slots(operands.len())));
        let mut chosen = choose(&candidates, &all_given(&operands), is_symbol(name));
        let is_exact = self.view.is_none()
            && self.environment.postgres.is_some_and(|options| options.is_of_port);
        if matches!(chosen, Err(Failure::NoneFits)) && !is_exact {
            operands = self.narrowed(name, &candidates, operands)?;
            chosen = choose(&candidates, &all_given(&operands), is_symbol(name));
        }
        let types = all_given(&operands);
        let index = chosen.map_err(|failure| unresolved(&failure, name, &operands))?;
        let (signature, slots) = (&all[index], candidates[index].as_deref().unwrap_or_default());
        let binding = Binding::of(slots, &types)
            .ok_or_else(|| unresolved(&Failure::NoneFits, name, &operands))?;
        let wanted = slots
            .iter()
            .zip(&types)
            .map(|(slot, given)| binding.type_of(slot, *given))
            .collect::<Result<Vec<Type>>>()?;
        let field = |(name, slot): &(&str, Slot)| {
            Ok(Field { name: (*name).to_owned(), of: binding.type_of(slot, None)? })
        };
        let result = match &signature.results[..] {
            [(_, Slot::Record)] => row.ok_or_else(|| {
                Error::syntax(
                    "a column definition list is required for functions returning \"record\"",
                )
            })?,
            // The greatest of several `char(n)` keeps its length.
            [(_, slot)] => binding.type_of(slot, wanted.first())?,
            columns => Type::Struct(columns.iter().map(field).collect::<Result<_>>()?),
        };
        let arguments =
            operands.into_iter().zip(&wanted).map(|(operand, to)| self.convert(operand, to));
        Ok(Resolved { signature, arguments: arguments.collect::<Result<_>>()?, result })
    }

    /// The value of a call. That of a set is an array.
    pub(super) fn applied(
        &mut self,
        Resolved { signature, arguments, result }: Resolved,
    ) -> Result<Expr> {
        let result = if signature.is_set { result.array() } else { result };
        match signature.implementation {
            Implementation::Own(function) => Ok(Expr::call(function, arguments, result)),
            Implementation::Shared(function) => Ok(Expr::call(function, arguments, result)),
            Implementation::Sql(text) => {
                self.expanded_text(text, arguments).and_then(|value| self.cast_to(value, &result))
            }
            Implementation::Aggregate(_) => {
                Err(SqlState::GroupingError.error("aggregate functions are not allowed here"))
            }
        }
    }

    /// Binds an expression of the dialect's own, in which `a1`, `a2` and so on are the arguments.
    pub(super) fn expanded_text(&mut self, text: &str, arguments: Vec<Expr>) -> Result<Operand> {
        let mut variables = Vec::new();
        let named = |(index, argument): (usize, Expr)| {
            Named::new("", &format!("a{}", index + 1), self.variable(argument, &mut variables))
        };
        let level = Level::of(arguments.into_iter().enumerate().map(named).collect());
        let expr = expression(text)?;
        let outer = std::mem::replace(&mut self.is_in_fixed_text, true);
        let bound = self.apart(0, 0, |binder| binder.within(level, |binder| binder.expr(&expr)));
        self.is_in_fixed_text = outer;
        let (value, _) = bound.map_err(Error::without_position)?;
        Ok(with_variables(variables, value.expr).into())
    }

    /// Returns a value that can be used many times. If it must be computed, it joins the `variables`.
    fn variable(&mut self, value: Expr, variables: &mut Vec<(engine::tree::Col, Expr)>) -> Expr {
        if matches!(value.kind, ExprKind::Column(_) | ExprKind::Parameter(_) | ExprKind::Literal(_))
        {
            return value;
        }
        let (column, data_type) = (self.new_column("value"), value.data_type.clone());
        self.pass_collation(&value, column);
        variables.push((column, value));
        Expr::column(column, data_type)
    }

    /// Builds an expression that uses a value several times, and computes it once (B6).
    pub(super) fn shared(
        &mut self,
        value: Operand,
        build: impl FnOnce(&mut Self, Operand) -> Result<Expr>,
    ) -> Result<Expr> {
        let mut variables = Vec::new();
        let value = Operand { expr: self.variable(value.expr, &mut variables), form: value.form };
        build(self, value).map(|body| with_variables(variables, body))
    }

    /// Binds the arguments, and puts named ones in their places.
    pub(super) fn arguments(
        &mut self,
        name: &str,
        written: &[FunctionArg],
    ) -> Result<Vec<Operand>> {
        let parameters = NAMED
            .iter()
            .find(|(known, _)| *known == name)
            .map_or(&[][..], |(_, parameters)| parameters);
        let unknown = || {
            SqlState::UndefinedFunction
                .error(format!("function {name} does not exist with these arguments"))
        };
        let mut all: Vec<Option<Operand>> = Vec::new();
        for argument in written {
            let (position, value) = match argument {
                FunctionArg::Unnamed(FunctionArgExpr::Expr(value)) => (all.len(), value),
                FunctionArg::Named { name, arg: FunctionArgExpr::Expr(value), operator: _ } => (
                    parameters
                        .iter()
                        .position(|(known, _)| *known == name.value)
                        .ok_or_else(unknown)?,
                    value,
                ),
                _ => return Err(unknown()),
            };
            all.resize(all.len().max(position + 1), None);
            if all[position].replace(self.expr(value)?).is_some() {
                return Err(Error::syntax(format!("an argument of {name} is given twice")));
            }
        }
        let filled = |(position, given): (usize, Option<Operand>)| match given {
            Some(operand) => Ok(operand),
            None => self.expr(&expression(parameters[position].1).map_err(|_| unknown())?),
        };
        all.into_iter().enumerate().map(filled).collect()
    }

    pub(super) fn call(&mut self, whole: &ast::Expr, call: &ast::Function) -> Result<Expr> {
        let name = function_name(&call.name)?;
        let is_aggregate = signatures(name)
            .first()
            .is_some_and(|first| matches!(first.implementation, Implementation::Aggregate(_)));
        let plain = ast::Function {
            name: vec![ast::Ident::with_span(super::expr::name_span(call), name)].into(),
            ..call.clone()
        };
        let wrong_kind = |why: &str| Err(SqlState::WrongObjectType.error(format!("{name} {why}")));
        match (&call.over, &call.args) {
            (_, FunctionArguments::List(list)) if name == "count" && list.args.is_empty() => {
                wrong_kind("without arguments needs *")
            }
            (Some(window), _) if is_aggregate || needs_over(&plain) => {
                self.without_sets(|binder| binder.window(&Written::of(&plain)?, window))
            }
            (None, _) if is_aggregate => self.aggregate_of_its_level(&plain),
            (None, _) if needs_over(&plain) && call.within_group.is_empty() => {
                wrong_kind("is a window function, and requires an OVER clause")
            }
            (None, FunctionArguments::List(list))
                if crate::syntax::calls::clause_of(call).is_none() =>
            {
                match name {
                    "grouping" => self.grouping_bits(&plain, list),
                    _ if SEARCH.split(' ').any(|own| own == name) => self.search_call(name, call),
                    "lower" | "upper" | "initcap"
                        if let [ast::FunctionArg::Unnamed(ast::FunctionArgExpr::Expr(text))] =
                            &list.args[..]
                            && super::expr::has_collation_c(text) =>
                    {
                        self.in_ascii(name, text)
                    }
                    _ => {
                        let mut operands = self.arguments(name, &list.args)?;
                        if let (Some(written), Some(first)) =
                            (sequence_of(whole), operands.first_mut())
                        {
                            *first = Expr::literal(quote_path(&written), Type::String).into();
                            let catalog = self.environment.catalog;
                            if let Ok(found) =
                                postgres::sequence(catalog, &written, self.search_path())
                            {
                                self.note_late(found.object.id);
                            }
                        }
                        self.plain_function(name, operands)
                    }
                }
            }
            _ if !call.within_group.is_empty() && signatures(name).is_empty() => {
                Err(Error::unsupported(format!("{name} with WITHIN GROUP is not supported")))
            }
            _ => wrong_kind("is not an aggregate or window function"),
        }
    }

    fn search_call(&mut self, name: &str, call: &ast::Function) -> Result<Expr> {
        let own = name.trim_start_matches("spanner.").to_uppercase();
        let bound = crate::googlesql::bind::search::special(self, &own, call)?;
        let bound = bound.ok_or_else(|| Error::internal("a search function has no body"))?;
        Ok(self.dialect.imported(bound.expr))
    }

    /// The counter of a sequence, or of the identity column `table.column`.
    fn counter(&mut self, function: &str, name: Operand) -> Result<Expr> {
        crate::bind::refuse_if(self.view.is_some(), "the counter of a sequence in a view")?;
        let id = match &name.expr.kind {
            _ if function == COUNTERS[0] => self.sequence_id(name)?,
            ExprKind::Literal(Datum::String(text)) => {
                let (catalog, path) = (self.environment.catalog, self.search_path());
                let mut parts = scalar::postgres::session::name_parts(text);
                let column = parts.pop().unwrap_or_default();
                let table = postgres::relation(catalog, &parts.join("."), path)?;
                let id = crate::bind::sequences::identity(&format!("{table}.{column}"), catalog)?;
                Expr::literal(i64::from(id), Type::Int64)
            }
            _ => return Err(crate::bind::refusal("a computed name of an identity column")),
        };
        Ok(Expr::call(&COUNTER, vec![id], Type::Int64))
    }

    /// The id of the sequence that a name or an OID stands for.
    fn sequence_id(&mut self, name: Operand) -> Result<Expr> {
        if let ExprKind::Literal(Datum::String(text)) = &name.expr.kind {
            let written = scalar::postgres::session::name_parts(text).join(".");
            let id = postgres::sequence(self.environment.catalog, &written, self.search_path())?
                .object
                .id;
            return Ok(Expr::literal(i64::from(id), Type::Int64));
        }
        let oid = self.convert(name, &BaseType::RegClass.into())?;
        Ok(self
            .expanded_text(&format!("a1::oid::int8 - {}", scalar::postgres::FIRST_OID), vec![oid])?
            .expr)
    }

    /// Changes the case of the letters of ASCII alone, whatever the database's locale.
    pub(super) fn in_ascii(&mut self, name: &str, text: &ast::Expr) -> Result<Expr> {
        let text = self.expr(text)?;
        self.plain_function(&format!("{name}{ASCII}"), vec![text])
    }

    /// `GROUPING` has a bit for each argument.
    fn grouping_bits(
        &mut self,
        call: &ast::Function,
        list: &ast::FunctionArgumentList,
    ) -> Result<Expr> {
        if !(1..32).contains(&list.args.len()) {
            return Err(Error::syntax("GROUPING takes 1 to 31 arguments"));
        }
        let mut bits = Expr::literal(0, BaseType::Int4.into());
        for argument in &list.args {
            let args = FunctionArguments::List(ast::FunctionArgumentList {
                args: vec![argument.clone()],
                ..list.clone()
            });
            let bit = self.grouping(&ast::Function { args, ..call.clone() })?.expr;
            bits = self.expanded_text("(a1 * 2 + a2)::int4", vec![bits, bit])?.expr;
        }
        Ok(bits)
    }

    pub(super) fn plain_function(
        &mut self,
        name: &str,
        mut operands: Vec<Operand>,
    ) -> Result<Expr> {
        match (name, &operands[..], BaseType::named(name)) {
            ("coalesce", [_, ..], _) => self
                .unified(operands, "COALESCE")
                .map(|(all, data_type)| Expr { kind: ExprKind::Coalesce(all), data_type }),
            ("greatest" | "least", [_, ..], _) => {
                let (all, data_type) = self.unified(operands, &name.to_uppercase())?;
                Ok(Expr::call(&EXTREMES[usize::from(name == "least")], all, data_type))
            }
            ("nextval", [_], _) => {
                crate::bind::refuse_if(self.view.is_some(), "nextval in a view")?;
                Ok(Expr::call(&NEXTVAL, vec![self.sequence_id(operands.remove(0))?], Type::Int64))
            }
            ("setval" | "currval" | "pg_sequence_last_value", [first, ..], _) => {
                crate::bind::refuse_if(
                    name == "setval" && self.view.is_some(),
                    "setval in a view",
                )?;
                operands[0] = self.sequence_id(first.clone())?.into();
                self.resolved(name, operands, None).and_then(|call| self.applied(call))
            }
            ("format_type", [_, _], _) if self.has_enums() => {
                let (mut call, mut variables) = (self.resolved(name, operands, None)?, Vec::new());
                call.arguments[0] = self.variable(call.arguments[0].clone(), &mut variables);
                let arguments = vec![call.arguments[0].clone(), self.applied(call)?];
                let text = "CASE WHEN a1 < 16384 THEN a2 ELSE coalesce((SELECT shown FROM pg_catalog.pg_type WHERE oid = a1), a2) END";
                Ok(with_variables(variables, self.expanded_text(text, arguments)?.expr))
            }
            (_, [_], _) if COUNTERS.contains(&name) => self.counter(name, operands.remove(0)),
            ("concat" | "array_cat" | "spanner.concat" | "spanner.array_cat", [_, ..], _)
                if name.starts_with("spanner.") || self.has_null_rule() =>
            {
                let call = self.resolved(name.trim_start_matches("spanner."), operands, None)?;
                self.unless_null(call)
            }
            ("nullif", [_, _], _) => {
                let other = operands.remove(1);
                self.null_if(operands.remove(0), other)
            }
            ("pg_typeof", [value], _) => Ok(Expr::literal(
                i64::from(given(value).map_or(UNKNOWN_OID, oid_of)),
                BaseType::RegType.into(),
            )),
            ("current_database" | "current_catalog", [], _)
                if !self.environment.postgres.is_some_and(|options| options.is_of_port) =>
            {
                Ok(self
                    .expanded_text("(SELECT datname FROM pg_catalog.pg_database)", Vec::new())?
                    .expr)
            }
            ("pending_commit_timestamp", [], _) => {
                Ok(Expr::literal(Datum::PENDING_COMMIT_TIMESTAMP, Type::Timestamp))
            }
            (_, [_], Some(base)) => self.cast_to(operands.remove(0), &base.into()),
            _ => {
                let resolved = self.resolved(name, operands, None)?;
                let is_set = resolved.signature.is_set;
                self.applied(resolved)
                    .and_then(|value| if is_set { self.row_of_set(value) } else { Ok(value) })
            }
        }
    }

    /// A set in a select list repeats the row for each of its own. Equal calls advance together.
    fn row_of_set(&mut self, array: Expr) -> Result<Expr> {
        let misplaced = || Error::unsupported("set-returning functions are not supported here");
        let known = self.level().arrays.as_ref().ok_or_else(misplaced)?;
        if array.uses(|column| known.iter().any(|(element, _)| *element == column)) {
            return Err(misplaced());
        }
        match known.iter().find(|(_, other)| other.is_like(&array) && !array.is_volatile()) {
            Some((element, _)) => {
                Ok(Expr::column(*element, crate::bind::from::element_type(&array.into())?))
            }
            None => self.element(array.into()),
        }
    }

    pub(super) fn without_sets<T>(&mut self, bind: impl FnOnce(&mut Self) -> T) -> T {
        let arrays = self.level().arrays.take();
        let result = bind(self);
        self.level().arrays = arrays;
        result
    }
}

fn with_variables(variables: Vec<(engine::tree::Col, Expr)>, body: Expr) -> Expr {
    variables.into_iter().rfold(body, |body, (column, value)| Expr {
        data_type: body.data_type.clone(),
        kind: ExprKind::Let(column, Box::new([value, body])),
    })
}

//! Binds a text that a schema is about to store, to find out what its meaning depends on.

use super::deparse::level_of;
use crate::bind::{Binder, Environment, Parameters, Receiver, no_system_tables};
use crate::postgres::parse::{expression, parse, sequence_of};
use crate::postgres::{Options, path_of_view};
use crate::syntax::{Ast, walk};
use engine::tree::{Expr, ExprKind};
use scalar::{Datum, Type, Volatility, Zone};
use std::ops::ControlFlow;
use tables::Result;
use tables::catalog::{Catalog, Column, Dialect};
use tables::postgres::BaseType;

/// What the binder has met in a text.
#[derive(Default)]
pub(crate) struct Findings {
    /// The literals that are read as `timestamptz`.
    pub times: Vec<String>,
    /// Whether `||` joins two arrays.
    pub joins_arrays: bool,
    /// Whether the value of an expression depends on the time zone, apart from its literals.
    pub reads_zone: bool,
    /// Whether it depends on the clock or on chance.
    pub varies: bool,
}

impl Findings {
    /// Examines an expression of a table, whose value goes to `target`. Returns `None` for an
    /// invalid text: the schema change reports its error.
    pub(crate) fn of_expression(
        columns: &[Column],
        target: Option<&Column>,
        text: &str,
        zone: Option<&Zone>,
    ) -> Option<Findings> {
        if target.is_some_and(|column| column.data_type.has_tokens()) {
            return None;
        }
        let catalog = Catalog::around(Dialect::Postgres, columns.iter().chain(target));
        let (mut expr, number) = (expression(text).ok()?, expression("1::bigint").ok()?);
        // That catalog has no sequences.
        let _: ControlFlow<()> = walk::expressions_mut(&mut expr, |part| {
            if sequence_of(part).is_some() {
                *part = number.clone();
            }
            ControlFlow::Continue(())
        });
        let ((value, _), findings) =
            examined(&catalog, &Options::of_stored(&catalog), zone, |binder| {
                let level = level_of(binder, columns);
                binder.within(level, |binder| {
                    let value = binder.expr(&expr)?;
                    match target {
                        Some(column) => binder.assigned(value, &Receiver::from(column)),
                        None => Ok(value.expr),
                    }
                })
            })?;
        Some(Findings {
            reads_zone: value.any(&reads_zone),
            varies: value.volatility() != Volatility::Immutable,
            ..findings
        })
    }

    /// Examines the query of a view. Returns `None` if it is invalid, or reads system tables.
    pub(crate) fn of_view(
        catalog: &Catalog,
        view: &str,
        text: &str,
        zone: Option<&Zone>,
    ) -> Option<Findings> {
        let (Ast::Query(query), _) = parse(text).ok()? else { return None };
        let catalog = catalog.clone().with_strict(false);
        let options = Options { search_path: path_of_view(view), ..Options::default() };
        Some(examined(&catalog, &options, zone, |binder| binder.subquery(&query))?.1)
    }
}

fn examined<T>(
    catalog: &Catalog,
    options: &Options,
    zone: Option<&Zone>,
    bind: impl FnOnce(&mut Binder<'_>) -> Result<T>,
) -> Option<(T, Findings)> {
    let (parameters, hints) = (&Parameters::of(&Default::default()), &Default::default());
    let mut binder = Binder::new(Environment {
        catalog,
        postgres: Some(options),
        zone,
        parameters,
        hints,
        system: no_system_tables,
        steps: &[],
        files: None,
        quotes: None,
    });
    binder.findings = Some(Findings::default());
    let bound = bind(&mut binder).ok()?;
    Some((bound, binder.findings.take()?))
}

fn has_zone(data_type: &Type) -> bool {
    match data_type {
        Type::Array(element) => has_zone(element),
        Type::Struct(fields) => fields.iter().any(|field| has_zone(&field.of)),
        _ => data_type.base() == Some(BaseType::Timestamptz),
    }
}

/// Whether the outermost call of an expression uses the time zone.
fn reads_zone(expr: &Expr) -> bool {
    let ExprKind::Call(function, arguments) = &expr.kind else { return false };
    let takes_zone = arguments.iter().any(|argument| has_zone(&argument.data_type));
    match (function.name, &arguments[..]) {
        // The binder leaves the cast of a text such as 'today' to each run.
        ("CAST", [Expr { kind: ExprKind::Literal(Datum::String(_)), .. }]) => {
            super::casts::has_times(&expr.data_type)
        }
        ("CAST", _) => takes_zone != has_zone(&expr.data_type),
        ("+" | "-", [_, Expr { kind: ExprKind::Literal(Datum::Interval(span)), .. }]) => {
            takes_zone && (span.months != 0 || span.days != 0)
        }
        ("+" | "-", [_, span]) => takes_zone && span.data_type.base() == Some(BaseType::Interval),
        (
            "extract" | "date_part",
            [Expr { kind: ExprKind::Literal(Datum::String(field)), .. }, _],
        ) if field.eq_ignore_ascii_case("epoch") => false,
        ("extract" | "date_part" | "date_trunc" | "to_char", [_, _])
        | ("concat" | "concat_ws" | "format" | "array_to_string", _) => takes_zone,
        ("to_timestamp", [_, _]) => true,
        _ => takes_zone && matches!(expr.data_type.base(), Some(BaseType::Json | BaseType::Jsonb)),
    }
}

//! The functions and predicates of nodes, edges and paths, and aggregate functions over arrays.

use super::element::{Element, integer};
use super::names::Names;
use crate::bind::aggregate::Written;
use crate::bind::scope::{Level, Locals, Named};
use crate::bind::{Binder, Operand, is_same};
use crate::googlesql::bind::signature::misuse;
use crate::googlesql::bind::time::positional;
use crate::googlesql::parse::expression::name_of;
use crate::googlesql::parse::graph::predicates::{self, Predicate};
use crate::googlesql::parse::position;
use crate::syntax::aggregates::is_aggregate;
use engine::tree::{Expr, ExprKind, Rel, SubqueryKind};
use scalar::functions::graphs as bodies;
use scalar::graph::{GraphType, Kind, TableLayout};
use scalar::order::Comparison;
use scalar::{Datum, Function, Type};
use sqlparser::ast::{self, Ident};
use tables::{Error, Result};

/// The type of a function's result, from that of its argument.
type Returns = fn(&GraphType) -> Type;

const ELEMENTS: &[Kind] = &[Kind::Node, Kind::Edge];

/// The functions of one argument, with the kinds that it can have.
#[rustfmt::skip]
static UNARY: [(&Function, &[Kind], Returns); 14] = [
    (&bodies::DEFINITION_NAME, ELEMENTS, |_| Type::String),
    (&bodies::DESTINATION_NODE_ID, &[Kind::Edge], |_| Type::String),
    (&bodies::EDGES, &[Kind::Path], |path| path.part(Kind::Edge).array()),
    (&bodies::ELEMENT_ID, ELEMENTS, |_| Type::String),
    (&bodies::IS_ACYCLIC, &[Kind::Path], |_| Type::Bool),
    (&bodies::IS_SIMPLE, &[Kind::Path], |_| Type::Bool),
    (&bodies::IS_TRAIL, &[Kind::Path], |_| Type::Bool),
    (&bodies::LABELS, ELEMENTS, |_| Type::String.array()),
    (&bodies::NODES, &[Kind::Path], |path| path.part(Kind::Node).array()),
    (&bodies::PATH_FIRST, &[Kind::Path], |path| path.part(Kind::Node)),
    (&bodies::PATH_LAST, &[Kind::Path], |path| path.part(Kind::Node)),
    (&bodies::PATH_LENGTH, &[Kind::Path], |_| Type::Int64),
    (&bodies::PROPERTY_NAMES, ELEMENTS, |_| Type::String.array()),
    (&bodies::SOURCE_NODE_ID, &[Kind::Edge], |_| Type::String),
];

impl Binder<'_> {
    /// Binds an expression, if it is one that only graph queries have.
    pub(crate) fn graph_expr(&mut self, expr: &ast::Expr) -> Result<Option<Operand>> {
        let bound = match expr {
            ast::Expr::BinaryOp { left, op, right }
                if let Some((of, is_negated)) = Predicate::of(op) =>
            {
                let holds = self.predicate(of, &op.to_string(), left, right)?;
                Some(if is_negated { holds.negated() } else { holds })
            }
            ast::Expr::Function(call) if call.over.is_some() => self.is_first(call)?,
            ast::Expr::Function(call) if is_aggregate(expr) && call.name.0.len() == 1 => {
                let level = self.levels.iter().rfind(|level| !level.is_variable);
                level
                    .is_some_and(|level| level.folds_arrays)
                    .then(|| self.folded(call))
                    .transpose()?
            }
            ast::Expr::Function(call) => self.graph_call(call)?,
            _ => None,
        };
        Ok(bound.map(Operand::from))
    }

    fn predicate(
        &mut self,
        of: Predicate,
        name: &str,
        left: &ast::Expr,
        right: &ast::Expr,
    ) -> Result<Expr> {
        let left = self.expr(left)?;
        if of == Predicate::Labeled {
            let both = Element::of(&left).zip(kind_of(&left));
            let (element, kind) = both.ok_or_else(|| misuse(name, std::slice::from_ref(&left)))?;
            let labels = predicates::labels(right)?;
            return element.has_labels(kind, &labels);
        }
        let both = [left, self.expr(right)?];
        if both.each_ref().map(kind_of) != [Some(Kind::Node), Some(Kind::Edge)] {
            return Err(misuse(name, &both));
        }
        let function =
            if of == Predicate::Source { &bodies::IS_SOURCE } else { &bodies::IS_DESTINATION };
        Ok(Expr::call(function, both.map(|operand| operand.expr).into(), Type::Bool))
    }

    fn graph_call(&mut self, call: &ast::Function) -> Result<Option<Expr>> {
        let name = &name_of(&call.name).to_uppercase()[..];
        let unary = UNARY.iter().find(|(function, ..)| function.name == name);
        let is_known = unary.is_some()
            || matches!(name, "ALL_DIFFERENT" | "PATH" | "PROPERTY_EXISTS" | "SAME")
            || name == "FLATTEN" && self.is_in_graph();
        if !is_known {
            return Ok(None);
        }
        let arguments = positional(call);
        let arguments = arguments
            .ok_or_else(|| Error::type_error(format!("{name} takes only plain arguments")))?;
        match (name, &arguments[..]) {
            ("PROPERTY_EXISTS", &[element, ast::Expr::Identifier(property)]) => {
                return self.property_exists(element, property).map(Some);
            }
            ("FLATTEN", &[path]) => return self.flatten(path).map(Some),
            _ => {}
        }
        let operands = arguments.into_iter().map(|argument| self.expr(argument));
        let operands = operands.collect::<Result<Vec<Operand>>>()?;
        let types = operands.iter().map(|of| of.expr.data_type.graph()).collect::<Option<Vec<_>>>();
        let found = match (name, unary, &types.unwrap_or_default()[..]) {
            (_, Some((function, kinds, returns)), [only]) if kinds.contains(&only.kind) => {
                Some((*function, returns(only)))
            }
            ("SAME" | "ALL_DIFFERENT", _, [first, rest @ ..])
                if first.kind != Kind::Path
                    && !rest.is_empty()
                    && rest.iter().all(|of| of.kind == first.kind) =>
            {
                Some((
                    if name == "SAME" { &bodies::SAME } else { &bodies::ALL_DIFFERENT },
                    Type::Bool,
                ))
            }
            ("PATH", _, all) => path_through(all).map(|path| (&bodies::PATH, path)),
            _ => None,
        };
        let (function, result) = found.ok_or_else(|| misuse(name, &operands))?;
        Ok(Some(Expr::call(function, operands.into_iter().map(|of| of.expr).collect(), result)))
    }

    fn property_exists(&mut self, element: &ast::Expr, name: &Ident) -> Result<Expr> {
        let operand = self.expr(element)?;
        let both = Element::of(&operand).zip(kind_of(&operand));
        let (element, kind) = both.ok_or_else(|| misuse("PROPERTY_EXISTS", &[operand]))?;
        let slot = element.layout.slots.iter().position(|slot| is_same(&slot.name, &name.value));
        let unknown = || Error::unknown_object("property", &name.value).at(position(name.span));
        let dynamic = element.dynamic_property(&name.value);
        if slot.is_none() && dynamic.is_none() {
            return Err(unknown());
        }
        let declares =
            |table: &TableLayout| slot.is_some_and(|slot| table.properties.contains(&slot));
        let is_declared = element.is_among(&element.layout.tables_with(kind, declares));
        Ok(Expr::or([is_declared].into_iter().chain(dynamic.map(|of| of.is_null().negated()))))
    }

    /// Binds `FLATTEN(array.field)`, which has the field of each element.
    fn flatten(&mut self, path: &ast::Expr) -> Result<Expr> {
        let ((root, _), values) = (self.start_of(path)?, self.flattened(path)?);
        let data_type = values.expr.data_type.clone();
        if data_type.element().is_none() {
            return Err(misuse("FLATTEN", &[values]));
        }
        let arms =
            vec![root.expr.is_null(), Expr::literal(Datum::Null, data_type.clone()), values.expr];
        Ok(Expr { kind: ExprKind::Case(arms), data_type })
    }

    /// Binds `IS_FIRST(n) OVER (…)` as `ROW_NUMBER() OVER (…) <= n`.
    fn is_first(&mut self, call: &ast::Function) -> Result<Option<Expr>> {
        if !name_of(&call.name).eq_ignore_ascii_case("IS_FIRST") {
            return Ok(None);
        }
        let mut written = Written::of(call)?;
        let [count] = std::mem::take(&mut written.arguments)[..] else {
            return Err(Error::type_error("IS_FIRST needs a number of rows"));
        };
        written.name = "ROW_NUMBER".to_owned();
        let count = self.count("IS_FIRST", count)?;
        if count == integer(0) {
            self.refuse_if_strict("IS_FIRST(0)", "give a positive number")?;
        }
        let Some(window) = &call.over else { return Ok(None) };
        let number = self.without_variables(|binder| binder.window(&written, window))?;
        Ok(Some(Expr::compare(Comparison::LessOrEqual, number, count)))
    }

    /// Binds an aggregate function over the elements of the one array that its call names.
    fn folded(&mut self, call: &ast::Function) -> Result<Expr> {
        let written = Written::of(call)?;
        let mut arrays = Vec::new();
        for name in Names::of(call).used {
            let value = self.find(&[Ident::new(&name)]).ok().flatten().map(|(value, _)| value.expr);
            arrays.extend(
                value.and_then(|array| Some((name, array.data_type.element()?.clone(), array))),
            );
        }
        let Ok([(name, data_type, array)]) = <[_; 1]>::try_from(arrays) else {
            return Err(Error::type_error(format!(
                "{} must name exactly one array here",
                written.name
            ))
            .at(position(written.span))
            .with_hint("it folds a variable of a quantified pattern; RETURN and WITH fold rows"));
        };
        let [element, offset] = [&name, "offset"].map(|name| self.new_column(name));
        self.pass_proto(&array, element);
        let names = vec![Named::new("", &name, Expr::column(element, data_type))];
        let level = Level {
            aggregates: Some(Vec::new()),
            locals: Locals::since(element),
            ..Level::of(names)
        };
        let (result, level) = self.within(level, |binder| binder.aggregate(&written))?;
        let input = Box::new(Rel::Unnest { array, element, offset }.map(level.computed));
        let calls = level.aggregates.unwrap_or_default();
        let kind = SubqueryKind::Scalar(calls[0].0);
        Ok(Expr::loop_over(
            kind,
            Rel::Aggregate { input, keys: Vec::new(), calls },
            result.data_type,
        ))
    }
}

/// Builds `left || right`, if both are paths of one graph.
pub(crate) fn joined_paths([left, right]: &[Operand; 2]) -> Option<Expr> {
    let first = left.expr.data_type.graph().filter(|of| of.kind == Kind::Path)?;
    let data_type = first.union(right.expr.data_type.graph()?)?;
    Some(Expr::call(&bodies::JOIN_PATHS, vec![left.expr.clone(), right.expr.clone()], data_type))
}

fn kind_of(operand: &Operand) -> Option<Kind> {
    Some(operand.expr.data_type.graph()?.kind)
}

/// The type of a path, if nodes and edges of one graph alternate, and nodes are at both ends.
fn path_through(elements: &[&GraphType]) -> Option<Type> {
    let layout = elements.first()?.layout.clone();
    let fits = |(of, kind): (&&GraphType, &Kind)| of.kind == *kind && of.layout == layout;
    let is_path = elements.len() % 2 == 1 && elements.iter().zip(ELEMENTS.iter().cycle()).all(fits);
    let tables = elements.iter().flat_map(|of| &of.tables).copied().collect();
    is_path.then(|| GraphType { kind: Kind::Path, tables, layout }.into())
}

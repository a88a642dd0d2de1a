//! Finds the variables that the patterns of one `MATCH` declare, and gives each its type.

use super::route::labelled;
use super::{Graph, PATTERNS_MAX, count};
use crate::bind::from::Source;
use crate::bind::scope::Named;
use crate::bind::{Binder, is_same};
use crate::googlesql::parse::graph::ast::Path;
use crate::googlesql::parse::position;
use scalar::Type;
use scalar::graph::Kind;
use sqlparser::ast::Ident;
use tables::{Error, Result};

/// The variables of one `MATCH`, in the order of their first declarations.
#[derive(Default)]
pub(super) struct Variables(Vec<Variable>);

struct Variable {
    name: Ident,
    /// It has the properties of all declarations. For a group variable, it is that of one element.
    data_type: Type,
    /// The number of the quantified pattern around it, or 0.
    group: usize,
}

impl Variables {
    pub fn position(&self, name: &str) -> Option<usize> {
        self.0.iter().position(|variable| is_same(&variable.name.value, name))
    }

    pub fn type_of(&self, name: &Ident) -> Result<&Type> {
        let found = self.position(&name.value).map(|at| &self.0[at].data_type);
        found.ok_or_else(|| Error::internal("a variable of a pattern is not declared"))
    }

    fn add(&mut self, name: &Ident, data_type: Type, group: usize) -> Result<()> {
        let Some(at) = self.position(&name.value) else {
            self.0.push(Variable { name: name.clone(), data_type, group });
            return Ok(());
        };
        let known = &mut self.0[at];
        if known.group != group {
            return Err(declared_twice(name));
        }
        known.data_type = widened(name, &known.data_type, &data_type)?;
        Ok(())
    }
}

impl Binder<'_> {
    /// A variable that the rows have already gets the properties of its new declarations too. With
    /// `sees_outside`, so does an element of an enclosing query.
    pub(super) fn variables(
        &mut self,
        graph: &Graph<'_>,
        paths: &[Path],
        source: &mut Source,
        sees_outside: bool,
    ) -> Result<Variables> {
        let (mut all, mut groups) = (Variables::default(), 1);
        for Path { variable, chain, .. } in paths {
            variable.iter().try_for_each(|name| all.add(name, graph.path_type(), 0))?;
            for (filler, kind, link) in chain.fillers() {
                count(&mut self.graphs.patterns, 1, PATTERNS_MAX, "node and edge patterns")?;
                let data_type =
                    graph.type_of(kind, labelled(&graph.layout, kind, filler.labels.as_ref())?);
                let group = link.map_or(0, |link| groups + link);
                filler
                    .variable
                    .iter()
                    .try_for_each(|name| all.add(name, data_type.clone(), group))?;
            }
            groups += chain.links.len();
        }
        for Variable { name, data_type, group } in &mut all.0 {
            if sees_outside && check_new(&source.names, name).is_ok() {
                let outer = self.find(std::slice::from_ref(name))?.map(|(value, _)| value);
                let outer = outer.filter(|value| value.expr.data_type.graph().is_some());
                source.names.extend(outer.map(|value| Named::new("", &name.value, value)));
            }
            let mut earlier = source.names.iter_mut().filter(|named| named.has_name(&name.value));
            let Some(Named { value, .. }) = earlier.next() else { continue };
            if *group > 0 || earlier.next().is_some() {
                return Err(declared_twice(name));
            }
            *data_type = widened(name, &value.expr.data_type, data_type)?;
            value.expr.data_type = data_type.clone();
        }
        Ok(all)
    }
}

/// The type of a variable after one more declaration.
fn widened(name: &Ident, earlier: &Type, later: &Type) -> Result<Type> {
    match earlier.graph().zip(later.graph()) {
        Some((_, later)) if later.kind == Kind::Path => Err(declared_twice(name)),
        both => both.and_then(|(earlier, later)| earlier.union(later)).ok_or_else(|| {
            let message =
                format!("variable `{}` is declared as {earlier} and as {later}", name.value);
            Error::type_error(message).at(position(name.span))
        }),
    }
}

pub(super) fn check_new(names: &[Named], name: &Ident) -> Result<()> {
    if names.iter().any(|named| named.has_name(&name.value)) {
        Err(declared_twice(name))
    } else {
        Ok(())
    }
}

fn declared_twice(name: &Ident) -> Error {
    Error::syntax(format!("variable `{}` is declared twice", name.value))
        .at(position(name.span))
        .with_hint("only a node or an edge outside of quantified patterns can appear again")
}

//! Labels and properties that a row has in its columns. Their stored names are in lower case.

use super::element::{Element, equal};
use super::route::declaring;
use crate::googlesql::bind::signature;
use crate::googlesql::parse::graph::ast::Labels;
use engine::tree::{Expr, ExprKind};
use scalar::Type;
use scalar::functions::graphs::DYNAMIC_PROPERTY;
use scalar::graph::{Kind, Slot, TableLayout};
use tables::{Error, Result};

impl Element {
    /// The value of a dynamic column. All tables share one slot for it.
    fn dynamic(&self, slot: fn(&TableLayout) -> Option<usize>) -> Option<Expr> {
        self.tables
            .iter()
            .find_map(|table| slot(&self.layout.tables[*table]))
            .map(|slot| self.slot(slot))
    }

    pub(super) fn has_dynamic_label(&self) -> bool {
        self.dynamic(|table| table.dynamic_label).is_some()
    }

    /// Whether a loaded element matches a label expression. The result is NULL for a missing one.
    pub(super) fn has_labels(&self, kind: Kind, labels: &Labels) -> Result<Expr> {
        let declared = || Ok(self.is_among(&declaring(&self.layout, kind, Some(labels))?));
        let Some(own) = self.dynamic(|table| table.dynamic_label) else { return declared() };
        let each = |all: &[Labels]| {
            all.iter().map(|part| self.has_labels(kind, part)).collect::<Result<Vec<Expr>>>()
        };
        Ok(match labels {
            Labels::Any => declared()?,
            Labels::Not(inner) => self.has_labels(kind, inner)?.negated(),
            Labels::And(parts) => Expr::and(each(parts)?),
            Labels::Or(parts) => Expr::or(each(parts)?),
            Labels::Name(name) => {
                let wanted = Expr::literal(&name.value.to_lowercase()[..], Type::String);
                let is_own = Expr::and([equal(own.clone(), wanted), own.is_null().negated()]);
                Expr::or([is_own, declared()?])
            }
        })
    }

    /// A declared property. In a table that has it only as a dynamic one, it gets the same type.
    pub(super) fn or_dynamic(&self, slot: usize, declared: Expr) -> Result<Expr> {
        let Slot { name, of, .. } = &self.layout.slots[slot];
        let mut others = self.tables.clone();
        others.retain(|table| {
            let own = &self.layout.tables[*table];
            own.dynamic_properties.is_some() && !own.properties.contains(&slot)
        });
        let Some(member) = self.dynamic_property(name).filter(|_| !others.is_empty()) else {
            return Ok(declared);
        };
        let converted = match of {
            Type::Json => member,
            Type::Bool | Type::Int64 | Type::Float64 | Type::Float32 | Type::String => {
                signature::call(&of.to_string(), vec![member.into()], None)?
            }
            _ => {
                let message = format!(
                    "property `{name}` is {of} in one table, and can be dynamic in another"
                );
                return Err(Error::type_error(message).with_hint("declare it in both"));
            }
        };
        let kind = ExprKind::Case(vec![self.is_among(&others), converted, declared]);
        Ok(Expr { kind, data_type: of.clone() })
    }

    /// A property as JSON, if one of its tables has dynamic ones.
    pub(super) fn dynamic_property(&self, name: &str) -> Option<Expr> {
        let document = self.dynamic(|table| table.dynamic_properties)?;
        let name = Expr::literal(&name.to_lowercase()[..], Type::String);
        Some(Expr::call(&DYNAMIC_PROPERTY, vec![document, name], Type::Json))
    }
}

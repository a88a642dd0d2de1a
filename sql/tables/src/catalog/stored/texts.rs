//! Where the rows of a catalog have SQL texts, so that a [`Conversion`] reaches each of them once.

use super::meaning::Conversion;
use crate::catalog::clauses::Shape;
use crate::catalog::{Column, Definition, Function, Graph, Object, ObjectKind};

impl Conversion<'_> {
    pub(crate) fn table(self, table: &mut Definition) {
        for Column { default, on_update, generated, unchecked, .. } in &mut table.columns {
            let former = unchecked.as_mut().and_then(|rule| rule.defaults.as_mut());
            let former = former.into_iter().flat_map(|old| [&mut old.default, &mut old.on_update]);
            for formula in [default, on_update, generated].into_iter().chain(former).flatten() {
                self.text(&mut formula.text);
            }
        }
        for check in &mut table.checks {
            self.text(&mut check.formula.text);
        }
        for (_, shape) in &mut table.shapes {
            self.shape(shape);
        }
        self.spellings(&mut table.spellings);
    }

    pub(crate) fn object(self, object: &mut Object) {
        match &mut object.kind {
            ObjectKind::View(view) => self.text(&mut view.query),
            ObjectKind::Function(function) => self.function(function),
            ObjectKind::Graph(graph) => self.graph(graph),
            _ => {}
        }
        self.spellings(&mut object.spellings);
    }

    pub(crate) fn shape(self, Shape { parts, predicate }: &mut Shape) {
        for text in parts.iter_mut().flat_map(|part| &mut part.expression).chain(predicate) {
            self.text(text);
        }
    }

    pub(crate) fn function(self, function: &mut Function) {
        self.text(&mut function.body);
        for default in function.parameters.iter_mut().flat_map(|parameter| &mut parameter.default) {
            self.text(default);
        }
    }

    pub(crate) fn graph(self, graph: &mut Graph) {
        let labels = graph.elements.iter_mut().flat_map(|table| &mut table.labels);
        for property in labels.flat_map(|label| &mut label.properties) {
            self.text(&mut property.value);
        }
    }
}

//! Binds the declaration of a graph: the keys and the properties of its tables.

use crate::bind::scope::Named;
use crate::bind::{Binder, Output, Relation, is_same};
use engine::tree::{Expr, Rel, Scan};
use scalar::Type;
use std::collections::BTreeMap;
use tables::catalog::Object;
use tables::internal::ElementTable;
use tables::{Code, Error, Result};

/// One use of an element table.
pub(super) struct Scanned {
    pub scan: Scan,
    names: Vec<Named>,
    /// The values of [`ElementTable::properties`].
    pub properties: Vec<Expr>,
}

impl Scanned {
    pub fn columns(&self, names: &[String]) -> Result<Vec<Expr>> {
        let column = |name: &String| {
            let is_meant = |named: &&Named| {
                named.synonym.iter().chain([&named.name]).any(|own| is_same(own, name))
            };
            let found = self.names.iter().find(is_meant).map(|named| named.value.expr.clone());
            found.ok_or_else(|| Error::unknown_column(self.scan.table.name(), name))
        };
        names.iter().map(column).collect()
    }
}

impl Binder<'_> {
    pub(super) fn element_table(&mut self, graph: &Object, of: &ElementTable) -> Result<Scanned> {
        self.expanding(graph, |binder| {
            let table = binder.environment.catalog.table(&of.table)?;
            let (scan, names) = binder.scan(table, of.table.rsplit('.').next().unwrap_or_default());
            binder.note_scan(&scan);
            let was_stored = std::mem::replace(&mut binder.is_in_property, true);
            let properties =
                binder.closed_all(of.properties().iter().map(|of| &of.value[..]), names.clone());
            binder.is_in_property = was_stored;
            let properties = properties?.into_iter().map(|value| value.expr).collect();
            Ok(Scanned { scan, names, properties })
        })
    }

    /// Binds a graph by itself. The result has a column for each property, and for each column that
    /// identifies or connects elements. So no change of a table can give one of them another type.
    pub(in crate::bind) fn whole_graph(&mut self, object: &Object) -> Result<Relation> {
        let tables = object.graph().map_or(&[][..], |graph| &graph.elements);
        let mut values: BTreeMap<String, (String, Expr)> = BTreeMap::new();
        for table in tables {
            let scanned = self.element_table(object, table)?;
            let ends = tables.iter().flat_map(|edge| edge.ends.iter().flatten());
            let referenced =
                ends.filter(|end| end.node == table.alias).flat_map(|end| &end.referenced);
            let own = table.ends.iter().flatten().flat_map(|end| &end.columns);
            let links = Vec::from_iter(table.key.iter().chain(own).chain(referenced).cloned());
            let link_names = links.iter().map(|name| format!("{}`.`{name}", table.table));
            let names = table.properties().into_iter().map(|property| property.name.clone());
            let all = [scanned.columns(&links)?, scanned.properties].concat();
            for (name, value) in link_names.chain(names).zip(all) {
                let entry = values.entry(name.to_lowercase());
                let (_, first) = entry.or_insert_with(|| (name.clone(), value.clone()));
                check_property(&name, &first.data_type, &value.data_type)?;
            }
        }
        let output = |(name, value): (String, Expr)| Output {
            proto: self.proto_of(&value).map(str::to_owned),
            ..Output::named(&name, self.new_column(&name), value.data_type)
        };
        let outputs = Vec::from_iter(values.into_values().map(output));
        let columns = outputs.iter().map(|output| output.column).collect();
        Ok(Relation { rel: Rel::Values { columns, rows: Vec::new() }, outputs, is_value: false })
    }
}

fn check_property(name: &str, first: &Type, own: &Type) -> Result<()> {
    if first == own {
        return Ok(());
    }
    let message = format!("property `{name}` is {first} in one table, and {own} in another");
    Err(Error::new(Code::InvalidDefinition, message).with_hint("rename one of them with AS"))
}

//! Binds the declaration of a graph: the keys and the properties of its tables.

use crate::bind::from::Source;
use crate::bind::scope::Named;
use crate::bind::{Binder, Output, Relation, is_same};
use engine::tree::{Expr, Rel};
use scalar::Type;
use scalar::graph::{Layout, Slot, TableLayout};
use std::collections::BTreeMap;
use tables::catalog::ElementTable;
use tables::catalog::Object;
use tables::{Code, Error, Result};

/// One use of an element table.
pub(super) struct Scanned {
    /// A scan, or the query of a view.
    pub rel: Rel,
    table: String,
    names: Vec<Named>,
    /// The values of [`ElementTable::properties`], and then of [`ElementTable::dynamic`].
    pub properties: Vec<Expr>,
}

impl Scanned {
    pub fn columns(&self, names: &[String]) -> Result<Vec<Expr>> {
        let column = |name: &String| {
            let is_meant = |named: &&Named| {
                named.synonym.iter().chain([&named.name]).any(|own| is_same(own, name))
            };
            let found = self.names.iter().find(is_meant).map(|named| named.value.expr.clone());
            found.ok_or_else(|| Error::unknown_column(&self.table, name))
        };
        names.iter().map(column).collect()
    }
}

impl Binder<'_> {
    pub(super) fn element_table(&mut self, graph: &Object, of: &ElementTable) -> Result<Scanned> {
        self.expanding(graph, |binder| {
            let catalog = binder.environment.catalog;
            let alias = of.table.rsplit('.').next().unwrap_or_default();
            let object = catalog.objects.find(&of.table);
            let Source { rel, names } =
                if let Some((object, view)) = object.and_then(|of| Some((of, of.view()?))) {
                    let relation =
                        binder.expanding(object, |binder| binder.view(&object.name, view))?;
                    binder.source_of(relation, Some(alias))
                } else {
                    let table = catalog.table(&of.table)?;
                    let (scan, names) = binder.scan(table, alias);
                    binder.note_scan(&scan);
                    Source { rel: Rel::Scan(scan), names }
                };
            let was_stored = std::mem::replace(&mut binder.is_in_property, true);
            let properties =
                binder.closed_all(of.properties().iter().map(|of| &of.value[..]), names.clone());
            binder.is_in_property = was_stored;
            let properties = properties?.into_iter().map(|value| value.expr).collect();
            let mut scanned = Scanned { rel, table: of.table.clone(), names, properties };
            let dynamic = Vec::from_iter(of.dynamic().into_iter().flatten().cloned());
            scanned.properties.extend(scanned.columns(&dynamic)?);
            Ok(scanned)
        })
    }

    /// Numbers the properties and the parts of keys. Tables share the slots of the same types.
    pub(super) fn layout_of(&mut self, graph: &Object, tables: &[ElementTable]) -> Result<Layout> {
        let scans = tables.iter().map(|table| self.element_table(graph, table));
        let scans = scans.collect::<Result<Vec<Scanned>>>()?;
        let mut named = BTreeMap::new();
        for (table, scanned) in tables.iter().zip(&scans) {
            for (property, value) in table.properties().into_iter().zip(&scanned.properties) {
                let has_tokens = value.as_column().is_some_and(|of| self.tokens_of(of).is_some());
                let slot =
                    Slot { name: property.name.clone(), of: value.data_type.clone(), has_tokens };
                named.entry(property.name.to_lowercase()).or_insert(slot);
            }
        }
        let (names, slots): (Vec<String>, _) = named.into_iter().unzip();
        let mut layout = Layout { name: graph.name.clone(), tables: Vec::new(), slots };
        let mut shared = BTreeMap::new();
        for (table, scanned) in tables.iter().zip(&scans) {
            let mut slots_of = |role: usize, key: Vec<Expr>| {
                let slot = |(part, Expr { data_type: of, .. })| {
                    *shared.entry((role, part, of.to_string())).or_insert_with(|| {
                        layout.slots.push(Slot { name: String::new(), of, has_tokens: false });
                        layout.slots.len() - 1
                    })
                };
                Vec::from_iter(key.into_iter().enumerate().map(slot))
            };
            let key = slots_of(0, scanned.columns(&table.key)?);
            let mut ends = Vec::new();
            for (role, end) in (1..).zip(table.ends.iter().flatten()) {
                let node = tables.iter().position(|node| node.alias == end.node);
                let node = node.ok_or_else(|| Error::unknown_object("node table", &end.node))?;
                ends.push((node, slots_of(role, scans[node].columns(&tables[node].key)?)));
            }
            let mut labels = Vec::from_iter(table.labels.iter().map(|label| label.name.clone()));
            labels.sort_by_cached_key(|label| label.to_lowercase());
            let [label, document] = table.dynamic();
            let mut slot_of = |role, column: Option<&String>| {
                Ok::<_, Error>(
                    slots_of(role, scanned.columns(&Vec::from_iter(column.cloned()))?).pop(),
                )
            };
            let (dynamic_label, dynamic_properties) = (slot_of(3, label)?, slot_of(4, document)?);
            let is_required = |name: &String| {
                let Rel::Scan(scan) = &scanned.rel else { return false };
                !table.is_view
                    && scan.table.definition().column_named(name).is_some_and(|of| {
                        of.not_null
                            && !matches!(
                                of.data_type,
                                tables::Type::Float64 | tables::Type::Float32
                            )
                    })
            };
            let has_null_keys = !table.key.iter().all(is_required);
            let mut references = tables.iter().flat_map(|edge| edge.ends.iter().flatten());
            let has_edges_at_null = has_null_keys
                && references.any(|end| {
                    end.node == table.alias
                        && !table.key.iter().all(|of| end.referenced.contains(of))
                });
            let properties = table.properties().into_iter();
            layout.tables.push(TableLayout {
                name: table.alias.clone(),
                labels,
                key,
                has_null_keys,
                has_edges_at_null,
                ends: ends.try_into().ok(),
                dynamic_label,
                dynamic_properties,
                properties: properties
                    .filter_map(|property| names.binary_search(&property.name.to_lowercase()).ok())
                    .collect(),
            });
        }
        Ok(layout)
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
            let links = table.key.iter().chain(own).chain(referenced);
            let links = Vec::from_iter(links.chain(table.dynamic().into_iter().flatten()).cloned());
            let link_names = links.iter().map(|name| format!("{}`.`{name}", table.table));
            let names = table.properties().into_iter().map(|property| property.name.clone());
            let all = [scanned.columns(&links)?, scanned.properties].concat();
            for (name, value) in link_names.chain(names).zip(all) {
                let entry = values.entry(name.to_lowercase());
                let (_, first) = entry.or_insert_with(|| (name.clone(), value.clone()));
                check_property(&name, &first.data_type, &value.data_type)?;
            }
        }
        let output = |(name, value): (String, Expr)| {
            // A `TOKENLIST` is stored as bytes. `proto` carries its type name to the system table.
            let tokens = value.as_column().and_then(|of| self.tokens_of(of)).map(|_| "TOKENLIST");
            let proto = self.proto_of(&value).or(tokens).map(str::to_owned);
            Output { proto, ..Output::named(&name, self.new_column(&name), value.data_type) }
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

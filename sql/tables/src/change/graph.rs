//! `CREATE PROPERTY GRAPH`. This file checks the names, and spells out what a statement leaves
//! implicit. The binder checks the properties, as it checks the query of a view (J14).

use super::Draft;
use crate::catalog::graph::{ElementTable, End, Graph, Label, Property, identifier};
use crate::catalog::spelling::loose;
use crate::catalog::{Column, Definition, Dialect, Object, ObjectKind, SameName, unknown_column};
use crate::error::{Code, Error, Result};
use crate::formula::Formulas;
use std::collections::{BTreeMap, BTreeSet};

/// The table or the view whose rows are elements.
struct Source {
    name: String,
    columns: Vec<Column>,
    /// The ids in the primary key. A view has none.
    key: Option<Vec<u32>>,
}

impl Draft<'_> {
    pub(super) fn create_graph(
        &mut self,
        name: &str,
        [or_replace, if_not_exists]: [bool; 2],
        graph: &Graph,
        binder: &dyn Formulas,
    ) -> Result<()> {
        if self.catalog.dialect == Dialect::Postgres {
            return Err(Error::unsupported("a property graph needs a database in GoogleSQL"));
        }
        match self.object(name).and_then(Object::graph) {
            Some(_) if if_not_exists => return Ok(()),
            Some(_) if or_replace => {}
            _ => {
                self.check_qualified("property graph", name)?;
                self.check_free(name)?;
            }
        }
        check_unique("element table", graph.elements.iter().map(|table| &table.alias))
            .map_err(|error| error.with_hint("give one of them another name with AS"))?;
        let mut elements = Vec::new();
        for declared in &graph.elements {
            elements.push(self.element_table(declared, &elements, binder)?);
        }
        check_labels(&elements)?;
        self.put_named(name, ObjectKind::Graph(Graph { elements, options: graph.options.clone() }));
        Ok(())
    }

    fn source(&self, name: &str, binder: &dyn Formulas) -> Result<Source> {
        let Some(view) = self.object(name).filter(|object| object.view().is_some()) else {
            let Definition { name, columns, key, .. } = self.table(name)?;
            let key = Some(key.iter().map(|part| part.column).collect());
            return Ok(Source { name: name.clone(), columns: columns.clone(), key });
        };
        let fields = binder.resolve(&self.catalog_after(Definition::at_rest)?, view)?.results;
        let columns =
            (1..).zip(fields).map(|(id, of)| Column::new(id, &of.name, of.data_type, false));
        Ok(Source { name: view.name.clone(), columns: columns.collect(), key: None })
    }

    fn element_table(
        &self,
        declared: &ElementTable,
        earlier: &[ElementTable],
        binder: &dyn Formulas,
    ) -> Result<ElementTable> {
        let table = &self.source(&declared.table, binder)?;
        let key = match (&declared.key[..], &table.key) {
            ([], None) => return Err(invalid(format!("the view `{}` needs a KEY", table.name))),
            ([], Some(ids)) => {
                ids.iter().filter_map(|id| table.columns.iter().find(|of| of.id == *id)).collect()
            }
            (names, _) => columns_of(table, names)?,
        };
        let dynamic = |name: &Option<String>, wanted: &str| {
            let Some(name) = name else { return Ok(None) };
            let column = columns_of(table, std::slice::from_ref(name))?[0];
            if crate::kind_name(&column.data_type) != wanted {
                return Err(invalid(format!("the column `{name}` after DYNAMIC must be {wanted}")));
            }
            Ok(Some(column.name.clone()))
        };
        let is_comparable = |column: &&Column| {
            use crate::Type::{Array, Json, TokenList};
            !matches!(column.data_type, Array(_) | Json | TokenList)
        };
        if let Some(column) = key.iter().find(|column| !is_comparable(column)) {
            let Column { name, data_type, .. } = column;
            return Err(invalid(format!("the {data_type} column `{name}` cannot be in a key")));
        }
        check_unique("label", declared.labels.iter().map(|label| &label.name))?;
        let labels = declared.labels.iter().map(|label| with_columns(label, table));
        let ends = declared.ends.as_ref().map(|[source, destination]| {
            Ok::<_, Error>([
                self.end(source, table, earlier, binder)?,
                self.end(destination, table, earlier, binder)?,
            ])
        });
        Ok(ElementTable {
            key: names_of(&key),
            labels: labels.collect::<Result<_>>()?,
            ends: ends.transpose()?,
            is_view: table.key.is_none(),
            dynamic_label: dynamic(&declared.dynamic_label, "STRING")?,
            dynamic_properties: dynamic(&declared.dynamic_properties, "JSON")?,
            ..declared.clone()
        })
    }

    fn end(
        &self,
        declared: &End,
        edges: &Source,
        earlier: &[ElementTable],
        binder: &dyn Formulas,
    ) -> Result<End> {
        let mut nodes = earlier.iter().filter(|table| table.ends.is_none());
        let node = nodes.find(|table| table.alias.is_same_name(&declared.node));
        let node = node.ok_or_else(|| Error::unknown_object("node table", &declared.node))?;
        let referenced =
            if declared.referenced.is_empty() { &node.key } else { &declared.referenced };
        let nodes = self.source(&node.table, binder)?;
        let referenced = columns_of(&nodes, referenced)?;
        let columns = columns_of(edges, &declared.columns)?;
        let types = |all: &[&Column]| {
            let names = all.iter().map(|column| crate::kind_name(&column.data_type));
            Vec::from_iter(names).join(", ")
        };
        let [own, theirs] = [&columns, &referenced].map(|all| types(all));
        if own != theirs {
            let (edge, node) = (&edges.name, &node.alias);
            return Err(invalid(format!(
                "({own}) of `{edge}` cannot reference ({theirs}) of `{node}`"
            )));
        }
        Ok(End {
            columns: names_of(&columns),
            node: node.alias.clone(),
            referenced: names_of(&referenced),
        })
    }
}

/// Replaces `ALL COLUMNS` by the present columns. A later column is no property.
fn with_columns(label: &Label, table: &Source) -> Result<Label> {
    let mut properties = label.properties.clone();
    if let Some(excepted) = &label.all_except {
        let excepted = columns_of(table, excepted)?;
        let is_key = |column: &Column| table.key.iter().flatten().any(|id| *id == column.id);
        let columns = table.columns.iter().filter(|column| {
            !(column.is_internal() || column.hidden && is_key(column) || excepted.contains(column))
        });
        properties.extend(columns.map(|Column { name, .. }| Property {
            name: name.clone(),
            value: identifier(name),
            options: None,
        }));
    }
    check_unique("property", properties.iter().map(|property| &property.name))?;
    Ok(Label { properties, all_except: None, ..label.clone() })
}

/// A label has one set of properties in the graph, and a property one value in an element.
fn check_labels(elements: &[ElementTable]) -> Result<()> {
    let mut sets: BTreeMap<String, BTreeSet<String>> = BTreeMap::new();
    for ElementTable { alias, labels, .. } in elements {
        let mut values = BTreeMap::new();
        for Label { name, properties, .. } in labels {
            let own = BTreeSet::from_iter(properties.iter().map(|of| of.name.to_lowercase()));
            if *sets.entry(name.to_lowercase()).or_insert_with(|| own.clone()) != own {
                return Err(invalid(format!(
                    "label `{name}` has different properties in two tables"
                )));
            }
            for Property { name, value, .. } in properties {
                let value =
                    if value.contains(['\'', '"', '.']) { value.clone() } else { loose(value) };
                if *values.entry(name.to_lowercase()).or_insert_with(|| value.clone()) != value {
                    return Err(invalid(format!("property `{name}` of `{alias}` has two values")));
                }
            }
        }
    }
    Ok(())
}

fn columns_of<'t>(table: &'t Source, names: &[String]) -> Result<Vec<&'t Column>> {
    check_unique("column", names.iter())?;
    let column = |name: &String| {
        let known = table.columns.iter().map(|column| &column.name[..]);
        let unknown = || unknown_column(&table.name, name, known);
        let is_meant = |of: &&Column| of.names().any(|own| own.is_same_name(name));
        table
            .columns
            .iter()
            .find(is_meant)
            .ok_or_else(|| unknown().with_code(Code::UnknownColumnInDefinition))
    };
    names.iter().map(column).collect()
}

fn names_of(columns: &[&Column]) -> Vec<String> {
    columns.iter().map(|column| column.name.clone()).collect()
}

fn check_unique<'n>(what: &str, mut names: impl Iterator<Item = &'n String>) -> Result<()> {
    let mut seen = BTreeSet::new();
    match names.find(|name| !seen.insert(name.to_lowercase())) {
        Some(name) => Err(invalid(format!("{what} `{name}` is declared twice"))),
        None => Ok(()),
    }
}

fn invalid(message: String) -> Error {
    Error::new(Code::InvalidDefinition, message)
}

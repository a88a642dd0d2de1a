//! The property graphs of a schema. Each is one JSON document, with the members that Cloud Spanner
//! gives it.

use super::{Declaration, in_schema, named};
use crate::query::uses::resolve;
use serde_json::{Value as Json, json};
use std::collections::BTreeMap;
use tables::catalog::{Catalog, Dialect, INFO_READER, Object};
use tables::catalog::{ElementTable, End, Graph, Property};
use tables::{Field, Row, Type, Value, kind_name};

pub(super) const TABLES: &[Declaration] = &[Declaration {
    name: "PROPERTY_GRAPHS",
    columns: "PROPERTY_GRAPH_CATALOG, PROPERTY_GRAPH_SCHEMA, PROPERTY_GRAPH_NAME,
        PROPERTY_GRAPH_METADATA_JSON JSON NULL",
    rows: graphs,
}];

fn graphs(catalog: &Catalog) -> Vec<Row> {
    let row = |object: &Object| {
        let graph = object.graph().filter(|graph| is_visible(catalog, graph))?;
        let document = resolve(catalog, object).and_then(|uses| {
            Value::parse(&metadata(&object.name, graph, &uses.results).to_string(), &Type::Json)
        });
        // A batch accepts a property that Meridian cannot compute. Its type is unknown.
        Some([named(&object.name), vec![document.unwrap_or(Value::Null)]].concat())
    };
    catalog.objects.iter().filter_map(row).collect()
}

/// A role sees a graph if it sees all columns of the graph's tables, and its views.
fn is_visible(catalog: &Catalog, graph: &Graph) -> bool {
    let Some(rights) = catalog.rights.as_ref().filter(|rights| !rights.includes(INFO_READER))
    else {
        return true;
    };
    let mut tables = graph.elements.iter().filter_map(|element| catalog.find(&element.table));
    let mut views =
        graph.elements.iter().filter_map(|element| catalog.objects.find(&element.table));
    tables.all(|table| table.columns().iter().all(|of| rights.knows(table.id(), Some(of.id))))
        && views.all(|view| rights.knows(view.id, None))
}

/// `types` has the name and the type of each property.
fn metadata(name: &str, graph: &Graph, types: &[Field]) -> Json {
    let types = BTreeMap::from_iter(types.iter().map(|field| (field.name.to_lowercase(), field)));
    let (mut labels, mut properties) = (BTreeMap::new(), BTreeMap::new());
    for label in graph.elements.iter().flat_map(|table| &table.labels) {
        let mut names = Vec::from_iter(label.properties.iter().map(|property| &property.name));
        names.sort_by_cached_key(|name| name.to_lowercase());
        for Field { name, data_type, proto, .. } in
            names.iter().filter_map(|name| types.get(&name.to_lowercase()))
        {
            let of = match (proto, data_type) {
                (Some(proto), Type::Array(_)) => format!("ARRAY<{proto}>"),
                (Some(proto), _) => proto.clone(),
                (None, _) => kind_name(data_type),
            };
            properties.insert(name.to_lowercase(), json!({ "name": name, "type": of }));
        }
        let described = || json!({ "name": label.name, "propertyDeclarationNames": names });
        labels.entry(label.name.to_lowercase()).or_insert_with(described);
    }
    let tables = |is_edge: bool| {
        let all = graph.elements.iter().filter(move |table| table.ends.is_some() == is_edge);
        Vec::from_iter(all.map(element_table))
    };
    let [schema, name] = in_schema(name);
    json!({
        "catalog": "",
        "schema": schema,
        "name": name,
        "nodeTables": tables(false),
        "edgeTables": tables(true),
        "labels": Vec::from_iter(labels.into_values()),
        "propertyDeclarations": Vec::from_iter(properties.into_values()),
    })
}

/// The value of a property. Programs take it for the name of a column, so that has backticks only
/// if it needs them.
fn shown(value: &str) -> String {
    let name = value.strip_prefix('`').and_then(|rest| rest.strip_suffix('`'));
    name.filter(|name| Dialect::GoogleSql.name(name) == *name).unwrap_or(value).to_owned()
}

fn element_table(table: &ElementTable) -> Json {
    let definition = |Property { name, value, .. }: &Property| json!({ "propertyDeclarationName": name, "valueExpressionSql": shown(value) });
    let [schema, name] = in_schema(&table.table);
    let mut described = json!({
        "name": table.alias,
        "kind": if table.ends.is_some() { "EDGE" } else { "NODE" },
        "baseCatalogName": "",
        "baseSchemaName": schema,
        "baseTableName": name,
        "keyColumns": table.key,
        "labelNames": Vec::from_iter(table.labels.iter().map(|label| &label.name)),
        "propertyDefinitions": Vec::from_iter(table.properties().into_iter().map(definition)),
    });
    for (member, column) in ["dynamicLabelExpr", "dynamicPropertyExpr"].iter().zip(table.dynamic())
    {
        column.into_iter().for_each(|column| described[member] = json!(column));
    }
    let members = ["sourceNodeTable", "destinationNodeTable"];
    for (member, End { columns, node, referenced }) in
        members.iter().zip(table.ends.iter().flatten())
    {
        described[member] = json!({
            "nodeTableName": node,
            "edgeTableColumns": columns,
            "nodeTableColumns": referenced,
        });
    }
    described
}

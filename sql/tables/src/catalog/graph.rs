//! Property graphs. A graph is a view over tables: it has names and formulas, and no rows.

use super::names::quoted_name;
use serde::{Deserialize, Serialize};

/// A property graph.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Graph {
    /// The tables of its nodes, and then those of its edges.
    pub elements: Vec<ElementTable>,
    /// The text in the parentheses of `OPTIONS`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub options: Option<String>,
}

/// A table whose rows are nodes or edges.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ElementTable {
    /// Its name in the graph.
    pub alias: String,
    /// The name of the table.
    pub table: String,
    /// The columns that identify an element. A statement leaves them out to mean the primary key.
    pub key: Vec<String>,
    /// The labels. There is at least one.
    pub labels: Vec<Label>,
    /// The source and the destination, if the rows are edges.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ends: Option<[End; 2]>,
    /// Whether `table` names a view.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_view: bool,
    /// The column with a further label of each row.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub dynamic_label: Option<String>,
    /// The JSON column whose members are further properties.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub dynamic_properties: Option<String>,
    /// The text in the parentheses of `OPTIONS`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub options: Option<String>,
}

/// A label of an element table, with the properties that it exposes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Label {
    /// The name.
    pub name: String,
    /// The properties.
    pub properties: Vec<Property>,
    /// Set for `PROPERTIES ALL COLUMNS`, with the columns of `EXCEPT`. Only a statement has this.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub all_except: Option<Vec<String>>,
    /// The text in the parentheses of `OPTIONS`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub options: Option<String>,
}

/// A property of an element table.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Property {
    /// The name.
    pub name: String,
    /// An expression over the columns of the table.
    pub value: String,
    /// The text in the parentheses of `OPTIONS`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub options: Option<String>,
}

/// The node at one end of an edge.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct End {
    /// The columns of the edge.
    pub columns: Vec<String>,
    /// The alias of the node table.
    pub node: String,
    /// The columns of the node. A statement leaves them out to mean its key.
    pub referenced: Vec<String>,
}

impl ElementTable {
    /// The properties of all labels, sorted by name, and each once.
    pub fn properties(&self) -> Vec<&Property> {
        let mut all = Vec::from_iter(self.labels.iter().flat_map(|label| &label.properties));
        all.sort_by_cached_key(|property| property.name.to_lowercase());
        all.dedup_by_key(|property| property.name.to_lowercase());
        all
    }

    /// The columns of its dynamic label and of its dynamic properties.
    pub fn dynamic(&self) -> [Option<&String>; 2] {
        [self.dynamic_label.as_ref(), self.dynamic_properties.as_ref()]
    }

    fn declaration(&self) -> String {
        let mut first = quoted_name(&self.table).into_owned();
        if self.alias != self.table {
            first = format!("{first} AS {}", identifier(&self.alias));
        }
        let mut lines = vec![first];
        lines.extend((!self.key.is_empty()).then(|| format!("KEY({})", list(&self.key))));
        for (word, end) in ["SOURCE", "DESTINATION"].iter().zip(self.ends.iter().flatten()) {
            let [columns, referenced] = [&end.columns, &end.referenced].map(|names| list(names));
            let node = identifier(&end.node);
            lines.push(format!("{word} KEY({columns}) REFERENCES {node}({referenced})"));
        }
        lines.extend(self.options.iter().map(|text| format!("OPTIONS({text})")));
        lines.extend(self.labels.iter().map(Label::declaration));
        for (word, column) in ["LABEL", "PROPERTIES"].iter().zip(self.dynamic()) {
            lines.extend(column.map(|column| format!("DYNAMIC {word}({})", identifier(column))));
        }
        lines.join("\n      ")
    }
}

impl Label {
    fn declaration(&self) -> String {
        let property = |Property { name, value, options }: &Property| match identifier(name) {
            name if name == *value => name + &clause(options.as_deref()),
            name => format!("{value} AS {name}{}", clause(options.as_deref())),
        };
        let name = identifier(&self.name) + &clause(self.options.as_deref());
        match Vec::from_iter(self.properties.iter().map(property)).join(", ") {
            none if none.is_empty() => format!("LABEL {name} NO PROPERTIES"),
            all => format!("LABEL {name} PROPERTIES({all})"),
        }
    }
}

impl Graph {
    /// The statement that creates the graph.
    pub(super) fn statement(&self, name: &str) -> String {
        let mut text = format!("CREATE PROPERTY GRAPH {}", quoted_name(name));
        for (word, is_edge) in [("NODE", false), ("EDGE", true)] {
            let tables = self.elements.iter().filter(|table| table.ends.is_some() == is_edge);
            let tables = Vec::from_iter(tables.map(ElementTable::declaration));
            if !tables.is_empty() {
                text += &format!("\n  {word} TABLES(\n    {}\n  )", tables.join(",\n    "));
            }
        }
        text + &clause(self.options.as_deref())
    }
}

fn clause(options: Option<&str>) -> String {
    options.map_or(String::new(), |text| format!(" OPTIONS({text})"))
}

/// Quotes a name without a schema, if it needs that. Labels and properties can have any name.
pub(crate) fn identifier(name: &str) -> String {
    let is_plain = |char: char| char.is_ascii_alphanumeric() || char == '_';
    if name.chars().all(is_plain) && !name.starts_with(|first: char| first.is_ascii_digit()) {
        return quoted_name(name).into_owned();
    }
    format!("`{}`", name.replace('\\', r"\\").replace('`', r"\`"))
}

fn list(names: &[String]) -> String {
    Vec::from_iter(names.iter().map(|name| identifier(name))).join(", ")
}

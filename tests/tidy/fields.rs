//! The rule that the binder names every field of a node of `sqlparser`, and discards only listed ones.

use std::collections::BTreeSet;

use anyhow::Result;
use syn::visit::{self, Visit};
use syn::{ImplItemFn, ItemFn, ItemUse, Member, Pat, PatStruct, UseTree};

use super::{read, report, sources, without_tests};

const CRATE: &str = "sql/language/src";
const FOLDERS: [&str; 4] = ["bind", "googlesql/bind", "googlesql/legacy", "postgres/bind"];
const LIST: &str = "sql/language/src/syntax/no_effect.rs";

/// The functions that only look for something in a node which another function binds.
const SEARCHES: &[(&str, &str)] = &[
    ("bind/graph/names.rs", "pre_visit_expr"),
    ("bind/graph/route.rs", "compared has_query"),
    ("bind/items.rs", "implicit_name"),
    ("bind/quotes.rs", "compared inherit_aliases items_of keys_and_fields literals"),
    ("bind/row_locks.rs", "name_of"),
    ("bind/with.rs", "first_table"),
    ("googlesql/bind/syntax/calls.rs", "value_of"),
    ("googlesql/bind/syntax/mod.rs", "refusal"),
    ("googlesql/bind/tables.rs", "refused_table"),
    ("googlesql/bind/time/intervals.rs", "has_literal_time"),
    ("postgres/bind/expr.rs", "column_name first_name has_collation_c start_of"),
];

#[test]
fn the_binder_names_every_field() -> Result<()> {
    let (list, mut findings) = (read(LIST)?, Vec::new());
    for folder in FOLDERS {
        for path in sources(&format!("{CRATE}/{folder}"))? {
            findings.extend(check_fields(&path, &read(&path)?, &list)?);
        }
    }
    report(findings)
}

fn check_fields(path: &str, text: &str, list: &str) -> Result<Vec<String>> {
    let searches = SEARCHES.iter().find(|(file, _)| path == format!("{CRATE}/{file}"));
    let mut patterns = Patterns {
        searches: searches.map_or("", |(_, functions)| functions),
        list,
        imported: BTreeSet::from(["sqlparser".to_owned()]),
        findings: Vec::new(),
    };
    patterns.visit_file(&syn::parse_file(without_tests(text))?);
    Ok(patterns.findings.iter().map(|finding| format!("{path}: {finding}")).collect())
}

struct Patterns<'p> {
    searches: &'p str,
    list: &'p str,
    /// The names that lead into `sqlparser`.
    imported: BTreeSet<String>,
    findings: Vec<String>,
}

impl Patterns<'_> {
    /// Adds the names that a part of a `use` item brings. `parent` is the module before that part.
    fn import(&mut self, tree: &UseTree, parent: &str) {
        match tree {
            UseTree::Path(path) => self.import(&path.tree, &path.ident.to_string()),
            UseTree::Group(group) => group.items.iter().for_each(|item| self.import(item, parent)),
            UseTree::Name(name) if name.ident == "self" => _ = self.imported.insert(parent.into()),
            UseTree::Name(name) => _ = self.imported.insert(name.ident.to_string()),
            UseTree::Rename(rename) => _ = self.imported.insert(rename.rename.to_string()),
            UseTree::Glob(_) => self.findings.push(format!("name the items of {parent}")),
        }
    }

    fn is_search(&self, function: &syn::Signature) -> bool {
        self.searches.split(' ').any(|name| function.ident == name)
    }

    fn is_listed(&self, node: &str, field: &str) -> bool {
        self.list.lines().any(|row| match Vec::from_iter(row.split('|').map(str::trim))[..] {
            [_, listed, fields, _, _] => {
                listed == format!("`{node}`") && fields.contains(&format!("`{field}`"))
            }
            _ => false,
        })
    }
}

impl Visit<'_> for Patterns<'_> {
    fn visit_item_use(&mut self, item: &ItemUse) {
        let first = match &item.tree {
            UseTree::Path(path) => &path.ident,
            UseTree::Rename(rename) => &rename.ident,
            _ => return,
        };
        if self.imported.contains(&first.to_string()) {
            self.import(&item.tree, "");
        }
    }

    fn visit_item_fn(&mut self, function: &ItemFn) {
        if !self.is_search(&function.sig) {
            visit::visit_item_fn(self, function);
        }
    }

    fn visit_impl_item_fn(&mut self, function: &ImplItemFn) {
        if !self.is_search(&function.sig) {
            visit::visit_impl_item_fn(self, function);
        }
    }

    /// `Node { .. }` only asks for the kind of a node, so it is allowed.
    fn visit_pat_struct(&mut self, pattern: &PatStruct) {
        visit::visit_pat_struct(self, pattern);
        let names = Vec::from_iter(pattern.path.segments.iter().map(|part| part.ident.to_string()));
        let Some(node) = names.last().filter(|_| self.imported.contains(&names[0])) else { return };
        if pattern.rest.is_some() && !pattern.fields.is_empty() {
            self.findings.push(format!("name all fields of {}", names.join("::")));
        }
        for field in &pattern.fields {
            let is_discarded = match &*field.pat {
                Pat::Ident(binding) => binding.ident.to_string().starts_with('_'),
                other => matches!(other, Pat::Wild(_)),
            };
            if let Member::Named(name) = &field.member
                && is_discarded
                && !self.is_listed(node, &name.to_string())
            {
                self.findings.push(format!("use or refuse {node}.{name}, or list it in {LIST}"));
            }
        }
    }
}

#[test]
fn field_rule_fires() -> Result<()> {
    let count = |pattern: &str| {
        let text = format!(
            "use sqlparser as parser;
             use parser::ast::{{self, Query}};
             fn bind() {{ use ast::Expr as E; let {pattern} = node; }}"
        );
        check_fields("f.rs", &text, "//! | `Case` | `end_token` | why |").map(|all| all.len())
    };
    assert_eq!(count("Query { body, .. }")?, 1);
    assert_eq!(count("Some(E::Cast { expr, .. })")?, 1);
    assert_eq!(count("ast::Query { for_clause: _, limit: _unused }")?, 2);
    assert_eq!(count("E::Cast { end_token: _ }")?, 1);
    assert_eq!(count("E::Case { end_token: _, operand: None }")?, 0);
    assert_eq!(count("E::Cast { .. }")?, 0);
    assert_eq!(count("Relation { rel, .. }")?, 0);
    Ok(())
}

/// The faults that the rule was written for, planted in the binder's own text.
#[test]
fn a_dropped_clause_of_the_binder_is_caught() -> Result<()> {
    let (path, list) = (format!("{CRATE}/bind/query.rs"), read(LIST)?);
    let text = read(&path)?;
    for planted in ["pipe_operators: _,\n", "..\n"] {
        let faulty = text.replacen("pipe_operators,\n", planted, 1);
        assert_eq!(check_fields(&path, &faulty, &list)?.len(), 1, "{planted}");
    }
    Ok(())
}

//! Edits the text of a view, so that its names keep their meaning (G38).
//!
//! | after | `SELECT * FROM t` becomes |
//! |---|---|
//! | its creation with the path `app` | `SELECT * FROM app.t` |
//! | `RENAME TO u` | `SELECT * FROM u AS t` |
//! | `ADD COLUMN c` | `SELECT t.a, t.b FROM t` |
//! | `RENAME a TO x` | `SELECT t.a, t.b FROM t AS t (a)` |

use super::parse::lexer::{Kind, Token, tokens};
use super::parse::parse;
use super::{PUBLIC, find, path_of_view};
use crate::bind::from::marked_name;
use crate::googlesql::parse::hints;
use crate::syntax::{Ast, walk};
use sqlparser::ast::{ObjectName, Query, TableAlias, Visitor};
use sqlparser::tokenizer::Location;
use std::collections::BTreeMap;
use std::ops::ControlFlow;
use tables::catalog::Dialect::Postgres;
use tables::catalog::{Catalog, Column, Object, Table};
use tables::{Error, Result};

/// Where the text of a view names tables, and has stars.
#[derive(Default)]
pub struct Places {
    /// The id of each table or view, and its alias.
    pub(crate) tables: BTreeMap<Location, (u32, Option<TableAlias>)>,
    /// The id of the table that each `regclass` literal names.
    pub(crate) classes: BTreeMap<Location, u32>,
    /// The list that each star stands for.
    pub(crate) stars: BTreeMap<Location, String>,
    /// Whether the text reads a whole row, whose fields a list of columns would rename.
    pub(crate) has_rows: bool,
}

/// How much of a text changes.
#[derive(Clone, Copy, PartialEq, PartialOrd)]
enum Depth {
    Tables,
    /// Also stars, and columns that have another name or position.
    Columns,
    /// New columns also get names that nothing uses.
    NewColumns,
}

/// Replaces tokens of a text.
struct Editor<'t> {
    text: &'t str,
    tokens: Vec<Token>,
    /// By the first replaced token: the last one, and the new text.
    edits: BTreeMap<usize, (usize, String)>,
}

impl<'t> Editor<'t> {
    fn new(text: &'t str) -> Result<Editor<'t>> {
        Ok(Editor { text, tokens: tokens(text)?, edits: BTreeMap::new() })
    }

    fn is(&self, at: usize, sign: &str) -> bool {
        self.tokens.get(at).is_some_and(|token| token.kind != Kind::Quoted && token.text == sign)
    }

    /// The first and the last token of the dotted name at a location.
    fn name_at(&self, at: Location) -> Option<(usize, usize)> {
        let first = self.tokens.binary_search_by_key(&at, |token| token.span.start).ok()?;
        (first..).step_by(2).find(|last| !self.is(last + 1, ".")).map(|last| (first, last))
    }

    fn star(&mut self, at: Location, list: &str) -> Option<()> {
        let (first, last) = self.name_at(at)?;
        let last =
            (last..self.tokens.len()).find(|end| !self.is(first, "(") || self.is(*end, "*"))?;
        let text =
            if self.is(first, "table") { format!("SELECT {list} FROM") } else { list.to_owned() };
        self.edits.insert(first, (last, text));
        Some(())
    }

    /// Lets a `regclass` literal mean the table `name`.
    fn class(&mut self, at: Location, name: &str) -> Option<()> {
        let (at, _) = self.name_at(at).filter(|(at, _)| self.tokens[*at].kind == Kind::String)?;
        let name = Postgres.quoted(&super::texts::with_schema(name));
        self.edits.insert(at, (at, Postgres.string(&name)));
        Some(())
    }

    /// Lets a table in `view` mean `name`, under its present alias, with a list of columns.
    fn table(
        &mut self,
        at: Location,
        view: &str,
        name: &str,
        alias: Option<&TableAlias>,
        list: &str,
    ) -> Option<()> {
        let (first, last) = self.name_at(at)?;
        let (written, own) = (&self.tokens[last].text, name.rsplit('.').next()?);
        let needs_public =
            !name.contains('.') && (view.contains('.') || first < last || written != own);
        let mut text = Postgres.quoted(&if needs_public {
            format!("{PUBLIC}.{name}")
        } else {
            name.to_owned()
        });
        let mut is_changed =
            written != own || first == last && (needs_public || name.contains('.'));
        match alias {
            None if written != own || !list.is_empty() => {
                text += &format!(" AS {}{list}", Postgres.name(written));
                is_changed = true;
            }
            Some(alias) if !list.is_empty() => {
                let (start, _) = self.name_at(alias.name.span.start)?;
                let end = if alias.columns.is_empty() {
                    start
                } else {
                    start + 2 * alias.columns.len() + 1
                };
                self.edits.insert(start, (end, Postgres.name(&alias.name.value) + list));
            }
            _ => {}
        }
        self.edits.extend(is_changed.then_some((first, (last, text))));
        Some(())
    }

    fn finish(self) -> String {
        let (mut text, mut done) = (String::new(), 0);
        let gap = |is_apart: bool| if is_apart { "" } else { " " };
        for (first, (last, new)) in &self.edits {
            text += &self.text[done..self.tokens[*first].bytes.start];
            done = self.tokens[*last].bytes.end;
            let is_apart = |char: char| char.is_whitespace() || "(),".contains(char);
            let [before, after] = [text.chars().next_back(), self.text[done..].chars().next()]
                .map(|next| gap(next.is_none_or(is_apart)));
            text.extend([before, new, after]);
        }
        text + &self.text[done..]
    }
}

impl Places {
    /// See [`Formulas::restate`](tables::formula::Formulas::restate).
    pub fn restated(&self, old: &Catalog, new: &Catalog, view: &Object) -> Vec<String> {
        let text = |depth: Depth| {
            let mut editor = Editor::new(&view.view()?.query).ok()?;
            for (at, (id, alias)) in &self.tables {
                let tables = old.by_id(*id).zip(new.by_id(*id));
                let name = tables
                    .map(|(_, new)| new.name())
                    .or_else(|| Some(&new.objects.by_id(*id)?.name))?;
                let list = tables
                    .filter(|_| depth > Depth::Tables && !self.has_rows)
                    .map(|(old, new)| column_list(old, new, alias.as_ref(), depth));
                editor.table(*at, &view.name, name, alias.as_ref(), &list.unwrap_or_default())?;
            }
            for (at, id) in &self.classes {
                let name = new.by_id(*id)?.name();
                if name != old.by_id(*id)?.name() {
                    editor.class(*at, name)?;
                }
            }
            for (at, list) in self.stars.iter().filter(|_| depth > Depth::Tables) {
                editor.star(*at, list)?;
            }
            Some(editor.finish())
        };
        [Depth::Tables, Depth::Columns, Depth::NewColumns].into_iter().map_while(text).collect()
    }
}

/// The list after an alias that gives the columns of `new` the names that they had, if they need one.
fn column_list(old: &Table, new: &Table, alias: Option<&TableAlias>, depth: Depth) -> String {
    let listed = alias.map_or(&[][..], |alias| &alias.columns);
    let id = new.id();
    let [old, new] =
        [old, new].map(|table| Vec::from_iter(table.columns().iter().filter(|of| !of.hidden)));
    let name = |column: &&Column| match old.iter().position(|was| was.id == column.id) {
        Some(at) => listed.get(at).map_or(&old[at].name, |given| &given.name.value).clone(),
        None if depth == Depth::NewColumns => format!("unused_{id}_{}", column.id),
        None => column.name.clone(),
    };
    let names = Vec::from_iter(new.iter().map(name));
    let last = names.iter().zip(&new).rposition(|(name, column)| *name != column.name);
    let names = last.or(listed.first().map(|_| 0)).and_then(|last| names.get(..=last));
    names.map_or(String::new(), |names| {
        format!(" ({})", Vec::from_iter(names.iter().map(|name| Postgres.name(name))).join(", "))
    })
}

/// Finds the tables of a query, without those that a `WITH` clause defines.
#[derive(Default)]
struct Tables {
    /// For each enclosing query, its names of `WITH`, each with the location from which it counts.
    defined: Vec<Vec<(String, Location)>>,
    found: Vec<(String, Location)>,
}

impl Visitor for Tables {
    type Break = ();

    fn pre_visit_query(&mut self, query: &Query) -> ControlFlow<()> {
        let mut names = Vec::new();
        for (with, cte) in
            query.with.iter().flat_map(|with| with.cte_tables.iter().map(move |cte| (with, cte)))
        {
            let mut end = cte.alias.name.span.start;
            let _ = walk::relations(&cte.query, |name| {
                end = end.max(start_of(name));
                ControlFlow::<()>::Continue(())
            });
            names.push((
                cte.alias.name.value.clone(),
                if with.recursive { Location::empty() } else { end },
            ));
        }
        self.defined.push(names);
        ControlFlow::Continue(())
    }

    fn post_visit_query(&mut self, _: &Query) -> ControlFlow<()> {
        self.defined.pop();
        ControlFlow::Continue(())
    }

    fn pre_visit_relation(&mut self, name: &ObjectName) -> ControlFlow<()> {
        let (written, at) = (hints::split(&marked_name(name)).0.to_owned(), start_of(name));
        if !self.defined.iter().flatten().any(|(name, after)| *name == written && at > *after) {
            self.found.push((written, at));
        }
        ControlFlow::Continue(())
    }
}

pub(crate) fn start_of(name: &ObjectName) -> Location {
    name.0
        .first()
        .and_then(|part| part.as_ident())
        .map_or(Location::empty(), |first| first.span.start)
}

/// Gives the tables of a new view their schemas. Returns its text, and their full names.
pub(super) fn qualified(
    catalog: &Catalog,
    path: &[String],
    view: &str,
    text: &str,
) -> Result<(String, Vec<String>)> {
    let (Ast::Query(query), _) = parse(text).map_err(Error::without_position)? else {
        return Err(Error::internal("the query of a view cannot be read"));
    };
    let (mut tables, mut editor, mut names) = (Tables::default(), Editor::new(text)?, Vec::new());
    let _ = walk::visit(&query, &mut tables);
    for (written, at) in tables.found {
        // The dumps of earlier releases rely on the view's own schema.
        let found =
            find(catalog, &written, path).or_else(|| find(catalog, &written, &path_of_view(view)));
        let Some(name) = found else { continue };
        editor.table(at, view, &name, None, "");
        if !names.contains(&name) {
            names.push(name);
        }
    }
    Ok((editor.finish(), names))
}

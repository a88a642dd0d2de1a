//! Locates names in a statement's text, so that errors can point at them.

use super::{hints, position, tokens};
use crate::syntax::dml::InsertSource;
use crate::syntax::walk::{self, Node};
use crate::syntax::{Ast, Dml};
use sqlparser::ast::{Expr, Ident, ObjectName, Visitor};
use sqlparser::keywords::Keyword;
use sqlparser::tokenizer::Token;
use std::convert::Infallible;
use std::ops::ControlFlow;
use tables::Position;

/// What a name stands for.
#[derive(Clone, Copy, PartialEq, Eq)]
#[allow(missing_docs, reason = "the names say it")]
pub enum Role {
    Table,
    Column,
    Function,
}

/// Returns the first position at which a statement uses a name in this role. For a schema change,
/// this is the first word with that name. Strings and comments never match.
pub fn of_name(ast: &Ast, sql: &str, role: Role, name: &str) -> Option<Position> {
    let mut finder = Finder { role, name: name.to_lowercase(), found: Vec::new() };
    match ast {
        Ast::Query(query) | Ast::Explain { query, .. } => finder.search(query),
        Ast::ExplainChange { change, .. } => return of_name(change, sql, role, name),
        Ast::Dml(Dml::Insert(insert), _) => match &insert.source {
            InsertSource::Values(rows) => finder.search(rows),
            InsertSource::Query(query) => finder.search(query),
        },
        Ast::Dml(Dml::Update(update), _) => {
            update.set.iter().for_each(|(_, value)| finder.search(value));
            finder.search(&update.filter);
        }
        Ast::Dml(Dml::Delete(delete), _) => finder.search(&delete.filter),
        _ => {}
    }
    let first = finder.found.into_iter().min_by_key(|found| (found.line, found.column));
    first.or_else(|| of_word(sql, name)).or_else(|| of_word(sql, name.rsplit('.').next()?))
}

fn of_word(sql: &str, name: &str) -> Option<Position> {
    let name = name.to_lowercase();
    let is_name =
        |token: &Token| matches!(token, Token::Word(word) if word.value.to_lowercase() == name);
    let all = tokens::tokenize(sql).ok()?;
    position(all.into_iter().find(|token| is_name(&token.token))?.span)
}

/// Collects the positions of a lowercase name, which may have a qualifier.
struct Finder {
    role: Role,
    name: String,
    found: Vec<Position>,
}

impl Finder {
    fn search(&mut self, part: &dyn Node) {
        let ControlFlow::Continue(()) = walk::visit(part, self);
    }

    fn note<'i>(&mut self, role: Role, parts: impl IntoIterator<Item = &'i Ident>) {
        let parts: Vec<&Ident> = parts.into_iter().collect();
        let words: Vec<&str> = parts.iter().map(|part| hints::split(&part.value).0).collect();
        if role == self.role && words.join(".").to_lowercase() == self.name {
            let shown = if role == Role::Table { parts.first() } else { parts.last() };
            self.found.extend(shown.and_then(|part| position(part.span)));
        }
    }

    fn note_object(&mut self, role: Role, name: &ObjectName) {
        self.note(role, name.0.iter().filter_map(|part| part.as_ident()));
    }
}

impl Visitor for Finder {
    type Break = Infallible;

    fn pre_visit_relation(&mut self, name: &ObjectName) -> ControlFlow<Infallible> {
        self.note_object(Role::Table, name);
        ControlFlow::Continue(())
    }

    fn pre_visit_expr(&mut self, expr: &Expr) -> ControlFlow<Infallible> {
        match expr {
            Expr::Identifier(name) => self.note(Role::Column, [name]),
            Expr::CompoundIdentifier(parts) => self.note(Role::Column, parts),
            Expr::Function(function) => self.note_object(Role::Function, &function.name),
            _ => {}
        }
        ControlFlow::Continue(())
    }
}

/// Returns the position at which a statement declares, changes or writes a column. Uses of the
/// column in expressions do not count.
pub fn of_column(sql: &str, column: &str) -> Option<Position> {
    let mut all = tokens::tokenize(sql).ok()?;
    all.retain(|token| !matches!(token.token, Token::Whitespace(_)));
    // `ALTER TABLE` and `UPDATE` name columns outside of parentheses, after an action keyword such
    // as `ADD` or `SET`. `CREATE TABLE` and `INSERT` name them at the start of an item in
    // parentheses.
    let mut depth = 0_i32;
    let mut has_action = false;
    for (before, token) in all.iter().zip(all.iter().skip(1)) {
        match &token.token {
            Token::LParen => depth += 1,
            Token::RParen => depth -= 1,
            Token::Word(word) => {
                let begins_item = matches!(before.token, Token::LParen | Token::Comma);
                let is_target = if has_action { depth == 0 } else { depth == 1 && begins_item };
                if is_target && word.value.eq_ignore_ascii_case(column) {
                    return position(token.span);
                }
                let actions =
                    [Keyword::ADD, Keyword::ALTER, Keyword::DROP, Keyword::RENAME, Keyword::SET];
                has_action |= depth == 0 && actions.contains(&word.keyword);
            }
            _ => {}
        }
    }
    None
}

//! `CREATE ROLE`, `DROP ROLE`, `GRANT` and `REVOKE`.
//!
//! ```text
//! GRANT SELECT(a, b), INSERT ON TABLE t, u TO ROLE r, s
//! REVOKE ROLE r FROM ROLE s
//! ```

use super::ddl::eat;
use super::ddl::eat_all;
use super::user;
use super::{expected, unsupported};
use crate::syntax::Ast;
use crate::syntax::SchemaCommand;
use crate::syntax::dml::Name;
use crate::syntax::user::Right;
use sqlparser::keywords::Keyword;
use sqlparser::parser::Parser;
use sqlparser::tokenizer::Token;
use tables::Result;
use tables::catalog::{ElementKind, Privilege};
use tables::change::Change;
use tables::change::{GrantOrRevoke, Granted};

/// Parses what follows `CREATE` or `DROP`. Returns `None` for other statements.
pub(super) fn create_or_drop(parser: &mut Parser<'_>, is_new: bool) -> Result<Option<Ast>> {
    if !eat(parser, "ROLE") {
        return Ok(None);
    }
    let if_exists = !is_new && parser.parse_keywords(&[Keyword::IF, Keyword::EXISTS]);
    let name = Name::parse(parser)?.text;
    Ok(Some(Ast::Schema(SchemaCommand::Change(if is_new {
        Change::CreateRole(name)
    } else if if_exists {
        Change::DropRoleIfExists(name)
    } else {
        Change::DropRole(name)
    }))))
}

pub(super) fn grant(parser: &mut Parser<'_>) -> Result<Ast> {
    let is_revoked = parser.parse_keyword(Keyword::REVOKE);
    if !is_revoked {
        parser.next_token();
    }
    if let Some(right) = user::databases(parser)? {
        return user::grant(parser, right, is_revoked);
    }
    let what =
        if eat(parser, "ROLE") { Granted::Membership(list(parser)?) } else { privileges(parser)? };
    if matches!(&parser.peek_nth_token_ref(1).token, Token::Word(word) if word.keyword == Keyword::USER)
    {
        let Granted::Membership(roles) = what else {
            return Err(unsupported(parser, "a privilege for a user")
                .with_hint("grant it to a role, and then GRANT ROLE … TO USER"));
        };
        return user::grant(parser, Right::Roles(roles), is_revoked);
    }
    let preposition = if is_revoked { "FROM" } else { "TO" };
    if !eat(parser, preposition) || !eat(parser, "ROLE") {
        return Err(expected(parser, &format!("{preposition} ROLE and a role")));
    }
    let roles = list(parser)?;
    let statement = GrantOrRevoke { is_revoked, what, roles };
    Ok(Change::Grant(statement).into())
}

fn privileges(parser: &mut Parser<'_>) -> Result<Granted> {
    let is_execute = eat(parser, "EXECUTE");
    let mut privileges =
        vec![if is_execute { (Privilege::Execute, Vec::new()) } else { privilege(parser)? }];
    while !is_execute && parser.consume_token(&Token::Comma) {
        privileges.push(privilege(parser)?);
    }
    if !parser.parse_keyword(Keyword::ON) {
        return Err(expected(parser, "ON and a table"));
    }
    let kinds: &[ElementKind] = if is_execute {
        &[ElementKind::TableFunction, ElementKind::Function]
    } else {
        &[
            ElementKind::Table,
            ElementKind::View,
            ElementKind::Schema,
            ElementKind::Sequence,
            ElementKind::ChangeStream,
        ]
    };
    let kind = kinds.iter().copied().find(|kind| eat_all(parser, kind.words()));
    let Some(kind) = kind else {
        let message = format!("a privilege on {}", parser.peek_token().token);
        return Err(unsupported(parser, &message)
            .with_hint("roles have privileges on a TABLE, VIEW, SCHEMA, SEQUENCE or CHANGE STREAM, and EXECUTE on a FUNCTION"));
    };
    Ok(Granted::Privileges { privileges, kind, names: list(parser)? })
}

/// Parses a privilege and its columns, if it has any: `SELECT(a, b)`.
fn privilege(parser: &mut Parser<'_>) -> Result<(Privilege, Vec<String>)> {
    let all = [
        Privilege::Select,
        Privilege::Insert,
        Privilege::Update,
        Privilege::Delete,
        Privilege::Usage,
    ];
    let Some(privilege) = all.into_iter().find(|known| eat(parser, &known.to_string())) else {
        return Err(expected(parser, "SELECT, INSERT, UPDATE, DELETE, USAGE, EXECUTE or ROLE"));
    };
    if !parser.consume_token(&Token::LParen) {
        return Ok((privilege, Vec::new()));
    }
    let columns = list(parser)?;
    if parser.consume_token(&Token::RParen) {
        Ok((privilege, columns))
    } else {
        Err(expected(parser, "`,` or `)` after a column"))
    }
}

/// Parses a comma-separated list of names.
fn list(parser: &mut Parser<'_>) -> Result<Vec<String>> {
    let mut all = vec![Name::parse(parser)?.text];
    while parser.consume_token(&Token::Comma) {
        all.push(Name::parse(parser)?.text);
    }
    Ok(all)
}

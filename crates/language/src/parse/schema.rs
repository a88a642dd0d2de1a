//! `ALTER TABLE`, `CREATE INDEX`, `ALTER INDEX`, `DROP INDEX`.

use super::SchemaCommand;
use super::constraint::{Constraint, commit_timestamp, constraint, default, deletion};
use super::ddl::{column, eat, key_columns, names, on_delete};
use super::dml::Name;
use super::object::{Changed, clauses};
use super::spelling::is;
use super::{Ast, ColumnDefinition, expected, unsupported};
use sqlparser::keywords::Keyword;
use sqlparser::parser::Parser;
use sqlparser::tokenizer::Token;
use tables::change::{self, AlterIndex, CreateIndex, TableChange};
use tables::internal::Result;
use tables::{Error, Type};

/// The hint for a statement that tries to change the primary key.
const FIXED_KEY: &str = "to change the primary key, create a new table and copy the rows";

/// Parses the rest of `CREATE [UNIQUE] [NULL_FILTERED] INDEX`. Returns `None` for other statements.
pub(super) fn create_index(parser: &mut Parser<'_>) -> Result<Option<Ast>> {
    let unique = parser.parse_keyword(Keyword::UNIQUE);
    let null_filtered = eat(parser, "NULL_FILTERED");
    if !parser.parse_keyword(Keyword::INDEX) {
        return if unique || null_filtered { Err(expected(parser, "INDEX")) } else { Ok(None) };
    }
    let if_not_exists = parser.parse_keywords(&[Keyword::IF, Keyword::NOT, Keyword::EXISTS]);
    let name = Name::parse(parser)?.text;
    if !parser.parse_keyword(Keyword::ON) {
        return Err(expected(parser, "ON and a table"));
    }
    let table = Name::parse(parser)?.text;
    let columns = key_columns(parser)?;
    let mut index = CreateIndex {
        name,
        if_not_exists,
        table,
        columns,
        unique,
        null_filtered,
        ..CreateIndex::default()
    };
    if eat(parser, "STORING") {
        index.storing = names(parser)?;
    }
    if parser.parse_keyword(Keyword::WHERE) {
        index.not_null = not_null(parser)?;
    }
    if parser.consume_token(&Token::Comma) {
        if !eat(parser, "INTERLEAVE") || !parser.parse_keyword(Keyword::IN) {
            return Err(expected(parser, "INTERLEAVE IN and a table"));
        }
        index.interleave_in = Some(Name::parse(parser)?.text);
    }
    Ok(Some(Ast::Schema(SchemaCommand::Change(change::Statement::CreateIndex(index)))))
}

/// Parses `a IS NOT NULL AND b IS NOT NULL`, and returns the column names.
fn not_null(parser: &mut Parser<'_>) -> Result<Vec<String>> {
    let mut filtered = Vec::new();
    loop {
        filtered.push(Name::parse(parser)?.text);
        if !parser.parse_keywords(&[Keyword::IS, Keyword::NOT, Keyword::NULL]) {
            return Err(expected(parser, "IS NOT NULL"));
        }
        if !parser.parse_keyword(Keyword::AND) {
            return Ok(filtered);
        }
    }
}

pub(super) fn drop_index(parser: &mut Parser<'_>) -> Result<Ast> {
    let if_exists = parser.parse_keywords(&[Keyword::IF, Keyword::EXISTS]);
    let name = Name::parse(parser)?.text;
    Ok(Ast::Schema(SchemaCommand::Change(change::Statement::DropIndex { name, if_exists })))
}

/// Parses what follows `ALTER TABLE t`. Returns `None` for `SET OPTIONS`.
pub(super) fn alter_table(parser: &mut Parser<'_>, table: &Name) -> Result<Option<Ast>> {
    let change = if parser.parse_keyword(Keyword::ADD) {
        add(parser)?
    } else if parser.parse_keyword(Keyword::DROP) {
        drop(parser)?
    } else if parser.parse_keyword(Keyword::ALTER) {
        let _ = parser.parse_keyword(Keyword::COLUMN);
        alter_column(parser)?
    } else if eat(parser, "REPLACE") {
        if !parser.parse_keyword(Keyword::ROW) {
            return Err(expected(parser, "ROW DELETION POLICY"));
        }
        TableChange::SetDeletion(Some(deletion(parser)?))
    } else if parser.parse_keyword(Keyword::RENAME) {
        rename(parser)?
    } else if parser.parse_keywords(&[Keyword::SET, Keyword::ON]) {
        TableChange::SetOnDelete(on_delete(parser)?)
    } else if parser.peek_keyword(Keyword::SET) && is(&parser.peek_nth_token(1).token, "INTERLEAVE")
    {
        let error = Error::unsupported("SET INTERLEAVE IN is not supported").at(table.position);
        return Err(error.with_hint("create a new table, and copy the rows"));
    } else {
        return Ok(None);
    };
    if parser.peek_token().token == Token::Comma {
        let hint = "write one ALTER TABLE for each change";
        return Err(expected(parser, "the end of the statement").with_hint(hint));
    }
    let name = table.text.clone();
    Ok(Some(Ast::Schema(SchemaCommand::Change(change::Statement::AlterTable { name, change }))))
}

/// Parses the rest of `ALTER INDEX i ADD STORED COLUMN c` or `DROP STORED COLUMN c`.
pub(super) fn alter_index(parser: &mut Parser<'_>) -> Result<Ast> {
    let name = Name::parse(parser)?.text;
    let is_added = parser.parse_keyword(Keyword::ADD);
    let is_change = is_added || parser.parse_keyword(Keyword::DROP);
    if !is_change || !eat(parser, "STORED") || !parser.parse_keyword(Keyword::COLUMN) {
        return Err(expected(parser, "ADD STORED COLUMN or DROP STORED COLUMN"));
    }
    let column = Name::parse(parser)?.text;
    let change = change::Statement::AlterIndex(AlterIndex { name, column, is_added });
    Ok(Ast::Schema(SchemaCommand::Change(change)))
}

/// Parses what follows `ALTER TABLE t DROP`.
fn drop(parser: &mut Parser<'_>) -> Result<TableChange> {
    let if_exists =
        |parser: &mut Parser<'_>| parser.parse_keywords(&[Keyword::IF, Keyword::EXISTS]);
    let (is_optional, change) = if parser.parse_keyword(Keyword::CONSTRAINT) {
        (if_exists(parser), TableChange::DropConstraint { name: Name::parse(parser)?.text })
    } else if parser.parse_keyword(Keyword::ROW) {
        if !eat(parser, "DELETION") || !eat(parser, "POLICY") {
            return Err(expected(parser, "DELETION POLICY"));
        }
        (if_exists(parser), TableChange::SetDeletion(None))
    } else if eat(parser, "SYNONYM") {
        (if_exists(parser), TableChange::DropSynonym(Name::parse(parser)?.text))
    } else {
        let _ = parser.parse_keyword(Keyword::COLUMN);
        (if_exists(parser), TableChange::DropColumn { name: Name::parse(parser)?.text })
    };
    Ok(if is_optional { TableChange::IfExists(Box::new(change)) } else { change })
}

/// Parses what follows `ALTER COLUMN`.
fn alter_column(parser: &mut Parser<'_>) -> Result<TableChange> {
    let second = parser.peek_nth_token(1).token;
    if !["SET", "DROP", "ALTER"].into_iter().any(|word| is(&second, word)) {
        let (column, is_key) = column(parser, false)?;
        if is_key {
            return Err(unsupported(parser, "PRIMARY KEY in ALTER COLUMN").with_hint(FIXED_KEY));
        }
        return Ok(TableChange::AlterColumn(column));
    }
    let name = Name::parse(parser)?.text;
    if parser.parse_keywords(&[Keyword::ALTER, Keyword::IDENTITY]) {
        let _ = parser.parse_keyword(Keyword::SET);
        let Changed { start, skip } = clauses(parser)?;
        if start.is_none() && skip.is_none() {
            return Err(expected(
                parser,
                "SET SKIP RANGE, SET NO SKIP RANGE or RESTART COUNTER WITH",
            ));
        }
        return Ok(TableChange::AlterIdentity { name, start, skip });
    }
    if parser.parse_keywords(&[Keyword::DROP, Keyword::DEFAULT]) {
        return Ok(TableChange::SetDefault { name, default: None });
    }
    if parser.parse_keywords(&[Keyword::SET, Keyword::DEFAULT]) {
        let mut column = ColumnDefinition::new(&name, Type::Int64, false);
        default(parser, &mut column)?;
        return Ok(match column.sequence {
            Some(sequence) => TableChange::SetSequence { name, sequence },
            None => TableChange::SetDefault { name, default: column.default },
        });
    }
    if is(&parser.peek_nth_token(1).token, "NOT") {
        let hint = "declare the column again: ALTER COLUMN name type [NOT NULL]";
        return Err(unsupported(parser, "SET NOT NULL or DROP NOT NULL").with_hint(hint));
    }
    if !parser.parse_keyword(Keyword::SET) {
        return Err(expected(parser, "SET or DROP DEFAULT"));
    }
    Ok(TableChange::SetCommitTimestamp { name, is_allowed: commit_timestamp(parser)? })
}

/// Parses what follows `ALTER TABLE t ADD`.
fn add(parser: &mut Parser<'_>) -> Result<TableChange> {
    match constraint(parser)? {
        Some(Constraint::Check(check)) => return Ok(TableChange::AddCheck(check)),
        Some(Constraint::ForeignKey(key)) => return Ok(TableChange::AddForeignKey(key)),
        None => {}
    }
    if parser.parse_keyword(Keyword::ROW) {
        return Ok(TableChange::SetDeletion(Some(deletion(parser)?)));
    }
    if eat(parser, "SYNONYM") {
        return Ok(TableChange::AddSynonym(Name::parse(parser)?.text));
    }
    let _ = parser.parse_keyword(Keyword::COLUMN);
    let if_not_exists = parser.parse_keywords(&[Keyword::IF, Keyword::NOT, Keyword::EXISTS]);
    let (column, is_key) = column(parser, true)?;
    if is_key {
        return Err(unsupported(parser, "a new column in the primary key").with_hint(FIXED_KEY));
    }
    Ok(TableChange::AddColumn { column, if_not_exists })
}

fn rename(parser: &mut Parser<'_>) -> Result<TableChange> {
    if parser.parse_keyword(Keyword::TO) {
        let to = Name::parse(parser)?.text;
        let mut synonym = None;
        if parser.consume_token(&Token::Comma) {
            if !parser.parse_keyword(Keyword::ADD) || !eat(parser, "SYNONYM") {
                return Err(expected(parser, "ADD SYNONYM and a name"));
            }
            synonym = Some(Name::parse(parser)?.text);
        }
        return Ok(TableChange::Rename { to, synonym });
    }
    let _ = parser.parse_keyword(Keyword::COLUMN);
    let name = Name::parse(parser)?.text;
    if !parser.parse_keyword(Keyword::TO) {
        return Err(expected(parser, "TO and the new name"));
    }
    Ok(TableChange::RenameColumn { name, to: Name::parse(parser)?.text })
}

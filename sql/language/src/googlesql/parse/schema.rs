//! `ALTER TABLE`, `CREATE INDEX`, `ALTER INDEX`, `DROP INDEX`.

use super::constraint::{Constraint, column_options, constraint, default, deletion};
use super::ddl::{cascades, eat_all, interleave};
use super::ddl::{column, eat, names, on_delete};
use super::expression::{in_parentheses, of_index};
use super::object::{Changed, clauses};
use super::options;
use super::spelling::is;
use super::types::typed_column;
use super::{ColumnDefinition, expected, unsupported};
use crate::syntax::Ast;
use crate::syntax::SchemaCommand;
use crate::syntax::dml::Name;
use sqlparser::keywords::Keyword;
use sqlparser::parser::Parser;
use sqlparser::tokenizer::Token;
use tables::Result;
use tables::catalog::clauses::{IndexPart, Shape};
use tables::change::{AlterIndex, CreateIndex, TableChange};
use tables::change::{Change, Clauses, Element, NewSearchIndex};
use tables::{Error, Type};

/// The hint for a statement that tries to change the primary key.
const FIXED_KEY: &str = "to change the primary key, create a new table and copy the rows";

/// Parses the rest of `CREATE … INDEX`. Returns `None` for other statements.
pub(super) fn create_index(parser: &mut Parser<'_>) -> Result<Option<Ast>> {
    let unique = parser.parse_keyword(Keyword::UNIQUE);
    let null_filtered = eat(parser, "NULL_FILTERED");
    let is_plain = !unique && !null_filtered;
    let is_search = is_plain && eat_all(parser, "SEARCH INDEX");
    let is_vector = is_plain && eat_all(parser, "VECTOR INDEX");
    if !is_search && !is_vector && !parser.parse_keyword(Keyword::INDEX) {
        return if unique || null_filtered { Err(expected(parser, "INDEX")) } else { Ok(None) };
    }
    let if_not_exists = parser.parse_keywords(&[Keyword::IF, Keyword::NOT, Keyword::EXISTS]);
    let is_on = |at: usize| matches!(parser.peek_nth_token(at).token, Token::Word(word) if word.keyword == Keyword::ON && word.quote_style.is_none());
    let is_unnamed = is_on(0) && !is_on(1);
    if is_unnamed && (if_not_exists || is_search || is_vector) {
        return Err(expected(parser, "the name of the index"));
    }
    let name = if is_unnamed { String::new() } else { Name::parse(parser)?.text };
    if !is_unnamed && name.is_empty() || !parser.parse_keyword(Keyword::ON) {
        return Err(expected(parser, "ON and a table"));
    }
    let table = Name::parse(parser)?.text;
    let (columns, parts): (Vec<_>, Vec<_>) = index_parts(parser)?.into_iter().unzip();
    let mut index = CreateIndex {
        name,
        if_not_exists,
        table,
        columns,
        unique,
        null_filtered,
        ..CreateIndex::default()
    };
    if parts.iter().any(|part| part.expression.is_some()) {
        if is_search || is_vector || is_unnamed {
            return Err(Error::unsupported(
                "only an ordinary index with a name can have expressions",
            ));
        }
        index.clauses.shape = Some(Shape { parts, predicate: None }.into());
    }
    if is_unnamed {
        index.clauses.note_extension("an index without a name", "write a name before ON");
    }
    if eat(parser, "STORING") {
        index.storing = names(parser)?;
    }
    if is_search {
        return search_index(parser, index).map(Some);
    }
    last_clauses(parser, &mut index)?;
    if is_vector {
        return Ok(Some(
            Change::CreateVectorIndex(index, options::optional(parser, options::OF_VECTOR_INDEX)?)
                .into(),
        ));
    }
    let options = options::optional(parser, options::OF_TABLE)?;
    let options = Vec::from_iter((!options.is_empty()).then_some((None, options)));
    index.clauses.options = options;
    Ok(Some(Change::CreateIndex(index).into()))
}

/// Parses the key of an index: each part, and whether it descends. An expression has no name.
fn index_parts(parser: &mut Parser<'_>) -> Result<Vec<((String, bool), IndexPart)>> {
    if !parser.consume_token(&Token::LParen) {
        return Err(expected(parser, "`(` and the key's columns"));
    }
    let mut parts = Vec::new();
    while !parser.consume_token(&Token::RParen) {
        let is_open = |at| parser.peek_nth_token(at).token == Token::LParen;
        let (name, expression) = if is_open(0) || is_open(1) {
            (String::new(), Some(of_index(parser)?.text))
        } else {
            (Name::parse(parser)?.text, None)
        };
        let descends = !eat(parser, "ASC") && eat(parser, "DESC");
        parts.push(((name, descends), IndexPart { expression, ..IndexPart::default() }));
        if !parser.consume_token(&Token::Comma) && parser.peek_token().token != Token::RParen {
            return Err(expected(parser, "`,` or `)` after a key column"));
        }
    }
    Ok(parts)
}

/// Parses what follows the `STORING` clause of a search index.
fn search_index(parser: &mut Parser<'_>, mut index: CreateIndex) -> Result<Ast> {
    let partition = sorted_by(parser, "PARTITION BY")?.into_iter().map(|(name, _)| name).collect();
    let order = sorted_by(parser, "ORDER BY")?;
    last_clauses(parser, &mut index)?;
    let options = options::optional(parser, options::OF_SEARCH_INDEX)?;
    Ok(Change::CreateSearchIndex(NewSearchIndex { index, partition, order, options }).into())
}

/// Parses `a, b DESC` if it follows these words.
fn sorted_by(parser: &mut Parser<'_>, words: &str) -> Result<Vec<(String, bool)>> {
    let mut columns = Vec::new();
    let mut has_more = eat_all(parser, words);
    while has_more {
        columns.push((Name::parse(parser)?.text, !eat(parser, "ASC") && eat(parser, "DESC")));
        has_more = !is(&parser.peek_nth_token(1).token, "INTERLEAVE")
            && parser.consume_token(&Token::Comma);
    }
    Ok(columns)
}

/// Parses `WHERE` and `INTERLEAVE IN`.
fn last_clauses(parser: &mut Parser<'_>, index: &mut CreateIndex) -> Result<()> {
    if parser.parse_keyword(Keyword::WHERE) {
        index.not_null = not_null(parser)?;
    }
    if parser.consume_token(&Token::Comma) {
        if !eat(parser, "INTERLEAVE") || !parser.parse_keyword(Keyword::IN) {
            return Err(expected(parser, "INTERLEAVE IN and a table"));
        }
        index.interleave_in = Some(Name::parse(parser)?.text);
    }
    Ok(())
}

/// Parses `RENAME TABLE a TO b, c TO d`.
pub(super) fn rename_tables(parser: &mut Parser<'_>) -> Result<Ast> {
    if !eat_all(parser, "RENAME TABLE") {
        parser.next_token();
        return Err(expected(parser, "TABLE"));
    }
    let mut names = Vec::new();
    while names.is_empty() || parser.consume_token(&Token::Comma) {
        let name = Name::parse(parser)?.text;
        if !parser.parse_keyword(Keyword::TO) {
            return Err(expected(parser, "TO and the new name"));
        }
        names.push((name, Name::parse(parser)?.text));
    }
    Ok(Change::RenameTables(names).into())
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

pub(super) fn drop_index(
    parser: &mut Parser<'_>,
    kind: Option<tables::change::IndexKind>,
) -> Result<Ast> {
    let if_exists = parser.parse_keywords(&[Keyword::IF, Keyword::EXISTS]);
    let name = Name::parse(parser)?.text;
    cascades(parser);
    Ok(Ast::Schema(SchemaCommand::Change(Change::DropIndex { name, if_exists, kind })))
}

/// Parses what follows `ALTER TABLE IF EXISTS`.
pub(super) fn alter_table_if_exists(parser: &mut Parser<'_>) -> Result<Ast> {
    let table = Name::parse(parser)?;
    let Some(Ast::Schema(SchemaCommand::Change(Change::AlterTable {
        change, mut clauses, ..
    }))) = alter_table(parser, &table)?
    else {
        return Err(unsupported(parser, "IF EXISTS with this change of a table"));
    };
    clauses.if_exists = true;
    clauses.note_extension("ALTER TABLE IF EXISTS", "look in INFORMATION_SCHEMA first");
    Ok(altered(&table.text, change, clauses).into())
}

/// Parses what follows `ALTER TABLE t`. Returns `None` for `SET OPTIONS`.
pub(super) fn alter_table(parser: &mut Parser<'_>, table: &Name) -> Result<Option<Ast>> {
    let mut extra = Clauses::default();
    let change = if parser.parse_keyword(Keyword::ADD) {
        add(parser, &mut extra)?
    } else if parser.parse_keyword(Keyword::DROP) {
        let change = drop(parser)?;
        if eat_all(parser, "CASCADE") || eat_all(parser, "RESTRICT") {
            extra.note_extension("CASCADE or RESTRICT after DROP", "leave it out");
        }
        change
    } else if parser.parse_keyword(Keyword::ALTER) {
        let _ = parser.parse_keyword(Keyword::COLUMN);
        return alter_column(parser, &table.text).and_then(|change| only_one(parser, change));
    } else if eat(parser, "REPLACE") {
        if !parser.parse_keyword(Keyword::ROW) {
            return Err(expected(parser, "ROW DELETION POLICY"));
        }
        TableChange::SetDeletion(Some(deletion(parser)?))
    } else if parser.parse_keyword(Keyword::RENAME) {
        rename(parser)?
    } else if parser.parse_keywords(&[Keyword::SET, Keyword::ON]) {
        TableChange::SetOnDelete(on_delete(parser)?)
    } else if eat_all(parser, "SET INTERLEAVE") {
        let (parent, on_delete) = interleave(parser)?;
        return only_one(
            parser,
            Change::SetInterleave { table: table.text.clone(), parent, on_delete },
        );
    } else {
        return Ok(None);
    };
    only_one(parser, altered(&table.text, change, extra))
}

fn altered(table: &str, change: TableChange, extra: Clauses) -> Change {
    Change::AlterTable { name: table.to_owned(), change, clauses: extra }
}

fn only_one(parser: &Parser<'_>, change: Change) -> Result<Option<Ast>> {
    if parser.peek_token().token == Token::Comma {
        let hint = "write one ALTER TABLE for each change";
        return Err(expected(parser, "the end of the statement").with_hint(hint));
    }
    Ok(Some(change.into()))
}

/// Parses the rest of `ALTER INDEX i ADD STORED COLUMN c` or `DROP STORED COLUMN c`.
pub(super) fn alter_index(parser: &mut Parser<'_>, is_search: bool) -> Result<Ast> {
    let name = Name::parse(parser)?.text;
    if parser.parse_keyword(Keyword::SET) {
        let known = [options::OF_TABLE, options::OF_SEARCH_INDEX].join(", ");
        return Ok(
            Change::SetOptions(Element::Index(name), options::required(parser, &known)?).into()
        );
    }
    stored_column(parser, name, is_search)
}

/// Parses what follows `ALTER VECTOR INDEX`.
pub(super) fn alter_vector_index(parser: &mut Parser<'_>) -> Result<Ast> {
    let name = Name::parse(parser)?.text;
    if eat(parser, "REBUILD") {
        return Ok(Change::RebuildIndex(name).into());
    }
    if parser.parse_keyword(Keyword::SET) {
        let options = options::required(parser, options::OF_VECTOR_INDEX)?;
        return Ok(Change::SetOptions(Element::Index(name), options).into());
    }
    stored_column(parser, name, false)
}

/// Parses `ADD STORED COLUMN c` or `DROP STORED COLUMN c`. A search index may omit `STORED`.
fn stored_column(parser: &mut Parser<'_>, name: String, is_search: bool) -> Result<Ast> {
    let is_added = parser.parse_keyword(Keyword::ADD);
    let is_change = is_added || parser.parse_keyword(Keyword::DROP);
    if !is_change || !(eat(parser, "STORED") || is_search) || !parser.parse_keyword(Keyword::COLUMN)
    {
        return Err(expected(parser, "ADD STORED COLUMN or DROP STORED COLUMN"));
    }
    let column = Name::parse(parser)?.text;
    let change = Change::AlterIndex(AlterIndex { name, column, is_added });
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
fn alter_column(parser: &mut Parser<'_>, table: &str) -> Result<Change> {
    let plain = |change| Ok(altered(table, change, Clauses::default()));
    let mut extra = Clauses::default();
    let [_, second, third] = parser.peek_tokens();
    let is_type = is(&second, "TYPE") && third != Token::Period;
    if !is_type && !["SET", "DROP", "ALTER"].into_iter().any(|word| is(&second, word)) {
        let (column, constraints) = column(parser, &mut extra, false)?;
        refuse_constraints(parser, &constraints, "PRIMARY KEY in ALTER COLUMN")?;
        return Ok(altered(table, TableChange::AlterColumn(column), extra));
    }
    let name = Name::parse(parser)?.text;
    if let Some(change) = type_or_not_null(parser, &name, &mut extra)? {
        return Ok(altered(table, change, extra));
    }
    if parser.parse_keywords(&[Keyword::ALTER, Keyword::IDENTITY]) {
        let _ = parser.parse_keyword(Keyword::SET);
        let Changed { start, skip } = clauses(parser)?;
        if start.is_none() && skip.is_none() {
            return Err(expected(
                parser,
                "SET SKIP RANGE, SET NO SKIP RANGE or RESTART COUNTER WITH",
            ));
        }
        return plain(TableChange::AlterIdentity { name, start, skip });
    }
    if parser.parse_keywords(&[Keyword::DROP, Keyword::DEFAULT]) {
        return plain(TableChange::SetDefault { name, default: None });
    }
    if eat_all(parser, "DROP ON UPDATE") {
        return plain(TableChange::SetOnUpdate { name, on_update: None });
    }
    if eat_all(parser, "SET ON UPDATE") {
        return plain(TableChange::SetOnUpdate { name, on_update: Some(in_parentheses(parser)?) });
    }
    if parser.parse_keywords(&[Keyword::SET, Keyword::DEFAULT]) {
        let mut column = ColumnDefinition::new(&name, Type::Int64, false);
        default(parser, &mut column, &mut extra)?;
        return match (column.sequence, column.default) {
            (Some(sequence), Some(default)) => Ok(Change::SetNumberedDefault {
                table: table.to_owned(),
                column: name,
                default,
                sequence,
            }),
            (Some(sequence), None) => {
                Ok(altered(table, TableChange::SetSequence { name, sequence }, extra))
            }
            (None, default) => Ok(altered(table, TableChange::SetDefault { name, default }, extra)),
        };
    }
    if !parser.parse_keyword(Keyword::SET) {
        return Err(expected(parser, "SET or DROP DEFAULT"));
    }
    let (is_allowed, others) = column_options(parser)?;
    let Some(is_allowed) = is_allowed else {
        return Ok(Change::SetOptions(Element::Column(table.to_owned(), name), others));
    };
    let options = Vec::from_iter((!others.is_empty()).then(|| (Some(name.clone()), others)));
    Ok(altered(
        table,
        TableChange::SetCommitTimestamp { name, is_allowed },
        Clauses { options, ..Clauses::default() },
    ))
}

/// Parses `[SET DATA] TYPE type`, `SET NOT NULL` or `DROP NOT NULL`, if one follows.
fn type_or_not_null(
    parser: &mut Parser<'_>,
    name: &str,
    extra: &mut Clauses,
) -> Result<Option<TableChange>> {
    let hint = "declare the column again: ALTER COLUMN name type [NOT NULL]";
    let not_null = eat_all(parser, "SET NOT NULL");
    if not_null || eat_all(parser, "DROP NOT NULL") {
        extra.note_extension("SET NOT NULL or DROP NOT NULL", hint);
        return Ok(Some(TableChange::SetNotNull { name: name.to_owned(), not_null }));
    }
    if !eat_all(parser, "TYPE") && !eat_all(parser, "SET DATA TYPE") {
        return Ok(None);
    }
    extra.note_extension("ALTER COLUMN … TYPE", hint);
    let column = typed_column(parser, name, extra)?;
    if column.identity.is_some() {
        return Err(unsupported(parser, "SERIAL for an existing column"));
    }
    Ok(Some(TableChange::SetType(column)))
}

/// Refuses constraints beside the column of an `ALTER TABLE`. Each needs a job of its own, whose
/// failure would not undo the rest of the statement (J9). `key` describes a primary key there.
fn refuse_constraints(parser: &Parser<'_>, constraints: &[Constraint], key: &str) -> Result<()> {
    match constraints.first() {
        None => Ok(()),
        Some(Constraint::PrimaryKey(_)) => Err(unsupported(parser, key).with_hint(FIXED_KEY)),
        Some(_) => Err(Error::syntax("ALTER TABLE cannot have a constraint beside a column")
            .with_hint(
                "write a second ALTER TABLE, with ADD UNIQUE, ADD CHECK or ADD FOREIGN KEY",
            )),
    }
}

/// Parses what follows `ALTER TABLE t ADD`.
fn add(parser: &mut Parser<'_>, extra: &mut Clauses) -> Result<TableChange> {
    match constraint(parser, extra)? {
        Some(Constraint::PrimaryKey(_)) => {
            return Err(unsupported(parser, "ADD PRIMARY KEY").with_hint(FIXED_KEY));
        }
        Some(Constraint::Unique(unique)) => return Ok(TableChange::AddUnique(unique)),
        Some(Constraint::Check(check)) => return Ok(TableChange::AddCheck(check)),
        Some(Constraint::ForeignKey(key)) => return Ok(TableChange::AddForeignKey(key)),
        None => {}
    }
    if parser.parse_keyword(Keyword::ROW) {
        extra.adds_policy = true;
        return Ok(TableChange::SetDeletion(Some(deletion(parser)?)));
    }
    if eat(parser, "SYNONYM") {
        return Ok(TableChange::AddSynonym(Name::parse(parser)?.text));
    }
    let _ = parser.parse_keyword(Keyword::COLUMN);
    let if_not_exists = parser.parse_keywords(&[Keyword::IF, Keyword::NOT, Keyword::EXISTS]);
    let (column, constraints) = column(parser, extra, true)?;
    refuse_constraints(parser, &constraints, "a new column in the primary key")?;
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

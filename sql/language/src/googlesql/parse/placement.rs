//! Parses `MOVE`, `ALTER … SET OPTIONS`, and the placement statements.

pub use crate::syntax::placement::{DefinePlacement, Keys, Kind, Move, SetOptions};

use super::ddl::eat;
use super::ddl::eat_all;
use super::options;
use super::{expected, from_parser, object, position, schema, unsupported_kind};
use crate::syntax::Ast;
use crate::syntax::dml::Name;
use crate::syntax::{DatabaseCommand, PlacementCommand};
use tables::change::{Change, Element};

use proto::GroupId;
use proto::universe::{PlacementOptions, Replicas};
use sqlparser::keywords::Keyword;
use sqlparser::parser::Parser;
use sqlparser::tokenizer::Token;
use std::collections::BTreeMap;
use std::time::Duration;
use tables::Result;
use tables::catalog::Switch;
use tables::{Error, Position};
use truetime::parse_nanoseconds;

/// The valid range for the retention period, in seconds.
const RETENTION_S: std::ops::RangeInclusive<u64> = 1..=7 * 86_400;

impl DefinePlacement {
    /// Applies this statement to a placement's options. Options that the statement does not mention
    /// are left unchanged.
    pub fn apply(&self, mut options: PlacementOptions) -> PlacementOptions {
        for (kind, zones) in &self.replicas {
            let count = |of: &mut Replicas, count| match kind {
                Kind::ReadWrite => of.read_write = count,
                Kind::ReadOnly => of.read_only = count,
                Kind::Witness => of.witnesses = count,
            };
            options.zones.values_mut().for_each(|of| count(of, 0));
            for (zone, description) in zones {
                count(options.zones.entry(zone.clone()).or_default(), *description);
            }
        }
        options.zones.retain(|_, replicas| *replicas != Replicas::default());
        if let Some(zone) = &self.leader_zone {
            options.leader_zone = zone.clone();
        }
        options
    }
}

pub(super) fn move_keys(parser: &mut Parser<'_>) -> Result<Ast> {
    parser.next_token();
    let keys = match keys(parser)? {
        Some(keys) => keys,
        None => return Err(expected(parser, "DIRECTORY or TABLE")),
    };
    if !parser.parse_keyword(Keyword::TO) || !parser.parse_keyword(Keyword::GROUP) {
        return Err(expected(parser, "TO GROUP and a group number"));
    }
    let token = parser.peek_token();
    let number = match &token.token {
        Token::Number(digits, _) => digits.parse().ok(),
        // A group id as it is displayed, for example g3.
        Token::Word(word) => word.value.strip_prefix(['g', 'G']).and_then(|n| n.parse().ok()),
        _ => None,
    };
    let Some(number) = number else { return Err(expected(parser, "a group number")) };
    parser.next_token();
    Ok(Ast::Placement(PlacementCommand::Move(Move {
        keys,
        to: GroupId(number),
        position: position(token.span),
    })))
}

/// Parses `TABLE t` or `DIRECTORY t (…)`. Returns `None` for anything else.
fn keys(parser: &mut Parser<'_>) -> Result<Option<Keys>> {
    if parser.parse_keyword(Keyword::TABLE) {
        return Ok(Some(Keys::Table(Name::parse(parser)?)));
    }
    if !eat(parser, "DIRECTORY") {
        return Ok(None);
    }
    let table = Name::parse(parser)?;
    if !parser.consume_token(&Token::LParen) {
        let hint = format!(
            "give the first values of the primary key, or write TABLE {} for all keys",
            table.text
        );
        return Err(expected(parser, "`(` and the key").with_hint(hint));
    }
    let mut values = Vec::new();
    loop {
        let location = position(parser.peek_token().span);
        let mut value = parser.parse_expr().map_err(from_parser)?;
        crate::syntax::chains::shorten(&mut value)?;
        values.push((value, location));
        if parser.consume_token(&Token::RParen) {
            return Ok(Some(Keys::Directory(table, values)));
        }
        if !parser.consume_token(&Token::Comma) {
            return Err(expected(parser, "`,` or `)` after a value"));
        }
    }
}

pub(super) fn alter(parser: &mut Parser<'_>) -> Result<Ast> {
    parser.next_token();
    if eat(parser, "PLACEMENT") {
        let name = Name::parse(parser)?;
        if !parser.parse_keyword(Keyword::SET) {
            return Err(expected(parser, "SET OPTIONS"));
        }
        return define(parser, DefinePlacement::new(name));
    }
    if eat_all(parser, "VECTOR INDEX") {
        return schema::alter_vector_index(parser);
    }
    let is_search = eat_all(parser, "SEARCH INDEX");
    if is_search || eat(parser, "INDEX") {
        return schema::alter_index(parser, is_search);
    }
    if eat_all(parser, "CHANGE STREAM") {
        return super::stream::alter(parser);
    }
    if eat_all(parser, "LOCALITY GROUP") {
        return options::alter_group(parser);
    }
    if eat(parser, "PROTO") {
        return super::bundle::alter(parser);
    }
    if eat(parser, "SEQUENCE") {
        return object::alter_sequence(parser);
    }
    if eat_all(parser, "TABLE IF EXISTS") {
        return schema::alter_table_if_exists(parser);
    }
    let mut database = None;
    let keys = if parser.parse_keyword(Keyword::DATABASE) {
        if !matches!(parser.peek_token().token, Token::Word(word) if word.keyword == Keyword::SET) {
            database = Some(super::database::altered_name(parser)?);
        }
        Keys::Database
    } else {
        match keys(parser)? {
            Some(keys) => keys,
            None => return Err(unsupported_kind(parser, "ALTER")),
        }
    };
    if let Keys::Table(table) = &keys
        && let Some(change) = schema::alter_table(parser, table)?
    {
        return Ok(change);
    }
    if !parser.parse_keyword(Keyword::SET) {
        let hint = "ALTER TABLE can ADD, DROP, ALTER and RENAME columns, RENAME TO another name, \
                    SET ON DELETE and SET OPTIONS";
        return Err(expected(parser, "SET OPTIONS").with_hint(hint));
    }
    let settings = settings(parser)?;
    if keys == Keys::Database {
        alter_database(database, settings)
    } else {
        set_options(keys, None, settings)
    }
}

pub(crate) fn alter_database(database: Option<Name>, settings: Vec<Setting>) -> Result<Ast> {
    match switch(&settings)? {
        Some((switch, is_on)) => {
            Ok(Ast::Database(DatabaseCommand::SetSwitch { database, switch, is_on }))
        }
        None => set_options(Keys::Database, database, settings),
    }
}

/// Separates the options that the schema stores as texts from the others.
fn set_options(keys: Keys, database: Option<Name>, mut settings: Vec<Setting>) -> Result<Ast> {
    let options = match keys {
        Keys::Database => {
            settings.iter().try_for_each(check_sequence_kind)?;
            options::take(&mut settings, options::OF_DATABASE)
        }
        Keys::Table(_) => options::take(&mut settings, options::OF_TABLE),
        Keys::Directory(..) => Vec::new(),
    };
    let has_others = !settings.is_empty();
    let set = effective(keys, database, settings)?;
    match &set.keys {
        _ if options.is_empty() => Ok(Ast::Placement(PlacementCommand::SetOptions(set))),
        Keys::Table(table) if has_others => {
            Err(Error::unsupported("placement must be set in a statement of its own")
                .at(table.position))
        }
        Keys::Table(table) => {
            Ok(Change::SetOptions(Element::Table(table.text.clone()), options).into())
        }
        _ => Ok(Ast::Database(DatabaseCommand::Tune {
            database: set.database.clone(),
            options,
            others: has_others.then_some(set),
        })),
    }
}

fn check_sequence_kind(Setting { name, value, position }: &Setting) -> Result<()> {
    let is_known = value.as_deref().is_none_or(|kind| kind == "bit_reversed_positive");
    if is_known || !name.text.eq_ignore_ascii_case(tables::catalog::DEFAULT_SEQUENCE_KIND) {
        return Ok(());
    }
    Err(Error::unsupported("default_sequence_kind can only be 'bit_reversed_positive'")
        .at(*position))
}

fn effective(keys: Keys, database: Option<Name>, settings: Vec<Setting>) -> Result<SetOptions> {
    let mut set = SetOptions { keys, database, retention: None, placement: None, time_zone: None };
    for Setting { name, value, position } in settings {
        match &name.text.to_lowercase()[..] {
            "placement" => {
                let name = |text: String| Name { text: text.to_lowercase(), position };
                set.placement = Some(value.map(name));
            }
            "default_time_zone" if set.keys == Keys::Database => {
                set.time_zone = Some(value.map(|text| Name { text, position }));
            }
            "version_retention_period" if set.keys == Keys::Database => {
                let period = value.as_deref().map(retention).transpose();
                set.retention = Some(period.map_err(|error| error.at(position))?);
            }
            "default_time_zone" => {
                return Err(Error::unsupported("default_time_zone applies to the whole database")
                    .at(name.position)
                    .with_hint("use ALTER DATABASE SET OPTIONS (default_time_zone = 'UTC')"));
            }
            "version_retention_period" => {
                return Err(Error::unsupported(
                    "version_retention_period applies to the whole database",
                )
                .at(name.position)
                .with_hint("use ALTER DATABASE SET OPTIONS (version_retention_period = '7d')"));
            }
            _ => {
                return Err(no_option(
                    &name,
                    "placement and, for a database, default_time_zone and version_retention_period",
                ));
            }
        }
    }
    Ok(set)
}

/// Returns the value of the option `strict`, if the settings have it.
fn switch(settings: &[Setting]) -> Result<Option<(Switch, bool)>> {
    let found = Switch::ALL.into_iter().find_map(|switch| {
        let is_meant = |setting: &&Setting| setting.name.text.eq_ignore_ascii_case(switch.name());
        Some((switch, settings.iter().find(is_meant)?))
    });
    let Some((switch, Setting { name, value, position })) = found else { return Ok(None) };
    if settings.len() > 1 {
        let message = format!("{} must be set in a statement of its own", switch.name());
        return Err(Error::unsupported(message).at(name.position));
    }
    match value.as_deref() {
        Some("true") => Ok(Some((switch, true))),
        Some("false") | None => Ok(Some((switch, false))),
        Some(_) => Err(Error::syntax("expected true, false or NULL").at(*position)),
    }
}

pub(super) fn create(parser: &mut Parser<'_>) -> Result<Ast> {
    let if_not_exists = parser.parse_keywords(&[Keyword::IF, Keyword::NOT, Keyword::EXISTS]);
    let named = DefinePlacement::new(Name::parse(parser)?);
    define(parser, DefinePlacement { create: true, if_not_exists, ..named })
}

pub(super) fn drop(parser: &mut Parser<'_>) -> Result<Ast> {
    let if_exists = parser.parse_keywords(&[Keyword::IF, Keyword::EXISTS]);
    let Name { text, position } = Name::parse(parser)?;
    Ok(Ast::Placement(PlacementCommand::Drop {
        name: Name { text: text.to_lowercase(), position },
        if_exists,
    }))
}

impl DefinePlacement {
    fn new(name: Name) -> DefinePlacement {
        let Name { text, position } = name;
        DefinePlacement { name: text.to_lowercase(), position, ..DefinePlacement::default() }
    }
}

fn define(parser: &mut Parser<'_>, mut define: DefinePlacement) -> Result<Ast> {
    for Setting { name, value, position } in settings(parser)? {
        let kind = match &name.text.to_lowercase()[..] {
            "read_write" => Kind::ReadWrite,
            "read_only" => Kind::ReadOnly,
            "witness" => Kind::Witness,
            "leader_zone" => {
                define.leader_zone = Some(value);
                continue;
            }
            _ => return Err(no_option(&name, "read_write, read_only, witness and leader_zone")),
        };
        let zones = zones(value.as_deref().unwrap_or_default()).map_err(|error| error.at(position));
        define.replicas.insert(kind, zones?);
    }
    Ok(Ast::Placement(PlacementCommand::Define(define)))
}

/// Parses a zone list. For example, `'a, b:2'` means one replica in zone a and two in zone b.
fn zones(text: &str) -> Result<BTreeMap<String, u32>> {
    let mut zones = BTreeMap::new();
    for part in text.split(',').map(str::trim).filter(|_| !text.trim().is_empty()) {
        let (zone, count) = part.split_once(':').unwrap_or((part, "1"));
        let count = count.trim().parse().ok().filter(|count| (1..=100).contains(count));
        let (zone, Some(count)) = (zone.trim(), count) else {
            return Err(Error::syntax(format!("cannot read '{part}' as a zone and a number"))
                .with_hint("write zones, with a number for several replicas: 'east, west:2'"));
        };
        if zone.is_empty() || zones.insert(zone.to_owned(), count).is_some() {
            return Err(Error::syntax(format!("a zone is missing or listed twice in '{text}'"))
                .with_hint("for several replicas in a zone, write 'west:2'"));
        }
    }
    Ok(zones)
}

/// An option: `name = 'text'`, `name = 5`, `name = true` or `name = NULL`.
pub(crate) struct Setting {
    pub name: Name,
    pub value: Option<String>,
    /// The position of the value.
    pub position: Option<Position>,
}

pub(super) fn settings(parser: &mut Parser<'_>) -> Result<Vec<Setting>> {
    if !parser.parse_keyword(Keyword::OPTIONS) {
        return Err(expected(parser, "OPTIONS"));
    }
    if !parser.consume_token(&Token::LParen) {
        return Err(expected(parser, "`(` and the options"));
    }
    let mut settings: Vec<Setting> = Vec::new();
    loop {
        let name = Name::parse(parser)?;
        if settings.iter().any(|known| known.name.text.eq_ignore_ascii_case(&name.text)) {
            return Err(
                Error::syntax(format!("option {} is set twice", name.text)).at(name.position)
            );
        }
        if !parser.consume_token(&Token::Eq) {
            return Err(expected(parser, "`=` and a value"));
        }
        let token = parser.peek_token();
        let value = match token.token {
            Token::SingleQuotedString(text) | Token::Number(text, _) => Some(text),
            Token::Word(word) if word.keyword == Keyword::NULL => None,
            Token::Word(word) if matches!(word.keyword, Keyword::TRUE | Keyword::FALSE) => {
                Some(word.value.to_lowercase())
            }
            _ => return Err(expected(parser, "a string, a number, true, false or NULL")),
        };
        parser.next_token();
        settings.push(Setting { name, value, position: position(token.span) });
        if parser.consume_token(&Token::RParen) {
            return Ok(settings);
        }
        if !parser.consume_token(&Token::Comma) {
            return Err(expected(parser, "`,` or `)` after an option"));
        }
    }
}

pub(super) fn no_option(name: &Name, known: &str) -> Error {
    Error::unsupported(format!("unknown option {}", name.text))
        .at(name.position)
        .with_hint(format!("options are {known}"))
}

/// Parses a retention period: `7d`, `12h`, `30m`, `3600s`. A fraction of a second is dropped, as
/// it is for a server's `--retention`.
///
/// # Errors
/// `Syntax`, or `Limit` if the period is too short or too long.
pub fn retention(text: &str) -> Result<Duration, Error> {
    let Some(nanos) = parse_nanoseconds(text, None) else {
        return Err(Error::syntax(format!("cannot read '{text}' as a retention period"))
            .with_hint("write a number and a unit (d, h, m or s): '7d'"));
    };
    let seconds =
        u64::try_from(nanos / 1_000_000_000).ok().filter(|seconds| RETENTION_S.contains(seconds));
    let outside = || {
        Error::new(tables::ErrorKind::Limit, format!("the retention period {text} is out of range"))
            .with_hint("choose from 1s to 7d")
    };
    seconds.map(Duration::from_secs).ok_or_else(outside)
}

const UNITS: [(&str, u64); 4] = [("d", 86_400), ("h", 3_600), ("m", 60), ("s", 1)];

/// Formats a period so that [`retention`] can parse it.
pub fn retention_text(period: Duration) -> String {
    let seconds = period.as_secs();
    let fits = UNITS.iter().find(|(_, unit_s)| seconds > 0 && seconds.is_multiple_of(*unit_s));
    fits.map_or_else(
        || format!("{seconds}s"),
        |(unit, unit_s)| format!("{}{unit}", seconds / unit_s),
    )
}

//! Locality groups, and the options that only tune Google's service. They are stored and shown.

use super::expected;
use super::placement::{Setting, no_option, settings};
use crate::syntax::Ast;
use crate::syntax::dml::Name;
use sqlparser::keywords::Keyword;
use sqlparser::parser::Parser;
use tables::Result;
use tables::change::{Change, Element, NewOptions};

pub(super) const OF_DATABASE: &str = "columnar_policy, default_leader, default_sequence_kind, \
    enable_key_visualizer, optimizer_statistics_package, optimizer_version, read_lease_regions, score_version, witness_location";
pub(super) const OF_TABLE: &str = "columnar_policy, locality_group";
pub(super) const OF_COLUMN: &str = "locality_group";
pub(crate) const OF_SEARCH_INDEX: &str = "disable_automatic_uid_column, sort_order_sharding";
pub(crate) const OF_VECTOR_INDEX: &str =
    "disable_search, distance_type, locality_group, num_branches, num_leaves, tree_depth";
const OF_GROUP: &str = "ssd_to_hdd_spill_timespan, storage";

/// Takes the options with the `known` names out of the settings.
pub(super) fn take(settings: &mut Vec<Setting>, known: &str) -> NewOptions {
    let is_known =
        |of: &mut Setting| known.split(", ").any(|name| name.eq_ignore_ascii_case(&of.name.text));
    settings.extract_if(.., is_known).map(named).collect()
}

pub(super) fn named(setting: Setting) -> (String, Option<String>) {
    (setting.name.text.to_lowercase(), setting.value)
}

/// Parses `OPTIONS (…)` if it follows.
pub(super) fn optional(parser: &mut Parser<'_>, known: &str) -> Result<NewOptions> {
    if parser.peek_keyword(Keyword::OPTIONS) { required(parser, known) } else { Ok(Vec::new()) }
}

pub(super) fn required(parser: &mut Parser<'_>, known: &str) -> Result<NewOptions> {
    let mut rest = settings(parser)?;
    let options = take(&mut rest, known);
    rest.first().map_or(Ok(options), |other| Err(no_option(&other.name, known)))
}

/// Parses what follows `CREATE LOCALITY GROUP`.
pub(super) fn create_group(parser: &mut Parser<'_>) -> Result<Ast> {
    let name = Name::parse(parser)?.text;
    Ok(Change::CreateLocalityGroup(name, optional(parser, OF_GROUP)?).into())
}

/// Parses what follows `ALTER LOCALITY GROUP`.
pub(super) fn alter_group(parser: &mut Parser<'_>) -> Result<Ast> {
    let group = Element::LocalityGroup(Name::parse(parser)?.text);
    if !parser.parse_keyword(Keyword::SET) {
        return Err(expected(parser, "SET OPTIONS"));
    }
    Ok(Change::SetOptions(group, required(parser, OF_GROUP)?).into())
}

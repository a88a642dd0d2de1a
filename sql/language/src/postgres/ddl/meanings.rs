//! Gives a new expression or view a text whose meaning no later setting changes.
//!
//! | a statement has | the schema stores |
//! |---|---|
//! | a literal `timestamptz` without a zone | the literal with its offset |
//! | `concat`, `array_cat` or the join of arrays, in strict mode | the name in the schema `spanner` |
//! | a default or a check that depends on the time zone | [`ZoneSource::Writer`] |

use super::Planner;
use crate::postgres::bind::Findings;
use crate::postgres::parse::lexer::{Kind, tokens};
use crate::postgres::texts;
use scalar::postgres::text::{read, show};
use scalar::{Context, Type, Zone};
use tables::Result;
use tables::catalog::{Column, Table, ZoneSource};
use tables::change::{ColumnDefinition, CreateIndex, Expression};
use tables::postgres::SqlState;

type Examine<'e> = &'e dyn Fn(&str) -> Option<Findings>;

/// What an expression knows of a column that the same statement declares.
pub(super) fn outline(new: &ColumnDefinition) -> Column {
    Column { declared: new.declared, ..Column::new(0, &new.name, new.data_type, false) }
}

/// The text of a time, or of an array of times, with the offset in `zone`, if it has none.
fn with_offset(content: &str, zone: Option<&Zone>) -> Option<String> {
    const WEEK_US: i64 = 7 * 24 * 3_600 * 1_000_000;
    let of = if content.starts_with('{') { Type::Timestamp.array() } else { Type::Timestamp };
    let time = |zone, now| read(content, &of, &Context::new(zone, now, 0)).ok();
    let other = Zone::of_setting("Asia/Tokyo");
    let is_local = time(None, 0)? != time(other.as_ref(), 0)?;
    // A word such as `today` is read again at each run.
    let is_fixed = time(None, 0) == time(None, WEEK_US);
    show(&time(zone, 0).filter(|_| is_local && is_fixed)?, &of, zone).ok()
}

impl Planner<'_> {
    /// Adds the offset to each literal that is read as a `timestamptz`. An equal literal in another
    /// place may be a text, so the binder judges each one.
    fn with_offsets(&self, mut text: String, examine: Examine<'_>) -> Result<String> {
        let all = tokens(&text)?;
        for token in all.into_iter().rev().filter(|token| token.kind == Kind::String) {
            let Some(exact) = with_offset(&token.text, self.zone.as_ref()) else { continue };
            let count = |text: &str, content: &str| {
                let times = examine(text).unwrap_or_default().times;
                times.iter().filter(|time| *time == content).count()
            };
            let mut edited = text.clone();
            edited.replace_range(token.bytes, &format!("'{exact}'"));
            if count(&edited, &exact) > count(&text, &exact) {
                text = edited;
            }
        }
        Ok(text)
    }

    /// The name of the statement's time zone, unless it is that of the database.
    fn other_zone(&self) -> Option<&str> {
        let name = self.zone.as_ref().map_or("UTC", Zone::name);
        (name != self.catalog.time_zone.as_deref().unwrap_or("UTC")).then_some(name)
    }

    fn with_null_rule(&self, text: &str, examine: Examine<'_>) -> Result<String> {
        if !self.is_strict() {
            return Ok(text.to_owned());
        }
        texts::with_null_rule(text, examine(text).is_some_and(|found| found.joins_arrays))
    }

    /// Edits an expression of a table. `may_follow` says whether it can use the writer's zone.
    fn settle(
        &self,
        columns: &[Column],
        target: Option<&Column>,
        text: &mut String,
        may_follow: bool,
    ) -> Result<Findings> {
        let zone = self.zone.as_ref();
        let examine = |text: &str| Findings::of_expression(columns, target, text, zone);
        *text = self.with_null_rule(text, &examine)?;
        let findings = examine(text).unwrap_or_default();
        if self.other_zone().is_some() || may_follow && findings.reads_zone {
            *text = self.with_offsets(std::mem::take(text), &examine)?;
        }
        Ok(findings)
    }

    /// Edits the default of `target`, or a check.
    pub(super) fn settle_rule(
        &self,
        columns: &[Column],
        target: Option<&Column>,
        rule: &mut Expression,
    ) -> Result<()> {
        if self.settle(columns, target, &mut rule.text, true)?.reads_zone {
            rule.zone = ZoneSource::Writer { declared: self.other_zone().map(str::to_owned) };
        }
        Ok(())
    }

    pub(super) fn settle_column(
        &mut self,
        columns: &[Column],
        new: &mut ColumnDefinition,
    ) -> Result<()> {
        let target = outline(new);
        if let Some(default) = &mut new.default {
            self.settle_rule(columns, Some(&target), default)?;
        }
        if let Some(value) = &mut new.generated {
            let findings = self.settle(columns, Some(&target), &mut value.text, false)?;
            if findings.reads_zone || findings.varies {
                self.object_with("generation expression is not immutable");
            }
        }
        Ok(())
    }

    /// The default of a column, if its new type makes it depend on the time zone.
    pub(super) fn default_for_type(
        &self,
        table: &Table,
        old: &Column,
        new: &ColumnDefinition,
    ) -> Result<Option<Expression>> {
        let Some(kept) = &old.default else { return Ok(None) };
        if old.sequence.is_some() || kept.zone.follows_writer() {
            return Ok(None);
        }
        let mut default = Expression::new(kept.text.clone());
        self.settle_rule(table.columns(), Some(&outline(new)), &mut default)?;
        Ok(default.zone.follows_writer().then_some(default))
    }

    /// An index that is not unique may depend on the time zone, because no query then reads it.
    pub(super) fn settle_index(&mut self, table: &Table, index: &mut CreateIndex) -> Result<()> {
        let Some(shape) = index.clauses.shape.as_deref_mut() else { return Ok(()) };
        let parts = shape.parts.iter_mut().filter_map(|part| part.expression.as_mut());
        for text in parts.chain(&mut shape.predicate) {
            let findings = self.settle(table.columns(), None, text, false)?;
            if index.unique && findings.reads_zone {
                self.object_with("functions in an index must be marked IMMUTABLE");
            }
        }
        Ok(())
    }

    pub(super) fn settled_view(&self, view: &str, text: &str) -> Result<String> {
        let examine = |text: &str| Findings::of_view(self.catalog, view, text, self.zone.as_ref());
        self.with_offsets(self.with_null_rule(text, &examine)?, &examine)
    }

    /// Notes an [objection](super::Plan::objection) to a stored value that a setting could change.
    fn object_with(&mut self, message: &str) {
        if !self.is_strict() {
            let error = SqlState::InvalidObjectDefinition.error(message);
            self.plan.objection = Some(error.with_hint("Name the time zone with AT TIME ZONE."));
        }
    }
}

//! Binds joins, with `ON`, `USING` or `NATURAL`.

use super::from::Source;
use super::scope::{Level, Named, meaning};
use super::{Binder, not_allowed, refusal};
use crate::googlesql::parse::position;
use engine::tree::{Col, Expr, ExprKind, Join, JoinHints, JoinKind, Rel, SubqueryKind};
use scalar::Type;
use sqlparser::ast::{self, Ident, JoinConstraint, JoinOperator, Spanned, TableFactor};
use tables::Error;
use tables::Result;
use tables::catalog::Dialect;
use tables::postgres::SqlState;

/// Which rows a join returns.
#[derive(Clone, Copy, PartialEq)]
enum Kind {
    Pairs(JoinKind),
    /// The left rows that have a partner, or with `false` those that have none.
    Matching(bool),
}

/// The conditions of a join, and the names of its rows.
#[derive(Default)]
struct Pairing {
    on: Vec<Expr>,
    names: Vec<Named>,
    /// The keys of a `FULL JOIN` with `USING`.
    merged: Vec<(Col, Expr)>,
}

/// Returns the kind of a join, whether its sides change places (B6), and its condition.
fn parts(operator: &JoinOperator) -> Result<(Kind, bool, &JoinConstraint)> {
    use JoinOperator as J;
    Ok(match operator {
        J::Join(constraint) | J::Inner(constraint) | J::CrossJoin(constraint) => {
            (Kind::Pairs(JoinKind::Inner), false, constraint)
        }
        J::Left(constraint) | J::LeftOuter(constraint) => {
            (Kind::Pairs(JoinKind::Left), false, constraint)
        }
        J::Right(constraint) | J::RightOuter(constraint) => {
            (Kind::Pairs(JoinKind::Left), true, constraint)
        }
        J::FullOuter(constraint) => (Kind::Pairs(JoinKind::Full), false, constraint),
        J::Semi(constraint) | J::LeftSemi(constraint) => (Kind::Matching(true), false, constraint),
        J::RightSemi(constraint) => (Kind::Matching(true), true, constraint),
        J::Anti(constraint) | J::LeftAnti(constraint) => (Kind::Matching(false), false, constraint),
        J::RightAnti(constraint) => (Kind::Matching(false), true, constraint),
        _ => return Err(refusal("this kind of join")),
    })
}

/// Whether a join can return rows that have no row of its left side.
pub(super) fn drops_left(operator: &JoinOperator) -> bool {
    parts(operator).is_ok_and(|(kind, swaps, _)| swaps || kind == Kind::Pairs(JoinKind::Full))
}

impl Binder<'_> {
    /// `before` has the names of the tables before the parentheses around this join.
    pub(super) fn join(
        &mut self,
        left: Source,
        factor: &TableFactor,
        operator: &JoinOperator,
        before: &[Named],
    ) -> Result<Source> {
        let (kind, is_swapped, constraint) = parts(operator)?;
        let right = self.factor(factor, [before, &left.names])?;
        let is_array = matches!(factor, TableFactor::UNNEST { .. });
        if drops_left(operator) && !left.rel.columns().is_disjoint(&right.outer_columns()) {
            return Err(not_allowed(
                "a RIGHT or FULL JOIN cannot use the columns of its left side",
            )
            .with_state(SqlState::InvalidColumnReference));
        }
        refuse_same_alias(&left.names, &right.names, self)?;
        let (mut left, mut right) = (left, right);
        if let Kind::Pairs(kind @ (JoinKind::Left | JoinKind::Full)) = kind {
            if is_swapped || kind == JoinKind::Full {
                left = self.marked(left);
            }
            if !is_swapped {
                right = self.marked(right);
            }
        }
        let kept = matches!(kind, Kind::Matching(_))
            .then(|| if is_swapped { right.names.clone() } else { left.names.clone() });
        let sides = [left.names, right.names];
        let Pairing { on, names, merged } = match constraint {
            JoinConstraint::On(on) => {
                let bind = |binder: &mut Self| binder.condition(on, "ON");
                let (on, level) = self.within(Level::of(sides.concat()), bind)?;
                Pairing { on: on.conjuncts(), names: level.columns, merged: Vec::new() }
            }
            JoinConstraint::Using(keys) => {
                self.using(&key_names(keys)?, sides, kind, is_swapped)?
            }
            JoinConstraint::UsingAlias(..) => {
                return Err(Error::unsupported("an alias for USING is not supported"));
            }
            JoinConstraint::Natural => {
                self.using(&common_names(&sides, self.case()), sides, kind, is_swapped)?
            }
            JoinConstraint::None if is_array || kind == Kind::Pairs(JoinKind::Inner) => {
                Pairing { names: sides.concat(), ..Pairing::default() }
            }
            JoinConstraint::None => return Err(Error::syntax("an outer join needs ON or USING")),
        };
        let all = self.view.as_ref().map_or(self.environment.hints, |view| &view.hints);
        let hints =
            if is_array { JoinHints::default() } else { all.of_join(|| position(factor.span())) };
        let (left, right) = if is_swapped { (right.rel, left.rel) } else { (left.rel, right.rel) };
        let rel = match kind {
            Kind::Pairs(kind) => Rel::Join(Box::new(Join { kind, left, right, on, hints })),
            Kind::Matching(is_wanted) => {
                let exists = Expr::subquery(SubqueryKind::Exists, right.filter(on), Type::Bool);
                left.filter(vec![if is_wanted { exists } else { exists.negated() }])
            }
        };
        Ok(Source { rel: rel.map(merged), names: kept.unwrap_or(names) })
    }

    /// Lets the whole rows of a side be NULL where the join adds them. A scan needs no further column.
    fn marked(&mut self, Source { mut rel, mut names }: Source) -> Source {
        names.iter_mut().for_each(|named| named.is_optional = true);
        if !self.dialect.rules().has_standard_tables && !self.counts_tables {
            return Source { rel, names };
        }
        let never_null = match &rel {
            Rel::Scan(scan) => scan
                .columns
                .iter()
                .map(|read| (read.column, &scan.table.columns()[read.position]))
                .find(|(_, column)| column.has_no_null()),
            _ => None,
        };
        let presence = match never_null.filter(|_| self.has_all_rights()) {
            Some((column, declared)) => Expr::column(column, Type::of_column(declared)),
            None => {
                let column = self.new_column("is_present");
                rel = rel.map(vec![(column, Expr::literal(true, Type::Bool))]);
                Expr::column(column, Type::Bool)
            }
        };
        names
            .iter_mut()
            .for_each(|named| _ = named.presence.get_or_insert_with(|| presence.clone()));
        Source { rel, names }
    }

    /// The keys of `USING` come first among the names (B6).
    fn using(
        &mut self,
        keys: &[Ident],
        mut sides: [Vec<Named>; 2],
        kind: Kind,
        is_swapped: bool,
    ) -> Result<Pairing> {
        let mut pairing = Pairing::default();
        for key in keys {
            let left = self.take_key(&mut sides[0], key)?;
            let right = self.take_key(&mut sides[1], key)?;
            let [left_value, right_value] = [&left, &right].map(|side| side.value.clone());
            pairing.on.push(self.dialect.equality(self, left_value, right_value)?);
            let merged = match kind {
                Kind::Pairs(JoinKind::Full) => {
                    let both = self.dialect.unify(self, vec![left.value, right.value])?;
                    let data_type = both[0].data_type.clone();
                    let column = self.new_column(&left.name);
                    let value =
                        Expr { kind: ExprKind::Coalesce(both), data_type: data_type.clone() };
                    pairing.merged.push((column, value));
                    Named::new("", &left.name, Expr::column(column, data_type))
                }
                _ if self.dialect.rules().has_standard_tables
                    && left.value.expr.data_type != right.value.expr.data_type =>
                {
                    let mut both = self.dialect.unify(self, vec![left.value, right.value])?;
                    Named::new("", &left.name, both.remove(usize::from(is_swapped)))
                }
                _ if is_swapped => right,
                _ => left,
            };
            let table = String::new();
            pairing.names.push(Named { table, is_hidden: false, is_row: false, ..merged });
        }
        pairing.names.extend(sides.concat());
        Ok(pairing)
    }

    fn take_key(&mut self, side: &mut [Named], key: &Ident) -> Result<Named> {
        let found =
            meaning(side.iter().filter(|named| !named.needs_table), key, self.case())?.cloned();
        let found = found
            .ok_or_else(|| Level::of(side.to_vec()).unknown(std::slice::from_ref(key), self))?;
        let is_found = |named: &&mut Named| {
            named.is_called(&key.value, self.case()) && named.is_row == found.is_row
        };
        side.iter_mut().filter(is_found).for_each(|named| named.needs_table = true);
        self.note_implied(std::slice::from_ref(&found));
        Ok(found)
    }
}

fn key_names(keys: &[ast::ObjectName]) -> Result<Vec<Ident>> {
    let name = |key: &ast::ObjectName| match &key.0[..] {
        [ast::ObjectNamePart::Identifier(name)] => Ok(name.clone()),
        _ => Err(Error::syntax(format!("USING needs the name of a column, not `{key}`"))),
    };
    keys.iter().map(name).collect()
}

/// The keys of a `NATURAL` join.
fn common_names([left, right]: &[Vec<Named>; 2], case: Dialect) -> Vec<Ident> {
    let is_common = |named: &&Named| {
        named.is_named
            && right
                .iter()
                .any(|partner| partner.is_listed() && partner.is_called(&named.name, case))
    };
    let common = left.iter().filter(|named| named.is_listed()).filter(is_common);
    common.map(|named| Ident::new(&named.name)).collect()
}

/// Two tables may have one alias only if `alias.column` still has one meaning.
pub(super) fn refuse_same_alias(
    left: &[Named],
    right: &[Named],
    binder: &Binder<'_>,
) -> Result<()> {
    let (case, is_standard) = (binder.case(), binder.dialect.rules().has_standard_tables);
    let Some(mut alias) = right.iter().map(|named| &named.table).find(|table| !table.is_empty())
    else {
        return Ok(());
    };
    let mut rivals: Vec<&Named> =
        left.iter().filter(|rival| case.same_name(&rival.table, alias)).collect();
    for named in right.iter().filter(|named| !named.table.is_empty()) {
        if named.table != *alias {
            alias = &named.table;
            rivals = left.iter().filter(|rival| case.same_name(&rival.table, alias)).collect();
        }
        if !named.is_row && rivals.iter().any(|rival| is_standard || rival.has_name(&named.name)) {
            let error = Error::syntax(format!("two tables in FROM have the name `{alias}`"))
                .with_state(SqlState::DuplicateAlias);
            return Err(error.with_hint("give one of them another name with AS"));
        }
    }
    Ok(())
}

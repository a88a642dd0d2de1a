//! Chooses among signatures, and finds common types, as chapter 10 of PostgreSQL's manual does (G6).
//!
//! The type of an argument is `None` while it is unknown: a string literal, NULL, or a parameter
//! without a declared type.

use scalar::Type;
use scalar::postgres::casts::{Place, place};
use scalar::postgres::name_of;
use scalar::postgres::signature::Slot;
use tables::postgres::{BaseType, SqlState};
use tables::{Error, Result};

/// The type of an argument.
pub(crate) type Given<'t> = Option<&'t Type>;

/// Why no signature was chosen.
pub(crate) enum Failure {
    NoneFits,
    Ambiguous,
}

pub(crate) fn is_implicit(from: &Type, to: &Type) -> bool {
    place(from, to) == Some(Place::Implicit)
}

/// Types are the same if they differ only in the length of a `char(n)`.
pub(crate) fn is_same(left: &Type, right: &Type) -> bool {
    match (left, right) {
        (Type::Array(left), Type::Array(right)) => is_same(left, right),
        (Type::Struct(left), Type::Struct(right)) => {
            left.len() == right.len()
                && left.iter().zip(right.iter()).all(|(left, right)| is_same(&left.of, &right.of))
        }
        _ => {
            left.base().is_some()
                && left.base() == right.base()
                && left.as_enum().map(|of| of.id) == right.as_enum().map(|of| of.id)
        }
    }
}

fn category(data_type: &Type) -> char {
    data_type
        .base()
        .map_or(if data_type.element().is_some() { 'A' } else { 'P' }, |base| base.facts().category)
}

fn is_preferred(data_type: &Type) -> bool {
    use BaseType::{Bool, Float8, Interval, Oid, Text, Timestamptz};
    matches!(data_type.base(), Some(Bool | Text | Float8 | Oid | Timestamptz | Interval))
}

/// The type of the elements. The vectors of the catalog count as arrays.
pub(crate) fn element_of(data_type: &Type) -> Option<Type> {
    match data_type.base() {
        Some(BaseType::Int2Vector) => Some(BaseType::Int2.into()),
        Some(BaseType::OidVector) => Some(BaseType::Oid.into()),
        _ => data_type.element().cloned(),
    }
}

/// The type to which the values of `UNION`, `CASE` and their relatives convert.
pub(crate) fn common_type(given: &[Given<'_>], construct: &str) -> Result<Type> {
    let mut known = given.iter().flatten().copied();
    let Some(mut common) = known.next().cloned() else { return Ok(Type::String) };
    for next in known {
        if category(next) != category(&common) {
            let message = format!(
                "{construct} types {} and {} cannot be matched",
                name_of(&common),
                name_of(next)
            );
            return Err(SqlState::DatatypeMismatch.error(message));
        }
        common = match (&common, next) {
            (Type::Struct(fields), Type::Struct(others)) if fields.len() == others.len() => {
                let field = |(field, other): (&scalar::Field, &scalar::Field)| {
                    Ok(scalar::Field {
                        name: field.name.clone(),
                        of: common_type(&[Some(&field.of), Some(&other.of)], construct)?,
                    })
                };
                Type::Struct(fields.iter().zip(others.iter()).map(field).collect::<Result<_>>()?)
            }
            _ if *next != common
                && next.base() == Some(BaseType::Bpchar)
                && is_same(next, &common) =>
            {
                BaseType::Bpchar.into()
            }
            _ if !is_preferred(&common)
                && is_implicit(&common, next)
                && !is_implicit(next, &common) =>
            {
                next.clone()
            }
            _ => common,
        };
    }
    Ok(common)
}

/// What the polymorphic places of a signature stand for in one call.
pub(crate) struct Binding {
    element: Option<Type>,
    common: Type,
}

impl Binding {
    /// Returns `None` if the arguments do not fit the slots.
    pub(crate) fn of(slots: &[&Slot], given: &[Given<'_>]) -> Option<Binding> {
        let (mut elements, mut commons) = (Vec::new(), Vec::new());
        for (slot, given) in
            slots.iter().zip(given).filter_map(|(slot, given)| Some((slot, (*given)?)))
        {
            match slot {
                Slot::Exactly(wanted) => is_implicit(given, wanted).then_some(())?,
                Slot::Any => {}
                Slot::Record => matches!(given, Type::Struct(_)).then_some(())?,
                Slot::NonArray if given.element().is_some() => return None,
                Slot::Element | Slot::NonArray => elements.push(given.clone()),
                Slot::Array => elements.push(element_of(given)?),
                Slot::Common => commons.push(given.clone()),
                Slot::Commons => commons.push(element_of(given)?),
            }
        }
        let common = common_type(&Vec::from_iter(commons.iter().map(Some)), "").ok()?;
        let agree = elements.iter().all(|element| is_same(element, &elements[0]))
            && commons.iter().all(|own| is_implicit(own, &common));
        agree.then(|| Binding { element: elements.into_iter().next(), common })
    }

    /// The type of a slot. `given` is that of the argument in it.
    pub(crate) fn type_of(&self, slot: &Slot, given: Given<'_>) -> Result<Type> {
        let undetermined = || {
            SqlState::DatatypeMismatch
                .error("could not determine polymorphic type because input has type unknown")
        };
        let array_of = |element: Type| match element {
            Type::Array(_) => {
                Err(Error::unsupported("arrays with several dimensions are not supported"))
            }
            element => Ok(element.array()),
        };
        match slot {
            Slot::Exactly(wanted) => {
                Ok(given.filter(|given| is_same(given, wanted)).unwrap_or(wanted).clone())
            }
            Slot::Any => Ok(given.cloned().unwrap_or(Type::String)),
            Slot::Record => given.cloned().ok_or_else(undetermined),
            Slot::Element | Slot::NonArray => self.element.clone().ok_or_else(undetermined),
            Slot::Array => self.element.clone().ok_or_else(undetermined).and_then(array_of),
            Slot::Common => Ok(self.common.clone()),
            Slot::Commons => array_of(self.common.clone()),
        }
    }
}

fn exact(slot: &Slot) -> Option<&Type> {
    if let Slot::Exactly(wanted) = slot { Some(wanted) } else { None }
}

/// Keeps the candidates with the highest score.
fn keep_best(candidates: &mut Vec<(usize, &[&Slot])>, score: impl Fn(&[&Slot]) -> usize) {
    let best = candidates.iter().map(|(_, slots)| score(slots)).max();
    candidates.retain(|(_, slots)| Some(score(slots)) == best);
}

/// Returns the position of the best candidate. Those with another number of arguments are `None`.
pub(crate) fn choose(
    all: &[Option<Vec<&Slot>>],
    given: &[Given<'_>],
    is_operator: bool,
) -> Result<usize, Failure> {
    let mut candidates = Vec::from_iter(
        all.iter().enumerate().filter_map(|(index, slots)| Some((index, slots.as_deref()?))),
    );
    let count = |slots: &[&Slot], given: &[Given<'_>], test: &dyn Fn(&Type, &Type) -> bool| {
        slots
            .iter()
            .zip(given)
            .filter(|(slot, given)| {
                exact(slot).zip(**given).is_some_and(|(wanted, given)| test(given, wanted))
            })
            .count()
    };
    // An unknown operand is first taken to have the type of the other one.
    let assumed = match given {
        [left, right] if is_operator => vec![left.or(*right), right.or(*left)],
        _ => given.to_vec(),
    };
    if let Some((index, _)) =
        candidates.iter().find(|(_, slots)| count(slots, &assumed, &is_same) == given.len())
    {
        return Ok(*index);
    }
    candidates.retain(|(_, slots)| Binding::of(slots, given).is_some());
    keep_best(&mut candidates, |slots| count(slots, given, &is_same));
    let is_favoured = |given: &Type, wanted: &Type| {
        is_same(given, wanted) || is_preferred(wanted) && category(given) == category(wanted)
    };
    keep_best(&mut candidates, |slots| count(slots, given, &is_favoured));
    by_categories(&mut candidates, given);
    let mut known = given.iter().flatten();
    if let Some(first) = known
        .next()
        .filter(|first| candidates.len() > 1 && known.all(|other| is_same(first, other)))
    {
        keep_best(&mut candidates, |slots| {
            Binding::of(slots, &vec![Some(*first); given.len()]).is_some().into()
        });
    }
    match candidates[..] {
        [] => Err(Failure::NoneFits),
        [(index, _)] => Ok(index),
        _ => Err(Failure::Ambiguous),
    }
}

/// An unknown argument prefers a text. Otherwise all candidates must want one category for it.
fn by_categories(candidates: &mut Vec<(usize, &[&Slot])>, given: &[Given<'_>]) {
    let category_of = |slot: &Slot| exact(slot).map_or('P', category);
    let mut wanted = Vec::new();
    for position in (0..given.len()).filter(|position| given[*position].is_none()) {
        let slots = || candidates.iter().map(|(_, slots)| slots[position]);
        let Some(chosen) = slots().map(category_of).max_by_key(|category| *category == 'S') else {
            return;
        };
        if chosen != 'S' && slots().any(|slot| category_of(slot) != chosen) {
            return;
        }
        let has_preferred = slots()
            .any(|slot| category_of(slot) == chosen && exact(slot).is_some_and(is_preferred));
        wanted.push((position, chosen, has_preferred));
    }
    keep_best(candidates, |slots| {
        let fits = |&(position, chosen, has_preferred): &(usize, char, bool)| {
            category_of(slots[position]) == chosen
                && (!has_preferred || exact(slots[position]).is_some_and(is_preferred))
        };
        wanted.iter().all(fits).into()
    });
}

//! The columns of a node or an edge.
//!
//! A variable has a column with the whole element, and a column for each of its slots. A property
//! is then a plain column, so key ranges, pruning and column locks apply to it. Where only the whole
//! element is left, as in an array or after `GROUP BY`, a slot is a call that takes it apart.

use crate::bind::scope::Named;
use crate::bind::{Form, Operand, construct, field};
use crate::googlesql::parse::position;
use engine::tree::{Col, Expr, ExprKind};
use scalar::functions::graphs::SLOT;
use scalar::functions::operators::IS_NOT_DISTINCT;
use scalar::graph::{GraphType, Kind, Layout, Tables};
use scalar::order::Comparison;
use scalar::{Datum, Type};
use sqlparser::ast::Ident;
use std::collections::BTreeMap;
use std::sync::Arc;
use tables::{Error, Result, nearest};

/// A node or an edge in the current row.
#[derive(Clone, Debug)]
pub struct Element {
    pub(super) layout: Arc<Layout>,
    /// The tables that it can belong to.
    pub(super) tables: Tables,
    /// The number of its table. It is NULL where an outer join has found no element.
    pub(super) number: Expr,
    /// The values of its slots. All others are NULL.
    pub(super) slots: BTreeMap<usize, Expr>,
    pub(super) state: State,
}

/// How much is known about an [`Element`].
#[derive(Clone, Debug)]
pub(super) enum State {
    /// Only the key that an edge has. The node may be missing.
    Referenced,
    /// Only the key of a node that exists. It can have NULL if no edge has led to the node.
    Reached { is_by_edge: bool },
    /// All of it, with the whole element.
    Loaded(Expr),
}

impl Element {
    /// The element that an operand is, if it is a node or an edge.
    pub(super) fn of(operand: &Operand) -> Option<Element> {
        let whole = &operand.expr;
        let of = whole.data_type.graph().filter(|of| of.kind != Kind::Path)?;
        let state = State::Loaded(whole.clone());
        if let Some(known) = Element::beside(operand) {
            return Some(Element { state, ..known.clone() });
        }
        let slots = of.tables.iter().flat_map(|table| of.layout.tables[*table].slots());
        Some(Element {
            layout: of.layout.clone(),
            tables: of.tables.clone(),
            number: field(whole, 0, &Type::Int64),
            slots: slots.map(|slot| (slot, taken_apart(whole, of, slot))).collect(),
            state,
        })
    }

    /// The columns beside a variable, if it still has them.
    pub(super) fn beside(operand: &Operand) -> Option<&Element> {
        let Form::Element(known) = &operand.form else { return None };
        let column = operand.expr.as_column()?;
        (known.whole()?.as_column() == Some(column)).then_some(known)
    }

    pub(super) fn whole(&self) -> Option<&Expr> {
        if let State::Loaded(whole) = &self.state { Some(whole) } else { None }
    }

    /// The value of a variable with this type. The element must be loaded.
    pub(super) fn operand(&self, data_type: &Type) -> Operand {
        let kind = self.whole().map_or(ExprKind::Literal(Datum::Null), |whole| whole.kind.clone());
        let expr = Expr { kind, data_type: data_type.clone() };
        let has_columns = self.number.as_column().is_some();
        Operand {
            expr,
            form: if has_columns { Form::Element(Arc::new(self.clone())) } else { Form::Fixed },
        }
    }

    /// The columns of the number and the slots.
    pub(super) fn columns(&self) -> Vec<(Col, Type)> {
        let all = self.slots.values().chain([&self.number]);
        all.filter_map(|value| Some((value.as_column()?, value.data_type.clone()))).collect()
    }

    pub(super) fn slot(&self, slot: usize) -> Expr {
        let null = || Expr::literal(Datum::Null, self.layout.slots[slot].of.clone());
        self.slots.get(&slot).cloned().unwrap_or_else(null)
    }

    /// The key, for a lookup in one of its tables. It is NULL for an element of another.
    pub(super) fn key_in(&self, table: usize) -> Vec<Expr> {
        let part = |slot: &usize| {
            let value = self.slot(*slot);
            if self.tables.len() == 1 {
                return value;
            }
            let data_type = value.data_type.clone();
            let null = Expr::literal(Datum::Null, data_type.clone());
            Expr { kind: ExprKind::Case(vec![self.is_of(table), value, null]), data_type }
        };
        self.layout.tables[table].key.iter().map(part).collect()
    }

    pub(super) fn is_of(&self, table: usize) -> Expr {
        equal(self.number.clone(), integer(table as i64))
    }

    /// Whether its table is among these. The result is NULL for a missing element.
    pub(super) fn is_among(&self, tables: &Tables) -> Expr {
        // `IN` is false for an empty array, even for NULL.
        let numbers = tables.iter().map(|table| *table as i64).chain([-1]).map(integer);
        self.number.clone().is_in(construct(numbers.collect(), Type::Int64.array()))
    }

    /// Compares the parts of two keys of a table. NULL in the key of an edge references nothing.
    pub(super) fn comparer(&self, table: usize) -> fn(Expr, Expr) -> Expr {
        let is_by_edge =
            matches!(self.state, State::Referenced | State::Reached { is_by_edge: true });
        let of = &self.layout.tables[table];
        comparer(if is_by_edge { of.has_edges_at_null } else { of.has_null_keys })
    }

    /// Conditions that are all true if two elements are the same. The planner finds keys in them.
    pub(super) fn same_as(&self, other: &Element) -> Vec<Expr> {
        if self.whole().zip(other.whole()).is_some_and(|(own, other)| own.kind == other.kind) {
            return vec![self.number.clone().is_null().negated()];
        }
        let keys_in = |table: usize| {
            let compare = self.comparer(table);
            let slots = self.layout.tables[table].identity();
            Vec::from_iter(slots.map(|slot| compare(self.slot(slot), other.slot(slot))))
        };
        let mut all = match Vec::from_iter(&self.tables & &other.tables)[..] {
            [] => return vec![Expr::literal(false, Type::Bool)],
            [table] => keys_in(table),
            ref several => {
                let fits =
                    |table: &usize| Expr::and([vec![self.is_of(*table)], keys_in(*table)].concat());
                vec![Expr::or(several.iter().map(fits))]
            }
        };
        all.push(equal(self.number.clone(), other.number.clone()));
        all
    }
}

/// All columns of a variable, if it is a node or an edge.
pub(crate) fn columns_of(value: &Operand) -> Vec<Col> {
    let Some(element) = Element::of(value) else { return Vec::new() };
    element.columns().into_iter().map(|(column, _)| column).chain(value.expr.as_column()).collect()
}

/// Binds `element.name`.
pub(crate) fn property(element: &Operand, of: &GraphType, name: &Ident) -> Result<Operand> {
    let slots = of.properties();
    let name_of = |slot: &usize| &of.layout.slots[*slot].name[..];
    match slots.iter().find(|slot| crate::bind::is_same(name_of(slot), &name.value)) {
        Some(slot) if of.kind != Kind::Path => {
            let declared = value_of(element, of, *slot);
            let is_dynamic = |table: &usize| of.layout.tables[*table].dynamic_properties.is_some();
            match of.tables.iter().any(is_dynamic).then(|| Element::of(element)).flatten() {
                Some(element) => element.or_dynamic(*slot, declared).map(Operand::from),
                None => Ok(declared.into()),
            }
        }
        _ if of.kind == Kind::Path => {
            Err(Error::type_error("a path has no properties")
                .with_hint("write NODES or EDGES of it"))
        }
        _ if let Some(value) =
            Element::of(element).and_then(|of| of.dynamic_property(&name.value)) =>
        {
            Ok(value.into())
        }
        _ => {
            let kind = if of.kind == Kind::Node { "node" } else { "edge" };
            let message = format!("no label of the {kind} has the property `{}`", name.value);
            let error = Error::type_error(message);
            let hint = nearest(&name.value, slots.iter().map(name_of));
            let hint = hint.map(|meant| format!("did you mean `{meant}`?"));
            Err(hint.into_iter().fold(error.at(position(name.span)), Error::with_hint))
        }
    }
}

/// The items of `element.*`.
pub(crate) fn properties(element: &Operand, of: &GraphType) -> Vec<Named> {
    let slots = of.properties().into_iter().filter(|slot| !of.layout.slots[*slot].has_tokens);
    let item =
        |slot: usize| Named::new("", &of.layout.slots[slot].name, value_of(element, of, slot));
    slots.map(item).collect()
}

fn value_of(element: &Operand, of: &GraphType, slot: usize) -> Expr {
    Element::beside(element)
        .map_or_else(|| taken_apart(&element.expr, of, slot), |known| known.slot(slot))
}

fn taken_apart(whole: &Expr, of: &GraphType, slot: usize) -> Expr {
    Expr::call(&SLOT, vec![whole.clone(), integer(slot as i64)], of.layout.slots[slot].of.clone())
}

pub(super) fn integer(value: i64) -> Expr {
    Expr::literal(value, Type::Int64)
}

/// `=`, or a comparison for which NULL is a value. Only the first finds nothing for NULL.
pub(super) fn comparer(takes_null: bool) -> fn(Expr, Expr) -> Expr {
    if takes_null {
        return |left, right| Expr::call(&IS_NOT_DISTINCT, vec![left, right], Type::Bool);
    }
    equal
}

pub(super) fn equal(left: Expr, right: Expr) -> Expr {
    Expr::compare(Comparison::Equal, left, right)
}

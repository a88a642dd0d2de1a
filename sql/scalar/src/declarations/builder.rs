//! The steps that build a [`Declaration`]: availability, help, example, and then the rest.

use super::{Availability, Binding, Declaration, Group, Help, Signature, Usage};
use crate::Function;
use crate::aggregates::Aggregate;

/// Begins to declare a function that Cloud Spanner has too.
pub(crate) const fn spanner(name: &'static str) -> NeedsHelp {
    NeedsHelp(Declaration::new(name, Availability::Spanner))
}

/// Begins to declare a function that Cloud Spanner lacks.
pub(crate) const fn extension(name: &'static str) -> NeedsHelp {
    NeedsHelp(Declaration::new(name, Availability::Extension))
}

/// Declares a function that remains only for stored expressions. It has no help.
pub(crate) const fn legacy(name: &'static str) -> Declaration {
    Declaration::new(name, Availability::Legacy)
}

/// Declares an operator. The function reference does not list operators.
pub(crate) const fn operator(symbol: &'static str) -> Declaration {
    Declaration::new(symbol, Availability::Operator)
}

/// A declaration that still lacks its help.
pub(crate) struct NeedsHelp(Declaration);

/// A declaration whose help still lacks its example.
pub(crate) struct NeedsExample {
    declaration: Declaration,
    group: Group,
    arguments: &'static str,
    summary: &'static str,
}

impl NeedsHelp {
    /// Adds the fields of [`Help`] that have these names.
    pub(crate) const fn help(
        self,
        group: Group,
        arguments: &'static str,
        summary: &'static str,
    ) -> NeedsExample {
        NeedsExample { declaration: self.0, group, arguments, summary }
    }

    /// Leaves the function out of the reference and of the fuzzers' calls. This is for a function
    /// that the manual describes elsewhere, such as those of sequences and search.
    pub(crate) const fn unlisted(
        self,
        arguments: &'static str,
        summary: &'static str,
    ) -> Declaration {
        Declaration { usage: Some(Usage { arguments, summary }), ..self.0 }
    }
}

impl NeedsExample {
    /// Adds the fields of [`Help`] that have these names.
    pub(crate) const fn example(self, example: &'static str, result: &'static str) -> Declaration {
        let NeedsExample { declaration, group, arguments, summary } = self;
        let help = Help { group, arguments, summary, example, result };
        Declaration { help: Some(help), ..declaration }
    }
}

impl Declaration {
    const fn new(name: &'static str, availability: Availability) -> Declaration {
        Declaration {
            name,
            legacy_aliases: &[],
            availability,
            help: None,
            usage: None,
            scalar: &[],
            aggregate: &[],
            binding: Binding::Signatures,
            shown_types: &[],
        }
    }

    /// Sets the signatures of a scalar function.
    pub(crate) const fn scalar(self, scalar: &'static [Signature<Function>]) -> Self {
        Declaration { scalar, ..self }
    }

    /// Sets the signatures of an aggregate function.
    pub(crate) const fn aggregate(self, aggregate: &'static [Signature<Aggregate>]) -> Self {
        Declaration { aggregate, ..self }
    }

    /// Hands calls to a part of the binder.
    pub(crate) const fn bound_by(self, binding: Binding) -> Self {
        Declaration { binding, ..self }
    }

    /// Sets the types that the reference shows in place of the signatures. A test checks that the
    /// binder accepts them.
    pub(crate) const fn shown_as(self, shown_types: &'static [&'static str]) -> Self {
        Declaration { shown_types, ..self }
    }

    /// Sets the other names that earlier releases accepted.
    pub(crate) const fn legacy_aliases(self, legacy_aliases: &'static [&'static str]) -> Self {
        Declaration { legacy_aliases, ..self }
    }
}

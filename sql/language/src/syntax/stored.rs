//! The clauses that releases up to 0.1.6 accepted and dropped. The binder refuses them, but a stored view,
//! function or expression may have them, and must keep working. So they are removed when such a text is read.

use super::aggregates::takes_clauses;
use super::calls::clause_of;
use super::walk::{self, Node};
use engine::tree::WindowFunction;
use sqlparser::ast::{
    Expr, Function, FunctionArgumentClause, FunctionArguments, ObjectName, Query, TableAlias,
    TableFactor, VisitorMut,
};
use std::ops::ControlFlow;
use tables::catalog::Dialect;
use tables::{Error, Result};

/// Removes these clauses from the tree of a stored text, and describes the first of them.
pub fn remove_dropped(tree: &mut dyn Node, dialect: Dialect) -> Option<String> {
    let mut remover = Remover { dialect, first: None };
    let _ = walk::visit_mut(tree, &mut remover);
    remover.first
}

/// Refuses these clauses in a text that is about to be stored. The binder would never see them.
pub(crate) fn refuse_dropped(tree: &mut dyn Node, dialect: Dialect) -> Result<()> {
    let refusal = |clause| Err(Error::unsupported(format!("{clause} is not supported")));
    remove_dropped(tree, dialect).map_or(Ok(()), refusal)
}

/// Whether a hint in `table WITH (…)` is `NOLOCK`, which leaves the choice to the transaction.
pub(crate) fn is_no_lock(hint: &Expr) -> bool {
    matches!(hint, Expr::Identifier(word) if word.value.eq_ignore_ascii_case("NOLOCK"))
}

/// Whether a function of PostgreSQL takes the types of its columns from its alias.
pub(crate) fn returns_record(name: &ObjectName) -> bool {
    let all = ["json_to_record", "json_to_recordset", "jsonb_to_record", "jsonb_to_recordset"];
    name.0.last().and_then(|part| part.as_ident()).is_some_and(|own| all.contains(&&own.value[..]))
}

fn is_grouping(call: &Function) -> bool {
    call.name.to_string().eq_ignore_ascii_case("GROUPING")
}

struct Remover {
    dialect: Dialect,
    /// Describes the first clause that was removed.
    first: Option<String>,
}

impl Remover {
    fn note(&mut self, clause: &str) {
        self.first.get_or_insert_with(|| clause.to_owned());
    }

    fn alias(&mut self, alias: &mut TableAlias) {
        for column in &mut alias.columns {
            if column.data_type.take().is_some() {
                self.note("a type in the columns of an alias");
            }
        }
    }

    fn scalar_call(&mut self, call: &mut Function) {
        use FunctionArgumentClause::{IgnoreOrRespectNulls, OrderBy};
        let Some(clause) = clause_of(call) else { return };
        let name = call.name.to_string().to_uppercase();
        self.note(&format!("{clause} in {name}"));
        if is_grouping(call) {
            call.filter = None;
        }
        (call.null_treatment, call.within_group) = (None, Vec::new());
        if let FunctionArguments::List(list) = &mut call.args {
            list.duplicate_treatment = None;
            list.clauses.retain(|clause| !matches!(clause, IgnoreOrRespectNulls(_) | OrderBy(_)));
        }
    }

    fn window_call(&mut self, call: &mut Function) {
        let name = call.name.to_string().to_uppercase();
        let is_unsorted = self.dialect == Dialect::Postgres
            || WindowFunction::NAMED.iter().any(|(known, _)| *known == name);
        if is_unsorted && !std::mem::take(&mut call.within_group).is_empty() {
            self.note("WITHIN GROUP with OVER");
        }
    }
}

impl VisitorMut for Remover {
    type Break = ();

    fn pre_visit_query(&mut self, query: &mut Query) -> ControlFlow<()> {
        if let Some(clause) = query.for_clause.take() {
            self.note(&clause.to_string());
        }
        for definition in query.with.iter_mut().flat_map(|with| &mut with.cte_tables) {
            self.alias(&mut definition.alias);
        }
        ControlFlow::Continue(())
    }

    fn pre_visit_table_factor(&mut self, factor: &mut TableFactor) -> ControlFlow<()> {
        use TableFactor::{Derived, NestedJoin, Pivot, Table, UNNEST, Unpivot};
        if let Table { with_hints, .. } = factor
            && !with_hints.iter().all(is_no_lock)
        {
            with_hints.clear();
            self.note("WITH (…) after a table");
        }
        if let UNNEST { alias, with_ordinality, .. } = factor
            && alias.as_ref().is_none_or(|alias| alias.columns.len() < 2)
            && std::mem::take(with_ordinality)
        {
            self.note("in a view or a function, WITH ORDINALITY without AS t (value, position)");
        }
        let alias = match factor {
            TableFactor::Function { name, alias, .. } if !returns_record(name) => alias,
            Table { alias, .. }
            | Derived { alias, .. }
            | NestedJoin { alias, .. }
            | UNNEST { alias, .. }
            | Pivot { alias, .. }
            | Unpivot { alias, .. } => alias,
            _ => &mut None,
        };
        if let Some(alias) = alias {
            self.alias(alias);
        }
        ControlFlow::Continue(())
    }

    fn pre_visit_expr(&mut self, expr: &mut Expr) -> ControlFlow<()> {
        let is_scalar = self.dialect == Dialect::GoogleSql
            && matches!(&*expr, Expr::Function(call)
                if clause_of(call).is_some() && (is_grouping(call) || !takes_clauses(expr)));
        match expr {
            Expr::Function(call) if is_scalar => self.scalar_call(call),
            Expr::Function(call) if call.over.is_some() => self.window_call(call),
            Expr::Trim { trim_characters: Some(all), .. } if all.len() > 1 => {
                all.truncate(1);
                self.note("a third argument of TRIM");
            }
            _ => {}
        }
        ControlFlow::Continue(())
    }
}

//! Binds `WITH` queries (O6).
//!
//! Each use normally gets its own copy of the query, so that conditions can be pushed into it. If
//! the copies could return different rows, or would be expensive, the query runs once instead. Its
//! rows become one array, and each use unnests that array. In PostgreSQL's dialect, the only use of a
//! query with effects gets it behind a fence, if that use comes first in `FROM`.

mod recursive;

use super::{Binder, Output, Relation, refuse_if};
use crate::postgres::STEPS;
use crate::postgres::parse::StepMark;
use crate::syntax::walk::{self, Node};
use engine::tree::{Expr, Rel, SubqueryKind};
use sqlparser::ast;
use std::collections::BTreeMap;
use std::ops::ControlFlow;
use std::rc::Rc;
use tables::Error;
use tables::Result;

/// A query that uses more tables than this is not copied. Nested copies would multiply.
const COPIED_TABLES_MAX: usize = 12;

/// A `WITH` query that is visible.
pub(super) struct WithQuery {
    name: String,
    definition: Rc<ast::Cte>,
    /// The number of enclosing levels. The query can refer to their names.
    levels: usize,
    is_recursive: bool,
    rows: Rows,
}

enum Rows {
    /// The copy for the first use, with the number of its tables.
    Unused(Relation, usize),
    Copied,
    /// An array with a STRUCT of the outputs for each row.
    Shared {
        array: Expr,
        outputs: Vec<Output>,
        is_value: bool,
    },
}

impl Binder<'_> {
    /// Makes `WITH` queries visible. If the arrays of some depend on an outer row,
    /// returns a one-row relation that computes them. The caller must join it ahead of the query.
    pub(super) fn define(
        &mut self,
        clause: &ast::With,
        uses: &BTreeMap<String, usize>,
        first_table: Option<&String>,
    ) -> Result<Option<Rel>> {
        let ast::With { with_token: _, recursive, cte_tables } = clause;
        let first = self.with_queries.len();

        let mut arrays = Rel::unit();
        for definition in cte_tables {
            let ast::Cte { alias, query, from, materialized: _, closing_paren_token: _ } =
                definition;
            let name = &alias.name.value;
            let key = name.to_lowercase();
            refuse_if(from.is_some(), "this form of WITH")?;
            let own_uses = recursive.then(|| uses_in(query).remove(&key)).flatten().unwrap_or(0);
            let is_recursive = own_uses > 0;
            if self.with_queries[first..]
                .iter()
                .any(|earlier| self.case().same_name(&earlier.name, name))
            {
                let error = Error::syntax(format!("WITH query `{name}` is defined twice"));
                return Err(error.with_state(tables::postgres::SqlState::DuplicateAlias));
            }
            self.count_layer()?;
            let before = self.tables;
            let relation = self.with_rows(definition, is_recursive)?;
            let tables = std::mem::replace(&mut self.tables, before) - before;
            let has_copies = uses.get(&key).is_some_and(|uses| *uses > own_uses + 1);
            let mut rows =
                self.rows(relation, tables, [has_copies, !has_copies && first_table == Some(name)]);
            if let Rows::Shared { array, .. } = &mut rows
                && array.uses(|_| true)
            {
                let column = self.new_column(name);
                let reference = Expr::column(column, array.data_type.clone());
                arrays = arrays.map(vec![(column, std::mem::replace(array, reference))]);
            }
            let definition = Rc::new(definition.clone());
            let levels = self.levels.len();
            self.with_queries.push(WithQuery {
                name: name.clone(),
                definition,
                levels,
                is_recursive,
                rows,
            });
        }
        Ok(matches!(arrays, Rel::Map { .. }).then_some(arrays))
    }

    fn with_rows(&mut self, definition: &ast::Cte, is_recursive: bool) -> Result<Relation> {
        if is_recursive {
            return self.with_lock(self.least_lock(), |binder| binder.recursive(definition));
        }
        let bind = |binder: &mut Self| {
            binder.with_lock(binder.least_lock(), |binder| binder.query(&definition.query))
        };
        // The table of a change is never a `WITH` query.
        let step = self.step_mark(definition).map(|mark| mark.is_change);
        let relation = if step == Some(true) { self.apart(0, 0, bind) } else { bind(self) };
        let relation = match step {
            Some(_) => self.rows_of_step(&definition.alias.name.value, &relation?.outputs)?,
            None => relation?,
        };
        relation.with_names(&definition.alias, self.dialect.rules())
    }

    /// The text of a view has no steps.
    fn step_mark(&self, definition: &ast::Cte) -> Option<&StepMark> {
        let marks = if self.expanded.is_empty() { self.environment.steps } else { &[] };
        marks.iter().find(|mark| mark.marks(definition))
    }

    /// The rows that a step of the statement has left (G7). They arrive as those of a system table.
    fn rows_of_step(&mut self, name: &str, outputs: &[Output]) -> Result<Relation> {
        use tables::postgres::BaseType as B;
        let is_kept = |output: &Output| {
            let base = output.data_type.element().unwrap_or(&output.data_type).base();
            output.data_type.element().and_then(scalar::Type::base) != Some(B::Vector)
                && !matches!(
                    base,
                    None | Some(
                        B::RegClass | B::RegNamespace | B::RegType | B::Int2Vector | B::OidVector
                    )
                )
        };
        refuse_if(
            !outputs.iter().all(is_kept),
            "a row, vector[] or a name of the catalog in a WITH that changes rows",
        )?;
        let index = self.system_index([STEPS.to_owned(), name.to_owned()]);
        let renumbered = |own: &Output| {
            Output::named(&own.name, self.new_column(&own.name), own.data_type.clone())
        };
        let outputs = Vec::from_iter(outputs.iter().map(renumbered));
        let columns = outputs.iter().map(|output| output.column).collect();
        Ok(Relation {
            rel: Rel::System { name: name.to_owned(), index, columns, keys: Vec::new() },
            outputs,
            is_value: false,
        })
    }

    fn rows(
        &mut self,
        mut relation: Relation,
        tables: usize,
        [has_copies, is_streamed]: [bool; 2],
    ) -> Rows {
        let is_volatile = relation.rel.has_effects();
        // Any other use may run again for each row of a join or of an outer query (G50).
        if is_volatile && self.environment.postgres.is_some() && is_streamed {
            relation.rel = relation.rel.fenced(!proto::plant::has_fault(crate::plants::OPEN_FENCE));
            return Rows::Unused(relation, tables);
        }
        let mut is_costly = tables > COPIED_TABLES_MAX;
        relation.rel.each(&mut |rel| {
            use Rel::{Aggregate, Order, Recursion, Window};
            is_costly |=
                matches!(rel, Aggregate { .. } | Window { .. } | Order { .. } | Recursion(_));
        });
        let runs_once = is_volatile || has_copies && is_costly;
        if !runs_once {
            return Rows::Unused(relation, tables);
        }
        if !(relation.rel.outer_columns().is_empty() || is_volatile && has_copies) {
            return Rows::Unused(relation, tables);
        }
        let outputs = relation.outputs.clone();
        let is_value = relation.is_value;
        let Relation { rel, outputs: row, .. } = self.as_struct(relation);
        let kind = SubqueryKind::Array(row[0].column);
        let array = Expr::subquery(kind, rel, row[0].data_type.clone().array());
        Rows::Shared { array, outputs, is_value }
    }

    /// Binds a use of the `WITH` query with this name, if there is one.
    pub(super) fn with_query(&mut self, name: &str) -> Result<Option<Relation>> {
        let Some(index) =
            self.with_queries.iter().rposition(|query| self.case().same_name(&query.name, name))
        else {
            return Ok(None);
        };
        let relation = match std::mem::replace(&mut self.with_queries[index].rows, Rows::Copied) {
            Rows::Unused(relation, tables) => {
                self.tables += tables;
                relation
            }
            Rows::Copied => {
                let definition = self.with_queries[index].definition.clone();
                let WithQuery { levels, is_recursive, .. } = self.with_queries[index];
                self.apart(index, levels, |binder| binder.with_rows(&definition, is_recursive))?
            }
            Rows::Shared { array, outputs, is_value } => {
                let relation = self.elements_of(&array, &outputs, is_value);
                self.with_queries[index].rows = Rows::Shared { array, outputs, is_value };
                relation
            }
        };
        let is_silent = relation.outputs.is_empty()
            && self.step_mark(&self.with_queries[index].definition).is_some();
        refuse_if(is_silent, "a use of a change without RETURNING")?;
        Ok(Some(relation))
    }

    pub(super) fn elements_of(
        &mut self,
        array: &Expr,
        outputs: &[Output],
        is_value: bool,
    ) -> Relation {
        let element = self.new_column("row");
        let offset = self.new_column("offset");
        let row =
            Expr::column(element, array.data_type.element().unwrap_or(&array.data_type).clone());
        let rel = Rel::Unnest { array: array.clone(), element, offset };
        self.fields(rel, &row, outputs, is_value)
    }

    /// Gives each field of `row` a new column, with the name and the type of its output.
    fn fields(&mut self, rel: Rel, row: &Expr, outputs: &[Output], is_value: bool) -> Relation {
        let renumbered = |output: &Output| {
            let column = self.new_column(&output.name);
            self.pass_collation(&output.expr(), column);
            Output { column, ..output.clone() }
        };
        let outputs: Vec<Output> = outputs.iter().map(renumbered).map(Output::fixed).collect();
        let field = |(index, output): (usize, &Output)| {
            (output.column, super::field(row, index, &output.data_type))
        };
        let fields = outputs.iter().enumerate().map(field).collect();
        Relation { rel: rel.map(fields), outputs, is_value }
    }

    /// Runs `bind` with only the first `WITH` queries, and with the names of only the first levels.
    pub(crate) fn apart<T>(
        &mut self,
        visible_queries: usize,
        levels: usize,
        bind: impl FnOnce(&mut Self) -> T,
    ) -> T {
        let hidden_levels = self.levels.split_off(levels.min(self.levels.len()));
        let hidden = self.with_queries.split_off(visible_queries);
        let was_copy = std::mem::replace(&mut self.is_copy, true);
        let result = bind(self);
        self.is_copy = was_copy;
        self.levels.truncate(levels);
        self.levels.extend(hidden_levels);
        self.with_queries.truncate(visible_queries);
        self.with_queries.extend(hidden);
        result
    }
}

/// The name of the first item in `FROM`, whose rows are read once.
pub(super) fn first_table(body: &ast::SetExpr) -> Option<&String> {
    let ast::SetExpr::Select(select) = body else { return None };
    let ast::TableFactor::Table { name, .. } = &select.from.first()?.relation else { return None };
    let [only] = &name.0[..] else { return None };
    Some(&only.as_ident()?.value)
}

/// How often a query names each table, by its name in lower case.
pub(super) fn uses_in(query: &dyn Node) -> BTreeMap<String, usize> {
    let mut uses = BTreeMap::new();
    let _ = walk::relations(query, |name| {
        *uses.entry(super::from::marked_name(name).to_lowercase()).or_default() += 1;
        ControlFlow::<()>::Continue(())
    });
    uses
}

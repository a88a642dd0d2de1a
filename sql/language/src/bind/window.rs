//! Binds calls of window functions. Each operand becomes a column, which is computed after the rows
//! are grouped. Calls with the same partitions and order share one sort.

use super::aggregate::Written;
use super::scope::Named;
use super::{Binder, not_allowed, refuse_if};
use engine::tree::{Col, Expr, Rel, Window, WindowCall, WindowFunction};
use scalar::Type;
use sqlparser::ast::{self, Ident, NamedWindowDefinition, NamedWindowExpr, WindowSpec, WindowType};
use tables::Error;
use tables::Result;
use tables::catalog::Dialect;
use tables::postgres::SqlState;

/// The window functions of one `SELECT`.
#[derive(Default)]
pub(crate) struct Windows {
    /// The expressions of the operands that are not plain columns.
    pub computed: Vec<(Col, Expr)>,
    pub all: Vec<Window>,
    /// The windows of the `WINDOW` clause. None of them names another one.
    named: Vec<(String, WindowSpec)>,
    case: Dialect,
    /// The view of an earlier release may name a window in another case.
    is_stored: bool,
}

impl Windows {
    /// Reads a `WINDOW` clause.
    pub fn new(
        definitions: &[NamedWindowDefinition],
        case: Dialect,
        is_stored: bool,
    ) -> Result<Windows> {
        let mut windows = Windows { case, is_stored, ..Windows::default() };
        for NamedWindowDefinition(name, window) in definitions {
            if windows.find(name, case).is_some() {
                return Err(Error::syntax(format!("window `{}` is defined twice", name.value))
                    .with_state(SqlState::WindowingError));
            }
            let window = match window {
                NamedWindowExpr::NamedWindow(base) => windows.defined(base)?,
                NamedWindowExpr::WindowSpec(spec) => windows.extended(spec)?,
            };
            windows.named.push((name.value.clone(), window));
        }
        Ok(windows)
    }

    pub fn has_result(&self, column: Col) -> bool {
        self.all.iter().flat_map(|window| &window.calls).any(|(result, _)| *result == column)
    }

    /// The columns that the windows read.
    pub fn operands(&self) -> Vec<Col> {
        let operands_of = |window: &Window| {
            let calls = window.calls.iter().flat_map(|(_, call)| call.columns());
            let keys = window.order.iter().map(|key| key.column);
            calls.chain(keys).chain(window.partition.iter().copied()).collect::<Vec<Col>>()
        };
        self.all.iter().flat_map(operands_of).collect()
    }

    /// Adds the results to rows that have the operands.
    pub fn over(self, rel: Rel) -> Rel {
        self.all.into_iter().fold(rel, |input, window| Rel::Window { input: input.into(), window })
    }

    fn find(&self, name: &Ident, case: Dialect) -> Option<&(String, WindowSpec)> {
        self.named.iter().find(|(defined, _)| case.same_name(defined, &name.value))
    }

    fn defined(&self, name: &Ident) -> Result<WindowSpec> {
        let found = self
            .find(name, self.case)
            .or_else(|| self.find(name, Dialect::GoogleSql).filter(|_| self.is_stored));
        let unknown = || {
            Error::syntax(format!("window `{}` is not defined", name.value))
                .with_state(SqlState::UndefinedObject)
        };
        found.map(|(_, window)| window.clone()).ok_or_else(unknown)
    }

    /// Adds the clauses of the window that `spec` builds on, if there is one.
    fn extended(&self, spec: &WindowSpec) -> Result<WindowSpec> {
        let Some(name) = &spec.window_name else { return Ok(spec.clone()) };
        let mut window = self.defined(name)?;
        let has_frame = window.window_frame.is_some();
        let clause = if !spec.partition_by.is_empty() {
            "PARTITION BY"
        } else if !spec.order_by.is_empty() && (has_frame || !window.order_by.is_empty()) {
            "ORDER BY"
        } else if spec.window_frame.is_some() && has_frame {
            "a frame"
        } else {
            window.order_by.extend(spec.order_by.iter().cloned());
            window.window_frame = window.window_frame.or_else(|| spec.window_frame.clone());
            return Ok(window);
        };
        Err(Error::syntax(format!("{clause} cannot be added to window `{}`", name.value))
            .with_state(SqlState::WindowingError))
    }
}

impl Binder<'_> {
    /// Adds a call to the innermost `SELECT`, and returns its column.
    pub(crate) fn window(&mut self, written: &Written<'_>, over: &WindowType) -> Result<Expr> {
        let level = self.level();
        let is_visible = |item: &&Named| !level.is_windowed(&item.value.expr);
        let visible = level.items.iter().filter(is_visible).cloned().collect();
        let mut windows = level
            .windows
            .take()
            .ok_or_else(|| written.misplaced().with_state(SqlState::WindowingError))?;
        let aliases = std::mem::replace(&mut level.aliases, visible);
        let spec = match over {
            WindowType::NamedWindow(name) => windows.defined(name)?,
            WindowType::WindowSpec(spec) => windows.extended(spec)?,
        };
        let (mut call, data_type) = self.window_call(written, &mut windows.computed)?;
        let keys = self.order_by(&spec.order_by, None)?;
        call.frame = self.frame(spec.window_frame.as_ref(), &keys, &mut windows.computed)?;
        let locals = self.level().locals.clone();
        let order = self.sort_keys(keys, &locals, &mut windows.computed);
        let mut partition = Vec::with_capacity(spec.partition_by.len());
        for key in &spec.partition_by {
            let key = self.expr(key)?.expr;
            self.check_sortable("PARTITION BY", &key.data_type)?;
            let column = self.column_for(key, "key", &locals, &mut windows.computed);
            partition.extend((!partition.contains(&column)).then_some(column));
        }
        let window = Window { partition, order, calls: Vec::new() };
        let column = self.add_call(&mut windows.all, window, call)?;
        self.level().aliases = aliases;
        self.level().windows = Some(windows);
        Ok(Expr::column(column, data_type))
    }

    fn add_call(&mut self, all: &mut Vec<Window>, window: Window, call: WindowCall) -> Result<Col> {
        let is_same = |existing: &Window| {
            existing.partition == window.partition && existing.order == window.order
        };
        let index = all.iter().position(is_same).unwrap_or(all.len());
        if index == all.len() {
            self.count_layer()?;
            all.push(window);
        }
        let calls = &mut all[index].calls;
        let known = calls.iter().find(|(_, existing)| *existing == call).map(|(column, _)| *column);
        Ok(known.unwrap_or_else(|| {
            let column = self.new_column(&call.function.name().to_lowercase());
            self.note_collation(column, call.arguments.iter().any(|of| self.collated.contains(of)));
            calls.push((column, call));
            column
        }))
    }

    fn window_call(
        &mut self,
        written: &Written<'_>,
        computed: &mut Vec<(Col, Expr)>,
    ) -> Result<(WindowCall, Type)> {
        let name = &written.name;
        if !written.order.is_empty() || written.having.is_some() || written.limit.is_some() {
            let message = format!("{name} with OVER accepts no ORDER BY, HAVING or LIMIT");
            return Err(not_allowed(message));
        }
        let builtin = WindowFunction::NAMED.iter().find(|(known, _)| known == name);
        let is_unsorted = builtin.is_some() || self.environment.postgres.is_some();
        refuse_if(is_unsorted && !written.within_group.is_empty(), "WITHIN GROUP with OVER")?;
        let (function, mut arguments, data_type, skips_null) = match builtin {
            Some((_, function)) => {
                let (arguments, data_type) =
                    self.dialect.window_arguments(self, *function, written)?;
                (*function, arguments, data_type, written.skips_null(false)?)
            }
            None => {
                let (call, data_type) = self.plain_call(written)?;
                (
                    WindowFunction::Aggregate(call.function),
                    call.arguments,
                    data_type,
                    call.skips_null,
                )
            }
        };
        let filter = self.filter(written, &mut arguments)?;
        let locals = self.level().locals.clone();
        let mut column = |expr| self.column_for(expr, "argument", &locals, computed);
        let call = WindowCall {
            types: arguments.iter().map(|argument| argument.data_type.represented()).collect(),
            arguments: arguments.into_iter().map(&mut column).collect(),
            is_distinct: written.is_distinct,
            skips_null,
            filter: filter.map(column),
            ..WindowCall::plain(function)
        };
        Ok((call, data_type))
    }
}

/// Whether a name is that of a function that needs `OVER`.
pub(crate) fn needs_over(call: &ast::Function) -> bool {
    let [ast::ObjectNamePart::Identifier(name)] = &call.name.0[..] else { return false };
    WindowFunction::NAMED.iter().any(|(known, _)| name.value.eq_ignore_ascii_case(known))
}

//! Binds a select list, and expands its stars (B6).

use super::parts::{by_fields, construct, field};
use super::scope::{Level, Locals, Named};
use super::{Binder, Form, Operand, Output, Relation, TYPE_PARTS_MAX, graph, is_same, refusal};
use crate::googlesql::bind::time::lasting_zone;
use crate::googlesql::parse::expression::column_name;
use crate::googlesql::parse::position;
use engine::tree::{Col, Expr, ExprKind, JoinKind, Rel};
use scalar::graph::Kind;
use scalar::order::Comparison;
use scalar::{Field, Type};
use sqlparser::ast::{self, AccessExpr, Ident, SelectItem, SelectItemQualifiedWildcardKind};
use tables::Result;
use tables::{Code, Error};

impl Binder<'_> {
    pub(super) fn items(&mut self, list: &[SelectItem]) -> Result<Vec<Named>> {
        let mut items = Vec::with_capacity(list.len());
        for item in list {
            match item {
                SelectItem::UnnamedExpr(expr) => items.extend(self.dialect.unnamed(self, expr)?),
                SelectItem::ExprWithAlias { expr, alias } => {
                    items.push(Named { is_alias: true, ..self.item(expr, Some(alias))? });
                }
                SelectItem::Wildcard(options) => {
                    let columns = self.level().columns.iter().filter(|named| !named.needs_table);
                    let columns = columns.cloned().collect();
                    items.extend(self.star(columns, options)?);
                }
                SelectItem::QualifiedWildcard(qualifier, options) => {
                    let columns = self.parts_of(qualifier)?;
                    items.extend(self.star(columns, options)?);
                }
                SelectItem::ExprWithAliases { .. } => return Err(refusal("a list of aliases")),
            }
        }
        Ok(items)
    }

    pub(crate) fn item(&mut self, expr: &ast::Expr, name: Option<&Ident>) -> Result<Named> {
        if name.is_some() {
            self.expect_string(expr);
        }
        let value = self.expr(expr)?;
        if value.expr.data_type.has_more_parts_than(TYPE_PARTS_MAX) {
            let message = format!("a STRUCT has more than {TYPE_PARTS_MAX} fields at all depths");
            return Err(Error::new(Code::Limit, message));
        }
        let mut columns = self.levels.iter().flat_map(|level| &level.columns);
        let column = value
            .expr
            .as_column()
            .and_then(|_| columns.find(|named| named.value.expr == value.expr));
        let proto = column.and_then(|named| named.proto.as_deref()).or(self.proto_of(&value.expr));
        let proto = proto.map(str::to_owned);
        let table = column.map_or("", |named| &named.table);
        let text = name.map_or_else(|| column_name(expr), |name| name.value.clone());
        let has_tokens = column.is_some_and(|named| named.has_tokens)
            || self.is_property_with_tokens(&value.expr)
            || value.expr.as_column().is_some_and(|column| self.tokens_of(column).is_some());
        Ok(Named { is_named: name.is_some(), proto, has_tokens, ..Named::new(table, &text, value) })
    }

    /// The columns of `table.*`, or the fields of `value.*`.
    pub(crate) fn parts_of(
        &mut self,
        qualifier: &SelectItemQualifiedWildcardKind,
    ) -> Result<Vec<Named>> {
        let name = match qualifier {
            SelectItemQualifiedWildcardKind::Expr(value) => return fields_of(&self.expr(value)?),
            SelectItemQualifiedWildcardKind::ObjectName(name) => name,
        };
        let path: Vec<Ident> = name.0.iter().filter_map(|part| part.as_ident().cloned()).collect();
        if let [name] = &path[..]
            && self.level().takes_table(&name.value)
        {
            return Ok(self.level().columns.clone());
        }
        let case = self.case();
        let table = &path[usize::from(path.len() == 2 && self.is_schema_of(&path))..];
        let columns = |level: &Level| {
            Some(level.table(&table[0].value, case)).filter(|columns| !columns.is_empty())
        };
        let may_have = |level: &&Level| table.len() == 1 && !level.lacks_table(&path, self);
        let found = self.levels.iter().rev().filter(may_have).find_map(columns);
        found.map_or_else(|| fields_of(&self.path(&path)?), Ok)
    }

    /// Applies `EXCEPT`, its synonym `EXCLUDE`, and `REPLACE`.
    fn star(
        &mut self,
        mut items: Vec<Named>,
        options: &ast::WildcardAdditionalOptions,
    ) -> Result<Vec<Named>> {
        let ast::WildcardAdditionalOptions {
            wildcard_token,
            opt_except,
            opt_replace,
            opt_ilike: None,
            opt_exclude,
            opt_rename: None,
            opt_alias: None,
        } = options
        else {
            return Err(refusal("this form of `*`"));
        };
        // In `THEN RETURN`, `EXCEPT` and `REPLACE` may name a hidden column, and may leave none.
        let is_returned = self.level().takes_any_table;
        items.retain(|item| is_returned || !item.is_hidden);
        items.iter_mut().for_each(|item| (item.is_repeat, item.is_row) = (false, false));
        let excepted = opt_except.iter().flat_map(|except| {
            [&except.first_element].into_iter().chain(&except.additional_elements)
        });
        for name in excepted.chain(excluded(opt_exclude.as_ref())?) {
            let name = self.column_of_star(&items, name)?;
            items.retain(|item| !item.has_name(&name));
        }
        let mut replaced = Vec::new();
        for element in opt_replace.iter().flat_map(|replace| &replace.items) {
            let ast::ReplaceSelectElement { expr, column_name, as_keyword: _ } = &**element;
            let name = self.column_of_star(&items, column_name)?;
            if replaced.iter().any(|earlier: &String| is_same(earlier, &name)) {
                let error = Error::syntax(format!("REPLACE names column `{name}` twice"));
                return Err(error.at(position(column_name.span)));
            }
            for item in items.iter_mut().filter(|item| item.has_name(&name)) {
                *item = self.item(expr, Some(&Ident::new(&item.name)))?;
            }
            replaced.push(name);
        }
        items.retain(|item| !item.is_hidden);
        if items.is_empty()
            && !is_returned
            && (!self.dialect.rules().has_standard_tables || self.level().columns.is_empty())
        {
            return Err(Error::syntax("`*` has no columns"));
        }
        self.note_star(wildcard_token.0.span.start, &items);
        Ok(items)
    }

    /// The name of the column that `EXCEPT` or `REPLACE` means.
    fn column_of_star(&self, items: &[Named], name: &Ident) -> Result<String> {
        let is_known = |name: &Ident| items.iter().any(|item| item.has_name(&name.value));
        let known =
            [Some(name.clone()), self.by_heading(name)].into_iter().flatten().find(is_known);
        known.map(|name| name.value).ok_or_else(|| {
            let message = format!("`*` has no column `{}`", name.value);
            let error = Error::new(Code::UnknownColumn, message).with_column(&name.value);
            error.at(position(name.span))
        })
    }

    /// Gives an item of a select list its column. See [`column_for`](Self::column_for).
    pub(super) fn output(
        &mut self,
        item: Named,
        locals: &Locals,
        computed: &mut Vec<(Col, Expr)>,
    ) -> Output {
        let Named { table, name, synonym, value, is_named, is_alias, proto, has_tokens, .. } = item;
        let is_flexible = match value.form {
            Form::Fixed => false,
            Form::Null | Form::EmptyArray => true,
            _ => !value.expr.uses(|_| true) && !value.expr.is_volatile(),
        };
        let constant = is_flexible.then(|| value.clone());
        let zone = lasting_zone(&value.expr);
        let data_type = value.expr.data_type.clone();
        let column =
            value.expr.as_column().filter(|column| locals.contains(*column)).unwrap_or_else(|| {
                let column = self.new_column(&name);
                self.note_proto(column, proto.as_deref());
                self.pass_collation(&value.expr, column);
                computed.push((column, value.expr));
                column
            });
        let flexible =
            constant.or_else(|| by_fields(value.form, Expr::column(column, data_type.clone())));
        Output {
            table,
            name,
            synonym,
            is_named,
            is_alias,
            column,
            data_type,
            proto,
            has_tokens,
            flexible,
            zone,
        }
    }

    /// Makes one STRUCT of each row.
    pub(super) fn as_struct(&mut self, Relation { rel, outputs, .. }: Relation) -> Relation {
        let field_of = |output: &Output| Field {
            name: if output.is_named { output.name.clone() } else { String::new() },
            of: output.data_type.clone(),
        };
        let data_type = Type::Struct(outputs.iter().map(field_of).collect());
        let row = construct(outputs.iter().map(Output::expr).collect(), data_type.clone());
        let column = self.new_column("row");
        let form = Form::Parts(outputs.iter().map(Output::operand).collect());
        let flexible = Some(Operand { expr: Expr::column(column, data_type.clone()), form });
        let output = Output { flexible, ..Output::unnamed(column, data_type) };
        Relation { rel: rel.map(vec![(column, row)]), outputs: vec![output], is_value: true }
    }

    /// Binds `UNNEST(array)` in a select list, which repeats the row for each element.
    pub(crate) fn element(&mut self, array: Operand) -> Result<Expr> {
        let data_type = super::from::element_type(&array)?;
        let element = self.new_column("unnest");
        let misplaced =
            || Error::syntax("UNNEST is not allowed here").with_hint("write it in FROM");
        self.level().arrays.as_mut().ok_or_else(misplaced)?.push((element, array.expr));
        self.count_layer()?;
        Ok(Expr::column(element, data_type))
    }

    /// Joins rows with the elements of their arrays. Several arrays are read side by side.
    pub(crate) fn zipped(&mut self, mut rows: Rel, mut arrays: Vec<(Col, Expr)>) -> Rel {
        // In PostgreSQL the elements follow their row. The planner keeps that order if they need it.
        if let Some((_, array)) =
            arrays.first_mut().filter(|_| self.dialect.rules().has_standard_tables)
        {
            let column = self.new_column("array");
            let held = Expr::column(column, array.data_type.clone());
            rows = rows.map(vec![(column, std::mem::replace(array, held))]);
        }
        let mut offsets = Vec::new();
        let mut all: Option<Rel> = None;
        for (element, array) in arrays {
            let offset = self.new_column("offset");
            let elements = Rel::Unnest { array, element, offset };
            let offset = Expr::column(offset, Type::Int64);
            let earlier =
                Expr { kind: ExprKind::Coalesce(offsets.clone()), data_type: Type::Int64 };
            let on = vec![Expr::compare(Comparison::Equal, earlier, offset.clone())];
            offsets.push(offset);
            all = Some(match all {
                Some(left) => left.join(JoinKind::Full, elements, on),
                None => elements,
            });
        }
        match all {
            Some(elements) => rows.cross_join(elements),
            None => rows,
        }
    }
}

/// The names after `EXCLUDE`.
fn excluded(clause: Option<&ast::ExcludeSelectItem>) -> Result<Vec<&Ident>> {
    let names = match clause {
        None => &[],
        Some(ast::ExcludeSelectItem::Single(name)) => std::slice::from_ref(name),
        Some(ast::ExcludeSelectItem::Multiple(names)) => &names[..],
    };
    let columns = names.iter().map(|name| match &name.0[..] {
        [ast::ObjectNamePart::Identifier(column)] => Ok(column),
        _ => Err(refusal("the name of a table after EXCLUDE")
            .with_hint("write table.* EXCLUDE (column)")),
    });
    columns.collect()
}

/// The argument, if the expression is `UNNEST(argument)`.
pub(crate) fn unnested(expr: &ast::Expr) -> Option<&ast::Expr> {
    let ast::Expr::Function(call) = expr else { return None };
    let ast::FunctionArguments::List(list) = &call.args else { return None };
    let [ast::ObjectNamePart::Identifier(name)] = &call.name.0[..] else { return None };
    let is_plain = crate::syntax::calls::clause_of(call).is_none();
    match &list.args[..] {
        [ast::FunctionArg::Unnamed(ast::FunctionArgExpr::Expr(argument))] if is_plain => {
            name.value.eq_ignore_ascii_case("UNNEST").then_some(argument)
        }
        _ => None,
    }
}

/// The fields of a STRUCT, or the properties of a node or an edge, as items.
pub(crate) fn fields_of(value: &Operand) -> Result<Vec<Named>> {
    if let Some(of) = value.expr.data_type.graph().filter(|of| of.kind != Kind::Path) {
        return Ok(graph::properties(value, of));
    }
    let Type::Struct(fields) = &value.expr.data_type else {
        return Err(Error::type_error(format!(
            "a value of type {} has no fields",
            value.expr.data_type
        )));
    };
    let item = |(index, Field { name, of: data_type }): (usize, &Field)| Named {
        is_named: !name.is_empty(),
        ..Named::new("", name, field(&value.expr, index, data_type))
    };
    Ok(fields.iter().enumerate().map(item).collect())
}

/// The name that GoogleSQL gives to an expression without an alias: that of its column or field.
pub fn implicit_name(expr: &ast::Expr) -> Option<&Ident> {
    match expr {
        ast::Expr::Identifier(name) => Some(name),
        ast::Expr::CompoundIdentifier(names) => names.last(),
        ast::Expr::Nested(inner) => implicit_name(inner),
        ast::Expr::CompoundFieldAccess { access_chain, .. } => match access_chain.last()? {
            AccessExpr::Dot(field) => implicit_name(field),
            AccessExpr::Subscript(_) => None,
        },
        _ => None,
    }
}

/// The names by which `ORDER BY` refers to outputs.
pub(super) fn aliases(outputs: &[Output]) -> Vec<Named> {
    let alias = |output: &Output| Named {
        is_alias: output.is_alias,
        ..Named::new(&output.table, &output.name, output.expr())
    };
    without_repeats(outputs.iter().filter(|output| output.is_named).map(alias).collect())
}

/// `SELECT a, a … ORDER BY a` is not ambiguous. Of the items with one name after `AS`, the first
/// wins. A column of `USING` wins over the columns of its tables.
pub(super) fn without_repeats(mut names: Vec<Named>) -> Vec<Named> {
    names.retain(|named| named.is_named);
    names.sort_by_cached_key(|named| {
        (named.name.to_lowercase(), !named.is_alias, !named.is_alias && !named.table.is_empty())
    });
    names.dedup_by(|later, first| {
        let is_joined = first.table.is_empty() && !later.table.is_empty();
        is_same(&later.name, &first.name)
            && (first.is_alias || is_joined || later.value.expr == first.value.expr)
    });
    names.iter_mut().for_each(|named| named.needs_table = false);
    names
}

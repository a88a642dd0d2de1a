//! Functions in `FROM`.

use super::calls::{Resolved, function_name};
use crate::bind::construct;
use crate::bind::from::{Source, element_type, name_of};
use crate::bind::items::fields_of;
use crate::bind::scope::{Level, Named};
use crate::bind::{Binder, Operand, refusal};
use crate::postgres::parse::TypeName;
use engine::tree::{Expr, Rel};
use scalar::postgres::numbers::SERIES_PIECES;
use scalar::postgres::signature::signatures;
use scalar::{Field, Type};
use sqlparser::ast::{self, TableFactor};
use tables::Result;

/// The rows of a call.
struct Rows {
    rel: Rel,
    /// Each value, with the name that its function gives to it.
    values: Vec<(&'static str, Expr)>,
    /// The position of a row, from 0.
    offset: Option<Expr>,
}

impl Binder<'_> {
    pub(super) fn function_table(
        &mut self,
        call: &TableFactor,
        left: [&[Named]; 2],
    ) -> Result<Source> {
        let TableFactor::Function { name, args, with_ordinality, alias, lateral: _ } = call else {
            return Err(refusal("this kind of table"));
        };
        let function = function_name(name)?;
        let table = name_of(alias).filter(|alias| !alias.is_empty()).unwrap_or(function);
        let (Rows { mut rel, values, offset }, _) =
            self.within(Level::of(left.concat()), |binder| {
                let operands = binder.arguments(function, args)?;
                binder.rows_of_call(function, operands, declared_row(alias)?, *with_ordinality)
            })?;
        let (mut names, mut computed, is_single) = (Vec::new(), Vec::new(), values.len() == 1);
        let is_plain = is_single && !matches!(values[0].1.data_type, Type::Struct(_));
        for (name, value) in values {
            let columns = fields_of(&value.clone().into()).unwrap_or_else(|_| {
                // The alias of one plain value stands for that value.
                names.extend(
                    (is_single && !name.is_empty() && name != table)
                        .then(|| Named { is_hidden: true, ..Named::new("", table, value.clone()) }),
                );
                vec![Named::new(
                    "",
                    if !name.is_empty() {
                        name
                    } else if is_single {
                        table
                    } else {
                        function
                    },
                    value,
                )]
            });
            names.extend(
                columns
                    .into_iter()
                    .map(|column| Named { table: table.to_owned(), ..without_modifier(column) }),
            );
        }
        if *with_ordinality {
            let offset = offset.ok_or_else(|| refusal("WITH ORDINALITY for this function"))?;
            let number =
                self.operator("+", vec![offset.into(), Expr::literal(1, Type::Int64).into()])?;
            names.push(Named::new(table, "ordinality", number));
        }
        // An outer join must be able to make each value NULL.
        let locals = self.locals(&rel);
        for named in &mut names {
            let column =
                self.column_for(named.value.expr.clone(), &named.name, &locals, &mut computed);
            named.value = Expr::column(column, named.value.expr.data_type.clone()).into();
        }
        // The row of a function with one plain value is NULL with that value.
        for named in names.iter_mut().filter(|_| is_plain && !with_ordinality) {
            named.presence = Some(named.value.expr.clone());
        }
        rel = rel.map(computed);
        let mut source = Source { rel, names };
        if let Some(mut alias) = alias.clone() {
            if crate::syntax::stored::returns_record(name) {
                // The call has used the types.
                alias.columns.iter_mut().for_each(|column| column.data_type = None);
            }
            source.rename_columns(&alias, self.dialect.rules())?;
        }
        let shadowed = source.names.iter().any(|named| !named.is_hidden && named.name == table);
        source.names.retain(|named| !(named.is_hidden && shadowed));
        Ok(source)
    }

    fn rows_of_call(
        &mut self,
        name: &str,
        operands: Vec<Operand>,
        row: Option<Type>,
        needs_offset: bool,
    ) -> Result<Rows> {
        let single = |name, value| Rows {
            rel: Rel::unit(),
            values: vec![(name, value)],
            offset: Some(Expr::literal(0, Type::Int64)),
        };
        if name == "unnest" && operands.len() > 1 {
            return self.side_by_side(operands, needs_offset);
        }
        if signatures(name).is_empty() {
            return self.plain_function(name, operands).map(|value| single("", value));
        }
        let resolved = self.resolved(name, operands, row)?;
        let (column, is_set) = (resolved.signature.results[0].0, resolved.signature.is_set);
        if name == "generate_series"
            && resolved.result.represented() == Type::Int64
            && !needs_offset
            && !resolved.arguments.iter().any(Expr::is_volatile)
        {
            return self.series_in_pieces(resolved);
        }
        let value = self.applied(resolved)?;
        if !is_set && value.is_volatile() && value.data_type.base().is_some() {
            // A call such as `pg_sleep(1)` must run although nothing reads its value.
            let list = value.data_type.clone().array();
            return self.rows_of_array(column, construct(vec![value], list));
        }
        if !is_set {
            return Ok(single(column, value));
        }
        self.rows_of_array(column, value)
    }

    fn rows_of_array(&mut self, name: &'static str, array: Expr) -> Result<Rows> {
        let [element, offset] = ["element", "offset"].map(|name| self.new_column(name));
        let value = Expr::column(element, element_type(&array.clone().into())?);
        Ok(Rows {
            rel: Rel::Unnest { array, element, offset },
            values: vec![(name, value)],
            offset: Some(Expr::column(offset, Type::Int64)),
        })
    }

    /// An array has a limit, so a series of integers consists of many.
    fn series_in_pieces(
        &mut self,
        Resolved { mut arguments, result, .. }: Resolved,
    ) -> Result<Rows> {
        arguments.resize(3, Expr::literal(1, Type::Int64));
        let mut starts = self.rows_of_array(
            "",
            Expr::call(&SERIES_PIECES[0], arguments.clone(), Type::Int64.array()),
        )?;
        arguments[0] = starts.values.remove(0).1;
        let piece =
            self.rows_of_array("", Expr::call(&SERIES_PIECES[1], arguments, result.array()))?;
        Ok(Rows { rel: starts.rel.cross_join(piece.rel), offset: None, ..piece })
    }

    fn side_by_side(&mut self, operands: Vec<Operand>, needs_offset: bool) -> Result<Rows> {
        let (mut arrays, mut values) = (Vec::new(), Vec::new());
        for operand in operands {
            let (resolved, element) =
                (self.resolved("unnest", vec![operand], None)?, self.new_column("unnest"));
            values.push(("", Expr::column(element, resolved.result.clone())));
            arrays.push((element, self.applied(resolved)?));
        }
        let offset = needs_offset.then(|| self.new_column("offset"));
        if let Some(offset) = offset {
            let lengths =
                Vec::from_iter((1..=arrays.len()).map(|number| format!("cardinality(a{number})")));
            let text = format!(
                "ARRAY(SELECT generate_series(0::int8, greatest({}) - 1))",
                lengths.join(", ")
            );
            arrays.push((
                offset,
                self.expanded_text(&text, arrays.iter().map(|(_, array)| array.clone()).collect())?
                    .expr,
            ));
        }
        Ok(Rows {
            rel: self.zipped(Rel::unit(), arrays),
            values,
            offset: offset.map(|offset| Expr::column(offset, Type::Int64)),
        })
    }
}

/// A function that fills a declared row must know the limits of its columns.
fn with_modifier(name: TypeName) -> Type {
    if name.declared.modifier.is_none() {
        return name.data_type();
    }
    let element = Type::Postgres(name.declared);
    if name.is_array { element.array() } else { element }
}

/// Gives a column of such a row the type that expressions have.
fn without_modifier(mut column: Named) -> Named {
    let own = &column.value.expr.data_type;
    if let Type::Postgres(declared) = own.element().unwrap_or(own) {
        column.value.expr.data_type =
            TypeName { own: None, declared: *declared, is_array: own.element().is_some() }
                .data_type();
    }
    column
}

/// The row that `AS t (a int, b text)` declares.
fn declared_row(alias: &Option<ast::TableAlias>) -> Result<Option<Type>> {
    let typed = alias
        .iter()
        .flat_map(|alias| &alias.columns)
        .filter_map(|column| Some((&column.name.value, column.data_type.as_ref()?)));
    let fields = typed
        .map(|(name, data_type)| {
            Ok(Field {
                name: name.clone(),
                of: with_modifier(TypeName::of(data_type)?.built_in()?),
            })
        })
        .collect::<Result<Vec<_>>>()?;
    Ok((!fields.is_empty()).then(|| Type::Struct(fields.into())))
}

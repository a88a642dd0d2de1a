//! GoogleSQL's functions in `FROM`: `UNNEST`, `generate_series`, `range` and `GRAPH_TABLE`.

use crate::bind::files::READERS;
use crate::bind::from::{NamedTable, Source, element_type, marked_name, name_of};
use crate::bind::scope::{Level, Named};
use crate::bind::series::{RANGE, SERIES};
use crate::bind::{Binder, Operand, Output, Relation, refusal};
use crate::googlesql::bind::signature;
use crate::googlesql::parse::suggestions::FROM_FILE;
use engine::tree::{Expr, Rel};
use scalar::Type;
use sqlparser::ast::{self, TableFactor};
use tables::{Error, Result};

impl Binder<'_> {
    pub(super) fn array_table(
        &mut self,
        factor: &TableFactor,
        left: [&[Named]; 2],
    ) -> Result<Source> {
        if let Some(source) = self.graph_table(factor)? {
            return Ok(source);
        }
        let call = match factor {
            TableFactor::Function { name, alias, args, with_ordinality: false, lateral: _ } => {
                Some(NamedTable { name, arguments: Some(args), alias, sample: &None })
            }
            _ => NamedTable::of(factor)?,
        };
        match factor {
            _ if let Some(NamedTable { name, arguments: Some(args), alias, sample: None }) =
                call
                && let Some(function) = [SERIES, RANGE]
                    .into_iter()
                    .find(|own| marked_name(name).eq_ignore_ascii_case(own)) =>
            {
                let name = name_of(alias).unwrap_or(function);
                let bind = |binder: &mut Self| binder.series(function, args, name);
                let (mut source, _) = self.within(Level::of(left.concat()), bind)?;
                alias
                    .iter()
                    .try_for_each(|alias| source.rename_columns(alias, self.dialect.rules()))?;
                Ok(source)
            }
            TableFactor::UNNEST {
                alias,
                array_exprs,
                with_offset,
                with_offset_alias,
                with_ordinality,
            } => {
                let [array] = &array_exprs[..] else {
                    return Err(refusal("UNNEST of several arrays"));
                };
                let (array, _) =
                    self.within(Level::of(left.concat()), |binder| binder.flattened(array))?;
                let offset = with_offset_alias.as_ref().map_or("offset", |name| &name.value);
                let offset = with_offset.then_some(offset);
                self.unnest(array, alias, offset, *with_ordinality)
            }
            TableFactor::Pivot { .. } | TableFactor::Unpivot { .. } => self.pivoted(factor, left),
            factor => Err(refused_table(factor)),
        }
    }

    fn unnest(
        &mut self,
        array: Operand,
        alias: &Option<ast::TableAlias>,
        offset_name: Option<&str>,
        has_ordinal: bool,
    ) -> Result<Source> {
        let data_type = element_type(&array)?;
        let name = name_of(alias).unwrap_or("unnest");
        let element = self.new_column(name);
        let offset = self.new_column(offset_name.unwrap_or("offset"));
        self.pass_proto(&array.expr, element);
        let rel = Rel::Unnest { array: array.expr, element, offset };
        let output = Output { name: name.to_owned(), ..Output::unnamed(element, data_type) };
        let elements = Relation { rel, outputs: vec![output], is_value: true };
        let mut source = self.source_of(elements, name_of(alias));
        let offset = Expr::column(offset, Type::Int64);
        let one = Expr::literal(1, Type::Int64);
        let ordinal = || signature::call("SAFE_ADD", vec![offset.clone().into(), one.into()], None);
        let mut ordinal = has_ordinal
            .then(ordinal)
            .transpose()?
            .map(|value| Named::new(name, "ordinality", value));
        if let Some(alias) = alias {
            // The alias may leave out the name of the last column.
            let listed = source.names.iter().filter(|named| named.is_listed()).count();
            source.names.extend(ordinal.take_if(|_| alias.columns.len() > listed));
            source.rename_columns(alias, self.dialect.rules())?;
        }
        source.names.extend(ordinal);
        let offset = |name| Named::new("", name, offset);
        source.names.extend(offset_name.map(offset));
        Ok(source)
    }
}

fn refused_table(factor: &TableFactor) -> Error {
    match factor {
        TableFactor::Table { name, args: Some(_), .. }
            if marked_name(name).eq_ignore_ascii_case("GRAPH_TABLE") =>
        {
            Error::syntax("GRAPH_TABLE needs the name of a graph, and then MATCH")
        }
        TableFactor::Table { name, args: Some(_), .. } | TableFactor::Function { name, .. } => {
            let error = refusal(&format!("the table function {name}"));
            match name.to_string().to_lowercase() {
                name if READERS.contains(&&name[..]) => error.with_hint(FROM_FILE),
                name if name.starts_with("read_") => error.with_hint(
                    "read a change stream with `meridian watch`, or through the Cloud Spanner API",
                ),
                name if name == "generate_series" || name == "range" => {
                    error.with_hint("write UNNEST(GENERATE_ARRAY(1, 3)) AS n")
                }
                _ => error,
            }
        }
        _ => refusal("this kind of table"),
    }
}

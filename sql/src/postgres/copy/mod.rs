//! `COPY` from and to the client (G18).

mod decode;
mod encode;
pub(crate) mod file;
pub(crate) mod load;

use super::run::{Call, Rows, check_micros, write_row};
use super::statements::read_value;
use super::{Connection, Formats, Reply};
use crate::execute::Transaction;
use crate::execute::dml::columns::insert_columns;
use crate::execute::session::timeout::within;
use crate::parser::Name;
use crate::query::NO_PARAMS;
use crate::query::parsed::Parsed;
use decode::{Decoder, Fields};
use language::postgres::parse::{CopyFormat, CopyOptions};
use load::CopyLoad;
use scalar::postgres::text;
use scalar::{Context, Datum, Type};
use tables::catalog::{Access, Dialect, Table};
use tables::postgres::{SqlState, quote_ident, quote_path};
use tables::write::NewRows;
use tables::{Code, Error, Result, Row, Value};

/// The first bytes of the binary format.
const SIGNATURE: &[u8] = b"PGCOPY\n\xff\r\n\0";
/// Rows are written when so many wait, or when so many bytes of input have arrived for them.
const PART_ROWS: usize = 4_096;
const PART_BYTES: usize = 4 << 20;

fn malformed(message: impl Into<String>) -> Error {
    SqlState::BadCopyFileFormat.error(message)
}

fn is_named(list: &[String], name: &str) -> bool {
    list.iter().any(|listed| listed == name || listed == "*")
}

/// Checks that the options name only columns that are copied.
fn check_named(options: &CopyOptions, columns: &[String]) -> Result<()> {
    let mut named =
        [&options.force_quote, &options.force_not_null, &options.force_null].into_iter().flatten();
    match named.find(|name| *name != "*" && !columns.contains(name)) {
        Some(name) => Err(SqlState::InvalidColumnReference
            .error(format!("column \"{name}\" not referenced by COPY"))),
        None => Ok(()),
    }
}

/// Converts numbers and documents for the types of GoogleSQL, which store them in another form.
fn for_googlesql(value: Value, of: &Type) -> Result<Value> {
    match (value, of.element().unwrap_or(of)) {
        (Value::Array(elements), of @ (Type::Numeric | Type::Json)) => {
            let elements = elements.into_iter().map(|element| for_googlesql(element, of));
            elements.collect::<Result<_>>().map(Value::Array)
        }
        (number @ Value::Decimal(_), Type::Numeric) => number.coerce(&tables::Type::Numeric),
        (Value::Json(text), Type::Json) => Value::parse(&text, &tables::Type::Json),
        (value, _) => Ok(value),
    }
}

/// Refuses the text of a time that PostgreSQL's reader would round.
fn check_digits(text: &[u8]) -> Result<()> {
    let mut fractions = text.split(|byte| *byte == b'.').skip(1);
    let is_long = |part: &[u8]| {
        part.iter().take_while(|byte| byte.is_ascii_digit()).skip(6).any(|digit| *digit != b'0')
    };
    if !fractions.any(is_long) {
        return Ok(());
    }
    let message = "a time has nanoseconds, but PostgreSQL's formats hold only microseconds; \
        load the file with `meridian import`";
    Err(SqlState::DatetimeFieldOverflow.error(message))
}

/// The columns that get the fields of a row.
struct Destination {
    names: Vec<String>,
    types: Vec<Type>,
    /// Whether the table has GoogleSQL's timestamps. PostgreSQL's round by their definition.
    keeps_nanos: bool,
}

impl Destination {
    fn new(dialect: Dialect, table: &Table, columns: Option<&[Name]>) -> Result<Destination> {
        let columns =
            insert_columns(columns, table)?.into_iter().map(|position| &table.columns()[position]);
        let (names, types) =
            columns.map(|column| (column.name.clone(), Type::of_column(column))).unzip();
        Ok(Destination { names, types, keeps_nanos: dialect == Dialect::GoogleSql })
    }

    fn part<'r>(&self, rows: &'r [Row]) -> [NewRows<'r>; 1] {
        [NewRows { columns: self.names.clone(), rows: rows.iter().collect(), is_sorted: false }]
    }

    fn row(&self, fields: &Fields, is_binary: bool, context: &Context<'_>) -> Result<Row> {
        if let Some(name) = self.names.get(fields.len()) {
            return Err(malformed(format!("missing data for column \"{name}\"")));
        }
        if fields.len() > self.names.len() {
            return Err(malformed("extra data after last expected column"));
        }
        let mut row = Row::with_capacity(self.types.len());
        for (field, of) in fields.iter().zip(&self.types) {
            let read = |bytes| {
                if self.keeps_nanos && !is_binary && *of.element().unwrap_or(of) == Type::Timestamp
                {
                    check_digits(bytes)?;
                }
                for_googlesql(read_value(bytes, is_binary, of, context)?, of)
            };
            row.push(field.map_or(Ok(Value::Null), read)?);
        }
        Ok(row)
    }
}

fn suggest_parts(error: Error) -> Error {
    let hint =
        "SET spanner.autocommit_dml_mode = 'partitioned_non_atomic' lets COPY commit in parts.";
    if error.code() == Code::Limit { error.with_hint(hint) } else { error }
}

impl Connection {
    pub(super) async fn copy_in(
        &mut self,
        parsed: &Parsed,
        table: &Name,
        columns: Option<&[Name]>,
        options: &CopyOptions,
        call: &mut Call<'_>,
    ) -> Result<u64> {
        // Without a transaction of the connection, each part commits by itself.
        self.enter(Some("COPY FROM"), call.is_last && self.state.values().is_partitioned).await?;
        let (to, load) = self.destination(parsed, table, columns).await?;
        let load = load.at_port(self.state.clone(), call.timer.clone());
        check_named(options, &to.names)?;
        let is_binary = options.format == CopyFormat::Binary;
        call.client.send(Reply::CopyIn { is_binary, columns: to.names.len() });
        let (mut decoder, mut rows, mut count, mut bytes) =
            (Decoder::new(options, &to.names), Vec::new(), 0, 0);
        loop {
            let data = within(&call.timer, call.client.copied()).await?;
            bytes += data.as_ref().map_or(0, Vec::len);
            decoder.push(data.as_deref());
            while self
                .reading(|context| -> Result<bool> {
                    while rows.len() < PART_ROWS
                        && let Some(fields) = decoder.next()?
                    {
                        rows.push(to.row(fields, is_binary, context)?);
                    }
                    Ok(rows.len() == PART_ROWS
                        || !rows.is_empty() && (data.is_none() || bytes >= PART_BYTES))
                })
                .map_err(|error| {
                    error.within(format!(
                        "COPY {}, row {}",
                        table.text,
                        count + rows.len() as u64 + 1
                    ))
                })?
            {
                load.write(&mut self.session, &to.part(&rows)).await.map_err(suggest_parts)?;
                (count, bytes) = (count + rows.len() as u64, 0);
                rows.clear();
            }
            if data.is_none() {
                load.finish(&mut self.session).await?;
                if self.session.in_transaction() {
                    // Its rows are locked, so the snapshot that later queries keep can be this late.
                    let take = |txn: Transaction| async move { Ok(txn.txn.take_snapshot()?) };
                    self.session.change_within(call.timer.clone(), take).await?;
                }
                return Ok(count);
            }
        }
    }

    async fn destination(
        &mut self,
        parsed: &Parsed,
        name: &Name,
        columns: Option<&[Name]>,
    ) -> Result<(Destination, CopyLoad)> {
        let (attached, database) = (self.attached(parsed), self.session.database().clone());
        let catalog = match self.session.draft() {
            Some(draft) => draft,
            None => database.enter().await?.newest().await?,
        };
        let statement = crate::execute::dml::search::Statement {
            parsed: attached.as_ref().unwrap_or(parsed),
            catalog: &catalog,
            params: &NO_PARAMS,
        };
        let table = statement.find(name, Access::Insert(&[]))?;
        Ok((
            Destination::new(catalog.dialect, table, columns)?,
            CopyLoad::new(&self.session, &catalog, table),
        ))
    }

    /// The query for the columns of a table that `COPY … FROM` takes back.
    pub(super) async fn query_of_table(&mut self, parsed: &Parsed, name: &Name) -> Result<String> {
        let (attached, catalog) = (self.attached(parsed), self.session.catalog().await);
        let full = attached.as_ref().unwrap_or(parsed).table_name(&catalog, name)?;
        let other = || {
            SqlState::WrongObjectType
                .error(format!("\"{}\" is not a table", name.text))
                .with_hint("Try COPY (SELECT ...) TO.")
        };
        let table = catalog.find(&full).ok_or_else(other)?;
        let names = insert_columns(None, table)?
            .into_iter()
            .map(|position| quote_ident(&table.columns()[position].name));
        let from = quote_path(&language::postgres::texts::with_schema(table.name()));
        Ok(format!("SELECT {} FROM {from}", Vec::from_iter(names).join(", ")))
    }

    pub(super) async fn copy_out(
        &mut self,
        query: &str,
        options: &CopyOptions,
        call: &mut Call<'_>,
    ) -> Result<u64> {
        let query = self.parse(query, 0).map_err(Error::without_position)?;
        let described =
            self.prepare(query.clone(), Vec::new()).await.map_err(Error::without_position)?;
        let no_rows = || Error::unsupported("COPY query must have a RETURNING clause");
        check_named(
            options,
            &Vec::from_iter(
                described.columns.ok_or_else(no_rows)?.iter().map(|column| column.name.clone()),
            ),
        )?;
        let result = self
            .start(&query, &NO_PARAMS, call.is_last, &call.timer)
            .await
            .map_err(Error::without_position)?;
        let mut rows = Rows::of(result).ok_or_else(no_rows)?;
        let (columns, values, is_binary) =
            (rows.columns.clone(), self.state.values(), options.format == CopyFormat::Binary);
        call.client.send(Reply::CopyOut { is_binary, columns: columns.len() });
        let (mut line, mut scratch, mut count, formats) =
            (Vec::new(), String::new(), 0, Formats(vec![true]));
        if is_binary {
            line.extend([SIGNATURE, &[0; 8]].concat());
        } else if options.has_header {
            encode::line(
                &mut line,
                columns.iter().map(|column| (Some(column.name.clone()), false)),
                options,
            );
            call.client.send(Reply::CopyData(&std::mem::take(&mut line)));
        }
        while let Some(row) = self.next_row(&mut rows, call).await? {
            if is_binary {
                write_row(&mut line, &row, &columns, &formats, None, &mut scratch)?;
            } else {
                let shown = |(value, column): (&Value, &super::Column)| {
                    check_micros(value, &column.name)?;
                    let text = (!value.is_null()).then(|| {
                        text::show(
                            &Datum::from(value),
                            &column.data_type,
                            values.scope.zone.as_ref(),
                        )
                    });
                    Ok((text.transpose()?, is_named(&options.force_quote, &column.name)))
                };
                encode::line(
                    &mut line,
                    row.iter().zip(&*columns).map(shown).collect::<Result<Vec<_>>>()?.into_iter(),
                    options,
                );
            }
            call.client.send(Reply::CopyData(&line));
            line.clear();
            count += 1;
        }
        if is_binary {
            call.client.send(Reply::CopyData(&[&line[..], &[0xff; 2]].concat()));
        }
        call.client.send(Reply::CopyDone);
        Ok(count)
    }
}

//! Reads the rows of a Parquet file, one page of each column at a time.

use super::cells::Kind;
use super::int96;
use super::objects::{Object, Objects};
use super::rows::ReadError;
use super::source::Progress;
use chrono::{DateTime, NaiveTime, SecondsFormat, TimeDelta, Utc};
use parquet::basic::{ConvertedType, LogicalType, TimeUnit, Type as Physical};
use parquet::data_type::Decimal;
use parquet::file::metadata::ParquetMetaDataReader;
use parquet::file::reader::SerializedFileReader;
use parquet::file::serialized_reader::ReadOptionsBuilder;
use parquet::record::Field;
use parquet::record::reader::RowIter;
use parquet::schema::types::{SchemaDescriptor, Type as Schema, TypePtr};
use serde_json::Value as Json;
use sql::{Type, Value};
use std::fs::File;
use std::panic::{AssertUnwindSafe, catch_unwind};

pub struct ParquetRows {
    rows: RowIter<'static>,
    columns: Vec<TypePtr>,
    read: u64,
    total: u64,
    progress: Progress,
}

impl ParquetRows {
    /// Refuses a column of intervals, unless `map` skips it.
    pub fn open(file: File, map: &[(String, String)]) -> Result<(ParquetRows, Progress), String> {
        let progress = Progress::new(file.metadata().map_err(damaged)?.len());
        let footer =
            guarded(|| ParquetMetaDataReader::new().parse_and_finish(&file))?.map_err(damaged)?;
        let metadata = footer.file_metadata();
        let stored = SchemaDescriptor::new(int96::as_bytes(metadata.schema()).into());
        let options = ReadOptionsBuilder::new().with_parquet_schema(stored.into()).build();
        let reader =
            guarded(|| SerializedFileReader::new_with_options(file, options))?.map_err(damaged)?;
        let is_skipped =
            |column: &TypePtr| map.iter().any(|(from, to)| from == column.name() && to.is_empty());
        let mut columns = metadata.schema().get_fields().to_vec();
        columns.retain(|column| !(has_interval(column) && is_skipped(column)));
        if let Some(name) = columns.iter().find(|column| has_interval(column)).map(|of| of.name()) {
            return Err(format!(
                "column {name} has the type INTERVAL, which no table can store\nHint: skip it with --map '{name}='"
            ));
        }
        let schema =
            Schema::group_type_builder(metadata.schema().name()).with_fields(columns.clone());
        let schema = int96::as_bytes(&schema.build().map_err(damaged)?);
        let total = u64::try_from(metadata.num_rows()).unwrap_or(0);
        let rows =
            RowIter::from_file_into(Box::new(reader)).project(Some(schema)).map_err(damaged)?;
        Ok((ParquetRows { rows, columns, read: 0, total, progress: progress.clone() }, progress))
    }
}

impl Objects for ParquetRows {
    fn next(&mut self) -> Result<Option<Object>, ReadError> {
        let Some(row) = guarded(|| self.rows.next()).map_err(ReadError::File)? else {
            return Ok(None);
        };
        let row = row.map_err(|error| ReadError::File(damaged(error)))?;
        self.read += 1;
        let share = self.read as f64 / self.total.max(1) as f64;
        self.progress.set((share * self.progress.total as f64) as u64);
        let mut object = Object { line: self.read, ..Object::default() };
        let mut members = Vec::new();
        for ((name, field), schema) in row.into_columns().into_iter().zip(&self.columns) {
            let (kind, text) = cell(&field, schema);
            object.cells.push(kind, &text);
            members.push(format!("{}:{}", Json::from(&name[..]), as_json((kind, text))));
            object.names.push(name);
        }
        object.raw = format!("{{{}}}", members.join(","));
        Ok(Some(object))
    }

    fn declared(&self) -> Vec<(String, Type)> {
        self.columns.iter().map(|column| (column.name().to_owned(), type_of(column))).collect()
    }
}

/// The library panics on some damaged files, and on types that it does not know.
fn guarded<T>(read: impl FnOnce() -> T) -> Result<T, String> {
    catch_unwind(AssertUnwindSafe(read))
        .map_err(|_| damaged("the file is damaged, or a column has an unsupported type"))
}

fn damaged(error: impl std::fmt::Display) -> String {
    format!("cannot be read as Parquet: {error}")
}

fn has_interval(schema: &Schema) -> bool {
    match schema {
        Schema::GroupType { fields, .. } => fields.iter().any(|field| has_interval(field)),
        primitive => primitive.get_basic_info().converted_type() == ConvertedType::INTERVAL,
    }
}

/// The column type for a Parquet type.
fn type_of(schema: &Schema) -> Type {
    use ConvertedType as C;
    let info = schema.get_basic_info();
    if !schema.is_primitive() {
        let element = (info.converted_type() == C::LIST).then(|| type_of(element_of(schema)));
        return element.and_then(|of| of.as_element()).map_or(Type::Json, Type::Array);
    }
    match (info.logical_type_ref(), info.converted_type(), schema.get_physical_type()) {
        (Some(LogicalType::Uuid), ..) => Type::Uuid,
        (Some(LogicalType::Timestamp(_)), ..)
        | (_, C::TIMESTAMP_MILLIS | C::TIMESTAMP_MICROS, _)
        | (.., Physical::INT96) => Type::Timestamp,
        (Some(LogicalType::Time(_) | LogicalType::Unknown), ..)
        | (_, C::UTF8 | C::ENUM | C::TIME_MILLIS | C::TIME_MICROS, _) => Type::String(None),
        (_, C::JSON, _) => Type::Json,
        (_, C::DATE, _) => Type::Date,
        (_, C::DECIMAL | C::UINT_64, _) => Type::Numeric,
        (Some(LogicalType::Float16), ..) | (.., Physical::FLOAT) => Type::Float32,
        (.., Physical::DOUBLE) => Type::Float64,
        (.., Physical::BOOLEAN) => Type::Bool,
        (.., Physical::INT32 | Physical::INT64) => Type::Int64,
        (.., Physical::BYTE_ARRAY | Physical::FIXED_LEN_BYTE_ARRAY) => Type::Bytes(None),
    }
}

/// The type of a list's elements. Old files leave out the middle one of its three levels.
fn element_of(list: &Schema) -> &Schema {
    only_child(only_child(list))
}

fn only_child(schema: &Schema) -> &Schema {
    match schema {
        Schema::GroupType { fields, .. } if fields.len() == 1 => &fields[0],
        _ => schema,
    }
}

fn child(schema: &Schema, index: usize) -> &Schema {
    match schema {
        Schema::GroupType { fields, .. } => fields.get(index).map_or(schema, |field| field),
        Schema::PrimitiveType { .. } => schema,
    }
}

fn cell(field: &Field, schema: &Schema) -> (Kind, String) {
    let info = schema.get_basic_info();
    match (field, info.logical_type_ref()) {
        (Field::Null, _) => (Kind::Null, String::new()),
        (Field::Long(count), Some(LogicalType::Timestamp(of))) => timestamp(*count, of.unit),
        (Field::TimestampMillis(count), _) => timestamp(*count, TimeUnit::MILLIS),
        (Field::TimestampMicros(count), _) => timestamp(*count, TimeUnit::MICROS),
        (Field::Long(count), Some(LogicalType::Time(of))) => time(*count, of.unit),
        (Field::TimeMillis(count), _) => time(i64::from(*count), TimeUnit::MILLIS),
        (Field::TimeMicros(count), _) => time(*count, TimeUnit::MICROS),
        (Field::Date(days), _) => {
            let midnight = DateTime::from_timestamp(i64::from(*days) * 86_400, 0);
            (Kind::Text, midnight.map_or(OUT_OF_RANGE.into(), |at| at.date_naive().to_string()))
        }
        // A word `NaN` would count as a missing value, as it does in JSON.
        (Field::Float16(number), _) if number.is_nan() => (Kind::Decimal, "NaN".into()),
        (Field::Float(number), _) if number.is_nan() => (Kind::Decimal, "NaN".into()),
        (Field::Double(number), _) if number.is_nan() => (Kind::Decimal, "NaN".into()),
        (Field::Float16(number), _) => (Kind::Word, format!("{:?}", number.to_f32())),
        (Field::Float(number), _) => (Kind::Word, format!("{number:?}")),
        (Field::Double(number), _) => (Kind::Word, format!("{number:?}")),
        (Field::Decimal(number), _) => (Kind::Decimal, decimal(number, field)),
        (Field::Str(text), _) if info.converted_type() == ConvertedType::JSON => {
            (Kind::Nested, text.clone())
        }
        (Field::Str(text), _) => (Kind::Text, text.clone()),
        (Field::Bytes(bytes), _) if int96::is_int96(schema) => instant(int96::time(bytes.data())),
        (Field::Bytes(bytes), logical) => match (bytes.data().try_into(), logical) {
            (Ok(id), Some(LogicalType::Uuid)) => (Kind::Text, Value::Uuid(id).to_string()),
            _ => (Kind::Bytes, Value::Bytes(bytes.data().to_vec()).to_string()),
        },
        (Field::ListInternal(list), _) => (Kind::Nested, list_text(list.elements(), schema)),
        (Field::Group(row), _) => {
            let fields = row.get_column_iter().enumerate();
            object(fields.map(|(at, (name, field))| (name.clone(), cell(field, child(schema, at)))))
        }
        (Field::MapInternal(map), _) => {
            let part = |field: &Field, at: usize| cell(field, child(only_child(schema), at));
            object(map.entries().iter().map(|(key, value)| (part(key, 0).1, part(value, 1))))
        }
        _ => (Kind::Word, field.to_string()),
    }
}

fn list_text(elements: &[Field], list: &Schema) -> String {
    let schema = element_of(list);
    let element = |field: &Field| match cell(field, schema) {
        // An array of documents has each one as its text, so that a JSON null is not NULL.
        (Kind::Nested, text) if schema.is_primitive() => as_json((Kind::Text, text)),
        other => as_json(other),
    };
    format!("[{}]", elements.iter().map(element).collect::<Vec<String>>().join(","))
}

fn object(members: impl Iterator<Item = (String, (Kind, String))>) -> (Kind, String) {
    let members = members.map(|(name, cell)| format!("{}:{}", Json::from(name), as_json(cell)));
    (Kind::Nested, format!("{{{}}}", members.collect::<Vec<String>>().join(",")))
}

fn as_json((kind, text): (Kind, String)) -> String {
    match kind {
        Kind::Null => "null".into(),
        Kind::Word | Kind::Decimal if !matches!(&text[..], "NaN" | "inf" | "-inf") => text,
        Kind::Nested => text,
        _ => Json::from(text).to_string(),
    }
}

/// Spells a decimal without the zeros at its end, which NUMERIC may have no room for.
fn decimal(number: &Decimal, field: &Field) -> String {
    let text = field.to_string();
    let text = if number.scale() > 0 { text.trim_end_matches('0') } else { &text };
    text.trim_end_matches('.').to_owned()
}

/// The text of a time that has no date. No DATE or TIMESTAMP column accepts it.
const OUT_OF_RANGE: &str = "a time out of range";

fn duration(count: i64, unit: TimeUnit) -> Option<TimeDelta> {
    match unit {
        TimeUnit::MILLIS => TimeDelta::try_milliseconds(count),
        TimeUnit::MICROS => Some(TimeDelta::microseconds(count)),
        TimeUnit::NANOS => Some(TimeDelta::nanoseconds(count)),
    }
}

fn timestamp(count: i64, unit: TimeUnit) -> (Kind, String) {
    instant(duration(count, unit).and_then(|age| DateTime::UNIX_EPOCH.checked_add_signed(age)))
}

fn instant(at: Option<DateTime<Utc>>) -> (Kind, String) {
    let text = at.map(|at| at.to_rfc3339_opts(SecondsFormat::AutoSi, true));
    (Kind::Text, text.unwrap_or_else(|| OUT_OF_RANGE.into()))
}

fn time(count: i64, unit: TimeUnit) -> (Kind, String) {
    let text = duration(count, unit).map(|age| {
        if age == TimeDelta::days(1) {
            "24:00:00".into()
        } else {
            (NaiveTime::MIN + age).to_string()
        }
    });
    (Kind::Text, text.unwrap_or_else(|| OUT_OF_RANGE.into()))
}

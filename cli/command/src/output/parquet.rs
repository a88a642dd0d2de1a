//! Writes results as a Parquet file, one row group at a time.

use super::Heading;
use parquet::basic::{Compression, LogicalType, Repetition, TimeUnit, Type as Physical};
use parquet::column::writer::ColumnWriter;
use parquet::data_type::{ByteArray, FixedLenByteArray};
use parquet::errors::Result;
use parquet::file::properties::WriterProperties;
use parquet::file::writer::SerializedFileWriter;
use parquet::schema::types::Type as Schema;
use sql::{Row, Type, Value};
use std::io::{self, Write};
use std::sync::Arc;

/// A row group ends when its values take this much memory.
const GROUP_BYTES: usize = 16 << 20;

/// NUMERIC has this many digits, and this many of them after the point.
const NUMERIC_DIGITS: (i32, i32) = (38, 9);

pub struct Parquet {
    /// Writes to memory, which is emptied after each row group.
    file: SerializedFileWriter<Vec<u8>>,
    columns: Vec<Column>,
    bytes: usize,
    /// The timestamps that have lost nanoseconds, which 64 bits hold only until the year 2262.
    cut: usize,
}

/// The values of one column in the current row group.
#[derive(Default)]
struct Column {
    is_array: bool,
    /// The values that are not NULL. For an array, its elements.
    values: Vec<Value>,
    /// For each value, NULL and empty array: how many levels of the column's type are present.
    definitions: Vec<i16>,
    /// For the same: 0 starts a row, and 1 continues its array.
    repetitions: Vec<i16>,
}

impl Parquet {
    pub fn new(headings: &[Heading]) -> io::Result<Parquet> {
        let fields = headings.iter().map(|of| field(&of.name, of.data_type).map(Arc::new));
        let schema =
            Schema::group_type_builder("schema").with_fields(fields.collect::<Result<_>>()?);
        let properties = WriterProperties::builder().set_compression(Compression::SNAPPY).build();
        let file =
            SerializedFileWriter::new(Vec::new(), schema.build()?.into(), properties.into())?;
        let column = |of: &Heading| Column { is_array: is_list(of.data_type), ..Column::default() };
        Ok(Parquet { file, columns: headings.iter().map(column).collect(), bytes: 0, cut: 0 })
    }

    pub fn row(&mut self, out: &mut dyn Write, row: Row) -> io::Result<()> {
        for (column, mut value) in self.columns.iter_mut().zip(row) {
            self.cut += with_nanos(&value);
            value.cut_to_micros();
            self.bytes += size(&value);
            column.add(value);
        }
        if self.bytes >= GROUP_BYTES { self.write_group(out) } else { Ok(()) }
    }

    pub fn end(mut self, out: &mut dyn Write) -> io::Result<()> {
        if self.bytes > 0 {
            self.write_group(out)?;
        }
        if self.cut > 0 {
            eprintln!(
                "meridian: note: Parquet has microseconds, so timestamps lose their last digits: {}",
                self.cut
            );
        }
        out.write_all(&self.file.into_inner()?)
    }

    fn write_group(&mut self, out: &mut dyn Write) -> io::Result<()> {
        let mut group = self.file.next_row_group()?;
        for column in &mut self.columns {
            let Some(mut writer) = group.next_column()? else { break };
            column.write(writer.untyped())?;
            writer.close()?;
            *column = Column { is_array: column.is_array, ..Column::default() };
        }
        group.close()?;
        self.bytes = 0;
        out.write_all(&std::mem::take(self.file.inner_mut()))
    }
}

/// Whether a type is written as a list. A STRUCT, and an array of them, is written as JSON.
fn is_list(data_type: Type) -> bool {
    matches!(data_type, Type::Array(element) if Type::from(element) != Type::Struct)
}

fn field(name: &str, data_type: Type) -> Result<Schema> {
    let (physical, logical) = match data_type {
        Type::Array(element) if is_list(data_type) => {
            let list = Schema::group_type_builder("list")
                .with_repetition(Repetition::REPEATED)
                .with_fields(vec![field("element", element.into())?.into()]);
            return Schema::group_type_builder(name)
                .with_repetition(Repetition::OPTIONAL)
                .with_logical_type(Some(LogicalType::List))
                .with_fields(vec![list.build()?.into()])
                .build();
        }
        Type::Bool => (Physical::BOOLEAN, None),
        Type::Int64 => (Physical::INT64, None),
        Type::Float32 => (Physical::FLOAT, None),
        Type::Float64 => (Physical::DOUBLE, None),
        Type::Date => (Physical::INT32, Some(LogicalType::Date)),
        Type::Timestamp => (Physical::INT64, Some(LogicalType::timestamp(true, TimeUnit::MICROS))),
        Type::String(_) | Type::Interval | Type::Decimal | Type::Time => {
            (Physical::BYTE_ARRAY, Some(LogicalType::String))
        }
        Type::Bytes(_) | Type::TokenList => (Physical::BYTE_ARRAY, None),
        Type::Json | Type::Struct | Type::Array(_) => {
            (Physical::BYTE_ARRAY, Some(LogicalType::Json))
        }
        Type::Uuid => (Physical::FIXED_LEN_BYTE_ARRAY, Some(LogicalType::Uuid)),
        Type::Numeric => {
            let decimal = LogicalType::decimal(NUMERIC_DIGITS.1, NUMERIC_DIGITS.0);
            (Physical::FIXED_LEN_BYTE_ARRAY, Some(decimal))
        }
    };
    let mut field = Schema::primitive_type_builder(name, physical).with_logical_type(logical);
    if physical == Physical::FIXED_LEN_BYTE_ARRAY {
        field = field.with_length(16);
    }
    if data_type == Type::Numeric {
        field = field.with_precision(NUMERIC_DIGITS.0).with_scale(NUMERIC_DIGITS.1);
    }
    field.build()
}

fn with_nanos(value: &Value) -> usize {
    match value {
        Value::Timestamp(at) => usize::from(at.nanos != 0),
        Value::Array(elements) => elements.iter().map(with_nanos).sum(),
        _ => 0,
    }
}

fn size(value: &Value) -> usize {
    size_of::<Value>()
        + match value {
            Value::String(text) | Value::Json(text) => text.len(),
            Value::Bytes(bytes) => bytes.len(),
            Value::Array(elements) => elements.iter().map(size).sum(),
            Value::Struct(of) => of.values.iter().map(size).sum(),
            _ => 0,
        }
}

impl Column {
    fn add(&mut self, value: Value) {
        match value {
            Value::Array(elements) if self.is_array && elements.is_empty() => {
                self.push(Value::Null, 1, 0)
            }
            Value::Array(elements) if self.is_array => {
                for (index, element) in elements.into_iter().enumerate() {
                    self.push(element, 2, i16::from(index > 0));
                }
            }
            value => self.push(value, 0, 0),
        }
    }

    /// `above` is the number of levels above the value.
    fn push(&mut self, value: Value, above: i16, repetition: i16) {
        self.definitions.push(above + i16::from(!value.is_null()));
        self.repetitions.push(repetition);
        self.values.extend(Some(value).filter(|value| !value.is_null()));
    }

    fn write(&self, writer: &mut ColumnWriter<'_>) -> io::Result<()> {
        macro_rules! write_as {
            ($writer:ident, $($value:pat => $converted:expr),+) => {{
                let converted = self.values.iter().map(|value| match value {
                    $($value => Ok($converted),)+
                    #[allow(unreachable_patterns, reason = "bytes can hold every value")]
                    other => Err(io::Error::other(format!("Parquet cannot hold the value {other}"))),
                });
                let values = converted.collect::<io::Result<Vec<_>>>()?;
                let repetitions = self.is_array.then_some(&self.repetitions[..]);
                $writer.write_batch(&values, Some(&self.definitions), repetitions)?;
            }};
        }
        match writer {
            ColumnWriter::BoolColumnWriter(to) => write_as!(to, Value::Bool(truth) => *truth),
            ColumnWriter::Int32ColumnWriter(to) => write_as!(to, Value::Date(days) => *days),
            ColumnWriter::Int64ColumnWriter(to) => {
                write_as!(to, Value::Int64(number) => *number, Value::Timestamp(at) => at.micros);
            }
            ColumnWriter::FloatColumnWriter(to) => write_as!(to, Value::Float32(number) => *number),
            ColumnWriter::DoubleColumnWriter(to) => {
                write_as!(to, Value::Float64(number) => *number)
            }
            ColumnWriter::ByteArrayColumnWriter(to) => write_as!(to,
                Value::Bytes(bytes) => ByteArray::from(bytes.clone()),
                other => ByteArray::from(other.to_string().into_bytes())
            ),
            ColumnWriter::FixedLenByteArrayColumnWriter(to) => write_as!(to,
                Value::Uuid(id) => FixedLenByteArray::from(id.to_vec()),
                Value::Numeric(units) => FixedLenByteArray::from(units.to_be_bytes().to_vec())
            ),
            ColumnWriter::Int96ColumnWriter(_) => unreachable!("no field has this type"),
        }
        Ok(())
    }
}

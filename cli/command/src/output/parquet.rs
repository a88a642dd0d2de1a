//! Writes results as a Parquet file, one row group at a time.

use super::Heading;
use parquet::basic::{Compression, LogicalType, Repetition, TimeUnit, Type as Physical};
use parquet::column::writer::ColumnWriter;
use parquet::data_type::{ByteArray, FixedLenByteArray};
use parquet::errors::Result;
use parquet::file::properties::WriterProperties;
use parquet::file::writer::SerializedFileWriter;
use parquet::schema::types::Type as Schema;
use sql::{Row, Timestamp, Type, Value};
use std::io::{self, Write};
use std::sync::Arc;

/// A row group ends when its values take this much memory.
const GROUP_BYTES: usize = 16 << 20;

/// NUMERIC has this many digits, and this many of them after the point.
const NUMERIC_DIGITS: (i32, i32) = (38, 9);

pub struct Parquet {
    /// Writes to memory, which is emptied after each row group. The first group begins it, because
    /// its values decide the units of timestamps.
    file: Option<SerializedFileWriter<Vec<u8>>>,
    columns: Vec<Column>,
    bytes: usize,
}

/// The values of one column in the current row group.
struct Column {
    heading: Heading,
    /// Whether timestamps count nanoseconds, which 64 bits hold only from 1677 to 2262.
    has_nanos: bool,
    /// The values that are not NULL. For an array, its elements.
    values: Vec<Value>,
    /// For each value, NULL and empty array: how many levels of the column's type are present.
    definitions: Vec<i16>,
    /// For the same: 0 starts a row, and 1 continues its array.
    repetitions: Vec<i16>,
}

impl Parquet {
    pub fn new(headings: &[Heading]) -> Parquet {
        let column = |heading: &Heading| Column {
            heading: heading.clone(),
            has_nanos: false,
            values: Vec::new(),
            definitions: Vec::new(),
            repetitions: Vec::new(),
        };
        Parquet { file: None, columns: headings.iter().map(column).collect(), bytes: 0 }
    }

    pub fn row(&mut self, out: &mut dyn Write, row: Row) -> io::Result<()> {
        for (column, value) in self.columns.iter_mut().zip(row) {
            self.bytes += size(&value);
            column.add(value);
        }
        if self.bytes >= GROUP_BYTES {
            self.file = Some(self.write_group(out)?);
        }
        Ok(())
    }

    pub fn end(mut self, out: &mut dyn Write) -> io::Result<()> {
        let file = self.write_group(out)?;
        out.write_all(&file.into_inner()?)
    }

    fn begin(&mut self) -> Result<SerializedFileWriter<Vec<u8>>> {
        let fields = self.columns.iter_mut().map(|column| {
            let mut times = column.values.iter().filter_map(Value::timestamp);
            column.has_nanos = times.any(|at| at.nanos != 0);
            let unit = if column.has_nanos { TimeUnit::NANOS } else { TimeUnit::MICROS };
            field(&column.heading.name, column.heading.data_type, unit).map(Arc::new)
        });
        let schema =
            Schema::group_type_builder("schema").with_fields(fields.collect::<Result<_>>()?);
        let properties = WriterProperties::builder().set_compression(Compression::SNAPPY).build();
        SerializedFileWriter::new(Vec::new(), schema.build()?.into(), properties.into())
    }

    /// Writes the rows that wait, and returns the file for further ones.
    fn write_group(&mut self, out: &mut dyn Write) -> io::Result<SerializedFileWriter<Vec<u8>>> {
        let mut file = self.file.take().map_or_else(|| self.begin(), Ok)?;
        if std::mem::take(&mut self.bytes) > 0 {
            let mut group = file.next_row_group()?;
            for column in &mut self.columns {
                let Some(mut writer) = group.next_column()? else { break };
                column.write(writer.untyped())?;
                writer.close()?;
                (column.values, column.definitions, column.repetitions) = Default::default();
            }
            group.close()?;
            out.write_all(&std::mem::take(file.inner_mut()))?;
        }
        Ok(file)
    }
}

/// Whether a type is written as a list. A STRUCT, and an array of them, is written as JSON.
fn is_list(data_type: Type) -> bool {
    matches!(data_type, Type::Array(element) if Type::from(element) != Type::Struct)
}

fn field(name: &str, data_type: Type, unit: TimeUnit) -> Result<Schema> {
    let (physical, logical) = match data_type {
        Type::Array(element) if is_list(data_type) => {
            let list = Schema::group_type_builder("list")
                .with_repetition(Repetition::REPEATED)
                .with_fields(vec![field("element", element.into(), unit)?.into()]);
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
        Type::Timestamp => (Physical::INT64, Some(LogicalType::timestamp(true, unit))),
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
            Value::Array(elements) if is_list(self.heading.data_type) && elements.is_empty() => {
                self.push(Value::Null, 1, 0)
            }
            Value::Array(elements) if is_list(self.heading.data_type) => {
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

    /// A timestamp in the column's unit.
    fn count(&self, at: Timestamp) -> io::Result<i64> {
        let (count, reason) = if self.has_nanos {
            let nanos = i128::from(at.micros) * 1_000 + i128::from(at.nanos);
            (
                i64::try_from(nanos).ok(),
                "has nanoseconds, which Parquet holds only from 1677 to 2262",
            )
        } else {
            let micros = (at.nanos == 0).then_some(at.micros);
            (micros, "began without nanoseconds, and Parquet cannot change its unit")
        };
        count.ok_or_else(|| {
            io::Error::other(format!(
                "cannot write {}: column `{}` {reason}\nHint: cast the column to text, or cut its \
                 values to microseconds",
                Value::Timestamp(at),
                self.heading.name
            ))
        })
    }

    fn write(&self, writer: &mut ColumnWriter<'_>) -> io::Result<()> {
        macro_rules! write_as {
            ($writer:ident, $($value:pat => $converted:expr),+) => {{
                let converted = self.values.iter().map(|value| match value {
                    $($value => $converted,)+
                    #[allow(unreachable_patterns, reason = "bytes can hold every value")]
                    other => Err(io::Error::other(format!("Parquet cannot hold the value {other}"))),
                });
                let values = converted.collect::<io::Result<Vec<_>>>()?;
                let repetitions = is_list(self.heading.data_type).then_some(&self.repetitions[..]);
                $writer.write_batch(&values, Some(&self.definitions), repetitions)?;
            }};
        }
        match writer {
            ColumnWriter::BoolColumnWriter(to) => write_as!(to, Value::Bool(truth) => Ok(*truth)),
            ColumnWriter::Int32ColumnWriter(to) => write_as!(to, Value::Date(days) => Ok(*days)),
            ColumnWriter::Int64ColumnWriter(to) => {
                write_as!(to, Value::Int64(number) => Ok(*number), Value::Timestamp(at) => self.count(*at));
            }
            ColumnWriter::FloatColumnWriter(to) => {
                write_as!(to, Value::Float32(number) => Ok(*number))
            }
            ColumnWriter::DoubleColumnWriter(to) => {
                write_as!(to, Value::Float64(number) => Ok(*number))
            }
            ColumnWriter::ByteArrayColumnWriter(to) => write_as!(to,
                Value::Bytes(bytes) => Ok(ByteArray::from(bytes.clone())),
                other => Ok(ByteArray::from(other.to_string().into_bytes()))
            ),
            ColumnWriter::FixedLenByteArrayColumnWriter(to) => write_as!(to,
                Value::Uuid(id) => Ok(FixedLenByteArray::from(id.to_vec())),
                Value::Numeric(units) => Ok(FixedLenByteArray::from(units.to_be_bytes().to_vec()))
            ),
            ColumnWriter::Int96ColumnWriter(_) => unreachable!("no field has this type"),
        }
        Ok(())
    }
}

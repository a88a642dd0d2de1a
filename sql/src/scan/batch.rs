//! Converts stored rows to Arrow record batches, and decodes only the requested columns.

use super::Result;
use super::convert::{NUMERIC, arrow_type};
use crate::query::stored::refuse_pending;
use datafusion::arrow::array::{
    ArrayRef, BinaryBuilder, BooleanBuilder, Date32Builder, Decimal128Builder,
    FixedSizeBinaryBuilder, Float32Builder, Float64Builder, Int64Builder, LargeStringBuilder,
    ListArray, NullArray, RecordBatch, RecordBatchOptions, StringBuilder,
    TimestampMicrosecondBuilder,
};
use datafusion::arrow::buffer::{NullBuffer, OffsetBuffer};
use datafusion::arrow::datatypes::{DataType, Field, Schema, SchemaRef};
use std::sync::Arc;
use tables::Error;
use tables::catalog::{Column, Path, Table};
use tables::encoding::key::{decode_part_as, plain_bytes};
use tables::encoding::row::{Cell, Cells};
use tables::read::AccessPath;
use tables::{Type, Value};

/// The Arrow schema of a table.
pub fn schema_of(table: &Table) -> SchemaRef {
    schema_of_columns(table.columns())
}

/// The Arrow schema for a list of columns. Names are in lower case, like unquoted names in queries.
pub fn schema_of_columns(columns: &[Column]) -> SchemaRef {
    let field = |c: &Column| {
        let has_null = c.filling || !c.has_no_null();
        Field::new(name_in_queries(c), arrow_type(&c.data_type), has_null)
    };
    Arc::new(Schema::new(columns.iter().map(field).collect::<Vec<Field>>()))
}

/// The name that queries use for a column. A column that is still being filled gets a name that
/// starts with `$`, so that queries cannot refer to it.
pub fn name_in_queries(column: &Column) -> String {
    if column.filling { format!("${}", column.id) } else { column.name.to_lowercase() }
}

fn finish(schema: SchemaRef, columns: Vec<ArrayRef>, rows: usize) -> Result<RecordBatch> {
    let options = RecordBatchOptions::new().with_row_count(Some(rows));
    RecordBatch::try_new_with_options(schema, columns, &options)
        .map_err(|error| Error::internal(format!("a row does not match its schema: {error}")))
}

/// The columns that a scan returns, and where they are stored.
#[derive(Debug)]
pub struct Projection {
    table: Arc<Table>,
    way: AccessPath,
    schema: SchemaRef,
    /// The columns stored only in the key, as pairs of key index and output index.
    key: Vec<(usize, usize)>,
    /// Columns that the stored value can contain, sorted by id.
    packed: Vec<Packed>,
    types: Vec<Type>,
}

/// A column that can appear in the stored value of a row or an index entry.
#[derive(Clone, Debug)]
struct Packed {
    id: u32,
    /// The index in the output.
    output: usize,
    /// The index in the key, if the key contains the column. The column is read from the key if the
    /// row's stored value does not contain it.
    key: Option<usize>,
    /// The value to use if the column is in neither the key nor the stored value.
    missing: Value,
}

impl Projection {
    /// Selects these columns of the table, in this order. `schema` is their Arrow schema. The rows
    /// are those of the table, or [entries](AccessPath::Entries) of an index.
    pub fn new(
        table: Arc<Table>,
        way: AccessPath,
        columns: &[usize],
        schema: SchemaRef,
    ) -> Projection {
        let mut key = Vec::new();
        let mut packed = Vec::new();
        let path = match way {
            AccessPath::Entries(index) => table.indexes()[index].path(),
            AccessPath::Table | AccessPath::Rows(_) => table.path(),
        };
        for (output, column) in columns.iter().enumerate() {
            let id = table.columns()[*column].id;
            let position = path.places()[*column];
            match position {
                Some(position) if !path.packed().contains(column) => key.push((position, output)),
                key => {
                    let missing = path.missing(*column).clone();
                    packed.push(Packed { id, output, key, missing });
                }
            }
        }
        packed.sort_unstable_by_key(|column| (column.id, column.output));
        let types = columns.iter().map(|column| table.columns()[*column].data_type).collect();
        Projection { table, way, schema, key, packed, types }
    }

    /// Returns the table.
    pub fn table(&self) -> &Table {
        &self.table
    }

    /// Returns how the scan reads the rows: from the table, from an index, or through an index.
    pub fn way(&self) -> AccessPath {
        self.way
    }

    /// The layout of the rows passed to [`batch`](Self::batch): that of the primary key or of an
    /// index.
    fn path(&self) -> &Path {
        match self.way {
            AccessPath::Entries(index) => self.table.indexes()[index].path(),
            AccessPath::Table | AccessPath::Rows(_) => self.table.path(),
        }
    }

    /// Returns the schema of the batches.
    pub fn schema(&self) -> &SchemaRef {
        &self.schema
    }

    /// Converts rows to a batch. Skips rows of other tables.
    ///
    /// # Errors
    /// `Internal` if a row is damaged, `Unsupported` if a value is this transaction's commit
    /// timestamp, which is not known yet.
    pub fn batch<'r>(
        &self,
        rows: impl ExactSizeIterator<Item = (&'r [u8], &'r [u8])>,
    ) -> Result<RecordBatch> {
        let mut builders: Vec<Builder> =
            self.types.iter().map(|t| Builder::new(t, rows.len())).collect();
        let layout = self.path().layout();
        let mut parts = Vec::with_capacity(layout.parts());
        let mut count = 0;
        for (key, value) in rows {
            if layout.split(key, &mut parts).is_none() {
                continue; // a row of an interleaved table
            }
            count += 1;
            for (index, output) in &self.key {
                builders[*output].append_part(parts[*index], &self.types[*output])?;
            }
            self.append_packed(value, &parts, &mut builders)?;
        }
        let columns = builders.into_iter().map(Builder::finish).collect();
        finish(self.schema.clone(), columns, count)
    }

    fn append_packed(&self, row: &[u8], parts: &[&[u8]], builders: &mut [Builder]) -> Result<()> {
        if self.packed.is_empty() {
            return Ok(());
        }
        let append_missing = |column: &Packed, builders: &mut [Builder]| match column.key {
            Some(index) => {
                builders[column.output].append_part(parts[index], &self.types[column.output])
            }
            None => builders[column.output].append_value(&column.missing),
        };
        let mut expected = self.packed.iter().peekable();
        let mut cells = Cells::new(row)?;
        while expected.peek().is_some()
            && let Some(id) = cells.read_id()?
        {
            while let Some(column) = expected.next_if(|column| column.id < id) {
                append_missing(column, builders)?;
            }
            match expected.next_if(|column| column.id == id) {
                Some(column) => builders[column.output].append(cells.read_value()?)?,
                None => cells.skip_value()?,
            }
        }
        expected.try_for_each(|column| append_missing(column, builders))
    }
}

/// Builds an Arrow array for a column.
enum Builder {
    Bool(BooleanBuilder),
    Int64(Int64Builder),
    Float64(Float64Builder),
    Float32(Float32Builder),
    Numeric(Decimal128Builder),
    String(StringBuilder),
    Json(LargeStringBuilder),
    Bytes(BinaryBuilder),
    Uuid(FixedSizeBinaryBuilder),
    Date(Date32Builder),
    Timestamp(TimestampMicrosecondBuilder),
    Array {
        elements: Box<Builder>,
        data_type: DataType,
        lengths: Vec<usize>,
        valid: Vec<bool>,
    },
    /// The number of NULLs. No column has the type STRUCT, so this builder gets only NULLs.
    Struct(usize),
}

impl Builder {
    fn new(data_type: &Type, rows: usize) -> Builder {
        match data_type {
            Type::Bool => Builder::Bool(BooleanBuilder::with_capacity(rows)),
            Type::Int64 => Builder::Int64(Int64Builder::with_capacity(rows)),
            Type::Float64 => Builder::Float64(Float64Builder::with_capacity(rows)),
            Type::Float32 => Builder::Float32(Float32Builder::with_capacity(rows)),
            Type::Numeric => {
                Builder::Numeric(Decimal128Builder::with_capacity(rows).with_data_type(NUMERIC))
            }
            Type::String(_) | Type::Interval | Type::Decimal | Type::Time => {
                Builder::String(StringBuilder::with_capacity(rows, rows * 16))
            }
            Type::Json => Builder::Json(LargeStringBuilder::with_capacity(rows, rows * 16)),
            Type::Bytes(_) | Type::TokenList => {
                Builder::Bytes(BinaryBuilder::with_capacity(rows, rows * 16))
            }
            Type::Uuid => Builder::Uuid(FixedSizeBinaryBuilder::with_capacity(rows, 16)),
            Type::Date => Builder::Date(Date32Builder::with_capacity(rows)),
            Type::Timestamp => Builder::Timestamp(
                TimestampMicrosecondBuilder::with_capacity(rows).with_timezone("UTC"),
            ),
            Type::Array(element) => Builder::Array {
                elements: Box::new(Builder::new(&Type::from(*element), rows)),
                data_type: arrow_type(&Type::from(*element)),
                lengths: Vec::with_capacity(rows),
                valid: Vec::with_capacity(rows),
            },
            Type::Struct => Builder::Struct(0),
        }
    }

    fn append(&mut self, cell: Cell<'_>) -> Result<()> {
        match (self, cell) {
            (builder, Cell::Null) => builder.append_null(),
            (Builder::Bool(builder), Cell::Bool(value)) => builder.append_value(value),
            (Builder::Int64(builder), Cell::Int64(value)) => builder.append_value(value),
            // Arrow sorts a NaN by its sign, which has no meaning here.
            (Builder::Float64(builder), Cell::Float64(value)) => {
                builder.append_value(if value.is_nan() { f64::NAN } else { value });
            }
            (Builder::Float32(builder), Cell::Float32(value)) => {
                builder.append_value(if value.is_nan() { f32::NAN } else { value });
            }
            (Builder::Numeric(builder), Cell::Numeric(units)) => builder.append_value(units),
            (Builder::String(builder), Cell::String(text)) => builder.append_value(text),
            (Builder::String(builder), Cell::Interval(_) | Cell::Decimal(_) | Cell::Time(_)) => {
                builder.append_value(cell.to_value().to_string())
            }
            (Builder::Json(builder), Cell::Json(text)) => builder.append_value(text),
            (Builder::Bytes(builder), Cell::Bytes(bytes)) => builder.append_value(bytes),
            // The value was stored before the column changed between STRING and BYTES, or is part
            // of a key: `append_part` passes STRING on as bytes.
            (Builder::Bytes(builder), Cell::String(text)) => builder.append_value(text),
            (Builder::String(builder), Cell::Bytes(bytes)) => match std::str::from_utf8(bytes) {
                Ok(text) => builder.append_value(text),
                Err(_) => return Err(Error::type_error("a value is not a valid STRING")),
            },
            (Builder::Uuid(builder), Cell::Uuid(bytes)) => {
                builder.append_value(bytes).map_err(|_| wrong_type())?;
            }
            (Builder::Date(builder), Cell::Date(days)) => builder.append_value(days),
            (Builder::Timestamp(builder), Cell::Timestamp(micros)) => {
                refuse_pending(&Value::from_micros(micros))?;
                builder.append_value(micros);
            }
            (Builder::Array { elements, lengths, valid, .. }, Cell::Array(cells)) => {
                let cells = cells.iter();
                lengths.push(cells.len());
                valid.push(true);
                for cell in cells {
                    elements.append(cell)?;
                }
            }
            _ => return Err(wrong_type()),
        }
        Ok(())
    }

    /// Appends the value of a key part.
    fn append_part(&mut self, part: &[u8], data_type: &Type) -> Result<()> {
        if *data_type != Type::Decimal
            && let Some(bytes) = plain_bytes(part)
        {
            return self.append(Cell::Bytes(bytes));
        }
        let value = decode_part_as(part, data_type)
            .ok_or_else(|| Error::internal("a key is damaged: it cannot be decoded"))?;
        self.append_value(&value)
    }

    /// Appends a value of the builder's type, or NULL.
    ///
    /// # Errors
    /// `Internal` if the value has another type.
    fn append_value(&mut self, value: &Value) -> Result<()> {
        self.append(match value {
            Value::Null => Cell::Null,
            Value::Bool(value) => Cell::Bool(*value),
            Value::Int64(value) => Cell::Int64(*value),
            Value::Float64(value) => Cell::Float64(*value),
            Value::Float32(value) => Cell::Float32(*value),
            Value::Numeric(units) => Cell::Numeric(*units),
            Value::String(text) => Cell::String(text),
            Value::Json(text) => Cell::Json(text),
            Value::Bytes(bytes) => Cell::Bytes(bytes),
            Value::Uuid(bytes) => Cell::Uuid(*bytes),
            Value::Date(days) => Cell::Date(*days),
            Value::Timestamp(at) => Cell::Timestamp(at.micros),
            Value::Interval(_) | Value::Decimal(_) | Value::Time(_) => {
                return self.append(Cell::String(&value.to_string()));
            }
            Value::Array(values) => {
                let Builder::Array { elements, lengths, valid, .. } = self else {
                    return Err(wrong_type());
                };
                lengths.push(values.len());
                valid.push(true);
                return values.iter().try_for_each(|value| elements.append_value(value));
            }
            Value::Struct(_) => return Err(wrong_type()),
        })
    }

    fn append_null(&mut self) {
        match self {
            Builder::Bool(builder) => builder.append_null(),
            Builder::Int64(builder) => builder.append_null(),
            Builder::Float64(builder) => builder.append_null(),
            Builder::Float32(builder) => builder.append_null(),
            Builder::Numeric(builder) => builder.append_null(),
            Builder::String(builder) => builder.append_null(),
            Builder::Json(builder) => builder.append_null(),
            Builder::Bytes(builder) => builder.append_null(),
            Builder::Uuid(builder) => builder.append_null(),
            Builder::Date(builder) => builder.append_null(),
            Builder::Timestamp(builder) => builder.append_null(),
            Builder::Array { lengths, valid, .. } => {
                lengths.push(0);
                valid.push(false);
            }
            Builder::Struct(count) => *count += 1,
        }
    }

    fn finish(self) -> ArrayRef {
        match self {
            Builder::Bool(mut builder) => Arc::new(builder.finish()),
            Builder::Int64(mut builder) => Arc::new(builder.finish()),
            Builder::Float64(mut builder) => Arc::new(builder.finish()),
            Builder::Float32(mut builder) => Arc::new(builder.finish()),
            Builder::Numeric(mut builder) => Arc::new(builder.finish()),
            Builder::String(mut builder) => Arc::new(builder.finish()),
            Builder::Json(mut builder) => Arc::new(builder.finish()),
            Builder::Bytes(mut builder) => Arc::new(builder.finish()),
            Builder::Uuid(mut builder) => Arc::new(builder.finish()),
            Builder::Date(mut builder) => Arc::new(builder.finish()),
            Builder::Timestamp(mut builder) => Arc::new(builder.finish()),
            Builder::Array { elements, data_type, lengths, valid } => Arc::new(ListArray::new(
                Arc::new(Field::new_list_field(data_type, true)),
                OffsetBuffer::from_lengths(lengths),
                elements.finish(),
                Some(NullBuffer::from(valid)),
            )),
            Builder::Struct(count) => Arc::new(NullArray::new(count)),
        }
    }
}

fn wrong_type() -> Error {
    Error::internal("a stored value does not have the type of its column")
}

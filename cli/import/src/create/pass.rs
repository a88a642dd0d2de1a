//! One reading of a file for a new table. It converts the cells to the types of its input, and
//! guesses the types anew. Its rows count only if the two agree.

use super::Request;
use super::keys::KeySearch;
use super::notes::Notes;
use crate::batches::ONLY_SEPARATORS;
use crate::file::document::unreadable;
use crate::file::rows::{Input, RawRow, ReadError, RejectedRow, Rows};
use crate::spool::{self, Spool};
use crate::values::guess::TypeGuess;
use crate::values::parser::CellParser;
use crate::values::shape::Shape;
use sql::{Row, Type, Value};

/// The rows that give the first guess.
const SAMPLE_ROWS: usize = 2_000;
/// The memory for converted rows.
const SPOOL_BYTES: usize = 2 << 20;

/// What has decided the type of a column.
#[derive(Clone, Debug)]
pub enum Origin {
    Cells,
    /// The file declares a similar type.
    File,
    User,
    /// The column is text, because this cell did not convert.
    Failure(RejectedRow),
}

pub struct Pass {
    pub rows: Rows,
    pub guesses: Vec<TypeGuess>,
    /// The first cell of each column that makes it text.
    pub failures: Vec<Option<RejectedRow>>,
    pub keys: KeySearch,
    pub notes: Notes,
    pub spool: Option<Spool>,
    /// No row gets a higher number than this.
    pub count: i64,
    parser: CellParser,
}

/// Guesses the types from the first rows.
pub fn sample(input: &Input) -> Result<Vec<TypeGuess>, String> {
    let mut rows = input.rows()?;
    let mut guesses = new_guesses(input, &rows);
    for _ in 0..SAMPLE_ROWS {
        let Some(row) = rows.next_valid()? else { break };
        for (column, cell) in row.cells() {
            guesses[column].add(cell, Shape::of(cell.text), row.line, &input.format.value_format);
        }
    }
    Ok(guesses)
}

fn new_guesses(input: &Input, rows: &Rows) -> Vec<TypeGuess> {
    let decimal = input.format.value_format.decimal.as_ref();
    let prefers_comma = decimal.map_or(rows.has_semicolons(), |of| of == ",");
    vec![TypeGuess::new(prefers_comma); input.columns.targets.len()]
}

impl Pass {
    /// # Errors
    /// The file cannot be read, or has a row that no other guess would help.
    pub fn run(input: &Input, origins: &[Origin], request: &Request) -> Result<Pass, ReadError> {
        let rows = input.rows().map_err(ReadError::File)?;
        let mut pass = Pass {
            guesses: new_guesses(input, &rows),
            failures: vec![None; origins.len()],
            keys: KeySearch::new(&input.columns, request.keeps_order),
            notes: Notes::new(origins.len()),
            spool: request.keeps_rows.then(|| Spool::new(SPOOL_BYTES, None)),
            parser: CellParser::new(input, rows.remarks.clone()),
            count: 0,
            rows,
        };
        let mut values = Row::new();
        loop {
            let added = match pass.rows.next() {
                Ok(Some(row)) => pass.add(row, input, origins, &mut values),
                Ok(None) => return Ok(pass),
                Err(error) => Err(error),
            };
            match added {
                Err(ReadError::Row(_)) if request.may_reject => {}
                other => other?,
            }
        }
    }

    fn add(
        &mut self,
        row: RawRow,
        input: &Input,
        origins: &[Origin],
        values: &mut Row,
    ) -> Result<(), ReadError> {
        self.count += 1;
        if row.is_blank() {
            let is_alone = row.cells.spans.len() == 1;
            let remark = if is_alone { "skipped, because it is empty" } else { ONLY_SEPARATORS };
            self.rows.remarks.add(remark, row.line);
            return Ok(());
        }
        self.convert(&row, input, origins, values).map_err(ReadError::Row)?;
        if values.len() < row.matched.written.len() {
            return Ok(()); // another pass follows
        }
        self.keys.add(&row.matched, values).map_err(|error| ReadError::File(unreadable(error)))?;
        if let Some(spool) = &mut self.spool {
            spool
                .push(&row.line.to_be_bytes(), row.line, &row.matched, values)
                .map_err(spool::failure)?;
        }
        self.notes.add_row(row);
        Ok(())
    }

    fn convert(
        &mut self,
        row: &RawRow,
        input: &Input,
        origins: &[Origin],
        values: &mut Row,
    ) -> Result<(), RejectedRow> {
        values.clear();
        let mut refused = None;
        for (column, cell) in row.cells() {
            let shape = Shape::of(cell.text);
            if !matches!(origins[column], Origin::File) {
                self.guesses[column].add(cell, shape, row.line, &input.format.value_format);
            }
            if self.failures[column].is_some() {
                continue;
            }
            if shape == Some(Shape::Integer)
                && let Some(number) = self.parser.plain_integer(cell, column)
            {
                self.notes.columns[column].add_number(number as f64, row.line);
                values.push(Value::Int64(number));
                continue;
            }
            match self.parser.read(cell, column) {
                Ok(value) => {
                    self.notes.columns[column].add(cell, shape, &value, row.line);
                    values.push(value);
                }
                Err(reason) => {
                    let target = &input.columns.targets[column];
                    let is_final = matches!(origins[column], Origin::User)
                        || matches!(target.data_type, Type::String(_));
                    let first = if is_final { &mut refused } else { &mut self.failures[column] };
                    let column = Some(target.name.clone());
                    first.get_or_insert(RejectedRow {
                        line: row.line,
                        raw: String::new(),
                        column,
                        reason,
                    });
                }
            }
        }
        refused.map_or(Ok(()), Err)
    }
}

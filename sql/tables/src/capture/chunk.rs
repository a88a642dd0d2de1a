//! The stored form of records. A chunk has the names and types of its columns, so that a reader
//! needs no catalog (F6).

use super::batch::{ChangeKind, ChangeRecord, ChangedColumn};
use crate::catalog::stream::Capture;
use crate::encoding::row::Cells;
use crate::error::{Error, Result};
use crate::value::Value;
use proto::codec;
use serde::{Deserialize, Serialize};
use truetime::Timestamp;

/// Some records of one transaction.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Chunk {
    /// The client and the number of the attempt.
    pub transaction: (u64, u64),
    pub tag: String,
    pub is_system: bool,
    /// The number of the transaction's records in earlier chunks, and in all.
    pub earlier: u32,
    pub total: u32,
    pub records: Vec<Record>,
}

/// Changes of one kind to one table, with the same columns.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Record {
    pub table: String,
    pub kind: ChangeKind,
    pub capture: Capture,
    pub columns: Vec<ChangedColumn>,
    /// For each row its key, new values and old values. Each is an encoded row whose ids are
    /// positions in `columns`.
    pub rows: Vec<[Vec<u8>; 3]>,
}

impl Chunk {
    /// Decodes the records of a chunk that was committed at `at`.
    pub fn read(bytes: &[u8], at: Timestamp) -> Result<Vec<ChangeRecord>> {
        let Chunk { transaction: (client, attempt), tag, is_system, earlier, total, records } =
            codec::decode(bytes).map_err(|_| damaged())?;
        let read = |(Record { table, kind, capture, columns, rows }, number): (Record, u32)| {
            let row = |parts: &[Vec<u8>; 3]| {
                let [key, new, old] = parts.each_ref().map(|part| values(part, columns.len(), at));
                Ok([key?, new?, old?])
            };
            let rows = rows.iter().map(row).collect::<Result<_>>()?;
            let (transaction, tag) = (format!("{client:016x}{attempt:016x}"), tag.clone());
            Ok(ChangeRecord {
                transaction,
                tag,
                is_system,
                number,
                total,
                table,
                kind,
                capture,
                columns,
                rows,
            })
        };
        records.into_iter().zip(earlier..).map(read).collect()
    }
}

fn values(row: &[u8], columns: usize, at: Timestamp) -> Result<Vec<(usize, Value)>> {
    let mut cells = Cells::new(row)?;
    let mut values = Vec::new();
    while let Some(id) = cells.read_id()? {
        let value = cells.read_exact()?;
        let position =
            Some(id as usize).filter(|position| *position < columns).ok_or_else(damaged)?;
        values.push((
            position,
            if value == Value::PENDING_COMMIT_TIMESTAMP { at.into() } else { value },
        ));
    }
    Ok(values)
}

fn damaged() -> Error {
    Error::internal("a change record is damaged")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::encoding::row;
    use crate::value::Type;

    #[test]
    fn a_chunk_keeps_its_bytes() {
        let column = ChangedColumn {
            name: "at".into(),
            data_type: Type::Timestamp,
            proto: None,
            is_key: true,
            position: 1,
        };
        let values = [(0, &Value::PENDING_COMMIT_TIMESTAMP)];
        let parts =
            [&values[..], &[], &[]].map(|part| row::encode(part.iter().copied()).expect("fits"));
        let (kind, capture) = (ChangeKind::Delete, Capture::NewRow);
        let record =
            Record { table: "t".into(), kind, capture, columns: vec![column], rows: vec![parts] };
        let chunk = Chunk {
            transaction: (1, 2),
            tag: "a".into(),
            is_system: true,
            earlier: 3,
            total: 4,
            records: vec![record],
        };
        let bytes = codec::encode(&chunk);
        assert_eq!(
            hex::encode(&bytes),
            include_str!("../../../../tests/levels/5/chunk.txt").trim()
        );
        let at = Timestamp::from_micros(7);
        let read = Chunk::read(&bytes, at).expect("whole");
        assert_eq!((read[0].number, &read[0].rows[0][0]), (3, &vec![(0, at.into())]));
    }
}

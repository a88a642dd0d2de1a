//! Writes the versions of large commits as whole files (I1, I2).
//!
//! An ordinary write goes to the write-ahead log and a memory table, and is flushed and compacted
//! later. The versions of a commit are already sorted, so an engine can put them into a file at
//! once. That file's keys must have no stored key between them:
//!
//! ```text
//!   stored     ·               ·  ·                        ·
//!   commit       ═════════════  ─  ─ ═════════════════════   ──
//!                a run: a file  short: ordinary writes
//! ```
//! Each replica decides this alone, so the log has no new command.

use super::{Durability, Engine, StorageError, WriteOp};
use crate::plants;
use proto::plant::has_fault;
use proto::{GroupId, Key};

/// Where stored keys are dense, a search for a run skips this share of a run's least size.
const STRIDES_PER_RUN: u64 = 16;

/// One call to an engine. A crash may come between two steps.
#[derive(Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Step {
    /// Versions for [`Engine::load`].
    Load(Vec<WriteOp>),
    /// A batch for [`Engine::write`], without a sync.
    Write(Vec<WriteOp>),
}

impl Step {
    /// Divides the operations of applied entries. If their versions have `load_bytes` or more, they
    /// are loaded in equal parts of at most about `part_bytes`.
    ///
    /// The records come last (I2). After a crash, the entries are then applied again, which
    /// rewrites the same versions.
    pub fn all(ops: Vec<WriteOp>, load_bytes: u64, part_bytes: u64) -> Vec<Step> {
        let is_version = |op: &WriteOp| matches!(op, WriteOp::PutVersion { .. });
        let is_record =
            |op: &WriteOp| matches!(op, WriteOp::PutMeta { .. } | WriteOp::DeleteMeta { .. });
        let bytes: u64 = ops.iter().filter(|op| is_version(op)).map(WriteOp::payload_bytes).sum();
        // Other operations remove versions, so they must keep their places.
        if bytes < load_bytes.max(1) || !ops.iter().all(|op| is_version(op) || is_record(op)) {
            return vec![Step::Write(ops)];
        }
        let (mut versions, records): (Vec<_>, Vec<_>) = ops.into_iter().partition(is_version);
        let part_bytes = bytes.div_ceil(bytes.div_ceil(part_bytes));
        let mut steps = vec![Step::Write(records)];
        while let Some(start) = covering(versions.iter().rev(), part_bytes)
            .map(|count| versions.len() - count)
            .filter(|start| *start > 0)
        {
            steps.push(Step::Load(versions.split_off(start)));
        }
        steps.push(Step::Load(versions));
        steps.reverse();
        if has_fault(plants::APPLIED_BEFORE_LOAD) {
            steps.rotate_right(1);
        }
        steps
    }

    /// The operations.
    pub fn ops(&self) -> &[WriteOp] {
        let (Step::Load(ops) | Step::Write(ops)) = self;
        ops
    }

    /// Calls the engine.
    ///
    /// # Errors
    /// Every error is fatal to the process (P1).
    pub fn run(&self, engine: &dyn Engine) -> Result<(), StorageError> {
        match self {
            Step::Load(versions) => engine.load(versions),
            Step::Write(ops) => engine.write(ops, Durability::Buffered),
        }
    }
}

/// An engine that can add a sorted file to a tablet.
pub(super) trait Ingests: Engine {
    /// The first key from `from` on that has a version, even a deletion.
    fn first_stored(&self, group: GroupId, from: &Key) -> Result<Option<Key>, StorageError>;

    /// Syncs all earlier batches, and adds versions of one group with ascending keys. Returns
    /// `false` if the engine refuses them, which changes nothing.
    fn ingest(&self, run: &[WriteOp]) -> Result<bool, StorageError>;
}

/// Implements [`Engine::load`]. A run of less than `run_bytes` is not worth a file.
pub(super) fn load(
    engine: &impl Ingests,
    versions: &[WriteOp],
    run_bytes: u64,
) -> Result<(), StorageError> {
    let write = |ops: &[WriteOp]| match ops {
        [] => Ok(()),
        ops => engine.write(ops, Durability::Buffered),
    };
    let ascends = |a: &WriteOp, b: &WriteOp| {
        place(a).zip(place(b)).is_some_and(|(a, b)| a.0 == b.0 && a.1 < b.1)
    };
    // The versions before `written` are in the engine.
    let mut written = 0;
    let mut end = 0;
    for sorted in versions.chunk_by(ascends) {
        let mut start = end;
        end += sorted.len();
        while covering(versions[start..end].iter(), run_bytes).is_some() {
            let rest = &versions[start..end];
            let run = &rest[..unstored(engine, rest)?];
            if covering(run.iter(), run_bytes).is_none() {
                let stride = covering(rest.iter(), run_bytes / STRIDES_PER_RUN).unwrap_or(1);
                start += stride.max(run.len());
                continue;
            }
            write(&versions[written..start])?;
            written = start;
            start += run.len();
            if engine.ingest(run)? || has_fault(plants::REFUSED_RUN_LOST) {
                written = start;
            }
        }
    }
    write(&versions[written..])
}

/// The number of sorted versions that come before the first stored key among them.
fn unstored(engine: &impl Ingests, sorted: &[WriteOp]) -> Result<usize, StorageError> {
    let Some((group, first)) = sorted.first().and_then(place) else { return Ok(0) };
    Ok(match engine.first_stored(group, first)? {
        Some(stored) => sorted.partition_point(|op| place(op).is_some_and(|at| *at.1 < stored)),
        None => sorted.len(),
    })
}

/// The group and key of a version.
pub(super) fn place(op: &WriteOp) -> Option<(GroupId, &Key)> {
    match op {
        WriteOp::PutVersion { group, key, .. } => Some((*group, key)),
        _ => None,
    }
}

/// The least number of operations, at least one, that have `bytes` together.
fn covering<'o>(mut ops: impl Iterator<Item = &'o WriteOp>, bytes: u64) -> Option<usize> {
    let mut sum = 0;
    let last = ops.position(|op| {
        sum += op.payload_bytes();
        sum >= bytes
    });
    last.map(|last| last + 1)
}

#[cfg(test)]
mod tests {
    use super::*;
    use proto::{KeyRange, Value};
    use truetime::Timestamp;

    const G: GroupId = GroupId(1);

    fn version(key: &'static str) -> WriteOp {
        let value = Some(Value::from(vec![7; 9]));
        WriteOp::PutVersion { group: G, key: key.into(), at: Timestamp::from_micros(9), value }
    }

    #[test]
    fn versions_are_loaded_in_equal_parts_and_records_last() {
        let record = || WriteOp::PutMeta { key: b"a".to_vec(), value: b"9".to_vec() };
        let all = || vec![version("a"), record(), version("b"), version("c"), version("d")];
        let part = |keys: [_; 2]| Step::Load(keys.map(version).into());
        let parts = [part(["a", "b"]), part(["c", "d"]), Step::Write(vec![record()])];
        assert_eq!(Step::all(all(), 40, 30), parts);
        assert_eq!(Step::all(all(), 41, 30), [Step::Write(all())]);

        let mut dropping = vec![WriteOp::DropRange { group: G, range: KeyRange::all() }];
        dropping.extend(all());
        assert_eq!(Step::all(dropping.clone(), 1, 30), [Step::Write(dropping)]);
    }
}

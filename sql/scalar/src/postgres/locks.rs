//! Locks of rows, advisory locks, and the hash from which clients make their numbers (G25, G26).

use super::signature::{Row, asked, strict};
use crate::Request::{AdvisoryLock, AdvisoryUnlock, LockRow};
use crate::{Function, IfLocked, Volatility};

pub(super) static ROWS: &[Row] = &[
    asked("pg_advisory_lock", "int8 > void", AdvisoryLock { waits: true, is_local: false }),
    asked("pg_advisory_lock", "int4 int4 > void", AdvisoryLock { waits: true, is_local: false }),
    asked("pg_try_advisory_lock", "int8 > bool", AdvisoryLock { waits: false, is_local: false }),
    asked(
        "pg_try_advisory_lock",
        "int4 int4 > bool",
        AdvisoryLock { waits: false, is_local: false },
    ),
    asked("pg_advisory_xact_lock", "int8 > void", AdvisoryLock { waits: true, is_local: true }),
    asked(
        "pg_advisory_xact_lock",
        "int4 int4 > void",
        AdvisoryLock { waits: true, is_local: true },
    ),
    asked(
        "pg_try_advisory_xact_lock",
        "int8 > bool",
        AdvisoryLock { waits: false, is_local: true },
    ),
    asked(
        "pg_try_advisory_xact_lock",
        "int4 int4 > bool",
        AdvisoryLock { waits: false, is_local: true },
    ),
    asked("pg_advisory_unlock", "int8 > bool", AdvisoryUnlock),
    asked("pg_advisory_unlock", "int4 int4 > bool", AdvisoryUnlock),
    asked("pg_advisory_unlock_all", "> void", AdvisoryUnlock),
    strict("bittoint4", "text int4 > int4", |_, a| Ok(i64::from(bits(a, 32)? as i32).into())),
    strict("bittoint8", "text int4 > int8", |_, a| Ok((bits(a, 64)? as i64).into())),
    strict("hashtext", "text > int4", |_, a| Ok(i64::from(hash(a[0].bytes()?, 0) as i32).into())),
    strict("hashtextextended", "text int8 > int8", |_, a| {
        Ok((hash(a[0].bytes()?, a[1].int()? as u64) as i64).into())
    }),
];

/// Cuts or pads a bit string such as `x1F` or `101` to a length, and reads that as a number.
fn bits(arguments: &[crate::Datum], length_max: i64) -> tables::Result<u64> {
    use tables::postgres::SqlState;
    let (text, length) = (arguments[0].text()?, arguments[1].int()?);
    let (digits, width, kind) = match text.strip_prefix(['x', 'X']) {
        Some(digits) => (digits, 4, "hexadecimal"),
        None => (text.strip_prefix(['b', 'B']).unwrap_or(text), 1, "binary"),
    };
    let mut all = Vec::new();
    for digit in digits.chars() {
        let invalid = || {
            SqlState::InvalidTextRepresentation
                .error(format!("\"{digit}\" is not a valid {kind} digit"))
        };
        let value = digit.to_digit(1 << width).ok_or_else(invalid)?;
        all.extend((0..width).rev().map(|bit| u64::from(value >> bit & 1)));
    }
    if !(1..=length_max).contains(&length) {
        return Err(SqlState::NumericValueOutOfRange.error("integer out of range"));
    }
    all.resize(length as usize, 0);
    Ok(all.into_iter().fold(0, |number, bit| number << 1 | bit))
}

/// Locks a row, and returns whether the query keeps it. There is one for each [`IfLocked`].
pub static LOCK_ROW: [Function; 3] = [
    lock_row("LOCK", IfLocked::Wait),
    lock_row("LOCK_NOWAIT", IfLocked::Fail),
    lock_row("LOCK_OR_SKIP", IfLocked::Skip),
];

/// A statement gets one answer for each row, so a subquery with this call can supply a key.
const fn lock_row(name: &'static str, if_locked: IfLocked) -> Function {
    Function::asked(name, LockRow(if_locked)).taking_null().with_volatility(Volatility::Statement)
}

/// Bob Jenkins's hash `lookup3`, with the start and the last word that give PostgreSQL's numbers.
fn hash(bytes: &[u8], seed: u64) -> u64 {
    let mut state = [0x9e37_79b9_u32.wrapping_add(bytes.len() as u32).wrapping_add(3_923_095); 3];
    let (blocks, rest) = bytes.as_chunks::<12>();
    let first = (seed != 0).then_some([(seed >> 32) as u32, seed as u32, 0]);
    for block in first.into_iter().chain(blocks.iter().map(|block| words(block))) {
        state = std::array::from_fn(|at| state[at].wrapping_add(block[at]));
        for bits in [4, 6, 8, 16, 19, 4] {
            let [a, b, c] = state;
            state = [b, c.wrapping_add(b), a.wrapping_sub(c) ^ c.rotate_left(bits)];
        }
    }
    let last = words(rest);
    let [mut a, mut b, mut c]: [u32; 3] =
        std::array::from_fn(|at| state[at].wrapping_add(last[at] << (8 * (at / 2))));
    for bits in [14, 11, 25, 16, 4, 14, 24] {
        (a, b, c) = (b, (c ^ b).wrapping_sub(b.rotate_left(bits)), a);
    }
    u64::from(a) << 32 | u64::from(b)
}

/// At most twelve bytes as little-endian words.
fn words(bytes: &[u8]) -> [u32; 3] {
    let byte = |at: usize| bytes.get(at).copied().unwrap_or(0);
    [0, 4, 8].map(|start| u32::from_le_bytes([0, 1, 2, 3].map(|at| byte(start + at))))
}

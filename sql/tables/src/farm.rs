//! `FARM_FINGERPRINT`: the 64-bit fingerprint of Google's FarmHash. Its values never change, so
//! programs store them, for example as a row's shard number.

const K0: u64 = 0xc3a5_c85c_97cb_3127;
const K1: u64 = 0xb492_b66f_be98_f273;
const K2: u64 = 0x9ae1_6a3b_2f90_404f;
/// The hash seed for inputs longer than one block.
const SEED: u64 = 81;
/// The block size, in bytes, for hashing long inputs.
const BLOCK: usize = 64;

/// Returns the fingerprint of these bytes.
pub fn fingerprint(of: &[u8]) -> u64 {
    match of.len() {
        0..=16 => up_to_16(of),
        17..=32 => up_to_32(of),
        33..=64 => up_to_64(of),
        _ => long(of),
    }
}

fn eight(of: &[u8], at: usize) -> u64 {
    u64::from_le_bytes(std::array::from_fn(|index| of[at + index]))
}

fn four(of: &[u8], at: usize) -> u64 {
    u32::from_le_bytes(std::array::from_fn(|index| of[at + index])).into()
}

fn fold(value: u64) -> u64 {
    value ^ (value >> 47)
}

fn join(one: u64, other: u64, by: u64) -> u64 {
    let mixed = fold((one ^ other).wrapping_mul(by));
    fold((other ^ mixed).wrapping_mul(by)).wrapping_mul(by)
}

/// Rotates `one` and `other` to the right, and adds both to `rest`.
fn turned(one: u64, by: u32, other: u64, by_other: u32, rest: u64) -> u64 {
    one.rotate_right(by).wrapping_add(other.rotate_right(by_other)).wrapping_add(rest)
}

fn up_to_16(of: &[u8]) -> u64 {
    let length = of.len();
    let by = K2.wrapping_add(length as u64 * 2);
    match length {
        0 => K2,
        1..=3 => {
            let first = u64::from(of[0]) + (u64::from(of[length / 2]) << 8);
            let last = length as u64 + (u64::from(of[length - 1]) << 2);
            fold(first.wrapping_mul(K2) ^ last.wrapping_mul(K0)).wrapping_mul(K2)
        }
        4..=7 => join(length as u64 + (four(of, 0) << 3), four(of, length - 4), by),
        _ => {
            let a = eight(of, 0).wrapping_add(K2);
            let b = eight(of, length - 8);
            let c = b.rotate_right(37).wrapping_mul(by).wrapping_add(a);
            let d = a.rotate_right(25).wrapping_add(b).wrapping_mul(by);
            join(c, d, by)
        }
    }
}

fn up_to_32(of: &[u8]) -> u64 {
    let length = of.len();
    let by = K2.wrapping_add(length as u64 * 2);
    let a = eight(of, 0).wrapping_mul(K1);
    let b = eight(of, 8);
    let c = eight(of, length - 8).wrapping_mul(by);
    let d = eight(of, length - 16).wrapping_mul(K2);
    let second = a.wrapping_add(b.wrapping_add(K2).rotate_right(18)).wrapping_add(c);
    join(turned(a.wrapping_add(b), 43, c, 30, d), second, by)
}

fn up_to_64(of: &[u8]) -> u64 {
    let length = of.len();
    let by = K2.wrapping_add(length as u64 * 2);
    let a = eight(of, 0).wrapping_mul(K2);
    let b = eight(of, 8);
    let c = eight(of, length - 8).wrapping_mul(by);
    let d = eight(of, length - 16).wrapping_mul(K2);
    let y = turned(a.wrapping_add(b), 43, c, 30, d);
    let z = join(y, a.wrapping_add(b.wrapping_add(K2).rotate_right(18)).wrapping_add(c), by);
    let e = eight(of, 16).wrapping_mul(by);
    let f = eight(of, 24);
    let g = y.wrapping_add(eight(of, length - 32)).wrapping_mul(by);
    let h = z.wrapping_add(eight(of, length - 24)).wrapping_mul(by);
    let second = e.wrapping_add(f.wrapping_add(a).rotate_right(18)).wrapping_add(g);
    join(turned(e.wrapping_add(f), 43, g, 30, h), second, by)
}

/// The state carried between the blocks of a long input.
struct State {
    x: u64,
    y: u64,
    z: u64,
    v: (u64, u64),
    w: (u64, u64),
}

impl State {
    /// Mixes a block into the state. The multipliers `by` and `times` are different for the last
    /// block.
    fn add(&mut self, block: &[u8], by: u64, times: u64) {
        let State { x, y, z, v, w } = *self;
        let x = x.wrapping_add(y).wrapping_add(v.0).wrapping_add(eight(block, 8));
        let x = x.rotate_right(37).wrapping_mul(by) ^ w.1.wrapping_mul(times);
        let y = y.wrapping_add(v.1).wrapping_add(eight(block, 48)).rotate_right(42);
        let y = y.wrapping_mul(by).wrapping_add(v.0.wrapping_mul(times));
        let y = y.wrapping_add(eight(block, 40));
        let z = z.wrapping_add(w.0).rotate_right(33).wrapping_mul(by);
        let v = half(&block[..32], v.1.wrapping_mul(by), x.wrapping_add(w.0));
        let w = half(&block[32..], z.wrapping_add(w.1), y.wrapping_add(eight(block, 16)));
        *self = State { x: z, y, z: x, v, w };
    }
}

/// Mixes half a block into two values.
fn half(of: &[u8], one: u64, other: u64) -> (u64, u64) {
    let first = one.wrapping_add(eight(of, 0));
    let last = eight(of, 24);
    let other = other.wrapping_add(first).wrapping_add(last).rotate_right(21);
    let sum = first.wrapping_add(eight(of, 8)).wrapping_add(eight(of, 16));
    (sum.wrapping_add(last), other.wrapping_add(sum.rotate_right(44)).wrapping_add(first))
}

fn long(of: &[u8]) -> u64 {
    let y = SEED.wrapping_mul(K1).wrapping_add(113);
    let z = fold(y.wrapping_mul(K2).wrapping_add(113)).wrapping_mul(K2);
    let x = SEED.wrapping_mul(K2).wrapping_add(eight(of, 0));
    let mut state = State { x, y, z, v: (0, 0), w: (0, 0) };
    // The last block consists of the last 64 bytes, and is mixed differently. It overlaps the
    // previous block, unless the length is a multiple of 64.
    let whole = (of.len() - 1) / BLOCK;
    of.chunks(BLOCK).take(whole).for_each(|block| state.add(block, K1, 1));
    let by = K1.wrapping_add((state.z & 0xff) << 1);
    state.w.0 = state.w.0.wrapping_add((of.len() as u64 - 1) % BLOCK as u64);
    state.v.0 = state.v.0.wrapping_add(state.w.0);
    state.w.0 = state.w.0.wrapping_add(state.v.0);
    state.add(&of[of.len() - BLOCK..], by, 9);
    let State { x, y, z, v, w } = state;
    let first = join(v.0, w.0, by).wrapping_add(fold(y).wrapping_mul(K0)).wrapping_add(z);
    join(first, join(v.1, w.1, by).wrapping_add(x), by)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fingerprints_are_those_of_farmhash() {
        for (length, expected) in [
            (0, -7286425919675154353),
            (1, -5528939962900187677),
            (3, -1251620515428074775),
            (5, 5384833349943375799),
            (12, 9194531229826259284),
            (20, -3381482602415553746),
            (40, 2168401864796137711),
            (64, 5893282057753879417),
            (65, 7778058094944459892),
            (100, -5292745882565470998),
            (128, -4747627967806356490),
            (200, -3725412643449386719),
        ] {
            let found = fingerprint(&vec![b'a'; length]).cast_signed();
            assert_eq!(found, expected, "{length}");
        }
    }
}

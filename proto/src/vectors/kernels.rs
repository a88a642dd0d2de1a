//! Sums over two vectors. Sixteen lanes and a fixed order of additions give equal bits on every
//! processor, and let the compiler use its vector instructions (N10).

pub(super) const LANES: usize = 16;

/// Adds a term for each pair. The vectors must have one length.
#[inline(always)]
fn sum(one: &[f32], other: &[f32], term: impl Fn(f32, f32) -> f32) -> f32 {
    let ((ones, one_rest), (others, other_rest)) =
        (one.as_chunks::<LANES>(), other.as_chunks::<LANES>());
    let mut lanes = [0.0; LANES];
    for (one, other) in ones.iter().zip(others) {
        for lane in 0..LANES {
            lanes[lane] += term(one[lane], other[lane]);
        }
    }
    let rest = one_rest.iter().zip(other_rest).map(|(one, other)| term(*one, *other));
    rest.fold(total(&lanes), |sum, term| sum + term)
}

/// Stays apart, so that the order of these additions does not shape the loop above.
#[inline(never)]
fn total(lanes: &[f32; LANES]) -> f32 {
    lanes.iter().fold(0.0, |sum, lane| sum + lane)
}

/// The dot product of two vectors of one length.
#[inline(never)]
pub fn dot(one: &[f32], other: &[f32]) -> f32 {
    sum(one, other, |one, other| one * other)
}

/// The square of the distance between two vectors of one length.
#[inline(never)]
pub fn squared_distance(one: &[f32], other: &[f32]) -> f32 {
    sum(one, other, |one, other| (one - other) * (one - other))
}

//! Computes centroids with k-means on a sample (N5, N7). They decide only the recall.

use crate::farm::fingerprint;
use proto::vectors::{dot, squared_distance};
use std::collections::BTreeSet;
use txn::client::yield_now;

/// The vectors in a sample for each centroid, and the fewest that a sample should have.
const SAMPLES_PER_LEAF: usize = 40;
const SAMPLES_MIN: usize = 256;
/// With fewer vectors for each centroid, there are fewer centroids.
const SAMPLES_PER_LEAF_MIN: usize = 2;
/// The most numbers in a sample.
const SAMPLE_FLOATS_MAX: usize = 8 << 20;
const ROUNDS_MAX: usize = 10;
/// The share of the squared distances that a new centroid must save.
const GAIN_MIN: f64 = 0.03;
/// The multiplications after which other tasks get a turn.
pub(crate) const TURN_PRODUCTS: usize = 4 << 20;

/// The items of some rows, drawn by the hashes of their keys.
pub(crate) struct Sample<T> {
    /// The number of rows that were offered.
    pub rows: usize,
    capacity: usize,
    items: Vec<(u64, T)>,
}

impl<T> Sample<T> {
    pub fn new(dimensions: usize) -> Sample<T> {
        let capacity = (SAMPLE_FLOATS_MAX / dimensions.max(1)).max(SAMPLES_MIN);
        Sample { rows: 0, capacity, items: Vec::new() }
    }

    pub fn offer(&mut self, key: &[u8], item: T) {
        self.rows += 1;
        self.items.push((fingerprint(key), item));
        if self.items.len() >= 2 * self.capacity {
            self.cut(self.capacity);
        }
    }

    fn cut(&mut self, count: usize) {
        self.items.sort_by_key(|(hash, _)| *hash);
        self.items.truncate(count);
    }

    /// The items for so many centroids, in a random order.
    pub fn finish(mut self, centroids: usize) -> Vec<T> {
        self.cut((centroids * SAMPLES_PER_LEAF).clamp(SAMPLES_MIN, self.capacity));
        self.items.into_iter().map(|(_, item)| item).collect()
    }
}

/// The most entries of a leaf among so many.
pub(crate) fn limit(least: usize, leaves: usize) -> usize {
    least.max(leaves)
}

/// The number of leaves that are half full with these entries, beside so many `others`.
pub(crate) fn leaves_for(entries: usize, others: usize, least: usize) -> usize {
    let fit = |count: &usize| 2 * entries <= count * limit(least, others + count);
    (2..entries).find(fit).unwrap_or(2)
}

/// Returns up to `count` centroids, each with the number of its vectors. None is empty.
pub(crate) async fn centroids(
    sample: &[Vec<f32>],
    count: usize,
    is_spherical: bool,
) -> Vec<(Vec<f32>, usize)> {
    let mut seen = BTreeSet::new();
    let is_new = |vector: &&Vec<f32>| {
        seen.insert(Vec::from_iter(vector.iter().map(|float| float.to_bits())))
    };
    let first = sample.iter().filter(is_new).take(count.min(sample.len() / SAMPLES_PER_LEAF_MIN));
    let mut clusters = Vec::from_iter(first.map(|vector| (vector.clone(), 0)));
    let mut owners = Vec::new();
    for _ in 0..ROUNDS_MAX {
        let assigned = assign(sample, &clusters).await;
        if assigned == owners {
            break;
        }
        owners = assigned;
        clusters = means(sample, &owners, clusters.len(), is_spherical);
    }
    clusters
}

/// The mean of a leaf's vectors, if it is clearly nearer to them than the leaf's centroid is. Each
/// vector is compared with the mean of the others, so that a small sample does not favour its own.
pub(crate) fn better_centroid(
    sample: &[Vec<f32>],
    centroid: &[f32],
    is_spherical: bool,
) -> Option<Vec<f32>> {
    let (mean, size) = means(sample, &vec![0; sample.len()], 1, false).pop()?;
    let (mut old, mut new) = (0.0, 0.0);
    for vector in sample.iter().filter(|_| size > 1 && centroid.len() == mean.len()) {
        let without = |(mean, own): (&f32, &f32)| mean + (mean - own) / (size - 1) as f32;
        let others = scaled(mean.iter().zip(vector).map(without).collect(), is_spherical);
        old += f64::from(squared_distance(vector, centroid));
        new += f64::from(squared_distance(vector, &others));
    }
    (new < (1.0 - GAIN_MIN) * old && old.is_finite()).then(|| scaled(mean, is_spherical))
}

/// A centroid on a sphere has the length 1.
fn scaled(mut mean: Vec<f32>, is_spherical: bool) -> Vec<f32> {
    let length = dot(&mean, &mean).sqrt();
    if is_spherical && length > 0.0 {
        mean.iter_mut().for_each(|float| *float /= length);
    }
    mean
}

/// The position of each vector's nearest centroid.
async fn assign(sample: &[Vec<f32>], clusters: &[(Vec<f32>, usize)]) -> Vec<usize> {
    let products = clusters.len() * sample.first().map_or(0, Vec::len);
    let mut owners = Vec::with_capacity(sample.len());
    for part in sample.chunks(TURN_PRODUCTS.div_ceil(products.max(1))) {
        owners.extend(part.iter().filter_map(|vector| {
            let distances = clusters.iter().map(|(centroid, _)| squared_distance(vector, centroid));
            distances.enumerate().min_by(|one, other| one.1.total_cmp(&other.1)).map(|(at, _)| at)
        }));
        yield_now().await;
    }
    owners
}

fn means(
    sample: &[Vec<f32>],
    owners: &[usize],
    count: usize,
    is_spherical: bool,
) -> Vec<(Vec<f32>, usize)> {
    let mut sums = vec![(vec![0.0; sample.first().map_or(0, Vec::len)], 0_usize); count];
    for (vector, owner) in sample.iter().zip(owners) {
        let (sum, size) = &mut sums[*owner];
        sum.iter_mut().zip(vector).for_each(|(sum, float)| *sum += f64::from(*float));
        *size += 1;
    }
    let mean = |(sum, size): (Vec<f64>, usize)| {
        (scaled(sum.iter().map(|sum| (sum / size as f64) as f32).collect(), is_spherical), size)
    };
    sums.into_iter().filter(|(_, size)| *size > 0).map(mean).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::executor::block_on;

    #[test]
    fn new_leaves_are_half_full_by_the_limit_that_results() {
        assert_eq!(leaves_for(257, 0, 256), 3);
        assert_eq!(leaves_for(20_000, 0, 256), 157);
        assert_eq!(leaves_for(1_000_000, 0, 256), 1_415);
        assert_eq!(leaves_for(1_001, 999, 256), 2);
    }

    #[test]
    fn a_centroid_is_replaced_only_if_its_vectors_have_left_it() {
        let sample = Vec::from_iter([1.0, 2.0, 3.0, 6.0].map(|float| vec![float]));
        assert_eq!(better_centroid(&sample, &[4.0], false), None);
        assert_eq!(better_centroid(&sample, &[9.0], false), Some(vec![3.0]));
    }

    #[test]
    fn centroids_find_separate_groups_and_leave_equal_vectors_together() {
        let sample = Vec::from_iter([0.0, 1.0, 100.0, 2.0, 102.0].map(|float| vec![float]));
        assert_eq!(block_on(centroids(&sample, 2, false)), [(vec![1.0], 3), (vec![101.0], 2)]);
        assert_eq!(block_on(centroids(&vec![vec![3.0, 4.0]; 9], 4, true)), [(vec![0.6, 0.8], 9)]);
    }
}

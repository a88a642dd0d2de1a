//! Reduces the number of points without visibly changing the chart.
//!
//! A chart is a few hundred pixels wide, but a run may have a million points. Within each pixel
//! column, only a line's first, last, lowest and highest points are visible, so only those are
//! drawn. Isolated spikes are preserved.

/// The maximum number of points that a series can have without being thinned.
pub const POINTS_MAX: usize = 2_000;

/// Thins a line for a chart that shows the range `x` across `columns` pixel columns. Non-finite
/// points are gaps in the line. The first point of each gap is kept.
pub fn thin_line(points: &[(f64, f64)], x: (f64, f64), columns: usize) -> Vec<(f64, f64)> {
    if points.len() <= POINTS_MAX {
        return points.to_vec();
    }
    let mut thinned = Vec::new();
    let mut rest = points;
    while let Some(first) = rest.first() {
        let index = column(first.0, x.0, x.1, columns);
        let is_gap = !is_finite(first);
        let same = |point: &(f64, f64)| {
            is_finite(point) != is_gap && (is_gap || column(point.0, x.0, x.1, columns) == index)
        };
        let end = rest.iter().position(|point| !same(point)).unwrap_or(rest.len());
        let (inside, after) = rest.split_at(end);
        if is_gap {
            thinned.push(*first);
        } else {
            keep_extremes(inside, &mut thinned);
        }
        rest = after;
    }
    thinned
}

/// Thins a scatter plot to one point per grid cell.
pub fn thin_points(
    points: &[(f64, f64)],
    x: (f64, f64),
    y: (f64, f64),
    columns: usize,
    rows: usize,
) -> Vec<(f64, f64)> {
    if points.len() <= POINTS_MAX {
        return points.to_vec();
    }
    let mut taken = vec![false; columns * rows];
    let is_first = |point: &&(f64, f64)| {
        let cell = column(point.0, x.0, x.1, columns) + columns * column(point.1, y.0, y.1, rows);
        is_finite(point) && !std::mem::replace(&mut taken[cell], true)
    };
    points.iter().filter(is_first).copied().collect()
}

/// Keeps the first, last, lowest and highest points in a pixel column, in their original order.
fn keep_extremes(points: &[(f64, f64)], kept: &mut Vec<(f64, f64)>) {
    let by_height = |a: &usize, b: &usize| points[*a].1.total_cmp(&points[*b].1);
    let lowest = (0..points.len()).min_by(by_height);
    let highest = (0..points.len()).max_by(by_height);
    let mut places: Vec<usize> =
        [Some(0), lowest, highest, points.len().checked_sub(1)].into_iter().flatten().collect();
    places.sort_unstable();
    places.dedup();
    kept.extend(places.into_iter().map(|index| points[index]));
}

/// Divides `from..to` into `columns` equal parts, and returns the index of the part that contains
/// `value`. Values outside the range belong to the first or the last part.
fn column(value: f64, from: f64, to: f64, columns: usize) -> usize {
    let part = (value - from) / (to - from) * columns as f64;
    // The cast converts negative values and NaN to 0.
    (part as usize).min(columns.saturating_sub(1))
}

fn is_finite(point: &(f64, f64)) -> bool {
    point.0.is_finite() && point.1.is_finite()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A sawtooth with one upward and one downward spike.
    fn long() -> Vec<(f64, f64)> {
        let mut points: Vec<(f64, f64)> =
            (0..100_000).map(|n| (f64::from(n), f64::from(n % 10))).collect();
        points[12_345].1 = 1_000.0;
        points[77_777].1 = -1_000.0;
        points
    }

    #[test]
    fn short_series_stay_as_they_are() {
        let points: Vec<(f64, f64)> = (0..2_000).map(|n| (f64::from(n), 1.0)).collect();
        assert_eq!(thin_line(&points, (0.0, 2_000.0), 10), points);
        assert_eq!(thin_points(&points, (0.0, 2_000.0), (0.0, 1.0), 2, 2), points);
    }

    #[test]
    fn extremes_of_every_column_stay() {
        let points = long();
        let range = (0.0, 100_000.0);
        let columns = 500;
        let thinned = thin_line(&points, range, columns);
        assert!(thinned.len() <= 4 * columns, "{}", thinned.len());
        assert!(thinned.is_sorted_by(|a, b| a.0 < b.0), "points are out of order or repeated");
        assert_eq!((thinned[0], thinned.last()), (points[0], points.last()));
        for index in 0..columns {
            let extremes = |points: &[(f64, f64)]| {
                let inside = points
                    .iter()
                    .filter(|point| column(point.0, range.0, range.1, columns) == index);
                inside.fold((f64::MAX, f64::MIN), |(low, high), point| {
                    (low.min(point.1), high.max(point.1))
                })
            };
            assert_eq!(extremes(&thinned), extremes(&points), "column {index}");
        }
    }

    #[test]
    fn gaps_stay() {
        let mut points = long();
        for point in &mut points[40_000..41_000] {
            point.1 = f64::NAN;
        }
        let thinned = thin_line(&points, (0.0, 100_000.0), 500);
        let gaps: Vec<&(f64, f64)> = thinned.iter().filter(|point| !is_finite(point)).collect();
        assert_eq!(gaps.len(), 1);
        assert!(thinned.contains(&points[39_999]) && thinned.contains(&points[41_000]));
    }

    #[test]
    fn a_cloud_keeps_its_outline() {
        let points = long();
        let thinned = thin_points(&points, (0.0, 100_000.0), (-1_000.0, 1_000.0), 500, 200);
        assert!(thinned.len() < points.len() / 10, "{}", thinned.len());
        assert!(thinned.contains(&points[12_345]) && thinned.contains(&points[77_777]));
    }

    #[test]
    fn values_outside_of_the_range_fall_into_the_ends() {
        assert_eq!(column(-5.0, 0.0, 1.0, 10), 0);
        assert_eq!(column(1.0, 0.0, 1.0, 10), 9);
        assert_eq!(column(f64::NAN, 0.0, 1.0, 10), 0);
        assert_eq!(column(1.0, 1.0, 1.0, 10), 0, "an empty range has one column");
    }
}

//! Measures many data points for one experiment, each in its own world.

use crate::{LabError, Progress};
use parking_lot::Mutex;
use sim::history::Violation;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread::available_parallelism;

/// Measures all points, using one thread per processor, and returns the results in input order.
/// Reports one progress step per point.
///
/// # Errors
/// The error from the first point that failed, in input order, or [`LabError::Stopped`].
pub fn sweep<P: Sync, R: Send>(
    points: &[P],
    progress: &dyn Progress,
    measure: impl Fn(&P) -> Result<R, LabError> + Sync,
) -> Result<Vec<R>, LabError> {
    let next = AtomicUsize::new(0);
    let results: Mutex<Vec<Option<Result<R, LabError>>>> =
        Mutex::new(points.iter().map(|_| None).collect());
    let worker = || {
        while !progress.stopped() {
            let index = next.fetch_add(1, Ordering::Relaxed);
            let Some(point) = points.get(index) else { return };
            let result = measure(point);
            results.lock()[index] = Some(result);
            progress.step();
        }
    };
    let threads = available_parallelism().map_or(1, usize::from).min(points.len()).max(1);
    std::thread::scope(|scope| {
        for _ in 0..threads {
            scope.spawn(worker);
        }
    });
    let results = results.into_inner().into_iter();
    results.map(|result| result.unwrap_or(Err(LabError::Stopped))).collect()
}

/// Derives a different seed for each point of an experiment.
pub fn seed_of(seed: u64, point: u64) -> u64 {
    (seed ^ 0x5eed_1ab5).wrapping_mul(0x9e37_79b9_7f4a_7c15).wrapping_add(point)
}

/// Converts an unexpected violation into an error that fails the run.
pub fn failed(violation: Violation) -> LabError {
    LabError::Failed(violation.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Silent;

    #[test]
    fn results_are_in_the_order_of_the_points() {
        let points: Vec<u64> = (0..100).collect();
        let squares = sweep(&points, &Silent, |n| Ok(n * n)).unwrap();
        assert!(squares.iter().enumerate().all(|(n, square)| *square == (n * n) as u64));
        let failed = sweep(&points, &Silent, |n| match n {
            40.. => Err(LabError::failed(format!("{n}"))),
            n => Ok(*n),
        });
        assert_eq!(failed, Err(LabError::failed("40")));
    }
}

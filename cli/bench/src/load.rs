//! Runs clients that repeat an operation, and times each operation.

use super::results::Measurement;
use super::{failed, millis, percentile};
use meridian_command::exit::Exit;
use sql::Error;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};
use tokio::task::JoinSet;

/// The operations completed by all clients.
#[derive(Debug, Default)]
pub struct Load {
    /// The operation latencies, sorted.
    latencies: Vec<Duration>,
    /// The time from when the clients started until the last one finished.
    pub took: Duration,
}

impl Load {
    /// The number of operations.
    pub fn count(&self) -> usize {
        self.latencies.len()
    }

    /// The operations per second.
    pub fn per_second(&self) -> f64 {
        self.count() as f64 / self.took.as_secs_f64().max(1e-9)
    }

    /// Returns a latency percentile, in milliseconds. `share` is 0.99 for p99.
    pub fn millis(&self, share: f64) -> f64 {
        millis(percentile(&self.latencies, share))
    }

    /// Summarises the operations as one line of results.
    pub fn measured(&self, work: &str, clients: u16) -> Measurement {
        Measurement::of(work, clients, &self.latencies, self.took)
    }
}

/// Runs `operation` once for each number below `count`, using `clients` clients.
///
/// # Errors
/// Returns the first error from an operation.
pub async fn each<F, Fut>(clients: u16, count: u64, operation: F) -> Result<Load, Exit>
where
    F: Fn(u64) -> Fut + Clone + Send + 'static,
    Fut: Future<Output = Result<(), Error>> + Send,
{
    let began = Instant::now();
    let tasks = start(clients, Arc::new(AtomicU64::new(count)), operation);
    let latencies = finish(tasks).await?;
    Ok(Load { latencies, took: began.elapsed() })
}

/// Repeats `operation` on `clients` clients until `end` completes. Also returns the result of
/// `end`.
///
/// # Errors
/// Returns the error from `end`, or the first error from an operation.
pub async fn during<F, Fut, T>(
    clients: u16,
    end: impl Future<Output = Result<T, Error>>,
    operation: F,
) -> Result<(Load, T), Exit>
where
    F: Fn(u64) -> Fut + Clone + Send + 'static,
    Fut: Future<Output = Result<(), Error>> + Send,
{
    let began = Instant::now();
    let count = Arc::new(AtomicU64::new(u64::MAX));
    let tasks = start(clients, count.clone(), operation);
    let value = end.await.map_err(failed)?;
    count.store(0, Ordering::Relaxed);
    let latencies = finish(tasks).await?;
    Ok((Load { latencies, took: began.elapsed() }, value))
}

type Clients = JoinSet<Result<Vec<Duration>, Error>>;

/// Starts the clients. Each client runs the operation with the next unused number, until the
/// numbers reach `count`.
fn start<F, Fut>(clients: u16, count: Arc<AtomicU64>, operation: F) -> Clients
where
    F: Fn(u64) -> Fut + Clone + Send + 'static,
    Fut: Future<Output = Result<(), Error>> + Send,
{
    let next = Arc::new(AtomicU64::new(0));
    let mut tasks = JoinSet::new();
    for _ in 0..clients {
        let next = next.clone();
        let count = count.clone();
        let operation = operation.clone();
        tasks.spawn(async move {
            let mut latencies = Vec::new();
            loop {
                let number = next.fetch_add(1, Ordering::Relaxed);
                if number >= count.load(Ordering::Relaxed) {
                    return Ok(latencies);
                }
                let began = Instant::now();
                operation(number).await?;
                latencies.push(began.elapsed());
            }
        });
    }
    tasks
}

/// Waits for all clients, and returns their sorted latencies. Dropping the future stops them.
async fn finish(mut tasks: Clients) -> Result<Vec<Duration>, Exit> {
    let mut all = Vec::new();
    while let Some(ended) = tasks.join_next().await {
        all.extend(ended.map_err(Exit::failed)?.map_err(failed)?);
    }
    all.sort_unstable();
    Ok(all)
}

#[cfg(test)]
mod tests {
    use super::*;
    use sql::ErrorKind;
    use std::collections::BTreeSet;
    use std::sync::Mutex;

    #[tokio::test]
    async fn each_number_is_used_once() {
        let seen = Arc::new(Mutex::new(BTreeSet::new()));
        let numbers = seen.clone();
        let load = each(3, 10, move |number| {
            let is_new = numbers.lock().expect("no panic").insert(number);
            async move {
                assert!(is_new, "{number}");
                Ok(())
            }
        });
        assert_eq!(load.await.expect("no error").count(), 10);
        assert_eq!(*seen.lock().expect("no panic"), (0..10).collect());
    }

    #[tokio::test]
    async fn clients_stop_at_the_end_or_at_an_error() {
        let operation = |_| async {
            tokio::task::yield_now().await;
            Ok(())
        };
        let end = async {
            tokio::time::sleep(Duration::from_millis(5)).await;
            Ok(7)
        };
        let (load, value) = during(2, end, operation).await.expect("no error");
        assert!(load.count() > 0 && load.per_second() > 0.0);
        assert_eq!(value, 7);
        let refused = |_| async { Err(Error::new(ErrorKind::Internal, "refused")) };
        assert!(matches!(each(2, 9, refused).await, Err(Exit::Failed(text)) if text == "refused"));
    }
}

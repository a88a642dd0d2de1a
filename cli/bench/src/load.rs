//! Runs clients that repeat an operation, and times each operation.

use super::results::Measurement;
use super::{failed, millis, percentile};
use command::exit::Exit;
use command::interrupt::or_stopped;
use indicatif::ProgressBar;
use sql::Error;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::{Duration, Instant};
use tokio::signal::unix::{SignalKind, signal};
use tokio::task::JoinSet;

const BAR_EVERY: Duration = Duration::from_millis(100);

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
    let latencies = latencies(tasks).await?;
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
    let latencies = latencies(tasks).await?;
    Ok((Load { latencies, took: began.elapsed() }, value))
}

/// The end of a run: after some time, or at SIGTERM. Clients then finish their transactions.
#[derive(Clone)]
pub struct End {
    at: Instant,
    is_asked: Arc<AtomicBool>,
}

impl End {
    /// Begins a run of `seconds`.
    ///
    /// # Errors
    /// The signal cannot be handled.
    pub fn after(seconds: u32) -> Result<End, Exit> {
        let mut terminations = signal(SignalKind::terminate()).map_err(Exit::failed)?;
        let is_asked = Arc::new(AtomicBool::new(false));
        let flag = is_asked.clone();
        tokio::spawn(async move {
            terminations.recv().await;
            flag.store(true, Ordering::Relaxed);
        });
        Ok(End { at: Instant::now() + Duration::from_secs(seconds.into()), is_asked })
    }

    /// Whether clients must stop.
    pub fn has_come(&self) -> bool {
        Instant::now() >= self.at || self.is_asked.load(Ordering::Relaxed)
    }
}

/// Clients that run side by side. Dropping them stops them.
pub type Clients<T> = JoinSet<Result<T, Error>>;

/// Starts a task for each client. The box lets all clients with one result share the code of a task.
pub fn spawn<T: Send + 'static>(
    clients: impl IntoIterator<Item: Future<Output = Result<T, Error>> + Send + 'static>,
) -> Clients<T> {
    type Boxed<T> = Pin<Box<dyn Future<Output = Result<T, Error>> + Send>>;
    clients.into_iter().map(|client| Box::pin(client) as Boxed<T>).collect()
}

/// Waits for all clients, and returns their results.
///
/// # Errors
/// The first error of a client.
pub async fn results<T: 'static>(clients: &mut Clients<T>) -> Result<Vec<T>, Exit> {
    let mut all = Vec::new();
    while let Some(ended) = clients.join_next().await {
        all.push(ended.map_err(Exit::failed)?.map_err(failed)?);
    }
    Ok(all)
}

/// Waits for all clients, or for Ctrl-C. No client runs after this call.
///
/// # Errors
/// The first error of a client, or the interruption.
pub async fn until_stopped(mut clients: Clients<()>) -> Result<(), Exit> {
    let ended = or_stopped(async { results(&mut clients).await.map(drop) }).await;
    clients.shutdown().await;
    ended
}

/// Advances a bar by one for each second that `work` takes.
pub async fn with_bar<T>(bar: &ProgressBar, work: impl Future<Output = T>) -> T {
    let (done, began, mut work) = (bar.position(), Instant::now(), pin!(work));
    let mut tick = tokio::time::interval(BAR_EVERY);
    loop {
        tokio::select! {
            _ = tick.tick() => bar.set_position(done + began.elapsed().as_secs()),
            result = &mut work => return result,
        }
    }
}

/// Starts the clients. Each client runs the operation with the next unused number, until the
/// numbers reach `count`.
fn start<F, Fut>(clients: u16, count: Arc<AtomicU64>, operation: F) -> Clients<Vec<Duration>>
where
    F: Fn(u64) -> Fut + Clone + Send + 'static,
    Fut: Future<Output = Result<(), Error>> + Send,
{
    let next = Arc::new(AtomicU64::new(0));
    spawn((0..clients).map(|_| {
        let next = next.clone();
        let count = count.clone();
        let operation = operation.clone();
        async move {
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
        }
    }))
}

/// Waits for all clients, and returns their sorted latencies. Dropping the future stops them.
///
/// # Errors
/// The first error of a client.
pub async fn latencies(mut clients: Clients<Vec<Duration>>) -> Result<Vec<Duration>, Exit> {
    let mut all = results(&mut clients).await?.concat();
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

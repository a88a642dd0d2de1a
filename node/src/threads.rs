//! Thread pools that keep one kind of work from delaying another.
//!
//! A statement yields every few milliseconds, but one call of a function may take longer, and many
//! statements make a long queue. So a server has three pools: the main one for links, calls and
//! health pages, one for the connections of the Cloud Spanner API, and one for statements.

use crate::Error;
use futures::future::BoxFuture;
use parking_lot::Mutex;
use std::num::NonZero;
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};
use tokio::runtime::{Builder, Handle, Runtime};

/// The stack size of each thread, in bytes. A query may need 3 MiB while it runs. With the default
/// stack of 2 MiB, a thread would have to allocate another stack for each query.
const STACK_BYTES: usize = 8 << 20;
/// The threads for statements, per core. A long query takes up to one per core, so short statements
/// still find a thread beside several long ones.
const STATEMENT_THREADS_PER_CORE: usize = 4;

const PULSE_EVERY: Duration = Duration::from_secs(1);
/// Threads are stalled if they have not run a short task for this long.
const STALLED_AFTER: Duration = Duration::from_secs(10);

/// When a pool has last run its short task.
pub(crate) struct Pulse(Weak<Mutex<Instant>>);

impl Pulse {
    pub fn is_stalled(&self) -> bool {
        self.0.upgrade().is_some_and(|last| last.lock().elapsed() > STALLED_AFTER)
    }
}

/// A pool of threads. Dropping it drops its tasks, without waiting for those that are running.
pub struct Threads {
    handle: Handle,
    runtime: Option<Runtime>,
}

impl Threads {
    /// Starts the default number of threads, one per core.
    ///
    /// # Errors
    /// The system refuses the threads.
    pub fn new(name: &str) -> Result<Threads, Error> {
        Threads::start(Builder::new_multi_thread().thread_name(name))
    }

    /// Starts the threads for statements and schema jobs.
    ///
    /// # Errors
    /// The system refuses the threads.
    pub fn for_statements() -> Result<Threads, Error> {
        let cores = std::thread::available_parallelism().map_or(1, NonZero::get);
        let count = STATEMENT_THREADS_PER_CORE * cores.max(2);
        Threads::start(Builder::new_multi_thread().thread_name("statements").worker_threads(count))
    }

    fn start(builder: &mut Builder) -> Result<Threads, Error> {
        let runtime =
            builder.enable_all().thread_stack_size(STACK_BYTES).build().map_err(Error::Threads)?;
        Ok(Threads { handle: runtime.handle().clone(), runtime: Some(runtime) })
    }

    /// The handle that runs tasks on these threads.
    pub fn handle(&self) -> &Handle {
        &self.handle
    }

    /// Starts a task that shows whether these threads still work (Y15).
    pub(crate) fn pulse(&self) -> Pulse {
        let last = Arc::new(Mutex::new(Instant::now()));
        let pulse = Pulse(Arc::downgrade(&last));
        self.handle.spawn(async move {
            loop {
                tokio::time::sleep(PULSE_EVERY).await;
                *last.lock() = Instant::now();
            }
        });
        pulse
    }

    /// Starts serving a port on these threads. The result completes when that ends.
    pub(crate) fn run(
        &self,
        serving: impl Future<Output = Result<(), Error>> + Send + 'static,
    ) -> BoxFuture<'static, Result<(), Error>> {
        let task = self.handle.spawn(serving);
        Box::pin(async { task.await.unwrap_or_else(|error| Err(Error::Threads(error.into()))) })
    }
}

impl Drop for Threads {
    fn drop(&mut self) {
        if let Some(runtime) = self.runtime.take() {
            runtime.shutdown_background();
        }
    }
}

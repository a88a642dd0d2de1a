//! The runtime behind the blocking handles.

use crate::{Code, Error, Pending, api};
use std::sync::Arc;
use tokio::runtime::{Builder, Handle, Runtime};

/// The threads for connections, clocks and schema jobs. Statements run on the caller's thread.
const WORKERS: usize = 2;
const PRESENT: &str = "a handle has its value until it ends";

/// A universe and its runtime. The universe closes first.
pub(super) struct Host {
    _db: api::Db,
    runtime: Handle,
    _threads: Threads,
}

/// A runtime that can be dropped in an asynchronous task, where waiting for its threads would panic.
struct Threads(Option<Runtime>);

impl Drop for Threads {
    fn drop(&mut self) {
        if let Some(runtime) = self.0.take_if(|_| Handle::try_current().is_ok()) {
            runtime.shutdown_background();
        }
    }
}

/// An asynchronous handle, which keeps its host running.
#[derive(Clone)]
pub(super) struct Hosted<T> {
    value: Option<T>,
    host: Arc<Host>,
}

impl Host {
    pub fn open(opening: Pending<'_, api::Db>) -> Result<Hosted<api::Db>, Error> {
        let runtime = Builder::new_multi_thread().worker_threads(WORKERS).enable_all().build();
        let runtime = runtime.map_err(|error| {
            Error::new(Code::Unavailable, format!("cannot start a runtime: {error}"))
        })?;
        let (runtime, _threads) = (runtime.handle().clone(), Threads(Some(runtime)));
        let db = runtime.block_on(opening)?;
        Ok(Arc::new(Host { _db: db.clone(), runtime, _threads }).hold(db))
    }

    pub fn wait<F: Future>(&self, future: F) -> F::Output {
        self.runtime.block_on(future)
    }

    pub fn hold<T>(self: &Arc<Self>, value: T) -> Hosted<T> {
        Hosted { value: Some(value), host: self.clone() }
    }
}

impl<T> Hosted<T> {
    pub fn parts(&self) -> (&Arc<Host>, &T) {
        (&self.host, self.value.as_ref().expect(PRESENT))
    }

    pub fn parts_mut(&mut self) -> (&Arc<Host>, &mut T) {
        (&self.host, self.value.as_mut().expect(PRESENT))
    }

    /// Runs a call that consumes the handle.
    pub fn end<F: Future>(mut self, call: impl FnOnce(T) -> F) -> F::Output {
        self.host.wait(call(self.value.take().expect(PRESENT)))
    }
}

impl<T> Drop for Hosted<T> {
    fn drop(&mut self) {
        // A dropped transaction needs the runtime to send its rollback.
        let _entered = self.host.runtime.enter();
        self.value = None;
    }
}

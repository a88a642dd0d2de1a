//! Runs a call in the task of its request, for as long as it is short (Q11).
//!
//! ```text
//!   the request's task ── it turns out long, has a message to stream, or its client leaves ──▶
//!                         a task of its own, on the threads for statements
//! ```
//! So a call always runs to its end, and leaves its transaction in order.

use futures::FutureExt;
use futures::future::BoxFuture;
use sql::on_connection;
use std::future::{Future, poll_fn};
use std::panic::AssertUnwindSafe;
use std::task::Poll;
use tokio::runtime::Handle;
use tokio::task::JoinHandle;
use tonic::Status;

type Answer<T> = Result<T, Status>;

/// A call that may move to other threads.
pub(crate) struct Work<T: Send + 'static> {
    rest: Option<BoxFuture<'static, Answer<T>>>,
    apart: Handle,
}

/// Where a call is.
pub(crate) enum Progress<T> {
    Done(Answer<T>),
    Moved(JoinHandle<Answer<T>>),
}

/// The answer to a call that has panicked.
pub(crate) fn failed() -> Status {
    Status::internal("The request failed")
}

impl<T: Send + 'static> Work<T> {
    /// Without a runtime for `statements`, a call that moves stays on the current one.
    pub fn new(
        statements: Option<&Handle>,
        work: impl Future<Output = Answer<T>> + Send + 'static,
    ) -> Work<T> {
        // The future has up to 26 KiB, and each wrapper would copy it.
        let work = AssertUnwindSafe(work.boxed())
            .catch_unwind()
            .map(|done| done.unwrap_or_else(|_| Err(failed())));
        Work {
            rest: Some(work.boxed()),
            apart: statements.cloned().unwrap_or_else(Handle::current),
        }
    }

    /// Runs the call here until it ends, asks to leave, or waits while `must_move`.
    pub async fn begin(mut self, must_move: impl Fn() -> bool) -> Progress<T> {
        poll_fn(|context| {
            let mut rest = self.rest.take().expect("the future has not ended");
            match on_connection(|| rest.poll_unpin(context)) {
                (Poll::Ready(answer), _) => Poll::Ready(Progress::Done(answer)),
                (Poll::Pending, leaves) if leaves || must_move() => {
                    Poll::Ready(Progress::Moved(self.apart.spawn(rest)))
                }
                (Poll::Pending, _) => {
                    self.rest = Some(rest);
                    Poll::Pending
                }
            }
        })
        .await
    }

    /// Runs the call, and returns its answer.
    pub async fn finish(self) -> Answer<T> {
        match self.begin(|| false).await {
            Progress::Done(answer) => answer,
            Progress::Moved(task) => task.await.unwrap_or_else(|_| Err(crate::stop::stopping())),
        }
    }
}

impl<T: Send + 'static> Drop for Work<T> {
    fn drop(&mut self) {
        if let Some(rest) = self.rest.take() {
            self.apart.spawn(rest);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use sql::leave_connection;
    use std::sync::mpsc;
    use std::time::Duration;
    use tokio::runtime::Builder;
    use tokio::sync::oneshot;

    /// Whether a short call answers on the only thread for connections, beside a long one.
    fn short_answers_beside_long(patience: Duration) -> bool {
        let statements = Builder::new_multi_thread().worker_threads(1).build().unwrap();
        let apart = Some(statements.handle());
        let (answered, answer) = mpsc::channel();
        let long = async move {
            leave_connection().await;
            Ok(answer.recv_timeout(patience).is_ok())
        };
        let short = async move { Ok((answered.send(()), std::thread::current().id())) };
        let both = futures::future::join(
            Work::new(apart, long).finish(),
            Work::new(apart, short).finish(),
        );
        let (long, short) = futures::executor::block_on(both);
        assert_eq!(short.unwrap().1, std::thread::current().id());
        long.unwrap()
    }

    #[test]
    fn a_long_call_leaves_the_connection_to_short_ones() {
        assert!(short_answers_beside_long(Duration::from_secs(600)));
        #[cfg(feature = "plants")]
        {
            proto::plant::plant_fault(Some(sql::plants::LONG_STATEMENT_STAYS));
            let has_answered = short_answers_beside_long(Duration::from_millis(10));
            proto::plant::plant_fault(None);
            assert!(!has_answered, "the planted fault is not caught");
        }
    }

    #[tokio::test]
    async fn a_call_ends_without_its_client_and_a_panic_is_an_error() {
        let ((go_on, waits), (ends, ended)) = (oneshot::channel::<()>(), oneshot::channel());
        let call = Work::new(None, async move { Ok(ends.send(waits.await)) });
        assert!(call.finish().now_or_never().is_none());
        go_on.send(()).unwrap();
        assert_eq!(ended.await, Ok(Ok(())));
        let panics = Work::<()>::new(None, async { panic!("a fault") }).finish().await;
        assert_eq!(panics.unwrap_err().code(), tonic::Code::Internal);
    }
}

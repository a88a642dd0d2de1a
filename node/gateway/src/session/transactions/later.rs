//! Runs small jobs after a pause, with one task for all that arrive meanwhile.

use parking_lot::Mutex;
use std::sync::{Arc, Weak};

/// The jobs that a task will run, or `None` once it has taken them.
type Jobs = Mutex<Option<Vec<Box<dyn FnOnce() + Send>>>>;

/// The task owns the jobs, so that a new one starts if its runtime has ended.
#[derive(Default)]
pub(super) struct Later(Mutex<Weak<Jobs>>);

impl Later {
    /// Runs `job` when `pause` ends, or with the jobs of an earlier pause. Jobs keep their order.
    pub fn run(
        &self,
        pause: impl Future<Output = ()> + Send + 'static,
        job: impl FnOnce() + Send + 'static,
    ) {
        let mut open = self.0.lock();
        if let Some(jobs) = open.upgrade()
            && let Some(waiting) = jobs.lock().as_mut()
        {
            return waiting.push(Box::new(job));
        }
        let jobs: Arc<Jobs> = Arc::new(Mutex::new(Some(vec![Box::new(job)])));
        *open = Arc::downgrade(&jobs);
        tokio::spawn(async move {
            pause.await;
            let taken = jobs.lock().take();
            taken.into_iter().flatten().for_each(|job| job());
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::future::{pending, ready};
    use tokio::runtime::Builder;
    use tokio::sync::mpsc;

    #[test]
    fn jobs_share_a_task_and_outlive_no_runtime() {
        let later = Later::default();
        let runtime = || Builder::new_current_thread().build().unwrap();
        runtime().block_on(async { later.run(pending(), || panic!("its pause never ends")) });
        let runtime = runtime();
        runtime.block_on(async {
            let (done, mut numbers) = mpsc::unbounded_channel();
            for _ in 0..2 {
                for number in 0..100 {
                    let done = done.clone();
                    later.run(ready(()), move || done.send(number).unwrap());
                }
                assert_eq!(runtime.metrics().num_alive_tasks(), 1);
                for number in 0..100 {
                    assert_eq!(numbers.recv().await, Some(number));
                }
            }
        });
    }
}

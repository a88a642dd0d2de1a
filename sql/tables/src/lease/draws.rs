//! Draws the values of a sequence in the order of time, across all processes (G15).
//!
//! A process keeps no values. It has one transaction for a sequence at a time, which draws for all
//! statements that were waiting when it began.

use crate::Result;
use futures::FutureExt;
use futures::channel::oneshot;
use futures::future::{Either, select};
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::ops::Range;
use std::pin::pin;
use std::sync::Arc;

/// The queue of each sequence, by its id.
#[derive(Default)]
pub(crate) struct Draws(Mutex<BTreeMap<u32, Arc<Queue>>>);

#[derive(Default)]
struct Queue {
    waiting: Mutex<Vec<(u64, oneshot::Sender<Range<u64>>)>>,
    turn: futures::lock::Mutex<()>,
}

impl Draws {
    /// Returns up to `count` values, from a call of `reserve` that begins after this one. After
    /// `late`, it leaves the queue, so that a lock that it waits for shows as its own wait (G49).
    pub(crate) async fn draw<F: Future<Output = Result<Range<u64>>>>(
        &self,
        id: u32,
        count: u64,
        late: impl Future<Output = ()>,
        reserve: impl FnOnce(u64) -> F,
    ) -> Result<Range<u64>> {
        let queue = self.0.lock().entry(id).or_default().clone();
        let (sender, mut receiver) = oneshot::channel();
        queue.waiting.lock().push((count, sender));
        let turn = select(queue.turn.lock(), pin!(late))
            .map(|first| match first {
                Either::Left((turn, _)) => Some(turn),
                Either::Right(_) => None,
            })
            .await;
        if let Ok(Some(values)) = receiver.try_recv() {
            return Ok(values);
        }
        drop(receiver);
        if turn.is_none() {
            return reserve(count).await;
        }
        let mut others = std::mem::take(&mut *queue.waiting.lock());
        others.retain(|(_, sender)| !sender.is_canceled());
        let mut block =
            reserve(others.iter().map(|(count, _)| *count).fold(count, u64::saturating_add))
                .await?;
        let mut take = |count: u64| {
            let values = block.start..block.end.min(block.start.saturating_add(count));
            block.start = values.end;
            values
        };
        let own = take(count);
        for (count, sender) in others {
            // A statement that has been cancelled leaves a gap.
            let _ = sender.send(take(count));
        }
        Ok(own)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Error;
    use futures::executor::block_on;
    use futures::future::{join_all, pending, ready};
    use std::cell::RefCell;

    #[test]
    fn those_who_wait_share_the_next_transaction() {
        for fails in [false, true] {
            let (draws, sizes) = (Draws::default(), RefCell::new(Vec::new()));
            let (release, released) = oneshot::channel();
            let mut first = Box::pin(draws.draw(1, 1, pending(), |_| released.map(Result::unwrap)));
            let reserve = |size| {
                let start = 2 + sizes.borrow().iter().sum::<u64>();
                sizes.borrow_mut().push(size);
                let is_first = start == 2;
                ready(if fails && is_first {
                    Err(Error::internal("lost"))
                } else {
                    Ok(start..start + size)
                })
            };
            let mut later =
                Box::pin(join_all([2, 3].map(|count| draws.draw(1, count, pending(), reserve))));
            assert!((&mut first).now_or_never().is_none() && (&mut later).now_or_never().is_none());
            release.send(Ok(1..2)).expect("the first one waits");
            assert_eq!(block_on(first), Ok(1..2));
            let found = Vec::from_iter(block_on(later).into_iter().map(Result::ok));
            if fails {
                assert_eq!((found, sizes.take()), (vec![None, Some(7..10)], vec![5, 3]));
            } else {
                assert_eq!((found, sizes.take()), (vec![Some(2..4), Some(4..7)], vec![5]));
            }
        }
    }
}

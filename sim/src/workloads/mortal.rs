//! Clients that die after a given number of messages, regardless of what they are doing.

use crate::executor::{ClientPort, Errand};
use futures::channel::oneshot;
use futures::future::{Either, select};
use std::future::Future;

/// How a client dies.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Death {
    /// The process exits without sending anything, so the servers have to detect its death (X4,
    /// X9).
    OfTheProcess,
    /// The client's future is dropped while the process keeps running, so the client can still send
    /// final messages, such as rollbacks.
    OfTheTask,
}

/// Whether a client's process is alive, and when it will die.
#[derive(Debug, Default)]
pub struct Life {
    /// The number of messages left before the process dies, or `None` if there is no limit.
    left: Option<u32>,
    dead: bool,
    /// The channel that tells `until_death` that the process has died.
    bell: Option<oneshot::Sender<()>>,
}

impl Life {
    /// Counts a message. Returns whether the process may still send or receive it.
    pub fn goes_on(&mut self) -> bool {
        match &mut self.left {
            Some(0) => {
                self.dead = true;
                if let Some(bell) = self.bell.take() {
                    let _ = bell.send(());
                }
            }
            Some(left) => *left -= 1,
            None => {}
        }
        !self.dead
    }
}

impl ClientPort {
    /// Runs `work` to completion, unless the client dies first after `messages` messages. In that
    /// case, drops `work` and returns `None`. A dead process stays dead until
    /// [`live`](ClientPort::live) is called.
    pub(crate) async fn until_death<T>(
        &self,
        messages: u32,
        death: Death,
        work: impl Future<Output = T>,
    ) -> Option<T> {
        let (sender, bell) = oneshot::channel();
        *self.life.lock() = Life { left: Some(messages), dead: false, bell: Some(sender) };
        match select(Box::pin(work), bell).await {
            Either::Left((done, _)) => {
                self.live();
                Some(done)
            }
            Either::Right((_, work)) => {
                self.outbox.lock().push(Errand::Death);
                if death == Death::OfTheTask {
                    self.live();
                }
                drop(work);
                None
            }
        }
    }

    /// Revives the client process that uses this port.
    pub(crate) fn live(&self) {
        *self.life.lock() = Life::default();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_client_dies_after_its_last_message() {
        let (sender, mut bell) = oneshot::channel();
        let mut life = Life { left: Some(2), dead: false, bell: Some(sender) };
        assert!(life.goes_on() && life.goes_on());
        assert_eq!(bell.try_recv(), Ok(None));
        assert!(!life.goes_on() && !life.goes_on());
        assert_eq!(bell.try_recv(), Ok(Some(())));
        assert!(Life::default().goes_on());
    }
}

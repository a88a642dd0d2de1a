//! Takes values from a counter, mostly with one request to its leader (K15).

use super::read_only::unexpected;
use super::{Begin, Waiting};
use super::{Client, ReadWrite, Retryable};
use proto::locking::Aim;
use proto::operation::Manner;
use proto::request::{Found, LockMode, ReadSet, ReplyBody};
use proto::{Error, Key, codec};
use std::time::Duration;
use truetime::Timestamp;

/// The first value of a draw, and the timestamp at which it was reserved. `None` means that the key
/// has no counter.
type Drawn = Option<(u64, Timestamp)>;

/// Why an attempt does not commit.
enum Ended {
    Early(Drawn),
    Failed(Error),
}

impl From<Error> for Ended {
    fn from(error: Error) -> Ended {
        Ended::Failed(error)
    }
}

impl Retryable for Ended {
    fn is_aborted(&self) -> bool {
        matches!(self, Ended::Failed(error) if error.is_aborted())
    }
}

impl Client {
    /// Takes `count` values from the counter in a key, which never passes `end`. If that needs a
    /// commit, the leader gets as many further values as `spare` returns for the next one.
    ///
    /// # Errors
    /// Those of a commit.
    pub async fn draw(
        &self,
        key: &Key,
        (count, end): (u64, u64),
        spare: &(dyn Fn(u64) -> u64 + Sync),
    ) -> Result<Drawn, Error> {
        let reserve = |txn: ReadWrite| async move {
            let (first, keeps_spare) = txn.ask_counter(key, count).await?;
            let next = first.saturating_add(count);
            let next = next.saturating_add(if keeps_spare { spare(next) } else { 0 });
            txn.put(key.clone(), codec::encode(&next.min(end)).into());
            Ok(first)
        };
        match self.run(reserve).await {
            Ok((first, receipt)) => Ok(Some((first, receipt.timestamp))),
            Err(Ended::Early(drawn)) => Ok(drawn),
            Err(Ended::Failed(error)) => Err(error),
        }
    }

    /// The value that the next draw would get. It waits for a lock at most as long as `limit`.
    ///
    /// # Errors
    /// Those of a locking read.
    pub async fn next_drawn(&self, key: &Key, limit: Duration) -> Result<Option<u64>, Error> {
        let look = |txn: ReadWrite| async move {
            let (next, _) = txn.ask_counter(key, 0).await?;
            Err::<(), _>(Ended::Early(Some((next, Timestamp::MIN))))
        };
        let waiting = Waiting { manner: Manner::NonPreemptive, limit: Some(limit), arbiter: None };
        match self.run_as(Begin { waiting, ..Begin::default() }, look).await {
            Err(Ended::Failed(error)) => Err(error),
            Err(Ended::Early(drawn)) => Ok(drawn.map(|(next, _)| next)),
            Ok(_) => Ok(None),
        }
    }
}

enum Answer {
    /// The first value, and whether the leader keeps spare values.
    Locked(u64, bool),
    Taken(u64, Timestamp),
    Missing,
}

impl ReadWrite {
    async fn ask_counter(&self, key: &Key, count: u64) -> Result<(u64, bool), Ended> {
        match self.shared.inner.follow(self.shared.limits, || self.ask_once(key, count)).await? {
            Answer::Locked(first, keeps_spare) => Ok((first, keeps_spare)),
            Answer::Taken(first, at) => {
                self.shared.inner.passed(at).await?;
                Err(Ended::Early(Some((first, at))))
            }
            Answer::Missing => Err(Ended::Early(None)),
        }
    }

    async fn ask_once(&self, key: &Key, count: u64) -> Result<Answer, Error> {
        let (inner, aim) = (&self.shared.inner, u32::try_from(count).map_or(Aim::Rows, Aim::Draw));
        let (group, asking) =
            (inner.placement.group_of(key), ReadWrite { aim: (aim, 0), ..self.clone() });
        let body =
            asking.read(group, LockMode::Exclusive, ReadSet::Keys(vec![key.clone()])).await?;
        let ReplyBody::Read { found: Found::Values(values), .. } = &body else {
            return Err(unexpected(&body));
        };
        let Some(Some((at, value))) = values.first() else { return Ok(Answer::Missing) };
        let Ok(first) = codec::decode(value) else { return Ok(Answer::Missing) };
        if values.len() == 1 {
            return Ok(Answer::Locked(first, aim != Aim::Rows));
        }
        // The leader has ended the attempt.
        self.shared.state.lock().participants.forget(group);
        Ok(Answer::Taken(first, *at))
    }
}

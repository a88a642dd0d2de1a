//! The client side of cluster time.
//!
//! An answer counts for two seconds, and a program may block its runtime for longer. So a thread
//! with its own connections asks the servers.

use super::clock::{FIRST_TIMEOUT, no_bound};
use super::error::ConnectError;
use super::map_cache::{MapCache, has_cluster_time, present};
use super::wire::Wire;
use futures::StreamExt;
use futures::stream::FuturesUnordered;
use proto::control::{ControlReply, ControlRequest};
use proto::universe::UniverseMap;
use proto::{Error, NodeId};
use rpc::{CallError, Target};
use std::sync::{Arc, Condvar, Mutex, PoisonError};
use std::time::{Duration, Instant};
use tokio::sync::{Notify, oneshot};
use truetime::cluster::{ASK_ALL_AFTER, ASK_EVERY, ClientTime};
use truetime::providers::cluster::{ClusterClock, raw_ns};
use truetime::{Clock, ClockError, Reading, Sources, Status, TrueTime};

/// A slower answer gives no bound.
const ANSWER_WITHIN: Duration = Duration::from_secs(1);

pub(super) fn is_used(map: &MapCache) -> bool {
    has_cluster_time(&map.get())
}

/// Withdraws the bound of another clock if the universe has changed to cluster time. Reads at that
/// clock's times could be stale.
pub(super) fn refuse_change(map: &UniverseMap, clock: &TrueTime) -> Result<(), Error> {
    const REASON: &str = "the servers now have cluster time; connect again";
    if !has_cluster_time(map) {
        return Ok(());
    }
    clock.set_doubt(Some((Status::Broken, REASON.into())));
    Err(Error::ClockUnavailable { reason: REASON.into() })
}

struct Shared {
    clock: Arc<ClusterClock<ClientTime>>,
    /// Ends the thread's pause.
    probe_now: Notify,
    /// Whether a reading has waited in vain since the last bound.
    is_cut_off: Mutex<bool>,
    answered: Condvar,
}

/// The provider. Its thread ends with it.
struct Provider(Arc<Shared>);

impl Clock for Provider {
    /// After a pause of the whole process, the first reading waits for a new answer.
    fn read(&self) -> Result<Reading, ClockError> {
        let Shared { clock, probe_now, is_cut_off, answered } = &*self.0;
        clock.read().or_else(|_| {
            let lacks = |is_cut_off: &mut bool| {
                !*is_cut_off && clock.read().inspect_err(|_| probe_now.notify_one()).is_err()
            };
            let guard = is_cut_off.lock().unwrap_or_else(PoisonError::into_inner);
            let (mut is_cut_off, _) = answered
                .wait_timeout_while(guard, ANSWER_WITHIN, lacks)
                .unwrap_or_else(PoisonError::into_inner);
            clock.read().inspect_err(|_| *is_cut_off = true)
        })
    }

    fn sources(&self) -> Sources {
        self.0.clock.sources()
    }

    fn expiry_limit(&self) -> Option<truetime::Timestamp> {
        self.0.clock.expiry_limit()
    }
}

/// Starts the clock, and waits for its first answer. Nothing else may use `wire`.
pub(super) async fn start(
    wire: Arc<dyn Wire>,
    map: Arc<MapCache>,
) -> Result<TrueTime, ConnectError> {
    wire.belong_to(&map.get().founding.cluster);
    let (probe_now, is_cut_off, answered) = Default::default();
    let shared = Arc::new(Shared {
        clock: ClusterClock::new(ClientTime::default()),
        probe_now,
        is_cut_off,
        answered,
    });
    let (asker, (sender, first)) =
        (Asker { wire, map, shared: shared.clone(), source: None }, oneshot::channel());
    let run = move || {
        tokio::runtime::Builder::new_current_thread()
            .enable_all()
            .build()
            .map(|runtime| runtime.block_on(asker.run(sender)))
    };
    std::thread::Builder::new()
        .name("cluster-time".into())
        .spawn(run)
        .map_err(|error| ConnectError::NoTime(error.to_string()))?;
    first
        .await
        .map_err(|_| ConnectError::NoTime("the thread of the clock cannot start".into()))??;
    Ok(TrueTime::new(Provider(shared)))
}

struct Asker {
    wire: Arc<dyn Wire>,
    map: Arc<MapCache>,
    shared: Arc<Shared>,
    /// The server that has answered first.
    source: Option<NodeId>,
}

impl Asker {
    async fn run(mut self, first: oneshot::Sender<Result<(), ConnectError>>) {
        let _ = first.send(self.first_bound().await);
        while Arc::strong_count(&self.shared) > 1 {
            let next = Instant::now() + ASK_EVERY;
            if let Err(error) = self.ask(ANSWER_WITHIN).await {
                self.shared.clock.with(|time, _| time.failed(error.to_string()));
            }
            *self.shared.is_cut_off.lock().unwrap_or_else(PoisonError::into_inner) &=
                self.shared.clock.read().is_err();
            self.shared.answered.notify_all();
            tokio::time::sleep(ASK_ALL_AFTER).await;
            let _ = tokio::time::timeout_at(next.into(), self.shared.probe_now.notified()).await;
        }
    }

    /// Waits while the servers answer without a bound, as they do after a start of all.
    async fn first_bound(&mut self) -> Result<(), ConnectError> {
        let late = Instant::now() + super::CLOCK_TIMEOUT;
        loop {
            match self.ask(FIRST_TIMEOUT).await {
                Err(ConnectError::NoTime(_)) if Instant::now() < late => {
                    tokio::time::sleep(ASK_ALL_AFTER).await
                }
                result => return result,
            }
        }
    }

    /// Takes the first answer of any server. The previous source has a head start.
    async fn ask(&mut self, within: Duration) -> Result<(), ConnectError> {
        let (map, source, wire) = (self.map.get(), self.source.take(), &self.wire);
        let ask = async |to: Target| {
            if source.is_some() && to.node != source {
                tokio::time::sleep(ASK_ALL_AFTER).await;
            }
            (raw_ns(), wire.control(to.clone(), ControlRequest::Now, within).await, to)
        };
        let mut open = FuturesUnordered::from_iter(
            present(&map).map(|info| ask(Target::node(info.node, &info.address))),
        );
        let mut failures = Vec::new();
        while let Some((asked_ns, answer, to)) = open.next().await {
            if let Ok(ControlReply::Now(now)) = answer {
                self.shared.clock.with(|time, local_ns| time.answered(asked_ns, now, local_ns));
                self.source = to.node;
                return Ok(());
            }
            failures.push((
                to,
                answer.err().unwrap_or_else(|| {
                    CallError::from(Error::InvalidArgument("unexpected answer".into()))
                }),
            ));
        }
        Err(no_bound(failures))
    }
}

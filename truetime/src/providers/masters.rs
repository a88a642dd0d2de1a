//! A clock that follows time masters by running the time daemon with a thread and a socket.

use super::machine::Mark;
use super::steered::{Oscillator, Steered};
use super::vm_clock::VM_CLOCK_PATH;
use super::worker::Worker;
use crate::daemon::{Answer, Ask, Daemon, DaemonConfig, Vote};
use crate::key::Key;
use crate::wire::{self, Content, DATAGRAM_BYTES, Request};
use crate::{Clock, ClockError, Reading, Sources};
use arc_swap::ArcSwap;
use std::collections::VecDeque;
use std::io::{self, ErrorKind};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, ToSocketAddrs, UdpSocket};
use std::path::PathBuf;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

const NAME: &str = "masters";

/// How often the polling thread checks whether it should stop.
const STOP_CHECK_EVERY: Duration = Duration::from_millis(50);

/// How often the masters' names are resolved again, since their addresses may change.
const LOOK_UP_EVERY: Duration = Duration::from_secs(30);

/// The configuration of [`Masters::start`].
#[derive(Clone, Debug)]
pub struct MastersConfig {
    /// The daemon configuration. Each master's name is its address, as `HOST:PORT`.
    pub daemon: DaemonConfig,
    /// The masters' key. [`Key::PUBLIC`] is allowed only for masters on loopback addresses.
    pub key: Key,
    /// The local clock, which measures the time between polls.
    pub oscillator: Oscillator,
    /// The VM clock device, which a hypervisor uses to report a pause or migration. It does not
    /// have to exist.
    pub vm_clock: PathBuf,
}

impl MastersConfig {
    /// Creates a configuration that uses the host's oscillator and VM clock.
    pub fn new(daemon: DaemonConfig, key: Key) -> MastersConfig {
        let vm_clock = PathBuf::from(VM_CLOCK_PATH);
        MastersConfig { daemon, key, oscillator: Oscillator::Boot, vm_clock }
    }
}

/// A clock that follows time masters by running the [time daemon](crate::daemon) with a thread and
/// a socket.
///
/// The thread polls the masters and publishes the bound, and readers take no lock. An answer is
/// used only if it comes from the address that was polled, echoes the request id, and is
/// authenticated with the key.
#[derive(Debug)]
pub struct Masters {
    steered: Steered,
    daemon: Arc<Mutex<Daemon>>,
    _worker: Worker,
    _names: Option<Worker>,
}

impl Masters {
    /// Starts polling. The clock has no bound until a majority of the masters have agreed twice.
    ///
    /// # Errors
    /// Returns [`ErrorKind::InvalidInput`] if there are no masters or an address has no port.
    /// Returns [`ErrorKind::PermissionDenied`] if a master is on another host and there is no
    /// secret key. Also fails if a socket or thread cannot be created. An unresolvable name is not
    /// an error, because the lookup is retried.
    pub fn start(config: MastersConfig) -> io::Result<Masters> {
        Masters::start_spanning(config, false)
    }

    pub(super) fn start_spanning(config: MastersConfig, spans: bool) -> io::Result<Masters> {
        let MastersConfig { daemon, key, oscillator, vm_clock } = config;
        let names = daemon.masters.clone();
        if names.is_empty() {
            return Err(io::Error::new(ErrorKind::InvalidInput, "no time masters are configured"));
        }
        if let Some(name) = names.iter().find(|name| !has_port(name)) {
            let reason = format!("invalid time master `{name}`; write HOST:PORT");
            return Err(io::Error::new(ErrorKind::InvalidInput, reason));
        }
        let found = look_up(&names);
        let lonely = key.is_public();
        let beyond = |at: &SocketAddr| !at.ip().is_loopback();
        if lonely && let Some(at) = found.iter().flatten().find(|at| beyond(at)) {
            let reason = format!(
                "{at} is on another host: without a secret key (a key file) any host could answer \
                 in its name"
            );
            return Err(io::Error::new(ErrorKind::PermissionDenied, reason));
        }
        let socket = open_socket(&found, lonely)?;
        let addresses = Arc::new(ArcSwap::from_pointee(found));
        let by_name = names.iter().any(|name| name.parse::<SocketAddr>().is_err());
        let renewed = addresses.clone();
        let look_up_again = move || {
            // Without a secret key, use only loopback addresses, even if a name resolves to another
            // address later.
            let local = |at: &SocketAddr| !lonely || at.ip().is_loopback();
            let found: Vec<_> = look_up(&names).into_iter().map(|at| at.filter(local)).collect();
            renewed.store(Arc::new(found));
            LOOK_UP_EVERY
        };
        let steered = Steered::with_vm_clock(NAME, oscillator, &vm_clock);
        let daemon = Arc::new(Mutex::new(Daemon::new(daemon).spanning(spans)));
        let mut poller = Poller {
            steered: steered.clone(),
            mark: steered.mark(),
            daemon: daemon.clone(),
            socket,
            key,
            addresses,
            requests: VecDeque::new(),
            answers: Vec::new(),
            wake_at_ns: 0,
        };
        Ok(Masters {
            steered,
            daemon,
            _worker: Worker::start("time-daemon", move || poller.step_and_listen())?,
            _names: if by_name {
                Some(Worker::start("time-master-names", look_up_again)?)
            } else {
                None
            },
        })
    }
}

impl Clock for Masters {
    fn read(&self) -> Result<Reading, ClockError> {
        self.steered.read()
    }

    fn rest(&self, duration: Duration) {
        super::rest(duration);
    }

    fn sources(&self) -> Sources {
        lock(&self.daemon).sources(self.steered.oscillator().now_ns())
    }

    fn spans_masters(&self) -> bool {
        is_spanning(&self.daemon)
    }
}

fn is_spanning(daemon: &Mutex<Daemon>) -> bool {
    lock(daemon).vote().is_some_and(Vote::is_span)
}

/// The state of the polling thread.
struct Poller {
    steered: Steered,
    /// The state of the machine at the beginning of the current step. A change from one step to the
    /// next means that the machine was interrupted.
    mark: Mark,
    /// The time daemon. It is locked during a step, and by [`Masters::sources`].
    daemon: Arc<Mutex<Daemon>>,
    socket: UdpSocket,
    key: Key,
    /// Each master's address, in configuration order. An entry is `None` if the name did not
    /// resolve to a usable address.
    addresses: Arc<ArcSwap<Vec<Option<SocketAddr>>>>,
    /// The latest requests and their destinations.
    requests: VecDeque<(Ask, SocketAddr)>,
    answers: Vec<Answer>,
    wake_at_ns: u64,
}

impl Poller {
    /// Runs one daemon step if it is due, then listens for answers. Returns how long to wait before
    /// the next call, which is zero unless the machine was interrupted.
    fn step_and_listen(&mut self) -> Duration {
        if self.reset_if_interrupted() {
            return STOP_CHECK_EVERY;
        }
        let local_ns = self.steered.oscillator().now_ns();
        if !self.answers.is_empty() || local_ns >= self.wake_at_ns {
            let answers = std::mem::take(&mut self.answers);
            let was_spanning = is_spanning(&self.daemon);
            // The bound is published under the lock, so `sources` never describes a later one.
            let mut daemon = lock(&self.daemon);
            let out = daemon.step(local_ns, answers);
            if let Some(bound) = out.bound {
                self.steered.publish_since(self.mark, bound);
            }
            drop(daemon);
            if !was_spanning && is_spanning(&self.daemon) {
                tracing::warn!(
                    "no majority of the time masters agrees; the bound spans their camps"
                );
            }
            self.wake_at_ns = out.wake_at_ns;
            self.ask(&out.ask);
        }
        let local_ns = self.steered.oscillator().now_ns();
        let left = Duration::from_nanos(self.wake_at_ns.saturating_sub(local_ns));
        if !left.is_zero() {
            self.listen(left.min(STOP_CHECK_EVERY));
        }
        Duration::ZERO
    }

    /// Checks whether the machine was interrupted since the last step. If so, discards all answers
    /// and measurements, and returns `true`.
    fn reset_if_interrupted(&mut self) -> bool {
        let before = std::mem::replace(&mut self.mark, self.steered.mark());
        let Err(reason) = before.check(&self.mark) else { return false };
        self.requests.clear();
        self.answers.clear();
        self.wake_at_ns = 0;
        self.steered.publish_since(self.mark, lock(&self.daemon).begin_anew(reason));
        true
    }

    fn ask(&mut self, requested: &[Ask]) {
        let addresses = self.addresses.load();
        for ask in requested {
            let Some(to) = addresses.get(ask.master).copied().flatten() else { continue };
            let datagram = Request { id: ask.id }.encode(&self.key);
            // If a request cannot be sent, the master appears silent and the daemon retries.
            let _ = self.socket.send_to(&datagram, reachable(&self.socket, to));
            self.requests.push_back((*ask, to));
        }
        // In one round, each master is asked at most twice. Answers to older requests are ignored.
        while self.requests.len() > 2 * addresses.len() {
            self.requests.pop_front();
        }
    }

    fn listen(&mut self, within: Duration) {
        // The operating system rejects a timeout of zero.
        let within = within.max(Duration::from_micros(1));
        // The buffer is one byte longer than a datagram, so that longer datagrams are detected.
        let mut buffer = [0; DATAGRAM_BYTES + 1];
        let received = self
            .socket
            .set_read_timeout(Some(within))
            .and_then(|()| self.socket.recv_from(&mut buffer));
        let received_ns = self.steered.oscillator().now_ns();
        match received {
            Ok((length, from)) => {
                self.answers.extend(self.decode_answer(&buffer[..length], from, received_ns));
            }
            Err(error) if matches!(error.kind(), ErrorKind::WouldBlock | ErrorKind::TimedOut) => {}
            // Any error other than a timeout, such as a signal or a lack of memory. Pause, so that
            // the loop does not spin.
            Err(_) => super::rest(Duration::from_millis(1)),
        }
    }

    fn decode_answer(&self, bytes: &[u8], from: SocketAddr, received_ns: u64) -> Option<Answer> {
        let wire::Answer { id, kind, content } = wire::Answer::decode(bytes, &self.key).ok()?;
        let from = SocketAddr::new(from.ip().to_canonical(), from.port());
        let question = self.requests.iter().find(|(ask, to)| (ask.id, *to) == (id, from));
        let content = match content {
            Content::Time { earliest_ns, latest_ns } => Some((earliest_ns, latest_ns)),
            Content::NoTime => None,
            // The master refused because of its rate limit, so treat it as silent.
            Content::Refused => return None,
        };
        question.map(|(ask, _)| Answer { master: ask.master, id, received_ns, kind, content })
    }
}

/// Locks the daemon. After a panic during a step, the daemon's state is still good enough for
/// status output.
fn lock(daemon: &Mutex<Daemon>) -> MutexGuard<'_, Daemon> {
    daemon.lock().unwrap_or_else(PoisonError::into_inner)
}

fn has_port(name: &str) -> bool {
    name.rsplit_once(':')
        .is_some_and(|(host, port)| !host.is_empty() && port.parse::<u16>().is_ok())
}

/// Resolves each name to its first address.
fn look_up(names: &[String]) -> Vec<Option<SocketAddr>> {
    let first = |name: &String| name.to_socket_addrs().ok().and_then(|mut found| found.next());
    let canonical = |at: SocketAddr| SocketAddr::new(at.ip().to_canonical(), at.port());
    names.iter().map(|name| first(name).map(canonical)).collect()
}

/// Opens one socket for all masters. If any master has an IPv6 address, the socket uses IPv6; such
/// a socket also reaches IPv4 masters. `lonely` is true if there is no secret key. The socket is
/// then bound to a loopback address, unless the masters have both IPv4 and IPv6 addresses.
fn open_socket(addresses: &[Option<SocketAddr>], lonely: bool) -> io::Result<UdpSocket> {
    let six = addresses.iter().flatten().any(SocketAddr::is_ipv6);
    let four = addresses.iter().flatten().any(SocketAddr::is_ipv4);
    let ip: IpAddr = match (six, lonely) {
        (true, true) if !four => Ipv6Addr::LOCALHOST.into(),
        (true, _) => Ipv6Addr::UNSPECIFIED.into(),
        (false, true) => Ipv4Addr::LOCALHOST.into(),
        (false, false) => Ipv4Addr::UNSPECIFIED.into(),
    };
    UdpSocket::bind((ip, 0))
}

/// Returns the address in the form that the socket needs: an IPv6 socket needs IPv4 addresses in
/// their IPv6-mapped form.
fn reachable(socket: &UdpSocket, to: SocketAddr) -> SocketAddr {
    match (socket.local_addr(), to.ip()) {
        (Ok(SocketAddr::V6(_)), IpAddr::V4(ip)) => {
            SocketAddr::new(ip.to_ipv6_mapped().into(), to.port())
        }
        _ => to,
    }
}

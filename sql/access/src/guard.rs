//! Turns credentials into an account, from a server's copy of the users (U5).
//!
//! ```text
//!   Open ── expect_users ──▶ Read ◀── a read succeeds ── Unread ◀── a start with users (U4)
//!                             └─ 60 s without a read: like Unread
//! ```
//! A right is lost within about a second. A new user, token or grant counts at once, because a
//! caller is refused only after a read that began after its request.

use crate::Error;
use crate::account::{Account, Users};
use crate::log::AccessLog;
use crate::plants;
use crate::rows;
use crate::scram::Exchange;
use crate::secret::{Digest, Secret, Verifier};
use crate::throttle::Throttle;
use parking_lot::{Mutex, RwLock};
use proto::NodeId;
use proto::identity::{Identity, Peer};
use proto::plant::has_fault;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::sync::{Notify, Semaphore, watch};
use tokio::time::{sleep, timeout};
use txn::client::{Client, TimestampBound};
use zeroize::Zeroizing;

const READ_EVERY: Duration = Duration::from_secs(1);
/// The shortest pause between two reads, however many callers are refused.
const READ_PAUSE_MIN: Duration = Duration::from_millis(20);
/// How long a refusal waits for a new copy.
const NEW_COPY_WITHIN: Duration = Duration::from_millis(400);
/// An older copy admits nobody.
const AGE_MAX: Duration = Duration::from_secs(60);
/// The number of passwords that are hashed at one time (U9).
const HASHES_MAX: usize = 2;
/// The number of sign-ins in progress, and how long each may wait for its turn.
const SIGN_INS_MAX: usize = 64;
const SIGN_IN_WITHIN: Duration = Duration::from_secs(10);

/// What a server knows about users when it starts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Start {
    /// Its folder records no users.
    WithoutUsers,
    /// Its folder records users. The first one may not have committed.
    WithUsers,
    /// The server creates the first user, and admits no client before that (U3).
    CreatingUsers,
}

#[derive(Clone)]
enum State {
    /// The universe has no users (U2).
    Open,
    Unread,
    /// A copy, and when its read began.
    Read(Arc<Users>, Instant),
}

/// Decides who a caller is. All listeners of a server share one.
pub struct Guard {
    client: Client,
    start: Start,
    state: watch::Sender<State>,
    /// Asks for a read before the next regular one.
    wanted: Notify,
    removed: RwLock<BTreeSet<NodeId>>,
    throttle: Mutex<Throttle>,
    sign_ins: Semaphore,
    hashes: Arc<Semaphore>,
    log: AccessLog,
}

impl Guard {
    /// Creates a guard. The caller must run [`follow`](Self::follow).
    pub fn new(client: Client, start: Start, log: AccessLog) -> Arc<Guard> {
        let state = if start == Start::WithoutUsers { State::Open } else { State::Unread };
        Arc::new(Guard {
            client,
            start,
            state: watch::Sender::new(state),
            wanted: Notify::new(),
            removed: RwLock::default(),
            throttle: Mutex::default(),
            sign_ins: Semaphore::new(SIGN_INS_MAX),
            hashes: Arc::new(Semaphore::new(HASHES_MAX)),
            log,
        })
    }

    /// The access log.
    pub fn log(&self) -> &AccessLog {
        &self.log
    }

    /// Rereads the users until the future is dropped. A universe without users is not read.
    pub async fn follow(self: Arc<Self>) {
        let _ = self.state.subscribe().wait_for(|state| !matches!(state, State::Open)).await;
        let mut is_failing = false;
        loop {
            let read = self.read().await;
            if let (Err(error), false) = (&read, is_failing) {
                tracing::warn!(%error, "cannot read the users");
            }
            is_failing = read.is_err();
            sleep(READ_PAUSE_MIN).await;
            let _ = timeout(READ_EVERY - READ_PAUSE_MIN, self.wanted.notified()).await;
        }
    }

    async fn read(&self) -> Result<(), Error> {
        let began = Instant::now();
        let snapshot = self.client.snapshot(TimestampBound::Strong)?;
        let accounts = rows::accounts(&snapshot.scan_all(&rows::range()).await?)?;
        if !accounts.is_empty() || self.start != Start::CreatingUsers {
            let users = Arc::new(Users::new(accounts.into_values()));
            self.state.send_replace(State::Read(users, began));
        }
        Ok(())
    }

    /// Begins to read the users. Call this before the first one commits (U4).
    pub fn expect_users(&self) {
        self.state.send_modify(|state| {
            if matches!(state, State::Open) {
                *state = State::Read(Arc::default(), Instant::now());
            }
        });
    }

    /// Waits a short time for a copy that has all changes up to now.
    pub async fn refresh(&self) {
        let now = Instant::now();
        let is_new = |state: &State| match state {
            State::Open => true,
            State::Unread => false,
            State::Read(_, began) => *began >= now,
        };
        self.wanted.notify_one();
        // A read that is under way must end first.
        let within = NEW_COPY_WITHIN + 3 * self.client.router().round_trip(proto::GroupId::ROOT);
        let _ = timeout(within, self.state.subscribe().wait_for(is_new)).await;
    }

    /// Sets the nodes whose certificates no longer count.
    pub fn set_removed(&self, nodes: BTreeSet<NodeId>) {
        *self.removed.write() = nodes;
    }

    /// Whether callers need to be users. This is also true while the users are unknown.
    pub fn is_enforcing(&self) -> bool {
        !matches!(self.users(), Ok(None))
    }

    /// Whether the server reads the users, although there may be none yet.
    pub fn expects_users(&self) -> bool {
        !matches!(*self.state.borrow(), State::Open)
    }

    /// Whether there is a user with this name.
    pub fn knows(&self, name: &str) -> bool {
        self.users().is_ok_and(|users| users.is_some_and(|users| users.by_name.contains_key(name)))
    }

    /// Whether the server knows enough to admit clients.
    pub fn is_ready(&self) -> bool {
        self.users().is_ok()
    }

    /// The age of the copy of the users, if there is one.
    pub fn age(&self) -> Option<Duration> {
        match &*self.state.borrow() {
            State::Read(_, began) => Some(began.elapsed()),
            State::Open | State::Unread => None,
        }
    }

    /// The users, or `None` if the universe has none.
    fn users(&self) -> Result<Option<Arc<Users>>, Error> {
        match &*self.state.borrow() {
            State::Open => Ok(None),
            State::Read(users, began) if began.elapsed() < AGE_MAX => {
                Ok(Some(users).filter(|users| !users.by_name.is_empty()).cloned())
            }
            _ if has_fault(plants::USERS_UNREAD) => Ok(None),
            State::Read(..) | State::Unread => Err(Error::Unread),
        }
    }

    /// Runs a check. If it fails, runs it once more with a new copy of the users.
    ///
    /// # Errors
    /// The error of the second run.
    pub async fn decide<T>(&self, check: impl Fn(&Guard) -> Result<T, Error>) -> Result<T, Error> {
        if let Ok(passed) = check(self) {
            return Ok(passed);
        }
        Box::pin(self.refresh()).await;
        check(self)
    }

    /// Completes when a check that has admitted `account` fails, or finds fewer rights (U5).
    pub async fn revoked(
        &self,
        account: &Account,
        check: impl Fn(&Guard) -> Result<Arc<Account>, Error>,
    ) -> Error {
        loop {
            sleep(READ_EVERY / 4).await;
            match check(self) {
                _ if has_fault(plants::REVOCATION_IGNORED) => {}
                Ok(now) if now.is_admin() || now.covers(account) => {}
                Ok(_) => return Error::Denied("the user has lost a right during this call".into()),
                Err(error) => return error,
            }
        }
    }

    /// The account of a caller at the native listener, where a caller without TLS is an
    /// administrator if it has the server's own account (U6).
    ///
    /// # Errors
    /// The same as for [`by_certificate`](Self::by_certificate).
    pub fn native(&self, peer: &Peer) -> Result<Arc<Account>, Error> {
        if peer.identity == Identity::Plaintext && peer.address.ip().to_canonical().is_loopback() {
            return Ok(Account::unlimited());
        }
        self.by_certificate(peer)
    }

    /// The account that a connection's certificate names (U10).
    ///
    /// # Errors
    /// `Unauthenticated`, or `Unread`.
    pub fn by_certificate(&self, peer: &Peer) -> Result<Arc<Account>, Error> {
        let refused = |reason: &str| Err(Error::Unauthenticated(reason.to_owned()));
        if let Identity::Nodes(nodes) = &peer.identity {
            let removed = self.removed.read();
            if !nodes.is_empty() && nodes.iter().all(|node| removed.contains(node)) {
                return refused("the certificate belongs to a node that was removed");
            }
            return Ok(Account::unlimited());
        }
        match (self.users()?, &peer.identity) {
            (None, Identity::Anonymous) => refused("this universe needs a client certificate"),
            (None, _) => Ok(Account::unlimited()),
            (Some(users), Identity::User(name)) => match users.by_name.get(&**name) {
                Some(account) => Ok(account.clone()),
                None => refused(&format!("the certificate names `{name}`, who is not a user")),
            },
            (Some(_), Identity::Unnamed) => {
                refused("the certificate names no user: it needs the name USER.client.meridian")
            }
            (Some(_), Identity::OtherAccount) => refused(
                "this universe has users: without TLS, only the server's own account has permission \
                 here; use a certificate, or a password at the PostgreSQL port",
            ),
            (Some(_), _) => refused("this universe has users: send a token or a certificate"),
        }
    }

    /// The account of a caller that may have sent a token. Without users, a token has no meaning.
    ///
    /// # Errors
    /// `Unauthenticated`, or `Unread`.
    pub fn by_token(&self, peer: &Peer, token: Option<&Digest>) -> Result<Arc<Account>, Error> {
        let Some(token) = token else { return self.by_certificate(peer) };
        let Some(users) = self.users()? else { return self.by_certificate(peer) };
        if peer.identity == Identity::Plaintext && !peer.address.ip().to_canonical().is_loopback() {
            return Err(Error::Unauthenticated("beyond loopback, a token needs TLS".into())); // U8
        }
        match users.by_token.get(token) {
            Some((account, None)) => Ok(account.clone()),
            Some((account, Some(until))) if self.client.now()?.before(*until) => {
                Ok(account.clone())
            }
            _ => Err(Error::Unauthenticated("the token is unknown, revoked or expired".into())),
        }
    }

    /// The current rights of a user who has signed in as `earlier`, with a password or, without
    /// users, with a link.
    ///
    /// # Errors
    /// `Unauthenticated` if the user was dropped or has another password, or `Unread`.
    pub fn by_session(&self, earlier: &Account) -> Result<Arc<Account>, Error> {
        let now = match self.users()? {
            None => Some(Account::unlimited()),
            Some(users) => users.by_name.get(&earlier.user.name).cloned(),
        };
        let is_same = |now: &Arc<Account>| {
            now.user.id == earlier.user.id && now.user.password == earlier.user.password
        };
        now.filter(is_same).ok_or_else(|| Error::Unauthenticated("the session has ended".into()))
    }

    /// The account of a caller with a password. An unknown user gets the same answer as a wrong
    /// password, after the same work (U9).
    ///
    /// # Errors
    /// `Unauthenticated`, `Throttled`, or `Unread`.
    pub async fn by_password(
        &self,
        peer: &Peer,
        name: &str,
        password: Zeroizing<String>,
    ) -> Result<Arc<Account>, Error> {
        let busy = || Error::Throttled("too many sign-ins at this server; try again".into());
        let _pending = self.sign_ins.try_acquire().map_err(|_| busy())?;
        let address = peer.address.ip();
        self.throttle.lock().attempt(name, address, Instant::now()).map_err(throttled)?;
        self.refresh().await;
        let account = self.users()?.and_then(|users| users.by_name.get(name).cloned());
        let verifier = account.as_ref().and_then(|account| account.user.password.clone());
        let verifier = verifier.unwrap_or_else(|| Verifier::invented(name));
        let turn = timeout(SIGN_IN_WITHIN, self.hashes.clone().acquire_owned()).await;
        let turn = turn.map_err(|_| busy())?;
        // The task holds the turn, because it continues if the caller leaves.
        let hashed = tokio::task::spawn_blocking(move || (verifier.accepts(&password), turn).0);
        let is_right = hashed.await.map_err(|_| busy())?;
        let account = account.filter(|_| is_right).ok_or_else(wrong)?;
        self.throttle.lock().succeeded(name, address);
        Ok(account)
    }

    /// Begins a sign-in with SCRAM. An unknown user gets a salt that looks like any other (U9).
    ///
    /// # Errors
    /// `Unauthenticated` if the message is malformed, or `Unread`.
    pub fn challenge(&self, peer: &Peer, name: &str, message: &str) -> Result<Exchange, Error> {
        if peer.identity == Identity::Plaintext && !peer.address.ip().to_canonical().is_loopback() {
            return Err(Error::Unauthenticated("beyond loopback, a password needs TLS".into())); // U8
        }
        let users = self.users()?.ok_or_else(wrong)?;
        // The salt must be the same at all servers, and only they may be able to compute it.
        let known = users
            .by_name
            .values()
            .filter_map(|account| {
                Some((account.user.id, account.user.password.as_ref()?.server_key))
            })
            .min();
        let invented =
            Verifier::invented(&format!("{}{name}", hex::encode(known.unwrap_or_default().1)));
        let verifier = users.by_name.get(name).and_then(|account| account.user.password.clone());
        Exchange::new(name, verifier.unwrap_or(invented), message, Secret::random().reveal())
            .ok_or_else(|| Error::Unauthenticated("the message of SCRAM is malformed".into()))
    }

    /// Ends a sign-in with SCRAM. Also returns the server's last message.
    ///
    /// # Errors
    /// `Unauthenticated`, `Throttled`, or `Unread`.
    pub fn by_proof(
        &self,
        peer: &Peer,
        exchange: &Exchange,
        message: &str,
    ) -> Result<(Arc<Account>, String), Error> {
        let account = self.users()?.and_then(|users| users.by_name.get(&exchange.name).cloned());
        let account =
            account.filter(|account| account.user.password.as_ref() == Some(&exchange.verifier));
        // The check is short, so the connections of a pool do not count as each other's failures.
        let mut throttle = self.throttle.lock();
        throttle.attempt(&exchange.name, peer.address.ip(), Instant::now()).map_err(throttled)?;
        let admitted = account.zip(exchange.verify(message)).ok_or_else(wrong)?;
        throttle.succeeded(&exchange.name, peer.address.ip());
        Ok(admitted)
    }
}

fn wrong() -> Error {
    Error::Unauthenticated("the user or the password is wrong".into())
}

fn throttled(pause: Duration) -> Error {
    let seconds = pause.as_secs_f64().ceil();
    Error::Throttled(format!("too many wrong passwords; try again in {seconds} s"))
}

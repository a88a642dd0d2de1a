//! Who has signed in at this server (U15). Sessions end with the process.
//!
//! A session has two secrets. Scripts cannot read the cookie, but browsers send it to every port of
//! the host. The second secret stays in the page's storage, which belongs to one port.

use access::{Account, Digest, Secret};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

pub(super) const LIFETIME: Duration = Duration::from_secs(12 * 3_600);
/// The sessions of one user. A further sign-in ends the oldest.
const PER_USER_MAX: usize = 100;

struct Session {
    secret: Digest,
    /// The account at the time of the sign-in.
    account: Arc<Account>,
    until: Instant,
}

/// The sessions, by the digests of their cookies.
#[derive(Default)]
pub(super) struct Sessions(BTreeMap<Digest, Session>);

impl Sessions {
    /// Begins a session, and returns its cookie and its second secret.
    pub fn begin(&mut self, account: Arc<Account>, now: Instant) -> (Secret, Secret) {
        let own = self.0.values().filter(|session| session.account.user.id == account.user.id);
        let ends: Vec<Instant> = own.map(|session| session.until).collect();
        let oldest = ends.iter().min().filter(|_| ends.len() >= PER_USER_MAX);
        self.0.retain(|_, session| now < session.until && Some(&session.until) != oldest);
        let (cookie, secret) = (Secret::random(), Secret::random());
        self.0.insert(
            cookie.digest(),
            Session { secret: secret.digest(), account, until: now + LIFETIME },
        );
        (cookie, secret)
    }

    /// The account that has signed in with both secrets.
    pub fn find(&self, cookie: &Digest, secret: &Digest, now: Instant) -> Option<Arc<Account>> {
        let session = self.0.get(cookie)?;
        (session.secret == *secret && now < session.until).then(|| session.account.clone())
    }

    pub fn end(&mut self, cookie: &Digest) {
        self.0.remove(cookie);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_session_needs_both_secrets_and_lasts_twelve_hours() {
        let (mut sessions, now) = (Sessions::default(), Instant::now());
        let (cookie, secret) = sessions.begin(Account::unlimited(), now);
        let (cookie, secret) = (cookie.digest(), secret.digest());
        assert!(sessions.find(&cookie, &secret, now + LIFETIME / 2).is_some());
        assert!(sessions.find(&cookie, &cookie, now).is_none());
        assert!(sessions.find(&cookie, &secret, now + LIFETIME).is_none());
    }

    #[test]
    fn the_sessions_of_a_user_are_bounded() {
        let (mut sessions, now) = (Sessions::default(), Instant::now());
        for second in 0..2 * PER_USER_MAX as u64 {
            sessions.begin(Account::unlimited(), now + Duration::from_secs(second));
        }
        assert_eq!(sessions.0.len(), PER_USER_MAX);
    }
}

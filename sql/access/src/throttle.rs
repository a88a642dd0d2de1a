//! Pauses after wrong passwords (U9). The caller supplies the time.
//!
//! A pause concerns one pair of a user and an address, so that nobody can lock another's account.

use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv6Addr};
use std::time::{Duration, Instant};

/// The number of failures that begins the first pause.
const FAILURES_FREE: u32 = 5;
const PAUSE_FIRST: Duration = Duration::from_secs(1);
const PAUSE_MAX: Duration = Duration::from_secs(60);
/// Failures are forgotten after so long without another.
const KEPT: Duration = Duration::from_secs(15 * 60);
/// The maximum number of pairs.
const PAIRS_MAX: usize = 10_000;

type Pair = (String, IpAddr);

/// For each pair, the number of failures in a row and the time of the last.
#[derive(Default)]
pub(crate) struct Throttle(BTreeMap<Pair, (u32, Instant)>);

impl Throttle {
    /// Begins an attempt, which counts as a failure until it [succeeds](Self::succeeded). So
    /// concurrent attempts gain nothing.
    ///
    /// # Errors
    /// Returns the rest of the pause.
    pub fn attempt(&mut self, user: &str, address: IpAddr, now: Instant) -> Result<(), Duration> {
        let pair = pair(user, address);
        let known = self.0.get(&pair).filter(|(_, at)| now < *at + KEPT);
        let (failures, at) = known.copied().unwrap_or((0, now));
        if let Some(doublings) = failures.checked_sub(FAILURES_FREE) {
            let pause = PAUSE_FIRST.saturating_mul(2_u32.saturating_pow(doublings)).min(PAUSE_MAX);
            if now < at + pause {
                return Err(at + pause - now);
            }
        }
        if self.0.len() >= PAIRS_MAX && !self.0.contains_key(&pair) {
            // Forget the pair with the fewest failures, so that new names cannot end a pause.
            self.0.retain(|_, (_, at)| now < *at + KEPT);
            let least = self.0.iter().min_by_key(|(_, count)| *count).map(|(pair, _)| pair.clone());
            self.0.retain(|pair, _| Some(pair) != least.as_ref());
        }
        self.0.insert(pair, (failures.saturating_add(1), now));
        Ok(())
    }

    pub fn succeeded(&mut self, user: &str, address: IpAddr) {
        self.0.remove(&pair(user, address));
    }
}

/// One host usually has a whole /64 network of IPv6.
fn pair(user: &str, address: IpAddr) -> Pair {
    let host = match address.to_canonical() {
        IpAddr::V6(address) => Ipv6Addr::from_bits(address.to_bits() >> 64 << 64).into(),
        address => address,
    };
    (user.to_owned(), host)
}

#[cfg(test)]
mod tests {
    use super::*;

    const HERE: IpAddr = IpAddr::V4(std::net::Ipv4Addr::LOCALHOST);

    fn after_five_failures(now: Instant) -> Throttle {
        let mut throttle = Throttle::default();
        (0..5).for_each(|_| throttle.attempt("ada", HERE, now).unwrap());
        throttle
    }

    #[test]
    fn pauses_double_up_to_a_minute() {
        let mut now = Instant::now();
        let mut throttle = after_five_failures(now);
        for seconds in [1, 2, 4, 8, 16, 32, 60, 60] {
            let pause = Duration::from_secs(seconds);
            assert_eq!(throttle.attempt("ada", HERE, now), Err(pause));
            now += pause;
            assert_eq!(throttle.attempt("ada", HERE, now), Ok(()));
        }
        throttle.succeeded("ada", HERE);
        assert_eq!(throttle.attempt("ada", HERE, now), Ok(()));
    }

    #[test]
    fn a_pause_concerns_one_user_at_one_address() {
        let now = Instant::now();
        let mut throttle = after_five_failures(now);
        assert_eq!(throttle.attempt("bob", HERE, now), Ok(()));
        assert_eq!(throttle.attempt("ada", [192, 0, 2, 1].into(), now), Ok(()));
    }

    #[test]
    fn many_names_neither_grow_the_table_nor_end_a_pause() {
        let now = Instant::now();
        let mut throttle = after_five_failures(now);
        (0..PAIRS_MAX + 20).for_each(|n| throttle.attempt(&format!("u{n}"), HERE, now).unwrap());
        assert_eq!(throttle.0.len(), PAIRS_MAX);
        assert_eq!(throttle.attempt("ada", HERE, now), Err(PAUSE_FIRST));
    }
}

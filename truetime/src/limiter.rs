//! Rate-limits requests with one token bucket per source address. The number of buckets is also
//! limited.
//!
//! The first request that finds its bucket empty gets an explicit refusal. Later requests are
//! ignored until a token is available again.
//!
//! If the bucket table is full when a new source arrives, the fullest bucket is evicted, and the
//! new source starts with one token. So a new source is always admitted, and an evicted source
//! gains at most one token. A client with more addresses than the table has buckets gets an answer
//! every time it switches address. This is harmless, because only clients with the masters' key get
//! answers, and such a client could get just as many by sending slowly from each address.

use core::net::IpAddr;
use std::collections::BTreeMap;

/// One token, in the units of [`Bucket::content`]. A bucket gains `per_second` of these units each
/// nanosecond.
const TOKEN: u64 = 1_000_000_000;

/// The admission decision for a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Admission {
    /// Answer the request.
    Admitted,
    /// Reply that the request came too soon.
    Refused,
    /// Do not answer the request.
    Ignored,
}

/// The limits of a [`Limiter`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LimiterConfig {
    /// The maximum sustained request rate per source, in requests per second. At least one.
    pub per_second: u32,
    /// The maximum burst size per source. At least one.
    pub burst: u32,
    /// The maximum number of sources that have a bucket at any one time. At least one.
    pub sources_max: usize,
}

impl Default for LimiterConfig {
    /// Returns limits that allow several daemons on one host to poll every few seconds.
    fn default() -> LimiterConfig {
        LimiterConfig { per_second: 100, burst: 200, sources_max: 1_024 }
    }
}

/// Token buckets, keyed by IP address. Ports are ignored, because a client can change them freely.
#[derive(Debug)]
pub struct Limiter {
    config: LimiterConfig,
    buckets: BTreeMap<IpAddr, Bucket>,
}

#[derive(Debug)]
struct Bucket {
    /// The tokens in the bucket at time `filled_ns`, in billionths of a token.
    content: u64,
    filled_ns: u64,
    told: bool,
}

impl Limiter {
    /// Creates a limiter that has seen no sources yet. A limit of zero is treated as one.
    pub fn new(config: LimiterConfig) -> Limiter {
        let config = LimiterConfig {
            per_second: config.per_second.max(1),
            burst: config.burst.max(1),
            sources_max: config.sources_max.max(1),
        };
        Limiter { config, buckets: BTreeMap::new() }
    }

    /// Decides whether to answer a request from `source` that arrives at `now_ns`. If the clock
    /// goes backwards, no tokens accrue until it has caught up.
    pub fn admit(&mut self, source: IpAddr, now_ns: u64) -> Admission {
        let LimiterConfig { per_second, burst, sources_max } = self.config;
        let full = u64::from(burst) * TOKEN;
        if !self.buckets.contains_key(&source) {
            let crowded = self.buckets.len() >= sources_max;
            if crowded {
                self.remove_fullest(now_ns);
            }
            let content = if crowded { TOKEN } else { full };
            self.buckets.insert(source, Bucket { content, filled_ns: now_ns, told: false });
        }
        let Some(bucket) = self.buckets.get_mut(&source) else { return Admission::Ignored };
        bucket.content = bucket.content_at(now_ns, per_second, full);
        bucket.filled_ns = bucket.filled_ns.max(now_ns);
        if bucket.content >= TOKEN {
            bucket.content -= TOKEN;
            bucket.told = false;
            return Admission::Admitted;
        }
        if bucket.told {
            return Admission::Ignored;
        }
        bucket.told = true;
        Admission::Refused
    }

    fn remove_fullest(&mut self, now_ns: u64) {
        let LimiterConfig { per_second, burst, .. } = self.config;
        let full = u64::from(burst) * TOKEN;
        // Among equally full buckets, evict the least recently used.
        let rank = |bucket: &Bucket| {
            let content = bucket.content_at(now_ns, per_second, full);
            (content, u64::MAX - bucket.filled_ns)
        };
        let fullest = self.buckets.iter().max_by_key(|(_, bucket)| rank(bucket));
        if let Some(source) = fullest.map(|(source, _)| *source) {
            self.buckets.remove(&source);
        }
    }
}

impl Bucket {
    fn content_at(&self, now_ns: u64, per_second: u32, full: u64) -> u64 {
        let earned = now_ns.saturating_sub(self.filled_ns).saturating_mul(u64::from(per_second));
        self.content.saturating_add(earned).min(full)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use Admission::{Admitted, Ignored, Refused};

    const S: u64 = 1_000_000_000;

    fn limiter(per_second: u32, burst: u32, sources_max: usize) -> Limiter {
        Limiter::new(LimiterConfig { per_second, burst, sources_max })
    }

    fn source(n: u32) -> IpAddr {
        IpAddr::from(n.to_be_bytes())
    }

    fn admitted(limiter: &mut Limiter, source: IpAddr, at_ns: impl Iterator<Item = u64>) -> usize {
        at_ns.filter(|ns| limiter.admit(source, *ns) == Admitted).count()
    }

    #[test]
    fn a_burst_is_answered_then_refused_then_ignored() {
        let mut limiter = limiter(10, 3, 8);
        let mut ask = |ns| limiter.admit(source(1), ns);
        assert_eq!([ask(S), ask(S), ask(S)], [Admitted; 3]);
        assert_eq!([ask(S), ask(S), ask(S + 99_999_999)], [Refused, Ignored, Ignored]);
        assert_eq!([ask(S + 100_000_000), ask(S + 100_000_001)], [Admitted, Refused]);
    }

    #[test]
    fn the_rate_limits_in_the_long_run_and_an_idle_source_saves_one_burst() {
        let mut limiter = limiter(10, 3, 8);
        let every_ms = (0..60_000).map(|ms| ms * 1_000_000);
        assert_eq!(admitted(&mut limiter, source(1), every_ms), 3 + 599);
        let later = (0..10).map(|_| 1_000_000 * S);
        assert_eq!(admitted(&mut limiter, source(1), later), 3);
    }

    #[test]
    fn each_source_has_its_own_bucket() {
        let mut limiter = limiter(1, 2, 8);
        assert_eq!(admitted(&mut limiter, source(1), (0..100).map(|_| S)), 2);
        assert_eq!(admitted(&mut limiter, source(2), (0..100).map(|_| S)), 2);
    }

    #[test]
    fn a_clock_that_goes_back_adds_no_tokens() {
        let mut limiter = limiter(10, 1, 8);
        let mut ask = |ns| limiter.admit(source(1), ns);
        assert_eq!([ask(10 * S), ask(5 * S), ask(10 * S + 1)], [Admitted, Refused, Ignored]);
        assert_eq!(ask(10 * S + 100_000_000), Admitted);
    }

    #[test]
    fn a_full_table_drops_full_buckets_first() {
        let mut limiter = limiter(1, 2, 2);
        assert_eq!(admitted(&mut limiter, source(1), [S; 5].into_iter()), 2);
        assert_eq!(limiter.admit(source(2), S), Admitted);
        // Source 2 has a token left, so its bucket is removed. Source 1 has none and keeps its
        // bucket.
        assert_eq!(limiter.admit(source(3), S), Admitted);
        assert_eq!(limiter.buckets.len(), 2);
        assert_eq!(limiter.admit(source(1), S), Ignored);
    }

    /// Three clients compete for a bucket table that is full: the first has a thousand addresses,
    /// the second asks once per second, and the third asks too often.
    #[test]
    fn a_full_table_admits_new_sources_and_dropped_ones_gain_nothing() {
        let mut limiter = limiter(10, 20, 64);
        let good = source(1);
        let greedy = source(2);
        let mut answered = [0; 3];
        for ms in 0..10_000u32 {
            let now_ns = S + u64::from(ms) * 1_000_000;
            let mut ask = |who: usize, source| {
                answered[who] += u32::from(limiter.admit(source, now_ns) == Admitted);
            };
            ask(0, source(1_000 + ms % 1_000));
            ask(1, greedy);
            if ms % 1_000 == 0 {
                ask(2, good);
            }
        }
        let [_, greedy, good] = answered;
        assert_eq!(good, 10, "a source within its rate is always answered");
        // On its own, the greedy source would get 20 + 100 answers. Here the other clients fill the
        // table, so its bucket is sometimes evicted. Each eviction gains it at most one token.
        assert!(greedy <= 20 + 200, "{greedy}");
        assert_eq!(limiter.buckets.len(), 64);
        let now = [11 * S; 5].into_iter();
        assert_eq!(admitted(&mut limiter, source(9), now), 1, "a new source gets no burst");
    }

    #[test]
    fn limits_of_zero_count_as_one() {
        let mut limiter = limiter(0, 0, 0);
        assert_eq!(limiter.admit(source(1), 0), Admitted);
        assert_eq!(limiter.admit(source(1), 0), Refused);
        assert_eq!(limiter.admit(source(2), 0), Admitted);
        assert_eq!(limiter.admit(source(1), S), Admitted);
    }
}

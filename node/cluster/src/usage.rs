//! The load and size of the groups that this node leads, for its heartbeats. The values are
//! estimates, used only for placement and `meridian admin hot`.

use proto::control::RangeUsage;
use proto::{GroupId, KeyRange};
use spanserver::Server;
use spanserver::runtime::Node;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};
use truetime::Timestamp;
use txn::server::Usage;

/// The approximate window over which the request rate is averaged.
const AVERAGED_OVER: Duration = Duration::from_secs(10);
/// How often an active group's size is measured.
const SIZED_EVERY: Duration = Duration::from_secs(5);
/// Maximum number of ranges in one heartbeat. The busiest and the largest ones are chosen.
const RANGES_MAX: usize = 1_000;
/// Maximum number of ranges that are reported with sampled keys.
const SAMPLED_MAX: usize = 32;
/// Maximum number of samples per range. Reads and writes are limited separately.
const SAMPLES_MAX: usize = 64;
/// The middle key of a range is determined only if the range has at least this many bytes, which is
/// the lowest `--split-bytes`. A split by load does not use the middle key.
const MIDDLE_FROM_BYTES: u64 = 1 << 20;
/// The search for a middle key ends when its error is at most 1 / `PRECISION` of the range's size.
const PRECISION: u64 = 50;

/// The latest measurement of a group.
struct GroupUsage {
    at: Instant,
    requests: u64,
    rate: f64,
    sized: Option<Instant>,
    ranges: Vec<RangeUsage>,
}

/// Measures the load and size of groups; see the [module documentation](self).
#[derive(Default)]
pub(crate) struct UsageMeter(BTreeMap<GroupId, GroupUsage>);

/// The number of requests that a group has received, and the group's key ranges. A group is idle if
/// neither has changed since the previous measurement.
type State = (u64, Vec<KeyRange>);

/// The counters that were read from one group. `busy` is `None` if the group is idle.
struct Reading {
    group: GroupId,
    requests: u64,
    busy: Option<(Usage, Vec<KeyRange>)>,
}

impl UsageMeter {
    /// Measures the groups that this node leads.
    pub async fn measure(&mut self, node: &Arc<Node>) -> Vec<RangeUsage> {
        let Ok(now) = node.clock().now() else { return Vec::new() };
        let before = self.0.iter().map(|(group, known)| (*group, known.state())).collect();
        let readings = node.inspect(move |server| read_groups(server, &before)).await;
        let readings: Vec<Reading> = readings.into_iter().flatten().collect();
        // Reading sizes from disk is a blocking operation, so do it on a blocking thread.
        let mut meter = std::mem::take(self);
        let node = node.clone();
        let measured = tokio::task::spawn_blocking(move || {
            meter.update(&node, now.latest(), readings);
            let report = meter.report();
            (meter, report)
        });
        // The process is exiting.
        let Ok((meter, report)) = measured.await else { return Vec::new() };
        *self = meter;
        report
    }

    fn update(&mut self, node: &Node, now: Timestamp, readings: Vec<Reading>) {
        self.0.retain(|group, _| readings.iter().any(|reading| reading.group == *group));
        for Reading { group, requests, busy } in readings {
            let at = Instant::now();
            let known = self.0.entry(group).or_insert_with(|| GroupUsage {
                at,
                requests,
                rate: 0.0,
                sized: None,
                ranges: Vec::new(),
            });
            known.update_rate(at, requests);
            if let Some((usage, ranges)) = busy {
                known.update_ranges(node, now, group, &usage, ranges);
            }
            let rate = known.rate;
            known.divide_rate(rate);
        }
    }

    /// Selects the ranges to report: the busiest and the largest ones.
    fn report(&self) -> Vec<RangeUsage> {
        let mut all: Vec<&RangeUsage> = self.0.values().flat_map(|known| &known.ranges).collect();
        // Sort by the product of rate and size, so that both busy and large ranges come first.
        all.sort_by_key(|usage| std::cmp::Reverse((usage.rate + 1) * ((usage.bytes >> 20) + 1)));
        let chosen = all.into_iter().take(RANGES_MAX).enumerate().map(|(index, usage)| {
            let plain = || RangeUsage {
                group: usage.group,
                range: usage.range.clone(),
                bytes: usage.bytes,
                rate: usage.rate,
                middle: usage.middle.clone(),
                writes: Vec::new(),
                reads: Vec::new(),
            };
            if index < SAMPLED_MAX { usage.clone() } else { plain() }
        });
        chosen.collect()
    }
}

/// Reads the counters of the groups that this node leads. A group is idle if its number of requests
/// and its ranges are the same as in `before`. The ranges are compared too, because they can change
/// without a request to the group.
fn read_groups(server: &Server, before: &BTreeMap<GroupId, State>) -> Vec<Reading> {
    let led = server
        .groups()
        .filter(|(id, group)| *id != GroupId::ROOT && group.manager().serving().is_some());
    let readings = led.map(|(group, replica)| {
        let manager = replica.manager();
        let requests = manager.usage().requests;
        let ranges: Vec<KeyRange> = manager.holdings().ranges().collect();
        let state = (requests, ranges);
        let news = before.get(&group) != Some(&state);
        let busy = news.then(|| (manager.usage().clone(), state.1));
        Reading { group, requests, busy }
    });
    readings.collect()
}

impl GroupUsage {
    fn state(&self) -> State {
        (self.requests, self.ranges.iter().map(|usage| usage.range.clone()).collect())
    }

    fn update_rate(&mut self, at: Instant, requests: u64) {
        let passed = at.duration_since(self.at).as_secs_f64();
        if passed > 0.0 {
            let weight = 1.0 - (-passed / AVERAGED_OVER.as_secs_f64()).exp();
            let rate = requests.saturating_sub(self.requests) as f64 / passed;
            self.rate += weight * (rate - self.rate);
            (self.at, self.requests) = (at, requests);
        }
    }

    /// Updates the ranges' sampled keys, and periodically their sizes.
    fn update_ranges(
        &mut self,
        node: &Node,
        now: Timestamp,
        group: GroupId,
        usage: &Usage,
        ranges: Vec<KeyRange>,
    ) {
        let resized = self.sized.is_none_or(|at| at.elapsed() >= SIZED_EVERY)
            || !self.ranges.iter().map(|known| &known.range).eq(&ranges);
        if resized {
            self.sized = Some(Instant::now());
        }
        let old = std::mem::take(&mut self.ranges);
        for range in ranges {
            let known = old.iter().find(|known| known.range == range).filter(|_| !resized);
            let bytes = known.map_or_else(|| node.range_bytes(group, &range), |known| known.bytes);
            let middle = match known {
                Some(known) => known.middle.clone(),
                None if bytes < MIDDLE_FROM_BYTES => None,
                None => node.key_behind(group, &range, bytes / 2, bytes / PRECISION),
            };
            let age = |at: &Timestamp| now.micros().saturating_sub(at.micros()) / 1_000;
            let writes = usage.writes.iter().rev().filter(|(_, key)| range.contains(key));
            let writes = writes.take(SAMPLES_MAX).map(|(at, key)| (age(at), key.clone())).collect();
            let reads = usage.reads.iter().rev().filter(|key| range.contains(key));
            let reads = reads.take(SAMPLES_MAX).cloned().collect();
            self.ranges.push(RangeUsage { group, range, bytes, rate: 0, middle, writes, reads });
        }
    }

    /// Divides the group's rate among its ranges, in proportion to their sampled keys. Without
    /// samples, each range gets the whole rate.
    fn divide_rate(&mut self, rate: f64) {
        let noted = |usage: &RangeUsage| (usage.writes.len() + usage.reads.len()) as f64;
        let all: f64 = self.ranges.iter().map(noted).sum();
        for usage in &mut self.ranges {
            let part = if all > 0.0 { noted(usage) / all } else { 1.0 };
            usage.rate = (rate * part).round() as u64;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_rate_follows_the_requests() {
        let at = Instant::now();
        let mut known = GroupUsage { at, requests: 0, rate: 0.0, sized: None, ranges: Vec::new() };
        for second in 1..=60 {
            known.update_rate(at + Duration::from_secs(second), second * 500);
        }
        assert!((490.0..=501.0).contains(&known.rate), "{}", known.rate);
        for second in 61..=120 {
            known.update_rate(at + Duration::from_secs(second), 60 * 500);
        }
        assert!(known.rate < 5.0, "{}", known.rate);
    }
}

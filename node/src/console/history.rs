//! Throughput and latency of the last hour, added up over all servers.

use crate::console::api::Page;
use crate::console::recorder::{HISTORY, SERIES, STEP_MS, Step};
use serde_json::{Value, json};
use std::collections::BTreeMap;
use txn::histogram::Histogram;

/// A shorter part of a step gives no useful rate.
const LENGTH_MS_MIN: u64 = 1_000;

pub(super) async fn answer(page: Page<'_>) -> Value {
    let (servers, missing) = page.measurements::<Vec<Step>>(HISTORY).await;
    let mut steps: BTreeMap<u64, Vec<&Step>> = BTreeMap::new();
    for step in servers.iter().flatten().filter(|step| step.length_ms >= LENGTH_MS_MIN) {
        steps.entry(step.at_ms).or_default().push(step);
    }
    let points: Vec<Value> = steps.into_iter().map(|(at_ms, steps)| point(at_ms, &steps)).collect();
    json!({ "step_ms": STEP_MS, "missing": missing, "points": points })
}

/// The sum of one histogram over several steps.
pub(super) fn sum<'s>(steps: impl IntoIterator<Item = &'s Step>, name: &str) -> Histogram {
    let mut sum = Histogram::default();
    steps.into_iter().for_each(|step| sum += step.histogram(series(name)));
    sum
}

fn series(name: &str) -> usize {
    SERIES.iter().position(|known| *known == name).expect("callers name one of SERIES")
}

fn point(at_ms: u64, steps: &[&Step]) -> Value {
    let rate = |count: &dyn Fn(&Step) -> u64| -> f64 {
        steps.iter().map(|step| count(step) as f64 * 1e3 / step.length_ms as f64).sum()
    };
    let mut point = json!({ "at_ms": at_ms, "aborts": rate(&|step| step.aborts) });
    for name in ["commit", "read", "statement"] {
        point[format!("{name}s")] = rate(&|step| step.histogram(series(name)).count()).into();
    }
    for name in SERIES {
        let all = sum(steps.iter().copied(), name);
        point[format!("{name}_p50_us")] = all.quantile_us(0.5).map(f64::round).into();
        point[format!("{name}_p99_us")] = all.quantile_us(0.99).map(f64::round).into();
    }
    point
}

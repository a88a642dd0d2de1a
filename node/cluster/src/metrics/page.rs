//! Text in the format of Prometheus.
//!
//! All values are finished when a page is requested. The client libraries keep their own counters,
//! and an adapter for finished ones is longer than this writer.

use std::fmt::Display;
use txn::histogram::{BOUNDS_US, Histogram};

/// A part of the page `/metrics`. Each name gets the prefix `meridian_`.
#[derive(Default)]
pub struct Page(pub String);

impl Page {
    /// Adds a number that only grows.
    pub fn counter(&mut self, name: &str, help: &str, value: u64) {
        self.family(name, "counter", help);
        self.series(name, &[], value);
    }

    /// Adds a number that can fall.
    pub fn gauge(&mut self, name: &str, help: &str, value: impl Display) {
        self.family(name, "gauge", help);
        self.series(name, &[], value);
    }

    /// Adds a histogram of times, in seconds.
    pub fn histogram(&mut self, name: &str, help: &str, histogram: &Histogram) {
        self.family(name, "histogram", help);
        let (bucket, mut count) = (format!("{name}_bucket"), 0);
        for (bound_us, more) in BOUNDS_US.into_iter().zip(histogram.buckets) {
            count += more;
            self.series(&bucket, &[("le", &(bound_us as f64 / 1e6))], count);
        }
        self.series(&bucket, &[("le", &"+Inf")], histogram.count());
        self.series(&format!("{name}_sum"), &[], histogram.sum_us as f64 / 1e6);
        self.series(&format!("{name}_count"), &[], histogram.count());
    }

    /// Begins a metric. All its [`series`](Self::series) must follow at once.
    pub fn family(&mut self, name: &str, kind: &str, help: &str) {
        self.0 += &format!("# HELP meridian_{name} {help}\n# TYPE meridian_{name} {kind}\n");
    }

    /// Adds the value for some labels.
    pub fn series(&mut self, name: &str, labels: &[(&str, &dyn Display)], value: impl Display) {
        let label = |(name, text): &(&str, &dyn Display)| {
            let text = text.to_string().replace('\\', r"\\").replace('"', "\\\"");
            format!("{name}=\"{}\"", text.replace('\n', r"\n"))
        };
        let labels = Vec::from_iter(labels.iter().map(label)).join(",");
        let labels = if labels.is_empty() { labels } else { format!("{{{labels}}}") };
        self.0 += &format!("meridian_{name}{labels} {value}\n");
    }
}

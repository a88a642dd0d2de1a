//! A server's files for `meridian admin report`. They hold no rows, parameters or secrets.

use crate::http::metrics_of;
use crate::server::Inner;
use serde_json::json;
use std::collections::BTreeMap;
use truetime::providers::real_ns;

impl Inner {
    /// The answer to [`access::Question::Report`].
    pub async fn report_files(&self) -> BTreeMap<&'static str, String> {
        let mut files = BTreeMap::from_iter(self.report_files.iter().flat_map(|of| of.files()));
        files.insert("metrics.txt", metrics_of(self).await.unwrap_or_else(|reason| reason));
        files.insert("clock.json", format!("{:#}\n", self.clock_report()));
        files
    }

    fn clock_report(&self) -> serde_json::Value {
        let (reading, time) = (self.clock.clock.read(), self.root.time.as_ref());
        let now = reading.as_ref().ok().map(|reading| reading.interval);
        json!({
            "wall_us": time.map_or_else(real_ns, |time| time.clock.wall_ns()) / 1_000,
            "earliest_us": now.map(|now| now.earliest().micros()),
            "latest_us": now.map(|now| now.latest().micros()),
            "error": reading.err().map(|error| error.to_string()),
            "sources": format!("{:?}", self.clock.clock.sources()),
            "cluster_time": time.map(|time| time.overview()),
            "list": time.map(|time| time.clock.with(|state, _| state.keepers().clone())),
        })
    }
}

//! What a server or the emulator adds to the pages and answers of its node: the metrics of its
//! work, the measurements for the console, and the warnings about its listeners.

use access::Guard;
use cluster::internal::Program;
use futures::future::BoxFuture;
use meridian_console::Recorder;
use std::fmt::Display;
use std::net::SocketAddr;
use std::sync::Arc;
use txn::histogram::{BOUNDS_US, Histogram};
use txn::server::tally::Cause;

/// The parts of the process that these answers come from.
pub(crate) struct Parts {
    pub recorder: Arc<Recorder>,
    pub guard: Arc<Guard>,
    /// The memory limit of all statements together, in bytes.
    pub query_memory: usize,
    /// The ports that clients use, each with its name for a warning.
    pub listeners: Vec<(String, SocketAddr)>,
    pub is_tls: bool,
}

impl Program for Parts {
    fn metrics(&self) -> BoxFuture<'_, String> {
        Box::pin(self.render())
    }

    fn measure<'a>(&'a self, topic: &'a str) -> BoxFuture<'a, serde_json::Value> {
        Box::pin(self.recorder.measure(topic))
    }

    /// U2 and U6.
    fn listener_warnings(&self) -> Vec<(String, String)> {
        if self.guard.is_enforcing() {
            let message = "without TLS, every program on a server's host is an administrator";
            let hint = "start the servers with --tls-cert, --tls-key and --tls-ca";
            return Vec::from_iter((!self.is_tls).then(|| (message.to_owned(), hint.to_owned())));
        }
        let who = if self.is_tls { "every client with a certificate" } else { "every client" };
        let open = self.listeners.iter().filter(|(_, address)| !address.ip().is_loopback());
        let warning = |(listener, address): &(String, SocketAddr)| {
            let message = format!(
                "the universe has no users, so {who} may do everything at {listener} {address}"
            );
            (message, "create the first user with `meridian admin users init NAME`".to_owned())
        };
        open.map(warning).collect()
    }
}

impl Parts {
    async fn render(&self) -> String {
        let meters = self.recorder.meters().await;
        let databases = self.recorder.databases();
        let statements = databases.statement_totals();
        let mut page = Page(String::new());
        page.counter(
            "commits_total",
            "Commits that this node has decided.",
            meters.commits.count(),
        );
        page.family("aborts_total", "counter", "Attempts that a group led here has aborted.");
        for (cause, name) in Cause::ALL {
            page.line(
                format_args!("aborts_total{{cause=\"{name}\"}}"),
                meters.tally.aborts[cause as usize],
            );
        }
        page.counter(
            "reads_total",
            "Read requests that this node has answered.",
            meters.reads.count(),
        );
        page.counter(
            "statements_total",
            "Statements that this process has run.",
            statements.times.count(),
        );
        page.counter(
            "statements_failed_total",
            "Statements of this process that have failed.",
            statements.failed,
        );
        page.counter(
            "access_refusals_total",
            "Requests that a listener has refused.",
            self.guard.log().refusals(),
        );
        for (name, help, histogram) in [
            ("commit_seconds", "From the arrival of a commit to its reply.", meters.commits),
            ("read_seconds", "From the arrival of a read request to its reply.", meters.reads),
            ("statement_seconds", "The time of a statement of this process.", statements.times),
            (
                "commit_wait_seconds",
                "The part of a commit wait that replication did not hide.",
                meters.commit_waits,
            ),
            ("lock_wait_seconds", "The time of a wait for a lock.", meters.tally.lock_waits),
            ("log_sync_seconds", "The time of one write and sync of the log.", meters.syncs),
        ] {
            page.histogram(name, help, &histogram);
        }
        let help =
            "Chosen entries that the slowest follower lacks, in the groups led by this node.";
        page.gauge("follower_lag_entries_max", help, meters.follower_lag);
        page.gauge(
            "query_memory_bytes",
            "Memory of running statements.",
            databases.query_memory().used(),
        );
        page.gauge("query_memory_limit_bytes", "The limit of that memory.", self.query_memory);
        if let Some(age) = self.guard.age() {
            page.gauge(
                "users_age_seconds",
                "Age of this node's copy of the users.",
                age.as_secs_f64(),
            );
        }
        page.0
    }
}

/// Text in the format of Prometheus. Its client library cannot take a finished histogram.
struct Page(String);

impl Page {
    fn family(&mut self, name: &str, kind: &str, help: &str) {
        self.0 += &format!("# HELP meridian_{name} {help}\n# TYPE meridian_{name} {kind}\n");
    }

    fn line(&mut self, series: impl Display, value: impl Display) {
        self.0 += &format!("meridian_{series} {value}\n");
    }

    fn counter(&mut self, name: &str, help: &str, value: u64) {
        self.family(name, "counter", help);
        self.line(name, value);
    }

    fn gauge(&mut self, name: &str, help: &str, value: impl Display) {
        self.family(name, "gauge", help);
        self.line(name, value);
    }

    fn histogram(&mut self, name: &str, help: &str, histogram: &Histogram) {
        self.family(name, "histogram", help);
        let mut count = 0;
        for (bound_us, more) in BOUNDS_US.into_iter().zip(histogram.buckets) {
            count += more;
            self.line(format_args!("{name}_bucket{{le=\"{}\"}}", bound_us as f64 / 1e6), count);
        }
        self.line(format_args!("{name}_bucket{{le=\"+Inf\"}}"), histogram.count());
        self.line(format_args!("{name}_sum"), histogram.sum_us as f64 / 1e6);
        self.line(format_args!("{name}_count"), histogram.count());
    }
}

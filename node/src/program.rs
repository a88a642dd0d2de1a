//! What a server or the emulator adds to the pages and answers of its node: the metrics of its
//! work, the measurements for the console, and the warnings about its listeners.

use crate::backups::Backups;
use crate::console::Recorder;
use crate::threads::Pulse;
use access::Guard;
use cluster::metrics::Page;
use cluster::{Condition, Program};
use futures::future::BoxFuture;
use parking_lot::Mutex;
use proto::NodeId;
use sql::Load;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};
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
    /// `None` in the emulator.
    pub server: Option<ServerParts>,
}

/// The parts that only a server has.
pub(crate) struct ServerParts {
    pub node: NodeId,
    pub backups: Arc<Backups>,
    /// The pools of threads, by name.
    pub pulses: Mutex<Vec<(&'static str, Pulse)>>,
    pub dropped_lines: DroppedLines,
    /// That number when it was last seen to grow, and the time.
    pub last_drop: Mutex<(u64, Option<Instant>)>,
}

/// Returns the number of lines that the log has dropped.
pub type DroppedLines = Arc<dyn Fn() -> u64 + Send + Sync>;

/// A refusal or a dropped line is reported for this long.
const RECENT: Duration = Duration::from_secs(60);

impl ServerParts {
    fn has_dropped_lines(&self) -> bool {
        let (mut last, count) = (self.last_drop.lock(), (self.dropped_lines)());
        if count > last.0 {
            *last = (count, Some(Instant::now()));
        }
        last.1.is_some_and(|at| at.elapsed() < RECENT)
    }
}

impl Program for Parts {
    fn metrics(&self) -> BoxFuture<'_, String> {
        Box::pin(self.render())
    }

    fn measure<'a>(&'a self, topic: &'a str) -> BoxFuture<'a, serde_json::Value> {
        Box::pin(self.recorder.measure(topic))
    }

    fn conditions(&self) -> Vec<Condition> {
        let Some(server) = &self.server else { return Vec::new() };
        let node = server.node;
        let mut all = server.backups.conditions();
        for stall in self.stalls() {
            let hint = "look for long statements with SHOW QUERIES; otherwise restart the server";
            all.push(Condition::warning("threads", format!("{node}: {stall}"), hint));
        }
        if self.recorder.databases().load().since_refusal.is_some_and(|age| age < RECENT) {
            let message =
                format!("{node} is overloaded, and has refused statements in the last minute");
            let hint = "find long statements with SHOW QUERIES, and end them with CANCEL QUERY";
            all.push(Condition::warning("overload", message, hint).note_if(true));
        }
        for obstacle in self.recorder.databases().stored().obstacles() {
            let hint =
                "remove the cause; the work then continues by itself, and SHOW JOBS has its state";
            all.push(Condition::warning("job", obstacle, hint));
        }
        if server.has_dropped_lines() {
            let message = format!("{node} has dropped lines of its log");
            let hint = "check the program that reads its standard error";
            all.push(Condition::warning("log", message, hint).note_if(true));
        }
        all
    }

    fn stalls(&self) -> Vec<String> {
        let Some(server) = &self.server else { return Vec::new() };
        let pulses = server.pulses.lock();
        let stalled = pulses.iter().filter(|(_, pulse)| pulse.is_stalled());
        stalled.map(|(name, _)| format!("the threads `{name}` do not answer")).collect()
    }

    fn queries(&self) -> BoxFuture<'_, serde_json::Value> {
        Box::pin(async { serde_json::json!(self.recorder.databases().running_queries().await) })
    }

    fn cancel_query(&self, id: u64) -> bool {
        self.recorder.databases().cancel_query(id)
    }

    fn sessions(&self, question: &access::Question) -> serde_json::Value {
        self.recorder.databases().answer_about_sessions(question)
    }

    /// U2.
    fn listener_warnings(&self) -> Vec<(String, String)> {
        if self.guard.is_enforcing() {
            return Vec::new();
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
        let mut page = Page::default();
        page.counter(
            "commits_total",
            "Commits that this node has decided.",
            meters.commits.count(),
        );
        page.family("aborts_total", "counter", "Attempts that a group led here has aborted.");
        for (cause, name) in Cause::ALL {
            page.series("aborts_total", &[("cause", &name)], meters.tally.aborts[cause as usize]);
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
            "step_seconds_max",
            "The longest step of a shard.",
            meters.longest_step_us as f64 / 1e6,
        );
        page.counter(
            "elections_total",
            "How often a replica here has begun to lead.",
            meters.tally.elections,
        );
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
        if let Some(server) = &self.server {
            server.render(&mut page, databases.load());
        }
        page.0
    }
}

impl ServerParts {
    fn render(&self, page: &mut Page, load: Load) {
        page.gauge("statements_waiting", "Statements that wait for a processor.", load.waiting);
        page.counter(
            "statements_refused_total",
            "Statements refused under overload.",
            load.refused,
        );
        let help = "Lines of the log that were not read in time.";
        page.counter("log_lines_dropped_total", help, (self.dropped_lines)());
        if let Some(oldest) = self.backups.oldest() {
            let help = "Age of the newest restorable time, in the schedule where it is oldest.";
            page.gauge("backup_age_seconds", help, oldest.as_secs_f64());
        }
    }
}

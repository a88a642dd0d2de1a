//! `meridian demo`: runs a cluster of processes on this host until Ctrl-C.
//!
//! [`plan`] chooses the nodes and their ports. [`children`] starts each node as a child process
//! that runs this program and exits with its parent. This module waits until the nodes can serve
//! requests, prints one line per node, and finally stops the nodes.

mod children;
mod plan;
mod regions;

use super::admin::Connection;
use children::Children;
use clap::Args;
use command::exit::Exit;
use command::interrupt::{self, ctrl_c};
use indicatif::{ProgressBar, ProgressStyle};
use node::status::cluster_state::ClusterState;
use node::status::gather::collect;
use plan::{Folder, Plan};
use proto::units;
use regions::Regions;
use rpc::Security;
use std::io::{self, Write};
use std::path::PathBuf;
use std::time::{Duration, Instant};
use tokio::signal::unix::{Signal, SignalKind, signal};

/// The last part of `meridian demo --help`.
pub const AFTER_HELP: &str = "\
Each node is a process with a data folder (n1/) and a log (n1.log). The nodes use gRPC on the
loopback interface, without TLS. When all groups have their replicas and a leader, the command
prints one line per node, how to connect, and the links to the web consoles; each shows the whole
cluster. Ctrl-C stops the nodes; without --data, it also removes their data.

To try in another terminal:
  meridian sql --connect 127.0.0.1:7101             open a prompt, through any node
  meridian admin status --connect 127.0.0.1:7101    show nodes, groups and leaders
  kill -9 PID                                       kill a node; the others continue to serve

Examples:
  meridian demo
  meridian demo --nodes 5 --zones a,b,c,d,e
  meridian demo --regions three-continents          delay the messages between the nodes
  meridian demo --pg-listen 127.0.0.1:5432          also serve psql and its drivers
  meridian demo --data ./cluster                    keep the data for the next start";

/// Arguments for `meridian demo`.
#[derive(Debug, Args)]
pub struct Arguments {
    /// Start this many nodes, 1 to 9 [default: 3]. With three or more, each group has three
    /// replicas.
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..=9))]
    nodes: Option<u32>,
    /// Assign these zones to the nodes, round-robin [default: a,b,c,…].
    #[arg(long, value_name = "NAMES", value_delimiter = ',')]
    zones: Vec<String>,
    /// Spread the nodes over these regions, and delay their messages accordingly.
    #[arg(long, value_name = "NAME", conflicts_with = "zones")]
    regions: Option<Regions>,
    /// Keep the data in this folder [default: a temporary folder].
    #[arg(long, value_name = "DIR")]
    data: Option<PathBuf>,
    /// Use this port for the first node, and the following ports for the other nodes [default:
    /// 7101, or any free ports].
    #[arg(long, value_name = "P")]
    base_port: Option<u16>,
    /// Serve psql and the drivers of PostgreSQL on this address of loopback, at the first node.
    #[arg(long, value_name = "HOST:PORT")]
    pg_listen: Option<String>,
    /// Serve the API of Cloud Spanner on this address of loopback, at the first node.
    #[arg(long, value_name = "HOST:PORT")]
    spanner_listen: Option<String>,
    /// Create a new cluster with this many data groups.
    #[arg(long, value_name = "N", default_value_t = 4)]
    #[arg(value_parser = clap::value_parser!(u32).range(1..=10_000))]
    groups: u32,
}

/// How long to wait for the cluster to start serving requests.
const START_TIMEOUT: Duration = Duration::from_secs(60);
const POLL_EVERY: Duration = Duration::from_millis(25);
/// How often to check for processes that have exited.
const WATCH_EVERY: Duration = Duration::from_millis(200);

/// Runs the command.
///
/// # Errors
/// A node fails to start, or all nodes have exited.
pub async fn run(mut arguments: Arguments) -> Result<(), Exit> {
    arguments.zones.extend(arguments.regions.into_iter().flat_map(Regions::zones));
    let began = Instant::now();
    interrupt::install_handler();
    let mut signals = StopSignals::listen()?;
    let folder = Folder::make(arguments.data.as_deref())?;
    let plan = Plan::make(&folder, &arguments)?;
    let mut children = Children::default();
    let result = run_nodes(&plan, &folder, &mut children, &mut signals, began).await;
    stop(&mut children, &mut signals).await;
    drop(children);
    let summary = folder.finish();
    if result.is_ok() {
        eprintln!("meridian: all nodes have ended{summary}");
    }
    result
}

/// Starts the nodes, and waits until the user ends the demo or no node is left.
async fn run_nodes(
    plan: &Plan,
    folder: &Folder,
    children: &mut Children,
    signals: &mut StopSignals,
    began: Instant,
) -> Result<(), Exit> {
    children.start(plan, folder)?;
    let seen = tokio::select! {
        seen = wait_until_serving(plan, children) => seen?,
        () = signals.next() => {
            return Err(Exit::Interrupted("interrupted before the cluster served".into()));
        }
    };
    show(plan, folder, children, &seen, began.elapsed())?;
    tokio::select! {
        ended = watch(children) => Err(ended),
        () = signals.next() => Ok(()),
    }
}

/// Waits until every node has joined and can serve requests, and every group has its replicas and a
/// leader.
async fn wait_until_serving(plan: &Plan, children: &mut Children) -> Result<ClusterState, Exit> {
    let began = Instant::now();
    let bar = spinner();
    let addresses: Vec<String> = plan.nodes.iter().map(|node| node.address()).collect();
    let mut connection = None;
    loop {
        if let Some(exit) = children.any_ended() {
            bar.finish_and_clear();
            return Err(exit);
        }
        if connection.is_none() {
            let opened = Connection::open(addresses.clone(), Security::Plaintext).await;
            connection = opened.ok();
        }
        let seen = match &connection {
            Some(connection) => collect(connection).await.ok(),
            None => None,
        };
        let ready = children.ready();
        if let Some(seen) = seen {
            let all_in = seen.map.nodes.len() >= plan.nodes.len();
            if all_in && ready == plan.nodes.len() && seen.is_settled(plan.replicas as usize) {
                bar.finish_and_clear();
                return Ok(seen);
            }
            let led = seen.groups().iter().filter(|group| group.leader.is_some()).count();
            let nodes = seen.map.nodes.len();
            let groups = seen.map.groups.len();
            bar.set_message(format!(
                "{nodes} nodes joined, {led} of {groups} groups have a leader"
            ));
        }
        if began.elapsed() > START_TIMEOUT {
            bar.finish_and_clear();
            return Err(children.not_serving(START_TIMEOUT));
        }
        tokio::time::sleep(POLL_EVERY).await;
    }
}

/// Returns a progress line that is shown only on a terminal.
fn spinner() -> ProgressBar {
    let style = ProgressStyle::with_template("{spinner} starting: {msg} {elapsed}");
    let bar = ProgressBar::new_spinner();
    bar.set_style(style.unwrap_or_else(|_| ProgressStyle::default_spinner()));
    bar.enable_steady_tick(Duration::from_millis(100));
    bar
}

fn show(
    plan: &Plan,
    folder: &Folder,
    children: &Children,
    seen: &ClusterState,
    took: Duration,
) -> Result<(), Exit> {
    let mut out = io::stdout();
    for (node, child) in plan.nodes.iter().zip(children.all()) {
        let number = node.number;
        let address = node.address();
        let zone = &node.zone;
        writeln!(out, "n{number}  {address}  zone {zone}  pid {}", child.id())?;
    }
    let groups = seen.map.groups.len();
    writeln!(
        out,
        "serving after {}: {groups} groups, {} replicas each; logs in {}",
        units::time(took),
        plan.replicas,
        folder.path().display()
    )?;
    let address = plan.nodes[0].address();
    writeln!(out, "\n  meridian sql --connect {address}")?;
    for node in plan.nodes.iter().take(plan.regions.map_or(0, |regions| regions.zones().len())) {
        if let Some(flag) = plan.delays(node) {
            writeln!(
                out,
                "  meridian {flag} sql --connect {}  # from {}",
                node.address(),
                node.zone
            )?;
        }
    }
    if let Some(port) = children.all().find_map(|child| child.postgres()) {
        writeln!(out, "  psql postgresql://postgres@{port}/postgres")?;
    }
    writeln!(out, "  meridian admin status --connect {address}\n")?;
    writeln!(
        out,
        "Press Ctrl-C to stop the cluster{}",
        if folder.is_kept() { "" } else { " and remove its data" }
    )?;
    writeln!(out)?;
    for (node, child) in plan.nodes.iter().zip(children.all()) {
        writeln!(out, "console of n{}: {}", node.number, child.console())?;
    }
    Ok(out.flush()?)
}

/// Reports nodes as they exit. Returns when none is left.
async fn watch(children: &mut Children) -> Exit {
    loop {
        for message in children.newly_ended() {
            eprintln!("meridian: {message}");
        }
        if children.all_ended() {
            return Exit::failed("all nodes have ended");
        }
        tokio::time::sleep(WATCH_EVERY).await;
    }
}

/// Stops all nodes. A second signal kills them.
async fn stop(children: &mut Children, signals: &mut StopSignals) {
    tokio::select! {
        () = children.stop() => {}
        () = signals.next() => children.kill(),
    }
}

/// The signals that end a demo.
struct StopSignals {
    terminations: Signal,
    hang_ups: Signal,
}

impl StopSignals {
    fn listen() -> Result<StopSignals, Exit> {
        let listen = |kind| {
            signal(kind).map_err(|error| Exit::failed(format!("cannot handle signals: {error}")))
        };
        let terminations = listen(SignalKind::terminate())?;
        let hang_ups = listen(SignalKind::hangup())?;
        Ok(StopSignals { terminations, hang_ups })
    }

    async fn next(&mut self) {
        tokio::select! {
            () = ctrl_c() => {}
            _ = self.terminations.recv() => {}
            _ = self.hang_ups.recv() => {}
        }
    }
}

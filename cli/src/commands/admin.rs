//! `meridian admin`: inspects and changes a running universe.

mod change;
mod clock;
mod compact;
mod connection;
mod data_placement;
mod groups;
mod lease;
mod nodes;
mod replicas;
mod report;
#[cfg(test)]
mod samples;
mod status;
mod users;
mod verify;

pub use connection::Connection;

use access::Question;
use clap::{ArgGroup, Args};
use client::Universe;
use command::clock::Clocks;
use command::data::{check_exists, refused};
use command::exit::Exit;
use command::output::stdout;
use command::target::Target;
use connection::{Connect, ConnectOr};
use futures::FutureExt;
use node::status::cluster_state::ClusterState;
use node::status::gather::{self, collect};
use node::status::warnings;
use proto::{GroupId, NodeId};
use std::io::Write;
use std::path::PathBuf;

/// The subcommands of `meridian admin`.
#[derive(Debug, clap::Subcommand)]
pub enum Command {
    /// Show the health of a cluster, warnings first.
    #[command(after_help = status::AFTER_HELP)]
    Status(StatusArguments),
    /// List all nodes.
    #[command(after_help = nodes::AFTER_HELP)]
    Nodes(NodesArguments),
    /// List all Paxos groups.
    #[command(after_help = groups::AFTER_HELP)]
    Groups(GroupsArguments),
    /// Show one group and its replicas.
    #[command(after_help = groups::AFTER_HELP_ONE)]
    Group(GroupArguments),
    /// Move the leadership of a group to a node.
    #[command(after_help = change::AFTER_HELP_MOVE)]
    MoveLeader(MoveArguments),
    /// Move all leaderships off a node, for example before maintenance.
    #[command(after_help = change::AFTER_HELP_DRAIN)]
    Drain(DrainArguments),
    /// Move the replicas of a lost node to other nodes.
    #[command(after_help = change::AFTER_HELP_REPLACE)]
    ReplaceNode(ReplaceArguments),
    /// Remove a node for good, after its replicas have moved to other nodes.
    #[command(after_help = change::AFTER_HELP_DECOMMISSION)]
    Decommission(DrainArguments),
    /// Show placement options and the groups that follow them; pause or resume placement.
    #[command(after_help = data_placement::AFTER_HELP_PLACEMENT)]
    Placement(PlacementArguments),
    /// Explain where the replicas of a group are, and which changes are planned.
    #[command(after_help = data_placement::AFTER_HELP_WHY)]
    Why(WhyArguments),
    /// List the key ranges with the most requests.
    Hot(HotArguments),
    /// Move a directory to another group while it is in use.
    #[command(after_help = data_placement::AFTER_HELP_MOVE)]
    MoveDirectory(MoveDirectoryArguments),
    /// Return the disk space of deleted rows and old versions now.
    #[command(after_help = compact::AFTER_HELP)]
    Compact(compact::Arguments),
    /// Let every server verify the checksums of its files now.
    #[command(after_help = verify::AFTER_HELP)]
    Verify(verify::Arguments),
    /// Write one archive for a request for help, without rows or secrets.
    #[command(after_help = report::AFTER_HELP)]
    Report(report::Arguments),
    /// Set the length of the leaders' leases.
    #[command(after_help = lease::AFTER_HELP)]
    Lease(lease::Arguments),
    /// Raise the universe to the newest level, for good. Earlier releases can then not use it.
    RaiseLevel(Connect),
    /// Show clock readings: interval, ε, status and time masters.
    #[command(after_help = clock::AFTER_HELP)]
    Clock(clock::Arguments),
    /// Create the first users, or change a password.
    #[command(subcommand, after_help = users::AFTER_HELP)]
    Users(users::Command),
}

/// Arguments for `meridian admin status`.
#[derive(Debug, Args)]
pub struct StatusArguments {
    #[command(flatten)]
    cluster: Connect,
    /// Print one JSON object.
    #[arg(long)]
    json: bool,
    /// Exit with code 1 unless the cluster is healthy.
    #[arg(long)]
    check: bool,
}

/// Arguments for `meridian admin nodes`.
#[derive(Debug, Args)]
pub struct NodesArguments {
    #[command(flatten)]
    cluster: Connect,
    /// Print one JSON object per node, one per line.
    #[arg(long)]
    json: bool,
}

/// Arguments for `meridian admin groups`.
#[derive(Debug, Args)]
#[command(group(ArgGroup::new("universe").args(["data", "connect"]).required(true)))]
pub struct GroupsArguments {
    /// Open the universe in this folder.
    #[arg(long, value_name = "DIR")]
    data: Option<PathBuf>,
    /// Fail unless each group has this many replicas (with --data).
    #[arg(long, value_name = "N", conflicts_with = "connect")]
    replicas: Option<u32>,
    #[command(flatten)]
    clocks: Clocks,
    #[command(flatten)]
    cluster: ConnectOr,
    /// Print JSON objects, one per line.
    #[arg(long)]
    json: bool,
}

/// Arguments for `meridian admin group`.
#[derive(Debug, Args)]
pub struct GroupArguments {
    /// Group number, for example 3 or g3; 0 is the root group.
    #[arg(value_parser = group)]
    group: GroupId,
    #[command(flatten)]
    cluster: Connect,
    /// Print one JSON object.
    #[arg(long)]
    json: bool,
    /// Show the holders of locks and the transactions that wait for them, as the leader reports
    /// them.
    #[arg(long)]
    locks: bool,
}

/// Arguments for `meridian admin move-leader`.
#[derive(Debug, Args)]
pub struct MoveArguments {
    /// Group number, for example 3 or g3.
    #[arg(value_parser = group)]
    group: GroupId,
    /// Number of the new leader, for example 2 or n2.
    #[arg(value_parser = node)]
    node: NodeId,
    #[command(flatten)]
    cluster: Connect,
    #[command(flatten)]
    wait: Wait,
}

/// Arguments for `meridian admin drain` and `meridian admin decommission`.
#[derive(Debug, Args)]
pub struct DrainArguments {
    /// Number of the node to drain or to remove, for example 2 or n2.
    #[arg(value_parser = node)]
    node: NodeId,
    /// Undo an earlier run of this command: let the node lead groups and keep its replicas.
    #[arg(long)]
    off: bool,
    #[command(flatten)]
    cluster: Connect,
    #[command(flatten)]
    wait: Wait,
}

/// Arguments for `meridian admin placement`.
#[derive(Debug, Args)]
pub struct PlacementArguments {
    #[command(flatten)]
    target: Target,
    /// Pause placement: no automatic moves, splits, merges or new replicas.
    #[arg(long, conflicts_with = "resume")]
    pause: bool,
    /// Resume placement.
    #[arg(long)]
    resume: bool,
}

/// Arguments for `meridian admin hot`.
#[derive(Debug, Args)]
pub struct HotArguments {
    #[command(flatten)]
    target: Target,
    /// Print one JSON object per range, one per line.
    #[arg(long)]
    json: bool,
}

/// Arguments for `meridian admin why`.
#[derive(Debug, Args)]
pub struct WhyArguments {
    /// Group number, for example 3 or g3.
    #[arg(value_parser = group)]
    group: GroupId,
    #[command(flatten)]
    cluster: Connect,
}

/// Arguments for `meridian admin move-directory`.
#[derive(Debug, Args)]
pub struct MoveDirectoryArguments {
    /// The directory: a root table and its key or a key prefix, in SQL syntax: "account ('a')".
    directory: String,
    /// Number of the destination group, for example 3 or g3.
    #[arg(value_parser = group)]
    to: GroupId,
    #[command(flatten)]
    target: Target,
}

/// Arguments for `meridian admin replace-node`.
#[derive(Debug, Args)]
pub struct ReplaceArguments {
    /// Number of the lost node, for example 3 or n3.
    #[arg(value_parser = node)]
    lost: NodeId,
    /// Number of the node that replaces the lost node [default: any nodes with room].
    #[arg(value_parser = node)]
    new: Option<NodeId>,
    /// Replace the node even if it answers this client. The cluster still refuses while the node
    /// reports to the leader of the root group.
    #[arg(long)]
    force: bool,
    #[command(flatten)]
    cluster: Connect,
    #[command(flatten)]
    wait: Wait,
}

/// Whether a command waits for its operation to finish, and how it prints the result.
#[derive(Debug, Default, Args)]
pub struct Wait {
    /// Exit as soon as the cluster accepts the command, without waiting for it to finish.
    #[arg(long)]
    pub no_wait: bool,
    /// Print the result as one JSON object.
    #[arg(long)]
    pub json: bool,
}

fn node(text: &str) -> Result<NodeId, String> {
    number(text, 'n')
        .filter(|number| *number > 0)
        .map(NodeId)
        .ok_or_else(|| "expected a node number, for example 2 or n2".into())
}

fn group(text: &str) -> Result<GroupId, String> {
    let expected = || "expected a group number, for example 3 or g3".into();
    number(text, 'g').map(GroupId).ok_or_else(expected)
}

fn number(text: &str, letter: char) -> Option<u32> {
    text.strip_prefix(letter).unwrap_or(text).parse().ok()
}

/// Runs the command.
///
/// # Errors
/// The universe cannot be reached or rejects the command.
pub async fn run(command: Command) -> Result<(), Exit> {
    match command {
        Command::Users(command) => users::run(command).await,
        Command::Status(arguments) => show_status(arguments).await,
        Command::Nodes(arguments) => show_nodes(arguments).await,
        Command::Groups(arguments) => show_groups(arguments).await,
        Command::Group(arguments) => show_group(arguments).await,
        Command::MoveLeader(MoveArguments { group, node, cluster, wait }) => {
            change::move_leader(&cluster.open().await?, group, node, &wait).await
        }
        Command::Drain(DrainArguments { node, off, cluster, wait }) => {
            change::drain(&cluster.open().await?, node, !off, &wait).await
        }
        Command::ReplaceNode(ReplaceArguments { lost, new, force, cluster, wait }) => {
            change::replace(&cluster.open().await?, lost, new, force, &wait).await
        }
        Command::Decommission(DrainArguments { node, off, cluster, wait }) => {
            change::decommission(&cluster.open().await?, node, !off, &wait).await
        }
        Command::Placement(PlacementArguments { target, pause, resume }) => {
            let paused = (pause || resume).then_some(pause);
            data_placement::placement(&target, paused).await
        }
        Command::Why(WhyArguments { group, cluster }) => {
            data_placement::why(&cluster.open().await?, group).await
        }
        Command::Hot(HotArguments { target, json }) => data_placement::hot(&target, json).await,
        Command::MoveDirectory(MoveDirectoryArguments { directory, to, target }) => {
            data_placement::move_directory(&target, &directory, to).await
        }
        Command::Compact(arguments) => compact::run(arguments).await,
        Command::Verify(arguments) => verify::run(arguments).await,
        Command::Report(arguments) => report::run(arguments).await,
        Command::Lease(arguments) => lease::run(arguments).await,
        Command::RaiseLevel(cluster) => raise_level(&cluster).await,
        Command::Clock(arguments) => clock::run(arguments).await,
    }
}

async fn connect(cluster: &Connect) -> Result<(Connection, ClusterState), Exit> {
    let connection = cluster.open().await?;
    let state = collect(&connection).await.map_err(Exit::failed)?;
    Ok((connection, state))
}

async fn raise_level(cluster: &Connect) -> Result<(), Exit> {
    let ((connection, _), level) = (connect(cluster).await?, proto::level::NEWEST);
    gather::Control::order(&connection, proto::control::ControlRequest::Raise(level))
        .await
        .map_err(Exit::failed)?;
    Ok(writeln!(stdout(), "the universe has level {level}")?)
}

/// Connects, and gathers all that the status shows.
async fn connect_for_status(cluster: &Connect) -> Result<(Connection, ClusterState), Exit> {
    let (connection, mut cluster) = connect(cluster).await?;
    let ask = |node, question| connection.question(node, question).map(Result::ok);
    gather::add_warnings(&mut cluster, ask).await;
    let pace = |node, others| connection.question(node, Question::Pace(others)).map(Result::ok);
    gather::add_pace(&mut cluster, pace).await;
    Ok((connection, cluster))
}

async fn show_status(arguments: StatusArguments) -> Result<(), Exit> {
    let (_, cluster) = connect_for_status(&arguments.cluster).await?;
    let mut out = stdout();
    if arguments.json {
        writeln!(out, "{}", status::object(&cluster))?;
    } else {
        status::print(&mut out, &cluster)?;
    }
    let healthy = warnings::is_healthy(&warnings::of(&cluster));
    if arguments.check && !healthy { Err(Exit::Failed(String::new())) } else { Ok(()) }
}

async fn show_nodes(arguments: NodesArguments) -> Result<(), Exit> {
    let (_, cluster) = connect(&arguments.cluster).await?;
    let mut out = stdout();
    if !arguments.json {
        return Ok(nodes::print(&mut out, &cluster)?);
    }
    for object in nodes::objects(&cluster) {
        writeln!(out, "{object}")?;
    }
    Ok(())
}

async fn show_groups(arguments: GroupsArguments) -> Result<(), Exit> {
    let mut out = stdout();
    if let Some(cluster) = arguments.cluster.cluster() {
        let (_, state) = connect(&cluster).await?;
        if !arguments.json {
            return Ok(groups::print(&mut out, &state)?);
        }
        for group in state.groups() {
            writeln!(out, "{}", groups::object(&state, &group))?;
        }
        return Ok(());
    }
    let universe = open(&arguments).await?;
    let mut all = universe.status().await;
    universe.close();
    all.sort_by_key(|status| (status.group, status.node));
    if !arguments.json {
        return Ok(replicas::print(&mut out, &all)?);
    }
    for status in &all {
        writeln!(out, "{}", replicas::object(status))?;
    }
    Ok(())
}

/// Opens a universe in this process.
async fn open(arguments: &GroupsArguments) -> Result<Universe, Exit> {
    let Some(data) = &arguments.data else {
        return Err(Exit::Usage("--data or --connect is missing".into()));
    };
    check_exists(data)?;
    let mut builder = arguments.clocks.apply(Universe::builder())?;
    if let Some(replicas) = arguments.replicas {
        builder = builder.replicas(replicas);
    }
    builder.open(data).await.map_err(refused)
}

async fn show_group(arguments: GroupArguments) -> Result<(), Exit> {
    let (connection, cluster) = connect(&arguments.cluster).await?;
    let group = change::known_group(&cluster, arguments.group)?;
    let safe = gather::safe_times(&connection, &cluster, &group).await;
    let locks = match group.leader.filter(|_| arguments.locks) {
        Some(leader) => {
            Some(gather::locks(&connection, leader, group.id).await.map_err(Exit::failed)?)
        }
        None if arguments.locks => {
            return Err(Exit::failed(format!(
                "{} has no leader, so its locks cannot be listed",
                group.id
            )));
        }
        None => None,
    };
    let mut out = stdout();
    if arguments.json {
        let mut object = groups::object_one(&cluster, &group, &safe);
        if let Some(locks) = locks {
            object["lock_report"] = locks.into();
        }
        writeln!(out, "{object}")?;
        return Ok(());
    }
    groups::print_one(&mut out, &cluster, &group, &safe)?;
    if let Some(locks) = locks {
        writeln!(out, "\n{}", locks.trim_end())?;
    }
    Ok(())
}

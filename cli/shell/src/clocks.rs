//! `\clock`: shows and changes a universe's clocks.

use client::{ClockChangeError, Clocks, Cluster, ControlReply, ControlRequest, Whose};
use command::clock::show;
use command::target::{Opened, reports};
use std::path::PathBuf;
use std::sync::Arc;
use truetime::spec::ClockChange;

/// The clocks of a universe.
pub enum ClockView {
    /// The servers run in this process, so their clocks can be read directly.
    Here {
        /// The clocks of the servers and the client.
        clocks: Clocks,
        /// The number of groups, including the root group.
        groups: u32,
        /// The universe's folder.
        folder: PathBuf,
    },
    /// The servers run in other processes, and are asked for their clocks.
    Elsewhere(Arc<Cluster>),
}

impl ClockView {
    /// Returns a view of an open universe's clocks.
    pub fn of(opened: &Opened) -> ClockView {
        match opened {
            Opened::Folder(universe) => ClockView::Here {
                clocks: universe.clock_handle(),
                groups: universe.stats().groups,
                folder: universe.folder().to_owned(),
            },
            Opened::Servers(cluster) => ClockView::Elsewhere(cluster.clone()),
        }
    }

    /// Shows all clocks. An argument such as `n2 drift=2000` first changes n2's clock, and then
    /// shows only that clock.
    ///
    /// # Errors
    /// The argument is invalid, or the clock cannot be changed. The message includes a hint.
    pub async fn command(&self, argument: &str) -> Result<Vec<String>, String> {
        // `--clock` separates its settings by commas.
        let argument = &argument.replace(',', " ")[..];
        let (name, change) = argument.split_once(char::is_whitespace).unwrap_or((argument, ""));
        let whose: Option<Whose> = match name {
            "" => None,
            name => Some(name.parse().map_err(refused)?),
        };
        let change: Option<ClockChange> = match change.trim() {
            "" => None,
            change => Some(change.parse().map_err(|error| format!("{error}"))?),
        };
        match self {
            ClockView::Here { clocks, .. } => local(clocks, whose, change.as_ref()),
            ClockView::Elsewhere(cluster) => remote(cluster, whose, change.map(|_| argument)).await,
        }
    }
}

fn refused(error: ClockChangeError) -> String {
    format!("{error}\nHint: {}", error.hint())
}

fn local(
    clocks: &Clocks,
    whose: Option<Whose>,
    change: Option<&ClockChange>,
) -> Result<Vec<String>, String> {
    if let Some(whose) = whose {
        if !clocks.all().iter().any(|clock| clock.whose == whose) {
            return Err(refused(ClockChangeError::Unknown(whose.to_string())));
        }
        if let Some(change) = change {
            clocks.set(whose, change).map_err(refused)?;
        }
    }
    let mut all = clocks.all();
    all.retain(|clock| whose.is_none_or(|whose| clock.whose == whose));
    Ok(show::lines(&all))
}

/// Changes a remote server's clock if `change` is given, then describes the clocks. `change` is the
/// whole argument to `\clock`. The server expects it without the node name.
async fn remote(
    cluster: &Cluster,
    whose: Option<Whose>,
    change: Option<&str>,
) -> Result<Vec<String>, String> {
    match (whose, change) {
        (Some(Whose::Node(node)), Some(argument)) => {
            let words = argument.split_once(char::is_whitespace).map_or("", |(_, words)| words);
            let order = ControlRequest::Clock(words.trim().to_owned());
            match cluster.control(node, order).await {
                Ok(ControlReply::Done) => {}
                Ok(other) => return Err(format!("unexpected answer from {node}: {other:?}")),
                Err(error) => {
                    return Err(format!(
                        "{node}: {error}\nHint: start servers with --clock simulated:… \
                         --allow-faults to change their clocks"
                    ));
                }
            }
        }
        (Some(Whose::Client), Some(_)) => {
            return Err("the clock of a client cannot be changed, only those of servers".into());
        }
        _ => {}
    }
    let mut servers = reports(cluster).await;
    if let Some(Whose::Node(requested)) = whose {
        servers.retain(|(node, _)| *node == requested);
        if servers.is_empty() {
            let known: Vec<_> = cluster.nodes().iter().map(ToString::to_string).collect();
            let known = known.join(", ");
            return Err(format!("unknown node {requested}\nHint: this cluster has {known}"));
        }
    }
    let lines = show::remote_lines(&servers, &cluster.clock(), &cluster.clock_sources());
    let client = lines.len().saturating_sub(1);
    Ok(match whose {
        Some(Whose::Node(_)) => lines[..client].to_vec(),
        Some(Whose::Client) => lines[client..].to_vec(),
        None => lines,
    })
}

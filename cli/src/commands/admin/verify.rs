//! `meridian admin verify`: lets the servers verify their files now (Y6).

use super::Connect;
use super::connection::Connection;
use access::Question;
use command::exit::Exit;
use command::output::stdout;
use futures::future::join_all;
use node::status::cluster_state::Condition;
use node::status::gather::Nodes;
use proto::NodeId;
use proto::control::ControlRequest;
use std::io::Write;
use std::time::Duration;

const POLL_EVERY: Duration = Duration::from_millis(200);

pub const AFTER_HELP: &str = "\
Each server reads all its files, as it does once a week at a slower pace. A server that finds damage
fetches the rows from other replicas, and then continues. The command exits with code 1 if a server
has found damage, or does not answer.

Example:
  meridian admin verify --connect 127.0.0.1:7101";

/// Arguments for `meridian admin verify`.
#[derive(Debug, clap::Args)]
pub struct Arguments {
    #[command(flatten)]
    cluster: Connect,
}

/// Runs the command.
///
/// # Errors
/// A server has a damaged file, or cannot be asked.
pub async fn run(Arguments { cluster }: Arguments) -> Result<(), Exit> {
    let (connection, state) = super::connect(&cluster).await?;
    let nodes = Vec::from_iter(state.present().map(|info| info.node));
    let results = join_all(nodes.iter().map(|node| verify(&connection, *node))).await;
    for (node, result) in nodes.iter().zip(&results) {
        match result {
            Ok(()) => writeln!(stdout(), "{node}: no file is damaged")?,
            Err(error) => writeln!(stdout(), "{node}: {}", error.message())?,
        }
    }
    if results.iter().all(Result::is_ok) { Ok(()) } else { Err(Exit::Failed(String::new())) }
}

async fn verify(connection: &Connection, node: NodeId) -> Result<(), Exit> {
    // Only this answer tells whether another node has taken the address.
    connection.node(node, ControlRequest::Node).await.map_err(Exit::failed)?;
    connection.question::<bool>(node, Question::Verify(true)).await?;
    loop {
        tokio::time::sleep(POLL_EVERY).await;
        let is_verifying: bool = connection.question(node, Question::Verify(false)).await?;
        let conditions: Vec<Condition> = connection.question(node, Question::Conditions).await?;
        if let Some(damage) =
            conditions.iter().find(|condition| condition.kind == "damage" && !condition.is_note)
        {
            return Err(Exit::Failed(format!("{}\nHint: {}", damage.message, damage.hint)));
        }
        if !is_verifying {
            return Ok(());
        }
    }
}

//! The questions that a server answers beside its published requests (`rpc::question`).

use crate::account::Rank;
use crate::request::Request;
use proto::NodeId;
use serde::{Deserialize, Serialize};

/// A question to a server. The answer is the JSON of a `Result<T, Error>`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Question {
    /// Executes a request about users. `T` is [`Reply`](crate::Reply).
    Users(Request),
    /// Records in the server's folder that the universe has users (U4). `T` is `()`.
    ExpectUsers,
    /// Whether the server's folder has that record. `T` is `bool`.
    ExpectsUsers,
    /// The warnings about the server's listeners (U2, U6). `T` is a list of messages and hints.
    #[serde(rename = "Doors")]
    Listeners,
    /// What the server has measured about a topic of the console. `T` is any JSON.
    Measurements(String),
    /// The length of the server's votes, and its round trips to these nodes. `T` is a `PaceReport`.
    Pace(Vec<NodeId>),
    /// Sets the universe's length of leases, in milliseconds (L9). `T` is `()`.
    SetLease(u64),
    /// Another node's probe (Y2, Y13). The probe and `T` are a `spanserver::peers::Probe`.
    Probe(NodeId, serde_json::Value),
    /// What is wrong with the server. `T` is a list of `cluster::internal::Condition`.
    Conditions,
    /// Whether the server is verifying its files (Y6); `true` begins that. `T` is `bool`.
    Verify(bool),
    /// The statements that the server runs. `T` is a list of `sql::internal::RunningQuery`.
    Queries,
    /// Ends the statement with this id, if the server runs it (Y17). `T` is `bool`.
    CancelQuery(u64),
}

impl Question {
    /// The rank that a caller needs to ask.
    pub fn rank(&self) -> Rank {
        match self {
            // `apply` decides.
            Question::Users(_) => Rank::Member,
            Question::Listeners | Question::Pace(_) | Question::Conditions => Rank::Monitor,
            Question::ExpectUsers
            | Question::ExpectsUsers
            | Question::Measurements(_)
            | Question::Probe(..)
            | Question::Verify(_)
            | Question::Queries
            | Question::CancelQuery(_)
            | Question::SetLease(_) => Rank::Admin,
        }
    }
}

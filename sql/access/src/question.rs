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
    /// What is wrong with the server. `T` is a list of `cluster::Condition`.
    Conditions,
    /// Whether the server is verifying its files (Y6); `true` begins that. `T` is `bool`.
    Verify(bool),
    /// The statements that the server runs. `T` is a list of `sql::RunningQuery`.
    Queries,
    /// Ends the statement with this id, if the server runs it (Y17). `T` is `bool`.
    CancelQuery(u64),
    /// The server's sessions. `T` is a list of `sql::SessionEntry`.
    Sessions {
        /// Only those in the database with this name.
        database: Option<String>,
        /// Only those of the user with this id.
        owner: Option<u64>,
    },
    /// Ends a session or its statement. `T` is [`Ended`].
    EndSession(Ending),
    /// The server's files for `meridian admin report`. `T` is a map from their names to their texts.
    Report,
}

/// A request to end a session, or its statement.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Ending {
    /// The session.
    pub id: i32,
    /// Whether the session ends too.
    pub disconnects: bool,
    /// The session must belong to the user with this id.
    pub owner: Option<u64>,
    /// The session must have given this secret to its client.
    pub secret: Option<CancelKey>,
}

/// The number with which a driver of PostgreSQL cancels a statement. No log shows it.
#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct CancelKey(pub i32);

impl std::fmt::Debug for CancelKey {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("…")
    }
}

/// The answer to an [`Ending`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Ended {
    /// The session has got the request.
    Done,
    /// No session has the id.
    Unknown,
    /// The owner or the secret is another.
    Denied,
}

/// Each server has so many ids for sessions.
pub const SESSION_IDS: i32 = 1_000_000;

/// The id below those of a server's sessions. Two servers share it if their numbers differ by a
/// multiple of 2,147.
pub fn session_base(node: NodeId) -> i32 {
    (node.0 % (i32::MAX / SESSION_IDS).cast_unsigned()).cast_signed() * SESSION_IDS
}

impl Question {
    /// Whether a question for all servers concerns this one.
    pub fn concerns(&self, node: NodeId) -> bool {
        let Question::EndSession(Ending { id, .. }) = self else { return true };
        id / SESSION_IDS * SESSION_IDS == session_base(node)
    }

    /// Limits a question about sessions to those of one user.
    pub fn restrict_to(&mut self, user: u64) {
        if let Question::Sessions { owner, .. } | Question::EndSession(Ending { owner, .. }) = self
        {
            *owner = Some(user);
        }
    }

    /// The rank that a caller needs to ask.
    pub fn rank(&self) -> Rank {
        match self {
            // `apply` decides.
            Question::Users(_) => Rank::Member,
            Question::Sessions { .. } | Question::EndSession(_) => Rank::Member,
            Question::Listeners | Question::Pace(_) | Question::Conditions => Rank::Monitor,
            Question::ExpectUsers
            | Question::ExpectsUsers
            | Question::Measurements(_)
            | Question::Probe(..)
            | Question::Verify(_)
            | Question::Queries
            | Question::Report
            | Question::CancelQuery(_)
            | Question::SetLease(_) => Rank::Admin,
        }
    }
}

//! # Users
//!
//! Who may do what in a universe. `docs/operate/access.md` describes it for operators, and
//! `docs/internals/rules.md` lists the rules U. A *listener* is a port with a protocol.
//!
//! ```text
//!   CREATE USER … ─▶ Request ─▶ a server: apply ─▶ rows `a` of the root group
//!                                                      │ every second
//!   certificate, token, password ─▶ Guard ◀────────────┘
//!                                     └─▶ Account ─▶ the listener checks each request against it
//! ```
//!
//! - `account`: users, their grants, and the copy of all users that a server holds.
//! - `rows`: their stored form. `request`, `apply`: changes, and who may make them.
//! - `secret`: verifiers of passwords, and tokens. `throttle`: pauses after wrong passwords.
//! - `guard`: turns credentials into an account. `log`: the access log.
//! - [`native`]: what each request of Meridian's own protocol needs.
//! - `question`: what servers ask each other about users.
//!
//! This crate knows no SQL and opens no socket. The privileges of roles are in `tables`. It offers
//! no API to programs.

mod account;
mod apply;
mod error;
mod guard;
mod log;
pub mod native;
pub mod plants;
mod question;
mod request;
mod rows;
mod scram;
mod secret;
mod throttle;

pub use account::{Account, DatabaseId, Grant, Level, Rank, Role, Token, User};
pub use apply::{Actor, BeforeFirstUser, Check, apply, saved_accounts};
pub use error::Error;
pub use guard::{Guard, Start};
pub use log::{AccessLog, Listener, Visit};
pub use question::{CancelKey, Ended, Ending, Question, SESSION_IDS, session_base};
pub use request::{Change, NewUser, PastChange, Reply, Request};
pub use scram::Exchange;
pub use secret::{Digest, Secret, Verifier};

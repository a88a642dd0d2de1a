//! # Certificates, verified without the database (X13)
//!
//! A commit's [`Certificate`](proto::request::Certificate) contains two intervals from its
//! coordinator's clock, taken when the request arrived and when the commit wait ended. It also
//! contains the other groups' prepare timestamps. A single certificate proves that the commit
//! timestamp was chosen correctly (X7), and that it had passed before the commit became visible
//! (X8). Two certificates, together with the times at which their transactions began and were
//! acknowledged, prove external consistency:
//!
//! ```text
//!   s1 < waited1.earliest ≤ absolute time at which T1 was acknowledged        (X8, T1)
//!      < absolute time at which T2's request arrived ≤ arrived2.latest < s2   (T1, X7)
//! ```
//!
//! A [`Checker`] takes any number of [`Entry`]s in any order, and keeps about a hundred bytes for
//! each. It compares them in O(n log n) time, in three steps that each consist of a sort and a
//! single pass. Each [`Objection`] names a [`Flaw`].
//!
//! The times outside a certificate are reported by the client. The certificate's contents come from
//! the server that sealed it, which can be verified only with the universe's key. A faulty clock
//! produces certificates that are each valid on their own. The checker detects such a clock by
//! comparing the certificates with each other and with the clients' times.

mod check;
pub mod file;
mod flaw;
mod single;

pub use check::{Checker, Counts, Judgement};
pub use file::{Entry, Header};
pub use flaw::{Flaw, Objection};

#[cfg(test)]
mod tests;

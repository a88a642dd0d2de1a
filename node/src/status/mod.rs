//! # The state of a cluster
//!
//! [`gather`] asks every node, [`cluster_state`] assembles the answers, and [`warnings`] says in
//! words what is wrong. `meridian admin` and the console show the result.
//!
//! This module changes nothing in a cluster.

pub mod cluster_state;
pub mod gather;
pub mod warnings;

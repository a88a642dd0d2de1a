//! Tests several servers together, step by step and with real threads.

mod cluster;
mod elsewhere;
mod follower_reads;
mod idle;
mod long_writes;
mod ranges;
mod retire;
mod runtime;
mod snapshots;
mod stamps;

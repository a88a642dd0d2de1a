//! `meridian bench`: measures a universe's performance while checking that its results are correct.

use crate::{
    append, databases, endure, help, indexes, overhead, peers, queries, read, search, statements,
    streams, sustain, tpcc, transfer, vectors, write,
};
use command::exit::Exit;
use futures::future::LocalBoxFuture;

/// The subcommands of `meridian bench`.
#[derive(Debug, clap::Subcommand)]
pub enum Command {
    /// Move units between accounts in concurrent transactions, while an auditor checks the sum.
    #[command(after_help = help::TRANSFER)]
    Transfer(transfer::Arguments),
    /// Append to shared lists in concurrent transactions, and record a history for `meridian check
    /// history`.
    #[command(after_help = help::APPEND)]
    Append(append::Arguments),
    /// Commit single rows, and count the disk writes per commit.
    #[command(after_help = help::WRITE)]
    Write(write::Arguments),
    /// Read single rows without locks: strong and stale reads by key, and SELECT statements.
    #[command(after_help = help::READ)]
    Read(read::Arguments),
    /// Compare the Rust API with the transaction layer below it, for reads and commits of one row.
    #[command(after_help = help::OVERHEAD)]
    Overhead(overhead::Arguments),
    /// Measure inserts and reads on indexed tables, and index builds while clients write.
    #[command(after_help = help::INDEXES)]
    Indexes(indexes::Arguments),
    /// Create and drop databases with many clients.
    #[command(after_help = help::DATABASES)]
    Databases(databases::Arguments),
    /// Measure the latency and processor time of prepared statements: a key join, a page by index,
    /// an UPDATE and others.
    #[command(after_help = help::STATEMENTS)]
    Statements(statements::Arguments),
    /// Measure what a change stream costs writers, and how soon its records arrive.
    #[command(after_help = help::STREAMS)]
    Streams(streams::Arguments),
    /// Look for rare words in tables of several sizes, through a search index.
    #[command(after_help = help::SEARCH)]
    Search(search::Arguments),
    /// Measure the recall and the time of vector searches, also beside pgvector (unstable).
    #[command(after_help = help::VECTORS)]
    Vectors(vectors::Arguments),
    /// Read and update a large table for a long time, and show throughput and latency over time.
    #[command(after_help = help::SUSTAIN)]
    Sustain(sustain::Arguments),
    /// Run the five transactions of a workload derived from TPC-C, and check its consistency
    /// conditions.
    #[command(after_help = help::TPCC)]
    Tpcc(tpcc::Arguments),
    /// Run analytical queries over flights and over the tables of TPC-H.
    #[command(after_help = help::QUERIES)]
    Queries(queries::Arguments),
    /// Run the usual texts of TPC-H's queries on a server with PostgreSQL's protocol (unstable).
    #[command(after_help = help::TPCH)]
    Tpch(queries::usual::Arguments),
    /// Read and write keys of an etcd cluster, to compare it with this database.
    #[command(after_help = help::ETCD)]
    Etcd(peers::etcd::Arguments),
    /// Measure a server that implements the Cloud Spanner API, for example Google's emulator.
    #[command(after_help = help::SPANNER)]
    Spanner(peers::spanner::Arguments),
    /// Run transactions until the process is killed, and record a history for `meridian check
    /// history`.
    #[command(after_help = help::ENDURE)]
    Endure(endure::Arguments),
}

/// Runs the command.
///
/// # Errors
/// The universe fails, or a check fails.
pub fn run(command: Command) -> LocalBoxFuture<'static, Result<(), Exit>> {
    Box::pin(async move {
        match command {
            Command::Transfer(arguments) => transfer::run(arguments).await,
            Command::Append(arguments) => append::run(arguments).await,
            Command::Write(arguments) => write::run(arguments).await,
            Command::Read(arguments) => read::run(arguments).await,
            Command::Overhead(arguments) => overhead::run(arguments).await,
            Command::Indexes(arguments) => indexes::run(arguments).await,
            Command::Databases(arguments) => databases::run(arguments).await,
            Command::Statements(arguments) => statements::run(arguments).await,
            Command::Streams(arguments) => streams::run(arguments).await,
            Command::Search(arguments) => search::run(arguments).await,
            Command::Vectors(arguments) => vectors::run(arguments).await,
            Command::Sustain(arguments) => sustain::run(arguments).await,
            Command::Tpcc(arguments) => tpcc::run(arguments).await,
            Command::Queries(arguments) => queries::run(arguments).await,
            Command::Tpch(arguments) => queries::usual::run(arguments).await,
            Command::Etcd(arguments) => peers::etcd::run(arguments).await,
            Command::Spanner(arguments) => peers::spanner::run(arguments).await,
            Command::Endure(arguments) => endure::run(arguments).await,
        }
    })
}

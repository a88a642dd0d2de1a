//! The subcommands, one module each.

pub mod admin;
pub mod backup;
pub mod check;
pub mod demo;
pub mod dump;
pub mod emulator;
pub mod import;
pub mod lab;
pub mod pages;
pub mod restore;
pub mod salvage;
pub mod server;
pub mod sim;
pub mod sql;
pub mod timemaster;
pub mod watch;

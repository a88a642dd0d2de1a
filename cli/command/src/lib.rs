//! # The inputs and outputs of a command
//!
//! Every `meridian` command opens a universe, reads and prints text, and ends with an exit code.
//! This crate does each of these in one way, so that the shell, the importer, the benchmarks and
//! the checkers behave alike.
//!
//! | a command | modules |
//! |---|---|
//! | opens a folder, or connects to servers | [`target`], [`data`], with [`clock`] and [`caches`] |
//! | reads a folder on a full disk | [`shadow`] |
//! | asks for a password | [`password`] |
//! | reads text in any encoding | [`input`] |
//! | prints tables, CSV, JSON and progress | [`output`] |
//! | takes the name of a table from a flag | [`names`] |
//! | writes files that other users cannot read | [`private_files`], [`temporary`] |
//! | ends early | [`interrupt`], [`exit`] |
//!
//! Results go to standard output, and everything else to standard error. A crate that prints
//! declares `#[macro_use] extern crate command`. That replaces the standard `println!` and
//! `eprintln!` with macros that escape control characters and never panic.
//!
//! This crate is a part of the `meridian` command, and offers no API to programs.

/// Prints a line like the standard macro, but exits with a message and code 1 if the output is
/// closed, for example by `| head`. The standard macro would panic.
#[macro_export]
macro_rules! println {
    () => { $crate::output::print_line(format_args!("")) };
    ($($text:tt)*) => { $crate::output::print_line(format_args!($($text)*)) };
}

/// Prints a line to standard error like the standard macro, but drops it if it cannot be written,
/// for example after `2>&1 | head`. The standard macro would panic.
#[macro_export]
macro_rules! eprintln {
    () => {{ $crate::output::print_message(format_args!("")); }};
    ($($text:tt)*) => {{ $crate::output::print_message(format_args!($($text)*)); }};
}

pub mod caches;
pub mod clock;
pub mod data;
pub mod exit;
pub mod input;
pub mod interrupt;
pub mod names;
pub mod output;
pub mod password;
pub mod private_files;
pub mod shadow;
pub mod target;
pub mod temporary;

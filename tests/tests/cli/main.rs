//! End-to-end tests of the `meridian` command, with real files, processes and terminals.

#[path = "../support/mod.rs"]
mod support;

mod addresses;
mod adoption;
mod backup;
mod bad_input;
mod bench;
mod certificates;
mod checkers;
mod clock;
mod connect;
mod console;
mod crash;
mod demo;
mod dump;
mod durations;
mod harmed;
mod history;
mod import;
mod interrupts;
mod kill;
mod kill_clients;
mod lab;
mod leaks;
mod levels;
mod loads;
mod losses;
mod masters;
mod metrics;
mod past;
mod prompt;
mod prompt_files;
mod restores;
mod round_trips;
mod server;
mod sessions;
mod shell;
mod shell_jobs;
mod spellings;
mod terminal;
mod tour;
mod users;
mod valgrind;

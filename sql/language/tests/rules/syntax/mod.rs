//! Tests of the text of statements, which need no tables.

mod literals;
mod scripts;
mod secrets;
mod statements;
mod stored;
mod strict;
mod types;
mod walks;

//! Tests for universes that run in the test's own process. Except in `simulated`, they use real
//! groups, files and time. All tests share one binary, because linking the query engine takes
//! minutes.

mod blocking;
mod clocks;
mod documented;
mod examples;
mod folds;
mod isolation;
mod jobs;
mod large_schemas;
mod levels;
mod locks;
mod manual;
mod microseconds;
mod moves;
mod restores;
mod schema;
mod simulated;
mod suite;
mod universe;

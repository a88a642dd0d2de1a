//! Tests the database on a server in memory. All tests are in one binary, because linking is slow.
//!
//! - [`universe`] has that server, which answers at once or with delays.
//! - The other files contain the tests that need Rust. Cases that are only statements and answers
//!   are in `tests/sql/` at the root of the repository.

mod access_paths;
mod bad_input;
mod cached_plans;
mod change_streams;
mod cliffs;
mod column_names;
mod commit_size_limit;
mod commit_timestamps;
mod concurrent_clients;
mod data_levels;
mod databases;
mod ddl_batches;
mod encoded_rows;
mod explain;
mod exponential_growth;
mod function_reference;
mod function_signatures;
mod graph_costs;
mod graph_patterns;
mod index_entries;
mod indexes;
mod jobs;
mod key_ranges;
mod keywords;
mod killed_schema_changes;
mod long_expressions;
mod memory_limit;
mod mutated_statements;
mod negative_zero;
mod parameters;
mod partial_indexes;
mod partitioned_dml;
mod placement;
mod places;
mod plans;
#[cfg(feature = "plants")]
mod plants;
mod prepared_statements;
mod profiles;
mod proto_bundles;
mod random_queries;
mod roles;
mod round_trips;
mod salvaged;
mod samples;
mod scans;
mod schema_expressions;
mod schema_leases;
mod schema_moments;
mod schema_objects;
mod search_indexes;
mod sequences;
mod stale_reads;
mod structs;
mod subquery_per_row;
mod surviving_changes;
mod system_tables;
mod table_validation;
mod tablesample;
mod time_zones;
mod timeouts;
mod tracing_spans;
mod transactions;
mod typed_values;
mod universe;
mod vectors;

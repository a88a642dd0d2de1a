//! The API test suite. Each test is a function that takes an empty database, and must pass in three
//! modes:
//!
//! | mode | universe used |
//! |---|---|
//! | [`embedded`] | `Universe::temporary`, a new one for each test |
//! | [`simulated`] | `Universe::simulated`, a new one for each test |
//! | [`connected`] | three servers with sockets, shared by all tests |

mod api;
mod calls;
mod cancelled;
mod digits;
mod errors;
mod migrations;
mod mutations;
mod nanos;
mod rows;
pub mod servers;
mod temporary;
mod transactions;

use client::{Cluster, ConnectOptions, Database, Universe};
use futures::future::BoxFuture;
use proto::control::ControlRequest;
use servers::Servers;
use std::sync::Arc;

/// Declares the suite's tests for each mode.
macro_rules! suite {
    ($($file:ident::$test:ident,)+) => {
        /// All tests, with their names.
        const SUITE: &[(&str, fn(Arc<Database>) -> BoxFuture<'static, ()>)] =
            &[$((stringify!($test), |db| Box::pin($file::$test(db))),)+];

        mod embedded {
            $(
                #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
                async fn $test() {
                    super::embedded(super::$file::$test).await;
                }
            )+
        }

        mod simulated {
            $(
                #[test]
                fn $test() {
                    super::simulated(super::$file::$test);
                }
            )+
        }
    };
}

suite! {
    api::updates_and_deletions_are_atomic,
    api::mutations_and_ranges_need_no_older_call,
    api::a_time_out_of_tokio_ends_the_wait_for_a_lock,
    api::streams_and_prepared_statements_are_typed,
    api::typed_calls_follow_the_state_of_a_session,
    api::a_manual_transaction_reports_its_abort,
    api::embedded_migrations_continue_those_of_a_folder,
    calls::a_call_checks_the_shape_of_its_result,
    calls::a_change_whose_rows_do_not_fit_has_no_effect,
    calls::structs_enums_and_newtypes_are_written_and_read,
    calls::any_error_leaves_a_transaction,
    calls::an_abort_is_retried_even_if_its_error_is_replaced,
    calls::an_abort_is_retried_even_if_its_error_is_ignored,
    calls::a_script_names_the_line_of_its_error,
    migrations::each_statement_is_applied_once,
    migrations::a_transaction_of_a_file_is_atomic,
    migrations::one_of_several_processes_applies_a_file,
    cancelled::a_transaction_can_be_dropped_at_any_await,
    cancelled::a_lock_that_is_left_is_noticed,
    cancelled::a_closure_that_panics_leaves_no_locks,
    cancelled::a_closure_that_never_ends_leaves_no_locks,
    digits::a_numeric_refuses_a_tenth_digit,
    digits::a_numeric_of_postgres_keeps_all_digits,
    errors::errors_of_statements_name_table_and_column,
    errors::errors_of_rows_name_their_table,
    errors::a_retryable_call_succeeds_later,
    mutations::ranges_and_prefixes_are_deleted,
    mutations::a_refused_range_deletes_nothing,
    mutations::each_group_of_a_batch_commits_on_its_own,
    nanos::a_row_that_is_written_back_keeps_its_key,
    nanos::every_typed_call_reads_nanoseconds,
    nanos::values_and_documents_keep_nanoseconds,
    nanos::a_date_time_is_an_exact_key,
    rows::rows_become_types_of_the_program,
    rows::arrays_of_structs_are_rows,
    rows::tuples_are_keys,
    rows::a_wrong_type_names_the_column,
    rows::two_columns_with_one_name_are_refused,
    rows::structs_can_be_generic_and_name_the_crate,
    rows::serde_reads_bytes_as_a_vector,
    rows::a_document_that_is_too_deep_is_refused,
    temporary::a_temporary_table_follows_a_stored_one,
    temporary::only_its_session_has_a_temporary_table,
    transactions::a_transaction_commits_all_or_nothing,
    transactions::every_bound_sees_whole_transactions,
    transactions::conflicting_transactions_run_again,
    transactions::a_session_has_transactions,
    transactions::mutations_are_applied_together,
    transactions::a_deadline_ends_the_wait_for_a_lock,
    transactions::a_commit_delay_has_a_limit,
    transactions::a_tag_is_shown_in_system_tables,
}

async fn embedded<F: Future<Output = ()>>(test: fn(Arc<Database>) -> F) {
    let universe = Universe::temporary().await.expect("it opens");
    test(universe.database()).await;
    universe.close();
}

fn simulated<F: Future<Output = ()>>(test: fn(Arc<Database>) -> F) {
    let run = Universe::simulated(1).run(|universe| test(universe.database()));
    let run = run.expect("the servers keep their rules");
    assert!(run.anomalies.is_empty(), "{}", run.anomalies[0]);
}

/// Runs all tests concurrently, each in its own database.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn connected() {
    let servers = Servers::three().await;
    let cluster = Cluster::connect(servers.addresses(), ConnectOptions::default()).await;
    let cluster = cluster.expect("the servers answer");
    // A new leader would abort open transactions, and could miss the release of their locks.
    cluster.control(None, ControlRequest::Pause(true)).await.expect("placement pauses");
    let mut running = Vec::new();
    for (number, (name, test)) in SUITE.iter().enumerate() {
        let db = cluster.databases().create(&format!("test{number}"), &[]).await;
        running.push((*name, tokio::spawn(test(db.expect("a new database")))));
    }
    let mut failed = Vec::new();
    for (name, test) in running {
        if test.await.is_err() {
            failed.push(name);
        }
    }
    assert!(failed.is_empty(), "failed at three servers: {failed:?}");
    cluster.close();
    servers.stop().await;
}

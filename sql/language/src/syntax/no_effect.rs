//! The one list of what the parsers and the binder ignore, because it changes no result and no right (B8).
//!
//! The binder names every field of a node of `sqlparser`. It may discard only the fields in this table,
//! which a tidy rule reads:
//!
//! | node | fields | reason |
//! |---|---|---|
//! | `AnyOp` | `is_some` | `SOME` is another word for `ANY` |
//! | `Array` | `named` | the word `ARRAY` is optional |
//! | `Case` | `case_token`, `end_token` | positions in the text |
//! | `Cte` | `closing_paren_token` | a position in the text |
//! | `Cte` | `materialized` | the planner chooses, and a query with effects runs once |
//! | `DollarQuotedString` | `tag` | it only encloses the text |
//! | `Extract` | `syntax` | a comma can stand for `FROM` |
//! | `Function` | `uses_odbc_syntax` | braces around the same call |
//! | `Function` | `lateral` | a function in `FROM` always sees the tables before it |
//! | `Named` | `operator` | the sign between the name and the value of an argument |
//! | `Offset` | `rows` | the word `ROWS` is optional |
//! | `ReplaceSelectElement` | `as_keyword` | the word `AS` is optional |
//! | `Select` | `select_token`, `top_before_distinct`, `window_before_qualify` | positions in the text |
//! | `Select` | `optimizer_hints` | comments for other planners |
//! | `Substring` | `special`, `shorthand` | other spellings of the same call |
//! | `TableAlias` | `explicit` | the word `AS` is optional |
//! | `TableSample` | `modifier` | `SAMPLE` is another word for `TABLESAMPLE` |
//! | `TableSampleQuantity` | `parenthesized` | the parentheses are optional |
//! | `TypedString` | `uses_odbc_syntax` | braces around the same literal |
//! | `ValueWithSpan` | `span` | a position in the text |
//! | `Values` | `explicit_row`, `value_keyword` | other spellings of the same rows |
//! | `With` | `with_token` | a position in the text |

/// Cloud Spanner's hints for choices that Meridian makes itself, or for features that it lacks.
pub(crate) const HINTS: &str = "allow_distributed_merge allow_timestamp_predicate_pushdown \
    auto_parameter batch_mode constant_folding disable_inline enable_adaptive_plans \
    enhance_query_timeout_ms execution_method factorized_mode group_method group_type \
    groupby_scan_optimization hash_join_build_side hash_join_execution index_strategy \
    optimizer_statistics_package optimizer_version parameter_sensitive pdml_max_parallelism \
    randomize_query_root require_enhance_query scan_method seekable_key_size \
    use_additional_parallelism use_unenforced_foreign_key";

/// PostgreSQL's parameters that tune the storage or the statistics of a table, an index or a column.
pub(crate) const STORAGE_PARAMETERS: &str = "autovacuum_analyze_scale_factor \
    autovacuum_analyze_threshold autovacuum_enabled autovacuum_freeze_max_age \
    autovacuum_freeze_min_age autovacuum_freeze_table_age autovacuum_multixact_freeze_max_age \
    autovacuum_multixact_freeze_min_age autovacuum_multixact_freeze_table_age \
    autovacuum_vacuum_cost_delay autovacuum_vacuum_cost_limit \
    autovacuum_vacuum_insert_scale_factor autovacuum_vacuum_insert_threshold \
    autovacuum_vacuum_max_threshold autovacuum_vacuum_scale_factor autovacuum_vacuum_threshold \
    deduplicate_items fillfactor log_autovacuum_min_duration n_distinct n_distinct_inherited \
    parallel_workers toast_tuple_target user_catalog_table vacuum_cleanup_index_scale_factor \
    vacuum_index_cleanup vacuum_max_eager_freeze_failure_rate vacuum_truncate";

/// PostgreSQL's operator classes that compare as their type does in the collation C.
pub(crate) const OPERATOR_CLASSES: &str = "array_ops bit_ops bool_ops bpchar_ops \
    bpchar_pattern_ops bytea_ops char_ops cidr_ops date_ops enum_ops float4_ops float8_ops \
    inet_ops int2_ops int4_ops int8_ops interval_ops jsonb_ops macaddr_ops name_ops numeric_ops \
    oid_ops text_ops text_pattern_ops time_ops timestamp_ops timestamptz_ops timetz_ops uuid_ops \
    varbit_ops varchar_ops varchar_pattern_ops vector_ops";

/// The options of PostgreSQL's `EXPLAIN` that choose the details of a plan.
pub(crate) const EXPLAIN_OPTIONS: &str =
    "buffers costs generic_plan memory serialize settings summary timing verbose wal";

/// Whether one of these lists has a name.
pub(crate) fn lists(list: &str, name: &str) -> bool {
    list.split(' ').any(|listed| listed == name)
}

//! The views of `pg_catalog` and `information_schema`, as queries of the system tables (G19).

const VIEWS: &[(&str, &str)] = &[
    ("pg_catalog.pg_tables", "SELECT nspname AS schemaname, relname AS tablename, pg_get_userbyid(relowner) AS tableowner, NULL::name AS tablespace,
        relhasindex AS hasindexes, false AS hasrules, relhastriggers AS hastriggers, false AS rowsecurity
        FROM pg_catalog.pg_class c JOIN pg_catalog.pg_namespace n ON n.oid = relnamespace WHERE relkind = 'r'"),
    ("pg_catalog.pg_views", "SELECT nspname AS schemaname, relname AS viewname, pg_get_userbyid(relowner) AS viewowner, definition
        FROM pg_catalog.pg_class c JOIN pg_catalog.pg_namespace n ON n.oid = relnamespace WHERE relkind = 'v'"),
    ("pg_catalog.pg_matviews", "SELECT nspname AS schemaname, relname AS matviewname, pg_get_userbyid(relowner) AS matviewowner,
        NULL::name AS tablespace, relhasindex AS hasindexes, relispopulated AS ispopulated, definition
        FROM pg_catalog.pg_class c JOIN pg_catalog.pg_namespace n ON n.oid = relnamespace WHERE relkind = 'm'"),
    ("pg_catalog.pg_sequences", "SELECT nspname AS schemaname, relname AS sequencename, pg_get_userbyid(relowner) AS sequenceowner,
        seqtypid::regtype AS data_type, seqstart AS start_value, seqmin AS min_value, seqmax AS max_value, seqincrement AS increment_by,
        seqcycle AS cycle, seqcache AS cache_size, pg_sequence_last_value(seqrelid) AS last_value
        FROM pg_catalog.pg_class c JOIN pg_catalog.pg_namespace n ON n.oid = relnamespace JOIN pg_catalog.pg_sequence ON seqrelid = c.oid"),
    // Meridian keeps none of these counts.
    ("pg_catalog.pg_stat_user_tables", "SELECT c.oid AS relid, nspname AS schemaname, relname,
        NULL::int8 AS seq_scan, NULL::int8 AS seq_tup_read, NULL::int8 AS idx_scan, NULL::int8 AS idx_tup_fetch, NULL::int8 AS n_tup_ins,
        NULL::int8 AS n_tup_upd, NULL::int8 AS n_tup_del, NULL::int8 AS n_tup_hot_upd, NULL::int8 AS n_live_tup, NULL::int8 AS n_dead_tup,
        NULL::timestamptz AS last_vacuum, NULL::timestamptz AS last_autovacuum, NULL::timestamptz AS last_analyze, NULL::timestamptz AS last_autoanalyze
        FROM pg_catalog.pg_class c JOIN pg_catalog.pg_namespace n ON n.oid = relnamespace WHERE relkind IN ('r', 'm') AND c.oid >= 16384"),
    ("pg_catalog.pg_stat_user_indexes", "SELECT relid, indexrelid, schemaname, t.relname, i.relname AS indexrelname,
        NULL::int8 AS idx_scan, NULL::int8 AS idx_tup_read, NULL::int8 AS idx_tup_fetch
        FROM pg_catalog.pg_stat_user_tables t JOIN pg_catalog.pg_index ON indrelid = relid JOIN pg_catalog.pg_class i ON i.oid = indexrelid"),
    ("pg_catalog.pg_indexes", "SELECT nspname AS schemaname, t.relname AS tablename, i.relname AS indexname, NULL::name AS tablespace, x.definition AS indexdef
        FROM pg_catalog.pg_index x JOIN pg_catalog.pg_class t ON t.oid = indrelid JOIN pg_catalog.pg_class i ON i.oid = indexrelid
        JOIN pg_catalog.pg_namespace n ON n.oid = t.relnamespace"),
    ("pg_catalog.pg_user", "SELECT rolname AS usename, oid AS usesysid, rolcreatedb AS usecreatedb, rolsuper AS usesuper, rolreplication AS userepl,
        rolbypassrls AS usebypassrls, rolpassword AS passwd, rolvaliduntil AS valuntil, rolconfig AS useconfig FROM pg_catalog.pg_roles WHERE rolcanlogin"),
    ("pg_catalog.pg_statio_all_tables", "SELECT c.oid AS relid, nspname AS schemaname, relname
        FROM pg_catalog.pg_class c JOIN pg_catalog.pg_namespace n ON n.oid = relnamespace WHERE relkind = 'r'"),
    ("information_schema.schemata", "SELECT current_database() AS catalog_name, nspname AS schema_name, pg_get_userbyid(nspowner) AS schema_owner,
        NULL::name AS default_character_set_catalog, NULL::name AS default_character_set_schema, NULL::name AS default_character_set_name,
        NULL::varchar AS sql_path FROM pg_catalog.pg_namespace"),
    ("information_schema.tables", "SELECT current_database() AS table_catalog, nspname AS table_schema, relname AS table_name,
        CASE WHEN relpersistence = 't' THEN 'LOCAL TEMPORARY' WHEN relkind = 'r' THEN 'BASE TABLE' ELSE 'VIEW' END::varchar AS table_type, NULL::name AS self_referencing_column_name,
        NULL::varchar AS reference_generation, NULL::name AS user_defined_type_catalog, NULL::name AS user_defined_type_schema,
        NULL::name AS user_defined_type_name, CASE relkind WHEN 'r' THEN 'YES' ELSE 'NO' END::varchar AS is_insertable_into,
        'NO'::varchar AS is_typed, NULL::varchar AS commit_action, spanner_parent AS parent_table_name, spanner_on_delete AS on_delete_action,
        CASE relkind WHEN 'r' THEN 'COMMITTED' END::varchar AS spanner_state, spanner_interleave AS interleave_type,
        spanner_ttl AS row_deletion_policy_expression
        FROM pg_catalog.pg_class c JOIN pg_catalog.pg_namespace n ON n.oid = relnamespace WHERE relkind IN ('r', 'v')"),
    ("information_schema.views", "SELECT current_database() AS table_catalog, schemaname AS table_schema, viewname AS table_name,
        definition::varchar AS view_definition, 'NONE'::varchar AS check_option, 'NO'::varchar AS is_updatable,
        'NO'::varchar AS is_insertable_into FROM pg_catalog.pg_views"),
    ("information_schema.columns", "SELECT current_database() AS table_catalog, nspname AS table_schema, relname AS table_name, attname AS column_name,
        attnum::int AS ordinal_position, CASE WHEN attgenerated = '' THEN adbin END::varchar AS column_default,
        CASE WHEN attnotnull THEN 'NO' ELSE 'YES' END::varchar AS is_nullable,
        CASE WHEN typcategory = 'A' THEN 'ARRAY' WHEN typcategory = 'E' OR typname = 'vector' THEN 'USER-DEFINED' ELSE format_type(atttypid, NULL) END::varchar AS data_type,
        CASE WHEN atttypid IN (1042, 1043) AND atttypmod > 0 THEN atttypmod - 4 END AS character_maximum_length,
        CASE WHEN atttypid IN (25, 1042, 1043) THEN CASE WHEN atttypmod > 0 THEN (atttypmod - 4) * 4 ELSE 1073741824 END END AS character_octet_length,
        CASE atttypid WHEN 21 THEN 16 WHEN 23 THEN 32 WHEN 20 THEN 64 WHEN 700 THEN 24 WHEN 701 THEN 53
            WHEN 1700 THEN nullif(atttypmod, -1) - 4 >> 16 END AS numeric_precision,
        CASE WHEN atttypid IN (20, 21, 23, 700, 701) THEN 2 WHEN atttypid = 1700 THEN 10 END AS numeric_precision_radix,
        CASE WHEN atttypid IN (20, 21, 23) THEN 0 WHEN atttypid = 1700 THEN nullif(atttypmod, -1) - 4 & 2047 END AS numeric_scale,
        CASE WHEN atttypid = 1082 THEN 0 WHEN atttypid IN (1083, 1114, 1184, 1186) THEN coalesce(nullif(atttypmod, -1) & 7, 6) END AS datetime_precision,
        NULL::varchar AS interval_type, NULL::int AS interval_precision, NULL::name AS character_set_catalog, NULL::name AS character_set_schema,
        NULL::name AS character_set_name, CASE attcollation WHEN 950 THEN current_database() END::name AS collation_catalog,
        CASE attcollation WHEN 950 THEN 'pg_catalog' END::name AS collation_schema, CASE attcollation WHEN 950 THEN 'C' END::name AS collation_name,
        NULL::name AS domain_catalog, NULL::name AS domain_schema, NULL::name AS domain_name, current_database() AS udt_catalog,
        (SELECT nspname FROM pg_catalog.pg_namespace WHERE oid = typnamespace) AS udt_schema, typname AS udt_name,
        NULL::name AS scope_catalog, NULL::name AS scope_schema, NULL::name AS scope_name, NULL::int AS maximum_cardinality, attnum::name AS dtd_identifier, 'NO'::varchar AS is_self_referencing,
        CASE WHEN attidentity = '' THEN 'NO' ELSE 'YES' END::varchar AS is_identity,
        CASE attidentity WHEN 'a' THEN 'ALWAYS' WHEN 'd' THEN 'BY DEFAULT' END::varchar AS identity_generation,
        seqstart::varchar AS identity_start, seqincrement::varchar AS identity_increment, seqmax::varchar AS identity_maximum,
        seqmin::varchar AS identity_minimum, 'NO'::varchar AS identity_cycle,
        CASE WHEN attgenerated = '' THEN 'NEVER' ELSE 'ALWAYS' END::varchar AS is_generated,
        CASE WHEN attgenerated <> '' THEN adbin END::varchar AS generation_expression,
        CASE relkind WHEN 'r' THEN 'YES' ELSE 'NO' END::varchar AS is_updatable,
        CASE WHEN spanner_is_stamp THEN 'spanner.commit_timestamp' WHEN atttypid = 25 THEN 'character varying'
            WHEN atttypid = 1009 THEN 'character varying[]' ELSE format_type(atttypid, atttypmod) END::varchar AS spanner_type,
        CASE WHEN attgenerated <> '' THEN 'YES' END::varchar AS is_stored, 'COMMITTED'::varchar AS spanner_state
        FROM pg_catalog.pg_attribute a JOIN pg_catalog.pg_class c ON c.oid = attrelid JOIN pg_catalog.pg_namespace n ON n.oid = relnamespace
        JOIN pg_catalog.pg_type t ON t.oid = atttypid LEFT JOIN pg_catalog.pg_attrdef d ON adrelid = attrelid AND adnum = attnum
        LEFT JOIN pg_catalog.pg_sequence ON seqrelid = identity_sequence WHERE relkind IN ('r', 'v')"),
    ("information_schema.table_constraints", "SELECT current_database() AS constraint_catalog, nspname AS constraint_schema, conname AS constraint_name,
        current_database() AS table_catalog, nspname AS table_schema, relname AS table_name,
        CASE contype WHEN 'p' THEN 'PRIMARY KEY' WHEN 'u' THEN 'UNIQUE' WHEN 'f' THEN 'FOREIGN KEY' ELSE 'CHECK' END::varchar AS constraint_type,
        CASE WHEN condeferrable THEN 'YES' ELSE 'NO' END::varchar AS is_deferrable,
        CASE WHEN condeferred THEN 'YES' ELSE 'NO' END::varchar AS initially_deferred, 'YES'::varchar AS enforced
        FROM pg_catalog.pg_constraint k JOIN pg_catalog.pg_class c ON c.oid = conrelid JOIN pg_catalog.pg_namespace n ON n.oid = relnamespace"),
    ("information_schema.key_column_usage", "SELECT current_database() AS constraint_catalog, nspname AS constraint_schema, conname AS constraint_name,
        current_database() AS table_catalog, nspname AS table_schema, relname AS table_name, attname AS column_name,
        array_position(conkey, attnum) AS ordinal_position, CASE contype WHEN 'f' THEN array_position(conkey, attnum) END AS position_in_unique_constraint
        FROM pg_catalog.pg_constraint k JOIN pg_catalog.pg_class c ON c.oid = conrelid JOIN pg_catalog.pg_namespace n ON n.oid = relnamespace
        JOIN pg_catalog.pg_attribute ON attrelid = conrelid AND attnum = ANY (conkey) WHERE contype <> 'c'"),
    ("information_schema.constraint_column_usage", "SELECT current_database() AS table_catalog, nspname AS table_schema, relname AS table_name,
        attname AS column_name, current_database() AS constraint_catalog, connamespace::regnamespace::name AS constraint_schema, conname AS constraint_name
        FROM pg_catalog.pg_constraint k JOIN pg_catalog.pg_class c ON c.oid = CASE contype WHEN 'f' THEN confrelid ELSE conrelid END
        JOIN pg_catalog.pg_namespace n ON n.oid = relnamespace JOIN pg_catalog.pg_attribute ON attrelid = c.oid AND attnum = ANY (coalesce(confkey, conkey))"),
    ("information_schema.referential_constraints", "SELECT current_database() AS constraint_catalog, k.connamespace::regnamespace::name AS constraint_schema,
        k.conname AS constraint_name, current_database() AS unique_constraint_catalog, u.connamespace::regnamespace::name AS unique_constraint_schema,
        u.conname AS unique_constraint_name, CASE k.confmatchtype WHEN 'f' THEN 'FULL' ELSE 'NONE' END::varchar AS match_option,
        CASE k.confupdtype WHEN 'c' THEN 'CASCADE' WHEN 'r' THEN 'RESTRICT' WHEN 'n' THEN 'SET NULL' WHEN 'd' THEN 'SET DEFAULT' ELSE 'NO ACTION' END::varchar AS update_rule,
        CASE k.confdeltype WHEN 'c' THEN 'CASCADE' WHEN 'r' THEN 'RESTRICT' WHEN 'n' THEN 'SET NULL' WHEN 'd' THEN 'SET DEFAULT' ELSE 'NO ACTION' END::varchar AS delete_rule
        FROM pg_catalog.pg_constraint k LEFT JOIN pg_catalog.pg_constraint u ON u.conindid = k.conindid AND u.contype IN ('p', 'u') WHERE k.contype = 'f'"),
    ("information_schema.check_constraints", "SELECT current_database() AS constraint_catalog, connamespace::regnamespace::name AS constraint_schema,
        conname AS constraint_name, substr(definition, 7)::varchar AS check_clause FROM pg_catalog.pg_constraint WHERE contype = 'c'"),
    ("information_schema.sequences", "SELECT current_database() AS sequence_catalog, nspname AS sequence_schema, relname AS sequence_name,
        format_type(seqtypid, NULL)::varchar AS data_type,
        CASE seqtypid WHEN 21 THEN 16 WHEN 23 THEN 32 ELSE 64 END AS numeric_precision, 2 AS numeric_precision_radix, 0 AS numeric_scale, seqstart::varchar AS start_value, seqmin::varchar AS minimum_value, seqmax::varchar AS maximum_value,
        seqincrement::varchar AS increment, 'NO'::varchar AS cycle_option
        FROM pg_catalog.pg_sequence JOIN pg_catalog.pg_class c ON c.oid = seqrelid JOIN pg_catalog.pg_namespace n ON n.oid = relnamespace
        WHERE seqrelid NOT IN (SELECT objid FROM pg_catalog.pg_depend WHERE deptype = 'i')"),
    ("information_schema.triggers", "SELECT current_database() AS trigger_catalog, NULL::name AS trigger_schema, tgname AS trigger_name,
        NULL::varchar AS event_manipulation, current_database() AS event_object_catalog, NULL::name AS event_object_schema,
        NULL::name AS event_object_table, NULL::int AS action_order, NULL::varchar AS action_condition, NULL::varchar AS action_statement,
        NULL::varchar AS action_orientation, NULL::varchar AS action_timing FROM pg_catalog.pg_trigger"),
    // Cloud Spanner's views (G36). They read GoogleSQL's system tables, named in upper case.
    ("information_schema.indexes", r#"SELECT current_database() AS table_catalog, coalesce(nullif(table_schema, ''), 'public') AS table_schema, table_name,
        index_name, index_type, parent_table_name, CASE WHEN is_unique THEN 'YES' ELSE 'NO' END AS is_unique,
        CASE WHEN is_null_filtered THEN 'YES' ELSE 'NO' END AS is_null_filtered, index_state,
        CASE WHEN spanner_is_managed THEN 'YES' ELSE 'NO' END AS spanner_is_managed, i.filter
        FROM information_schema."INDEXES" i"#),
    ("information_schema.index_columns", r#"SELECT current_database() AS table_catalog, coalesce(nullif(table_schema, ''), 'public') AS table_schema, table_name,
        index_name, index_type, column_name, ordinal_position, column_ordering, is_nullable,
        (SELECT c.spanner_type FROM information_schema.columns c WHERE c.table_schema = coalesce(nullif(i.table_schema, ''), 'public')
            AND c.table_name = i.table_name AND c.column_name = i.column_name) AS spanner_type
        FROM information_schema."INDEX_COLUMNS" i"#),
    ("information_schema.change_streams", r#"SELECT current_database() AS change_stream_catalog, coalesce(nullif(change_stream_schema, ''), 'public') AS change_stream_schema,
        change_stream_name, CASE WHEN "all" THEN 'YES' ELSE 'NO' END AS "all"
        FROM information_schema."CHANGE_STREAMS""#),
    ("information_schema.change_stream_tables", r#"SELECT current_database() AS change_stream_catalog, coalesce(nullif(change_stream_schema, ''), 'public') AS change_stream_schema,
        change_stream_name, current_database() AS table_catalog, coalesce(nullif(table_schema, ''), 'public') AS table_schema, table_name,
        CASE WHEN all_columns THEN 'YES' ELSE 'NO' END AS all_columns
        FROM information_schema."CHANGE_STREAM_TABLES""#),
    ("information_schema.change_stream_columns", r#"SELECT current_database() AS change_stream_catalog, coalesce(nullif(change_stream_schema, ''), 'public') AS change_stream_schema,
        change_stream_name, current_database() AS table_catalog, coalesce(nullif(table_schema, ''), 'public') AS table_schema, table_name, column_name
        FROM information_schema."CHANGE_STREAM_COLUMNS""#),
    ("information_schema.change_stream_options", r#"SELECT current_database() AS change_stream_catalog, coalesce(nullif(change_stream_schema, ''), 'public') AS change_stream_schema,
        change_stream_name, option_name,
        CASE option_type WHEN 'BOOL' THEN 'boolean' WHEN 'INT64' THEN 'bigint' ELSE 'character varying' END AS option_type, option_value
        FROM information_schema."CHANGE_STREAM_OPTIONS""#),
    ("information_schema.database_options", r#"SELECT current_database() AS catalog_name, 'public' AS schema_name, option_name,
        CASE option_type WHEN 'BOOL' THEN 'boolean' WHEN 'INT64' THEN 'bigint' ELSE 'character varying' END AS option_type, option_value
        FROM information_schema."DATABASE_OPTIONS""#),
];

/// The query of the view with this full name, if the catalog has one.
pub fn catalog_view(name: &str) -> Option<&'static str> {
    VIEWS.iter().find(|(known, _)| *known == name).map(|(_, query)| *query)
}

/// The full names of all views of the catalog.
pub fn catalog_views() -> impl Iterator<Item = &'static str> {
    VIEWS.iter().map(|(name, _)| *name)
}

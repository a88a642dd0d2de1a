//! Empty tables for features that Meridian does not have. They exist because programs written for
//! Cloud Spanner read them.

use super::{Declaration, none};

pub(super) const TABLES: &[Declaration] = &[
    empty("MODELS", "MODEL_CATALOG, MODEL_SCHEMA, MODEL_NAME, IS_REMOTE BOOL"),
    empty(
        "MODEL_COLUMNS",
        "MODEL_CATALOG, MODEL_SCHEMA, MODEL_NAME, COLUMN_KIND, COLUMN_NAME, ORDINAL_POSITION INT64,
            DATA_TYPE, IS_EXPLICIT BOOL",
    ),
    empty(
        "MODEL_COLUMN_OPTIONS",
        "MODEL_CATALOG, MODEL_SCHEMA, MODEL_NAME, COLUMN_KIND, COLUMN_NAME, OPTION_NAME,
            OPTION_TYPE, OPTION_VALUE",
    ),
    empty(
        "MODEL_OPTIONS",
        "MODEL_CATALOG, MODEL_SCHEMA, MODEL_NAME, OPTION_NAME, OPTION_TYPE, OPTION_VALUE",
    ),
    empty("MODEL_PRIVILEGES", "MODEL_CATALOG, MODEL_SCHEMA, MODEL_NAME, PRIVILEGE_TYPE, GRANTEE"),
    // Meridian's placements choose zones, and are not in the catalog. `SHOW PLACEMENTS` lists them.
    empty("PLACEMENTS", "PLACEMENT_NAME, IS_DEFAULT BOOL"),
    empty("PLACEMENT_OPTIONS", "PLACEMENT_NAME, OPTION_NAME, OPTION_TYPE, OPTION_VALUE"),
    empty(
        "ROLE_MODEL_GRANTS",
        "GRANTOR NULL, GRANTEE, MODEL_CATALOG, MODEL_SCHEMA, MODEL_NAME, PRIVILEGE_TYPE,
            IS_GRANTABLE",
    ),
    empty(
        "ROUTINE_OPTIONS",
        "SPECIFIC_CATALOG, SPECIFIC_SCHEMA, SPECIFIC_NAME, OPTION_NAME, OPTION_TYPE, OPTION_VALUE",
    ),
];

const fn empty(name: &'static str, columns: &'static str) -> Declaration {
    Declaration { name, columns, rows: none }
}

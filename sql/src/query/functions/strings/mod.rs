//! STRING and BYTES functions that DataFusion lacks, or defines differently.
//!
//! | module | functions |
//! |---|---|
//! | [`octets`] | `LENGTH`, `LOWER`, `TRIM` and others that DataFusion has for STRING only |
//! | [`formats`] | `FORMAT` |
//! | [`concat`] | the arguments of `CONCAT` |
//! | [`error`] | `ERROR` |

pub(crate) mod concat;
mod error;
pub(crate) mod formats;
mod octets;

use datafusion::logical_expr::ScalarUDF;
use std::sync::Arc;

/// Looks up one of this module's functions by name.
pub(crate) fn function(name: &str) -> Option<Arc<ScalarUDF>> {
    let own = octets::function(name).or_else(|| formats::function(name));
    own.or_else(|| concat::function(name)).or_else(|| error::function(name))
}

//! GoogleSQL. [`parse`] builds its trees, [`bind`] answers the binder's questions, and [`strict`]
//! refuses what Cloud Spanner refuses. `legacy` has the functions that only earlier releases offered.

pub mod bind;
pub mod indexes;
pub(crate) mod legacy;
pub mod parse;
pub mod strict;
pub mod temporary;

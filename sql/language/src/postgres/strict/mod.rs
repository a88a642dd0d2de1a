//! Strict mode in PostgreSQL's dialect (G36). It refuses what PostgreSQL has and Cloud Spanner lacks.

mod queries;
mod schema;

pub use queries::check;
pub use schema::check_ddl;

use super::parse::Facts;
use crate::googlesql::strict::refusal;
use tables::Result;

fn check_spelling(facts: &Facts) -> Result<()> {
    facts.foreign.map_or(Ok(()), |(feature, hint)| Err(refusal(feature, hint)))
}

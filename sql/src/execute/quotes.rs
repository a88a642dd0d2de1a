//! Shows the expressions of a schema change to the judge of its strings in double quotes.
//!
//! A schema stores printed trees, which have single quotes. So the written texts are bound here.

use super::database::Database;
use crate::query::NO_PARAMS;
use crate::query::parsed::Parsed;
use tables::Result;
use tables::catalog::quoted_name;
use tables::change::{Change, Plan};

#[doc(hidden)]
impl Database {
    /// Does nothing unless the statement has a [judge](Parsed::with_judge), and defines a view or
    /// expressions of a table.
    ///
    /// # Errors
    /// The judge's verdict. The statement reports all other faults when it runs.
    pub async fn judge_definition(&self, parsed: &Parsed) -> Result<()> {
        let Some(quotes) = parsed.run.quotes() else { return Ok(()) };
        let Some(change) = parsed.schema_change() else { return Ok(()) };
        let mut plan = Plan::new(self.catalog().await);
        if let Ok(catalog) =
            parsed.add_to(&mut plan, self.schema.formulas()).and_then(|_| plan.catalog())
        {
            for query in queries(change).iter().filter_map(|query| Parsed::new(query).ok()) {
                let judged = query.with_judge(quotes.judge.clone());
                drop(judged.query_program(&catalog, &NO_PARAMS, false));
            }
        }
        quotes.judge.verdict()
    }
}

/// A query for each written text of a change.
fn queries(mut change: Change) -> Vec<String> {
    let table = match &change {
        Change::CreateTable(table) => Some(quoted_name(&table.name).into_owned()),
        Change::AlterTable { name, .. } => Some(quoted_name(name).into_owned()),
        _ => None,
    };
    let texts = change.clauses_mut().into_iter().flat_map(|clauses| clauses.spellings.values());
    let query = |text: &String| match &table {
        Some(table) => format!("SELECT ({text}) AS value FROM {table}"),
        None => text.clone(),
    };
    texts.map(query).collect()
}

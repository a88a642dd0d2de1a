//! Empties large tables at a cost that does not depend on their rows (Z14).

use super::{Kind, needed};
use crate::Result;
use crate::change::Draft;
use crate::lease::Schema;
use crate::read::pages;
use proto::request::Receipt;
use std::sync::Arc;

impl Schema {
    /// Whether [`truncate`](Self::truncate) is better than deleting the rows of these tables. It
    /// takes a schema lease, so one of them must be large.
    ///
    /// # Errors
    /// The rows cannot be read.
    pub async fn should_truncate(&self, ids: &[u32]) -> Result<bool> {
        let catalog = self.last();
        if catalog.can_replace_keys(ids) {
            for table in ids.iter().filter_map(|id| catalog.by_id(*id)) {
                if pages::is_large(self.client(), table.range()).await? {
                    return Ok(true);
                }
            }
        }
        Ok(false)
    }

    /// Empties tables with one schema change. Returns `None` if the schema does not allow that.
    ///
    /// # Errors
    /// The same as for [`change`](Self::change).
    pub async fn truncate(self: &Arc<Self>, ids: &[u32]) -> Result<Option<Receipt>> {
        self.truncate_then(ids, &|| {}).await
    }

    /// Like [`truncate`](Self::truncate). Calls `on_effect` before the job that removes the old rows.
    ///
    /// # Errors
    /// The same.
    pub async fn truncate_then(
        self: &Arc<Self>,
        ids: &[u32],
        on_effect: &(dyn Fn() + Sync),
    ) -> Result<Option<Receipt>> {
        let replace = |draft: &mut Draft<'_>| {
            draft.replace_keys(ids);
            Ok(())
        };
        let made = self.change(&replace).await?;
        on_effect();
        let mut jobs = needed(&self.last());
        jobs.retain(|job| job.kind == Kind::Clear && ids.contains(&job.table.id()));
        self.complete_all(&jobs).await?;
        Ok(made.from.map(|_| made.effective_receipt()))
    }
}

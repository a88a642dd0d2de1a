//! Chooses the terms that a search reads from its index.
//!
//! Each value of such an access is an array of *choices*, separated by NULL. The index lists every
//! matching row under one of the terms of each choice, so the scan reads only the rarest choice.

use super::evaluate::has_failed;
use super::scan::Source;
use super::spans::{range_of, spans};
use super::{Outer, Run};
use crate::plan::node::{Access, Scan};
use proto::keys::Span;
use scalar::Datum;
use tables::Result;

/// In each round, a choice wins if it has fewer entries than this. Without a winner, the first one
/// is read.
const ROUNDS: [usize; 3] = [16, 256, 4_096];
const CHOICES_MAX: usize = 8;

impl Run {
    /// Like [`spans`](Self::spans), but a search keeps only the rarest choice of each value.
    pub(super) async fn narrowed(
        &self,
        source: Source<'_>,
        access: &Access,
        outer: &Outer,
    ) -> Result<Vec<Span>> {
        let all = self.spans(source.scan, access, outer).await?;
        if all.len() < 2 || !access.is_search(&source.scan.table) {
            return Ok(all);
        }
        let mut values = self.constants(&access.values, outer).await?;
        for at in 0..if has_failed(&values) { 0 } else { values.len() } {
            let choices = values[at].parts().unwrap_or_default().split(Datum::is_null);
            let choices: Vec<Datum> =
                choices.take(CHOICES_MAX).map(|terms| terms.to_vec().into()).collect();
            let each = choices.iter().map(|terms| spans_of(source.scan, access, terms));
            let rarest = rarest(source, each.collect()).await?;
            values[at] = choices[rarest].clone();
        }
        Ok(spans(source.scan, access, &values, self.plan.zone.as_ref()))
    }
}

fn spans_of(scan: &Scan, access: &Access, terms: &Datum) -> Vec<Span> {
    spans(scan, access, &vec![terms.clone(); access.values.len()], None)
}

async fn rarest(source: Source<'_>, choices: Vec<Vec<Span>>) -> Result<usize> {
    for limit in ROUNDS.into_iter().filter(|_| choices.len() > 1) {
        for (number, spans) in choices.iter().enumerate() {
            if source.has_fewer(spans.iter().map(range_of).collect(), limit).await? {
                return Ok(number);
            }
        }
    }
    Ok(0)
}

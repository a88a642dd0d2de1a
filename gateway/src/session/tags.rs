//! The tags that clients attach to requests and transactions. `SPANNER_SYS` shows them.

use googleapis_tonic_google_spanner_v1::google::spanner::v1::RequestOptions;
use googleapis_tonic_google_spanner_v1::google::spanner::v1::request_options::Priority;
use sql::Transaction;
use sql::internal::Parsed;
use std::sync::Arc;

/// Maximum tag length in characters. Longer tags are truncated.
const CHARACTERS_MAX: usize = 50;

/// The tags and the priority of a request.
#[derive(Debug, Default)]
pub(crate) struct Tags {
    pub request: Option<String>,
    pub transaction: Option<String>,
    has_low_priority: bool,
}

impl Tags {
    pub fn of(options: Option<&RequestOptions>) -> Tags {
        let tag = |text: &str| {
            let text = text.trim_start_matches('_');
            (!text.is_empty()).then(|| text.chars().take(CHARACTERS_MAX).collect())
        };
        options.map_or_else(Tags::default, |options| Tags {
            request: tag(&options.request_tag),
            transaction: tag(&options.transaction_tag),
            has_low_priority: options.priority() == Priority::Low,
        })
    }

    /// Gives a statement the priority of the request.
    pub fn ranked(&self, parsed: Arc<Parsed>) -> Arc<Parsed> {
        if self.has_low_priority { Arc::new(parsed.with_low_priority()) } else { parsed }
    }

    /// Tags a read-write transaction, and the statements that run through the returned value.
    pub fn apply(&self, transaction: &Transaction) -> Transaction {
        if let Some(tag) = &self.transaction {
            transaction.set_tag(tag);
        }
        transaction.with_request_tag(self.request.as_deref())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn long_tags_are_cut() {
        let request_tag = "__a_b".into();
        let transaction_tag = "x".repeat(60);
        let options = RequestOptions { request_tag, transaction_tag, ..RequestOptions::default() };
        let tags = Tags::of(Some(&options));
        assert_eq!(tags.request.as_deref(), Some("a_b"));
        assert_eq!(tags.transaction, Some("x".repeat(50)));
        assert!(Tags::of(Some(&RequestOptions::default())).request.is_none());
    }
}

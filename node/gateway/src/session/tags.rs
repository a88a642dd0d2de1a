//! The tags that clients attach to requests and transactions. `SPANNER_SYS` shows them.

use crate::convert::failure;
use googleapis_tonic_google_spanner_v1::google::spanner::v1::RequestOptions;
use googleapis_tonic_google_spanner_v1::google::spanner::v1::request_options::Priority;
use prost_types::value::Kind;
use sql::Transaction;
use sql::{Parsed, SecureContext};
use std::sync::Arc;
use tonic::Status;

/// Maximum tag length in characters. Longer tags are truncated.
const CHARACTERS_MAX: usize = 50;

/// The tags, the priority and the secure context of a request.
#[derive(Debug, Default)]
pub(crate) struct Tags {
    pub request: Option<String>,
    pub transaction: Option<String>,
    has_low_priority: bool,
    secure_context: Option<Arc<SecureContext>>,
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
            secure_context: None,
        })
    }

    /// The same for a request with statements, which can read its secure context.
    pub fn of_statements(options: Option<&RequestOptions>) -> Result<Tags, Status> {
        let Some(context) = options.and_then(|options| options.client_context.as_ref()) else {
            return Ok(Tags::of(options));
        };
        let values = context.secure_context.iter().map(|(name, value)| match &value.kind {
            Some(Kind::StringValue(text)) => Ok((name.clone(), Some(text.clone()))),
            Some(Kind::NullValue(_)) => Ok((name.clone(), None)),
            _ => Err(failure::invalid("Secure parameters must be string or null values.")),
        });
        let secure_context = Some(Arc::new(values.collect::<Result<_, _>>()?));
        Ok(Tags { secure_context, ..Tags::of(options) })
    }

    /// Gives a statement the priority and the secure context of the request.
    pub fn equipped(&self, parsed: Arc<Parsed>) -> Arc<Parsed> {
        if self.secure_context.is_none() && !self.has_low_priority {
            return parsed;
        }
        Arc::new(parsed.with(|run| {
            run.secure_context.clone_from(&self.secure_context);
            run.has_low_priority = self.has_low_priority;
        }))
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

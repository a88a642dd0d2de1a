//! Finds the changes that follow the running one, so that all their keys are read together (K13).
//!
//! This is only a guess at what the connection does next. It sends no reply, and stops at anything
//! that is not a valid change. Each request is answered later, as if nobody had looked at it.

use super::statements::Statement;
use super::{Connection, Request, Target};
use crate::query::Params;
use crate::query::parsed::Parsed;
use scalar::postgres::binary::utf8;
use std::collections::BTreeMap;
use std::sync::Arc;

/// The most changes whose keys are read together.
pub const CHANGES_AT_ONCE: usize = 128;

/// The changes that follow the running statement.
#[derive(Default)]
pub(super) struct Pipeline {
    /// Those whose keys the running statement must read.
    pub next: Vec<(Arc<Parsed>, Params)>,
    /// The number of statements that have been looked at, and have not run yet.
    seen: usize,
}

impl Pipeline {
    /// Whether the statement that begins has not been looked at.
    fn begins_anew(&mut self) -> bool {
        self.next.clear();
        let seen = self.seen;
        self.seen = seen.saturating_sub(1);
        seen == 0
    }

    fn expect(&mut self, next: Vec<(Arc<Parsed>, Params)>) {
        (self.seen, self.next) = (next.len(), next);
    }
}

/// A wait for an advisory lock would not free the locks of later statements.
fn is_change(parsed: &Parsed) -> bool {
    parsed.is_dml() && !parsed.has_steps() && !parsed.has_system_name()
}

impl Connection {
    /// Call it before each statement of a simple query, with the later ones.
    pub(super) fn look_at_script<'s>(
        &mut self,
        parsed: &Parsed,
        later: impl Iterator<Item = &'s Arc<Parsed>>,
    ) {
        if self.pipeline.begins_anew() && is_change(parsed) {
            let changes = later.take_while(|of| is_change(of)).take(CHANGES_AT_ONCE - 1);
            self.pipeline.expect(changes.map(|of| (of.clone(), Params::new())).collect());
        }
    }

    /// Whether the portal, which runs next, begins a list of changes that nobody has looked at.
    pub(super) fn begins_pipeline(&mut self, portal: &str) -> bool {
        let portal = self.portals.get(portal).filter(|portal| !portal.has_run);
        self.pipeline.begins_anew() && portal.is_some_and(|of| is_change(&of.statement.parsed))
    }

    /// Notes the changes among the requests that follow an `Execute`.
    pub(super) async fn look_at_requests(&mut self, requests: Vec<Request<'_>>) {
        let (mut prepared, mut bound, mut next) = (BTreeMap::new(), None, Vec::new());
        for request in requests {
            match request {
                Request::Parse { name, text, types } => {
                    let Some(statement) = self.prepare_change(text, types).await else { break };
                    prepared.insert(name, Arc::new(statement));
                }
                Request::Bind { portal, statement, formats, values, .. } => {
                    let statement = prepared.get(statement).or(self.statements.get(statement));
                    bound = statement.filter(|of| is_change(&of.parsed)).and_then(|of| {
                        let params = self.parameters(of, &formats, &values).ok()?;
                        Some((portal, (of.parsed.clone(), params)))
                    });
                }
                Request::Execute { portal, .. } if next.len() + 1 < CHANGES_AT_ONCE => {
                    let Some((_, change)) = bound.take().filter(|of| of.0 == portal) else { break };
                    next.push(change);
                }
                Request::Describe(_) | Request::Close(Target::Portal(_)) => {}
                _ => break,
            }
        }
        self.pipeline.expect(next);
    }

    async fn prepare_change(&mut self, text: &[u8], oids: Vec<u32>) -> Option<Statement> {
        let engine = &self.session.database().engine;
        let parsed = engine.parse(utf8(text).ok()?, tables::catalog::Dialect::Postgres).ok();
        let parsed = parsed.filter(|parsed| is_change(parsed))?;
        let types = self.declared_types(oids).await.ok()?;
        Box::pin(self.prepare(parsed, types)).await.ok()
    }
}

//! The engines on which the checker runs each case.
//!
//! A session normally picks an engine for each statement, so a fault of one engine could hide
//! behind the other. The checker therefore asks each engine in turn for the same answer.

use super::relations::{Case, Difference, Verdict};
use super::tables::Tables;
use crate::execute::Session;
use engine::Settings;
use std::fmt;
use std::mem::replace;

/// A way to run statements.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum Engine {
    /// The engine that an ordinary session picks for each statement.
    #[default]
    Picked,
    /// Meridian's own engine. A statement that its binder refuses fails.
    Native,
    /// Meridian's own engine without its optional rules: whole scans, loops and sorts.
    WithoutRules,
}

impl Engine {
    /// Makes a session run all its statements on this engine. The checker then tries no other.
    pub fn pin(self, session: &mut Session) {
        session.engine = self;
    }

    pub(crate) fn settings(self) -> Settings {
        match self {
            Engine::Picked | Engine::Native => Settings::default(),
            Engine::WithoutRules => Settings::without_rules(),
        }
    }

    /// Returns the engines on which a case runs.
    pub(super) fn all_for(case: &Case, session: &Session) -> Vec<Engine> {
        match (session.engine, case) {
            // An ordinary session computes literals on its own engine, and the columns of a whole
            // table on DataFusion. So it compares the functions of both.
            (Engine::Picked, Case::Calls(_)) => vec![Engine::Picked, Engine::Native],
            (Engine::Picked, _) => vec![Engine::Native, Engine::WithoutRules],
            (pinned, _) => vec![pinned],
        }
    }

    /// Runs a case on this engine. A refusal or a difference names the engine.
    pub(super) async fn judge(
        self,
        case: &Case,
        session: &mut Session,
        tables: &Tables,
    ) -> Verdict {
        let before = replace(&mut session.engine, self);
        let mut verdict = case.judge(session, tables).await;
        session.engine = before;
        if let Verdict::Refused(text) | Verdict::Differs(Difference { statement: text, .. }) =
            &mut verdict
        {
            *text = format!("/* {self} */ {text}");
        }
        verdict
    }
}

impl fmt::Display for Engine {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Engine::Picked => "either engine",
            Engine::Native => "own engine",
            Engine::WithoutRules => "own engine, rules off",
        })
    }
}

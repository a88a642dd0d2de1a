//! The variants of the engine on which the checker runs each case.
//!
//! A rule of the planner changes cost, never rows (O1). If only the ordinary variant gives a wrong
//! answer, a rule is at fault. If all do, the binder or an operator is.

use super::relations::{Case, Difference, Verdict};
use super::tables::Tables;
use engine::Settings;
use sql::execute::Session;
use std::mem::replace;

/// A way to run statements.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Variant {
    /// The reference, without the optional rules: whole scans, loops and sorts.
    WithoutRules,
    Ordinary,
    /// Even the checker's small tables fill several batches.
    SmallBatches,
    /// Sorts, groupings and joins move to disk after a few rows.
    Spilling,
}

impl Variant {
    /// Returns the variants on which a case runs.
    pub(super) fn all_for(case: &Case) -> Vec<Variant> {
        match case {
            Case::Calls(_) => vec![Variant::Ordinary],
            _ => vec![
                Variant::WithoutRules,
                Variant::Ordinary,
                Variant::SmallBatches,
                Variant::Spilling,
            ],
        }
    }

    /// Runs a case on this variant. A refusal or a difference names the variant.
    pub(super) async fn judge(
        self,
        case: &Case,
        session: &mut Session,
        tables: &Tables,
    ) -> Verdict {
        let before = replace(&mut session.settings, self.settings());
        let mut verdict = case.judge(session, tables).await;
        session.settings = before;
        if let Verdict::Refused(text) | Verdict::Differs(Difference { statement: text, .. }) =
            &mut verdict
        {
            text.insert_str(0, self.label());
        }
        verdict
    }

    pub(super) fn settings(self) -> Settings {
        let mut settings = Settings::default();
        match self {
            Variant::WithoutRules => settings = Settings::without_rules(),
            Variant::Ordinary => {}
            Variant::SmallBatches => settings.batch_rows = 2,
            Variant::Spilling => (settings.batch_rows, settings.spill_bytes) = (3, Some(300)),
        }
        settings
    }

    pub(super) fn label(self) -> &'static str {
        match self {
            Variant::WithoutRules => "/* rules off */ ",
            Variant::Ordinary => "",
            Variant::SmallBatches => "/* small batches */ ",
            Variant::Spilling => "/* spilling */ ",
        }
    }
}

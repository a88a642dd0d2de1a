//! The distances between the zones of a demo.

use super::plan::{Node, Plan};

/// A set of regions, each of which is a zone.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub enum Regions {
    /// us, eu and asia, with round trips of 80, 150 and 220 ms.
    ThreeContinents,
}

impl Regions {
    /// Each region, and its one-way delays to all regions in microseconds.
    fn rows(self) -> &'static [(&'static str, &'static [i64])] {
        match self {
            Regions::ThreeContinents => lab::THREE_CONTINENTS,
        }
    }

    pub fn zones(self) -> Vec<String> {
        self.rows().iter().map(|(zone, _)| (*zone).to_owned()).collect()
    }

    /// The flag that puts a process beside a node, unless all nodes are there.
    pub fn flag(self, plan: &Plan, beside: &Node) -> Option<String> {
        let place = |node: &Node| self.rows().iter().position(|(zone, _)| *zone == node.zone);
        let (_, delays_us) = self.rows()[place(beside)?];
        let delay =
            |node: &Node| Some(format!("n{}={}ms", node.number, delays_us[place(node)?] / 1_000));
        let far = plan.nodes.iter().filter(|node| node.zone != beside.zone);
        let delays = Vec::from_iter(far.filter_map(delay));
        (!delays.is_empty()).then(|| format!("--delays={}", delays.join(",")))
    }
}

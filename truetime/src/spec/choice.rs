//! Clocks with all settings of `--clock`. The released specifications have no field for `span`.

use super::{ClockSpec, ClockSpecs, SpecError, parse};
use std::collections::BTreeMap;
use std::str::FromStr;

/// One clock.
#[doc(hidden)]
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ClockChoice {
    pub spec: ClockSpec,
    /// Whether a poll without a majority takes the span of the masters' answers (T4).
    pub spans: bool,
}

impl From<ClockSpec> for ClockChoice {
    fn from(spec: ClockSpec) -> ClockChoice {
        ClockChoice { spec, spans: false }
    }
}

impl FromStr for ClockChoice {
    type Err = SpecError;

    fn from_str(text: &str) -> Result<ClockChoice, SpecError> {
        parse::choice(text, 0)
    }
}

/// The clocks of all nodes and clients; see [`ClockSpecs`].
#[doc(hidden)]
#[derive(Clone, Debug, Default)]
pub struct ClockChoices {
    pub all: ClockChoice,
    pub nodes: BTreeMap<u32, ClockChoice>,
    pub client: Option<ClockChoice>,
}

impl ClockChoices {
    /// Parses the values of all `--clock` flags.
    pub fn parse<T: AsRef<str>>(texts: &[T]) -> Result<ClockChoices, SpecError> {
        parse::choices(texts.iter().map(AsRef::as_ref))
    }

    pub fn of_node(&self, node: u32) -> &ClockChoice {
        self.nodes.get(&node).unwrap_or(&self.all)
    }

    pub fn of_client(&self) -> &ClockChoice {
        self.client.as_ref().unwrap_or(&self.all)
    }

    /// The clocks without `span`.
    pub fn specs(&self) -> ClockSpecs {
        ClockSpecs {
            all: self.all.spec.clone(),
            nodes: self.nodes.iter().map(|(node, it)| (*node, it.spec.clone())).collect(),
            client: self.client.as_ref().map(|it| it.spec.clone()),
        }
    }

    pub(super) fn spans(&self) -> bool {
        self.nodes.values().chain(&self.client).chain([&self.all]).any(|it| it.spans)
    }
}

impl From<ClockSpecs> for ClockChoices {
    fn from(ClockSpecs { all, nodes, client }: ClockSpecs) -> ClockChoices {
        let nodes = nodes.into_iter().map(|(node, spec)| (node, spec.into())).collect();
        ClockChoices { all: all.into(), nodes, client: client.map(Into::into) }
    }
}

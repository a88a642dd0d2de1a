//! The scripts in the folder `web`.
//!
//! They are modules, so that their types can be checked. A browser loads no modules from a file, so
//! a page gets them joined. Their names must therefore differ, and an import must be one line.

use base64::prelude::{BASE64_STANDARD, Engine};
use serde::Serialize;
use sha2::{Digest, Sha256};

pub const TIMELINE_STYLE: &str = include_str!("../web/timeline.css");

const TIMELINE: [&str; 10] = [
    include_str!("../web/dom.js"),
    include_str!("../web/run.js"),
    include_str!("../web/svg.js"),
    include_str!("../web/pen.js"),
    include_str!("../web/lanes.js"),
    include_str!("../web/clocks.js"),
    include_str!("../web/poll.js"),
    include_str!("../web/latency.js"),
    include_str!("../web/zoom.js"),
    include_str!("../web/timeline.js"),
];

pub fn report_script() -> String {
    with_timeline(&[include_str!("../web/report.js")])
}

pub fn page_script() -> String {
    with_timeline(&[
        include_str!("../web/address.js"),
        include_str!("../web/simulator.js"),
        include_str!("../web/page.js"),
    ])
}

fn with_timeline(modules: &[&str]) -> String {
    let lines = TIMELINE.iter().chain(modules).flat_map(|module| module.lines());
    let lines = lines
        .filter(|line| !line.starts_with("import "))
        .map(|line| line.trim_start_matches("export "));
    format!("\"use strict\";\n{{\n{}\n}}\n", Vec::from_iter(lines).join("\n"))
}

/// The name of a script in a content policy.
pub fn hash(script: &str) -> String {
    format!("sha256-{}", BASE64_STANDARD.encode(Sha256::digest(script)))
}

/// An element with JSON. No text in it can end the element.
pub fn data(value: &impl Serialize) -> String {
    let json = serde_json::to_string(value).expect("all keys are texts");
    format!("<script type=\"application/json\">{}</script>", json.replace('<', "\\u003c"))
}

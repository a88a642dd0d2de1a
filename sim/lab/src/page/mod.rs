//! The laboratory's page: its files, and the answers to its requests.
//!
//! A request holds all that a run depends on. A click adds an event to the scenario, and the whole
//! run is repeated; up to that event it stays the same. `meridian lab serve` answers over HTTP, and
//! the site in WebAssembly.

pub(crate) mod lessons;
#[cfg(target_family = "wasm")]
mod wasm;

use crate::report::html::{escape, style_sheet, table_html, verdicts_html};
use crate::scenario::{FILE_BYTES_MAX, Files, Invalid, Origin, Scenario, with_event};
use crate::scenario::{value_of, with_choice};
use crate::study::Figure;
use crate::timeline::Timeline;
use crate::{Choice, Failure, Progress, Question, web};
use base64::prelude::{BASE64_STANDARD, Engine};
use lessons::{KNOBS, LESSONS, PLAYGROUND};
use serde::{Deserialize, Serialize};
use serde_json::json;
use std::collections::BTreeMap;
use std::sync::Arc;

/// The name under which the page saves its scenario.
const FILE: &str = "scenario.toml";
const CHANGES_MAX: usize = 100;

/// The name, the media type and the contents of each file. The page opens with `scenario`. With a
/// `simulator` in WebAssembly, it needs no server.
pub fn files(
    scenario: Option<&str>,
    simulator: Option<&[u8]>,
) -> [(&'static str, &'static str, String); 3] {
    let setup = json!({
        "playground": { "text": scenario.unwrap_or(PLAYGROUND), "knobs": KNOBS },
        "lessons": LESSONS,
        "simulator": simulator.map(|bytes| BASE64_STANDARD.encode(bytes)),
    });
    [
        (
            "index.html",
            "text/html",
            include_str!("../../web/page.html").replace("<!-- setup -->", &web::data(&setup)),
        ),
        ("page.js", "text/javascript", web::page_script()),
        ("page.css", "text/css", style_sheet() + include_str!("../../web/page.css")),
    ]
}

#[derive(Deserialize)]
struct Request {
    lesson: String,
    text: String,
    /// A text, because JavaScript rounds large numbers.
    seed: String,
    set: Vec<Choice>,
    /// The moves of sliders that the text still lacks.
    #[serde(default)]
    write: Vec<Choice>,
    /// Events that the text still lacks, each as its lines.
    add: Vec<Vec<String>>,
}

#[derive(Serialize)]
struct Answer<'s> {
    text: &'s str,
    command: &'s str,
    defences: &'s Option<String>,
    /// The value that the text gives each slider.
    values: BTreeMap<&'static str, Option<String>>,
    figures: &'s [Figure],
    /// The lesson's answer, if this run solves it.
    solution: Option<&'s str>,
    /// These two are HTML.
    verdicts: String,
    numbers: String,
    run: &'s Timeline,
}

/// Runs a request. Both it and the answer are JSON.
pub(crate) fn answer(request: &[u8], files: Arc<Files>, progress: &dyn Progress) -> String {
    run(request, files, progress).unwrap_or_else(|failure| match failure {
        Failure::Invalid(message) | Failure::Unwritten(message) => refusal(&message),
        Failure::Stopped => refusal("the run was cancelled"),
    })
}

pub(crate) fn refusal(message: &str) -> String {
    json!({ "error": message }).to_string()
}

fn run(request: &[u8], files: Arc<Files>, progress: &dyn Progress) -> Result<String, Failure> {
    let Request { lesson, text, seed, set, write, add } = serde_json::from_slice(request)
        .map_err(|error| Failure::Invalid(format!("the request is damaged: {error}")))?;
    if text.len() as u64 > FILE_BYTES_MAX || set.len().max(add.len()).max(write.len()) > CHANGES_MAX
    {
        return Err(Failure::Invalid(format!(
            "a scenario has at most {FILE_BYTES_MAX} bytes and {CHANGES_MAX} changes"
        )));
    }
    let seed = seed.trim().parse().map_err(|_| {
        Failure::Invalid(format!("the seed must be a whole number from 0 to {}", u64::MAX))
    })?;
    let text = write
        .iter()
        .try_fold(text, with_choice)
        .map_err(|error| Failure::Invalid(error.to_string()))?;
    let lines = text.lines().count();
    let text = add.iter().fold(text, |text, lines| with_event(text, lines));
    // The editor lacks the lines of a new event.
    if !add.is_empty()
        && let Err(Invalid { origin: Origin::Line(line), message }) =
            Scenario::read_with(&text, &set, &*files, seed)
        && line > lines
    {
        return Err(Failure::Invalid(format!("The fault was not added: {message}")));
    }
    let study = Question::File { path: FILE.into(), text: text.clone(), files }
        .answer(seed, &set, progress)?;
    let notes = [&study.summary]
        .into_iter()
        .chain(&study.notes)
        .map(|note| format!("<p>{}</p>", escape(note)));
    let solved =
        LESSONS.iter().find(|known| known.name == lesson && known.accepts(&text, &set, &study));
    let knobs =
        LESSONS.iter().find(|known| known.name == lesson).map_or(&KNOBS[..], |known| &known.knobs);
    let answer = Answer {
        values: knobs.iter().map(|knob| (knob.key, value_of(&text, knob.key))).collect(),
        text: &text,
        command: &study.command,
        defences: &study.defences,
        figures: &study.figures,
        solution: solved.map(|lesson| lesson.answer),
        verdicts: verdicts_html(&study.verdicts),
        numbers: notes.chain(study.tables.iter().map(table_html)).collect(),
        run: &study.exhibits[0].timeline,
    };
    Ok(serde_json::to_string(&answer).expect("all keys are texts"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Silent;
    use crate::scenario::no_files;
    use serde_json::Value;

    #[test]
    fn an_added_event_leaves_the_past_alone() {
        for events in [
            "",
            "events = []",
            "events = { at = '0s', loss = '1%' }",
            "[[events]]\nat = '0s'\nloss = '1%'",
        ] {
            let [before, after] = [json!([]), json!([["at = '1s'", "crash = 'n1'"]])].map(|add| {
                let request = json!({ "lesson": "", "text": format!("duration = '2s'\n{events}"), "seed": "1", "set": [], "add": add });
                let answer: Value = answer(request.to_string().as_bytes(), Arc::new(no_files), &Silent).parse().unwrap();
                let all = answer["run"]["messages"].as_array().unwrap_or_else(|| panic!("{answer}"));
                all.iter().map(|it| (it[0].as_i64().unwrap(), it[5].clone())).partition::<Vec<_>, _>(|it| it.0 < 1_000_000)
            });
            assert!(!before.0.is_empty() && before.0 == after.0 && before.1 != after.1, "{events}");
        }
    }
}

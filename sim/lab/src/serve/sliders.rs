//! The route `/run` of earlier releases: four values for one fixed scenario.

use crate::report::html::{chart_html, picture_html, table_html};
use crate::{Choice, Failure, Question, Silent};
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use serde_json::json;
use std::collections::BTreeMap;

pub const SCENARIO: &str = include_str!("scenario.toml");
const SLIDERS: [&str; 4] = ["epsilon", "drift", "distance", "ordering"];

pub async fn simulate(body: String) -> Response {
    let values = serde_json::from_str::<BTreeMap<String, String>>(&body).ok();
    let Some(values) = values.filter(|values| values.keys().all(|key| SLIDERS.contains(&&**key)))
    else {
        let message = format!("expected a JSON object with texts for {}", SLIDERS.join(", "));
        return (StatusCode::BAD_REQUEST, message).into_response();
    };
    super::work(move |_| answer(&Vec::from_iter(values))).await
}

fn answer(choices: &[Choice]) -> Result<String, Failure> {
    let question = Question::text("scenario.toml", SCENARIO);
    let study = question.answer(0, choices, &Silent)?;
    let evidence = study
        .charts
        .iter()
        .map(|chart| chart_html(chart, &study.scale, None))
        .chain(study.tables.iter().map(table_html));
    let answer = json!({
        "summary": study.summary,
        "notes": study.notes.join(" "),
        "command": study.command,
        "picture": study.exhibits[0].pictures.first().map(picture_html).unwrap_or_default(),
        "evidence": evidence.collect::<String>(),
    });
    Ok(answer.to_string())
}

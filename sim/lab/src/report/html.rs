//! Generates report pages and the index page that lists them.
//!
//! A page is a single file. Its only script draws timelines. It links to the run's other files but
//! is complete
//! without them, and its content policy prevents the browser from loading other files. From top to
//! bottom, it shows the question, the answer, the findings, the charts, the events behind the first
//! violation, the tables, the explanations, and the command to repeat the run. Tags are written
//! XML-style, so that a test can check that each one is closed.

use super::chart::{self, Frame, SCALE, described};
use super::marker::{self, Shape};
use super::palette;
use super::scenario::LATENCY;
use super::{Chart, Finding, History, Report, Series, Style, Table};
use crate::picture::Picture;
use crate::study::{Grade, Scale, Verdict};
use crate::timeline::Exhibit;
use crate::web;
use std::borrow::Cow;

/// The style sheet, excluding the chart colours.
pub(super) const STYLE: &str = include_str!("page.css");

/// Generates a report's page.
pub fn page(report: &Report) -> String {
    let exhibits = &report.exhibits;
    let mut body = String::new();
    body += &format!("<header>\n<p class=\"name\">meridian lab · {}</p>\n", escape(report.name));
    body += &format!("<h1>{}</h1>\n", escape(&report.title));
    body += &format!("<p class=\"question\">{}</p>\n", escape(report.question));
    body += &verdicts_html(&report.verdicts);
    body += &answer(report);
    body.extend(report.defences.iter().map(|text| format!("<p>{}</p>\n", escape(text))));
    body += "</header>\n<main>\n";
    body += &section("Timeline", exhibits.iter().map(exhibit_html));
    let (findings, is_sweep) = (findings(report), report.unfolded < usize::MAX);
    body += if is_sweep { "" } else { &findings };
    // The timeline draws the latencies of a scenario.
    let charts = report.charts.iter().enumerate();
    let charts = charts.filter(|(_, chart)| report.scenario.is_none() || chart.title != LATENCY);
    body += &section(
        "Charts",
        folded(
            charts
                .map(|(at, chart)| chart_html(chart, &report.scale, Some(&chart_name(at, chart)))),
            report.unfolded,
        ),
    );
    body += if is_sweep { &findings } else { "" };
    body += &report.history.as_ref().map(story).unwrap_or_default();
    body += &section("Numbers", folded(report.tables.iter().map(table_html), report.unfolded));
    let paragraph = |note: &String| format!("<p>{}</p>\n", escape(note));
    body += &section("How to read this", report.notes.iter().map(paragraph));
    body += &section(
        "The scenario",
        report.scenario.iter().map(|text| format!("<pre tabindex=\"0\">{}</pre>\n", escape(text))),
    );
    body += &repeat(report);
    body += "</main>\n";
    document(&report.title, &body, (!exhibits.is_empty()).then(web::report_script))
}

/// Generates a page that lists the reports, along with any failed experiments and their errors.
/// Each report is in a subfolder named after it.
pub fn index(reports: &[&Report], failed: &[(&str, String)]) -> String {
    let holding = reports.iter().filter(|report| report.holds()).count();
    let all = reports.len() + failed.len();
    let mut body = String::from("<header>\n<p class=\"name\">meridian lab</p>\n");
    body += "<h1>The clock laboratory</h1>\n";
    body += "<p class=\"question\">What does a bound on a clock’s error buy, and what breaks \
             without it?</p>\n";
    body += &format!(
        "<p class=\"answer\">{holding} of {all} experiments found what was expected.</p>\n\
         </header>\n<main>\n"
    );
    for report in reports {
        body += &format!(
            "<section>\n<h2><a href=\"{0}/report.html\">{1}</a></h2>\n\
             <p class=\"question\">{2}</p>\n{3}{4}</section>\n",
            escape(report.name),
            escape(&report.title),
            escape(report.question),
            answer(report),
            findings_table(&report.findings),
        );
    }
    for (name, why) in failed {
        body += &format!(
            "<section>\n<h2>{}</h2>\n<p class=\"verdict fails\">✗ did not run to its end: {}</p>\n\
             </section>\n",
            escape(name),
            escape(why)
        );
    }
    body += "</main>\n";
    document("The clock laboratory", &body, None)
}

fn document(title: &str, body: &str, script: Option<String>) -> String {
    let permit = script
        .as_deref()
        .map(|script| format!("; script-src '{}'", web::hash(script)))
        .unwrap_or_default();
    let script = script.map(|script| format!("<script>{script}</script>\n")).unwrap_or_default();
    format!(
        "<!DOCTYPE html>\n<html lang=\"en\">\n<head>\n<meta charset=\"utf-8\"/>\n\
         <meta http-equiv=\"Content-Security-Policy\" \
         content=\"default-src 'none'; style-src 'unsafe-inline'; img-src data:{permit}\"/>\n\
         <meta name=\"viewport\" content=\"width=device-width, initial-scale=1\"/>\n\
         <meta name=\"color-scheme\" content=\"light dark\"/>\n\
         <link rel=\"icon\" href=\"data:,\"/>\n\
         <title>{} – meridian lab</title>\n<style>\n{}</style>\n</head>\n<body>\n{body}{script}\
         </body>\n</html>\n",
        escape(title),
        style_sheet()
    )
}

/// The style sheet of all pages.
pub fn style_sheet() -> String {
    format!("{STYLE}{}{}", web::TIMELINE_STYLE, palette::style_rules(SCALE))
}

/// The data of a timeline. A browser without scripts shows the pictures.
fn exhibit_html(Exhibit { timeline, pictures }: &Exhibit) -> String {
    let pictures: String = pictures.iter().map(picture_html).collect();
    format!(
        "<div class=\"timeline\">{}</div>\n<noscript>{pictures}</noscript>\n",
        web::data(timeline)
    )
}

pub(crate) fn picture_html(picture: &Picture) -> String {
    format!(
        "<figure>\n<figcaption><strong>{0}.</strong> {1}</figcaption>\n\
         <div class=\"scroll picture\" tabindex=\"0\" role=\"region\" aria-label=\"{0}\">{2}</div>\n\
         </figure>\n",
        escape(&picture.title),
        escape(&picture.caption),
        picture.svg(),
    )
}

pub(crate) fn verdicts_html(verdicts: &[Verdict]) -> String {
    let item = |Verdict { topic, grade, text }: &Verdict| {
        let class = match grade {
            Grade::Neutral => "neutral",
            Grade::Good => "good",
            Grade::Doubtful => "doubtful",
            Grade::Bad => "bad",
        };
        format!(
            "<li class=\"{class}\"><strong>{} {topic}</strong> {}</li>\n",
            grade.sign(),
            escape(text)
        )
    };
    let items: String = verdicts.iter().map(item).collect();
    if items.is_empty() { items } else { format!("<ul class=\"verdicts\">\n{items}</ul>\n") }
}

/// The answer, with a warning if a finding does not hold.
fn answer(report: &Report) -> String {
    let caution = "<p class=\"fails\">✗ Not every finding is as expected.</p>\n";
    let caution = if report.holds() { "" } else { caution };
    format!("{caution}<p class=\"answer\">{}</p>\n", escape(&report.summary))
}

fn section(title: &str, parts: impl Iterator<Item = String>) -> String {
    let inside: String = parts.collect();
    if inside.is_empty() {
        return inside;
    }
    format!("<section>\n<h2>{title}</h2>\n{inside}</section>\n")
}

/// The first parts, and the others behind a click.
fn folded(parts: impl Iterator<Item = String>, shown: usize) -> impl Iterator<Item = String> {
    let mut parts = Vec::from_iter(parts);
    let rest = parts.split_off(shown.min(parts.len()));
    let more = format!(
        "<details>\n<summary>{} figures that change less</summary>\n{}</details>\n",
        rest.len(),
        rest.concat()
    );
    parts.into_iter().chain((!rest.is_empty()).then_some(more))
}

fn findings(report: &Report) -> String {
    let broken = report.findings.iter().filter(|finding| !finding.holds).count();
    let (class, verdict) = match (report.findings.len(), broken) {
        (0, _) => ("fails", "✗ Nothing was measured.".to_string()),
        (1, 0) => ("holds", "The finding agrees with theory.".to_string()),
        (all, 0) => ("holds", format!("All {all} findings agree with theory.")),
        (all, broken) => ("fails", format!("✗ {broken} of {all} findings are not as expected.")),
    };
    let table = findings_table(&report.findings);
    format!(
        "<section>\n<h2>Findings</h2>\n<p class=\"verdict {class}\">{verdict}</p>\n{table}\
         </section>\n"
    )
}

fn findings_table(findings: &[Finding]) -> String {
    let mut rows = String::new();
    for Finding { what, measured, expected, holds } in findings {
        // An expected anomaly gets no tick.
        let (class, sign, word) =
            if *holds { ("holds", "=", "as expected") } else { ("fails", "✗", "does not hold") };
        rows += &format!(
            "<tr><th scope=\"row\">{}</th><td data-label=\"measured\">{}</td>\
             <td data-label=\"expected\">{}</td>\
             <td data-label=\"\" class=\"{class}\">{sign} {word}</td></tr>\n",
            escape(what),
            escape(measured),
            escape(expected)
        );
    }
    format!(
        "<table class=\"findings\">\n<thead><tr><th scope=\"col\">what</th>\
         <th scope=\"col\">measured</th><th scope=\"col\">expected</th>\
         <th scope=\"col\">holds?</th></tr></thead>\n<tbody>\n{rows}</tbody>\n</table>\n"
    )
}

/// A chart with its caption, its legend, and a link to its `file`.
pub(crate) fn chart_html(chart: &Chart, scale: &Scale, file: Option<&str>) -> String {
    let label = label(chart);
    let drawings: String =
        Frame::ALL.iter().map(|frame| chart::svg(chart, *frame, &label, scale)).collect();
    let mut caption = format!("<strong>{}</strong>", escape(&chart.title));
    if !chart.caption.is_empty() {
        caption += &format!(" {}", escape(&chart.caption));
    }
    caption.extend(file.map(|file| format!(" <a href=\"{file}\" download=\"\">Save as SVG</a>")));
    let entry = |(name, swatch): (&str, String)| {
        format!(
            "<li><svg xmlns=\"http://www.w3.org/2000/svg\" class=\"swatch\" aria-hidden=\"true\" \
             viewBox=\"0 0 112 60\">{swatch}</svg>{}</li>\n",
            escape(name)
        )
    };
    let legend: String = swatches(chart).map(entry).collect();
    let legend =
        if legend.is_empty() { legend } else { format!("<ul class=\"legend\">\n{legend}</ul>\n") };
    format!(
        "<figure>\n<figcaption>{caption}</figcaption>\n{legend}<div class=\"chart\">{drawings}\
         </div>\n</figure>\n"
    )
}

fn swatches(chart: &Chart) -> impl Iterator<Item = (&str, String)> {
    let colours = palette::colours(&chart.series).into_iter().map(palette::hex);
    let looks = chart.series.iter().zip(colours.zip(marker::shapes(&chart.series)));
    looks.map(|(series, (colour, shape))| (&*series.name, swatch(&colour, series.style, shape)))
}

/// The name of the file of a report's chart.
pub(super) fn chart_name(position: usize, chart: &Chart) -> String {
    let title = chart.title.replace('ε', "epsilon").to_lowercase();
    let words = title.split(|c: char| !c.is_ascii_alphanumeric()).filter(|word| !word.is_empty());
    let words = String::from_iter(words.take(6).map(|word| format!("-{word:.20}")));
    format!("chart-{}{words}.svg", position + 1)
}

/// A chart with its title and legend, as a file. The white background suits any page.
pub(super) fn chart_file(chart: &Chart, scale: &Scale) -> String {
    let width = Frame::Wide.size().0 * SCALE;
    let text = |x: u32, y: u32, text: &str| {
        let (ink, text) = (palette::hex(palette::INK), escape(text));
        format!(
            "<text x=\"{x}\" y=\"{y}\" font-family=\"sans-serif\" font-size=\"52\" fill=\"{ink}\">{text}</text>"
        )
    };
    let mut head = format!("<g font-weight=\"bold\">{}</g>\n", text(16, 48, &chart.title));
    let (mut x, mut y) = (16, 90);
    for (name, swatch) in swatches(chart) {
        let needed = 200 + 29 * name.chars().count() as u32;
        if x + needed > width && x > 16 {
            (x, y) = (16, y + 80);
        }
        head +=
            &format!("<g transform=\"translate({x} {y})\">{swatch}{}</g>\n", text(130, 48, name));
        x += needed;
    }
    let (drawing, height) = chart::drawing(chart, Frame::Wide, scale);
    format!(
        "<svg xmlns=\"http://www.w3.org/2000/svg\" viewBox=\"-40 -40 {} {}\">\n<style>\n{}</style>\n\
         <rect x=\"-40\" y=\"-40\" width=\"100%\" height=\"100%\" rx=\"40\" fill=\"#fff\"/>\n\
         {head}<g transform=\"translate(0 {})\">{drawing}</g>\n</svg>\n",
        width + 80,
        height + y + 170,
        palette::dash_rules(SCALE),
        y + 90,
    )
}

/// Describes a chart's axes and the range of each series in words.
fn label(chart: &Chart) -> String {
    let series: Vec<String> = chart.series.iter().map(range_of).collect();
    let mut words = format!(
        "Chart: {}. {} over {}. {}.",
        chart.title,
        described(&chart.y),
        described(&chart.x),
        series.join("; ")
    );
    let marks: Vec<String> =
        chart.marks.iter().map(|mark| format!("{} at {:.3}", mark.label, mark.x)).collect();
    if !marks.is_empty() {
        words += &format!(" Marked: {}.", marks.join(", "));
    }
    words
}

fn range_of(series: &Series) -> String {
    let heights = series.points.iter().map(|point| point.1).filter(|y| y.is_finite());
    let (low, high) = heights.fold((f64::MAX, f64::MIN), |(l, h), y| (l.min(y), h.max(y)));
    if low > high {
        return format!("{}: nothing", series.name);
    }
    format!("{}: between {low:.3} and {high:.3}", series.name)
}

/// A legend swatch for a series, drawn at the same scale as the charts so that the dashes match.
fn swatch(colour: &str, style: Style, shape: Option<Shape>) -> String {
    let stroke = format!("stroke=\"{colour}\" stroke-width=\"8\" fill=\"none\"");
    let line = match style {
        Style::Points => String::new(),
        Style::Line | Style::Dashed => format!("<polyline points=\"4,30 108,30\" {stroke}/>"),
        Style::Step => format!("<polyline points=\"4,48 56,48 56,30 56,12 108,12\" {stroke}/>"),
        Style::Area => format!(
            "<rect x=\"4\" y=\"30\" width=\"104\" height=\"26\" fill=\"{colour}\" \
             opacity=\"0.3\"/><polyline points=\"4,30 108,30\" {stroke}/>"
        ),
    };
    let corners = shape.map_or(&[][..], Shape::corners);
    let corners: Vec<String> =
        corners.iter().map(|(x, y)| format!("{},{}", 56.0 + 16.0 * x, 30.0 + 16.0 * y)).collect();
    let mark = match (shape, corners.as_slice()) {
        (None, _) => String::new(),
        (Some(Shape::Cross), [a, b, c, d]) => {
            format!("<path d=\"M{a} L{b} M{c} L{d}\" {stroke}/>")
        }
        (_, []) => format!("<circle cx=\"56\" cy=\"30\" r=\"16\" fill=\"{colour}\"/>"),
        (_, corners) => {
            format!("<polygon points=\"{}\" fill=\"{colour}\"/>", corners.join(" "))
        }
    };
    line + &mark
}

fn story(History { title, lines }: &History) -> String {
    // Each event is a separate block, so that a long event wraps with an indent.
    let block = |line: &String| format!("<span class=\"line\">{}\n</span>", escape(line));
    format!(
        "<section>\n<h2>{}</h2>\n<pre tabindex=\"0\">{}</pre>\n</section>\n",
        escape(title),
        lines.iter().map(block).collect::<String>()
    )
}

/// A table that scrolls if it is too wide.
pub fn table_html(Table { title, columns, rows }: &Table) -> String {
    // A column is numeric if every cell other than a placeholder is a number.
    let says_number =
        |row: &Vec<String>, index: usize| !says(&row[index]) || is_number(&row[index]);
    let is_numeric = |index: usize| {
        rows.iter().any(|row| says(&row[index])) && rows.iter().all(|row| says_number(row, index))
    };
    let classes: Vec<&str> = (0..columns.len())
        .map(|index| {
            let is_long = rows.iter().any(|row| row[index].chars().count() > LONG);
            match (is_numeric(index), is_long) {
                (_, true) => " class=\"long\"",
                (true, false) => " class=\"number\"",
                (false, false) => "",
            }
        })
        .collect();
    let heading = |(column, class): (&String, &&str)| {
        format!("<th scope=\"col\"{class}>{}</th>", escape(column))
    };
    let headings: String = columns.iter().zip(&classes).map(heading).collect();
    let cell = |(text, class): (&String, &&str)| format!("<td{class}>{}</td>", escape(text));
    let row = |row: &Vec<String>| {
        format!("<tr>{}</tr>\n", row.iter().zip(&classes).map(cell).collect::<String>())
    };
    let rows: String = rows.iter().map(row).collect();
    format!(
        "<div class=\"scroll\" tabindex=\"0\" role=\"region\" aria-label=\"{0}\">\n\
         <table>\n<caption>{0}</caption>\n<thead><tr>{headings}</tr></thead>\n\
         <tbody>\n{rows}</tbody>\n</table>\n</div>\n",
        escape(title)
    )
}

/// The cell length, in characters, above which a column gets the `long` class.
const LONG: usize = 28;

/// Whether a cell contains more than a placeholder.
fn says(text: &str) -> bool {
    text.chars().any(char::is_alphanumeric)
}

/// Whether a cell is a number, possibly with a unit.
fn is_number(text: &str) -> bool {
    let digits = text.trim_start_matches(['-', '+', '−', '±', '<', '≥', '≤', ' ']);
    digits.starts_with(|c: char| c.is_ascii_digit()) && text.split_whitespace().count() <= 2
}

fn repeat(report: &Report) -> String {
    let mut rows = format!(
        "<tr><th scope=\"row\"><code>--seed</code></th><td class=\"number\">{}</td><td></td>\
         <td class=\"long\">the seed of all random choices</td></tr>\n",
        report.seed
    );
    for chosen in &report.parameters {
        rows += &format!(
            "<tr><th scope=\"row\"><code>{}</code></th><td class=\"number\">{}</td><td>{}</td>\
             <td class=\"long\">{}</td></tr>\n",
            escape(chosen.name),
            chosen.value,
            escape(chosen.unit),
            escape(chosen.what)
        );
    }
    format!(
        "<section>\n<h2>Repeat it</h2>\n\
         <p>The same command gives the same report, number for number. The points of the charts \
         are in <a href=\"data.csv\">data.csv</a>, the parameters in \
         <a href=\"parameters.json\">parameters.json</a>.</p>\n<pre tabindex=\"0\">{}</pre>\n\
         <div class=\"scroll\" tabindex=\"0\" role=\"region\" aria-label=\"Parameters\">\n\
         <table>\n<thead><tr><th scope=\"col\">parameter</th><th scope=\"col\" class=\"number\">value</th>\
         <th scope=\"col\">unit</th><th scope=\"col\">what it is</th></tr></thead>\n<tbody>\n{rows}\
         </tbody>\n</table>\n</div>\n</section>\n",
        escape(&report.command)
    )
}

/// Escapes text for HTML and SVG, for use both inside and between tags. Forbidden characters are
/// replaced.
pub fn escape(text: &str) -> Cow<'_, str> {
    let is_special = |c: char| matches!(c, '&' | '<' | '>' | '"' | '\'') || is_forbidden(c);
    if !text.contains(is_special) {
        return Cow::Borrowed(text);
    }
    let mut escaped = String::with_capacity(text.len() + 16);
    for c in text.chars() {
        match c {
            '&' => escaped.push_str("&amp;"),
            '<' => escaped.push_str("&lt;"),
            '>' => escaped.push_str("&gt;"),
            '"' => escaped.push_str("&quot;"),
            '\'' => escaped.push_str("&#39;"),
            c if is_forbidden(c) => escaped.push('\u{FFFD}'),
            c => escaped.push(c),
        }
    }
    Cow::Owned(escaped)
}

/// Replaces control characters, including line breaks. Use it for text that is escaped elsewhere.
pub fn printable(text: &str) -> String {
    text.chars().map(|c| if c.is_control() { '\u{FFFD}' } else { c }).collect()
}

fn is_forbidden(c: char) -> bool {
    c.is_control() && !matches!(c, '\n' | '\t')
}

#[cfg(test)]
pub(crate) mod check;
#[cfg(test)]
mod tests;

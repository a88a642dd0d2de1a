//! The files of `web/`, as part of the binary.

/// Pairs the name of each file with its text.
macro_rules! files {
    ($($name:literal),* $(,)?) => {
        &[$(($name, include_str!(concat!("../../web/", $name)))),*]
    };
}

const FILES: &[(&str, &str)] = files![
    "activity.js",
    "api.js",
    "chart.js",
    "clocks.js",
    "cluster.js",
    "console.css",
    "databases.js",
    "dom.js",
    "format.js",
    "groups.js",
    "icon.svg",
    "index.html",
    "main.js",
    "metrics.js",
    "overview.js",
    "query.js",
    "replica-map.js",
    "sign-in.js",
    "statements.js",
    "tables.js",
    "widgets.js",
];

/// The media type and the text of the file at a path.
pub(super) fn find(path: &str) -> Option<(&'static str, &'static str)> {
    let wanted = if path == "/" { "index.html" } else { path.strip_prefix('/')? };
    let (name, text) = FILES.iter().find(|(name, _)| *name == wanted)?;
    let kind = match name.rsplit_once('.')?.1 {
        "html" => "text/html; charset=utf-8",
        "css" => "text/css; charset=utf-8",
        "js" => "text/javascript; charset=utf-8",
        _ => "image/svg+xml",
    };
    Some((kind, text))
}

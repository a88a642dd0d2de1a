//! The rule that live code does not use the shapes of earlier releases (decision 0039).
//!
//! Those shapes lie in files whose path has the word `released`. Other files may only re-export
//! them under their old paths. The rule finds the module's name, and the re-exported names.

use anyhow::Result;

use super::{code_of, crates, is_test_module, names, read, report, sources, without_tests};

/// The folders and files that are built on the released API, each with the reason.
const EDGE: &[(&str, &str)] = &[
    ("client/", "it is that API"),
    ("derive/", "it writes code for that API"),
    ("sql/src/", "it exports that API"),
    ("sql/fuzz/", "`sql::check` takes released sessions"),
    ("cli/check/src/queries.rs", "it calls `sql::check`"),
    ("cli/bench/", "it measures what programs get"),
    ("tests", "they test what programs get"),
];

/// The released types that `client` re-exports from other crates.
const THROUGH_CLIENT: &[&str] = &[
    "Catalog",
    "Column",
    "Database",
    "Element",
    "Field",
    "ResultSet",
    "Row",
    "Session",
    "SqlError",
    "Struct",
    "Table",
    "Tag",
    "Transaction",
    "Type",
    "Value",
];

/// A released item under its old path.
struct Export {
    /// The folder of its crate.
    folder: String,
    name: String,
}

#[test]
fn live_code_uses_no_released_shape() -> Result<()> {
    let mut live = Vec::new();
    for member in crates()? {
        for path in sources(&format!("{member}/src"))? {
            let is_edge = EDGE.iter().any(|(start, _)| path.starts_with(start));
            if !is_edge && !path.contains("released") && !is_test_module(&path) {
                live.push((member.clone(), read(&path)?, path));
            }
        }
    }
    let mut exports: Vec<Export> =
        live.iter().flat_map(|(member, text, _)| exports_of(member, text)).collect();
    let of_client = |name: &&str| Export { folder: "client".into(), name: (*name).into() };
    exports.extend(THROUGH_CLIENT.iter().map(of_client));
    let mut findings = Vec::new();
    for (member, text, path) in &live {
        let found = check_uses(member, text, &exports);
        findings.extend(found.iter().map(|name| format!("{path}: uses the released {name}")));
    }
    report(findings)
}

/// The statements of a file, without comments, strings and tests.
fn statements(text: &str) -> Vec<String> {
    let code: Vec<String> = without_tests(text).lines().map(code_of).collect();
    code.join(" ").split(';').map(str::to_owned).collect()
}

fn is_export(statement: &str) -> bool {
    ["pub use crate::released::", "pub use released::"]
        .iter()
        .any(|start| statement.contains(start))
}

fn exports_of(member: &str, text: &str) -> Vec<Export> {
    let mut exports = Vec::new();
    for statement in statements(text).iter().filter(|statement| is_export(statement)) {
        let list = statement.rsplit("::").next().unwrap_or_default();
        let listed = list.split(['{', ',', ' ', '}']);
        // A function has the name of many variables, and its types give it away.
        let types = listed.filter(|name| name.starts_with(char::is_uppercase));
        exports.extend(types.map(|name| Export { folder: member.into(), name: name.into() }));
    }
    exports
}

/// Returns the released things that a file of the crate in `member` uses.
fn check_uses(member: &str, text: &str, exports: &[Export]) -> Vec<String> {
    let mut found = Vec::new();
    for statement in statements(text).iter().filter(|statement| !is_export(statement)) {
        if statement.contains("released::") {
            found.push("module".to_owned());
        }
        for Export { folder, name } in exports {
            // The workspace imports `sim/world` as `sim`.
            let package = folder.split('/').next().unwrap_or_default();
            let roots = if folder == member { vec!["crate", "super"] } else { vec![package] };
            if roots.iter().any(|root| has_path(statement, root, name)) {
                found.push(name.clone());
            }
        }
    }
    found
}

/// Whether a statement has a path from `root` to `name`, also inside the braces of an import.
fn has_path(statement: &str, root: &str, name: &str) -> bool {
    let is_in_path = |character: char| character.is_alphanumeric() || "_:".contains(character);
    statement.match_indices(&format!("{root}::")).any(|(at, _)| {
        let (before, rest) = statement.split_at(at);
        let path = if before.ends_with("use ") {
            rest
        } else {
            rest.split(|next| !is_in_path(next)).next().unwrap_or_default()
        };
        !before.ends_with(is_in_path) && names(path, name)
    })
}

#[test]
fn released_rule_fires() {
    let exports = exports_of("proto", "pub use crate::released::request::{Body, Request};");
    let violations = [
        ("txn", "use proto::request::{\n    Body,\n    LockMode,\n};", "Body"),
        ("txn", "fn send(request: proto::request::Request) {}", "Request"),
        ("proto", "use crate::request::Body;", "Body"),
        ("txn", "let term = proto::released::messages::Term::Stamps;", "module"),
    ];
    for (member, text, name) in violations {
        assert_eq!(check_uses(member, text, &exports), [name], "{text}");
    }
    let allowed = [
        "pub use crate::released::Event;",
        "use http::Request;",
        "use crate::Body;",
        "fn send(key: proto::Key, request: Request) {}",
        "// proto::request::Body",
    ];
    for text in allowed {
        assert_eq!(check_uses("txn", text, &exports), [""; 0], "{text}");
    }
}

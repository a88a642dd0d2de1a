//! The rule that new public types can grow.
//!
//! A type is *closed* if a program can list all its parts: an enum without `#[non_exhaustive]`, or
//! such a struct whose fields are all public. Only the released types in `tests/released/src/frozen/` may be
//! closed.
//!
//! The rule takes every `pub` type for a public one, so it need not follow re-exports. A type that
//! stays in its crate is `pub(crate)`, which the compiler refuses to export. A type that is only
//! offered through `internal` has `#[doc(hidden)]`. A crate in a subfolder counts only where
//! [`EXPORTED`] lists it.

use anyhow::Result;

use super::{code_of, is_test_module, members, read, report, root, sources, without_tests};

/// The workspace members in the root that have no public API.
const WITHOUT_API: &[&str] = &["cli", "tests"];

/// The files and folders of inner crates whose types a released package exports. The first folder of
/// each path is that package.
const EXPORTED: &[&str] = &[
    "sql/released/src/",
    "sql/fuzz/src/",
    "sql/language/src/parse/database.rs",
    "sql/language/src/parse/ddl.rs",
    "sql/language/src/parse/dml.rs",
    "sql/language/src/parse/placement.rs",
    "sql/language/src/parse/schema.rs",
    "sql/language/src/parse/session.rs",
    "sql/language/src/parse/split.rs",
    "sim/world/src/",
    "sim/lab/src/lib.rs",
    "sim/lab/src/parameters.rs",
    "sim/lab/src/experiments/",
    "sim/lab/src/report/",
];

/// The modules with `#[doc(hidden)]` whose types are live, and therefore closed.
const HIDDEN: &[&str] = &["proto/src/operation.rs"];

#[test]
fn new_public_types_are_open() -> Result<()> {
    let mut findings = Vec::new();
    for name in members()? {
        if name.contains('/') || WITHOUT_API.contains(&name.as_str()) {
            continue;
        }
        // Later releases have added no closed type.
        let files = [&name[..]].into_iter().chain((name == "sql").then_some("scan"));
        let files = files.map(|file| format!("tests/released/src/frozen/03f5a21d/{file}.rs"));
        let files = files.filter(|path| root().join(path).exists());
        let frozen = files.map(|path| read(&path)).collect::<Result<String>>()?;
        let mut released = released_types(&frozen);
        let own = format!("{name}/src/");
        let is_exported =
            |path: &str| EXPORTED.iter().chain([&&own[..]]).any(|start| path.starts_with(start));
        for path in sources(&name)? {
            if is_exported(&path) && !is_test_module(&path) && !HIDDEN.contains(&&path[..]) {
                findings.extend(check_types(&path, &read(&path)?, &mut released));
            }
        }
    }
    report(findings)
}

/// The closed types in one file of the frozen program, such as `enum Value`.
fn released_types(frozen: &str) -> Vec<&str> {
    frozen.lines().filter_map(|line| line.trim_start().strip_prefix("// closed ")).collect()
}

/// Finds closed types that are not in `released`, and removes the others from it. So a released
/// type can move to another file, but a second type cannot borrow its name.
fn check_types(path: &str, text: &str, released: &mut Vec<&str>) -> Vec<String> {
    let lines: Vec<String> = without_tests(text).lines().map(code_of).collect();
    let mut findings = Vec::new();
    for (index, line) in lines.iter().enumerate() {
        let place = format!("{path}:{}", index + 1);
        let inner = line
            .trim_start()
            .strip_prefix("pub use meridian_")
            .and_then(|rest| rest.split(':').next());
        let package = path.split('/').next().unwrap_or_default();
        let is_listed =
            |inner| EXPORTED.iter().any(|start| start.starts_with(&format!("{package}/{inner}/")));
        if !inner.is_none_or(is_listed) {
            findings.push(format!("{place}: exports an item of a crate that offers no API"));
        }
        let Some(name) = public_type(line) else { continue };
        let is_struct = name.starts_with("struct");
        if is_exempt(&lines[..index]) || is_struct && has_private_field(&lines[index..].join(" ")) {
            continue;
        }
        match released.iter().position(|known| *known == name) {
            Some(known) => drop(released.swap_remove(known)),
            None => findings.push(format!(
                "{place}: {name} cannot grow: give it #[non_exhaustive]{}, or make it pub(crate)",
                if is_struct { " or a private field" } else { "" }
            )),
        }
    }
    findings
}

/// The keyword and the name of the `pub` type that a line declares.
fn public_type(line: &str) -> Option<String> {
    let (keyword, rest) = line.trim_start().strip_prefix("pub ")?.split_once(' ')?;
    let name = rest.split([' ', '<', '(', ';']).next()?;
    ["enum", "struct"].contains(&keyword).then(|| format!("{keyword} {name}"))
}

/// Whether the attributes at the end of `above` make a type open, or exclude it from the API.
fn is_exempt(above: &[String]) -> bool {
    let lines = above.iter().rev().map(|line| line.trim());
    let mut attributes = lines.take_while(|line| !line.ends_with([';', '{', '}']));
    attributes.any(|line| ["#[non_exhaustive]", "#[doc(hidden)]"].contains(&line))
}

/// Whether the struct at the start of `code` has a field that is not `pub`.
fn has_private_field(code: &str) -> bool {
    let code = code.replace("->", "");
    let end = outside_brackets(&code).find(|(_, character)| "{;".contains(*character));
    let opening = match end {
        Some((_, ';')) => outside_brackets(&code)
            .take_while(|(_, character)| *character != ';')
            .find(|(_, character)| *character == '('),
        brace => brace,
    };
    let Some((start, _)) = opening else { return false };
    // Attributes and types lose their brackets' contents, and with them their commas.
    let fields: String = outside_brackets(&code[start + 1..]).map(|(_, kept)| kept).collect();
    let fields = fields.replace("#[", "");
    fields.split(',').map(str::trim).any(|field| !field.is_empty() && !field.starts_with("pub "))
}

/// The characters of `code` that no brackets enclose, with opening brackets, and with their
/// offsets. Ends at a bracket that was opened before `code`.
fn outside_brackets(code: &str) -> impl Iterator<Item = (usize, char)> {
    let with_depth = code.char_indices().scan(0_usize, |depth, (at, character)| {
        let before = *depth;
        match character {
            '(' | '[' | '{' | '<' => *depth += 1,
            ')' | ']' | '}' | '>' => *depth = depth.checked_sub(1)?,
            _ => {}
        }
        Some((before, at, character))
    });
    with_depth.filter(|(depth, ..)| *depth == 0).map(|(_, at, character)| (at, character))
}

#[test]
fn open_type_rule_fires() {
    let closed = [
        "pub enum Mode {\n    Fast,\n}",
        "mod inner {\n    pub enum Mode {}\n}",
        "/// Not #[non_exhaustive].\npub enum Mode {}",
        "#[non_exhaustive]\npub enum Other {}\n\npub enum Mode {}",
        "pub struct Marker;\nfn call(hidden: u8) {}",
        "pub struct Id(pub [u8; 4], pub Map<u8, u8>);",
        "pub struct $name(pub u64);",
        "pub struct Row {\n    /// One, two.\n    #[serde(default, flatten)]\n    pub id: u8,\n}",
        "pub struct Call<F>\nwhere\n    F: Fn(u8) -> u8,\n{\n    pub run: fn(u8, u8) -> F,\n}",
        "pub use meridian_engine::Plan;",
    ];
    for text in closed {
        assert_eq!(check_types("f.rs", text, &mut Vec::new()).len(), 1, "{text}");
    }
    let open = [
        "#[non_exhaustive]\n#[derive(Clone)]\npub enum Mode {}",
        "#[doc(hidden)]\n/// For other crates.\npub enum Mode {}",
        "pub(crate) enum Mode {}",
        "#[non_exhaustive]\npub struct Row {\n    pub id: u8,\n}",
        "pub struct Row {\n    pub run: fn() -> u8,\n    published: bool,\n}",
        "pub struct Row {\n    pub(crate) id: u8,\n}",
        "pub struct Id<T>(pub T, [u8; 4]);",
    ];
    for text in open {
        assert_eq!(check_types("f.rs", text, &mut Vec::new()), [""; 0], "{text}");
    }
}

#[test]
fn a_released_name_excuses_one_type() {
    let mut released = released_types("const _: () = {\n    // closed enum Mode\n};");
    assert_eq!(check_types("a.rs", "pub struct Mode;", &mut released).len(), 1);
    assert_eq!(check_types("b.rs", "pub enum Mode {}", &mut released), [""; 0]);
    assert_eq!(
        check_types("c.rs", "pub enum Mode {}", &mut released),
        ["c.rs:1: enum Mode cannot grow: give it #[non_exhaustive], or make it pub(crate)"]
    );
}

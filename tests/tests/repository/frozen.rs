//! `scripts/freeze_api.py` freezes differences, and refuses additions outside the supported API.

use crate::support::{Ended, repository, run};
use std::fs;
use std::path::Path;
use std::process::Command;

/// A small `client`. Each word in capitals marks a place for an addition.
const CLIENT: &str = "
    pub struct Old(u8);
    impl Old { pub fn old(&self) {} /*OLD*/ }
    pub struct Db(u8);
    impl Db { /*DB*/ }
    #[non_exhaustive] pub enum Kind { One, /*KIND*/ }
    pub mod api {
        pub use crate::Db;
        #[non_exhaustive] pub enum Code { One, /*CODE*/ }
        /*API*/
    }
    pub mod internal { /*INTERNAL*/ }
    /*ROOT*/";

/// Describes `client` with additions, and runs the script in a mode.
fn script(folder: &Path, mode: &str, additions: &[(&str, &str)]) -> Ended {
    let source = additions.iter().fold(CLIENT.to_owned(), |source, (place, addition)| {
        source.replace(&format!("/*{place}*/"), &format!("{addition} /*{place}*/"))
    });
    fs::write(folder.join("lib.rs"), source).expect("a file");
    let mut rustdoc = Command::new("rustdoc");
    rustdoc.args(["lib.rs", "--edition=2024", "--crate-name=client", "-o", "json"]);
    rustdoc.args(["-Zunstable-options", "--output-format=json", "--document-hidden-items"]);
    rustdoc.env("RUSTC_BOOTSTRAP", "1");
    run(rustdoc.current_dir(folder)).ok();
    let mut script = Command::new(repository().join("scripts/freeze_api.py"));
    run(script.args([mode, "json", "frozen"]).current_dir(folder))
}

#[test]
fn a_release_has_only_its_own_blocks() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    script(folder.path(), "first", &[]).ok();
    script(folder.path(), "second", &[("ROOT", "pub fn later() {}")]).ok();
    let second = fs::read_to_string(folder.path().join("frozen/second/client.rs")).expect("a file");
    let blocks = Vec::from_iter(second.lines().skip(2));
    assert!(blocks.len() == 2 && blocks.iter().all(|it| it.contains("client::later")), "{second}");
    script(folder.path(), "--check", &[("ROOT", "pub fn later<'a>() {}")]).ok();
}

#[test]
fn only_the_supported_api_may_grow() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    script(folder.path(), "--check", &[]).fails(&["any release"]);
    script(folder.path(), "first", &[]).ok();
    let allowed = [
        (
            "ROOT",
            "#[doc(hidden)] pub fn hidden() {} impl Clone for Db { fn clone(&self) -> Db { Db(0) } }",
        ),
        ("INTERNAL", "pub struct Live;"),
        ("OLD", "#[doc(hidden)] pub fn hidden(&self) {}"),
        ("DB", "pub fn code(&self) -> api::Code { api::Code::One }"),
        ("CODE", "Two"),
        (
            "API",
            "pub struct New(u8); #[non_exhaustive] pub enum Open { A } pub fn new() -> New { New(0) }",
        ),
        ("API", "impl From<Code> for u8 { fn from(_: Code) -> u8 { 0 } }"),
        ("API", "pub use crate::Old; pub use std::time;"),
    ];
    script(folder.path(), "--check", &allowed).ok();
    script(folder.path(), "--check", &[("API", "pub use Code::*;")]).fails(&["cannot be frozen"]);
    let outside = "outside client::api";
    let refused = [
        (("ROOT", "pub fn planted() {}"), ["client::planted", outside]),
        (("ROOT", "pub use api::Code;"), ["client::Code", outside]),
        (("ROOT", "impl Clone for Old { fn clone(&self) -> Old { Old(0) } }"), ["Clone", outside]),
        (("OLD", "pub fn plus(&self) {}"), ["<client::Old>::plus", outside]),
        (
            ("OLD", "pub fn live(&self, _: a::Live) {} } mod a { pub struct Live; } impl Old {"),
            ["<client::Old>::live", outside],
        ),
        (
            ("ROOT", "#[doc(hidden)] pub mod b { pub struct Seen(u8); } pub use b::Seen;"),
            ["client::Seen", outside],
        ),
        (
            (
                "INTERNAL",
                "pub struct In; impl std::ops::Deref for crate::Db { type Target = In; fn deref(&self) -> &In { &In } }",
            ),
            ["client::Db is new", "cannot name"],
        ),
        (
            ("INTERNAL", "impl AsRef<In> for crate::api::Code { fn as_ref(&self) -> &In { &In } }"),
            ["client::api::Code is new", "cannot name"],
        ),
        (("ROOT", "pub fn internal() {}"), ["client::internal", outside]),
        (("KIND", "Two"), ["client::Kind", outside]),
        (("DB", "pub fn old(&self) -> Old { Old(0) }"), ["<client::Db>::old", "names client::Old"]),
        (("API", "pub enum Closed { A }"), ["client::api::Closed", "cannot grow"]),
        (("API", "#[non_exhaustive] pub struct Open { pub a: u8 }"), ["Open", "public field"]),
    ];
    let findings =
        script(folder.path(), "--check", &refused.map(|(addition, _)| addition)).fails(&[]);
    for (_, words) in refused {
        let is_found = findings.lines().any(|line| words.iter().all(|word| line.contains(word)));
        assert!(is_found, "no {words:?} in:\n{findings}");
    }
}

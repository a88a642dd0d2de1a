//! Checks the manual as a whole: the length of its parts, the index, links to headings, and the
//! source files that pages name.

use std::path::Path;

use anyhow::{Result, ensure};

use super::{code, documents, read};
use crate::support::repository;

/// The most words in each part. A new page must fit, or repetition must go.
const WORDS_MAX: [(&str, usize); 5] = [
    ("start", 1_960),
    ("use", 7_420),
    ("operate", 15_590),
    ("reference", 49_100),
    ("internals", 32_470),
];

#[test]
fn each_part_is_short() -> Result<()> {
    for (part, words_max) in WORDS_MAX {
        let mut words = 0;
        for path in documents()?.iter().filter(|path| path.starts_with(&format!("docs/{part}/"))) {
            words += read(path)?.split_whitespace().count();
        }
        ensure!((1..=words_max).contains(&words), "{part} has {words} words, not 1 to {words_max}");
    }
    Ok(())
}

/// Decisions and the topics of SQL have their own indexes.
#[test]
fn every_page_is_in_an_index() -> Result<()> {
    let indexes = ["docs/README.md", "docs/reference/sql.md", "docs/internals/decisions/README.md"];
    let mut listed = vec![repository().join(indexes[0])];
    for index in indexes {
        listed.extend(links(&read(index)?).map(|link| repository().join(target(index, link))));
    }
    let mut pages = documents()?;
    pages.retain(|page| page.starts_with("docs/") && !listed.contains(&repository().join(page)));
    ensure!(pages.is_empty(), "no index lists {pages:?}");
    Ok(())
}

#[test]
fn linked_headings_exist() -> Result<()> {
    check_all(|path, text| missing_headings(path, text, |page| read(page).ok()))
}

#[test]
fn named_source_files_exist() -> Result<()> {
    check_all(|_, text| missing_sources(text, |file| read(file).ok()))
}

fn check_all(check: impl Fn(&str, &str) -> Vec<String>) -> Result<()> {
    let mut findings = Vec::new();
    for path in documents()? {
        findings.extend(check(&path, &read(&path)?).iter().map(|found| format!("{path}: {found}")));
    }
    ensure!(findings.is_empty(), "\n  {}\n", findings.join("\n  "));
    Ok(())
}

/// Finds links to headings that do not exist. A tidy rule finds links to missing files.
fn missing_headings(path: &str, text: &str, read: impl Fn(&str) -> Option<String>) -> Vec<String> {
    let is_broken = |link: &&str| {
        let Some((file, heading)) = link.split_once('#') else { return false };
        let page = if file.is_empty() { Some(text.to_owned()) } else { read(&target(path, file)) };
        page.is_some_and(|page| !page.lines().filter_map(anchor).any(|anchor| anchor == heading))
    };
    links(text).filter(is_broken).map(|link| format!("no heading for {link}")).collect()
}

/// Finds paths of source files that do not exist. In `` `Type::name` (`path`) ``, the file must
/// also define the name.
fn missing_sources(text: &str, read: impl Fn(&str) -> Option<String>) -> Vec<String> {
    let text = text.split_whitespace().collect::<Vec<_>>().join(" ").replace("```", "");
    let spans: Vec<&str> = code(&text).collect();
    let mut findings = Vec::new();
    for (index, file) in spans.iter().enumerate() {
        if !file.contains("/src/") || !file.ends_with(".rs") {
            continue;
        }
        let Some(source) = read(file) else {
            findings.push(format!("{file} does not exist"));
            continue;
        };
        let item = spans[index.saturating_sub(1)];
        let Some((_, name)) = item.rsplit_once("::") else { continue };
        if text.contains(&format!("`{item}` (`{file}`")) && !source.contains(&format!("fn {name}"))
        {
            findings.push(format!("{file} does not define {item}"));
        }
    }
    findings
}

fn links(text: &str) -> impl Iterator<Item = &str> {
    text.split("](").skip(1).filter_map(|rest| rest.split(')').next())
}

/// The path of the file that a link in `page` names.
fn target(page: &str, link: &str) -> String {
    Path::new(page).with_file_name(link).to_string_lossy().into_owned()
}

/// The name by which links refer to a line, if the line is a heading.
fn anchor(line: &str) -> Option<String> {
    let title = line.strip_prefix('#')?.trim_start_matches('#').trim().to_lowercase();
    let kept = title.chars().filter(|c| c.is_alphanumeric() || [' ', '-', '_'].contains(c));
    Some(kept.collect::<String>().replace(' ', "-"))
}

#[test]
fn a_missing_heading_is_found() {
    let text = "# Top\n[a](#top) [b](#end) [c](b.md#the-kernels-clock) [d](b.md#top) [e](b.md)";
    let read = |page: &str| (page == "docs/b.md").then(|| "## The kernel's `clock`".to_owned());
    assert_eq!(
        missing_headings("docs/a.md", text, read),
        ["no heading for #end", "no heading for b.md#top"]
    );
}

#[test]
fn a_moved_file_and_a_moved_function_are_found() {
    let text = "`A::here` (`a/src/a.rs`), `A::moved`\n(`a/src/a.rs`), and `a/src/gone.rs`";
    let read = |file: &str| (file == "a/src/a.rs").then(|| "fn here() {}".to_owned());
    assert_eq!(
        missing_sources(text, read),
        ["a/src/a.rs does not define A::moved", "a/src/gone.rs does not exist"]
    );
}

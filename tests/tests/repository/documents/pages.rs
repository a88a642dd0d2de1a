//! Checks the manual as a whole: the index, links to headings, and the source files that pages name.

use std::path::Path;

use anyhow::{Result, ensure};

use super::{code, documents, read};
use crate::support::repository;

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

#[test]
fn linked_names_are_defined() -> Result<()> {
    let mut findings = Vec::new();
    for page in ["docs/internals/life-of-a-transaction.md", "docs/reference/glossary.md"] {
        let missing = missing_names(&read(page)?, |file| read(file).ok());
        findings.extend(missing.iter().map(|found| format!("{page}: {found}")));
    }
    ensure!(findings.is_empty(), "\n  {}\n", findings.join("\n  "));
    Ok(())
}

#[test]
fn the_guide_lists_each_error_code() -> Result<()> {
    let (source, guide) = (read("sql/tables/src/error/code.rs")?, read("docs/use/rust.md")?);
    let lines = source.lines().skip_while(|line| !line.starts_with("pub enum Code"));
    let variants = lines.take_while(|line| *line != "}").filter(|line| !line.contains("///"));
    let mut codes = Vec::from_iter(variants.filter_map(|line| line.trim().strip_suffix(',')));
    ensure!(codes.contains(&"Aborted"), "the codes are not found");
    codes.retain(|code| !guide.contains(&format!("`{code}`")));
    ensure!(codes.is_empty(), "the guide lacks {codes:?}");
    Ok(())
}

/// Finds links such as ``[`Type::member`](../../path.rs)`` whose file lacks the name, and such names
/// without a link.
fn missing_names(text: &str, read: impl Fn(&str) -> Option<String>) -> Vec<String> {
    let prose: String = text.split("```").step_by(2).collect();
    let pieces: Vec<&str> = prose.split('`').collect();
    let check = |pair: &[&str]| {
        let (name, link) = (pair[0], pair.get(1).and_then(|after| after.strip_prefix("](../../")));
        let Some(file) = link.and_then(|link| link.split(')').next()) else {
            return name.contains("::").then(|| format!("{name} has no link"));
        };
        let is_defined = read(file).is_some_and(|source| defines(&source, name));
        (!is_defined).then(|| format!("{file} does not define {name}"))
    };
    pieces[1..].chunks(2).filter_map(check).collect()
}

/// Whether a file declares an item, or a member directly inside a block about its type.
fn defines(source: &str, name: &str) -> bool {
    fn words(line: &str) -> impl Iterator<Item = &str> {
        let all = line.split(|letter: char| !letter.is_alphanumeric() && letter != '_');
        all.filter(|word| !word.is_empty())
    }
    let Some((owner, member)) = name.split_once("::") else {
        let all: Vec<&str> = words(source).collect();
        let kinds = ["fn", "struct", "enum", "trait"];
        return all.windows(2).any(|pair| kinds.contains(&pair[0]) && pair[1] == name);
    };
    let modifiers = ["pub", "crate", "super", "const", "async", "fn"];
    let mut is_inside = false;
    source.lines().filter(|line| !line.trim_start().starts_with("//")).any(|line| {
        if line.starts_with(char::is_alphabetic) && line != "where" {
            is_inside = words(line).any(|word| word == owner);
        }
        let inner = line.strip_prefix("    ").filter(|inner| !inner.starts_with(' '));
        is_inside
            && inner.and_then(|of| words(of).find(|word| !modifiers.contains(word))) == Some(member)
    })
}

#[test]
fn a_name_that_has_moved_is_found() {
    let source = "fn free() {}\nimpl Log {\n    pub fn add() {\n        cut()\n    }\n}\n\
        impl Other {\n    fn cut() {}\n}";
    let text = "[`free`](../../a.rs) [`Log::add`](../../a.rs) [`Log::cut`](../../a.rs) \
        [`free`](../../b.rs) `Log::add`";
    assert_eq!(
        missing_names(text, |file| (file == "a.rs").then(|| source.to_owned())),
        ["a.rs does not define Log::cut", "b.rs does not define free", "Log::add has no link"]
    );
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

//! `\h`: explains the statements of SQL.

/// The topics. Each has a line with `#` and its names, a description, the syntax, and an example.
const TOPICS: &str = include_str!("help.txt");

/// The width of the list of topics.
const WIDTH: usize = 80;

/// Each topic's names, and its text.
fn topics() -> impl Iterator<Item = (Vec<&'static str>, &'static str)> {
    let topics =
        TOPICS.split("\n# ").filter_map(|topic| topic.trim_start_matches("# ").split_once('\n'));
    topics.map(|(names, text)| (names.split(", ").collect(), text.trim_end()))
}

/// The first word of each statement, for completion.
pub fn first_words() -> impl Iterator<Item = &'static str> {
    let mut words: Vec<&str> =
        topics().flat_map(|(names, _)| names).filter_map(|name| name.split(' ').next()).collect();
    words.sort_unstable();
    words.dedup();
    words.into_iter()
}

/// Explains the statements that begin with some words. Without words, lists all statements.
///
/// # Errors
/// No statement begins with them.
pub fn about(words: &str) -> Result<String, String> {
    let words = words.split_whitespace().collect::<Vec<&str>>().join(" ").to_uppercase();
    if words.is_empty() {
        return Ok(format!(
            "{}\n\n\\h SELECT explains one; \\? lists the shell's commands.",
            list(topics().flat_map(|(names, _)| names))
        ));
    }
    let begins = |long: &str, short: &str| format!("{long} ").starts_with(&format!("{short} "));
    let with = |is_meant: &dyn Fn(&str) -> bool| -> Vec<(Vec<&str>, &str)> {
        topics().filter(|(names, _)| names.iter().any(|name| is_meant(name))).collect()
    };
    let tries = [
        with(&|name| name == words),
        with(&|name| begins(name, &words)),
        with(&|name| begins(&words, name)),
    ];
    match tries.iter().find(|found| !found.is_empty()).map(Vec::as_slice) {
        Some([(_, text)]) => Ok((*text).to_owned()),
        Some(several) => Ok(list(
            several
                .iter()
                .flat_map(|(names, _)| names)
                .copied()
                .filter(|name| begins(name, &words) || begins(&words, name)),
        )),
        None => Err(format!(
            "no statement begins with {words}\nHint: \\h lists the statements, and \\df {words} finds functions"
        )),
    }
}

/// Arranges names in columns.
fn list<'n>(names: impl Iterator<Item = &'n str>) -> String {
    let mut names: Vec<&str> = names.collect();
    names.sort_unstable();
    let width = names.iter().map(|name| name.len() + 2).max().unwrap_or(WIDTH);
    let line = |names: &[&str]| {
        names.iter().map(|name| format!("{name:width$}")).collect::<String>().trim_end().to_owned()
    };
    names.chunks(WIDTH / width).map(line).collect::<Vec<String>>().join("\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn topics_are_found_by_their_first_words() {
        assert!(about("select").is_ok_and(|text| text.contains("GROUP BY")));
        assert!(about("insert  into").is_ok_and(|text| text.contains("ON CONFLICT")));
        assert!(
            about("create")
                .is_ok_and(|text| text.contains("CREATE VIEW") && !text.contains("DROP"))
        );
        assert!(about("upper").is_err_and(|text| text.contains("\\df UPPER")));
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn each_topic_fits_a_screen_and_the_examples_run_in_order() {
        let builder = client::Universe::builder();
        let universe = builder.temporary().await.expect("it opens");
        let mut session = universe.database().live().session();
        for (names, text) in topics() {
            assert!(text.lines().count() <= 22, "{names:?}");
            assert!(text.lines().all(|line| line.chars().count() <= WIDTH), "{names:?}");
            let (_, example) = text.split_once("\nExample:").expect(names[0]);
            for statement in sql::split(example) {
                let result = session.execute(statement.sql).await;
                result.unwrap_or_else(|error| panic!("{}", error.render(statement.sql)));
            }
        }
    }
}

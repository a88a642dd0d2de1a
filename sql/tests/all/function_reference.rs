//! The examples and the page of the function reference.

use crate::universe::{database, result_text};

/// Every example in the function reference gives the documented result.
#[tokio::test]
async fn every_example_of_the_reference_is_right() {
    let (_, database) = database().await;
    let mut s = database.session();
    let mut wrong = Vec::new();
    for function in sql::declarations::listed() {
        let source = match function.help().group.name() {
            "aggregates" | "windows" => " FROM UNNEST([1, 2, 3]) AS x",
            _ => "",
        };
        let found =
            result_text(&mut s, &format!("SELECT {}{source}", function.help().example)).await;
        let first = found.lines().next().unwrap_or_default();
        let is_error =
            first.split_once(": ").is_some_and(|(kind, _)| kind.chars().all(char::is_alphabetic));
        if (function.help().result.is_empty() && is_error)
            || (!function.help().result.is_empty() && first != function.help().result)
        {
            wrong.push(format!(
                "{}: {found}, not {}",
                function.help().example,
                function.help().result
            ));
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

/// `docs/reference/functions.md` is generated from the declarations. Set
/// `MERIDIAN_WRITE_DOCS=1` to regenerate it.
#[test]
fn the_page_of_functions_is_up_to_date() {
    let mut page = "# Functions\n\nThe functions of GoogleSQL that Meridian has. `\\df` lists them in the shell. \
                    [SQL](sql.md) has the rules for types and errors.\n\n\
                    In the types, `T` stands for any type with the operations that the function needs, \
                    and `NUMBER` for any type of numbers.\n\
                    An argument can also have a type that is converted to the listed one, such as \
                    `INT64` for `FLOAT64`.\n\n\
                    `GET_NEXT_SEQUENCE_VALUE`, `GET_INTERNAL_SEQUENCE_STATE` and \
                    `GET_TABLE_COLUMN_IDENTITY_STATE` need a sequence.\n\
                    They are described under [columns](sql/schema.md#columns).\n"
        .to_owned();
    let mut group = "";
    for function in sql::declarations::listed() {
        if function.help().group.name() != group {
            group = function.help().group.name();
            let title = format!("{}{}", group[..1].to_uppercase(), &group[1..]);
            page.push_str(&format!(
                "\n## {title}\n\n| function | types | result | example |\n|---|---|---|---|\n"
            ));
        }
        let cell = |text: &str| text.replace('|', "\\|");
        let result = match function.help().result {
            "" => String::new(),
            result => format!(" → `{}`", cell(result)),
        };
        let (name, arguments, help) =
            (function.name, cell(function.help().arguments), cell(function.help().summary));
        let example = cell(function.help().example);
        let types = function.types().join("`<br>`");
        page.push_str(&format!(
            "| `{name}({arguments})` | `{types}` | {help} | `{example}`{result} |\n"
        ));
    }
    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../docs/reference/functions.md");
    if std::env::var_os("MERIDIAN_WRITE_DOCS").is_some() {
        std::fs::write(path, &page).expect("the page is written");
    }
    let written = std::fs::read_to_string(path).unwrap_or_default();
    assert!(
        written == page,
        "run this test with MERIDIAN_WRITE_DOCS=1 and commit docs/reference/functions.md"
    );
}

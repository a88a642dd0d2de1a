//! Search indexes: they change no answer, and a search reads only the rows under its term.

use crate::universe::{groups, result_text, run_script};
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use sql::Database;
use truetime::SeededRng;
use txn::client::{ReadWrite, TimestampBound};

const SEED: u64 = 1;
const WORDS: [&str; 8] = ["tea", "team", "Steam", "té", "green", "re-entry", "e", "東京"];
const OPERATORS: [&str; 8] = [" ", " ", " OR ", " -", " \"", "\" ", " AROUND(1) ", "|"];
const NOTES: &str = "CREATE TABLE notes (id INT64, body STRING(MAX),
    words TOKENLIST AS (TOKENIZE_FULLTEXT(body)) HIDDEN,
    parts TOKENLIST AS (TOKENIZE_SUBSTRING(body, ngram_size_min => 2, ngram_size_max => 3)) HIDDEN
) PRIMARY KEY (id)";
const INDEX: &str = "CREATE SEARCH INDEX by_word ON notes (words, parts)";

fn text(rng: &mut SeededRng, between: &[&str]) -> String {
    let count = rng.random_range(1..5);
    let part =
        |_| [*WORDS.choose(rng).expect("words"), *between.choose(rng).expect("gaps")].concat();
    (0..count).map(part).collect()
}

#[tokio::test]
async fn random_searches_give_the_same_rows_without_the_index() {
    println!("seed {SEED}");
    let rng = &mut SeededRng::seed_from_u64(SEED);
    let database = Database::open(groups().1).await.expect("opens");
    let session = &mut database.session();
    run_script(session, NOTES).await;
    let mut matches = 0;
    for turn in 0..200 {
        let (id, body) = (rng.random_range(0..30), text(rng, &[" "]));
        let change = match turn % 5 {
            _ if turn == 40 => INDEX.to_owned(),
            0 => format!("DELETE FROM notes WHERE id = {id}"),
            _ => format!("INSERT OR UPDATE INTO notes (id, body) VALUES ({id}, '{body}')"),
        };
        run_script(session, &change).await;
        let query = text(rng, &OPERATORS);
        let searches = ["SEARCH(words", "SEARCH_SUBSTRING(parts", "SEARCH_NGRAMS(parts"];
        for search in searches.iter().filter(|_| turn >= 40) {
            let [indexed, scanned] = ["by_word", "_BASE_TABLE"]
                .map(|index| format!("SELECT id FROM notes@{{FORCE_INDEX={index}}} WHERE {search}, '{query}') ORDER BY id"));
            let expected = result_text(session, &scanned).await;
            assert_eq!(result_text(session, &indexed).await, expected, "{indexed}");
            matches += usize::from(expected.starts_with(|char: char| char.is_ascii_digit()));
        }
    }
    assert!((100..450).contains(&matches), "{matches} searches have found rows");
    let verified = database.verify_indexes(&|_, _| {}).await.expect("compares");
    assert!(matches!(&verified[..], [(_, found)] if found.told.is_empty()), "{verified:?}");
}

#[tokio::test]
async fn a_search_reads_only_the_rows_with_its_word() {
    let database = Database::open(groups().1).await.expect("opens");
    let session = &mut database.session();
    let rows = "INSERT INTO notes (id, body) SELECT n, FORMAT('everywhere word%d', n) FROM UNNEST(GENERATE_ARRAY(1, 300)) AS n";
    run_script(session, &[NOTES, INDEX, rows].join(";")).await;
    let sql = "SELECT id FROM notes WHERE SEARCH(words, 'everywhere word77')";
    assert_eq!(result_text(session, sql).await, "77");
    let before = database.rows_read();
    assert_eq!(result_text(session, sql).await, "77");
    assert_eq!(database.rows_read() - before, 1);
}

#[tokio::test]
async fn a_missing_and_a_stray_entry_are_found() {
    let database = Database::open(groups().1).await.expect("opens");
    let row = "INSERT INTO notes (id, body) VALUES (1, 'green tea')";
    run_script(&mut database.session(), &[NOTES, INDEX, row].join(";")).await;
    let client = database.client();
    let range =
        database.catalog().await.table("notes").expect("exists").indexes()[0].path().range();
    let snapshot = client.snapshot(TimestampBound::Strong).expect("the clock works");
    let entry = &snapshot.scan_all(&range).await.expect("reads")[0];
    let problems =
        async || database.verify_indexes(&|_, _| {}).await.expect("compares")[0].1.told.clone();

    let delete = |txn: ReadWrite| async move {
        txn.delete(entry.key.clone());
        Ok::<(), proto::Error>(())
    };
    client.run(delete).await.expect("commits");
    assert_eq!(problems().await, ["row (1) has no entry"]);

    run_script(&mut database.session(), "DELETE FROM notes WHERE TRUE").await;
    let put = |txn: ReadWrite| async move {
        txn.put(entry.key.clone(), entry.value.clone());
        Ok::<(), proto::Error>(())
    };
    client.run(put).await.expect("commits");
    assert!(matches!(&problems().await[..], [one] if one.ends_with("which does not exist")));
}

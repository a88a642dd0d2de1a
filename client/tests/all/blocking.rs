//! The blocking API, addresses, and typed change records.

use client::blocking::*;

const TOTAL: &str = "SELECT SUM(pages) FROM books";

fn library(address: &str) -> Result<Db, Error> {
    let db = Db::open(address)?;
    db.migrate_embedded(include_migrations!("examples/migrations"))?;
    Ok(db)
}

#[test]
fn an_aborted_closure_runs_again() -> Result<(), Error> {
    let db = library("temporary")?;
    let mut older = Some(db.begin()?);
    db.delete("books", [2])?;
    let mut seen: Vec<i64> = Vec::new();
    db.transact(|txn| {
        seen.push(txn.query_scalar(TOTAL)?);
        if let Some(older) = older.take() {
            older.exec("UPDATE books SET pages = 1 WHERE id = 1")?;
            older.commit()?;
        }
        txn.exec("UPDATE books SET pages = pages + 1 WHERE id = 1")
    })?;
    assert_eq!(seen, [312, 1]);
    assert_eq!(db.query_scalar(TOTAL), Ok(2_i64));
    Ok(())
}

#[test]
fn the_last_handle_closes_the_folder() -> Result<(), Error> {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let address = folder.path().to_str().expect("a path in UTF-8");
    let transaction = library(address)?.begin()?;
    transaction.delete("books", [1])?;
    assert_eq!(Db::open(address).err().map(|error| error.code()), Some(Code::Unavailable));
    std::thread::spawn(move || drop(transaction)).join().expect("it does not panic");
    assert_eq!(library(address)?.query_scalar(TOTAL), Ok(312_i64));
    Ok(())
}

#[test]
fn a_change_has_the_columns_that_its_stream_keeps() -> Result<(), Error> {
    #[derive(Debug, PartialEq, FromRow)]
    struct Title {
        title: String,
    }

    let db = library("temporary")?;
    db.exec("CREATE CHANGE STREAM edits FOR books")?;
    let transaction = db.begin()?;
    transaction.exec("UPDATE books SET pages = 1 WHERE id = 1")?;
    transaction.delete("books", [2])?;
    let at = transaction.commit()?.timestamp;
    let batches = db.watch("edits", |options| options.after(at.prev()).until(at))?;
    let batches = batches.collect::<Result<Vec<_>, Error>>()?;
    let changes = Vec::from_iter(batches.iter().flat_map(|batch| batch.changes()));
    let [update, deletion] = changes[..] else { panic!("{changes:?}") };
    assert_eq!((update.old_row()?, update.new_row()?), (Some((1, 312)), Some((1, 1))));
    let error = update.new_row::<Title>().expect_err("the title was not assigned");
    assert_eq!((error.code(), error.table()), (Code::UnknownColumn, Some("books")));
    assert!(error.hint().is_some_and(|hint| hint.contains("'NEW_ROW'")), "{error}");
    assert_eq!(deletion.old_row()?, Some(Title { title: "Clocks".into() }));
    assert_eq!(deletion.new_row::<Title>()?, None);
    Ok(())
}

#[test]
fn wrong_tls_options_are_refused() {
    for (options, words) in [
        ("tls_ca=c", "unknown option `tls_ca`"),
        ("tls-ca=", "tls-ca needs exactly one file"),
        ("tls-ca=b&tls-ca=c", "tls-ca needs exactly one file"),
        ("tls-cert=a&tls-ca=c", "lacks tls-key"),
        ("tls-cert=gone.pem&tls-key=gone.pem&tls-ca=gone.pem", "reading gone.pem"),
    ] {
        let error = Db::open(&format!("meridian://?{options}")).expect_err(options);
        assert_eq!(error.code(), Code::InvalidArgument, "{options}");
        assert!(error.message().contains(words), "{options}: {error}");
    }
}

#[test]
fn servers_without_a_scheme_are_not_a_folder() {
    for address in ["db1:7100", "db1:7100,db2:7100", "[::1]:7100/", "db1?tls-ca=tls/ca.crt"] {
        let error = Db::open(address).expect_err(address);
        assert!(error.message().contains(&format!("write meridian://{address}")), "{error}");
    }
}

#[tokio::test]
async fn the_last_handle_can_be_dropped_in_a_task() -> Result<(), Error> {
    std::thread::spawn(|| Db::open("temporary")).join().expect("it does not panic").map(drop)
}

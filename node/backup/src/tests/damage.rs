//! Any damage to a backup file is detected, and the error names the file.

use super::{back_up, files, open, restore_into, wanted, world};
use crate::BackupError;
use std::fs;
use std::path::Path;

/// Returns the name of the file that the check reports as damaged or missing, if any.
fn complaint(folder: &Path) -> Option<String> {
    let checked = open(folder).and_then(|chain| chain.check(|_| ()));
    let file = match checked.err()? {
        BackupError::Damaged { file, .. } | BackupError::Missing { file } => file,
        BackupError::None { folder, .. } => folder.join("backup.json"),
        other => unreachable!("an error without a file: {other}"),
    };
    Some(file.file_name()?.to_string_lossy().into_owned())
}

#[test]
fn every_damaged_file_is_named() {
    let world = world(60);
    let folder = tempfile::tempdir().expect("no temporary folder");
    let path = folder.path().join("full");
    back_up(&world, &path, &wanted(None)).expect("the backup failed");
    assert_eq!(complaint(&path), None);
    let all = files(&path);
    assert!(all.len() > 4);
    for (file, contents) in &all {
        let name =
            Some(file.file_name().expect("a path without a name").to_string_lossy().into_owned());
        let damaged = |contents: &[u8], description: &str| {
            fs::write(file, contents).expect("cannot write");
            assert_eq!(complaint(&path), name, "{description}");
        };
        for index in (0..contents.len() - 1).step_by(7).chain([contents.len() - 2]) {
            let mut flipped = contents.clone();
            flipped[index] ^= 0x10;
            damaged(&flipped, &format!("flipped at {index}"));
        }
        for length in [0, 1, contents.len() / 2, contents.len() - 2] {
            damaged(&contents[..length], &format!("cut to {length}"));
        }
        damaged(&[contents, &b"more"[..]].concat(), "longer");
        fs::remove_file(file).expect("no such file");
        assert_eq!(complaint(&path), name, "missing");
        fs::write(file, contents).expect("cannot write");
    }
    assert_eq!(complaint(&path), None);

    let first = path.join("part-000001");
    let second = path.join("part-000002");
    fs::write(&first, &all[&second]).expect("cannot write");
    fs::write(&second, &all[&first]).expect("cannot write");
    assert_eq!(complaint(&path), Some("part-000001".into()), "swapped");
}

#[test]
fn a_missing_link_of_a_chain_is_named() {
    let world = world(60);
    let folder = tempfile::tempdir().expect("no temporary folder");
    let path = |name: &str| folder.path().join(name);
    back_up(&world, &path("monday"), &wanted(None)).expect("the backup failed");
    back_up(&world, &path("tuesday"), &wanted(Some(&path("monday")))).expect("the backup failed");
    let last = back_up(&world, &path("wednesday"), &wanted(Some(&path("tuesday"))));
    assert_eq!(last.expect("the backup failed").rows(), 0, "nothing has changed");

    let part = path("monday").join("part-000001");
    let whole = fs::read(&part).expect("no such file");
    fs::write(&part, &whole[1..]).expect("cannot write");
    let error = back_up(&world, &path("thursday"), &wanted(Some(&path("tuesday"))));
    let error = error.expect_err("a damaged base was accepted").to_string();
    assert!(error.contains("monday/part-000001 is damaged: it has"), "{error}");
    fs::write(&part, &whole).expect("cannot write");

    fs::rename(path("tuesday"), path("renamed")).expect("no such folder");
    assert_eq!(open(&path("wednesday")).expect("the base was not found").links().len(), 3);
    let elsewhere = tempfile::tempdir().expect("no temporary folder");
    fs::rename(path("renamed"), elsewhere.path().join("tuesday")).expect("no such folder");
    let error = restore_into(&super::World::new(1), &path("wednesday"))
        .expect_err("the missing base was not detected");
    let BackupError::MissingBase { was_in, .. } = &error else { unreachable!("{error}") };
    assert!(was_in.ends_with("tuesday"), "{error}");
    assert!(error.hint().expect("no hint").contains("beside"));
}

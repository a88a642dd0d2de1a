//! Backups around the drop of a large table (Z13).

use super::*;

fn marker() -> Key {
    proto::retired::marker(&in_table(""))
}

/// Backs up before a marker, after it, and after a new use of its keys. Returns the number of the
/// table's rows that each chain has from the middle of the table on.
fn rows_of_chains(pause: Duration) -> [usize; 3] {
    let (world, folder) = (world(40), tempfile::tempdir().unwrap());
    let neighbour = Key::from_static(b"\0\0\0\x02row");
    let mut base: Option<PathBuf> = None;
    let steps = [
        vec![(neighbour.clone(), value("stays"))],
        vec![(marker(), value(""))],
        vec![(marker(), None), (in_table("0030"), value("new"))],
    ];
    steps.map(|writes| {
        if writes.len() > 1 {
            world.clear(&proto::retired::range_of(&marker()).unwrap());
        }
        let path = folder.path().join(world.write(writes).micros().to_string());
        world.pass(pause);
        back_up(&world, &path, &wanted(base.replace(path.clone()).as_deref())).unwrap();
        let all = content(&path);
        assert!(all.contains_key(&neighbour) && !all.contains_key(&marker()));
        let count = open(&path).unwrap().rows_from(&in_table("0020")).count();
        assert_eq!(count, all.range(in_table("0020")..).count());
        count - 1
    })
}

#[test]
fn a_marker_hides_the_rows_of_its_backup_and_the_bases() {
    // After two hours, a backup compares the rows with its base.
    for seconds in [1, 7_200] {
        assert_eq!(rows_of_chains(Duration::from_secs(seconds)), [20, 0, 1]);
    }
}

#[cfg(feature = "plants")]
#[test]
fn a_restore_that_ignores_markers_revives_rows() {
    proto::plant::plant_in_thread(Some(crate::plants::RESTORE_REVIVES));
    assert_eq!(rows_of_chains(Duration::from_secs(1)), [20, 20, 20]);
}

#[test]
fn retired_rows_are_not_saved_and_make_room_for_a_restore() {
    let (dropped, folder) = (World::new(1), tempfile::tempdir().unwrap());
    dropped.write((0..20).map(|n| (in_table(&format!("{n:04}")), value("old"))));
    dropped.write([(marker(), value(""))]);
    let manifest = back_up(&dropped, &folder.path().join("empty"), &wanted(None)).unwrap();
    assert_eq!((manifest.rows(), manifest.about.level), (1, 8));
    let path = folder.path().join("full");
    back_up(&world(5), &path, &wanted(None)).unwrap();
    restore_into(&dropped, &path).unwrap();
    assert_eq!(wanted_of(&dropped, Timestamp::MAX), content(&path));
}

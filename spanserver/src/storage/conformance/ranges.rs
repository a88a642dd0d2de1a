//! Tests for moving a range: reading its versions, writing them to another group, and dropping
//! them.

use super::tablets::{Version, all_versions, install, receive, version, versions};
use super::*;
use proto::Rows;

cases!(
    history_is_cut_by_keys_and_timestamps,
    history_comes_in_pages,
    history_that_was_collected_is_refused,
    no_row_comes_back_when_the_horizon_passes_between_pages,
    a_copied_range_answers_alike,
    a_dropped_range_is_gone_at_all_timestamps,
    older_versions_can_follow_a_drop,
    drops_of_a_batch_apply_in_order,
    drops_can_be_replayed,
    drops_meet_other_changes_of_tablets,
    a_pinned_view_keeps_what_is_dropped,
    versions_below_the_horizon_can_be_written,
    a_range_has_a_size,
);

pub(super) fn drop_range(group: GroupId, start: &[u8], end: &[u8]) -> WriteOp {
    WriteOp::DropRange { group, range: range(start, end) }
}

/// Reads the versions of a range whose timestamps lie in a window, in pages of the given size.
pub(super) fn history(
    engine: &dyn Engine,
    group: GroupId,
    range: &KeyRange,
    (after, upto): (u64, u64),
    page_bytes: usize,
) -> Vec<Version> {
    let mut all = Vec::new();
    let mut resume = None;
    loop {
        let window = (s(after), s(upto));
        let page = engine.history(group, range, window, resume.as_ref(), page_bytes).unwrap();
        assert!(page.done || !page.versions.is_empty(), "an empty page that is not the last");
        resume = page.versions.last().map(|(key, at, _)| (key.clone(), *at)).or(resume);
        all.extend(page.versions.into_iter().map(|(key, at, value)| {
            (key.to_vec(), at.micros(), value.map(|value| value.to_vec()))
        }));
        if page.done {
            return all;
        }
    }
}

/// Writes versions to a group's tablet, in small batches.
pub(super) fn write_versions(engine: &dyn Engine, group: GroupId, versions: &[Version]) {
    for some in versions.chunks(3) {
        let ops = some.iter().map(|(key, at, value)| put(group, key, *at, value.as_deref()));
        write(engine, &ops.collect::<Vec<_>>());
    }
}

fn history_is_cut_by_keys_and_timestamps(engine: &dyn Engine) {
    for at in 1..=6 {
        write(engine, &[put(G, b"b", at, (at != 4).then_some(b"v"))]);
    }
    write(engine, &[put(G, b"a", 3, Some(b"a")), put(G, b"c", 5, None), put(G, b"d", 3, None)]);
    let of = |start: &[u8], end: &[u8], window| history(engine, G, &range(start, end), window, FAR);
    let b = |at| version(b"b", at, Some(b"v"));
    let gone = version(b"b", 4, None);
    assert_eq!(of(b"b", b"d", (2, 5)), [b(3), gone.clone(), b(5), version(b"c", 5, None)]);
    assert_eq!(of(b"b", b"c", (3, 4)), [gone]);
    assert_eq!(of(b"a\0", b"c", (0, 2)), [b(1), b(2)]);
    assert_eq!(of(b"", b"", (5, u64::MAX)), [b(6)]);
    assert_eq!(of(b"", b"", (0, u64::MAX)), versions(engine, G));
    for (start, end, window) in [
        (&b"c"[..], &b"b"[..], (0, 9)),
        (b"b", b"b", (0, 9)),
        (b"", b"", (6, 9)),
        (b"", b"", (5, 5)),
    ] {
        assert_eq!(of(start, end, window), []);
    }
    assert_eq!(of(b"", b"", (5, 3)), [], "an inverted window");
    let page = |resume: (&'static [u8], u64)| {
        let resume = (Key::from_static(resume.0), s(resume.1));
        let range = range(b"b", b"c");
        engine.history(G, &range, (s(0), s(9)), Some(&resume), FAR).unwrap().versions.len()
    };
    assert_eq!([page((b"a", 9)), page((b"b", 4)), page((b"b", 6)), page((b"c", 0))], [6, 2, 0, 0]);
}

fn history_comes_in_pages(engine: &dyn Engine) {
    for at in 1..=40 {
        write(engine, &[put(G, b"hot", at, Some(&[at as u8; 91])), put(G, &[at as u8], at, None)]);
    }
    write(engine, &[drop_range(G, &[5], &[9]), drop_range(G, &[20], &[22])]);
    write(engine, &[put(G, &[20], 3, Some(b"back"))]);
    for window in [(0, 100), (7, 30)] {
        let all = history(engine, G, &KeyRange::all(), window, FAR);
        assert_eq!(all.len(), if window.0 == 0 { 75 } else { 23 + 22 - 2 });
        for page_bytes in [0, 1, 100, 250, 1000, 3000, 4000] {
            assert_eq!(history(engine, G, &KeyRange::all(), window, page_bytes), all);
            let window = (s(window.0), s(window.1));
            let range = range(b"hot", b"");
            let page = engine.history(G, &range, window, None, page_bytes).unwrap();
            let bytes: usize = page
                .versions
                .iter()
                .map(|(_, _, value)| value.as_ref().map_or(0, Value::len))
                .sum();
            assert!(bytes <= page_bytes + 100, "{bytes} in a page of {page_bytes}");
        }
    }
}

fn history_that_was_collected_is_refused(engine: &dyn Engine) {
    for at in 1..=9 {
        write(engine, &[put(G, b"often", at, Some(b"v"))]);
    }
    write(engine, &[put(G, b"gone", 2, Some(b"2")), put(G, b"gone", 4, None)]);
    engine.keep_history_from(s(6)).unwrap();
    let read = |after, upto| engine.history(G, &KeyRange::all(), (s(after), s(upto)), None, FAR);
    for (after, upto) in [(1, 9), (5, 9), (0, 5), (3, 4)] {
        let refused = StorageError::Collected { after: s(after), upto: s(upto), horizon: s(6) };
        assert_eq!(read(after, upto), Err(refused));
    }
    assert_eq!(read(6, 9).unwrap().versions.len(), 3);
    let all = history(engine, G, &KeyRange::all(), (0, 8), FAR);
    assert_eq!(all, [6, 7, 8].map(|at| version(b"often", at, Some(b"v"))));
}

fn no_row_comes_back_when_the_horizon_passes_between_pages(engine: &dyn Engine) {
    write(
        engine,
        &[put(G, b"a", 1, Some(b"1")), put(G, b"a", 3, None), put(G, b"b", 2, Some(b"2"))],
    );
    write(engine, &[put(G, b"c", 1, Some(b"1")), put(G, b"c", 3, Some(b"3"))]);
    write(engine, &[put(G, b"c", 4, Some(b"4"))]);
    let window = (s(0), s(9));
    let next = |resume: &(Key, Timestamp)| {
        let mut page = engine.history(G, &KeyRange::all(), window, Some(resume), 1).unwrap();
        let (key, at, value) = page.versions.remove(0);
        ((key.clone(), at), version(&key, at.micros(), value.as_deref()))
    };
    let first = (Key::from_static(b"a"), s(1));
    engine.keep_history_from(s(5)).unwrap();
    let (resume, gone) = next(&first);
    assert_eq!(gone, version(b"a", 5, None), "a deletion replaces the collected one");
    let (resume, b) = next(&resume);
    assert_eq!(b, version(b"b", 2, Some(b"2")));
    let (_, c) = next(&resume);
    assert_eq!(c, version(b"c", 4, Some(b"4")));
    let (_, c) = next(&(Key::from_static(b"c"), s(1)));
    assert_eq!(c, version(b"c", 4, Some(b"4")), "the key has a row, so no deletion is reported");
}

/// Copies a range while writes continue, as a move does: first all existing versions, then the
/// versions that were written during the copy.
fn a_copied_range_answers_alike(engine: &dyn Engine) {
    let keys: [&[u8]; 6] = [b"a", b"c", b"c\0", b"d", b"m", b"z"];
    let fill = |times: std::ops::Range<u64>| {
        for at in times {
            let key = keys[at as usize * 7 % 6];
            write(engine, &[put(G, key, at, (at % 5 != 0).then_some(&[at as u8; 3][..]))]);
        }
    };
    let moved = range(b"b", b"n");
    let to = GroupId(9);
    write(engine, &[put(to, b"a", 99, Some(b"stays")), put(to, b"c", 99, Some(b"left over"))]);
    write(engine, &[drop_range(to, &moved.start, &moved.end)]);
    fill(1..60);
    engine.keep_history_from(s(30)).unwrap();
    write_versions(engine, to, &history(engine, G, &moved, (0, 59), 20));
    fill(60..80);
    engine.keep_history_from(s(50)).unwrap();
    write_versions(engine, to, &history(engine, G, &moved, (59, 79), 20));
    for at in 50..82 {
        let of = |group| engine.scan(group, &moved, s(at), FAR, FAR).unwrap();
        assert_eq!(of(to), of(G), "at {at}");
    }
    assert_eq!(engine.get(to, b"a", Timestamp::MAX).unwrap().unwrap().0, s(99));
}

fn a_dropped_range_is_gone_at_all_timestamps(engine: &dyn Engine) {
    for group in [GroupId(0), G, GroupId(2), GroupId(u32::MAX)] {
        for key in [&b""[..], b"a", b"b", b"b\0", b"c", b"\xff\xff"] {
            write(engine, &[put(group, key, 1, Some(b"1")), put(group, key, 5, Some(b"5"))]);
        }
    }
    let left = |group| {
        let at = |at| engine.scan(group, &KeyRange::all(), s(at), FAR, FAR).unwrap().rows;
        let keys = |rows: Rows| rows.iter().map(|row| row.key.to_vec()).collect::<Vec<_>>();
        assert_eq!(keys(at(1)), keys(at(5)));
        keys(at(5))
    };
    write(
        engine,
        &[drop_range(G, b"b", b"b"), drop_range(G, b"c", b"a"), drop_range(G, b"d", b"e")],
    );
    assert_eq!(left(G).len(), 6, "these ranges are empty");
    for group in [G, GroupId(u32::MAX)] {
        write(engine, &[drop_range(group, b"b", b"c")]);
        assert_eq!(left(group), [&b""[..], b"a", b"c", b"\xff\xff"]);
        assert_eq!(engine.get(group, b"b\0", s(3)).unwrap(), None);
        write(engine, &[drop_range(group, b"a\0", b"")]);
        assert_eq!(left(group), [&b""[..], b"a"]);
        write(engine, &[drop_range(group, b"", b"")]);
        assert_eq!(left(group), Vec::<Vec<u8>>::new());
    }
    assert_eq!((left(GroupId(0)).len(), left(GroupId(2)).len()), (6, 6));
}

fn older_versions_can_follow_a_drop(engine: &dyn Engine) {
    write(
        engine,
        &[put(G, b"a", 50, Some(b"a")), put(G, b"k", 40, Some(b"k")), put(G, b"l", 60, None)],
    );
    write(engine, &[drop_range(G, b"b", b"m")]);
    let back = [
        version(b"k", 10, Some(b"10")),
        version(b"k", 20, None),
        version(b"k", 30, Some(b"30")),
        version(b"l", 5, Some(b"5")),
    ];
    write_versions(engine, G, &back);
    // Sweeping may now remove the dropped versions.
    engine.sweep().unwrap();
    for (at, k, l) in
        [(4, None, None), (5, None, Some(5)), (10, Some(10), Some(5)), (29, None, Some(5))]
    {
        let read = |key| seen(engine, key, at).map(|(written, _)| written);
        assert_eq!((read(b"k"), read(b"l")), (k, l), "at {at}");
    }
    assert_eq!(seen(engine, b"k", u64::MAX), Some((30, b"30".to_vec())));
    assert_eq!(history(engine, G, &range(b"b", b""), (0, 99), 1), back);
    assert_eq!(versions(engine, G).len(), 5);
    write(engine, &[put(G, b"k", 70, Some(b"70"))]);
    assert_eq!(seen(engine, b"k", 69), Some((30, b"30".to_vec())));
    assert_eq!(keys(engine, G, &KeyRange::all()), [b"a", b"k", b"l"]);
}

fn drops_of_a_batch_apply_in_order(engine: &dyn Engine) {
    let all = drop_range(G, b"", b"");
    write(engine, &[put(G, b"k", 5, Some(b"5")), all.clone(), put(G, b"k", 3, Some(b"3"))]);
    assert_eq!(versions(engine, G), [version(b"k", 3, Some(b"3"))]);
    write(engine, &[all.clone(), put(G, b"k", 2, Some(b"2")), put(G, b"l", 9, None), all.clone()]);
    assert_eq!(versions(engine, G), []);
    write(
        engine,
        &[put(G, b"k", 1, Some(b"1")), put(G, b"z", 1, Some(b"1")), drop_range(G, b"k", b"l")],
    );
    assert_eq!(versions(engine, G), [version(b"z", 1, Some(b"1"))]);
    write(engine, &[receive(G, b"s", 1, Some(b"1")), install(G), drop_range(G, b"s", b"t")]);
    assert_eq!(versions(engine, G), []);
}

fn drops_can_be_replayed(engine: &dyn Engine) {
    let batches = [
        vec![put(G, b"k", 5, Some(b"5")), put(G, b"l", 5, Some(b"5"))],
        vec![drop_range(G, b"k", b"l"), meta(b"applied", b"2")],
        vec![put(G, b"k", 3, Some(b"3"))],
    ];
    for _ in 0..3 {
        batches.iter().for_each(|batch| write(engine, batch));
        let expected = [version(b"k", 3, Some(b"3")), version(b"l", 5, Some(b"5"))];
        assert_eq!(versions(engine, G), expected);
    }
}

fn drops_meet_other_changes_of_tablets(engine: &dyn Engine) {
    write(engine, &[put(G, b"k", 5, Some(b"old")), receive(G, b"k", 3, Some(b"incoming"))]);
    write(engine, &[drop_range(G, b"a", b"z")]);
    write(engine, &[put(G, b"l", 2, Some(b"back"))]);
    assert_eq!(versions(engine, G), [version(b"l", 2, Some(b"back"))]);
    write(engine, &[receive(G, b"m", 4, Some(b"incoming"))]);
    write(engine, &[install(G)]);
    assert_eq!(keys(engine, G, &KeyRange::all()), [b"k", b"m"], "the incoming tablet is unchanged");
    write(engine, &[drop_range(G, b"a", b"l"), WriteOp::DropTablet { group: G }]);
    write(engine, &[put(G, b"k", 1, Some(b"first"))]);
    engine.sweep().unwrap();
    assert_eq!(versions(engine, G), [version(b"k", 1, Some(b"first"))]);
}

fn a_pinned_view_keeps_what_is_dropped(engine: &dyn Engine) {
    for key in [b"a", b"b", b"c"] {
        write(engine, &[put(G, key, 1, Some(b"1")), put(G, key, 2, Some(b"2"))]);
    }
    write(engine, &[drop_range(G, b"a", b"b")]);
    write(engine, &[put(G, b"a", 1, Some(b"again"))]);
    let view = engine.pin().unwrap();
    let before = versions(engine, G);
    assert_eq!(before.len(), 5);
    write(engine, &[drop_range(G, b"", b"c"), put(G, b"b", 1, Some(b"again"))]);
    engine.sweep().unwrap();
    assert_eq!(all_versions(&*view, G, FAR), before);
    assert_eq!(all_versions(&*view, G, 1), before);
    assert_eq!(versions(engine, G).len(), 3);
}

fn versions_below_the_horizon_can_be_written(engine: &dyn Engine) {
    write(engine, &[put(G, b"new", 90, Some(b"90"))]);
    engine.keep_history_from(s(50)).unwrap();
    write(engine, &[put(G, b"k", 10, Some(b"10")), put(G, b"k", 20, Some(b"20"))]);
    write(engine, &[put(G, b"gone", 10, Some(b"10")), put(G, b"gone", 20, None)]);
    write(engine, &[put(G, b"later", 30, Some(b"30")), put(G, b"later", 60, None)]);
    for horizon in [50, 55] {
        engine.keep_history_from(s(horizon)).unwrap();
        assert_eq!(seen(engine, b"k", horizon), Some((20, b"20".to_vec())));
        assert_eq!(seen(engine, b"gone", horizon), None);
        assert_eq!(
            (seen(engine, b"later", 59), seen(engine, b"later", 60)),
            (Some((30, b"30".to_vec())), None)
        );
        let expected = [
            version(b"k", 20, Some(b"20")),
            version(b"later", 30, Some(b"30")),
            version(b"later", 60, None),
            version(b"new", 90, Some(b"90")),
        ];
        assert_eq!(history(engine, G, &KeyRange::all(), (0, 99), FAR), expected);
    }
}

fn a_range_has_a_size(engine: &dyn Engine) {
    let of = |start: &[u8], end: &[u8]| engine.range_bytes(G, &range(start, end));
    assert_eq!(of(b"", b""), 0);
    for n in 0..100u8 {
        write(
            engine,
            &[put(G, &[n], 1, Some(&[n; 1000])), put(GroupId(2), &[n], 1, Some(b"other"))],
        );
    }
    let whole = of(b"", b"");
    let tenth = of(&[20], &[30]);
    assert!((100_000..120_000).contains(&whole), "{whole}");
    assert!((10_000..12_000).contains(&tenth), "{tenth}");
    assert_eq!((of(&[100], b""), of(&[5], &[5]), of(&[9], &[5])), (0, 0, 0));
    write(engine, &[drop_range(G, &[20], &[30])]);
    assert_eq!((of(&[20], &[30]), of(b"", b"") < whole), (0, true));
}

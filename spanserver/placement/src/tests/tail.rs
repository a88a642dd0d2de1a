//! Tests the prediction of upcoming keys.

use super::*;

/// The SQL encoding of a single-number primary key: table id, number of key parts, type tag,
/// number.
pub(super) fn row(number: i64) -> Key {
    let number = (number as u64) ^ (1 << 63);
    Key::from([&[0, 0, 0, 7, 1, 8][..], &number.to_be_bytes()].concat())
}

fn number(key: &Key) -> i64 {
    let mut digits = [0; 8];
    digits.copy_from_slice(&key[6..14]);
    (u64::from_be_bytes(digits) ^ (1 << 63)) as i64
}

/// A fragment with five writes per second.
fn fragment(writes: Vec<Key>) -> Fragment {
    let ages = (0..writes.len() as u64).rev().map(|at| Duration::from_millis(200 * at));
    let writes = ages.zip(writes).map(|(age, key)| Sample { age, key }).collect();
    Fragment { writes, ..Fragment::quiet(KeyRange::all(), GroupId(1)) }
}

fn expect(writes: Vec<Key>) -> Option<(i64, i64)> {
    let range = expected(&fragment(writes), &Limits::default())?;
    Some((number(&range.start), number(&range.end)))
}

#[test]
fn the_next_rows_are_where_the_last_ones_point() {
    // 100 rows per second are written, and every 20th is sampled. A group keeps the tail for 10 s.
    for start in [0, -1_000, i64::from(u32::MAX) - 700, 1 << 40] {
        let (first, last) = expect((0..100).map(|n| row(start + 20 * n)).collect()).unwrap();
        let end = start + 20 * 99;
        assert!((end + 950..end + 1_050).contains(&first), "{start}: {}", first - end);
        assert!((end + 4_800..end + 5_200).contains(&last), "{start}: {}", last - end);

        // The same with descending keys.
        let (first, last) = expect((0..100).map(|n| row(-start - 20 * n)).collect()).unwrap();
        assert!((-end - 5_200..-end - 4_800).contains(&first), "{start}: {}", first + end);
        assert!((-end - 1_050..-end - 950).contains(&last), "{start}: {}", last + end);
    }
}

#[test]
fn clients_that_overtake_one_another_do_not_hide_it() {
    let mut dice = Dice::new(5);
    let writes = (0..100).map(|n| row(20 * n + dice.below(200) as i64)).collect();
    assert!(expect(writes).is_some());
}

#[test]
fn what_is_not_appended_is_not_expected() {
    let mut dice = Dice::new(3);
    assert_eq!(expect((0..100).map(|_| row(dice.below(1_000) as i64)).collect()), None, "anywhere");
    assert_eq!(expect(vec![row(4); 100]), None, "one row");
    assert_eq!(expect((0..10).map(row).collect()), None, "too few");
    let halves = (0..100).map(|n| row(1_000 * (n % 2) + dice.below(900) as i64));
    assert_eq!(expect(halves.collect()), None, "in two places");
    let mut read = fragment((0..20).map(row).collect());
    read.reads = vec![row(1); 100];
    assert_eq!(expected(&read, &Limits::default()), None, "mostly read");
}

#[test]
fn text_that_grows_is_a_tail_too() {
    let writes =
        (0..100).map(|n| Key::from(format!("log/2024-05-{:02}T{:02}", n / 24 + 1, n % 24)));
    let writes: Vec<Key> = writes.collect();
    let last = writes[99].clone();
    let range = expected(&fragment(writes), &Limits::default()).unwrap();
    assert!(range.start > last && range.start.starts_with(b"log/2024-05-"), "{range:?}");
}

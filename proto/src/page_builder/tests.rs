use super::*;
use crate::directory::TAG_INT64;
use crate::filter::{Filter, Test};
use crate::reduction::{Folded, Reduction, Subtotal, Total};
use crate::{KeyRange, codec};
use proptest::collection::vec;
use proptest::prelude::*;
use std::sync::Arc;
use truetime::Timestamp;

const HEAD: &[u8] = &[0, 0, 0, 7, 1];

/// A row whose key is an INT64. Column 1 is a STRING, and column 3 an INT64.
fn row(id: i64, text: &str, number: Option<i64>) -> Row {
    let key = [HEAD, &[TAG_INT64], &(id ^ i64::MIN).to_be_bytes()].concat();
    let mut value = [&[1, 1, 5, text.len() as u8], text.as_bytes(), &[2, 2]].concat();
    value.extend(number.iter().flat_map(|number| [&[3, 3][..], &number.to_le_bytes()].concat()));
    Row { key: key.into(), value: value.into(), written: Timestamp::MIN }
}

/// The fields are the key, the text and the number.
fn reduction(fold: Option<Fold>) -> Reduction {
    Reduction { shape: vec![(HEAD.into(), 1)], columns: vec![1, 3], fold }
}

fn read(reduction: Reduction, rows: u32) -> RangeRead {
    let reduction = Some(Arc::new(reduction));
    RangeRead { reduction, ..RangeRead::new(vec![KeyRange::all()], rows) }
}

fn sift(read: &RangeRead, rows: &[Row]) -> Vec<Row> {
    let mut builder = PageBuilder::new(read, 1 << 20);
    rows.iter().cloned().collect::<Rows>().iter().for_each(|row| builder.push(row));
    builder.finish(None).rows.into_iter().collect()
}

fn keys(rows: &[Row]) -> Vec<u8> {
    rows.iter().map(|row| row.key[row.key.len() - 1]).collect()
}

#[test]
fn a_row_keeps_only_the_named_columns_unless_it_is_not_understood() {
    let broken = Row { value: vec![1, 1, 5, 9].into(), ..row(2, "", None) };
    let found = sift(&read(reduction(None), 9), &[row(1, "a", None), broken.clone()]);
    assert_eq!(found[0].value, [1, 1, 5, 1, b'a'][..]);
    assert_eq!(found[1], broken);
}

#[test]
fn a_large_row_is_sent_once_however_many_totals_name_it() {
    let fold = Fold::Totals { same: Vec::new(), totals: vec![(Total::Max, 1); 64] };
    let value = [&[1, 1, 5, 0x80, 0x80, 0x02][..], &[b'z'; 1 << 15]].concat();
    let large = Row { value: value.into(), ..row(2, "", None) };
    let rows = [row(1, "a", None), large.clone(), row(3, "b", None)];
    let found = sift(&read(reduction(Some(fold)), 9), &rows);
    assert_eq!((keys(&found), &found[1]), (vec![1, 2], &large));
}

#[test]
fn equal_rows_become_one_and_a_missing_cell_makes_another_group() {
    let totals = vec![(Total::Sum, 2), (Total::Max, 2), (Total::Sum, 0), (Total::Count, 2)];
    let read = read(reduction(Some(Fold::Totals { same: vec![1], totals })), 9);
    let numbers = [Some(-5), Some(1), None, Some(7), None, Some(2)];
    let rows = (1..).zip(["a", "b", "a", "a", "a", "a"]).zip(numbers);
    let rows: Vec<Row> = rows.map(|((id, text), number)| row(id, text, number)).collect();
    let found = sift(&read, &rows);
    assert_eq!(keys(&found), [1, 2, 3]);
    let folded = |at: usize| {
        Folded::decode(&found[at].value).unwrap().map(|folded| (folded.rows, folded.totals))
    };
    let greatest =
        Subtotal::Extreme(rows[3].key.clone(), vec![1, 3, 3, 7, 0, 0, 0, 0, 0, 0, 0].into());
    let sums = [4, 11, 8].map(Subtotal::Sum);
    let same = || Subtotal::Same;
    assert_eq!(folded(0), Some((3, vec![sums[0].clone(), greatest, sums[1].clone(), same()])));
    assert_eq!(folded(1), None);
    assert_eq!(folded(2), Some((2, vec![same(), same(), sums[2].clone(), same()])));
}

#[test]
fn rows_of_other_tables_and_doubtful_rows_are_not_folded() {
    let count = Fold::Totals { same: Vec::new(), totals: Vec::new() };
    let filter = Filter::new([(3, Test::Between(0, 9))]);
    let read = RangeRead { filter, ..read(reduction(Some(count)), 9) };
    let parent = row(1, "", Some(1));
    let child = Row { key: [&parent.key[..], &[0, 0, 0, 8]].concat().into(), ..parent.clone() };
    let rows = [parent, child, row(2, "", None), row(3, "", Some(10)), row(4, "", Some(9))];
    let found = sift(&read, &rows);
    assert_eq!(keys(&found), [1, 8, 2]);
    assert_eq!(Folded::decode(&found[0].value).unwrap().unwrap().rows, 2);
}

#[test]
fn a_sum_that_would_overflow_leaves_its_row_alone() {
    let large = [&[1, 3, 10, 16][..], &i128::MAX.to_le_bytes()].concat();
    let rows = [1, 2].map(|id| Row { value: large.clone().into(), ..row(id, "", None) });
    let fold = Fold::Totals { same: Vec::new(), totals: vec![(Total::Sum, 2)] };
    assert_eq!(sift(&read(reduction(Some(fold)), 9), &rows), rows);
}

#[test]
fn a_reduced_page_ends_by_the_bytes_that_were_examined() {
    let count = Fold::Totals { same: Vec::new(), totals: Vec::new() };
    let read = read(reduction(Some(count)), 2);
    let rows: Rows = [row(1, &"x".repeat(100), None)].into_iter().collect();
    let mut builder = PageBuilder::new(&read, 1 << 20);
    let mut pushed = 0;
    while !builder.is_full() {
        builder.push(rows.get(0).unwrap());
        pushed += 1;
    }
    assert_eq!(pushed, EXAMINED_BYTES_MAX.div_ceil(rows.bytes()));
}

#[test]
fn the_encodings_are_frozen() {
    let fold = Fold::Totals { same: vec![1], totals: vec![(Total::Max, 2)] };
    let bytes = [1, 1, 5, 0, 0, 0, 7, 1, 1, 2, 1, 3, 1, 0, 1, 1, 1, 3, 2];
    assert_eq!(codec::encode(&reduction(Some(fold))), bytes);
    let totals = vec![Subtotal::Same, Subtotal::Sum(-1), Subtotal::Extreme("k".into(), "v".into())];
    let folded = Folded { first: vec![1].into(), rows: 2, totals };
    assert_eq!(folded.encode(), [0xf0, 1, 1, 2, 3, 0, 1, 1, 2, 1, b'k', 1, b'v']);
    assert!(Folded::decode(&Folded { rows: u32::MAX, ..folded }.encode()).is_err());
}

proptest! {
    #[test]
    fn the_first_rows_are_those_of_a_stable_sort(
        values in vec(("[\0a\x7f]{0,2}", proptest::option::of(-2..2_i64)), 0..40),
        wanted in 1..6_usize,
        is_descending: bool,
    ) {
        let rows: Vec<Row> =
            (0..).zip(&values).map(|(id, (text, number))| row(id, text, *number)).collect();
        let fold = Fold::First { order: vec![(1, is_descending), (2, false)], rows: wanted as u32 };
        let (mut known, unknown): (Vec<usize>, Vec<usize>) =
            (0..values.len()).partition(|at| values[*at].1.is_some());
        known.sort_by(|a, b| {
            let texts = values[*a].0.cmp(&values[*b].0);
            if is_descending { texts.reverse() } else { texts }.then(values[*a].1.cmp(&values[*b].1))
        });
        let mut expected: Vec<u8> = known.iter().take(wanted).chain(&unknown).map(|at| *at as u8).collect();
        expected.sort_unstable();
        prop_assert_eq!(keys(&sift(&read(reduction(Some(fold)), 99), &rows)), expected);
    }

    #[test]
    fn arbitrary_rows_never_panic(key in vec(any::<u8>(), 0..20), value in vec(0u8..12, 0..30)) {
        let totals = [Total::Count, Total::Sum, Total::Min].map(|total| [(total, 0), (total, 2)]);
        let fold = Fold::Totals { same: vec![0, 1], totals: totals.concat() };
        let (key, value) = ([HEAD, &key].concat().into(), [&[1], &value[..]].concat().into());
        let rows = [Row { key, value, written: Timestamp::MIN }];
        prop_assert_eq!(sift(&read(reduction(Some(fold)), 9), &rows).len(), 1);
    }
}

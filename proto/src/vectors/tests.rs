use super::*;
use proptest::prelude::*;

const METRICS: [Metric; 3] = [Metric::Euclidean, Metric::Cosine, Metric::DotProduct];

fn cell(tag: u8, mut bytes: Vec<u8>) -> Vec<u8> {
    let length = [bytes.len() as u8 | 0x80, (bytes.len() >> 7) as u8];
    bytes.splice(..0, [1, tag].into_iter().chain(length));
    bytes
}

fn array(vector: &[f64]) -> Vec<u8> {
    let cells = vector.iter().flat_map(|float| [&[TAG_FLOAT64][..], &float.to_le_bytes()].concat());
    cell(TAG_ARRAY, [vector.len() as u8].into_iter().chain(cells).collect())
}

fn unit(vector: &[f64]) -> Vec<f64> {
    vector.iter().map(|float| float / length_of(vector)).collect()
}

fn product(one: &[f64], other: &[f64]) -> f64 {
    one.iter().zip(other).map(|(one, other)| one * other).sum()
}

fn distance(one: &[f64], other: &[f64]) -> f64 {
    length_of(&Vec::from_iter(one.iter().zip(other).map(|(one, other)| one - other)))
}

/// Two vectors near a common offset, at any scale.
fn pairs() -> impl Strategy<Value = (Vec<f64>, Vec<f64>)> {
    let numbers = proptest::collection::vec((-1.0..1.0, -1.0..1.0), 1..70);
    (numbers, -30..14, prop_oneof![Just(0.0), Just(1e4)]).prop_map(|(numbers, power, offset)| {
        let place = |float: f64| (float + offset) * 10_f64.powi(power);
        numbers.into_iter().map(|(one, other)| (place(one), place(other))).unzip()
    })
}

proptest! {
    #[test]
    fn the_bounds_hold((query, vector) in pairs()) {
        for metric in METRICS {
            let Some(mut ruler) = Query::new(metric, &query).map(|query| query.ruler()) else { continue };
            let (of_array, of_code, coded) = match metric {
                Metric::Euclidean => (distance(&query, &vector), distance(&query, &vector), vector.clone()),
                Metric::DotProduct => (-product(&query, &vector), -product(&query, &vector), vector.clone()),
                Metric::Cosine => {
                    let (query, vector) = (unit(&query), unit(&vector));
                    (-product(&query, &vector), distance(&query, &vector), vector)
                }
            };
            for (rank, stored) in [(of_array, array(&vector)), (of_code, cell(TAG_BYTES, encode(&coded)))] {
                let Bounds { low, high } = ruler.measure(&stored).unwrap_or(Bounds::UNKNOWN);
                prop_assert!((low..=high).contains(&rank), "{metric:?}: {low} {rank} {high}");
            }
        }
    }

    #[test]
    fn a_shortlist_omits_only_what_enough_others_precede(
        all in proptest::collection::vec((0..50_u8, 0..5_u8), 0..200),
        wanted in 1..8_usize,
    ) {
        let mut list = Shortlist::new(wanted);
        for (index, (low, width)) in all.iter().enumerate() {
            list.offer(Bounds { low: (*low).into(), high: (low + width).into() }, || index);
        }
        let nearer = |own: u8| all.iter().filter(|(low, width)| low + width < own).count();
        let expected = (0..all.len()).filter(|index| nearer(all[*index].0) < wanted);
        prop_assert_eq!(list.finish(), Vec::from_iter(expected));
    }

    #[test]
    fn arbitrary_bytes_never_panic(bytes in proptest::collection::vec(any::<u8>(), 0..40)) {
        let mut ruler = Query { metric: Metric::Cosine, floats: vec![0xff; 9].into() }.ruler();
        for tag in [TAG_BYTES, TAG_ARRAY] {
            prop_assert_eq!(ruler.measure(&cell(tag, bytes.clone())), None);
        }
    }
}

#[test]
fn the_bounds_are_narrow() {
    let vector = Vec::from_iter((0..100).map(|index| f64::from(index).sin()));
    let mut ruler = Query::new(Metric::Euclidean, &[0.5; 100]).expect("finite").ruler();
    let mut width = |stored: Vec<u8>| ruler.measure(&stored).map(|of| of.high - of.low);
    assert!(width(array(&vector)).is_some_and(|width| width < 1e-3));
    assert!(width(cell(TAG_BYTES, encode(&vector))).is_some_and(|width| width < 0.06));
    assert_eq!(width(array(&vector[1..])), None);
    assert_eq!(width(array(&[f64::NAN; 100])), None);
    assert_eq!(width(cell(TAG_BYTES, encode(&[1e300; 100]))), None);
}

#[test]
fn a_query_needs_a_finite_vector_and_a_direction() {
    for metric in METRICS {
        assert_eq!(Query::new(metric, &[f64::NAN]), None);
        assert_eq!(Query::new(metric, &[1e30]), None);
        assert_eq!(Query::new(metric, &[0.0]).is_none(), metric == Metric::Cosine);
    }
}

#[test]
fn a_code_keeps_its_bytes() {
    let head = [1.0, 2.0, 0.5_f32.next_up(), 511.0_f32.hypot(2.0_f32.sqrt()).next_up()];
    let expected = [head.map(f32::to_le_bytes).as_flattened(), &[0, 0, 255]].concat();
    assert_eq!(encode(&[1.0, 1.5, 511.0]), expected);
}

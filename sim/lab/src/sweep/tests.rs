use super::*;
use crate::Silent;

fn question() -> Question {
    Question::text("my file.toml", "duration = '1s'")
}

#[test]
fn intervals_follow_students_table() {
    for (freedom, published) in [(4, 2.776), (6, 2.447), (9, 2.262), (30, 2.042)] {
        assert!((student(freedom) - published).abs() < 0.002, "{freedom}");
    }
    let estimate = |values: &[f64]| Estimate {
        point: 0,
        name: "",
        unit: "",
        seeds: Vec::new(),
        values: values.into(),
    };
    assert_eq!(
        estimate(&[1.0, 3.0, 5.0]).interval().map(|end| cell(end, 2)),
        ["3.00", "0.00", "7.97"]
    );
    assert_eq!(estimate(&[4.0]).interval().map(|end| cell(end, 2)), ["4.00", "–", "–"]);
}

#[test]
fn a_sweep_holds_the_values_of_its_single_runs() {
    let question = question();
    let given =
        [("ordering".into(), "truetime,plain".into()), ("epsilon".into(), "1ms,8ms".into())];
    let result = Sweep::new(&question, &given, 3..=5).unwrap().run(&Silent, None).unwrap();
    let single = question.answer(4, &[("epsilon".into(), "8ms".into())], &Silent).unwrap();
    let write = single.figures.iter().find(|it| it.name == "mean latency of write").unwrap();
    assert!(
        result.files[1]
            .1
            .contains(&format!("\ntruetime,8ms,{},ms,4,{}\n", write.name, write.value))
    );
    assert_eq!(result.study.findings.len(), 4);
    assert_eq!(result.study.charts[0].x, Axis::new("epsilon", "ms"));
    assert!(result.study.command.starts_with("meridian lab run 'my file.toml' --seeds 3..6 --set"));
}

#[test]
fn named_values_are_the_axis() {
    let given = [("ordering".into(), "truetime,plain".into())];
    let study = Sweep::new(&question(), &given, 0..=1).unwrap().run(&Silent, None).unwrap().study;
    let page = crate::report::html::page(&study);
    assert_eq!(study.charts[0].x.label, "ordering");
    assert!(page.contains("\nplain\n</text>") && page.contains("duration = &#39;1s&#39;"));
}

#[test]
fn a_wrong_sweep_is_refused_before_it_runs() {
    let cases = [
        ("1ms,-1ms", 0, "from 0s to 2s"),
        ("1ms,1ms", 0, "twice"),
        ("1,000ms", 0, "comma"),
        ("1ms", u64::MAX, "limit is 10000"),
    ];
    for (values, last_seed, words) in cases {
        let refused =
            Sweep::new(&question(), &[("epsilon".into(), values.into())], 0..=last_seed).err();
        assert!(
            matches!(&refused, Some(Failure::Invalid(text)) if text.contains(words)),
            "{refused:?}"
        );
    }
}

#[test]
fn a_sweep_leads_with_anomalies_or_the_chosen_figure_and_never_with_its_input() {
    for (key, values, figure, first, scale) in [
        ("epsilon", "1ms,4ms,16ms", None, "mean commit wait", Scale::Linear),
        ("clocks.n1.offset", "-1ms,2ms", Some("Signed error"), "signed error", Scale::Linear),
        ("clocks.n1.offset", "0.1ms,1ms,30ms", None, "anomalies", Scale::Logarithmic),
    ] {
        let (question, given) = (question(), [(key.into(), values.into())]);
        let mut sweep = Sweep::new(&question, &given, 0..=0).unwrap();
        sweep.figure = figure.map(String::from);
        let study = sweep.run(&Silent, None).unwrap().study;
        assert_eq!((&*study.charts[0].title, &study.scale), (first, &scale), "{}", study.summary);
        let page = crate::report::html::page(&study);
        assert_eq!(
            page.contains("\n0.1\n</text>") && page.contains("logarithmic (ms)"),
            scale == Scale::Logarithmic
        );
    }
}

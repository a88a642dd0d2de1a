use super::*;

fn read(text: &str, choices: &[(&str, &str)]) -> Result<Scenario> {
    let choices: Vec<Choice> =
        choices.iter().map(|(key, value)| (key.to_string(), value.to_string())).collect();
    Scenario::read(text, &choices)
}

#[test]
fn mistakes_name_their_line_and_the_limit() {
    let cases = [
        ("\n[clocks.n1]\ndirft = '1ppm'", "line 3: unknown key `dirft` (did you mean `drift`?)"),
        (
            "[cluster]\nservers = ['a',\n'mars']",
            "line 3: unknown region `mars`; choose from a, b, c",
        ),
        ("[clocks.n7]", "line 1: unknown region or machine `n7`"),
        (
            "[network]\ndistance = '-1ms'",
            "line 2: `distance` is \"-1ms\"; expected a time from 1us to 500ms",
        ),
        ("[network]\ndelays = [['1ms']]", "line 2: `delays` needs 3 rows of 3"),
        (
            "[cluster]\nservers = 10_000",
            "line 2: `servers` is \"10000\"; expected a whole number from 1 to 100",
        ),
        (
            "[cluster]\nservers = { a = 99, b = 99 }",
            "line 2: there are 198 servers; expected 1 to 100",
        ),
        ("\nduration = '365d'", "line 2: `duration` is \"365d\"; expected a time from 1ms to 168h"),
        ("duration = 5", "line 1: `duration` is \"5\"; expected a time"),
        (
            "duration = '1h'",
            "line 1: the clients would run up to 211764 rounds; the limit is 100000",
        ),
        ("\n\nduration = 5s", "line 3: "),
        ("[clocks.all]\nepsilon = 'measured'", "line 2: a measured bound needs `poll`"),
        (
            "[[events]]\nat = '11s'\ncrash = 'n1'",
            "line 2: `at` is \"11s\"; expected a time from 0s to 10s",
        ),
        ("[[events]]\nat = '1s'", "line 1: an event needs exactly one of"),
        ("[[events]]\nat = '1s'\nmasters_lost = 'all'", "line 3: no clock asks the masters"),
        ("clocks.all.drift = []", "line 1: `drift` has no values"),
        ("clocks.all.drift = {}", "line 1: `drift` needs `min` and `max`, or"),
        ("clocks.all.poll = { min = '2s', max = '1s' }", "line 1: `poll.max` is below `poll.min`"),
        (
            "events = { at = '1s', change = 'drift', to = '300000ppm' }",
            "line 1: `drift` is \"300000ppm\"",
        ),
        (
            "events = { at = '1s', change = 'loss', to = '1%', over = '1h' }",
            "line 1: `over` is \"1h\"",
        ),
        (
            "events = { at = '1s', change = 'poll', to = '1s' }",
            "line 1: no such clock has a fixed `poll`",
        ),
        ("values.skew = '1ms'", "line 1: no key has the value \"$skew\""),
        (
            "workload.script = { client = 'c1', write.x = 1, staleness = '1s' }",
            "line 1: `staleness` is for a read",
        ),
        (
            "duration = '7d'\nworkload.name = 'none'\nclocks.all.poll = '0.1s'",
            "line 1: the masters would answer",
        ),
        ("network.distance = '90ms'\ncluster.lease = '0.1s'", "line 2: the lease is too short"),
    ];
    for (text, start) in cases {
        let message = read(text, &[]).unwrap_err().to_string();
        assert!(message.starts_with(start), "{text}\n{message}");
    }
    assert!(read(&format!("a = {}", "[".repeat(100_000)), &[]).is_err());
    let message = read("", &[("epsilom", "1ms")]).unwrap_err().to_string();
    assert!(message.starts_with("--set epsilom: unknown key `epsilom` (did you mean `epsilon`?)"));
}

#[test]
fn the_narrowest_section_counts_and_a_flag_replaces_it() {
    let text = "[clocks]\nn1.epsilon = '1ms'\na.epsilon = '2 MS'\nservers.epsilon = '3000us'";
    let epsilons = |choices| {
        let machines = read(text, choices).unwrap().machines;
        machines.iter().map(|it| it.clock.epsilon_ns.unwrap() / MS).collect::<Vec<_>>()
    };
    assert_eq!(epsilons(&[]), [1, 3, 3, 2, 4, 4, 0, 0, 0]);
    assert_eq!(
        epsilons(&[("epsilon", "9ms"), ("clocks.m2.epsilon", "1ms")]),
        [9, 9, 9, 9, 9, 9, 0, 1, 0]
    );
}

#[test]
fn each_error_of_a_clock_has_its_shape() {
    let cases = [
        ("drift = '-1000ppm'", [-1, -2, -4]),
        ("wave = { amplitude = '15708ppm', period = '4s' }", [10, 20, 0]),
        ("steps = [{ at = '2s', by = '7ms' }, { at = '3s', by = '-9ms' }]", [0, 7, -2]),
        ("pauses = { at = '1.5s', for = '1s' }", [0, -500, -1_000]),
        ("pauses = { at = '1.5s', for = '1s', clock = 'runs' }", [0, 0, 0]),
        ("leap_second = { at = '1.5s' }", [0, -1_000, -1_000]),
        ("leap_second = { at = '1s', smear = '2s' }", [0, -500, -1_000]),
    ];
    for (setting, expected_ms) in cases {
        let scenario = read(&format!("[clocks.n1]\n{setting}"), &[]).unwrap();
        assert_eq!(
            [1, 2, 4].map(|s| scenario.machines[0].clock.gained_ns(s * SECOND) / MS),
            expected_ms,
            "{setting}"
        );
    }
}

#[test]
fn replicas_spread_over_regions_and_servers() {
    let scenario = read("[cluster]\nservers = 9\nleaders = ['b', 'b', 'n1']", &[]).unwrap();
    assert_eq!(scenario.groups, [[1, 2, 3], [4, 5, 6], [0, 7, 8]]);
}

#[test]
fn a_setting_without_effect_gets_a_remark() {
    let remarks = |choices| read("[clocks.masters]\noffset = '1s'", choices).unwrap().remarks;
    assert_eq!(remarks(&[]), ["`offset` (line 2) has no effect, because no clock has `poll`."]);
    assert!(remarks(&[("poll", "1s")]).is_empty());
}

#[test]
fn a_rate_follows_its_steps_and_ramps() {
    let events = "[{ at = '5s', change = 'drift', of = 'n1', to = '-1000ppm', for = '1s' },
                   { at = '2s', change = 'drift', to = '5000ppm', over = '2s', for = '6s' }]";
    let scenario = read(&format!("clocks.n1.drift = '1000ppm'\nevents = {events}"), &[]).unwrap();
    let gained_ms = |machine: usize| {
        [2, 3, 4, 5, 6, 8, 10]
            .map(|s| (scenario.machines[machine].clock.gained_ns(s * SECOND) + MS / 2) / MS)
    };
    assert_eq!(
        [gained_ms(0), gained_ms(1)],
        [[2, 4, 8, 13, 12, 22, 24], [0, 1, 5, 10, 15, 25, 25]]
    );
    assert_eq!(gained_ms(6), [0; 7], "a master is not among all clocks");
}

#[test]
fn each_machine_draws_its_own_value_from_the_seed() {
    let offsets_ms = |distribution: &str, seed| {
        let text = format!("cluster.servers = 100\nclocks.all.offset = {distribution}");
        let machines = Scenario::read_with(&text, &[], &no_files, seed).unwrap().machines;
        Vec::from_iter(machines[..100].iter().map(|it| it.clock.offset_ns(0) as f64 / 1e6))
    };
    for (distribution, mean, deviation) in [
        ("{ min = '2ms', max = '14ms' }", 8.0, 3.46),
        ("{ mean = '-5ms', deviation = '3ms' }", -5.0, 3.0),
        ("['1ms', '7ms']", 4.0, 3.0),
    ] {
        let all = offsets_ms(distribution, 1);
        let errors =
            [crate::statistics::mean(&all) - mean, crate::statistics::deviation(&all) - deviation];
        assert!(errors.iter().all(|error| error.abs() < 1.0), "{distribution}: {errors:?}");
        assert!(all == offsets_ms(distribution, 1) && all != offsets_ms(distribution, 2));
    }
}

#[test]
fn an_atomic_master_synchronises_while_a_receiver_has_its_signal() {
    let text = "duration = '100s'
                clocks = { all.poll = '1s', m3 = { kind = 'atomic', drift = '100ppm', growth = '1000ppm', sync_every = '10s' } }
                events = [{ at = '15s', signal_lost = 'm1' }, { at = '25s', signal_lost = 'm2', for = '30s' }]";
    let scenario = read(text, &[]).unwrap();
    let times = |master| {
        [14, 24, 54, 64].map(|s| {
            scenario
                .time_of_master(master, s * SECOND)
                .map(|it| [it.0, it.1].map(|ns| (ns + 500) / 1_000))
        })
    };
    assert_eq!(times(7), [Some([0, 0]), Some([0, 0]), None, Some([0, 0])]);
    assert_eq!(times(8), [4, 4, 34, 4].map(|age| Some([100 * age, 1_000 * age])));
}

#[test]
fn one_value_sets_several_keys() {
    let text = "values.skew = '1ms'\nclocks = { n1.offset = '$skew', n2.offset = '-$skew' }";
    let machines = read(text, &[("skew", "-3ms")]).unwrap().machines;
    assert_eq!([0, 1].map(|at| machines[at].clock.offset_ns(0) / MS), [-3, 3]);
    assert!(read(text, &[("offset", "2ms")]).is_ok() && keys_behind(text, "skew") == ["offset"; 2]);
}

use super::settings::LogForm;
use super::sources::{Environment, merge, unknown_variables};
use super::*;
use clap::{Args, Command};
use std::sync::{Arc, Mutex};
use truetime::spec::ClockSpec;

fn parse(line: &[&str]) -> Result<Arguments, clap::Error> {
    let command = Arguments::augment_args(Command::new("server").no_binary_name(true));
    Arguments::from_arg_matches(&command.try_get_matches_from(line)?)
}

fn effective(flags: &[&str], variables: &[(&str, &str)], file: &str) -> Result<Effective, String> {
    let environment: Environment =
        variables.iter().map(|(name, value)| ((*name).into(), (*value).into())).collect();
    let flags = parse(flags).map_err(|error| error.to_string())?.flags;
    merge(&flags, &environment, Some((Path::new("m.toml"), file))).map_err(message)
}

fn message(exit: Exit) -> String {
    match exit {
        Exit::Usage(message) => message,
        exit => panic!("{exit:?} is not a usage error"),
    }
}

/// Returns the error message that the given settings produce.
fn refused(flags: &[&str], variables: &[(&str, &str)], file: &str) -> String {
    match effective(flags, variables, file) {
        Ok(effective) => message(Settings::new(&effective).expect_err("it makes no sense")),
        Err(message) => message,
    }
}

fn settings(flags: &[&str], variables: &[(&str, &str)], file: &str) -> Settings {
    Settings::new(&effective(flags, variables, file).unwrap()).unwrap()
}

/// A non-default value for each setting, first as plain text and then in file syntax.
const SAMPLES: &[(&str, &str, &str)] = &[
    ("node", "2", "2"),
    ("listen", "127.0.0.1:7200", "\"127.0.0.1:7200\""),
    ("advertise", "db2:7200", "\"db2:7200\""),
    ("data", "d2", "\"d2\""),
    ("join", "a:1,b:2", "[\"a:1\", \"b:2\"]"),
    ("zone", "b", "\"b\""),
    ("spanner-listen", "127.0.0.1:9010", "\"127.0.0.1:9010\""),
    ("pg-listen", "127.0.0.1:5432", "\"127.0.0.1:5432\""),
    ("pg-isolation", "read-committed", "\"read-committed\""),
    ("query-memory-mib", "64", "64"),
    ("query-disk-mib", "64", "64"),
    ("cache-mib", "64", "64"),
    ("row-cache-percent", "0", "0"),
    ("disk-reserve-mib", "32", "32"),
    ("clock", "system", "\"system\""),
    ("tls-cert", "n2.crt", "\"n2.crt\""),
    ("tls-key", "n2.key", "\"n2.key\""),
    ("tls-ca", "ca.crt", "\"ca.crt\""),
    ("tls-crl", "ca.crl", "\"ca.crl\""),
    ("insecure", "true", "true"),
    ("allow-origin", "http://a:1,https://b", "[\"http://a:1\", \"https://b\"]"),
    ("allow-faults", "true", "true"),
    ("init", "true", "true"),
    ("groups", "8", "8"),
    ("replicas", "5", "5"),
    ("retention", "90min", "\"90min\""),
    ("admin-password-file", "secret", "\"secret\""),
    ("split-bytes", "2000000", "2000000"),
    ("split-rate", "100", "100"),
    ("grace-seconds", "20", "20"),
    ("http", "127.0.0.1:9000", "\"127.0.0.1:9000\""),
    ("console", "127.0.0.1:9001", "\"127.0.0.1:9001\""),
    ("console-host", "a,b", "[\"a\", \"b\"]"),
    ("access-log", "a.log", "\"a.log\""),
    ("log", "json", "\"json\""),
    ("log-level", "debug", "\"debug\""),
    ("log-slow-ms", "500", "500"),
    ("drain-seconds", "3", "3"),
];

#[test]
fn every_field_is_reached_in_three_ways() {
    let names: Vec<&str> = SAMPLES.iter().map(|(name, ..)| *name).collect();
    let fields: Vec<&str> = FIELDS.iter().map(|field| field.name).collect();
    assert_eq!(names, fields, "a sample for every field, in the order of the table");
    for (name, text, in_file) in SAMPLES {
        assert_ne!(fields::find(name).unwrap().default, Some(*text), "{name}: no default");
        let flag = effective(&[&format!("--{name}={text}")], &[], "").unwrap();
        let variable = format!("MERIDIAN_{}", name.replace('-', "_").to_uppercase());
        let variable = effective(&[], &[(&variable, text)], "").unwrap();
        let file = effective(&[], &[], &format!("{name} = {in_file}\n")).unwrap();
        for (effective, by) in [
            (flag, Source::Flag),
            (variable, Source::Variable),
            (file, Source::File { path: "m.toml".into(), line: 1 }),
        ] {
            let sourced = SourcedValue { text: (*text).to_owned(), by };
            assert_eq!(effective.get(name), Some(&sourced), "{name}");
        }
    }
}

/// Checks that every setting changes the resulting `Settings`, so that no setting is parsed and
/// then ignored.
#[test]
fn every_field_has_its_effect() {
    let required = ["--node=1", "--data=d"];
    let usual = format!("{:?}", settings(&required, &[], ""));
    for (name, text, _) in SAMPLES {
        let flag = format!("--{name}={text}");
        let mut flags: Vec<&str> = required
            .iter()
            .filter(|other| !other.starts_with(&format!("--{name}=")))
            .copied()
            .collect();
        flags.push(&flag);
        let founding = ["groups", "replicas", "retention", "admin-password-file"].contains(name);
        let mut before = usual.clone();
        if founding {
            flags.push("--init");
            before = format!("{:?}", settings(&["--node=1", "--data=d", "--init"], &[], ""));
        }
        assert_ne!(format!("{:?}", settings(&flags, &[], "")), before, "{name}");
    }
}

#[test]
fn flags_count_before_environment_before_file_before_defaults() {
    let file = "node = 1\ndata = \"d\"\nzone = \"file\"\nlisten = \"127.0.0.1:1\"\nhttp = \"off\"\n\
                init = true\n";
    let variables = [("MERIDIAN_ZONE", "variable"), ("MERIDIAN_LISTEN", "127.0.0.1:2")];
    let settings = settings(&["--zone", "flag", "--init=false"], &variables, file);
    assert_eq!(settings.zone, "flag");
    assert_eq!(settings.listen, "127.0.0.1:2");
    assert_eq!(settings.http, None);
    assert_eq!(settings.init, None);
    assert_eq!(settings.log, LogForm::Text);
    assert_eq!(settings.clock, ClockSpec::default());
}

#[test]
fn http_is_beside_the_port_and_on_this_host() {
    let of = |listen: &str, more: &str| {
        let flags = ["--node=1", "--data=d", "--advertise=x:1", "--listen", listen, more];
        settings(&flags, &[], "").http.unwrap()
    };
    assert_eq!(of("127.0.0.1:7101", "--log=text"), "127.0.0.1:8101");
    assert_eq!(of("0.0.0.0:7101", "--log=text"), "127.0.0.1:8101");
    assert_eq!(of("127.0.0.1:0", "--log=text"), "127.0.0.1:0");
    assert_eq!(of("127.0.0.1:65000", "--log=text"), "127.0.0.1:0");
    assert_eq!(of("127.0.0.1:7101", "--http=0.0.0.0:9"), "0.0.0.0:9");
}

#[test]
fn joins_are_collected() {
    let flags = ["--node=1", "--data=d", "--join", "a:1,b:2", "--join", "[::1]:3"];
    assert_eq!(settings(&flags, &[], "").join, ["a:1", "b:2", "[::1]:3"]);
}

#[test]
fn errors_name_the_source_of_the_value() {
    let good = "node = 1\ndata = \"d\"\n";
    let with = |line: &str| format!("{good}{line}\n");
    #[rustfmt::skip]
    type Case<'a> = (&'a [&'a str], &'a [(&'a str, &'a str)], String, &'a str);
    let cases: &[Case<'_>] = &[
        (&[], &[], "data = \"d\"".into(), "--node is missing\nHint: Set the number of this node"),
        (&["--node", "1"], &[], String::new(), "--data is missing\nHint: Store the data in"),
        (&["--node", "0"], &[], good.into(), "--node: invalid node number 0; write 1 or more"),
        (&["--node", "n3"], &[], good.into(), "--node: invalid node number n3; write 3"),
        (
            &[],
            &[("MERIDIAN_LISTEN", "here")],
            good.into(),
            "MERIDIAN_LISTEN: invalid address here; write HOST:PORT, for example db1:7100 or \
             [::1]:7100",
        ),
        (
            &[],
            &[("MERIDIAN_INSECURE", "1")],
            good.into(),
            "MERIDIAN_INSECURE: invalid value 1; write true or false",
        ),
        (
            &[],
            &[("MERIDIAN_LOG", "debug")],
            good.into(),
            "MERIDIAN_LOG: invalid format debug; write text or json\nHint: --log-level selects \
             the events",
        ),
        (&[], &[], with("zoned = \"a\""), "m.toml:3: unknown key zoned\nHint: did you mean zone?"),
        (&[], &[], with("[node]\nx = 1"), "m.toml:3: "),
        (
            &[],
            &[],
            with("listen = 7100"),
            "m.toml:3: listen has the wrong type\nHint: write listen = \"HOST:PORT\"",
        ),
        (
            &[],
            &[],
            with("\ninit = \"yes\""),
            "m.toml:4: init has the wrong type\nHint: write init = true, or init = false",
        ),
        (
            &[],
            &[],
            with("join = [1]"),
            "m.toml:3: join has the wrong type\nHint: write join = [\"HOST:PORT\", \"HOST:PORT\"]",
        ),
        (
            &[],
            &[],
            with("groups = 0"),
            "m.toml:3: groups: invalid value 0; write a number from 1 to 10000",
        ),
        (
            &[],
            &[],
            with("replicas = 2"),
            "m.toml:3: replicas: invalid value 2; choose 1, 3, 5 or 7",
        ),
        (&[], &[], with("retention = \"8\""), ""),
        (
            &[],
            &[],
            with("retention = \"forever\""),
            "m.toml:3: retention: invalid duration forever; write 1s",
        ),
        (&[], &[], with("zone = \"a b\""), "m.toml:3: zone: invalid zone name \"a b\""),
        (&[], &[], with("join = [\"a:0\"]"), "m.toml:3: join: invalid address a:0; port 0 cannot"),
        (&[], &[], with("clock = \"locl\""), "m.toml:3: clock: unknown clock `locl`"),
        (&[], &[], with("zone = "), "m.toml:3: "),
        (&["--log-level", "a=b=c"], &[], good.into(), "--log-level: a=b=c: "),
        (
            &["--groups", "8"],
            &[],
            good.into(),
            "--groups has an effect only when a universe is created",
        ),
        (
            &["--listen", "0.0.0.0:7100"],
            &[],
            good.into(),
            "--listen 0.0.0.0:7100: other hosts cannot connect to this address",
        ),
        (
            &["--insecure", "--tls-cert=c", "--tls-key=k", "--tls-ca=a"],
            &[],
            good.into(),
            "--insecure contradicts",
        ),
        (&["--http", "on"], &[], good.into(), "--http: invalid address on"),
        (&["--zne", "a"], &[], good.into(), "a similar argument exists: '--zone'"),
    ];
    for (flags, variables, file, expected) in cases {
        if expected.is_empty() {
            settings(flags, variables, file);
            continue;
        }
        let message = refused(flags, variables, file);
        assert!(message.contains(expected), "{flags:?} {variables:?} {file:?}:\n{message}");
    }
}

#[test]
fn all_certificate_files_are_required_and_read() {
    let refused = |flags: &[&str]| {
        let all = [&["--node=1", "--data=d"], flags].concat();
        settings(&all, &[], "").config().expect_err("the certificates do not exist")
    };
    let incomplete = message(refused(&["--tls-cert=c"]));
    assert!(incomplete.starts_with("--tls-key is missing"), "{incomplete}");
    match refused(&["--tls-cert=none/c", "--tls-key=none/k", "--tls-ca=none/a"]) {
        Exit::Failed(message) => assert!(message.starts_with("reading none/"), "{message}"),
        exit => panic!("{exit:?}"),
    }
}

#[test]
fn similar_variables_cause_a_warning() {
    let names = ["MERIDIAN_LISTN", "MERIDIAN_SERVICE_HOST", "MERIDIAN_NODE", "MERIDIAN_CONFIG"];
    let environment: Environment = names.map(|name| (name.to_owned(), "x".to_owned())).into();
    assert_eq!(
        unknown_variables(&environment),
        ["unknown variable MERIDIAN_LISTN; did you mean MERIDIAN_LISTEN?"]
    );
}

const PRINTED: &str = "\
# Effective configuration. Flags override the environment, then the file, then defaults.
# This output is a valid file for --config. Settings without a value are commented out.

# Node
node = 2                                 # --node
listen = \"0.0.0.0:7100\"                  # MERIDIAN_LISTEN
advertise = \"db2.example.com:7100\"       # m.toml:1
# data =                                 # not set
join = [\"db1:7100\", \"db3:7100\"]          # m.toml:2
zone = \"b\"                               # --zone
# spanner-listen =                       # not set
# pg-listen =                            # not set
# pg-isolation =                         # not set
query-memory-mib = 1024                  # default
query-disk-mib = 16384                   # default
cache-mib = 256                          # default
row-cache-percent = 50                   # default
# disk-reserve-mib =                     # not set
clock = \"local\"                          # default

# Security
# tls-cert =                             # not set
# tls-key =                              # not set
# tls-ca =                               # not set
# tls-crl =                              # not set
insecure = false                         # default
# allow-origin =                         # not set
allow-faults = false                     # default

# New universe
init = false                             # default
groups = 4                               # default
replicas = 3                             # default
retention = \"3600s\"                      # default
# admin-password-file =                  # not set

# Data placement
split-bytes = 536870912                  # default
split-rate = 2500                        # default
grace-seconds = 300                      # default

# Monitoring and shutdown
http = \"127.0.0.1:8100\"                  # default: the port of listen, plus 1000
# console =                              # not set
# console-host =                         # not set
# access-log =                           # not set
log = \"text\"                             # default
log-level = \"info\"                       # default
# log-slow-ms =                          # not set
drain-seconds = 15                       # default
";

#[test]
fn the_printed_configuration_has_sources_and_can_be_read() {
    let file = "advertise = \"db2.example.com:7100\"\njoin = [\"db1:7100\", \"db3:7100\"]\n";
    let variables = [("MERIDIAN_LISTEN", "0.0.0.0:7100")];
    let original = effective(&["--node", "02", "--zone=b"], &variables, file).unwrap();
    let printed = print::render(&original);
    assert_eq!(printed, PRINTED);
    let again = effective(&["--data=d"], &[], &printed).unwrap();
    let original = effective(&["--node", "02", "--zone=b", "--data=d"], &variables, file).unwrap();
    let [again, original] =
        [again, original].map(|original| format!("{:?}", Settings::new(&original).unwrap()));
    assert_eq!(again, original);
}

/// A buffer that collects the log.
#[derive(Clone, Default)]
struct Lines(Arc<Mutex<Vec<u8>>>);

impl Write for Lines {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.lock().unwrap().write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

fn logged(form: LogForm, reason: &str) -> String {
    let lines = Lines::default();
    let writer = lines.clone();
    let subscriber = tracing_subscriber::fmt()
        .with_ansi(false)
        .with_writer(move || writer.clone())
        .event_format(logs::Lines { node: 3, form })
        .finish();
    tracing::subscriber::with_default(subscriber, || {
        tracing::warn!(target: "rpc", node = 2, reason, "refused {}", "it");
    });
    let bytes = lines.0.lock().unwrap().clone();
    String::from_utf8(bytes).unwrap()
}

#[test]
fn an_event_is_one_line_with_time_level_and_node() {
    let line = logged(LogForm::Text, "one\ntwo");
    let (time, rest) = line.split_at("2026-11-21T23:41:07.123456Z".len());
    assert!(time.starts_with("20") && time.ends_with('Z'), "{line}");
    assert_eq!(rest, "  WARN n3 rpc: refused it node=2 reason=one; two\n");
}

#[test]
fn an_event_cannot_control_a_terminal() {
    let text = "\x1b\u{9b}\u{202e}";
    assert!(logged(LogForm::Text, text).ends_with("reason=\\u{1b}\\u{9b}\\u{202e}\n"));
    assert!(logged(LogForm::Json, text).contains(r"\u001b\u009b\u202e"));
}

#[test]
fn an_event_is_one_object_of_json() {
    let line = logged(LogForm::Json, "one\ntwo");
    assert_eq!(line.matches('\n').count(), 1, "{line}");
    let object: serde_json::Value = serde_json::from_str(&line).unwrap();
    assert_eq!(object["level"], "WARN");
    assert_eq!(object["node"], 3);
    assert_eq!(object["target"], "rpc");
    assert_eq!(object["message"], "refused it");
    assert_eq!(object["fields"]["node"], 2);
    assert_eq!(object["fields"]["reason"], "one\ntwo");
    assert!(object["time"].as_str().unwrap().ends_with('Z'), "{line}");
}

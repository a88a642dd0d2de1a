//! The server's settings. Flags, environment variables and configuration file keys are all derived
//! from this one table, so they always match.

use Kind::{List, Number, Switch, Text};

/// A setting.
#[derive(Debug)]
pub struct Field {
    /// The setting's name. It is written `--name` as a flag, `MERIDIAN_NAME` as a variable, and
    /// `name = …` in a file.
    pub name: &'static str,
    /// The placeholder for the value in the help.
    pub placeholder: &'static str,
    /// The type of the value.
    pub kind: Kind,
    /// The default value. `None` if there is no default or it depends on other settings.
    pub default: Option<&'static str>,
    /// The heading in the help.
    pub heading: &'static str,
    /// The help text, which starts with a verb.
    pub help: &'static str,
}

/// The type of a value in a file. In flags and variables, every value is text.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// A quoted string.
    Text,
    /// A whole number.
    Number,
    /// `true` or `false`. The bare flag means `true`.
    Switch,
    /// An array of strings. In flags and variables, the strings are separated by commas. A flag may
    /// also be repeated.
    List,
}

impl Field {
    /// The name of the environment variable.
    pub fn variable(&self) -> String {
        format!("{PREFIX}{}", self.name.replace('-', "_").to_uppercase())
    }
}

/// The prefix of environment variables.
pub const PREFIX: &str = "MERIDIAN_";
/// The name of the flag and environment variable that give the path of the configuration file.
pub const CONFIG: &str = "config";

const NODE: &str = "Node";
const SECURITY: &str = "Security";
const FOUNDING: &str = "New universe";
const PLACING: &str = "Data placement";
const WATCHING: &str = "Monitoring and shutdown";

/// All settings, in the order they appear in the help.
pub const FIELDS: &[Field] = &[
    Field {
        name: "node",
        placeholder: "N",
        kind: Number,
        default: None,
        heading: NODE,
        help: "Set the number of this node, 1 or more; each node has its own, and a number never \
               moves to another data folder",
    },
    Field {
        name: "listen",
        placeholder: "HOST:PORT",
        kind: Text,
        default: Some("127.0.0.1:7100"),
        heading: NODE,
        help: "Listen for nodes and clients on this address; port 0 selects a free port",
    },
    Field {
        name: "advertise",
        placeholder: "HOST:PORT",
        kind: Text,
        default: None,
        heading: NODE,
        help: "Announce this address to nodes and clients, if it differs from --listen",
    },
    Field {
        name: "data",
        placeholder: "DIR",
        kind: Text,
        default: None,
        heading: NODE,
        help: "Store the data in this folder, which is created if necessary",
    },
    Field {
        name: "join",
        placeholder: "HOST:PORT,…",
        kind: List,
        default: None,
        heading: NODE,
        help: "Join a universe through these nodes; required for the first start, and useful after \
               addresses have changed",
    },
    Field {
        name: "zone",
        placeholder: "NAME",
        kind: Text,
        default: Some("default"),
        heading: NODE,
        help: "Set the zone, such as a rack or a data center, whose nodes can fail together; the \
               replicas of a group are spread over zones",
    },
    Field {
        name: "spanner-listen",
        placeholder: "HOST:PORT",
        kind: Text,
        default: None,
        heading: NODE,
        help: "Serve the API of Cloud Spanner on this address, with the same certificates as \
               --listen",
    },
    Field {
        name: "pg-listen",
        placeholder: "HOST:PORT",
        kind: Text,
        default: None,
        heading: NODE,
        help: "Serve psql and the drivers of PostgreSQL on this address, with the same \
               certificates as --listen",
    },
    Field {
        name: "pg-isolation",
        placeholder: "LEVEL",
        kind: Text,
        default: None,
        heading: NODE,
        help: "The default isolation level at --pg-listen, such as read-committed",
    },
    Field {
        name: "query-memory-mib",
        placeholder: "N",
        kind: Number,
        default: Some("1024"),
        heading: NODE,
        help: "Limit the memory of all statements of this node to this many MiB; \
               sorts, groupings and joins then spill to disk",
    },
    Field {
        name: "query-disk-mib",
        placeholder: "N",
        kind: Number,
        default: Some("16384"),
        heading: NODE,
        help: "Limit the files of those statements in TMPDIR to this many MiB; 0 allows none",
    },
    Field {
        name: "cache-mib",
        placeholder: "N",
        kind: Number,
        default: Some("256"),
        heading: NODE,
        help: "Keep this many MiB of rows and of blocks of files in memory",
    },
    Field {
        name: "row-cache-percent",
        placeholder: "N",
        kind: Number,
        default: Some("50"),
        heading: NODE,
        help: "Give this share of --cache-mib to rows; 0 switches their cache off",
    },
    Field {
        name: "disk-reserve-mib",
        placeholder: "N",
        kind: Number,
        default: None,
        heading: NODE,
        help: "Accept no new data while most replicas have less free space than this many MiB \
               [default: a quarter of the disk, at most 1024]",
    },
    Field {
        name: "clock",
        placeholder: "SPEC",
        kind: Text,
        default: Some("local"),
        heading: NODE,
        help: "Choose the clock and its error bound: local (all nodes on one host), cluster (any hosts), \
               masters:HOST:PORT,…, system, clockbound or simulated; see `meridian sql --help`",
    },
    Field {
        name: "tls-cert",
        placeholder: "FILE",
        kind: Text,
        default: None,
        heading: SECURITY,
        help: "Use this certificate (PEM file), issued for the name nN.node.meridian of node N; \
               it is reloaded when it changes",
    },
    Field {
        name: "tls-key",
        placeholder: "FILE",
        kind: Text,
        default: None,
        heading: SECURITY,
        help: "Use this private key of the certificate (PEM file)",
    },
    Field {
        name: "tls-ca",
        placeholder: "FILE",
        kind: Text,
        default: None,
        heading: SECURITY,
        help: "Accept only nodes and clients with a certificate from this authority (PEM file)",
    },
    Field {
        name: "tls-crl",
        placeholder: "FILE",
        kind: Text,
        default: None,
        heading: SECURITY,
        help: "Refuse the certificates that the revocation lists in this PEM file name",
    },
    Field {
        name: "insecure",
        placeholder: "",
        kind: Switch,
        default: Some("false"),
        heading: SECURITY,
        help: "Allow connections from other hosts without TLS; every host that can connect can \
               read and change all data",
    },
    Field {
        name: "allow-origin",
        placeholder: "URL,…",
        kind: List,
        default: None,
        heading: SECURITY,
        help: "Allow web pages of these origins, such as http://localhost:3000, to use \
               --spanner-listen; they can read and change all data",
    },
    Field {
        name: "allow-faults",
        placeholder: "",
        kind: Switch,
        default: Some("false"),
        heading: SECURITY,
        help: "Allow clients to inject network and clock faults (for tests only)",
    },
    Field {
        name: "init",
        placeholder: "",
        kind: Switch,
        default: Some("false"),
        heading: FOUNDING,
        help: "Create a universe if the data folder is new; pass this on one node only",
    },
    Field {
        name: "groups",
        placeholder: "N",
        kind: Number,
        default: Some("4"),
        heading: FOUNDING,
        help: "Create this many data groups, 1 to 10,000; more are added as the data grows",
    },
    Field {
        name: "replicas",
        placeholder: "N",
        kind: Number,
        default: Some("3"),
        heading: FOUNDING,
        help: "Keep this many replicas of each group once there are enough nodes: 1, 3, 5 or 7",
    },
    Field {
        name: "retention",
        placeholder: "TIME",
        kind: Text,
        default: Some("3600s"),
        heading: FOUNDING,
        help: "Keep old versions readable for this long, 1s to 7 days",
    },
    Field {
        name: "admin-password-file",
        placeholder: "FILE",
        kind: Text,
        default: None,
        heading: FOUNDING,
        help: "Create the user admin, with the password in this file, before a client is \
               admitted; it has no effect if there are users",
    },
    Field {
        name: "split-bytes",
        placeholder: "BYTES",
        kind: Number,
        default: Some("536870912"),
        heading: PLACING,
        help: "Split a key range with more bytes than this; the leader of the root group applies \
               its own value of this flag and the next two",
    },
    Field {
        name: "split-rate",
        placeholder: "N",
        kind: Number,
        default: Some("2500"),
        heading: PLACING,
        help: "Split a key range with more requests per second than this",
    },
    Field {
        name: "grace-seconds",
        placeholder: "N",
        kind: Number,
        default: Some("300"),
        heading: PLACING,
        help: "Replace the replicas of a node that has been silent for this many seconds",
    },
    Field {
        name: "http",
        placeholder: "HOST:PORT|off",
        kind: Text,
        default: None,
        heading: WATCHING,
        help: "Serve /metrics, /healthz and /readyz on this address, without TLS [default: port of \
               --listen plus 1000, on 127.0.0.1]",
    },
    Field {
        name: "console",
        placeholder: "HOST:PORT",
        kind: Text,
        default: None,
        heading: WATCHING,
        help: "Serve the web console on this address, and print its link; beyond loopback it \
               needs TLS and users",
    },
    Field {
        name: "console-host",
        placeholder: "NAME,…",
        kind: List,
        default: None,
        heading: WATCHING,
        help: "Accept these names in the console's URLs, beside loopback and the host of \
               --advertise",
    },
    Field {
        name: "access-log",
        placeholder: "FILE",
        kind: Text,
        default: None,
        heading: WATCHING,
        help: "Write sign-ins, refusals and administration to this file [default: access.log in \
               the data folder]",
    },
    Field {
        name: "log",
        placeholder: "text|json",
        kind: Text,
        default: Some("text"),
        heading: WATCHING,
        help: "Choose the format of the log on standard error",
    },
    Field {
        name: "log-level",
        placeholder: "FILTER",
        kind: Text,
        default: Some("info"),
        heading: WATCHING,
        help: "Set the log level (error, warn, info, debug, trace) or a filter: info,rpc=debug",
    },
    Field {
        name: "log-slow-ms",
        placeholder: "N",
        kind: Number,
        default: None,
        heading: WATCHING,
        help: "Log each statement that takes so long, without its literals",
    },
    Field {
        name: "drain-seconds",
        placeholder: "N",
        kind: Number,
        default: Some("15"),
        heading: WATCHING,
        help: "Finish transactions and hand over leaderships for this many seconds before stopping",
    },
];

/// Returns the field called `name`.
pub fn find(name: &str) -> Option<&'static Field> {
    FIELDS.iter().find(|field| field.name == name)
}

/// Returns `did you mean …` if a known name is similar to the given one.
pub fn suggestion(written: &str, names: &[&str]) -> Option<String> {
    lab::nearest(written, names).map(|near| format!("did you mean {near}?"))
}

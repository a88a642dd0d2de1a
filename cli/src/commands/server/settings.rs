//! Server settings, parsed and validated.

use super::fields::{FIELDS, Field, find};
use super::sources::{Effective, Source, SourcedValue};
use cluster::config::{Config, Init};
use command::exit::Exit;
use gateway::Origin;
use rpc::security::{Security, SecurityError};
use spanserver::storage::CacheLimits;
use std::path::PathBuf;
use std::time::Duration;
use tracing_subscriber::EnvFilter;
use truetime::spec::{ClockSpec, ClusterSpec, parse_duration};

/// The log format.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LogForm {
    /// Lines of text.
    Text,
    /// One JSON object per line.
    Json,
}

/// Server settings.
#[derive(Debug)]
pub struct Settings {
    /// The node number. [`FIELDS`] describes all settings.
    pub node: u32,
    pub listen: String,
    pub advertise: Option<String>,
    pub data: PathBuf,
    pub join: Vec<String>,
    pub zone: String,
    pub spanner_listen: Option<String>,
    pub pg_listen: Option<String>,
    pub pg_isolation: Option<String>,
    /// In bytes.
    pub query_memory: usize,
    pub query_disk: usize,
    pub caches: CacheLimits,
    /// In bytes.
    pub disk_reserve: Option<u64>,
    pub clock: ClockSpec,
    /// It replaces `clock`.
    pub cluster_time: Option<ClusterSpec>,
    pub tls_cert: Option<PathBuf>,
    pub tls_key: Option<PathBuf>,
    pub tls_ca: Option<PathBuf>,
    pub tls_crl: Option<PathBuf>,
    pub insecure: bool,
    pub allow_origin: Vec<Origin>,
    pub allow_faults: bool,
    pub init: Option<Init>,
    /// Set only together with `init`.
    pub admin_password_file: Option<PathBuf>,
    pub http: Option<String>,
    pub console: Option<String>,
    pub console_hosts: Vec<String>,
    pub access_log: Option<PathBuf>,
    pub log: LogForm,
    pub log_level: String,
    pub log_slow: Option<Duration>,
    pub drain: Duration,
    pub split_bytes: u64,
    pub split_rate: u64,
    pub grace: Duration,
}

/// The accepted retention periods, in seconds.
const RETENTION_S: std::ops::RangeInclusive<u64> = 1..=7 * 86_400;
/// The hosts that stand for all addresses of this machine.
const EVERYWHERE: [&str; 2] = ["0.0.0.0", "[::]"];
/// Maximum length of a zone name, in characters.
const ZONE_LETTERS_MAX: usize = 64;

impl Settings {
    /// Parses the settings, and checks them without opening files or connections.
    ///
    /// # Errors
    /// A setting is invalid. The message names the flag, variable or line, and shows a valid form.
    pub fn new(effective: &Effective) -> Result<Settings, Exit> {
        let parser = Parser(effective);
        let listen = parser.required("listen", address)?;
        let init = parser.init()?;
        let cluster_time = parser.required("clock", |text| {
            ClusterSpec::parse(text).map_err(|error| error.to_string())
        })?;
        let clock = match cluster_time {
            Some(_) => ClockSpec::default(),
            None => parser.required("clock", clock)?,
        };
        let settings = Settings {
            node: parser.required("node", node)?,
            advertise: parser.optional("advertise", reachable)?,
            data: parser.required("data", path)?,
            join: parser.optional("join", addresses)?.unwrap_or_default(),
            zone: parser.required("zone", zone)?,
            spanner_listen: parser.optional("spanner-listen", address)?,
            pg_listen: parser.optional("pg-listen", address)?,
            pg_isolation: parser.optional("pg-isolation", sql::postgres::isolation_level)?,
            query_memory: parser.required("query-memory-mib", query_memory)?,
            query_disk: parser.required("query-disk-mib", query_disk)?,
            caches: command::caches::divide(
                parser.required("cache-mib", query_memory)?,
                parser.required("row-cache-percent", row_cache_percent)?,
            ),
            disk_reserve: parser
                .optional("disk-reserve-mib", |text| Ok(number(text, 0..=1 << 40)? << 20))?,
            clock,
            cluster_time,
            tls_cert: parser.optional("tls-cert", path)?,
            tls_key: parser.optional("tls-key", path)?,
            tls_ca: parser.optional("tls-ca", path)?,
            tls_crl: parser.optional("tls-crl", path)?,
            insecure: parser.required("insecure", switch)?,
            allow_origin: parser.optional("allow-origin", origins)?.unwrap_or_default(),
            allow_faults: parser.required("allow-faults", switch)?,
            admin_password_file: parser
                .optional("admin-password-file", path)?
                .filter(|_| init.is_some()),
            init,
            console: parser.optional("console", address)?,
            console_hosts: parser.optional("console-host", hosts)?.unwrap_or_default(),
            access_log: parser.optional("access-log", path)?,
            http: parser.http(&listen)?,
            log: parser.required("log", log_form)?,
            log_level: parser.required("log-level", filter)?,
            log_slow: parser
                .optional("log-slow-ms", |text| number(text, 0..=86_400_000))?
                .map(Duration::from_millis),
            drain: Duration::from_secs(
                parser.required("drain-seconds", |text| number(text, 0..=3_600))?,
            ),
            split_bytes: parser.required("split-bytes", |text| number(text, 1 << 20..=1 << 40))?,
            split_rate: parser.required("split-rate", |text| number(text, 10..=1_000_000))?,
            grace: Duration::from_secs(
                parser.required("grace-seconds", |text| number(text, 5..=86_400))?,
            ),
            listen,
        };
        settings.check()?;
        Ok(settings)
    }

    /// Rejects combinations of settings that cannot work.
    fn check(&self) -> Result<(), Exit> {
        let (host, _) = split(&self.listen);
        let is_everywhere = EVERYWHERE.contains(&host);
        if is_everywhere && self.advertise.is_none() {
            return Err(Exit::Usage(format!(
                "--listen {}: other hosts cannot connect to this address\nHint: announce another \
                 one with --advertise HOST:PORT",
                self.listen
            )));
        }
        let files = [&self.tls_cert, &self.tls_key, &self.tls_ca];
        if files.iter().all(|file| file.is_some()) && self.insecure {
            return Err(Exit::Usage(
                "--insecure contradicts --tls-cert, --tls-key and --tls-ca\nHint: leave out \
                 --insecure to use TLS"
                    .to_owned(),
            ));
        }
        Ok(())
    }

    /// The names in the console's URLs: those that are given, and the node's own.
    pub fn console_hosts(&self) -> Vec<String> {
        let own = [self.advertise.as_ref(), self.console.as_ref(), Some(&self.listen)];
        let own = own.into_iter().flatten().map(|address| split(address).0.to_owned());
        let own = own.filter(|host| !EVERYWHERE.contains(&&host[..]));
        self.console_hosts.iter().cloned().chain(own).collect()
    }

    /// Converts the settings to a node configuration.
    ///
    /// # Errors
    /// The certificates cannot be used.
    pub fn config(self) -> Result<Config, Exit> {
        if self.tls_crl.is_some() && self.tls_ca.is_none() {
            return Err(Exit::Usage("--tls-crl needs --tls-cert, --tls-key and --tls-ca".into()));
        }
        let security = Security::from_files(self.tls_cert, self.tls_key, self.tls_ca);
        let security = security.map_err(|error| match error {
            SecurityError::Incomplete { .. } => Exit::Usage(error.to_string()),
            _ => Exit::failed(error),
        })?;
        Ok(Config {
            node: self.node,
            listen: self.listen,
            advertise: self.advertise,
            data: self.data,
            join: self.join,
            zone: self.zone,
            clock: self.clock,
            security,
            http: self.http,
            init: self.init,
            limits: placement::Limits::splitting(self.split_bytes, self.split_rate, self.grace),
            allow_faults: self.allow_faults,
            insecure: self.insecure,
            access_log: self.access_log,
            revoked: self.tls_crl,
            disk_reserve: self.disk_reserve,
            caches: self.caches,
            cluster_time: self.cluster_time,
            ..Config::default()
        })
    }
}

/// The offset from the `listen` port to the default port for metrics and health checks.
const HTTP_PORT_AHEAD: u16 = 1_000;

/// Returns the default for `http`, the address for metrics and health checks. It is a loopback
/// address, because these pages have neither encryption nor access control.
pub fn http_default(listen: &str) -> String {
    let (_, port) = split(listen);
    let ahead = if port == 0 { None } else { port.checked_add(HTTP_PORT_AHEAD) };
    // Fall back to port 0, which selects a free port, if the port number would overflow or `listen`
    // itself uses port 0.
    format!("127.0.0.1:{}", ahead.unwrap_or(0))
}

struct Parser<'t>(&'t Effective);

impl Parser<'_> {
    fn optional<T>(
        &self,
        name: &str,
        parse: impl FnOnce(&str) -> Result<T, String>,
    ) -> Result<Option<T>, Exit> {
        let Some((field, sourced)) = find(name).zip(self.0.get(name)) else { return Ok(None) };
        parse(&sourced.text).map(Some).map_err(|message| invalid(field, sourced, &message))
    }

    fn required<T>(
        &self,
        name: &str,
        parse: impl FnOnce(&str) -> Result<T, String>,
    ) -> Result<T, Exit> {
        self.optional(name, parse)?.ok_or_else(|| missing(name))
    }

    fn init(&self) -> Result<Option<Init>, Exit> {
        let groups = self.required("groups", |text| number(text, 1..=10_000))?;
        let replicas = self.required("replicas", |text| match text {
            "1" | "3" | "5" | "7" => Ok(text.parse().unwrap_or(1)),
            _ => Err(format!("invalid value {text}; choose 1, 3, 5 or 7")),
        })?;
        let retention = self.required("retention", retention)?;
        let is_founder = self.required("init", switch)?;
        let chosen = ["groups", "replicas", "retention", "admin-password-file"]
            .into_iter()
            .find_map(|name| {
                let sourced = self.0.get(name).filter(|sourced| sourced.by == Source::Flag)?;
                find(name).map(|field| sourced.origin(field))
            });
        match chosen {
            // Without --init, a flag that only applies to a new universe is an error. The same
            // setting in the environment or the file is ignored, because all nodes may share one
            // environment or file.
            Some(flag) if !is_founder => Err(Exit::Usage(format!(
                "{flag} has an effect only when a universe is created\nHint: add --init on the \
                 node that creates it, or leave out {flag}"
            ))),
            _ => Ok(is_founder.then_some(Init { groups: groups as u32, replicas, retention })),
        }
    }

    fn http(&self, listen: &str) -> Result<Option<String>, Exit> {
        let address = self.optional("http", |text| match text {
            "off" => Ok(None),
            text => address(text).map(Some).map_err(|message| format!("{message}, or off")),
        })?;
        Ok(address.unwrap_or_else(|| Some(http_default(listen))))
    }
}

fn invalid(field: &Field, sourced: &SourcedValue, message: &str) -> Exit {
    Exit::Usage(format!("{}: {message}", sourced.origin(field)))
}

fn missing(name: &str) -> Exit {
    let field = FIELDS.iter().find(|field| field.name == name);
    let help = field.map_or("", |field| field.help);
    let variable = field.map(Field::variable).unwrap_or_default();
    Exit::Usage(format!(
        "--{name} is missing\nHint: {help}. {variable} and the file of --config work too; see \
         `meridian server --help`"
    ))
}

fn node(text: &str) -> Result<u32, String> {
    let parsed = text.parse().ok().filter(|node| *node > 0);
    let digits = text.strip_prefix('n').filter(|digits| digits.parse::<u32>().is_ok());
    parsed.ok_or_else(|| match digits {
        Some(digits) => format!("invalid node number {text}; write {digits}"),
        None => format!("invalid node number {text}; write 1 or more"),
    })
}

fn number(text: &str, range: std::ops::RangeInclusive<u64>) -> Result<u64, String> {
    let parsed = text.parse().ok().filter(|number| range.contains(number));
    parsed.ok_or_else(|| {
        let first = range.start();
        let last = range.end();
        format!("invalid value {text}; write a number from {first} to {last}")
    })
}

/// Parses a memory limit from MiB to bytes.
pub fn query_memory(text: &str) -> Result<usize, String> {
    let mib = number(text, 16..=1 << 20)?;
    Ok(usize::try_from(mib << 20).unwrap_or(usize::MAX))
}

/// Parses the disk limit of queries from MiB to bytes.
pub fn query_disk(text: &str) -> Result<usize, String> {
    let mib = number(text, 0..=1 << 30)?;
    Ok(usize::try_from(mib << 20).unwrap_or(usize::MAX))
}

/// Parses the share of rows in the caches.
fn row_cache_percent(text: &str) -> Result<u64, String> {
    number(text, 0..=90)
}

fn switch(text: &str) -> Result<bool, String> {
    text.parse().map_err(|_| format!("invalid value {text}; write true or false"))
}

fn path(text: &str) -> Result<PathBuf, String> {
    match text {
        "" => Err("the path is empty".to_owned()),
        _ => crate::paths::check(text.as_ref()).map(|()| text.into()),
    }
}

fn zone(text: &str) -> Result<String, String> {
    let is_name = |letter: char| letter.is_alphanumeric() || "-_.".contains(letter);
    if text.is_empty() || text.chars().count() > ZONE_LETTERS_MAX || !text.chars().all(is_name) {
        return Err(format!(
            "invalid zone name {text:?}; write 1 to {ZONE_LETTERS_MAX} letters, digits, - _ ."
        ));
    }
    Ok(text.to_owned())
}

fn clock(text: &str) -> Result<ClockSpec, String> {
    text.parse().map_err(|error: truetime::spec::SpecError| error.to_string())
}

fn retention(text: &str) -> Result<Duration, String> {
    let parsed = parse_duration(text).filter(|time| RETENTION_S.contains(&time.as_secs()));
    parsed.ok_or_else(|| {
        let longest = RETENTION_S.end();
        format!("invalid duration {text}; write 1s to {longest}s, for example 3600s or 90min")
    })
}

fn log_form(text: &str) -> Result<LogForm, String> {
    match text {
        "text" => Ok(LogForm::Text),
        "json" => Ok(LogForm::Json),
        _ => Err(format!(
            "invalid format {text}; write text or json\nHint: --log-level selects the events"
        )),
    }
}

fn filter(text: &str) -> Result<String, String> {
    match EnvFilter::builder().parse(text) {
        Ok(_) => Ok(text.to_owned()),
        Err(error) => Err(format!(
            "{text}: {error}\nHint: write error, warn, info, debug, trace, or a filter such as \
             info,rpc=debug"
        )),
    }
}

fn origins(text: &str) -> Result<Vec<Origin>, String> {
    text.split(',').map(|item| item.trim().parse()).collect()
}

fn hosts(text: &str) -> Result<Vec<String>, String> {
    let host = |host: &str| match address(&format!("{host}:0")) {
        Ok(_) => Ok(host.to_owned()),
        Err(_) => Err(format!(
            "invalid name {host}; write a host without a port, such as db1.example.com"
        )),
    };
    text.split(',').map(str::trim).map(host).collect()
}

fn addresses(text: &str) -> Result<Vec<String>, String> {
    text.split(',').map(|item| reachable(item.trim())).collect()
}

/// Parses an address that other processes connect to. Port 0 is therefore not allowed.
fn reachable(text: &str) -> Result<String, String> {
    let text = address(text)?;
    match split(&text) {
        (_, 0) => Err(format!("invalid address {text}; port 0 cannot be connected to")),
        _ => Ok(text),
    }
}

fn address(text: &str) -> Result<String, String> {
    let form =
        || format!("invalid address {text}; write HOST:PORT, for example db1:7100 or [::1]:7100");
    let (host, port) = text.rsplit_once(':').ok_or_else(form)?;
    let is_bracketed = host.starts_with('[') && host.ends_with(']');
    let is_host = !host.is_empty() && (is_bracketed || !host.contains([':', '[', ']', '/', ' ']));
    match port.parse::<u16>() {
        Ok(_) if is_host => Ok(text.to_owned()),
        _ => Err(form()),
    }
}

/// Splits a valid address into host and port.
fn split(address: &str) -> (&str, u16) {
    let (host, port) = address.rsplit_once(':').unwrap_or((address, "0"));
    (host, port.parse().unwrap_or(0))
}

//! Parses clock specifications and reports the position of an error.

use super::ClusterSpec;
use super::{ClockChange, ClockSpec, ClockSpecs, MastersSpec, SimulatedSpec, SpecError};
use crate::cluster::PROVIDER;
use crate::duration::{UNITS, parse_nanoseconds};
use crate::providers::LOCAL_EPSILON_US;
use std::ops::RangeInclusive;

/// The maximum offset or bound: one day, in microseconds. Larger values are assumed to be typos.
const DAY_US: i64 = 86_400_000_000;
/// The maximum drift rate, in microseconds per second.
const PPM_MAX: i64 = 500_000;

/// The possible intervals between two checks of a simulated clock.
const CHECK_MS: RangeInclusive<u64> = 1..=60_000;

const US: u64 = 1_000;
const MS: u64 = 1_000_000;
const S: u64 = 1_000_000_000;

/// Parses the values of all `--clock` flags.
pub fn specs<'t>(texts: impl Iterator<Item = &'t str>) -> Result<ClockSpecs, SpecError> {
    let mut specs = ClockSpecs::default();
    let mut all = None;
    for text in texts {
        let name_end = text.find('=').filter(|at| !text[..*at].contains(':'));
        let Some(name_end) = name_end else {
            set(&mut all, spec(text, 0)?, text, "all nodes")?;
            continue;
        };
        let name = &text[..name_end];
        let parsed = spec(text, name_end + 1)?;
        let number = name.strip_prefix('n').and_then(|digits| digits.parse().ok());
        match (name, number) {
            ("client", _) => set(&mut specs.client, parsed, text, "the clients")?,
            (_, Some(node)) if node > 0 => {
                let mut before = specs.nodes.remove(&node);
                set(&mut before, parsed, text, name)?;
                specs.nodes.extend(before.map(|spec| (node, spec)));
            }
            _ => {
                let message = format!("`{name}` is neither a node nor `client`");
                return Err(error(message, text, 0, Some("n1, n2, n3, or client".into())));
            }
        }
    }
    specs.all = all.unwrap_or_default();
    Ok(specs)
}

fn set(
    index: &mut Option<ClockSpec>,
    spec: ClockSpec,
    text: &str,
    whose: &str,
) -> Result<(), SpecError> {
    match index.replace(spec) {
        None => Ok(()),
        Some(_) => Err(error(format!("the clock of {whose} is given twice"), text, 0, None)),
    }
}

/// Parses the clock that starts at byte `start` of `text`.
pub fn spec(text: &str, start: usize) -> Result<ClockSpec, SpecError> {
    let provider_end = text[start..].find(':').map_or(text.len(), |at| start + at);
    let provider = &text[start..provider_end];
    let settings_at = (provider_end + 1).min(text.len());
    let settings = |keys| Settings::new(text, settings_at, ',', keys);
    match provider {
        "local" => {
            let mut settings = settings(&["epsilon"])?;
            let epsilon_us = settings.size("epsilon", US)?.unwrap_or(LOCAL_EPSILON_US);
            Ok(ClockSpec::Local { epsilon_us })
        }
        "simulated" => simulated(settings(&[
            "offset", "drift", "epsilon", "lie", "hasty", "evict", "applied", "check",
        ])?)
        .map(ClockSpec::Simulated),
        "masters" => {
            let settings = settings(&["poll", "drift", "key-file", "evict", "span"])?;
            masters(settings, text, settings_at).map(ClockSpec::Masters)
        }
        "system" => {
            settings(&[])?;
            Ok(ClockSpec::System)
        }
        "clockbound" => {
            let mut settings = settings(&["path"])?;
            Ok(ClockSpec::ClockBound { path: settings.text("path")? })
        }
        PROVIDER => {
            let hint = "leave --clock out; a client then takes the time from the servers";
            Err(error(
                "only `meridian server` can have the clock `cluster`".into(),
                text,
                start,
                Some(hint.into()),
            ))
        }
        _ => {
            let near = nearest(provider, &ClockSpec::PROVIDERS).map(|near| format!("`{near}`; "));
            let all = ClockSpec::PROVIDERS.join(", ");
            let hint = format!(
                "{}the providers are {all}; a server can also have cluster",
                near.unwrap_or_default()
            );
            Err(error(format!("unknown clock `{provider}`"), text, start, Some(hint)))
        }
    }
}

pub fn cluster(text: &str) -> Result<Option<ClusterSpec>, SpecError> {
    /// The year 2100.
    const AFTER_US_MAX: i64 = 4_102_444_800_000_000;
    if text.split(':').next() != Some(PROVIDER) {
        return Ok(None);
    }
    let mut settings =
        Settings::new(text, text.len().min(PROVIDER.len() + 1), ',', &["after", "offset"])?;
    let after_us = settings.number("after", 0..=AFTER_US_MAX)?.unwrap_or(0);
    Ok(Some(ClusterSpec {
        after: crate::Timestamp::from_micros(after_us.unsigned_abs()),
        offset_us: settings.offset("offset")?,
    }))
}

fn simulated(mut settings: Settings<'_>) -> Result<SimulatedSpec, SpecError> {
    let usual = SimulatedSpec::default();
    Ok(SimulatedSpec {
        offset_us: settings.offset("offset")?.unwrap_or(usual.offset_us),
        drift_ppm: settings.number("drift", -PPM_MAX..=PPM_MAX)?.unwrap_or(usual.drift_ppm),
        epsilon_us: settings.size("epsilon", US)?.unwrap_or(usual.epsilon_us),
        lie_us: settings.size("lie", US)?.unwrap_or(usual.lie_us),
        hasty: settings.switch("hasty")?.unwrap_or(usual.hasty),
        evict: settings.switch("evict")?.unwrap_or(usual.evict),
        applied_ppm: settings.applied("applied")?.unwrap_or(usual.applied_ppm),
        check_ms: settings.within("check", MS, CHECK_MS)?.unwrap_or(usual.check_ms),
    })
}

fn masters(mut settings: Settings<'_>, text: &str, start: usize) -> Result<MastersSpec, SpecError> {
    let mut spec = MastersSpec::new(Vec::new());
    for (at, address) in std::mem::take(&mut settings.bare) {
        let port = address.rsplit_once(':').filter(|(host, _)| !host.is_empty());
        if port.and_then(|(_, port)| port.parse::<u16>().ok()).is_none_or(|port| port == 0) {
            let message = format!("invalid address `{address}` of a time master");
            return Err(error(
                message,
                text,
                at,
                Some("HOST:PORT, for example 127.0.0.1:7123".into()),
            ));
        }
        if spec.addresses.iter().any(|other| other == address) {
            return Err(error(format!("`{address}` is named twice"), text, at, None));
        }
        spec.addresses.push(address.to_owned());
    }
    if spec.addresses.is_empty() {
        let hint = "masters:HOST:PORT,HOST:PORT,HOST:PORT; three, so that one may lie";
        return Err(error("no time master is given".into(), text, start, Some(hint.into())));
    }
    let poll_ms = settings.scaled("poll", S, MS, 100..=3_600_000)?;
    spec.poll_ms = poll_ms.unwrap_or(spec.poll_ms);
    spec.drift_ppm = settings.applied("drift")?.unwrap_or(spec.drift_ppm);
    spec.key_file = settings.text("key-file")?;
    spec.evict = settings.switch("evict")?.unwrap_or(spec.evict);
    spec.spans = settings.switch("span")?.unwrap_or(spec.spans);
    Ok(spec)
}

/// The settings of a running simulated clock.
const CHANGES: [&str; 9] =
    ["honest", "offset", "drift", "epsilon", "lie", "hasty", "evict", "applied", "check"];

/// Parses a change to a simulated clock, written as a space-separated list of settings.
pub fn change(text: &str) -> Result<ClockChange, SpecError> {
    let mut settings = Settings::new(text, 0, ' ', &CHANGES)?;
    let change = ClockChange {
        honest: settings.switch("honest")?.unwrap_or(false),
        offset_us: settings.offset("offset")?,
        drift_ppm: settings.number("drift", -PPM_MAX..=PPM_MAX)?,
        epsilon_us: settings.size("epsilon", US)?,
        lie_us: settings.size("lie", US)?,
        hasty: settings.switch("hasty")?,
        evict: settings.switch("evict")?,
        applied_ppm: settings.applied("applied")?,
        check_ms: settings.within("check", MS, CHECK_MS)?,
    };
    if change == ClockChange::default() {
        let hint = "drift=2000 offset=-3ms epsilon=5ms lie=2ms hasty=on, or honest";
        return Err(error("the change is empty".into(), text, 0, Some(hint.into())));
    }
    Ok(change)
}

/// The `key=value` settings parsed from a string.
struct Settings<'t> {
    text: &'t str,
    /// Each setting's key and value, and the value's byte offset.
    found: Vec<(&'t str, &'t str, usize)>,
    /// The addresses of time masters, each with its byte offset.
    bare: Vec<(usize, &'t str)>,
}

/// Keys that may be written without a value, which means `=on`.
const SWITCHES: [&str; 2] = ["hasty", "honest"];

impl<'t> Settings<'t> {
    fn new(
        text: &'t str,
        start: usize,
        separator: char,
        keys: &[&str],
    ) -> Result<Settings<'t>, SpecError> {
        let mut settings = Settings { text, found: Vec::new(), bare: Vec::new() };
        let mut at = start;
        let takes_addresses = keys.contains(&"poll");
        for word in text[start..].split(separator) {
            let (word_at, key, value) = match word.split_once('=') {
                Some((key, value)) => (at, key, value),
                None => (at, word, ""),
            };
            at += word.len() + separator.len_utf8();
            if word.is_empty() && (separator == ' ' || text.len() == start) {
                continue;
            }
            let is_switch = !word.contains('=') && SWITCHES.contains(&key);
            if !word.contains('=') && takes_addresses {
                settings.bare.push((word_at, word));
                continue;
            }
            if !keys.contains(&key) {
                let message = format!("unknown setting `{key}`");
                let near = nearest(key, keys).map(|near| format!("did you mean `{near}`?"));
                let all = || match keys {
                    [] => "this clock has no settings".to_owned(),
                    _ => format!("the settings are {}", keys.join(", ")),
                };
                return Err(error(message, text, word_at, Some(near.unwrap_or_else(all))));
            }
            if settings.found.iter().any(|(other, ..)| *other == key) {
                return Err(error(format!("`{key}` is given twice"), text, word_at, None));
            }
            if !word.contains('=') && !is_switch {
                let hint = Some(format!("{key}=…"));
                return Err(error(format!("`{key}` has no value"), text, word_at, hint));
            }
            let value = if is_switch { "on" } else { value };
            settings.found.push((key, value, word_at + key.len() + 1));
        }
        Ok(settings)
    }

    fn take(&mut self, key: &str) -> Option<(&'t str, usize)> {
        let found = self.found.iter().find(|(other, ..)| *other == key);
        found.map(|(_, value, at)| (*value, *at))
    }

    fn wrong(&self, key: &str, value: &str, at: usize, hint: String) -> SpecError {
        error(format!("invalid value `{value}` of `{key}`"), self.text, at, Some(hint))
    }

    fn text(&mut self, key: &str) -> Result<Option<String>, SpecError> {
        match self.take(key) {
            Some(("", at)) => Err(self.wrong(key, "", at, "a path".into())),
            value => Ok(value.map(|(value, _)| value.to_owned())),
        }
    }

    fn switch(&mut self, key: &str) -> Result<Option<bool>, SpecError> {
        match self.take(key) {
            None => Ok(None),
            Some(("on", _)) => Ok(Some(true)),
            Some(("off", _)) => Ok(Some(false)),
            Some((value, at)) => Err(self.wrong(key, value, at, "on or off".into())),
        }
    }

    fn number(&mut self, key: &str, range: RangeInclusive<i64>) -> Result<Option<i64>, SpecError> {
        let Some((value, at)) = self.take(key) else { return Ok(None) };
        let parsed = value.parse::<i64>().ok().filter(|number| range.contains(number));
        let unit = if key == "after" { "µs since 1970" } else { "µs/s" };
        let hint =
            || format!("a whole number from {} to {}, in {unit}", range.start(), range.end());
        parsed.map(Some).ok_or_else(|| self.wrong(key, value, at, hint()))
    }

    fn applied(&mut self, key: &str) -> Result<Option<u32>, SpecError> {
        let number = self.number(key, 0..=PPM_MAX)?;
        Ok(number.and_then(|ppm| u32::try_from(ppm).ok()))
    }

    /// Reads the setting `key`: a signed duration, returned in microseconds.
    fn offset(&mut self, key: &str) -> Result<Option<i64>, SpecError> {
        let Some((value, at)) = self.take(key) else { return Ok(None) };
        let (sign, digits) = match value.strip_prefix('-') {
            Some(digits) => (-1, digits),
            None => (1, value),
        };
        let parsed = time(digits, US, US).and_then(|us| i64::try_from(us).ok());
        let hint =
            "microseconds, or a number with a unit, for example -3ms; at most a day".to_owned();
        let parsed = parsed.filter(|us| *us <= DAY_US).map(|us| sign * us);
        parsed.map(Some).ok_or_else(|| self.wrong(key, value, at, hint))
    }

    /// Reads the setting `key`: a duration of up to one day, returned in `unit`.
    fn size(&mut self, key: &str, unit: u64) -> Result<Option<u64>, SpecError> {
        self.within(key, unit, 0..=DAY_US.unsigned_abs() * US / unit)
    }

    fn within(
        &mut self,
        key: &str,
        unit: u64,
        range: RangeInclusive<u64>,
    ) -> Result<Option<u64>, SpecError> {
        self.scaled(key, unit, unit, range)
    }

    /// Reads the setting `key` as a duration within `range`, and returns it in `unit`. A bare
    /// number is interpreted in units of `plain` nanoseconds.
    fn scaled(
        &mut self,
        key: &str,
        plain: u64,
        unit: u64,
        range: RangeInclusive<u64>,
    ) -> Result<Option<u64>, SpecError> {
        let Some((value, at)) = self.take(key) else { return Ok(None) };
        let name = |ns| UNITS.iter().find(|(_, of)| *of == ns).map_or("", |(name, _)| *name);
        let hint = || {
            let low = range.start();
            let high = range.end();
            let unit = name(unit);
            let plain = name(plain);
            format!("a time from {low}{unit} to {high}{unit}; a plain number is in {plain}")
        };
        let parsed = time(value, plain, unit).filter(|time| range.contains(time));
        parsed.map(Some).ok_or_else(|| self.wrong(key, value, at, hint()))
    }
}

/// Parses a duration into nanoseconds. A plain number is in seconds.
pub fn nanoseconds(text: &str) -> Option<u64> {
    time(text, S, 1)
}

/// Parses a duration such as `30s`, `1.5ms` or `7`, and returns it in whole units of `unit`
/// nanoseconds. A bare number such as `7` is interpreted in units of `plain` nanoseconds.
fn time(text: &str, plain: u64, unit: u64) -> Option<u64> {
    let ns = parse_nanoseconds(text, Some(plain)).filter(|ns| ns.is_multiple_of(unit.into()))?;
    u64::try_from(ns / u128::from(unit)).ok()
}

/// Creates an error at byte offset `at` in `text`.
fn error(message: String, text: &str, at: usize, hint: Option<String>) -> SpecError {
    let at = text.get(..at).map_or(0, |before| before.chars().count());
    SpecError { message, text: text.to_owned(), at, hint }
}

/// Returns the name that is most similar to `written`, if one is similar enough.
fn nearest<'a>(written: &str, names: &[&'a str]) -> Option<&'a str> {
    let limit = 1 + written.chars().count() / 4;
    let near = names.iter().map(|name| (strsim::levenshtein(written, name), *name));
    near.filter(|(distance, _)| *distance <= limit).min().map(|(_, name)| name)
}

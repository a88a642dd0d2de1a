//! The names of time zones.

use crate::functions::time::offsets::Clocks;
use tables::Error;

/// Abbreviations, with the minutes that each is ahead of UTC.
const ABBREVIATIONS: [(&str, i32); 38] = [
    ("z", 0),
    ("zulu", 0),
    ("ut", 0),
    ("utc", 0),
    ("gmt", 0),
    ("wet", 0),
    ("west", 60),
    ("bst", 60),
    ("cet", 60),
    ("met", 60),
    ("cest", 120),
    ("mest", 120),
    ("eet", 120),
    ("sast", 120),
    ("eest", 180),
    ("msk", 180),
    ("hkt", 480),
    ("awst", 480),
    ("jst", 540),
    ("kst", 540),
    ("acst", 570),
    ("aest", 600),
    ("aedt", 660),
    ("nzst", 720),
    ("nzdt", 780),
    ("adt", -180),
    ("ast", -240),
    ("edt", -240),
    ("est", -300),
    ("cdt", -300),
    ("cst", -360),
    ("mdt", -360),
    ("mst", -420),
    ("pdt", -420),
    ("pst", -480),
    ("akdt", -480),
    ("akst", -540),
    ("hst", -600),
];

pub(super) fn abbreviated(name: &str) -> Option<Clocks> {
    let found = ABBREVIATIONS.iter().find(|(known, _)| known.eq_ignore_ascii_case(name));
    found.map(|(_, minutes)| Clocks::Fixed(minutes * 60))
}

/// Finds a name of the IANA database in any letter case, or reads a zone of POSIX such as `GMT-2`
/// or `<+03>-3`. The offset of the latter counts westwards.
pub(crate) fn find(name: &str) -> Option<Clocks> {
    let named = || {
        chrono_tz::TZ_VARIANTS.iter().copied().find(|zone| zone.name().eq_ignore_ascii_case(name))
    };
    if let Some(zone) = name.parse().ok().or_else(named) {
        return Some(Clocks::Named(zone));
    }
    let label = name.strip_prefix('<').and_then(|rest| rest.split_once('>'));
    let offset = label
        .map_or(name.trim_start_matches(|char: char| char.is_ascii_alphabetic()), |(_, offset)| {
            offset
        });
    seconds(offset, 167).map(|seconds| Clocks::Fixed(-seconds))
}

/// Reads `[+-]h[:m[:s]]`.
pub(super) fn seconds(offset: &str, hours_max: u8) -> Option<i32> {
    let digits = offset.strip_prefix(['+', '-']).unwrap_or(offset);
    let mut parts = digits.split(':');
    let mut seconds = 0;
    for (unit, most) in [(3_600, hours_max), (60, 59), (1, 59)] {
        let part = parts.next().unwrap_or("0");
        let number =
            part.parse::<u8>().ok().filter(|number| *number <= most && !part.starts_with('+'))?;
        seconds += unit * i32::from(number);
    }
    parts.next().is_none().then_some(if offset.starts_with('-') { -seconds } else { seconds })
}

pub(super) fn unknown(name: &str) -> Error {
    crate::postgres::invalid_parameter(format!("time zone \"{name}\" not recognized"))
}

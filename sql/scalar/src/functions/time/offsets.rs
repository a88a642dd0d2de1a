//! UTC offsets of time zones, for all years up to 9999.
//!
//! The zone tables end in 2099. Daylight saving rules name a weekday, such as the second Sunday in
//! March. A later date therefore has the same offset as in an earlier year in which that date falls
//! on the same weekday.

use super::{DAY_MICROS, MICROS_MAX, MICROS_MIN, in_range, outside, utc};
use crate::{Timestamp, Zone};
use chrono::{DateTime, Datelike, FixedOffset, NaiveDateTime, Offset, TimeDelta, TimeZone};
use std::ops::RangeInclusive;
use tables::Result;

/// The last years in the zone tables. Within them, each date falls on every weekday. Earlier years
/// are unsuitable, because some zones have one-off changes until 2087.
const LAST_YEARS: RangeInclusive<i32> = 2088..=2099;

/// How the clocks of a time zone differ from UTC.
#[derive(Clone, Copy, Debug)]
pub enum Clocks {
    /// By the rules of the time zone database.
    Named(chrono_tz::Tz),
    /// Always by this number of seconds. In GoogleSQL it is less than a day.
    Fixed(i32),
}

impl Clocks {
    pub(crate) const UTC: Clocks = Clocks::Fixed(0);

    /// The clocks of a default time zone.
    pub(crate) fn of(zone: Option<&Zone>) -> Clocks {
        zone.map_or(Clocks::UTC, |zone| zone.clocks)
    }

    /// Looks up a name, or reads an offset of the form `+09`, `+0930` or `+09:30`.
    pub fn find(name: &str) -> Option<Clocks> {
        let (sign, digits) = match *name.as_bytes() {
            [sign @ (b'+' | b'-'), a, b] => (sign, [a, b, b'0', b'0']),
            [sign @ (b'+' | b'-'), a, b, c, d] | [sign @ (b'+' | b'-'), a, b, b':', c, d] => {
                (sign, [a, b, c, d])
            }
            _ => return name.parse().ok().map(Clocks::Named),
        };
        let digit = |index: usize| char::from(digits[index]).to_digit(10).map(u32::cast_signed);
        let seconds = (digit(0)? * 10 + digit(1)?) * 3_600 + (digit(2)? * 10 + digit(3)?) * 60;
        (seconds < 86_400).then_some(Clocks::Fixed(if sign == b'-' { -seconds } else { seconds }))
    }

    /// Returns the offset at a UTC time, in seconds.
    pub(crate) fn at_utc(self, utc: NaiveDateTime) -> i32 {
        match self {
            Clocks::Fixed(seconds) => seconds,
            Clocks::Named(zone) => {
                zone.offset_from_utc_datetime(&within_tables(utc)).fix().local_minus_utc()
            }
        }
    }

    /// Returns the offset at a local time, in seconds. If a clock change skips or repeats that time,
    /// returns the offset before the change.
    pub(crate) fn at_local(self, shown: NaiveDateTime) -> i32 {
        let Clocks::Named(zone) = self else { return self.at_utc(shown) };
        let shown = within_tables(shown);
        match zone.offset_from_local_datetime(&shown).earliest() {
            Some(offset) => offset.fix().local_minus_utc(),
            None => self.at_utc(shown - TimeDelta::days(1)),
        }
    }

    /// Converts a timestamp to the local time.
    pub fn local(self, micros: i64) -> Result<NaiveDateTime> {
        let utc = utc(micros)?;
        let offset = TimeDelta::seconds(self.at_utc(utc).into());
        utc.checked_add_signed(offset).ok_or_else(|| outside("TIMESTAMP"))
    }

    /// Converts a timestamp to the time that its text shows. Before standard time zones, an offset
    /// could include seconds. GoogleSQL drops them.
    pub(crate) fn shown(self, at: Timestamp) -> Result<DateTime<FixedOffset>> {
        let utc = utc(at.micros)? + TimeDelta::nanoseconds(at.nanos.into());
        let offset = FixedOffset::east_opt(self.at_utc(utc) / 60 * 60);
        Ok(offset.ok_or_else(|| outside("TIMESTAMP"))?.from_utc_datetime(&utc))
    }

    /// Converts a local time, in microseconds since 1970, to a timestamp.
    pub(crate) fn timestamp(self, local: i64) -> Result<i64> {
        if !(MICROS_MIN - DAY_MICROS..=MICROS_MAX + DAY_MICROS).contains(&local) {
            return Err(outside("TIMESTAMP"));
        }
        in_range(local - i64::from(self.at_local(utc(local)?)) * 1_000_000)
    }
}

/// Moves a time after 2099 to the same date, weekday and time of day in one of [`LAST_YEARS`].
fn within_tables(at: NaiveDateTime) -> NaiveDateTime {
    if at.year() <= *LAST_YEARS.end() {
        return at;
    }
    // Too few of those years have a leap day. No zone changes its offset on that day, so the
    // previous day can stand in for it.
    let at = if (at.month(), at.day()) == (2, 29) { at - TimeDelta::days(1) } else { at };
    let mut earlier = LAST_YEARS.rev().filter_map(|year| at.with_year(year));
    earlier.find(|then| then.weekday() == at.weekday()).expect("a date falls on every weekday")
}

#[cfg(test)]
mod tests {
    use super::*;
    use chrono::{NaiveDate, NaiveTime};

    #[test]
    fn every_later_date_has_a_counterpart_in_the_tables() {
        let first = NaiveDate::from_ymd_opt(2100, 1, 1).expect("a date");
        // Every possible calendar occurs within these years.
        for date in first.iter_days().take_while(|date| date.year() < 2140) {
            let found = within_tables(date.and_time(NaiveTime::MIN));
            assert!(LAST_YEARS.contains(&found.year()) && found.month() == date.month(), "{date}");
        }
    }
}

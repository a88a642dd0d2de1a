//! Lengths of time.

mod text;
mod words;

use crate::{Code, Error, Result};

const SECOND: i128 = 1_000_000_000;
const MINUTE: i128 = 60 * SECOND;
const HOUR: i128 = 60 * MINUTE;
const DAY: i128 = 24 * HOUR;

/// The days of a month, where two intervals are compared or a month is divided.
const MONTH_DAYS: i128 = 30;

/// The most months, days and nanoseconds. Each is enough for 10,000 years.
const FIELDS_MAX: [i128; 3] = [120_000, 3_660_000, 3_660_000 * DAY];

/// A length of time. Months, days and the rest are kept apart, because their lengths vary.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct Interval {
    /// The months.
    pub months: i32,
    /// The days.
    pub days: i32,
    /// The rest. An `i128` of nanoseconds would make every value larger.
    seconds: i64,
    fraction: i32,
}

impl Interval {
    /// The inverse of [`fields`](Self::fields).
    pub fn new(fields: [i128; 3]) -> Result<Interval> {
        if fields.iter().zip(FIELDS_MAX).any(|(field, most)| !(-most..=most).contains(field)) {
            return Err(Error::new(Code::OutOfRange, "the interval is too long"));
        }
        let [months, days, nanos] = fields;
        Ok(Interval {
            months: months as i32,
            days: days as i32,
            seconds: (nanos / SECOND) as i64,
            fraction: (nanos % SECOND) as i32,
        })
    }

    /// Creates an interval in the range of PostgreSQL, which is wider than that of GoogleSQL.
    pub fn exact(months: i32, days: i32, micros: i64) -> Interval {
        let (seconds, fraction) = (micros / 1_000_000, (micros % 1_000_000) as i32 * 1_000);
        Interval { months, days, seconds, fraction }
    }

    /// The time besides months and days, in microseconds.
    pub fn micros(self) -> i64 {
        (self.nanos() / 1_000) as i64
    }

    /// The stored form: months, days, seconds and nanoseconds, each little endian.
    pub fn encode(self) -> [u8; 20] {
        let mut bytes = [0; 20];
        bytes[..4].copy_from_slice(&self.months.to_le_bytes());
        bytes[4..8].copy_from_slice(&self.days.to_le_bytes());
        bytes[8..16].copy_from_slice(&self.seconds.to_le_bytes());
        bytes[16..].copy_from_slice(&self.fraction.to_le_bytes());
        bytes
    }

    /// The inverse of [`encode`](Self::encode).
    pub fn decode(bytes: &[u8]) -> Option<Interval> {
        let int = |at: usize| Some(i32::from_le_bytes(*bytes.get(at..)?.first_chunk()?));
        let seconds = i64::from_le_bytes(*bytes.get(8..)?.first_chunk()?);
        Some(Interval { months: int(0)?, days: int(4)?, seconds, fraction: int(16)? })
    }

    /// An interval with this [`length`](Self::length).
    pub(crate) fn of_length(nanos: i128) -> Option<Interval> {
        let months = (nanos / (MONTH_DAYS * DAY)).clamp(i32::MIN.into(), i32::MAX.into());
        let rest = nanos - months * MONTH_DAYS * DAY;
        let days = (rest / DAY).clamp(i32::MIN.into(), i32::MAX.into());
        let micros = i64::try_from((rest - days * DAY) / 1_000).ok()?;
        Some(Interval::exact(months as i32, days as i32, micros))
    }

    /// The months, the days and the nanoseconds. Each has its own sign.
    pub fn fields(self) -> [i128; 3] {
        [self.months.into(), self.days.into(), self.nanos()]
    }

    /// The hours and all smaller units, in nanoseconds.
    pub fn nanos(self) -> i128 {
        i128::from(self.seconds) * SECOND + i128::from(self.fraction)
    }

    /// The length in nanoseconds, with 30 days to a month.
    pub fn length(self) -> i128 {
        let [months, days, nanos] = self.fields();
        (months * MONTH_DAYS + days) * DAY + nanos
    }

    /// The sum.
    pub fn plus(self, other: Interval) -> Result<Interval> {
        Interval::new([0, 1, 2].map(|index| self.fields()[index] + other.fields()[index]))
    }

    /// The multiple.
    pub fn times(self, factor: i64) -> Result<Interval> {
        Interval::new(self.fields().map(|field| field.saturating_mul(factor.into())))
    }

    /// Divides [`fields`](Self::fields), or a sum of them. The remainder of each goes to the next.
    pub fn quotient([months, days, nanos]: [i128; 3], divisor: i64) -> Result<Interval> {
        if divisor == 0 {
            return Err(Error::new(Code::OutOfRange, "division by zero"));
        }
        let divisor = i128::from(divisor);
        let days = days + months % divisor * MONTH_DAYS;
        let nanos = nanos + days % divisor * DAY;
        Interval::new([months / divisor, days / divisor, nanos / divisor])
    }

    /// Turns each 30 days into a month.
    pub fn with_whole_months(self) -> Result<Interval> {
        let [months, days, nanos] = self.fields();
        let days = months * MONTH_DAYS + days;
        Interval::new([days / MONTH_DAYS, days % MONTH_DAYS, nanos])
    }

    /// Turns each 24 hours into a day.
    pub fn with_whole_days(self) -> Result<Interval> {
        let [months, days, nanos] = self.fields();
        let nanos = days * DAY + nanos;
        Interval::new([months, nanos / DAY, nanos % DAY])
    }

    /// Has whole months and whole days, and one sign for all fields.
    pub fn justified(self) -> Result<Interval> {
        let days = self.length() / DAY;
        Interval::new([days / MONTH_DAYS, days % MONTH_DAYS, self.length() % DAY])
    }
}

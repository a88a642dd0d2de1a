//! Experiment parameters, and their values for a run.

use truetime::{parse_nanoseconds, unit_nanoseconds};

/// An experiment parameter. These invariants are asserted when a [`Setup`] is created:
///
/// 1. `min ≤ default ≤ max`, all finite;
/// 2. if [`whole`](Parameter::whole) is set, all three are non-negative integers;
/// 3. its name is unique within an experiment.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Parameter {
    /// The name on the command line: words joined by `_`, without a unit.
    pub name: &'static str,
    /// The unit (`ms`, `µs/s`, `s`), or empty for a plain number.
    pub unit: &'static str,
    /// The default value.
    pub default: f64,
    /// The smallest useful value.
    pub min: f64,
    /// The largest useful value, or the largest one that keeps the run time acceptable.
    pub max: f64,
    /// Whether the parameter is a count, and so takes only whole numbers.
    pub whole: bool,
    /// A short description.
    pub what: &'static str,
}

impl Parameter {
    /// Creates a parameter that may have fractional values, such as a duration.
    pub const fn measure(
        name: &'static str,
        unit: &'static str,
        default: f64,
        (min, max): (f64, f64),
        what: &'static str,
    ) -> Parameter {
        Parameter { name, unit, default, min, max, whole: false, what }
    }

    /// Creates a parameter that is a count.
    pub const fn count(
        name: &'static str,
        unit: &'static str,
        default: u32,
        (min, max): (u32, u32),
        what: &'static str,
    ) -> Parameter {
        let default = default as f64;
        let min = min as f64;
        let max = max as f64;
        Parameter { name, unit, default, min, max, whole: true, what }
    }

    fn check(&self) {
        let Parameter { name, default, min, max, whole, .. } = *self;
        let finite = [default, min, max].iter().all(|value| value.is_finite());
        assert!(finite && min <= default && default <= max, "{name} breaks its own range");
        let counts = [default, min, max].iter().all(|value| value.fract() == 0.0 && *value >= 0.0);
        assert!(!whole || counts, "{name} counts in fractions");
    }
}

/// The input to a run: a seed and a value for each parameter.
#[derive(Clone, Debug, PartialEq)]
pub struct Setup {
    seed: u64,
    /// The values, in the same order as the experiment's parameters.
    values: Vec<(Parameter, f64)>,
}

/// An invalid parameter setting.
#[derive(Clone, Debug, PartialEq, thiserror::Error)]
pub enum SetupError {
    /// The experiment does not have this parameter.
    #[error("unknown parameter '{key}'{}; the parameters are: {}", did_you_mean(nearest), known.join(", "))]
    Unknown {
        /// The name that was given.
        key: String,
        /// The most similar parameter name, if any is close enough.
        nearest: Option<&'static str>,
        /// The names of all parameters.
        known: Vec<&'static str>,
    },
    /// The experiment has no parameters.
    #[error("'{key}' cannot be set: this experiment has no parameters")]
    NoParameters {
        /// The name that was given.
        key: String,
    },
    /// The string is not a number, or not a whole number where one is required.
    #[error("{name}={text}: expected {}, like {name}={example}",
            if *whole { "a whole number" } else { "a number" })]
    NotANumber {
        /// The parameter.
        name: &'static str,
        /// The string that was given.
        text: String,
        /// Whether the value must be whole.
        whole: bool,
        /// An example of a valid value.
        example: f64,
    },
    /// The number is out of range.
    #[error("{name}={text}: out of range, which is {}", range(*min, *max, unit))]
    OutOfRange {
        /// The parameter.
        name: &'static str,
        /// The string that was given.
        text: String,
        /// The smallest valid value.
        min: f64,
        /// The largest valid value.
        max: f64,
        /// The unit of the values.
        unit: &'static str,
    },
    /// A parameter was given more than once.
    #[error("{name} is set twice")]
    Twice {
        /// The parameter.
        name: &'static str,
    },
}

impl Setup {
    /// Creates a setup from the defaults in `parameters` and the name-value pairs in `overrides`.
    /// Numbers may contain `_` between digits. A value may have a unit: `2min`, `50ppm`.
    ///
    /// # Errors
    /// Fails on an unknown name, an invalid number, an out-of-range value, or a parameter that is
    /// set twice.
    ///
    /// # Panics
    /// If the parameters violate their invariants.
    pub fn new(
        parameters: &[Parameter],
        seed: u64,
        overrides: &[(String, String)],
    ) -> Result<Setup, SetupError> {
        let mut values: Vec<(Parameter, f64)> = Vec::with_capacity(parameters.len());
        for parameter in parameters {
            parameter.check();
            let is_new = values.iter().all(|(known, _)| known.name != parameter.name);
            assert!(is_new, "{} occurs twice", parameter.name);
            values.push((*parameter, parameter.default));
        }
        let mut chosen: Vec<&'static str> = Vec::new();
        for (key, text) in overrides {
            let found = values.iter_mut().find(|(parameter, _)| parameter.name == key);
            let Some((parameter, value)) = found else {
                return Err(unknown(key, parameters));
            };
            if chosen.contains(&parameter.name) {
                return Err(SetupError::Twice { name: parameter.name });
            }
            chosen.push(parameter.name);
            *value = parse(parameter, text)?;
        }
        Ok(Setup { seed, values })
    }

    /// The seed for all random choices.
    pub fn seed(&self) -> u64 {
        self.seed
    }

    /// The value of a parameter, in its unit.
    ///
    /// # Panics
    /// If the experiment has no such parameter.
    pub fn get(&self, name: &str) -> f64 {
        self.find(name).1
    }

    /// The value of a count parameter.
    ///
    /// # Panics
    /// If the experiment has no such parameter, or it is not a count.
    pub fn count(&self, name: &str) -> u64 {
        let (parameter, value) = self.find(name);
        assert!(parameter.whole, "{name} is not a count");
        // `Setup::new` has checked that the value is a non-negative integer within range.
        value as u64
    }

    /// All parameters and their values, in the order in which the experiment lists them.
    pub fn values(&self) -> impl Iterator<Item = (&Parameter, f64)> {
        self.values.iter().map(|(parameter, value)| (parameter, *value))
    }

    fn find(&self, name: &str) -> (&Parameter, f64) {
        let found = self.values().find(|(parameter, _)| parameter.name == name);
        found.unwrap_or_else(|| panic!("the experiment has no parameter {name}"))
    }
}

fn parse(parameter: &Parameter, text: &str) -> Result<f64, SetupError> {
    let Parameter { name, unit, default, min, max, whole, .. } = *parameter;
    let number = text.trim().replace('_', "").parse::<f64>().ok();
    let number = number.or_else(|| in_unit(unit, &text.replace([' ', '_'], "")));
    let number = number.filter(|number| number.is_finite() && !(whole && number.fract() != 0.0));
    let Some(number) = number else {
        return Err(SetupError::NotANumber { name, text: text.into(), whole, example: default });
    };
    if !(min..=max).contains(&number) {
        return Err(SetupError::OutOfRange { name, text: text.into(), min, max, unit });
    }
    Ok(number)
}

/// Converts a duration such as `2min`, or a rate such as `50ppm`, to a number of `unit`.
fn in_unit(unit: &str, text: &str) -> Option<f64> {
    if unit == "µs/s" {
        return ["ppm", "us/s", unit].iter().find_map(|name| text.strip_suffix(name)?.parse().ok());
    }
    Some(parse_nanoseconds(text, None)? as f64 / unit_nanoseconds(unit)? as f64)
}

fn unknown(key: &str, parameters: &[Parameter]) -> SetupError {
    let key = key.to_string();
    if parameters.is_empty() {
        return SetupError::NoParameters { key };
    }
    let known: Vec<&'static str> = parameters.iter().map(|parameter| parameter.name).collect();
    SetupError::Unknown { nearest: nearest(&key, &known), key, known }
}

/// The name that is most similar to `word`, if fewer than half of the letters differ.
pub fn nearest<'n>(word: &str, names: &[&'n str]) -> Option<&'n str> {
    let distances = names.iter().map(|name| (strsim::levenshtein(word, name), *name));
    let (distance, name) = distances.min_by_key(|(distance, _)| *distance)?;
    (2 * distance < word.chars().count().max(name.chars().count())).then_some(name)
}

fn did_you_mean(nearest: &Option<&'static str>) -> String {
    nearest.map(|name| format!(" (did you mean '{name}'?)")).unwrap_or_default()
}

/// Formats a range with its unit.
pub(crate) fn range(min: f64, max: f64, unit: &str) -> String {
    let blank = if unit.is_empty() { "" } else { " " };
    format!("{min} to {max}{blank}{unit}")
}

#[cfg(test)]
mod tests {
    use super::*;

    const PARAMETERS: &[Parameter] = &[
        Parameter::measure("poll", "s", 30.0, (1.0, 600.0), "time between polls"),
        Parameter::measure("applied_drift", "µs/s", 200.0, (0.0, 10_000.0), "assumed drift"),
        Parameter::count("transactions", "", 10_000, (100, 1_000_000), "how many are run"),
    ];

    fn setup(overrides: &[(&str, &str)]) -> Result<Setup, SetupError> {
        let owned = |(key, text): &(&str, &str)| (key.to_string(), text.to_string());
        Setup::new(PARAMETERS, 7, &overrides.iter().map(owned).collect::<Vec<_>>())
    }

    #[test]
    fn defaults_and_choices() {
        let setup = setup(&[("poll", " 2.5 "), ("transactions", "20_000")]).unwrap();
        assert_eq!(setup.seed(), 7);
        assert_eq!((setup.get("poll"), setup.get("applied_drift")), (2.5, 200.0));
        assert_eq!(setup.count("transactions"), 20_000);
        let names: Vec<_> = setup.values().map(|(parameter, _)| parameter.name).collect();
        assert_eq!(names, ["poll", "applied_drift", "transactions"]);
    }

    #[test]
    fn a_unit_must_fit_its_parameter() {
        assert_eq!(setup(&[("applied_drift", "50 ppm")]).unwrap().get("applied_drift"), 50.0);
        assert_eq!(setup(&[("poll", "2m")]).unwrap().get("poll"), 120.0);
        assert_eq!(setup(&[("poll", "1500ms")]).unwrap().get("poll"), 1.5);
        assert!(matches!(setup(&[("applied_drift", "2s")]), Err(SetupError::NotANumber { .. })));
    }

    #[test]
    fn wrong_choices_are_named() {
        let says = |key, text| setup(&[(key, text)]).unwrap_err().to_string();
        let known = "the parameters are: poll, applied_drift, transactions";
        assert_eq!(
            says("pol", "1"),
            format!("unknown parameter 'pol' (did you mean 'poll'?); {known}")
        );
        assert_eq!(says("xyzzy", "1"), format!("unknown parameter 'xyzzy'; {known}"));
        assert_eq!(says("poll", "soon"), "poll=soon: expected a number, like poll=30");
        assert_eq!(
            says("transactions", "1e3.5"),
            "transactions=1e3.5: expected a whole number, like transactions=10000"
        );
        assert_eq!(
            says("transactions", "100.5"),
            "transactions=100.5: expected a whole number, like transactions=10000"
        );
        assert_eq!(says("poll", "0"), "poll=0: out of range, which is 1 to 600 s");
        assert_eq!(
            says("transactions", "1"),
            "transactions=1: out of range, which is 100 to 1000000"
        );
        for never in ["NaN", "inf", "-inf", "", "1e999"] {
            let refused = setup(&[("poll", never)]);
            assert!(matches!(refused, Err(SetupError::NotANumber { .. })), "{never}");
        }
        let twice = setup(&[("poll", "2"), ("poll", "3")]).unwrap_err();
        assert_eq!(twice.to_string(), "poll is set twice");
        let none = Setup::new(&[], 0, &[("a".into(), "1".into())]).unwrap_err();
        assert_eq!(none.to_string(), "'a' cannot be set: this experiment has no parameters");
    }

    #[test]
    fn the_nearest_name_is_found() {
        assert_eq!(nearest("kitten", &["sitting"]), Some("sitting"));
        assert_eq!(nearest("", &["abc"]), None);
        assert_eq!(nearest("comit-wait", &["sawtooth", "commit-wait"]), Some("commit-wait"));
        assert_eq!(nearest("qqqqqq", &["sawtooth", "commit-wait"]), None);
        assert_eq!(nearest("a", &[]), None);
    }

    #[test]
    #[should_panic(expected = "no parameter epsilon")]
    fn an_unknown_name_is_a_bug() {
        setup(&[]).unwrap().get("epsilon");
    }

    #[test]
    #[should_panic(expected = "poll is not a count")]
    fn a_measure_is_not_a_count() {
        setup(&[]).unwrap().count("poll");
    }

    #[test]
    #[should_panic(expected = "breaks its own range")]
    fn parameters_keep_their_range() {
        let wrong = [Parameter::measure("p", "s", 3.0, (4.0, 5.0), "wrong")];
        let _ = Setup::new(&wrong, 0, &[]);
    }
}

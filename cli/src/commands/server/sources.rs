//! The sources of settings, highest priority first: flags, environment, file, defaults.

use super::fields::{CONFIG, FIELDS, Field, Kind, PREFIX, find, suggestion};
use command::exit::Exit;
use std::collections::BTreeMap;
use std::fmt;
use std::path::{Path, PathBuf};
use toml::Spanned;
use toml::de::{DeTable, DeValue};

/// The source of a value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Source {
    /// The value comes from a flag.
    Flag,
    /// The value comes from an environment variable.
    Variable,
    /// The value comes from the configuration file.
    File {
        /// The path of the configuration file.
        path: PathBuf,
        /// The line number, starting at 1.
        line: usize,
    },
    /// The value is the default from the settings table.
    Default,
}

/// A value as text, with its source. List items are separated by commas.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SourcedValue {
    /// The value.
    pub text: String,
    /// The source of the value.
    pub by: Source,
}

impl SourcedValue {
    /// The source of the value as error messages show it: a flag, a variable, or a line of the
    /// file.
    pub fn origin(&self, field: &Field) -> String {
        match &self.by {
            Source::Flag | Source::Default => format!("--{}", field.name),
            Source::Variable => field.variable(),
            Source::File { path, line } => format!("{}:{line}: {}", path.display(), field.name),
        }
    }
}

/// Writes the source of the value: `flag`, `environment`, `default`, or the path and line of the
/// file.
impl fmt::Display for SourcedValue {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.by {
            Source::Flag => f.write_str("flag"),
            Source::Variable => f.write_str("environment"),
            Source::File { path, line } => write!(f, "{}:{line}", path.display()),
            Source::Default => f.write_str("default"),
        }
    }
}

/// Field values, keyed by name. Fields that have no value are omitted.
pub type Effective = BTreeMap<&'static str, SourcedValue>;

/// The environment variables that begin with `MERIDIAN_`.
pub type Environment = BTreeMap<String, String>;

/// Reads the environment. Empty variables count as unset.
///
/// # Errors
/// A value is not valid Unicode.
pub fn environment() -> Result<Environment, Exit> {
    let has_prefix =
        |name: &std::ffi::OsString| name.to_str().is_some_and(|name| name.starts_with(PREFIX));
    let mut environment = Environment::new();
    for (name, value) in std::env::vars_os().filter(|(name, _)| has_prefix(name)) {
        let name = name.to_string_lossy().into_owned();
        let value = value
            .into_string()
            .map_err(|value| Exit::Usage(format!("{name}: {value:?} is not Unicode")))?;
        environment.insert(name, value);
    }
    environment.retain(|_, value| !value.is_empty());
    Ok(environment)
}

/// The path of the configuration file, from the flag or the environment.
pub fn file(flag: Option<&Path>, environment: &Environment) -> Option<PathBuf> {
    let variable = environment.get(&format!("{PREFIX}{}", CONFIG.to_uppercase()));
    flag.map(Path::to_path_buf).or_else(|| variable.map(PathBuf::from))
}

/// Combines the settings from all sources.
///
/// # Errors
/// The file is invalid. The message names the line.
pub fn merge(
    flags: &BTreeMap<&'static str, String>,
    environment: &Environment,
    file: Option<(&Path, &str)>,
) -> Result<Effective, Exit> {
    let mut effective = Effective::new();
    for field in FIELDS {
        if let Some(default) = field.default {
            effective
                .insert(field.name, SourcedValue { text: default.to_owned(), by: Source::Default });
        }
    }
    if let Some((path, text)) = file {
        effective.extend(read(path, text)?);
    }
    for field in FIELDS {
        if let Some(text) = environment.get(&field.variable()) {
            effective.insert(field.name, SourcedValue { text: text.clone(), by: Source::Variable });
        }
        if let Some(text) = flags.get(field.name) {
            effective.insert(field.name, SourcedValue { text: text.clone(), by: Source::Flag });
        }
    }
    Ok(effective)
}

/// Returns warnings about unknown environment variables that resemble known variables. They are not
/// errors, because other programs may define variables that begin with `MERIDIAN_`. Kubernetes does
/// this for a service named `meridian`.
pub fn unknown_variables(environment: &Environment) -> Vec<String> {
    let known: Vec<String> = FIELDS.iter().map(Field::variable).collect();
    let names: Vec<&str> = known.iter().map(|name| &name[PREFIX.len()..]).collect();
    let config = CONFIG.to_uppercase();
    let unknown = environment.keys().filter_map(|name| name.strip_prefix(PREFIX));
    unknown
        .filter(|name| !names.contains(name) && **name != config)
        .filter_map(|name| {
            let near = lab::nearest(name, &names)?;
            Some(format!("unknown variable {PREFIX}{name}; did you mean {PREFIX}{near}?"))
        })
        .collect()
}

fn read(path: &Path, text: &str) -> Result<Effective, Exit> {
    let line_of = |at: usize| 1 + text[..at.min(text.len())].matches('\n').count();
    let fail = |at: usize, message: String| {
        Err(Exit::Usage(format!("{}:{}: {message}", path.display(), line_of(at))))
    };
    let table = match DeTable::parse(text) {
        Ok(table) => table,
        Err(error) => {
            return fail(error.span().map_or(0, |span| span.start), error.message().into());
        }
    };
    let names: Vec<&str> = FIELDS.iter().map(|field| field.name).collect();
    let mut sourced = Effective::new();
    for (key, value) in table.get_ref() {
        let at = key.span().start;
        let Some(field) = find(key.get_ref()) else {
            let hint = suggestion(key.get_ref(), &names)
                .unwrap_or_else(|| format!("the keys are {}", names.join(", ")));
            return fail(at, format!("unknown key {}\nHint: {hint}", key.get_ref()));
        };
        match written(field, value) {
            Ok(text) => {
                let by = Source::File { path: path.to_path_buf(), line: line_of(at) };
                sourced.insert(field.name, SourcedValue { text, by });
            }
            Err(hint) => {
                return fail(at, format!("{} has the wrong type\nHint: write {hint}", field.name));
            }
        }
    }
    Ok(sourced)
}

/// Returns a value from the configuration file as text. If the value has the wrong type, the error
/// includes an example of a correct value.
fn written(field: &Field, value: &Spanned<DeValue<'_>>) -> Result<String, String> {
    let name = field.name;
    match (field.kind, value.get_ref()) {
        (Kind::Text, DeValue::String(text)) => Ok(text.to_string()),
        (Kind::Text, _) => Err(format!("{name} = \"{}\"", field.placeholder)),
        (Kind::Number, DeValue::Integer(number)) => Ok(number.to_string()),
        (Kind::Number, _) => Err(format!("{name} = {}", field.default.unwrap_or("1"))),
        (Kind::Switch, DeValue::Boolean(is)) => Ok(is.to_string()),
        (Kind::Switch, _) => Err(format!("{name} = true, or {name} = false")),
        (Kind::List, DeValue::Array(items)) => {
            let text = |item: &Spanned<DeValue<'_>>| item.get_ref().as_str().map(str::to_owned);
            let texts: Option<Vec<String>> = items.iter().map(text).collect();
            texts.map(|texts| texts.join(",")).ok_or_else(|| list_form(field))
        }
        (Kind::List, DeValue::String(text)) => Ok(text.to_string()),
        (Kind::List, _) => Err(list_form(field)),
    }
}

fn list_form(field: &Field) -> String {
    let item = field.placeholder.trim_end_matches(",…");
    format!("{} = [\"{item}\", \"{item}\"]", field.name)
}

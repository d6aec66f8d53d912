//! Converts a struct of typed options to and from flags and JSON.
//!
//! Everything here is derived from the struct's `clap` and `serde` attributes, so no code lists the options.

use std::collections::BTreeSet;
use std::fmt;
use std::ops::{Deref, DerefMut};
use std::str::FromStr;

use clap::parser::ValueSource;
use clap::{Arg, ArgMatches, Args, Command, FromArgMatches};
use serde::de::{DeserializeOwned, Error as _};
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use serde_json::{Map, Value};

use super::shell::{self, SpecError};

/// A struct of options. Each field must have a default and serialize under the name of its long flag.
pub trait Options: Args + Clone + Serialize + DeserializeOwned + 'static {
    /// Returns this type's schema, which implementations create once with [`Schema::default`] and cache.
    fn schema() -> &'static Schema<Self>;

    /// Merges the occurrences of the flags that can be repeated but have one value.
    fn combine_repeated(&mut self, _matches: &ArgMatches) {}
}

/// The flags and default values of a struct of options.
pub struct Schema<T> {
    command: Command,
    defaults: T,
}

impl<T: Args + Serialize> Default for Schema<T> {
    fn default() -> Self {
        let defaults = shell::parse("").expect("every option has a default");
        let command = T::augment_args(Command::new("options"));
        debug_assert!(
            command.get_arguments().map(long).eq(fields(&defaults).keys()),
            "serialized names must match the long flags"
        );
        Schema { command, defaults }
    }
}

/// The values of a struct of options, with a record of which options are set. Dereferences to the struct.
///
/// An option is *set* if it appeared in the parsed flags or JSON, or if it differs from its default.
/// Only set options are printed, serialized, compared and overlaid.
#[derive(Clone)]
pub struct OptionSet<T> {
    values: T,
    explicit: BTreeSet<String>,
}

impl<T: Options> OptionSet<T> {
    /// Returns the options that are set, keyed by flag name, in declaration order.
    pub fn to_map(&self) -> Map<String, Value> {
        let (mut values, defaults) = (fields(&self.values), fields(&T::schema().defaults));
        values.retain(|name, value| {
            *value != defaults[name] || (self.explicit.contains(name) && !is_absent(value))
        });
        values
    }

    fn from_map(options: Map<String, Value>) -> Result<Self, SpecError> {
        let mut values = fields(&T::schema().defaults);
        let explicit = options.keys().cloned().collect();
        for (name, value) in options {
            *values.get_mut(&name).ok_or(SpecError::UnknownOption(name))? = value;
        }
        let values =
            T::deserialize(Value::Object(values)).map_err(|error| SpecError::Invalid(error.to_string()))?;
        Ok(OptionSet { values, explicit })
    }

    /// Whether the option with this flag name (without dashes) is set.
    pub fn is_set(&self, name: &str) -> bool {
        self.to_map().contains_key(name)
    }

    /// Returns these options without those that have these flag names.
    pub fn without(&self, names: &[&str]) -> Result<Self, SpecError> {
        Self::from_map(self.to_map().into_iter().filter(|(name, _)| !names.contains(&&**name)).collect())
    }

    /// Makes an option count as set even if it has its default value.
    pub(super) fn pin(&mut self, name: &str) {
        debug_assert!(fields(&self.values).contains_key(name), "unknown option {name}");
        self.explicit.insert(name.to_owned());
    }

    /// Returns these options combined with the options that are set in `overrides`. Values of repeatable
    /// options are appended, and other values are replaced.
    pub fn overlay(&self, overrides: &Self) -> Result<Self, SpecError> {
        let mut options = self.to_map();
        for (name, value) in overrides.to_map() {
            match (options.entry(name).or_insert(Value::Null), value) {
                (Value::Array(items), Value::Array(more)) => items.extend(more),
                (slot, value) => *slot = value,
            }
        }
        let command = &T::schema().command;
        let is_set = |flag: &&Arg| options.contains_key(long(flag));
        for flag in command.get_arguments().filter(is_set) {
            if let Some(other) = command.get_arg_conflicts_with(flag).into_iter().find(is_set) {
                return Err(SpecError::Conflict(long(flag).to_owned(), long(other).to_owned()));
            }
        }
        Self::from_map(options)
    }

    /// Returns the flag names of the options that `reset` changes. `reset` receives a copy of the current
    /// values, and the defaults.
    ///
    /// This lets callers select options by field, which the compiler checks, rather than by name.
    pub fn changed_by(&self, reset: impl FnOnce(&mut T, T)) -> Vec<String> {
        let mut after = self.values.clone();
        reset(&mut after, T::schema().defaults.clone());
        let after = fields(&after);
        fields(&self.values)
            .into_iter()
            .filter(|(name, value)| after[name] != *value)
            .map(|(name, _)| name)
            .collect()
    }
}

fn fields(values: &impl Serialize) -> Map<String, Value> {
    match serde_json::to_value(values) {
        Ok(Value::Object(fields)) => fields,
        other => unreachable!("options serialize as an object, not {other:?}"),
    }
}

fn long(flag: &Arg) -> &str {
    flag.get_long().expect("every option has a long flag")
}

/// Whether `value` is null, false or an empty list. Such a value is expressed by omitting its flag.
fn is_absent(value: &Value) -> bool {
    matches!(value, Value::Null | Value::Bool(false)) || value.as_array().is_some_and(Vec::is_empty)
}

/// Formats a JSON value as the argument of a flag.
pub(in crate::trial) fn text(value: &Value) -> String {
    match value {
        Value::String(text) => text.clone(),
        Value::Array(pair) => pair.iter().map(text).collect::<Vec<_>>().join("="),
        // Format floats with `Display`, because JSON would print 60 as `60.0`.
        _ => value
            .as_f64()
            .filter(|_| value.is_f64())
            .map_or_else(|| value.to_string(), |float| float.to_string()),
    }
}

/// Returns the command-line arguments that set `flag` to `value`. `name` is the spelling of the flag to use,
/// short or long.
fn arguments(flag: &Arg, name: String, value: &Value) -> Vec<String> {
    let mut values: Vec<String> = match value {
        _ if !flag.get_action().takes_values() => return vec![name],
        Value::Array(items) => items.iter().map(text).collect(),
        _ => vec![text(value)],
    };
    if let Some(delimiter) = flag.get_value_delimiter() {
        values = vec![values.join(&delimiter.to_string())];
    }
    let occurrence = |value: String| match flag.is_require_equals_set() || value.starts_with('-') {
        true => vec![format!("{name}={value}")],
        false => vec![name.clone(), value],
    };
    values.into_iter().flat_map(occurrence).collect()
}

/// Prints the options that are set as shell-quoted flags. The alternate form (`{:#}`) prefers short flags.
impl<T: Options> fmt::Display for OptionSet<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (options, mut words) = (self.to_map(), Vec::new());
        for flag in T::schema().command.get_arguments() {
            let Some(value) = options.get(long(flag)) else { continue };
            let name = match flag.get_short() {
                Some(short) if f.alternate() => format!("-{short}"),
                _ => format!("--{}", long(flag)),
            };
            words.extend(arguments(flag, name, value).iter().map(|word| shell::quoted(word)));
        }
        f.write_str(&words.join(" "))
    }
}

impl<T: Options> FromStr for OptionSet<T> {
    type Err = SpecError;

    fn from_str(flags: &str) -> Result<Self, SpecError> {
        shell::parse(flags)
    }
}

impl<T: Options> FromArgMatches for OptionSet<T> {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, clap::Error> {
        let mut options = Self::default();
        options.update_from_arg_matches(matches)?;
        Ok(options)
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        let is_passed =
            |flag: &&Arg| matches.value_source(flag.get_id().as_str()) == Some(ValueSource::CommandLine);
        let passed = T::schema().command.get_arguments().filter(is_passed);
        self.explicit.extend(passed.map(|flag| long(flag).to_owned()));
        self.values.update_from_arg_matches(matches)?;
        self.values.combine_repeated(matches);
        Ok(())
    }
}

impl<T: Options> Args for OptionSet<T> {
    fn augment_args(command: Command) -> Command {
        T::augment_args(command)
    }

    fn augment_args_for_update(command: Command) -> Command {
        T::augment_args_for_update(command)
    }
}

impl<T: Options> Serialize for OptionSet<T> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.to_map().serialize(serializer)
    }
}

impl<'de, T: Options> Deserialize<'de> for OptionSet<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        Self::from_map(Map::deserialize(deserializer)?).map_err(D::Error::custom)
    }
}

impl<T: Options> From<T> for OptionSet<T> {
    fn from(values: T) -> Self {
        OptionSet { values, explicit: BTreeSet::new() }
    }
}

impl<T: Options> Default for OptionSet<T> {
    fn default() -> Self {
        T::schema().defaults.clone().into()
    }
}

impl<T: Options> PartialEq for OptionSet<T> {
    fn eq(&self, other: &Self) -> bool {
        self.to_map() == other.to_map()
    }
}

impl<T: Options> fmt::Debug for OptionSet<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.to_map().fmt(f)
    }
}

impl<T> Deref for OptionSet<T> {
    type Target = T;

    fn deref(&self) -> &T {
        &self.values
    }
}

impl<T> DerefMut for OptionSet<T> {
    fn deref_mut(&mut self) -> &mut T {
        &mut self.values
    }
}

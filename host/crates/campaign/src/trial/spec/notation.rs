//! Serializes option values in the same text form that their command-line flags take. Use this module with
//! `#[serde(with = "notation")]`.

use std::path::PathBuf;
use std::time::Duration;

use bytesize::ByteSize;
use glomers_checker::checker::availability::Availability;
use glomers_simulator::nemesis::Faults;
use glomers_simulator::random::Probability;
use glomers_simulator::strategies::Strategies;
use serde::de::Error as _;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use serde_json::Value;

use super::units;
use crate::trial::swarm::Parts;

/// A value that can be converted to and from the argument of a command-line flag.
pub trait Notation: Sized {
    /// Returns the flag's argument as a JSON string or number. Returns null if the value is expressed by
    /// omitting the flag.
    fn write(&self) -> Value;

    /// Parses a flag's argument.
    fn read(text: &str) -> Result<Self, String>;

    /// The value that a JSON null deserializes to, or `None` if null is not allowed.
    fn absent() -> Option<Self> {
        None
    }
}

/// Serializes a value as the argument of its flag.
pub fn serialize<S: Serializer>(value: &impl Notation, serializer: S) -> Result<S::Ok, S::Error> {
    value.write().serialize(serializer)
}

/// Deserializes a value from the argument of its flag.
pub fn deserialize<'de, T: Notation, D: Deserializer<'de>>(deserializer: D) -> Result<T, D::Error> {
    let value = match Value::deserialize(deserializer)? {
        Value::Null => T::absent().ok_or_else(|| "must not be null".to_owned()),
        Value::String(text) => T::read(&text),
        Value::Number(number) => T::read(&number.to_string()),
        other => Err(format!("expected a string or a number, got {other}")),
    };
    value.map_err(D::Error::custom)
}

impl<T: Notation> Notation for Option<T> {
    fn write(&self) -> Value {
        self.as_ref().map_or(Value::Null, T::write)
    }

    fn read(text: &str) -> Result<Self, String> {
        T::read(text).map(Some)
    }

    fn absent() -> Option<Self> {
        Some(None)
    }
}

impl Notation for PathBuf {
    fn write(&self) -> Value {
        self.to_string_lossy().into()
    }

    fn read(text: &str) -> Result<Self, String> {
        Ok(text.into())
    }
}

impl Notation for Duration {
    fn write(&self) -> Value {
        humantime::format_duration(*self).to_string().replace(' ', "").into()
    }

    fn read(text: &str) -> Result<Self, String> {
        units::duration_or_zero(text)
    }
}

impl Notation for ByteSize {
    fn write(&self) -> Value {
        // The `Display` of `ByteSize` rounds, so format the size here, in the largest unit that divides it
        // exactly.
        let units = [("GiB", 1 << 30), ("MiB", 1 << 20), ("KiB", 1 << 10)];
        let (unit, size) =
            units.into_iter().find(|(_, size)| self.0.is_multiple_of(*size)).unwrap_or(("", 1));
        format!("{}{unit}", self.0 / size).into()
    }

    fn read(text: &str) -> Result<Self, String> {
        text.parse()
    }
}

impl Notation for Probability {
    fn write(&self) -> Value {
        self.get().into()
    }

    fn read(text: &str) -> Result<Self, String> {
        text.parse()
    }
}

impl Notation for Faults {
    fn write(&self) -> Value {
        (*self != Faults::default()).then(|| self.to_string()).into()
    }

    fn read(text: &str) -> Result<Self, String> {
        text.parse()
    }
}

impl Notation for Parts {
    fn write(&self) -> Value {
        self.to_string().into()
    }

    fn read(text: &str) -> Result<Self, String> {
        text.parse()
    }
}

impl Notation for Strategies {
    fn write(&self) -> Value {
        self.to_string().into()
    }

    fn read(text: &str) -> Result<Self, String> {
        text.parse()
    }
}

impl Notation for Availability {
    fn write(&self) -> Value {
        match *self {
            Availability::Total => "total".into(),
            Availability::Fraction(least) => least.into(),
        }
    }

    fn read(text: &str) -> Result<Self, String> {
        if text == "total" {
            return Ok(Availability::Total);
        }
        let fraction = text.parse().ok().filter(|fraction| (0.0..=1.0).contains(fraction));
        fraction
            .map(Availability::Fraction)
            .ok_or_else(|| "must be `total` or a number from 0 to 1".to_owned())
    }
}

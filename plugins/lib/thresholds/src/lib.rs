//! Thresholds as settings. A threshold is a size, count or age past which other code runs, such as the log
//! length that starts a compaction. Short runs never reach the defaults, so a plugin declares small values
//! for `host hunt` to try.
//!
//! A setting can only lower a threshold, because the defaults are chosen to fit the limits on memory and
//! message size. The limit on stored data, [`Capacity`], can also be raised.

#![deny(missing_docs)]

mod capacity;

use guest_sdk::{Error, ErrorCode, Node, Result, Settings};

pub use capacity::Capacity;

/// Defines a struct with one `usize` field for each threshold. A line names the field, its setting and its
/// default, and then the values that a hunt picks from. A value that is listed twice is picked twice as
/// often.
///
/// ```text
/// kept_entries: "kept-entries" = 256, hunt [DEFAULT, 1, 8];
/// ```
#[macro_export]
macro_rules! define {
    (
        $(#[$doc:meta])*
        $visibility:vis struct $name:ident {
            $($(#[$field_doc:meta])* $field:ident: $key:literal = $default:expr, hunt $values:expr;)+
        }
    ) => {
        $(#[$doc])*
        #[derive(Clone, Copy, Debug)]
        $visibility struct $name {
            $($(#[$field_doc])* $visibility $field: usize,)+
        }

        impl Default for $name {
            fn default() -> Self {
                $name { $($field: $default,)+ }
            }
        }

        impl $crate::Table for $name {
            const KEYS: &[&str] = &[$($key),+];
            const HUNTED: &[&[usize]] = &[$({ const DEFAULT: usize = $default; &$values }),+];

            fn read(settings: &guest_sdk::Settings) -> guest_sdk::Result<Self> {
                Ok($name { $($field: $crate::read_one(settings, $key, $default)?,)+ })
            }
        }
    };
}

/// A struct of thresholds, as [`define!`] makes it.
pub trait Table: Sized {
    /// The names of the settings.
    const KEYS: &[&str];
    /// For each setting in `KEYS`, the values that `host hunt` tries.
    const HUNTED: &[&[usize]];

    /// Reads the thresholds from the settings.
    fn read(settings: &Settings) -> Result<Self>;

    /// Refuses bad values, and keys that are neither thresholds nor among the `others`. Call it in
    /// `Handler::init`.
    fn check(settings: &Settings, others: &[&str]) -> Result<()> {
        settings.expect_only(&[others, Self::KEYS].concat())?;
        Self::read(settings).map(drop)
    }

    /// Declares the settings and returns their values. Call it in `Handler::start`, which also runs after a
    /// hot swap, so that thresholds need not be part of the migrated state.
    ///
    /// # Panics
    /// If a value is bad. [`check`](Self::check) reports that first, unless the node started with another
    /// plugin.
    fn declare<S>(node: &Node<S>) -> Self {
        let texts: Vec<Vec<String>> =
            Self::HUNTED.iter().map(|values| values.iter().map(usize::to_string).collect()).collect();
        let values: Vec<Vec<&str>> =
            texts.iter().map(|texts| texts.iter().map(String::as_str).collect()).collect();
        let settings: Vec<_> = Self::KEYS.iter().copied().zip(values.iter().map(Vec::as_slice)).collect();
        node.declare_settings(&settings);
        Self::read(node.settings()).unwrap_or_else(|error| panic!("{}", error.text))
    }
}

/// Reads one threshold, which must lie between 1 and its default.
pub fn read_one(settings: &Settings, key: &str, default: usize) -> Result<usize> {
    let Some(text) = settings.get::<String>(key)? else { return Ok(default) };
    text.parse().ok().filter(|value| (1..=default).contains(value)).ok_or_else(|| {
        let reason = format!("setting {key}={text}: expected a whole number from 1 to {default}");
        Error::new(ErrorCode::MalformedRequest, reason)
    })
}

/// The size limit for one piece of a transfer: the `setting`, raised to `least` but not beyond the `default`.
///
/// Callers pass a fraction of their data as `least`. A tiny setting then splits the data into only a few
/// pieces, so that nodes still catch up before a test's final reads.
pub fn piece_size(setting: usize, default: usize, least: impl FnOnce() -> usize) -> usize {
    if setting < default { least().clamp(setting, default) } else { default }
}

#[cfg(test)]
mod tests {
    use super::*;

    define! {
        struct Example {
            batch: "batch" = 64, hunt [DEFAULT, 1];
        }
    }

    fn settings(key: &str, value: &str) -> Settings {
        Settings::new(vec![(key.to_owned(), value.to_owned())])
    }

    #[test]
    fn a_setting_lowers_its_threshold() {
        assert_eq!(Example::read(&Settings::default()).map(|example| example.batch), Ok(64));
        assert_eq!(Example::read(&settings("batch", "1")).map(|example| example.batch), Ok(1));
        assert_eq!(Example::HUNTED, [[64, 1]]);
    }

    #[test]
    fn a_piece_grows_with_the_data_up_to_the_default() {
        assert_eq!([0, 10, 99].map(|least| piece_size(2, 64, || least)), [2, 10, 64]);
        assert_eq!(piece_size(64, 64, || 10), 64);
    }

    #[test]
    fn a_bad_value_is_refused_with_the_range() {
        for value in ["0", "65", "-1", "few", ""] {
            let error = Example::check(&settings("batch", value), &[]).unwrap_err();
            assert_eq!(error.text, format!("setting batch={value}: expected a whole number from 1 to 64"));
        }
    }

    #[test]
    fn only_thresholds_and_the_other_settings_are_known() {
        assert_eq!(Example::check(&settings("storage", "disk"), &["storage"]), Ok(()));
        let error = Example::check(&settings("bach", "1"), &["storage"]).unwrap_err();
        assert_eq!(error.text, "setting bach: unknown; this plugin's settings are: storage, batch");
    }
}

//! The Cargo features of a program's build.

use std::fs;

use anyhow::{Result, bail};

use super::{Executable, Package, Target};
use crate::inputs::Inputs;
use crate::program::{Variant, directory_of, quoted, shown};

const NO_DEFAULTS: &str = "--no-default-features";

/// Returns the Cargo flags that enable the `chosen` features, or the default features if `chosen` is `None`.
/// The `required-features` of `target` are always enabled.
pub(super) fn flags(package: &Package, target: &Target, chosen: Option<&[String]>) -> Result<Vec<String>> {
    let is_known = |name: &&String| name.contains('/') || package.features.contains_key(*name);
    if let Some(name) = chosen.unwrap_or_default().iter().find(|name| !is_known(name)) {
        let known: Vec<_> = package.features.keys().map(String::as_str).collect();
        let known = if known.is_empty() { "none".to_owned() } else { known.join(", ") };
        bail!("{} has no feature {name:?}; it has {known}", shown(&package.manifest_path));
    }
    let mut flags = Vec::from_iter(chosen.map(|_| NO_DEFAULTS.to_owned()));
    let list = [&target.required_features, chosen.unwrap_or_default()].concat().join(",");
    if !list.is_empty() {
        flags.extend(["--features".to_owned(), list]);
    }
    Ok(flags)
}

/// Returns a note that lists the disabled Cargo features that the package's code checks with `cfg`. Returns
/// `None` if there are none, or if the user has chosen the features explicitly.
pub(super) fn note(executable: &Executable<'_>, inputs: &Inputs) -> Option<String> {
    let Executable { source, package, target, features, .. } = executable;
    if features.iter().any(|flag| flag == NO_DEFAULTS) {
        return None;
    }
    let (mut enabled, mut next) = ([&["default".to_owned()], &target.required_features[..]].concat(), 0);
    while let Some(name) = enabled.get(next) {
        let implied = package.features.get(name).into_iter().flatten();
        let new: Vec<_> = implied.filter(|name| !enabled.contains(name)).cloned().collect();
        enabled.extend(new);
        next += 1;
    }
    let directory = directory_of(&package.manifest_path);
    let own =
        inputs.files().filter(|file| file.starts_with(directory) && file.extension() == Some("rs".as_ref()));
    let code: String =
        own.filter_map(|file| fs::read_to_string(file).ok()).map(|text| text.replace(' ', "")).collect();
    let is_off = |name: &&String| !enabled.contains(name) && code.contains(&format!("feature=\"{name}\""));
    let off: Vec<_> = package.features.keys().filter(is_off).cloned().collect();
    let example = Variant { source: shown(source).into(), features: Some(vec![off.first()?.clone()]) };
    Some(format!(
        "{} is built without the Cargo features {}; to choose its features, pass --program {}",
        shown(source),
        off.join(", "),
        quoted(&example.path())
    ))
}

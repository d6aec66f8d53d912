//! Carries the user's rustc flags, from Cargo's configuration and the environment, over to a WebAssembly
//! build. Without this, Cargo would ignore `build.rustflags` as soon as the host sets its own flags for the
//! target, and the project would lose its `--cfg` options.

use std::env;
use std::path::Path;
use std::process::Command;

use anyhow::{Context, Result};
use cargo_config2::{Config, Flags, ResolveOptions};
use tempfile::TempDir;

use crate::cargo::cargo;
use crate::cargo_configuration::{files, read};
use crate::subprocess::run;

/// The environment variables that override all rustc flags in Cargo's configuration.
pub(super) const VARIABLES: [&str; 2] = ["CARGO_ENCODED_RUSTFLAGS", "RUSTFLAGS"];

/// The prefixes of rustc options that apply only to the native CPU, linker or profiler.
const NATIVE: &str = "-L -l -Ctarget- -Clink -Cdefault-linker-libraries -Crelocation-model -Crelro-level -Ccode-model \
    -Cprefer-dynamic -Crpath -Csplit-debuginfo -Cforce- -Ccontrol-flow-guard -Cno-redzone -Cinstrument-coverage -Cprofile- \
    -Cllvm-args -Cpanic -Zsanitizer -Ztune-cpu -Zcodegen-backend -Zlinker-features";

/// The rustc options whose value may be a separate argument. Each is paired with the prefix that joins it to
/// its value in a single argument.
const WITH_VALUE: [(&str, &str); 13] = [
    ("-C", "-C"),
    ("--codegen", "-C"),
    ("-Z", "-Z"),
    ("-L", "-L"),
    ("-l", "-l"),
    ("-D", "-D"),
    ("--deny", "-D"),
    ("-F", "-F"),
    ("--forbid", "-F"),
    ("-A", "-A"),
    ("-W", "-W"),
    ("--cfg", "--cfg="),
    ("--check-cfg", "--check-cfg="),
];

/// The flags for one build. Each option is a single word, such as `--cfg=fast` or `-Copt-level=3`.
#[derive(Clone, Default)]
pub(super) struct Rustflags(Vec<String>);

impl Rustflags {
    /// Returns the rustc flags for compiling the project in `directory` to `target`. The list starts with the
    /// user's flags for native builds, minus the machine-specific ones. The flags that the user configured
    /// only for `target` follow.
    pub fn of_project(directory: &Path, target: &str) -> Result<Rustflags> {
        let read = || -> Result<Rustflags> {
            let merged = merged_by_cargo(directory)?;
            let load = |options: ResolveOptions| match &merged {
                Some(home) => Config::load_with_options("/", options.cargo_home(home.path().to_owned())),
                None => Config::load_with_options(directory, options),
            };
            let config = load(ResolveOptions::default())?;
            let host = config.host_triple()?;
            let mut defaults = config.build.target.iter().flatten().map(|target| target.triple());
            let native = defaults.find(|triple| !triple.starts_with("wasm")).unwrap_or(host);
            let flags = Rustflags(options(config.rustflags(native)?)).without(NATIVE);

            let variables = env::vars_os().filter(|(name, _)| !VARIABLES.iter().any(|other| name == other));
            let options_of_files = ResolveOptions::default().env(variables).host_triple(host);
            let files = load(options_of_files)?;
            let general = [files.rustflags(host)?, files.build.rustflags.clone()].map(options).concat();
            let mut specific = options(files.rustflags(target)?);
            specific.retain(|option| !general.contains(option));
            Ok(flags.with(specific))
        };
        read().with_context(|| format!("cannot read Cargo's configuration for {}", directory.display()))
    }

    /// Removes the options that start with any of the space-separated `prefixes`.
    pub fn without(mut self, prefixes: &str) -> Rustflags {
        self.0.retain(|option| !prefixes.split(' ').any(|start| option.replace('_', "-").starts_with(start)));
        self
    }

    /// Appends options.
    pub fn with(mut self, options: impl IntoIterator<Item = impl Into<String>>) -> Rustflags {
        self.0.extend(options.into_iter().map(Into::into));
        self
    }

    /// Sets these flags on a Cargo command, overriding all configured rustc flags.
    pub fn apply(&self, cargo: &mut Command) {
        cargo.env(VARIABLES[0], self.0.join("\x1f"));
    }
}

/// If the configuration of `directory` has an `include`, which `cargo_config2` ignores, returns a directory whose
/// `config.toml` has the tables `build` and `target` as Cargo merges them.
fn merged_by_cargo(directory: &Path) -> Result<Option<TempDir>> {
    if !files(directory).any(|file| read(&file).contains_key("include")) {
        return Ok(None);
    }
    let mut get = cargo(directory);
    get.args(["-Zunstable-options", "config", "get", "--format=json"]).env("RUSTC_BOOTSTRAP", "1");
    let mut tables: toml::Table = serde_json::from_str(&run(&mut get)?.map_err(anyhow::Error::msg)?)?;
    tables.retain(|name, _| ["build", "target"].contains(&name));
    // A relative path of a compiler would start in the new directory.
    if let Some(toml::Value::Table(build)) = tables.get_mut("build") {
        build.retain(|name, _| !name.starts_with("rustc"));
    }
    let home = tempfile::tempdir()?;
    std::fs::write(home.path().join("config.toml"), tables.to_string())?;
    Ok(Some(home))
}

/// Adds rustc `options` to a Cargo command that builds for `target`. This works whether or not
/// [`Rustflags::apply`] was called on the command.
pub(super) fn append(cargo: &mut Command, target: &str, options: &[String]) {
    let applied = cargo.get_envs().find(|(name, _)| *name == VARIABLES[0]).and_then(|(_, value)| value);
    match applied.map(|value| value.to_string_lossy().into_owned()) {
        Some(flags) => Rustflags(vec![flags]).with(options).apply(cargo),
        None => {
            let list = toml::Value::from(options.to_vec());
            cargo.arg("--config").arg(format!("target.{target}.rustflags={list}"));
        }
    }
}

/// Joins each rustc option and its value into one argument: `-C opt-level=3` becomes `-Copt-level=3`.
fn options(flags: Option<Flags>) -> Vec<String> {
    let mut words = flags.unwrap_or_default().flags.into_iter();
    let mut options = Vec::new();
    while let Some(word) = words.next() {
        let (name, value) = word.split_once('=').map_or((&*word, None), |(name, value)| (name, Some(value)));
        options.push(match WITH_VALUE.iter().find(|(long, _)| *long == name) {
            Some((_, short)) => {
                format!("{short}{}", value.map(str::to_owned).or_else(|| words.next()).unwrap_or_default())
            }
            None => word,
        });
    }
    options
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn native_options_are_dropped_with_their_values() {
        let flags =
            "-C target-cpu=native --cfg a=\"b\" -L /lib --codegen=link_arg=-s -Coverflow-checks -l m --cfg=c";
        let kept = Rustflags(options(Some(Flags::from_space_separated(flags)))).without(NATIVE);
        assert_eq!(kept.0, ["--cfg=a=\"b\"", "-Coverflow-checks", "--cfg=c"]);
    }
}

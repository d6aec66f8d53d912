//! Turns the value of `--plugin` into a loaded plugin, for every command. [`search`] finds a component or its
//! project, and [`resolve`] builds it if necessary.

mod missing;
mod order;
mod resolve;
mod search;

use std::path::Path;

use anyhow::{Context, Result};
use clap::ValueEnum;
use glomers_campaign::trial::load;
pub(super) use glomers_campaign::trial::load::{engine, read};
pub(super) use glomers_campaign::trial::spec::setting;
use glomers_runtime::guest::{Cache, Level, Plugin, draft};
pub(super) use glomers_toolchains::from_here;
use serde::{Deserialize, Serialize};

pub(super) use self::missing::known;
pub(super) use self::resolve::{Rebuild, build, find, find_with, forget_builds, staleness};
pub(super) use self::search::{Location, as_argument, is_name, locate, locate_names};
#[cfg(unix)]
pub(super) use self::{
    missing::not_built,
    order::search_from,
    resolve::{Resolved, resolve},
};
use super::terminal::with_spinner;

/// The lowest level of log lines to keep.
#[derive(Clone, Copy, Debug, ValueEnum, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum LogLevel {
    Trace,
    Debug,
    Info,
    Warn,
    Error,
}

impl From<LogLevel> for Level {
    fn from(level: LogLevel) -> Level {
        match level {
            LogLevel::Trace => Level::Trace,
            LogLevel::Debug => Level::Debug,
            LogLevel::Info => Level::Info,
            LogLevel::Warn => Level::Warn,
            LogLevel::Error => Level::Error,
        }
    }
}

/// Puts a plugin's optimized code in the cache.
pub(super) fn optimize(path: &Path) -> Result<()> {
    let wasm = read(path)?;
    while_compiling(path, || load::plugin(path, &wasm)).map(drop)
}

/// Loads a plugin for a short check.
pub(super) fn load_for_check(path: &Path) -> Result<Plugin> {
    let (wasm, engine) = (read(path)?, load::engine()?);
    while_compiling(path, || Ok(draft::load_for_check(engine, &Cache::for_user(), &wasm)?))
        .with_context(|| format!("cannot use {}", path.display()))
}

/// Compiles a plugin for a simulation.
pub(super) fn compile(path: &Path, wasm: &[u8]) -> Result<Plugin> {
    while_compiling(path, || load::tiered_plugin(path, wasm))
}

fn while_compiling(path: &Path, compile: impl FnOnce() -> Result<Plugin>) -> Result<Plugin> {
    with_spinner(&format!("compiling {}", from_here(path)), compile)
}

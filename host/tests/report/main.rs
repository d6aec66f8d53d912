//! The report as its readers meet it: in a browser, and as files.

mod browser;
mod causes;
mod chromium;
mod desk;
mod files;
mod imported;
mod inside;
#[path = "../support/plugin_profile.rs"]
mod plugin_profile;
#[path = "../support/process.rs"]
mod process;
mod prospects;
mod scenarios;
mod spread;
#[path = "../bench/support.rs"]
#[allow(dead_code)]
mod support;
mod trace;

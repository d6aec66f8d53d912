//! The report as its readers meet it: in a browser, and as files.

mod browser;
mod causes;
mod chromium;
mod desk;
#[path = "../support/environment.rs"]
mod environment;
mod files;
mod imported;
mod inside;
#[path = "../support/process.rs"]
mod process;
mod prospects;
mod scenarios;
mod spread;
#[path = "../simulator/support.rs"]
#[allow(dead_code)]
mod support;
#[path = "../support/tools.rs"]
mod tools;
mod trace;

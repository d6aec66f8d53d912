//! The report as its readers meet it: in a browser, and as files.

mod browser;
mod causes;
mod files;
mod imported;
mod inside;
mod marks;
mod picture;
mod prospects;
mod scenarios;
mod targets;
mod trace;
mod view;

glomers_test_support::prepare_process!();

//! The fast paths for JSON in C and C++. The comparisons run inside a plugin; those of Go are among its SDK's own tests.

use std::process::Command;

use glomers_test_support::host_executable;
use glomers_toolchains::Language;

use super::{ask, start};
use crate::support::build_source;

crate::each_language!(@suites they_agree_with_the_general_paths c "suite: c" cpp "suite: cpp");

fn they_agree_with_the_general_paths(language: &'static Language) {
    let source =
        if language.name == "c" { include_str!("fast_paths.c") } else { include_str!("fast_paths.cpp") };
    let place = tempfile::tempdir().unwrap();
    let plugin = build_source(place.path(), "compare", language, source);
    let mut node = start(Command::new(host_executable()).arg("--plugin").arg(plugin));
    assert!(ask(&mut node, r#""type":"compare""#).is_some_and(|reply| reply.contains("compare_ok")));
}

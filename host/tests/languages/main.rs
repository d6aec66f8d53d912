//! Plugins in every language: from an empty directory to a tested plugin, and the guests of the tree in their challenges.

mod assertions;
mod campaigns;
mod causes;
mod checks;
#[path = "../report/chromium.rs"]
#[allow(dead_code)]
mod chromium;
mod code_coverage;
mod conversations;
mod dev;
mod dying;
#[path = "../support/environment.rs"]
mod environment;
mod failing;
mod frozen;
mod go;
mod grading;
mod guests;
mod handover;
mod harness;
#[path = "../support/http.rs"]
mod http;
mod inspect;
mod javascript;
mod mistakes;
mod modules;
mod name;
mod no_rust;
mod numbers;
mod packages;
mod patient;
#[path = "../support/process.rs"]
mod process;
mod programs;
mod projects;
mod protocol;
mod python;
mod releases;
mod remembering;
mod repeated_work;
mod repository;
mod script_programs;
mod starters;
mod state_edits;
mod support;
mod swaps;
#[path = "../support/tools.rs"]
mod tools;
mod values;
mod workloads;
mod written;

/// One test for each language: `check` is run with the language's name.
macro_rules! each_language {
    ($check:ident) => {
        super::each_language!($check: rust c cpp zig go js python);

        #[test]
        fn no_language_is_forgotten() {
            super::support::assert_known(&TESTED);
        }
    };
    ($check:ident: $($language:ident)*) => {
        const TESTED: &[&str] = &[$(stringify!($language)),*];

        $(#[test]
        fn $language() {
            super::support::when_installed(stringify!($language), $check);
        })*
    };
}
use each_language;

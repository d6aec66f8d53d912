//! Plugins in every language: from an empty directory to a tested plugin, and the guests of the tree in their challenges.

mod adoption;
mod advice;
mod assertions;
mod builds;
mod busy_swaps;
mod campaigns;
mod causes;
mod checks;
mod clean_builds;
mod code_coverage;
mod conversations;
mod crash_sweep;
mod declared_state;
mod dev;
mod disk_formats;
mod dying;
mod explanations;
mod failing;
mod forgotten;
mod frozen;
mod generated_states;
mod go;
mod go_clock;
mod go_designs;
mod go_library;
mod go_timers;
mod go_times;
mod grading;
mod growth;
mod guests;
mod handover;
mod harness;
mod hunts;
mod inspect;
mod javascript;
mod jobs;
mod known_losses;
mod large_states;
mod learners;
mod life_cycle;
mod long_waits;
mod malformed;
mod mistakes;
mod modules;
mod name;
mod native_handover;
mod no_rust;
mod numbers;
mod ordinary;
mod packages;
mod patient;
mod programs;
mod projects;
mod protocol;
mod python;
mod python_packages;
mod recoveries;
mod releases;
mod remedies;
mod remembering;
mod repeated_work;
mod repository;
mod restarts;
mod saves;
mod script_programs;
mod script_swaps;
mod sdk_update;
mod seat_docs;
mod shell;
mod starters;
mod state_edits;
mod state_loads;
mod support;
mod swap_docs;
mod swap_edits;
mod swap_sweep;
mod swaps;
mod unhandled;
mod unsavable_state;
mod values;
mod waiting_swaps;
mod wasi;
mod workers;
mod workloads;
mod written;

glomers_test_support::prepare_process!();

/// One test for each language, which calls `check` with it. The attributes apply to the test of Rust; the others are in their
/// language's suite.
macro_rules! each_language {
    ($(#[$attribute:meta])* $check:ident) => {
        crate::each_language!(@test $check rust $(#[$attribute])*);
        crate::each_language!(@other_than_rust $check);

        #[test]
        fn no_language_is_forgotten() {
            crate::support::assert_known(&[&["rust"], OTHER_LANGUAGES].concat());
        }
    };
    (@other_than_rust $check:ident) => {
        crate::each_language!(
            @suites $check
            c "suite: c" cpp "suite: cpp" zig "suite: zig" go "suite: go" js "suite: js" python "suite: python"
        );
    };
    (@suites $check:ident $($language:ident $suite:literal)*) => {
        #[allow(dead_code)]
        const OTHER_LANGUAGES: &[&str] = &[$(stringify!($language)),*];

        $(crate::each_language!(@test $check $language #[ignore = $suite]);)*
    };
    (@test $check:ident $language:ident $(#[$attribute:meta])*) => {
        #[test]
        $(#[$attribute])*
        fn $language() {
            glomers_test_support::tools::with_language(stringify!($language), $check);
        }
    };
}
use each_language;

//! The two tiers of tests. The first is what `cargo test` runs: it needs only Rust, and compiles little. A test of the second tier has the
//! attribute `#[ignore = "suite: NAME"]`, with one or more suites of `.ci/suites.toml`.

use std::process::Command;
use std::{env, thread};

/// The only tests of the first tier that may compile with Cargo, in `with_language("rust", ...)`. A build takes half a minute, so a new
/// test belongs in the second tier unless no other test covers its feature.
const CARGO_TESTS: [&str; 8] = [
    // These share their dependencies.
    "dev::each_save_is_compiled_tested_and_explained",
    "swap_docs::the_readme_can_be_followed",
    // These share one build.
    "grading::a_counter_with_cas_passes",
    "grading::a_quoted_echo_fails",
    "grading::echo_passes",
    "grading::flooding_without_retries_fails",
    "grading::transactions_without_replication_fail",
    "harness::a_listed_test_can_compile_with_cargo",
];

/// The suites whose inputs include the support of each language that their tests declare.
const MULTILINGUAL_SUITES: [&str; 1] = ["swap-edits"];

/// Whether this process also runs ignored tests.
pub fn runs_second_tier() -> bool {
    env::args_os().any(|argument| argument == "--ignored" || argument == "--include-ignored")
}

/// Whether the running test is in the first tier, and may compile with Cargo.
pub(crate) fn may_call_cargo() -> bool {
    thread::current().name().is_some_and(|test| CARGO_TESTS.contains(&test))
}

/// The name of the running test.
pub(crate) fn test_name() -> String {
    thread::current().name().expect("declare tools in the test's own thread").to_owned()
}

/// The suites of the running test. A test of the first tier has none.
fn suites() -> Vec<String> {
    // With `--bench`, the harness runs no test, but prints the reason of each ignored one.
    let arguments = [&test_name(), "--exact", "--bench", "--color=never"];
    let output = Command::new(env::current_exe().unwrap()).args(arguments).output().unwrap();
    let output = String::from_utf8_lossy(&output.stdout);
    let names = output.lines().find_map(|line| Some(line.split_once("... ignored, suite: ")?.1));
    names.unwrap_or_default().split_whitespace().map(str::to_owned).collect()
}

/// Fails unless the running test is in the second tier. Otherwise `cargo test` would depend on what is installed.
pub(crate) fn assert_second_tier(tool: &str) {
    assert!(!suites().is_empty(), r#"this test needs {tool}; mark it with #[ignore = "suite: NAME"]"#);
}

/// Fails unless the running test is in a suite of this language, such as `go` or `go-programs`. Otherwise a change to the language's
/// support would not select it.
pub(crate) fn assert_suite_of(language: &str) {
    let is_in_suite = suites().iter().any(|suite| {
        suite.split('-').next() == Some(language) || MULTILINGUAL_SUITES.contains(&suite.as_str())
    });
    assert!(is_in_suite, r#"this test needs {language}; mark it with #[ignore = "suite: {language}"]"#);
}

/// The body of a script that stands in for `cargo` in the first tier. It refuses to compile anything but the shared plugins.
pub(crate) fn cargo_guard(quoted_cargo: &str, quoted_root: &str) -> String {
    format!(
        r#"case " $* " in
*" --unit-graph "*) is_allowed=true ;;
" build "*" --profile=draft "*) [ . -ef {quoted_root} ] && is_allowed=true ;;
" build "* | " check "* | " clippy "* | " install "* | " run "* | " rustc "* | " test "*) ;;
*) is_allowed=true ;;
esac
[ "$is_allowed" ] && exec {quoted_cargo} "$@"
echo 'a test of the first tier cannot compile with Cargo; mark it with #[ignore = "suite: NAME"]' >&2
exit 1"#
    )
}

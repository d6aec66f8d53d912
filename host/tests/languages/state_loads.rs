//! Runs the SDKs' own tests of a load after `init` has read records. They need no WebAssembly.

use glomers_test_support::root;
use glomers_test_support::tools::{with_program, with_python};

use super::support::call;

fn assert_passes(program: &str, directory: &str, words: &[&str], summary: &str) {
    let output = call(program, &root().join(directory), words);
    let text = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
    assert!(output.status.success() && text.contains(summary), "{text}");
}

#[test]
#[ignore = "suite: js"]
fn js() {
    with_program("node", &["--version"], "install Node.js", || {
        assert_passes(
            "node",
            "guest-sdk/tests/js",
            &["--test", "--test-reporter=tap", "swap.test.mjs"],
            "# fail 0",
        );
    });
}

#[test]
#[ignore = "suite: python"]
fn python() {
    with_python(|| {
        assert_passes("python3", "guest-sdk/tests/python", &["-B", "-m", "unittest", "test_swap"], "\nOK")
    });
}

//! Plugin sources and `host.toml` files from the release work with the current SDK and host.

use std::fs;

use glomers_test_support::process::Process;

use super::fixtures::{Fixtures, unpack};

#[test]
#[ignore = "suite: rust"]
fn released_sources_build_and_pass_their_tests() {
    let fixtures = Fixtures::of("6000b72");
    // Otherwise the name would resolve to the released binary.
    fs::remove_dir_all(fixtures.path("plugins")).unwrap();
    fixtures.run("new flood", 0);
    unpack(&fixtures.path("project"), &fixtures.path("flood"));
    fixtures.run("build --draft flood", 0);

    let mut dev = Process::start(&mut fixtures.command("dev flood"));
    let heading = std::iter::repeat_with(|| dev.hear()).find(|line| line.starts_with("flood")).unwrap();
    assert!(heading.contains("all pass"), "{heading}");
    drop(dev);

    fs::write(fixtures.path("flood/src/lib.rs"), fixtures.read("flood.rs")).unwrap();
    fixtures.run("build --draft flood", 0);
    fixtures
        .run("test -w broadcast --plugin flood/plugins/flood.wasm --time-limit 3 --seed 1 --no-report", 0);
}

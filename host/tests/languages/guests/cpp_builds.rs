//! A C++ build reuses the compiled SDK and JSON library, unless the project changes their meaning.

use std::fs;
use std::process::Command;

use glomers_test_support::host_executable;
use glomers_test_support::tools::with_language;

use crate::support::{build_source, new_project};
use crate::values::start;

const PLUGIN: &str = r#"#include "glomers.hpp"
glomers::Plugin glomers::plugin() { return {}; }
"#;

/// This compiles only if the library is read after the macro.
const CONFIGURED: &str = r#"#define JSON_USE_IMPLICIT_CONVERSIONS 0
#include "glomers.hpp"
static_assert(!std::is_convertible_v<glomers::json, int>);
"#;

#[test]
#[ignore = "suite: cpp"]
fn a_macro_before_the_include_and_an_edit_of_the_sdk_take_effect() {
    with_language("cpp", |language| {
        let place = tempfile::tempdir().unwrap();
        let project = place.path().join("mine");
        let reply = || {
            let plugin = build_source(place.path(), "mine", language, PLUGIN);
            let mut node = start(Command::new(host_executable()).arg("--plugin").arg(plugin));
            node.say(r#"{"src":"c1","dest":"n1","body":{"type":"other","msg_id":2}}"#);
            node.hear()
        };
        let own_sdk = project.join("build/host-scratch/sdk-objects");
        assert!(reply().contains("is not supported") && !own_sdk.exists());

        fs::write(project.join("configured.cpp"), CONFIGURED).unwrap();
        let sdk = project.join("glomers/glomers.cpp");
        fs::write(&sdk, fs::read_to_string(&sdk).unwrap().replace("is not supported", "is unknown")).unwrap();
        assert!(reply().contains("is unknown") && own_sdk.exists());
    });
}

#[test]
#[ignore = "suite: cpp"]
fn a_build_succeeds_after_the_cache_has_moved() {
    with_language("cpp", |_| {
        let place = tempfile::tempdir().unwrap();
        let [old, new] = ["old-cache", "new-cache"].map(|name| place.path().join(name));
        let build = |name, cache| {
            let mut host = Command::new(host_executable());
            host.arg("build").current_dir(new_project(place.path(), name, "cpp"));
            let output = host.env("GLOMERS_CACHE", cache).output().unwrap();
            assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
        };
        build("first", &old);
        fs::rename(&old, &new).unwrap();
        build("second", &new);
    });
}

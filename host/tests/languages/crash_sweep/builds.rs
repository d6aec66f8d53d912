//! The good and the bad build of each language's guest.

use std::fs;

use glomers_campaign::trial::load;
use glomers_runtime::guest::Plugin;
use glomers_test_support::{once, root, scratch};
use glomers_toolchains::Language;

use crate::support::{build_source, hide_interface};

pub struct Builds {
    pub good: Plugin,
    pub bad: Plugin,
    pub has_handover: bool,
}

impl Builds {
    /// Without `has_handover`, they look like plugins that export only `migrate`.
    pub fn of(language: &Language, has_handover: bool) -> Builds {
        let [good, bad] = ["good", "bad"].map(|edition| {
            let name = format!("crash-sweep-{}-{edition}", language.name);
            let file = once::per_run(&name, || build(language, &name, edition));
            let mut wasm = fs::read(&file).unwrap();
            if !has_handover {
                hide_interface(&mut wasm, "handover");
            }
            load::plugin(file.as_ref(), &wasm).unwrap()
        });
        Builds { good, bad, has_handover }
    }
}

/// Returns the path of the component.
fn build(language: &Language, name: &str, edition: &str) -> String {
    let file = match language.name {
        "rust" => "src/lib.rs",
        "go" => "plugin.go",
        "js" => "plugin.js",
        "python" => "plugin.py",
        other => panic!("the crash sweep has no guest in {other}"),
    };
    let source =
        fs::read_to_string(root().join("host/tests/languages/crash_sweep/guest").join(file)).unwrap();
    let (place, kept) = (tempfile::tempdir().unwrap(), scratch().join(format!("{name}.wasm")));
    let built = build_source(place.path(), "crash-sweep", language, &source.replace("good", edition));
    fs::copy(built, &kept).unwrap();
    kept.display().to_string()
}

//! Ordinary edits of a plugin's state, in every SDK: a swap carries the state whole, or it is refused and the old version
//! keeps running.
//!
//! Each language has one source, in which a line that starts with `-` belongs to the old version and one with `+` to the new.
//! The setting `edit` selects the part of the state that is used. A node shows the sum of that part as a string.

use std::fs;

use glomers_runtime::guest::{Cache, Plugin, Sandbox};
use glomers_runtime::node::{Otherwise, Timeouts};
use glomers_test_support::driver::Driver;
use glomers_test_support::root;
use glomers_toolchains::Language;

use super::support::build_source;

super::each_language!(
    #[ignore = "suite: rust"]
    each_edit_is_carried_or_refused
);

const LARGE: &str = "9007199254740993";

/// The edit, its languages (all if empty), the old version's sum, and the new version's sum or a part of the refusal.
type Edit = (&'static str, &'static [&'static str], &'static str, Result<&'static str, &'static str>);

const EDITS: [Edit; 10] = [
    ("add", &[], "7", Ok("12")),
    ("rename", &[], "7", Err("total")),
    ("remove", &[], "16", Err("extra")),
    ("foreign", &[], "7", Err("state")),
    ("skip", &[], "16", Ok("7")),
    ("large", &[], LARGE, Ok(LARGE)),
    ("container", &["rust", "go", "js", "python"], "7", Ok("7")),
    ("retyped", &["go", "js", "python"], "7", Err("state")),
    ("merged-rename", &["js", "python"], "7", Err("no longer a field")),
    ("private", &["js"], "7", Err("#total is private")),
];

fn each_edit_is_carried_or_refused(language: &'static Language) {
    let source =
        fs::read_to_string(root().join(format!("host/tests/languages/state_edits/{}.txt", language.name)))
            .unwrap();
    let place = tempfile::tempdir().unwrap();
    let sandbox = Sandbox::new().unwrap();
    let [old, new] = [('-', '+'), ('+', '-')].map(|(own, other)| {
        let lines = source.lines().filter(|line| !line.starts_with(other));
        let lines: Vec<_> = lines.map(|line| line.strip_prefix(own).unwrap_or(line)).collect();
        let wasm = fs::read(build_source(place.path(), "edits", language, &lines.join("\n"))).unwrap();
        Plugin::load(&sandbox, &Cache::for_user(), &wasm).unwrap()
    });
    for (edit, languages, before, expected) in EDITS {
        if !languages.is_empty() && !languages.contains(&language.name) {
            continue;
        }
        let mut driver: Driver = Driver::new(&old, Timeouts::default(), &[("edit", edit)]);
        driver.init(&["n1"]);
        driver.swap(&new, Otherwise::Refuse);
        let after = match (driver.node.take_swap(), expected) {
            (Some(Ok(_)), Ok(after)) => after,
            (Some(Err(reason)), Err(part)) if reason.contains(part) => before,
            (outcome, _) => panic!("{edit}: expected {expected:?}, got {outcome:?}"),
        };
        assert_eq!(driver.node.inspect().unwrap().unwrap(), format!("\"{after}\""), "{edit}");
    }
}

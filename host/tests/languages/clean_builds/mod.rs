//! Generates repositories and sequences of changes. After each change, a test must run the same code as a clean
//! build of a copy. If that copy does not build, the test must fail too.
//!
//! `GLOMERS_TEST_SEEDS=3,4` runs other seeds.

mod repository;
mod sources;

use std::collections::BTreeSet;

use glomers_test_support::tools::with_language;
use rand::seq::SliceRandom;

use self::repository::{Change, Repository};
use self::sources::Sources;

fn check(language: &'static str, sources: &'static Sources, is_plugin: bool, seeds: &str) {
    with_language(language, |_| {
        for seed in std::env::var("GLOMERS_TEST_SEEDS").as_deref().unwrap_or(seeds).split(',') {
            let mut repository = Repository::generate(language, sources, is_plugin, seed.parse().unwrap());
            let (mut changes, mut versions) = (Change::ALL, BTreeSet::new());
            changes.shuffle(&mut repository.random);
            for (step, change) in [Change::Edit].into_iter().chain(changes).enumerate() {
                repository.apply(change);
                let (tested, clean) = (repository.test(), repository.test_clean_copy());
                let context =
                    format!("seed {seed}, after {:?}:\n{tested}\nthe copy:\n{clean}", &changes[..step]);
                assert_eq!(code_in(&clean).is_none(), change == Change::Break, "{context}");
                assert_eq!(code_in(&tested), code_in(&clean), "{context}");
                versions.insert(code_in(&clean).map(str::to_owned));
            }
            assert!(versions.len() >= changes.len() - 2, "too few changes had an effect: {versions:?}");
        }
    });
}

fn code_in(output: &str) -> Option<&str> {
    output.split_once("code=word")?.1.lines().next()
}

macro_rules! tests {
    ($($name:ident: $suite:literal, $language:literal, $sources:ident, $is_plugin:literal, $seeds:literal;)*) => {$(
        #[test]
        #[ignore = $suite]
        fn $name() {
            check($language, &sources::$sources, $is_plugin, $seeds);
        }
    )*};
}

tests! {
    rust: "suite: rust-builds", "rust", RUST, true, "1";
    go: "suite: go-builds", "go", GO, true, "3";
    js: "suite: js-builds", "js", JS, true, "2,4,5";
    python: "suite: python-builds", "python", PYTHON, true, "6";
    c: "suite: c-builds", "c", C, true, "7";
    rust_program: "suite: rust-builds", "rust", RUST, false, "8";
    go_program: "suite: go-builds", "go", GO, false, "9";
    js_program: "suite: js-builds", "js", JS, false, "10";
    python_program: "suite: python-builds", "python", PYTHON, false, "11";
}

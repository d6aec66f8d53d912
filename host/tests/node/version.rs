//! `--version` names the commit that the build script found.

use std::fs;
use std::process::Command;

use glomers_test_support::process::output;

use super::conversation::host;

#[path = "../../bundle/commit.rs"]
mod commit;

#[test]
fn only_the_long_flag_adds_the_commit() {
    let printed = |flag: &str| String::from_utf8(output(host().arg(flag)).stdout).unwrap();
    assert_eq!(printed("-V"), format!("host {}\n", env!("CARGO_PKG_VERSION")));
    assert_eq!(printed("--version"), format!("host {}\n", bundled_plugins::LONG_VERSION));
}

#[test]
#[ignore = "suite: packaging"]
fn the_commit_describes_the_sources_and_only_a_release_follows_head() {
    let place = tempfile::tempdir().unwrap();
    let root = place.path();
    let git = |arguments: &str| {
        let mut git = Command::new("git");
        git.env_clear().env("PATH", std::env::var_os("PATH").unwrap()).current_dir(root);
        let result = output(git.args(arguments.split(' ')));
        assert!(result.status.success(), "{result:?}");
        String::from_utf8(result.stdout).unwrap()
    };
    let write = |file: &str, text: &str| fs::write(root.join(file), text).unwrap();
    write("Cargo.toml", "");
    write("README.md", "");
    git("init");
    assert!(commit::find(root, false).is_none());
    git("add .");
    git("-c user.name=test -c user.email=test@example.org commit -m first");
    let hash = git("rev-parse HEAD")[..8].to_owned();

    write("README.md", "edited");
    let debug = commit::find(root, false).unwrap();
    assert_eq!((&debug.name, debug.inputs), (&hash, vec![root.join("Cargo.toml")]));
    assert!(commit::find(root, true).unwrap().inputs.contains(&root.join(".git/logs/HEAD")));

    write("Cargo.toml", "edited");
    assert_eq!(commit::find(root, false).unwrap().name, format!("{hash}-dirty"));

    fs::create_dir(root.join("archive")).unwrap();
    assert!(commit::find(&root.join("archive"), false).is_none());
}

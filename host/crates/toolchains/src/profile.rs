//! Defines the build profiles of plugins and their Cargo settings. For Go plugins, the profile affects only
//! how the host compiles WebAssembly to machine code. It has no effect on other languages: C and C++ always
//! keep `assert`, and Zig keeps its safety checks.

use std::env;
use std::path::Path;

use anyhow::Result;
use glomers_runtime::guest::draft;
use glomers_runtime::sandbox::Mark;
use wasmparser::{Parser, Payload};

use super::cargo;
use super::cargo_metadata::{Metadata, Package};

/// The build profile of a plugin.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Profile {
    /// For production: uses the workspace's Cargo profile unchanged.
    Release,
    /// For `host build` and `host dev`: like `Release`, but incremental, and with debug assertions and
    /// overflow checks.
    Test,
    /// For the plugins that ship with the host: has debug assertions and overflow checks like `Test`, but
    /// optimizes less, so that the first build is faster.
    Draft,
}

/// The Cargo settings of [`Profile::Draft`]. Dependencies use the `opt-level` given here, because they are
/// compiled only once. [`CargoProfile::arguments`] sets a lower level for workspace members.
const DRAFT: [&str; 6] = [
    r#"profile.draft.inherits="release""#,
    "profile.draft.opt-level=2",
    "profile.draft.incremental=true",
    r#"profile.draft.panic="abort""#,
    r#"profile.draft.strip="debuginfo""#,
    r#"profile.draft.lto="off""#,
];

/// The Cargo settings that [`Profile::Test`] overrides for faster rebuilds. `lto=false` still allows inlining
/// within a crate. `lto="off"` does not, and makes the bug search (`host hunt`) take 50% longer.
const INCREMENTAL: [&str; 3] = ["incremental=true", "lto=false", "codegen-units=256"];

/// The Cargo profile keys that enable debug assertions and overflow checks.
const CHECKS: [&str; 2] = ["debug-assertions", "overflow-checks"];

/// The name of the custom section that marks a component built with debug assertions or overflow checks.
const CHECKS_SECTION: &str = "glomers-checks";

/// The Cargo profile and settings with which a crate is built.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct CargoProfile {
    pub name: &'static str,
    /// The arguments that select and configure the profile.
    arguments: Vec<String>,
    pub profile: Profile,
    /// Whether the build enables debug assertions or overflow checks.
    pub has_checks: bool,
}

impl CargoProfile {
    /// Returns the arguments for `cargo build` in the workspace at `root`.
    ///
    /// For [`Profile::Draft`], dependencies are optimized more than workspace members, so the arguments lower
    /// the optimization level of each member. Raising the level of all dependencies with `package."*"`
    /// instead would also optimize procedural macro crates, which takes longer than the rest of a first
    /// build.
    pub(super) fn arguments(&self, root: &Path) -> Result<Vec<String>> {
        let mut arguments = self.arguments.clone();
        // Ignore a failure to list the workspace members: `cargo build` then fails too, and reports the
        // cause.
        if self.profile == Profile::Draft
            && let Ok(workspace) = Metadata::of_workspace(root)?
        {
            let is_macro = |member: &&Package| member.targets.iter().any(|target| target.is("proc-macro"));
            let names =
                workspace.packages.iter().filter(|member| !is_macro(member)).map(|member| &member.name);
            arguments
                .extend(names.map(|name| format!(r#"--config=profile.draft.package."{name}".opt-level=1"#)));
        }
        Ok(arguments)
    }
}

impl Profile {
    /// Marks a Rust or Go component as a development build, unless the profile is `Release`. The host may
    /// compile development builds to machine code with a faster, non-optimizing compiler to reduce startup
    /// time.
    pub(super) fn mark(self, wasm: &mut Vec<u8>) {
        if self != Profile::Release {
            draft::mark(wasm);
        }
    }

    /// Returns the Cargo profile and settings for the crate in `dir`, a member of the workspace at `root`.
    pub(super) fn for_crate(self, root: &Path, dir: &Path) -> CargoProfile {
        let base = if cargo::profiles(root, dir, "plugin").is_empty() { "release" } else { "plugin" };
        let (name, mut settings): (_, Vec<_>) = match self {
            Profile::Release => (base, Vec::new()),
            Profile::Test => (base, INCREMENTAL.map(|setting| format!("profile.{base}.{setting}")).into()),
            Profile::Draft => ("draft", DRAFT.map(str::to_owned).into()),
        };
        let mut has_checks = false;
        if self != Profile::Release && cargo::wants_checks(dir) {
            for key in CHECKS {
                let is_on = user_setting(root, dir, base, key).unwrap_or(true);
                settings.push(format!("profile.{name}.{key}={is_on}"));
                has_checks |= is_on;
            }
        }
        let settings = settings.into_iter().map(|setting| format!("--config={setting}"));
        CargoProfile {
            name,
            arguments: settings.chain([format!("--profile={name}")]).collect(),
            profile: self,
            has_checks,
        }
    }
}

/// Returns the value that the user has set for a Cargo profile key, wherever Cargo looks for it.
pub(super) fn user_setting(root: &Path, dir: &Path, profile: &str, key: &str) -> Option<bool> {
    let variable = format!("CARGO_PROFILE_{profile}_{key}").replace('-', "_").to_uppercase();
    let in_environment = env::var(variable).ok().and_then(|value| value.parse().ok());
    in_environment
        .or_else(|| cargo::profiles(root, dir, profile).iter().find_map(|table| table.get(key)?.as_bool()))
}

/// Records in the component that it was built with debug assertions or overflow checks. A later rebuild for
/// code coverage reads this mark and enables the checks too.
pub(super) fn mark_checks(wasm: &mut Vec<u8>) {
    Mark(CHECKS_SECTION).append_to(wasm);
}

/// Whether a component was built with debug assertions or overflow checks enabled by [`Profile::Test`] or
/// [`Profile::Draft`].
pub fn has_checks(wasm: &[u8]) -> bool {
    let mut payloads = Parser::new(0).parse_all(wasm).map_while(Result::ok);
    payloads
        .any(|payload| matches!(payload, Payload::CustomSection(section) if section.name() == CHECKS_SECTION))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the settings for debug assertions and overflow checks that a crate with this manifest gets.
    fn checks(profile: Profile, manifest: &str) -> Vec<String> {
        let dir = tempfile::tempdir().unwrap();
        std::fs::write(dir.path().join("Cargo.toml"), format!("[package]\nname = 'a'\n{manifest}")).unwrap();
        let arguments = profile.for_crate(dir.path(), dir.path()).arguments;
        let settings = arguments.iter().filter_map(|argument| argument.strip_prefix("--config=profile."));
        settings.filter(|setting| CHECKS.iter().any(|key| setting.contains(key))).map(str::to_owned).collect()
    }

    #[test]
    fn the_manifest_overrides_the_default_checks() {
        assert_eq!(
            checks(Profile::Test, ""),
            ["release.debug-assertions=true", "release.overflow-checks=true"]
        );
        assert_eq!(
            checks(Profile::Draft, "[profile.plugin]\noverflow-checks = false"),
            ["draft.debug-assertions=true", "draft.overflow-checks=false"]
        );
        assert_eq!(checks(Profile::Test, "[package.metadata.glomers]\nchecks = false"), [""; 0]);
        assert_eq!(checks(Profile::Release, ""), [""; 0]);
    }

    #[test]
    fn a_draft_optimizes_dependencies_more_than_members_and_macros_not_at_all() {
        let place = tempfile::tempdir().unwrap();
        let write = |name: &str, rest: &str| {
            let directory = place.path().join(name);
            std::fs::create_dir_all(&directory).unwrap();
            std::fs::write(directory.join("lib.rs"), "").unwrap();
            let name = name.rsplit('/').next().unwrap();
            let manifest =
                format!("[package]\nname = '{name}'\nedition = '2024'\n[lib]\npath = 'lib.rs'\n{rest}");
            std::fs::write(directory.join("Cargo.toml"), manifest).unwrap();
        };
        let dependencies =
            "library.path = '../library'\nderive.path = '../derive'\nown-derive.path = 'own-derive'";
        write("node", &format!("[workspace]\n[dependencies]\n{dependencies}"));
        write("node/own-derive", "proc-macro = true");
        write("library", "");
        write("derive", "proc-macro = true\n[dependencies]\nparser.path = '../parser'");
        write("parser", "");

        let root = place.path().join("node");
        let mut command = cargo::cargo(&root);
        command.args(["build", "-Zunstable-options", "--unit-graph"]).env("RUSTC_BOOTSTRAP", "1");
        command.args(Profile::Draft.for_crate(&root, &root).arguments(&root).unwrap());
        let graph = crate::subprocess::run(&mut command).unwrap().unwrap();
        let graph: serde_json::Value = serde_json::from_str(&graph).unwrap();
        let level = |name: &str| {
            let unit = graph["units"].as_array().unwrap().iter().find(|unit| unit["target"]["name"] == name);
            unit.expect(name)["profile"]["opt_level"].as_str().unwrap()
        };
        assert_eq!(
            ["node", "library", "derive", "parser", "own_derive"].map(level),
            ["1", "2", "0", "0", "0"]
        );
    }
}

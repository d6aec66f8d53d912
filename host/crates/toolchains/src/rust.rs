//! Builds Rust plugins with Cargo for `wasm32-wasip2`. One call of Cargo can build a whole workspace.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, ensure};
use glomers_protocol::{HOST, diagnostics, watch};
use serde::Deserialize;
use url::Url;

use super::cargo::{cargo, is_plugin, package_name, plugin_name, workspace_root};
use super::cargo_target::Claim;
use super::files::File;
use super::install::{self, Built};
use super::language::{Compiled, Language, Packaging, Place, Source};
use super::profile::{CargoProfile, Profile, mark_checks};
use super::project::with_checksums;
use super::queue::Turn;
use super::rustflags::Rustflags;
use super::tool::{Registry, Tool};
use super::wasm32::{self, FLAGS, TARGET};
use super::{Inputs, compiler, inputs, layout, sdk, subprocess};

/// How the host detects, creates and builds Rust plugins.
pub(super) const RUST: Language = Language {
    name: "rust",
    title: "Rust",
    markers: &["Cargo.toml"],
    tools: &[&RUSTC],
    own_test: "cargo test",
    packaging: Packaging::Crate,
    makes_workloads: false,
    sdk_folders: &["rust"],
    compile,
    template,
};

/// How the host creates and builds Rust workloads, which are plugins that generate a test's client requests.
pub(super) const WORKLOAD: Language = Language {
    makes_workloads: true,
    template: |place| template_of(place, "workload-template", &["workload"]),
    ..RUST
};

pub(super) const RUSTC: Tool = Tool {
    name: "Rust",
    registry: Registry::Own("see https://rustup.rs"),
    package: "stable",
    version: "1.95.0",
    also_tried: &[],
    oldest: None,
    commands: &[&["rustc"]],
    version_arguments: &["--version"],
};

/// Builds the plugin crates of the workspace that contains `dir`. Skips each crate whose directory
/// `is_wanted` rejects.
pub(super) fn workspace(
    dir: &Path,
    profile: Profile,
    is_wanted: &dyn Fn(&Path) -> bool,
) -> Result<Vec<Built>> {
    let root = workspace_root(dir)?;
    let plugins = root.join("plugins");
    let mut crates = crates_below(&root)?;
    crates.extend(is_plugin(&root).then(|| root.clone()));
    ensure!(
        !crates.is_empty(),
        "there is no plugin crate in {}; create one with `{HOST} new NAME`",
        plugins.display()
    );
    crates.retain(|dir| is_wanted(dir));
    build_crates(&root, crates, profile, &|_| None)
}

/// Builds `crates`, which are plugins in the workspace at `root`. Crates with the same profile settings share
/// one Cargo invocation, so Cargo unifies the features of their dependencies. `place` receives a crate's
/// directory, and returns the output directory for its component, or `None` for the default.
pub fn build_crates(
    root: &Path,
    mut crates: Vec<PathBuf>,
    profile: Profile,
    place: &dyn Fn(&Path) -> Option<PathBuf>,
) -> Result<Vec<Built>> {
    let mut built = Vec::new();
    while let Some(first) = crates.first() {
        let settings_of =
            |dir: &Path| (profile.for_crate(root, dir), configured_directory(root, dir).to_owned());
        let settings = settings_of(first);
        let group: Vec<_> = crates.extract_if(.., |dir| settings_of(dir) == settings).collect();
        let began = watch::now();
        for (dir, (wasm, inputs)) in cargo_build(root, &group, &settings.0)? {
            let source = Source::at(&dir, profile)?;
            let elsewhere = place(&dir).map(|place| vec![place.join(format!("{}.wasm", source.name))]);
            let components = elsewhere.map_or_else(|| layout::components_of(&dir), Ok)?;
            built.push(install::publish(&source, &components, &wasm, &inputs.read_since(began))?);
        }
    }
    Ok(built)
}

/// Where Cargo must run to have the configuration and the toolchain of the crate in `dir`: the workspace's `root`,
/// unless a directory below it has its own.
fn configured_directory<'p>(root: &'p Path, dir: &'p Path) -> &'p Path {
    let has_own = |dir: &&Path| {
        [".cargo", "rust-toolchain.toml", "rust-toolchain"].iter().any(|name| dir.join(name).exists())
    };
    dir.ancestors().take_while(|above| above.starts_with(root)).find(has_own).unwrap_or(root)
}

/// The crates in `root/plugins`.
pub(super) fn crates_below(root: &Path) -> Result<Vec<PathBuf>> {
    let mut crates = super::subdirectories(&root.join("plugins"))?;
    crates.retain(|dir| dir.join("Cargo.toml").is_file());
    Ok(crates)
}

fn compile(source: &Source) -> Result<Compiled> {
    let root = workspace_root(&source.dir)?;
    let settings = source.profile.for_crate(&root, &source.dir);
    let mut components = cargo_build(&root, std::slice::from_ref(&source.dir), &settings)?;
    components.pop().map(|(_, compiled)| compiled).context("cargo built nothing")
}

/// Builds `crates`, which belong to the workspace at `root`, in one Cargo invocation. Returns each crate's
/// directory with its compiled WebAssembly component.
fn cargo_build(root: &Path, crates: &[PathBuf], profile: &CargoProfile) -> Result<Vec<(PathBuf, Compiled)>> {
    let what = match crates {
        [only] => plugin_name(only)?,
        _ => "the workspace".to_owned(),
    };
    let mut command = build_command(root, crates, profile)?;
    let claim = Claim::new(configured_directory(root, &crates[0]), profile)?;
    // Keep only the artefacts of the requested crates. A dependency that is a `cdylib` also produces a
    // `.wasm` file.
    let wanted: Vec<_> = crates.iter().flat_map(dunce::canonicalize).collect();
    let built = subprocess::capture(&mut command, |line| diagnostics::output(line)).and_then(|finished| {
        ensure!(finished.status.success(), compiler::failure(&what, &finished.messages));
        let artefacts = artefacts(&finished.output).filter(|artefact| wanted.contains(&artefact.dir));
        artefacts.map(|it| Ok((it.dir.clone(), it.read(root, profile)?))).collect::<Result<Vec<_>>>()
    });
    let mut read = Inputs::default();
    match &built {
        Ok(built) => built.iter().for_each(|(_, (_, inputs))| read.merge(inputs)),
        Err(_) => wanted.iter().for_each(|dir| read.merge(&Inputs::after_failure(dir, ""))),
    }
    claim.into_iter().for_each(|claim| _ = claim.backdating.finish(&read));
    ensure!(
        !built.as_ref().is_ok_and(Vec::is_empty),
        "cargo built no {TARGET} component; add crate-type = [\"cdylib\"] under [lib] in Cargo.toml"
    );
    built
}

/// The Cargo command that builds these crates.
pub(super) fn build_command(root: &Path, crates: &[PathBuf], profile: &CargoProfile) -> Result<Command> {
    let root = configured_directory(root, &crates[0]);
    add_target(root, TARGET)?;
    let mut cargo = cargo(root);
    cargo.args(["build", "--target", TARGET, "--message-format", "json-render-diagnostics"]);
    Rustflags::of_project(root, TARGET)?.with(FLAGS).apply(cargo.args(profile.arguments(root)?));
    for dir in crates {
        // Select the package by its path, because a dependency may share its name.
        let place = Url::from_file_path(dir)
            .ok()
            .with_context(|| format!("{} is not an absolute path", dir.display()))?;
        // Cargo misreads the package spec `URL#name` if the name starts with `_`: it parses the name as a
        // version. Select such a package by its name alone.
        let name = package_name(dir)?;
        cargo.arg("--package").arg(if name.starts_with('_') { name } else { format!("{place}#{name}") });
    }
    Ok(cargo)
}

/// Installs `target` through rustup, if the Rust toolchain that is active in `directory` lacks it.
pub(super) fn add_target(directory: &Path, target: &str) -> Result<()> {
    let installer = wasm32::installer(directory, target).map_err(anyhow::Error::msg)?;
    let Some(mut rustup) = installer else { return Ok(()) };
    // Take a lock, because two rustup processes must not install the same target at once.
    let _turn = Turn::wait(Path::new(target), "");
    diagnostics::wait(format_args!("adding the target {target} through rustup"));
    let finished = subprocess::show(&mut rustup).with_context(|| wasm32::missing_target(target))?;
    ensure!(finished.status.success(), wasm32::missing_target(target));
    Ok(())
}

/// Reads the last `.wasm` file listed in `output`, the JSON output of a [`build_command`]. That file belongs
/// to the requested crate, because Cargo builds dependencies first.
pub(super) fn last_component(output: &str) -> Result<Vec<u8>> {
    artefacts(output).last().context("cargo built no component")?.contents()
}

/// A component in Cargo's target directory, with the directory of its crate.
struct Artefact {
    dir: PathBuf,
    wasm: PathBuf,
}

impl Artefact {
    fn contents(&self) -> Result<Vec<u8>> {
        fs::read(&self.wasm).with_context(|| format!("cannot read {}", self.wasm.display()))
    }

    fn read(&self, root: &Path, profile: &CargoProfile) -> Result<Compiled> {
        let mut wasm = self.contents()?;
        if profile.has_checks {
            mark_checks(&mut wasm);
        }
        profile.profile.mark(&mut wasm);
        let inputs = inputs::cargo::of(&self.wasm, root, Path::to_owned);
        Ok((wasm, inputs.unwrap_or_else(|_| crate::sources::likely_sources(&self.dir).collect())))
    }
}

/// A message in Cargo's JSON output that announces a compiled artefact.
#[derive(Deserialize)]
struct CargoMessage {
    manifest_path: PathBuf,
    filenames: Vec<PathBuf>,
}

fn artefacts(output: &str) -> impl Iterator<Item = Artefact> {
    output.lines().filter_map(|line| {
        let CargoMessage { manifest_path, filenames } = serde_json::from_str(line).ok()?;
        let wasm = filenames.into_iter().find(|file| file.extension() == Some("wasm".as_ref()))?;
        Some(Artefact { dir: dunce::canonicalize(manifest_path.parent()?).ok()?, wasm })
    })
}

/// This repository's root `Cargo.toml`. When the SDK is copied into a project, the settings that it inherits
/// from the workspace are filled in from this text.
const WORKSPACE: &str = include_str!("../../../../Cargo.toml");

/// Returns the files of a new plugin crate. If an enclosing workspace contains the SDK, the crate joins that
/// workspace. Otherwise the crate gets its own workspace and a copy of the SDK, so that it depends only on
/// crates.io.
fn template(place: &Place) -> Result<Vec<File>> {
    template_of(place, "template", &[])
}

/// The files of a new crate from the template in `folder`. The crate enables these `features` of the SDK.
fn template_of(place: &Place, folder: &str, features: &[&str]) -> Result<Vec<File>> {
    let name = format!("{}{}", if place.name.starts_with(char::is_numeric) { "_" } else { "" }, place.name);
    let mut files = sdk::template(folder, &name)?;
    if let Some(root) = &place.workspace {
        let around = place.dir.parent().map(dunce::canonicalize).and_then(Result::ok);
        ensure!(
            around.as_deref() == Some(&*root.join("plugins")),
            "a plugin crate of this workspace must be in {}; pass only its name to create it there",
            root.join("plugins").join(&place.name).display()
        );
        return Ok(files);
    }
    for file in files.iter_mut().filter(|file| file.path == Path::new("Cargo.toml")) {
        file.text = match place.sibling {
            Some(_) => package(&name, "../../guest-sdk", features),
            None => manifest(&name, features)?,
        };
    }
    if place.sibling.is_some() {
        return Ok(files);
    }
    files.push(File { path: ".gitignore".into(), text: "/target\n/store\n/plugins/*.wasm\n".to_owned() });
    for file in with_checksums(sdk_files()?) {
        files.push(File { path: Path::new("guest-sdk").join(file.path), ..file });
    }
    Ok(files)
}

/// Returns the files of the Rust SDK, with a manifest that inherits nothing from a workspace.
pub(super) fn sdk_files() -> Result<Vec<File>> {
    let mut files = Vec::new();
    for file in sdk::folder("src")? {
        files.push(File { path: Path::new("src").join(file.path), ..file });
    }
    files.push(File { path: "Cargo.toml".into(), text: without_workspace(&sdk::text("Cargo.toml")?)? });
    Ok(files)
}

/// The manifest of a new standalone plugin.
fn manifest(name: &str, features: &[&str]) -> Result<String> {
    let repository: toml::Table = toml::from_str(WORKSPACE)?;
    let mut profile = repository["profile"]["plugin"].as_table().context("a profile is a table")?.clone();
    // Drop the per-package profile overrides, which apply only to this repository.
    profile.remove("package");
    Ok(format!(
        r#"{}
# The profile of `{HOST} build`, which adds debug assertions and overflow checks unless you pass --release.
[profile.plugin]
{}
[workspace]
"#,
        package(name, "guest-sdk", features),
        toml::to_string(&profile)?
    ))
}

/// Removes the `[profile.plugin]` and `[workspace]` sections from a generated plugin manifest, so that the
/// crate can be a member of another workspace.
pub(super) fn as_member(manifest: &str) -> &str {
    manifest.split("\n# The profile of").next().unwrap_or(manifest)
}

/// The manifest sections that every plugin crate has.
fn package(name: &str, sdk: &str, features: &[&str]) -> String {
    let features = if features.is_empty() { String::new() } else { format!(", features = {features:?}") };
    format!(
        r#"[package]
name = "{name}"
version = "0.1.0"
edition = "2024"

[lib]
crate-type = ["cdylib"]

[dependencies]
guest-sdk = {{ path = "{sdk}"{features} }}
serde = {{ version = "1.0", features = ["derive"] }}
serde_json = "1.0"
"#
    )
}

/// The SDK's manifest with its inherited settings filled in, and without this repository's lints.
fn without_workspace(manifest: &str) -> Result<String> {
    let repository: toml::Table = toml::from_str(WORKSPACE)?;
    let mut sdk: toml::Table = toml::from_str(manifest)?;
    sdk.remove("lints");
    fill_in_inherited(&mut sdk, &repository["workspace"]);
    Ok(toml::to_string(&sdk)?)
}

/// Replaces every `key.workspace = true` with the workspace's value for that key.
fn fill_in_inherited(table: &mut toml::Table, workspace: &toml::Value) {
    for (key, value) in table.iter_mut() {
        let Some(inner) = value.as_table_mut() else { continue };
        if !inner.contains_key("workspace") {
            fill_in_inherited(inner, workspace);
            continue;
        }
        let lookup = |section: &str| workspace.get(section).and_then(|section| section.get(key));
        if let Some(inherited) = lookup("package").or_else(|| lookup("dependencies")) {
            *value = inherited.clone();
        }
    }
}

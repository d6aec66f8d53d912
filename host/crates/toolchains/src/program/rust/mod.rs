//! Builds Rust programs for `wasm32-wasip1-threads`. Cargo runs in a [`Mirror`], which is a copy of the
//! user's project in the host's cache.

mod features;
mod gaps;
mod patches;
mod portability;

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, ensure};
use glomers_protocol::diagnostics;

use self::gaps::Suspects;
use super::{
    Module, Native, Unsupported, Variant, compile_error, directory_of, enclosing, only, quoted, shown,
};
use crate::backdating::Backdating;
use crate::build_directory::BuildDirectory;
use crate::cargo::{cargo, package_name};
use crate::cargo_metadata::{Metadata, Package, Target};
use crate::cargo_mirror::Mirror;
use crate::compiler::unless_unchanged;
use crate::files::{update, with_extension};
use crate::inputs::{self, Inputs, dep_info};
use crate::instrumentation::{self, Probes};
use crate::profile::user_setting;
use crate::rust::add_target;
use crate::rustflags::{self, Rustflags};
use crate::subprocess::run;
use crate::{first_error, integrity};

const TARGET: &str = "wasm32-wasip1-threads";

/// The rustc flags for every simulated build. tokio's I/O and threads need `tokio_unstable` on WASI. The
/// stack is 8 MiB, like a native one. Memory may grow to 4 GiB, so that only the simulator's memory limit
/// applies.
const FLAGS: [&str; 3] =
    ["--cfg=tokio_unstable", "-Clink-arg=-zstack-size=8388608", "-Clink-arg=--max-memory=4294901760"];

/// Cargo profile settings for a fast build that keeps function names.
const PROFILE: [(&str, &str); 5] =
    [("OPT_LEVEL", "1"), ("LTO", "off"), ("STRIP", "debuginfo"), ("DEBUG", "false"), ("INCREMENTAL", "true")];

/// The prefixes of the project's rustc flags that the build ignores. They would override [`PROFILE`], or turn
/// a WebAssembly-only warning into an error.
const IGNORED_FLAGS: &str = "-O -g -Copt-level -Clto -Cembed-bitcode -Cstrip -Cdebuginfo -D -F";

/// Enables overflow checks in the workspace's own crates, because `usize` has only 32 bits on WebAssembly. On
/// an overflow, the simulator then stops and reports the program as unsupported, instead of continuing with a
/// wrong number.
const OVERFLOW_CHECKS: [&str; 2] =
    ["profile.release.overflow-checks=true", r#"profile.release.package."*".overflow-checks=false"#];

/// Enables `debug_assert!` only in the workspace's own crates. In dependencies such as tokio, assertions
/// could change the points at which threads switch, so saved runs would replay differently.
const ASSERTIONS: [&str; 2] =
    ["profile.release.debug-assertions=true", r#"profile.release.package."*".debug-assertions=false"#];

/// The oldest version of tokio that is known to run threads and timers on WASI.
const TOKIO: (u32, u32) = (1, 54);

/// Reads the Cargo metadata of the workspace that contains `source`.
fn metadata(source: &Path) -> Result<Metadata> {
    Metadata::of_workspace(directory_of(source))?.map_err(|error| compile_error(source, &error))
}

/// The binaries or examples that `source` may refer to.
fn candidates<'m>(metadata: &'m Metadata, source: &Path) -> Vec<(&'m Package, &'m Target)> {
    let source = if source.ends_with("Cargo.toml") { directory_of(source) } else { source };
    let all = metadata
        .packages
        .iter()
        .flat_map(|package| package.targets.iter().map(move |target| (package, target)));
    let mut found: Vec<_> = all
        .filter(|(_, target)| target.is("bin") || target.is("example"))
        .filter(|(_, target)| {
            dunce::canonicalize(&target.src_path).is_ok_and(|path| path.starts_with(source))
        })
        .collect();
    let is_default = |(package, target): &(&Package, &Target)| {
        package.default_run.as_ref() == Some(&target.name) && package.manifest_path.parent() == Some(source)
    };
    if found.iter().any(is_default) {
        found.retain(is_default);
    } else if found.iter().any(|(_, target)| target.is("bin")) {
        found.retain(|(_, target)| target.is("bin"));
    }
    found
}

/// Whether `source` selects a Cargo binary or example, in a workspace that has no plugin (a `cdylib` target).
pub(super) fn has_binaries(source: &Path) -> bool {
    metadata(source).is_ok_and(|metadata| {
        let has_plugin =
            metadata.packages.iter().flat_map(|package| &package.targets).any(|target| target.is("cdylib"));
        !has_plugin && !candidates(&metadata, source).is_empty()
    })
}

/// Builds the program. If `probes` is given, instruments the program for coverage and records each inserted
/// probe in `probes`.
pub(super) fn build(variant: &Variant, mut probes: Option<&mut Probes>) -> Result<Module> {
    let source = &variant.source;
    let metadata = enclosing(directory_of(source), "Cargo.toml").map(|_| metadata(source)).transpose()?;
    let is_project = |metadata: &Metadata| !candidates(metadata, source).is_empty() || !has_main(source);
    let Some(metadata) = metadata.filter(is_project) else {
        ensure!(
            variant.features.is_none(),
            "{} has no features, because it is not a Cargo target",
            shown(source)
        );
        return build_file(source, probes);
    };
    let found = candidates(&metadata, source).into_iter().map(|found| (found.1.src_path.clone(), found));
    let (package, target) = only(source, found.collect())?;
    let root = &metadata.workspace_root;
    let cache = BuildDirectory::open(&if probes.is_some() { root.join("coverage") } else { root.clone() })?;
    let products = [cache.path.join("target"), Mirror::empty(&cache.path).path(&root.join("Cargo.lock"))];
    let features = features::flags(package, target, variant.features.as_deref())?;
    let executable = Executable { source, metadata: &metadata, package, target, features };
    integrity::guard(&cache.path.join("target.sum"), &products, || {
        build_target(&executable, &cache, probes.as_deref_mut())
    })
}

/// The Cargo binary or example that the user's path `source` selects.
struct Executable<'a> {
    source: &'a Path,
    metadata: &'a Metadata,
    package: &'a Package,
    target: &'a Target,
    /// The Cargo flags that select the executable's features.
    features: Vec<String>,
}

fn build_target(
    executable: &Executable<'_>,
    cache: &BuildDirectory,
    probes: Option<&mut Probes>,
) -> Result<Module> {
    let Executable { source, metadata, package, target, .. } = *executable;
    let features: Vec<_> = executable.features.iter().map(String::as_str).collect();
    let kind = if target.is("bin") { "--bin" } else { "--example" };
    let selection = [&["--package", &package.name, kind, &target.name], &features[..]].concat();
    let native = Native {
        build: Some(format!(
            "cargo build --release --manifest-path {} {}",
            quoted(&package.manifest_path),
            shlex::try_join(selection[2..].iter().copied())?
        )),
        command: vec![quoted(&metadata.target_directory.join("release").join(target.output()))],
    };
    let root = &metadata.workspace_root;
    let inputs = Inputs::recorded(source).filter(|_| probes.is_some());
    // Cargo detects changes by modification time, so it would miss a source file that was replaced by an
    // older one. This affects files outside the project, because the host's copy of the project links to them
    // instead of copying them.
    let backdating = Backdating::check(cache.path.join("sources.json"));
    if backdating.is_suspected() {
        Mirror::empty(&cache.path).touch_sources();
    }
    let mirror = Mirror::of(root, &cache.path, inputs.as_ref())?;
    let package_directory = directory_of(&package.manifest_path);
    let mut project = Project {
        root: mirror.path(root),
        // A workspace member may have its own Cargo configuration.
        directory: mirror.path(package_directory),
        cache: &cache.path,
        artefact: Path::new("target")
            .join(TARGET)
            .join("release")
            .join(target.output())
            .with_added_extension("wasm"),
        selection,
        settings: ASSERTIONS.map(str::to_owned).into(),
        flags: Rustflags::of_project(package_directory, TARGET)?.without(IGNORED_FLAGS).with(FLAGS),
    };
    if user_setting(root, package_directory, "release", "overflow-checks").is_none() {
        project.settings.extend(OVERFLOW_CHECKS.map(str::to_owned));
    }
    add_target(&project.directory, TARGET)?;
    project.update_tokio()?;
    let patched = patches::apply(&project.dependencies(&features)?, &cache.path)?;
    project.settings.extend_from_slice(&patched.settings);
    let mut notes = Vec::from_iter(gaps::version_note(&project.directory)?);
    let wasm = match probes {
        Some(probes) => {
            let mut build = instrumentation::rust::Build::new(&cache.path, TARGET, probes);
            build.instrument_packages(&mirror, &mirror.path(package_directory), &features)?;
            let inputs = inputs.unwrap_or_default();
            backdating.finish(&inputs);
            project.build_with_probes(build, &mirror, &inputs)?
        }
        None => match project.compile(&mut project.build_command(None)?)? {
            Ok(wasm) => {
                let artefact = cache.path.join(&project.artefact);
                let inputs = inputs::cargo::of(&artefact, &project.root, |copy| mirror.original(copy))?
                    .without(&cache.path);
                notes.extend(portability::notes(&inputs));
                notes.extend(features::note(executable, &inputs));
                backdating.finish(&inputs);
                inputs.record(source);
                with_visible_gaps(wasm, &inputs, || {
                    project.compile(&mut project.build_command(Some(&inputs))?)
                })?
            }
            Err(messages) => {
                report_failure(source, &mirror.restore_paths(&messages));
                return Err(match run(project.cargo("check").args(&project.selection))? {
                    Err(messages) => compile_error(source, &mirror.restore_paths(&messages)),
                    Ok(_) => unsupported(&messages, native),
                });
            }
        },
    };
    if let Some(cause) = patched.obstacle_in(&wasm).cloned() {
        return Err(Unsupported { cause, native }.into());
    }
    let versions =
        tokio_version(root).zip(tokio_version(&project.root)).filter(|(locked, used)| locked != used);
    let note = versions.map(|((_, locked), (_, used))| {
        format!("the simulated build uses tokio 1.{used}, because 1.{locked} does not run on WASI; your Cargo.lock is unchanged")
    });
    notes.extend(note);
    Ok(Module { wasm, native, notes })
}

/// Returns `wasm`, or the result of `build_unoptimized` if the program calls a function that WASI lacks. The
/// simulator finds such functions by name, which fails if the optimizer has inlined them (see [`gaps`]).
fn with_visible_gaps(
    wasm: Vec<u8>,
    inputs: &Inputs,
    build_unoptimized: impl FnOnce() -> Result<Result<Vec<u8>, String>>,
) -> Result<Vec<u8>> {
    let Some(suspects) = Suspects::of(&wasm, inputs) else {
        return Ok(wasm);
    };
    let unoptimized =
        build_unoptimized()?.map_err(anyhow::Error::msg).context("cannot build without optimization")?;
    Ok(if suspects.occur_in(&unoptimized) { unoptimized } else { wasm })
}

/// The settings for building one executable in the host's copy of the user's Cargo workspace.
struct Project<'a> {
    root: PathBuf,
    /// The directory in which Cargo runs.
    directory: PathBuf,
    cache: &'a Path,
    /// The path of the compiled WebAssembly module, relative to `cache`.
    artefact: PathBuf,
    selection: Vec<&'a str>,
    /// The values for Cargo's `--config` flag.
    settings: Vec<String>,
    /// The rustc flags, including those that the user's project configures.
    flags: Rustflags,
}

impl Project<'_> {
    fn cargo(&self, subcommand: &str) -> Command {
        let mut command = cargo(&self.directory);
        // Cargo would confuse projects of one name in a build directory that the user has configured.
        command.arg(subcommand).envs(
            ["CARGO_TARGET_DIR", "CARGO_BUILD_BUILD_DIR"].map(|name| (name, self.cache.join("target"))),
        );
        command
    }

    fn update_tokio(&self) -> Result<()> {
        if tokio_version(&self.root).is_some_and(|version| version < TOKIO) {
            // Ignore a failed update: the build then fails too, and reports the cause.
            let _ = run(self.cargo("update").args(["tokio", "--recursive"]))?;
        }
        Ok(())
    }

    /// All packages that the build may use. If Cargo cannot list them, the build fails too and says why.
    fn dependencies(&self, features: &[&str]) -> Result<Vec<Package>> {
        let mut command = self.cargo("metadata");
        command.args(["--format-version=1", "--filter-platform", TARGET]).args(features);
        let json = run(&mut command)?.unwrap_or_default();
        Ok(serde_json::from_str::<Metadata>(&json).map(|metadata| metadata.packages).unwrap_or_default())
    }

    /// Returns the Cargo command for the build. If `unoptimized` is given, the packages whose manifests it
    /// lists are built without optimization. That stops rustc from inlining the functions that WASI lacks,
    /// which the simulator must find by name.
    fn build_command(&self, unoptimized: Option<&Inputs>) -> Result<Command> {
        let mut command = self.cargo(if unoptimized.is_some() { "rustc" } else { "build" });
        command.args(["--release", "--target", TARGET]).args(&self.selection);
        for name in rustflags::VARIABLES {
            command.env_remove(name);
        }
        self.flags.apply(&mut command);
        // Always set `CARGO_INCREMENTAL`, which overrides Cargo's profile and configuration. Its value affects
        // the generated code, and therefore the points at which simulated threads switch.
        command.env("CARGO_INCREMENTAL", "1");
        command.args(self.settings.iter().flat_map(|setting| ["--config", setting]));
        command.envs(PROFILE.map(|(key, value)| (format!("CARGO_PROFILE_RELEASE_{key}"), value)));
        if let Some(inputs) = unoptimized {
            // Disable optimization only for the user's packages, including path dependencies outside the
            // workspace. Cargo then need not recompile the other dependencies.
            let manifests = inputs.files().filter(|file| file.ends_with("Cargo.toml"));
            let names = manifests.filter_map(|manifest| package_name(directory_of(manifest)).ok());
            command.args(names.map(|name| format!("--config=profile.release.package.{name}.opt-level=0")));
            command.arg("--").args(gaps::link_flags(&self.directory, self.cache)?);
        }
        Ok(command)
    }

    /// Runs the Cargo `command`. The inner result holds the compiled WebAssembly module, or Cargo's error
    /// messages if the build failed.
    fn compile(&self, command: &mut Command) -> Result<Result<Vec<u8>, String>> {
        // Restore `Cargo.lock` after the build. Cargo removes the registry source of a patched crate from the
        // lock file, so the next build could choose another version of that crate.
        let lock = self.root.join("Cargo.lock");
        let unpatched = fs::read(&lock).ok();
        let outcome = run(command);
        unpatched.map_or(Ok(()), |bytes| update(&lock, &bytes))?;
        let file = self.cache.join(&self.artefact);
        match outcome? {
            Ok(_) => fs::read(&file).map(Ok).with_context(|| format!("cannot read {}", file.display())),
            Err(messages) => Ok(Err(messages)),
        }
    }

    /// Builds the sources that are instrumented for coverage. `inputs` lists the source files of the
    /// uninstrumented build.
    fn build_with_probes(
        &self,
        build: instrumentation::rust::Build<'_>,
        mirror: &Mirror,
        inputs: &Inputs,
    ) -> Result<Vec<u8>> {
        let compile = |unoptimized| {
            let mut command = self.build_command(unoptimized)?;
            build.configure(&mut command, &self.directory, &[])?;
            self.compile(&mut command)
        };
        let wasm = compile(None)?
            .map_err(|messages| instrumentation::compile_error(&mirror.restore_paths(&messages)))?;
        let wasm = with_visible_gaps(wasm, inputs, || compile(Some(inputs)))?;
        build.finish()?;
        Ok(wasm)
    }
}

/// The version of tokio 1 in the lock file of a workspace.
fn tokio_version(root: &Path) -> Option<(u32, u32)> {
    let lock: toml::Table = toml::from_str(&fs::read_to_string(root.join("Cargo.lock")).ok()?).ok()?;
    lock.get("package")?.as_array()?.iter().find_map(|package| {
        let version =
            package.get("version")?.as_str().filter(|_| package.get("name") == Some(&"tokio".into()))?;
        semver::Version::parse(version).ok().filter(|it| it.major == 1).map(|it| (1, it.minor as u32))
    })
}

/// Prints the first error of a failed WebAssembly build at once, because the native build that follows may be
/// slow.
fn report_failure(source: &Path, messages: &str) {
    diagnostics::output(first_error(messages));
    diagnostics::note(format_args!("checking whether a native build of {} fails too", shown(source)));
}

fn unsupported(messages: &str, native: Native) -> anyhow::Error {
    let mut errors = messages.lines().filter_map(|line| line.strip_prefix("error"));
    let (first, last) = (errors.next().unwrap_or_default(), errors.next_back());
    let errors = [Some(first), last]
        .into_iter()
        .flatten()
        .map(|error| error.split_once(": ").map_or(error, |(_, text)| text));
    let cause =
        format!("it builds natively, but not for WebAssembly ({})", errors.collect::<Vec<_>>().join("; "));
    Unsupported { cause, native }.into()
}

fn has_main(file: &Path) -> bool {
    fs::read_to_string(file).is_ok_and(|text| text.contains("fn main("))
}

/// Builds a program that is not part of a Cargo project.
fn build_file(source: &Path, probes: Option<&mut Probes>) -> Result<Module> {
    let files = if source.is_dir() { with_extension(source, "rs")? } else { vec![source.to_owned()] };
    let file = only(
        source,
        files.into_iter().filter(|file| has_main(file)).map(|file| (file.clone(), file)).collect(),
    )?;
    let (directory, cache) = (directory_of(&file), BuildDirectory::open(&file)?);
    add_target(directory, TARGET)?;
    let relative = Path::new(".").join(file.file_name().unwrap_or_default());
    let rustc = |input: &Path, output: &Path| {
        let mut command = Command::new("rustc");
        command.current_dir(directory).arg(input);
        command.args(["--edition=2021", "--crate-name=program", "-o"]).arg(output);
        command
    };
    let binary = quoted(&file.with_extension("bin"));
    let build = format!("rustc --edition=2021 -O {} -o {binary}", quoted(&file));
    let native = Native { build: Some(build), command: vec![binary] };
    let output = cache.path.join("program.wasm");
    let profile = ["-Copt-level=1", "-Cstrip=debuginfo", "-Cdebug-assertions=on", "-Coverflow-checks=on"];
    let flags = [&["--target", TARGET][..], &profile, &FLAGS].concat();
    let compile = |command: &mut Command| match run(command)? {
        Ok(_) => anyhow::Ok(Ok(fs::read(&output)?)),
        Err(messages) => Ok(Err(messages)),
    };
    let finish = |wasm, inputs: &Inputs, command: &mut Command| {
        with_visible_gaps(wasm, inputs, || {
            compile(command.arg("-Copt-level=0").args(gaps::link_flags(directory, &cache.path)?))
        })
    };
    if let Some(probes) = probes {
        let mut build = instrumentation::rust::Build::new(&cache.path, TARGET, probes);
        let mut command = rustc(&build.instrument_program(&file)?, &output);
        build.configure_rustc(command.args(flags), directory)?;
        let wasm = compile(&mut command)?.map_err(|messages| instrumentation::compile_error(&messages))?;
        let wasm = finish(wasm, &Inputs::recorded(source).unwrap_or_default(), &mut command)?;
        build.finish()?;
        return Ok(Module { wasm, native, notes: Vec::new() });
    }
    let failure = |messages: String| {
        report_failure(source, &messages);
        Err(match run(rustc(&relative, &cache.path.join("native")).arg("--emit=metadata"))? {
            Err(messages) => compile_error(source, &messages),
            Ok(_) => unsupported(&messages, native.clone()),
        })
    };
    // rustc has no build cache, so the host skips an unchanged build itself. `--emit=dep-info` quickly lists
    // the files and environment variables that the build would read.
    let rules = run(rustc(&relative, "-".as_ref()).args(&flags).arg("--emit=dep-info"))?;
    let read = dep_info::prerequisites(rules.as_deref().unwrap_or_default());
    let inputs = Inputs::from_iter(read.iter().map(|file| directory.join(file)));
    let version = run(Command::new("rustc").arg("-vV").current_dir(directory))?;
    let mut command = rustc(&relative, &output);
    let settings = format!("{:?}", (command.args(flags), version, &rules));
    let wasm = unless_unchanged(&cache.path.join("finished.wasm"), &settings, &inputs, || {
        compile(&mut command)?.map_or_else(failure, |wasm| finish(wasm, &inputs, &mut command))
    })?;
    inputs.record(source);
    let notes = gaps::version_note(directory)?.into_iter().chain(portability::notes(&inputs)).collect();
    Ok(Module { wasm, native, notes })
}

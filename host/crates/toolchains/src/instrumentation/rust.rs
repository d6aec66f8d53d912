//! Adds coverage probes to Rust code. It rewrites a copy of the user's packages, and links a small crate that
//! reports probe hits.
//!
//! Each probe reads its own environment variable at compile time. rustc lists these variables in its
//! dependency file, which therefore shows which probes were compiled and which were removed by `cfg`.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result};
use glomers_runtime::coverage::{INTERFACE, WIT};

use super::{Probes, SourceFile, compile_error, rust_source};
use crate::build_directory::BuildDirectory;
use crate::cargo::{cargo, package_name, workspace_root};
use crate::cargo_mirror::Mirror;
use crate::files::update;
use crate::inputs::{Inputs, dep_info};
use crate::subprocess::run;
use crate::{Profile, rust, rustflags, wasm32};

/// The prefix of the environment variable that each coverage probe reads at compile time. The probe's number
/// completes the name.
const VARIABLE: &str = "GLOMERS_PROBE_";

/// The package name of the Rust SDK. Projects contain a copy of the SDK, which gets no probes.
const SDK: &str = "guest-sdk";

/// The source of the `glomers_coverage` crate, which reports probe hits to the host. It avoids atomic
/// operations, because the simulator may switch threads at each one.
const PROBE_CRATE: &str = r#"#![no_std]
#[link(wasm_import_module = "INTERFACE")]
extern "C" {
    #[link_name = "hit"]
    fn report(probe: u32);
}

// Probes with higher numbers are reported every time.
const REMEMBERED: usize = 1 << 16;
static mut SEEN: [bool; REMEMBERED] = [false; REMEMBERED];

#[inline]
pub fn hit(probe: usize, _: Option<&str>) {
    if probe >= REMEMBERED || unsafe { !SEEN[probe] } {
        first_hit(probe);
    }
}

#[cold]
fn first_hit(probe: usize) {
    if probe < REMEMBERED {
        unsafe { SEEN[probe] = true };
    }
    unsafe { report(probe as u32) };
}

#[macro_export]
macro_rules! hit {
    ($probe:literal) => {
        $crate::hit($probe, ::core::option_env!(::core::concat!("VARIABLE", $probe)))
    };
}
"#;

/// The state of a Rust build with coverage probes.
pub(crate) struct Build<'a> {
    /// The cache directory reserved for coverage builds. Compiler output goes to its `target` subdirectory.
    cache: &'a Path,
    target: &'a str,
    probes: &'a mut Probes,
}

/// Builds the plugin crate in `directory` with coverage probes.
pub(crate) fn plugin(directory: &Path, profile: Profile, probes: &mut Probes) -> Result<Vec<u8>> {
    let root = workspace_root(directory)?;
    let cache = BuildDirectory::open(&root.join("coverage"))?;
    let mirror = Mirror::of(&root, &cache.path, Inputs::recorded(directory).as_ref())?;
    let (root, package) = (mirror.path(&root), dunce::canonicalize(mirror.path(directory))?);
    let profile = profile.for_crate(&root, &package);
    let mut command = rust::build_command(&root, std::slice::from_ref(&package), &profile)?;
    let mut build = Build::new(&cache.path, wasm32::TARGET, probes);
    build.instrument_packages(&mirror, &package, &[])?;
    let interface = cache.path.join("probes.wit");
    update(&interface, WIT.as_bytes())?;
    build.configure(
        &mut command,
        &root,
        &[format!("-Clink-arg=--component-type={}", interface.display())],
    )?;
    let messages = run(&mut command)?.map_err(|error| compile_error(&mirror.restore_paths(&error)))?;
    build.finish()?;
    rust::last_component(&messages)
}

impl<'a> Build<'a> {
    pub fn new(cache: &'a Path, target: &'a str, probes: &'a mut Probes) -> Build<'a> {
        Build { cache, target, probes }
    }

    /// Inserts coverage probes into the package in `directory` and its path dependencies. `directory` is
    /// inside `mirror`, the host's copy of the user's project. `features` are Cargo's feature selection
    /// arguments.
    pub fn instrument_packages(
        &mut self,
        mirror: &Mirror,
        directory: &Path,
        features: &[&str],
    ) -> Result<()> {
        let mut command = cargo(directory);
        command.args([
            "tree",
            "--quiet",
            "--edges=normal,no-proc-macro",
            "--prefix=none",
            "--target",
            self.target,
        ]);
        command.args(["--package", &package_name(directory)?]).args(features);
        let tree = run(&mut command)?.map_err(|error| compile_error(&mirror.restore_paths(&error)))?;
        // Collect the directories of the path dependencies. `cargo tree` prints a local package's directory
        // in parentheses after its name.
        let listed =
            tree.lines().filter_map(|line| line.trim_end_matches(" (*)").strip_suffix(')')?.split_once(" ("));
        let listed: BTreeSet<_> = listed.filter_map(|(_, path)| dunce::canonicalize(path).ok()).collect();
        // Files outside all packages count as user code, because they may be `#[path]` modules.
        let is_user_code = |directory: &Path| match (package_name(directory), dunce::canonicalize(directory))
        {
            (Ok(name), Ok(directory)) => name != SDK && listed.contains(&directory),
            _ => true,
        };
        let mut pending = vec![(mirror.path(Path::new("")), true)];
        while let Some((directory, is_wanted)) = pending.pop() {
            let is_wanted =
                if directory.join("Cargo.toml").is_file() { is_user_code(&directory) } else { is_wanted };
            // Skip symbolic links, because writing through one could modify the user's original files.
            for path in entries(&directory).into_iter().filter(|path| !path.is_symlink()) {
                if path.is_dir() {
                    pending.push((path, is_wanted));
                } else if is_wanted {
                    self.instrument_file(&path, mirror.original(&path))?;
                }
            }
        }
        Ok(())
    }

    /// Copies a Rust program that has no Cargo project into the cache, with all files that it uses, and
    /// inserts coverage probes into the copies. Returns the path of the copy of `main`, the program's root
    /// file.
    pub fn instrument_program(&mut self, main: &Path) -> Result<PathBuf> {
        let mut command = Command::new("rustc");
        command.current_dir(main.parent().unwrap_or(main)).arg(main);
        command.args([
            "--edition=2021",
            "--crate-name=program",
            "--emit=dep-info=-",
            "--target",
            self.target,
        ]);
        let rules = run(&mut command)?.map_err(|error| compile_error(&error))?;
        let mirror = Mirror::empty(self.cache);
        let originals: Result<BTreeSet<_>, _> =
            dep_info::prerequisites(&rules).iter().map(dunce::canonicalize).collect();
        for original in originals? {
            update(&mirror.path(&original), &fs::read(&original)?)?;
            self.instrument_file(&mirror.path(&original), original)?;
        }
        Ok(mirror.path(main))
    }

    fn instrument_file(&mut self, copy: &Path, original: PathBuf) -> Result<()> {
        if copy.extension().is_none_or(|extension| extension != "rs") {
            return Ok(());
        }
        let text = fs::read_to_string(copy).ok();
        match text.and_then(|text| rust_source::instrument(&text, &mut self.probes.count)) {
            Some((text, file)) => {
                update(copy, text.as_bytes())?;
                self.probes.files.push(SourceFile { path: original, ..file });
            }
            None => self.probes.skipped.push(original),
        }
        Ok(())
    }

    /// Compiles `glomers_coverage`, the crate that probes call, with the Rust toolchain that is active in
    /// `root`. Returns the rustc flags that make this crate available to the user's code.
    fn flags(&self, root: &Path) -> Result<Vec<String>> {
        // Delete the `.d` files of earlier coverage builds, because `finish` reads all `.d` files to learn
        // which probes were compiled. rustc writes new ones for the crates in this build.
        for (path, text) in self.dependency_files() {
            if text.contains(VARIABLE) {
                fs::remove_file(path)?;
            }
        }
        let directory = self.cache.join("probes");
        let source = directory.join("glomers_coverage.rs");
        update(
            &source,
            PROBE_CRATE.replace("INTERFACE", INTERFACE).replace("VARIABLE", VARIABLE).as_bytes(),
        )?;
        let mut command = Command::new("rustc");
        command.current_dir(root).args([
            "--edition=2021",
            "--crate-type=rlib",
            "-O",
            "--target",
            self.target,
        ]);
        run(command.arg(&source).arg("--out-dir").arg(&directory))?.map_err(|error| compile_error(&error))?;
        Ok(vec![
            format!("--extern=glomers_coverage={}", directory.join("libglomers_coverage.rlib").display()),
            format!("-Ldependency={}", directory.display()),
            // Coverage probes can trigger the `unreachable_code` lint, which must not fail the build of a
            // crate that denies warnings.
            "--cap-lints=warn".to_owned(),
        ])
    }

    /// Sets up a `cargo build` command for coverage: adds the rustc flags from [`Build::flags`] and
    /// `more_flags`, and redirects Cargo's output to the coverage cache.
    pub fn configure(&self, command: &mut Command, root: &Path, more_flags: &[String]) -> Result<()> {
        rustflags::append(command, self.target, &[&self.flags(root)?, more_flags].concat());
        command.envs(
            ["CARGO_TARGET_DIR", "CARGO_BUILD_BUILD_DIR"].map(|name| (name, self.cache.join("target"))),
        );
        Ok(())
    }

    /// Sets up a `rustc` command for coverage: adds the flags from [`Build::flags`], and makes rustc write a
    /// dependency file, which lists the compiled probes.
    pub fn configure_rustc(&self, command: &mut Command, root: &Path) -> Result<()> {
        let directory = self.cache.join("target").join(self.target);
        fs::create_dir_all(&directory)?;
        command
            .args(self.flags(root)?)
            .arg(format!("--emit=link,dep-info={}", directory.join("program.d").display()));
        Ok(())
    }

    /// After a successful build, drops the probes and files that were not compiled.
    pub fn finish(self) -> Result<()> {
        let rules: String = self.dependency_files().into_iter().map(|(_, text)| text).collect();
        let variables =
            rules.lines().filter_map(|line| line.strip_prefix("# env-dep:")?.strip_prefix(VARIABLE));
        let compiled: Result<BTreeSet<u32>, _> = variables.map(str::parse).collect();
        let compiled = compiled.context("cannot read rustc's dependency files")?;
        for file in &mut self.probes.files {
            file.functions.retain(|function| compiled.contains(&function.entry.probe));
            file.lines.retain(|line| compiled.contains(&line.probe));
        }
        let sources: BTreeSet<_> =
            rules.lines().filter_map(|line| Path::new(line.strip_suffix(':')?).file_name()).collect();
        self.probes.skipped.retain(|path| path.file_name().is_some_and(|name| sources.contains(name)));
        Ok(())
    }

    /// Returns the path and contents of each `.d` file that rustc wrote in the cache for `self.target`.
    fn dependency_files(&self) -> Vec<(PathBuf, String)> {
        let (mut pending, mut files) = (vec![self.cache.join("target").join(self.target)], Vec::new());
        while let Some(path) = pending.pop() {
            if path.is_dir() {
                pending.extend(entries(&path));
            } else if path.extension().is_some_and(|extension| extension == "d") {
                files.extend(fs::read_to_string(&path).ok().map(|text| (path, text)));
            }
        }
        files
    }
}

/// Lists the entries of `directory` in sorted order, so that every build numbers the coverage probes in the
/// same way.
fn entries(directory: &Path) -> BTreeSet<PathBuf> {
    fs::read_dir(directory).into_iter().flatten().flatten().map(|entry| entry.path()).collect()
}

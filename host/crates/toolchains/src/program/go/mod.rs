//! Builds Go programs for `wasip1` with the user's Go toolchain. An [overlay] replaces files of Go's standard
//! library to put goroutines under the simulator's control.

mod constraint;
mod directory;
mod modules;
pub(crate) mod node_source;
pub(crate) mod outline;
mod overlay;
mod parts;
mod patch;
mod port;
mod sockets;

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::UNIX_EPOCH;

use anyhow::{Context, Result, anyhow, bail, ensure};
use glomers_protocol::watch;
use serde::Deserialize;

pub use self::directory::Directory;
use self::directory::Selection;
pub use self::modules::StackPaths;
use self::overlay::Overlay;
use self::port::Port;
use super::{Module, Native, Unsupported, Variant, directory_of, has_files, only, quoted, shown};
use crate::build_directory::BuildDirectory;
use crate::compiler::SourceError;
use crate::files::update;
use crate::inputs::{self, Inputs};
use crate::instrumentation::{self, Probes};
use crate::integrity;
use crate::subprocess::{Interrupted, run};
use crate::tool::{Found, Missing, Tool};

/// The Go compiler for programs. Go 1.21 is the first version that supports `GOOS=wasip1`.
pub(super) const COMPILER: Tool = Tool { oldest: Some("1.21"), ..crate::go::COMPILER };

/// The variables to request from `go env`. They match the fields of [`Environment`].
const SETTINGS: &str = "GOROOT GOVERSION GOHOSTOS GOHOSTARCH GOMOD GOMODCACHE GOWORK GOFLAGS";

/// The values of `go env` that the build needs.
#[derive(Deserialize)]
#[serde(rename_all = "UPPERCASE")]
struct Environment {
    goroot: PathBuf,
    goversion: String,
    gohostos: String,
    gohostarch: String,
    gomod: String,
    gomodcache: PathBuf,
    gowork: String,
    goflags: String,
}

/// The options for one attempt to compile the program.
#[derive(Clone, Copy)]
struct Attempt {
    has_overlay: bool,
    /// Whether to set the `appengine` build tag. Older logging libraries, such as logrus 1.9.0, need it to
    /// compile without terminal support.
    has_appengine_tag: bool,
    /// Whether packages that fail to compile for WASI are replaced with translations of their Linux sources.
    may_port: bool,
}

impl Attempt {
    /// Returns the sets of build options to try, in order. Setting the `appengine` build tag comes before
    /// translating Linux-only packages for WASI. A program that needs only the tag is then built
    /// from its own sources.
    fn all(has_port: bool) -> Vec<Attempt> {
        let stock = Attempt { has_overlay: false, has_appengine_tag: false, may_port: false };
        let patched = Attempt { has_overlay: true, ..stock };
        let tagged = |attempt| Attempt { has_appengine_tag: true, ..attempt };
        let mut attempts = if has_port { Vec::new() } else { vec![patched, tagged(patched)] };
        attempts.extend([Attempt { may_port: true, ..patched }, stock, tagged(stock)]);
        attempts
    }
}

struct Build {
    go: Found,
    /// The working directory of the `go` command.
    directory: PathBuf,
    /// The package or the files to pass to `go build`.
    targets: Vec<String>,
    variables: Vec<(&'static str, PathBuf)>,
    flags: Vec<&'static str>,
    /// The build tags from the `PATH@tags` notation and from `GOFLAGS`.
    tags: Vec<String>,
    /// Go's reason for not using the toolchain that the project asks for.
    toolchain_error: Option<String>,
}

/// The settings that make `go build` read patched copies of source files: an `-overlay` file and a separate
/// `GOMODCACHE` directory.
#[derive(Default)]
struct Substitutes {
    /// The JSON file for `go build -overlay`, which maps source files to their replacements.
    overlay: Option<PathBuf>,
    module_cache: Option<PathBuf>,
}

/// Builds a Go program. If `probes` is given, inserts coverage probes and records them there.
pub(super) fn build(variant: &Variant, mut probes: Option<&mut Probes>) -> Result<Module> {
    let source = &variant.source;
    let mut build = Build::new(directory_of(source))?;
    let cache = BuildDirectory::open(source)?;
    let environment = build.isolate(source, &cache.path)?;
    build.add_tags(variant.features.as_deref().unwrap_or_default(), &environment)?;
    build.enter_package(source)?;
    let module = with_verified_output(&cache.path, |products| {
        build.first_that_compiles(source, |build| {
            build.finish(source, &environment, products, probes.as_deref_mut())
        })
    })?;
    Ok(build.with_toolchain_note(module, &environment))
}

/// Builds the `main` package with the import path `package`, which Go resolves from `directory`.
pub(super) fn build_package(directory: &Path, package: &str) -> Result<Module> {
    let mut build = Build::new(directory)?;
    // No real path contains a NUL, so this key cannot collide with the build directory of another program.
    let cache = BuildDirectory::open(&directory.join(format!("\0{package}")))?;
    let environment = build.isolate(directory, &cache.path)?;
    build.add_tags(&[], &environment)?;
    build.select_package(package, &environment)?;
    let finish = |products: &Path| build.finish(Path::new(package), &environment, products, None);
    let module = with_verified_output(&cache.path, finish)?;
    Ok(build.with_toolchain_note(module, &environment))
}

/// Calls `build` with the output directory, after removing any damaged output of earlier builds.
fn with_verified_output(cache: &Path, mut build: impl FnMut(&Path) -> Result<Module>) -> Result<Module> {
    let products = cache.join("products");
    integrity::guard(&products.with_extension("sum"), std::slice::from_ref(&products), || {
        fs::create_dir_all(&products).with_context(|| format!("cannot create {}", products.display()))?;
        build(&products)
    })
    .map_err(|error| error.downcast().map_or_else(|other| other, |it: SourceError| it.error))
}

/// Creates the error for an ordinary compile failure, which a native Go build would have too.
fn compile_error(source: &Path, messages: &str) -> anyhow::Error {
    match messages.contains(" requires go >= ") {
        true => anyhow!(
            "{} needs a newer version of Go; install it, or lower the `go` line:\n{messages}",
            shown(source)
        ),
        false => super::compile_error(source, messages),
    }
}

fn partial_patch_note(version: &str, losses: &[&str]) -> Option<String> {
    (!losses.is_empty()).then(|| {
        format!(
            "a part of the simulator's runtime patch does not apply to {version}: {}. Go {} supports the whole patch",
            losses.join("; "),
            COMPILER.version
        )
    })
}

fn untested_note(version: &str) -> Option<String> {
    let minor = crate::go::minor_version(&crate::tool::version_in(version)?);
    (!glomers_go_optimizer::KNOWN_VERSIONS.contains(&minor)).then(|| {
        format!(
            "{version} is untested for programs: the host optimizes its code less, and a failure may lack the stacks of \
             goroutines. Use Go {}, or a newer host",
            COMPILER.version
        )
    })
}

impl Build {
    fn new(directory: &Path) -> Result<Build> {
        let go =
            COMPILER.find().ok_or_else(|| Missing::new(&COMPILER, "go", "Go programs need".to_owned()))?;
        let directory = directory.to_owned();
        let (variables, flags, tags) = Default::default();
        Ok(Build {
            go,
            directory,
            targets: vec![".".to_owned()],
            variables,
            flags,
            tags,
            toolchain_error: None,
        })
    }

    /// Tries each set of Go files that could make up the program at `source`, and returns the first
    /// successful build. `finish` compiles one set.
    fn first_that_compiles(
        &mut self,
        source: &Path,
        mut finish: impl FnMut(&Build) -> Result<Module>,
    ) -> Result<Module> {
        let mut errors: Vec<(Vec<String>, anyhow::Error)> = Vec::new();
        for Selection { files, omitted } in self.selections(source)? {
            let fails_again = |(omitted_before, error): &(Vec<String>, anyhow::Error)| {
                let includes_failing_file =
                    |error: &SourceError| files.iter().any(|file| error.files.contains(file));
                omitted_before.iter().all(|file| omitted.contains(file))
                    && error.downcast_ref().is_some_and(includes_failing_file)
            };
            if errors.iter().any(fails_again) {
                continue;
            }
            self.targets = files.iter().map(|name| format!("./{name}")).collect();
            self.targets.extend(files.is_empty().then(|| ".".to_owned()));
            match finish(self) {
                Ok(mut module) => {
                    module.notes.extend((!omitted.is_empty()).then(|| {
                        format!(
                            "{} is built without {}, because they do not compile together",
                            shown(source),
                            omitted.join(", ")
                        )
                    }));
                    return Ok(module);
                }
                Err(error) if error.is::<Interrupted>() => return Err(error),
                // These files compile natively, but not for the simulator. Do not try a subset of them, which
                // would be a different program.
                Err(error) if error.is::<Unsupported>() => return Err(error),
                Err(error) => errors.push((omitted, error)),
            }
        }
        // Choose which failed build to report. Prefer the one with the fewest files, which has the fewest
        // irrelevant messages. However, omitting files can cause "undefined" errors. Report such a build only
        // if all builds have these errors, and then choose the one with the most files.
        let rank =
            |(omitted, error): &(Vec<String>, anyhow::Error)| match error.to_string().contains("undefined") {
                true => (true, omitted.len()),
                false => (false, usize::MAX - omitted.len()),
            };
        let (_, error) = errors.into_iter().min_by_key(rank).context("the program has no files")?;
        Err(self.with_toolchain_error(error))
    }

    fn with_toolchain_note(&self, mut module: Module, environment: &Environment) -> Module {
        module.notes.extend(self.toolchain_error.iter().map(|reason| {
            format!(
                "the build uses the installed {}, because Go cannot switch toolchains ({reason})",
                environment.goversion
            )
        }));
        module
    }

    fn with_toolchain_error(&self, error: anyhow::Error) -> anyhow::Error {
        match &self.toolchain_error {
            Some(reason) if !error.is::<Unsupported>() => anyhow!("{error:#}\n{reason}"),
            _ => error,
        }
    }

    /// Compiles the program, trying several sets of build options. Starts again if the result has a warning
    /// or an `Unsupported` error and a source file changed during the build, because the edit may be the real
    /// cause.
    fn finish(
        &self,
        source: &Path,
        environment: &Environment,
        products: &Path,
        probes: Option<&mut Probes>,
    ) -> Result<Module> {
        let (began, has_probes) = (watch::now(), probes.is_some());
        let result = self.try_attempts(source, environment, products, probes);
        let blames_tools = match &result {
            Ok(module) => !module.notes.is_empty(),
            Err(error) => error.is::<Unsupported>(),
        };
        if blames_tools && !has_probes {
            let manifests =
                self.directory.ancestors().flat_map(|above| ["go.mod", "go.sum"].map(|it| above.join(it)));
            let mut sources = Inputs::from_iter(manifests);
            let directories = Port::recall(self, environment, products)?.local_directories(self)?;
            sources.add_sources(&directories, &[".s"]);
            // Check the modification times of directories too, to detect removed files.
            let has_changed = |directory: &PathBuf| inputs::modified(directory) >= Some(UNIX_EPOCH + began);
            if sources.read_since(began).saved().is_some() || directories.iter().any(has_changed) {
                return self.try_attempts(source, environment, products, None);
            }
        }
        result
    }

    /// Tries each [`Attempt`] in order, and returns the first module that compiles.
    fn try_attempts(
        &self,
        source: &Path,
        environment: &Environment,
        products: &Path,
        probes: Option<&mut Probes>,
    ) -> Result<Module> {
        let mut patch = Overlay::new(&environment.goroot);
        let mut port = Port::recall(self, environment, products)?;
        let output = products.join("program.wasm");
        let (mut first_error, mut examined) = (None, String::new());
        for attempt in Attempt::all(!port.is_empty()) {
            let Attempt { has_overlay, may_port, .. } = attempt;
            let mut substitutes = Substitutes::default();
            let result = loop {
                if has_overlay {
                    let overlay = patch.write(products, &port.changes.replacements)?;
                    substitutes = Substitutes { overlay, module_cache: port.changes.module_cache.clone() };
                    if substitutes.overlay.is_none() {
                        break Err(String::new());
                    }
                }
                let Err(messages) = self.compile(attempt, &substitutes, &output)? else { break Ok(()) };
                if messages != examined
                    && let Some(mistake) = port.find_mistake(self, &messages)?
                {
                    bail!(SourceError {
                        error: compile_error(source, &mistake.messages),
                        files: mistake.files
                    });
                }
                examined.clone_from(&messages);
                let has_changed = has_overlay && patch.remove_rejected(&messages)
                    || may_port && port.extend(self, &messages)?;
                if !has_changed {
                    break Err(messages);
                }
            };
            match result {
                // Go's own runtime hides races between goroutines, and makes every socket fail.
                Ok(()) if !has_overlay => {
                    let (found, tested) = (&environment.goversion, COMPILER.version);
                    let cause = format!(
                        "the simulator's runtime patch does not apply to {found}; Go {tested} supports it"
                    );
                    bail!(Unsupported { cause, native: self.native() });
                }
                Ok(()) => {
                    let mut inputs =
                        inputs::go::of(&mut self.invocation("list", attempt, &substitutes), &self.targets)?;
                    if !port.is_empty() {
                        inputs.add_sources(&port.local_directories(self)?, &[".s"]);
                    }
                    let manifests = [&environment.gomod, &environment.gowork].map(Path::new);
                    inputs.merge(&manifests.into_iter().filter(|file| file.is_file()).collect());
                    inputs.record(&self.directory.join(source));
                    let output = match probes {
                        Some(probes) => self.compile_with_probes(attempt, substitutes, products, probes)?,
                        None => output,
                    };
                    let wasm =
                        fs::read(&output).with_context(|| format!("cannot read {}", output.display()))?;
                    ensure!(
                        wasm.starts_with(b"\0asm"),
                        "{} is a library, not a `main` package",
                        shown(source)
                    );
                    let notes = partial_patch_note(&environment.goversion, &patch.losses)
                        .or_else(|| untested_note(&environment.goversion));
                    return Ok(Module { wasm, native: self.native(), notes: Vec::from_iter(notes) });
                }
                // Give up. This program needs packages that were translated from Linux to WASI, and the
                // remaining build attempts do not use the translations.
                Err(messages) if !port.is_empty() && !messages.is_empty() => {
                    return Err(self.diagnose(source, &port.with_original_paths(&messages), products)?);
                }
                Err(messages) if !has_overlay => _ = first_error.get_or_insert(messages),
                Err(_) => {}
            }
        }
        Err(self.diagnose(source, &first_error.unwrap_or_default(), products)?)
    }

    fn command(&self) -> Command {
        let mut command = self.go.command();
        command.current_dir(&self.directory).env("PWD", &self.directory).envs(self.variables.iter().cloned());
        command.env_remove("GOOS").env_remove("GOARCH");
        command
    }

    fn wasm_command(&self) -> Command {
        let mut command = self.command();
        command.envs([("GOOS", "wasip1"), ("GOARCH", "wasm"), ("CGO_ENABLED", "0")]);
        command
    }

    /// Reads Go's settings with `go env`. Overrides those that would make Go write into the user's project or
    /// reject the `-overlay` files that patch its standard library.
    fn isolate(&mut self, source: &Path, cache: &Path) -> Result<Environment> {
        let settings = |build: &Build| run(build.command().args(["env", "-json"]).args(SETTINGS.split(' ')));
        let text = match settings(self)? {
            Ok(text) => text,
            // `go env` fails if it cannot download the Go version that the project requires. Retry with the
            // installed version, which usually works.
            Err(error) => {
                self.variables.push(("GOTOOLCHAIN", "local".into()));
                self.toolchain_error = error.lines().next_back().map(str::to_owned);
                settings(self)?.map_err(|_| compile_error(source, &error))?
            }
        };
        let mut environment: Environment =
            serde_json::from_str(&text).context("cannot read the output of `go env`")?;
        if environment.goflags.contains("-mod=mod") {
            self.flags.push("-mod=readonly");
        }
        if !matches!(environment.gowork.as_str(), "" | "off") {
            let copy = self.copy_workspace(Path::new(&environment.gowork), cache)?;
            self.variables.push(("GOWORK", copy));
        }
        // A downloaded Go toolchain is stored in the module cache, where `-overlay` may not replace files.
        // Access the toolchain through a symlink to avoid that restriction.
        #[cfg(unix)]
        if environment.goroot.starts_with(&environment.gomodcache) {
            let link = cache.join("goroot");
            let _ = fs::remove_file(&link);
            std::os::unix::fs::symlink(&environment.goroot, &link)?;
            self.go = self.go.at(link.join("bin/go"));
            self.variables.extend([("GOROOT", link.clone()), ("GOTOOLCHAIN", "local".into())]);
            environment.goroot = link;
        }
        Ok(environment)
    }

    /// Copies `go.work` into the cache, and makes the paths in it absolute. Any Go command may update the
    /// `go.work.sum` next to that file, and a build must not write into the user's project.
    fn copy_workspace(&self, file: &Path, cache: &Path) -> Result<PathBuf> {
        let root = directory_of(file);
        if root.join("vendor").is_dir() {
            return Ok(file.to_owned());
        }
        let json = run(self.command().args(["work", "edit", "-json"]).arg(file))?
            .map_err(|error| compile_error(file, &error))?;
        let work: serde_json::Value = serde_json::from_str(&json)?;
        let list = |key: &str| work[key].as_array().cloned().unwrap_or_default();
        let text = |value: &serde_json::Value| value.as_str().unwrap_or_default().to_owned();
        let absolute = |path: &serde_json::Value| {
            let path = root.join(text(path));
            serde_json::json!(dunce::canonicalize(&path).unwrap_or(path).to_string_lossy())
        };
        let mut lines = vec![format!("go {}", work["Go"].as_str().unwrap_or("1.18"))];
        lines.extend(work["Toolchain"].as_str().map(|name| format!("toolchain {name}")));
        lines.extend(
            list("Godebug")
                .iter()
                .map(|debug| format!("godebug {}={}", text(&debug["Key"]), text(&debug["Value"]))),
        );
        lines.extend(list("Use").iter().map(|module| format!("use {}", absolute(&module["DiskPath"]))));
        for replacement in list("Replace") {
            let (old, new) = (&replacement["Old"], &replacement["New"]);
            let target =
                if new["Version"].is_string() { new["Path"].clone() } else { absolute(&new["Path"]) };
            lines.push(format!(
                "replace {} {} => {target} {}",
                old["Path"],
                text(&old["Version"]),
                text(&new["Version"])
            ));
        }
        update(&cache.join("go.work"), (lines.join("\n") + "\n").as_bytes())?;
        update(&cache.join("go.work.sum"), &fs::read(root.join("go.work.sum")).unwrap_or_default())?;
        Ok(cache.join("go.work"))
    }

    /// Sets these build tags, in addition to those of `GOFLAGS`.
    fn add_tags(&mut self, tags: &[String], environment: &Environment) -> Result<()> {
        let is_valid =
            |tag: &&String| tag.chars().all(|letter| letter.is_alphanumeric() || "_.".contains(letter));
        if let Some(tag) = tags.iter().find(|tag| !is_valid(tag)) {
            bail!("{tag:?} is not a Go build tag; use letters, digits, `_` and `.`");
        }
        let configured = crate::go::tags_in(&environment.goflags);
        self.tags = configured.map(str::to_owned).chain(tags.iter().cloned()).collect();
        if !tags.is_empty() {
            self.variables
                .push(("GOFLAGS", format!("{} -tags={}", environment.goflags, self.tags.join(",")).into()));
        }
        Ok(())
    }

    /// Returns the `-tags` flag if `attempt` needs the `appengine` build tag. The flag overrides the tags in
    /// `GOFLAGS`, so it lists those tags too.
    fn tag_flag(&self, attempt: Attempt) -> Option<String> {
        let own: String = self.tags.iter().map(|tag| format!(",{tag}")).collect();
        attempt.has_appengine_tag.then(|| format!("-tags=appengine{own}"))
    }

    /// If `self.directory` has no Go files, sets it to the directory of the `main` package below it. Fails
    /// unless there is exactly one such package.
    fn enter_package(&mut self, source: &Path) -> Result<()> {
        if !has_files(&self.directory, "go") {
            let format = r#"{{if eq .Name "main"}}{{.Dir}}{{end}}"#;
            let pattern =
                if super::enclosing(&self.directory, "go.mod").is_some() { "./..." } else { "work" };
            let list = run(self.command().args(["list", "-e", "-f", format]).args(&self.flags).arg(pattern))?;
            let list = list.map_err(|error| compile_error(source, &error))?;
            let packages =
                list.lines().filter(|line| !line.is_empty()).map(|line| (line.into(), line.into()));
            self.directory = only(source, packages.collect())?;
        }
        Ok(())
    }

    /// Returns the candidate sets of files for the program at `source`.
    fn selections(&self, source: &Path) -> Result<Vec<Selection>> {
        let files = Directory::read(&self.directory);
        let named = files.all_mains().into_iter().find(|name| self.directory.join(name) == source);
        let main = match (named, files.mains(&self.tags)) {
            (Some(name), _) => name,
            // No file has a `main` function. Build the whole package, so that Go reports the error.
            (None, mains) if mains.is_empty() => return Ok(vec![Selection::default()]),
            (None, mains) => {
                only(source, mains.into_iter().map(|name| (self.directory.join(name), name)).collect())?
            }
        };
        let is_module = super::enclosing(&self.directory, "go.mod").is_some();
        Ok(files.selections(main, &self.tags, is_module, named.is_some()))
    }

    /// Checks that `package` is the import path of a `main` package, and selects it.
    fn select_package(&mut self, package: &str, environment: &Environment) -> Result<()> {
        let is_pattern = package.contains("...") || ["all", "std", "cmd", "tool", "work"].contains(&package);
        ensure!(
            package.starts_with(char::is_alphanumeric) && !is_pattern && !package.ends_with(".go"),
            "{package:?} is not the import path of a Go package, such as example.org/server/cmd/server"
        );
        let name_of = |path: &str| -> Result<Result<String, String>> {
            let mut go = self.command();
            go.env("GOOS", "linux").args(["list", "-find", "-buildvcs=false", "-f", "{{.Name}}"]);
            run(go.args(&self.flags).arg(path))
        };
        let mut found = name_of(package)?.map(|name| (package.to_owned(), name));
        // In GOPATH mode, a package's directory may lack the major version component of its import path, such
        // as `/v3`. Retry without that component.
        if found.is_err() && environment.gomod.is_empty() {
            let is_version =
                |part: &&str| part.strip_prefix('v').is_some_and(|number| number.parse::<u32>().is_ok());
            let mut parts: Vec<_> = package.split('/').collect();
            if let Some(index) = parts.iter().position(is_version) {
                parts.remove(index);
                found = name_of(&parts.join("/"))?.map(|name| (parts.join("/"), name)).or(found);
            }
        }
        match found {
            Ok((path, name)) if name == "main" => self.targets = vec![path],
            Ok(_) => bail!(
                "{package} is a library, not a `main` package; name the package that has the server's `main`"
            ),
            Err(messages) => {
                bail!("cannot find the Go package {package} from {}:\n{messages}", shown(&self.directory))
            }
        }
        Ok(())
    }

    fn compile(
        &self,
        attempt: Attempt,
        substitutes: &Substitutes,
        output: &Path,
    ) -> Result<Result<String, String>> {
        run(self.invocation("build", attempt, substitutes).arg("-o").arg(output).args(&self.targets))
    }

    /// Creates a `go build` or `go list` command that targets WebAssembly, with the flags for `attempt`.
    fn invocation(&self, subcommand: &str, attempt: Attempt, substitutes: &Substitutes) -> Command {
        let mut command = self.wasm_command();
        // These flags make the compiled module independent of the source's location, so that a saved test run
        // can be replayed on another machine.
        command.args([subcommand, "-trimpath", "-buildvcs=false"]).args(&self.flags);
        if let Some(overlay) = &substitutes.overlay {
            command.arg("-overlay").arg(overlay);
        }
        if let Some(cache) = &substitutes.module_cache {
            // Keep downloaded modules writable, so that the user can delete the build directory.
            command.env("GOMODCACHE", cache).arg("-modcacherw");
        }
        command.args(self.tag_flag(attempt));
        command
    }

    /// Compiles the program again with coverage probes, using the options in `attempt`, which have already
    /// succeeded. Returns the path of the instrumented module.
    fn compile_with_probes(
        &self,
        attempt: Attempt,
        substitutes: Substitutes,
        cache: &Path,
        probes: &mut Probes,
    ) -> Result<PathBuf> {
        let flags = self.flags.iter().copied().map(str::to_owned).chain(self.tag_flag(attempt));
        let selection: Vec<_> = flags.chain(self.targets.clone()).collect();
        let go = || {
            let mut go = self.wasm_command();
            go.envs(substitutes.module_cache.iter().map(|cache| ("GOMODCACHE", cache)));
            go
        };
        let overlay =
            instrumentation::go::overlay(&go, &selection, substitutes.overlay.as_deref(), cache, probes)?;
        let output = cache.join("instrumented.wasm");
        self.compile(attempt, &Substitutes { overlay: Some(overlay), ..substitutes }, &output)?
            .map_err(|messages| instrumentation::compile_error(&messages))?;
        Ok(output)
    }

    /// Explains a failed build. It builds the program natively to distinguish an ordinary compile error from
    /// a limitation of WebAssembly.
    fn diagnose(&self, source: &Path, messages: &str, cache: &Path) -> Result<anyhow::Error> {
        let mut list = self.command();
        list.env("CGO_ENABLED", "1").args(["list", "-e", "-deps", "-f"]);
        list.arg("{{if and .CgoFiles (not .Standard)}}{{.ImportPath}}{{end}}")
            .args(&self.flags)
            .args(&self.targets);
        let cgo = run(&mut list)?.unwrap_or_default();
        let cause = match cgo.split_whitespace().next() {
            Some(package) => format!("the package {package} uses cgo, which WebAssembly does not support"),
            None => {
                let mut native = self.command();
                native
                    .args(["build", "-buildvcs=false"])
                    .args(&self.flags)
                    .arg("-o")
                    .arg(cache.join("native"));
                if let Err(messages) = run(native.args(&self.targets))? {
                    return Ok(compile_error(source, &messages));
                }
                let first = messages.lines().find(|line| !line.starts_with('#'));
                format!("it builds natively, but not for WebAssembly ({})", first.unwrap_or_default().trim())
            }
        };
        Ok(Unsupported { cause, native: self.native() }.into())
    }

    fn native(&self) -> Native {
        let binary = quoted(&self.directory.join("node.bin"));
        let targets = shlex::try_join(self.targets.iter().map(String::as_str)).unwrap_or_default();
        let tags =
            if self.tags.is_empty() { String::new() } else { format!(" -tags {}", self.tags.join(",")) };
        let build = format!("go build -C {}{tags} -o node.bin {targets}", quoted(&self.directory));
        Native { build: Some(build), command: vec![binary] }
    }
}

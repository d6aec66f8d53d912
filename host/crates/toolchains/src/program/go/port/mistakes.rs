//! Checks whether a failed WebAssembly build of the user's Go code would also fail natively. If so, the host
//! reports the errors at once, and does not retry with other build tags or with packages ported to WASI.
//!
//! Usually, the source shows that the failing code uses nothing platform-specific. If it does not, this
//! module compiles the package natively to find out.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use anyhow::Result;

use super::super::Build;
use super::super::constraint::{Constraint, NATIVE};
use super::super::outline::{Outline, tokens};
use super::graph::{Graph, Package};
use super::{Port, targets_of};
use crate::subprocess::run;

/// Substrings of compile errors that may occur only on WebAssembly, even if the source has no
/// platform-specific code.
const PLATFORM_ERRORS: [&str; 6] =
    ["syscall.", "missing function body", "go:", "too big", "too large", "internal compiler error"];

/// Compile errors that occur on every platform.
pub(in super::super) struct Mistake {
    pub messages: String,
    /// The files of the `main` package that would still fail if its other files were left out of the build.
    pub files: BTreeSet<String>,
}

/// One error from the Go compiler's output.
struct Error<'m> {
    /// The name of the file with the error, without its directory.
    file: &'m str,
    /// The error message without its position.
    text: &'m str,
}

fn errors(messages: &str) -> impl Iterator<Item = Error<'_>> {
    messages.lines().filter(|line| !line.starts_with('\t')).filter_map(|line| {
        let (path, rest) = line.split_at(line.find(".go:")? + ".go".len());
        let (file, (_, text)) = (path.rsplit(['/', '\\']).next()?, rest.split_once(": ")?);
        (text != "too many errors").then_some(Error { file, text })
    })
}

impl Port<'_> {
    /// Extracts the platform-independent errors from a failed build's `messages`. Returns `None` if it finds
    /// none, in which case a build with other options or with packages ported to WASI may still succeed.
    pub fn find_mistake(&self, build: &Build, messages: &str) -> Result<Option<Mistake>> {
        let Some(last) = messages.lines().next_back() else { return Ok(None) };
        // If the output has no `# package` heading, Go failed while loading the packages, before compiling
        // them.
        if !messages.lines().any(|line| line.starts_with("# ")) {
            let native =
                self.native_errors(build, "-deps", &build.targets, |native| native.contains(last))?;
            return Ok(native.map(|messages| Mistake { messages, files: BTreeSet::new() }));
        }
        let graph = self.graph(build)?;
        let analysis = Analysis { port: self, build, graph: &graph };
        let (mut sections, mut files) = (Vec::new(), BTreeSet::new());
        for (package, messages) in graph.failed(messages) {
            if analysis.is_user_code(package)
                && let Some(section) = analysis.mistakes_in(package, messages)?
            {
                files.extend(analysis.failing_files(package, &section));
                sections.push(section);
            }
        }
        let messages = self.with_original_paths(&sections.join("\n"));
        Ok((!sections.is_empty()).then_some(Mistake { messages, files }))
    }

    /// Runs `go list` for this machine's platform and for Linux, because a package ported to WASI uses its
    /// Linux files. Returns the error messages if both runs fail with messages that satisfy `matches`.
    fn native_errors(
        &self,
        build: &Build,
        flag: &str,
        targets: &[String],
        matches: impl Fn(&str) -> bool,
    ) -> Result<Option<String>> {
        let mut found = None;
        for (system, architecture) in
            BTreeSet::from([(&*self.environment.gohostos, &*self.environment.gohostarch), ("linux", "amd64")])
        {
            let mut go = build.command();
            go.envs([("GOOS", system), ("GOARCH", architecture)]);
            // Enable cgo explicitly, so that a package that uses it also loads on a machine without a C
            // compiler.
            go.envs((flag == "-deps").then_some(("CGO_ENABLED", "1")));
            match run(go.args(["list", "-buildvcs=false", flag]).args(&build.flags).args(targets))? {
                Err(messages) if matches(&messages) => found = Some(messages),
                _ => return Ok(None),
            }
        }
        Ok(found)
    }
}

struct Analysis<'a> {
    port: &'a Port<'a>,
    build: &'a Build,
    graph: &'a Graph,
}

impl Analysis<'_> {
    /// Whether the package is the user's own code rather than a downloaded or vendored dependency.
    fn is_user_code(&self, package: &Package) -> bool {
        match &package.module {
            // `go list` reports no directory for a vendored module.
            Some(module) => {
                module.dir.as_ref().is_some_and(|dir| !self.port.is_cached(&self.port.original(dir)))
            }
            None => package.dir.starts_with(&self.build.directory),
        }
    }

    /// Returns those errors in `messages` that a native build of `package` would also report. The result
    /// starts with a `# package` heading, like Go's own output.
    fn mistakes_in(&self, package: &Package, messages: &str) -> Result<Option<String>> {
        let with_heading = |messages: &str| Ok(Some(format!("# {}\n{messages}", package.import_path)));
        let is_portable =
            self.graph.with_dependencies(package).iter().all(|package| self.is_portable(package));
        let differing = self.differing_files(package);
        let errors: Vec<_> = errors(messages).collect();
        let is_of_platform = |error: &Error<'_>| PLATFORM_ERRORS.iter().any(|part| error.text.contains(part));
        let uses_cgo =
            |name: &&str| Outline::of(&read(&package.dir, name)).imports.iter().any(|path| path == "C");
        if errors.is_empty() {
            // A missing `main` function is a linker error, which has no source position.
            let lacks_main = differing.is_empty() && messages.contains("main is undeclared");
            if lacks_main { with_heading(messages) } else { Ok(None) }
        } else if is_portable && !errors.iter().any(is_of_platform) {
            with_heading(messages)
        } else if differing.iter().any(uses_cgo) {
            Ok(None)
        } else {
            let matches = |native: &str| errors.iter().any(|error| native.contains(error.text));
            self.port.native_errors(self.build, "-export", &targets_of(self.build, package), matches)
        }
    }

    fn is_ported(&self, package: &Package) -> bool {
        self.port.changes.packages.contains(&package.import_path)
    }

    /// Whether `package` itself uses no platform-specific code. It must have the same files in WebAssembly
    /// and native builds, and may use `syscall` only for signal names. Its dependencies are not checked.
    fn is_portable(&self, package: &Package) -> bool {
        let uses_syscall = |name: &String| {
            tokens(&read(&package.dir, name)).windows(3).any(|tokens| match tokens {
                ["syscall", ".", name] => !name.starts_with("SIG"),
                [alias, r#""syscall""#, _] => !["import", "(", ";"].contains(alias),
                _ => false,
            })
        };
        let calls_system = package.imports_syscall() && package.go_files.iter().any(uses_syscall);
        !calls_system && !self.is_ported(package) && self.differing_files(package).is_empty()
    }

    /// Returns the files that are included in either the WebAssembly build or a native build, but not in
    /// both.
    fn differing_files<'p>(&self, package: &'p Package) -> Vec<&'p str> {
        let environment = self.port.environment;
        let host = [&*environment.gohostos, &environment.gohostarch, "gc", "cgo", std::env::consts::FAMILY];
        let differs = |name: &&String| {
            let constraint = Constraint::of(name, &read(&package.dir, name));
            [NATIVE, &host].iter().any(|platform| {
                constraint.holds(platform, &self.build.tags) != package.go_files.contains(name)
            })
        };
        let files = package.go_files.iter().chain(&package.ignored_go_files);
        files.filter(|name| !name.ends_with("_test.go")).filter(differs).map(String::as_str).collect()
    }

    /// Returns the files of the `main` package that fail regardless of which other files are built with them.
    fn failing_files(&self, failed: &Package, messages: &str) -> Vec<String> {
        let Some(main) = self.graph.main() else { return Vec::new() };
        let outline = |name: &str| Outline::of(&read(&main.dir, name));
        if main.import_path != failed.import_path {
            let needs_failed = |package| {
                self.graph
                    .with_dependencies(package)
                    .iter()
                    .any(|other| other.import_path == failed.import_path)
            };
            let fails = |name: &&String| {
                outline(name).imports.iter().filter_map(|path| self.graph.get(path)).any(needs_failed)
            };
            return main.go_files.iter().filter(fails).cloned().collect();
        }
        // If a name is declared twice or shadows a built-in function, return an empty list. The cause may be
        // an unrelated file in the directory, such as an old draft, rather than the files with the errors.
        let hides_built_in = |name: &String| {
            outline(name).declarations.iter().any(|name| ["min", "max", "clear"].contains(&&**name))
        };
        if messages.contains("redeclared")
            || messages.contains("already declared")
            || main.go_files.iter().any(hides_built_in)
        {
            return Vec::new();
        }
        errors(messages).map(|error| error.file.to_owned()).collect()
    }
}

fn read(directory: &Path, name: &str) -> String {
    fs::read_to_string(directory.join(name)).unwrap_or_default()
}

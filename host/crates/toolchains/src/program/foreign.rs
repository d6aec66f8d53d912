//! Explains what to do with a program in a language that the simulator cannot build.

use std::path::{Path, PathBuf};

use super::{Native, Unsupported, choices, detect, has_files, quoted, start_of};

/// A language that cannot be built for the simulator. The fields explain why, identify the language's files,
/// and give the command that runs them natively, if there is one.
struct Language {
    cause: &'static str,
    extensions: &'static [&'static str],
    project_files: &'static [&'static str],
    interpreter: &'static [&'static str],
}

const JVM: &str = "the JVM does not run on WebAssembly";

const LANGUAGES: &[Language] = &[
    Language { cause: JVM, extensions: &["jar"], project_files: &[], interpreter: &["java", "-jar"] },
    Language {
        cause: JVM,
        extensions: &["java", "kt", "scala", "clj"],
        project_files: &[
            "pom.xml",
            "build.gradle",
            "build.gradle.kts",
            "build.sbt",
            "project.clj",
            "deps.edn",
        ],
        interpreter: &[],
    },
    Language {
        cause: "the host does not build C, C++ or Zig programs. Compile it for wasm32-wasi, for example with \
                `zig cc -target wasm32-wasi -O2 -o node.wasm main.c`, and pass the .wasm file to --program",
        extensions: &["c", "cc", "cpp", "zig"],
        project_files: &["CMakeLists.txt", "build.zig"],
        interpreter: &[],
    },
    Language {
        cause: "there is no Ruby for the simulator",
        extensions: &["rb"],
        project_files: &["Gemfile"],
        interpreter: &["ruby"],
    },
];

impl Language {
    fn is_in(&self, directory: &Path) -> bool {
        self.project_files.iter().any(|name| directory.join(name).is_file())
            || self.extensions.iter().any(|extension| has_files(directory, extension))
    }
}

/// Whether a directory is a project in an unsupported language. Any Python or JavaScript files in it are then
/// assumed to be helper scripts.
pub(super) fn is_project(directory: &Path) -> bool {
    LANGUAGES.iter().any(|language| language.is_in(directory))
}

/// The error for a path that no toolchain recognises. `typed` is the path as the user gave it.
pub(super) fn explain(source: &Path, typed: &Path) -> anyhow::Error {
    let is_match = |language: &&Language| match source.is_dir() {
        true => language.is_in(source),
        false => {
            source.extension().is_some_and(|found| language.extensions.iter().any(|known| found == *known))
        }
    };
    let start = start_of(source);
    let is_executable =
        [&b"\x7fELF"[..], b"\xcf\xfa\xed\xfe", b"MZ", b"#!"].iter().any(|magic| start.starts_with(magic));
    let (cause, command) = match LANGUAGES.iter().find(is_match) {
        Some(Language { cause, interpreter: [interpreter, flags @ ..], .. }) if source.is_file() => {
            let script = shlex::try_quote(&source.to_string_lossy()).unwrap_or_default().into_owned();
            let flags = flags.iter().map(|flag| (*flag).to_owned());
            (
                *cause,
                [format!("\"$(command -v {interpreter})\"")]
                    .into_iter()
                    .chain(flags)
                    .chain([script])
                    .collect(),
            )
        }
        Some(language) if is_executable => (language.cause, vec![quoted(source)]),
        Some(language) => (language.cause, Native::placeholder().command),
        None if is_executable => {
            ("it is a native executable or script; pass its source to --program", vec![quoted(source)])
        }
        None => {
            let below = programs_below(source, 3);
            if !below.is_empty() {
                let choices = choices(&below);
                return anyhow::anyhow!(
                    "{} is not a program; choose one inside it:{choices}",
                    typed.display()
                );
            }
            return anyhow::anyhow!(
                "{} is not a program that the host can build; --program takes Go, Rust, Python or JavaScript source, or a WASI \
                 command (.wasm). --bin runs any native executable",
                typed.display()
            );
        }
    };
    Unsupported { cause: cause.to_owned(), native: Native { build: None, command } }.into()
}

/// Finds the subdirectories of `directory` that hold source code in a supported language, at most `depth`
/// levels down. The search does not descend into a directory that matches.
fn programs_below(directory: &Path, depth: usize) -> Vec<PathBuf> {
    let inner = crate::subdirectories(directory).unwrap_or_default().into_iter();
    let inner = inner.filter(|path| depth > 0 && crate::concerns_sources(path));
    inner
        .flat_map(|path| if detect(&path).is_some() { vec![path] } else { programs_below(&path, depth - 1) })
        .collect()
}

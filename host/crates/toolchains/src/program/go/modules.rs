//! Finds the user's local Go modules, and maps the paths in Go stack traces to the files in those modules.
//!
//! A build with `-trimpath` is the same on every machine, but the paths in its stack traces start with a
//! module path from `go.mod`. A module path need not resemble any directory on disk.

use std::path::{Path, PathBuf};

use super::super::{Kind, Variant, detect, directory_of, enclosing};
use crate::from_here;
use crate::project::go_manifest::Manifest;

/// A Go module whose source is in a local directory rather than in the module cache.
pub(super) struct Module {
    /// The module path, which is the prefix of its packages' import paths.
    path: String,
    pub root: PathBuf,
}

impl Module {
    /// The directory of the package with this import path, if the module has it.
    pub fn directory_of(&self, import: &str) -> Option<PathBuf> {
        Some(self.root.join(Path::new(import).strip_prefix(&self.path).ok()?)).filter(|path| path.is_dir())
    }
}

/// Returns the Go module that contains `directory`, the modules listed in the `go.work` file `workspace`, and
/// the local modules that their `replace` directives point to.
pub(super) fn local_modules(directory: &Path, workspace: Option<&Path>) -> Vec<Module> {
    let mut modules = workspace.map(modules_named_in).unwrap_or_default();
    modules.splice(..0, enclosing(directory, "go.mod").map(|root| module_in(root.to_owned())));
    let replacements: Vec<_> =
        modules.iter().flat_map(|module| modules_named_in(&module.root.join("go.mod"))).collect();
    modules.extend(replacements);
    modules
}

fn module_in(root: PathBuf) -> Module {
    let path = Manifest::read(&root.join("go.mod")).unwrap_or_default().value("module");
    Module { path: path.unwrap_or_default(), root }
}

/// Returns the local modules that the `use` and `replace` directives of a `go.work` or `go.mod` file point
/// to.
fn modules_named_in(file: &Path) -> Vec<Module> {
    let module = |words: Vec<String>| {
        let root = file.parent()?.join(words.last()?);
        let module = root.join("go.mod").is_file().then(|| module_in(root))?;
        let replaced = words.first().filter(|_| words.len() > 1);
        Some(Module { path: replaced.cloned().unwrap_or(module.path), ..module })
    };
    let manifest = Manifest::read(file).unwrap_or_default();
    ["use", "replace"].iter().flat_map(|keyword| manifest.directives(keyword)).filter_map(module).collect()
}

/// Translates the paths in one Go program's stack traces to the paths of the user's source files.
#[derive(Default)]
pub struct StackPaths {
    modules: Vec<Module>,
}

impl StackPaths {
    /// Creates a translator for the program at `path`. It translates nothing unless the program is Go source.
    pub fn of(path: &Path) -> StackPaths {
        let source = Variant::find(path).map(|variant| variant.source).ok();
        let Some(source) = source.filter(|source| matches!(detect(source), Some(Kind::Go))) else {
            return StackPaths::default();
        };
        let directory = directory_of(&source);
        let workspace = enclosing(directory, "go.work").map(|root| root.join("go.work"));
        let mut modules = local_modules(directory, workspace.as_deref());
        // If a program is built from a list of files, the paths in its stack traces start with `.` or
        // `command-line-arguments` instead of a module path.
        modules.extend(
            [".", "command-line-arguments"]
                .map(|path| Module { path: path.to_owned(), root: directory.to_owned() }),
        );
        modules.sort_by_key(|module| std::cmp::Reverse(module.path.len()));
        StackPaths { modules }
    }

    /// Rewrites the path in a stack frame, such as `\tnode/main.go:21 +0x5` or `main.run (node/main.go:21)`,
    /// so that it can be opened from the working directory. Returns `None` if the frame is not in the user's
    /// code.
    pub fn translate(&self, line: &str) -> Option<String> {
        let end = line.rfind(".go:")? + ".go".len();
        let start = line[..end].rfind(['\t', '('])? + 1;
        let file = self.modules.iter().find_map(|module| {
            let rest = line[start..end].strip_prefix(&module.path)?;
            let (version, inner) = rest.split_once('/')?;
            let file = (version.is_empty() || version.starts_with('@')).then(|| module.root.join(inner))?;
            dunce::canonicalize(file).ok()
        })?;
        Some([&line[..start], &from_here(&file), &line[end..]].concat())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::files::write;

    #[test]
    fn frames_lead_to_the_files_of_local_modules_only() {
        let root = tempfile::tempdir().unwrap();
        let root = dunce::canonicalize(root.path()).unwrap();
        for (name, text) in [
            ("go.work", "use (\n\t./node // Mine.\n\t\"./a b\"\n)\n"),
            ("node/go.mod", "module echo\nreplace a.b/lib v1.0.0 => ../fork\n"),
            ("node/cmd/main.go", ""),
            ("node/store/log.go", ""),
            ("a b/go.mod", "module echo/wire\n"),
            ("a b/wire.go", ""),
            ("fork/go.mod", "module other\n"),
            ("fork/lib.go", ""),
        ] {
            write(&root.join(name), text.as_bytes()).unwrap();
        }
        let paths = StackPaths::of(&root.join("node/cmd"));
        for (path, expected) in [
            ("echo/cmd/main.go", Some("node/cmd/main.go")),
            ("./main.go", Some("node/cmd/main.go")),
            ("echo/store/log.go", Some("node/store/log.go")),
            ("echo/wire/wire.go", Some("a b/wire.go")),
            ("a.b/lib@v1.0.0/lib.go", Some("fork/lib.go")),
            ("echoes/store/log.go", None),
            ("runtime/panic.go", None),
        ] {
            let expected = expected.map(|file| format!("at main.(*T).f ({}:7)", root.join(file).display()));
            assert_eq!(paths.translate(&format!("at main.(*T).f ({path}:7)")), expected);
        }
    }
}

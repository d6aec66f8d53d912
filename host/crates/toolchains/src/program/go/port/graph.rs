//! Reads a program's package graph from `go list`, and finds the packages that need porting to WASI.

use std::collections::{BTreeMap, BTreeSet};
use std::process::Command;

use anyhow::Result;

use crate::go_list;
pub(super) use crate::go_list::Package;
use crate::subprocess::run;

const UNIX: &str = "golang.org/x/sys/unix";

impl Package {
    pub fn is_unix(&self) -> bool {
        is_unix(&self.import_path)
    }

    /// Whether build constraints exclude any of the package's non-test files.
    pub fn has_other_files(&self) -> bool {
        self.ignored_go_files.iter().any(|file| !file.ends_with("_test.go"))
    }

    pub fn imports_syscall(&self) -> bool {
        self.imports.iter().any(|path| path == "syscall")
    }

    /// Whether build constraints exclude all of the package's files.
    fn is_excluded(&self) -> bool {
        self.go_files.is_empty() && self.has_other_files()
    }
}

/// Whether `path` is `golang.org/x/sys/unix`. In GOPATH mode, a vendored copy has the vendor directory as a
/// prefix.
fn is_unix(path: &str) -> bool {
    path.strip_suffix(UNIX).is_some_and(|prefix| prefix.is_empty() || prefix.ends_with("/vendor/"))
}

/// The packages of a program, by import path.
pub(super) struct Graph(BTreeMap<String, Package>);

impl Graph {
    /// Runs `go list -deps` with the flags and packages in `selection`. The graph is empty if the command
    /// fails.
    pub fn list(mut go: Command, selection: &[String]) -> Result<Graph> {
        let fields = "-json=ImportPath,Dir,GoFiles,Module,Name,Standard,IgnoredGoFiles,Imports";
        let list = run(go.args(["list", "-e", "-deps", fields]).args(selection))?.unwrap_or_default();
        Ok(Graph(
            go_list::parse(&list)?
                .into_iter()
                .map(|package| (package.import_path.clone(), package))
                .collect(),
        ))
    }

    /// Looks up a package by import path. Returns `None` for the standard library.
    pub fn get(&self, path: &str) -> Option<&Package> {
        self.0.get(path).filter(|package| !package.standard)
    }

    /// The imports of a package, without the standard library.
    pub fn imports<'g>(&'g self, package: &'g Package) -> impl Iterator<Item = &'g Package> {
        package.imports.iter().filter_map(|path| self.get(path))
    }

    /// The program's `main` package.
    pub fn main(&self) -> Option<&Package> {
        self.0.values().find(|package| package.name == "main")
    }

    /// The packages outside the standard library.
    pub fn packages(&self) -> impl Iterator<Item = &Package> {
        self.0.values().filter(|package| !package.standard)
    }

    /// Returns `package` and its direct and indirect dependencies, excluding the standard library.
    pub fn with_dependencies<'g>(&'g self, package: &'g Package) -> Vec<&'g Package> {
        let (mut found, mut pending) = (BTreeMap::new(), vec![package]);
        while let Some(package) = pending.pop() {
            if found.insert(&package.import_path, package).is_none() {
                pending.extend(self.imports(package));
            }
        }
        found.into_values().collect()
    }

    /// Returns the packages that cannot compile for WASI, because they have no files for it or depend on a
    /// Unix-only package.
    pub fn unbuildable(&self) -> BTreeSet<&str> {
        let is_missing = |path: &String| {
            is_unix(path) || self.0.get(path).is_some_and(|import| import.standard && import.is_excluded())
        };
        self.packages()
            .filter(|package| {
                package.is_unix() || package.is_excluded() || package.imports.iter().any(is_missing)
            })
            .map(|package| package.import_path.as_str())
            .collect()
    }

    /// The packages for which `go build` printed errors, each with its errors.
    pub fn failed<'m>(&self, messages: &'m str) -> Vec<(&Package, &'m str)> {
        let sections =
            messages.split("\n# ").map(|section| section.trim_start_matches("# ").split_once('\n'));
        sections.flatten().filter_map(|(path, errors)| Some((self.get(path.trim())?, errors))).collect()
    }

    /// Returns the imports of `package` that seem to lack a declaration on WASI. An import qualifies if the
    /// compiler's `errors` mention it and build constraints exclude some of its files.
    pub fn incomplete_imports<'g>(&'g self, package: &'g Package, errors: &str) -> Vec<&'g str> {
        let is_mentioned = |import: &&Package| {
            ["undefined: ", "(type ", "(type *"]
                .iter()
                .any(|text| errors.contains(&format!("{text}{}.", import.name)))
        };
        let imports = self.imports(package).filter(|import| import.has_other_files()).filter(is_mentioned);
        imports.map(|import| import.import_path.as_str()).collect()
    }
}

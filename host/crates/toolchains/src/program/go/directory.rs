//! Finds the programs in a directory of Go files, and the files that belong to each, without running Go.
//!
//! A directory is usually one package. However, some users keep several programs and old drafts in one
//! directory, and pass a list of files to `go build`.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use super::constraint::{Constraint, NATIVE, WASM};
use super::outline::Outline;
use crate::files::with_extension;

/// The Go files of a directory, sorted by name and excluding tests.
pub struct Directory {
    files: Vec<File>,
}

struct File {
    name: String,
    constraint: Constraint,
    outline: Outline,
}

/// A candidate set of files to pass to `go build`.
#[derive(Default, PartialEq, Eq)]
pub(super) struct Selection {
    /// The names of the files to build. An empty list selects the whole package.
    pub files: Vec<String>,
    /// The files that this selection omits, although a build of the whole directory would include them.
    pub omitted: Vec<String>,
}

impl File {
    fn has_main(&self) -> bool {
        self.outline.package == "main" && self.outline.declarations.contains("main")
    }

    fn conflicts_with(&self, other: &File) -> bool {
        self.outline.package != other.outline.package
            || !self.outline.declarations.is_disjoint(&other.outline.declarations)
    }

    /// Whether `other` declares a name that this file uses, or a method of a type that this file declares.
    fn needs(&self, other: &File) -> bool {
        other.outline.declarations.iter().any(|name| match name.split_once('.') {
            Some((owner, _)) => self.outline.declarations.contains(owner),
            None => self.outline.words.contains(name),
        })
    }
}

impl Directory {
    /// Parses a directory's files, given as pairs of name and contents.
    pub fn of<'f>(files: impl IntoIterator<Item = (&'f str, &'f str)>) -> Directory {
        let files = files
            .into_iter()
            .filter(|(name, _)| !name.starts_with(['.', '_']) && !name.ends_with("_test.go"));
        let parse = |(name, text): (&str, &str)| File {
            name: name.to_owned(),
            constraint: Constraint::of(name, &encoding_rs::UTF_8.decode(text.as_bytes()).0),
            outline: Outline::of(text),
        };
        let mut files: Vec<_> = files.map(parse).collect();
        files.sort_by(|a, b| a.name.cmp(&b.name));
        Directory { files }
    }

    pub(super) fn read(path: &Path) -> Directory {
        let read = |file: &Path| {
            Some((
                file.file_name()?.to_str()?.to_owned(),
                String::from_utf8_lossy(&fs::read(file).ok()?).into_owned(),
            ))
        };
        let files: Vec<_> =
            with_extension(path, "go").unwrap_or_default().iter().filter_map(|file| read(file)).collect();
        Directory::of(files.iter().map(|(name, text)| (name.as_str(), text.as_str())))
    }

    fn included<'d>(&'d self, platform: &'d [&str], tags: &'d [String]) -> impl Iterator<Item = &'d File> {
        self.files.iter().filter(move |file| file.constraint.holds(platform, tags))
    }

    /// The names of the files that a native build with these tags includes.
    pub fn names<'d>(&'d self, tags: &'d [String]) -> impl Iterator<Item = &'d str> {
        self.included(NATIVE, tags).map(|file| file.name.as_str())
    }

    /// The names of the files that have a `main` function and are part of a native build with these tags.
    pub fn mains<'d>(&'d self, tags: &'d [String]) -> Vec<&'d str> {
        self.included(NATIVE, tags).filter(|file| file.has_main()).map(|file| file.name.as_str()).collect()
    }

    /// The names of the files that Go includes when it builds the directory as a plugin, that is, for
    /// WebAssembly without custom tags.
    pub(super) fn plugin_names(&self) -> impl Iterator<Item = &str> {
        self.included(WASM, &[]).map(|file| file.name.as_str())
    }

    /// The files with a `main` function, whatever their build constraints.
    pub fn all_mains(&self) -> Vec<&str> {
        self.files.iter().filter(|file| file.has_main()).map(|file| file.name.as_str()).collect()
    }

    /// Whether the build constraint of the file `name` depends only on the platform, and not on a
    /// user-defined tag or `ignore`.
    pub fn is_for_other_platform(&self, name: &str) -> bool {
        self.files.iter().any(|file| file.name == name && file.constraint.names_only_platforms())
    }

    /// The user-defined build tags that the files' constraints mention.
    pub fn custom_tags(&self) -> BTreeSet<&str> {
        self.files.iter().flat_map(|file| file.constraint.custom_tags()).collect()
    }

    /// The import paths of all files in the directory.
    pub fn imports(&self) -> impl Iterator<Item = &str> {
        self.files.iter().flat_map(|file| &file.outline.imports).map(String::as_str)
    }

    /// Whether two files of a native build with `tags` declare the same name or different package names. Such
    /// a directory cannot compile as one package.
    pub fn has_conflict(&self, tags: &[String]) -> bool {
        has_conflict(&self.included(NATIVE, tags).collect::<Vec<_>>())
    }

    /// Returns the sets of files to try passing to `go build`, in order. `main` is the file with the
    /// program's `main` function. `is_named` means that the user gave the path of that file rather than its
    /// directory. In that case, the result also has smaller sets that omit other files.
    pub(super) fn selections(
        &self,
        main: &str,
        tags: &[String],
        is_module: bool,
        is_named: bool,
    ) -> Vec<Selection> {
        let Some(main) = self.files.iter().find(|file| file.name == main) else { return Vec::new() };
        let is_shared = |file: &&File| file.outline.package == "main" && !file.has_main();
        let whole: Vec<_> = [main].into_iter().chain(self.included(NATIVE, tags).filter(is_shared)).collect();
        let listing = |files: &[&File]| {
            let omitted = whole.iter().filter(|file| files.iter().all(|other| other.name != file.name));
            Selection {
                files: files.iter().map(|file| file.name.clone()).collect(),
                omitted: omitted.map(|file| file.name.clone()).collect(),
            }
        };
        let is_package = is_module && self.mains(tags) == [&main.name] && !self.differs_on_wasm(main, tags);
        let first = if is_package { Selection::default() } else { listing(&whole) };
        let mut selections = vec![first];
        if is_named {
            let has_foreign_files = is_package && self.included(NATIVE, tags).count() > whole.len();
            let is_new = |selection: &Selection| has_foreign_files || *selection != listing(&whole);
            selections
                .extend([listing(&self.needed_by(main, tags)), listing(&[main])].into_iter().filter(is_new));
            selections.dedup();
            if has_foreign_files || has_conflict(&whole) {
                selections.rotate_left(1);
            }
        }
        selections
    }

    /// Whether build constraints make the package a different program on WebAssembly. There are two cases. In
    /// the first, a WebAssembly-only file has a `main` function. In the second, a native-only file has an
    /// `init` function, and there is no WebAssembly-only file that could replace it.
    fn differs_on_wasm(&self, main: &File, tags: &[String]) -> bool {
        let only_on =
            |one, other| self.included(one, tags).filter(move |file| !file.constraint.holds(other, tags));
        match only_on(WASM, NATIVE).next() {
            Some(_) => only_on(WASM, NATIVE).any(File::has_main),
            None => {
                main.constraint.holds(WASM, tags) && only_on(NATIVE, WASM).any(|file| file.outline.has_init)
            }
        }
    }

    /// Returns the file `main` and the files whose declarations it uses, directly or indirectly. If build
    /// constraints exclude `main`, other excluded files are searched too, after the included ones.
    fn needed_by<'d>(&'d self, main: &'d File, tags: &'d [String]) -> Vec<&'d File> {
        let is_excluded = !main.constraint.holds(NATIVE, tags);
        let others = || self.included(NATIVE, tags).chain(self.files.iter().filter(|_| is_excluded));
        let mut chosen = vec![main];
        while let Some(next) = others().find(|other| {
            chosen.iter().any(|file| file.needs(other))
                && !chosen.iter().any(|file| file.conflicts_with(other))
        }) {
            chosen.push(next);
        }
        chosen[1..].sort_by_key(|file| &file.name);
        chosen
    }
}

fn has_conflict(files: &[&File]) -> bool {
    files.iter().enumerate().any(|(at, file)| files[..at].iter().any(|other| file.conflicts_with(other)))
}

#[cfg(test)]
mod tests {
    use super::*;

    const MAIN: (&str, &str) = ("main.go", "package main\ntype body int\nfunc main() { serve() }");
    const NODE: (&str, &str) = ("node.go", "package main\nfunc serve() {}");

    /// Returns the candidate file lists for building `main.go`, each joined with spaces. An empty string
    /// stands for the whole package.
    fn lists(files: &[(&str, &str)], is_named: bool) -> Vec<String> {
        let selections = Directory::of(files.iter().copied()).selections("main.go", &[], true, is_named);
        selections.iter().map(|selection| selection.files.join(" ")).collect()
    }

    #[test]
    fn excluded_files_leave_the_package_one_program() {
        for (name, header) in
            [("old.go", "//go:build ignore\n"), ("_old.go", ""), ("a_test.go", ""), ("a_windows.go", "")]
        {
            let draft = format!("{header}{}", MAIN.1);
            assert_eq!(lists(&[MAIN, NODE, (name, &draft)], false), [""], "{name}");
        }
    }

    #[test]
    fn a_named_file_is_built_without_a_conflicting_draft() {
        let files = [MAIN, NODE, ("draft.go", "package main\ntype body string\nfunc serve() {}")];
        assert_eq!(lists(&files, true), ["main.go node.go", "main.go", ""]);
        assert_eq!(lists(&files, false), [""]);
        assert_eq!(lists(&[MAIN, NODE], true), ["", "main.go"]);
    }

    #[test]
    fn the_program_for_linux_is_built_instead_of_a_stub() {
        let main = format!("//go:build linux\n{}", MAIN.1);
        let stub = ("other.go", "//go:build !linux\npackage main\nfunc main() {}");
        assert_eq!(lists(&[("main.go", &main), NODE, stub], false), ["main.go node.go"]);
        let handlers = ("echo_linux.go", "package main\nfunc init() {}");
        assert_eq!(lists(&[MAIN, handlers], false), ["main.go echo_linux.go"]);
    }
}

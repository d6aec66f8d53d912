//! Finds Go's `main` packages, and the programs that a list of files or a build tag selects.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use glomers_toolchains::program::GoDirectory;

use super::omissions::Omission;
use super::tree::{Source, Tree};
use super::{Program, Standing, has_protocol, is_node};
use crate::names::Hint;

/// The Go files of one directory.
struct Package<'t> {
    directory: &'t Path,
    sources: Vec<&'t Source>,
    files: GoDirectory,
}

/// The programs, and the `main` files that build constraints exclude.
pub(super) fn programs(tree: &Tree) -> (Vec<Program<'_>>, Vec<Omission>) {
    let mut directories = BTreeMap::<_, Vec<_>>::new();
    tree.with_extension(&["go"]).for_each(|file| directories.entry(file.directory()).or_default().push(file));
    let packages: Vec<_> =
        directories.into_iter().map(|(directory, sources)| Package::new(directory, sources)).collect();
    let (mut programs, mut excluded) = (Vec::new(), Vec::new());
    let commands = packages.iter().filter(|package| !package.files.all_mains().is_empty());
    let commands: Vec<_> = commands.map(|package| (package, reachable(package, &packages, tree))).collect();
    let is_unshared = |library: &&&Package<'_>| {
        let importers =
            commands.iter().filter(|(_, all)| all.iter().any(|it| it.directory == library.directory));
        importers.map(|(command, _)| command.files.all_mains().len()).sum::<usize>() == 1
    };
    for (package, libraries) in &commands {
        // A single-file program is built with the files in its directory that have no `main`.
        let imports_node =
            is_node(&package.shared()) || libraries.iter().any(|other| is_node(&other.sources));
        for (list, found) in [&mut programs, &mut excluded].into_iter().zip(package.programs()) {
            for mut program in found {
                program
                    .sources
                    .extend(libraries.iter().filter(is_unshared).flat_map(|library| library.shared()));
                let is_node = is_node(&program.sources);
                program.speaks_protocol = is_node || has_protocol(tree, package.directory, &["go", "mod"]);
                if program.standing == Standing::Node && !is_node && !imports_node {
                    program.standing = Standing::Uncertain;
                }
                list.push(program);
            }
        }
    }
    // Some repositories mark every program `ignore`, and build it by its file name. Elsewhere such a file is
    // a draft or a tool.
    let is_solution =
        |program: &Program<'_>| program.standing != Standing::Uncertain || program.hint.is_definite();
    excluded.retain(is_solution);
    if !programs.iter().any(is_solution) {
        programs.append(&mut excluded);
    }
    let omission = |program: &Program<'_>| {
        Omission::new(&program.path, "its build constraint excludes it; to grade it, pass it to --program")
    };
    (programs, excluded.iter().map(omission).collect())
}

impl<'t> Package<'t> {
    fn new(directory: &'t Path, sources: Vec<&'t Source>) -> Package<'t> {
        let files = GoDirectory::of(sources.iter().map(|file| (file.name(), file.text.as_str())));
        Package { directory, sources, files }
    }

    fn sources_named(&self, names: &[&str]) -> Vec<&'t Source> {
        self.sources.iter().copied().filter(|file| names.contains(&file.name())).collect()
    }

    /// The files of the default build that have no `main`.
    fn shared(&self) -> Vec<&'t Source> {
        let mains = self.files.all_mains();
        self.sources_named(&self.files.names(&[]).filter(|name| !mains.contains(name)).collect::<Vec<_>>())
    }

    fn file_program(&self, main: &str) -> Program<'t> {
        Program::new(self.directory.join(main), self.sources_named(&[main]))
    }

    /// The programs of a build with these tags, and their `main` files.
    fn programs_with<'p>(&'p self, tags: &'p [String]) -> (Vec<Program<'t>>, Vec<&'p str>) {
        let mains = self.files.mains(tags);
        let sources = || self.sources_named(&self.files.names(tags).collect::<Vec<_>>());
        let programs = match mains[..] {
            [_] if !self.files.has_conflict(tags) => vec![Program::new(self.directory.to_owned(), sources())],
            [main] => vec![Program::new(self.directory.join(main), sources())],
            _ => mains.iter().map(|main| self.file_program(main)).collect(),
        };
        (programs, mains)
    }

    /// Returns the package's programs, followed by those that build constraints exclude.
    fn programs(&self) -> [Vec<Program<'t>>; 2] {
        let (mut programs, mains) = self.programs_with(&[]);
        let mut excluded = self.files.all_mains();
        excluded.retain(|main| !mains.contains(main));
        let mut variants = Vec::new();
        let mut tags = self.files.custom_tags();
        tags.retain(|tag| Hint::of_feature(tag).number.is_some());
        // Tags that name the same challenge as the program's path are build options, not separate solutions.
        let is_option = |tag: &&str| {
            programs.iter().any(|program| program.hint.is_same_challenge(&Hint::of_feature(tag)))
        };
        if tags.iter().all(is_option) {
            tags.clear();
        }
        for tag in tags {
            let (tags, hint) = ([tag.to_owned()], Hint::of_feature(tag));
            let (tagged, tagged_mains) = self.programs_with(&tags);
            if let [program] = &tagged[..] {
                excluded.retain(|main| !tagged_mains.contains(main));
                variants.push(Program { hint, features: Some(tags.to_vec()), ..program.clone() });
            }
        }
        if let ([untagged], false) = (&mut programs[..], variants.is_empty()) {
            untagged.standing = Standing::Fallback;
        }
        programs.extend(variants);
        // A `main` for another platform belongs to the same program, so do not list it as an excluded one.
        excluded.retain(|main| mains.is_empty() || !self.files.is_for_other_platform(main));
        [programs, excluded.iter().map(|main| self.file_program(main)).collect()]
    }
}

/// The packages in the tree that `start` imports, directly or not.
fn reachable<'p, 't>(
    start: &'p Package<'t>,
    packages: &'p [Package<'t>],
    tree: &Tree,
) -> Vec<&'p Package<'t>> {
    let directory_of = |import: &str, manifest: &Source| -> Option<PathBuf> {
        let module = manifest.text.lines().find_map(|line| line.strip_prefix("module "))?;
        let module = module.split_whitespace().next()?.trim_matches('"');
        Some(manifest.directory().join(Path::new(import).strip_prefix(module).ok()?))
    };
    let manifests: Vec<_> = tree.with_extension(&["mod"]).collect();
    let (mut found, mut next) = (vec![start], 0);
    while let Some(package) = found.get(next).copied() {
        let imports = package.files.imports();
        for directory in
            imports.flat_map(|import| manifests.iter().filter_map(move |file| directory_of(import, file)))
        {
            let is_new = found.iter().all(|known| known.directory != directory);
            found.extend(packages.iter().find(|other| is_new && other.directory == directory));
        }
        next += 1;
    }
    found.split_off(1)
}

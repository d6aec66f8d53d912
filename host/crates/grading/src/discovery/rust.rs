//! Finds Cargo's binaries and examples, the programs that their features select, and lone Rust files.

use std::path::Path;

use toml_edit::DocumentMut;

use super::tree::{Source, Tree};
use super::{Program, REPLIES, Standing, has_protocol, is_node};
use crate::names::Hint;

/// A parsed `Cargo.toml`. An invalid file is treated as empty, because the build reports the error.
struct Manifest<'t> {
    source: &'t Source,
    document: DocumentMut,
}

pub(super) fn programs(tree: &Tree) -> Vec<Program<'_>> {
    let manifests = tree.sources.iter().filter(|source| source.name() == "Cargo.toml");
    let manifests: Vec<_> = manifests
        .map(|source| Manifest { source, document: source.text.parse().unwrap_or_default() })
        .collect();
    let manifest_of = |file: &Source| {
        let enclosing = manifests.iter().filter(|manifest| file.path.starts_with(manifest.directory()));
        enclosing.max_by_key(|manifest| manifest.directory().as_os_str().len())
    };
    let is_target = |file: &Source| {
        manifest_of(file).map_or(file.name() != "build.rs", |manifest| manifest.has_target(file))
    };
    let mains: Vec<_> = tree
        .with_extension(&["rs"])
        .filter(|file| file.text.contains("fn main(") && is_target(file))
        .collect();
    let libraries = manifests.iter().filter(|manifest| is_node(&manifest.library(tree)));
    let libraries: Vec<_> =
        libraries.filter_map(|manifest| Some((manifest.crate_name()?, manifest.library(tree)))).collect();
    let uses = |main: &Source, library: &str| {
        own_sources(main, tree).iter().any(|source| source.text.contains(&format!("{library}::")))
    };
    let mut programs = Vec::new();
    for main in &mains {
        let mut program = Program::new(main.path.clone(), own_sources(main, tree));
        program.speaks_protocol =
            has_protocol(tree, &main.path, &["rs", "toml"]) || is_node(&program.sources);
        let used = || libraries.iter().filter(|(name, _)| uses(main, name));
        let unshared = used().filter(|(name, _)| mains.iter().filter(|other| uses(other, name)).count() == 1);
        program.sources.extend(unshared.flat_map(|(_, sources)| sources));
        // A `main.rs` that shares its directory with other targets may still declare the modules there.
        let has_modules = main.has_line(&["mod ", "pub mod "]);
        let modules = || tree.with_extension(&["rs"]).filter(|file| file.path.starts_with(main.directory()));
        let imports_node = used().next().is_some() || has_modules && is_node(&Vec::from_iter(modules()));
        if !is_node(&program.sources) && !imports_node {
            program.standing = Standing::Uncertain;
        }
        if let Some(manifest) = manifest_of(main) {
            let is_only =
                mains.iter().filter(|other| other.path.starts_with(manifest.directory())).count() == 1;
            if is_only && has_modules {
                program.sources.extend(manifest.library(tree));
            }
            let is_general = is_only || main.path == manifest.directory().join("src/main.rs");
            programs.extend(manifest.variants(&mut program, is_general, tree));
        }
        programs.push(program);
    }
    programs
}

/// The source files of one binary. The modules beside a `main.rs` are included unless other targets share the
/// directory.
fn own_sources<'t>(main: &Source, tree: &'t Tree) -> Vec<&'t Source> {
    let is_shared = ["lib.rs", "bin"].iter().any(|name| main.directory().join(name).exists());
    let has_modules = main.name() == "main.rs" && !is_shared;
    let is_own =
        |file: &&Source| file.path == main.path || has_modules && file.path.starts_with(main.directory());
    tree.with_extension(&["rs"]).filter(is_own).collect()
}

impl<'t> Manifest<'t> {
    fn directory(&self) -> &Path {
        self.source.directory()
    }

    fn has_target(&self, file: &Source) -> bool {
        let inner = file.path.strip_prefix(self.directory()).unwrap_or(&file.path);
        let inner: Vec<_> = inner.iter().filter_map(|part| part.to_str()).collect();
        let is_named = || {
            ['"', '\''].iter().any(|quote| self.source.text.contains(&format!("{}{quote}", inner.join("/"))))
        };
        matches!(
            inner[..],
            ["src", "main.rs"]
                | ["src", "bin", _]
                | ["src", "bin", _, "main.rs"]
                | ["examples", _]
                | ["examples", _, "main.rs"]
        ) || file.name() != "build.rs" && is_named()
    }

    fn crate_name(&self) -> Option<String> {
        let name =
            ["lib", "package"].iter().find_map(|table| self.document.get(table)?.get("name")?.as_str());
        Some(name?.replace('-', "_"))
    }

    /// The files in `src` that are not binaries.
    fn library(&self, tree: &'t Tree) -> Vec<&'t Source> {
        let source = self.directory().join("src");
        tree.with_extension(&["rs"])
            .filter(|file| file.path.starts_with(&source) && !self.has_target(file))
            .collect()
    }

    /// The features that `feature` enables directly.
    fn listed_by(&self, feature: &str) -> Vec<&str> {
        let list = self.document.get("features").and_then(|features| features.get(feature)?.as_array());
        list.into_iter().flatten().filter_map(|name| name.as_str()).collect()
    }

    /// Returns `feature` and all features that it enables, directly or transitively.
    fn enabled_by<'m>(&'m self, feature: &'m str) -> Vec<&'m str> {
        let (mut found, mut next) = (vec![feature], 0);
        while let Some(feature) = found.get(next) {
            let new: Vec<_> =
                self.listed_by(feature).into_iter().filter(|name| !found.contains(name)).collect();
            found.extend(new);
            next += 1;
        }
        found
    }

    /// The Cargo features whose name refers to a challenge that the crate's code implements.
    fn challenge_features(&self, tree: &Tree) -> Vec<(&str, Hint)> {
        let code = || tree.with_extension(&["rs"]);
        let is_mentioned = |reply: &str| code().any(|file| file.mentions(reply));
        let is_used = |(name, hint): &(&str, Hint)| {
            let Some((_, reply)) = REPLIES.iter().find(|(number, _)| hint.number == Some(*number)) else {
                return false;
            };
            let test = format!("feature=\"{name}\"");
            let own = || code().filter(|file| file.path.starts_with(self.directory()));
            let is_tested = own().any(|file| file.text.replace(' ', "").contains(&test));
            // A name alone is not enough, because a feature such as `uuid` may only enable a dependency.
            match self.listed_by(name).is_empty() {
                true => is_tested,
                false => is_mentioned(reply),
            }
        };
        let features = self.document.get("features").and_then(|features| features.as_table_like());
        let named = features
            .into_iter()
            .flat_map(|table| table.iter())
            .map(|(name, _)| (name, Hint::of_feature(name)));
        named.filter(is_used).collect()
    }

    /// Creates a program for each non-default feature that selects a challenge. Such features often exclude
    /// each other, so each variant disables the default features that select a challenge. `is_general` says
    /// whether `program` is the package's main or only binary.
    fn variants(&self, program: &mut Program<'t>, is_general: bool, tree: &Tree) -> Vec<Program<'t>> {
        let mut features = self.challenge_features(tree);
        if !is_general {
            features.retain(|(_, hint)| hint.number == program.hint.number && !hint.parts.is_empty());
            features.retain(|_| program.hint.parts.is_empty());
        }
        // Features that name the same challenge as the program's path are options, not separate solutions.
        if features.iter().all(|(_, hint)| hint.is_same_challenge(&program.hint)) {
            return Vec::new();
        }
        let selects = |name: &&str| {
            self.enabled_by(name).iter().any(|name| features.iter().any(|(own, _)| own == name))
        };
        let mut kept = self.listed_by("default");
        kept.retain(|name| !selects(name));
        let defaults = self.enabled_by("default");
        let (on, off): (Vec<_>, Vec<_>) = features.iter().partition(|(name, _)| defaults.contains(name));
        let variant = |(name, hint): &&(&str, Hint)| Program {
            hint: hint.clone(),
            features: Some(kept.iter().chain([name]).map(|name| (*name).to_owned()).collect()),
            ..program.clone()
        };
        let variants: Vec<_> = off.iter().map(variant).collect();
        if !variants.is_empty() {
            // The source mentions the reply types of all variants, including those that are off by default.
            program.disabled_workloads = off.iter().filter_map(|(_, hint)| hint.number).collect();
            match on[..] {
                [] => program.standing = Standing::Fallback,
                [(_, hint)] => program.hint = hint.clone(),
                _ => program.hint = Hint::default(),
            }
        }
        variants
    }
}

//! Installs only those requirements that provide a program's imports. Building a package runs its code outside
//! the sandbox, so that is the last resort.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};

use anyhow::Result;
use glomers_protocol::{diagnostics, printable};

use super::missing::{Missing, modules_below, modules_in};
use super::requirements::{Origin, Requirement, Requirements, normalized};
use crate::build_directory::BuildDirectory;
use crate::python::{packages, pip};
use crate::tool::Found;
use crate::{files, from_here, integrity};

/// A way to get a requirement, from the safest to the least safe.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Step {
    /// Import from a local directory.
    Link,
    /// Install the wheel whose name resembles an import's.
    NamedWheel,
    /// Look into another wheel.
    OtherWheel,
    Build,
}

pub(super) struct Installer<'a> {
    file: PathBuf,
    requirements: Requirements,
    tool: &'a Found,
    /// The directories that pip has filled. They share no module, unless their requirements conflict.
    installed: Vec<Installation>,
    /// The local directories that are in use, by their entries.
    linked: BTreeMap<usize, PathBuf>,
    /// The entries that pip could not install, and whether it was allowed to build them.
    failed: BTreeSet<(usize, bool)>,
    /// Why requirements could not be installed.
    pub notes: Vec<String>,
    /// The same for requirements whose names resemble no import. They matter only if a module stays missing.
    unlikely_notes: Vec<String>,
}

/// A directory with some entries and their dependencies.
struct Installation {
    entries: Vec<usize>,
    is_built: bool,
    root: PathBuf,
}

impl<'a> Installer<'a> {
    pub fn new(file: PathBuf, tool: &'a Found) -> Installer<'a> {
        let (installed, linked, failed, notes, unlikely_notes) = Default::default();
        let requirements = Requirements::read(&file);
        Installer { requirements, file, tool, installed, linked, failed, notes, unlikely_notes }
    }

    /// The directories of packages, in the order of the module path. The build of a local directory precedes that
    /// directory, which may lack generated modules.
    pub fn roots(&self) -> Vec<PathBuf> {
        self.installed.iter().map(|it| &it.root).chain(self.linked.values()).cloned().collect()
    }

    /// The local directories that the file names.
    pub fn directories(&self) -> Vec<PathBuf> {
        self.requirements.entries.iter().filter_map(Requirement::directory).map(Path::to_owned).collect()
    }

    /// Adds a requirement that provides one of these modules to the [`Self::roots`]. Returns whether it found one.
    pub fn provide(&mut self, missing: &Missing) -> bool {
        let is_found = !missing.all.is_empty()
            && self.attempts(missing).into_iter().any(|(step, distance, index)| match step {
                Step::Link => self.link(index, missing),
                _ => self.add(index, step == Step::Build, missing, distance < UNLIKE),
            });
        if !is_found && !missing.needed.is_empty() && self.notes.is_empty() {
            self.notes.extend(self.unlikely_notes.drain(..).take(MAX_UNLIKELY_NOTES));
        }
        is_found
    }

    /// The ways to look for the missing modules, in order, each with its [`distance`] and its entry.
    fn attempts(&self, missing: &Missing) -> Vec<(Step, u8, usize)> {
        let mut attempts = Vec::new();
        let needs_package = missing.needed.iter().any(|it| !it.contains('.'));
        // An installed package may import a listed one that it does not declare, or that a hash kept pip from adding.
        let may_try_any = !missing.wanted.is_empty() || !self.installed.is_empty();
        for (index, entry) in self.requirements.entries.iter().enumerate() {
            let contents = match &entry.origin {
                Origin::Directory(path) => modules_below(path, 2),
                _ => BTreeSet::new(),
            };
            let distance = |modules| distance(&entry.name, &contents, modules);
            let to_any = distance(&missing.all);
            match entry.origin {
                Origin::Directory(_) => attempts.push((Step::Link, to_any, index)),
                Origin::Source => {}
                _ if to_any < UNLIKE => attempts.push((Step::NamedWheel, to_any, index)),
                _ if may_try_any => attempts.push((Step::OtherWheel, to_any, index)),
                _ => {}
            }
            // The build of a directory that is in use installs its dependencies.
            let is_in_use = self.linked.contains_key(&index) && !missing.needed.is_empty();
            let to_needed = distance(&missing.needed).min(if is_in_use { SIMILAR } else { UNLIKE });
            let to_possible = Some(distance(&missing.possible)).filter(|it| *it < SIMILAR);
            // A package can create its submodules at run time, so they justify no build of an unrelated entry.
            let to_needed = Some(to_needed).filter(|it| needs_package || *it < UNLIKE);
            attempts
                .extend(to_needed.into_iter().chain(to_possible).min().map(|it| (Step::Build, it, index)));
        }
        attempts.sort_unstable();
        attempts
    }

    /// Imports from the directory of an entry, if it has a missing module.
    fn link(&mut self, index: usize, missing: &Missing) -> bool {
        let entry = &self.requirements.entries[index];
        let Origin::Directory(path) = &entry.origin else { return false };
        let root = [path.join("src"), path.clone()].into_iter().find(|it| missing.is_in(it));
        root.filter(|_| !self.linked.contains_key(&index))
            .filter(|_| entry.marker().is_none_or(|it| pip::marker_holds(self.tool, it)))
            .is_some_and(|root| self.linked.insert(index, root).is_none())
    }

    /// Installs an entry, if it has a missing module. A failed build leaves a note.
    fn add(&mut self, index: usize, is_built: bool, missing: &Missing, is_likely: bool) -> bool {
        // A requirement that has a wheel would give the same modules if it were built.
        let has_wheel = matches!(self.requirements.entries[index].origin, Origin::Index | Origin::Wheel)
            && !self.failed.contains(&(index, false));
        let is_used = self.installed.iter().any(|it| it.entries.contains(&index));
        if is_used || is_built && has_wheel || self.failed.contains(&(index, is_built)) {
            return false;
        }
        let module = missing.needed.first().or(missing.possible.first()).map_or("", String::as_str);
        let reason = is_built.then(|| format!("no wheel in {} provides `{module}`", from_here(&self.file)));
        match self.install(&[index], reason, &|modules| !missing.all.is_disjoint(modules)) {
            Ok(None) => return false,
            Ok(Some(root)) => self.merge(Installation { entries: vec![index], is_built, root }),
            Err(error) => {
                self.failed.insert((index, is_built));
                let notes = if is_likely { &mut self.notes } else { &mut self.unlikely_notes };
                notes.extend(is_built.then(|| format!("{error:#}")));
                return false;
            }
        }
        true
    }

    /// Adds an installation. If others share a module with it, pip installs their entries together, so that it
    /// chooses versions that suit all of them, and so that a package has one directory.
    fn merge(&mut self, new: Installation) {
        let mut modules = modules_in(&new.root);
        modules.remove("bin");
        let overlaps = |it: &Installation| !modules.is_disjoint(&modules_in(&it.root));
        let mut group = Vec::from_iter(self.installed.extract_if(.., |it| overlaps(it)));
        group.push(new);
        if group.len() > 1 {
            let entries = Vec::from_iter(group.iter().flat_map(|it| it.entries.clone()));
            let is_built = group.iter().any(|it| it.is_built);
            let reason = is_built.then(|| "some requirements share a package".to_owned());
            match self.install(&entries, reason, &|_| true) {
                Ok(root) => group = Vec::from_iter(root.map(|root| Installation { entries, is_built, root })),
                Err(error) => self.notes.push(format!("{error:#}")),
            }
        }
        self.installed.extend(group);
    }

    /// Installs entries with their dependencies, and keeps them only if `is_wanted` accepts their modules. The cache
    /// remembers the modules in either case. pip builds packages only if there is a `reason` for that.
    fn install(
        &self,
        entries: &[usize],
        reason: Option<String>,
        is_wanted: &dyn Fn(&BTreeSet<String>) -> bool,
    ) -> Result<Option<PathBuf>> {
        let chosen = || entries.iter().map(|index| &self.requirements.entries[*index]);
        let (lines, may_build) = (Vec::from_iter(chosen().map(|it| it.line.clone())), reason.is_some());
        let key = blake3::hash(format!("{may_build} {lines:?}").as_bytes()).to_hex();
        let cache = BuildDirectory::open(&self.file)?;
        let place = cache.path.join(&key[..16]);
        let (target, record) = (place.join("packages"), place.join("modules.json"));
        let local = Vec::from_iter(chosen().filter_map(Requirement::directory));
        integrity::guard(&place.with_extension("sum"), &[target.clone(), record.clone()], || {
            let inputs = || packages::checksum_of(&self.file, &target, &local);
            let known =
                files::read_json::<([u8; 32], BTreeSet<String>)>(&record).filter(|it| it.0 == inputs());
            match known.map(|(_, modules)| is_wanted(&modules)) {
                Some(false) => return Ok(None),
                Some(true) if target.is_dir() => return Ok(Some(target.clone())),
                _ => {}
            }
            let _ = fs::remove_dir_all(&place);
            fs::create_dir_all(&target)?;
            if let Some(reason) = &reason {
                diagnostics::note(format_args!(
                    "{reason}, so pip builds `{}` from source, which runs its code outside the sandbox",
                    printable(&lines.join("`, `"))
                ));
            }
            let lists =
                [[&self.requirements.options[..], &lines].concat(), self.requirements.constraints(entries)];
            pip::install_one(self.file.parent().unwrap_or(&self.file), self.tool, &target, lists, may_build)?;
            let modules = modules_below(&target, MODULE_DEPTH);
            let is_kept = is_wanted(&modules);
            if is_kept {
                self.announce(&target)?;
            } else {
                fs::remove_dir_all(&target)?;
            }
            files::write_json(&record, &(inputs(), modules));
            Ok(is_kept.then(|| target.clone()))
        })
    }

    /// Names the packages that pip has installed in a directory.
    fn announce(&self, target: &Path) -> Result<()> {
        let names = files::with_extension(target, "dist-info")?;
        let names = names.iter().filter_map(|it| Some(it.file_stem()?.to_str()?.replace('-', " ")));
        let names = Vec::from_iter(names).join(", ");
        diagnostics::note(format_args!("installed from {}: {}", from_here(&self.file), printable(&names)));
        Ok(())
    }
}

/// The number of parts in the longest module name that is looked for in a requirement.
const MODULE_DEPTH: usize = 5;

/// Without a network, every requirement fails for the same reason.
const MAX_UNLIKELY_NOTES: usize = 3;

const SIMILAR: u8 = 2;
const UNLIKE: u8 = 3;

/// How much a requirement differs from the closest of these modules: 0 if it has the module's name, 1 if its
/// `contents` include the module's package, and 2 if the names overlap.
fn distance(name: &str, contents: &BTreeSet<String>, modules: &BTreeSet<String>) -> u8 {
    let to_module = |module: &String| match module.split('.').next().unwrap_or_default() {
        _ if normalized(module) == name => 0,
        package if contents.iter().any(|it| it.rsplit('.').next() == Some(package)) => 1,
        package if package.len() > 2 && name.contains(&normalized(package)) => SIMILAR,
        _ => UNLIKE,
    };
    modules.iter().map(to_module).min().unwrap_or(UNLIKE)
}

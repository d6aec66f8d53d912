//! Installs only those requirements that provide a program's imports. Building a package runs its code outside
//! the sandbox, so that is the last resort.

use std::collections::BTreeSet;
use std::fs;
use std::path::PathBuf;

use anyhow::Result;
use glomers_protocol::{diagnostics, printable};

use super::missing::{Missing, modules_below};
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
    /// The entries that are in use, and the attempts that have failed.
    used: BTreeSet<usize>,
    linked: BTreeSet<usize>,
    failed: BTreeSet<(usize, bool)>,
    /// Why requirements could not be installed.
    pub notes: Vec<String>,
}

impl<'a> Installer<'a> {
    pub fn new(file: PathBuf, tool: &'a Found) -> Installer<'a> {
        let (used, linked, failed, notes) = Default::default();
        Installer { requirements: Requirements::read(&file), file, tool, used, linked, failed, notes }
    }

    /// The local directories that the file names.
    pub fn directories(&self) -> Vec<PathBuf> {
        let origins = self.requirements.entries.iter().map(|it| &it.origin);
        origins
            .filter_map(|it| if let Origin::Directory(path) = it { Some(path.clone()) } else { None })
            .collect()
    }

    /// Returns a further directory of packages with one of these modules, if a requirement provides one.
    pub fn provide(&mut self, missing: &Missing) -> Option<PathBuf> {
        let mut attempts = Vec::new();
        let needs_package = missing.needed.iter().any(|it| !it.contains('.'));
        for (index, entry) in self.requirements.entries.iter().enumerate() {
            let to_any = distance(entry, &missing.all);
            match entry.origin {
                Origin::Directory(_) => attempts.push((Step::Link, to_any, index)),
                Origin::Source => {}
                _ if to_any < UNLIKE => attempts.push((Step::NamedWheel, to_any, index)),
                _ if !missing.wanted.is_empty() => attempts.push((Step::OtherWheel, to_any, index)),
                _ => {}
            }
            // The build of a directory that is in use installs its dependencies.
            let limit = UNLIKE - u8::from(self.linked.contains(&index));
            let to_needed = distance(entry, &missing.needed).min(limit);
            // A package can create its submodules at run time, so they justify no build of an unrelated entry.
            if needs_package || !missing.needed.is_empty() && to_needed < UNLIKE {
                attempts.push((Step::Build, to_needed, index));
            }
        }
        attempts.sort_unstable();
        for (step, distance, index) in attempts.into_iter().filter(|_| !missing.all.is_empty()) {
            let entry = &self.requirements.entries[index];
            // A requirement that has a wheel would give the same modules if it were built.
            let has_wheel = matches!(entry.origin, Origin::Index | Origin::Wheel)
                && !self.failed.contains(&(index, false));
            let root = match (step, &entry.origin) {
                (Step::Link, Origin::Directory(path)) => [path.join("src"), path.clone()]
                    .into_iter()
                    .find(|it| missing.is_in(it))
                    .filter(|_| entry.marker().is_none_or(|it| pip::marker_holds(self.tool, it))),
                _ if self.failed.contains(&(index, step == Step::Build)) => continue,
                (Step::Build, _) if has_wheel => continue,
                _ => self.install(index, step == Step::Build, missing).unwrap_or_else(|error| {
                    self.failed.insert((index, step == Step::Build));
                    self.notes
                        .extend((step == Step::Build && distance < UNLIKE).then(|| format!("{error:#}")));
                    None
                }),
            };
            if root.is_some()
                && if step == Step::Link { &mut self.linked } else { &mut self.used }.insert(index)
            {
                return root;
            }
        }
        None
    }

    /// Installs an entry with its dependencies, and keeps them only if they have a missing module. The cache
    /// remembers the modules in either case.
    fn install(&self, index: usize, may_build: bool, missing: &Missing) -> Result<Option<PathBuf>> {
        let Requirement { line, origin, .. } = &self.requirements.entries[index];
        let cache = BuildDirectory::open(&self.file)?;
        let place = cache
            .path
            .join(&blake3::hash(format!("{MODULE_DEPTH} {may_build} {line}").as_bytes()).to_hex()[..16]);
        let (target, record) = (place.join("packages"), place.join("modules.json"));
        let local = if let Origin::Directory(path) = origin { Some(path.as_path()) } else { None };
        integrity::guard(&place.with_extension("sum"), &[target.clone(), record.clone()], || {
            let inputs = || packages::checksum_of(&self.file, &target, local);
            let known =
                files::read_json::<([u8; 32], BTreeSet<String>)>(&record).filter(|it| it.0 == inputs());
            match known.map(|(_, modules)| missing.is_provided_by(&modules)) {
                Some(false) => return Ok(None),
                Some(true) if target.is_dir() => return Ok(Some(target.clone())),
                _ => {}
            }
            let _ = fs::remove_dir_all(&place);
            fs::create_dir_all(&target)?;
            let (file, shown) = (from_here(&self.file), printable(line));
            if may_build {
                let module = missing.needed.first().map_or("", String::as_str);
                diagnostics::note(format_args!(
                    "no wheel in {file} provides `{module}`, so pip builds `{shown}` from source, which runs its code outside the sandbox"
                ));
            }
            let lines = [&self.requirements.options[..], std::slice::from_ref(line)].concat();
            let directory = self.file.parent().unwrap_or(&self.file);
            pip::install_one(
                directory,
                self.tool,
                &target,
                [lines, self.requirements.constraints(index)],
                may_build,
            )?;
            let modules = modules_below(&target, MODULE_DEPTH);
            let is_needed = missing.is_provided_by(&modules);
            if is_needed {
                let names = files::with_extension(&target, "dist-info")?;
                let names = names.iter().filter_map(|it| Some(it.file_stem()?.to_str()?.replace('-', " ")));
                diagnostics::note(format_args!(
                    "installed from {file}: {}",
                    printable(&Vec::from_iter(names).join(", "))
                ));
            } else {
                fs::remove_dir_all(&target)?;
            }
            files::write_json(&record, &(inputs(), modules));
            Ok(is_needed.then(|| target.clone()))
        })
    }
}

/// The number of parts in the longest module name that is looked for in a requirement.
const MODULE_DEPTH: usize = 5;

const UNLIKE: u8 = 3;

/// How much a requirement differs from the closest of these modules: 0 if it has the module's name, 1 if it is a
/// directory that contains the module's package, and 2 if the names overlap.
fn distance(Requirement { name, origin, .. }: &Requirement, modules: &BTreeSet<String>) -> u8 {
    let contents = match origin {
        Origin::Directory(path) if !modules.is_empty() => modules_below(path, 2),
        _ => BTreeSet::new(),
    };
    let to_module = |module: &String| match module.split('.').next().unwrap_or_default() {
        _ if normalized(module) == *name => 0,
        package if contents.iter().any(|it| it.rsplit('.').next() == Some(package)) => 1,
        package if package.len() > 2 && name.contains(&normalized(package)) => 2,
        _ => UNLIKE,
    };
    modules.iter().map(to_module).min().unwrap_or(UNLIKE)
}

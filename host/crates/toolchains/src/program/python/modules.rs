//! Collects the modules that a Python program may import. Python resolves imports at run time, so the search
//! deliberately overestimates. It adds a module or directory of the project if its name occurs anywhere in a
//! file that has already been collected.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result};

use super::imports::{imports, is_standard};
use super::installer::modules_in;
use crate::Inputs;
use crate::program::{Native, Unsupported, directory_of};
use crate::python::project::project_of;

/// The paths of the project and of its installed packages inside the simulator. `shim/modules.py` uses the
/// same paths.
const PROJECT: &str = "/program";
const PACKAGES: &str = "/site-packages";

/// The limit on the total size of a program's Python source files. Every simulated node holds a copy of them
/// in memory.
const MAX_BYTES: usize = 32 << 20;

#[derive(Default)]
pub(super) struct Modules {
    /// The path of the file to run.
    pub entry: String,
    /// The text of each file, by its path in the simulator.
    pub files: BTreeMap<String, String>,
    pub inputs: Inputs,
    bytes: usize,
    /// Every word in the files collected so far.
    words: BTreeSet<String>,
    /// The top-level module names in the import statements of the files collected so far.
    imports: BTreeSet<String>,
}

pub(super) fn collect(entry: &Path, packages: &[PathBuf], native: &Native) -> Result<Modules> {
    let project = project_of(directory_of(entry));
    let mut modules = Modules { entry: PROJECT.to_owned(), ..Modules::default() };
    for part in entry.strip_prefix(project)?.iter().map(|part| part.to_string_lossy()) {
        modules.entry += &format!("/{part}");
        modules.words.insert(part.into_owned());
    }
    modules.words.extend(["__init__".to_owned(), "src".to_owned()]);
    modules.add(entry, modules.entry.clone())?;
    loop {
        let count = modules.files.len();
        modules.search(project, PROJECT, &[])?;
        for packages in packages {
            modules.search(packages, PACKAGES, &[])?;
        }
        if modules.bytes > MAX_BYTES {
            let cause = format!("it may import more than {} MiB of Python source", MAX_BYTES >> 20);
            return Err(Unsupported { cause, native: native.clone() }.into());
        }
        if modules.files.len() == count {
            return Ok(modules);
        }
    }
}

/// The top-level modules that a program imports, and that no directory has.
#[derive(Default)]
pub(super) struct Missing {
    /// Those without which the project's own code may fail.
    pub needed: BTreeSet<String>,
    /// Those and the optional ones. A package's own imports are optional, because pip has installed its dependencies.
    pub all: BTreeSet<String>,
    /// Whether the project's own code imports one of them, even as an option.
    pub is_wanted: bool,
}

impl Missing {
    pub fn is_provided_by(&self, modules: &BTreeSet<String>) -> bool {
        !self.all.is_disjoint(modules)
    }
}

/// The names with which a program can import a module that no statement names.
const DYNAMIC_IMPORTS: [&str; 5] =
    ["import_module", "__import__", "spec_from_file_location", "runpy", "exec("];

impl Modules {
    /// Follows the import statements from the entry point. `packages` are the directories of installed packages.
    /// A module in one of the `libraries`, which are local requirements, must be among those.
    pub fn missing(&self, project: &Path, packages: &[PathBuf], libraries: &[PathBuf]) -> Missing {
        let inner =
            libraries.iter().filter_map(|it| Some(Path::new(PROJECT).join(it.strip_prefix(project).ok()?)));
        let inner = Vec::from_iter(inner.filter(|it| !Path::new(&self.entry).starts_with(it)));
        let is_visible = |path: &&String| !inner.iter().any(|library| Path::new(path).starts_with(library));
        let (known, doubtful) = self.available(packages, &is_visible);
        let linked = libraries.iter().flat_map(|it| [modules_in(it), modules_in(&it.join("src"))]).flatten();
        let linked = Vec::from_iter(linked.map(|it| format!("{PACKAGES}/{it}")));
        let (mut missing, mut named, mut is_dynamic) = (Missing::default(), BTreeSet::new(), false);
        let mut unread = BTreeSet::from_iter(self.files.keys().filter(is_visible));
        let mut next = unread.take(&self.entry);
        while let Some(path) = next {
            let (text, is_own) = (&self.files[path], path.starts_with(PROJECT));
            is_dynamic |= is_own && DYNAMIC_IMPORTS.iter().any(|it| text.contains(it));
            // Nothing has installed the dependencies of a local directory.
            let is_linked = linked.iter().any(|it| Path::new(path.trim_end_matches(".py")).starts_with(it));
            for import in imports(text) {
                named.extend(import.names);
                let name = import.package;
                if !name.is_empty() && !is_standard(name) && !known.contains(name) {
                    missing.all.insert(name.to_owned());
                    let is_wanted = (is_own || is_linked) && !doubtful.contains(name);
                    missing.is_wanted |= is_wanted;
                    missing.needed.extend((is_wanted && !import.is_optional).then(|| name.to_owned()));
                }
            }
            let is_named = |path: &&String| {
                let name = path.trim_end_matches("/__init__.py").trim_end_matches(".py").rsplit('/').next();
                is_dynamic || name.is_some_and(|it| named.contains(it))
            };
            next = unread.iter().copied().find(is_named).and_then(|it| unread.take(it));
        }
        if is_dynamic {
            // Any word of an import line makes a package available to `import_module`.
            missing
                .all
                .extend(self.imports.iter().filter(|it| !is_standard(it) && !known.contains(*it)).cloned());
        }
        missing
    }

    /// The top-level modules that certainly exist, and those that may. A module deeper in the project needs a
    /// change of `sys.path`, and a namespace package may have parts in other requirements.
    fn available(
        &self,
        packages: &[PathBuf],
        is_visible: &dyn Fn(&&String) -> bool,
    ) -> (BTreeSet<String>, BTreeSet<String>) {
        let (mut known, mut doubtful) = (BTreeSet::new(), BTreeSet::new());
        for (root, name) in
            packages.iter().flat_map(|root| modules_in(root).into_iter().map(move |it| (root, it)))
        {
            let is_namespace = root.join(&name).is_dir() && !root.join(&name).join("__init__.py").exists();
            if is_namespace { &mut doubtful } else { &mut known }.insert(name);
        }
        let beside_entry = self.entry.rsplit_once('/').map_or(PROJECT, |it| it.0);
        for path in self.files.keys().filter(is_visible).filter(|it| it.starts_with(PROJECT)) {
            let path = path.trim_end_matches(".py");
            let below =
                [PROJECT, beside_entry].into_iter().filter_map(|it| path.strip_prefix(it)?.strip_prefix('/'));
            known.extend(below.filter_map(|it| it.split('/').next()).map(str::to_owned));
            doubtful.extend(path.split('/').skip(2).map(str::to_owned));
        }
        (known, doubtful)
    }

    /// Collects the modules below `directory` that the program may import. `inside` is the directory's path
    /// in the simulator. `above` lists the directories being searched, to detect cycles of symbolic links.
    fn search(&mut self, directory: &Path, inside: &str, above: &[PathBuf]) -> Result<()> {
        let (Ok(here), Ok(entries)) = (dunce::canonicalize(directory), fs::read_dir(directory)) else {
            return Ok(());
        };
        if above.contains(&here) || directory.join("pyvenv.cfg").exists() {
            return Ok(());
        }
        let above = [above, &[here]].concat();
        for entry in entries.flatten() {
            let (path, name) = (entry.path(), entry.file_name().to_string_lossy().into_owned());
            let wanted = if inside == PACKAGES { &self.imports } else { &self.words };
            if self.bytes > MAX_BYTES || !wanted.contains(name.strip_suffix(".py").unwrap_or(&name)) {
                continue;
            }
            if path.is_dir() {
                self.search(&path, &format!("{inside}/{name}"), &above)?;
            } else if name.ends_with(".py") && path.is_file() {
                self.add(&path, format!("{inside}/{name}"))?;
            }
        }
        Ok(())
    }

    fn add(&mut self, file: &Path, inside: String) -> Result<()> {
        if self.files.contains_key(&inside) {
            return Ok(());
        }
        self.inputs.add(file);
        self.inputs.add_scan(directory_of(file), &[".py"]);
        let bytes = fs::read(file).with_context(|| format!("cannot read {}", file.display()))?;
        // Python accepts other encodings if the file declares one, and Latin-1 is the usual one.
        let text = String::from_utf8(bytes)
            .unwrap_or_else(|error| error.as_bytes().iter().copied().map(char::from).collect());
        let text = text.trim_start_matches('\u{feff}');
        self.words.extend(words(text).map(str::to_owned));
        for line in text.lines() {
            let count = match words(line).next() {
                Some("import") => usize::MAX,
                Some("from") => 1,
                _ => continue,
            };
            self.imports.extend(words(line).skip(1).take(count).map(str::to_owned));
        }
        self.bytes += text.len();
        self.files.insert(inside, text.to_owned());
        Ok(())
    }
}

fn words(text: &str) -> impl Iterator<Item = &str> {
    text.split(|letter: char| !letter.is_alphanumeric() && !"_-".contains(letter))
        .filter(|word| !word.is_empty())
}

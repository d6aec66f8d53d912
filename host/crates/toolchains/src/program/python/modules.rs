//! Collects the modules that a Python program may import. Python resolves imports at run time, so the search
//! deliberately overestimates. It adds a module or directory of the project if its name occurs anywhere in a
//! file that has already been collected.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result};

use super::imports::{imports, words};
use crate::Inputs;
use crate::program::{Native, Unsupported, directory_of};
use crate::python::project::project_of;

/// The paths of the project and of its installed packages inside the simulator. `shim/modules.py` uses the
/// same paths.
pub(super) const PROJECT: &str = "/program";
pub(super) const PACKAGES: &str = "/site-packages";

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
    pub imports: BTreeSet<String>,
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

impl Modules {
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
        self.imports
            .extend(imports(text).iter().map(|it| it.package().to_owned()).filter(|it| !it.is_empty()));
        self.bytes += text.len();
        self.files.insert(inside, text.to_owned());
        Ok(())
    }
}

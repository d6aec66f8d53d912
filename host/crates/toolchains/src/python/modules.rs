//! Follows the imports of a plugin or a program, and so decides which files its component or image contains.
//! Paths are those that the guest sees. The search matches the finders in `sources.py` and in the programs' shim.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result};
use glomers_protocol::watch::Stamp;
use glomers_runtime::guest::Cache;
use glomers_runtime::sandbox::cache::record;
use serde::{Deserialize, Serialize};

use super::imports::{Import, Need, Statement, imports, literal, statements};
use super::packages::Root;
use crate::files;
use crate::vendored_sdk::SDK_DIR;

/// The public top-level modules of Python 3.14.
const STANDARD_MODULES: &str = include_str!("standard_modules.txt");

/// The modules that a build adds to a plugin or a workload.
const SDK_MODULES: [&str; 3] = [SDK_DIR, "wit_world", "componentize_py_types"];

/// The names with which code can call a function that it does not name.
const DYNAMIC_CALLS: [&str; 7] = ["globals", "locals", "vars", "getattr", "eval", "getmembers", "__dict__"];

/// Follows "imports MODULE" in the error for a module that exists, but that no import names.
pub(crate) const LEFT_OUT: &str = "by a computed name, so the build left it out; name it in an `import` statement, \
    or pass its literal name to `importlib.import_module`";

/// Following the imports of less source than this is faster than storing the result.
const MIN_CACHED_BYTES: usize = 100 << 10;

#[derive(Serialize, Deserialize)]
pub(crate) struct Module {
    /// The path on this machine.
    pub file: PathBuf,
    #[serde(skip)]
    pub text: String,
    pub is_installed: bool,
    need: Need,
    /// Whether it certainly imports a missing module.
    is_broken: bool,
}

#[derive(Default, Serialize, Deserialize)]
pub(crate) struct Modules {
    /// The guest's files: a path there, the path on this machine, and whether that is installed.
    mounts: Vec<(PathBuf, PathBuf, bool)>,
    /// The guest's `sys.path`. The first entry is in the project.
    search: Vec<PathBuf>,
    /// The directories that the code may add to `sys.path`.
    added: BTreeSet<PathBuf>,
    /// The file that runs as `__main__`.
    pub main: Option<PathBuf>,
    /// Whether the guest can read the metadata of packages, and whether it imports the module for that.
    pub has_metadata: bool,
    reads_metadata: bool,
    /// Whether the user's code imports a module by a name that it computes.
    pub is_dynamic: bool,
    pub files: BTreeMap<PathBuf, Module>,
    pending: Vec<PathBuf>,
    /// The [`version`] of each path on this machine that the walk has looked at.
    seen: RefCell<BTreeMap<String, String>>,
    /// The directories in which an import has found a module.
    pub used: BTreeSet<PathBuf>,
    /// The dotted names of the modules that nothing provides.
    pub missing: BTreeMap<String, Need>,
    /// The strings that a computed name may be, and that name no module.
    pub absent_literals: BTreeSet<String>,
}

fn is_provided(name: &str) -> bool {
    name.starts_with('_') || STANDARD_MODULES.split_whitespace().chain(SDK_MODULES).any(|it| it == name)
}

fn is_identifier(word: &str) -> bool {
    !word.is_empty() && word.chars().all(|letter| letter.is_alphanumeric() || letter == '_')
}

fn literals<'t>(tokens: impl IntoIterator<Item = &'t &'t str>) -> impl Iterator<Item = &'t str> {
    tokens.into_iter().filter_map(|it| literal(it))
}

/// A value that changes with a file's contents, or with a directory's entries.
fn version(path: &Path) -> String {
    format!("{:?}", Stamp::of(path).map(|stamp| (stamp, crate::inputs::modified(path))))
}

fn read(file: &Path) -> Result<String> {
    let bytes = fs::read(file).with_context(|| format!("cannot read {}", file.display()))?;
    // Python accepts other encodings if the file declares one, and Latin-1 is the usual one.
    let (text, _, is_other) = encoding_rs::UTF_8.decode(&bytes);
    Ok(if is_other { encoding_rs::mem::decode_latin1(&bytes) } else { text }.into_owned())
}

impl Modules {
    /// Prepares a walk through `roots`, which the guest sees at these `places`.
    pub fn new<'a>(
        roots: impl Iterator<Item = &'a Root>,
        places: Vec<PathBuf>,
        search: Vec<PathBuf>,
    ) -> Modules {
        let mounts = places.into_iter().zip(roots).flat_map(|(at, root)| {
            root.parts.iter().map(move |(inside, real)| (at.join(inside), real.clone(), root.is_installed))
        });
        Modules { mounts: mounts.collect(), search, ..Modules::default() }
    }

    /// Walks from the file `entry`, unless an earlier walk has seen the same files.
    pub fn starting_at(mut self, entry: PathBuf) -> Result<Modules> {
        let key = blake3::hash(&serde_json::to_vec(&(&self, &entry, env!("CARGO_PKG_VERSION")))?);
        let stored =
            record::load(&Cache::for_user(), &key).and_then(|json| serde_json::from_slice(&json).ok());
        let is_current =
            |it: &Modules| it.seen.borrow().iter().all(|(path, old)| *old == version(path.as_ref()));
        if let Some(mut stored) = stored.filter(is_current) {
            stored.files.values_mut().try_for_each(|it| read(&it.file).map(|text| it.text = text))?;
            return Ok(stored);
        }
        self.walk([entry])?;
        if self.bytes() > MIN_CACHED_BYTES {
            record::store(&Cache::for_user(), &key, serde_json::to_vec(&self).ok().as_deref());
        }
        Ok(self)
    }

    pub fn bytes(&self) -> usize {
        self.files.values().map(|it| it.text.len()).sum()
    }

    /// Adds those of these files that exist, and everything that they import.
    pub(super) fn walk(&mut self, starts: impl IntoIterator<Item = PathBuf>) -> Result<()> {
        starts.into_iter().try_for_each(|path| self.add(&path, Need::Certain))?;
        self.follow_pending()?;
        // A later file may call a function that seemed unused.
        if self.missing.values().any(|need| *need == Need::Unlikely) {
            self.pending
                .extend(self.files.iter().filter(|(_, it)| !it.is_installed).map(|(path, _)| path.clone()));
        }
        self.follow_pending()
    }

    fn follow_pending(&mut self) -> Result<()> {
        while let Some(path) = self.pending.pop() {
            let (text, scope) = (self.files[&path].text.clone(), (self.added.len(), self.is_dynamic));
            self.follow(&path, &statements(&text))?;
            // The earlier imports may find more now.
            if scope != (self.added.len(), self.is_dynamic) {
                self.missing.clear();
                self.pending = self.files.keys().cloned().collect();
            }
        }
        Ok(())
    }

    /// Whether a module below a local directory lacks something that the directory's build may provide.
    pub(super) fn needs_build(&self, directory: &Path) -> bool {
        let mut inside = self.files.values().filter(|it| !it.is_installed && it.file.starts_with(directory));
        inside.any(|it| it.is_broken || self.reads_metadata)
    }

    /// Paths for the modules that a computed name can reach in one step, and that are not among the files.
    pub fn left_out(&self) -> BTreeSet<PathBuf> {
        let parents = BTreeSet::from_iter(self.files.keys().flat_map(|it| it.ancestors().skip(1)));
        let is_reached =
            |it: PathBuf| parents.contains(&*it) || self.files.contains_key(&it.with_extension("py"));
        let mut paths = BTreeSet::new();
        for place in parents.iter().map(|it| it.to_path_buf()).chain(self.search.clone()) {
            let rivals =
                if self.search.contains(&place) { &self.search } else { std::slice::from_ref(&place) };
            let is_unused =
                |name: &String| !is_provided(name) && !rivals.iter().any(|it| is_reached(it.join(name)));
            paths.extend(
                self.children(&place).into_iter().filter(is_unused).map(|name| place.join(name + ".py")),
            );
        }
        paths
    }

    /// The paths on this machine that the guest may see at `path`, each with the index of its mount.
    fn real(&self, path: &Path) -> impl Iterator<Item = (PathBuf, usize)> {
        self.mounts.iter().zip(0..).filter_map(move |((at, real, _), mount)| {
            let real = PathBuf::from_iter(real.iter().chain(path.strip_prefix(at).ok()?));
            self.seen.borrow_mut().entry(real.to_string_lossy().into()).or_insert_with(|| version(&real));
            Some((real, mount))
        })
    }

    /// The names of the modules and packages in a directory.
    fn children(&self, directory: &Path) -> BTreeSet<String> {
        let entries = self.real(directory).flat_map(|(it, _)| files::entries(&it));
        let is_module =
            |it: &PathBuf| it.extension().map_or_else(|| it.is_dir() && !it.is_symlink(), |it| it == "py");
        let names = entries.filter(is_module).filter_map(|it| Some(it.file_stem()?.to_str()?.to_owned()));
        names.filter(|it| is_identifier(it) && !it.starts_with("__")).collect()
    }

    fn add(&mut self, path: &Path, need: Need) -> Result<()> {
        if self.files.get(path).is_some_and(|it| it.need >= need) {
            return Ok(());
        }
        let Some((file, mount)) = self.real(path).find(|(it, _)| it.is_file()) else { return Ok(()) };
        let (text, is_installed) = (read(&file)?, self.mounts[mount].2);
        self.files.insert(path.to_owned(), Module { file, text, is_installed, need, is_broken: false });
        self.pending.push(path.to_owned());
        Ok(())
    }

    /// Adds what the file at `path` imports.
    fn follow(&mut self, path: &Path, statements: &[Statement<'_>]) -> Result<()> {
        let Module { is_installed, need: limit, .. } = self.files[path];
        let tokens = || statements.iter().flat_map(|(_, tokens)| tokens);
        if !is_installed && tokens().any(|it| it.starts_with("sys.path") || it.ends_with("addsitedir")) {
            let names = BTreeSet::from_iter(literals(tokens()).flat_map(|it| it.split('/')));
            path.ancestors().skip(1).for_each(|directory| self.add_to_path(directory, &names));
        }
        let mut all = imports(statements, self.main.as_deref() == Some(path));
        // The standard library imports the time zones by computed names.
        let zones = tokens().any(|it| it.ends_with("ZoneInfo")).then(|| "tzdata.*".to_owned());
        all.extend(zones.map(|module| Import {
            module,
            members: Vec::new(),
            need: Need::Unlikely,
            function: None,
        }));
        let mut is_broken = false;
        for mut import in all {
            let is_optional = is_installed && (import.need < Need::Certain || import.function.is_some());
            import.need = if is_optional { Need::Unlikely } else { import.need.min(limit) };
            let is_metadata =
                format!("{}.{}", import.module, import.members.concat()).starts_with("importlib.metadata");
            self.reads_metadata |= self.has_metadata && is_metadata && !is_installed;
            if import.module.ends_with('*') && import.module.starts_with(['*', '.']) {
                self.is_dynamic |= !is_installed;
                // A library's tables of names can be anywhere, and its files are not the user's.
                if is_installed {
                    (import.module, import.need) = (".*".to_owned(), Need::Unlikely);
                }
            }
            for (name, need) in self.import(path, &import)? {
                let is_unused = import.function.is_some_and(|it| !is_installed && self.is_unused(it));
                let need = if is_unused { Need::Unlikely } else { need };
                is_broken |= need == Need::Certain;
                self.missing.entry(name).and_modify(|it| *it = need.max(*it)).or_insert(need);
            }
        }
        self.files.entry(path.to_owned()).and_modify(|it| it.is_broken = is_broken);
        // A computed name may be any string in the user's code, also one of a list or before `:attribute`.
        for name in literals(tokens()).filter(|_| !is_installed).flat_map(|it| it.split([',', ':'])) {
            if self.is_dynamic && name.trim_matches('.').split('.').all(is_identifier) {
                let module = name.to_owned() + if name.ends_with('.') { "*" } else { "" };
                let import = Import { module, members: Vec::new(), need: Need::Possible, function: None };
                let absent = self.import(path, &import)?;
                self.absent_literals.extend(absent.into_iter().map(|(name, _)| name));
            }
        }
        Ok(())
    }

    /// Puts a directory on the search path, and those below it that have these names.
    fn add_to_path(&mut self, directory: &Path, names: &BTreeSet<&str>) {
        if self.real(directory).any(|(it, _)| it.is_dir()) {
            self.added.insert(directory.to_owned());
            for name in names.iter().filter(|it| !["", ".", ".."].contains(it)) {
                self.add_to_path(&directory.join(name), names);
            }
        }
    }

    /// Whether a top-level function's name occurs only in its definition, and no code looks up names.
    fn is_unused(&self, function: &str) -> bool {
        let own = self.files.values().filter(|it| !it.is_installed);
        let words =
            own.flat_map(|it| it.text.split(|letter: char| !letter.is_alphanumeric() && letter != '_'));
        let mut uses = words.filter(|it| *it == function || DYNAMIC_CALLS.contains(it));
        !function.is_empty() && !function.starts_with("__") && uses.nth(1).is_none()
    }

    /// Adds the modules of an import in the file at `importer`. Returns those that are missing.
    fn import(&mut self, importer: &Path, import: &Import<'_>) -> Result<Vec<(String, Need)>> {
        let relative = import.module.trim_start_matches('.');
        let (mut parts, mut places) = (Vec::new(), self.search.clone());
        if let levels @ 1.. = import.module.len() - relative.len() {
            let package = importer.ancestors().nth(levels).unwrap_or(importer);
            let roots = self.search.iter().filter_map(|root| Some((root, package.strip_prefix(root).ok()?)));
            let Some((root, inside)) = roots.max_by_key(|(root, _)| *root) else { return Ok(Vec::new()) };
            parts.extend(inside.iter().filter_map(|it| it.to_str()));
            places.insert(0, root.clone());
        }
        parts.extend(relative.split('.').filter(|it| !it.is_empty()));
        if parts == ["*"] || parts.first() == Some(&SDK_DIR) {
            return Ok(Vec::new());
        }
        let mut missing = self.load(places, &parts, importer, import)?;
        for place in self.added.clone() {
            let others = self.load(vec![place], &parts, importer, import)?;
            missing = if others.is_empty() { others } else { missing };
        }
        Ok(if parts.first().is_some_and(|it| is_provided(it)) { Vec::new() } else { missing })
    }

    /// Adds the module with these `parts` from `places`, its parents and the import's members.
    fn load(
        &mut self,
        mut places: Vec<PathBuf>,
        parts: &[&str],
        importer: &Path,
        import: &Import<'_>,
    ) -> Result<Vec<(String, Need)>> {
        let (mut missing, mut file, need) = (Vec::new(), None, import.need);
        for (count, part) in parts.iter().enumerate() {
            if let Some(prefix) = part.strip_suffix('*') {
                self.add_all(&places, prefix, need.min(Need::Possible))?;
                return Ok(missing);
            }
            let Some(found) = self.find(&places, part, need)? else {
                missing.push((parts[..=count].join("."), need));
                break;
            };
            (file, places) = found;
            if places.is_empty() {
                return Ok(missing);
            }
        }
        let package = file.as_ref().map_or("", |it| &self.files[it].text).to_owned();
        let exports = if import.members == ["*"] { statements(&package) } else { Vec::new() };
        let exports =
            exports.iter().filter(|(_, tokens)| tokens.first().is_some_and(|it| it.starts_with("__all__")));
        let members = import.members.iter().copied().chain(exports.flat_map(|(_, tokens)| literals(tokens)));
        for member in Vec::from_iter(members.filter(|it| missing.is_empty() && is_identifier(it))) {
            // The package's `__init__.py` may define the member, unless that file is the importer.
            let may_define = file.as_ref().is_some_and(|it| it != importer);
            let is_defined =
                || may_define && [member, "import *", "__getattr__"].iter().any(|it| package.contains(it));
            if self.find(&places, member, need)?.is_none() && !is_defined() {
                let need = if may_define { need.min(Need::Possible) } else { need };
                missing.push((format!("{}.{member}", parts.join(".")), need));
            }
        }
        // A directory that merely has a package's name must not keep that package from being installed.
        let is_in_directory = file.is_none() && missing.first().is_none_or(|(name, _)| name.contains('.'));
        if is_in_directory && (!missing.is_empty() || import.members.is_empty()) {
            missing.extend(parts.first().map(|top| (format!("{top}.__init__"), need.min(Need::Possible))));
        }
        Ok(missing)
    }

    /// Adds the module `name` from the first of `places` that has it. Returns its file, which a namespace or a
    /// native extension lacks, and the places of its submodules.
    fn find(
        &mut self,
        places: &[PathBuf],
        name: &str,
        need: Need,
    ) -> Result<Option<(Option<PathBuf>, Vec<PathBuf>)>> {
        for place in places {
            let candidates = [place.join(name).join("__init__.py"), place.join(format!("{name}.py"))];
            let rank = |path| Some(self.real(path).find(|(it, _)| it.is_file())?.1);
            if let Some((_, path)) = candidates.iter().filter_map(|it| Some((rank(it)?, it))).min() {
                self.add(path, need)?;
                self.used.insert(place.clone());
                let inner = (*path == candidates[0]).then(|| place.join(name));
                return Ok(Some((Some(path.clone()), Vec::from_iter(inner))));
            }
        }
        let is_directory = |path: &PathBuf| {
            self.real(path).any(|(it, _)| it.is_dir())
                || self.mounts.iter().any(|(at, ..)| at.starts_with(path))
        };
        let portions = Vec::from_iter(places.iter().map(|it| it.join(name)).filter(is_directory));
        self.used.extend(portions.iter().filter_map(|it| Some(it.parent()?.to_owned())));
        let mut others = places.iter().flat_map(|it| self.real(it)).flat_map(|(it, _)| files::entries(&it));
        let is_native =
            |it: PathBuf| it.file_prefix() == Some(name.as_ref()) && it.extension() == Some("so".as_ref());
        Ok((!portions.is_empty() || !is_provided(name) && others.any(is_native)).then_some((None, portions)))
    }

    /// Adds the modules in `places` whose names start with `prefix`, and their submodules.
    fn add_all(&mut self, places: &[PathBuf], prefix: &str, need: Need) -> Result<()> {
        let names = BTreeSet::from_iter(places.iter().flat_map(|it| self.children(it)));
        for name in
            names.iter().filter(|it| it.starts_with(prefix) && !["test", "tests"].contains(&it.as_str()))
        {
            if let Some((_, inner)) = self.find(places, name, need)? {
                self.add_all(&inner, "", need)?;
            }
        }
        Ok(())
    }
}

//! Finds the modules that a Python program imports, and that neither the project nor a package provides.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use super::imports::{Import, Need, imports, is_standard, words};
use super::modules::{Modules, PACKAGES, PROJECT};
use crate::files;

/// The missing modules. A name has dots if its parent package exists.
#[derive(Default)]
pub(super) struct Missing {
    /// Those without which the project's own code may fail.
    pub needed: BTreeSet<String>,
    /// The top-level modules that it may import, even on a condition, and those that a package imports on none.
    pub possible: BTreeSet<String>,
    /// Those that the project's own code imports anywhere.
    pub wanted: BTreeSet<String>,
    /// Those and the imports of packages, which are usually optional, because pip installs a package's dependencies.
    pub all: BTreeSet<String>,
}

impl Missing {
    /// Whether a directory of packages has a missing module.
    pub fn is_in(&self, root: &Path) -> bool {
        self.all.iter().any(|it| has_module(root, it))
    }
}

/// The names with which a program can import a module that no statement names.
const DYNAMIC_IMPORTS: [&str; 5] =
    ["import_module", "__import__", "spec_from_file_location", "runpy", "exec("];

/// The names with which a program can call a function that it does not name.
const DYNAMIC_CALLS: [&str; 7] =
    ["globals(", "locals(", "vars(", "getattr(", "eval(", "getmembers(", "__dict__"];

impl Modules {
    /// Follows the import statements from the entry point. `packages` are the directories of installed packages.
    /// A module in one of the `libraries`, which are local requirements, must be among those.
    pub fn missing(&self, project: &Path, packages: &[PathBuf], libraries: &[PathBuf]) -> Missing {
        let inner =
            libraries.iter().filter_map(|it| Some(Path::new(PROJECT).join(it.strip_prefix(project).ok()?)));
        let inner = Vec::from_iter(inner.filter(|it| !Path::new(&self.entry).starts_with(it)));
        let is_visible = |path: &&String| !inner.iter().any(|library| Path::new(path).starts_with(library));
        let (known, doubtful) = self.available(packages, &is_visible);
        let own = self.available(&[], &is_visible).0;
        let linked = libraries.iter().flat_map(|it| [modules_in(it), modules_in(&it.join("src"))]).flatten();
        let linked = Vec::from_iter(linked.map(|it| format!("{PACKAGES}/{it}")));
        let (mut missing, mut named, mut is_dynamic) = (Missing::default(), BTreeSet::new(), false);
        let mut unread = BTreeSet::from_iter(self.files.keys().filter(is_visible));
        let mut next = unread.take(&self.entry);
        while let Some(path) = next {
            let (text, is_own) = (&self.files[path], path.starts_with(PROJECT));
            is_dynamic |= is_own && DYNAMIC_IMPORTS.iter().any(|it| text.contains(it));
            // Nothing has installed the dependencies of a local directory.
            let is_local =
                is_own || linked.iter().any(|it| Path::new(path.trim_end_matches(".py")).starts_with(it));
            for import in imports(text) {
                named.extend(import.module.split('.').chain(import.members.iter().copied()));
                let name = import.package();
                let mut absent = Vec::new();
                if !name.is_empty() && !is_standard(name) && !known.contains(name) {
                    missing.all.insert(name.to_owned());
                    let is_certain =
                        import.need == Need::Certain && import.function.is_none() && !import.is_in_main;
                    missing.possible.extend((!is_local && is_certain).then(|| name.to_owned()));
                    absent.extend((is_local && !doubtful.contains(name)).then(|| name.to_owned()));
                }
                if is_local && !is_standard(name) && !own.contains(name) {
                    absent.extend(absent_submodules(&import, path, packages));
                }
                let is_unreached = import.is_in_main && *path != self.entry
                    || !absent.is_empty() && import.function.is_some_and(|it| !self.may_call(it));
                let need = if is_unreached { Need::Never } else { import.need };
                for name in &absent {
                    missing.needed.extend((need == Need::Certain).then(|| name.clone()));
                    missing
                        .possible
                        .extend((need > Need::Never && !name.contains('.')).then(|| name.clone()));
                }
                missing.wanted.extend(absent);
            }
            let is_named = |path: &&String| {
                let name = path.trim_end_matches("/__init__.py").trim_end_matches(".py").rsplit('/').next();
                is_dynamic || name.is_some_and(|it| named.contains(it))
            };
            next = unread.iter().copied().find(is_named).and_then(|it| unread.take(it));
        }
        missing.all.extend(missing.wanted.clone());
        if is_dynamic {
            // Any word of an import line makes a package available to `import_module`.
            let is_absent = |it: &&String| !is_standard(it) && !known.contains(*it);
            missing.all.extend(self.imports.iter().filter(is_absent).cloned());
        }
        missing
    }

    /// Whether any code may call a top-level function: its name occurs outside its definition, or the project
    /// looks up names at run time.
    fn may_call(&self, function: &str) -> bool {
        let is_dynamic = |(path, text): (&String, &String)| {
            path.starts_with(PROJECT) && DYNAMIC_CALLS.iter().any(|it| text.contains(it))
        };
        let mut uses = self.files.values().flat_map(|text| words(text)).filter(|it| *it == function);
        function.starts_with("__") || uses.nth(1).is_some() || self.files.iter().any(is_dynamic)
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
}

/// The modules that an import in the file at `path` takes from an installed package, and that the package lacks.
/// Another requirement may add them, or the package's build may generate them.
fn absent_submodules(import: &Import<'_>, path: &str, packages: &[PathBuf]) -> Vec<String> {
    let relative = import.module.trim_start_matches('.');
    let mut parts = match (import.module.len() - relative.len(), path.strip_prefix(PACKAGES)) {
        (0, _) => Vec::new(),
        (dots, Some(path)) => {
            let parts = Vec::from_iter(path.split('/').skip(1));
            parts[..parts.len().saturating_sub(dots)].to_vec()
        }
        (_, None) => return Vec::new(),
    };
    parts.extend(relative.split('.').filter(|it| !it.is_empty()));
    let is_absent = |parent: &[&str], name: &str| {
        let places = packages.iter().map(|root| root.join(parent.join("/")));
        let places = Vec::from_iter(places.filter(|it| it.is_dir()));
        !parent.is_empty() && !places.is_empty() && !places.iter().any(|it| has_module(it, name))
    };
    if let Some(at) = (1..parts.len()).find(|at| is_absent(&parts[..*at], parts[*at])) {
        return vec![parts[..=at].join(".")];
    }
    // A member may also be an attribute that the package's `__init__.py` defines.
    let is_own_init = path == format!("{PACKAGES}/{}/__init__.py", parts.join("/"));
    let is_attribute = |member: &str| {
        let inits = packages.iter().map(|root| root.join(parts.join("/")).join("__init__.py"));
        inits.filter_map(|it| std::fs::read_to_string(it).ok()).any(|text| {
            text.contains("import *") || words(&text).any(|it| it == member || it == "__getattr__")
        })
    };
    let members =
        import.members.iter().filter(|it| is_absent(&parts, it) && (is_own_init || !is_attribute(it)));
    members.map(|it| format!("{}.{it}", parts.join("."))).collect()
}

/// Whether a directory of packages has the module with this dotted name.
pub(super) fn has_module(root: &Path, module: &str) -> bool {
    let (parent, name) = module.rsplit_once('.').unwrap_or(("", module));
    modules_in(&root.join(parent.replace('.', "/"))).contains(name)
}

/// The top-level modules in a directory of packages.
pub(super) fn modules_in(directory: &Path) -> BTreeSet<String> {
    let is_module = |path: &PathBuf| match path.extension() {
        Some(extension) => ["py", "so", "pyd"].iter().any(|it| extension == *it),
        None => path.is_dir(),
    };
    let name = |path: PathBuf| Some(path.file_name()?.to_str()?.split('.').next()?.to_owned());
    files::entries(directory).filter(is_module).filter_map(name).collect()
}

/// The dotted names of the modules in a directory, down to this depth.
pub(super) fn modules_below(directory: &Path, depth: usize) -> BTreeSet<String> {
    let mut all = modules_in(directory);
    for parent in all.clone().iter().filter(|it| depth > 1 && !it.is_empty()) {
        all.extend(
            modules_below(&directory.join(parent), depth - 1).iter().map(|it| format!("{parent}.{it}")),
        );
    }
    all
}

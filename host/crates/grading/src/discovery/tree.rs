//! Reads the source files below a directory, and leaves out dependencies, build products and copies of Maelstrom.

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};
use glomers_campaign::project_file;
use glomers_toolchains::{Language, program};

use super::{PROTOCOL, foreign, scripts};

/// A solutions repository has hundreds of entries. A home directory has far more, and is refused.
const MAX_ENTRIES: usize = 50_000;

/// Larger files are generated.
const MAX_FILE_BYTES: u64 = 512 << 10;

/// Directories of other people's code, and of generated code.
const SKIPPED: [&str; 10] = [
    "node_modules",
    "vendor",
    "testdata",
    "__pycache__",
    "site-packages",
    "target",
    "dist",
    "_build",
    "deps",
    "obj",
];

/// Files that mark a directory to skip: a cache, a virtual environment, a store of runs, and Maelstrom's release and source.
const MARKERS: [&str; 6] =
    ["CACHEDIR.TAG", "pyvenv.cfg", "latest", "lib/maelstrom.jar", "src/maelstrom/core.clj", "demo/ruby"];

/// A source file or a manifest.
pub(super) struct Source {
    pub path: PathBuf,
    pub text: String,
    /// The text in lower case and without underscores, so that `init_ok` equals `InitOk`.
    folded: String,
}

/// What may matter below `root`, in a fixed order.
pub(super) struct Tree {
    pub root: PathBuf,
    pub sources: Vec<Source>,
    /// The source directories of plugins. Their files are not among `sources`.
    pub plugins: Vec<PathBuf>,
    pub project_files: Vec<PathBuf>,
}

impl Source {
    fn read(path: PathBuf) -> Option<Source> {
        let extension = path.extension().unwrap_or_default().to_str()?;
        let is_wanted = ["", "go", "mod", "rs", "toml"].contains(&extension)
            || scripts::EXTENSIONS.contains(&extension)
            || foreign::extensions().any(|known| known == extension);
        path.metadata().ok().filter(|file| is_wanted && file.is_file() && file.len() <= MAX_FILE_BYTES)?;
        let text = String::from_utf8_lossy(&fs::read(&path).ok()?).trim_start_matches('\u{feff}').to_owned();
        let folded = text.replace('_', "").to_ascii_lowercase();
        (!extension.is_empty() || text.starts_with("#!")).then_some(Source { path, text, folded })
    }

    pub fn name(&self) -> &str {
        self.path.file_name().and_then(|name| name.to_str()).unwrap_or_default()
    }

    pub fn extension(&self) -> &str {
        self.path.extension().and_then(|extension| extension.to_str()).unwrap_or_default()
    }

    pub fn directory(&self) -> &Path {
        self.path.parent().unwrap_or(&self.path)
    }

    /// Its `#!` line, or nothing.
    pub fn shebang(&self) -> &str {
        self.text.strip_prefix("#!").and_then(|text| text.lines().next()).unwrap_or_default()
    }

    /// Whether its `#!` line runs this interpreter, in any version.
    pub fn is_run_by(&self, interpreter: &str) -> bool {
        let is_version = |rest: &str| rest.chars().all(|c| c.is_ascii_digit() || c == '.');
        self.shebang().split([' ', '/']).any(|word| word.strip_prefix(interpreter).is_some_and(is_version))
    }

    /// Whether a line starts with one of these texts.
    pub fn has_line(&self, starts: &[&str]) -> bool {
        self.text.lines().any(|line| starts.iter().any(|start| line.starts_with(start)))
    }

    /// Whether it contains a word, which is given in lower case and without underscores.
    pub fn mentions(&self, word: &str) -> bool {
        self.folded.contains(word)
    }

    pub fn speaks_protocol(&self) -> bool {
        PROTOCOL.iter().any(|word| self.mentions(word))
    }
}

impl Tree {
    pub fn read(root: &Path) -> Result<Tree> {
        let root = dunce::canonicalize(root).with_context(|| format!("cannot find {}", root.display()))?;
        let (mut files, mut plugins, mut count) = (Vec::new(), Vec::new(), 0);
        let mut pending = vec![root.clone()];
        while let Some(directory) = pending.pop() {
            let is_plugin = is_plugin(&directory);
            if is_plugin {
                files.push(directory.join(project_file::NAME));
                plugins.push(directory.clone());
            }
            // An unreadable directory has nothing that could be built.
            for entry in fs::read_dir(&directory).into_iter().flatten().flatten() {
                count += 1;
                ensure!(
                    count <= MAX_ENTRIES,
                    "{} has more than {MAX_ENTRIES} files; run this in the repository of your solutions, or pass --program PATH",
                    root.display()
                );
                // Links to directories are not followed, because they can form cycles.
                match (entry.path(), entry.file_type().is_ok_and(|kind| kind.is_dir())) {
                    (path, true) if !is_skipped(&path) => pending.push(path),
                    (path, false) => files.push(path),
                    _ => {}
                }
            }
        }
        files.sort_by_cached_key(|file| (file.components().count(), file.clone()));
        files.dedup();
        plugins.sort();
        let project_files = files
            .iter()
            .filter(|file| file.ends_with(project_file::NAME) && file.is_file())
            .cloned()
            .collect();
        files.retain(|file| !plugins.iter().any(|plugin| file.starts_with(plugin)));
        Ok(Tree {
            root,
            sources: files.into_iter().filter_map(Source::read).collect(),
            plugins,
            project_files,
        })
    }

    pub fn with_extension(&self, extensions: &'static [&str]) -> impl Iterator<Item = &Source> {
        self.sources.iter().filter(|source| extensions.contains(&source.extension()))
    }
}

fn is_skipped(directory: &Path) -> bool {
    let name = directory.file_name().unwrap_or_default().to_string_lossy();
    let is_sdk = name == "glomers"
        && directory.parent().is_some_and(glomers_toolchains::is_plugin)
        && !program::is_program(directory);
    name.starts_with('.')
        || SKIPPED.contains(&&*name)
        || is_sdk
        || MARKERS.iter().any(|marker| directory.join(marker).symlink_metadata().is_ok())
}

/// Whether a directory holds the source of a node plugin. Ordinary projects have `go.mod` and `Cargo.toml` too, and a workload
/// is not a node.
fn is_plugin(directory: &Path) -> bool {
    let Some(language) = Language::marked(directory).filter(|_| glomers_toolchains::is_plugin(directory))
    else {
        return false;
    };
    let marker = language
        .markers
        .iter()
        .find_map(|name| fs::read_to_string(directory.join(name)).ok())
        .unwrap_or_default();
    let is_node = match language.name {
        "rust" => marker.contains("guest-sdk") && !marker.contains("\"workload\""),
        "go" => marker.contains("glomers") && !program::is_program(directory),
        _ => marker.contains("glomers"),
    };
    is_node && !directory.join("workload.py").exists()
}

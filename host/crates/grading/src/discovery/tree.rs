//! Reads the source files below a directory, and leaves out dependencies, build products and Maelstrom's own
//! files.

use std::io::Read;
use std::path::{Path, PathBuf};
use std::{fs, io};

use anyhow::{Context, Result, ensure};
use glomers_campaign::project_file;
use glomers_toolchains::{Language, program};

use super::{Omission, PROTOCOL, foreign, maelstrom, scripts};

/// The most directory entries that a search visits. A repository of solutions has hundreds. A home directory
/// has far more, and is refused.
const MAX_ENTRIES: usize = 50_000;

/// The size limit of a source file.
const MAX_FILE_BYTES: u64 = 16 << 20;

/// Directories of other people's code, and of generated code.
const SKIPPED: [&str; 7] = ["vendor", "testdata", "target", "dist", "_build", "deps", "obj"];

/// Directories that never hold a user's source, and files that mark such a directory.
const TOOLS: [&str; 9] =
    ["node_modules", "__pycache__", "site-packages", ".git", ".hg", ".jj", ".cache", ".local", ".cargo"];
const TOOL_MARKERS: [&str; 2] = ["CACHEDIR.TAG", "pyvenv.cfg"];

/// A source file or a manifest.
pub(super) struct Source {
    pub path: PathBuf,
    pub text: String,
    /// The text in lower case and without underscores, so that `init_ok` equals `InitOk`.
    folded: String,
}

/// The files and plugins below `root`, in a deterministic order.
pub(super) struct Tree {
    pub root: PathBuf,
    pub sources: Vec<Source>,
    /// The source directories of plugins. Their files are not among `sources`.
    pub plugins: Vec<PathBuf>,
    pub project_files: Vec<PathBuf>,
    /// The directories of Maelstrom's own programs, links to directories, and whatever cannot be read.
    pub omissions: Vec<Omission>,
}

impl Source {
    /// Returns `None` for a file that the search does not need.
    fn read(path: &Path) -> Result<Option<Source>> {
        let extension = path.extension().unwrap_or_default().to_string_lossy();
        let is_wanted = ["", "mod", "toml"].contains(&&*extension) || is_source_extension(&extension);
        let text_of = |limit: u64| -> io::Result<String> {
            let mut bytes = Vec::new();
            fs::File::open(path)?.take(limit).read_to_end(&mut bytes)?;
            Ok(encoding_rs::UTF_8.decode(&bytes).0.into_owned())
        };
        if !is_wanted || !path.metadata()?.is_file() || extension.is_empty() && !text_of(8)?.starts_with("#!")
        {
            return Ok(None);
        }
        ensure!(path.metadata()?.len() <= MAX_FILE_BYTES, "it has more than {} MiB", MAX_FILE_BYTES >> 20);
        let text = text_of(MAX_FILE_BYTES)?;
        Ok(Some(Source { path: path.to_owned(), folded: text.replace('_', "").to_ascii_lowercase(), text }))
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

    /// The rest of the file's `#!` line, or an empty string if it has none.
    pub fn shebang(&self) -> &str {
        self.text.strip_prefix("#!").and_then(|text| text.lines().next()).unwrap_or_default()
    }

    /// Whether the file's `#!` line runs this interpreter, in any version.
    pub fn is_run_by(&self, interpreter: &str) -> bool {
        let is_version = |rest: &str| rest.chars().all(|c| c.is_ascii_digit() || c == '.');
        self.shebang().split([' ', '/']).any(|word| word.strip_prefix(interpreter).is_some_and(is_version))
    }

    /// Whether a line starts with one of these texts.
    pub fn has_line(&self, starts: &[&str]) -> bool {
        self.text.lines().any(|line| starts.iter().any(|start| line.starts_with(start)))
    }

    /// Whether the file contains `word`, which must be in lower case and without underscores.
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
        let (mut files, mut plugins, mut omissions, mut count) = (Vec::new(), Vec::new(), Vec::new(), 0);
        let (mut pending, mut searched, mut links) = (vec![root.clone()], Vec::new(), Vec::new());
        while let Some(directory) = pending.pop() {
            let is_plugin = is_plugin(&directory);
            if is_plugin {
                files.push(directory.join(project_file::NAME));
                plugins.push(directory.clone());
            }
            let entries = fs::read_dir(&directory)
                .and_then(|entries| entries.take(MAX_ENTRIES + 1).collect::<io::Result<Vec<_>>>())
                .map_err(|error| omissions.push(Omission::unread(&directory, &error.into())));
            for entry in entries.unwrap_or_default() {
                count += 1;
                ensure!(
                    count <= MAX_ENTRIES,
                    "{} has more than {MAX_ENTRIES} files; run this in the repository of your solutions, or pass --program PATH",
                    root.display()
                );
                let path = entry.path();
                match path.is_dir() {
                    _ if is_run(&path) => {}
                    true if maelstrom::is_demos(&path) => omissions.push(Omission::of_demos(&path)),
                    true if is_skipped(&path) => {}
                    true if path.is_symlink() => links.push(path),
                    true => pending.push(path),
                    false if maelstrom::is_internal(&path) || glomers_toolchains::is_editor_file(&path) => {}
                    false => files.push(path),
                }
            }
            searched.push(directory);
        }
        // A link can form a cycle or leave the repository, so the search does not follow it.
        links.retain(|link| !dunce::canonicalize(link).is_ok_and(|target| searched.contains(&target)));
        omissions.extend(links.iter().map(|link| Omission::of_link(link)));
        files.sort_by_cached_key(|file| (file.components().count(), file.clone()));
        files.dedup();
        plugins.sort();
        let project_files = files
            .iter()
            .filter(|file| file.ends_with(project_file::NAME) && file.is_file())
            .cloned()
            .collect();
        files.retain(|file| !plugins.iter().any(|plugin| file.starts_with(plugin)));
        let read = |file: &PathBuf| {
            Source::read(file).map_err(|error| omissions.push(Omission::unread(file, &error))).ok()?
        };
        let sources = files.iter().filter_map(read).collect();
        omissions.sort();
        Ok(Tree { root, sources, plugins, project_files, omissions })
    }

    pub fn with_extension(&self, extensions: &'static [&str]) -> impl Iterator<Item = &Source> {
        self.sources.iter().filter(|source| extensions.contains(&source.extension()))
    }
}

/// Whether the search reads code with this extension.
fn is_source_extension(extension: &str) -> bool {
    ["go", "rs"].contains(&extension)
        || scripts::EXTENSIONS.contains(&extension)
        || foreign::extensions().any(|it| it == extension)
}

fn belongs_to_tool(directory: &Path) -> bool {
    let is_sdk = directory.ends_with("glomers")
        && directory.parent().is_some_and(glomers_toolchains::is_plugin)
        && !program::is_program(directory);
    is_sdk
        || TOOLS.iter().any(|name| directory.ends_with(name))
        || TOOL_MARKERS.iter().any(|marker| directory.join(marker).exists())
}

/// Whether a path is a stored run, which the host and Maelstrom name after its time, or a link to one.
fn is_run(path: &Path) -> bool {
    let run = path.read_link().unwrap_or_else(|_| path.to_owned());
    let name = run.file_name().unwrap_or_default().to_string_lossy();
    name.replace(|letter: char| letter.is_ascii_digit(), "0").starts_with("00000000T000000.000")
}

/// Whether a directory holds other people's code or generated files.
fn is_skipped(directory: &Path) -> bool {
    let name = directory.file_name().unwrap_or_default().to_string_lossy();
    belongs_to_tool(directory)
        || maelstrom::is_internal(directory)
        || name.starts_with('.')
        || SKIPPED.contains(&&*name)
}

/// Whether a directory holds the source of a node plugin. Ordinary projects have `go.mod` and `Cargo.toml`
/// too, and a workload is not a node.
pub(super) fn is_plugin(directory: &Path) -> bool {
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
        "go" => !program::is_program(directory),
        _ => marker.contains("glomers"),
    };
    is_node && !directory.join("workload.py").exists()
}

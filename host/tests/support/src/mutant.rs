//! The mutants of the bug bench: plugins of ours with one realistic mistake each. They are patches,
//! `host/benches/bugs/<plugin>/*.patch`, so that the real code stays clean; each has a scenario beside it that proves it
//! wrong. Here they are found and built.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, bail, ensure};

use crate::{host_executable, root, scratch};

/// Where the profile of mutants differs from that of real plugins. To optimise a component in one piece takes 25 s of
/// CPU for each mutant of Raft; like this it takes 3 s, and runs take about half as long again.
const PROFILE: &str = "lto = 'off'\ncodegen-units = 16\nincremental = true";

/// A plugin of ours with one mistake.
pub struct Mutant {
    /// The plugin, by its folder in `plugins/`.
    pub plugin: String,
    /// What it does wrong, in a few words: `votes-by-index-alone`.
    pub name: String,
    /// What is wrong, in a sentence.
    pub mistake: String,
    /// What that violates, in a sentence.
    pub violates: String,
    /// The flags of `host test` for a plain sweep of the plugin, all but `--plugin` and the seeds.
    pub flags: Vec<String>,
    /// The scenario in which the mutant shows an anomaly and the real plugin none.
    pub scenario: PathBuf,
    /// The change, a unified diff of one file.
    diff: String,
}

/// All mutants, by plugin and name.
///
/// # Errors
/// If a patch lacks its two sentences, its scenario, or the flags of its plugin.
pub fn all() -> Result<Vec<Mutant>> {
    let mut mutants = Vec::new();
    for folder in list(&root().join("host/benches/bugs"))?.into_iter().filter(|path| path.is_dir()) {
        let flags = read(&folder.join("flags"))?;
        let flags =
            shlex::split(&flags).with_context(|| format!("{}: a quote is not closed", folder.display()))?;
        for patch in
            list(&folder)?.into_iter().filter(|path| path.extension().is_some_and(|ext| ext == "patch"))
        {
            mutants.push(Mutant::open(&patch, &flags)?);
        }
    }
    Ok(mutants)
}

impl Mutant {
    fn open(patch: &Path, flags: &[String]) -> Result<Self> {
        let text = read(patch)?;
        let sentences = text.split_once("\n--- ").and_then(|(head, _)| head.trim().split_once("\n\n"));
        let (mistake, violates) = sentences.with_context(|| {
            format!(
                "{}: the text before `---` must describe the bug and, after an empty line, the violated property",
                patch.display()
            )
        })?;
        let scenario = patch.with_extension("json");
        ensure!(scenario.is_file(), "{} has no scenario; write {}", patch.display(), scenario.display());
        let joined = |sentence: &str| sentence.split_whitespace().collect::<Vec<_>>().join(" ");
        Ok(Mutant {
            plugin: name_of(patch.parent().context("a patch is in a folder")?),
            name: name_of(&patch.with_extension("")),
            mistake: joined(mistake),
            violates: joined(violates),
            flags: flags.to_vec(),
            scenario,
            diff: text[head_length(&text)..].to_owned(),
        })
    }

    /// Builds it, unless that was done from the same sources before, and returns the component. Mutants share a
    /// target directory, so each costs only the crates that it changes; one is built at a time, whoever asks.
    ///
    /// # Errors
    /// If the patch does not fit the sources any more, or what comes out does not compile.
    pub fn build(&self) -> Result<PathBuf> {
        let place = target().join(&self.plugin);
        fs::create_dir_all(&place).with_context(|| format!("cannot make {}", place.display()))?;
        let lock = File::create(target().join("lock"))?;
        lock.lock().context("cannot wait for another build of mutants")?;

        let sources = self.sources()?;
        let (wasm, stamp) =
            (place.join(format!("{}.wasm", self.name)), place.join(format!("{}.stamp", self.name)));
        let hash = hash(&sources);
        if wasm.is_file() && fs::read_to_string(&stamp).is_ok_and(|built_from| built_from == hash) {
            return Ok(wasm);
        }
        let copy = target().join("source");
        sources.iter().try_for_each(|(path, text)| update(&copy.join(path), text))?;
        fs::rename(self.compile(&copy)?, &wasm)?;
        fs::write(&stamp, hash)?;
        Ok(wasm)
    }

    /// The sources of the plugin, with the patch applied to its one file.
    ///
    /// # Errors
    /// If the patch no longer applies.
    pub fn sources(&self) -> Result<Sources> {
        let Mutant { plugin, name, .. } = self;
        let mut sources = sources(plugin)?;
        let patch = diffy::Patch::from_str(&self.diff)
            .with_context(|| format!("{plugin}/{name}.patch is not a valid patch"))?;
        let path = patch.original().and_then(|path| path.strip_prefix("a/"));
        let path = path.with_context(|| format!("{plugin}/{name}.patch names no file: `--- a/plugins/…`"))?;
        let file = sources.get_mut(Path::new(path));
        let file = file.with_context(|| {
            format!("{plugin}/{name}.patch changes {path}, which is not a source of {plugin}")
        })?;
        let Ok(changed) = diffy::apply(file, &patch) else {
            bail!("{path} has changed, and {plugin}/{name}.patch no longer applies; regenerate the patch");
        };
        *file = changed;
        Ok(sources)
    }

    /// Has `host build` compile it. It is a process of its own so that it gets another target directory: in the usual
    /// one cargo would take the mutant for the real plugin from then on.
    fn compile(&self, root: &Path) -> Result<PathBuf> {
        let built = Command::new(host_executable())
            .arg("build")
            .arg(root.join("plugins").join(&self.plugin))
            .env("CARGO_TARGET_DIR", target().join("target"))
            .output()
            .context("cannot run `host build`")?;
        let errors = String::from_utf8_lossy(&built.stderr);
        ensure!(
            built.status.success(),
            "the mutant {}/{} does not compile:\n{errors}",
            self.plugin,
            self.name
        );
        Ok(root.join("plugins").join(format!("{}.wasm", self.plugin)))
    }
}

/// Where a patch's sentences end and its diff begins.
fn head_length(text: &str) -> usize {
    text.find("\n--- ").map_or(0, |end| end + 1)
}

/// Text files by their paths from the project's root.
pub type Sources = BTreeMap<PathBuf, String>;

/// All that a plugin is made of, as a workspace of its own: the contract, the SDK, the crates that plugins share, and
/// the plugin.
fn sources(plugin: &str) -> Result<Sources> {
    let mut sources = Sources::new();
    let mut crates = vec![PathBuf::from("guest-sdk"), Path::new("plugins").join(plugin)];
    crates.extend(
        list(&root().join("plugins/lib"))?.iter().map(|path| Path::new("plugins/lib").join(name_of(path))),
    );
    for dir in crates {
        take(&dir.join("Cargo.toml"), &mut sources)?;
        take(&dir.join("src"), &mut sources)?;
    }
    // By `contract.h`, a build tells the SDK's own source from a project's copy.
    for path in ["wit", "guest-sdk/abi/contract.h", "Cargo.lock", "rust-toolchain.toml"] {
        take(Path::new(path), &mut sources)?;
    }
    sources.insert("Cargo.toml".into(), manifest(plugin)?);
    Ok(sources)
}

/// Adds a file, or all files below a folder.
fn take(path: &Path, sources: &mut Sources) -> Result<()> {
    let found = root().join(path);
    if found.is_dir() {
        return list(&found)?.iter().try_for_each(|inner| take(&path.join(name_of(inner)), sources));
    }
    sources.insert(path.to_owned(), read(&found)?);
    Ok(())
}

/// The project's manifest for this plugin alone. The crates that it depends on are members by themselves.
fn manifest(plugin: &str) -> Result<String> {
    let mut manifest: toml::Table = toml::from_str(&read(&root().join("Cargo.toml"))?)?;
    let workspace = manifest["workspace"].as_table_mut().context("the workspace is a table")?;
    workspace.insert("members".into(), vec![format!("plugins/{plugin}")].into());
    workspace.remove("default-members");
    workspace.remove("exclude");
    let mut profile = manifest["profile"]["plugin"].as_table().context("a profile is a table")?.clone();
    profile.extend(toml::from_str::<toml::Table>(PROFILE)?);
    let profiles = toml::Table::from_iter([("plugin".to_owned(), profile.into())]);
    manifest.insert("profile".into(), profiles.into());
    Ok(toml::to_string(&manifest)?)
}

fn hash(sources: &Sources) -> String {
    let mut hasher = blake3::Hasher::new();
    for (path, text) in sources {
        hasher.update(blake3::hash(path.as_os_str().as_encoded_bytes()).as_bytes());
        hasher.update(blake3::hash(text.as_bytes()).as_bytes());
    }
    hasher.finalize().to_string()
}

/// Writes a file if it differs: cargo compiles again what was written, whether it is new or not.
fn update(path: &Path, text: &str) -> Result<()> {
    if fs::read_to_string(path).is_ok_and(|old| old == text) {
        return Ok(());
    }
    fs::create_dir_all(path.parent().context("a file is in a folder")?)?;
    fs::write(path, text).with_context(|| format!("cannot write {}", path.display()))
}

/// Where everything is built: beside cargo's own directory for tests and benches.
fn target() -> PathBuf {
    scratch().with_file_name("bugs")
}

/// What is in a folder, in order.
fn list(dir: &Path) -> Result<Vec<PathBuf>> {
    let entries = fs::read_dir(dir).with_context(|| format!("cannot read {}", dir.display()))?;
    let mut paths = entries.map(|entry| Ok(entry?.path())).collect::<Result<Vec<_>>>()?;
    paths.sort();
    Ok(paths)
}

fn read(path: &Path) -> Result<String> {
    fs::read_to_string(path).with_context(|| format!("cannot read {}", path.display()))
}

fn name_of(path: &Path) -> String {
    path.file_name().unwrap_or_default().to_string_lossy().into_owned()
}

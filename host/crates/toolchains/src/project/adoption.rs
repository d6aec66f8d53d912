//! Adds the SDK to an existing Go program, so that the program can become a plugin without moving. This
//! module edits none of the program's source files.

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, bail, ensure};
use glomers_protocol::HOST;

use super::go_manifest::{Manifest, append_lines};
use super::sharing::shared_sdk;
use super::{ensure_absent, go_edits, with_checksums, write_directory};
use crate::files::{File, from_here, replace_file, with_extension};
use crate::program::go::node_source::{NodeSource, SDK, main_files, main_packages};
use crate::program::{enclosing, quoted};
use crate::vendored_sdk::{self, SDK_DIR};
use crate::{cargo, sdk};

/// The fallback directory for the SDK, if [`SDK_DIR`] already holds something else.
const OTHER_SDK_DIR: &str = "glomers-sdk";

/// The result of [`adopt`].
pub struct Adoption {
    /// The directory of the `main` package.
    pub dir: PathBuf,
    /// A description of each change that was made. The list is empty if the module was already set up.
    pub changes: Vec<String>,
    /// One line for each step that is left to the user.
    pub remaining: Vec<String>,
}

/// Adds the SDK to the module of the Go program at `path`. Returns `None` if there is no such program, in
/// which case `path` names a new project.
pub fn adopt(path: &Path) -> Result<Option<Adoption>> {
    let Some(dir) = program_at(path)? else { return Ok(None) };
    let source = NodeSource::read(&dir);
    // A bare name (`host new foo`) usually asks for a new project, and may match an unrelated program by
    // accident. Accept that program only if it uses standard I/O or the SDK, which suggests that it
    // implements a cluster node.
    if is_bare_name(path) && !source.uses_stdio() && !source.imports_sdk {
        return Ok(None);
    }
    let mut plan = Plan { remaining: go_edits::remaining(&source, &dir), ..Plan::default() };
    plan.add_to_module(enclosing(&dir, "go.mod").unwrap_or(&dir), &source)?;
    // If the directory is already a plugin project, report that it exists, as `host new` does for other
    // languages.
    if plan.changes.is_empty() && path.file_name().is_some() && dir.join("plugin.go").is_file() {
        ensure_absent(path)?;
    }
    plan.write()?;
    Ok(Some(Adoption { dir, changes: plan.changes, remaining: plan.remaining }))
}

/// Adds the SDK to the Go module at `root`, which is about to get a new plugin. Returns a message for each
/// change that was made, and for each step that the user must still do.
pub(super) fn add_sdk(root: &Path) -> Result<Vec<String>> {
    let mut plan = Plan::default();
    plan.add_to_module(root, &NodeSource::default())?;
    plan.write()?;
    let vendor =
        root.join("vendor/modules.txt").is_file().then(|| "run `go mod vendor` before `go test`".to_owned());
    Ok(plan.changes.into_iter().chain(plan.remaining).chain(vendor).collect())
}

fn is_bare_name(path: &Path) -> bool {
    path.file_name() == Some(path.as_os_str())
}

/// Returns the directory of the Go program at `path`: either the `main` package in that directory, or the
/// only `main` package of the module there.
fn program_at(path: &Path) -> Result<Option<PathBuf>> {
    let here = Path::new(".");
    let targets_plugins_directory =
        is_bare_name(path) && cargo::workspace_with_sdk(here).or_else(|| cargo::lone_plugin(here)).is_some();
    let Ok(dir) = dunce::canonicalize(path) else { return Ok(None) };
    if targets_plugins_directory || !dir.join("go.mod").is_file() && main_files(&dir).is_empty() {
        return Ok(None);
    }
    let mut packages = main_packages(&dir);
    if packages.len() > 1 {
        let choices: Vec<_> =
            packages.iter().map(|package| format!("{HOST} new {}", quoted(package))).collect();
        bail!("{} has {} programs; choose one:\n  {}", path.display(), choices.len(), choices.join("\n  "));
    }
    let Some(package) = packages.pop() else { return Ok(None) };
    let mains = main_files(&package);
    ensure!(
        mains.len() == 1,
        "{} has a main function in each of {}, but a plugin is a whole package; move one program to its own directory, and run `{HOST} new .` there",
        from_here(&package),
        mains.join(", ")
    );
    Ok(Some(package))
}

/// The pending changes to a Go module. All checks run before the first write, so a failed check changes
/// nothing.
#[derive(Default)]
struct Plan {
    directories: Vec<(PathBuf, Vec<File>)>,
    files: Vec<File>,
    changes: Vec<String>,
    remaining: Vec<String>,
}

impl Plan {
    fn write(&mut self) -> Result<()> {
        self.directories.drain(..).try_for_each(|(directory, files)| write_directory(&directory, files))?;
        // Write `go.mod` last, so that running the command again completes an interrupted attempt.
        self.files.iter().try_for_each(|File { path, text }| replace_file(path, text.as_bytes()))
    }

    fn add_to_module(&mut self, root: &Path, source: &NodeSource) -> Result<()> {
        let go = Manifest(sdk::text("go/go.mod")?).value("go").context("the SDK names a version of Go")?;
        let (file, mut changes) = (root.join("go.mod"), Vec::new());
        let mut module = if file.exists() {
            Manifest::read(&file)?
        } else {
            changes.push("created".to_owned());
            Manifest(format!("module example/node\n\ngo {go}\n"))
        };
        let name = module.value("module").with_context(|| {
            format!("{} has no `module` line; add one, and run this command again", from_here(&file))
        })?;
        ensure!(
            name != SDK,
            "{}: the module has the SDK's name, `{SDK}`; rename it there and in its imports, and run this command again",
            from_here(&file)
        );
        // Advise `go mod tidy` if `go.sum` is missing, or if the module predates Go 1.17. From that version
        // on, `go.mod` must also list indirect dependencies.
        if source.has_dependencies && (module.is_older_than("1.17") || !root.join("go.sum").exists()) {
            let vendor = if root.join("vendor").is_dir() { " and `go mod vendor`" } else { "" };
            self.remaining
                .push(format!("after the edits, run `go mod tidy`{vendor} to record the other dependencies"));
        }
        let workspace = Workspace::around(root)?;
        changes.extend(module.raise_go(&go));
        if module.entry("require", SDK).is_none() {
            changes.push(module.add(&format!("require {SDK} v0.0.0")));
        }
        let sdk_path = match module.entry("replace", SDK) {
            Some(sdk_path) => sdk_path,
            None => {
                let shared = workspace.as_ref().and_then(Workspace::sdk);
                let shared = shared.or_else(|| shared_sdk(root, "go").filter(|copy| is_sdk(copy)));
                let sdk_path = relative(&shared.map_or_else(|| sdk_directory(root), Ok)?, root);
                let word = if sdk_path.contains(' ') { format!("\"{sdk_path}\"") } else { sdk_path.clone() };
                changes.push(module.add(&format!("replace {SDK} => {word}")));
                sdk_path
            }
        };
        let copy: PathBuf = root.join(&sdk_path).components().collect();
        if !is_sdk(&copy) {
            ensure!(
                sdk_path.starts_with("./") && is_free(&copy),
                "{} replaces `{SDK}` with {sdk_path}, which is not the SDK; remove that line, and run this command again",
                from_here(&file)
            );
            self.add_directory(copy.clone(), with_checksums(vendored_sdk::embedded(&["go"])?));
        }
        let version = module.entry("require", SDK).unwrap_or_default();
        let entry: [&str; 4] = [
            &format!("# {SDK} {version} => {sdk_path}"),
            &format!("## explicit; go {go}"),
            SDK,
            &format!("# {SDK} => {sdk_path}"),
        ];
        self.add_to_vendor(&root.join("vendor"), &copy, &entry)?;
        // Raise the `go` version in `go.work` too. Go refuses to build if that version is lower than the
        // version of a member module.
        if let Some(Workspace { file, mut manifest, .. }) = workspace {
            let list =
                fs::read_to_string(file.with_file_name("vendor").join("modules.txt")).unwrap_or_default();
            if list.starts_with("## workspace") && !list.lines().any(|line| line == SDK) {
                self.remaining.push("after the edits, run `go work vendor`".to_owned());
            }
            let raised = manifest.raise_go(&go);
            self.edit(file, manifest.0, raised.as_slice());
        }
        self.edit(file, module.0, &changes);
        Ok(())
    }

    /// Adds the SDK to `vendor` as `go mod vendor` would, because Go rejects a `vendor` directory that
    /// disagrees with `go.mod`.
    fn add_to_vendor(&mut self, vendor: &Path, copy: &Path, entry: &[&str]) -> Result<()> {
        let (list, package) = (vendor.join("modules.txt"), vendor.join(SDK));
        let Ok(mut text) = fs::read_to_string(&list) else { return Ok(()) };
        if text.starts_with("## workspace") || text.lines().any(|line| line == SDK) {
            return Ok(());
        }
        // `vendor` may list the SDK's module but lack its package, because `go mod vendor` omits packages
        // that nothing imports. In that case, ask the user to run the command again.
        if text.lines().any(|line| line.starts_with(&format!("# {SDK} "))) || !is_free(&package) {
            self.remaining.push("after the edits, run `go mod vendor`".to_owned());
            return Ok(());
        }
        let mut files = if is_sdk(copy) { sources_in(copy)? } else { vendored_sdk::embedded(&["go"])? };
        files.retain(|file| {
            file.path.iter().count() == 1
                && file.path != Path::new("go.mod")
                && !file.path.to_string_lossy().ends_with("_test.go")
        });
        self.add_directory(package, files);
        append_lines(&mut text, entry);
        self.edit(list, text, &["listed the SDK".to_owned()]);
        Ok(())
    }

    fn add_directory(&mut self, directory: PathBuf, files: Vec<File>) {
        self.changes.push(format!("{}: added the Go SDK", from_here(&directory)));
        self.directories.push((directory, files));
    }

    fn edit(&mut self, path: PathBuf, text: String, changes: &[String]) {
        if !changes.is_empty() {
            self.changes.extend(changes.iter().map(|change| format!("{}: {change}", from_here(&path))));
            self.files.push(File { path, text });
        }
    }
}

/// A `go.work` file.
struct Workspace {
    file: PathBuf,
    manifest: Manifest,
    members: Vec<PathBuf>,
}

impl Workspace {
    /// The nearest workspace, if it lists the module at `root`.
    fn around(root: &Path) -> Result<Option<Workspace>> {
        let Some(top) = enclosing(root, "go.work") else { return Ok(None) };
        let file = top.join("go.work");
        let manifest = Manifest::read(&file)?;
        let members: Vec<_> = manifest
            .directives("use")
            .iter()
            .flat_map(|words| dunce::canonicalize(top.join(&words[0])))
            .collect();
        Ok(members.iter().any(|member| member == root).then_some(Workspace { file, manifest, members }))
    }

    /// Finds a copy of the SDK that a workspace member already uses. Go requires all members to use the same
    /// copy.
    fn sdk(&self) -> Option<PathBuf> {
        self.members.iter().find_map(|member| {
            let sdk_path = Manifest::read(&member.join("go.mod")).ok()?.entry("replace", SDK)?;
            dunce::canonicalize(member.join(sdk_path)).ok().filter(|copy| is_sdk(copy))
        })
    }
}

/// Returns the directory of the module's copy of the SDK, or an unused path for a new copy.
fn sdk_directory(root: &Path) -> Result<PathBuf> {
    let mut candidates = [SDK_DIR, OTHER_SDK_DIR].into_iter().map(|name| root.join(name));
    candidates.find(|sdk_path| is_sdk(sdk_path) || is_free(sdk_path)).with_context(|| {
        format!(
            "{SDK_DIR} and {OTHER_SDK_DIR} both exist in {}; rename one to make room for the SDK",
            root.display()
        )
    })
}

fn is_free(path: &Path) -> bool {
    path.symlink_metadata().is_err()
}

fn is_sdk(directory: &Path) -> bool {
    directory.join("go.mod").is_file() && directory.join("contract_wasip1.go").is_file()
}

fn sources_in(package: &Path) -> Result<Vec<File>> {
    let read = |file: &PathBuf| {
        let text = fs::read_to_string(file).with_context(|| format!("cannot read {}", file.display()))?;
        Ok(File { path: file.strip_prefix(package)?.to_owned(), text })
    };
    with_extension(package, "go")?.iter().chain(&with_extension(package, "s")?).map(read).collect()
}

/// Returns the path from `root` to `target` in the syntax of a `replace` directive. Both paths must be
/// canonical.
pub(super) fn relative(target: &Path, root: &Path) -> String {
    let path = pathdiff::diff_paths(target, root).unwrap_or_else(|| target.to_owned());
    let start = if path.starts_with("..") { "" } else { "./" };
    start.to_owned() + &path.to_string_lossy().replace(std::path::MAIN_SEPARATOR, "/")
}

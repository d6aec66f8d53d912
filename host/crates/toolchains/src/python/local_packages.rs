//! Finds the sources of Python packages that were installed from local files. An installer copies such a
//! package, so the copy becomes stale when the user edits the source. The installer records the source's
//! location in `direct_url.json` (PEP 610).

use std::path::{Path, PathBuf};

use glomers_protocol::diagnostics;
use serde_json::Value;
use url::Url;

use crate::cargo_mirror::is_output;
use crate::files::{read_json, with_extension};
use crate::from_here;
use crate::inputs::modified;
use crate::sources::files_below;

/// The files that mark the root of a package's or a plugin's sources.
const MANIFESTS: [&str; 4] = ["pyproject.toml", "setup.cfg", "setup.py", "plugin.py"];

/// The directory or archive from which a package was copied, according to its `direct_url.json`.
fn origin(record: &Path) -> Option<PathBuf> {
    let fields = read_json::<Value>(record).filter(|it| it["dir_info"]["editable"] != true)?;
    Url::parse(fields["url"].as_str()?).ok().filter(|url| url.scheme() == "file")?.to_file_path().ok()
}

/// Returns `source` if it is a file. For a directory, returns the files below it, except hidden and generated
/// files.
pub(super) fn files_of(source: &Path) -> Vec<PathBuf> {
    if source.is_dir() { files_below(source, &|path| !is_generated(path)) } else { vec![source.to_owned()] }
}

fn is_generated(path: &Path) -> bool {
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    let is_in_project = || MANIFESTS.iter().any(|file| path.with_file_name(file).exists());
    let has_modules = || with_extension(path, "py").is_ok_and(|modules| !modules.is_empty());
    name.starts_with('.')
        || name == "__pycache__"
        || name.ends_with(".egg-info")
        || ["build", "dist", "plugins"].contains(&&*name) && is_in_project() && !has_modules()
        || path.is_dir() && (is_output(path) || path.join("pyvenv.cfg").exists())
}

/// Warns if the source of a locally installed package is newer than its copy in the virtual environment. The
/// host never changes that environment, so the user must reinstall the package. Modules below `project` are
/// ignored, because Python imports them in preference to their installed copies.
pub(super) fn warn_of_stale_copies(packages: &Path, project: &Path) {
    for metadata in with_extension(packages, "dist-info").unwrap_or_default() {
        let record = metadata.join("direct_url.json");
        let Some(source) = origin(&record) else { continue };
        let is_hidden = |file: &Path| project.starts_with(&source) && file.starts_with(project);
        let is_code = |file: &Path| file == source || file.extension().is_some_and(|it| it == "py");
        let mut files = files_of(&source).into_iter().filter(|file| is_code(file) && !is_hidden(file));
        if let Some(file) = files.find(|file| modified(file) > modified(&record)) {
            diagnostics::note(format_args!(
                "warning: {} is newer than its copy in the virtual environment, which the build uses; reinstall {}",
                from_here(&file),
                from_here(&source)
            ));
        }
    }
}

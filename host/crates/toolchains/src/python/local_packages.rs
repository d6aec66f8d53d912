//! Finds the sources of Python packages that were installed from local files. An installer copies such a
//! package, so the copy becomes stale when the user edits the source. The installer records the source's
//! location in `direct_url.json` (PEP 610).

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use glomers_protocol::diagnostics;
use serde_json::Value;
use url::Url;

use crate::cargo_mirror::is_output;
use crate::files::with_extension;
use crate::from_here;
use crate::inputs::modified;
use crate::sources::files_below;

/// The files whose changes require reinstalling an editable package. Its modules are not among them, because
/// Python reads those directly from the source directory.
const MANIFESTS: [&str; 3] = ["pyproject.toml", "setup.cfg", "setup.py"];

struct Origin {
    /// The path of the package's `direct_url.json`.
    record: PathBuf,
    /// The directory or archive from which the package was installed.
    source: PathBuf,
    is_editable: bool,
}

fn origins(packages: &Path) -> impl Iterator<Item = Origin> {
    with_extension(packages, "dist-info").into_iter().flatten().filter_map(|metadata| {
        let record = metadata.join("direct_url.json");
        let fields: Value = serde_json::from_slice(&fs::read(&record).ok()?).ok()?;
        let url = Url::parse(fields["url"].as_str()?).ok().filter(|url| url.scheme() == "file")?;
        Some(Origin {
            record,
            source: url.to_file_path().ok()?,
            is_editable: fields["dir_info"]["editable"] == true,
        })
    })
}

/// Returns the local source files of the packages that are installed in the directory `packages`. Some of the
/// files may not exist.
pub(super) fn sources(packages: &Path) -> BTreeSet<PathBuf> {
    let of_origin = |Origin { source, is_editable, .. }| {
        if is_editable { MANIFESTS.map(|name| source.join(name)).into() } else { files_of(&source) }
    };
    origins(packages).flat_map(of_origin).collect()
}

/// Returns `source` if it is a file. For a directory, returns the files below it, except hidden and generated
/// files.
pub(super) fn files_of(source: &Path) -> Vec<PathBuf> {
    if source.is_dir() { files_below(source, &|path| !is_generated(path)) } else { vec![source.to_owned()] }
}

fn is_generated(path: &Path) -> bool {
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    let is_in_project =
        || MANIFESTS.iter().chain(&["plugin.py"]).any(|file| path.with_file_name(file).exists());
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
    for Origin { record, source, .. } in origins(packages).filter(|origin| !origin.is_editable) {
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

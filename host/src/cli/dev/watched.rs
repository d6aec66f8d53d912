//! Lists the files that `host dev` watches besides those that its builds report.

use std::path::{Path, PathBuf};

use glomers_campaign::trial::scenario::glob_pattern;
use glomers_grading::foreign_extensions;
use glomers_toolchains::{Inputs, is_editor_file, source_dirs};

/// The present and future files that match these absolute paths or patterns.
pub(super) fn named(patterns: &[PathBuf]) -> Inputs {
    let matches = |pattern: &Path| glob::glob(&glob_pattern(pattern)).into_iter().flatten().flatten();
    let mut inputs = Inputs::from_iter(patterns);
    for pattern in patterns {
        matches(pattern).filter(|path| !is_editor_file(path)).for_each(|path| inputs.add(&path));
        let (parent, name) =
            (pattern.parent().unwrap_or(pattern), pattern.file_name().unwrap_or_default().to_string_lossy());
        if let Some((_, suffix)) = name.rsplit_once(['*', '?', ']']).filter(|_| !pattern.exists()) {
            matches(parent).chain([parent.to_owned()]).for_each(|dir| inputs.add_scan(&dir, &[suffix]));
        }
    }
    inputs
}

/// The files of a project that look like sources in any language, or like settings.
pub(in crate::cli) fn sources(project: &Path) -> Inputs {
    let suffixes: Vec<_> =
        foreign_extensions().chain(["toml"]).map(|extension| format!(".{extension}")).collect();
    let mut inputs = Inputs::from_iter([project]);
    inputs.add_sources(&source_dirs(project), &Vec::from_iter(suffixes.iter().map(String::as_str)));
    inputs
}

//! `host new` on a directory that exists: it updates a project's SDK, adds the SDK to a Go program, or says how
//! to port another program.

use std::path::Path;

use anyhow::{Result, bail};
use glomers_campaign::trial::spec::shell::quoted_path;
use glomers_grading::lessons::starter::Surroundings;
use glomers_grading::plugins_below;
use glomers_protocol::HOST;
use glomers_toolchains::program::is_program;
use glomers_toolchains::{Language, from_here, is_plugin, project};

use super::super::terminal::print_line;
use super::{Arguments, note_missing_tools};

/// The page with each language's porting table.
const PORTING_TABLES: [(&str, &str); 3] = [
    ("rust", "host/docs/languages.md#porting-a-rust-program"),
    ("python", "guest-sdk/src/guide/for_python.md#porting-a-program"),
    ("js", "guest-sdk/src/guide/for_javascript.md#porting-a-program"),
];

/// Returns `false` if `path` is left to be the name of a new project.
pub(super) fn handle(path: &Path, arguments: &Arguments) -> Result<bool> {
    let allows = |name: &str| {
        arguments.lang.as_deref().is_none_or(|lang| lang == name || (lang, name) == ("ts", "js"))
    };
    // Only `.` and `..` update a project, so that creating one twice remains an error.
    let is_unnamed = path.file_name().is_none();
    let language_of =
        |dir: &Path| Language::marked(dir).filter(|language| is_unnamed && allows(language.name));
    let below = if is_unnamed { plugins_below(path) } else { Vec::new() };
    let mut updates = Vec::<project::Update>::new();
    for dir in [path].into_iter().chain(below.iter().map(|dir| &**dir)) {
        let update =
            language_of(dir).map(|language| project::update_sdk(dir, language)).transpose()?.flatten();
        let Some(update) =
            update.filter(|new| new.is_changed || updates.iter().all(|done| done.dir != new.dir))
        else {
            continue;
        };
        let result = if update.is_changed { "updated the SDK" } else { "the SDK is up to date" };
        print_line(&format!("{}: {result}", from_here(&update.dir)))?;
        update.notes.iter().try_for_each(print_line)?;
        updates.push(update);
    }
    if updates.iter().any(|update| update.is_changed) {
        print_line(&format!("Next: {HOST} build"))?;
        return Ok(true);
    }
    // The adoption would ask the user to choose one of them.
    if !updates.is_empty() && below.len() > 1 {
        return Ok(true);
    }
    if !arguments.workload
        && allows("go")
        && let Some(adoption) = project::adopt(path)?
    {
        report_adoption(&adoption)?;
        return Ok(true);
    }
    if updates.is_empty() && is_unnamed && path.is_dir() {
        bail!(advice(path, language_of(path).is_some()));
    }
    Ok(!updates.is_empty())
}

/// What to do in a directory that has neither a copy of the SDK nor a Go program.
fn advice(dir: &Path, is_allowed: bool) -> String {
    let place = dir.display();
    if is_plugin(dir) && !is_program(dir) {
        return if is_allowed {
            format!("the plugin in {place} has no copy of the SDK of its own, so there is nothing to update")
        } else {
            format!("the plugin in {place} is in another language; to update its SDK, omit --lang")
        };
    }
    let language = Surroundings::of(&dir.join("plugin")).language();
    match PORTING_TABLES.iter().find(|(name, _)| language == Some(name)) {
        Some((name, table)) => format!(
            "{place} is not a plugin's directory; to port a program, run `{HOST} new NAME --lang {name}`, and follow \
             the table in {table}"
        ),
        None => format!("{place} is not a plugin's directory; to create one, run `{HOST} new NAME`"),
    }
}

fn report_adoption(project::Adoption { dir, changes, remaining }: &project::Adoption) -> Result<()> {
    let dir = from_here(dir);
    if changes.is_empty() {
        print_line("The module already has the Go SDK; nothing was changed.")?;
    }
    changes.iter().try_for_each(print_line)?;
    if !remaining.is_empty() {
        print_line("Left to do:")?;
    }
    remaining.iter().try_for_each(|step| print_line(&format!("  {step}")))?;
    let enter = if dir == "." { String::new() } else { format!("cd {}; ", quoted_path(Path::new(&dir))) };
    print_line(&format!("Next: {enter}{HOST} build"))?;
    Language::named("go").into_iter().for_each(note_missing_tools);
    Ok(())
}

//! Gives the SDK's `variables.js` access to the top-level variables in a plugin's own JavaScript modules.

use std::fs;
use std::path::Path;

use serde_json::json;

use super::bindings::{Pattern, is_name_char};
use super::{exports, split_exports};
use crate::source_map::Places;
use crate::variables::is_cache;

/// Appends `glomersVariables`, a list of the plugin's top-level variables, to `bundle`. `dir` is the plugin's
/// directory. Returns `None` if the bundled version of the SDK does not read that list.
pub(super) fn with_list(bundle: &str, places: &Places, dir: &Path) -> Option<String> {
    let (body, exported, rest) = split_exports(bundle).filter(|_| exports(bundle, "variables"))?;
    let read =
        |file: &String| (!file.contains("node_modules")).then(|| fs::read_to_string(dir.join(file)).ok())?;
    let texts: Vec<_> = places.sources.iter().map(read).collect();
    // Maps a line of the bundle to its origin: the source file's path, its text and the line number. Returns
    // `None` for a variable that the user has excluded with a `glomers:cache` comment.
    let origin = |index: usize| {
        let place = places.lines.chunks_exact(2).nth(index)?;
        let (source, line) = (usize::try_from(place[0]).ok()?, usize::try_from(place[1]).ok()?);
        let text = texts[source].as_deref().filter(|text| !is_cache(text, line))?;
        Some((&places.sources[source], text, line))
    };
    let entry = |binding: &str, index: usize| {
        let (file, text, line) = origin(index)?;
        let name = authored_name(binding, text.lines().nth(line - 1)?);
        Some(format!("[{}, () => {binding}],", json!({"name": name, "file": file, "line": line})))
    };
    let mut list = String::new();
    let lines = std::iter::successors(Some(body), |code| Some(code.split_once('\n')?.1));
    for (index, code) in lines.enumerate() {
        // esbuild gives each top-level name or pattern its own `var`, without indentation.
        if let Some(code) = code.strip_prefix("var ").filter(|_| origin(index).is_some())
            && let Some(Pattern { names, line_breaks }) = Pattern::parse(code)
            && origin(index + line_breaks).is_some()
        {
            list.extend(names.into_iter().filter_map(|(name, below)| entry(name, index + below)));
        }
    }
    Some(format!("{body}\nglobalThis.glomersVariables = [{list}];\nexport {{{exported}}}{rest}"))
}

fn words(code: &str) -> impl Iterator<Item = &str> {
    code.split(|letter: char| !is_name_char(letter))
}

/// Returns the name that the bundle's variable `binding` has in the source line `declaration`. The two can
/// differ, because esbuild appends a number to a name that several modules declare.
fn authored_name<'a>(binding: &'a str, declaration: &'a str) -> &'a str {
    let is_stem =
        |word: &&str| binding.strip_prefix(word).is_some_and(|rest| rest.chars().all(char::is_numeric));
    words(declaration).filter(is_stem).max_by_key(|word| word.len()).unwrap_or(binding)
}

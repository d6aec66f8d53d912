//! Gives the SDK's `variables.js` access to the top-level variables of the author's modules.

use std::fs;
use std::path::Path;

use serde_json::json;

use super::{exports, split_exports};
use crate::source_map::Places;
use crate::variables::is_cache;

/// Adds the list of variables behind the code of the plugin in `dir`, if its SDK uses that list.
pub(super) fn with_list(bundle: &str, places: &Places, dir: &Path) -> Option<String> {
    let (body, exported, rest) = split_exports(bundle).filter(|_| exports(bundle, "variables"))?;
    let read =
        |file: &String| (!file.contains("node_modules")).then(|| fs::read_to_string(dir.join(file)).ok())?;
    let texts: Vec<_> = places.sources.iter().map(read).collect();
    let entries = body.split('\n').zip(places.lines.chunks_exact(2)).filter_map(|(code, place)| {
        // esbuild gives each top-level variable its own `var`, without indentation.
        let binding = words(code.strip_prefix("var ")?)
            .next()
            .filter(|word| word.starts_with(|it: char| !it.is_numeric()))?;
        let (source, line) = (usize::try_from(place[0]).ok()?, usize::try_from(place[1]).ok()?);
        let text = texts[source].as_deref().filter(|text| !is_cache(text, line))?;
        let name = authored_name(binding, text.lines().nth(line - 1)?);
        Some(format!(
            "[{}, () => {binding}],",
            json!({"name": name, "file": places.sources[source], "line": line})
        ))
    });
    let list: String = entries.collect();
    Some(format!("{body}\nglobalThis.glomersVariables = [{list}];\nexport {{{exported}}}{rest}"))
}

fn words(code: &str) -> impl Iterator<Item = &str> {
    code.split(|letter: char| !(letter.is_alphanumeric() || "_$".contains(letter)))
}

/// esbuild appends a number to a name that another module has too.
fn authored_name<'a>(binding: &'a str, declaration: &'a str) -> &'a str {
    let is_stem =
        |word: &&str| binding.strip_prefix(word).is_some_and(|rest| rest.chars().all(char::is_numeric));
    words(declaration).filter(is_stem).max_by_key(|word| word.len()).unwrap_or(binding)
}

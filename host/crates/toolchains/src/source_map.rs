//! Maps lines of a JavaScript bundle back to the user's source files through a source map (ECMA-426). Columns
//! are dropped, because stack traces show only lines.

use std::path::{self, Path, PathBuf};

use anyhow::{Context, Result};
use serde::Serialize;
use sourcemap::SourceMap;
use url::Url;

/// The source file and line from which each line of a JavaScript bundle came. The bundle embeds this table,
/// and the SDK's `places.js` reads it.
#[derive(Debug, Default, PartialEq, Eq, Serialize)]
pub(super) struct Places {
    /// The paths of the user's source files, relative to the plugin's directory.
    pub sources: Vec<String>,
    /// Two numbers for each line of the bundle. The first is an index into `sources`, or -1 if the line is
    /// not from the user's code. The second is the line number in that source file.
    pub lines: Vec<i64>,
}

impl Places {
    /// Parses the source map of a bundle in `bundle_dir`. Keeps only the source files below `dir` that
    /// satisfy `is_own`.
    pub fn read(
        bundle: &str,
        map: &str,
        bundle_dir: &Path,
        dir: &Path,
        is_own: impl Fn(&Path) -> bool,
    ) -> Result<Places> {
        let map = SourceMap::from_slice(map.as_bytes()).context("the source map is damaged")?;
        let mut places = Places::default();
        let mut kept = Vec::new();
        for source in map.sources() {
            let path = source_path(bundle_dir, source).unwrap_or_default();
            let own = path.strip_prefix(dir).ok().filter(|_| is_own(&path));
            kept.push(own.map(|own| {
                places.sources.push(own.display().to_string());
                places.sources.len() as i64 - 1
            }));
        }
        // Tokens are sorted by their position in the bundle.
        let mut tokens = map.tokens().filter(|token| token.has_source()).peekable();
        for (line, text) in (0..).zip(bundle.split('\n')) {
            let indentation = text.len() - text.trim_start().len();
            let mut location = [-1, 0];
            while let Some(token) = tokens.next_if(|token| token.get_dst_line() == line) {
                let own = kept.get(token.get_src_id() as usize).copied().flatten();
                // Prefer the mapping at the line's first non-blank character. A mapping that starts earlier,
                // in the indentation, may belong to the previous statement.
                if location[0] < 0 || token.get_dst_col() as usize <= indentation {
                    location = own.map_or([-1, 0], |own| [own, i64::from(token.get_src_line()) + 1]);
                }
            }
            places.lines.extend(location);
        }
        Ok(places)
    }

    /// Rewrites the stack trace in the error `message` so that its frames point to the user's source files
    /// instead of the bundle. Drops the frames that are not in the user's code.
    pub fn authored(&self, message: &str) -> String {
        let lines = message.lines().filter_map(|line| match line.trim_start().strip_prefix("at ") {
            Some(frame) => self.frame(frame),
            None => Some(line.to_owned()),
        });
        lines.collect::<Vec<_>>().join("\n")
    }

    /// Translates a stack frame of the form `NAME (FILE:LINE:COLUMN)` or `FILE:LINE:COLUMN`. Returns `None`
    /// if it is not in the user's code.
    fn frame(&self, frame: &str) -> Option<String> {
        let (name, location) =
            frame.strip_suffix(')').and_then(|frame| frame.split_once(" (")).unwrap_or(("", frame));
        let line: usize = location.rsplit(':').nth(1)?.parse().ok()?;
        let [source, line] = self.lines.get(2 * line.checked_sub(1)?..)?.first_chunk()?;
        let location = format!("{}:{line}", self.sources.get(usize::try_from(*source).ok()?)?);
        Some(if name.is_empty() {
            format!("    at {location}")
        } else {
            format!("    at {name} ({location})")
        })
    }
}

/// Converts `source`, an entry of a source map's `sources`, to a file path. Each entry is a percent-encoded
/// URL relative to `directory`, which contains the source map.
fn source_path(directory: &Path, source: &str) -> Option<PathBuf> {
    Url::from_directory_path(path::absolute(directory).ok()?).ok()?.join(source).ok()?.to_file_path().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Parses a source map with the given `mappings` field, for a five-line bundle whose last line is
    /// indented.
    fn read(mappings: &str) -> Result<Places> {
        let bundle = "sdk()\n\ntwo(one)\none()\n  table()";
        let map = format!(
            r#"{{"sources":["../glomers/node.js","../plugin.js","../lib/table.js"],"mappings":"{mappings}"}}"#
        );
        let is_own = |path: &Path| !path.starts_with("/p/glomers");
        Places::read(bundle, &map, Path::new("/p/build"), Path::new("/p"), is_own)
    }

    #[test]
    fn lines_lead_to_the_author_s_files_and_to_no_others() {
        // The bundle has one SDK line, one unmapped line, lines 3 and 1 of plugin.js, and line 20 of
        // table.js.
        let places = read("AAAA;;ACEA,IAAI;AAFA;ACmBA").unwrap();
        assert_eq!(places.sources, ["plugin.js", "lib/table.js"]);
        assert_eq!(places.lines, [-1, 0, -1, 0, 0, 3, 0, 1, 1, 20]);
        // Here the indentation of the last line maps to the previous statement.
        assert_eq!(read("AAAA;;ACEA,IAAI;AAFA;AAAA,ECmBA").unwrap(), places);
    }

    #[test]
    fn a_stack_trace_points_to_the_original_sources() {
        let places = read("AAAA;;ACEA,IAAI;AAFA;ACmBA").unwrap();
        let message = "Error: no\n    at look (/build/_bundle.js:5:13)\n    at on (/build/_bundle.js:1:2)\n    \
            at call (native)\n    at /build/_bundle.js:3:1\n    at f (<input>:0:1)\n    at x:99:1\n";
        assert_eq!(places.authored(message), "Error: no\n    at look (lib/table.js:20)\n    at plugin.js:3");
    }

    #[test]
    fn sources_are_percent_decoded() {
        let map = r#"{"sources":["../../%C3%A9 %23%2541/%C3%BC%3F.js"],"mappings":"AAAA"}"#;
        let places = Places::read("a()", map, Path::new("/#%42/build"), Path::new("/é #%41"), |_| true);
        assert_eq!(places.unwrap().sources, ["ü?.js"]);
    }

    #[test]
    fn damaged_mappings_are_rejected() {
        for damaged in ["A!", "ggggggggggggggggggA"] {
            assert!(read(damaged).is_err(), "{damaged}");
        }
    }
}

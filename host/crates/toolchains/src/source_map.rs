//! Where the author wrote what is in a bundle: source maps (ECMA-426) by line, which is as much as people see of a
//! stack.

use std::path::{self, Path, PathBuf};

use anyhow::{Context, Result};
use serde::Serialize;
use sourcemap::SourceMap;
use url::Url;

/// Of each line of a bundle, where it comes from. Written into the bundle, for the SDK's `places.js`.
#[derive(Debug, Default, PartialEq, Eq, Serialize)]
pub(super) struct Places {
    /// The author's files, by their paths in the plugin's directory.
    pub sources: Vec<String>,
    /// For each line of the bundle the index of a source, or -1, and the line there.
    pub lines: Vec<i64>,
}

impl Places {
    /// Reads the source map of a bundle, which lies in the directory `bundle_dir`. Only files below `dir` that `is_own` are
    /// kept.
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
            let mut place = [-1, 0];
            while let Some(token) = tokens.next_if(|token| token.get_dst_line() == line) {
                let own = kept.get(token.get_src_id() as usize).copied().flatten();
                // The first place of a line is where its statement begins; but the white space before that can be part of
                // what came last.
                if place[0] < 0 || token.get_dst_col() as usize <= indentation {
                    place = own.map_or([-1, 0], |own| [own, i64::from(token.get_src_line()) + 1]);
                }
            }
            places.lines.extend(place);
        }
        Ok(places)
    }

    /// What was said of an error in the bundle, with the author's places, and without the functions of others.
    pub fn authored(&self, said: &str) -> String {
        let lines = said.lines().filter_map(|line| match line.trim_start().strip_prefix("at ") {
            Some(frame) => self.frame(frame),
            None => Some(line.to_owned()),
        });
        lines.collect::<Vec<_>>().join("\n")
    }

    /// `NAME (FILE:LINE:COLUMN)` or the place alone.
    fn frame(&self, frame: &str) -> Option<String> {
        let (name, place) =
            frame.strip_suffix(')').and_then(|frame| frame.split_once(" (")).unwrap_or(("", frame));
        let line: usize = place.rsplit(':').nth(1)?.parse().ok()?;
        let [source, line] = self.lines.get(2 * line.checked_sub(1)?..)?.first_chunk()?;
        let place = format!("{}:{line}", self.sources.get(usize::try_from(*source).ok()?)?);
        Some(if name.is_empty() { format!("    at {place}") } else { format!("    at {name} ({place})") })
    }
}

/// The file that a source map names. Its sources are URLs relative to its directory, so they are percent-encoded.
fn source_path(directory: &Path, source: &str) -> Option<PathBuf> {
    Url::from_directory_path(path::absolute(directory).ok()?).ok()?.join(source).ok()?.to_file_path().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The bundle has five lines, the last of them indented.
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
        // A line of the SDK, one of nobody, two of plugin.js (lines 3 and 1), one of table.js (line 20).
        let places = read("AAAA;;ACEA,IAAI;AAFA;ACmBA").unwrap();
        assert_eq!(places.sources, ["plugin.js", "lib/table.js"]);
        assert_eq!(places.lines, [-1, 0, -1, 0, 0, 3, 0, 1, 1, 20]);
        // White space that belongs to the line before.
        assert_eq!(read("AAAA;;ACEA,IAAI;AAFA;AAAA,ECmBA").unwrap(), places);
    }

    #[test]
    fn a_stack_is_told_in_the_author_s_places() {
        let places = read("AAAA;;ACEA,IAAI;AAFA;ACmBA").unwrap();
        let said = "Error: no\n    at look (/build/_bundle.js:5:13)\n    at on (/build/_bundle.js:1:2)\n    \
            at call (native)\n    at /build/_bundle.js:3:1\n    at f (<input>:0:1)\n    at x:99:1\n";
        assert_eq!(places.authored(said), "Error: no\n    at look (lib/table.js:20)\n    at plugin.js:3");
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

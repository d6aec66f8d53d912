//! Recognizes Maelstrom's own files. Users unpack its release or clone it, under any name, and some write
//! their solutions inside.

use std::fs;
use std::path::Path;

/// Files of Maelstrom's release or repository, from its top directory. A user's repository often omits the
/// jar.
const MARKERS: [&str; 5] = ["lib/maelstrom.jar", "maelstrom.jar", SOURCE, "demo/ruby", "doc/02-echo"];

const SOURCE: &str = "src/maelstrom/core.clj";

/// The source paths that Maelstrom's repository contains and its release omits.
const SOURCE_PARTS: [&str; 4] = ["src/maelstrom", "test/maelstrom", "pkg/maelstrom", "project.clj"];

/// Files that identify Maelstrom's `demo` directory after it has been copied elsewhere.
const DEMO_MARKERS: [&str; 3] =
    ["ruby/datomic_list_append.rb", "js/echo_minimal.js", "clojure/flake_ids.clj"];

const GO_LIBRARY: &str = "module github.com/jepsen-io/maelstrom/demo/go";

fn is_top(directory: &Path) -> bool {
    let launcher = directory.join("maelstrom");
    let is_script = launcher.metadata().is_ok_and(|file| file.is_file() && file.len() < 4096);
    MARKERS.iter().any(|marker| directory.join(marker).exists())
        || is_script && fs::read_to_string(launcher).is_ok_and(|text| text.contains("lib/maelstrom.jar"))
}

/// Whether a directory holds Maelstrom's example programs.
pub(super) fn is_demos(directory: &Path) -> bool {
    // Users copy Maelstrom's Go library, which contains one example. If the copy is the root of a repository,
    // the example counts as the user's own code.
    let is_go_library = |module: &Path| {
        let manifest = fs::read_to_string(module.join("go.mod")).unwrap_or_default();
        manifest.lines().any(|line| line.trim() == GO_LIBRARY) && super::repository_of(module) != Some(module)
    };
    directory.ends_with("demo") && directory.parent().is_some_and(is_top)
        || directory.ends_with("cmd/maelstrom-echo")
            && directory.ancestors().nth(2).is_some_and(is_go_library)
        || DEMO_MARKERS.iter().filter(|marker| directory.join(marker).exists()).count() > 1
}

/// Whether a file or a directory is a part of Maelstrom itself, or of its manual.
pub(super) fn is_internal(path: &Path) -> bool {
    let top_of =
        |part: &str| path.ends_with(part).then(|| path.ancestors().nth(part.split('/').count())).flatten();
    SOURCE_PARTS.iter().filter_map(|part| top_of(part)).any(|top| top.join(SOURCE).exists())
        || path.ends_with("doc") && path.join("02-echo").exists()
}

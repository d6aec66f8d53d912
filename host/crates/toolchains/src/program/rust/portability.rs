//! Warns about Rust code that behaves differently on WebAssembly than on a native machine. It searches the
//! source, because the simulator cannot detect these differences at run time.

use std::fs;

use crate::from_here;
use crate::inputs::Inputs;

/// Each entry has code fragments to search for (with spaces removed), and the warning to show for a match.
const DIFFERENCES: [(&[&str], &str); 2] = [
    (
        &[
            "cfg(unix)",
            "cfg!(unix)",
            "not(unix)",
            r#"target_family="unix""#,
            r#"target_os="linux""#,
            r#"target_os="macos""#,
        ],
        "depends on the operating system, and the simulated build is not for Unix",
    ),
    (
        &[
            "as_nanos()asusize",
            "as_micros()asusize",
            "as_millis()asusize",
            "random::<usize>()",
            "gen::<usize>()",
        ],
        "may need more than the 32 bits that `usize` has in the simulated build; prefer `u64`",
    ),
];

/// Returns a note for the first occurrence of each kind of unportable code.
pub(super) fn notes(inputs: &Inputs) -> Vec<String> {
    let sources =
        inputs.files().filter(|file| file.extension() == Some("rs".as_ref()) && !file.ends_with("build.rs"));
    let texts: Vec<_> =
        sources.filter_map(|file| Some((file, fs::read_to_string(file).ok()?.replace(' ', "")))).collect();
    let note = |(fragments, effect): &(&[&str], &str)| {
        let is_affected =
            |line: &str| !line.starts_with("//") && fragments.iter().any(|fragment| line.contains(fragment));
        let (file, line) =
            texts.iter().find_map(|(file, text)| Some((file, text.lines().position(is_affected)?)))?;
        Some(format!("{}:{} {effect}", from_here(file), line + 1))
    };
    DIFFERENCES.iter().filter_map(note).collect()
}

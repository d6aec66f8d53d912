//! Refuses a copy of the SDK whose plugins may expect a hot swap to skip `init`. Such a plugin can call its
//! set-up code from its load hook too, and today's SDK would then run that code twice.

use std::fs;
use std::path::Path;

use anyhow::{Result, ensure};
use glomers_protocol::HOST;

use super::checksums::LIST;
use crate::files::from_here;

/// The files in which a copy can have the setting that turns the repetition of `init` off.
const OPTIONS: [&str; 4] = ["options.go", "options.js", "options.py", "src/options.rs"];

const FIRST_STEP: &str = "A hot swap now repeats `init`, so first remove the set-up code from the load hook of each \
    plugin that uses this copy";

/// Fails with the upgrade step if the copy in `sdk` has no list of checksums, or has that setting off.
pub(super) fn refuse(sdk: &Path) -> Result<()> {
    ensure!(
        sdk.join(LIST).is_file(),
        "{0} has no {LIST}, so it is an early copy of the SDK, or no copy. {FIRST_STEP}. Then move all files out of \
         {0}, and run `{HOST} new .` in the plugin's directory",
        from_here(sdk)
    );
    for file in OPTIONS.map(|name| sdk.join(name)) {
        let text = String::from_utf8_lossy(&fs::read(&file).unwrap_or_default()).to_lowercase();
        let is_setting = |line: &&str| line.contains("repeat_init") || line.contains("repeatinit");
        ensure!(
            !text.lines().filter(is_setting).any(|line| line.contains("false")),
            "{} makes a hot swap skip `init`. {FIRST_STEP}. Then turn that setting on, and run `{HOST} new .` in \
             the plugin's directory",
            from_here(&file)
        );
    }
    Ok(())
}

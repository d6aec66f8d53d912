//! The line editor needs a Unix terminal. On other systems, the shell reads plain lines.

use glomers_campaign::shell::Input;

pub(in crate::cli) enum Prompt {}

impl Prompt {
    pub fn open(_: Vec<String>, _: std::path::PathBuf, _: impl Fn(Input)) -> Option<Prompt> {
        None
    }
}

pub(in crate::cli) fn set_status(_: &str) {}

pub(super) fn print_above(_: &str) -> bool {
    false
}

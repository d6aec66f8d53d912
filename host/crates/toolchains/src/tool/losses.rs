//! Formats warnings about the installed version of a build tool: either the version is untested, or one of
//! the host's patches (listed in `PATCHES.md`) cannot be applied to it. A build prints at most one warning
//! for each tool, and does so even if the build's result is cached.

use glomers_protocol::diagnostics;

use super::{Registry, Tool, numbers_of};

/// The warning text for an untested version of a build tool that the host does not patch.
pub(crate) const SDK_RISK: &str = "the SDK may not compile, or may behave differently";

impl Tool {
    /// Returns a warning about this `version` of the tool, with a remedy. The warning lists `losses`, the
    /// known problems of building with that version. If there are none but the version is untested, it states
    /// `risk` instead. Returns `None` for a tested version without problems.
    pub(crate) fn describe_losses(&self, version: &str, losses: &[&str], risk: &str) -> Option<String> {
        let (name, list) = (self.name, losses.join("; "));
        let problem = match (self.is_tested(version), losses.is_empty()) {
            (true, true) => return None,
            (true, false) => format!("the host's patches do not all fit {name} {version}: {list}"),
            (false, true) => format!("{name} {version} is untested: {risk}"),
            (false, false) => format!("{name} {version} is untested: {list}"),
        };
        let remedy = match self.registry {
            _ if version == self.version => {
                format!("Check that the installation of {name} is complete and unchanged")
            }
            Registry::Own(_) => format!("Use {name} {}, or a newer host", self.version),
            _ => format!("To install {}, run: {}", self.version, self.install_line()),
        };
        Some(format!("{problem}. {remedy}"))
    }

    /// Fails if there are `losses`. They come from patches without which a program would behave wrongly.
    pub(crate) fn refuse_losses(&self, version: &str, losses: &[&str]) -> anyhow::Result<()> {
        let problem = self.describe_losses(version, losses, "").filter(|_| !losses.is_empty());
        problem.map_or(Ok(()), |text| Err(anyhow::Error::msg(text)))
    }

    /// Reports the result of [`Tool::describe_losses`] as a warning.
    pub(crate) fn warn_of_losses(&self, version: &str, losses: &[&str], risk: &str) {
        if let Some(text) = self.describe_losses(version, losses, risk) {
            diagnostics::note(format_args!("warning: {text}"));
        }
    }

    /// Whether the host was tested with this `version` of the tool. The host cannot pin the version of Go or
    /// Rust, so for those tools any patch release of a tested version counts as tested.
    fn is_tested(&self, version: &str) -> bool {
        let release = |version| numbers_of(version).into_iter().take(2);
        let mut tested = self.also_tried.iter().chain([&self.version]);
        self.was_tried(version)
            || !self.is_installed_here() && tested.any(|it| release(it).eq(release(version)))
    }
}

#[cfg(test)]
mod tests {
    use crate::{LANGUAGES, go, js};

    #[test]
    fn only_an_untested_version_or_a_loss_is_reported() {
        for tool in LANGUAGES.iter().flat_map(|language| language.tools) {
            for version in tool.also_tried.iter().chain([&tool.version]) {
                assert_eq!(tool.describe_losses(version, &[], "risk"), None);
                assert!(
                    tool.describe_losses(version, &["one", "two"], "risk").unwrap().contains(": one; two.")
                );
            }
            let text = tool.describe_losses("99.0.0", &[], "risk").unwrap();
            assert!(text.contains("99.0.0 is untested: risk.") && text.contains(tool.version), "{text}");
        }
    }

    #[test]
    fn a_bug_fix_release_is_untested_only_if_the_host_can_pin_the_tool() {
        assert!(go::COMPILER.is_tested(&format!("{}99", go::COMPILER.version)));
        assert!(!js::ESBUILD.is_tested(&format!("{}99", js::ESBUILD.version)));
    }
}

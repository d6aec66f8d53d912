//! Recognizes programs that are written for Bun or Deno, which the simulator cannot run. A Node.js program
//! that only checks whether it is running in Bun or Deno is still supported.

use std::path::Path;

use crate::program::{Native, Unsupported, script};

/// The name of a global object in the host's emulation of Node.js. Reading its property `Bun` or `Deno` ends
/// the run, because the simulator does not support those runtimes.
const TRAP: &str = "__otherRuntime";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Runtime {
    Bun,
    Deno,
}

impl Runtime {
    const ALL: [Runtime; 2] = [Runtime::Bun, Runtime::Deno];

    /// The name of the runtime, and of its global object.
    fn name(self) -> &'static str {
        match self {
            Runtime::Bun => "Bun",
            Runtime::Deno => "Deno",
        }
    }

    /// The prefixes of the module specifiers that only this runtime can import.
    fn specifiers(self) -> &'static [&'static str] {
        match self {
            Runtime::Bun => &["bun\"", "bun:"],
            Runtime::Deno => &["npm:", "jsr:", "https:", "http:"],
        }
    }

    pub fn of_shebang(file: &Path) -> Option<Runtime> {
        let line = script::shebang(file);
        let is_named = |name: &str| line.split_whitespace().any(|word| word.rsplit('/').next() == Some(name));
        Runtime::ALL.into_iter().find(|runtime| is_named(&runtime.name().to_lowercase()))
    }

    /// Returns the runtime that the bundled JavaScript `text` needs. The code needs Bun or Deno if it imports
    /// that runtime's modules, or uses that runtime's global object without a `typeof` check.
    pub fn of_bundle(text: &str) -> Option<Runtime> {
        Runtime::ALL.into_iter().find(|runtime| {
            let name = runtime.name();
            let imports =
                runtime.specifiers().iter().any(|start| text.contains(&format!("require(\"{start}")));
            let has = |before: &str, after: &str| {
                [TRAP, "globalThis"]
                    .iter()
                    .any(|owner| text.contains(&format!("{before}{owner}.{name}{after}")))
            };
            imports || (has("", ".") && !has("typeof ", " "))
        })
    }

    pub fn native(self, entry: &Path) -> Native {
        let file = entry.to_string_lossy();
        match self {
            Runtime::Bun => script::native("bun", &[&file]),
            Runtime::Deno => script::native("deno", &["run", "--allow-all", &file]),
        }
    }

    pub fn refusal(self, entry: &Path) -> anyhow::Error {
        let cause =
            format!("it is written for {}, and the simulator provides only a part of Node.js", self.name());
        Unsupported { cause, native: self.native(entry) }.into()
    }
}

/// The esbuild flags that redirect uses of the globals `Bun` and `Deno` to `__otherRuntime`, an
/// object that ends the run when the program reads those properties.
pub(super) const FLAGS: &[&str] = &["--define:Deno=__otherRuntime.Deno", "--define:Bun=__otherRuntime.Bun"];

/// Adjusts the bundled `text`, in which esbuild has replaced the globals `Bun` and `Deno` with properties
/// that end the run when read. After the adjustment, only expressions that would throw in Node.js end the
/// run: `globalThis.Bun.stdin` does, but `typeof Bun` does not.
pub(super) fn redirect(text: &str) -> String {
    Runtime::ALL.into_iter().map(Runtime::name).fold(text.to_owned(), |text, name| {
        text.replace(&format!("typeof {TRAP}.{name}"), &format!("typeof globalThis.{name}"))
            .replace(&format!("globalThis.{name}."), &format!("{TRAP}.{name}."))
    })
}

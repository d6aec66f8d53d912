//! Go's build constraints: `//go:build` lines, the older `// +build` lines, and file names such as
//! `lock_windows.go`. `go help buildconstraint` defines them.

const SYSTEMS: &str = "aix android darwin dragonfly freebsd hurd illumos ios js linux nacl netbsd openbsd plan9 solaris wasip1 windows zos";

const ARCHITECTURES: &str = "386 amd64 amd64p32 arm armbe arm64 arm64be loong64 mips mipsle mips64 mips64le mips64p32 \
    mips64p32le ppc ppc64 ppc64le riscv riscv64 s390 s390x sparc sparc64 wasm";

/// The build tags that are assumed for a native build. The host uses Linux's tags on every machine, so that
/// all machines build the same WebAssembly module.
pub(super) const NATIVE: &[&str] = &["linux", "unix", "amd64", "gc", "cgo"];

/// The build tags that Go sets when it compiles to WebAssembly for the simulator.
pub(super) const WASM: &[&str] = &["wasip1", "wasm", "gc"];

/// The condition under which a file belongs to its package, as the tokens of a `//go:build` expression.
pub(super) struct Constraint(Vec<String>);

impl Constraint {
    pub fn of(name: &str, text: &str) -> Constraint {
        let header = || text.lines().map(str::trim).take_while(|line| !line.starts_with("package "));
        let mut terms: Vec<_> =
            header().filter_map(|line| line.strip_prefix("//go:build ")).map(str::to_owned).collect();
        if terms.is_empty() {
            // A `// +build` line counts only if a blank line separates it from the package clause.
            let lines: Vec<_> = header().collect();
            let lines = &lines[..lines.iter().rposition(|line| line.is_empty()).unwrap_or(0)];
            let options =
                lines.iter().filter_map(|line| line.strip_prefix("//")?.trim_start().strip_prefix("+build "));
            terms.extend(
                options.map(|line| line.split_whitespace().collect::<Vec<_>>().join("||").replace(',', "&&")),
            );
        }
        terms.extend(platform_of(name).into_iter().map(str::to_owned));
        let expression = terms.iter().map(|term| format!("({term})")).collect::<Vec<_>>().join("&&");
        let spaced = ["(", ")", "!", "&&", "||"]
            .iter()
            .fold(expression, |text, sign| text.replace(sign, &format!(" {sign} ")));
        Constraint(spaced.split_whitespace().map(str::to_owned).collect())
    }

    /// Whether the constraint is satisfied by a platform's tags plus `tags`. All Go version tags count as
    /// set.
    pub fn holds(&self, platform: &[&str], tags: &[String]) -> bool {
        let is_set = |tag: &str| {
            platform.contains(&tag) || tags.iter().any(|own| own == tag) || tag.starts_with("go1.")
        };
        // Evaluate the expression from left to right. `all` is the value of the current `&&` chain, and `any`
        // is true if an earlier `||` operand was true. `outer` is a stack that saves this state at each `(`.
        let (mut outer, mut any, mut all, mut is_negated) = (Vec::new(), false, true, false);
        for token in &self.0 {
            match token.as_str() {
                "!" => is_negated = !is_negated,
                "&&" => {}
                "||" => (any, all) = (any || all, true),
                "(" => {
                    outer.push((any, all, is_negated));
                    (any, all, is_negated) = (false, true, false);
                }
                ")" => {
                    let (outer_any, outer_all, was_negated) = outer.pop().unwrap_or((false, true, false));
                    (any, all) = (outer_any, outer_all && (any || all) != was_negated);
                }
                tag => (all, is_negated) = (all && is_set(tag) != is_negated, false),
            }
        }
        any || all
    }

    pub fn names_only_platforms(&self) -> bool {
        self.custom_tags().next().is_none() && !self.0.iter().any(|tag| tag == "ignore")
    }

    /// Returns the constraint's user-defined tags, which only `-tags` can set. `ignore` is excluded.
    pub fn custom_tags(&self) -> impl Iterator<Item = &str> {
        let is_custom = |tag: &&str| {
            tag.starts_with(char::is_alphanumeric)
                && !tag.contains('.')
                && ![SYSTEMS, ARCHITECTURES, "unix gc gccgo cgo ignore"].iter().any(|list| is_in(list, tag))
        };
        self.0.iter().map(String::as_str).filter(is_custom)
    }
}

fn is_in(list: &str, word: &str) -> bool {
    list.split_whitespace().any(|known| known == word)
}

/// Returns the operating system and architecture in a file name's suffix, as in `lock_linux_amd64.go`. Either
/// or both may be absent.
fn platform_of(name: &str) -> Vec<&str> {
    let parts: Vec<_> = name.split('.').next().unwrap_or(name).split('_').skip(1).collect();
    match parts[..] {
        [.., system, architecture] if is_in(SYSTEMS, system) && is_in(ARCHITECTURES, architecture) => {
            vec![system, architecture]
        }
        [.., last] if is_in(SYSTEMS, last) || is_in(ARCHITECTURES, last) => vec![last],
        _ => Vec::new(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn files_are_selected_as_on_linux() {
        for (name, header, expected) in [
            ("a.go", "", true),
            ("windows.go", "", true),
            ("a_unix.go", "", true),
            ("a_linux_amd64.go", "", true),
            ("a_windows.go", "", false),
            ("a_windows_amd64.go", "", false),
            ("a_arm64.go", "//go:build linux\n", false),
            ("a.go", "//go:build ignore\n", false),
            ("a.go", "// Copyright.\r\n\r\n//go:build ignore\r\n", false),
            ("a.go", "//go:build mine && go1.21\n", true),
            ("a.go", "//go:build !mine\n", false),
            ("a.go", "//go:build windows && mine || unix\n", true),
            ("a.go", "//go:build windows && (mine || unix)\n", false),
            ("a.go", "//go:build !(windows || js) && !other\n", true),
            ("a.go", "// +build ignore\n\n", false),
            ("a.go", "// +build ignore\n", true),
            ("a.go", "// +build darwin linux,!arm\n\n", true),
            ("a.go", "// +build linux\n// +build other\n\n", false),
            ("a.go", "// go:build ignore\n\n", true),
        ] {
            let constraint = Constraint::of(name, &format!("{header}package main\n//go:build late\n"));
            assert_eq!(constraint.holds(NATIVE, &["mine".to_owned()]), expected, "{name} {header}");
        }
    }
}

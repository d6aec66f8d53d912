//! Edits a copy of Go's standard library. Each edit searches for a piece of text, and returns `None` if the
//! installed version of Go lacks it. Edits preserve line numbers, so stack traces match the user's Go
//! installation.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

use crate::files::with_extension;

/// A set of changed and added files for Go's standard library.
#[derive(Clone)]
pub(super) struct Patch<'l> {
    library: &'l Path,
    /// The text of each file, by its path in the library.
    pub files: BTreeMap<String, String>,
}

impl<'l> Patch<'l> {
    /// Creates an empty patch for the Go standard library whose sources are in the directory `library`.
    pub fn new(library: &'l Path) -> Patch<'l> {
        Patch { library, files: BTreeMap::new() }
    }

    /// Returns the text of a standard library file, including the edits that this patch has made so far.
    pub fn read(&self, file: &str) -> Option<String> {
        self.files.get(file).cloned().or_else(|| fs::read_to_string(self.library.join(file)).ok())
    }

    /// The source files whose paths begin with `prefix`, such as `runtime/map`.
    pub fn sources(&self, prefix: &str) -> Vec<String> {
        let package = prefix.rsplit_once('/').map_or("", |(package, _)| package);
        let paths = with_extension(&self.library.join(package), "go").unwrap_or_default();
        let files =
            paths.iter().filter_map(|path| Some(format!("{package}/{}", path.file_name()?.to_str()?)));
        files.filter(|file| file.starts_with(prefix) && !file.ends_with("_test.go")).collect()
    }

    /// Adds a file, or replaces the whole contents of an existing one.
    pub fn add(&mut self, file: &str, text: &str) {
        self.files.insert(file.to_owned(), text.to_owned());
    }

    /// Replaces the first occurrence of `old`.
    pub fn replace(&mut self, file: &str, old: &str, new: &str) -> Option<()> {
        let text = self.read(file).filter(|text| text.contains(old))?;
        self.add(file, &text.replacen(old, new, 1));
        Some(())
    }

    /// Inserts a statement at the start of the function whose declaration begins with `func {function}(`.
    pub fn prepend(&mut self, file: &str, function: &str, statement: &str) -> Option<()> {
        let mut text = self.read(file)?;
        let start = text.find(&format!("\nfunc {function}("))?;
        text.insert_str(start + text[start..].find(" {")? + " {".len(), &format!(" {statement};"));
        self.add(file, &text);
        Some(())
    }

    /// Inserts a statement at the end of the function whose declaration begins with `func {function}(`. The
    /// function must have no early return.
    pub fn append(&mut self, file: &str, function: &str, statement: &str) -> Option<()> {
        let mut text = self.read(file)?;
        let start = text.find(&format!("\nfunc {function}("))?;
        text.insert_str(start + text[start..].find("\n}")? + "\n".len(), &format!("{statement} "));
        self.add(file, &text);
        Some(())
    }

    /// Calls `change` with each line of `file` and the line after it. If `change` returns a text, that text
    /// replaces the first of the two lines. Returns the number of replaced lines.
    pub fn change_lines(&mut self, file: &str, change: impl Fn(&str, &str) -> Option<String>) -> usize {
        let text = self.read(file).unwrap_or_default();
        let mut changed = String::new();
        let mut count = 0;
        for (line, next) in text.lines().zip(text.lines().skip(1).chain([""])) {
            let new = change(line, next);
            count += usize::from(new.is_some());
            changed.extend([new.as_deref().unwrap_or(line), "\n"]);
        }
        if count > 0 {
            self.add(file, &changed);
        }
        count
    }

    /// Declares the Go runtime's function `name` in `package` with `//go:linkname`, so that the package can
    /// call it.
    pub fn declare(&mut self, package: &str, name: &str, signature: &str) {
        let header =
            || format!("package {}\n\nimport _ \"unsafe\"\n", package.rsplit('/').next().unwrap_or(package));
        *self.files.entry(format!("{package}/simulator.go")).or_insert_with(header) +=
            &format!("\n//go:linkname {name} runtime.{name}\nfunc {name}{signature}\n");
    }

    /// Adds a file to Go's `runtime` package. `text` may call `getcallerpc` and `getcallersp`. Go 1.24 moved
    /// those functions to another package, so the calls are rewritten if necessary.
    pub fn add_to_runtime(&mut self, name: &str, text: &str) {
        let is_moved =
            !self.read("runtime/stubs.go").is_some_and(|stubs| stubs.contains("\nfunc getcallerpc("));
        let text = match is_moved && text.contains("getcallerpc()") {
            true => text
                .replace("\nimport \"unsafe\"", "\nimport (\"internal/runtime/sys\"; \"unsafe\")")
                .replace("getcallerpc()", "sys.GetCallerPC()")
                .replace("getcallersp()", "sys.GetCallerSP()"),
            false => text.to_owned(),
        };
        self.add(&format!("runtime/{name}"), &text);
    }
}

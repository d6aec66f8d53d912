//! The inputs of Python code. Imports are resolved at run time, so this follows the names in import statements, and errs on the side
//! of too many. Installed packages are not followed.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use super::Inputs;
use crate::files::entries;

/// The `entry_points`, the modules below `roots` that they may import, and the files and directories that they name in strings.
pub(crate) fn of(entry_points: &[PathBuf], roots: &[&Path]) -> Inputs {
    let mut search = Search::default();
    entry_points.iter().for_each(|file| search.read(file));
    loop {
        let count = search.inputs.files.len();
        let mut visited = BTreeSet::new();
        roots.iter().for_each(|root| search.visit(root, &mut visited));
        if search.inputs.files.len() == count {
            break;
        }
    }
    roots.iter().for_each(|root| search.inputs.add(&root.join("requirements.txt")));
    search.inputs
}

#[derive(Default)]
struct Search {
    inputs: Inputs,
    /// The words of the import statements in the modules found so far.
    imported: BTreeSet<String>,
    /// The path components in their strings.
    quoted: BTreeSet<String>,
}

impl Search {
    fn visit(&mut self, directory: &Path, visited: &mut BTreeSet<PathBuf>) {
        if !dunce::canonicalize(directory).is_ok_and(|real| visited.insert(real)) {
            return;
        }
        for path in entries(directory) {
            let name = path.file_name().unwrap_or_default().to_string_lossy();
            let module = name.strip_suffix(".py");
            let stem = module.unwrap_or(&name);
            let is_named = self.imported.contains(stem) || self.quoted.contains(stem);
            if path.is_dir() {
                if is_named || name == "src" {
                    self.visit(&path, visited);
                }
            } else if module.is_some() && (is_named || stem == "__init__") {
                self.read(&path);
            } else if self.quoted.contains(&*name) && name.contains('.') {
                self.inputs.add(&path);
            }
        }
    }

    fn read(&mut self, module: &Path) {
        if self.inputs.includes(module) || !module.is_file() {
            return;
        }
        self.inputs.add(module);
        let text = String::from_utf8_lossy(&fs::read(module).unwrap_or_default()).into_owned();
        let mut is_continued = false;
        let mut open_parentheses = 0;
        for line in text.lines().filter(|line| !line.trim_start().starts_with('#')) {
            let words = || line.split(|letter: char| !letter.is_alphanumeric() && letter != '_');
            if is_continued || words().any(|word| ["import", "import_module", "__import__"].contains(&word)) {
                self.imported.extend(words().map(str::to_owned));
                open_parentheses =
                    (open_parentheses + line.matches('(').count()).saturating_sub(line.matches(')').count());
                is_continued = open_parentheses > 0 || line.ends_with('\\');
            }
            let strings = ['"', '\''].into_iter().flat_map(|quote| line.split(quote).skip(1).step_by(2));
            self.quoted.extend(strings.flat_map(|string| string.split('/')).map(str::to_owned));
        }
    }
}

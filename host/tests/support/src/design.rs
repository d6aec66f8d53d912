//! The correct designs in `host/tests/programs/grading/designs`, and the mistakes that are made in them. `NAME.toml` in
//! `host/benches/mistakes` describes `NAME.js`.

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};
use serde::Deserialize;

/// A correct program.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Design {
    /// The name of its files, without the extension.
    #[serde(skip)]
    pub name: String,
    /// The challenges that it must pass.
    pub passes: Vec<String>,
    /// The mistakes that can be made in it.
    #[serde(default)]
    pub mistakes: Vec<Mistake>,
}

/// A small change that makes a design wrong.
#[derive(Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct Mistake {
    /// What the program then does.
    pub name: String,
    /// The challenge in which it is graded.
    pub challenge: String,
    /// Whether it must fail although Maelstrom's checker finds nothing.
    #[serde(default)]
    pub proves_nothing: bool,
    /// The causes that are true of it, by their names in `benches/mistakes/causes.rs`. Its grade may show no other.
    #[serde(default)]
    pub causes: Vec<String>,
    /// A text that its grade must contain, such as the name of the wrong handler.
    #[serde(default)]
    pub mentions: String,
    edits: Vec<Edit>,
}

/// Replaces a text that occurs once.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Edit {
    old: String,
    new: String,
}

/// All designs, by name.
pub fn all() -> Result<Vec<Design>> {
    let files =
        list("benches/mistakes")?.into_iter().filter(|file| file.extension().is_some_and(|it| it == "toml"));
    let open = |file: PathBuf| {
        let design = toml::from_str(&fs::read_to_string(&file)?)
            .with_context(|| format!("cannot read {}", file.display()))?;
        Ok(Design { name: file.file_stem().unwrap_or_default().to_string_lossy().into_owned(), ..design })
    };
    files.map(open).collect()
}

impl Design {
    /// Writes the program to `directory`, with a mistake or without, and returns its entry point.
    pub fn write(&self, mistake: Option<&Mistake>, directory: &Path) -> Result<PathBuf> {
        for file in list("tests/programs/grading/designs")? {
            fs::copy(&file, directory.join(file.file_name().unwrap_or_default()))?;
        }
        let program = directory.join(format!("{}.js", self.name));
        let mut source =
            fs::read_to_string(&program).with_context(|| format!("{}.js does not exist", self.name))?;
        for Edit { old, new } in mistake.iter().flat_map(|mistake| &mistake.edits) {
            let (name, count) = (&self.name, source.matches(old).count());
            ensure!(
                count == 1,
                "{name}.js contains {old:?} {count} times instead of once; update {name}.toml"
            );
            source = source.replace(old, new);
        }
        fs::write(&program, source)?;
        Ok(program)
    }
}

/// The files of a directory of the `host` crate, in order.
fn list(directory: &str) -> Result<Vec<PathBuf>> {
    let entries = fs::read_dir(crate::root().join("host").join(directory))?;
    let mut files = entries.map(|entry| Ok(entry?.path())).collect::<Result<Vec<_>>>()?;
    files.sort();
    Ok(files)
}

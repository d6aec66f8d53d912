//! Parses the notation `PATH@a,b`, which selects a program's Cargo features or Go build tags. The selection
//! is part of the path, so it is preserved in configuration files, schedules and replay commands.

use std::path::{Path, PathBuf};

use anyhow::{Context, Result};

/// The source of a program, and the options of its build.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Variant {
    /// The program's source file or directory.
    pub source: PathBuf,
    /// The complete list of Cargo features or Go build tags. `None` selects the defaults.
    pub features: Option<Vec<String>>,
}

impl Variant {
    /// Parses a path with an optional `@a,b` suffix. An `@` in the name of an existing file has no special
    /// meaning.
    pub fn of(path: &Path) -> Variant {
        let parts = path.to_str().and_then(|path| path.rsplit_once('@'));
        match parts.filter(|(source, _)| !path.exists() && Path::new(source).exists()) {
            Some((source, list)) => Variant {
                source: source.into(),
                features: Some(list.split(',').filter(|name| !name.is_empty()).map(str::to_owned).collect()),
            },
            None => Variant { source: path.to_owned(), features: None },
        }
    }

    /// Like [`Variant::of`], but canonicalizes the source path. Fails if that path does not exist.
    pub fn find(path: &Path) -> Result<Variant> {
        let Variant { source, features } = Variant::of(path);
        let source =
            dunce::canonicalize(source).with_context(|| format!("cannot find {}", path.display()))?;
        Ok(Variant { source, features })
    }

    /// Formats the variant as a path in the notation `PATH@a,b`.
    pub fn path(&self) -> PathBuf {
        let mut path = self.source.clone().into_os_string();
        if let Some(features) = &self.features {
            path.push(format!("@{}", features.join(",")));
        }
        path.into()
    }
}

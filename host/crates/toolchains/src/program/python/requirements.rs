//! Splits a `requirements.txt` and the files that it includes, so that each requirement can be installed alone.

use std::fs;
use std::path::{Path, PathBuf};

use url::Url;

#[derive(Default)]
pub(super) struct Requirements {
    pub entries: Vec<Requirement>,
    /// The lines that apply to all entries, such as `--index-url`, with absolute paths.
    pub options: Vec<String>,
    files: Vec<PathBuf>,
}

#[derive(Clone, Debug, PartialEq)]
pub(super) struct Requirement {
    /// The text for pip.
    pub line: String,
    /// The [`normalized`] name of the package, or a guess from its path or URL.
    pub name: String,
    pub origin: Origin,
    /// The URL of a requirement that does not come from an index.
    url: Option<String>,
}

#[derive(Clone, Debug, PartialEq)]
pub(super) enum Origin {
    Index,
    Wheel,
    Directory(PathBuf),
    /// An archive or a repository, which pip can only build.
    Source,
}

/// The form in which the names of packages and modules are compared.
pub(super) fn normalized(name: &str) -> String {
    name.to_lowercase().replace(['-', '.'], "_")
}

/// Windows tools write UTF-16 with a byte-order mark.
fn text_of(file: &Path) -> String {
    let bytes = fs::read(file).unwrap_or_default();
    match bytes.strip_prefix(b"\xff\xfe") {
        Some(rest) => String::from_utf16_lossy(&Vec::from_iter(
            rest.as_chunks().0.iter().map(|it| u16::from_le_bytes(*it)),
        )),
        None => String::from_utf8_lossy(&bytes).trim_start_matches('\u{feff}').to_owned(),
    }
}

/// The name that the package in a directory declares, if it is a literal.
fn declared_name(directory: &Path) -> Option<String> {
    let manifest = text_of(&directory.join("pyproject.toml")).parse::<toml::Table>().unwrap_or_default();
    let table = manifest.get("project").or_else(|| manifest.get("tool")?.get("poetry"));
    let assigned = |file: &str, heading: &str| {
        let text = text_of(&directory.join(file));
        let mut settings = text.split_once(heading)?.1.split([',', '\n']).filter_map(|it| it.split_once('='));
        Some(settings.find(|(key, _)| key.trim() == "name")?.1.trim().to_owned())
    };
    let quoted = |it: String| Some(it.strip_prefix(['"', '\''])?.to_owned());
    let name = table.and_then(|it| Some(it.get("name")?.as_str()?.to_owned()));
    name.or_else(|| assigned("setup.cfg", "[metadata]")).or_else(|| quoted(assigned("setup.py", "setup(")?))
}

impl Requirements {
    pub fn read(file: &Path) -> Requirements {
        let mut all = Requirements::default();
        all.include(file, file.parent().unwrap_or(file));
        all
    }

    /// pip resolves a requirement's path against its working directory, which is `directory`.
    fn include(&mut self, file: &Path, directory: &Path) {
        let Some(file) = dunce::canonicalize(file).ok().filter(|it| !self.files.contains(it)) else { return };
        self.files.push(file.clone());
        for line in text_of(&file).replace("\r\n", "\n").replace("\\\n", " ").lines() {
            let line = line.replace('\t', " ");
            let line = line.split(" #").next().unwrap_or_default().trim();
            let value_of = |flags: [&str; 2]| {
                let value = flags.into_iter().find_map(|flag| line.strip_prefix(flag))?;
                Some(value.trim_start_matches([' ', '=']).trim_matches(['"', '\'']))
            };
            let beside = |flag: &str, name: &str| match dunce::canonicalize(file.with_file_name(name)) {
                Ok(path) => format!("{flag} {}", Url::from_file_path(path).expect("it is absolute")),
                Err(_) => line.to_owned(),
            };
            if let Some(name) = value_of(["--requirement", "-r"]) {
                match name.contains("://") {
                    true => self.entries.push(Requirement::of(line, directory)),
                    false => self.include(&file.with_file_name(name), directory),
                }
            } else if let Some(name) = value_of(["--constraint", "-c"]) {
                self.options.push(beside("--constraint", name));
            } else if let Some(name) = value_of(["--find-links", "-f"]) {
                self.options.push(beside("--find-links", name));
            } else if let Some(name) = value_of(["--editable", "-e"]) {
                self.entries.push(Requirement::of(name, directory));
            } else if line.starts_with('-') {
                // The host decides when pip may build a package.
                self.options.extend((!line.starts_with("--no-binary")).then(|| line.to_owned()));
            } else if !line.is_empty() && !line.starts_with('#') {
                self.entries.push(Requirement::of(line, directory));
            }
        }
    }

    /// The versions and places that the other entries demand, for the packages that the `chosen` entries depend on.
    pub fn constraints(&self, chosen: &[usize]) -> Vec<String> {
        let others = self.entries.iter().enumerate().filter(|(index, _)| !chosen.contains(index));
        others.filter_map(|(_, it)| it.constraint()).collect()
    }
}

impl Requirement {
    pub fn directory(&self) -> Option<&Path> {
        if let Origin::Directory(path) = &self.origin { Some(path) } else { None }
    }

    /// The condition after the semicolon.
    pub fn marker(&self) -> Option<&str> {
        Some(self.line.split_once(';')?.1)
    }

    /// The line that makes pip choose this version, file or directory if another package depends on it.
    fn constraint(&self) -> Option<String> {
        let name = Some(self.name.trim_matches('_')).filter(|it| !it.is_empty() && it.is_ascii())?;
        let marker = self.marker().map(|it| format!(" ;{it}")).unwrap_or_default();
        match (&self.url, self.line.split_once('['), self.line.split_once(']')) {
            _ if self.line.contains(" --") || self.line.starts_with('-') => None,
            (Some(url), ..) => Some(format!("{name} @ {url}{marker}")),
            _ if self.origin != Origin::Index => None,
            (_, Some((name, _)), Some((_, rest))) => Some(format!("{name}{rest}")),
            _ => Some(self.line.clone()),
        }
    }

    fn of(line: &str, directory: &Path) -> Requirement {
        let demand =
            line.split([';']).next().and_then(|it| it.split(" --").next()).unwrap_or_default().trim();
        let (given, place) = match demand.split_once('@').filter(|(name, _)| !name.contains(['/', ':'])) {
            Some((name, place)) => (Some(name), place.trim()),
            None => (demand.split_once("egg=").map(|(_, name)| name), demand),
        };
        let place = place.split(['#', '[']).next().unwrap_or_default();
        let path =
            Url::parse(place).ok().and_then(|it| it.to_file_path().ok()).unwrap_or(directory.join(place));
        let is_place = given.is_some() || place.contains(['/', '\\']) || place.starts_with('.');
        let local = dunce::canonicalize(path).ok();
        let remote = place.contains("://").then(|| demand[demand.find(place).unwrap_or(0)..].to_owned());
        let url = local.as_ref().and_then(|it| Url::from_file_path(it).ok()).map(String::from).or(remote);
        let origin = match local {
            _ if place.ends_with(".whl") => Origin::Wheel,
            Some(path) if is_place && path.is_dir() => Origin::Directory(path),
            _ if is_place || [".gz", ".zip", ".tgz", ".bz2", ".tar"].iter().any(|it| place.ends_with(it)) => {
                Origin::Source
            }
            _ => Origin::Index,
        };
        let declared = if let Origin::Directory(path) = &origin { declared_name(path) } else { None };
        let name = match (given.or(declared.as_deref()), &origin) {
            (Some(name), _) => name,
            (_, Origin::Index) => demand,
            (_, Origin::Directory(path)) => path.file_name().and_then(|it| it.to_str()).unwrap_or_default(),
            _ => {
                let file = place.trim_end_matches('/').rsplit('/').next().unwrap_or_default();
                let version =
                    file.match_indices('-').find(|(at, _)| file[at + 1..].starts_with(char::is_numeric));
                version.map_or(file, |(at, _)| &file[..at]).split('.').next().unwrap_or_default()
            }
        };
        let name =
            name.split(|it: char| !it.is_alphanumeric() && !"-_.".contains(it)).next().unwrap_or_default();
        Requirement {
            line: line.to_owned(),
            name: normalized(name),
            url: url.filter(|_| origin != Origin::Index),
            origin,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::files;

    #[test]
    fn a_directory_has_the_name_that_it_declares() {
        for (file, text, name) in [
            ("pyproject.toml", "[project]\nauthors = [{name = 'x'}]\nname = 'My-Lib'", "my_lib"),
            ("pyproject.toml", "[tool.poetry]\nname = 'my.lib'", "my_lib"),
            ("setup.cfg", "[metadata]\r\nname = my-lib\r\n", "my_lib"),
            ("setup.py", "name = 'x'\nsetup(version='1', name=\"my-lib\")", "my_lib"),
            ("setup.py", "setup(\n    name=NAME,\n)", "fork"),
        ] {
            let place = tempfile::tempdir().unwrap();
            files::write(&place.path().join("fork").join(file), text.as_bytes()).unwrap();
            assert_eq!(Requirement::of("./fork", place.path()).name, name, "{text}");
        }
    }

    #[test]
    fn each_kind_of_line_has_its_name_and_origin() {
        let place = tempfile::tempdir().unwrap();
        let root = dunce::canonicalize(place.path()).unwrap();
        fs::create_dir(root.join("My-Lib")).unwrap();
        let text = "\u{feff}# all\r\n--no-index\r\n--no-binary :all:\r\nPy.YAML[x]==6 ; os_name == 'posix'  # why\r\n-r more.txt\r\n";
        fs::write(root.join("requirements.txt"), text).unwrap();
        let more = "-r requirements.txt\n-e ./My-Lib\na-1.0-py3-none-any.whl\nb-2.tar.gz\nc @ https://h/x.zip\n\
            git+https://h/d.git@v1\ne==1 \\\n  --hash=sha256:0";
        fs::write(root.join("more.txt"), more).unwrap();
        let all = Requirements::read(&root.join("requirements.txt"));
        let expected = [
            ("py_yaml", Origin::Index),
            ("my_lib", Origin::Directory(root.join("My-Lib"))),
            ("a", Origin::Wheel),
            ("b", Origin::Source),
            ("c", Origin::Source),
            ("d", Origin::Source),
            ("e", Origin::Index),
        ];
        assert_eq!(Vec::from_iter(all.entries.iter().map(|it| (&*it.name, it.origin.clone()))), expected);
        assert_eq!(all.options, ["--no-index"]);
        let local = format!("my_lib @ {}", Url::from_file_path(root.join("My-Lib")).unwrap());
        let remote = ["c @ https://h/x.zip", "d @ git+https://h/d.git@v1"];
        assert_eq!(all.constraints(&[1]), ["Py.YAML==6 ; os_name == 'posix'", remote[0], remote[1]]);
        assert_eq!(all.constraints(&[0, 4, 5]), [local]);
    }
}

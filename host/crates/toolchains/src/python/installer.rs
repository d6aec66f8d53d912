//! Installs the requirements that a plugin or a program imports, and no others. `installer.py` makes the
//! decisions and runs pip. This module repeats it while it finds packages, and caches each of its answers.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, bail, ensure};
use glomers_protocol::watch::Stamp;
use glomers_protocol::{diagnostics, printable};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::imports::Need;
use super::local_packages::files_of;
use super::modules::Modules;
use super::packages::{Packages, Root};
use crate::build_directory::BuildDirectory;
use crate::subprocess::capture;
use crate::tool::{self, Found};
use crate::{files, from_here, integrity};

const SCRIPT: &str = include_str!("installer.py");

const ARCHIVES: [&str; 3] = ["whl", "gz", "zip"];

/// Without a network, every requirement fails for the same reason.
const MAX_FAILURES: usize = 3;

/// What the script prints.
#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
struct Answer {
    /// The files and source trees on which the answer depends.
    files: Vec<PathBuf>,
    /// The `--find-links` directories, on whose archives it depends.
    archives: Vec<PathBuf>,
    /// The environment variables on which it depends.
    variables: BTreeSet<String>,
    /// The names of all requirements, spelled as modules.
    names: BTreeSet<String>,
    /// The requirements that are local directories.
    directories: Vec<PathBuf>,
    /// The directory with the packages, if the script has added some.
    root: Option<PathBuf>,
    /// What `root` contains, for the script's next run.
    state: Value,
    /// The source trees that are not known to provide a missing module.
    unbuilt: BTreeSet<String>,
    failures: Vec<String>,
    /// Why pip rejects the requirements file.
    error: Option<String>,
}

impl Answer {
    fn inputs(&self) -> BTreeSet<PathBuf> {
        let archives = |dir| ARCHIVES.map(|kind| files::with_extension(dir, kind));
        let archives = self.archives.iter().map(PathBuf::as_path).flat_map(archives).flatten().flatten();
        self.files.iter().flat_map(|path| files_of(path)).chain(archives).collect()
    }

    fn checksum(&self) -> String {
        // Archives can be too many and too large to read in every build.
        let version =
            |file: &Path| match file.extension().is_some_and(|it| ARCHIVES.iter().any(|kind| it == *kind)) {
                true => format!("{:?}", Stamp::of(file)),
                false => crate::inputs::hash(file).unwrap_or_default(),
            };
        let files = Vec::from_iter(self.inputs().into_iter().map(|file| (version(&file), file)));
        let variables = Vec::from_iter(self.variables.iter().map(std::env::var_os));
        blake3::hash(format!("{files:?} {variables:?} {SCRIPT}").as_bytes()).to_string()
    }
}

struct Installer<'a> {
    file: &'a Path,
    tool: &'a Found,
    /// The directory of the script, its answers and its installations.
    cache: &'a Path,
    /// The lines that the script has printed for the user.
    notices: BTreeSet<String>,
}

/// Adds to `packages` the requirements in `file` that provide the modules which `walk` misses, and returns the
/// last walk. `tool` is componentize-py, whose Python provides pip.
pub(super) fn install(
    file: &Path,
    tool: &Found,
    packages: &mut Packages,
    walk: &dyn Fn(&[Root]) -> Result<Modules>,
) -> Result<Modules> {
    let directory = BuildDirectory::open(file)?;
    let cache = &directory.path.join("packages");
    let mut installer = Installer { file, tool, cache, notices: BTreeSet::new() };
    integrity::guard(&cache.with_extension("sum"), std::slice::from_ref(cache), || {
        installer.provide(packages, walk)
    })
}

impl Installer<'_> {
    fn provide(
        &mut self,
        packages: &mut Packages,
        walk: &dyn Fn(&[Root]) -> Result<Modules>,
    ) -> Result<Modules> {
        let listing = self.ask(json!({ "missing": null }))?;
        let position = packages.environment_roots;
        packages.roots.truncate(position);
        // A local directory needs no build while Python can import it in place.
        let linked = listing.directories.iter().flat_map(|dir| [dir.join("src"), dir.clone()]);
        packages.roots.extend(linked.filter(|dir| dir.is_dir()).map(|dir| Root::of(dir, false)));
        let mut installed = Answer::default();
        loop {
            let modules = walk(&packages.roots)?;
            let mut missing = modules.missing.clone();
            for name in listing.names.intersection(&modules.absent_literals) {
                missing.entry(name.clone()).or_insert(Need::Unlikely);
            }
            // Only its build reveals a directory's dependencies, generated modules and metadata.
            let unfinished =
                Vec::from_iter(listing.directories.iter().filter(|dir| modules.needs_build(dir)));
            let needs = Value::from_iter(missing.iter().map(|(name, need)| (name.clone(), *need as u8)));
            let answer = match missing.is_empty() && unfinished.is_empty() {
                true => Answer::default(),
                false => {
                    self.ask(json!({ "missing": needs, "unfinished": unfinished, "state": installed.state }))?
                }
            };
            let Some(root) = &answer.root else {
                packages.inputs.extend(listing.inputs().into_iter().chain(installed.inputs()));
                packages.has_failed = !answer.failures.is_empty();
                packages.notes = self.describe(&answer, &modules, packages.environment.as_deref());
                return Ok(modules);
            };
            let replaced = position..position + usize::from(installed.root.is_some());
            packages.roots.splice(replaced, [Root::of(root.clone(), true)]);
            installed = answer;
        }
    }

    /// Says why modules are still missing, and how to install them.
    fn describe(&self, answer: &Answer, modules: &Modules, environment: Option<&Path>) -> Vec<String> {
        let file = from_here(self.file);
        let failures = answer.failures.iter().take(MAX_FAILURES).map(|it| format!("{file}: {it}"));
        let module = modules.missing.iter().rev().max_by_key(|(_, need)| **need);
        let advice = module.filter(|_| !answer.unbuilt.is_empty()).map(|(module, _)| {
            let quoted = |path: &str| shlex::try_quote(path).unwrap_or_default().into_owned();
            let directory = from_here(self.file.parent().unwrap_or(self.file));
            let enter = if directory == "." { String::new() } else { format!("cd {} && ", quoted(&directory)) };
            let python = match environment {
                Some(environment) => quoted(&environment.join("bin/python").to_string_lossy()),
                None => "python3 -m venv .venv && .venv/bin/python".to_owned(),
            };
            format!(
                "no requirement in {file} is known to provide `{module}`, so the host has not built {} from \
                 source; to install all requirements, run `{enter}{python} -m pip install -r requirements.txt`",
                printable(&Vec::from_iter(answer.unbuilt.iter().map(|it| format!("`{it}`"))).join(", "))
            )
        });
        failures.chain(advice).collect()
    }

    /// Runs the script, unless it has answered this request and the answer's inputs are unchanged.
    fn ask(&mut self, mut request: Value) -> Result<Answer> {
        let record = self.cache.join(&blake3::hash(request.to_string().as_bytes()).to_hex()[..20]);
        let earlier = match files::read_json::<(String, Answer)>(&record).map(|it| (it.1.checksum(), it)) {
            Some((now, (sum, answer))) if now == sum => return Ok(answer),
            earlier => earlier.map(|(now, (_, answer))| (now, answer.inputs())),
        };
        // Every other answer depends on the list of requirements.
        if request["missing"].is_null() {
            let _ = fs::remove_dir_all(self.cache);
        }
        request["file"] = from_here(self.file).into();
        let answer = self.run(&request)?;
        if let Some(error) = &answer.error {
            bail!("cannot read {}; {error}", from_here(self.file));
        }
        if answer.failures.is_empty() {
            // With the checksum from before the run, the next build notices an edit during it.
            let sum = earlier.filter(|(_, inputs)| *inputs == answer.inputs()).map(|(sum, _)| sum);
            files::write_json(&record, &(sum.unwrap_or_else(|| answer.checksum()), &answer));
        }
        Ok(answer)
    }

    fn run(&mut self, request: &Value) -> Result<Answer> {
        let [script, file] = ["installer.py", "request.json"].map(|name| self.cache.join(name));
        files::write(&script, SCRIPT.as_bytes())?;
        files::write(&file, request.to_string().as_bytes())?;
        let python = self.tool.program().with_file_name("python3");
        let mut command = tool::command(if python.is_file() { &python } else { Path::new("python3") });
        // pip resolves paths against the working directory. A script does not import from there, unless
        // `PYTHONPATH` says so. `-I` would also hide a pip that was installed with `--user`.
        command
            .args([script, file])
            .current_dir(self.file.parent().unwrap_or(self.file))
            .env_remove("PYTHONPATH");
        // A `setup.py` may import the modules beside it.
        command.env_remove("PYTHONSAFEPATH");
        let finished = capture(&mut command, |line| {
            if self.notices.insert(line.to_owned()) {
                diagnostics::note(printable(line));
            }
        })?;
        ensure!(finished.status.success(), "cannot install {}; see the messages above", from_here(self.file));
        let answer = finished.output.lines().last().unwrap_or_default();
        serde_json::from_str(answer).context("cannot read the answer of the Python installer")
    }
}

//! A generated repository with one project, and the changes that a user makes to it.

use std::fs;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, SystemTime};

use glomers_test_support::process::output_within;
use glomers_test_support::{host_executable, root, scratch};
use rand::seq::{IndexedRandom, SliceRandom};
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;

use super::sources::Sources;
use crate::support::{PATIENCE, host_ok};

const TEST: &str = "test -w echo --node-count 1 --time-limit 1 --seed 1 --no-report --log-stderr --plugin";

/// The directories in which a project can be.
const PARENTS: [&str; 7] =
    ["", "cmd", "plugins", "plugins/lang", "plugins/mine", "plugins/challenges/one", "a.b/c"];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Change {
    Edit,
    /// `mv` of a file with an older time.
    RestoreOld,
    /// `cp -p` of a file with the same time and size.
    RestoreEqual,
    SwitchFileLink,
    SwitchDirectoryLink,
    AddFile,
    Setting,
    /// A syntax error in a file with an old time. The next change corrects it.
    Break,
    /// Each of these three also restores an old file.
    RenameProject,
    MoveProject,
    MoveRepository,
    /// Another project of the same name is tested.
    TestNamesake,
}

impl Change {
    pub const ALL: [Change; 12] = {
        use Change::*;
        [
            Edit,
            RestoreOld,
            RestoreEqual,
            SwitchFileLink,
            SwitchDirectoryLink,
            AddFile,
            Setting,
            Break,
            RenameProject,
            MoveProject,
            MoveRepository,
            TestNamesake,
        ]
    };
}

pub struct Repository {
    place: tempfile::TempDir,
    root: PathBuf,
    /// The project's path in `root`. Its name is at first that of a bundled plugin.
    project: PathBuf,
    unused_parents: Vec<&'static str>,
    /// The directory in `root` to which the project's link `_library` leads.
    library: String,
    variables: Vec<(&'static str, PathBuf)>,
    broken: Option<&'static str>,
    has_namesake: bool,
    language: &'static str,
    sources: &'static Sources,
    is_plugin: bool,
    pub random: ChaCha8Rng,
}

impl Repository {
    /// With an odd seed, the root has a Go module or a Cargo workspace.
    pub fn generate(
        language: &'static str,
        sources: &'static Sources,
        is_plugin: bool,
        seed: u64,
    ) -> Repository {
        let (place, mut random) = (tempfile::tempdir().unwrap(), ChaCha8Rng::seed_from_u64(seed));
        let root = place.path().canonicalize().unwrap().join("plugins/first");
        let mut unused_parents = PARENTS.to_vec();
        unused_parents.shuffle(&mut random);
        fs::create_dir_all(root.join(".hg")).unwrap();
        match (language, is_plugin && seed % 2 == 1) {
            ("go", true) => write(&root.join("go.mod"), "module example/all\n\ngo 1.26\n"),
            ("rust", true) => write(&root.join("Cargo.toml"), "[workspace]\nresolver = \"3\"\n"),
            _ => {}
        }
        let project = Path::new(unused_parents.pop().unwrap()).join("echo");
        let (library, variables, broken, has_namesake) = Default::default();
        let mut repository = Repository {
            place,
            root,
            project,
            unused_parents,
            library,
            variables,
            broken,
            has_namesake,
            language,
            sources,
            is_plugin,
            random,
        };
        repository.create_project();
        repository
    }

    fn create_project(&mut self) {
        let (dir, Sources { words, others, manifest, .. }) = (self.dir(), self.sources);
        if self.is_plugin {
            host_ok(&self.root, &["new", dir.to_str().unwrap(), "--lang", self.language]);
        } else {
            write(&dir.join(manifest.0), manifest.1);
        }
        if let Ok(text) = fs::read_to_string(dir.join("Cargo.toml")) {
            // Each copy of the SDK would take Cargo many seconds.
            let sdk = format!("guest-sdk.path = {:?}", root().join("guest-sdk"));
            let lines: Vec<_> =
                text.lines().map(|it| if it.starts_with("guest-sdk") { &sdk } else { it }).collect();
            write(&dir.join("Cargo.toml"), &lines.join("\n"));
        }
        write(&self.source(self.main().0), &format!("{words}{}", self.main().1));
        others.iter().for_each(|(name, text)| write(&dir.join(name), text));
        write(&self.part("own"), &self.text("own"));
        link(Path::new("_library").join(self.part("shared").file_name().unwrap()), &self.part("shared"));
        self.apply(Change::SwitchDirectoryLink);
    }

    pub fn apply(&mut self, change: Change) {
        if let Some(part) = self.broken.take() {
            write(&self.part(part), &self.text(part));
        }
        let part = *["own", "shared"].choose(&mut self.random).unwrap();
        let (text, word) = (self.text(part), self.word());
        match change {
            Change::Edit => write(&self.part(part), &text),
            Change::RestoreOld => restore(&self.part(part), &text),
            Change::RestoreEqual => {
                let time = self.part(part).metadata().unwrap().modified().unwrap();
                write(&self.part(part), &text);
                set_time(&self.part(part), time);
            }
            Change::SwitchFileLink => {
                let target = format!("_{word}.{}", self.sources.extension);
                restore(&self.source(&target), &self.text("own"));
                link(target, &self.part("own"));
            }
            Change::SwitchDirectoryLink => {
                self.library = format!("_{word}");
                let file = self.root.join(&self.library).join(self.part("shared").file_name().unwrap());
                restore(&file, &self.text("shared"));
                self.link_library();
            }
            Change::AddFile => {
                restore(&self.dir().join(self.sources.extra.0), &self.sources.extra.1.replace("WORD", &word))
            }
            Change::Setting => self.change_setting(&word),
            Change::Break => {
                restore(&self.part(part), &format!("{text}\none two three"));
                self.broken = Some(part);
            }
            Change::RenameProject => self.move_project(self.project.with_file_name("03-echo")),
            Change::MoveProject => {
                let target = self.free_place();
                self.move_project(target);
            }
            Change::MoveRepository => {
                let target = self.root.with_file_name("second é");
                fs::rename(std::mem::replace(&mut self.root, target), &self.root).unwrap();
                self.apply(Change::RestoreOld);
            }
            Change::TestNamesake => self.test_namesake(),
        }
    }

    fn change_setting(&mut self, word: &str) {
        let dir = self.dir();
        match self.language {
            "rust" => self.variables.push(("SETTING", word.into())),
            "go" => {
                let file =
                    dir.ancestors().map(|above| above.join("go.mod")).find(|file| file.exists()).unwrap();
                restore(&file, &(fs::read_to_string(&file).unwrap() + "\ngodebug panicnil=1\n"));
            }
            "js" => write(&dir.join("base.json"), &self.sources.others[2].1.replace("extra/index", "own")),
            "python" => restore(&dir.join(self.sources.others[1].0), &format!("W = '{word}'")),
            _ => {
                restore(&self.place.path().join("include/setting.h"), &format!("{word:?}"));
                self.variables.push(("CPATH", self.place.path().join("include")));
            }
        }
    }

    fn free_place(&mut self) -> PathBuf {
        Path::new(self.unused_parents.pop().unwrap()).join(self.project.file_name().unwrap())
    }

    fn move_project(&mut self, target: PathBuf) {
        fs::create_dir_all(self.root.join(&target).parent().unwrap()).unwrap();
        fs::rename(self.dir(), self.root.join(&target)).unwrap();
        if let Ok(text) = fs::read_to_string(self.root.join("Cargo.toml")) {
            write(
                &self.root.join("Cargo.toml"),
                &text.replace(&format!("{:?}", self.project), &format!("{target:?}")),
            );
        }
        self.project = target;
        self.link_library();
        if self.is_plugin && self.language != "rust" {
            self.host(&self.dir(), "new", ".", "");
        }
        self.apply(Change::RestoreOld);
    }

    fn test_namesake(&mut self) {
        let (other, own) = (self.free_place(), (self.project.clone(), self.library.clone()));
        // Two members of a Cargo workspace cannot have one name.
        let workspace = fs::read(self.root.join("Cargo.toml"))
            .inspect(|_| fs::remove_file(self.root.join("Cargo.toml")).unwrap());
        (self.project, self.has_namesake) = (other, true);
        self.create_project();
        let output = self.test();
        assert!(super::code_in(&output).is_some(), "{output}");
        workspace.into_iter().for_each(|text| fs::write(self.root.join("Cargo.toml"), text).unwrap());
        (self.project, self.library) = own;
    }

    /// Runs the project by one of the values that select it.
    pub fn test(&mut self) -> String {
        let name = self.project.file_name().unwrap().to_str().unwrap().to_owned();
        let mut ways =
            vec![(self.dir(), ".".to_owned()), (self.root.clone(), format!("./{}", self.project.display()))];
        ways.extend(
            self.is_plugin.then(|| (if self.has_namesake { self.dir() } else { self.root.clone() }, name)),
        );
        let (dir, value) = ways.choose(&mut self.random).unwrap();
        self.host(dir, if self.is_plugin { TEST } else { "--program" }, value, "generated")
    }

    pub fn test_clean_copy(&mut self) -> String {
        assert!(
            fs::read_dir(self.root.parent().unwrap()).unwrap().count() == 1,
            "a build wrote outside the repository"
        );
        let place = tempfile::tempdir().unwrap();
        copy_sources(&self.root, place.path());
        let dir = place.path().join(&self.project);
        if !self.is_plugin {
            return self.host(&dir, "--program", ".", "");
        }
        // The host's cache has Python components by their sources.
        let (main, word) = (dir.join("plugin.py"), self.word());
        fs::read_to_string(&main).into_iter().for_each(|text| write(&main, &format!("{text}# {word}\n")));
        let built = self.host(&dir, "build", ".", "generated-copies");
        match built.lines().find_map(|line| line.split_once(".wasm (")) {
            Some((file, _)) => self.host(&dir, TEST, &format!("{file}.wasm"), ""),
            None => built,
        }
    }

    /// Returns the command and its output.
    fn host(&self, dir: &Path, words: &str, value: &str, target: &str) -> String {
        let mut host = Command::new(host_executable());
        host.args(words.split(' ')).arg(value).current_dir(dir).env("PWD", dir).envs(self.variables.clone());
        let output = output_within(host.env("CARGO_TARGET_DIR", scratch().join(target)), PATIENCE);
        format!("{host:?}\n{}", String::from_utf8_lossy(&[output.stdout, output.stderr].concat()))
    }

    fn link_library(&self) {
        let depth = self.project.join(self.sources.inner).iter().count();
        link("../".repeat(depth) + &self.library, &self.source("_library"));
    }

    fn dir(&self) -> PathBuf {
        self.root.join(&self.project)
    }

    fn source(&self, name: &str) -> PathBuf {
        self.dir().join(self.sources.inner).join(name)
    }

    fn part(&self, part: &str) -> PathBuf {
        self.source(&format!("{part}.{}", self.sources.extension))
    }

    fn main(&self) -> (&'static str, &'static str) {
        if self.is_plugin { self.sources.plugin } else { self.sources.program }
    }

    /// All words have one length.
    fn word(&mut self) -> String {
        format!("word{:08x}", self.random.random::<u32>())
    }

    fn text(&mut self, part: &str) -> String {
        self.sources.part.replace("PART", part).replace("WORD", &self.word())
    }
}

fn write(file: &Path, text: &str) {
    fs::create_dir_all(file.parent().unwrap()).unwrap();
    fs::write(file, text).unwrap();
}

fn set_time(file: &Path, time: SystemTime) {
    fs::File::options().write(true).open(file).unwrap().set_modified(time).unwrap();
}

/// Moves a file with an old time to the place of `file`, or of its target.
fn restore(file: &Path, text: &str) {
    let file = file.canonicalize().unwrap_or_else(|_| file.to_owned());
    let backup = file.with_extension("bak");
    write(&backup, text);
    set_time(&backup, SystemTime::UNIX_EPOCH + Duration::from_secs(1_600_000_000));
    fs::rename(backup, file).unwrap();
}

fn link(target: impl AsRef<Path>, path: &Path) {
    let _ = fs::remove_file(path);
    symlink(target, path).unwrap();
}

/// The copies get new times, and no product of a build is copied.
fn copy_sources(from: &Path, to: &Path) {
    fs::create_dir_all(to).unwrap();
    for entry in fs::read_dir(from).unwrap().map(Result::unwrap) {
        let (path, copy) = (entry.path(), to.join(entry.file_name()));
        match fs::read_link(&path) {
            _ if path.ends_with("build")
                || path.ends_with("store")
                || path.extension() == Some("wasm".as_ref()) => {}
            Ok(target) => link(target, &copy),
            Err(_) if path.is_dir() => copy_sources(&path, &copy),
            Err(_) => fs::write(copy, fs::read(path).unwrap()).unwrap(),
        }
    }
}

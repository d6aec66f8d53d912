//! Finds out who has started this node, and in which directory. Maelstrom starts nodes in the temporary
//! directory, and a wrapper script resets `$PWD` to it, so only the parent processes know where the user is.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::OnceLock;
use std::{env, fs, iter};

use glomers_stdio::has_piped_input;

use crate::cli::advice::value_of;
use crate::cli::bundled::is_own_checkout;
use crate::cli::terminal::runnable;

/// How many parent processes are examined. Wrappers rarely nest.
const MAX_DEPTH: usize = 8;

static CALLER: OnceLock<Caller> = OnceLock::new();

/// The program that has started this node.
pub(super) struct Caller {
    /// Whether it is Maelstrom, or a test that behaves like it.
    pub is_maelstrom: bool,
    /// Whether the user may read paths in another directory than the working one.
    pub is_remote: bool,
    /// The directories in which the user may keep a plugin, in search order.
    pub directories: Vec<PathBuf>,
}

#[derive(Debug, Default, PartialEq, Eq)]
struct Process {
    parent: u32,
    directory: PathBuf,
    /// The path of its standard input.
    input: PathBuf,
    arguments: Vec<String>,
}

impl Caller {
    /// Examines the parent processes on the first call.
    pub fn get() -> &'static Caller {
        CALLER.get_or_init(Caller::detect)
    }

    fn detect() -> Caller {
        // A process that reads from a terminal is the user's shell or command. Those above it are unrelated.
        let above = |it: &Process| {
            (!it.is_on_terminal() && it.tested().is_none()).then(|| Process::read(it.parent))?
        };
        let processes: Vec<_> =
            iter::successors(Process::read(std::process::id()), above).take(MAX_DEPTH + 1).collect();
        let (input, parents) =
            (processes.first().map(|own| &own.input), processes.get(1..).unwrap_or_default());
        let is_elsewhere = |dir: &Path| !is_here(dir) && !is_temporary(dir);
        let variable =
            |name| env::var_os(name).map(PathBuf::from).filter(|dir| dir.is_absolute() && is_elsewhere(dir));
        let (shell, test) = (variable("PWD"), parents.last().filter(|it| it.tested().is_some()));
        // A wrapper script passes its own input on. A script that writes the input is the caller itself.
        let writer = test
            .or_else(|| parents.iter().find(|it| Some(&it.input) != input || is_elsewhere(&it.directory)));
        // A shell that has built a pipeline waits for no reply itself.
        let writer = writer.filter(|it| {
            test.is_some() || !it.is_shell() || Some(&it.input) == input || is_here(&it.directory)
        });
        let is_moved =
            is_temporary(Path::new(".")) && writer.map_or(shell.is_some(), |it| is_elsewhere(&it.directory));
        let is_maelstrom = has_piped_input() && (is_moved || test.is_some());

        let starter = test.or_else(|| parents.iter().find(|it| is_elsewhere(&it.directory)));
        let started = variable(glomers_processes::START_DIRECTORY).or(starter.map(|it| it.directory.clone()));
        let own = env::current_exe().and_then(fs::canonicalize).ok();
        let script = test.and_then(Process::tested).filter(|file| Some(file) != own.as_ref());
        let (here, has_script) = (env::current_dir().ok(), script.is_some());
        let directories = match (is_maelstrom, is_moved) {
            // Only shells update `$PWD`, so after `make -C` it is not the test's directory.
            (true, true) if test.is_some() => [started, shell, None],
            (true, true) => [shell, started, None],
            (true, false) => [shell, here, started],
            (false, _) => [here, shell, started],
        };
        let script = script.and_then(|file| Some(file.parent()?.to_owned()));
        let mut directories: Vec<_> = directories.into_iter().flatten().chain(script).collect();
        directories.dedup();
        // The bundled plugins must not hide those beside a wrapper script.
        directories.sort_by_key(|dir| has_script && is_own_checkout(dir));
        Caller { is_maelstrom, is_remote: has_piped_input() || variable("PWD").is_some(), directories }
    }
}

/// Under Maelstrom, puts the path of this executable into each command in `text`, if the user's shell would not
/// find it by its name.
pub(super) fn for_user(text: &str) -> String {
    if CALLER.get().is_some_and(|caller| caller.is_maelstrom) {
        runnable(text).into_owned()
    } else {
        text.to_owned()
    }
}

fn is_same(one: &Path, other: &Path) -> bool {
    fs::canonicalize(one).is_ok_and(|one| fs::canonicalize(other).is_ok_and(|other| one == other))
}

fn is_here(directory: &Path) -> bool {
    is_same(directory, Path::new("."))
}

/// On Linux, Java ignores `$TMPDIR`.
fn is_temporary(directory: &Path) -> bool {
    is_same(directory, &env::temp_dir()) || is_same(directory, Path::new("/tmp"))
}

impl Process {
    /// Returns `None` for a process of another user. The first process counts only if it is a test, as in a container.
    fn read(id: u32) -> Option<Process> {
        let process = match id {
            0 => None,
            _ if Path::new("/proc/self/cwd").exists() => Process::from_proc(id),
            1 => None,
            _ => Process::from_tools(id),
        };
        process.filter(|process| id != 1 || process.tested().is_some())
    }

    fn from_proc(id: u32) -> Option<Process> {
        let file = |name: &str| format!("/proc/{id}/{name}");
        let text = |name: &str| Some(String::from_utf8_lossy(&fs::read(file(name)).ok()?).into_owned());
        Some(Process {
            parent: text("status")?
                .lines()
                .find_map(|line| line.strip_prefix("PPid:")?.trim().parse().ok())?,
            directory: fs::read_link(file("cwd")).ok()?,
            input: fs::read_link(file("fd/0")).unwrap_or_default(),
            arguments: text("cmdline")?.split_terminator('\0').map(str::to_owned).collect(),
        })
    }

    /// Asks two tools that come with macOS.
    fn from_tools(id: u32) -> Option<Process> {
        let output = |program: &str, flags: &str| {
            let mut command = Command::new(program);
            command.env("PATH", "/usr/sbin:/usr/bin:/bin").args(flags.split(' ')).arg(id.to_string());
            Some(String::from_utf8_lossy(&command.output().ok()?.stdout).into_owned())
        };
        let arguments = output("ps", "-ww -o args= -p").unwrap_or_default();
        let arguments = arguments.split_whitespace().map(str::to_owned).collect();
        Some(Process { arguments, ..Process::parse_lsof(&output("lsof", "-nP -a -d cwd,0 -F Rfn -p")?)? })
    }

    /// Each line has one field, after a letter: `R` for the parent, `f` for a descriptor, and `n` for its file.
    fn parse_lsof(text: &str) -> Option<Process> {
        let file =
            |descriptor: &str| text.lines().skip_while(|line| *line != descriptor).nth(1)?.strip_prefix('n');
        Some(Process {
            parent: text.lines().find_map(|line| line.strip_prefix('R')?.parse().ok())?,
            directory: file("fcwd")?.into(),
            input: file("f0").unwrap_or_default().into(),
            arguments: Vec::new(),
        })
    }

    fn is_shell(&self) -> bool {
        self.arguments.first().is_some_and(|program| program.ends_with("sh"))
    }

    fn is_on_terminal(&self) -> bool {
        self.input.to_str().is_some_and(|path| path.starts_with("/dev/pts/") || path.starts_with("/dev/tty"))
    }

    /// The executable of `--bin`, if this process is `maelstrom test` or `host test`.
    fn tested(&self) -> Option<PathBuf> {
        let flags = &self.arguments[self.arguments.iter().position(|word| word == "test")?..];
        fs::canonicalize(self.directory.join(value_of(flags, "--bin")?)).ok().filter(|file| file.is_file())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_output_of_lsof_gives_the_parent_the_directory_and_the_input() {
        let process =
            Process::parse_lsof("p512\nR498\nfcwd\nn/Users/a/my nodes\nf0\nn/dev/ttys003\n").unwrap();
        assert_eq!((process.parent, &*process.directory), (498, Path::new("/Users/a/my nodes")));
        assert!(process.is_on_terminal());
        assert!(!Process::parse_lsof("p512\nR498\nfcwd\nn/\nf0\nn->0x1f\n").unwrap().is_on_terminal());
        assert_eq!(Process::parse_lsof(""), None);
    }
}

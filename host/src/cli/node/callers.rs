//! Finds out who has started this node, and in which directory. Maelstrom starts nodes in the temporary
//! directory, and a wrapper script resets `$PWD` to it, so only the parent processes know where the user is.

use std::cell::OnceCell;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::{env, fs, iter};

use glomers_drivers::stdio::has_piped_input;

use crate::cli::advice::value_of;
use crate::cli::terminal::runnable;

/// How many parent processes are examined. Wrappers rarely nest.
const MAX_DEPTH: usize = 8;

/// What the environment and the parent processes say.
pub(super) struct Callers {
    /// `$PWD`, if it differs from the working directory.
    pub shell: Option<PathBuf>,
    starter: OnceCell<Option<Process>>,
}

#[derive(Debug, Default, PartialEq, Eq)]
struct Process {
    parent: u32,
    directory: PathBuf,
    /// The path of its standard input.
    input: PathBuf,
    arguments: Vec<String>,
}

impl Callers {
    pub fn new() -> Callers {
        let shell = env::var_os("PWD").map(PathBuf::from);
        Callers { shell: shell.filter(|dir| dir.is_absolute() && !is_here(dir)), starter: OnceCell::new() }
    }

    /// The nearest parent process that is Maelstrom, or that runs in another directory.
    fn starter(&self) -> Option<&Process> {
        let find = || {
            let first = Process::read(std::os::unix::process::parent_id());
            // A process that reads from a terminal is the user's shell or command. Those above it are unrelated.
            let above =
                |process: &Process| (!process.is_on_terminal()).then(|| Process::read(process.parent))?;
            let is_starter = |it: &Process| {
                it.tested().is_some() || !is_here(&it.directory) && !is_temporary(&it.directory)
            };
            iter::successors(first, above).take(MAX_DEPTH).find(is_starter)
        };
        self.starter.get_or_init(find).as_ref()
    }

    /// The directories in which the user may keep a plugin: that of the command which started the test, and that
    /// of its wrapper script.
    pub fn directories(&self) -> Vec<PathBuf> {
        let own = env::current_exe().and_then(fs::canonicalize).ok();
        let script = self.starter().and_then(Process::tested).filter(|file| Some(file) != own.as_ref());
        let passed = env::var_os(glomers_processes::START_DIRECTORY).map(PathBuf::from);
        let started = passed.or_else(|| Some(self.starter()?.directory.clone()));
        started.into_iter().chain(script.and_then(|file| Some(file.parent()?.to_owned()))).collect()
    }

    /// Whether the caller has started this node in the temporary directory, and is somewhere else itself.
    pub fn has_moved_node(&self) -> bool {
        is_temporary(Path::new("."))
            && (self.shell.is_some() || self.starter().is_some_and(|it| !is_here(&it.directory)))
    }

    /// Whether Maelstrom, or a test that behaves like it, has started this node.
    pub fn is_maelstrom(&self) -> bool {
        has_piped_input() && (self.has_moved_node() || self.starter().is_some_and(|it| it.tested().is_some()))
    }
}

/// Under Maelstrom, puts the path of this executable into each command in `text`, if the user's shell would not
/// find it by its name.
pub(super) fn for_user(text: &str) -> String {
    if Callers::new().is_maelstrom() { runnable(text).into_owned() } else { text.to_owned() }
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
    /// Returns `None` for the first process, and for one of another user.
    fn read(id: u32) -> Option<Process> {
        match id {
            0 | 1 => None,
            _ if Path::new("/proc/self/cwd").exists() => Process::from_proc(id),
            _ => Process::from_tools(id),
        }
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

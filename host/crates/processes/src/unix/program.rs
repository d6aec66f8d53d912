//! The program that nodes run, and a check that the system can execute it. The check runs before any node
//! starts, because the operating system's errors name neither the cause nor the fix.

use std::ffi::OsString;
use std::fmt;
use std::fs::{self, File};
use std::io::{self, Read};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

use rustix::fs::{Access, access};

/// The number of bytes that are read to find a file's `#!` line.
const HEAD: u64 = 4096;

/// How nodes are started.
#[derive(Clone, Debug)]
pub struct Program {
    /// The executable.
    pub file: PathBuf,
    /// The command-line arguments.
    pub arguments: Vec<OsString>,
    /// Whether to copy the nodes' stderr to the host's stderr.
    pub echo_stderr: bool,
    /// The NATS servers that carry the nodes' messages, or `None` for pipes.
    pub engine: Option<Engine>,
}

/// The NATS servers that a cluster uses.
#[derive(Clone, Debug)]
pub enum Engine {
    /// Servers that the test starts and stops.
    Own {
        /// The `nats-server` program.
        server: PathBuf,
        /// The number of servers.
        count: usize,
    },
    /// The URLs of external servers. The test injects no faults into them.
    Elsewhere(Vec<String>),
}

/// Why the system cannot run a program.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CannotRun {
    file: PathBuf,
    why: Reason,
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum Reason {
    Missing,
    Directory,
    /// The path is a socket, a pipe or a device.
    NotRegularFile,
    Empty,
    NotExecutable,
    /// The file has an execute bit, but this user lacks permission or the file system is mounted `noexec`.
    Forbidden,
    ByteOrderMark,
    /// This word of the `#!` line contains a carriage return.
    CarriageReturn(String),
    WebAssembly,
}

impl Program {
    /// The executable and its arguments, as text.
    pub fn words(&self) -> Vec<String> {
        let file = self.file.to_string_lossy().into_owned();
        let arguments = self.arguments.iter().map(|argument| argument.to_string_lossy().into_owned());
        [file].into_iter().chain(arguments).collect()
    }

    /// Checks that the system can execute the program, without running it.
    pub fn check(&self) -> Result<(), CannotRun> {
        check(&self.file)
    }

    /// Returns a warning about the file's format, which may explain why a node failed.
    pub(super) fn note(&self) -> Option<String> {
        let head = head(&self.file)?;
        let file = self.file.display();
        match first_line(&head) {
            Some(line) if line.ends_with(b"\r") => {
                Some(format!("the first line of {file} has a Windows line ending (CRLF)"))
            }
            Some(_) => None,
            None if head.contains(&0) => {
                is_foreign(&head).then(|| format!("{file} is not an executable for this system; rebuild it"))
            }
            None => Some(format!("{file} does not start with #!, so it was run by /bin/sh")),
        }
    }

    /// Explains why spawning the program failed with `error`.
    pub(super) fn cannot_start(&self, error: &io::Error) -> String {
        match self.check() {
            Err(reason) => reason.to_string(),
            Ok(()) => {
                let is_for_files = error.raw_os_error() == Some(rustix::io::Errno::MFILE.raw_os_error());
                let remedy = if is_for_files {
                    "raise the limit with `ulimit -n`"
                } else {
                    "check that its interpreter exists, and that it was built for this system"
                };
                format!("cannot run {}: {error}; {remedy}", self.file.display())
            }
        }
    }
}

fn check(file: &Path) -> Result<(), CannotRun> {
    let cannot = |why| Err(CannotRun { file: file.to_owned(), why });
    let Ok(metadata) = fs::metadata(file) else { return cannot(Reason::Missing) };
    if metadata.is_dir() {
        return cannot(Reason::Directory);
    }
    if !metadata.is_file() {
        return cannot(Reason::NotRegularFile);
    }
    if metadata.permissions().mode() & 0o111 == 0 {
        let is_wasm = file.extension().is_some_and(|it| it == "wasm");
        return cannot(if is_wasm { Reason::WebAssembly } else { Reason::NotExecutable });
    }
    if access(file, Access::EXEC_OK).is_err() {
        return cannot(Reason::Forbidden);
    }
    // A native program need not be readable.
    let Some(head) = head(file) else { return Ok(()) };
    if head.is_empty() {
        return cannot(Reason::Empty);
    }
    if head.starts_with(b"\xef\xbb\xbf#!") {
        return cannot(Reason::ByteOrderMark);
    }
    if head.starts_with(b"\0asm") {
        return cannot(Reason::WebAssembly);
    }
    // An interpreter may tolerate a carriage return in its arguments, but none is found with one in its name.
    let line = String::from_utf8_lossy(first_line(&head).unwrap_or_default());
    match line.split(' ').find(|word| !word.is_empty() && !word.ends_with("/env")) {
        Some(word) if word.ends_with('\r') => cannot(Reason::CarriageReturn(word.to_owned())),
        _ => Ok(()),
    }
}

/// Whether a binary file lacks the magic number or the machine of this executable's ELF header (elf(5)).
fn is_foreign(start: &[u8]) -> bool {
    let differs =
        |own: Vec<u8>| [0..4, 18..20].into_iter().any(|field| own.get(field.clone()) != start.get(field));
    head(Path::new("/proc/self/exe")).is_some_and(differs)
}

fn head(file: &Path) -> Option<Vec<u8>> {
    let mut head = Vec::new();
    File::open(file).ok()?.take(HEAD).read_to_end(&mut head).ok()?;
    Some(head)
}

/// Returns the rest of the first line, if the file starts with `#!`.
fn first_line(head: &[u8]) -> Option<&[u8]> {
    head.strip_prefix(b"#!")?.split(|&byte| byte == b'\n').next()
}

/// Looks up an executable in `PATH`. A name with a slash is resolved against the nodes' working directory.
pub fn in_path(name: &str) -> Option<PathBuf> {
    which::which_in(name, std::env::var_os("PATH"), std::env::temp_dir()).ok()
}

impl fmt::Display for CannotRun {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let file = self.file.display();
        write!(f, "cannot run {file}: ")?;
        match &self.why {
            Reason::Missing => write!(f, "no such file"),
            Reason::Directory => {
                write!(f, "it is a directory; pass the executable in it, or pass source code to --program")
            }
            Reason::NotRegularFile => write!(f, "it is not a regular file; pass an executable"),
            Reason::Empty => write!(f, "the file is empty; build or copy it again"),
            Reason::WebAssembly => {
                write!(f, "it is WebAssembly; pass a WASI command to --program, or a plugin to --plugin")
            }
            Reason::NotExecutable => write!(f, "it is not executable; run: chmod +x {file}"),
            Reason::Forbidden => {
                write!(
                    f,
                    "this user may not execute it, or its file system is mounted noexec; check ls -l and \
                     mount"
                )
            }
            Reason::ByteOrderMark => {
                write!(
                    f,
                    "a byte-order mark hides its #! line from the system; save it as UTF-8 without a \
                     byte-order mark"
                )
            }
            Reason::CarriageReturn(word) => {
                let word = word.trim_end_matches('\r');
                // BSD sed would take the script for the argument of `-i`.
                let editor = if cfg!(target_os = "linux") { "sed -i" } else { "perl -pi -e" };
                write!(
                    f,
                    "it has Windows line endings (CRLF), so the system looks for `{word}\\r`; convert it \
                     to Unix line endings, for example with: {editor} 's/\\r$//' {file}"
                )
            }
        }
    }
}

impl std::error::Error for CannotRun {}

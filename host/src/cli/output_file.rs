//! Writes the file that an output flag names, such as `--junit`, `--coverage` or `--output`. It never
//! replaces an input, and it writes into a pipe or a device as a shell redirection does.

use std::fs::{self, File};
use std::io::{self, Read, Write};
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};
use glomers_toolchains::replace_file;

/// The number of bytes at the start of a file that identify its format.
const HEAD_BYTES: u64 = 1024;

/// The format of an output.
pub(super) struct Format {
    /// The flag that names the file.
    pub flag: &'static str,
    /// The format's name for error messages, such as "a JUnit report".
    pub name: &'static str,
    /// The usual file extensions of this format.
    pub extensions: &'static [&'static str],
    /// Recognizes the format by the start of a file, in lower case.
    pub matches: fn(&str) -> bool,
}

/// Lists the files that a command reads. This can be slow, so it is called only if the output would replace
/// another kind of file.
pub(super) type Inputs<'a> = &'a dyn Fn() -> Vec<PathBuf>;

/// The destination of an output.
pub(super) struct OutputFile {
    path: PathBuf,
    format: &'static Format,
    stream: Option<Stream>,
}

/// An output that cannot be replaced like a regular file, such as standard output or a pipe.
enum Stream {
    Stdout,
    Stderr,
    /// A pipe, a device or another descriptor.
    Other(File),
}

impl OutputFile {
    /// Checks the destination before the work starts. An existing file stays as it is.
    pub fn open(path: &Path, format: &'static Format) -> Result<OutputFile> {
        let mut output = OutputFile { path: path.to_owned(), format, stream: None };
        output.prepare().with_context(|| output.context())?;
        Ok(output)
    }

    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Whether each write adds to the earlier ones, instead of replacing them.
    pub fn is_stream(&self) -> bool {
        self.stream.is_some()
    }

    /// Whether the destination is absent or an earlier output of this format, and so cannot be an input.
    pub fn is_disposable(&self) -> bool {
        !self.is_stream() && (!self.path.exists() || (self.format.matches)(&self.head()))
    }

    /// Writes the whole output, unless that would replace one of `inputs`.
    pub fn write(&self, bytes: &[u8], inputs: Inputs<'_>) -> Result<()> {
        let write = || -> Result<()> {
            match self.stream.as_ref() {
                Some(Stream::Stdout) => return Ok(io::stdout().write_all(bytes)?),
                Some(Stream::Stderr) => return Ok(io::stderr().write_all(bytes)?),
                Some(Stream::Other(file)) => return Ok(file.try_clone()?.write_all(bytes)?),
                None => {}
            }
            if !self.is_disposable() {
                let own = dunce::canonicalize(&self.path)?;
                let is_own = |input: &PathBuf| dunce::canonicalize(input).is_ok_and(|input| input == own);
                ensure!(!inputs().iter().any(is_own), "it is an input of this command");
            }
            replace_file(&self.path, bytes)
        };
        write().with_context(|| self.context())
    }

    fn prepare(&mut self) -> Result<()> {
        ensure!(!self.path.is_dir(), "it is a directory");
        self.stream = open_stream(&self.path)?;
        if self.is_stream() {
            return Ok(());
        }
        let name = self.format.name;
        ensure!(self.is_disposable() || self.is_reserved(), "it exists and is not {name}");
        let path = dunce::canonicalize(&self.path).or_else(|_| std::path::absolute(&self.path))?;
        let directory = path.parent().unwrap_or(&path);
        fs::create_dir_all(directory)?;
        tempfile::tempfile_in(directory)?;
        Ok(())
    }

    /// Whether an existing file may be overwritten although it is not an earlier output. That holds if it is
    /// empty, as from `mktemp`, or has the format's extension and no markup. This protects other documents,
    /// such as `pom.xml`.
    fn is_reserved(&self) -> bool {
        let head = self.head();
        let extension = self.path.extension().unwrap_or_default();
        let has_extension = self.format.extensions.iter().any(|usual| extension.eq_ignore_ascii_case(usual));
        let is_empty = self.path.metadata().is_ok_and(|file| file.len() == 0);
        is_empty || has_extension && !head.contains('<')
    }

    fn head(&self) -> String {
        let mut bytes = Vec::new();
        // A file that cannot be read matches no format.
        let _ = File::open(&self.path).and_then(|file| file.take(HEAD_BYTES).read_to_end(&mut bytes));
        encoding_rs::UTF_8.decode(&bytes).0.trim_start().to_lowercase()
    }

    fn context(&self) -> String {
        format!("cannot write {}; pass another path to {}", self.path.display(), self.format.flag)
    }
}

/// Opens `path` if it names a pipe, a device or a file descriptor. A descriptor such as `/dev/stdout` counts
/// even if the shell has redirected it to a regular file.
fn open_stream(path: &Path) -> io::Result<Option<Stream>> {
    let is_descriptor = path.starts_with("/dev/fd") || path.starts_with("/proc/self/fd");
    Ok(match path.to_str() {
        // Reopening a standard stream would give it a second file offset, and the two outputs would overwrite
        // each other.
        Some("/dev/stdout" | "/dev/fd/1") => Some(Stream::Stdout),
        Some("/dev/stderr" | "/dev/fd/2") => Some(Stream::Stderr),
        _ if is_descriptor || path.exists() && !path.is_file() => {
            Some(Stream::Other(File::options().append(true).open(path)?))
        }
        _ => None,
    })
}

//! Compiles C++ files to object files with `zig c++`, whose cache skips unchanged files. The host's own cache
//! lets all projects share the precompiled header of the JSON library, and the object files of an unmodified
//! SDK.

use std::num::NonZero;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::{fs, thread};

use anyhow::{Context, Result, ensure};
use glomers_protocol::diagnostics;

use super::{COMPILE_FLAGS, CPP, FOLDERS, preamble};
use crate::build_directory::BuildDirectory;
use crate::files::{self, File, with_extension};
use crate::language::Source;
use crate::subprocess::Finished;
use crate::tool::Found;
use crate::vendored_sdk::{self, SDK_DIR};
use crate::{c, compiler, subprocess};

/// The SDK's header that includes nlohmann::json.
const JSON_HEADER: &str = "json_library.hpp";

/// The flags for precompiling a header. They omit timestamps, so the result stays valid when the same tools
/// are reinstalled.
const PRECOMPILE_FLAGS: &[&str] =
    &["-fpch-instantiate-templates", "-Xclang", "-fno-pch-timestamp", "-x", "c++-header"];

pub(super) struct Compiler<'a> {
    zig: &'a Found,
    json_headers: &'a Path,
    json_version: &'a str,
    cache_flag: &'a str,
    precompiled: Option<PathBuf>,
}

impl<'a> Compiler<'a> {
    pub fn new(
        zig: &'a Found,
        json_headers: &'a Path,
        json_version: &'a str,
        sdk: &Path,
        cache_flag: &'a str,
    ) -> Result<Self> {
        let compiler = Compiler { zig, json_headers, json_version, cache_flag, precompiled: None };
        match compiler.precompile(sdk) {
            Err(error) if error.is::<subprocess::Interrupted>() => Err(error),
            precompiled => Ok(Compiler { precompiled: precompiled.ok(), ..compiler }),
        }
    }

    /// Compiles the plugin and the SDK. Returns the paths of the plugin's object files, followed by the
    /// SDK's.
    pub fn objects(&self, source: &Source, sdk: &Path) -> Result<Vec<PathBuf>> {
        let scratch = source.scratch()?;
        let mut objects =
            self.compile_all(source, sdk, &with_extension(&source.dir, "cpp")?, &scratch.join("objects"))?;
        objects.extend(match self.shared_sdk(source, sdk)? {
            Some(shared) => shared,
            None => {
                self.compile_all(source, sdk, &sdk_units(sdk, &scratch)?, &scratch.join("sdk-objects"))?
            }
        });
        Ok(objects)
    }

    /// Creates a compiler command. It omits debug information, because backtraces need only the function
    /// names from the symbol table.
    fn command(&self) -> Command {
        let mut command = self.zig.command();
        command.args(["c++", "--target=wasm32-wasi", "-c", "-g0"]).args(COMPILE_FLAGS).args(c::TRAP_FLAGS);
        command.arg("-isystem").arg(self.json_headers);
        command
    }

    /// Locks a cache directory that all projects share, and copies the SDK files `inputs` into it. The cache
    /// key is a hash of the compiler command, the zig version, the JSON library's version, and `inputs`.
    fn shared_directory(&self, inputs: &[File]) -> Result<BuildDirectory> {
        let command = self.command();
        let words = [command.get_program()].into_iter().chain(command.get_args());
        let words = words.chain(inputs.iter().map(|file| file.path.as_os_str()));
        let texts =
            [&*self.zig.version, self.json_version].into_iter().chain(inputs.iter().map(|file| &*file.text));
        let key = CPP.cache_key(words.map(|word| word.as_encoded_bytes()).chain(texts.map(str::as_bytes)));
        let directory = BuildDirectory::open(Path::new(&key))?;
        for file in inputs {
            files::update(&directory.path.join(SDK_DIR).join(&file.path), file.text.as_bytes())?;
        }
        Ok(directory)
    }

    /// Precompiles the JSON header. A failure is not fatal: each source file then includes the header
    /// directly and reports any error in it.
    fn precompile(&self, sdk: &Path) -> Result<PathBuf> {
        let text = fs::read_to_string(sdk.join(JSON_HEADER))?;
        let directory = self.shared_directory(&[File { path: JSON_HEADER.into(), text }])?;
        // A precompiled header contains the header's absolute path, so it must be rebuilt if the cache moves.
        let location = CPP.cache_key([directory.path.as_os_str().as_encoded_bytes()]);
        let [finished, unfinished] =
            [&*location, "unfinished"].map(|name| directory.path.join(format!("{name}.pch")));
        if !finished.is_file() {
            let mut command = self.command();
            command.args(PRECOMPILE_FLAGS).arg(directory.path.join(SDK_DIR).join(JSON_HEADER));
            // `-I` makes the directory's path part of zig's cache key, so that zig does not reuse a header
            // that was precompiled at another location.
            command.arg("-I").arg(&directory.path);
            subprocess::run(command.arg("-o").arg(&unfinished).current_dir(&directory.path))?
                .map_err(anyhow::Error::msg)?;
            fs::rename(unfinished, &finished)?;
        }
        Ok(finished)
    }

    /// Returns the SDK's object files from the cache that all projects share, compiling them if necessary.
    /// Returns `None` if the cache is unusable. Also returns `None` if the user has edited the SDK, because
    /// it might then include project-specific headers.
    fn shared_sdk(&self, source: &Source, sdk: &Path) -> Result<Option<Vec<PathBuf>>> {
        let embedded = vendored_sdk::embedded(FOLDERS)?;
        let is_intact =
            |file: &File| fs::read_to_string(sdk.join(&file.path)).is_ok_and(|text| text == file.text);
        // Ignore the checksum list and `.gitattributes`, which only a project's copy of the SDK has.
        let code = files::source_entries(sdk).filter(|path| {
            path.extension().is_none_or(|it| it != "txt") && !path.ends_with(".gitattributes")
        });
        if code.count() != embedded.len() || !embedded.iter().all(is_intact) {
            return Ok(None);
        }
        let Ok(directory) = self.shared_directory(&embedded) else { return Ok(None) };
        let [copy, finished, unfinished] =
            [SDK_DIR, "objects", "unfinished"].map(|name| directory.path.join(name));
        let units = sdk_units(&copy, &directory.path)?;
        let objects: Vec<_> = units.iter().map(|unit| object_of(unit, &finished)).collect();
        if !objects.iter().all(|object| object.is_file()) {
            let shared =
                Source { dir: directory.path.clone(), name: source.name.clone(), profile: source.profile };
            self.compile_all(&shared, &copy, &units, &unfinished)?;
            let _ = fs::remove_dir_all(&finished);
            fs::rename(unfinished, &finished)
                .with_context(|| format!("cannot create {}", finished.display()))?;
        }
        Ok(Some(objects))
    }

    /// Compiles files in parallel into the directory `out`.
    fn compile_all(
        &self,
        source: &Source,
        sdk: &Path,
        units: &[PathBuf],
        out: &Path,
    ) -> Result<Vec<PathBuf>> {
        fs::create_dir_all(out).with_context(|| format!("cannot create {}", out.display()))?;
        let compile = |unit: &PathBuf| {
            let mut command = self.command();
            command.arg("-I").arg(sdk).arg(c::relative_places(source)).arg(self.cache_flag);
            if let Some(header) =
                self.precompiled.as_ref().filter(|_| preamble::starts_with(unit, sdk, JSON_HEADER))
            {
                command.arg("-include-pch").arg(header);
            }
            command.args(["-x", "c++"]).arg(unit).arg("-o").arg(object_of(unit, out));
            subprocess::capture(command.current_dir(&source.dir), |_| {})
        };
        // Each thread stops at its first error.
        let compile_chunk = |units: &[PathBuf]| -> Result<Vec<Finished>> {
            let mut all = Vec::new();
            for unit in units {
                all.push(compile(unit)?);
                if all.last().is_some_and(|finished| !finished.status.success()) {
                    break;
                }
            }
            Ok(all)
        };
        let chunk_size = units.len().div_ceil(thread::available_parallelism().map_or(1, NonZero::get)).max(1);
        let finished = thread::scope(|scope| {
            let workers: Vec<_> =
                units.chunks(chunk_size).map(|units| scope.spawn(|| compile_chunk(units))).collect();
            let results =
                workers.into_iter().map(|worker| worker.join().expect("running a compiler does not panic"));
            results.collect::<Result<Vec<_>>>()
        })?;
        // Print the compiler's messages from the calling thread, because the caller may be capturing that
        // thread's diagnostics.
        for Finished { status, messages, .. } in finished.into_iter().flatten() {
            messages.lines().for_each(diagnostics::output);
            ensure!(status.success(), compiler::failure(&source.name, &messages));
        }
        Ok(units.iter().map(|unit| object_of(unit, out)).collect())
    }
}

fn object_of(unit: &Path, out: &Path) -> PathBuf {
    let mut name = unit.file_name().unwrap_or_default().to_owned();
    name.push(".o");
    out.join(name)
}

/// Returns the SDK's translation units. Its C++ files are combined into one file in `scratch`, so that their
/// templates are compiled only once.
fn sdk_units(sdk: &Path, scratch: &Path) -> Result<Vec<PathBuf>> {
    let whole = scratch.join("sdk.cpp");
    let parts = with_extension(sdk, "cpp")?;
    let text: String = parts.iter().map(|part| format!("#include \"{}\"\n", part.display())).collect();
    files::update(&whole, text.as_bytes())?;
    Ok([vec![whole], with_extension(sdk, "c")?].concat())
}

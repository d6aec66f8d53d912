//! Handles calls to functions that Rust's standard library does not implement on WASI. The simulator finds
//! these functions by name in the compiled module. It either redirects a call to a replacement, or ends the
//! run without reporting a pass or a failure.
//!
//! Most of these functions only return an error, so even light optimization inlines them and removes their
//! names. If a program may call such a function, the host therefore builds the program again without
//! optimization. The host uses the unoptimized module only if the function's name appears in it.

use std::fs;
use std::path::Path;
use std::process::Command;

use anyhow::{Result, anyhow};

use super::TARGET;
use crate::files::update;
use crate::inputs::Inputs;
use crate::rust::RUSTC;
use crate::subprocess::run;
use crate::tool::version_in;

const REPLACEMENTS: &str = include_str!("replacements.rs.txt");

/// A substring of the mangled name of `std::env::temp_dir`, which does not work on WASI. This function is
/// never inlined, so its name appears even in an optimized module.
const TEMP_DIR: &str = "3env8temp_dir";

/// The standard library functions that WASI lacks and that the optimizer inlines. Each entry is a pair: a
/// list of search strings, and a substring of the function's mangled name. A program may call the function if
/// its source contains all of the search strings.
const INLINED: [(&[&str], &str); 13] = [
    (&["available_parallelism"], "21available_parallelism"),
    (&["home_dir"], "3env8home_dir"),
    (&["current_exe"], "3env11current_exe"),
    (&["catch_unwind"], "5panic12catch_unwind"),
    (&["TcpStream"], "9TcpStream"),
    (&["TcpListener"], "11TcpListener"),
    (&["UdpSocket"], "9UdpSocket"),
    (&["readonly("], "11Permissions8readonly"),
    (&["pipe()"], "4pipe4pipe"),
    (&["fs::", "lock("], "4File4lock"),
    (&["fs::", "try_lock("], "4File8try_lock"),
    (&["fs::", "lock_shared("], "4File11lock_shared"),
    (&["fs::", "try_lock_shared("], "4File15try_lock_shared"),
];

/// Substrings of mangled function names. Each identifies a standard library function that the program may
/// call, but that WASI does not support.
pub(super) struct Suspects(Vec<&'static str>);

impl Suspects {
    /// Searches the optimized module `wasm` and its sources for functions that WASI lacks. Returns `None` if
    /// it finds none, in which case the program needs no second, unoptimized build.
    pub fn of(wasm: &[u8], inputs: &Inputs) -> Option<Suspects> {
        let sources =
            inputs.files().filter(|file| file.extension().is_some_and(|extension| extension == "rs"));
        let text: String = sources.filter_map(|file| fs::read_to_string(file).ok()).collect();
        let named = INLINED.iter().filter(|(words, _)| words.iter().all(|word| text.contains(word)));
        let linked = Suspects(vec![TEMP_DIR]).occur_in(wasm).then_some(TEMP_DIR);
        let names: Vec<_> = named.map(|(_, name)| *name).chain(linked).collect();
        (!names.is_empty()).then_some(Suspects(names))
    }

    pub fn occur_in(&self, wasm: &[u8]) -> bool {
        self.0.iter().any(|name| memchr::memmem::find(wasm, name.as_bytes()).is_some())
    }
}

/// Returns a note if `directory` uses an untested Rust version. Such a version may have renamed the standard
/// library functions that the simulator finds by name.
pub(super) fn version_note(directory: &Path) -> Result<Option<String>> {
    let risk = "the simulator finds functions of the standard library by name, so it may miss a call that WASI lacks or the \
                overflow of a thread's stack; confirm a failure with --bin";
    let output = run(Command::new("rustc").arg("--version").current_dir(directory))?.unwrap_or_default();
    Ok(version_in(&output).and_then(|version| RUSTC.describe_losses(&version, &[], risk)))
}

/// Compiles `replacements.rs.txt`, which replaces functions that WASI lacks, with the Rust toolchain of
/// `directory`. Returns the rustc flags that link the resulting object file.
pub(super) fn link_flags(directory: &Path, cache: &Path) -> Result<Vec<String>> {
    let rustc = || {
        let mut rustc = Command::new("rustc");
        rustc.current_dir(directory);
        rustc
    };
    // Cargo relinks only if a flag changes, so the object file's name includes a hash of its inputs.
    let version = run(rustc().arg("--version"))?.map_err(|messages| anyhow!(messages))?;
    let key = blake3::hash([&version, REPLACEMENTS].concat().as_bytes()).to_hex();
    let object = cache.join(format!("replacements-{}.o", &key[..16]));
    if !object.is_file() {
        let source = cache.join("replacements.rs");
        update(&source, REPLACEMENTS.as_bytes())?;
        let mut compile = rustc();
        compile.args(["--edition=2021", "--crate-type=lib", "--emit=obj", "-O", "--target", TARGET]);
        compile.arg(format!("--remap-path-prefix={}=", cache.display()));
        run(compile.arg(source).arg("-o").arg(&object))?.map_err(|messages| anyhow!(messages))?;
    }
    let names = REPLACEMENTS.split("pub fn ").skip(1).filter_map(|function| function.split('(').next());
    let arguments = names.map(|name| format!("--export={name}")).chain([object.display().to_string()]);
    Ok(arguments.map(|argument| format!("-Clink-arg={argument}")).collect())
}

//! Prepares a program that calls functions which Rust's standard library lacks on WASI. The simulator finds
//! these functions by name, and either redirects them to a replacement or ends the run without a verdict.
//!
//! Most of them only return an error, so even light optimization inlines them. A program that may call one is
//! therefore built a second time without optimization, and that module is used if it does contain the
//! function.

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

/// The only function that needs a replacement and is never inlined, as a part of its mangled name.
const TEMP_DIR: &str = "3env8temp_dir";

/// For each function: words that all occur in a program that calls it, and a part of its mangled name.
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

/// The functions that a program may call, as parts of their mangled names.
pub(super) struct Suspects(Vec<&'static str>);

impl Suspects {
    /// Searches the optimized module and its sources. Returns `None` if no second build is needed.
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

/// Returns a note if the toolchain of `directory` is untested, because it may have renamed the functions.
pub(super) fn version_note(directory: &Path) -> Result<Option<String>> {
    let risk = "the simulator finds functions of the standard library by name, so it may miss a call that WASI lacks or the \
                overflow of a thread's stack; confirm a failure with --bin";
    let output = run(Command::new("rustc").arg("--version").current_dir(directory))?.unwrap_or_default();
    Ok(version_in(&output).and_then(|version| RUSTC.describe_losses(&version, &[], risk)))
}

/// Compiles the replacements with the toolchain of `directory`, and returns the flags with which rustc links
/// them.
pub(super) fn link_flags(directory: &Path, cache: &Path) -> Result<Vec<String>> {
    let rustc = || {
        let mut rustc = Command::new("rustc");
        rustc.current_dir(directory);
        rustc
    };
    // Cargo links again only if a flag changes, so the name identifies the contents.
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

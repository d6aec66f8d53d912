//! C: every `.c` file of the directory and the SDK, compiled by `zig cc` for WASI as a reactor, and made a component.

use anyhow::Result;

use super::compiler::run_for_module;
use super::files::{File, with_extension};
use super::inputs::dep_info;
use super::language::{Compiled, Language, Packaging, Place, Source};
use super::vendored_sdk::{self, CONVERSATION};
use super::zig;

/// C, as the rest of the host knows it.
pub(super) const C: Language = Language {
    name: "c",
    title: "C",
    markers: &["plugin.c"],
    tools: &[&zig::COMPILER],
    own_test: CONVERSATION,
    packaging: Packaging::Directory,
    makes_workloads: false,
    sdk_folders: FOLDERS,
    compile,
    template,
};

/// The contract as C sees it, and the SDK that stands on it.
const FOLDERS: &[&str] = &["abi", "c"];

/// The guest's stack is part of every instance and every snapshot, as in Rust. zig puts it below the data, so an overflow
/// traps. Without debug information zig leaves out the names of functions, which backtraces need; the rest of it goes
/// when the component is made.
pub(super) const LINK_FLAGS: &[&str] = &["-mexec-model=reactor", "-Wl,-z,stack-size=131072", "-g"];

/// For speed, with the warnings that find mistakes. zig takes `-O2` for a wish to have no `assert`.
const COMPILE_FLAGS: &[&str] = &["-std=c17", "-O2", "-UNDEBUG", "-Wall", "-Wextra"];

/// Ends a node where it uses a null pointer, divides by zero or returns nothing where something is due. WebAssembly would read on at
/// address 0, and the optimiser makes endless loops of it.
pub(super) const TRAP_FLAGS: &[&str] =
    &["-fsanitize=null,return,integer-divide-by-zero", "-fsanitize-trap=null,return,integer-divide-by-zero"];

fn compile(source: &Source) -> Result<Compiled> {
    let zig = zig::require(&C)?;
    let sdk = vendored_sdk::locate(source, FOLDERS)?;
    let module = source.scratch()?.join(format!("{}.core.wasm", source.name));
    let mut cc = zig.command();
    cc.args(["cc", "--target=wasm32-wasi"]).args(COMPILE_FLAGS).args(TRAP_FLAGS).args(LINK_FLAGS);
    // What cJSON goes down into must fit on the stack.
    cc.arg("-DCJSON_NESTING_LIMIT=128").arg("-I").arg(&sdk);
    cc.arg(relative_places(source));
    cc.args(with_extension(&source.dir, "c")?)
        .args(with_extension(&sdk, "c")?)
        .args(with_extension(&sdk.join("third_party"), "c")?);
    let mut preprocessor = zig.command();
    preprocessor.args(["cc", "--target=wasm32-wasi"]).args(COMPILE_FLAGS);
    let (inputs, cache_flag) = dep_info::of_clang(&mut preprocessor, source, &sdk, "c")?;
    Ok((run_for_module(cc.arg(cache_flag).arg("-o").arg(&module), source, &module)?, inputs))
}

/// Has `assert` name files by their paths in the plugin's directory: the same sources give the same bytes, wherever they lie.
pub(super) fn relative_places(source: &Source) -> String {
    format!("-fmacro-prefix-map={}/=", source.dir.display())
}

fn template(place: &Place) -> Result<Vec<File>> {
    vendored_sdk::project(place, FOLDERS)
}

//! Builds C plugins. `zig cc` compiles the `.c` files of the plugin and the SDK to a WASI reactor (a Wasm
//! module without a `main` function), which is then converted to a Wasm component.

use anyhow::Result;

use super::compiler::run_for_module;
use super::files::{File, with_extension};
use super::inputs::dep_info;
use super::language::{Compiled, Language, Packaging, Place, Source};
use super::vendored_sdk::{self, CONVERSATION};
use super::zig;

/// How the host detects, creates and builds C plugins.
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

/// The SDK's folders: the C bindings of the WIT interface, and the library that uses them.
const FOLDERS: &[&str] = &["abi", "c"];

/// The linker flags. The stack is small, because every Wasm instance and every memory snapshot contains it.
/// zig places the stack below the static data, so a stack overflow traps. `-g` keeps the function names that
/// backtraces need. The other debug information is stripped when the module is converted to a component.
pub(super) const LINK_FLAGS: &[&str] = &["-mexec-model=reactor", "-Wl,-z,stack-size=131072", "-g"];

/// Enables optimization and warnings. `-UNDEBUG` keeps `assert`, which zig would disable for `-O2`.
const COMPILE_FLAGS: &[&str] = &["-std=c17", "-O2", "-UNDEBUG", "-Wall", "-Wextra"];

/// Compiler flags that make the program trap on a null pointer dereference, a division by zero or a missing
/// return value. Without them, WebAssembly would silently read address 0, and the optimizer could turn such
/// undefined behaviour into an infinite loop.
pub(super) const TRAP_FLAGS: &[&str] =
    &["-fsanitize=null,return,integer-divide-by-zero", "-fsanitize-trap=null,return,integer-divide-by-zero"];

fn compile(source: &Source) -> Result<Compiled> {
    let zig = zig::require(&C)?;
    let sdk = vendored_sdk::locate(source, FOLDERS)?;
    let module = source.scratch()?.join(format!("{}.core.wasm", source.name));
    let mut cc = zig.command();
    cc.args(["cc", "--target=wasm32-wasi"]).args(COMPILE_FLAGS).args(TRAP_FLAGS).args(LINK_FLAGS);
    // Limit the recursion depth of the cJSON parser, so that deeply nested JSON cannot overflow the stack.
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

/// The flag that makes the paths in `assert` messages relative, so that the output does not depend on the
/// plugin's location.
pub(super) fn relative_places(source: &Source) -> String {
    format!("-fmacro-prefix-map={}/=", source.dir.display())
}

fn template(place: &Place) -> Result<Vec<File>> {
    vendored_sdk::project(place, FOLDERS)
}

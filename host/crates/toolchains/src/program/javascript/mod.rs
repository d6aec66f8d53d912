//! Builds JavaScript and TypeScript programs for the simulator. The interpreter is QuickJS plus the modules
//! in `shim/`, which emulate a part of Node.js. The interpreter is built once, so each program only needs
//! bundling.

mod bundle;
mod runtime;
mod strict;

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Result, anyhow};
use include_dir::{Dir, include_dir};

use self::runtime::Runtime;
use super::script::{self, Language};
use super::{Program, directory_of, enclosing, shown};
use crate::js::{COMPONENTIZE, ESBUILD, ESBUILD_RISK, engine};
use crate::tool::Found;
use crate::vendored_sdk;

pub(super) const LANGUAGE: Language = Language {
    name: "js",
    title: "JavaScript",
    extensions: &["js", "mjs", "cjs", "ts", "mts", "cts"],
    interpreter: "node",
    entry_points: &["main", "index"],
};

static SHIM: Dir<'_> = include_dir!("$CARGO_MANIFEST_DIR/src/program/javascript/shim");

/// The files and directories of the plugin SDK that the Node.js emulation in `shim/` imports.
const FROM_SDK: &[&str] =
    &["encoding.js", "inspect.js", "owner.js", "places.js", "promise.js", "utf8.js", "web"];

/// The esbuild flags that rewrite syntax for QuickJS. Callbacks of QuickJS's built-in promises never run
/// here, so esbuild turns `async` code into generators that use the SDK's own promise implementation.
const LOWERING: &[&str] = &[
    "--target=esnext",
    "--supported:async-await=false",
    "--supported:async-generator=false",
    "--supported:for-await=false",
    "--supported:dynamic-import=false",
    "--supported:decorators=false",
    "--supported:using=false",
];

const SHIM_FLAGS: &[&str] = &[
    "main.js",
    "--bundle",
    "--format=esm",
    "--alias:glomers:sdk=./sdk",
    "--external:glomers:script/*",
    "--outfile=shim.js",
    // A program can read the names of the emulated Node.js classes.
    "--keep-names",
];

const COMPONENT_FLAGS: &[&str] =
    &["--wit=script.wit", "--world=script", "--js=shim.js", "--output=interpreter.wasm"];

pub(super) fn interpreter() -> Result<Vec<u8>> {
    interpreter_with(&LANGUAGE.require(&ESBUILD)?, &LANGUAGE.require(&COMPONENTIZE)?)
}

fn interpreter_with(esbuild: &Found, componentize: &Found) -> Result<Vec<u8>> {
    let mut inputs = [script::inputs(&SHIM, "", "js"), script::inputs(&SHIM, "", "json")].concat();
    let sdk = vendored_sdk::embedded(&["js"])?.into_iter();
    let sdk = sdk.filter(|file| FROM_SDK.iter().any(|name| file.path.starts_with(name)));
    inputs.extend(sdk.map(|file| {
        let text = match file.path.file_name().and_then(|name| name.to_str()) {
            // Export `unhandled`, the set of rejected promises without a handler. The SDK treats these as
            // fatal, but the Node.js emulation must let a program listen for them and continue.
            Some("promise.js") => file.text + "export { unhandled };",
            Some("platform.js") => "export * from '../../platform.js';".to_owned(),
            _ => file.text,
        };
        (Path::new("sdk").join(file.path), text)
    }));
    let commands = [(esbuild, &[SHIM_FLAGS, LOWERING].concat()[..]), (componentize, COMPONENT_FLAGS)];
    // The interpreter's cache key is computed from `inputs`. Add the revision of the host's QuickJS patch, so
    // that changing the patch forces a rebuild.
    inputs.push(("engine-revision".into(), engine::REVISION.to_owned()));
    LANGUAGE.interpreter(&inputs, &commands, |work| Ok(vec![engine::flag(componentize, work)?]))
}

pub(super) fn build(source: &Path) -> Result<Program> {
    let entry = entry_point(source)?;
    if let Some(runtime) = Runtime::of_shebang(&entry) {
        return Err(runtime.refusal(&entry));
    }
    let (esbuild, componentize) = (LANGUAGE.require(&ESBUILD)?, LANGUAGE.require(&COMPONENTIZE)?);
    let bundle = bundle::make(&esbuild, source, &entry).map_err(|error| explain(error, &entry))?;
    let interpreter = interpreter_with(&esbuild, &componentize)?;
    let is_typescript =
        entry.extension().is_some_and(|extension| extension.to_string_lossy().ends_with("ts"));
    let file = entry.to_string_lossy();
    let native = match bundle.runtime {
        Some(runtime) => runtime.native(&entry),
        None if is_typescript => {
            let mut installed = entry.ancestors().map(|directory| directory.join("node_modules/.bin/tsx"));
            match installed.find(|tsx| tsx.is_file()) {
                Some(tsx) => script::native("env", &[&tsx.to_string_lossy(), &file]),
                None => script::native("npx", &["tsx", &file]),
            }
        }
        None => script::native("node", &[&file]),
    };
    ESBUILD.refuse_losses(&esbuild.version, &bundle.losses)?;
    let engine_loss = engine::loss(&componentize);
    let notes = [
        ESBUILD.describe_losses(&esbuild.version, &[], ESBUILD_RISK),
        COMPONENTIZE.describe_losses(
            &componentize.version,
            engine_loss.as_slice(),
            "the shim may not fit QuickJS",
        ),
    ];
    let program = script::program(&interpreter, &bundle.source, native)?;
    Ok(Program { notes: notes.into_iter().flatten().collect(), ..program })
}

/// Adds the likely cause to a failure of the bundler: the program is for another runtime, or its packages are
/// not installed.
fn explain(error: anyhow::Error, entry: &Path) -> anyhow::Error {
    let directory = directory_of(entry);
    if ["deno.json", "deno.jsonc", "deno.lock"].iter().any(|name| enclosing(directory, name).is_some()) {
        return Runtime::Deno.refusal(entry);
    }
    match enclosing(directory, "package.json").filter(|project| !project.join("node_modules").exists()) {
        Some(project) => anyhow!("{error:#}\nIf it needs packages, run `npm install` in {}", shown(project)),
        None => error,
    }
}

/// Whether a file is JavaScript or TypeScript, for any runtime.
pub(super) fn is_source(file: &Path) -> bool {
    LANGUAGE.is_source(file) || Runtime::of_shebang(file).is_some()
}

pub(super) fn is_program(source: &Path) -> bool {
    !script::is_among_plugins(source) && entry_point(source).is_ok()
}

/// Returns the program's main file: the `bin` or `main` file of the `package.json` in `source` if that file
/// exists, or else the file with a conventional name such as `main.js` or `index.js`.
pub(super) fn entry_point(source: &Path) -> Result<PathBuf> {
    let declared = || {
        let manifest: serde_json::Value =
            serde_json::from_slice(&fs::read(source.join("package.json")).ok()?).ok()?;
        let files = ["bin", "main"].into_iter().filter_map(|key| Some(source.join(manifest[key].as_str()?)));
        files.filter_map(|file| dunce::canonicalize(file).ok()).find(|file| file.is_file())
    };
    declared().map_or_else(|| LANGUAGE.entry_point(source), Ok)
}

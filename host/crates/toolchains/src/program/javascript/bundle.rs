//! Bundles a JavaScript program and its packages into one CommonJS module. The only `require` calls that
//! remain are those for Node.js's built-in modules.

use std::fs;
use std::path::Path;

use anyhow::Result;
use serde_json::{Value, json};

use super::runtime::{self, Runtime};
use super::{LOWERING, strict};
use crate::build_directory::BuildDirectory;
use crate::js::lowering::GENERATOR_RETURN;
use crate::program::{compile_error, directory_of, project_of};
use crate::source_map::Places;
use crate::subprocess::run;
use crate::tool::Found;

const BUNDLE_FLAGS: &[&str] = &[
    "--bundle",
    "--platform=node",
    // Preserve the names of functions and classes, because a program may use them as message type names.
    "--keep-names",
    // esbuild does not know this built-in module without the prefix `node:`.
    "--external:readline/promises",
    // Leave these modules out of the bundle. The host's emulation of Node.js (`shim/`) reports them as
    // unsupported when the program requires them.
    "--external:*.node",
    "--external:bun",
    "--external:bun:*",
    "--external:npm:*",
    "--external:jsr:*",
    "--define:import.meta=__importMeta",
];

const OUTPUT_FLAGS: &[&str] = &["--format=cjs", "--sourcemap=external"];

pub(super) struct Bundle {
    /// The JSON that `shim/main.js` loads: the bundle's text, and the source position of each of its lines.
    pub source: String,
    /// The JavaScript runtime that the program needs (Bun or Deno), or `None` for Node.js.
    pub runtime: Option<Runtime>,
    /// One warning for each of the host's edits to esbuild's output that could not be applied.
    pub losses: Vec<&'static str>,
}

pub(super) fn make(esbuild: &Found, source: &Path, entry: &Path) -> Result<Bundle> {
    let work = BuildDirectory::open(entry)?;
    let work_path = dunce::canonicalize(&work.path)?;
    let call = |input: &Path, flags: &[&[&str]], output: &Path| {
        let mut command = esbuild.command();
        command.arg(input).args(flags.concat()).arg(format!("--outfile={}", output.display()));
        command.args(["--log-level=error", "--charset=utf8", "--sources-content=false"]);
        anyhow::Ok(
            run(command.current_dir(directory_of(entry)))?
                .map_err(|messages| compile_error(entry, &messages)),
        )
    };
    let bundle = work_path.join("bundle.js");
    let metafile = work_path.join("inputs.json");
    let metafile_flag = format!("--metafile={}", metafile.display());
    let bundle_flags = [BUNDLE_FLAGS, runtime::FLAGS, &[&metafile_flag]].concat();
    if call(entry, &[&bundle_flags, LOWERING, OUTPUT_FLAGS], &bundle)?.is_err() {
        // The build may have failed because CommonJS has no top-level `await`. Retry as an ES module that is
        // wrapped in an async function. Any other error recurs in the retry and is reported then.
        let module = work_path.join("module.mjs");
        call(
            entry,
            &[&bundle_flags, &["--format=esm", "--sourcemap=inline", "--banner:js=(async()=>{"]],
            &module,
        )??;
        fs::write(&module, close_function(&fs::read_to_string(&module)?))?;
        call(&module, &[LOWERING, OUTPUT_FLAGS, &["--platform=node"]], &bundle)??;
    }
    crate::inputs::esbuild::of(&metafile, directory_of(entry))?.record(source);
    let (text, map) = (fs::read_to_string(&bundle)?, fs::read_to_string(bundle.with_extension("js.map"))?);
    let project = project_of(entry);
    let places = Places::read(&text, &map, &work_path, &project, |path| !path.starts_with(&work_path))?;
    let mut losses = Vec::new();
    let mut text = GENERATOR_RETURN.apply(&text, &mut losses);
    if text.starts_with("#!") {
        text.replace_range(..2, "//");
    }
    let name = entry.file_name().unwrap_or_default().to_string_lossy();
    let runtime = Runtime::of_bundle(&text);
    let metadata: Value = serde_json::from_slice(&fs::read(&metafile)?)?;
    let is_module = metadata["inputs"][&*name]["format"] == "esm";
    losses.extend(strict::loss(&text));
    let (text, sloppy) = strict::separate(&runtime::redirect(&text), &name, is_module);
    // Decide whether the entry point would run as an ES module outside the simulator. The TypeScript runner
    // `tsx` converts a `.ts` file to CommonJS, unless `package.json` has `"type": "module"`.
    let is_native_module = is_module && (!name.ends_with(".ts") || is_module_package(&project));
    let source = json!({ "name": name, "text": text, "places": places, "sloppy": sloppy, "isModule": is_native_module });
    Ok(Bundle { source: source.to_string(), runtime, losses })
}

fn is_module_package(project: &Path) -> bool {
    let manifest = fs::read(project.join("package.json")).unwrap_or_default();
    serde_json::from_slice::<Value>(&manifest).is_ok_and(|manifest| manifest["type"] == "module")
}

/// Closes the async function that esbuild's `--banner` opens at the top of `module`. Moves the import
/// statements to after that function, and drops the export statements. All other lines keep their numbers, so
/// the source map stays valid. These statements are recognized by an unindented `import ` or `export `.
fn close_function(module: &str) -> String {
    let (mut body, mut imports) = (String::new(), String::new());
    let mut keyword = None;
    for line in module.lines() {
        keyword = keyword.or_else(|| ["import ", "export "].into_iter().find(|word| line.starts_with(word)));
        match keyword {
            None => body += line,
            Some("import ") => imports += line,
            Some(_) => {}
        }
        body.push('\n');
        keyword = keyword.filter(|_| !line.ends_with(';'));
    }
    format!("{body}}})();\n{imports}\n")
}

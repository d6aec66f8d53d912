//! Builds JavaScript plugins. esbuild bundles the plugin, the SDK and npm packages into one module. The
//! WebAssembly component is a snapshot of the QuickJS engine after it has run that module's top-level code.
//! The [`interpreter`] module normally takes the snapshot. If it does not support the bundle, the host falls
//! back to the slower external tool componentize-qjs.

mod bindings;
pub(super) mod engine;
mod imports;
mod interpreter;
pub(super) mod lowering;
mod own_code;
mod variables;

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, bail, ensure};
use glomers_protocol::diagnostics;
use glomers_runtime::guest::Cache;

use super::compiler::{TOP_LEVEL_LIMIT, failure, run_top_level, show_failure, timeout_message};
use super::component::{JOBS, UNINTERRUPTED, WHOLE_WORLD, contract_at, with_whole_world};
use super::files::{self, File};
use super::language::{Compiled, Language, Packaging, Place, Source};
use super::source_map::Places;
use super::tool::{Found, Registry, SDK_RISK, Tool};
use super::vendored_sdk::{self, CONVERSATION};
use super::{Inputs, inputs, subprocess};
use crate::snapshot::Outcome;

/// How the host detects, creates and builds JavaScript plugins.
pub(super) const JS: Language = Language {
    name: "js",
    title: "JavaScript",
    markers: &["plugin.js", "plugin.ts"],
    tools: &[&ESBUILD, &COMPONENTIZE],
    own_test: CONVERSATION,
    packaging: Packaging::Directory,
    makes_workloads: false,
    sdk_folders: FOLDERS,
    compile,
    template,
};

/// The TypeScript language definition. New projects get a TypeScript template, but they are built in the same
/// way as JavaScript plugins.
pub(super) const TYPESCRIPT: Language =
    Language { name: "ts", title: "TypeScript", template: typescript_template, ..JS };

/// The bundler, which joins a plugin's modules into one.
pub(super) const ESBUILD: Tool = Tool {
    name: "esbuild",
    registry: Registry::Npm,
    package: "esbuild",
    version: "0.28.2",
    also_tried: &["0.28.1", "0.27.7", "0.25.12"],
    oldest: None,
    commands: &[&["esbuild"]],
    version_arguments: &["--version"],
};

/// The tool that combines QuickJS and a script into a component.
pub(super) const COMPONENTIZE: Tool = Tool {
    name: "componentize-qjs",
    registry: Registry::Npm,
    package: "componentize-qjs",
    version: "0.4.5",
    also_tried: &["0.4.4", "0.4.3"],
    oldest: None,
    commands: &[&["componentize-qjs"]],
    version_arguments: &[],
};

/// The directory of `guest-sdk` that holds the JavaScript SDK.
const FOLDERS: &[&str] = &["js"];

/// esbuild's flags for a plugin. They turn async code into generators that use the SDK's implementation of
/// promises. QuickJS's built-in promises do not work in a component, because nothing runs their callbacks.
const BUNDLE_FLAGS: &[&str] = &[
    "--bundle",
    "--format=esm",
    "--platform=neutral",
    // Prefer a package's variants for workers and browsers, which need no Node.js modules. The variant for
    // workers needs no DOM either.
    "--main-fields=browser,module,main",
    "--conditions=module,worker,browser",
    "--external:glomers:node/*",
    "--target=esnext",
    "--supported:async-await=false",
    "--supported:async-generator=false",
    "--supported:for-await=false",
    "--supported:top-level-await=false",
    // QuickJS does not support decorators.
    "--supported:decorators=false",
    // Many packages read `process.env` without checking that they run in Node.js.
    "--define:process.env.NODE_ENV=\"production\"",
    "--define:process.env={}",
    "--charset=utf8",
    "--log-level=warning",
    // Stack traces need the source map.
    "--sourcemap=external",
    "--sources-content=false",
];

/// The text that warns the user about the risks of an untested esbuild version.
pub(super) const ESBUILD_RISK: &str =
    "the host edits its output, and may miss top-level variables, modules or the helpers of async code";

const LAYOUT_LOSS: &str = "a hot swap cannot check the plugin's top-level variables and classes";

/// Returns the version of the plugin's WIT interface that the SDK in `bundle` imports, such as `0.1.1`.
fn version(bundle: &str) -> Option<&str> {
    let (_, import) = bundle.split_once("glomers:node/host@")?;
    import.split(['"', '\'']).next()
}

/// Splits a bundle into the text before its export statement, the list in that statement, and the text after
/// the list.
fn split_exports(bundle: &str) -> Option<(&str, &str, &str)> {
    let (before, rest) = bundle.rsplit_once("\nexport {")?;
    let (list, after) = rest.split_once('}')?;
    Some((before, list, after))
}

/// Whether the export statement of the JavaScript `bundle` lists the WIT interface named `interface`.
fn exports(bundle: &str, interface: &str) -> bool {
    // An entry has the form `name` or `other as name`.
    split_exports(bundle).is_some_and(|(_, list, _)| {
        list.split(',').any(|export| export.split_whitespace().last() == Some(interface))
    })
}

/// Whether `bundle` has the format that the host expects from esbuild: a comment before each module, `var`
/// for top-level variables, and one export statement. Every bundle includes the SDK, which has top-level
/// variables, so at least one `var` must be present.
fn has_known_layout(bundle: &str) -> bool {
    let modules = split_exports(bundle).and_then(|(body, ..)| body.split_once("\n\n// "));
    modules.is_some_and(|(_, code)| code.contains("\nvar "))
}

/// Whether the plugin in `bundle` may call `node.uninterrupted`. The word `uninterrupted` occurs exactly once
/// in the SDK, in the method's definition, so a second occurrence counts as a call.
fn uses_jobs(bundle: &str) -> bool {
    bundle.matches(UNINTERRUPTED).count() > 1
}

/// Adds an import of the WIT interface `jobs` to `bundle`, for use by the SDK's `jobs.js`. Returns `None` if
/// the plugin does not call `node.uninterrupted`, which needs that interface. The import goes after the
/// plugin's code, so that line numbers do not change.
fn with_jobs(bundle: &str) -> Option<String> {
    let ((body, exports, rest), version) =
        split_exports(bundle).zip(version(bundle)).filter(|_| uses_jobs(bundle))?;
    let import = format!("import __jobs from \"glomers:node/{JOBS}@{version}\";");
    Some(format!("{body}\n{import}\nglobalThis.glomersJobs = __jobs;\nexport {{{exports}}}{rest}"))
}

fn compile(source: &Source) -> Result<Compiled> {
    let esbuild = JS.require(&ESBUILD)?;
    let componentize = JS.require(&COMPONENTIZE)?;
    let losses = [engine::loss(&componentize), interpreter::loss(&componentize)].into_iter().flatten();
    COMPONENTIZE.warn_of_losses(&componentize.version, &Vec::from_iter(losses), SDK_RISK);
    let (bundle, places, inputs) = bundle(source, &esbuild)?;
    Ok((component(source, &componentize, &bundle, &places)?, inputs))
}

/// Bundles the plugin with esbuild, and returns the bundle's path, source map and input files. The bundle
/// loads the SDK's `globals.js`, then the plugin, then the SDK's `exports.js`. `globals.js` must come first
/// because it replaces built-in JavaScript globals.
fn bundle(source: &Source, esbuild: &Found) -> Result<(PathBuf, Places, Inputs)> {
    let scratch = source.scratch()?;
    // The SDK directory may be a symbolic link to a shared copy. Canonicalize its path, because esbuild
    // reports paths with links resolved.
    let sdk = dunce::canonicalize(vendored_sdk::locate(source, FOLDERS)?)?;
    let plugins = JS.markers_in(&source.dir);
    let plugin = plugins.first().context("the plugin's source file was deleted during the build")?;
    ensure!(
        plugins.len() == 1,
        "{} has {}, and only one can be the plugin: remove or rename the other",
        source.dir.display(),
        plugins.join(" and ")
    );
    let entry = format!(
        "import 'glomers/globals.js';\nimport '../../{plugin}';\nexport * from 'glomers/exports.js';\n"
    );
    // Generated file names start with `_`. Plugin names cannot, so these files never collide with the
    // plugin's output file.
    let bundle = scratch.join("_bundle.js");
    let mut command = esbuild.command();
    command.args(BUNDLE_FLAGS).arg(format!("--alias:glomers={}", sdk.display()));
    command.arg(write(scratch.join("_entry.js"), &entry)?).arg(format!("--outfile={}", bundle.display()));
    let metafile = scratch.join("_inputs.json");
    command.arg(format!("--metafile={}", metafile.display()));
    let finished = subprocess::capture(command.current_dir(&source.dir), |line| {
        diagnostics::output(imports::advice(line).as_deref().unwrap_or(line));
    })?;
    ensure!(finished.status.success(), failure(&source.name, &finished.messages));
    let mut inputs = inputs::esbuild::of(&metafile, &source.dir)?;
    JS.markers.iter().for_each(|name| inputs.add(&source.dir.join(name)));
    let places = patch_bundle(source, esbuild, &sdk, &bundle)?;
    Ok((bundle, places, inputs))
}

/// Post-processes the esbuild output file `bundle`: adds support code for the SDK, and patches the helper
/// functions that esbuild generates for async code. Returns a table that maps bundle lines to source
/// locations, and also appends that table to the file.
fn patch_bundle(source: &Source, esbuild: &Found, sdk: &Path, bundle: &Path) -> Result<Places> {
    let read =
        |path: &Path| fs::read_to_string(path).with_context(|| format!("cannot read {}", path.display()));
    let map = read(&bundle.with_extension("js.map"))?;
    let scratch = source.scratch()?;
    let is_own = |path: &Path| !path.starts_with(sdk) && !path.starts_with(&scratch);
    let text = read(bundle)?;
    let places = Places::read(&text, &map, &scratch, &source.dir, is_own)?;
    let mut losses = Vec::from_iter((!has_known_layout(&text)).then_some(LAYOUT_LOSS));
    let text = variables::with_list(&text, &places, &source.dir).unwrap_or(text);
    let text = own_code::with_description(&text).unwrap_or(text);
    let text = with_jobs(&text).unwrap_or(text);
    let mut bugs = Vec::new();
    let text = lowering::GENERATOR_RETURN.apply(&text, &mut bugs);
    ESBUILD.refuse_losses(&esbuild.version, &bugs)?;
    let text = lowering::FAST_ASYNC.apply(&text, &mut losses);
    ESBUILD.warn_of_losses(&esbuild.version, &losses, ESBUILD_RISK);
    let text = format!("{text}\nglobalThis.glomersPlaces = {};\n", serde_json::to_string(&places)?);
    write(bundle.to_owned(), &text)?;
    Ok(places)
}

/// Builds the WebAssembly component for a JavaScript bundle, or takes it from the cache. The component is a
/// memory snapshot of the QuickJS engine and includes a timestamp, so only caching keeps the output identical
/// when the sources have not changed.
fn component(source: &Source, componentize: &Found, bundle: &Path, places: &Places) -> Result<Vec<u8>> {
    let text = fs::read_to_string(bundle).with_context(|| format!("cannot read {}", bundle.display()))?;
    let version = version(&text).context("the SDK in glomers/ does not import the plugin interface; delete that directory to use the host's SDK")?;
    let is_used =
        |interface: &str| if interface == JOBS { uses_jobs(&text) } else { exports(&text, interface) };
    let contract = with_whole_world(&contract_at(version), is_used);
    let parts = [&componentize.version, engine::REVISION, &contract, &text].map(str::as_bytes);
    let key = JS.cache_key(parts);
    let fall_back = |reason: &str| {
        diagnostics::note(format_args!(
            "note: {} needs a full build, which is slower: {reason}",
            source.name
        ));
        full_build(source, componentize, &contract, bundle, places)
    };
    Cache::for_user().component_once(&key, || match interpreter::load(componentize, &contract, &text)? {
        Some(Outcome::Snapshot(wasm)) => Ok(wasm),
        Some(Outcome::Timeout) => bail!(timeout_message(&source.name, TOP_LEVEL_LIMIT)),
        Some(Outcome::Error(thrown)) => Err(show_failure(&source.name, &places.authored(&thrown))),
        // The embedded interpreter evaluates the bundle as a script, not as an ES module. esbuild has already
        // validated the syntax, so the bundle must use a module-only feature such as `import.meta`.
        Some(Outcome::SyntaxError(_)) => fall_back("it has syntax that only a module may have"),
        Some(Outcome::Unsupported(reason)) => fall_back(&reason),
        None => full_build(source, componentize, &contract, bundle, places),
    })
}

/// Builds the component with componentize-qjs, which runs the plugin's top-level code and takes a snapshot.
/// This takes seconds, because the tool compiles QuickJS on every call.
fn full_build(
    source: &Source,
    componentize: &Found,
    contract: &str,
    bundle: &Path,
    places: &Places,
) -> Result<Vec<u8>> {
    let scratch = source.scratch()?;
    let component = scratch.join(format!("{}.wasm", source.name));
    let mut command = componentize.command();
    command.arg(engine::flag(componentize, &scratch)?).args(["--world", WHOLE_WORLD]);
    command.arg("--wit").arg(write(scratch.join("node.wit"), contract)?);
    command.arg("--js").arg(bundle).arg("--output").arg(&component);
    let relevant = |output: &str| places.authored(thrown(output));
    run_top_level(command.current_dir(&source.dir), &source.name, TOP_LEVEL_LIMIT, relevant)?;
    fs::read(&component).with_context(|| format!("cannot read {}", component.display()))
}

/// Extracts the exception that the plugin threw while loading from the `output` of componentize-qjs.
fn thrown(output: &str) -> &str {
    output.split_once("JavaScript module evaluation: ").map_or(output, |(_, thrown)| thrown)
}

fn write(path: PathBuf, text: &str) -> Result<PathBuf> {
    files::write(&path, text.as_bytes())?;
    Ok(path)
}

fn template(place: &Place) -> Result<Vec<File>> {
    let mut files = vendored_sdk::project(place, FOLDERS)?;
    vendored_sdk::ignore(&mut files, "/node_modules");
    if place.workspace.is_none() {
        // Generate a stub package in `node_modules` that re-exports the SDK, so that Node.js finds the SDK
        // even before `npm install`. That command replaces the stub with a symbolic link.
        let manifest = "{ \"name\": \"glomers\", \"type\": \"module\", \"main\": \"index.js\" }\n";
        let package = Path::new("node_modules/glomers");
        files.push(File { path: package.join("package.json"), text: manifest.to_owned() });
        for module in ["index", "testing"] {
            let text = format!("export * from '../../glomers/{module}.js';\n");
            files.extend(
                ["js", "d.ts"]
                    .map(|kind| File { path: package.join(format!("{module}.{kind}")), text: text.clone() }),
            );
        }
    }
    Ok(files)
}

/// Generates the files of a new TypeScript plugin from the JavaScript template, which is valid TypeScript.
/// Only the file names change, and the compiler option `strict` is turned on.
fn typescript_template(place: &Place) -> Result<Vec<File>> {
    let edits =
        [("plugin.js", "plugin.ts"), ("jsconfig", "tsconfig"), ("\"strict\": false", "\"strict\": true")];
    let edited = |text: &str| edits.iter().fold(text.to_owned(), |text, (old, new)| text.replace(old, new));
    let mut files = template(place)?;
    for file in files.iter_mut().filter(|file| file.path.iter().count() == 1) {
        *file = File { path: edited(&file.path.to_string_lossy()).into(), text: edited(&file.text) };
    }
    Ok(files)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_change_of_the_layout_is_noticed() {
        let bundle = "var __helper;\n\n// plugin.js\nvar count = 0;\nexport {\n  node\n};\n";
        assert!(has_known_layout(bundle));
        for (old, new) in [("// ", "//#region "), ("var count", "let count"), ("export {", "export{")] {
            assert!(!has_known_layout(&bundle.replace(old, new)), "{new}");
        }
    }

    #[test]
    fn a_bundle_exports_what_its_last_statement_names() {
        let bundle = "var migrate = 1;\nexport {\n  events,\n  expiry2 as expiry\n};\nglobalThis.x = {};\n";
        let found = ["events", "expiry", "expiry2", "migrate"].map(|interface| exports(bundle, interface));
        assert_eq!(found, [true, true, false, false]);
    }
}

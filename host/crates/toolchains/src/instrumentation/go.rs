//! Adds coverage probes to Go code. `go tool cover` inserts a counter into each block, this module replaces
//! each counter with a call to the host, and `go build -overlay` compiles the copies instead of the
//! originals.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result};
use glomers_runtime::coverage::{INTERFACE, WIT};
use serde::{Deserialize, Serialize};
use wit_component::{StringEncoding, embed_component_metadata};

use super::{Function, Line, Probes, SourceFile, compile_error};
use crate::build_directory::BuildDirectory;
use crate::files::update;
use crate::go_list::{self, Package};
use crate::subprocess::run;
use crate::{componentize, go};

/// The name of the counter variable that `go tool cover` generates.
const COUNTERS: &str = "_glomersCounters";

/// The module path of the Go SDK. Projects contain a copy of the SDK, which gets no probes.
const SDK: &str = "glomers";

#[derive(Default, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Overlay {
    replace: BTreeMap<PathBuf, PathBuf>,
}

/// Whether a package is the user's code.
fn is_user_code(package: &Package) -> bool {
    !package.standard && package.module.as_ref().is_none_or(|module| module.path != SDK && module.is_local())
}

/// A basic block of Go code. Positions are 1-based lines and byte columns, and the end is exclusive.
struct Block {
    start: (u32, u32),
    end: (u32, u32),
}

/// Builds the Go plugin in `directory` with coverage probes.
pub(crate) fn plugin(directory: &Path, probes: &mut Probes) -> Result<Vec<u8>> {
    let mut compiler = go::Compiler::for_plugin(directory)?;
    let cache = BuildDirectory::open(&directory.join("coverage"))?;
    let generated = compiler.write_overlay(&cache.path)?;
    let command = || compiler.command();
    let overlay = overlay(&command, &[".".to_owned()], Some(&generated), &cache.path, probes)?;
    let output = cache.path.join("plugin.wasm");
    run(command().args(go::BUILD).arg("-overlay").arg(overlay).arg("-o").arg(&output).arg("."))?
        .map_err(|error| compile_error(&error))?;
    let mut module = fs::read(&output).with_context(|| format!("cannot read {}", output.display()))?;
    let mut resolve = wit_parser::Resolve::default();
    let package = resolve.push_str("probes.wit", WIT)?;
    embed_component_metadata(
        &mut module,
        &resolve,
        resolve.select_world(&[package], None)?,
        StringEncoding::UTF8,
    )?;
    componentize(&module, "plugin")
}

/// Writes the JSON file for `go build -overlay`, and returns its path. This overlay extends the overlay file
/// `base`: it replaces the user's sources with copies that have coverage probes. The closure `go` creates a
/// `go` command for WebAssembly. `selection` holds the build flags and package names.
pub(crate) fn overlay(
    go: &dyn Fn() -> Command,
    selection: &[String],
    base: Option<&Path>,
    cache: &Path,
    probes: &mut Probes,
) -> Result<PathBuf> {
    let mut overlay: Overlay = match base {
        Some(base) => serde_json::from_slice(&fs::read(base)?)?,
        None => Overlay::default(),
    };
    let mut list = go();
    list.args(["list", "-deps", "-json=Dir,GoFiles,Standard,Module"]);
    if let Some(base) = base {
        list.arg("-overlay").arg(base);
    }
    let list = run(list.args(selection))?.map_err(|error| compile_error(&error))?;
    let cover = |arguments: &[&Path]| {
        run(go().env_remove("GOOS").env_remove("GOARCH").args(["tool", "cover"]).args(arguments))?
            .map_err(|error| compile_error(&error))
    };
    let directory = cache.join("probes");
    for package in go_list::parse(&list)?.into_iter().filter(is_user_code) {
        for path in package.go_files.iter().map(|file| package.dir.join(file)) {
            // Instrument the file that Go will compile. If the host has rewritten a source file for WASI,
            // that is the rewritten copy in the `base` overlay, which has the same line numbers as the
            // original.
            let compiled = overlay.replace.get(&path).unwrap_or(&path).clone();
            // The overlay renames `x_linux.go` to `x_linux_ported.go`, so that Go compiles it for WASI.
            let unported = path.with_file_name(
                path.file_name().unwrap_or_default().to_string_lossy().replace("_ported.", "."),
            );
            let Some(original) = [&path, &unported].into_iter().find(|file| file.is_file()) else { continue };
            let unreadable = || format!("cannot read the output of `go tool cover` for {}", path.display());
            let marked = cover(&["-mode=set".as_ref(), "-var".as_ref(), COUNTERS.as_ref(), &compiled])?;
            let (code, table) = marked.rsplit_once(&format!("\nvar {COUNTERS} ")).with_context(unreadable)?;
            let blocks: Vec<_> = table.lines().filter_map(Block::parse).collect();
            if blocks.is_empty() {
                continue;
            }
            let first = probes.count;
            probes.count += blocks.len() as u32;
            let (copy, profile) = (directory.join(format!("{first}.go")), directory.join("profile"));
            update(&copy, with_probes(code, first, blocks.len()).with_context(unreadable)?.as_bytes())?;
            // Write a dummy coverage profile that names this file, so that `go tool cover -func` lists the
            // file's functions.
            update(&profile, format!("mode: set\n{}:1.1,1.1 0 0\n", compiled.display()).as_bytes())?;
            let functions = cover(&["-func".as_ref(), &profile])?;
            probes.files.push(SourceFile {
                path: original.clone(),
                ..locate(&compiled, &blocks, &functions, first)?
            });
            overlay.replace.insert(path, copy);
        }
    }
    let index = directory.join("overlay.json");
    update(&index, &serde_json::to_vec(&overlay)?)?;
    Ok(index)
}

/// Replaces each `COUNTERS.Count[n] = 1` in `code` with a call that reports probe `first + n` to the host,
/// and appends the definition of the called function. `count` is the number of counters.
fn with_probes(code: &str, first: u32, count: usize) -> Option<String> {
    let counter = format!("{COUNTERS}.Count[");
    let mut parts = code.split(&counter);
    let mut output = parts.next()?.to_owned();
    for part in parts {
        let (block, rest) = part.split_once("] = 1")?;
        output += &format!("_glomersHit{first}({block}){rest}");
    }
    Some(format!(
        "{output}

//go:wasmimport {INTERFACE} hit
func _glomersReport{first}(probe uint32)

var _glomersSeen{first} [{count}]bool

func _glomersHit{first}(block uint32) {{
	if !_glomersSeen{first}[block] {{
		_glomersSeen{first}[block] = true
		_glomersReport{first}({first} + block)
	}}
}}
"
    ))
}

/// Maps the lines and functions of a Go file to coverage probes. The file's `blocks` have consecutive probe
/// numbers that start at `first`. `functions` is the output of `go tool cover -func`.
fn locate(path: &Path, blocks: &[Block], functions: &str, first: u32) -> Result<SourceFile> {
    let text = fs::read(path).with_context(|| format!("cannot read {}", path.display()))?;
    let lines: Vec<_> = text.split(|byte| *byte == b'\n').collect();
    let mut file = SourceFile { path: path.to_owned(), ..SourceFile::default() };
    for (probe, block) in (first..).zip(blocks) {
        let numbers = (block.start.0..=block.end.0).filter(|number| block.has_code(&lines, *number));
        file.lines.extend(numbers.map(|number| Line { number, probe }));
    }
    let parse = |row: &str| {
        // A row looks like `/src/main.go:12:  main  0.0%`.
        let (location, rest) = row.rsplit_once(':')?;
        let (number, name) = (location.rsplit_once(':')?.1.parse().ok()?, rest.split_whitespace().next()?);
        let later = (first..).zip(blocks).filter(|(_, block)| block.start.0 >= number);
        let (probe, _) = later.min_by_key(|(_, block)| block.start)?;
        (name != "_").then(|| Function { name: name.to_owned(), entry: Line { number, probe } })
    };
    file.functions = functions.lines().filter_map(parse).collect();
    file.lines.extend(file.functions.iter().map(|function| function.entry));
    Ok(file)
}

impl Block {
    /// Parses one row of the table of block positions that `go tool cover` appends to a file. A row has the
    /// form `first line, last line, columns, // [index]`.
    fn parse(row: &str) -> Option<Block> {
        let [start, end, columns, _] = row.trim().split(", ").collect::<Vec<_>>()[..] else { return None };
        let columns = u32::from_str_radix(columns.strip_prefix("0x")?, 16).ok()?;
        Some(Block {
            start: (start.parse().ok()?, columns & 0xffff),
            end: (end.parse().ok()?, columns >> 16),
        })
    }

    /// Whether this block has code on line `number`. Brackets, commas, `else` and comments do not count as
    /// code.
    fn has_code(&self, lines: &[&[u8]], number: u32) -> bool {
        let Some(line) = lines.get((number as usize).wrapping_sub(1)) else { return false };
        let offset = |column: u32| line.len().min(column.saturating_sub(1) as usize);
        let start = if number == self.start.0 { offset(self.start.1) } else { 0 };
        let end = if number == self.end.0 { offset(self.end.1) } else { line.len() };
        let part = String::from_utf8_lossy(line.get(start..end).unwrap_or_default());
        let code = part.split("//").next().unwrap_or_default();
        !matches!(
            code.trim_matches(|letter: char| letter.is_whitespace() || "{}(),".contains(letter)),
            "" | "else"
        )
    }
}

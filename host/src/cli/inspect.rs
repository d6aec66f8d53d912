//! `host inspect`: describes a component, and explains any incompatibility with the host.

use std::path::PathBuf;
use std::process::ExitCode;

use anyhow::{Context, Result, anyhow};
use bytesize::ByteSize;
use clap::Args;
use glomers_runtime::guest::{Cache, Limits, Plugin, Sandbox};
use glomers_simulator::workload::component::{Component, OptionKind};
use glomers_toolchains::anatomy::{Anatomy, Memory, Producer, WasiImport};
use serde::Serialize;

use super::plugin;
use super::terminal::{mark_answer, print_line, print_verbatim};

/// Check that a component loads, and list its imports and exports.
///
/// Also prints its interface version, size, memory and the tools that built it. For a workload, lists its
/// operations and options.
///
/// If the component is incompatible, prints the reason and exits with status 1.
#[derive(Args)]
pub(super) struct Arguments {
    /// Plugin or workload: a name such as `echo`, a directory or a component.
    ///
    /// The name `echo` stands for `plugins/echo.wasm`.
    #[arg(value_name = "FILE")]
    file: String,

    /// Print the result as JSON.
    #[arg(long)]
    json: bool,
}

#[derive(Serialize)]
struct Report {
    file: PathBuf,
    fits: bool,
    /// Why the component is incompatible, if it is.
    reason: Option<String>,
    /// The declared operations and options, if the component is a workload.
    #[serde(skip_serializing_if = "Option::is_none")]
    workload: Option<Workload>,
    #[serde(flatten)]
    anatomy: Anatomy,
}

#[derive(Serialize)]
struct Workload {
    operations: Vec<String>,
    options: Vec<OptionKind>,
}

/// Loads a workload and returns its operations and options, or the reason why it is incompatible.
fn describe(sandbox: &Sandbox, wasm: &[u8]) -> Result<Workload, String> {
    let component = Component::load(sandbox, &Cache::for_user(), "it", wasm, Limits::default())?;
    let operations = component.operations().iter().map(|kind| kind.name.to_string()).collect();
    Ok(Workload { operations, options: component.options().to_vec() })
}

pub(super) fn run(arguments: &Arguments) -> Result<ExitCode> {
    let file = plugin::find(&arguments.file, plugin::Rebuild::Always)?;
    let wasm = std::fs::read(&file).with_context(|| format!("cannot read {}", file.display()))?;
    let sandbox =
        Sandbox::new().map_err(|error| anyhow!("cannot start the WebAssembly engine: {error:#}"))?;
    let checked = match Component::is_meant(&wasm) {
        true => describe(&sandbox, &wasm).map(Some),
        false => Plugin::load(&sandbox, &Cache::for_user(), &wasm).map(|_| None).map_err(|e| e.to_string()),
    };
    let (workload, reason) = checked.map_or_else(|reason| (None, Some(reason)), |workload| (workload, None));
    let report = Report { file, fits: reason.is_none(), reason, workload, anatomy: Anatomy::of(&wasm) };
    if arguments.json {
        print_verbatim(&serde_json::to_string_pretty(&report)?)?;
    } else {
        let text = text(&report);
        mark_answer(text.lines().next().unwrap_or_default(), "");
        print_line(text.trim_end())?;
    }
    Ok(if report.fits { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

fn text(report: &Report) -> String {
    let Report { file, reason, anatomy, .. } = report;
    let package = if report.workload.is_some() { "workload" } else { "node" };
    let contract = anatomy.contract.as_deref();
    let contract = contract.map_or(String::new(), |version| format!(" with glomers:{package}@{version}"));
    let verdict = match reason {
        None => format!("compatible{contract}"),
        Some(reason) => format!("incompatible: {reason}"),
    };
    let mut text = format!("{}: {verdict}\n", file.display());
    let mut row = |name: &str, lines: Vec<String>| {
        for (number, line) in lines.iter().enumerate() {
            text += &format!("  {:12}{line}\n", if number == 0 { name } else { "" });
        }
    };
    if let Some(Workload { operations, options }) = &report.workload {
        row("operations", vec![operations.join(", ")]);
        let option = |OptionKind { name, about, default }: &OptionKind| format!("{name}={default}: {about}");
        row("options", options.iter().map(option).collect());
    }
    row("size", vec![ByteSize(anatomy.bytes).to_string()]);
    row("memory", memory(&anatomy.memory).into_iter().collect());
    row("exports", anatomy.exports.clone());
    row("imports", anatomy.imports.clone());
    row("WASI", anatomy.wasi.iter().map(wasi).collect());
    row("built with", anatomy.producers.iter().map(producer).collect());
    text
}

fn memory(memory: &Memory) -> Option<String> {
    if memory.initial == 0 {
        return None;
    }
    let maximum = memory
        .maximum
        .map_or("no declared maximum".to_owned(), |bytes| format!("at most {}", ByteSize(bytes)));
    let stack =
        memory.stack.map_or(String::new(), |bytes| format!(", including {} of stack", ByteSize(bytes)));
    Some(format!("{} initially{stack}; {maximum}", ByteSize(memory.initial)))
}

fn wasi(import: &WasiImport) -> String {
    format!("{}{}", import.interface, if import.granted { "" } else { " (traps when called)" })
}

fn producer(Producer { role, name, version }: &Producer) -> String {
    format!("{name} {version} ({role})").replace("  ", " ")
}

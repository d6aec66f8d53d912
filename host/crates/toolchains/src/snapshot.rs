//! Loads a plugin's source into a prebuilt interpreter, and saves the result as a new component.
//!
//! The interpreter exports `load-plugin`, which takes the source as an argument, or reads source files
//! through the `read` function of the plugin interface's disk. The snapshot is the interpreter with the
//! memory that this call leaves. Globals and tables are not saved, so the call must not change them, and it
//! gets no WASI resources, whose handles would be invalid in the next instance.

use std::time::{Duration, SystemTime};

use anyhow::{Context, Result, anyhow};
use glomers_runtime::guest::DiskError;
use glomers_runtime::sandbox::for_tools::{MemoryImage, PAGE_BYTES, TICK, Tier, baseline_time};
use glomers_runtime::sandbox::upgrade::thread_time;
use glomers_runtime::sandbox::{Cache, Sandbox, shared_engines};
use wasmtime::component::{Component, ComponentNamedList, ComponentType, Instance, Linker, Lower, Resource};
use wasmtime::{Store, StoreContextMut, Trap, WasmCoreDump};

/// The exports that a world needs for [`load`]. If `load-plugin` fails, it returns whether the cause is a
/// syntax error, and `load-error` then returns the message.
pub const EXPORTS: &str = "export load-plugin: func() -> option<bool>; export load-error: func() -> string;";

/// The exports that a world needs for [`load_text`].
pub const TEXT_EXPORTS: &str =
    "export load-plugin: func(source: string) -> option<bool>; export load-error: func() -> string;";

/// The maximum step to which a snapshot's memory size is rounded up. Rounding keeps the size stable across
/// most edits, so that the cache can reuse the code. Below this maximum, the step is a quarter of the next
/// power of two.
const MAX_SIZE_STEP: usize = 4 << 20;

/// The block size in bytes. A snapshot's data segments omit the blocks that contain only zeros.
const BLOCK: usize = 512;

/// wasmtime accepts 100,000 data segments. Larger memories get larger blocks.
const MAX_BLOCKS: usize = 100_000;

/// A callback that reads a source file, given its path.
pub type ReadFile = Box<dyn FnMut(&str) -> Option<Vec<u8>>>;

/// The result of loading a plugin.
pub enum Outcome {
    /// The new component, with the plugin loaded into its initial memory.
    Snapshot(Vec<u8>),
    /// A module does not parse, with this message.
    SyntaxError(String),
    /// The plugin's top-level code failed, with this message.
    Error(String),
    /// The plugin's top-level code did not end in time.
    Timeout,
    /// The plugin's top-level code needs something that is not available here, for this reason. It may still
    /// be correct.
    Unsupported(String),
}

struct Loading {
    read: ReadFile,
    has_used_files: bool,
}

/// The WASI record `wasi:clocks/wall-clock.datetime`.
#[derive(Clone, Copy, ComponentType, Lower)]
#[component(record)]
struct DateTime {
    seconds: u64,
    nanoseconds: u32,
}

/// Turns an interpreter into a snapshot of itself. It then shares its machine code with every snapshot for
/// which its memory did not have to grow.
pub fn of_interpreter(interpreter: &[u8]) -> Result<Vec<u8>> {
    let image = MemoryImage::of(interpreter)?;
    image.replace(image.size(), &segments(&image.contents()?))
}

/// Optimizes the large interpreter of a snapshot, unless that has been done. Ignores any other component.
pub fn optimize(cache: &Cache, wasm: &[u8]) -> Result<()> {
    let sandbox = Sandbox::new()?;
    if baseline_time(cache, sandbox.engine(), wasm).is_some() {
        cache.component(sandbox.engine(), wasm)?;
    }
    Ok(())
}

/// Runs the interpreter's `load-plugin` for at most `limit`, with the machine's clock and entropy.
pub fn load(cache: &Cache, interpreter: &[u8], read: ReadFile, limit: Duration) -> Result<Outcome> {
    load_with(cache, interpreter, read, (), limit, Tier::Optimized)
}

/// Like [`load`], but a large interpreter from [`of_interpreter`] runs on baseline code until it is
/// optimized.
pub fn load_for_test(cache: &Cache, interpreter: &[u8], read: ReadFile, limit: Duration) -> Result<Outcome> {
    load_with(cache, interpreter, read, (), limit, Tier::Baseline)
}

/// Like [`load`], for an interpreter that takes the whole source as an argument.
pub fn load_text(cache: &Cache, interpreter: &[u8], source: &str, limit: Duration) -> Result<Outcome> {
    load_with(cache, interpreter, Box::new(|_| None), (source,), limit, Tier::Optimized)
}

fn load_with<Arguments: ComponentNamedList + Lower>(
    cache: &Cache,
    interpreter: &[u8],
    read: ReadFile,
    arguments: Arguments,
    limit: Duration,
    lowest_tier: Tier,
) -> Result<Outcome> {
    let sandbox = Sandbox::new()?;
    let time = (lowest_tier == Tier::Baseline)
        .then(|| baseline_time(cache, sandbox.engine(), interpreter))
        .flatten();
    let baseline = || cache.component(shared_engines::for_real_plugins().ok()?.engine(), interpreter).ok();
    let component = time
        .as_ref()
        .and_then(|_| baseline())
        .map_or_else(|| cache.component(sandbox.engine(), interpreter), Ok)?;
    let mut store = Store::new(component.engine(), Loading { read, has_used_files: false });
    store.set_epoch_deadline(limit.div_duration_f64(TICK) as u64);
    let instance = linker(&component)?.instantiate(&mut store, &component)?;
    let load = instance.get_typed_func::<Arguments, (Option<bool>,)>(&mut store, "load-plugin")?;
    let began = thread_time();
    let result = load.call(&mut store, arguments).map(|(failure,)| failure);
    if let Some(time) = time {
        time.add(thread_time().saturating_sub(began).as_nanos() as u64);
    }
    let trapped = |error: wasmtime::Error| {
        Outcome::Unsupported(format!("its top-level code trapped ({})", error.root_cause()))
    };
    Ok(match result {
        // Check for a syntax error before checking for file access, because CPython opens a file to quote the
        // faulty line.
        Ok(Some(true)) => load_error(&instance, &mut store).map_or_else(trapped, Outcome::SyntaxError),
        Err(error) if error.downcast_ref() == Some(&Trap::Interrupt) => Outcome::Timeout,
        _ if store.data().has_used_files => {
            Outcome::Unsupported("its top-level code uses the file system".to_owned())
        }
        Ok(Some(false)) => load_error(&instance, &mut store).map_or_else(trapped, Outcome::Error),
        Err(error) => trapped(error),
        Ok(None) => Outcome::Snapshot(save(interpreter, &instance, &mut store)?),
    })
}

fn load_error(instance: &Instance, store: &mut Store<Loading>) -> wasmtime::Result<String> {
    let (message,) = instance.get_typed_func::<(), (String,)>(&mut *store, "load-error")?.call(store, ())?;
    Ok(message)
}

/// Returns a copy of the interpreter whose initial memory is the instance's current memory.
fn save(interpreter: &[u8], instance: &Instance, store: &mut Store<Loading>) -> Result<Vec<u8>> {
    // A component does not export its memory, but a core dump lists it. This call traps before its first
    // instruction.
    store.set_epoch_deadline(0);
    let trap = load_error(instance, store).err().context("the interpreter was not interrupted")?;
    let dump = trap.downcast_ref::<WasmCoreDump>().ok_or_else(|| anyhow!("no core dump: {trap}"))?;
    // Use the largest memory, because componentize-qjs adds stub modules that have empty ones.
    let memories = dump.memories().iter().map(|memory| memory.data(&*store));
    let memory = memories.max_by_key(|memory| memory.len()).context("the interpreter has no memory")?;
    let step = (memory.len().next_power_of_two() / 4).clamp(PAGE_BYTES, MAX_SIZE_STEP);
    let shares_code = MemoryImage::of_snapshot(interpreter).is_some_and(|image| image.size() == memory.len());
    let size = if shares_code { memory.len() } else { memory.len().next_multiple_of(step) };
    MemoryImage::of(interpreter)?.replace(size, &segments(memory))
}

/// The parts of a memory that are not zero, with their offsets.
fn segments(memory: &[u8]) -> Vec<(usize, &[u8])> {
    let zeros = vec![0; BLOCK.max(memory.len().div_ceil(MAX_BLOCKS))];
    let mut segments: Vec<(usize, &[u8])> = Vec::new();
    for (index, block) in memory.chunks(zeros.len()).enumerate() {
        let offset = index * zeros.len();
        match segments.last_mut() {
            _ if zeros.starts_with(block) => {}
            Some((start, bytes)) if *start + bytes.len() == offset => {
                *bytes = &memory[*start..offset + block.len()]
            }
            _ => segments.push((offset, block)),
        }
    }
    segments
}

/// Defines source files, clocks, entropy and an empty environment. Every other import traps.
fn linker(component: &Component) -> wasmtime::Result<Linker<Loading>> {
    type Cx<'a> = StoreContextMut<'a, Loading>;
    let now = || SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default();
    let mut linker = Linker::new(component.engine());
    for (name, _) in component.component_type().imports(component.engine()) {
        match name.split('@').next().unwrap_or_default() {
            "glomers:node/disk" => {
                linker.instance(name)?.func_wrap("read", |mut cx: Cx<'_>, (path,): (Vec<u8>,)| {
                    Ok((Ok::<_, DiskError>((cx.data_mut().read)(&String::from_utf8_lossy(&path))),))
                })?
            }
            "wasi:filesystem/preopens" => {
                linker.instance(name)?.func_wrap("get-directories", |mut cx: Cx<'_>, ()| {
                    cx.data_mut().has_used_files = true;
                    Ok((Vec::<(Resource<()>, String)>::new(),))
                })?
            }
            "wasi:clocks/wall-clock" => linker.instance(name)?.func_wrap("now", move |_: Cx<'_>, ()| {
                let now = now();
                Ok((DateTime { seconds: now.as_secs(), nanoseconds: now.subsec_nanos() },))
            })?,
            "wasi:clocks/monotonic-clock" => {
                let (start, mut clock) = (std::time::Instant::now(), linker.instance(name)?);
                clock.func_wrap("now", move |_: Cx<'_>, ()| Ok((start.elapsed().as_nanos() as u64,)))?;
                clock.func_wrap("resolution", |_: Cx<'_>, ()| Ok((1u64,)))?;
            }
            "wasi:random/random" => {
                linker.instance(name)?.func_wrap("get-random-bytes", |_: Cx<'_>, (count,): (u64,)| {
                    let mut bytes = vec![0u8; u32::try_from(count)? as usize];
                    rand::fill(&mut bytes[..]);
                    Ok((bytes,))
                })?
            }
            // Python's `argparse` asks whether it may use colours.
            "wasi:cli/terminal-stdout" => linker
                .instance(name)?
                .func_wrap("get-terminal-stdout", |_: Cx<'_>, ()| Ok((None::<Resource<()>>,)))?,
            "wasi:cli/environment" => {
                let mut environment = linker.instance(name)?;
                environment
                    .func_wrap("get-environment", |_: Cx<'_>, ()| Ok((Vec::<(String, String)>::new(),)))?;
                environment.func_wrap("get-arguments", |_: Cx<'_>, ()| Ok((["plugin"].as_slice(),)))?;
            }
            _ => {}
        }
    }
    linker.define_unknown_imports_as_traps(component)?;
    Ok(linker)
}

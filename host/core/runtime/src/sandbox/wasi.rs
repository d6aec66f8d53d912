//! The small part of WASI 0.2 and 0.3 that a guest gets: clocks, random numbers, standard streams that lead
//! to the log, an empty environment. Whatever else a component imports is there but traps when called: no
//! file system, no network. All of it is synchronous, and deterministic as far as the [`Surroundings`] are.

use std::time::Duration;

use wasmtime::component::types::ComponentItem;
use wasmtime::component::{
    Component, ComponentType, Lift, Linker, LinkerInstance, Lower, Resource, ResourceType,
};
use wasmtime::{Engine, Result, StoreContextMut, bail};

use super::state::State;
use super::streams::{STDERR, STDOUT};
use super::surroundings::Surroundings;
use super::trap::Exited;
use super::{Level, Origin};

/// The maximum number of random bytes per call. The result must fit in the guest's memory.
const MAX_RANDOM_BYTES: u64 = 1 << 20;

const NANOS_PER_SECOND: u64 = 1_000_000_000;

// Marker types for WASI resources. A handle's integer representation is its whole state, so no resource table
// is needed.
struct InputStream;
struct OutputStream;
struct IoError;
struct Pollable;
struct TerminalInput;
struct TerminalOutput;

#[derive(ComponentType, Lift, Lower)]
#[component(variant)]
enum StreamError {
    #[component(name = "last-operation-failed")]
    LastOperationFailed(Resource<IoError>),
    #[component(name = "closed")]
    Closed,
}

#[derive(Clone, Copy, ComponentType, Lower)]
#[component(record)]
struct DateTime {
    seconds: u64,
    nanoseconds: u32,
}

/// The `instant` of WASI 0.3.
#[derive(Clone, Copy, ComponentType, Lower)]
#[component(record)]
struct Instant {
    seconds: i64,
    nanoseconds: u32,
}

#[derive(Clone, Copy, ComponentType, Lift)]
#[component(enum)]
#[repr(u8)]
#[expect(dead_code, reason = "only guests create these values")]
enum LogLevel {
    #[component(name = "trace")]
    Trace,
    #[component(name = "debug")]
    Debug,
    #[component(name = "info")]
    Info,
    #[component(name = "warn")]
    Warn,
    #[component(name = "error")]
    Error,
    #[component(name = "critical")]
    Critical,
}

/// Defines every WASI import of a component, at the version it asks for.
pub fn link<H: Surroundings + ?Sized>(
    linker: &mut Linker<State<H>>,
    engine: &Engine,
    component: &Component,
) -> Result<()> {
    for (name, item) in component.component_type().imports(engine) {
        let ComponentItem::ComponentInstance(ty) = item.ty else { continue };
        let Some(rest) = name.strip_prefix("wasi:") else { continue };
        let mut instance = linker.instance(name)?;
        for (name, item) in ty.exports(engine) {
            if let ComponentItem::Resource(_) = item.ty {
                instance.resource(name, resource(name), |_, _| Ok(()))?;
            }
        }
        if let Some(define) = definition(rest) {
            define(&mut instance)?;
        }
    }
    linker.define_unknown_imports_as_traps(component)
}

/// Whether the sandbox implements an import such as `wasi:io/streams@0.2.6`. Other imports trap when called.
pub fn is_granted(import: &str) -> bool {
    import.strip_prefix("wasi:").is_some_and(|rest| definition::<dyn Surroundings>(rest).is_some())
}

/// The function that links an interface such as `io/streams@0.2.6`, or `None` if the sandbox does not
/// implement it.
fn definition<H: Surroundings + ?Sized>(name: &str) -> Option<Define<H>> {
    let (interface, version) = name.split_once('@').unwrap_or((name, ""));
    Some(match interface {
        // In WASI 0.3, standard I/O uses streams, which need an asynchronous export.
        "cli/stdin" | "cli/stdout" | "cli/stderr" if version.starts_with("0.3.") => return None,
        "logging/logging" => link_logging,
        "clocks/system-clock" => link_system_clock,
        "clocks/types" | "cli/types" => |_| Ok(()),
        "io/poll" => link_poll,
        "io/error" => link_error,
        "io/streams" => link_streams,
        "cli/environment" => link_environment,
        "cli/exit" => link_exit,
        "cli/stdin" => link_stdin,
        "cli/stdout" => link_stdout,
        "cli/stderr" => link_stderr,
        // These two interfaces declare only resource types, so there are no functions to link.
        "cli/terminal-input" | "cli/terminal-output" => |_| Ok(()),
        "cli/terminal-stdin" => link_terminal_stdin,
        "cli/terminal-stdout" => link_terminal_stdout,
        "cli/terminal-stderr" => link_terminal_stderr,
        "clocks/monotonic-clock" => link_monotonic_clock,
        "clocks/wall-clock" => link_wall_clock,
        "random/random" => link_random,
        "random/insecure" => link_insecure_random,
        "random/insecure-seed" => link_insecure_seed,
        "filesystem/preopens" => link_preopens,
        _ => return None,
    })
}

type Define<H> = fn(&mut Interface<'_, H>) -> Result<()>;

type Cx<'a, H> = StoreContextMut<'a, State<H>>;
type Interface<'a, H> = LinkerInstance<'a, State<H>>;

/// The host type of a WASI resource, which must be the same in every interface that uses it. Unsupported
/// resources share one placeholder type.
fn resource(name: &str) -> ResourceType {
    match name {
        "input-stream" => ResourceType::host::<InputStream>(),
        "output-stream" => ResourceType::host::<OutputStream>(),
        "error" => ResourceType::host::<IoError>(),
        "pollable" => ResourceType::host::<Pollable>(),
        "terminal-input" => ResourceType::host::<TerminalInput>(),
        "terminal-output" => ResourceType::host::<TerminalOutput>(),
        _ => ResourceType::host::<()>(),
    }
}

/// A guest cannot block: whatever it waits for is ready at once, and time does not pass.
fn link_poll<H: Surroundings + ?Sized>(poll: &mut Interface<'_, H>) -> Result<()> {
    poll.func_wrap("[method]pollable.ready", |_: Cx<'_, H>, (_,): (Resource<Pollable>,)| Ok((true,)))?;
    poll.func_wrap("[method]pollable.block", |_: Cx<'_, H>, (_,): (Resource<Pollable>,)| Ok(()))?;
    poll.func_wrap("poll", |_: Cx<'_, H>, (list,): (Vec<Resource<Pollable>>,)| {
        Ok(((0..list.len() as u32).collect::<Vec<u32>>(),))
    })
}

fn link_error<H: Surroundings + ?Sized>(error: &mut Interface<'_, H>) -> Result<()> {
    error.func_wrap("[method]error.to-debug-string", |_: Cx<'_, H>, (_,): (Resource<IoError>,)| {
        Ok(("not available in the sandbox".to_owned(),))
    })
}

fn link_streams<H: Surroundings + ?Sized>(streams: &mut Interface<'_, H>) -> Result<()> {
    for name in ["[method]input-stream.read", "[method]input-stream.blocking-read"] {
        streams.func_wrap(name, |_: Cx<'_, H>, (_, _): (Resource<InputStream>, u64)| {
            Ok((Err::<Vec<u8>, _>(StreamError::Closed),))
        })?;
    }
    for name in ["[method]input-stream.skip", "[method]input-stream.blocking-skip"] {
        streams.func_wrap(name, |_: Cx<'_, H>, (_, _): (Resource<InputStream>, u64)| {
            Ok((Err::<u64, _>(StreamError::Closed),))
        })?;
    }
    streams.func_wrap("[method]input-stream.subscribe", |_: Cx<'_, H>, (_,): (Resource<InputStream>,)| {
        Ok((Resource::<Pollable>::new_own(0),))
    })?;
    streams
        .func_wrap("[method]output-stream.check-write", |_: Cx<'_, H>, (_,): (Resource<OutputStream>,)| {
            Ok((Ok::<u64, StreamError>(1 << 20),))
        })?;
    for name in ["[method]output-stream.write", "[method]output-stream.blocking-write-and-flush"] {
        streams.func_wrap(
            name,
            |mut cx: Cx<'_, H>, (stream, bytes): (Resource<OutputStream>, Vec<u8>)| {
                let (host, streams) = cx.data_mut().host_and_streams();
                streams.write(host, stream.rep(), &bytes);
                Ok((Ok::<(), StreamError>(()),))
            },
        )?;
    }
    for name in ["[method]output-stream.flush", "[method]output-stream.blocking-flush"] {
        streams.func_wrap(name, |_: Cx<'_, H>, (_,): (Resource<OutputStream>,)| {
            Ok((Ok::<(), StreamError>(()),))
        })?;
    }
    streams.func_wrap("[method]output-stream.subscribe", |_: Cx<'_, H>, (_,): (Resource<OutputStream>,)| {
        Ok((Resource::<Pollable>::new_own(0),))
    })
}

fn link_environment<H: Surroundings + ?Sized>(environment: &mut Interface<'_, H>) -> Result<()> {
    environment.func_wrap("get-environment", |_: Cx<'_, H>, ()| Ok((Vec::<(String, String)>::new(),)))?;
    environment.func_wrap("get-arguments", |_: Cx<'_, H>, ()| Ok((["plugin"].as_slice(),)))?;
    environment.func_wrap("get-initial-cwd", |_: Cx<'_, H>, ()| Ok((None::<String>,)))?;
    environment.func_wrap("initial-cwd", |_: Cx<'_, H>, ()| Ok((None::<String>,)))
}

fn link_exit<H: Surroundings + ?Sized>(exit: &mut Interface<'_, H>) -> Result<()> {
    exit.func_wrap("exit-with-code", |_: Cx<'_, H>, (code,): (u8,)| -> Result<()> {
        Err(Exited { is_success: code == 0 }.into())
    })?;
    exit.func_wrap("exit", |_: Cx<'_, H>, (status,): (Result<(), ()>,)| -> Result<()> {
        Err(Exited { is_success: status.is_ok() }.into())
    })
}

fn link_stdin<H: Surroundings + ?Sized>(stdin: &mut Interface<'_, H>) -> Result<()> {
    stdin.func_wrap("get-stdin", |_: Cx<'_, H>, ()| Ok((Resource::<InputStream>::new_own(0),)))
}

fn link_stdout<H: Surroundings + ?Sized>(stdout: &mut Interface<'_, H>) -> Result<()> {
    stdout.func_wrap("get-stdout", |_: Cx<'_, H>, ()| Ok((Resource::<OutputStream>::new_own(STDOUT),)))
}

fn link_stderr<H: Surroundings + ?Sized>(stderr: &mut Interface<'_, H>) -> Result<()> {
    stderr.func_wrap("get-stderr", |_: Cx<'_, H>, ()| Ok((Resource::<OutputStream>::new_own(STDERR),)))
}

fn link_terminal_stdin<H: Surroundings + ?Sized>(terminal: &mut Interface<'_, H>) -> Result<()> {
    terminal.func_wrap("get-terminal-stdin", |_: Cx<'_, H>, ()| Ok((None::<Resource<TerminalInput>>,)))
}

fn link_terminal_stdout<H: Surroundings + ?Sized>(terminal: &mut Interface<'_, H>) -> Result<()> {
    terminal.func_wrap("get-terminal-stdout", |_: Cx<'_, H>, ()| Ok((None::<Resource<TerminalOutput>>,)))
}

fn link_terminal_stderr<H: Surroundings + ?Sized>(terminal: &mut Interface<'_, H>) -> Result<()> {
    terminal.func_wrap("get-terminal-stderr", |_: Cx<'_, H>, ()| Ok((None::<Resource<TerminalOutput>>,)))
}

/// Links the monotonic clock with an offset of one second. Simulated time starts at zero, which Go's runtime
/// treats as a broken clock.
fn link_monotonic_clock<H: Surroundings + ?Sized>(clock: &mut Interface<'_, H>) -> Result<()> {
    clock.func_wrap("now", |mut cx: Cx<'_, H>, ()| {
        let state = cx.data_mut();
        state.last_monotonic_ns = state.host().now_ns() + NANOS_PER_SECOND;
        Ok((state.last_monotonic_ns,))
    })?;
    for name in ["resolution", "get-resolution"] {
        clock.func_wrap(name, |_: Cx<'_, H>, ()| Ok((1u64,)))?;
    }
    clock.func_wrap("wait-for", |mut cx: Cx<'_, H>, (nanoseconds,): (u64,)| {
        cx.data_mut().sleep(Duration::from_nanos(nanoseconds));
        Ok(())
    })?;
    clock.func_wrap("wait-until", |mut cx: Cx<'_, H>, (instant,): (u64,)| {
        cx.data_mut().sleep_until(instant);
        Ok(())
    })?;
    clock.func_wrap("subscribe-instant", |mut cx: Cx<'_, H>, (instant,): (u64,)| {
        cx.data_mut().sleep_until(instant);
        Ok((Resource::<Pollable>::new_own(0),))
    })?;
    clock.func_wrap("subscribe-duration", |mut cx: Cx<'_, H>, (nanoseconds,): (u64,)| {
        cx.data_mut().sleep(Duration::from_nanos(nanoseconds));
        Ok((Resource::<Pollable>::new_own(0),))
    })
}

fn link_wall_clock<H: Surroundings + ?Sized>(clock: &mut Interface<'_, H>) -> Result<()> {
    clock.func_wrap("now", |mut cx: Cx<'_, H>, ()| {
        let now = cx.data_mut().host().wall_clock_ns();
        let nanoseconds = (now % NANOS_PER_SECOND) as u32;
        Ok((DateTime { seconds: now / NANOS_PER_SECOND, nanoseconds },))
    })?;
    clock.func_wrap("resolution", |_: Cx<'_, H>, ()| Ok((DateTime { seconds: 0, nanoseconds: 1 },)))
}

fn link_system_clock<H: Surroundings + ?Sized>(clock: &mut Interface<'_, H>) -> Result<()> {
    clock.func_wrap("now", |mut cx: Cx<'_, H>, ()| {
        let now = cx.data_mut().host().wall_clock_ns();
        Ok((Instant {
            seconds: (now / NANOS_PER_SECOND) as i64,
            nanoseconds: (now % NANOS_PER_SECOND) as u32,
        },))
    })?;
    clock.func_wrap("get-resolution", |_: Cx<'_, H>, ()| Ok((1u64,)))
}

fn link_logging<H: Surroundings + ?Sized>(logging: &mut Interface<'_, H>) -> Result<()> {
    logging.func_wrap("log", |mut cx: Cx<'_, H>, (level, context, message): (LogLevel, String, String)| {
        let level = match level {
            LogLevel::Trace => Level::Trace,
            LogLevel::Debug => Level::Debug,
            LogLevel::Info => Level::Info,
            LogLevel::Warn => Level::Warn,
            LogLevel::Error | LogLevel::Critical => Level::Error,
        };
        let text = if context.is_empty() { message } else { format!("{context}: {message}") };
        cx.data_mut().host().log(level, Origin::Plugin, &text);
        cx.data_mut().remember(level, &text);
        Ok(())
    })
}

fn link_random<H: Surroundings + ?Sized>(random: &mut Interface<'_, H>) -> Result<()> {
    link_random_functions(random, "get-random-bytes", "get-random-u64")
}

fn link_insecure_random<H: Surroundings + ?Sized>(random: &mut Interface<'_, H>) -> Result<()> {
    link_random_functions(random, "get-insecure-random-bytes", "get-insecure-random-u64")
}

fn link_random_functions<H: Surroundings + ?Sized>(
    random: &mut Interface<'_, H>,
    bytes: &str,
    word: &str,
) -> Result<()> {
    random.func_wrap(bytes, |mut cx: Cx<'_, H>, (count,): (u64,)| {
        if count > MAX_RANDOM_BYTES {
            bail!("the plugin requested {count} random bytes in one call; the limit is {MAX_RANDOM_BYTES}");
        }
        let host = cx.data_mut().host();
        let words = (0..count.div_ceil(8)).map(|_| host.random().to_le_bytes());
        let bytes: Vec<u8> = words.flatten().take(count as usize).collect();
        Ok((bytes,))
    })?;
    random.func_wrap(word, |mut cx: Cx<'_, H>, ()| Ok((cx.data_mut().host().random(),)))
}

fn link_insecure_seed<H: Surroundings + ?Sized>(seed: &mut Interface<'_, H>) -> Result<()> {
    ["insecure-seed", "get-insecure-seed"].into_iter().try_for_each(|name| {
        seed.func_wrap(name, |mut cx: Cx<'_, H>, ()| {
            let host = cx.data_mut().host();
            Ok(((host.random(), host.random()),))
        })
    })
}

/// Preopens no directory, so every file appears to be missing. The descriptor type is a stub, like the rest
/// of the file system.
fn link_preopens<H: Surroundings + ?Sized>(preopens: &mut Interface<'_, H>) -> Result<()> {
    preopens.func_wrap("get-directories", |_: Cx<'_, H>, ()| Ok((Vec::<(Resource<()>, String)>::new(),)))
}

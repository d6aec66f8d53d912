//! The part of WASI 0.2 that the interpreters' C libraries use: clocks, randomness, and a stream for fatal errors. Any other
//! call ends the run without a verdict.

use wasmtime::component::types::ComponentItem;
use wasmtime::component::{Component, ComponentType, Linker, LinkerInstance, Lower, Resource, ResourceType};
use wasmtime::{Result, bail};

use super::system::{random, read_clock};
use crate::descriptors::Stream;
use crate::exit::Stop;
use crate::memory::Guest;

/// Every resource. None of them has state.
type Handle = Resource<()>;

#[derive(ComponentType, Lower)]
#[component(variant)]
#[expect(dead_code, reason = "writes never fail, but their type names the error")]
enum StreamError {
    #[component(name = "last-operation-failed")]
    LastOperationFailed(Handle),
    #[component(name = "closed")]
    Closed,
}

#[derive(ComponentType, Lower)]
#[component(record)]
struct DateTime {
    seconds: u64,
    nanoseconds: u32,
}

impl DateTime {
    fn from_ns(time_ns: u64) -> DateTime {
        DateTime { seconds: time_ns / 1_000_000_000, nanoseconds: (time_ns % 1_000_000_000) as u32 }
    }
}

/// Defines every WASI import of a component, at the version that it asks for.
pub(super) fn link(linker: &mut Linker<Guest>, component: &Component) -> Result<()> {
    let engine = component.engine();
    for (import, item) in component.component_type().imports(engine) {
        let ComponentItem::ComponentInstance(ty) = item.ty else { continue };
        let Some(interface) = import.strip_prefix("wasi:").and_then(|rest| rest.split('@').next()) else {
            continue;
        };
        let mut instance = linker.instance(import)?;
        for (name, item) in ty.exports(engine) {
            match item.ty {
                ComponentItem::Resource(_) => {
                    instance.resource(name, ResourceType::host::<()>(), |_, _| Ok(()))?
                }
                ComponentItem::ComponentFunc(_) => define(&mut instance, interface, name)?,
                _ => {}
            }
        }
    }
    Ok(())
}

fn define(instance: &mut LinkerInstance<'_, Guest>, interface: &str, name: &str) -> Result<()> {
    const DONE: (Result<(), StreamError>,) = (Ok(()),);
    match (interface, name.trim_start_matches("[method]")) {
        ("clocks/monotonic-clock", "now") => instance.func_wrap_async(name, |context, (): ()| {
            let thread = context.data().thread().clone();
            Box::new(async move { Ok((read_clock(&thread).await.monotonic_ns,)) })
        }),
        ("clocks/wall-clock", "now") => instance.func_wrap_async(name, |context, (): ()| {
            let thread = context.data().thread().clone();
            Box::new(async move { Ok((DateTime::from_ns(read_clock(&thread).await.wall_ns),)) })
        }),
        ("clocks/monotonic-clock", "resolution") => instance.func_wrap(name, |_, (): ()| Ok((1u64,))),
        ("clocks/wall-clock", "resolution") => {
            instance.func_wrap(name, |_, (): ()| Ok((DateTime::from_ns(1),)))
        }
        (_, "get-random-bytes" | "get-insecure-random-bytes") => {
            instance.func_wrap(name, |context, (count,): (u64,)| Ok((random(&context, count)?,)))
        }
        // The export `run` receives the real arguments and variables.
        (_, "get-environment") => instance.func_wrap(name, |_, (): ()| Ok((Vec::<(String, String)>::new(),))),
        (_, "get-arguments") => instance.func_wrap(name, |_, (): ()| Ok((Vec::<String>::new(),))),
        (_, "initial-cwd") => instance.func_wrap(name, |_, (): ()| Ok((None::<String>,))),
        (_, "get-directories") => instance.func_wrap(name, |_, (): ()| Ok((Vec::<(Handle, String)>::new(),))),
        (_, "get-terminal-stdin" | "get-terminal-stdout" | "get-terminal-stderr") => {
            instance.func_wrap(name, |_, (): ()| Ok((None::<Handle>,)))
        }
        (_, "get-stdin" | "get-stdout" | "get-stderr") => {
            instance.func_wrap(name, |_, (): ()| Ok((Handle::new_own(0),)))
        }
        (_, "output-stream.check-write") => {
            instance.func_wrap(name, |_, (_,): (Handle,)| Ok((Ok::<u64, StreamError>(1 << 20),)))
        }
        (_, "output-stream.write" | "output-stream.blocking-write-and-flush") => {
            instance.func_wrap(name, |context, (_, bytes): (Handle, Vec<u8>)| {
                context.data().thread().kernel().write(Stream::Stderr, &bytes)?;
                Ok(DONE)
            })
        }
        (_, "output-stream.flush" | "output-stream.blocking-flush") => {
            instance.func_wrap(name, |_, (_,): (Handle,)| Ok(DONE))
        }
        ("cli/exit", _) => instance.func_new(name, |_, _, _, _| bail!("its interpreter had a fatal error")),
        _ => {
            let stop = match interface.starts_with("sockets/") {
                true => Stop::missing("sockets"),
                false => Stop::missing(format_args!("the system call {name} of wasi:{interface}")),
            };
            instance.func_new(name, move |_, _, _, _| Err(stop.clone().into()))
        }
    }
}

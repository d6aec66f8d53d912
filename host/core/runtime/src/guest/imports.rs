//! The functions that a guest imports from `wit/node.wit`, each of which calls its [`Host`]. Strings are read
//! in place from the guest's memory.

use wasmtime::component::types::ComponentItem;
use wasmtime::component::{Component, Linker, WasmStr};
use wasmtime::{Engine, Result, StoreContextMut};

use super::contract::CONTRACT;
use super::host::Host;
use super::types::{Assertion, Change, Claim, Failure, Store};
use crate::sandbox::contract::split;
use crate::sandbox::{Level, Origin, State};

/// Defines the host's imports in the linker, under the versioned names that the component uses.
pub(super) fn link(
    linker: &mut Linker<State<dyn Host>>,
    engine: &Engine,
    component: &Component,
) -> Result<()> {
    for (name, item) in component.component_type().imports(engine) {
        let ComponentItem::ComponentInstance(_) = item.ty else { continue };
        match split(name).filter(|(package, ..)| *package == CONTRACT.package) {
            Some((_, "host", _)) => link_host(linker, name)?,
            Some((_, "kv", _)) => link_kv(linker, name)?,
            Some((_, "oracle", _)) => link_oracle(linker, name)?,
            Some((_, "disk", _)) => link_disk(linker, name)?,
            Some((_, "assert", _)) => link_assert(linker, name)?,
            Some((_, "jobs", _)) => link_jobs(linker, name)?,
            _ => {}
        }
    }
    Ok(())
}

type Cx<'a> = StoreContextMut<'a, State<dyn Host>>;

/// Lends the host state to `act` together with the store, so that strings can be read in place from guest
/// memory.
fn with_host<R>(store: &mut Cx<'_>, act: impl FnOnce(&mut dyn Host, &Cx<'_>) -> Result<R>) -> Result<R> {
    let mut host = store.data_mut().take_host();
    let result = act(&mut *host, store);
    store.data_mut().put_host(host);
    result
}

fn link_host(linker: &mut Linker<State<dyn Host>>, name: &str) -> Result<()> {
    let mut host = linker.instance(name)?;
    host.func_wrap("send", |mut cx: Cx<'_>, (dest, body): (WasmStr, WasmStr)| {
        with_host(&mut cx, |host, cx| host.send(&dest.to_str(cx)?, &body.to_str(cx)?))
    })?;
    host.func_wrap("reply", |mut cx: Cx<'_>, (to, body): (u64, WasmStr)| {
        with_host(&mut cx, |host, cx| host.reply(to, &body.to_str(cx)?))
    })?;
    host.func_wrap("fail", |mut cx: Cx<'_>, (to, failure): (u64, Failure)| {
        cx.data_mut().host().fail(to, &failure)
    })?;
    host.func_wrap("call", |mut cx: Cx<'_>, (dest, body, timeout_ms): (WasmStr, WasmStr, u32)| {
        let call =
            with_host(&mut cx, |host, cx| host.call(&dest.to_str(cx)?, &body.to_str(cx)?, timeout_ms))?;
        Ok((call,))
    })?;
    host.func_wrap("set-timer", |mut cx: Cx<'_>, (after_ms,): (u32,)| {
        Ok((cx.data_mut().host().set_timer(after_ms)?,))
    })?;
    host.func_wrap("cancel-timer", |mut cx: Cx<'_>, (timer,): (u64,)| {
        cx.data_mut().host().cancel_timer(timer)
    })?;
    host.func_wrap("now", |mut cx: Cx<'_>, ()| Ok((cx.data_mut().host().now_ns(),)))?;
    host.func_wrap("random", |mut cx: Cx<'_>, ()| Ok((cx.data_mut().host().random(),)))?;
    host.func_wrap("log", |mut cx: Cx<'_>, (level, text): (Level, WasmStr)| {
        let text = with_host(&mut cx, |host, cx| {
            let text = text.to_str(cx)?;
            host.log(level, Origin::Plugin, &text);
            Ok(text.into_owned())
        })?;
        cx.data_mut().remember(level, &text);
        Ok(())
    })?;
    Ok(())
}

fn link_kv(linker: &mut Linker<State<dyn Host>>, name: &str) -> Result<()> {
    let mut kv = linker.instance(name)?;
    kv.func_wrap("read", |mut cx: Cx<'_>, (store, key, timeout_ms): (Store, WasmStr, u32)| {
        let call = with_host(&mut cx, |host, cx| host.kv_read(store, &key.to_str(cx)?, timeout_ms))?;
        Ok((call,))
    })?;
    kv.func_wrap(
        "write",
        |mut cx: Cx<'_>, (store, key, value, timeout_ms): (Store, WasmStr, WasmStr, u32)| {
            let call = with_host(&mut cx, |host, cx| {
                host.kv_write(store, &key.to_str(cx)?, &value.to_str(cx)?, timeout_ms)
            })?;
            Ok((call,))
        },
    )?;
    kv.func_wrap("cas", |mut cx: Cx<'_>, args: (Store, WasmStr, WasmStr, WasmStr, bool, u32)| {
        let (store, key, from, to, create, timeout_ms) = args;
        let call = with_host(&mut cx, |host, cx| {
            let (key, from, to) = (key.to_str(cx)?, from.to_str(cx)?, to.to_str(cx)?);
            host.kv_cas(store, &key, &from, &to, create, timeout_ms)
        })?;
        Ok((call,))
    })?;
    Ok(())
}

fn link_oracle(linker: &mut Linker<State<dyn Host>>, name: &str) -> Result<()> {
    let mut oracle = linker.instance(name)?;
    oracle.func_wrap("timestamp", |mut cx: Cx<'_>, (timeout_ms,): (u32,)| {
        Ok((cx.data_mut().host().timestamp(timeout_ms)?,))
    })?;
    Ok(())
}

fn link_jobs(linker: &mut Linker<State<dyn Host>>, name: &str) -> Result<()> {
    let mut jobs = linker.instance(name)?;
    jobs.func_wrap("wait", |mut cx: Cx<'_>, (within, request): (u64, u64)| {
        Ok((cx.data_mut().host().wait_for_job(within, request)?,))
    })?;
    jobs.func_wrap("begin", |mut cx: Cx<'_>, (name,): (WasmStr,)| {
        Ok((with_host(&mut cx, |host, cx| host.begin_job(&name.to_str(cx)?))?,))
    })?;
    jobs.func_wrap("end", |mut cx: Cx<'_>, (job,): (u64,)| cx.data_mut().host().end_job(job))?;
    Ok(())
}

fn link_disk(linker: &mut Linker<State<dyn Host>>, name: &str) -> Result<()> {
    let mut disk = linker.instance(name)?;
    disk.func_wrap("read", |mut cx: Cx<'_>, (key,): (Vec<u8>,)| {
        Ok((cx.data_mut().host().disk_read(&key)?,))
    })?;
    disk.func_wrap("scan", |mut cx: Cx<'_>, (start, end, limit): (Vec<u8>, Option<Vec<u8>>, u32)| {
        Ok((cx.data_mut().host().disk_scan(&start, end.as_deref(), limit as usize)?,))
    })?;
    disk.func_wrap("write", |mut cx: Cx<'_>, (key, value): (Vec<u8>, Vec<u8>)| {
        let change = Change { key, value: Some(value) };
        Ok((cx.data_mut().host().disk_write(vec![change], false)?,))
    })?;
    disk.func_wrap("remove", |mut cx: Cx<'_>, (key,): (Vec<u8>,)| {
        let removed = cx.data_mut().host().disk_write(vec![Change { key, value: None }], false)?;
        debug_assert!(removed.is_ok(), "to remove takes no room");
        Ok(())
    })?;
    disk.func_wrap("write-all", |mut cx: Cx<'_>, (changes,): (Vec<Change>,)| {
        Ok((cx.data_mut().host().disk_write(changes, true)?,))
    })?;
    disk.func_wrap("sync", |mut cx: Cx<'_>, ()| Ok((cx.data_mut().host().disk_sync()?,)))?;
    Ok(())
}

fn link_assert(linker: &mut Linker<State<dyn Host>>, name: &str) -> Result<()> {
    let mut assert = linker.instance(name)?;
    assert.func_wrap("declare", |mut cx: Cx<'_>, (claim, name): (Claim, WasmStr)| {
        with_host(&mut cx, |host, cx| {
            let name = &*name.to_str(cx)?;
            host.assert(&Assertion { claim, name, is_reached: false, holds: false, details: "" })
        })
    })?;
    assert.func_wrap(
        "check",
        |mut cx: Cx<'_>, (claim, name, holds, details): (Claim, WasmStr, bool, WasmStr)| {
            with_host(&mut cx, |host, cx| {
                let (name, details) = (&*name.to_str(cx)?, &*details.to_str(cx)?);
                let details = if details == "null" { "" } else { details };
                host.assert(&Assertion { claim, name, is_reached: true, holds, details })
            })
        },
    )?;
    Ok(())
}

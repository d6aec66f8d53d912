//! The functions of Rust's standard library that work natively but fail on WASI. A program may handle their errors and continue on a
//! path that it never takes natively. A call therefore goes to a replacement in the module, or else ends the run without a verdict.

use std::collections::BTreeMap;

use wasmparser::{Name, NameSectionReader};
use wasmtime::{Linker, Result};

use crate::exit::Stop;
use crate::memory::Guest;
use crate::threads::MODULE;

/// A replacement is named with this prefix, followed by the last segment of the function's path.
const REPLACEMENT: &str = "glomers_";

/// The path of each function below `std`, and the feature that it stands for.
const GAPS: [(&str, &str); 24] = [
    ("env::temp_dir", "std::env::temp_dir"),
    ("env::home_dir", "std::env::home_dir"),
    ("env::current_exe", "std::env::current_exe"),
    ("sys::pal::wasi::os::split_paths", "std::env::split_paths"),
    ("thread::available_parallelism", "std::thread::available_parallelism"),
    ("thread::functions::available_parallelism", "std::thread::available_parallelism"),
    ("net::tcp::TcpListener::bind", "sockets"),
    ("net::tcp::TcpStream::connect", "sockets"),
    ("net::tcp::TcpStream::connect_timeout", "sockets"),
    ("net::udp::UdpSocket::bind", "sockets"),
    ("process::Command::spawn", "subprocesses"),
    ("process::Command::status", "subprocesses"),
    // `Command::output` is inlined.
    ("sys::process::unsupported::Command::new", "subprocesses"),
    ("io::pipe::pipe", "pipes"),
    ("fs::File::lock", "file locks"),
    ("fs::File::lock_shared", "file locks"),
    ("fs::File::try_lock", "file locks"),
    ("fs::File::try_lock_shared", "file locks"),
    ("fs::File::try_clone", "File::try_clone"),
    ("os::fd::owned::OwnedFd::try_clone", "File::try_clone"),
    ("fs::File::set_permissions", "file permissions"),
    ("fs::Permissions::readonly", "file permissions"),
    ("fs::set_permissions", "file permissions"),
    ("sys::fs::set_permissions", "file permissions"),
];

/// What happens when a function is called.
#[derive(Clone, Copy)]
pub(super) enum Redirect {
    /// It returns the process ID.
    Pid,
    /// It is this entry of [`GAPS`], and the module may have a function that replaces it.
    Gap { number: usize, replacement: Option<u32> },
}

/// The redirects of a module, by function index.
pub(super) fn find(names: NameSectionReader<'_>) -> BTreeMap<u32, Redirect> {
    let functions = names.into_iter().filter_map(|names| match names {
        Ok(Name::Function(functions)) => Some(functions),
        _ => None,
    });
    let functions: Vec<_> =
        functions.flat_map(|functions| functions.into_iter().map_while(Result::ok)).collect();
    let redirect = |name: &str| {
        let path = path_in_std(name)?;
        if path == "process::id" {
            return Some(Redirect::Pid);
        }
        let number = GAPS.iter().position(|(gap, _)| *gap == path)?;
        let name = format!("{REPLACEMENT}{}", path.rsplit("::").next()?);
        let replacement =
            functions.iter().find(|function| function.name == name).map(|function| function.index);
        Some(Redirect::Gap { number, replacement })
    };
    functions.iter().filter_map(|function| Some((function.index, redirect(function.name)?))).collect()
}

/// The path below `std` of a mangled name, without generic arguments. Both of rustc's mangling schemes give the same result.
fn path_in_std(name: &str) -> Option<String> {
    let name = name.contains("3std").then(|| format!("{:#}", rustc_demangle::demangle(name)))?;
    let path = name.split("::<").next()?.replace(['<', '>'], "");
    path.strip_prefix("std::").map(str::to_owned)
}

pub(crate) fn link(linker: &mut Linker<Guest>) -> Result<()> {
    linker.func_wrap(MODULE, "gap", |number: u32| -> Result<()> {
        GAPS.get(number as usize).map_or(Ok(()), |(_, feature)| Err(Stop::missing(feature).into()))
    })?;
    Ok(())
}

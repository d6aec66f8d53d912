//! Recognizes the functions and files of each language's runtime, standard library and SDK, so that
//! backtraces can omit them. Each list of names is one string, separated by white space.

/// Whether `name` starts with one of the space-separated `words`.
pub(super) fn has_any_prefix(name: &str, words: &str) -> bool {
    words.split_whitespace().any(|word| name.starts_with(word))
}

fn is_one_of(name: &str, words: &str) -> bool {
    words.split_whitespace().any(|word| word == name)
}

/// Whether `name` is an export of the WIT interface or the canonical ABI. These are the same in every
/// language.
pub(super) fn is_export(name: &str) -> bool {
    name.contains('#')
        || has_any_prefix(name, "glomers: glomers_node_ cabi_ wasi: wit-component: _initialize _start")
}

/// Whether `name`, which may be mangled, shows that the guest uses one of the SDKs.
pub(super) fn is_sdk(name: &str) -> bool {
    name.contains("guest_sdk")
        || has_any_prefix(name, "glomers. glomers:: glomers_ contract_ contract. start.")
}

/// Whether `name` belongs to the adapter from WASI preview 1 to 0.2, which a component in any language can
/// contain.
pub(super) fn is_adapter(name: &str) -> bool {
    const IMPORTS: &str =
        "proc_exit fd_write fd_read fd_close fd_seek fd_fdstat_get clock_time_get random_get environ_get
        environ_sizes_get args_get args_sizes_get poll_oneoff sched_yield";
    is_one_of(name, IMPORTS)
        || rustc_demangle::demangle(name).to_string().starts_with("wasi_snapshot_preview1")
}

/// Prefixes of the functions of CPython, componentize-py and QuickJS.
pub(super) const INTERPRETERS: &str =
    "_PyEval _PyObject _PyFunction PyObject_ PyEval_ PyRun_ pyo3:: componentize_py JS_Call JS_Eval
    JS_Execute rquickjs";

// Rust

/// Prefixes of the functions of Rust's standard library, its panic runtime, the SDK and the bindings.
const RUST: &str =
    "std:: core:: alloc:: guest_sdk:: wit_bindgen:: wasi:: wasip1:: wasip2:: dlmalloc:: compiler_builtins::
    hashbrown:: panic_abort:: rustc_demangle:: rust_ __";

/// Whether a function in a Rust plugin belongs to the standard library, the SDK, the bindings or the C
/// library.
pub(super) fn is_rust_runtime(name: &str) -> bool {
    // A trait method is library code only if both the type and the trait are. For example, the author wrote
    // `<alloc::vec::Vec<T> as mine::Trait>::f`.
    let is_library = match name.strip_prefix('<').and_then(split_implementation) {
        Some((of, Some(interface))) => has_any_prefix(of, RUST) && has_any_prefix(interface, RUST),
        Some((of, None)) => has_any_prefix(of, RUST),
        None => has_any_prefix(name, RUST) || is_binding(name),
    };
    is_library || is_c_runtime(name)
}

/// Whether `export!` or wit-bindgen generated this function in the author's crate.
fn is_binding(name: &str) -> bool {
    ["::_::", "_export_", "bindings::exports", "::exports::glomers"].iter().any(|part| name.contains(part))
}

/// Splits `A as B>::f` into the type `A` and the trait `B`. `A>::f` has no trait.
fn split_implementation(rest: &str) -> Option<(&str, Option<&str>)> {
    let mut depth = 0usize;
    let mut interface = None;
    for (at, letter) in rest.char_indices() {
        match letter {
            '<' => depth += 1,
            // The `>` of `->` in a function type closes no bracket.
            '>' if at > 0 && rest.as_bytes()[at - 1] == b'-' => {}
            '>' if depth == 0 => {
                let of = &rest[..interface.unwrap_or(at)];
                return Some((of.trim(), interface.map(|from| &rest[from + " as ".len()..at])));
            }
            '>' => depth -= 1,
            ' ' if depth == 0 && rest[at..].starts_with(" as ") && interface.is_none() => {
                interface = Some(at)
            }
            _ => {}
        }
    }
    None
}

// Zig

/// Prefixes of the functions of Zig's standard library, the SDK and the program's root module.
const ZIG: &str = "std. debug. builtin. start. glomers. json. mem. fmt. heap. hash_map. array_hash_map. array_list. math. sort.
    unicode. process. posix. os. Io. log. meta. Random. ascii. static_string_map. memory. waiting. migrate. contract.
    this_node. compiler_rt. zig_ panic root.panic memcpy memmove memset __";

pub(super) fn is_zig_runtime(name: &str) -> bool {
    has_any_prefix(name, ZIG)
}

// Go

/// Prefixes of the functions of Go's runtime, its standard library and the SDK.
const GO: &str = "runtime. runtime/ internal/ reflect. sync. sync/ syscall. syscall/ os. fmt. encoding/ log. log/ strconv. strings.
    bytes. sort. slices. maps. math. math/ time. context. errors. io. bufio. unicode/ container/ iter. unique. regexp.
    regexp/ unsafe. glomers. panic( _rt0_ wasm_ go: gogo memeqbody cmpbody";

pub(super) fn is_go_runtime(name: &str) -> bool {
    let function = name.split('(').next().unwrap_or_default();
    has_any_prefix(name, GO) || name == "panic" || function.contains("/glomers.")
}

// C and C++

/// The C library functions that appear in crashes, because they end the program or trap on an invalid
/// pointer.
const C: &str = "abort exit exit_exit raise malloc calloc realloc free dlmalloc dlfree dlcalloc dlrealloc internal_memalign
    memcpy memmove memset memcmp strlen strcmp strcpy strdup strchr printf fprintf vfprintf snprintf vsnprintf vasprintf
    fputs puts fwrite writev sbrk unreachable";

/// Prefixes of C's reserved names, and of the functions of the C and C++ SDKs and their libraries.
const C_PREFIXES: &str = "__ _Exit _exit glomers_ contract_ cJSON_ glomers:: std:: nlohmann::";

/// Whether a C or C++ function belongs to a library or an SDK. Names with dots are checked as Zig names,
/// because part of the toolchain's C library is written in Zig.
pub(super) fn is_c_runtime(name: &str) -> bool {
    // The author defines handlers as lambdas inside `glomers::plugin()`, so they have the SDK's prefix.
    let is_plugin = name.starts_with("glomers::plugin()::");
    is_one_of(name, C)
        || has_any_prefix(name, C_PREFIXES) && !is_plugin
        || ["operator new", "operator delete"].iter().any(|operator| name.starts_with(operator))
        || name.contains('.') && is_zig_runtime(name)
}

// Python

/// Path fragments that identify Python's generated bindings, standard library and installed packages.
const PYTHON: &str =
    "wit_world componentize_py _glomers_main.py /python3. /lib/python /site-packages/ <frozen";

/// The packages of the SDK and of the shim for programs.
const PYTHON_PACKAGES: &str = "glomers/ _simulator/";

/// Whether a Python file belongs to the SDK, the standard library or an installed package.
pub(super) fn is_python_runtime_file(path: &str) -> bool {
    // componentize-py mounts the standard library at `/python`, and the directories of its search path at
    // `/0`, `/1` and so on.
    match path.strip_prefix('/').and_then(|path| path.split_once('/')) {
        Some(("program", _)) => false,
        Some(("python", _)) => true,
        Some((mount, inner)) if mount.parse::<u8>().is_ok() && has_any_prefix(inner, PYTHON_PACKAGES) => true,
        _ => PYTHON.split_whitespace().any(|part| path.contains(part)),
    }
}

// JavaScript

/// Whether `line` begins the Rust panic with which QuickJS's binding reports an uncaught exception.
pub(super) fn is_quickjs_panic(line: &str) -> bool {
    line.starts_with("thread '") && line.contains(" panicked at crates/runtime/src/interpreter.rs:")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_python_file_is_the_author_s_whatever_its_directories_are_called() {
        for path in [
            "/python/json/encoder.py",
            "/site-packages/a.py",
            "/1/glomers/node.py",
            "/usr/lib/python3.12/a.py",
        ] {
            assert!(is_python_runtime_file(path), "{path}");
        }
        for path in ["/program/lib/python/a.py", "/home/me/glomers/python/main.py", "/0/plugin.py", "main.py"]
        {
            assert!(!is_python_runtime_file(path), "{path}");
        }
    }

    #[test]
    fn an_implementation_is_the_library_s_if_both_its_sides_are() {
        for name in [
            "<core::pin::Pin<alloc::boxed::Box<dyn F>> as core::future::future::Future>::poll",
            "<alloc::vec::Vec<T>>::push",
            "core::ops::function::FnOnce::call_once{{vtable.shim}}",
            "<guest_sdk::wasm::Component<parrot::State> as guest_sdk::bindings::plugin::exports::glomers::node::node::Guest>::init",
            "parrot::_::on_message",
        ] {
            assert!(is_rust_runtime(name), "{name}");
        }
        for own in [
            "<alloc::vec::Vec<u8> as parrot::Sum>::sum",
            "<parrot::State as core::fmt::Display>::fmt",
            "<parrot::Node as parrot::bindings::exports::glomers::node::node::Guest>::on_message",
            "<fn(u8) -> u8 as parrot::Call>::call",
            "parrot::core::tick",
        ] {
            assert!(!is_rust_runtime(own), "{own}");
        }
    }
}

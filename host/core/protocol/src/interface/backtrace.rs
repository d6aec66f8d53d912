//! Reduces the backtrace of a crashed guest to the functions that the plugin's author wrote. It removes the
//! frames of panic handlers, language runtimes, standard libraries, SDKs and WIT bindings.

use std::fmt::Write;

use super::runtime_frames;
use crate::excerpt;

/// How many of the innermost frames a long backtrace shows.
const MAX_INNER_FRAMES: usize = 6;

/// How many of the outermost frames a long backtrace shows. They identify the handler when the crash is deep
/// inside a library.
const MAX_OUTER_FRAMES: usize = 2;

/// The maximum length of a displayed function name, in characters.
const MAX_NAME: usize = 160;

/// The author's own functions of a backtrace, innermost first, each once. `None` stands for a function
/// without a name. A guest without an SDK keeps all functions if none looks like its author's.
pub fn own<'n>(names: impl IntoIterator<Item = Option<&'n str>>) -> Vec<String> {
    let names: Vec<&str> =
        names.into_iter().flatten().filter(|name| !runtime_frames::is_adapter(name)).collect();
    let language = Language::of(&names);
    let own = condense(names.iter().filter_map(|name| language.own(name)));
    let has_sdk = || names.iter().any(|name| runtime_frames::is_sdk(name));
    if !own.is_empty() || language == Language::Interpreter || has_sdk() {
        return own;
    }
    let plain = |name: &&str| short_cpp_name(&format!("{:#}", rustc_demangle::demangle(name)));
    condense(
        names
            .iter()
            .filter(|name| !runtime_frames::is_export(name))
            .map(|name| excerpt(&plain(name), MAX_NAME)),
    )
}

/// Merges repeated frames into one with a count, so that a recursion stays short, and omits the middle of a
/// long backtrace. Frames keep the order of their first appearance.
pub(super) fn condense(frames: impl IntoIterator<Item = String>) -> Vec<String> {
    let mut distinct: Vec<(String, usize)> = Vec::new();
    for frame in frames {
        match distinct.iter_mut().find(|(known, _)| *known == frame) {
            Some((_, count)) => *count += 1,
            None => distinct.push((frame, 1)),
        }
    }
    let more = distinct.len().saturating_sub(MAX_INNER_FRAMES + MAX_OUTER_FRAMES);
    let frame = |(mut frame, count): (String, usize)| {
        if count > 1 {
            write!(frame, ", {count} times").expect("a string takes everything");
        }
        frame
    };
    let mut frames: Vec<String> = distinct.into_iter().map(frame).collect();
    if more > 0 {
        frames.splice(MAX_INNER_FRAMES..MAX_INNER_FRAMES + more, [format!("… and {more} more")]);
    }
    frames
}

/// The guest's language, as inferred from the function names in its backtrace.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Language {
    Rust,
    Zig,
    Go,
    /// C, C++ and any language that is not recognized.
    C,
    /// Python or JavaScript. All WebAssembly frames belong to the interpreter, so none is shown.
    Interpreter,
}

impl Language {
    fn of(names: &[&str]) -> Language {
        let has = |words: &str| names.iter().any(|name| runtime_frames::has_any_prefix(name, words));
        if has(runtime_frames::INTERPRETERS) {
            Language::Interpreter
        } else if has("runtime. _rt0_wasm wasm_export_") {
            Language::Go
        } else if names.iter().any(|name| is_rust(name)) {
            Language::Rust
        } else if has("plugin. start. debug.FullPanic builtin.panic") {
            Language::Zig
        } else {
            Language::C
        }
    }

    /// Returns the function's name as it appears in the source, or `None` if it is a runtime or library
    /// function.
    fn own(self, name: &str) -> Option<String> {
        if runtime_frames::is_export(name) {
            return None;
        }
        self.source_name(name).map(|plain| excerpt(&plain, MAX_NAME))
    }

    fn source_name(self, name: &str) -> Option<String> {
        match self {
            Language::Interpreter => None,
            Language::Rust => {
                let name = format!("{:#}", rustc_demangle::demangle(name));
                (!runtime_frames::is_rust_runtime(&name)).then_some(name)
            }
            Language::Zig => {
                let name = without_anonymous(name);
                (!runtime_frames::is_zig_runtime(&name)).then_some(name)
            }
            Language::Go => (!runtime_frames::is_go_runtime(name)).then(|| name.to_owned()),
            Language::C => {
                let name = short_cpp_name(name);
                (!runtime_frames::is_c_runtime(&name)).then_some(name)
            }
        }
    }
}

/// Whether `name` is a mangled Rust symbol, or one of the unmangled symbols of Rust's runtime.
fn is_rust(name: &str) -> bool {
    rustc_demangle::try_demangle(name).is_ok()
        || runtime_frames::has_any_prefix(name, "rust_panic __rust_ __rustc")
}

/// Removes the suffixes that the Zig compiler generates: `on.value__anon_1234` becomes `on.value`.
fn without_anonymous(name: &str) -> String {
    for mark in ["__anon_", "__struct_", "__func_"] {
        if let Some((before, rest)) = name.split_once(mark) {
            let rest = rest.trim_start_matches(|letter: char| letter.is_ascii_digit());
            return without_anonymous(&format!("{before}{rest}"));
        }
    }
    name.to_owned()
}

/// Removes the parameters, return type and template arguments from a C++ name, which the linker has already
/// demangled.
fn short_cpp_name(name: &str) -> String {
    const NAMELESS: &str = "(anonymous namespace)";
    let mut plain = String::new();
    let mut depth = 0usize;
    let mut rest = name;
    while let Some(letter) = rest.chars().next() {
        if depth == 0 && rest.starts_with(NAMELESS) {
            plain += NAMELESS;
            rest = &rest[NAMELESS.len()..];
            continue;
        }
        let is_operator = plain.ends_with("operator");
        match letter {
            '(' if depth == 0 && !is_operator => {
                // The name ends at the parameter list, unless a nested item follows, as in `f()::lambda`.
                let Some((_parameters, inner)) = rest.split_once(")::") else { break };
                plain += "()::";
                rest = inner;
                continue;
            }
            '<' if !is_operator => depth += 1,
            '>' if depth > 0 => depth -= 1,
            // The text before this space was the return type.
            ' ' if depth == 0 && !is_operator && !plain.ends_with("anonymous") => plain.clear(),
            _ if depth == 0 => plain.push(letter),
            _ => {}
        }
        rest = &rest[letter.len_utf8()..];
    }
    plain
}

#[cfg(test)]
mod tests {
    use super::*;

    fn user_frames(names: &[&str]) -> Vec<String> {
        own(names.iter().copied().map(Some))
    }

    #[test]
    fn a_rust_panic_keeps_only_the_author_s_functions() {
        let names = [
            "_ZN3std3sys3pal4wasi7helpers14abort_internal17h0123456789abcdefE",
            "abort",
            "__rust_start_panic",
            "rust_panic",
            "_ZN3std9panicking20rust_panic_with_hook17h0123456789abcdefE",
            "_ZN4core9panicking9panic_fmt17h0123456789abcdefE",
            "_ZN4core6result13unwrap_failed17h0123456789abcdefE",
            "_ZN6parrot6lookup17h0123456789abcdefE",
            "_ZN61_$LT$parrot..State$u20$as$u20$guest_sdk..handler..Handler$GT$6handle28_$u7b$$u7b$closure$u7d$$u7d$17h0123456789abcdefE",
            "_ZN9guest_sdk8executor8Executor4poll17h0123456789abcdefE",
            "glomers:node/node@0.1.0#on-message",
        ];
        assert_eq!(
            user_frames(&names),
            ["parrot::lookup", "<parrot::State as guest_sdk::handler::Handler>::handle::{{closure}}"]
        );
    }

    #[test]
    fn only_a_guest_without_an_sdk_keeps_frames_that_look_like_a_library() {
        assert_eq!(user_frames(&["undefined_weak:main", "__main_void", "_start"]), ["undefined_weak:main"]);
        assert_eq!(user_frames(&["abort", "__my_init", "_start"]), ["abort", "__my_init"]);
        assert_eq!(user_frames(&["abort", "glomers_reply"]), [""; 0]);
    }

    #[test]
    fn a_recursion_is_shown_once_with_its_depth() {
        let mut names = Vec::new();
        for _ in 0..100 {
            names.extend(["_ZN6parrot4even17h0123456789abcdefE", "_ZN6parrot3odd17h0123456789abcdefE"]);
        }
        names.push("_ZN6parrot5begin17h0123456789abcdefE");
        assert_eq!(
            user_frames(&names),
            ["parrot::even, 100 times", "parrot::odd, 100 times", "parrot::begin"]
        );
    }

    #[test]
    fn c_and_cpp_backtraces_omit_library_and_sdk_frames() {
        let names = [
            "abort",
            "__assert_fail",
            "lookup",
            "on_echo",
            "glomers_dispatch",
            "glomers:node/node@0.1.0#on-message",
        ];
        assert_eq!(user_frames(&names), ["lookup", "on_echo"]);
        let names = [
            "std::__1::__libcpp_verbose_abort(char const*, ...)",
            "void nlohmann::json_abi_v3_12_0::detail::from_json<nlohmann::basic_json<std::__1::map> >(int, bool&)",
            "heap.BrkAllocator.alloc",
            "table::lookup(std::__1::basic_string<char, std::__1::allocator<char> > const&)",
            "glomers::(anonymous namespace)::settle(unsigned long long, glomers::Outcome const&)",
            "contract_on_message",
        ];
        assert_eq!(user_frames(&names), ["table::lookup"]);
        for (name, plain) in [
            ("lookup", "lookup"),
            ("(anonymous namespace)::pick(int)", "(anonymous namespace)::pick"),
            ("std::vector<int> table<int, (char)1>::rows<long>(long) const", "table::rows"),
            ("plugin()::$_0::operator()(glomers::Message const&) const", "plugin()::$_0::operator()"),
            ("key::operator()(int) const", "key::operator()"),
            ("operator<(key const&, key const&)", "operator<"),
        ] {
            assert_eq!(short_cpp_name(name), plain, "{name}");
        }
    }

    #[test]
    fn zig_and_go_backtraces_omit_library_and_sdk_frames() {
        let exit = [
            "_RNvNtNtNtNtCs14sKlJVk3jl_22wasi_snapshot_preview18bindings4wasi3cli4exit4exit",
            "proc_exit",
            "process.exit",
            "start.handle__func_105",
            "start.glomers:node/node@0.1.0#on-message",
        ];
        assert_eq!(user_frames(&exit), [""; 0]);
        let names = [
            "start.panic__struct_7.tell",
            "debug.FullPanic((function 'tell')).outOfBounds",
            "plugin.lookup__anon_12",
            "plugin.on.index",
            "start.handle__anon_99",
        ];
        assert_eq!(user_frames(&names), ["plugin.lookup", "plugin.on.index"]);
        let names = ["runtime.gopanic", "main.lookup", "main.main.func1", "glomers.work", "runtime.goexit"];
        assert_eq!(user_frames(&names), ["main.lookup", "main.main.func1"]);
    }

    #[test]
    fn interpreter_frames_and_unnamed_frames_are_omitted() {
        assert_eq!(user_frames(&["lookdict", "_PyEval_EvalFrameDefault", "PyObject_Call"]), [""; 0]);
        assert_eq!(own([None, None]), [""; 0]);
    }

    #[test]
    fn the_middle_of_a_long_backtrace_is_omitted() {
        let names: Vec<String> = (0..100).map(|number| format!("f{number}")).collect();
        let frames = own(names.iter().map(|name| Some(name.as_str())));
        assert_eq!(frames.len(), 9);
        assert_eq!(frames[5..], ["f5", "… and 92 more", "f98", "f99"]);
    }
}

//! The language-specific parts of starters: their files in `templates/`, and how they spell the types of
//! fields. Files that end with `.in` are [templates](super::template). The others are copied, so linters can
//! check them.

use crate::lessons::messages::Shape;

/// A file of a starter: its relative path and its template text.
pub(super) type Source = (&'static str, &'static str);

/// The templates and type names from which one language's starters are generated.
pub(super) struct Skeleton {
    /// The language's name, as `--lang` accepts it.
    pub language: &'static str,
    /// The file with a plugin's handlers, which replaces the one in the SDK's template.
    pub plugin: Source,
    /// The unit test of a plugin, if it has a file of its own.
    pub test: Option<Source>,
    pub program: Option<Program>,
    /// Maps a JSON shape to the language's type name, for languages whose handlers declare types.
    pub type_of: fn(Shape) -> &'static str,
    /// Expressions for zero and for an empty string, list and map. `TYPE` stands for the name of the type.
    empty: [&'static str; 4],
    /// An expression for the `txn` field of the request. A well-formed reply repeats its operations.
    request_txn: &'static str,
}

/// The starter of an ordinary program.
pub(super) struct Program {
    pub handlers: Source,
    /// The files of the protocol library, which reads and writes messages and matches replies to requests.
    pub library: &'static [Source],
    /// The client of the key-value services.
    pub kv: Source,
    /// The command for a native build, if one is needed.
    pub build: Option<&'static str>,
    /// The native executable. `<%name%>` stands for the starter's name.
    pub executable: &'static str,
    /// The lines of `.gitignore`, in addition to `/store`.
    pub ignored: &'static str,
}

impl Skeleton {
    pub fn of(language: &str) -> &'static Skeleton {
        SKELETONS.iter().find(|skeleton| skeleton.language == language).expect("every language has a starter")
    }

    /// An expression for a placeholder that has the right type.
    pub fn placeholder(&self, shape: Shape) -> String {
        let [zero, text, list, map] = self.empty;
        let expression = match shape {
            Shape::Integer => zero,
            Shape::Text => text,
            Shape::Integers | Shape::Texts => list,
            Shape::Transaction => self.request_txn,
            Shape::Topology | Shape::Offsets | Shape::Logs => map,
        };
        expression.replace("TYPE", (self.type_of)(shape))
    }
}

macro_rules! source {
    ($path:literal, $template:literal) => {
        ($path, include_str!(concat!("templates/", $template)))
    };
}

pub(super) const GO_MOD: Source = source!("go.mod", "go/go.mod.in");
pub(super) const CARGO_TOML: Source = source!("Cargo.toml", "rust/Cargo.toml.in");
pub(super) const PACKAGE_JSON: Source = source!("package.json", "js/package.json.in");
pub(super) const README: Source = source!("README.md", "README.md.in");
pub(super) const HOST_TOML: Source = source!("host.toml", "host.toml.in");

const SKELETONS: &[Skeleton] = &[
    Skeleton {
        language: "go",
        plugin: source!("plugin.go", "go/handlers.go.in"),
        test: Some(source!("plugin_test.go", "go/test.go.in")),
        program: Some(Program {
            handlers: source!("main.go", "go/handlers.go.in"),
            library: &[source!("node.go", "go/node.go")],
            kv: source!("kv.go", "go/kv.go"),
            build: Some("go build -o node ."),
            executable: "./node",
            ignored: "/node\n/node.bin\n",
        }),
        type_of: go_type,
        empty: ["0", r#""""#, "TYPE{}", "TYPE{}"],
        request_txn: "body.Txn",
    },
    Skeleton {
        language: "rust",
        plugin: source!("src/lib.rs", "rust/lib.rs.in"),
        test: None,
        program: Some(Program {
            handlers: source!("src/main.rs", "rust/main.rs.in"),
            library: &[source!("src/node.rs", "rust/node.rs")],
            kv: source!("src/kv.rs", "rust/kv.rs"),
            build: Some("cargo build --release --target-dir target"),
            executable: "target/release/<%name%>",
            ignored: "/target\n",
        }),
        type_of: rust_type,
        empty: ["0", "String::new()", "Vec::new()", "BTreeMap::new()"],
        request_txn: "txn",
    },
    Skeleton {
        language: "python",
        plugin: source!("plugin.py", "python/handlers.py.in"),
        test: Some(source!("test_plugin.py", "python/test.py.in")),
        program: Some(Program {
            handlers: source!("main.py", "python/handlers.py.in"),
            library: &[source!("node.py", "python/node.py")],
            kv: source!("kv.py", "python/kv.py"),
            build: None,
            executable: "./main.py",
            ignored: "__pycache__/\n",
        }),
        type_of: python_type,
        empty: ["0", r#""""#, "[]", "{}"],
        request_txn: "txn",
    },
    Skeleton {
        language: "js",
        plugin: source!("plugin.js", "js/handlers.js.in"),
        test: Some(source!("plugin.test.js", "js/test.js.in")),
        program: Some(Program {
            handlers: source!("main.mjs", "js/handlers.js.in"),
            library: &[source!("node.mjs", "js/node.mjs")],
            kv: source!("kv.mjs", "js/kv.mjs"),
            build: None,
            executable: "./main.mjs",
            ignored: "/node_modules\n",
        }),
        type_of: js_type,
        empty: ["0", "''", "[]", "{}"],
        request_txn: "txn",
    },
    Skeleton {
        language: "ts",
        plugin: source!("plugin.ts", "js/handlers.js.in"),
        test: Some(source!("plugin.test.js", "js/test.js.in")),
        program: None,
        type_of: js_type,
        empty: ["0", "''", "[]", "{}"],
        request_txn: "txn",
    },
    Skeleton {
        language: "c",
        plugin: source!("plugin.c", "plugin.c.in"),
        test: None,
        program: None,
        type_of: |_| "",
        empty: [
            "cJSON_CreateNumber(0)",
            r#"cJSON_CreateString("")"#,
            "cJSON_CreateArray()",
            "cJSON_CreateObject()",
        ],
        request_txn: r#"cJSON_Duplicate(cJSON_GetObjectItem(message->body, "txn"), true)"#,
    },
    Skeleton {
        language: "cpp",
        plugin: source!("plugin.cpp", "plugin.cpp.in"),
        test: None,
        program: None,
        type_of: |_| "",
        empty: ["0", r#""""#, "json::array()", "json::object()"],
        request_txn: r#"message.body.at("txn")"#,
    },
    Skeleton {
        language: "zig",
        plugin: source!("plugin.zig", "plugin.zig.in"),
        test: None,
        program: None,
        type_of: zig_type,
        empty: ["0", r#""""#, "&.{}", ".{}"],
        request_txn: "body.txn",
    },
];

fn go_type(shape: Shape) -> &'static str {
    match shape {
        Shape::Integer => "int",
        Shape::Text => "string",
        Shape::Integers => "[]int",
        Shape::Texts => "[]string",
        Shape::Transaction => "[][]any",
        Shape::Topology => "map[string][]string",
        Shape::Offsets => "map[string]int",
        Shape::Logs => "map[string][][2]int",
    }
}

fn rust_type(shape: Shape) -> &'static str {
    match shape {
        Shape::Integer => "i64",
        Shape::Text => "String",
        Shape::Integers => "Vec<i64>",
        Shape::Texts => "Vec<String>",
        Shape::Transaction => "Vec<(String, i64, Option<i64>)>",
        Shape::Topology => "BTreeMap<String, Vec<String>>",
        Shape::Offsets => "BTreeMap<String, i64>",
        Shape::Logs => "BTreeMap<String, Vec<(i64, i64)>>",
    }
}

fn python_type(shape: Shape) -> &'static str {
    match shape {
        Shape::Integer => "int",
        Shape::Text => "str",
        Shape::Integers => "list[int]",
        Shape::Texts => "list[str]",
        Shape::Transaction => "list[list[Any]]",
        Shape::Topology => "dict[str, list[str]]",
        Shape::Offsets => "dict[str, int]",
        Shape::Logs => "dict[str, list[list[int]]]",
    }
}

fn js_type(shape: Shape) -> &'static str {
    match shape {
        Shape::Integer => "number",
        Shape::Text => "string",
        Shape::Integers => "number[]",
        Shape::Texts => "string[]",
        Shape::Transaction => "[string, number, number | null][]",
        Shape::Topology => "Record<string, string[]>",
        Shape::Offsets => "Record<string, number>",
        Shape::Logs => "Record<string, [number, number][]>",
    }
}

fn zig_type(shape: Shape) -> &'static str {
    match shape {
        Shape::Integer => "i64",
        Shape::Text => "[]const u8",
        Shape::Integers => "[]const i64",
        Shape::Texts => "[]const []const u8",
        Shape::Transaction => "[]const struct { []const u8, i64, ?i64 }",
        Shape::Topology => "std.json.ArrayHashMap([]const []const u8)",
        Shape::Offsets => "std.json.ArrayHashMap(i64)",
        Shape::Logs => "std.json.ArrayHashMap([]const [2]i64)",
    }
}

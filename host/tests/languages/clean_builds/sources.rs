//! The sources of the generated projects. Each prints `code=` and the words that its build has read.

/// In each text, `WORD` stands for a word, and `PART` for `own` or `shared`.
pub struct Sources {
    pub extension: &'static str,
    /// The directory of the sources in a project.
    pub inner: &'static str,
    /// Defines `words`. It is the start of the main file.
    pub words: &'static str,
    /// The name and the rest of the main file.
    pub plugin: (&'static str, &'static str),
    pub program: (&'static str, &'static str),
    /// The manifest of a program.
    pub manifest: (&'static str, &'static str),
    pub part: &'static str,
    /// A file that no earlier build has read, but that the next one picks up.
    pub extra: (&'static str, &'static str),
    pub others: &'static [(&'static str, &'static str)],
}

pub const RUST: Sources = Sources {
    extension: "rs",
    inner: "src",
    words: r#"mod own; mod shared;
fn words() -> String {
    format!("code={} {} {:?} {:?}", own::W, shared::W, option_env!("EXTRA"), option_env!("SETTING"))
}
"#,
    plugin: (
        "lib.rs",
        r#"use guest_sdk::{Context, Handler, Json, Node, Origin, Result};
#[derive(serde::Deserialize, serde::Serialize)]
#[serde(rename_all = "snake_case")]
enum Message { Echo { echo: Json }, EchoOk { echo: Json } }
struct State;
impl Handler for State {
    type Request = Message;
    type Response = Message;
    fn init(_: &Context) -> Result<Self> { eprintln!("{}", words()); Ok(State) }
    async fn handle(_: Node<Self>, request: Message, _: Origin) -> Result<Message> {
        let (Message::Echo { echo } | Message::EchoOk { echo }) = request;
        Ok(Message::EchoOk { echo })
    }
}
guest_sdk::export!(State);
"#,
    ),
    program: ("main.rs", "fn main() { eprintln!(\"{}\", words()) }\n"),
    manifest: ("Cargo.toml", "[package]\nname = 'echo'\nedition = '2024'\n[workspace]"),
    part: r#"pub const W: &str = "WORD";"#,
    extra: ("build.rs", r#"fn main() { println!("cargo:rustc-env=EXTRA=WORD") }"#),
    others: &[],
};

pub const GO: Sources = Sources {
    extension: "go",
    inner: "",
    words: "package main\n",
    plugin: (
        "plugin.go",
        r#"import "glomers"
func main() {
	n := glomers.NewNode()
	n.Handle("echo", func(msg glomers.Message) error {
		println(words())
		var body struct{ Echo string }
		_ = msg.Decode(&body)
		return n.Reply(msg, map[string]any{"type": "echo_ok", "echo": body.Echo})
	})
	_ = n.Run()
}
"#,
    ),
    program: ("main.go", "func main() { println(words()) }\n"),
    manifest: ("go.mod", "module example/echo\ngo 1.26\n"),
    part: "package main\nconst PART = \"WORD\"",
    extra: ("extra.go", "package main\nfunc init() { extra = \"WORD\" }"),
    others: &[(
        "words.go",
        r#"package main
var extra string
func words() (text string) {
	text = "code=" + own + " " + shared + " " + extra
	defer func() { if recover() == nil { text += " panicnil" } }()
	panic(nil)
}"#,
    )],
};

pub const JS: Sources = Sources {
    extension: "js",
    inner: "",
    words: "import own from './own.js';\nimport shared from './shared.js';\nimport extra from './extra';\n\
            import setting from 'setting';\nconst words = `code=${own} ${shared} ${extra} ${setting}`;\n",
    plugin: (
        "plugin.js",
        "import { node } from 'glomers';\n\
         node.on('echo', ({ body }) => (console.error(words), { type: 'echo_ok', echo: body.echo }));\n",
    ),
    program: ("main.js", "console.error(words);\n"),
    manifest: ("package.json", r#"{"type": "module", "main": "main.js"}"#),
    part: "export default 'WORD';",
    extra: ("extra.js", "export default 'WORD';"),
    others: &[
        ("extra/index.js", "export default 'none';"),
        ("tsconfig.json", r#"{"extends": "./base.json"}"#),
        ("base.json", r#"{"compilerOptions": {"paths": {"setting": ["./extra/index.js"]}}}"#),
    ],
};

pub const PYTHON: Sources = Sources {
    extension: "py",
    inner: "",
    words: "import importlib, sys\nimport setting\nNAMES = 'own,shared,extra'.split(',')\n\
            words = 'code=' + ' '.join(importlib.import_module(name).W for name in NAMES) + setting.W\n",
    plugin: (
        "plugin.py",
        "from glomers import node\n@node.handler('echo')\nasync def echo(message):\n    \
         print(words, file=sys.stderr)\n    return {'type': 'echo_ok', 'echo': message.body['echo']}\n",
    ),
    program: ("main.py", "print(words, file=sys.stderr)\n"),
    manifest: ("pyproject.toml", ""),
    part: "W = 'WORD'",
    extra: ("extra/__init__.py", "W = 'WORD'"),
    others: &[("extra.py", "W = 'none'"), (".venv/lib/python3/site-packages/setting.py", "W = 'none'")],
};

pub const C: Sources = Sources {
    extension: "h",
    inner: "",
    words: r#"#include "glomers.h"
#include "own.h"
#include "shared.h"
static const char words[] = "code=" own " " shared
#if __has_include("extra.h")
#include "extra.h"
#endif
#if __has_include(<setting.h>)
#include <setting.h>
#endif
;
"#,
    plugin: (
        "plugin.c",
        r#"static void on_echo(const glomers_message *message) {
    cJSON *reply = glomers_body("echo_ok");
    cJSON_AddItemToObject(reply, "echo", cJSON_Duplicate(cJSON_GetObjectItem(message->body, "echo"), true));
    glomers_reply(message->request, reply);
}
const glomers_handler glomers_handlers[] = {{"echo", on_echo}, {0}};
const char *glomers_init(const glomers_context *context) {
    (void)context;
    glomers_log(GLOMERS_INFO, "%s", words);
    return NULL;
}
"#,
    ),
    program: ("", ""),
    manifest: ("", ""),
    part: "#define PART \"WORD\"",
    extra: ("extra.h", "\"WORD\""),
    others: &[],
};

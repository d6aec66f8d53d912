//! Builds the three versions of each plugin.

use std::fs;
use std::process::Command;

use glomers_test_support::host_executable;

/// The source code of a plugin.
pub struct Source {
    pub name: &'static str,
    /// The file that `text` replaces in a new project.
    file: &'static str,
    text: &'static str,
    /// A replacement in `text` after which a swap loses a part of the state.
    loss: (&'static str, &'static str),
}

pub const SOURCES: [Source; 5] = [
    Source {
        name: "rust",
        file: "src/lib.rs",
        text: include_str!("rust.txt"),
        loss: ("tags: Vec<String>", "#[serde(skip)] tags: Vec<String>"),
    },
    Source {
        name: "go",
        file: "plugin.go",
        text: include_str!("go.txt"),
        loss: (r#"json:"tags""#, r#"json:"-""#),
    },
    Source { name: "js", file: "plugin.js", text: include_str!("js.txt"), loss: ("records", "entries") },
    Source {
        name: "js-explicit",
        file: "plugin.js",
        text: include_str!("js-explicit.txt"),
        loss: ("saved.records", "saved.records.slice(1)"),
    },
    Source {
        name: "python",
        file: "plugin.py",
        text: include_str!("python.txt"),
        loss: ("tags: list[str]", "labels: list[str] = field(default_factory=list)"),
    },
];

/// A release build of a plugin.
pub struct Version {
    pub wasm: Vec<u8>,
    /// The number in its gossip and in its reply to `ping`.
    pub edition: u64,
}

pub struct Versions {
    pub original: Version,
    pub edited: Version,
    pub lossy: Version,
}

impl Source {
    /// Builds the versions, and compiles them into the host's cache so that no swap waits for the compiler.
    pub fn build(&self) -> Versions {
        let directory = tempfile::tempdir().expect("a temporary directory");
        let host = |arguments: &[&str]| {
            let output = Command::new(host_executable()).args(arguments).current_dir(&directory).output();
            let output = output.expect("the host runs");
            assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
        };
        host(&["new", "records", "--lang", self.name.trim_end_matches("-explicit")]);
        let build = |text: &str, edition: u64| {
            let (source, component) = (directory.path().join("records"), "records/plugins/records.wasm");
            let text = text.replace("1001", &edition.to_string());
            fs::write(source.join(self.file), text).expect("the project is writable");
            host(&["build", "--release", "records"]);
            host(&["inspect", component]);
            let wasm = fs::read(directory.path().join(component)).expect("the build has written it");
            Version { wasm, edition }
        };
        Versions {
            original: build(self.text, 1001),
            edited: build(self.text, 1002),
            lossy: build(&self.text.replace(self.loss.0, self.loss.1), 1003),
        }
    }
}

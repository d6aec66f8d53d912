//! A project whose tools a test can observe and replace.

use std::os::unix::fs::PermissionsExt;
use std::path::PathBuf;
use std::process::Command;
use std::{env, fs};

use glomers_test_support::host_executable;
use glomers_test_support::process::{output, output_within};

use crate::support::PATIENCE;

/// The project is a subdirectory, so that files in `..` are not among its sources.
pub struct Project(tempfile::TempDir);

impl Project {
    pub fn with(files: &[(&str, &str)]) -> Project {
        let project = Project(tempfile::tempdir().unwrap());
        files.iter().for_each(|(name, text)| project.write(name, text));
        project
    }

    pub fn path(&self, name: &str) -> PathBuf {
        self.0.path().canonicalize().unwrap().join("node").join(name)
    }

    pub fn write(&self, name: &str, text: &str) {
        fs::create_dir_all(self.path(name).parent().unwrap()).unwrap();
        fs::write(self.path(name), text).unwrap();
    }

    /// Records each call of a tool, and runs a shell script before it.
    pub fn wrap(&self, tool: &str, script: &str) {
        let (calls, path) = (self.path("../calls"), env::var("PATH").unwrap());
        let text = format!(
            "#!/bin/sh\necho \"$*\" >>'{}'\nPATH='{path}'\n{script}\nexec {tool} \"$@\"\n",
            calls.display()
        );
        self.write("../bin/script", &text);
        let wrapper = self.path(&format!("../bin/{tool}"));
        // If this process wrote the file, another test's child could keep it open, and it would not start.
        output(Command::new("cp").arg(self.path("../bin/script")).arg(&wrapper));
        fs::set_permissions(wrapper, fs::Permissions::from_mode(0o755)).unwrap();
    }

    /// How many calls of the latest command had this argument.
    pub fn calls(&self, argument: &str) -> usize {
        let calls = fs::read_to_string(self.path("../calls")).unwrap();
        calls.lines().filter(|call| call.split(' ').any(|word| word == argument)).count()
    }

    pub fn host(&self, words: &str) -> Command {
        self.write("../calls", "");
        let mut host = Command::new(host_executable());
        host.args(words.split(' ')).current_dir(self.path("")).env("PWD", self.path(""));
        host.env("PATH", format!("{}:{}", self.path("../bin").display(), env::var("PATH").unwrap()));
        host.envs([("CARGO", "cargo"), ("CARGO_TERM_COLOR", "always"), ("GOPROXY", "off")]);
        host.env("CARGO_TARGET_DIR", self.path("target"));
        host
    }

    /// Runs `host`, and returns both output streams.
    pub fn run(&self, words: &str) -> String {
        let output = output_within(&mut self.host(words), PATIENCE);
        String::from_utf8([output.stdout, output.stderr].concat()).unwrap()
    }
}

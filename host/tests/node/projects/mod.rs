//! `--plugin` with a project of the user's: every command runs the code that the user has just written, or fails.
//! A script stands in for Cargo, and a project's source names the component that its build produces.

mod commands;
mod grading;
mod kept;
mod names;
mod nodes;

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, SystemTime};

use glomers_test_support::host_executable;
use glomers_test_support::plugins::plugin;
use glomers_test_support::process::output;
use tempfile::TempDir;

/// With `CARGO=sh`, each subcommand is a script in the working directory.
const BUILD: &str = r#"
echo >>../builds
while [ -e ../hold ]; do sleep 0.1; done
read -r component <src/lib.rs
component=${SETTING:-$component}
[ -f "$component" ] || { printf 'error: unknown\n --> src/lib.rs:1:1\n' >&2; exit 1; }
printf 'warning: odd\n --> src/lib.rs:2:1\n' >&2
mkdir -p target
cp "$component" target/out.wasm
echo "out.wasm: src/lib.rs" >target/out.d
[ -e ../saved-meanwhile ] && sleep 0.1 && cat ../saved-meanwhile >src/lib.rs && rm ../saved-meanwhile
echo '{"reason":"compiler-artifact","manifest_path":"'$PWD'/Cargo.toml","filenames":["'$PWD'/target/out.wasm"]}'
"#;

/// A directory with the project `echo`, which has the name of a bundled plugin.
struct Repository(TempDir);

impl Repository {
    /// The project's source is that of the bundled plugin `name`.
    fn new(name: &str) -> Repository {
        let repository = Repository(tempfile::tempdir().unwrap());
        repository.write("echo/Cargo.toml", "[package]\nname = 'echo'\n[lib]\ncrate-type = ['cdylib']");
        repository.write("echo/locate-project", r#"echo "$PWD/Cargo.toml""#);
        repository.write("echo/build", BUILD);
        repository.save(name);
        repository
    }

    fn built(name: &str) -> Repository {
        let repository = Repository::new(name);
        assert_eq!(repository.run("echo", "build").0, 0);
        repository
    }

    fn path(&self, name: &str) -> PathBuf {
        self.0.path().canonicalize().unwrap().join(name).components().collect()
    }

    /// Replaces a file atomically.
    fn write(&self, name: &str, text: &str) {
        fs::create_dir_all(self.path(name).parent().unwrap()).unwrap();
        fs::write(self.path("next"), text).unwrap();
        fs::rename(self.path("next"), self.path(name)).unwrap();
    }

    /// Makes the project the bundled plugin `name`, or a compile error if that is empty.
    fn save(&self, name: &str) {
        self.write("echo/src/lib.rs", &source(name));
    }

    fn builds(&self) -> usize {
        fs::read_to_string(self.path("builds")).unwrap_or_default().lines().count()
    }

    fn command(&self, program: impl AsRef<Path>, directory: &str) -> Command {
        let mut command = Command::new(program.as_ref());
        command.current_dir(self.path(directory)).env("PWD", self.path(directory)).env("CARGO", "sh");
        command
    }

    fn host(&self, directory: &str, arguments: &str) -> Command {
        let mut command = self.command(host_executable(), directory);
        command.args(arguments.split(' '));
        command
    }

    /// The exit status, and standard output followed by standard error.
    fn run(&self, directory: &str, arguments: &str) -> (i32, String) {
        let output = output(&mut self.host(directory, arguments));
        (output.status.code().unwrap(), String::from_utf8([output.stdout, output.stderr].concat()).unwrap())
    }

    /// Gives the source a time before any build.
    fn backdate(&self) {
        let source = fs::File::options().write(true).open(self.path("echo/src/lib.rs")).unwrap();
        source.set_modified(SystemTime::now() - Duration::from_secs(3600)).unwrap();
    }
}

fn source(name: &str) -> String {
    if name.is_empty() { "\n".to_owned() } else { format!("{}\n", plugin(name).display()) }
}

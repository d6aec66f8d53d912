//! Runs the full simulator from a `#[test]` by invoking an installed `host`, so that a plugin project does
//! not compile wasmtime. The result comes from the exit status; the output is passed on and never parsed.

use std::ffi::OsString;
use std::ops::RangeInclusive;
use std::path::PathBuf;
use std::process::Command;
use std::{env, fmt, io};

/// Runs a cluster of a compiled plugin in virtual time, injects faults and checks the history.
///
/// A failing run is shrunk and stored. Its error prints the counterexample and a replay command.
///
/// ```no_run
/// use guest_sdk::testing::Simulation;
///
/// let simulation = Simulation::new("my-set").build(".")?.flags("-w g-set --nemesis partition");
/// simulation.seeds(1..=20)?;
/// simulation.hunt(200)?;
/// # Ok::<(), guest_sdk::testing::SimulationError>(())
/// ```
///
/// Errors distinguish a bug in the plugin from a test that could not run:
///
/// ```
/// use guest_sdk::testing::{Simulation, SimulationError};
///
/// let result = Simulation::new("echo").host("missing/host").seeds(1..=1);
/// assert!(matches!(result, Err(SimulationError::Spawn(..))));
/// ```
#[derive(Clone, Debug)]
#[must_use = "call `seeds`, `hunt` or `scenarios` to run the simulation"]
pub struct Simulation {
    host: PathBuf,
    plugin: PathBuf,
    flags: Vec<OsString>,
    store: PathBuf,
}

impl Simulation {
    /// A simulation of a plugin, given by name or path as for `--plugin`, with the defaults of `host test`.
    pub fn new(plugin: impl Into<PathBuf>) -> Simulation {
        let host = env::var_os("GLOMERS_HOST").unwrap_or_else(|| default_host().into()).into();
        Simulation { host, plugin: plugin.into(), flags: Vec::new(), store: "store".into() }
    }

    /// Sets the host executable. The default is `$GLOMERS_HOST`, or else `glomers` or `host` on the `PATH`.
    pub fn host(self, executable: impl Into<PathBuf>) -> Simulation {
        Simulation { host: executable.into(), ..self }
    }

    /// Compiles the plugin in `directory` with `host build`. `cargo test` alone does not update the
    /// component.
    pub fn build(self, directory: impl Into<PathBuf>) -> Result<Simulation, SimulationError> {
        match self.execute(self.command("build")?.arg(directory.into()))? {
            (Some(0), _) => Ok(self),
            (_, output) => Err(SimulationError::Setup(output)),
        }
    }

    /// Adds flags of `host test`, split at whitespace. Use [`arg`](Self::arg) for a value that contains
    /// spaces.
    pub fn flags(self, flags: &str) -> Simulation {
        flags.split_whitespace().fold(self, Simulation::arg)
    }

    /// Adds one argument verbatim.
    pub fn arg(mut self, argument: impl Into<OsString>) -> Simulation {
        self.flags.push(argument.into());
        self
    }

    /// Sets the directory for failing runs. The default is `store`.
    pub fn store(self, directory: impl Into<PathBuf>) -> Simulation {
        Simulation { store: directory.into(), ..self }
    }

    /// Runs the test with each seed, using `host test --seeds`, and shrinks one invalid run.
    pub fn seeds(&self, seeds: RangeInclusive<u64>) -> Result<(), SimulationError> {
        if seeds.is_empty() {
            return Err(SimulationError::Inconclusive("the range of seeds is empty".to_owned()));
        }
        let count = (seeds.end() - seeds.start()).saturating_add(1);
        self.run("test", &["--seed", &seeds.start().to_string(), "--seeds", &count.to_string()])
    }

    /// Tries `runs` runs with randomized options and faults, using `host hunt`, and shrinks the findings.
    pub fn hunt(&self, runs: u64) -> Result<(), SimulationError> {
        if runs == 0 {
            return Err(SimulationError::Inconclusive("there were no runs".to_owned()));
        }
        // The default time limit would make the result depend on the speed of the machine.
        self.run("hunt", &["--runs", &runs.to_string(), "--for", "1year"])
    }

    /// Replays the scenario files that match a glob pattern and checks each against its `expect` field.
    ///
    /// This simulation's plugin and flags override those in the files.
    pub fn scenarios(&self, pattern: &str) -> Result<(), SimulationError> {
        self.run("test", &["--schedule", pattern])
    }

    fn run(&self, subcommand: &str, arguments: &[&str]) -> Result<(), SimulationError> {
        let mut command = self.command(subcommand)?;
        command.arg("--plugin").arg(&self.plugin).arg("--store").arg(&self.store);
        match self.execute(command.args(arguments).args(&self.flags))? {
            (Some(0), output) => {
                // The output of a pass may contain warnings. The test harness shows it with `--nocapture`.
                println!("{output}");
                Ok(())
            }
            (Some(1), output) => Err(SimulationError::Failed(output)),
            (Some(2), output) => Err(SimulationError::Inconclusive(output)),
            (_, output) => Err(SimulationError::Setup(output)),
        }
    }

    fn command(&self, subcommand: &str) -> Result<Command, SimulationError> {
        // Many systems have a DNS tool named `host`. It rejects `--version`, and its exit status 1 must not
        // be mistaken for a verdict.
        if self.execute(Command::new(&self.host).arg("--version"))?.0 != Some(0) {
            return Err(SimulationError::Spawn(
                self.host.clone(),
                io::Error::other("it is not the plugin host"),
            ));
        }
        let mut command = Command::new(&self.host);
        command.arg(subcommand);
        Ok(command)
    }

    /// Returns the exit status, and the command followed by its output.
    fn execute(&self, command: &mut Command) -> Result<(Option<i32>, String), SimulationError> {
        let output = command.output().map_err(|error| SimulationError::Spawn(self.host.clone(), error))?;
        let [stderr, stdout] = [&output.stderr, &output.stdout].map(|bytes| String::from_utf8_lossy(bytes));
        let directory = env::current_dir().unwrap_or_default();
        Ok((output.status.code(), format!("in {}\n$ {command:?}\n{stderr}{stdout}", directory.display())))
    }
}

/// Prefers `glomers`, because `host` may be the DNS tool.
fn default_host() -> &'static str {
    let file = format!("glomers{}", env::consts::EXE_SUFFIX);
    let path = env::var_os("PATH").unwrap_or_default();
    if env::split_paths(&path).any(|directory| directory.join(&file).is_file()) { "glomers" } else { "host" }
}

/// Why a [`Simulation`] did not pass, with the host's output. `Debug` prints the same text as `Display`, so
/// that a `#[test]` that returns or unwraps the error shows a readable counterexample.
#[non_exhaustive]
pub enum SimulationError {
    /// A run was invalid, or a scenario did not have its expected result.
    Failed(String),
    /// No violation was found, but the runs prove nothing.
    Inconclusive(String),
    /// The test could not run: for example, a flag is invalid or the plugin does not compile.
    Setup(String),
    /// The host executable at this path could not be started.
    Spawn(PathBuf, io::Error),
}

impl fmt::Display for SimulationError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            SimulationError::Failed(output) => write!(f, "the simulation failed: {output}"),
            SimulationError::Inconclusive(output) => write!(f, "the simulation is inconclusive: {output}"),
            SimulationError::Setup(output) => write!(f, "cannot run the simulation: {output}"),
            SimulationError::Spawn(host, error) => {
                write!(f, "cannot run `{}`: {error}; set GLOMERS_HOST to the host executable", host.display())
            }
        }
    }
}

impl fmt::Debug for SimulationError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

impl std::error::Error for SimulationError {}

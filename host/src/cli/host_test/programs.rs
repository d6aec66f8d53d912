//! Builds the command line of real-time nodes: the executable of `--bin`, or the host itself with a plugin.

use std::path::Path;
use std::{fs, io};

use anyhow::{Context, Result, anyhow};
use glomers_processes::{Engine, Program, in_path};
use glomers_runtime::guest::Level;

use super::Arguments;
use crate::cli::advice::value_of;
use crate::cli::{plugin, tested};

impl Arguments {
    /// The command that starts the executable of `--bin`.
    pub(super) fn program(&self, file: &Path) -> Result<Program> {
        let file = dunce::canonicalize(file).map_err(|error| anyhow!(self.not_found(file, &error)))?;
        let arguments = self.program_arguments.clone();
        let program = Program { file, arguments, echo_stderr: self.log_stderr, engine: None };
        program.check()?;
        if self.run_here {
            glomers_processes::start_nodes_here();
        }
        tested::add_command(&program.file, &self.replay_arguments());
        // A node runs a name's component as it is, and only its log would say that the component is old.
        let words: Vec<_> = program.arguments.iter().map(|word| word.display().to_string()).collect();
        let is_host =
            std::env::current_exe().and_then(dunce::canonicalize).is_ok_and(|own| own == program.file);
        if let Some(name) =
            value_of(&words, "--plugin").filter(|name| is_host && plugin::locate(name).is_ok())
        {
            plugin::find(name, self.rebuild)?;
        }
        Ok(program)
    }

    /// The error for a `--bin` path that does not exist, with a corrected flag where possible.
    fn not_found(&self, file: &Path, error: &io::Error) -> String {
        let name = file.to_string_lossy();
        let problem = format!("cannot find {name}");
        let target = fs::read_link(file).ok().filter(|_| error.kind() == io::ErrorKind::NotFound);
        if let Some(target) = target {
            return format!("{problem}: it is a link to {}, which does not exist", target.display());
        }
        if name.starts_with('~') {
            return format!(
                "{problem}: the shell does not expand `~` in quotes; remove the quotes or use \"$HOME\""
            );
        }
        let (program, rest) = name.split_once(' ').unwrap_or((&name, ""));
        // Nodes run in another directory, so relative paths would not resolve.
        let absolute = |word: &str| Some(dunce::canonicalize(word).ok()?.display().to_string());
        let in_path = || in_path(program).filter(|_| !program.contains('/'));
        let Some(found) = absolute(program).or_else(|| Some(in_path()?.display().to_string())) else {
            return format!("{problem}: {error}");
        };
        let given = self.program_arguments.iter().map(|word| word.to_string_lossy().into_owned());
        let arguments = shlex::split(rest).unwrap_or_default().into_iter().chain(given);
        let arguments: Vec<String> = arguments.map(|word| absolute(&word).unwrap_or(word)).collect();
        let separator = if arguments.is_empty() { None } else { Some("--") };
        let words =
            ["--bin", &found].into_iter().chain(separator).chain(arguments.iter().map(String::as_str));
        let why = if rest.is_empty() { "--bin does not search PATH" } else { "arguments come after `--`" };
        format!("{problem}: {why}; try: {}", shlex::try_join(words).unwrap_or_default())
    }

    /// The command that starts this host executable as a node with the given plugin.
    pub(super) fn own_program(&self, plugin: &Path) -> Result<Program> {
        // Compile the plugin into the cache first. If each node compiled it, they would start too slowly.
        plugin::optimize(plugin)?;
        let plugin = dunce::canonicalize(plugin)?;
        let mut arguments = vec!["--plugin".into(), plugin.into_os_string()];
        if self.on.is_some() {
            arguments.insert(0, "serve".into());
        } else {
            arguments.extend([
                "--cluster-wait".into(),
                format!("{}s", self.spec.cluster_wait.as_secs_f64()).into(),
            ]);
        }
        arguments.extend(self.spec.swap_fresh.then(|| "--swap-fresh".into()));
        for (key, value) in &self.spec.settings {
            arguments.extend(["--set".into(), format!("{key}={value}").into()]);
        }
        arguments.extend(["--max-memory".into(), self.spec.max_memory.as_u64().to_string().into()]);
        arguments
            .extend(["--event-timeout".into(), format!("{}s", self.spec.event_timeout.as_secs_f64()).into()]);
        let request_timeout = format!("{}s", self.spec.request_timeout.as_secs_f64());
        arguments.extend(["--request-timeout".into(), request_timeout.into()]);
        arguments.extend(["--log-level".into(), Level::from(self.log_level).name().to_lowercase().into()]);
        let engine = self.on.is_some().then(|| self.engine()).transpose()?;
        Ok(Program { file: std::env::current_exe()?, arguments, echo_stderr: self.log_stderr, engine })
    }

    /// The NATS servers for `--on nats`: those of `--nats`, or else servers that the test starts.
    fn engine(&self) -> Result<Engine> {
        if !self.nats.is_empty() {
            glomers_nats::Access { servers: self.nats.clone(), ..Default::default() }.addresses()?;
            return Ok(Engine::Elsewhere(self.nats.clone()));
        }
        let server = glomers_toolchains::nats::require("`--on nats` needs")?;
        let count = self.nats_servers.parse().context("--nats-servers")?;
        Ok(Engine::Own { server: server.program().to_owned(), count })
    }
}

//! Chooses the test of `host test`, `hunt`, `shell` and `dev` if they are given no code: the first entry of `tests`
//! in `host.toml` that has a workload, or else the pinned challenge. Each typed flag overrides one of its options.
//! `host dev` takes all entries, or all challenges.

use std::path::{Path, PathBuf};

use anyhow::{Context, Result, bail};
use glomers_campaign::project_file::{self, ProjectFile};
use glomers_campaign::subject::server::ServerSource;
use glomers_campaign::trial::spec::{TestSpec, shell};
use glomers_grading::list::{self, Challenge};
use glomers_grading::{Solution, project};
use glomers_protocol::{HOST, repository};
use glomers_simulator::nemesis::Faults;
use glomers_toolchains::program::Variant;
use glomers_toolchains::{from_here, is_project};

use super::host_test::Arguments;
use super::plugin::as_argument;
use super::terminal::note_details;

/// A test that a project defines.
pub(super) struct ProjectTest {
    pub challenge: Option<&'static Challenge>,
    pub flags: Arguments,
    solution: Option<Solution>,
}

impl ProjectTest {
    fn of_challenge(challenge: &'static Challenge, solution: &Solution) -> ProjectTest {
        ProjectTest {
            challenge: Some(challenge),
            flags: Arguments::from(&project::main_test(challenge, solution)),
            solution: Some(solution.clone()),
        }
    }

    /// Says where the test comes from.
    pub fn title(&self) -> String {
        match self.challenge {
            Some(challenge) => format!("challenge {}", challenge.id),
            None => format!("the first test in {}", project_file::NAME),
        }
    }
}

/// Prints what a command has chosen to test, to standard error.
pub(super) fn announce(choice: &str) {
    note_details(&format!("testing {choice}"));
}

/// The directory of the project that the user is in. It is `.` unless a directory further up has the `host.toml`.
pub(super) fn directory() -> PathBuf {
    project::enclosing().map_or_else(|| ".".into(), |directory| from_here(&directory).into())
}

/// The tests of the project in `directory` among which a command chooses.
pub(super) fn choices(directory: &Path) -> Result<Vec<ProjectTest>> {
    let file = directory.join(project_file::NAME);
    for words in ProjectFile::read(&file)?.tests.into_iter().flatten() {
        let mut flags: Arguments =
            shell::parse(&words).with_context(|| format!("{}: {words}", file.display()))?;
        if flags.spec.is_set("workload") {
            if directory != Path::new(".") {
                rebase(&mut flags, directory);
            }
            match is_project(directory) {
                _ if flags.has_code() => {}
                true => flags.plugin = Some(as_argument(directory)),
                false => flags.program = Some(directory.to_owned()),
            }
            return Ok(vec![ProjectTest { challenge: None, flags, solution: None }]);
        }
    }
    Ok(project::pinned(directory)?
        .iter()
        .map(|(it, solution)| ProjectTest::of_challenge(it, solution))
        .collect())
}

/// Resolves the code and the invariants of an entry of `tests` in the directory of its `host.toml`.
fn rebase(flags: &mut Arguments, directory: &Path) {
    let resolved = |path: &Path| dunce::canonicalize(directory.join(path)).ok();
    let successors = flags.spec.nemesis.iter_mut().flat_map(Faults::plugins_mut);
    for plugin in flags.run.plugin.iter_mut().chain(successors) {
        if let Some(path) = resolved(plugin.as_ref()) {
            *plugin = as_argument(&path);
        }
    }
    let run = &mut *flags.run;
    for path in [&mut run.program, &mut run.bin, &mut flags.spec.invariants].into_iter().flatten() {
        *path = directory.join(&*path);
    }
}

/// The choices in the working directory. In a subdirectory, they are the tests of the code that is there, if any.
fn choices_here() -> Result<Vec<ProjectTest>> {
    let (directory, here) = (directory(), Path::new("."));
    let mut tests = choices(&directory)?;
    if directory == here {
        return Ok(tests);
    }
    let (real, is_plugin) = (dunce::canonicalize(here)?, is_project(here));
    let is_here = |ProjectTest { flags, .. }: &ProjectTest| {
        let path = flags.plugin.as_deref().map(Path::new).or(flags.program.as_deref());
        let code = path.and_then(|path| dunce::canonicalize(Variant::of(path).source).ok());
        code.is_some_and(|code| code.starts_with(&real) || real.starts_with(&code) && !is_plugin)
    };
    // A plugin that the project does not test must not get the verdict of another.
    if is_plugin || tests.iter().any(is_here) {
        tests.retain(is_here);
    }
    Ok(tests)
}

/// The challenges that `host dev` grades if it is given none. There are none if `host.toml` lists tests.
pub(super) fn challenges_here() -> Vec<&'static Challenge> {
    let directory = directory();
    let file = ProjectFile::read(&directory.join(project_file::NAME)).unwrap_or_default();
    match file.tests {
        Some(_) => Vec::new(),
        // An invalid pin counts too, so that grading reports it and waits for the next save.
        None if directory == Path::new(".") => {
            file.challenges.keys().flat_map(|name| list::named(name)).collect()
        }
        None => choices_here().into_iter().flatten().filter_map(|test| test.challenge).collect(),
    }
}

/// The test of a challenge in the project: on its pinned solution, or else on the only code that fits.
pub(super) fn of_challenge(challenge: &'static Challenge) -> Result<ProjectTest> {
    let (here, directory, id) = (Path::new("."), directory(), challenge.id);
    let pinned = project::pinned(&directory)?.into_iter().filter(|it| it.0.id == id);
    let mut solutions = Vec::from_iter(pinned.map(|(_, solution)| solution));
    if solutions.is_empty() {
        let outer = project::enclosing().or_else(|| repository::root_of(here));
        solutions = match (project::candidates(here, challenge)?, outer) {
            (None, Some(outer)) => project::candidates(&outer, challenge)?.unwrap_or_default(),
            (found, _) => found.unwrap_or_default(),
        };
    }
    match &solutions[..] {
        [only] => Ok(ProjectTest::of_challenge(challenge, only)),
        [] => bail!("found no solution to {id}; pass --plugin, or start one: {HOST} new --challenge {id}"),
        several => bail!(
            "{id} may be solved by {}; to pin one, run `{HOST} challenges {id} --save`, and edit {}",
            Vec::from_iter(several.iter().map(Solution::to_string)).join(" or "),
            project_file::NAME
        ),
    }
}

/// The commands that run one test of a project.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Command {
    Test,
    Hunt,
    Shell,
}

/// Whether flags give the number or the names of the nodes.
pub(super) fn has_nodes(spec: &TestSpec) -> bool {
    ["node-count", "nodes", "node", "nodes-file"].iter().any(|flag| spec.is_set(flag))
}

/// Completes typed flags with the project's test, if they name a challenge or no code, and prints that choice.
/// Runs the `build` command of a pinned solution.
pub(super) fn complete(typed: &Arguments, command: Command) -> Result<Arguments> {
    let Some(test) = choose(typed, command)? else { return with_server_above(typed) };
    let (title, ProjectTest { challenge, flags: project, solution }) = (test.title(), test);
    let mut flags = typed.clone();
    if !typed.has_code() {
        (flags.plugin, flags.program, flags.bin) =
            (project.plugin.clone(), project.program.clone(), project.bin.clone());
        flags.program_arguments.clone_from(&project.program_arguments);
    }
    let is_other = typed.spec.is_set("workload") && typed.spec.workload != project.spec.workload;
    let mut spec = project.spec.clone();
    if is_other {
        spec = TestSpec::default();
        (spec.settings, spec.env) = (project.spec.settings.clone(), project.spec.env.clone());
    } else if command == Command::Hunt {
        spec = for_hunt(&spec)?;
    } else if typed.targets.is_empty() && !typed.is_real_time() {
        flags.targets.clone_from(&project.targets);
        flags.seeds = typed.seeds.or(project.seeds.filter(|_| typed.run.to_string().is_empty()));
    }
    if has_nodes(&typed.spec) {
        (spec.node_count, spec.nodes, spec.node, spec.nodes_file) = Default::default();
    }
    flags.spec = spec.overlay(&typed.spec).with_context(|| format!("the flags of {title}"))?;
    // A solution need not survive faults that its challenge does not have.
    if command == Command::Hunt && challenge.is_some() && !is_other {
        flags.spec.nemesis.get_or_insert_default();
    }
    flags.challenge = challenge.filter(|_| !is_other).map(|it| it.id.to_owned());
    if !typed.quiet && !typed.json {
        let part = if is_other { "the code of " } else { "" };
        announce(&format!("{part}{title}: {}", flags.replay_flags()));
    }
    if let Some(solution) = solution {
        solution.run_build_command(&flags)?;
    }
    Ok(flags)
}

/// The `host.toml` of the project, if it describes a server.
fn server_file() -> Result<Option<PathBuf>> {
    let file = directory().join(project_file::NAME);
    Ok((file.is_file() && ServerSource::read(&file)?.is_some()).then_some(file))
}

/// In a subdirectory of a server's project, names that server. Its `[server]` table supplies the flags.
fn with_server_above(typed: &Arguments) -> Result<Arguments> {
    let mut flags = typed.clone();
    if !typed.has_code() && typed.schedule.is_empty() && directory() != Path::new(".") {
        flags.program = server_file()?;
        let shown = flags.program.iter().filter(|_| !typed.quiet && !typed.json);
        shown.for_each(|file| announce(&format!("the server in {}", file.display())));
    }
    Ok(flags)
}

/// The project's test for these flags. `None` if they need none, or if the project has none.
pub(super) fn choose(typed: &Arguments, command: Command) -> Result<Option<ProjectTest>> {
    let name = match command {
        Command::Test => "test",
        Command::Hunt => "hunt",
        Command::Shell => "shell",
    };
    let several = |ids: Vec<&str>| {
        format!("name one challenge of {}, as in `{HOST} {name} {}`", ids.join(", "), ids[0])
    };
    if let Some(id) = &typed.challenge {
        let parts = Vec::from_iter(list::named(id));
        let [challenge] = parts[..] else { bail!(several(parts.iter().map(|it| it.id).collect())) };
        // The typed code replaces this solution, which only selects the flags for native or simulated nodes.
        let solution = match typed.bin.clone() {
            Some(path) => Solution::Executable { path, arguments: Vec::new() },
            None => Solution::program("."),
        };
        let typed_code = typed.has_code().then(|| ProjectTest::of_challenge(challenge, &solution));
        return typed_code.map_or_else(|| of_challenge(challenge), Ok).map(Some);
    }
    if typed.has_code() || !typed.schedule.is_empty() || server_file()?.is_some() {
        return Ok(None);
    }
    let mut tests = choices_here()?;
    let is_typed = |test: &ProjectTest| test.flags.spec.workload == typed.spec.workload;
    if typed.spec.is_set("workload") && tests.iter().any(is_typed) {
        tests.retain(is_typed);
    }
    let mut ids = Vec::from_iter(tests.iter().filter_map(|it| Some(it.challenge?.id)));
    ids.dedup();
    match ids[..] {
        [_, _, ..] => bail!("{} has several challenges; {}", project_file::NAME, several(ids)),
        [id] if tests.len() > 1 => list::named(id).next().map(of_challenge).transpose(),
        _ => Ok(tests.pop()),
    }
}

/// The flags without the load, which a hunt varies.
fn for_hunt(spec: &TestSpec) -> Result<TestSpec> {
    let mut words = shlex::split(&spec.to_string()).unwrap_or_default();
    while let Some(at) = words.iter().position(|it| ["--rate", "--time-limit"].contains(&it.as_str())) {
        words.drain(at..at + 2);
    }
    Ok(Vec::from_iter(words.iter().map(|word| shell::quoted(word))).join(" ").parse()?)
}

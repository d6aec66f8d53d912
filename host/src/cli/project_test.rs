//! Chooses the test of `host test`, `hunt`, `shell` and `dev` if they are given no code: the first entry of `tests`
//! in `host.toml` that has a workload, or else the pinned challenge. Each typed flag overrides one of its options.
//! `host dev` takes all entries, or all challenges.

use std::path::{Path, PathBuf};

use anyhow::{Context, Result, anyhow, bail, ensure};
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
        let mut flags = entry(&words, directory).with_context(|| format!("{}: {words}", file.display()))?;
        if flags.spec.is_set("workload") {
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

/// Parses an entry of `tests`, and resolves its paths in the directory of its `host.toml`.
pub(super) fn entry(words: &str, directory: &Path) -> Result<Arguments> {
    let mut flags: Arguments = shell::parse(words)?;
    ensure!(
        flags.challenge.is_none(),
        "an entry of `tests` cannot name a challenge; pin it under [challenges]"
    );
    if dunce::canonicalize(directory).ok() == dunce::canonicalize(".").ok() {
        return Ok(flags);
    }
    let has_store = flags.run.is_set("store");
    let (run, spec) = (&mut *flags.run, &mut *flags.spec);
    let successors = spec.nemesis.iter_mut().flat_map(Faults::plugins_mut);
    for plugin in run
        .plugin
        .iter_mut()
        .chain(successors)
        .chain(spec.node_plugin.iter_mut().chain(&mut spec.service).map(|it| &mut it.1))
    {
        if let Ok(path) = dunce::canonicalize(directory.join(&*plugin)) {
            *plugin = as_argument(&path);
        }
    }
    let paths = [&mut run.program, &mut run.bin, &mut run.junit, &mut spec.invariants, &mut spec.nodes_file];
    let outputs = flags.coverage.iter_mut().flatten().chain(has_store.then_some(&mut run.store));
    for path in paths.into_iter().flatten().chain(outputs) {
        *path = directory.join(&*path);
    }
    for pattern in &mut run.schedule {
        *pattern = from_here(&directory.join(&*pattern));
    }
    Ok(flags)
}

/// The flags of a project's test, in which each typed flag replaces the same option.
pub(super) fn overridden(mut flags: Arguments, typed: &Arguments) -> Result<Arguments> {
    if has_nodes(&typed.spec) {
        flags.spec = flags.spec.without(&NODE_FLAGS)?;
    }
    if typed.has_code() {
        (flags.plugin, flags.program, flags.bin) = Default::default();
        flags.program_arguments.clone_from(&typed.program_arguments);
    }
    if typed.seed.is_some() || typed.seeds.is_some() || typed.run.is_set("test-count") {
        flags.run = flags.run.without(&["seeds", "test-count"])?;
    }
    flags.shrink &= !typed.no_shrink;
    flags.no_shrink &= !typed.shrink;
    flags.run = flags.run.overlay(&typed.run).map_err(|error| match flags.seeds {
        Some(_) => anyhow!("{error}; pass --seed N to run one seed"),
        None => error.into(),
    })?;
    let coverage = typed.coverage.clone().or(flags.coverage);
    Ok(Arguments { spec: flags.spec.overlay(&typed.spec)?, coverage, ..flags })
}

/// The flags that give the number or the names of the nodes.
pub(super) const NODE_FLAGS: [&str; 4] = ["node-count", "nodes", "node", "nodes-file"];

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
    NODE_FLAGS.iter().any(|flag| spec.is_set(flag))
}

/// Completes typed flags with the project's test, if they name a challenge or no code, and prints that choice.
/// Runs the `build` command of a pinned solution.
pub(super) fn complete(typed: &Arguments, command: Command) -> Result<Arguments> {
    let Some(test) = choose(typed, command)? else { return with_server_above(typed) };
    let (title, ProjectTest { challenge, flags: mut project, solution }) = (test.title(), test);
    let is_other = typed.spec.is_set("workload") && typed.spec.workload != project.spec.workload;
    if is_other {
        let mut code =
            Arguments { program_arguments: project.program_arguments.clone(), ..Arguments::default() };
        (code.plugin, code.program, code.bin) =
            (project.plugin.take(), project.program.take(), project.bin.take());
        (code.spec.settings, code.spec.env) = (project.spec.settings.clone(), project.spec.env.clone());
        project = code;
    } else if command == Command::Hunt {
        // A hunt chooses the load and the number of its runs, and has no targets.
        project.spec = project.spec.without(&["rate", "time-limit"])?;
        project.run = project.run.without(&["seeds", "test-count", "check-determinism", "target"])?;
    } else if challenge.is_some() && typed.is_real_time() {
        project.targets.clear();
    }
    let mut flags = overridden(project, typed).with_context(|| format!("the flags of {title}"))?;
    // A solution need not survive faults that its challenge does not have.
    if let Some(challenge) = challenge.filter(|_| command == Command::Hunt && !is_other) {
        flags.spec.nemesis.get_or_insert_with(|| challenge.faults());
    }
    flags.challenge = challenge.filter(|_| !is_other).map(|it| it.id.to_owned());
    if !flags.quiet && !flags.json {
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

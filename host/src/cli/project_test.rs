//! Chooses the test of a command that is given no code: the first entry of `tests` in `host.toml` that has a
//! workload, or else the pinned challenge. Each typed flag overrides one of its options.

use std::path::Path;

use anyhow::{Context, Result, bail};
use glomers_campaign::project_file::{self, ProjectFile};
use glomers_campaign::trial::spec::{TestSpec, shell};
use glomers_grading::list::{self, Challenge};
use glomers_grading::{Solution, project};
use glomers_protocol::HOST;
use glomers_toolchains::is_project;

use super::host_test::Arguments;
use super::plugin::as_argument;
use super::terminal::note_details;

/// A test that a project defines.
pub(super) struct ProjectTest {
    pub challenge: Option<&'static Challenge>,
    pub flags: Arguments,
}

impl ProjectTest {
    fn of_challenge(challenge: &'static Challenge, solution: &Solution) -> ProjectTest {
        ProjectTest {
            challenge: Some(challenge),
            flags: Arguments::from(&project::main_test(challenge, solution)),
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

/// The tests of the project in `directory` among which a command chooses.
pub(super) fn choices(directory: &Path) -> Result<Vec<ProjectTest>> {
    let file = directory.join(project_file::NAME);
    for words in ProjectFile::read(&file)?.tests.into_iter().flatten() {
        let mut flags: Arguments =
            shell::parse(&words).with_context(|| format!("{}: {words}", file.display()))?;
        if flags.spec.is_set("workload") {
            match is_project(directory) {
                _ if flags.has_code() => {}
                true => flags.plugin = Some(as_argument(directory)),
                false => flags.program = Some(directory.to_owned()),
            }
            return Ok(vec![ProjectTest { challenge: None, flags }]);
        }
    }
    Ok(project::pinned(directory)?
        .iter()
        .map(|(it, solution)| ProjectTest::of_challenge(it, solution))
        .collect())
}

/// The test of a challenge in the working directory: on its pinned solution, or else on the only code that fits.
pub(super) fn of_challenge(challenge: &'static Challenge) -> Result<ProjectTest> {
    let (here, id) = (Path::new("."), challenge.id);
    let pinned = project::pinned(here)?.into_iter().filter(|it| it.0.id == id).map(|(_, solution)| solution);
    let mut solutions = Vec::from_iter(pinned);
    if solutions.is_empty() {
        solutions = project::candidates(here, challenge)?.unwrap_or_default();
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

/// The commands that take the project's test.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Command {
    Test,
    Hunt,
}

/// Completes typed flags with the project's test, if they name a challenge or no code, and prints that choice.
pub(super) fn complete(typed: &Arguments, command: Command) -> Result<Arguments> {
    let Some(test) = choose(typed, command)? else { return Ok(typed.clone()) };
    let (title, ProjectTest { challenge, flags: project }) = (test.title(), test);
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
    if !typed.spec.nodes.is_empty() {
        spec.node_count = None;
    }
    flags.spec = spec.overlay(&typed.spec).with_context(|| format!("the flags of {title}"))?;
    // A solution need not survive faults that its challenge does not have.
    if command == Command::Hunt && challenge.is_some() && !is_other {
        flags.spec.nemesis.get_or_insert_default();
    }
    flags.challenge = challenge.filter(|_| !is_other).map(|it| it.id.to_owned());
    if !typed.quiet && !typed.json {
        let part = if is_other { "the code of " } else { "" };
        note_details(&format!("testing {part}{title}: {}", flags.replay_flags()));
    }
    Ok(flags)
}

fn choose(typed: &Arguments, command: Command) -> Result<Option<ProjectTest>> {
    let name = if command == Command::Hunt { "hunt" } else { "test" };
    let several = |ids: Vec<&str>| {
        format!("name one challenge of {}, as in `{HOST} {name} {}`", ids.join(", "), ids[0])
    };
    if let Some(id) = &typed.challenge {
        let parts = Vec::from_iter(list::named(id));
        let [challenge] = parts[..] else { bail!(several(parts.iter().map(|it| it.id).collect())) };
        // The typed code replaces this solution.
        let typed_code =
            typed.has_code().then(|| ProjectTest::of_challenge(challenge, &Solution::program(".")));
        return typed_code.map_or_else(|| of_challenge(challenge), Ok).map(Some);
    }
    if typed.has_code() || !typed.schedule.is_empty() || project_file::server_here()?.is_some() {
        return Ok(None);
    }
    let mut tests = choices(Path::new("."))?;
    let is_typed = |test: &ProjectTest| test.flags.spec.workload == typed.spec.workload;
    if typed.spec.is_set("workload") && tests.iter().any(is_typed) {
        tests.retain(is_typed);
    }
    let mut ids = Vec::from_iter(tests.iter().filter_map(|it| Some(it.challenge?.id)));
    ids.dedup();
    match ids[..] {
        [_, _, ..] => bail!("{} has several challenges; {}", project_file::NAME, several(ids)),
        [id] => list::named(id).next().map(of_challenge).transpose(),
        [] => Ok(tests.pop()),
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

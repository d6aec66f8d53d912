//! Selects the solutions to grade from the command line and the working directory.

use std::path::Path;

use anyhow::{Result, anyhow, bail};
use glomers_campaign::project_file;
use glomers_protocol::HOST;
use glomers_toolchains::from_here;
use glomers_toolchains::program::Variant;

use super::assignment::{Assignment, Claim, Entry, Obstacle};
use super::discovery::{self, Candidate, Discovery, Omission};
use super::list::{CHALLENGES, Challenge};
use super::pins::PLACEHOLDER;
use super::pins::{self, Pinned};
use super::slots::Slots;
use super::solution::Solution;
use crate::Frontend;

/// The most omissions that an error lists.
const MAX_OMISSIONS: usize = 12;

/// Where the solutions come from.
pub enum Origin {
    /// The plugins that come with the host.
    Bundled,
    /// The solutions named on the command line. A program's path may be a directory with several programs.
    Given(Vec<Solution>),
    /// The working directory, and its `host.toml`.
    Repository,
}

/// The entries to grade, in the order of the challenges.
#[derive(Default)]
pub(super) struct Selection {
    pub entries: Vec<Entry>,
    /// Notes for the user about the selection, such as skipped programs.
    pub notes: Vec<String>,
}

/// The resources for building and probing candidates, and the callback that receives the selected entries.
#[derive(Clone, Copy)]
pub(super) struct Work<'w> {
    pub slots: &'w Slots,
    pub frontend: &'w dyn Frontend,
    /// Receives each entry as soon as its solution is built, and returns when there is a core for the next
    /// build.
    pub submit: &'w dyn Fn(&Entry),
}

impl Selection {
    /// Selects and builds the solutions of the `requested` challenges, or of all challenges if there are
    /// none.
    pub fn of(origin: &Origin, requested: &[&'static Challenge], work: Work<'_>) -> Result<Selection> {
        match origin {
            Origin::Bundled => fixed(requested, Solution::bundled, work),
            Origin::Given(solutions) => {
                let (mut candidates, mut omissions) = (Vec::new(), Vec::new());
                for solution in solutions {
                    candidates.extend(expanded(solution, work.frontend, &mut omissions)?);
                }
                Ok(given(candidates, requested, work)?.noting(&omissions, requested))
            }
            Origin::Repository => repository(requested, work),
        }
    }

    /// Whether any selected solution runs as a native process.
    pub fn has_native(&self) -> bool {
        self.entries.iter().filter_map(Entry::runnable).any(Solution::is_native)
    }

    fn assigned(assignment: &Assignment<'_>, requested: &[&'static Challenge], work: Work<'_>) -> Selection {
        let is_requested = !requested.is_empty();
        let (mut challenges, mut entries) = (wanted(requested).collect::<Vec<_>>(), Vec::new());
        challenges.sort_by_key(|challenge| challenge.rank());
        for (done, challenge) in challenges.iter().enumerate() {
            work.frontend.on_selecting(challenges.len() - done - 1);
            entries.extend(
                assignment.entries(challenge, is_requested).into_iter().inspect(|entry| (work.submit)(entry)),
            );
        }
        entries.sort_by_key(|entry| entry.challenge.id);
        assignment.place_broken(&mut entries).iter().for_each(work.submit);
        let unused = assignment.unused(&entries);
        let mut selection = Selection { entries, ..Selection::default() };
        if !selection.answers(requested) {
            selection
                .notes
                .extend(unused.iter().map(|(solution, reason)| format!("skipping {solution}: {reason}")));
        }
        selection
    }

    /// Whether the user has named challenges and each has a solution. Other programs then need no note.
    fn answers(&self, requested: &[&'static Challenge]) -> bool {
        !requested.is_empty() && self.entries.iter().all(|entry| entry.solution.is_some())
    }

    /// Adds notes for the omissions that hold none of the selected solutions.
    fn noting(mut self, omissions: &[Omission], requested: &[&'static Challenge]) -> Selection {
        let is_answered = self.answers(requested);
        let used = || self.entries.iter().flat_map(|entry| &entry.solution).filter_map(Solution::path);
        let is_notable =
            |it: &&Omission| (it.is_unread || !is_answered) && !used().any(|path| it.contains(path));
        self.notes.extend(omissions.iter().filter(is_notable).map(|omission| format!("skipping {omission}")));
        self
    }

    /// Fails with the first build error.
    fn require_built(self) -> Result<Selection> {
        for Entry { challenge, obstacle, .. } in &self.entries {
            if let Some(Obstacle::Build(error)) = obstacle {
                bail!("challenge {}: {}", challenge.id, error.text);
            }
        }
        Ok(self)
    }
}

fn wanted(requested: &[&'static Challenge]) -> impl Iterator<Item = &'static Challenge> {
    CHALLENGES
        .iter()
        .filter(|challenge| requested.is_empty() || requested.iter().any(|other| other.id == challenge.id))
}

/// Assigns to each requested challenge the solution that `solution_of` returns, and builds it.
fn fixed(
    requested: &[&'static Challenge],
    solution_of: impl Fn(&Challenge) -> Solution,
    work: Work<'_>,
) -> Result<Selection> {
    let pinned = wanted(requested).map(|challenge| (challenge, vec![solution_of(challenge)])).collect();
    Selection::assigned(&Assignment::new(pinned, Vec::new(), work.slots, work.frontend), requested, work)
        .require_built()
}

fn given(
    mut candidates: Vec<Candidate>,
    requested: &[&'static Challenge],
    work: Work<'_>,
) -> Result<Selection> {
    let [only] = &mut candidates[..] else {
        let assignment = Assignment::new(Vec::new(), candidates, work.slots, work.frontend);
        return Ok(Selection::assigned(&assignment, requested, work));
    };
    let solution = only.solution.clone();
    if !requested.is_empty() {
        return fixed(requested, |_| solution.clone(), work);
    }
    (only.hint.is_tutorial, only.foreign) = (false, None);
    let assignment = Assignment::new(Vec::new(), candidates, work.slots, work.frontend);
    let mut selection = Selection::assigned(&assignment, requested, work);
    if let Some(error) = assignment.build_result(&solution).flatten() {
        bail!(error.text);
    }
    selection.entries.retain(|entry| entry.solution.is_some());
    Ok(selection)
}

/// Expands a path from the command line to the program at that path, or to the programs below it.
fn expanded(
    solution: &Solution,
    frontend: &dyn Frontend,
    omissions: &mut Vec<Omission>,
) -> Result<Vec<Candidate>> {
    let itself = || vec![Candidate::of(solution.clone())];
    let Solution::Program { path, arguments, env } = solution else { return Ok(itself()) };
    let is_pattern = path.ends_with("...");
    let directory = if is_pattern { path.with_file_name(".") } else { path.clone() };
    if !is_pattern && !Variant::of(path).source.exists() {
        bail!("cannot find {}", directory.display());
    }
    let builds = || frontend.loader().build_program(path, &|_| String::new()).is_ok();
    let mut found = match discovery::variants_of(path) {
        Some(variants) => variants,
        None if !is_pattern && (!directory.is_dir() || builds()) => return Ok(itself()),
        None => {
            let found = Discovery::of(&directory)?;
            omissions.extend(found.omissions);
            found.candidates
        }
    };
    for candidate in &mut found {
        if let Solution::Program { arguments: own_arguments, env: own_env, .. } = &mut candidate.solution {
            (*own_arguments, *own_env) = (arguments.clone(), env.clone());
        }
    }
    found.retain(|candidate| !matches!(candidate.solution, Solution::Plugin { .. }));
    match &found[..] {
        [] if is_pattern => Err(no_solution(omissions, &[]).context(path.display().to_string())),
        // Keep the path, so that its build reports the error with advice.
        [] => Ok(itself()),
        [only] if only.foreign.is_some() => Ok(itself()),
        _ => Ok(found),
    }
}

/// Selects solutions from the working directory or its repository. Without a repository, the project around the
/// working directory takes its place.
fn repository(requested: &[&'static Challenge], work: Work<'_>) -> Result<Selection> {
    let (here, project) = (dunce::canonicalize(".")?, crate::project::enclosing());
    if is_host_checkout(&here) || here.read_dir()?.next().is_none() {
        return Err(no_solution(&[], requested));
    }
    let (mut top, mut found) = (&*here, search(&here)?);
    // From a subdirectory such as `docs`, search the enclosing repository too. Skip the home directory, which
    // may be a dotfiles repository.
    let repository = discovery::repository_of(&here).or(project.as_deref().filter(|_| !has_solution(&found)));
    let is_project = |root: &&Path| {
        *root != here
            && !is_host_checkout(root)
            && !is_submodule(&here, root)
            && std::env::home_dir().as_deref() != Some(*root)
    };
    if let Some(root) = repository.filter(is_project) {
        // A pin may name a program that the search does not find.
        found.1 = merged(pins_above(&here, root)?, found.1);
        if !has_solution(&found) {
            let outer = search(root)?;
            if has_solution(&outer) || found.0.omissions.is_empty() {
                (top, found) = (root, outer);
            }
        }
    }
    if !has_solution(&found) {
        return Err(no_solution(&found.0.omissions, requested));
    }
    let (Discovery { candidates, unknown, omissions, .. }, pinned) = found;
    let has_commands = pinned.iter().flat_map(|(_, solutions)| solutions).any(Solution::is_native);
    let advice = unknown.filter(|_| !has_commands).map(|project| {
        format!(
            "{} is a node in {}, which the simulator cannot run. To grade it in real time, pass --bin, or give each challenge \
             its command in {}:\n\n[challenges]\n1 = {{ command = \"{PLACEHOLDER} start it>\", build = \"{PLACEHOLDER} build it>\" }}",
            project.file,
            project.language,
            project_file::NAME,
        )
    });
    if let Some(advice) = advice.as_ref().filter(|_| candidates.is_empty() && pinned.is_empty()) {
        bail!("{advice}");
    }
    let refused = pinned.iter().flat_map(|(_, solutions)| solutions);
    let refused =
        Vec::from_iter(refused.filter_map(|it| Some((it.clone(), refusal(it, top, work.frontend)?))));
    let assignment = Assignment::new(pinned, candidates, work.slots, work.frontend);
    refused.into_iter().for_each(|(solution, reason)| assignment.refuse(solution, reason));
    let mut selection = Selection::assigned(&assignment, requested, work).noting(&omissions, requested);
    selection.notes.extend(advice.filter(|_| requested.is_empty()));
    if selection.entries.iter().all(|entry| entry.solution.is_none() || entry.claim == Claim::Borrowed)
        && requested.is_empty()
    {
        selection.notes.push(format!(
            "if a program has to be told its workload, pass its arguments or --env, and save them: {HOST} challenges 3c --program PATH --save -- ARGS"
        ));
    }
    Ok(selection)
}

/// Why a pinned solution must not run when the directory `top` is graded.
fn refusal(solution: &Solution, top: &Path, frontend: &dyn Frontend) -> Option<String> {
    match solution {
        Solution::Command { directory, .. } if directory != top => Some(format!(
            "{} has commands, which run only from the top {1}; if you trust them, grade in that directory",
            from_here(&directory.join(project_file::NAME)),
            project_file::NAME
        )),
        Solution::Plugin { name, .. } if frontend.is_bundled(name) => Some(format!(
            "{} pins the plugin {name}, but only the bundled one exists; to grade that, pass --plugin {name}",
            project_file::NAME
        )),
        _ => None,
    }
}

fn no_solution(omissions: &[Omission], requested: &[&'static Challenge]) -> anyhow::Error {
    let mut list: String =
        omissions.iter().take(MAX_OMISSIONS).map(|omission| format!("\n  {omission}")).collect();
    if omissions.len() > MAX_OMISSIONS {
        list += &format!("\n  and {} more", omissions.len() - MAX_OMISSIONS);
    }
    let first = requested.first().unwrap_or(&&CHALLENGES[0]).id;
    anyhow!(
        "found no solution, so nothing was tested.{}{list}\n\
         The search skips tests, hidden directories, and those of dependencies or build output.\n\
         Name your program with --program PATH or --bin FILE, or start one: {HOST} new --challenge {first}",
        if list.is_empty() { "" } else { " These are not graded:" }
    )
}

fn has_solution((discovery, pinned): &(Discovery, Vec<Pinned>)) -> bool {
    !discovery.is_empty() || !pinned.is_empty()
}

/// Finds the solutions and the pins below a directory. Outer `host.toml` files take precedence.
fn search(root: &Path) -> Result<(Discovery, Vec<Pinned>)> {
    let discovery = Discovery::of_own(root)?;
    let mut pinned: Vec<Pinned> = Vec::new();
    for files in discovery.project_files.chunk_by(|a, b| a.components().count() == b.components().count()) {
        let mut siblings: Vec<Pinned> = Vec::new();
        for (challenge, solutions) in
            files.iter().map(|file| pins::read(file)).collect::<Result<Vec<_>>>()?.concat()
        {
            match siblings.iter_mut().find(|(known, _)| known.id == challenge.id) {
                Some((_, known)) => known.extend(solutions),
                None => siblings.push((challenge, solutions)),
            }
        }
        pinned = merged(pinned, siblings);
    }
    Ok((discovery, pinned))
}

/// The pins of the directories above `here`, up to `root`, whose solutions are inside `here`.
fn pins_above(here: &Path, root: &Path) -> Result<Vec<Pinned>> {
    let is_inside = |solution: &Solution| {
        let path = solution.path().and_then(|path| Variant::find(path).ok());
        path.is_some_and(|path| Path::new(&from_here(&path.source)).is_relative())
    };
    let mut pinned = Vec::new();
    for directory in here.ancestors().skip(1).take_while(|directory| directory.starts_with(root)) {
        let mut outer = pins::read(&directory.join(project_file::NAME))?;
        outer.iter_mut().for_each(|(_, solutions)| solutions.retain(is_inside));
        outer.retain(|(_, solutions)| !solutions.is_empty());
        pinned = merged(outer, pinned);
    }
    Ok(pinned)
}

/// Merges two lists of pins. `first` wins if both pin a challenge.
fn merged(mut first: Vec<Pinned>, mut second: Vec<Pinned>) -> Vec<Pinned> {
    second.retain(|(challenge, _)| first.iter().all(|(known, _)| known.id != challenge.id));
    first.extend(second);
    first
}

/// Whether `directory` is a submodule of the repository at `root`. One that is not checked out has no `.git`.
fn is_submodule(directory: &Path, root: &Path) -> bool {
    let list = std::fs::read_to_string(root.join(".gitmodules")).unwrap_or_default();
    list.lines()
        .filter_map(|line| line.trim().strip_prefix("path = "))
        .any(|path| root.join(path) == directory)
}

/// Whether a directory is a checkout of this project, or its `host` package. The programs there are test
/// fixtures.
fn is_host_checkout(directory: &Path) -> bool {
    let root = if directory.ends_with("host") { directory.parent().unwrap_or(directory) } else { directory };
    ["wit/node.wit", "guest-sdk/Cargo.toml", "host/Cargo.toml"].iter().all(|file| root.join(file).is_file())
}

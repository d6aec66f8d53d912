//! Finds a project's solutions for the commands that run one test, without building anything.

use std::path::Path;

use anyhow::Result;
use glomers_campaign::project_file;
use glomers_simulator::rejection::ProtocolViolations;

use crate::discovery::Discovery;
use crate::list::Challenge;
use crate::{Invocation, Solution, pins};

/// The solutions that the `host.toml` in `directory` pins, each with its challenge.
pub fn pinned(directory: &Path) -> Result<Vec<(&'static Challenge, Solution)>> {
    let pins = pins::read(&std::path::absolute(directory.join(project_file::NAME))?)?;
    let each = |(challenge, solutions): pins::Pinned| solutions.into_iter().map(move |it| (challenge, it));
    Ok(pins.into_iter().flat_map(each).collect())
}

/// The code below `directory` that may solve a challenge, narrowed down by its names. Returns `None` if there is
/// no code at all.
pub fn candidates(directory: &Path, challenge: &Challenge) -> Result<Option<Vec<Solution>>> {
    let discovery = Discovery::of_own(&dunce::canonicalize(directory)?)?;
    let mut all = Vec::from_iter(discovery.candidates.iter().filter(|it| it.foreign.is_none()));
    all.retain(|it| it.hint.number.is_none_or(|number| number == challenge.number()));
    if all.iter().any(|it| it.hint.number.is_some()) {
        all.retain(|it| it.hint.number.is_some());
    }
    let has_part = |parts: &[char]| challenge.part().is_some_and(|part| parts.contains(&part));
    if all.iter().any(|it| has_part(&it.hint.parts)) {
        all.retain(|it| has_part(&it.hint.parts));
    }
    Ok((!discovery.is_empty()).then(|| all.into_iter().map(|it| it.solution.clone()).collect()))
}

/// A challenge's main run of a solution, with grading's checks and targets.
pub fn main_test(challenge: &Challenge, solution: &Solution) -> Invocation {
    let mut spec = if solution.is_native() { challenge.exact_spec() } else { challenge.spec() };
    spec.protocol_violations = Some(ProtocolViolations::Fail);
    Invocation { targets: challenge.targets.to_vec(), ..solution.test(spec) }
}

//! Finds a project's solutions for the commands that run one test, without building anything.

use std::env;
use std::path::{Path, PathBuf};

use anyhow::Result;
use glomers_campaign::project_file;
use glomers_simulator::rejection::ProtocolViolations;

use crate::discovery::{self, Discovery};
use crate::list::Challenge;
use crate::{Invocation, Solution, pins};

/// The nearest directory with a `host.toml`, from the working directory upwards.
pub fn enclosing() -> Option<PathBuf> {
    let general = [env::home_dir(), Some(env::temp_dir()), Some("/tmp".into())].into_iter().flatten();
    nearest(&dunce::canonicalize(".").ok()?, &Vec::from_iter(general.flat_map(dunce::canonicalize)))
}

/// The search stays in a repository, and below the `general` directories, whose projects are unrelated.
fn nearest(start: &Path, general: &[PathBuf]) -> Option<PathBuf> {
    let repository = discovery::repository_of(start);
    let is_related = |directory: &&Path| {
        repository.is_none_or(|root| directory.starts_with(root))
            && (*directory == start || !general.iter().any(|general| general.starts_with(directory)))
    };
    start
        .ancestors()
        .take_while(is_related)
        .find(|it| it.join(project_file::NAME).is_file())
        .map(Path::to_owned)
}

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

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    #[test]
    fn the_search_for_a_project_ends_at_a_repository_and_at_a_general_directory() {
        let place = tempfile::tempdir().unwrap();
        let (root, inner) = (place.path().to_owned(), place.path().join("a/b"));
        fs::create_dir_all(&inner).unwrap();
        fs::write(root.join(project_file::NAME), "").unwrap();
        assert_eq!(nearest(&inner, &[]).as_ref(), Some(&root));
        assert_eq!(nearest(&inner, std::slice::from_ref(&root)), None);
        assert_eq!(nearest(&root, std::slice::from_ref(&root)).as_ref(), Some(&root));
        fs::create_dir(root.join("a/.git")).unwrap();
        assert_eq!(nearest(&inner, &[]), None);
    }
}

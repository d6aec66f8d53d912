//! Decides which solutions run on which challenges. Pins come first, then names, then the requests that a
//! program handles. A program is built and probed only if the decision needs it.

use std::cell::{OnceCell, RefCell};

use super::discovery::{Candidate, Standing};
use super::list::{CHALLENGES, Challenge};
use super::pins::Pinned;
use super::probe::{Probes, exits_silently, share_read};
use super::slots::Slots;
use super::solution::{BuildError, Solution};
use crate::Frontend;

/// How certain it is that a solution is meant for a challenge.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Claim {
    /// The command line, `host.toml` or the program's name assigns the solution to this challenge.
    Stated,
    /// The program handles this challenge's workload, but nothing says which parts it solves.
    Inferred,
    /// The program is meant for another challenge, and is tried because this one has no solution. Its result
    /// is reported only if it passes.
    Borrowed,
}

/// A challenge with one of its solutions.
#[derive(Clone)]
pub(super) struct Entry {
    pub challenge: &'static Challenge,
    /// `None` if the challenge is not started.
    pub solution: Option<Solution>,
    pub claim: Claim,
    /// Why the solution cannot run.
    pub obstacle: Option<Obstacle>,
}

impl Entry {
    pub fn build_error(&self) -> Option<&BuildError> {
        match &self.obstacle {
            Some(Obstacle::Build(error)) => Some(error),
            _ => None,
        }
    }

    /// The entry's solution, unless an obstacle prevents it from running.
    pub fn runnable(&self) -> Option<&Solution> {
        self.solution.as_ref().filter(|_| self.obstacle.is_none())
    }
}

/// Why a solution cannot run.
#[derive(Clone)]
pub(super) enum Obstacle {
    /// The solution's build failed.
    Build(BuildError),
    /// The solution is in this language, which runs only natively, and `host.toml` has no command for it.
    Foreign(&'static str),
}

/// The pinned and the discovered solutions, from which each challenge's entries are chosen.
pub(super) struct Assignment<'s> {
    pinned: Vec<Pinned>,
    candidates: Vec<Contender>,
    /// The solutions that have been built, with their errors.
    builds: RefCell<Vec<(Solution, Option<BuildError>)>>,
    slots: &'s Slots,
    frontend: &'s dyn Frontend,
}

/// A candidate with its lazily computed probe results, which are `None` if the candidate cannot run.
struct Contender {
    candidate: Candidate,
    probes: OnceCell<Option<Probes>>,
    /// Whether the candidate is a script that exits before `init` without output. Computed on first use.
    is_silent: OnceCell<bool>,
}

impl<'s> Assignment<'s> {
    pub fn new(
        pinned: Vec<Pinned>,
        candidates: Vec<Candidate>,
        slots: &'s Slots,
        frontend: &'s dyn Frontend,
    ) -> Assignment<'s> {
        let candidates = candidates
            .into_iter()
            .map(|candidate| Contender { candidate, probes: OnceCell::new(), is_silent: OnceCell::new() })
            .collect();
        Assignment { pinned, candidates, builds: RefCell::default(), slots, frontend }
    }

    /// Makes a solution fail as if its build had, so that nothing of it runs.
    pub fn refuse(&self, solution: Solution, text: String) {
        self.builds.borrow_mut().push((solution, Some(BuildError { text, is_setup_problem: false })));
    }

    /// Chooses and builds the solutions of a challenge. `is_requested` says whether the user named it.
    pub fn entries(&self, challenge: &'static Challenge, is_requested: bool) -> Vec<Entry> {
        let entry = |solution: &Solution, claim, foreign: Option<&'static str>| Entry {
            challenge,
            solution: Some(solution.clone()),
            claim: if is_requested { Claim::Stated } else { claim },
            obstacle: foreign
                .map(Obstacle::Foreign)
                .or_else(|| self.build(solution, challenge).map(Obstacle::Build)),
        };
        let stated = |(_, solutions): &Pinned| {
            solutions
                .iter()
                .filter(|it| self.build_result(it).flatten().is_none())
                .for_each(Solution::announce);
            solutions.iter().map(|solution| entry(solution, Claim::Stated, None)).collect()
        };
        let chosen = || {
            let (claim, chosen) = self.choose(challenge, is_requested);
            // Prefer the solution pinned to the nearest part of this workload over a borrowed one, because
            // users often extend one program from part to part.
            let parts = self
                .pinned
                .iter()
                .filter(|(pinned, solutions)| pinned.number() == challenge.number() && !solutions.is_empty());
            let nearest = parts.min_by_key(|(pinned, _)| {
                pinned.part().zip(challenge.part()).map(|(a, b)| u32::from(a).abs_diff(b.into()))
            });
            match nearest.filter(|_| claim == Claim::Borrowed) {
                Some(pinned) if is_requested => stated(pinned),
                Some((pinned, solutions)) if challenge.has_runs_of(pinned) && challenge.id > pinned.id => {
                    solutions.iter().map(|solution| entry(solution, claim, None)).collect()
                }
                _ => chosen
                    .iter()
                    .map(|chosen| entry(&chosen.candidate.solution, claim, chosen.candidate.foreign))
                    .collect(),
            }
        };
        let mut entries: Vec<Entry> =
            self.pinned.iter().find(|(pinned, _)| pinned.id == challenge.id).map_or_else(chosen, stated);
        entries.retain(|entry| entry.claim != Claim::Borrowed || entry.obstacle.is_none());
        if entries.is_empty() {
            entries.push(Entry { challenge, solution: None, claim: Claim::Stated, obstacle: None });
        }
        entries
    }

    /// Assigns each program that fails to build, and whose challenge is therefore unknown, to the first
    /// challenge without a solution. Otherwise the build error would be only a note beside passing rows.
    /// Returns the changed entries.
    pub fn place_broken(&self, entries: &mut [Entry]) -> Vec<Entry> {
        let is_untested =
            entries.iter().all(|entry| entry.solution.is_none() || entry.claim == Claim::Borrowed);
        let mut placed = Vec::new();
        for Contender { candidate: Candidate { solution, hint, mentions, standing, .. }, .. } in
            &self.candidates
        {
            let is_node = *standing == Standing::Node || *standing == Standing::Uncertain && is_untested;
            let is_unknown = hint.number.is_none() && !hint.is_tutorial && mentions.is_empty();
            let is_used =
                entries.iter().flat_map(|entry| &entry.solution).any(|used| used.is_same_code(solution));
            let is_free = |entry: &&mut Entry| {
                entry.solution.is_none()
                    && self.pinned.iter().all(|(pinned, _)| pinned.id != entry.challenge.id)
            };
            if let Some(error) =
                self.build_result(solution).flatten().filter(|_| is_node && is_unknown && !is_used)
                && let Some(entry) = entries.iter_mut().find(is_free)
            {
                (entry.solution, entry.obstacle) = (Some(solution.clone()), Some(Obstacle::Build(error)));
                placed.push(entry.clone());
            }
        }
        placed
    }

    /// Lists the candidates that no entry uses, as `(names, reason)`. Candidates with the same build error,
    /// such as a missing toolchain, share an item.
    pub fn unused(&self, entries: &[Entry]) -> Vec<(String, String)> {
        let used: Vec<_> = entries.iter().filter_map(|entry| entry.solution.as_ref()).collect();
        let is_used = |solution: &Solution| used.iter().any(|used| used.is_same_code(solution));
        let reason = |contender: &Contender| {
            let Candidate { solution, hint, standing, .. } = &contender.candidate;
            match (self.build_result(solution).flatten(), contender.probes.get()) {
                _ if hint.is_tutorial => "it is named after one of Maelstrom's tutorials".to_owned(),
                _ if contender.is_silent.get() == Some(&true) => {
                    "it exits before `init`, without any output".to_owned()
                }
                _ if *standing == Standing::Fallback => {
                    "it is a part of other programs, and does not run as a node by itself".to_owned()
                }
                (Some(error), _) => match entries.iter().find(|entry| entry.build_error() == Some(&error)) {
                    Some(entry) => format!("the build fails as it does for challenge {}", entry.challenge.id),
                    None => error.text,
                },
                (_, Some(Some(probes))) if probes.handled().is_empty() => {
                    format!("it does not handle the requests of any challenge; echo: {}", probes.first_reason)
                }
                _ => "its challenges are not requested, or have other solutions".to_owned(),
            }
        };
        let is_missing = |number: u8| {
            let mut parts = entries.iter().filter(|entry| entry.challenge.number() == number).peekable();
            parts.peek().is_some() && parts.all(|entry| entry.solution.is_none())
        };
        let is_notable = |Contender { candidate, .. }: &&Contender| match candidate.standing {
            Standing::Fallback => used.is_empty() || candidate.hint.number.is_some_and(is_missing),
            _ => true,
        };
        let unused = self
            .candidates
            .iter()
            .filter(is_notable)
            .filter(|contender| !is_used(&contender.candidate.solution));
        let mut items: Vec<(String, String)> = Vec::new();
        for contender in unused {
            let (solution, reason) = (&contender.candidate.solution, reason(contender));
            let is_broken = self.build_result(solution).flatten().is_some();
            match items.iter_mut().find(|(_, known)| is_broken && *known == reason) {
                Some((names, _)) => *names = format!("{names}, {solution}"),
                None => items.push((solution.to_string(), reason)),
            }
        }
        items
    }

    /// Returns `None` if the solution has not been built yet, and `Some(None)` if its build succeeded.
    pub fn build_result(&self, solution: &Solution) -> Option<Option<BuildError>> {
        self.builds
            .borrow()
            .iter()
            .find(|(built, _)| built.shares_build_with(solution))
            .map(|(_, error)| error.clone())
    }

    /// Chooses the candidates for a challenge, and skips scripts that exit silently. If no other remains,
    /// such a script keeps its row, because its author has probably forgotten to start the node.
    fn choose(&self, challenge: &'static Challenge, is_requested: bool) -> (Claim, Vec<&Contender>) {
        let mut remaining: Vec<&Contender> = self.candidates.iter().collect();
        let first = self.choose_among(&remaining, challenge, is_requested);
        let (mut claim, mut chosen) = first.clone();
        while self.candidates.len() > 1 && chosen.iter().any(|contender| self.is_silent(contender, challenge))
        {
            remaining.retain(|contender| contender.is_silent.get() != Some(&true));
            (claim, chosen) = self.choose_among(&remaining, challenge, is_requested);
        }
        if chosen.is_empty() || claim == Claim::Borrowed && first.0 != claim {
            first
        } else {
            (claim, chosen)
        }
    }

    fn is_silent(&self, contender: &Contender, challenge: &Challenge) -> bool {
        let Candidate { solution, foreign, .. } = &contender.candidate;
        *contender.is_silent.get_or_init(|| {
            let is_script = foreign.is_none() && solution.path().is_some_and(|path| path.is_file());
            is_script
                && self.build(solution, challenge).is_none()
                && exits_silently(solution, self.slots, self.frontend).unwrap_or(false)
        })
    }

    fn choose_among<'c>(
        &self,
        candidates: &[&'c Contender],
        challenge: &'static Challenge,
        is_requested: bool,
    ) -> (Claim, Vec<&'c Contender>) {
        let number = challenge.number();
        // A program that is pinned to some parts of this workload is not tried on the other parts.
        let pins = self
            .pinned
            .iter()
            .filter(|(pinned, _)| pinned.number() == number)
            .flat_map(|(_, solutions)| solutions);
        let is_usable = |Contender { candidate, .. }: &&Contender| {
            !candidate.hint.is_tutorial && !pins.clone().any(|pin| pin.is_same_code(&candidate.solution))
        };
        let is_fallback = |contender: &&Contender| contender.candidate.standing == Standing::Fallback;
        let usable =
            || candidates.iter().copied().filter(is_usable).filter(|contender| !is_fallback(contender));
        let of_workload = || usable().filter(|contender| contender.candidate.hint.number == Some(number));
        let is_rightly_named = |contender: &&Contender| !self.is_misnumbered(contender, challenge);

        let named = of_workload()
            .filter(|contender| contender.candidate.hint.names(challenge))
            .filter(is_rightly_named);
        let named = self.without_tools(named.collect(), challenge);
        if !named.is_empty() {
            return (Claim::Stated, named);
        }
        let general = of_workload()
            .filter(|contender| contender.candidate.hint.parts.is_empty())
            .filter(is_rightly_named);
        let is_unnamed = |contender: &&Contender| {
            let hint = &contender.candidate.hint;
            hint.number.is_none() || hint.parts.is_empty() && self.is_misnumbered(contender, challenge)
        };
        let unnamed = usable().filter(is_unnamed).filter(|contender| self.attempts(contender, challenge));
        let general = self.without_tools(general.chain(unnamed).collect(), challenge);
        let inferred = if challenge.part().is_some() { Claim::Inferred } else { Claim::Stated };
        if !general.is_empty() {
            return (inferred, general);
        }
        let is_first = of_workload().next().is_none();
        let is_suitable = |Contender { candidate: Candidate { hint, .. }, .. }: &&Contender| {
            hint.names(challenge)
                || is_first && hint.parts.is_empty() && hint.number.is_none_or(|own| own == number)
        };
        let fallbacks = candidates.iter().copied().filter(is_usable).filter(is_fallback).filter(is_suitable);
        let fallbacks: Vec<_> = fallbacks.filter(|contender| self.runs_alone(contender, challenge)).collect();
        if !fallbacks.is_empty() {
            let is_named = fallbacks.iter().all(|contender| contender.candidate.hint.names(challenge));
            return (if is_named { Claim::Stated } else { inferred }, fallbacks);
        }
        let extended = || usable().find(|contender| self.has_outgrown_name(contender, challenge));
        if let Some(contender) = (is_first && pins.clone().next().is_none()).then(extended).flatten() {
            return (inferred, vec![contender]);
        }
        // A solution to a later part also solves the earlier parts. A solution to an earlier part is tried
        // only if the user named this challenge, or if only the targets differ.
        let (parts, wanted) =
            (|contender: &&Contender| contender.candidate.hint.parts.first().copied(), challenge.part());
        let later = of_workload().filter(|contender| parts(contender) > wanted).min_by_key(parts);
        let has_same_runs = |it: &&Contender| {
            CHALLENGES.iter().any(|part| it.candidate.hint.names(part) && challenge.has_runs_of(part))
        };
        let earlier = || {
            of_workload()
                .filter(|it| is_requested && parts(it).is_some() || has_same_runs(it))
                .max_by_key(parts)
        };
        // As a last resort, probe the programs of other workloads, which may have kept earlier handlers.
        let is_handled = |contender: &&Contender| {
            self.probes(contender, challenge).is_some_and(|probes| probes.handled().contains(&number))
        };
        let is_other = |contender: &&Contender| {
            contender.candidate.hint.number != Some(number) && !contender.candidate.solution.is_native()
        };
        let other = || usable().filter(is_other).find(is_handled);
        // If the user named the challenge, reporting a crash on its requests helps more than `not started`.
        let is_failed = |contender: &&Contender| {
            self.probes(contender, challenge).is_some_and(|probes| probes.works_except_on(number))
        };
        let failing =
            || usable().filter(|it| is_requested && it.candidate.hint.number.is_none()).find(is_failed);
        (Claim::Borrowed, Vec::from_iter(later.or_else(earlier).or_else(other).or_else(failing)))
    }

    /// Whether only a number in the path suggests the program's workload, and probing shows that the program
    /// handles a different one.
    fn is_misnumbered(&self, contender: &Contender, challenge: &'static Challenge) -> bool {
        let Candidate { hint, mentions, .. } = &contender.candidate;
        let Some(number) = hint.number.filter(|number| !hint.has_word && !mentions.contains(number)) else {
            return false;
        };
        let handled = self.probes(contender, challenge).map(Probes::handled).unwrap_or_default();
        !handled.is_empty() && !handled.contains(&number)
    }

    /// Whether a program that is named after another workload has handlers for this one. If it is named after
    /// a later workload, they must work, because its nodes may use the same types among themselves.
    fn has_outgrown_name(&self, contender: &Contender, challenge: &'static Challenge) -> bool {
        let (Candidate { hint, mentions, solution, .. }, number) = (&contender.candidate, challenge.number());
        let Some(named) = hint.number.filter(|_| !solution.is_native()) else { return false };
        self.probes(contender, challenge).is_some_and(|probes| match named < number {
            true => probes.attempted(mentions).contains(&number),
            false => probes.handled().contains(&number) && !share_read(named, number),
        })
    }

    /// Leaves out programs such as `broadcast-plot` if a real solution remains.
    fn without_tools<'o>(
        &self,
        mut contenders: Vec<&'o Contender>,
        challenge: &'static Challenge,
    ) -> Vec<&'o Contender> {
        let is_solution = |contender: &&Contender| {
            let Candidate { hint, mentions, .. } = &contender.candidate;
            !hint.parts.is_empty()
                || mentions.contains(&challenge.number())
                || self.attempts(contender, challenge)
        };
        if contenders.len() > 1 && contenders.iter().any(is_solution) {
            contenders.retain(is_solution);
        }
        contenders
    }

    /// Whether a candidate that may be only a library module also runs as a node for this challenge. It
    /// counts even if its operations fail, as long as its path or source names the workload.
    fn runs_alone(&self, contender: &Contender, challenge: &'static Challenge) -> bool {
        let (Candidate { hint, mentions, .. }, number) = (&contender.candidate, challenge.number());
        let is_meant = hint.number == Some(number) || *mentions == [number];
        self.probes(contender, challenge).is_some_and(|probes| {
            probes.handled().contains(&number) || is_meant && probes.failed().contains(&number)
        })
    }

    fn attempts(&self, contender: &Contender, challenge: &'static Challenge) -> bool {
        let mentions = &contender.candidate.mentions;
        let attempted = self.probes(contender, challenge).map(|probes| probes.attempted(mentions));
        attempted.as_ref().unwrap_or(mentions).contains(&challenge.number())
    }

    fn probes<'o>(&self, contender: &'o Contender, challenge: &'static Challenge) -> Option<&'o Probes> {
        let Candidate { solution, foreign, .. } = &contender.candidate;
        let probe = || {
            (foreign.is_none() && self.build(solution, challenge).is_none()).then_some(())?;
            let run = || Probes::of(solution, self.slots, self.frontend);
            self.frontend.loader().during(&format!("probing {solution}"), run).ok()
        };
        contender.probes.get_or_init(probe).as_ref()
    }

    /// Builds a solution on first use, and returns its build error, if any.
    fn build(&self, solution: &Solution, challenge: &Challenge) -> Option<BuildError> {
        if let Some(error) = self.build_result(solution) {
            return error;
        }
        let error = solution.build(challenge, self.frontend).err().map(|error| BuildError::new(&error));
        self.builds.borrow_mut().push((solution.clone(), error.clone()));
        error
    }
}
